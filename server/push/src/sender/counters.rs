//! Counters for metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The upper bounds of the buckets of [`Counters::times`], in milliseconds, up to the timeout of
/// an attempt.
pub const TIMES_MS: [u64; 10] = [10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000, 30_000];

/// The counters of one service. Only `queued` is a gauge.
#[derive(Debug, Default)]
pub struct Counters {
    /// Jobs that were queued.
    pub submitted: AtomicU64,
    /// Jobs that the service accepted.
    pub delivered: AtomicU64,
    /// Jobs whose registration no longer exists.
    pub gone: AtomicU64,
    /// Jobs that the service rejected permanently.
    pub rejected: AtomicU64,
    pub retried: AtomicU64,
    /// Jobs that were given up after retries.
    pub given_up: AtomicU64,
    /// Jobs that the `wanted` hook cancelled.
    pub unwanted: AtomicU64,
    /// Jobs that a newer one replaced during a pause.
    pub replaced: AtomicU64,
    /// Jobs that were dropped when the sender stopped.
    pub unfinished: AtomicU64,
    /// Current jobs: waiting, in flight, or waiting for a retry or the end of a pause.
    pub queued: AtomicU64,
    /// The sum of the attempts' durations, in microseconds.
    pub time_us: AtomicU64,
    /// A histogram of the attempts' durations. The last bucket is for those above all of
    /// [`TIMES_MS`]. Buckets are not cumulative.
    pub times: [AtomicU64; TIMES_MS.len() + 1],
}

impl Counters {
    /// Counts the unfinished jobs, when the queue has ended.
    pub(super) fn end(&self) {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let ended = [&self.delivered, &self.gone, &self.rejected, &self.given_up, &self.unwanted, &self.replaced];
        let ended = ended.map(read);
        self.unfinished.store(read(&self.submitted) - ended.iter().sum::<u64>(), Ordering::Relaxed);
        self.queued.store(0, Ordering::Relaxed);
    }

    pub(super) fn took(&self, time: Duration) {
        let bucket = TIMES_MS.iter().position(|bound| time <= Duration::from_millis(*bound));
        count(&self.times[bucket.unwrap_or(TIMES_MS.len())]);
        self.time_us.fetch_add(u64::try_from(time.as_micros()).unwrap_or(0), Ordering::Relaxed);
    }
}

pub(super) fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}
