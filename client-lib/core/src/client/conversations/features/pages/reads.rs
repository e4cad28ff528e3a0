//! Reads timelines from the store.
//!
//! A read begins after everything up to now was written. Feeds remember newer events. So no event
//! is missed.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;

use super::loaded::{Arrived, FeedPage, LoadedMessage, More, Wanted};
use crate::client::conversations::base::Base;
use crate::client::conversations::features::feeds::Feeds;
use crate::client::conversations::table::{Conversation, Table, view};
use crate::client::io::{Io, Read, ReadTicket};
use crate::client::{Answer, CallId, Query, Rows};
use crate::error::Error;
use crate::feed::timeline::{End, Loading, Page};
use crate::ids::FeedId;
use crate::messages::timeline::{self, Source, TimelineItem, UnavailableRange, has_expired, is_in_timeline};
use crate::outbox::Outbox;
use crate::small;

/// How many events are read at once for a timeline.
const CHUNK: usize = 256;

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
    feed: Option<(FeedId, Wanted)>,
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

    /// Gives the lines to a feed, and not to the command's answer. The read may miss newer events,
    /// so the feed remembers them from now on.
    pub(super) fn for_feed(self, table: &Table, feeds: &mut Feeds, feed: FeedId, wanted: Wanted) -> Self {
        let floor = |id| table.get(id).map_or(Seq(0), |conv| conv.row.held.floor);
        let begun = feeds.timeline(feed).map(|(id, timeline)| (timeline.loading(), floor(*id)));
        Self { feed: Some((feed, wanted)), begun, ..self }
    }

    /// Adds the own posts, if the lines reach the newest event.
    pub(super) fn with_posts(self, conv: Option<&Conversation>) -> Self {
        Self { outbox: conv.filter(|_| self.to == Seq(u64::MAX)).map(|conv| conv.outbox.clone()), ..self }
    }

    /// Notes why older events could not be fetched, if they could not.
    pub(super) fn with_failure(self, failed: Option<Error>) -> Self {
        Self { failed, ..self }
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
        // The next queries find the changes of these lines, and no others are needed.
        events.retain(|event| is_in_timeline(event) && !has_expired(event, now_ms));
        match self.end {
            End::Older => {
                events.append(&mut self.events);
                self.events = events;
            }
            End::Newer => self.events.append(&mut events),
        }
        let lines = self.events.len();
        if !is_complete && lines < self.limit {
            return self.next_events();
        }
        if !is_complete {
            self.cut(lines - self.limit);
        }
        Query::Referring(self.from, self.to)
    }

    fn cut(&mut self, surplus: usize) {
        match self.end {
            End::Older => {
                self.events.drain(..surplus);
                self.from = self.events.first().map_or(self.to, |event| event.seq);
            }
            End::Newer => {
                self.events.truncate(self.limit);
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
            let is_shown = match event.kind.relation() {
                EventRelation::Item => self.is_single && event.kind.is_posted(),
                EventRelation::Annotates => true,
                EventRelation::Replaces | EventRelation::Erases => false,
            };
            is_shown && event.seq > self.to.max(timeline::target(event))
        };
        self.targets = small::tree(references.iter().filter(may_change).map(|event| event.seq));
        self.references.extend(references);
        match (self.targets.first(), self.targets.last()) {
            (Some(first), Some(last)) => Query::Referring(*first, *last),
            _ => Query::Unavailable(self.from, self.to),
        }
    }

    /// Ends the read. Answers a command that wants only the items.
    fn complete(
        self,
        io: &mut Io,
        table: &mut Table,
        feeds: &Feeds,
        call: CallId,
        id: ConversationId,
        unavailable: Vec<UnavailableRange>,
    ) -> Option<Arrived> {
        let Some((feed, wanted)) = self.feed else {
            if self.is_single {
                return Some(Arrived::Message(LoadedMessage::new(id, self.from, self.events, self.references)));
            }
            for event in &self.events {
                table.remember(id, event);
            }
            let items = self.fold(table, feeds, id, &unavailable);
            // An app must know whether data comes from a bot.
            for item in items.iter().filter(|item| item.data.is_some()) {
                table.profiles_mut().request_name(io, item.author);
            }
            io.done(call, Ok(Answer::Timeline(items)));
            return None;
        };
        let Some((loading, floor)) = self.begun else {
            io.done(call, Ok(Answer::End(true)));
            return None;
        };
        // The floor has risen if the conversation was opened for the first time in the meantime.
        let present = table.get(id).map_or(Seq(0), |conv| conv.row.held.floor);
        let floor = floor.max(present);
        let is_empty = self.reached.is_none() && unavailable.is_empty();
        let (from, to) = (self.from.max(floor.next()), self.to);
        // If no event is stored, the first one that arrives sets the beginning of the range.
        let from = if is_empty && to == Seq(u64::MAX) && self.end == End::Older { to } else { from };
        let page = Page { from, to, events: self.events, references: self.references, unavailable };
        let more = More { feed, loading, wanted };
        Some(Arrived::Page(FeedPage { conversation: id, more, page, failed: self.failed }))
    }

    fn fold(
        &self,
        table: &Table,
        feeds: &Feeds,
        id: ConversationId,
        unavailable: &[UnavailableRange],
    ) -> Vec<TimelineItem> {
        let pending = self.outbox.as_ref().map(Outbox::pending).unwrap_or_default();
        let items = timeline::fold(&Source {
            me: table.me().account,
            events: &self.events,
            references: &self.references,
            unavailable,
            pending: &pending,
        });
        items.into_iter().filter(|item| item.thread.is_none()).map(|item| feeds.shown(table, id, item)).collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct Reads(BTreeMap<CallId, Lines>);

impl Reads {
    pub(super) fn begin(&mut self, io: &mut Io, call: CallId, id: ConversationId, lines: Lines) {
        io.read(ReadTicket::Lines(call), id, lines.next_events());
        self.0.insert(call, lines);
    }

    /// Takes the rows of a query, and asks the next one. Returns lines that are complete.
    pub(super) fn read(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        read: Read,
        rows: Result<Rows, Error>,
    ) -> Option<Arrived> {
        let mut lines = self.0.remove(&call)?;
        let events = match rows {
            Ok(Rows::Events(rows)) => view::decode(&rows),
            Ok(Rows::Unavailable(ranges)) => {
                return lines.complete(io, &mut base.table, feeds, call, read.conversation, ranges);
            }
            Err(error) => Err(error),
        };
        let now_ms = io.clock.hidden_ms();
        let query = match (events, read.query) {
            (Ok(events), Query::Referring(..)) => lines.referring(events, now_ms),
            (Ok(events), _) => lines.take(events, now_ms),
            (Err(error), _) => {
                if let (Some((feed, _)), Some((loading, _))) = (lines.feed, lines.begun) {
                    feeds.not_loaded(feed, loading);
                }
                io.done(call, Err(error));
                return None;
            }
        };
        self.0.insert(call, lines);
        io.read_more(Read { query, ..read });
        None
    }
}
