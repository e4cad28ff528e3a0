//! Threads, and jumps to old messages.

use std::sync::Arc;

use rove_client::ids::Seq;

use crate::conversation::Conversation;
use crate::error::RoveError;
use crate::feed::TimelineFeed;
use crate::items::TimelineItem;
use crate::runtime::run;
use crate::types::{count, signed};

/// The replies in the thread of a message.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Replies {
    /// The number of replies, including deleted ones. A feed counts up to 1,000.
    pub count: i64,
    /// The time of the newest reply, in milliseconds of the Unix epoch.
    pub last_ms: i64,
    /// True if this account follows the thread and has not read all replies.
    pub is_unread: bool,
}

impl From<rove_client::Replies> for Replies {
    fn from(replies: rove_client::Replies) -> Self {
        Self { count: signed(replies.count as u64), last_ms: signed(replies.last_ms), is_unread: replies.unread }
    }
}

/// An unread message that mentions this account, or the first unread reply of a followed thread.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct UnreadMention {
    pub position: i64,
    /// The position of the root, if the message is in a thread.
    pub thread: Option<i64>,
    /// The id of the author's account.
    pub author: String,
}

impl From<rove_client::UnreadMention> for UnreadMention {
    fn from(mention: rove_client::UnreadMention) -> Self {
        let thread = Some(signed(mention.thread.0)).filter(|root| *root > 0);
        Self { position: signed(mention.seq.0), thread, author: mention.author.to_string() }
    }
}

pub(crate) fn seq(position: i64) -> Result<Seq, RoveError> {
    let seq = u64::try_from(position).ok().filter(|seq| *seq > 0);
    seq.map(Seq).ok_or_else(|| RoveError::invalid(format!("{position} is not a position: the first one is 1")))
}

#[uniffi::export]
impl Conversation {
    /// Returns a thread as a feed: the message at the position `root`, then its replies.
    pub async fn thread(&self, root: i64) -> Result<Arc<TimelineFeed>, RoveError> {
        let (conversation, root) = (self.slot.get()?, seq(root)?);
        Ok(Arc::new(TimelineFeed::new(run(async move { conversation.thread(root).await }).await?)))
    }

    /// Marks the replies of a thread as read, up to a position.
    pub async fn mark_thread_read(&self, root: i64, position: i64) -> Result<(), RoveError> {
        let (conversation, root, read) = (self.slot.get()?, seq(root)?, seq(position)?);
        run(async move { conversation.mark_thread_read(root, read).await }).await
    }

    /// Marks all threads as read.
    pub async fn mark_threads_read(&self) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.mark_threads_read().await }).await
    }

    /// Starts or stops following a thread. Replies notify only followers.
    pub async fn follow_thread(&self, root: i64, follow: bool) -> Result<(), RoveError> {
        let (conversation, root) = (self.slot.get()?, seq(root)?);
        run(async move { conversation.follow_thread(root, follow).await }).await
    }

    /// Asks the server whether this account follows a thread.
    pub async fn follows_thread(&self, root: i64) -> Result<bool, RoveError> {
        let (conversation, root) = (self.slot.get()?, seq(root)?);
        run(async move { conversation.follows_thread(root).await }).await
    }

    /// Returns the timeline around a position as a feed, at first with about `items` items.
    #[uniffi::method(default(items = 50))]
    pub async fn timeline_at(&self, position: i64, items: i32) -> Result<Arc<TimelineFeed>, RoveError> {
        let (conversation, seq) = (self.slot.get()?, seq(position)?);
        Ok(Arc::new(TimelineFeed::new(run(async move { conversation.timeline_at(seq, count(items)).await }).await?)))
    }

    /// Returns the first position at or after a time in milliseconds of the Unix epoch, or the last
    /// position if there is none. With `timeline_at`, this is a jump to a date.
    pub async fn position_at(&self, time_ms: i64) -> Result<i64, RoveError> {
        let (conversation, time_ms) = (self.slot.get()?, u64::try_from(time_ms).unwrap_or(0));
        run(async move { conversation.seq_at(time_ms).await }).await.map(|seq| signed(seq.0))
    }

    /// Returns the item at a position, for a pin or a quote. Returns nothing if this account can
    /// see no item there.
    pub async fn message(&self, position: i64) -> Result<Option<TimelineItem>, RoveError> {
        let (conversation, seq) = (self.slot.get()?, seq(position)?);
        Ok(run(async move { conversation.message(seq).await }).await?.map(TimelineItem::from))
    }
}
