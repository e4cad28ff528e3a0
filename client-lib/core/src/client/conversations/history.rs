//! The fetch stream, which loads pages of history, one at a time. There are seven reasons for a
//! page:
//!
//! - The app requests older messages.
//! - The app jumps to messages that the device does not have.
//! - A large group has new events, which the server does not send by itself (D14).
//! - Events are missing on the device, and it is unknown how many of them are unread messages.
//!   Older servers, without the extension `Unread`, never count them. With newer servers this
//!   happens for a moment after the user has read something here, until the server knows about it.
//! - Unread messages are missing on the device, and their authors wait for a receipt.
//! - The list needs a last message that its inbox entry does not contain.
//! - The cluster was restored from a backup, and the client compares its events with the log.

use std::collections::{BTreeSet, VecDeque};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{self, Event, Fetch, FetchDown, FetchRelated, Unavailable};
use rove_protocol::registry::{Anchor, ErrorCode};
use rove_protocol::session::client as machines;

use super::Conversations;
use super::requests::{is_overload, overload_ms};
use super::table::Next;
use crate::client::io::{Io, Kind};
use crate::client::{Action, Answer, CallId, StreamId};
use crate::error::Error;

/// The shortest time between two counts. A busy conversation causes one page in this time, and not
/// one for each inbox entry.
const COUNT_EVERY_MS: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Older(CallId),
    Jump(CallId),
    Pull,
    Count,
    Deliver,
    Preview(Seq),
    Compare,
}

#[derive(Debug, Clone)]
pub(super) enum Request {
    Page(Fetch),
    Related(FetchRelated),
}

#[derive(Debug, Default)]
pub(super) struct Page {
    /// Ascending by seq.
    pub(super) events: Vec<Event>,
    /// Ascending by seq, between the events.
    pub(super) unavailable: Vec<Unavailable>,
}

#[derive(Debug, Default)]
pub(super) struct Fetches {
    stream: Option<StreamId>,
    queue: VecDeque<(Purpose, Request)>,
    /// Whether the first request of the queue was sent.
    is_sent: bool,
    page: Page,
}

#[derive(Debug)]
pub(super) struct Older {
    pub(super) call: CallId,
    conversation: ConversationId,
    /// The last seq that is not needed. Everything between it and the device's range is fetched.
    wanted: Seq,
    deadline_ms: u64,
    not_before_ms: u64,
    is_fetching: bool,
}

/// The conversations whose unread messages have to be counted.
#[derive(Debug, Default)]
pub(super) struct Counting {
    /// Conversations with missing events that the server has not counted.
    pub(super) uncounted: BTreeSet<ConversationId>,
    /// Whether the first count of this session is complete.
    pub(super) is_done_once: bool,
    /// The conversations of the current count, each with the first seq of its last page.
    round: VecDeque<(ConversationId, Option<u64>)>,
    is_fetching: bool,
    not_before_ms: u64,
}

impl Conversations {
    pub(super) fn fetches_lost(&mut self) {
        self.fetches = Fetches::default();
        for older in &mut self.older {
            older.is_fetching = false;
        }
        self.jumps.values_mut().for_each(|jump| jump.is_fetching = false);
        let uncounted = self.table.iter().filter(|conv| conv.is_uncounted()).map(|conv| conv.row.id).collect();
        self.counting = Counting { uncounted, ..Counting::default() };
    }

    pub(crate) fn fetch_older(&mut self, io: &Io, call: CallId, conversation: ConversationId, before: Seq, limit: u32) {
        let wanted = Seq(before.0.saturating_sub(1).saturating_sub(u64::from(limit)));
        let deadline_ms = io.now_ms() + super::requests::PATIENCE_MS;
        self.older.push(Older { call, conversation, wanted, deadline_ms, not_before_ms: 0, is_fetching: false });
    }

    pub(super) fn renew_older(&mut self, io: &Io) {
        let renewed_ms = io.now_ms() + super::requests::PATIENCE_MS;
        self.older.iter_mut().for_each(|older| older.deadline_ms = renewed_ms);
        self.jumps.values_mut().for_each(|jump| jump.deadline_ms = renewed_ms);
    }

    /// Fetches the events after the cursor of a large group.
    pub(super) fn pull(&mut self, id: ConversationId) {
        let held = self.table.get_or_add(id).row.held;
        self.fetch(Purpose::Pull, id, held.cursor.next(), limits::PAGE_EVENTS, held.head);
    }

    fn fetch(&mut self, purpose: Purpose, conversation: ConversationId, at: Seq, limit: u32, seen: Seq) {
        let backward = matches!(purpose, Purpose::Older(_));
        let fetch = Fetch { conversation, anchor: Anchor::Seq, at: at.0, backward, limit, seen };
        self.fetches.queue.push_back((purpose, Request::Page(fetch)));
    }

    pub(super) fn fetch_for_jump(&mut self, call: CallId, request: Request) {
        self.fetches.queue.push_back((Purpose::Jump(call), request));
    }

    /// Fetches the result of [`Self::missing`].
    pub(super) fn fetch_to_deliver(&mut self, id: ConversationId, (at, limit, head): (Seq, u32, Seq)) {
        self.fetch(Purpose::Deliver, id, at, limit, head);
    }

    pub(super) fn fetch_to_preview(&mut self, id: ConversationId, seq: Seq, head: Seq) {
        self.fetch(Purpose::Preview(seq), id, seq, 1, head);
    }

    pub(super) fn fetch_to_compare(&mut self, fetch: Fetch) {
        self.fetches.queue.push_back((Purpose::Compare, Request::Page(fetch)));
    }

    pub(super) fn advance_fetches(&mut self, io: &mut Io) {
        self.advance_older(io);
        self.advance_jumps(io);
        self.count(io);
        let Some(connection) = self.session_id() else { return };
        if self.fetches.is_sent {
            return;
        }
        let Some((_, request)) = self.fetches.queue.front().cloned() else { return };
        let id = match self.fetches.stream {
            Some(id) => id,
            None => io.open_stream(connection, Kind::Fetch(machines::Fetch::new())),
        };
        self.fetches.stream = Some(id);
        self.fetches.is_sent = true;
        if let Some(Kind::Fetch(machine)) = io.stream(id).map(|stream| &mut stream.kind) {
            // There is one request at a time, so the limit is never reached.
            let _ = match &request {
                Request::Page(fetch) => machine.sent(fetch),
                Request::Related(fetch) => machine.sent_related(fetch),
            };
        }
        match &request {
            Request::Page(fetch) => io.put(id, fetch),
            Request::Related(fetch) => io.put(id, fetch),
        }
    }

    fn advance_older(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        let is_connected = self.session.is_some();
        let mut older = std::mem::take(&mut self.older);
        older.retain_mut(|older| {
            let held = self.table.get_or_add(older.conversation).row.held;
            if held.floor <= older.wanted {
                self.done_when_stored(io, older.call, Answer::First(held.floor.next()));
                return false;
            }
            if older.deadline_ms <= now_ms {
                self.not_fetched(io, older.call, Error::Timeout("loading older messages"));
                return false;
            }
            if !is_connected && self.reads.has(older.call) {
                // The feed shows the stored events.
                self.not_fetched(io, older.call, Error::Timeout("loading older messages"));
                return false;
            }
            io.wake_at(older.deadline_ms);
            if older.is_fetching || !is_connected || self.healing.doubts(older.conversation) {
                return true;
            }
            if older.not_before_ms > now_ms {
                io.wake_at(older.not_before_ms);
                return true;
            }
            older.is_fetching = true;
            let limit = u32::try_from(held.floor.0 - older.wanted.0).unwrap_or(u32::MAX).clamp(1, limits::PAGE_EVENTS);
            self.fetch(Purpose::Older(older.call), older.conversation, held.floor.next(), limit, held.head);
            true
        });
        self.older = older;
    }

    /// Fetches the missing events of the next conversation that has to be counted.
    fn count(&mut self, io: &mut Io) {
        while self.inbox.is_synced && self.healing.is_done() && !self.counting.is_fetching {
            if let Some((id, last)) = self.counting.round.front().copied() {
                match self.missing(id).filter(|(at, ..)| last != Some(at.0)) {
                    Some((at, limit, head)) => {
                        self.counting.round[0].1 = Some(at.0);
                        self.counting.is_fetching = true;
                        self.fetch(Purpose::Count, id, at, limit, head);
                    }
                    None => self.counted_one(),
                }
                continue;
            }
            let is_early = self.counting.not_before_ms > io.now_ms();
            if !self.counting.uncounted.is_empty() && !is_early {
                let round = std::mem::take(&mut self.counting.uncounted);
                self.counting.round = round.into_iter().map(|id| (id, None)).collect();
                self.counting.not_before_ms = io.now_ms() + COUNT_EVERY_MS;
                continue;
            }
            if !std::mem::replace(&mut self.counting.is_done_once, true) {
                self.table.show_list_again();
            }
            if is_early && !self.counting.uncounted.is_empty() {
                io.wake_at(self.counting.not_before_ms);
            }
            return;
        }
    }

    fn counted_one(&mut self) {
        if let Some((id, _)) = self.counting.round.pop_front() {
            self.table.show_again(id);
        }
    }

    /// Returns the seqs to fetch, as first seq, number and head. `None` if the device has all or
    /// has read all, if a stream brings them, or if they are more than a page.
    pub(super) fn missing(&self, id: ConversationId) -> Option<(Seq, u32, Seq)> {
        let row = &self.table.get(id)?.row;
        let limit = u32::try_from(row.held.head.0.saturating_sub(row.held.cursor.0)).ok()?;
        // An encrypted conversation gets a stream whenever it is behind.
        let wanted = !self.has_stream(id)
            && !self.follows_keys(self.table.get(id)?)
            && row.held.head > row.read
            && (1..=limits::PAGE_EVENTS).contains(&limit);
        wanted.then_some((row.held.cursor.next(), limit, row.held.head))
    }

    pub(crate) fn fetch_frame(&mut self, io: &mut Io, frame: FetchDown) {
        match frame {
            FetchDown::Event(event) => self.fetches.page.events.push(event),
            FetchDown::Unavailable(range) => self.fetches.page.unavailable.push(range),
            FetchDown::Page(end) => {
                let mut page = std::mem::take(&mut self.fetches.page);
                self.fetches.is_sent = false;
                let Some((purpose, _)) = self.fetches.queue.pop_front() else { return };
                let id = end.conversation;
                if matches!(purpose, Purpose::Jump(_) | Purpose::Older(_)) {
                    page.events = page.events.into_iter().map(|event| self.table.without_keys(id, event)).collect();
                }
                match purpose {
                    Purpose::Jump(call) => self.jump_answered(io, call, page, &end),
                    Purpose::Compare => self.compare_page(&page),
                    Purpose::Preview(seq) => self.preview_fetched(io, id, seq, Ok(page)),
                    Purpose::Older(call) => self.take_older(io, call, &page, &end),
                    Purpose::Pull if page.events.is_empty() && page.unavailable.is_empty() => {
                        // The replica lags: it knows the head and not the events. Wait, as after
                        // the end of a stream.
                        self.pulled(io, id, Some(ErrorCode::Behind));
                    }
                    Purpose::Pull => {
                        let taken = self.append(io, id, page, end.head);
                        self.pulled(io, id, (!taken).then_some(ErrorCode::Internal));
                    }
                    Purpose::Deliver => {
                        self.deliveries.fetching = None;
                        if self.missing(id).is_some() && !self.healing.doubts(id) {
                            self.append(io, id, page, end.head);
                        }
                    }
                    Purpose::Count => {
                        self.counting.is_fetching = false;
                        // A stream that was opened in the meantime brings the same events.
                        if self.missing(id).is_none() || !self.append(io, id, page, end.head) {
                            self.counted_one();
                        }
                    }
                }
            }
            FetchDown::Closed(closed) => self.fetch_closed(io, closed.code),
        }
    }

    /// Handles the end of the stream: the server has refused the requested page.
    pub(crate) fn fetch_closed(&mut self, io: &mut Io, code: ErrorCode) {
        if let Some(stream) = self.fetches.stream.take() {
            io.end_stream(stream, Action::Finish);
        }
        self.fetches.page = Page::default();
        if !std::mem::take(&mut self.fetches.is_sent) {
            return;
        }
        let Some((purpose, request)) = self.fetches.queue.pop_front() else { return };
        let (Request::Page(Fetch { conversation, .. }) | Request::Related(FetchRelated { conversation, .. })) = request;
        match purpose {
            Purpose::Jump(call) => self.jump_refused(io, call, code),
            Purpose::Older(call) if is_overload(code) => {
                let not_before_ms = io.now_ms() + overload_ms(io, 0);
                if let Some(older) = self.older.iter_mut().find(|older| older.call == call) {
                    older.is_fetching = false;
                    older.not_before_ms = not_before_ms;
                }
            }
            Purpose::Older(call) => {
                if self.older.extract_if(.., |older| older.call == call).next().is_some() {
                    let message = "older messages could not be loaded".to_owned();
                    self.not_fetched(io, call, Error::Server { code, message, retry_after_ms: 0 });
                }
            }
            Purpose::Compare => self.comparison_refused(io, code),
            Purpose::Preview(seq) => self.preview_fetched(io, conversation, seq, Err(code)),
            Purpose::Pull => self.pulled(io, conversation, Some(code)),
            Purpose::Deliver => {
                self.deliveries.fetching = None;
                self.doubt(conversation, code);
            }
            Purpose::Count => {
                self.counting.is_fetching = false;
                self.doubt(conversation, code);
                self.counted_one();
            }
        }
    }

    /// Appends a page that continues at the cursor. Returns false if it does not.
    fn append(&mut self, io: &mut Io, id: ConversationId, page: Page, head: Seq) -> bool {
        let mut ranges = page.unavailable.into_iter().peekable();
        for event in page.events {
            while let Some(range) = ranges.next_if(|range| range.from < event.seq) {
                if self.unavailable(io, id, &range) == Next::Reopen {
                    return false;
                }
            }
            if self.event(io, id, event) == Next::Reopen {
                return false;
            }
        }
        for range in ranges {
            if self.unavailable(io, id, &range) == Next::Reopen {
                return false;
            }
        }
        self.table.edit(id).row.held.raise_head(head);
        self.table.caught_up(io, id);
        true
    }

    /// Handles a page that ends where the device's range begins.
    fn take_older(&mut self, io: &mut Io, call: CallId, page: &Page, end: &message::Page) {
        let Some(floor) = self.table.get(end.conversation).map(|conv| conv.row.held.floor) else { return };
        if self.table.prepend(io, end, &page.events, &page.unavailable) {
            if let Some(older) = self.older.iter_mut().find(|older| older.call == call) {
                older.is_fetching = false;
            }
        } else if self.older.extract_if(.., |older| older.call == call).next().is_some() {
            // There are no older events.
            self.done_when_stored(io, call, Answer::First(floor.next()));
        }
    }
}
