//! Records the current generation of each partition's state, and converts keys to their form on
//! disk.
//!
//! ```text
//! partition (2) | generation (4) | the rest of the core's key   a row of the state
//! 0xffff | 'l'                                                  the version of this layout
//! 0xffff | 'g' | partition (2)                                  current generation and snapshot
//! ```
//!
//! Partition 65,535 does not exist. A partition without a row in the last table has generation 0.
//!
//! Rows of other generations are left over from an interrupted snapshot or from a replaced state.
//! They are deleted when the state is opened.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use rocksdb::{DB, WriteOptions};
use rove_core::conversation::history::{self, Covers};
use rove_core::raft::Install;
use rove_core::store::StoreError;
use rove_protocol::ids::PartitionId;

use super::error;
use crate::storage::installed;

/// The layout that this program writes. Layout 1 had no generations and was never released.
const LAYOUT: u8 = 2;

const META: [u8; 2] = [0xff, 0xff];
const LAYOUT_KEY: [u8; 3] = [META[0], META[1], b'l'];
const GENERATION_TABLE: u8 = b'g';

/// The length of partition and generation in a key on disk.
pub(super) const PREFIX: usize = 6;

/// The current generations of all partitions at one moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Table(Arc<Vec<Current>>);

#[derive(Clone, Copy, Debug, Default)]
struct Current {
    generation: u32,
    /// Whether the generation lacks the [history](super::history).
    is_thin: bool,
}

impl Table {
    pub(super) fn of(&self, partition: u16) -> u32 {
        self.0.get(usize::from(partition)).map_or(0, |current| current.generation)
    }

    pub(super) fn is_thin(&self, partition: PartitionId) -> bool {
        self.0.get(usize::from(partition.0)).is_some_and(|current| current.is_thin)
    }

    pub(super) fn has_thin(&self) -> bool {
        self.0.iter().any(|current| current.is_thin)
    }

    /// Returns whether only other nodes have the row.
    pub(super) fn lacks(&self, key: &[u8]) -> bool {
        history::partition_of(key).is_some_and(|partition| self.is_thin(partition)) && history::is_history(key)
    }

    /// Returns whether only other nodes have some rows of the range.
    pub(super) fn lacks_some(&self, from: &[u8], to: &[u8]) -> bool {
        history::partition_of(from).is_some_and(|partition| self.is_thin(partition))
            && history::covers(from, to) != Covers::Shared
    }

    /// Changes the entry of a partition. Earlier copies of the table keep theirs.
    fn entry(&mut self, partition: PartitionId) -> &mut Current {
        let table = Arc::make_mut(&mut self.0);
        let at = usize::from(partition.0);
        table.resize(table.len().max(at + 1), Current::default());
        &mut table[at]
    }

    /// Converts a key of the core to its form on disk.
    pub(super) fn physical(&self, key: &[u8]) -> Result<Vec<u8>, StoreError> {
        let mut physical = Vec::with_capacity(key.len() + PREFIX);
        self.put_physical(key, &mut physical)?;
        Ok(physical)
    }

    /// As [`Table::physical`], but writes to a buffer.
    pub(super) fn put_physical(&self, key: &[u8], into: &mut Vec<u8>) -> Result<(), StoreError> {
        let (partition, rest) = split(key)?;
        into.clear();
        into.extend(prefix(partition, self.of(partition)));
        into.extend_from_slice(rest);
        Ok(())
    }

    /// Converts a range of the core's keys to its form on disk. The range must be in one partition.
    pub(super) fn range(&self, from: &[u8], to: &[u8]) -> Result<(Vec<u8>, Vec<u8>), StoreError> {
        let (partition, _) = split(from)?;
        let generation = self.of(partition);
        let end = match split(to) {
            Ok((same, _)) if same == partition => self.physical(to)?,
            Ok((next, [])) if partition.checked_add(1) == Some(next) => end_of(partition, generation),
            Ok(_) | Err(_) => return Err(StoreError::Failed("the range covers more than one partition".to_owned())),
        };
        Ok((self.physical(from)?, end))
    }
}

/// Splits a key of the core into the partition and the rest.
fn split(key: &[u8]) -> Result<(u16, &[u8]), StoreError> {
    match key.split_first_chunk() {
        Some((partition, rest)) if *partition != META => Ok((u16::from_be_bytes(*partition), rest)),
        _ => Err(StoreError::Failed("the key belongs to no partition".to_owned())),
    }
}

pub(super) fn prefix(partition: u16, generation: u32) -> [u8; PREFIX] {
    let mut prefix = [0; PREFIX];
    let (first, second) = prefix.split_at_mut(2);
    first.copy_from_slice(&partition.to_be_bytes());
    second.copy_from_slice(&generation.to_be_bytes());
    prefix
}

/// Returns the exclusive end of a generation's keys.
pub(super) fn end_of(partition: u16, generation: u32) -> Vec<u8> {
    match generation.checked_add(1) {
        Some(next) => prefix(partition, next).to_vec(),
        None => partition.saturating_add(1).to_be_bytes().to_vec(),
    }
}

/// Converts a key on disk to the core's form, into a buffer.
pub(super) fn put_logical(physical: &[u8], into: &mut Vec<u8>) -> Result<(), StoreError> {
    let (Some(partition), Some(rest)) = (physical.get(..2), physical.get(PREFIX..)) else {
        return Err(StoreError::Corrupt("a key has no generation".to_owned()));
    };
    into.clear();
    into.extend_from_slice(partition);
    into.extend_from_slice(rest);
    Ok(())
}

pub(super) fn row_key(partition: PartitionId) -> [u8; 5] {
    let [a, b] = partition.0.to_be_bytes();
    [META[0], META[1], GENERATION_TABLE, a, b]
}

pub(super) fn encode_row(generation: u32, install: &Install) -> Result<Vec<u8>, StoreError> {
    installed::encode(generation, install)
        .ok_or_else(|| StoreError::Failed("the row of a generation cannot be encoded".to_owned()))
}

pub(super) fn decode_row(row: &[u8]) -> Result<(u32, Install), StoreError> {
    installed::decode(row).ok_or_else(|| StoreError::Corrupt("the row of a generation is damaged".to_owned()))
}

pub(super) struct Generations {
    current: RwLock<Table>,
    /// The highest generation that was allocated since the start, for partitions that received a
    /// snapshot.
    used: Mutex<BTreeMap<u16, u32>>,
}

impl Generations {
    /// Reads the current generations, and deletes the rows of all others.
    pub(super) fn open(db: &DB, unlogged: &WriteOptions) -> Result<Self, StoreError> {
        if is_empty(db)? {
            // This row is the first write, so it is on disk before any other.
            db.put_opt(LAYOUT_KEY, [LAYOUT], unlogged).map_err(error)?;
        }
        let generations = Self::read(db)?;
        for partition in generations.with(|table| delete_leftovers(db, unlogged, table))? {
            let mark = generations.with(|table| table.physical(&history::mark(partition)))?;
            generations.set_thin(partition, db.get_pinned(mark).map_err(error)?.is_some());
        }
        Ok(generations)
    }

    /// Reads the current generations, and no row of a partition.
    pub(super) fn read(db: &DB) -> Result<Self, StoreError> {
        let layout = db.get_pinned(LAYOUT_KEY).map_err(error)?;
        // A state that was never flushed is empty on disk.
        if layout.as_deref() != Some(&[LAYOUT]) && !is_empty(db)? {
            let found = layout.and_then(|layout| layout.first().copied()).unwrap_or(1);
            return Err(StoreError::Failed(format!(
                "the state has layout {found}, but this program only knows {LAYOUT}; use the \
                 program that wrote it, or start with an empty data directory"
            )));
        }
        let mut rows = db.raw_iterator();
        let mut current = Table::default();
        rows.seek([META[0], META[1], GENERATION_TABLE]);
        while let Some((&[_, _, GENERATION_TABLE, a, b], row)) = rows.item() {
            current.entry(PartitionId(u16::from_be_bytes([a, b]))).generation = decode_row(row)?.0;
            rows.next();
        }
        rows.status().map_err(error)?;
        Ok(Self { current: RwLock::new(current), used: Mutex::default() })
    }

    /// Calls `f` with the current generations. None of them is deleted before `f` returns. `f` must
    /// be short and must not call other components.
    pub(super) fn with<T>(&self, f: impl FnOnce(&Table) -> T) -> T {
        f(&self.current.read())
    }

    /// Returns an unused generation for a new snapshot.
    pub(super) fn allocate(&self, partition: PartitionId) -> Result<u32, StoreError> {
        let mut used = self.used.lock();
        let newest = used.get(&partition.0).copied().unwrap_or(0).max(self.with(|table| table.of(partition.0)));
        let next =
            newest.checked_add(1).ok_or_else(|| StoreError::Failed("all generation numbers are used".to_owned()))?;
        used.insert(partition.0, next);
        Ok(next)
    }

    /// Switches reads and writes to `generation`. Returns the previous one.
    pub(super) fn flip(&self, partition: PartitionId, generation: u32, is_thin: bool) -> u32 {
        std::mem::replace(self.current.write().entry(partition), Current { generation, is_thin }).generation
    }

    /// Waits for the reads in progress, and switches those of the history.
    pub(super) fn set_thin(&self, partition: PartitionId, is_thin: bool) {
        self.current.write().entry(partition).is_thin = is_thin;
    }
}

fn is_empty(db: &DB) -> Result<bool, StoreError> {
    let mut rows = db.raw_iterator();
    rows.seek_to_first();
    rows.status().map(|()| !rows.valid()).map_err(error)
}

/// Deletes all generations that are not current. Reads one key of each generation. Returns the
/// partitions that have rows.
fn delete_leftovers(db: &DB, unlogged: &WriteOptions, table: &Table) -> Result<Vec<PartitionId>, StoreError> {
    let mut batch = rocksdb::WriteBatch::default();
    let mut found = Vec::new();
    let mut rows = db.raw_iterator();
    rows.seek_to_first();
    while let Some(key) = rows.key() {
        let Some((partition, rest)) = key.split_first_chunk() else { break };
        let Some((generation, _)) = rest.split_first_chunk() else { break };
        if *partition == META {
            break;
        }
        let partition = u16::from_be_bytes(*partition);
        let generation = u32::from_be_bytes(*generation);
        if generation == table.of(partition) {
            found.push(PartitionId(partition));
        } else {
            batch.delete_range(prefix(partition, generation).to_vec(), end_of(partition, generation));
        }
        rows.seek(end_of(partition, generation));
    }
    rows.status().map_err(error)?;
    if !batch.is_empty() {
        db.write_opt(batch, unlogged).map_err(error)?;
    }
    Ok(found)
}
