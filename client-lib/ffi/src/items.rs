//! The items of a timeline.

use rove_client::{Content, Delivery as RustDelivery, ItemId, SettingChange};

use crate::code::ErrorCode;
use crate::files::{MessageFile, Upload};
use crate::spans::TextSpan;
use crate::threads::Replies;
use crate::types::{Member, signed};

/// The type of an item.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum ItemKind {
    /// A message. The text is its newest version, or the caption of its files.
    Message,
    /// A deleted message.
    Deleted,
    /// A message of a blocked account in a group, without its text. Fold it, or leave it out.
    Blocked,
    /// The conversation was created with these members. The text is its title.
    Created,
    /// Members joined, left or got another role.
    MembersChanged,
    /// The group has a new title, which is the text.
    TitleChanged,
    /// Members got another role or left, and nobody joined.
    RolesChanged,
    /// Settings changed. The text describes it in English, without the author: "pinned a message".
    SettingsChanged,
    /// One or more messages that this account cannot see, such as those from before it joined.
    Missing,
    /// An item of a later version. Show a line that says so.
    Unknown,
}

/// The delivery state of an own message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Delivery {
    /// The message is stored on this device and waits for a connection.
    Queued,
    /// The message was sent, and the server has not answered yet.
    Sent,
    /// The server has stored the message. Messages of other accounts always have this state.
    Posted,
    /// The server refuses the message. [`TimelineItem::refused`] is the reason.
    Refused,
}

/// A reaction of an account to a message.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Reaction {
    /// The account's id.
    pub account: String,
    pub text: String,
}

/// One item of a timeline.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct TimelineItem {
    /// The permanent id of the item, from the moment it is queued. Use it as the key of a row on
    /// the screen, and to reply, edit, delete, react and mark as read.
    pub id: String,
    pub kind: ItemKind,
    /// The text of a message, or the text that the kind describes. Otherwise empty.
    pub text: String,
    /// The position in the conversation, to compare with the position up to which a member has
    /// read. Own messages have none until they are posted.
    pub position: Option<i64>,
    /// The time when the server accepted the item, in milliseconds of the Unix epoch. For an unsent
    /// message, the time when it was queued.
    pub time_ms: i64,
    /// The id of the author's account.
    pub author: String,
    /// The author's name, or the handle if the account has no name. Empty until the server has sent
    /// it; then the item changes.
    pub author_name: String,
    /// Whether this account is the author, on any device.
    pub is_mine: bool,
    /// The position of the message to which this one replies: the `position` of another item. To
    /// send a reply, use the `id` of an item instead, see `Conversation::send`.
    pub reply_to: Option<i64>,
    pub is_edited: bool,
    /// True for a forwarded message.
    pub is_forwarded: bool,
    pub reactions: Vec<Reaction>,
    /// The members that joined, left or got another role.
    pub members: Vec<Member>,
    /// How far an own message was sent.
    pub delivery: Delivery,
    /// The reason why the server refused the message.
    pub refused: Option<ErrorCode>,
    /// The text of a message to show: without marks, and with styles, links and mentions.
    pub spans: Vec<TextSpan>,
    /// True if marks count in the text, also after an edit.
    pub is_formatted: bool,
    /// True if another account mentions this one: by handle, by a reply or by `@everyone`.
    pub mentions_me: bool,
    /// True if a program has written the message. Bots must not answer it.
    pub is_automatic: bool,
    /// The time when the message disappears, in milliseconds of the Unix epoch.
    pub expires_ms: Option<i64>,
    /// The position of the root, if the message is a reply in a thread.
    pub thread: Option<i64>,
    /// The replies, if the message is the root of a thread.
    pub replies: Option<Replies>,
    /// The pictures and other files of a message.
    pub files: Vec<MessageFile>,
    /// The progress of an own message, while its files are uploaded.
    pub upload: Option<Upload>,
    /// A message for lists and quotes: its text, or English such as "Photo: our boat".
    pub summary: String,
    /// The id of the author's avatar, see `avatar` of an account.
    pub author_avatar: Option<String>,
}

fn content(content: Content) -> (ItemKind, String, Vec<Member>) {
    match content {
        Content::Text(text) => (ItemKind::Message, text, Vec::new()),
        Content::Deleted => (ItemKind::Deleted, String::new(), Vec::new()),
        Content::Blocked => (ItemKind::Blocked, String::new(), Vec::new()),
        Content::Created { title, members } => {
            (ItemKind::Created, title, members.into_iter().map(Member::from).collect())
        }
        Content::MembersChanged(members) => {
            (ItemKind::MembersChanged, String::new(), members.into_iter().map(Member::from).collect())
        }
        Content::TitleChanged(title) => (ItemKind::TitleChanged, title, Vec::new()),
        Content::RolesChanged(members) => {
            (ItemKind::RolesChanged, String::new(), members.into_iter().map(Member::from).collect())
        }
        Content::SettingsChanged(changes) => (ItemKind::SettingsChanged, SettingChange::describe(&changes), Vec::new()),
        Content::Unavailable { .. } => (ItemKind::Missing, String::new(), Vec::new()),
        Content::Other { .. } => (ItemKind::Unknown, String::new(), Vec::new()),
    }
}

impl From<rove_client::TimelineItem> for TimelineItem {
    fn from(item: rove_client::TimelineItem) -> Self {
        let summary = item.summary().unwrap_or_default();
        let (kind, text, members) = content(item.content);
        let (delivery, refused) = match item.delivery {
            RustDelivery::Queued => (Delivery::Queued, None),
            RustDelivery::Sent => (Delivery::Sent, None),
            RustDelivery::Posted => (Delivery::Posted, None),
            RustDelivery::Refused(code) => (Delivery::Refused, Some(code.into())),
        };
        let reactions = item.reactions.into_iter();
        Self {
            id: item.id.to_string(),
            kind,
            text,
            position: item.seq.map(|seq| signed(seq.0)),
            time_ms: signed(item.time_ms),
            author: item.author.to_string(),
            author_name: item.author_name,
            is_mine: item.mine,
            reply_to: Some(signed(item.refers_to.0)).filter(|position| *position > 0),
            is_edited: item.edited,
            is_forwarded: item.forwarded,
            reactions: reactions.map(|(account, text)| Reaction { account: account.to_string(), text }).collect(),
            members,
            delivery,
            refused,
            spans: item.spans.into_iter().map(TextSpan::from).collect(),
            is_formatted: item.formatted,
            mentions_me: item.mentions_me,
            is_automatic: item.automatic,
            expires_ms: item.expires_ms.map(signed),
            thread: item.thread.map(|root| signed(root.0)),
            replies: item.replies.map(Replies::from),
            files: item.files.into_iter().map(MessageFile::from).collect(),
            upload: item.upload.map(|upload| Upload { sent: signed(upload.sent), total: signed(upload.total) }),
            summary,
            author_avatar: item.author_avatar.map(|avatar| avatar.to_string()),
        }
    }
}

pub(crate) fn item_id(text: &str) -> Result<ItemId, rove_client::Error> {
    text.parse()
}
