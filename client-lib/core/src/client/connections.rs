//! Decides when to connect, and to which node.
//!
//! The client has one session. If its node drains or is silent, the client also connects to another
//! node, the *candidate*, and sends only `Hello` there. The session moves when the candidate's
//! `Welcome` arrives (make before break).
//!
//! All streams of a session are opened in the same flight as `Hello` (D4), which may be early data
//! (D5). If the server rejects the early data, none of it has taken effect. The session then begins
//! again on the same connection.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{GoAway, Hello, Welcome};
use rove_protocol::registry::{ClientState, ErrorCode, MINOR};
use rove_protocol::session::client as machines;

use super::streams::Kind;
use super::{Action, Answer, CallId, Client, ConnectionId, Early, StreamId, TraceEvent};
use crate::error::Error;
use crate::places::{Attempt, Places};
use crate::store::{AccountRow, Change};
use crate::types::ConnectionState;

/// Time-out of a connection attempt: several retransmissions on a bad mobile network.
const CONNECT_MS: u64 = 10_000;
/// Time-out of an attempt if there are other nodes to try. It is enough for an answer to the first
/// packet or to its first retransmission, 1 s later. It is the same in every pass through the
/// nodes.
///
/// A candidate must send its `Welcome` within this time. The session still works until then, but
/// perhaps not for long.
const CONNECT_NEXT_MS: u64 = 3_000;
/// How long the address that answered last may take for a handshake, before the node's other
/// addresses are tried. One packet in each direction may be lost and sent again.
const EARLY_MS: u64 = 1_000;
/// How long the server may take from the handshake to `Welcome`. It closes silent connections after
/// 5 s itself; the rest is for its disk.
const WELCOME_MS: u64 = 10_000;
/// How long a node that has sent `GoAway` is avoided. Other nodes learn within a second that it is
/// leaving, and may name it until then.
const AVOIDED_MS: u64 = 3_000;
/// How many nodes are tried, one after the other, when the session's node drains.
const CANDIDATES: usize = 4;
/// The wait after another session of the same device has replaced this one. Two programs with one
/// device must not replace each other in a tight loop.
const REPLACED_MS: u64 = 5_000;

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    pub(super) place: String,
    phase: Phase,
    pub(super) began_ms: u64,
    pub(super) is_early: bool,
    /// The deadline of the handshake, then of `Welcome`.
    deadline_ms: u64,
    pub(super) control: Option<StreamId>,
    /// The foreground state that was last sent to the server.
    pub(super) sent_foreground: bool,
    /// The watched accounts that were last sent to the server.
    pub(super) sent_watched: Option<Vec<AccountId>>,
    pub(super) welcome: Option<Welcome>,
    pub(super) welcomed_at_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Connecting,
    Early(Early),
    Complete,
}

/// A connection to another node, which may get the session.
#[derive(Debug)]
struct Candidate {
    connection: Connection,
    /// Nodes to try after this one.
    rest: VecDeque<String>,
    /// When the session's node was found to be silent, if that is the reason.
    silent_since_ms: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Connections {
    pub(super) places: Places,
    pub(super) current: Option<Connection>,
    candidate: Option<Candidate>,
    /// Nodes that have sent `GoAway`, and when.
    left: BTreeMap<String, u64>,
    /// When to connect next, and where.
    retry: Option<(u64, String)>,
    /// The command that closes the client, and the deadline of the goodbye.
    closing: Option<(CallId, u64)>,
    pub(super) closed: Option<ErrorCode>,
    pub(super) is_logging_out: bool,
    has_had_session: bool,
}

impl Connections {
    pub(super) fn new(places: Places) -> Self {
        Self {
            places,
            current: None,
            candidate: None,
            left: BTreeMap::new(),
            retry: None,
            closing: None,
            closed: None,
            is_logging_out: false,
            has_had_session: false,
        }
    }

    pub(super) fn is_ending(&self) -> bool {
        self.closed.is_some() || self.closing.is_some()
    }
}

pub(super) fn client_state(foreground: bool) -> ClientState {
    if foreground { ClientState::Foreground } else { ClientState::Background }
}

impl Client {
    /// Returns the connection of the session. There is none before `Welcome`.
    pub(super) fn session(&self) -> Option<&Connection> {
        self.connections.current.as_ref().filter(|connection| connection.welcome.is_some())
    }

    /// Connects to the node of the last session, which may accept early data, or else to the first
    /// place.
    pub(super) fn start(&mut self) {
        let places = &self.connections.places;
        let place = places.home().map_or_else(|| places.first(), str::to_owned);
        self.connections.retry = Some((self.now.clock_ms, place));
    }

    /// Makes a pending attempt now, and allows all nodes again.
    pub(super) fn hurry(&mut self) {
        if let Some((at_ms, _)) = &mut self.connections.retry {
            *at_ms = self.now.clock_ms;
            self.connections.places.hurry();
        }
    }

    pub(super) fn advance_connections(&mut self) {
        let now_ms = self.now.clock_ms;
        if let Some(current) = self.connections.current.as_ref().filter(|current| current.welcome.is_none()) {
            let (id, deadline_ms) = (current.id, current.deadline_ms);
            if deadline_ms <= now_ms {
                self.give_up(id, ErrorCode::Timeout);
            } else {
                self.wake_at(deadline_ms);
            }
        }
        if let Some(candidate) = &self.connections.candidate {
            let (id, deadline_ms) = (candidate.connection.id, candidate.connection.deadline_ms);
            if deadline_ms <= now_ms {
                self.give_up(id, ErrorCode::Timeout);
            } else {
                self.wake_at(deadline_ms);
            }
        }
        if let Some((at_ms, place)) = self.connections.retry.take() {
            if at_ms <= now_ms {
                self.connect(place, true);
            } else {
                self.connections.retry = Some((at_ms, place));
                self.wake_at(at_ms);
            }
        }
        self.advance_goodbye();
    }

    fn new_connection(&mut self, place: String, resume: bool, wait_ms: u64) -> Connection {
        let id = ConnectionId(self.next_id());
        self.traced(TraceEvent::Connecting { node: place.clone() });
        self.actions.push_back(Action::Connect { connection: id, place: place.clone(), resume });
        Connection {
            id,
            place,
            phase: Phase::Connecting,
            began_ms: self.now.clock_ms,
            is_early: false,
            deadline_ms: self.now.clock_ms + wait_ms,
            control: None,
            sent_foreground: false,
            sent_watched: None,
            welcome: None,
            welcomed_at_ms: 0,
        }
    }

    fn connect(&mut self, place: String, resume: bool) {
        let wait_ms = if self.connections.places.count() > 1 { CONNECT_NEXT_MS } else { CONNECT_MS };
        let connection = self.new_connection(place, resume, wait_ms);
        self.wake_at(connection.deadline_ms);
        self.connections.current = Some(connection);
        self.actions.push_back(Action::Connection(ConnectionState::Connecting));
    }

    fn connection(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        let candidate = self.connections.candidate.as_mut().map(|candidate| &mut candidate.connection);
        self.connections.current.iter_mut().chain(candidate).find(|connection| connection.id == id)
    }

    fn is_current(&self, id: ConnectionId) -> bool {
        self.connections.current.as_ref().is_some_and(|current| current.id == id)
    }

    pub(super) fn connected(&mut self, id: ConnectionId, early: Option<Early>) {
        let now_ms = self.now.clock_ms;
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
        self.begin(id);
    }

    pub(super) fn handshake_done(&mut self, id: ConnectionId, early_accepted: bool) {
        let deadline_ms = self.now.clock_ms + WELCOME_MS;
        let is_current = self.is_current(id);
        let Some(connection) = self.connection(id) else { return };
        connection.phase = Phase::Complete;
        connection.is_early &= early_accepted;
        if is_current {
            connection.deadline_ms = deadline_ms;
        }
        if !early_accepted {
            self.drop_streams(id);
            if is_current {
                self.session_over();
            }
            self.begin(id);
        }
    }

    /// Sends `Hello`. If the connection is for the session, its other streams follow at once.
    fn begin(&mut self, id: ConnectionId) {
        self.send_hello(id);
        let deadline_ms = self.now.clock_ms + WELCOME_MS;
        if let Some(current) = self.connections.current.as_mut().filter(|current| current.id == id) {
            if current.phase == Phase::Complete {
                current.deadline_ms = deadline_ms;
            }
            self.begin_session(id);
        }
    }

    fn send_hello(&mut self, id: ConnectionId) {
        let mut name = self.options.name.clone();
        while name.len() > limits::CLIENT_NAME {
            name.pop();
        }
        let hello = Hello {
            device: self.account.device,
            secret: self.account.secret.clone(),
            minor: MINOR,
            state: client_state(self.foreground),
            client: name,
        };
        let stream = self.open_stream(id, Kind::Control(machines::Control::new()));
        self.put(stream, &hello);
        let foreground = self.foreground;
        if let Some(connection) = self.connection(id) {
            connection.control = Some(stream);
            connection.sent_foreground = foreground;
            connection.sent_watched = None;
        }
    }

    /// Handles `Welcome`: the session begins, or moves to the candidate.
    pub(super) fn welcomed(&mut self, id: ConnectionId, welcome: Welcome) {
        let now_ms = self.now.clock_ms;
        let Some(connection) = self.connection(id) else { return };
        connection.welcome = Some(welcome);
        connection.welcomed_at_ms = now_ms;
        let from = self.connections.current.as_ref().filter(|current| current.id != id).map(|old| old.place.clone());
        if !self.is_current(id) && !self.take_over() {
            return;
        }
        let Some(current) = &self.connections.current else { return };
        let Some(welcome) = &current.welcome else { return };
        let (node, heartbeat_ms) = (welcome.node, welcome.heartbeat_ms);
        let others = welcome.alternatives.iter().map(|alternative| alternative.address.clone());
        if let Some(nodes) = self.connections.places.welcomed(&current.place, others) {
            self.writes.push(Change::Nodes(nodes));
        }
        self.trace_connected(from);
        self.stats.reconnects += u64::from(std::mem::replace(&mut self.connections.has_had_session, true));
        self.presence.new_session();
        self.begin_heartbeats(heartbeat_ms);
        self.subscriptions.reselect = true;
        // `Opened` may have overtaken `Welcome`, and may need no confirmation.
        self.touched.extend(self.subscriptions.ids());
        let rtt = std::time::Duration::ZERO;
        self.actions.push_back(Action::Connection(ConnectionState::Connected { node, rtt }));
    }

    /// Moves the session to the candidate. Returns false if the session's node was silent and has
    /// answered in the meantime.
    fn take_over(&mut self) -> bool {
        let Some(candidate) = self.connections.candidate.take() else { return false };
        if candidate.silent_since_ms.is_some_and(|since_ms| self.liveness.heard_ms > since_ms) {
            self.tried_unnecessarily();
            self.disconnect(candidate.connection.id, ErrorCode::None);
            return false;
        }
        if let Some(old) = self.connections.current.take() {
            self.disconnect(old.id, ErrorCode::None);
        }
        self.session_over();
        let id = candidate.connection.id;
        self.connections.current = Some(candidate.connection);
        self.begin_session(id);
        true
    }

    fn disconnect(&mut self, id: ConnectionId, code: ErrorCode) {
        self.drop_streams(id);
        self.actions.push_back(Action::Disconnect { connection: id, code });
    }

    pub(super) fn give_up(&mut self, id: ConnectionId, code: ErrorCode) {
        self.disconnect(id, code);
        self.connection_lost(id, code, false);
    }

    /// Ends a connection that the server refuses to serve.
    pub(super) fn refused(&mut self, id: ConnectionId, code: ErrorCode) {
        self.disconnect(id, code);
        self.connection_lost(id, code, true);
    }

    pub(super) fn connection_lost(&mut self, id: ConnectionId, code: ErrorCode, by_peer: bool) {
        self.drop_streams(id);
        if !self.is_current(id) {
            self.candidate_lost(id, code);
            return;
        }
        let Some(lost) = self.connections.current.take() else { return };
        self.session_over();
        self.trace_lost(&lost, code);
        // The server will never accept this device again.
        if by_peer && [ErrorCode::Unauthenticated, ErrorCode::Revoked].contains(&code) {
            return self.close(code);
        }
        if self.connections.closing.is_some() {
            return self.close(ErrorCode::None);
        }
        if !self.sleep.is_awake() {
            return;
        }
        if let Phase::Early(Early { has_other_addresses: true }) = lost.phase
            && !by_peer
        {
            return self.connect(lost.place, false);
        }
        if let Some(candidate) = self.connections.candidate.take() {
            return self.continue_with(candidate.connection);
        }
        let next = self.next_after(&lost, code);
        if next.wait_ms == 0 {
            return self.connect(next.place, true);
        }
        self.traced(TraceEvent::Waiting { wait_ms: next.wait_ms });
        self.connections.retry = Some((self.now.clock_ms + next.wait_ms, next.place));
        let state = ConnectionState::Disconnected { code, retry_in_ms: next.wait_ms };
        self.actions.push_back(Action::Connection(state));
    }

    /// Continues with the candidate's connection before its `Welcome`, because the session has
    /// ended. If the new connection was the reason for that, its `Welcome` arrives soon.
    fn continue_with(&mut self, mut connection: Connection) {
        let id = connection.id;
        let has_begun = connection.control.is_some();
        connection.deadline_ms = self.now.clock_ms + CONNECT_NEXT_MS;
        self.connections.current = Some(connection);
        self.actions.push_back(Action::Connection(ConnectionState::Connecting));
        if has_begun {
            self.begin_session(id);
        }
    }

    fn next_after(&mut self, lost: &Connection, code: ErrorCode) -> Attempt {
        let random = self.random();
        let lived_ms = lost.welcome.as_ref().map(|_| self.now.clock_ms.saturating_sub(lost.welcomed_at_ms));
        let places = &mut self.connections.places;
        if code == ErrorCode::Replaced {
            return places.stay(lived_ms.unwrap_or(0), REPLACED_MS, random);
        }
        match lived_ms {
            Some(lived_ms) => places.lost(lived_ms),
            None => places.failed(&lost.place),
        }
        places.next(random)
    }

    /// Handles `GoAway`: connects to one of the nodes that it names. If it names none, the session
    /// stays until its node ends, and then the client tries the same address again.
    pub(super) fn going_away(&mut self, id: ConnectionId, going: &GoAway) {
        if !self.is_current(id) {
            return self.give_up(id, ErrorCode::GoingAway);
        }
        let now_ms = self.now.clock_ms;
        self.connections.left.retain(|_, left_ms| now_ms < *left_ms + AVOIDED_MS);
        if let Some(current) = &self.connections.current {
            self.connections.left.insert(current.place.clone(), now_ms);
        }
        let others = going.alternatives.iter().take(CANDIDATES).map(|alternative| alternative.address.clone());
        let mut others: Vec<String> = others.collect();
        // A node that was left a moment ago is the last choice.
        others.sort_by_key(|place| self.connections.left.contains_key(place));
        self.traced(TraceEvent::Leaving { code: going.code, others: others.clone() });
        match &mut self.connections.candidate {
            Some(candidate) => {
                candidate.silent_since_ms = None;
                candidate.rest = others.into();
            }
            None => self.next_candidate(others.into(), None),
        }
    }

    /// Connects to another node too, because the session's node is silent.
    pub(super) fn try_others(&mut self) {
        if self.connections.candidate.is_none() {
            let others = self.connections.places.elsewhere();
            self.traced(TraceEvent::Silent { others: others.clone() });
            self.liveness.timed_ms.get_or_insert(self.now.clock_ms);
            self.next_candidate(others.into(), Some(self.now.clock_ms));
        }
    }

    fn next_candidate(&mut self, mut rest: VecDeque<String>, silent_since_ms: Option<u64>) {
        if let Some(place) = rest.pop_front() {
            let connection = self.new_connection(place, true, CONNECT_NEXT_MS);
            self.wake_at(connection.deadline_ms);
            self.connections.candidate = Some(Candidate { connection, rest, silent_since_ms });
        } else if silent_since_ms.is_some() {
            self.tried_unnecessarily();
        }
    }

    fn candidate_lost(&mut self, id: ConnectionId, code: ErrorCode) {
        if let Some(candidate) = self.connections.candidate.take_if(|candidate| candidate.connection.id == id) {
            self.trace_lost(&candidate.connection, code);
            self.next_candidate(candidate.rest, candidate.silent_since_ms);
        }
    }

    pub(super) fn end(&mut self, call: CallId) {
        if self.connections.closed.is_some() || self.connections.closing.is_some() {
            return self.done_when_stored(call, Answer::Done);
        }
        self.wake_up();
        self.connections.closing = Some((call, self.say_goodbye()));
    }

    fn advance_goodbye(&mut self) {
        let Some((_, deadline_ms)) = self.connections.closing else { return };
        if self.is_saying_goodbye() && self.now.clock_ms < deadline_ms {
            return self.wake_at(deadline_ms);
        }
        self.close(ErrorCode::None);
    }

    pub(super) fn disconnect_all(&mut self) {
        let candidate = self.connections.candidate.take().map(|candidate| candidate.connection);
        for connection in self.connections.current.take().into_iter().chain(candidate) {
            self.disconnect(connection.id, ErrorCode::None);
        }
        self.session_over();
        self.connections.retry = None;
    }

    /// Closes the client. Queued posts stay in the store.
    fn close(&mut self, code: ErrorCode) {
        // After a log-out or a deletion by the app, the server reports the device as revoked.
        let code = if self.connections.is_logging_out || self.accounts.is_deleting() { ErrorCode::None } else { code };
        self.wake_up();
        self.disconnect_all();
        self.connections.closed = Some(code);
        if [ErrorCode::Unauthenticated, ErrorCode::Revoked].contains(&code) {
            // Without tokens, the account counts as revoked, and another log-in may use the store.
            let (access_token, refresh_token) = (String::new(), String::new());
            let row = AccountRow { access_token, refresh_token, ..self.account.clone() };
            self.writes.account(row);
        }
        // Only the store still has work to do.
        self.wake_ms = u64::MAX;
        for conv in self.conversations.values_mut() {
            for call in std::mem::take(&mut conv.calls).into_values().flatten() {
                self.actions.push_back(Action::Ended { call, outcome: Err(Error::Closed(code)) });
            }
        }
        for call in self.unanswered_calls() {
            self.done(call, Err(Error::Closed(code)));
        }
        self.traced(TraceEvent::Closed { code });
        self.actions.push_back(Action::Connection(ConnectionState::Closed { code }));
        if let Some((call, _)) = self.connections.closing.take() {
            self.done_when_stored(call, Answer::Done);
        }
    }
}
