//! Asks before the server gets a text of an encrypted conversation.

use rove_client::ids::ConversationId;

use super::{Action, MessageAction, Picker, State};

impl State {
    /// Returns whether the open conversation is encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.pane.as_ref().is_some_and(|pane| pane.settings.is_encrypted())
    }
}

impl Picker {
    /// Returns the question about an action in a conversation, which the library has refused.
    pub fn disclosure(id: ConversationId, action: Action, harm: &str) -> Self {
        let label = match action {
            Action::Message(_, MessageAction::Save) => "Save without encryption",
            Action::Message(_, MessageAction::Forward(_)) => "Forward without encryption",
            _ => "Send the report",
        };
        let mut page = Self::new(format!("{label}?"), harm);
        page.offer_to_close("Cancel");
        page.add(label, Action::Disclose(id, Box::new(action)));
        page
    }
}
