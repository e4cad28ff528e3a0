//! What the device knows about people and encrypted histories, whatever the server says.

use rove_protocol::ids::{AccountId, ConversationId};

use super::conversations::{Table, handles};
use crate::encryption::Keyring;

/// The pins of a client.
#[derive(Debug, Clone, Copy)]
pub struct Trust<'a>(pub(super) &'a Table);

impl Trust<'_> {
    /// Returns the accounts whose present identities the user has verified, ascending.
    pub fn verified_accounts(self) -> Vec<AccountId> {
        self.0.keyring().map(Keyring::verified_accounts).unwrap_or_default()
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
