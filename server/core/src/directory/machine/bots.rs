//! Applies the commands for bots.
//!
//! A bot is an account without a password. It has one device, with one access token that does not
//! expire. A new token keeps the device, because the webhook and the writers of idempotency keys
//! belong to the device.

use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::directory::{
    AccessTokenRow, AccountRow, DeviceRow, Digest, DirectoryEffect, DirectoryError, DirectoryOutcome, DirectoryRead,
    DirectoryTx, FamilyId, Handle, NEVER_MS,
};

/// No secret with this digest is known, so the device of a bot cannot open a session.
const NO_SECRET: Digest = Digest([0; 32]);

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    pub(super) fn create_bot(
        &mut self,
        handle: &Handle,
        name: String,
        token: Digest,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        match self.new_account(handle, name, AccountRow::BOT.to_owned())? {
            Some(account) => self.set_bot_token(account, token),
            None => Ok(DirectoryOutcome::Failed(ErrorCode::NameTaken)),
        }
    }

    pub(super) fn set_bot_token(
        &mut self,
        account: AccountId,
        token: Digest,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if !self.tx.account(account)?.is_some_and(|row| row.is_bot()) {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        }
        let device = match self.tx.devices_of(account)?.pop() {
            Some(row) => {
                self.tx.remove_tokens_of(row.id)?;
                // This ends the streams that the previous token has opened.
                self.effects.push(DirectoryEffect::DeviceRevoked(row.id));
                row.id
            }
            // The bot is new, or was removed.
            None => self.new_bot_device(account)?,
        };
        self.meta.last_family = self.number_after(self.meta.last_family);
        let family = FamilyId(self.meta.last_family);
        self.tx.put_access_token(&AccessTokenRow { token, account, device, family, expires_ms: NEVER_MS })?;
        Ok(DirectoryOutcome::SignedIn { account, device })
    }

    pub(super) fn new_bot_device(&mut self, account: AccountId) -> Result<DeviceId, DirectoryError> {
        self.meta.last_device = self.number_after(self.meta.last_device);
        let id = DeviceId(self.meta.last_device);
        let name = "bot".to_owned();
        let created_ms = self.meta.time_ms;
        self.tx.put_device(&DeviceRow { id, account, name, secret: NO_SECRET, created_ms, revoked_ms: None })?;
        Ok(id)
    }
}
