//! Converts the rows of back ends.

use rove_core::directory::backends::{AppKeyRow, AppUserRow, HookKind, HookRow, Scopes};
use rove_protocol::ids::AccountId;
use rusqlite::Row;
use rusqlite::types::Type;

use super::{digest, maybe_number, number, unknown};

pub(super) fn key(row: &Row<'_>) -> rusqlite::Result<AppKeyRow> {
    Ok(AppKeyRow {
        key: digest(row, 0)?,
        backend: AccountId(number(row, 1)?),
        scopes: Scopes(row.get(2)?),
        name: row.get(3)?,
        created_ms: number(row, 4)?,
        expires_ms: maybe_number(row, 5)?,
    })
}

pub(super) fn user(row: &Row<'_>) -> rusqlite::Result<AppUserRow> {
    let id = String::from_utf8(row.get(2)?);
    let id = id.map_err(|error| rusqlite::Error::FromSqlConversionFailure(2, Type::Blob, Box::new(error)))?;
    Ok(AppUserRow { account: AccountId(number(row, 0)?), backend: AccountId(number(row, 1)?), id })
}

pub(super) fn kind_number(kind: HookKind) -> i64 {
    match kind {
        HookKind::Events => 1,
        HookKind::Check => 2,
    }
}

pub(super) fn hook(row: &Row<'_>) -> rusqlite::Result<HookRow> {
    Ok(HookRow {
        backend: AccountId(number(row, 0)?),
        kind: match row.get(1)? {
            1 => HookKind::Events,
            2 => HookKind::Check,
            other => return Err(unknown(1, other)),
        },
        address: row.get(2)?,
        allows_on_failure: row.get(3)?,
        since_ms: number(row, 4)?,
    })
}
