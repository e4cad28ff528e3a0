//! Creates the tables, and migrates the files of earlier schema versions.
//!
//! Each start creates the tables and indexes that are missing, from their definitions. A new one
//! keeps the schema version, because only a newer apply version uses it. So an upgrade can be
//! undone, and older nodes accept snapshots.

use rove_core::directory::{DirectoryError, tables};
use rusqlite::{Connection, TransactionBehavior};

use super::sql::{names, store};
use super::{checksums, statements};

/// The newest schema version. The versions 2 and 4 have only added tables.
const VERSION: u32 = 4;

/// The history of each table that has changed, with the schema version of each step. A published
/// step never changes; new steps are appended.
const STEPS: &[(u32, &str)] = &[
    (
        1,
        "CREATE TABLE meta (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        applied INTEGER NOT NULL,
        state_hash INTEGER NOT NULL,
        time_ms INTEGER NOT NULL,
        last_account INTEGER NOT NULL,
        last_device INTEGER NOT NULL,
        last_family INTEGER NOT NULL,
        last_gate INTEGER NOT NULL
     ) STRICT;",
    ),
    (3, "ALTER TABLE meta ADD COLUMN apply_version INTEGER NOT NULL DEFAULT 1;"),
];

/// The table of the checksums. Only earlier releases run the triggers, and each of their writes has
/// one of these two rows.
const CHECKSUMS: &str = "CREATE TABLE IF NOT EXISTS checksum (
        key BLOB PRIMARY KEY,
        sum INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE TRIGGER IF NOT EXISTS meta_voids_checksums AFTER INSERT ON meta BEGIN DELETE FROM checksum; END;
     CREATE TRIGGER IF NOT EXISTS restore_voids_checksums AFTER INSERT ON restore BEGIN DELETE FROM checksum; END;";

/// Returns the schema version of the file. Rejects a file of a newer program.
pub(super) fn check(connection: &Connection) -> Result<u32, DirectoryError> {
    let found: u32 = connection.query_row("PRAGMA user_version", [], |row| row.get(0)).map_err(store)?;
    if found > VERSION {
        return Err(DirectoryError::SchemaTooNew { found: found.into(), known: VERSION.into() });
    }
    Ok(found)
}

/// Applies all missing steps, and computes missing checksums and names, in one transaction.
pub(super) fn migrate(connection: &mut Connection) -> Result<(), DirectoryError> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate).map_err(store)?;
    // First, because a damaged version would look like that of another release.
    let is_sealed = checksums::is_sealed(&transaction).map_err(store)?;
    let found = check(&transaction)?;
    for (_, step) in STEPS.iter().filter(|(version, _)| *version > found) {
        transaction.execute_batch(step).map_err(store)?;
    }
    for table in tables::all() {
        transaction.execute_batch(&statements::create(table)).map_err(store)?;
    }
    transaction.execute_batch(CHECKSUMS).map_err(store)?;
    if found != VERSION {
        transaction.pragma_update(None, "user_version", VERSION).map_err(store)?;
    }
    // Earlier releases keep no index of people, and their writes remove the seal.
    if !is_sealed || found != VERSION || !names::are_current(&transaction).map_err(store)? {
        if is_sealed && found == VERSION {
            // New sums would hide damage.
            checksums::verify(&transaction).map_err(store)?;
        }
        names::rebuild(&transaction).map_err(store)?;
        checksums::compute(&transaction).map_err(store)?;
    }
    checksums::seal(&transaction).map_err(store)?;
    transaction.commit().map_err(store)
}
