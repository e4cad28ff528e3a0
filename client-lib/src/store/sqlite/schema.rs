//! The tables, and the migration from released versions.

use rove_client_core::messages::timeline::thread_of;
use rove_client_core::outbox::LocalId;
use rove_client_core::storage::key::Key;
use rove_protocol::message::{Body as _, Event};
use rusqlite::Connection;

use super::keys::KEYS;
use super::released;
use super::search::TEXTS;
use super::values::{blob, failed, int};
use crate::Error;

/// The version of the tables, stored in `user_version`. A newer database is rejected, and a
/// released one is migrated.
pub(super) const VERSION: i64 = 18;

/// The tables that all versions have. The events refer to a conversation by a small integer. That
/// saves 16 bytes for each event, and again in its index.
const LOG: &str = "
CREATE TABLE writer (one INTEGER PRIMARY KEY CHECK (one = 1), writer BLOB NOT NULL, commits INTEGER NOT NULL) STRICT;
CREATE TABLE events (
    conversation INTEGER NOT NULL, seq INTEGER NOT NULL, refers_to INTEGER NOT NULL, event BLOB NOT NULL,
    PRIMARY KEY (conversation, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX referring ON events (conversation, refers_to) WHERE refers_to > 0;
";

/// The tables for the core's other rows. `listed` is NULL until the client has written the row.
const ROWS: &str = "
CREATE TABLE rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE conversations (
    conversation INTEGER PRIMARY KEY, id BLOB NOT NULL UNIQUE, listed INTEGER, rank INTEGER NOT NULL DEFAULT 0,
    row BLOB NOT NULL
) STRICT;
CREATE INDEX ranks ON conversations (listed, rank, id);
CREATE TABLE names (account INTEGER PRIMARY KEY, handle_look TEXT, name_look TEXT, row BLOB NOT NULL) STRICT;
CREATE INDEX handle_looks ON names (handle_look);
CREATE INDEX name_looks ON names (name_look);
";

/// Migrates version 3 to 4.
const FROM_3: &str = "
ALTER TABLE conversations ADD COLUMN unheld INTEGER;
ALTER TABLE conversations ADD COLUMN mentions BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN notify BLOB NOT NULL DEFAULT x'';
";

/// Migrates version 4 to 13. Without inbox cursors, the server sends all entries again, and they
/// fill the new columns.
const FROM_4: &str = "
ALTER TABLE conversations ADD COLUMN draft TEXT NOT NULL DEFAULT '';
ALTER TABLE conversations ADD COLUMN read_sent INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN known_seq INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN known_id INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN standing INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN standing_by INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN mentioned_by BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN flags BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN settings BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN asking BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN threads BLOB NOT NULL DEFAULT x'';
UPDATE conversations SET read_sent = read;
ALTER TABLE outbox ADD COLUMN forwarded INTEGER NOT NULL DEFAULT 0;
ALTER TABLE outbox ADD COLUMN extensions BLOB NOT NULL DEFAULT x'';
ALTER TABLE names ADD COLUMN avatar BLOB;
CREATE TABLE expiring (conversation INTEGER, seq INTEGER, at_ms INTEGER, PRIMARY KEY (conversation, seq));
CREATE TABLE networks_without_udp (rank INTEGER PRIMARY KEY, name TEXT);
DELETE FROM inbox;
";

/// Migrates version 13 to 14, together with a new, empty index of texts. `unindexed` has one row
/// while stored messages are missing in the index: the event after which they begin.
const FROM_13: &str = "
DROP TABLE IF EXISTS texts;
CREATE TABLE unindexed (conversation INTEGER NOT NULL, seq INTEGER NOT NULL) STRICT;
INSERT INTO unindexed SELECT 0, 0 WHERE EXISTS (SELECT 1 FROM events);
";

/// Migrates version 14 to 16.
const FROM_14: &str = "
ALTER TABLE names ADD COLUMN is_bot INTEGER NOT NULL DEFAULT 0;
ALTER TABLE names ADD COLUMN user_id TEXT;
ALTER TABLE conversations ADD COLUMN drafts BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN unread BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN listed INTEGER;
ALTER TABLE conversations ADD COLUMN rank INTEGER NOT NULL DEFAULT 0;
";

/// Migrates version 16 to 17.
const FROM_16: &str = "CREATE TABLE decisions (id INTEGER PRIMARY KEY, record BLOB NOT NULL);";

/// Removes the words of a deleted entry at once. Otherwise they stay in the file until the index is
/// merged.
const ERASES: &str = "INSERT INTO texts (texts, rank) VALUES ('secure-delete', 1)";

/// Returns the version of a database, unless a later release has written it.
pub(super) fn version(connection: &Connection) -> Result<i64, Error> {
    match connection.pragma_query_value(None, "user_version", |row| row.get(0)).map_err(failed)? {
        found @ 0..=VERSION => Ok(found),
        found => Err(Error::StoreVersion { found, known: VERSION }),
    }
}

/// Creates the tables, or migrates them to the current version, in one transaction.
pub(super) fn migrate(connection: &mut Connection) -> Result<(), Error> {
    let found = version(connection)?;
    let steps: &[&str] = match found {
        0 => &[LOG, ROWS, FROM_13, TEXTS, KEYS],
        3 => &[FROM_3, FROM_4, FROM_13, TEXTS, KEYS, FROM_14, FROM_16],
        4 => &[FROM_4, FROM_13, TEXTS, KEYS, FROM_14, FROM_16],
        13 => &[FROM_13, TEXTS, KEYS, FROM_14, FROM_16],
        14 => &[FROM_14, FROM_16],
        16 => &[FROM_16],
        17 => &[],
        VERSION => return Ok(()),
        _ => return Err(Error::store(format!("no release has written stores of version {found}; use another path"))),
    };
    let transaction = connection.transaction().map_err(failed)?;
    transaction.execute_batch(&steps.concat()).map_err(failed)?;
    if steps.contains(&FROM_4) {
        index_extensions(&transaction).map_err(failed)?;
    }
    if found > 0 {
        released::migrate(&transaction, ROWS)?;
    }
    transaction.execute_batch(ERASES).map_err(failed)?;
    transaction.pragma_update(None, "user_version", VERSION).map_err(failed)?;
    transaction.commit().map_err(failed)
}

/// Indexes the replies and disappearing messages that an earlier version stored as plain messages.
fn index_extensions(connection: &Connection) -> rusqlite::Result<()> {
    let mut statement = connection.prepare("SELECT conversation, seq, event FROM events")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let key: i64 = row.get(0)?;
        let seq: i64 = row.get(1)?;
        let Ok(event) = Event::decode_body(blob(row, 2)?) else { continue };
        if let Some(at_ms) = event.expires_ms() {
            connection.execute("INSERT OR REPLACE INTO expiring VALUES (?1, ?2, ?3)", [key, seq, int(at_ms)])?;
        }
        if let Some(root) = thread_of(&event).filter(|root| *root != event.refers_to) {
            let update = "UPDATE events SET refers_to = ?3 WHERE conversation = ?1 AND seq = ?2";
            connection.execute(update, [key, seq, int(root.0)])?;
        }
    }
    Ok(())
}

/// Deletes all data except the store's writer, which detects copies of the store, and the highest
/// local id.
pub(super) fn empty(connection: &mut Connection) -> Result<(), Error> {
    let transaction = connection.transaction().map_err(failed)?;
    let last_local = [0, u64::MAX].map(|local| Key::LastLocal(LocalId(local)).to_bytes());
    transaction.execute("DELETE FROM rows WHERE key NOT BETWEEN ?1 AND ?2", last_local).map_err(failed)?;
    for table in ["conversations", "events", "names", "unindexed", "keys", "key_secrets"] {
        transaction.execute(&format!("DELETE FROM {table}"), []).map_err(failed)?;
    }
    // `DELETE` would leave the text of the entries in the file.
    transaction.execute_batch("DROP TABLE texts").map_err(failed)?;
    transaction.execute_batch(TEXTS).map_err(failed)?;
    transaction.execute_batch(ERASES).map_err(failed)?;
    transaction.commit().map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_of_a_later_version_is_left_alone() {
        let mut later = Connection::open_in_memory().unwrap();
        later.pragma_update(None, "user_version", VERSION + 1).unwrap();
        assert!(matches!(migrate(&mut later), Err(Error::StoreVersion { found, .. }) if found == VERSION + 1));
    }
}
