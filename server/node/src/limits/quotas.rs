//! How much an account may post in a day, on all nodes together.
//!
//! 1. Each node counts what accounts post through it.
//! 2. Once a minute, it reports the accounts that have posted much to the directory, which adds the
//!    reports of all nodes.
//! 3. Then it reads which accounts have reached their quota. All nodes refuse their posts until the
//!    day ends. Posts that take something back have an allowance instead: the node cannot tell
//!    whether they erase anything.
//!
//! So an account can exceed its quota by what the rate limits allow in two minutes.

use std::collections::{HashMap, HashSet};

use rove_core::directory::{DAY_MS, REPORTED_ACCOUNTS};
use rove_protocol::ids::AccountId;

use super::table::REPORTED_BYTES;

/// What the server stores for a post besides its body: the other fields, the keys, and the result
/// of its number.
const OVERHEAD: u64 = 128;
/// Limit of accounts that are counted at once. Later ones do not count until the next report.
const COUNTED: usize = 65_536;
/// The longest wait that a client is told, in milliseconds. An hour: then it notices a higher quota
/// on the same day.
const LONGEST_WAIT_MS: u64 = 60 * 60 * 1_000;

#[derive(Debug, Default)]
pub(super) struct Quotas {
    /// Bytes since the last report.
    posted: HashMap<AccountId, u64>,
    over: HashSet<AccountId>,
    /// The day for which [`Quotas::over`] is valid.
    day: u64,
}

impl Quotas {
    /// Returns how long an account has to wait before its next post, in milliseconds.
    pub(super) fn wait(&self, account: AccountId, now_ms: u64) -> u64 {
        if now_ms / DAY_MS != self.day || !self.over.contains(&account) {
            return 0;
        }
        (DAY_MS - now_ms % DAY_MS).min(LONGEST_WAIT_MS)
    }

    /// Counts a post with a body of `bytes`.
    pub(super) fn count(&mut self, account: AccountId, bytes: u64) {
        if self.posted.len() < COUNTED || self.posted.contains_key(&account) {
            *self.posted.entry(account).or_default() += bytes + OVERHEAD;
        }
    }

    /// Returns the accounts that have posted most since the last report, and forgets those that
    /// have posted little.
    pub(super) fn report(&mut self) -> Vec<(AccountId, u64)> {
        self.posted.retain(|_, bytes| *bytes >= REPORTED_BYTES);
        let mut heavy: Vec<_> = self.posted.iter().map(|(account, bytes)| (*account, *bytes)).collect();
        heavy.sort_unstable_by_key(|(account, bytes)| (u64::MAX - bytes, *account));
        heavy.truncate(REPORTED_ACCOUNTS);
        for (account, _) in &heavy {
            self.posted.remove(account);
        }
        heavy
    }

    /// Sets which accounts have reached their quota on `day`.
    pub(super) fn set_over(&mut self, day: u64, over: HashSet<AccountId>) {
        (self.day, self.over) = (day, over);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALICE: AccountId = AccountId(1);

    #[test]
    fn only_accounts_that_post_much_are_reported_and_each_byte_once() {
        let mut quotas = Quotas::default();
        quotas.count(AccountId(7), REPORTED_BYTES / 2);
        quotas.count(ALICE, REPORTED_BYTES / 2);
        quotas.count(ALICE, REPORTED_BYTES / 2);
        assert_eq!(quotas.report(), [(ALICE, REPORTED_BYTES + 2 * OVERHEAD)]);
        quotas.count(AccountId(7), REPORTED_BYTES / 2);
        assert!(quotas.report().is_empty(), "a slow account is forgotten each time");
    }

    #[test]
    fn a_long_report_has_the_heaviest_accounts_and_the_next_one_the_others() {
        let mut quotas = Quotas::default();
        let accounts = 2 * REPORTED_ACCOUNTS as u64;
        for account in 0..accounts {
            quotas.count(AccountId(account), REPORTED_BYTES + account);
        }
        let first = quotas.report();
        let second = quotas.report();
        assert_eq!((first[0].0, first.len()), (AccountId(accounts - 1), REPORTED_ACCOUNTS));
        assert_eq!((second[0].0, second.len()), (AccountId(accounts / 2 - 1), REPORTED_ACCOUNTS));
        assert!(quotas.report().is_empty());
        for account in 0..2 * COUNTED as u64 {
            quotas.count(AccountId(account), 1);
        }
        assert_eq!(quotas.posted.len(), COUNTED);
    }

    #[test]
    fn an_account_over_its_quota_waits_until_the_day_ends() {
        let mut quotas = Quotas::default();
        quotas.set_over(9, HashSet::from([ALICE]));
        let begin = 9 * DAY_MS;
        assert_eq!(quotas.wait(ALICE, begin), LONGEST_WAIT_MS);
        assert_eq!((quotas.wait(ALICE, begin + DAY_MS - 5), quotas.wait(ALICE, begin + DAY_MS)), (5, 0));
        assert_eq!(quotas.wait(AccountId(2), begin), 0);
    }
}
