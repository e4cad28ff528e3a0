//! Applies changes of passwords, and one-time codes.

use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::command::Actor;
use crate::directory::NEVER_MS;
use crate::directory::command::{DirectoryOutcome, NewCode, NewDevice};
use crate::directory::error::DirectoryError;
use crate::directory::handle::Handle;
use crate::directory::rows::{AccountState, CodePurpose, CodeRow, Digest};
use crate::directory::store::{DirectoryRead, DirectoryTx};

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    pub(super) fn sign_up_invited(
        &mut self,
        invitation: &Digest,
        handle: &Handle,
        name: String,
        password_hash: String,
        device: NewDevice,
        idempotency: Option<Digest>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        let is_valid = self.valid_code(invitation)?.is_some_and(|row| row.purpose == CodePurpose::Invitation);
        // A repeated sign-up has used up its invitation before.
        if !is_valid && self.remembered(idempotency)?.is_none() {
            return Ok(DirectoryOutcome::Failed(ErrorCode::Forbidden));
        }
        let outcome = self.sign_up(handle, name, password_hash, device, idempotency)?;
        if matches!(outcome, DirectoryOutcome::SignedIn { .. }) {
            self.tx.remove_code(invitation)?;
        }
        Ok(outcome)
    }

    pub(super) fn change_password(
        &mut self,
        actor: Actor,
        verified: &str,
        password_hash: String,
        log_out_others: bool,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Err(code) = self.owner(actor, verified)? {
            return Ok(DirectoryOutcome::Failed(code));
        }
        self.set_password(actor.account, password_hash)?;
        // A thief who knew the old password may have created recovery codes.
        self.tx.remove_codes_of(actor.account, CodePurpose::Recovery)?;
        if !log_out_others {
            return Ok(DirectoryOutcome::Done);
        }
        self.unlink_identity(actor.account)?;
        self.revoke_all(actor.account, Some(actor))
    }

    pub(super) fn reset_password(
        &mut self,
        code: &Digest,
        password_hash: String,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        let row = self.valid_code(code)?.filter(|row| row.purpose.resets_password());
        let Some(row) = row else { return Ok(DirectoryOutcome::Failed(ErrorCode::Unauthenticated)) };
        match self.tx.account(row.account)?.map(|account| account.state) {
            Some(AccountState::Active) => {}
            Some(AccountState::Suspended) => return Ok(DirectoryOutcome::Failed(ErrorCode::Revoked)),
            Some(AccountState::Erased) | None => return Ok(DirectoryOutcome::Failed(ErrorCode::Unauthenticated)),
        }
        self.tx.remove_code(code)?;
        self.set_password(row.account, password_hash)?;
        if row.purpose == CodePurpose::Reset {
            self.tx.remove_codes_of(row.account, CodePurpose::Recovery)?;
        }
        // Somebody else may have learned the old password, and have logged in or linked with it.
        self.unlink_identity(row.account)?;
        self.revoke_all(row.account, None)
    }

    pub(super) fn set_recovery_codes(
        &mut self,
        actor: Actor,
        verified: &str,
        codes: Vec<Digest>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if let Err(code) = self.owner(actor, verified)? {
            return Ok(DirectoryOutcome::Failed(code));
        }
        self.tx.remove_codes_of(actor.account, CodePurpose::Recovery)?;
        for code in codes {
            let row = CodeRow { code, purpose: CodePurpose::Recovery, account: actor.account, expires_ms: NEVER_MS };
            self.tx.put_code(&row)?;
        }
        Ok(DirectoryOutcome::Done)
    }

    pub(super) fn add_codes(&mut self, codes: Vec<NewCode>) -> Result<DirectoryOutcome, DirectoryError> {
        for NewCode { code, purpose, account, lifetime_ms } in codes {
            let expires_ms = self.meta.time_ms.saturating_add(lifetime_ms).min(NEVER_MS);
            self.tx.put_code(&CodeRow { code, purpose, account, expires_ms })?;
        }
        Ok(DirectoryOutcome::Done)
    }

    /// Checks that the device may act, and that the password was verified against the present hash.
    pub(super) fn owner(&self, actor: Actor, verified: &str) -> Result<Result<(), ErrorCode>, DirectoryError> {
        match self.active(actor.account, actor.device)? {
            Ok(_) => self.proven(actor.account, verified),
            Err(code) => Ok(Err(code)),
        }
    }

    pub(super) fn valid_code(&self, code: &Digest) -> Result<Option<CodeRow>, DirectoryError> {
        Ok(self.tx.code(code)?.filter(|row| row.expires_ms > self.meta.time_ms))
    }

    fn set_password(&mut self, account: AccountId, password_hash: String) -> Result<(), DirectoryError> {
        if let Some(mut row) = self.tx.account(account)? {
            row.password_hash = password_hash;
            self.tx.put_account(&row)?;
        }
        self.tx.remove_codes_of(account, CodePurpose::Reset)
    }

    /// Revokes the devices of an account, except that of `but`.
    pub(super) fn revoke_all(
        &mut self,
        account: AccountId,
        but: Option<Actor>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        let mut outcome = DirectoryOutcome::Done;
        for device in self.tx.devices_of(account)? {
            if but.is_none_or(|actor| actor.device != device.id) {
                outcome = self.revoke(device)?;
            }
        }
        Ok(outcome)
    }
}
