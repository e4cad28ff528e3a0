//! All faults at once. Replicas crash, disks are slow, members and leaders change, logs are
//! truncated, snapshot installs are interrupted (F32), messages are lost and reordered. No two
//! replicas may apply different entries, and in the end all must have the same log.

use super::ALL;
use super::cluster::{Applied, Cluster};
use crate::raft::MemberChange;

const FIVE: [u64; 5] = [1, 2, 3, 4, 5];
const ROUNDS: u64 = 400;

/// Counts events, to prove that there were enough of each.
#[derive(Debug, Default, PartialEq)]
struct Counts {
    installs: usize,
    deaths: usize,
    changes: usize,
}

fn revive_all(cluster: &mut Cluster) {
    for id in FIVE {
        if cluster.members[&id].replica.is_none() {
            cluster.restart(id).unwrap_or_else(|error| panic!("replica {id}: {error}"));
        }
    }
}

/// Causes or repairs one random fault.
fn disturb(cluster: &mut Cluster, counts: &mut Counts) {
    let id = 1 + cluster.random(5);
    match cluster.random(20) {
        0 => cluster.crash(id),
        1 => cluster.members.get_mut(&id).unwrap().dies_when_installed = true,
        2..=4 => revive_all(cluster),
        5 => cluster.isolate(id),
        6 | 7 => cluster.heal(),
        8..=10 => {
            cluster.flush(id);
        }
        11 => cluster.slow_disk(id, true),
        12 => FIVE.into_iter().for_each(|id| cluster.slow_disk(id, false)),
        choice => counts.changes += usize::from(change(cluster, id, choice)),
    }
}

/// Requests a membership change or a new leader from one replica. Removes only learners that have
/// never voted, because this test reuses their ids. That would be dangerous only for a replica with
/// a vote to lose.
fn change(cluster: &mut Cluster, id: u64, choice: u64) -> bool {
    let other = 1 + cluster.random(5);
    let Some(replica) = cluster.members.get_mut(&id).and_then(|member| member.replica.as_mut()) else { return false };
    let change = match choice {
        13 => MemberChange::AddLearner(other),
        14 | 15 => MemberChange::Promote(other),
        16 if replica.conf_state().learners.contains(&other) => MemberChange::Remove(other),
        _ => {
            replica.transfer_leadership(other);
            return false;
        }
    };
    replica.propose_members(change).is_ok()
}

/// Runs one seed. Returns the applied entries.
fn run(seed: u64, counts: &mut Counts) -> Vec<Applied> {
    let mut cluster = Cluster::new(3);
    cluster.seed(seed);
    cluster.ships = true;
    cluster.shuffles = true;
    cluster.elect(&ALL);
    cluster.join(4);
    cluster.join(5);
    let mut longest: Vec<Applied> = Vec::new();
    for round in 0..ROUNDS {
        cluster.loss_percent = 5;
        let alive = |cluster: &Cluster| FIVE.iter().filter(|id| cluster.members[id].replica.is_some()).count();
        let before = alive(&cluster);
        disturb(&mut cluster, counts);
        for id in FIVE {
            if cluster.members[&id].replica.is_some() {
                cluster.replica(id).set_distant(seed.is_multiple_of(2));
                let _ = cluster.propose(id, &format!("{round}/{id}"));
            }
        }
        cluster.tick(1);
        counts.deaths += before.saturating_sub(alive(&cluster));
        for member in cluster.members.values() {
            let both = longest.len().min(member.machine.log.len());
            assert_eq!(longest[..both], member.machine.log[..both], "seed {seed}, round {round}");
            longest.extend_from_slice(&member.machine.log[both..]);
        }
    }
    counts.installs += cluster.members.values().map(|member| member.installs).sum::<usize>();
    settle_down(&mut cluster, seed);
    assert_eq!(longest[..], cluster.members[&1].machine.log[..longest.len()], "seed {seed}: an applied entry is gone");
    longest
}

/// Ends all faults. All members must then reach the same state.
fn settle_down(cluster: &mut Cluster, seed: u64) {
    cluster.heal();
    for id in FIVE {
        cluster.slow_disk(id, false);
        cluster.members.get_mut(&id).unwrap().dies_when_installed = false;
    }
    revive_all(cluster);
    let leader = cluster.elect(&FIVE);
    cluster.post("end", leader);
    cluster.tick(60);
    let members = cluster.replica(leader).conf_state().clone();
    assert!(members.voters_outgoing.is_empty(), "seed {seed}: {members:?}");
    for id in members.voters.iter().chain(&members.learners) {
        assert_eq!(cluster.members[id].machine.log, cluster.members[&leader].machine.log, "seed {seed}, replica {id}");
        assert_eq!(*cluster.replica(*id).conf_state(), members, "seed {seed}, replica {id}");
    }
}

#[test]
fn five_replicas_agree_despite_all_faults_at_once() {
    let mut counts = Counts::default();
    for seed in 0..24 {
        run(seed, &mut counts);
    }
    assert!(counts.installs > 50 && counts.deaths > 200 && counts.changes > 25, "{counts:?}");
}

#[test]
fn the_same_seed_gives_the_same_history() {
    let mut counts = [Counts::default(), Counts::default()];
    assert_eq!(run(7, &mut counts[0]), run(7, &mut counts[1]));
    assert_eq!(counts[0], counts[1]);
}
