//! The decisions of the user that the server may lack: after a restore, or during a logout. The
//! device also decides which keys of the server it trusts.
//!
//! A removal of a device is final, so the client repeats it. Another device may have ended a block
//! in the time that the server has lost, so the client only warns about a missing block.

use rove_protocol::ids::{AccountId, DeviceId};

use crate::connection::pins::AnnouncedPins;
use crate::encryption::{Many, PublicKey, RemovedLeaves, stored};
use crate::types::DeviceDetails;

/// Limit of the removed devices: one a week for five years.
const REMOVED_DEVICES: usize = 256;
/// Limit of the leaves of a removed device. It has several only if its store was copied.
const LEAVES_PER_DEVICE: usize = 16;

/// The decisions of a device. Each field is a [`Fact`](super::store::Fact).
#[derive(Debug, Clone, Default)]
pub struct Decisions {
    pub(crate) devices: RemovedDevices,
    pub(crate) blocks: DoubtedBlocks,
    /// True from the start of a logout until the store is empty.
    pub(crate) is_logging_out: bool,
    pub(crate) pins: AnnouncedPins,
}

/// The devices that the user has removed from the account.
#[derive(Debug, Clone, Default)]
pub struct RemovedDevices {
    /// Oldest first.
    removed: Many<RemovedDevice>,
    /// `None` if the last removal is newer than the last check.
    pub(crate) checked: Option<CheckedDevices>,
}
stored!(RemovedDevices { removed, checked });

/// The blocks that a restore may have undone.
#[derive(Debug, Clone, Default)]
pub struct DoubtedBlocks {
    /// The accounts that were blocked before a restore, until the client has the new inbox.
    pub(crate) doubted: Many<AccountId>,
    /// Those of them that the restored server does not block, until the user decides again.
    pub(crate) undone: Many<AccountId>,
}
stored!(DoubtedBlocks { doubted, undone });

/// When the account was last known to have no removed device.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CheckedDevices {
    pub(crate) wall_ms: u64,
    /// The last restore that the client knew of.
    pub(crate) restored_ms: u64,
}
stored!(CheckedDevices { wall_ms, restored_ms });

/// A restored server may assign an id again, so the id alone does not name a device.
#[derive(Debug, Clone)]
struct RemovedDevice {
    device: DeviceId,
    /// `None` if the server did not list the device at its removal.
    name: Option<String>,
    /// The time of its login. Without a name, that of the newest device that the server did list.
    created_ms: u64,
    leaves: Many<PublicKey>,
    /// True if the server has listed another device under this id.
    is_id_reused: bool,
}
stored!(RemovedDevice { device, name, created_ms, leaves, is_id_reused });

impl RemovedDevice {
    fn is(&self, listed: &DeviceDetails) -> bool {
        let is_same_login = match &self.name {
            Some(name) => *name == listed.name && self.created_ms == listed.created_ms,
            None => listed.created_ms <= self.created_ms,
        };
        self.device == listed.device && is_same_login
    }
}

/// The other devices of the account just before a removal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct KnownDevices {
    pub(crate) listed: Vec<DeviceDetails>,
    /// From the trees of this device, because the server may leave a device out of its list.
    pub(crate) leaves: Vec<(DeviceId, PublicKey)>,
}

impl KnownDevices {
    /// Returns the ids, some of them twice.
    pub(crate) fn ids(&self) -> impl Iterator<Item = DeviceId> {
        self.listed.iter().map(|listed| listed.device).chain(self.leaves.iter().map(|(device, _)| *device))
    }
}

impl RemovedDevices {
    pub(crate) fn has_removed_devices(&self) -> bool {
        !self.removed.0.is_empty()
    }

    pub(crate) fn remove(&mut self, device: DeviceId, known: &KnownDevices) {
        self.checked = None;
        let all = &mut self.removed.0;
        let listed = known.listed.iter().find(|listed| listed.device == device);
        let is_it = |old: &RemovedDevice| listed.map_or(old.device == device, |listed| old.is(listed));
        let mut removed = if let Some(at) = all.iter().rposition(is_it) {
            all.remove(at)
        } else {
            let newest_ms = known.listed.iter().map(|listed| listed.created_ms).max().unwrap_or(0);
            let created_ms = listed.map_or(newest_ms, |listed| listed.created_ms);
            let name = listed.map(|listed| listed.name.clone());
            RemovedDevice { device, name, created_ms, leaves: Many::default(), is_id_reused: false }
        };
        removed.is_id_reused = false;
        for (_, key) in known.leaves.iter().filter(|(of, _)| *of == device) {
            if removed.leaves.0.len() < LEAVES_PER_DEVICE && !removed.leaves.0.contains(key) {
                removed.leaves.0.push(*key);
            }
        }
        if all.len() >= REMOVED_DEVICES {
            // Invented devices must not push out one that had keys.
            all.remove(all.iter().position(|old| old.leaves.0.is_empty()).unwrap_or(0));
        }
        all.push(removed);
    }

    /// Returns the removed devices that the server lists. `own` is never among them.
    pub(crate) fn returned(&self, listed: &[DeviceDetails], own: DeviceId) -> Vec<DeviceId> {
        let has_returned = |old: &&RemovedDevice| old.device != own && listed.iter().any(|listed| old.is(listed));
        self.removed.0.iter().filter(has_returned).map(|old| old.device).collect()
    }

    /// Notes which ids belong to new devices. Returns whether that has changed.
    pub(crate) fn note_reused_ids(&mut self, listed: &[DeviceDetails]) -> bool {
        let mut has_changed = false;
        for old in &mut self.removed.0 {
            if let Some(listed) = listed.iter().find(|listed| listed.device == old.device) {
                let is_id_reused = !old.is(listed);
                has_changed |= std::mem::replace(&mut old.is_id_reused, is_id_reused) != is_id_reused;
            }
        }
        has_changed
    }

    pub(crate) fn removed_leaves(&self) -> RemovedLeaves {
        RemovedLeaves {
            devices: self.removed.0.iter().filter(|old| !old.is_id_reused).map(|old| old.device).collect(),
            keys: self.removed.0.iter().flat_map(|old| old.leaves.0.iter().copied()).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::wire::Wire as _;

    use super::*;

    #[test]
    fn invented_devices_do_not_push_out_one_with_keys() {
        let known = KnownDevices { listed: Vec::new(), leaves: vec![(DeviceId(1), PublicKey::default())] };
        let mut decisions = RemovedDevices::default();
        (1..1_000).for_each(|device| decisions.remove(DeviceId(device), &known));
        let RemovedLeaves { devices, keys } =
            RemovedDevices::from_bytes(&decisions.to_bytes()).unwrap().removed_leaves();
        assert_eq!((devices.len(), devices[0], keys.len()), (REMOVED_DEVICES, DeviceId(1), 1));
    }
}
