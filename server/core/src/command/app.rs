//! The commands with which a back end controls its conversations.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::Role;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::versioned::RowField;

/// The order of variants and fields is the format on disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppChange {
    /// Makes all changes or none. The outcome is `Conversation` if the group is new, and otherwise
    /// `Done`. The key of a deleted group gets a new one, with another id.
    Put(Box<AppGroup>),
    /// Deletes a message of any member, unless it is erased already. The back end need not be a
    /// member. The outcome is `Done`.
    DeleteMessage { conversation: ConversationId, seq: Seq },
}

/// The wanted state of a group. Other settings and members stay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppGroup {
    pub key: String,
    /// If false, a group that is missing or deleted gets `NotFound`.
    pub may_create: bool,
    pub settings: Vec<RowField>,
    /// [`Role::None`] removes a member. Only the back end is an owner.
    pub members: Vec<(AccountId, Role)>,
}

impl AppChange {
    pub fn conversation(&self, backend: AccountId) -> ConversationId {
        match self {
            Self::Put(group) => conversation_of(backend, &group.key),
            Self::DeleteMessage { conversation, .. } => *conversation,
        }
    }
}

/// Returns the id of the first group with a key. If that group is deleted, its row names the
/// successor, in the same partition. Stored groups are found by this id, so it never changes.
pub fn conversation_of(backend: AccountId, key: &str) -> ConversationId {
    let digest = Sha256::new().chain_update(b"rove/1 key").chain_update(key).finalize();
    ConversationId::group(backend, std::array::from_fn(|index| digest[index]))
}
