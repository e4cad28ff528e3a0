//! Calls for apps with a back end: custom data, user ids, signals, the policy and the badge.

use rove_client_core::client::Shows;
use rove_client_core::compose::Message;
use rove_protocol::ids::{AccountId, ConversationId};

use super::{Client, Conversation, Feed, PostHandle};
use crate::{Change, CustomData, Error, ItemId, Policy, PostOptions, Signal, TimelineItem, TotalUnread};

fn as_list<T>(item: Option<T>) -> Vec<Change<T>> {
    item.map(|item| Change::Reset(vec![item])).into_iter().collect()
}

impl Client {
    /// Returns the custom data of a message, in its newest version. Any member can write any data,
    /// so trust it only if its author [is a bot](Client::is_bot).
    ///
    /// The call reads only memory. It knows the items of open timelines and of the list, queued
    /// posts, and at least the last 1,000 messages with data from [`Conversation::items`] and
    /// [`Conversation::message`]. For a result of a search, load its message first.
    pub fn item_data(&self, conversation: ConversationId, item: &TimelineItem) -> Option<CustomData> {
        self.inner.client_listing(conversation).item_data(conversation, item)
    }

    /// Returns whether an account is a bot, such as the app's back end. It works offline, and is
    /// false until the device has loaded the profile once. Feeds then send the items again.
    pub fn is_bot(&self, account: AccountId) -> bool {
        self.inner.client_naming(account).is_bot(account)
    }

    /// Returns the id that the app's back end has for an account. The device knows it after
    /// [`Client::profile`], or when a feed has loaded the account's name.
    pub fn user_id(&self, account: AccountId) -> Option<String> {
        self.inner.client_naming(account).user_id(account)
    }

    /// Returns what the server lets its users do. `None` if the client has had no session since its
    /// start, and gets none within 3 s.
    pub async fn policy(&self) -> Option<Policy> {
        self.api().policy().await
    }

    /// Returns a feed with one item: what is unread in all conversations of
    /// [`Filter::All`](crate::Filter::All), however many there are.
    pub fn total_unread(&self) -> Feed<TotalUnread> {
        Feed::open(self, Shows::TotalUnread, self.inner.list.subscribe(), None, |core, id| as_list(core.new_total(id)))
    }
}

impl Conversation {
    /// Queues a message like [`Conversation::post_with`], with data for [`Client::item_data`]. The
    /// text is for notifications, lists, the search, and apps that do not know the type.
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

    /// Replaces the text and the data of an own message.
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

    /// Sets or removes the JSON of the group, which [`Settings::data`](crate::Settings::data)
    /// returns. It is never encrypted, and timelines show no item for the change.
    ///
    /// # Errors
    /// - [`Error::TooLong`] for more than 512 bytes.
    /// - [`Error::InvalidArgument`] for invalid JSON, and in a direct conversation.
    /// - [`Error::Server`] with `Forbidden` unless the account is an admin with the right to edit.
    pub async fn set_data(&self, json: Option<&str>) -> Result<(), Error> {
        self.api().set_data(self.id(), json).await
    }

    /// Sends JSON to the members who are online now. A signal may be lost, and is never stored,
    /// queued or encrypted. Returns false if there is no connection.
    ///
    /// # Errors
    /// - [`Error::TooLong`] for more than 1,000 bytes.
    /// - [`Error::InvalidArgument`] if the type or the JSON is invalid.
    /// - [`Error::Server`] with `Unsupported` if the server has signals off, with `Forbidden` if
    ///   the account may not post, and with `TooManyMembers` for more than 100 members.
    pub fn signal(&self, data_type: &str, json: &str) -> Result<bool, Error> {
        self.api().signal(self.id(), data_type, json)
    }

    /// Returns the signals of the other members from now on.
    pub fn signals(&self) -> Signals {
        let (shows, open) = (Shows::Signals(self.id()), Some(self.clone()));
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
