//! A store in memory, for tests, simulators and clients without a disk.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::ConversationId;

use super::key::{Key, Keys};
use super::map::{Order, OrderedMap, Query, Row, Rows, Transaction, at_once};
use super::store::{Change, Loaded};
use crate::error::Error;

/// All rows of a store. Its methods fail only for a row that was damaged through the map.
#[derive(Debug, Clone, Default)]
pub struct MemoryStore(pub BTreeMap<Key, Bytes>);

impl MemoryStore {
    pub fn write(&mut self, change: &Change) -> Result<(), Error> {
        at_once(change.apply(self))
    }

    pub fn read(&self, id: ConversationId, query: Query) -> Result<Rows, Error> {
        at_once(query.read(self, id))
    }

    pub fn load(&self) -> Result<Loaded, Error> {
        at_once(Loaded::read(self))
    }
}

impl OrderedMap for MemoryStore {
    async fn scan(&self, keys: Keys, order: Order, limit: usize) -> Result<Vec<Row>, Error> {
        let rows = self.0.range(keys).map(|(key, value)| (key.clone(), value.clone()));
        Ok(match order {
            Order::Ascending => rows.take(limit).collect(),
            Order::Descending => rows.rev().take(limit).collect(),
        })
    }
}

impl Transaction for MemoryStore {
    fn put(&mut self, key: Key, value: &Bytes) -> Result<(), Error> {
        self.0.insert(key, value.clone());
        Ok(())
    }

    fn delete(&mut self, keys: Keys) -> Result<(), Error> {
        while let Some(key) = self.0.range(keys.clone()).next().map(|(key, _)| key.clone()) {
            self.0.remove(&key);
        }
        Ok(())
    }
}
