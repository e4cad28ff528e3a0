//! The definitions of the tables describe the files that releases have written.

use std::collections::BTreeSet;

use rove_core::directory::MemoryDirectory;
use rove_core::directory::tables::{self, Row, Scan, Selection};

use super::*;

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
fn a_new_file_has_the_schema_of_the_last_release() {
    let released = copy_of("f4308f68/full/data");
    let dir = tempfile::tempdir().unwrap();
    let schema = schema_of(&DirectoryDb::open(dir.path()).unwrap().connection);
    assert_eq!(schema, schema_of(&connection(&released)));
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

/// Decodes all rows of a table, and encodes them again.
fn transcribe<R: Row, A, B>(all: Selection<R, A, B>, from: &dyn DirectoryRead, to: &mut MemoryDirectory) {
    all.list(from).unwrap().into_iter().for_each(|row| row.put(to).unwrap());
}

#[test]
fn the_checksums_and_the_values_of_the_last_release_are_those_of_this_one() {
    for fixture in ["full/data", "team/data", "backend/data", "encrypted/data", "cluster/node-1", "lost/data"] {
        let dir = copy_of(&format!("f4308f68/{fixture}"));
        let files = DirectoryFiles::open(dir.path()).unwrap();
        // The writer would compute the checksums anew if it did not know their seal.
        assert!(files.check(|| true).unwrap(), "{fixture}");
        let mut reader = files.reader().unwrap();
        let rows = reader.rows().unwrap();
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
