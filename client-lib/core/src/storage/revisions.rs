//! Remembers which messages have changed, for the feeds of single messages.

use rove_protocol::ids::{ConversationId, Seq};

use crate::messages::erasure::Erasure;
use crate::storage::store::Change;

/// Limit of remembered changes: 128 KiB. Beyond it, all messages get a new revision.
const CHANGES: usize = 4_096;

#[derive(Debug, Default)]
pub(crate) struct Revisions {
    /// The number of changes before those in `changed`.
    forgotten: u64,
    /// The first and the last seq of each change, oldest first.
    changed: Vec<(ConversationId, Seq, Seq)>,
}

impl Revisions {
    /// Notes a change of the store, if it removes or replaces a text.
    pub(crate) fn follow(&mut self, change: &Change) {
        match *change {
            Change::Erase { conversation, erasure: Erasure::Purged { until, .. } } => {
                self.raise(conversation, Seq(0), until);
            }
            Change::Erase { conversation, ref erasure } => {
                let message = erasure.message();
                self.raise(conversation, message.unwrap_or(Seq(0)), message.unwrap_or(Seq(u64::MAX)));
            }
            Change::Remove { conversation, from, to } => self.raise(conversation, from, to),
            Change::Forget(conversation) => self.raise(conversation, Seq(0), Seq(u64::MAX)),
            _ => {}
        }
    }

    fn raise(&mut self, id: ConversationId, from: Seq, to: Seq) {
        if self.changed.len() == CHANGES {
            self.forgotten += CHANGES as u64;
            self.changed.clear();
        }
        self.changed.push((id, from, to));
    }

    pub(crate) fn newest(&self) -> u64 {
        self.forgotten + self.changed.len() as u64
    }

    /// Returns whether a message may have changed after [`Self::newest`] returned `revision`.
    pub(crate) fn has_changed_since(&self, revision: u64, id: ConversationId, seq: Seq) -> bool {
        let Some(seen) = revision.checked_sub(self.forgotten) else { return true };
        let mut later = self.changed.iter().skip(usize::try_from(seen).unwrap_or(CHANGES));
        later.any(|(other, from, to)| (from..=to).contains(&&seq) && *other == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_shows_in_its_message_also_after_too_many_others() {
        let conversation = ConversationId([1; 16]);
        let other = ConversationId([2; 16]);
        let mut revisions = Revisions::default();
        let erase = Change::Erase { conversation, erasure: Erasure::Deleted(Seq(3)) };
        revisions.follow(&erase);
        assert_eq!([2, 3, 4].map(|seq| revisions.has_changed_since(0, conversation, Seq(seq))), [false, true, false]);
        assert!(!revisions.has_changed_since(0, other, Seq(3)));
        revisions.follow(&erase);
        for _ in 0..CHANGES {
            revisions.follow(&Change::Forget(other));
        }
        assert!(revisions.changed.len() < CHANGES);
        assert!(revisions.has_changed_since(1, conversation, Seq(3)));
        assert!(!revisions.has_changed_since(revisions.newest(), other, Seq(3)));
    }
}
