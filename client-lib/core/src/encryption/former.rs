//! The devices that this store was before its account logged in again.
//!
//! The store still has their key packages and their leaves. It reads with them until a commit
//! welcomes the present leaf, and never sends with them.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, DeviceId};
use rove_protocol::message::CommitInfo;
use rove_protocol::wire::{Reader, Wire};

use super::keyring::{FORMER, Many};
use super::{Keyring, RowChange};

/// Limit of the former devices. Only those count whose logs were not read to their ends.
const FORMER_DEVICES: usize = 8;

/// Returns the row of the former devices, with one more. `rows` are all keys of the store.
pub(crate) fn with_former_device(rows: &[(Bytes, Bytes)], device: DeviceId) -> RowChange {
    let row = rows.iter().find(|(key, _)| key[..] == [FORMER]);
    let Many(mut devices) =
        row.and_then(|(_, value)| Wire::take(&mut Reader::new(value.clone())).ok()).unwrap_or_default();
    devices.insert(0, device);
    devices.truncate(FORMER_DEVICES);
    (Bytes::from_static(&[FORMER]), Some(Many(devices).to_bytes()))
}

impl Keyring {
    pub(crate) fn has_former_devices(&self) -> bool {
        self.own.is_some() && !self.former.0.is_empty()
    }

    /// Returns whether this store is or was that device.
    pub(super) fn is_or_was(&self, device: DeviceId) -> bool {
        device == self.device || self.former.0.contains(&device)
    }

    /// Returns whether a commit has a Welcome for a former device. Once the tree has the present
    /// leaf, such a Welcome is for a copy of the store.
    pub(crate) fn welcomes_former(&self, id: ConversationId, info: &CommitInfo) -> bool {
        self.has_former_devices()
            && self.groups.get(&id).is_none_or(|group| group.leaf != self.leaf_key())
            && info.welcomed.iter().any(|one| self.former.0.contains(&one.device))
    }
}
