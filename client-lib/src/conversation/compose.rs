//! Turns a text into a post: finds the accounts that it mentions, and the message that it answers.

use std::time::Duration;

use rove_client_core::client::Command;
use rove_client_core::compose::{LOOK_UP_MS, Message, PostOptions};
use rove_client_core::outbox::Draft;
use rove_client_core::timeline::{ItemId, thread_of};
use rove_protocol::ids::{AccountId, Seq};
use tokio::time::timeout;

use super::{Conversation, PostHandle, queue};
use crate::Error;

const LOOK_UP: Duration = Duration::from_millis(LOOK_UP_MS);

impl Conversation {
    /// Queues a text message like [`Conversation::post`], with options.
    ///
    /// # Errors
    /// The errors of [`Conversation::reply`].
    pub async fn post_with(&self, text: &str, options: PostOptions) -> Result<PostHandle, Error> {
        let id = self.id;
        self.compose(Message::new(text, options)?, options, move |draft| options.command(id, draft)).await
    }

    /// Queues a message with the accounts that it mentions. If there is a connection, the client
    /// first looks up unknown accounts at the server. Later messages wait until then.
    pub(super) async fn compose(
        &self,
        message: Message,
        options: PostOptions,
        command: impl FnOnce(Draft) -> Command + Send + 'static,
    ) -> Result<PostHandle, Error> {
        let (this, inner) = (self.clone(), &self.client.inner);
        let turn = inner.turn(self.id).await;
        let unknown = inner.client().unknown_handles(&message);
        if unknown.is_empty() && options.reply_to.is_none() {
            let draft = inner.client().composed(self.id, message, None);
            let queued = queue(&self.client, command(draft));
            drop(turn);
            return queued.await;
        }
        let look_up = async move {
            let unknown: Vec<&str> = unknown.iter().map(String::as_str).collect();
            _ = timeout(LOOK_UP, this.client.find_accounts(&unknown)).await;
            let answered = this.author_and_thread(options.reply_to).await;
            let draft = this.client.inner.client().composed(this.id, message, answered);
            let queued = queue(&this.client, command(draft));
            drop(turn);
            queued.await
        };
        inner.run_to_completion(look_up).await
    }

    /// Looks up the message that a reply answers: in the feeds, in the store, then at the server.
    async fn author_and_thread(&self, item: Option<ItemId>) -> Option<(AccountId, Option<Seq>)> {
        let seq = self.client.inner.client().posted_seq(self.id, item?).ok()?;
        let shown = self.client.inner.client().author_and_thread(self.id, seq);
        if shown.is_some() {
            return shown;
        }
        let stored = self.events_after(Seq(seq.0.checked_sub(1)?), 1).await.ok()?;
        if let Some(stored) = stored.first().filter(|stored| stored.seq == seq) {
            return Some((stored.event.author, thread_of(&stored.event)));
        }
        timeout(LOOK_UP, self.message(seq)).await.ok()?.ok()?.map(|item| (item.author, item.thread))
    }
}
