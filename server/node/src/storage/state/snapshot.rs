//! Sends and receives the state of a partition.
//!
//! 1. The sender captures the state at one moment and reads it in chunks.
//! 2. The receiver stages the chunks under a new generation, next to the present state.
//! 3. One flushed batch makes the new generation current.
//!
//! A chunk is a sequence of whole rows. Each row is `length of the key (4) | length of the value
//! (4) | key | value`. The key does not contain the partition and the generation.

use bytes::Bytes;
use rocksdb::{DBRawIterator, ReadOptions};
use rove_core::conversation::{history, partition_key, read};
use rove_core::raft::Install;
use rove_core::store::StoreError;
use rove_core::thin::thin_mark;
use rove_protocol::ids::PartitionId;

use super::database::Database;
use super::generation::{PREFIX, decode_row, encode_row, end_of, prefix, row_key};
use super::{StateDb, rows};

/// The state of a partition at one moment. Blocks compaction while it exists.
pub struct Capture<'a> {
    db: &'a Database,
    rows: DBRawIterator<'a>,
    applied: u64,
    /// The number of the chunk at the present position of `rows`.
    next: u64,
    /// The ranges on disk that are left out, and the row that begins the first chunk instead.
    skipped: Vec<(Vec<u8>, Vec<u8>)>,
    mark: Vec<u8>,
}

impl Capture<'_> {
    /// Leaves out the history, for a thin replica.
    #[must_use]
    pub fn thin(mut self, partition: PartitionId) -> Self {
        let generation = self.rows.key().and_then(|key| key.get(..PREFIX)).unwrap_or_default();
        let on_disk = |key: &[u8]| [generation, &key[2..]].concat();
        self.skipped = history::ranges(partition).iter().map(|(from, to)| (on_disk(from), on_disk(to))).collect();
        let (key, value) = thin_mark(partition);
        put_row(&mut self.mark, &key[2..], &value);
        self
    }

    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns chunk `number`, counted from 0, or `None` after the last. A chunk has at most
    /// `limit` bytes and is the same in each call.
    ///
    /// # Errors
    /// The state cannot be read, or a single row is larger than a chunk.
    pub fn chunk(&mut self, number: u64, limit: usize) -> Result<Option<Bytes>, StoreError> {
        if number < self.next {
            self.rows.seek_to_first();
            self.next = 0;
        }
        loop {
            let chunk = self.next_chunk(limit)?;
            self.next += 1;
            if self.next > number {
                return Ok((!chunk.is_empty()).then(|| chunk.into()));
            }
        }
    }

    fn next_chunk(&mut self, limit: usize) -> Result<Vec<u8>, StoreError> {
        let mut chunk = if self.next == 0 { self.mark.clone() } else { Vec::new() };
        while let Some((key, value)) = self.rows.item() {
            if let Some((_, end)) = self.skipped.iter().find(|(from, to)| (&from[..]..&to[..]).contains(&key)) {
                self.rows.seek(end);
                continue;
            }
            let key = key.get(PREFIX..).unwrap_or_default();
            let size = 8 + key.len() + value.len();
            if size > limit {
                return Err(StoreError::Failed(format!("a row of {size} bytes is larger than a chunk")));
            }
            if chunk.len() + size > limit {
                break;
            }
            put_row(&mut chunk, key, value);
            self.rows.next();
        }
        self.rows.status().map_err(|source| self.db.error(source))?;
        Ok(chunk)
    }
}

/// A generation into which a snapshot is being written, invisible to readers.
///
/// If it is not installed, call [`StateDb::discard`]. After a crash, the next start deletes it.
#[derive(Debug, PartialEq, Eq)]
pub struct Staging {
    partition: PartitionId,
    generation: u32,
}

impl Staging {
    pub fn partition(&self) -> PartitionId {
        self.partition
    }
}

impl StateDb {
    /// Captures the present state of a partition, to send it to a peer.
    pub fn capture(&self, partition: PartitionId) -> Result<Capture<'_>, StoreError> {
        let mut options = ReadOptions::default();
        // Most of these rows are rarely read, so they should not displace others from the cache.
        options.fill_cache(false);
        let mut rows = self.generations.with(|table| {
            let generation = table.of(partition.0);
            rows(&self.db, options, (prefix(partition.0, generation).to_vec(), end_of(partition.0, generation)))
        })?;
        let key = partition_key(partition);
        rows.seek_to_first();
        // The partition row has the lowest key.
        let row = rows.item().filter(|(physical, _)| physical.get(PREFIX..) == key.get(2..)).map(|(_, row)| row);
        let applied =
            row.map(read::partition_row).transpose().map_err(|error| StoreError::Corrupt(error.to_string()))?;
        rows.status().map_err(|source| self.db.error(source))?;
        let applied = applied.map_or(0, |row| row.applied);
        Ok(Capture { db: &self.db, rows, applied, next: 0, skipped: Vec::new(), mark: Vec::new() })
    }

    /// Allocates a new generation for a snapshot.
    pub fn stage(&self, partition: PartitionId) -> Result<Staging, StoreError> {
        Ok(Staging { partition, generation: self.generations.allocate(partition)? })
    }

    /// Writes the rows of a chunk. They are durable only after [`StateDb::install`].
    ///
    /// # Errors
    /// The write fails, or the chunk is malformed. Nothing of the chunk is written then.
    pub fn stage_chunk(&self, staging: &Staging, chunk: &[u8]) -> Result<(), StoreError> {
        self.stage_rows(staging, chunk, |_| true)
    }

    /// Like [`StateDb::stage_chunk`], for a thin replica: with the mark, and without the history.
    pub fn stage_shared(&self, staging: &Staging, chunk: &[u8]) -> Result<(), StoreError> {
        let (key, value) = thin_mark(staging.partition);
        let mut mark = Vec::new();
        put_row(&mut mark, &key[2..], &value);
        self.stage_chunk(staging, &mark)?;
        self.stage_rows(staging, chunk, |key| !history::is_history(&[0, 0, key[0]]))
    }

    fn stage_rows(&self, staging: &Staging, mut chunk: &[u8], keeps: impl Fn(&[u8]) -> bool) -> Result<(), StoreError> {
        let mut batch = rocksdb::WriteBatch::default();
        let mut physical = prefix(staging.partition.0, staging.generation).to_vec();
        while !chunk.is_empty() {
            let (key, value, rest) =
                split_row(chunk).ok_or_else(|| StoreError::Corrupt("a chunk of a snapshot is malformed".to_owned()))?;
            if keeps(key) {
                physical.truncate(PREFIX);
                physical.extend_from_slice(key);
                batch.put(&physical, value);
            }
            chunk = rest;
        }
        self.db.write_opt(batch, &self.staged).map_err(|source| self.db.error(source))
    }

    pub fn discard(&self, staging: &Staging) -> Result<(), StoreError> {
        self.delete(staging.partition, staging.generation)
    }

    /// Returns the index of the last entry that a staged state has applied, or 0 if it has no
    /// partition row.
    pub fn staged_applied(&self, staging: &Staging) -> Result<u64, StoreError> {
        let row = self.staged_row(staging, &partition_key(staging.partition))?;
        let row = row.map(|row| read::partition_row(&row)).transpose();
        Ok(row.map_err(|error| StoreError::Corrupt(error.to_string()))?.map_or(0, |row| row.applied))
    }

    /// Returns whether a staged state lacks the history.
    pub fn is_staged_thin(&self, staging: &Staging) -> Result<bool, StoreError> {
        Ok(self.staged_row(staging, &history::mark(staging.partition))?.is_some())
    }

    fn staged_row(&self, staging: &Staging, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let key = [&prefix(staging.partition.0, staging.generation), key.get(2..).unwrap_or_default()].concat();
        self.db.get(key).map_err(|source| self.db.error(source))
    }

    /// Makes a staged state the current one, durably, and deletes the old one. The caller must be
    /// the partition's only writer.
    ///
    /// A crash leaves either the old or the new state, complete. [`StateDb::installed`] tells
    /// which.
    ///
    /// # Errors
    /// A write fails. It is then unknown which state is current, and the node must stop.
    pub fn install(&self, staging: &Staging, install: &Install) -> Result<(), StoreError> {
        let is_thin = self.is_staged_thin(staging)?;
        self.write_installed(staging, install)?;
        self.elsewhere.forget(staging.partition);
        let before = self.heads.replace(|| self.generations.flip(staging.partition, staging.generation, is_thin));
        self.access_changes.of_everything();
        self.delete(staging.partition, before)
    }

    /// Writes and flushes the batch that makes the generation current. Readers must not see the
    /// generation before this.
    pub(super) fn write_installed(&self, staging: &Staging, install: &Install) -> Result<(), StoreError> {
        let mut batch = rocksdb::WriteBatch::default();
        batch.put(row_key(staging.partition), encode_row(staging.generation, install)?);
        self.db.write_opt(batch, &self.unlogged).map_err(|source| self.db.error(source))?;
        self.flush()
    }

    /// Returns the snapshot that the state of `partition` came from, or `None` if there was none.
    pub fn installed(&self, partition: PartitionId) -> Result<Option<Install>, StoreError> {
        let row = self.db.get_pinned(row_key(partition)).map_err(|source| self.db.error(source))?;
        let install = row.map(|row| decode_row(&row).map(|(_, install)| install)).transpose()?;
        // A salvaged state has a generation even if it did not come from a snapshot.
        Ok(install.filter(|install| install.index > 0))
    }

    /// Frees the disk space of deleted generations and of a dropped history. Takes long, but does
    /// not block other work.
    pub fn reclaim(&self, partition: PartitionId) {
        let current = self.generations.with(|table| table.of(partition.0));
        self.db.compact_range(Some(prefix(partition.0, 0)), Some(prefix(partition.0, current)));
        self.reclaim_history(partition);
    }

    fn delete(&self, partition: PartitionId, generation: u32) -> Result<(), StoreError> {
        let mut batch = rocksdb::WriteBatch::default();
        batch.delete_range(prefix(partition.0, generation).to_vec(), end_of(partition.0, generation));
        self.db.write_opt(batch, &self.unlogged).map_err(|source| self.db.error(source))
    }
}

fn put_row(chunk: &mut Vec<u8>, key: &[u8], value: &[u8]) {
    for part in [key, value] {
        // Cannot fail: the parts are smaller than a chunk.
        chunk.extend(u32::try_from(part.len()).unwrap_or(u32::MAX).to_be_bytes());
    }
    chunk.extend_from_slice(key);
    chunk.extend_from_slice(value);
}

/// Splits a chunk into the key and the value of its first row, and the rest. A row always has a
/// key.
pub(super) fn split_row(chunk: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let (key, rest) = chunk.split_first_chunk()?;
    let (value, rest) = rest.split_first_chunk()?;
    let (key, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*key)).ok()?)?;
    let (value, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*value)).ok()?)?;
    (!key.is_empty()).then_some((key, value, rest))
}
