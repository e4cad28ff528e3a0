//! The place of imported conversations in a list. Their events have old times, but new ids.

use rove_protocol::ids::MessageId;
use rove_protocol::message::{Event, InboxLine};
use rove_protocol::registry::Setting;
use rove_protocol::wire::{Reader, Wire as _};

use crate::storage::store::ConversationRow;

/// A setting that only the store has: the id and the time of the last backdated head.
pub(super) const HEAD: Setting = Setting(u32::MAX - 31);

pub(super) fn listed(row: &mut ConversationRow, line: &InboxLine) {
    if let Some(time_ms) = line.backdated_ms() {
        let mut field = HEAD.to_default();
        field.value = [line.last_message_id.to_bytes(), time_ms.to_bytes()].concat().into();
        row.settings.set(field);
    }
}

fn stored(row: &ConversationRow) -> Option<(MessageId, u64)> {
    let mut reader = Reader::new(row.settings.get(HEAD)?.clone());
    Some((MessageId::take(&mut reader).ok()?, u64::take(&mut reader).ok()?))
}

/// Returns the id that the newest event would have got at its time. `last` tells the time if the
/// entry came from an older server, or to an older client.
pub(super) fn newest(row: &ConversationRow, last: Option<&Event>) -> MessageId {
    let mut known = stored(row).into_iter().chain(last.map(|last| (last.message_id, last.time_ms)));
    let head = known.find(|(id, time_ms)| *id == row.last_message_id && InboxLine::is_backdated(*id, *time_ms));
    head.map_or(row.last_message_id, |(_, time_ms)| MessageId::at_or_after(time_ms))
}
