//! Finds names that a reader could take for those of another account.
//!
//! Any account can call itself "Alice". Handles are unique, so such a name is shown with the
//! handle. Names are compared among all accounts that the device knows.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::AccountId;
use rove_text::{AT, skeleton};

use crate::types::{AccountInfo, DELETED_ACCOUNT};

#[derive(Debug)]
pub(crate) struct LookAlikes {
    /// The looks of names and handles, each with its account.
    looks: BTreeSet<(String, AccountId)>,
    /// The names that were shown since the last change, and whether each misleads. A look costs
    /// more than all the rest of a shown message.
    judged: RefCell<BTreeMap<AccountId, (String, bool)>>,
}

/// Limit of the judged names: the authors of several screens.
const JUDGED: usize = 256;

impl Default for LookAlikes {
    fn default() -> Self {
        Self::new([])
    }
}

impl LookAlikes {
    pub(crate) fn new<'a>(accounts: impl IntoIterator<Item = &'a AccountInfo>) -> Self {
        let mut all = BTreeSet::new();
        all.insert((look(DELETED_ACCOUNT), AccountId(0)));
        all.extend(accounts.into_iter().flat_map(looks));
        Self { looks: all, judged: RefCell::default() }
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Replaces the names of an account. Returns the accounts whose label may have changed.
    pub(crate) fn replace(&mut self, old: Option<&AccountInfo>, new: &AccountInfo) -> Vec<AccountId> {
        let old = old.map(looks).unwrap_or_default();
        let new = looks(new);
        for entry in &old {
            self.looks.remove(entry);
        }
        self.looks.extend(new.clone());
        self.judged.get_mut().clear();
        // Among more than two accounts with one look, the others keep their labels.
        old.into_iter().chain(new).flat_map(|(look, _)| self.with(look).take(2)).collect()
    }

    /// Returns the name to show: "Alice", or "@alice2 (Alice)" if the name could mislead. The
    /// `address` is the handle or the user id. It comes first, so that it stays when an app
    /// shortens the label.
    pub(crate) fn label(&self, info: &AccountInfo, address: &str) -> String {
        if info.name.is_empty() || info.is_deleted() {
            return info.shown_name().to_owned();
        }
        if self.misleads(info) { format!("@{address} ({})", info.name) } else { info.name.clone() }
    }

    pub(crate) fn misleads(&self, info: &AccountInfo) -> bool {
        let mut judged = self.judged.borrow_mut();
        if let Some((_, misleads)) = judged.get(&info.account).filter(|(name, _)| *name == info.name) {
            return *misleads;
        }
        let look = look(&info.name);
        // A name with an @ could imitate a label.
        let misleads = look.is_empty() || look.contains(AT) || self.with(look).any(|other| other != info.account);
        if judged.len() == JUDGED {
            judged.clear();
        }
        judged.insert(info.account, (info.name.clone(), misleads));
        misleads
    }

    /// Returns the accounts whose name or handle looks like this text.
    pub(crate) fn like(&self, text: &str) -> impl Iterator<Item = AccountId> {
        self.with(look(text))
    }

    fn with(&self, look: String) -> impl Iterator<Item = AccountId> {
        self.looks.range((look.clone(), AccountId(0))..=(look, AccountId(u64::MAX))).map(|(_, account)| *account)
    }
}

/// The fillers of Hangul: letters that are invisible.
const FILLERS: [char; 4] = ['\u{115f}', '\u{1160}', '\u{3164}', '\u{ffa0}'];

fn looks(info: &AccountInfo) -> Vec<(String, AccountId)> {
    let names = [&info.handle, &info.name].into_iter().filter(|text| !text.is_empty());
    names.map(|text| (look(text), info.account)).collect()
}

/// Returns the skeleton (UTS 39) of a name, without case, accents, spaces and punctuation. Stores
/// index it, so a change of the rule needs a migration.
pub(crate) fn look(name: &str) -> String {
    let lower: String = skeleton(name).chars().flat_map(char::to_lowercase).collect();
    let lower = skeleton(&lower);
    let letters = lower.chars().filter(|c| AT.contains(c) || (c.is_alphanumeric() && !FILLERS.contains(c)));
    // The skeleton of a capital I is an l.
    letters.map(|c| if c == 'i' { 'l' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(account: u64, handle: &str, name: &str) -> AccountInfo {
        AccountInfo { account: AccountId(account), handle: handle.to_owned(), name: name.to_owned(), avatar: None }
    }

    #[test]
    fn a_name_that_could_mislead_is_shown_with_the_handle() {
        let alike = ["Alice M", "ALICE m.", "AIice M", "\u{410}lice M", "Ali\u{200b}ce M\u{3164}", "Álice  M"];
        for name in alike.into_iter().chain(["Ally", "@ally (A)", " ", DELETED_ACCOUNT]) {
            let accounts = [info(1, "ally", "Alice M"), info(2, "eve", name)];
            assert_eq!(LookAlikes::new(&accounts).label(&accounts[1], "eve"), format!("@eve ({name})"));
        }
    }

    #[test]
    fn the_handle_disappears_when_the_other_account_is_renamed() {
        let alice = info(1, "alice", "Alice");
        let eve = info(2, "eve", "Alice");
        let mut alikes = LookAlikes::new([&alice, &eve]);
        assert_eq!(alikes.label(&alice, "alice"), "@alice (Alice)");
        assert!(alikes.replace(Some(&eve), &info(2, "eve", "Eve")).contains(&alice.account));
        assert_eq!(alikes.label(&alice, "alice"), "Alice");
        assert_eq!(alikes.label(&info(1, "alice", "Eve"), "alice"), "@alice (Eve)", "a name that is not stored yet");
    }
}
