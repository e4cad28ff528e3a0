//! Erases what has expired, and continues postponed erasures.

use rove_protocol::ids::ConversationId;
use rove_protocol::kinds::EventRelation;
use rove_protocol::registry::{ErrorCode, EventKind};

use super::Eraser;
use crate::command::{ConversationOutcome, Expiry};
use crate::conversation::ReadError;
use crate::conversation::encryption::Commits;
use crate::conversation::rows::{Erased, Row as _, SweepRow};
use crate::conversation::state::{decoded, failed};
use crate::store::StateRead;

impl<S: StateRead> Eraser<'_, '_, S> {
    pub(crate) fn expire(&mut self, due: &[Expiry]) -> Result<ConversationOutcome, ReadError> {
        if due.iter().any(|expiry| expiry.time_ms > self.tx.time_ms()) {
            return Ok(failed(ErrorCode::Unavailable));
        }
        for expiry @ Expiry { conversation, seq, .. } in due.iter().copied() {
            let Some(value) = self.tx.take_expiry(expiry)? else { continue };
            if seq > self.tx.conversation(conversation)?.head {
                self.sweep(conversation, SweepRow::decode(&value)?)?;
                continue;
            }
            let row = self.tx.event(conversation, seq)?;
            let event = decoded(&row)?;
            match event.kind.relation() {
                EventRelation::Annotates => {
                    // A device that lacks the message does not know when the reaction expires.
                    let erased = event.without_text().map(|_| Erased::Deleted(seq));
                    self.record(conversation, None, erased.into_iter().collect())?;
                    self.erase_reaction(conversation, &row, &event)?;
                }
                EventRelation::Item if event.kind == EventKind::Commit => {
                    Commits::new(self.tx).prune_commit(conversation, seq)?;
                }
                EventRelation::Item | EventRelation::Replaces | EventRelation::Erases => {
                    self.retract(conversation, seq)?;
                    self.erase_with_edit(conversation, seq)?;
                    self.tx.shared_change(conversation, |_| {})?;
                }
            }
        }
        Ok(ConversationOutcome::Done)
    }

    /// Continues postponed work.
    fn sweep(&mut self, id: ConversationId, work: SweepRow) -> Result<(), ReadError> {
        match work {
            SweepRow::Absent { seqs, after } => self.tell_absent(id, seqs, after),
            SweepRow::Reactions { message, author, within } => {
                let erased = self.sweep_reactions(id, message, author, within)?;
                self.record(id, None, erased)
            }
        }
    }
}
