//! Loads items for the app, from the store or from the server.
//!
//! | module | contents |
//! |---|---|
//! | `reads` | pages from the store |
//! | `older` | pages just before the device's range, which are stored |
//! | `jumps` | pages from anywhere in the log, which are shown and not stored |
//! | `loaded` | their results |
//! | `fills` | the rest of a first list, for which no command waits |

mod fills;
mod jumps;
mod loaded;
mod older;
mod reads;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::{Event, Fetch};
use rove_protocol::registry::{Anchor, ErrorCode};

use super::Feature;
use super::feeds::Feeds;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{FetchedPage, events_from};
use crate::client::conversations::table::deleted;
use crate::client::io::{FILL, Io, LinkEvent, Read, ReadTicket};
use crate::client::{Answer, CallId, Rows};
use crate::error::Error;
use crate::feed::timeline::{End, Page};
use crate::ids::FeedId;
use crate::messages::timeline;
use fills::Fills;
use jumps::{Goal, Jumps};
pub(crate) use loaded::LoadedMessage;
use loaded::{Arrived, FeedPage, More, Wanted};
use older::{Ended, Older, Scroll};
use reads::{Lines, Reads};

/// The items of an open timeline that is loaded again: several screens.
pub(super) const RELOADED_ITEMS: usize = 200;

#[derive(Debug, Default)]
pub(crate) struct Pages {
    reads: Reads,
    older: Older,
    jumps: Jumps,
    fills: Fills,
}

impl Pages {
    /// Returns whether a feed waits for the server, and reads from the store afterwards.
    pub(crate) fn waits_to_read(&self) -> bool {
        self.older.has_feeds()
    }

    /// Returns whether the message for a command is still on its way.
    pub(crate) fn is_loading(&self, io: &Io, call: CallId) -> bool {
        io.has_read(ReadTicket::Lines(call)) || self.jumps.has(call)
    }

    pub(crate) fn read_timeline(
        &mut self,
        io: &mut Io,
        base: &Base,
        call: CallId,
        id: ConversationId,
        before: Seq,
        limit: usize,
    ) {
        let to = if before == Seq(u64::MAX) { before } else { Seq(before.0.saturating_sub(1)) };
        self.reads.begin(io, call, id, Lines::before(to, limit).with_posts(base.table.get(id)));
    }

    pub(crate) fn fetch_older(&mut self, io: &Io, call: CallId, conversation: ConversationId, before: Seq, limit: u32) {
        self.older.begin(io, Scroll { call, conversation, feed: None }, before, limit);
    }

    pub(crate) fn read_message(&mut self, io: &mut Io, call: CallId, id: ConversationId, seq: Seq) {
        self.reads.begin(io, call, id, Lines::only(seq, End::Newer, 1));
    }

    pub(crate) fn load_message(&mut self, io: &mut Io, base: &Base, call: CallId, id: ConversationId, seq: Seq) {
        if reads_store(base, id, seq) {
            self.read_message(io, call, id, seq);
        } else {
            self.jumps.begin(io, call, Goal::Message(seq), fetch_one(base, id, seq.0));
        }
    }

    pub(crate) fn find_time(&mut self, io: &Io, base: &Base, call: CallId, id: ConversationId, time_ms: u64) {
        self.jumps.begin(io, call, Goal::Seq, Fetch { anchor: Anchor::Time, ..fetch_one(base, id, time_ms) });
    }

    /// Fetches the page that ends at `last`, and stores nothing.
    pub(crate) fn fetch_page(&mut self, io: &Io, base: &Base, call: CallId, id: ConversationId, last: Seq, limit: u32) {
        let limit = limit.min(limits::PAGE_EVENTS);
        self.jumps.begin(io, call, Goal::Page, Fetch { backward: true, limit, ..fetch_one(base, id, last.next().0) });
    }

    /// Loads more items into a feed. The answer is whether the feed has reached this end of the
    /// list.
    pub(crate) fn more(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        feed: FeedId,
        (end, items): (End, usize),
    ) {
        let items = items.max(1);
        if let Some(list) = feeds.list(feed) {
            let is_all = list.more(items);
            base.table.show_list_again();
            return io.done(call, Ok(Answer::End(is_all)));
        }
        if feeds.timeline(feed).is_some_and(|(_, timeline)| timeline.range().is_none() && timeline.extends_store()) {
            self.fills.add(feed, items);
        }
        self.load(io, base, feeds, call, feed, Wanted::new(end, items));
    }

    /// Loads the next page of a timeline.
    fn load(&mut self, io: &mut Io, base: &mut Base, feeds: &mut Feeds, call: CallId, feed: FeedId, wanted: Wanted) {
        let Wanted { end, items, .. } = wanted;
        let Some((id, timeline)) = feeds.timeline(feed) else {
            return io.done(call, Ok(Answer::End(true)));
        };
        let (id, range) = (*id, timeline.range());
        if is_at(end, range) || (range.is_some() && deleted::is(&base.table, id)) {
            return io.done(call, Ok(Answer::End(true)));
        }
        if !timeline.extends_store() {
            return self.load_anywhere(io, base, feeds, call, feed, wanted);
        }
        let is_connected = base.exchange.session().is_some();
        match (end, range) {
            (End::Newer, Some((_, to))) => {
                self.reads.begin(
                    io,
                    call,
                    id,
                    Lines::after(to.next(), items).for_feed(&base.table, feeds, feed, wanted),
                );
            }
            (_, range) => {
                let from = range.map_or(Seq(u64::MAX), |(from, _)| from);
                let to = if from == Seq(u64::MAX) { from } else { Seq(from.0 - 1) };
                let scroll = Scroll { call, conversation: id, feed: Some((feed, wanted, Lines::before(to, items))) };
                if is_connected {
                    self.older.begin(io, scroll, from, wanted.seqs());
                } else {
                    self.scrolled(io, base, feeds, (scroll, Err(Older::TIMEOUT)));
                }
            }
        }
    }

    /// Loads more items of a thread, or of a timeline that began with a jump.
    fn load_anywhere(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        feed: FeedId,
        wanted: Wanted,
    ) {
        let Wanted { end, items, .. } = wanted;
        let Some((id, timeline)) = feeds.timeline(feed) else { return };
        let (id, (from, to)) = (*id, timeline.range().unwrap_or_default());
        let limit = wanted.seqs().min(limits::PAGE_EVENTS);
        let cursor = base.table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
        let (needed, lines, fetch) = match (timeline.thread(), end) {
            (Some(root), _) => (root, Lines::only(root, end, items), fetch_one(base, id, root.0)),
            (None, End::Older) => {
                let last = Seq(from.0 - 1);
                (last, Lines::before(last, items), Fetch { backward: true, limit, ..fetch_one(base, id, from.0) })
            }
            (None, End::Newer) => {
                // The stream continues after the cursor.
                let needed = if to == cursor { to } else { to.next() };
                (needed, Lines::after(to.next(), items), Fetch { limit, ..fetch_one(base, id, to.next().0) })
            }
        };
        if reads_store(base, id, needed) {
            self.reads.begin(io, call, id, lines.for_feed(&base.table, feeds, feed, wanted));
        } else if let Some(loading) = feeds.loading(feed) {
            self.jumps.begin(io, call, Goal::Feed(More { feed, loading, wanted }), fetch);
        }
    }

    /// Gives a page to its feed, and loads the next one or answers the command.
    fn page_read(&mut self, io: &mut Io, base: &mut Base, feeds: &mut Feeds, call: CallId, arrived: FeedPage) {
        let FeedPage { conversation: id, more, mut page, failed } = arrived;
        let More { feed, loading, wanted } = more;
        let thread = feeds.timeline(feed).and_then(|(_, timeline)| timeline.thread());
        let replies = page.references.iter().filter(|event| thread.is_some() && timeline::thread_of(event) == thread);
        let reactions = page
            .references
            .iter()
            .filter(|event| event.kind.relation() == EventRelation::Annotates && event.seq <= page.to);
        for event in page.events.iter().chain(replies).chain(reactions) {
            base.table.profiles_mut().request_names(io, event);
            base.table.remember(id, event);
        }
        if base.table.get(id).is_some() {
            let receipts = &mut base.table.edit(id).receipts;
            for event in &page.events {
                receipts.note_members(event);
            }
        }
        base.table.profiles_mut().request_edited_names(io, &page.references);
        let Some((_, timeline)) = feeds.timeline(feed) else {
            return io.done(call, Ok(Answer::End(true)));
        };
        let items = cut(&mut page, wanted, io.clock.hidden_ms());
        if thread.is_some() {
            timeline.cut_thread(&mut page, wanted.end, wanted.items);
        }
        let (is_first, is_empty) = (timeline.range().is_none(), items == 0 && !wanted.has_some);
        let head = base.table.get(id).map_or(Seq(0), |conv| conv.row.held.head);
        let (first, seqs) = (page.from, page.to.min(head).next().0.saturating_sub(page.from.0));
        // The user has not scrolled during a fill, so a full timeline keeps its newest lines.
        timeline.load(loading, page, if call == FILL { End::Newer } else { wanted.end });
        let is_at_end = is_at(wanted.end, timeline.range());
        let continues = !is_first
            && thread.is_none()
            && timeline.range().is_some_and(|(from, _)| from <= first)
            && (is_empty || base.exchange.session().is_some());
        base.table.show_again(id);
        match (failed, wanted.after(items, seqs)) {
            // The store may have had enough events, or all.
            (Some(error), _) if is_empty && !is_at_end && !is_first => io.done(call, Err(error)),
            (None, Some(rest)) if continues => self.load(io, base, feeds, call, feed, rest),
            _ => io.done(call, Ok(Answer::End(is_at_end))),
        }
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, feeds: &mut Feeds) {
        if !self.older.has(FILL) && !self.is_loading(io, FILL) {
            let again = feeds.restart_incomplete().map(|feed| (feed, Wanted::new(End::Older, RELOADED_ITEMS)));
            if let Some((feed, wanted)) = again.or_else(|| self.fills.next(base, feeds)) {
                self.load(io, base, feeds, FILL, feed, wanted);
            }
        }
        while let Some(ended) = self.older.advance(io, base) {
            self.scrolled(io, base, feeds, ended);
        }
        self.jumps.advance(io, base, feeds);
    }

    pub(crate) fn older_fetched(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        page: Result<FetchedPage, ErrorCode>,
    ) {
        if let Some(ended) = self.older.fetched(io, base, call, page) {
            self.scrolled(io, base, feeds, ended);
        }
    }

    pub(crate) fn older_edits_fetched(&mut self, io: &mut Io, call: CallId, helps: Result<bool, ErrorCode>) {
        self.older.edits_fetched(io, call, helps);
    }

    /// Answers a command for older events. A feed gets those in the store, also after a failure.
    fn scrolled(&mut self, io: &mut Io, base: &Base, feeds: &mut Feeds, (scroll, result): Ended) {
        match (scroll.feed, result) {
            (Some((feed, wanted, lines)), result) => {
                let lines = lines.for_feed(&base.table, feeds, feed, wanted).with_failure(result.err());
                self.reads.begin(io, scroll.call, scroll.conversation, lines);
            }
            (None, Ok(first)) => io.done_when_stored(scroll.call, Answer::First(first)),
            (None, Err(error)) => io.done(scroll.call, Err(error)),
        }
    }

    /// Takes a page of the server. Returns a single message that is complete.
    pub(crate) fn jump_fetched(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        page: Result<FetchedPage, ErrorCode>,
    ) -> Option<LoadedMessage> {
        let arrived = self.jumps.fetched(io, feeds, call, page)?;
        self.arrived(io, base, feeds, call, arrived)
    }

    /// Takes rows of the store. Returns a single message that is complete.
    pub(crate) fn read(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        read: Read,
        rows: Result<Rows, Error>,
    ) -> Option<LoadedMessage> {
        let arrived = self.reads.read(io, base, feeds, call, read, rows)?;
        self.arrived(io, base, feeds, call, arrived)
    }

    fn arrived(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        call: CallId,
        arrived: Arrived,
    ) -> Option<LoadedMessage> {
        match arrived {
            Arrived::Page(page) => self.page_read(io, base, feeds, call, page),
            Arrived::Message(message) => return Some(message),
        }
        None
    }
}

/// Limits a page to the wanted items, and returns how many it has.
fn cut(page: &mut Page, wanted: Wanted, now_ms: u64) -> usize {
    let is_shown = |event: &&Event| timeline::is_in_timeline(event) && !timeline::has_expired(event, now_ms);
    let mut seqs = page.events.iter().filter(is_shown).map(|event| event.seq);
    let items = seqs.clone().count().min(wanted.items);
    match wanted.end {
        End::Older => page.from = seqs.nth_back(items).map_or(page.from, Seq::next),
        End::Newer => page.to = seqs.nth(items).map_or(page.to, |seq| Seq(seq.0.saturating_sub(1))),
    }
    items + page.unavailable.len()
}

pub(crate) fn can_load_before(base: &Base, id: ConversationId, seq: Seq) -> bool {
    base.exchange.session().is_some() || base.table.get(id).is_some_and(|conv| conv.row.held.floor.next() < seq)
}

/// Returns whether to read a seq from the store. A device that is behind prefers the server,
/// which may have newer edits, unless only the store has the texts.
pub(super) fn reads_store(base: &Base, id: ConversationId, seq: Seq) -> bool {
    base.table.get(id).map(|conv| conv.row.held).is_some_and(|held| {
        let is_best = held.is_up_to_date() || base.exchange.session().is_none() || base.table.opens(id);
        held.floor < seq && seq <= held.cursor && is_best
    })
}

fn fetch_one(base: &Base, conversation: ConversationId, at: u64) -> Fetch {
    let seen = base.table.get(conversation).map_or(Seq(0), |conv| conv.row.held.head);
    events_from(conversation, Seq(at), 1, seen)
}

/// Returns whether a range of seqs reaches this end of the log.
fn is_at(end: End, range: Option<(Seq, Seq)>) -> bool {
    range.is_some_and(|(from, to)| match end {
        End::Older => from <= Seq(1),
        End::Newer => to == Seq(u64::MAX),
    })
}

impl Feature for Pages {
    fn link_event(&mut self, io: &mut Io, _: &mut Base, event: &LinkEvent) {
        self.older.link_event(io, event);
        self.jumps.link_event(io, event);
        if let LinkEvent::Ended = event {
            self.fills.session_over();
        }
    }
}
