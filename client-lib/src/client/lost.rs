//! The encrypted messages that the server has lost, for example in a restore from a backup.

use rove_protocol::ids::ConversationId;

use super::{Client, Conversation};
use crate::{Error, ItemId, TimelineItem};

impl Client {
    /// Returns the number of [lost messages](Conversation::lost_messages) of a conversation. When
    /// it changes, feeds report the conversation's summary again.
    pub fn lost_count(&self, id: ConversationId) -> usize {
        self.inner.client_listing(id).lost_count(id)
    }
}

impl Conversation {
    /// Returns the encrypted messages that the server has lost and this device keeps, newest first.
    /// A page begins after `skip` of them, and has at most `limit` and 1,000.
    ///
    /// They are not in the timeline, and have no seq, reactions or thread. Their files have names,
    /// but cannot be downloaded. A message goes when it expires, when its author's account is
    /// erased, or when its author sends it again within a week.
    pub fn lost_messages(&self, skip: usize, limit: usize) -> Vec<TimelineItem> {
        self.api().lost_messages(self.id(), skip, limit)
    }

    /// Deletes a lost message from this device, or with `None` all those of the conversation.
    ///
    /// # Errors
    /// [`Error::Store`] if the store fails.
    pub async fn remove_lost(&self, item: Option<ItemId>) -> Result<(), Error> {
        self.api().remove_lost(self.id(), item).await
    }
}
