//! Finds out whether a backend has lost events.

use rove_protocol::ids::AccountId;

use crate::command::event_table::Position;
use crate::directory::{DirectoryError, DirectoryRead, RestoreRow};

/// A backend, and the history of the cluster in which it reads. Neither changes while a node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reader {
    pub backend: AccountId,
    /// When its bot was created. This tells it from a bot with the same number in another cluster.
    pub created_ms: u64,
    pub restore: Option<RestoreRow>,
}

impl Reader {
    pub fn of(directory: &dyn DirectoryRead, backend: AccountId) -> Result<Self, DirectoryError> {
        let created_ms = directory.account(backend)?.map_or(0, |row| row.created_ms);
        Ok(Self { backend, created_ms, restore: directory.restore()? })
    }

    /// Returns the time of the last restore, or 0.
    pub(super) fn restored_ms(self) -> u64 {
        self.restore.map_or(0, |restore| restore.restored_ms)
    }
}

/// A break in the events of a backend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    /// These rows were removed before the backend got them.
    Expired { after: Position, up_to: Position },
    /// A restore has undone the events after its backup.
    Restored(RestoreRow),
}

impl Gap {
    /// Returns the gap for a reader that knows of the restore at `known_ms`, or of none with 0.
    pub(super) fn of_restore(restore: Option<RestoreRow>, known_ms: u64) -> Option<Self> {
        restore.filter(|restore| restore.restored_ms != known_ms).map(Self::Restored)
    }

    pub(super) fn of_trimming(after: Position, trimmed: Position) -> Option<Self> {
        (after.number < trimmed.number).then_some(Self::Expired { after, up_to: trimmed })
    }

    /// Returns the times between which the lost events lie, in milliseconds of the Unix epoch.
    pub fn period_ms(self) -> (u64, u64) {
        match self {
            Self::Expired { after, up_to } => (after.id.millis(), up_to.id.millis()),
            Self::Restored(restore) => (restore.backup_ms, restore.restored_ms),
        }
    }
}
