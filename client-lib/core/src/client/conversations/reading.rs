//! Reads timelines and events from the store for the app.
//!
//! A read begins after everything up to now was written. Feeds remember newer events. So no event
//! is missed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::EventKind;

use super::Conversations;
use super::healing::COMPARE;
use super::table::view;
use crate::client::io::Io;
use crate::client::{Action, Answer, CallId};
use crate::error::Error;
use crate::feed::timeline::{End, LINES, Loading, Page};
use crate::ids::FeedId;
use crate::outbox::Outbox;
use crate::small;
use crate::timeline::{self, Source, TimelineItem, UnavailableRange, has_expired, is_in_timeline, is_line};
use crate::types::StoredEvent;

/// How many events are read at once for a timeline.
const CHUNK: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Query {
    /// The events after this seq, up to this number, ascending.
    After(Seq, usize),
    /// The events before this seq, up to this number, ascending.
    Before(Seq, usize),
    /// The events that refer to seqs in this range, ascending.
    Referring(Seq, Seq),
    /// The unavailable ranges that begin in this range, ascending.
    Unavailable(Seq, Seq),
}

#[derive(Debug)]
pub enum Rows {
    Events(Vec<(Seq, Bytes)>),
    Unavailable(Vec<UnavailableRange>),
}

#[derive(Debug, Default)]
pub(super) struct Reads(BTreeMap<CallId, Read>);

impl Reads {
    pub(super) fn is_busy(&self) -> bool {
        !self.0.is_empty()
    }

    pub(super) fn has(&self, call: CallId) -> bool {
        self.0.contains_key(&call)
    }
}

#[derive(Debug)]
struct Read {
    conversation: ConversationId,
    query: Query,
    /// `None` if the app wants the events as they are in the log.
    lines: Option<Lines>,
}

/// Lines of a timeline that are being read.
#[derive(Debug)]
pub(super) struct Lines {
    /// The first and the last seq. One of them changes as more is read.
    from: Seq,
    to: Seq,
    /// The end at which more is read.
    end: End,
    limit: usize,
    /// True if only the event at `from` is read, with all that belongs to it.
    is_single: bool,
    /// The seq up to which events were read at that end.
    reached: Option<Seq>,
    /// The reactions and replies that the current query is about. Empty for the first one.
    targets: BTreeSet<Seq>,
    events: Vec<Event>,
    references: Vec<Event>,
    /// The feed that gets the lines.
    feed: Option<FeedId>,
    /// Set when everything up to now is being written, if the lines are for a feed. Contains the
    /// feed's id for this page, and the last seq before the range that the device had then.
    begun: Option<(Loading, Seq)>,
    /// The outbox when reading began. Posts that enter the log later may be missing in the events.
    outbox: Option<Outbox>,
    failed: Option<Error>,
}

impl Lines {
    /// Reads up to `limit` lines, backwards from `to`.
    pub(super) fn before(to: Seq, limit: usize) -> Self {
        Self::new(Seq(0), to, End::Older, limit)
    }

    /// Reads up to `limit` lines, forwards from `from`.
    pub(super) fn after(from: Seq, limit: usize) -> Self {
        Self::new(from, Seq(u64::MAX), End::Newer, limit)
    }

    /// Reads one message and its thread. A feed takes up to `limit` of these lines, at `end`.
    pub(super) fn only(seq: Seq, end: End, limit: usize) -> Self {
        Self { is_single: true, ..Self::new(seq, seq, end, limit) }
    }

    /// Gives the lines to a feed, and not to the command's answer.
    pub(super) fn for_feed(self, feed: FeedId) -> Self {
        Self { feed: Some(feed), ..self }
    }

    fn new(from: Seq, to: Seq, end: End, limit: usize) -> Self {
        let (events, references) = (Vec::new(), Vec::new());
        Self {
            from,
            to,
            end,
            limit,
            is_single: false,
            reached: None,
            targets: BTreeSet::new(),
            events,
            references,
            feed: None,
            begun: None,
            outbox: None,
            failed: None,
        }
    }

    /// Adds events that are older or newer than those before. Returns the next query.
    fn take(&mut self, mut events: Vec<Event>, now_ms: u64) -> Query {
        if self.is_single {
            self.events.extend(events.into_iter().filter(|event| event.seq == self.from));
            return Query::Referring(self.from, self.to);
        }
        let is_complete = events.is_empty();
        let farthest = if self.end == End::Older { events.first() } else { events.last() };
        self.reached = farthest.map(|event| event.seq).or(self.reached);
        events.retain(|event| timeline::thread_of(event).is_none() && !has_expired(event, now_ms));
        match self.end {
            End::Older => {
                events.append(&mut self.events);
                self.events = events;
            }
            End::Newer => self.events.append(&mut events),
        }
        let lines = self.events.iter().filter(|event| is_line(event.kind)).count();
        if !is_complete && lines < self.limit {
            return self.next_events();
        }
        if !is_complete {
            self.cut(lines - self.limit);
        }
        Query::Referring(self.from, self.to)
    }

    fn cut(&mut self, surplus: usize) {
        let mut lines = self.events.iter().enumerate().filter(|(_, event)| is_line(event.kind)).map(|(index, _)| index);
        match self.end {
            End::Older => {
                let first = lines.nth(surplus).unwrap_or(self.events.len());
                self.events.drain(..first);
                self.from = self.events.first().map_or(self.to, |event| event.seq);
            }
            End::Newer => {
                let after = lines.nth(self.limit).unwrap_or(self.events.len());
                self.events.truncate(after);
                self.to = self.events.last().map_or(self.from, |event| event.seq);
            }
        }
    }

    fn next_events(&self) -> Query {
        let limit = CHUNK.max(self.limit.min(4 * CHUNK));
        let before_from = Seq(self.from.0.saturating_sub(1));
        match self.end {
            _ if self.is_single => Query::After(before_from, 1),
            End::Older => Query::Before(self.reached.unwrap_or(self.to.next()), limit),
            End::Newer => Query::After(self.reached.unwrap_or(before_from), limit),
        }
    }

    /// Adds events that refer to others. Returns the next query.
    fn referring(&mut self, mut references: Vec<Event>, now_ms: u64) -> Query {
        // Later queries also return events that refer to other messages.
        let is_wanted = |event: &Event| self.targets.is_empty() || self.targets.contains(&timeline::target(event));
        references.retain(|event| is_wanted(event) && !is_in_timeline(event) && !has_expired(event, now_ms));
        // Newer reactions may have been deleted, and the replies of a thread may have changed.
        let may_change = |event: &&Event| {
            let is_shown = event.kind == EventKind::Reaction || (self.is_single && event.kind == EventKind::Message);
            is_shown && event.seq > self.to.max(timeline::target(event))
        };
        self.targets = small::tree(references.iter().filter(may_change).map(|event| event.seq));
        self.references.extend(references);
        match (self.targets.first(), self.targets.last()) {
            (Some(first), Some(last)) => Query::Referring(*first, *last),
            _ => Query::Unavailable(self.from, self.to),
        }
    }
}

fn decode(rows: &[(Seq, Bytes)]) -> Result<Vec<Event>, Error> {
    let event = |(_, encoded): &(Seq, Bytes)| Event::decode_body(encoded.clone());
    let events: Result<_, _> = rows.iter().map(event).collect();
    events.map_err(|error| Error::Store(format!("a stored event is damaged: {error}")))
}

impl Conversations {
    pub(crate) fn read_timeline(
        &mut self,
        io: &mut Io,
        call: CallId,
        conversation: ConversationId,
        before: Seq,
        limit: usize,
    ) {
        let to = if before == Seq(u64::MAX) { before } else { Seq(before.0.saturating_sub(1)) };
        self.prepare_lines(call, conversation, Lines::before(to, limit));
        self.done_when_stored(io, call, Answer::Done);
    }

    /// Prepares to read lines when the command's changes are in the store.
    pub(super) fn prepare_lines(&mut self, call: CallId, conversation: ConversationId, lines: Lines) {
        self.reads.0.insert(call, Read { conversation, query: lines.next_events(), lines: Some(lines) });
    }

    /// Handles older events that could not be fetched. A feed gets those in the store.
    pub(super) fn not_fetched(&mut self, io: &mut Io, call: CallId, error: Error) {
        match self.reads.0.get_mut(&call).and_then(|read| read.lines.as_mut()) {
            Some(lines) => {
                lines.failed = Some(error);
                self.done_when_stored(io, call, Answer::Done);
            }
            None => self.done(io, call, Err(error)),
        }
    }

    pub(crate) fn read_rows(&mut self, io: &mut Io, call: CallId, conversation: ConversationId, query: Query) {
        self.reads.0.insert(call, Read { conversation, query, lines: None });
        self.done_when_stored(io, call, Answer::Done);
    }

    /// Prepares a command that reads when everything up to now is in the store. The read may miss
    /// newer events, so the feed remembers them.
    pub(super) fn begin_reading(&mut self, call: CallId) {
        let Some(read) = self.reads.0.get_mut(&call) else { return };
        let Some(lines) = read.lines.as_mut().filter(|lines| lines.begun.is_none()) else { return };
        let conv = self.base.table.get(read.conversation);
        match lines.feed {
            Some(feed) => {
                let floor = conv.map_or(Seq(0), |conv| conv.row.held.floor);
                lines.begun = self.feeds.loading(feed).map(|loading| (loading, floor));
            }
            // Own posts come after the newest event.
            None if lines.to == Seq(u64::MAX) => lines.outbox = conv.map(|conv| conv.outbox.clone()),
            None => {}
        }
    }

    /// Answers a command whose changes are in the store, or starts to read for it.
    pub(super) fn read_or_answer(&mut self, io: &mut Io, call: CallId, answer: Answer) {
        match self.reads.0.get(&call) {
            Some(Read { conversation, query, .. }) => {
                let (conversation, query) = (*conversation, *query);
                io.act(Action::Read { call, conversation, query });
            }
            None => self.done(io, call, Ok(answer)),
        }
    }

    pub(super) fn fail_read(&mut self, io: &mut Io, call: CallId, error: Error) {
        match self.reads.0.remove(&call) {
            Some(read) => self.not_read(io, call, &read, error),
            None => self.done(io, call, Err(error)),
        }
    }

    fn not_read(&mut self, io: &mut Io, call: CallId, read: &Read, error: Error) {
        if let Some(Lines { feed: Some(feed), begun: Some((loading, _)), .. }) = &read.lines {
            self.feeds.not_loaded(*feed, *loading);
        }
        self.done(io, call, Err(error));
    }

    pub(crate) fn read(&mut self, io: &mut Io, call: CallId, rows: Result<Rows, Error>) {
        let Some(mut read) = self.reads.0.remove(&call) else { return };
        let rows = match rows {
            Ok(Rows::Events(rows)) if call == COMPARE => return self.compare_rows(rows),
            Ok(Rows::Events(rows)) => rows,
            Ok(Rows::Unavailable(unavailable)) => return self.lines_read(io, call, read, unavailable),
            Err(error) => return self.not_read(io, call, &read, error),
        };
        let (conversation, now_ms) = (read.conversation, self.base.exchange.time_ms(io));
        let Some(lines) = &mut read.lines else {
            return self.done(io, call, self.stored_events(conversation, rows).map(Answer::Events));
        };
        let query = match (decode(&rows), read.query) {
            (Ok(events), Query::Referring(..)) => lines.referring(events, now_ms),
            (Ok(events), _) => lines.take(events, now_ms),
            (Err(error), _) => return self.not_read(io, call, &read, error),
        };
        self.reads.0.insert(call, Read { query, ..read });
        io.act(Action::Read { call, conversation, query });
    }

    fn lines_read(&mut self, io: &mut Io, call: CallId, read: Read, unavailable: Vec<UnavailableRange>) {
        let Some(lines) = read.lines else { return self.done(io, call, Ok(Answer::Log(Vec::new(), unavailable))) };
        let Some(feed) = lines.feed else {
            if lines.is_single {
                return self.message_read(io, call, read.conversation, lines.from, &lines.events, &lines.references);
            }
            for event in &lines.events {
                self.base.table.remember(read.conversation, event);
            }
            return self.done(io, call, Ok(Answer::Timeline(self.fold(read.conversation, &lines, &unavailable))));
        };
        let Some((loading, floor)) = lines.begun else { return self.done(io, call, Ok(Answer::End(true))) };
        // The floor has risen if the conversation was opened for the first time in the meantime.
        let present = self.base.table.get(read.conversation).map_or(Seq(0), |conv| conv.row.held.floor);
        let floor = floor.max(present);
        let is_empty = lines.reached.is_none() && unavailable.is_empty();
        let (from, to) = (lines.from.max(floor.next()), lines.to);
        // If no event is stored, the first one that arrives sets the beginning of the range.
        let from = if is_empty && to == Seq(u64::MAX) && lines.end == End::Older { to } else { from };
        let page = Page { from, to, events: lines.events, references: lines.references, unavailable };
        let more = More { feed, loading, end: lines.end, items: lines.limit };
        self.page_read(io, call, read.conversation, more, page, lines.failed);
    }

    fn stored_events(&self, id: ConversationId, rows: Vec<(Seq, Bytes)>) -> Result<Vec<StoredEvent>, Error> {
        let cursor = self.base.table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
        let events = decode(&rows)?.into_iter().zip(rows);
        let stored = events.map(|(event, (seq, encoded))| StoredEvent { seq, encoded, event });
        Ok(stored.filter(|stored| stored.seq <= cursor).collect())
    }

    fn fold(&self, id: ConversationId, lines: &Lines, unavailable: &[UnavailableRange]) -> Vec<TimelineItem> {
        let pending = lines.outbox.as_ref().map(Outbox::pending).unwrap_or_default();
        let items = timeline::fold(&Source {
            me: self.base.table.me().account,
            events: &lines.events,
            references: &lines.references,
            unavailable,
            pending: &pending,
        });
        items
            .into_iter()
            .filter(|item| item.thread.is_none())
            .map(|item| view::shown(&self.base.table, id, item))
            .collect()
    }

    /// Loads more items into a feed. The answer is whether the feed has reached this end of the
    /// list.
    pub(crate) fn more(&mut self, io: &mut Io, call: CallId, feed: FeedId, end: End, items: usize) {
        let items = items.max(1);
        if let Some(list) = self.feeds.list(feed) {
            let is_all = list.more(items);
            self.base.table.show_list_again();
            return self.done(io, call, Ok(Answer::End(is_all)));
        }
        let Some((id, timeline)) = self.feeds.timeline(feed) else {
            return self.done(io, call, Ok(Answer::End(true)));
        };
        let (id, range) = (*id, timeline.range());
        if is_at(end, range) {
            return self.done(io, call, Ok(Answer::End(true)));
        }
        if !timeline.extends_store() {
            return self.load_anywhere(io, call, feed, end, items);
        }
        let is_connected = self.base.exchange.session().is_some();
        match (end, range) {
            (End::Newer, Some((_, to))) => {
                self.prepare_lines(call, id, Lines::after(to.next(), items).for_feed(feed));
                self.done_when_stored(io, call, Answer::Done);
            }
            (_, range) => {
                let from = range.map_or(Seq(u64::MAX), |(from, _)| from);
                let to = if from == Seq(u64::MAX) { from } else { Seq(from.0 - 1) };
                self.prepare_lines(call, id, Lines::before(to, items).for_feed(feed));
                if is_connected {
                    self.fetch_older(io, call, id, from, u32::try_from(items).unwrap_or(u32::MAX));
                } else {
                    self.not_fetched(io, call, Error::Timeout("loading older messages"));
                }
            }
        }
    }

    /// Gives a page to its feed, and answers the command.
    pub(super) fn page_read(
        &mut self,
        io: &mut Io,
        call: CallId,
        id: ConversationId,
        more: More,
        mut page: Page,
        failed: Option<Error>,
    ) {
        let More { feed, loading, end, items } = more;
        let now_ms = self.base.exchange.time_ms(io);
        let is_shown = |event: &Event| timeline::is_in_timeline(event) && !timeline::has_expired(event, now_ms);
        let is_empty = !page.events.iter().any(is_shown) && page.unavailable.is_empty();
        let thread = self.feeds.timeline(feed).and_then(|(_, timeline)| timeline.thread());
        let replies = page.references.iter().filter(|event| thread.is_some() && timeline::thread_of(event) == thread);
        for event in page.events.iter().chain(replies) {
            self.base.table.profiles_mut().request_names(io, event);
            self.base.table.remember(id, event);
        }
        self.base.table.profiles_mut().request_edited_names(io, &page.references);
        let Some((_, timeline)) = self.feeds.timeline(feed) else {
            return self.done(io, call, Ok(Answer::End(true)));
        };
        if thread.is_some() {
            timeline.cut_thread(&mut page, end, items);
        }
        let is_first = timeline.range().is_none();
        // A page may have only replies, reactions and expired messages. Larger ones follow.
        let continues =
            is_empty && thread.is_none() && page.from <= page.to && page.from < Seq(u64::MAX) && items < LINES;
        timeline.load(loading, page, end);
        let is_at_end = is_at(end, timeline.range());
        self.base.table.show_again(id);
        match failed {
            // The store may have had enough events, or all.
            Some(error) if is_empty && !is_at_end && !is_first => self.done(io, call, Err(error)),
            None if continues && !is_first => self.more(io, call, feed, end, 2 * items),
            _ => self.done(io, call, Ok(Answer::End(is_at_end))),
        }
    }
}

/// A page that is being loaded for a feed.
#[derive(Debug, Clone, Copy)]
pub(super) struct More {
    pub(super) feed: FeedId,
    pub(super) loading: Loading,
    pub(super) end: End,
    pub(super) items: usize,
}

/// Returns whether a range of seqs reaches this end of the log.
fn is_at(end: End, range: Option<(Seq, Seq)>) -> bool {
    range.is_some_and(|(from, to)| match end {
        End::Older => from <= Seq(1),
        End::Newer => to == Seq(u64::MAX),
    })
}
