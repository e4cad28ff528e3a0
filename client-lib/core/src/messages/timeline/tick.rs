//! The tick of an own message.

use rove_protocol::ids::Seq;

use super::{Content, Delivery, TimelineItem};

/// How far an own message has come. Members who joined after the message do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Tick {
    /// The server has not confirmed the message yet.
    Sending,
    /// The server has stored the message.
    Stored,
    /// All other members have received the message.
    Delivered,
    /// All other members have read the message.
    Read,
}

impl Tick {
    /// Returns the tick of an own message that is not refused. `posted` knows those in the log.
    pub(crate) fn of(item: &TimelineItem, posted: impl FnOnce(Seq) -> Option<Self>) -> Option<Self> {
        if !item.mine || !matches!(item.content, Content::Text(_) | Content::Deleted) {
            return None;
        }
        match item.delivery {
            Delivery::Queued | Delivery::Sent => Some(Self::Sending),
            Delivery::Posted => Some(item.seq.and_then(posted).unwrap_or(Self::Stored)),
            Delivery::Refused(_) => None,
        }
    }
}
