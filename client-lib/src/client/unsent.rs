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

    /// Saves the draft of a conversation or a thread on this device, and returns the stored draft.
    /// An empty draft removes it.
    ///
    /// If several windows show the draft, pass the version that this one has seen last as `base`.
    /// The changes of the others then stay.
    ///
    /// # Errors
    /// - [`Error::TooLong`] if the drafts of the conversation would exceed 256 KiB.
    /// - [`Error::NotFound`] if the device does not know the conversation.
    /// - [`Error::InvalidArgument`] if `base` is of another thread, or `edit_text` has no `edit`.
    pub async fn update_draft(
        &self,
        conversation: ConversationId,
        draft: SavedDraft,
        base: Option<SavedDraft>,
    ) -> Result<SavedDraft, Error> {
        self.api().update_draft(conversation, draft, base).await
    }

    /// Returns the edits that the server has refused, oldest first.
    pub fn refused_edits(&self, conversation: ConversationId) -> Vec<RefusedEdit> {
        self.inner.client_listing(conversation).refused_edits(conversation)
    }

    /// Returns how many posts and files wait to be sent, in all conversations.
    pub fn unsent(&self) -> Unsent {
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

    /// Waits until all queued posts and their files are sent, at most for `timeout`, and returns
    /// what is left. Call it before a program ends or pauses. A paused client sends nothing.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn send_queued(&self, timeout: Duration) -> Result<Unsent, Error> {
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
