//! Loads messages from anywhere in the log: for jumps, threads and single messages.
//!
//! The store has one range without gaps, so pages outside of it are shown and not stored. The
//! client fetches a page, then all later events that belong to its messages. The app gets the page
//! only when it is complete, so it never shows a text that an edit has replaced.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{self, Event, Fetch, FetchRelated, FetchUp};
use rove_protocol::registry::{Anchor, ErrorCode, EventKind};

use super::Conversations;
use super::exchange::{FetchTicket, FetchedPage, PATIENCE_MS, events_from, is_overload, overload_ms};
use super::reading::{Lines, More};
use super::table::view;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::feed::timeline::{End, Page, size};
use crate::ids::FeedId;
use crate::timeline::{self, Source, UnavailableRange};

/// The first minor version of the protocol with `FetchRelated`.
const WITH_RELATED: u16 = 2;
/// Limit of the events that belong to one page. 16 MiB are about 40,000 replies or reactions.
const RELATED_BYTES: usize = 16 << 20;

pub(super) type Jumps = BTreeMap<CallId, Jump>;

#[derive(Debug, Clone, Copy)]
enum Goal {
    Feed(More),
    Message(Seq),
    /// The seq of a time.
    Seq,
    /// A page as it is, without the events that belong to its messages.
    Page,
}

/// A command that waits for events from the server.
#[derive(Debug)]
pub(super) struct Jump {
    goal: Goal,
    /// The request to send, or to repeat after a failure.
    request: FetchUp,
    page: Page,
    related_bytes: usize,
    pub(super) deadline_ms: u64,
    not_before_ms: u64,
    pub(super) is_fetching: bool,
}

impl Jump {
    /// Adds the answer to the request. Returns the next request, or `None` if the page is complete.
    fn take(&mut self, answer: FetchedPage) -> Option<FetchRelated> {
        let end = &answer.end;
        match &self.request {
            FetchUp::Fetch(fetch) => {
                let (from, to) = if fetch.backward {
                    (end.first.max(Seq(1)), Seq(fetch.at - 1))
                } else {
                    (Seq(fetch.at), if is_last(end) { Seq(u64::MAX) } else { end.last })
                };
                let unavailable = answer.unavailable.iter();
                let unavailable =
                    unavailable.map(|range| UnavailableRange { from: range.from, to: range.to, reason: range.reason });
                let (events, unavailable) = (answer.events, unavailable.collect());
                self.page = Page { from, to, events, references: Vec::new(), unavailable };
                self.related(Seq(0), end)
            }
            FetchUp::FetchRelated(fetch) => {
                self.related_bytes += answer.events.iter().map(size).sum::<usize>();
                self.page.references.extend(answer.events);
                if is_last(end) {
                    self.related(fetch.last, end)
                } else {
                    Some(FetchRelated { after: end.last, ..fetch.clone() })
                }
            }
        }
    }

    /// Returns the request for the events that belong to the page's next messages after `done`.
    fn related(&self, done: Seq, end: &message::Page) -> Option<FetchRelated> {
        let messages = self.page.events.iter().filter(|event| event.kind == EventKind::Message).map(|event| event.seq);
        // A thread may have visible replies although its root is from before the account joined.
        let root = self.page.events.is_empty().then_some(self.page.from);
        let mut seqs = messages.chain(root).filter(|seq| done < *seq && *seq < end.head);
        let first = seqs.next()?;
        let last = seqs.take_while(|seq| seq.0 - first.0 < limits::RELATED_TARGETS).last().unwrap_or(first);
        let (conversation, limit) = (end.conversation, limits::PAGE_EVENTS);
        Some(FetchRelated { conversation, first, last, after: first, limit, seen: end.head })
    }
}

fn is_last(page: &message::Page) -> bool {
    page.last == Seq(0) || page.last >= page.head
}

impl Conversations {
    pub(crate) fn can_load_before(&self, id: ConversationId, seq: Seq) -> bool {
        self.base.exchange.session().is_some()
            || self.base.table.get(id).is_some_and(|conv| conv.row.held.floor.next() < seq)
    }

    /// Returns whether the server can send related events. `None` without a session.
    pub(super) fn has_related(&self) -> Option<bool> {
        Some(self.base.exchange.session()?.minor >= WITH_RELATED)
    }

    /// Returns whether to read a seq from the store. A device that is behind prefers the server,
    /// which may have newer edits, unless only the store has the texts.
    fn reads_store(&self, id: ConversationId, seq: Seq) -> bool {
        self.base.table.get(id).map(|conv| conv.row.held).is_some_and(|held| {
            let is_best = held.is_up_to_date() || self.has_related() != Some(true) || self.base.table.opens(id);
            held.floor < seq && seq <= held.cursor && is_best
        })
    }

    pub(crate) fn load_message(&mut self, io: &mut Io, call: CallId, id: ConversationId, seq: Seq) {
        if self.reads_store(id, seq) {
            self.read_message(io, call, id, seq);
        } else {
            self.jump(io, call, Goal::Message(seq), self.fetch_one(id, seq.0));
        }
    }

    pub(super) fn read_message(&mut self, io: &mut Io, call: CallId, id: ConversationId, seq: Seq) {
        self.prepare_lines(call, id, Lines::only(seq, End::Newer, 1));
        self.done_when_stored(io, call, Answer::Done);
    }

    pub(crate) fn find_time(&mut self, io: &Io, call: CallId, id: ConversationId, time_ms: u64) {
        self.jump(io, call, Goal::Seq, Fetch { anchor: Anchor::Time, ..self.fetch_one(id, time_ms) });
    }

    /// Fetches the page that ends at `last`, and stores nothing.
    pub(super) fn fetch_page(&mut self, io: &Io, call: CallId, id: ConversationId, last: Seq, limit: u32) {
        let limit = limit.min(limits::PAGE_EVENTS);
        self.jump(io, call, Goal::Page, Fetch { backward: true, limit, ..self.fetch_one(id, last.next().0) });
    }

    /// Loads more items of a thread, or of a timeline that began with a jump.
    pub(super) fn load_anywhere(&mut self, io: &mut Io, call: CallId, feed: FeedId, end: End, items: usize) {
        let Some((id, timeline)) = self.feeds.timeline(feed) else { return };
        let (id, (from, to)) = (*id, timeline.range().unwrap_or_default());
        let limit = u32::try_from(items).unwrap_or(u32::MAX).min(limits::PAGE_EVENTS);
        let cursor = self.base.table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
        let (needed, lines, fetch) = match (timeline.thread(), end) {
            (Some(root), _) => (root, Lines::only(root, end, items), self.fetch_one(id, root.0)),
            (None, End::Older) => {
                let last = Seq(from.0 - 1);
                (last, Lines::before(last, items), Fetch { backward: true, limit, ..self.fetch_one(id, from.0) })
            }
            (None, End::Newer) => {
                // The stream continues after the cursor.
                let needed = if to == cursor { to } else { to.next() };
                (needed, Lines::after(to.next(), items), Fetch { limit, ..self.fetch_one(id, to.next().0) })
            }
        };
        if self.reads_store(id, needed) {
            self.prepare_lines(call, id, lines.for_feed(feed));
            self.done_when_stored(io, call, Answer::Done);
        } else if let Some(loading) = self.feeds.loading(feed) {
            self.jump(io, call, Goal::Feed(More { feed, loading, end, items }), fetch);
        }
    }

    fn fetch_one(&self, conversation: ConversationId, at: u64) -> Fetch {
        let seen = self.base.table.get(conversation).map_or(Seq(0), |conv| conv.row.held.head);
        events_from(conversation, Seq(at), 1, seen)
    }

    fn jump(&mut self, io: &Io, call: CallId, goal: Goal, fetch: Fetch) {
        let jump = Jump {
            goal,
            request: FetchUp::Fetch(fetch),
            page: Page::default(),
            related_bytes: 0,
            deadline_ms: io.now_ms() + PATIENCE_MS,
            not_before_ms: 0,
            is_fetching: false,
        };
        self.jumps.insert(call, jump);
    }

    pub(super) fn advance_jumps(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        for (call, mut jump) in std::mem::take(&mut self.jumps) {
            if let Some(code) = self.base.exchange.closed() {
                self.fail_jump(io, call, &jump, Error::Closed(code));
            } else if jump.deadline_ms <= now_ms {
                self.fail_jump(io, call, &jump, Error::Timeout("loading old messages"));
            } else if self.has_related() == Some(false) && matches!(jump.request, FetchUp::FetchRelated(_)) {
                let why = "the server is too old for jumps: scroll back to the message instead";
                self.fail_jump(io, call, &jump, refused(ErrorCode::Unsupported, why));
            } else {
                if jump.not_before_ms > now_ms {
                    io.wake_at(jump.not_before_ms);
                } else if self.base.exchange.session().is_some() && !std::mem::replace(&mut jump.is_fetching, true) {
                    self.base.exchange.fetches.ask(FetchTicket::Jump(call), jump.request.clone());
                }
                io.wake_at(jump.deadline_ms);
                self.jumps.insert(call, jump);
            }
        }
    }

    pub(super) fn jump_fetched(&mut self, io: &mut Io, call: CallId, page: Result<FetchedPage, ErrorCode>) {
        let answer = match page {
            Ok(page) => page,
            Err(code) => return self.jump_refused(io, call, code),
        };
        let end = answer.end.clone();
        let Some(mut jump) = self.jumps.remove(&call) else { return };
        match (jump.take(answer), jump.goal) {
            (_, Goal::Seq) => {
                self.done(io, call, Ok(Answer::Seq(if end.first == Seq(0) { end.head } else { end.first })));
            }
            (_, Goal::Page) => self.done(io, call, Ok(Answer::Log(jump.page.events, jump.page.unavailable))),
            _ if jump.related_bytes > RELATED_BYTES => {
                let why = "these messages have too many replies and reactions for a jump: scroll back instead";
                self.fail_jump(io, call, &jump, refused(ErrorCode::LimitExceeded, why));
            }
            (Some(next), _) => {
                self.jumps.insert(call, Jump { request: FetchUp::FetchRelated(next), is_fetching: false, ..jump });
            }
            (None, Goal::Feed(more)) => self.page_read(io, call, end.conversation, more, jump.page, None),
            (None, Goal::Message(seq)) => {
                self.message_read(io, call, end.conversation, seq, &jump.page.events, &jump.page.references);
            }
        }
    }

    fn jump_refused(&mut self, io: &mut Io, call: CallId, code: ErrorCode) {
        let Some(jump) = self.jumps.remove(&call) else { return };
        if is_overload(code) {
            let not_before_ms = io.now_ms() + overload_ms(io, 0);
            self.jumps.insert(call, Jump { not_before_ms, is_fetching: false, ..jump });
        } else {
            self.fail_jump(io, call, &jump, refused(code, "old messages could not be loaded"));
        }
    }

    fn fail_jump(&mut self, io: &mut Io, call: CallId, jump: &Jump, error: Error) {
        if let Goal::Feed(more) = jump.goal {
            self.feeds.not_loaded(more.feed, more.loading);
        }
        self.done(io, call, Err(error));
    }

    /// Answers a command with the item at `seq`, if there is one, or continues its edit.
    pub(super) fn message_read(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        seq: Seq,
        events: &[Event],
        references: &[Event],
    ) {
        if let Some((draft, tag)) = self.edits.remove(&call) {
            self.tag = tag;
            self.post_edit(io, call, id, draft, events.iter().find(|event| event.seq == seq));
            self.tag = None;
            return;
        }
        let (me, now_ms) = (self.base.table.me().account, self.base.exchange.time_ms(io));
        let mut items = Vec::new();
        if let Some(event) = events.iter().find(|event| event.seq == seq && !timeline::has_expired(event, now_ms)) {
            self.base.table.remember(id, event);
            self.base.table.profiles_mut().request_names(io, event);
            self.base.table.profiles_mut().request_edited_names(io, references);
            let references: Vec<Event> =
                references.iter().filter(|event| !timeline::has_expired(event, now_ms)).cloned().collect();
            let events = std::slice::from_ref(event);
            let source = Source { me, events, references: &references, unavailable: &[], pending: &[] };
            items.extend(timeline::fold(&source).into_iter().map(|item| view::shown(&self.base.table, id, item)));
        }
        self.done(io, call, Ok(Answer::Timeline(items)));
    }
}

fn refused(code: ErrorCode, why: &str) -> Error {
    Error::Server { code, message: why.to_owned(), retry_after_ms: 0 }
}
