//! Settings, rights, pins, join links, flags and notes.

use std::sync::Arc;

use rove_client::{GroupLink, LinkOptions, SettingChange};

use crate::client::Client;
use crate::conversation::Conversation;
use crate::error::RoveError;
use crate::items::item_id;
use crate::runtime::run;
use crate::types::{ConversationSummary, Role, account_id, conversation_id, signed};

/// An action that a group can reserve for some roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Right {
    /// Send and edit messages.
    Post,
    /// Add members, and see the join link.
    Add,
    /// Change the title, the topic, the pins, and how long messages are kept.
    Edit,
    /// Notify all members with `@everyone`.
    MentionAll,
}

impl From<Right> for rove_client::Right {
    fn from(right: Right) -> Self {
        match right {
            Right::Post => Self::Post,
            Right::Add => Self::Add,
            Right::Edit => Self::Edit,
            Right::MentionAll => Self::MentionAll,
        }
    }
}

/// A mark that a user puts on a conversation. Other members do not see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Flag {
    /// Hides the conversation from the normal lists, until a newer message notifies.
    Archived,
    /// Puts the conversation at the top of all lists.
    Favourite,
    /// Shows the conversation as unread, until the next `mark_read`.
    MarkedUnread,
}

/// The conditions and the uses of a join link.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct LinkDetails {
    /// The end of the link, in milliseconds of the Unix epoch.
    pub until_ms: Option<i64>,
    pub max_uses: Option<i64>,
    pub used: i64,
    /// If true, an admin must approve each new member.
    pub approval: bool,
}

/// The settings that all members of a conversation share.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct ConversationSettings {
    pub topic: String,
    /// The positions of the pinned messages, oldest pin first.
    pub pins: Vec<i64>,
    /// The time after which new messages disappear.
    pub keep_seconds: Option<i64>,
    /// The lowest role with `Right::Post` in a group. The next fields are for the other rights.
    pub may_post: Role,
    pub may_add: Role,
    pub may_edit: Role,
    pub may_mention_all: Role,
    /// Only accounts with `Right::Add` see the link.
    pub link: Option<LinkDetails>,
}

impl ConversationSettings {
    pub(crate) fn new(settings: &rove_client::Settings, members: u32) -> Self {
        let lowest = |right: Right| settings.lowest_role(right.into(), members).into();
        Self {
            topic: settings.topic().to_owned(),
            pins: settings.pins().iter().map(|seq| signed(seq.0)).collect(),
            keep_seconds: settings.keep_s().map(signed),
            may_post: lowest(Right::Post),
            may_add: lowest(Right::Add),
            may_edit: lowest(Right::Edit),
            may_mention_all: lowest(Right::MentionAll),
            link: settings.link().map(|link| LinkDetails {
                until_ms: (link.until_ms > 0).then_some(signed(link.until_ms)),
                max_uses: (link.max_uses > 0).then_some(link.max_uses.into()),
                used: link.used.into(),
                approval: link.approval,
            }),
        }
    }
}

/// The result of using a join link.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Joined {
    /// The id of the group.
    pub conversation: String,
    pub title: String,
    /// If true, the account is not a member yet, and waits for the approval of an admin.
    pub asked: bool,
}

pub(crate) fn in_range<T: TryFrom<i64>>(number: Option<i64>) -> Result<Option<T>, RoveError> {
    number.map(T::try_from).transpose().map_err(|_| RoveError::invalid("a number is negative or too large"))
}

#[uniffi::export]
impl Client {
    /// Joins a group with its link, or asks its admins for approval. The error has the code
    /// `NotFound` if the link is wrong or revoked, and `Forbidden` if it has ended or is used up.
    pub async fn join(&self, link: String) -> Result<Joined, RoveError> {
        let (client, link) = (self.get()?, link.parse::<GroupLink>()?);
        let joined = run(async move { client.join(&link).await }).await?;
        Ok(Joined { conversation: joined.conversation.to_string(), title: joined.title, asked: joined.asked })
    }

    /// Opens the account's notes: a group without other members. The first call creates it.
    pub async fn notes(&self) -> Result<Arc<Conversation>, RoveError> {
        let client = self.get()?;
        let open = async move { client.open_conversation(client.notes().await?).await };
        Ok(Arc::new(Conversation::new(run(open).await?)))
    }

    /// Sets or removes a flag of a conversation, on all devices. Works without a connection.
    pub async fn set_flag(&self, conversation: String, flag: Flag, is_set: bool) -> Result<(), RoveError> {
        let (client, id) = (self.get()?, conversation_id(&conversation)?);
        let flag = match flag {
            Flag::Archived => rove_client::Flag::Archived,
            Flag::Favourite => rove_client::Flag::Favourite,
            Flag::MarkedUnread => rove_client::Flag::MarkedUnread,
        };
        run(async move { client.set_flag(id, flag, is_set).await }).await
    }
}

impl Conversation {
    async fn set(&self, change: SettingChange) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.change_settings(&[change]).await }).await
    }
}

#[uniffi::export]
impl Conversation {
    /// Returns the entry in the list of conversations, with the present settings.
    pub fn summary(&self) -> Result<Option<ConversationSummary>, RoveError> {
        Ok(self.slot.get()?.summary().map(ConversationSummary::from))
    }

    /// Returns whether this account has a right. Use it to disable buttons: the server decides.
    pub fn can(&self, right: Right) -> Result<bool, RoveError> {
        Ok(self.slot.get()?.can(right.into()))
    }

    /// Renames the group. Needs `Right::Edit`.
    pub async fn set_title(&self, title: String) -> Result<(), RoveError> {
        self.set(SettingChange::Title(title)).await
    }

    /// Sets the topic of the group, at most 512 bytes. Needs `Right::Edit`.
    pub async fn set_topic(&self, topic: String) -> Result<(), RoveError> {
        self.set(SettingChange::Topic(topic)).await
    }

    /// Sets the lowest role that has a right, or restores the default. Needs an admin.
    pub async fn set_right(&self, right: Right, lowest: Option<Role>) -> Result<(), RoveError> {
        self.set(SettingChange::Right(right.into(), lowest.map(TryInto::try_into).transpose()?)).await
    }

    /// Makes new messages disappear after this time. Without one, they stay. Needs `Right::Edit`.
    pub async fn set_keep(&self, seconds: Option<i64>) -> Result<(), RoveError> {
        self.set(SettingChange::Keep(in_range(seconds)?)).await
    }

    /// Pins a posted message for all members, up to 50 messages. Needs `Right::Edit`.
    pub async fn pin(&self, item: String) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.pin(item_id(&item)?).await }).await
    }

    /// Removes the pin of a message. Needs `Right::Edit`.
    pub async fn unpin(&self, item: String) -> Result<(), RoveError> {
        let conversation = self.slot.get()?;
        run(async move { conversation.unpin(item_id(&item)?).await }).await
    }

    /// Creates a join link, and returns it. An earlier link stops working. Needs an admin.
    /// `LinkDetails` describes the arguments.
    #[uniffi::method(default(until_ms = None, max_uses = None, approval = false))]
    pub async fn create_link(
        &self,
        until_ms: Option<i64>,
        max_uses: Option<i64>,
        approval: bool,
    ) -> Result<String, RoveError> {
        let conversation = self.slot.get()?;
        let options = LinkOptions { until_ms: in_range(until_ms)?, max_uses: in_range(max_uses)?, approval };
        run(async move { conversation.create_link(options).await.map(|link| link.to_string()) }).await
    }

    /// Returns the join link, if the group has one and this account has `Right::Add`.
    pub fn link(&self) -> Result<Option<String>, RoveError> {
        Ok(self.slot.get()?.link().map(|link| link.to_string()))
    }

    /// Revokes the join link. Members who joined with it stay. Needs an admin.
    pub async fn revoke_link(&self) -> Result<(), RoveError> {
        self.set(SettingChange::Link(None)).await
    }

    /// Makes an account a member that is in `asking` of the summary.
    pub async fn approve(&self, account: String) -> Result<(), RoveError> {
        let (conversation, account) = (self.slot.get()?, account_id(&account)?);
        run(async move { conversation.approve(account).await }).await
    }

    /// Declines the request of an account that is in `asking` of the summary.
    pub async fn decline(&self, account: String) -> Result<(), RoveError> {
        let (conversation, account) = (self.slot.get()?, account_id(&account)?);
        run(async move { conversation.decline(account).await }).await
    }

    /// Returns the ids of the members who have read a message, without its author and this account.
    /// Ask again when `people` changes. Groups with more than 100 members have no receipts.
    pub async fn read_by(&self, item: String) -> Result<Vec<String>, RoveError> {
        let conversation = self.slot.get()?;
        let readers = run(async move { conversation.read_by(item_id(&item)?).await }).await?;
        Ok(readers.iter().map(ToString::to_string).collect())
    }
}
