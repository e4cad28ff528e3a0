//! A conversation stream between `Open` and `Opened`.
//!
//! 1. The shell subscribes to the conversation's [`Live`](super::Live), so that no event is missed.
//! 2. It reads the view with a [`Lookup`](super::Lookup), and the [`OpenQuery`] with it.
//! 3. It calls [`Opening::accept`], or sends [`Opening::refusal`].
//!
//! Further frames of the client wait until then.

use bytes::Bytes;
use rove_protocol::error::Violation;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Closed, ConversationUp, KnownEvent, Limits, Message as _, Open, Opened};
use rove_protocol::registry::{ErrorCode, FrameType, Role, StreamMode};
use rove_protocol::session::server::Conversation as Protocol;

use super::{ConversationStream, Host};
use crate::command::Actor;
use crate::conversation::{ReadError, View, read};
use crate::store::StateRead;

#[derive(Debug)]
pub struct Opening {
    protocol: Protocol,
    actor: Actor,
    open: Open,
}

/// The read that opens a stream.
#[derive(Debug, Clone, Copy)]
pub struct OpenQuery {
    pub conversation: ConversationId,
    /// The newest seq that the client knows.
    pub seen: Seq,
    writer: WriterId,
    known: Option<KnownEvent>,
}

/// The result of an [`OpenQuery`].
#[derive(Debug)]
pub struct OpenRows {
    /// Whether the log contains the event that the client has named.
    has_known: bool,
    mode: StreamMode,
    last_post_no: PostNo,
    /// The read positions of all members. `None` if the stream has no receipts.
    positions: Option<Vec<(AccountId, Seq)>>,
}

impl OpenQuery {
    /// `mode_by_size` decides whether the members of a plain conversation fetch its events.
    pub fn read(
        &self,
        store: &impl StateRead,
        partition: PartitionId,
        view: &View,
        mode_by_size: impl FnOnce() -> StreamMode,
    ) -> Result<OpenRows, ReadError> {
        let id = self.conversation;
        // An account that has left gets its events sent even in a large group: its log has an end.
        let mode = if view.row.is_encrypted() {
            StreamMode::Encrypted
        } else if view.member.is_member() {
            mode_by_size()
        } else {
            StreamMode::Live
        };
        let positions = if view.row.member_count <= limits::RECEIPT_MEMBERS && view.member.is_member() {
            let members = read::members(store, partition, id, AccountId(0), limits::RECEIPT_MEMBERS as usize)?;
            Some(members.into_iter().map(|(account, row)| (account, row.read)).collect())
        } else {
            None
        };
        let last_post_no = read::last_post_no(store, partition, id, self.writer)?;
        Ok(OpenRows { has_known: self.has_known(store, partition)?, mode, last_post_no, positions })
    }

    fn has_known(&self, store: &impl StateRead, partition: PartitionId) -> Result<bool, ReadError> {
        let Some(known) = self.known else { return Ok(true) };
        let Some(event) = read::event(store, partition, self.conversation, known.seq)? else { return Ok(false) };
        Ok(read::EventPrefix::of(&event.body)?.message_id == known.message_id)
    }
}

impl Opening {
    /// Handles the first frame of a stream. Returns `None` for a frame that is ignored.
    pub fn new(actor: Actor, limits: &Limits, frame: RawFrame) -> Result<Option<Self>, Violation> {
        // Before `Open`, these are skipped even if they do not decode (ROVE-3.4-1).
        if matches!(frame.frame_type, FrameType::WatchStreamed | FrameType::StopStreamed) {
            return Ok(None);
        }
        let mut protocol = Protocol::new(limits);
        Ok(match ConversationUp::decode(frame)?.map(|frame| protocol.on_frame(frame)).transpose()? {
            Some(ConversationUp::Open(open)) => Some(Self { protocol, actor, open }),
            // The protocol machine rejects all other known frames here.
            _ => None,
        })
    }

    pub fn query(&self) -> OpenQuery {
        let Open { conversation, writer, seen, after, .. } = self.open;
        OpenQuery { conversation, seen: seen.max(after), writer, known: self.open.known() }
    }

    /// Returns the only frame of a stream that cannot be opened.
    pub fn refusal(&self, code: ErrorCode) -> Bytes {
        Closed { code, last_seq: self.open.after }.to_frame().into()
    }

    /// Queues `Opened`. `delivered_to` returns the last seq that a device of a member has stored.
    pub fn accept<H: Host>(
        &self,
        (view, rows): (View, OpenRows),
        delivered_to: impl Fn(AccountId) -> Seq,
        host: &mut H,
    ) -> Result<ConversationStream<H::Ticket>, ErrorCode> {
        let OpenRows { has_known: true, mode, last_post_no, positions } = rows else {
            return Err(ErrorCode::LogReplaced);
        };
        let live = host.live();
        live.found_mutual(view.row.consent.is_mutual());
        if let Some(positions) = &positions {
            live.want_receipts();
            for &(account, read) in positions {
                live.mark(account, delivered_to(account).min(view.row.head), read);
            }
        }
        let opened = Opened {
            head: view.end().max(self.open.after),
            last_post_no,
            mode,
            epoch: 1,
            role: view.member.role,
            read: view.read_position(),
            member_count: if view.member.role == Role::None { 0 } else { view.row.member_count },
        };
        // Queued as an answer, so that it is written before any event.
        host.send_answer(opened.to_frame().into());
        let mut protocol = self.protocol.clone();
        protocol.opened();
        Ok(ConversationStream::new(protocol, self.actor, &self.open, view, mode, positions.is_some()))
    }
}
