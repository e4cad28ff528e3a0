//! Reads a stream in portions, one for each transaction of the store.
//!
//! A history may arrive faster than the store writes it. A new message of another conversation, or
//! a post, then waits for two portions, and not for the whole history.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

/// About 130 short messages. The cost of a transaction is small beside theirs.
const PORTION: usize = 32 * 1024;
/// The longest wait after a portion. The core has its own limit for a disk that hangs.
const LONGEST_WAIT: Duration = Duration::from_millis(100);

/// The running transactions. The next one may begin while the last one is reported.
#[derive(Default)]
pub(super) struct Transactions {
    running: AtomicUsize,
    ended: Notify,
}

impl Transactions {
    pub(super) fn begin(&self) {
        self.running.fetch_add(1, Ordering::SeqCst);
    }

    pub(super) fn end(&self) {
        self.running.fetch_sub(1, Ordering::SeqCst);
        self.ended.notify_waiters();
    }
}

/// The bytes that a stream has read since its last wait.
#[derive(Default)]
pub(super) struct Portion(usize);

impl Portion {
    /// Counts bytes. After a full portion, waits for the end of the running transaction.
    pub(super) async fn add(&mut self, bytes: usize, transactions: &Transactions) {
        self.0 += bytes;
        if self.0 < PORTION {
            return;
        }
        self.0 = 0;
        let ended = transactions.ended.notified();
        if transactions.running.load(Ordering::SeqCst) > 0 {
            _ = tokio::time::timeout(LONGEST_WAIT, ended).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn only_a_full_portion_waits_and_only_for_one_transaction() {
        let transactions = Transactions::default();
        let mut portion = Portion::default();
        assert!(portion.add(PORTION, &transactions).now_or_never().is_some());
        transactions.begin();
        assert!(portion.add(PORTION - 1, &transactions).now_or_never().is_some());
        let mut full = pin!(portion.add(1, &transactions));
        assert!(full.as_mut().now_or_never().is_none());
        transactions.begin();
        transactions.end();
        assert!(full.now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_disk_that_hangs_does_not_stop_the_stream() {
        let transactions = Transactions::default();
        let mut portion = Portion::default();
        transactions.begin();
        assert!(tokio::time::timeout(600 * LONGEST_WAIT, portion.add(PORTION, &transactions)).await.is_ok());
    }
}
