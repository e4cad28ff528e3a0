//! Message requests, invitations, blocks, reports and privacy settings.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{self, EventRef, LineStanding};
use rove_protocol::registry::{self, ReportReason};

use crate::error::Error;

/// The relation of the account to a conversation. It is the same on all its devices.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Standing {
    /// The account takes part, or has left.
    #[default]
    Normal,
    /// This other account asks for a direct conversation, or invites to a group.
    Request(AccountId),
    /// The request or invitation of this other account was declined. It can still be accepted.
    Declined(AccountId),
    /// The other account of the direct conversation is blocked.
    Blocked(AccountId),
    /// The account has used a join link, and waits for the approval of an admin.
    Asked,
}

impl Standing {
    /// Converts the extension of an inbox entry. An unknown value counts as absent.
    pub fn from_line(line: LineStanding) -> Self {
        match line.standing {
            registry::Standing::Invited => Self::Request(line.by),
            // Without an account, the group has withdrawn an invitation or refused a request.
            registry::Standing::Declined if line.by != AccountId(0) => Self::Declined(line.by),
            registry::Standing::Blocked => Self::Blocked(line.by),
            registry::Standing::Asked => Self::Asked,
            _ => Self::Normal,
        }
    }

    pub fn to_line(self) -> Option<LineStanding> {
        let (standing, by) = match self {
            Self::Normal => return None,
            Self::Request(by) => (registry::Standing::Invited, by),
            Self::Declined(by) => (registry::Standing::Declined, by),
            Self::Blocked(by) => (registry::Standing::Blocked, by),
            Self::Asked => (registry::Standing::Asked, AccountId(0)),
        };
        Some(LineStanding { standing, by })
    }

    /// Returns the account that has asked, if the user can still accept.
    pub fn asked_by(self) -> Option<AccountId> {
        match self {
            Self::Request(by) | Self::Declined(by) => Some(by),
            Self::Normal | Self::Blocked(_) | Self::Asked => None,
        }
    }

    /// Returns whether the conversation is hidden unless the user looks for it.
    pub fn is_unwanted(self) -> bool {
        matches!(self, Self::Declined(_) | Self::Blocked(_))
    }
}

/// A complaint about an account, for the operators of the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Where the account was seen.
    pub conversation: ConversationId,
    pub account: AccountId,
    /// The evidence: at most 20 messages with 64 KiB in all. The operators get copies.
    pub messages: Vec<Seq>,
    pub reason: ReportReason,
    /// At most 1,000 bytes; may be empty.
    pub comment: String,
}

impl TryFrom<Report> for message::Report {
    type Error = Error;

    fn try_from(Report { conversation, account, messages, reason, comment }: Report) -> Result<Self, Error> {
        if messages.len() > limits::REPORTED_EVENTS {
            return Err(Error::InvalidArgument(format!("a report has at most {} messages", limits::REPORTED_EVENTS)));
        }
        if comment.len() > limits::REPORT_COMMENT {
            return Err(Error::TooLong { what: "the comment", limit: limits::REPORT_COMMENT });
        }
        let events = messages.into_iter().map(|seq| EventRef { seq }).collect();
        Ok(Self { conversation, account, events, reason, comment })
    }
}
