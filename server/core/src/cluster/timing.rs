//! Derives the timeouts between nodes from measured delays.
//!
//! Each timeout has a fixed part, which is enough on a LAN, and grows with the round trips and the
//! pauses that the nodes measure. Every delay has a limit here, so that one degraded node cannot
//! make the others slow to elect a leader. The disk of another node counts only if every majority
//! needs it.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_protocol::ids::NodeId;

use crate::raft::ELECTION_TICKS;

/// The longest round trip between two nodes that is tested and promised.
pub const SUPPORTED_ROUND_TRIP: Duration = Duration::from_millis(300);

/// A link with a longer round trip is poor: three times the supported one.
pub(super) const POOR_ROUND_TRIP: Duration = Duration::from_secs(1);

/// The longest round trip, pause of a process and sync of a disk that timeouts follow.
const MOST_ROUND_TRIP: Duration = Duration::from_millis(500);
const MOST_PAUSE: Duration = Duration::from_millis(500);
const MOST_SYNC: Duration = Duration::from_secs(2);
/// The same for a disk that every majority needs: half of the time after which a disk hangs.
const MOST_NEEDED_SYNC: Duration = Duration::from_secs(5);
/// The syncs that an answer may wait for: its own, the one before, and one as a margin.
const SYNCS_OF_AN_ANSWER: u32 = 3;

/// The part of the shortest election timeout that heartbeats leave for delays.
const SLACK: Duration = Duration::from_millis(100);

/// A leader has one more batch in flight for each such part of a commit's time. So a post waits
/// about this long for room, and not for a whole round trip or a slow sync.
const BATCH_EVERY: Duration = Duration::from_millis(5);
/// The most such batches: about half of the messages that a follower may leave unacknowledged.
const MOST_EXTRA_BATCHES: u64 = 30;

/// The shortest round trip to a distant voter: more than between the zones of one region.
const DISTANT: Duration = Duration::from_millis(5);

/// The delays that a node has measured.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Delays {
    /// The round trip to each connected node.
    pub round_trips: BTreeMap<NodeId, Duration>,
    /// The shortest recent round trip to each of them. A busy processor hardly lengthens it.
    pub distances: BTreeMap<NodeId, Duration>,
    /// The longest recent time that any node has waited for a processor.
    pub pause: Duration,
    /// The time that a write of this node's log takes.
    pub sync: Duration,
    /// The same for each other node that has reported it.
    pub other_syncs: BTreeMap<NodeId, Duration>,
}

/// The timing of one partition on one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Timing {
    /// Ticks that a request and its answer may take longer than on a LAN, with one retransmission.
    pub extra_ticks: u32,
    /// Further ticks for an answer that a majority must write first, if it needs a disk that is
    /// slower than this node's.
    pub write_ticks: u32,
    /// Batches that a leader may have in flight, beyond those of a LAN.
    pub extra_batches: u64,
    /// True if the round trip to a voter is long. Leaders then announce their syncs, so that
    /// followers can commit early.
    pub is_distant: bool,
}

impl Timing {
    /// Returns the shortest election timeout. The longest is twice as long.
    pub fn election_timeout(self, tick: Duration) -> Duration {
        tick * (ELECTION_TICKS + self.extra_ticks)
    }
}

impl Delays {
    /// Returns the timing of a partition with these voters on the node `me`.
    pub fn timing(&self, me: NodeId, voters: &[NodeId], tick: Duration) -> Timing {
        let mut round_trips = self.round_trips.clone();
        round_trips.retain(|node, _| voters.contains(node));
        // An election need not wait for a poor link, if this node has a majority without it.
        let good = round_trips.values().filter(|round_trip| **round_trip <= POOR_ROUND_TRIP).count();
        if 2 * (good + 1) > voters.len() {
            round_trips.retain(|_, round_trip| *round_trip <= POOR_ROUND_TRIP);
        }
        let farthest = round_trips.values().max().copied().unwrap_or_default();
        let nearest = round_trips.values().min().copied().unwrap_or_default();
        // A learner waits for no votes, and must soon notice that it has lost its leader.
        let needed = if voters.contains(&me) { voters.len() / 2 } else { 0 };
        let writes = self.extra_for_writes(round_trips.into_keys(), needed);
        let ticks = |time: Duration| {
            u32::try_from(time.as_micros().div_ceil(tick.as_micros().max(1))).unwrap_or(u32::from(u16::MAX))
        };
        let extra_batches = u64::try_from((nearest + writes).as_micros() / BATCH_EVERY.as_micros()).unwrap_or(u64::MAX);
        Timing {
            extra_ticks: ticks(self.extra(farthest)),
            write_ticks: ticks(writes),
            extra_batches: extra_batches.min(MOST_EXTRA_BATCHES),
            is_distant: self.distances.iter().any(|(node, distance)| voters.contains(node) && *distance >= DISTANT),
        }
    }

    /// Returns the timeout of a linearizable read that has `on_lan` on a LAN. At a follower, such a
    /// read takes two round trips.
    pub fn read_timeout(&self, on_lan: Duration) -> Duration {
        on_lan + 2 * self.extra(self.round_trips.values().max().copied().unwrap_or_default())
    }

    /// Returns how much longer the quickest `needed` of these nodes take to write an answer than
    /// [`Delays::extra`] allows.
    fn extra_for_writes(&self, nodes: impl Iterator<Item = NodeId>, needed: usize) -> Duration {
        let mut syncs: Vec<Duration> =
            nodes.map(|node| self.other_syncs.get(&node).copied().unwrap_or_default()).collect();
        syncs.sort_unstable();
        let slowest = syncs.get(..needed).and_then(<[_]>::last).copied().unwrap_or_default();
        let excess = slowest.min(MOST_NEEDED_SYNC).saturating_sub(self.sync.min(MOST_SYNC));
        (SYNCS_OF_AN_ANSWER * excess).saturating_sub(SLACK)
    }

    fn extra(&self, round_trip: Duration) -> Duration {
        let once = round_trip.min(MOST_ROUND_TRIP) + self.pause.min(MOST_PAUSE) + self.sync.min(MOST_SYNC);
        (2 * once).saturating_sub(SLACK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(50);
    const VOTERS: &[NodeId] = &[NodeId(1), NodeId(2), NodeId(3)];

    fn timing(round_trips_ms: [u64; 3], sync_ms: u64) -> (u128, u64) {
        let round_trips = (2..).map(NodeId).zip(round_trips_ms.map(Duration::from_millis)).collect();
        let delays = Delays { round_trips, sync: Duration::from_millis(sync_ms), ..Delays::default() };
        let timing = delays.timing(NodeId(1), VOTERS, TICK);
        (timing.election_timeout(TICK).as_millis(), timing.extra_batches)
    }

    #[test]
    fn a_lan_keeps_its_timeout_also_with_a_distant_learner() {
        assert_eq!(timing([1, 2, 300], 20), (250, 0));
    }

    #[test]
    fn the_timeout_follows_the_farthest_voter_and_the_batches_the_nearest() {
        assert_eq!(timing([30, 300, 0], 0), (750, 6));
    }

    #[test]
    fn only_a_far_voter_is_distant_and_not_a_busy_one_or_a_learner() {
        let is_distant = |node, distance_ms| {
            let round_trips = [(NodeId(node), Duration::from_millis(30))].into();
            let distances = [(NodeId(node), Duration::from_millis(distance_ms))].into();
            Delays { round_trips, distances, ..Delays::default() }.timing(NodeId(1), VOTERS, TICK).is_distant
        };
        assert!(is_distant(2, 30));
        assert!(!is_distant(2, 1));
        assert!(!is_distant(4, 30));
    }

    #[test]
    fn a_long_pause_adds_at_most_a_second_to_the_timeout() {
        let round_trips = [(NodeId(2), SUPPORTED_ROUND_TRIP)].into();
        let delays = Delays { round_trips, pause: Duration::from_secs(60), ..Delays::default() };
        let shortest = delays.timing(NodeId(1), VOTERS, TICK).election_timeout(TICK);
        assert_eq!(shortest, Duration::from_millis(1_750));
    }

    #[test]
    fn a_poor_link_does_not_count_beside_a_majority_with_good_ones() {
        assert_eq!(timing([1, 1_600, 0], 0), (250, 0));
    }

    #[test]
    fn the_disk_of_another_voter_counts_only_if_every_majority_needs_it() {
        let write_time = |me, connected: &[u64], sync_ms| {
            let round_trips = connected.iter().map(|node| (NodeId(*node), Duration::ZERO)).collect();
            let other_syncs = [(NodeId(2), Duration::from_millis(sync_ms))].into();
            let timing = Delays { round_trips, other_syncs, ..Delays::default() }.timing(NodeId(me), VOTERS, TICK);
            assert_eq!(timing.extra_ticks, 0, "a dead leader is noticed as soon as before");
            (TICK * timing.write_ticks).as_millis()
        };
        assert_eq!(write_time(1, &[2, 3], 1_500), 0);
        assert_eq!(write_time(1, &[2, 4], 1_500), 4_400);
        assert_eq!(write_time(1, &[2], 60_000), 14_900);
        assert_eq!(write_time(1, &[2], 20), 0);
        assert_eq!(write_time(1, &[], 1_500), 0);
        assert_eq!(write_time(4, &[2], 1_500), 0);
    }

    #[test]
    fn a_degraded_link_or_disk_lengthens_the_timeout_only_up_to_a_limit() {
        assert_eq!(timing([1, 900, 0], 0), (1_150, 0));
        assert_eq!(timing([60_000, 60_000, 0], 0).0, 1_150);
        assert_eq!(timing([0, 0, 0], 60_000), (4_150, 0));
    }
}
