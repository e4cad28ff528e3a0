//! The events that a world gives to a node, and the actions that it gets back.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use rove_core::cluster::membership::MemberMap;
use rove_core::command::Gate;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::thin::Message;
use rove_protocol::ids::{ConversationId, NodeId, PartitionId, Seq};

use super::duties::Report;
use super::snapshots::{Due, SnapshotMessage};
use super::{Node, thin};
use crate::bugs::Bug;
use crate::faults::{Fault, Fired};
use crate::journal::Record;
use crate::network::Network;
use crate::options::Plan;
use crate::rng::Rng;
use crate::wire::{SessionId, ToClient, ToNode};

/// Encoded Raft messages that travel to a node together.
type Mail = Vec<(PartitionId, Bytes)>;

#[derive(Debug, Clone)]
pub enum NodeEvent {
    Tick,
    Raft(NodeId, Mail),
    Forward(NodeId, Forward),
    /// The acknowledgement of forwarded commands by a leader.
    Ack(NodeId, ForwardAck),
    LinkUp(NodeId),
    /// The disk has completed a write of the log.
    Written,
    /// The disk reads some of these entries from the log.
    ReadLog(PartitionId, RangeInclusive<u64>),
    /// A writer of the state starts its next work.
    Write(usize),
    /// The state of all conversations is durable.
    Flushed,
    Client(SessionId, ToNode),
    SessionGone(SessionId),
    /// A read or a wait of an inbox has ended.
    Inbox(SessionId),
    /// The read pool is full for this time.
    FullReads(u64),
    /// The node delivers no gates for this time.
    HoldGates(u64),
    /// The timer of a continuation has ended.
    Timer(u64),
    /// A command of an operator, or of a program that is not simulated. Nobody gets its outcome.
    Propose(PartitionId, Vec<u8>),
    /// An operator hands over all leaderships to a node.
    Transfer(NodeId),
    /// The node sends its report and checks its leaderships.
    Look,
    /// The report of another node.
    Report(NodeId, Report),
    Snapshot(NodeId, SnapshotMessage),
    SnapshotDue(PartitionId, Due),
    Thin(NodeId, Message),
    ThinDue(thin::Due),
    /// The checker lets the node read the history from this event on.
    Probe(ConversationId, Seq),
    /// The checker demands a write and a read, under this number.
    Demand(u64, PartitionId),
}

/// An action of a node, which the world carries out.
#[derive(Debug)]
pub enum Action {
    /// Sends Raft messages to a node. They can be lost.
    Raft(NodeId, Mail),
    /// Sends forwarded commands to a node, in order.
    Forward(NodeId, Forward),
    /// Sends an acknowledgement to a node, in order.
    Ack(NodeId, ForwardAck),
    /// Sends a message to a client, in order.
    Client(SessionId, ToClient),
    /// Returns an event to this node after some microseconds, unless the node has stopped.
    After(u64, NodeEvent),
    Record(Record),
    /// This node is the first one that has applied this entry.
    Committed(PartitionId, Bytes),
    /// This node has appended an event to its copy of a log.
    Appended(ConversationId, Seq, Bytes),
    /// Sends a message about a snapshot to a node. It can be lost.
    Snapshot(NodeId, SnapshotMessage),
    /// Sends a message about thin replicas to a node. It can be lost.
    Thin(NodeId, Message),
    /// Sends the report of this node to another one. It can be lost.
    Report(NodeId, Report),
    /// The directory has applied a member map.
    Members(MemberMap),
    /// The gates in the outbox of the directory.
    Gates(Vec<(u64, Gate)>),
    /// All partitions have applied the gates up to this number.
    GatesDone(u64),
    /// A sync has failed, and the node stops.
    FailStop,
    /// The node has reached the step at which it is to crash.
    Crash(Fault),
}

pub struct Context<'a> {
    pub now_us: u64,
    pub rng: &'a mut Rng,
    pub plan: &'a Plan,
    pub bug: Option<Bug>,
    pub fired: &'a mut Fired,
    /// The last entry of each partition that any node has applied.
    pub applied_anywhere: &'a mut BTreeMap<PartitionId, u64>,
    /// The other nodes that can answer a read of history now.
    pub peers: Vec<&'a Node>,
    /// `None` in a world whose links never fail.
    pub network: Option<&'a Network>,
    pub actions: Vec<Action>,
}

impl Context<'_> {
    pub(super) fn record(&mut self, record: Record) {
        self.actions.push(Action::Record(record));
    }

    pub(super) fn after(&mut self, delay_us: u64, event: NodeEvent) {
        self.actions.push(Action::After(delay_us, event));
    }
}
