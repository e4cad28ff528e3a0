//! Caches the *head rows* of recently read conversations: their own row, members and writers.
//!
//! A stream reads these rows when it opens. Apply, fan-out and push read them again within
//! milliseconds. In RocksDB each such read searches the levels, even if their blocks are cached.
//!
//! The cache always returns what the store would return at that moment:
//!
//! 1. A write blocks the slots of its rows before it reaches the store. Readers then use the store.
//! 2. Afterwards it updates the slots. A row has only one writing thread, so the order is kept.
//! 3. A reader caches its result only if no write to the slot has overlapped with its read.

use std::ops::Range;

use bytes::Bytes;
use parking_lot::Mutex;
use rove_core::conversation::{conversation_of_head_row, conversation_of_head_rows};
use rove_core::store::{Op, StateRead, StoreError, WriteBatch};
use rove_protocol::ids::ConversationId;

/// Each conversation belongs to one slot, and displaces the one that is there. With 8,192, nine of
/// ten conversations stay while 800 others are read.
const SLOTS: usize = 8_192;
/// Limit of bytes in a slot: about 25 members. Most slots have less than 1 KiB.
const SLOT_BYTES: usize = 4 << 10;

type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> bool;

/// A key and its value. `None` records that the store has no such row.
type Row = (Bytes, Option<Bytes>);

fn size((key, value): &Row) -> usize {
    size_of::<Row>() + key.len() + value.as_ref().map_or(0, Bytes::len)
}

#[derive(Default)]
struct Rows {
    conversation: Option<ConversationId>,
    /// Ascending by key.
    known: Vec<Row>,
    /// A range in which the store has no other rows.
    complete: Range<Vec<u8>>,
}

impl Rows {
    fn find(&self, key: &[u8]) -> Result<usize, usize> {
        self.known.binary_search_by(|(known, _)| known[..].cmp(key))
    }

    fn is_complete_at(&self, key: &[u8]) -> bool {
        self.complete.start.as_slice() <= key && key < self.complete.end.as_slice()
    }

    fn put(&mut self, row: Row) {
        match self.find(&row.0) {
            Ok(at) => self.known[at] = row,
            Err(at) => self.known.insert(at, row),
        }
    }

    fn update(&mut self, key: &[u8], value: Option<&Bytes>) {
        // A copy, because the value may be a part of a large buffer.
        let copy = || value.map(|value| Bytes::copy_from_slice(value));
        match self.find(key) {
            Ok(at) => self.known[at].1 = copy(),
            Err(at) if self.is_complete_at(key) => self.known.insert(at, (Bytes::copy_from_slice(key), copy())),
            Err(_) => return,
        }
        self.clear_if_full();
    }

    fn clear_if_full(&mut self) {
        if self.known.iter().map(size).sum::<usize>() > SLOT_BYTES {
            *self = Self::default();
        }
    }
}

#[derive(Default)]
struct Slot {
    rows: Rows,
    /// The changes that have begun, and those that have ended.
    begun: u64,
    ended: u64,
}

impl Slot {
    /// Returns `None` during a write.
    fn readable(&self) -> Option<&Rows> {
        (self.begun == self.ended).then_some(&self.rows)
    }

    /// Caches the result of a read, before which `ended` changes had ended.
    fn fill(&mut self, id: ConversationId, ended: u64, add: impl FnOnce(&mut Rows)) {
        if self.begun != ended {
            return;
        }
        if self.rows.conversation != Some(id) {
            self.rows = Rows { conversation: Some(id), ..Rows::default() };
        }
        add(&mut self.rows);
        self.rows.clear_if_full();
    }
}

/// Has only the cached rows, and fails for all others.
impl StateRead for Heads {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.get(key, not_cached)
    }

    fn scan(&self, from: &[u8], to: &[u8], descending: bool, visit: Visit<'_>) -> Result<(), StoreError> {
        if descending { not_cached() } else { self.scan((from, to), visit, |_| not_cached()) }
    }
}

fn not_cached<T>() -> Result<T, StoreError> {
    Err(StoreError::Unavailable("the row is not in memory".to_owned()))
}

/// The cache. Each method gets the access to the store as a function, and calls it without a lock.
pub(super) struct Heads(Box<[Mutex<Slot>]>);

impl Heads {
    pub(super) fn new() -> Self {
        Self((0..SLOTS).map(|_| Mutex::default()).collect())
    }

    fn slot(&self, id: ConversationId) -> &Mutex<Slot> {
        // An id is a hash.
        &self.0[usize::from(u16::from_be_bytes([id.0[14], id.0[15]])) % self.0.len()]
    }

    pub(super) fn get(
        &self,
        key: &[u8],
        read: impl FnOnce() -> Result<Option<Bytes>, StoreError>,
    ) -> Result<Option<Bytes>, StoreError> {
        let Some(id) = conversation_of_head_row(key) else { return read() };
        let slot = self.slot(id).lock();
        if let Some(rows) = slot.readable()
            && let Ok(at) = rows.find(key)
        {
            return Ok(rows.known[at].1.clone());
        }
        let ended = slot.ended;
        drop(slot);
        let value = read()?;
        self.slot(id).lock().fill(id, ended, |rows| rows.put((Bytes::copy_from_slice(key), value.clone())));
        Ok(value)
    }

    /// Visits the rows in `[from, to)`, ascending.
    pub(super) fn scan(
        &self,
        (from, to): (&[u8], &[u8]),
        visit: Visit<'_>,
        read: impl FnOnce(Visit<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let Some(id) = conversation_of_head_rows(from, to) else { return read(visit) };
        let slot = self.slot(id).lock();
        let rows = slot.readable().filter(|rows| rows.is_complete_at(from) && to <= rows.complete.end.as_slice());
        let is_inside = |row: &&Row| (from..to).contains(&&row.0[..]);
        let cached: Option<Vec<Row>> = rows.map(|rows| rows.known.iter().filter(is_inside).cloned().collect());
        let ended = slot.ended;
        drop(slot);
        if let Some(rows) = cached {
            _ = rows.iter().all(|(key, value)| value.as_ref().is_none_or(|value| visit(key, value)));
            return Ok(());
        }
        let mut found = Vec::new();
        let mut bytes = 0;
        let mut goes_on = true;
        read(&mut |key, value| {
            if bytes <= SLOT_BYTES {
                let row = (Bytes::copy_from_slice(key), Some(Bytes::copy_from_slice(value)));
                bytes += size(&row);
                found.push(row);
            }
            goes_on = visit(key, value);
            goes_on
        })?;
        if goes_on && bytes <= SLOT_BYTES {
            self.slot(id).lock().fill(id, ended, |rows| {
                rows.complete = from.to_vec()..to.to_vec();
                for row in found {
                    rows.put(row);
                }
            });
        }
        Ok(())
    }

    pub(super) fn write(
        &self,
        batch: &WriteBatch,
        write: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let changes = batch.ops.iter().filter_map(|op| {
            let (key, value) = match op {
                Op::Put(key, value) => (key, Some(value)),
                Op::Delete(key) => (key, None),
            };
            Some((self.slot(conversation_of_head_row(key)?), key, value))
        });
        for (slot, ..) in changes.clone() {
            slot.lock().begun += 1;
        }
        // After an error the content of the store is unknown, so the slots stay blocked.
        write()?;
        for (slot, key, value) in changes {
            let mut slot = slot.lock();
            slot.rows.update(key, value);
            slot.ended += 1;
        }
        Ok(())
    }

    /// Runs a change that may replace any rows.
    pub(super) fn replace<T>(&self, change: impl FnOnce() -> T) -> T {
        for slot in &self.0 {
            let mut slot = slot.lock();
            slot.begun += 1;
            slot.rows = Rows::default();
        }
        let result = change();
        for slot in &self.0 {
            slot.lock().ended += 1;
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use rove_core::store::{MemoryStore, StateRead as _, StateStore as _};

    use super::*;

    /// A cache of two slots for three conversations. Steps run inside each other, like threads.
    struct Model {
        heads: Heads,
        store: MemoryStore,
        seed: Cell<u64>,
        is_writing: Cell<bool>,
    }

    impl Model {
        fn below(&self, limit: u8) -> u8 {
            self.seed.set(self.seed.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
            self.seed.get().to_be_bytes()[0] % limit
        }

        /// Mostly the key of a member. Table 4 is not cached, and table 5 has the writers.
        fn key(&self, id: u8) -> Vec<u8> {
            [&[0, 1, 3 + self.below(12).saturating_sub(9)][..], &[id; 16], &[self.below(4)]].concat()
        }

        fn others(&self) {
            while self.below(4) == 0 {
                self.step();
            }
        }

        fn step(&self) {
            let id = self.below(8).saturating_sub(5);
            match self.below(5) {
                0 if !self.is_writing.get() => self.write(id),
                1 | 2 => self.scan(&self.key(id), &self.key(id)),
                _ => {
                    let key = self.key(id);
                    let expected = self.store.get(&key);
                    assert_eq!(self.heads.get(&key, || self.store.get(&key).inspect(|_| self.others())), expected);
                }
            }
        }

        fn scan(&self, from: &[u8], to: &[u8]) {
            let limit = usize::from(self.below(6));
            let mut expected = Vec::new();
            let mut found = Vec::new();
            let add = |rows: &mut Vec<Vec<u8>>, key: &[u8], value: &[u8]| {
                rows.push([key, value].concat());
                rows.len() < limit
            };
            self.store.scan(from, to, false, &mut |key, value| add(&mut expected, key, value)).unwrap();
            let scanned = self.heads.scan((from, to), &mut |key, value| add(&mut found, key, value), |visit| {
                self.store.scan(from, to, false, visit).inspect(|()| self.others())
            });
            assert_eq!((scanned, found), (Ok(()), expected));
        }

        fn write(&self, id: u8) {
            let mut batch = WriteBatch::default();
            for _ in 0..=self.below(3) {
                match self.below(20) {
                    0 => batch.put(self.key(id), vec![0; SLOT_BYTES]),
                    1..6 => batch.delete(self.key(id)),
                    value => batch.put(self.key(id), vec![value]),
                }
            }
            let write = || {
                self.others();
                self.store.write(&batch).inspect(|()| self.others())
            };
            self.is_writing.set(true);
            let written = if self.below(10) == 0 { self.heads.replace(write) } else { self.heads.write(&batch, write) };
            written.unwrap();
            self.is_writing.set(false);
        }
    }

    #[test]
    fn cached_heads_equal_the_store_also_during_writes() {
        let heads = Heads((0..2).map(|_| Mutex::default()).collect());
        let model = Model { heads, store: MemoryStore::new(), seed: Cell::new(1), is_writing: Cell::new(false) };
        for _ in 0..30_000 {
            model.step();
            for slot in &model.heads.0 {
                assert!(slot.lock().readable().unwrap().known.iter().map(size).sum::<usize>() <= SLOT_BYTES);
            }
        }
    }
}
