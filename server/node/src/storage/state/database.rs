//! RocksDB, with a memory for damaged files.
//!
//! All readers and writers of the state report their errors here. So no caller has to know which
//! errors mean that the state of this node must be replaced.

use std::ops::Deref;

use rocksdb::{DB, ErrorKind};
use rove_core::store::StoreError;

use crate::storage::damaged::Damage;

pub(super) struct Database {
    db: DB,
    damage: Damage,
}

impl Database {
    pub(super) fn new(db: DB) -> Self {
        Self { db, damage: Damage::default() }
    }

    /// Converts an error of RocksDB, and remembers it if files are damaged.
    pub(super) fn error(&self, source: rocksdb::Error) -> StoreError {
        let error = error(source);
        if let StoreError::Corrupt(reason) = &error {
            self.damage.found(reason);
        }
        error
    }

    pub(super) fn damage(&self) -> &Damage {
        &self.damage
    }
}

impl Deref for Database {
    type Target = DB;

    fn deref(&self) -> &DB {
        &self.db
    }
}

pub(super) fn error(error: rocksdb::Error) -> StoreError {
    let damaged = error.kind() == ErrorKind::Corruption || is_unreadable(error.as_ref());
    if damaged { StoreError::Corrupt(error.into_string()) } else { StoreError::Failed(error.into_string()) }
}

/// Returns whether an I/O error means that a file is missing or has unreadable blocks. RocksDB
/// returns only a text: its own name for the operation, and the system's name for the error. A
/// write that fails is different: the old files are intact.
fn is_unreadable(error: &str) -> bool {
    let missing = error.contains("No such file or directory");
    let unreadable = error.contains("Input/output error")
        && ["While pread", "While reading"].iter().any(|name| error.contains(name));
    error.starts_with("IO error") && (missing || unreadable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_and_unreadable_files_count_as_damage() {
        let unreadable = "IO error: While pread offset 0 len 5: /d/state/000012.sst: Input/output error";
        let missing = "IO error: No such file or directory: While open a file for random read: /d/state/000012.sst";
        assert!(is_unreadable(unreadable) && is_unreadable(missing));
        for intact in [
            "IO error: No space left on device: While appending to file: /d/state/000012.sst: No space left on device",
            "IO error: While fdatasync: /thread/state/000012.sst: Input/output error",
            "IO error: While open a file for random read: /d/state/000012.sst: Too many open files",
        ] {
            assert!(!is_unreadable(intact), "{intact}");
        }
    }
}
