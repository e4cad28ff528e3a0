//! Applies the commands for the keys of end-to-end encryption.
//!
//! Each change of an account's leaves ends with a [`Gate::Leaves`]. A new batch alone needs none.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::apply_version::WITH_ENCRYPTION;
use crate::command::{Actor, Gate};
use crate::directory::{
    DirectoryError, DirectoryOutcome, DirectoryRead, DirectoryTx, IdentityKeyRow, LeafRow, NewKeys,
};

/// Limit of stale leaves that one entry removes. The end of their gates is an entry too, so a
/// backlog is removed without a pause.
const STALE_AT_ONCE: usize = 8;

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    pub(super) fn put_keys(&mut self, actor: Actor, keys: NewKeys) -> Result<DirectoryOutcome, DirectoryError> {
        let Actor { account, device } = actor;
        let failed = |code| Ok(DirectoryOutcome::Failed(code));
        match self.active(account, device)? {
            Ok((row, _)) if row.is_bot() => return failed(ErrorCode::Forbidden),
            Ok(_) => {}
            Err(code) => return failed(code),
        }
        let identity = self.tx.identity_key(account)?;
        let old = self.tx.leaf(device)?;
        let resets = identity.is_some_and(|row| row.key != keys.identity);
        if resets && identity.map(|row| row.key) != keys.replaces {
            return failed(ErrorCode::KeysChanged);
        }
        let is_known = !resets && old.is_some_and(|old| old.key == keys.leaf);
        let gate = identity.map_or(0, |row| row.gate);
        match old {
            // The packages of a repeat may have been handed out already.
            Some(old) if is_known && old.batch == keys.batch => return self.after_gate(gate),
            Some(old) if keys.batch <= old.batch => return failed(ErrorCode::KeysChanged),
            _ => {}
        }
        let leaves = self.tx.leaves_of(account)?;
        if resets {
            leaves.iter().try_for_each(|leaf| self.tx.remove_leaf(leaf.device))?;
        } else if old.is_none() && leaves.len() >= limits::LEAVES {
            return failed(ErrorCode::LimitExceeded);
        }
        let slots: Vec<_> = std::iter::once(keys.last_resort).chain(keys.packages).collect();
        let packages = u32::try_from(slots.len() - 1).unwrap_or(u32::MAX);
        let put_ms = self.meta.time_ms;
        self.tx.put_leaf(&LeafRow { device, account, key: keys.leaf, batch: keys.batch, packages, put_ms })?;
        self.tx.put_key_packages(device, &slots)?;
        if is_known {
            return self.after_gate(gate);
        }
        self.announce_leaves(IdentityKeyRow { account, key: keys.identity, gate })
    }

    fn announce_leaves(&mut self, identity: IdentityKeyRow) -> Result<DirectoryOutcome, DirectoryError> {
        let has_any = !self.tx.leaves_of(identity.account)?.is_empty();
        let outcome = self.gate(Gate::Leaves { account: identity.account, has_any })?;
        self.tx.put_identity_key(&IdentityKeyRow { gate: self.meta.last_gate, ..identity })?;
        Ok(outcome)
    }

    pub(super) fn claim_keys(
        &mut self,
        actor: Actor,
        members: &[AccountId],
        devices: Vec<DeviceId>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Err(code) = self.active(actor.account, actor.device)? {
            return Ok(DirectoryOutcome::Failed(code));
        }
        let mut keys = Vec::new();
        let mut seen = BTreeSet::new();
        for device in devices.into_iter().filter(|device| seen.insert(*device)) {
            let Some(leaf) = self.tx.leaf(device)?.filter(|leaf| members.contains(&leaf.account)) else { continue };
            keys.extend(self.tx.key_package(device, leaf.packages)?.map(|package| (device, package)));
            if leaf.packages > 0 {
                self.tx.remove_key_packages(device, leaf.packages)?;
                self.tx.put_leaf(&LeafRow { packages: leaf.packages - 1, ..leaf })?;
            }
        }
        Ok(DirectoryOutcome::Claimed { claimed_ms: self.meta.time_ms, keys })
    }

    /// Removes the leaf of a device. Returns the outcome of its gate, or `None` if it has no leaf.
    pub(super) fn remove_leaf(&mut self, device: DeviceId) -> Result<Option<DirectoryOutcome>, DirectoryError> {
        let Some(leaf) = self.tx.leaf(device)? else { return Ok(None) };
        self.tx.remove_leaf(device)?;
        self.tx.identity_key(leaf.account)?.map(|identity| self.announce_leaves(identity)).transpose()
    }

    /// Removes leaves that have had no new packages for [`limits::LEAF_MS`] at `now_ms`.
    pub(super) fn remove_stale_leaves(&mut self, now_ms: u64) -> Result<(), DirectoryError> {
        if self.meta.apply_version >= WITH_ENCRYPTION {
            for leaf in self.tx.stale_leaves(now_ms.saturating_sub(limits::LEAF_MS), STALE_AT_ONCE)? {
                self.remove_leaf(leaf.device)?;
            }
        }
        Ok(())
    }
}
