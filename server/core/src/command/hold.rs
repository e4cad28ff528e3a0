//! Legal holds: the conversations and accounts whose erased messages the cluster keeps copies of.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use serde::{Deserialize, Serialize};

/// Limit of holds. Each change writes all of them to every log, and they must fit into a command.
pub const HOLDS: usize = 400;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holds {
    pub conversations: BTreeSet<ConversationId>,
    /// With their handles, which the erasure of an account removes from the directory.
    pub accounts: BTreeMap<AccountId, String>,
}

/// The outcome of each is `Done`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldChange {
    /// Replaces the holds of a partition, unless they have changed since version `after`.
    Set { after: u64, holds: Holds },
    /// Erases those of these copies that no hold covers.
    Release(Vec<(ConversationId, Seq)>),
}

impl Holds {
    /// Returns whether a hold covers an event of `author` in a conversation.
    pub fn cover(&self, conversation: ConversationId, author: AccountId) -> bool {
        self.conversations.contains(&conversation) || self.accounts.contains_key(&author)
    }

    pub fn count(&self) -> usize {
        self.conversations.len() + self.accounts.len()
    }
}
