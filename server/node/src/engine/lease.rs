//! The clocks and the waits of the [lease for API keys](rove_core::directory::lease).

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime};

use parking_lot::Mutex;
use rove_core::apply_version::WITH_SAFE_DEFAULTS;
use rove_core::directory::lease::{DirectoryLease, LeaseTime, OUTLASTS_LEASES};
use rove_protocol::ids::AccountId;

use super::handle::Node;

pub(super) struct SharedLease {
    lease: Mutex<DirectoryLease>,
    origin: Instant,
    /// Grows after each change of the directory is visible, and before it is reported.
    changes: AtomicU64,
}

impl SharedLease {
    pub(super) fn new() -> Self {
        Self { lease: Mutex::default(), origin: Instant::now(), changes: AtomicU64::new(0) }
    }

    pub(super) fn now(&self) -> LeaseTime {
        LeaseTime { monotonic: self.origin.elapsed(), wall: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default() }
    }

    pub(super) fn renew(&self, began: LeaseTime) {
        self.lease.lock().renew(began);
    }

    pub(super) fn count_change(&self) {
        self.changes.fetch_add(1, Ordering::AcqRel);
    }
}

impl Node {
    /// Returns a number that grows with each change of this node's directory, if an API key that is
    /// valid there may be accepted. Otherwise [`Node::catch_up_directory`] must come first.
    pub fn leased_directory(&self) -> Option<u64> {
        let shared = &self.0.shared.lease;
        // Nodes of earlier releases answer a revocation at once.
        let is_valid = self.apply_version() >= WITH_SAFE_DEFAULTS && shared.lease.lock().is_valid(shared.now());
        is_valid.then(|| shared.changes.load(Ordering::Acquire))
    }

    /// Waits until no node accepts the keys of an account by a lease from before this call.
    pub async fn outlast_leases(&self, account: AccountId) {
        if self.0.shared.members.is_alone() {
            return;
        }
        let row = self.read_directory(move |directory| directory.account(account)).await;
        if !matches!(row, Ok(Ok(Some(row))) if !row.is_bot()) {
            tokio::time::sleep(OUTLASTS_LEASES).await;
        }
    }
}
