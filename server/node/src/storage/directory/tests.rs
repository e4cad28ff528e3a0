//! Tests of the directory on a real disk.

mod damage;
mod model;
mod plans;
mod released;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use rove_core::directory::{DirectoryMachine, contract};
use rove_core::raft::{ConfState, Install};
use rove_protocol::ids::AccountId;

use super::*;

#[test]
fn sqlite_keeps_the_contract_of_directory_stores() {
    contract::suite(|| {
        let dir = tempfile::tempdir().unwrap();
        let db = DirectoryDb::open(dir.path()).unwrap();
        Kept { db, _dir: dir }
    });
}

#[test]
fn the_writer_flushes_the_cache_of_a_disk_on_macos() {
    let dir = tempfile::tempdir().unwrap();
    let db = DirectoryDb::open(dir.path()).unwrap();
    assert!(db.connection.pragma_query_value(None, "fullfsync", |row| row.get::<_, bool>(0)).unwrap());
}

/// A database that deletes its folder when it is dropped.
struct Kept {
    db: DirectoryDb,
    _dir: tempfile::TempDir,
}

impl DirectoryStore for Kept {
    fn transaction(
        &mut self,
        work: &mut dyn FnMut(&mut dyn DirectoryTx) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        let result = self.db.transaction(work);
        assert!(self.db.files().check(|| true).unwrap(), "each write keeps the checksums right");
        result
    }
    fn read(
        &self,
        work: &mut dyn FnMut(&dyn DirectoryRead) -> Result<(), DirectoryError>,
    ) -> Result<(), DirectoryError> {
        self.db.read(work)
    }
}

#[test]
fn a_reopened_database_has_its_committed_state() {
    let dir = tempfile::tempdir().unwrap();
    let mut db = DirectoryDb::open(dir.path()).unwrap();
    let mut machine = DirectoryMachine::load(&db.committed()).unwrap();
    let mut rows = db.begin().unwrap();
    machine.apply(&mut rows, 1, &contract::sign_up(1, 5_000, "alice"), &mut Vec::new()).unwrap();
    rows.commit().unwrap();
    assert_eq!(db.checkpoint().unwrap(), Some(1));
    drop(db);

    let db = DirectoryDb::open(dir.path()).unwrap();
    let again = DirectoryMachine::load(&db.committed()).unwrap();
    assert_eq!((again.applied(), again.state_hash()), (1, machine.state_hash()));
    assert!(db.reader().unwrap().rows().unwrap().account_by_handle("alice").unwrap().is_some());
}

#[test]
fn the_index_of_people_follows_the_writes_of_an_earlier_release() {
    let dir = tempfile::tempdir().unwrap();
    drop(filled(dir.path(), 1..=3));
    let earlier = Connection::open(dir.path().join("directory.db")).unwrap();
    let write = "UPDATE account SET name = 'Zoe' WHERE id = 2; INSERT OR REPLACE INTO meta SELECT * FROM meta";
    earlier.execute_batch(write).unwrap();
    drop(earlier);
    let db = DirectoryDb::open(dir.path()).unwrap();
    for (text, expected) in [("zoe", 1), ("", 3)] {
        let mut search = rove_core::directory::names::PeopleSearch::new(text, &[]).unwrap();
        search.step(&db.committed(), 9, &|_| false).unwrap();
        assert_eq!(search.found.len(), expected);
    }
    assert!(db.files().check(|| true).unwrap());
}

/// SQLite 3.51.1 could deadlock here, in one of several hundred such rounds, and a stopping node
/// hung.
#[test]
fn readers_that_close_at_the_same_time_do_not_deadlock() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..1_000 {
        let db = DirectoryDb::open(dir.path()).unwrap();
        let readers: Vec<_> = (0..4).map(|_| db.reader().unwrap()).collect();
        drop(db);
        let (closed, all_closed) = std::sync::mpsc::channel();
        let at_once = std::sync::Arc::new(std::sync::Barrier::new(readers.len()));
        for (number, mut reader) in readers.into_iter().enumerate() {
            let closed = closed.clone();
            let at_once = at_once.clone();
            std::thread::spawn(move || {
                reader.rows().unwrap().meta().unwrap();
                at_once.wait();
                // Spreads the closes slightly.
                (0..number * 7).for_each(|_| std::hint::spin_loop());
                drop(reader);
                closed.send(()).unwrap();
            });
        }
        for _ in 0..4 {
            all_closed.recv_timeout(std::time::Duration::from_secs(60)).expect("the readers deadlocked");
        }
    }
}

#[test]
fn a_checkpoint_that_a_reader_blocks_reports_nothing_durable() {
    let dir = tempfile::tempdir().unwrap();
    let mut db = DirectoryDb::open(dir.path()).unwrap();
    let mut machine = DirectoryMachine::load(&db.committed()).unwrap();
    let reader = Connection::open(dir.path().join("directory.db")).unwrap();
    reader.execute_batch("BEGIN").unwrap();
    let _: i64 = reader.query_row("SELECT count(*) FROM account", [], |row| row.get(0)).unwrap();
    let mut rows = db.begin().unwrap();
    machine.apply(&mut rows, 1, &contract::sign_up(1, 5_000, "alice"), &mut Vec::new()).unwrap();
    rows.commit().unwrap();
    assert_eq!(db.checkpoint().unwrap(), None);
    reader.execute_batch("COMMIT").unwrap();
    assert_eq!(db.checkpoint().unwrap(), Some(1));
}

#[test]
fn the_schema_is_one_that_programs_with_apply_version_3_accept() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(super::schema::check(&DirectoryDb::open(dir.path()).unwrap().connection).unwrap(), 4);
}

fn make_newer(connection: &Connection) {
    connection.pragma_update(None, "user_version", 999).unwrap();
    checksums::seal(connection).unwrap();
}

#[test]
fn a_newer_schema_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(DirectoryDb::open(dir.path()).unwrap());
    make_newer(&Connection::open(dir.path().join("directory.db")).unwrap());
    assert!(matches!(DirectoryDb::open(dir.path()), Err(DirectoryError::SchemaTooNew { found: 999, .. })));
}

#[test]
fn a_file_that_is_not_a_database_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("directory.db"), [7; 8_192]).unwrap();
    assert!(matches!(DirectoryDb::open(dir.path()), Err(DirectoryError::Corrupt(_))));
}

#[test]
fn only_the_owner_can_read_the_files() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("directory");
    let mut db = DirectoryDb::open(&folder).unwrap();
    let mut machine = DirectoryMachine::load(&db.committed()).unwrap();
    let mut rows = db.begin().unwrap();
    machine.apply(&mut rows, 1, &contract::sign_up(1, 5_000, "alice"), &mut Vec::new()).unwrap();
    rows.commit().unwrap();
    for entry in fs::read_dir(&folder).unwrap() {
        let entry = entry.unwrap();
        assert_eq!(entry.metadata().unwrap().permissions().mode() & 0o077, 0, "{:?}", entry.path());
    }
}

#[test]
fn a_reader_cannot_write() {
    let dir = tempfile::tempdir().unwrap();
    let db = DirectoryDb::open(dir.path()).unwrap();
    let mut reader = db.reader().unwrap();
    assert!(reader.rows().unwrap().connection().execute("DELETE FROM account", []).is_err());
}

/// Opens a directory and adds accounts.
fn filled(dir: &Path, accounts: std::ops::RangeInclusive<u64>) -> (DirectoryDb, DirectoryMachine) {
    let mut db = DirectoryDb::open(dir).unwrap();
    let mut machine = DirectoryMachine::load(&db.committed()).unwrap();
    for number in accounts {
        sign_up(&mut db, &mut machine, number);
    }
    (db, machine)
}

fn sign_up(db: &mut DirectoryDb, machine: &mut DirectoryMachine, number: u64) {
    let mut rows = db.begin().unwrap();
    let entry = contract::sign_up(number, 5_000, &format!("account{number}"));
    machine.apply(&mut rows, number, &entry, &mut Vec::new()).unwrap();
    rows.commit().unwrap();
}

/// Stages a complete copy of `capture` in `to`.
fn ship(capture: DirectoryCapture, to: &DirectoryDb, limit: usize) -> StagedDirectory {
    let copy = capture.copy(|| true).unwrap().unwrap();
    let mut staged = to.files().stage().unwrap();
    for number in 0.. {
        let Some(chunk) = copy.chunk(number, limit).unwrap() else { break };
        assert_eq!(copy.chunk(number, limit).unwrap().unwrap(), chunk, "a chunk never changes");
        staged.write(&chunk).unwrap();
    }
    staged
}

fn install(index: u64) -> Install {
    Install { index, term: 4, conf_state: ConfState { voters: vec![1, 2, 3], ..ConfState::default() } }
}

/// Returns the names of the files in a folder, sorted.
fn files_of(dir: &Path) -> Vec<String> {
    let mut files: Vec<String> =
        fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    files.sort();
    files
}

fn killed_now(dir: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in files_of(dir) {
        fs::copy(dir.join(&file), copy.path().join(&file)).unwrap();
    }
    copy
}

#[test]
fn readers_follow_to_an_installed_snapshot() {
    let one = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    let (mut from, mut machine) = filled(one.path(), 1..=50);
    let (mut to, _) = filled(other.path(), 1..=3);
    let mut reader = to.reader().unwrap();
    assert!(reader.rows().unwrap().account(AccountId(50)).unwrap().is_none());
    let capture = from.files().capture().unwrap();
    let hash = machine.state_hash();
    sign_up(&mut from, &mut machine, 51);
    assert_eq!(capture.applied(), 50);
    let staged = ship(capture, &to, 10_000);
    assert_eq!(staged.applied().unwrap(), 50);
    assert_eq!(to.committed().meta().unwrap().applied, 3, "a staged database is not visible");
    to.install(staged, &install(50)).unwrap();
    let mut installed = DirectoryMachine::load(&to.committed()).unwrap();
    assert_eq!((installed.applied(), installed.state_hash()), (50, hash));
    assert!(reader.rows().unwrap().account(AccountId(50)).unwrap().is_some());
    sign_up(&mut to, &mut installed, 51);
    assert!(reader.rows().unwrap().account(AccountId(51)).unwrap().is_some());
    assert_eq!(to.checkpoint().unwrap(), Some(51));

    drop((to, reader));
    let to = DirectoryDb::open(other.path()).unwrap();
    assert_eq!(to.files().installed().unwrap(), Some(install(50)));
    assert_eq!(DirectoryMachine::load(&to.committed()).unwrap().state_hash(), machine.state_hash());
    drop(to);
    assert_eq!(files_of(other.path()), ["current", "directory-1.db"], "the old database is deleted");
    drop(from);
    assert_eq!(files_of(one.path()), ["directory.db"], "the copy is deleted");
}

#[test]
fn a_crash_leaves_either_the_old_or_the_new_database() {
    let one = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    let (from, _) = filled(one.path(), 1..=50);
    let (mut to, _) = filled(other.path(), 1..=3);
    let copying = from.files().capture().unwrap().copy(|| true).unwrap();
    let sender = killed_now(one.path());
    assert!(files_of(sender.path()).iter().any(|file| file.starts_with("copy-")));
    drop(DirectoryDb::open(sender.path()).unwrap());
    assert_eq!(files_of(sender.path()), ["directory.db"]);
    drop(copying);

    let staged = ship(from.files().capture().unwrap(), &to, 10_000);
    assert_eq!(staged.applied().unwrap(), 50);
    let before = killed_now(other.path());
    to.install(staged, &install(50)).unwrap();
    let after = killed_now(other.path());
    // As if the process had died before it deleted the old database.
    fs::copy(one.path().join("directory.db"), after.path().join("directory.db")).unwrap();
    fs::write(after.path().join("directory.db-wal"), "old").unwrap();
    for (image, applied, installed, files) in
        [(before, 3, None, vec!["directory.db"]), (after, 50, Some(install(50)), vec!["current", "directory-1.db"])]
    {
        let db = DirectoryDb::open(image.path()).unwrap();
        assert_eq!((db.committed().meta().unwrap().applied, db.files().installed().unwrap()), (applied, installed));
        drop(db);
        assert_eq!(files_of(image.path()), files);
    }
}

#[test]
fn a_damaged_newer_or_cancelled_snapshot_is_refused() {
    let one = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    let (mut from, _) = filled(one.path(), 1..=200);
    let (to, _) = filled(other.path(), 1..=3);
    assert!(from.files().capture().unwrap().copy(|| false).unwrap().is_none());
    let copy = from.files().capture().unwrap().copy(|| true).unwrap().unwrap();
    let chunk = copy.chunk(0, 100_000_000).unwrap().unwrap();
    for (cut, bytes) in [chunk.slice(..chunk.len() / 2), vec![9; 100_000].into()].into_iter().enumerate() {
        let mut staged = to.files().stage().unwrap();
        staged.write(&bytes).unwrap();
        assert!(staged.applied().is_err(), "{cut}");
        staged.discard();
    }
    make_newer(&from.connection);
    let staged = ship(from.files().capture().unwrap(), &to, 10_000);
    assert!(matches!(staged.applied(), Err(DirectoryError::SchemaTooNew { found: 999, .. })));
    staged.discard();
    from.checkpoint().unwrap();
    assert!(files_of(other.path()).iter().all(|file| file.starts_with("directory.db")), "{:?}", files_of(other.path()));
}

#[test]
fn a_damaged_pointer_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(DirectoryDb::open(dir.path()).unwrap());
    fs::write(dir.path().join("current"), [1; 40]).unwrap();
    assert!(matches!(DirectoryDb::open(dir.path()), Err(DirectoryError::Corrupt(_))));
    assert!(dir.path().join("directory.db").exists(), "nothing is deleted");
}
