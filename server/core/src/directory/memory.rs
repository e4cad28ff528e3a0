//! An in-memory directory for tests and the simulator.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};

use super::backends::{AppKeyRow, AppUserRow, HookKind, HookRow};
use super::error::DirectoryError;
use super::keys::{IdentityKeyRow, LeafRow};
use super::names;
use super::rows::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId,
    FamilyRow, IdempotencyRow, LinkRow, Meta, OutboxRow, PushClaim, PushTargetRow, RefreshTokenRow, RestoreRow,
    StatusRow, UsageRow,
};
use super::store::{DirectoryRead, DirectoryStore, DirectoryTx};
use super::team::TeamRow;
use crate::cluster::membership::MemberMap;
use crate::directory::invitations::Invitations;
use crate::directory::policy::ClusterPolicy;

/// A directory in memory. Only changes through [`DirectoryStore::transaction`] can be rolled back.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryDirectory {
    meta: Meta,
    accounts: BTreeMap<AccountId, AccountRow>,
    handles: BTreeMap<String, AccountId>,
    devices: BTreeMap<DeviceId, DeviceRow>,
    access: BTreeMap<Digest, AccessTokenRow>,
    refresh: BTreeMap<Digest, RefreshTokenRow>,
    families: BTreeMap<Digest, FamilyRow>,
    idempotency: BTreeMap<Digest, IdempotencyRow>,
    outbox: BTreeMap<u64, OutboxRow>,
    codes: BTreeMap<Digest, CodeRow>,
    push_targets: BTreeMap<DeviceId, PushTargetRow>,
    push_claims: BTreeMap<DeviceId, PushClaim>,
    statuses: BTreeMap<AccountId, StatusRow>,
    avatars: BTreeMap<AccountId, FileRef>,
    usage: BTreeMap<AccountId, UsageRow>,
    links: BTreeMap<Digest, LinkRow>,
    erasures: BTreeMap<AccountId, u64>,
    identity_keys: BTreeMap<AccountId, IdentityKeyRow>,
    leaves: BTreeMap<DeviceId, LeafRow>,
    key_packages: BTreeMap<DeviceId, Vec<Bytes>>,
    app_keys: BTreeMap<Digest, AppKeyRow>,
    app_users: BTreeMap<(AccountId, String), AppUserRow>,
    hooks: BTreeMap<(AccountId, HookKind), HookRow>,
    members: Option<MemberMap>,
    invitations: Invitations,
    policy: ClusterPolicy,
    team: TeamRow,
    restore: Option<RestoreRow>,
}

impl DirectoryRead for MemoryDirectory {
    fn meta(&self) -> Result<Meta, DirectoryError> {
        Ok(self.meta.clone())
    }
    fn account(&self, id: AccountId) -> Result<Option<AccountRow>, DirectoryError> {
        Ok(self.accounts.get(&id).cloned())
    }
    fn account_by_handle(&self, key: &str) -> Result<Option<AccountRow>, DirectoryError> {
        Ok(self.handles.get(key).and_then(|id| self.accounts.get(id)).cloned())
    }
    fn list_accounts(&self, filter: &AccountFilter, limit: usize) -> Result<Vec<AccountRow>, DirectoryError> {
        let text = filter.text.to_ascii_lowercase();
        let is_selected = |row: &&AccountRow| {
            let id = self.app_user_of(row.id).ok().flatten().map(|user| user.id).unwrap_or_default();
            row.handle > filter.after
                && [&row.handle, &row.name, &id].iter().any(|part| part.to_ascii_lowercase().contains(&text))
                && (!filter.suspended || row.state == AccountState::Suspended)
                && (!filter.bots || row.is_bot())
        };
        let mut found: Vec<_> = self.accounts.values().filter(is_selected).cloned().collect();
        found.sort_unstable_by(|one, other| one.handle.cmp(&other.handle));
        found.truncate(limit);
        Ok(found)
    }
    fn device(&self, id: DeviceId) -> Result<Option<DeviceRow>, DirectoryError> {
        Ok(self.devices.get(&id).cloned())
    }
    fn devices_of(&self, account: AccountId) -> Result<Vec<DeviceRow>, DirectoryError> {
        let mine = self.devices.values().filter(|row| row.account == account && row.revoked_ms.is_none());
        Ok(mine.cloned().collect())
    }
    fn access_token(&self, token: &Digest) -> Result<Option<AccessTokenRow>, DirectoryError> {
        Ok(self.access.get(token).cloned())
    }
    fn refresh_token(&self, token: &Digest) -> Result<Option<RefreshTokenRow>, DirectoryError> {
        Ok(self.refresh.get(token).cloned())
    }
    fn family(&self, key: &Digest) -> Result<Option<FamilyRow>, DirectoryError> {
        Ok(self.families.get(key).cloned())
    }
    fn idempotency(&self, key: &Digest) -> Result<Option<IdempotencyRow>, DirectoryError> {
        Ok(self.idempotency.get(key).cloned())
    }
    fn outbox(&self, limit: usize) -> Result<Vec<OutboxRow>, DirectoryError> {
        Ok(self.outbox.values().take(limit).cloned().collect())
    }
    fn code(&self, code: &Digest) -> Result<Option<CodeRow>, DirectoryError> {
        Ok(self.codes.get(code).cloned())
    }
    fn push_target(&self, device: DeviceId) -> Result<Option<PushTargetRow>, DirectoryError> {
        Ok(self.push_targets.get(&device).cloned())
    }
    fn push_targets_at(&self, address: &Digest) -> Result<Vec<PushTargetRow>, DirectoryError> {
        Ok(self.push_targets.values().filter(|row| row.digest == *address).cloned().collect())
    }
    fn push_claim(&self, device: DeviceId) -> Result<Option<PushClaim>, DirectoryError> {
        Ok(self.push_claims.get(&device).copied())
    }
    fn push_targets_of(&self, account: AccountId) -> Result<Vec<PushTargetRow>, DirectoryError> {
        Ok(self.push_targets.values().filter(|row| row.account == account).cloned().collect())
    }
    fn status(&self, account: AccountId) -> Result<Option<StatusRow>, DirectoryError> {
        Ok(self.statuses.get(&account).cloned())
    }
    fn avatar(&self, account: AccountId) -> Result<Option<FileRef>, DirectoryError> {
        Ok(self.avatars.get(&account).copied())
    }
    fn avatars(&self, after: AccountId, limit: usize) -> Result<Vec<(AccountId, FileRef)>, DirectoryError> {
        let later = self.avatars.range(after..).filter(|(account, _)| **account > after);
        Ok(later.take(limit).map(|(account, file)| (*account, *file)).collect())
    }
    fn usage(&self, account: AccountId) -> Result<Option<UsageRow>, DirectoryError> {
        Ok(self.usage.get(&account).cloned())
    }
    fn over_quota(&self, day: u64, quota: u64, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        let is_over = |row: &&UsageRow| row.day == day && row.posted >= row.quota.unwrap_or(quota);
        Ok(self.usage.values().filter(is_over).map(|row| row.account).take(limit).collect())
    }
    fn link(&self, key: &Digest) -> Result<Option<LinkRow>, DirectoryError> {
        Ok(self.links.get(key).cloned())
    }
    fn erasure(&self, account: AccountId) -> Result<Option<u64>, DirectoryError> {
        Ok(self.erasures.get(&account).copied())
    }
    fn due_erasure(&self, now_ms: u64) -> Result<Option<AccountId>, DirectoryError> {
        let due = self.erasures.iter().filter(|(_, at_ms)| **at_ms <= now_ms);
        Ok(due.min_by_key(|(_, at_ms)| **at_ms).map(|(account, _)| *account))
    }
    fn members(&self) -> Result<Option<MemberMap>, DirectoryError> {
        Ok(self.members.clone())
    }
    fn team(&self) -> Result<TeamRow, DirectoryError> {
        Ok(self.team.clone())
    }
    fn name_entries(&self, prefix: &[u8], after: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, DirectoryError> {
        let mut listed: BTreeSet<_> = self.devices.values().map(|device| device.account).collect();
        for user in self.app_users.values() {
            listed.remove(&user.account);
        }
        let all: BTreeSet<_> = listed.iter().filter_map(|id| self.accounts.get(id)).flat_map(names::entries).collect();
        Ok(all.into_iter().filter(|entry| entry.starts_with(prefix) && &entry[..] > after).take(limit).collect())
    }
    fn policy(&self) -> Result<ClusterPolicy, DirectoryError> {
        Ok(self.policy.clone())
    }

    fn invitations(&self) -> Result<Invitations, DirectoryError> {
        Ok(self.invitations.clone())
    }
    fn identity_key(&self, account: AccountId) -> Result<Option<IdentityKeyRow>, DirectoryError> {
        Ok(self.identity_keys.get(&account).copied())
    }
    fn identity_keys(&self, after: AccountId, limit: usize) -> Result<Vec<IdentityKeyRow>, DirectoryError> {
        Ok(self.identity_keys.values().filter(|row| row.account > after).take(limit).copied().collect())
    }
    fn leaf(&self, device: DeviceId) -> Result<Option<LeafRow>, DirectoryError> {
        Ok(self.leaves.get(&device).copied())
    }
    fn leaves_of(&self, account: AccountId) -> Result<Vec<LeafRow>, DirectoryError> {
        Ok(self.leaves.values().filter(|row| row.account == account).copied().collect())
    }
    fn stale_leaves(&self, before_ms: u64, limit: usize) -> Result<Vec<LeafRow>, DirectoryError> {
        let mut stale: Vec<_> = self.leaves.values().filter(|row| row.put_ms < before_ms).copied().collect();
        stale.sort_by_key(|row| row.put_ms);
        stale.truncate(limit);
        Ok(stale)
    }
    fn key_package(&self, device: DeviceId, slot: u32) -> Result<Option<Bytes>, DirectoryError> {
        Ok(self.key_packages.get(&device).and_then(|slots| slots.get(slot as usize)).cloned())
    }
    fn app_key(&self, key: &Digest) -> Result<Option<AppKeyRow>, DirectoryError> {
        Ok(self.app_keys.get(key).cloned())
    }
    fn app_keys(&self, backend: AccountId) -> Result<Vec<AppKeyRow>, DirectoryError> {
        Ok(self.app_keys.values().filter(|row| row.backend == backend).cloned().collect())
    }
    fn app_user(&self, backend: AccountId, id: &str) -> Result<Option<AppUserRow>, DirectoryError> {
        Ok(self.app_users.get(&(backend, id.to_owned())).cloned())
    }
    fn app_user_of(&self, account: AccountId) -> Result<Option<AppUserRow>, DirectoryError> {
        Ok(self.app_users.values().find(|row| row.account == account).cloned())
    }
    fn app_users(&self, backend: AccountId, after: &str, limit: usize) -> Result<Vec<AppUserRow>, DirectoryError> {
        let follows = |row: &&AppUserRow| row.backend == backend && row.id.as_str() > after;
        Ok(self.app_users.values().filter(follows).take(limit).cloned().collect())
    }
    fn hooks(&self) -> Result<Vec<HookRow>, DirectoryError> {
        Ok(self.hooks.values().cloned().collect())
    }
    fn restore(&self) -> Result<Option<RestoreRow>, DirectoryError> {
        Ok(self.restore)
    }
}

impl DirectoryTx for MemoryDirectory {
    fn put_meta(&mut self, meta: &Meta) -> Result<(), DirectoryError> {
        self.meta = meta.clone();
        Ok(())
    }
    fn put_account(&mut self, row: &AccountRow) -> Result<(), DirectoryError> {
        if self.handles.get(&row.handle_key).is_some_and(|owner| *owner != row.id) {
            return Err(DirectoryError::Store(format!("the handle key {} belongs to another account", row.handle_key)));
        }
        if let Some(old) = self.accounts.insert(row.id, row.clone()) {
            self.handles.remove(&old.handle_key);
        }
        self.handles.insert(row.handle_key.clone(), row.id);
        Ok(())
    }
    fn put_device(&mut self, row: &DeviceRow) -> Result<(), DirectoryError> {
        self.devices.insert(row.id, row.clone());
        Ok(())
    }
    fn put_access_token(&mut self, row: &AccessTokenRow) -> Result<(), DirectoryError> {
        self.access.insert(row.token, row.clone());
        Ok(())
    }
    fn put_refresh_token(&mut self, row: &RefreshTokenRow) -> Result<(), DirectoryError> {
        self.refresh.insert(row.token, row.clone());
        Ok(())
    }
    fn remove_refresh_token(&mut self, token: &Digest) -> Result<(), DirectoryError> {
        self.refresh.remove(token);
        Ok(())
    }
    fn put_family(&mut self, row: &FamilyRow) -> Result<(), DirectoryError> {
        self.families.insert(row.key, row.clone());
        Ok(())
    }
    fn put_idempotency(&mut self, row: &IdempotencyRow) -> Result<(), DirectoryError> {
        self.idempotency.insert(row.key, row.clone());
        Ok(())
    }
    fn put_outbox(&mut self, row: &OutboxRow) -> Result<(), DirectoryError> {
        self.outbox.insert(row.number, row.clone());
        Ok(())
    }
    fn put_code(&mut self, row: &CodeRow) -> Result<(), DirectoryError> {
        self.codes.insert(row.code, row.clone());
        Ok(())
    }
    fn remove_code(&mut self, code: &Digest) -> Result<(), DirectoryError> {
        self.codes.remove(code);
        Ok(())
    }
    fn remove_codes_of(&mut self, account: AccountId, purpose: CodePurpose) -> Result<(), DirectoryError> {
        self.codes.retain(|_, row| (row.account, row.purpose) != (account, purpose));
        Ok(())
    }
    fn put_push_target(&mut self, row: &PushTargetRow) -> Result<(), DirectoryError> {
        self.push_targets.insert(row.device, row.clone());
        Ok(())
    }
    fn put_push_claim(&mut self, device: DeviceId, claim: PushClaim) -> Result<(), DirectoryError> {
        self.push_claims.insert(device, claim);
        Ok(())
    }
    fn remove_push_target(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.push_targets.remove(&device);
        self.push_claims.remove(&device);
        Ok(())
    }
    fn set_status(&mut self, account: AccountId, status: Option<&StatusRow>) -> Result<(), DirectoryError> {
        match status {
            Some(row) => self.statuses.insert(account, row.clone()),
            None => self.statuses.remove(&account),
        };
        Ok(())
    }
    fn set_avatar(&mut self, account: AccountId, avatar: Option<FileRef>) -> Result<(), DirectoryError> {
        match avatar {
            Some(file) => self.avatars.insert(account, file),
            None => self.avatars.remove(&account),
        };
        Ok(())
    }
    fn put_usage(&mut self, row: &UsageRow) -> Result<(), DirectoryError> {
        self.usage.insert(row.account, row.clone());
        Ok(())
    }
    fn purge_usage(&mut self, day: u64, limit: usize) -> Result<(), DirectoryError> {
        let old = self.usage.values().filter(|row| row.day < day && row.quota.is_none());
        let mut old: Vec<_> = old.map(|row| (row.day, row.account)).collect();
        old.sort_unstable();
        for (_, account) in old.into_iter().take(limit) {
            self.usage.remove(&account);
        }
        Ok(())
    }
    fn put_link(&mut self, row: &LinkRow) -> Result<(), DirectoryError> {
        self.links.insert(row.key, row.clone());
        Ok(())
    }
    fn set_erasure(&mut self, account: AccountId, at_ms: Option<u64>) -> Result<(), DirectoryError> {
        match at_ms {
            Some(at_ms) => self.erasures.insert(account, at_ms),
            None => self.erasures.remove(&account),
        };
        Ok(())
    }
    fn forget(&mut self, account: AccountId) -> Result<(), DirectoryError> {
        self.codes.retain(|_, row| row.account != account);
        self.links.retain(|_, row| row.account != account);
        self.statuses.remove(&account);
        self.usage.remove(&account);
        self.identity_keys.remove(&account);
        self.app_keys.retain(|_, row| row.backend != account);
        self.app_users.retain(|_, row| row.account != account);
        self.devices.values_mut().filter(|row| row.account == account).for_each(|row| row.name.clear());
        Ok(())
    }
    fn put_members(&mut self, map: &MemberMap) -> Result<(), DirectoryError> {
        self.members = Some(map.clone());
        Ok(())
    }
    fn put_team(&mut self, team: &TeamRow) -> Result<(), DirectoryError> {
        self.team = team.clone();
        Ok(())
    }
    fn put_policy(&mut self, policy: &ClusterPolicy) -> Result<(), DirectoryError> {
        self.policy = policy.clone();
        Ok(())
    }

    fn put_invitations(&mut self, invitations: &Invitations) -> Result<(), DirectoryError> {
        self.invitations = invitations.clone();
        Ok(())
    }
    fn put_identity_key(&mut self, row: &IdentityKeyRow) -> Result<(), DirectoryError> {
        self.identity_keys.insert(row.account, *row);
        Ok(())
    }
    fn put_leaf(&mut self, row: &LeafRow) -> Result<(), DirectoryError> {
        self.leaves.insert(row.device, *row);
        Ok(())
    }
    fn remove_leaf(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.leaves.remove(&device);
        self.key_packages.remove(&device);
        Ok(())
    }
    fn put_key_packages(&mut self, device: DeviceId, slots: &[Bytes]) -> Result<(), DirectoryError> {
        self.key_packages.insert(device, slots.to_vec());
        Ok(())
    }
    fn remove_key_packages(&mut self, device: DeviceId, from: u32) -> Result<(), DirectoryError> {
        self.key_packages.entry(device).and_modify(|slots| slots.truncate(from as usize));
        Ok(())
    }
    fn put_app_key(&mut self, row: &AppKeyRow) -> Result<(), DirectoryError> {
        self.app_keys.insert(row.key, row.clone());
        Ok(())
    }
    fn remove_app_key(&mut self, key: &Digest) -> Result<(), DirectoryError> {
        self.app_keys.remove(key);
        Ok(())
    }
    fn put_app_user(&mut self, row: &AppUserRow) -> Result<(), DirectoryError> {
        self.app_users.insert((row.backend, row.id.clone()), row.clone());
        Ok(())
    }
    fn put_hook(&mut self, row: &HookRow) -> Result<(), DirectoryError> {
        self.hooks.insert((row.backend, row.kind), row.clone());
        Ok(())
    }
    fn remove_hook(&mut self, backend: AccountId, kind: HookKind) -> Result<(), DirectoryError> {
        self.hooks.remove(&(backend, kind));
        Ok(())
    }
    fn put_restore(&mut self, row: &RestoreRow) -> Result<(), DirectoryError> {
        self.restore = Some(*row);
        Ok(())
    }
    fn remove_outbox(&mut self, number: u64) -> Result<(), DirectoryError> {
        self.outbox.retain(|key, _| *key > number);
        Ok(())
    }
    fn remove_family(&mut self, family: FamilyId) -> Result<(), DirectoryError> {
        self.access.retain(|_, row| row.family != family);
        self.refresh.retain(|_, row| row.family != family);
        self.families.retain(|_, row| row.family != family);
        Ok(())
    }
    fn remove_tokens_of(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.access.retain(|_, row| row.device != device);
        self.refresh.retain(|_, row| row.device != device);
        self.families.retain(|_, row| row.device != device);
        Ok(())
    }
    fn purge(&mut self, now_ms: u64, limit: usize) -> Result<(), DirectoryError> {
        fn purge<R>(table: &mut BTreeMap<Digest, R>, now_ms: u64, limit: usize, expires: impl Fn(&R) -> u64) {
            let mut expired: Vec<(u64, Digest)> = table
                .iter()
                .map(|(key, row)| (expires(row), *key))
                .filter(|(expires_ms, _)| *expires_ms <= now_ms)
                .collect();
            expired.sort_unstable();
            for (_, key) in expired.into_iter().take(limit) {
                table.remove(&key);
            }
        }
        purge(&mut self.access, now_ms, limit, |row| row.expires_ms);
        purge(&mut self.refresh, now_ms, limit, |row| row.expires_ms);
        purge(&mut self.families, now_ms, limit, |row| row.expires_ms);
        purge(&mut self.idempotency, now_ms, limit, |row| row.expires_ms);
        purge(&mut self.codes, now_ms, limit, |row| row.expires_ms);
        purge(&mut self.links, now_ms, limit, |row| row.expires_ms);
        Ok(())
    }
}

impl DirectoryStore for MemoryDirectory {
    fn transaction(
        &mut self,
        work: &mut dyn FnMut(&mut dyn DirectoryTx) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        let mut copy = self.clone();
        work(&mut copy)?;
        *self = copy;
        Ok(())
    }
    fn read(
        &self,
        work: &mut dyn FnMut(&dyn DirectoryRead) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        work(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_directory_passes_the_contract() {
        crate::directory::contract::suite(MemoryDirectory::default);
    }
}
