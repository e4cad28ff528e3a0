//! A simulated node: the real [`rove_core::node::Node`] with a simulated disk, a state store, and
//! sessions of clients. Both worlds use it.
//!
//! The server carries out the core's actions on several threads. The simulation does so event by
//! event, in one thread.

mod apply;
mod carry_out;
mod clock;
mod copies;
mod data_dir;
mod degradation;
mod directory;
mod duties;
mod edge;
mod engine;
mod event;
mod history;
mod inbox;
mod joining;
mod leaderships;
mod machine;
mod snapshots;
mod thin;
mod writers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rove_core::cluster::formation::Formation;
use rove_core::cluster::life::Life;
use rove_core::cluster::membership::{MemberMap, follows};
use rove_core::cluster::placement::{DIRECTORY, ShardMap};
use rove_core::cluster::steady_clock::SteadyClock;
use rove_core::directory::{DirectoryMachine, DirectoryRead as _, MemoryDirectory};
use rove_core::node::{self as core, Config, Event, Found, Now};
use rove_core::raft::{Membership, PeerMessage, Recovered, ReplicaRole};
use rove_core::store::{MemoryStore, WriteBatch};
use rove_core::thin::Holding;
use rove_protocol::ids::{NodeId, PartitionId};
use slog::{Discard, Logger, o};

use crate::bugs::Bug;
use crate::disk::{Crash, Done, Loss};
use crate::faults::Fault;
use crate::journal::Record;
pub use crate::options::FOUNDERS;
use crate::rng::Rng;
pub(crate) use apply::effect_digests;
pub use clock::{Clocks, EPOCH_MS};
pub use data_dir::{DataDir, Pulse};
pub use degradation::DegradedDisk;
use degradation::HANG_US;
pub use directory::founded;
use duties::Watch;
use edge::Edge;
use engine::{Served, Waiting};
pub use event::{Action, Context, NodeEvent};
use inbox::Inboxes;
use joining::Process;
pub use joining::Waits;
use leaderships::Leaderships;
use machine::Machine;
use snapshots::Snapshots;
use thin::Thin;
use writers::Writer;

/// The interval of Raft ticks, as in the server.
pub const TICK_US: u64 = 50_000;

/// The longest time that a flush of the state takes.
const FLUSH_US: u64 = 50_000;

/// The approximate size of a log entry.
const ENTRY_BYTES: u64 = 500;

/// Reasons for a handover of leadership. They are the ids of the requests to the core.
mod reason {
    /// An operator hands over the leadership.
    pub(super) const TRANSFER: u64 = 0;
    pub(super) const DRAIN: u64 = 1;
    /// Another node leads fewer partitions, or the clock of this node is wrong.
    pub(super) const DUTY: u64 = 2;
}

struct Running {
    id: NodeId,
    core: core::Node,
    /// The time according to the clocks of this node.
    now: Now,
    steady: SteadyClock,
    machines: BTreeMap<PartitionId, Machine>,
    writers: Vec<Writer>,
    /// The state that clients read.
    store: MemoryStore,
    /// Changes since the last flush.
    unflushed: Vec<WriteBatch>,
    map: Arc<MemberMap>,
    /// Partitions whose next entry cannot be applied.
    halted: BTreeSet<PartitionId>,
    directory: MemoryDirectory,
    snapshots: Snapshots,
    thin: Thin,
    watch: Watch,
    leaderships: Leaderships,
    next_ticket: u64,
    shards: ShardMap,
    waiting: Waiting,
    edge: Edge,
    inboxes: Inboxes,
    gates_held_until_us: u64,
    /// Whether all partitions have caught up since the start.
    has_caught_up: bool,
}

pub struct Node {
    pub id: NodeId,
    pub data: DataDir,
    /// The directory before its first entry.
    blank: MemoryDirectory,
    /// The number of data directories that the node has had before.
    replaced: u32,
    pub boot: u64,
    pub clocks: Clocks,
    /// The process is suspended.
    pub paused: bool,
    /// An operator drains the node. It should not lead.
    pub draining: bool,
    pub slow_disk: bool,
    /// The number of the writer whose store is slow.
    pub slow_store: Option<usize>,
    pub degraded_disk: Option<DegradedDisk>,
    pub sync_fails: bool,
    /// The node is not started before this time.
    pub away_until_us: u64,
    /// The node loses results and chunks until this time.
    pub cut_until_us: u64,
    /// The step of the next installation, thinning or filling at which the node crashes.
    pub crash_at: Option<Fault>,
    /// The next piece of a snapshot that this node sends is lost.
    pub cuts_snapshot: bool,
    /// The node cannot apply the next entry of a conversation.
    pub halts: bool,
    /// The state was damaged, and the node does not have a copy of it yet.
    pub state_lost: bool,
    /// The node cannot trust its disk, and does not start again.
    pub quarantined: bool,
    process: Option<Process>,
    running: Option<Running>,
}

/// The status of a partition on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionStatus {
    /// The last, the committed and the applied index of the log.
    pub indexes: [u64; 3],
    /// Whether nothing is in progress.
    pub idle: bool,
    pub leads: bool,
    pub holding: Holding,
    pub restoring: bool,
    pub membership: Membership,
}

impl Node {
    pub fn new(id: NodeId, blank: &MemoryDirectory, bug: Option<Bug>) -> Self {
        Self {
            id,
            data: DataDir::new(id, 0, blank, bug),
            blank: blank.clone(),
            replaced: 0,
            boot: 0,
            clocks: Clocks::default(),
            paused: false,
            draining: false,
            slow_disk: false,
            slow_store: None,
            degraded_disk: None,
            sync_fails: false,
            away_until_us: 0,
            cut_until_us: 0,
            crash_at: None,
            cuts_snapshot: false,
            halts: false,
            state_lost: false,
            quarantined: false,
            process: None,
            running: None,
        }
    }

    /// Returns whether the replicas run.
    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns whether the node accepts clients.
    pub fn serves(&self) -> bool {
        self.running.as_ref().is_some_and(|running| !running.is_restoring())
    }

    /// Returns whether the node knows the time, and none of its sessions waits for the cluster.
    pub fn is_at_rest(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.now.time_ms.is_some() && !running.waiting.needs_cluster())
    }

    /// Returns whether the process runs.
    pub fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// Starts the replicas with the data on the disk, or quarantines the node if the data cannot be
    /// trusted.
    pub fn run(&mut self, context: &mut Context<'_>) {
        if self.data.is_old {
            context.record(Record::Wrong { what: format!("node {} starts with an old copy of its disk", self.id) });
        }
        self.data.runs.start_replicas();
        match self.recover(context) {
            Ok(running) => {
                if running.is_restoring() {
                    context.fired.count(Fault::LostState);
                }
                (1..=context.plan.partitions).for_each(|number| running.record_rows(PartitionId(number), context));
                self.running = Some(running);
                let delay_us = context.rng.below(TICK_US);
                context.after(delay_us, NodeEvent::Tick);
                context.after(delay_us, NodeEvent::Look);
            }
            Err(reason) => self.quarantine(reason, context),
        }
    }

    fn recover(&mut self, context: &Context<'_>) -> Result<Running, String> {
        let formation = self.process.as_ref().map(|process| &process.formation);
        let rebuild = formation.and_then(Formation::rebuild).ok_or("the node belongs to no cluster")?;
        let map = formation.and_then(Formation::map).cloned().map(Arc::new).ok_or("there is no member map")?;
        self.data.log.replica = rove_core::raft::member_of(self.id, rebuild);
        let mut logs = self.data.log.recover(context.now_us)?;
        let store = self.data.flushed.clone();
        let mut machines = BTreeMap::new();
        let mut found = Vec::new();
        for partition in context.plan.all_partitions() {
            let machine = if partition == DIRECTORY {
                Machine::Directory(DirectoryMachine::load(&self.data.checkpoint).map_err(|error| error.to_string())?)
            } else {
                Machine::load(&store, partition).map_err(|error| error.to_string())?
            };
            let durable = machine.applied();
            let state_hash = machine.state_hash();
            let installed = self.data.installed.get(&partition).cloned();
            let log = logs.remove(&partition).unwrap_or_default();
            let applied = if context.bug == Some(Bug::LostStateServed) { log.truncated.index } else { 0 };
            let log = Recovered { applied: durable.max(applied), installed, ..log };
            found.push((partition, Found { log, durable, state_hash, holding: machine.holding() }));
            machines.insert(partition, machine);
        }
        let config = Config {
            node: self.id,
            rebuild,
            boot: if context.bug == Some(Bug::ForwardsFromOne) { 1 } else { self.data.starts },
            tick: Duration::from_micros(TICK_US),
            // One for each partition, so that partitions can overtake each other.
            writers: usize::from(context.plan.partitions),
            flush_every: Duration::from_micros(context.plan.flush_every_us),
            flush_log_bytes: context.plan.keep_for_peers * ENTRY_BYTES,
            keep_log_for: context.plan.keep_log_for,
            keep_log_bytes: context.plan.keep_log_bytes,
            keep_result_bytes: context.plan.keep_result_bytes,
            stop_within: Duration::ZERO,
        };
        let ticks = usize::try_from(self.id.0 - 1).ok().and_then(|at| context.plan.election_ticks.get(at));
        let ticks = ticks.copied().unwrap_or(10);
        let tune = |replica: &mut rove_core::raft::ReplicaConfig| {
            replica.election_ticks = ticks..ticks + 1;
            replica.keep_for_peers = context.plan.keep_for_peers;
        };
        let wall_ms = self.clocks.wall_ms(context.now_us);
        let steady = SteadyClock::new(wall_ms, self.clocks.monotonic(context.now_us));
        let now = self.now(&steady, context);
        let outbox = self.data.checkpoint.outbox(directory::GATES).map_err(|error| error.to_string())?;
        let logger = |_| Logger::root(Discard, o!());
        let core = core::Node::new(config, &map, found, outbox, tune, logger, now);
        Ok(Running {
            id: self.id,
            core: core.map_err(|(partition, reason)| format!("partition {partition}: {reason}"))?,
            now,
            steady,
            machines,
            writers: (0..=context.plan.partitions).map(|_| Writer::default()).collect(),
            inboxes: Inboxes::new(&store, context.plan.partitions).map_err(|error| error.to_string())?,
            thin: Thin::new(&store),
            store,
            unflushed: Vec::new(),
            map,
            halted: BTreeSet::new(),
            directory: self.data.checkpoint.clone(),
            snapshots: Snapshots::default(),
            watch: Watch::new(self.id, context.now_us),
            leaderships: Leaderships::default(),
            next_ticket: Life::new(rebuild, self.data.starts).first_number(),
            shards: ShardMap::even(context.plan.partitions),
            waiting: Waiting::default(),
            edge: Edge::default(),
            gates_held_until_us: 0,
            has_caught_up: false,
        })
    }

    fn now(&self, steady: &SteadyClock, context: &Context<'_>) -> Now {
        let clock = self.clocks.monotonic(context.now_us);
        let own_clock = context.bug == Some(Bug::OwnClock);
        let time_ms = if own_clock { Some(self.clocks.wall_ms(context.now_us)) } else { steady.known_ms(clock) };
        Now { clock, time_ms, dates_ahead_ms: 0 }
    }

    pub fn crash(&mut self, crash: Crash, tear: bool, rng: &mut Rng) -> Loss {
        (self.process, self.running) = (None, None);
        self.paused = false;
        self.data.log.crash(crash, tear, rng)
    }

    pub fn quarantine(&mut self, reason: String, context: &mut Context<'_>) {
        (self.process, self.running) = (None, None);
        self.quarantined = true;
        let damaged = self.data.log.is_rotten() || self.data.is_old;
        if damaged {
            context.fired.count(if self.data.is_old { Fault::OldDisk } else { Fault::BitRot });
        }
        context.record(Record::Quarantined { node: self.id, damaged, reason });
    }

    pub fn handle(&mut self, event: NodeEvent, context: &mut Context<'_>) {
        let Some(steady) = self.running.as_ref().map(|running| running.steady) else { return };
        let now = self.now(&steady, context);
        let Some(running) = &mut self.running else { return };
        running.now = now;
        running.waiting.reads_hang = self.degraded_disk == Some(DegradedDisk::ReadsHang);
        if let Err(reason) = self.event(event, context).and_then(|()| self.carry_out(context)) {
            self.quarantine(reason.to_string(), context);
        }
    }

    fn event(&mut self, event: NodeEvent, context: &mut Context<'_>) -> Served {
        let Some(running) = &mut self.running else { return Ok(()) };
        match event {
            NodeEvent::Tick => {
                running.notify_core(Event::Members(Arc::clone(&running.map)));
                // A slow disk is also almost full.
                running.notify_core(Event::DiskLow(self.slow_disk));
                running.count_tick(context);
                running.notify_core(Event::Tick);
                context.after(self.clocks.tick_us(), NodeEvent::Tick);
            }
            NodeEvent::Raft(from, mail) => {
                for (partition, _) in &mail {
                    running.leaderships.received(*partition);
                }
                let decoded = mail.into_iter().filter_map(|(partition, message)| {
                    PeerMessage::decode(&message).ok().map(|message| (partition, message))
                });
                running.notify_core(Event::Raft { from, messages: decoded.collect() });
            }
            NodeEvent::Forward(from, mut forward) => {
                if context.bug == Some(Bug::ForwardOfAnotherTerm) {
                    let status = running.core.status(forward.partition);
                    forward.term = status.map_or(forward.term, |status| status.replica.term);
                }
                running.notify_core(Event::Forward { from, forward });
            }
            NodeEvent::Ack(from, ack) => running.notify_core(Event::ForwardAck { from, ack }),
            NodeEvent::LinkUp(with) => running.notify_core(Event::LinkUp(with)),
            NodeEvent::Written if self.degraded_disk == Some(DegradedDisk::LogHangs) => context.after(HANG_US, event),
            NodeEvent::Write(writer) if self.degraded_disk == Some(DegradedDisk::WriterHangs(writer)) => {
                context.after(HANG_US, event);
            }
            NodeEvent::Written => match self.data.log.complete(context.now_us, std::mem::take(&mut self.sync_fails)) {
                Done::Written(rounds) => {
                    running.notify_core(Event::LogWritten { rounds });
                    running.snapshots.log_written(rounds, context);
                }
                Done::SyncFailed => context.actions.push(Action::FailStop),
            },
            NodeEvent::ReadLog(partition, entries) => {
                let most = usize::try_from(context.rng.between(1, 8)).unwrap_or(1);
                let entries = self.data.log.read(partition, &entries, most);
                if !entries.is_empty() {
                    context.fired.count(Fault::SlowSnapshot);
                }
                running.notify_core(Event::LogRead { partition, entries });
            }
            NodeEvent::Write(writer) => return self.write(writer, context),
            NodeEvent::Flushed => {
                let durable = self.flush()?;
                self.notify_core(Event::Flushed(durable));
            }
            NodeEvent::Client(session, message) => running.client(session, message, context)?,
            NodeEvent::SessionGone(session) => running.session_gone(session, context),
            NodeEvent::Inbox(session) => running.wake_inbox(session, context)?,
            NodeEvent::FullReads(for_us) => running.waiting.full_until_us = context.now_us + for_us,
            NodeEvent::HoldGates(for_us) => running.hold_gates(for_us, context),
            NodeEvent::Timer(id) => running.timer_ended(id, context)?,
            NodeEvent::Propose(to, command) => _ = running.propose(to, command, context, |_, _, _| Ok(())),
            NodeEvent::Transfer(to) => {
                let partitions: Vec<PartitionId> = running.machines.keys().copied().collect();
                for partition in partitions {
                    running.notify_core(Event::HandOver { partition, to, id: reason::TRANSFER });
                }
            }
            NodeEvent::Look => self.look(context),
            NodeEvent::Report(from, report) => {
                let run = report.run;
                running.watch.receive(from, report, context.now_us);
                self.heard(from, run);
            }
            NodeEvent::Snapshot(from, message) => {
                return running.handle_snapshot_message(from, message, &mut self.cuts_snapshot, context);
            }
            NodeEvent::Thin(from, message) => return self.receive_thin(from, message, context),
            NodeEvent::ThinDue(due) => return self.thin_due(due, context),
            NodeEvent::Probe(conversation, seq) => running.probe(conversation, seq, context)?,
            NodeEvent::Demand(call, partition) => running.serve_probe(call, partition, context),
            NodeEvent::SnapshotDue(partition, due) => return self.snapshot_due(partition, due, context),
        }
        Ok(())
    }

    fn notify_core(&mut self, event: Event) {
        if let Some(running) = &mut self.running {
            running.notify_core(event);
        }
    }

    /// Returns the status of each partition, or `None` if the node does not run.
    pub fn status(&self) -> Option<BTreeMap<PartitionId, PartitionStatus>> {
        let running = self.running.as_ref()?;
        let at_work = running.writers.iter().any(Writer::is_busy) || !running.snapshots.is_idle();
        let status = |status: core::Status| PartitionStatus {
            indexes: [status.replica.last, status.replica.committed, status.replica.applied],
            idle: status.idle && !at_work,
            leads: status.replica.role == ReplicaRole::Leader,
            holding: status.holding,
            restoring: status.restoring,
            membership: status.replica.membership,
        };
        Some(running.core.statuses().map(|(partition, one)| (partition, status(one))).collect())
    }

    /// Returns whether the node cannot apply an entry.
    pub fn is_halted(&self) -> bool {
        self.running.as_ref().is_some_and(|running| !running.halted.is_empty())
    }

    /// Returns whether all Raft groups have the members that `map` demands, as far as this node has
    /// applied their logs.
    pub fn follows(&self, map: &MemberMap) -> bool {
        let groups =
            |running: &Running| running.core.groups().all(|(partition, group)| follows(map, partition, &group));
        self.running.as_ref().is_some_and(groups)
    }

    /// Returns the rows on this node, if it runs.
    pub fn store(&self) -> Option<&MemoryStore> {
        self.running.as_ref().map(|running| &running.store)
    }
}
