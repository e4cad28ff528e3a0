//! The event table of a backend: the events of all its conversations in a partition, in order.
//!
//! A row only points to its event, so erasure does not concern the table. Rows have consecutive
//! numbers, and only the oldest are removed. So a reader knows exactly whether it has missed one.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::registry::ErrorCode;

use super::{Transaction, failed};
use crate::command::event_table::{EventTableChange, Position};
use crate::command::{ConversationCommand, ConversationOutcome, Effect};
use crate::conversation::rows::Row as _;
use crate::conversation::{ReadError, keys, read};
use crate::store::StateRead;

pub use crate::conversation::rows::event_table::{EventPointerRow, EventTableRow};

/// How long a row stays. 7 days: a receiver may fail during the holidays.
pub const KEEP_MS: u64 = 7 * 24 * 3_600_000;
/// Rows expire in steps of 10 min. A reader that begins at the oldest row can get ahead meanwhile.
pub const TRIM_STEP_MS: u64 = 600_000;
/// Limit of the rows that one command removes. It delays posts by about a millisecond.
pub const TRIMMED_AT_ONCE: usize = 1_024;

impl<S: StateRead> Transaction<'_, S> {
    /// Adds a new event or a report to the table of its conversation's backend.
    pub(crate) fn list_event(&mut self, backend: AccountId, pointer: EventPointerRow) -> Result<(), ReadError> {
        let mut table = self.event_table(backend)?;
        table.last = Position { number: table.last.number + 1, id: pointer.id };
        let key = keys::event_pointer(self.rows.partition, backend, table.last.number);
        self.append_row(key, pointer.encode(self.row.apply_version));
        self.rows.event_tables.put(backend, table);
        self.effects.push(Effect::EventListed { backend });
        Ok(())
    }

    pub(crate) fn change_event_table(
        &mut self,
        backend: AccountId,
        change: EventTableChange,
    ) -> Result<ConversationOutcome, ReadError> {
        let partition = self.rows.partition;
        let mut table = self.event_table(backend)?;
        match change {
            EventTableChange::Trim { up_to } => {
                let number = up_to.min(table.trimmed.number + TRIMMED_AT_ONCE as u64);
                let row = self.appended_row(&keys::event_pointer(partition, backend, number))?;
                let Some(row) = row else { return Ok(ConversationOutcome::Done) };
                let id = EventPointerRow::decode(&row)?.id;
                if !has_expired(id, self.entry_ms) {
                    return Ok(failed(ErrorCode::Unavailable));
                }
                for old in table.trimmed.number + 1..=number {
                    self.delete_row(keys::event_pointer(partition, backend, old));
                }
                table.trimmed = Position { number, id };
            }
            EventTableChange::Settle(new) if new.settled.number > table.last.number => {
                return Ok(failed(ErrorCode::InvalidArgument));
            }
            // The command of a former leader may come late.
            EventTableChange::Settle(new) => {
                let old = table.webhook.take();
                let further =
                    old.filter(|old| old.settled.number > new.settled.number || old.restored_ms > new.restored_ms);
                table.webhook = further.or(Some(new));
            }
        }
        self.hash.row(&keys::event_table(partition, backend), &table.encode(self.row.apply_version));
        self.rows.event_tables.put(backend, table);
        Ok(ConversationOutcome::Done)
    }

    fn event_table(&mut self, backend: AccountId) -> Result<EventTableRow, ReadError> {
        Ok(self.rows.event_tables.get(self.store, self.rows.partition, backend)?.cloned().unwrap_or_default())
    }
}

fn has_expired(id: MessageId, now_ms: u64) -> bool {
    (id.millis() + KEEP_MS).next_multiple_of(TRIM_STEP_MS) <= now_ms
}

/// An event with its position in a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Listed {
    pub partition: PartitionId,
    pub position: Position,
    pub conversation: ConversationId,
    /// 0 for a report, whose number is the id of the position.
    pub seq: Seq,
}

/// Reads one table. The store must be a snapshot.
#[derive(Debug)]
pub struct EventTable<'a, S> {
    store: &'a S,
    partition: PartitionId,
    backend: AccountId,
    pub row: EventTableRow,
}

impl<'a, S: StateRead> EventTable<'a, S> {
    pub fn open(store: &'a S, partition: PartitionId, backend: AccountId) -> Result<Self, ReadError> {
        let row = read::row(store, &keys::event_table(partition, backend))?.unwrap_or_default();
        Ok(Self { store, partition, backend, row })
    }

    /// Returns at most `limit` events after the row `number`, which must not lie before the last
    /// trimmed one.
    pub fn after(&self, number: u64, limit: usize) -> Result<Vec<Listed>, ReadError> {
        let count = self.row.last.number.saturating_sub(number).min(limit as u64);
        if count == 0 {
            return Ok(Vec::new());
        }
        let partition = self.partition;
        let mut found = Vec::new();
        let key = |number| keys::event_pointer(partition, self.backend, number);
        let range = (key(number + 1), key(number + count + 1));
        read::all(self.store, range, &mut |_, EventPointerRow { id, conversation, seq }| {
            let position = Position { number: number + found.len() as u64 + 1, id };
            found.push(Listed { partition, position, conversation, seq });
            true
        })?;
        if found.len() as u64 == count { Ok(found) } else { Err(ReadError::Inconsistent("an event table lacks a row")) }
    }

    /// Returns whether a position is that of a row, or of the last trimmed one.
    pub fn has(&self, position: Position) -> Result<bool, ReadError> {
        if [self.row.last, self.row.trimmed].contains(&position) {
            return Ok(true);
        }
        let key = keys::event_pointer(self.partition, self.backend, position.number);
        Ok(read::row::<EventPointerRow>(self.store, &key)?.is_some_and(|row| row.id == position.id))
    }

    fn trim(&self, now_ms: u64) -> Result<Option<ConversationCommand>, ReadError> {
        let last_expired = |limit| {
            let oldest = self.after(self.row.trimmed.number, limit);
            oldest.map(|all| all.into_iter().rfind(|one| has_expired(one.position.id, now_ms)))
        };
        // Most of the time, one row shows that nothing is due.
        let last = if last_expired(1)?.is_some() { last_expired(TRIMMED_AT_ONCE)? } else { None };
        let change = last.map(|last| EventTableChange::Trim { up_to: last.position.number });
        Ok(change.map(|change| ConversationCommand::EventTable { backend: self.backend, change }))
    }
}

/// Returns the next command that removes expired rows of a partition. `now_ms` must be a time that
/// has surely come, and the store a snapshot.
pub fn trim_step(
    store: &impl StateRead,
    partition: PartitionId,
    now_ms: u64,
) -> Result<Option<ConversationCommand>, ReadError> {
    let mut tables = Vec::new();
    read::all(store, keys::event_tables(partition), &mut |key, row: EventTableRow| {
        tables.extend(keys::account_of_member(key).map(|backend| EventTable { store, partition, backend, row }));
        true
    })?;
    tables.iter().find_map(|table| table.trim(now_ms).transpose()).transpose()
}
