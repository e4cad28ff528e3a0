//! A feature's view of a load that it has started.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

use super::desk::lock;

/// The state and the result of a load. The default is a load that has ended without a result. A
/// load goes on if its handle is dropped.
#[derive(Debug)]
pub(crate) struct Handle<T> {
    /// The loader owns the flag as long as it has the load.
    is_cancelled: Weak<AtomicBool>,
    result: Option<Arc<Mutex<Option<T>>>>,
}

impl<T> Default for Handle<T> {
    fn default() -> Self {
        Self { is_cancelled: Weak::new(), result: None }
    }
}

impl<T> Handle<T> {
    pub(super) fn new(is_cancelled: &Arc<AtomicBool>, result: Arc<Mutex<Option<T>>>) -> Self {
        Self { is_cancelled: Arc::downgrade(is_cancelled), result: Some(result) }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.is_cancelled.strong_count() > 0
    }

    /// Returns a function that tells whether the load has ended, for the condition of another load.
    pub(crate) fn has_ended(&self) -> impl Fn() -> bool + Clone + Send + use<T> {
        let is_cancelled = self.is_cancelled.clone();
        move || is_cancelled.strong_count() == 0
    }

    /// Returns the result once, after the load has reached its end.
    pub(crate) fn take(&mut self) -> Option<T> {
        if self.is_running() {
            return None;
        }
        let result = self.result.take()?;
        lock(&result).take()
    }

    /// Drops the result, and lets the load run no further. It counts as running until its read or
    /// its fetch is answered, so that cancelled ones cannot pile up.
    pub(crate) fn cancel(&mut self) {
        self.result = None;
        if let Some(is_cancelled) = self.is_cancelled.upgrade() {
            is_cancelled.store(true, Ordering::Relaxed);
        }
    }
}
