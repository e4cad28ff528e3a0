//! The edge accepts the connections of clients and serves them.
//!
//! One UDP port speaks `rove/1` and `h3`; the ALPN of a connection decides which. A connection
//! passes these steps:
//!
//! 1. `limits` counts it against the limits of the node and of its network.
//! 2. The TLS handshake runs. A returning client may start its session before the handshake is
//!    complete (`early`). Until then only posts and reads take effect, because an attacker could
//!    send a copy of this data. A repeated post does no harm: it is recognised by its number.
//! 3. A `rove/1` connection becomes a session (`session`). An `h3` connection goes to the HTTP
//!    router, and becomes a session if it asks for WebTransport (`carriers`).
//!
//! A WebSocket comes from the TCP port, and passes steps 1 and 3.
//!
//! ```text
//! session ── control stream, requests, datagrams: one task
//!    ├── conversation streams: a task each; a cursor in the log ─┐
//!    ├── inbox stream: a task; a dirty set ──────────────────────┼── hub ◀── state writer
//!    └── fetch streams: a task each; they read the store         ┘
//! ```
//!
//! A dirty set lists the conversations that have changed. The notification streams of the HTTP API
//! (`notifications`) have one too, but no session.
//!
//! The edge queues nothing for a client except what its streams have room for. Each task belongs to
//! its session, and each session to the task tracker of the edge: [`Edge::drained`] returns when
//! all have ended.

mod carriers;
mod conversation;
mod datagrams;
mod default_groups;
mod early;
mod endpoints;
mod entitlement;
mod entry;
mod fellows;
mod fetch;
mod files;
mod frames;
mod hub;
mod identity;
mod inbox;
mod inflow;
mod notifications;
mod requests;
mod server_id;
mod session;
mod stall;
mod stats;
mod usage;
mod view;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use quinn::crypto::rustls::HandshakeData;
use rove_core::cluster::discovery::NodeState;
use rove_core::conversation::read;
use rove_protocol::ids::{ConversationId, MessageId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::Alternative;
use rove_protocol::registry::{ALPN, ErrorCode};
use rove_protocol::wire::List;
use rove_quic::SessionStore;
use rove_server_node::engine::Node;
use rove_server_node::limits::table::{ANONYMOUS_PER_NETWORK, WEBSOCKET_NETWORKS};
use rove_server_node::limits::{Limit, Place, Places, Share, overtime};
use rove_server_node::metrics::Counted;
use rove_server_services::backend::check::Checks;
use rove_server_services::cluster::Nodes;
use rove_server_services::cluster::{Leaving, Wave};
use rove_server_services::config::{Consents, Lifetimes, SignUps};
use rove_server_services::push::Push;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use hub::{Group, HubState, PeopleRows};
use requests::search;

pub(crate) use carriers::Admitted;
pub use carriers::{Carried, Entrance};
pub(crate) use fellows::findable;
pub use files::Uploads;
pub(crate) use hub::Exchange;
pub use hub::{Hub, HubConfig, PresencePeers};
pub use identity::EndpointSecret;
pub use notifications::Person;
pub(crate) use notifications::{Cursors, Feed, FeedItem, Notice};
pub use rove_server_node::limits::Refusals;
pub use stats::EdgeStats;
pub(crate) use stats::Via;

const H3: &[u8] = b"h3";
/// An error code of HTTP/3 (RFC 9114, section 8.1).
const H3_EXCESSIVE_LOAD: u32 = 0x107;
/// Limit of alternative nodes sent to a client: more than it tries in one pass.
const MAX_ALTERNATIVES: usize = 8;
/// Time limit for each half of a handshake: long enough for several retransmissions on a bad path.
/// A stalled handshake holds its slot until then, or until its [`overtime`] ends.
const HANDSHAKE: Duration = Duration::from_secs(10);
/// Interval of the presence digest. It shows that this node is alive, and reveals lost updates.
const DIGEST_EVERY: Duration = Duration::from_secs(1);
/// How long presence changes are collected before they are sent. Users do not notice 50 ms, and
/// many clients that connect at once cause few messages.
const NEWS_GATHER: Duration = Duration::from_millis(50);
/// How long a closed endpoint may take to send its last packets.
const LINGER: Duration = Duration::from_secs(1);
/// How long HTTP connections may take to finish their requests when the server stops: a little more
/// than a full queue of password hashes.
pub(crate) const HTTP_DRAIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
pub struct EdgeConfig {
    pub max_connections: usize,
    /// Limit of connections from one IPv4 address or one IPv6 /64. Mobile carriers put thousands of
    /// people behind one address.
    pub max_per_address: usize,
    /// Limit of the connections that are WebSockets. Each needs an open file.
    pub max_websockets: usize,
    /// Limit of the scans of searches that run at once. Each uses one core.
    pub search_concurrency: usize,
    pub consents: Consents,
    pub sign_ups: SignUps,
    pub key_reset_needs_proof: bool,
    /// The lifetimes of the HTTP tokens that sessions request.
    pub lifetimes: Lifetimes,
    /// Number of unfinished handshakes at which clients must first prove their address (QUIC
    /// Retry).
    pub retry_above: usize,
    /// The time for `Hello`, and for the rest of a handshake with 0-RTT, without overtime.
    pub hello_within: Duration,
    /// Interval of the reports of what accounts have posted, which the node sends to the
    /// directory.
    pub report_every: Duration,
    /// How long all sessions together may take to move to other nodes when this node stops.
    pub drain: Duration,
    /// `None`: clients get no alternatives, and sessions are asked to leave only at a stop.
    pub nodes: Option<Arc<Nodes>>,
    /// The keys that let a restarted node reset its old connections. `None`: after a restart,
    /// clients must wait until their heartbeats time out.
    pub secret: Option<EndpointSecret>,
    pub sessions: Option<Arc<SessionStore>>,
    /// The push service. `None` if the server sends no push notifications.
    pub push: Option<Arc<Push>>,
    /// `None`: posts that need the verdict of a backend wait.
    pub checks: Option<Arc<Checks>>,
    /// `None`: every file is missing.
    pub uploads: Option<Arc<dyn Uploads>>,
}

impl Default for EdgeConfig {
    /// 100,000 connections need about 4 GB, and one address may have a tenth of them. 1,000
    /// handshakes a second of 100 ms each stay well below 256 unfinished ones.
    fn default() -> Self {
        Self {
            max_connections: 100_000,
            max_per_address: 10_000,
            max_websockets: 100_000,
            search_concurrency: 1,
            consents: Consents::default(),
            sign_ups: SignUps::default(),
            key_reset_needs_proof: false,
            lifetimes: Lifetimes::default(),
            retry_above: 256,
            hello_within: Duration::from_millis(limits::HELLO_DEADLINE_MS),
            report_every: Duration::from_secs(60),
            drain: Duration::from_secs(5),
            nodes: None,
            secret: None,
            sessions: None,
            push: None,
            checks: None,
            uploads: None,
        }
    }
}

fn share(total: usize, per_network: usize) -> Share {
    Share { total, per_network, local: 0 }
}

/// Changes the limits of a running edge.
#[derive(Clone)]
pub struct EdgeLimits(Arc<Shared>);

impl EdgeLimits {
    /// Sets [`EdgeConfig::max_connections`], [`EdgeConfig::max_per_address`],
    /// [`EdgeConfig::drain`], [`EdgeConfig::consents`], [`EdgeConfig::sign_ups`],
    /// [`EdgeConfig::lifetimes`], [`EdgeConfig::key_reset_needs_proof`] and
    /// [`EdgeConfig::search_concurrency`]. Existing connections stay open.
    pub fn set(&self, config: &EdgeConfig) {
        *self.0.consents.lock() = config.consents;
        *self.0.sign_ups.lock() = config.sign_ups;
        *self.0.key_reset_needs_proof.lock() = config.key_reset_needs_proof;
        *self.0.lifetimes.lock() = config.lifetimes;
        self.0.places.set_share(share(config.max_connections, config.max_per_address));
        *self.0.drain.lock() = config.drain;
        self.0.scans.set_concurrency(config.search_concurrency);
    }
}

pub struct Shared {
    config: EdgeConfig,
    places: Arc<Places>,
    websockets: Arc<Places>,
    anonymous: Arc<Places>,
    /// The tasks of all connections.
    connections: TaskTracker,
    /// The current value of [`EdgeConfig::drain`].
    drain: Mutex<Duration>,
    /// The current value of [`EdgeConfig::consents`].
    consents: Mutex<Consents>,
    sign_ups: Mutex<SignUps>,
    /// The current value of [`EdgeConfig::key_reset_needs_proof`].
    key_reset_needs_proof: Mutex<bool>,
    /// The current value of [`EdgeConfig::lifetimes`].
    lifetimes: Mutex<Lifetimes>,
    scans: search::Scans,
    stalls: stall::Stalls,
    hub: Arc<Hub>,
    node: Node,
    http: ServeHttp,
    leaving: Arc<Leaving>,
    shutdown: CancellationToken,
}

impl Shared {
    fn stats(&self) -> &Arc<EdgeStats> {
        self.hub.stats()
    }

    /// Takes a place for a connection that began as HTTP and has no session yet.
    fn enter_anonymous(&self, address: IpAddr) -> Option<Place> {
        self.anonymous.enter(address).inspect_err(|_| self.stats().refusals.count(Limit::AnonymousOfNetwork)).ok()
    }

    fn key_reset_needs_proof(&self) -> bool {
        *self.key_reset_needs_proof.lock()
    }

    fn sign_ups(&self) -> SignUps {
        *self.sign_ups.lock()
    }

    fn consents(&self) -> Consents {
        *self.consents.lock()
    }

    /// Returns the other nodes that a client may connect to, best first.
    fn alternatives(&self) -> List<Alternative> {
        let others = self.config.nodes.iter().flat_map(|nodes| nodes.others());
        let alternative = |node: NodeState| Alternative { address: node.address, region: node.region };
        others.take(MAX_ALTERNATIVES).map(alternative).collect()
    }

    /// Subscribes to the queue of sessions that are asked to reconnect to another node.
    fn wave(&self) -> watch::Receiver<Option<Wave>> {
        self.leaving.wave()
    }
}

pub struct Edge {
    endpoints: Vec<endpoints::Served>,
    tasks: TaskTracker,
    shared: Arc<Shared>,
}

/// Serves an HTTP/3 connection until the connection or the server ends, or until the connection
/// becomes a WebTransport session.
pub type ServeHttp =
    Arc<dyn Fn(quinn::Connection, CancellationToken) -> BoxFuture<'static, Option<Carried>> + Send + Sync>;

impl Edge {
    /// Serves `socket` until `shutdown` is cancelled. `hub` must be the sink that `node` was
    /// started with. `server_config` should come from [`rove_quic::server_config`], with the ALPN
    /// names `rove/1` and `h3`.
    pub fn start(
        config: EdgeConfig,
        hub: Arc<Hub>,
        node: Node,
        server_config: &quinn::ServerConfig,
        socket: std::net::UdpSocket,
        http: ServeHttp,
        shutdown: CancellationToken,
    ) -> std::io::Result<Self> {
        let secret = config.secret.clone().unwrap_or_else(EndpointSecret::random);
        let endpoints = endpoints::start(socket, &secret, server_config)?;
        if let Some(sessions) = &config.sessions {
            hub.stats().count_tls_sessions(sessions.clone());
        }
        attach(&hub, &node);
        let places = Places::new(share(config.max_connections, config.max_per_address));
        let websockets = Places::new(share(config.max_websockets, config.max_websockets / WEBSOCKET_NETWORKS));
        let connections = TaskTracker::new();
        let leaving = config.nodes.as_ref().map(|nodes| nodes.leaving().clone()).unwrap_or_default();
        let drain = Mutex::new(config.drain);
        let consents = Mutex::new(config.consents);
        let shared = Arc::new(Shared {
            sign_ups: Mutex::new(config.sign_ups),
            lifetimes: Mutex::new(config.lifetimes),
            key_reset_needs_proof: Mutex::new(config.key_reset_needs_proof),
            scans: search::Scans::new(config.search_concurrency),
            stalls: stall::Stalls::default(),
            config,
            places,
            websockets,
            anonymous: Places::new(share(usize::MAX, ANONYMOUS_PER_NETWORK)),
            connections,
            drain,
            consents,
            hub,
            node,
            http,
            leaving,
            shutdown,
        });
        let tasks = TaskTracker::new();
        let drained = CancellationToken::new();
        for served in &endpoints {
            let accepting = drained.clone().run_until_cancelled_owned(accept(served.endpoint.clone(), shared.clone()));
            tasks.spawn_on(accepting, &served.runtime);
        }
        tasks.spawn(drain_at_shutdown(shared.clone(), drained));
        tasks.spawn(leases(shared.clone()));
        tasks.spawn(send_to_peers(shared.clone()));
        tasks.spawn(usage::watch(shared.clone()));
        tasks.spawn(stall::watch(shared.clone()));
        Ok(Self { endpoints, tasks, shared })
    }

    pub fn limits(&self) -> EdgeLimits {
        EdgeLimits(self.shared.clone())
    }

    /// Returns the extension that the HTTP router needs to accept WebSockets.
    pub fn entrance(&self) -> Entrance {
        Entrance(self.shared.clone())
    }

    pub fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.endpoints[0].endpoint.local_addr()
    }

    pub fn stats(&self) -> &Arc<EdgeStats> {
        self.shared.stats()
    }

    /// Returns when every connection has ended after `shutdown`. Sessions are asked one after the
    /// other to reconnect to another node. Those left after [`EdgeConfig::drain`] are closed.
    pub async fn drained(self) {
        self.shared.shutdown.cancelled().await;
        self.tasks.close();
        self.tasks.wait().await;
        let closing = self.endpoints.iter().map(|served| {
            served.endpoint.close(quinn::VarInt::from_u32(ErrorCode::GoingAway.0), b"the node has left");
            served.endpoint.wait_idle()
        });
        let _ = tokio::time::timeout(LINGER, futures::future::join_all(closing)).await;
    }
}

/// Gives the hub access to the store. All that is stored counts as published already.
pub(crate) fn attach(hub: &Hub, node: &Node) {
    for partition in (1..=node.partitions()).map(PartitionId) {
        if let Ok(Some(row)) = read::partition(node.state(), partition) {
            hub.published().raise(partition, MessageId::last(row.last_hi));
        }
    }
    hub.scale_member_cache(node.state().cache_scale());
    hub.attach(node.shards().clone(), Box::new(node.clone()));
}

impl HubState for Node {
    fn members(&self, partition: PartitionId, conversation: ConversationId) -> Option<Group> {
        let members = Group::read(self.state(), partition, conversation, limits::MEMBERS as usize);
        members.inspect_err(|error| tracing::error!(%error, "members cannot be read")).ok().flatten()
    }

    fn people(&self, partition: PartitionId) -> Option<PeopleRows> {
        let rows = PeopleRows::read(self.state(), partition);
        rows.inspect_err(|error| tracing::error!(%error, "blocks and privacy settings cannot be read")).ok()
    }
}

async fn accept(endpoint: quinn::Endpoint, shared: Arc<Shared>) {
    while let Some(incoming) = endpoint.accept().await {
        admit(incoming, &shared);
    }
}

/// Asks the sessions to leave at the shutdown. Cancels `drained` when the connections have ended.
async fn drain_at_shutdown(shared: Arc<Shared>, drained: CancellationToken) {
    shared.shutdown.cancelled().await;
    let sessions = usize::try_from(shared.stats().sessions.get()).unwrap_or(usize::MAX);
    let drain = *shared.drain.lock();
    shared.leaving.ask_to_stop(drain, sessions);
    shared.connections.close();
    // A client on a slow link may take much longer for its `Hello`.
    let _ = tokio::time::timeout(drain.max(HTTP_DRAIN) + LINGER, shared.connections.wait()).await;
    drained.cancel();
}

/// Accepts a connection, asks the client to prove its address first, or refuses.
fn admit(incoming: quinn::Incoming, shared: &Arc<Shared>) {
    // The client tries another node at once.
    if shared.shutdown.is_cancelled() || shared.node.is_restoring() {
        return incoming.refuse();
    }
    let stats = shared.stats();
    let is_busy = stats.handshakes.get() >= shared.config.retry_above as u64;
    if is_busy && !incoming.remote_address_validated() && incoming.may_retry() {
        stats.connections_retried.inc();
        // Cannot fail: `may_retry` is true.
        let _ = incoming.retry();
        return;
    }
    match shared.places.enter(incoming.remote_address().ip()) {
        Ok(place) => {
            stats.connections_accepted.inc();
            shared.connections.spawn(Box::pin(connection(incoming, shared.clone(), place)));
        }
        Err(full) => {
            stats.refusals.count_full(full, Limit::QuicConnectionsOfNetwork, Limit::QuicConnections);
            incoming.refuse();
        }
    }
}

/// Serves one connection, from the handshake to its end. Each phase is a boxed future, so that the
/// memory of the handshake is freed before the session starts.
fn connection(incoming: quinn::Incoming, shared: Arc<Shared>, place: Place) -> impl Future<Output = ()> + Send {
    let counted = Counted::new(&shared.stats().connections);
    // A node that stops waits for no handshake: the client tries another node.
    let handshake = Box::pin(shared.shutdown.clone().run_until_cancelled_owned(shake_hands(incoming, shared)));
    async move {
        let _held = (place, counted);
        if let Some(serving) = handshake.await.flatten() {
            serving.await;
        }
    }
}

/// Runs the handshake, and returns the future that serves the connection from then on.
async fn shake_hands(incoming: quinn::Incoming, shared: Arc<Shared>) -> Option<BoxFuture<'static, ()>> {
    let handshaking = Counted::new(&shared.stats().handshakes);
    let (protocol, connecting) = read_protocol(incoming).await?;
    match protocol.as_deref() {
        Some(ALPN) => {
            let begun = early::begin(connecting, handshaking, HANDSHAKE).await?;
            Some(Box::pin(session::run(shared, begun)))
        }
        Some(H3) => {
            // A request may change state, so none is read before the handshake is complete.
            let connection = overtime::within(HANDSHAKE, connecting.remote_address().ip(), connecting).await?.ok()?;
            drop(handshaking);
            // After the handshake, so that a forged address cannot take the places of its owner.
            let Some(anonymous) = shared.enter_anonymous(connection.remote_address().ip()) else {
                connection.close(quinn::VarInt::from_u32(H3_EXCESSIVE_LOAD), b"too many connections");
                return None;
            };
            connection.set_receive_window(quinn::VarInt::from_u32(rove_quic::config::SERVER_WINDOW));
            Some(Box::pin(async move {
                let carried = (shared.http)(connection, shared.shutdown.clone()).await;
                if let Some(carried) = carried {
                    carried.serve(shared, anonymous).await;
                }
            }))
        }
        // The client offered no ALPN, or one that this server does not speak.
        _ => {
            let connection = tokio::time::timeout(HANDSHAKE, connecting).await.ok()?.ok()?;
            connection.close(quinn::VarInt::from_u32(ErrorCode::Unsupported.0), b"rove/1 or h3");
            None
        }
    }
}

/// Reads the client's first TLS message and returns the protocol that was negotiated.
async fn read_protocol(incoming: quinn::Incoming) -> Option<(Option<Vec<u8>>, quinn::Connecting)> {
    let mut connecting = incoming.accept().ok()?;
    let data =
        overtime::within(HANDSHAKE, connecting.remote_address().ip(), connecting.handshake_data()).await?.ok()?;
    let protocol = data.downcast::<HandshakeData>().ok()?.protocol;
    Some((protocol, connecting))
}

async fn leases(shared: Arc<Shared>) {
    loop {
        let next = shared.hub.expire_leases();
        tokio::select! {
            () = tokio::time::sleep(next) => {}
            () = shared.shutdown.cancelled() => return,
        }
    }
}

async fn send_to_peers(shared: Arc<Shared>) {
    let mut digest = tokio::time::interval(DIGEST_EVERY);
    digest.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let telling = async {
        loop {
            tokio::select! {
                _ = digest.tick() => shared.hub.send_to_peers(true),
                () = shared.hub.presence_news() => {
                    tokio::time::sleep(NEWS_GATHER).await;
                    shared.hub.send_to_peers(false);
                }
            }
        }
    };
    tokio::select! {
        () = telling => {}
        () = shared.hub.tend_streamed() => {}
        () = shared.hub.send_due_typing() => {}
        () = shared.shutdown.cancelled() => {}
    }
}
