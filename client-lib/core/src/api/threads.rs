//! The list of the threads that the account follows.

use bytes::Bytes;
use rove_protocol::limits;
use rove_protocol::message::{GetThreads, ThreadInfo};

use super::{Api, Shell};
use crate::error::Error;
use crate::messages::threads::FollowedThread;
use crate::messages::timeline::TimelineItem;

/// Threads whose messages are loaded at the same time. Each has two, and a fetch stream takes 8.
const AT_ONCE: usize = 4;

impl<S: Shell> Api<S> {
    /// Returns the followed threads with the newest replies, from all conversations.
    pub async fn followed_threads(&self, limit: usize) -> Result<Vec<FollowedThread>, Error> {
        let newest = self.newest_threads(limit.min(limits::LISTED_THREADS)).await?;
        let mut threads = Vec::with_capacity(newest.len());
        for some in newest.chunks(AT_ONCE) {
            let mut loading = Vec::new();
            for &ThreadInfo { conversation, root, last, .. } in some {
                // The inbox may not have arrived yet.
                self.find_conversation(conversation).await?;
                if self.is_encrypted(conversation) {
                    self.read_up_to(conversation, last).await;
                }
                loading
                    .push((self.message(conversation, root), (last != root).then(|| self.message(conversation, last))));
            }
            for (thread, (message, reply)) in some.iter().zip(loading) {
                let ThreadInfo { conversation, root, last_ms, unread, .. } = *thread;
                let message = self.named(message.await?).await;
                let last_reply = if let Some(reply) = reply { self.named(reply.await?).await } else { None };
                threads.push(FollowedThread { conversation, root, message, last_reply, last_ms, unread });
            }
        }
        Ok(threads)
    }

    /// Adds the name of an item's author, if the device did not have it yet.
    async fn named(&self, mut item: Option<TimelineItem>) -> Option<TimelineItem> {
        if let Some(item) = &mut item
            && item.author_name.is_empty()
        {
            item.author_name = self.name_of(item.author).await.unwrap_or_default();
        }
        item
    }

    /// Merges the newest threads of each part that the server searches.
    async fn newest_threads(&self, most: usize) -> Result<Vec<ThreadInfo>, Error> {
        let mut newest = Vec::<ThreadInfo>::new();
        let mut cursor = Bytes::new();
        let limit = u32::try_from(most.max(1)).unwrap_or(1);
        loop {
            let part = self.request(&GetThreads::new(limit, cursor)).await?;
            for thread in part.threads.iter() {
                newest.insert(newest.partition_point(|other| other.last_ms >= thread.last_ms), *thread);
            }
            newest.truncate(most);
            cursor = part.cursor;
            if cursor.is_empty() {
                return Ok(newest);
            }
        }
    }
}
