//! Calls for apps with a backend: custom data, user ids, keys, verdicts, streamed messages,
//! signals and the badge.

use rove_client_core::client::{BackendView, Command, Shows, streamed_changes};
use rove_client_core::compose::Message;
use rove_protocol::ids::{AccountId, ConversationId};

use super::{Client, Conversation, Feed, PostHandle};
use crate::{AccountInfo, Change, CustomData, Error, ItemId, PostOptions, Signal, StreamedMessage, TotalUnread};

fn as_list<T>(item: Option<T>) -> Vec<Change<T>> {
    item.map(|item| Change::Reset(vec![item])).into_iter().collect()
}

impl Client {
    /// Returns whether an account is a bot, such as the author of a signal. It works offline, and
    /// is false until the device has loaded the profile once.
    pub fn is_bot(&self, account: AccountId) -> bool {
        self.inner.client_naming(account).is_bot(account)
    }

    /// Returns the id that the app's backend has for an account. The device knows it after
    /// [`Client::profile`], or when a feed has loaded the account's name.
    pub fn user_id(&self, account: AccountId) -> Option<String> {
        self.inner.client_naming(account).user_id(account)
    }

    /// Returns the user id or the handle of an account. If a user id is the handle of another known
    /// account, they are `"carol"` and `carol#1234`. [`Client::create_direct`] accepts all forms.
    pub fn typed_name(&self, account: &AccountInfo) -> String {
        BackendView::of(&self.inner.client_naming(account.account)).typed_name(account)
    }

    /// Returns the text that mentions an account: `@` and its handle, or the id of a backend's
    /// user. An id that is not like a handle is in quotes: `@"anna@example.org"`.
    pub fn mention_of(&self, account: &AccountInfo) -> String {
        BackendView::of(&self.inner.client_naming(account.account)).mention_of(account)
    }

    /// Opens the conversation to which the app's backend has given a key. Works offline if the
    /// conversation is on this device.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if there is none, or this account was never a member.
    pub async fn conversation_by_key(&self, key: &str) -> Result<Conversation, Error> {
        self.inner.loaded().await?;
        self.open_conversation(self.api().conversation_by_key(key).await?).await
    }

    /// Returns the reason, if the moderation of the app's backend has refused this post. The reason
    /// may be empty. The code of such a refusal is `Forbidden`.
    pub fn moderation_reason(&self, conversation: ConversationId, item: impl Into<ItemId>) -> Option<String> {
        BackendView::of(&self.inner.client_listing(conversation)).moderation_reason(conversation, item.into())
    }

    /// Explains the refusal of a post, if the cause is the backend's moderation, or that it
    /// preserves the conversation. [`Conversation::explain_refusal`] explains the others.
    pub fn explain_backend_refusal(&self, conversation: ConversationId, item: impl Into<ItemId>) -> Option<String> {
        BackendView::of(&self.inner.client_listing(conversation)).explain_backend_refusal(conversation, item.into())
    }

    /// Returns a feed with one item: what is unread in all conversations of
    /// [`Filter::All`](crate::Filter::All), however many there are.
    pub fn total_unread(&self) -> Feed<TotalUnread> {
        Feed::open(self, Shows::TotalUnread, self.inner.list.subscribe(), None, |core, id| as_list(core.new_total(id)))
    }
}

impl Conversation {
    /// Queues a message like [`Conversation::post_with`], with [data](crate::TimelineItem::data).
    /// The text is for notifications, lists, the search, and apps that do not know the type.
    ///
    /// # Errors
    /// The errors of [`Conversation::reply`], and:
    ///
    /// - [`Error::InvalidArgument`] if the type or the JSON is invalid.
    /// - [`Error::TooLong`] for more than 4,096 bytes of JSON. In an encrypted conversation, also
    ///   if text and data together exceed the limit of a text.
    pub async fn post_data(
        &self,
        text: &str,
        data: Option<&CustomData>,
        options: PostOptions,
    ) -> Result<PostHandle, Error> {
        self.compose(Message::new(text, options)?.with_data(data)?).await
    }

    /// Replaces the text and the data of an own message. `None` removes the data.
    ///
    /// # Errors
    /// The errors of [`Conversation::edit`] and [`Conversation::post_data`].
    pub async fn edit_data(
        &self,
        item: impl Into<ItemId>,
        text: &str,
        data: Option<&CustomData>,
    ) -> Result<PostHandle, Error> {
        self.compose(self.api().edited(self.id(), item.into(), text)?.with_data(data)?).await
    }

    /// Returns a feed of the messages that the app's backend is still writing, oldest first. Show
    /// them after the timeline. A message leaves this feed when the timeline gets its item.
    pub fn streamed_messages(&self) -> Feed<StreamedMessage> {
        let command = |feed| Command::WatchStreamed(feed, self.id());
        Feed::open_with(self.client(), command, self.updates(), Some(self.clone()), streamed_changes)
    }

    /// Returns the signals of the other members from now on.
    pub fn signals(&self) -> Signals {
        let shows = Shows::Signals(self.id());
        let open = Some(self.clone());
        Signals(Feed::open(self.client(), shows, self.updates(), open, |core, id| as_list(core.next_signal(id))))
    }
}

/// The signals of a conversation. If more than 200 wait for the app, the oldest are dropped.
///
/// Each signal is returned once, to one of the clones.
#[derive(Debug, Clone)]
pub struct Signals(Feed<Signal>);

impl Signals {
    /// Waits for the next signal. Dropping the future loses none.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed.
    pub async fn next(&mut self) -> Result<Signal, Error> {
        loop {
            if let Some(Change::Reset(mut one)) = self.0.next().await?.pop()
                && let Some(signal) = one.pop()
            {
                return Ok(signal);
            }
        }
    }
}
