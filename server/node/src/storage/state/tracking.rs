//! Tracks the written keys for backups, so that these read only what has changed.
//!
//! The tracking of a partition begins with its first backup, and is only in memory. No write can
//! escape it:
//!
//! 1. Each batch is recorded and written under a lock that a backup's snapshot excludes. So a key
//!    is in the record of the first snapshot that has its change.
//! 2. RocksDB numbers all its changes. If it has made more than were recorded, for example for a
//!    snapshot from a peer or a deleted range, all chunk maps are dropped.
//! 3. A chunk map belongs to one generation. A thin replica has none: its history changes on other
//!    nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use rove_core::backup::{Basis, ChunkMap, Cut, Emit, Previous, Written, cut_partition};
use rove_core::conversation::ReadError;
use rove_core::store::{Op, WriteBatch};
use rove_protocol::ids::PartitionId;

use super::{StateDb, StateSnapshot};

#[derive(Default)]
pub(super) struct Tracking {
    /// Writers share this lock, and a snapshot for a backup takes it alone.
    moment: RwLock<()>,
    recent: Mutex<Recent>,
    /// Writers never take this lock, so it may be held for long.
    known: Mutex<Known>,
}

/// The writes since the last snapshots.
#[derive(Default)]
struct Recent {
    /// The changes of all partitions since the last snapshot of any.
    ops: u64,
    /// By the number of the partition. `None` if it is not tracked.
    written: Vec<Option<Written>>,
}

#[derive(Default)]
struct Known {
    /// RocksDB's number of the last change before the last snapshot.
    sequence: u64,
    snapshots: u64,
    partitions: BTreeMap<PartitionId, Tracked>,
}

struct Tracked {
    /// The number of the partition's last snapshot. Only that one may use or replace the map.
    snapshot: u64,
    generation: u32,
    map: Option<Arc<ChunkMap>>,
    /// The keys that were written between the moment of the map and that snapshot.
    written: Written,
}

fn nothing(partition: PartitionId) -> Written {
    Written::new(partition, rand::random())
}

impl Tracking {
    /// Records a batch, and stores it with `write`.
    pub(super) fn write<T>(&self, batch: &WriteBatch, write: impl FnOnce() -> T) -> T {
        let _moment = self.moment.read();
        self.recent.lock().add(batch);
        write()
    }
}

impl Recent {
    fn add(&mut self, batch: &WriteBatch) {
        self.ops += batch.ops.len() as u64;
        if self.written.is_empty() {
            return;
        }
        for Op::Put(key, _) | Op::Delete(key) in &batch.ops {
            if let Some(partition) = key.first_chunk()
                && let Some(Some(written)) = self.written.get_mut(usize::from(u16::from_be_bytes(*partition)))
            {
                written.add(key);
            }
        }
    }

    /// Returns the record of a partition, and begins a new one.
    fn take(&mut self, partition: PartitionId) -> Option<Written> {
        let at = usize::from(partition.0);
        self.written.resize_with(self.written.len().max(at + 1), || None);
        self.written[at].replace(nothing(partition))
    }
}

/// The state at one moment, for a backup.
pub struct BackupSnapshot<'a> {
    rows: StateSnapshot<'a>,
    tracking: &'a Tracking,
    number: u64,
}

impl StateDb {
    /// Returns a view from which `partitions` are cut, and tracks them from now on. Its reads
    /// displace nothing from the cache. It may be dropped without a cut.
    pub fn snapshot_for_backup(&self, partitions: &[PartitionId]) -> BackupSnapshot<'_> {
        let tracking = &self.tracking;
        let mut known = tracking.known.lock();
        let moment = tracking.moment.write();
        let mut recent = tracking.recent.lock();
        // A change that the lock does not exclude may be on either side of the snapshot.
        let before = self.db.latest_sequence_number();
        let rows = StateSnapshot { caches_gets: false, caches_scans: false, ..self.snapshot() };
        let changes = self.db.latest_sequence_number().wrapping_sub(std::mem::replace(&mut known.sequence, before));
        let is_complete = changes == std::mem::take(&mut recent.ops);
        let records: Vec<_> = partitions.iter().map(|partition| (*partition, recent.take(*partition))).collect();
        drop((moment, recent));

        known.partitions.retain(|_, _| is_complete);
        known.snapshots += 1;
        let snapshot = known.snapshots;
        for (partition, record) in records {
            let generation = rows.table.of(partition.0);
            let tracked = match (known.partitions.remove(&partition), record) {
                (Some(mut tracked), Some(record)) if tracked.generation == generation => {
                    tracked.written.merge(record);
                    Tracked { snapshot, ..tracked }
                }
                _ => Tracked { snapshot, generation, map: None, written: nothing(partition) },
            };
            if !rows.table.is_thin(partition) {
                known.partitions.insert(partition, tracked);
            }
        }
        BackupSnapshot { rows, tracking, number: snapshot }
    }
}

impl BackupSnapshot<'_> {
    pub fn rows(&self) -> &StateSnapshot<'_> {
        &self.rows
    }

    /// Cuts a partition with [`cut_partition`], and remembers its chunks for the next cut. The
    /// backup may still fail: a cut keeps only the chunks that `previous` names.
    pub fn cut(
        &self,
        partition: PartitionId,
        previous: &Previous,
        now_ms: u64,
        emit: Emit<'_>,
    ) -> Result<Option<Cut>, ReadError> {
        let basis = self.with_tracked(partition, |tracked| Basis::new(tracked.map.clone()?, &tracked.written));
        let cut = cut_partition((&self.rows, partition), (previous, basis.flatten().as_ref()), now_ms, emit)?;
        Ok(cut.map(|(cut, map)| {
            self.with_tracked(partition, |tracked| {
                (tracked.map, tracked.written) = (map.map(Arc::new), nothing(partition));
            });
            cut
        }))
    }

    fn with_tracked<T>(&self, partition: PartitionId, work: impl FnOnce(&mut Tracked) -> T) -> Option<T> {
        let mut known = self.tracking.known.lock();
        known.partitions.get_mut(&partition).filter(|tracked| tracked.snapshot == self.number).map(work)
    }
}
