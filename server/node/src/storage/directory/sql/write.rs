//! Writes the rows of the tables.

use bytes::Bytes;
use rove_core::cluster::membership::MemberMap;
use rove_core::command::Gate;
use rove_core::directory::backends::{AppKeyRow, AppUserRow, HookKind, HookRow};
use rove_core::directory::invitations::Invitations;
use rove_core::directory::policy::ClusterPolicy;
use rove_core::directory::team::TeamRow;
use rove_core::directory::{
    AccessTokenRow, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, DirectoryError, DirectoryTx,
    FamilyId, FamilyRow, IdempotencyRow, IdentityKeyRow, LeafRow, LinkRow, Meta, OutboxRow, PushClaim, PushTargetRow,
    RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};
use rusqlite::{Transaction, params};

use super::backends::kind_number;
use super::{DirectoryRows, sql};

fn purpose_number(purpose: CodePurpose) -> i64 {
    match purpose {
        CodePurpose::Recovery => 1,
        CodePurpose::Reset => 2,
        CodePurpose::Invitation => 3,
        CodePurpose::LogIn => 4,
        CodePurpose::Identity => 5,
    }
}

impl DirectoryTx for DirectoryRows<Transaction<'_>> {
    fn put_meta(&mut self, meta: &Meta) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO meta VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
            params![
                sql(meta.applied),
                sql(meta.state_hash),
                sql(meta.time_ms),
                sql(meta.last_account),
                sql(meta.last_device),
                sql(meta.last_family),
                sql(meta.last_gate),
                meta.apply_version,
            ],
        )
    }

    fn put_account(&mut self, row: &AccountRow) -> Result<(), DirectoryError> {
        let state = match row.state {
            AccountState::Active => 0,
            AccountState::Suspended => 1,
            AccountState::Erased => 2,
        };
        // `OR REPLACE` would silently delete another account with the same handle.
        self.execute(
            "INSERT INTO account VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT (id) DO UPDATE SET \
             handle = ?2, handle_key = ?3, name = ?4, password_hash = ?5, state = ?6, created_ms = ?7",
            params![sql(row.id.0), row.handle, row.handle_key, row.name, row.password_hash, state, sql(row.created_ms)],
        )?;
        self.update_names(row)
    }

    fn put_device(&mut self, row: &DeviceRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO device VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
            params![
                sql(row.id.0),
                sql(row.account.0),
                row.name,
                row.secret.0,
                sql(row.created_ms),
                row.revoked_ms.map(sql)
            ],
        )?;
        self.list_names(row.account)
    }

    fn put_access_token(&mut self, row: &AccessTokenRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO access_token VALUES (?1, ?2, ?3, ?4, ?5)",
            params![row.token.0, sql(row.account.0), sql(row.device.0), sql(row.family.0), sql(row.expires_ms)],
        )
    }

    fn put_refresh_token(&mut self, row: &RefreshTokenRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO refresh_token VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)",
            params![
                row.token.0,
                sql(row.account.0),
                sql(row.device.0),
                sql(row.family.0),
                sql(row.expires_ms),
                row.used_ms.map(sql),
                row.successor.map(|token| token.0)
            ],
        )
    }

    fn remove_refresh_token(&mut self, token: &Digest) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM refresh_token WHERE token = ?1", [token.0])
    }

    fn put_family(&mut self, row: &FamilyRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO token_family VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)",
            params![
                row.key.0,
                sql(row.account.0),
                sql(row.device.0),
                sql(row.family.0),
                row.newest.0,
                sql(row.expires_ms),
                row.previous.0,
                sql(row.used_ms),
                sql(row.first_expires_ms),
            ],
        )
    }

    fn put_idempotency(&mut self, row: &IdempotencyRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO idempotency VALUES (?1, ?2, ?3, ?4)",
            params![row.key.0, sql(row.account.0), sql(row.device.0), sql(row.expires_ms)],
        )
    }

    fn put_outbox(&mut self, row: &OutboxRow) -> Result<(), DirectoryError> {
        let (kind, subject) = match row.gate {
            Gate::DeviceRevoked(device) => (1, device.0),
            Gate::AccountSuspended(account) => (2, account.0),
            Gate::AccountRestored(account) => (3, account.0),
            Gate::ApplyVersion(version) => (4, u64::from(version)),
            Gate::Leaves { account, has_any } => (5 + i32::from(has_any), account.0),
            Gate::Check { backend, is_on } => (7 + i32::from(is_on), backend.0),
        };
        self.execute("INSERT OR REPLACE INTO outbox VALUES (?1, ?2, ?3)", params![sql(row.number), kind, sql(subject)])
    }

    fn put_code(&mut self, row: &CodeRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO code VALUES (?1, ?2, ?3, ?4)",
            params![row.code.0, purpose_number(row.purpose), sql(row.account.0), sql(row.expires_ms)],
        )
    }

    fn remove_code(&mut self, code: &Digest) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM code WHERE code = ?1", [code.0])
    }

    fn remove_codes_of(&mut self, account: AccountId, purpose: CodePurpose) -> Result<(), DirectoryError> {
        let purpose = purpose_number(purpose);
        self.execute("DELETE FROM code WHERE account = ?1 AND purpose = ?2", [sql(account.0), purpose])
    }

    fn put_push_target(&mut self, row: &PushTargetRow) -> Result<(), DirectoryError> {
        let quiet = row.options.quiet;
        self.execute(
            "INSERT OR REPLACE INTO push_target VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
            params![
                sql(row.device.0),
                sql(row.account.0),
                row.service,
                row.address,
                row.digest.0,
                row.options.preview,
                quiet.map(|quiet| quiet.from),
                quiet.map(|quiet| quiet.to),
            ],
        )
    }

    fn put_push_claim(&mut self, device: DeviceId, claim: PushClaim) -> Result<(), DirectoryError> {
        let claim = match claim {
            PushClaim::Sole => 1,
            PushClaim::Displaced => 2,
            PushClaim::Shared => 3,
        };
        self.execute("INSERT OR REPLACE INTO push_claim VALUES (?1, ?2)", [sql(device.0), claim])
    }

    fn remove_push_target(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM push_claim WHERE device = ?1", [sql(device.0)])?;
        self.execute("DELETE FROM push_target WHERE device = ?1", [sql(device.0)])
    }

    fn set_status(&mut self, account: AccountId, status: Option<&StatusRow>) -> Result<(), DirectoryError> {
        match status {
            Some(row) => self.execute(
                "INSERT OR REPLACE INTO status VALUES (?1, ?2, ?3)",
                params![sql(account.0), row.text, sql(row.until_ms)],
            ),
            None => self.execute("DELETE FROM status WHERE account = ?1", [sql(account.0)]),
        }
    }

    fn set_avatar(&mut self, account: AccountId, avatar: Option<FileRef>) -> Result<(), DirectoryError> {
        match avatar {
            Some(FileRef { sha256, size }) => {
                self.execute("INSERT OR REPLACE INTO avatar VALUES (?1, ?2, ?3)", (sql(account.0), sha256.0, sql(size)))
            }
            None => self.execute("DELETE FROM avatar WHERE account = ?1", [sql(account.0)]),
        }
    }

    fn put_usage(&mut self, row: &UsageRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO usage VALUES (?1, ?2, ?3, ?4)",
            params![sql(row.account.0), row.quota.map(sql), sql(row.day), sql(row.posted)],
        )
    }

    fn purge_usage(&mut self, day: u64, limit: usize) -> Result<(), DirectoryError> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.execute(
            "DELETE FROM usage WHERE account IN (SELECT account FROM usage \
             WHERE day < ?1 AND quota IS NULL ORDER BY day, account LIMIT ?2)",
            [sql(day), limit],
        )
    }

    fn put_link(&mut self, row: &LinkRow) -> Result<(), DirectoryError> {
        self.execute(
            "INSERT OR REPLACE INTO link VALUES (?1, ?2, ?3)",
            params![row.key.0, sql(row.account.0), sql(row.expires_ms)],
        )
    }

    fn set_erasure(&mut self, account: AccountId, at_ms: Option<u64>) -> Result<(), DirectoryError> {
        match at_ms {
            Some(at_ms) => self.execute("INSERT OR REPLACE INTO erasure VALUES (?1, ?2)", [sql(account.0), sql(at_ms)]),
            None => self.execute("DELETE FROM erasure WHERE account = ?1", [sql(account.0)]),
        }
    }

    fn forget(&mut self, account: AccountId) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM code WHERE account = ?1", [sql(account.0)])?;
        self.execute("DELETE FROM link WHERE account = ?1", [sql(account.0)])?;
        self.execute("DELETE FROM usage WHERE account = ?1", [sql(account.0)])?;
        self.execute("DELETE FROM identity_key WHERE account = ?1", [sql(account.0)])?;
        self.execute("DELETE FROM app_key WHERE backend = ?1", [sql(account.0)])?;
        self.execute("DELETE FROM app_user WHERE account = ?1", [sql(account.0)])?;
        self.set_status(account, None)?;
        self.execute("UPDATE device SET name = '' WHERE account = ?1 AND name != ''", [sql(account.0)])
    }

    fn put_members(&mut self, map: &MemberMap) -> Result<(), DirectoryError> {
        self.execute("INSERT OR REPLACE INTO members VALUES (1, ?1)", [map.encode()])
    }

    fn put_policy(&mut self, policy: &ClusterPolicy) -> Result<(), DirectoryError> {
        self.execute("INSERT OR REPLACE INTO policy VALUES (1, ?1)", [policy.encode()])
    }

    fn put_invitations(&mut self, invitations: &Invitations) -> Result<(), DirectoryError> {
        self.execute("INSERT OR REPLACE INTO invitations VALUES (1, ?1)", [invitations.encode()])
    }

    fn put_team(&mut self, team: &TeamRow) -> Result<(), DirectoryError> {
        self.execute("INSERT OR REPLACE INTO team VALUES (1, ?1)", [team.encode()])
    }

    fn put_identity_key(&mut self, row: &IdentityKeyRow) -> Result<(), DirectoryError> {
        let values = (sql(row.account.0), row.key, sql(row.gate));
        self.execute("INSERT OR REPLACE INTO identity_key VALUES (?1, ?2, ?3)", values)
    }

    fn put_leaf(&mut self, row: &LeafRow) -> Result<(), DirectoryError> {
        let values = (sql(row.device.0), sql(row.account.0), row.key, sql(row.batch), row.packages, sql(row.put_ms));
        self.execute("INSERT OR REPLACE INTO leaf VALUES (?1, ?2, ?3, ?4, ?5, ?6)", values)
    }

    fn remove_leaf(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.remove_key_packages(device, 0)?;
        self.execute("DELETE FROM leaf WHERE device = ?1", [sql(device.0)])
    }

    fn put_key_packages(&mut self, device: DeviceId, slots: &[Bytes]) -> Result<(), DirectoryError> {
        self.remove_key_packages(device, 0)?;
        (0_u32..).zip(slots).try_for_each(|(slot, bytes)| {
            self.execute("INSERT INTO key_package VALUES (?1, ?2, ?3)", (sql(device.0), slot, &bytes[..]))
        })
    }

    fn remove_key_packages(&mut self, device: DeviceId, from: u32) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM key_package WHERE device = ?1 AND slot >= ?2", (sql(device.0), from))
    }

    fn put_app_key(&mut self, row: &AppKeyRow) -> Result<(), DirectoryError> {
        let values =
            (row.key.0, sql(row.backend.0), row.scopes.0, &row.name, sql(row.created_ms), row.expires_ms.map(sql));
        self.execute("INSERT OR REPLACE INTO app_key VALUES (?1, ?2, ?3, ?4, ?5, ?6)", values)
    }

    fn remove_app_key(&mut self, key: &Digest) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM app_key WHERE key = ?1", [key.0])
    }

    fn put_app_user(&mut self, row: &AppUserRow) -> Result<(), DirectoryError> {
        let values = (sql(row.account.0), sql(row.backend.0), row.id.as_bytes());
        self.execute("INSERT OR REPLACE INTO app_user VALUES (?1, ?2, ?3)", values)
    }

    fn put_hook(&mut self, row: &HookRow) -> Result<(), DirectoryError> {
        let values =
            (sql(row.backend.0), kind_number(row.kind), &row.address, row.allows_on_failure, sql(row.since_ms));
        self.execute("INSERT OR REPLACE INTO hook VALUES (?1, ?2, ?3, ?4, ?5)", values)
    }

    fn remove_hook(&mut self, backend: AccountId, kind: HookKind) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM hook WHERE backend = ?1 AND kind = ?2", [sql(backend.0), kind_number(kind)])
    }

    fn put_restore(&mut self, row: &RestoreRow) -> Result<(), DirectoryError> {
        self.execute("INSERT OR REPLACE INTO restore VALUES (1, ?1, ?2)", [sql(row.restored_ms), sql(row.backup_ms)])
    }

    fn remove_outbox(&mut self, number: u64) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM outbox WHERE number <= ?1", [sql(number)])
    }

    fn remove_family(&mut self, family: FamilyId) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM access_token WHERE family = ?1", [sql(family.0)])?;
        self.execute("DELETE FROM token_family WHERE family = ?1", [sql(family.0)])?;
        self.execute("DELETE FROM refresh_token WHERE family = ?1", [sql(family.0)])
    }

    fn remove_tokens_of(&mut self, device: DeviceId) -> Result<(), DirectoryError> {
        self.execute("DELETE FROM access_token WHERE device = ?1", [sql(device.0)])?;
        self.execute("DELETE FROM token_family WHERE device = ?1", [sql(device.0)])?;
        self.execute("DELETE FROM refresh_token WHERE device = ?1", [sql(device.0)])
    }

    fn purge(&mut self, now_ms: u64, limit: usize) -> Result<(), DirectoryError> {
        let (now, limit) = (sql(now_ms), i64::try_from(limit).unwrap_or(i64::MAX));
        let expiring = [
            ("access_token", "token"),
            ("refresh_token", "token"),
            ("token_family", "key"),
            ("idempotency", "key"),
            ("link", "key"),
            ("code", "code"),
        ];
        for (table, key) in expiring {
            let statement = format!(
                "DELETE FROM {table} WHERE {key} IN (SELECT {key} FROM {table} \
                 WHERE expires_ms <= ?1 ORDER BY expires_ms, {key} LIMIT ?2)"
            );
            self.execute(&statement, [now, limit])?;
        }
        Ok(())
    }
}
