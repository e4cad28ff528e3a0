//! Gives both kinds of state one interface for snapshots: rows in RocksDB, and a SQLite database.

use bytes::Bytes;
use rove_core::cluster::placement::DIRECTORY;
use rove_protocol::ids::PartitionId;
use tokio_util::sync::CancellationToken;

use super::Snapshots;
use crate::interconnect::registry;
use crate::storage::directory::{DirectoryCapture, DirectoryCopy, StagedDirectory};
use crate::storage::state::{Capture, Staging};

/// The state of a partition at one moment.
pub(super) enum Captured<'a> {
    Conversations(Capture<'a>),
    Directory(DirectoryCapture),
}

/// A captured state that is ready to be sent.
pub(super) enum Chunks<'a> {
    Conversations(Capture<'a>),
    Directory(DirectoryCopy),
}

/// A received state that is staged beside the current one.
#[derive(Debug)]
pub(in crate::engine) enum Staged {
    Conversations(Staging),
    Directory(StagedDirectory),
}

impl<'a> Captured<'a> {
    pub(super) fn applied(&self) -> u64 {
        match self {
            Self::Conversations(capture) => capture.applied(),
            Self::Directory(capture) => capture.applied(),
        }
    }

    /// Prepares the state for sending, unless `stop` is cancelled. Blocks.
    pub(super) fn chunks(self, stop: &CancellationToken) -> Result<Chunks<'a>, String> {
        match self {
            Self::Conversations(capture) => Ok(Chunks::Conversations(capture)),
            Self::Directory(capture) => {
                let copy = capture.copy(|| !stop.is_cancelled()).map_err(|error| error.to_string())?;
                match copy {
                    Some(copy) if copy.check(|| !stop.is_cancelled()).map_err(|error| error.to_string())? => {
                        Ok(Chunks::Directory(copy))
                    }
                    _ => Err("the snapshot is no longer needed".to_owned()),
                }
            }
        }
    }
}

impl Chunks<'_> {
    /// Returns chunk `number`, from 0, or `None` after the last one. Returns the same bytes each
    /// time. Blocks.
    pub(super) fn chunk(&mut self, number: u64) -> std::io::Result<Option<Bytes>> {
        match self {
            Self::Conversations(capture) => capture.chunk(number, registry::CHUNK_BYTES).map_err(std::io::Error::other),
            Self::Directory(copy) => copy.chunk(number, registry::CHUNK_BYTES),
        }
    }
}

impl Staged {
    pub(super) fn partition(&self) -> PartitionId {
        match self {
            Self::Conversations(staging) => staging.partition(),
            Self::Directory(_) => DIRECTORY,
        }
    }
}

impl Snapshots {
    pub(super) fn capture(&self, partition: PartitionId, is_thin: bool) -> Result<Captured<'_>, String> {
        if partition == DIRECTORY {
            return self.directory.capture().map(Captured::Directory).map_err(|error| error.to_string());
        }
        let capture = self.state.capture(partition).map_err(|error| error.to_string())?;
        Ok(Captured::Conversations(if is_thin { capture.thin(partition) } else { capture }))
    }

    pub(super) fn stage(&self, partition: PartitionId) -> Result<Staged, String> {
        if partition == DIRECTORY {
            return self.directory.stage().map(Staged::Directory).map_err(|error| error.to_string());
        }
        self.state.stage(partition).map(Staged::Conversations).map_err(|error| error.to_string())
    }

    pub(super) fn write(&self, staged: &mut Staged, chunk: &[u8]) -> Result<(), String> {
        match staged {
            Staged::Conversations(staging) => self.state.stage_chunk(staging, chunk).map_err(|error| error.to_string()),
            Staged::Directory(staged) => staged.write(chunk).map_err(|error| error.to_string()),
        }
    }

    /// Checks that the last applied entry of a staged state is `index`. Also makes most of the
    /// state durable, so that the install does not delay the writer. Returns whether the state
    /// lacks the history.
    pub(super) fn check(&self, staged: &Staged, index: u64) -> Result<bool, String> {
        let (found, is_thin) = match staged {
            Staged::Conversations(staging) => {
                let read = |()| Ok((self.state.staged_applied(staging)?, self.state.is_staged_thin(staging)?));
                self.state.flush().and_then(read).map_err(|error| error.to_string())?
            }
            Staged::Directory(staged) => {
                (staged.applied_with_sound_indexes().map_err(|error| error.to_string())?, false)
            }
        };
        if found == index { Ok(is_thin) } else { Err(format!("the state ends at {found}, not at {index}")) }
    }

    pub(super) fn discard(&self, staged: Staged) {
        match staged {
            Staged::Conversations(staging) => {
                if let Err(error) = self.state.discard(&staging) {
                    // The next start deletes it.
                    tracing::warn!(partition = %staging.partition(), %error, "a staged snapshot could not be deleted");
                }
            }
            Staged::Directory(staged) => staged.discard(),
        }
    }
}
