//! Finds the message of an earlier command in its conversation.

use rove_client::{Conversation, Delivery, Error, Feed, ItemId, Outcome, PostOptions, TimelineItem};

/// The newest items among which a repeated command looks for its message: the default of a page.
const RECENT: usize = 200;

/// The end of the timeline or thread that has the message.
pub(super) struct Timeline {
    feed: Feed<TimelineItem>,
    pub(super) items: Vec<TimelineItem>,
}

impl Timeline {
    pub(super) async fn open(conversation: &Conversation, options: PostOptions) -> Result<Self, Error> {
        let mut root = options.thread;
        if let (None, Some(ItemId::Event(seq))) = (root, options.reply_to) {
            // A reply to a message in a thread is in that thread, too.
            root = conversation.message(seq).await?.and_then(|answered| answered.thread);
        }
        let feed = match root {
            Some(root) => conversation.thread(root).await?,
            None => conversation.timeline(RECENT).await?,
        };
        let mut timeline = Self { feed, items: Vec::new() };
        // The first items are ready, if there are any.
        futures::FutureExt::now_or_never(timeline.changed()).transpose()?;
        Ok(timeline)
    }

    pub(super) async fn changed(&mut self) -> Result<(), Error> {
        for change in self.feed.next().await? {
            change.apply(&mut self.items);
        }
        Ok(())
    }

    pub(super) fn find(&self, id: ItemId) -> Option<&TimelineItem> {
        self.items.iter().rfind(|item| item.id == id)
    }

    /// Returns the outcome of a message, once it is in the log or refused.
    pub(super) fn outcome(&self, id: ItemId) -> Option<Outcome> {
        match *self.find(id)? {
            TimelineItem { delivery: Delivery::Refused(code), .. } => Some(Outcome::Refused(code)),
            TimelineItem { seq: Some(seq), message_id, time_ms, .. } if message_id.0 != 0 => {
                Some(Outcome::Posted { seq, message_id, time_ms })
            }
            _ => None,
        }
    }
}
