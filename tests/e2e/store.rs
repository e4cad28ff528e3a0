//! Reads and changes the rows of a closed client's store.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::path::Path;

use rove_client_core::storage::key::Key;
use rove_client_core::storage::store::{AccountRow, Fact};
use rove_protocol::wire::Wire as _;
use rusqlite::Connection;

fn put(store: &Path, key: &Key, value: &[u8]) {
    Connection::open(store).unwrap().execute("REPLACE INTO rows VALUES (?1, ?2)", (key.to_bytes(), value)).unwrap();
}

pub(crate) fn account(store: &Path) -> AccountRow {
    let find = "SELECT value FROM rows WHERE key = ?1";
    let value: Vec<u8> =
        Connection::open(store).unwrap().query_row(find, [Key::Account.to_bytes()], |row| row.get(0)).unwrap();
    AccountRow::from_bytes(&value.into()).unwrap()
}

pub(crate) fn set_fact(store: &Path, fact: &Fact) {
    put(store, &fact.key(), &fact.encode());
}

pub(crate) fn delete_fact(store: &Path, fact: &Fact) {
    Connection::open(store).unwrap().execute("DELETE FROM rows WHERE key = ?1", [fact.key().to_bytes()]).unwrap();
}

/// Spoils the access token, as a quarter of an hour does.
pub(crate) fn expire_token(store: &Path) {
    put(store, &Key::Account, &AccountRow { access_token: "expired".to_owned(), ..account(store) }.to_bytes());
}

/// Gives a store of any release the address of a server, and at most one node. It is not migrated.
/// Returns its old address.
pub(crate) fn point(store: &Path, server: String, node: Option<String>) -> String {
    let database = Connection::open(store).unwrap();
    if database.table_exists(None, "rows").unwrap() {
        let old = account(store);
        put(store, &Key::Account, &AccountRow { server, ..old.clone() }.to_bytes());
        set_fact(store, &Fact::Nodes(node.into_iter().collect()));
        return old.server;
    }
    let old = database.query_row("SELECT server FROM account", [], |row| row.get(0)).unwrap();
    database.execute("UPDATE account SET server = ?1", [server]).unwrap();
    match node {
        Some(node) => database.execute("UPDATE nodes SET address = ?1", [node]).unwrap(),
        None => database.execute("DELETE FROM nodes", []).unwrap(),
    };
    old
}
