//! Computes the state hash of the directory. All changes pass through a [`Recorder`] to the store.

use xxhash_rust::xxh3::Xxh3;

use crate::directory::error::DirectoryError;
use crate::directory::rows::Meta;
use crate::directory::store::write::{Change, record};
use crate::directory::store::{DirectoryRead, DirectoryTx, Visitor};
use crate::directory::tables::{Scan, Table, Value};

/// Forwards changes to the store and adds them to the hash.
pub(super) struct Recorder<'a, T: DirectoryTx + ?Sized> {
    tx: &'a mut T,
    hash: Xxh3,
}

impl<'a, T: DirectoryTx + ?Sized> Recorder<'a, T> {
    /// Starts the hash of the entry `index`. `previous` is the hash of the entry before it.
    pub(super) fn new(tx: &'a mut T, previous: u64, index: u64) -> Self {
        let mut hash = Xxh3::new();
        hash.update(&previous.to_be_bytes());
        hash.update(&index.to_be_bytes());
        Self { tx, hash }
    }

    /// Returns the hash after this entry.
    pub(super) fn finish(mut self, meta: &Meta) -> u64 {
        // Writing to memory cannot fail. If it did, it would fail on every replica.
        let _ = record(&mut self, Change::Meta, meta);
        self.hash.digest()
    }

    /// Adds a raise of the apply version to the hash.
    pub(super) fn apply_version(&mut self, version: u16) -> Result<(), DirectoryError> {
        record(self, Change::ApplyVersion, &version)
    }
}

impl<T: DirectoryTx + ?Sized> DirectoryRead for Recorder<'_, T> {
    fn scan(&self, table: &'static Table, scan: &Scan, visit: &mut Visitor<'_>) -> Result<(), DirectoryError> {
        self.tx.scan(table, scan, visit)
    }
}

impl<T: DirectoryTx + ?Sized> DirectoryTx for Recorder<'_, T> {
    fn put(&mut self, table: &'static Table, row: Vec<Value>) -> Result<(), DirectoryError> {
        self.tx.put(table, row)
    }

    fn remove(&mut self, table: &'static Table, scan: &Scan) -> Result<(), DirectoryError> {
        self.tx.remove(table, scan)
    }

    fn record(&mut self, kind: u8, arguments: &[u8]) {
        self.hash.update(&[kind]);
        self.hash.update(&(arguments.len() as u64).to_be_bytes());
        self.hash.update(arguments);
    }
}
