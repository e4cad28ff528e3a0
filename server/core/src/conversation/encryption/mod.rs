//! Encrypted conversations: their rosters and commits.

mod commits;
mod rosters;

pub(super) use self::commits::Commits;
#[cfg(test)]
pub(super) use self::commits::{KEPT_MS, REQUEST_COMMITS};
pub(super) use self::rosters::{RosterNumbers, Rosters};
