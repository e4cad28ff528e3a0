//! The messages between the replicas of a group, and their checks.

use std::fmt;

use bytes::Bytes;
use protobuf::Message as _;
use raft::eraftpb::{ConfChangeV2, EntryType, Message, MessageType};

use super::config::GroupMember;
use super::error::MessageError;
use super::replica::reads;

/// The most bytes of an encoded message, checked before it is decoded. Raft's limit of 1 MiB can be
/// exceeded by one entry, which is no larger than that. The rest is for headers.
pub(super) const MAX_ENCODED: usize = 3 * 1024 * 1024;

/// Bytes of a read's context: the id of the replica and the id of its request.
pub(super) const READ_CONTEXT: usize = 16;

/// The most bytes of a message's context. Heartbeats carry that of a read. A candidate that takes
/// over leadership on request sends a constant of the same size.
const MAX_CONTEXT: usize = 16;

/// A Raft message from one replica of a group to another.
#[derive(Clone, PartialEq)]
pub struct PeerMessage(pub(super) Message);

impl PeerMessage {
    pub fn from(&self) -> GroupMember {
        self.0.from
    }

    pub fn to(&self) -> GroupMember {
        self.0.to
    }

    /// Returns whether the message carries entries. It may then wait behind heartbeats and votes.
    pub fn carries_entries(&self) -> bool {
        !self.0.entries.is_empty()
    }

    /// Returns whether this is a heartbeat that no read and no early commit waits for.
    pub(crate) fn is_heartbeat(&self) -> bool {
        self.0.get_msg_type() == MessageType::MsgHeartbeat && self.0.context.is_empty() && self.0.log_term == 0
    }

    /// Returns whether this is a heartbeat response that no read waits for.
    pub(crate) fn is_sign_of_life(&self) -> bool {
        self.0.get_msg_type() == MessageType::MsgHeartbeatResponse && self.0.context.is_empty()
    }

    /// Returns the term and index up to which the sender acknowledges the leader's log. `None` if
    /// the message is no acknowledgement.
    pub(crate) fn accepts(&self) -> Option<(u64, u64)> {
        let accepts = self.0.get_msg_type() == MessageType::MsgAppendResponse && !self.0.reject;
        accepts.then_some((self.0.term, self.0.index))
    }

    /// Returns the last index of the snapshot that the message describes, if any.
    pub fn snapshot_index(&self) -> Option<u64> {
        let is_snapshot = self.0.get_msg_type() == MessageType::MsgSnapshot;
        is_snapshot.then(|| self.0.get_snapshot().get_metadata().index)
    }

    /// Returns the number of bytes that [`PeerMessage::put`] appends.
    ///
    /// # Errors
    /// [`MessageError::TooLarge`] if the receiver would reject them.
    pub fn encoded_len(&self) -> Result<usize, MessageError> {
        let length = self.0.compute_size() as usize;
        if length > MAX_ENCODED { Err(MessageError::TooLarge(length)) } else { Ok(length) }
    }

    /// Appends the message in its form for the network.
    ///
    /// # Panics
    /// Never: the message has no required fields, and a vector is never full.
    pub fn put(&self, out: &mut Vec<u8>) {
        #[allow(clippy::expect_used, reason = "no field is required, and a growing vector is never full")]
        self.0.write_to_vec(out).expect("protobuf writes to a vector");
    }

    /// Encodes the message for the network.
    ///
    /// # Errors
    /// As [`PeerMessage::encoded_len`].
    pub fn encode(&self) -> Result<Bytes, MessageError> {
        let mut bytes = Vec::with_capacity(self.encoded_len()?);
        self.put(&mut bytes);
        Ok(bytes.into())
    }

    /// Decodes a message whose entries share the memory of `bytes`.
    pub fn decode(bytes: &Bytes) -> Result<Self, MessageError> {
        if bytes.len() > MAX_ENCODED {
            return Err(MessageError::TooLarge(bytes.len()));
        }
        Message::parse_from_carllerche_bytes(bytes)
            .map(Self)
            .map_err(|error| MessageError::Malformed(error.to_string()))
    }

    /// Checks everything that does not depend on the log.
    pub(super) fn check(&self, me: GroupMember) -> Result<(), MessageError> {
        let message = &self.0;
        if message.to != me {
            return Err(MessageError::NotForUs { to: message.to });
        }
        if message.context.len() > MAX_CONTEXT {
            return Err(MessageError::Context);
        }
        if matches!(message.get_msg_type(), MessageType::MsgReadIndex | MessageType::MsgReadIndexResp) {
            return reads::check(message, me);
        }
        // Raft does not forward proposals here, and snapshots have their own streams.
        if !matches!(
            message.get_msg_type(),
            MessageType::MsgAppend
                | MessageType::MsgAppendResponse
                | MessageType::MsgRequestVote
                | MessageType::MsgRequestVoteResponse
                | MessageType::MsgRequestPreVote
                | MessageType::MsgRequestPreVoteResponse
                | MessageType::MsgHeartbeat
                | MessageType::MsgHeartbeatResponse
                | MessageType::MsgTimeoutNow
        ) {
            return Err(MessageError::Kind);
        }
        // Raft would take a message without a term for a local one.
        if message.term == 0 {
            return Err(MessageError::NoTerm);
        }
        let mut due = message.index;
        let mut term = message.log_term;
        for entry in &message.entries {
            due = due.checked_add(1).ok_or(MessageError::Entries)?;
            let known = match entry.get_entry_type() {
                EntryType::EntryNormal => true,
                EntryType::EntryConfChangeV2 => ConfChangeV2::parse_from_bytes(&entry.data).is_ok(),
                EntryType::EntryConfChange => false,
            };
            if entry.index != due || entry.term < term || !known {
                return Err(MessageError::Entries);
            }
            term = entry.term;
        }
        Ok(())
    }
}

/// Returns the context of a message about a read, if it contains nothing else.
pub(super) fn read_context(message: &Message) -> Option<&[u8]> {
    match &*message.entries {
        [entry] if entry.data.len() == READ_CONTEXT && entry.context.is_empty() => Some(&entry.data),
        _ => None,
    }
}

impl fmt::Debug for PeerMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let m = &self.0;
        write!(
            f,
            "{:?} {}→{} term {} at {}:{} +{} commit {}{}",
            m.get_msg_type(),
            m.from,
            m.to,
            m.term,
            m.log_term,
            m.index,
            m.entries.len(),
            m.commit,
            if m.reject { " reject" } else { "" }
        )
    }
}
