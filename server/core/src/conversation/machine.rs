//! The state machine of one partition.

mod dispatch;
mod restored;

use rove_protocol::ids::PartitionId;

use self::dispatch::Applier;
use super::encryption::RosterNumbers;
use super::posts::Writers;
use super::rows::Row as _;
use super::state::{ChangeHash, SharedRows, Transaction};
use super::{ApplyError, PartitionRow, keys, read};
use crate::apply_version::{self, ApplyVersions};
use crate::command::{BatchRef, ConversationCommand, Effect};
use crate::store::{StateRead, WriteBatch};

/// Applies the log of one partition.
///
/// For each round of its writer (see [`node`](crate::node)):
///
/// 1. Apply entries in order with [`PartitionMachine::apply`].
/// 2. Write the batch from [`PartitionMachine::take_batch`]. This must happen before the next entry
///    is applied, because the machine does not keep all rows of the batch.
/// 3. Publish the effects.
///
/// After an error the machine rejects further entries and returns empty batches, so that a partly
/// applied entry is never written.
#[derive(Debug)]
pub struct PartitionMachine {
    versions: ApplyVersions,
    row: PartitionRow,
    changed: bool,
    failed: bool,
    rows: SharedRows,
    writers: Writers,
    rosters: RosterNumbers,
}

impl PartitionMachine {
    /// Loads the machine of `partition` from `store`. With an empty store, it starts at entry 0.
    ///
    /// # Errors
    /// [`ApplyError::ApplyVersion`] if this binary does not support the apply version of the state.
    pub fn load(store: &impl StateRead, partition: PartitionId) -> Result<Self, ApplyError> {
        Self::load_with(store, partition, ApplyVersions::THIS)
    }

    /// Like [`PartitionMachine::load`], for a binary that supports `versions`.
    pub fn load_with(
        store: &impl StateRead,
        partition: PartitionId,
        versions: ApplyVersions,
    ) -> Result<Self, ApplyError> {
        let row = read::partition(store, partition)?
            .unwrap_or_else(|| PartitionRow { apply_version: apply_version::FIRST, ..PartitionRow::default() });
        versions.check(row.apply_version)?;
        Ok(Self {
            versions,
            row,
            changed: false,
            failed: false,
            rows: SharedRows::new(partition),
            writers: Writers::default(),
            rosters: RosterNumbers::default(),
        })
    }

    /// Lets the caches keep `scale` times as many rows. Each step takes about 16 MB if they are
    /// full. The results of entries do not depend on it.
    pub fn set_cache_scale(&mut self, scale: usize) {
        self.rows.set_scale(scale);
        self.writers.set_scale(scale);
    }

    /// Returns the index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.row.applied
    }

    /// Returns the apply version in force (decision "Closed apply").
    pub fn apply_version(&self) -> u16 {
        self.row.apply_version
    }

    /// Returns the chained hash of all changes up to [`PartitionMachine::applied`]. It is equal on
    /// all replicas at the same index.
    pub fn state_hash(&self) -> u64 {
        self.row.state_hash
    }

    /// Returns the number of rows in the next batch. Callers use it to limit a round.
    pub fn pending_rows(&self) -> usize {
        self.rows.dirty() + self.writers.dirty()
    }

    /// Applies the committed entry at `index`, and appends its effects to `effects`.
    ///
    /// Entries must come in order and without gaps. An entry that is already applied is skipped:
    /// after a restart, the log is replayed from an earlier index. Empty data only advances the
    /// index. The first entry of a new leader and changes of the Raft group have empty data here.
    ///
    /// # Errors
    /// The replica must stop. `effects` contains nothing of the failed entry.
    pub fn apply(
        &mut self,
        store: &impl StateRead,
        index: u64,
        data: &[u8],
        effects: &mut Vec<Effect>,
    ) -> Result<(), ApplyError> {
        if self.failed {
            return Err(ApplyError::Failed);
        }
        if index <= self.row.applied {
            return Ok(());
        }
        let before = effects.len();
        let result = self.apply_next(store, index, data, effects);
        if result.is_err() {
            self.failed = true;
            effects.truncate(before);
        }
        result
    }

    fn apply_next(
        &mut self,
        store: &impl StateRead,
        index: u64,
        data: &[u8],
        effects: &mut Vec<Effect>,
    ) -> Result<(), ApplyError> {
        let expected = self.row.applied + 1;
        if index != expected {
            return Err(ApplyError::Hole { expected, got: index });
        }
        let mut hash = ChangeHash::new(self.row.state_hash, index);
        if !data.is_empty() {
            let unreadable = |error| ApplyError::Entry { index, error };
            let batch = BatchRef::decode(data).map_err(unreadable)?;
            let mut tx = Transaction::begin(store, &mut self.rows, &mut self.row, &mut hash, effects, batch.time_ms);
            let mut applier = Applier::new(&mut tx, &mut self.writers, &mut self.rosters, self.versions);
            for envelope in batch.commands {
                let command = ConversationCommand::decode(envelope.command).map_err(unreadable)?;
                applier.command(envelope.origin, command)?;
            }
        }
        self.row.state_hash = hash.finish();
        self.row.applied = index;
        self.changed = true;
        Ok(())
    }

    /// Returns all changes since the last call as one batch. It contains each changed row once, and
    /// the applied index, the state hash and the last message id.
    pub fn take_batch(&mut self) -> WriteBatch {
        let mut batch = WriteBatch::default();
        if self.failed || !std::mem::take(&mut self.changed) {
            return batch;
        }
        let partition = self.rows.partition();
        let apply = self.row.apply_version;
        self.rows.take(apply, &mut batch);
        self.writers.take(partition, apply, &mut batch);
        batch.put(keys::partition(partition), self.row.encode(apply));
        batch
    }
}
