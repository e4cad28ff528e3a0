//! The connections of the client, and its next attempt.
//!
//! The client has one session. [`candidates`](super::candidates) moves it to another connection,
//! and [`fallback`](super::fallback) chooses the carrier of each attempt.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::message::Welcome;
use rove_protocol::registry::{ClientState, ErrorCode};

use super::Link;
use super::browser::TUNNEL_ATTEMPT_MS;
use super::candidates::{Candidate, Moves, Replacements};
use super::fallback::Fallback;
use super::liveness::Liveness;
use crate::carriers::Udp;
use crate::client::io::{Io, LinkEvent, Output};
use crate::client::{Action, CallId, ConnectionId, Early, StreamId, TraceEvent};
use crate::nodes::Nodes;
use crate::types::Carrier;

/// Time-out of a connection attempt: several retransmissions on a bad mobile network.
pub(super) const CONNECT_MS: u64 = 10_000;
/// Time-out of an attempt if there are other nodes to try. It is enough for an answer to the first
/// packet or to its first retransmission, 1 s later. It is the same in every pass through the
/// nodes.
///
/// A candidate must send its `Welcome` within this time. The session still works until then, but
/// perhaps not for long.
pub(super) const CONNECT_NEXT_MS: u64 = 3_000;
/// The least time for the handshake, and again for the `Welcome`, that replace a connection that
/// cannot move. If the network changes again meanwhile, the next attempt still ends within 3 s.
const REPLACE_MS: u64 = 2_200;
/// One in this many attempts in a tunnel has [`CONNECT_MS`], in case the network is only very slow.
const PATIENT_EVERY: u32 = 10;

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    pub(super) node: String,
    pub(super) carrier: Carrier,
    /// The WebSocket that races this connection until its `Welcome`.
    pub(super) fallback: Fallback,
    pub(super) phase: Phase,
    pub(super) began_ms: u64,
    /// When a handshake without early data was complete. 0: not yet.
    pub(super) connected_ms: u64,
    pub(super) is_early: bool,
    /// The deadline of the handshake, then of `Welcome`.
    pub(super) deadline_ms: u64,
    pub(super) control: Option<StreamId>,
    /// The foreground state that was last sent to the server.
    pub(super) sent_foreground: bool,
    pub(super) welcome: Option<Welcome>,
    pub(super) welcomed_at_ms: u64,
    /// When to follow a `GoAway` that has to wait, and the nodes that it names.
    pub(super) leaving: Option<(u64, VecDeque<String>)>,
}

impl Connection {
    pub(super) fn open(io: &mut Io, node: String, carrier: Carrier, resume: bool, wait_ms: u64) -> Self {
        let id = ConnectionId(io.next_id());
        io.trace(TraceEvent::Connecting { node: node.clone(), carrier });
        io.act(Action::Connect { connection: id, node: node.clone(), carrier, resume });
        Self {
            id,
            node,
            carrier,
            fallback: Fallback::None,
            phase: Phase::Connecting,
            began_ms: io.now_ms(),
            connected_ms: 0,
            is_early: false,
            deadline_ms: io.now_ms() + wait_ms,
            control: None,
            sent_foreground: false,
            welcome: None,
            welcomed_at_ms: 0,
            leaving: None,
        }
    }

    pub(super) fn has_handshake(&self) -> bool {
        self.phase == Phase::Complete
    }

    /// Returns whether its `Hello` may replace another session of the device. Early data does not
    /// (ROVE-3.7-4).
    pub(super) fn may_replace(&self) -> bool {
        self.has_handshake() && self.welcome.is_none()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Connecting,
    Early(Early),
    Complete,
}

#[derive(Debug)]
pub(super) struct Connections {
    pub(super) nodes: Nodes,
    pub(super) current: Option<Connection>,
    pub(super) candidate: Option<Candidate>,
    pub(super) udp: Udp,
    /// Whether the last session was on a WebSocket.
    pub(super) was_on_websocket: bool,
    /// When the client last gave up a connection whose `Hello` may still reach the server.
    pub(super) stray_hello_ms: Option<u64>,
    /// Nodes that have sent `GoAway`, and when.
    pub(super) left: BTreeMap<String, u64>,
    pub(super) moves: Moves,
    pub(super) replacements: Replacements,
    /// The attempts that have timed out in a tunnel since the last session.
    pub(super) tunnel_attempts: u32,
    /// When to connect next, and where.
    pub(super) retry: Option<(u64, String)>,
    /// The command that closes the client, and the deadline of the goodbye.
    pub(super) closing: Option<(CallId, u64)>,
    pub(super) closed: Option<ErrorCode>,
}

impl Connections {
    pub(super) fn new(nodes: Nodes, udp: Udp) -> Self {
        Self {
            nodes,
            current: None,
            candidate: None,
            udp,
            was_on_websocket: false,
            stray_hello_ms: None,
            left: BTreeMap::new(),
            moves: Moves::default(),
            replacements: Replacements::default(),
            tunnel_attempts: 0,
            retry: None,
            closing: None,
            closed: None,
        }
    }

    /// Returns the current connection and the candidate, without their fallbacks.
    pub(super) fn all(&self) -> impl Iterator<Item = &Connection> {
        self.current.iter().chain(self.candidate.as_ref().map(|candidate| &candidate.connection))
    }

    pub(super) fn next_deadline(&self) -> Option<(u64, ConnectionId)> {
        let waiting = self.all().filter(|connection| connection.welcome.is_none());
        waiting.map(|connection| (connection.deadline_ms, connection.id)).min()
    }

    /// Returns whether the client has a connection, or will try to make one.
    pub(super) fn is_running(&self) -> bool {
        (self.current.is_some() || self.retry.is_some()) && !self.is_ending()
    }

    pub(super) fn is_ending(&self) -> bool {
        self.closed.is_some() || self.closing.is_some()
    }

    pub(super) fn is_current(&self, id: ConnectionId) -> bool {
        self.current.as_ref().is_some_and(|current| current.id == id)
    }

    pub(super) fn get_mut(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        let candidate = self.candidate.as_mut().map(|candidate| &mut candidate.connection);
        self.current.iter_mut().chain(candidate).find(|connection| connection.id == id)
    }

    /// Closes a connection that is no longer needed, and its fallback.
    pub(super) fn abandon(&mut self, io: &mut Io, connection: &Connection) {
        if connection.may_replace() {
            self.stray_hello_ms = Some(io.now_ms());
        }
        connection.fallback.cancel(io);
        disconnect(io, connection.id, ErrorCode::None);
    }

    pub(super) fn drop_candidate(&mut self, io: &mut Io) {
        if let Some(candidate) = self.candidate.take() {
            self.abandon(io, &candidate.connection);
        }
    }

    /// Makes a pending attempt now, and allows all nodes again.
    pub(super) fn hurry(&mut self, io: &Io) {
        if let Some((at_ms, _)) = &mut self.retry {
            *at_ms = io.now_ms();
            self.nodes.hurry();
        }
    }
}

pub(super) fn client_state(foreground: bool) -> ClientState {
    if foreground { ClientState::Foreground } else { ClientState::Background }
}

pub(super) fn disconnect(io: &mut Io, id: ConnectionId, code: ErrorCode) {
    io.drop_streams(id);
    io.act(Action::Disconnect { connection: id, code });
}

impl Link {
    /// Returns the connection of the session. There is none before `Welcome`.
    pub(super) fn session(&self) -> Option<&Connection> {
        self.connections.current.as_ref().filter(|connection| connection.welcome.is_some())
    }

    /// Returns whether a connection goes on when the device's address changes. A handshake does
    /// not, and neither does WebTransport.
    pub(super) fn can_migrate(&self, connection: &Connection) -> bool {
        let is_native_quic = connection.carrier == Carrier::Quic && !self.is_browser;
        is_native_quic && connection.has_handshake() && connection.fallback.connection().is_none()
    }

    /// Returns whether there is a session that a change of the network would end.
    pub(super) fn is_fixed(&self) -> bool {
        self.session().is_some_and(|session| !self.can_migrate(session))
    }

    /// Returns whether the user waits for messages, so that the client watches its path.
    pub(super) fn is_attentive(&self) -> bool {
        self.foreground || self.is_listening
    }

    /// Connects to the node of the last session, which may accept early data, or else to the first
    /// node.
    pub(crate) fn start(&mut self, io: &Io) {
        let nodes = &self.connections.nodes;
        let node = nodes.home().map_or_else(|| nodes.first(), str::to_owned);
        self.connections.retry = Some((io.now_ms(), node));
    }

    /// Returns the time-out of a candidate for a silent or broken connection.
    pub(super) fn replace_ms(&self) -> u64 {
        let slow_ms = 5 * self.liveness.round_trip_ms.unwrap_or(0);
        if self.is_fixed() { slow_ms.clamp(REPLACE_MS, CONNECT_MS) } else { CONNECT_NEXT_MS }
    }

    /// Returns the time-out of an attempt.
    pub(super) fn connect_ms(&self, io: &Io) -> u64 {
        let knocks = &self.roaming.knocks;
        if self.is_browser && knocks.unanswered() > 1 && knocks.is_in_tunnel(io.now_ms()) {
            // A network that is only slow answers a knock in the end: the browser keeps its socket.
            return TUNNEL_ATTEMPT_MS;
        }
        let is_hurried = self.sessions > 0
            && self.roaming.knocks.is_in_tunnel(io.now_ms())
            && self.connections.tunnel_attempts % PATIENT_EVERY < PATIENT_EVERY - 1;
        if is_hurried || self.connections.nodes.count() > 1 { CONNECT_NEXT_MS } else { CONNECT_MS }
    }

    pub(super) fn disconnect_all(&mut self, io: &mut Io) {
        if let Some(current) = self.connections.current.take() {
            self.connections.abandon(io, &current);
        }
        self.connections.drop_candidate(io);
        self.session_over(io);
        self.connections.retry = None;
    }

    pub(super) fn session_over(&mut self, io: &mut Io) {
        self.liveness = Liveness::default();
        io.emit(Output::Link(LinkEvent::Ended));
    }
}
