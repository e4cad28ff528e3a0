//! The tables of the directory: their rows, columns, indexes and checksums.
//!
//! Every store derives its structure from these definitions, so they are also the format of the
//! SQLite file. Earlier releases read that file: add tables and indexes, and change none. A new
//! checksum makes the next start compute all checksums again.

mod access;
mod columns;
mod layout;

use std::sync::LazyLock;

use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, DeviceId};

pub use self::access::{Row, Scan, Selection};
pub use self::columns::{Column, ColumnType, One, Stored, Value, Values};
use self::columns::{columns_of, fields};
pub use self::layout::{Checksum, Condition, Index, Table};
use super::backends::{AppKeyRow, AppUserRow, HookKind, HookRow};
use super::keys::{IdentityKeyRow, LeafRow};
use super::rows::{
    AccessTokenRow, AccountRow, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId, FamilyRow, IdempotencyRow, LinkRow,
    Meta, OutboxRow, PushClaim, PushTargetRow, RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};

/// Gives a row its columns. With the types of the fields, it also defines the struct. With `..`,
/// the row implements [`Stored`] itself.
macro_rules! row {
    ($row:ident { .. }) => {};
    ($row:ident { $($field:ident),* }) => {
        fields!($row { $($field),* });
    };
    ($row:ident { $($field:ident: $type:ty),* }) => {
        #[derive(Debug)]
        pub struct $row {
            $(pub $field: $type),*
        }
        fields!($row { $($field),* });
    };
}

/// Defines each table by its name, its row and its indexes, of which the first is the primary key.
/// Each index becomes a [`Selection`] of all its rows, with the types of its first columns.
macro_rules! tables {
    ($($name:literal: $row:ident $fields:tt $($selection:ident($($key:ty),*) = $index:expr;)+)*) => {
        $(
            row!($row $fields);

            impl Row for $row {
                fn table() -> &'static Table {
                    const INDEXES: &[Index] = &[$($index),+];
                    static TABLE: LazyLock<Table> =
                        LazyLock::new(|| Table { name: $name, columns: $row::columns($name), indexes: INDEXES });
                    &TABLE
                }
            }

            $(pub const $selection: Selection<$row, $($key),*> = Selection::new(&$index);)+
        )*

        /// Returns all tables.
        pub fn all() -> impl Iterator<Item = &'static Table> {
            [$($row::table()),*].into_iter()
        }
    };
}

tables! {
    "meta": StoredMeta { one: One, meta: Meta }
        META(One) = Index::key(&["one"]).checksum(1, 0);

    "members": StoredMembers { one: One, map: Vec<u8> }
        MEMBERS(One) = Index::key(&["one"]).checksum(2, 0);

    "invitations": StoredInvitations { one: One, list: Vec<u8> }
        INVITATIONS(One) = Index::key(&["one"]).checksum(3, 0);

    "restore": StoredRestore { one: One, restore: RestoreRow }
        RESTORE(One) = Index::key(&["one"]).checksum(4, 0);

    "hook": HookRow { backend, kind, address, allows_on_failure, since_ms }
        HOOKS(AccountId, HookKind) = Index::key(&["backend", "kind"]).checksum(5, 0);

    "outbox": OutboxRow { number, gate }
        OUTBOX(u64) = Index::key(&["number"]).checksum(6, 1);

    "account": AccountRow { id, handle, handle_key, name, password_hash, state, created_ms }
        ACCOUNTS(AccountId) = Index::key(&["id"]).checksum(7, 1);
        ACCOUNTS_BY_HANDLE_KEY(String) = Index::key(&["handle_key"]).checksum(8, 1);
        ACCOUNTS_BY_HANDLE(String) = Index::named("account_by_handle", &["handle"]);

    "device": DeviceRow { id, account, name, secret, created_ms, revoked_ms }
        DEVICES(DeviceId) = Index::key(&["id"]).checksum(9, 1);
        UNREVOKED_DEVICES_BY_ACCOUNT(AccountId) = Index::named("device_of_account", &["account", "id"])
            .only(Condition::IsNull("revoked_ms"))
            .checksum(10, 1);
        NAMED_DEVICES_BY_ACCOUNT(AccountId) =
            Index::named("named_device_of_account", &["account"]).only(Condition::HasText("name"));

    "access_token": AccessTokenRow { token, account, device, family, expires_ms }
        ACCESS_TOKENS(Digest) = Index::key(&["token"]).checksum(11, 1);
        ACCESS_TOKENS_BY_DEVICE(DeviceId) = Index::named("access_token_of_device", &["device"]);
        ACCESS_TOKENS_BY_FAMILY(FamilyId) = Index::named("access_token_of_family", &["family"]);
        ACCESS_TOKENS_BY_EXPIRY(u64) = Index::named("access_token_by_expiry", &["expires_ms", "token"]);

    "refresh_token": RefreshTokenRow { token, account, device, family, expires_ms, used_ms, successor }
        REFRESH_TOKENS(Digest) = Index::key(&["token"]).checksum(12, 1);
        REFRESH_TOKENS_BY_DEVICE(DeviceId) = Index::named("refresh_token_of_device", &["device"]);
        REFRESH_TOKENS_BY_FAMILY(FamilyId) = Index::named("refresh_token_of_family", &["family"]);
        REFRESH_TOKENS_BY_EXPIRY(u64) = Index::named("refresh_token_by_expiry", &["expires_ms", "token"]);

    "token_family": FamilyRow { key, account, device, family, newest, expires_ms, previous, used_ms, first_expires_ms }
        FAMILIES(Digest) = Index::key(&["key"]).checksum(13, 1);
        FAMILIES_BY_DEVICE(DeviceId) = Index::named("token_family_of_device", &["device"]);
        FAMILIES_BY_ID(FamilyId) = Index::named("token_family_by_id", &["family"]);
        FAMILIES_BY_EXPIRY(u64) = Index::named("token_family_by_expiry", &["expires_ms", "key"]);

    "idempotency": IdempotencyRow { key, account, device, expires_ms }
        IDEMPOTENCY(Digest) = Index::key(&["key"]).checksum(14, 1);
        IDEMPOTENCY_BY_EXPIRY(u64) = Index::named("idempotency_by_expiry", &["expires_ms", "key"]);

    "code": CodeRow { code, purpose, account, expires_ms }
        CODES(Digest) = Index::key(&["code"]).checksum(15, 1);
        CODES_BY_ACCOUNT(AccountId, CodePurpose) = Index::named("code_of_account", &["account", "purpose"]);
        CODES_BY_EXPIRY(u64) = Index::named("code_by_expiry", &["expires_ms", "code"]);

    "push_target": PushTargetRow { device, account, service, address, digest, options }
        PUSH_TARGETS(DeviceId) = Index::key(&["device"]).checksum(16, 1);
        PUSH_TARGETS_BY_ACCOUNT(AccountId) =
            Index::named("push_target_of_account", &["account", "device"]).checksum(17, 1);
        PUSH_TARGETS_BY_ADDRESS(Digest) = Index::named("push_target_by_digest", &["digest", "device"]).checksum(18, 1);

    "push_claim": StoredPushClaim { device: DeviceId, claim: PushClaim }
        PUSH_CLAIMS(DeviceId) = Index::key(&["device"]).checksum(19, 1);

    "status": StoredStatus { account: AccountId, status: StatusRow }
        STATUSES(AccountId) = Index::key(&["account"]).checksum(20, 1);

    "avatar": StoredAvatar { account: AccountId, file: FileRef }
        AVATARS(AccountId) = Index::key(&["account"]).checksum(21, 1);

    "usage": UsageRow { account, quota, day, posted }
        USAGE(AccountId) = Index::key(&["account"]).checksum(22, 1);
        USAGE_BY_DAY(u64) = Index::named("usage_by_day", &["day", "account"]);

    "link": LinkRow { key, account, expires_ms }
        LINKS(Digest) = Index::key(&["key"]).checksum(23, 1);
        LINKS_BY_ACCOUNT(AccountId) = Index::named("link_of_account", &["account"]);
        LINKS_BY_EXPIRY(u64) = Index::named("link_by_expiry", &["expires_ms", "key"]);

    "erasure": StoredErasure { account: AccountId, at_ms: u64 }
        ERASURES(AccountId) = Index::key(&["account"]).checksum(24, 1);
        ERASURES_BY_TIME(u64) = Index::named("erasure_by_time", &["at_ms", "account"]);

    "identity_key": IdentityKeyRow { account, key, gate }
        IDENTITY_KEYS(AccountId) = Index::key(&["account"]).checksum(25, 1);

    "leaf": LeafRow { device, account, key, batch, packages, put_ms }
        LEAVES(DeviceId) = Index::key(&["device"]).checksum(26, 1);
        LEAVES_BY_ACCOUNT(AccountId) = Index::named("leaf_of_account", &["account", "device"]).checksum(27, 1);
        LEAVES_BY_TIME(u64) = Index::named("leaf_by_time", &["put_ms", "device"]);

    "key_package": StoredKeyPackage { device: DeviceId, slot: u32, bytes: Vec<u8> }
        KEY_PACKAGES(DeviceId, u32) = Index::key(&["device", "slot"]).checksum(28, 2);

    "app_key": AppKeyRow { key, backend, scopes, name, created_ms, expires_ms }
        APP_KEYS(Digest) = Index::key(&["key"]).checksum(29, 1);
        APP_KEYS_BY_BACKEND(AccountId) = Index::named("app_key_of_backend", &["backend", "key"]).checksum(30, 1);

    "app_user": AppUserRow { .. }
        APP_USERS(AccountId) = Index::key(&["account"]).checksum(31, 1);
        APP_USERS_BY_ID(AccountId, Vec<u8>) =
            Index::named("app_user_by_id", &["backend", "id"]).unique().checksum(32, 2);

    "team": StoredTeam { one: One, team: Vec<u8> }
        TEAM(One) = Index::key(&["one"]).checksum(33, 0);

    // An entry needs no checksum of its own, because a search confirms it with its account's row.
    "name_entry": StoredNameEntry { entry: Vec<u8>, account: AccountId }
        NAME_ENTRIES(Vec<u8>) = Index::key(&["entry"]);
        NAME_ENTRIES_BY_ACCOUNT(AccountId) =
            Index::named("name_entry_of_account", &["account", "entry"]).checksum(34, 1);

    "policy": StoredPolicy { one: One, policy: Vec<u8> }
        POLICY(One) = Index::key(&["one"]).checksum(35, 0);
}
