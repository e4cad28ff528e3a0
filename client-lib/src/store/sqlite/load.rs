//! Loads the client's state when a store is opened.

use rove_client_core::storage::key::Key;
use rove_client_core::storage::map::{Order, Row, at_once};
use rove_client_core::storage::store::{AccountRow, Loaded};
use rove_protocol::ids::{AccountId, ConversationId};
use rusqlite::{Connection, Params};

use super::keys;
use super::map::Tables;
use super::values::{blob, failed, select, uint};
use crate::Error;

/// Returns the rows as the core has them in memory.
pub(super) fn decoded(rows: Vec<Row>) -> Result<Loaded, Error> {
    let mut loaded = Loaded::default();
    loaded.add(rows)?;
    Ok(loaded)
}

pub(super) fn account(connection: &Connection) -> Result<Option<AccountRow>, Error> {
    Ok(decoded(Tables(connection).rows(&Key::Account.alone(), Order::Ascending, 1)?)?.account)
}

/// Loads all data that the client has in memory, except the writer.
pub(super) fn load(connection: &Connection) -> Result<Loaded, Error> {
    let mut loaded = decoded(Tables(connection).rows(&Key::loaded(), Order::Ascending, usize::MAX)?)?;
    loaded.add(conversations(connection, "", [])?)?;
    loaded.add(names(connection, "", [])?)?;
    loaded.keys = keys::load(connection).map_err(failed)?;
    let unranked = "SELECT id FROM conversations WHERE listed IS NULL";
    loaded.outdated = select(connection, unranked, [], |row| row.get(0).map(ConversationId))?;
    at_once(loaded.count_unread(&Tables(connection)))?;
    Ok(loaded)
}

/// Returns the conversations of a WHERE clause.
pub(super) fn conversations(connection: &Connection, selected: &str, values: impl Params) -> Result<Vec<Row>, Error> {
    select(connection, &format!("SELECT id, row FROM conversations {selected}"), values, |row| {
        Ok((Key::Conversation(ConversationId(row.get(0)?)), blob(row, 1)?))
    })
}

/// Returns the names of a WHERE clause.
pub(super) fn names(connection: &Connection, selected: &str, values: impl Params) -> Result<Vec<Row>, Error> {
    select(connection, &format!("SELECT account, row FROM names {selected}"), values, |row| {
        Ok((Key::Name(AccountId(uint(row, 0)?)), blob(row, 1)?))
    })
}
