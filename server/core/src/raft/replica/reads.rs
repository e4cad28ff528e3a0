//! Linearizable reads, with Raft's `ReadIndex` in its safe form: the leader asks a majority whether
//! it still leads, and does not rely on clocks.
//!
//! A follower's request names its term in `log_term`, which Raft does not use there. That says the
//! same as a response to the leader's question. If the two are a majority, the leader answers at once.

use raft::eraftpb::{Message, MessageType};

use super::Replica;
use crate::raft::config::GroupMember;
use crate::raft::error::{MessageError, StepError};
use crate::raft::message::{PeerMessage, READ_CONTEXT, read_context};

/// The most unanswered read requests of a leader, its own and those of its followers. Each replica
/// has only a few, because a node combines waiting reads into one request. But a leader that cannot
/// reach a majority would collect them without end. Requests over the limit count as lost, and are
/// repeated.
const MAX_PENDING: usize = 256;

impl Replica {
    /// Requests the index to apply before a read, so that the read sees every write acknowledged
    /// until now. [`Outputs::reads`](super::Outputs::reads) contains the answer.
    ///
    /// The request can get lost without an error: there is no leader, the leader has not committed
    /// an entry of its term yet, or a message is lost. Repeat it after a few ticks with a new
    /// `context`. No replica of the group may have used that context before, not even before a
    /// restart: the answer to the earlier request would be too old.
    pub fn read_index(&mut self, context: u64) {
        if !self.has_room_for_read() {
            return;
        }
        let mut bytes = Vec::with_capacity(READ_CONTEXT);
        bytes.extend(self.config.id.to_be_bytes());
        bytes.extend(context.to_be_bytes());
        self.raw.read_index(bytes);
        self.cover_announced();
    }

    fn has_room_for_read(&self) -> bool {
        self.raw.raft.pending_read_count() + self.early_commit.waiting_reads() < MAX_PENDING
    }

    /// Returns whether Raft may handle a peer's request. [`check`] has already checked its context.
    pub(super) fn admits_read(&self, message: &Message) -> Result<bool, StepError> {
        if self.raw.raft.prs().get(message.from).is_none() {
            return Err(MessageError::UnknownPeer.into());
        }
        // A follower would forward the request in the name of the first sender, and the next
        // replica would reject it.
        Ok(self.leads() && self.has_room_for_read())
    }

    pub(super) fn announce_term(&self, message: &mut Message) {
        if message.get_msg_type() == MessageType::MsgReadIndex {
            message.log_term = self.raw.raft.term;
        }
    }

    /// Answers a request whose sender confirms this leader for a majority. Returns false if Raft
    /// must ask the others.
    pub(super) fn answers_read(&mut self, request: &mut Message) -> bool {
        let raft = &self.raw.raft;
        let is_confirmed = std::mem::take(&mut request.log_term) == raft.term
            && raft.prs().has_quorum(&[raft.id, request.from].into_iter().collect());
        if !is_confirmed || !self.leads_with_authority() {
            return false;
        }
        let index = raft.raft_log.committed.max(self.early_commit.announced_in(raft.term));
        let entries = request.take_entries();
        let mut response =
            Message { from: raft.id, to: request.from, term: raft.term, index, entries, ..Message::default() };
        response.set_msg_type(MessageType::MsgReadIndexResp);
        self.sendable.push(PeerMessage(response));
        true
    }

    /// Returns Raft's answers to the requests of this replica: context and index.
    pub(super) fn answered_reads(&self, states: Vec<raft::ReadState>) -> Vec<(u64, u64)> {
        let mine = |state: raft::ReadState| {
            let (member, context) = split(&state.request_ctx)?;
            (member == self.config.id).then_some((context, state.index))
        };
        states.into_iter().filter_map(mine).collect()
    }
}

/// Splits a context into the replica number and the id of its request.
fn split(context: &[u8]) -> Option<(GroupMember, u64)> {
    let (member, id) = context.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*member), u64::from_be_bytes(id.try_into().ok()?)))
}

/// Checks a peer's message about a read: a request must name its sender, and an answer must be for
/// `me`.
pub(in crate::raft) fn check(message: &Message, me: GroupMember) -> Result<(), MessageError> {
    let asks = message.get_msg_type() == MessageType::MsgReadIndex;
    let asker = if asks { message.from } else { me };
    match read_context(message).and_then(split) {
        // A request has no term. With a later one, it would unseat the leader.
        Some((member, _)) if member == asker && (message.term == 0) == asks => Ok(()),
        _ => Err(MessageError::Context),
    }
}
