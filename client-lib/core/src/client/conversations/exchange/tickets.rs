//! Who has asked the server. Each answer comes back with the ticket of its question.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::Method;

use crate::client::CallId;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestTicket {
    /// A command, with its deadline.
    Call(CallId, u64),
    Names,
    Profiles,
    Watch,
    Delivered,
    Erasures,
    Preference(ConversationId),
    /// The number of members of an archived group.
    Size(ConversationId),
    /// A lost conversation that has queued posts.
    Create(ConversationId),
    /// The unknown handles of queued posts.
    Mentions(ConversationId),
    Encryption(Job),
}

impl RequestTicket {
    /// Returns whether the next session sends the request again. Otherwise its feature decides.
    pub(super) fn outlives_session(self) -> bool {
        matches!(self, Self::Call(..) | Self::Size(_) | Self::Create(_))
    }

    /// Returns whether the request is sent again after an overload. Otherwise its feature decides.
    pub(super) fn outlives_overload(self, method: Method) -> bool {
        match self {
            Self::Call(..) | Self::Profiles | Self::Delivered | Self::Size(_) | Self::Create(_) => true,
            // The parts of a commit are repeated together.
            Self::Encryption(_) => method != Method::Commit,
            // The limit of unknown handles can last for hours.
            Self::Mentions(_) => method != Method::FindAccounts,
            Self::Names | Self::Watch | Self::Erasures | Self::Preference(_) => false,
        }
    }
}

/// The numbered work of the encryption. An answer for work that has ended is ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Job {
    Keys(u64),
    Verifications(u64),
    Reading(ConversationId, u64),
    Sending(ConversationId, u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FetchTicket {
    /// The app scrolls back.
    Older(CallId),
    /// A message of an older page was edited, perhaps after the device's range.
    OlderEdits(CallId),
    /// The app jumps to messages that the device does not have.
    Jump(CallId),
    /// A large group has new events, which the server does not send by itself (D14).
    Pull,
    /// Events are missing, and it is unknown how many of them are unread messages.
    Count,
    /// Unread messages are missing, and their authors wait for a receipt.
    Deliver,
    /// A stored text was replaced, and the device lacks the edit.
    Edits,
    /// The list needs this event, and the inbox entry does not contain it.
    LastMessage(Seq),
    /// The cluster was restored from a backup, and the client compares its events with the log.
    Compare,
    /// A queued post answers or edits a message that the device does not have.
    Target,
    /// The session has a new address, and the newest events may have gone to the old one.
    Shortcut,
}
