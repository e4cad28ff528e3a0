//! Erases the messages that are older than the cluster's retention period.
//!
//! The period is not stored with a message, so a new one applies to all of them. Each conversation
//! has a cursor, up to which its log is erased. It stops at the first event that is not old yet,
//! because a device erases all messages up to the seq that the journal names.

use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::registry::{ErrorCode, EventKind};

use super::Eraser;
use super::purge::is_due;
use crate::command::{ConversationCommand, ConversationOutcome};
use crate::conversation::rows::Erased;
use crate::conversation::state::{decoded, failed};
use crate::conversation::{ReadError, read};
use crate::store::StateRead;

/// Limit of the events that one command passes. It delays posts by a few milliseconds.
const PASSED_AT_ONCE: u64 = 128;
/// Limit of the conversations that one step looks at, with one read of an event each: about 20 ms.
const SEARCHED_AT_ONCE: usize = 1_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RetentionStep {
    /// Erases what the step has found.
    pub command: Option<ConversationCommand>,
    /// The conversation after which the next step begins, once the command is applied.
    pub after: Option<ConversationId>,
    pub is_last: bool,
}

/// Returns the next step to erase the messages of a partition from before `before_ms`. The first
/// one has no `after`.
pub fn retention_step(
    store: &impl StateRead,
    partition: PartitionId,
    before_ms: u64,
    after: Option<ConversationId>,
) -> Result<RetentionStep, ReadError> {
    let conversations = read::conversations_after(store, partition, after, SEARCHED_AT_ONCE)?;
    let mut step = RetentionStep { command: None, after, is_last: conversations.len() < SEARCHED_AT_ONCE };
    let mut ends = Vec::new();
    let mut room = PASSED_AT_ONCE;
    for (id, row) in conversations {
        let cursor = row.erased_until();
        let head = if row.is_deleted() { Seq(0) } else { row.head };
        let mut end = cursor;
        while end < head && room > 0 {
            let next = Seq(end.0 + 1);
            let event = read::event(store, partition, id, next)?;
            let prefix = event.map(|event| read::EventPrefix::of(&event.body)).transpose()?;
            if prefix.is_some_and(|prefix| prefix.time_ms >= before_ms) {
                break;
            }
            end = next;
            room -= 1;
        }
        if end > cursor {
            ends.push((id, end));
        }
        if room == 0 {
            step.is_last = false;
            break;
        }
        step.after = Some(id);
    }
    step.command = (!ends.is_empty()).then_some(ConversationCommand::EraseOld { before_ms, ends });
    Ok(step)
}

impl<S: StateRead> Eraser<'_, '_, S> {
    pub(crate) fn erase_old(
        &mut self,
        before_ms: u64,
        ends: &[(ConversationId, Seq)],
    ) -> Result<ConversationOutcome, ReadError> {
        if before_ms > self.tx.time_ms() {
            return Ok(failed(ErrorCode::Unavailable));
        }
        for (id, end) in ends.iter().copied() {
            self.erase_old_in(id, end, before_ms)?;
        }
        Ok(ConversationOutcome::Done)
    }

    fn erase_old_in(&mut self, id: ConversationId, end: Seq, before_ms: u64) -> Result<(), ReadError> {
        let Some(row) = self.tx.find_conversation(id)?.filter(|row| !row.is_deleted()) else { return Ok(()) };
        let end = end.min(row.head);
        let mut cursor = row.erased_until();
        let mut messages = Vec::new();
        while cursor < end {
            let seq = Seq(cursor.0 + 1);
            let event = self.tx.find_event(id, seq)?.map(|row| decoded(&row)).transpose()?;
            if event.as_ref().is_some_and(|event| event.time_ms >= before_ms) {
                break;
            }
            // An edit or a reaction goes with its message, however new it is.
            if let Some(event) = event
                && event.kind.relation() == EventRelation::Item
                && is_due(&event, before_ms, |_| Ok(None))?
            {
                self.purge_message(id, seq)?;
                self.erase_reactions(id, seq, None)?;
                messages.extend((event.kind == EventKind::Message).then_some(seq));
            }
            cursor = seq;
        }
        self.tx.change_conversation(id, |row| row.set_erased_until(cursor))?;
        let purged = messages.first().zip(messages.last()).map(|(first, last)| Erased::Purged(*first, *last));
        self.record(id, None, purged.into_iter().collect())
    }
}
