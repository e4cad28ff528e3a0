//! The keys by which rows are read. Each key has a [checksum](super::checksums).
//!
//! Every table needs a lookup. A change of this list makes the next start compute all checksums
//! again.

/// A way to find rows: by the values of some columns.
#[derive(Debug)]
pub(super) struct Lookup {
    /// The first byte of its keys. The seal has 0.
    pub(super) number: u8,
    pub(super) table: &'static str,
    /// The number of columns of the table.
    pub(super) width: usize,
    /// The positions of the columns of the key. Without any, the lookup returns the whole table.
    pub(super) key: &'static [usize],
    /// The lookup returns only rows in which this column is null.
    pub(super) while_null: Option<usize>,
}

macro_rules! lookups {
    ($($number:literal $name:ident: $table:literal, $width:literal, $key:expr, $while_null:expr;)*) => {
        $(pub(super) const $name: &Lookup =
            &Lookup { number: $number, table: $table, width: $width, key: &$key, while_null: $while_null };)*

        /// The lookups of one table are next to each other.
        pub(super) const ALL: &[&Lookup] = &[$($name),*];
    };
}

lookups! {
    1 META: "meta", 9, [], None;
    2 MEMBERS: "members", 2, [], None;
    3 INVITATIONS: "invitations", 2, [], None;
    4 RESTORE: "restore", 3, [], None;
    5 HOOKS: "hook", 5, [], None;
    6 OUTBOX: "outbox", 3, [0], None;
    7 ACCOUNT: "account", 7, [0], None;
    8 ACCOUNT_BY_HANDLE: "account", 7, [2], None;
    9 DEVICE: "device", 6, [0], None;
    10 DEVICES_OF: "device", 6, [1], Some(5);
    11 ACCESS_TOKEN: "access_token", 5, [0], None;
    12 REFRESH_TOKEN: "refresh_token", 7, [0], None;
    13 FAMILY: "token_family", 9, [0], None;
    14 IDEMPOTENCY: "idempotency", 4, [0], None;
    15 CODE: "code", 4, [0], None;
    16 PUSH_TARGET: "push_target", 8, [0], None;
    17 PUSH_TARGETS_OF: "push_target", 8, [1], None;
    18 PUSH_TARGETS_AT: "push_target", 8, [4], None;
    19 PUSH_CLAIM: "push_claim", 2, [0], None;
    20 STATUS: "status", 3, [0], None;
    21 AVATAR: "avatar", 3, [0], None;
    22 USAGE: "usage", 4, [0], None;
    23 LINK: "link", 3, [0], None;
    24 ERASURE: "erasure", 2, [0], None;
    25 IDENTITY_KEY: "identity_key", 3, [0], None;
    26 LEAF: "leaf", 6, [0], None;
    27 LEAVES_OF: "leaf", 6, [1], None;
    28 KEY_PACKAGE: "key_package", 3, [0, 1], None;
    29 APP_KEY: "app_key", 6, [0], None;
    30 APP_KEYS_OF: "app_key", 6, [1], None;
    31 APP_USER_OF: "app_user", 3, [0], None;
    32 APP_USER: "app_user", 3, [1, 2], None;
    33 TEAM: "team", 2, [], None;
    34 NAME_ENTRIES_OF: "name_entry", 2, [1], None;
    35 POLICY: "policy", 2, [], None;
}

/// Returns the lookups of each table.
pub(super) fn by_table() -> impl Iterator<Item = &'static [&'static Lookup]> {
    ALL.chunk_by(|one, next| one.table == next.table)
}
