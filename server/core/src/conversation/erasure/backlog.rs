//! Sweeps a partition once for the texts that apply versions without a journal have left.
//!
//! The raise to [`WITH_BACKLOG_SWEEP`] writes a row with the position of the sweep. The row is a
//! part of the state, so a new leader and a restored backup continue there. [`backlog_step`]
//! searches the log outside of apply, and only names events. Apply decides what they erase.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, PartitionId, Seq};

use super::Eraser;
use super::erase_account::STEP_BYTES;
use crate::apply_version::WITH_BACKLOG_SWEEP;
use crate::command::{BacklogStep, ConversationOutcome};
use crate::conversation::rows::BacklogRow;
use crate::conversation::rows::event::EventRow;
use crate::conversation::state::STEP_MEMBERS;
use crate::conversation::{ReadError, keys, read};
use crate::store::StateRead;

/// The work after which a step ends, in small rows. It delays posts by a few milliseconds.
const STEP_WORK: usize = 512;
/// Limit of the entries in a row of the journal, which must fit into a response.
const JOURNAL_ROW_ENTRIES: usize = 512;

/// The state of a partition's sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backlog {
    /// The apply version is still too low.
    Waiting,
    /// The next step begins after this event.
    Sweeping(Option<(ConversationId, Seq)>),
    Done,
}

/// Reads no history, so a thin replica answers by itself.
pub fn backlog(store: &impl StateRead, partition: PartitionId) -> Result<Backlog, ReadError> {
    if read::partition(store, partition)?.is_none_or(|row| row.apply_version < WITH_BACKLOG_SWEEP) {
        return Ok(Backlog::Waiting);
    }
    let row: Option<BacklogRow> = read::row(store, &keys::backlog(partition))?;
    Ok(row.map_or(Backlog::Done, |row| Backlog::Sweeping(row.after)))
}

/// Returns the step that begins after an event.
pub fn backlog_step(
    store: &impl StateRead,
    partition: PartitionId,
    after: Option<(ConversationId, Seq)>,
) -> Result<BacklogStep, ReadError> {
    let mut step = BacklogStep { after, changes: Vec::new(), last: None };
    let mut bytes = 0;
    let mut visit = |key: &[u8], value: &[u8]| -> Result<bool, ReadError> {
        let position = keys::event_of(key).ok_or(ReadError::Inconsistent("an event's key is too short"))?;
        let row = EventRow::read(Bytes::copy_from_slice(value))?;
        if read::EventPrefix::of(&row.body())?.kind.belongs_to_message() {
            step.changes.push(position);
        }
        bytes += value.len();
        if bytes >= STEP_BYTES || step.changes.len() >= STEP_WORK {
            step.last = Some(position);
        }
        Ok(step.last.is_none())
    };
    let (from, to) = keys::events(partition, after);
    let mut has_room = Ok(true);
    store.scan(&from, &to, false, &mut |key, value| {
        has_room = visit(key, value);
        has_room == Ok(true)
    })?;
    has_room.map(|_| step)
}

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Begins the sweep, if it is due after a raise from the apply version `before`.
    pub(crate) fn open_backlog(&mut self, before: u16) {
        if before < WITH_BACKLOG_SWEEP && self.tx.version() >= WITH_BACKLOG_SWEEP && self.tx.has_used_ids() {
            self.tx.set_row(keys::backlog(self.tx.partition()), Some(&BacklogRow::default()));
        }
    }

    pub(crate) fn sweep_backlog(&mut self, step: &BacklogStep) -> Result<ConversationOutcome, ReadError> {
        let key = keys::backlog(self.tx.partition());
        if self.tx.uncached(&key)? == Some(BacklogRow { after: step.after }) {
            let after = self.complete_changes(&step.changes)?.or(step.last);
            self.tx.set_row(key, after.is_some().then_some(&BacklogRow { after }));
        }
        Ok(ConversationOutcome::Done)
    }

    /// Returns the last completed change if the work is too much for one step.
    fn complete_changes(
        &mut self,
        changes: &[(ConversationId, Seq)],
    ) -> Result<Option<(ConversationId, Seq)>, ReadError> {
        let mut work = 0;
        for changes in changes.chunk_by(|one, next| one.0 == next.0) {
            let id = changes[0].0;
            let Some(row) = self.tx.find_conversation(id)?.filter(|row| !row.is_deleted()) else { continue };
            let members = (row.member_count as usize).min(STEP_MEMBERS);
            let mut erased = Vec::new();
            let mut last = None;
            for &(_, seq) in changes {
                work += self.complete_change(id, seq, &mut erased)?;
                last = Some((id, seq));
                if work >= STEP_WORK {
                    break;
                }
            }
            for entries in erased.chunks(JOURNAL_ROW_ENTRIES) {
                self.record(id, None, entries.to_vec())?;
                work += members;
            }
            if work >= STEP_WORK {
                return Ok(last);
            }
        }
        Ok(None)
    }
}
