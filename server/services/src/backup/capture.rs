//! The partitions that one node contributes to a backup, at one moment.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rove_core::backup::{Cut, Emit, Previous, Unapplied, cut_partition};
use rove_core::conversation::read;
use rove_core::media::Scope;
use rove_protocol::ids::{ConversationId, FileHash, PartitionId};
use rove_server_node::storage::state::{BackupSnapshot, StateSnapshot};
use rove_server_node::storage::stores::Stores;

use super::BackupError;
use super::key::ObjectId;
use super::manifest::Listed;

/// Rows of files in one read.
const PAGE: usize = 1_024;

/// The last file of the page before.
pub(super) type After = Option<(ConversationId, FileHash)>;

pub(super) struct Captured<'a> {
    snapshot: &'a BackupSnapshot<'a>,
    rows: BTreeMap<PartitionId, Unapplied<&'a StateSnapshot<'a>>>,
    alone: bool,
}

impl<'a> Captured<'a> {
    /// With `alone`, the rows include all entries of the logs.
    pub(super) fn new(
        snapshot: &'a BackupSnapshot<'a>,
        stores: &Stores,
        partitions: &[PartitionId],
        alone: bool,
    ) -> Result<Self, BackupError> {
        let mut rows = BTreeMap::new();
        for partition in partitions.iter().copied() {
            if !snapshot.rows().is_whole(partition).map_err(BackupError::unreadable)? {
                return Err(BackupError::NoHistory { partition, why: "the history has just moved".to_owned() });
            }
            let row = read::partition(snapshot.rows(), partition).map_err(BackupError::unreadable)?.unwrap_or_default();
            let entries =
                if alone { stores.unapplied(partition, row.applied).map_err(BackupError::Source)? } else { Vec::new() };
            let applied = Unapplied::apply(snapshot.rows(), partition, &entries).map_err(BackupError::unreadable)?;
            rows.insert(partition, applied);
        }
        Ok(Self { snapshot, rows, alone })
    }

    fn rows(&self, partition: PartitionId) -> Result<&Unapplied<&'a StateSnapshot<'a>>, BackupError> {
        let missing = || BackupError::Source(format!("partition {partition} was not captured"));
        self.rows.get(&partition).ok_or_else(missing)
    }

    /// Returns a page of the files that the rows name. It is empty after the last file.
    pub(super) fn files(&self, partition: PartitionId, after: After) -> Result<Vec<Listed>, BackupError> {
        let page = read::files(self.rows(partition)?, partition, after, PAGE).map_err(BackupError::unreadable)?;
        Ok(page.iter().map(|held| Listed { scope: Scope::Conversation(held.conversation), file: held.file }).collect())
    }

    /// Returns the highest apply version of the partitions.
    pub(super) fn apply_version(&self) -> Result<u16, BackupError> {
        self.rows.iter().try_fold(0, |highest, (partition, rows)| {
            let row = read::partition(rows, *partition).map_err(BackupError::unreadable)?;
            Ok(row.unwrap_or_default().apply_version.max(highest))
        })
    }

    /// Passes each chunk that is read to `store`, which returns its name.
    pub(super) fn cut(
        &self,
        (partition, previous, now_ms): (PartitionId, &Previous, u64),
        mut store: impl FnMut(&[u8]) -> Result<ObjectId, BackupError>,
    ) -> Result<Cut, BackupError> {
        let mut failed = None;
        let emit: Emit<'_> = &mut |chunk| store(chunk).map(Into::into).map_err(|error| failed = Some(error)).ok();
        let cut = if self.alone {
            // The store has not seen the changes of the unapplied entries.
            let cut = cut_partition((self.rows(partition)?, partition), (previous, None), now_ms, emit);
            cut.map(|cut| cut.map(|(cut, _)| cut))
        } else {
            self.snapshot.cut(partition, previous, now_ms, emit)
        };
        cut.map_err(BackupError::unreadable)?.ok_or_else(|| failed.unwrap_or(BackupError::Stopped))
    }
}

/// Limits the bytes that a backup reads each second. Time that it has not used is not saved up.
pub(super) struct Pace {
    mb_per_s: u64,
    next: Instant,
}

impl Pace {
    pub(super) fn new(mb_per_s: u64) -> Self {
        Self { mb_per_s: mb_per_s.max(1), next: Instant::now() }
    }

    pub(super) fn wait(&mut self, bytes: u64) {
        let now = Instant::now();
        self.next = now.max(self.next + Duration::from_micros(bytes / self.mb_per_s));
        std::thread::sleep(self.next - now);
    }
}
