//! The parts of the rows of a conversation and its members that belong to a backend.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, Seq};
use serde::{Deserialize, Serialize};

use super::{ConversationRow, MemberRow, Standing, field, set_field};

/// The ids in [`ConversationRow::more`].
const BACKEND: u32 = 9;
const APP_KEY: u32 = 10;
const TAGS: u32 = 21;
const PRESERVED: u32 = 22;
/// The ids in [`MemberRow::more`].
const WITHDRAWN: u32 = 6;
const HANDOVER: u32 = 7;

/// The tags of a conversation, and its position in their lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tags {
    /// Never empty.
    pub names: BTreeSet<String>,
    /// The time of the last message, or else of the creation.
    pub time_ms: u64,
}

impl ConversationRow {
    /// Returns the backend that gets the events and checks the posts. It has created the
    /// conversation, or one of its users has.
    pub fn backend(&self) -> Option<AccountId> {
        field(&self.more, BACKEND)
    }

    /// Returns the app's own key, if the backend itself has created the conversation.
    pub fn app_key(&self) -> Option<String> {
        field(&self.more, APP_KEY)
    }

    pub(crate) fn set_backend(&mut self, backend: AccountId, key: Option<&str>) {
        set_field(&mut self.more, BACKEND, Some(&backend));
        set_field(&mut self.more, APP_KEY, key.as_ref());
    }

    pub fn tags(&self) -> Option<Tags> {
        field(&self.more, TAGS)
    }

    pub(crate) fn set_tags(&mut self, tags: Option<&Tags>) {
        set_field(&mut self.more, TAGS, tags);
    }

    /// Returns whether the backend keeps members from editing, deleting, and setting timers.
    pub fn is_preserved(&self) -> bool {
        self.more.iter().any(|field| field.id == PRESERVED)
    }

    pub(crate) fn set_preserved(&mut self, is_preserved: bool) {
        set_field(&mut self.more, PRESERVED, is_preserved.then_some(&()));
    }
}

impl MemberRow {
    /// Returns whether the backend has hidden the group from this former member.
    pub fn is_withdrawn(&self) -> bool {
        self.more.iter().any(|field| field.id == WITHDRAWN)
    }

    /// Returns whether the account's devices must drop the group. An invitation shows it again.
    pub(crate) fn drops_group(&self) -> bool {
        self.is_withdrawn() && self.standing == Standing::Joined
    }

    /// Returns the seq at which the account has last joined by a handover.
    pub(crate) fn handover(&self) -> Option<Seq> {
        field(&self.more, HANDOVER)
    }

    /// Returns whether the account's last stay began with the whole history.
    pub(crate) fn has_had_all(&self) -> bool {
        self.joined == Seq(1) || self.handover() == Some(self.joined)
    }

    pub(crate) fn set_handover(&mut self) {
        set_field(&mut self.more, HANDOVER, Some(&self.joined));
    }

    pub(crate) fn set_withdrawn(&mut self, is_withdrawn: bool) {
        set_field(&mut self.more, WITHDRAWN, is_withdrawn.then_some(&()));
    }
}
