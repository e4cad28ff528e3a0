//! A histogram of times. That of the library takes a lock for each observation.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use super::Seconds;

/// Upper bounds of the buckets, in seconds: from a write to memory to a disk that hangs.
const BOUNDS: [f64; 17] = [
    0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];

/// A histogram of times. Clones count together.
#[derive(Debug, Clone, Default)]
pub struct Timings {
    /// The last bucket is for times above all bounds.
    counts: Arc<[AtomicU64; BOUNDS.len() + 1]>,
    sum: Seconds,
}

impl Timings {
    pub fn observe(&self, time: Duration) {
        self.observe_many(time, 1);
    }

    /// Counts the same time `count` times, at the cost of one.
    pub fn observe_many(&self, time: Duration, count: usize) {
        let seconds = time.as_secs_f64();
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.counts[BOUNDS.partition_point(|bound| *bound < seconds)].fetch_add(count.into(), Ordering::Relaxed);
        self.sum.inc_by(seconds * f64::from(count));
    }
}

impl EncodeMetric for Timings {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let counts = self.counts.iter().map(|count| count.load(Ordering::Relaxed));
        // The encoder writes `f64::MAX` as `+Inf`.
        let buckets: Vec<_> = BOUNDS.into_iter().chain([f64::MAX]).zip(counts).collect();
        let count = buckets.iter().map(|(_, count)| count).sum();
        encoder.encode_histogram::<NoLabelSet>(self.sum.get(), count, &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::registry::Registry;

    use super::*;

    #[test]
    fn a_bucket_includes_its_bound_and_the_last_one_has_none() {
        let timings = Timings::default();
        let mut registry = Registry::default();
        let mut text = String::new();
        crate::metrics::register(&mut registry, "wait_seconds", " A wait.", timings.clone());
        timings.observe_many(Duration::from_millis(250), 2);
        timings.observe(Duration::from_secs(60));
        encode(&mut text, &registry).unwrap();
        for line in [
            "# HELP wait_seconds A wait.",
            "# UNIT wait_seconds seconds",
            "wait_seconds_sum 60.5",
            "wait_seconds_count 3",
            "wait_seconds_bucket{le=\"0.1\"} 0",
            "wait_seconds_bucket{le=\"0.25\"} 2",
            "wait_seconds_bucket{le=\"10.0\"} 2",
            "wait_seconds_bucket{le=\"+Inf\"} 3",
        ] {
            assert!(text.lines().any(|found| found == line), "no {line} in {text}");
        }
    }
}
