//! The clocks of a simulated machine. Both survive a restart of the node's process.

use std::time::Duration;

use super::TICK_US;
use crate::rng::Rng;

/// The Unix time at which the simulation starts.
pub const EPOCH_MS: u64 = 1_700_000_000_000;

/// The largest error of a clock that is synchronized.
const SYNCHRONIZED_MS: u64 = 100;

/// The largest error of a monotonic clock, in millionths: ten times that of a cheap quartz.
const DRIFT: u64 = 500;

/// The smallest error of a wall clock that counts as wrong.
const WRONG_MS: u64 = 1_000;

#[derive(Debug, Clone, Copy, Default)]
pub struct Clocks {
    /// Milliseconds by which the wall clock is ahead of the true time.
    ahead_ms: i64,
    /// Millionths by which the monotonic clock is fast.
    drift: u64,
    /// The interval of ticks while the timer is far too fast or too slow.
    wrong_tick_us: Option<u64>,
}

impl Clocks {
    /// Returns clocks that are as accurate as real ones usually are.
    pub fn new(rng: &mut Rng) -> Self {
        let mut clocks = Self { ahead_ms: 0, drift: rng.below(DRIFT), wrong_tick_us: None };
        clocks.synchronize(rng);
        clocks
    }

    /// Sets the wall clock right.
    pub fn synchronize(&mut self, rng: &mut Rng) {
        self.ahead_ms = signed(rng.below(2 * SYNCHRONIZED_MS)) - signed(SYNCHRONIZED_MS);
    }

    /// Sets the wall clock ahead or back: by seconds, minutes, or up to a day.
    pub fn set_wrong(&mut self, rng: &mut Rng) {
        let most = rng.pick(&[10_000, 1_000_000, 86_400_000]).unwrap_or(10_000);
        let apart = signed(rng.between(2 * WRONG_MS, most));
        self.ahead_ms = if rng.chance(500) { apart } else { -apart };
    }

    /// Sets the wall clock to that of another machine.
    pub fn set_like(&mut self, other: &Self) {
        self.ahead_ms = other.ahead_ms;
    }

    /// Makes the ticks faster or slower.
    pub fn set_drift(&mut self, rng: &mut Rng) {
        let (low, high) = if rng.chance(500) { (TICK_US / 2, TICK_US) } else { (TICK_US, 4 * TICK_US) };
        self.wrong_tick_us = Some(rng.between(low, high));
    }

    pub fn end_drift(&mut self) {
        self.wrong_tick_us = None;
    }

    /// Returns the true time between two ticks.
    pub fn tick_us(&self) -> u64 {
        self.wrong_tick_us.unwrap_or(TICK_US - TICK_US * self.drift / 1_000_000)
    }

    /// Returns whether a wall clock that is ahead by `other_ms` of this one is wrong.
    pub fn shows_wrong(&self, other_ms: i64) -> bool {
        (self.ahead_ms + other_ms).unsigned_abs() >= WRONG_MS
    }

    pub fn monotonic(&self, now_us: u64) -> Duration {
        Duration::from_micros(now_us + now_us / 1_000_000 * self.drift)
    }

    pub fn wall_ms(&self, now_us: u64) -> u64 {
        (EPOCH_MS + now_us / 1_000).saturating_add_signed(self.ahead_ms)
    }
}

fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}
