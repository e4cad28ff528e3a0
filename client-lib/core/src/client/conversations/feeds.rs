//! The lists that an app shows. The app receives them as changes.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::Event;

use super::Conversations;
use super::reading::Lines;
use super::table::{Changed, Conversation, Filter, Table, view};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::feed::list::List;
use crate::feed::timeline::{End, LINES, Loading, Page, Timeline};
use crate::feed::{Change, Feed};
pub use crate::ids::FeedId;
use crate::timeline::{self, TimelineItem};
use crate::types::{ConversationSummary, Person};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shows {
    /// The conversations with the newest messages, up to this number.
    Conversations(Filter, usize),
    Timeline(ConversationId),
    /// The timeline around this seq.
    TimelineAt(ConversationId, Seq),
    /// The message with this seq, and the replies in its thread.
    Thread(ConversationId, Seq),
    /// The other members of a conversation: how far they have read, and who is typing.
    People(ConversationId),
}

/// A page that is being loaded for a feed.
#[derive(Debug, Clone, Copy)]
pub(super) struct More {
    pub(super) feed: FeedId,
    pub(super) loading: Loading,
    pub(super) end: End,
    pub(super) items: usize,
}

#[derive(Debug, Default)]
pub(super) struct Feeds {
    lists: BTreeMap<FeedId, (Filter, List)>,
    pub(super) timelines: BTreeMap<FeedId, (ConversationId, Timeline)>,
    people: BTreeMap<FeedId, People>,
}

#[derive(Debug)]
struct People {
    conversation: ConversationId,
    known: BTreeMap<AccountId, Person>,
    feed: Feed<AccountId, AccountId>,
}

impl Feeds {
    pub(super) fn changed(&mut self, io: &Io, table: &mut Table, id: ConversationId, changed: &Changed) {
        for timeline in self.timelines_of(id) {
            match changed {
                Changed::Event(event) => timeline.event(event),
                Changed::Unavailable(range) => timeline.unavailable(*range),
                Changed::Forgotten => timeline.restart(),
                Changed::Truncated(last) => timeline.truncate(*last),
                Changed::Thread(root) => timeline.line_changed(*root),
                Changed::Uploaded(item) => timeline.post_changed(*item),
                _ => break,
            }
        }
        match changed {
            Changed::Event(event) if self.shows_authors(id) => table.profiles_mut().request_names(io, event),
            Changed::Listed(_) | Changed::LastMessage if self.shows_authors(id) => table.request_last_author(io, id),
            _ => {}
        }
    }

    pub(super) fn loading(&mut self, feed: FeedId) -> Option<Loading> {
        self.timelines.get_mut(&feed).map(|(_, timeline)| timeline.loading())
    }

    pub(super) fn not_loaded(&mut self, feed: FeedId, loading: Loading) {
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
}

impl Conversations {
    pub(crate) fn open_feed(&mut self, io: &Io, feed: FeedId, shows: Shows) {
        match shows {
            Shows::Conversations(filter, limit) => {
                let mut list = List::new(limit);
                for conv in self.base.table.iter() {
                    list.update(conv.row.id, view::belongs(&self.base.table, filter, conv).then_some(conv.rank()));
                }
                self.feeds.lists.insert(feed, (filter, list));
                let named = self.base.table.iter().flat_map(|conv| conv.row.asking.iter().chain([&conv.row.peer]));
                for account in named.copied().collect::<Vec<_>>() {
                    self.base.table.profiles_mut().request_name(io, account);
                }
                for id in self.base.table.ids() {
                    self.base.table.request_last_author(io, id);
                }
                self.base.table.show_list_again();
            }
            Shows::Timeline(id) => {
                self.feeds.timelines.insert(feed, (id, Timeline::new(self.base.table.me().account)));
            }
            Shows::TimelineAt(id, seq) => {
                self.feeds.timelines.insert(feed, (id, Timeline::at(self.base.table.me().account, seq)));
            }
            Shows::Thread(id, root) => {
                self.feeds.timelines.insert(feed, (id, Timeline::of_thread(self.base.table.me().account, root)));
            }
            Shows::People(conversation) => {
                let people = People { conversation, known: BTreeMap::new(), feed: Feed::default() };
                self.feeds.people.insert(feed, people);
                self.base.table.show_again(conversation);
            }
        }
    }

    pub(crate) fn close_feed(&mut self, feed: FeedId) {
        self.feeds.lists.remove(&feed);
        self.feeds.timelines.remove(&feed);
        self.feeds.people.remove(&feed);
    }

    /// Loads more items into a feed. The answer is whether the feed has reached this end of the
    /// list.
    pub(crate) fn more(&mut self, io: &mut Io, call: CallId, feed: FeedId, end: End, items: usize) {
        let items = items.max(1);
        if let Some((_, list)) = self.feeds.lists.get_mut(&feed) {
            let is_all = list.more(items);
            self.base.table.show_list_again();
            return self.done(io, call, Ok(Answer::End(is_all)));
        }
        let Some((id, timeline)) = self.feeds.timelines.get_mut(&feed) else {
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
        let thread = self.feeds.timelines.get(&feed).and_then(|(_, timeline)| timeline.thread());
        let replies = page.references.iter().filter(|event| thread.is_some() && timeline::thread_of(event) == thread);
        for event in page.events.iter().chain(replies) {
            self.base.table.profiles_mut().request_names(io, event);
            self.base.table.remember(id, event);
        }
        self.base.table.profiles_mut().request_edited_names(io, &page.references);
        let Some((_, timeline)) = self.feeds.timelines.get_mut(&feed) else {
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

    /// Updates the feeds after changes of conversations and names.
    pub(super) fn advance_feeds(&mut self, io: &mut Io) {
        let changed = self.base.table.profiles_mut().take_outdated();
        if !changed.is_empty() {
            let shows = |conv: &&Conversation| {
                changed.contains(&conv.row.peer)
                    || conv.row.asking.iter().any(|account| changed.contains(account))
                    || conv.row.standing.asked_by().is_some_and(|by| changed.contains(&by))
                    || conv.row.server_count.mentions.iter().any(|(_, author)| changed.contains(author))
                    || conv.row.server_count.threads.iter().any(|one| changed.contains(&one.author))
                    || conv.last.as_ref().is_some_and(|last| changed.contains(&last.author))
            };
            for id in self.base.table.iter().filter(shows).map(|conv| conv.row.id).collect::<Vec<_>>() {
                self.base.table.show_again(id);
            }
            for (id, timeline) in self.feeds.timelines.values_mut() {
                for account in &changed {
                    timeline.account_changed(*account);
                }
                self.base.table.show_again(*id);
            }
        }
        for (filter, list) in self.feeds.lists.values_mut() {
            for conv in self.base.table.updated() {
                list.update(conv.row.id, view::belongs(&self.base.table, *filter, conv).then_some(conv.rank()));
            }
        }
        self.end_typing(io);
    }

    fn end_typing(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        for id in self.feeds.people.values().map(|people| people.conversation) {
            while let Some(next_ms) = self.base.table.get(id).and_then(|conv| conv.typing.values().min().copied()) {
                if now_ms < next_ms {
                    io.wake_at(next_ms);
                    break;
                }
                self.base.table.edit(id).typing.retain(|_, until_ms| now_ms < *until_ms);
            }
        }
    }

    pub(crate) fn list_changes(&mut self, feed: FeedId, wall_ms: u64) -> Vec<Change<ConversationSummary>> {
        let Some((_, list)) = self.feeds.lists.get_mut(&feed) else { return Vec::new() };
        list.changes(|id| self.base.table.get(id).map(|conv| view::summary(&self.base.table, conv, wall_ms)))
    }

    pub(crate) fn is_newest(&self, feed: FeedId) -> bool {
        self.feeds.timelines.get(&feed).is_none_or(|(_, timeline)| timeline.follows())
    }

    pub(crate) fn timeline_changes(&mut self, feed: FeedId) -> Vec<Change<TimelineItem>> {
        let Some((id, timeline)) = self.feeds.timelines.get_mut(&feed) else { return Vec::new() };
        let pending = self.base.table.get(*id).map(|conv| conv.outbox.pending()).unwrap_or_default();
        let changes = timeline.changes(&pending).unwrap_or_default();
        let id = *id;
        changes.into_iter().map(|change| change.map(|item| view::shown(&self.base.table, id, item))).collect()
    }

    pub(crate) fn people_changes(&mut self, io: &Io, feed: FeedId) -> Vec<Change<Person>> {
        let Some(people) = self.feeds.people.get_mut(&feed) else { return Vec::new() };
        let mut now: BTreeMap<AccountId, Person> = BTreeMap::new();
        if let Some(conv) = self.base.table.get(people.conversation) {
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
}

/// Returns whether a range of seqs reaches this end of the log.
fn is_at(end: End, range: Option<(Seq, Seq)>) -> bool {
    range.is_some_and(|(from, to)| match end {
        End::Older => from <= Seq(1),
        End::Newer => to == Seq(u64::MAX),
    })
}
