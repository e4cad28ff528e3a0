//! Elections, handovers of leadership, and whether peers respond.

use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};

use super::Replica;
use crate::raft::config::{GroupMember, MAX_FULL_INFLIGHT, MAX_INFLIGHT, MAX_MESSAGE_BYTES};
use crate::raft::message::PeerMessage;

impl Replica {
    /// Returns whether this replica may take over the leadership.
    pub(super) fn may_lead(&self) -> bool {
        self.installing.is_none() && self.paused.is_none()
    }

    /// Starts an election now, if this replica is a voter and may lead.
    pub fn campaign(&mut self) {
        // Raft would let a learner start one, and a replica that knows no members would win.
        if self.raw.raft.promotable() && self.may_lead() {
            // Fails only if this replica leads, or must apply a membership change first.
            let _ = self.raw.campaign();
        }
    }

    /// Starts an election now if this replica is the only voter: there is no leader to wait for.
    pub fn campaign_if_alone(&mut self) {
        let voters = self.raw.raft.prs().conf().voters();
        if voters.ids().len() == 1 && voters.contains(self.config.id) {
            self.campaign();
        }
    }

    /// Starts to hand over the leadership to `to`. Returns false if this replica does not lead, or
    /// if `to` is not another voter with the history.
    ///
    /// Proposals are rejected during the handover. If `to` has not taken over after an election
    /// timeout, the handover is cancelled and this replica continues to lead. A handover to
    /// another replica cancels it at once.
    pub fn transfer_leadership(&mut self, to: GroupMember) -> bool {
        let voter = self.raw.raft.prs().conf().voters().contains(to);
        if !self.leads() || to == self.config.id || !voter || self.is_thin(to) {
            return false;
        }
        self.raw.transfer_leader(to);
        self.is_transferring()
    }

    /// Asks the follower with the longest log to start an election now. Its timer would be late: a
    /// slow leader has lengthened the timeout, and its queued entries keep restarting it.
    pub(super) fn call_election(&mut self) {
        let from = self.config.id;
        let others = self.voters().into_iter().filter(|to| *to != from && !self.is_thin(*to) && self.answers(*to));
        if let Some(to) = others.max_by_key(|to| self.progress_of(*to).0) {
            let mut message = Message { from, to, term: self.raw.raft.term, ..Message::default() };
            message.set_msg_type(MessageType::MsgTimeoutNow);
            self.sendable.push(PeerMessage(message));
        }
    }

    pub fn voters(&self) -> Vec<GroupMember> {
        self.conf_state().get_voters().to_vec()
    }

    /// Returns the last index that `member` is known to have, and whether it responds and can be
    /// sent entries. Only a leader knows this.
    pub fn progress_of(&self, member: GroupMember) -> (u64, bool) {
        let progress = self.raw.raft.prs().get(member);
        progress.map_or((0, false), |progress| {
            (progress.matched, self.answers(member) && progress.state != ProgressState::Snapshot)
        })
    }

    /// Returns whether `member` was heard within an election timeout. Raft's own flag is not
    /// enough: the leader clears it whenever it counts its followers, and it stays clear until the
    /// next response.
    pub(super) fn answers(&self, member: GroupMember) -> bool {
        let within = self.timeout_ticks();
        self.heard.get(&member).is_some_and(|at| self.ticks - at <= within)
    }

    /// Limits the bytes in flight to the sender of a response. Raft only counts messages.
    pub(super) fn limit_in_flight(&mut self, response: &Message) {
        if self.leads() && !response.reject {
            let bytes = MAX_FULL_INFLIGHT as u64 * MAX_MESSAGE_BYTES;
            let is_far_behind = self.raw.store().has_more_after(response.index, bytes);
            let messages = if is_far_behind { MAX_FULL_INFLIGHT } else { MAX_INFLIGHT };
            self.raw.raft.adjust_max_inflight_msgs(response.from, messages);
        }
    }

    pub fn is_transferring(&self) -> bool {
        self.leads() && self.raw.raft.lead_transferee.is_some()
    }
}
