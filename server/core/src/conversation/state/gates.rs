//! Knows the gates of a partition: revoked devices and suspended accounts.
//!
//! Each post asks for two gates, and nearly always there is none. So the subjects that have a gate
//! are kept in memory, and only their rows are read.

use std::collections::BTreeSet;

use rove_protocol::ids::PartitionId;

use super::cache::Cache;
use crate::conversation::ReadError;
use crate::conversation::keys::{self, GateSubject};
use crate::conversation::rows::GateRow;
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
        let ((from, to), mut all) = (keys::gates(partition), BTreeSet::new());
        let scanned = store.scan(&from, &to, false, &mut |key, _| {
            all.extend(keys::subject_of_gate(key));
            all.len() <= SUBJECTS
        });
        // A damaged row must stop only the commands that need it.
        if scanned.is_ok() && all.len() <= SUBJECTS { Self::All(all) } else { Self::Unknown }
    }
}

#[derive(Debug, Default)]
pub(in crate::conversation) struct Gates {
    rows: Cache<GateSubject>,
    subjects: Subjects,
}

impl Gates {
    pub(in crate::conversation) fn get(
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

    pub(in crate::conversation) fn put(&mut self, subject: GateSubject, row: GateRow) {
        match &mut self.subjects {
            Subjects::All(all) if all.len() < SUBJECTS => _ = all.insert(subject),
            subjects => *subjects = Subjects::Unknown,
        }
        self.rows.put(subject, row);
    }

    pub(in crate::conversation) fn dirty(&self) -> usize {
        self.rows.dirty()
    }

    /// See [`Cache::take`].
    pub(in crate::conversation) fn take(&mut self, partition: PartitionId, apply: u16, batch: &mut WriteBatch) {
        self.rows.take(partition, apply, batch);
    }

    pub(in crate::conversation) fn set_scale(&mut self, scale: usize) {
        self.rows.set_scale(scale);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{MemoryStore, StateStore as _};

    const PARTITION: PartitionId = PartitionId(1);

    #[test]
    fn gates_beyond_the_limit_of_subjects_are_found_too() {
        let (store, mut gates, last) = (MemoryStore::new(), Gates::default(), SUBJECTS as u64 + 1);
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
