//! Events: the entries of a conversation's log.

use bytes::Bytes;

use super::{body, message};
use crate::extension::Extensions;
use crate::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
use crate::kinds::EventRelation;
use crate::message::AccountRef;
use crate::registry::{ContentType, ConversationKind, EventKind, Role};
use crate::wire::{List, wire_struct};

wire_struct! {
    /// One entry of a conversation's log. It changes only when it loses its text.
    pub struct Event {
        pub seq: Seq,
        pub message_id: MessageId,
        /// The leader's clock, or the original time of an imported event, in milliseconds of the
        /// Unix epoch. Never decreases within a conversation.
        pub time_ms: u64,
        pub kind: EventKind,
        pub author: AccountId,
        /// 0 if a request or an import made the event.
        pub device: DeviceId,
        /// Zeros if a request made the event.
        pub writer: WriterId,
        /// 0 if a request made the event.
        pub post_no: PostNo,
        /// The event that this one replies to, edits, deletes or reacts to; 0 if none.
        pub refers_to: Seq,
        pub content_type: ContentType,
        /// The epoch of the end-to-end encryption; 0 if not encrypted.
        pub crypto_epoch: u64,
        pub mentions: List<AccountRef>,
        /// Opaque to the server.
        pub body: Bytes,
        /// Those of the post, unchanged.
        #[serde(skip)]
        pub extensions: Extensions,
    }
}
impl Event {
    /// Returns when a message or an edit disappears, in milliseconds of the Unix epoch.
    pub fn expires_ms(&self) -> Option<u64> {
        if !self.kind.expires() {
            return None;
        }
        let seconds = self.extensions.expires_s()?;
        Some(self.time_ms.saturating_add(seconds.saturating_mul(1_000)))
    }

    /// Returns the event without its text, as it stays in the log after a deletion. Its tag stays,
    /// so that a restored client does not post it again. Its thread and its expiry stay too. `None`
    /// if the event has no text to erase.
    #[must_use]
    pub fn erased(&self) -> Option<Self> {
        match self.kind.relation() {
            EventRelation::Item | EventRelation::Replaces if self.kind.is_posted() => self.stub(),
            EventRelation::Item | EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => None,
        }
    }

    /// Like [`Event::erased`], for an event of any kind.
    #[doc(hidden)]
    #[must_use]
    pub fn stub(&self) -> Option<Self> {
        (self.content_type != ContentType::Erased).then(|| Self {
            content_type: ContentType::Erased,
            crypto_epoch: 0,
            mentions: List::default(),
            body: Bytes::new(),
            extensions: Extensions::with_tag(self.extensions.tag())
                .with_thread(self.extensions.thread())
                .with_expiry(self.extensions.expires_s()),
            ..self.clone()
        })
    }
}
message!(Event);

wire_struct! {
    /// The body of [`EventKind::Created`].
    pub struct Created {
        pub kind: ConversationKind,
        pub title: String,
        /// The first members, including the creator.
        pub members: List<MemberChange>,
    }
}
body!(Created);

wire_struct! {
    pub struct MemberChange {
        pub account: AccountId,
        /// The new role; [`Role::None`] if the member left or was removed.
        pub role: Role,
    }
}
body!(MemberChange);

wire_struct! {
    /// The body of [`EventKind::MembersChanged`].
    pub struct MembersChanged {
        /// Each account at most once.
        pub changes: List<MemberChange>,
    }
}
body!(MembersChanged);

wire_struct! {
    /// The body of [`EventKind::SettingsChanged`].
    pub struct SettingsChanged {
        pub title: String,
    }
}
body!(SettingsChanged);
