//! The trait through which the interconnect delivers the messages of peers to the node.

use bytes::Bytes;
use futures::future::BoxFuture;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_protocol::ids::{NodeId, PartitionId};

#[cfg(doc)]
use super::registry;
use super::{NotAllowed, PeerHello, Pipe, SnapshotHeader, SnapshotReceiver};

/// Receives messages and events from peers.
///
/// The methods run on the tasks that read from the network. They must not block, except where
/// noted, and must drop messages for which they have no capacity.
pub trait PeerSink: Send + Sync {
    /// Receives Raft messages, grouped as they were sent. The receiver must check that the sender
    /// of each message is a replica of `from`.
    fn raft(&self, from: NodeId, messages: Vec<(PartitionId, PeerMessage)>);

    fn forward(&self, from: NodeId, forward: Forward);

    /// Receives a leader's acknowledgement of forwarded commands.
    fn forward_ack(&self, from: NodeId, ack: ForwardAck);

    fn presence(&self, from: NodeId, presence: Bytes);

    /// Called when a connection was made. Messages sent over the previous one may be lost. If a new
    /// connection replaces another, there is no [`PeerSink::link_down`] in between.
    fn link_up(&self, peer: NodeId, hello: PeerHello);

    fn link_down(&self, peer: NodeId);

    /// Checks whether a peer may connect. May block, for example on a disk.
    ///
    /// # Errors
    /// The reason, for the logs of both nodes. For example, the peer runs with an old copy of its
    /// disk.
    fn hello_allowed(&self, hello: &PeerHello) -> Result<(), NotAllowed>;

    /// Checks the `Hello` of an existing connection again, after the cluster's formation has
    /// changed.
    ///
    /// # Errors
    /// The reason why the connection must end.
    fn link_allowed(&self, hello: &PeerHello) -> Result<(), NotAllowed>;

    /// Called when the peer `by` reports that this node was removed from the cluster.
    fn removed(&self, by: NodeId) {
        let _ = by;
    }

    /// Receives the peer's formation state: after every [`PeerSink::link_up`], and after each
    /// change. May block.
    fn formation(&self, from: NodeId, formation: Bytes) {
        let _ = (from, formation);
    }

    /// Answers a request with at most 64 KiB. The future is dropped when the peer stops waiting.
    fn call(&self, from: NodeId, question: Bytes) -> BoxFuture<'static, Bytes>;

    /// Answers a request about files with at most [`registry::FILE_CHUNK_BYTES`]. The future is
    /// dropped when the peer stops waiting.
    fn files(&self, question: Bytes) -> BoxFuture<'static, Bytes>;

    /// Receives a message about thin replicas.
    fn thin(&self, from: NodeId, message: Bytes);

    /// Answers a read of history with at most [`registry::HISTORY_BYTES`]. The future is dropped
    /// when the peer stops waiting.
    fn history(&self, question: Bytes) -> BoxFuture<'static, Bytes>;

    /// Receives the stream of a node that wants a part of its backup cut here.
    fn backup(&self, pipe: Pipe) {
        drop(pipe);
    }

    /// Answers a machine that wants to join. Anybody can send such a request.
    fn join(&self, from: std::net::SocketAddr, request: Bytes) -> BoxFuture<'static, Bytes> {
        let _ = (from, request);
        Box::pin(std::future::ready(Bytes::new()))
    }

    /// Accepts a snapshot. The receiver reports which chunks it already has.
    ///
    /// # Errors
    /// The reason why the snapshot is rejected. It is sent to the sender.
    fn snapshot(
        &self,
        from: NodeId,
        header: SnapshotHeader,
    ) -> BoxFuture<'static, Result<Box<dyn SnapshotReceiver>, String>>;
}
