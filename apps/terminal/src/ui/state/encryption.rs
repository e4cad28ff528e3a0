//! The pages about end-to-end encryption.

use rove_client::ids::AccountId;
use rove_client::{AccountInfo, EncryptionStatus, SafetyNumber};

use super::{Action, Pane, Picker};
use crate::ui::command::Command;
use crate::{consent, encryption};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EncryptionAction {
    ShowStatus,
    Enable,
    AskToReset,
    Reset,
    AskToEncrypt,
    /// Encrypt the open conversation.
    Encrypt,
    /// Show the safety number with this handle, or with the other account of the open conversation.
    ShowNumber(Option<String>),
    /// Mark the account as verified, if these are still its digits.
    Verify(AccountId, String),
    Accept(AccountId),
}

impl Picker {
    fn offer(&mut self, label: &str, action: EncryptionAction) {
        self.add(label, Action::Encryption(action));
    }

    /// Adds a choice that only closes the page. As the first one, it makes a hasty Enter harmless.
    fn offer_to_close(&mut self, label: &str) {
        self.choices.push((label.to_owned(), Command::Write(String::new())));
    }

    /// Shows whether the device has keys.
    pub fn encryption(status: EncryptionStatus) -> Self {
        let text = match status {
            EncryptionStatus::Off => {
                "Your account has no keys. With keys, you can /encrypt direct chats and create encrypted groups. \
                 The server cannot read them, so your devices have the only readable copies."
            }
            EncryptionStatus::On => {
                "This device has keys. /encrypt encrypts a direct chat, /group offers an encrypted group, \
                 and /verify shows a safety number."
            }
            status => encryption::describe(status),
        };
        let mut page = Self::new("End-to-end encryption", text);
        if matches!(status, EncryptionStatus::Off | EncryptionStatus::Replaced) {
            page.offer("Turn encryption on", EncryptionAction::Enable);
        } else {
            page.offer_to_close("Close");
            page.offer("Reset the keys", EncryptionAction::AskToReset);
        }
        page
    }

    /// Asks before a reset of the keys.
    pub fn reset() -> Self {
        let mut page = Self::new("Reset the keys?", encryption::RESET_WARNING);
        page.offer_to_close("Keep the keys");
        page.offer("Reset the keys", EncryptionAction::Reset);
        page
    }

    /// Asks before a conversation is encrypted.
    pub fn encrypt(pane: &Pane) -> Self {
        let title = "End-to-end encryption";
        if pane.settings.is_encrypted() {
            return Self::new(title, "This chat is encrypted. /verify @HANDLE shows the safety number of a member.");
        } else if pane.group {
            return Self::new(title, "A group is encrypted only from its start. /group creates a new one.");
        }
        let mut page = Self::new(
            format!("Encrypt the chat with {}?", pane.title),
            "Only devices with your keys or theirs can read new messages. This cannot be undone. \
             Earlier messages stay readable for the server.",
        );
        page.offer("Encrypt this chat", EncryptionAction::Encrypt);
        page.offer_to_close("Not now");
        page
    }

    /// Shows the digits that two users compare.
    pub fn safety_number(other: &AccountInfo, number: &SafetyNumber) -> Self {
        let name = consent::name(other);
        let mut page = Self::new(
            format!("Safety number with {name}: {}", encryption::verification(number)),
            format!(
                "{}\n\nCompare the digits with {name}, in person or in a call. If they are the same, \
                 the server has not replaced your keys.",
                encryption::digit_rows(number)
            ),
        );
        page.offer_to_close("Close");
        if !number.is_verified {
            page.offer("We see the same digits", EncryptionAction::Verify(other.account, number.digits.clone()));
        }
        if number.has_changed {
            page.offer("Send my messages without comparing", EncryptionAction::Accept(other.account));
        }
        page
    }
}
