//! Threads, and jumps to old and to unread messages.

use rove_client_core::client::Shows;
use rove_client_core::feed::timeline::LINES;
use rove_protocol::ids::Seq;

use super::Conversation;
use crate::{Error, Feed, TimelineItem};

impl Conversation {
    /// Returns a thread as a feed: the root, its replies, then own queued replies. It starts with
    /// the newest 1,000 items. Every message of the timeline can be a root.
    ///
    /// # Errors
    /// The errors of [`Conversation::message`].
    pub async fn thread(&self, root: Seq) -> Result<Feed<TimelineItem>, Error> {
        Feed::timeline(self, Shows::Thread(self.id, root), LINES).await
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
}
