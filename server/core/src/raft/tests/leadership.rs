//! Leadership transfers.

use super::ALL;
use super::cluster::Cluster;
use crate::raft::{MemberChange, ProposeError, ReplicaRole};

#[test]
fn a_handover_to_a_dead_voter_ends_and_the_leader_stays() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let gone = ALL.into_iter().find(|id| *id != leader).unwrap();
    cluster.crash(gone);
    assert!(cluster.replica(leader).transfer_leadership(gone));
    assert!(cluster.replica(leader).is_transferring());
    assert_eq!(cluster.propose(leader, "x"), Err(ProposeError::Busy));
    cluster.tick(25);
    assert!(!cluster.replica(leader).is_transferring());
    assert_eq!(cluster.replica(leader).status().role, ReplicaRole::Leader);
    cluster.propose(leader, "y").unwrap();
    cluster.settle();
    assert_eq!(cluster.values(leader), ["y"]);
}

#[test]
fn a_lost_leader_counts_as_an_election_and_a_handover_does_not() {
    let count =
        |cluster: &mut Cluster, ids: &[u64]| ids.iter().map(|id| cluster.replica(*id).status().elections).sum::<u64>();
    let mut cluster = Cluster::new(3);
    let first = cluster.elect(&ALL);
    let heir = ALL.into_iter().find(|id| *id != first).unwrap();
    let before = count(&mut cluster, &ALL);
    assert!(cluster.replica(first).transfer_leadership(heir));
    cluster.settle();
    assert_eq!(cluster.replica(heir).status().role, ReplicaRole::Leader);
    assert_eq!(count(&mut cluster, &ALL), before);

    let others: Vec<u64> = ALL.into_iter().filter(|id| *id != heir).collect();
    let before = count(&mut cluster, &others);
    cluster.crash(heir);
    cluster.elect(&others);
    assert!(count(&mut cluster, &others) > before);
}

#[test]
fn a_leader_stays_while_the_disks_of_its_followers_are_slow() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let term = cluster.replica(leader).status().term;
    let followers: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
    for id in &followers {
        cluster.slow_disk(*id, true);
    }
    cluster.propose(leader, "x").unwrap();
    cluster.tick(100);
    let status = cluster.replica(leader).status();
    assert_eq!((status.role, status.term), (ReplicaRole::Leader, term));
    assert!(cluster.values(leader).is_empty(), "no follower has synced the entry");
    for id in &followers {
        cluster.slow_disk(*id, false);
    }
    cluster.settle();
    assert_eq!(cluster.values(leader), ["x"]);
}

#[test]
fn a_second_handover_cancels_the_first() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let others: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
    cluster.crash(others[0]);
    assert!(cluster.replica(leader).transfer_leadership(others[0]));
    assert!(cluster.replica(leader).transfer_leadership(others[1]));
    cluster.settle();
    assert_eq!(cluster.elect(&[others[1]]), others[1]);
}

#[test]
fn leadership_is_handed_over_only_by_the_leader_and_only_to_another_voter() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let follower = ALL.into_iter().find(|id| *id != leader).unwrap();
    assert!(!cluster.replica(follower).transfer_leadership(follower));
    assert!(!cluster.replica(leader).transfer_leadership(leader));
    assert!(!cluster.replica(leader).transfer_leadership(9));
    cluster.replica(leader).propose_members(MemberChange::AddLearner(4)).unwrap();
    cluster.settle();
    assert!(!cluster.replica(leader).transfer_leadership(4), "a learner cannot lead");
    assert!(!cluster.replica(leader).is_transferring());
    cluster.settle();
    assert_eq!(cluster.replica(leader).status().role, ReplicaRole::Leader);
}

#[test]
fn repeated_handovers_keep_every_acknowledged_value_in_one_order() {
    let mut total = 0;
    for seed in 0..10 {
        let mut cluster = Cluster::new(3);
        cluster.seed(seed);
        cluster.shuffles = true;
        cluster.elect(&ALL);
        let mut terms = std::collections::BTreeSet::new();
        let mut acknowledged: Vec<String> = Vec::new();
        for round in 0..200 {
            cluster.loss_percent = 5;
            let from = 1 + cluster.random(3);
            let to = 1 + cluster.random(3);
            cluster.replica(from).transfer_leadership(to);
            for id in ALL {
                let _ = cluster.propose(id, &format!("{round}/{id}"));
            }
            cluster.tick(1);
            terms.insert(cluster.replica(1).status().term);
            let longest = ALL.into_iter().map(|id| cluster.values(id)).max_by_key(Vec::len).unwrap();
            assert_eq!(longest[..acknowledged.len()], acknowledged, "seed {seed}, round {round}");
            acknowledged = longest;
        }
        total += acknowledged.len();
        assert!(terms.len() > 20, "seed {seed}: leadership changed {} times only", terms.len());
        cluster.heal();
        cluster.elect(&ALL);
        cluster.tick(30);
        for id in ALL {
            assert_eq!(cluster.values(id)[..acknowledged.len()], acknowledged);
            assert_eq!(cluster.values(id), cluster.values(1));
        }
    }
    assert!(total > 500, "{total} values were acknowledged in the storm");
}

#[test]
fn entries_lost_with_a_connection_are_sent_again() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let follower = ALL.into_iter().find(|id| *id != leader).unwrap();
    cluster.isolate(follower);
    for value in ["a", "b", "c"] {
        cluster.propose(leader, value).unwrap();
        cluster.settle();
    }
    cluster.heal();
    cluster.tick(4);
    assert_eq!(cluster.values(follower), ["a", "b", "c"]);
}

#[test]
fn extra_ticks_delay_the_election_but_not_the_heartbeats() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let others: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
    // The followers keep their short timeout, so they would notice fewer heartbeats.
    cluster.replica(leader).set_extra_ticks(100);
    cluster.tick(100);
    assert!(ALL.iter().all(|id| cluster.replica(*id).status().leader == Some(leader)));
    for id in &others {
        cluster.replica(*id).set_extra_ticks(100);
    }
    cluster.crash(leader);
    cluster.tick(100);
    assert!(others.iter().all(|id| cluster.replica(*id).status().leader == Some(leader)));
    cluster.tick(1_000);
    assert!(others.iter().any(|id| cluster.replica(*id).status().role == ReplicaRole::Leader));
}

#[test]
fn a_leader_whose_disk_hangs_commits_with_its_followers_and_can_resign() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let others: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
    cluster.slow_disk(leader, true);
    cluster.propose(leader, "x").unwrap();
    cluster.tick(3);
    assert_eq!(cluster.values(others[0]), ["x"]);
    cluster.replica(leader).resign();
    assert_eq!(cluster.replica(leader).status().leader, None);
    cluster.tick(100);
    assert!(others.iter().any(|id| cluster.replica(*id).status().role == ReplicaRole::Leader));
}

#[test]
fn the_follower_with_the_longest_log_takes_over_from_a_resigned_leader() {
    for behind in 0..2 {
        let mut cluster = Cluster::new(3);
        let leader = cluster.elect(&ALL);
        let others: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
        cluster.slow_disk(leader, true);
        cluster.isolate(others[behind]);
        cluster.propose(leader, "x").unwrap();
        cluster.settle();
        cluster.heal();
        // No follower gets this entry, so a handover would wait.
        cluster.propose(leader, "queued").unwrap();
        cluster.replica(leader).outputs().unwrap();
        cluster.replica(leader).resign();
        cluster.settle();
        assert_eq!(cluster.replica(others[1 - behind]).status().role, ReplicaRole::Leader, "without a tick");
    }
}

#[test]
fn a_follower_that_is_far_behind_gets_a_few_megabytes_at_a_time() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let absent = ALL.into_iter().find(|id| *id != leader).unwrap();
    cluster.isolate(absent);
    for _ in 0..80 {
        cluster.propose(leader, &"x".repeat(200_000)).unwrap();
        cluster.settle();
    }
    cluster.heal();
    cluster.slow_disk(absent, true);
    let mut most_in_flight = 0;
    cluster.tick(2);
    while cluster.sync_one(absent) {
        cluster.settle();
        let received = cluster.replica(absent).status().last;
        most_in_flight = most_in_flight.max(received - cluster.replica(leader).progress_of(absent).0);
    }
    assert_eq!(cluster.values(absent).len(), 80);
    assert_eq!(most_in_flight, 20, "four messages with five entries each");
}

#[test]
fn the_writes_that_wait_for_a_hanging_disk_have_a_limit() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let degraded = ALL.into_iter().find(|id| *id != leader).unwrap();
    cluster.slow_disk(degraded, true);
    for _ in 0..1_200 {
        cluster.propose(leader, "x").unwrap();
        cluster.tick(2);
    }
    assert!(cluster.replica(degraded).status().last < 1_100, "it takes no more entries");
    cluster.tick(10_000);
    assert_eq!(cluster.replica(degraded).status().leader, None, "it takes no more heartbeats");
    cluster.slow_disk(degraded, false);
    cluster.tick(100);
    assert_eq!(cluster.values(degraded).len(), 1_200);
}

#[test]
fn a_learner_forgets_a_silent_leader() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    cluster.join(4);
    cluster.replica(leader).propose_members(MemberChange::AddLearner(4)).unwrap();
    cluster.tick(100);
    assert_eq!(cluster.replica(4).status().leader, Some(leader));
    cluster.isolate(4);
    cluster.tick(100);
    assert_eq!(cluster.replica(4).status().leader, None);
}
