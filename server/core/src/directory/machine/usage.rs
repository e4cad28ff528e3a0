//! Counts what accounts post, and keeps their quotas.

use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::directory::command::DirectoryOutcome;
use crate::directory::error::DirectoryError;
use crate::directory::rows::UsageRow;
use crate::directory::store::{DirectoryRead, DirectoryTx};
use crate::directory::{DAY_MS, REPORTED_ACCOUNTS};

/// The largest number of bytes. The store compares signed numbers.
const MOST: u64 = i64::MAX as u64;

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    /// Adds a report of one node to the rows of today.
    pub(super) fn count_posted(&mut self, posted: &[(AccountId, u64)]) -> Result<DirectoryOutcome, DirectoryError> {
        for (account, bytes) in posted {
            let mut row = self.usage_today(*account)?;
            row.posted = row.posted.saturating_add(*bytes).min(MOST);
            self.tx.put_usage(&row)?;
        }
        // More than a report adds, so that the rows of earlier days disappear.
        self.tx.purge_usage(self.today(), 2 * REPORTED_ACCOUNTS)?;
        Ok(DirectoryOutcome::Done)
    }

    pub(super) fn set_quota(
        &mut self,
        account: AccountId,
        quota: Option<u64>,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        if self.tx.account(account)?.is_none() {
            return Ok(DirectoryOutcome::Failed(ErrorCode::NotFound));
        }
        let row = UsageRow { quota: quota.map(|bytes| bytes.min(MOST)), ..self.usage_today(account)? };
        self.tx.put_usage(&row)?;
        Ok(DirectoryOutcome::Done)
    }

    fn today(&self) -> u64 {
        self.meta.time_ms / DAY_MS
    }

    /// Returns the row of an account for today, with the quota of the stored one.
    fn usage_today(&self, account: AccountId) -> Result<UsageRow, DirectoryError> {
        let day = self.today();
        Ok(match self.tx.usage(account)? {
            Some(row) if row.day == day => row,
            row => UsageRow { account, quota: row.and_then(|row| row.quota), day, posted: 0 },
        })
    }
}
