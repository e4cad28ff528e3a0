//! Erases reactions: with their message, and when their author removes them.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;

use super::Eraser;
use crate::conversation::ReadError;
use crate::conversation::rows::{Erased, SweepRow};
use crate::conversation::state::{STEP_REFERENCES, decoded};
use crate::store::StateRead;

/// Returns whether an event is a reaction with a text: of this author, or of anybody.
fn is_reaction(event: &Event, message: Seq, author: Option<AccountId>) -> bool {
    event.kind.relation() == EventRelation::Annotates
        && event.refers_to == message
        && !event.body.is_empty()
        && author.is_none_or(|author| author == event.author)
}

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Erases the reactions to a message: all, or those of one author. Returns the entries for the
    /// journal, in which a deleted message stands for its reactions.
    pub(super) fn erase_reactions(
        &mut self,
        id: ConversationId,
        message: Seq,
        author: Option<AccountId>,
    ) -> Result<Vec<Erased>, ReadError> {
        let within = (message, self.tx.conversation(id)?.head);
        if self.tx.has_journal() { self.sweep_reactions(id, message, author, within) } else { Ok(Vec::new()) }
    }

    /// Takes a step of [`SweepRow::Reactions`].
    pub(super) fn sweep_reactions(
        &mut self,
        id: ConversationId,
        message: Seq,
        author: Option<AccountId>,
        within: (Seq, Seq),
    ) -> Result<Vec<Erased>, ReadError> {
        let seqs = self.tx.references(id, message, within)?;
        let mut erased = Vec::new();
        for seq in seqs.iter().copied() {
            if is_reaction(&decoded(&self.tx.event(id, seq)?)?, message, author) {
                self.erase_one(id, seq)?;
                erased.extend(author.map(|_| Erased::Deleted(seq)));
            }
        }
        if let Some(last) = seqs.get(STEP_REFERENCES - 1) {
            self.tx.postpone(id, SweepRow::Reactions { message, author, within: (last.next(), within.1) });
        }
        Ok(erased)
    }

    /// Returns whether an account has a reaction among the first references to a message.
    pub(crate) fn has_reacted(&self, id: ConversationId, message: Seq, account: AccountId) -> Result<bool, ReadError> {
        for seq in self.tx.references(id, message, (message, Seq(u64::MAX - 1)))? {
            if is_reaction(&decoded(&self.tx.event(id, seq)?)?, message, Some(account)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
