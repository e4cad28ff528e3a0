//! The clock with which a node timestamps log entries (decision "Message ids").
//!
//! A wall clock can jump. Timestamps never go back, so a single wrong one would date all later
//! entries of its partition. Therefore a node counts its time with its monotonic clock, which
//! nobody can set, and corrects that time regularly:
//!
//! - With at least three nodes in the cluster, a majority of the clocks decides. Of n wall clocks,
//!   at least q = n / 2 + 1 are right, so the true time is between the q-th highest and the q-th
//!   lowest one, also if some of them are unknown. The node follows its wall clock as long as that
//!   changes by less than a second and stays within a second of this range.
//! - Short jumps of two clocks can look like a majority, because reports are up to a second old. So
//!   the time jumps into that range only if another node has this time already, or after a minute.
//! - With fewer nodes, the node follows its wall clock. After a jump, the wall clock must first run
//!   evenly for a minute.
//!
//! A node that starts does not know whether its wall clock is right. It adopts the time of another
//! node, or waits for the clocks of all. Until then it must not timestamp anything.

use std::time::Duration;

/// The smallest change of a wall clock that counts as a jump, and the smallest difference from the
/// other clocks that counts as wrong. 1 s: far more than NTP corrects at once, and too little to
/// notice in a chat.
const JUMP_MS: u64 = 1_000;
/// How long a wall clock must run evenly after a jump.
const EVEN_FOR: Duration = Duration::from_secs(60);
/// How long a node that starts waits for the clocks of all nodes. 3 s: twice the time in which
/// nodes that start together report to each other.
const WAIT_FOR_ALL: Duration = Duration::from_secs(3);
/// The clocks that are enough after that, this node's included. A node that reaches no other one
/// leads nothing, because three replicas of each partition vote.
const AT_LEAST: usize = 2;
/// The fewest nodes whose clocks show which one is wrong.
const ENOUGH: usize = 3;

/// The clocks of the other nodes, compared with the wall clock of this one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Others {
    /// The number of nodes in the cluster, this one included.
    pub nodes: usize,
    /// Milliseconds by which their wall clocks are ahead, as far as they have reported lately.
    pub ahead_ms: Vec<i64>,
    /// The same for the latest [`SteadyClock::known_ms`] of another node.
    pub time_ahead_ms: Option<i64>,
}

#[derive(Debug, Clone, Copy)]
pub struct SteadyClock {
    /// The Unix time at which the monotonic clock was 0, in milliseconds.
    offset_ms: i64,
    /// The same, according to the wall clock at the last look.
    wall_offset_ms: i64,
    jumped_at: Option<Duration>,
    /// Since when the time has been outside the range of the majority.
    outvoted_at: Option<Duration>,
    began: Duration,
    /// Set when the time has been compared with that of other nodes, if there are enough.
    known: bool,
}

impl SteadyClock {
    /// Starts with the time of the wall clock. `clock` is the monotonic clock.
    pub fn new(wall_ms: u64, clock: Duration) -> Self {
        let offset_ms = offset(wall_ms, clock);
        Self { offset_ms, wall_offset_ms: offset_ms, jumped_at: None, outvoted_at: None, began: clock, known: false }
    }

    /// Returns the time in milliseconds of the Unix epoch.
    pub fn now_ms(&self, clock: Duration) -> u64 {
        millis(clock).saturating_add_signed(self.offset_ms)
    }

    /// Returns the time with which log entries may be timestamped, or `None` if the node has just
    /// started and does not know it yet.
    pub fn known_ms(&self, clock: Duration) -> Option<u64> {
        self.known.then(|| self.now_ms(clock))
    }

    /// Corrects the time. Call it several times a second.
    pub fn look(&mut self, wall_ms: u64, clock: Duration, others: &Others) {
        let wall_offset_ms = offset(wall_ms, clock);
        if wall_offset_ms.abs_diff(self.wall_offset_ms) >= JUMP_MS {
            self.jumped_at = Some(clock);
        }
        self.wall_offset_ms = wall_offset_ms;
        if others.nodes < ENOUGH {
            if self.jumped_at.is_none_or(|at| clock.saturating_sub(at) >= EVEN_FOR) {
                self.offset_ms = wall_offset_ms;
            }
            self.known = true;
            return;
        }
        let majority = others.nodes / 2 + 1;
        let mut all: Vec<i64> = others.ahead_ms.iter().copied().chain([0]).collect();
        let is_starting = !self.known;
        let outvoted_at = self.outvoted_at.take();
        if is_starting {
            let waits_for = if clock.saturating_sub(self.began) < WAIT_FOR_ALL { others.nodes } else { AT_LEAST };
            self.known = others.time_ahead_ms.is_some() || all.len() >= waits_for;
            self.offset_ms = wall_offset_ms.saturating_add(others.time_ahead_ms.unwrap_or(0));
        }
        if wall_offset_ms.abs_diff(self.offset_ms) < JUMP_MS {
            self.offset_ms = wall_offset_ms;
        }
        if all.len() >= majority {
            all.sort_unstable();
            let lowest = wall_offset_ms.saturating_add(all[all.len() - majority]);
            let highest = wall_offset_ms.saturating_add(all[majority - 1]);
            let nearest = self.offset_ms.max(lowest).min(highest);
            if nearest.abs_diff(self.offset_ms) >= JUMP_MS {
                let since = *self.outvoted_at.insert(outvoted_at.unwrap_or(clock));
                let agrees = |ahead| wall_offset_ms.saturating_add(ahead).abs_diff(nearest) < JUMP_MS;
                if is_starting || others.time_ahead_ms.is_some_and(agrees) || clock.saturating_sub(since) >= EVEN_FOR {
                    self.offset_ms = nearest;
                }
            }
        }
    }
}

fn offset(wall_ms: u64, clock: Duration) -> i64 {
    let signed = |ms| i64::try_from(ms).unwrap_or(i64::MAX);
    signed(wall_ms).saturating_sub(signed(millis(clock)))
}

fn millis(clock: Duration) -> u64 {
    u64::try_from(clock.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_MS: u64 = 1_700_000_000_000;
    const DAY_MS: u64 = 86_400_000;
    const DAY: i64 = 86_400_000;

    /// Looks at the clock every 250 ms until `until`. `ahead` returns by how much the wall clock is
    /// ahead, and `others` are the errors of the other clocks. Returns by how much the node's time
    /// was wrong at most.
    fn run(clock: &mut SteadyClock, from: u64, until: u64, ahead: impl Fn(u64) -> u64, others: &[i64]) -> u64 {
        let mut most = 0;
        for ms in (from..until).step_by(250) {
            let now = Duration::from_millis(ms);
            let ahead = ahead(ms);
            let apart = |error: &i64| error - i64::try_from(ahead).unwrap();
            let others = Others { nodes: 3, ahead_ms: others.iter().map(apart).collect(), time_ahead_ms: None };
            let others = if others.ahead_ms.is_empty() { Others { nodes: 1, ..others } } else { others };
            clock.look(START_MS + ms + ahead, now, &others);
            most = most.max(clock.now_ms(now).abs_diff(START_MS + ms));
        }
        most
    }

    #[test]
    fn a_short_jump_of_the_wall_clock_has_no_effect() {
        let jump = |ms| if (5_000..5_500).contains(&ms) { DAY_MS } else { 0 };
        for others in [&[][..], &[0], &[0, 0]] {
            let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
            assert_eq!(run(&mut clock, 0, 200_000, jump, others), 0, "{others:?}");
        }
    }

    #[test]
    fn two_clocks_that_jump_move_the_time_only_after_a_minute() {
        let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
        for from in [0, 65_000] {
            assert_eq!(run(&mut clock, from, from + 5_000, |_| 0, &[0, 0]), 0);
            assert_eq!(run(&mut clock, from + 5_000, from + 65_000, |_| DAY_MS, &[DAY, 0]), 0);
        }
        assert_eq!(run(&mut clock, 130_000, 131_000, |_| DAY_MS, &[DAY, 0]), DAY_MS);
    }

    #[test]
    fn a_node_whose_machine_has_slept_follows_the_others_at_once() {
        let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
        let others = Others { nodes: 3, ahead_ms: vec![0, 0], time_ahead_ms: Some(0) };
        clock.look(START_MS, Duration::ZERO, &others);
        clock.look(START_MS + DAY_MS, Duration::ZERO, &others);
        assert_eq!(clock.now_ms(Duration::ZERO), START_MS + DAY_MS);
    }

    #[test]
    fn a_single_node_follows_a_new_time_after_a_minute() {
        let corrected = |ms| if ms >= 5_000 { DAY_MS } else { 0 };
        let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
        assert_eq!(run(&mut clock, 0, 65_000, corrected, &[]), 0);
        assert_eq!(run(&mut clock, 65_000, 66_000, corrected, &[]), DAY_MS);
    }

    #[test]
    fn the_majority_corrects_a_wrong_clock_at_once() {
        let mut clock = SteadyClock::new(START_MS + DAY_MS, Duration::ZERO);
        assert_eq!(run(&mut clock, 0, 60_000, |_| DAY_MS, &[0, 0]), 0);
    }

    #[test]
    fn a_wrong_clock_stays_corrected_when_another_node_fails() {
        let mut clock = SteadyClock::new(START_MS + DAY_MS, Duration::ZERO);
        run(&mut clock, 0, 5_000, |_| DAY_MS, &[0, 0]);
        assert_eq!(run(&mut clock, 5_000, 500_000, |_| DAY_MS, &[0]), 0);
    }

    #[test]
    fn small_corrections_are_followed_at_once() {
        let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
        assert_eq!(run(&mut clock, 0, 10_000, |ms| ms / 1_000, &[]), 9);
        let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
        assert_eq!(run(&mut clock, 0, 10_000, |ms| ms / 1_000, &[0, 0]), 9);
    }

    #[test]
    fn a_node_that_starts_adopts_the_time_of_another_one() {
        let mut clock = SteadyClock::new(START_MS + DAY_MS, Duration::ZERO);
        assert_eq!(clock.known_ms(Duration::ZERO), None);
        clock.look(START_MS + DAY_MS, Duration::ZERO, &Others { nodes: 3, ..Others::default() });
        assert_eq!(clock.known_ms(Duration::ZERO), None, "no other node has reported");
        let others = Others { nodes: 3, ahead_ms: vec![-DAY], time_ahead_ms: Some(-DAY) };
        clock.look(START_MS + DAY_MS, Duration::ZERO, &others);
        assert_eq!(clock.known_ms(Duration::ZERO), Some(START_MS));
    }

    #[test]
    fn nodes_that_start_together_wait_for_all_clocks() {
        let known = |ms, ahead: &[i64]| {
            let mut clock = SteadyClock::new(START_MS, Duration::ZERO);
            let now = Duration::from_millis(ms);
            clock.look(START_MS + ms, now, &Others { nodes: 3, ahead_ms: ahead.into(), time_ahead_ms: None });
            clock.known_ms(now)
        };
        assert_eq!(known(0, &[0]), None);
        assert_eq!(known(0, &[DAY, DAY]), Some(START_MS + DAY_MS));
        assert_eq!(known(3_000, &[]), None, "a node that reaches no other one does not need the time");
        assert_eq!(known(3_000, &[0]), Some(START_MS + 3_000));
    }
}
