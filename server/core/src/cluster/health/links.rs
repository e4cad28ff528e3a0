//! Judges the connection to one other node.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::timing::POOR_ROUND_TRIP;

/// The looks whose shortest round trip counts as the distance: 3 s. Busy processors and bursts of
/// traffic lengthen some of them.
const LOOKS: usize = 12;

/// The fewest packets, and the shortest time, from which the loss is judged.
const PACKETS: u64 = 30;
const JUDGE_EVERY_MS: u64 = 1_000;
/// One lost packet of this many is too much. Congestion loses a few of 100.
const LOST_OF: u64 = 5;
/// The verdicts in a row that make a link poor, and those that make it good again. A short outage
/// spoils only one.
const BAD_VERDICTS: u32 = 2;
const GOOD_VERDICTS: u32 = 5;

/// The counters of a connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LinkSample {
    pub round_trip: Duration,
    /// The packets that were sent, and those of them that were lost.
    pub sent: u64,
    pub lost: u64,
}

/// A connection to another node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The shortest recent round trip.
    pub round_trip: Duration,
    /// Whether the link is so slow, or loses so many packets, that leaders avoid it.
    pub is_poor: bool,
}

#[derive(Debug, Default)]
pub(super) struct LinkWatch {
    round_trips: VecDeque<Duration>,
    /// The sample and the time of the last verdict.
    judged: (LinkSample, u64),
    is_lossy: bool,
    /// The verdicts in a row that contradict `is_lossy`.
    contradictions: u32,
}

impl LinkWatch {
    pub(super) fn look(&mut self, sample: LinkSample, now_ms: u64) -> Link {
        if self.round_trips.len() == LOOKS {
            self.round_trips.pop_front();
        }
        self.round_trips.push_back(sample.round_trip);
        self.judge_loss(sample, now_ms);
        let round_trip = self.round_trips.iter().min().copied().unwrap_or_default();
        Link { round_trip, is_poor: self.is_lossy || round_trip > POOR_ROUND_TRIP }
    }

    pub(super) fn latest(&self) -> Duration {
        self.round_trips.back().copied().unwrap_or_default()
    }

    fn judge_loss(&mut self, sample: LinkSample, now_ms: u64) {
        // A new connection counts from zero.
        if sample.sent < self.judged.0.sent {
            self.judged.0 = LinkSample::default();
        }
        let (before, at_ms) = self.judged;
        let sent = sample.sent - before.sent;
        if sent < PACKETS || now_ms < at_ms + JUDGE_EVERY_MS {
            return;
        }
        self.judged = (sample, now_ms);
        let is_lossy = sample.lost.saturating_sub(before.lost) * LOST_OF >= sent;
        self.contradictions = if is_lossy == self.is_lossy { 0 } else { self.contradictions + 1 };
        if self.contradictions >= if is_lossy { BAD_VERDICTS } else { GOOD_VERDICTS } {
            self.is_lossy = is_lossy;
            self.contradictions = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends 100 packets a second and loses these many. Returns in which seconds the link is poor.
    fn poor(losses: &[u64]) -> Vec<u64> {
        let mut watch = LinkWatch::default();
        let mut sample = LinkSample::default();
        let is_poor = |(second, lost): &(u64, &u64)| {
            sample.sent += 100;
            sample.lost += *lost;
            watch.look(sample, second * 1_000).is_poor
        };
        (1..).zip(losses).filter(is_poor).map(|(second, _)| second).collect()
    }

    #[test]
    fn only_lasting_loss_makes_a_link_poor_and_it_stays_so_for_a_while() {
        assert_eq!(poor(&[5, 5, 100, 5, 100, 5]), [0; 0]);
        assert_eq!(poor(&[30, 30, 0, 0, 30, 0, 0, 0, 0, 0]), [2, 3, 4, 5, 6, 7, 8, 9]);
    }

    #[test]
    fn a_moment_of_load_does_not_change_the_distance() {
        let mut watch = LinkWatch::default();
        let mut look =
            |ms| watch.look(LinkSample { round_trip: Duration::from_millis(ms), ..LinkSample::default() }, 0);
        look(1);
        assert!((1..LOOKS).all(|_| look(2_000) == Link { round_trip: Duration::from_millis(1), is_poor: false }));
        assert!(look(2_000).is_poor);
    }
}
