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
}

impl Keyring {
    /// Returns the hash of the key of a handle or a title. `None` if it cannot be pinned.
    pub(crate) fn name_hash(&self, key: &str) -> Option<NameHash> {
        if key.is_empty() || !self.has_keys() || !self.rules.pins_handles {
            return None;
        }
        self.mls.derive(key.as_bytes(), LABEL).ok()?.0.first_chunk().copied()
    }

    /// Pins the handle of an account whose identity the device knows, or with which it has an
    /// encrypted direct conversation. The first pin of an account or a handle stays.
    pub(crate) fn pin_handle(&mut self, account: AccountId, handle: NameHash) {
        let is_free = self.names.handle_of(account).is_none() && self.names.owner(handle).is_none();
        let has_direct = || self.audiences.contains_key(&ConversationId::direct(self.account, account));
        if is_free && (self.pins.contains_key(&account) || has_direct()) {
            self.move_handle(account, handle);
        }
    }

    /// Pins a handle by the user's decision, also if another account has it.
    pub(crate) fn move_handle(&mut self, account: AccountId, handle: NameHash) {
        if self.names.handle_of(account) != Some(handle) {
            let loser = self.names.set(account, handle);
            self.changed.extend(loser.into_iter().chain([account]).map(Row::Handle));
            self.names.has_changed = true;
        }
    }

    /// Pins the first title of an encrypted group, unless it means another group.
    pub(crate) fn pin_first_title(&mut self, id: ConversationId, title: &str) {
        let Some(hash) = self.name_hash(&rove_text::name_key(title)) else { return };
        if self.names.group(hash).is_none() && self.names.titles.values().all(|pinned| *pinned != id) {
            self.move_title(title, Some(id));
        }
    }

    /// Notes that the user means this encrypted group by a title, or with `None` no such group.
    pub(crate) fn move_title(&mut self, title: &str, group: Option<ConversationId>) {
        let Some(hash) = self.name_hash(&rove_text::name_key(title)) else { return };
        let old = match group {
            Some(id) => self.names.titles.insert(hash, id),
            None => self.names.titles.remove(&hash),
        };
        if old != group {
            self.changed.insert(Row::Title(hash));
        }
    }
}
