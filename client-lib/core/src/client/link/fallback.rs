//! Races a WebSocket against a QUIC connection that has no `Welcome` yet.
//!
//! 1. Every attempt begins with QUIC. The WebSocket, its *fallback*, begins after a head start, or
//!    when QUIC fails.
//! 2. QUIC wins with its `Welcome`. Nothing earlier counts: with early data there is a connection
//!    before any packet has arrived, and some networks drop UDP only after the handshake.
//! 3. The WebSocket wins as soon as it is connected. The client closes the QUIC connection before
//!    it sends `Hello` again, because the later of two `Hello`s would replace the other's session.
//!
//! Posts that were sent on the closed connection are repeated, and take effect once
//! (decision "Outcomes of posts"). [`carriers`](crate::connection::carriers) explains how the
//! session returns to QUIC.

use rove_protocol::registry::ErrorCode;

use super::connections::{Connection, Connections, disconnect};
use super::{Link, trace_lost};
use crate::client::io::Io;
use crate::client::{Action, ConnectionId};
use crate::connection::carriers::{Carriers, HEAD_START_MS};
use crate::connection::heartbeat::TRY_OTHERS_MS;
use crate::storage::store::Fact;
use crate::types::{Carrier, ConnectionState};

/// The head start from the handshake to `Welcome`. A busy server is more likely than a network that
/// drops UDP only now, so it is as long as the timeout for a silent node.
const AFTER_HANDSHAKE_MS: u64 = TRY_OTHERS_MS;
/// How long a browser's first attempt waits for the certificate's hash before the head start:
/// an HTTPS request on a slow mobile network.
const DISCOVERY_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) enum Fallback {
    #[default]
    None,
    /// The WebSocket begins at this time.
    Due(u64),
    Connecting(Box<Connection>),
}

impl Fallback {
    pub(super) fn connection(&self) -> Option<&Connection> {
        match self {
            Self::Connecting(connection) => Some(connection),
            Self::None | Self::Due(_) => None,
        }
    }

    pub(super) fn connection_mut(&mut self) -> Option<&mut Connection> {
        match self {
            Self::Connecting(connection) => Some(connection),
            Self::None | Self::Due(_) => None,
        }
    }

    pub(super) fn cancel(&self, io: &mut Io) {
        if let Some(connection) = self.connection() {
            disconnect(io, connection.id, ErrorCode::None);
        }
    }
}

impl Connections {
    /// Returns the QUIC connection whose fallback is `id`.
    fn raced_by(&self, id: ConnectionId) -> Option<ConnectionId> {
        let is_it = |quic: &&Connection| quic.fallback.connection().is_some_and(|fallback| fallback.id == id);
        self.all().find(is_it).map(|quic| quic.id)
    }

    pub(super) fn remember_udp(&mut self, io: &mut Io, is_blocked: bool) {
        if let Some(networks) = self.udp.set_blocked(is_blocked) {
            io.write_fact(Fact::NetworksWithoutUdp(networks));
        }
    }
}

impl Link {
    /// Handles a step of a handshake before its end.
    pub(crate) fn reached(&mut self, io: &mut Io, id: ConnectionId) {
        self.progressed(io, id, false);
        if self.time_outs().lag_ms > 0 {
            self.delay_fallback(io, id);
        }
    }

    /// Returns the fallback of a QUIC connection that begins now. Without a head start, QUIC still
    /// wins where it works, because it needs a round trip less.
    pub(super) fn new_fallback(&self, io: &Io) -> Fallback {
        match self.carriers {
            Carriers::Both if self.likely_carrier() == Carrier::WebSocket => Fallback::Due(io.now_ms()),
            Carriers::Both if self.is_browser && self.sessions == 0 => {
                Fallback::Due(io.now_ms() + DISCOVERY_MS + HEAD_START_MS)
            }
            // After failures, the browser may hold WebTransport back.
            Carriers::Both if self.is_browser => Fallback::Due(io.now_ms()),
            Carriers::Both => Fallback::Due(io.now_ms() + self.time_outs().link_delay().allow_ms(HEAD_START_MS, 1)),
            Carriers::Only(_) => Fallback::None,
        }
    }

    /// Begins the head start of a browser's QUIC connection.
    pub(crate) fn dialing(&mut self, io: &Io, id: ConnectionId) {
        if let Some(Connection { fallback: Fallback::Due(due_ms), .. }) = self.connections.get_mut(id) {
            *due_ms = (io.now_ms() + HEAD_START_MS).min(*due_ms);
        }
    }

    /// Gives QUIC more time, because its handshake is complete, or gets on over a slow link.
    pub(super) fn delay_fallback(&mut self, io: &mut Io, id: ConnectionId) {
        let at_ms = io.now_ms() + self.time_outs().link_delay().allow_ms(AFTER_HANDSHAKE_MS, 2);
        // The `Welcome` over WebTransport takes as long as the handshake of a WebSocket. On a slow
        // link, each handshake delays the other one.
        let ends_race = (self.is_browser || self.time_outs().lag_ms > 0) && !self.connections.udp.is_blocked();
        let Some(Connection { fallback, .. }) = self.connections.get_mut(id) else { return };
        if matches!(fallback, Fallback::Due(_)) || (ends_race && fallback.connection().is_some()) {
            std::mem::replace(fallback, Fallback::Due(at_ms)).cancel(io);
        }
    }

    /// Begins the fallbacks that are due.
    pub(super) fn advance_fallbacks(&mut self, io: &mut Io) {
        let due = |connection: &Connection| match connection.fallback {
            Fallback::Due(at_ms) => Some((connection.id, at_ms)),
            _ => None,
        };
        for (id, at_ms) in self.connections.all().filter_map(due).collect::<Vec<_>>() {
            if at_ms <= io.now_ms() {
                self.begin_fallback(io, id);
            } else {
                io.wake_at(at_ms);
            }
        }
    }

    fn begin_fallback(&mut self, io: &mut Io, id: ConnectionId) {
        let Some(Connection { fallback: Fallback::Due(_), node, .. }) = self.connections.get_mut(id) else { return };
        let node = node.clone();
        let wait_ms = if self.connections.is_current(id) {
            self.time_outs().connect_ms(io)
        } else {
            self.time_outs().replace_ms()
        };
        let fallback = Connection::open(io, node, Carrier::WebSocket, false, wait_ms);
        if let Some(connection) = self.connections.get_mut(id) {
            connection.fallback = Fallback::Connecting(Box::new(fallback));
        }
    }

    /// Ends the race if `id` is a fallback that has connected.
    pub(super) fn fallback_connected(&mut self, io: &mut Io, id: ConnectionId) {
        if let Some(quic) = self.connections.raced_by(id)
            && let Some(lost) = self.fall_back(io, quic, ErrorCode::Timeout)
        {
            self.connections.abandon(io, &lost);
            // A page lives long enough for the try of QUIC.
            if self.sessions == 0
                && lost.steps == 0
                && !self.is_browser
                && let Some(networks) = self.connections.udp.suspect()
            {
                io.write_fact(Fact::NetworksWithoutUdp(networks));
            }
        }
    }

    /// Continues without the fallback if `id` is one.
    pub(super) fn fallback_lost(&mut self, io: &mut Io, id: ConnectionId, code: ErrorCode) {
        let Some(began_ms) = self.connections.with_fallbacks(id).map(|fallback| fallback.began_ms) else { return };
        let wait_ms = self.time_outs().alone_ms(io.now_ms().saturating_sub(began_ms));
        let Some(quic) = self.connections.raced_by(id).and_then(|quic| self.connections.get_mut(quic)) else { return };
        if quic.steps == 0 {
            quic.deadline_ms = quic.deadline_ms.min(quic.began_ms + wait_ms);
        }
        if let Fallback::Connecting(lost) = std::mem::take(&mut quic.fallback) {
            trace_lost(io, &lost, code);
        }
    }

    /// Replaces a QUIC connection by its fallback, if it has one. Returns the replaced connection.
    pub(super) fn fall_back(&mut self, io: &mut Io, id: ConnectionId, code: ErrorCode) -> Option<Connection> {
        self.begin_fallback(io, id);
        let is_current = self.connections.is_current(id);
        let connection = self.connections.get_mut(id)?;
        let Fallback::Connecting(fallback) = std::mem::take(&mut connection.fallback) else { return None };
        let lost = std::mem::replace(connection, *fallback);
        trace_lost(io, &lost, code);
        if is_current {
            self.session_over(io);
        }
        Some(lost)
    }

    /// Begins an attempt with all carriers that the shell has.
    pub(super) fn new_attempt(&mut self, io: &mut Io, node: String, resume: bool, wait_ms: u64) -> Connection {
        if self.spares_quic() {
            return Connection::open(io, node, Carrier::WebSocket, false, wait_ms);
        }
        let fallback = self.new_fallback(io);
        Connection { fallback, ..Connection::open(io, node, self.carriers.first(), resume, wait_ms) }
    }

    pub(super) fn connect(&mut self, io: &mut Io, node: String, resume: bool) {
        self.connections.current = Some(self.new_attempt(io, node, resume, self.time_outs().connect_ms(io)));
        io.act(Action::Connection(ConnectionState::Connecting));
    }

    /// Ends the attempt or the wait, and connects at once.
    pub(super) fn connect_again(&mut self, io: &mut Io, node: String) {
        self.disconnect_all(io);
        self.connect(io, node, true);
    }
}
