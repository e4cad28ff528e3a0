//! Counts what many clients do while a load runs, for reports with a row for each interval.

use std::sync::{Arc, Mutex, PoisonError};

use crate::Histogram;

/// The counts since the last [`Traffic::take`].
#[derive(Debug, Default)]
pub struct Interval {
    /// Posts that were sent, also repeated ones.
    pub sent: u64,
    /// Posts that were rejected temporarily.
    pub refused: u64,
    /// Connections that clients have given up or lost.
    pub reconnects: u64,
    /// The time of each post that was completed in the interval.
    pub times: Histogram,
}

#[derive(Debug, Clone, Default)]
pub struct Traffic(Arc<Mutex<Interval>>);

impl Traffic {
    pub fn count(&self, change: impl FnOnce(&mut Interval)) {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Ends an interval, and begins the next.
    pub fn take(&self) -> Interval {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
