//! The public keys of end-to-end encryption: their rows, their commands, and the answers to reads.
//!
//! An account has one identity key, and a leaf for each device that takes part. The key packages of
//! a leaf are in numbered *slots*. Slot 0 has the last-resort package. A claim takes the highest.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::limits;
use rove_protocol::message::{AccountKeys, ClaimKeys, ClaimedKey, ClaimedKeys, LeafInfo, PublicKey, PutKeys, Roster};
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};

use super::command::{DirectoryCommand, DirectoryOutcome};
use super::error::DirectoryError;
use super::rows::AccountState;
use super::store::DirectoryRead;
use crate::command::Actor;

/// The identity key of an account. It stays when the last leaf goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityKeyRow {
    pub account: AccountId,
    pub key: PublicKey,
    /// The number of the gate that has announced the present leaves.
    pub gate: u64,
}

/// A device that takes part in encrypted conversations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeafRow {
    pub device: DeviceId,
    pub account: AccountId,
    /// The signature key.
    pub key: PublicKey,
    pub batch: u64,
    /// The number of one-time packages that are left, which is also the highest slot.
    pub packages: u32,
    /// When the batch was registered.
    pub put_ms: u64,
}

/// The keys that a device registers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewKeys {
    pub identity: PublicKey,
    /// The identity that a reset replaces.
    pub replaces: Option<PublicKey>,
    pub leaf: PublicKey,
    pub batch: u64,
    pub last_resort: Bytes,
    pub packages: Vec<Bytes>,
}

impl DirectoryCommand {
    pub fn put_keys(actor: Actor, put: &PutKeys) -> Self {
        let PutKeys { identity, replaces, leaf, batch, .. } = *put;
        let packages = put.packages.iter().map(|package| package.bytes.clone()).collect();
        let keys = NewKeys { identity, replaces, leaf, batch, last_resort: put.last_resort.clone(), packages };
        Self::PutKeys { actor, keys: Box::new(keys) }
    }

    /// `members` are the accounts in the roster of the claim's conversation.
    pub fn claim_keys(actor: Actor, members: Vec<AccountId>, claim: &ClaimKeys) -> Self {
        Self::ClaimKeys { actor, members, devices: claim.devices.iter().map(|one| one.device).collect() }
    }
}

/// Converts the outcome of [`DirectoryCommand::ClaimKeys`] to the response.
pub fn claimed_keys(outcome: DirectoryOutcome) -> Result<ClaimedKeys, ErrorCode> {
    match outcome {
        DirectoryOutcome::Claimed { claimed_ms, keys } => {
            let keys = keys.into_iter().map(|(device, package)| ClaimedKey::new(device, package));
            Ok(ClaimedKeys::new(claimed_ms, keys.collect()))
        }
        DirectoryOutcome::Failed(code) => Err(code),
        _ => Err(ErrorCode::Internal),
    }
}

/// Returns whether some partition may not have applied the gate yet.
pub(super) fn is_pending(rows: &(impl DirectoryRead + ?Sized), gate: u64) -> Result<bool, DirectoryError> {
    Ok(rows.outbox(1)?.first().is_some_and(|oldest| oldest.number <= gate))
}

/// Answers `GetKeys`. Other accounts see only the identity.
///
/// A device that finds its leaf takes itself for a member. So it gets [`ErrorCode::Unavailable`]
/// until all partitions know the leaf.
pub fn account_keys(
    rows: &dyn DirectoryRead,
    actor: Actor,
    account: AccountId,
) -> Result<Result<AccountKeys, ErrorCode>, DirectoryError> {
    if rows.account(account)?.is_none_or(|row| row.state == AccountState::Erased) {
        return Ok(Err(ErrorCode::NotFound));
    }
    // The leaf is read first, so the gate is never older than the leaf.
    let leaf = rows.leaf(actor.device)?.filter(|leaf| leaf.account == account);
    let identity = rows.identity_key(account)?;
    Ok(match (identity, leaf) {
        (Some(identity), Some(_)) if is_pending(rows, identity.gate)? => Err(ErrorCode::Unavailable),
        (Some(identity), Some(leaf)) => {
            Ok(AccountKeys::new(Some(identity.key), Some(leaf.key), leaf.batch, leaf.packages))
        }
        _ => Ok(AccountKeys::new(identity.map(|row| row.key), None, 0, 0)),
    })
}

/// Completes the answer to `GetRoster` with the leaves of the `members` after `after`. `numbers`
/// and `members`, which are ascending, must have been read before the directory.
pub fn roster_page(
    rows: &dyn DirectoryRead,
    mut numbers: Roster,
    members: &[AccountId],
    after: AccountId,
) -> Result<Roster, DirectoryError> {
    let mut leaves = Vec::new();
    for account in members.iter().filter(|account| **account > after) {
        let own = rows.leaves_of(*account)?;
        if leaves.len() + own.len() > limits::ROSTER_LEAVES {
            numbers.has_more = true;
            break;
        }
        leaves.extend(own.iter().map(|leaf| LeafInfo::new(leaf.account, leaf.device, leaf.key)));
    }
    numbers.leaves = leaves.into();
    Ok(numbers)
}
