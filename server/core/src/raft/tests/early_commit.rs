//! A distant follower commits what it and its leader have synced.

use super::ALL;
use super::cluster::Cluster;
use crate::raft::{GroupMember, MemberChange};

/// Returns a group whose leader announces its syncs, the leader, and the other replicas.
fn distant(size: u64) -> (Cluster, GroupMember, Vec<GroupMember>) {
    let mut cluster = Cluster::new(size);
    let all: Vec<GroupMember> = (1..=size).collect();
    let leader = cluster.elect(&all);
    cluster.post("first", leader);
    cluster.replica(leader).set_distant(true);
    (cluster, leader, all.into_iter().filter(|id| *id != leader).collect())
}

/// Lets the leader hear nobody, while the others still hear it.
fn deafen(cluster: &mut Cluster, leader: GroupMember, followers: &[GroupMember]) {
    for follower in followers {
        cluster.cut(*follower, leader);
    }
}

#[test]
fn a_follower_commits_exactly_when_both_disks_have_the_entry() {
    for is_leader_first in [true, false] {
        let (mut cluster, leader, followers) = distant(3);
        deafen(&mut cluster, leader, &followers);
        cluster.slow_disks();
        cluster.propose(leader, "second").unwrap();
        let disks = if is_leader_first { [leader, followers[0]] } else { [followers[0], leader] };
        for disk in disks {
            cluster.settle();
            assert_eq!(cluster.values(followers[0]), ["first"]);
            cluster.slow_disk(disk, false);
        }
        cluster.settle();
        assert_eq!(cluster.values(followers[0]), ["first", "second"]);
        assert_eq!(cluster.values(followers[1]), ["first"]);
        assert_eq!(cluster.values(leader), ["first"]);
    }
}

#[test]
fn two_of_four_voters_commit_nothing() {
    let (mut cluster, leader, followers) = distant(4);
    deafen(&mut cluster, leader, &followers);
    cluster.propose(leader, "second").unwrap();
    cluster.settle();
    assert_eq!(cluster.values(followers[0]), ["first"]);
}

#[test]
fn a_learner_waits_for_the_leader() {
    let (mut cluster, leader, followers) = distant(3);
    cluster.replica(leader).propose_members(MemberChange::Demote(followers[0])).unwrap();
    cluster.settle();
    cluster.isolate(followers[1]);
    cluster.propose(leader, "second").unwrap();
    cluster.settle();
    assert_eq!(cluster.values(followers[0]), ["first"]);
}

#[test]
fn nothing_is_committed_early_behind_a_change_of_the_members() {
    let (mut cluster, leader, followers) = distant(3);
    deafen(&mut cluster, leader, &followers);
    cluster.replica(leader).propose_members(MemberChange::Demote(followers[0])).unwrap();
    cluster.propose(leader, "second").unwrap();
    cluster.settle();
    assert!(followers.iter().all(|id| cluster.values(*id) == ["first"]));
}

#[test]
fn an_announcement_does_not_commit_the_entry_of_another_leader() {
    let (mut cluster, old, followers) = distant(3);
    cluster.isolate(old);
    for value in ["lost", "lost too"] {
        cluster.propose(old, value).unwrap();
    }
    let new = cluster.elect(&followers);
    cluster.replica(new).set_distant(true);
    cluster.heal();
    deafen(&mut cluster, new, &ALL);
    cluster.propose(new, "second").unwrap();
    cluster.settle();
    assert_eq!(cluster.values(old), ["first"]);
}

#[test]
fn a_leader_that_steps_down_commits_nothing_by_its_own_announcement() {
    let (mut cluster, leader, _) = distant(3);
    cluster.isolate(leader);
    cluster.propose(leader, "lost").unwrap();
    cluster.settle();
    cluster.replica(leader).resign();
    cluster.settle();
    assert_eq!(cluster.values(leader), ["first"]);
}

#[test]
fn a_read_covers_what_only_a_follower_has_committed() {
    let (mut cluster, leader, followers) = distant(3);
    let [early, slow] = followers[..] else { panic!("two followers") };
    cluster.cut(early, leader);
    cluster.slow_disk(slow, true);
    cluster.propose(leader, "second").unwrap();
    cluster.settle();
    assert_eq!(cluster.values(early), ["first", "second"]);
    let acknowledged = cluster.members[&early].machine.applied();

    for id in [leader, slow] {
        cluster.replica(id).read_index(1);
    }
    cluster.settle();
    assert_eq!([leader, slow].map(|id| cluster.read(id, 1)), [None; 2]);
    cluster.slow_disk(slow, false);
    cluster.settle();
    assert_eq!([leader, slow].map(|id| cluster.read(id, 1)), [Some(acknowledged); 2]);
}
