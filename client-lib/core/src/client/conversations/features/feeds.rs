//! The lists that an app shows. The app receives them as changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Event, Signal};
use rove_protocol::registry::{ConversationKind, NotifyLevel, PostExtension};

use super::Feature;
use crate::client::Action;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{
    Changed, Conversation, ConversationQuery, Filter, Selection, Table, mentions, view, witness,
};
use crate::client::io::Io;
use crate::feed::list::List;
use crate::feed::timeline::{Loading, Timeline};
use crate::feed::total::{Share, Total};
use crate::feed::{Change, Feed, FeedState};
pub use crate::ids::FeedId;
use crate::messages::timeline::{Tick, TimelineItem, thread_of};
use crate::types::{ConversationSummary, Person, TotalUnread};

/// Limit of the signals that wait for the app in one feed: two of each member of the largest group.
const SIGNALS: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shows {
    /// The conversations with the newest messages, up to this number.
    Conversations(Filter, usize),
    Timeline(ConversationId),
    /// The timeline around this seq.
    TimelineAt(ConversationId, Seq),
    /// The message with this seq, and the replies in its thread.
    Thread(ConversationId, Seq),
    /// The timeline, or the thread of this root, around its first unread message.
    Unread(ConversationId, Option<Seq>),
    /// The other members of a conversation: how far they have read, and who is typing.
    People(ConversationId),
    /// The signals that arrive from now on.
    Signals(ConversationId),
    TotalUnread,
}

#[derive(Debug, Default)]
pub(crate) struct Feeds {
    lists: BTreeMap<FeedId, (Selection, List)>,
    timelines: BTreeMap<FeedId, (ConversationId, Timeline)>,
    people: BTreeMap<FeedId, People>,
    signals: Vec<(FeedId, ConversationId, VecDeque<Signal>)>,
    totals: Vec<(FeedId, Total)>,
    /// The timelines that lack messages which a wrong clock has hidden.
    incomplete: BTreeSet<FeedId>,
}

#[derive(Debug)]
struct People {
    conversation: ConversationId,
    known: BTreeMap<AccountId, Person>,
    feed: Feed<AccountId, AccountId>,
}

fn count(total: &mut Total, table: &Table, conv: &Conversation, wall_ms: u64) {
    let mut share = Share::default();
    if view::belongs(table, Filter::Unread, conv) {
        let messages = conv.unread(table.me().account);
        let mentions = mentions::unread_mentions(table, conv).len() as u64;
        let notify = view::notify(&conv.row.notify, wall_ms);
        let is_unmuted = match notify.level {
            NotifyLevel::Muted => false,
            NotifyLevel::Mentions => mentions > 0,
            _ => messages > 0 || mentions > 0,
        };
        share.counts = TotalUnread { messages, mentions, conversations: 1, unmuted: is_unmuted.into(), requests: 0 };
        share.until_ms = notify.until_ms;
    } else {
        share.counts.requests = view::belongs(table, Filter::Requests, conv).into();
    }
    total.update(conv.row.id, share);
}

impl Feeds {
    pub(crate) fn list(&mut self, feed: FeedId) -> Option<&mut List> {
        self.lists.get_mut(&feed).map(|(_, list)| list)
    }

    pub(crate) fn timeline(&mut self, feed: FeedId) -> Option<&mut (ConversationId, Timeline)> {
        self.timelines.get_mut(&feed)
    }

    pub(crate) fn loading(&mut self, feed: FeedId) -> Option<Loading> {
        self.timelines.get_mut(&feed).map(|(_, timeline)| timeline.loading())
    }

    pub(crate) fn not_loaded(&mut self, feed: FeedId, loading: Loading) {
        if let Some((_, timeline)) = self.timelines.get_mut(&feed) {
            timeline.not_loaded(loading);
        }
    }

    fn shows_authors(&self, id: ConversationId) -> bool {
        !self.lists.is_empty() || self.timelines.values().any(|(of, _)| *of == id)
    }

    fn timelines_of(&mut self, id: ConversationId) -> impl Iterator<Item = &mut Timeline> {
        self.timelines.values_mut().filter(move |(of, _)| *of == id).map(|(_, timeline)| timeline)
    }

    pub(crate) fn open_list(&mut self, io: &Io, base: &mut Base, feed: FeedId, query: ConversationQuery) {
        let mut list = List::new(query.limit);
        let selection = Selection::new(query);
        for conv in base.table.iter() {
            list.update(conv.row.id, selection.has(&base.table, conv).then(|| conv.rank()));
        }
        self.lists.insert(feed, (selection, list));
        let named = base.table.iter().flat_map(|conv| conv.row.asking.iter().chain([&conv.row.peer]));
        for account in named.copied().collect::<Vec<_>>() {
            base.table.profiles_mut().request_name(io, account);
        }
        for id in base.table.ids() {
            base.table.request_last_author(io, id);
        }
        base.table.show_list_again();
    }

    pub(crate) fn open(&mut self, io: &Io, base: &mut Base, feed: FeedId, shows: Shows) {
        match shows {
            Shows::Conversations(filter, limit) => {
                self.open_list(io, base, feed, ConversationQuery { filter, limit, ..ConversationQuery::new("") });
            }
            Shows::Timeline(id) | Shows::Unread(id, None) => {
                self.timelines.insert(feed, (id, Timeline::new(base.table.me().account)));
            }
            Shows::TimelineAt(id, seq) => {
                self.timelines.insert(feed, (id, Timeline::at(base.table.me().account, seq)));
            }
            Shows::Thread(id, root) | Shows::Unread(id, Some(root)) => {
                self.timelines.insert(feed, (id, Timeline::of_thread(base.table.me().account, root)));
            }
            Shows::People(conversation) => {
                let people = People { conversation, known: BTreeMap::new(), feed: Feed::default() };
                self.people.insert(feed, people);
                base.table.show_again(conversation);
            }
            Shows::Signals(id) => self.signals.push((feed, id, VecDeque::new())),
            Shows::TotalUnread => {
                let mut total = Total::default();
                base.table.iter().for_each(|conv| count(&mut total, &base.table, conv, io.wall_ms()));
                self.totals.push((feed, total));
                base.table.show_list_again();
            }
        }
    }

    pub(crate) fn close(&mut self, feed: FeedId) {
        self.lists.remove(&feed);
        self.timelines.remove(&feed);
        self.incomplete.remove(&feed);
        self.people.remove(&feed);
        self.signals.retain(|(of, ..)| *of != feed);
        self.totals.retain(|(of, _)| *of != feed);
    }

    /// Gives a received signal to the feeds of its conversation. A full one drops its oldest.
    pub(crate) fn signal(&mut self, io: &mut Io, base: &Base, signal: &Signal) {
        if base.table.hides(signal.conversation, signal.account) {
            return;
        }
        for (_, id, waiting) in self.signals.iter_mut().filter(|(_, id, _)| *id == signal.conversation) {
            if waiting.len() == SIGNALS {
                waiting.pop_front();
            }
            waiting.push_back(signal.clone());
            // Through the table, each list would send the conversation again.
            io.act(Action::Updated(*id));
        }
    }

    pub(crate) fn next_signal(&mut self, feed: FeedId) -> Option<Signal> {
        self.signals.iter_mut().find(|(of, ..)| *of == feed)?.2.pop_front()
    }

    pub(crate) fn new_total(&mut self, feed: FeedId) -> Option<TotalUnread> {
        self.totals.iter_mut().find(|(of, _)| *of == feed)?.1.changed()
    }

    /// Updates the feeds after changes of conversations and names.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        if let Some(changed) = base.table.profiles_mut().take_outdated() {
            let shows = |conv: &&Conversation| {
                changed.contains(&conv.row.peer)
                    || conv.row.asking.iter().any(|account| changed.contains(account))
                    || conv.row.standing.asked_by().is_some_and(|by| changed.contains(&by))
                    || conv.row.server_count.mentions.iter().any(|(_, author)| changed.contains(author))
                    || conv.row.server_count.threads.iter().any(|one| changed.contains(&one.author))
                    || conv.last.as_ref().is_some_and(|last| {
                        changed.contains(&last.author) || last.mentions.iter().any(|one| changed.contains(&one.account))
                    })
            };
            for id in base.table.iter().filter(shows).map(|conv| conv.row.id).collect::<Vec<_>>() {
                base.table.show_again(id);
            }
            for (id, timeline) in self.timelines.values_mut() {
                for account in &changed {
                    timeline.account_changed(*account);
                }
                base.table.show_again(*id);
            }
        }
        let wall_ms = io.wall_ms();
        for (_, total) in &mut self.totals {
            for id in total.take_ended(wall_ms) {
                base.table.show_again(id);
            }
            base.table.updated().for_each(|conv| count(total, &base.table, conv, wall_ms));
            if let Some(end_ms) = total.next_end_ms() {
                // The user has chosen the time, which may be too late for a timer.
                io.wake_at(io.now_ms() + end_ms.saturating_sub(wall_ms).min(i32::MAX.unsigned_abs().into()));
            }
        }
        for (selection, list) in self.lists.values_mut() {
            for conv in base.table.updated() {
                list.update(conv.row.id, selection.has(&base.table, conv).then(|| conv.rank()));
            }
        }
        self.update_ticks(&base.table);
        self.end_typing(io, base);
    }

    fn update_ticks(&mut self, table: &Table) {
        if self.timelines.is_empty() {
            return;
        }
        // A missing event may tell that a reader has only just joined.
        for conv in table.updated().filter(|conv| conv.row.held.is_up_to_date()) {
            let own = self.timelines.values().filter(|(id, _)| *id == conv.row.id);
            let whole = own.map(|(_, timeline)| timeline.whole_after().unwrap_or(Seq(u64::MAX)));
            let Some(whole_after) = whole.min() else { continue };
            let whole_after = whole_after.min(conv.receipts.noted_after(conv.row.held.head));
            // A backend's bot is a member of each of its conversations, and reads none.
            let has_backend = conv.row.settings.key().is_some();
            let is_service = |account| has_backend && table.profiles().is_bot(account);
            let me = table.me().account;
            let borders = conv.members_with_receipts().map(|all| conv.receipts.borders(me, all, is_service));
            for (_, timeline) in self.timelines.values_mut().filter(|(id, _)| *id == conv.row.id) {
                let mut borders = borders.unwrap_or_default();
                if conv.row.kind != ConversationKind::Direct && timeline.whole_after().is_none() {
                    // Where the device has not seen all joins, a reader's post proves a reader.
                    let proven = timeline.first_post_of(&|author| conv.receipts.has(author), whole_after);
                    borders = borders.only_after(proven.unwrap_or(whole_after));
                }
                timeline.set_ticks(borders);
            }
        }
    }

    /// Gives an own message the tick that it has in the open timelines.
    pub(crate) fn add_tick(&self, id: ConversationId, item: &mut TimelineItem) {
        let timelines = self.timelines.values().filter(|(of, _)| *of == id);
        item.tick = Tick::of(item, |seq| timelines.filter_map(|(_, timeline)| timeline.tick(seq)).max());
    }

    /// Like [`view::prepare`], with the tick of the open timelines.
    pub(crate) fn prepare(&self, table: &Table, id: ConversationId, item: &mut TimelineItem) {
        view::prepare(table, id, item);
        self.add_tick(id, item);
    }

    /// Gives the last message of a summary the tick that it has in the open timelines.
    pub(crate) fn add_last_tick(&self, summary: &mut ConversationSummary) {
        if let Some(last) = &mut summary.last {
            self.add_tick(summary.id, last);
        }
    }

    fn end_typing(&mut self, io: &mut Io, base: &mut Base) {
        let now_ms = io.now_ms();
        for id in self.people.values().map(|people| people.conversation) {
            while let Some(next_ms) = base.table.get(id).and_then(|conv| conv.transit.typing.values().min().copied()) {
                if now_ms < next_ms {
                    io.wake_at(next_ms);
                    break;
                }
                base.table.edit(id).transit.typing.retain(|_, until_ms| now_ms < *until_ms);
            }
        }
    }

    pub(crate) fn list_changes(&mut self, base: &Base, feed: FeedId, wall_ms: u64) -> Vec<Change<ConversationSummary>> {
        let Some((_, list)) = self.lists.get_mut(&feed) else { return Vec::new() };
        let mut changes = list.changes(|id| base.table.get(id).map(|conv| view::summary(&base.table, conv, wall_ms)));
        for summary in changes.iter_mut().flat_map(Change::items_mut) {
            self.add_last_tick(summary);
        }
        changes
    }

    pub(crate) fn state(&self, feed: FeedId) -> FeedState {
        self.timelines.get(&feed).map(|(_, timeline)| timeline.state()).unwrap_or_default()
    }

    pub(crate) fn timeline_changes(&mut self, base: &Base, feed: FeedId) -> Vec<Change<TimelineItem>> {
        let Some((id, timeline)) = self.timelines.get_mut(&feed) else { return Vec::new() };
        let id = *id;
        let conv = base.table.get(id);
        let pending = conv.map(|conv| conv.outbox.pending()).unwrap_or_default();
        timeline.set_protection(witness::record(&base.table, id));
        let Some(mut changes) = timeline.changes(&pending) else { return Vec::new() };
        let floor = conv.filter(|conv| !conv.is_dropped()).map(|conv| conv.row.held.floor);
        // An app learns of a new state only with a change.
        if timeline.update_state(floor, &|author| base.table.hides(id, author)) && changes.is_empty() {
            changes.push(Change::Splice { at: 0, remove: 0, insert: Vec::new() });
        }
        for item in changes.iter_mut().flat_map(Change::items_mut) {
            self.prepare(&base.table, id, item);
        }
        changes
    }

    pub(crate) fn people_changes(&mut self, io: &Io, base: &Base, feed: FeedId) -> Vec<Change<Person>> {
        let Some(people) = self.people.get_mut(&feed) else { return Vec::new() };
        let mut now: BTreeMap<AccountId, Person> = BTreeMap::new();
        if let Some(conv) = base.table.get(people.conversation) {
            let person = |account| Person { account, delivered: Seq(0), read: Seq(0), is_typing: false };
            for (account, marks) in conv.receipts.iter() {
                now.insert(account, Person { delivered: marks.delivered, read: marks.read, ..person(account) });
            }
            for account in conv.typing(io.now_ms()) {
                now.entry(account).or_insert_with(|| person(account)).is_typing = true;
            }
        }
        for account in now.keys().chain(people.known.keys()) {
            if now.get(account) != people.known.get(account) {
                people.feed.mark(*account);
            }
        }
        people.known = now;
        let known = &people.known;
        people.feed.changes(|account| known.get(account).map(|person| (*account, *person)))
    }

    pub(crate) fn author_and_thread(&self, id: ConversationId, seq: Seq) -> Option<(AccountId, Option<Seq>)> {
        self.shown_event(id, seq).map(|event| (event.author, thread_of(event)))
    }

    pub(crate) fn shown_event(&self, id: ConversationId, seq: Seq) -> Option<&Event> {
        let mut timelines = self.timelines.values().filter(|(of, _)| *of == id);
        timelines.find_map(|(_, timeline)| timeline.event_at(seq))
    }

    /// Like [`Feeds::shown_event`], with the text of the last edit.
    pub(crate) fn newest_event(&self, id: ConversationId, seq: Seq) -> Option<Event> {
        self.timelines.values().filter(|(of, _)| *of == id).find_map(|(_, timeline)| timeline.newest_at(seq))
    }

    pub(crate) fn timelines(&self, id: ConversationId) -> Vec<FeedId> {
        self.timelines.iter().filter(|(_, (of, _))| *of == id).map(|(feed, _)| *feed).collect()
    }

    /// Empties a timeline that has to be loaded again, and returns it.
    pub(crate) fn restart_incomplete(&mut self) -> Option<FeedId> {
        let feed = self.incomplete.pop_first()?;
        self.timelines.get_mut(&feed)?.1.restart();
        Some(feed)
    }

    /// Removes expired messages. Returns when the next one expires, or `u64::MAX`.
    pub(crate) fn expire(&mut self, io: &mut Io, base: &mut Base, now_ms: u64) -> u64 {
        let mut next_ms = u64::MAX;
        for (id, timeline) in self.timelines.values_mut() {
            if timeline.expire(now_ms) {
                base.table.show_again(*id);
            }
            next_ms = next_ms.min(timeline.next_expiry_ms());
            let Some(conv) = base.table.get(*id) else { continue };
            // The server counts an expired message until it erases it. Such a message leaves no
            // item that the app could mark.
            let row = &conv.row;
            let held = conv.row.held;
            let is_counted = row.server_count.unheld > Some(0) && held.is_up_to_date() && row.read < held.cursor;
            if is_counted && now_ms <= io.clock.confirmed_ms() && timeline.ends_by(row.read) {
                base.table.mark_read(io, *id, held.cursor);
            }
        }
        next_ms
    }
}

impl Feature for Feeds {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        for timeline in self.timelines_of(id) {
            match changed {
                Changed::Event(event) => timeline.event(event),
                Changed::Unavailable(range) => timeline.unavailable(*range),
                Changed::Erased(erasure) => timeline.erase(erasure),
                Changed::Forgotten => timeline.restart(),
                Changed::Truncated(last) => timeline.truncate(*last),
                Changed::Thread(root) => timeline.line_changed(*root),
                Changed::Uploaded(item) => timeline.post_changed(*item),
                _ => break,
            }
        }
        match changed {
            // An app must know whether data comes from a bot, also later without a connection.
            Changed::Event(event) if self.shows_authors(id) || event.extensions.has(PostExtension::Data) => {
                base.table.profiles_mut().request_names(io, event);
            }
            Changed::Revealed(_) => self.incomplete.extend(self.timelines(id)),
            Changed::Queued if self.shows_authors(id) => {
                let me = base.table.me().account;
                base.table.profiles_mut().request_name(io, me);
            }
            Changed::Listed(_) | Changed::LastMessage if self.shows_authors(id) => {
                base.table.request_last_author(io, id);
            }
            _ => {}
        }
    }
}
