//! Checksums of the rows in a store, by which replicas are compared. The state hash does not serve:
//! a thin replica only copies it.

use std::collections::BTreeMap;

use rove_core::conversation::history;
use rove_core::store::{MemoryStore, Op, StateRead as _, StateStore as _, StoreError, WriteBatch};
use rove_protocol::ids::PartitionId;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The checksums of one partition. Each is 0 without rows.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sum {
    /// Of the shared tables, without the mark of a thin replica.
    pub(crate) shared: u64,
    pub(crate) history: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Sums(BTreeMap<PartitionId, Sum>);

impl Sums {
    pub(crate) fn new(store: &MemoryStore) -> Self {
        let mut sums = Self::default();
        for (key, value) in store.rows() {
            sums.toggle(&key, &value);
        }
        sums
    }

    pub(crate) fn of(&self, partition: PartitionId) -> Sum {
        self.0.get(&partition).copied().unwrap_or_default()
    }

    /// Writes a batch to the store that these checksums describe.
    pub(crate) fn write(&mut self, store: &MemoryStore, batch: &WriteBatch) -> Result<(), StoreError> {
        let mut keys: Vec<_> = batch.ops.iter().map(|(Op::Put(key, _) | Op::Delete(key))| key).collect();
        keys.sort_unstable();
        keys.dedup();
        let mut toggle_all = || {
            keys.iter().try_for_each(|key| store.get(key).map(|row| row.iter().for_each(|row| self.toggle(key, row))))
        };
        toggle_all()?;
        store.write(batch)?;
        toggle_all()
    }

    /// Adds a row, or removes it again.
    fn toggle(&mut self, key: &[u8], value: &[u8]) {
        let Some(partition) = history::partition_of(key).filter(|of| key != history::mark(*of)) else { return };
        let sum = self.0.entry(partition).or_default();
        *if history::is_history(key) { &mut sum.history } else { &mut sum.shared } ^=
            xxh3_64_with_seed(value, xxh3_64(key));
    }
}
