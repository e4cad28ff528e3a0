//! Migrates the store of each release, also after a kill or a failed write in the middle.

#[path = "../../../../tests/e2e/fixtures/full/columns.rs"]
mod columns;

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use columns::Records;
use rusqlite::Connection;

use super::{connect, load, schema};

/// The variable that gives the child process its store.
const STORE: &str = "ROVE_TEST_MIGRATED_STORE";
/// The steps of the limit, in blocks of 512 bytes: a little over one frame of the WAL, so that
/// the writes end at different places within frames.
const STEP_BLOCKS: usize = 11;
/// A smaller limit than 32 KiB stops SQLite at the index of its WAL, before the migration.
const FIRST_BLOCKS: usize = 64;

/// Returns the databases in the folders `client` below `folder`.
fn released_stores(folder: &Path) -> Vec<PathBuf> {
    let is_store = |path: &Path| path.extension().is_some_and(|it| it == "db") && path.iter().any(|it| it == "client");
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| if path.is_dir() { released_stores(&path) } else { vec![path] })
        .filter(|it| is_store(it))
        .collect()
}

fn all_stores() -> Vec<PathBuf> {
    released_stores(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures"))
}

fn copy(fixture: &Path) -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.db");
    std::fs::write(&path, std::fs::read(fixture).unwrap()).unwrap();
    (folder, path)
}

/// No fixture has version 3, so this takes the last step back from the oldest one.
fn store_of_version_3() -> (tempfile::TempDir, PathBuf) {
    let (folder, path) = copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures/2026-12/client/alice.db"));
    let back = "ALTER TABLE conversations DROP COLUMN unheld; ALTER TABLE conversations DROP COLUMN mentions;
                ALTER TABLE conversations DROP COLUMN notify; PRAGMA user_version = 3";
    Connection::open(&path).unwrap().execute_batch(back).unwrap();
    (folder, path)
}

fn version_and_records(path: &Path) -> (i64, Records) {
    let connection = Connection::open(path).unwrap();
    assert_eq!(connection.query_row("PRAGMA integrity_check", [], |row| row.get(0)), Ok("ok".to_owned()));
    (schema::version(&connection).unwrap(), columns::of_client(&connection))
}

/// Opens a store, and checks that it has each record of its release.
fn assert_whole(path: &Path, version: i64, before: &Records, fixture: &Path) {
    let (_lock, _checkpoints, connection) = connect(path).unwrap();
    let loaded = load::load(&connection).unwrap();
    assert_eq!(loaded.conversations.len(), before["client/conversations"].len());
    let after = columns::of_client(&connection);
    for (table, rows) in before {
        // The first search builds the index again, and the server sends the inbox again.
        if (table == "client/texts" && version < 14) || (table == "client/inbox" && version < 13) {
            continue;
        }
        for old in rows {
            let is_kept =
                after[table].iter().any(|new| old.iter().all(|(column, value)| new.get(column) == Some(value)));
            assert!(is_kept, "{}, {table}: {old:?} is not in {:?}", fixture.display(), after[table]);
        }
        let has_defaults = ["client/inbox", "client/decisions"].contains(&table.as_str());
        assert!(has_defaults || after[table].len() == rows.len(), "{}, {table}", fixture.display());
    }
}

/// Migrates in another process, whose files cannot grow beyond a limit. The system kills it at the
/// first write beyond that. If it `survives` the signal, the write fails instead.
fn migrate_with_limit(path: &Path, blocks: usize, survives: bool) -> ExitStatus {
    let trap = if survives { "trap '' XFSZ;" } else { "" };
    let script = format!("{trap} ulimit -c 0; ulimit -f {blocks}; exec \"$0\" a_migration_survives");
    let mut child = Command::new("sh");
    child.args(["-c", &script]).arg(std::env::current_exe().unwrap()).env(STORE, path).output().unwrap().status
}

#[test]
fn a_migration_survives_a_kill_and_a_failed_write_at_any_point() {
    if let Some(path) = std::env::var_os(STORE) {
        // The store stays open, as after a crash.
        std::process::exit(connect(path.as_ref()).map(std::mem::forget).map_or(3, |()| 0));
    }
    let mut versions = BTreeSet::new();
    let (_oldest, version_3) = store_of_version_3();
    for fixture in all_stores().into_iter().chain([version_3]) {
        let (_original, path) = copy(&fixture);
        let (version, before) = version_and_records(&path);
        versions.insert(version);
        let mut interruptions = 0;
        for blocks in (FIRST_BLOCKS..).step_by(STEP_BLOCKS) {
            let (_folder, path) = copy(&fixture);
            let survives = interruptions % 2 == 1;
            let status = migrate_with_limit(&path, blocks, survives);
            if !status.success() {
                assert!(if survives { status.code() == Some(3) } else { status.signal().is_some() }, "{status}");
                // The earlier release would still find its store.
                assert!(version_and_records(&path) == (version, before.clone()), "{}", fixture.display());
                interruptions += 1;
            }
            assert_whole(&path, version, &before, &fixture);
            if status.success() {
                break;
            }
        }
        assert!(interruptions >= 4 || version == schema::VERSION, "{}: {interruptions}", fixture.display());
    }
    assert!(versions.is_superset(&[3, 4, 13, 14, 16, 17].into()), "{versions:?}");
}

#[cfg(feature = "encryption")]
#[test]
fn an_extension_reads_the_same_before_and_after_the_migration() {
    let mut encrypted = 0;
    for fixture in all_stores().iter().filter(|path| path.iter().any(|part| part == "encrypted")) {
        let (_old_folder, old) = copy(fixture);
        let (_new_folder, new) = copy(fixture);
        let (_lock, _checkpoints, connection) = connect(&new).unwrap();
        for row in load::load(&connection).unwrap().conversations {
            let [before, after] = [&old, &new].map(|path| {
                let peek = super::Peek::read(path, row.id, std::time::Duration::ZERO).unwrap();
                peek.map(|peek| (peek.me, peek.cursor, peek.events, peek.keys))
            });
            assert!(before == after && after.is_some() == row.settings.is_encrypted(), "{}", fixture.display());
            encrypted += usize::from(after.is_some());
        }
    }
    assert!(encrypted > 0);
}
