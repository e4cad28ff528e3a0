//! Reads the rows of the tables.

mod backends;
mod write;

use std::ops::Deref;

use bytes::Bytes;
use rove_core::backup::Blocked;
use rove_core::cluster::membership::MemberMap;
use rove_core::command::Gate;
use rove_core::directory::backends::{AppKeyRow, AppUserRow, HookRow};
use rove_core::directory::invitations::Invitations;
use rove_core::directory::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, DirectoryError,
    DirectoryRead, FamilyId, FamilyRow, IdempotencyRow, IdentityKeyRow, LeafRow, LinkRow, Meta, OutboxRow, PushOptions,
    PushTargetRow, QuietHours, RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use rove_core::versioned::VersionedError;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, DeviceId};
use rusqlite::types::{FromSqlError, Type};
use rusqlite::{Connection, ErrorCode, OptionalExtension as _, Params, Row, Transaction, ffi, params};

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
        rusqlite::Error::FromSqlConversionFailure(..) | rusqlite::Error::IntegralValueOutOfRange(..) => true,
        rusqlite::Error::SqliteFailure(failure, _) => {
            let unreadable = [ffi::SQLITE_IOERR_READ, ffi::SQLITE_IOERR_SHORT_READ, ffi::SQLITE_IOERR_CORRUPTFS];
            [ErrorCode::DatabaseCorrupt, ErrorCode::NotADatabase].contains(&failure.code)
                || unreadable.contains(&failure.extended_code)
        }
        _ => false,
    };
    if is_corrupt { DirectoryError::Corrupt(error.to_string()) } else { DirectoryError::Store(error.to_string()) }
}

/// Converts an error of SQLite, and remembers it if the database is damaged.
pub(super) fn noted(damage: &Damage) -> impl Fn(rusqlite::Error) -> DirectoryError + '_ {
    |error| {
        let error = store(error);
        if let DirectoryError::Corrupt(reason) = &error {
            damage.found(reason);
        }
        error
    }
}

/// Converts to SQLite's signed integers without changing the bits.
fn sql(value: u64) -> i64 {
    value.cast_signed()
}

fn number(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    Ok(row.get::<_, i64>(column)?.cast_unsigned())
}

fn maybe_number(row: &Row<'_>, column: usize) -> rusqlite::Result<Option<u64>> {
    Ok(row.get::<_, Option<i64>>(column)?.map(i64::cast_unsigned))
}

fn digest(row: &Row<'_>, column: usize) -> rusqlite::Result<Digest> {
    row.get(column).map(Digest)
}

fn unknown(column: usize, value: i64) -> rusqlite::Error {
    rusqlite::Error::FromSqlConversionFailure(column, Type::Integer, Box::new(FromSqlError::OutOfRange(value)))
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

    fn one<T>(
        &self,
        query: &str,
        params: impl Params,
        read: impl FnOnce(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Option<T>, DirectoryError> {
        let mut statement = self.connection.prepare_cached(query).map_err(noted(&self.damage))?;
        statement.query_row(params, read).optional().map_err(noted(&self.damage))
    }

    fn all<T>(
        &self,
        query: &str,
        params: impl Params,
        read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, DirectoryError> {
        let mut statement = self.connection.prepare_cached(query).map_err(noted(&self.damage))?;
        statement.query_map(params, read).and_then(Iterator::collect).map_err(noted(&self.damage))
    }

    fn execute(&self, query: &str, params: impl Params) -> Result<(), DirectoryError> {
        self.connection
            .prepare_cached(query)
            .and_then(|mut statement| statement.execute(params))
            .map_err(noted(&self.damage))?;
        Ok(())
    }
}

impl DirectoryRows<Transaction<'_>> {
    /// Returns all devices and accounts that have no access.
    pub fn blocked(&self) -> Result<Blocked, DirectoryError> {
        let ids = |query| self.all(query, [], |row| number(row, 0));
        Ok(Blocked {
            devices: ids("SELECT id FROM device WHERE revoked_ms IS NOT NULL")?.into_iter().map(DeviceId).collect(),
            accounts: ids("SELECT id FROM account WHERE state != 0")?.into_iter().map(AccountId).collect(),
        })
    }

    /// Deletes the member map, for a restored directory: its cluster is formed anew.
    pub fn forget_members(&mut self) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM invitations", [])?;
        self.execute("DELETE FROM members", [])
    }

    pub fn commit(self) -> Result<(), DirectoryError> {
        self.connection.commit().map_err(noted(&self.damage))
    }
}

fn file(row: &Row<'_>) -> rusqlite::Result<FileRef> {
    Ok(FileRef { sha256: FileHash(row.get(0)?), size: number(row, 1)? })
}

fn account(row: &Row<'_>) -> rusqlite::Result<AccountRow> {
    Ok(AccountRow {
        id: AccountId(number(row, 0)?),
        handle: row.get(1)?,
        handle_key: row.get(2)?,
        name: row.get(3)?,
        password_hash: row.get(4)?,
        state: match row.get(5)? {
            0 => AccountState::Active,
            1 => AccountState::Suspended,
            2 => AccountState::Erased,
            other => return Err(unknown(5, other)),
        },
        created_ms: number(row, 6)?,
    })
}

fn device(row: &Row<'_>) -> rusqlite::Result<DeviceRow> {
    Ok(DeviceRow {
        id: DeviceId(number(row, 0)?),
        account: AccountId(number(row, 1)?),
        name: row.get(2)?,
        secret: digest(row, 3)?,
        created_ms: number(row, 4)?,
        revoked_ms: maybe_number(row, 5)?,
    })
}

fn family(row: &Row<'_>) -> rusqlite::Result<FamilyRow> {
    Ok(FamilyRow {
        key: digest(row, 0)?,
        account: AccountId(number(row, 1)?),
        device: DeviceId(number(row, 2)?),
        family: FamilyId(number(row, 3)?),
        newest: digest(row, 4)?,
        expires_ms: number(row, 5)?,
        previous: digest(row, 6)?,
        used_ms: number(row, 7)?,
        first_expires_ms: number(row, 8)?,
    })
}

fn code(row: &Row<'_>) -> rusqlite::Result<CodeRow> {
    Ok(CodeRow {
        code: digest(row, 0)?,
        purpose: match row.get(1)? {
            1 => CodePurpose::Recovery,
            2 => CodePurpose::Reset,
            3 => CodePurpose::Invitation,
            4 => CodePurpose::LogIn,
            5 => CodePurpose::Identity,
            other => return Err(unknown(1, other)),
        },
        account: AccountId(number(row, 2)?),
        expires_ms: number(row, 3)?,
    })
}

fn push_target(row: &Row<'_>) -> rusqlite::Result<PushTargetRow> {
    let quiet = match (row.get(6)?, row.get(7)?) {
        (Some(from), Some(to)) => Some(QuietHours { from, to }),
        _ => None,
    };
    Ok(PushTargetRow {
        device: DeviceId(number(row, 0)?),
        account: AccountId(number(row, 1)?),
        service: row.get(2)?,
        address: row.get(3)?,
        digest: digest(row, 4)?,
        options: PushOptions { preview: row.get(5)?, quiet },
    })
}

fn usage(row: &Row<'_>) -> rusqlite::Result<UsageRow> {
    Ok(UsageRow {
        account: AccountId(number(row, 0)?),
        quota: maybe_number(row, 1)?,
        day: number(row, 2)?,
        posted: number(row, 3)?,
    })
}

fn identity_key(row: &Row<'_>) -> rusqlite::Result<IdentityKeyRow> {
    Ok(IdentityKeyRow { account: AccountId(number(row, 0)?), key: row.get(1)?, gate: number(row, 2)? })
}

fn leaf(row: &Row<'_>) -> rusqlite::Result<LeafRow> {
    Ok(LeafRow {
        device: DeviceId(number(row, 0)?),
        account: AccountId(number(row, 1)?),
        key: row.get(2)?,
        batch: number(row, 3)?,
        packages: row.get(4)?,
        put_ms: number(row, 5)?,
    })
}

fn outbox(row: &Row<'_>) -> rusqlite::Result<OutboxRow> {
    let subject = number(row, 2)?;
    let gate = match row.get(1)? {
        1 => Gate::DeviceRevoked(DeviceId(subject)),
        2 => Gate::AccountSuspended(AccountId(subject)),
        3 => Gate::AccountRestored(AccountId(subject)),
        4 => Gate::ApplyVersion(row.get(2)?),
        kind @ (5 | 6) => Gate::Leaves { account: AccountId(subject), has_any: kind == 6 },
        kind @ (7 | 8) => Gate::Check { backend: AccountId(subject), is_on: kind == 8 },
        other => return Err(unknown(1, other)),
    };
    Ok(OutboxRow { number: number(row, 0)?, gate })
}

impl<C: Deref<Target = Connection>> DirectoryRead for DirectoryRows<C> {
    fn meta(&self) -> Result<Meta, DirectoryError> {
        let meta = self.one(
            "SELECT applied, state_hash, time_ms, last_account, last_device, last_family, last_gate, apply_version FROM meta",
            [],
            |row| {
                Ok(Meta {
                    applied: number(row, 0)?,
                    state_hash: number(row, 1)?,
                    time_ms: number(row, 2)?,
                    last_account: number(row, 3)?,
                    last_device: number(row, 4)?,
                    last_family: number(row, 5)?,
                    last_gate: number(row, 6)?,
                    apply_version: row.get(7)?,
                })
            },
        )?;
        Ok(meta.unwrap_or_default())
    }

    fn account(&self, id: AccountId) -> Result<Option<AccountRow>, DirectoryError> {
        self.one(
            "SELECT id, handle, handle_key, name, password_hash, state, created_ms FROM account WHERE id = ?1",
            [sql(id.0)],
            account,
        )
    }

    fn account_by_handle(&self, key: &str) -> Result<Option<AccountRow>, DirectoryError> {
        self.one(
            "SELECT id, handle, handle_key, name, password_hash, state, created_ms FROM account WHERE handle_key = ?1",
            [key],
            account,
        )
    }

    fn list_accounts(&self, filter: &AccountFilter, limit: usize) -> Result<Vec<AccountRow>, DirectoryError> {
        let query = "SELECT id, handle, handle_key, name, password_hash, state, created_ms, \
                     (SELECT app_user.id FROM app_user WHERE app_user.account = account.id) FROM account \
                     WHERE handle > ?1 AND (state = 1 OR NOT ?2) AND (password_hash = ?3 OR NOT ?4) ORDER BY handle";
        // SQLite knows the case of ASCII only.
        let text = rove_text::fold(&filter.text);
        let matching = |row: &rusqlite::Row<'_>| -> rusqlite::Result<Option<AccountRow>> {
            let (found, id) = (account(row)?, row.get::<_, Option<Vec<u8>>>(7)?.unwrap_or_default());
            let has_text = |part: &str| rove_text::fold(part).contains(&text);
            let is_match = has_text(&found.handle) || has_text(&found.name) || has_text(&String::from_utf8_lossy(&id));
            Ok(is_match.then_some(found))
        };
        let mut statement = self.connection.prepare_cached(query).map_err(noted(&self.damage))?;
        statement
            .query_map(params![filter.after, filter.suspended, AccountRow::BOT, filter.bots], matching)
            .and_then(|rows| rows.filter_map(Result::transpose).take(limit).collect())
            .map_err(noted(&self.damage))
    }

    fn device(&self, id: DeviceId) -> Result<Option<DeviceRow>, DirectoryError> {
        self.one(
            "SELECT id, account, name, secret, created_ms, revoked_ms FROM device WHERE id = ?1",
            [sql(id.0)],
            device,
        )
    }

    fn devices_of(&self, account: AccountId) -> Result<Vec<DeviceRow>, DirectoryError> {
        self.all(
            "SELECT id, account, name, secret, created_ms, revoked_ms FROM device \
             WHERE account = ?1 AND revoked_ms IS NULL ORDER BY id",
            [sql(account.0)],
            device,
        )
    }

    fn access_token(&self, token: &Digest) -> Result<Option<AccessTokenRow>, DirectoryError> {
        self.one(
            "SELECT token, account, device, family, expires_ms FROM access_token WHERE token = ?1",
            [token.0],
            |row| {
                Ok(AccessTokenRow {
                    token: digest(row, 0)?,
                    account: AccountId(number(row, 1)?),
                    device: DeviceId(number(row, 2)?),
                    family: FamilyId(number(row, 3)?),
                    expires_ms: number(row, 4)?,
                })
            },
        )
    }

    fn refresh_token(&self, token: &Digest) -> Result<Option<RefreshTokenRow>, DirectoryError> {
        self.one(
            "SELECT token, account, device, family, expires_ms, used_ms, successor FROM refresh_token WHERE token = ?1",
            [token.0],
            |row| {
                Ok(RefreshTokenRow {
                    token: digest(row, 0)?,
                    account: AccountId(number(row, 1)?),
                    device: DeviceId(number(row, 2)?),
                    family: FamilyId(number(row, 3)?),
                    expires_ms: number(row, 4)?,
                    used_ms: maybe_number(row, 5)?,
                    successor: row.get::<_, Option<[u8; 32]>>(6)?.map(Digest),
                })
            },
        )
    }

    fn family(&self, key: &Digest) -> Result<Option<FamilyRow>, DirectoryError> {
        self.one("SELECT * FROM token_family WHERE key = ?1", [key.0], family)
    }

    fn idempotency(&self, key: &Digest) -> Result<Option<IdempotencyRow>, DirectoryError> {
        self.one("SELECT key, account, device, expires_ms FROM idempotency WHERE key = ?1", [key.0], |row| {
            Ok(IdempotencyRow {
                key: digest(row, 0)?,
                account: AccountId(number(row, 1)?),
                device: DeviceId(number(row, 2)?),
                expires_ms: number(row, 3)?,
            })
        })
    }

    fn outbox(&self, limit: usize) -> Result<Vec<OutboxRow>, DirectoryError> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.all("SELECT number, kind, subject FROM outbox ORDER BY number LIMIT ?1", [limit], outbox)
    }

    fn code(&self, key: &Digest) -> Result<Option<CodeRow>, DirectoryError> {
        self.one("SELECT code, purpose, account, expires_ms FROM code WHERE code = ?1", [key.0], code)
    }

    fn push_target(&self, device: DeviceId) -> Result<Option<PushTargetRow>, DirectoryError> {
        self.one("SELECT * FROM push_target WHERE device = ?1", [sql(device.0)], push_target)
    }

    fn push_targets_of(&self, account: AccountId) -> Result<Vec<PushTargetRow>, DirectoryError> {
        self.all("SELECT * FROM push_target WHERE account = ?1 ORDER BY device", [sql(account.0)], push_target)
    }

    fn status(&self, account: AccountId) -> Result<Option<StatusRow>, DirectoryError> {
        self.one("SELECT text, until_ms FROM status WHERE account = ?1", [sql(account.0)], |row| {
            Ok(StatusRow { text: row.get(0)?, until_ms: number(row, 1)? })
        })
    }

    fn avatar(&self, account: AccountId) -> Result<Option<FileRef>, DirectoryError> {
        self.one("SELECT sha256, size FROM avatar WHERE account = ?1", [sql(account.0)], file)
    }

    fn avatars(&self, after: AccountId, limit: usize) -> Result<Vec<(AccountId, FileRef)>, DirectoryError> {
        let query = "SELECT sha256, size, account FROM avatar WHERE account > ?1 ORDER BY account LIMIT ?2";
        self.all(query, [sql(after.0), sql(limit as u64)], |row| Ok((AccountId(number(row, 2)?), file(row)?)))
    }

    fn usage(&self, account: AccountId) -> Result<Option<UsageRow>, DirectoryError> {
        self.one("SELECT account, quota, day, posted FROM usage WHERE account = ?1", [sql(account.0)], usage)
    }

    fn over_quota(&self, day: u64, quota: u64, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.all(
            "SELECT account FROM usage WHERE day = ?1 AND posted >= coalesce(quota, ?2) ORDER BY account LIMIT ?3",
            [sql(day), sql(quota), limit],
            |row| number(row, 0).map(AccountId),
        )
    }

    fn link(&self, key: &Digest) -> Result<Option<LinkRow>, DirectoryError> {
        self.one("SELECT account, expires_ms FROM link WHERE key = ?1", [key.0], |row| {
            Ok(LinkRow { key: *key, account: AccountId(number(row, 0)?), expires_ms: number(row, 1)? })
        })
    }

    fn erasure(&self, account: AccountId) -> Result<Option<u64>, DirectoryError> {
        self.one("SELECT at_ms FROM erasure WHERE account = ?1", [sql(account.0)], |row| number(row, 0))
    }

    fn due_erasure(&self, now_ms: u64) -> Result<Option<AccountId>, DirectoryError> {
        let query = "SELECT account FROM erasure WHERE at_ms <= ?1 ORDER BY at_ms, account LIMIT 1";
        self.one(query, [sql(now_ms)], |row| number(row, 0).map(AccountId))
    }

    fn invitations(&self) -> Result<Invitations, DirectoryError> {
        let bytes = self.one("SELECT list FROM invitations", [], |row| row.get::<_, Vec<u8>>(0))?;
        let corrupt = |error: VersionedError| DirectoryError::Corrupt(format!("invitations: {error}"));
        bytes.map_or(Ok(Invitations::default()), |bytes| Invitations::decode(&bytes).map_err(corrupt))
    }

    fn identity_key(&self, account: AccountId) -> Result<Option<IdentityKeyRow>, DirectoryError> {
        self.one("SELECT * FROM identity_key WHERE account = ?1", [sql(account.0)], identity_key)
    }

    fn identity_keys(&self, after: AccountId, limit: usize) -> Result<Vec<IdentityKeyRow>, DirectoryError> {
        let query = "SELECT * FROM identity_key WHERE account > ?1 ORDER BY account LIMIT ?2";
        self.all(query, [sql(after.0), sql(limit as u64)], identity_key)
    }

    fn leaf(&self, device: DeviceId) -> Result<Option<LeafRow>, DirectoryError> {
        self.one("SELECT * FROM leaf WHERE device = ?1", [sql(device.0)], leaf)
    }

    fn leaves_of(&self, account: AccountId) -> Result<Vec<LeafRow>, DirectoryError> {
        self.all("SELECT * FROM leaf WHERE account = ?1 ORDER BY device", [sql(account.0)], leaf)
    }

    fn stale_leaves(&self, before_ms: u64, limit: usize) -> Result<Vec<LeafRow>, DirectoryError> {
        let query = "SELECT * FROM leaf WHERE put_ms < ?1 ORDER BY put_ms, device LIMIT ?2";
        self.all(query, [sql(before_ms), sql(limit as u64)], leaf)
    }

    fn key_package(&self, device: DeviceId, slot: u32) -> Result<Option<Bytes>, DirectoryError> {
        let query = "SELECT bytes FROM key_package WHERE device = ?1 AND slot = ?2";
        self.one(query, (sql(device.0), slot), |row| row.get::<_, Vec<u8>>(0).map(Bytes::from))
    }

    fn app_key(&self, key: &Digest) -> Result<Option<AppKeyRow>, DirectoryError> {
        self.one("SELECT * FROM app_key WHERE key = ?1", [key.0], backends::key)
    }

    fn app_keys(&self, backend: AccountId) -> Result<Vec<AppKeyRow>, DirectoryError> {
        self.all("SELECT * FROM app_key WHERE backend = ?1 ORDER BY key", [sql(backend.0)], backends::key)
    }

    fn app_user(&self, backend: AccountId, id: &str) -> Result<Option<AppUserRow>, DirectoryError> {
        self.one(
            "SELECT * FROM app_user WHERE backend = ?1 AND id = ?2",
            (sql(backend.0), id.as_bytes()),
            backends::user,
        )
    }

    fn app_user_of(&self, account: AccountId) -> Result<Option<AppUserRow>, DirectoryError> {
        self.one("SELECT * FROM app_user WHERE account = ?1", [sql(account.0)], backends::user)
    }

    fn app_users(&self, backend: AccountId, after: &str, limit: usize) -> Result<Vec<AppUserRow>, DirectoryError> {
        let query = "SELECT * FROM app_user WHERE backend = ?1 AND id > ?2 ORDER BY id LIMIT ?3";
        self.all(query, (sql(backend.0), after.as_bytes(), sql(limit as u64)), backends::user)
    }

    fn hooks(&self) -> Result<Vec<HookRow>, DirectoryError> {
        self.all("SELECT * FROM hook ORDER BY backend, kind", [], backends::hook)
    }

    fn restore(&self) -> Result<Option<RestoreRow>, DirectoryError> {
        self.one("SELECT restored_ms, backup_ms FROM restore", [], |row| {
            Ok(RestoreRow { restored_ms: number(row, 0)?, backup_ms: number(row, 1)? })
        })
    }

    fn members(&self) -> Result<Option<MemberMap>, DirectoryError> {
        let bytes = self.one("SELECT map FROM members", [], |row| row.get::<_, Vec<u8>>(0))?;
        let corrupt = |error: VersionedError| DirectoryError::Corrupt(format!("members: {error}"));
        bytes.map(|bytes| MemberMap::decode(&bytes).map_err(corrupt)).transpose()
    }
}
