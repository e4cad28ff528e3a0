//! Begins the session on a connection, and decides what follows when a connection ends.
//!
//! All streams of a session are opened in the same flight as `Hello` (decision "One flight"), which
//! may be early data (decision "Early data"). If the server rejects the early data, none of it has
//! taken effect. The session then begins again on the same connection.

use rove_protocol::limits;
use rove_protocol::message::{GoAway, Hello, Pins, Welcome};
use rove_protocol::registry::{ErrorCode, MINOR};
use rove_protocol::session::client as machines;

use super::connections::{Connection, Phase, client_state, disconnect};
use super::fallback::Fallback;
use super::liveness::Silence;
use super::{Link, begin_session, trace_lost};
use crate::client::io::{Io, Kind, LinkEvent, Output, Session};
use crate::client::{Action, Answer, CallId, ConnectionId, Early, TraceEvent};
use crate::connection::nodes::Attempt;
use crate::connection::pins::{PinChange, pins_of};
use crate::error::Outage;
use crate::storage::store::{AccountRow, Fact};
use crate::types::{Carrier, ConnectionState};

/// The lowest minor version of a server that the client works with: that of release 0.1.2. Older
/// servers lack methods, and let any admin write the settings of a backend.
pub(crate) const OLDEST_MINOR: u16 = 5;
/// How long the address that answered last may take for a handshake, before the node's other
/// addresses are tried. One packet in each direction may be lost and sent again.
const EARLY_MS: u64 = 1_000;
/// The wait after another session of the same device has replaced this one. Two programs with one
/// device must not replace each other in a tight loop.
const REPLACED_MS: u64 = 5_000;
/// Bound of the wait after an attempt that timed out in a tunnel. It is for shells that cannot
/// probe: their next attempt must begin before TCP would have repeated its first packet.
const TUNNEL_WAIT_MS: u64 = 250;
/// A connection that cannot move, and breaks after this time, has probably lost its network. Its
/// successor skips the backoff, which costs a faulty server at most one handshake in this time.
const WORKED_MS: u64 = 2_000;
/// Bound of the wait behind a portal. Nothing reports its end, because a portal answers probes.
const PORTAL_WAIT_MS: u64 = 4_000;
/// How long this bound holds: the time for a login. The foreign certificate may be the server's.
const PORTAL_MS: u64 = 600_000;

impl Link {
    /// Sends a heartbeat that is due, with the versions that the client has. Tries other nodes if
    /// this one has been silent for too long.
    pub(crate) fn advance_liveness(&mut self, io: &mut Io, inbox_version: u64, presence_version: u64) {
        match self.advance_heartbeats(io, inbox_version, presence_version) {
            Some(Silence::Dead(session)) => {
                let welcomed_at_ms = self.session().map_or(0, |session| session.welcomed_at_ms);
                self.note_silent_end(io, welcomed_at_ms, self.liveness.heard_ms);
                self.give_up(io, session, ErrorCode::Timeout);
            }
            Some(Silence::Long) => self.try_others(io),
            None => {}
        }
    }

    pub(crate) fn advance_connections(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        while let Some((_, id)) = self.connections.next_deadline().filter(|(deadline_ms, _)| *deadline_ms <= now_ms) {
            self.give_up(io, id, ErrorCode::Timeout);
        }
        if let Some((at_ms, node)) = self.connections.retry.take() {
            if at_ms <= now_ms {
                self.connect(io, node, true);
            } else {
                self.connections.retry = Some((at_ms, node));
                io.wake_at(at_ms);
            }
        }
        self.connections.nodes.forget_avoided(now_ms);
        self.advance_candidates(io);
        self.advance_fallbacks(io);
        if let Some((deadline_ms, _)) = self.connections.next_deadline() {
            io.wake_at(deadline_ms);
        }
        self.advance_goodbye(io);
        io.waits.link_delay = self.time_outs().link_delay();
    }

    pub(crate) fn connected(&mut self, io: &mut Io, id: ConnectionId, early: Option<Early>, account: &AccountRow) {
        let now_ms = io.now_ms();
        self.fallback_connected(io, id);
        if early.is_none() {
            self.progressed(io, id, true);
            self.delay_fallback(io, id);
        }
        let early_ms = self.time_outs().link_delay().allow_ms(EARLY_MS, 1);
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.is_early = early.is_some();
        match early {
            None => connection.phase = Phase::Complete,
            Some(early) => {
                connection.phase = Phase::Early(early);
                if early.has_other_addresses {
                    connection.deadline_ms = connection.deadline_ms.min(now_ms + early_ms);
                }
            }
        }
        self.begin(io, id, account);
        if early.is_none() && !self.connections.is_current(id) {
            self.candidate_connected(io, id);
        }
    }

    pub(crate) fn handshake_done(&mut self, io: &mut Io, id: ConnectionId, early_accepted: bool, account: &AccountRow) {
        self.progressed(io, id, false);
        let deadline_ms = io.now_ms() + self.time_outs().welcome_ms();
        let is_current = self.connections.is_current(id);
        self.delay_fallback(io, id);
        let Some(connection) = self.connections.get_mut(id) else { return };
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
        let deadline_ms = io.now_ms() + self.time_outs().welcome_ms();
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
        io.put_hello(stream, &hello, pins_of(&account.server).next().is_some());
        let foreground = self.foreground;
        if let Some(connection) = self.connections.get_mut(id) {
            connection.control = Some(stream);
            connection.sent_foreground = foreground;
        }
    }

    /// Handles `Welcome`: the session begins, or moves to the candidate.
    pub(crate) fn welcomed(&mut self, io: &mut Io, id: ConnectionId, welcome: Welcome) {
        let now_ms = io.now_ms();
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.welcome = Some(welcome);
        connection.welcomed_at_ms = now_ms;
        self.round_trip.measured(if connection.is_early { connection.began_ms } else { connection.stepped_ms }, now_ms);
        let carrier = connection.carrier;
        let fallback = std::mem::take(&mut connection.fallback);
        fallback.cancel(io);
        let from = self.session().filter(|session| session.id != id).map(|old| old.node.clone());
        if !self.connections.is_current(id) && !self.take_over(io) {
            return;
        }
        let Some(current) = &self.connections.current else { return };
        let Some(welcome) = &current.welcome else { return };
        let Some(control) = current.control else { return };
        let node = welcome.node;
        let heartbeat_ms = welcome.heartbeat_ms;
        let limits = welcome.limits.clone();
        let session = Session { id, control, limits, server_time_ms: welcome.server_time_ms, welcomed_at_ms: now_ms };
        let took_ms = now_ms.saturating_sub(current.began_ms);
        let early = current.is_early;
        let connected = TraceEvent::Connected { node: current.node.clone(), carrier, took_ms, early, from };
        let others = welcome.alternatives.iter().map(|alternative| alternative.address.clone());
        if let Some(nodes) = self.connections.nodes.welcomed(&current.node, others) {
            io.write_fact(Fact::Nodes(nodes));
        }
        match carrier {
            Carrier::Quic => self.connections.remember_udp(io, false),
            Carrier::WebSocket if self.connections.udp.has_tried() => self.connections.remember_udp(io, true),
            Carrier::WebSocket => {}
        }
        io.trace(connected);
        (self.connections.time_outs, self.connections.knows_network) = (0, true);
        self.connections.was_on_websocket = carrier == Carrier::WebSocket;
        self.roaming.probes.stop();
        self.sessions += 1;
        io.progress.restart_all(now_ms);
        self.begin_heartbeats(io, heartbeat_ms);
        io.emit(Output::Link(LinkEvent::Welcomed(session)));
        let rtt = std::time::Duration::ZERO;
        io.act(Action::Connection(ConnectionState::Connected { node, rtt, carrier }));
    }

    /// Ends a connection whose `Welcome` is below [`OLDEST_MINOR`], and returns the outage. The
    /// client retries with its backoff, also at the nodes that this one names: they may be newer.
    pub(crate) fn refuse_old_node(&mut self, io: &mut Io, id: ConnectionId, welcome: &Welcome) -> Option<Outage> {
        let node = self.connections.get_mut(id)?.node.clone();
        let others = welcome.alternatives.iter().map(|alternative| alternative.address.clone());
        if let Some(nodes) = self.connections.nodes.add_reported(others) {
            io.write_fact(Fact::Nodes(nodes));
        }
        self.avoid(io, &node);
        self.refused(io, id, ErrorCode::Unsupported);
        Some(Outage::server_too_old(&node))
    }

    /// Ends all connections, because their streams began with a wrong state, and connects to the
    /// node of `id` again.
    pub(crate) fn start_again(&mut self, io: &mut Io, id: ConnectionId) {
        let Some(node) = self.connections.get_mut(id).map(|found| found.node.clone()) else { return };
        self.disconnect_all(io);
        if !self.is_stopping() {
            self.connect(io, node, true);
        }
    }

    /// Takes the keys that the server at `address` has announced.
    pub(crate) fn hear_pins(&mut self, io: &mut Io, address: &str, pins: &Pins) {
        let change = io.decisions.pins.hear(address, pins);
        if change != PinChange::None {
            io.write_fact(Fact::Pins(io.decisions.pins.clone()));
            io.act(Action::Trust { address: io.decisions.pins.applied_to(address) });
        }
        if let Some(current) = &self.connections.current
            && change == PinChange::ToSpare
        {
            self.start_again(io, current.id);
        }
    }

    pub(crate) fn going_away(&mut self, io: &mut Io, id: ConnectionId, going: &GoAway) {
        if self.connections.is_current(id) {
            self.leave_node(io, going);
        } else {
            self.refused(io, id, ErrorCode::GoingAway);
        }
    }

    /// Notes whether the network seems to wait for a login.
    pub(crate) fn set_portal(&mut self, io: &Io, is_portal: bool) {
        self.connections.portal_ms = is_portal.then(|| self.connections.portal_ms.unwrap_or(io.now_ms()));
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
        let is_current = self.connections.is_current(id);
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
            self.connect(io, lost.node, false);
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
        // A server resets TCP from a new mapping. In a browser, a new network looks the same.
        if !by_peer && !self.is_browser && lost.carrier == Carrier::WebSocket && lost.welcome.is_some() {
            self.roaming.mapping_lost(io);
        }
        self.note_replacement(io, &lost);
        if self.continue_with_candidate(io) {
            return;
        }
        let mut next = self.next_after(io, &lost, code);
        if !by_peer {
            let has_worked = lost.welcome.is_some() && io.now_ms() >= lost.welcomed_at_ms + WORKED_MS;
            if has_worked && self.is_attentive() && !self.can_migrate(&lost) {
                next.wait_ms %= TUNNEL_WAIT_MS;
                self.connections.nodes.skip_wait();
            }
            if self.is_attentive()
                && self.connections.portal_ms.is_some_and(|since_ms| io.now_ms() < since_ms + PORTAL_MS)
            {
                next.wait_ms %= PORTAL_WAIT_MS;
            }
            next = self.paced(io, next, code);
        }
        if next.wait_ms == 0 {
            return self.connect(io, next.node, true);
        }
        io.trace(TraceEvent::Waiting { wait_ms: next.wait_ms });
        self.connections.retry = Some((io.now_ms() + next.wait_ms, next.node));
        let state = ConnectionState::Disconnected { code, retry_in_ms: next.wait_ms };
        io.act(Action::Connection(state));
    }

    fn next_after(&mut self, io: &mut Io, lost: &Connection, code: ErrorCode) -> Attempt {
        let random = io.random();
        let lived_ms = lost.welcome.as_ref().map(|_| io.now_ms().saturating_sub(lost.welcomed_at_ms));
        let welcome_ms = self.time_outs().welcome_ms();
        let nodes = &mut self.connections.nodes;
        if code == ErrorCode::Replaced {
            let stray_ms = self.connections.stray_hello_ms.take();
            let was_own = stray_ms.is_some_and(|stray_ms| io.now_ms() < stray_ms + welcome_ms);
            return nodes.stay(lived_ms.unwrap_or(0), if was_own { 0 } else { REPLACED_MS }, random);
        }
        match lived_ms {
            Some(lived_ms) => nodes.lost(lived_ms),
            None => nodes.failed(&lost.node),
        }
        let next = nodes.next(random);
        if code == ErrorCode::Timeout && lived_ms.is_none() {
            self.connections.time_outs = self.connections.time_outs.wrapping_add(1);
            self.connections.was_reached = lost.steps > 0;
        }
        if code == ErrorCode::Timeout && self.roaming.probes.is_in_tunnel(io.now_ms()) {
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
