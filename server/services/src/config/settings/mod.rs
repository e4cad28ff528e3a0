//! Declares each setting once.
//!
//! The file of `init`, the reference, the spellings of values, `doctor`, `join`, backups, reloads
//! and the comparison between nodes all follow these rows. `columns` explains a row. A field of
//! [`Config`](super::Config) without a row fails a test.

mod columns;
mod network;
mod node;
mod push;
mod storage;
#[cfg(test)]
mod tests;
mod users;

pub(crate) use columns::{InitTable, OmissionRisk, SettingLine, SettingTable};
pub use columns::{Setting, SettingScope, TakesEffect, ValueKind};

/// All tables, in the order of the file of `init` and of the reference.
pub static TABLES: &[SettingTable] = &[
    node::NODE,
    users::ACCOUNTS,
    users::POLICY,
    storage::MEDIA,
    storage::MEDIA_BUCKET,
    storage::MEDIA_OLD_BUCKET,
    users::OIDC,
    network::PROXY,
    network::ACME,
    network::ADMIN,
    push::PUSH,
    push::PUSH_WEB,
    push::PUSH_APNS,
    push::PUSH_FCM,
    push::PUSH_WEBHOOK,
    storage::BACKUP,
    network::CLUSTER,
];

pub fn all() -> impl Iterator<Item = &'static Setting> {
    TABLES.iter().flat_map(SettingTable::settings)
}

/// Returns the row of a key. All options of a bucket have one row.
pub fn find(key: &str) -> Option<&'static Setting> {
    all().find(|setting| setting.key == key || (setting.kind == ValueKind::Options && is_within(key, setting.key)))
}

/// Returns the kind of a key's value. An unknown key is plain.
pub fn kind(key: &str) -> ValueKind {
    find(key).map_or(ValueKind::Plain, |setting| setting.kind)
}

/// Returns whether a key or a table is in the named table, at any depth.
pub fn is_within(key: &str, table: &str) -> bool {
    key.strip_prefix(table).is_some_and(|rest| rest.starts_with('.'))
}

/// Returns the outermost optional table that has the key.
pub fn optional_table(key: &str) -> Option<&'static str> {
    TABLES.iter().find(|table| table.is_optional() && is_within(key, table.name)).map(|table| table.name)
}

/// Returns whether a key, or a table that was added or removed, takes effect without a restart.
pub fn is_at_once(key: &str) -> bool {
    match find(key) {
        Some(setting) => setting.effect != TakesEffect::Restart,
        None => {
            all().filter(|setting| is_within(setting.key, key)).all(|setting| setting.effect != TakesEffect::Restart)
        }
    }
}
