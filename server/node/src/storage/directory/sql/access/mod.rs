//! Notices and reads the access that the directory gives, for the journal of the backups.

use std::ops::Deref;

use rove_core::backup::journal::{
    AccessRecord, AccessSubject, AccountAccess, DeviceAccess, JournalPart, Lineage, SignUpAccess,
};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::{DAY_MS, DeviceRow, DirectoryError, DirectoryRead as _, NEVER_MS, ban, tables};
use rove_protocol::ids::AccountId;
use rusqlite::{Connection, Transaction};

use super::{DirectoryRows, noted};

/// Prepares a connection for writes: it collects the accounts whose access changes, whichever
/// command is the cause. Account 0 stands for [`SignUpAccess`].
///
/// `OR REPLACE` deletes a row and inserts it again. That ends nothing if `secret` is the same.
fn watch(connection: &Connection) -> rusqlite::Result<()> {
    connection.execute_batch(
        "CREATE TEMP TABLE access_changed (account, secret);
         CREATE INDEX temp.access_changed_by_secret ON access_changed (secret)",
    )?;
    let mut triggers = Vec::new();
    let note = |account: &str, secret: &str| format!("INSERT INTO access_changed VALUES ({account}, {secret})");
    for (table, account) in [("code", "account"), ("erasure", "account"), ("app_key", "backend"), ("hook", "backend")] {
        triggers.push((format!("INSERT ON main.{table}"), note(&format!("NEW.{account}"), "NULL")));
        triggers.push((format!("DELETE ON main.{table}"), note(&format!("OLD.{account}"), "NULL")));
    }
    for (table, secret, is_kept) in [
        ("device", "secret", "NEW.revoked_ms IS NULL"),
        ("token_family", "key", "1"),
        ("push_target", "digest", "1"),
        ("identity_key", "key", "1"),
    ] {
        triggers.push((format!("DELETE ON main.{table}"), note("OLD.account", &format!("OLD.{secret}"))));
        triggers.push((
            format!("INSERT ON main.{table} WHEN {is_kept}"),
            format!("DELETE FROM access_changed WHERE secret = NEW.{secret} AND account = NEW.account"),
        ));
    }
    triggers.extend([
        ("INSERT ON main.team".to_owned(), note("0", "NULL")),
        ("INSERT ON main.policy".to_owned(), note("0", "NULL")),
        (
            "UPDATE ON main.account WHEN OLD.password_hash != NEW.password_hash OR OLD.state != NEW.state".to_owned(),
            note("NEW.id", "NULL"),
        ),
        // The purge keeps an expired token for a day.
        (
            format!("DELETE ON main.access_token WHEN OLD.expires_ms > (SELECT time_ms FROM meta) - {DAY_MS}"),
            note("OLD.account", "NULL"),
        ),
        (
            "INSERT ON main.push_claim WHEN NEW.claim != 1".to_owned(),
            note("(SELECT account FROM device WHERE id = NEW.device)", "NULL"),
        ),
    ]);
    triggers.iter().enumerate().try_for_each(|(at, (event, action))| {
        connection.execute_batch(&format!("CREATE TEMP TRIGGER access_{at} AFTER {event} BEGIN {action}; END"))
    })
}

fn subject_of(account: AccountId) -> AccessSubject {
    if account == AccountId(0) { AccessSubject::SignUp } else { AccessSubject::Account(account) }
}

impl DirectoryRows<Transaction<'_>> {
    /// Returns the subjects whose access has changed since the last call.
    pub fn take_changed_access(&self) -> Result<Vec<AccessSubject>, DirectoryError> {
        let take = || -> rusqlite::Result<_> {
            let mut statement = self.connection.prepare_cached("DELETE FROM access_changed RETURNING account")?;
            let account =
                |row: &rusqlite::Row<'_>| Ok(AccountId(row.get::<_, Option<i64>>(0)?.map_or(0, i64::cast_unsigned)));
            statement.query_map([], |row| account(row).map(subject_of))?.collect()
        };
        take().map_err(noted(&self.damage))
    }
}

impl<C: Deref<Target = Connection>> DirectoryRows<C> {
    pub(in crate::storage::directory) fn watch_access(&self) -> Result<(), DirectoryError> {
        watch(&self.connection).map_err(noted(&self.damage))
    }

    pub fn lineage(&self) -> Result<Lineage, DirectoryError> {
        let first_account = tables::ACCOUNTS.limit(1).get(self)?.map(|row| (row.id, row.created_ms));
        Ok(Lineage { first_account, restored_ms: self.restore()?.map_or(0, |row| row.restored_ms) })
    }

    /// Returns the accounts after `after`, ascending, at most `limit`.
    pub fn account_ids(&self, after: AccountId, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        tables::ACCOUNTS.after(after).limit(limit).map(self, |row| row.id)
    }

    /// Returns the records of these subjects at one moment. Needs a connection without a
    /// transaction.
    pub fn journal_part(&self, subjects: impl Iterator<Item = AccessSubject>) -> Result<JournalPart, DirectoryError> {
        let _moment = self.connection.unchecked_transaction().map_err(noted(&self.damage))?;
        let records = subjects.filter_map(|subject| self.access(subject).transpose()).collect::<Result<_, _>>()?;
        Ok(JournalPart { partition: DIRECTORY, applied: self.meta()?.applied, records })
    }

    /// Returns the present access, if the directory knows the subject.
    pub fn access(&self, subject: AccessSubject) -> Result<Option<AccessRecord>, DirectoryError> {
        Ok(match subject {
            AccessSubject::SignUp => Some(AccessRecord::SignUp(Box::new(SignUpAccess {
                team: self.team()?,
                codes: tables::CODES_BY_ACCOUNT.at(AccountId(0)).list(self)?,
                policy: self.policy()?,
            }))),
            AccessSubject::Account(account) => self.account_access(account)?.map(Box::new).map(AccessRecord::Account),
            AccessSubject::Conversation(_) => None,
        })
    }

    fn account_access(&self, account: AccountId) -> Result<Option<AccountAccess>, DirectoryError> {
        let Some(row) = self.account(account)? else { return Ok(None) };
        let is_bot = row.is_bot();
        let devices = self.devices_of(account)?;
        let mut hooks = if is_bot { self.hooks()? } else { Vec::new() };
        hooks.retain(|hook| hook.backend == account);
        Ok(Some(AccountAccess {
            account,
            state: row.state,
            is_banned: ban::is_banned(self, account)?,
            password_hash: row.password_hash,
            erase_at_ms: self.erasure(account)?,
            identity_key: self.identity_key(account)?.map(|row| row.key),
            devices: devices.iter().map(|device| self.device_access(device)).collect::<Result<_, _>>()?,
            codes: tables::CODES_BY_ACCOUNT.at(account).list(self)?,
            app_keys: if is_bot { self.app_keys(account)? } else { Vec::new() },
            hooks,
        }))
    }

    fn device_access(&self, &DeviceRow { id: device, secret, .. }: &DeviceRow) -> Result<DeviceAccess, DirectoryError> {
        let tokens = tables::ACCESS_TOKENS_BY_DEVICE.at(device).list(self)?;
        let mut families: Vec<_> = tokens.iter().map(|row| row.family).collect();
        families.extend(tables::REFRESH_TOKENS_BY_DEVICE.at(device).map(self, |row| row.family)?);
        families.extend(tables::FAMILIES_BY_DEVICE.at(device).map(self, |row| row.family)?);
        families.sort_unstable();
        families.dedup();
        let bot_token = tokens.into_iter().find(|row| row.expires_ms == NEVER_MS);
        let push_target = if self.is_displaced(device)? { None } else { self.push_target(device)? };
        Ok(DeviceAccess { device, secret, families, bot_token, push_target })
    }
}

#[cfg(test)]
mod tests;
