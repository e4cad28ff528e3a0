//! The names by which the user chooses people and groups, each pinned to one id (ROVE-14.8-8).
//!
//! The device keeps only hashes. So the handle of an erased account leaves the store, and still
//! cannot pass to another account.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId};

use super::Keyring;
use super::keyring::Row;

const LABEL: &[u8] = b"rove/1 name";

/// The hash of a handle or a title. All spellings of a name have the same.
pub type NameHash = [u8; 8];

#[derive(Debug, Default)]
pub(crate) struct PinnedNames {
    pub(super) handles: BTreeMap<AccountId, NameHash>,
    /// The reverse of `handles`.
    owners: BTreeMap<NameHash, AccountId>,
    /// The encrypted group that each title has meant.
    pub(super) titles: BTreeMap<NameHash, ConversationId>,
    /// The accounts whose handles are to be pinned, if the device has their names.
    pub(crate) due: BTreeSet<AccountId>,
    /// True if a handle was pinned, until the stored names are compared with the pins.
    pub(crate) has_changed: bool,
    pub(super) changed: BTreeSet<Row>,
}

impl PinnedNames {
    pub(crate) fn handle_of(&self, account: AccountId) -> Option<NameHash> {
        self.handles.get(&account).copied()
    }

    pub(crate) fn owner(&self, handle: NameHash) -> Option<AccountId> {
        self.owners.get(&handle).copied()
    }

    pub(crate) fn group(&self, title: NameHash) -> Option<ConversationId> {
        self.titles.get(&title).copied()
    }

    /// Gives a handle to an account. Returns the account that loses it.
    pub(super) fn set(&mut self, account: AccountId, handle: NameHash) -> Option<AccountId> {
        if let Some(old) = self.handles.insert(account, handle) {
            self.owners.remove(&old);
        }
        let loser = self.owners.insert(handle, account)?;
        self.handles.remove(&loser);
        Some(loser)
    }

    /// Pins a handle, unless the account or the handle has a pin.
    pub(crate) fn pin_handle(&mut self, account: AccountId, handle: NameHash) {
        if self.handle_of(account).is_none() && self.owner(handle).is_none() {
            self.move_handle(account, handle);
        }
    }

    /// Pins a handle by the user's decision, also if another account has it.
    pub(crate) fn move_handle(&mut self, account: AccountId, handle: NameHash) {
        if self.handle_of(account) != Some(handle) {
            let loser = self.set(account, handle);
            self.changed.extend(loser.into_iter().chain([account]).map(Row::Handle));
            self.has_changed = true;
        }
    }

    /// Pins the first title of an encrypted group, unless it means another group.
    pub(crate) fn pin_first_title(&mut self, title: NameHash, id: ConversationId) {
        if self.group(title).is_none() && self.titles.values().all(|pinned| *pinned != id) {
            self.move_title(title, Some(id));
        }
    }

    /// Frees the titles of a group that the user has left.
    pub(crate) fn free_titles(&mut self, id: ConversationId) {
        self.changed.extend(self.titles.iter().filter(|(_, group)| **group == id).map(|(title, _)| Row::Title(*title)));
        self.titles.retain(|_, group| *group != id);
    }

    /// Notes that the user means this encrypted group by a title, or with `None` no such group.
    pub(crate) fn move_title(&mut self, title: NameHash, group: Option<ConversationId>) {
        let old = match group {
            Some(id) => self.titles.insert(title, id),
            None => self.titles.remove(&title),
        };
        if old != group {
            self.changed.insert(Row::Title(title));
        }
    }
}

impl Keyring {
    /// Returns the hash of the key of a handle or a title. `None` if it cannot be pinned.
    pub(crate) fn name_hash(&self, key: &str) -> Option<NameHash> {
        if key.is_empty() || !self.has_keys() || !self.rules.pins_handles {
            return None;
        }
        self.mls.derive(key.as_bytes(), LABEL).ok()?.0.first_chunk().copied()
    }
}
