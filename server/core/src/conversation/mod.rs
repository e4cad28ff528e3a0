//! The state of a partition's conversations.
//!
//! [`PartitionMachine`] applies committed entries one after the other and reports their effects. It
//! reads only the rows of its partition, the entry and the entry's time (decision "Closed apply").
//! So every replica gets the same rows, and the state hash proves it.
//!
//! The machine passes each command to a part. Only one part names the keys of a table, and a part
//! calls only those below it. `scripts/checks/layers.py` checks both rules.
//!
//! | part | subject |
//! |---|---|
//! | `app`, `import` | the commands of backends, and history from other systems |
//! | `posts` | the numbers, checks and effects of posts |
//! | `membership` | conversations, members, consent, links and settings |
//! | `erasure` | deleted, replaced, expired and purged texts, and their journal |
//! | `records` | vaults, reports, the audit log |
//! | `unread` | read positions, mentions and threads |
//! | `encryption` | rosters and commits |
//! | `files` | the holders of files |
//! | `state` | the clock, the hash, gates, events, and the rows of conversations and members |
//!
//! The edge reads the state through [`read`].

mod app;
pub mod content;
mod encryption;
mod erasure;
mod files;
mod import;
mod keys;
mod machine;
mod membership;
mod posts;
pub mod read;
mod records;
pub mod recovery;
mod rows;
pub mod search;
mod services;
mod state;
#[cfg(test)]
pub(crate) mod tests;
mod unread;
mod view;

use crate::apply_version::CannotApply;
use crate::command::CommandError;
use crate::store::StoreError;
use crate::versioned::VersionedError;

pub use erasure::{
    Backlog, ErasureStep, HoldsRow, PurgeCount, PurgeStep, RetentionStep, backlog, backlog_step, blank, erasure_step,
    held_copies, holds, purge_step, retention_step,
};
pub(crate) use keys::is_member as is_member_key;
pub use keys::{
    conversation_of_head_row, conversation_of_head_rows, history, partition as partition_key, partition_range,
};
pub use machine::PartitionMachine;
pub use membership::unfinished_deletions;
pub use posts::check;
pub use records::{archive_part, audit, expired_vaults, vault, verifications};
pub use rows::{
    Consent, ConversationRow, Departure, EARLIER_STAYS, FileRow, MemberRow, Mention, PartitionRow, PrivacyRow,
    ReportRow, Standing, Tags,
};
pub use services::{SERVICES, Services};
pub use state::event_table;
pub use view::View;

/// The state cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A row does not decode.
    #[error("a {table} row is corrupt: {error}")]
    Corrupt { table: &'static str, error: VersionedError },
    /// A row is missing, or rows contradict each other.
    #[error("the state is inconsistent: {0}")]
    Inconsistent(&'static str),
}

impl ReadError {
    /// Returns whether a later read may succeed: the nodes with the history have not answered.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Store(StoreError::Unavailable(_)))
    }
}

/// An entry cannot be applied. The replica stops, because it would differ from the others if it
/// continued.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("entry {index}: {error}")]
    Entry { index: u64, error: CommandError },
    #[error("an entry is missing: expected {expected}, got {got}")]
    Hole { expected: u64, got: u64 },
    /// This binary does not support the apply version of the state, or the one that the log raises
    /// it to (decision "Closed apply").
    #[error(transparent)]
    ApplyVersion(#[from] CannotApply),
    /// The machine cannot be used any more, because an earlier entry failed.
    #[error("the machine has stopped, because an earlier entry could not be applied")]
    Failed,
}

impl From<StoreError> for ApplyError {
    fn from(error: StoreError) -> Self {
        Self::Read(ReadError::Store(error))
    }
}
