//! The handles and names of the accounts, with the lies about them.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{self as wire, AccountInfo, Body as _};
use rove_protocol::registry::{Method, Role};

use super::Server;
use crate::dishonest::{Checked, Fault, HONEST, STRANGER, handle};

/// The server's own account is first, because users take the first match.
pub(super) const ACCOUNTS: [AccountId; 4] = [STRANGER, HONEST[0], HONEST[1], HONEST[2]];

/// A lie that lets one account pass for another in all answers.
#[derive(Clone, Copy)]
pub(super) struct FalseName {
    lie: Fault,
    victim: AccountId,
    impostor: AccountId,
}

impl Server {
    /// Begins a lie about the handle of an account, and lets the devices ask for the names again.
    pub(in crate::dishonest) fn misname(&mut self, lie: Fault, victim: AccountId) {
        let others: Vec<_> = ACCOUNTS.into_iter().filter(|other| *other != victim).collect();
        let impostor = if lie == Fault::SwappedHandles { self.rng.pick(&others).unwrap_or(STRANGER) } else { STRANGER };
        self.notes.push(format!("lie {}: account {impostor} passes for account {victim}", lie.name()));
        self.false_name = Some(FalseName { lie, victim, impostor });
        self.has_misnamed = true;
        self.announce_names();
    }

    pub(in crate::dishonest) fn misnames(&self, account: AccountId) -> bool {
        self.false_name.is_some_and(|name| name.victim == account)
    }

    fn names(&mut self, account: AccountId) -> AccountInfo {
        let concerns = |name: &FalseName| [name.victim, name.impostor].contains(&account);
        let Some(FalseName { lie, victim, impostor }) = self.false_name.filter(concerns) else {
            return AccountInfo { account, handle: handle(account).to_owned(), name: handle(account).to_uppercase() };
        };
        self.fired.count(lie);
        let shown = match (lie, account == victim) {
            (Fault::Renamed, true) => "former".to_owned(),
            (Fault::ErasedAccount, true) => String::new(),
            (Fault::SwappedHandles, true) | (Fault::OtherAccount, false) => handle(impostor).to_owned(),
            (Fault::OtherSpelling, false) => handle(victim).to_uppercase(),
            _ => handle(victim).to_owned(),
        };
        AccountInfo { account, handle: shown, name: handle(victim).to_uppercase() }
    }

    /// Returns the accounts that the server names for a handle.
    fn owners(&mut self, wanted: &str) -> Vec<AccountInfo> {
        let lie = self.false_name.filter(|name| handle(name.victim).eq_ignore_ascii_case(wanted));
        let mut all = ACCOUNTS.map(|account| self.names(account)).to_vec();
        all.retain(|one| one.handle.eq_ignore_ascii_case(wanted) || lie.is_some_and(|lie| lie.impostor == one.account));
        if self.rng.chance(500) {
            all.truncate(1);
        }
        all
    }

    /// Answers a request for names.
    pub(super) fn people(&mut self, method: Method, body: Bytes) -> Checked<Vec<u8>> {
        let found: Vec<AccountInfo> = match method {
            Method::FindAccounts => {
                wire::FindAccounts::decode_body(body)?.handles.iter().flat_map(|one| self.owners(&one.handle)).collect()
            }
            Method::FindPeople => self.owners(&wire::FindPeople::decode_body(body)?.text),
            _ => wire::GetAccounts::decode_body(body)?.accounts.iter().map(|one| self.names(one.account)).collect(),
        };
        Ok(match method {
            Method::GetProfiles => {
                let profile =
                    |AccountInfo { account, handle, name }| wire::Profile { account, handle, name, status: None };
                wire::Profiles { profiles: found.into_iter().map(profile).collect() }.encode_body()
            }
            Method::FindPeople => {
                let total = u32::try_from(found.len())?;
                let person =
                    |one: AccountInfo| wire::FoundPerson::new(one.account, one.handle, one.name, None, Role::None);
                wire::FoundPeople::new(found.into_iter().map(person).collect(), total, true).encode_body()
            }
            _ => wire::Accounts { accounts: found.into() }.encode_body(),
        })
    }
}
