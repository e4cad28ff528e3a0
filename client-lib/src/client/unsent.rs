//! The posts that have not left the device yet.

use std::sync::Arc;
use std::time::Duration;

use super::Client;
use crate::inner::Inner;
use crate::{Error, Unsent};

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
    /// Returns how many posts and files wait to be sent, in all conversations.
    pub fn unsent(&self) -> Unsent {
        // In this order, because a message is in the outbox before it is no longer counted here.
        let composing = *self.inner.composing.borrow();
        let mut unsent = self.inner.client().unsent();
        unsent.posts = unsent.posts.max(composing);
        unsent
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
