//! Reads one conversation for a process that shows notifications, while the app may run.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use rove_client_core::storage::key::{Key, WHOLE_LOG};
use rove_client_core::storage::map::Order;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::message::{Body as _, Event, Settings};
use rove_protocol::wire::Wire as _;
use rusqlite::{Connection, OpenFlags};

use super::map::Tables;
use super::values::{blob, failed, select, uint};
use super::{keys, load, released, schema};
use crate::Error;

/// The newest events that are read. A server looks for unread messages among 32.
const EVENTS: usize = 64;

/// An encrypted conversation and the keys of the device, from one transaction.
pub(crate) struct Peek {
    pub(crate) me: (AccountId, DeviceId),
    pub(crate) cursor: Seq,
    /// The newest events, opened, ascending.
    pub(crate) events: Vec<Event>,
    pub(crate) keys: Vec<(Bytes, Bytes)>,
}

impl Peek {
    /// Opens the database read-only, without the store's lock. Returns `None` unless the
    /// conversation is encrypted. Waits at most `timeout` for a lock of another process.
    pub(crate) fn read(path: &Path, id: ConversationId, timeout: Duration) -> Result<Option<Self>, Error> {
        let mut connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).map_err(failed)?;
        connection.busy_timeout(timeout).map_err(failed)?;
        Self::within(&*connection.transaction().map_err(failed)?, id)
    }

    fn within(connection: &Connection, id: ConversationId) -> Result<Option<Self>, Error> {
        // After an update, an extension of the app may run before the app has migrated the store.
        let is_migrated = schema::version(connection)? == schema::VERSION;
        let mut found = if is_migrated {
            let rows = load::decoded(load::conversations(connection, "WHERE id = ?1", [id.0])?)?.conversations;
            rows.into_iter().map(|row| (row.held.cursor, row.settings)).collect()
        } else {
            select(connection, "SELECT cursor, settings FROM conversations WHERE id = ?1", [id.0], |row| {
                Ok((Seq(uint(row, 0)?), Settings::from_bytes(&blob(row, 1)?).unwrap_or_default()))
            })?
        };
        let Some((cursor, _)) = found.pop().filter(|(_, settings)| settings.is_encrypted()) else { return Ok(None) };
        let account = if is_migrated { load::account(connection) } else { released::account(connection) };
        let Some(account) = account? else { return Ok(None) };
        let me = (account.account, account.device);
        // A device that was logged out shows no texts. Without a secret, the app has the tokens.
        if account.is_revoked() && !account.secret.is_empty() {
            return Ok(Some(Self { me, cursor, events: Vec::new(), keys: Vec::new() }));
        }
        let rows = Tables(connection).rows(&Key::of_log(Key::Event, id, &WHOLE_LOG), Order::Descending, EVENTS)?;
        let events = rows.into_iter().rev().filter_map(|(_, event)| Event::decode_body(event).ok()).collect();
        Ok(Some(Self { me, cursor, events, keys: keys::load_without_lost(connection).map_err(failed)? }))
    }
}
