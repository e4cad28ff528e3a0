//! What a member has yet to read: messages, mentions and replies.

mod counts;
mod edits;
mod marks;
mod threads;

use super::state::Transaction;
use crate::store::StateRead;

#[cfg(test)]
pub(super) use self::counts::SEARCHED_EVENTS;

/// Keeps the read positions and mentions of members. Owns the rows of threads, and the index of
/// erased messages.
pub(crate) struct Unread<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Unread<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }
}
