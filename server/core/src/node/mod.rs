//! The node core: all partitions of one node, and every decision about them.
//!
//! [`Node::handle`] takes events, and [`Node::poll_action`] returns actions. The server carries the
//! actions out with real disks and sockets, the simulator with simulated ones. Neither decides
//! anything about a partition.
//!
//! Rules for the code that carries out the actions:
//!
//! 1. **An action may be carried out at once.** If it must wait for a disk, it is returned after
//!    the event that ends the wait.
//! 2. **Actions for one destination keep their order.** The destinations are the writer of the log,
//!    each writer of the state, and each peer.
//! 3. **Writers work in rounds.** A *round* is one batch of work for a writer: changes of the logs
//!    to write ([`Action::WriteLog`]), or committed entries to apply ([`Action::Apply`]). It may
//!    contain work of all partitions. The writer reports when a round is finished, and its
//!    progress within a long one. Each writer has at most [`ROUNDS`] rounds in progress. While a
//!    writer has that many, its work gathers in the next round, and its partitions propose nothing
//!    new. All other partitions continue, and all messages are sent: a slow disk must not silence
//!    the node. If the log is late, leaders propose again, because their followers can commit
//!    without them.
//! 4. **[`Action::Fail`] is the last action.** The process ends, and the next start begins with
//!    what is on disk.

mod action;
mod budget;
mod coalescer;
mod collect;
mod event;
mod gates;
mod pace;
mod rounds;
mod snapshots;
#[cfg(test)]
mod tests;
mod thin;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rove_protocol::ids::{NodeId, PartitionId};
use slog::Logger;

pub use action::{Action, ApplyRound, LogRound, Verdict};
pub use budget::RoundBudget;
pub use event::{Applied, Event, Now};
pub use gates::{GATE_TICKETS, GATES_AT_ONCE};
pub use rounds::ROUNDS;
pub use snapshots::SENT_AT_ONCE;

use crate::cluster::health::{Activity, Part, Vitals};
use crate::cluster::life::Life;
use crate::cluster::membership::MemberMap;
use crate::cluster::placement::DIRECTORY;
use crate::cluster::timing::Delays;
use crate::directory::OutboxRow;
use crate::partition::{Partition, PartitionOutputs};
use crate::raft::{
    Group, PeerMessage, Recovered, Replica, ReplicaConfig, ReplicaError, ReplicaStatus, StepError, Truncation,
    member_of,
};
use crate::thin::Holding;
use coalescer::Coalescer;
use gates::Gates;
use pace::Pace;
use rounds::{Rounds, Unapplied};
use snapshots::Snapshots;
use thin::{History, Spread};

/// The number of the directory's writer. The other writers apply conversations.
pub const DIRECTORY_WRITER: usize = 0;

/// The most bytes of committed entries that one partition holds for a slow writer, or for another
/// release. Above it, the partition drops new entries, and its leader sends them again later.
const MAX_UNAPPLIED_BYTES: u64 = 64 * 1024 * 1024;

/// The time after which a flush counts as an operation that may hang. A large one takes seconds on
/// a healthy disk, and no client waits for it.
const FLUSH_WITHIN: Duration = Duration::from_secs(15);

/// Identity and settings of a node.
#[derive(Clone, Debug)]
pub struct Config {
    pub node: NodeId,
    /// How many times the node was rebuilt with an empty data directory.
    pub rebuild: u32,
    /// How many times it was started with the present disk, this start included.
    pub boot: u64,
    /// The time between two [`Event::Tick`]s.
    pub tick: Duration,
    /// The number of writers for the partitions of conversations.
    pub writers: usize,
    /// The longest time between two flushes of the state. A restart replays the log from the last
    /// one.
    pub flush_every: Duration,
    /// Bytes of log above the durable state that start a flush earlier. Also the most bytes that a
    /// log keeps in memory while its state is lost.
    pub flush_log_bytes: u64,
    /// The longest time that a log keeps an entry for peers. Entries contain the texts of messages
    /// that were deleted since.
    pub keep_log_for: Duration,
    /// The most bytes that all logs together keep on disk for absent members.
    pub keep_log_bytes: u64,
    /// The most bytes of results that the node keeps for thin replicas.
    pub keep_result_bytes: usize,
    /// How long a stop waits for accepted commands.
    pub stop_within: Duration,
}

/// The log and the state of a partition, as found on disk.
#[derive(Debug, Default)]
pub struct Found {
    pub log: Recovered,
    /// The last index whose effects are durable in the state.
    pub durable: u64,
    pub state_hash: u64,
    pub holding: Holding,
}

/// The status of a partition on this node.
#[derive(Clone, Copy, Debug)]
pub struct Status {
    pub replica: ReplicaStatus,
    /// The last index whose effects are durable in the state.
    pub durable: u64,
    /// The hash of the state as it was last applied.
    pub state_hash: u64,
    pub holding: Holding,
    /// Whether the partition accepts commands.
    pub open: bool,
    /// The state was lost, and the replica waits for a copy from the leader. The node must not
    /// serve the partition.
    pub restoring: bool,
    /// A follower waits for a copy of this leader's state, which may be the only one.
    pub copied: bool,
    /// This program cannot apply the next entry. Only another release continues. The state before
    /// the entry can be read.
    pub halted: bool,
    /// Whether the writer of its state has work, but has not made progress for a second. Another
    /// node should lead the partition.
    pub stalled: bool,
    /// The shortest election timeout at present.
    pub election_timeout: Duration,
    /// Commands of this node that are not applied yet.
    pub waiting: usize,
    /// Whether no accepted command is in progress.
    pub idle: bool,
}

/// All partitions of one node. See the [module](self).
pub struct Node {
    config: Config,
    now: Now,
    partitions: BTreeMap<PartitionId, Slot>,
    members: Option<Arc<MemberMap>>,
    gates: Gates,
    coalescer: Coalescer,
    rounds: Rounds,
    pace: Pace,
    snapshots: Snapshots,
    spread: Spread,
    /// The next round of the log.
    log: LogRound,
    /// The next round of each writer of the state.
    apply: Vec<ApplyRound>,
    flushes: Flushes,
    actions: VecDeque<Action>,
    /// Whether an event has arrived since the partitions were last asked for work.
    asks: bool,
    entries_proposed: u64,
    ready: bool,
    stop_at: Option<Duration>,
    ended: bool,
    disk_low: bool,
    /// See [`Event::DiskSpare`].
    disk_spare: u64,
}

struct Slot {
    partition: Partition,
    state_hash: u64,
    /// The value of the last [`Action::Open`].
    open: bool,
    unapplied: Unapplied,
    history: History,
    /// True if the partition may have work. The others are not asked for it.
    touched: bool,
}

impl Slot {
    /// Returns whether the partition must not take more entries, because they wait in memory.
    fn has_too_much(&self) -> bool {
        let halted = self.partition.is_halted() && self.partition.status().log_bytes >= MAX_UNAPPLIED_BYTES;
        // The log of a thin replica also has written entries, until they are flushed.
        let is_thin = self.history.holding != Holding::Whole && !self.partition.is_restoring();
        let waits = is_thin && self.partition.status().log_bytes >= 3 * MAX_UNAPPLIED_BYTES;
        halted || waits || self.unapplied.bytes() >= MAX_UNAPPLIED_BYTES
    }
}

/// The last flushes, and whether another one is in progress.
#[derive(Default)]
struct Flushes {
    conversations: Flush,
    directory: Flush,
    /// Bytes of conversation entries given to the writers since the last flush began.
    unflushed: u64,
}

#[derive(Default)]
struct Flush {
    under_way: bool,
    last: Duration,
}

impl Node {
    /// Recovers all partitions from `found`. `outbox` is the beginning of the directory's outbox.
    /// `map` names the founding nodes: their replicas begin as members of their groups, and all
    /// others wait until a group adds them. `tune` adapts the configuration of each replica.
    ///
    /// # Errors
    /// Returns the first partition whose replica cannot be trusted with the data found on disk.
    pub fn new(
        config: Config,
        map: &MemberMap,
        found: Vec<(PartitionId, Found)>,
        outbox: Vec<OutboxRow>,
        tune: impl Fn(&mut ReplicaConfig),
        logger: impl Fn(PartitionId) -> Logger,
        now: Now,
    ) -> Result<Self, (PartitionId, ReplicaError)> {
        let life = Life::new(config.rebuild, config.boot);
        let first = map.first_placement();
        let mut partitions = BTreeMap::new();
        for (partition, Found { log, durable, state_hash, holding }) in found {
            let is_founder = config.rebuild == 0 && first.has(partition, config.node);
            let founders =
                if is_founder { first.of(partition).map(|node| member_of(node, 0)).collect() } else { Vec::new() };
            let mut replica = ReplicaConfig::new(partition, member_of(config.node, config.rebuild), founders);
            replica.keeps_for_absent = config.keep_log_bytes > 0;
            tune(&mut replica);
            let replica = Replica::recover(replica, log, &logger(partition));
            let mut replica = replica.map_err(|reason| (partition, reason))?;
            let is_spread = map.has_thin_replicas() && partition != DIRECTORY;
            replica.set_spread(is_spread, map.holding(config.node, partition) == Some(Holding::Thin));
            replica.set_thin(holding != Holding::Whole);
            replica.campaign_if_alone();
            let one = Partition::new(replica, config.node, life, durable);
            let unapplied = Unapplied::default();
            let history = History::new(holding);
            partitions
                .insert(partition, Slot { partition: one, state_hash, open: true, unapplied, history, touched: true });
        }
        Ok(Self {
            now,
            partitions,
            members: None,
            gates: Gates::new(config.node, life, outbox),
            coalescer: Coalescer::default(),
            rounds: Rounds::new(config.writers),
            pace: Pace::default(),
            snapshots: Snapshots::default(),
            spread: Spread::new(map, life, config.keep_result_bytes),
            log: LogRound::default(),
            apply: (0..=config.writers).map(|_| ApplyRound::default()).collect(),
            flushes: Flushes::default(),
            actions: VecDeque::new(),
            asks: true,
            entries_proposed: 0,
            ready: false,
            stop_at: None,
            ended: false,
            disk_low: false,
            disk_spare: u64::MAX,
            config,
        })
    }

    /// Handles an event. [`Node::poll_action`] returns the actions that follow.
    pub fn handle(&mut self, event: Event, now: Now) {
        self.now = now;
        self.asks = true;
        // The events on the path of a post touch only their own partitions.
        if !matches!(
            event,
            Event::Propose { .. }
                | Event::Forward { .. }
                | Event::Raft { .. }
                | Event::Thin { .. }
                | Event::LogWritten { .. }
                | Event::Applied { .. }
        ) {
            self.partitions.values_mut().for_each(|one| one.touched = true);
        }
        match event {
            Event::Tick => self.tick(),
            Event::Stop => _ = self.stop_at.get_or_insert(now.clock + self.config.stop_within),
            Event::Propose { partition, envelope } => self.with(partition, |one| one.queue(envelope)),
            Event::Read { partition, id } => self.read(partition, id),
            Event::HandOver { partition, to, id } => self.hand_over(partition, to, id),
            Event::Resign(partition) => self.with(partition, |one| one.replica().resign()),
            Event::Delays(delays) => self.follow_delays(&delays),
            Event::Members(map) => self.spread.adopt(self.members.insert(map)),
            Event::Thin { from, message } => self.hear_thin(from, message),
            Event::Chunk { partition, chunk } => self.chunk_fetched(partition, chunk),
            Event::Raft { from, messages } => self.hear(from, messages),
            Event::Forward { from, forward } => self.answering(forward.partition, |one, outputs| {
                one.forwarded(from, forward, outputs);
            }),
            Event::ForwardAck { from, ack } => self.with(ack.partition, |one| one.forward_acked(from, ack)),
            Event::LinkUp(node) => self.link_up(node),
            Event::LogWritten { rounds } => self.log_written(rounds),
            Event::LogRead { partition, entries } => {
                self.truncating(partition, |one| one.replica().fetched(entries));
            }
            Event::DiskLow(low) => self.disk_low = low,
            Event::DiskSpare(bytes) => self.disk_spare = bytes,
            Event::Applied { writer, rounds, partitions } => {
                self.rounds.applied(writer, rounds, now.clock);
                for (partition, applied) in partitions {
                    self.applied(partition, applied);
                }
            }
            Event::Halted(partition) => self.halted(partition),
            Event::Installed { partition, state_hash, holding } => self.installed(partition, state_hash, holding),
            Event::Outbox(rows) => self.gates.set_pending(rows),
            Event::Flushed(durable) => {
                self.flushes.conversations.under_way = false;
                for (partition, index) in durable {
                    self.durable(partition, index);
                }
            }
            Event::Checkpointed(durable) => {
                self.rounds.applied(DIRECTORY_WRITER, 1, now.clock);
                self.flushes.directory.under_way = false;
                if let Some(index) = durable {
                    self.durable(DIRECTORY, index);
                }
            }
            Event::Captured { partition, to, index } => self.captured(partition, to, index),
            Event::SnapshotSent { partition, to, ok } => self.snapshot_sent(partition, to, ok),
            Event::Staged { id, partition, from, message, is_thin } => {
                self.staged(id, partition, from, *message, is_thin);
            }
        }
    }

    /// Returns the next action, or `None` until the next event.
    pub fn poll_action(&mut self) -> Option<Action> {
        if std::mem::take(&mut self.asks) && !self.ended {
            self.collect();
            self.report_ready_and_stopped();
        }
        self.actions.pop_front()
    }

    pub fn status(&self, partition: PartitionId) -> Option<Status> {
        self.partitions.get(&partition).map(|one| self.status_of(partition, one))
    }

    /// Returns the status of all partitions, the directory first.
    pub fn statuses(&self) -> impl Iterator<Item = (PartitionId, Status)> + '_ {
        self.partitions.iter().map(|(partition, one)| (*partition, self.status_of(*partition, one)))
    }

    /// Returns the Raft group of each partition, as of the last applied entry.
    pub fn groups(&self) -> impl Iterator<Item = (PartitionId, Group)> + '_ {
        self.partitions.iter().map(|(partition, one)| (*partition, one.partition.group()))
    }

    /// Returns the measurements from which the [health](crate::cluster::health) of the node
    /// follows.
    pub fn vitals(&self) -> Vitals {
        let flush = &self.flushes.conversations;
        let is_late = flush.under_way && self.now.clock.saturating_sub(flush.last) >= FLUSH_WITHIN;
        let mut activities = self.rounds.activities();
        activities.push(Activity { part: Part::State, finished: 0, is_busy: is_late });
        Vitals { activities, pause: self.pace.pause(), sync: self.pace.sync() }
    }

    /// Returns the number of entries that this node has proposed since its start.
    pub fn entries_proposed(&self) -> u64 {
        self.entries_proposed
    }

    /// Returns the number of gates that this node has delivered to every partition since its start.
    pub fn gates_delivered(&self) -> u64 {
        self.gates.delivered()
    }

    /// Returns the number of the writer that applies a partition.
    pub fn writer_of(&self, partition: PartitionId) -> usize {
        writer_of(partition, self.config.writers)
    }

    fn status_of(&self, partition: PartitionId, one: &Slot) -> Status {
        Status {
            replica: one.partition.status(),
            durable: one.partition.durable(),
            state_hash: one.state_hash,
            holding: one.history.holding,
            open: one.partition.is_open(),
            restoring: one.partition.is_restoring(),
            copied: one.partition.is_copied(),
            halted: one.partition.is_halted(),
            stalled: self.rounds.is_stalled(self.writer_of(partition), self.now.clock),
            election_timeout: one.partition.timing().election_timeout(self.config.tick),
            waiting: one.partition.waiting(),
            idle: one.partition.is_idle(),
        }
    }

    fn with(&mut self, partition: PartitionId, work: impl FnOnce(&mut Partition)) {
        if let Some(one) = self.partitions.get_mut(&partition) {
            one.touched = true;
            work(&mut one.partition);
        }
    }

    /// Calls `work` with a partition, and sends the acknowledgements that it returns.
    fn answering(&mut self, partition: PartitionId, work: impl FnOnce(&mut Partition, &mut PartitionOutputs)) {
        let mut outputs = PartitionOutputs::default();
        self.with(partition, |one| work(one, &mut outputs));
        self.actions.extend(outputs.acks.into_iter().map(|(to, ack)| Action::SendForwardAck { to, ack }));
    }

    fn link_up(&mut self, node: NodeId) {
        for one in self.partitions.values_mut() {
            one.partition.link_up(node);
            one.history.link_up(node);
        }
    }

    fn follow_delays(&mut self, delays: &Delays) {
        for one in self.partitions.values_mut() {
            one.partition.follow_delays(delays, self.config.tick);
        }
    }

    fn tick(&mut self) {
        self.pace.tick(self.now.clock, self.config.tick);
        self.partitions.values_mut().for_each(|one| one.partition.tick());
        self.coalescer.tick();
        self.follow_members();
        self.tick_thin();
        self.stop_useless_snapshots();
        self.release_logs();
        self.spill_logs();
        self.flush_if_due();
    }

    /// Takes the next step of each Raft group towards the member map.
    fn follow_members(&mut self) {
        let Some(map) = &self.members else { return };
        for (partition, one) in &mut self.partitions {
            if let Some(step) = one.partition.follow(map).transpose() {
                self.actions.push_back(Action::MembershipStep { partition: *partition, step });
            }
        }
    }

    fn flush_if_due(&mut self) {
        let now = self.now.clock;
        let every = self.config.flush_every;
        let due = |flush: &Flush| !flush.under_way && now.saturating_sub(flush.last) >= every;
        let behind = |one: &Partition| one.status().applied > one.durable();
        let flushes = &mut self.flushes;
        let much = !flushes.conversations.under_way && flushes.unflushed >= self.config.flush_log_bytes;
        let mut conversations = self.partitions.iter().filter(|(partition, _)| **partition != DIRECTORY);
        if (much || due(&flushes.conversations)) && conversations.any(|(_, one)| behind(&one.partition)) {
            (flushes.conversations, flushes.unflushed) = (Flush { under_way: true, last: now }, 0);
            self.actions.push_back(Action::Flush);
        }
        let Some(Slot { partition: directory, .. }) = self.partitions.get(&DIRECTORY) else { return };
        let much = !flushes.directory.under_way && directory.status().log_bytes >= self.config.flush_log_bytes;
        if (much || due(&flushes.directory)) && behind(directory) && self.rounds.begin(DIRECTORY_WRITER, now) {
            flushes.directory = Flush { under_way: true, last: now };
            self.actions.push_back(Action::Checkpoint);
        }
    }

    fn read(&mut self, partition: PartitionId, id: u64) {
        let asked = self.partitions.get_mut(&partition).is_some_and(|one| one.partition.read_index(id));
        if !asked {
            self.actions.push_back(Action::ReadDone { id, current: false });
        }
    }

    fn hand_over(&mut self, partition: PartitionId, to: NodeId, id: u64) {
        if let Some(one) = self.partitions.get_mut(&partition) {
            let result = one.partition.hand_over(to);
            self.actions.push_back(Action::HandOverDone { id, result });
        }
    }

    fn hear(&mut self, from: NodeId, messages: Vec<(PartitionId, PeerMessage)>) {
        for (partition, message) in messages {
            self.coalescer.record(&message);
            let Some(one) = self.partitions.get_mut(&partition) else { continue };
            if message.carries_entries() && one.has_too_much() {
                continue;
            }
            one.touched = true;
            match one.partition.step(from, message) {
                Ok(()) => {}
                Err(StepError::Message(error)) => {
                    self.actions.push_back(Action::Refused { partition, from, error });
                }
                Err(StepError::Quarantine(reason)) => return self.fail(partition, reason),
            }
        }
    }

    fn halted(&mut self, partition: PartitionId) {
        if let Some(one) = self.partitions.get_mut(&partition) {
            one.partition.replica().halt();
            one.unapplied = Unapplied::default();
        }
    }

    fn log_written(&mut self, rounds: usize) {
        self.pace.written(self.rounds.end_write(self.now.clock));
        for (partition, ticket) in self.rounds.log_written(rounds) {
            self.with(partition, |one| one.persisted(ticket));
        }
    }

    fn applied(&mut self, partition: PartitionId, applied: Applied) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        one.touched = true;
        one.state_hash = applied.state_hash;
        one.unapplied.applied(applied.index);
        let mut commands = 0;
        let mut bytes = 0;
        for ticket in &applied.answered {
            let size = one.partition.answered(*ticket);
            let is_gate = self.gates.answered(*ticket);
            if let Some(size) = size
                && !is_gate
            {
                (commands, bytes) = (commands + 1, bytes + size);
            }
        }
        if commands > 0 {
            self.actions.push_back(Action::Release { partition, commands, bytes });
        }
        if let Err(reason) = one.partition.applied(applied.index, applied.term) {
            return self.fail(partition, reason);
        }
        self.pass_on(partition, applied.index, applied.results);
        if let Some(holding) = applied.holding {
            self.holds(partition, holding);
        }
    }

    fn durable(&mut self, partition: PartitionId, index: u64) {
        self.truncating(partition, |one| one.state_durable(index));
        let Some(now) = self.now.time_ms.map(Duration::from_millis) else { return };
        let before_ms = now.saturating_sub(self.config.keep_log_for).as_millis().try_into().unwrap_or(0);
        self.truncating(partition, |one| one.replica().expire(before_ms));
    }

    /// Calls `work` with a partition, and writes the new start of its log if there is one.
    fn truncating(&mut self, partition: PartitionId, work: impl FnOnce(&mut Partition) -> Option<Truncation>) {
        let truncation = self.partitions.get_mut(&partition).and_then(|one| work(&mut one.partition));
        self.log.truncations.extend(truncation.map(|truncation| (partition, truncation)));
    }

    /// Queues the next commands for the directory's outbox.
    fn deliver_gates(&mut self) {
        let leads = self.partitions.get(&DIRECTORY).is_some_and(|one| one.partition.leads());
        let partitions = self.partitions.iter().map(|(partition, one)| (*partition, one.partition.is_open()));
        for (partition, envelope) in self.gates.next(leads, partitions) {
            if let Some(one) = self.partitions.get_mut(&partition) {
                one.touched = true;
                one.partition.queue(envelope);
            }
        }
    }

    /// Reports once that all partitions have caught up, and once that the node may end.
    fn report_ready_and_stopped(&mut self) {
        let done = |one: &Slot| one.partition.caught_up() || one.partition.is_halted();
        if !self.ready && self.partitions.values().all(done) {
            self.ready = true;
            self.actions.push_back(Action::Ready);
        }
        let Some(stop_at) = self.stop_at else { return };
        let idle = self.partitions.values().all(|one| one.partition.is_idle());
        let done = idle && self.rounds.are_done() && !self.snapshots.are_installing();
        if done || self.now.clock >= stop_at {
            self.ended = true;
            self.actions.push_back(Action::Stopped { done });
        }
    }

    fn fail(&mut self, partition: PartitionId, reason: ReplicaError) {
        if !std::mem::replace(&mut self.ended, true) {
            self.actions.push_back(Action::Fail { partition, reason });
        }
    }
}

/// Returns the number of the writer of a partition. `writers` counts those of conversations.
pub fn writer_of(partition: PartitionId, writers: usize) -> usize {
    if partition == DIRECTORY { DIRECTORY_WRITER } else { 1 + (usize::from(partition.0) - 1) % writers }
}
