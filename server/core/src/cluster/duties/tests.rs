use std::time::Duration;

use super::*;
use crate::cluster::health::{Link, Part, Slowness};

const ME: NodeId = NodeId(1);
const HOUR: i64 = 3_600_000;

/// Three nodes that lack no entries. This node leads partitions 0 to 3, node 2 leads partition 4.
fn view() -> View {
    let leaders: BTreeMap<_, _> =
        (0..5).map(|number| (PartitionId(number), Some(if number < 4 { ME } else { NodeId(2) }))).collect();
    let lacks: BTreeMap<_, _> = leaders.keys().map(|partition| (*partition, 0)).collect();
    View { leaders, heirs: (1..=3).map(|node| (NodeId(node), lacks.clone())).collect(), ..View::default() }
}

fn decide(view: &View) -> Decision {
    Duties::new(ME, 0).decide(view, 0)
}

/// Returns the partitions that are handed over, each with its first heir.
fn given(decision: &Decision) -> Vec<(u16, u64)> {
    decision.hand_over.iter().map(|one| (one.partition.0, one.heirs[0].0)).collect()
}

#[test]
fn a_node_that_may_not_lead_hands_everything_over_evenly() {
    let everything = [(0, 3), (1, 2), (2, 3), (3, 2)];
    assert_eq!(given(&decide(&view())), [], "nothing is wrong");
    assert_eq!(given(&decide(&View { leaving: true, ..view() })), everything);
    let far = decide(&View { others_ahead_ms: vec![HOUR, HOUR], ..view() });
    assert_eq!((given(&far), far.clock.far), (everything.to_vec(), true));
    let low = decide(&View { disk: Some((99, 100)), ..view() });
    assert_eq!((given(&low), low.disk_low), (everything.to_vec(), true));
}

#[test]
fn heirs_are_ranked_by_lag_and_then_by_partitions_led() {
    let mut view = View { leaving: true, ..view() };
    view.leaders.retain(|partition, _| [0, 4].contains(&partition.0));
    view.heirs.get_mut(&NodeId(3)).unwrap().insert(PartitionId(0), MAX_LAG + 1);
    assert_eq!(decide(&view).hand_over[0].heirs, [NodeId(2), NodeId(3)]);
    view.heirs.get_mut(&NodeId(2)).unwrap().remove(&PartitionId(0));
    assert_eq!(decide(&view).hand_over[0].heirs, [NodeId(3)]);
    view.heirs.remove(&NodeId(3));
    assert_eq!(decide(&view).hand_over, [], "no other node can take over");
}

#[test]
fn unknown_free_space_keeps_the_last_result() {
    let mut duties = Duties::new(ME, 0);
    let low =
        [Some((99, 100)), None, Some((125, 100)), None].map(|disk| duties.decide(&View { disk, ..view() }, 0).disk_low);
    assert_eq!(low, [true, true, false, false]);
}

#[test]
fn sessions_are_moved_after_two_seconds_without_a_majority() {
    let mut duties = Duties::new(ME, 0);
    let mut go = |cut_off, now_ms| duties.decide(&View { cut_off, ..view() }, now_ms).move_sessions.is_some();
    assert!(!go(true, 1_000) && !go(true, 1_000 + CUT_OFF_MS - 1) && go(true, 1_000 + CUT_OFF_MS));
    assert!(!go(false, 9_000) && !go(true, 9_001), "the two seconds begin again");
}

/// Returns the reasons to move sessions just before and at `at_ms`, if the view stays the same.
fn troubles(view: &View, at_ms: u64) -> [Option<Trouble>; 2] {
    let mut duties = Duties::new(ME, 0);
    duties.decide(view, 0);
    [at_ms - 1, at_ms].map(|now_ms| duties.decide(view, now_ms).move_sessions)
}

#[test]
fn sessions_leave_a_low_disk_only_if_another_node_is_ready() {
    let low = View { disk: Some((99, 100)), ..view() };
    assert_eq!(troubles(&low, LOW_MS), [None, None]);
    assert_eq!(troubles(&View { has_ready_peer: true, ..low }, LOW_MS), [None, Some(Trouble::LowDisk)]);
}

/// Returns the view with these round trips between the nodes 1 and 2, 1 and 3, and 2 and 3. `None`
/// is a broken link.
fn placed(round_trips_ms: [Option<u64>; 3]) -> View {
    let mut view = View { has_started: true, ..view() };
    view.voters = view.leaders.keys().map(|partition| (*partition, (1..=3).map(NodeId).collect())).collect();
    view.health = (1..=3).map(|node| (NodeId(node), Health::default())).collect();
    for ((one, other), ms) in [(1, 2), (1, 3), (2, 3)].into_iter().zip(round_trips_ms) {
        let Some(ms) = ms else { continue };
        let link = Link { round_trip: Duration::from_millis(ms), is_poor: false };
        view.health.get_mut(&NodeId(one)).unwrap().links.insert(NodeId(other), link);
        view.health.get_mut(&NodeId(other)).unwrap().links.insert(NodeId(one), link);
    }
    view
}

/// Returns a LAN in which the logs of the nodes take these seconds.
fn slow(seconds: [u64; 3]) -> View {
    let mut view = placed([Some(1); 3]);
    for (health, delay) in view.health.values_mut().zip(seconds.map(Duration::from_secs)) {
        health.slowest = (!delay.is_zero()).then_some(Slowness { part: Part::Log, waiting: delay, delay, lasts: true });
    }
    view
}

/// Returns the decision at `at_ms`, if the view stays the same.
fn after(view: &View, at_ms: u64) -> Decision {
    let mut duties = Duties::new(ME, 0);
    (0..=at_ms).step_by(250).map(|now_ms| duties.decide(view, now_ms)).last().unwrap()
}

#[test]
fn a_slow_node_gives_up_its_duties_only_if_another_one_is_much_faster() {
    let degraded = Some(Degradation::Slow(Part::Log));
    let decision = decide(&slow([3, 0, 0]));
    assert_eq!((decision.degradation, decision.move_sessions), (degraded, degraded.map(Trouble::Degraded)));
    assert_eq!(decision.hand_over.len(), 4);
    assert_eq!(decide(&slow([60, 2, 2])).degradation, degraded);
    assert_eq!(decide(&slow([3, 2, 2])), Decision::default());
    assert_eq!(decide(&View { heirs: BTreeMap::new(), ..slow([3, 0, 0]) }), Decision::default());
    let mut starting = View { has_started: false, ..slow([3, 0, 0]) };
    assert_eq!(decide(&starting).degradation, degraded, "it must not become ready for a moment");
    starting.health.get_mut(&ME).unwrap().slowest.as_mut().unwrap().part = Part::State;
    assert_eq!(decide(&starting), Decision::default());
}

#[test]
fn a_slow_log_that_every_majority_needs_keeps_its_duties_until_it_hangs() {
    let needed = |seconds| {
        let mut view = slow([seconds, 0, 0]);
        for (node, health) in &mut view.health {
            health.links.retain(|other, _| *node == ME || *other == ME);
        }
        view.health.get_mut(&ME).unwrap().sync = Duration::from_secs(2);
        view
    };
    assert_eq!(after(&needed(3), 60_000), Decision::default());
    assert!(decide(&needed(10)).degradation.is_some());
    let mut spare = slow([3, 0, 0]);
    spare.health.get_mut(&ME).unwrap().sync = Duration::from_secs(2);
    assert!(decide(&spare).degradation.is_some());
}

#[test]
fn a_node_is_degraded_if_a_leader_stays_behind_its_one_poor_link() {
    let mut view = placed([Some(1); 3]);
    view.health.get_mut(&ME).unwrap().links.get_mut(&NodeId(2)).unwrap().is_poor = true;
    view.leaders.values_mut().for_each(|leader| *leader = Some(NodeId(2)));
    assert_eq!(after(&view, MISPLACED_MS + RESIGN_MS).degradation, None, "the leader may still move");
    assert_eq!(after(&view, 5_000).degradation, Some(Degradation::PoorLinks));
    view.leaders.values_mut().for_each(|leader| *leader = Some(NodeId(3)));
    assert_eq!(after(&view, 60_000).degradation, None);
}

#[test]
fn a_degraded_node_is_avoided_unless_a_majority_needs_it() {
    let mut view = slow([0, 0, 3]);
    assert_eq!(decide(&view).avoided, [].into(), "it has not given up its duties");
    view.heirs.remove(&NodeId(3));
    assert_eq!(decide(&view).avoided, [NodeId(3)].into());
    view.heirs.remove(&NodeId(2));
    assert_eq!(decide(&view).avoided, [].into());
}

#[test]
fn a_stuck_replica_thread_is_degraded_also_without_other_nodes() {
    let mut view = View { heirs: BTreeMap::new(), ..slow([3, 0, 0]) };
    view.health.get_mut(&ME).unwrap().slowest.as_mut().unwrap().part = Part::Replicas;
    assert_eq!(decide(&view).degradation, Some(Degradation::Slow(Part::Replicas)));
}

#[test]
fn a_node_waits_twice_as_long_after_each_relapse() {
    let mut duties = Duties::new(ME, 0);
    let mut seconds = 0..;
    let mut degraded_for = |healthy_before: usize| {
        let mut is_degraded = |view: View| duties.decide(&view, seconds.next().unwrap() * 1_000).degradation.is_some();
        assert!((0..healthy_before).all(|_| !is_degraded(slow([0; 3]))) && is_degraded(slow([3, 0, 0])));
        (1..1_000).find(|_| !is_degraded(slow([0; 3]))).unwrap()
    };
    assert_eq!([0, 0, 0, 0, 0, 0, 0, 400].map(&mut degraded_for), [5, 10, 20, 40, 80, 160, 160, 5]);
}

/// Adds the replicas at this time, with ten entries a second. `node` has applied up to `applied_s`.
fn behind(mut view: View, now_s: u64, node: NodeId, applied_s: u64) -> View {
    for one in (1..=3).map(NodeId) {
        let indices = Indices { committed: 10 * now_s, applied: 10 * if one == node { applied_s } else { now_s } };
        view.replicas.insert(one, view.leaders.keys().map(|partition| (*partition, indices)).collect());
    }
    view
}

#[test]
fn a_degraded_node_returns_only_when_it_has_caught_up() {
    // The disk hangs for 20 s, and then applies `speed` times as fast as entries come.
    let returns_at = |speed: u64| {
        let mut duties = Duties::new(ME, 0);
        (0..1_000_u64).find(|&now_s| {
            let view = slow([if now_s < 20 { 3 } else { 0 }, 0, 0]);
            let applied_s = (speed * now_s.saturating_sub(20)).min(now_s);
            duties.decide(&behind(view, now_s, ME, applied_s), now_s * 1_000).degradation.is_none()
        })
    };
    assert_eq!([100, 2, 1].map(returns_at), [Some(24), Some(38), None]);
}

#[test]
fn a_degraded_node_that_lags_stays_away_while_the_others_are_busy() {
    let mut duties = Duties::new(ME, 0);
    for now_s in 0..30 {
        let mut view = slow([if now_s < 20 { 3 } else { 0 }, 0, 0]);
        view.health.values_mut().for_each(|health| health.sync = Duration::from_millis(700));
        assert!(duties.decide(&behind(view, now_s, ME, 0), now_s * 1_000).degradation.is_some(), "{now_s}");
    }
}

#[test]
fn a_node_that_lags_for_long_gives_up_its_duties() {
    // Up to the 30th second, these nodes apply only half of the entries.
    let degraded_during = |nodes: &[u64]| {
        let mut duties = Duties::new(ME, 0);
        let is_degraded = |now_s: &u64| {
            let mut view = behind(slow([0; 3]), *now_s, ME, if *now_s < 30 { now_s / 2 } else { *now_s });
            for node in nodes {
                view.replicas.insert(NodeId(*node), view.replicas[&ME].clone());
            }
            let decision = duties.decide(&view, now_s * 1_000);
            assert!(*now_s != 13 || decision.resign.len() == decision.hand_over.len());
            decision.degradation.is_some() && decision.move_sessions.is_some() && decision.hand_over.len() == 4
        };
        let seconds: Vec<u64> = (0..60).filter(is_degraded).collect();
        seconds.first().copied().zip(seconds.last().copied())
    };
    assert_eq!(degraded_during(&[1]), Some((11, 34)));
    assert_eq!(degraded_during(&[1, 2]), Some((11, 34)));
    assert_eq!(degraded_during(&[1, 2, 3]), None);
}

#[test]
fn a_node_is_not_blamed_for_entries_that_a_lagging_leader_holds_back() {
    let degraded_with_leader = |leader| {
        let mut duties = Duties::new(ME, 0);
        (0..30).any(|now_s: u64| {
            // Node 2 applies nothing. This node lacks one entry of partition 4.
            let mut view = behind(slow([0; 3]), now_s, NodeId(2), 0);
            view.leaders.insert(PartitionId(4), Some(NodeId(leader)));
            for (node, replicas) in &mut view.replicas {
                let applied = if *node == ME { 8 } else { 9 };
                replicas.insert(PartitionId(4), Indices { committed: applied, applied });
            }
            duties.decide(&view, now_s * 1_000).degradation.is_some()
        })
    };
    assert_eq!([2, 3].map(degraded_with_leader), [false, true]);
}

#[test]
fn leaders_are_not_spread_to_a_node_that_lags() {
    let spreads = |lag_s: u64| {
        let mut duties = Duties::new(ME, 0);
        (0..60).any(|now_s: u64| {
            let view = behind(view(), now_s, NodeId(3), now_s.saturating_sub(lag_s));
            let decision = duties.decide(&view, now_s * 1_000);
            assert_eq!(decision.degradation, None);
            !decision.hand_over.is_empty()
        })
    };
    assert_eq!([0, 3, 4, 30].map(spreads), [true, true, false, false]);
}

#[test]
fn leaders_move_to_the_node_that_reaches_both_ends_of_a_broken_link() {
    let view = placed([None, Some(1), Some(1)]);
    assert_eq!(given(&after(&view, MISPLACED_MS - 1)), []);
    assert_eq!(given(&after(&view, MISPLACED_MS)), [(0, 3), (1, 3), (2, 3), (3, 3)]);
}

#[test]
fn a_far_node_hands_over_and_gets_nothing() {
    assert_eq!(after(&placed([Some(80), Some(80), Some(1)]), MISPLACED_MS).hand_over.len(), 4);
    assert_eq!(given(&after(&placed([Some(90), Some(100), Some(80)]), MISPLACED_MS)), []);
    assert_eq!(given(&after(&placed([Some(80); 3]), 5_000)), [(0, 3)], "node 3 leads the fewest");
    assert_eq!(given(&after(&placed([Some(1), Some(80), Some(80)]), 5_000)), [(0, 2)]);
}

#[test]
fn a_leader_resigns_if_users_wait_and_the_others_have_a_majority() {
    assert_eq!(after(&slow([3, 0, 0]), RESIGN_MS - 1).resign, []);
    assert_eq!(after(&slow([3, 0, 0]), RESIGN_MS).resign.len(), 4);
    assert_eq!(after(&placed([None, Some(1), Some(1)]), MISPLACED_MS + RESIGN_MS).resign.len(), 4);
    assert_eq!(after(&placed([Some(80), Some(80), Some(1)]), 60_000).resign, [], "it is only far");
    let mut poor = placed([Some(1); 3]);
    poor.health.get_mut(&ME).unwrap().links.values_mut().for_each(|link| link.is_poor = true);
    assert_eq!(decide(&poor).resign.len(), 4, "it does not wait for a handover");
    let mut needed = slow([3, 0, 0]);
    needed.health.values_mut().for_each(|health| health.links.retain(|node, _| *node == ME));
    assert_eq!(after(&needed, 60_000).resign, []);
}

#[test]
fn a_leader_gives_a_slow_heir_the_time_for_its_writes() {
    let mut view = placed([None, Some(1), Some(1)]);
    view.health.get_mut(&NodeId(3)).unwrap().sync = Duration::from_secs(2);
    assert_eq!(after(&view, 15_000).resign, []);
    assert_eq!(after(&view, 16_000).resign.len(), 4);
}

#[test]
fn a_node_with_a_slow_disk_gets_no_leadership_that_a_quick_one_can_take() {
    for (round_trips_ms, leaving) in [([1, 1, 1], false), ([1, 1, 1], true), ([80, 80, 1], false)] {
        let mut view = View { leaving, ..placed(round_trips_ms.map(Some)) };
        view.health.get_mut(&NodeId(3)).unwrap().sync = Duration::from_millis(700);
        let given = given(&after(&view, 5_000));
        assert!(!given.is_empty() && given.iter().all(|(_, heir)| *heir == 2), "{given:?}");
    }
}

#[test]
fn a_stalled_partition_moves_only_if_a_quick_node_has_applied_more() {
    let given_with = |applied: [u64; 3], sync_ms| {
        let mut view = View { stalled: [PartitionId(0)].into(), ..placed([Some(1); 3]) };
        let replica = |applied| [(PartitionId(0), Indices { committed: 8, applied })].into();
        view.replicas = (1..=3).map(NodeId).zip(applied.map(replica)).collect();
        view.health.get_mut(&NodeId(3)).unwrap().sync = Duration::from_millis(sync_ms);
        given(&decide(&view))
    };
    assert_eq!(given_with([7, 7, 7], 0), [], "the others may have stalled after their reports");
    assert_eq!(given_with([7, 7, 8], 700), []);
    assert_eq!(given_with([7, 8, 8], 0), [(0, 3)]);
}

#[test]
fn a_degraded_node_that_every_majority_needs_leads_until_its_state_hangs() {
    let given_with = |seconds, stalled: &[u16]| {
        let mut view = View { stalled: stalled.iter().copied().map(PartitionId).collect(), ..slow([seconds, 0, 0]) };
        for (node, health) in &mut view.health {
            health.links.retain(|other, _| *node == ME || *other == ME);
        }
        let decision = after(&view, 60_000);
        assert!(decision.degradation.is_some() && decision.resign.is_empty());
        given(&decision)
    };
    assert_eq!(given_with(3, &[0]), []);
    assert_eq!(given_with(60, &[]), []);
    assert_eq!(given_with(60, &[0]), [(0, 3)]);
}
