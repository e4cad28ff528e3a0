//! Makes a restored directory agree with the restored partitions.
//!
//! A backup captures the partitions first, and then the directory. A gate or an erasure can finish
//! in between: the directory then no longer knows that the partitions lack it. In the backup of a
//! node without a majority, the directory can also be older than a partition.
//!
//! So a restore compares both sides, and replaces the directory's outbox with a gate for each
//! difference. The restored node delivers these gates like any others. If the sides disagree about
//! access, the side that denies it wins. About the check of a backend the directory wins, because
//! only the directory has the address.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, DeviceId, PartitionId, Seq};

use super::keys::reconcile_keys;
use crate::apply_version::FIRST;
use crate::command::Gate;
use crate::conversation::{ReadError, read};
use crate::directory::backends::HookKind;
use crate::directory::{AccountRow, AccountState, DeviceRow, DirectoryError, DirectoryTx, OutboxRow};
use crate::store::StateRead;

#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    State(#[from] ReadError),
}

/// The devices and accounts that the directory denies access.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Blocked {
    pub devices: BTreeSet<DeviceId>,
    /// Suspended and erased accounts.
    pub accounts: BTreeSet<AccountId>,
}

/// What the partitions know about one account.
#[derive(Default)]
struct Known {
    /// The number of partitions in which the account is suspended.
    suspended_in: u16,
    /// The number of the newest gate, and whether it suspends the account.
    newest: (u64, bool),
}

/// Corrects `directory`, whose rows deny access to `blocked`. `state` has the conversations.
pub fn reconcile(
    directory: &mut impl DirectoryTx,
    blocked: &Blocked,
    state: &impl StateRead,
    partitions: u16,
) -> Result<(), ReconcileError> {
    let mut meta = directory.meta()?;
    let mut revoked_in: BTreeMap<DeviceId, u16> = blocked.devices.iter().map(|device| (*device, 0)).collect();
    let mut accounts: BTreeMap<_, _> = blocked.accounts.iter().map(|account| (*account, Known::default())).collect();
    let mut checked_in: BTreeMap<AccountId, u16> = BTreeMap::new();
    let mut last_gate = meta.last_gate;
    let mut lowest_version = meta.apply_version;
    for partition in (1..=partitions).map(PartitionId) {
        let version = read::partition(state, partition)?.map_or(FIRST, |row| row.apply_version);
        (lowest_version, meta.apply_version) = (lowest_version.min(version), meta.apply_version.max(version));
        read::gates(state, partition, &mut |number, gate| {
            last_gate = last_gate.max(number);
            match gate {
                Gate::DeviceRevoked(device) => *revoked_in.entry(device).or_default() += 1,
                Gate::AccountSuspended(account) | Gate::AccountRestored(account) => {
                    let known = accounts.entry(account).or_default();
                    let suspends = gate != Gate::AccountRestored(account);
                    known.suspended_in += u16::from(suspends);
                    known.newest = known.newest.max((number, suspends));
                }
                Gate::Check { backend, is_on } => *checked_in.entry(backend).or_default() += u16::from(is_on),
                Gate::ApplyVersion(_) | Gate::Leaves { .. } => {}
            }
        })?;
    }

    let mut gates =
        Vec::from_iter((lowest_version < meta.apply_version).then_some(Gate::ApplyVersion(meta.apply_version)));
    gates.extend(check_gates(directory, &checked_in, partitions)?);
    let mut lost_leaves = Vec::new();
    for (device, count) in revoked_in {
        if let Some(leaf) = directory.leaf(device)? {
            directory.remove_leaf(device)?;
            lost_leaves.push(leaf.account);
        }
        meta.last_device = meta.last_device.max(device.0);
        revoke(directory, device, meta.time_ms)?;
        gates.extend((count < partitions).then_some(Gate::DeviceRevoked(device)));
    }
    for (account, Known { suspended_in, newest: (number, suspends) }) in accounts {
        meta.last_account = meta.last_account.max(account.0);
        if !(blocked.accounts.contains(&account) || (suspends && number > meta.last_gate)) {
            gates.extend((suspended_in > 0).then_some(Gate::AccountRestored(account)));
            continue;
        }
        gates.extend((suspended_in < partitions).then_some(Gate::AccountSuspended(account)));
        match directory.account(account)? {
            Some(row) if row.state == AccountState::Active => {
                directory.put_account(&AccountRow { state: AccountState::Suspended, ..row })?;
            }
            Some(row) if row.state == AccountState::Erased && is_still_member(state, partitions, account)? => {
                directory.set_erasure(account, Some(0))?;
            }
            _ => {}
        }
    }

    // An old gate could undo a newer one in a partition that has neither.
    directory.remove_outbox(meta.last_gate)?;
    for gate in gates {
        last_gate += 1;
        directory.put_outbox(&OutboxRow { number: last_gate, gate })?;
    }
    meta.last_gate = reconcile_keys(directory, state, partitions, &lost_leaves, last_gate)?;
    Ok(directory.put_meta(&meta)?)
}

/// Returns the gates after which the partitions demand exactly the checks that have a hook.
/// `checked_in` has the number of partitions in which each check is on.
fn check_gates(
    directory: &impl DirectoryTx,
    checked_in: &BTreeMap<AccountId, u16>,
    partitions: u16,
) -> Result<Vec<Gate>, DirectoryError> {
    let mut wanted: BTreeMap<_, _> = checked_in.keys().map(|backend| (*backend, false)).collect();
    wanted.extend(directory.hooks()?.iter().filter(|row| row.kind == HookKind::Check).map(|row| (row.backend, true)));
    wanted.retain(|backend, is_on| checked_in.get(backend) != Some(&if *is_on { partitions } else { 0 }));
    Ok(wanted.into_iter().map(|(backend, is_on)| Gate::Check { backend, is_on }).collect())
}

pub(super) fn revoke(directory: &mut impl DirectoryTx, device: DeviceId, time_ms: u64) -> Result<(), DirectoryError> {
    let Some(row) = directory.device(device)?.filter(|row| row.revoked_ms.is_none()) else { return Ok(()) };
    directory.put_device(&DeviceRow { revoked_ms: Some(time_ms), ..row })?;
    directory.remove_tokens_of(device)?;
    directory.remove_push_target(device)
}

/// Returns whether the erasure of an account has not reached one of its conversations.
fn is_still_member(state: &impl StateRead, partitions: u16, account: AccountId) -> Result<bool, ReadError> {
    for partition in (1..=partitions).map(PartitionId) {
        let mut conversations = Vec::new();
        read::memberships(state, partition, account, &mut |id| {
            conversations.push(id);
            true
        })?;
        for id in conversations {
            // An erased member has left at seq 0.
            if read::member(state, partition, id, account)?.is_some_and(|row| row.left != Some(Seq(0))) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
