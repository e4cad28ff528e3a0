//! Applies the deletion of accounts.
//!
//! 1. *Deletion* revokes devices and keys, and plans the erasure. Until then, a login cancels it.
//! 2. *Erasure* removes the account's data from the directory, and shuts it out of all partitions.
//! 3. The directory's leader erases the account in each of its conversations. The plan stays until
//!    this is done, so that a new leader continues.

use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::command::{Actor, Gate};
use crate::directory::NEVER_MS;
use crate::directory::command::DirectoryOutcome;
use crate::directory::error::DirectoryError;
use crate::directory::rows::{AccountRow, AccountState};
use crate::directory::store::{DirectoryRead, DirectoryTx};

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    /// Returns an account, unless it was erased.
    pub(super) fn existing(&self, account: AccountId) -> Result<Option<AccountRow>, DirectoryError> {
        Ok(self.tx.account(account)?.filter(|row| row.state != AccountState::Erased))
    }

    pub(super) fn delete(
        &mut self,
        account: AccountId,
        owner: Option<(DeviceId, String)>,
        erase_at_ms: u64,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if self.existing(account)?.is_none() {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        }
        match owner {
            Some((device, verified)) => {
                if let Err(code) = self.owner(Actor { account, device }, &verified)? {
                    return Ok(DirectoryOutcome::Failed(code));
                }
            }
            // The owner must not cancel the decision of an operator with a login.
            None => _ = self.suspend(account)?,
        }
        for row in self.tx.app_keys(account)? {
            self.tx.remove_app_key(&row.key)?;
        }
        self.revoke_sign_up_links(account)?;
        self.tx.set_erasure(account, Some(erase_at_ms.min(NEVER_MS)))?;
        self.revoke_all(account, None)
    }

    pub(super) fn erase(&mut self, account: AccountId) -> Result<DirectoryOutcome, DirectoryError> {
        if self.tx.erasure(account)?.is_none_or(|at_ms| at_ms > self.meta.time_ms) {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        }
        if let Some(row) = self.existing(account)? {
            let (handle, name, password_hash) = Default::default();
            self.tx.put_account(&AccountRow { handle, name, password_hash, state: AccountState::Erased, ..row })?;
            self.tx.forget(account)?;
            self.set_avatar(account, None)?;
            self.remove_hooks(account)?;
        }
        self.gate(Gate::AccountSuspended(account))
    }

    /// Removes the plan to erase an account, if there is one.
    pub(super) fn end_erasure(&mut self, account: AccountId) -> Result<(), DirectoryError> {
        if self.tx.erasure(account)?.is_some() {
            self.tx.set_erasure(account, None)?;
        }
        Ok(())
    }
}
