//! The history of [thin replicas](rove_core::thin): its deletion, and reads from other nodes.
//!
//! The table of generations records which partitions are thin, and a read holds its lock. A
//! partition counts as thin before its rows are deleted, and until they are all there again. So no
//! reader takes a missing row for one that does not exist.

use std::sync::OnceLock;

use bytes::Bytes;
use parking_lot::Mutex;
use rocksdb::Range;
use rove_core::conversation::{ReadError, history};
use rove_core::store::{StateRead, StoreError, WriteBatch};
use rove_core::thin::{Answer, History, Holding, Question, Recent, ThinRead, holding};
use rove_protocol::ids::PartitionId;

use super::generation::Table;
use super::{StateDb, StateSnapshot};

/// Limit of the newest events in memory: about 150,000 messages, which is a minute of ten million
/// accounts. Deliveries, inboxes and push notifications read a message within seconds.
const RECENT_BYTES: usize = 64 << 20;

/// Gets the answer of a whole replica on another node. Blocks.
pub type Remote = Box<dyn Fn(&Question) -> Result<Answer, StoreError> + Send + Sync>;

pub(super) struct Elsewhere {
    recent: Mutex<Recent>,
    remote: OnceLock<Remote>,
}

impl Elsewhere {
    pub(super) fn new() -> Self {
        Self { recent: Mutex::new(Recent::new(RECENT_BYTES)), remote: OnceLock::new() }
    }

    pub(super) fn forget(&self, partition: PartitionId) {
        self.recent.lock().forget(partition);
    }
}

impl History for Elsewhere {
    fn recent(&self, key: &[u8]) -> Option<Bytes> {
        self.recent.lock().get(key)
    }

    fn ask(&self, question: &Question) -> Result<Answer, StoreError> {
        let partition = question.partition;
        let stopped = || StoreError::Unavailable(format!("only other nodes have that of partition {partition}"));
        self.remote.get().ok_or_else(stopped)?(question)
    }
}

/// The history that is in memory.
struct Nearby<'a>(&'a Elsewhere);

impl History for Nearby<'_> {
    fn recent(&self, key: &[u8]) -> Option<Bytes> {
        self.0.recent(key)
    }

    fn ask(&self, _: &Question) -> Result<Answer, StoreError> {
        Err(StoreError::Unavailable("this read must not wait for another node".to_owned()))
    }
}

impl StateSnapshot<'_> {
    /// Returns a snapshot whose reads fail with [`StoreError::Unavailable`] instead of asking
    /// another node.
    #[must_use]
    pub fn without_waiting(self) -> Self {
        Self { may_wait: false, ..self }
    }

    /// Returns whether this view has all history of a partition, also in a state that was opened
    /// only to be read.
    pub fn is_whole(&self, partition: PartitionId) -> Result<bool, ReadError> {
        Ok(!self.table.is_thin(partition) && holding(self, partition)? == Holding::Whole)
    }

    pub(super) fn thin<T>(&self, read: impl FnOnce(&dyn StateRead) -> T) -> T {
        let nearby = Nearby(self.elsewhere);
        read(&ThinRead { local: self, history: if self.may_wait { self.elsewhere } else { &nearby } })
    }
}

impl StateDb {
    /// Sets the way to other nodes, once. Without it, the history of a thin replica is an error.
    pub fn set_remote(&self, remote: Remote) {
        _ = self.elsewhere.remote.set(remote);
    }

    pub fn history(&self) -> &dyn History {
        &self.elsewhere
    }

    pub(super) fn thin(&self) -> ThinRead<'_, Self> {
        ThinRead { local: self, history: &self.elsewhere }
    }

    /// Returns whether any partition lacks its history.
    pub fn has_thin(&self) -> bool {
        self.generations.with(Table::has_thin)
    }

    /// Writes [`Change::events`](rove_core::thin::Change::events).
    pub fn remember(&self, events: &WriteBatch) {
        if !events.is_empty() {
            self.elsewhere.recent.lock().write(events);
        }
    }

    /// Deletes the history of a partition, in one write with the batch that has its mark.
    /// [`StateDb::reclaim`] frees the disk space.
    pub fn drop_history(&self, partition: PartitionId, mark: &WriteBatch) -> Result<(), StoreError> {
        self.generations.set_thin(partition, true);
        let mut ops = rocksdb::WriteBatch::default();
        let table = self.generations.with(Table::clone);
        for (from, to) in history::ranges(partition) {
            let (from, to) = table.range(&from, &to)?;
            ops.delete_range(from, to);
        }
        self.write_after(ops, mark)
    }

    /// Makes a filled history durable, and lets readers use it.
    pub fn use_history(&self, partition: PartitionId) -> Result<(), StoreError> {
        self.flush()?;
        self.generations.set_thin(partition, false);
        self.elsewhere.forget(partition);
        Ok(())
    }

    /// Frees the disk space of a dropped history. Takes long, but does not block other work.
    pub(super) fn reclaim_history(&self, partition: PartitionId) {
        if self.is_thin(partition) {
            for (from, to) in self.history_on_disk(partition) {
                self.db.compact_range(Some(from), Some(to));
            }
        }
    }

    /// Returns an estimate of the disk space that the flushed history of a partition takes.
    pub fn history_bytes(&self, partition: PartitionId) -> u64 {
        let ranges = self.history_on_disk(partition);
        let ranges: Vec<_> = ranges.iter().map(|(from, to)| Range::new(from, to)).collect();
        self.db.get_approximate_sizes(&ranges).into_iter().sum()
    }

    fn history_on_disk(&self, partition: PartitionId) -> Vec<(Vec<u8>, Vec<u8>)> {
        let table = self.generations.with(Table::clone);
        history::ranges(partition).iter().filter_map(|(from, to)| table.range(from, to).ok()).collect()
    }
}
