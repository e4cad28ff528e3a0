//! Applies the changes of backends, and the logins of their users.

use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::command::Gate;
use crate::directory::backends::{AppKeyRow, AppUserRow, BackendChange, HOOKS, HookKind, HookRow, KEYS};
use crate::directory::{
    AccountRow, CodePurpose, Digest, DirectoryEffect, DirectoryError, DirectoryOutcome, DirectoryRead, DirectoryTx,
    Handle, LinkRow, NEVER_MS, NewDevice, identities,
};

type Applied = Result<DirectoryOutcome, DirectoryError>;

const NOT_FOUND: DirectoryOutcome = DirectoryOutcome::Failed(ErrorCode::NotFound);
const TOO_MANY: DirectoryOutcome = DirectoryOutcome::Failed(ErrorCode::LimitExceeded);

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    pub(super) fn change_backend(&mut self, backend: AccountId, change: BackendChange) -> Applied {
        if !self.tx.account(backend)?.is_some_and(|row| row.is_bot()) {
            return Ok(NOT_FOUND);
        }
        let now_ms = self.meta.time_ms;
        match change {
            BackendChange::AddKey { .. } if self.tx.app_keys(backend)?.len() >= KEYS => return Ok(TOO_MANY),
            BackendChange::AddKey { key, scopes, name, expires_ms } => {
                // The bot was removed and restored.
                if self.tx.devices_of(backend)?.is_empty() {
                    self.new_bot_device(backend)?;
                }
                self.tx.put_app_key(&AppKeyRow { key, backend, scopes, name, created_ms: now_ms, expires_ms })?;
            }
            BackendChange::RevokeKey { key } if self.tx.app_key(&key)?.is_some_and(|row| row.backend != backend) => {
                return Ok(NOT_FOUND);
            }
            BackendChange::RevokeKey { key } => self.tx.remove_app_key(&key)?,
            BackendChange::PutUser { id, handle, name, identity } => {
                return self.put_user(backend, id, &handle, name, identity);
            }
            BackendChange::SetAvatar { user, .. } | BackendChange::LogOut { user }
                if self.tx.app_user_of(user)?.is_none_or(|row| row.backend != backend) =>
            {
                return Ok(NOT_FOUND);
            }
            BackendChange::SetAvatar { user, avatar } => self.set_avatar(user, avatar)?,
            BackendChange::LogOut { user } => {
                self.tx.remove_codes_of(user, CodePurpose::LogIn)?;
                return self.revoke_all(user, None);
            }
            BackendChange::SetHook { kind, address, allows_on_failure } => {
                return self.set_hook(HookRow { backend, kind, address, allows_on_failure, since_ms: now_ms });
            }
            BackendChange::RemoveHook { kind } => return self.remove_hook(backend, kind),
        }
        Ok(DirectoryOutcome::Done)
    }

    fn put_user(
        &mut self,
        backend: AccountId,
        id: String,
        handle: &Handle,
        name: Option<String>,
        identity: Option<Digest>,
    ) -> Applied {
        let known = self.tx.app_user(backend, &id)?.map(|user| user.account);
        let linked = identity.map_or(Ok(None), |key| identities::account_of(&self.tx, &key))?;
        let account = match (known, linked) {
            (Some(account), _) => Some(account),
            (None, Some(account)) if self.tx.app_user_of(account)?.is_none() => Some(account),
            _ => self.new_account(handle, name.clone().unwrap_or_default(), String::new())?,
        };
        let Some(account) = account else { return Ok(DirectoryOutcome::Failed(ErrorCode::NameTaken)) };
        let Some(row) = self.existing(account)? else { return Ok(NOT_FOUND) };
        if self.tx.erasure(account)?.is_some() {
            return Ok(DirectoryOutcome::Failed(ErrorCode::Revoked));
        }
        if let Some(name) = name.filter(|name| *name != row.name) {
            self.tx.put_account(&AccountRow { name, ..row })?;
            self.effects.push(DirectoryEffect::ProfileChanged(account));
        }
        if let (Some(key), None) = (identity, linked) {
            self.tx.put_link(&LinkRow { key, account, expires_ms: NEVER_MS })?;
        }
        if known.is_some() {
            return Ok(DirectoryOutcome::Done);
        }
        self.tx.put_app_user(&AppUserRow { account, backend, id })?;
        self.effects.push(DirectoryEffect::ProfileChanged(account));
        Ok(DirectoryOutcome::Created)
    }

    pub(super) fn log_in_code(&mut self, code: &Digest, device: NewDevice, idempotency: Option<Digest>) -> Applied {
        // A repeat gets only the device of the first request. So a log-out ends the code for good.
        if let Some(first) = self.remembered(idempotency)? {
            return match self.active(first.account, first.device)? {
                Ok((_, row)) => self.repeat_log_in(row, &device.credentials),
                Err(code) => Ok(DirectoryOutcome::Failed(code)),
            };
        }
        let valid = self.valid_code(code)?.filter(|row| row.purpose == CodePurpose::LogIn);
        let Some(user) = valid.map_or(Ok(None), |row| self.existing(row.account))? else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::Unauthenticated));
        };
        self.tx.remove_code(code)?;
        self.add_device(user.id, &user.password_hash, device, idempotency)
    }

    fn set_hook(&mut self, mut row: HookRow) -> Applied {
        let all = self.tx.hooks()?;
        match all.iter().find(|old| (old.backend, old.kind) == (row.backend, row.kind)) {
            Some(old) => row.since_ms = old.since_ms,
            None if all.len() >= HOOKS => return Ok(TOO_MANY),
            None => {}
        }
        self.tx.put_hook(&row)?;
        self.announce_hook(row.backend, row.kind, true)
    }

    fn remove_hook(&mut self, backend: AccountId, kind: HookKind) -> Applied {
        self.tx.remove_hook(backend, kind)?;
        self.announce_hook(backend, kind, false)
    }

    /// Removes the hooks of an erased account.
    pub(super) fn remove_hooks(&mut self, backend: AccountId) -> Result<(), DirectoryError> {
        let mut own = self.tx.hooks()?.into_iter().filter(|row| row.backend == backend);
        own.try_for_each(|row| self.remove_hook(backend, row.kind).map(drop))
    }

    fn announce_hook(&mut self, backend: AccountId, kind: HookKind, is_on: bool) -> Applied {
        self.effects.push(DirectoryEffect::HooksChanged);
        match kind {
            HookKind::Events => Ok(DirectoryOutcome::Done),
            HookKind::Check => self.gate(Gate::Check { backend, is_on }),
        }
    }
}
