//! Removes texts from the log, and tells devices to erase their copies.

mod backlog;
mod deleted_group;
mod erase;
mod erase_account;
mod expiry;
mod holds;
mod journal;
mod old_changes;
mod purge;
mod reactions;
mod retention;
mod stubs;

use super::state::Transaction;
use crate::store::StateRead;

pub use self::backlog::{Backlog, backlog, backlog_step};
pub use self::deleted_group::blank;
pub(super) use self::erase_account::STEP_BYTES;
#[cfg(test)]
pub(super) use self::erase_account::STEP_EVENTS;
pub use self::erase_account::{ErasureStep, erasure_step};
pub use self::holds::{HoldsRow, held_copies, holds};
pub use self::purge::{PurgeCount, PurgeStep, purge_step};
pub use self::retention::{RetentionStep, retention_step};

/// Removes texts, with their files, mentions and pins. Owns the journal.
pub(crate) struct Eraser<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Eraser<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }
}
