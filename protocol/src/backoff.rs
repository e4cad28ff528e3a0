//! Delays that double with each failure, up to a limit.

use std::time::Duration;

/// A series of delays that doubles from a first delay up to a longest one.
///
/// The unit is the caller's: a [`Duration`], or a number of milliseconds or ticks. The caller also
/// decides what counts as a failure, and adds its jitter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backoff<T> {
    pub first: T,
    /// The limit of every delay, also of the first.
    pub longest: T,
}

impl<T: Delay> Backoff<T> {
    pub const fn new(first: T, longest: T) -> Self {
        Self { first, longest }
    }

    /// Returns the first delay, doubled so many times. It never overflows.
    pub fn delay(self, doublings: u32) -> T {
        let mut delay = self.first.min(self.longest);
        for _ in 0..doublings {
            let next = self.after(delay);
            if next == delay {
                break;
            }
            delay = next;
        }
        delay
    }

    /// Returns the delay that follows `previous`. The first delay follows zero.
    pub fn after(self, previous: T) -> T {
        previous.doubled().max(self.first).min(self.longest)
    }
}

/// A length of time in a [`Backoff`].
pub trait Delay: Copy + Ord {
    /// Returns twice the length, or the greatest one of this type.
    #[must_use]
    fn doubled(self) -> Self;
}

impl Delay for u32 {
    fn doubled(self) -> Self {
        self.saturating_add(self)
    }
}

impl Delay for u64 {
    fn doubled(self) -> Self {
        self.saturating_add(self)
    }
}

impl Delay for Duration {
    fn doubled(self) -> Self {
        self.saturating_add(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_longest() {
        let backoff = Backoff::new(100_u64, 500);
        assert_eq!([0, 1, 2, 3, 64].map(|doublings| backoff.delay(doublings)), [100, 200, 400, 500, 500]);
        assert_eq!([0, 100, 130, 400, 900].map(|previous| backoff.after(previous)), [100, 200, 260, 500, 500]);
    }

    #[test]
    fn the_longest_delay_also_limits_the_first() {
        assert_eq!(Backoff::new(250_u32, 20).delay(0), 20);
        assert_eq!(Backoff::new(250_u32, 20).after(0), 20);
    }

    #[test]
    fn no_number_of_failures_overflows() {
        assert_eq!(Backoff::new(0, u32::MAX).delay(u32::MAX), 0);
        assert_eq!(Backoff::new(6, u32::MAX).delay(u32::MAX), u32::MAX);
        assert_eq!(Backoff::new(250, u64::MAX).delay(u32::MAX), u64::MAX);
        assert_eq!(Backoff::new(Duration::from_nanos(1), Duration::MAX).delay(u32::MAX), Duration::MAX);
    }
}
