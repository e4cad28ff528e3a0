//! The types that an app receives.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use rove_protocol::file::GroupPicture;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, Seq};
use rove_protocol::message::{self, AvatarId, Body as _, Event, Right, Settings, Status, UnreadMention};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, NotifyLevel, PresenceStatus, Role, Setting};
use rove_protocol::wire::Reader;

use crate::conversation::consent::Standing;
use crate::messages::timeline::TimelineItem;

/// Counts the changes of a value. If it is higher than before, the value has changed.
pub type Version = u64;

/// Separates a handle that the device refuses from the id of its account. No handle has it.
pub(crate) const NAMESAKE_MARK: char = '#';

/// Returns the handle that the server names for an account.
pub(crate) fn claimed_handle(handle: &str) -> &str {
    handle.split_once(NAMESAKE_MARK).map_or(handle, |(claimed, _)| claimed)
}

/// Returns whether a handle has the form that the server generates: `u` and 16 hex digits.
pub fn is_generated_handle(handle: &str) -> bool {
    let is_digit = |digit: u8| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
    let digits = claimed_handle(handle).strip_prefix('u');
    digits.is_some_and(|digits| digits.len() == 16 && digits.bytes().all(is_digit))
}

/// The transport of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Carrier {
    /// QUIC over UDP. In a browser, this is WebTransport.
    Quic,
    /// A WebSocket over TCP, for networks that block UDP.
    WebSocket,
}

impl fmt::Display for Carrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Quic => "QUIC",
            Self::WebSocket => "WebSocket",
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConnectionState {
    /// Waits before the next attempt.
    Disconnected {
        /// Why the last attempt or session ended.
        code: ErrorCode,
        /// When the next attempt begins, in milliseconds from the moment of this state.
        retry_in_ms: u64,
    },
    Connecting,
    /// A node has accepted the session.
    Connected {
        node: NodeId,
        /// The round trip at the beginning of this state.
        rtt: Duration,
        carrier: Carrier,
    },
    Paused,
    /// Permanently closed: by the app, or because the device was revoked or is unknown to the
    /// server.
    Closed {
        /// [`ErrorCode::None`] if the app closed the client.
        code: ErrorCode,
    },
}

/// The name of an account that the server has erased.
pub const DELETED_ACCOUNT: &str = "Deleted account";

/// The public names of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountInfo {
    pub account: AccountId,
    pub handle: String,
    /// The display name; may be empty. A backend's user without a name has its user id here.
    pub name: String,
    /// See [`avatar_path`](crate::files::avatar_path).
    pub avatar: Option<AvatarId>,
}

impl From<message::AccountInfo> for AccountInfo {
    fn from(message::AccountInfo { account, handle, name }: message::AccountInfo) -> Self {
        if handle.is_empty() { Self::deleted(account) } else { Self { account, handle, name, avatar: None } }
    }
}

impl AccountInfo {
    pub(crate) fn deleted(account: AccountId) -> Self {
        Self { account, handle: String::new(), name: DELETED_ACCOUNT.to_owned(), avatar: None }
    }

    /// Returns whether the server has erased the account. It then has the name [`DELETED_ACCOUNT`]
    /// and no handle. An account that is not loaded yet has neither.
    pub fn is_deleted(&self) -> bool {
        self.handle.is_empty() && !self.name.is_empty()
    }

    /// Gives a user without a name its user id as the name, so that no generated handle is shown.
    pub(crate) fn or_named(mut self, user_id: Option<&str>) -> Self {
        if self.name.is_empty() && is_generated_handle(&self.handle) {
            self.name.push_str(user_id.unwrap_or_default());
        }
        self
    }

    /// Returns the name, or the handle of an account without a name.
    pub fn shown_name(&self) -> &str {
        if self.name.is_empty() { &self.handle } else { &self.name }
    }
}

/// The names and the status of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    pub info: AccountInfo,
    /// `None` also if the account hides its presence from this one.
    pub status: Option<Status>,
    /// True if the operator has created the account for a program.
    pub is_bot: bool,
}

impl Profile {
    /// Returns the profiles in a response.
    pub fn all(profiles: message::Profiles) -> impl Iterator<Item = Self> {
        Self::with_user_ids(profiles).map(|(profile, _)| profile)
    }

    pub(crate) fn with_user_ids(profiles: message::Profiles) -> impl Iterator<Item = (Self, Option<String>)> {
        profiles.into_user_ids().map(|(message::Profile { account, handle, name, status }, extras, user_id)| {
            let info = AccountInfo { avatar: extras.avatar, ..message::AccountInfo { account, handle, name }.into() };
            (Self { info: info.or_named(user_id.as_deref()), status, is_bot: extras.is_bot }, user_id)
        })
    }
}

/// An entry of the conversation list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationSummary {
    pub id: ConversationId,
    pub kind: ConversationKind,
    /// This account's role; [`Role::None`] if it is no longer a member.
    pub role: Role,
    /// The title of a group; empty for a direct conversation.
    pub title: String,
    /// The other account of a direct conversation. Its handle is empty until the server has sent
    /// it.
    pub peer: Option<AccountInfo>,
    pub standing: Standing,
    /// The account that has sent the request or invitation, until the user accepts.
    pub asked_by: Option<AccountInfo>,
    /// The last known seq of the log.
    pub head: Seq,
    /// The last seq that this account has read, on any of its devices.
    pub read: Seq,
    /// The number of unread messages from other accounts. Membership changes, edits, reactions,
    /// replies in threads and this account's own messages do not count. Nor do deleted and expired
    /// messages, those of blocked accounts, and anything in a group that the account has left.
    pub unread: u64,
    /// The length of `unread_mentions`.
    pub mentions: u64,
    /// The newest unread messages that mention this account, and the first unread reply of each
    /// thread that it follows, ascending.
    pub unread_mentions: Vec<UnreadMention>,
    pub notify: NotifyPreference,
    pub last: Option<TimelineItem>,
    pub queued: usize,
    /// Text that the user has not sent yet. See `Conversation::save_draft`.
    pub draft: String,
    /// The topic, the rights, the pins, the join link, and how long messages are kept.
    pub settings: Settings,
    /// The number of members when this device last opened the conversation; 0 if it never has.
    pub member_count: u32,
    /// The accounts that ask to join, oldest first. Only admins see them.
    pub asking: Vec<AccountInfo>,
    pub archived: bool,
    pub favourite: bool,
    pub marked_unread: bool,
    /// True until the server has the three flags above as they were set on this device.
    pub flags_unsent: bool,
    /// True for the account's notes. See `Client::notes`.
    pub is_notes: bool,
}

impl ConversationSummary {
    /// Returns the picture of a group. [`file_path`](crate::files::file_path) finds it at seq 0.
    pub fn picture(&self) -> Option<GroupPicture> {
        GroupPicture::decode_body(self.settings.get(Setting::Picture)?.clone()).ok()
    }

    /// Returns whether the conversation is encrypted end to end.
    pub fn is_encrypted(&self) -> bool {
        self.settings.is_encrypted()
    }

    /// Returns the key that the app's backend has given to the conversation.
    pub fn key(&self) -> Option<&str> {
        self.settings.key()
    }

    /// Returns whether this account has a right. Use it to disable buttons: the server decides.
    pub fn can(&self, right: Right) -> bool {
        let is_excluded = matches!(self.standing, Standing::Blocked(_)) || (self.is_notes && right == Right::Add);
        !is_excluded && self.settings.allows(right, self.role, self.kind, self.member_count)
    }
}

/// Which messages of a conversation cause notifications. See `Client::set_notify`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NotifyPreference {
    pub level: NotifyLevel,
    /// When the level changes back to [`NotifyLevel::Default`], in milliseconds of the Unix epoch.
    pub until_ms: Option<u64>,
    /// True if it was set on this device and the server has not accepted it yet.
    pub unsent: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredEvent {
    pub seq: Seq,
    /// The encoded event: the same bytes for every reader.
    pub encoded: Bytes,
    pub event: Event,
}

impl StoredEvent {
    /// Returns whether this version knows all critical extensions of the event. If not, an app must
    /// not show its body (ROVE-2.5-5).
    pub fn is_understood(&self) -> bool {
        crate::messages::timeline::is_understood(&self.event)
    }

    /// Returns the body if it is text, or the caption of files.
    pub fn text(&self) -> Option<&str> {
        let mut text = &self.event.body[..];
        if self.event.content_type == ContentType::Files {
            // The caption is the first field.
            let mut reader = Reader::new(self.event.body.clone());
            let length = reader.length().ok()?;
            text = text.get(text.len() - reader.remaining()..)?.get(..length)?;
        }
        std::str::from_utf8(text).ok()
    }
}

/// Another member of a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Person {
    pub account: AccountId,
    /// The last seq that one of the member's devices has received.
    pub delivered: Seq,
    pub read: Seq,
    pub is_typing: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PresenceInfo {
    pub status: PresenceStatus,
    /// The status that the account has set, until it ends.
    pub profile_status: Option<Status>,
    /// When the account was last online, in milliseconds of the Unix epoch; 0 if unknown, or online
    /// now.
    pub last_seen_ms: u64,
}

/// The known presence of the watched accounts.
pub type PresenceMap = BTreeMap<AccountId, PresenceInfo>;

/// A conversation with one page of its members, as the server describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationDetails {
    pub id: ConversationId,
    pub kind: ConversationKind,
    pub title: String,
    /// The last seq of the log.
    pub head: Seq,
    pub member_count: u32,
    /// One page, ascending by account.
    pub members: Vec<(AccountId, Role)>,
}

/// The unread counts of all conversations of the main list, for a badge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TotalUnread {
    /// The sum of [`ConversationSummary::unread`].
    pub messages: u64,
    /// The sum of [`ConversationSummary::mentions`].
    pub mentions: u64,
    /// The conversations that have one of these, or are marked as unread.
    pub conversations: u64,
    /// The conversations with an unread message or mention that no mute silences.
    pub unmuted: u64,
    /// The requests and invitations that wait for an answer. The other counts leave them out.
    pub requests: u64,
}

/// The posts that wait on this device, in all conversations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unsent {
    /// Messages, edits, deletions and reactions that the server has not answered yet.
    pub posts: usize,
    /// The files of those posts whose upload is not complete.
    pub files: usize,
    /// The bytes that are left to upload.
    pub bytes: u64,
}

impl Unsent {
    /// Returns whether everything is sent.
    pub fn is_empty(&self) -> bool {
        self.posts == 0
    }
}

/// A part of everything that the server has about an account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExportPage {
    /// One JSON object in each line.
    pub lines: String,
    /// The argument for the next page. `None` if this is the last one.
    pub next: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceInfo {
    pub device: DeviceId,
    pub name: String,
}

/// A device of the account, with the facts that tell it from others of the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeviceDetails {
    pub device: DeviceId,
    pub name: String,
    /// When the device logged in, in milliseconds of the Unix epoch.
    pub created_ms: u64,
    /// Whether the server lists keys of the device for encrypted conversations, if it says so.
    pub has_keys: Option<bool>,
}

/// Counters for tests, benchmarks and support.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClientStats {
    /// Sessions after the first one.
    pub reconnects: u64,
    pub rtt: Duration,
    /// Events stored since the client was opened.
    pub events: u64,
    /// Events that arrived twice and were ignored.
    pub duplicates: u64,
    /// Posts acknowledged since the client was opened.
    pub posted: u64,
    /// How many times the socket was replaced under an open connection.
    pub rebinds: u64,
    /// Writers that were created because the store looked like a copy (decision "Writers").
    pub writers_minted: u64,
}
