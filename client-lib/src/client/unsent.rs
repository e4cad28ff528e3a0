//! The posts and drafts that have not left the device yet.

use std::sync::Arc;
use std::time::Duration;

use rove_client_core::messages::drafts::{RefusedEdit, SavedDraft};
use rove_protocol::ids::ConversationId;

use super::Client;
use crate::inner::Inner;
use crate::{Delivery, Error, ItemId, Unsent};

/// How long a log-out waits for messages that are being prepared. 10 s: encrypting a long video.
const COMPOSE: Duration = Duration::from_secs(10);

/// Counts a message that the client prepares, while this exists: it encrypts its files, looks up
/// the message that it answers, or writes it to the store.
pub(super) struct Composing(Arc<Inner>);

impl Composing {
    pub(super) fn new(client: &Client) -> Self {
        client.inner.composing.send_modify(|count| *count += 1);
        Self(client.inner.clone())
    }
}

impl Drop for Composing {
    fn drop(&mut self) {
        self.0.composing.send_modify(|count| *count -= 1);
    }
}

impl Client {
    /// Returns the drafts of a conversation and of its threads, without the empty ones.
    pub fn drafts(&self, conversation: ConversationId) -> Vec<SavedDraft> {
        self.inner.client_listing(conversation).drafts(conversation)
    }

    /// Returns the edits that the server has refused, oldest first.
    pub fn refused_edits(&self, conversation: ConversationId) -> Vec<RefusedEdit> {
        self.inner.client_listing(conversation).refused_edits(conversation)
    }

    /// Also counts the messages that are being prepared.
    pub(super) fn count_unsent(&self) -> Unsent {
        // In this order, because a message is in the outbox before it is no longer counted here.
        let composing = *self.inner.composing.borrow();
        let mut unsent = self.inner.client_now().unsent();
        unsent.posts = unsent.posts.max(composing);
        unsent
    }

    /// Returns the ids of the posts that wait to be sent, in all conversations.
    pub fn queued_posts(&self) -> Vec<ItemId> {
        let core = self.inner.client_now();
        let posts = core.conversations().flat_map(|conv| conv.outbox.pending());
        posts
            .filter(|post| !matches!(post.delivery, Delivery::Refused(_)))
            .filter_map(|post| post.tag.map(ItemId::Post))
            .collect()
    }

    /// Waits for the messages that are being prepared. Returns how many are still not queued.
    pub(super) async fn finish_composing(&self) -> usize {
        let mut composing = self.inner.composing.subscribe();
        _ = tokio::time::timeout(COMPOSE, composing.wait_for(|count| *count == 0)).await;
        *composing.borrow()
    }

    pub(crate) fn is_composing(&self) -> bool {
        *self.inner.composing.borrow() > 0
    }

    /// Also waits for the messages that are being prepared.
    pub(super) async fn wait_until_sent(&self, timeout: Duration) -> Result<Unsent, Error> {
        let mut composing = self.inner.composing.subscribe();
        let send = async {
            loop {
                _ = composing.wait_for(|count| *count == 0).await;
                self.api().send_queued(u64::MAX).await?;
                if self.unsent().is_empty() {
                    return Ok::<(), Error>(());
                }
            }
        };
        tokio::time::timeout(timeout, send).await.unwrap_or(Ok(()))?;
        Ok(self.unsent())
    }
}
