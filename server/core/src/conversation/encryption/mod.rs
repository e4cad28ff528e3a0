//! Encrypted conversations: their rosters and commits.

pub(super) mod commits;
pub(super) mod rosters;
