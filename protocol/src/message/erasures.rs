//! The journal of a conversation's erased texts, by which devices erase their copies.

use super::body;
use crate::ids::{ConversationId, MessageId, Seq};
use crate::limits;
use crate::registry::ErasureKind;
use crate::wire::{List, sealed_wire_struct};

sealed_wire_struct! {
    /// The value of [`LineExtension::Erasures`](crate::registry::LineExtension::Erasures).
    #[derive(Copy, Default)]
    pub struct JournalHead {
        /// No later erasure concerns the account.
        pub newest: MessageId,
        /// Each later erasure comes from an event that the account gets.
        pub unannounced: MessageId,
    }
}
body!(JournalHead);

sealed_wire_struct! {
    /// How far a device has followed a journal.
    #[derive(Copy)]
    pub struct JournalCursor {
        pub conversation: ConversationId,
        pub after: MessageId,
    }
}
body!(JournalCursor);

sealed_wire_struct! {
    /// The body of [`Method::GetErasures`](crate::registry::Method::GetErasures). The response is
    /// [`Erasures`].
    pub struct GetErasures {
        /// At most [`limits::JOURNALS`].
        pub cursors: List<JournalCursor>,
    }
}
body!(GetErasures, |get| get.cursors.len() <= limits::JOURNALS);

sealed_wire_struct! {
    /// One entry of a journal.
    #[derive(Copy)]
    pub struct Erasure {
        pub kind: ErasureKind,
        /// The message or the reaction.
        pub seq: Seq,
        /// After an edit, the message and its edits before this seq lose their texts. Otherwise 0.
        pub before: Seq,
    }
}
body!(Erasure);

sealed_wire_struct! {
    /// The next erasures of one conversation.
    pub struct JournalPage {
        pub conversation: ConversationId,
        /// The new cursor.
        pub until: MessageId,
        pub erasures: List<Erasure>,
    }
}
body!(JournalPage);

sealed_wire_struct! {
    /// The response to [`GetErasures`].
    pub struct Erasures {
        /// One page for each of the first cursors, as far as they fit.
        pub pages: List<JournalPage>,
    }
}
body!(Erasures, |all| all.pages.len() <= limits::JOURNALS);
