//! Replicas that apply nothing: they have lost their state, or cannot apply an entry.

use super::ALL;
use super::cluster::Cluster;
use crate::raft::ReplicaRole;

/// Returns a cluster in which a follower has lost its state: (cluster, leader, follower, other).
fn damaged() -> (Cluster, u64, u64, u64) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let others: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
    for value in 0..10 {
        cluster.post(&value.to_string(), others[0]);
    }
    for id in ALL {
        cluster.flush(id);
    }
    cluster.post("in the log", others[0]);
    cluster.lose_state(others[0]);
    (cluster, leader, others[0], others[1])
}

#[test]
fn a_replica_without_state_still_acknowledges_entries() {
    let (mut cluster, leader, damaged, other) = damaged();
    cluster.tick(5);
    cluster.crash(other);
    cluster.post("without the third", leader);
    assert!(cluster.values(damaged).is_empty() && cluster.replica(damaged).is_restoring());
    assert_eq!(cluster.replica(damaged).status().applied, 0);
    cluster.ships = true;
    cluster.tick(5);
    assert_eq!(cluster.values(damaged), cluster.values(leader));
    let member = &cluster.members[&damaged];
    assert_eq!((member.copies, member.installs), (1, 0), "its log was not replaced");
    cluster.post("and on", damaged);
}

#[test]
fn a_replica_without_state_votes_for_others() {
    let (mut cluster, leader, damaged, other) = damaged();
    cluster.crash(leader);
    assert_eq!(cluster.elect(&[damaged, other]), other);
    cluster.replica(other).transfer_leadership(damaged);
    for _ in 0..60 {
        cluster.tick(1);
        assert_eq!(cluster.replica(damaged).status().role, ReplicaRole::Follower);
    }
    assert_eq!(cluster.replica(other).status().role, ReplicaRole::Leader);
}

#[test]
fn a_replica_without_state_leads_until_another_has_its_log() {
    let (mut cluster, leader, damaged, other) = damaged();
    cluster.tick(5);
    cluster.crash(other);
    cluster.post("only two have it", leader);
    cluster.crash(leader);
    cluster.restart(other).unwrap();
    cluster.tick(5);
    assert!(!cluster.values(other).contains(&"only two have it".to_owned()));
    cluster.wanted.clear();
    cluster.ships = true;
    cluster.post("after", damaged);
    assert_eq!(cluster.values(damaged), cluster.values(other));
    assert!(cluster.values(other).contains(&"only two have it".to_owned()));
    assert_eq!(cluster.replica(other).status().role, ReplicaRole::Leader);
}

#[test]
fn entries_that_arrive_during_a_copy_are_applied_after_it() {
    let (mut cluster, leader, damaged, other) = damaged();
    cluster.tick(5);
    assert!(cluster.wanted.contains(&(leader, damaged)));
    // The copy is on its way while the log goes on. All three are needed in turn.
    let message = {
        let machine = &cluster.members[&leader].machine;
        let index = machine.applied();
        let term = machine.applied_term();
        let state = machine.log.clone();
        (cluster.replica(leader).snapshot_message(damaged, index, term).unwrap(), state)
    };
    cluster.crash(other);
    for value in ["a", "b", "c"] {
        cluster.post(value, leader);
    }
    cluster.members.get_mut(&damaged).unwrap().staged = Some(message.1);
    assert_eq!(cluster.replica(damaged).step_snapshot(message.0), Ok(true));
    cluster.replica(leader).snapshot_done(damaged, true);
    cluster.settle();
    assert_eq!(cluster.values(damaged), cluster.values(leader));
    cluster.wanted.clear();
    cluster.tick(30);
    assert!(cluster.wanted.is_empty(), "no other copy is needed");
}

/// If the others lag or have lost their disks, this log is the only copy of acknowledged entries.
#[test]
fn a_replica_without_state_keeps_its_whole_log_on_disk() {
    for restarts in [false, true] {
        let (mut cluster, leader, damaged, _) = damaged();
        cluster.post("more", leader);
        cluster.tick(5);
        let entries = |cluster: &Cluster| {
            let disk = &cluster.members[&damaged].disk;
            disk.entries.iter().filter(|entry| entry.index > disk.truncated.index).count()
        };
        let before = entries(&cluster);
        cluster.spill(damaged);
        if restarts {
            cluster.lose_state(damaged);
        } else if let Some(truncation) = cluster.replica(damaged).release_log(true) {
            cluster.members.get_mut(&damaged).unwrap().disk.truncate(truncation);
        }
        assert!(before > 1 && entries(&cluster) >= before, "{before} entries before");
        cluster.ships = true;
        cluster.tick(5);
        assert_eq!(cluster.values(damaged), cluster.values(leader));
        assert!(!cluster.replica(damaged).is_restoring());
    }
}

#[test]
fn entries_after_a_copy_are_applied_from_the_disk_while_posts_go_on() {
    let (mut cluster, leader, damaged, _) = damaged();
    cluster.tick(5);
    let machine = cluster.members[&leader].machine.clone();
    let message = cluster.replica(leader).snapshot_message(damaged, machine.applied(), machine.applied_term());
    for value in 0..30 {
        cluster.post(&format!("meanwhile {value}"), leader);
        if value % 5 == 0 {
            cluster.spill(damaged);
            cluster.flush(damaged);
            assert!(cluster.replica(damaged).status().log_entries <= 1);
        }
    }
    cluster.members.get_mut(&damaged).unwrap().staged = Some(machine.log);
    assert_eq!(cluster.replica(damaged).step_snapshot(message.unwrap()), Ok(true));
    cluster.replica(leader).snapshot_done(damaged, true);
    cluster.propose(leader, "at the same time").unwrap();
    cluster.settle();
    cluster.tick(5);
    assert_eq!(cluster.values(damaged), cluster.values(leader));
    let member = &cluster.members[&damaged];
    assert!(member.copies == 1 && member.fetched >= 12, "{} copies, {} reads", member.copies, member.fetched);
    assert!(!cluster.replica(damaged).is_restoring() && !cluster.replica(damaged).has_log_on_disk());
}

#[test]
fn a_replica_waits_for_another_copy_if_its_disk_cannot_be_read() {
    let (mut cluster, leader, damaged, _) = damaged();
    cluster.tick(5);
    let machine = cluster.members[&leader].machine.clone();
    let message = cluster.replica(leader).snapshot_message(damaged, machine.applied(), machine.applied_term());
    cluster.post("meanwhile", leader);
    cluster.tick(5);
    cluster.spill(damaged);
    let member = cluster.members.get_mut(&damaged).unwrap();
    (member.staged, member.disk.unreadable) = (Some(machine.log), true);
    assert_eq!(cluster.replica(damaged).step_snapshot(message.unwrap()), Ok(true));
    cluster.replica(leader).snapshot_done(damaged, true);
    cluster.settle();
    assert!(cluster.replica(damaged).is_restoring());
    cluster.ships = true;
    cluster.tick(30);
    assert_eq!(cluster.values(damaged), cluster.values(leader));
    assert_eq!(cluster.members[&damaged].copies, 2);
}

#[test]
fn a_replica_without_state_gets_a_snapshot_if_its_log_is_too_old() {
    let (mut cluster, leader, damaged, _) = damaged();
    cluster.crash(damaged);
    for value in 0..10 {
        cluster.post(&format!("meanwhile {value}"), leader);
    }
    for id in ALL {
        cluster.flush(id);
    }
    cluster.restart(damaged).unwrap();
    cluster.ships = true;
    cluster.tick(10);
    assert_eq!(cluster.values(damaged), cluster.values(leader));
    assert!(!cluster.replica(damaged).is_restoring());
    assert_eq!(cluster.members[&damaged].installs, 1);
    cluster.post("after", damaged);
}

#[test]
fn all_replicas_without_state_but_one_are_restored_by_it() {
    let (mut cluster, leader, damaged, other) = damaged();
    cluster.lose_state(leader);
    cluster.ships = true;
    assert_eq!(cluster.elect(&ALL), other);
    cluster.post("after", damaged);
    cluster.post("and after", leader);
    assert_eq!(cluster.values(damaged), cluster.values(other));
}

#[test]
fn a_halted_leader_hands_over_and_continues_after_a_restart() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect(&ALL);
    let others: Vec<u64> = ALL.into_iter().filter(|id| *id != leader).collect();
    cluster.post("before", leader);
    let before = cluster.values(leader);
    cluster.replica(leader).halt();
    assert!(others.contains(&cluster.elect(&others)));
    // The halted replica is one of the two that acknowledge this.
    cluster.crash(others[0]);
    cluster.elect(&others[1..]);
    cluster.post("after", others[1]);
    assert_eq!(cluster.values(leader), before);
    cluster.crash(leader);
    cluster.restart(leader).unwrap();
    cluster.tick(30);
    assert_eq!(cluster.values(leader), cluster.values(others[1]));
}

#[test]
fn nobody_leads_if_all_replicas_are_halted() {
    let mut cluster = Cluster::new(3);
    cluster.elect(&ALL);
    for id in ALL {
        cluster.replica(id).halt();
    }
    cluster.tick(60);
    for _ in 0..400 {
        cluster.tick(1);
        assert!(ALL.into_iter().all(|id| cluster.replica(id).status().role == ReplicaRole::Follower));
    }
}
