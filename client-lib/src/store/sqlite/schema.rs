//! The tables, and the migration from earlier versions.

use rove_client_core::first_page::look;
use rove_client_core::messages::timeline::thread_of;
use rove_client_core::storage::store::NameRow;
use rove_protocol::message::{Body as _, Event};
use rusqlite::Connection;

use super::keys::KEYS;
use super::load;
use super::search::TEXTS;
use super::values::{blob, failed, int};
use crate::Error;

/// The version of the tables, stored in `user_version`. A newer database is rejected, and an older
/// one is migrated step by step.
const SCHEMA_VERSION: i64 = 17;

/// The large tables refer to a conversation by a small integer. That saves 16 bytes for each event,
/// and again in its index.
const SCHEMA: &str = "
CREATE TABLE account (
    one INTEGER PRIMARY KEY CHECK (one = 1), server TEXT NOT NULL, account INTEGER NOT NULL, device INTEGER NOT NULL,
    handle TEXT NOT NULL, secret BLOB NOT NULL, access_token TEXT NOT NULL, refresh_token TEXT NOT NULL
) STRICT;
CREATE TABLE writer (
    one INTEGER PRIMARY KEY CHECK (one = 1), writer BLOB NOT NULL, commits INTEGER NOT NULL, last_local INTEGER NOT NULL
) STRICT;
CREATE TABLE conversations (
    conversation INTEGER PRIMARY KEY, id BLOB NOT NULL UNIQUE, partition INTEGER NOT NULL DEFAULT 0,
    kind INTEGER NOT NULL DEFAULT 2, role INTEGER NOT NULL DEFAULT 0, title TEXT NOT NULL DEFAULT '',
    peer INTEGER NOT NULL DEFAULT 0, last_message_id INTEGER NOT NULL DEFAULT 0, read INTEGER NOT NULL DEFAULT 0,
    member_count INTEGER NOT NULL DEFAULT 0, floor INTEGER NOT NULL DEFAULT 0, cursor INTEGER NOT NULL DEFAULT 0,
    head INTEGER NOT NULL DEFAULT 0, epoch INTEGER NOT NULL DEFAULT 0, last_event BLOB NOT NULL DEFAULT x'',
    unheld INTEGER, mentions BLOB NOT NULL DEFAULT x'', notify BLOB NOT NULL DEFAULT x'',
    draft TEXT NOT NULL DEFAULT '', read_sent INTEGER NOT NULL DEFAULT 0,
    known_seq INTEGER NOT NULL DEFAULT 0, known_id INTEGER NOT NULL DEFAULT 0,
    standing INTEGER NOT NULL DEFAULT 0, standing_by INTEGER NOT NULL DEFAULT 0, mentioned_by BLOB NOT NULL DEFAULT x'',
    flags BLOB NOT NULL DEFAULT x'', settings BLOB NOT NULL DEFAULT x'', asking BLOB NOT NULL DEFAULT x''
) STRICT;
CREATE TABLE events (
    conversation INTEGER NOT NULL, seq INTEGER NOT NULL, refers_to INTEGER NOT NULL, event BLOB NOT NULL,
    PRIMARY KEY (conversation, seq)
) STRICT, WITHOUT ROWID;
CREATE INDEX referring ON events (conversation, refers_to) WHERE refers_to > 0;
CREATE TABLE unavailable (
    conversation INTEGER NOT NULL, first INTEGER NOT NULL, last INTEGER NOT NULL, reason INTEGER NOT NULL,
    PRIMARY KEY (conversation, first)
) STRICT, WITHOUT ROWID;
CREATE TABLE outbox (
    local INTEGER PRIMARY KEY, conversation INTEGER NOT NULL, writer BLOB NOT NULL, number INTEGER, created_ms INTEGER NOT NULL,
    kind INTEGER NOT NULL, refers_to INTEGER NOT NULL, content_type INTEGER NOT NULL, crypto_epoch INTEGER NOT NULL,
    mentions BLOB NOT NULL, body BLOB NOT NULL, void INTEGER, refused INTEGER, tag BLOB,
    forwarded INTEGER NOT NULL DEFAULT 0
) STRICT;
CREATE TABLE numbers (
    conversation INTEGER NOT NULL, writer BLOB NOT NULL, last INTEGER NOT NULL, PRIMARY KEY (conversation, writer)
) STRICT, WITHOUT ROWID;
CREATE TABLE inbox (partition INTEGER PRIMARY KEY, message_id INTEGER NOT NULL) STRICT;
CREATE TABLE names (account INTEGER PRIMARY KEY, handle TEXT NOT NULL, name TEXT NOT NULL) STRICT;
CREATE TABLE nodes (rank INTEGER PRIMARY KEY, address TEXT NOT NULL) STRICT;
";

/// Migrates version 1 to 2: posts get tags. A post with a number keeps its bytes and gets none.
const TAGS: &str = "
ALTER TABLE outbox ADD COLUMN tag BLOB;
UPDATE outbox SET tag = randomblob(16) WHERE number IS NULL;
";

/// Migrates version 2 to 3: adds the nodes of the cluster.
const NODES: &str = "CREATE TABLE nodes (rank INTEGER PRIMARY KEY, address TEXT NOT NULL) STRICT;";

/// Migrates version 3 to 4: adds the server's unread counts and the notification preference.
const COUNTS: &str = "
ALTER TABLE conversations ADD COLUMN unheld INTEGER;
ALTER TABLE conversations ADD COLUMN mentions BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN notify BLOB NOT NULL DEFAULT x'';
";

/// Migrates version 4 to 5.
const DRAFTS: &str = "ALTER TABLE conversations ADD COLUMN draft TEXT NOT NULL DEFAULT '';";

/// Migrates version 5 to 6: adds the read position that was sent to the server.
const READ_SENT: &str = "
ALTER TABLE conversations ADD COLUMN read_sent INTEGER NOT NULL DEFAULT 0;
UPDATE conversations SET read_sent = read;
";

/// Migrates version 6 to 7: adds the event that the client names when it opens a conversation.
const KNOWN: &str = "
ALTER TABLE conversations ADD COLUMN known_seq INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN known_id INTEGER NOT NULL DEFAULT 0;
";

/// Migrates version 7 to 8: adds the standing, and the authors of mentions. Without inbox cursors,
/// the server sends all entries again, and they fill the new columns.
const STANDING: &str = "
ALTER TABLE conversations ADD COLUMN standing INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN standing_by INTEGER NOT NULL DEFAULT 0;
ALTER TABLE conversations ADD COLUMN mentioned_by BLOB NOT NULL DEFAULT x'';
DELETE FROM inbox;
";

/// Migrates version 8 to 9: a queued post can be marked as forwarded.
const FORWARDED: &str = "ALTER TABLE outbox ADD COLUMN forwarded INTEGER NOT NULL DEFAULT 0;";

/// Migrates version 9 to 10: adds flags, settings, and the accounts that ask to join. As in
/// [`STANDING`], the server sends all inbox entries again.
const SETTINGS: &str = "
ALTER TABLE conversations ADD COLUMN flags BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN settings BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN asking BLOB NOT NULL DEFAULT x'';
DELETE FROM inbox;
";

/// Migrates version 10 to 11: adds unread threads, extensions of posts, and disappearing messages.
const THREADS: &str = "
ALTER TABLE conversations ADD COLUMN threads BLOB NOT NULL DEFAULT x'';
ALTER TABLE outbox ADD COLUMN extensions BLOB NOT NULL DEFAULT x'';
CREATE TABLE expiring (
    conversation INTEGER NOT NULL, seq INTEGER NOT NULL, at_ms INTEGER NOT NULL, PRIMARY KEY (conversation, seq)
) STRICT, WITHOUT ROWID;
DELETE FROM inbox;
";

/// Migrates version 11 to 12.
const NETWORKS: &str = "CREATE TABLE networks_without_udp (rank INTEGER PRIMARY KEY, name TEXT NOT NULL) STRICT;";

/// Migrates version 12 to 13: adds avatars. Earlier versions would send a post before its files.
const AVATARS: &str = "ALTER TABLE names ADD COLUMN avatar BLOB;";

/// Migrates version 13 to 14, together with a new, empty index of texts. `unindexed` has one row
/// while stored messages are missing in the index: the event after which they begin.
const TOKENS: &str = "
DROP TABLE IF EXISTS texts;
CREATE TABLE IF NOT EXISTS unindexed (conversation INTEGER NOT NULL, seq INTEGER NOT NULL) STRICT;
DELETE FROM unindexed;
INSERT INTO unindexed SELECT 0, 0 WHERE EXISTS (SELECT 1 FROM events);
";

/// Migrates version 14 to 15: adds which accounts are bots, the ids of a back end's users, and
/// the subjects and threads of drafts.
const APPS: &str = "
ALTER TABLE names ADD COLUMN is_bot INTEGER NOT NULL DEFAULT 0;
ALTER TABLE names ADD COLUMN user_id TEXT;
ALTER TABLE conversations ADD COLUMN drafts BLOB NOT NULL DEFAULT x'';
";

/// Migrates version 15 to 16: adds the unread messages, and the indexes for the first page.
/// `listed` is NULL until the client has written the row again.
const FIRST_PAGE: &str = "
ALTER TABLE conversations ADD COLUMN unread BLOB NOT NULL DEFAULT x'';
ALTER TABLE conversations ADD COLUMN listed INTEGER;
ALTER TABLE conversations ADD COLUMN rank INTEGER NOT NULL DEFAULT 0;
CREATE INDEX ranks ON conversations (listed, rank, id);
ALTER TABLE names ADD COLUMN handle_look TEXT;
ALTER TABLE names ADD COLUMN name_look TEXT;
CREATE INDEX handle_looks ON names (handle_look);
CREATE INDEX name_looks ON names (name_look);
";

/// Migrates version 16 to 17: adds the one row of the decisions that outlive a restore, and the
/// account's user id.
const DECISIONS: &str = "
CREATE TABLE decisions (id INTEGER PRIMARY KEY, record BLOB NOT NULL) STRICT;
ALTER TABLE account ADD COLUMN user_id TEXT;
";

/// Undoes the steps since release 0.1.0.
#[cfg(test)]
pub(crate) const BACK_TO_14: &str = "
DROP TABLE decisions; ALTER TABLE account DROP COLUMN user_id;
DROP INDEX ranks; DROP INDEX handle_looks; DROP INDEX name_looks;
ALTER TABLE conversations DROP COLUMN unread; ALTER TABLE conversations DROP COLUMN listed;
ALTER TABLE conversations DROP COLUMN rank; ALTER TABLE conversations DROP COLUMN drafts;
ALTER TABLE names DROP COLUMN handle_look; ALTER TABLE names DROP COLUMN name_look;
ALTER TABLE names DROP COLUMN is_bot; ALTER TABLE names DROP COLUMN user_id;
PRAGMA user_version = 14;
";

/// The steps from each version to the next, beginning with version 1.
const MIGRATIONS: &[&[&str]] = &[
    &[TAGS],
    &[NODES],
    &[COUNTS],
    &[DRAFTS],
    &[READ_SENT],
    &[KNOWN],
    &[STANDING],
    &[FORWARDED],
    &[SETTINGS],
    &[THREADS],
    &[NETWORKS],
    &[AVATARS],
    &[TOKENS, TEXTS, KEYS],
    &[APPS],
    &[FIRST_PAGE],
    &[DECISIONS],
];

/// Removes the words of a deleted entry at once. Otherwise they stay in the file until the index is
/// merged.
const ERASES: &str = "INSERT INTO texts (texts, rank) VALUES ('secure-delete', 1)";

/// All tables with data, except the index of texts and the writer.
const TABLES: &[&str] = &[
    "account",
    "conversations",
    "events",
    "unavailable",
    "outbox",
    "numbers",
    "inbox",
    "names",
    "nodes",
    "expiring",
    "networks_without_udp",
    "decisions",
    "unindexed",
    "keys",
    "key_secrets",
];

/// Creates the tables, or migrates them to the current version.
pub(super) fn migrate(connection: &mut Connection) -> Result<(), Error> {
    let found: i64 = connection.pragma_query_value(None, "user_version", |row| row.get(0)).map_err(failed)?;
    let steps = match found {
        0 => vec![SCHEMA, THREADS, NETWORKS, AVATARS, TOKENS, TEXTS, KEYS, APPS, FIRST_PAGE, DECISIONS],
        1..SCHEMA_VERSION => (1..)
            .zip(MIGRATIONS)
            .filter(|(from, _)| *from >= found)
            .flat_map(|(_, steps)| steps.iter().copied())
            .collect(),
        SCHEMA_VERSION => return Ok(()),
        _ => return Err(Error::StoreVersion { found, known: SCHEMA_VERSION }),
    };
    let transaction = connection.transaction().map_err(failed)?;
    for step in &steps {
        transaction.execute_batch(step).map_err(failed)?;
    }
    if steps.contains(&FIRST_PAGE) {
        index_looks(&transaction).map_err(failed)?;
    }
    if steps.contains(&THREADS) {
        index_extensions(&transaction).map_err(failed)?;
    }
    transaction.execute_batch(ERASES).map_err(failed)?;
    transaction.pragma_update(None, "user_version", SCHEMA_VERSION).map_err(failed)?;
    transaction.commit().map_err(failed)
}

fn index_looks(connection: &Connection) -> rusqlite::Result<()> {
    let mut update = connection.prepare("UPDATE names SET handle_look = ?2, name_look = ?3 WHERE account = ?1")?;
    for NameRow { info, .. } in load::names(connection, "", [])? {
        update.execute((int(info.account.0), look(&info.handle), look(&info.name)))?;
    }
    Ok(())
}

/// Indexes the replies and disappearing messages that an earlier version stored as plain messages.
fn index_extensions(connection: &Connection) -> rusqlite::Result<()> {
    let mut statement = connection.prepare("SELECT conversation, seq, event FROM events")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let (key, seq): (i64, i64) = (row.get(0)?, row.get(1)?);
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

/// Deletes all data except the store's writer, which detects copies of the store.
pub(super) fn empty(connection: &mut Connection) -> Result<(), Error> {
    let transaction = connection.transaction().map_err(failed)?;
    for table in TABLES {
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

    fn columns(connection: &Connection, table: &str) -> Vec<(String, String)> {
        let mut statement =
            connection.prepare(&format!("SELECT name, type FROM pragma_table_info('{table}')")).unwrap();
        let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap();
        rows.collect::<Result<_, _>>().unwrap()
    }

    #[test]
    fn migrating_version_1_adds_tags_to_posts_without_a_number() {
        let mut new = Connection::open_in_memory().unwrap();
        migrate(&mut new).unwrap();
        let mut old = Connection::open_in_memory().unwrap();
        let counts = ",\n    unheld INTEGER, mentions BLOB NOT NULL DEFAULT x'', notify BLOB NOT NULL DEFAULT x'',
    draft TEXT NOT NULL DEFAULT '', read_sent INTEGER NOT NULL DEFAULT 0,
    known_seq INTEGER NOT NULL DEFAULT 0, known_id INTEGER NOT NULL DEFAULT 0,
    standing INTEGER NOT NULL DEFAULT 0, standing_by INTEGER NOT NULL DEFAULT 0, mentioned_by BLOB NOT NULL DEFAULT x'',
    flags BLOB NOT NULL DEFAULT x'', settings BLOB NOT NULL DEFAULT x'', asking BLOB NOT NULL DEFAULT x''";
        assert!(SCHEMA.contains(counts));
        let outbox = ", tag BLOB,\n    forwarded INTEGER NOT NULL DEFAULT 0";
        old.execute_batch(&SCHEMA.replace(outbox, "").replace(NODES, "").replace(counts, "")).unwrap();
        old.pragma_update(None, "user_version", 1).unwrap();
        old.execute_batch(
            "INSERT INTO outbox VALUES (1, 1, zeroblob(16), 7, 0, 1, 0, 1, 0, x'', x'68', NULL, NULL);
             INSERT INTO outbox VALUES (2, 1, zeroblob(16), NULL, 0, 1, 0, 1, 0, x'', x'68', NULL, NULL);",
        )
        .unwrap();
        migrate(&mut old).unwrap();
        migrate(&mut old).unwrap();
        for table in ["outbox", "nodes", "conversations", "names"] {
            assert_eq!(columns(&old, table), columns(&new, table));
        }
        let tag = |local: i64| -> Option<i64> {
            old.query_row("SELECT length(tag) FROM outbox WHERE local = ?1", [local], |row| row.get(0)).unwrap()
        };
        assert_eq!((tag(1), tag(2)), (None, Some(16)));
    }

    #[test]
    fn a_store_of_a_later_version_is_left_alone() {
        let mut later = Connection::open_in_memory().unwrap();
        later.pragma_update(None, "user_version", SCHEMA_VERSION + 1).unwrap();
        assert!(matches!(migrate(&mut later), Err(Error::StoreVersion { found, .. }) if found == SCHEMA_VERSION + 1));
    }
}
