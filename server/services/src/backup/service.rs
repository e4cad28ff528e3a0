//! Writes the backups of a running node: on the schedule, and when the operator asks. Keeps their
//! journal up to date in between.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use rove_core::backup::{Memory, Standing, due_ms};
use rove_server_node::engine::Node;
use rove_server_node::interconnect::{Interconnect, Pipe};
use rove_server_node::storage::access_changes::AccessChanges;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio_util::sync::CancellationToken;

use super::journal::{JournalState, JournalWriter};
use super::repository::Repository;
use super::source::Source;
use super::write::{Request, back_up};
use super::{BackupError, BackupStatus, Claimant, Progress, Remembered, RetryPolicy, Summary, cutters};
use crate::cluster::Nodes;
use crate::config::{BackupSection, Config};
use crate::media::Media;

/// The longest wait before the schedule is looked at again. The wall clock may jump.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// The interval of checks whether the node is ready for a backup that is due, and of looks at what
/// the other nodes remember.
const READY_EVERY: Duration = Duration::from_secs(1);
/// How long a node that stops waits for its backup. One that makes progress ends within a chunk.
const END_WITHIN: Duration = Duration::from_secs(10);
/// How long a node that stops tries to write its last revocations.
const LAST_ENTRY_WITHIN: Duration = Duration::from_secs(3);
/// Limit of a problem's text. Nodes exchange their problems every second.
const PROBLEM_CHARS: usize = 400;
/// Limit of the backups of other nodes that this one cuts for at a time, and of those that wait.
/// Usually a cluster has one owner.
const OWNERS: usize = 4;

/// The backups of this node. At most one is written at a time.
pub struct Backups {
    node: Node,
    media: Media,
    transport: Option<Interconnect>,
    /// The streams of other owners. [`Backups::watch`] takes the receiver.
    owners: (mpsc::Sender<Pipe>, Mutex<Option<mpsc::Receiver<Pipe>>>),
    data_dir: PathBuf,
    memory: Remembered,
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    config: Arc<Config>,
    status: BackupStatus,
    journal: JournalState,
    /// Ends the writer of the journal.
    ends_journal: CancellationToken,
    /// The next backup that the operator waits for. Equal requests share it.
    waiting: Option<Request>,
}

/// What the schedule knows about a repository.
struct Schedule {
    section: BackupSection,
    last_ms: u64,
    failed_ms: Option<u64>,
}

impl Backups {
    pub fn new(node: Node, media: Media, transport: Option<Interconnect>, config: &Config) -> Arc<Self> {
        let state = State {
            config: Arc::new(config.clone()),
            status: BackupStatus::default(),
            journal: JournalState::Behind,
            ends_journal: CancellationToken::new(),
            waiting: None,
        };
        let data_dir = config.data_dir.clone();
        let memory = Remembered::read(&config.data_dir);
        let (sender, receiver) = mpsc::channel(OWNERS);
        let owners = (sender, Mutex::new(Some(receiver)));
        let state = Mutex::new(state);
        Arc::new(Self { node, media, transport, owners, data_dir, memory, state, changed: Notify::new() })
    }

    /// Cuts partitions for the backup of another node. If too many wait, that node asks another.
    pub fn cut_for(&self, owner: Pipe) {
        _ = self.owners.0.try_send(owner);
    }

    async fn serve_owners(self: &Arc<Self>, stop: &CancellationToken) {
        let Some(mut owners) = self.owners.1.lock().take() else { return };
        let owners = futures::stream::poll_fn(|context| owners.poll_recv(context)).take_until(stop.cancelled());
        let serve = |pipe| {
            let this = self.clone();
            let until = stop.clone();
            let runtime = Handle::current();
            let served = blocking(stop, move || {
                cutters::serve(&this.source(runtime, &until), this.node.stores(), pipe);
                Ok(())
            });
            async { _ = served.await }
        };
        owners.for_each_concurrent(OWNERS, serve).await;
    }

    fn source<'a>(&'a self, runtime: Handle, stop: &'a CancellationToken) -> Source<'a> {
        Source::Running { node: &self.node, media: &self.media, transport: self.transport.as_ref(), runtime, stop }
    }

    /// Uses this configuration from the next backup on.
    pub fn configure(&self, config: &Config) {
        let mut state = self.state.lock();
        if state.config.own_backup().ok() != config.own_backup().ok() {
            state.ends_journal.cancel();
            state.journal = JournalState::Behind;
        }
        state.config = Arc::new(Config { data_dir: self.data_dir.clone(), ..config.clone() });
        self.changed.notify_one();
    }

    /// Returns the status, or the reason why this node writes no backups.
    pub fn status(&self) -> Result<BackupStatus, String> {
        let state = self.state.lock();
        let section = state.config.own_backup()?;
        let has_no_changes = self.node.stores().access_changes().into_iter().all(AccessChanges::is_empty);
        Ok(BackupStatus {
            url: section.url.clone(),
            every_s: section.every_s,
            is_journal_current: state.journal == JournalState::Current && has_no_changes,
            journal_error: if let JournalState::Failed(error) = &state.journal { Some(error.clone()) } else { None },
            ..state.status.clone()
        })
    }

    /// Returns the problems for `cluster status` of all nodes. Each continues a sentence that
    /// begins with "node 3".
    pub fn problems(&self) -> Vec<String> {
        let warnings = self.status().map(|status| status.warnings()).unwrap_or_default();
        warnings.iter().map(|warning| format!("reports: {warning:.PROBLEM_CHARS$}")).collect()
    }

    pub fn memory(&self) -> Memory {
        self.memory.get()
    }

    /// Returns the warnings about backups that have stopped, on any node.
    pub fn stopped(&self) -> Vec<String> {
        self.memory.stopped(self.node.now_ms()).into_iter().map(|(what, action)| format!("{what}: {action}")).collect()
    }

    /// Returns the node that has last begun to write backups.
    pub fn writer(&self) -> Option<rove_protocol::ids::NodeId> {
        let known = self.memory.get();
        let writers = known.writers.iter().filter(|(_, writer)| writer.standing == Standing::Writes);
        writers.max_by_key(|(_, writer)| writer.since_ms).map(|(node, _)| *node)
    }

    /// Returns a warning if every node that writes backups is down or removed.
    pub fn without_journal(&self, is_up: impl Fn(rove_protocol::ids::NodeId) -> bool) -> Option<String> {
        let known = self.memory.get();
        let writers = known.writers.iter().filter(|(_, writer)| writer.standing == Standing::Writes);
        let writers: Vec<_> = writers.map(|(node, _)| *node).collect();
        if writers.iter().copied().any(is_up) {
            return None;
        }
        let node = writers.first()?;
        Some(format!(
            "node {node} writes the backups and is down or removed, so a restore would undo new revocations: start \
             it, or run `rove-server backup init` on another node"
        ))
    }

    /// Stops expecting the backups that have stopped, and those of this node.
    pub async fn switch_off(self: Arc<Self>) -> Result<(), String> {
        if self.section().is_some() {
            return Err("this node has [backup]: remove the table, run `rove-server reload`, and try again".to_owned());
        }
        let switched = blocking(&CancellationToken::new(), move || {
            let known = self.memory.get();
            let stopped: Vec<_> = known.stopped(self.node.now_ms()).map(|(node, _)| node).collect();
            let ended = known.writers.iter().filter(|(node, writer)| {
                **node == self.node.id() || writer.standing == Standing::Restored || stopped.contains(node)
            });
            let switch = |memory: &mut Memory| {
                ended.for_each(|(node, _)| memory.change(*node, |writer| writer.standing = Standing::Off));
            };
            self.memory.change(switch).map_err(BackupError::Memory)
        })
        .await;
        switched.map_err(|error| error.to_string())
    }

    fn section(&self) -> Option<BackupSection> {
        self.state.lock().config.own_backup().ok().cloned()
    }

    /// Asks for a backup that begins after this call. It has ended when `finished` in the status
    /// has reached the returned `requested`.
    pub fn request(&self, request: Request) -> Result<BackupStatus, String> {
        {
            let mut state = self.state.lock();
            state.config.own_backup()?;
            if *state.waiting.get_or_insert(request) != request {
                return Err("a backup with other options waits for its turn; try again after it".to_owned());
            }
            state.status.requested += 1;
            if request.repair {
                self.node.state().access_changes().of_everything();
            }
        }
        self.changed.notify_one();
        self.status()
    }

    /// Runs until `stop` is cancelled.
    pub async fn watch(self: Arc<Self>, nodes: Arc<Nodes>, stop: CancellationToken) {
        let this = self.clone();
        let until = stop.clone();
        nodes.set_store_backups(move |others| this.clone().remember(others, until.clone()).boxed());
        let remembering = async {
            loop {
                self.clone().remember(nodes.backups(), stop.clone()).await;
                tokio::time::sleep(READY_EVERY).await;
            }
        };
        tokio::join!(
            self.follow_schedule(&nodes, &stop),
            self.answer_questions(&stop),
            self.keep_journal(&stop),
            self.serve_owners(&stop),
            stop.run_until_cancelled(remembering)
        );
    }

    /// Adds what the other nodes remember, and notices that this node has lost its `[backup]`.
    async fn remember(self: Arc<Self>, others: Vec<Memory>, stop: CancellationToken) {
        let this = self.clone();
        let id = self.node.id();
        let stored = blocking(&stop, move || {
            let update = |memory: &mut Memory| {
                for theirs in &others {
                    memory.merge(theirs);
                }
                if memory.writers.get(&id).is_some_and(|own| own.standing == Standing::Writes) {
                    memory.change(id, |own| match this.section() {
                        Some(section) => own.every_s = section.every_s,
                        None => own.standing = Standing::Ended,
                    });
                }
            };
            this.memory.change(update).map_err(BackupError::Memory)
        });
        if let Err(error) = stored.await {
            tracing::debug!(%error, "the memory of the backups is stored later");
        }
        let stopped = self.stopped();
        if self.node.stats().backup_stopped.set((!stopped.is_empty()).into()) == 0 {
            for warning in stopped {
                tracing::warn!("{warning}");
            }
        }
    }

    /// Tells other machines that the repository of this node has a running owner.
    async fn answer_questions(self: &Arc<Self>, stop: &CancellationToken) {
        loop {
            if let Some(section) = self.section() {
                let this = self.clone();
                let retry_policy = RetryPolicy::short(stop.clone());
                // The backups themselves report the errors of the store.
                _ = blocking(stop, move || {
                    let repository = Repository::unchecked(&section, retry_policy)?;
                    let claimant = Claimant::new(&section, &this.data_dir, &this.memory);
                    claimant.keep_answering(&repository, || this.section().as_ref() == Some(&section))
                })
                .await;
            }
            if stop.run_until_cancelled(tokio::time::sleep(READY_EVERY)).await.is_none() {
                return;
            }
        }
    }

    async fn keep_journal(self: &Arc<Self>, stop: &CancellationToken) {
        loop {
            let ends = stop.child_token();
            self.state.lock().ends_journal = ends.clone();
            match self.section() {
                Some(section) => self.write_journal(section, ends).await,
                None => self.node.stores().access_changes().into_iter().for_each(AccessChanges::stop),
            }
            if stop.run_until_cancelled(tokio::time::sleep(READY_EVERY)).await.is_none() {
                return;
            }
        }
    }

    /// Writes the journal until `ends` is cancelled, or the repository has to be opened again.
    async fn write_journal(self: &Arc<Self>, section: BackupSection, ends: CancellationToken) {
        let report = {
            let this = self.clone();
            let ends = ends.clone();
            move |new: JournalState| {
                let mut state = this.state.lock();
                if ends.is_cancelled() {
                    return;
                }
                if let JournalState::Failed(error) = &new
                    && !matches!(state.journal, JournalState::Failed(_))
                {
                    tracing::warn!(%error, "revocations do not reach the backups");
                }
                state.journal = new;
            }
        };
        let requests = CancellationToken::new();
        let told = report.clone();
        let retry_policy = RetryPolicy::long(requests.clone(), move |why| told(JournalState::Failed(why.to_owned())));
        let this = self.clone();
        let until = ends.clone();
        let runtime = Handle::current();
        let writing = blocking(&ends, move || {
            let repository = Repository::unchecked(&section, retry_policy)
                .inspect_err(|error| report(JournalState::Failed(error.to_string())))?;
            let claimant = Claimant::new(&section, &this.data_dir, &this.memory);
            let source = this.source(runtime, &until);
            JournalWriter { repository: &repository, claimant, node: &this.node, source: &source, report: &report }
                .run();
            Ok(())
        });
        let giving_up = async {
            ends.cancelled().await;
            tokio::time::sleep(LAST_ENTRY_WITHIN).await;
            requests.cancel();
            std::future::pending::<()>().await;
        };
        tokio::select! {
            _ = writing => {}
            () = giving_up => {}
        }
    }

    async fn follow_schedule(self: &Arc<Self>, nodes: &Nodes, stop: &CancellationToken) {
        // A node with a new disk learns from the others that the repository is its own.
        if self.section().is_some() && self.memory.get().writers.is_empty() {
            stop.run_until_cancelled(nodes.seen_afresh()).await;
            self.clone().remember(nodes.backups(), stop.clone()).await;
        }
        let mut known: Option<Schedule> = None;
        while !stop.is_cancelled() {
            let (config, request, number) = {
                let mut state = self.state.lock();
                (state.config.clone(), state.waiting.take(), state.status.requested)
            };
            let section = config.own_backup().ok();
            self.node.stats().backup_interval_seconds.set(section.map_or(0, |section| section.every_s));
            if known.as_ref().map(|schedule| &schedule.section) != section {
                known = self.inspect(section, stop).await;
                stop.run_until_cancelled(nodes.share_notes()).await;
            }
            let mut wait = LOOK_EVERY;
            if let Some(schedule) = &mut known {
                let every_ms = schedule.section.every_s * 1_000;
                let now = self.node.now_ms();
                let left = due_ms(schedule.last_ms, schedule.failed_ms, every_ms, now).saturating_sub(now);
                if request.is_some() || (left == 0 && self.node.is_ready()) {
                    let result = self.run(config, &schedule.section, request.unwrap_or_default(), stop).await;
                    // The next writer must know this turn, also if this node is lost at once.
                    stop.run_until_cancelled(nodes.share_notes()).await;
                    self.ended(schedule, result, number);
                    continue;
                }
                wait = if left == 0 { READY_EVERY } else { wait.min(Duration::from_millis(left)) };
            }
            _ = stop.run_until_cancelled(tokio::time::timeout(wait, self.changed.notified())).await;
        }
    }

    /// Reads the time of the newest backup from the repository.
    async fn inspect(self: &Arc<Self>, section: Option<&BackupSection>, stop: &CancellationToken) -> Option<Schedule> {
        self.set_newest(None);
        let section = section?.clone();
        let this = self.clone();
        let of = section.clone();
        let retry_policy = RetryPolicy::short(stop.clone());
        let found = blocking(stop, move || {
            let repository = Repository::of(&of, retry_policy)?;
            let claimant = Claimant::new(&of, &this.data_dir, &this.memory);
            let header = claimant.own_header(&repository)?;
            let since_ms = header.since_ms;
            let newest_ms = repository.listed()?.last().map(|newest| newest.time_ms);
            this.memory.set_up(&of, since_ms, newest_ms.unwrap_or(0)).map_err(BackupError::Memory)?;
            Ok((since_ms, newest_ms, claimant.is_elsewhere(&header)))
        });
        let found = found.await;
        self.state.lock().status.error = found.as_ref().err().map(ToString::to_string);
        Some(match found {
            Ok((since_ms, newest_ms, has_moved)) => {
                self.set_newest(newest_ms);
                // On another machine, the journal waits for the first backup.
                let last_ms = if has_moved { 0 } else { newest_ms.unwrap_or(0).max(since_ms) };
                Schedule { section, last_ms, failed_ms: None }
            }
            Err(error) => {
                tracing::error!(%error, "the backups cannot be read");
                Schedule { section, last_ms: 0, failed_ms: Some(self.node.now_ms()) }
            }
        })
    }

    async fn run(
        self: &Arc<Self>,
        config: Arc<Config>,
        section: &BackupSection,
        request: Request,
        stop: &CancellationToken,
    ) -> Result<Summary, BackupError> {
        let this = self.clone();
        let section = section.clone();
        let stop = stop.clone();
        let runtime = Handle::current();
        self.state.lock().status.running =
            Some(Progress { step: "listing the objects".to_owned(), ..Progress::default() });
        let told = self.clone();
        let retry_policy = RetryPolicy::long(stop.clone(), move |why| {
            if let Some(progress) = &mut told.state.lock().status.running {
                progress.step = format!("waiting for the store ({why:.PROBLEM_CHARS$})");
            }
        });
        blocking(&stop.clone(), move || {
            let repository = Repository::of(&section, retry_policy)?;
            let source = this.source(runtime, &stop);
            let mut report = |progress: &Progress| this.state.lock().status.running = Some(progress.clone());
            back_up(&repository, (&config, &section, &this.memory), (&source, this.node.stores()), request, &mut report)
        })
        .await
    }

    /// Records the result of a backup, which answers all requests up to `number`.
    fn ended(&self, schedule: &mut Schedule, result: Result<Summary, BackupError>, number: u64) {
        schedule.failed_ms = result.is_err().then(|| self.node.now_ms());
        match &result {
            Ok(summary) => {
                tracing::info!(%summary, "a backup was written");
                for warning in summary.warnings() {
                    tracing::warn!("{warning}");
                }
                self.node.stats().backup_full_reads.inc_by(summary.full_read.into());
                schedule.last_ms = summary.time_ms;
                self.set_newest(Some(summary.time_ms));
            }
            Err(BackupError::Stopped) => {}
            Err(error) => tracing::error!(%error, "the backup has failed"),
        }
        let status = &mut self.state.lock().status;
        (status.running, status.finished) = (None, number);
        (status.error, status.last) = (result.as_ref().err().map(ToString::to_string), result.ok());
    }

    fn set_newest(&self, time_ms: Option<u64>) {
        self.node.stats().backup_last_success.set(time_ms.unwrap_or(0) / 1_000);
        self.state.lock().status.newest_ms = time_ms;
    }
}

/// Runs work on a thread. After `stop`, it has a moment to end: a dead file server may hold it.
async fn blocking<T: Send + 'static>(
    stop: &CancellationToken,
    work: impl FnOnce() -> Result<T, BackupError> + Send + 'static,
) -> Result<T, BackupError> {
    let given_up = async {
        stop.cancelled().await;
        tokio::time::sleep(END_WITHIN).await;
    };
    tokio::select! {
        done = tokio::task::spawn_blocking(work) => done.map_err(BackupError::unreadable)?,
        () = given_up => Err(BackupError::Stopped),
    }
}
