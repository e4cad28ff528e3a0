//! Defines the tables and their migrations. A published step never changes; new steps are appended.

use rove_core::directory::DirectoryError;
use rusqlite::{Connection, TransactionBehavior};

use super::checksums;
use super::sql::{names, store};

/// Step `n` migrates the schema from version `n` to version `n + 1`.
const STEPS: &[&str] = &[
    // 1: the first version.
    "CREATE TABLE meta (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        applied INTEGER NOT NULL,
        state_hash INTEGER NOT NULL,
        time_ms INTEGER NOT NULL,
        last_account INTEGER NOT NULL,
        last_device INTEGER NOT NULL,
        last_family INTEGER NOT NULL,
        last_gate INTEGER NOT NULL
     ) STRICT;
     CREATE TABLE account (
        id INTEGER PRIMARY KEY,
        handle TEXT NOT NULL,
        handle_key TEXT NOT NULL UNIQUE,
        name TEXT NOT NULL,
        password_hash TEXT NOT NULL,
        state INTEGER NOT NULL,
        created_ms INTEGER NOT NULL
     ) STRICT;
     CREATE TABLE device (
        id INTEGER PRIMARY KEY,
        account INTEGER NOT NULL,
        name TEXT NOT NULL,
        secret BLOB NOT NULL,
        created_ms INTEGER NOT NULL,
        revoked_ms INTEGER
     ) STRICT;
     CREATE INDEX device_of_account ON device (account, id) WHERE revoked_ms IS NULL;
     CREATE TABLE access_token (
        token BLOB PRIMARY KEY,
        account INTEGER NOT NULL,
        device INTEGER NOT NULL,
        family INTEGER NOT NULL,
        expires_ms INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX access_token_of_device ON access_token (device);
     CREATE INDEX access_token_of_family ON access_token (family);
     CREATE INDEX access_token_by_expiry ON access_token (expires_ms, token);
     CREATE TABLE refresh_token (
        token BLOB PRIMARY KEY,
        account INTEGER NOT NULL,
        device INTEGER NOT NULL,
        family INTEGER NOT NULL,
        expires_ms INTEGER NOT NULL,
        used_ms INTEGER,
        successor BLOB
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX refresh_token_of_device ON refresh_token (device);
     CREATE INDEX refresh_token_of_family ON refresh_token (family);
     CREATE INDEX refresh_token_by_expiry ON refresh_token (expires_ms, token);
     CREATE TABLE idempotency (
        key BLOB PRIMARY KEY,
        account INTEGER NOT NULL,
        device INTEGER NOT NULL,
        expires_ms INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX idempotency_by_expiry ON idempotency (expires_ms, key);
     CREATE TABLE outbox (
        number INTEGER PRIMARY KEY,
        kind INTEGER NOT NULL,
        subject INTEGER NOT NULL
     ) STRICT;",
    // 2: the member map of the cluster.
    "CREATE TABLE members (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        map BLOB NOT NULL
     ) STRICT;",
    // 3: the apply version in force.
    "ALTER TABLE meta ADD COLUMN apply_version INTEGER NOT NULL DEFAULT 1;",
    // 4: the targets of push notifications.
    "CREATE TABLE push_target (
        device INTEGER PRIMARY KEY,
        account INTEGER NOT NULL,
        service INTEGER NOT NULL,
        address BLOB NOT NULL,
        digest BLOB NOT NULL,
        preview INTEGER NOT NULL,
        quiet_from INTEGER,
        quiet_to INTEGER
     ) STRICT;
     CREATE INDEX push_target_of_account ON push_target (account, device);",
];

/// Tables and indexes that older programs can ignore, because only a newer apply version uses them.
/// They keep the schema version, so an upgrade can be undone and older nodes accept snapshots.
const ADDITIONS: &[&str] = &[
    // One-time codes.
    "CREATE TABLE IF NOT EXISTS code (
        code BLOB PRIMARY KEY,
        purpose INTEGER NOT NULL,
        account INTEGER NOT NULL,
        expires_ms INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX IF NOT EXISTS code_of_account ON code (account, purpose);
     CREATE INDEX IF NOT EXISTS code_by_expiry ON code (expires_ms, code);",
    // What accounts post, and the order of the list of accounts.
    "CREATE TABLE IF NOT EXISTS usage (
        account INTEGER PRIMARY KEY,
        quota INTEGER,
        day INTEGER NOT NULL,
        posted INTEGER NOT NULL
     ) STRICT;
     CREATE INDEX IF NOT EXISTS usage_by_day ON usage (day, account);
     CREATE INDEX IF NOT EXISTS account_by_handle ON account (handle);",
    // Links to identities and networks, and deleted accounts.
    "CREATE TABLE IF NOT EXISTS link (
        key BLOB PRIMARY KEY,
        account INTEGER NOT NULL,
        expires_ms INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX IF NOT EXISTS link_of_account ON link (account);
     CREATE INDEX IF NOT EXISTS link_by_expiry ON link (expires_ms, key);
     CREATE TABLE IF NOT EXISTS erasure (
        account INTEGER PRIMARY KEY,
        at_ms INTEGER NOT NULL
     ) STRICT;
     CREATE INDEX IF NOT EXISTS erasure_by_time ON erasure (at_ms, account);
     CREATE INDEX IF NOT EXISTS named_device_of_account ON device (account) WHERE name != '';",
    // The status of accounts.
    "CREATE TABLE IF NOT EXISTS status (
        account INTEGER PRIMARY KEY,
        text TEXT NOT NULL,
        until_ms INTEGER NOT NULL
     ) STRICT;",
    // The avatars of accounts.
    "CREATE TABLE IF NOT EXISTS avatar (
        account INTEGER PRIMARY KEY,
        sha256 BLOB NOT NULL,
        size INTEGER NOT NULL
     ) STRICT;",
    // The last restore from a backup.
    "CREATE TABLE IF NOT EXISTS restore (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        restored_ms INTEGER NOT NULL,
        backup_ms INTEGER NOT NULL
     ) STRICT;",
    // The invitations for new nodes.
    "CREATE TABLE IF NOT EXISTS invitations (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        list BLOB NOT NULL
     ) STRICT;",
    // The public keys of end-to-end encryption.
    "CREATE TABLE IF NOT EXISTS identity_key (
        account INTEGER PRIMARY KEY,
        key BLOB NOT NULL,
        gate INTEGER NOT NULL
     ) STRICT;
     CREATE TABLE IF NOT EXISTS leaf (
        device INTEGER PRIMARY KEY,
        account INTEGER NOT NULL,
        key BLOB NOT NULL,
        batch INTEGER NOT NULL,
        packages INTEGER NOT NULL,
        put_ms INTEGER NOT NULL
     ) STRICT;
     CREATE INDEX IF NOT EXISTS leaf_of_account ON leaf (account, device);
     CREATE INDEX IF NOT EXISTS leaf_by_time ON leaf (put_ms, device);
     CREATE TABLE IF NOT EXISTS key_package (
        device INTEGER NOT NULL,
        slot INTEGER NOT NULL,
        bytes BLOB NOT NULL,
        PRIMARY KEY (device, slot)
     ) STRICT, WITHOUT ROWID;",
    // Back ends. The id of a user is a blob, because it may contain NUL.
    "CREATE TABLE IF NOT EXISTS app_key (
        key BLOB PRIMARY KEY,
        backend INTEGER NOT NULL,
        scopes INTEGER NOT NULL,
        name TEXT NOT NULL,
        created_ms INTEGER NOT NULL,
        expires_ms INTEGER
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX IF NOT EXISTS app_key_of_backend ON app_key (backend, key);
     CREATE TABLE IF NOT EXISTS app_user (
        account INTEGER PRIMARY KEY,
        backend INTEGER NOT NULL,
        id BLOB NOT NULL
     ) STRICT;
     CREATE UNIQUE INDEX IF NOT EXISTS app_user_by_id ON app_user (backend, id);
     CREATE TABLE IF NOT EXISTS hook (
        backend INTEGER NOT NULL,
        kind INTEGER NOT NULL,
        address BLOB NOT NULL,
        allows_on_failure INTEGER NOT NULL,
        since_ms INTEGER NOT NULL,
        PRIMARY KEY (backend, kind)
     ) STRICT, WITHOUT ROWID;",
    // The families of refresh tokens.
    "CREATE TABLE IF NOT EXISTS token_family (
        key BLOB PRIMARY KEY,
        account INTEGER NOT NULL,
        device INTEGER NOT NULL,
        family INTEGER NOT NULL,
        newest BLOB NOT NULL,
        expires_ms INTEGER NOT NULL,
        previous BLOB NOT NULL,
        used_ms INTEGER NOT NULL,
        first_expires_ms INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX IF NOT EXISTS token_family_of_device ON token_family (device);
     CREATE INDEX IF NOT EXISTS token_family_by_id ON token_family (family);
     CREATE INDEX IF NOT EXISTS token_family_by_expiry ON token_family (expires_ms, key);",
    // The claims of devices to their push addresses.
    "CREATE TABLE IF NOT EXISTS push_claim (
        device INTEGER PRIMARY KEY,
        claim INTEGER NOT NULL
     ) STRICT;
     CREATE INDEX IF NOT EXISTS push_target_by_digest ON push_target (digest, device);",
    // The team, and the index of people.
    "CREATE TABLE IF NOT EXISTS team (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        team BLOB NOT NULL
     ) STRICT;
     CREATE TABLE IF NOT EXISTS name_entry (
        entry BLOB PRIMARY KEY,
        account INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX IF NOT EXISTS name_entry_of_account ON name_entry (account, entry);",
    // The settings that the cluster shares.
    "CREATE TABLE IF NOT EXISTS policy (
        one INTEGER PRIMARY KEY CHECK (one = 1),
        policy BLOB NOT NULL
     ) STRICT;",
    // The checksums. Only earlier releases run the triggers, and each of their writes has one of
    // these two rows.
    "CREATE TABLE IF NOT EXISTS checksum (
        key BLOB PRIMARY KEY,
        sum INTEGER NOT NULL
     ) STRICT, WITHOUT ROWID;
     CREATE TRIGGER IF NOT EXISTS meta_voids_checksums AFTER INSERT ON meta BEGIN DELETE FROM checksum; END;
     CREATE TRIGGER IF NOT EXISTS restore_voids_checksums AFTER INSERT ON restore BEGIN DELETE FROM checksum; END;",
];

/// Returns the schema version of the file and the newest known one. Rejects a file of a newer
/// program.
pub(super) fn check(connection: &Connection) -> Result<(u32, u32), DirectoryError> {
    let found: u32 = connection.query_row("PRAGMA user_version", [], |row| row.get(0)).map_err(store)?;
    let known = u32::try_from(STEPS.len()).unwrap_or(u32::MAX);
    if found > known {
        return Err(DirectoryError::SchemaTooNew { found: found.into(), known: known.into() });
    }
    Ok((found, known))
}

/// Applies all missing steps, and computes missing checksums and names, in one transaction.
pub(super) fn migrate(connection: &mut Connection) -> Result<(), DirectoryError> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate).map_err(store)?;
    // First, because a damaged version would look like that of another release.
    let is_sealed = checksums::is_sealed(&transaction).map_err(store)?;
    let (found, known) = check(&transaction)?;
    for step in STEPS[found as usize..].iter().chain(ADDITIONS) {
        transaction.execute_batch(step).map_err(store)?;
    }
    if found != known {
        transaction.pragma_update(None, "user_version", known).map_err(store)?;
    }
    // Earlier releases keep no index of people, and their writes remove the seal.
    if !is_sealed || found != known || !names::are_current(&transaction).map_err(store)? {
        if is_sealed && found == known {
            // New sums would hide damage.
            checksums::verify(&transaction).map_err(store)?;
        }
        names::rebuild(&transaction).map_err(store)?;
        checksums::compute(&transaction).map_err(store)?;
    }
    checksums::seal(&transaction).map_err(store)?;
    transaction.commit().map_err(store)
}
