//! Connects the transport between nodes with this node's replicas, membership and presence.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::future::BoxFuture;
use rove_core::cluster::formation::Boot;
use rove_core::media::Question;
use rove_core::node::Event;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_core::thin;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;

use crate::acme::Acme;
use crate::backup::Backups;
use crate::cluster::{MapKeeper, Nodes, confirmation};
use crate::edge::{Hub, PresencePeers};
use crate::engine::{PeerInbox, Peers};
use crate::interconnect::{
    CallError, Interconnect, NotAllowed, PeerHello, PeerSink, Pipe, SnapshotError, SnapshotHeader, SnapshotReceiver,
    SnapshotSource,
};
use crate::invitations::Inviter;
use crate::media::Media;
use crate::storage::formation::FormationFile;
use crate::storage::runs::RunRecord;

/// Receives the messages of the peers, and passes each to the part that handles it.
pub(super) struct Members {
    inbox: PeerInbox,
    keeper: Arc<MapKeeper>,
    hub: Arc<Hub>,
    runs: Arc<RunRecord>,
    /// Set when this node serves. Until then, queries about its health get an empty answer.
    nodes: OnceLock<Arc<Nodes>>,
    /// Set at the same time, with the runtime that serves clients.
    media: OnceLock<(Media, Handle)>,
    /// Set at the same time.
    backups: OnceLock<Arc<Backups>>,
    /// Set at the same time, with `cluster.ca_key`.
    inviter: OnceLock<Arc<Inviter>>,
    /// Set at the same time, with `[acme]`.
    acme: OnceLock<Arc<Acme>>,
}

impl Members {
    pub(super) fn new(inbox: PeerInbox, keeper: Arc<MapKeeper>, hub: Arc<Hub>, runs: Arc<RunRecord>) -> Arc<Self> {
        Arc::new(Self {
            inbox,
            keeper,
            hub,
            runs,
            nodes: OnceLock::new(),
            media: OnceLock::new(),
            backups: OnceLock::new(),
            inviter: OnceLock::new(),
            acme: OnceLock::new(),
        })
    }

    pub(super) fn keeper(&self) -> &Arc<MapKeeper> {
        &self.keeper
    }

    /// Starts answering queries of the peers.
    pub(super) fn running(
        &self,
        nodes: Arc<Nodes>,
        inviter: Option<Arc<Inviter>>,
        (media, backups): (Media, Arc<Backups>),
        acme: Option<Arc<Acme>>,
    ) {
        // Cannot fail: it is called once.
        let _ = acme.map(|acme| self.acme.set(acme));
        let _ = inviter.map(|inviter| self.inviter.set(inviter));
        let _ = self.media.set((media, Handle::current()));
        let _ = self.backups.set(backups);
        let _ = self.nodes.set(nodes);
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
        if let Some(answer) = self.acme.get().and_then(|acme| acme.answer(&question)) {
            return Box::pin(std::future::ready(answer));
        }
        match self.nodes.get() {
            Some(nodes) => nodes.clone().answer(&question),
            None => Box::pin(std::future::ready(Bytes::new())),
        }
    }

    fn files(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        let (Some((media, runtime)), Some(question)) = (self.media.get(), Question::decode(&question)) else {
            return Box::pin(std::future::ready(Bytes::new()));
        };
        // The transport shares its thread with the replicas, which must not wait for files.
        let answer = AbortOnDropHandle::new(runtime.spawn(media.clone().answer(question)));
        Box::pin(async { answer.await.unwrap_or_default() })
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
        if let Some(backups) = self.backups.get() {
            backups.cut_for(pipe);
        }
    }

    fn join(&self, request: Bytes) -> BoxFuture<'static, Bytes> {
        let (Some((_, runtime)), Some(inviter)) = (self.media.get(), self.inviter.get()) else {
            return Box::pin(std::future::ready(Bytes::new()));
        };
        let answer = AbortOnDropHandle::new(runtime.spawn(inviter.clone().answer(request)));
        Box::pin(async { answer.await.unwrap_or_default() })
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
