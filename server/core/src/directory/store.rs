//! The interface between the directory and its store.

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};

use super::backends::{AppKeyRow, AppUserRow, HookKind, HookRow};
use super::error::DirectoryError;
use super::keys::{IdentityKeyRow, LeafRow};
use super::rows::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId,
    FamilyRow, IdempotencyRow, LinkRow, Meta, OutboxRow, PushClaim, PushTargetRow, RefreshTokenRow, RestoreRow,
    StatusRow, UsageRow,
};
use super::team::TeamRow;
use crate::cluster::membership::MemberMap;
use crate::directory::invitations::Invitations;
use crate::directory::policy::ClusterPolicy;

/// Read access. Every function is a point look-up or has a bounded result.
pub trait DirectoryRead {
    /// Returns the counters, with their default values in a new store.
    fn meta(&self) -> Result<Meta, DirectoryError>;
    fn account(&self, id: AccountId) -> Result<Option<AccountRow>, DirectoryError>;
    /// Returns an account by the key of its handle, see [`Handle::key`](super::Handle::key). To
    /// find an account by a handle that a user has typed, use
    /// [`HandleLookup`](super::HandleLookup).
    fn account_by_handle(&self, key: &str) -> Result<Option<AccountRow>, DirectoryError>;
    /// Returns those of `ids` that exist, in the given order.
    fn accounts(&self, ids: &[AccountId]) -> Result<Vec<AccountRow>, DirectoryError> {
        ids.iter().filter_map(|id| self.account(*id).transpose()).collect()
    }
    /// As [`Self::accounts`], for notifications to `viewers`. A backend's user has a generated
    /// handle, so its id stands in for a missing name if all viewers belong to that backend.
    fn accounts_shown_to(&self, viewers: &[AccountId], ids: &[AccountId]) -> Result<Vec<AccountRow>, DirectoryError> {
        let mut rows = self.accounts(ids)?;
        for row in rows.iter_mut().filter(|row| row.name.is_empty()) {
            let Some(user) = self.app_user_of(row.id)? else { continue };
            let mut is_known = true;
            for viewer in viewers {
                is_known &= self.app_user_of(*viewer)?.is_some_and(|viewer| viewer.backend == user.backend);
            }
            if is_known {
                row.name = user.id;
            }
        }
        Ok(rows)
    }
    /// Returns the accounts that `filter` selects, by ascending handle, at most `limit`. May read
    /// all accounts, so it is only for operators.
    fn list_accounts(&self, filter: &AccountFilter, limit: usize) -> Result<Vec<AccountRow>, DirectoryError>;
    /// Returns a device, even if it is revoked.
    fn device(&self, id: DeviceId) -> Result<Option<DeviceRow>, DirectoryError>;
    /// Returns whether a device may have a session: it is not revoked, and its account is active.
    fn admits(&self, device: DeviceId) -> Result<bool, DirectoryError> {
        let Some(row) = self.device(device)?.filter(|row| row.revoked_ms.is_none()) else { return Ok(false) };
        Ok(self.account(row.account)?.is_some_and(|account| account.state == AccountState::Active))
    }
    /// Returns the devices of an account that are not revoked, by ascending id.
    fn devices_of(&self, account: AccountId) -> Result<Vec<DeviceRow>, DirectoryError>;
    /// Returns an access token, even if it has expired but is not purged yet.
    fn access_token(&self, token: &Digest) -> Result<Option<AccessTokenRow>, DirectoryError>;
    /// Returns a plain refresh token, even if it was used, or has expired but is not purged yet.
    fn refresh_token(&self, token: &Digest) -> Result<Option<RefreshTokenRow>, DirectoryError>;
    /// Returns a family by the digest of its secret, even if it has expired but is not purged yet.
    fn family(&self, key: &Digest) -> Result<Option<FamilyRow>, DirectoryError>;
    fn idempotency(&self, key: &Digest) -> Result<Option<IdempotencyRow>, DirectoryError>;
    /// Returns the oldest rows of the outbox, by ascending number, at most `limit`.
    fn outbox(&self, limit: usize) -> Result<Vec<OutboxRow>, DirectoryError>;
    /// Returns a one-time code, even if it has expired but is not purged yet.
    fn code(&self, code: &Digest) -> Result<Option<CodeRow>, DirectoryError>;
    fn push_target(&self, device: DeviceId) -> Result<Option<PushTargetRow>, DirectoryError>;
    /// Returns the push targets of an account, by ascending device.
    fn push_targets_of(&self, account: AccountId) -> Result<Vec<PushTargetRow>, DirectoryError>;
    /// Returns the push targets with an address, by ascending device.
    fn push_targets_at(&self, address: &Digest) -> Result<Vec<PushTargetRow>, DirectoryError>;
    /// Returns the claim of a device. A webhook has none, nor has a target from before apply
    /// version 11.
    fn push_claim(&self, device: DeviceId) -> Result<Option<PushClaim>, DirectoryError>;
    /// Returns whether another account has taken the push address of a device.
    fn is_displaced(&self, device: DeviceId) -> Result<bool, DirectoryError> {
        Ok(self.push_claim(device)? == Some(PushClaim::Displaced))
    }
    /// Returns the status of an account, even if it has ended.
    fn status(&self, account: AccountId) -> Result<Option<StatusRow>, DirectoryError>;
    fn avatar(&self, account: AccountId) -> Result<Option<FileRef>, DirectoryError>;
    /// Returns the avatars of the accounts after `after`, ascending, at most `limit`.
    fn avatars(&self, after: AccountId, limit: usize) -> Result<Vec<(AccountId, FileRef)>, DirectoryError>;
    fn usage(&self, account: AccountId) -> Result<Option<UsageRow>, DirectoryError>;
    /// Returns the accounts that have reached their quota on `day`, at most `limit`. `quota` is for
    /// accounts without one of their own.
    fn over_quota(&self, day: u64, quota: u64, limit: usize) -> Result<Vec<AccountId>, DirectoryError>;
    /// Returns a link, even if it has expired but is not purged yet.
    fn link(&self, key: &Digest) -> Result<Option<LinkRow>, DirectoryError>;
    /// Returns when a deleted account is to be erased. `None` again when the erasure is complete.
    fn erasure(&self, account: AccountId) -> Result<Option<u64>, DirectoryError>;
    /// Returns the account whose erasure has been due longest at `now_ms`.
    fn due_erasure(&self, now_ms: u64) -> Result<Option<AccountId>, DirectoryError>;
    /// Returns the members of the cluster. `None` if they have not changed since the cluster was
    /// formed.
    fn members(&self) -> Result<Option<MemberMap>, DirectoryError>;
    /// Returns the invitations for new nodes.
    fn invitations(&self) -> Result<Invitations, DirectoryError>;
    fn policy(&self) -> Result<ClusterPolicy, DirectoryError>;
    fn team(&self) -> Result<TeamRow, DirectoryError>;
    /// Returns the [entries of people](super::names) that begin with `prefix` and follow `after`,
    /// ascending, at most `limit`. `after` begins with `prefix` too.
    fn name_entries(&self, prefix: &[u8], after: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, DirectoryError>;
    fn identity_key(&self, account: AccountId) -> Result<Option<IdentityKeyRow>, DirectoryError>;
    /// Returns the identity keys of the accounts after `after`, ascending, at most `limit`.
    fn identity_keys(&self, after: AccountId, limit: usize) -> Result<Vec<IdentityKeyRow>, DirectoryError>;
    fn leaf(&self, device: DeviceId) -> Result<Option<LeafRow>, DirectoryError>;
    /// Returns the leaves of an account, by ascending device.
    fn leaves_of(&self, account: AccountId) -> Result<Vec<LeafRow>, DirectoryError>;
    /// Returns at most `limit` leaves with a batch from before a time: the oldest, then by device.
    fn stale_leaves(&self, before_ms: u64, limit: usize) -> Result<Vec<LeafRow>, DirectoryError>;
    fn key_package(&self, device: DeviceId, slot: u32) -> Result<Option<Bytes>, DirectoryError>;
    /// Returns the key of a back end, even if it has expired.
    fn app_key(&self, key: &Digest) -> Result<Option<AppKeyRow>, DirectoryError>;
    /// Returns the keys of a back end, by ascending digest.
    fn app_keys(&self, backend: AccountId) -> Result<Vec<AppKeyRow>, DirectoryError>;
    fn app_user(&self, backend: AccountId, id: &str) -> Result<Option<AppUserRow>, DirectoryError>;
    fn app_user_of(&self, account: AccountId) -> Result<Option<AppUserRow>, DirectoryError>;
    /// Returns the users whose ids follow `after` in the order of their bytes, at most `limit`.
    fn app_users(&self, backend: AccountId, after: &str, limit: usize) -> Result<Vec<AppUserRow>, DirectoryError>;
    /// Returns the hooks of all back ends, by back end and kind.
    fn hooks(&self) -> Result<Vec<HookRow>, DirectoryError>;
    /// Returns the last restore from a backup, if there was one.
    fn restore(&self) -> Result<Option<RestoreRow>, DirectoryError>;
}

/// Read and write access within a transaction. Reads see the transaction's own writes. A written
/// row replaces the one with the same key.
pub trait DirectoryTx: DirectoryRead {
    fn put_meta(&mut self, meta: &Meta) -> Result<(), DirectoryError>;
    /// Writes an account. Fails if another account has the same handle key.
    fn put_account(&mut self, row: &AccountRow) -> Result<(), DirectoryError>;
    fn put_device(&mut self, row: &DeviceRow) -> Result<(), DirectoryError>;
    fn put_access_token(&mut self, row: &AccessTokenRow) -> Result<(), DirectoryError>;
    fn put_refresh_token(&mut self, row: &RefreshTokenRow) -> Result<(), DirectoryError>;
    fn remove_refresh_token(&mut self, token: &Digest) -> Result<(), DirectoryError>;
    fn put_family(&mut self, row: &FamilyRow) -> Result<(), DirectoryError>;
    fn put_idempotency(&mut self, row: &IdempotencyRow) -> Result<(), DirectoryError>;
    fn put_outbox(&mut self, row: &OutboxRow) -> Result<(), DirectoryError>;
    fn put_code(&mut self, row: &CodeRow) -> Result<(), DirectoryError>;
    fn remove_code(&mut self, code: &Digest) -> Result<(), DirectoryError>;
    /// Removes all codes of an account for one purpose.
    fn remove_codes_of(&mut self, account: AccountId, purpose: CodePurpose) -> Result<(), DirectoryError>;
    fn put_push_target(&mut self, row: &PushTargetRow) -> Result<(), DirectoryError>;
    fn put_push_claim(&mut self, device: DeviceId, claim: PushClaim) -> Result<(), DirectoryError>;
    /// Removes the push target of a device with its claim.
    fn remove_push_target(&mut self, device: DeviceId) -> Result<(), DirectoryError>;
    fn set_status(&mut self, account: AccountId, status: Option<&StatusRow>) -> Result<(), DirectoryError>;
    fn set_avatar(&mut self, account: AccountId, avatar: Option<FileRef>) -> Result<(), DirectoryError>;
    fn put_usage(&mut self, row: &UsageRow) -> Result<(), DirectoryError>;
    /// Removes the usage on earlier days than `day` of accounts without a quota of their own: at
    /// most `limit` rows, the earliest first, then by account.
    fn purge_usage(&mut self, day: u64, limit: usize) -> Result<(), DirectoryError>;
    fn put_link(&mut self, row: &LinkRow) -> Result<(), DirectoryError>;
    fn set_erasure(&mut self, account: AccountId, at_ms: Option<u64>) -> Result<(), DirectoryError>;
    /// Removes an account's codes, links, status, usage, identity key, app keys and id as a user,
    /// and its devices' names.
    fn forget(&mut self, account: AccountId) -> Result<(), DirectoryError>;
    fn put_members(&mut self, map: &MemberMap) -> Result<(), DirectoryError>;
    fn put_invitations(&mut self, invitations: &Invitations) -> Result<(), DirectoryError>;
    fn put_policy(&mut self, policy: &ClusterPolicy) -> Result<(), DirectoryError>;
    fn put_team(&mut self, team: &TeamRow) -> Result<(), DirectoryError>;
    fn put_identity_key(&mut self, row: &IdentityKeyRow) -> Result<(), DirectoryError>;
    fn put_leaf(&mut self, row: &LeafRow) -> Result<(), DirectoryError>;
    /// Removes a leaf with its key packages.
    fn remove_leaf(&mut self, device: DeviceId) -> Result<(), DirectoryError>;
    /// Replaces all key packages of a device. The first one gets slot 0.
    fn put_key_packages(&mut self, device: DeviceId, slots: &[Bytes]) -> Result<(), DirectoryError>;
    /// Removes the key packages of a device from a slot on.
    fn remove_key_packages(&mut self, device: DeviceId, from: u32) -> Result<(), DirectoryError>;
    fn put_app_key(&mut self, row: &AppKeyRow) -> Result<(), DirectoryError>;
    fn remove_app_key(&mut self, key: &Digest) -> Result<(), DirectoryError>;
    fn put_app_user(&mut self, row: &AppUserRow) -> Result<(), DirectoryError>;
    fn put_hook(&mut self, row: &HookRow) -> Result<(), DirectoryError>;
    fn remove_hook(&mut self, backend: AccountId, kind: HookKind) -> Result<(), DirectoryError>;
    fn put_restore(&mut self, row: &RestoreRow) -> Result<(), DirectoryError>;
    /// Removes the rows of the outbox up to and including `number`.
    fn remove_outbox(&mut self, number: u64) -> Result<(), DirectoryError>;
    /// Removes all tokens of a family.
    fn remove_family(&mut self, family: FamilyId) -> Result<(), DirectoryError>;
    fn remove_tokens_of(&mut self, device: DeviceId) -> Result<(), DirectoryError>;
    /// Removes tokens, families, idempotency keys, codes and links that expired at or before
    /// `now_ms`: at most `limit` rows of each kind, the earliest first, then by key.
    fn purge(&mut self, now_ms: u64, limit: usize) -> Result<(), DirectoryError>;
}

/// A complete store, as the contract suite needs it.
pub trait DirectoryStore {
    /// Runs `work` in a transaction, which is committed if `work` succeeds and rolled back if it
    /// fails.
    fn transaction(
        &mut self,
        work: &mut dyn FnMut(&mut dyn DirectoryTx) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError>;
    /// Reads the committed rows.
    fn read(
        &self,
        work: &mut dyn FnMut(&dyn DirectoryRead) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError>;
}
