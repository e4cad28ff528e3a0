//! Threads, and jumps to old messages.

use rove_client_core::client::{Answer, Command, Shows};
use rove_client_core::feed::timeline::LINES;
use rove_protocol::ids::Seq;
use rove_protocol::message::{MarkThread, ThreadState};
use rove_protocol::registry::Method;

use super::Conversation;
use crate::{Error, Feed, TimelineItem};

impl Conversation {
    /// Returns a thread as a feed: the root, its replies, then own queued replies. It starts with
    /// the newest 1,000 items. Every message of the timeline can be a root.
    ///
    /// # Errors
    /// The errors of [`Conversation::message`].
    pub async fn thread(&self, root: Seq) -> Result<Feed<TimelineItem>, Error> {
        let feed = Feed::timeline(self, Shows::Thread(self.id, root));
        feed.older(LINES).await?;
        Ok(feed)
    }

    /// Marks the replies of a thread up to `read` as read, on all devices.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection.
    pub async fn mark_thread_read(&self, root: Seq, read: Seq) -> Result<(), Error> {
        self.mark_thread(root, read, None).await.map(|_| ())
    }

    /// Marks all threads as read, like [`Conversation::mark_thread_read`].
    pub async fn mark_threads_read(&self) -> Result<(), Error> {
        self.mark_thread_read(Seq(0), self.head()).await
    }

    /// Starts or stops following a thread. Replies notify only followers. The root's author follows
    /// without this call, and so do accounts that reply or are mentioned in the thread.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection, [`Error::Server`] if the server refuses.
    pub async fn follow_thread(&self, root: Seq, follow: bool) -> Result<(), Error> {
        self.mark_thread(root, Seq(0), Some(follow)).await.map(|_| ())
    }

    /// Asks the server whether this account follows a thread.
    pub async fn follows_thread(&self, root: Seq) -> Result<bool, Error> {
        self.mark_thread(root, Seq(0), None).await
    }

    async fn mark_thread(&self, thread: Seq, read: Seq, follow: Option<bool>) -> Result<bool, Error> {
        let mark = MarkThread { conversation: self.id, thread, read, follow };
        self.client.inner.request::<ThreadState>(Method::MarkThread, &mark).await.map(|state| state.following)
    }

    /// Returns the timeline around `seq` as a feed, at first with about `items` items.
    /// [`Feed::older`] and [`Feed::newer`] load more.
    ///
    /// # Errors
    /// The errors of [`Conversation::message`].
    pub async fn timeline_at(&self, seq: Seq, items: usize) -> Result<Feed<TimelineItem>, Error> {
        let feed = Feed::timeline(self, Shows::TimelineAt(self.id, seq));
        let half = items.min(LINES) / 2;
        feed.newer(half).await?;
        let has_older = self.client.inner.client().can_load_before(self.id, seq);
        if has_older {
            feed.older(half).await?;
        }
        Ok(feed)
    }

    /// Returns the seq of the first event at or after a time in milliseconds of the Unix epoch, or
    /// the head if there is none. With [`Conversation::timeline_at`], this is a jump to a date.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection.
    pub async fn seq_at(&self, time_ms: u64) -> Result<Seq, Error> {
        match self.client.inner.call(Command::SeqAt(self.id, time_ms)).await? {
            Answer::Seq(seq) => Ok(seq),
            _ => Ok(self.head()),
        }
    }

    /// Returns the item at `seq` with its last edit and its reactions, for a pin or a quote. `None`
    /// if the event is not an item, is not visible to this account, or has expired.
    ///
    /// # Errors
    /// Messages that the device does not have come from the server, and are not stored:
    /// [`Error::Timeout`] if there is no connection, [`Error::Server`] if the server refuses.
    pub async fn message(&self, seq: Seq) -> Result<Option<TimelineItem>, Error> {
        match self.client.inner.call(Command::Message(self.id, seq)).await? {
            Answer::Timeline(mut items) => Ok(items.pop()),
            _ => Ok(None),
        }
    }
}
