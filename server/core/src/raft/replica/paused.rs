//! A replica that applies nothing, although its log is sound.
//!
//! A vote and an acknowledgement depend only on the log, so this replica still gives both. There
//! are three reasons:
//!
//! **Thin**: the state [lacks the history](super::thin), and follows the results of other replicas.
//!
//! **Halted**: this program cannot apply an entry, because of a bug, or because a newer release has
//! written it. The state before the entry is sound. The replica never leads. After an update, the
//! program continues with this entry.
//!
//! **Restoring**: the state is lost or damaged.
//!
//! 1. The heartbeat responses of the replica ask the leader for a copy of the state.
//! 2. The leader sends a snapshot. It continues to send entries, because this replica still needs
//!    them: Raft's own requests for snapshots would stop them.
//! 3. When this replica knows that the last entry of the copy is committed,
//!    [`Outputs::copy`](crate::raft::Outputs::copy) replaces the state.
//! 4. The entries after the copy are handed out from the log ([`Replica::restored`]). Many of them
//!    may be only on disk ([`Replica::spill`]), so they are read and applied in portions.
//!
//! If the log of the leader no longer has the next entry of this replica, the replica gets an
//! ordinary snapshot instead, which replaces both state and log. Nothing older is handed out after
//! it.
//!
//! A restoring replica leads only if nobody else can: it may be the only one that is left with some
//! committed entry. As a leader, it sends its log to the others, and hands over the leadership to
//! the first one that has nearly all of it.

use raft::eraftpb::{Message, MessageType, Snapshot};
use raft::{GetEntriesContext, INVALID_ID, StateRole, Storage as _};

use super::Replica;
use super::members::PROMOTE_LAG;
use crate::raft::config::{GroupMember, MAX_COMMITTED_BYTES};
use crate::raft::memory_log::{Truncated, Truncation};
use crate::raft::outputs::{Committed, Install};

/// Election timeouts without a leader after which a replica without a state stands for election:
/// long enough for several elections among the others.
const LAST_RESORT: usize = 8;

/// The reason why a replica applies nothing.
#[derive(Debug)]
pub(super) enum Paused {
    /// This program cannot apply the next entry. Another release continues from there.
    Halted,
    Thin,
    /// The state is lost, and the replica waits for a copy.
    Restoring,
    /// A copy is staged. It is installed when its last entry is known to be committed.
    Staged(Install),
    Installing(Install),
    /// The copy is current. The committed entries after this one are handed out from the log.
    Replaying(u64),
}

impl Replica {
    /// Keeps this replica from leading, in each tick. The tick `counts` for the election timer, or
    /// does not.
    pub(super) fn tick_paused(&mut self, counts: bool) {
        self.tick_thin();
        if self.follows_to().is_some() && !self.raw.raft.promotable() {
            return;
        }
        let halted = self.is_halted();
        let time_out = self.config.election_ticks.start;
        let raft = &mut self.raw.raft;
        self.leaderless_ticks =
            if raft.leader_id == INVALID_ID { self.leaderless_ticks + usize::from(counts) } else { 0 };
        let leads = raft.state == StateRole::Leader;
        let times_out = counts && raft.election_elapsed + 1 >= time_out;
        let stands = !halted && self.leaderless_ticks >= LAST_RESORT * time_out;
        if times_out && (raft.state == StateRole::Follower && !stands || leads && halted) {
            // It no longer follows its leader, so that it can vote for another one.
            raft.become_follower(raft.term, INVALID_ID);
        } else if leads && !self.is_transferring() {
            self.hand_over_to_any();
        }
    }

    /// Hands over the leadership to a voter that has a state and nearly the whole log, if there is
    /// one. Raft sends the last few entries during the handover: under load, some always lack.
    fn hand_over_to_any(&mut self) {
        let needed = self.raw.raft.raft_log.last_index().saturating_sub(PROMOTE_LAG);
        let has_log = |id: &GroupMember| matches!(self.progress_of(*id), (matched, true) if matched >= needed);
        let has_state = |id: &GroupMember| *id != self.config.id && !self.copies.contains(id) && !self.is_thin(*id);
        let mut others = self.voters().into_iter().filter(has_state);
        if let Some(heir) = others.find(has_log) {
            self.transfer_leadership(heir);
        }
    }

    /// Returns whether this replica has no usable state. It votes, but applies nothing.
    pub fn is_restoring(&self) -> bool {
        !matches!(self.paused, None | Some(Paused::Halted | Paused::Thin))
    }

    /// Returns whether this replica has a state, which may lack the newest entries.
    pub(super) fn has_state(&self) -> bool {
        matches!(self.paused, None | Some(Paused::Halted | Paused::Thin | Paused::Replaying(_)))
    }

    /// Returns whether this program cannot apply the next entry. The state before it is sound.
    pub fn is_halted(&self) -> bool {
        matches!(self.paused, Some(Paused::Halted))
    }

    /// Notes that this program cannot apply an entry that was handed out. From now on, the replica
    /// applies nothing, but still votes and acknowledges entries.
    pub fn halt(&mut self) {
        if self.has_state() {
            self.paused = Some(Paused::Halted);
        }
    }

    /// Reports that the state in [`Outputs::copy`](crate::raft::Outputs::copy) is current and
    /// durable. Returns its last entry. The entries after it follow in the next outputs.
    pub fn restored(&mut self) -> Option<Truncated> {
        let Some(Paused::Installing(copy)) = self.paused.take_if(|at| matches!(at, Paused::Installing(_))) else {
            return None;
        };
        if copy.index < self.raw.store().truncated().index {
            // The disk had no space for the entries after the copy.
            self.paused = Some(Paused::Restoring);
            return None;
        }
        self.advance_applied(copy.index);
        self.withheld.clear();
        self.paused = Some(if self.is_thin { Paused::Thin } else { Paused::Replaying(copy.index) });
        Some(Truncated { index: copy.index, term: copy.term })
    }

    /// Returns the next entries to apply after a copy of the state, when the previous ones are
    /// applied. Entries that are only on disk must be [`fetched`](Replica::fetched) first.
    pub(super) fn replay(&mut self) -> Vec<Committed> {
        if self.paused.is_none() {
            return std::mem::take(&mut self.withheld);
        }
        let Some(next) = self.next_replayed() else { return Vec::new() };
        if next > self.handed_out {
            self.paused = None;
            self.withheld.clear();
            return Vec::new();
        }
        let mut entries = std::mem::take(&mut self.withheld);
        if entries.is_empty() {
            let in_memory = GetEntriesContext::empty(true);
            let found = self.raw.store().entries(next, self.handed_out + 1, MAX_COMMITTED_BYTES, in_memory);
            entries = found.unwrap_or_default().iter().map(Committed::of).collect();
        }
        if let Some(last) = entries.last() {
            self.paused = Some(Paused::Replaying(last.index));
        }
        entries
    }

    /// Returns the next entry to apply after a copy of the state, if all earlier ones are applied.
    pub(super) fn next_replayed(&self) -> Option<u64> {
        match self.paused {
            Some(Paused::Replaying(after)) if self.applied >= after && self.installing.is_none() => Some(after + 1),
            _ => None,
        }
    }

    /// Returns the entry after which this replica needs its own log: for a copy of the state, or as
    /// a [thin](super::thin) voter.
    pub(super) fn withheld_after(&self) -> Option<u64> {
        match &self.paused {
            None | Some(Paused::Halted) => None,
            Some(Paused::Thin) if self.raw.raft.promotable() => Some(self.raw.store().truncated().index),
            Some(Paused::Thin) => {
                Some(self.applied).filter(|applied| *applied < self.raw.store().memory_begins().index)
            }
            // A copy can end anywhere in the log.
            Some(Paused::Restoring) => Some(self.raw.store().truncated().index),
            Some(Paused::Staged(copy) | Paused::Installing(copy)) => Some(copy.index),
            Some(Paused::Replaying(after)) => Some(*after),
        }
    }

    /// Waits for another copy of the state if the next entries are only on disk. They cannot be
    /// read.
    pub(super) fn stop_replay(&mut self) {
        let begins = self.raw.store().memory_begins().index;
        if matches!(self.paused, Some(Paused::Replaying(after)) if after < begins) {
            self.paused = Some(Paused::Restoring);
        }
    }

    /// Removes the committed entries from memory that wait for a copy of the state. They stay on
    /// disk. Returns the write for the disk, if there is one.
    pub fn spill(&mut self) -> Option<Truncation> {
        if !self.is_restoring() {
            return None;
        }
        // Before an election, Raft searches all entries that are not applied, and finds only those
        // in memory.
        if self.handed_out > self.raw.raft.raft_log.applied {
            self.raw.advance_apply_to(self.handed_out);
        }
        self.truncate(self.handed_out)
    }

    /// Returns the staged copy if it can be installed now.
    pub(super) fn take_copy(&mut self) -> Option<Install> {
        match &self.paused {
            Some(Paused::Staged(copy)) if copy.index <= self.handed_out && self.installing.is_none() => {
                let copy = copy.clone();
                self.paused = Some(Paused::Installing(copy.clone()));
                Some(copy)
            }
            _ => None,
        }
    }

    /// Accepts a staged snapshot as a copy of the state, if this replica needs one and has its last
    /// entry in the log.
    pub(super) fn stage_copy(&mut self, snapshot: &Snapshot) -> bool {
        let metadata = snapshot.get_metadata();
        let log = &self.raw.raft.raft_log;
        let continues = metadata.index <= log.committed && self.term_at(metadata.index) == Some(metadata.term);
        // A thin replica has a state until then, which must not go back in time.
        let taken = continues && metadata.index >= self.applied && matches!(self.paused, Some(Paused::Restoring));
        if taken {
            self.paused = Some(Paused::Staged(Install {
                index: metadata.index,
                term: metadata.term,
                conf_state: metadata.get_conf_state().clone(),
            }));
        }
        taken
    }

    /// Lets a heartbeat response ask the leader for a copy of the state. Older releases ignore
    /// that.
    pub(super) fn ask_for_copy(&self, message: &mut Message) {
        if matches!(self.paused, Some(Paused::Restoring)) && message.get_msg_type() == MessageType::MsgHeartbeatResponse
        {
            message.request_snapshot = 1;
        }
    }

    /// Notes that a follower asks this leader for a copy of its state.
    pub(super) fn note_request(&mut self, response: &mut Message) {
        let asks = std::mem::take(&mut response.request_snapshot) != raft::INVALID_INDEX;
        // A request may have been on its way while the last copy arrived.
        let late = self.copied.get(&response.from).is_some_and(|at| self.ticks <= at + self.timeout_ticks());
        if asks && !late && self.leads() && self.raw.raft.prs().get(response.from).is_some() {
            self.copies.insert(response.from);
            self.raw.store().want(response.from);
        }
    }

    /// Returns whether a snapshot for `to` is only a copy of the state: the replica has asked for
    /// it, and the log still has its next entries.
    pub(super) fn is_copy_for(&self, to: GroupMember) -> bool {
        let next = self.raw.raft.prs().get(to).map(|progress| progress.next_idx);
        self.copies.contains(&to) && next.is_some_and(|next| self.term_at(next.saturating_sub(1)).is_some())
    }

    /// Returns whether this replica leads, and another one needs a copy of its state. It may then
    /// have the only one.
    pub fn is_copied(&self) -> bool {
        self.leads() && !self.copies.is_empty()
    }

    /// Notes the end of a snapshot for `to`.
    pub(super) fn copy_ended(&mut self, to: GroupMember, ok: bool) {
        if self.copies.remove(&to) && ok {
            self.copied.insert(to, self.ticks);
        }
    }
}
