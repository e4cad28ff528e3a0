//! The threads that an account follows.

use rove_protocol::ids::{ConversationId, Seq};

use crate::messages::timeline::TimelineItem;

/// A thread that the account follows.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct FollowedThread {
    /// The conversation of the thread.
    pub conversation: ConversationId,
    /// The seq of the message with which the thread begins.
    pub root: Seq,
    /// That message. `None` if it has expired, or the account may not see it.
    pub message: Option<TimelineItem>,
    /// The newest reply. `None` if there is none.
    pub last_reply: Option<TimelineItem>,
    /// The time of the newest reply, or else of the root, in milliseconds of the Unix epoch.
    pub last_ms: u64,
    /// The number of unread replies. The server counts up to 32.
    pub unread: u32,
}
