//! Writes to the store, and removes replaced keys and erased texts from its WAL soon afterwards.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rove_client_core::client::Event;
use rove_client_core::outbox;
use rove_client_core::storage::store::Change;

use super::Inner;

/// How long the WAL keeps replaced keys and erased texts. Emptying it syncs the disk twice, so a
/// burst of messages shares one wait.
const SCRUB_AFTER: Duration = Duration::from_secs(2);

fn destroys(change: &Change) -> bool {
    matches!(
        change,
        Change::Keys { .. }
            | Change::Erase { .. }
            | Change::Forget(_)
            | Change::Outbox { change: outbox::Change::Cancel(_), .. }
    )
}

impl Inner {
    /// Writes a batch. Returns the result if the store does not block.
    pub(super) fn write(self: &Arc<Self>, changes: Arc<Vec<Change>>) -> Option<Event> {
        if !self.store.is_blocking() {
            return Some(Event::Stored(self.store.write(&changes)));
        }
        self.transactions.begin();
        self.spawn_blocking(move |inner| {
            let result = inner.store.write(&changes);
            if changes.iter().any(destroys) {
                inner.plan_scrub();
            }
            inner.handle(Event::Stored(result));
            inner.transactions.end();
        });
        None
    }

    /// Repeats a scrub that a reader has stopped before the store was opened.
    pub(super) fn resume_scrub(self: &Arc<Self>) {
        if self.store.is_blocking() {
            self.spawn_blocking(|inner| {
                if inner.store.needs_scrub() {
                    inner.plan_scrub();
                }
            });
        }
    }

    fn plan_scrub(self: &Arc<Self>) {
        if self.is_scrub_planned.swap(true, Ordering::SeqCst) {
            return;
        }
        let inner = self.clone();
        self.spawn(async move {
            // A store that closes scrubs itself.
            if inner.stop.run_until_cancelled(tokio::time::sleep(SCRUB_AFTER)).await.is_some() {
                inner.spawn_blocking(Self::scrub);
            }
        });
    }

    fn scrub(self: &Arc<Self>) {
        self.is_scrub_planned.store(false, Ordering::SeqCst);
        match self.store.scrub() {
            Ok(true) => {}
            Ok(false) => self.plan_scrub(),
            Err(error) => tracing::warn!(%error, "deleted data stays in the store's WAL for now"),
        }
    }
}
