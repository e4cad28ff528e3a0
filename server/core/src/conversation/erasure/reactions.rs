//! Erases reactions: with their message, and when their author removes them.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;

use super::erase::decoded;
use crate::conversation::machine::Applier;
use crate::conversation::rows::{Erased, SweepRow};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

/// Limit of the events that one step reads. A message can have any number of reactions.
pub(in crate::conversation) const STEP_REFERENCES: usize = 512;

/// Returns whether an event is a reaction with a text: of this author, or of anybody.
fn is_reaction(event: &Event, message: Seq, author: Option<AccountId>) -> bool {
    event.kind.relation() == EventRelation::Annotates
        && event.refers_to == message
        && !event.body.is_empty()
        && author.is_none_or(|author| author == event.author)
}

impl<S: StateRead> Applier<'_, S> {
    /// Erases the reactions to a message: all, or those of one author. Returns the entries for the
    /// journal, in which a deleted message stands for its reactions.
    pub(crate) fn erase_reactions(
        &mut self,
        id: ConversationId,
        message: Seq,
        author: Option<AccountId>,
    ) -> Result<Vec<Erased>, ReadError> {
        let within = (message, self.conversation(id)?.head);
        if self.has_journal() { self.sweep_reactions(id, message, author, within) } else { Ok(Vec::new()) }
    }

    /// Takes a step of [`SweepRow::Reactions`].
    pub(crate) fn sweep_reactions(
        &mut self,
        id: ConversationId,
        message: Seq,
        author: Option<AccountId>,
        within: (Seq, Seq),
    ) -> Result<Vec<Erased>, ReadError> {
        let (seqs, mut erased) = (self.references(id, message, within)?, Vec::new());
        for seq in seqs.iter().copied() {
            if is_reaction(&decoded(&self.event(id, seq)?)?, message, author) {
                self.erase_one(id, seq)?;
                erased.extend(author.map(|_| Erased::Deleted(seq)));
            }
        }
        if let Some(last) = seqs.get(STEP_REFERENCES - 1) {
            self.postpone(id, SweepRow::Reactions { message, author, within: (last.next(), within.1) });
        }
        Ok(erased)
    }

    /// Returns whether an account has a reaction among the first references to a message.
    pub(crate) fn has_reacted(&self, id: ConversationId, message: Seq, account: AccountId) -> Result<bool, ReadError> {
        for seq in self.references(id, message, (message, Seq(u64::MAX - 1)))? {
            if is_reaction(&decoded(&self.event(id, seq)?)?, message, Some(account)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the first events in a range that belong to a message, in the store or in this round.
    fn references(&self, id: ConversationId, message: Seq, (first, last): (Seq, Seq)) -> Result<Vec<Seq>, ReadError> {
        let [from, to] =
            [first, last.next()].map(|seq| Bytes::from(keys::reference(self.rows.partition, id, message, seq)));
        let mut all = BTreeSet::new();
        self.store.scan(&from, &to, false, &mut |key, _| {
            all.extend(keys::seq_of(key));
            all.len() < STEP_REFERENCES
        })?;
        all.extend(self.rows.appended.range(from..to).take(STEP_REFERENCES).filter_map(|(key, _)| keys::seq_of(key)));
        Ok(all.into_iter().take(STEP_REFERENCES).collect())
    }
}
