//! Makes the keys of a restored directory agree with the restored partitions.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, PartitionId};

use super::ReconcileError;
use crate::command::Gate;
use crate::conversation::read;
use crate::directory::{DirectoryTx, IdentityKeyRow, LeafRow, OutboxRow};
use crate::store::StateRead;

/// Accounts in one read of the directory.
const PAGE: usize = 1_024;

/// Adds a gate for each account whose leaves some partition does not know, and for each one in
/// `changed`. The gates follow `last_gate`; returns the new last number.
///
/// Also removes all one-time key packages. Any of them may have been used since the backup, and its
/// device could not open a second Welcome for it.
pub(super) fn reconcile_keys(
    directory: &mut impl DirectoryTx,
    state: &impl StateRead,
    partitions: u16,
    changed: &[AccountId],
    mut last_gate: u64,
) -> Result<u64, ReconcileError> {
    // For each account: a gate's number, and how many partitions have it as their newest.
    let mut known: BTreeMap<AccountId, (u64, u16, bool)> = BTreeMap::new();
    for partition in (1..=partitions).map(PartitionId) {
        read::leaf_gates(state, partition, &mut |account, number, has_any| {
            last_gate = last_gate.max(number);
            let (first, count, has_leaves) = known.entry(account).or_insert((number, 0, false));
            *count += u16::from(*first == number);
            *has_leaves |= has_any;
        })?;
    }
    let mut after = AccountId(0);
    loop {
        let page = directory.identity_keys(after, PAGE)?;
        let Some(last) = page.last() else { break };
        after = last.account;
        for identity @ IdentityKeyRow { account, gate, .. } in page {
            let leaves = directory.leaves_of(account)?;
            for leaf in leaves.iter().filter(|leaf| leaf.packages > 0) {
                directory.remove_key_packages(leaf.device, 1)?;
                directory.put_leaf(&LeafRow { packages: 0, ..*leaf })?;
            }
            let has_any = !leaves.is_empty();
            if known.remove(&account) != Some((gate, partitions, has_any)) || changed.contains(&account) {
                last_gate += 1;
                directory.put_outbox(&OutboxRow { number: last_gate, gate: Gate::Leaves { account, has_any } })?;
                directory.put_identity_key(&IdentityKeyRow { gate: last_gate, ..identity })?;
            }
        }
    }
    // The directory is older than these rows, or has erased their accounts.
    for (account, _) in known.into_iter().filter(|(_, (.., has_leaves))| *has_leaves) {
        last_gate += 1;
        directory.put_outbox(&OutboxRow { number: last_gate, gate: Gate::Leaves { account, has_any: false } })?;
    }
    Ok(last_gate)
}
