//! Decides which thread runs the [`Driver`].
//!
//! Waking a thread costs more than the core's work for a post. So the driver is behind a lock, and
//! a thread that is awake anyway takes a *turn*: it gives the core all waiting events, and carries
//! out the actions. No thread waits for a disk during its turn.
//!
//! | event | thread |
//! |---|---|
//! | a report | the writer that reports |
//! | a command, on a node without peers | the log writer, which must write it |
//! | a command, in a cluster | the replica thread, which must send it |
//! | the commands that a [busy node](rove_core::node::RoundBudget) has gathered | the replica thread |
//! | a tick, a peer's message, and all others | the replica thread |
//!
//! Only the replica thread waits for the lock. A writer that finds it taken leaves its report to
//! the holder. Callers never take it.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering, fence};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::future::OptionFuture;
use rove_core::node::Event;
use tokio::sync::Notify;
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::task::yield_now;
use tokio::time::{MissedTickBehavior, interval, sleep_until};

use super::driver::{Driver, Input, MAX_TAKEN};
use super::error::FatalError;
use super::handover::HandoverRequest;
use super::linearizable::ReadRequest;
use super::snapshots::SnapshotEvent;

/// The most turns of a writer in a row: its own, and one for the reports that came meanwhile. Then
/// it returns to its disk.
const TURNS_IN_A_ROW: usize = 2;

/// The driver, for all threads that run it.
pub(super) struct Turns {
    /// `None` before the start and after the end. A panic poisons the lock, which ends all turns.
    driver: Mutex<Option<Driver>>,
    reports: Sender<Event>,
    /// True if a writer has asked for a turn that has not begun.
    wanted: AtomicBool,
    /// True if the queue has new commands, or gathers them. Only the first one wakes a thread.
    commands: AtomicBool,
    /// True if no Raft group has a second replica, as of the last tick.
    alone: AtomicBool,
    replica_thread: Notify,
    log_writer: Notify,
}

impl Turns {
    pub(super) fn new(reports: Sender<Event>) -> Self {
        Self {
            driver: Mutex::new(None),
            reports,
            wanted: AtomicBool::new(false),
            commands: AtomicBool::new(false),
            alone: AtomicBool::new(false),
            replica_thread: Notify::new(),
            log_writer: Notify::new(),
        }
    }

    /// Asks for a turn that takes the queued commands.
    pub(super) fn command_queued(&self) {
        if !self.commands.swap(true, Ordering::AcqRel) {
            let thread = if self.alone.load(Ordering::Relaxed) { &self.log_writer } else { &self.replica_thread };
            thread.notify_one();
        }
    }

    /// Waits for new commands, and takes the log writer's turn for them. Cancel-safe.
    pub(super) async fn take_commands(&self) {
        self.log_writer.notified().await;
        if self.commands.load(Ordering::Acquire) {
            self.take();
        }
    }

    /// Gives the core the report of a writer. Does nothing after the driver's end.
    pub(super) fn report(&self, report: Event) {
        if self.reports.blocking_send(report).is_ok() {
            self.take();
        }
    }

    fn take(&self) {
        self.wanted.swap(true, Ordering::AcqRel);
        self.take_wanted();
    }

    /// Takes the turns that writers have asked for. Each thread calls this after it unlocks.
    fn take_wanted(&self) {
        for taken in 0.. {
            // Either the asking thread sees the free lock, or the last holder sees the request.
            fence(Ordering::SeqCst);
            if !self.wanted.load(Ordering::Acquire) {
                return;
            }
            if taken == TURNS_IN_A_ROW {
                return self.replica_thread.notify_one();
            }
            let Ok(mut driver) = self.driver.try_lock() else { return };
            let Some(driver) = driver.as_mut() else { return };
            self.turn(driver);
        }
    }

    fn turn(&self, driver: &mut Driver) {
        self.wanted.swap(false, Ordering::AcqRel);
        driver.take_reports();
        let gathered_until = driver.gathers_until;
        if gathered_until.is_none_or(|until| until <= Instant::now()) && self.commands.swap(false, Ordering::AcqRel) {
            let are_all_taken = driver.take_commands();
            if driver.gathers_until.is_some() {
                self.commands.store(true, Ordering::Release);
                if gathered_until.is_none() {
                    // That thread has the timer.
                    self.replica_thread.notify_one();
                }
            } else if !are_all_taken {
                self.command_queued();
            }
        }
        driver.act();
        if driver.end.is_some() {
            self.replica_thread.notify_one();
        }
    }
}

/// The channels that wake the replica thread.
pub(super) struct Inputs {
    pub(super) peers: Receiver<Event>,
    pub(super) reads: Receiver<ReadRequest>,
    pub(super) handovers: Receiver<HandoverRequest>,
    pub(super) snapshots: Receiver<SnapshotEvent>,
}

/// Takes the turns of the replica thread. Dropping it drops the driver, which ends the writers.
pub(super) struct ReplicaTask {
    turns: Arc<Turns>,
    inputs: Inputs,
    /// [`Driver::gathers_until`], as of this thread's last turn.
    gathers_until: Option<Instant>,
}

impl ReplicaTask {
    pub(super) fn new(turns: Arc<Turns>, driver: Driver, inputs: Inputs) -> Self {
        turns.alone.store(driver.shared.members.is_alone(), Ordering::Relaxed);
        *turns.driver.lock().unwrap_or_else(PoisonError::into_inner) = Some(driver);
        Self { turns, inputs, gathers_until: None }
    }

    /// Runs until the node has stopped and all accepted commands are done, or until it is killed.
    pub(super) async fn run(mut self, tick: Duration) -> Result<(), FatalError> {
        // Missed ticks are skipped. Otherwise, a leader would step down after a short pause of its
        // process.
        let mut tick = interval(tick);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut input = None;
        loop {
            if let Some(end) = self.turn(input) {
                return end;
            }
            self.turns.take_wanted();
            let gathered = OptionFuture::from(self.gathers_until.map(|until| sleep_until(until.into())));
            input = after_other_tasks(async {
                tokio::select! {
                    Some(()) = gathered => None,
                    Some(event) = self.inputs.peers.recv() => Some(Input::Peer(event)),
                    Some(event) = self.inputs.snapshots.recv() => Some(Input::Snapshot(Box::new(event))),
                    Some(read) = self.inputs.reads.recv() => Some(Input::Read(read)),
                    Some(handover) = self.inputs.handovers.recv() => Some(Input::Handover(handover)),
                    _ = tick.tick() => Some(Input::Tick),
                    () = self.turns.replica_thread.notified() => None,
                }
            })
            .await;
        }
    }

    /// Returns the driver's result if it has ended.
    fn turn(&mut self, first: Option<Input>) -> Option<Result<(), FatalError>> {
        // The supervisor of a thread that has panicked reports the failure.
        let mut locked = self.turns.driver.lock();
        let Ok(Some(driver)) = locked.as_deref_mut() else { return Some(Ok(())) };
        if matches!(first, Some(Input::Tick)) {
            self.turns.alone.store(driver.shared.members.is_alone(), Ordering::Relaxed);
        }
        let peers = (0..MAX_TAKEN).map_while(|_| self.inputs.peers.try_recv().ok()).map(Input::Peer);
        let reads = (0..MAX_TAKEN).map_while(|_| self.inputs.reads.try_recv().ok()).map(Input::Read);
        driver.handle(first.into_iter().chain(peers).chain(reads));
        self.turns.turn(driver);
        self.gathers_until = driver.gathers_until;
        driver.end.as_mut().map(|end| std::mem::replace(end, Ok(())))
    }
}

impl Drop for ReplicaTask {
    fn drop(&mut self) {
        *self.turns.driver.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Awaits `next`, and yields if it is ready at once. So the transport also runs under load, when
/// there is always another event. Yielding each time would cost a system call.
async fn after_other_tasks<T>(next: impl Future<Output = T>) -> T {
    let mut next = pin!(next);
    let mut waited = false;
    let value = poll_fn(|context| {
        let poll = next.as_mut().poll(context);
        waited |= poll.is_pending();
        poll
    })
    .await;
    if !waited {
        yield_now().await;
    }
    value
}
