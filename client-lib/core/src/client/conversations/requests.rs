//! Requests the names, profiles and presence that the table lacks.

use rove_protocol::error::Violation;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Accounts, Body as _, GetAccounts, GetProfiles, Profiles, Response, Watch};
use rove_protocol::registry::{ErrorCode, Method};
use rove_protocol::wire::List;

use super::Conversations;
use super::exchange::{Asked, RequestTicket, is_overload, overload_ms};
use crate::client::io::Io;
use crate::client::{Action, Note};
use crate::types::Profile;

/// The first minor version of the protocol in which every server has `GetProfiles`.
pub(super) const WITH_PROFILES: u16 = 2;

fn account_refs(accounts: &[AccountId]) -> List<AccountRef> {
    accounts.iter().map(|account| AccountRef { account: *account }).collect()
}

impl Conversations {
    pub(super) fn advance_names(&mut self) {
        // A new session watches no accounts, so an empty set need not be sent.
        if !self.base.table.profiles().is_watch_sent() {
            self.ask_for_presence(0);
        }
        self.ask_for_names();
        self.ask_for_profiles();
    }

    /// Requests the presence of the accounts that the app watches now.
    fn ask_for_presence(&mut self, not_before_ms: u64) {
        let body = Watch { accounts: account_refs(self.base.table.profiles_mut().send_watch()) }.encode_body().into();
        // An older set that was not sent yet would replace this one.
        self.base.exchange.requests.replace(RequestTicket::Watch, Method::Watch, body, not_before_ms);
    }

    fn ask_for_names(&mut self) {
        if !self.base.table.profiles().needs_names() || self.base.exchange.requests.has(RequestTicket::Names) {
            return;
        }
        // Only profiles have avatars. Both methods have the same request.
        let (method, limit) = if self.base.exchange.has_minor(WITH_PROFILES) {
            (Method::GetProfiles, limits::PROFILES_PER_REQUEST)
        } else {
            (Method::GetAccounts, limits::ACCOUNTS_PER_REQUEST)
        };
        self.asked_names = self.base.table.profiles_mut().take_nameless(limit);
        let body = GetAccounts { accounts: account_refs(&self.asked_names) }.encode_body();
        self.base.exchange.requests.ask(RequestTicket::Names, method, body.into());
    }

    /// Requests stale profiles. One request at a time, so no older answer replaces a newer one.
    fn ask_for_profiles(&mut self) {
        if self.base.table.profiles().needs_profiles() && !self.base.exchange.requests.has(RequestTicket::Profiles) {
            let get = GetProfiles { accounts: account_refs(&self.base.table.profiles_mut().take_stale()) };
            self.base.exchange.requests.ask(RequestTicket::Profiles, Method::GetProfiles, get.encode_body().into());
        }
    }

    pub(super) fn names_answered(&mut self, io: &mut Io, asked: &Asked, response: Response) -> Result<(), Violation> {
        let (code, profiles) = (response.code, self.base.table.profiles_mut());
        let accounts =
            if asked.ticket == RequestTicket::Names { std::mem::take(&mut self.asked_names) } else { Vec::new() };
        match asked.ticket {
            RequestTicket::Watch if is_overload(code) => {
                let not_before_ms = io.now_ms() + overload_ms(io, response.retry_after_ms);
                self.ask_for_presence(not_before_ms);
            }
            // Names are requested again when they are needed, and presence in the next session or
            // after a change.
            _ if code != ErrorCode::None => io.act(Action::Note(Note::Refused { method: asked.method, code })),
            RequestTicket::Names => {
                if asked.method == Method::GetProfiles {
                    Profile::all(Profiles::decode_body(response.body)?)
                        .for_each(|one| profiles.store_name(io, one.info));
                } else {
                    profiles.take_accounts(
                        io,
                        Accounts::decode_body(response.body)?,
                        self.base.exchange.has_minor(WITH_PROFILES),
                    );
                }
                profiles.note_left_out(io, accounts);
                self.base.table.show_list_again();
            }
            RequestTicket::Profiles => profiles.take_profiles(io, Profiles::decode_body(response.body)?),
            RequestTicket::Watch if !self.base.exchange.requests.has(RequestTicket::Watch) => profiles.follow(),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn names_lost(&mut self) {
        let profiles = self.base.table.profiles_mut();
        profiles.names_lost(std::mem::take(&mut self.asked_names));
        profiles.session_over();
    }
}
