//! The user's recent invitations and blocks, which the account's devices share (ROVE-14.8-9).
//!
//! They explain a new reader and a hidden range of a log. The server's word for them is no proof.

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::Keyring;
use super::keyring::{Many, Row, stored};

/// Limit of the actions: more than the invitations to the largest group.
const ACTIONS: usize = 200;

/// The user has invited an account to a group, or has blocked it in their direct conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OwnAction {
    pub(super) number: u64,
    pub(super) conversation: ConversationId,
    pub(super) account: AccountId,
    /// The head of the log at that time. `None` if the user has removed the account again.
    pub(super) head: Option<Seq>,
}
stored!(OwnAction { number, conversation, account, head });

/// The last action for each account of a conversation, newest first.
#[derive(Debug, Default)]
pub(crate) struct OwnActions {
    pub(super) all: Many<OwnAction>,
    /// True after a new action, until the device begins to share it.
    pub(crate) are_unshared: bool,
}

impl OwnActions {
    pub(super) fn last(&self, id: ConversationId, account: AccountId) -> Option<OwnAction> {
        self.all.0.iter().find(|action| action.conversation == id && action.account == account).copied()
    }

    /// Returns whether the action is new.
    pub(super) fn merge(&mut self, action: OwnAction) -> bool {
        let old = self.last(action.conversation, action.account);
        if old >= Some(action) {
            return false;
        }
        let all = &mut self.all.0;
        all.retain(|other| Some(*other) != old);
        all.insert(all.partition_point(|other| *other > action), action);
        all.truncate(ACTIONS);
        true
    }
}

impl Keyring {
    pub(crate) fn note_action(&mut self, conversation: ConversationId, account: AccountId, head: Option<Seq>) {
        if self.has_keys() {
            let newest = self.actions.all.0.first().map_or(0, |action| action.number);
            let number = newest.saturating_add(1).max(self.wall_ms);
            self.actions.merge(OwnAction { number, conversation, account, head });
            self.actions.are_unshared = true;
            self.changed.insert(Row::Actions);
        }
    }
}
