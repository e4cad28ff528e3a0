//! The connections of the client, and its next attempt.
//!
//! The client has one session. [`candidates`](super::candidates) moves it to another connection,
//! and [`fallback`](super::fallback) chooses the carrier of each attempt.

use std::collections::VecDeque;

use rove_protocol::message::Welcome;
use rove_protocol::registry::{ClientState, ErrorCode};

use super::Link;
use super::candidates::{Candidate, Moves};
use super::fallback::Fallback;
use super::liveness::Liveness;
use super::replacements::Replacements;
use crate::client::io::{Io, LinkEvent, Output};
use crate::client::{Action, CallId, ConnectionId, Early, StreamId, TraceEvent};
use crate::connection::carriers::Udp;
use crate::connection::nodes::Nodes;
use crate::types::Carrier;

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    pub(super) node: String,
    pub(super) carrier: Carrier,
    /// The WebSocket that races this connection until its `Welcome`.
    pub(super) fallback: Fallback,
    pub(super) phase: Phase,
    pub(super) began_ms: u64,
    /// The steps of the handshake so far, and the time of the last one.
    pub(super) steps: u64,
    pub(super) stepped_ms: u64,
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
            steps: 0,
            stepped_ms: io.now_ms(),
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
    pub(super) moves: Moves,
    pub(super) replacements: Replacements,
    /// The attempts that have timed out since the last session or change of the network.
    pub(super) time_outs: u32,
    /// True if there was a session since the last change of the network.
    pub(super) knows_network: bool,
    /// True if the last attempt had an answer before it timed out.
    pub(super) was_reached: bool,
    /// The time of the last complete handshake on this network, or 0.
    pub(super) last_handshake_ms: u64,
    /// Since when the network seems to wait for a login.
    pub(super) portal_ms: Option<u64>,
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
            moves: Moves::default(),
            replacements: Replacements::default(),
            time_outs: 0,
            knows_network: false,
            was_reached: false,
            last_handshake_ms: 0,
            portal_ms: None,
            retry: None,
            closing: None,
            closed: None,
        }
    }

    /// Returns the current connection and the candidate, without their fallbacks.
    pub(super) fn all(&self) -> impl Iterator<Item = &Connection> {
        self.current.iter().chain(self.candidate.as_ref().map(|candidate| &candidate.connection))
    }

    /// Returns whether a WebSocket has its TCP connection, and waits for the rest of its handshake.
    pub(super) fn has_reached_tcp(&self) -> bool {
        let mut attempts = self.all().map(|connection| connection.fallback.connection().unwrap_or(connection));
        attempts.any(|attempt| attempt.carrier == Carrier::WebSocket && attempt.steps > 0 && !attempt.has_handshake())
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

    /// Returns whether a heartbeat can be lost on a path that works.
    pub(super) fn loses_heartbeats(&self) -> bool {
        self.current.as_ref().is_some_and(|current| current.welcome.is_some() && current.carrier == Carrier::Quic)
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut Connection> {
        self.current.iter_mut().chain(self.candidate.as_mut().map(|candidate| &mut candidate.connection))
    }

    pub(super) fn get_mut(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        self.all_mut().find(|connection| connection.id == id)
    }

    /// Returns a connection, also if it is a fallback.
    pub(super) fn with_fallbacks(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        let mut all = self
            .all_mut()
            .filter_map(|found| if found.id == id { Some(found) } else { found.fallback.connection_mut() });
        all.find(|connection| connection.id == id)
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
    pub(crate) fn likely_carrier(&self) -> Carrier {
        match self.session() {
            Some(session) => session.carrier,
            None if self.connections.udp.is_blocked() || self.connections.was_on_websocket => Carrier::WebSocket,
            None => self.carriers.first(),
        }
    }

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
        self.connections.retry = Some((io.now_ms(), self.connections.nodes.best()));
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
        io.progress.session_over(io.now_ms());
        io.emit(Output::Link(LinkEvent::Ended));
    }
}
