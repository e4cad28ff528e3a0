//! A conversation that the app has open.

mod files;
mod threads;

use std::fmt;
use std::sync::{Arc, Weak};

use rove_client_core::api::Api;
use rove_client_core::client::{self as core, BackendView, Command, ItemChange, Shows};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::messages::timeline::{ItemId, TimelineItem};
use rove_client_core::outbox::Outcome;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::ErrorCode;
use tokio::sync::{oneshot, watch};

use super::unsent::Composing;
use super::{Client, Feed, Guard};
use crate::inner::Native;
use crate::{Error, GroupLink, Risk};
use rove_client_core::types::{ConnectionState, Person, Version};

/// A conversation that the app has open. Clones share the same conversation. The client keeps it up
/// to date while one exists.
#[derive(Clone)]
pub struct Conversation {
    pub(crate) client: Client,
    id: ConversationId,
    _open: Arc<Open>,
    updates: watch::Receiver<Version>,
}

impl fmt::Debug for Conversation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Conversation").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Releases the conversation on drop.
struct Open {
    client: Client,
    id: ConversationId,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.client.inner.submit(Command::Release(self.id));
    }
}

impl Conversation {
    pub(crate) fn open(client: Client, id: ConversationId) -> Self {
        client.inner.submit(Command::Open(id));
        let updates = client.inner.updates(id);
        Self { _open: Arc::new(Open { client: client.clone(), id }), client, id, updates }
    }

    pub(super) fn api(&self) -> &Api<Native> {
        self.client.api()
    }

    /// Returns the client that opened this conversation.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns a handle whose calls accept a risk, like [`Client::accepting`].
    #[must_use]
    pub fn accepting(&self, risk: impl Into<Option<Risk>>) -> Self {
        Self { client: self.client.accepting(risk), ..self.clone() }
    }

    /// Returns the id of the conversation.
    pub fn id(&self) -> ConversationId {
        self.id
    }

    /// Queues a text message. `@handle` in the text mentions that account, `@everyone` all members.
    ///
    /// When this returns, the message is in the outbox on disk. The client sends it as soon as
    /// there is a connection, in the order of the calls. If the future is dropped, the message may
    /// still be queued; the timeline shows whether it was.
    ///
    /// # Errors
    /// After an error, nothing was queued:
    ///
    /// - [`Error::Server`] with `Forbidden` if the user has blocked the other account, or has not
    ///   accepted the invitation to the group.
    /// - [`Error::OutboxFull`] if too many posts are queued.
    /// - [`Error::TooLong`] if the text is too long, [`Error::InvalidArgument`] if it is empty.
    /// - [`Error::Store`] if the store fails, [`Error::Closed`] if the client is closed.
    pub async fn post(&self, text: &str) -> Result<PostHandle, Error> {
        self.post_with(text, PostOptions::default()).await
    }

    /// Queues a text message like [`Conversation::post`], with options.
    ///
    /// # Errors
    /// The errors of [`Conversation::reply`].
    pub async fn post_with(&self, text: &str, options: PostOptions) -> Result<PostHandle, Error> {
        self.compose(Message::new(text, options)?).await
    }

    /// Queues a message after its look-ups, even if the future is dropped meanwhile. Later messages
    /// wait until then.
    pub(super) async fn compose(&self, message: Message) -> Result<PostHandle, Error> {
        let _composing = Composing::new(&self.client);
        let client = self.client.clone();
        let id = self.id;
        let turn = client.inner.turn(id).await;
        let compose = async move {
            let queued = queue(&client, client.api().compose(id, message).await);
            drop(turn);
            Ok(queued)
        };
        self.client.inner.run_to_completion(compose).await?.await
    }

    /// Queues a post after the earlier messages. Later ones wait until `command` is ready.
    async fn queue_in_turn(&self, command: impl Future<Output = Result<Command, Error>>) -> Result<PostHandle, Error> {
        let turn = self.client.inner.turn(self.id).await;
        let queued = queue(&self.client, command.await?);
        drop(turn);
        queued.await
    }

    /// Queues a reply to another message. See [`PostOptions::reply_to`].
    ///
    /// # Errors
    /// The errors of [`Conversation::post`] and [`Conversation::edit`].
    pub async fn reply(&self, to: impl Into<ItemId>, text: &str) -> Result<PostHandle, Error> {
        self.post_with(text, PostOptions { reply_to: Some(to.into()), ..PostOptions::default() }).await
    }

    /// Queues the text of another message in this conversation, marked as forwarded. The copy does
    /// not name the original author, and `@handle` in it mentions nobody. `formatted` is
    /// [`TimelineItem::formatted`] of the original.
    ///
    /// A plain conversation first compares the text with all encrypted messages on the device.
    /// [`Conversation::forward_files`] names the original instead, also one without files.
    ///
    /// # Errors
    /// The errors of [`Conversation::post`], and [`Error::NeedsConsent`] if an encrypted message
    /// has this text, unless the handle is [accepting](Conversation::accepting)
    /// [`Risk::Disclosure`].
    pub async fn forward(&self, text: &str, formatted: bool) -> Result<PostHandle, Error> {
        self.forward_text(text, formatted, None).await
    }

    /// Like [`Conversation::forward`], for the C API, whose callers may know about the original.
    #[doc(hidden)]
    pub async fn forward_text(
        &self,
        text: &str,
        formatted: bool,
        was_encrypted: Option<bool>,
    ) -> Result<PostHandle, Error> {
        self.queue_in_turn(self.api().forward_text(self.id, (text, formatted), was_encrypted, self.client.accept)).await
    }

    /// Replaces the text or the caption of an own message. If the message was not sent yet, it is
    /// sent with the new text. A formatted message stays formatted. The mentions follow the text:
    /// an account that the edit adds has an unread mention, unless it has read the message.
    /// The message keeps its data, which [`Conversation::edit_data`] replaces.
    ///
    /// If the message may have reached the server, the edit follows it. A refused message gets the
    /// text for [`Conversation::retry`].
    ///
    /// # Errors
    /// The errors of [`Conversation::post`], and:
    ///
    /// - [`Error::NotFound`] if the client has not returned this own message since it was opened.
    pub async fn edit(&self, item: impl Into<ItemId>, text: &str) -> Result<PostHandle, Error> {
        self.compose(self.api().edited(self.id, item.into(), text)?).await
    }

    /// Deletes an own message for all members. If it is not posted yet, it is
    /// [cancelled](Conversation::cancel), and the handle reports the outcome of the message.
    ///
    /// # Errors
    /// The errors of [`Conversation::edit`].
    pub async fn delete(&self, item: impl Into<ItemId>) -> Result<PostHandle, Error> {
        self.change(item.into(), ItemChange::Delete).await
    }

    /// Reacts to a message. An empty reaction removes this account's reactions.
    ///
    /// # Errors
    /// The errors of [`Conversation::edit`].
    pub async fn react(&self, item: impl Into<ItemId>, reaction: &str) -> Result<PostHandle, Error> {
        self.change(item.into(), ItemChange::React(reaction.to_owned())).await
    }

    /// Sends a refused message again. It becomes the newest message and gets a new id.
    ///
    /// # Errors
    /// The errors of [`Conversation::edit`], and [`Error::InvalidArgument`] if the message was not
    /// refused.
    pub async fn retry(&self, item: impl Into<ItemId>) -> Result<PostHandle, Error> {
        self.change(item.into(), ItemChange::Retry).await
    }

    async fn change(&self, item: ItemId, change: ItemChange) -> Result<PostHandle, Error> {
        queue(&self.client, Command::Change(self.id, item, change)).await
    }

    /// Returns the timeline of the conversation as a feed, with the oldest item first.
    ///
    /// It starts with the last `items` items in the store; [`Feed::older`] loads more. Own posts
    /// that are not in the log yet are at the end. Replies in threads are left out.
    pub async fn timeline(&self, items: usize) -> Result<Feed<TimelineItem>, Error> {
        Feed::timeline(self, Shows::Timeline(self.id), items).await
    }

    /// Returns the other members as a feed: how far they have received and read, and whether they
    /// are typing.
    pub fn people(&self) -> Feed<Person> {
        Feed::people(self)
    }

    /// Returns the seq up to which every event is in the store or known to be unavailable.
    pub fn cursor(&self) -> Seq {
        self.look(|conv| conv.row.held.cursor)
    }

    /// Returns the last seq of the log, as far as this device knows it.
    pub fn head(&self) -> Seq {
        self.look(|conv| conv.row.held.head)
    }

    /// Returns the seq up to which this account has read.
    pub fn read(&self) -> Seq {
        self.look(|conv| conv.row.read)
    }

    /// Returns a counter that increases with each update of the conversation: events, outbox
    /// states, receipts, typing.
    pub fn updates(&self) -> watch::Receiver<Version> {
        self.updates.clone()
    }

    /// Waits until the server has stored how far this account has read. There is no time limit.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn read_acknowledged(&self) -> Result<(), Error> {
        let inner = &self.client.inner;
        let mut updates = self.updates();
        loop {
            updates.borrow_and_update();
            inner.wait_connected().await?;
            if self.look(|conv| conv.read_confirmed >= conv.row.read) {
                return Ok(());
            }
            inner.submit(Command::AwaitRead(self.id));
            let mut connection = inner.connection.subscribe();
            tokio::select! {
                changed = updates.changed() => changed.map_err(|_| Error::Closed(ErrorCode::None))?,
                _ = connection.wait_for(|state| matches!(state, ConnectionState::Closed { .. })) => {}
            }
        }
    }

    /// Notifies the other members that the user is typing, or has stopped. Call it for every key
    /// press. Without a connection it has no effect.
    pub fn set_typing(&self, typing: bool) {
        self.client.inner.submit(Command::Typing(self.id, typing));
    }

    /// Explains to the user why the server has refused a message with this code.
    pub fn explain_refusal(&self, code: ErrorCode) -> String {
        self.client.inner.client().explain_refusal(self.id, code)
    }

    /// Returns an error with the wait, while a limit delays queued posts for more than a minute.
    pub fn post_limit(&self) -> Option<Error> {
        self.client.inner.client().post_limit(self.id)
    }

    /// Returns whether the messages of `author` are hidden here because of a block. Timelines hide
    /// them by themselves; [`Conversation::events_after`] does not.
    pub fn hides(&self, author: AccountId) -> bool {
        self.client.inner.client().hides(self.id, author)
    }

    /// Returns the number of posts in the outbox.
    pub fn queued(&self) -> usize {
        self.look(|conv| conv.outbox.queued())
    }

    pub(super) fn link_with(&self, secret: [u8; 16]) -> GroupLink {
        GroupLink { server: self.client.authority(), conversation: self.id, secret }
    }

    /// Reads the state of this conversation. The core has it while the conversation is open.
    pub(crate) fn look<T: Default>(&self, look: impl FnOnce(&core::Conversation) -> T) -> T {
        self.client.inner.client().conversation(self.id).map(look).unwrap_or_default()
    }
}

/// A post in the outbox.
#[derive(Debug)]
pub struct PostHandle {
    item: ItemId,
    outcome: oneshot::Receiver<Result<Outcome, Error>>,
    conversation: ConversationId,
    /// A handle must not keep its client open.
    client: Weak<Guard>,
}

impl PostHandle {
    /// Returns the id of the message in the timeline. A reaction to a posted message, or another
    /// change of it, has no item there.
    pub fn item(&self) -> ItemId {
        self.item
    }

    /// Waits until the server has accepted the post, and returns its position.
    ///
    /// # Errors
    /// - [`Error::Server`] with the reason if the server refuses the post. A refused message stays
    ///   in the timeline until it is retried or cancelled.
    /// - The errors of [`PostHandle::outcome`], after which the post stays in the outbox.
    pub async fn posted(self) -> Result<Seq, Error> {
        match self.explained_outcome().await? {
            (Outcome::Posted { seq, .. }, _) => Ok(seq),
            (Outcome::Refused(code), explanation) => {
                let why = explanation.unwrap_or_else(|| code.to_string());
                Err(Error::refused(code, format!("the post was refused: {why}")))
            }
        }
    }

    /// Waits for the final answer of the server, across any number of reconnects. Unlike
    /// [`PostHandle::posted`], it returns a refusal as a value.
    ///
    /// # Errors
    /// After an error the post stays in the outbox, so do not post it again:
    ///
    /// - [`Error::Closed`] if the client is closed first.
    /// - [`Error::Server`] with `RateLimited` and the wait, if a limit delays the post for more
    ///   than a minute.
    pub async fn outcome(self) -> Result<Outcome, Error> {
        self.outcome.await.unwrap_or(Err(Error::Closed(ErrorCode::None)))
    }

    /// Like [`PostHandle::outcome`], and explains a refusal with `Forbidden` to the user, such as
    /// one by the moderation of the app's backend. An edit, a deletion or a reaction has an
    /// explanation only if the backend is the cause.
    pub async fn explained_outcome(self) -> Result<(Outcome, Option<String>), Error> {
        let Self { item, outcome, conversation, client, .. } = self;
        let outcome = outcome.await.unwrap_or(Err(Error::Closed(ErrorCode::None)))?;
        let explanation = match (outcome, client.upgrade()) {
            (Outcome::Refused(ErrorCode::Forbidden), Some(client)) => {
                BackendView::of(&client.api.0.0.client()).explain_forbidden(conversation, item)
            }
            _ => None,
        };
        Ok((outcome, explanation))
    }
}

/// Gives the post to the core before this function returns. The future waits until the post is
/// stored.
fn queue(client: &Client, command: Command) -> impl Future<Output = Result<PostHandle, Error>> + Send + use<> {
    let (sender, outcome) = oneshot::channel();
    let conversation = match command {
        Command::Post(id, _) | Command::Change(id, ..) => id,
        _ => ConversationId::default(),
    };
    let queued = Api::<Native>::queued(client.inner.post(command, sender));
    let client = Arc::downgrade(&client.guard);
    async move { queued.await.map(|(item, _)| PostHandle { item, outcome, conversation, client }) }
}
