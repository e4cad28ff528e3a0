//! Starts a node from its data directory.
//!
//! 1. [`Opened::open`] locks the directory, opens all stores and checks them.
//! 2. [`Opened::founders`] returns the nodes that the cluster was formed with.
//! 3. [`Opened::start`] recovers the replicas and starts the threads.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::time::Instant;

use crossbeam_channel::bounded;
use parking_lot::Mutex;
use rove_core::cluster::formation::{Boot, Record, founders};
use rove_core::cluster::life::Life;
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::{DirectoryError, DirectoryRead as _, OutboxRow};
use rove_core::node::{self as core, Found, GATES_AT_ONCE, LogRound, Now, ROUNDS};
use rove_core::raft::{ReplicaConfig, member_of};
use rove_core::thin::Holding;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, watch};

use super::clock::Clock;
use super::config::{MAX_PARTITIONS, NodeConfig};
use super::crash_points::CrashPoints;
use super::driver::{Driver, Waiting, Writers, room_for_reports};
use super::error::StartError;
use super::handle::{Inner, Node, NodeRunner, Phase, Shared};
use super::handover::HANDOVERS;
use super::layout::Layout;
use super::linearizable::READS;
use super::members::SharedMembers;
use super::peers::{PeerMail, Peers};
use super::proposals::admission::Admission;
use super::proposals::queue_limit::QueueLimit;
use super::proposals::retention::Retention;
use super::proposals::tickets::TicketTable;
use super::sinks::Sinks;
use super::snapshots::{self, Snapshots};
use super::stores::{LoadedDirectory, load_directory, load_state, open_store};
use super::supervisor::{Stage, Supervisor};
use super::turns::{Inputs, ReplicaTask, Turns};
use super::workers::directory_writer::DirectoryWriter;
use super::workers::flusher::Flusher;
use super::workers::machine::{Applier, SqlDirectory};
use super::workers::state_writer::{StateRound, StateWriter, Unreported};
use super::workers::{directory_checker, log_reader, log_writer, scrubber, watermark_writer};
use super::{history, raft_logger, read_pool};
use crate::storage::damaged::{Damage, Store, StoreFiles};
use crate::storage::directory::{DirectoryFiles, DirectoryReader};
use crate::storage::notes::{last_time, time_file};
use crate::storage::quarantine::Quarantine;
use crate::storage::raft_log::{Identity, RaftLog};
use crate::storage::runs::RunRecord;
use crate::storage::state::{StateDb, StateOptions};
use crate::storage::stores::Stores;
use crate::storage::watermark::{Synced, SyncedLogs, Watermark};

/// A node whose data directory is open and has passed all checks. No thread runs yet.
pub struct Opened {
    config: NodeConfig,
    lock: File,
    identity: Identity,
    log: RaftLog,
    watermark: Watermark,
    /// By partition, the directory first.
    synced: Vec<Synced>,
    state: StateDb,
    machines: Vec<Applier>,
    directory: SqlDirectory,
    files: DirectoryFiles,
    /// One for each thread of the read pool.
    readers: Vec<DirectoryReader>,
    /// The log and the state of each partition, the directory first.
    found: Vec<(PartitionId, Found)>,
}

impl Opened {
    /// Locks, opens and checks the data directory. Blocks on the disk.
    pub fn open(config: NodeConfig) -> Result<Self, StartError> {
        open(config)
    }

    /// Returns the identity in the data directory, with the number of this boot.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Returns the policy as of the last run.
    pub fn policy(&self) -> Result<rove_core::directory::policy::ClusterPolicy, StartError> {
        self.directory.rows().policy().map_err(|error| StartError::Directory(error.to_string()))
    }

    /// Returns the apply version in force, as of the last directory entry applied here.
    pub fn apply_version(&self) -> u16 {
        self.directory.apply_version()
    }

    /// Records the present run of a node in a cluster, before any other node learns of it. Returns
    /// the runs of the data directory.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn begin_run(&mut self, boot: Boot) -> Result<Arc<RunRecord>, StartError> {
        self.watermark.begin_run(boot)?;
        Ok(Arc::clone(self.watermark.runs()))
    }

    /// Checks that the node can run without a cluster: no Raft group on disk has another replica.
    pub fn alone(self) -> Result<Self, StartError> {
        let groups = self.found.iter().map(|(_, partition)| &partition.log.conf_state);
        let mut replicas = groups.flat_map(|of| of.voters.iter().chain(&of.voters_outgoing).chain(&of.learners));
        if replicas.any(|replica| *replica != member_of(self.config.node_id, 0)) {
            return Err(StartError::InCluster { path: self.config.data_dir.clone() });
        }
        Ok(self)
    }

    /// Returns the nodes that the cluster was formed with.
    ///
    /// They follow from `record`, which this node has saved about its cluster, and from the members
    /// of the groups on disk. The configured nodes count only if the data directory is new.
    ///
    /// # Errors
    /// [`StartError::Forgotten`] if the directory belonged to a cluster, but `record` does not name
    /// it.
    pub fn founders(&mut self, record: &Record) -> Result<Vec<NodeId>, StartError> {
        let mut found = BTreeSet::new();
        for (_, partition) in &self.found {
            let members = &partition.log.conf_state;
            found.extend(members.voters.iter().chain(&members.voters_outgoing).chain(&members.learners).copied());
        }
        let map = self.directory.rows().members().map_err(|error| StartError::Directory(error.to_string()))?;
        let of_map = map.iter().flat_map(|map| &map.nodes).map(|(node, member)| member_of(*node, member.rebuild));
        found.extend(of_map);
        let path = self.config.data_dir.clone();
        let node = self.config.node_id;
        let nodes = founders(node, self.config.members.clone(), record, &found);
        let nodes = nodes.ok_or(StartError::Forgotten { path, node })?;
        self.config.members.clone_from(&nodes);
        Ok(nodes)
    }

    /// Recovers the replicas and starts the threads. Returns before the log is replayed: see
    /// [`Node::is_ready`].
    ///
    /// `map` contains how many times this node was rebuilt, and on which nodes the replicas were
    /// when the cluster was formed. Those replicas are founders of their groups. All others wait
    /// until a group adds them.
    ///
    /// `mail` contains the messages of `peers`. The transport best runs on the same `runtime`,
    /// which must be that of a [`DedicatedRuntime`](super::DedicatedRuntime) and outlive the node.
    ///
    /// # Errors
    /// [`StartError::Quarantined`] if a replica must not vote with what was found on disk.
    pub fn start(
        self,
        map: &MemberMap,
        sinks: Sinks,
        peers: Arc<dyn Peers>,
        mail: PeerMail,
        runtime: &Handle,
    ) -> Result<(Node, NodeRunner), StartError> {
        run(self, map, sinks, peers, mail, runtime)
    }
}

fn open(config: NodeConfig) -> Result<Opened, StartError> {
    check(&config)?;
    let lock = lock(&config.data_dir)?;
    trusted(&config.data_dir)?;
    // A start changes the times of the files, which are all that an earlier release has left.
    if let (None, Some(last)) = (time_file(&config.data_dir).read(), last_time(&config.data_dir)) {
        time_file(&config.data_dir).write(&last).map_err(|source| StartError::data_dir(&config.data_dir, source))?;
    }
    let log = RaftLog::open(&config.data_dir.join("raft"))?;
    // This write also syncs the log. So everything found in the log is on disk from here on.
    let identity = identify(&log, &config)?;
    let watermark = Watermark::open(&config.data_dir.join("raft-synced"))?;
    let layout = Layout::of(config.cores, config.partitions);
    let caches = StateOptions::with_cache(config.cache_bytes, config.partitions);
    let options = StateOptions { background_jobs: layout.background_jobs, ..caches };
    let (state, machines) =
        open_store(&config, &log, Store::Conversations, |path| load_state(&config, path, &options))?;
    let LoadedDirectory { directory, files, readers, installed } =
        open_store(&config, &log, Store::Directory, |path| load_directory(&config, &log, path, layout.readers))?;

    let mut synced = Vec::new();
    let mut find = |partition, applied, durable, state_hash, holding| {
        let mut found = log.load(partition, applied)?;
        found.installed = if partition == DIRECTORY {
            installed.clone()
        } else {
            state.installed(partition).map_err(|error| StartError::State(error.to_string()))?
        };
        watermark.check(partition, &found)?;
        synced.push(Synced::of(&found));
        Ok::<_, StartError>((partition, Found { log: found, durable, state_hash, holding }))
    };
    // RocksDB has read this state from its files, so it is durable. SQLite may have read it from
    // its write-ahead log, which may not be synced: the directory's durable index begins at 0.
    let mut found = vec![find(DIRECTORY, directory.applied(), 0, directory.state_hash(), Holding::Whole)?];
    for applier in &machines {
        let index = applier.applied();
        found.push(find(applier.partition, index, index, applier.state_hash(), applier.holding())?);
    }
    Ok(Opened { config, lock, identity, log, watermark, synced, state, machines, directory, files, readers, found })
}

fn run(
    mut opened: Opened,
    map: &MemberMap,
    sinks: Sinks,
    peers: Arc<dyn Peers>,
    mail: PeerMail,
    runtime: &Handle,
) -> Result<(Node, NodeRunner), StartError> {
    opened.watermark.start_replicas()?;
    let Opened { config, lock, identity, log, watermark, synced, state, machines, directory, files, readers, found } =
        opened;
    let failed = |error: DirectoryError| StartError::Directory(error.to_string());
    let members = directory.rows().members().map_err(failed)?;
    let outbox = directory.rows().outbox(GATES_AT_ONCE).map_err(failed)?;
    let stores = [(Store::Conversations, state.damage()), (Store::Directory, files.damage())];
    let stores = stores.map(|(store, damage)| (StoreFiles::of(&config.data_dir, store), damage.clone()));
    let shared = shared(&config, identity, map, members, directory.apply_version(), watermark.runs(), stores)?;
    shared.hooks.send_replace(directory.rows().hooks().map_err(failed)?);
    shared.policy.stored.send_replace(directory.rows().policy().map_err(failed)?.into());
    let started = Instant::now();
    let core = core(&config, identity, map, found, outbox, shared.clock.for_event(started.elapsed()))?;
    let stats = Arc::clone(&shared.stats);
    // Before any client can connect.
    stats.partitions_restoring.set(core.statuses().filter(|(_, of)| of.restoring).count() as u64);
    let log = Arc::new(log);
    let state = Arc::new(state);
    state.set_remote(history::remote(&shared, &peers, runtime));
    mail.answers.begin(&state, &stats);
    let synced = Arc::new(SyncedLogs::new(watermark, synced));
    let mut supervisor = Supervisor::new(Arc::clone(&shared));
    let reads = read_pool::start(&mut supervisor, &state, readers, &stats)?;

    // Has room for all commands that admission accepts.
    let (proposals, proposed) = mpsc::channel((usize::from(config.partitions) + 1) * config.queue_commands);
    let (linearizable, to_read) = mpsc::channel(READS);
    let (handovers, to_hand_over) = mpsc::channel(HANDOVERS);
    let appliers = Layout::of(config.cores, config.partitions).appliers;
    let (reports, reported) = mpsc::channel(room_for_reports(appliers));
    let turns = Arc::new(Turns::new(reports));
    let fetcher = reads.fetcher(&turns, &stats);
    let (log_rounds, to_log) = mpsc::channel(ROUNDS);
    let (state_rounds, to_state): (Vec<_>, Vec<_>) = (0..appliers).map(|_| mpsc::channel(ROUNDS)).unzip();
    let (directory_work, to_directory) = mpsc::channel(ROUNDS);
    let (flushes, to_flush) = bounded(1);

    let partitions = config.partitions;
    let stores = Stores { log: Arc::clone(&log), state: Arc::clone(&state), directory: files.clone(), partitions };
    let of = Arc::clone(&shared);
    let out = Arc::clone(&turns);
    let inner = Inner { shared: of, turns: out, proposals, linearizable, handovers, reads, stores, lock };
    let node = Node(Arc::new(inner), None);
    let mut runner = NodeRunner { node: node.clone(), supervisor, runtime: None };
    // Declared after the runner, so dropped before it. If a thread cannot be started, the channels
    // close and the others end.
    let log_reader = log_reader::start(&mut runner.supervisor, config.partitions, &log, &turns)?;
    let writers =
        Writers { log: log_rounds, log_reader, state: state_rounds, directory: directory_work, flusher: flushes };
    let supervisor = &mut runner.supervisor;

    start_log_writer(supervisor, &shared, &log, &synced, to_log, &turns, runtime)?;

    directory_checker::start(supervisor, files.clone())?;
    let snapshots = Snapshots {
        shared: Arc::clone(&shared),
        state: Arc::clone(&state),
        directory: files,
        peers: Arc::clone(&peers),
    };
    let snapshots = snapshots::start(supervisor, &snapshots, mail.snapshots)?;

    let writer = StateWriter {
        shared: Arc::clone(&shared),
        state: Arc::clone(&state),
        number: 0,
        of: 1,
        appliers: machines,
        sink: sinks.effects,
        reclaims: snapshots.reclaims,
        unreported: Unreported::default(),
    };
    start_appliers(supervisor, writer, to_state, &turns)?;

    let writer = DirectoryWriter {
        shared: Arc::clone(&shared),
        directory,
        sink: sinks.directory,
        turns: Arc::clone(&turns),
        gated: BTreeMap::new(),
        answered: Vec::new(),
        halted: false,
    };
    supervisor.spawn(Stage::Pipeline, "directory-writer", move || writer.run(to_directory))?;

    scrubber::start(supervisor, &config, &shared, &state, &log)?;
    let flusher = Flusher { shared: Arc::clone(&shared), state, log, log_dir: config.data_dir.join("raft") };
    let out = Arc::clone(&turns);
    supervisor.spawn(Stage::Pipeline, "flusher", move || flusher.run(&to_flush, &out))?;

    start_watermark_writer(supervisor, Arc::clone(&shared), synced)?;

    let driver = Driver {
        shared,
        core,
        proposals: proposed,
        reports: reported,
        peers,
        writers,
        snapshots: snapshots.jobs,
        fetcher,
        waiting: Waiting::default(),
        queue_limits: vec![QueueLimit::new(config.queue_commands); usize::from(config.partitions) + 1],
        budget: rove_core::node::RoundBudget::default(),
        gathers_until: None,
        end: None,
        started,
    };
    // Callers may ask for the status before the first tick.
    driver.show_status();
    let inputs = Inputs { peers: mail.events, reads: to_read, handovers: to_hand_over, snapshots: snapshots.events };
    supervisor.spawn_on(runtime, Stage::Pipeline, "replicas", ReplicaTask::new(turns, driver, inputs).run(config.tick));
    Ok((node, runner))
}

fn start_log_writer(
    supervisor: &mut Supervisor,
    shared: &Arc<Shared>,
    log: &Arc<RaftLog>,
    synced: &Arc<SyncedLogs>,
    mut rounds: mpsc::Receiver<LogRound>,
    turns: &Arc<Turns>,
    runtime: &Handle,
) -> Result<(), StartError> {
    let shared = Arc::clone(shared);
    let log = Arc::clone(log);
    let synced = Arc::clone(synced);
    let turns = Arc::clone(turns);
    let runtime = runtime.clone();
    supervisor.spawn(Stage::Pipeline, "log-writer", move || {
        log_writer::run(&shared, &log, &synced, &mut rounds, &turns, &runtime)
    })
}

fn start_watermark_writer(
    supervisor: &mut Supervisor,
    shared: Arc<Shared>,
    synced: Arc<SyncedLogs>,
) -> Result<(), StartError> {
    let end = supervisor.end();
    supervisor.spawn(Stage::Helper, "watermark", move || watermark_writer::run(&shared, &synced, &end))
}

fn start_appliers(
    supervisor: &mut Supervisor,
    writer: StateWriter,
    channels: Vec<mpsc::Receiver<StateRound>>,
    turns: &Arc<Turns>,
) -> Result<(), StartError> {
    for (writer, rounds) in writer.divide(channels.len()).into_iter().zip(channels) {
        let turns = Arc::clone(turns);
        supervisor.spawn(Stage::Pipeline, "state-writer", move || writer.run(rounds, &turns))?;
    }
    Ok(())
}

fn shared(
    config: &NodeConfig,
    identity: Identity,
    map: &MemberMap,
    members: Option<MemberMap>,
    apply_version: u16,
    runs: &Arc<RunRecord>,
    stores: [(StoreFiles, Damage); 2],
) -> Result<Arc<Shared>, StartError> {
    Ok(Arc::new(Shared {
        id: config.node_id,
        boot: identity.incarnation,
        partitions: config.partitions,
        shards: map.shards.clone(),
        queue_bytes: config.queue_bytes,
        admissions: (0..=config.partitions).map(|_| Admission::new(config.queue_commands)).collect(),
        tickets: TicketTable::new(config.node_id, Life::new(rebuild_of(config, map), identity.incarnation)),
        stats: Arc::default(),
        phase: AtomicU8::new(Phase::Starting as u8),
        phase_entered: Notify::new(),
        killed: AtomicBool::new(false),
        status: Mutex::new(Vec::new()),
        leaders: watch::Sender::new(vec![None; 1 + usize::from(config.partitions)]),
        members: SharedMembers::new(members),
        applies: config.applies,
        apply_version: watch::Sender::new(apply_version),
        hooks: watch::Sender::default(),
        policy: super::policy::SharedPolicy::default(),
        open: watch::Sender::new(true),
        revocations: AtomicU64::new(0),
        lease: super::lease::SharedLease::new(),
        disk_spare: AtomicU64::new(u64::MAX),
        history_bytes: Mutex::default(),
        retention: Retention::default(),
        vitals: super::vitals::SharedVitals::default(),
        purged: AtomicBool::new(false),
        listeners: super::listeners::Listeners::default(),
        clock: Clock::start(config, map.all_present().count())?,
        runs: Arc::clone(runs),
        quarantine: Quarantine::of(&config.data_dir),
        stores,
        crash_points: CrashPoints::from_environment()?,
    }))
}

fn check(config: &NodeConfig) -> Result<(), StartError> {
    let wrong = |what: &str| Err(StartError::Config(what.to_owned()));
    if config.node_id.0 == 0 {
        return wrong("node_id must not be 0");
    }
    if config.node_id.0 > u64::from(u32::MAX) {
        return wrong("node_id must be below 2^32");
    }
    if !config.members.contains(&config.node_id) {
        return wrong("the members of the cluster must include this node");
    }
    if config.partitions == 0 || config.partitions > MAX_PARTITIONS {
        return wrong("partitions must be between 1 and 256");
    }
    if config.queue_commands == 0 || config.queue_bytes == 0 {
        return wrong("queue_commands and queue_bytes must not be 0");
    }
    if config.tick.is_zero() {
        return wrong("tick must not be 0");
    }
    Ok(())
}

/// Locks the data directory for this process until the file is closed. Writes the process id into
/// the file, which also shows that the file system is writable.
fn lock(dir: &Path) -> Result<File, StartError> {
    let error = |source| StartError::data_dir(dir, source);
    fs::create_dir_all(dir).map_err(error)?;
    let mut file = OpenOptions::new().create(true).truncate(false).write(true).open(dir.join("lock")).map_err(error)?;
    match file.try_lock() {
        Ok(()) => {
            file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id())).map_err(error)?;
            Ok(file)
        }
        Err(TryLockError::WouldBlock) => Err(StartError::InUse { path: dir.to_owned() }),
        Err(TryLockError::Error(source)) => Err(error(source)),
    }
}

/// Checks that the data directory was not quarantined while a node ran with it.
fn trusted(dir: &Path) -> Result<(), StartError> {
    let path = dir.to_owned();
    match Quarantine::of(dir).reason() {
        Ok(None) => Ok(()),
        Ok(Some(reason)) => Err(StartError::Distrusted { path, reason }),
        Err(source) => Err(StartError::data_dir(&path, source)),
    }
}

/// Checks that the data directory belongs to this node, and counts this boot.
fn identify(log: &RaftLog, config: &NodeConfig) -> Result<Identity, StartError> {
    let found =
        log.identity()?.unwrap_or(Identity { node: config.node_id, partitions: config.partitions, incarnation: 0 });
    if found.node != config.node_id {
        return Err(StartError::OtherNode {
            path: config.data_dir.clone(),
            found: found.node,
            expected: config.node_id,
        });
    }
    if found.partitions != config.partitions {
        return Err(StartError::OtherPartitions { found: found.partitions, expected: config.partitions });
    }
    let identity = Identity { incarnation: found.incarnation + 1, ..found };
    log.set_identity(identity)?;
    Ok(identity)
}

fn rebuild_of(config: &NodeConfig, map: &MemberMap) -> u32 {
    map.nodes.get(&config.node_id).map_or(0, |member| member.rebuild)
}

fn core(
    config: &NodeConfig,
    identity: Identity,
    map: &MemberMap,
    found: Vec<(PartitionId, Found)>,
    outbox: Vec<OutboxRow>,
    now: Now,
) -> Result<core::Node, StartError> {
    let of = core::Config {
        node: config.node_id,
        rebuild: rebuild_of(config, map),
        boot: identity.incarnation,
        tick: config.tick,
        writers: Layout::of(config.cores, config.partitions).appliers,
        flush_every: config.flush_every,
        flush_log_bytes: config.flush_log_bytes,
        keep_log_for: config.erase_within.keep_log_for(),
        keep_log_bytes: config.keep_log_bytes,
        keep_result_bytes: config.keep_result_bytes,
        stop_within: config.drain,
    };
    let tune = |replica: &mut ReplicaConfig| replica.keep_for_peers = config.keep_for_peers;
    let core = core::Node::new(of, map, found, outbox, tune, raft_logger::logger, now);
    core.map_err(|(partition, reason)| StartError::Quarantined { partition, reason })
}
