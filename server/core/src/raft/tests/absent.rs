//! The log on disk for a member that is absent.

use super::ALL;
use super::cluster::Cluster;
use crate::command::Batch;

/// Replica 3 misses entries of the times 100 to 109, which leave the memory of the others.
fn with_absent() -> Cluster {
    let mut cluster = Cluster::new(3);
    (cluster.keeps_for_absent, cluster.ships) = (true, true);
    for id in ALL {
        cluster.restart(id).unwrap();
    }
    assert_eq!(cluster.elect(&ALL), 1);
    cluster.post("before", 1);
    cluster.crash(3);
    write(&mut cluster, 100);
    cluster
}

fn write(cluster: &mut Cluster, from_ms: u64) {
    let leader = cluster.elect(&[1, 2]);
    for time_ms in from_ms..from_ms + 10 {
        cluster.replica(leader).propose(Batch { time_ms, commands: Vec::new() }.encode()).unwrap();
        cluster.tick(2);
        for id in [1, 2] {
            cluster.flush(id);
            assert_eq!(cluster.replica(id).status().log_entries, 0);
        }
    }
}

/// Returns whether replica 3 needs a snapshot to catch up.
fn needs_snapshot(mut cluster: Cluster) -> bool {
    cluster.restart(3).unwrap();
    cluster.tick(60);
    assert_eq!(cluster.values(3), cluster.values(1));
    assert_eq!(ALL.map(|id| cluster.replica(id).kept_bytes()), [0; 3], "the space is free");
    cluster.members[&3].installs > 0
}

#[test]
fn the_log_outlasts_any_three_elections_and_restarts() {
    for order in 0..64 {
        let mut cluster = with_absent();
        for step in [order & 3, order >> 2 & 3, order >> 4] {
            match step {
                0 => cluster.tick(30),
                3 => {
                    let leader = cluster.elect(&[1, 2]);
                    cluster.replica(leader).transfer_leadership(3 - leader);
                }
                id => {
                    cluster.crash(id);
                    cluster.restart(id).unwrap();
                }
            }
            write(&mut cluster, 200);
        }
        assert!(!needs_snapshot(cluster), "order {order}");
    }
}

#[test]
fn an_old_entry_ends_the_log_also_after_a_restart() {
    for restarts in [false, true] {
        let mut cluster = with_absent();
        for id in [1, 2] {
            if restarts {
                cluster.crash(id);
                cluster.restart(id).unwrap();
            }
            assert_eq!(cluster.replica(id).expire(100), None);
            let truncation = cluster.replica(id).expire(101).unwrap();
            assert_eq!(truncation.delete_to, cluster.replica(id).status().last);
        }
        assert!(needs_snapshot(cluster));
    }
}

#[test]
fn no_voter_keeps_entries_for_a_member_that_needs_a_snapshot() {
    let mut cluster = with_absent();
    cluster.replica(1).forget_absent().unwrap();
    write(&mut cluster, 200);
    cluster.tick(4);
    assert_eq!([1, 2].map(|id| cluster.replica(id).kept_bytes()), [0; 2]);
    assert!(needs_snapshot(cluster));
}
