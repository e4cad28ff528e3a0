//! Records beside the conversations: those of accounts, and those for operators.

pub mod audit;
mod push;
mod reports;
mod vaults;
mod verifications;

use super::state::Transaction;
use crate::store::StateRead;

pub(super) use self::vaults::usable_vaults;
pub use self::vaults::{archive_part, expired_vaults, vault};
pub use self::verifications::verifications;

/// Owns the rows of vaults, verifications, privacy, reports, the audit log and settled pushes.
pub(crate) struct Records<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Records<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }
}
