//! The newest events of a node's thin replicas, so that a delivery needs no remote read.
//!
//! Only results write to this cache. Each later result updates it, so it is never older than the
//! state. An answer of another node could arrive after the erasure of its text.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rove_protocol::ids::PartitionId;

use crate::conversation::history;
use crate::store::{Op, WriteBatch};

/// Bytes that are counted for a row in addition to its key and value.
const OVERHEAD: usize = 160;

#[derive(Debug)]
pub struct Recent {
    /// `None` for a row that was deleted since.
    rows: BTreeMap<Bytes, Option<Bytes>>,
    /// The keys of `rows`, oldest first.
    order: VecDeque<Bytes>,
    bytes: usize,
    limit: usize,
}

fn size(key: &[u8], value: Option<&Bytes>) -> usize {
    OVERHEAD + key.len() + value.map_or(0, Bytes::len)
}

impl Recent {
    pub fn new(limit: usize) -> Self {
        Self { rows: BTreeMap::new(), order: VecDeque::new(), bytes: 0, limit }
    }

    pub fn get(&self, key: &[u8]) -> Option<Bytes> {
        self.rows.get(key).cloned().flatten()
    }

    /// Writes [`Change::events`](super::Change::events).
    pub fn write(&mut self, events: &WriteBatch) {
        for op in &events.ops {
            let (key, value) = match op {
                Op::Put(key, value) => (key, Some(value)),
                Op::Delete(key) => (key, None),
            };
            self.bytes += size(key, value);
            match self.rows.insert(key.clone(), value.cloned()) {
                Some(old) => self.bytes -= size(key, old.as_ref()),
                None => self.order.push_back(key.clone()),
            }
        }
        while self.bytes > self.limit
            && let Some(oldest) = self.order.pop_front()
        {
            self.remove(&oldest);
        }
    }

    /// Removes the events of a partition whose state changes without results.
    pub fn forget(&mut self, partition: PartitionId) {
        let order = std::mem::take(&mut self.order);
        for key in order {
            if history::partition_of(&key) == Some(partition) { self.remove(&key) } else { self.order.push_back(key) }
        }
    }

    fn remove(&mut self, key: &[u8]) {
        self.bytes -= self.rows.remove(key).map_or(0, |value| size(key, value.as_ref()));
    }
}
