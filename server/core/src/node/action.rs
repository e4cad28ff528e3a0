//! The actions of the node core.

use std::ops::RangeInclusive;

use rove_protocol::ids::{NodeId, PartitionId};

use crate::cluster::membership::Step;
use crate::command::Envelope;
use crate::partition::HandoverError;
use crate::partition::forwarding::{Forward, ForwardAck, Leadership};
use crate::raft::{
    Committed, GroupMember, Install, MembersError, MessageError, PeerMessage, Persist, ReplicaError, Truncation,
};
use crate::thin;

/// A round for the writer of the log: changes of any partitions, written with one sync.
#[derive(Debug, Default)]
pub struct LogRound {
    /// In order within each partition.
    pub persists: Vec<(PartitionId, Persist)>,
    /// The new start of each truncated log.
    pub truncations: Vec<(PartitionId, Truncation)>,
}

impl LogRound {
    pub fn is_empty(&self) -> bool {
        self.persists.is_empty() && self.truncations.is_empty()
    }
}

/// A round for one writer of the state.
#[derive(Debug, Default)]
pub struct ApplyRound {
    /// Committed entries to apply, in order within each partition.
    pub entries: Vec<(PartitionId, Vec<Committed>)>,
    /// Work for the [`Copier`](crate::thin::Copier) of replicas that are not whole, after
    /// `entries`.
    pub copies: Vec<(PartitionId, thin::Work)>,
    /// Staged snapshots to install durably after these. Each has the verdict [`Verdict::Taken`].
    pub installs: Vec<(PartitionId, Install)>,
    /// Whether to report the [results](super::Applied::results) of `entries`.
    pub keeps_results: bool,
}

impl ApplyRound {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.copies.is_empty() && self.installs.is_empty()
    }
}

/// The decision about a staged snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Keep it. A later [`ApplyRound`] installs it.
    Taken,
    /// Delete it: the replica has everything in it.
    Useless,
    /// Delete it, for this reason.
    Refused(String),
}

/// An action to carry out.
#[derive(Debug)]
pub enum Action {
    /// Write a round to the log. [`Event::LogWritten`](super::Event::LogWritten) follows.
    WriteLog(LogRound),
    /// Read these entries from the log on disk: as many as fit into
    /// [`MAX_MESSAGE_BYTES`](crate::raft::MAX_MESSAGE_BYTES), and at least one.
    /// [`Event::LogRead`](super::Event::LogRead) follows. Each partition has one such read in
    /// progress.
    ReadLog { partition: PartitionId, entries: RangeInclusive<u64> },
    /// Apply a round. [`Event::Applied`](super::Event::Applied) follows.
    Apply { writer: usize, round: ApplyRound },
    /// Make the state of all conversations durable. [`Event::Flushed`](super::Event::Flushed)
    /// follows.
    Flush,
    /// Make the directory durable, as a round of its writer.
    /// [`Event::Checkpointed`](super::Event::Checkpointed) follows.
    Checkpoint,
    /// Send Raft messages. They may be lost.
    SendRaft { to: NodeId, messages: Vec<(PartitionId, PeerMessage)> },
    /// Send commands to a leader, in order.
    SendForward { to: NodeId, forward: Forward },
    /// Send a node the number of the forwarded command that is expected next.
    SendForwardAck { to: NodeId, ack: ForwardAck },
    /// Send a message about thin replicas. It may be lost.
    SendThin { to: NodeId, message: thin::Message },
    /// Call [`Chunk::fetch`](thin::Chunk::fetch). [`Event::Chunk`](super::Event::Chunk) follows,
    /// unless the request is lost.
    FetchChunk { partition: PartitionId },
    /// Commands of this node were applied and answered. Release their share of the queue's
    /// capacity.
    Release { partition: PartitionId, commands: usize, bytes: usize },
    /// The outcome of these commands of this node is unknown. Report that to their callers.
    GiveUp { partition: PartitionId, envelopes: Vec<Envelope> },
    /// The answer to [`Event::Read`](super::Event::Read).
    ReadDone {
        id: u64,
        /// Whether the local state has every write that was acknowledged before the read.
        current: bool,
    },
    /// The answer to [`Event::HandOver`](super::Event::HandOver).
    HandOverDone {
        id: u64,
        /// Whether the handover has begun. [`Action::LeaderChanged`] reports the new leader.
        result: Result<(), HandoverError>,
    },
    /// The leader of a partition, or its term, has changed.
    LeaderChanged {
        partition: PartitionId,
        /// `None` if no leader is known.
        leader: Option<Leadership>,
    },
    /// A partition has started or stopped accepting commands. It stops when it has had no leader
    /// for too long.
    Open { partition: PartitionId, open: bool },
    /// Capture a partition's state and send it as a snapshot.
    /// [`Event::Captured`](super::Event::Captured) and
    /// [`Event::SnapshotSent`](super::Event::SnapshotSent) follow.
    SendSnapshot {
        partition: PartitionId,
        to: GroupMember,
        /// Whether [`thin_mark`](thin::thin_mark) takes the place of the history tables.
        is_thin: bool,
    },
    /// Stop sending a snapshot.
    StopSnapshot { partition: PartitionId, to: GroupMember },
    /// The answer to [`Event::Captured`](super::Event::Captured).
    SnapshotMessage {
        partition: PartitionId,
        to: GroupMember,
        /// The Raft message to send with it, or why the captured state cannot be used.
        message: Result<Box<PeerMessage>, String>,
    },
    /// The answer to [`Event::Staged`](super::Event::Staged).
    Staged { id: u64, verdict: Verdict },
    /// A Raft group has taken a step towards the member map, or has to wait.
    MembershipStep {
        partition: PartitionId,
        /// The step, or the reason to wait.
        step: Result<Step, MembersError>,
    },
    /// An invalid Raft message was dropped. Its sender belongs to another cluster or has a bug.
    Refused { partition: PartitionId, from: NodeId, error: MessageError },
    /// Every partition has applied everything that was acknowledged before the start.
    Ready,
    /// The node may end. This is the last action.
    Stopped {
        /// Whether all accepted commands are done.
        done: bool,
    },
    /// A replica cannot continue, and the process must end. This is the last action.
    Fail { partition: PartitionId, reason: ReplicaError },
}
