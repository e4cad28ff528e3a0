//! Runs reads of the state and of the directory on their own threads, so that a slow disk never
//! delays the edge's runtime.
//!
//! Accounts take turns. Authentication, the operator and the node itself have a queue of their own.
//!
//! A post makes the inboxes of all online members read nearly the same rows. These *shared* reads
//! wait in a third queue. A thread takes many of them at once, and runs them on one snapshot.
//!
//! A thin replica reads history from other nodes. So its node has more threads, and a shared read
//! fails instead of making the others wait.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded, select};
use parking_lot::Mutex;
use rove_core::cluster::health::Part;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::DirectoryRead;
use rove_core::inbox::SharedRows;
use rove_core::node::Event;
use rove_core::thin::Chunk;
use rove_protocol::ids::{AccountId, PartitionId};
use rusqlite::Connection;
use tokio::sync::oneshot;

use super::error::{CallError, FatalError, StartError};
use super::stats::NodeStats;
use super::supervisor::{Stage, Supervisor};
use super::turns::Turns;
use super::vitals::watched;
use crate::limits::table::{READS, READS_PER_ACCOUNT};
use crate::limits::{Limit, Refusals, Rotation};
use crate::storage::directory::{DirectoryReader, DirectoryRows};
use crate::storage::state::{StateDb, StateSnapshot};

type Job = Box<dyn FnOnce(&StateDb, &DirectoryRows<Box<Connection>>) + Send>;

/// Limit of shared reads that wait. An inbox has one at a time, so this is for more sessions than
/// one post reaches in a second.
const SHARED_READS: usize = 65_536;
/// Shared reads on one snapshot: about a millisecond, after which other reads get a turn.
const TOGETHER: usize = 256;

/// Further threads of a node with thin replicas. They mostly wait: at a round trip of 1 ms, they
/// read 16,000 times a second.
const WAITING_THREADS: usize = 16;

const STOPPING: CallError = CallError::NotProposed(super::ProposeError::Stopping);

type SharedJob = Box<dyn FnOnce(&SharedRows<StateSnapshot<'_>>) + Send>;

struct SharedJobs {
    waiting: VecDeque<SharedJob>,
    /// Turns that wait in `wake`, or that a thread serves. At least one while a job waits.
    turns: usize,
    wake: Sender<()>,
}

impl SharedJobs {
    /// Wakes a thread only if the others have enough to do: a wake-up costs more than a read.
    fn ask_for_turn(&mut self) {
        if self.waiting.len() > self.turns * TOGETHER && self.wake.try_send(()).is_ok() {
            self.turns += 1;
        }
    }
}

struct ReadContext {
    state: Arc<StateDb>,
    directory: DirectoryReader,
}

/// The account for which a handle of the node reads.
#[derive(Clone)]
pub(super) struct Reader {
    pub(super) account: AccountId,
    pub(super) refusals: Arc<Refusals>,
}

type AccountJobs = Mutex<Rotation<AccountId, Job>>;

pub(super) struct ReadPool {
    jobs: Sender<Job>,
    /// Gets one message for each job in `of_accounts`.
    turns: Sender<()>,
    /// The threads own the jobs, so callers learn when the node has stopped.
    of_accounts: Weak<AccountJobs>,
    shared: Weak<Mutex<SharedJobs>>,
}

#[derive(Clone)]
struct Queues {
    jobs: Receiver<Job>,
    turns: Receiver<()>,
    of_accounts: Arc<AccountJobs>,
    shared_turns: Receiver<()>,
    shared: Arc<Mutex<SharedJobs>>,
    has_grown: Arc<AtomicBool>,
}

/// Starts a thread for each reader of the directory. The threads serve reads until the node has
/// stopped.
pub(super) fn start(
    supervisor: &mut Supervisor,
    state: &Arc<StateDb>,
    directories: Vec<DirectoryReader>,
    stats: &Arc<NodeStats>,
) -> Result<ReadPool, StartError> {
    let (jobs, next_job) = bounded(READS);
    let (turns, next_turn) = bounded(READS);
    let (wake, shared_turns) = bounded(directories.len().max(1));
    let shared = Arc::new(Mutex::new(SharedJobs { waiting: VecDeque::new(), turns: 0, wake }));
    let (of_accounts, has_grown) = Default::default();
    let queue = Queues { jobs: next_job, turns: next_turn, of_accounts, shared_turns, shared, has_grown };
    for directory in directories {
        let mut context = ReadContext { state: Arc::clone(state), directory };
        let queue = queue.clone();
        let end = supervisor.end();
        let stats = Arc::clone(stats);
        supervisor.spawn(Stage::Helper, "read", move || run(&queue, &end, &mut context, &stats))?;
    }
    Ok(ReadPool { jobs, turns, of_accounts: Arc::downgrade(&queue.of_accounts), shared: Arc::downgrade(&queue.shared) })
}

fn run(queue: &Queues, end: &Receiver<()>, context: &mut ReadContext, stats: &NodeStats) -> Result<(), FatalError> {
    stats.threads.add(Part::Reads);
    loop {
        if context.state.has_thin() && !queue.has_grown.swap(true, Ordering::AcqRel) {
            return grow(queue, end, context, stats);
        }
        let job = select! {
            recv(queue.jobs) -> job => job.ok(),
            recv(queue.turns) -> _ => queue.of_accounts.lock().pop(),
            recv(queue.shared_turns) -> _ => {
                watched(|| run_shared(&queue.shared, &context.state, stats));
                continue;
            }
            // No value is ever sent. The channel disconnects when the node has stopped.
            recv(end) -> _ => return Ok(()),
        };
        let Some(job) = job else { return Ok(()) };
        watched(|| context.directory.rows().map(|rows| job(&context.state, rows)))
            .map_err(|error| FatalError::Apply { partition: DIRECTORY, message: error.to_string() })?;
        stats.reads_done.inc();
        stats.reads_queued.dec();
    }
}

/// Signals a channel when its thread ends, also by a panic.
struct Ended(Sender<()>);

impl Drop for Ended {
    fn drop(&mut self) {
        _ = self.0.try_send(());
    }
}

/// Runs more threads in the place of this one. The first that ends ends them all.
fn grow(queue: &Queues, end: &Receiver<()>, context: &ReadContext, stats: &NodeStats) -> Result<(), FatalError> {
    let failed = |message| FatalError::Apply { partition: DIRECTORY, message };
    let (ended, first) = bounded(1);
    let (running, stop) = bounded::<()>(0);
    thread::scope(|scope| {
        // Dropped before the scope waits for the threads, also after an error.
        let running = running;
        let mut threads = Vec::new();
        for _ in 0..=WAITING_THREADS {
            let directory = context.directory.another().map_err(|error| failed(error.to_string()))?;
            let mut context = ReadContext { state: Arc::clone(&context.state), directory };
            let stop = &stop;
            let ended = Ended(ended.clone());
            let thread = thread::Builder::new().name("read".to_owned()).spawn_scoped(scope, move || {
                let _ended = ended;
                run(queue, stop, &mut context, stats)
            });
            threads.push(thread.map_err(|error| failed(error.to_string()))?);
        }
        select! {
            recv(end) -> _ => {}
            recv(first) -> _ => {}
        }
        drop(running);
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Fetches the chunks of filling replicas on the threads of the pool.
pub(super) struct Fetcher {
    jobs: Sender<Job>,
    /// Weak, because the turns own the driver, which owns this.
    turns: Weak<Turns>,
    stats: Arc<NodeStats>,
}

impl Fetcher {
    /// Does nothing if the queue is full. The core asks again.
    pub(super) fn fetch(&self, partition: PartitionId) {
        let turns = Weak::clone(&self.turns);
        let job: Job = Box::new(move |state, _| {
            let chunk = Chunk::fetch(state, state.history(), partition).unwrap_or_else(|error| {
                tracing::debug!(%partition, %error, "the filling of a replica has to wait");
                None
            });
            if let Some(turns) = turns.upgrade() {
                turns.report(Event::Chunk { partition, chunk });
            }
        });
        self.stats.reads_queued.inc();
        if self.jobs.try_send(job).is_err() {
            self.stats.reads_queued.dec();
        }
    }
}

fn run_shared(shared: &Mutex<SharedJobs>, state: &StateDb, stats: &NodeStats) {
    let jobs: Vec<SharedJob> = {
        let waiting = &mut shared.lock().waiting;
        let count = waiting.len().min(TOGETHER);
        waiting.drain(..count).collect()
    };
    // Not earlier: each job must see what was written before it was queued.
    let rows = SharedRows::new(state.snapshot().without_waiting());
    for job in jobs {
        job(&rows);
        stats.reads_done.inc();
        stats.reads_queued.dec();
    }
    let mut shared = shared.lock();
    shared.turns -= 1;
    shared.ask_for_turn();
}

impl ReadPool {
    pub(super) fn fetcher(&self, turns: &Arc<Turns>, stats: &Arc<NodeStats>) -> Fetcher {
        Fetcher { jobs: self.jobs.clone(), turns: Arc::downgrade(turns), stats: Arc::clone(stats) }
    }

    pub(super) async fn shared<T: Send + 'static>(
        &self,
        stats: &NodeStats,
        f: impl FnOnce(&SharedRows<StateSnapshot<'_>>) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let (sender, receiver) = oneshot::channel();
        let job: SharedJob = Box::new(move |rows| {
            if !sender.is_closed() {
                let _ = sender.send(f(rows));
            }
        });
        self.queue_shared(stats, job)?;
        receiver.await.map_err(|_| CallError::Unknown)
    }

    fn queue_shared(&self, stats: &NodeStats, job: SharedJob) -> Result<(), CallError> {
        let shared = self.shared.upgrade().ok_or(STOPPING)?;
        let mut shared = shared.lock();
        if shared.waiting.len() >= SHARED_READS {
            return Err(CallError::ReadsBusy);
        }
        stats.reads_queued.inc();
        shared.waiting.push_back(job);
        shared.ask_for_turn();
        Ok(())
    }

    pub(super) async fn run<T: Send + 'static>(
        &self,
        stats: &NodeStats,
        reader: Option<&Reader>,
        f: impl FnOnce(&StateDb, &dyn DirectoryRead) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let (sender, receiver) = oneshot::channel();
        let job: Job = Box::new(move |state, rows| {
            // Skips the read if the caller has gone.
            if !sender.is_closed() {
                let _ = sender.send(f(state, rows));
            }
        });
        stats.reads_queued.inc();
        if let Err(error) = self.queue(reader, job) {
            stats.reads_queued.dec();
            return Err(error);
        }
        receiver.await.map_err(|_| CallError::Unknown)
    }

    fn queue(&self, reader: Option<&Reader>, job: Job) -> Result<(), CallError> {
        let Some(Reader { account, refusals }) = reader else {
            return self
                .jobs
                .try_send(job)
                .map_err(|error| if error.is_full() { CallError::ReadsBusy } else { STOPPING });
        };
        let jobs = self.of_accounts.upgrade().ok_or(STOPPING)?;
        let mut jobs = jobs.lock();
        if jobs.count_of(*account) >= READS_PER_ACCOUNT || self.turns.try_send(()).is_err() {
            refusals.count(Limit::Reads);
            return Err(CallError::ReadsBusy);
        }
        jobs.push(*account, job);
        Ok(())
    }
}
