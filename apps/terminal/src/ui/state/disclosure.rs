//! Asks before the server gets a text of an encrypted conversation.

use super::{Action, MessageAction, Overlay, Picker, State};
use crate::consent::Decision;
use crate::encryption::{FORWARD_WARNING, REPORT_WARNING};

impl State {
    /// Returns whether the open conversation is encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.pane.as_ref().is_some_and(|pane| pane.settings.is_encrypted())
    }

    /// Returns an action that may run now. For another one, it shows the question.
    pub(super) fn unless_disclosing(&mut self, action: Action) -> Option<Action> {
        let is_plain = |id| !self.rows.iter().any(|row| row.id == id && row.encrypted);
        let (label, warning) = match action {
            _ if !self.is_encrypted() => return Some(action),
            Action::Message(_, MessageAction::Save { .. }) => ("Save without encryption", FORWARD_WARNING),
            Action::Message(_, MessageAction::Forward { to, .. }) if is_plain(to) => {
                ("Forward without encryption", FORWARD_WARNING)
            }
            Action::Message(_, MessageAction::Report(_)) | Action::Decide(Decision::Report { .. }) => {
                ("Send the report", REPORT_WARNING)
            }
            _ => return Some(action),
        };
        let mut page = Picker::new(format!("{label}?"), warning);
        page.offer_to_close("Cancel");
        page.add(label, Action::Disclose(Box::new(action)));
        self.deselect();
        self.overlay = Some(Overlay::Picker(page));
        None
    }
}
