//! Computes the state hash of the directory. All changes pass through a [`Recorder`] to the store.

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};
use serde::Serialize;
use xxhash_rust::xxh3::Xxh3;

use crate::cluster::membership::MemberMap;
use crate::directory::backends::{AppKeyRow, AppUserRow, HookKind, HookRow};
use crate::directory::error::DirectoryError;
use crate::directory::invitations::Invitations;
use crate::directory::keys::{IdentityKeyRow, LeafRow};
use crate::directory::policy::ClusterPolicy;
use crate::directory::rows::{
    AccessTokenRow, AccountFilter, AccountRow, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId, FamilyRow,
    IdempotencyRow, LinkRow, Meta, OutboxRow, PushClaim, PushTargetRow, RefreshTokenRow, RestoreRow, StatusRow,
    UsageRow,
};
use crate::directory::store::{DirectoryRead, DirectoryTx};
use crate::directory::team::TeamRow;

/// Forwards changes to the store and adds them to the hash.
pub(super) struct Recorder<'a, T: DirectoryTx + ?Sized> {
    tx: &'a mut T,
    hash: Xxh3,
}

/// The kinds of changes. Each has its own number, so that equal bytes of different kinds give
/// different hashes.
#[derive(Clone, Copy)]
enum Change {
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

impl<'a, T: DirectoryTx + ?Sized> Recorder<'a, T> {
    /// Starts the hash of the entry `index`. `previous` is the hash of the entry before it.
    pub(super) fn new(tx: &'a mut T, previous: u64, index: u64) -> Self {
        let mut hash = Xxh3::new();
        hash.update(&previous.to_be_bytes());
        hash.update(&index.to_be_bytes());
        Self { tx, hash }
    }

    /// Returns the hash after this entry.
    pub(super) fn finish(mut self, meta: &Meta) -> u64 {
        // Writing to memory cannot fail. If it did, it would fail on every replica.
        let _ = self.fold(Change::Meta, meta);
        self.hash.digest()
    }

    /// Adds a raise of the apply version to the hash.
    pub(super) fn apply_version(&mut self, version: u16) -> Result<(), DirectoryError> {
        self.fold(Change::ApplyVersion, &version)
    }

    fn fold(&mut self, change: Change, value: &(impl Serialize + ?Sized)) -> Result<(), DirectoryError> {
        let bytes = postcard::to_allocvec(value).map_err(|error| DirectoryError::Store(error.to_string()))?;
        self.hash.update(&[change as u8]);
        self.hash.update(&(bytes.len() as u64).to_be_bytes());
        self.hash.update(&bytes);
        Ok(())
    }
}

impl<T: DirectoryTx + ?Sized> DirectoryRead for Recorder<'_, T> {
    fn meta(&self) -> Result<Meta, DirectoryError> {
        self.tx.meta()
    }
    fn account(&self, id: AccountId) -> Result<Option<AccountRow>, DirectoryError> {
        self.tx.account(id)
    }
    fn account_by_handle(&self, key: &str) -> Result<Option<AccountRow>, DirectoryError> {
        self.tx.account_by_handle(key)
    }
    fn list_accounts(&self, filter: &AccountFilter, limit: usize) -> Result<Vec<AccountRow>, DirectoryError> {
        self.tx.list_accounts(filter, limit)
    }
    fn device(&self, id: DeviceId) -> Result<Option<DeviceRow>, DirectoryError> {
        self.tx.device(id)
    }
    fn devices_of(&self, account: AccountId) -> Result<Vec<DeviceRow>, DirectoryError> {
        self.tx.devices_of(account)
    }
    fn access_token(&self, token: &Digest) -> Result<Option<AccessTokenRow>, DirectoryError> {
        self.tx.access_token(token)
    }
    fn refresh_token(&self, token: &Digest) -> Result<Option<RefreshTokenRow>, DirectoryError> {
        self.tx.refresh_token(token)
    }
    fn family(&self, key: &Digest) -> Result<Option<FamilyRow>, DirectoryError> {
        self.tx.family(key)
    }
    fn idempotency(&self, key: &Digest) -> Result<Option<IdempotencyRow>, DirectoryError> {
        self.tx.idempotency(key)
    }
    fn outbox(&self, limit: usize) -> Result<Vec<OutboxRow>, DirectoryError> {
        self.tx.outbox(limit)
    }
    fn code(&self, code: &Digest) -> Result<Option<CodeRow>, DirectoryError> {
        self.tx.code(code)
    }
    fn push_target(&self, device: DeviceId) -> Result<Option<PushTargetRow>, DirectoryError> {
        self.tx.push_target(device)
    }
    fn push_targets_at(&self, address: &Digest) -> Result<Vec<PushTargetRow>, DirectoryError> {
        self.tx.push_targets_at(address)
    }
    fn push_claim(&self, device: DeviceId) -> Result<Option<PushClaim>, DirectoryError> {
        self.tx.push_claim(device)
    }
    fn push_targets_of(&self, account: AccountId) -> Result<Vec<PushTargetRow>, DirectoryError> {
        self.tx.push_targets_of(account)
    }
    fn status(&self, account: AccountId) -> Result<Option<StatusRow>, DirectoryError> {
        self.tx.status(account)
    }
    fn avatar(&self, account: AccountId) -> Result<Option<FileRef>, DirectoryError> {
        self.tx.avatar(account)
    }
    fn avatars(&self, after: AccountId, limit: usize) -> Result<Vec<(AccountId, FileRef)>, DirectoryError> {
        self.tx.avatars(after, limit)
    }
    fn usage(&self, account: AccountId) -> Result<Option<UsageRow>, DirectoryError> {
        self.tx.usage(account)
    }
    fn over_quota(&self, day: u64, quota: u64, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        self.tx.over_quota(day, quota, limit)
    }
    fn link(&self, key: &Digest) -> Result<Option<LinkRow>, DirectoryError> {
        self.tx.link(key)
    }
    fn erasure(&self, account: AccountId) -> Result<Option<u64>, DirectoryError> {
        self.tx.erasure(account)
    }
    fn due_erasure(&self, now_ms: u64) -> Result<Option<AccountId>, DirectoryError> {
        self.tx.due_erasure(now_ms)
    }
    fn members(&self) -> Result<Option<MemberMap>, DirectoryError> {
        self.tx.members()
    }
    fn team(&self) -> Result<TeamRow, DirectoryError> {
        self.tx.team()
    }
    fn name_entries(&self, prefix: &[u8], after: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, DirectoryError> {
        self.tx.name_entries(prefix, after, limit)
    }
    fn policy(&self) -> Result<ClusterPolicy, DirectoryError> {
        self.tx.policy()
    }

    fn invitations(&self) -> Result<Invitations, DirectoryError> {
        self.tx.invitations()
    }
    fn identity_key(&self, account: AccountId) -> Result<Option<IdentityKeyRow>, DirectoryError> {
        self.tx.identity_key(account)
    }
    fn identity_keys(&self, after: AccountId, limit: usize) -> Result<Vec<IdentityKeyRow>, DirectoryError> {
        self.tx.identity_keys(after, limit)
    }
    fn leaf(&self, device: DeviceId) -> Result<Option<LeafRow>, DirectoryError> {
        self.tx.leaf(device)
    }
    fn leaves_of(&self, account: AccountId) -> Result<Vec<LeafRow>, DirectoryError> {
        self.tx.leaves_of(account)
    }
    fn stale_leaves(&self, before_ms: u64, limit: usize) -> Result<Vec<LeafRow>, DirectoryError> {
        self.tx.stale_leaves(before_ms, limit)
    }
    fn key_package(&self, device: DeviceId, slot: u32) -> Result<Option<Bytes>, DirectoryError> {
        self.tx.key_package(device, slot)
    }
    fn app_key(&self, key: &Digest) -> Result<Option<AppKeyRow>, DirectoryError> {
        self.tx.app_key(key)
    }
    fn app_keys(&self, backend: AccountId) -> Result<Vec<AppKeyRow>, DirectoryError> {
        self.tx.app_keys(backend)
    }
    fn app_user(&self, backend: AccountId, id: &str) -> Result<Option<AppUserRow>, DirectoryError> {
        self.tx.app_user(backend, id)
    }
    fn app_user_of(&self, account: AccountId) -> Result<Option<AppUserRow>, DirectoryError> {
        self.tx.app_user_of(account)
    }
    fn app_users(&self, backend: AccountId, after: &str, limit: usize) -> Result<Vec<AppUserRow>, DirectoryError> {
        self.tx.app_users(backend, after, limit)
    }
    fn hooks(&self) -> Result<Vec<HookRow>, DirectoryError> {
        self.tx.hooks()
    }
    fn restore(&self) -> Result<Option<RestoreRow>, DirectoryError> {
        self.tx.restore()
    }
}

impl<T: DirectoryTx + ?Sized> DirectoryTx for Recorder<'_, T> {
    fn put_meta(&mut self, meta: &Meta) -> Result<(), DirectoryError> {
        self.tx.put_meta(meta)
    }
    fn put_account(&mut self, row: &AccountRow) -> Result<(), DirectoryError> {
        self.fold(Change::Account, row)?;
        self.tx.put_account(row)
    }
    fn put_device(&mut self, row: &DeviceRow) -> Result<(), DirectoryError> {
        self.fold(Change::Device, row)?;
        self.tx.put_device(row)
    }
    fn put_access_token(&mut self, row: &AccessTokenRow) -> Result<(), DirectoryError> {
        self.fold(Change::AccessToken, row)?;
        self.tx.put_access_token(row)
    }
    fn put_refresh_token(&mut self, row: &RefreshTokenRow) -> Result<(), DirectoryError> {
        self.fold(Change::RefreshToken, row)?;
        self.tx.put_refresh_token(row)
    }
    fn remove_refresh_token(&mut self, token: &Digest) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveRefreshToken, token)?;
        self.tx.remove_refresh_token(token)
    }
    fn put_family(&mut self, row: &FamilyRow) -> Result<(), DirectoryError> {
        self.fold(Change::Family, row)?;
        self.tx.put_family(row)
    }
    fn put_idempotency(&mut self, row: &IdempotencyRow) -> Result<(), DirectoryError> {
        self.fold(Change::Idempotency, row)?;
        self.tx.put_idempotency(row)
    }
    fn put_outbox(&mut self, row: &OutboxRow) -> Result<(), DirectoryError> {
        self.fold(Change::Outbox, row)?;
        self.tx.put_outbox(row)
    }
    fn put_code(&mut self, row: &CodeRow) -> Result<(), DirectoryError> {
        self.fold(Change::Code, row)?;
        self.tx.put_code(row)
    }
    fn remove_code(&mut self, code: &Digest) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveCode, code)?;
        self.tx.remove_code(code)
    }
    fn remove_codes_of(&mut self, account: AccountId, purpose: CodePurpose) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveCodesOf, &(account, purpose))?;
        self.tx.remove_codes_of(account, purpose)
    }
    fn put_push_target(&mut self, row: &PushTargetRow) -> Result<(), DirectoryError> {
        self.fold(Change::PushTarget, row)?;
        self.tx.put_push_target(row)
    }
    fn put_push_claim(&mut self, device: DeviceId, claim: PushClaim) -> Result<(), DirectoryError> {
        self.fold(Change::PushClaim, &(device, claim))?;
        self.tx.put_push_claim(device, claim)
    }
    fn remove_push_target(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.fold(Change::RemovePushTarget, &device)?;
        self.tx.remove_push_target(device)
    }
    fn set_status(&mut self, account: AccountId, status: Option<&StatusRow>) -> Result<(), DirectoryError> {
        self.fold(Change::Status, &(account, status))?;
        self.tx.set_status(account, status)
    }
    fn set_avatar(&mut self, account: AccountId, avatar: Option<FileRef>) -> Result<(), DirectoryError> {
        self.fold(Change::Avatar, &(account, avatar))?;
        self.tx.set_avatar(account, avatar)
    }
    fn put_usage(&mut self, row: &UsageRow) -> Result<(), DirectoryError> {
        self.fold(Change::Usage, row)?;
        self.tx.put_usage(row)
    }
    fn purge_usage(&mut self, day: u64, limit: usize) -> Result<(), DirectoryError> {
        self.fold(Change::PurgeUsage, &(day, limit as u64))?;
        self.tx.purge_usage(day, limit)
    }
    fn put_link(&mut self, row: &LinkRow) -> Result<(), DirectoryError> {
        self.fold(Change::Link, row)?;
        self.tx.put_link(row)
    }
    fn set_erasure(&mut self, account: AccountId, at_ms: Option<u64>) -> Result<(), DirectoryError> {
        self.fold(Change::Erasure, &(account, at_ms))?;
        self.tx.set_erasure(account, at_ms)
    }
    fn forget(&mut self, account: AccountId) -> Result<(), DirectoryError> {
        self.fold(Change::Forget, &account)?;
        self.tx.forget(account)
    }
    fn put_members(&mut self, map: &MemberMap) -> Result<(), DirectoryError> {
        self.fold(Change::Members, map)?;
        self.tx.put_members(map)
    }
    fn put_team(&mut self, team: &TeamRow) -> Result<(), DirectoryError> {
        self.fold(Change::Team, team)?;
        self.tx.put_team(team)
    }
    fn put_policy(&mut self, policy: &ClusterPolicy) -> Result<(), DirectoryError> {
        self.fold(Change::Policy, policy)?;
        self.tx.put_policy(policy)
    }

    fn put_invitations(&mut self, invitations: &Invitations) -> Result<(), DirectoryError> {
        self.fold(Change::Invitations, invitations)?;
        self.tx.put_invitations(invitations)
    }
    fn put_identity_key(&mut self, row: &IdentityKeyRow) -> Result<(), DirectoryError> {
        self.fold(Change::IdentityKey, row)?;
        self.tx.put_identity_key(row)
    }
    fn put_leaf(&mut self, row: &LeafRow) -> Result<(), DirectoryError> {
        self.fold(Change::Leaf, row)?;
        self.tx.put_leaf(row)
    }
    fn remove_leaf(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveLeaf, &device)?;
        self.tx.remove_leaf(device)
    }
    fn put_key_packages(&mut self, device: DeviceId, slots: &[Bytes]) -> Result<(), DirectoryError> {
        self.fold(Change::KeyPackages, &(device, slots))?;
        self.tx.put_key_packages(device, slots)
    }
    fn remove_key_packages(&mut self, device: DeviceId, from: u32) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveKeyPackages, &(device, from))?;
        self.tx.remove_key_packages(device, from)
    }
    fn put_app_key(&mut self, row: &AppKeyRow) -> Result<(), DirectoryError> {
        self.fold(Change::AppKey, row)?;
        self.tx.put_app_key(row)
    }
    fn remove_app_key(&mut self, key: &Digest) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveAppKey, key)?;
        self.tx.remove_app_key(key)
    }
    fn put_app_user(&mut self, row: &AppUserRow) -> Result<(), DirectoryError> {
        self.fold(Change::AppUser, row)?;
        self.tx.put_app_user(row)
    }
    fn put_hook(&mut self, row: &HookRow) -> Result<(), DirectoryError> {
        self.fold(Change::Hook, row)?;
        self.tx.put_hook(row)
    }
    fn remove_hook(&mut self, backend: AccountId, kind: HookKind) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveHook, &(backend, kind))?;
        self.tx.remove_hook(backend, kind)
    }
    fn put_restore(&mut self, row: &RestoreRow) -> Result<(), DirectoryError> {
        self.fold(Change::Restore, row)?;
        self.tx.put_restore(row)
    }
    fn remove_outbox(&mut self, number: u64) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveOutbox, &number)?;
        self.tx.remove_outbox(number)
    }
    fn remove_family(&mut self, family: FamilyId) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveFamily, &family)?;
        self.tx.remove_family(family)
    }
    fn remove_tokens_of(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.fold(Change::RemoveTokensOf, &device)?;
        self.tx.remove_tokens_of(device)
    }
    fn purge(&mut self, now_ms: u64, limit: usize) -> Result<(), DirectoryError> {
        self.fold(Change::Purge, &(now_ms, limit as u64))?;
        self.tx.purge(now_ms, limit)
    }
}
