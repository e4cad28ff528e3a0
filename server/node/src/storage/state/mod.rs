//! Stores the state of all conversations in RocksDB.
//!
//! **Durability.** RocksDB's write-ahead log is off, because the Raft log replays lost writes after
//! a crash (decision "Separate log and state"). This is correct for three reasons:
//!
//! 1. The applied index of a partition is in the same batch as the rows that it covers.
//! 2. All rows are in one column family.
//! 3. A flush writes whole memtables, in order. So the disk always has the state after a complete
//!    batch.
//!
//! [`StateDb::durable_applied`] reads the applied index from flushed data only. The Raft log may be
//! truncated up to this index, but not further.
//!
//! **Generations.** The core's keys begin with the partition. On disk, a *generation* number
//! follows it. A snapshot from a peer is written under a new generation, next to the present state,
//! and one flushed batch makes it current. Code outside this folder never sees generations.

mod database;
mod generation;
mod heads;
mod history;
mod options;
mod salvage;
mod scrub;
mod snapshot;
#[cfg(test)]
mod tests;
mod tracking;

use std::path::Path;

use bytes::Bytes;
use rocksdb::{DB, DBRawIterator, FlushOptions, ReadOptions, ReadTier, WriteOptions};
use rove_core::conversation::{PartitionRow, partition_key, read};
use rove_core::store::{Op, StateRead, StateStore, StoreError, WriteBatch};
use rove_protocol::ids::PartitionId;

use database::{Database, error};
use generation::{Generations, Table};
use heads::Heads;
use history::Elsewhere;
use options::CONVERSATION_PREFIX;
use tracking::Tracking;

use crate::storage::access_changes::AccessChanges;
use crate::storage::damaged::Damage;

pub use history::Remote;
pub use options::StateOptions;
pub use snapshot::{Capture, Staging};
pub use tracking::BackupSnapshot;

/// Bytes that a row takes in a batch of RocksDB besides its key and its value, at most. The batch's
/// own header is smaller.
const ROW_OVERHEAD: usize = 16;

/// The conversation state of all partitions of this node.
///
/// A single `get` or `scan` is consistent. For several reads that must agree, use
/// [`StateDb::snapshot`].
pub struct StateDb {
    db: Database,
    unlogged: WriteOptions,
    /// Options with low priority. If compaction lags, staged snapshots wait, so that applied
    /// entries need not.
    staged: WriteOptions,
    generations: Generations,
    heads: Heads,
    elsewhere: Elsewhere,
    tracking: Tracking,
    access_changes: AccessChanges,
    cache_scale: usize,
}

impl std::fmt::Debug for StateDb {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StateDb").field("path", &self.db.path()).finish_non_exhaustive()
    }
}

impl StateDb {
    /// Opens the state in the directory `path`, or creates it.
    ///
    /// # Errors
    /// The directory is in use, cannot be read, is corrupt, or has an unknown layout.
    pub fn open(path: &Path, options: &StateOptions) -> Result<Self, StoreError> {
        let db = DB::open(&options.database().map_err(error)?, path).map_err(error)?;
        db.set_options(&options::AFTER_OPENING).map_err(error)?;
        let generations = Generations::open(&db, &unlogged())?;
        Ok(Self::new(db, generations, options.cache_scale))
    }

    fn new(db: DB, generations: Generations, cache_scale: usize) -> Self {
        let mut staged = unlogged();
        staged.set_low_pri(true);
        Self {
            db: Database::new(db),
            unlogged: unlogged(),
            staged,
            generations,
            heads: Heads::new(),
            elsewhere: Elsewhere::new(),
            tracking: Tracking::default(),
            access_changes: AccessChanges::default(),
            cache_scale,
        }
    }

    /// Returns whether files of the state were found to be damaged. The node must then replace its
    /// state. Readers and writers report such errors to their callers as well.
    pub fn damage(&self) -> &Damage {
        self.db.damage()
    }

    /// Returns the rows of recently read conversations, members and writers. It never waits for the
    /// disk: a read of any other row fails.
    pub fn cached(&self) -> &impl StateRead {
        &self.heads
    }

    pub fn access_changes(&self) -> &AccessChanges {
        &self.access_changes
    }

    /// Returns a consistent view for several reads. It is cheap, but blocks compaction while it
    /// exists.
    pub fn snapshot(&self) -> StateSnapshot<'_> {
        self.generations.with(|table| StateSnapshot {
            db: &self.db,
            snapshot: self.db.snapshot(),
            table: table.clone(),
            elsewhere: &self.elsewhere,
            may_wait: true,
            caches_gets: true,
            caches_scans: true,
        })
    }

    /// Like [`StateDb::snapshot`], for a search. Its scans of events displace nothing from the
    /// cache, but the single rows that each of its requests reads stay there.
    pub fn snapshot_for_searches(&self) -> StateSnapshot<'_> {
        StateSnapshot { caches_scans: false, ..self.snapshot() }
    }

    /// Makes all previous writes durable. Blocks for milliseconds up to a second; other threads can
    /// write.
    ///
    /// # Errors
    /// The disk fails. Later writes cannot become durable, and the node must stop.
    pub fn flush(&self) -> Result<(), StoreError> {
        let mut options = FlushOptions::default();
        options.set_wait(true);
        self.db.flush_opt(&options).map_err(|source| self.db.error(source))
    }

    /// Returns [`StateOptions::cache_scale`].
    pub fn cache_scale(&self) -> usize {
        self.cache_scale
    }

    /// Returns the index of the last entry of `partition` whose effects are on disk, or 0. RocksDB
    /// also flushes by itself, so the index may be higher than at the last [`StateDb::flush`].
    pub fn durable_applied(&self, partition: PartitionId) -> Result<u64, StoreError> {
        Ok(self.partition_row(ReadTier::Persisted, partition)?.map_or(0, |row| row.applied))
    }

    /// Returns the index of the last applied entry of `partition`, durable or not, or 0.
    pub fn applied(&self, partition: PartitionId) -> Result<u64, StoreError> {
        Ok(self.partition_row(ReadTier::All, partition)?.map_or(0, |row| row.applied))
    }

    fn partition_row(&self, tier: ReadTier, partition: PartitionId) -> Result<Option<PartitionRow>, StoreError> {
        let mut options = ReadOptions::default();
        options.set_read_tier(tier);
        let row = self.generations.with(|table| {
            let key = table.physical(&partition_key(partition))?;
            self.db.get_pinned_opt(key, &options).map_err(|source| self.db.error(source))
        })?;
        row.map(|row| read::partition_row(&row).map_err(|error| StoreError::Corrupt(error.to_string()))).transpose()
    }

    /// Returns the size of the memtables: about as much as a restart would have to replay.
    pub fn unflushed_bytes(&self) -> Result<u64, StoreError> {
        Ok(self
            .db
            .property_int_value("rocksdb.cur-size-all-mem-tables")
            .map_err(|source| self.db.error(source))?
            .unwrap_or(0))
    }

    pub fn disk_bytes(&self) -> Result<u64, StoreError> {
        Ok(self
            .db
            .property_int_value("rocksdb.total-sst-files-size")
            .map_err(|source| self.db.error(source))?
            .unwrap_or(0))
    }
}

impl StateRead for StateDb {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        // `Generations::with` keeps the generation from being deleted during the read.
        let local = |table: &Table| get(&self.db, &table.physical(key)?, &ReadOptions::default());
        self.heads.get(key, || {
            let found = self.generations.with(|table| (!table.lacks(key)).then(|| local(table)));
            found.unwrap_or_else(|| self.thin().get(key))
        })
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        if from >= to {
            return Ok(());
        }
        let read = |visit: &mut dyn FnMut(&[u8], &[u8]) -> bool| {
            // An iterator has its own snapshot.
            let local =
                |table: &Table| scanned_rows(&self.db, ReadOptions::default(), table.range(from, to)?, descending);
            match self.generations.with(|table| (!table.lacks_some(from, to)).then(|| local(table))) {
                Some(rows) => scan(&self.db, rows?, descending, visit),
                None => self.thin().scan(from, to, descending, visit),
            }
        };
        if descending { read(visit) } else { self.heads.scan((from, to), visit, read) }
    }

    fn is_thin(&self, partition: PartitionId) -> bool {
        self.generations.with(|table| table.is_thin(partition))
    }
}

impl StateStore for StateDb {
    fn write(&self, batch: &WriteBatch) -> Result<(), StoreError> {
        let bytes = batch.bytes() + (1 + batch.ops.len()) * ROW_OVERHEAD;
        self.write_after(rocksdb::WriteBatch::with_capacity_bytes(bytes), batch)
    }
}

impl StateDb {
    /// Writes `ops` and then `batch`, all or nothing.
    fn write_after(&self, mut ops: rocksdb::WriteBatch, batch: &WriteBatch) -> Result<(), StoreError> {
        let table = self.generations.with(Table::clone);
        let mut physical = Vec::new();
        for op in &batch.ops {
            match op {
                Op::Put(key, value) => {
                    table.put_physical(key, &mut physical)?;
                    ops.put(&physical, value);
                }
                Op::Delete(key) => {
                    table.put_physical(key, &mut physical)?;
                    ops.delete(&physical);
                }
            }
        }
        let write = || self.db.write_opt(ops, &self.unlogged).map_err(|source| self.db.error(source));
        self.heads.write(batch, || self.tracking.write(batch, write))
    }
}

pub struct StateSnapshot<'a> {
    db: &'a Database,
    snapshot: rocksdb::Snapshot<'a>,
    table: Table,
    elsewhere: &'a Elsewhere,
    /// Whether a read of history may ask another node.
    may_wait: bool,
    caches_gets: bool,
    caches_scans: bool,
}

impl StateSnapshot<'_> {
    fn options(&self, fills_cache: bool) -> ReadOptions {
        let mut options = ReadOptions::default();
        options.set_snapshot(&self.snapshot);
        options.fill_cache(fills_cache);
        options
    }
}

impl StateRead for StateSnapshot<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if self.table.lacks(key) {
            return self.thin(|thin| thin.get(key));
        }
        get(self.db, &self.table.physical(key)?, &self.options(self.caches_gets))
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        if from >= to {
            return Ok(());
        }
        if self.table.lacks_some(from, to) {
            return self.thin(|thin| thin.scan(from, to, descending, visit));
        }
        let rows = scanned_rows(self.db, self.options(self.caches_scans), self.table.range(from, to)?, descending)?;
        scan(self.db, rows, descending, visit)
    }

    fn is_thin(&self, partition: PartitionId) -> bool {
        self.table.is_thin(partition)
    }
}

fn unlogged() -> WriteOptions {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options
}

fn get(db: &Database, key: &[u8], options: &ReadOptions) -> Result<Option<Bytes>, StoreError> {
    let value = db.get_pinned_opt(key, options).map_err(|source| db.error(source))?;
    Ok(value.map(|value| Bytes::copy_from_slice(&value)))
}

/// Returns an iterator over the rows between two physical keys.
fn rows(db: &DB, mut options: ReadOptions, (from, to): (Vec<u8>, Vec<u8>)) -> Result<DBRawIterator<'_>, StoreError> {
    // RocksDB's behaviour for an inverted range is undefined.
    if from >= to {
        return Err(StoreError::Failed("the range is inverted".to_owned()));
    }
    options.set_iterate_lower_bound(from);
    options.set_iterate_upper_bound(to);
    Ok(db.raw_iterator_opt(options))
}

/// Like [`rows`], for one pass. An ascending pass within one conversation uses the filters.
fn scanned_rows(
    db: &DB,
    mut options: ReadOptions,
    (from, to): (Vec<u8>, Vec<u8>),
    descending: bool,
) -> Result<DBRawIterator<'_>, StoreError> {
    let shares_prefix = from.get(..CONVERSATION_PREFIX).is_some_and(|prefix| to.starts_with(prefix));
    options.set_prefix_same_as_start(shares_prefix && !descending);
    rows(db, options, (from, to))
}

fn scan(
    db: &Database,
    mut rows: DBRawIterator<'_>,
    descending: bool,
    visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
) -> Result<(), StoreError> {
    if descending {
        rows.seek_to_last();
    } else {
        rows.seek_to_first();
    }
    let mut logical = Vec::new();
    while let Some((key, value)) = rows.item() {
        generation::put_logical(key, &mut logical)?;
        if !visit(&logical, value) {
            return Ok(());
        }
        if descending {
            rows.prev();
        } else {
            rows.next();
        }
    }
    rows.status().map_err(|source| db.error(source))
}
