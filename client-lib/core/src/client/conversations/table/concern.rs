//! The reasons to visit a conversation. The table has an index for each, so a connect or a pause
//! costs nothing for a conversation without news.

use rove_protocol::ids::Seq;

use super::Conversation;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Concern {
    /// It has a post in its outbox, a command that waits, or an unconfirmed read position.
    Sending,
    /// See [`Conversation::is_uncounted`].
    Uncounted,
    /// Other members may wait for a report of deliveries.
    Delivering,
    /// A report of deliveries has named it.
    Reported,
    Encrypted,
}

impl Concern {
    pub(super) const ALL: [Self; 5] =
        [Self::Sending, Self::Uncounted, Self::Delivering, Self::Reported, Self::Encrypted];

    /// Depends only on the conversation: the index changes only when that does.
    pub(super) fn applies(self, conv: &Conversation) -> bool {
        match self {
            Self::Sending => {
                conv.outbox.has_rows()
                    || !conv.calls.is_empty()
                    || !conv.is_settled()
                    || conv.read_arrived() < conv.row.read_sent
            }
            Self::Uncounted => conv.is_uncounted(),
            Self::Delivering => conv.row.held.head > conv.row.read && conv.members_with_receipts().is_some(),
            Self::Reported => conv.transit.reported > Seq(0),
            Self::Encrypted => conv.is_encrypted(),
        }
    }
}
