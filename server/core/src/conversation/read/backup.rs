//! Reads whole tables of a partition, for backups.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, Seq};

use super::{EventPrefix, all};
use crate::command::Gate;
use crate::conversation::rows::event::EventRow;
use crate::conversation::rows::{GateRow, Recorded, Row as _, WriterPageRow};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

/// The bytes of an event's row that contain its [`EventPrefix`]: six numbers and a version.
const PREFIX_BYTES: usize = 64;

/// The time at which a row was added, for the rows that make a state grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Age {
    Event {
        conversation: ConversationId,
        seq: Seq,
        id: MessageId,
    },
    /// The row was added together with this event.
    Like {
        conversation: ConversationId,
        seq: Seq,
    },
    Unknown,
}

/// Returns ranges that together have all keys of a partition. The first has the events.
pub(crate) fn events_first(partition: PartitionId) -> [(Vec<u8>, Vec<u8>); 3] {
    let (first, end) = keys::partition_range(partition);
    let (from, to) = keys::events(partition, None);
    [(from.clone(), to.clone()), (first, from), (to, end)]
}

/// Returns the age of a row. It is unknown if the row does not decode: a backup keeps it anyway.
pub(crate) fn age(key: &[u8], value: &[u8]) -> Age {
    let event = || {
        let conversation = keys::conversation_of_event(key)?;
        let row = EventRow::read(Bytes::copy_from_slice(&value[..value.len().min(PREFIX_BYTES)])).ok()?;
        let EventPrefix { seq, message_id, .. } = EventPrefix::of(&row.body()).ok()?;
        Some(Age::Event { conversation, seq, id: message_id })
    };
    let page = || {
        let conversation = keys::conversation_of_writer_page(key)?;
        WriterPageRow::decode(value).ok()?.outcomes.iter().rev().find_map(|post| match post.recorded {
            Recorded::Posted(seq) => Some(Age::Like { conversation, seq }),
            Recorded::Refused(_) => None,
        })
    };
    event().or_else(page).unwrap_or(Age::Unknown)
}

/// Visits the newest gate about each device, account and check, with its number.
pub(crate) fn gates(
    store: &impl StateRead,
    partition: PartitionId,
    visit: &mut dyn FnMut(u64, Gate),
) -> Result<(), ReadError> {
    all(store, keys::gates(partition), &mut |key, GateRow { number, shut }| {
        match (keys::subject_of_gate(key), shut) {
            (Some((keys::GATE_DEVICE, id)), true) => visit(number, Gate::DeviceRevoked(DeviceId(id))),
            (Some((keys::GATE_ACCOUNT, id)), true) => visit(number, Gate::AccountSuspended(AccountId(id))),
            (Some((keys::GATE_ACCOUNT, id)), false) => visit(number, Gate::AccountRestored(AccountId(id))),
            (Some((keys::GATE_CHECK, id)), is_on) => visit(number, Gate::Check { backend: AccountId(id), is_on }),
            _ => {}
        }
        true
    })
}
