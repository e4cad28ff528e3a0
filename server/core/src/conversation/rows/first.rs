//! The first version of the rows that have a second one.
//!
//! These structs never change: they are on disk, and the state hashes of apply version 1 depend on
//! them.
//!
//! The first version has no message counts. When such a row is read, every event up to then counts
//! as a message, and everything that was read counts as seen.

use rove_protocol::ids::{AccountId, MessageId, Seq};
use rove_protocol::registry::{ConversationKind, Role};
use serde::{Deserialize, Serialize};

use super::{ConversationRow, MemberRow, Standing};

#[derive(Serialize, Deserialize)]
pub(super) struct FirstConversationRow {
    kind: ConversationKind,
    title: String,
    head: Seq,
    last_message_id: MessageId,
    last_event_time_ms: u64,
    member_count: u32,
    owner_count: u32,
    peers: [AccountId; 2],
}

impl From<&ConversationRow> for FirstConversationRow {
    fn from(row: &ConversationRow) -> Self {
        Self {
            kind: row.kind,
            title: row.title.clone(),
            head: row.head,
            last_message_id: row.last_message_id,
            last_event_time_ms: row.last_event_time_ms,
            member_count: row.member_count,
            owner_count: row.owner_count,
            peers: row.peers,
        }
    }
}

impl From<FirstConversationRow> for ConversationRow {
    fn from(row: FirstConversationRow) -> Self {
        Self {
            title: row.title,
            head: row.head,
            last_message_id: row.last_message_id,
            last_event_time_ms: row.last_event_time_ms,
            member_count: row.member_count,
            owner_count: row.owner_count,
            messages: row.head.0,
            last_message: row.head,
            ..Self::empty(row.kind, row.peers)
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct FirstMemberRow {
    role: Role,
    joined: Seq,
    left: Option<Seq>,
    read: Seq,
    earlier: Vec<(Seq, Seq)>,
}

impl From<&MemberRow> for FirstMemberRow {
    fn from(row: &MemberRow) -> Self {
        Self { role: row.role, joined: row.joined, left: row.left, read: row.read, earlier: row.earlier.clone() }
    }
}

impl From<FirstMemberRow> for MemberRow {
    fn from(row: FirstMemberRow) -> Self {
        Self {
            role: row.role,
            joined: row.joined,
            left: row.left,
            read: row.read,
            earlier: row.earlier,
            seen: row.read.0,
            mentions: Vec::new(),
            preferences: Vec::new(),
            standing: Standing::Joined,
            hidden: Vec::new(),
            changed: MessageId(0),
            more: Vec::new(),
        }
    }
}
