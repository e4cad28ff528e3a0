//! The membership of a group, and its changes.
//!
//! 1. The leader checks a change and proposes it as a log entry ([`Replica::propose_members`]). If
//!    it concerns more than one member, Raft uses a joint configuration.
//! 2. Each replica changes its membership when the committed entry is handed out to be applied.
//! 3. The new membership is stored with the index of that entry, in the log's storage
//!    ([`Persist::conf_state`]) and in snapshots.
//! 4. After a restart, a replica takes from the log only the changes that its stored membership
//!    lacks. So each change takes effect once. The log is not truncated past a change that is not
//!    stored.
//!
//! A joint configuration ends by itself: the leader proposes its end when it has applied its
//! beginning. If the leader fails, the next one does this when it has applied its log.

use protobuf::Message as _;
use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2, ConfState, Entry};
use raft::{Changer, ProgressState, StateRole};

use super::Replica;
use crate::raft::config::{GroupMember, node_of};
use crate::raft::error::{MembersError, ReplicaError};
use crate::raft::outputs::{Group, Membership, Persist, Progress};

/// The most entries that a learner may lack when it becomes a voter. Under load, the last few are
/// always in flight. If it lacked more, a group that has just lost another voter could commit
/// nothing until the learner has them.
pub(super) const PROMOTE_LAG: u64 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a new replica, which does not vote yet. It starts without members and gets a snapshot.
    AddLearner(GroupMember),
    /// Makes a learner a voter. It must have caught up.
    Promote(GroupMember),
    /// Makes a voter a learner. It still receives the log.
    Demote(GroupMember),
    /// Removes a member. It may return under the same replica number only if it has kept all its
    /// data.
    Remove(GroupMember),
    /// Replaces a voter with a learner that has caught up, in one joint change. The group is never
    /// smaller or less safe in between.
    Replace { old: GroupMember, new: GroupMember },
}

impl MemberChange {
    fn singles(self) -> Vec<ConfChangeSingle> {
        let single = |kind: ConfChangeType, node_id| {
            let mut single = ConfChangeSingle { node_id, ..ConfChangeSingle::default() };
            single.set_change_type(kind);
            single
        };
        match self {
            Self::AddLearner(id) | Self::Demote(id) => vec![single(ConfChangeType::AddLearnerNode, id)],
            Self::Promote(id) => vec![single(ConfChangeType::AddNode, id)],
            Self::Remove(id) => vec![single(ConfChangeType::RemoveNode, id)],
            Self::Replace { old, new } => {
                vec![single(ConfChangeType::AddNode, new), single(ConfChangeType::RemoveNode, old)]
            }
        }
    }
}

/// The membership of the group, and how much of it is stored.
pub(super) struct Members {
    pub(super) state: ConfState,
    /// The index of the last change.
    pub(super) index: u64,
    /// The index of the last change that is stored.
    pub(super) saved: u64,
    /// Whether the next write must include the membership.
    pub(super) unsaved: bool,
}

impl Members {
    pub(super) fn set(&mut self, mut state: ConfState, index: u64) {
        // Raft keeps unordered sets, but the same membership must have the same bytes on every
        // replica.
        state.voters.sort_unstable();
        state.voters_outgoing.sort_unstable();
        state.learners.sort_unstable();
        state.learners_next.sort_unstable();
        self.state = state;
        self.index = index;
        self.unsaved = true;
    }

    /// Adds the membership to a write if it is not stored yet. An otherwise empty write gets it
    /// only if it has `changed` just now.
    pub(super) fn note(&mut self, persist: &mut Persist, changed: bool) {
        if self.unsaved && (changed || persist.hard_state.is_some() || !persist.entries.is_empty()) {
            persist.conf_state = Some((self.state.clone(), self.index));
            persist.must_sync = true;
            self.unsaved = false;
        }
    }
}

/// Checks a membership from a peer or from the disk. The `raft` crate would panic over an
/// impossible one.
pub(in crate::raft) fn check(state: &ConfState) -> Result<(), &'static str> {
    let distinct = |ids: &[u64]| ids.iter().enumerate().all(|(at, id)| *id != 0 && !ids[..at].contains(id));
    let voters = state.get_voters();
    let outgoing = state.get_voters_outgoing();
    let learners = state.get_learners();
    let next = state.get_learners_next();
    if ![voters, outgoing, learners, next].into_iter().all(distinct) {
        return Err("a replica number is 0 or appears twice");
    }
    if voters.is_empty() {
        return Err("there is no voter");
    }
    if learners.iter().any(|id| voters.contains(id) || outgoing.contains(id)) {
        return Err("a replica is both learner and voter");
    }
    if next.iter().any(|id| voters.contains(id) || learners.contains(id) || !outgoing.contains(id)) {
        return Err("a replica in learners_next is not just an outgoing voter");
    }
    if outgoing.is_empty() && state.auto_leave {
        return Err("auto_leave is set without a joint configuration");
    }
    Ok(())
}

/// Returns whether `id` is a voter or learner, before or after a joint change.
pub(super) fn contains(state: &ConfState, id: GroupMember) -> bool {
    [state.get_voters(), state.get_voters_outgoing(), state.get_learners(), state.get_learners_next()]
        .into_iter()
        .any(|ids| ids.contains(&id))
}

impl Replica {
    /// Returns the membership as of the last entry that was handed out.
    pub fn conf_state(&self) -> &ConfState {
        &self.members.state
    }

    /// Returns the same membership without types of the `raft` crate.
    pub fn group(&self) -> Group {
        let state = &self.members.state;
        Group {
            voters: state.voters.clone(),
            learners: state.learners.clone(),
            joint: !state.voters_outgoing.is_empty() || !state.learners_next.is_empty(),
        }
    }

    /// Returns the progress of a replica. Only a leader knows it, and only for members of its
    /// group.
    pub fn member_progress(&self, id: GroupMember) -> Progress {
        let (matched, active) = self.progress_of(id);
        let active = active || id == self.config.id;
        Progress { matched, active, caught_up: self.check_caught_up(id).is_ok() }
    }

    pub(super) fn membership(&self) -> Membership {
        let state = &self.members.state;
        if self.raw.raft.promotable() {
            Membership::Voter
        } else if contains(state, self.config.id) {
            Membership::Learner
        } else if state.voters.is_empty() {
            Membership::Joining
        } else {
            Membership::Removed
        }
    }

    /// Proposes a membership change, if this replica leads. The change has taken effect when
    /// [`Replica::conf_state`] contains it. It can be lost if the leader changes.
    ///
    /// Replica numbers must never be reused. This method checks only that a new one is higher than
    /// those of the node's present replicas. The number of rebuilds in the member map ensures the
    /// rest.
    ///
    /// # Errors
    /// Nothing was proposed, for the reason in [`MembersError`].
    pub fn propose_members(&mut self, change: MemberChange) -> Result<(), MembersError> {
        if !self.leads() {
            return Err(MembersError::NotLeader { leader: self.leader() });
        }
        // A new leader does not know yet whether its predecessor's change is committed. Raft would
        // replace the new change with an empty entry.
        let joint = !self.members.state.voters_outgoing.is_empty();
        if joint || self.raw.raft.has_pending_conf() || !self.leads_with_authority() {
            return Err(MembersError::UnderWay);
        }
        if self.is_transferring() {
            return Err(MembersError::HandingOver);
        }
        self.check_change(change)?;
        let singles = change.singles();
        // Every replica must be able to apply a committed change, so an impossible one is rejected
        // here.
        let mut changer = Changer::new(self.raw.raft.prs());
        let tried = if singles.len() > 1 { changer.enter_joint(true, &singles) } else { changer.simple(&singles) };
        tried.map_err(|error| MembersError::Refused(error.to_string()))?;
        let change = ConfChangeV2 { changes: singles.into(), ..ConfChangeV2::default() };
        self.raw.propose_conf_change(Vec::new(), change).map_err(|_| MembersError::Busy)
    }

    fn check_change(&self, change: MemberChange) -> Result<(), MembersError> {
        let state = &self.members.state;
        match change {
            MemberChange::AddLearner(id) => self.check_new(id),
            MemberChange::Promote(id) => self.check_caught_up(id),
            // The leader would make decisions for a group that it is not in, and its successor
            // would not know of the end of the change.
            MemberChange::Demote(id) | MemberChange::Remove(id) | MemberChange::Replace { old: id, .. }
                if id == self.config.id =>
            {
                Err(MembersError::Leads)
            }
            MemberChange::Demote(id) if !state.voters.contains(&id) => Err(MembersError::NotVoter(id)),
            MemberChange::Remove(id) if !contains(state, id) => Err(MembersError::NotMember(id)),
            MemberChange::Demote(_) | MemberChange::Remove(_) => Ok(()),
            MemberChange::Replace { old, .. } if !state.voters.contains(&old) => Err(MembersError::NotVoter(old)),
            MemberChange::Replace { new, .. } => self.check_caught_up(new),
        }
    }

    fn check_new(&self, id: GroupMember) -> Result<(), MembersError> {
        let state = &self.members.state;
        if id == raft::INVALID_ID || contains(state, id) {
            return Err(MembersError::AlreadyMember(id));
        }
        let of_node = |member: &&GroupMember| node_of(**member) == node_of(id);
        match state.voters.iter().chain(&state.learners).filter(of_node).max() {
            Some(highest) if *highest > id => Err(MembersError::Reused { id, highest: *highest }),
            _ => Ok(()),
        }
    }

    fn check_caught_up(&self, id: GroupMember) -> Result<(), MembersError> {
        let progress = match self.raw.raft.prs().get(id) {
            Some(progress) if self.members.state.learners.contains(&id) => progress,
            _ => return Err(MembersError::NotLearner(id)),
        };
        let needed = self.raw.raft.raft_log.committed;
        let close = progress.matched.saturating_add(PROMOTE_LAG) >= needed && progress.matched > 0;
        // If the acknowledgement arrived before the report of the snapshot, Raft probes the replica
        // until the next entry. The replica may still have the whole log.
        let has_all = progress.state == ProgressState::Probe && progress.matched == self.raw.raft.raft_log.last_index();
        if close && (has_all || progress.state == ProgressState::Replicate) && self.answers(id) && self.stays_whole(id)
        {
            Ok(())
        } else {
            Err(MembersError::NotCaughtUp { id, matched: progress.matched, needed })
        }
    }

    /// Applies a committed change, unless the membership already contains it.
    pub(super) fn apply_members(&mut self, entry: &Entry) -> Result<(), ReplicaError> {
        if entry.index <= self.members.index {
            return Ok(());
        }
        let bad = |reason: String| ReplicaError::Members { index: entry.index, reason };
        let change = ConfChangeV2::parse_from_bytes(&entry.data).map_err(|error| bad(error.to_string()))?;
        let state = self.raw.apply_conf_change(&change).map_err(|error| bad(error.to_string()))?;
        self.members.set(state, entry.index);
        // Replica numbers are never reused, so removed replicas are not heard again.
        self.heard.retain(|id, _| contains(&self.members.state, *id));
        self.thin_members.retain(|id, _| contains(&self.members.state, *id));
        self.step_down_if_removed();
        Ok(())
    }

    /// Makes a leader that was removed step down. It leads until the change is committed. After
    /// that, the `raft` crate would let it continue, and panic.
    fn step_down_if_removed(&mut self) {
        let raft = &mut self.raw.raft;
        if raft.promotable() || raft.state == StateRole::Follower {
            return;
        }
        if raft.state == StateRole::Leader {
            // The voter with the longest log takes over at once, without an election timeout.
            let voters = &self.members.state.voters;
            let heir = voters.iter().max_by_key(|id| raft.prs().get(**id).map_or(0, |progress| progress.matched));
            if let Some(heir) = heir {
                raft.send_timeout_now(*heir);
            }
        }
        let term = raft.term;
        raft.become_follower(term, raft::INVALID_ID);
    }
}
