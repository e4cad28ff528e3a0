//! The state of a partition's conversations.
//!
//! [`PartitionMachine`] applies committed entries one after the other and reports their effects. It
//! reads only the rows of its partition, the entry and the entry's time (D8). So every replica gets
//! the same rows, and the state hash proves it.
//!
//! The commands are implemented in `post` (posts), `members` (conversations and their members),
//! `marks` (read positions, mentions, preferences), `consent` (requests, invitations, blocks),
//! `settings`, `links`, `messages` (`@everyone`, expiry), `edits` (their mentions), `threads`,
//! `shared_history`, `encryption`, `commits`, `files`, `reports` and `purge`.
//! The edge reads the state through [`read`].

mod app;
pub mod audit;
mod cache;
pub mod check;
mod commits;
mod consent;
pub mod content;
mod deletion;
mod edits;
mod encryption;
mod erase;
mod erase_account;
pub mod event_table;
mod files;
mod gates;
mod import;
mod journal;
mod keys;
mod links;
mod machine;
mod marks;
mod members;
mod messages;
mod post;
mod purge;
mod reactions;
pub mod read;
mod reports;
mod rows;
pub mod search;
mod services;
mod settings;
mod shared_history;
mod take_over;
#[cfg(test)]
pub(crate) mod tests;
mod threads;
mod unread;
mod vaults;
mod verifications;
mod view;

use crate::apply_version::CannotApply;
use crate::command::CommandError;
use crate::store::StoreError;
use crate::versioned::VersionedError;

pub use deletion::{blank, unfinished_deletions};
pub use erase_account::{ErasureStep, erasure_step};
pub(crate) use keys::is_member as is_member_key;
pub use keys::{
    conversation_of_head_row, conversation_of_head_rows, history, partition as partition_key, partition_range,
};
pub use machine::PartitionMachine;
pub use purge::{PurgeCount, PurgeStep, purge_step};
pub use rows::{
    Consent, ConversationRow, Departure, EARLIER_STAYS, FileRow, MemberRow, Mention, PartitionRow, PrivacyRow,
    ReportRow, Standing,
};
pub use services::{SERVICES, Services};
pub use vaults::{archive_part, expired_vaults, vault};
pub use verifications::verifications;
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
    /// it to (D8).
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
