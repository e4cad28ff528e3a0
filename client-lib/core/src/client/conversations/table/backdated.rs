//! The place of imported conversations in a list. Their events have old times, but new ids.

use rove_protocol::ids::MessageId;
use rove_protocol::message::{Event, InboxLine, LineDetails};

use crate::storage::record::BackdatedHead;
use crate::storage::store::ConversationRow;

pub(super) fn listed(row: &mut ConversationRow, line: &InboxLine, details: &LineDetails) {
    if let Some(time_ms) = details.backdated_ms {
        row.record.backdated = Some(BackdatedHead { id: line.last_message_id, time_ms });
    }
}

/// Returns the id that the newest event would have got at its time. `last` tells the time if the
/// entry came from an older server, or to an older client.
pub(super) fn newest(row: &ConversationRow, last: Option<&Event>) -> MessageId {
    let stored = row.record.backdated.map(|head| (head.id, head.time_ms));
    let mut known = stored.into_iter().chain(last.map(|last| (last.message_id, last.time_ms)));
    let head = known.find(|(id, time_ms)| *id == row.last_message_id && InboxLine::is_backdated(*id, *time_ms));
    head.map_or(row.last_message_id, |(_, time_ms)| MessageId::at_or_after(time_ms))
}
