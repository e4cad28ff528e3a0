//! The part of a conversation's row that ties it to a back end.

use rove_protocol::ids::AccountId;

use super::{ConversationRow, field, set_field};

/// The ids in [`ConversationRow::more`].
const BACKEND: u32 = 9;
const APP_KEY: u32 = 10;

impl ConversationRow {
    /// Returns the back end that gets the events and checks the posts. It has created the
    /// conversation, or one of its users has.
    pub fn backend(&self) -> Option<AccountId> {
        field(&self.more, BACKEND)
    }

    /// Returns the app's own key, if the back end itself has created the conversation.
    pub fn app_key(&self) -> Option<String> {
        field(&self.more, APP_KEY)
    }

    pub(crate) fn set_backend(&mut self, backend: AccountId, key: Option<&str>) {
        set_field(&mut self.more, BACKEND, Some(&backend));
        set_field(&mut self.more, APP_KEY, key.as_ref());
    }
}
