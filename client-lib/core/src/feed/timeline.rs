//! The part of a conversation that an app shows: a range of the log, and after it own posts that
//! are not in the log yet.
//!
//! The lines are loaded from the store in pages, and new events are added as they arrive. When
//! there are too many, lines at the other end are dropped. So the app can scroll through a log of
//! any length.
//!
//! A *line* is an event that is an item of its own. Edits, deletions and reactions change a line.
//! A thread has its own [`Timeline`]. In that of the conversation, the root counts its replies.
//! If the root has expired or is not visible, an unavailable seq stands in for it.

mod erasing;
mod line;
mod reading;
mod ticks;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rove_protocol::ids::{AccountId, PostTag, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind, UnavailableReason};

use super::{Change, Feed, FeedState};
use crate::messages::erasure::Erasure;
use crate::messages::receipts::TickBorders;
use crate::messages::timeline::{
    ItemId, Protection, Source, TimelineItem, UnavailableRange, fold, is_item, is_line, newest, thread_of,
};
use crate::outbox::{Delivery, Draft, LocalId, Pending};
use crate::small;
use crate::storage::record::SeenProtection;
pub(crate) use line::size;
use line::{Line, Origin};

pub const LINES: usize = 1_000;
/// The maximum size of all lines, in bytes.
const BYTES: usize = 2 << 20;
/// Limit of the changes of all lines: 50 messages with 5,000 reactions each, in about 30 MB. Beyond
/// it, whole lines are dropped, so that all counts stay right.
const CHANGES: usize = 250_000;

/// An empty range at the end of the log.
const NOTHING: (Seq, Seq) = (Seq(u64::MAX), Seq(u64::MAX));

/// An end of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// The beginning of the conversation.
    Older,
    /// The newest message.
    Newer,
}

#[derive(Debug, Default)]
pub struct Page {
    /// The first seq of the page; `u64::MAX` if the store has no events.
    pub from: Seq,
    /// The last seq of the page; `u64::MAX` if the log ends here.
    pub to: Seq,
    /// Ascending by seq.
    pub events: Vec<Event>,
    /// Later events that refer to them, and deletions of those, ascending by seq.
    pub references: Vec<Event>,
    pub unavailable: Vec<UnavailableRange>,
}

/// The position of an item: own posts follow the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Log(Seq),
    Outbox(LocalId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loading(u32);

/// The lines of a conversation, and the app's copy of them. See the [module](self).
#[derive(Debug)]
pub struct Timeline {
    me: AccountId,
    /// The root, if the lines are a thread.
    thread: Option<Seq>,
    /// True if the lines began at an old message, so that they may be outside of the store.
    is_jump: bool,
    /// Where the user reads, if the app reports that. New events do not push this place out.
    place: Option<Seq>,
    /// No message before this seq was unread when the timeline opened at its unread ones.
    unread_from: Option<Seq>,
    /// The state when the app last got changes.
    state: FeedState,
    ticks: TickBorders,
    /// The record of an encrypted conversation with which the app got its items.
    protection: Option<SeenProtection>,
    /// No line or reply expires before this time.
    next_expiry_ms: u64,
    lines: BTreeMap<Seq, Line>,
    /// The lines of own posts.
    tags: BTreeMap<PostTag, Seq>,
    /// The line that each edit, deletion or reaction changes. A deletion may refer to a reaction.
    targets: BTreeMap<Seq, Seq>,
    bytes: usize,
    /// The first and the last seq that the lines cover. `None` until a page is loaded. The last one
    /// is `u64::MAX` if new events are added.
    range: Option<(Seq, Seq)>,
    /// How many times the log was rebuilt. Pages from before the last time are dropped.
    restarts: u32,
    loading: u32,
    /// Events that have arrived since a page is being read. They may be missing in it.
    since: Vec<Origin>,
    erased_since: Vec<Erasure>,
    /// The posts of the outbox that the app has.
    pending: BTreeMap<LocalId, (ItemId, Delivery, Draft)>,
    changing: BTreeMap<Seq, Vec<LocalId>>,
    feed: Feed<ItemId, Rank>,
}

impl Timeline {
    pub fn new(me: AccountId) -> Self {
        Self {
            me,
            thread: None,
            is_jump: false,
            place: None,
            unread_from: None,
            state: FeedState::default(),
            ticks: TickBorders::default(),
            protection: None,
            next_expiry_ms: u64::MAX,
            lines: BTreeMap::new(),
            tags: BTreeMap::new(),
            targets: BTreeMap::new(),
            bytes: 0,
            range: None,
            restarts: 0,
            loading: 0,
            since: Vec::new(),
            erased_since: Vec::new(),
            pending: BTreeMap::new(),
            changing: BTreeMap::new(),
            feed: Feed::default(),
        }
    }

    /// Creates a timeline for a root and its replies.
    pub fn of_thread(me: AccountId, root: Seq) -> Self {
        Self { thread: Some(root), ..Self::new(me) }
    }

    /// Creates a timeline whose newer pages begin at `seq`, and whose older ones end before it.
    pub fn at(me: AccountId, seq: Seq) -> Self {
        let before = Seq(seq.0.saturating_sub(1));
        Self { is_jump: true, range: Some((before.next(), before)), ..Self::new(me) }
    }

    pub fn thread(&self) -> Option<Seq> {
        self.thread
    }

    /// Returns whether older pages are added to the store.
    pub fn extends_store(&self) -> bool {
        !self.is_jump && self.thread.is_none()
    }

    /// Returns the event of a line.
    pub fn event_at(&self, seq: Seq) -> Option<&Event> {
        self.lines.get(&seq)?.origin.event()
    }

    /// Like [`Timeline::event_at`], with the text of the last edit.
    pub(crate) fn newest_at(&self, seq: Seq) -> Option<Event> {
        Some(newest(self.event_at(seq)?, self.lines.get(&seq)?.references.values()))
    }

    /// Returns whether the conversation is known to have no line after `seq`.
    pub fn ends_by(&self, seq: Seq) -> bool {
        let covers = self.follows() && self.range.is_some_and(|(from, _)| from <= seq.next());
        covers && self.thread.is_none() && self.lines.range(seq.next()..).next().is_none()
    }

    /// Limits a page with the whole thread to the next `items` lines at one end.
    pub fn cut_thread(&self, page: &mut Page, end: End, items: usize) {
        let replies = page.references.iter().filter(|event| thread_of(event) == self.thread);
        let seqs = self.thread.into_iter().chain(replies.map(|event| event.seq));
        let (from, to) = self.range.unwrap_or_else(|| {
            let beyond = self.place.and_then(|place| seqs.clone().filter(|seq| *seq > place).nth(items / 2));
            beyond.map_or(NOTHING, |seq| (seq, Seq(seq.0 - 1)))
        });
        (page.from, page.to) = match end {
            End::Older => (seqs.rev().filter(|seq| *seq < from).nth(items).map_or(Seq(1), Seq::next), to),
            End::Newer => (from, seqs.filter(|seq| *seq > to).nth(items).map_or(Seq(u64::MAX), |seq| Seq(seq.0 - 1))),
        };
    }

    /// Returns when to call [`Timeline::expire`]; `u64::MAX` if never.
    pub fn next_expiry_ms(&self) -> u64 {
        self.next_expiry_ms
    }

    /// Removes the lines and replies that have expired. Returns false if none was due.
    pub fn expire(&mut self, now_ms: u64) -> bool {
        if now_ms < self.next_expiry_ms {
            return false;
        }
        let mut expired = Vec::new();
        for (at, line) in &mut self.lines {
            let has_changed = line.expire_replies(now_ms);
            if line.expires_ms() <= now_ms {
                expired.push(*at);
            } else if has_changed {
                self.feed.mark(line.id);
            }
        }
        for at in expired {
            if let Some(line) = self.lines.remove(&at) {
                self.removed(&line);
                if let Some(line) = line.into_stand_in()
                    && self.thread.is_none()
                {
                    self.insert(line);
                }
            }
        }
        self.next_expiry_ms = self.lines.values().map(Line::next_expiry_ms).min().unwrap_or(u64::MAX);
        true
    }

    /// Sends a line again.
    pub fn line_changed(&mut self, seq: Seq) {
        if let Some(line) = self.lines.get(&seq) {
            self.feed.mark(line.id);
        }
    }

    /// Sends an own post again, if the app has it.
    pub fn post_changed(&mut self, item: ItemId) {
        if self.pending.values().any(|(id, ..)| *id == item) {
            self.feed.mark(item);
        }
    }

    /// Removes all lines, because the log was rebuilt.
    pub fn restart(&mut self) {
        *self = Self { range: Some(NOTHING), restarts: self.restarts + 1, thread: self.thread, ..Self::new(self.me) };
    }

    /// Removes all that came after `last`, because the log has lost it.
    pub fn truncate(&mut self, last: Seq) {
        let mut kept = BTreeMap::new();
        for line in self.lines.values() {
            if !self.follows() {
                break;
            }
            let changes = line.references.values().cloned().map(Origin::Event);
            // The store has erased the text, so it stays away if the server loses the deletion.
            let deletes = |event: &Event| (event.kind, event.refers_to) == (EventKind::Deletion, line.origin.first());
            let is_deleted = line.references.values().any(deletes);
            for origin in changes.chain([line.origin.clone()]) {
                let erased = if is_deleted { origin.event().and_then(Event::erased) } else { None };
                kept.insert(origin.first(), erased.map_or(origin, Origin::Event));
            }
        }
        let before = std::mem::take(&mut self.lines);
        self.restart();
        kept.into_values().take_while(|origin| origin.first() <= last).for_each(|origin| self.add(origin));
        for (at, old) in before {
            if let Some(line) = self.lines.get_mut(&at) {
                line.reactions = old.reactions;
                line.reactions.truncate(last);
                self.targets.extend(line.reactions.seqs().map(|seq| (seq, at)));
            }
        }
    }

    pub(crate) fn lines(&self) -> usize {
        self.lines.len()
    }

    pub fn range(&self) -> Option<(Seq, Seq)> {
        self.range
    }

    /// Returns whether new messages are added automatically.
    pub fn follows(&self) -> bool {
        self.range.is_some_and(|(_, to)| to == Seq(u64::MAX))
    }

    /// Begins to read a page, which will contain all events up to now. [`Timeline::load`] or
    /// [`Timeline::not_loaded`] follows.
    pub fn loading(&mut self) -> Loading {
        self.loading += 1;
        Loading(self.restarts)
    }

    /// Adds a page that continues the lines at one end, or the first page. A page that no longer
    /// fits is dropped.
    pub fn load(&mut self, loading: Loading, page: Page, end: End) {
        if loading.0 != self.restarts {
            return;
        }
        let was_empty = self.lines.is_empty();
        let is_first = self.range.is_none();
        let (from, to) = self.range.unwrap_or((page.from, page.to));
        if page.from.0 <= to.0.saturating_add(1) && from.0 <= page.to.0.saturating_add(1) {
            self.range = Some((from.min(page.from), to.max(page.to)));
            self.take_page(page);
        }
        for origin in self.since.clone() {
            self.follow(origin);
        }
        for erasure in std::mem::take(&mut self.erased_since) {
            self.erase(&erasure);
        }
        self.not_loaded(loading);
        self.trim(match end {
            End::Older if !is_first => Some(End::Newer),
            _ => (!was_empty).then_some(End::Older),
        });
    }

    pub fn not_loaded(&mut self, loading: Loading) {
        if loading.0 == self.restarts {
            self.loading -= 1;
        }
        if self.loading == 0 {
            (self.since, self.erased_since) = Default::default();
        }
    }

    fn take_page(&mut self, page: Page) {
        for range in page.unavailable {
            self.take_range(range);
        }
        // Earlier lines have their changes already. Such a reaction may come without its deletion.
        let belongs = |event: &Event| is_line(event.kind) || event.refers_to >= page.from;
        for event in page.events.into_iter().filter(belongs).chain(page.references) {
            self.take(event);
        }
    }

    /// Adds a new event. An event that is there already changes nothing.
    pub fn event(&mut self, event: &Event) {
        self.add(Origin::Event(event.clone()));
    }

    /// Sends the items again that an account has written or reacted to, or that mention it.
    pub fn account_changed(&mut self, account: AccountId) {
        let names = |event: &Event| event.author == account || event.mentions.iter().any(|one| one.account == account);
        for line in self.lines.values() {
            if line.origin.event().is_some_and(names)
                || line.references.values().any(names)
                || line.reactions.has(account)
            {
                self.feed.mark(line.id);
            }
        }
        for (id, _, draft) in self.pending.values() {
            if account == self.me || draft.mentions.contains(&account) {
                self.feed.mark(*id);
            }
        }
    }

    /// Takes the conversation's record, and sends the messages again whose protection it changes.
    pub(crate) fn set_protection(&mut self, record: Option<SeenProtection>) {
        if record == self.protection {
            return;
        }
        let old = std::mem::replace(&mut self.protection, record);
        for line in self.lines.values() {
            let Some(event) = line.origin.event() else { continue };
            let shown = |record: &Option<SeenProtection>| {
                let allowed = record.as_ref().map(|record| record.allowed(event.seq, event.author));
                Protection::of(event).at_most(allowed.unwrap_or_default())
            };
            if shown(&old) != shown(&self.protection) {
                self.feed.mark(line.id);
            }
        }
        if old.is_some() != self.protection.is_some() {
            for (id, ..) in self.pending.values() {
                self.feed.mark(*id);
            }
        }
    }

    pub fn unavailable(&mut self, range: UnavailableRange) {
        self.add(Origin::Unavailable(range));
    }

    fn add(&mut self, origin: Origin) {
        if self.loading > 0 {
            self.since.push(origin.clone());
        }
        self.follow(origin);
        self.trim(None);
    }

    fn follow(&mut self, origin: Origin) {
        let Some((from, to)) = &mut self.range else { return };
        if (*from, *to) == NOTHING {
            *from = origin.first();
        }
        match origin {
            Origin::Event(event) => self.take(event),
            Origin::Unavailable(range) => self.take_range(range),
        }
    }

    /// Returns whether a line at `seq` belongs here. `thread` is its root, if it is a reply.
    fn shows(&self, seq: Seq, thread: Option<Seq>) -> bool {
        (self.thread == thread || self.thread == Some(seq))
            && self.range.is_some_and(|(from, to)| from <= seq && seq <= to)
    }

    fn take(&mut self, event: Event) {
        if is_item(&event) {
            self.next_expiry_ms = self.next_expiry_ms.min(event.expires_ms().unwrap_or(u64::MAX));
            self.count_reply(&event);
            if !self.shows(event.seq, thread_of(&event)) {
                return;
            }
            let tag = if event.author == self.me { event.extensions.tag() } else { None };
            // Any member can copy a tag, and a restored store may post twice.
            let tag = tag.filter(|tag| *self.tags.entry(*tag).or_insert(event.seq) == event.seq);
            let id = tag.map_or(ItemId::Event(event.seq), ItemId::Post);
            return self.insert(Line::new(id, Origin::Event(event)));
        }
        if event.kind == EventKind::Deletion {
            self.uncount_reply(event.refers_to);
        }
        // A later event has erased this edit. The line keeps its text until that event arrives.
        if event.kind == EventKind::Edit && event.content_type == ContentType::Erased {
            return;
        }
        let is_known = |seq: &Seq| self.lines.contains_key(seq);
        let target = Some(event.refers_to).filter(is_known).or_else(|| self.targets.get(&event.refers_to).copied());
        let Some((at, line)) = target.and_then(|at| Some((at, self.lines.get_mut(&at)?))) else { return };
        self.targets.insert(event.seq, at);
        self.feed.mark(line.id);
        self.bytes -= line.bytes;
        for dropped in line.change(event) {
            self.targets.remove(&dropped);
        }
        self.bytes += line.bytes;
    }

    /// Counts an event at its root, if it is a reply in a thread and has its text.
    fn count_reply(&mut self, event: &Event) {
        if event.content_type == ContentType::Erased {
            return;
        }
        let Some(root) = thread_of(event) else { return };
        self.add_missing_root(event);
        if let Some(root) = self.lines.get_mut(&root) {
            root.count_reply(event);
            self.feed.mark(root.id);
        }
    }

    fn uncount_reply(&mut self, reply: Seq) {
        for line in self.lines.values_mut() {
            if line.remove_reply(reply) {
                // A line that only stands for a root ends with its last reply.
                self.next_expiry_ms = self.next_expiry_ms.min(line.expires_ms());
                self.feed.mark(line.id);
            }
        }
    }

    fn take_range(&mut self, range: UnavailableRange) {
        if self.shows(range.from, None) {
            self.insert(Line::new(ItemId::Event(range.from), Origin::Unavailable(range)));
        }
    }

    fn add_missing_root(&mut self, reply: &Event) {
        let belongs = |root: &Seq| self.thread.is_none() && *root < reply.seq && self.shows(*root, None);
        let Some(root) = thread_of(reply).filter(belongs) else { return };
        if self.lines.contains_key(&root) {
            return;
        }
        let reason = self.lines.range(..root).find_map(|(_, line)| match line.origin {
            Origin::Unavailable(range) if root <= range.to => Some(range.reason),
            _ => None,
        });
        self.insert(Line::stand_in(root, reason.unwrap_or(UnavailableReason::Retention)));
    }

    fn insert(&mut self, line: Line) {
        if let Entry::Vacant(rank) = self.lines.entry(line.origin.first()) {
            self.bytes += line.origin.size();
            self.feed.mark(line.id);
            rank.insert(line);
        }
    }

    /// Drops the surplus lines at one end, by default far from the user.
    fn trim(&mut self, end: Option<End>) {
        while self.lines.len() > LINES || ((self.bytes > BYTES || self.targets.len() > CHANGES) && self.lines.len() > 1)
        {
            let end = end.unwrap_or_else(|| self.far_end());
            let line = if end == End::Older { self.lines.pop_first() } else { self.lines.pop_last() };
            let (Some((at, line)), Some((from, to))) = (line, &mut self.range) else { return };
            if end == End::Older {
                *from = line.origin.last().unwrap_or(at).next().max(*from);
            } else {
                *to = Seq(at.0.saturating_sub(1));
            }
            self.removed(&line);
        }
    }

    /// Returns the end at which a full timeline drops a line.
    fn far_end(&self) -> End {
        let is_early = |place| self.lines.range(..place).count() < self.lines.len() / 2;
        if self.place.is_some_and(is_early) { End::Newer } else { End::Older }
    }

    fn removed(&mut self, line: &Line) {
        self.bytes -= line.origin.size() + line.bytes;
        for change in line.references.keys().copied().chain(line.reactions.seqs()) {
            self.targets.remove(&change);
        }
        if let ItemId::Post(tag) = line.id {
            self.tags.remove(&tag);
        }
        self.feed.remove(line.id);
    }

    /// Returns the changes since the last call, with the current outbox. `None` until a page is
    /// loaded.
    pub fn changes(&mut self, outbox: &[Pending<'_>]) -> Option<Vec<Change<TimelineItem>>> {
        self.range?;
        // Own posts come after the newest message.
        let outbox = if self.follows() { outbox } else { &[] };
        let mut posts = BTreeMap::new();
        let mut changing: BTreeMap<Seq, Vec<&Pending<'_>>> = BTreeMap::new();
        for pending in outbox {
            let is_there = pending.tag.is_some_and(|tag| self.tags.contains_key(&tag))
                || pending.seq.is_some_and(|seq| self.lines.contains_key(&seq));
            if is_line(pending.draft.kind) && !is_there && pending.draft.extensions.thread() == self.thread {
                let id = pending.tag.map_or(ItemId::Queued(pending.local), ItemId::Post);
                posts.insert(id, pending);
            } else if !is_line(pending.draft.kind) && !matches!(pending.delivery, Delivery::Refused(_)) {
                changing.entry(pending.draft.refers_to).or_default().push(pending);
            }
        }
        if !outbox.is_empty() || !self.pending.is_empty() || !self.changing.is_empty() {
            self.mark_outbox(&posts, &changing);
        }
        let me = self.me;
        let lines = &self.lines;
        let tags = &self.tags;
        Some(self.feed.changes(|id| {
            let at = match id {
                ItemId::Post(tag) => tags.get(tag).copied(),
                ItemId::Event(seq) => Some(*seq),
                ItemId::Queued(_) => None,
            };
            if let Some((at, line)) = at.and_then(|at| Some((at, lines.get(&at)?))) {
                let pending: Vec<Pending<'_>> = changing.get(&at).into_iter().flatten().map(|one| **one).collect();
                return Some((Rank::Log(at), line.item(me, &pending)?));
            }
            let pending = **posts.get(id)?;
            let both: Vec<_> = [pending].into_iter().chain(last_edit(&changing, &pending).copied()).collect();
            let source = Source { me, events: &[], references: &[], unavailable: &[], pending: &both };
            Some((Rank::Outbox(pending.local), fold(&source).pop()?))
        }))
    }

    fn mark_outbox(&mut self, posts: &BTreeMap<ItemId, &Pending<'_>>, changing: &BTreeMap<Seq, Vec<&Pending<'_>>>) {
        let shown = |(id, pending): (&ItemId, &&Pending<'_>)| {
            let draft = last_edit(changing, pending).map_or(pending.draft, |edit| edit.draft);
            (pending.local, (*id, pending.delivery, draft.clone()))
        };
        let now: BTreeMap<LocalId, (ItemId, Delivery, Draft)> = small::tree(posts.iter().map(shown));
        for (local, post) in &now {
            if self.pending.get(local) != Some(post) {
                self.feed.mark(post.0);
            }
        }
        for (_, (id, ..)) in self.pending.iter().filter(|(local, _)| !now.contains_key(local)) {
            self.feed.mark(*id);
        }
        self.pending = now;
        let now: BTreeMap<Seq, Vec<LocalId>> = small::tree(
            changing.iter().map(|(at, all)| (*at, all.iter().map(|pending| pending.local).collect::<Vec<_>>())),
        );
        let before = std::mem::take(&mut self.changing);
        for at in now.keys().chain(before.keys()).filter(|at| now.get(at) != before.get(at)) {
            if let Some(line) = self.lines.get(at) {
                self.feed.mark(line.id);
            }
        }
        self.changing = now;
    }
}

/// Returns the newest edit of a message that is still in the outbox. Deferred edits have the seq 0.
fn last_edit<'a>(changing: &BTreeMap<Seq, Vec<&'a Pending<'a>>>, message: &Pending<'_>) -> Option<&'a Pending<'a>> {
    let at = |seq| changing.get(&seq)?.iter().copied().rfind(|edit| edit.edits(message));
    message.seq.and_then(at).or_else(|| at(Seq(0)))
}

#[cfg(test)]
mod tests;
