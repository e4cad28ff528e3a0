//! Loads the next items of a feed, page by page.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::{Event, Fetch};

use super::reads::Lines;
use super::{PageSource, fetch_one, jumps, older};
use crate::client::conversations::base::Base;
use crate::client::conversations::features::loader::{Load, Loader};
use crate::client::conversations::table::deleted;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::feed::timeline::{End, LINES, Page, Timeline};
use crate::ids::FeedId;
use crate::messages::timeline;

/// A command asks for no further page after this many seqs: 32 full pages, or over four hours of
/// one edit a second.
const PASSED_SEQS: u64 = 16_384;

/// The items that a command still has to load. A page has fewer items than seqs if it has edits,
/// reactions, replies in threads or expired messages, so more pages may follow.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wanted {
    end: End,
    items: usize,
    /// The seqs of the earlier pages.
    passed: u64,
    /// True if an earlier page had an item. The command then succeeds, whatever follows.
    has_some: bool,
}

impl Wanted {
    pub(super) fn new(end: End, items: usize) -> Self {
        Self { end, items, passed: 0, has_some: false }
    }

    /// Returns what is missing after a page, or `None` if the command ends with it.
    pub(super) fn after(self, items: usize, seqs: u64) -> Option<Self> {
        let passed = self.passed.saturating_add(seqs);
        let has_some = self.has_some || items > 0;
        let items = self.items.min(LINES).saturating_sub(items);
        (items > 0 && seqs > 0 && passed < PASSED_SEQS).then_some(Self { items, passed, has_some, ..self })
    }

    /// Returns how many seqs to fetch. Pages double until they are full.
    fn seqs(self) -> u32 {
        let seqs = self.passed.min(limits::PAGE_EVENTS.into()).max(self.items as u64);
        u32::try_from(seqs).unwrap_or(u32::MAX)
    }
}

/// The way to the next page of a timeline.
enum NextPage {
    Stored(Lines),
    /// The stored lines before this seq, after the server has added to them.
    Older(Seq),
    Fetched(Fetch),
}

/// Loads more items into a feed. The answer is whether the feed has reached this end of the list.
pub(crate) fn more(loader: &mut Loader, call: CallId, feed: FeedId, end: End, items: usize) {
    loader.answer(call, async move |mut load| {
        let items = items.max(1);
        if let Some(list) = load.feeds.list(feed) {
            let is_all = list.more(items);
            load.base.table.show_list_again();
            return Ok(Answer::End(is_all));
        }
        load_items(load, feed, Wanted::new(end, items), end).await.map(Answer::End)
    });
}

/// Loads pages until a timeline has the wanted items. Returns whether it has reached their end of
/// the list. A timeline that is full keeps its lines at `kept_end`.
pub(super) async fn load_items(mut load: Load, feed: FeedId, mut wanted: Wanted, kept_end: End) -> Result<bool, Error> {
    loop {
        let Some(&mut (id, ref timeline)) = load.feeds.timeline(feed) else { return Ok(true) };
        let Some(next) = next_page(&load.base, id, timeline, wanted) else { return Ok(true) };
        // A feed gets the stored events also if older ones cannot be fetched.
        let failure = match next {
            NextPage::Older(_) if load.base.exchange.session().is_none() => Some(older::TIMEOUT),
            NextPage::Older(from) => match older::extend(&mut load, id, from, wanted.seqs(), true).await {
                Err(error @ Error::Closed(_)) => return Err(error),
                result => result.err(),
            },
            NextPage::Stored(_) | NextPage::Fetched(_) => None,
        };
        // The page may miss newer events, so the feed remembers them from now on.
        let Some(loading) = load.feeds.loading(feed) else { return Ok(true) };
        let may_fail = wanted.has_some && matches!(next, NextPage::Fetched(_));
        let mut page = match load_page(&mut load, id, next, wanted).await {
            Ok(page) => page,
            Err(error) => {
                load.feeds.not_loaded(feed, loading);
                return if may_fail { Ok(false) } else { Err(error) };
            }
        };

        let thread = load.feeds.timeline(feed).and_then(|(_, timeline)| timeline.thread());
        note_authors(&load.io, &mut load.base, id, &page, thread);
        let Some((_, timeline)) = load.feeds.timeline(feed) else { return Ok(true) };
        let items = cut(&mut page, wanted, load.io.clock.hidden_ms());
        if thread.is_some() {
            timeline.cut_thread(&mut page, wanted.end, wanted.items);
        }
        let is_first = timeline.range().is_none();
        let is_empty = items == 0 && !wanted.has_some;
        let head = load.base.table.get(id).map_or(Seq(0), |conv| conv.row.held.head);
        let first = page.from;
        let seqs = page.to.min(head).next().0.saturating_sub(first.0);
        timeline.load(loading, page, kept_end);
        load.base.table.show_again(id);

        let is_at_end = is_at(wanted.end, timeline.range());
        let continues = !is_first
            && thread.is_none()
            && timeline.range().is_some_and(|(from, _)| from <= first)
            && (is_empty || load.base.exchange.session().is_some());
        wanted = match (failure, wanted.after(items, seqs)) {
            // The store may have had enough events, or all.
            (Some(error), _) if is_empty && !is_at_end && !is_first => return Err(error),
            (None, Some(rest)) if continues => rest,
            _ => return Ok(is_at_end),
        };
    }
}

/// Returns `None` if the timeline has reached the wanted end.
fn next_page(base: &Base, id: ConversationId, timeline: &Timeline, wanted: Wanted) -> Option<NextPage> {
    let Wanted { end, items, .. } = wanted;
    let range = timeline.range();
    if is_at(end, range) || (range.is_some() && deleted::is(&base.table, id)) {
        return None;
    }
    if timeline.extends_store() {
        return Some(match (end, range) {
            (End::Newer, Some((_, to))) => NextPage::Stored(Lines::after(to.next(), items)),
            _ => NextPage::Older(range.map_or(Seq(u64::MAX), |(from, _)| from)),
        });
    }
    // A thread, or a timeline that began with a jump.
    let (from, to) = range.unwrap_or_default();
    let limit = wanted.seqs().min(limits::PAGE_EVENTS);
    let cursor = base.table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
    let (needed, lines, fetch) = match (timeline.thread(), end) {
        (Some(root), _) => (root, Lines::only(root), fetch_one(base, id, root.0)),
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
    Some(match PageSource::of(base, id, needed) {
        PageSource::Store => NextPage::Stored(lines),
        PageSource::Server => NextPage::Fetched(fetch),
    })
}

async fn load_page(load: &mut Load, id: ConversationId, next: NextPage, wanted: Wanted) -> Result<Page, Error> {
    let lines = match next {
        NextPage::Stored(lines) => lines,
        NextPage::Older(from @ Seq(u64::MAX)) => Lines::before(from, wanted.items),
        NextPage::Older(from) => Lines::before(Seq(from.0 - 1), wanted.items),
        NextPage::Fetched(fetch) => return jumps::complete_page(load, fetch).await,
    };
    lines.read_for_feed(load, id).await
}

/// Requests the names that a page shows, and notes its own messages and its members.
fn note_authors(io: &Io, base: &mut Base, id: ConversationId, page: &Page, thread: Option<Seq>) {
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

/// Returns whether a range of seqs reaches this end of the log.
fn is_at(end: End, range: Option<(Seq, Seq)>) -> bool {
    range.is_some_and(|(from, to)| match end {
        End::Older => from <= Seq(1),
        End::Newer => to == Seq(u64::MAX),
    })
}
