//! The rows of encrypted conversations.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, DeviceId, MessageId};
use serde::{Deserialize, Serialize};

use super::{ConversationRow, field, set_field};

/// The part of a conversation's row that only encrypted ones have.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Encryption {
    /// The message id of the last commit, or 0.
    pub(crate) epoch: u64,
    /// The roster number for which that commit was made, or 0.
    pub(crate) roster: u64,
    /// The number of commits.
    pub(crate) commits: u64,
}

impl ConversationRow {
    /// The id of the encryption in [`ConversationRow::more`].
    const ENCRYPTION: u32 = 3;

    /// Returns whether the conversation is encrypted end to end. Earlier apply versions have stored
    /// the setting without acting on it, so the setting does not tell.
    pub fn is_encrypted(&self) -> bool {
        self.more.iter().any(|field| field.id == Self::ENCRYPTION)
    }

    pub(crate) fn encryption(&self) -> Option<Encryption> {
        field(&self.more, Self::ENCRYPTION)
    }

    pub(crate) fn set_encryption(&mut self, encryption: Encryption) {
        set_field(&mut self.more, Self::ENCRYPTION, Some(&encryption));
    }
}

/// The members of an encrypted conversation. Apply cannot scan the rows of the members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RosterRow {
    /// The message id of the event that has last changed the list.
    pub(crate) changed: MessageId,
    /// Ascending.
    pub(crate) accounts: Vec<AccountId>,
}

/// The newest gate about the leaves of an account.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeavesRow {
    /// The directory's number of the gate.
    pub(crate) number: u64,
    /// The message id that the partition has given to the gate.
    pub(crate) stamp: MessageId,
    pub(crate) has_any: bool,
}

/// A commit without its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitRow {
    pub(crate) message_id: MessageId,
    pub(crate) author: AccountId,
    pub(crate) device: DeviceId,
    pub(crate) welcomed: Vec<DeviceId>,
    /// The lengths of its two records: for devices that follow it, and for welcomed ones.
    pub(crate) sizes: [u32; 2],
}

/// A part of a commit's record. Each fits into a response, which so reads nothing that it does not
/// send.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitPartRow {
    pub(crate) bytes: Bytes,
}

/// Records that a commit welcomes a device. The key contains everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WelcomeRow;
