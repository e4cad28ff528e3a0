//! The part of a conversation's row that only deleted groups have.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::Role;
use serde::{Deserialize, Serialize};

use super::{ConversationRow, MemberRow, field, set_field};

/// The ids in [`ConversationRow::more`].
const DELETION: u32 = 13;
const SUCCESSOR: u32 = 14;

/// The progress of the erasure of a deleted group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Deletion {
    /// The rows of the accounts after this one are not cleared yet. `None` when all are.
    pub(crate) members_after: Option<AccountId>,
    /// The events up to this seq are erased.
    pub(crate) erased: Seq,
}

impl ConversationRow {
    pub fn is_deleted(&self) -> bool {
        self.more.iter().any(|field| field.id == DELETION)
    }

    /// Returns how many events of a deleted group are still to be erased. 0 means that the erasure
    /// is complete, also that of the members.
    pub fn events_to_erase(&self) -> u64 {
        self.deletion().map_or(0, |deletion| self.head.0 - deletion.erased.0)
    }

    /// Returns the present id for the app's key, if this is the key's first group and is deleted.
    /// It is in the same shard, and has no row until the backend uses the key again.
    pub fn successor(&self) -> Option<ConversationId> {
        field(&self.more, SUCCESSOR)
    }

    /// Returns the row that counts for a member. In a deleted group, the member has left and sees
    /// at most the last event, also if the erasure has not reached its stored row yet.
    pub fn effective(&self, member: MemberRow) -> MemberRow {
        if !self.is_deleted() {
            return member;
        }
        MemberRow {
            left: member.left.or(Some(self.head)),
            hidden: vec![(Seq(1), Seq(self.head.0 - 1))],
            changed: member.changed.max(self.last_message_id),
            more: member.more.into_iter().filter(|field| field.id == MemberRow::FENCE).collect(),
            ..MemberRow::new(Role::None, member.joined, member.read, member.seen)
        }
    }

    pub(crate) fn deletion(&self) -> Option<Deletion> {
        field(&self.more, DELETION)
    }

    pub(crate) fn set_deletion(&mut self, deletion: Deletion) {
        set_field(&mut self.more, DELETION, Some(&deletion));
    }

    pub(crate) fn set_successor(&mut self, id: ConversationId) {
        set_field(&mut self.more, SUCCESSOR, Some(&id));
    }
}
