//! Reading messages: from the log, in feeds and in threads. Read positions and receipts.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{MarkThread, ThreadState};

use super::reply::{only, response};
use super::{Api, Reply, Shell, request};
use crate::client::{Answer, Client, Command, FeedId, Shows};
use crate::error::Error;
use crate::feed::timeline::{End, LINES};
use crate::files::{Attachment, attachments};
use crate::messages::receipts;
use crate::messages::timeline::{ItemId, TimelineItem};
use crate::storage::lost::LostCommand;
use crate::types::StoredEvent;

/// Events that [`Api::read_by`] has in memory at once: at most about 4 MB.
const SCANNED_EVENTS: usize = 256;
/// 1 s: so soon after the loss of its session, a timeline stops waiting and shows stored messages.
const SESSION_CHECK_MS: u64 = 1_000;

/// A posted message through which the server gives out files.
pub type FileLocation = (ConversationId, Seq);

fn mark_thread(conversation: ConversationId, thread: Seq, read: Seq, follow: Option<bool>) -> Command {
    request(&MarkThread { conversation, thread, read, follow })
}

impl<S: Shell> Api<S> {
    /// Returns the last items from the store, oldest first. Own pending posts follow in addition.
    pub fn items(&self, id: ConversationId, last: usize) -> Reply<S::Pending, Vec<TimelineItem>> {
        self.items_before(id, Seq(u64::MAX), last)
    }

    /// Returns up to `limit` items before `before` from the store, oldest first.
    pub fn items_before(&self, id: ConversationId, before: Seq, limit: usize) -> Reply<S::Pending, Vec<TimelineItem>> {
        self.ask(Ok(Command::Timeline(id, before, limit)), only!(Answer::Timeline(items) => items))
    }

    /// Returns a page of the encrypted messages that the server has lost, newest first.
    pub fn lost_messages(&self, id: ConversationId, skip: usize, limit: usize) -> Vec<TimelineItem> {
        self.0.look(|core| core.lost_messages(id, skip, limit))
    }

    /// Deletes a lost message from this device, or all those of the conversation.
    pub fn remove_lost(&self, id: ConversationId, item: Option<ItemId>) -> Reply<S::Pending, ()> {
        self.run(Command::Lost(id, LostCommand::Remove(item)))
    }

    /// Returns up to `limit` events after `seq` from the store, in the order of the log.
    pub fn events_after(&self, id: ConversationId, seq: Seq, limit: usize) -> Reply<S::Pending, Vec<StoredEvent>> {
        self.ask(Ok(Command::Events(id, seq, limit)), only!(Answer::Events(events) => events))
    }

    /// Loads up to `limit` events before `before` into the store, and returns its first seq.
    pub fn fetch_older(&self, id: ConversationId, before: Seq, limit: u32) -> Reply<S::Pending, Seq> {
        self.ask(Ok(Command::FetchOlder(id, before, limit)), only!(Answer::First(first) => first))
    }

    /// Returns the seq of the first event at or after a time in milliseconds of the Unix epoch.
    pub fn seq_at(&self, id: ConversationId, time_ms: u64) -> Reply<S::Pending, Seq> {
        self.ask(Ok(Command::SeqAt(id, time_ms)), only!(Answer::Seq(seq) => seq))
    }

    /// Returns the item at `seq`, from the store or the server. `None` if there is none to show.
    pub fn message(&self, id: ConversationId, seq: Seq) -> Reply<S::Pending, Option<TimelineItem>> {
        self.ask(Ok(Command::Message(id, seq)), only!(Answer::Timeline(mut items) => items.pop()))
    }

    /// Returns a posted message. It has no files after its deletion.
    pub(super) async fn posted(&self, id: ConversationId, item: ItemId) -> Result<TimelineItem, Error> {
        let seq = self.posted_seq(id, item)?;
        self.message(id, seq).await?.ok_or_else(|| Error::NotFound(format!("the message {seq}")))
    }

    pub(super) fn posted_seq(&self, id: ConversationId, item: ItemId) -> Result<Seq, Error> {
        self.0.look(|core| core.posted_seq(id, item))
    }

    /// Returns a file of a message. It has no place while only this device has it.
    pub async fn attachment(
        &self,
        id: ConversationId,
        item: ItemId,
        index: usize,
    ) -> Result<(Attachment, Option<FileLocation>), Error> {
        // The outbox comes first, because a post moves from there to the log.
        let queued = self.0.look(|core| {
            let pending = core.conversation(id)?.outbox.pending();
            let post = pending.iter().find(|post| post.tag.map(ItemId::Post) == Some(item))?;
            let (_caption, files) = attachments(&post.draft.body, &post.draft.extensions)?;
            Some((files, post.seq.map(|seq| (id, seq)).or(post.draft.source())))
        });
        let (mut files, location) = match queued {
            Some(queued) => queued,
            None => self.posted(id, item).await.map(|message| (message.files, message.seq.map(|seq| (id, seq))))?,
        };
        if index >= files.len() {
            return Err(Error::NotFound("this file of the message; the message may be deleted".to_owned()));
        }
        Ok((files.swap_remove(index), location))
    }

    /// Loads more items at one end of a feed. Returns whether the feed has reached this end.
    pub fn more(&self, feed: FeedId, end: End, items: usize) -> Reply<S::Pending, bool> {
        self.ask(Ok(Command::More(feed, end, items)), only!(Answer::End(is_at_end) => is_at_end))
    }

    /// Loads the first items of a feed that was just opened. Only timelines begin empty.
    pub async fn load_feed(&self, feed: FeedId, shows: Shows, mut items: usize) -> Result<(), Error> {
        match shows {
            Shows::Conversations(..) | Shows::People(_) | Shows::Signals(_) | Shows::TotalUnread => return Ok(()),
            Shows::Timeline(_) | Shows::Thread(..) => {}
            Shows::Unread(_, Some(_)) => return self.load_unread(feed, LINES).await,
            Shows::Unread(_, None) => return self.load_unread(feed, items.min(LINES / 2)).await,
            Shows::TimelineAt(id, seq) => {
                items = items.min(LINES) / 2;
                self.more(feed, End::Newer, items).await?;
                if !self.0.look(|core| core.can_load_before(id, seq)) {
                    return Ok(());
                }
            }
        }
        self.more(feed, End::Older, items).await.map(drop)
    }

    /// Loads up to `items` items before the first unread message, and as many from there on.
    async fn load_unread(&self, feed: FeedId, items: usize) -> Result<(), Error> {
        let mut may_fetch = true;
        loop {
            let find = Command::FindUnread { feed, items, may_fetch };
            if let Some(events) = self.ask(Ok(find), only!(Answer::Unread(events) => events)).await? {
                return self.more(feed, End::Older, items + events).await.map(drop);
            }
            let mut page = std::pin::pin!(self.more(feed, End::Newer, items));
            let loaded = loop {
                match self.within(SESSION_CHECK_MS, &mut page).await {
                    Some(loaded) => break loaded,
                    None if may_fetch && self.0.look(Client::session_id).is_none() => {
                        break Err(Error::timeout("loading unread messages"));
                    }
                    None => {}
                }
            };
            match loaded {
                Ok(_) => break,
                Err(_) if may_fetch => may_fetch = false,
                Err(error) => return Err(error),
            }
        }
        // The older items are only context, and may need a connection.
        _ = self.more(feed, End::Older, items).await;
        Ok(())
    }

    /// Marks the items `first..=last` of an open feed as read, unless that would pass a message
    /// that the user has not seen. Returns whether none is left up to `last`.
    pub async fn mark_seen(
        &self,
        id: ConversationId,
        first: Seq,
        last: Seq,
        thread: Option<Seq>,
    ) -> Result<bool, Error> {
        if first > last {
            return Err(Error::InvalidArgument("the first position is after the last one".to_owned()));
        }
        let seen = Command::MarkSeen(id, thread, (first, last));
        let (is_read, reply) = self.ask(Ok(seen), only!(Answer::Seen(is_read, reply) => (is_read, reply))).await?;
        if let Some((root, read)) = thread.zip(reply) {
            self.mark_thread_read(id, root, read).await?;
        }
        Ok(is_read)
    }

    /// Marks all messages up to `item` as read.
    pub fn mark_read(&self, id: ConversationId, item: ItemId) -> Reply<S::Pending, ()> {
        self.run(Command::MarkRead(id, item))
    }

    /// Returns the members who have read a message, without its author and this account.
    pub async fn read_by(&self, id: ConversationId, item: ItemId) -> Result<Vec<AccountId>, Error> {
        let seq = self.posted_seq(id, item)?;
        let mut readers =
            self.0.look(|core| core.conversation(id).map(|conv| conv.receipts.readers(seq))).unwrap_or_default();
        let mut after = Seq(seq.0.saturating_sub(1));
        while !readers.is_empty() {
            let events = self.events_after(id, after, SCANNED_EVENTS).await?;
            let Some(last) = events.last() else { break };
            after = last.seq;
            for stored in &events {
                receipts::exclude(&mut readers, seq, &stored.event);
            }
        }
        Ok(readers)
    }

    /// Marks the replies of a thread up to `read` as read.
    pub fn mark_thread_read(&self, id: ConversationId, root: Seq, read: Seq) -> Reply<S::Pending, ()> {
        self.change(Ok(mark_thread(id, root, read, None)))
    }

    /// Marks all threads as read.
    pub fn mark_threads_read(&self, id: ConversationId) -> Reply<S::Pending, ()> {
        let head = self.0.look(|core| core.conversation(id).map_or(Seq(0), |conv| conv.row.held.head));
        self.mark_thread_read(id, Seq(0), head)
    }

    pub fn follow_thread(&self, id: ConversationId, root: Seq, follow: bool) -> Reply<S::Pending, ()> {
        self.change(Ok(mark_thread(id, root, Seq(0), Some(follow))))
    }

    /// Asks the server whether the account follows a thread.
    pub fn follows_thread(&self, id: ConversationId, root: Seq) -> Reply<S::Pending, bool> {
        self.ask(Ok(mark_thread(id, root, Seq(0), None)), |answer| Ok(response::<ThreadState>(answer)?.following))
    }
}
