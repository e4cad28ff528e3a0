//! Requests the names, profiles and presence that the table lacks.

use rove_protocol::error::Violation;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body as _, GetProfiles, Profiles, Response, Watch};
use rove_protocol::registry::ErrorCode;
use rove_protocol::wire::List;

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Asked, RequestTicket, is_overload, overload_ms};
use crate::client::io::{Io, LinkEvent};
use crate::client::{Action, Note};

fn account_refs(accounts: &[AccountId]) -> List<AccountRef> {
    accounts.iter().map(|account| AccountRef { account: *account }).collect()
}

#[derive(Debug, Default)]
pub(crate) struct Names {
    /// The accounts of the unanswered request for names.
    asked: Vec<AccountId>,
}

impl Names {
    pub(crate) fn advance(&mut self, base: &mut Base) {
        // A new session watches no accounts, so an empty set need not be sent.
        if !base.table.profiles().is_watch_sent() {
            ask_for_presence(base, 0);
        }
        self.ask_for_names(base);
        ask_for_profiles(base);
    }

    fn ask_for_names(&mut self, base: &mut Base) {
        if !base.table.profiles().needs_names() || base.exchange.requests.has(RequestTicket::Names) {
            return;
        }
        self.asked = base.table.profiles_mut().take_nameless(limits::PROFILES_WITH_IDS);
        let body = GetProfiles { accounts: account_refs(&self.asked) };
        base.exchange.requests.ask(RequestTicket::Names, &body);
    }

    pub(crate) fn answered(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        asked: &Asked,
        response: Response,
    ) -> Result<(), Violation> {
        let code = response.code;
        let profiles = base.table.profiles_mut();
        let accounts = if asked.ticket == RequestTicket::Names { std::mem::take(&mut self.asked) } else { Vec::new() };
        match asked.ticket {
            RequestTicket::Watch if is_overload(code) => {
                let not_before_ms = io.now_ms() + overload_ms(io, response.retry_after_ms);
                ask_for_presence(base, not_before_ms);
            }
            // Names are requested again when they are needed, and presence in the next session or
            // after a change.
            _ if code != ErrorCode::None => io.act(Action::Note(Note::Refused { method: asked.method, code })),
            RequestTicket::Names => {
                profiles.store_profiles(io, Profiles::decode_body(response.body)?);
                profiles.note_left_out(io, accounts);
                base.table.show_list_again();
            }
            RequestTicket::Profiles => profiles.take_profiles(io, Profiles::decode_body(response.body)?),
            RequestTicket::Watch if !base.exchange.requests.has(RequestTicket::Watch) => profiles.follow(),
            _ => {}
        }
        Ok(())
    }
}

/// Requests the presence of the accounts that the app watches now.
fn ask_for_presence(base: &mut Base, not_before_ms: u64) {
    let body = Watch { accounts: account_refs(base.table.profiles_mut().send_watch()) };
    // An older set that was not sent yet would replace this one.
    base.exchange.requests.replace(RequestTicket::Watch, &body, not_before_ms);
}

/// Requests stale profiles. One request at a time, so no older answer replaces a newer one.
fn ask_for_profiles(base: &mut Base) {
    if base.table.profiles().needs_profiles() && !base.exchange.requests.has(RequestTicket::Profiles) {
        let get = GetProfiles { accounts: account_refs(&base.table.profiles_mut().take_stale()) };
        base.exchange.requests.ask(RequestTicket::Profiles, &get);
    }
}

impl Feature for Names {
    fn link_event(&mut self, _: &mut Io, base: &mut Base, event: &LinkEvent) {
        let profiles = base.table.profiles_mut();
        match event {
            LinkEvent::Welcomed(_) => profiles.session_began(),
            LinkEvent::Ended => {
                profiles.names_lost(std::mem::take(&mut self.asked));
                profiles.session_over();
            }
            _ => {}
        }
    }
}
