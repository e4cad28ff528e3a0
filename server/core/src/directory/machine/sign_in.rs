//! Applies sign-ups and sign-ins.

use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::apply_version::{SECOND_RELEASE, WITH_GUARDED_SECRETS, WITH_SAFE_DEFAULTS};
use crate::directory::command::{Credentials, DirectoryEffect, DirectoryOutcome, NewDevice};
use crate::directory::error::DirectoryError;
use crate::directory::handle::Handle;
use crate::directory::rows::{AccountRow, AccountState, DeviceRow, Digest, FamilyId, IdempotencyRow, LinkRow};
use crate::directory::store::{DirectoryRead, DirectoryTx};
use crate::directory::{DEVICES, IDEMPOTENCY_MS, NEVER_MS, devices, identities};

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    pub(super) fn sign_up(
        &mut self,
        handle: &Handle,
        name: String,
        password_hash: String,
        device: NewDevice,
        idempotency: Option<Digest>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Some(row) = self.remembered(idempotency)? {
            return Ok(DirectoryOutcome::Repeated { account: row.account, device: row.device });
        }
        match self.new_account(handle, name, password_hash)? {
            Some(account) => self.new_device(account, device, idempotency),
            None => Ok(DirectoryOutcome::Failed(ErrorCode::NameTaken)),
        }
    }

    /// Creates an account without a device. `None` if the handle is taken.
    pub(super) fn new_account(
        &mut self,
        handle: &Handle,
        name: String,
        password_hash: String,
    ) -> Result<Option<AccountId>, DirectoryError> {
        if self.tx.account_by_handle(handle.key())?.is_some() {
            return Ok(None);
        }
        self.meta.last_account = self.number_after(self.meta.last_account);
        let account = AccountRow {
            id: AccountId(self.meta.last_account),
            handle: handle.as_str().to_owned(),
            handle_key: handle.key().to_owned(),
            name,
            password_hash,
            state: AccountState::Active,
            created_ms: self.meta.time_ms,
        };
        self.tx.put_account(&account)?;
        Ok(Some(account.id))
    }

    pub(super) fn add_device(
        &mut self,
        account: AccountId,
        verified: &str,
        device: NewDevice,
        idempotency: Option<Digest>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Err(code) = self.proven(account, verified)? {
            return Ok(DirectoryOutcome::Failed(code));
        }
        self.end_erasure(account)?;
        if let Some(row) = self.remembered(idempotency)?
            && row.account == account
            && let Ok((_, known)) = self.active(account, row.device)?
        {
            return self.repeat_log_in(known, &device.credentials);
        }
        let known = self.tx.devices_of(account)?;
        let revokes_idle = self.meta.apply_version >= WITH_SAFE_DEFAULTS;
        if revokes_idle && known.len() >= devices::NEAR_LIMIT {
            self.effects.push(DirectoryEffect::ManyDevices(account));
        }
        if known.len() >= DEVICES {
            if self.meta.apply_version < SECOND_RELEASE {
                return Ok(DirectoryOutcome::Failed(ErrorCode::LimitExceeded));
            }
            // The owner must always get in.
            let spare = if revokes_idle { devices::least_needed(&self.tx, account)? } else { known.into_iter().next() };
            if let Some(spare) = spare {
                self.revoke(spare)?;
            }
        }
        self.new_device(account, device, idempotency)
    }

    pub(super) fn log_in_identity(
        &mut self,
        identity: Digest,
        new: Option<(Handle, String)>,
        device: NewDevice,
        idempotency: Option<Digest>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Some(account) = identities::account_of(&self.tx, &identity)?
            && let Some(row) = self.existing(account)?
        {
            return self.add_device(row.id, &row.password_hash, device, idempotency);
        }
        let Some((handle, name)) = new else { return Ok(DirectoryOutcome::Failed(ErrorCode::Unauthenticated)) };
        let outcome = self.sign_up(&handle, name, String::new(), device, idempotency)?;
        match outcome {
            DirectoryOutcome::SignedIn { account, .. } => {
                self.tx.put_link(&LinkRow { key: identity, account, expires_ms: NEVER_MS })?;
            }
            // The account of the first request was erased since.
            DirectoryOutcome::Repeated { .. } => return Ok(DirectoryOutcome::Failed(ErrorCode::Revoked)),
            _ => {}
        }
        Ok(outcome)
    }

    pub(super) fn import_account(
        &mut self,
        link: Digest,
        handle: &Handle,
        name: String,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if self.tx.link(&link)?.is_none() {
            let Some(account) = self.new_account(handle, name, String::new())? else {
                return Ok(DirectoryOutcome::Failed(ErrorCode::NameTaken));
            };
            self.tx.put_link(&LinkRow { key: link, account, expires_ms: NEVER_MS })?;
        }
        Ok(DirectoryOutcome::Done)
    }

    /// Answers a login whose idempotency key has already created `device`.
    ///
    /// A degraded node may bring the first request into the log after its repeat, when the client
    /// uses the secrets of the repeat. So only a second command replaces them, which a node
    /// proposes while its client still waits.
    pub(super) fn repeat_log_in(
        &mut self,
        device: DeviceRow,
        credentials: &Credentials,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if self.meta.apply_version < WITH_GUARDED_SECRETS {
            return self.issue_anew(device, credentials);
        }
        Ok(DirectoryOutcome::Repeated { account: device.account, device: device.id })
    }

    pub(super) fn replace_secrets(
        &mut self,
        account: AccountId,
        device: DeviceId,
        previous: &Digest,
        credentials: &Credentials,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        match self.active(account, device)? {
            Ok((_, row)) if row.secret == *previous => self.issue_anew(row, credentials),
            Ok(_) => Ok(DirectoryOutcome::Overtaken),
            Err(code) => Ok(DirectoryOutcome::Failed(code)),
        }
    }

    pub(super) fn reissue(
        &mut self,
        account: AccountId,
        device: DeviceId,
        verified: &str,
        credentials: &Credentials,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Err(code) = self.proven(account, verified)? {
            return Ok(DirectoryOutcome::Failed(code));
        }
        match self.active(account, device)? {
            Ok((_, row)) => self.issue_anew(row, credentials),
            Err(code) => Ok(DirectoryOutcome::Failed(code)),
        }
    }

    /// Checks that the password was verified against the account's present hash, and that the
    /// account is active.
    pub(super) fn proven(&self, account: AccountId, verified: &str) -> Result<Result<(), ErrorCode>, DirectoryError> {
        Ok(match self.tx.account(account)? {
            Some(row) if row.password_hash == verified => match row.state {
                AccountState::Active => Ok(()),
                AccountState::Suspended | AccountState::Erased => Err(ErrorCode::Revoked),
            },
            _ => Err(ErrorCode::Unauthenticated),
        })
    }

    /// Returns the result of an earlier request with this key, unless it has expired.
    pub(super) fn remembered(&self, key: Option<Digest>) -> Result<Option<IdempotencyRow>, DirectoryError> {
        let Some(key) = key else { return Ok(None) };
        Ok(self.tx.idempotency(&key)?.filter(|row| row.expires_ms > self.meta.time_ms))
    }

    fn new_device(
        &mut self,
        account: AccountId,
        device: NewDevice,
        idempotency: Option<Digest>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        self.meta.last_device = self.number_after(self.meta.last_device);
        let row = DeviceRow {
            id: DeviceId(self.meta.last_device),
            account,
            name: device.name,
            secret: device.credentials.secret,
            created_ms: self.meta.time_ms,
            revoked_ms: None,
        };
        self.tx.put_device(&row)?;
        if let Some(key) = idempotency {
            let expires_ms = self.meta.time_ms.saturating_add(IDEMPOTENCY_MS);
            self.tx.put_idempotency(&IdempotencyRow { key, account, device: row.id, expires_ms })?;
        }
        self.new_family(account, row.id, &device.credentials)?;
        Ok(DirectoryOutcome::SignedIn { account, device: row.id })
    }

    fn issue_anew(
        &mut self,
        mut row: DeviceRow,
        credentials: &Credentials,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        row.secret = credentials.secret;
        self.tx.put_device(&row)?;
        self.tx.remove_tokens_of(row.id)?;
        self.new_family(row.account, row.id, credentials)?;
        Ok(DirectoryOutcome::SignedIn { account: row.account, device: row.id })
    }

    fn new_family(
        &mut self,
        account: AccountId,
        device: DeviceId,
        credentials: &Credentials,
    ) -> Result<(), DirectoryError> {
        self.meta.last_family = self.number_after(self.meta.last_family);
        let family = FamilyId(self.meta.last_family);
        self.put_plain_tokens(account, device, family, &credentials.access, &credentials.refresh)
    }
}
