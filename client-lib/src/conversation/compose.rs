//! Turns a text into a post: finds the accounts that it mentions, and the message that it answers.

use std::time::Duration;

use rove_client_core::client::{Command, ItemChange};
use rove_client_core::format::{SpanKind, spans};
use rove_client_core::mention;
use rove_client_core::outbox::{Draft, Pending};
use rove_client_core::timeline::{ItemId, thread_of};
use rove_client_core::types::ConnectionState;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::{ConversationKind, EventKind, PostExtension};
use tokio::time::timeout;

use super::{Conversation, PostHandle, not_empty, queue};
use crate::Error;

/// Time-out for finding the accounts that a message mentions, because the message waits. 1 s is
/// several round trips.
const LOOK_UP: Duration = Duration::from_secs(1);

/// The options of [`Conversation::post_with`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PostOptions {
    /// The message to answer. In a group, the reply mentions its author. If that message is a reply
    /// in a thread, the new one goes into the same thread.
    pub reply_to: Option<ItemId>,
    /// If true, a reply does not mention the author that it answers.
    pub quiet_reply: bool,
    /// The root of the thread that gets the message.
    pub thread: Option<Seq>,
    /// If true, marks such as `**bold**` count. Set it for typed text, and not for pasted text.
    pub formatted: bool,
    /// Marks the message as written by a program, so that bots do not answer it.
    pub automatic: bool,
    /// The message disappears after this many seconds, or earlier by a setting of the conversation.
    pub expires_s: Option<u32>,
}

impl Conversation {
    /// Queues a text message like [`Conversation::post`], with options.
    ///
    /// # Errors
    /// The errors of [`Conversation::reply`].
    pub async fn post_with(&self, text: &str, options: PostOptions) -> Result<PostHandle, Error> {
        if options.expires_s == Some(0) {
            return Err(Error::InvalidArgument("a disappearing message must stay for at least 1 s".to_owned()));
        }
        let id = self.id;
        self.compose(text, options, move |draft| match options.reply_to {
            None => Command::Post(id, draft),
            Some(to) => Command::Change(id, to, ItemChange::Reply(draft)),
        })
        .await
    }

    pub(super) fn is_queued_with_format(&self, item: ItemId) -> bool {
        let is_it =
            |post: &Pending<'_>| post.tag.map(ItemId::Post) == Some(item) && post.draft.extensions.is_formatted();
        self.look(|conv| conv.outbox.pending().iter().any(is_it))
    }

    /// Queues a text with the accounts that it mentions. If there is a connection, the client first
    /// looks up unknown accounts at the server. Later messages wait until then.
    pub(super) async fn compose(
        &self,
        text: &str,
        options: PostOptions,
        command: impl FnOnce(Draft) -> Command + Send + 'static,
    ) -> Result<PostHandle, Error> {
        let spans = spans(text, options.formatted);
        let extensions = Extensions::default()
            .with_thread(options.thread)
            .with_format(options.formatted)
            .with_flag(PostExtension::Everyone, spans.iter().any(|span| span.kind == SpanKind::Everyone))
            .with_flag(PostExtension::Automatic, options.automatic)
            .with_expiry(options.expires_s.map(u64::from));
        // Clients that do not know threads show a reply to the root.
        let refers_to = options.thread.unwrap_or_default();
        let mut draft = Draft { extensions, ..Draft::text(EventKind::Message, refers_to, not_empty(text)?) };
        let handles = mention::handles(&spans);
        let (this, inner) = (self.clone(), &self.client.inner);
        let turn = inner.turn(self.id).await;
        let is_connected = matches!(*inner.connection.borrow(), ConnectionState::Connected { .. });
        let unknown = if is_connected { self.client.unknown(&handles) } else { Vec::new() };
        if unknown.is_empty() && options.reply_to.is_none() {
            let queued = queue(&self.client, command(Draft { mentions: self.client.known(&handles), ..draft }));
            drop(turn);
            return queued.await;
        }
        let look_up = async move {
            let unknown: Vec<&str> = unknown.iter().map(String::as_str).collect();
            // Accounts that are not found in time are not mentioned: a delayed message would be
            // worse.
            _ = timeout(LOOK_UP, this.client.find_accounts(&unknown)).await;
            draft.mentions = this.client.known(&handles);
            if let Some((author, thread)) = this.author_and_thread(options.reply_to).await {
                draft.extensions = draft.extensions.with_thread(options.thread.or(thread));
                let is_group = this.look(|conv| conv.row.kind != ConversationKind::Direct);
                let fits = draft.mentions.len() < limits::MENTIONS && !draft.mentions.contains(&author);
                if is_group && fits && !options.quiet_reply && author != this.client.account() {
                    draft.mentions.push(author);
                }
            }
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
