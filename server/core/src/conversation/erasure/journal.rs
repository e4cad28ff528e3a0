//! Writes the journal of a conversation's erasures, by which devices erase their copies.
//!
//! Members learn of a new row from the inbox entry that its change causes. An account that has
//! left, or blocks the other one, gets an entry only if it could see the erased text.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};

use crate::apply_version::WITH_JOURNAL;
use crate::command::Expiry;
use crate::conversation::machine::Applier;
use crate::conversation::rows::{Erased, Journal, JournalRow, Row as _, SweepRow};
use crate::conversation::{Consent, MemberRow, ReadError, keys, read};
use crate::store::StateRead;

/// Limit of the members that one step reads: about a millisecond.
pub(in crate::conversation) const STEP_MEMBERS: usize = 512;

impl<S: StateRead> Applier<'_, S> {
    pub(crate) fn has_journal(&self) -> bool {
        self.row.apply_version >= WITH_JOURNAL
    }

    /// Records what the event at the head has erased.
    pub(crate) fn record_event(&mut self, id: ConversationId, erased: Vec<Erased>) -> Result<(), ReadError> {
        let event = self.conversation(id)?.last_message_id;
        self.record(id, Some(event), erased)
    }

    /// Records erasures. Without an `event` that tells of them, the members get an inbox entry.
    pub(crate) fn record(
        &mut self,
        id: ConversationId,
        event: Option<MessageId>,
        erased: Vec<Erased>,
    ) -> Result<(), ReadError> {
        let seqs = erased.iter().map(|one| one.seqs()).reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)));
        let Some(seqs) = seqs.filter(|_| self.has_journal()) else { return Ok(()) };
        if event.is_none() {
            self.shared_change(id, |_| {})?;
        }
        let row = self.conversation(id)?;
        let mut journal = row.journal().unwrap_or(Journal { departure: row.head, ..Journal::default() });
        journal.newest = event.unwrap_or(row.changed);
        if event.is_none() {
            journal.unannounced = journal.newest;
        }
        let has_absent = seqs.0 <= journal.departure || row.consent.blocks() != Consent::NONE;
        self.change_conversation(id, |row| row.set_journal(journal))?;
        let key = keys::journal(self.rows.partition, id, journal.newest);
        self.append_row(key, JournalRow { erased }.encode(self.row.apply_version));
        if has_absent { self.tell_absent(id, seqs, AccountId(0)) } else { Ok(()) }
    }

    pub(crate) fn note_departure(&mut self, id: ConversationId, departure: Seq) -> Result<(), ReadError> {
        let Some(journal) = self.conversation(id)?.journal() else { return Ok(()) };
        self.change_conversation(id, |row| row.set_journal(Journal { departure, ..journal }))
    }

    /// Takes a step of [`SweepRow::Absent`].
    pub(crate) fn tell_absent(
        &mut self,
        id: ConversationId,
        seqs: (Seq, Seq),
        after: AccountId,
    ) -> Result<(), ReadError> {
        let has_seen = |member: &MemberRow| {
            !member.gets_events() && read::visible(member, seqs.1).last().is_some_and(|(_, last)| *last >= seqs.0)
        };
        let accounts = self.accounts_after(id, after)?;
        for account in accounts.iter().copied() {
            if self.find_member(id, account)?.is_some_and(has_seen) {
                self.own_change(id, account, |_| {})?;
            }
        }
        if let Some(&after) = accounts.get(STEP_MEMBERS - 1) {
            self.postpone(id, SweepRow::Absent { seqs, after });
        }
        Ok(())
    }

    /// Returns the next accounts that have a row, in the store or in this round.
    pub(crate) fn accounts_after(&self, id: ConversationId, after: AccountId) -> Result<Vec<AccountId>, ReadError> {
        let (partition, first, mut all) = (self.rows.partition, AccountId(after.0.saturating_add(1)), BTreeSet::new());
        self.store.scan(
            &keys::member(partition, id, first),
            &keys::members_end(partition, id),
            false,
            &mut |key, _| {
                all.extend(keys::account_of_member(key));
                all.len() < STEP_MEMBERS
            },
        )?;
        all.extend(self.rows.members.unwritten((id, first), (id, AccountId(u64::MAX))).map(|(_, account)| account));
        Ok(all.into_iter().take(STEP_MEMBERS).collect())
    }

    /// Leaves work to the next command for expiries.
    pub(crate) fn postpone(&mut self, conversation: ConversationId, work: SweepRow) {
        let seq = Seq(self.change(conversation).0);
        let key = keys::expiry(self.rows.partition, Expiry { time_ms: self.entry_ms, conversation, seq });
        self.append_row(key, work.encode(self.row.apply_version));
    }
}
