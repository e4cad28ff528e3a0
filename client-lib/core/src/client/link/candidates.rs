//! Moves the session to another connection without an interruption (make before break).
//!
//! The client opens a second connection, the *candidate*, and sends only `Hello` there. The session
//! moves when the candidate's `Welcome` arrives. [`Reason`] lists when this happens.
//!
//! A `Hello` makes the node close the device's older session. So a candidate on the session's own
//! node sends it only if the session is meant to move. After a change of the network, the client
//! does not wait for that `Welcome` unless the old connection still answers.

use std::collections::VecDeque;

use rove_protocol::message::GoAway;
use rove_protocol::registry::ErrorCode;

use super::connections::{Connection, Connections};
use super::fallback::Fallback;
use super::replacements::Replacements;
use super::stalls::{Delays, Remedy};
use super::time_outs::{CONNECT_MS, CONNECT_NEXT_MS};
use super::{Link, begin_session, trace_lost};
use crate::client::io::Io;
use crate::client::{Action, ConnectionId, TraceEvent};
use crate::connection::carriers::{Carriers, HEAD_START_MS};
use crate::requests::reconnect::{RetryWaits, STABLE_MS};
use crate::types::{Carrier, ConnectionState};

/// How many nodes are tried, one after the other, when the session's node drains or stalls.
const CANDIDATES: usize = 4;
/// The pause between heartbeats while a candidate races a silent session: less than a handshake,
/// and within the ten datagrams a second that a server takes.
const RACE_EVERY_MS: u64 = 125;
/// Timeout of a try of QUIC after a failed one: two retransmissions. A long try costs 15 kB.
const RETRY_QUIC_MS: u64 = 2_000;
/// How many short sessions in a row follow `GoAway` at once: one for each node of a usual cluster.
const PROMPT_MOVES: u32 = 3;

/// Slows down a client that every node sends away.
#[derive(Debug, Default)]
pub(super) struct Moves {
    /// The short sessions in a row that have received `GoAway`.
    short: u32,
    backoff: RetryWaits,
}

impl Moves {
    /// Returns how long a session that has lasted `lived_ms` waits before it moves.
    fn wait_ms(&mut self, lived_ms: u64, random: u64) -> u64 {
        if lived_ms >= STABLE_MS {
            *self = Self::default();
        }
        self.short = self.short.saturating_add(1);
        if self.short <= PROMPT_MOVES { 0 } else { self.backoff.next_ms(random) }
    }
}

#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) connection: Connection,
    /// Nodes to try after this one.
    rest: VecDeque<String>,
    reason: Reason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// The session's node drains.
    Leaving,
    /// The connection has probably not survived a change or an outage.
    Broken,
    /// The session's node was found to be silent at this time. The other nodes are tried, and then
    /// a WebSocket to this one: the network may have changed, or begun to drop UDP.
    Silent(u64),
    /// The session's node has made no progress with a question since this time.
    Stalled(u64),
    /// The session is on a WebSocket, and QUIC may work again.
    Quic,
}

impl Connections {
    fn has_answered_since_silence(&self, heard_ms: u64) -> bool {
        matches!(self.reason(), Some(Reason::Silent(since_ms)) if heard_ms >= since_ms)
    }

    fn reason(&self) -> Option<Reason> {
        self.candidate.as_ref().map(|candidate| candidate.reason)
    }

    /// Returns the candidate that gets the session even if the old connection answers.
    fn destination(&self) -> Option<&Connection> {
        let candidate = self.candidate.as_ref()?;
        matches!(candidate.reason, Reason::Leaving | Reason::Broken).then_some(&candidate.connection)
    }

    /// Returns whether the candidate is on the session's own node.
    fn is_candidate_at_home(&self) -> bool {
        let both = self.candidate.as_ref().zip(self.current.as_ref());
        both.is_some_and(|(candidate, current)| candidate.connection.node == current.node)
    }

    fn has_candidate_begun(&self) -> bool {
        self.candidate.as_ref().is_some_and(|candidate| candidate.connection.control.is_some())
    }

    /// Returns whether the candidate is a try of QUIC that has no connection yet.
    fn is_waiting_for_quic(&self) -> bool {
        self.reason() == Some(Reason::Quic) && !self.has_candidate_begun()
    }

    /// Takes the candidate's connection, which gets the session.
    fn take_candidate(&mut self, io: &Io) -> Option<Connection> {
        let candidate = self.candidate.take()?;
        if candidate.reason == Reason::Quic {
            // If UDP ends soon after this, the session must not move back and forth.
            self.udp.tried(io.now_ms());
        }
        Some(candidate.connection)
    }
}

impl Link {
    /// Handles `GoAway`: connects to one of the nodes that it names. If it names none, the session
    /// stays until its node ends, and then the client tries the same address again.
    pub(super) fn leave_node(&mut self, io: &mut Io, going: &GoAway) {
        let now_ms = io.now_ms();
        if let Some(current) = &self.connections.current {
            self.connections.nodes.avoid(&current.node, now_ms);
        }
        let others = going.alternatives.iter().take(CANDIDATES).map(|alternative| alternative.address.clone());
        let mut others: Vec<String> = others.collect();
        self.connections.nodes.avoided_last(&mut others);
        io.trace(TraceEvent::Leaving { code: going.code, others: others.clone() });
        let random = io.random();
        let Some(current) = &mut self.connections.current else { return };
        let wait_ms = self.connections.moves.wait_ms(now_ms.saturating_sub(current.welcomed_at_ms), random);
        // Half of the time is left for the move. The session must stay short, or the backoff ends.
        let wait_ms = wait_ms.min(u64::from(going.deadline_ms).min(STABLE_MS) / 2);
        current.leaving = Some((now_ms + wait_ms, others.into()));
    }

    /// Follows `GoAway` when its wait is over.
    fn advance_leaving(&mut self, io: &mut Io) {
        let Some(current) = &mut self.connections.current else { return };
        let Some((_, others)) = current.leaving.take_if(|(at_ms, _)| *at_ms <= io.now_ms()) else {
            let at_ms = current.leaving.as_ref().map_or(u64::MAX, |(at_ms, _)| *at_ms);
            return io.wake_at(at_ms);
        };
        if !others.is_empty() && self.connections.is_candidate_at_home() {
            self.connections.drop_candidate(io);
        }
        match &mut self.connections.candidate {
            Some(Candidate { reason: Reason::Quic, .. }) => {}
            Some(candidate) => (candidate.reason, candidate.rest) = (Reason::Leaving, others),
            None => self.next_candidate(io, others, Reason::Leaving),
        }
    }

    /// Connects to another node too, because the session's node is silent.
    pub(super) fn try_others(&mut self, io: &mut Io) {
        let mut others = self.connections.nodes.elsewhere();
        if self.is_fixed() && self.connections.replacements.is_narrow(io.now_ms()) {
            return;
        }
        if self.connections.reason() == Some(Reason::Quic) {
            self.connections.drop_candidate(io);
        }
        if self.connections.candidate.is_some() {
            return;
        }
        io.trace(TraceEvent::Silent { others: others.clone() });
        self.liveness.timed_ms.get_or_insert(io.now_ms());
        // The second try is for another change during the first.
        let tries = if self.is_fixed() { 2 } else { usize::from(self.carriers == Carriers::Both) };
        for _ in 0..tries {
            others.extend(self.session().map(|session| session.node.clone()));
        }
        self.next_candidate(io, others.into(), Reason::Silent(io.now_ms()));
    }

    /// Connects to another node too if the session's node [stalls](super::stalls). Ends this
    /// attempt if the node goes on.
    fn advance_stalls(&mut self, io: &mut Io) {
        if !io.is_reading_streams() {
            io.progress.restart_all(io.now_ms());
        }
        let oldest_ms = self.stalls.oldest_ms(io, self.connections.current.as_ref());
        match self.connections.reason() {
            Some(Reason::Stalled(since_ms)) => {
                self.stalls.moving(io);
                if oldest_ms.is_some_and(|oldest_ms| oldest_ms <= since_ms) {
                    return;
                }
                self.connections.drop_candidate(io);
            }
            Some(Reason::Leaving | Reason::Broken | Reason::Silent(_)) => return,
            Some(Reason::Quic) | None => {}
        }
        let Some(oldest_ms) = oldest_ms else { return };
        let Some(current) = &self.connections.current else { return };
        if self.is_stopping() || !self.connections.nodes.has_other_than(&current.node) {
            return;
        }
        let delays = Delays::new(io, &self.time_outs(), self.liveness.round_trip_ms);
        match self.stalls.poll(io, oldest_ms, &delays, self.liveness.proven_ms) {
            Some(Remedy::Heartbeat) => self.send_heartbeat_now(io),
            Some(Remedy::Move(since_ms)) => {
                let nodes = &mut self.connections.nodes;
                nodes.avoid(&current.node, io.now_ms());
                let mut others = nodes.home_first();
                others.retain(|other| *other != current.node);
                nodes.avoided_last(&mut others);
                others.truncate(CANDIDATES);
                io.trace(TraceEvent::Silent { others: others.clone() });
                self.connections.drop_candidate(io);
                self.next_candidate(io, others.into(), Reason::Stalled(since_ms));
            }
            None => {}
        }
    }

    /// Replaces the connections that cannot move to the new network.
    pub(super) fn leave_network(&mut self, io: &mut Io) {
        self.connections.udp.reset_tries();
        self.connections.replacements = Replacements::default();
        self.connections.time_outs = 0;
        self.connections.knows_network = false;
        self.connections.last_handshake_ms = 0;
        let Some(current) = &self.connections.current else { return };
        let is_leaving = self.connections.destination().is_some_and(|connection| !self.can_migrate(connection));
        if current.welcome.is_some() {
            if is_leaving || !self.can_migrate(current) {
                self.replace_connection(io, current.node.clone());
            }
        } else if !self.can_migrate(current) {
            self.connect_again(io, current.node.clone());
        }
    }

    /// Moves the session to a new connection: to `node`, unless it is already on its way.
    pub(super) fn replace_connection(&mut self, io: &mut Io, node: String) {
        let node = self.connections.destination().map_or(node, |connection| connection.node.clone());
        // The node may have died meanwhile.
        let others = self.connections.nodes.elsewhere().into_iter().filter(|other| *other != node);
        let nodes = std::iter::once(node.clone()).chain(others).take(CANDIDATES).collect();
        self.connections.drop_candidate(io);
        self.liveness.timed_ms.get_or_insert(io.now_ms());
        self.next_candidate(io, nodes, Reason::Broken);
    }

    /// Handles a complete handshake, after which `Hello` was sent. A candidate for a broken
    /// connection opens its other streams in the same flight, which saves a round trip.
    pub(super) fn candidate_connected(&mut self, io: &mut Io, id: ConnectionId) {
        if !self.is_fixed() || !matches!(self.connections.reason(), Some(Reason::Broken | Reason::Silent(_))) {
            return;
        }
        let deadline_ms = io.now_ms() + self.time_outs().replace_ms();
        let has_answered = self.liveness.timed_ms.is_none();
        if self.connections.reason() == Some(Reason::Broken)
            && !has_answered
            && let Some(old) = self.connections.current.take()
        {
            trace_lost(io, &old, ErrorCode::Unavailable);
            self.connections.abandon(io, &old);
            self.session_over(io);
            self.continue_with_candidate(io);
        }
        if let Some(connection) = self.connections.get_mut(id) {
            connection.deadline_ms = deadline_ms;
        }
    }

    /// Repeats an unanswered heartbeat while a candidate connects. If only the network was gone,
    /// the session then answers before the candidate does, and stays.
    fn race_silent_session(&mut self, io: &mut Io) {
        let is_racing =
            matches!(self.connections.reason(), Some(Reason::Silent(_))) && self.connections.loses_heartbeats();
        let sent_ms = self.unanswered_heartbeat_ms().filter(|sent_ms| is_racing && *sent_ms >= self.liveness.heard_ms);
        match sent_ms.map(|sent_ms| sent_ms + RACE_EVERY_MS.max(self.time_outs().lag_ms / 2)) {
            Some(due_ms) if due_ms <= io.now_ms() => self.send_heartbeat_now(io),
            Some(due_ms) => io.wake_at(due_ms),
            None => {}
        }
    }

    /// Tries QUIC when that is due, and ends a candidate that is no longer needed.
    pub(super) fn advance_candidates(&mut self, io: &mut Io) {
        self.advance_leaving(io);
        self.advance_stalls(io);
        self.race_silent_session(io);
        if (self.connections.is_candidate_at_home() || self.time_outs().lag_ms > 0)
            && self.connections.has_answered_since_silence(self.liveness.heard_ms)
            && !self.connections.has_candidate_begun()
        {
            self.connections.drop_candidate(io);
            self.liveness.tried_unnecessarily(io);
        }
        if self.carriers != Carriers::Both {
            return;
        }
        let Some(session) = self.session() else { return };
        if session.carrier == Carrier::Quic {
            if self.liveness.heard_ms >= session.welcomed_at_ms + STABLE_MS {
                self.connections.udp.reset_tries();
            } else if self.liveness.round_trip_ms.is_some() {
                self.connections.udp.worked(io.now_ms());
            }
            return;
        }
        let is_narrow = self.connections.replacements.is_narrow(io.now_ms());
        if is_narrow || self.connections.candidate.is_some() || self.is_stopping() || self.spares_quic() {
            return;
        }
        // On a slow link, the handshake would delay the first messages of the session.
        let settled_ms = session.welcomed_at_ms + self.time_outs().handshake_ms(0);
        let node = session.node.clone();
        let at_ms = self.connections.udp.next_try_ms().max(settled_ms);
        if at_ms <= io.now_ms() {
            self.next_candidate(io, [node].into(), Reason::Quic);
        } else {
            io.wake_at(at_ms);
        }
    }

    fn next_candidate(&mut self, io: &mut Io, mut rest: VecDeque<String>, reason: Reason) {
        let Some(node) = rest.pop_front() else {
            if matches!(reason, Reason::Silent(_)) {
                self.liveness.tried_unnecessarily(io);
            } else {
                // The session may be silent by now.
                io.wake_at(io.now_ms());
            }
            return;
        };
        let is_home = self.session().is_some_and(|session| session.node == node);
        let connection = match reason {
            // Without early data, `Hello` is sent only on a path that still works after the
            // handshake.
            Reason::Quic => {
                let has_failed = self.connections.udp.has_tried() && self.connections.udp.is_blocked();
                // A browser delays WebTransport after a failure.
                let wait_ms = if has_failed && !self.is_browser { RETRY_QUIC_MS } else { CONNECT_MS };
                Connection::open(io, node, Carrier::Quic, false, self.time_outs().handshake_ms(wait_ms))
            }
            Reason::Silent(_) if is_home => {
                // If the node is only slow, its answer arrives before the WebSocket is connected.
                self.send_heartbeat_soon(io);
                let carrier = if let Carriers::Only(only) = self.carriers { only } else { Carrier::WebSocket };
                Connection::open(io, node, carrier, false, self.time_outs().replace_ms())
            }
            Reason::Silent(_) | Reason::Broken => self.new_attempt(io, node, true, self.time_outs().replace_ms()),
            Reason::Leaving | Reason::Stalled(_) => {
                self.new_attempt(io, node, true, self.time_outs().handshake_ms(CONNECT_NEXT_MS))
            }
        };
        self.connections.candidate = Some(Candidate { connection, rest, reason });
    }

    /// Moves the session to the candidate. Returns false if the session's node was silent and has
    /// answered in the meantime.
    pub(super) fn take_over(&mut self, io: &mut Io) -> bool {
        if self.connections.has_answered_since_silence(self.liveness.heard_ms)
            && !self.connections.is_candidate_at_home()
        {
            self.liveness.tried_unnecessarily(io);
            self.connections.drop_candidate(io);
            return false;
        }
        let Some(old) = self.connections.current.take() else { return false };
        self.note_replacement(io, &old);
        self.connections.abandon(io, &old);
        let Some(connection) = self.connections.take_candidate(io) else { return false };
        self.session_over(io);
        let id = connection.id;
        self.connections.current = Some(connection);
        begin_session(io, id);
        true
    }

    /// Learns from the end of a session that a candidate has raced because of its silence.
    pub(super) fn note_replacement(&mut self, io: &Io, old: &Connection) {
        let Some(Reason::Silent(since_ms)) = self.connections.reason() else { return };
        if self.can_migrate(old) {
            return;
        }
        let was_useless = self.note_silent_end(io, old.welcomed_at_ms, since_ms);
        // The late events of the new session say nothing about a NAT.
        self.roaming.after_silence = None;
        if old.carrier == Carrier::WebSocket && !was_useless {
            // The network has probably changed, and the new one may carry UDP.
            self.connections.udp.reset_tries();
        }
    }

    /// Continues with the candidate's connection before its `Welcome`, because the session has
    /// ended. If the candidate was the reason for that, its `Welcome` arrives soon. Returns false
    /// if there is no candidate to continue with.
    pub(super) fn continue_with_candidate(&mut self, io: &mut Io) -> bool {
        if self.connections.is_waiting_for_quic() {
            self.connections.drop_candidate(io);
        }
        let is_try = self.connections.reason() == Some(Reason::Quic);
        let Some(mut connection) = self.connections.take_candidate(io) else { return false };
        let id = connection.id;
        let has_begun = connection.control.is_some();
        connection.deadline_ms = io.now_ms() + self.time_outs().handshake_ms(CONNECT_NEXT_MS);
        if is_try {
            connection.fallback = Fallback::Due(io.now_ms() + self.time_outs().link_delay().allow_ms(HEAD_START_MS, 1));
        }
        self.connections.current = Some(connection);
        io.act(Action::Connection(ConnectionState::Connecting));
        if has_begun {
            begin_session(io, id);
        }
        true
    }

    pub(super) fn candidate_lost(&mut self, io: &mut Io, id: ConnectionId, code: ErrorCode, by_peer: bool) {
        let Some(lost) = self.connections.candidate.take_if(|candidate| candidate.connection.id == id) else { return };
        lost.connection.fallback.cancel(io);
        trace_lost(io, &lost.connection, code);
        if let Reason::Stalled(_) = lost.reason {
            self.stalls.moving(io);
            self.avoid(io, &lost.connection.node);
        }
        if lost.reason == Reason::Quic {
            self.connections.udp.tried(io.now_ms());
            // A refusal has arrived over UDP.
            self.connections.remember_udp(io, !by_peer);
        }
        self.next_candidate(io, lost.rest, lost.reason);
    }
}
