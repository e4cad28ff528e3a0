//! The interface between the directory and its store, and the queries on top of it.

pub(super) mod write;

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};

pub use self::write::DirectoryTx;
use super::backends::{AppKeyRow, AppUserRow, HookRow};
use super::error::DirectoryError;
use super::keys::{IdentityKeyRow, LeafRow};
use super::rows::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodeRow, DeviceRow, Digest, FamilyRow, IdempotencyRow,
    LinkRow, Meta, OutboxRow, PushClaim, PushTargetRow, RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use super::tables::{self, Scan, Table, Value};
use super::team::TeamRow;
use crate::cluster::membership::MemberMap;
use crate::directory::invitations::Invitations;
use crate::directory::policy::ClusterPolicy;
use crate::versioned::VersionedError;

/// Takes a row that a scan has found, and returns whether the row counts for the scan's limit.
pub type Visitor<'a> = dyn FnMut(Vec<Value>) -> Result<bool, DirectoryError> + 'a;

fn corrupt(table: &str) -> impl Fn(VersionedError) -> DirectoryError {
    move |error| DirectoryError::Corrupt(format!("{table}: {error}"))
}

/// Read access. A store implements only [`Self::scan`]. Every other function is a point look-up or
/// has a bounded result.
pub trait DirectoryRead {
    /// Passes the selected rows to `visit`, in the [order](Table::order) of the index. After an
    /// error, the rows that `visit` has got may be damaged.
    fn scan(&self, table: &'static Table, scan: &Scan, visit: &mut Visitor<'_>) -> Result<(), DirectoryError>;

    /// Returns the counters, with their default values in a new store.
    fn meta(&self) -> Result<Meta, DirectoryError> {
        Ok(tables::META.get(self)?.map(|row| row.meta).unwrap_or_default())
    }

    fn account(&self, id: AccountId) -> Result<Option<AccountRow>, DirectoryError> {
        tables::ACCOUNTS.at(id).get(self)
    }

    /// Returns an account by the key of its handle, see [`Handle::key`](super::Handle::key). To
    /// find an account by a handle that a user has typed, use
    /// [`HandleLookup`](super::HandleLookup).
    fn account_by_handle(&self, key: &str) -> Result<Option<AccountRow>, DirectoryError> {
        tables::ACCOUNTS_BY_HANDLE_KEY.at(key.to_owned()).get(self)
    }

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
    fn list_accounts(&self, filter: &AccountFilter, limit: usize) -> Result<Vec<AccountRow>, DirectoryError> {
        let text = rove_text::fold(&filter.text);
        let has_text = |part: &str| rove_text::fold(part).contains(&text);
        tables::ACCOUNTS_BY_HANDLE.after(filter.after.clone()).limit(limit).filter_map(self, |row| {
            let is_match = (!filter.suspended || row.state == AccountState::Suspended)
                && (!filter.bots || row.is_bot())
                && (has_text(&row.handle)
                    || has_text(&row.name)
                    || self.app_user_of(row.id)?.is_some_and(|user| has_text(&user.id)));
            Ok(is_match.then_some(row))
        })
    }

    /// Returns a device, even if it is revoked.
    fn device(&self, id: DeviceId) -> Result<Option<DeviceRow>, DirectoryError> {
        tables::DEVICES.at(id).get(self)
    }

    /// Returns whether a device may have a session: it is not revoked, and its account is active.
    fn admits(&self, device: DeviceId) -> Result<bool, DirectoryError> {
        let Some(row) = self.device(device)?.filter(|row| row.revoked_ms.is_none()) else { return Ok(false) };
        Ok(self.account(row.account)?.is_some_and(|account| account.state == AccountState::Active))
    }

    /// Returns the devices of an account that are not revoked, by ascending id.
    fn devices_of(&self, account: AccountId) -> Result<Vec<DeviceRow>, DirectoryError> {
        tables::UNREVOKED_DEVICES_BY_ACCOUNT.at(account).list(self)
    }

    /// Returns an access token, even if it has expired but is not purged yet.
    fn access_token(&self, token: &Digest) -> Result<Option<AccessTokenRow>, DirectoryError> {
        tables::ACCESS_TOKENS.at(*token).get(self)
    }

    /// Returns a plain refresh token, even if it was used, or has expired but is not purged yet.
    fn refresh_token(&self, token: &Digest) -> Result<Option<RefreshTokenRow>, DirectoryError> {
        tables::REFRESH_TOKENS.at(*token).get(self)
    }

    /// Returns a family by the digest of its secret, even if it has expired but is not purged yet.
    fn family(&self, key: &Digest) -> Result<Option<FamilyRow>, DirectoryError> {
        tables::FAMILIES.at(*key).get(self)
    }

    fn idempotency(&self, key: &Digest) -> Result<Option<IdempotencyRow>, DirectoryError> {
        tables::IDEMPOTENCY.at(*key).get(self)
    }

    /// Returns the oldest rows of the outbox, by ascending number, at most `limit`.
    fn outbox(&self, limit: usize) -> Result<Vec<OutboxRow>, DirectoryError> {
        tables::OUTBOX.limit(limit).list(self)
    }

    /// Returns a one-time code, even if it has expired but is not purged yet.
    fn code(&self, code: &Digest) -> Result<Option<CodeRow>, DirectoryError> {
        tables::CODES.at(*code).get(self)
    }

    fn push_target(&self, device: DeviceId) -> Result<Option<PushTargetRow>, DirectoryError> {
        tables::PUSH_TARGETS.at(device).get(self)
    }

    /// Returns the push targets of an account, by ascending device.
    fn push_targets_of(&self, account: AccountId) -> Result<Vec<PushTargetRow>, DirectoryError> {
        tables::PUSH_TARGETS_BY_ACCOUNT.at(account).list(self)
    }

    /// Returns the push targets with an address, by ascending device.
    fn push_targets_at(&self, address: &Digest) -> Result<Vec<PushTargetRow>, DirectoryError> {
        tables::PUSH_TARGETS_BY_ADDRESS.at(*address).list(self)
    }

    /// Returns the claim of a device. A webhook has none, nor has a target from before apply
    /// version 11.
    fn push_claim(&self, device: DeviceId) -> Result<Option<PushClaim>, DirectoryError> {
        Ok(tables::PUSH_CLAIMS.at(device).get(self)?.map(|row| row.claim))
    }

    /// Returns whether another account has taken the push address of a device.
    fn is_displaced(&self, device: DeviceId) -> Result<bool, DirectoryError> {
        Ok(self.push_claim(device)? == Some(PushClaim::Displaced))
    }

    /// Returns the status of an account, even if it has ended.
    fn status(&self, account: AccountId) -> Result<Option<StatusRow>, DirectoryError> {
        Ok(tables::STATUSES.at(account).get(self)?.map(|row| row.status))
    }

    fn avatar(&self, account: AccountId) -> Result<Option<FileRef>, DirectoryError> {
        Ok(tables::AVATARS.at(account).get(self)?.map(|row| row.file))
    }

    /// Returns the avatars of the accounts after `after`, ascending, at most `limit`.
    fn avatars(&self, after: AccountId, limit: usize) -> Result<Vec<(AccountId, FileRef)>, DirectoryError> {
        tables::AVATARS.after(after).limit(limit).map(self, |row| (row.account, row.file))
    }

    fn usage(&self, account: AccountId) -> Result<Option<UsageRow>, DirectoryError> {
        tables::USAGE.at(account).get(self)
    }

    /// Returns the accounts that have reached their quota on `day`, at most `limit`. `quota` is for
    /// accounts without one of their own.
    fn over_quota(&self, day: u64, quota: u64, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        let is_over = |row: &UsageRow| row.posted >= row.quota.unwrap_or(quota);
        tables::USAGE_BY_DAY.at(day).limit(limit).filter_map(self, |row| Ok(is_over(&row).then_some(row.account)))
    }

    /// Returns a link, even if it has expired but is not purged yet.
    fn link(&self, key: &Digest) -> Result<Option<LinkRow>, DirectoryError> {
        tables::LINKS.at(*key).get(self)
    }

    /// Returns when a deleted account is to be erased. `None` again when the erasure is complete.
    fn erasure(&self, account: AccountId) -> Result<Option<u64>, DirectoryError> {
        Ok(tables::ERASURES.at(account).get(self)?.map(|row| row.at_ms))
    }

    /// Returns the account whose erasure has been due longest at `now_ms`.
    fn due_erasure(&self, now_ms: u64) -> Result<Option<AccountId>, DirectoryError> {
        Ok(tables::ERASURES_BY_TIME.at_most(now_ms).limit(1).get(self)?.map(|row| row.account))
    }

    /// Returns the members of the cluster. `None` if they have not changed since the cluster was
    /// formed.
    fn members(&self) -> Result<Option<MemberMap>, DirectoryError> {
        tables::MEMBERS.get(self)?.map(|row| MemberMap::decode(&row.map)).transpose().map_err(corrupt("members"))
    }

    /// Returns the invitations for new nodes.
    fn invitations(&self) -> Result<Invitations, DirectoryError> {
        let stored = tables::INVITATIONS.get(self)?;
        stored.map_or(Ok(Invitations::default()), |row| Invitations::decode(&row.list)).map_err(corrupt("invitations"))
    }

    fn policy(&self) -> Result<ClusterPolicy, DirectoryError> {
        let stored = tables::POLICY.get(self)?;
        stored.map_or(Ok(ClusterPolicy::default()), |row| ClusterPolicy::decode(&row.policy)).map_err(corrupt("policy"))
    }

    fn team(&self) -> Result<TeamRow, DirectoryError> {
        let stored = tables::TEAM.get(self)?;
        stored.map_or(Ok(TeamRow::default()), |row| TeamRow::decode(&row.team)).map_err(corrupt("team"))
    }

    /// Returns the [entries of people](super::names) that begin with `prefix` and follow `after`,
    /// ascending, at most `limit`. `after` begins with `prefix` too.
    fn name_entries(&self, prefix: &[u8], after: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, DirectoryError> {
        // No text of UTF-8 has this byte.
        let end = [prefix, &[0xff]].concat();
        tables::NAME_ENTRIES.after(after.to_vec()).before(end).limit(limit).map(self, |row| row.entry)
    }

    fn identity_key(&self, account: AccountId) -> Result<Option<IdentityKeyRow>, DirectoryError> {
        tables::IDENTITY_KEYS.at(account).get(self)
    }

    /// Returns the identity keys of the accounts after `after`, ascending, at most `limit`.
    fn identity_keys(&self, after: AccountId, limit: usize) -> Result<Vec<IdentityKeyRow>, DirectoryError> {
        tables::IDENTITY_KEYS.after(after).limit(limit).list(self)
    }

    fn leaf(&self, device: DeviceId) -> Result<Option<LeafRow>, DirectoryError> {
        tables::LEAVES.at(device).get(self)
    }

    /// Returns the leaves of an account, by ascending device.
    fn leaves_of(&self, account: AccountId) -> Result<Vec<LeafRow>, DirectoryError> {
        tables::LEAVES_BY_ACCOUNT.at(account).list(self)
    }

    /// Returns at most `limit` leaves with a batch from before a time: the oldest, then by device.
    fn stale_leaves(&self, before_ms: u64, limit: usize) -> Result<Vec<LeafRow>, DirectoryError> {
        tables::LEAVES_BY_TIME.before(before_ms).limit(limit).list(self)
    }

    fn key_package(&self, device: DeviceId, slot: u32) -> Result<Option<Bytes>, DirectoryError> {
        Ok(tables::KEY_PACKAGES.at(device).at(slot).get(self)?.map(|row| row.bytes.into()))
    }

    /// Returns the key of a backend, even if it has expired.
    fn app_key(&self, key: &Digest) -> Result<Option<AppKeyRow>, DirectoryError> {
        tables::APP_KEYS.at(*key).get(self)
    }

    /// Returns the keys of a backend, by ascending digest.
    fn app_keys(&self, backend: AccountId) -> Result<Vec<AppKeyRow>, DirectoryError> {
        tables::APP_KEYS_BY_BACKEND.at(backend).list(self)
    }

    fn app_user(&self, backend: AccountId, id: &str) -> Result<Option<AppUserRow>, DirectoryError> {
        tables::APP_USERS_BY_ID.at(backend).at(id.into()).get(self)
    }

    fn app_user_of(&self, account: AccountId) -> Result<Option<AppUserRow>, DirectoryError> {
        tables::APP_USERS.at(account).get(self)
    }

    /// Returns the users whose ids follow `after` in the order of their bytes, at most `limit`.
    fn app_users(&self, backend: AccountId, after: &str, limit: usize) -> Result<Vec<AppUserRow>, DirectoryError> {
        tables::APP_USERS_BY_ID.at(backend).after(after.into()).limit(limit).list(self)
    }

    /// Returns the hooks of all backends, by backend and kind.
    fn hooks(&self) -> Result<Vec<HookRow>, DirectoryError> {
        tables::HOOKS.list(self)
    }

    /// Returns the last restore from a backup, if there was one.
    fn restore(&self) -> Result<Option<RestoreRow>, DirectoryError> {
        Ok(tables::RESTORE.get(self)?.map(|row| row.restore))
    }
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
