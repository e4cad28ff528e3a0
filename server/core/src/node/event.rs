//! The events that the node core handles.

use std::sync::Arc;
use std::time::Duration;

use rove_protocol::ids::{NodeId, PartitionId};

use crate::cluster::membership::MemberMap;
use crate::cluster::timing::Delays;
use crate::command::Envelope;
use crate::directory::OutboxRow;
use crate::partition::forwarding::{Forward, ForwardAck};
use crate::raft::{GroupMember, LogEntry, PeerMessage};
use crate::thin::{self, Chunk, Holding, Written};

/// The time of an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Time since the node started. It never goes back.
    pub clock: Duration,
    /// Milliseconds of the Unix epoch, used only as the timestamp of proposed entries. `None` if
    /// the node does not know the time yet: then it proposes nothing.
    pub time_ms: Option<u64>,
    /// Added to the time for the entries of conversations. The directory removes tokens and keys by
    /// its time, so one clock alone must not move it.
    pub dates_ahead_ms: u64,
}

/// The progress of a partition's state, with the commands of this node that were answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    pub index: u64,
    /// The term of the entry at `index`.
    pub term: u64,
    /// The hash of the state at `index`.
    pub state_hash: u64,
    /// Tickets of the answered commands, in the order of the log.
    pub answered: Vec<u64>,
    /// One for each write of applied entries, if their round has asked for it.
    pub results: Vec<Written>,
    /// See [`Change::holding`](thin::Change::holding).
    pub holding: Option<Holding>,
}

/// An event that the node core handles.
#[derive(Debug)]
pub enum Event {
    /// One tick of Raft's clock.
    Tick,
    /// Finish the accepted commands, and end. [`Action::Stopped`](super::Action::Stopped) follows.
    Stop,
    /// A command of this node, which admission has accepted.
    Propose {
        partition: PartitionId,
        /// The command, with the ticket of its caller.
        envelope: Envelope,
    },
    /// A linearizable read is requested. [`Action::ReadDone`](super::Action::ReadDone) follows.
    Read {
        partition: PartitionId,
        id: u64,
    },
    /// A handover of leadership is requested. [`Action::HandOverDone`](super::Action::HandOverDone)
    /// follows.
    HandOver {
        partition: PartitionId,
        /// The new leader.
        to: NodeId,
        id: u64,
    },
    /// Stop leading a partition, although no other node has taken over.
    Resign(PartitionId),
    /// New measurements, which the timeouts follow.
    Delays(Delays),
    /// A new member map. It is durable on this node, and its nodes may connect.
    Members(Arc<MemberMap>),
    Raft {
        from: NodeId,
        messages: Vec<(PartitionId, PeerMessage)>,
    },
    /// Another node forwards commands.
    Forward {
        from: NodeId,
        forward: Forward,
    },
    /// A leader reports which forwarded command it expects next.
    ForwardAck {
        from: NodeId,
        ack: ForwardAck,
    },
    /// A message about thin replicas.
    Thin {
        from: NodeId,
        message: thin::Message,
    },
    /// Ends [`Action::FetchChunk`](super::Action::FetchChunk). `None` if there is no chunk.
    Chunk {
        partition: PartitionId,
        chunk: Option<Chunk>,
    },
    /// A new connection to a node is open. Messages sent on the previous one may be lost.
    LinkUp(NodeId),
    /// The oldest rounds of the log are written, and synced where Raft needs it.
    LogWritten {
        rounds: usize,
    },
    /// The entries that [`Action::ReadLog`](super::Action::ReadLog) asked for. Empty if they could
    /// not be read.
    LogRead {
        partition: PartitionId,
        entries: Vec<LogEntry>,
    },
    /// The disk has less free space than its reserve (true), or enough again.
    DiskLow(bool),
    /// The free bytes of the disk that messages and files do not need soon.
    DiskSpare(u64),
    /// A writer has applied entries, and readers see them.
    Applied {
        writer: usize,
        /// The number of finished rounds. A round with installs reports its entries before it is
        /// finished.
        rounds: usize,
        partitions: Vec<(PartitionId, Applied)>,
    },
    /// A writer cannot apply the next entry of a partition, because of a bug, or because a newer
    /// release has written it. The entries before it were reported. The writer ignores the
    /// partition from now on.
    Halted(PartitionId),
    /// A staged snapshot is installed durably. The entries of its round were reported before.
    Installed {
        partition: PartitionId,
        state_hash: u64,
        holding: Holding,
    },
    /// The oldest rows of the directory's outbox have changed.
    Outbox(Vec<OutboxRow>),
    /// The conversations' state is durable up to these indexes. Ends
    /// [`Action::Flush`](super::Action::Flush).
    Flushed(Vec<(PartitionId, u64)>),
    /// The directory is durable up to this index, or `None` if no checkpoint was possible. Ends
    /// [`Action::Checkpoint`](super::Action::Checkpoint).
    Checkpointed(Option<u64>),
    /// A partition's state was captured, to be sent.
    /// [`Action::SnapshotMessage`](super::Action::SnapshotMessage) follows.
    Captured {
        partition: PartitionId,
        to: GroupMember,
        /// The last index applied in the captured state.
        index: u64,
    },
    /// The sending of a snapshot has ended. Ends each
    /// [`Action::SendSnapshot`](super::Action::SendSnapshot).
    SnapshotSent {
        partition: PartitionId,
        to: GroupMember,
        /// Whether the replica has accepted it.
        ok: bool,
    },
    /// A snapshot from another node is staged beside the partition's state.
    /// [`Action::Staged`](super::Action::Staged) follows.
    Staged {
        id: u64,
        partition: PartitionId,
        from: NodeId,
        /// The Raft message that came with it.
        message: Box<PeerMessage>,
        /// True if the snapshot is for a thin replica, and so lacks the history.
        is_thin: bool,
    },
}
