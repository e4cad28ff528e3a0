//! Feeds of single messages. They follow edits, deletions and expiry without an open conversation.
//!
//! A message is loaded again after the store was told to erase or replace its text. Between two
//! changes, the client keeps no text of it.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ErrorCode;

use super::Feature;
use super::expiry::wake_for_expiry;
use super::loader::{Handle, Loader};
use super::pages::{self, PageSource};
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, Location, Table, view};
use crate::client::io::Io;
use crate::error::Error;
use crate::feed::Change;
use crate::feed::watch::{MessageWatch, MessageWatches, WatchedMessage};
use crate::ids::FeedId;
use crate::messages::erasure::Erasure;
use crate::messages::timeline::{self, ItemId, Source, TimelineItem};

/// The pause after a failed load. 5 s give a full disk or a lagging node time to recover.
const RETRY_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct Watches {
    /// The messages of each feed stand together, in the order in which the app has named them.
    entries: Vec<WatchEntry>,
    /// The feeds whose first list the app has not taken.
    new_feeds: Vec<FeedId>,
    /// One load for each [`PageSource`], so that the server does not delay the stored messages.
    loads: [Handle<Result<Option<TimelineItem>, Error>>; 2],
}

#[derive(Debug)]
struct WatchEntry {
    feed: FeedId,
    watch: MessageWatch,
    /// The newest revision that was examined for this message.
    revision: u64,
    has_changed: bool,
    /// True if the device knows of a deletion that the app may not have.
    is_deleted: bool,
    /// When to load the message.
    due_ms: Option<u64>,
    load: Option<PageSource>,
    /// True if `item` waits for the app.
    has_news: bool,
    item: Option<Box<TimelineItem>>,
    /// True if the app's list has an entry for the message.
    is_listed: bool,
}

impl WatchEntry {
    fn show(&mut self, table: &mut Table, item: Option<TimelineItem>) {
        self.watch.expires_ms = item.as_ref().and_then(|item| item.expires_ms);
        self.item = item.map(Box::new);
        self.has_news = true;
        table.show_list_again();
    }

    /// Returns the seq of a posted message. Shows any other message from the outbox, if it is due.
    fn locate(&mut self, table: &mut Table) -> Option<Seq> {
        let MessageWatch { conversation, item, .. } = self.watch;
        if let ItemId::Event(seq @ Seq(1..)) = item {
            return Some(seq);
        }
        self.due_ms?;
        if let Some(Location::Log(seq @ Seq(1..))) = table.find_item(conversation, item) {
            self.watch.item = seq.into();
            return Some(seq);
        }
        let pending = table.get(conversation).map(|conv| conv.outbox.pending()).unwrap_or_default();
        let source =
            Source { me: table.me().account, events: &[], references: &[], unavailable: &[], pending: &pending };
        let mut queued = timeline::fold(&source).into_iter().find(|queued| queued.id == item);
        if let Some(queued) = &mut queued {
            view::prepare(table, conversation, queued);
        }
        self.show(table, queued);
        self.due_ms = None;
        None
    }

    /// Returns where the message has to be loaded now.
    fn due_load(&mut self, io: &mut Io, base: &mut Base, seq: Seq) -> Option<PageSource> {
        let id = self.watch.conversation;
        if io.revisions.has_changed_since(self.revision, id, seq) {
            self.has_changed = true;
            self.due_ms = Some(0);
        }
        self.revision = io.revisions.newest();
        let due_ms = self.due_ms?;
        if io.now_ms() < due_ms {
            io.wake_at(due_ms);
            return None;
        }
        // A push can overtake the list. A node that lags would then deny the message.
        let is_ahead = !self.has_changed && base.table.get(id).is_some_and(|conv| conv.row.held.head < seq);
        if is_ahead || self.load.is_some() {
            return None;
        }
        let source = PageSource::of(base, id, seq);
        if source == PageSource::Server && base.exchange.session().is_none() {
            self.hide_if_deleted(&mut base.table);
            return None;
        }
        Some(source)
    }

    fn loaded(&mut self, io: &Io, table: &mut Table, result: Result<Option<TimelineItem>, Error>) {
        self.load = None;
        match result {
            // The deletion has overtaken this answer, and causes another load.
            Ok(_) if self.is_deleted && self.due_ms.is_some() => {}
            Ok(item) => {
                self.is_deleted = false;
                self.show(table, item);
            }
            Err(Error::Server { code: ErrorCode::NotFound | ErrorCode::Forbidden, .. }) => self.show(table, None),
            // A retry would fail again, and the app must not keep a replaced text.
            Err(Error::Server { code: ErrorCode::Unsupported | ErrorCode::LimitExceeded, .. }) => {
                if self.has_changed {
                    self.show(table, None);
                }
            }
            Err(_) => {
                self.hide_if_deleted(table);
                self.due_ms = Some(io.now_ms() + RETRY_MS);
            }
        }
    }

    /// Removes a deleted text from the screen, although its message cannot be loaded.
    fn hide_if_deleted(&mut self, table: &mut Table) {
        if std::mem::take(&mut self.is_deleted) {
            self.show(table, None);
        }
    }
}

impl Watches {
    pub(crate) fn open(&mut self, base: &mut Base, feed: FeedId, watches: MessageWatches) {
        for watch in watches.0 {
            let waits_for_change = watch.has_copy && matches!(watch.item, ItemId::Event(_));
            self.entries.push(WatchEntry {
                feed,
                watch,
                // The app's copy may be older than the feed.
                revision: 0,
                has_changed: false,
                is_deleted: false,
                due_ms: if waits_for_change { None } else { Some(0) },
                load: None,
                has_news: false,
                item: None,
                is_listed: false,
            });
        }
        self.new_feeds.push(feed);
        base.table.show_list_again();
    }

    pub(crate) fn close(&mut self, feed: FeedId) {
        self.entries.retain(|entry| entry.feed != feed);
        self.new_feeds.retain(|new| *new != feed);
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader) {
        if self.entries.is_empty() || base.exchange.closed().is_some() {
            return;
        }
        let time_ms = io.clock.hidden_ms();
        for entry in &mut self.entries {
            match entry.watch.expires_ms {
                Some(expires_ms) if expires_ms <= time_ms => entry.show(&mut base.table, None),
                Some(expires_ms) => wake_for_expiry(io, expires_ms - time_ms),
                None => {}
            }
            if let Some(seq) = entry.locate(&mut base.table)
                && let Some(source) = entry.due_load(io, base, seq)
                && !self.loads[source as usize].is_running()
            {
                entry.load = Some(source);
                entry.due_ms = None;
                let id = entry.watch.conversation;
                self.loads[source as usize] = loader.start(async move |mut load| {
                    Ok(pages::message(&mut load, source, id, seq).await?.into_item(&mut load))
                });
            }
        }
    }

    pub(crate) fn take_loaded(&mut self, io: &Io, base: &mut Base) {
        for source in [PageSource::Store, PageSource::Server] {
            if let Some(result) = self.loads[source as usize].take()
                && let Some(entry) = self.entries.iter_mut().find(|entry| entry.load == Some(source))
            {
                entry.loaded(io, &mut base.table, result);
            }
        }
    }

    /// Returns the changes since the last call.
    pub(crate) fn changes(&mut self, feed: FeedId) -> Vec<Change<WatchedMessage>> {
        let mut changes = Vec::new();
        let mut at = 0;
        for (index, entry) in self.entries.iter_mut().filter(|entry| entry.feed == feed).enumerate() {
            if std::mem::take(&mut entry.has_news) {
                let item = entry.item.take().map(|item| *item);
                let insert = vec![WatchedMessage { index, conversation: entry.watch.conversation, item }];
                changes.push(Change::Splice { at, remove: entry.is_listed.into(), insert });
                entry.is_listed = true;
            }
            at += usize::from(entry.is_listed);
        }
        let Some(new) = self.new_feeds.iter().position(|new| *new == feed) else { return changes };
        self.new_feeds.swap_remove(new);
        let mut list = Vec::new();
        for change in changes {
            if let Change::Splice { mut insert, .. } = change {
                list.append(&mut insert);
            }
        }
        vec![Change::Reset(list)]
    }
}

impl Feature for Watches {
    fn changed(&mut self, _: &mut Io, _: &mut Base, id: ConversationId, changed: &Changed) {
        // A block hides the account's messages in all groups.
        if let Changed::Block = changed {
            for entry in &mut self.entries {
                entry.due_ms = Some(0);
            }
        }
        for entry in self.entries.iter_mut().filter(|entry| entry.watch.conversation == id) {
            match (entry.watch.item, changed) {
                // Only the stored event of an encrypted message has its text.
                (ItemId::Event(seq), Changed::Event(event)) if event.seq == seq => entry.due_ms = Some(0),
                (ItemId::Event(seq), Changed::Event(event)) if event.refers_to == seq => {
                    entry.is_deleted |= Erasure::of(event).is_some_and(|erasure| erasure.removes(seq));
                }
                (ItemId::Event(seq), Changed::Revealed(revealed)) if *revealed == seq => entry.due_ms = Some(0),
                (ItemId::Event(seq), Changed::Erased(erasure)) => entry.is_deleted |= erasure.removes(seq),
                (ItemId::Post(_) | ItemId::Queued(_), Changed::Outbox(_) | Changed::Queued) => entry.due_ms = Some(0),
                _ => {}
            }
        }
    }
}
