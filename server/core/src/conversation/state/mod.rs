//! The lowest part: the clock, the hash, and the rows that all other parts share.
//!
//! Reads see the earlier changes of the round, which are not in the store yet.

mod cache;
mod clock;
mod conversations;
pub mod event_table;
mod gates;
mod hash;
mod log;
mod references;
mod tags;

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::registry::ErrorCode;

use self::cache::CacheKey;
use self::gates::Gates;
use super::rows::Row;
use super::{ApplyError, PartitionRow, ReadError, keys};
use crate::apply_version::{ApplyVersions, SECOND_RELEASE, WITH_JOURNAL};
use crate::command::{ConversationOutcome, Effect};
use crate::store::{StateRead, WriteBatch};

pub(super) use self::cache::Cache;
pub(super) use self::conversations::{End, RoleChange, STEP_MEMBERS};
pub(super) use self::hash::ChangeHash;
pub(super) use self::log::{advance, decoded, system_event};
pub(super) use self::references::STEP_REFERENCES;

/// The latest time of an entry: 41 bits of milliseconds (September 2039). Later times are cut to
/// it, so that message ids stay positive in an `i64` even if a leader's clock is wrong.
const LAST_TIME_MS: u64 = (1 << 41) - 1;

/// The shared rows of a partition that are in memory.
#[derive(Debug)]
pub(crate) struct SharedRows {
    partition: PartitionId,
    conversations: Cache<ConversationId>,
    members: Cache<(ConversationId, AccountId)>,
    event_tables: Cache<AccountId>,
    gates: Gates,
    /// Rows of this round without a cache, such as events and memberships. An empty value deletes
    /// the row.
    appended: BTreeMap<Bytes, Bytes>,
}

impl SharedRows {
    pub(crate) fn new(partition: PartitionId) -> Self {
        Self {
            partition,
            conversations: Cache::default(),
            members: Cache::default(),
            event_tables: Cache::default(),
            gates: Gates::default(),
            appended: BTreeMap::new(),
        }
    }

    pub(crate) fn partition(&self) -> PartitionId {
        self.partition
    }

    pub(crate) fn set_scale(&mut self, scale: usize) {
        self.conversations.set_scale(scale);
        self.members.set_scale(scale);
        self.gates.set_scale(scale);
    }

    pub(crate) fn dirty(&self) -> usize {
        self.appended.len()
            + self.conversations.dirty()
            + self.members.dirty()
            + self.event_tables.dirty()
            + self.gates.dirty()
    }

    /// See [`Cache::take`].
    pub(crate) fn take(&mut self, apply: u16, batch: &mut WriteBatch) {
        batch.ops.reserve(self.appended.len() + 8);
        for (key, value) in std::mem::take(&mut self.appended) {
            if value.is_empty() {
                batch.delete(key);
            } else {
                batch.put(key, value);
            }
        }
        self.conversations.take(self.partition, apply, batch);
        self.members.take(self.partition, apply, batch);
        self.event_tables.take(self.partition, apply, batch);
        self.gates.take(self.partition, apply, batch);
    }
}

/// The reads and writes of one entry. There is no rollback: after an error, the machine stops.
pub(crate) struct Transaction<'a, S> {
    store: &'a S,
    rows: &'a mut SharedRows,
    row: &'a mut PartitionRow,
    hash: &'a mut ChangeHash,
    effects: &'a mut Vec<Effect>,
    entry_ms: u64,
}

impl<'a, S: StateRead> Transaction<'a, S> {
    /// Begins an entry, and advances the partition's clock to its time.
    pub(crate) fn begin(
        store: &'a S,
        rows: &'a mut SharedRows,
        row: &'a mut PartitionRow,
        hash: &'a mut ChangeHash,
        effects: &'a mut Vec<Effect>,
        entry_ms: u64,
    ) -> Self {
        row.last_time_ms = row.last_time_ms.max(entry_ms.min(LAST_TIME_MS));
        hash.time(row.last_time_ms);
        Self { store, rows, row, hash, effects, entry_ms }
    }

    pub(crate) fn partition(&self) -> PartitionId {
        self.rows.partition
    }

    /// Returns the index of the entry.
    pub(crate) fn index(&self) -> u64 {
        self.row.applied + 1
    }

    /// Returns the apply version in force.
    pub(crate) fn version(&self) -> u16 {
        self.row.apply_version
    }

    /// Applies all later commands with `version`. The version is never lowered, so a repeat changes
    /// nothing.
    pub(crate) fn raise(&mut self, version: u16, supported: ApplyVersions) -> Result<ConversationOutcome, ApplyError> {
        if version > self.row.apply_version {
            supported.check(version)?;
            self.row.apply_version = version;
            self.hash.row(&keys::partition(self.rows.partition), &version.to_be_bytes());
        }
        Ok(ConversationOutcome::Done)
    }

    /// Returns whether message counts, mentions and preferences are stored.
    pub(crate) fn counts(&self) -> bool {
        self.row.apply_version >= SECOND_RELEASE
    }

    pub(crate) fn has_journal(&self) -> bool {
        self.row.apply_version >= WITH_JOURNAL
    }

    pub(crate) fn emit(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    /// Adds the change of a cached row to the state hash. See [`ChangeHash`].
    pub(crate) fn hash_change(&mut self, key: &[u8], change: &[u8]) {
        self.hash.row(key, change);
    }

    /// Reads a row through the cache of another part.
    pub(crate) fn cached<'c, K: CacheKey>(
        &self,
        cache: &'c mut Cache<K>,
        key: K,
    ) -> Result<Option<&'c K::Row>, ReadError> {
        cache.get(self.store, self.rows.partition, key)
    }

    /// Like [`Self::cached`], for a change that the caller hashes.
    pub(crate) fn cached_mut<'c, K: CacheKey>(
        &self,
        cache: &'c mut Cache<K>,
        key: K,
    ) -> Result<Option<&'c mut K::Row>, ReadError> {
        cache.get_mut(self.store, self.rows.partition, key)
    }

    /// Returns a row without a cache of its own, from this round or from the store.
    pub(crate) fn appended_row(&self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        match self.rows.appended.get(key) {
            Some(value) => Ok((!value.is_empty()).then(|| value.clone())),
            None => Ok(self.store.get(key)?),
        }
    }

    pub(crate) fn uncached<R: Row>(&self, key: &[u8]) -> Result<Option<R>, ReadError> {
        self.appended_row(key)?.map(|row| R::decode(&row)).transpose()
    }

    pub(crate) fn append_row(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.hash.row(&key, &value);
        self.rows.appended.insert(key.into(), value.into());
    }

    pub(crate) fn delete_row(&mut self, key: Vec<u8>) {
        self.append_row(key, Vec::new());
    }

    pub(crate) fn set_row(&mut self, key: Vec<u8>, row: Option<&impl Row>) {
        match row {
            Some(row) => self.append_row(key, row.encode(self.row.apply_version)),
            None => self.delete_row(key),
        }
    }
}

pub(crate) fn failed(code: ErrorCode) -> ConversationOutcome {
    ConversationOutcome::Failed(code)
}
