//! The true state of a run that spreads its history: each entry is applied and written alone, when
//! the first replica has applied it. The invariants of thin replicas compare all nodes with it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rove_core::conversation::{ApplyError, PartitionMachine, ReadError, history};
use rove_core::store::{MemoryStore, Op};
use rove_protocol::ids::PartitionId;
use xxhash_rust::xxh3::xxh3_64;

use crate::journal::Record;
use crate::node::effect_digests;
use crate::sums::{Sum, Sums};

#[derive(Default)]
pub(super) struct Truth {
    pub(super) store: MemoryStore,
    machines: BTreeMap<PartitionId, PartitionMachine>,
    sums: Sums,
}

impl Truth {
    /// Applies the next entry of a partition with conversations, and returns its record.
    pub(super) fn apply(&mut self, partition: PartitionId, entry: &[u8]) -> Result<Record, ApplyError> {
        let machine = match self.machines.entry(partition) {
            Entry::Occupied(machine) => machine.into_mut(),
            Entry::Vacant(place) => place.insert(PartitionMachine::load(&self.store, partition)?),
        };
        let index = machine.applied() + 1;
        let mut effects = Vec::new();
        machine.apply(&self.store, index, entry, &mut effects)?;
        let batch = machine.take_batch();
        self.sums.write(&self.store, &batch).map_err(ReadError::Store)?;
        let rows = batch.ops.iter().map(|op| match op {
            Op::Put(key, value) => (key.to_vec(), Some(xxh3_64(value))),
            Op::Delete(key) => (key.to_vec(), None),
        });
        let changed = rows.filter(|(key, _)| history::is_history(key)).collect();
        let Sum { shared, history } = self.sums.of(partition);
        Ok(Record::Entry { partition, index, shared, history, changed, effects: effect_digests(&effects) })
    }
}
