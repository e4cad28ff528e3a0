//! Connects the transport between nodes with this node's replicas, membership and presence.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::future::{BoxFuture, OptionFuture};
use rove_core::cluster::formation::Boot;
use rove_core::media::Question;
use rove_core::node::Event;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_core::thin;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_api::admin::Admin;
use rove_server_api::edge::{Hub, PresencePeers};
use rove_server_api::insight::{ExplainCall, TopCall};
use rove_server_api::rotation::KeyCall;
use rove_server_node::engine::{PeerInbox, Peers};
use rove_server_node::interconnect::{
    CallError, Interconnect, NotAllowed, PeerHello, PeerSink, Pipe, SnapshotError, SnapshotHeader, SnapshotReceiver,
    SnapshotSource,
};
use rove_server_node::storage::formation::FormationFile;
use rove_server_node::storage::runs::RunRecord;
use rove_server_services::cluster::calls::PeerCall as _;
use rove_server_services::cluster::{MapKeeper, confirmation};
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;

/// Receives the messages of the peers, and passes each to the part that handles it.
pub(super) struct Members {
    inbox: PeerInbox,
    keeper: Arc<MapKeeper>,
    hub: Arc<Hub>,
    runs: Arc<RunRecord>,
    /// Set when this node serves, with the runtime that serves clients. Until then, most calls get
    /// an empty answer.
    running: OnceLock<(Admin, Handle)>,
}

impl Members {
    pub(super) fn new(inbox: PeerInbox, keeper: Arc<MapKeeper>, hub: Arc<Hub>, runs: Arc<RunRecord>) -> Arc<Self> {
        Arc::new(Self { inbox, keeper, hub, runs, running: OnceLock::new() })
    }

    pub(super) fn keeper(&self) -> &Arc<MapKeeper> {
        &self.keeper
    }

    /// Starts answering queries of the peers.
    pub(super) fn running(&self, parts: Admin) {
        self.running.get_or_init(|| (parts, Handle::current()));
    }

    /// Answers on the runtime of the clients. The transport shares its thread with the replicas,
    /// which must not wait for files.
    fn aside<F: Future<Output = Bytes> + Send + 'static>(
        &self,
        answer: impl FnOnce(&Admin) -> Option<F>,
    ) -> BoxFuture<'static, Bytes> {
        let task = self.running.get().and_then(|(parts, runtime)| Some(runtime.spawn(answer(parts)?)));
        let task = OptionFuture::from(task.map(AbortOnDropHandle::new));
        Box::pin(async { task.await.and_then(Result::ok).unwrap_or_default() })
    }
}

impl PeerSink for Members {
    fn raft(&self, from: NodeId, messages: Vec<(PartitionId, PeerMessage)>) {
        self.inbox.put(Event::Raft { from, messages });
    }

    fn forward(&self, from: NodeId, forward: Forward) {
        self.inbox.put(Event::Forward { from, forward });
    }

    fn forward_ack(&self, from: NodeId, ack: ForwardAck) {
        self.inbox.put(Event::ForwardAck { from, ack });
    }

    fn presence(&self, from: NodeId, presence: Bytes) {
        self.hub.handle_peer_message(from, &presence);
    }

    fn link_up(&self, peer: NodeId, hello: PeerHello) {
        tracing::debug!(%peer, version = hello.version, program = %hello.program, "connected");
        self.inbox.put(Event::LinkUp(peer));
    }

    fn link_down(&self, peer: NodeId) {
        tracing::info!(%peer, "disconnected");
    }

    fn hello_allowed(&self, hello: &PeerHello) -> Result<(), NotAllowed> {
        self.keeper.greet(hello.node, &hello.formation)
    }

    fn link_allowed(&self, hello: &PeerHello) -> Result<(), NotAllowed> {
        self.keeper.hear(hello.node, &hello.formation)
    }

    fn removed(&self, by: NodeId) {
        self.keeper.removed(by);
    }

    fn formation(&self, from: NodeId, formation: Bytes) {
        if let Err(error) = self.keeper.hear(from, &formation) {
            tracing::warn!(peer = %from, %error, "the peer's view of the cluster was rejected");
        }
    }

    fn call(&self, from: NodeId, question: Bytes) -> BoxFuture<'static, Bytes> {
        if let Some(answer) = confirmation::answer(&self.keeper, &self.runs, from, &question) {
            return Box::pin(std::future::ready(answer));
        }
        let Some((parts, _)) = self.running.get() else { return Box::pin(std::future::ready(Bytes::new())) };
        if let Some(answer) = parts.acme.as_ref().and_then(|acme| acme.answer(&question)) {
            return Box::pin(std::future::ready(answer));
        }
        if let Some(call) = KeyCall::decode(&question) {
            return self.aside(|parts| Some(parts.rotator.clone().answer(call)));
        }
        if let Some(call) = ExplainCall::decode(&question) {
            return Box::pin(std::future::ready(call.answer(parts.api.node())));
        }
        if TopCall::decode(&question).is_some() {
            return Box::pin(std::future::ready(TopCall::answer(parts.api.node())));
        }
        parts.nodes.clone().answer(&question)
    }

    fn files(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        self.aside(|parts| Some(parts.media.clone().answer(Question::decode(&question)?)))
    }

    fn thin(&self, from: NodeId, message: Bytes) {
        // A later release may send other messages.
        if let Ok(message) = postcard::from_bytes(&message) {
            self.inbox.put(Event::Thin { from, message });
        }
    }

    fn history(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        self.inbox.history(question)
    }

    fn backup(&self, pipe: Pipe) {
        if let Some((parts, _)) = self.running.get() {
            parts.backups.cut_for(pipe);
        }
    }

    fn join(&self, from: std::net::SocketAddr, request: Bytes) -> BoxFuture<'static, Bytes> {
        self.aside(|parts| Some(parts.inviter.clone()?.answer(from, request)))
    }

    fn snapshot(
        &self,
        from: NodeId,
        header: SnapshotHeader,
    ) -> BoxFuture<'static, Result<Box<dyn SnapshotReceiver>, String>> {
        self.inbox.snapshot(from, header)
    }
}

/// Sends messages to peers, for the node core and for presence.
pub(super) struct Transport(pub(super) Interconnect);

impl Peers for Transport {
    fn send_raft(&self, to: NodeId, messages: Vec<(PartitionId, PeerMessage)>) {
        self.0.send_raft(to, messages);
    }

    fn send_forward(&self, to: NodeId, forward: Forward) {
        // A forward that is dropped here is not lost: the leader asks for it, or the next
        // connection sends it.
        let _ = self.0.send_forward(to, &forward);
    }

    fn send_forward_ack(&self, to: NodeId, ack: ForwardAck) {
        self.0.send_forward_ack(to, ack);
    }

    fn send_thin(&self, to: NodeId, message: thin::Message) {
        // Cannot fail: postcard writes to a vector.
        let bytes = postcard::to_allocvec(&message).unwrap_or_default();
        self.0.send_thin(to, bytes.into(), message.is_bulk());
    }

    fn ask_history(&self, to: NodeId, question: Bytes) -> BoxFuture<'_, Result<Bytes, CallError>> {
        Box::pin(self.0.ask_history(to, question))
    }

    fn send_snapshot<'a>(
        &'a self,
        to: NodeId,
        header: SnapshotHeader,
        source: &'a mut dyn SnapshotSource,
    ) -> BoxFuture<'a, Result<(), SnapshotError>> {
        Box::pin(async move { self.0.send_snapshot(to, header, source).await.map(|_| ()) })
    }
}

impl PresencePeers for Transport {
    fn nodes(&self) -> Vec<NodeId> {
        self.0.peers().into_iter().map(|peer| peer.node).collect()
    }

    fn send_presence(&self, to: NodeId, message: Bytes) {
        // If this is lost, the next digest shows the difference, and the peer asks for it.
        let _ = self.0.send_presence(to, message);
    }
}

/// Identifies this start of the data directory.
pub(super) fn boot(file: &FormationFile, number: u64) -> Boot {
    Boot { store: file.store(), number, nonce: rand::random() }
}
