//! The core's store in an ordered map of bytes, so that TypeScript knows no schema.
//!
//! One write of the core is one transaction.

pub(crate) mod log_outs;
mod map;
mod search;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use rove_client_core::client::{Query, Rows};
use rove_client_core::error::Error;
use rove_client_core::storage::key::Key;
use rove_client_core::storage::map::{Order, damaged};
use rove_client_core::storage::released;
use rove_client_core::storage::store::{Change, Fact, Loaded};
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::wire::Wire as _;

use crate::io::Io;
use map::{Map, table};
pub(crate) use search::{find_own, search};

/// The version of the keys and the values. A store of a newer version does not open. Release 0.1.2
/// has version 1, or 2 if the store has keys for encryption.
const VERSION: u32 = 3;

// The first bytes of the keys that are not the core's.
const VERSION_TABLE: u8 = 0;
/// These rows outlast the emptying of the store, so it is the last table.
const LOG_OUTS: u8 = 254;
const RELEASED_NODES: u8 = 3;
const RELEASED_NETWORKS: u8 = 4;
const RELEASED_DECISIONS: u8 = 14;

type Result<T> = std::result::Result<T, Error>;

/// Returns whether the store has keys for encryption. It reads one row.
pub(crate) async fn has_keys(io: &Io) -> Result<bool> {
    let keys = table(Key::Encryption(Bytes::new()).to_bytes()[0]);
    Ok(!Map::new(io).scan_bytes(keys, Order::Ascending, 1).await?.is_empty())
}

/// Loads the store, after it has migrated that of an earlier release.
pub(crate) async fn load(io: &Io) -> Result<Loaded> {
    let version = Map::new(io).scan_bytes(table(VERSION_TABLE), Order::Ascending, 1).await?;
    match version.first().map(|(_, value)| u32::from_bytes(value)) {
        // No login has begun in this store.
        None => return Ok(Loaded::default()),
        Some(Some(VERSION)) => {}
        Some(Some(1..VERSION)) => migrate(io).await?,
        Some(Some(found @ 1..)) => return Err(Error::StoreVersion { found: found.into(), known: VERSION.into() }),
        Some(_) => return Err(damaged()),
    }
    Loaded::read(&Map::new(io)).await
}

/// Migrates in one transaction. After a failure, the store is still that of its release.
async fn migrate(io: &Io) -> Result<()> {
    let mut map = Map::new(io);
    let mut rows = Vec::new();
    let mut decisions = Bytes::new();
    let tables = table(RELEASED_NODES).start..table(RELEASED_DECISIONS).end;
    for (key, value) in map.scan_bytes(tables, Order::Ascending, usize::MAX).await? {
        match key[..] {
            [RELEASED_NODES] => rows.push((Fact::Nodes(Vec::new()).key(), value)),
            [RELEASED_NETWORKS] => rows.push((Fact::NetworksWithoutUdp(Vec::new()).key(), value)),
            [RELEASED_DECISIONS] => decisions = value,
            _ => rows.extend(Key::from_bytes(&key).map(|key| (key, value))),
        }
    }
    let mut old = Loaded::default();
    old.add(rows)?;
    for released in [RELEASED_NODES, RELEASED_NETWORKS, RELEASED_DECISIONS] {
        map.delete_bytes(table(released), false);
    }
    released::migrate(&mut map, old, decisions).await?;
    map.put_bytes(vec![VERSION_TABLE], VERSION.to_bytes(), false);
    map.commit(true).await
}

pub(crate) async fn read(io: &Io, id: ConversationId, query: Query) -> Result<Rows> {
    query.read(&Map::new(io), id).await
}

/// Writes changes. After an error, none of them was written. No other write may be under way.
pub(crate) async fn write(io: &Io, changes: &[Change]) -> Result<()> {
    let mut map = Map::new(io);
    for change in changes {
        if let Change::Erase { conversation, .. } = change {
            // Deleting a secret makes old values leave the disk soon. No event has this seq.
            map.delete_bytes(map::to_bytes(&Key::Event(*conversation, Seq(0)).alone()), true);
        }
        change.apply(&mut map).await?;
    }
    map.commit(changes.iter().any(Change::is_durable)).await
}

/// Deletes all rows but the pending logouts. With a writer, the store is then ready for a login.
pub(crate) async fn reset(io: &Io, writer: Option<WriterId>) -> Result<()> {
    let mut map = Map::new(io);
    map.delete_bytes(vec![VERSION_TABLE]..vec![LOG_OUTS], false);
    if let Some(writer) = writer {
        map.put_bytes(vec![VERSION_TABLE], VERSION.to_bytes(), false);
        Change::Writer(writer).apply(&mut map).await?;
    }
    map.commit(true).await
}
