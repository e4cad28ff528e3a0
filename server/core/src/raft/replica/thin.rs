//! A [thin replica](crate::thin) in its Raft group.
//!
//! It is a [paused](super::paused) replica with a state: it hands out no entries, and its applied
//! index follows the results that it writes. Its responses tell the leader that it lacks the
//! history, in a field that Raft does not use there. So a leader that knows its progress also knows
//! that it must not get a vote or the leadership.
//!
//! A whole replica whose member map lets it drop the history gets no vote either: it could be thin
//! before the change arrives. If a late response causes a thin voter anyway, that voter keeps its
//! log until it has filled. It may have the only copy of an entry that a whole voter needs.

use raft::eraftpb::{Message, MessageType};
use raft::{GetEntriesContext, Storage as _};

use super::Replica;
use super::paused::Paused;
use crate::raft::config::GroupMember;
use crate::raft::message::PeerMessage;
use crate::raft::outputs::{Committed, Membership};

/// The values of the field in a response. It is 0 if the replica has the history and keeps it.
const LACKS: u64 = 1;
const MAY_DROP: u64 = 2;

fn is_response(message: &Message) -> bool {
    matches!(message.get_msg_type(), MessageType::MsgAppendResponse | MessageType::MsgHeartbeatResponse)
}

impl Replica {
    /// Sets whether the state lacks the history. When it has the history again, all results must be
    /// applied: the entries after them are handed out.
    pub fn set_thin(&mut self, is_thin: bool) {
        self.is_thin = is_thin;
        match self.paused {
            None | Some(Paused::Replaying(_)) if is_thin => self.paused = Some(Paused::Thin),
            Some(Paused::Thin) if !is_thin => self.resume(),
            _ => {}
        }
    }

    fn resume(&mut self) {
        let next = self.applied + 1;
        let end = self.handed_out + 1;
        // A snapshot that is being installed replaces these entries.
        let in_memory = if next >= end || self.installing.is_some() {
            Ok(Vec::new())
        } else {
            self.raw.store().entries(next, end, None, GetEntriesContext::empty(true))
        };
        self.withheld = in_memory.iter().flatten().map(Committed::of).collect();
        self.paused = in_memory.is_err().then_some(Paused::Replaying(self.applied));
    }

    /// Sets whether this replica, if it has no state, asks for a snapshot without the history, and
    /// whether its member map lets it drop the history.
    pub fn set_spread(&mut self, is_spread: bool, may_drop: bool) {
        (self.is_spread, self.may_drop) = (is_spread, may_drop);
    }

    /// Returns whether this replica votes in the group of a snapshot.
    pub fn votes_in(&self, snapshot: &PeerMessage) -> bool {
        let group = snapshot.0.get_snapshot().get_metadata().get_conf_state();
        group.voters.iter().chain(&group.voters_outgoing).any(|voter| *voter == self.config.id)
    }

    /// Returns whether this leader has proposed a change of the members that is not applied yet.
    pub fn changes_members(&self) -> bool {
        self.leads() && self.raw.raft.has_pending_conf()
    }

    /// Returns the last entry that is committed and on the disk of this replica, if the replica may
    /// write results now.
    pub fn follows_to(&self) -> Option<u64> {
        (matches!(self.paused, Some(Paused::Thin)) && self.installing.is_none()).then_some(self.handed_out)
    }

    /// Returns the last entry that was handed out, if the replica applies its log as usual.
    pub fn applies_to(&self) -> Option<u64> {
        (self.may_lead() && self.withheld.is_empty()).then_some(self.handed_out)
    }

    /// Asks for a copy of the state, because no replica has the next result.
    pub fn restore(&mut self) {
        if self.follows_to().is_some() {
            self.paused = Some(Paused::Restoring);
        }
    }

    /// Returns whether a member has told this leader that it lacks the history.
    pub fn is_thin(&self, member: GroupMember) -> bool {
        self.thin_members.get(&member) == Some(&LACKS)
    }

    /// Returns whether a member has told this leader that it has the history, and keeps it.
    pub(super) fn stays_whole(&self, member: GroupMember) -> bool {
        !self.thin_members.contains_key(&member)
    }

    /// Lets Raft count all committed entries as applied. It would not stand for election while a
    /// change of the members waits for its result.
    pub(super) fn tick_thin(&mut self) {
        if self.follows_to().is_some_and(|committed| committed > self.raw.raft.raft_log.applied) {
            self.raw.advance_apply_to(self.handed_out);
        }
    }

    pub(super) fn announce_thin(&self, message: &mut Message) {
        let has_none = || !self.has_state() || self.membership() == Membership::Joining;
        let lacks = self.is_thin || self.is_spread && has_none();
        if (lacks || self.may_drop) && is_response(message) {
            message.deprecated_priority = if lacks { LACKS } else { MAY_DROP };
        }
    }

    pub(super) fn hear_thin(&mut self, message: &mut Message) {
        let is_relevant = message.deprecated_priority != 0 || !self.thin_members.is_empty();
        if !is_relevant || !is_response(message) {
            return;
        }
        match std::mem::take(&mut message.deprecated_priority) {
            0 => self.thin_members.remove(&message.from),
            said => self.thin_members.insert(message.from, said),
        };
    }
}
