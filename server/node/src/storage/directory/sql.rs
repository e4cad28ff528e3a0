//! Reads and writes the rows of the tables, and compares them with their checksums.

mod access;
pub(super) mod names;

use std::ops::Deref;

use rove_core::backup::Blocked;
use rove_core::directory::tables::{self, Scan, Table, Value};
use rove_core::directory::{AccountState, DirectoryError, DirectoryRead, DirectoryTx, Visitor};
use rusqlite::types::{ToSqlOutput, Type, ValueRef};
use rusqlite::{Connection, ErrorCode, Params, Row, Transaction, ffi, params_from_iter};

use super::lookups::Lookup;
use super::statements::Statement;
use super::{check, checksums};
use crate::storage::damaged::Damage;

/// The directory's tables, read through a connection or written in a transaction.
#[derive(Debug)]
pub struct DirectoryRows<C> {
    connection: C,
    damage: Damage,
}

#[allow(clippy::needless_pass_by_value, reason = "`map_err` passes errors by value")]
pub(super) fn store(error: rusqlite::Error) -> DirectoryError {
    let is_corrupt = match &error {
        rusqlite::Error::FromSqlConversionFailure(..)
        | rusqlite::Error::IntegralValueOutOfRange(..)
        | rusqlite::Error::InvalidColumnType(..)
        | rusqlite::Error::Utf8Error(..) => true,
        rusqlite::Error::SqliteFailure(failure, message) => {
            let unreadable = [ffi::SQLITE_IOERR_READ, ffi::SQLITE_IOERR_SHORT_READ, ffi::SQLITE_IOERR_CORRUPTFS];
            [ErrorCode::DatabaseCorrupt, ErrorCode::NotADatabase].contains(&failure.code)
                || unreadable.contains(&failure.extended_code)
                // SQLite has no code for this field of the header.
                || message.as_deref() == Some("unsupported file format")
        }
        _ => false,
    };
    if is_corrupt { DirectoryError::Corrupt(error.to_string()) } else { DirectoryError::Store(error.to_string()) }
}

/// Converts an error of SQLite, and remembers it if the database is damaged.
pub(super) fn noted(damage: &Damage) -> impl Fn(rusqlite::Error) -> DirectoryError + '_ {
    |error| note(damage, store(error))
}

fn note(damage: &Damage, error: DirectoryError) -> DirectoryError {
    if let DirectoryError::Corrupt(reason) = &error {
        damage.found(reason);
    }
    error
}

fn borrowed(value: &Value) -> ValueRef<'_> {
    match value {
        Value::Null => ValueRef::Null,
        Value::Integer(number) => ValueRef::Integer(*number),
        Value::Text(text) => ValueRef::Text(text.as_bytes()),
        Value::Blob(blob) => ValueRef::Blob(blob),
    }
}

fn parameters(statement: &Statement<'_>) -> impl Params {
    params_from_iter(statement.parameters.iter().map(|value| ToSqlOutput::Borrowed(borrowed(value))))
}

/// Returns the values of a row that begins with all columns of the table.
fn values(table: &Table, row: &Row<'_>) -> rusqlite::Result<Vec<Value>> {
    let mut values = Vec::with_capacity(table.columns.len());
    for column in 0..table.columns.len() {
        values.push(match row.get_ref(column)?.data_type() {
            Type::Null => Value::Null,
            Type::Integer | Type::Real => Value::Integer(row.get(column)?),
            Type::Text => Value::Text(row.get(column)?),
            Type::Blob => Value::Blob(row.get(column)?),
        });
    }
    Ok(values)
}

impl<C> DirectoryRows<C> {
    pub(super) fn new(connection: C, damage: Damage) -> Self {
        Self { connection, damage }
    }
}

impl<C: Deref<Target = Connection>> DirectoryRows<C> {
    #[cfg(test)]
    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Runs a scan on one state of the database, so that rows and checksums belong together.
    ///
    /// If the scan selects all rows of a key of a lookup, a changed row and a missing one are
    /// errors. In other scans, a changed row is an error, but a missing one is not noticed.
    fn checked_scan(&self, table: &'static Table, scan: &Scan, visit: &mut Visitor<'_>) -> Result<(), DirectoryError> {
        let connection = &*self.connection;
        let _moment =
            connection.is_autocommit().then(|| connection.unchecked_transaction()).transpose().map_err(store)?;
        let of_all = Lookup::of(table, scan.index).filter(|it| scan.is_whole() && it.columns.len() == scan.equal.len());
        let of_each = Lookup::of_single_rows(table);
        let select = Statement::select(table, scan);
        let mut statement = connection.prepare_cached(&select.text).map_err(store)?;
        let mut rows = statement.query(parameters(&select)).map_err(store)?;
        let mut left = scan.limit.unwrap_or(usize::MAX);
        let mut sum = 0_u64;
        while left > 0 {
            let Some(row) = rows.next().map_err(store)? else { break };
            let is_taken = visit(values(table, row).map_err(store)?)?;
            left -= usize::from(is_taken);
            match (of_all, of_each) {
                (Some(lookup), _) => sum = sum.wrapping_add(lookup.hash(row).map_err(store)?),
                (None, Some(lookup)) if is_taken => lookup.check_row(connection, row).map_err(store)?,
                (None, _) => {}
            }
        }
        of_all
            .map_or(Ok(()), |lookup| lookup.check_sum(connection, scan.equal.iter().map(borrowed), sum))
            .map_err(store)
    }
}

impl<C: Deref<Target = Connection>> DirectoryRead for DirectoryRows<C> {
    fn scan(&self, table: &'static Table, scan: &Scan, visit: &mut Visitor<'_>) -> Result<(), DirectoryError> {
        self.checked_scan(table, scan, visit).map_err(|error| note(&self.damage, error))
    }
}

impl DirectoryTx for DirectoryRows<Transaction<'_>> {
    fn put(&mut self, table: &'static Table, row: Vec<Value>) -> Result<(), DirectoryError> {
        self.execute(&Statement::insert(table, &row))
    }

    fn remove(&mut self, table: &'static Table, scan: &Scan) -> Result<(), DirectoryError> {
        let limit = scan.limit.map(|rows| Value::Integer(rows.try_into().unwrap_or(i64::MAX)));
        self.execute(&Statement::delete(table, scan, limit.as_ref()))
    }
}

impl DirectoryRows<Transaction<'_>> {
    /// Changes rows, and their checksums.
    fn execute(&self, statement: &Statement<'_>) -> Result<(), DirectoryError> {
        match self.connection.prepare_cached(&statement.text).and_then(|mut it| it.execute(parameters(statement))) {
            Ok(0) => Ok(()),
            Ok(_) => checksums::update(&self.connection),
            // The cause may be damage, which would otherwise end each start at this entry.
            Err(error) if error.sqlite_error_code() == Some(ErrorCode::ConstraintViolation) => {
                check::everything(&self.connection).and(Err(error))
            }
            Err(error) => Err(error),
        }
        .map_err(noted(&self.damage))
    }

    /// Returns all devices and accounts that have no access.
    pub fn blocked(&self) -> Result<Blocked, DirectoryError> {
        let devices = tables::DEVICES.filter_map(self, |row| Ok(row.revoked_ms.is_some().then_some(row.id)))?;
        let accounts =
            tables::ACCOUNTS.filter_map(self, |row| Ok((row.state != AccountState::Active).then_some(row.id)))?;
        Ok(Blocked { devices: devices.into_iter().collect(), accounts: accounts.into_iter().collect() })
    }

    /// Deletes the member map, for a restored directory: its cluster is formed anew.
    pub fn forget_members(&mut self) -> Result<(), DirectoryError> {
        tables::INVITATIONS.remove(self)?;
        tables::MEMBERS.remove(self)
    }

    /// Deletes all refresh tokens, for a restored directory: any of them may have been used since.
    /// Devices get new ones with their secrets.
    pub fn forget_refresh_tokens(&mut self) -> Result<(), DirectoryError> {
        tables::REFRESH_TOKENS.remove(self)?;
        tables::FAMILIES.remove(self)
    }

    pub fn commit(self) -> Result<(), DirectoryError> {
        self.connection.commit().map_err(noted(&self.damage))
    }
}
