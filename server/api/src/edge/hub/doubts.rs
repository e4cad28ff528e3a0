//! Collects the watched accounts for which a session must check again whether it may see them.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

#[derive(Debug, Default)]
struct Doubted {
    accounts: BTreeSet<AccountId>,
    all: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Doubts {
    doubted: Mutex<Doubted>,
    wake: Notify,
}

impl Doubts {
    /// Asks for a check of one watched account.
    pub(crate) fn about(&self, account: AccountId) {
        let mut doubted = self.doubted.lock();
        if doubted.accounts.len() < limits::WATCHED_ACCOUNTS {
            doubted.accounts.insert(account);
        } else {
            doubted.all = true;
        }
        self.wake.notify_one();
    }

    /// Asks for a check of all watched accounts.
    pub(crate) fn about_all(&self) {
        self.doubted.lock().all = true;
        self.wake.notify_one();
    }

    pub(crate) fn notified(&self) -> Notified<'_> {
        self.wake.notified()
    }

    /// Returns those of `watched` that must be checked, and forgets all doubts.
    pub(crate) fn take(&self, watched: &BTreeSet<AccountId>) -> BTreeSet<AccountId> {
        let Doubted { accounts, all } = std::mem::take(&mut *self.doubted.lock());
        if all { watched.clone() } else { &accounts & watched }
    }
}
