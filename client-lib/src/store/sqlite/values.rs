//! Conversion of values between Rust and SQLite.

use bytes::Bytes;
use rusqlite::Row;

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

/// Converts to SQLite's signed integers. The registry's numbers and ids fit (D10); a larger value
/// is converted back unchanged.
pub(super) fn int(value: u64) -> i64 {
    value.cast_signed()
}

pub(super) fn uint(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    row.get::<_, i64>(column).map(i64::cast_unsigned)
}

pub(super) fn small(row: &Row<'_>, column: usize) -> rusqlite::Result<u32> {
    row.get(column)
}

pub(super) fn sixteen(row: &Row<'_>, column: usize) -> rusqlite::Result<[u8; 16]> {
    row.get(column)
}

pub(super) fn blob(row: &Row<'_>, column: usize) -> rusqlite::Result<Bytes> {
    row.get::<_, Vec<u8>>(column).map(Bytes::from)
}

/// Encodes several numbers for one column, eight bytes each.
pub(super) fn numbers_blob(numbers: impl Iterator<Item = u64>) -> Vec<u8> {
    numbers.flat_map(u64::to_be_bytes).collect()
}

/// Decodes a column that [`numbers_blob`] has encoded.
pub(super) fn numbers(row: &Row<'_>, column: usize) -> rusqlite::Result<Vec<u64>> {
    let bytes: Vec<u8> = row.get(column)?;
    Ok(bytes.chunks_exact(8).filter_map(|chunk| chunk.try_into().ok().map(u64::from_be_bytes)).collect())
}
