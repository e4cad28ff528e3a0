//! The metrics of the edge.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;
use rove_quic::{Carrier, Connection, SessionStore};
use rove_server_node::engine::Node;
use rove_server_node::limits::{Arrival, Crowding, Refusals};
use rove_server_node::metrics;
use rove_server_node::metrics::{Counted, Counter, Gauge, Gauges, Labelled, Timings};

use rove_core::command::ConversationOutcome;
use rove_core::delays::{LATE_MS, Slow};
use rove_protocol::ids::ConversationId;
use std::time::Duration;

const VIA: [&str; 2] = ["session", "http"];

/// The way in of a post.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Via {
    Session,
    Http,
}

metrics! {
    /// The metrics of the sessions and streams of one node.
    pub struct EdgeStats {
        /// QUIC connections and WebSockets, authenticated or not.
        connections: Gauge,
        /// QUIC handshakes in progress.
        handshakes: Gauge,
        /// Authenticated sessions.
        sessions: Gauge,
        /// Authenticated sessions, by transport.
        carrier_sessions: Gauges<{ Carrier::ALL.len() }> = Gauges::new("carrier", Carrier::ALL.map(Carrier::name)),
        /// QUIC connections and WebSockets accepted.
        connections_accepted: Counter,
        /// QUIC connections that had to prove their address first (Retry).
        connections_retried: Counter,
        /// Sessions that started with early data (0-RTT).
        early_sessions: Counter,
        /// Sessions that were asked to reconnect to another node.
        sessions_told_to_go: Counter,
        /// Sessions whose connection was lost without a close.
        sessions_lost: Counter,
        /// Sessions rejected because their authentication failed.
        unauthenticated: Counter,
        /// Open streams, by type.
        streams: Gauges<3> = Gauges::new("type", ["conversation", "inbox", "fetch"]),
        /// Posts received from clients, bots and backends, by the way in.
        posts: Labelled<Counter, 2> = Labelled::new("via", VIA),
        /// Latency from the arrival of a post to its answer, by the way in. It excludes posts that
        /// are refused before they reach the log.
        post_duration_seconds: Labelled<Timings, 2> = Labelled::new("via", VIA),
        /// Requests received from clients over rove/1.
        requests: Counter,
        /// Commits of encrypted conversations that clients of this node have appended.
        encryption_commits: Counter,
        /// Commits that were refused because the epoch, the roster or the claim was out of date.
        encryption_commits_outdated: Counter,
        /// Events sent to conversation streams.
        events_sent: Counter,
        /// Latency from applying an event until an open stream takes it. It excludes the network,
        /// inbox entries, and events that a slow stream reads from the store.
        delivery_duration_seconds: Timings,
        /// Reads from the store for events no longer in memory.
        ring_misses: Counter,
        /// Inbox entries sent to clients.
        inbox_lines_sent: Counter,
        /// Open streams of `/v1/notifications`.
        notification_streams: Gauge,
        /// Notification streams refused because the node had reached its limit.
        notification_streams_refused: Counter,
        /// Notices sent to notification streams.
        notices_sent: Counter,
        /// Pages of history served.
        pages: Counter,
        /// Searches that are scanning messages.
        searches_running: Gauge,
        /// Time of the scan for one request of a search.
        search_duration_seconds: Timings,
        /// Datagrams accepted from clients.
        datagrams: Counter,
        /// Datagrams dropped because a session exceeded its rate limit.
        datagrams_dropped: Counter,
        /// Streamed messages that are open. Every node has those of the whole cluster.
        streamed_messages: Gauge,
        /// Streamed messages that ended without a message, because they got no more pieces.
        streamed_messages_abandoned: Counter,
        /// Pieces of streamed messages that this node accepted from backends.
        streamed_pieces: Counter,
        /// Reads of a conversation's members that were not cached.
        member_loads: Counter,
        /// Requests that seem to come from a reverse proxy that is not in `forwarding_proxies`.
        unnamed_proxy_requests: Counter,
        /// Accounts among the newest 20 that share one network, if almost all do; otherwise 0.
        accounts_at_one_address: Gauge,
    }
    with {
        pub refusals: Arc<Refusals>,
        crowding: Mutex<Crowding>,
        closes: Mutex<BTreeMap<ErrorCode, u64>>,
        tls_sessions: OnceLock<Arc<SessionStore>>,
    }
}

impl EdgeStats {
    /// Counts a post that the log has answered, and notes it if it was late.
    pub(crate) fn post_answered(
        &self,
        via: Via,
        node: &Node,
        conversation: ConversationId,
        outcome: &ConversationOutcome,
        took: Duration,
    ) {
        self.post_duration_seconds[via as usize].observe(took);
        if let ConversationOutcome::Posted(posted) = outcome
            && took >= Duration::from_millis(LATE_MS)
        {
            let leader = node.leader(node.partition_of(conversation));
            node.stats().delays.note(Slow::Post { conversation, seq: posted.seq, leader }, took);
        }
    }

    pub fn new(refusals: Arc<Refusals>) -> Self {
        Self { refusals, ..Self::default() }
    }

    pub fn counts_sessions(&self) -> Arc<dyn Fn() -> usize + Send + Sync> {
        let sessions = self.sessions.clone();
        Arc::new(move || usize::try_from(sessions.get()).unwrap_or(usize::MAX))
    }

    /// Counts a session among all sessions, and among those of its carrier.
    pub(crate) fn count_session(&self, account: AccountId, connection: &Connection) -> [Counted; 2] {
        let carrier = connection.carrier();
        let arrival = if carrier == Carrier::WebSocket { Arrival::TcpSession } else { Arrival::UdpSession };
        self.arrived(arrival, account, connection.remote_address().ip());
        [Counted::new(&self.sessions), Counted::new(&self.carrier_sessions[carrier as usize])]
    }

    /// Notes the address of an account, for `accounts_at_one_address`.
    pub(crate) fn arrived(&self, arrival: Arrival, account: AccountId, from: IpAddr) {
        let mut crowding = self.crowding.lock();
        crowding.note(arrival, account, from);
        self.accounts_at_one_address.set(crowding.at_one_address() as u64);
    }

    /// Sets the store of TLS sessions to count. Only the first call has an effect.
    pub(crate) fn count_tls_sessions(&self, sessions: Arc<SessionStore>) {
        let _ = self.tls_sessions.set(sessions);
    }

    /// Returns how many times early data was rejected because its TLS session was unknown.
    pub fn early_rejected(&self) -> u64 {
        self.tls_sessions.get().map_or(0, |sessions| sessions.unknown())
    }

    pub fn tls_sessions(&self) -> usize {
        self.tls_sessions.get().map_or(0, |sessions| sessions.len())
    }

    /// Counts an ended session by its code. A client can send any code; unknown ones count as
    /// `Internal`, which limits the number of labels.
    pub(crate) fn closed(&self, code: ErrorCode) {
        let code = if code.name().is_some() { code } else { ErrorCode::Internal };
        *self.closes.lock().entry(code).or_default() += 1;
    }

    pub fn closes(&self) -> BTreeMap<ErrorCode, u64> {
        self.closes.lock().clone()
    }
}

/// The positions in [`EdgeStats::streams`].
#[derive(Clone, Copy)]
pub(super) enum StreamKind {
    Conversation,
    Inbox,
    Fetch,
}
