//! Keeps the devices that the user has removed out of every tree in which this device seals.
//!
//! The server may still list such a device, and other members then add it again. That costs one
//! commit before the next post, and none while no post waits.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, DeviceId};
use rove_protocol::message::{LeafInfo, Roster};

use super::group::Group;
use super::{Keyring, Mls, PublicKey};

/// The leaves of the own account that get no post.
#[derive(Debug, Default)]
pub(crate) struct RemovedLeaves {
    /// Without the ids that the server has given to new devices.
    pub(crate) devices: Vec<DeviceId>,
    /// The leaves at the time of the removal. No word of the server admits them again.
    pub(crate) keys: Vec<PublicKey>,
}

/// The other devices of the own account, as the trees have them.
pub(crate) struct Siblings<'a> {
    own: LeafInfo,
    removed: &'a mut RemovedLeaves,
    groups: &'a mut BTreeMap<ConversationId, Group>,
    mls: &'a mut dyn Mls,
}

impl<'a> Siblings<'a> {
    pub(crate) fn of(keyring: &'a mut Keyring) -> Self {
        let own = LeafInfo::new(keyring.account, keyring.device, keyring.leaf_key().unwrap_or_default());
        Self { own, removed: &mut keyring.removed, groups: &mut keyring.groups, mls: &mut *keyring.mls }
    }

    pub(crate) fn set_removed(&mut self, removed: RemovedLeaves) {
        let admits = self.removed.devices.iter().any(|device| !removed.devices.contains(device));
        *self.removed = removed;
        for group in self.groups.values_mut() {
            group.lacks_removed = false;
            group.is_compared &= !admits;
        }
    }

    /// Returns the leaves of the account's other devices in all trees.
    pub(crate) fn leaves(&mut self) -> Vec<(DeviceId, PublicKey)> {
        let mut siblings = Vec::new();
        for (id, _) in self.groups.iter().filter(|(_, group)| group.leaf.is_some()) {
            for leaf in self.mls.tree(*id).unwrap_or_default().leaves {
                let sibling = (leaf.device, leaf.key);
                if leaf.account == self.own.account && leaf.device != self.own.device && !siblings.contains(&sibling) {
                    siblings.push(sibling);
                }
            }
        }
        siblings
    }

    pub(crate) fn is_removed(&self, leaf: &LeafInfo) -> bool {
        let has_removed_id = leaf.device != self.own.device && self.removed.devices.contains(&leaf.device);
        leaf.account == self.own.account
            && *leaf != self.own
            && (has_removed_id || self.removed.keys.contains(&leaf.key))
    }

    /// Returns the removed devices that have a leaf in the tree.
    pub(super) fn removed_in_tree(&mut self, id: ConversationId) -> Vec<DeviceId> {
        let has_removed = !self.removed.devices.is_empty() || !self.removed.keys.is_empty();
        if !has_removed || self.groups.get(&id).is_none_or(|group| group.lacks_removed || group.leaf.is_none()) {
            return Vec::new();
        }
        let leaves = self.mls.tree(id).unwrap_or_default().leaves;
        let leaves = leaves.iter().map(|leaf| LeafInfo::new(leaf.account, leaf.device, leaf.key));
        let removed: Vec<DeviceId> = leaves.filter(|leaf| self.is_removed(leaf)).map(|leaf| leaf.device).collect();
        self.groups.entry(id).or_default().lacks_removed = removed.is_empty();
        removed
    }

    /// Returns the leaves of a roster without those of removed devices.
    pub(super) fn without_removed(&mut self, id: ConversationId, roster: &Roster) -> Vec<LeafInfo> {
        // A roster may name a false key. The commit that removes the true key must not add it.
        let mut unmasked = self.removed_in_tree(id);
        unmasked.retain(|device| *device != self.own.device);
        let is_unmasked = |leaf: &LeafInfo| leaf.account == self.own.account && unmasked.contains(&leaf.device);
        roster.leaves.iter().filter(|leaf| !self.is_removed(leaf) && !is_unmasked(leaf)).copied().collect()
    }

    /// Returns whether a removed device has made the last commit. Two devices that have removed
    /// each other must not answer each restart with another one.
    pub(super) fn is_epoch_of_removed(&self, id: ConversationId) -> bool {
        let last = self.groups.get(&id).map(|group| group.last).unwrap_or_default();
        last.author == self.own.account && last.device != self.own.device && self.removed.devices.contains(&last.device)
    }
}
