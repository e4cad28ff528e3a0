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
use std::time::{Duration, Instant};

use crate::timer::Timer;

/// The due times of a series of work at equal intervals, or of a share of it.
#[derive(Debug, Clone)]
pub struct Plan {
    start: Instant,
    /// Pieces of work per second, over all shares.
    rate: f64,
    next: u64,
    step: u64,
    /// Pieces of work, over all shares.
    total: u64,
}

/// Waits for the times of a [`Plan`].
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
    pub fn share(start: Instant, rate: f64, total: u64, part: u64, parts: u64) -> io::Result<Self> {
        if !(rate.is_finite() && rate > 0.0 && part < parts) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "a schedule needs a rate above 0, and a part below the number of parts",
            ));
        }
        Ok(Self { start, rate, next: part, step: parts, total })
    }
}

impl Iterator for Plan {
    type Item = Due;

    fn next(&mut self) -> Option<Due> {
        let number = self.next;
        self.next = number.saturating_add(self.step);
        (number < self.total)
            .then(|| Due { number, at: self.start + Duration::from_secs_f64(number as f64 / self.rate) })
    }
}

impl Schedule {
    /// Schedules `total` pieces at equal intervals, `rate` a second from `start`.
    ///
    /// # Errors
    /// Fails if the system provides no timer, or if [`Plan::share`] fails.
    pub fn new(start: Instant, rate: f64, total: u64) -> io::Result<Self> {
        Self::of(Plan::share(start, rate, total, 0, 1)?)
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
            let mut share = Schedule::of(Plan::share(start, 10.0, 10, part, 3).unwrap()).unwrap();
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
            assert!(Plan::share(Instant::now(), rate, 1, part, parts).is_err(), "{rate} {part} of {parts}");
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
}
