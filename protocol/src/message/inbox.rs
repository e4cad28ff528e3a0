//! The inbox: one entry for each conversation that changed. A newer entry replaces the older one.

use bytes::Bytes;

use super::{Body, Message, body, message, within};
use crate::error::DecodeError;
use crate::extension::{Extension, Extensions};
use crate::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use crate::limits;
use crate::message::{Asking, Field, JournalHead, LineStanding, Notify, Settings};
use crate::registry::{ConversationKind, FrameType, LineExtension, Preference, Role};
use crate::wire::{List, Wire, wire_struct};

wire_struct! {
    /// An inbox cursor: the message id up to which a device has received all inbox entries of one
    /// partition (decision "Message ids").
    pub struct PartitionCursor {
        pub partition: PartitionId,
        pub message_id: MessageId,
    }
}
body!(PartitionCursor);

wire_struct! {
    /// Subscribes to the inbox. The server sends an entry for each conversation that changed after
    /// the inbox cursors, then one for each new change. Without them it begins with all
    /// conversations.
    pub struct InboxOpen {
        /// One for each partition that the client has seen.
        pub cursors: List<PartitionCursor>,
    }
}
message!(InboxOpen);

wire_struct! {
    /// An inbox entry: the newest state of one conversation for this account.
    pub struct InboxLine {
        pub conversation: ConversationId,
        /// The partition of the conversation. `last_message_id` counts for its inbox cursor.
        pub partition: PartitionId,
        pub kind: ConversationKind,
        /// The account's role; [`Role::None`] if it is no longer a member.
        pub role: Role,
        /// Empty in a direct conversation.
        pub title: String,
        /// The other account of a direct conversation; 0 in a group.
        pub peer: AccountId,
        pub head: Seq,
        /// The id of the event at `head`.
        pub last_message_id: MessageId,
        /// The last seq that the account has read on any of its devices.
        pub read: Seq,
        /// The body of the `Event` frame at `head`, if it has at most [`limits::INLINE_EVENT`]
        /// bytes.
        pub event: Option<Bytes>,
        /// See [`LineExtension`]. [`LineDetails`] decodes them.
        #[serde(skip)]
        pub extensions: Extensions,
    }
}

impl InboxLine {
    /// Returns whether an event with this id and time needs [`LineExtension::Backdated`].
    pub fn is_backdated(id: MessageId, time_ms: u64) -> bool {
        /// 1 min: a burst moves the ids ahead of the clock by only 1 ms for 1,024 events.
        const TOLERANCE_MS: u64 = 60_000;
        id.millis().saturating_sub(time_ms) > TOLERANCE_MS
    }
}

impl Body for InboxLine {
    fn check(&self) -> Result<(), DecodeError> {
        self.extensions.refuse_critical(&[])?;
        within(self.event.as_ref().is_none_or(|event| event.len() <= limits::INLINE_EVENT))
    }
}
impl Message for InboxLine {
    const TYPE: FrameType = FrameType::InboxLine;
}

wire_struct! {
    /// An unread message that mentions the account, or the first unread reply of a followed thread.
    pub struct UnreadMention {
        pub seq: Seq,
        /// The first message of the thread; 0 if none.
        pub thread: Seq,
        pub author: AccountId,
    }
}
body!(UnreadMention);

wire_struct! {
    /// [`LineExtension::Unread`]: the unread messages of a conversation.
    pub struct Unread {
        /// Counts messages of other accounts, but no deleted or hidden ones, and no replies in
        /// threads, edits, deletions, reactions or changes of members.
        pub messages: u64,
        /// The newest that mention the account, ascending, at most [`limits::UNREAD_MENTIONS`].
        pub mentions: List<UnreadMention>,
    }
}
body!(Unread, |unread| unread.mentions.len() <= limits::UNREAD_MENTIONS);

wire_struct! {
    /// [`LineExtension::LastMessage`]: the message to show if the newest event is not a message.
    pub struct LastMessage {
        pub seq: Seq,
        /// The body of its `Event` frame, if it has at most [`limits::INLINE_EVENT`] bytes.
        pub event: Option<Bytes>,
    }
}
body!(LastMessage, |last| last.event.as_ref().is_none_or(|event| event.len() <= limits::INLINE_EVENT));

wire_struct! {
    /// [`LineExtension::Preferences`]: the account's preferences for a conversation.
    pub struct Preferences {
        /// Ascending by id, each id once; see [`Preference`](crate::registry::Preference).
        pub preferences: List<Field>,
    }
}
body!(Preferences, |all| all.preferences.len() <= limits::PREFERENCES);

impl Preferences {
    /// Returns which messages notify, or `None` if the account has not chosen.
    pub fn notify(&self) -> Option<Notify> {
        let field = self.preferences.iter().find(|field| field.id == Preference::Notify.0)?;
        Notify::decode_body(field.value.clone()).ok()
    }
}

/// The decoded extensions of an inbox entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LineDetails {
    /// `None` if the server does not count unread messages.
    pub unread: Option<Unread>,
    /// `None` if the event at the head is a message.
    pub last_message: Option<LastMessage>,
    pub preferences: Option<Preferences>,
    /// `None` if all settings have their default.
    pub settings: Option<Settings>,
    /// `None` if nobody asks to join, or the account is not an admin.
    pub asking: Option<Asking>,
    /// The id of the last change of the account's own state, such as its read position.
    pub changed: Option<MessageId>,
    /// `None` if the account is simply a member, or has left.
    pub standing: Option<LineStanding>,
    /// The last edit of the last message. `None` if it is the event at the head.
    pub last_edit: Option<LastMessage>,
    /// `None` unless the account is a member of a group.
    pub member_count: Option<u32>,
    /// The end of the journal of erased texts. `None` if nothing was erased.
    pub journal: Option<JournalHead>,
    /// True if the group was deleted, or its backend has withdrawn it from the account.
    pub is_deleted: bool,
    /// The time of the event at the head, if it is much older than its id.
    pub backdated_ms: Option<u64>,
    /// The last change of members or settings after the last message.
    pub last_notice: Option<LastMessage>,
}

impl LineDetails {
    pub fn extensions(&self) -> Extensions {
        let one =
            |id: LineExtension, value: Option<Vec<u8>>| value.map(|value| Extension { id: id.0, value: value.into() });
        let changed = self.changed.map(|id| id.to_bytes().into());
        // Ascending ids.
        Extensions::ascending([
            one(LineExtension::Unread, self.unread.as_ref().map(Body::encode_body)),
            one(LineExtension::LastMessage, self.last_message.as_ref().map(Body::encode_body)),
            one(LineExtension::Preferences, self.preferences.as_ref().map(Body::encode_body)),
            one(LineExtension::Settings, self.settings.as_ref().map(Body::encode_body)),
            one(LineExtension::Asking, self.asking.as_ref().map(Body::encode_body)),
            one(LineExtension::Changed, changed),
            one(LineExtension::Standing, self.standing.as_ref().map(Body::encode_body)),
            one(LineExtension::LastEdit, self.last_edit.as_ref().map(Body::encode_body)),
            one(LineExtension::Members, self.member_count.map(|count| count.to_bytes().into())),
            one(LineExtension::Erasures, self.journal.as_ref().map(Body::encode_body)),
            one(LineExtension::Deleted, self.is_deleted.then(Vec::new)),
            one(LineExtension::Backdated, self.backdated_ms.map(|time_ms| time_ms.to_bytes().into())),
            one(LineExtension::LastNotice, self.last_notice.as_ref().map(Body::encode_body)),
        ])
    }

    /// Decodes the extensions. A value that does not decode becomes `None`.
    pub fn of(extensions: &Extensions) -> Self {
        fn body<T: Body>(extensions: &Extensions, id: LineExtension) -> Option<T> {
            T::decode_body(extensions.get(id.0)?.clone()).ok()
        }
        let changed = extensions.get(LineExtension::Changed.0).and_then(MessageId::from_bytes);
        Self {
            unread: body(extensions, LineExtension::Unread),
            last_message: body(extensions, LineExtension::LastMessage),
            preferences: body(extensions, LineExtension::Preferences),
            settings: body(extensions, LineExtension::Settings),
            asking: body(extensions, LineExtension::Asking),
            changed,
            standing: body(extensions, LineExtension::Standing),
            last_edit: body(extensions, LineExtension::LastEdit),
            member_count: extensions.get(LineExtension::Members.0).and_then(u32::from_bytes),
            journal: body(extensions, LineExtension::Erasures),
            is_deleted: extensions.get(LineExtension::Deleted.0).is_some(),
            backdated_ms: extensions.get(LineExtension::Backdated.0).and_then(u64::from_bytes),
            last_notice: body(extensions, LineExtension::LastNotice),
        }
    }
}

wire_struct! {
    /// All conversations that had changed when the inbox was opened have been sent.
    pub struct InboxSynced {
        /// Counts the inbox changes of this session. Heartbeats name it.
        pub version: u64,
    }
}
message!(InboxSynced);
