//! The handle through which the rest of the server uses the node.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};

use parking_lot::Mutex;
use rove_core::apply_version::ApplyVersions;
use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::placement::ShardMap;
use rove_core::directory::DirectoryRead;
use rove_core::directory::backends::HookRow;
use rove_core::inbox::SharedRows;
use rove_core::node::Event;
use rove_protocol::ids::{AccountId, ConversationId, NodeId, PartitionId};
use tokio::sync::mpsc::Sender;
use tokio::sync::{Notify, watch};

use super::clock::Clock;
use super::config::NodeConfig;
use super::crash_points::CrashPoints;
use super::dedicated_runtime::DedicatedRuntime;
use super::error::{CallError, FatalError, StartError};
use super::handover::HandoverRequest;
use super::linearizable::ReadRequest;
use super::listeners::Listeners;
use super::members::SharedMembers;
use super::peers::{NoPeers, inbox};
use super::proposals::admission::Admission;
use super::proposals::retention::Retention;
use super::proposals::tickets::TicketTable;
use super::read_pool::{ReadPool, Reader};
use super::sinks::Sinks;
use super::start::Opened;
use super::stats::{NodeStats, PartitionStats};
use super::supervisor::Supervisor;
use super::turns::Turns;
use super::vitals::SharedVitals;
use crate::limits::Refusals;
use crate::storage::damaged::{Damage, Store, StoreFiles};
use crate::storage::quarantine::Quarantine;
use crate::storage::runs::RunRecord;
use crate::storage::state::{StateDb, StateSnapshot};
use crate::storage::stores::Stores;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Phase {
    /// The node replays its log and elects leaders.
    Starting = 0,
    /// Every partition has caught up with the log found at start.
    Ready = 1,
    /// The node accepts no new commands.
    Stopping = 2,
}

/// The state that the node's threads and its handles share.
pub(super) struct Shared {
    pub(super) id: NodeId,
    pub(super) boot: u64,
    pub(super) partitions: u16,
    pub(super) shards: ShardMap,
    pub(super) queue_bytes: usize,
    /// One for each partition, the directory first.
    pub(super) admissions: Box<[Admission]>,
    pub(super) tickets: TicketTable,
    pub(super) stats: Arc<NodeStats>,
    pub(super) phase: AtomicU8,
    pub(super) phase_entered: Notify,
    /// Stop at once, without draining or flushing, as after a crash.
    pub(super) killed: AtomicBool,
    /// The status of each replica as of the last tick.
    pub(super) status: Mutex<Vec<PartitionStats>>,
    /// The leader of each partition, the directory first.
    pub(super) leaders: watch::Sender<Vec<Option<NodeId>>>,
    pub(super) members: SharedMembers,
    pub(super) applies: ApplyVersions,
    /// The apply version in force, as of the last directory entry applied here.
    pub(super) apply_version: watch::Sender<u16>,
    pub(super) policy: super::policy::SharedPolicy,
    pub(super) hooks: watch::Sender<Vec<HookRow>>,
    /// See [`Node::is_open`].
    pub(super) open: watch::Sender<bool>,
    /// See [`Node::revocations`].
    pub(super) revocations: AtomicU64,
    pub(super) lease: super::lease::SharedLease,
    /// See [`Event::DiskSpare`].
    pub(super) disk_spare: AtomicU64,
    /// The size of each partition's history, from partition 1 on. See [`Node::disk`].
    pub(super) history_bytes: Mutex<Vec<u64>>,
    pub(super) retention: Retention,
    pub(super) vitals: SharedVitals,
    /// Set when a purge has erased messages. The scrubber clears it.
    pub(super) purged: AtomicBool,
    pub(super) listeners: Listeners,
    pub(super) clock: Clock,
    pub(super) runs: Arc<RunRecord>,
    pub(super) quarantine: Quarantine,
    /// The stores, each with the damage that was found since the start.
    pub(super) stores: [(StoreFiles, Damage); 2],
    pub(super) crash_points: CrashPoints,
}

impl Shared {
    pub(super) fn phase(&self) -> Phase {
        match self.phase.load(Ordering::Acquire) {
            0 => Phase::Starting,
            1 => Phase::Ready,
            _ => Phase::Stopping,
        }
    }

    /// Returns the first damaged store, and the reason.
    pub(super) fn damage(&self) -> Option<(Store, &str)> {
        self.stores.iter().find_map(|(files, damage)| Some((files.store(), damage.reason()?)))
    }

    /// Returns the error if files of the state are damaged, and other nodes have copies of it.
    pub(super) fn damaged_state(&self) -> Option<FatalError> {
        if !self.members.have_copies() {
            return None;
        }
        let (store, reason) = self.damage()?;
        Some(FatalError::StateDamaged(store, reason.to_owned()))
    }

    /// Enters a phase. Does nothing if the node is in a later one.
    pub(super) fn enter(&self, phase: Phase) {
        self.phase.fetch_max(phase as u8, Ordering::AcqRel);
        self.phase_entered.notify_waiters();
    }
}

pub(super) struct Inner {
    pub(super) shared: Arc<Shared>,
    pub(super) turns: Arc<Turns>,
    pub(super) proposals: Sender<Event>,
    pub(super) linearizable: Sender<ReadRequest>,
    pub(super) handovers: Sender<HandoverRequest>,
    pub(super) reads: ReadPool,
    pub(super) stores: Stores,
    /// Declared last, so closed last: the data directory stays locked while any of its files is
    /// open.
    #[allow(dead_code, reason = "held only to keep the lock")]
    pub(super) lock: File,
}

/// A handle to the replicas of this node. Cheap to clone.
#[derive(Clone)]
pub struct Node(pub(super) Arc<Inner>, pub(super) Option<Reader>);

impl Node {
    /// Starts a node without a cluster: opens its data directory, recovers the replicas and starts
    /// the threads.
    ///
    /// Returns before the log is replayed: see [`Node::is_ready`]. Blocks on the disk, so call it
    /// before the runtime is busy. A node of a cluster is opened and started in two steps: see
    /// [`Opened`].
    pub fn start(config: NodeConfig, sinks: Sinks) -> Result<(Self, NodeRunner), StartError> {
        let (_, mail) = inbox();
        // The store id does not matter, since there are no peers.
        let alone = MemberMap::founded(&[(config.node_id, StoreId([0; 16]))].into(), config.partitions);
        let runtime = DedicatedRuntime::start("replicas", 1)?;
        let (node, mut runner) =
            Opened::open(config)?.alone()?.start(&alone, sinks, Arc::new(NoPeers), mail, runtime.handle())?;
        runner.runtime = Some(runtime);
        Ok((node, runner))
    }

    pub fn id(&self) -> NodeId {
        self.0.shared.id
    }

    /// Returns how many times this node was started with its data directory, this start included.
    pub fn boot(&self) -> u64 {
        self.0.shared.boot
    }

    /// Returns the runs of this node and of its peers.
    pub fn runs(&self) -> &RunRecord {
        &self.0.shared.runs
    }

    pub fn partitions(&self) -> u16 {
        self.0.shared.partitions
    }

    /// Returns the apply versions of this binary (decision "Closed apply").
    pub fn applies(&self) -> ApplyVersions {
        self.0.shared.applies
    }

    /// Returns the apply version in force, as of the last directory entry applied here.
    pub fn apply_version(&self) -> u16 {
        *self.0.shared.apply_version.borrow()
    }

    pub fn apply_version_changes(&self) -> watch::Receiver<u16> {
        self.0.shared.apply_version.subscribe()
    }

    /// Subscribes to the hooks of all backends, as of the last directory entry applied here.
    pub fn hooks(&self) -> watch::Receiver<Vec<HookRow>> {
        self.0.shared.hooks.subscribe()
    }

    pub fn shards(&self) -> &ShardMap {
        &self.0.shared.shards
    }

    pub fn partition_of(&self, conversation: ConversationId) -> PartitionId {
        self.0.shared.shards.of_conversation(conversation)
    }

    /// Returns a handle whose reads count for an account, so that they cannot crowd out others.
    #[must_use]
    pub fn for_account(&self, account: AccountId, refusals: Arc<Refusals>) -> Self {
        Self(Arc::clone(&self.0), Some(Reader { account, refusals }))
    }

    /// Runs a read of the conversation state on the read pool.
    pub async fn read<T: Send + 'static>(
        &self,
        f: impl FnOnce(&StateDb) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.read_both(move |state, _| f(state)).await
    }

    /// Runs a short read on a snapshot that it shares with other such reads.
    pub async fn read_shared<T: Send + 'static>(
        &self,
        f: impl FnOnce(&SharedRows<StateSnapshot<'_>>) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.0.reads.shared(&self.0.shared.stats, f).await
    }

    pub async fn read_directory<T: Send + 'static>(
        &self,
        f: impl FnOnce(&dyn DirectoryRead) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.read_both(move |_, directory| f(directory)).await
    }

    /// Reads the conversation state and the directory in one turn of the read pool.
    pub async fn read_both<T: Send + 'static>(
        &self,
        f: impl FnOnce(&StateDb, &dyn DirectoryRead) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.0.reads.run(&self.0.shared.stats, self.1.as_ref(), f).await
    }

    /// Returns the conversation state, for short reads on the caller's thread: a row or two that
    /// were just written and are in memory. All other reads use [`Node::read`].
    pub fn state(&self) -> &StateDb {
        &self.0.stores.state
    }

    /// Returns all stores, for a backup.
    pub fn stores(&self) -> &Stores {
        &self.0.stores
    }

    /// Returns whether every partition has caught up since the start and accepts commands. Each has
    /// a leader that this node reaches, or will soon elect one. The node must also be open.
    pub fn is_ready(&self) -> bool {
        self.has_started() && self.0.shared.admissions.iter().all(Admission::is_open)
    }

    /// Waits until every partition has caught up. Returns false if the node stops instead.
    pub async fn ready(&self) -> bool {
        loop {
            let entered = self.0.shared.phase_entered.notified();
            match self.0.shared.phase() {
                Phase::Starting => entered.await,
                Phase::Ready => return true,
                Phase::Stopping => return false,
            }
        }
    }

    /// Returns whether the log found at start is replayed.
    pub fn has_caught_up(&self) -> bool {
        self.0.shared.phase() == Phase::Ready
    }

    /// Returns whether the node has caught up and is open.
    pub fn has_started(&self) -> bool {
        self.has_caught_up() && self.is_open()
    }

    /// Returns false while the node [waits for the raise](rove_core::cluster::opening).
    pub fn is_open(&self) -> bool {
        *self.0.shared.open.borrow()
    }

    pub fn set_open(&self, open: bool) {
        self.0.shared.open.send_replace(open);
    }

    /// Waits until the node is open.
    pub async fn opened(&self) {
        // Cannot fail: this handle keeps the sender.
        _ = self.0.shared.open.subscribe().wait_for(|open| *open).await;
    }

    /// Returns whether the state of some partition was damaged and is being copied from another
    /// node. This node then votes, but must not serve clients: its state is incomplete.
    pub fn is_restoring(&self) -> bool {
        self.stats().partitions_restoring.inner().load(Ordering::Acquire) > 0
    }

    /// Returns whether the disk is almost full. Commands of clients are rejected then.
    pub fn is_disk_low(&self) -> bool {
        self.stats().disk_low.get() != 0
    }

    /// See [`Event::DiskSpare`].
    pub fn set_disk_spare(&self, bytes: u64) {
        self.0.shared.disk_spare.store(bytes, Ordering::Relaxed);
    }

    /// Returns whether this node's clock differs too much from the clocks of the other nodes. The
    /// node must not lead then.
    pub fn is_clock_far(&self) -> bool {
        self.stats().clock_far.get() != 0
    }

    /// Returns a counter that grows with each revocation since the start: after the directory has
    /// stored the revocation, and before a session is notified.
    ///
    /// A session reads the counter before it checks its device. If the counter is unchanged after
    /// the session is registered, the device need not be checked again.
    pub fn revocations(&self) -> u64 {
        self.0.shared.revocations.load(Ordering::Acquire)
    }

    /// Returns the time of the node, in milliseconds of the Unix epoch. As a leader, the node
    /// timestamps entries with it.
    pub fn now_ms(&self) -> u64 {
        self.0.shared.clock.now_ms()
    }

    pub fn clock(&self) -> &Clock {
        &self.0.shared.clock
    }

    /// Returns the partitions whose leader cannot be reached from this node. Their commands are
    /// rejected.
    pub fn unreachable(&self) -> Vec<PartitionId> {
        let admissions = self.0.shared.admissions.iter().zip(0..);
        admissions.filter(|(admission, _)| !admission.is_open()).map(|(_, partition)| PartitionId(partition)).collect()
    }

    pub fn leader(&self, partition: PartitionId) -> Option<NodeId> {
        self.0.shared.leaders.borrow().get(usize::from(partition.0)).copied().flatten()
    }

    /// Subscribes to the leader of each partition, the directory first.
    pub fn leaders(&self) -> watch::Receiver<Vec<Option<NodeId>>> {
        self.0.shared.leaders.subscribe()
    }

    /// Subscribes to new rows in the event table of a backend, in one partition or in all.
    pub fn listed_events(&self, backend: AccountId, partition: Option<PartitionId>) -> watch::Receiver<()> {
        self.0.shared.listeners.subscribe((backend, partition))
    }

    pub fn led(&self) -> Vec<PartitionId> {
        let leaders = self.0.shared.leaders.borrow();
        let led = leaders.iter().zip(0..).filter(|(leader, _)| **leader == Some(self.id()));
        led.map(|(_, partition)| PartitionId(partition)).collect()
    }

    /// Returns the status of each replica, the directory first, as of the last tick.
    pub fn partition_stats(&self) -> Vec<PartitionStats> {
        self.0.shared.status.lock().clone()
    }

    pub fn stats(&self) -> &NodeStats {
        &self.0.shared.stats
    }
}

/// Owns the node's threads.
///
/// The process's main function holds it, awaits [`NodeRunner::failed`] beside its own signals, and
/// ends with [`NodeRunner::stop`]. Dropping it stops the threads at once, without draining or
/// flushing, as a crash would.
pub struct NodeRunner {
    pub(super) node: Node,
    pub(super) supervisor: Supervisor,
    /// The runtime of a node without a cluster.
    pub(super) runtime: Option<DedicatedRuntime>,
}

impl NodeRunner {
    /// Waits until the node cannot continue, and returns the reason. The process must then end with
    /// an error.
    pub async fn failed(&mut self) -> FatalError {
        self.supervisor.failed().await
    }

    /// Stops gracefully: accepts no new commands, finishes the accepted ones, flushes the state,
    /// checkpoints the directory and syncs the log.
    pub async fn stop(self) -> Result<(), FatalError> {
        match tokio::task::spawn_blocking(move || self.stop_blocking()).await {
            Ok(result) => result,
            Err(panic) => Err(FatalError::Panicked { name: "stop", message: panic.to_string() }),
        }
    }

    /// Does the same as [`NodeRunner::stop`], for callers without a runtime.
    pub fn stop_blocking(mut self) -> Result<(), FatalError> {
        self.node.0.shared.enter(Phase::Stopping);
        let result = self.supervisor.join();
        self.node.0.shared.tickets.abandon_all();
        result
    }
}

impl Drop for NodeRunner {
    fn drop(&mut self) {
        let shared = &self.node.0.shared;
        shared.killed.store(true, Ordering::Release);
        shared.enter(Phase::Stopping);
        // No caller is left to receive the result.
        let _ = self.supervisor.join();
        shared.tickets.abandon_all();
    }
}
