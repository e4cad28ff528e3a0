//! The commands with which a backend controls its conversations.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::Role;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::apply_version::{WITH_BACKENDS, WITH_OVERSIGHT};
use crate::versioned::RowField;

/// The order of variants and fields is the format on disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppChange {
    /// Makes all changes or none. The outcome is `Conversation` if the group is new, and otherwise
    /// `Done`. The key of a deleted group gets a new one, with another id.
    Put(Box<AppGroup>),
    /// Deletes a message of any member, unless it is erased already. The backend need not be a
    /// member. The outcome is `Done`.
    DeleteMessage { conversation: ConversationId, seq: Seq },
    /// Like `Put`, and changes the backend's oversight of the group.
    PutWith(Box<AppGroup>, Oversight),
    /// Changes the oversight of any conversation of the backend. The outcome is `Done`.
    Oversee { conversation: ConversationId, oversight: Oversight },
    /// Gives a member a role. If it joins, it sees the whole history, and the messages from its
    /// absence are unread. The outcome is `Done`.
    HandOver { key: String, account: AccountId, role: Role },
    /// Removes a member, and hides the group and its history from it. The outcome is `Done`.
    Withdraw { key: String, account: AccountId },
}

/// Limit of the tags of a conversation. Each message rewrites one index row for each.
pub const TAGS: usize = 16;
/// Limit of a tag, in bytes: a prefix and a user's id.
pub const TAG_BYTES: usize = 160;

/// The tags and the preservation of a conversation. `None` keeps a value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Oversight {
    /// Replaces all tags. Members do not see them.
    pub tags: Option<BTreeSet<String>>,
    /// True keeps members from editing, deleting, and setting timers.
    pub preserve: Option<bool>,
}

impl Oversight {
    pub fn is_valid(&self) -> bool {
        let is_tag = |tag: &String| (1..=TAG_BYTES).contains(&tag.len());
        self.tags.as_ref().is_none_or(|tags| tags.len() <= TAGS && tags.iter().all(is_tag))
    }
}

/// The wanted state of a group. Other settings and members stay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppGroup {
    pub key: String,
    /// If false, a group that is missing or deleted gets `NotFound`.
    pub may_create: bool,
    pub settings: Vec<RowField>,
    /// [`Role::None`] removes a member. Only the backend is an owner.
    pub members: Vec<(AccountId, Role)>,
}

impl AppChange {
    pub fn conversation(&self, backend: AccountId) -> ConversationId {
        match self {
            Self::Put(group) | Self::PutWith(group, _) => conversation_of(backend, &group.key),
            Self::HandOver { key, .. } | Self::Withdraw { key, .. } => conversation_of(backend, key),
            Self::DeleteMessage { conversation, .. } | Self::Oversee { conversation, .. } => *conversation,
        }
    }

    /// Returns whether the change names its group by the app's key.
    pub(crate) fn has_key(&self) -> bool {
        !matches!(self, Self::DeleteMessage { .. } | Self::Oversee { .. })
    }

    pub(super) fn needs_version(&self) -> u16 {
        match self {
            Self::Put(_) | Self::DeleteMessage { .. } => WITH_BACKENDS,
            Self::PutWith(..) | Self::Oversee { .. } | Self::HandOver { .. } | Self::Withdraw { .. } => WITH_OVERSIGHT,
        }
    }
}

/// Returns the id of the first group with a key. If that group is deleted, its row names the
/// successor, in the same partition. Stored groups are found by this id, so it never changes.
pub fn conversation_of(backend: AccountId, key: &str) -> ConversationId {
    let digest = Sha256::new().chain_update(b"rove/1 key").chain_update(key).finalize();
    ConversationId::group(backend, std::array::from_fn(|index| digest[index]))
}
