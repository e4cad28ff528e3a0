//! Checks posts, and turns them into events.

pub mod check;
mod messages;
mod post;
mod rules;
mod writers;

use super::encryption::RosterNumbers;
use super::state::Transaction;
use crate::command::PostCheck;
use crate::store::StateRead;

pub(super) use self::messages::Messages;
pub(super) use self::writers::Writers;

/// What the proposer of a command has decided about its posts.
#[derive(Clone, Copy, Default)]
pub(crate) struct PostTerms {
    /// The limit for the life of messages.
    pub(crate) expires_s: Option<u64>,
    /// The age from which imported messages are left out.
    pub(crate) oldest_s: Option<u64>,
    /// The verdict of the backend.
    pub(crate) checked: Option<PostCheck>,
}

/// Decides the outcome of a post, and appends its event.
pub(crate) struct Posts<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
    writers: &'t mut Writers,
    rosters: &'t mut RosterNumbers,
    terms: PostTerms,
}

impl<'t, 'a, S: StateRead> Posts<'t, 'a, S> {
    pub(crate) fn new(
        tx: &'t mut Transaction<'a, S>,
        writers: &'t mut Writers,
        rosters: &'t mut RosterNumbers,
        terms: PostTerms,
    ) -> Self {
        Self { tx, writers, rosters, terms }
    }
}
