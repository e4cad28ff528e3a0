//! The changes of the directory's tables.

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};
use serde::Serialize;

use super::DirectoryRead;
use crate::cluster::membership::MemberMap;
use crate::directory::backends::{AppKeyRow, AppUserRow, HookKind, HookRow};
use crate::directory::error::DirectoryError;
use crate::directory::invitations::Invitations;
use crate::directory::keys::{IdentityKeyRow, LeafRow};
use crate::directory::names;
use crate::directory::policy::ClusterPolicy;
use crate::directory::rows::{
    AccessTokenRow, AccountRow, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId, FamilyRow, IdempotencyRow, LinkRow,
    Meta, OutboxRow, PushClaim, PushTargetRow, RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use crate::directory::tables::{self, Condition, One, Row, Scan, Table, Value};
use crate::directory::team::TeamRow;

/// The kinds of changes. Each has its own number, so that equal bytes of different kinds give
/// different state hashes. New kinds are appended.
#[derive(Clone, Copy)]
pub(in crate::directory) enum Change {
    Account = 1,
    Device,
    AccessToken,
    RefreshToken,
    Idempotency,
    Outbox,
    RemoveOutbox,
    RemoveFamily,
    RemoveTokensOf,
    Purge,
    Meta,
    Members,
    ApplyVersion,
    PushTarget,
    RemovePushTarget,
    Code,
    RemoveCode,
    RemoveCodesOf,
    Usage,
    PurgeUsage,
    Link,
    Erasure,
    Forget,
    Status,
    Avatar,
    Restore,
    Invitations,
    IdentityKey,
    Leaf,
    RemoveLeaf,
    KeyPackages,
    RemoveKeyPackages,
    AppKey,
    RemoveAppKey,
    AppUser,
    Hook,
    RemoveHook,
    RemoveRefreshToken,
    Family,
    PushClaim,
    Team,
    Policy,
}

pub(in crate::directory) fn record(
    tx: &mut (impl DirectoryTx + ?Sized),
    change: Change,
    arguments: &impl Serialize,
) -> Result<(), DirectoryError> {
    let bytes = postcard::to_allocvec(arguments).map_err(|error| DirectoryError::Store(error.to_string()))?;
    tx.record(change as u8, &bytes);
    Ok(())
}

/// Records a row and writes it.
fn put(
    tx: &mut (impl DirectoryTx + ?Sized),
    change: Change,
    row: &(impl Row + Serialize + Clone),
) -> Result<(), DirectoryError> {
    record(tx, change, row)?;
    row.clone().put(tx)
}

/// Read and write access within a transaction. Reads see the transaction's own writes.
///
/// A store implements only [`Self::put`] and [`Self::remove`]. Every named change reports itself to
/// [`Self::record`] once, so it must not call another one.
pub trait DirectoryTx: DirectoryRead {
    /// Writes a row, which replaces the one with the same primary key. Fails if another row has the
    /// same values in a unique index.
    fn put(&mut self, table: &'static Table, row: Vec<Value>) -> Result<(), DirectoryError>;

    fn remove(&mut self, table: &'static Table, scan: &Scan) -> Result<(), DirectoryError>;

    /// Takes the kind and the arguments of a named change, for the state hash.
    fn record(&mut self, _kind: u8, _arguments: &[u8]) {}

    /// Writes the counters. This is not recorded, because they contain the state hash.
    fn put_meta(&mut self, meta: &Meta) -> Result<(), DirectoryError> {
        tables::StoredMeta { one: One, meta: meta.clone() }.put(self)
    }

    /// Writes an account. Fails if another account has the same handle key.
    fn put_account(&mut self, row: &AccountRow) -> Result<(), DirectoryError> {
        put(self, Change::Account, row)?;
        names::update(self, row)
    }

    fn put_device(&mut self, row: &DeviceRow) -> Result<(), DirectoryError> {
        put(self, Change::Device, row)?;
        names::add(self, row.account)
    }

    fn put_access_token(&mut self, row: &AccessTokenRow) -> Result<(), DirectoryError> {
        put(self, Change::AccessToken, row)
    }

    fn put_refresh_token(&mut self, row: &RefreshTokenRow) -> Result<(), DirectoryError> {
        put(self, Change::RefreshToken, row)
    }

    fn remove_refresh_token(&mut self, token: &Digest) -> Result<(), DirectoryError> {
        record(self, Change::RemoveRefreshToken, token)?;
        tables::REFRESH_TOKENS.at(*token).remove(self)
    }

    fn put_family(&mut self, row: &FamilyRow) -> Result<(), DirectoryError> {
        put(self, Change::Family, row)
    }

    fn put_idempotency(&mut self, row: &IdempotencyRow) -> Result<(), DirectoryError> {
        put(self, Change::Idempotency, row)
    }

    fn put_outbox(&mut self, row: &OutboxRow) -> Result<(), DirectoryError> {
        put(self, Change::Outbox, row)
    }

    fn put_code(&mut self, row: &CodeRow) -> Result<(), DirectoryError> {
        put(self, Change::Code, row)
    }

    fn remove_code(&mut self, code: &Digest) -> Result<(), DirectoryError> {
        record(self, Change::RemoveCode, code)?;
        tables::CODES.at(*code).remove(self)
    }

    /// Removes all codes of an account for one purpose.
    fn remove_codes_of(&mut self, account: AccountId, purpose: CodePurpose) -> Result<(), DirectoryError> {
        record(self, Change::RemoveCodesOf, &(account, purpose))?;
        tables::CODES_BY_ACCOUNT.at(account).at(purpose).remove(self)
    }

    fn put_push_target(&mut self, row: &PushTargetRow) -> Result<(), DirectoryError> {
        put(self, Change::PushTarget, row)
    }

    fn put_push_claim(&mut self, device: DeviceId, claim: PushClaim) -> Result<(), DirectoryError> {
        record(self, Change::PushClaim, &(device, claim))?;
        tables::StoredPushClaim { device, claim }.put(self)
    }

    /// Removes the push target of a device with its claim.
    fn remove_push_target(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        record(self, Change::RemovePushTarget, &device)?;
        tables::PUSH_CLAIMS.at(device).remove(self)?;
        tables::PUSH_TARGETS.at(device).remove(self)
    }

    fn set_status(&mut self, account: AccountId, status: Option<&StatusRow>) -> Result<(), DirectoryError> {
        record(self, Change::Status, &(account, status))?;
        match status.cloned() {
            Some(status) => tables::StoredStatus { account, status }.put(self),
            None => tables::STATUSES.at(account).remove(self),
        }
    }

    fn set_avatar(&mut self, account: AccountId, avatar: Option<FileRef>) -> Result<(), DirectoryError> {
        record(self, Change::Avatar, &(account, avatar))?;
        match avatar {
            Some(file) => tables::StoredAvatar { account, file }.put(self),
            None => tables::AVATARS.at(account).remove(self),
        }
    }

    fn put_usage(&mut self, row: &UsageRow) -> Result<(), DirectoryError> {
        put(self, Change::Usage, row)
    }

    /// Removes the usage on earlier days than `day` of accounts without a quota of their own: at
    /// most `limit` rows, the earliest first, then by account.
    fn purge_usage(&mut self, day: u64, limit: usize) -> Result<(), DirectoryError> {
        record(self, Change::PurgeUsage, &(day, limit as u64))?;
        tables::USAGE_BY_DAY.before(day).only(Condition::IsNull("quota")).limit(limit).remove(self)
    }

    fn put_link(&mut self, row: &LinkRow) -> Result<(), DirectoryError> {
        put(self, Change::Link, row)
    }

    fn set_erasure(&mut self, account: AccountId, at_ms: Option<u64>) -> Result<(), DirectoryError> {
        record(self, Change::Erasure, &(account, at_ms))?;
        match at_ms {
            Some(at_ms) => tables::StoredErasure { account, at_ms }.put(self),
            None => tables::ERASURES.at(account).remove(self),
        }
    }

    /// Removes an account's codes, links, status, usage, identity key, app keys and id as a user,
    /// and its devices' names.
    fn forget(&mut self, account: AccountId) -> Result<(), DirectoryError> {
        record(self, Change::Forget, &account)?;
        tables::CODES_BY_ACCOUNT.at(account).remove(self)?;
        tables::LINKS_BY_ACCOUNT.at(account).remove(self)?;
        tables::USAGE.at(account).remove(self)?;
        tables::IDENTITY_KEYS.at(account).remove(self)?;
        tables::APP_KEYS_BY_BACKEND.at(account).remove(self)?;
        tables::APP_USERS.at(account).remove(self)?;
        tables::STATUSES.at(account).remove(self)?;
        let named = tables::NAMED_DEVICES_BY_ACCOUNT.at(account).list(self)?;
        named.into_iter().try_for_each(|row| DeviceRow { name: String::new(), ..row }.put(self))
    }

    fn put_members(&mut self, map: &MemberMap) -> Result<(), DirectoryError> {
        record(self, Change::Members, map)?;
        tables::StoredMembers { one: One, map: map.encode() }.put(self)
    }

    fn put_invitations(&mut self, invitations: &Invitations) -> Result<(), DirectoryError> {
        record(self, Change::Invitations, invitations)?;
        tables::StoredInvitations { one: One, list: invitations.encode() }.put(self)
    }

    fn put_policy(&mut self, policy: &ClusterPolicy) -> Result<(), DirectoryError> {
        record(self, Change::Policy, policy)?;
        tables::StoredPolicy { one: One, policy: policy.encode() }.put(self)
    }

    fn put_team(&mut self, team: &TeamRow) -> Result<(), DirectoryError> {
        record(self, Change::Team, team)?;
        tables::StoredTeam { one: One, team: team.encode() }.put(self)
    }

    fn put_identity_key(&mut self, row: &IdentityKeyRow) -> Result<(), DirectoryError> {
        put(self, Change::IdentityKey, row)
    }

    fn put_leaf(&mut self, row: &LeafRow) -> Result<(), DirectoryError> {
        put(self, Change::Leaf, row)
    }

    /// Removes a leaf with its key packages.
    fn remove_leaf(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        record(self, Change::RemoveLeaf, &device)?;
        tables::KEY_PACKAGES.at(device).remove(self)?;
        tables::LEAVES.at(device).remove(self)
    }

    /// Replaces all key packages of a device. The first one gets slot 0.
    fn put_key_packages(&mut self, device: DeviceId, slots: &[Bytes]) -> Result<(), DirectoryError> {
        record(self, Change::KeyPackages, &(device, slots))?;
        tables::KEY_PACKAGES.at(device).remove(self)?;
        (0..)
            .zip(slots)
            .try_for_each(|(slot, bytes)| tables::StoredKeyPackage { device, slot, bytes: bytes.to_vec() }.put(self))
    }

    /// Removes the key packages of a device from a slot on.
    fn remove_key_packages(&mut self, device: DeviceId, from: u32) -> Result<(), DirectoryError> {
        record(self, Change::RemoveKeyPackages, &(device, from))?;
        tables::KEY_PACKAGES.at(device).at_least(from).remove(self)
    }

    fn put_app_key(&mut self, row: &AppKeyRow) -> Result<(), DirectoryError> {
        put(self, Change::AppKey, row)
    }

    fn remove_app_key(&mut self, key: &Digest) -> Result<(), DirectoryError> {
        record(self, Change::RemoveAppKey, key)?;
        tables::APP_KEYS.at(*key).remove(self)
    }

    fn put_app_user(&mut self, row: &AppUserRow) -> Result<(), DirectoryError> {
        put(self, Change::AppUser, row)
    }

    fn put_hook(&mut self, row: &HookRow) -> Result<(), DirectoryError> {
        put(self, Change::Hook, row)
    }

    fn remove_hook(&mut self, backend: AccountId, kind: HookKind) -> Result<(), DirectoryError> {
        record(self, Change::RemoveHook, &(backend, kind))?;
        tables::HOOKS.at(backend).at(kind).remove(self)
    }

    fn put_restore(&mut self, row: &RestoreRow) -> Result<(), DirectoryError> {
        record(self, Change::Restore, row)?;
        tables::StoredRestore { one: One, restore: *row }.put(self)
    }

    /// Removes the rows of the outbox up to and including `number`.
    fn remove_outbox(&mut self, number: u64) -> Result<(), DirectoryError> {
        record(self, Change::RemoveOutbox, &number)?;
        tables::OUTBOX.at_most(number).remove(self)
    }

    /// Removes all tokens of a family.
    fn remove_family(&mut self, family: FamilyId) -> Result<(), DirectoryError> {
        record(self, Change::RemoveFamily, &family)?;
        tables::ACCESS_TOKENS_BY_FAMILY.at(family).remove(self)?;
        tables::FAMILIES_BY_ID.at(family).remove(self)?;
        tables::REFRESH_TOKENS_BY_FAMILY.at(family).remove(self)
    }

    fn remove_tokens_of(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        record(self, Change::RemoveTokensOf, &device)?;
        tables::ACCESS_TOKENS_BY_DEVICE.at(device).remove(self)?;
        tables::FAMILIES_BY_DEVICE.at(device).remove(self)?;
        tables::REFRESH_TOKENS_BY_DEVICE.at(device).remove(self)
    }

    /// Removes tokens, families, idempotency keys, codes and links that expired at or before
    /// `now_ms`: at most `limit` rows of each kind, the earliest first, then by key.
    fn purge(&mut self, now_ms: u64, limit: usize) -> Result<(), DirectoryError> {
        record(self, Change::Purge, &(now_ms, limit as u64))?;
        tables::ACCESS_TOKENS_BY_EXPIRY.at_most(now_ms).limit(limit).remove(self)?;
        tables::REFRESH_TOKENS_BY_EXPIRY.at_most(now_ms).limit(limit).remove(self)?;
        tables::FAMILIES_BY_EXPIRY.at_most(now_ms).limit(limit).remove(self)?;
        tables::IDEMPOTENCY_BY_EXPIRY.at_most(now_ms).limit(limit).remove(self)?;
        tables::LINKS_BY_EXPIRY.at_most(now_ms).limit(limit).remove(self)?;
        tables::CODES_BY_EXPIRY.at_most(now_ms).limit(limit).remove(self)
    }
}
