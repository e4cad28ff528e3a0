//! Runs reads of the state and of the directory on their own threads, so that a slow disk never
//! delays the edge's runtime.
//!
//! Accounts take turns. Authentication, the operator and the node itself have a queue of their own.
//!
//! A post makes the inboxes of all online members read nearly the same rows. These *shared* reads
//! wait in a third queue. A thread takes many of them at once, and runs them on one snapshot.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use crossbeam_channel::{Receiver, Sender, bounded, select};
use parking_lot::Mutex;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::DirectoryRead;
use rove_core::inbox::SharedRows;
use rove_protocol::ids::AccountId;
use rusqlite::Connection;
use tokio::sync::oneshot;

use super::error::{CallError, FatalError, StartError};
use super::stats::NodeStats;
use super::supervisor::{Stage, Supervisor};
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
}

/// Starts a thread for each reader of the directory. The threads serve reads until the node has
/// stopped.
pub(super) fn start(
    supervisor: &mut Supervisor,
    state: &Arc<StateDb>,
    directories: Vec<DirectoryReader>,
    stats: &Arc<NodeStats>,
) -> Result<ReadPool, StartError> {
    let ((jobs, next_job), (turns, next_turn)) = (bounded(READS), bounded(READS));
    let (wake, shared_turns) = bounded(directories.len().max(1));
    let shared = Arc::new(Mutex::new(SharedJobs { waiting: VecDeque::new(), turns: 0, wake }));
    let queue = Queues { jobs: next_job, turns: next_turn, of_accounts: Arc::default(), shared_turns, shared };
    for directory in directories {
        let mut context = ReadContext { state: Arc::clone(state), directory };
        let (queue, end, stats) = (queue.clone(), supervisor.end(), Arc::clone(stats));
        supervisor.spawn(Stage::Helper, "read", move || run(&queue, &end, &mut context, &stats))?;
    }
    Ok(ReadPool { jobs, turns, of_accounts: Arc::downgrade(&queue.of_accounts), shared: Arc::downgrade(&queue.shared) })
}

fn run(queue: &Queues, end: &Receiver<()>, context: &mut ReadContext, stats: &NodeStats) -> Result<(), FatalError> {
    loop {
        let job = select! {
            recv(queue.jobs) -> job => job.ok(),
            recv(queue.turns) -> _ => queue.of_accounts.lock().pop(),
            recv(queue.shared_turns) -> _ => {
                run_shared(&queue.shared, &context.state, stats);
                continue;
            }
            // No value is ever sent. The channel disconnects when the node has stopped.
            recv(end) -> _ => return Ok(()),
        };
        let Some(job) = job else { return Ok(()) };
        let rows = context.directory.rows();
        let rows = rows.map_err(|error| FatalError::Apply { partition: DIRECTORY, message: error.to_string() })?;
        job(&context.state, rows);
        stats.reads_done.inc();
        stats.reads_queued.dec();
    }
}

fn run_shared(shared: &Mutex<SharedJobs>, state: &StateDb, stats: &NodeStats) {
    let jobs: Vec<SharedJob> = {
        let waiting = &mut shared.lock().waiting;
        let count = waiting.len().min(TOGETHER);
        waiting.drain(..count).collect()
    };
    // Not earlier: each job must see what was written before it was queued.
    let rows = SharedRows::new(state.snapshot());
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
