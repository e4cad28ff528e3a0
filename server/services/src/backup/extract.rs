//! Reads one conversation of a backup, beside a running cluster.

use std::path::Path;

use rove_core::cluster::placement::ShardMap;
use rove_core::raft::{ConfState, Install};
use rove_protocol::file::FileRef;
use rove_protocol::ids::{ConversationId, PartitionId};
use rove_server_node::storage::state::{StateDb, StateOptions};

use super::manifest::pieces;
use super::repository::Entry;
use super::{BackupError, Progress, Report, Repository};

/// The directory of an extract in the data directory.
pub const RECOVERING: &str = "recovering";

/// The partition of a conversation, as a backup has it.
pub struct Extract {
    pub entry: Entry,
    pub partition: PartitionId,
    pub state: StateDb,
}

impl Repository {
    /// Unpacks the partition of a conversation into `dir`, from backup `number` or the newest one.
    pub fn extract(
        &self,
        number: Option<u64>,
        id: ConversationId,
        dir: &Path,
        report: Report<'_>,
    ) -> Result<Extract, BackupError> {
        let entry = self.find(number)?;
        let manifest = self.manifest(entry)?;
        let count = u16::try_from(manifest.partitions.len()).map_err(BackupError::restore)?;
        let partition = ShardMap::even(count).of_conversation(id);
        let chunks = manifest.partitions.get(usize::from(partition.0) - 1).map(|it| it.chunks.as_slice());
        let state = StateDb::open(dir, &StateOptions::default()).map_err(BackupError::restore)?;
        let staging = state.stage(partition).map_err(BackupError::restore)?;
        let mut progress = Progress { step: format!("reading backup {}", entry.number), ..Progress::default() };
        for chunk in self.read_all(chunks.unwrap_or_default().iter().copied()) {
            let chunk = chunk?;
            state.stage_chunk(&staging, &chunk).map_err(BackupError::restore)?;
            progress.bytes += chunk.len() as u64;
            report(&progress);
        }
        let index = state.staged_applied(&staging).map_err(BackupError::restore)?;
        state
            .install(&staging, &Install { index, term: 1, conf_state: ConfState::default() })
            .map_err(BackupError::restore)?;
        Ok(Extract { entry, partition, state })
    }

    /// Returns the ciphertext of a file, in pieces with their offsets.
    pub fn file(&self, file: FileRef) -> impl Iterator<Item = Result<(u64, Vec<u8>), BackupError>> {
        pieces(file).map(move |piece| Ok((piece.start, self.read(self.key.name_of_piece(file, piece.start))?)))
    }
}
