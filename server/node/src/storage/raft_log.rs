//! Stores the Raft logs of all partitions in one `raft-engine`.
//!
//! The changes of all partitions share one write and one `fdatasync`. Key-value pairs in the same
//! engine hold the rest of the Raft state: hard state, members, and the start of the log. They are
//! in the same batch as the entries that they belong to, so a crash cannot separate them.
//!
//! A failed sync is never retried. After `EIO` the kernel may have dropped the pages, and a second
//! sync would succeed without them. The engine panics in this case. The panic becomes an error, and
//! the node ends.

mod files;

use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protobuf::Message as _;
use raft_engine::internals::LogQueue;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize, RecoveryMode};
use rove_core::raft::{ConfState, HardState, Kept, LogEntry, Persist, Recovered, Truncated, Truncation};
use rove_protocol::ids::{NodeId, PartitionId};

use self::files::LogFiles;
use crate::panics::panic_text;

/// The size of a log file. Files are purged as a whole, so small ones free disk space earlier.
const FILE_BYTES: u64 = 32 * 1024 * 1024;

/// Above this total size, old files are purged, and the few entries that they still hold are
/// rewritten. This also limits how much a restart must read.
const PURGE_BYTES: u64 = 256 * 1024 * 1024;

/// Larger batches are compressed (LZ4). Message bodies are mostly encrypted or small. A large batch
/// of small posts shrinks by half; for several pages, that is worth the microseconds.
const COMPRESS_BYTES: u64 = 16 * 1024;

/// Threads that read the log files at the start.
const RECOVERY_THREADS: usize = 4;

/// The most entries in one read: enough to fill a message with small ones.
const MAX_READ: u64 = 8_192;

/// The most attempts of a read.
const READ_TRIES: u32 = 3;

const HARD_STATE: &[u8] = b"hard-state";
const CONF_STATE: &[u8] = b"conf-state";
const CONF_INDEX: &[u8] = b"conf-index";
const TRUNCATED: &[u8] = b"truncated";
/// The last deleted entry. Those between it and `TRUNCATED` wait for other replicas.
const DELETED: &[u8] = b"deleted";
/// The start of the log after a snapshot. It is separate from `TRUNCATED`, because a truncation of
/// the old log may be written later and must not undo it. The higher of the two is valid.
const RESET: &[u8] = b"reset";

/// The engine's region for data of the node itself. Partitions have 16 bits, so they never use it.
const NODE_REGION: u64 = u64::MAX;
const IDENTITY: &[u8] = b"identity";
const CLOSED: &[u8] = b"closed";

/// The version of the directory's layout.
const LAYOUT: u8 = 1;

#[derive(Debug, thiserror::Error)]
pub enum RaftLogError {
    #[error(
        "raft log {path}: {message}; check the disk; if it is sound, the log is damaged: do not delete \
         single files; {}",
        super::REBUILD
    )]
    Open { path: PathBuf, message: String },
    /// The log contains data that cannot be decoded.
    #[error("raft log of partition {partition}: {what}: {message}; {}", super::REBUILD)]
    Read { partition: PartitionId, what: &'static str, message: String },
    /// A write failed. No later write may be acknowledged.
    #[error(
        "writing the raft log failed: {message}; free some space or replace the disk, then \
         restart: no acknowledged data is lost"
    )]
    Write { message: String },
    /// A newer program wrote the log.
    #[error("the raft log has layout {found}, this program knows {known}; use the newer program")]
    Layout { found: u8, known: u8 },
}

/// The owner of the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    pub node: NodeId,
    /// The number of conversation partitions, fixed when the directory was created.
    pub partitions: u16,
    /// The number of starts with this directory.
    pub incarnation: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    pub bytes: usize,
    /// The time of write and sync together, or `None` without a sync.
    pub synced: Option<Duration>,
}

struct Entries;

impl MessageExt for Entries {
    type Entry = LogEntry;

    fn index(entry: &LogEntry) -> u64 {
        entry.index
    }
}

/// One write: changes of any number of partitions. See [`RaftLog::write`].
#[derive(Default)]
pub struct LogWrite {
    batch: LogBatch,
    sync: bool,
}

impl LogWrite {
    /// Adds a replica's changes. The caller must keep the order of the tickets.
    pub fn persist(&mut self, partition: PartitionId, persist: &Persist) -> Result<(), RaftLogError> {
        let region = region(partition);
        if let Some(begins) = persist.reset {
            // Deletes all data of the region, also the key-value pairs. The rest of this batch
            // writes them again.
            self.batch.add_command(region, Command::Clean);
            self.begins(region, RESET, begins)?;
        }
        if let Some((conf_state, index)) = &persist.conf_state {
            self.batch
                .put_message(region, CONF_STATE.to_vec(), conf_state)
                .and_then(|()| self.batch.put(region, CONF_INDEX.to_vec(), index.to_be_bytes().to_vec()))
                .map_err(|error| write_error(&error))?;
        }
        // The engine deletes existing entries from the first index on.
        self.batch.add_entries::<Entries>(region, &persist.entries).map_err(|error| write_error(&error))?;
        if let Some(hard_state) = &persist.hard_state {
            self.batch.put_message(region, HARD_STATE.to_vec(), hard_state).map_err(|error| write_error(&error))?;
        }
        self.sync |= persist.must_sync;
        Ok(())
    }

    /// Adds a truncation.
    ///
    /// The engine keeps the entry at `delete_to`. If it kept none, it would forget where the
    /// log ends. A purge then removes the record of the truncation, and the next start finds still
    /// older entries that an earlier purge had copied. The engine rejects an append that does not
    /// follow them.
    ///
    /// The write is synced, because a purge deletes files at once. Otherwise, after a power
    /// failure, the log could begin before its first remaining entry.
    pub fn truncate(&mut self, partition: PartitionId, truncation: Truncation) -> Result<(), RaftLogError> {
        let region = region(partition);
        self.begins(region, TRUNCATED, truncation.begins)?;
        let deleted = truncation.delete_to.to_be_bytes().to_vec();
        self.batch.put(region, DELETED.to_vec(), deleted).map_err(|error| write_error(&error))?;
        self.batch.add_command(region, Command::Compact { index: truncation.delete_to });
        self.sync = true;
        Ok(())
    }

    fn begins(&mut self, region: u64, key: &[u8], truncated: Truncated) -> Result<(), RaftLogError> {
        let mut value = Vec::with_capacity(16);
        value.extend(truncated.index.to_be_bytes());
        value.extend(truncated.term.to_be_bytes());
        self.batch.put(region, key.to_vec(), value).map_err(|error| write_error(&error))
    }

    fn identity(&mut self, identity: Identity) -> Result<(), RaftLogError> {
        let mut value = vec![LAYOUT];
        value.extend(identity.node.0.to_be_bytes());
        value.extend(identity.partitions.to_be_bytes());
        value.extend(identity.incarnation.to_be_bytes());
        self.sync = true;
        self.batch.put(NODE_REGION, IDENTITY.to_vec(), value).map_err(|error| write_error(&error))
    }

    pub fn is_empty(&self) -> bool {
        self.batch.is_empty()
    }
}

/// The logs of all partitions. One thread writes; any thread may purge.
pub struct RaftLog {
    engine: Arc<Engine<LogFiles>>,
    /// Held during a write, and during a purge. Parts of a scrub must not overlap with them.
    writing: Mutex<()>,
    purging: Mutex<()>,
    path: PathBuf,
}

impl RaftLog {
    /// Opens the log in `path`, or creates it. The caller must hold the lock of the data directory.
    pub fn open(path: &Path) -> Result<Self, RaftLogError> {
        Self::open_with(path, FILE_BYTES, PURGE_BYTES)
    }

    fn open_with(path: &Path, file_bytes: u64, purge_bytes: u64) -> Result<Self, RaftLogError> {
        let open_error = |message: String| RaftLogError::Open { path: path.to_owned(), message };
        let dir = path.to_str().ok_or_else(|| open_error("the path is not UTF-8".to_owned()))?;
        let config = Config {
            dir: dir.to_owned(),
            // After a crash, the last write may be torn. It was never acknowledged. The recovery of
            // the replica compares synced data with the state and the hard state.
            recovery_mode: RecoveryMode::TolerateTailCorruption,
            recovery_threads: RECOVERY_THREADS,
            batch_compression_threshold: ReadableSize(COMPRESS_BYTES),
            target_file_size: ReadableSize(file_bytes),
            purge_threshold: ReadableSize(purge_bytes),
            // A file that waits for its next use would keep the texts of deleted messages.
            enable_log_recycle: false,
            ..Config::default()
        };
        let engine = Engine::open_with_file_system(config, Arc::new(LogFiles));
        let engine = engine.map_err(|error| open_error(error.to_string()))?;
        Ok(Self {
            engine: Arc::new(engine),
            writing: Mutex::default(),
            purging: Mutex::default(),
            path: path.to_owned(),
        })
    }

    /// Returns the owner of the log, or `None` if the log is new.
    pub fn identity(&self) -> Result<Option<Identity>, RaftLogError> {
        let Some(value) = self.engine.get(NODE_REGION, IDENTITY) else { return Ok(None) };
        let damaged = || RaftLogError::Open { path: self.path.clone(), message: "the identity is damaged".to_owned() };
        let found = *value.first().ok_or_else(damaged)?;
        if found != LAYOUT {
            return Err(RaftLogError::Layout { found, known: LAYOUT });
        }
        let node = NodeId(u64::from_be_bytes(field(&value, 1).ok_or_else(damaged)?));
        let partitions = u16::from_be_bytes(field(&value, 9).ok_or_else(damaged)?);
        let incarnation = u64::from_be_bytes(field(&value, 11).ok_or_else(damaged)?);
        Ok(Some(Identity { node, partitions, incarnation }))
    }

    pub fn set_identity(&self, identity: Identity) -> Result<(), RaftLogError> {
        let mut write = LogWrite::default();
        write.identity(identity)?;
        self.write(write).map(|_| ())
    }

    /// Loads the log of a partition for [`rove_core::raft::Replica::recover`]. `applied` comes from
    /// the state. The caller adds [`Recovered::installed`], the snapshot that the state was
    /// installed from.
    pub fn load(&self, partition: PartitionId, applied: u64) -> Result<Recovered, RaftLogError> {
        let region = region(partition);
        let error = |what, message: String| RaftLogError::Read { partition, what, message };
        let hard_state: HardState = self
            .engine
            .get_message(region, HARD_STATE)
            .map_err(|cause| error("hard state", cause.to_string()))?
            .unwrap_or_default();
        let conf_state: ConfState = self
            .engine
            .get_message(region, CONF_STATE)
            .map_err(|cause| error("members", cause.to_string()))?
            .unwrap_or_default();
        let conf_index = match self.engine.get(region, CONF_INDEX) {
            None => 0,
            Some(value) => value
                .as_slice()
                .try_into()
                .map(u64::from_be_bytes)
                .map_err(|_| error("index of the members", format!("{} bytes", value.len())))?,
        };
        let begins = |key| match self.engine.get(region, key) {
            None => Ok(Truncated::default()),
            Some(value) => match (value.len(), field(&value, 0), field(&value, 8)) {
                (16, Some(index), Some(term)) => {
                    Ok(Truncated { index: u64::from_be_bytes(index), term: u64::from_be_bytes(term) })
                }
                _ => Err(error("start of the log", format!("{} bytes", value.len()))),
            },
        };
        let truncated = begins(TRUNCATED)?;
        let reset = begins(RESET)?;
        let truncated = if reset.index > truncated.index { reset } else { truncated };
        let mut entries = Vec::new();
        if let (Some(first), Some(last)) = (self.engine.first_index(region), self.engine.last_index(region)) {
            if last < truncated.index {
                // Earlier versions deleted every entry (see `LogWrite::truncate`). Entries that
                // have reappeared must be deleted before an append.
                let mut write = LogWrite::default();
                write.batch.add_command(region, Command::Compact { index: last + 1 });
                self.write(write)?;
            }
            // The last truncated entry is kept, and a purge may have kept more.
            let begin = first.max(truncated.index + 1);
            if begin <= last {
                self.engine
                    .fetch_entries_to::<Entries>(region, begin, last + 1, None, &mut entries)
                    .map_err(|cause| error("entries", cause.to_string()))?;
            }
        }
        let kept = self.kept(region, reset, truncated);
        Ok(Recovered { hard_state, conf_state, conf_index, truncated, kept, entries, applied, installed: None })
    }

    /// Describes the entries up to `truncated` that wait for other replicas. If they cannot be
    /// read, these replicas get a snapshot.
    fn kept(&self, region: u64, reset: Truncated, truncated: Truncated) -> Option<Kept> {
        let deleted = u64::from_be_bytes(field(&self.engine.get(region, DELETED)?, 0)?);
        Kept::survey(deleted.max(reset.index), truncated, |index| {
            if index == reset.index {
                return Some(LogEntry { index, term: reset.term, ..LogEntry::default() });
            }
            self.engine.get_entry::<Entries>(region, index).ok()?
        })
    }

    /// Returns some of these entries: the first one, and as many others as fit into `max_bytes`.
    /// Any thread may read.
    pub fn read(
        &self,
        partition: PartitionId,
        entries: &RangeInclusive<u64>,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, RaftLogError> {
        let first = *entries.start();
        let end = *entries.end() + 1;
        // The engine reserves memory for the whole range.
        let end = end.min(first + MAX_READ);
        let mut tries = READ_TRIES;
        loop {
            let mut found = Vec::new();
            let read =
                self.engine.fetch_entries_to::<Entries>(region(partition), first, end, Some(max_bytes), &mut found);
            tries -= 1;
            match read {
                Ok(_) => return Ok(found),
                Err(error) if tries == 0 => {
                    return Err(RaftLogError::Read { partition, what: "entries", message: error.to_string() });
                }
                // A purge has moved the entries to another file.
                Err(_) => {}
            }
        }
    }

    /// Writes all changes, and syncs them if any of them requires it. After an error the log must
    /// not be used again.
    pub fn write(&self, mut write: LogWrite) -> Result<Written, RaftLogError> {
        let _writing = self.writing.lock();
        let begun = Instant::now();
        let bytes = self.change(|engine| engine.write(&mut write.batch, write.sync))?;
        Ok(Written { bytes, synced: write.sync.then(|| begun.elapsed()) })
    }

    /// Syncs earlier writes that were not synced. The engine's own `sync` does nothing, because it
    /// skips its empty batch.
    pub fn sync(&self) -> Result<(), RaftLogError> {
        let mut write = LogWrite { sync: true, ..LogWrite::default() };
        write.batch.put(NODE_REGION, CLOSED.to_vec(), vec![LAYOUT]).map_err(|error| write_error(&error))?;
        self.write(write).map(|_| ())
    }

    /// Deletes files without live data. May run in parallel with writes. First rewrites the few
    /// live entries of old files, which takes most of the time.
    pub fn purge(&self) -> Result<(), RaftLogError> {
        let _purging = self.purging.lock();
        self.change(Engine::purge_expired_files).map(drop)
    }

    /// Replaces all files by new ones without the truncated entries. Writes wait only while files
    /// are switched or deleted, and not while entries are copied.
    pub fn scrub(&self) -> Result<(), RaftLogError> {
        // The engine's numbers for the steps after which a rewrite can end.
        const SWITCH_FILE: Option<u64> = Some(1);
        const COPY_ENTRIES: Option<u64> = Some(2);
        let _purging = self.purging.lock();
        self.change(|engine| {
            let files = engine.purge_manager();
            let writing = self.writing.lock();
            let (_, last) = engine.file_span(LogQueue::Append);
            files.must_rewrite_append_queue(None, SWITCH_FILE);
            drop(writing);
            files.must_rewrite_rewrite_queue();
            files.must_rewrite_append_queue(Some(last), COPY_ENTRIES);
            // The engine would take the file of an unfinished write for unused.
            let _writing = self.writing.lock();
            files.must_rewrite_append_queue(Some(last), None);
            Ok(())
        })
    }

    /// Runs a change that can fail. After a failed sync the engine panics. Its drop would sync and
    /// panic again, so after any failure it is never dropped.
    fn change<T>(&self, work: impl FnOnce(&Engine<LogFiles>) -> raft_engine::Result<T>) -> Result<T, RaftLogError> {
        // A panic may leave the engine inconsistent, but the caller stops using it.
        let done = catch_unwind(AssertUnwindSafe(|| work(&self.engine)));
        let message = match done {
            Ok(Ok(done)) => return Ok(done),
            Ok(Err(error)) => error.to_string(),
            Err(panic) => panic_text(panic.as_ref()),
        };
        std::mem::forget(Arc::clone(&self.engine));
        Err(RaftLogError::Write { message })
    }

    pub fn used_bytes(&self) -> u64 {
        self.engine.get_used_size() as u64
    }
}

fn region(partition: PartitionId) -> u64 {
    // The offset keeps 0 unused: a number that is never a default value is easier to find in a
    // dump.
    u64::from(partition.0) + 1
}

fn field<const N: usize>(value: &[u8], at: usize) -> Option<[u8; N]> {
    value.get(at..at + N)?.try_into().ok()
}

fn write_error(error: &raft_engine::Error) -> RaftLogError {
    RaftLogError::Write { message: error.to_string() }
}

/// Returns the approximate size of `persist` in the log, to limit the size of a write.
pub fn persist_bytes(persist: &Persist) -> usize {
    persist.entries.iter().map(|entry| entry.compute_size() as usize).sum::<usize>() + 64
}

#[cfg(test)]
mod tests;
