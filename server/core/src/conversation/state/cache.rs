//! Keeps the rows of busy conversations in memory.
//!
//! Every post changes the rows of its conversation, but a writer of the state writes a row only
//! once per [round](crate::node) (decision "One key per post"). The cache keeps such rows between
//! rounds, so that they are not read again.
//!
//! Two generations approximate "least recently used". A row that is used moves to the young
//! generation. When the young generation is over its capacity at the end of a round, the old one is
//! dropped, and the young one takes its place.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, WriterId};

use crate::conversation::keys::{self, GateSubject};
use crate::conversation::rows::event_table::EventTableRow;
use crate::conversation::rows::{ConversationRow, GateRow, MemberRow, Row, WriterRow};
use crate::conversation::{ReadError, read};
use crate::store::{StateRead, WriteBatch};

pub(crate) trait CacheKey: Copy + Ord {
    type Row: Row + PartialEq + std::fmt::Debug;
    /// The number of rows in one generation, on a small machine. There are two generations. The
    /// size in bytes needs no limit, because a row has at most a few kilobytes.
    const CAPACITY: usize;
    /// Returns the key of the row in the store.
    fn on_disk(self, partition: PartitionId) -> Vec<u8>;
    /// Returns whether the row is unlikely to be used after this round.
    fn is_used_once(_row: &Self::Row) -> bool {
        false
    }
}

impl CacheKey for ConversationId {
    type Row = ConversationRow;
    /// At most about 0.5 KB per row: 4 MB in a partition if all are large. More conversations than
    /// are busy at the same time.
    const CAPACITY: usize = 4_096;
    fn on_disk(self, partition: PartitionId) -> Vec<u8> {
        keys::conversation(partition, self)
    }
}

impl CacheKey for (ConversationId, AccountId) {
    type Row = MemberRow;
    /// About 100 bytes per row. The read positions of a large group change thousands of rows in one
    /// round.
    const CAPACITY: usize = 16_384;
    fn on_disk(self, partition: PartitionId) -> Vec<u8> {
        keys::member(partition, self.0, self.1)
    }
}

impl CacheKey for (ConversationId, WriterId) {
    type Row = WriterRow;
    /// At most about 2 KB per row (64 outcomes): 16 MB in a partition if all are full.
    const CAPACITY: usize = 4_096;
    fn on_disk(self, partition: PartitionId) -> Vec<u8> {
        keys::writer(partition, self.0, self.1)
    }
    /// Each imported post has a writer of its own, without a device.
    fn is_used_once(row: &WriterRow) -> bool {
        row.device == DeviceId(0)
    }
}

impl CacheKey for GateSubject {
    type Row = GateRow;
    /// About 50 bytes per row. If a partition has very many gates, each active device needs two
    /// rows, which record that it has none.
    const CAPACITY: usize = 16_384;
    fn on_disk(self, partition: PartitionId) -> Vec<u8> {
        keys::gate(partition, self)
    }
}

impl CacheKey for AccountId {
    type Row = EventTableRow;
    /// At most about 1 KB per row. A cluster has few backends.
    const CAPACITY: usize = 256;
    fn on_disk(self, partition: PartitionId) -> Vec<u8> {
        keys::event_table(partition, self)
    }
}

/// A cached row. `None` records that the store has no such row.
#[derive(Debug)]
struct Slot<R> {
    row: Option<R>,
    dirty: bool,
}

#[derive(Debug)]
pub(crate) struct Cache<K: CacheKey> {
    young: BTreeMap<K, Slot<K::Row>>,
    old: BTreeMap<K, Slot<K::Row>>,
    /// The rows that are not written yet, in the order of their first change. All of them are in
    /// `young`.
    dirty: Vec<K>,
    /// The rows that are dropped at the end of the round.
    used_once: Vec<K>,
    capacity: usize,
}

impl<K: CacheKey> Default for Cache<K> {
    fn default() -> Self {
        let young = BTreeMap::new();
        let old = BTreeMap::new();
        Self { young, old, dirty: Vec::new(), used_once: Vec::new(), capacity: K::CAPACITY }
    }
}

impl<K: CacheKey> Cache<K> {
    /// Sets the capacity to a multiple of [`CacheKey::CAPACITY`].
    pub(crate) fn set_scale(&mut self, scale: usize) {
        self.capacity = K::CAPACITY.saturating_mul(scale);
    }

    /// Returns the slot of a row, and the list of changed rows. Loads the row if it is not in the
    /// cache.
    fn slot(
        &mut self,
        store: &impl StateRead,
        partition: PartitionId,
        key: K,
    ) -> Result<(&mut Slot<K::Row>, &mut Vec<K>), ReadError> {
        let slot = match self.young.entry(key) {
            Entry::Occupied(slot) => slot.into_mut(),
            Entry::Vacant(vacant) => {
                let slot = match self.old.remove(&key) {
                    Some(slot) => slot,
                    None => Slot { row: read::row(store, &key.on_disk(partition))?, dirty: false },
                };
                self.used_once.extend(slot.row.as_ref().is_some_and(K::is_used_once).then_some(key));
                vacant.insert(slot)
            }
        };
        Ok((slot, &mut self.dirty))
    }

    pub(crate) fn get(
        &mut self,
        store: &impl StateRead,
        partition: PartitionId,
        key: K,
    ) -> Result<Option<&K::Row>, ReadError> {
        Ok(self.slot(store, partition, key)?.0.row.as_ref())
    }

    /// Returns the row for a change, and marks it as changed.
    pub(crate) fn get_mut(
        &mut self,
        store: &impl StateRead,
        partition: PartitionId,
        key: K,
    ) -> Result<Option<&mut K::Row>, ReadError> {
        let (slot, dirty) = self.slot(store, partition, key)?;
        if slot.row.is_some() && !slot.dirty {
            slot.dirty = true;
            dirty.push(key);
        }
        Ok(slot.row.as_mut())
    }

    pub(crate) fn put(&mut self, key: K, row: K::Row) {
        self.old.remove(&key);
        self.used_once.extend(K::is_used_once(&row).then_some(key));
        let was = self.young.insert(key, Slot { row: Some(row), dirty: true });
        if was.is_none_or(|slot| !slot.dirty) {
            self.dirty.push(key);
        }
    }

    /// Returns the keys in a range whose rows are not written yet, ascending.
    pub(crate) fn unwritten(&self, from: K, to: K) -> impl Iterator<Item = K> {
        self.young.range(from..to).filter(|(_, slot)| slot.dirty).map(|(key, _)| *key)
    }

    pub(crate) fn dirty(&self) -> usize {
        self.dirty.len()
    }

    /// Moves the changes into the batch, in the format of apply version `apply`. Then drops the old
    /// generation if the young one is over its capacity.
    pub(crate) fn take(&mut self, partition: PartitionId, apply: u16, batch: &mut WriteBatch) {
        for key in self.dirty.drain(..) {
            if let Some(Slot { row: Some(row), dirty }) = self.young.get_mut(&key) {
                *dirty = false;
                let bytes = row.encode(apply);
                // After a restart, a replica reads this row and must continue exactly as this one
                // does.
                debug_assert!(K::Row::decode(&bytes).is_ok_and(|read| read == *row), "{row:?} does not read back");
                batch.put(key.on_disk(partition), bytes);
            }
        }
        for key in self.used_once.drain(..) {
            self.young.remove(&key);
        }
        if self.young.len() > self.capacity {
            self.old = std::mem::take(&mut self.young);
        }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::PostNo;

    use super::*;
    use crate::store::{MemoryStore, StateStore};

    const PARTITION: PartitionId = PartitionId(1);

    fn gate(number: u64) -> GateRow {
        GateRow { number, shut: true }
    }

    #[test]
    fn a_changed_row_is_read_back_before_and_after_it_is_written() {
        let store = MemoryStore::new();
        let mut cache: Cache<GateSubject> = Cache::default();
        assert_eq!(cache.get(&store, PARTITION, (1, 7)), Ok(None));
        cache.put((1, 7), gate(3));
        cache.get_mut(&store, PARTITION, (1, 7)).unwrap().unwrap().number = 4;
        assert_eq!(cache.get(&store, PARTITION, (1, 7)), Ok(Some(&gate(4))));
        let mut batch = WriteBatch::default();
        cache.take(PARTITION, 1, &mut batch);
        assert_eq!(batch.ops.len(), 1, "several changes, but one write");
        store.write(&batch).unwrap();
        assert_eq!(cache.get(&store, PARTITION, (1, 7)), Ok(Some(&gate(4))));
        assert_eq!(Cache::default().get(&store, PARTITION, (1, 7)), Ok(Some(&gate(4))));
        let mut again = WriteBatch::default();
        cache.take(PARTITION, 1, &mut again);
        assert!(again.is_empty(), "a clean row is not written again");
    }

    #[test]
    fn the_writers_of_an_import_are_written_but_not_kept() {
        let store = MemoryStore::new();
        let mut batch = WriteBatch::default();
        let mut cache: Cache<(ConversationId, WriterId)> = Cache::default();
        let key = |device| (ConversationId([1; 16]), WriterId([device; 16]));
        let row = |device: u8| WriterRow { device: DeviceId(device.into()), last: PostNo(1), open: Vec::new() };
        cache.put(key(0), row(0));
        cache.put(key(7), row(7));
        cache.take(PARTITION, 1, &mut batch);
        store.write(&batch).unwrap();
        assert!(cache.young.keys().eq([&key(7)]));
        assert_eq!(cache.get(&store, PARTITION, key(0)), Ok(Some(&row(0))));
        cache.take(PARTITION, 1, &mut batch);
        assert!(cache.young.keys().eq([&key(7)]));
    }

    #[test]
    fn the_cache_is_bounded_and_loses_no_rows() {
        let store = MemoryStore::new();
        let mut cache: Cache<GateSubject> = Cache::default();
        let rows = 3 * <GateSubject as CacheKey>::CAPACITY as u64;
        for number in 0..rows {
            cache.put((1, number), gate(number));
            if number % 1_000 == 0 {
                let mut batch = WriteBatch::default();
                cache.take(PARTITION, 1, &mut batch);
                store.write(&batch).unwrap();
            }
        }
        assert!(cache.young.len() + cache.old.len() <= 2 * (<GateSubject as CacheKey>::CAPACITY + 1_000));
        for number in 0..rows {
            assert_eq!(cache.get(&store, PARTITION, (1, number)), Ok(Some(&gate(number))));
        }
    }
}
