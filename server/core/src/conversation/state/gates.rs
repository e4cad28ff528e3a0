//! Knows the gates of a partition: revoked devices and suspended accounts.
//!
//! Each post asks for two gates, and nearly always there is none. So the subjects that have a gate
//! are kept in memory, and only their rows are read.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, PartitionId};

use super::Transaction;
use super::cache::Cache;
use crate::command::{Actor, ConversationOutcome, Gate};
use crate::conversation::ReadError;
use crate::conversation::keys::{self, GateSubject};
use crate::conversation::rows::{GateRow, Row as _};
use crate::store::{StateRead, WriteBatch};

/// Limit of subjects in memory: 2 MB, and a scan of about 10 ms after a start. With more, each
/// subject is looked up in the store.
const SUBJECTS: usize = 65_536;

#[derive(Debug, Default)]
enum Subjects {
    #[default]
    Unread,
    All(BTreeSet<GateSubject>),
    /// There are too many, or they cannot be read.
    Unknown,
}

impl Subjects {
    fn read(store: &impl StateRead, partition: PartitionId) -> Self {
        let (from, to) = keys::gates(partition);
        let mut all = BTreeSet::new();
        let scanned = store.scan(&from, &to, false, &mut |key, _| {
            all.extend(keys::subject_of_gate(key));
            all.len() <= SUBJECTS
        });
        // A damaged row must stop only the commands that need it.
        if scanned.is_ok() && all.len() <= SUBJECTS { Self::All(all) } else { Self::Unknown }
    }
}

#[derive(Debug, Default)]
pub(super) struct Gates {
    rows: Cache<GateSubject>,
    subjects: Subjects,
}

impl Gates {
    pub(super) fn get(
        &mut self,
        store: &impl StateRead,
        partition: PartitionId,
        subject: GateSubject,
    ) -> Result<Option<&GateRow>, ReadError> {
        if matches!(self.subjects, Subjects::Unread) {
            self.subjects = Subjects::read(store, partition);
        }
        match &self.subjects {
            Subjects::All(all) if !all.contains(&subject) => Ok(None),
            _ => self.rows.get(store, partition, subject),
        }
    }

    pub(super) fn put(&mut self, subject: GateSubject, row: GateRow) {
        match &mut self.subjects {
            Subjects::All(all) if all.len() < SUBJECTS => _ = all.insert(subject),
            subjects => *subjects = Subjects::Unknown,
        }
        self.rows.put(subject, row);
    }

    pub(super) fn dirty(&self) -> usize {
        self.rows.dirty()
    }

    /// See [`Cache::take`].
    pub(super) fn take(&mut self, partition: PartitionId, apply: u16, batch: &mut WriteBatch) {
        self.rows.take(partition, apply, batch);
    }

    pub(super) fn set_scale(&mut self, scale: usize) {
        self.rows.set_scale(scale);
    }
}

impl<S: StateRead> Transaction<'_, S> {
    pub(crate) fn set_gate(&mut self, number: u64, gate: &Gate) -> Result<ConversationOutcome, ReadError> {
        let Some((subject, shut)) = keys::gate_subject(gate) else { return Ok(ConversationOutcome::Done) };
        let newest = self.rows.gates.get(self.store, self.rows.partition, subject)?.map_or(0, |row| row.number);
        if number > newest {
            let row = GateRow { number, shut };
            self.hash.row(&keys::gate(self.rows.partition, subject), &row.encode(self.row.apply_version));
            self.rows.gates.put(subject, row);
        }
        Ok(ConversationOutcome::Done)
    }

    pub(crate) fn is_shut(&mut self, subject: GateSubject) -> Result<bool, ReadError> {
        Ok(self.rows.gates.get(self.store, self.rows.partition, subject)?.is_some_and(|row| row.shut))
    }

    /// Returns whether the account is suspended.
    pub(crate) fn is_account_suspended(&mut self, account: AccountId) -> Result<bool, ReadError> {
        self.is_shut((keys::GATE_ACCOUNT, account.0))
    }

    /// Returns whether the account is suspended or the device revoked.
    pub(crate) fn is_actor_blocked(&mut self, actor: Actor) -> Result<bool, ReadError> {
        Ok(self.is_account_suspended(actor.account)? || self.is_shut((keys::GATE_DEVICE, actor.device.0))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{MemoryStore, StateStore as _};

    const PARTITION: PartitionId = PartitionId(1);

    #[test]
    fn gates_beyond_the_limit_of_subjects_are_found_too() {
        let store = MemoryStore::new();
        let mut gates = Gates::default();
        let last = SUBJECTS as u64 + 1;
        assert_eq!(gates.get(&store, PARTITION, (1, last)), Ok(None));
        for number in 0..=last {
            gates.put((1, number), GateRow { number, shut: true });
        }
        let mut batch = WriteBatch::default();
        gates.take(PARTITION, 1, &mut batch);
        store.write(&batch).unwrap();
        for mut gates in [gates, Gates::default()] {
            assert_eq!(gates.get(&store, PARTITION, (1, last)), Ok(Some(&GateRow { number: last, shut: true })));
            assert_eq!(gates.get(&store, PARTITION, (1, last + 1)), Ok(None));
        }
    }
}
