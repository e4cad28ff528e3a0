//! Decides how long commands gather before they share a round (decision "Rounds with a budget").
//!
//! A round costs a sync and several wake-ups, however few commands it has. So a busy node lets some
//! milliseconds pass between two rounds. That would slow down callers who wait for each answer. The
//! node therefore compares the rates with and without the wait, and waits only while that loses none.

use std::time::Duration;

/// Commands a second from which a node is busy. Below, a wait would collect too few of them.
const BUSY: u64 = 1_500;
/// The longest wait. A person does not notice it, and more saves little.
const LONGEST: Duration = Duration::from_millis(4);
/// The shortest wait that timers can measure.
const SHORTEST: Duration = Duration::from_millis(1);
/// The commands beside which the cost of their round is small.
const FULL_ROUND: u32 = 64;
/// The percentage of the rate that must remain. The rest is the noise of one tick.
const KEPT_PERCENT: u64 = 85;
/// Below this percentage of the rate, the waits end before the next tick. So a lone caller is
/// delayed once or twice, and not for a whole tick.
const LEAST_PERCENT: u128 = 33;
/// Ticks with the wait, after which the rate without it is measured again: two seconds.
const WAITING_TICKS: u32 = 40;
/// Ticks without the wait. They double with each attempt that has lowered the rate.
const FREE_TICKS: u32 = 2;
const MOST_FREE_TICKS: u32 = 64;

#[derive(Debug)]
pub struct RoundBudget {
    /// The rate without the wait, while the node waits.
    free_rate: Option<u64>,
    free_ticks: u32,
    /// The present phase, with or without the wait.
    since: Duration,
    ticks: u32,
    commands: u64,
    waited: Duration,
    /// True if the waits have gathered so little that the next tick ends them.
    has_failed: bool,
}

impl Default for RoundBudget {
    fn default() -> Self {
        Self::phase(None, FREE_TICKS, Duration::ZERO)
    }
}

impl RoundBudget {
    fn phase(free_rate: Option<u64>, free_ticks: u32, since: Duration) -> Self {
        Self { free_rate, free_ticks, since, ticks: 0, commands: 0, waited: Duration::ZERO, has_failed: false }
    }

    /// Counts the commands of a round. Returns how long the next ones gather, if at all.
    pub fn take(&mut self, commands: usize) -> Option<Duration> {
        self.commands += commands as u64;
        let rate = u32::try_from(self.free_rate?).unwrap_or(u32::MAX);
        let wait = (Duration::from_secs(1) * FULL_ROUND / rate).min(LONGEST);
        self.has_failed |= 100 * u128::from(self.commands) < LEAST_PERCENT * (self.waited * rate).as_millis() / 1_000;
        if self.has_failed || commands == 0 || wait < SHORTEST {
            return None;
        }
        self.waited += wait;
        Some(wait)
    }

    pub fn tick(&mut self, now: Duration) {
        self.ticks += 1;
        let micros = u64::try_from(now.saturating_sub(self.since).as_micros()).unwrap_or(u64::MAX);
        let rate = self.commands * 1_000_000 / micros.max(1);
        match self.free_rate {
            None if self.ticks >= self.free_ticks => self.begin((rate >= BUSY).then_some(rate), now),
            Some(free_rate) if self.has_failed || 100 * rate < KEPT_PERCENT * free_rate => {
                self.free_ticks = (2 * self.free_ticks).min(MOST_FREE_TICKS);
                self.begin(None, now);
            }
            Some(_) if self.ticks >= WAITING_TICKS => {
                self.free_ticks = FREE_TICKS;
                self.begin(None, now);
            }
            _ => {}
        }
    }

    fn begin(&mut self, free_rate: Option<u64>, now: Duration) {
        *self = Self::phase(free_rate, self.free_ticks, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(50);
    const ROUND: Duration = Duration::from_micros(300);
    const SECONDS: u64 = 60;

    /// Runs rounds for a minute. `arrived` gets the time since the last round, and returns its
    /// commands. Returns the commands and the rounds of a second.
    fn run(budget: &mut RoundBudget, start: Duration, arrived: impl Fn(Duration) -> f64) -> (u64, u64) {
        let mut now = start;
        let mut next_tick = start + TICK;
        let mut waiting = 0.0;
        let mut commands = 0;
        let mut rounds = 0;
        while now < start + Duration::from_secs(SECONDS) {
            let taken = (0..1_000).take_while(|count| f64::from(*count + 1) <= waiting).count();
            waiting %= 1.0;
            commands += taken as u64;
            rounds += u64::from(taken > 0);
            let passes = budget.take(taken).unwrap_or_default().max(ROUND);
            now += passes;
            waiting += arrived(passes);
            if now >= next_tick {
                budget.tick(now);
                next_tick += TICK;
            }
        }
        (commands / SECONDS, rounds / SECONDS)
    }

    fn at_rate(rate: f64) -> impl Fn(Duration) -> f64 {
        move |passed| rate * passed.as_secs_f64()
    }

    #[test]
    fn a_node_with_little_work_starts_a_round_for_each_command() {
        for rate in [10.0, 500.0, 1_200.0] {
            let (commands, rounds) = run(&mut RoundBudget::default(), Duration::ZERO, at_rate(rate));
            assert_eq!(rounds, commands, "at {rate}/s");
        }
    }

    #[test]
    fn a_busy_node_shares_its_rounds() {
        for rate in [2_000.0, 5_000.0, 15_000.0] {
            let (_, rounds) = run(&mut RoundBudget::default(), Duration::ZERO, at_rate(rate));
            assert!(rounds < 450, "{rounds} rounds at {rate}/s");
        }
    }

    #[test]
    fn a_lone_caller_waits_once_for_each_attempt() {
        let mut budget = RoundBudget::default();
        for tick in 1..=FREE_TICKS {
            assert!((0..100).all(|_| budget.take(1).is_none()));
            budget.tick(tick * TICK);
        }
        assert_eq!((0..100).filter_map(|_| budget.take(1)).count(), 1);
    }

    #[test]
    fn callers_who_wait_for_their_answers_keep_their_rate_also_after_a_busy_time() {
        for callers in [1_u32, 4, 12, 30] {
            let mut budget = RoundBudget::default();
            run(&mut budget, Duration::ZERO, at_rate(2_000.0));
            let (commands, _) = run(&mut budget, Duration::from_secs(SECONDS), |_| callers.into());
            let unhindered = u64::from(callers) * 1_000_000 / 300;
            assert!(100 * commands >= 93 * unhindered, "{commands} of {unhindered}/s");
        }
    }
}
