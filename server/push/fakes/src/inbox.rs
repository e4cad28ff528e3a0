//! The messages that a service accepted.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The time after which a waiting test fails.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A queue of accepted messages, for tests.
#[derive(Debug)]
pub struct Inbox<T> {
    items: Mutex<VecDeque<T>>,
    arrived: Notify,
}

impl<T> Default for Inbox<T> {
    fn default() -> Self {
        Self { items: Mutex::default(), arrived: Notify::new() }
    }
}

impl<T> Inbox<T> {
    pub(crate) fn add(&self, item: T) {
        self.items.lock().push_back(item);
        self.arrived.notify_one();
    }

    /// Waits for the next push and removes it. Only one task at a time may wait.
    ///
    /// # Panics
    /// After 30 s.
    pub async fn next(&self) -> T {
        tokio::time::timeout(TIMEOUT, self.arrived()).await.expect("a push arrives within 30 s")
    }

    /// Waits for the next push without a timeout.
    pub async fn arrived(&self) -> T {
        loop {
            if let Some(item) = self.items.lock().pop_front() {
                return item;
            }
            self.arrived.notified().await;
        }
    }

    /// Returns the number of messages that no test has taken yet.
    pub fn len(&self) -> usize {
        self.items.lock().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
