//! The checksums of the rows. SQLite has none.
//!
//! For each key of each [lookup](super::lookups), the table `checksum` has the sum of the hashes of
//! the rows with this key. A read compares its result with that sum. So it notices a changed row,
//! and also a row that a damaged index hides.
//!
//! A write subtracts the old row and adds the new one. If the old row was damaged, a difference
//! remains, so no write hides damage.
//!
//! One more entry, the *seal*, says that the sums are complete, and has the hash of the schema.
//! Earlier releases keep no sums. When they write, a trigger empties the table.

use std::collections::BTreeMap;

use rove_core::directory::tables::{self, Condition, Table};
use rusqlite::config::DbConfig;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OptionalExtension as _, Result, Row, ffi};
use xxhash_rust::xxh3::xxh3_64;

use super::lookups::{self, Lookup};

/// The columns of the table `changed` before those of the row.
const CHANGE_HEAD: usize = 2;

/// Returns the error that SQLite has for a damaged file.
pub(super) fn damaged(what: String) -> rusqlite::Error {
    rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_CORRUPT), Some(what))
}

fn differs(lookup: Lookup) -> rusqlite::Error {
    damaged(format!("rows of the table {} do not match their checksum", lookup.table.name))
}

fn encode(value: ValueRef<'_>, bytes: &mut Vec<u8>) {
    let (kind, number, content) = match value {
        ValueRef::Null => (0, 0, &[][..]),
        ValueRef::Integer(number) => (1, number.cast_unsigned(), &[][..]),
        ValueRef::Real(number) => (2, number.to_bits(), &[][..]),
        ValueRef::Text(text) => (3, text.len() as u64, text),
        ValueRef::Blob(blob) => (4, blob.len() as u64, blob),
    };
    // Without leading zeros. Ascending ids still give ascending keys, which share pages.
    let zeros = number.to_be_bytes().into_iter().take_while(|byte| *byte == 0).count();
    let digits = &number.to_be_bytes()[zeros..];
    bytes.push(kind << 4 | digits.len().to_le_bytes()[0]);
    bytes.extend_from_slice(digits);
    bytes.extend_from_slice(content);
}

fn hash(values: &[ValueRef<'_>]) -> u64 {
    let mut bytes = Vec::with_capacity(256);
    for value in values {
        encode(*value, &mut bytes);
    }
    xxh3_64(&bytes)
}

fn values<'r>(row: &'r Row<'_>, first: usize, count: usize) -> Result<Vec<ValueRef<'r>>> {
    (first..first + count).map(|column| row.get_ref(column)).collect()
}

impl Lookup {
    fn key<'v>(self, values: impl IntoIterator<Item = ValueRef<'v>>) -> Vec<u8> {
        let mut key = vec![self.number];
        for value in values {
            encode(value, &mut key);
        }
        key
    }

    /// Returns the key under which this lookup finds a row, if it does.
    fn key_of(self, row: &[ValueRef<'_>]) -> Option<Vec<u8>> {
        let is_found = self.index.condition.is_none_or(|condition| match condition {
            Condition::IsNull(column) => row[self.table.position(column)] == ValueRef::Null,
            Condition::HasText(column) => row[self.table.position(column)] != ValueRef::Text(b""),
        });
        is_found.then(|| self.key(self.positions().map(|column| row[column])))
    }

    /// Returns the hash of a row that begins with all columns of the table.
    pub(super) fn hash(self, row: &Row<'_>) -> Result<u64> {
        Ok(hash(&values(row, 0, self.table.columns.len())?))
    }

    /// Checks the sum of the hashes of all rows that were found under `key`.
    pub(super) fn check_sum<'v>(
        self,
        connection: &Connection,
        key: impl Iterator<Item = ValueRef<'v>>,
        sum: u64,
    ) -> Result<()> {
        let expected = stored(connection, &self.key(key))?;
        if expected == sum { Ok(()) } else { Err(differs(self)) }
    }

    /// Checks a single row. The keys of this lookup must be unique.
    pub(super) fn check_row(self, connection: &Connection, row: &Row<'_>) -> Result<()> {
        let row = values(row, 0, self.table.columns.len())?;
        self.check_sum(connection, self.positions().map(|column| row[column]), hash(&row))
    }
}

/// Returns the sum of a key. A key without an entry has 0.
fn stored(connection: &Connection, key: &[u8]) -> Result<u64> {
    let mut statement = connection.prepare_cached("SELECT sum FROM checksum WHERE key = ?1")?;
    Ok(statement.query_row([key], |row| row.get(0)).optional()?.map_or(0, i64::cast_unsigned))
}

fn add(connection: &Connection, key: &[u8], hash: u64) -> Result<()> {
    match stored(connection, key)?.wrapping_add(hash).cast_signed() {
        0 => connection.prepare_cached("DELETE FROM checksum WHERE key = ?1")?.execute([key]),
        sum => connection.prepare_cached("INSERT OR REPLACE INTO checksum VALUES (?1, ?2)")?.execute((key, sum)),
    }
    .map(drop)
}

/// Calls `work` with each key of each row of the database, and the row's hash.
fn each_key(connection: &Connection, mut work: impl FnMut(&[u8], u64) -> Result<()>) -> Result<()> {
    for table in tables::all() {
        let mut statement = connection.prepare(&format!("SELECT * FROM {} NOT INDEXED", table.name))?;
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            let row = values(row, 0, table.columns.len())?;
            let hash = hash(&row);
            lookups::of_table(table).filter_map(|lookup| lookup.key_of(&row)).try_for_each(|key| work(&key, hash))?;
        }
    }
    Ok(())
}

/// Prepares a connection for writes: it collects each changed row until [`update`].
pub(super) fn watch_changes(connection: &Connection) -> Result<()> {
    // This leaves temporary triggers on, and switches off those for earlier releases.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
    // Only with recursive triggers, `OR REPLACE` reports the row that it deletes.
    connection.execute_batch("PRAGMA recursive_triggers = ON; PRAGMA temp_store = MEMORY")?;
    let widest = tables::all().map(|table| table.columns.len()).max().unwrap_or(0);
    let slots: Vec<_> = (0..widest).map(|column| format!("c{column}")).collect();
    connection.execute_batch(&format!("CREATE TEMP TABLE changed (is_new, of_table, {})", slots.join(", ")))?;
    for (position, Table { name: table, columns, .. }) in tables::all().enumerate() {
        let [old, new] = [(0, "OLD"), (1, "NEW")].map(|(is_new, row)| {
            let mut values: Vec<_> = columns.iter().map(|column| format!("{row}.{}", column.name)).collect();
            values.resize(widest, "NULL".to_owned());
            format!("INSERT INTO changed VALUES ({is_new}, {position}, {});", values.join(", "))
        });
        connection.execute_batch(&format!(
            "CREATE TEMP TRIGGER {table}_inserted AFTER INSERT ON main.{table} BEGIN {new} END;
             CREATE TEMP TRIGGER {table}_deleted AFTER DELETE ON main.{table} BEGIN {old} END;
             CREATE TEMP TRIGGER {table}_updated AFTER UPDATE ON main.{table} BEGIN {old} {new} END;"
        ))?;
    }
    Ok(())
}

/// Brings the sums up to date with the rows that have changed since the last call.
pub(super) fn update(connection: &Connection) -> Result<()> {
    let mut differences = BTreeMap::<_, u64>::new();
    let mut statement = connection.prepare_cached("SELECT * FROM changed")?;
    let mut changes = statement.query([])?;
    while let Some(change) = changes.next()? {
        let position = change.get::<_, u8>(1)?.into();
        let table = tables::all().nth(position).ok_or(rusqlite::Error::InvalidQuery)?;
        let row = values(change, CHANGE_HEAD, table.columns.len())?;
        let hash = if change.get(0)? { hash(&row) } else { hash(&row).wrapping_neg() };
        for key in lookups::of_table(table).filter_map(|lookup| lookup.key_of(&row)) {
            let difference = differences.entry(key).or_default();
            *difference = difference.wrapping_add(hash);
        }
    }
    connection.prepare_cached("DELETE FROM changed")?.execute([])?;
    differences.retain(|_, difference| *difference != 0);
    differences.iter().try_for_each(|(key, difference)| add(connection, key, *difference))
}

/// Returns the key of the seal. A release with other lookups or columns has another one, so neither
/// trusts the sums of the other.
fn seal_key() -> Vec<u8> {
    let layout: String = lookups::all().into_iter().map(Lookup::layout).collect();
    [&[0][..], &xxh3_64(layout.as_bytes()).to_be_bytes()].concat()
}

/// Returns a hash of the schema and its version. `VACUUM` and `ANALYZE` do not change it.
fn schema_hash(connection: &Connection) -> Result<u64> {
    let version: i64 = connection.query_row("PRAGMA user_version", [], |row| row.get(0))?;
    let query = "SELECT type, name, tbl_name, sql FROM main.sqlite_schema WHERE name NOT GLOB 'sqlite_stat*'";
    let mut statement = connection.prepare(query)?;
    let mut hashes = statement.query_map([], |row| Ok(hash(&values(row, 0, 4)?)))?;
    hashes.try_fold(version.cast_unsigned(), |sum, hash| Ok(sum.wrapping_add(hash?)))
}

/// Returns whether the database has the sums of this release.
///
/// # Errors
/// It has them, but its schema is damaged.
pub(super) fn is_sealed(connection: &Connection) -> Result<bool> {
    if !connection.prepare("SELECT 1 FROM main.sqlite_schema WHERE name = 'checksum'")?.exists([])? {
        return Ok(false);
    }
    // The query is right, so only a damaged definition of the table can make it invalid.
    let seal = stored(connection, &seal_key()).map_err(|error| match error {
        rusqlite::Error::SqlInputError { msg, .. } => damaged(format!("the schema is damaged: {msg}")),
        error => error,
    })?;
    match seal {
        0 => Ok(false),
        seal if seal == schema_hash(connection)? => Ok(true),
        _ => Err(damaged("the schema does not match its checksum".to_owned())),
    }
}

/// Computes all sums from the rows as they are.
pub(super) fn compute(connection: &Connection) -> Result<()> {
    connection.execute("DELETE FROM checksum", [])?;
    each_key(connection, |key, hash| add(connection, key, hash))
}

/// Seals the sums and the present schema.
pub(super) fn seal(connection: &Connection) -> Result<()> {
    let key = seal_key();
    match schema_hash(connection)?.wrapping_sub(stored(connection, &key)?) {
        0 => Ok(()),
        difference => add(connection, &key, difference),
    }
}

/// Compares all rows with all sums. Needs a transaction.
pub(super) fn verify(connection: &Connection) -> Result<()> {
    // Two totals for each lookup need no memory for the keys. An odd factor loses no bit.
    let weighted = |key: &[u8], sum: u64| (xxh3_64(key) | 1).wrapping_mul(sum);
    let mut differences = [0_u64; 256];
    each_key(connection, |key, hash| {
        let difference = &mut differences[usize::from(key[0])];
        *difference = difference.wrapping_add(weighted(key, hash));
        Ok(())
    })?;
    let mut statement = connection.prepare("SELECT key, sum FROM checksum")?;
    let mut entries = statement.query([])?;
    while let Some(entry) = entries.next()? {
        let key: Vec<u8> = entry.get(0)?;
        let difference = &mut differences[key.first().copied().map_or(0, usize::from)];
        *difference = difference.wrapping_sub(weighted(&key, entry.get::<_, i64>(1)?.cast_unsigned()));
    }
    let wrong = lookups::all().into_iter().find(|lookup| differences[usize::from(lookup.number)] != 0);
    wrong.map_or(Ok(()), |lookup| Err(differs(lookup)))
}
