//! Errors of the directory. None of them is caused by a client.

use crate::apply_version::CannotApply;
use crate::command::CommandError;

/// The store or the log failed. The caller rolls back its transaction and stops the partition.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    #[error("the store of the directory failed: {0}")]
    Store(String),
    #[error("the store of the directory is corrupt: {0}")]
    Corrupt(String),
    #[error(
        "the directory has schema {found}, but this binary knows only schemas up to {known}; \
         start a newer binary"
    )]
    SchemaTooNew { found: u64, known: u64 },
    #[error("entry {index} of the directory: {source}")]
    Entry { index: u64, source: CommandError },
    /// This binary does not support the apply version of the directory, or the one that the log
    /// raises it to (decision "Closed apply").
    #[error(transparent)]
    ApplyVersion(#[from] CannotApply),
    #[error("an entry of the directory is missing: expected {expected}, got {got}")]
    Gap { expected: u64, got: u64 },
}
