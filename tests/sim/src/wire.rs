//! The messages between clients and nodes: the conversation stream, the inbox and a few requests,
//! as values in memory.

use bytes::Bytes;
use rove_core::command::{Actor, ConversationCommand};
use rove_protocol::error::DecodeError;
use rove_protocol::frame::{FrameDecoder, RawFrame};
use rove_protocol::ids::{AccountId, ConversationId, PostNo, RequestId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Fence, InboxDown, InboxOpen, Posted, Refused};
use rove_protocol::registry::{ErrorCode, Role, StreamType};

/// Identifies a connection between a client and a node. Never reused.
pub type SessionId = u64;

#[derive(Debug, Clone)]
pub enum ToNode {
    /// Opens the conversation. The first message of a session.
    Open {
        actor: Actor,
        conversation: ConversationId,
        writer: WriterId,
        /// The client's cursor.
        after: Seq,
        /// The newest head that the client knows.
        seen: Seq,
        fence: u64,
    },
    /// Requests a linearizable read of what [`ToClient::Opened`] contains.
    Confirm,
    Fence(Fence),
    /// The body of a `Post` frame.
    Post(PostNo, Bytes),
    /// The client has read up to this seq.
    Mark(Seq),
    /// Requests a linearizable read of the head.
    ReadHead(u64),
    /// Changes a conversation. The session needs no [`ToNode::Open`].
    Request(RequestId, ConversationId, Box<ConversationCommand>),
    /// Opens the inbox. The session needs no [`ToNode::Open`].
    Inbox(Actor, InboxOpen),
}

#[derive(Debug, Clone)]
pub enum ToClient {
    Opened {
        /// The last post number of the writer.
        last: PostNo,
        head: Seq,
        role: Role,
        read: Seq,
    },
    /// The same as in `Opened`, from a linearizable read.
    Confirmed {
        last: PostNo,
        head: Seq,
    },
    Fence(u64),
    Event(Seq, Bytes),
    /// A range of seqs that the client never receives.
    Unavailable(Seq, Seq),
    Posted(Posted),
    Refused(Refused),
    /// The answer to [`ToNode::ReadHead`]. `None` if the read failed.
    Head(u64, Option<Seq>),
    /// The last seq that a member has read, and the head.
    Receipt(AccountId, Seq, Seq),
    /// The answer to [`ToNode::Request`]. [`ErrorCode::None`] if it has succeeded.
    Response(RequestId, ErrorCode),
    Inbox(Vec<InboxDown>),
    Closed(ErrorCode),
}

/// Splits the bytes that a client sends on a stream into its type and its frames.
#[derive(Debug)]
pub struct StreamDecoder {
    decoder: FrameDecoder,
    kind: Option<StreamType>,
}

impl Default for StreamDecoder {
    fn default() -> Self {
        Self { decoder: FrameDecoder::new(limits::FRAME), kind: None }
    }
}

impl StreamDecoder {
    /// Returns the type of the stream, and the frames that these bytes complete.
    pub fn feed(&mut self, bytes: &Bytes) -> Result<(StreamType, Vec<RawFrame>), DecodeError> {
        self.decoder.feed(bytes);
        if self.kind.is_none() {
            self.kind = self.decoder.next_varint()?.and_then(|kind| u32::try_from(kind).ok()).map(StreamType);
        }
        let frames = std::iter::from_fn(|| self.decoder.next_frame().transpose()).collect::<Result<_, _>>()?;
        Ok((self.kind.ok_or(DecodeError::Truncated)?, frames))
    }
}
