//! Decides when to connect, and to which node.
//!
//! The client has one session. [`candidates`](super::candidates) moves it to another connection,
//! and [`fallback`](super::fallback) chooses the carrier of each attempt.
//!
//! All streams of a session are opened in the same flight as `Hello` (D4), which may be early data
//! (D5). If the server rejects the early data, none of it has taken effect. The session then begins
//! again on the same connection.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::limits;
use rove_protocol::message::{Hello, Welcome};
use rove_protocol::registry::{ClientState, ErrorCode, MINOR};
use rove_protocol::session::client as machines;

use super::candidates::{Candidate, Moves};
use super::fallback::Fallback;
use super::{Link, begin_session, trace_lost};
use crate::carriers::Udp;
use crate::client::io::{Io, Kind, LinkEvent, Output, Session};
use crate::client::{Action, Answer, CallId, ConnectionId, Early, StreamId, TraceEvent};
use crate::places::{Attempt, Places};
use crate::store::{AccountRow, Change};
use crate::types::{Carrier, ConnectionState};

/// Time-out of a connection attempt: several retransmissions on a bad mobile network.
pub(super) const CONNECT_MS: u64 = 10_000;
/// Time-out of an attempt if there are other nodes to try. It is enough for an answer to the first
/// packet or to its first retransmission, 1 s later. It is the same in every pass through the
/// nodes.
///
/// A candidate must send its `Welcome` within this time. The session still works until then, but
/// perhaps not for long.
pub(super) const CONNECT_NEXT_MS: u64 = 3_000;
/// How long the address that answered last may take for a handshake, before the node's other
/// addresses are tried. One packet in each direction may be lost and sent again.
const EARLY_MS: u64 = 1_000;
/// How long the server may take from the handshake to `Welcome`. It closes silent connections after
/// 5 s itself; the rest is for its disk.
const WELCOME_MS: u64 = 10_000;
/// The wait after another session of the same device has replaced this one. Two programs with one
/// device must not replace each other in a tight loop.
const REPLACED_MS: u64 = 5_000;
/// Bound of the wait after an attempt that timed out in a tunnel. It is for shells that cannot
/// knock: their next attempt must begin before TCP would have repeated its first packet.
const TUNNEL_WAIT_MS: u64 = 250;
/// One in this many attempts in a tunnel has [`CONNECT_MS`], in case the network is only very slow.
const PATIENT_EVERY: u32 = 10;

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    pub(super) place: String,
    pub(super) carrier: Carrier,
    /// The WebSocket that races this connection until its `Welcome`.
    pub(super) fallback: Fallback,
    phase: Phase,
    pub(super) began_ms: u64,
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
    pub(super) fn open(io: &mut Io, place: String, carrier: Carrier, resume: bool, wait_ms: u64) -> Self {
        let id = ConnectionId(io.next_id());
        io.trace(TraceEvent::Connecting { node: place.clone(), carrier });
        io.act(Action::Connect { connection: id, place: place.clone(), carrier, resume });
        Self {
            id,
            place,
            carrier,
            fallback: Fallback::None,
            phase: Phase::Connecting,
            began_ms: io.now_ms(),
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

    /// Returns whether it goes on when the device's address changes. A handshake does not.
    pub(super) fn can_migrate(&self) -> bool {
        self.carrier == Carrier::Quic && self.has_handshake() && self.fallback.connection().is_none()
    }

    /// Returns whether its `Hello` may replace another session of the device. Early data does not
    /// (ROVE-3.7-4).
    fn may_replace(&self) -> bool {
        self.has_handshake() && self.welcome.is_none()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Connecting,
    Early(Early),
    Complete,
}

#[derive(Debug)]
pub(super) struct Connections {
    pub(super) places: Places,
    pub(super) current: Option<Connection>,
    pub(super) candidate: Option<Candidate>,
    pub(super) udp: Udp,
    /// When the client last gave up a connection whose `Hello` may still reach the server.
    stray_hello_ms: Option<u64>,
    /// Nodes that have sent `GoAway`, and when.
    pub(super) left: BTreeMap<String, u64>,
    pub(super) moves: Moves,
    /// The attempts that have timed out in a tunnel since the last session.
    tunnel_attempts: u32,
    /// When to connect next, and where.
    retry: Option<(u64, String)>,
    /// The command that closes the client, and the deadline of the goodbye.
    closing: Option<(CallId, u64)>,
    pub(super) closed: Option<ErrorCode>,
}

impl Connections {
    pub(super) fn new(places: Places, udp: Udp) -> Self {
        Self {
            places,
            current: None,
            candidate: None,
            udp,
            stray_hello_ms: None,
            left: BTreeMap::new(),
            moves: Moves::default(),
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

    fn next_deadline(&self) -> Option<(u64, ConnectionId)> {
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

    /// Connects to the node of the last session, which may accept early data, or else to the first
    /// place.
    pub(crate) fn start(&mut self, io: &Io) {
        let places = &self.connections.places;
        let place = places.home().map_or_else(|| places.first(), str::to_owned);
        self.connections.retry = Some((io.now_ms(), place));
    }

    /// Makes a pending attempt now, and allows all nodes again.
    pub(super) fn hurry(&mut self, io: &Io) {
        if let Some((at_ms, _)) = &mut self.connections.retry {
            *at_ms = io.now_ms();
            self.connections.places.hurry();
        }
    }

    pub(crate) fn advance_connections(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        while let Some((_, id)) = self.connections.next_deadline().filter(|(deadline_ms, _)| *deadline_ms <= now_ms) {
            self.give_up(io, id, ErrorCode::Timeout);
        }
        if let Some((at_ms, place)) = self.connections.retry.take() {
            if at_ms <= now_ms {
                self.connect(io, place, true);
            } else {
                self.connections.retry = Some((at_ms, place));
                io.wake_at(at_ms);
            }
        }
        self.advance_candidates(io);
        self.advance_fallbacks(io);
        if let Some((deadline_ms, _)) = self.connections.next_deadline() {
            io.wake_at(deadline_ms);
        }
        self.advance_goodbye(io);
    }

    /// Begins an attempt with all carriers that the shell has.
    pub(super) fn new_attempt(&mut self, io: &mut Io, place: String, resume: bool, wait_ms: u64) -> Connection {
        let fallback = self.new_fallback(io);
        Connection { fallback, ..Connection::open(io, place, self.carriers.first(), resume, wait_ms) }
    }

    /// Returns the time-out of an attempt.
    pub(super) fn connect_ms(&self, io: &Io, is_candidate: bool) -> u64 {
        let is_hurried = self.sessions > 0
            && self.roaming.knocks.is_in_tunnel(io.now_ms())
            && self.connections.tunnel_attempts % PATIENT_EVERY < PATIENT_EVERY - 1;
        if is_candidate || is_hurried || self.connections.places.count() > 1 { CONNECT_NEXT_MS } else { CONNECT_MS }
    }

    /// Ends the attempt or the wait, and connects at once.
    pub(super) fn connect_again(&mut self, io: &mut Io, place: String) {
        self.disconnect_all(io);
        self.connect(io, place, true);
    }

    pub(super) fn connect(&mut self, io: &mut Io, place: String, resume: bool) {
        self.connections.current = Some(self.new_attempt(io, place, resume, self.connect_ms(io, false)));
        io.act(Action::Connection(ConnectionState::Connecting));
    }

    pub(super) fn connection(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        let candidate = self.connections.candidate.as_mut().map(|candidate| &mut candidate.connection);
        self.connections.current.iter_mut().chain(candidate).find(|connection| connection.id == id)
    }

    pub(super) fn is_current(&self, id: ConnectionId) -> bool {
        self.connections.current.as_ref().is_some_and(|current| current.id == id)
    }

    pub(crate) fn connected(&mut self, io: &mut Io, id: ConnectionId, early: Option<Early>, account: &AccountRow) {
        let now_ms = io.now_ms();
        self.fallback_connected(io, id);
        if early.is_none() {
            self.delay_fallback(io, id);
        }
        let Some(connection) = self.connection(id) else { return };
        connection.is_early = early.is_some();
        match early {
            None => connection.phase = Phase::Complete,
            Some(early) => {
                connection.phase = Phase::Early(early);
                if early.has_other_addresses {
                    connection.deadline_ms = connection.deadline_ms.min(now_ms + EARLY_MS);
                }
            }
        }
        self.begin(io, id, account);
    }

    pub(crate) fn handshake_done(&mut self, io: &mut Io, id: ConnectionId, early_accepted: bool, account: &AccountRow) {
        let deadline_ms = io.now_ms() + WELCOME_MS;
        let is_current = self.is_current(id);
        self.delay_fallback(io, id);
        let Some(connection) = self.connection(id) else { return };
        connection.phase = Phase::Complete;
        connection.is_early &= early_accepted;
        if is_current {
            connection.deadline_ms = deadline_ms;
        }
        if !early_accepted {
            io.drop_streams(id);
            if is_current {
                self.session_over(io);
            }
            self.begin(io, id, account);
        }
    }

    /// Sends `Hello`. If the connection is for the session, its other streams follow at once.
    fn begin(&mut self, io: &mut Io, id: ConnectionId, account: &AccountRow) {
        self.send_hello(io, id, account);
        let deadline_ms = io.now_ms() + WELCOME_MS;
        if let Some(current) = self.connections.current.as_mut().filter(|current| current.id == id) {
            if current.phase == Phase::Complete {
                current.deadline_ms = deadline_ms;
            }
            begin_session(io, id);
        }
    }

    fn send_hello(&mut self, io: &mut Io, id: ConnectionId, account: &AccountRow) {
        let mut name = self.name.clone();
        while name.len() > limits::CLIENT_NAME {
            name.pop();
        }
        let hello = Hello {
            device: account.device,
            secret: account.secret.clone(),
            minor: MINOR,
            state: client_state(self.foreground),
            client: name,
        };
        let stream = io.open_stream(id, Kind::Control(machines::Control::new()));
        io.put_hello(stream, &hello);
        let foreground = self.foreground;
        if let Some(connection) = self.connection(id) {
            connection.control = Some(stream);
            connection.sent_foreground = foreground;
        }
    }

    /// Handles `Welcome`: the session begins, or moves to the candidate.
    pub(crate) fn welcomed(&mut self, io: &mut Io, id: ConnectionId, welcome: Welcome) {
        let now_ms = io.now_ms();
        let Some(connection) = self.connection(id) else { return };
        connection.welcome = Some(welcome);
        connection.welcomed_at_ms = now_ms;
        let (carrier, fallback) = (connection.carrier, std::mem::take(&mut connection.fallback));
        fallback.cancel(io);
        let from = self.connections.current.as_ref().filter(|current| current.id != id).map(|old| old.place.clone());
        if !self.is_current(id) && !self.take_over(io) {
            return;
        }
        let Some(current) = &self.connections.current else { return };
        let (Some(welcome), Some(control)) = (&current.welcome, current.control) else { return };
        let (node, heartbeat_ms) = (welcome.node, welcome.heartbeat_ms);
        let (minor, limits, server_time_ms) = (welcome.minor, welcome.limits.clone(), welcome.server_time_ms);
        let session = Session { id, control, minor, limits, server_time_ms, welcomed_at_ms: now_ms };
        let (took_ms, early) = (now_ms.saturating_sub(current.began_ms), current.is_early);
        let connected = TraceEvent::Connected { node: current.place.clone(), carrier, took_ms, early, from };
        let others = welcome.alternatives.iter().map(|alternative| alternative.address.clone());
        if let Some(nodes) = self.connections.places.welcomed(&current.place, others) {
            io.write(Change::Nodes(nodes));
        }
        match carrier {
            Carrier::Quic => self.remember_udp(io, false),
            Carrier::WebSocket if self.connections.udp.has_tried() => self.remember_udp(io, true),
            Carrier::WebSocket => {}
        }
        io.trace(connected);
        self.connections.tunnel_attempts = 0;
        self.roaming.knocks.stop();
        self.sessions += 1;
        self.begin_heartbeats(io, heartbeat_ms);
        io.emit(Output::Link(LinkEvent::Welcomed(session)));
        let rtt = std::time::Duration::ZERO;
        io.act(Action::Connection(ConnectionState::Connected { node, rtt, carrier }));
    }

    /// Ends all connections, because their streams began with a wrong state, and connects to the
    /// node of `id` again.
    pub(crate) fn start_again(&mut self, io: &mut Io, id: ConnectionId) {
        let Some(place) = self.connection(id).map(|found| found.place.clone()) else { return };
        self.disconnect_all(io);
        if !self.is_stopping() {
            self.connect(io, place, true);
        }
    }

    /// Closes a connection that is no longer needed, and its fallback.
    pub(super) fn abandon(&mut self, io: &mut Io, connection: &Connection) {
        if connection.may_replace() {
            self.connections.stray_hello_ms = Some(io.now_ms());
        }
        connection.fallback.cancel(io);
        disconnect(io, connection.id, ErrorCode::None);
    }

    pub(crate) fn give_up(&mut self, io: &mut Io, id: ConnectionId, code: ErrorCode) {
        disconnect(io, id, code);
        self.connection_lost(io, id, code, false);
    }

    /// Ends a connection that the server refuses to serve.
    pub(crate) fn refused(&mut self, io: &mut Io, id: ConnectionId, code: ErrorCode) {
        disconnect(io, id, code);
        self.connection_lost(io, id, code, true);
    }

    pub(crate) fn connection_lost(&mut self, io: &mut Io, id: ConnectionId, code: ErrorCode, by_peer: bool) {
        io.drop_streams(id);
        let is_current = self.is_current(id);
        let Some(lost) = self.connections.all().find(|connection| connection.id == id) else {
            return self.fallback_lost(io, id, code);
        };
        let has_other_addresses = lost.phase == Phase::Early(Early { has_other_addresses: true });
        let tries_addresses = is_current && has_other_addresses && !by_peer;
        // A server that has answered over QUIC would give the same answer over a WebSocket.
        if !by_peer {
            if lost.may_replace() {
                self.connections.stray_hello_ms = Some(io.now_ms());
            }
            if !tries_addresses && self.fall_back(io, id, code).is_some() {
                return;
            }
        }
        if is_current {
            self.current_lost(io, code, by_peer, tries_addresses);
        } else {
            self.candidate_lost(io, id, code, by_peer);
        }
    }

    /// With `tries_addresses`, the next attempt is at the other addresses of the same node.
    fn current_lost(&mut self, io: &mut Io, code: ErrorCode, by_peer: bool, tries_addresses: bool) {
        let Some(lost) = self.connections.current.take() else { return };
        self.session_over(io);
        trace_lost(io, &lost, code);
        if tries_addresses && self.connections.closing.is_none() && self.sleep.is_awake() {
            self.connect(io, lost.place, false);
            // The race goes on.
            if let (Some(current), Fallback::Connecting(_)) = (&mut self.connections.current, &lost.fallback) {
                current.fallback = lost.fallback;
            }
            return;
        }
        lost.fallback.cancel(io);
        // The server will never accept this device again.
        if by_peer && [ErrorCode::Unauthenticated, ErrorCode::Revoked].contains(&code) {
            return self.close(io, code);
        }
        if self.connections.closing.is_some() {
            return self.close(io, ErrorCode::None);
        }
        if !self.sleep.is_awake() {
            return;
        }
        if self.continue_with_candidate(io) {
            return;
        }
        let next = self.next_after(io, &lost, code);
        if next.wait_ms == 0 {
            return self.connect(io, next.place, true);
        }
        io.trace(TraceEvent::Waiting { wait_ms: next.wait_ms });
        self.connections.retry = Some((io.now_ms() + next.wait_ms, next.place));
        let state = ConnectionState::Disconnected { code, retry_in_ms: next.wait_ms };
        io.act(Action::Connection(state));
    }

    fn next_after(&mut self, io: &mut Io, lost: &Connection, code: ErrorCode) -> Attempt {
        let random = io.random();
        let lived_ms = lost.welcome.as_ref().map(|_| io.now_ms().saturating_sub(lost.welcomed_at_ms));
        let places = &mut self.connections.places;
        if code == ErrorCode::Replaced {
            let stray_ms = self.connections.stray_hello_ms.take();
            let was_own = stray_ms.is_some_and(|stray_ms| io.now_ms() < stray_ms + WELCOME_MS);
            return places.stay(lived_ms.unwrap_or(0), if was_own { 0 } else { REPLACED_MS }, random);
        }
        match lived_ms {
            Some(lived_ms) => places.lost(lived_ms),
            None => places.failed(&lost.place),
        }
        let next = places.next(random);
        if code == ErrorCode::Timeout && self.roaming.knocks.is_in_tunnel(io.now_ms()) {
            self.connections.tunnel_attempts += 1;
            return Attempt { wait_ms: next.wait_ms % TUNNEL_WAIT_MS, ..next };
        }
        next
    }

    pub(crate) fn end(&mut self, io: &mut Io, call: CallId) {
        if self.connections.is_ending() {
            return io.done_when_stored(call, Answer::Done);
        }
        self.wake_up(io);
        self.connections.closing = Some((call, self.say_goodbye(io)));
    }

    fn advance_goodbye(&mut self, io: &mut Io) {
        let Some((_, deadline_ms)) = self.connections.closing else { return };
        if self.is_saying_goodbye(io) && io.now_ms() < deadline_ms {
            return io.wake_at(deadline_ms);
        }
        self.close(io, ErrorCode::None);
    }

    pub(super) fn disconnect_all(&mut self, io: &mut Io) {
        if let Some(current) = self.connections.current.take() {
            self.abandon(io, &current);
        }
        self.drop_candidate(io);
        self.session_over(io);
        self.connections.retry = None;
    }

    fn close(&mut self, io: &mut Io, code: ErrorCode) {
        // After a log-out or a deletion by the app, the server reports the device as revoked.
        let code = if self.is_leaving { ErrorCode::None } else { code };
        self.wake_up(io);
        self.disconnect_all(io);
        self.connections.closed = Some(code);
        // Only the store still has work to do.
        io.cancel_wake();
        io.emit(Output::Link(LinkEvent::Closed(code)));
        io.trace(TraceEvent::Closed { code });
        io.act(Action::Connection(ConnectionState::Closed { code }));
        if let Some((call, _)) = self.connections.closing.take() {
            io.done_when_stored(call, Answer::Done);
        }
    }
}
