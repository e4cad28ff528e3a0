//! Computes the steps in which a leader changes its group until it matches the member map.

use rove_protocol::ids::{NodeId, PartitionId};

use super::map::MemberMap;
use crate::cluster::duties::{Candidate, rank};
use crate::raft::{Group, GroupMember, MemberChange, Progress, node_of};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Change(MemberChange),
    /// Hand the leadership over to this node, because the leader must leave the group or lose its
    /// vote.
    HandOver(NodeId),
}

/// Returns the next step that `me`, the leader of a partition's `group`, must take to make the
/// group match `map`. `None` if it matches already, or if the next step must wait. `progress`
/// returns the leader's view of a replica.
pub fn next_step(
    map: &MemberMap,
    partition: PartitionId,
    me: GroupMember,
    group: &Group,
    progress: impl Fn(GroupMember) -> Progress,
) -> Option<Step> {
    // One change at a time: the last one is not complete.
    if group.joint {
        return None;
    }
    let view = View { map, partition, me, group, progress };
    // The order matters: add new replicas, then promote those that have caught up, and only then
    // remove old ones.
    view.newcomer().or_else(|| view.promotion()).or_else(|| view.departure())
}

pub fn follows(map: &MemberMap, partition: PartitionId, group: &Group) -> bool {
    let same = |wanted: &mut dyn Iterator<Item = GroupMember>, there: &[GroupMember]| {
        let mut wanted: Vec<_> = wanted.collect();
        let mut there = there.to_vec();
        wanted.sort_unstable();
        there.sort_unstable();
        wanted == there
    };
    !group.joint
        && same(&mut map.wanted(partition), &group.voters)
        && same(&mut map.learners(partition), &group.learners)
}

struct View<'a, P> {
    map: &'a MemberMap,
    partition: PartitionId,
    me: GroupMember,
    group: &'a Group,
    progress: P,
}

impl<P: Fn(GroupMember) -> Progress> View<'_, P> {
    fn replicas(&self) -> impl Iterator<Item = GroupMember> + '_ {
        self.group.voters.iter().chain(&self.group.learners).copied()
    }

    /// Adds a replica that is not in the group yet.
    fn newcomer(&self) -> Option<Step> {
        // If the group contains a later replica of the same node, then this map is old.
        let late = |new: GroupMember| self.replicas().any(|there| node_of(there) == node_of(new) && there >= new);
        let mut wanted = self.map.wanted(self.partition).chain(self.map.learners(self.partition));
        Some(Step::Change(MemberChange::AddLearner(wanted.find(|new| !late(*new))?)))
    }

    /// Gives a vote to a learner that has caught up. It replaces the last replica of its node, if
    /// that is still a voter, or else another voter that must leave. So the group does not shrink.
    fn promotion(&self) -> Option<Step> {
        let ready = |new: &GroupMember| self.group.learners.contains(new) && (self.progress)(*new).caught_up;
        let new = self.map.wanted(self.partition).find(ready)?;
        let own = |old: &&GroupMember| node_of(**old) == node_of(new) && self.map.is_obsolete(**old);
        let voters = || self.group.voters.iter();
        let going = || voters().filter(|old| self.goes(**old));
        // Replace the leader last, because it must hand over first.
        let other = || going().find(|old| **old != self.me).or_else(|| going().next());
        match voters().find(own).or_else(other) {
            // If no other voter can take over, the leader first gives the learner a vote.
            Some(old) if *old == self.me => {
                let heir = node_of(new) != node_of(self.me);
                self.hand_over().or(heir.then_some(Step::Change(MemberChange::Promote(new))))
            }
            Some(old) => Some(Step::Change(MemberChange::Replace { old: *old, new })),
            None => Some(Step::Change(MemberChange::Promote(new))),
        }
    }

    /// Removes a replica, or its vote, without a replacement.
    fn departure(&self) -> Option<Step> {
        if let Some(learner) = self.group.learners.iter().find(|learner| self.map.is_obsolete(**learner)) {
            return Some(Step::Change(MemberChange::Remove(*learner)));
        }
        if self.is_awaited() {
            return None;
        }
        // Choose a voter without which the active voters are still a majority. If one of three is
        // dead, only that one qualifies.
        let may = |old: &&GroupMember| (self.goes(**old) || self.learns(**old)) && self.leaves_a_majority(**old);
        match *self.group.voters.iter().find(may)? {
            old if old == self.me => self.hand_over(),
            old if self.learns(old) => Some(Step::Change(MemberChange::Demote(old))),
            old => Some(Step::Change(MemberChange::Remove(old))),
        }
    }

    /// Returns whether a voter must leave and is not replaced by another replica of its node.
    fn goes(&self, old: GroupMember) -> bool {
        self.map.is_obsolete(old) && !self.has_successor(old)
    }

    /// Returns whether a replica should follow without a vote.
    fn learns(&self, replica: GroupMember) -> bool {
        self.map.learners(self.partition).any(|learner| learner == replica)
    }

    /// Returns whether old voters must stay for now: the group has no voter to spare, and a new one
    /// is expected.
    fn is_awaited(&self) -> bool {
        let comes = |new: GroupMember| !self.group.voters.contains(&new);
        self.group.voters.len() <= self.map.wanted(self.partition).count() && self.map.wanted(self.partition).any(comes)
    }

    /// Returns whether another replica of the same node is about to replace this one.
    fn has_successor(&self, old: GroupMember) -> bool {
        let of_its_node = |new: &GroupMember| node_of(*new) == node_of(old);
        self.map.wanted(self.partition).filter(of_its_node).any(|new| !self.group.voters.contains(&new))
    }

    /// Returns whether the active voters are a majority without `old`.
    fn leaves_a_majority(&self, old: GroupMember) -> bool {
        let rest = || self.group.voters.iter().filter(|voter| **voter != old);
        let active = rest().filter(|voter| **voter == self.me || (self.progress)(**voter).active).count();
        active > rest().count() / 2
    }

    /// Hands over to the active voter that stays and has the longest log.
    fn hand_over(&self) -> Option<Step> {
        let stays = |heir: &&GroupMember| {
            **heir != self.me && !self.map.is_obsolete(**heir) && !self.learns(**heir) && (self.progress)(**heir).active
        };
        let has = |heir: GroupMember| (self.progress)(heir).matched;
        let heirs = || self.group.voters.iter().filter(stays).copied();
        let most = heirs().map(has).max()?;
        // How many partitions the heirs lead does not matter, because only this partition moves.
        let heirs = rank(heirs().map(|heir| Candidate { node: node_of(heir), lacks: most - has(heir), leads: 0 }));
        Some(Step::HandOver(*heirs.first()?))
    }
}
