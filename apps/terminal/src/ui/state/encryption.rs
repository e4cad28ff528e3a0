//! The pages about end-to-end encryption.

use rove_client::ids::{AccountId, ConversationId};
use rove_client::{AccountInfo, EncryptionStatus, ItemId, KeyWarning, RecoveryStatus, SafetyNumber};

use super::{Action, Pane, Picker};
use crate::ui::command::Command;
use crate::{consent, encryption};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EncryptionAction {
    ShowStatus,
    Enable,
    /// Show whether the account has a history code.
    ShowCode,
    /// Create a history code, unless the account has one.
    CreateCode,
    AskToReset,
    Reset,
    DismissWarning,
    AskToEncrypt,
    /// Encrypt the open conversation.
    Encrypt,
    /// Show the safety number with this handle, or with the other account of the open conversation.
    ShowNumber(Option<String>),
    /// Mark the account as verified, if these are still its digits.
    Verify(AccountId, String),
    Accept(AccountId),
    /// Let these new readers of a group read the posts.
    AcceptReaders(ConversationId, Vec<AccountId>),
}

/// An action on the messages of a conversation that the server has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LostAction {
    /// List those of the open conversation.
    List,
    /// Show one or describe all, and offer the removal.
    Show(ConversationId, Option<ItemId>),
    Remove(ConversationId, Option<ItemId>),
}

impl Picker {
    fn offer(&mut self, label: &str, action: EncryptionAction) {
        self.add(label, Action::Encryption(action));
    }

    /// Adds a choice that only closes the page. As the first one, it makes a hasty Enter harmless.
    pub(in crate::ui) fn offer_to_close(&mut self, label: &str) {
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
            if status == EncryptionStatus::On {
                page.offer("History code: keep your messages", EncryptionAction::ShowCode);
            }
            page.offer("Reset the keys", EncryptionAction::AskToReset);
        }
        page
    }

    /// Shows what another device has changed.
    pub fn key_warning(warning: KeyWarning) -> Self {
        let is_reset = warning == KeyWarning::KeysReset;
        let link = if is_reset { " If you did, link this device again: `rove encryption use-code`." } else { "" };
        let mut page = Self::new("Warning", format!("{warning}{link}"));
        page.offer_to_close("Close");
        if is_reset {
            page.offer("Reset the keys", EncryptionAction::AskToReset);
        } else {
            page.offer("End this warning", EncryptionAction::DismissWarning);
        }
        page
    }

    /// Offers a history code, or describes the present one.
    pub fn history_code(status: Option<RecoveryStatus>) -> Self {
        let text = match status {
            None => {
                "Only your devices can read your encrypted messages. Without a history code, you lose them when \
                 you log out of your last device, or lose it."
            }
            Some(status) if !status.is_renewed_here => {
                "You have a history code, but this device saves no messages for it. Leave the chat, and give the \
                 code to `rove encryption use-code`, or replace it with `rove encryption recovery new`."
            }
            Some(status) if status.should_be_replaced => {
                "Your history code was made for apps of version 0.1.0. Leave the chat, and make a safer one with \
                 `rove encryption recovery new`."
            }
            Some(_) => "You have a history code, and this device saves your messages for it while the chat runs.",
        };
        let mut page = Self::new("Encryption is on", text);
        if status.is_none() {
            page.offer("Create a history code", EncryptionAction::CreateCode);
        }
        page.offer_to_close("Close");
        page
    }

    /// Shows a new history code.
    pub fn new_code(code: &str) -> Self {
        let text = format!(
            "{code}\n\nWrite it down, and keep it secret. It is not shown again. On a new device, log in and run \
             `rove encryption use-code`."
        );
        let mut page = Self::new("Your history code", text);
        page.offer_to_close("I have written it down");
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
            "New messages are encrypted for your keys and theirs. /verify makes sure that the server has not \
             replaced these keys. This cannot be undone. \
             Earlier messages stay readable for the server.",
        );
        page.offer("Encrypt this chat", EncryptionAction::Encrypt);
        page.offer_to_close("Not now");
        page
    }

    /// Asks about the new readers for which the posts of a group wait.
    pub fn new_readers(id: ConversationId, readers: &[AccountInfo]) -> Self {
        let mut page = Self::new(
            format!("Warning: new readers in this group: {}", readers.len()),
            "You had verified all other readers, so your messages wait. A member may have added the new ones, \
             but the server can also add readers and choose their names.",
        );
        page.offer_to_close("Keep my messages waiting");
        for name in readers.iter().map(consent::name) {
            page.offer(&format!("Compare the safety number of {name}"), EncryptionAction::ShowNumber(Some(name)));
        }
        let all = readers.iter().map(|reader| reader.account).collect();
        page.offer("Let them read my messages, without comparing", EncryptionAction::AcceptReaders(id, all));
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
