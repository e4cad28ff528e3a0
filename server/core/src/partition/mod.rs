//! One partition on one node: its Raft replica, and the path of commands and reads to it.
//!
//! A command takes this path:
//!
//! 1. The node that received it from a client queues it in its [`Router`] ([`Partition::queue`]).
//! 2. The router sends it to the leader's node in a [`Forward`], and keeps it until it is applied.
//! 3. The leader's [`Intake`] accepts each command once, even if it arrives repeatedly.
//! 4. The leader's [`Batcher`] combines the queued commands into one log entry.
//! 5. Raft replicates and commits the entry, and every node applies it.
//! 6. Each node then answers the clients of its own commands. The leader sends no results.
//!
//! During an election, commands wait. If there is no leader for several election timeouts, for
//! example because two of three voters are down, the partition rejects new commands and reports the
//! outcome of the waiting ones as unknown. Clients send them again later. When enough voters are
//! back, they elect a leader, and the partition continues with all committed entries.
//!
//! A linearizable read ([`Partition::read_index`]) requests the commit index from the leader, and
//! waits until this replica has applied it.
//!
//! The caller reports events to a [`Partition`], and then calls [`Partition::outputs`] for the work
//! to do.

pub mod batcher;
pub mod forwarding;
mod handover;
mod members;
mod reads;
#[cfg(test)]
mod tests;

use std::ops::RangeInclusive;
use std::time::Duration;

use rove_protocol::ids::{NodeId, PartitionId};

use crate::cluster::life::Life;
use crate::cluster::timing::{Delays, Timing};
use crate::command::Envelope;
use crate::partition::batcher::Batcher;
use crate::partition::forwarding::{Forward, ForwardAck, Intake, Leadership, Router};
use crate::raft::{
    Committed, Group, GroupMember, Install, MessageError, Outputs, PeerMessage, Persist, ProposeError, Replica,
    ReplicaError, ReplicaStatus, StepError, Truncated, Truncation, node_of,
};
pub use handover::HandoverError;
use reads::Reads;

/// The most commands that a leader queues for its log: two full batches from each of eight nodes.
/// Only a node that ignores its own limits can reach this. Commands over the limit are not
/// accepted, and their node sends them again.
const MAX_GATHERED: usize = 65_536;

/// Ticks without a leader after which a partition rejects commands and gives up the waiting ones:
/// 1.5 s on a LAN. Several election timeouts long, so that only a node without a majority reaches
/// it.
const GIVE_UP_TICKS: u32 = 30;

/// Returns [`GIVE_UP_TICKS`] for these delays: two elections, with the longest timeout before each.
fn give_up_ticks(timing: Timing) -> u32 {
    GIVE_UP_TICKS + 6 * timing.extra_ticks + 2 * timing.write_ticks
}

/// Work to do. The items of each field keep their order. The fields are independent of each other,
/// except for [`PartitionOutputs::install`].
#[derive(Debug, Default)]
pub struct PartitionOutputs {
    /// Replace the state of this replica with the one that was staged for
    /// [`Partition::step_snapshot`]:
    ///
    /// 1. Apply [`PartitionOutputs::committed`] and all earlier entries.
    /// 2. Make the staged state current and durable.
    /// 3. Write [`PartitionOutputs::persists`] to the log.
    ///
    /// Do not call [`Partition::outputs`] before this is done.
    pub install: Option<Install>,
    /// Replace the lost state of this replica with the one that was staged for
    /// [`Partition::step_snapshot`]. Then call [`Partition::restored`]. Other outputs may follow in
    /// the meantime.
    pub copy: Option<Install>,
    /// Replicas that need a snapshot, because the log no longer has their next entries. They are
    /// reported again from time to time until they have one.
    pub snapshots_wanted: Vec<GroupMember>,
    /// See [`Outputs::fetch`].
    pub fetch: Option<RangeInclusive<u64>>,
    pub persists: Vec<Persist>,
    pub messages: Vec<(NodeId, PeerMessage)>,
    pub forwards: Vec<(NodeId, Forward)>,
    pub acks: Vec<(NodeId, ForwardAck)>,
    pub committed: Vec<Committed>,
    /// Finished reads, by the `context` of [`Partition::read_index`]. True: the state contains
    /// every write that was acknowledged before the read. False: the read has timed out.
    pub reads: Vec<(u64, bool)>,
    /// Commands of this node whose outcome is unknown. Report that to their callers.
    pub given_up: Vec<Envelope>,
    pub proposed: u64,
    /// Whether [`Partition::leadership`] has changed.
    pub leadership_changed: bool,
}

/// One partition on one node. See the [module](self).
pub struct Partition {
    node: NodeId,
    replica: Replica,
    router: Router,
    intake: Intake,
    batcher: Batcher,
    reads: Reads,
    leadership: Option<Leadership>,
    /// Whether the leader or its term has changed since the last outputs.
    leadership_changed: bool,
    leaderless_ticks: u32,
    /// True if the partition has had no leader for too long. Only a new leader clears the flag; a
    /// longer timeout does not.
    has_given_up: bool,
    timing: Timing,
    durable: u64,
    /// The last entry of the snapshot that is being installed.
    installing: Option<Truncated>,
}

impl Partition {
    /// Creates the partition of `node` from its recovered replica, whose state is durable up to
    /// index `durable`. `life` distinguishes its commands and reads from those of earlier starts.
    pub fn new(replica: Replica, node: NodeId, life: Life, durable: u64) -> Self {
        let partition = replica.config().partition;
        Self {
            node,
            replica,
            router: Router::new(partition, life),
            intake: Intake::default(),
            batcher: Batcher::default(),
            reads: Reads::new(node, life),
            leadership: None,
            leadership_changed: false,
            leaderless_ticks: 0,
            has_given_up: false,
            timing: Timing::default(),
            durable,
            installing: None,
        }
    }

    pub fn id(&self) -> PartitionId {
        self.replica.config().partition
    }

    pub fn status(&self) -> ReplicaStatus {
        self.replica.status()
    }

    pub fn replica(&mut self) -> &mut Replica {
        &mut self.replica
    }

    pub fn group(&self) -> Group {
        self.replica.group()
    }

    /// Returns the leader, if one is known.
    pub fn leadership(&self) -> Option<Leadership> {
        self.leadership
    }

    pub fn leads(&self) -> bool {
        self.leadership.is_some_and(|leadership| leadership.node == self.node)
    }

    /// Returns whether commands are accepted. They are rejected when there has been no leader for
    /// several election timeouts, and while this replica applies nothing.
    pub fn is_open(&self) -> bool {
        !self.has_given_up && !self.is_restoring() && !self.is_halted()
    }

    /// Returns whether another replica needs a copy of this leader's state.
    pub fn is_copied(&self) -> bool {
        self.replica.is_copied()
    }

    /// Returns whether this program cannot apply the next entry.
    pub fn is_halted(&self) -> bool {
        self.replica.is_halted()
    }

    /// Returns whether this replica has lost its state, and waits for a copy of it.
    pub fn is_restoring(&self) -> bool {
        self.replica.is_restoring()
    }

    /// Returns the last index whose effects are durable in the state.
    pub fn durable(&self) -> u64 {
        self.durable
    }

    /// Returns the number of this node's commands that are not applied yet.
    pub fn waiting(&self) -> usize {
        self.router.len()
    }

    /// Returns whether no accepted command is in progress.
    pub fn is_idle(&self) -> bool {
        let status = self.replica.status();
        self.router.is_empty() && self.batcher.is_empty() && (!self.leads() || status.last == status.applied)
    }

    /// Returns whether this replica has applied every write that was acknowledged before it first
    /// reached a leader, and all others that a lost state lacks.
    pub fn caught_up(&self) -> bool {
        self.reads.caught_up() && !self.is_restoring()
    }

    /// Queues a command of this node. The caller has checked the queue's capacity.
    pub fn queue(&mut self, envelope: Envelope) {
        self.router.push(envelope);
    }

    /// Accepts commands that another node forwards to this leader.
    pub fn forwarded(&mut self, from: NodeId, forward: Forward, outputs: &mut PartitionOutputs) {
        // Rule 1 of `forwarding`: only the leader accepts commands.
        if !self.leads() {
            return;
        }
        let room = MAX_GATHERED.saturating_sub(self.batcher.len());
        let (envelopes, ack) = self.intake.take(from, forward, room);
        for envelope in envelopes {
            self.batcher.push(envelope);
        }
        outputs.acks.extend(ack.map(|ack| (from, ack)));
    }

    /// Handles a leader's report of the command that it expects next.
    pub fn forward_acked(&mut self, from: NodeId, ack: ForwardAck) {
        self.router.acked(from, ack);
    }

    /// Notes a new connection to `node`. Messages sent on the previous one may be lost.
    pub fn link_up(&mut self, node: NodeId) {
        self.router.link_up(node);
    }

    /// Gives a Raft message from node `from` to [`Replica::step`]. Rejects it if its sender is a
    /// replica of another node.
    pub fn step(&mut self, from: NodeId, message: PeerMessage) -> Result<(), StepError> {
        if node_of(message.from()) != from {
            return Err(MessageError::UnknownPeer.into());
        }
        self.replica.step(message)?;
        self.leadership_changed |= self.update_leadership();
        Ok(())
    }

    /// Gives the message of a staged snapshot from node `from` to [`Replica::step_snapshot`]. If
    /// that returns true, [`PartitionOutputs::install`] or [`PartitionOutputs::copy`] follows.
    pub fn step_snapshot(&mut self, from: NodeId, message: PeerMessage) -> Result<bool, StepError> {
        if node_of(message.from()) != from {
            return Err(MessageError::UnknownPeer.into());
        }
        let taken = self.replica.step_snapshot(message)?;
        self.leadership_changed |= self.update_leadership();
        Ok(taken)
    }

    pub fn tick(&mut self) {
        self.replica.tick();
        self.router.tick();
        self.reads.tick(self.timing);
        self.leaderless_ticks = if self.leadership.is_some() { 0 } else { self.leaderless_ticks.saturating_add(1) };
        let is_overdue = self.has_given_up || self.leaderless_ticks >= give_up_ticks(self.timing);
        self.has_given_up = self.leadership.is_none() && is_overdue;
    }

    pub fn timing(&self) -> Timing {
        self.timing
    }

    pub fn follow_delays(&mut self, delays: &Delays, tick: Duration) {
        let voters: Vec<NodeId> = self.replica.voters().into_iter().map(node_of).collect();
        self.timing = delays.timing(self.node, &voters, tick);
        self.replica.set_extra_ticks(self.timing.extra_ticks);
        self.replica.set_write_ticks(self.timing.write_ticks);
        self.replica.set_distant(self.timing.is_distant);
    }

    /// Reports that all writes up to `ticket` are done. See [`Replica::persisted`].
    pub fn persisted(&mut self, ticket: u64) {
        self.replica.persisted(ticket);
        let applied = self.replica.status().applied;
        if let Some(installed) = self.installing.take_if(|installing| installing.index <= applied) {
            self.router.applied(installed.term);
            self.reads.applied(installed.index);
        }
    }

    /// Reports that [`PartitionOutputs::copy`] is installed.
    pub fn restored(&mut self) {
        if let Some(copy) = self.replica.restored() {
            self.router.applied(copy.term);
            self.reads.applied(copy.index);
        }
    }

    /// Reports that all entries up to `index`, which is of `term`, are applied and visible to
    /// readers.
    pub fn applied(&mut self, index: u64, term: u64) -> Result<(), ReplicaError> {
        self.replica.applied(index)?;
        self.router.applied(term);
        self.reads.applied(index);
        Ok(())
    }

    /// Removes a command of this node that was applied and answered. Returns its bytes, or `None`
    /// if it was not waiting.
    pub fn answered(&mut self, ticket: u64) -> Option<usize> {
        self.router.answered(ticket)
    }

    /// Reports that the state is durable up to `index`. Returns the new start of the log, if it can
    /// be truncated.
    pub fn state_durable(&mut self, index: u64) -> Option<Truncation> {
        self.durable = self.durable.max(index);
        self.replica.state_durable(index)
    }

    /// Queues a linearizable read. [`PartitionOutputs::reads`] reports its end under `context`.
    /// Returns false if too many reads are waiting.
    pub fn read_index(&mut self, context: u64) -> bool {
        self.reads.ask(context)
    }

    /// Adds the work that is due now to `outputs`. Call it until it returns false: then there is no
    /// more work, or a snapshot must be installed first. `time_ms` is the timestamp of proposals.
    /// If it is `None`, a leader adds no entries to its log.
    ///
    /// # Errors
    /// Returns the reason if the replica must be quarantined.
    pub fn outputs(&mut self, time_ms: Option<u64>, outputs: &mut PartitionOutputs) -> Result<bool, ReplicaError> {
        self.route(outputs);
        if let Some(time_ms) = time_ms {
            self.propose(time_ms, outputs);
        }
        // Without a leader that can answer, the request would be lost.
        let answerable = if self.leads() { self.replica.leads_with_authority() } else { self.leadership.is_some() };
        if answerable && let Some(context) = self.reads.next() {
            self.replica.read_index(context);
        }
        let more = match self.replica.outputs()? {
            Some(done) => {
                self.take(done, outputs);
                outputs.install.is_none()
            }
            None => false,
        };
        self.reads.take_ready(&mut outputs.reads);
        self.leadership_changed |= self.update_leadership();
        outputs.leadership_changed |= std::mem::take(&mut self.leadership_changed);
        Ok(more)
    }

    fn take(&mut self, done: Outputs, outputs: &mut PartitionOutputs) {
        outputs.persists.extend(done.persist);
        outputs.messages.extend(done.messages.into_iter().map(|message| (node_of(message.to()), message)));
        outputs.committed.extend(done.committed);
        outputs.snapshots_wanted.extend(done.snapshots_wanted);
        outputs.fetch = outputs.fetch.take().or(done.fetch);
        outputs.copy = outputs.copy.take().or(done.copy);
        if let Some(install) = done.install {
            // The snapshot may contain commands that this node has sent. Their outcome cannot be
            // known.
            outputs.given_up.append(&mut self.router.give_up(false));
            self.installing = Some(Truncated { index: install.index, term: install.term });
            outputs.install = Some(install);
        }
        let applied = self.replica.status().applied;
        done.reads.into_iter().for_each(|(context, index)| self.reads.found(context, index, applied));
    }

    /// Sends the waiting commands to the leader, which may be this node. Gives them up if there has
    /// been no leader for too long.
    fn route(&mut self, outputs: &mut PartitionOutputs) {
        if !self.is_open() {
            outputs.given_up.append(&mut self.router.give_up(true));
        }
        while let Some((leader, forward)) = self.router.next_forward() {
            if leader != self.node {
                outputs.forwards.push((leader, forward));
                continue;
            }
            // This acknowledgement cannot get lost, because it does not leave the node.
            let mut own = PartitionOutputs::default();
            self.forwarded(leader, forward, &mut own);
            own.acks.into_iter().for_each(|(from, ack)| self.router.acked(from, ack));
        }
    }

    fn propose(&mut self, time_ms: u64, outputs: &mut PartitionOutputs) {
        let extra = self.timing.extra_batches;
        while let Some(taken) = self.batcher.take(time_ms, self.replica.uncommitted().saturating_sub(extra)) {
            match self.replica.propose(taken.batch.encode()) {
                Ok(()) => outputs.proposed += 1,
                Err(ProposeError::Busy) => {
                    self.batcher.put_back(taken);
                    break;
                }
                // Their nodes send these commands again to the new leader.
                Err(ProposeError::NotLeader { .. }) => break,
            }
        }
    }

    /// Updates the leader and its term. Returns whether either has changed.
    fn update_leadership(&mut self) -> bool {
        let status = self.replica.status();
        let now = status.leader.map(|leader| Leadership { node: node_of(leader), term: status.term });
        if now == self.leadership {
            return false;
        }
        self.leadership = now;
        // These commands were queued in an old term. Their nodes send them again to the new leader.
        self.batcher.drain().for_each(drop);
        if self.leads() {
            self.intake.lead(status.term);
        }
        self.router.led_by(now);
        true
    }
}
