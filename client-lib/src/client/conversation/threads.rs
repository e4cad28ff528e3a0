//! Threads, and jumps to old and to unread messages.

use rove_client_core::client::Shows;
use rove_client_core::feed::timeline::LINES;
use rove_protocol::ids::Seq;

use super::Conversation;
use crate::{Client, Error, Feed, FollowedThread, TimelineItem};

impl Client {
    /// Asks the server for the threads that this account follows in all its conversations, the one
    /// with the newest reply first. It returns at most `limit` threads, and never more than 500.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection.
    pub async fn followed_threads(&self, limit: usize) -> Result<Vec<FollowedThread>, Error> {
        self.api().followed_threads(limit).await
    }
}

impl Conversation {
    /// Returns a thread as a feed: the root, its replies, then own queued replies. It starts with
    /// the newest 1,000 items. Every message of the timeline can be a root.
    ///
    /// # Errors
    /// The errors of [`Conversation::message`].
    pub async fn thread(&self, root: Seq) -> Result<Feed<TimelineItem>, Error> {
        Feed::timeline(self, Shows::Thread(self.id, root), LINES).await
    }

    /// Marks the replies of a thread up to `read` as read, on all devices.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection.
    pub async fn mark_thread_read(&self, root: Seq, read: Seq) -> Result<(), Error> {
        self.api().mark_thread_read(self.id, root, read).await
    }

    /// Marks all threads as read, like [`Conversation::mark_thread_read`].
    pub async fn mark_threads_read(&self) -> Result<(), Error> {
        self.api().mark_threads_read(self.id).await
    }

    /// Starts or stops following a thread. Replies notify only followers. The root's author follows
    /// without this call, and so do accounts that reply or are mentioned in the thread.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection, [`Error::Server`] if the server refuses.
    pub async fn follow_thread(&self, root: Seq, follow: bool) -> Result<(), Error> {
        self.api().follow_thread(self.id, root, follow).await
    }

    /// Asks the server whether this account follows a thread.
    pub async fn follows_thread(&self, root: Seq) -> Result<bool, Error> {
        self.api().follows_thread(self.id, root).await
    }

    /// Returns the timeline around `seq` as a feed, at first with about `items` items.
    /// [`Feed::older`] and [`Feed::newer`] load more.
    ///
    /// # Errors
    /// The errors of [`Conversation::message`].
    pub async fn timeline_at(&self, seq: Seq, items: usize) -> Result<Feed<TimelineItem>, Error> {
        Feed::timeline(self, Shows::TimelineAt(self.id, seq), items).await
    }

    /// Returns the timeline as a feed, with up to `items` items on each side of its first unread
    /// message, or else with its last ones. With `thread`, it returns up to 1,000 items of the
    /// thread of this root. [`Feed::older`] and [`Feed::newer`] load more.
    ///
    /// Without a connection, it begins at the oldest unread message on this device. A full feed
    /// keeps the place of the last [`Conversation::mark_seen`], and leaves out newer items.
    ///
    /// # Errors
    /// The errors of [`Conversation::timeline`] or [`Conversation::thread`].
    pub async fn unread_timeline(&self, thread: Option<Seq>, items: usize) -> Result<Feed<TimelineItem>, Error> {
        Feed::timeline(self, Shows::Unread(self.id, thread), items).await
    }

    /// Reports that the user sees the items `first..=last` of an open timeline, or of the thread
    /// with the root `thread`. They become read unless an unread message lies before them. Reading
    /// stops before a message that is not decrypted. Returns false if one up to `last` is left.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if `first` is after `last`. In a thread, [`Error::Timeout`] if
    /// there is no connection.
    pub async fn mark_seen(&self, first: Seq, last: Seq, thread: Option<Seq>) -> Result<bool, Error> {
        self.api().mark_seen(self.id, first, last, thread).await
    }

    /// Returns the seq of the first event at or after a time in milliseconds of the Unix epoch, or
    /// the head if there is none. With [`Conversation::timeline_at`], this is a jump to a date.
    ///
    /// # Errors
    /// [`Error::Timeout`] if there is no connection.
    pub async fn seq_at(&self, time_ms: u64) -> Result<Seq, Error> {
        self.api().seq_at(self.id, time_ms).await
    }

    /// Returns the item at `seq` with its last edit and its reactions, for a pin or a quote. `None`
    /// if the event is not an item, is not visible to this account, or has expired.
    ///
    /// # Errors
    /// Messages that the device does not have come from the server, and are not stored:
    /// [`Error::Timeout`] if there is no connection, [`Error::Server`] if the server refuses.
    pub async fn message(&self, seq: Seq) -> Result<Option<TimelineItem>, Error> {
        self.api().message(self.id, seq).await
    }
}
