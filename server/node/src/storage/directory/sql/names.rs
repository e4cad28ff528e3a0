//! Keeps the table `name_entry`, the [index of people](rove_core::directory::names).

use rove_core::directory::names::{INDEX_VERSION, entries};
use rove_core::directory::{AccountRow, DirectoryError, DirectoryRead as _};
use rove_protocol::ids::AccountId;
use rusqlite::{Connection, Result, Transaction};

use super::{DirectoryRows, account, integer, lookups, sql};

const INSERT: &str = "INSERT INTO name_entry VALUES (?1, ?2)";

/// Returns whether the entries are those of this program. The row of account 0 has their version.
pub(in crate::storage::directory) fn are_current(connection: &Connection) -> Result<bool> {
    connection.prepare("SELECT 1 FROM name_entry WHERE entry = ?1")?.exists([version_entry()])
}

/// No search scans this entry, because its kind is 0.
fn version_entry() -> Vec<u8> {
    [&[0][..], &INDEX_VERSION.to_be_bytes()].concat()
}

/// Derives all entries from the rows. It does not update the checksums.
pub(in crate::storage::directory) fn rebuild(connection: &Connection) -> Result<()> {
    connection.execute("DELETE FROM name_entry", [])?;
    let mut insert = connection.prepare(INSERT)?;
    insert.execute((version_entry(), 0))?;
    let mut people = connection.prepare(
        "SELECT * FROM account NOT INDEXED WHERE id IN (SELECT account FROM device NOT INDEXED) \
         AND id NOT IN (SELECT account FROM app_user NOT INDEXED)",
    )?;
    for row in people.query_map([], account)? {
        let row = row?;
        for entry in entries(&row) {
            insert.execute((entry, sql(row.id.0)))?;
        }
    }
    Ok(())
}

/// Does not compare checksums, because a search confirms each entry with the row of its account.
pub(super) fn scan(connection: &Connection, prefix: &[u8], after: &[u8], limit: usize) -> Result<Vec<Vec<u8>>> {
    // No text of UTF-8 has this byte.
    let end = [prefix, &[0xff]].concat();
    let query = "SELECT entry FROM name_entry WHERE entry > ?1 AND entry < ?2 ORDER BY entry";
    connection.prepare_cached(query)?.query_map((after, end), |row| row.get(0))?.take(limit).collect()
}

impl DirectoryRows<Transaction<'_>> {
    /// Lists an account that has got a device, unless it is listed.
    pub(super) fn list_names(&self, id: AccountId) -> Result<(), DirectoryError> {
        if !self.name_entries_of(id)?.is_empty() || self.app_user_of(id)?.is_some() {
            return Ok(());
        }
        self.account(id)?.map_or(Ok(()), |row| self.insert_names(&row))
    }

    /// Follows a change of an account, if it is listed.
    pub(super) fn update_names(&self, row: &AccountRow) -> Result<(), DirectoryError> {
        let old = self.name_entries_of(row.id)?;
        if old.is_empty() || old.iter().eq(&entries(row)) {
            return Ok(());
        }
        self.execute("DELETE FROM name_entry WHERE account = ?1", [sql(row.id.0)])?;
        self.insert_names(row)
    }

    fn name_entries_of(&self, account: AccountId) -> Result<Vec<Vec<u8>>, DirectoryError> {
        let query = "SELECT * FROM name_entry WHERE account = ?1 ORDER BY entry";
        self.all(lookups::NAME_ENTRIES_OF, query, &[integer(account.0)], |row| row.get(0))
    }

    fn insert_names(&self, row: &AccountRow) -> Result<(), DirectoryError> {
        entries(row).into_iter().try_for_each(|entry| self.execute(INSERT, (entry, sql(row.id.0))))
    }
}
