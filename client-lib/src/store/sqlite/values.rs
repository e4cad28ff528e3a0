//! Conversion of values between Rust and SQLite.

use bytes::Bytes;
use rusqlite::{Connection, Params, Row};

use crate::{DeviceFailure, Error, Obstacle};

#[allow(clippy::needless_pass_by_value, reason = "it is given to map_err")]
pub(super) fn failed(error: rusqlite::Error) -> Error {
    use rusqlite::ErrorCode::{DiskFull, NotADatabase, PermissionDenied, ReadOnly};
    let obstacle = match error.sqlite_error().map(|error| (error.code, error.extended_code)) {
        Some((NotADatabase, _)) => return Error::store("the file is not a store, or it is damaged; use another path"),
        // The second error means that the index of the WAL could not grow.
        Some((DiskFull, _) | (_, rusqlite::ffi::SQLITE_IOERR_SHMSIZE)) => Some(Obstacle::DiskFull),
        Some((PermissionDenied | ReadOnly, _)) => Some(Obstacle::NoPermission),
        _ => None,
    };
    Error::Store(DeviceFailure::new(error, obstacle))
}

/// Converts to SQLite's signed integers. The registry's numbers and ids fit
/// (decision "Message ids"); a larger value is converted back unchanged.
pub(super) fn int(value: u64) -> i64 {
    value.cast_signed()
}

/// Converts an end of a range, which may be `u64::MAX`.
pub(super) fn bound(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

pub(super) fn uint(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    row.get::<_, i64>(column).map(i64::cast_unsigned)
}

pub(super) fn blob(row: &Row<'_>, column: usize) -> rusqlite::Result<Bytes> {
    row.get::<_, Vec<u8>>(column).map(Bytes::from)
}

pub(super) fn select<T>(
    connection: &Connection,
    sql: &str,
    values: impl Params,
    read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
) -> Result<Vec<T>, Error> {
    connection.prepare_cached(sql).and_then(|mut all| all.query_map(values, read)?.collect()).map_err(failed)
}
