//! Drives the node core ([`rove_core::node`]): gives it events, and carries out its actions. The
//! driver decides nothing and never waits for a disk.
//!
//! Several threads run it in [turns](super::turns).
//!
//! The core has at most [`ROUNDS`] rounds of work in progress at each writer, and a writer's
//! channel has room for as many. So sending a round never blocks. The driver always reads the
//! writers' reports, so a writer never waits for long either.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use rove_core::command::Envelope;
use rove_core::node::{Action, ApplyRound, DIRECTORY_WRITER, Event, LogRound, Now, ROUNDS, RoundBudget};
use rove_core::partition::forwarding::Leadership;
use rove_core::raft::{Membership, ReplicaRole, node_of};
use rove_core::thin::Holding;
use rove_protocol::ids::PartitionId;
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::sync::oneshot;

use super::error::FatalError;
use super::handle::{Phase, Shared};
use super::handover::HandoverRequest;
use super::linearizable::ReadRequest;
use super::peers::Peers;
use super::proposals::admission::Admission;
use super::proposals::queue_limit::QueueLimit;
use super::read_pool::Fetcher;
use super::snapshots::{SnapshotEvent, SnapshotJobs, Staged};
use super::stats::{PartitionStats, Role};
use super::workers::directory_writer::{DirectoryRound, DirectoryWork};
use super::workers::log_reader::LogRead;
use super::workers::state_writer::StateRound;

/// Returns the capacity of the channel for reports, for this many writers of the state: the reports
/// of all rounds, and a few of flushes.
pub(super) const fn room_for_reports(state_writers: usize) -> usize {
    (3 + state_writers) * ROUNDS
}

/// The most events taken from a channel before the core is asked for actions: about 1 ms of work.
pub(super) const MAX_TAKEN: usize = 8_192;

/// An event that the replica thread brings.
pub(super) enum Input {
    Tick,
    Peer(Event),
    Read(ReadRequest),
    Handover(HandoverRequest),
    Snapshot(Box<SnapshotEvent>),
}

/// The channels to the threads that write, and to the reader of the log.
pub(super) struct Writers {
    pub(super) log: Sender<LogRound>,
    pub(super) log_reader: crossbeam_channel::Sender<LogRead>,
    pub(super) directory: Sender<DirectoryWork>,
    /// The first is writer 1.
    pub(super) state: Vec<Sender<StateRound>>,
    pub(super) flusher: crossbeam_channel::Sender<()>,
}

pub(super) struct Driver {
    pub(super) shared: Arc<Shared>,
    pub(super) core: rove_core::node::Node,
    pub(super) proposals: Receiver<Event>,
    /// Reports of the writers. A writer may wait for room in this channel, so each turn reads it.
    pub(super) reports: Receiver<Event>,
    pub(super) peers: Arc<dyn Peers>,
    pub(super) writers: Writers,
    pub(super) snapshots: SnapshotJobs,
    pub(super) fetcher: Fetcher,
    pub(super) waiting: Waiting,
    /// By the number of the partition.
    pub(super) queue_limits: Vec<QueueLimit>,
    pub(super) budget: RoundBudget,
    /// The time until which new commands stay in their channel.
    pub(super) gathers_until: Option<Instant>,
    /// Set when the node has stopped, has failed or was killed. No action follows.
    pub(super) end: Option<Result<(), FatalError>>,
    pub(super) started: Instant,
}

/// Callers that wait for an answer of the core.
#[derive(Default)]
pub(super) struct Waiting {
    next: u64,
    reads: HashMap<u64, oneshot::Sender<bool>>,
    handovers: HashMap<u64, HandoverRequest>,
}

impl Driver {
    pub(super) fn handle(&mut self, inputs: impl Iterator<Item = Input>) {
        if self.end.is_some() {
            return;
        }
        let mut now = None;
        for input in inputs {
            if !matches!(input, Input::Peer(_)) {
                now = None;
            }
            match input {
                Input::Tick => self.tick(),
                Input::Peer(event) => self.handle_at(event, &mut now),
                Input::Read(read) => self.read(read),
                Input::Handover(handover) => self.hand_over(handover),
                Input::Snapshot(event) => self.snapshot_event(*event),
            }
        }
    }

    pub(super) fn take_reports(&mut self) {
        let mut now = None;
        while let Ok(report) = self.reports.try_recv() {
            self.handle_at(report, &mut now);
        }
    }

    /// Gives the core the queued commands. Returns false if some may be left.
    pub(super) fn take_commands(&mut self) -> bool {
        let mut now = None;
        let queued = self.proposals.len();
        let mut taken = 0;
        while taken < MAX_TAKEN
            && let Ok(proposal) = self.proposals.try_recv()
        {
            // A later command may have made the node date by its clock.
            if taken >= queued {
                now = None;
            }
            self.handle_at(proposal, &mut now);
            taken += 1;
        }
        self.gathers_until = self.budget.take(taken).map(|wait| Instant::now() + wait);
        taken < MAX_TAKEN
    }

    /// Carries out all actions of the core.
    pub(super) fn act(&mut self) {
        if self.shared.killed.load(Ordering::Acquire) {
            self.end.get_or_insert(Ok(()));
        }
        // The channel may still have commands that were accepted before the stop.
        if self.shared.phase() == Phase::Stopping && self.proposals.is_empty() {
            self.core.handle(Event::Stop, self.now());
        }
        while self.end.is_none()
            && let Some(action) = self.core.poll_action()
        {
            self.end = self.carry_out(action).map(ControlFlow::break_value).transpose();
        }
        self.shared.stats.replica_rounds.inc();
        self.shared.stats.log_entries_proposed.inner().store(self.core.entries_proposed(), Ordering::Relaxed);
    }

    fn now(&self) -> Now {
        self.shared.clock.for_event(self.started.elapsed())
    }

    /// Gives the core one of several events that share a reading of the clocks.
    fn handle_at(&mut self, event: Event, now: &mut Option<Now>) {
        if self.end.is_none() {
            let now = *now.get_or_insert_with(|| self.now());
            self.core.handle(event, now);
        }
    }

    fn tick(&mut self) {
        if let Some(map) = self.shared.members.take_followed() {
            self.core.handle(Event::Members(map), self.now());
        }
        self.core.handle(Event::DiskLow(self.shared.stats.disk_low.get() != 0), self.now());
        self.core.handle(Event::DiskSpare(self.shared.disk_spare.load(Ordering::Relaxed)), self.now());
        let orders = std::mem::take(&mut *self.shared.vitals.orders.lock());
        for order in orders {
            self.core.handle(order, self.now());
        }
        self.core.handle(Event::Tick, self.now());
        for (limit, admission) in self.queue_limits.iter_mut().zip(&self.shared.admissions) {
            admission.set_max_commands(limit.tick(self.started.elapsed(), admission.queued()));
        }
        self.budget.tick(self.started.elapsed());
        self.shared.stats.replica_ticks.inc();
        self.show_status();
    }

    fn read(&mut self, ReadRequest { partition, done }: ReadRequest) {
        let id = self.waiting.next_id();
        self.waiting.reads.insert(id, done);
        self.core.handle(Event::Read { partition, id }, self.now());
    }

    fn hand_over(&mut self, request: HandoverRequest) {
        let id = self.waiting.next_id();
        let event = Event::HandOver { partition: request.partition, to: request.to, id };
        self.waiting.handovers.insert(id, request);
        self.core.handle(event, self.now());
    }

    fn snapshot_event(&mut self, event: SnapshotEvent) {
        let event = self.snapshots.event(event);
        self.core.handle(event, self.now());
    }

    /// Carries out an action. Breaks when the node may end.
    fn carry_out(&mut self, action: Action) -> Result<ControlFlow<()>, FatalError> {
        match action {
            // A closed channel means that the writer has failed. Its supervisor stops the node.
            Action::WriteLog(round) => _ = self.writers.log.try_send(round),
            // The channel has room for one read of each partition.
            Action::ReadLog { partition, entries } => _ = self.writers.log_reader.try_send((partition, entries)),
            Action::Apply { writer, round } => self.apply(writer, round)?,
            // The flusher takes one request at a time, and the core sends one at a time.
            Action::Flush => _ = self.writers.flusher.try_send(()),
            Action::Checkpoint => _ = self.writers.directory.try_send(DirectoryWork::Checkpoint),
            Action::SendRaft { to, messages } => self.peers.send_raft(to, messages),
            Action::SendForward { to, forward } => self.peers.send_forward(to, forward),
            Action::SendForwardAck { to, ack } => self.peers.send_forward_ack(to, ack),
            Action::SendThin { to, message } => self.peers.send_thin(to, message),
            Action::FetchChunk { partition } => self.fetcher.fetch(partition),
            Action::Release { partition, commands, bytes } => {
                self.admission(partition).leave(commands, bytes);
                self.queue_limits[usize::from(partition.0)].finished(commands);
            }
            Action::GiveUp { partition, envelopes } => self.give_up(partition, &envelopes),
            // The caller may have given up.
            Action::ReadDone { id, current } => {
                _ = self.waiting.reads.remove(&id).map(|done| done.send(current));
            }
            Action::HandOverDone { id, result } => {
                _ = self.waiting.handovers.remove(&id).map(|request| request.done.send(result));
            }
            Action::LeaderChanged { partition, leader } => self.led(partition, leader),
            Action::Open { partition, open } => self.opened(partition, open),
            Action::SendSnapshot { partition, to, is_thin } => self.snapshots.send(partition, to, is_thin),
            Action::StopSnapshot { partition, to } => self.snapshots.stop(partition, to),
            Action::SnapshotMessage { partition, to, message } => self.snapshots.captured(partition, to, message),
            Action::Staged { id, verdict } => self.snapshots.judged(id, verdict),
            Action::MembershipStep { partition, step } => match step {
                Ok(step) => tracing::info!(%partition, ?step, "the Raft group changes according to the member map"),
                // The core tries again with the next tick.
                Err(error) => tracing::debug!(%partition, %error, "a change of the Raft group has to wait"),
            },
            // The message has no effect here. The sender's operator must find the cause.
            Action::Refused { partition, from, error } => {
                self.shared.stats.peer_messages_refused.inc();
                tracing::debug!(%partition, peer = %from, %error, "an invalid message from a peer was dropped");
            }
            Action::Ready => {
                self.show_status();
                self.shared.enter(Phase::Ready);
                tracing::info!("every partition has caught up");
            }
            Action::Stopped { done } => {
                if !done {
                    tracing::warn!("the node stops before all accepted commands are finished");
                }
                return Ok(ControlFlow::Break(()));
            }
            Action::Fail { partition, reason } => return Err(FatalError::Replica { partition, reason }),
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Gives a writer its round, with the staged snapshots to install.
    fn apply(&mut self, writer: usize, round: ApplyRound) -> Result<(), FatalError> {
        let ApplyRound { entries, copies, installs, keeps_results } = round;
        let installs = installs.into_iter().map(|(partition, install)| {
            let missing =
                || FatalError::Apply { partition, message: "there is no staged snapshot to install".to_owned() };
            Ok((install, self.snapshots.take(partition).ok_or_else(missing)?))
        });
        let installs = installs.collect::<Result<Vec<_>, FatalError>>()?;
        if writer == DIRECTORY_WRITER {
            let entries = entries.into_iter().flat_map(|(_, entries)| entries).collect();
            let install = installs.into_iter().find_map(|(install, staged)| match staged {
                Staged::Directory(staged) => Some((install, staged)),
                Staged::Conversations(_) => None,
            });
            _ = self.writers.directory.try_send(DirectoryWork::Apply(DirectoryRound { entries, install }));
        } else {
            let conversations = |(install, staged)| match staged {
                Staged::Conversations(staging) => Some((install, staging)),
                Staged::Directory(_) => None,
            };
            let installs = installs.into_iter().filter_map(conversations).collect();
            _ = self.writers.state[writer - 1].try_send(StateRound { entries, copies, installs, keeps_results });
        }
        Ok(())
    }

    fn admission(&self, partition: PartitionId) -> &Admission {
        &self.shared.admissions[usize::from(partition.0)]
    }

    /// Wakes the callers of commands whose outcome is unknown.
    fn give_up(&self, partition: PartitionId, envelopes: &[Envelope]) {
        for envelope in envelopes {
            self.admission(partition).leave(1, envelope.command.len());
            self.shared.tickets.take(envelope.origin);
        }
    }

    fn led(&self, partition: PartitionId, leader: Option<Leadership>) {
        let node = leader.map(|leader| leader.node);
        self.shared.leaders.send_if_modified(|leaders| {
            let shown = leaders.get_mut(usize::from(partition.0));
            shown.is_some_and(|shown| std::mem::replace(shown, node) != node)
        });
        let leads = node == Some(self.shared.id);
        let term = leader.map(|leader| leader.term);
        tracing::info!(%partition, leads, leader = ?node, ?term, "the leader or its term has changed");
    }

    fn opened(&self, partition: PartitionId, open: bool) {
        self.admission(partition).set_open(open);
        let status = self.core.status(partition);
        if open {
            tracing::info!(%partition, "the partition accepts commands again");
        } else if status.is_some_and(|status| status.restoring) {
            if status.is_some_and(|status| status.holding == Holding::Whole) {
                tracing::warn!(%partition, "the state of the partition is lost: waiting for a copy from its leader");
            } else {
                tracing::warn!(%partition, "the thin replica has missed too much: waiting for a copy from its leader");
            }
        } else if status.is_some_and(|status| status.halted) {
            // The writer has logged the reason.
            tracing::warn!(%partition, "the partition is halted: commands are rejected");
        } else {
            tracing::warn!(
                %partition,
                "no leader of the partition can be reached: commands are rejected"
            );
        }
    }

    /// Publishes the status of all partitions, for metrics and operators.
    pub(super) fn show_status(&self) {
        let status = |(partition, status): (PartitionId, rove_core::node::Status)| PartitionStats {
            partition,
            role: match status.replica.role {
                _ if status.restoring => Role::Restoring,
                _ if status.halted => Role::Halted,
                ReplicaRole::Follower if status.replica.membership == Membership::Learner => Role::Learner,
                ReplicaRole::Follower => Role::Follower,
                ReplicaRole::Candidate => Role::Candidate,
                ReplicaRole::Leader => Role::Leader,
            },
            holding: status.holding,
            leader: status.replica.leader.map(node_of),
            term: status.replica.term,
            elections: status.replica.elections,
            last: status.replica.last,
            committed: status.replica.committed,
            applied: status.replica.applied,
            durable: status.durable,
            state_hash: status.state_hash,
            log_entries: status.replica.log_entries,
            log_bytes: status.replica.log_bytes,
            queued: self.admission(partition).queued(),
            stalled: status.stalled,
        };
        let copied = self.core.statuses().any(|(_, status)| status.copied);
        self.shared.members.copied.store(copied, Ordering::Release);
        let restoring = self.core.statuses().filter(|(_, status)| status.restoring).count();
        self.shared.stats.partitions_restoring.inner().store(restoring as u64, Ordering::Release);
        *self.shared.status.lock() = self.core.statuses().map(status).collect();
        self.shared.members.set_groups(self.core.groups().map(|(_, group)| group).collect());
        *self.shared.vitals.of_core.lock() = self.core.vitals();
        let stats = &self.shared.stats;
        let timeout = self.core.statuses().map(|(_, status)| status.election_timeout).max().unwrap_or_default();
        stats.election_timeout_milliseconds.set(timeout.as_millis().try_into().unwrap_or(0));
        stats.proposals_queued.set(self.shared.admissions.iter().map(Admission::queued).sum::<usize>() as u64);
        stats.log_kept_bytes.set(self.core.statuses().map(|(_, status)| status.replica.kept_bytes).sum());
        let holding = |holding| self.core.statuses().filter(|(_, status)| status.holding == holding).count() as u64;
        stats.partitions_thin.set(holding(Holding::Thin));
        stats.partitions_filling.set(holding(Holding::Filling));
        stats.results_kept_bytes.set(self.core.result_bytes() as u64);
        stats.tickets.set(self.shared.tickets.waiting() as u64);
        stats.gates_done.inner().store(self.core.gates_delivered(), Ordering::Relaxed);
    }
}

impl Waiting {
    fn next_id(&mut self) -> u64 {
        self.next += 1;
        self.next
    }
}
