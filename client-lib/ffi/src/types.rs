//! Accounts, conversations and devices, as an app sees them.

use rove_client::registry::{ConversationKind as RustKind, NotifyLevel as RustLevel, PresenceStatus, Role as RustRole};
use rove_client::{AccountInfo, ids};

use crate::consent::Standing;
use crate::error::RoveError;
use crate::group::ConversationSettings;
use crate::items::TimelineItem;
use crate::profile::Status;
use crate::threads::UnreadMention;

/// Converts a number to the signed form that other languages have.
pub(crate) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Converts a number of the app. A negative one becomes 0.
pub(crate) fn count(number: i32) -> usize {
    usize::try_from(number).unwrap_or(0)
}

pub(crate) fn account_id(text: &str) -> Result<ids::AccountId, RoveError> {
    text.parse().map_err(|_| RoveError::invalid(format!("\"{text}\" is not the id of an account")))
}

pub(crate) fn account_ids(texts: &[String]) -> Result<Vec<ids::AccountId>, RoveError> {
    texts.iter().map(|text| account_id(text)).collect()
}

pub(crate) fn conversation_id(text: &str) -> Result<ids::ConversationId, RoveError> {
    text.parse().map_err(|_| RoveError::invalid(format!("\"{text}\" is not the id of a conversation")))
}

/// An account.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Account {
    pub id: String,
    /// The unique name with which the account logs in and others find it.
    pub handle: String,
    /// The name to show. It is the handle, unless the account has set a name. Empty until the
    /// server has sent it.
    pub name: String,
    /// True for an erased account. Its name is then "Deleted account".
    pub is_deleted: bool,
    /// The id of the avatar, which changes with it. `Client::avatar` returns the picture.
    pub avatar: Option<String>,
}

impl From<AccountInfo> for Account {
    fn from(info: AccountInfo) -> Self {
        Self {
            id: info.account.to_string(),
            name: info.shown_name().to_owned(),
            is_deleted: info.is_deleted(),
            avatar: info.avatar.map(|avatar| avatar.to_string()),
            handle: info.handle,
        }
    }
}

/// The type of a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum ConversationKind {
    /// A permanent conversation of two accounts.
    Direct,
    /// A conversation with members who can join and leave.
    Group,
    /// A type of a later version. It behaves like a group.
    Unknown,
}

impl From<RustKind> for ConversationKind {
    fn from(kind: RustKind) -> Self {
        match kind {
            RustKind::Direct => Self::Direct,
            RustKind::Group => Self::Group,
            _ => Self::Unknown,
        }
    }
}

/// The permissions of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Role {
    /// Not a member. In a change of members, it removes the account.
    None,
    /// May read.
    ReadOnly,
    /// May read and write.
    Member,
    /// May also add and remove members.
    Admin,
    /// May also appoint admins and owners.
    Owner,
    /// A role of a later version. It may read.
    Unknown,
}

impl From<RustRole> for Role {
    fn from(role: RustRole) -> Self {
        match role {
            RustRole::None => Self::None,
            RustRole::ReadOnly => Self::ReadOnly,
            RustRole::Member => Self::Member,
            RustRole::Admin => Self::Admin,
            RustRole::Owner => Self::Owner,
            _ => Self::Unknown,
        }
    }
}

impl TryFrom<Role> for RustRole {
    type Error = RoveError;

    fn try_from(role: Role) -> Result<Self, RoveError> {
        match role {
            Role::None => Ok(Self::None),
            Role::ReadOnly => Ok(Self::ReadOnly),
            Role::Member => Ok(Self::Member),
            Role::Admin => Ok(Self::Admin),
            Role::Owner => Ok(Self::Owner),
            Role::Unknown => Err(RoveError::invalid("an unknown role cannot be assigned")),
        }
    }
}

/// A member of a conversation, or a change of its members.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Member {
    /// The id of the account.
    pub account: String,
    pub role: Role,
}

impl From<(ids::AccountId, RustRole)> for Member {
    fn from((account, role): (ids::AccountId, RustRole)) -> Self {
        Self { account: account.to_string(), role: role.into() }
    }
}

/// Selects which messages of a conversation notify the account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum NotifyLevel {
    /// All messages in small conversations, and mentions in large ones.
    Default,
    /// Every message.
    All,
    /// Messages that mention the account.
    Mentions,
    /// No messages.
    Muted,
    /// A setting of a later version. It behaves like the default.
    Unknown,
}

impl From<RustLevel> for NotifyLevel {
    fn from(level: RustLevel) -> Self {
        match level {
            RustLevel::Default => Self::Default,
            RustLevel::All => Self::All,
            RustLevel::Mentions => Self::Mentions,
            RustLevel::Muted => Self::Muted,
            _ => Self::Unknown,
        }
    }
}

impl From<NotifyLevel> for RustLevel {
    fn from(level: NotifyLevel) -> Self {
        match level {
            NotifyLevel::All => Self::All,
            NotifyLevel::Mentions => Self::Mentions,
            NotifyLevel::Muted => Self::Muted,
            NotifyLevel::Default | NotifyLevel::Unknown => Self::Default,
        }
    }
}

/// An entry in the list of conversations.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct ConversationSummary {
    pub id: String,
    pub kind: ConversationKind,
    /// The role of this account in the conversation.
    pub role: Role,
    /// The title of a group, or the name of the other account.
    pub title: String,
    /// The other account of a direct conversation. A group has none.
    pub peer: Option<Account>,
    pub standing: Standing,
    /// The account that has sent the request or invitation, until this account accepts.
    pub asked_by: Option<Account>,
    /// The number of unread messages of other accounts.
    pub unread: i64,
    /// The length of `unread_mentions`.
    pub mentions: i64,
    /// The unread messages that mention this account, and one for each unread thread, oldest first.
    pub unread_mentions: Vec<UnreadMention>,
    /// The position up to which this account has read, see [`TimelineItem::position`].
    pub read: i64,
    /// Which messages notify this account.
    pub notify: NotifyLevel,
    /// The time when `notify` ends, in milliseconds of the Unix epoch.
    pub notify_until_ms: Option<i64>,
    /// The newest message or other item, if it is on this device.
    pub last: Option<TimelineItem>,
    /// The number of own messages that the server has not stored yet.
    pub queued: i32,
    /// The unsent text that `save_draft` saved last.
    pub draft: String,
    pub settings: ConversationSettings,
    /// The accounts that ask to join, oldest first. Only admins see them.
    pub asking: Vec<Account>,
    pub is_archived: bool,
    pub is_favourite: bool,
    pub is_marked_unread: bool,
    /// True for the account's notes, which cannot be left.
    pub is_notes: bool,
    /// The id of the group's picture, which changes with it. `Conversation::picture` returns it.
    pub picture: Option<String>,
}

impl From<rove_client::ConversationSummary> for ConversationSummary {
    fn from(summary: rove_client::ConversationSummary) -> Self {
        let picture = summary.picture().map(|picture| picture.file.sha256.to_string());
        let peer = summary.peer.map(Account::from);
        Self {
            id: summary.id.to_string(),
            kind: summary.kind.into(),
            role: summary.role.into(),
            title: peer.as_ref().map_or(summary.title, |peer| peer.name.clone()),
            peer,
            standing: summary.standing.into(),
            asked_by: summary.asked_by.map(Account::from),
            unread: signed(summary.unread),
            mentions: signed(summary.mentions),
            unread_mentions: summary.unread_mentions.into_iter().map(UnreadMention::from).collect(),
            read: signed(summary.read.0),
            notify: summary.notify.level.into(),
            notify_until_ms: summary.notify.until_ms.map(signed),
            last: summary.last.map(TimelineItem::from),
            queued: i32::try_from(summary.queued).unwrap_or(i32::MAX),
            draft: summary.draft,
            settings: ConversationSettings::new(&summary.settings, summary.member_count),
            asking: summary.asking.into_iter().map(Account::from).collect(),
            is_archived: summary.archived,
            is_favourite: summary.favourite,
            is_marked_unread: summary.marked_unread,
            is_notes: summary.is_notes,
            picture,
        }
    }
}

/// Selects conversations for a list. The first four leave out requests, and declined, blocked and
/// archived conversations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Filter {
    All,
    /// Conversations that have unread messages, or are marked as unread.
    Unread,
    /// Conversations of two accounts.
    Direct,
    Groups,
    /// Requests and invitations that wait for an answer.
    Requests,
    Declined,
    /// Also requests, and declined, blocked and archived conversations.
    AnyStanding,
    Archived,
    /// Also archived favourites.
    Favourites,
}

impl From<Filter> for rove_client::Filter {
    fn from(filter: Filter) -> Self {
        match filter {
            Filter::All => Self::All,
            Filter::Unread => Self::Unread,
            Filter::Direct => Self::Direct,
            Filter::Groups => Self::Groups,
            Filter::Requests => Self::Requests,
            Filter::Declined => Self::Declined,
            Filter::AnyStanding => Self::AnyStanding,
            Filter::Archived => Self::Archived,
            Filter::Favourites => Self::Favourites,
        }
    }
}

/// Another member of a conversation: how far it has received and read, and whether it is typing.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Person {
    /// The id of the account.
    pub account: String,
    /// The position up to which one of the account's devices has received the messages.
    pub delivered: i64,
    /// The position up to which the account has read.
    pub read: i64,
    pub is_typing: bool,
}

impl From<rove_client::Person> for Person {
    fn from(person: rove_client::Person) -> Self {
        Self {
            account: person.account.to_string(),
            delivered: signed(person.delivered.0),
            read: signed(person.read.0),
            is_typing: person.is_typing,
        }
    }
}

/// Whether an account is online.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Presence {
    /// The id of the account.
    pub account: String,
    pub is_online: bool,
    /// The time when the account was last online, in milliseconds of the Unix epoch. 0 if it is
    /// online or the time is unknown.
    pub last_seen_ms: i64,
    /// The status that the account has set, until it ends.
    pub status: Option<Status>,
}

impl From<(&ids::AccountId, &rove_client::PresenceInfo)> for Presence {
    fn from((account, info): (&ids::AccountId, &rove_client::PresenceInfo)) -> Self {
        Self {
            account: account.to_string(),
            is_online: info.status == PresenceStatus::Online,
            last_seen_ms: signed(info.last_seen_ms),
            status: info.profile_status.clone().map(Status::from),
        }
    }
}

/// One device of the account.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Device {
    pub id: String,
    /// The name of the device. May be empty.
    pub name: String,
    /// Whether it is the device of this client.
    pub is_this: bool,
}
