//! The transport between nodes: one QUIC connection for each pair of nodes.
//!
//! Nodes use a port and certificates of the cluster's own; clients never connect here.
//!
//! ```text
//! send_raft      ──▶ queue ──▶ urgent stream   ┐
//! send_raft      ──▶ queue ──▶ append stream   │
//! send_forward   ──▶ queue ──▶ forward stream  ├── one connection ──▶ readers ──▶ PeerSink
//! send_presence  ──▶ queue ──▶ presence stream │
//! call, send_snapshot ───────▶ own streams     ┘
//! ```
//!
//! How a connection is made and used:
//!
//! 1. `trust` loads the certificates, which [`pki`] makes and `renewal` renews.
//! 2. `peer` dials, and `listener` accepts connections. Both nodes of a pair dial; `peer` keeps one
//!    of two connections.
//! 3. `hello` exchanges the identities of both nodes and checks them.
//! 4. `link` runs the connection. `snapshot`, `files` and `pipe` carry the large transfers.
//!
//! `joining` is the connection of a machine that has no certificate yet.
//!
//! Rules:
//!
//! - **Queueing a message never waits.** A full queue drops messages, and the sender repeats them,
//!   as Raft always does.
//! - **Each class of traffic has its own queue and stream.** QUIC serves the urgent stream first,
//!   so that bulk data does not delay heartbeats.
//! - **Every task belongs to a link, a peer or the runner.** [`InterconnectRunner::stop`] awaits
//!   them all.
//!
//! `spec/server/cluster-protocol.md` describes the bytes.

mod acks;
mod authority_change;
mod files;
mod frame;
mod hello;
mod io;
mod joining;
mod link;
mod listener;
mod peer;
mod pipe;
pub mod pki;
mod queue;
mod refusal;
pub mod registry;
mod renewal;
mod sink;
mod snapshot;
#[cfg(test)]
mod tests;
mod trust;

use std::collections::BTreeMap;
use std::fmt;
use std::io as std_io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use parking_lot::RwLock;
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_protocol::ids::{NodeId, PartitionId};
use rustls_pki_types::CertificateDer;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::frame::{Body, Hello, Presence, Thin};
use self::peer::{Peer, PeerTask};
use self::refusal::FailureLog;
use self::trust::Trust;

pub use authority_change::NewAuthority;
pub use files::FileLane;
pub use hello::PeerHello;
pub use joining::{DialError, JoinConnection};
pub use pipe::Pipe;
pub use queue::{Class, ClassStatus};
pub use renewal::{Authority, Signer};
pub use sink::PeerSink;
pub use snapshot::{SnapshotError, SnapshotHeader, SnapshotProgress, SnapshotReceiver, SnapshotSent, SnapshotSource};
pub use trust::{Files, TrustError};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    pub node: NodeId,
    /// `host:port` of the node's cluster port. The name is resolved at every dial.
    pub address: String,
    /// Addresses to try if the first one does not answer at once.
    pub others: Vec<String>,
}

impl PeerAddress {
    pub fn new(node: NodeId, address: String) -> Self {
        Self { node, address, others: Vec::new() }
    }

    pub fn all(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.address).chain(&self.others)
    }
}

/// The reason why a connection to a peer is not allowed. Both nodes log it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct NotAllowed {
    pub why: String,
    /// Whether the peer is a removed member that does not know of its removal yet. The connection
    /// is then closed with [`registry::CloseCode::REMOVED`], so that the peer learns of it.
    pub removed: bool,
    /// Whether the peer has joined with a token, so that no operator has to act.
    pub invited: bool,
}

impl From<String> for NotAllowed {
    fn from(why: String) -> Self {
        Self { why, removed: false, invited: false }
    }
}

/// The identity and settings of this node.
#[derive(Debug)]
pub struct InterconnectConfig {
    /// The cluster's name. See [`pki::is_cluster_name`].
    pub name: String,
    pub node: NodeId,
    /// The id of the data directory: random bytes, made together with the directory.
    pub store: [u8; 16],
    /// The number of times that the node was started with this directory, this start included.
    pub incarnation: u64,
    /// The formation state of this node, at most 24 KiB. See [`Interconnect::set_formation`].
    pub formation: Bytes,
    pub files: Files,
    pub peers: Vec<PeerAddress>,
    /// The socket of the cluster port. See [`bind`]. Without it, the port is closed until
    /// [`Interconnect::open`].
    pub socket: Option<UdpSocket>,
    /// The release of the program, for information; at most 64 bytes.
    pub program: &'static str,
    /// The lowest and the highest protocol version to speak. [`VERSIONS`], except in tests.
    pub versions: (u32, u32),
}

/// The lowest and the highest protocol version that this program speaks.
pub const VERSIONS: (u32, u32) = (registry::LOWEST_VERSION, registry::HIGHEST_VERSION);

/// Opens the socket of the cluster port.
pub fn bind(address: SocketAddr) -> std_io::Result<UdpSocket> {
    crate::sockets::bind_udp(address)
}

#[derive(Debug, thiserror::Error)]
pub enum InterconnectError {
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error("{0}")]
    Config(String),
    #[error("cluster.listen: {0}")]
    Socket(#[from] std_io::Error),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// There is no connection. [`PeerSink::link_up`] reports the next one.
    #[error("there is no connection to the node")]
    Unlinked,
    #[error("the send queue for the node is full")]
    Full,
    #[error("the message is too large")]
    TooLarge,
}

/// A call has no answer. The peer may have received the request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    #[error("there is no connection to the node")]
    Unlinked,
    #[error("the limit of {} pending calls to the node is reached", registry::CALLS_AT_ONCE)]
    Busy,
    #[error("the request is too large")]
    TooLarge,
    #[error("the node did not answer within {} s", registry::CALL_TIMEOUT.as_secs())]
    Timeout,
    #[error("the node ended the call without an answer")]
    Unanswered,
    #[error("the connection ended: {0}")]
    Lost(String),
}

/// The state of the connection to a peer.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerStatus {
    pub node: NodeId,
    pub address: String,
    pub connected: bool,
    /// The address of the peer's end of the connection.
    pub remote: Option<SocketAddr>,
    pub since: Option<SystemTime>,
    pub rtt: Option<Duration>,
    /// The packets that were sent on the connection, and those of them that were lost.
    pub sent_packets: u64,
    pub lost_packets: u64,
    pub hello: Option<PeerHello>,
    /// The latest formation state of the peer.
    pub formation: Option<Bytes>,
    /// The number of connections since this node started.
    pub links: u64,
    /// The reason why the last connection ended or the last attempt failed.
    pub last_error: Option<String>,
    /// The same, only if the peer runs and does not admit this node.
    pub refusal: Option<String>,
    pub classes: [ClassStatus; Class::ALL.len()],
}

struct Shared {
    config: Fixed,
    sink: Arc<dyn PeerSink>,
    trust: Trust,
    port: Arc<OnceLock<Port>>,
    /// The places for connections of joining machines.
    joins: Semaphore,
    peers: RwLock<BTreeMap<NodeId, Arc<Peer>>>,
    /// All tasks of the transport, but not those of its callers.
    tasks: TaskTracker,
    runtime: Handle,
    stop: CancellationToken,
    formation: watch::Sender<Bytes>,
    failures: FailureLog,
    /// The last machine that has dialled this node with another authority, and when.
    foreign: parking_lot::Mutex<Option<(SocketAddr, std::time::Instant)>>,
}

/// The open cluster port.
#[derive(Debug)]
struct Port {
    endpoint: quinn::Endpoint,
    local: SocketAddr,
    /// Whether the socket reaches both IPv4 and IPv6.
    dual_stack: bool,
}

struct Fixed {
    name: String,
    node: NodeId,
    store: [u8; 16],
    incarnation: u64,
    program: &'static str,
    versions: (u32, u32),
}

impl Shared {
    fn peer(&self, node: NodeId) -> Option<Arc<Peer>> {
        self.peers.read().get(&node).cloned()
    }

    fn begin(self: &Arc<Self>, at: PeerAddress) -> Arc<Peer> {
        let (peer, candidates) = Peer::new(at, self.stop.child_token());
        let peer = Arc::new(peer);
        self.tasks.spawn_on(PeerTask::new(self.clone(), peer.clone(), candidates).run(), &self.runtime);
        peer
    }

    /// Returns the `Hello` of this node, with its present formation state.
    fn hello(&self) -> Hello {
        let Fixed { name, node, store, incarnation, program, versions } = &self.config;
        Hello {
            cluster: name.clone(),
            node: *node,
            store: *store,
            incarnation: *incarnation,
            lowest: versions.0,
            highest: versions.1,
            program: (*program).to_owned(),
            formation: self.formation.borrow().clone(),
        }
    }
}

/// A handle to the transport. Cheap to clone.
#[derive(Clone)]
pub struct Interconnect(Arc<Shared>);

impl fmt::Debug for Interconnect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Interconnect").field("node", &self.0.config.node).finish_non_exhaustive()
    }
}

#[derive(Debug)]
#[must_use = "a transport runs until its runner stops it"]
pub struct InterconnectRunner {
    port: Arc<OnceLock<Port>>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl Interconnect {
    /// Starts to dial and to listen on the caller's tokio runtime. This should be the runtime of
    /// the replicas.
    ///
    /// # Errors
    /// The configuration, a certificate or the socket cannot be used. Nothing runs then.
    pub fn start(
        config: InterconnectConfig,
        sink: Arc<dyn PeerSink>,
    ) -> Result<(Self, InterconnectRunner), InterconnectError> {
        check(&config)?;
        let trust = Trust::load(config.files, &config.name, config.node)?;
        let port = Arc::<OnceLock<Port>>::default();
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let InterconnectConfig { name, node, store, incarnation, program, versions, peers, .. } = config;
        let shared = Arc::new(Shared {
            config: Fixed { name, node, store, incarnation, program, versions },
            sink,
            trust,
            port: port.clone(),
            joins: Semaphore::new(registry::JOINS_AT_ONCE),
            peers: RwLock::default(),
            tasks: tasks.clone(),
            runtime: Handle::current(),
            stop: stop.clone(),
            formation: watch::Sender::new(config.formation),
            failures: FailureLog::default(),
            foreign: parking_lot::Mutex::default(),
        });
        let cluster = Self(shared);
        if let Some(socket) = config.socket {
            cluster.open(socket)?;
        }
        cluster.set_peers(peers);
        tasks.close();
        Ok((cluster, InterconnectRunner { port, tasks, stop }))
    }

    /// Begins to use the socket of the cluster port, unless the transport has one.
    pub fn open(&self, socket: UdpSocket) -> std_io::Result<()> {
        let shared = &self.0;
        let _on = shared.runtime.enter();
        let local = socket.local_addr()?;
        let dual_stack = local.is_ipv6() && !socket2::SockRef::from(&socket).only_v6()?;
        let server = Some((*shared.trust.configs().server).clone());
        let endpoint =
            quinn::Endpoint::new(quinn::EndpointConfig::default(), server, socket, Arc::new(quinn::TokioRuntime))?;
        if shared.port.set(Port { endpoint: endpoint.clone(), local, dual_stack }).is_ok() {
            shared.tasks.spawn(listener::listen(shared.clone(), endpoint, shared.stop.clone()));
        }
        Ok(())
    }

    pub fn is_open(&self) -> bool {
        self.0.port.get().is_some()
    }

    /// Returns a node with another authority that has dialled this one within the given time.
    pub fn foreign_node(&self, within: Duration) -> Option<SocketAddr> {
        self.0.foreign.lock().filter(|(_, at)| at.elapsed() <= within).map(|(address, _)| address)
    }

    pub fn has_peers(&self) -> bool {
        !self.0.peers.read().is_empty()
    }

    /// Returns the files with the certificates in use.
    pub fn files(&self) -> Files {
        self.0.trust.files()
    }

    /// Loads the certificates of this node and of the authorities from `files`, for new
    /// connections. Returns the configuration keys of the certificates that have changed.
    ///
    /// # Errors
    /// A file cannot be used. The previous certificates then stay in use.
    pub fn reload(&self, files: Files) -> Result<Vec<&'static str>, TrustError> {
        self.0.trust.reload(files)
    }

    /// Returns the certificates in `cluster.ca` that are in force.
    pub fn authorities(&self) -> Vec<CertificateDer<'static>> {
        self.0.trust.authorities()
    }

    /// Ends the connections whose authority is no longer trusted. Both nodes then dial again.
    pub fn close_untrusted_links(&self) {
        let authorities = self.authorities();
        let links: Vec<_> = self.0.peers.read().values().filter_map(|peer| peer.link()).collect();
        for link in links {
            let chain =
                link.connection.peer_identity().and_then(|it| it.downcast::<Vec<CertificateDer<'static>>>().ok());
            if !chain.is_some_and(|chain| trust::is_signed_by(&chain, &authorities)) {
                io::close(&link.connection, registry::CloseCode::LEAVING, "the cluster has another CA");
            }
        }
    }

    /// Returns when this node's certificate expires, in seconds since the Unix epoch; 0 if unknown.
    pub fn certificate_expires(&self) -> u64 {
        self.0.trust.expires()
    }

    /// Replaces the set of peers. An entry for this node is ignored.
    ///
    /// Ends the connections to removed peers, to peers with a new address, and to peers that
    /// [`PeerSink::link_allowed`] rejects.
    pub fn set_peers(&self, peers: Vec<PeerAddress>) {
        let shared = &self.0;
        let wanted: BTreeMap<NodeId, PeerAddress> =
            peers.into_iter().map(|peer| (peer.node, peer)).filter(|(node, _)| *node != self.node()).collect();
        let mut kept = shared.peers.write();
        // A stopping transport starts no task.
        if shared.stop.is_cancelled() {
            return;
        }
        let before: Vec<_> = kept.values().cloned().collect();
        kept.retain(|node, peer| wanted.get(node) == Some(&peer.at));
        for (node, address) in &wanted {
            kept.entry(*node).or_insert_with(|| shared.begin(address.clone()));
        }
        // `link_allowed` is called without the lock.
        drop(kept);
        for peer in before {
            if let Some(reason) = peer.link().and_then(|link| shared.sink.link_allowed(&link.hello).err()) {
                peer.cut_off(reason);
            }
            if wanted.get(&peer.node) != Some(&peer.at) {
                peer.gone.cancel();
            }
        }
    }

    pub fn node(&self) -> NodeId {
        self.0.config.node
    }

    /// Queues Raft messages for a node. Never waits.
    ///
    /// Messages without entries are sent in the urgent class, messages with entries in the append
    /// class. Messages that do not fit the queue are dropped and counted, and Raft sends them
    /// again.
    #[allow(clippy::needless_pass_by_value, reason = "the caller has no more use for them")]
    pub fn send_raft(&self, to: NodeId, messages: Vec<(PartitionId, PeerMessage)>) {
        for (class, with_entries) in [(Class::Urgent, false), (Class::Append, true)] {
            let of_class = || messages.iter().filter(|(_, message)| message.carries_entries() == with_entries);
            if of_class().next().is_none() {
                continue;
            }
            // The queue counts the messages that it rejects.
            let _ = self.queue(to, class, |queue| {
                let push = |frame| queue.push(frame).map_err(|_| SendError::Full);
                let left_out = frame::raft_frames(of_class(), class.frame_limit(), push)?;
                if left_out > 0 {
                    tracing::error!(node = %to, left_out, "Raft messages were dropped because they are too large");
                }
                Ok(())
            });
        }
    }

    /// Queues commands for a leader. Never waits.
    ///
    /// # Errors
    /// The commands were dropped. The sender repeats them after [`PeerSink::link_up`], or when the
    /// leader's acknowledgement shows that they are missing.
    pub fn send_forward(&self, to: NodeId, forward: &Forward) -> Result<(), SendError> {
        self.send(to, Class::Forward, forward)
    }

    /// Queues an acknowledgement of forwarded commands. Never waits. The sender of the commands
    /// asks again if the acknowledgement is lost.
    pub fn send_forward_ack(&self, to: NodeId, ack: ForwardAck) {
        // The queue counts the messages that it rejects.
        let _ = self.send(to, Class::Forward, &ack);
    }

    /// Queues a presence message. Never waits. A full queue drops its oldest messages.
    ///
    /// # Errors
    /// The message is larger than 64 KiB, or there is no connection.
    pub fn send_presence(&self, to: NodeId, presence: Bytes) -> Result<(), SendError> {
        if presence.len() > registry::PRESENCE_BYTES {
            return Err(SendError::TooLarge);
        }
        self.send(to, Class::Presence, &Presence { presence })
    }

    /// Sends a request of at most 64 KiB to a node, and waits up to 5 s for the answer.
    pub async fn call(&self, to: NodeId, question: Bytes) -> Result<Bytes, CallError> {
        if question.len() > registry::CALL_BYTES {
            return Err(CallError::TooLarge);
        }
        let link = self.0.peer(to).and_then(|peer| peer.link()).ok_or(CallError::Unlinked)?;
        link.call(question).await
    }

    /// Sends a request about files to a node. Waits for a place in its lane, and then up to 5 s for
    /// the answer. A node of an earlier release ends the request without an answer.
    pub async fn call_about_files(&self, to: NodeId, lane: FileLane, question: Bytes) -> Result<Bytes, CallError> {
        let link = self.0.peer(to).and_then(|peer| peer.link()).ok_or(CallError::Unlinked)?;
        files::call(&link, lane, question).await
    }

    /// Queues a message about thin replicas, behind entries if it `is_bulk`. Never waits. Its
    /// receiver notices a loss.
    pub fn send_thin(&self, to: NodeId, message: Bytes, is_bulk: bool) {
        // The queue counts the messages that it rejects.
        let _ = self.send(to, if is_bulk { Class::Append } else { Class::Urgent }, &Thin { message });
    }

    /// Sends a read of history to a node. Waits up to 5 s for a place, and as long for the answer.
    pub async fn ask_history(&self, to: NodeId, question: Bytes) -> Result<Bytes, CallError> {
        let link = self.0.peer(to).and_then(|peer| peer.link()).ok_or(CallError::Unlinked)?;
        files::ask_history(&link, question).await
    }

    /// Opens the stream of a backup to a node.
    pub async fn open_pipe(&self, to: NodeId) -> Result<Pipe, CallError> {
        let link = self.0.peer(to).and_then(|peer| peer.link()).ok_or(CallError::Unlinked)?;
        Pipe::open(&link).await
    }

    /// Sends a snapshot, at the pace of the receiver. Dropping the future interrupts the transfer;
    /// the next attempt resumes it.
    pub async fn send_snapshot(
        &self,
        to: NodeId,
        header: SnapshotHeader,
        source: &mut dyn SnapshotSource,
    ) -> Result<SnapshotSent, SnapshotError> {
        let link = self.0.peer(to).and_then(|peer| peer.link()).ok_or(SnapshotError::Unlinked)?;
        snapshot::send(&link, header, source).await
    }

    pub fn peers(&self) -> Vec<PeerStatus> {
        self.0.peers.read().values().map(|peer| peer.status()).collect()
    }

    /// Replaces the formation state of this node, and sends it to all peers.
    pub fn set_formation(&self, formation: Bytes) -> Result<(), SendError> {
        if formation.len() > registry::FORMATION_BYTES {
            return Err(SendError::TooLarge);
        }
        self.0.formation.send_replace(formation);
        Ok(())
    }

    fn send(&self, to: NodeId, class: Class, body: &impl Body) -> Result<(), SendError> {
        self.queue(to, class, |queue| {
            let frame = body.to_frame();
            if frame.len() > class.frame_limit() {
                return Err(SendError::TooLarge);
            }
            queue.push(frame).map_err(|_| SendError::Full)
        })
    }

    /// Calls `fill` with the queue of a class. Without a connection nothing is encoded.
    fn queue(
        &self,
        to: NodeId,
        class: Class,
        fill: impl FnOnce(&queue::Queue) -> Result<(), SendError>,
    ) -> Result<(), SendError> {
        let peer = self.0.peer(to).ok_or(SendError::Unlinked)?;
        let Some(link) = peer.link() else {
            queue::Counters::add(&peer.counters(class).unlinked_frames, 1);
            return Err(SendError::Unlinked);
        };
        fill(link.queue(class))
    }
}

impl InterconnectRunner {
    /// Closes all connections, and waits until all tasks have ended.
    pub async fn stop(self) {
        self.stop.cancel();
        self.tasks.wait().await;
        let Some(Port { endpoint, .. }) = self.port.get() else { return };
        endpoint.close(quinn::VarInt::from_u32(registry::CloseCode::LEAVING.0), b"the node stops");
        // Packets that are not sent by then are lost, like any lost packet.
        let _ = tokio::time::timeout(registry::LINGER, endpoint.wait_idle()).await;
    }
}

fn check(config: &InterconnectConfig) -> Result<(), InterconnectError> {
    let wrong = |what: &str| Err(InterconnectError::Config(what.to_owned()));
    if !pki::is_cluster_name(&config.name) {
        return wrong("cluster.name: use 1 to 63 of a-z, 0-9 and -, no - at the ends");
    }
    if config.node.0 == 0 || config.node.0 > registry::LARGEST_NODE {
        return wrong("node_id: use 1 to 4294967295");
    }
    if config.formation.len() > registry::FORMATION_BYTES {
        return wrong("formation state is larger than 24 KiB");
    }
    let mut nodes: Vec<_> = config.peers.iter().map(|peer| peer.node).collect();
    nodes.sort_unstable();
    if nodes.windows(2).any(|pair| pair[0] == pair[1]) {
        return wrong("cluster.peers: two peers have the same id; give each node its own");
    }
    Ok(())
}
