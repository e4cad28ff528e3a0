//! The notes that nodes exchange about a streamed message. The order of variants and fields is the
//! format between nodes.

use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use serde::{Deserialize, Serialize};

/// Identifies a streamed message. Its event has the same writer.
pub type StreamedKey = (ConversationId, WriterId);

/// The parts of a streamed message that its first piece decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamedHead {
    pub backend: AccountId,
    pub author: AccountId,
    /// When the first piece arrived, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// 0 if the message answers none.
    pub reply_to: Seq,
    /// 0 outside of threads.
    pub thread: Seq,
    pub formatted: bool,
}

/// How much a node has of a message. Ordered: a later variant is more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extent {
    Nothing,
    Bytes(usize),
    Ended,
}

/// The position of a note in an exchange between two nodes. An exchange has at most four notes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hop {
    Ask,
    Reply,
    Repair,
    Repaired,
    /// Like `Ask`, while the backend waits for the acknowledgement of a piece.
    Piece,
}

/// The state of a message on the sending node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamedNote {
    pub key: StreamedKey,
    /// Chosen by the asking node, and the same in all notes of the exchange.
    pub round: u64,
    pub hop: Hop,
    pub(super) content: NoteContent,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum NoteContent {
    Unknown,
    Open(Tail),
    /// The seq of the event, or 0 if the backend has discarded the message.
    Ended(Seq),
    /// Like `Open`, with the last event before the first piece. Only for nodes with apply version
    /// 12.
    OpenAfter(Tail, Seq),
}

/// An open message, with its text from an offset to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Tail {
    pub(super) head: StreamedHead,
    pub(super) members_at: Seq,
    pub(super) stopped_by: Option<AccountId>,
    pub(super) pieces: u64,
    /// False if the node may have lost acknowledged pieces in a restart.
    pub(super) has_followed_live: bool,
    /// Durations, so that no two clocks are compared.
    pub(super) age_ms: u64,
    pub(super) idle_ms: u64,
    pub(super) offset: usize,
    pub(super) text: String,
}

impl StreamedNote {
    pub fn extent(&self) -> Extent {
        match &self.content {
            NoteContent::Unknown => Extent::Nothing,
            NoteContent::Open(tail) | NoteContent::OpenAfter(tail, _) => {
                Extent::Bytes(tail.offset.saturating_add(tail.text.len()))
            }
            NoteContent::Ended(_) => Extent::Ended,
        }
    }

    fn tail(&self) -> Option<&Tail> {
        match &self.content {
            NoteContent::Open(tail) | NoteContent::OpenAfter(tail, _) => Some(tail),
            NoteContent::Unknown | NoteContent::Ended(_) => None,
        }
    }

    pub(super) fn has_followed_live(&self) -> bool {
        self.tail().is_some_and(|tail| tail.has_followed_live)
    }

    /// Returns an upper bound of the encoded size.
    pub fn bytes(&self) -> usize {
        const FIXED_FIELDS: usize = 202;
        FIXED_FIELDS + self.tail().map_or(0, |tail| tail.text.len())
    }
}
