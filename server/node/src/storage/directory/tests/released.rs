//! The definitions of the tables describe the files that releases have written.

use std::collections::BTreeSet;

use rove_core::directory::MemoryDirectory;
use rove_core::directory::tables::{self, Row, Scan, Selection};
use xxhash_rust::xxh3::xxh3_64;

use super::*;

/// The number of lookups in 0.1.2.
const RELEASED_LOOKUPS: usize = 34;

/// Copies the directory of a fixture, so that the fixture stays as it is.
fn copy_of(fixture: &str) -> tempfile::TempDir {
    killed_now(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures").join(fixture).join("directory"))
}

fn connection(dir: &tempfile::TempDir) -> Connection {
    Connection::open(dir.path().join("directory.db")).unwrap()
}

fn schema_of(connection: &Connection) -> BTreeSet<String> {
    let mut statement = connection.prepare("SELECT coalesce(sql, name) FROM sqlite_schema").unwrap();
    statement.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
}

#[test]
fn a_new_file_has_the_schema_of_the_last_release_and_the_policy() {
    let released = copy_of("f4308f68/full/data");
    let dir = tempfile::tempdir().unwrap();
    let schema = schema_of(&DirectoryDb::open(dir.path()).unwrap().connection);
    let released = schema_of(&connection(&released));
    assert_eq!(released.difference(&schema).next(), None);
    let added: Vec<_> = schema.difference(&released).collect();
    assert!(matches!(added[..], [table] if table.starts_with("CREATE TABLE policy (")), "{added:?}");
}

#[test]
fn each_earlier_schema_version_migrates() {
    let undo = ["DROP TABLE push_target", "ALTER TABLE meta DROP COLUMN apply_version", "DROP TABLE members"];
    let new = tempfile::tempdir().unwrap();
    let expected = schema_of(&DirectoryDb::open(new.path()).unwrap().connection);
    for version in 1..=4 {
        let dir = copy_of("2026-12/node-1");
        let steps = undo[..4 - version].join(";");
        connection(&dir).execute_batch(&format!("{steps}; PRAGMA user_version = {version}")).unwrap();
        let db = DirectoryDb::open(dir.path()).unwrap();
        assert_eq!(schema_of(&db.connection), expected, "{version}");
        assert_eq!(db.committed().account_ids(AccountId(0), 9).unwrap().len(), 4);
        assert!(db.committed().meta().unwrap().applied > 0 && db.files().check(|| true).unwrap());
    }
}

/// Returns the keys and their sums. The first one is the seal.
fn sums_of(connection: &Connection) -> Vec<(Vec<u8>, i64)> {
    let mut statement = connection.prepare("SELECT key, sum FROM checksum ORDER BY key").unwrap();
    statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap().map(Result::unwrap).collect()
}

/// Decodes all rows of a table, and encodes them again.
fn transcribe<R: Row, A, B>(all: Selection<R, A, B>, from: &dyn DirectoryRead, to: &mut MemoryDirectory) {
    all.list(from).unwrap().into_iter().for_each(|row| row.put(to).unwrap());
}

#[test]
fn the_checksums_and_the_values_of_the_last_release_are_those_of_this_one() {
    for fixture in ["full/data", "team/data", "backend/data", "encrypted/data", "cluster/node-1", "lost/data"] {
        let dir = copy_of(&format!("f4308f68/{fixture}"));
        let files = DirectoryFiles::open(dir.path()).unwrap();
        let released = sums_of(&Connection::open(files.database(files.current())).unwrap());
        let lookups = lookups::all().into_iter().take(RELEASED_LOOKUPS);
        let layout: String = lookups.map(lookups::Lookup::layout).collect();
        assert_eq!(released[0].0[1..], xxh3_64(layout.as_bytes()).to_be_bytes(), "{fixture}: the seal");
        // This program has more lookups, so it computes all sums again.
        let db = DirectoryDb::open(dir.path()).unwrap();
        assert_eq!(sums_of(&db.connection)[1..], released[1..], "{fixture}");
        let rows = &db.committed();
        let mut encoded = MemoryDirectory::default();
        macro_rules! transcribe {
            ($($all:ident)*) => { $(transcribe(tables::$all, rows, &mut encoded);)* };
        }
        transcribe!(
            META MEMBERS INVITATIONS RESTORE HOOKS OUTBOX ACCOUNTS DEVICES ACCESS_TOKENS REFRESH_TOKENS FAMILIES
            IDEMPOTENCY CODES PUSH_TARGETS PUSH_CLAIMS STATUSES AVATARS USAGE LINKS ERASURES IDENTITY_KEYS LEAVES
            KEY_PACKAGES APP_KEYS APP_USERS TEAM NAME_ENTRIES POLICY
        );
        let mut stored = MemoryDirectory::default();
        for table in tables::all() {
            rows.scan(table, &Scan::of(table.key()), &mut |row| stored.put(table, row).map(|()| true)).unwrap();
        }
        assert_eq!(encoded, stored, "{fixture}");
    }
}
