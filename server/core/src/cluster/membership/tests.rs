//! Tests of the member map, and of the steps that change a group to match it.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use rove_protocol::ids::{NodeId, PartitionId};

use super::*;
use crate::cluster::formation::StoreId;
use crate::cluster::placement::{DIRECTORY, Placement, ShardMap};
use crate::raft::{Group, GroupMember, MemberChange, Progress, member_of, node_of};

fn store(byte: u8) -> StoreId {
    StoreId([byte; 16])
}

fn founded(nodes: u8) -> MemberMap {
    MemberMap::founded(&(1..=nodes).map(|node| (NodeId(u64::from(node)), store(node))).collect(), 6)
}

/// The partition for tests in which all partitions are alike.
const ANY: PartitionId = PartitionId(1);

fn id(node: u64, rebuild: u32) -> GroupMember {
    member_of(NodeId(node), rebuild)
}

fn group(voters: &[GroupMember], learners: &[GroupMember]) -> Group {
    Group { voters: voters.to_vec(), learners: learners.to_vec(), joint: false }
}

const READY: Progress = Progress { matched: 10, active: true, caught_up: true };
const OFFLINE: Progress = Progress { matched: 10, active: false, caught_up: false };
const LAGGING: Progress = Progress { matched: 1, active: true, caught_up: false };

fn change(change: MemberChange) -> Step {
    Step::Change(change)
}

#[test]
fn a_replacement_catches_up_before_it_replaces_the_old_replica() {
    let map = founded(3).replace(NodeId(3), store(9), None).unwrap();
    assert!(map.may_follow(None) && map.version == 1);
    let old = id(3, 0);
    let new = id(3, 1);
    let away = |replica| if replica == old { OFFLINE } else { READY };
    let step = |group: &Group, progress: &dyn Fn(u64) -> Progress| next_step(&map, ANY, 1, group, progress);
    assert_eq!(step(&group(&[1, 2, old], &[]), &away), Some(change(MemberChange::AddLearner(new))));
    let learns = group(&[1, 2, old], &[new]);
    let behind = |replica| if replica == new { LAGGING } else { away(replica) };
    assert_eq!(step(&learns, &behind), None, "the new replica lags");
    assert_eq!(step(&learns, &away), Some(change(MemberChange::Replace { old, new })));
    assert_eq!(step(&Group { joint: true, ..learns }, &away), None, "one change at a time");
    let done = group(&[1, 2, new], &[]);
    assert_eq!(step(&done, &away), None);
    assert!(follows(&map, ANY, &done));
}

#[test]
fn with_fewer_than_three_voters_a_new_node_is_promoted() {
    let map = founded(2).add(NodeId(4), store(4), "four:7684").unwrap();
    let new = id(4, 1);
    assert_eq!(next_step(&map, ANY, 1, &group(&[1, 2], &[]), |_| READY), Some(change(MemberChange::AddLearner(new))));
    assert_eq!(next_step(&map, ANY, 1, &group(&[1, 2], &[new]), |_| LAGGING), None);
    assert_eq!(next_step(&map, ANY, 1, &group(&[1, 2], &[new]), |_| READY), Some(change(MemberChange::Promote(new))));
}

#[test]
fn a_leaving_node_is_removed_only_if_the_others_are_a_majority() {
    let map = founded(3).leave(NodeId(3)).unwrap();
    let all = group(&[1, 2, 3], &[]);
    assert_eq!(next_step(&map, ANY, 1, &all, |_| READY), Some(change(MemberChange::Remove(3))));
    let two_away = |replica| if replica == 2 { OFFLINE } else { READY };
    assert_eq!(next_step(&map, ANY, 1, &all, two_away), None);
    assert_eq!(next_step(&map, ANY, 3, &all, two_away), None, "no other node can take over from the leader");
    assert_eq!(next_step(&map, ANY, 3, &all, |_| READY), Some(Step::HandOver(NodeId(1))));
    assert!(follows(&map, ANY, &group(&[1, 2], &[])));
}

#[test]
fn the_last_voter_promotes_its_successor_before_it_leaves() {
    let map = founded(1).add(NodeId(4), store(4), "a:1").unwrap().leave(NodeId(1)).unwrap();
    let new = id(4, 1);
    let step = |me, group: &Group| next_step(&map, ANY, me, group, |_| READY);
    assert_eq!(step(1, &group(&[1], &[new])), Some(change(MemberChange::Promote(new))));
    let both = group(&[1, new], &[]);
    assert_eq!(step(1, &both), Some(Step::HandOver(NodeId(4))));
    assert_eq!(step(new, &both), Some(change(MemberChange::Remove(1))));
}

#[test]
fn a_dead_voter_is_removed_before_a_live_one() {
    let map = founded(3).leave(NodeId(1)).unwrap().leave(NodeId(3)).unwrap();
    let third_away = |replica| if replica == 3 { OFFLINE } else { READY };
    let step = next_step(&map, ANY, 2, &group(&[1, 2, 3], &[]), third_away);
    assert_eq!(step, Some(change(MemberChange::Remove(3))));
}

#[test]
fn a_leader_with_an_old_map_removes_no_newer_replica() {
    let old = founded(3);
    for group in [group(&[1, 2, id(3, 1)], &[]), group(&[1, 2, 3], &[id(3, 1)]), group(&[1, 2, 3, id(4, 1)], &[])] {
        assert_eq!(next_step(&old, ANY, 1, &group, |_| READY), None, "{group:?}");
    }
}

#[test]
fn replica_numbers_are_never_reused() {
    let map = founded(3).add(NodeId(4), store(4), "a:1").unwrap();
    assert_eq!(map.nodes[&NodeId(4)].rebuild, 1);
    let gone = map.leave(NodeId(4)).unwrap().without_leaving().unwrap();
    assert!(gone.present(NodeId(4)).is_none() && gone.is_obsolete(id(4, 1)));
    let again = gone.add(NodeId(4), store(5), "a:1").unwrap();
    assert_eq!(again.nodes[&NodeId(4)].rebuild, 2);
    assert_eq!(again.replace(NodeId(4), store(6), None).unwrap().nodes[&NodeId(4)].rebuild, 3);
}

#[test]
fn rejected_changes_say_what_to_do() {
    let map = founded(3);
    let leaving = map.leave(NodeId(3)).unwrap();
    let error_of = |change: Result<MemberMap, ChangeError>| change.unwrap_err().to_string();
    assert!(error_of(map.replace(NodeId(4), store(9), None)).contains("cluster add 4"));
    assert!(error_of(map.add(NodeId(3), store(9), "a:1")).contains("cluster replace 3"));
    assert!(error_of(map.replace(NodeId(3), store(3), None)).contains("nothing to replace"));
    assert!(error_of(map.replace(NodeId(3), store(2), None)).contains("directory of node 2"));
    assert!(error_of(map.add(NodeId(4), store(9), "")).contains("--address"));
    assert!(error_of(leaving.replace(NodeId(3), store(9), None)).contains("cluster remove 3"));
    assert_eq!(leaving.leave(NodeId(3)), Err(ChangeError::Leaving(NodeId(3))));
    assert_eq!(founded(1).leave(NodeId(1)), Err(ChangeError::Last(NodeId(1))));
    assert_eq!(founded(9).add(NodeId(10), store(10), "a:1"), Err(ChangeError::NotSpread));
    assert_eq!(map.without_leaving(), None);
}

#[test]
fn a_map_must_not_drop_nodes_or_reuse_numbers() {
    let first = founded(3).replace(NodeId(3), store(9), None).unwrap();
    let next = first.leave(NodeId(3)).unwrap();
    assert!(next.may_follow(Some(&first)) && !next.may_follow(None) && !first.may_follow(Some(&first)));
    let with = |change: &dyn Fn(&mut MemberMap)| {
        let mut map = next.clone();
        change(&mut map);
        map.may_follow(Some(&first))
    };
    assert!(with(&|_| {}));
    assert!(!with(&|map| drop(map.nodes.remove(&NodeId(1)))), "a node is dropped");
    assert!(!with(&|map| map.nodes.get_mut(&NodeId(3)).unwrap().rebuild = 0), "the rebuild number decreases");
    assert!(!with(&|map| map.nodes.get_mut(&NodeId(3)).unwrap().store = store(8)), "one number, two directories");
    assert!(
        !with(&|map| map.nodes.values_mut().for_each(|member| member.standing = Standing::Removed)),
        "no member left"
    );
    assert!(
        !with(&|map| map.nodes.get_mut(&NodeId(1)).unwrap().address = "x".repeat(ADDRESS_BYTES + 1)),
        "long address"
    );
    let removed = next.without_leaving().unwrap();
    let mut back = removed.clone();
    back.version += 1;
    back.nodes.get_mut(&NodeId(3)).unwrap().standing = Standing::Member;
    assert!(!back.may_follow(Some(&removed)), "a removed directory returns under its old number");
}

#[test]
fn a_spread_cluster_has_up_to_24_members() {
    let mut map = founded(9).with_spread(true).unwrap();
    for node in 10..=24 {
        let next = map.add(NodeId(node.into()), store(node), "a:1").unwrap();
        assert!(next.may_follow(Some(&map)));
        map = next;
    }
    assert_eq!(map.add(NodeId(25), store(25), "a:1"), Err(ChangeError::Full(SPREAD_MEMBERS)));
    assert_eq!(map.with_spread(false), Err(ChangeError::TooMany(24)));
    assert!(!MemberMap { version: map.version + 1, spread: false, ..map.clone() }.may_follow(Some(&map)));
}

#[test]
fn spread_is_one_bit_of_the_released_format() {
    let map = founded(4);
    let spread = MemberMap { spread: true, ..founded(4) };
    let released = (map.version, &map.nodes, &map.founders, &map.shards, map.replicas, &map.placement);
    assert_eq!(map.encode(), crate::versioned::encode(2, &released));
    assert_eq!(MemberMap::decode(&spread.encode()), Ok(spread));
}

#[test]
fn the_largest_map_fits_into_an_introduction() {
    let mut map = founded(32);
    map.version = u64::MAX;
    for (node, member) in &mut map.nodes {
        let present = node.0 <= MEMBERS as u64;
        let address = if present { "x".repeat(ADDRESS_BYTES) } else { String::new() };
        let standing = if present { Standing::Member } else { Standing::Removed };
        *member = Member { rebuild: u32::MAX, address, standing, ..member.clone() };
    }
    // Nine nodes with the highest numbers vote in all 256 partitions.
    map.shards = ShardMap::even(256);
    let nodes: BTreeSet<NodeId> = (0..MEMBERS as u64).map(|node| NodeId(u64::from(u32::MAX) - node)).collect();
    map.placement = Placement::founded(256, &nodes, MEMBERS);
    assert!(postcard::to_allocvec(&map).unwrap().len() <= 20_000);
}

/// A Raft group that carries out each change, and its dead replicas.
struct Model {
    partition: PartitionId,
    group: Group,
    /// During a joint change, the voters before and after it.
    half_done: Option<(Vec<GroupMember>, Vec<GroupMember>)>,
    dead: BTreeSet<GroupMember>,
    /// How many times each replica was added.
    seen: BTreeMap<GroupMember, u32>,
}

impl Model {
    fn progress(&self, replica: GroupMember) -> Progress {
        if self.dead.contains(&replica) { OFFLINE } else { READY }
    }

    fn has_majority(&self, voters: &[GroupMember]) -> bool {
        voters.iter().filter(|voter| !self.dead.contains(voter)).count() > voters.len() / 2
    }

    fn carry_out(&mut self, change: MemberChange) {
        assert!(self.half_done.is_none(), "two changes at once");
        let before = self.group.voters.clone();
        let mut voters = before.clone();
        match change {
            MemberChange::AddLearner(new) => {
                let times = self.seen.entry(new).or_default();
                *times += 1;
                self.group.learners.push(new);
            }
            MemberChange::Promote(new) => {
                self.group.learners.retain(|learner| *learner != new);
                voters.push(new);
            }
            MemberChange::Demote(old) => {
                self.group.learners.push(old);
                voters.retain(|voter| *voter != old);
            }
            MemberChange::Remove(old) => {
                self.group.learners.retain(|learner| *learner != old);
                voters.retain(|voter| *voter != old);
            }
            MemberChange::Replace { old, new } => {
                self.group.learners.retain(|learner| *learner != new);
                voters.retain(|voter| *voter != old);
                voters.push(new);
                self.half_done = Some((before.clone(), voters.clone()));
                self.group.joint = true;
            }
        }
        assert!(!voters.is_empty());
        assert!(self.has_majority(&voters), "{change:?} leaves {voters:?} without a majority");
        if self.half_done.is_none() {
            assert!(overlap(&before, &voters), "majorities of {before:?} and {voters:?} need not overlap");
            self.group.voters = voters;
        }
    }

    fn finish(&mut self) {
        if let Some((_, voters)) = self.half_done.take() {
            self.group.voters = voters;
            self.group.joint = false;
        }
    }
}

/// Returns whether every majority of `before` shares a voter with every majority of `after`. That
/// is the case if they differ by at most one voter.
fn overlap(before: &[GroupMember], after: &[GroupMember]) -> bool {
    let before: BTreeSet<_> = before.iter().collect();
    let after: BTreeSet<_> = after.iter().collect();
    before.symmetric_difference(&after).count() <= 1
}

#[derive(Clone, Debug)]
enum Act {
    Replace(u8),
    Add(u8),
    Leave(u8),
    Forget,
    /// A leader takes some steps, with a map that is `old` versions old.
    Lead {
        leader: u8,
        steps: u8,
        old: u8,
    },
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let lead = (any::<u8>(), 1..4u8, 0..3u8).prop_map(|(leader, steps, old)| Act::Lead { leader, steps, old });
    let act = prop_oneof![
        1 => (1..7u8).prop_map(Act::Replace),
        1 => (1..7u8).prop_map(Act::Add),
        1 => (1..7u8).prop_map(Act::Leave),
        1 => Just(Act::Forget),
        8 => lead,
    ];
    proptest::collection::vec(act, 1..60)
}

/// Lets a leader take one step. Returns false if there is nothing to do.
fn lead(model: &mut Model, map: &MemberMap, leader: usize) -> bool {
    model.finish();
    let alive: Vec<_> = model.group.voters.iter().copied().filter(|voter| !model.dead.contains(voter)).collect();
    // Without a majority there is no leader.
    if !model.has_majority(&model.group.voters) {
        return false;
    }
    let me = alive[leader % alive.len()];
    match next_step(map, model.partition, me, &model.group, |replica| model.progress(replica)) {
        Some(Step::Change(change)) => {
            assert!(!matches!(change, MemberChange::Remove(old) | MemberChange::Replace { old, .. } if old == me));
            model.carry_out(change);
            true
        }
        Some(Step::HandOver(heir)) => {
            assert!(heir != node_of(me));
            let heir = model.group.voters.iter().position(|voter| node_of(*voter) == heir).unwrap();
            let heir = alive.iter().position(|alive| *alive == model.group.voters[heir]).unwrap();
            let step = next_step(map, model.partition, alive[heir], &model.group, |replica| model.progress(replica));
            match step {
                Some(Step::Change(change)) => model.carry_out(change),
                other => panic!("the new leader must continue, but returns {other:?}"),
            }
            true
        }
        None => false,
    }
}

fn change_map(model: &mut Model, map: &MemberMap, next_store: &mut u8, act: &Act) -> Option<MemberMap> {
    let node = |node: &u8| NodeId(u64::from(*node));
    *next_store = next_store.wrapping_add(1);
    match act {
        // The old disk is lost, and the new one is online at once. As the manual requires, this is
        // only done while the other voters are a majority.
        Act::Replace(lost) => {
            let next = map.replace(node(lost), store(*next_store), None).ok()?;
            let mut dead = model.dead.clone();
            dead.extend(model.group.voters.iter().filter(|voter| node_of(**voter) == node(lost)));
            dead.extend(model.group.learners.iter().filter(|learner| node_of(**learner) == node(lost)));
            let alive = model.group.voters.iter().filter(|voter| !dead.contains(voter)).count();
            (alive > model.group.voters.len() / 2 && follows(map, model.partition, &model.group))
                .then(|| model.dead = dead)?;
            Some(next)
        }
        Act::Add(new) => map.add(node(new), store(*next_store), "a:1").ok(),
        Act::Leave(old) => map.leave(node(old)).ok(),
        // A removed node is notified, and its process ends.
        Act::Forget if follows(map, model.partition, &model.group) => {
            let leaving = map.nodes.iter().filter(|(_, member)| member.standing == Standing::Leaving);
            model.dead.extend(leaving.map(|(node, member)| member_of(*node, member.rebuild)));
            map.without_leaving()
        }
        Act::Forget | Act::Lead { .. } => None,
    }
}

proptest! {
    #[test]
    fn after_any_changes_majorities_overlap_and_the_group_follows_the_map(acts in acts(), partition in 0..3_u16) {
        let mut maps = vec![founded(3)];
        let mut model = Model {
            partition: PartitionId(partition),
            group: group(&[1, 2, 3], &[]),
            half_done: None,
            dead: BTreeSet::new(),
            seen: BTreeMap::new(),
        };
        let mut next_store = 100;
        for act in &acts {
            let newest = maps.last().unwrap().clone();
            if let Act::Lead { leader, steps, old } = act {
                let map = maps[maps.len().saturating_sub(1 + usize::from(*old))].clone();
                for _ in 0..*steps {
                    lead(&mut model, &map, usize::from(*leader));
                }
            } else {
                model.finish();
                if let Some(next) = change_map(&mut model, &newest, &mut next_store, act) {
                    prop_assert!(next.may_follow((newest.version > 0).then_some(&newest)));
                    maps.push(next);
                }
            }
        }
        let newest = maps.last().unwrap().clone();
        for _ in 0..40 {
            lead(&mut model, &newest, 0);
        }
        model.finish();
        prop_assert!(follows(&newest, model.partition, &model.group), "{:?} is not {newest:?}", model.group);
        // No replica has a higher rebuild number than the map gives to its node.
        for replica in model.seen.keys() {
            prop_assert!(newest.nodes[&node_of(*replica)].rebuild >= crate::raft::rebuild_of(*replica));
        }
    }
}

#[test]
fn the_advice_for_a_full_map_helps() {
    let newcomer = |map: &MemberMap, node: u8, byte: u8| map.add(NodeId(node.into()), store(byte), "a:1");
    let removed = |map: &MemberMap, node: u8| map.leave(NodeId(node.into())).unwrap().without_leaving().unwrap();
    let all = 4..=u8::try_from(NODES).unwrap();
    let full = all.fold(founded(3), |map, node| removed(&newcomer(&map, node, node).unwrap(), node));
    let error = newcomer(&full, 99, 99).unwrap_err();
    assert_eq!(error, ChangeError::NoNumber(NODES));
    assert!(error.to_string().contains("number of a removed one"), "{error}");
    // Removing another node does not help, but following the advice does.
    assert_eq!(newcomer(&removed(&full, 3), 99, 99), Err(error));
    assert!(newcomer(&full, 4, 99).is_ok());
}

/// Three founding nodes and a fourth one. Returns the map, the replica of the fourth node, a
/// partition in which it votes, and one in which it does not.
fn four() -> (MemberMap, GroupMember, PartitionId, PartitionId) {
    let map = founded(3).add(NodeId(4), store(4), "four:7684").unwrap();
    let votes = |votes: bool| (1..=6).map(PartitionId).find(|id| map.placement.has(*id, NodeId(4)) == votes).unwrap();
    let moves = votes(true);
    let stays = votes(false);
    (map, id(4, 1), moves, stays)
}

#[test]
fn every_node_follows_partitions_in_which_it_does_not_vote() {
    let (map, new, _, stays) = four();
    let three = group(&[1, 2, 3], &[]);
    let settled = group(&[1, 2, 3], &[new]);
    for partition in [DIRECTORY, stays] {
        assert_eq!(next_step(&map, partition, 1, &three, |_| READY), Some(change(MemberChange::AddLearner(new))));
        assert_eq!(next_step(&map, partition, 1, &settled, |_| READY), None);
        assert!(follows(&map, partition, &settled) && !follows(&map, partition, &three));
        // If the group has four voters, one becomes a learner. If that one leads, it hands over
        // first.
        let voters = group(&[1, 2, 3, new], &[]);
        assert_eq!(next_step(&map, partition, 1, &voters, |_| READY), Some(change(MemberChange::Demote(new))));
        assert!(matches!(next_step(&map, partition, new, &voters, |_| READY), Some(Step::HandOver(_))));
    }
}

#[test]
fn a_vote_moves_only_to_a_replica_that_has_caught_up() {
    let (map, new, moves, _) = four();
    let old = (1..=3).find(|node| !map.placement.has(moves, NodeId(*node))).unwrap();
    let other = (1..=3).find(|node| *node != old).unwrap();
    let learns = group(&[1, 2, 3], &[new]);
    assert_eq!(next_step(&map, moves, other, &learns, |replica| if replica == new { LAGGING } else { READY }), None);
    assert_eq!(next_step(&map, moves, other, &learns, |_| READY), Some(change(MemberChange::Promote(new))));
    let voters = group(&[1, 2, 3, new], &[]);
    assert_eq!(next_step(&map, moves, other, &voters, |_| READY), Some(change(MemberChange::Demote(old))));
    let heir = next_step(&map, moves, old, &voters, |_| READY);
    assert!(matches!(heir, Some(Step::HandOver(heir)) if heir != NodeId(old)));
    let rest: Vec<_> = [1, 2, 3, new].into_iter().filter(|voter| *voter != old).collect();
    assert!(follows(&map, moves, &group(&rest, &[old])));
}

#[test]
fn a_learner_replaces_a_leaving_voter() {
    let (map, new, _, stays) = four();
    let map = map.leave(NodeId(2)).unwrap();
    let replaced = Some(change(MemberChange::Replace { old: 2, new }));
    for partition in [DIRECTORY, stays] {
        assert_eq!(next_step(&map, partition, 1, &group(&[1, 2, 3], &[new]), |_| READY), replaced);
    }
}

#[test]
fn a_map_with_an_invalid_placement_is_rejected() {
    let first = founded(3).add(NodeId(4), store(4), "four:7684").unwrap();
    let next = first.replace(NodeId(4), store(9), None).unwrap();
    assert!(next.may_follow(Some(&first)));
    let with = |change: &dyn Fn(&mut MemberMap)| {
        let mut map = next.clone();
        change(&mut map);
        map.may_follow(Some(&first))
    };
    let of = |nodes: &[u64]| Placement::founded(6, &nodes.iter().copied().map(NodeId).collect(), 3);
    assert!(with(&|map| map.placement = of(&[1, 2, 4])));
    assert!(!with(&|map| map.placement = of(&[1, 2])), "too few voters");
    assert!(!with(&|map| map.placement = of(&[1, 2, 7])), "a voter is not a member");
    assert!(!with(&|map| map.placement = Placement::founded(5, &map.founders, 3)), "a partition is missing");
    assert!(!with(&|map| map.shards = ShardMap::even(5)), "conversations move");
}
