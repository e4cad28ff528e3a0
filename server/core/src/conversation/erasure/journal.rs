//! Writes the journal of a conversation's erasures, by which devices erase their copies.
//!
//! Members learn of a new row from the inbox entry that its change causes. An account that has
//! left, or blocks the other one, gets an entry only if it could see the erased text.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};

use super::Eraser;
use crate::conversation::rows::{Erased, Journal, JournalRow, Row as _, SweepRow};
use crate::conversation::state::STEP_MEMBERS;
use crate::conversation::{Consent, MemberRow, ReadError, keys, read};
use crate::store::StateRead;

impl<S: StateRead> Eraser<'_, '_, S> {
    /// Records what the event at the head has erased.
    pub(super) fn record_event(&mut self, id: ConversationId, erased: Vec<Erased>) -> Result<(), ReadError> {
        let event = self.tx.conversation(id)?.last_message_id;
        self.record(id, Some(event), erased)
    }

    /// Records erasures. Without an `event` that tells of them, the members get an inbox entry.
    pub(super) fn record(
        &mut self,
        id: ConversationId,
        event: Option<MessageId>,
        erased: Vec<Erased>,
    ) -> Result<(), ReadError> {
        let seqs = erased.iter().map(|one| one.seqs()).reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)));
        if !self.tx.has_journal() {
            return Ok(());
        }
        let Some(seqs) = seqs else { return Ok(()) };
        if event.is_none() {
            self.tx.shared_change(id, |_| {})?;
        }
        let row = self.tx.conversation(id)?;
        let mut journal = row.journal().unwrap_or(Journal { departure: row.head, ..Journal::default() });
        journal.newest = event.unwrap_or(row.changed);
        if event.is_none() {
            journal.unannounced = journal.newest;
        }
        let has_absent = seqs.0 <= journal.departure || row.consent.blocks() != Consent::NONE;
        self.tx.change_conversation(id, |row| row.set_journal(journal))?;
        let key = keys::journal(self.tx.partition(), id, journal.newest);
        self.tx.append_row(key, JournalRow { erased }.encode(self.tx.version()));
        if has_absent { self.tell_absent(id, seqs, AccountId(0)) } else { Ok(()) }
    }

    /// Returns whether the erasures of the event with this id are recorded.
    pub(super) fn is_recorded(&self, id: ConversationId, event: MessageId) -> Result<bool, ReadError> {
        Ok(self.tx.appended_row(&keys::journal(self.tx.partition(), id, event))?.is_some())
    }

    pub(crate) fn note_departure(&mut self, id: ConversationId, departure: Seq) -> Result<(), ReadError> {
        let Some(journal) = self.tx.conversation(id)?.journal() else { return Ok(()) };
        self.tx.change_conversation(id, |row| row.set_journal(Journal { departure, ..journal }))
    }

    /// Takes a step of [`SweepRow::Absent`].
    pub(super) fn tell_absent(
        &mut self,
        id: ConversationId,
        seqs: (Seq, Seq),
        after: AccountId,
    ) -> Result<(), ReadError> {
        let has_seen = |member: &MemberRow| {
            !member.gets_events() && read::visible(member, seqs.1).last().is_some_and(|(_, last)| *last >= seqs.0)
        };
        let accounts = self.tx.accounts_after(id, after)?;
        for account in accounts.iter().copied() {
            if self.tx.find_member(id, account)?.is_some_and(has_seen) {
                self.tx.own_change(id, account, |_| {})?;
            }
        }
        if let Some(&after) = accounts.get(STEP_MEMBERS - 1) {
            self.tx.postpone(id, SweepRow::Absent { seqs, after });
        }
        Ok(())
    }
}
