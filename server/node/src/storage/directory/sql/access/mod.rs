//! Notices and reads the access that the directory gives, for the journal of the backups.

use std::ops::Deref;

use rove_core::backup::journal::{
    AccessRecord, AccessSubject, AccountAccess, DeviceAccess, JournalPart, Lineage, SignUpAccess,
};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::{
    AccessTokenRow, CodeRow, DAY_MS, DeviceRow, DirectoryError, DirectoryRead as _, FamilyId, NEVER_MS, ban,
};
use rove_protocol::ids::AccountId;
use rusqlite::{Connection, Transaction};

use super::{DirectoryRows, code, digest, lookups, maybe_number, noted, number, sql};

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
        self.at_one_moment(|| {
            let mut statement = self.connection.prepare_cached("DELETE FROM access_changed RETURNING account")?;
            let account = |row: &rusqlite::Row<'_>| Ok(AccountId(maybe_number(row, 0)?.unwrap_or(0)));
            statement.query_map([], |row| account(row).map(subject_of))?.collect()
        })
    }
}

impl<C: Deref<Target = Connection>> DirectoryRows<C> {
    pub(in crate::storage::directory) fn watch_access(&self) -> Result<(), DirectoryError> {
        watch(&self.connection).map_err(noted(&self.damage))
    }

    pub fn lineage(&self) -> Result<Lineage, DirectoryError> {
        let read = |row: &rusqlite::Row<'_>| Ok(Some((AccountId(number(row, 0)?), number(row, 6)?)));
        let first_account = self.list(lookups::ACCOUNT, "SELECT * FROM account ORDER BY id", [], 1, read)?.pop();
        Ok(Lineage { first_account, restored_ms: self.restore()?.map_or(0, |row| row.restored_ms) })
    }

    /// Returns the accounts after `after`, ascending, at most `limit`.
    pub fn account_ids(&self, after: AccountId, limit: usize) -> Result<Vec<AccountId>, DirectoryError> {
        let query = "SELECT * FROM account WHERE id > ?1 ORDER BY id";
        self.list(lookups::ACCOUNT, query, [sql(after.0)], limit, |row| Ok(Some(AccountId(number(row, 0)?))))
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
                codes: self.codes_of(AccountId(0))?,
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
            codes: self.codes_of(account)?,
            app_keys: if is_bot { self.app_keys(account)? } else { Vec::new() },
            hooks,
        }))
    }

    fn device_access(
        &self,
        &DeviceRow { id: device, account, secret, .. }: &DeviceRow,
    ) -> Result<DeviceAccess, DirectoryError> {
        let mut families = Vec::new();
        for lookup in [lookups::ACCESS_TOKEN, lookups::REFRESH_TOKEN, lookups::FAMILY] {
            let query = format!("SELECT * FROM {} WHERE device = ?1", lookup.table);
            let family = |row: &rusqlite::Row<'_>| Ok(Some(FamilyId(number(row, 3)?)));
            families.extend(self.list(lookup, &query, [sql(device.0)], usize::MAX, family)?);
        }
        families.sort_unstable();
        families.dedup();
        let query = "SELECT * FROM access_token WHERE device = ?1 AND expires_ms = ?2";
        let bot_token = self.list(lookups::ACCESS_TOKEN, query, [sql(device.0), sql(NEVER_MS)], 1, |row| {
            let family = FamilyId(number(row, 3)?);
            Ok(Some(AccessTokenRow { token: digest(row, 0)?, account, device, family, expires_ms: NEVER_MS }))
        });
        let push_target = if self.is_displaced(device)? { None } else { self.push_target(device)? };
        Ok(DeviceAccess { device, secret, families, bot_token: bot_token?.pop(), push_target })
    }

    fn codes_of(&self, account: AccountId) -> Result<Vec<CodeRow>, DirectoryError> {
        let query = "SELECT * FROM code WHERE account = ?1 ORDER BY purpose, code";
        self.list(lookups::CODE, query, [sql(account.0)], usize::MAX, |row| code(row).map(Some))
    }
}

#[cfg(test)]
mod tests;
