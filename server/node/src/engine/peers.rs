//! The interface between the node and the transport to its peers.

use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use rove_core::node::Event;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_core::thin;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::sync::mpsc::{self, Receiver, Sender};

use super::history::Answers;
use super::snapshots::{self, SnapshotInbox};
use crate::interconnect::{CallError, SnapshotError, SnapshotHeader, SnapshotReceiver, SnapshotSource};

/// The size of the queue of events from peers. The driver takes all of them at once, so the queue
/// is full only if the driver is delayed. Events that do not fit are dropped: Raft and the
/// forwarding of commands send them again.
const INBOX: usize = 4_096;

/// Sends messages to peers. The driver calls these methods, so they must not block. They drop what
/// cannot be sent.
pub trait Peers: Send + Sync + 'static {
    /// Sends Raft messages of any partitions to the replicas of node `to`.
    fn send_raft(&self, to: NodeId, messages: Vec<(PartitionId, PeerMessage)>);
    /// Sends commands to a leader on node `to`.
    fn send_forward(&self, to: NodeId, forward: Forward);
    /// Sends the number of the forwarded command that a leader on this node expects next.
    fn send_forward_ack(&self, to: NodeId, ack: ForwardAck);
    /// Sends a message about thin replicas.
    fn send_thin(&self, to: NodeId, message: thin::Message);
    /// Returns the result of [`PeerInbox::history`] on node `to`. The driver does not call this.
    fn ask_history(&self, to: NodeId, question: Bytes) -> BoxFuture<'_, Result<Bytes, CallError>>;
    /// Sends a snapshot, as fast as the peer accepts it. The driver does not call this method,
    /// since `source` may block.
    ///
    /// Dropping the future interrupts the transfer. Another call with the same header resumes it.
    fn send_snapshot<'a>(
        &'a self,
        to: NodeId,
        header: SnapshotHeader,
        source: &'a mut dyn SnapshotSource,
    ) -> BoxFuture<'a, Result<(), SnapshotError>>;
}

/// The peers of a node without a cluster.
#[derive(Debug, Clone, Copy)]
pub struct NoPeers;

impl Peers for NoPeers {
    fn send_raft(&self, _to: NodeId, _messages: Vec<(PartitionId, PeerMessage)>) {}
    fn send_forward(&self, _to: NodeId, _forward: Forward) {}
    fn send_forward_ack(&self, _to: NodeId, _ack: ForwardAck) {}
    fn send_thin(&self, _to: NodeId, _message: thin::Message) {}
    fn ask_history(&self, _to: NodeId, _question: Bytes) -> BoxFuture<'_, Result<Bytes, CallError>> {
        Box::pin(ready(Err(CallError::Unlinked)))
    }
    fn send_snapshot<'a>(
        &'a self,
        _to: NodeId,
        _header: SnapshotHeader,
        _source: &'a mut dyn SnapshotSource,
    ) -> BoxFuture<'a, Result<(), SnapshotError>> {
        Box::pin(ready(Err(SnapshotError::Unlinked)))
    }
}

/// Receives what the transport gets from peers. Cheap to clone.
#[derive(Clone)]
pub struct PeerInbox {
    events: Sender<Event>,
    snapshots: SnapshotInbox,
    answers: Answers,
}

impl PeerInbox {
    /// Queues an event from a peer. Returns false if it was dropped, because the queue is full or
    /// the node has stopped.
    pub fn put(&self, event: Event) -> bool {
        self.events.try_send(event).is_ok()
    }

    /// Answers a thin replica's question about history. The answer is empty if the node does not
    /// run.
    pub fn history(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        let answer = self.answers.clone().answer(question);
        Box::pin(async { answer.await.unwrap_or_default() })
    }

    /// Offers a snapshot from node `from`. The answer comes after the node has started.
    pub fn snapshot(
        &self,
        from: NodeId,
        header: SnapshotHeader,
    ) -> BoxFuture<'static, Result<Box<dyn SnapshotReceiver>, String>> {
        Box::pin(self.snapshots.clone().offer(from, header))
    }
}

/// The receiving end of a [`PeerInbox`], for [`Opened::start`](super::Opened::start).
pub struct PeerMail {
    pub(super) events: Receiver<Event>,
    pub(super) snapshots: mpsc::Receiver<snapshots::Request>,
    pub(super) answers: Answers,
}

/// Creates an inbox and its receiving end.
pub fn inbox() -> (PeerInbox, PeerMail) {
    let (sender, receiver) = mpsc::channel(INBOX);
    let (snapshots, offered) = snapshots::requests();
    let mail = PeerMail { events: receiver, snapshots: offered, answers: Answers::default() };
    (PeerInbox { events: sender, snapshots, answers: mail.answers.clone() }, mail)
}
