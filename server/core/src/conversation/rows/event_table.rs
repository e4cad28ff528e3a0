//! The rows of the event table of a backend.

use rove_protocol::ids::{ConversationId, MessageId, Seq};
use serde::{Deserialize, Serialize};

use crate::command::event_table::{Position, Progress};

/// The two ends of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventTableRow {
    /// The newest row that was removed.
    pub trimmed: Position,
    /// The newest row that was added.
    pub last: Position,
    /// `None` until a leader has served a webhook.
    pub webhook: Option<Progress>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventPointerRow {
    pub id: MessageId,
    pub conversation: ConversationId,
    /// 0 for a report, whose number is `id`.
    pub seq: Seq,
}
