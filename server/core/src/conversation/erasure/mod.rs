//! Removes texts from the log, and tells devices to erase their copies.

pub(super) mod erase;
pub(super) mod erase_account;
pub(super) mod journal;
pub(super) mod purge;
pub(super) mod reactions;
