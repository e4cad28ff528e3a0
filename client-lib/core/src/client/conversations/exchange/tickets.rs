//! The senders of requests. Each response comes back with the ticket of its request.

use rove_protocol::ids::ConversationId;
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
