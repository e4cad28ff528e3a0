//! Schedules work for an open loop: each piece is due at a fixed time, even if earlier pieces are
//! unanswered.
//!
//! Users do not wait for the answers to other users. A load that waits for answers sends least
//! while the server is slow, and so leaves its worst times out of the results ("coordinated
//! omission"). A [`Schedule`] therefore fixes all times before the first piece of work begins.
//!
//! Measure the time of a piece from [`Due::at`], when it was due, and not from when it was sent.
//! Then it includes every delay, such as a pause of the server or a full window.

use std::io;
use std::iter::FusedIterator;
use std::time::{Duration, Instant};

use rove_kit::random::Random;

use crate::timer::Timer;

/// The distribution of arrival times. The rate is the same for all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Arrivals {
    /// At equal intervals. Work that takes longer than the interval shows at once, and runs are
    /// easy to compare.
    #[default]
    Even,
    /// At random times, as from many independent users. Several pieces may arrive together, so that
    /// there are queues even if the server can do more than the rate.
    ///
    /// It is a Poisson process with a fixed number of arrivals: as many as at equal intervals, in
    /// the same time.
    Poisson {
        /// The same seed gives the same times.
        seed: u64,
    },
}

/// The due times of a series of work, or of a share of it. The same arguments give the same times.
#[derive(Debug, Clone)]
pub struct Plan {
    start: Instant,
    /// Pieces of work per second, over all shares.
    rate: f64,
    next: u64,
    step: u64,
    /// Pieces of work, over all shares.
    total: u64,
    /// `None` if the intervals are equal.
    chance: Option<Chance>,
}

/// Generates random times in ascending order.
#[derive(Debug, Clone)]
struct Chance {
    random: Random,
    /// The last time, in seconds after the start.
    last: f64,
}

/// Waits for the times of a [`Plan`].
///
/// ```no_run
/// # async fn run() -> std::io::Result<()> {
/// use std::time::{Duration, Instant};
/// use rove_benches::{Arrivals, Histogram, Plan, Schedule, Span};
///
/// let start = Instant::now();
/// let span = Span::new(start, Duration::from_secs(2), Duration::from_secs(10));
/// let mut times = Histogram::new();
/// // The share of the first of 4 writers, which together do 1,000 pieces a second.
/// let plan = Plan::share(Arrivals::Even, start, 1_000.0, span.count_from(start, 1_000.0), 0, 4)?;
/// let mut schedule = Schedule::of(plan)?;
/// while let Some(due) = schedule.next().await {
///     // … do the work, and when it is answered:
///     if span.contains(due.at) {
///         times.record(due.at.elapsed());
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Schedule {
    plan: std::iter::Peekable<Plan>,
    timer: Timer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Due {
    /// Its number in the whole series, from 0.
    pub number: u64,
    /// When it was due. This may be in the past.
    pub at: Instant,
}

impl Plan {
    /// Returns one of `parts` equal shares of a series of `total` pieces, which has `rate` a second
    /// from `start`. The share has the numbers `part`, `part + parts`, …, so that several writers
    /// together do the whole series.
    ///
    /// # Errors
    /// Fails if `rate` is not a finite number above 0, or if `part` is not below `parts`.
    pub fn share(arrivals: Arrivals, start: Instant, rate: f64, total: u64, part: u64, parts: u64) -> io::Result<Self> {
        if !(rate.is_finite() && rate > 0.0 && part < parts) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "a schedule needs a rate above 0, and a part below the number of parts",
            ));
        }
        let chance = match arrivals {
            Arrivals::Even => None,
            // Each share has its own random times. Together they are as random as those of one
            // series.
            Arrivals::Poisson { seed } => Some(Chance { random: Random::of(seed, part), last: 0.0 }),
        };
        Ok(Self { start, rate, next: part, step: parts, total, chance })
    }

    fn left(&self) -> u64 {
        self.total.saturating_sub(self.next).div_ceil(self.step)
    }
}

impl Iterator for Plan {
    type Item = Due;

    fn next(&mut self) -> Option<Due> {
        let left = self.left();
        if left == 0 {
            return None;
        }
        let (number, length) = (self.next, self.total as f64 / self.rate);
        self.next = number.saturating_add(self.step);
        let after = self.chance.as_mut().map_or(number as f64 / self.rate, |chance| chance.next(left, length));
        Some(Due { number, at: self.start + Duration::from_secs_f64(after) })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = usize::try_from(self.left());
        (left.unwrap_or(usize::MAX), left.ok())
    }
}

impl FusedIterator for Plan {}

impl Chance {
    /// Returns the earliest of `left` times that are uniformly distributed between the last one and
    /// `end`. None of them is in the first part `x` of this interval with a probability of
    /// `(1 - x)^left`.
    fn next(&mut self, left: u64, end: f64) -> f64 {
        // Solves that for `x`, with a random probability `p`: `x = 1 - p^(1 / left)`. `exp_m1`
        // keeps the precision if `x` is small.
        let x = -(self.random.share().ln() / left as f64).exp_m1();
        self.last += (end - self.last) * x;
        self.last
    }
}

impl Schedule {
    /// Schedules `total` pieces at equal intervals, `rate` a second from `start`.
    ///
    /// # Errors
    /// Fails if the system provides no timer, or if [`Plan::share`] fails.
    pub fn new(start: Instant, rate: f64, total: u64) -> io::Result<Self> {
        Self::share(start, rate, total, 0, 1)
    }

    /// Schedules a share of such a series. See [`Plan::share`].
    pub fn share(start: Instant, rate: f64, total: u64, part: u64, parts: u64) -> io::Result<Self> {
        Self::of(Plan::share(Arrivals::Even, start, rate, total, part, parts)?)
    }

    /// Schedules the times of `plan`.
    ///
    /// # Errors
    /// Fails if the system provides no timer.
    pub fn of(plan: Plan) -> io::Result<Self> {
        Ok(Self { plan: plan.peekable(), timer: Timer::new()? })
    }

    /// Waits until the next piece of work is due. Returns at once if it is due already, and `None`
    /// after the last one.
    ///
    /// Cancelling this loses no work.
    pub async fn next(&mut self) -> Option<Due> {
        let at = self.plan.peek()?.at;
        self.timer.until(at).await;
        self.plan.next()
    }

    /// Returns the next piece of work if it is due already, without waiting.
    pub fn overdue(&mut self) -> Option<Due> {
        self.plan.next_if(|due| due.at <= Instant::now())
    }
}

/// The part of a run that is measured. The time before it is the warm-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    from: Instant,
    until: Instant,
}

impl Span {
    /// Returns a span of `length`, after a warm-up that begins at `start`.
    pub fn new(start: Instant, warm_up: Duration, length: Duration) -> Self {
        Self { from: start + warm_up, until: start + warm_up + length }
    }

    /// Whether work that was due at this time, or an event at this time, is measured.
    pub fn contains(&self, at: Instant) -> bool {
        (self.from..self.until).contains(&at)
    }

    pub fn from(&self) -> Instant {
        self.from
    }

    pub fn until(&self) -> Instant {
        self.until
    }

    pub fn length(&self) -> Duration {
        self.until - self.from
    }

    /// Returns the number of pieces that a schedule of this rate needs from `start` to the end of
    /// the span.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "rates and times are positive, and their product fits"
    )]
    pub fn count_from(&self, start: Instant, rate: f64) -> u64 {
        ((self.until - start).as_secs_f64() * rate).ceil() as u64
    }

    /// Converts a count in the span to a rate per second.
    pub fn per_second(&self, count: u64) -> f64 {
        count as f64 / self.length().as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[tokio::test]
    async fn slow_work_does_not_delay_later_work() {
        let start = Instant::now();
        let mut schedule = Schedule::new(start, 1_000.0, 20).unwrap();
        let mut numbers = Vec::new();
        while let Some(due) = schedule.next().await {
            assert_eq!(due.at, start + Duration::from_millis(due.number));
            assert!(Instant::now() >= due.at, "work is never early");
            if due.number == 3 {
                // A pause of the server. It must not delay later work.
                while start.elapsed() < Duration::from_millis(12) {
                    std::hint::spin_loop();
                }
            }
            if (4..12).contains(&due.number) {
                assert!(due.at.elapsed() >= Duration::from_millis(12 - due.number), "its time includes the pause");
            }
            numbers.push(due.number);
        }
        assert_eq!(numbers, (0..20).collect::<Vec<_>>(), "no work is skipped");
    }

    #[tokio::test]
    async fn all_shares_together_are_the_whole_series() {
        // In the past, so that nothing waits.
        let start = Instant::now().checked_sub(Duration::from_secs(2)).unwrap();
        let mut all = Vec::new();
        for part in 0..3 {
            let mut share = Schedule::share(start, 10.0, 10, part, 3).unwrap();
            while let Some(due) = share.next().await {
                assert_eq!(due.at, start + Duration::from_millis(100 * due.number));
                all.push(due.number);
            }
        }
        all.sort_unstable();
        assert_eq!(all, (0..10).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn overdue_returns_only_work_that_is_due() {
        let start = Instant::now().checked_sub(Duration::from_millis(2_500)).unwrap();
        let mut schedule = Schedule::new(start, 1.0, 100).unwrap();
        assert_eq!(schedule.next().await.unwrap().number, 0);
        let overdue: Vec<_> = std::iter::from_fn(|| schedule.overdue()).map(|due| due.number).collect();
        assert_eq!(overdue, [1, 2]);
    }

    #[test]
    fn invalid_schedules_are_rejected() {
        for (rate, part, parts) in [(0.0, 0, 1), (-1.0, 0, 1), (f64::NAN, 0, 1), (f64::INFINITY, 0, 1), (1.0, 1, 1)] {
            assert!(
                Plan::share(Arrivals::Even, Instant::now(), rate, 1, part, parts).is_err(),
                "{rate} {part} of {parts}"
            );
        }
    }

    #[test]
    fn the_warm_up_and_the_end_are_not_measured() {
        let start = Instant::now();
        let span = Span::new(start, Duration::from_secs(2), Duration::from_secs(3));
        let after = |ms| start + Duration::from_millis(ms);
        assert!(!span.contains(start) && !span.contains(after(1_999)));
        assert!(span.contains(after(2_000)) && span.contains(after(4_999)));
        assert!(!span.contains(after(5_000)));
        assert_eq!((span.count_from(start, 10.0), span.count_from(start, 0.3)), (50, 2));
        assert!((span.per_second(30) - 10.0).abs() < f64::EPSILON);
    }

    /// Returns the times of all shares in ascending order, in seconds after the start.
    fn seconds(arrivals: Arrivals, rate: f64, total: u64, parts: u64) -> Vec<f64> {
        let start = Instant::now();
        let share = |part| Plan::share(arrivals, start, rate, total, part, parts).unwrap();
        let mut all: Vec<_> = (0..parts).flat_map(share).map(|due| (due.at - start).as_secs_f64()).collect();
        all.sort_by(f64::total_cmp);
        all
    }

    fn a_poisson_process() -> impl Strategy<Value = (Arrivals, f64, u64, u64)> {
        let arrivals = any::<u64>().prop_map(|seed| Arrivals::Poisson { seed });
        (arrivals, 1.0..100_000.0, 2_000_u64..5_000, 1_u64..20)
    }

    proptest! {
        #[test]
        fn random_arrivals_have_the_wanted_rate_and_repeat_for_a_seed(
            (arrivals, rate, total, parts) in a_poisson_process(),
        ) {
            let times = seconds(arrivals, rate, total, parts);
            prop_assert_eq!(times.len() as u64, total);
            prop_assert!(times[0] >= 0.0 && times[times.len() - 1] <= total as f64 / rate);
            prop_assert_eq!(&times, &seconds(arrivals, rate, total, parts));
            let Arrivals::Poisson { seed } = arrivals else { unreachable!() };
            let other = seconds(Arrivals::Poisson { seed: seed ^ 1 }, rate, total, parts);
            prop_assert_ne!(times, other);
        }

        #[test]
        fn random_arrivals_have_a_constant_rate((arrivals, rate, total, parts) in a_poisson_process()) {
            let times = seconds(arrivals, rate, total, parts);
            for quarter in 1..4_u32 {
                let until = total as f64 / rate * f64::from(quarter) / 4.0;
                let came = times.iter().filter(|time| **time < until).count() as f64;
                let share = f64::from(quarter) / 4.0;
                // Six standard deviations, exceeded once in some hundred million times.
                let bound = 6.0 * (total as f64 * share * (1.0 - share)).sqrt();
                prop_assert!((came - total as f64 * share).abs() < bound, "{came} of {total} by {quarter}/4");
            }
        }

        #[test]
        fn intervals_between_random_arrivals_are_exponential(
            (arrivals, rate, total, parts) in a_poisson_process(),
        ) {
            let times = seconds(arrivals, rate, total, parts);
            let distances = times.windows(2).map(|pair| (pair[1] - pair[0]) * rate);
            // In an exponential distribution, a share of e^-1 exceeds the mean, and e^-3 exceeds
            // three times the mean.
            let longer = |than: f64| distances.clone().filter(|distance| *distance > than).count() as f64 / total as f64;
            for than in [1.0_f64, 3.0] {
                let share = (-than).exp();
                let bound = 6.0 * (share * (1.0 - share) / total as f64).sqrt();
                prop_assert!((longer(than) - share).abs() < bound, "{} of {than}", longer(than));
            }
        }

        #[test]
        fn the_times_of_each_share_are_ascending((arrivals, rate, total, parts) in a_poisson_process(), part in any::<u64>()) {
            let plan = Plan::share(arrivals, Instant::now(), rate, total, part % parts, parts).unwrap();
            let due: Vec<_> = plan.clone().collect();
            prop_assert!(due.windows(2).all(|pair| pair[0].at <= pair[1].at && pair[0].number + parts == pair[1].number));
            prop_assert_eq!(plan.size_hint(), (due.len(), Some(due.len())));
        }
    }
}
