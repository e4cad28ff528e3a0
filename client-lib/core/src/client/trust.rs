//! Reads the device's pinned names, verifications and notes about encrypted histories.

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::conversations::{Table, handles};
use crate::encryption::HistoryNote;

/// The pins of a client.
#[derive(Debug, Clone, Copy)]
pub struct Trust<'a>(pub(super) &'a Table);

impl Trust<'_> {
    /// Returns the accounts whose present identities the user has verified, ascending.
    pub fn verified_accounts(self) -> Vec<AccountId> {
        let pins = self.0.keyring().into_iter().flat_map(|keyring| &keyring.pins);
        pins.filter(|(_, pin)| pin.verified == Some(pin.identity)).map(|(account, _)| *account).collect()
    }

    /// Returns where the log differs from what the sender of a message has sealed.
    pub fn history_note(self, id: ConversationId, seq: Seq) -> Option<HistoryNote> {
        self.0.keyring()?.groups.get(&id)?.notes.get(seq)
    }

    /// Returns the account that a handle means without a question to the server.
    pub(crate) fn pinned_account(self, handle: &str) -> Option<AccountId> {
        handles::pinned_account(self.0, handle)
    }

    /// Returns the encrypted group that a title has meant so far. It may have another title now.
    pub fn group_known_as(self, title: &str) -> Option<ConversationId> {
        let keyring = self.0.keyring()?;
        keyring.names.group(keyring.name_hash(&rove_text::name_key(title))?)
    }
}
