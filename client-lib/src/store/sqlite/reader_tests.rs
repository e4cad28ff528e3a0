//! Another connection reads the store, as a database browser may.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use rove_protocol::ids::WriterId;
use rusqlite::{Connection, OpenFlags};

use super::SqliteStore;
use crate::store::Extent;

fn open(folder: &Path) -> SqliteStore {
    SqliteStore::open(&folder.join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap().0
}

fn has_text(folder: &Path) -> bool {
    let files = ["a.db", "a.db-wal"].map(|name| std::fs::read(folder.join(name)).unwrap_or_default());
    files.concat().windows(7).any(|bytes| bytes == b"kumquat")
}

/// Begins a read, and then writes and erases texts that leave copies in the gaps of pages.
fn erase_beside_reader(store: &SqliteStore, flags: OpenFlags) -> Connection {
    assert!(store.scrub().unwrap());
    let reader = Connection::open_with_flags(store.path(), flags).unwrap();
    reader.execute_batch("BEGIN").unwrap();
    reader.query_row("SELECT count(*) FROM writer", [], |_| Ok(())).unwrap();
    let inner = store.inner().unwrap();
    inner.connection.execute_batch("BEGIN; CREATE TABLE t (a PRIMARY KEY, b) WITHOUT ROWID").unwrap();
    for step in 0..3_000_u32 {
        let text = "kumquat ".repeat([1, 5, 40, 90, 600][step as usize % 5]);
        inner.connection.execute("REPLACE INTO t VALUES (?1, ?2)", (step * 7_919 % 1_201, text)).unwrap();
    }
    inner.connection.execute_batch("COMMIT; UPDATE t SET b = replace(b, 'kumquat', '-------')").unwrap();
    reader
}

#[test]
fn a_scrub_does_not_wait_for_a_reader_and_succeeds_after_it() {
    static HAS_WAITED: AtomicBool = AtomicBool::new(false);
    fn note_wait(_: i32) -> bool {
        HAS_WAITED.store(true, Ordering::SeqCst);
        false
    }
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let reader = erase_beside_reader(&store, OpenFlags::SQLITE_OPEN_READ_ONLY);
    store.inner().unwrap().connection.busy_handler(Some(note_wait)).unwrap();
    assert!(!store.scrub().unwrap() && !HAS_WAITED.load(Ordering::SeqCst));
    store.pause();
    store.resume().unwrap();
    assert!(store.needs_scrub());
    drop(reader);
    assert!(store.scrub().unwrap() && !store.needs_scrub() && !has_text(folder.path()));
}

#[test]
fn texts_that_a_reader_has_kept_leave_the_files_at_the_next_start() {
    for flags in [OpenFlags::SQLITE_OPEN_READ_ONLY, OpenFlags::SQLITE_OPEN_READ_WRITE] {
        for logs_out in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let store = open(folder.path());
            let reader = erase_beside_reader(&store, flags);
            if logs_out {
                store.wipe().unwrap();
            }
            drop(store);
            drop(reader);
            assert!(logs_out || has_text(folder.path()));
            let _store = open(folder.path());
            assert!(!has_text(folder.path()), "{flags:?}, logout: {logs_out}");
        }
    }
}

#[test]
fn an_idle_connection_keeps_no_text_in_the_wal_of_a_closed_store() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let reader = erase_beside_reader(&store, OpenFlags::SQLITE_OPEN_READ_ONLY);
    reader.execute_batch("COMMIT").unwrap();
    drop(store);
    assert!(!has_text(folder.path()));
}
