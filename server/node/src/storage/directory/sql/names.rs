//! Builds the table `name_entry`, the [index of people](rove_core::directory::names), anew.

use rove_core::directory::AccountRow;
use rove_core::directory::names::{INDEX_VERSION, entries};
use rove_core::directory::tables::Row as _;
use rusqlite::{Connection, Result};

use super::{checksums, values};

/// Returns whether the entries are those of this program. The row of account 0 has their version.
pub(in crate::storage::directory) fn are_current(connection: &Connection) -> Result<bool> {
    connection.prepare("SELECT 1 FROM name_entry WHERE entry = ?1")?.exists([version_entry()])
}

/// No search scans this entry, because its kind is 0.
fn version_entry() -> Vec<u8> {
    [&[0][..], &INDEX_VERSION.to_be_bytes()].concat()
}

/// Derives all entries from the rows. It neither compares nor updates the checksums.
pub(in crate::storage::directory) fn rebuild(connection: &Connection) -> Result<()> {
    connection.execute("DELETE FROM name_entry", [])?;
    let mut insert = connection.prepare("INSERT INTO name_entry VALUES (?1, ?2)")?;
    insert.execute((version_entry(), 0))?;
    let mut people = connection.prepare(
        "SELECT * FROM account NOT INDEXED WHERE id IN (SELECT account FROM device NOT INDEXED) \
         AND id NOT IN (SELECT account FROM app_user NOT INDEXED)",
    )?;
    for row in people.query_map([], |row| values(AccountRow::table(), row))? {
        let row = AccountRow::decode(row?).map_err(|error| checksums::damaged(error.to_string()))?;
        for entry in entries(&row) {
            insert.execute((entry, row.id.0.cast_signed()))?;
        }
    }
    Ok(())
}
