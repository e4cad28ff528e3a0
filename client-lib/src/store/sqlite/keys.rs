//! The rows of the encryption keys. An old value must not stay readable in the database.
//!
//! `secure_delete` is not enough: when SQLite moves rows between pages, it leaves copies in the
//! unused space of a page. So each value is sealed with a random secret of its own. The secrets are
//! in a table whose rows never move, because they have one size and are never deleted. Overwriting
//! a secret makes all copies of its value unreadable.

use bytes::Bytes;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::error::Unspecified;
use rusqlite::{Connection, OptionalExtension as _, Row, params};

use super::values::blob;
use crate::system::random_bytes;

/// A slot without a name is free.
pub(super) const KEYS: &str = "
CREATE TABLE keys (slot INTEGER PRIMARY KEY, name BLOB UNIQUE, sealed BLOB) STRICT;
CREATE TABLE key_secrets (slot INTEGER PRIMARY KEY, secret BLOB NOT NULL) STRICT;
";

type Secret = [u8; 32];

/// Returns the cipher of a secret. A secret seals only one value, so the nonce is fixed.
fn cipher(secret: &Secret) -> Result<(LessSafeKey, Nonce), Unspecified> {
    Ok((LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, secret)?), Nonce::assume_unique_for_key([0; NONCE_LEN])))
}

fn seal(secret: &Secret, name: &[u8], value: &[u8]) -> Result<Vec<u8>, Unspecified> {
    let (key, nonce) = cipher(secret)?;
    let mut sealed = value.to_vec();
    key.seal_in_place_append_tag(nonce, Aad::from(name), &mut sealed)?;
    Ok(sealed)
}

fn unseal(secret: &Secret, name: &[u8], mut sealed: Vec<u8>) -> Result<Bytes, Unspecified> {
    let (key, nonce) = cipher(secret)?;
    let length = key.open_in_place(nonce, Aad::from(name), &mut sealed)?.len();
    sealed.truncate(length);
    Ok(sealed.into())
}

fn damaged(_: Unspecified) -> rusqlite::Error {
    let why = "a row of the encryption keys is damaged; move the store away, and log in again".to_owned();
    rusqlite::Error::SqliteFailure(rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_CORRUPT), Some(why))
}

/// Returns the slot with this name, or with `None` a free one.
fn slot(connection: &Connection, name: Option<&[u8]>) -> rusqlite::Result<Option<i64>> {
    let mut find = connection.prepare_cached("SELECT slot FROM keys WHERE name IS ?1 LIMIT 1")?;
    find.query_row([name], |row| row.get(0)).optional()
}

/// Writes a row, or deletes it.
pub(super) fn set(connection: &Connection, name: &[u8], value: Option<&Bytes>) -> rusqlite::Result<()> {
    let slot = match (slot(connection, Some(name))?, value) {
        (None, None) => return Ok(()),
        (None, Some(_)) => slot(connection, None)?,
        (used, _) => used,
    };
    let secret: Secret = random_bytes();
    let sealed = value.map(|value| seal(&secret, name, value)).transpose().map_err(damaged)?;
    // `REPLACE` would delete the row of the secret first, and could move others.
    let slot: i64 = connection
        .prepare_cached("INSERT INTO key_secrets VALUES (?1, ?2) ON CONFLICT DO UPDATE SET secret = ?2 RETURNING slot")?
        .query_row(params![slot, secret], |row| row.get(0))?;
    let values = params![slot, value.map(|_| name), sealed];
    connection.prepare_cached("INSERT OR REPLACE INTO keys VALUES (?1, ?2, ?3)")?.execute(values).map(drop)
}

/// Returns all rows, as [`Loaded::keys`](rove_client_core::storage::store::Loaded::keys).
pub(super) fn load(connection: &Connection) -> rusqlite::Result<Vec<(Bytes, Bytes)>> {
    select(connection, &[])
}

/// Returns the rows without the lost messages. The process of a notification has little memory.
#[cfg(feature = "encryption")]
pub(super) fn load_without_lost(connection: &Connection) -> rusqlite::Result<Vec<(Bytes, Bytes)>> {
    select(connection, &[rove_client_core::storage::lost::ROW])
}

/// Returns the rows whose names begin with `prefix`.
pub(super) fn within(connection: &Connection, prefix: &[u8]) -> rusqlite::Result<Vec<(Bytes, Bytes)>> {
    let from =
        "SELECT name, sealed, secret FROM keys CROSS JOIN key_secrets USING (slot) WHERE name >= ?1 ORDER BY name";
    let mut statement = connection.prepare_cached(from)?;
    let rows = statement.query_map([prefix], unsealed)?;
    rows.take_while(|row| !row.as_ref().is_ok_and(|(name, _)| !name.starts_with(prefix))).collect()
}

fn unsealed(row: &Row<'_>) -> rusqlite::Result<(Bytes, Bytes)> {
    let name: Bytes = blob(row, 0)?;
    let secret: Secret = row.get(2)?;
    let value = unseal(&secret, &name, row.get(1)?).map_err(damaged)?;
    Ok((name, value))
}

/// Returns the rows whose names have another first byte than `skipped`.
fn select(connection: &Connection, skipped: &[u8]) -> rusqlite::Result<Vec<(Bytes, Bytes)>> {
    let all = "SELECT name, sealed, secret FROM keys JOIN key_secrets USING (slot) WHERE substr(name, 1, 1) != ?1";
    connection.prepare(all)?.query_map([skipped], unsealed)?.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, HashSet};
    use std::path::Path;

    use rove_client_core::storage::store::Change;
    use rove_protocol::ids::WriterId;

    use super::super::SqliteStore;
    use super::*;
    use crate::store::Extent;

    fn open(folder: &Path) -> (SqliteStore, BTreeMap<Bytes, Bytes>) {
        let (store, loaded) = SqliteStore::open(&folder.join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
        (store, loaded.keys.into_iter().collect())
    }

    fn change(rows: &[(&'static str, Option<&'static str>)]) -> [Change; 1] {
        let rows = rows.iter().map(|(name, value)| (Bytes::from(*name), value.map(Bytes::from))).collect();
        [Change::Keys { rows, is_durable: false }]
    }

    fn secrets(store: &SqliteStore) -> HashSet<Secret> {
        let inner = store.inner().unwrap();
        let mut all = inner.connection.prepare("SELECT secret FROM key_secrets").unwrap();
        all.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
    }

    /// Returns those of the secrets that are in a file of the folder.
    fn on_disk(folder: &Path, secrets: &HashSet<Secret>) -> HashSet<Secret> {
        let files = std::fs::read_dir(folder).unwrap().map(|file| std::fs::read(file.unwrap().path()).unwrap());
        let bytes = files.collect::<Vec<_>>().concat();
        let mut begins = vec![false; 1 << 16];
        let start = |bytes: &[u8]| usize::from(u16::from_be_bytes([bytes[0], bytes[1]]));
        for secret in secrets {
            begins[start(secret)] = true;
        }
        bytes.windows(32).filter(|one| begins[start(one)]).filter_map(|one| secrets.get(one).copied()).collect()
    }

    #[test]
    fn rows_are_written_and_deleted_in_order_until_the_log_out() {
        let folder = tempfile::tempdir().unwrap();
        let (store, _) = open(folder.path());
        store.write(&change(&[("a", Some("1")), ("b", Some("2")), ("c", None), ("a", Some("3"))])).unwrap();
        store.write(&change(&[("b", None), ("d", Some("")), ("e", Some("5")), ("e", None)])).unwrap();
        assert_eq!(secrets(&store).len(), 3, "a free slot is used again");
        drop(store);
        let (store, rows) = open(folder.path());
        assert_eq!(rows, [("a", "3"), ("d", "")].map(|(name, value)| (Bytes::from(name), Bytes::from(value))).into());
        let before = secrets(&store);
        store.wipe().unwrap();
        assert!(on_disk(folder.path(), &before).is_empty() && open(folder.path()).1.is_empty());
    }

    #[test]
    fn the_files_have_only_the_secrets_of_the_present_values() {
        let folder = tempfile::tempdir().unwrap();
        let (store, _) = open(folder.path());
        let mut all = HashSet::new();
        for round in 0..12_usize {
            let row = |number: usize| {
                let value = (number + round) % 5;
                let value = (value > 0).then(|| Bytes::from(vec![7; value * (number * 37 % 101)]));
                (Bytes::from((number * 31 % 503).to_string()), value)
            };
            let rows = (round..100 + 40 * round).step_by(1 + round % 3).map(row).collect();
            store.write(&[Change::Keys { rows, is_durable: false }]).unwrap();
            all.extend(secrets(&store));
        }
        assert!(on_disk(folder.path(), &all).len() > secrets(&store).len(), "the WAL has the old ones");
        assert!(store.scrub().unwrap());
        assert_eq!(on_disk(folder.path(), &all), secrets(&store));
    }

    #[test]
    fn old_secrets_leave_the_wal_of_a_crashed_program_at_the_next_start() {
        let folder = tempfile::tempdir().unwrap();
        let crashed = tempfile::tempdir().unwrap();
        let (store, _) = open(folder.path());
        store.write(&change(&[("a", Some("old"))])).unwrap();
        let old = secrets(&store);
        store.write(&change(&[("a", Some("new"))])).unwrap();
        for file in ["a.db", "a.db-wal"] {
            std::fs::copy(folder.path().join(file), crashed.path().join(file)).unwrap();
        }
        assert_eq!(on_disk(crashed.path(), &old), old);
        let (_store, rows) = open(crashed.path());
        assert!(rows.into_values().eq(["new"]) && on_disk(crashed.path(), &old).is_empty());
    }

    #[test]
    fn a_damaged_row_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let (store, _) = open(folder.path());
        store.write(&change(&[("a", Some("1"))])).unwrap();
        store.inner().unwrap().connection.execute("UPDATE keys SET sealed = zeroblob(17)", []).unwrap();
        drop(store);
        let opened = SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole);
        assert!(opened.err().unwrap().to_string().contains("encryption keys is damaged"));
    }
}
