//! The middle layer: the streams of the session, and the questions that wait for the server.
//!
//! The exchange calls only the table. It returns each response with the ticket of its request,
//! and each page with the id of its load.
//!
//! | module | contents |
//! |---|---|
//! | `tickets` | who has made a request |
//! | `requests`, `refusals` | the control stream, and the texts of its errors |
//! | `inbox`, `subscriptions`, `fetches` | the three other types of streams |
//! | `doubts` | conversations that have to be compared with the server first |

mod doubts;
mod fetches;
mod inbox;
mod refusals;
mod requests;
mod subscriptions;
mod tickets;
mod unconfirmed;

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{CreateDirect, Fetch, Limits};
use rove_protocol::registry::{ConversationKind, ErrorCode};

use super::table::{Conversation, Table, deleted};
use crate::client::io::{Io, LinkEvent, Session};
use crate::client::{Action, CallId, ConnectionId, Note};
use crate::conversation::settings::create_notes;
use crate::encryption::Keyring;
use crate::outbox::Effects;
pub(crate) use doubts::Doubt;
use doubts::Doubts;
use fetches::Fetches;
pub(crate) use fetches::{Fetched, FetchedPage, Scroll, events_from};
use inbox::Inbox;
pub(crate) use refusals::{refusal_by_policy, refusal_by_preservation, refusal_of, timed_out};
use requests::Requests;
pub(crate) use requests::{Asked, TIMEOUT_MS, is_overload, overload_ms};
use subscriptions::Subscriptions;
pub(crate) use tickets::{Job, RequestTicket};

/// The wait before a conversation is opened again if the account is not a member. An inbox entry
/// reports a change earlier, unless it is lost.
const SHUT_OUT_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct Exchange {
    /// The connection on which streams may be opened, also before `Welcome`.
    connection: Option<ConnectionId>,
    session: Option<Session>,
    closed: Option<ErrorCode>,
    resumed_ms: u64,
    pub(crate) requests: Requests,
    pub(crate) inbox: Inbox,
    pub(crate) subscriptions: Subscriptions,
    pub(crate) fetches: Fetches,
    pub(crate) scrolls: BTreeMap<CallId, Scroll>,
    pub(crate) doubts: Doubts,
}

impl Exchange {
    pub(crate) fn new(table: &Table, cursors: Vec<(PartitionId, MessageId)>, was_welcomed: bool) -> Self {
        let mut new = Self { inbox: Inbox::new(cursors, was_welcomed), ..Self::default() };
        for conv in table.iter() {
            new.subscriptions.want(conv);
            new.inbox.know_row(conv);
        }
        new
    }

    pub(crate) fn session(&self) -> Option<&Session> {
        self.session.as_ref()
    }

    pub(crate) fn session_id(&self) -> Option<ConnectionId> {
        self.session().map(|session| session.id)
    }

    /// Returns the reason why the client will never connect again.
    pub(crate) fn closed(&self) -> Option<ErrorCode> {
        self.closed
    }

    /// Returns when the last pause has ended.
    pub(crate) fn resumed_ms(&self) -> u64 {
        self.resumed_ms
    }

    /// Returns the limits of the session. Before `Welcome`, these are the limits that every server
    /// grants.
    fn limits(&self) -> Limits {
        self.session.as_ref().map_or_else(Limits::default, |session| session.limits.clone())
    }

    /// Returns the server's time in a session, and else the device's, in milliseconds of the Unix
    /// epoch. Either may be wrong, so expiries follow the [clock](crate::clock).
    pub(crate) fn time_ms(&self, io: &Io) -> u64 {
        self.session.as_ref().filter(|session| session.server_time_ms > 0).map_or(io.wall_ms(), |session| {
            session.server_time_ms.saturating_add(io.now_ms().saturating_sub(session.welcomed_at_ms))
        })
    }

    /// Moves the session's clock forwards, if both an event and the device's clock are ahead of it.
    pub(crate) fn correct_time(&mut self, io: &mut Io, event_ms: u64) {
        let behind_ms = event_ms.min(io.wall_ms()).saturating_sub(self.time_ms(io));
        if behind_ms > 0
            && let Some(session) = &mut self.session
        {
            session.server_time_ms = session.server_time_ms.saturating_add(behind_ms);
            io.clock.set_server(self.time_ms(io));
        }
    }

    pub(crate) fn link_event(&mut self, io: &mut Io, table: &mut Table, event: &LinkEvent) {
        match *event {
            LinkEvent::Began(connection, inbox) => {
                self.connection = Some(connection);
                self.inbox.open(io, inbox);
                self.subscriptions.connected();
            }
            LinkEvent::Welcomed(ref session) => {
                self.session = Some(session.clone());
                io.clock.set_server(self.time_ms(io));
                self.inbox.welcomed(io);
                self.subscriptions.welcomed();
            }
            // The next session repeats what was not answered.
            LinkEvent::Ended => {
                (self.connection, self.session) = (None, None);
                for conv in self.subscriptions.ids().filter_map(|id| table.get(id)) {
                    self.inbox.know_row(conv);
                }
                io.clock.end_session();
                self.inbox.session_over();
                self.subscriptions.session_over(table);
                self.requests.session_over();
                self.fetches = Fetches::default();
                table.store_acknowledged(io);
            }
            LinkEvent::Answered { sent_ms, inbox_version } => self.inbox.heartbeat_answered(sent_ms, inbox_version),
            LinkEvent::NetworkChanged | LinkEvent::Migrated => {}
            // Commands from the time of the pause get their full timeout.
            LinkEvent::Resumed => {
                self.resumed_ms = io.now_ms();
                self.requests.renew(io.now_ms() + TIMEOUT_MS);
            }
            LinkEvent::Closed(code) => {
                self.closed = Some(code);
                table.end_calls(io, code);
                self.requests.close(io, code);
            }
        }
    }

    pub(crate) fn advance_inbox(&mut self, io: &mut Io) {
        self.inbox.advance(io, self.connection);
    }

    /// Returns whether the table has taken all inbox entries from before the session.
    pub(crate) fn has_all_lines(&self) -> bool {
        self.inbox.is_synced() && self.doubts.is_empty()
    }

    /// Returns whether a conversation waits for its comparison, or to be created again.
    pub(crate) fn is_healing(&self, id: ConversationId) -> bool {
        self.doubts.has(id) || self.requests.has(RequestTicket::Create(id))
    }

    /// Creates a lost direct conversation or the lost notes again, if posts are queued for it.
    pub(crate) fn create_again(&mut self, table: &mut Table, id: ConversationId) {
        let is_notes = id == table.me().notes;
        if self.doubts.has(id) {
            return;
        }
        let Some(conv) = table.get(id) else { return };
        if conv.transit.was_requested || conv.is_dropped() || !conv.is_absent() || !conv.outbox.has_unanswered() {
            return;
        }
        match conv.row.kind {
            ConversationKind::Direct => {
                self.requests.ask(RequestTicket::Create(id), &CreateDirect { peer: conv.row.peer });
            }
            _ if is_notes => self.requests.ask(RequestTicket::Create(id), &create_notes()),
            _ => return,
        }
        table.transit(id).was_requested = true;
    }

    /// Selects the conversations that have a stream. Returns those that may send now, or get their
    /// stream. A feature may hold back a new stream.
    pub(crate) fn due_streams(
        &mut self,
        io: &mut Io,
        table: &mut Table,
        is_held: impl Fn(ConversationId) -> bool,
    ) -> Vec<ConversationId> {
        let mut due = Vec::new();
        if self.connection.is_some() {
            self.subscriptions.select(io, table, self.limits().conversation_streams);
            let is_held = |id| is_held(id) || table.get(id).is_some_and(|conv| self.holds_stream(conv));
            due = self.subscriptions.due(io, is_held);
        }
        self.subscriptions.untouch_all();
        due
    }

    /// Returns whether a conversation must not get a stream yet.
    fn holds_stream(&self, conv: &Conversation) -> bool {
        // `Open` proves the log only up to the known event, and a post must not name a lost seq.
        let known = conv.row.held.known.map_or(Seq(0), |known| known.seq);
        conv.awaits_consent()
            || (conv.is_dropped() && !conv.outbox.needs_stream())
            || self.is_healing(conv.row.id)
            || (self.session.is_none() && conv.outbox.refers_after(known))
    }

    /// Prepares a conversation that is due for its posts: it must exist, and have a stream.
    pub(crate) fn prepare_stream(&mut self, io: &mut Io, table: &mut Table, id: ConversationId) {
        self.create_again(table, id);
        if let Some(connection) = self.connection
            && !self.subscriptions.has_stream(id)
            && !self.is_healing(id)
        {
            self.subscriptions.open_stream(io, table, id, connection, &self.limits());
        }
    }

    /// Numbers posts, and sends what is due. Returns the request for new events of a large group.
    pub(crate) fn send_posts(&mut self, io: &mut Io, table: &mut Table, id: ConversationId) -> Option<Fetch> {
        let mut effects = Effects::default();
        table.outbox(id).number(&mut effects);
        if !effects.changes.is_empty() {
            table.outbox_effects(io, id, effects);
        }
        self.subscriptions.send(io, table, id).then(|| {
            let held = table.get_or_add(id).row.held;
            events_from(id, held.cursor.next(), limits::PAGE_EVENTS, held.head)
        })
    }

    /// Ends the fetch for a large group. A failure counts as the end of its stream.
    pub(crate) fn pulled(&mut self, io: &mut Io, table: &mut Table, id: ConversationId, failure: Option<ErrorCode>) {
        if self.subscriptions.pulled(io, id)
            && let Some(code) = failure
        {
            self.stream_closed(io, table, id, code, None);
        }
    }

    /// Handles a conversation's stream that the server has ended. `Closed` tells its `last_seq`.
    pub(crate) fn stream_closed(
        &mut self,
        io: &mut Io,
        table: &mut Table,
        id: ConversationId,
        code: ErrorCode,
        last_seq: Option<Seq>,
    ) {
        io.act(Action::Note(Note::StreamClosed { conversation: id, code }));
        self.doubts.refused(table, id, code);
        table.show_again(id);
        // The next stream brings further events: in pull mode the last ones before the end, and
        // those after a return.
        let conv = table.get_or_add(id);
        let unseen =
            code == ErrorCode::Forbidden && (conv.transit.pulls || last_seq.is_some_and(|seq| conv.has_returned(seq)));
        let is_shut_out =
            [ErrorCode::Forbidden, ErrorCode::NotFound].contains(&code) && !unseen && !self.is_healing(id);
        let asks = is_shut_out && code == ErrorCode::Forbidden && ask_for_outcomes(io, table, id, last_seq.is_some());
        let retracts = code == ErrorCode::Forbidden && table.outbox(id).may_retract();
        let wait_ms = (is_shut_out && !asks).then_some(if retracts { 0 } else { SHUT_OUT_MS });
        if let Some(stream) = self.subscriptions.stream_lost(io, table, id, wait_ms) {
            io.end_stream(stream, Action::Finish);
        }
        if is_shut_out && deleted::is(table, id) {
            deleted::end_posts(table, io, id, false);
        } else if is_shut_out && !asks {
            table.refuse_posts(io, id, code, retracts);
        }
        if code == ErrorCode::WriterTaken {
            // The writer belongs to another device, whose store was copied to this one or from it.
            table.mint_writer(io);
        }
    }

    /// Returns whether a stream brings the events of a conversation. An encrypted one gets a stream
    /// whenever it is behind.
    pub(crate) fn is_streamed(&self, table: &Table, id: ConversationId) -> bool {
        self.subscriptions.has_stream(id)
            || (table.keyring().is_some_and(Keyring::has_keys) && table.get(id).is_some_and(Conversation::is_encrypted))
    }

    /// Returns the request for the events after the cursor. `None` if the device has all, if a
    /// stream brings them, or if they are more than a page.
    pub(crate) fn rest(&self, table: &Table, id: ConversationId) -> Option<Fetch> {
        let held = table.get(id)?.row.held;
        let limit = u32::try_from(held.head.0.saturating_sub(held.cursor.0)).ok()?;
        let is_wanted = !self.is_streamed(table, id) && (1..=limits::PAGE_EVENTS).contains(&limit);
        is_wanted.then(|| events_from(id, held.cursor.next(), limit, held.head))
    }

    /// Like [`Exchange::rest`], unless the account has read all.
    pub(crate) fn missing(&self, table: &Table, id: ConversationId) -> Option<Fetch> {
        table.get(id).filter(|conv| conv.row.held.head > conv.row.read).and_then(|_| self.rest(table, id))
    }
}

/// Returns whether the posts of an account that has left need another stream before they can be
/// called refused. `is_drained`: the server has answered all posts that it has read.
fn ask_for_outcomes(io: &mut Io, table: &mut Table, id: ConversationId, is_drained: bool) -> bool {
    if deleted::is(table, id) {
        return false;
    }
    // `Confirmed` and the last events may have arrived together with the end.
    table.caught_up(io, id);
    table.outbox(id).ask_for_outcomes(is_drained)
}
