//! The access that the directory gives, and how a restored directory takes it over.
//!
//! Devices and their tokens only end. What replaces a secret, such as a new password or key, is
//! taken over, so that its owner is not locked out. [`reconcile`](crate::backup::reconcile) then
//! tells the partitions.

use rove_protocol::ids::{AccountId, DeviceId};
use serde::{Deserialize, Serialize};

use crate::backup::reconcile::revoke;
use crate::directory::backends::{AppKeyRow, HookRow};
use crate::directory::policy::ClusterPolicy;
use crate::directory::team::TeamRow;
use crate::directory::{
    AccessTokenRow, AccountRow, AccountState, CodeRow, DAY_MS, DeviceRow, Digest, DirectoryError, DirectoryTx,
    FamilyId, IdentityKeyRow, PushTargetRow, ban,
};

/// The least time between a restore and an erasure that it plans. A day: the operator may have
/// restored the backup in order to save that account.
const ERASE_AFTER_MS: u64 = DAY_MS;

/// The admins, the ways to sign up, and the policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignUpAccess {
    pub team: TeamRow,
    pub codes: Vec<CodeRow>,
    pub policy: ClusterPolicy,
}

/// Everything that lets somebody act as an account, or get its messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountAccess {
    pub account: AccountId,
    pub state: AccountState,
    /// See [`ban`].
    pub is_banned: bool,
    pub password_hash: String,
    pub erase_at_ms: Option<u64>,
    /// The public key of end-to-end encryption.
    pub identity_key: Option<[u8; 32]>,
    /// Without the revoked ones.
    pub devices: Vec<DeviceAccess>,
    /// Also the linked identity.
    pub codes: Vec<CodeRow>,
    pub app_keys: Vec<AppKeyRow>,
    pub hooks: Vec<HookRow>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceAccess {
    pub device: DeviceId,
    pub secret: Digest,
    pub families: Vec<FamilyId>,
    pub bot_token: Option<AccessTokenRow>,
    /// `None` also if another account has taken the address.
    pub push_target: Option<PushTargetRow>,
}

impl SignUpAccess {
    /// Changes a directory that has the access `restored` to this one.
    pub fn replace(&self, restored: &Self, directory: &mut impl DirectoryTx) -> Result<(), DirectoryError> {
        if self.team != restored.team {
            directory.put_team(&self.team)?;
        }
        if self.policy != restored.policy {
            directory.put_policy(&restored.policy.followed_by(&self.policy))?;
        }
        replace_codes(&restored.codes, &self.codes, directory)
    }
}

fn replace_codes(old: &[CodeRow], new: &[CodeRow], directory: &mut impl DirectoryTx) -> Result<(), DirectoryError> {
    old.iter().try_for_each(|row| directory.remove_code(&row.code))?;
    new.iter().try_for_each(|row| directory.put_code(row))
}

impl AccountAccess {
    /// Changes a directory that has the access `restored` to this one. Returns whether that plans
    /// the erasure of the account.
    pub fn replace(
        &self,
        restored: &Self,
        directory: &mut impl DirectoryTx,
        restored_ms: u64,
    ) -> Result<bool, DirectoryError> {
        let Some(row) = directory.account(self.account)?.filter(|row| row.state != AccountState::Erased) else {
            return Ok(false);
        };
        let is_erased = self.state == AccountState::Erased;
        directory.put_account(&if is_erased {
            AccountRow { state: AccountState::Suspended, ..row }
        } else {
            AccountRow { state: self.state, password_hash: self.password_hash.clone(), ..row }
        })?;
        if self.is_banned != restored.is_banned {
            directory.put_link(&ban::row(self.account, self.is_banned))?;
        }
        let erase_at_ms = if is_erased { Some(0) } else { self.erase_at_ms };
        let is_planned = erase_at_ms.is_some() && erase_at_ms != restored.erase_at_ms;
        if erase_at_ms != restored.erase_at_ms {
            let earliest_ms = restored_ms.saturating_add(ERASE_AFTER_MS).min(restored.erase_at_ms.unwrap_or(u64::MAX));
            directory.set_erasure(self.account, erase_at_ms.map(|at_ms| at_ms.max(earliest_ms)))?;
        }

        for old in &restored.devices {
            match self.devices.iter().find(|new| new.device == old.device) {
                Some(new) => new.replace(old, directory)?,
                None => revoke(directory, old.device, restored_ms)?,
            }
        }
        if let Some(key) = self.identity_key.filter(|key| restored.identity_key.is_some_and(|old| old != *key)) {
            directory.leaves_of(self.account)?.iter().try_for_each(|leaf| directory.remove_leaf(leaf.device))?;
            directory.put_identity_key(&IdentityKeyRow { account: self.account, key, gate: 0 })?;
        }
        replace_codes(&restored.codes, &self.codes, directory)?;
        restored.app_keys.iter().try_for_each(|row| directory.remove_app_key(&row.key))?;
        // A key acts as the device of its backend.
        if !directory.devices_of(self.account)?.is_empty() {
            self.app_keys.iter().try_for_each(|row| directory.put_app_key(row))?;
        }
        restored.hooks.iter().try_for_each(|row| directory.remove_hook(row.backend, row.kind))?;
        self.hooks.iter().try_for_each(|row| directory.put_hook(row))?;
        Ok(is_planned && restored.erase_at_ms.is_none())
    }
}

impl DeviceAccess {
    fn replace(&self, restored: &Self, directory: &mut impl DirectoryTx) -> Result<(), DirectoryError> {
        if let Some(row) = directory.device(self.device)?.filter(|row| row.secret != self.secret) {
            directory.put_device(&DeviceRow { secret: self.secret, ..row })?;
        }
        let mut ended = restored.families.iter().filter(|family| !self.families.contains(family));
        ended.try_for_each(|family| directory.remove_family(*family))?;
        self.bot_token.iter().try_for_each(|token| directory.put_access_token(token))?;
        let address = |access: &Self| access.push_target.as_ref().map(|target| target.digest);
        if address(self) != address(restored) && restored.push_target.is_some() {
            directory.remove_push_target(self.device)?;
            // An app registers its address again, but a bot does not.
            if let (Some(webhook), Some(_)) = (&self.push_target, &self.bot_token) {
                directory.put_push_target(webhook)?;
            }
        }
        Ok(())
    }
}
