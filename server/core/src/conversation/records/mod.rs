//! Records beside the conversations: those of accounts, and those for operators.

pub mod audit;
pub(super) mod reports;
pub(super) mod vaults;
pub(super) mod verifications;
