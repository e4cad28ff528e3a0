//! A histogram of times, with bounded memory and three significant digits.

use std::iter::Sum;
use std::time::Duration;

use hdrhistogram::Histogram as Hdr;

/// Significant digits. Two runs do not agree in more.
const DIGITS: u8 = 3;
/// One hour, in nanoseconds. Longer times are counted as one hour.
const LONGEST_NS: u64 = 3_600_000_000_000;

/// A distribution of times. It is an HDR histogram, which grows with the longest time to 260 KB.
#[derive(Debug, Clone)]
pub struct Histogram(Hdr<u64>);

impl Default for Histogram {
    fn default() -> Self {
        Self::new()
    }
}

impl Histogram {
    /// Returns an empty histogram.
    ///
    /// # Panics
    /// Never: the precision is a valid constant.
    #[expect(clippy::expect_used, reason = "the precision is a valid constant")]
    pub fn new() -> Self {
        Self(Hdr::new(DIGITS).expect("a valid precision"))
    }

    pub fn record(&mut self, time: Duration) {
        let ns = u64::try_from(time.as_nanos()).unwrap_or(LONGEST_NS);
        // Cannot fail, because the histogram grows.
        let _ = self.0.record(ns.clamp(1, LONGEST_NS));
    }

    pub fn add(&mut self, other: &Self) {
        // Cannot fail, because the histogram grows.
        let _ = self.0.add(&other.0);
    }

    pub fn count(&self) -> u64 {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the time that `percent` of the values do not exceed, or 0 if there are none.
    pub fn percentile(&self, percent: f64) -> Duration {
        Duration::from_nanos(self.0.value_at_percentile(percent))
    }

    pub fn percentile_ms(&self, percent: f64) -> f64 {
        milliseconds(self.percentile(percent))
    }

    /// Returns the longest time, or 0 if there is none.
    pub fn max(&self) -> Duration {
        Duration::from_nanos(if self.is_empty() { 0 } else { self.0.max() })
    }

    pub fn mean(&self) -> Duration {
        Duration::from_secs_f64(self.0.mean() / 1e9)
    }

    /// Formats the median and the 99th percentile, as `0.43 / 0.72 ms`.
    pub fn p50_p99(&self) -> String {
        format!("{} / {} ms", digits(self.percentile_ms(50.0)), digits(self.percentile_ms(99.0)))
    }
}

impl Extend<Duration> for Histogram {
    fn extend<T: IntoIterator<Item = Duration>>(&mut self, times: T) {
        times.into_iter().for_each(|time| self.record(time));
    }
}

impl<'a> Sum<&'a Self> for Histogram {
    fn sum<I: Iterator<Item = &'a Self>>(parts: I) -> Self {
        let mut sum = Self::new();
        parts.for_each(|part| sum.add(part));
        sum
    }
}

/// Returns the median, or NaN if there are no values.
pub fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut sorted: Vec<_> = values.into_iter().collect();
    sorted.sort_by(f64::total_cmp);
    match sorted.len() {
        0 => f64::NAN,
        odd if odd % 2 == 1 => sorted[odd / 2],
        even => f64::midpoint(sorted[even / 2 - 1], sorted[even / 2]),
    }
}

pub fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1_000.0
}

/// Formats a value with three digits, as `0.123`, `1.23`, `12.3`, `123` or `12345`.
pub fn digits(value: f64) -> String {
    let decimals = match value.abs() {
        magnitude if magnitude >= 100.0 => 0,
        magnitude if magnitude >= 10.0 => 1,
        magnitude if magnitude >= 1.0 => 2,
        _ => 3,
    };
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(times_ms: impl IntoIterator<Item = u64>) -> Histogram {
        let mut histogram = Histogram::new();
        histogram.extend(times_ms.into_iter().map(Duration::from_millis));
        histogram
    }

    /// Whether two values agree to 0.1 %, the error of three digits.
    fn near(actual: f64, expected: f64) -> bool {
        (actual - expected).abs() <= expected * 0.001
    }

    #[test]
    fn percentiles_do_not_depend_on_the_order_of_times() {
        let histogram = of((1..=1_000).rev());
        assert_eq!(histogram.count(), 1_000);
        for (percent, ms) in [(50.0, 500.0), (99.0, 990.0), (75.0, 750.0), (100.0, 1_000.0)] {
            assert!(near(histogram.percentile_ms(percent), ms), "{percent}: {}", histogram.percentile_ms(percent));
        }
        assert!(near(milliseconds(histogram.max()), 1_000.0) && near(milliseconds(histogram.mean()), 500.5));
    }

    #[test]
    fn adding_a_histogram_adds_its_times() {
        let mut sum = of([1, 2, 3]);
        sum.add(&of([10, 20, 30]));
        assert_eq!(sum.count(), 6);
        assert!(near(sum.percentile_ms(100.0), 30.0) && near(sum.percentile_ms(50.0), 3.0));
    }

    #[test]
    fn times_above_an_hour_are_counted_as_an_hour() {
        let mut histogram = Histogram::new();
        histogram.record(Duration::from_micros(17));
        assert!(near(histogram.percentile_ms(50.0), 0.017));
        histogram.record(Duration::ZERO);
        histogram.record(Duration::from_secs(100_000));
        assert_eq!(histogram.count(), 3);
        assert!(near(milliseconds(histogram.max()), 3_600_000.0));
    }

    #[test]
    fn an_empty_histogram_returns_zero() {
        let histogram = Histogram::new();
        assert!(histogram.is_empty() && histogram.percentile(99.0).is_zero());
        assert!(histogram.max().is_zero() && histogram.mean().is_zero());
    }

    #[test]
    fn an_outlier_does_not_move_the_median() {
        assert!(near(median([0.9, 17.0, 1.0]), 1.0) && near(median([1.0, 3.0]), 2.0));
    }

    #[test]
    fn values_are_formatted_with_three_digits() {
        let shown = [0.012_34, 1.234, 12.34, 123.4, 12_345.6].map(digits);
        assert_eq!(shown, ["0.012", "1.23", "12.3", "123", "12346"]);
    }
}
