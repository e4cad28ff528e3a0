//! Conversations, their members and their settings.

mod admissions;
mod changes;
mod consent;
mod deletion;
mod links;
mod members;
mod open;
mod restored;
mod settings;
mod shared_history;
mod take_over;

use rove_protocol::ids::AccountId;

use super::encryption::RosterNumbers;
use super::state::Transaction;
use crate::store::StateRead;

pub(super) use self::admissions::Admissions;
pub use self::deletion::unfinished_deletions;
pub(super) use self::members::is_account;
pub(super) use self::settings::SettingValues;
#[cfg(test)]
pub(super) use self::shared_history::PERIODS;

/// Creates and deletes conversations, and changes their members and settings. Owns the blocks, and
/// the indexes of deleted groups, of open groups and of the conversations of backends.
pub(crate) struct Membership<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
    rosters: &'t mut RosterNumbers,
    /// The backend of the user whose command may create a conversation.
    creates_for: Option<AccountId>,
}

impl<'t, 'a, S: StateRead> Membership<'t, 'a, S> {
    pub(crate) fn new(
        tx: &'t mut Transaction<'a, S>,
        rosters: &'t mut RosterNumbers,
        creates_for: Option<AccountId>,
    ) -> Self {
        Self { tx, rosters, creates_for }
    }
}
