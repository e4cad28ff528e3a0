//! A store that counts what is read, for tests of how costs grow.

use std::cell::Cell;

use bytes::Bytes;

use super::{StateRead, StoreError};

/// Reads another store, and counts the rows.
#[derive(Debug)]
pub struct CountingStore<S> {
    store: S,
    rows: Cell<u64>,
    scans: Cell<u64>,
}

impl<S> CountingStore<S> {
    pub fn new(store: S) -> Self {
        Self { store, rows: Cell::new(0), scans: Cell::new(0) }
    }

    /// Returns the cost so far: one for each look-up, each scan, and each row that a scan visits.
    pub fn rows(&self) -> u64 {
        self.rows.get()
    }

    /// Returns the number of scans. On a large store, each reads a block in every level.
    pub fn scans(&self) -> u64 {
        self.scans.get()
    }

    fn count(&self) {
        self.rows.set(self.rows.get() + 1);
    }
}

impl<S: StateRead> StateRead for CountingStore<S> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.count();
        self.store.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        self.count();
        self.scans.set(self.scans.get() + 1);
        self.store.scan(from, to, descending, &mut |key, value| {
            self.count();
            visit(key, value)
        })
    }
}
