//! Reads the rows of the tables, and compares them with their checksums.

mod access;
mod backends;
pub(super) mod names;
mod write;

use std::ops::Deref;

use bytes::Bytes;
use rove_core::backup::Blocked;
use rove_core::cluster::membership::MemberMap;
use rove_core::command::Gate;
use rove_core::directory::backends::{AppKeyRow, AppUserRow, HookRow};
use rove_core::directory::invitations::Invitations;
use rove_core::directory::policy::ClusterPolicy;
use rove_core::directory::team::TeamRow;
use rove_core::directory::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, DirectoryError,
    DirectoryRead, FamilyId, FamilyRow, IdempotencyRow, IdentityKeyRow, LeafRow, LinkRow, Meta, OutboxRow, PushClaim,
    PushOptions, PushTargetRow, QuietHours, RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use rove_core::versioned::VersionedError;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, DeviceId};
use rusqlite::types::{FromSqlError, ToSqlOutput, Type, ValueRef};
use rusqlite::{Connection, ErrorCode, Params, Row, Transaction, ffi, params, params_from_iter};

use super::lookups::{self, Lookup};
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

fn integer(value: u64) -> ValueRef<'static> {
    ValueRef::Integer(sql(value))
}

fn blob(digest: &Digest) -> ValueRef<'_> {
    ValueRef::Blob(&digest.0)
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

    /// Runs `work` on one state of the database, so that rows and checksums belong together.
    fn at_one_moment<T>(&self, work: impl FnOnce() -> rusqlite::Result<T>) -> Result<T, DirectoryError> {
        let moment = self.connection.is_autocommit().then(|| self.connection.unchecked_transaction());
        let _moment = moment.transpose().map_err(noted(&self.damage))?;
        work().map_err(noted(&self.damage))
    }

    fn one<T>(
        &self,
        lookup: &Lookup,
        query: &str,
        key: &[ValueRef<'_>],
        read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Option<T>, DirectoryError> {
        Ok(self.all(lookup, query, key, read)?.pop())
    }

    /// Returns the rows of a key. `query` must select all of them, with all columns, and its
    /// parameters are the key. A changed row and a missing one are errors.
    fn all<T>(
        &self,
        lookup: &Lookup,
        query: &str,
        key: &[ValueRef<'_>],
        mut read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, DirectoryError> {
        self.at_one_moment(|| {
            let mut statement = self.connection.prepare_cached(query)?;
            let mut rows = statement.query(params_from_iter(key.iter().copied().map(ToSqlOutput::Borrowed)))?;
            let mut found = Vec::new();
            let mut sum = 0_u64;
            while let Some(row) = rows.next()? {
                sum = sum.wrapping_add(lookup.hash(row)?);
                found.push(read(row)?);
            }
            lookup.check_sum(&self.connection, key, sum).map(|()| found)
        })
    }

    /// Returns the first rows of any query that selects all columns, unless `read` skips them.
    /// `lookup` must have unique keys. A changed row is an error, but a missing one is not noticed.
    fn list<T>(
        &self,
        lookup: &Lookup,
        query: &str,
        params: impl Params,
        limit: usize,
        mut read: impl FnMut(&Row<'_>) -> rusqlite::Result<Option<T>>,
    ) -> Result<Vec<T>, DirectoryError> {
        self.at_one_moment(|| {
            let mut statement = self.connection.prepare_cached(query)?;
            let checked = |row: &Row<'_>| {
                read(row)?.map(|found| lookup.check_row(&self.connection, row).map(|()| found)).transpose()
            };
            statement.query_map(params, checked)?.filter_map(Result::transpose).take(limit).collect()
        })
    }
}

impl DirectoryRows<Transaction<'_>> {
    /// Changes rows, and their checksums.
    fn execute(&self, query: &str, params: impl Params) -> Result<(), DirectoryError> {
        match self.connection.prepare_cached(query).and_then(|mut statement| statement.execute(params)) {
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
        let ids = |lookup, query| self.list(lookup, query, [], usize::MAX, |row| number(row, 0).map(Some));
        let devices = ids(lookups::DEVICE, "SELECT * FROM device WHERE revoked_ms IS NOT NULL")?;
        let accounts = ids(lookups::ACCOUNT, "SELECT * FROM account WHERE state != 0")?;
        Ok(Blocked {
            devices: devices.into_iter().map(DeviceId).collect(),
            accounts: accounts.into_iter().map(AccountId).collect(),
        })
    }

    /// Deletes the member map, for a restored directory: its cluster is formed anew.
    pub fn forget_members(&mut self) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM invitations", [])?;
        self.execute("DELETE FROM members", [])
    }

    /// Deletes all refresh tokens, for a restored directory: any of them may have been used since.
    /// Devices get new ones with their secrets.
    pub fn forget_refresh_tokens(&mut self) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM refresh_token", [])?;
        self.execute("DELETE FROM token_family", [])
    }

    pub fn commit(self) -> Result<(), DirectoryError> {
        self.connection.commit().map_err(noted(&self.damage))
    }
}

fn file(row: &Row<'_>) -> rusqlite::Result<FileRef> {
    Ok(FileRef { sha256: FileHash(row.get(1)?), size: number(row, 2)? })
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

fn push_claim(row: &Row<'_>) -> rusqlite::Result<PushClaim> {
    match row.get(1)? {
        1 => Ok(PushClaim::Sole),
        2 => Ok(PushClaim::Displaced),
        3 => Ok(PushClaim::Shared),
        other => Err(unknown(1, other)),
    }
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
        let meta = self.one(lookups::META, "SELECT * FROM meta", &[], |row| {
            Ok(Meta {
                applied: number(row, 1)?,
                state_hash: number(row, 2)?,
                time_ms: number(row, 3)?,
                last_account: number(row, 4)?,
                last_device: number(row, 5)?,
                last_family: number(row, 6)?,
                last_gate: number(row, 7)?,
                apply_version: row.get(8)?,
            })
        })?;
        Ok(meta.unwrap_or_default())
    }

    fn account(&self, id: AccountId) -> Result<Option<AccountRow>, DirectoryError> {
        self.one(lookups::ACCOUNT, "SELECT * FROM account WHERE id = ?1", &[integer(id.0)], account)
    }

    fn account_by_handle(&self, key: &str) -> Result<Option<AccountRow>, DirectoryError> {
        self.one(lookups::ACCOUNT_BY_HANDLE, "SELECT * FROM account WHERE handle_key = ?1", &[key.into()], account)
    }

    fn list_accounts(&self, filter: &AccountFilter, limit: usize) -> Result<Vec<AccountRow>, DirectoryError> {
        let query = "SELECT *, (SELECT app_user.id FROM app_user WHERE app_user.account = account.id) FROM account \
                     WHERE handle > ?1 AND (state = 1 OR NOT ?2) AND (password_hash = ?3 OR NOT ?4) ORDER BY handle";
        // SQLite knows the case of ASCII only.
        let text = rove_text::fold(&filter.text);
        let matching = |row: &Row<'_>| -> rusqlite::Result<Option<AccountRow>> {
            let found = account(row)?;
            let id = row.get::<_, Option<Vec<u8>>>(lookups::ACCOUNT.width)?.unwrap_or_default();
            let has_text = |part: &str| rove_text::fold(part).contains(&text);
            let is_match = has_text(&found.handle) || has_text(&found.name) || has_text(&String::from_utf8_lossy(&id));
            Ok(is_match.then_some(found))
        };
        let params = params![filter.after, filter.suspended, AccountRow::BOT, filter.bots];
        self.list(lookups::ACCOUNT, query, params, limit, matching)
    }

    fn device(&self, id: DeviceId) -> Result<Option<DeviceRow>, DirectoryError> {
        self.one(lookups::DEVICE, "SELECT * FROM device WHERE id = ?1", &[integer(id.0)], device)
    }

    fn devices_of(&self, account: AccountId) -> Result<Vec<DeviceRow>, DirectoryError> {
        let query = "SELECT * FROM device WHERE account = ?1 AND revoked_ms IS NULL ORDER BY id";
        self.all(lookups::DEVICES_OF, query, &[integer(account.0)], device)
    }

    fn access_token(&self, token: &Digest) -> Result<Option<AccessTokenRow>, DirectoryError> {
        self.one(lookups::ACCESS_TOKEN, "SELECT * FROM access_token WHERE token = ?1", &[blob(token)], |row| {
            Ok(AccessTokenRow {
                token: digest(row, 0)?,
                account: AccountId(number(row, 1)?),
                device: DeviceId(number(row, 2)?),
                family: FamilyId(number(row, 3)?),
                expires_ms: number(row, 4)?,
            })
        })
    }

    fn refresh_token(&self, token: &Digest) -> Result<Option<RefreshTokenRow>, DirectoryError> {
        self.one(lookups::REFRESH_TOKEN, "SELECT * FROM refresh_token WHERE token = ?1", &[blob(token)], |row| {
            Ok(RefreshTokenRow {
                token: digest(row, 0)?,
                account: AccountId(number(row, 1)?),
                device: DeviceId(number(row, 2)?),
                family: FamilyId(number(row, 3)?),
                expires_ms: number(row, 4)?,
                used_ms: maybe_number(row, 5)?,
                successor: row.get::<_, Option<[u8; 32]>>(6)?.map(Digest),
            })
        })
    }

    fn family(&self, key: &Digest) -> Result<Option<FamilyRow>, DirectoryError> {
        self.one(lookups::FAMILY, "SELECT * FROM token_family WHERE key = ?1", &[blob(key)], family)
    }

    fn idempotency(&self, key: &Digest) -> Result<Option<IdempotencyRow>, DirectoryError> {
        self.one(lookups::IDEMPOTENCY, "SELECT * FROM idempotency WHERE key = ?1", &[blob(key)], |row| {
            Ok(IdempotencyRow {
                key: digest(row, 0)?,
                account: AccountId(number(row, 1)?),
                device: DeviceId(number(row, 2)?),
                expires_ms: number(row, 3)?,
            })
        })
    }

    fn outbox(&self, limit: usize) -> Result<Vec<OutboxRow>, DirectoryError> {
        self.list(lookups::OUTBOX, "SELECT * FROM outbox ORDER BY number", [], limit, |row| outbox(row).map(Some))
    }

    fn code(&self, key: &Digest) -> Result<Option<CodeRow>, DirectoryError> {
        self.one(lookups::CODE, "SELECT * FROM code WHERE code = ?1", &[blob(key)], code)
    }

    fn push_target(&self, device: DeviceId) -> Result<Option<PushTargetRow>, DirectoryError> {
        self.one(lookups::PUSH_TARGET, "SELECT * FROM push_target WHERE device = ?1", &[integer(device.0)], push_target)
    }

    fn push_targets_of(&self, account: AccountId) -> Result<Vec<PushTargetRow>, DirectoryError> {
        let query = "SELECT * FROM push_target WHERE account = ?1 ORDER BY device";
        self.all(lookups::PUSH_TARGETS_OF, query, &[integer(account.0)], push_target)
    }

    fn push_targets_at(&self, address: &Digest) -> Result<Vec<PushTargetRow>, DirectoryError> {
        let query = "SELECT * FROM push_target WHERE digest = ?1 ORDER BY device";
        self.all(lookups::PUSH_TARGETS_AT, query, &[blob(address)], push_target)
    }

    fn push_claim(&self, device: DeviceId) -> Result<Option<PushClaim>, DirectoryError> {
        self.one(lookups::PUSH_CLAIM, "SELECT * FROM push_claim WHERE device = ?1", &[integer(device.0)], push_claim)
    }

    fn status(&self, account: AccountId) -> Result<Option<StatusRow>, DirectoryError> {
        self.one(lookups::STATUS, "SELECT * FROM status WHERE account = ?1", &[integer(account.0)], |row| {
            Ok(StatusRow { text: row.get(1)?, until_ms: number(row, 2)? })
        })
    }

    fn avatar(&self, account: AccountId) -> Result<Option<FileRef>, DirectoryError> {
        self.one(lookups::AVATAR, "SELECT * FROM avatar WHERE account = ?1", &[integer(account.0)], file)
    }

    fn avatars(&self, after: AccountId, limit: usize) -> Result<Vec<(AccountId, FileRef)>, DirectoryError> {
        let query = "SELECT * FROM avatar WHERE account > ?1 ORDER BY account";
        let read = |row: &Row<'_>| Ok(Some((AccountId(number(row, 0)?), file(row)?)));
        self.list(lookups::AVATAR, query, [sql(after.0)], limit, read)
    }

    fn usage(&self, account: AccountId) -> Result<Option<UsageRow>, DirectoryError> {
        self.one(lookups::USAGE, "SELECT * FROM usage WHERE account = ?1", &[integer(account.0)], usage)
    }

    fn over_quota(&self, day: u64, quota: u64, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        let query = "SELECT * FROM usage WHERE day = ?1 AND posted >= coalesce(quota, ?2) ORDER BY account";
        self.list(lookups::USAGE, query, [sql(day), sql(quota)], limit, |row| Ok(Some(AccountId(number(row, 0)?))))
    }

    fn link(&self, key: &Digest) -> Result<Option<LinkRow>, DirectoryError> {
        self.one(lookups::LINK, "SELECT * FROM link WHERE key = ?1", &[blob(key)], |row| {
            Ok(LinkRow { key: *key, account: AccountId(number(row, 1)?), expires_ms: number(row, 2)? })
        })
    }

    fn erasure(&self, account: AccountId) -> Result<Option<u64>, DirectoryError> {
        self.one(lookups::ERASURE, "SELECT * FROM erasure WHERE account = ?1", &[integer(account.0)], |row| {
            number(row, 1)
        })
    }

    fn due_erasure(&self, now_ms: u64) -> Result<Option<AccountId>, DirectoryError> {
        let query = "SELECT * FROM erasure WHERE at_ms <= ?1 ORDER BY at_ms, account";
        Ok(self.list(lookups::ERASURE, query, [sql(now_ms)], 1, |row| Ok(Some(AccountId(number(row, 0)?))))?.pop())
    }

    fn policy(&self) -> Result<ClusterPolicy, DirectoryError> {
        let bytes = self.one(lookups::POLICY, "SELECT * FROM policy", &[], |row| row.get::<_, Vec<u8>>(1))?;
        let corrupt = |error: VersionedError| DirectoryError::Corrupt(format!("policy: {error}"));
        bytes.map_or(Ok(ClusterPolicy::default()), |bytes| ClusterPolicy::decode(&bytes).map_err(corrupt))
    }

    fn invitations(&self) -> Result<Invitations, DirectoryError> {
        let bytes = self.one(lookups::INVITATIONS, "SELECT * FROM invitations", &[], |row| row.get::<_, Vec<u8>>(1))?;
        let corrupt = |error: VersionedError| DirectoryError::Corrupt(format!("invitations: {error}"));
        bytes.map_or(Ok(Invitations::default()), |bytes| Invitations::decode(&bytes).map_err(corrupt))
    }

    fn team(&self) -> Result<TeamRow, DirectoryError> {
        let bytes = self.one(lookups::TEAM, "SELECT * FROM team", &[], |row| row.get::<_, Vec<u8>>(1))?;
        let corrupt = |error: VersionedError| DirectoryError::Corrupt(format!("team: {error}"));
        bytes.map_or(Ok(TeamRow::default()), |bytes| TeamRow::decode(&bytes).map_err(corrupt))
    }

    fn name_entries(&self, prefix: &[u8], after: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, DirectoryError> {
        names::scan(&self.connection, prefix, after, limit).map_err(noted(&self.damage))
    }

    fn identity_key(&self, account: AccountId) -> Result<Option<IdentityKeyRow>, DirectoryError> {
        let query = "SELECT * FROM identity_key WHERE account = ?1";
        self.one(lookups::IDENTITY_KEY, query, &[integer(account.0)], identity_key)
    }

    fn identity_keys(&self, after: AccountId, limit: usize) -> Result<Vec<IdentityKeyRow>, DirectoryError> {
        let query = "SELECT * FROM identity_key WHERE account > ?1 ORDER BY account";
        self.list(lookups::IDENTITY_KEY, query, [sql(after.0)], limit, |row| identity_key(row).map(Some))
    }

    fn leaf(&self, device: DeviceId) -> Result<Option<LeafRow>, DirectoryError> {
        self.one(lookups::LEAF, "SELECT * FROM leaf WHERE device = ?1", &[integer(device.0)], leaf)
    }

    fn leaves_of(&self, account: AccountId) -> Result<Vec<LeafRow>, DirectoryError> {
        self.all(
            lookups::LEAVES_OF,
            "SELECT * FROM leaf WHERE account = ?1 ORDER BY device",
            &[integer(account.0)],
            leaf,
        )
    }

    fn stale_leaves(&self, before_ms: u64, limit: usize) -> Result<Vec<LeafRow>, DirectoryError> {
        let query = "SELECT * FROM leaf WHERE put_ms < ?1 ORDER BY put_ms, device";
        self.list(lookups::LEAF, query, [sql(before_ms)], limit, |row| leaf(row).map(Some))
    }

    fn key_package(&self, device: DeviceId, slot: u32) -> Result<Option<Bytes>, DirectoryError> {
        let query = "SELECT * FROM key_package WHERE device = ?1 AND slot = ?2";
        let key = [integer(device.0), integer(slot.into())];
        self.one(lookups::KEY_PACKAGE, query, &key, |row| row.get::<_, Vec<u8>>(2).map(Bytes::from))
    }

    fn app_key(&self, key: &Digest) -> Result<Option<AppKeyRow>, DirectoryError> {
        self.one(lookups::APP_KEY, "SELECT * FROM app_key WHERE key = ?1", &[blob(key)], backends::key)
    }

    fn app_keys(&self, backend: AccountId) -> Result<Vec<AppKeyRow>, DirectoryError> {
        let query = "SELECT * FROM app_key WHERE backend = ?1 ORDER BY key";
        self.all(lookups::APP_KEYS_OF, query, &[integer(backend.0)], backends::key)
    }

    fn app_user(&self, backend: AccountId, id: &str) -> Result<Option<AppUserRow>, DirectoryError> {
        let query = "SELECT * FROM app_user WHERE backend = ?1 AND id = ?2";
        self.one(lookups::APP_USER, query, &[integer(backend.0), id.as_bytes().into()], backends::user)
    }

    fn app_user_of(&self, account: AccountId) -> Result<Option<AppUserRow>, DirectoryError> {
        self.one(
            lookups::APP_USER_OF,
            "SELECT * FROM app_user WHERE account = ?1",
            &[integer(account.0)],
            backends::user,
        )
    }

    fn app_users(&self, backend: AccountId, after: &str, limit: usize) -> Result<Vec<AppUserRow>, DirectoryError> {
        let query = "SELECT * FROM app_user WHERE backend = ?1 AND id > ?2 ORDER BY id";
        let params = (sql(backend.0), after.as_bytes());
        self.list(lookups::APP_USER, query, params, limit, |row| backends::user(row).map(Some))
    }

    fn hooks(&self) -> Result<Vec<HookRow>, DirectoryError> {
        self.all(lookups::HOOKS, "SELECT * FROM hook ORDER BY backend, kind", &[], backends::hook)
    }

    fn restore(&self) -> Result<Option<RestoreRow>, DirectoryError> {
        self.one(lookups::RESTORE, "SELECT * FROM restore", &[], |row| {
            Ok(RestoreRow { restored_ms: number(row, 1)?, backup_ms: number(row, 2)? })
        })
    }

    fn members(&self) -> Result<Option<MemberMap>, DirectoryError> {
        let bytes = self.one(lookups::MEMBERS, "SELECT * FROM members", &[], |row| row.get::<_, Vec<u8>>(1))?;
        let corrupt = |error: VersionedError| DirectoryError::Corrupt(format!("members: {error}"));
        bytes.map(|bytes| MemberMap::decode(&bytes).map_err(corrupt)).transpose()
    }
}
