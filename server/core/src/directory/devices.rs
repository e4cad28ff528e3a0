//! Chooses the device that a login revokes when an account has [`DEVICES`].
//!
//! A session changes nothing in the directory. So after each login near the limit, every node
//! records which devices of the account are connected to it.

use rove_protocol::ids::{AccountId, DeviceId};

use super::{DAY_MS, DEVICES, DeviceRow, Digest, DirectoryError, DirectoryRead, LinkRow};

/// The number of devices from which the nodes record the connected ones. Their records have the
/// time of 20 logins to arrive.
pub(super) const NEAR_LIMIT: usize = DEVICES - 20;
/// How long such a record is kept. A year: older use says little.
const RECORD_MS: u64 = 365 * DAY_MS;

fn key(device: DeviceId) -> Digest {
    Digest::of_parts(&[b"connected", &device.0.to_be_bytes()])
}

/// Returns the record that a device is connected at `now_ms`.
pub fn connected(account: AccountId, device: DeviceId, now_ms: u64) -> LinkRow {
    LinkRow { key: key(device), account, expires_ms: now_ms.saturating_add(RECORD_MS) }
}

/// Returns the device that has been idle longest. Those with encryption keys come last, because
/// they may have the only copy of messages. Before them come those that wait for pushes.
pub(super) fn least_needed(
    directory: &impl DirectoryRead,
    account: AccountId,
) -> Result<Option<DeviceRow>, DirectoryError> {
    let mut ranked = Vec::new();
    for device in directory.devices_of(account)? {
        let connected_ms = directory.link(&key(device.id))?.map(|link| link.expires_ms.saturating_sub(RECORD_MS));
        let leaf = directory.leaf(device.id)?;
        let has_keys = leaf.is_some();
        let has_push = directory.push_target(device.id)?.is_some();
        let used_ms = connected_ms.max(leaf.map(|leaf| leaf.put_ms)).unwrap_or_default().max(device.created_ms);
        ranked.push(((has_keys, has_push, used_ms, device.id), device));
    }
    Ok(ranked.into_iter().min_by_key(|(rank, _)| *rank).map(|(_, device)| device))
}
