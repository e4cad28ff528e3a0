//! The outcomes of commands, and the effects of entries. Neither is on disk.
//!
//! Both travel in the results for [thin replicas](crate::thin). So variants and fields keep their
//! order, and a new variant needs a new apply version.

use bytes::Bytes;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PostNo, Seq};
use rove_protocol::registry::{ErrorCode, Role};
use serde::{Deserialize, Serialize};

use super::import::Imported;
use super::{Consent, Origin, PrivacyRow};
#[cfg(doc)]
use crate::apply_version::SECOND_RELEASE;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostedOutcome {
    pub post_no: PostNo,
    pub seq: Seq,
    pub message_id: MessageId,
    /// When the post was accepted, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// Whether the author's read position has moved to this post, because the author had read
    /// everything before it.
    pub read: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedOutcome {
    pub post_no: PostNo,
    pub code: ErrorCode,
    /// Whether the post number is used up. If so, the rejection is permanent.
    pub consumed: bool,
    /// The next number that is accepted from this writer. 1 if the writer belongs to another
    /// device: the client must then create a new writer.
    pub expected: PostNo,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationOutcome {
    Posted(PostedOutcome),
    Refused(RefusedOutcome),
    /// The post was sent with a lower fence than this one. Its number is still unused.
    Fenced(u64),
    /// The conversation that was created, found or changed.
    Conversation(ConversationId),
    Done,
    /// Nothing was changed.
    Failed(ErrorCode),
    Imported(Imported),
}

/// A result of applying an entry. Effects are in the order in which they happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// The outcome of a command.
    Answer {
        /// Never [`Origin::NONE`].
        origin: Origin,
        outcome: ConversationOutcome,
    },
    Event {
        conversation: ConversationId,
        seq: Seq,
        message_id: MessageId,
        /// The body of the `Event` frame, verbatim.
        body: Bytes,
        /// The two accounts of a direct conversation. Both are 0 in a group.
        peers: [AccountId; 2],
    },
    /// Members were added or removed, or have new roles. Follows the [`Effect::Event`] of this
    /// change.
    Members {
        conversation: ConversationId,
        /// The new roles. [`Role::None`] if the account is no longer a member.
        changes: Vec<(AccountId, Role)>,
    },
    /// Events of the conversation have lost their text. Copies in memory must not be sent any more.
    Erased {
        conversation: ConversationId,
    },
    /// A member's read position has advanced. The member has also received everything up to it.
    Read {
        conversation: ConversationId,
        account: AccountId,
        read: Seq,
        /// The message id of this change. 0 before apply version [`SECOND_RELEASE`].
        changed: MessageId,
    },
    /// The own state of an account in a conversation has changed, such as its preferences or an
    /// invitation.
    Own {
        conversation: ConversationId,
        account: AccountId,
        changed: MessageId,
        /// See [`MemberRow::hidden`](crate::conversation::MemberRow::hidden).
        hidden: Vec<(Seq, Seq)>,
    },
    /// The state that the members share has changed without an event.
    Shared {
        conversation: ConversationId,
        changed: MessageId,
    },
    /// The consent of the accounts of a direct conversation has changed.
    Consent {
        conversation: ConversationId,
        peers: [AccountId; 2],
        consent: Consent,
    },
    Privacy {
        account: AccountId,
        privacy: PrivacyRow,
    },
    /// A message or the group's picture holds these files, which the account has uploaded.
    FilesAttached {
        conversation: ConversationId,
        account: AccountId,
        files: Vec<FileRef>,
    },
    /// Nothing holds these files any more. They are to be deleted.
    FilesFreed {
        conversation: ConversationId,
        files: Vec<FileHash>,
    },
    /// The event table of a backend has a new row.
    EventListed {
        backend: AccountId,
    },
    /// An operator has erased old messages, and expects their disk space back soon.
    Purged,
}
