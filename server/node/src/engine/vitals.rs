//! Collects the measurements of the node's threads, and takes the orders that follow from them.
//!
//! A thread only counts when it begins and ends an operation. The
//! [monitor](rove_core::cluster::health) times it from outside, so a thread that hangs is noticed
//! too.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::cluster::duties::Decision;
use rove_core::cluster::health::{Activity, Part, Vitals};
use rove_core::cluster::timing::Delays;
use rove_core::node::Event;
use rove_protocol::ids::NodeId;

use super::handle::{Node, Phase};

thread_local! {
    /// The counter of this thread. It is odd during an operation.
    static COUNTER: Arc<AtomicU64> = Arc::default();
}

/// The threads that are watched, apart from the writers, whose rounds the core counts.
#[derive(Debug, Default)]
pub(super) struct WatchedThreads(Mutex<Vec<(Part, Arc<AtomicU64>)>>);

impl WatchedThreads {
    /// Adds the calling thread.
    pub(super) fn add(&self, part: Part) {
        self.0.lock().push((part, COUNTER.with(Arc::clone)));
    }
}

/// Runs an operation of a watched thread.
pub(super) fn watched<T>(operation: impl FnOnce() -> T) -> T {
    COUNTER.with(|counter| {
        counter.fetch_add(1, Ordering::Relaxed);
        let result = operation();
        counter.fetch_add(1, Ordering::Relaxed);
        result
    })
}

/// Runs a wait for another node, which must not count as a slow operation of this one.
pub(super) fn unwatched<T>(wait: impl FnOnce() -> T) -> T {
    let is_busy = COUNTER.with(|counter| counter.load(Ordering::Relaxed) % 2 == 1);
    if is_busy { watched(wait) } else { wait() }
}

/// What the driver and the monitor exchange.
#[derive(Debug, Default)]
pub(super) struct SharedVitals {
    /// The measurements of the core, as of the last tick.
    pub(super) of_core: Mutex<Vitals>,
    delays: Mutex<Delays>,
    avoided: Mutex<BTreeSet<NodeId>>,
    /// The number of the last operation on files, and the numbers of those in progress.
    files: Mutex<(u64, BTreeSet<u64>)>,
    /// The events for the next tick. Newer ones replace them.
    pub(super) orders: Mutex<Vec<Event>>,
}

impl Node {
    /// Returns the measurements of all threads. `first` are those of the caller.
    pub fn vitals(&self, first: Activity) -> Vitals {
        let shared = &self.0.shared;
        let mut vitals = shared.vitals.of_core.lock().clone();
        let is_running = shared.phase() != Phase::Stopping;
        let replicas =
            Activity { part: Part::Replicas, finished: shared.stats.replica_ticks.get(), is_busy: is_running };
        let (last, oldest) = {
            let (last, open) = &*shared.vitals.files.lock();
            (*last, open.first().copied())
        };
        let files =
            Activity { part: Part::Files, finished: oldest.map_or(last, |it| it - 1), is_busy: oldest.is_some() };
        vitals.activities.splice(0..0, [first, replicas, files]);
        vitals.activities.extend(shared.stats.threads.0.lock().iter().map(|(part, counter)| {
            let count = counter.load(Ordering::Relaxed);
            Activity { part: *part, finished: count / 2, is_busy: count % 2 == 1 }
        }));
        vitals
    }

    /// Runs and times an operation on uploaded files. It must be short on a healthy disk.
    pub fn watch_file_operation<T>(&self, operation: impl FnOnce() -> T) -> T {
        let files = &self.0.shared.vitals.files;
        let number = {
            let (last, open) = &mut *files.lock();
            *last += 1;
            open.insert(*last);
            *last
        };
        let result = operation();
        files.lock().1.remove(&number);
        result
    }

    /// Makes the timeouts follow `delays`, and takes the parts of a decision that concern the
    /// engine.
    pub fn adapt(&self, delays: Delays, decision: &Decision) {
        let vitals = &self.0.shared.vitals;
        vitals.delays.lock().clone_from(&delays);
        vitals.avoided.lock().clone_from(&decision.avoided);
        let resign = decision.resign.iter().copied().map(Event::Resign);
        *vitals.orders.lock() = resign.chain([Event::Delays(delays)]).collect();
    }

    /// See [`Decision::avoided`].
    pub fn avoids(&self, node: NodeId) -> bool {
        self.0.shared.vitals.avoided.lock().contains(&node)
    }

    /// Returns the time for [`Node::catch_up`] that corresponds to `on_lan` at the present delays.
    pub fn read_timeout(&self, on_lan: Duration) -> Duration {
        self.0.shared.vitals.delays.lock().read_timeout(on_lan)
    }
}
