//! Metrics of push notifications.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use rove_push::{Counters, Service, TIMES_MS};
use rove_server_services::push::{ARRIVAL_MS, Push};

#[derive(Debug)]
pub(super) struct PushCollector(pub(super) Arc<Push>);

type ResultOf = (&'static str, fn(&Counters) -> &AtomicU64);

const RESULTS: [ResultOf; 7] = [
    ("delivered", |counters| &counters.delivered),
    ("gone", |counters| &counters.gone),
    ("rejected", |counters| &counters.rejected),
    ("given_up", |counters| &counters.given_up),
    ("read_first", |counters| &counters.unwanted),
    ("replaced", |counters| &counters.replaced),
    ("unfinished", |counters| &counters.unfinished),
];

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

/// Converts a histogram for the encoder: the upper bound of each bucket in seconds, and its count.
fn buckets(bounds_ms: &[u64], counts: &[AtomicU64]) -> Vec<(f64, u64)> {
    let seconds = |ms: &u64| std::time::Duration::from_millis(*ms).as_secs_f64();
    let bounds = bounds_ms.iter().map(seconds).chain([f64::MAX]);
    bounds.zip(counts.iter().map(read)).collect()
}

impl Collector for PushCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let label = |service: Service| ("service", service.name());
        let mut results = encoder.encode_descriptor(
            "pushes",
            "Finished push notifications, by service and result",
            None,
            MetricType::Counter,
        )?;
        for (service, counters) in self.0.counters() {
            for (result, counter) in RESULTS {
                let labels = [label(service), ("result", result)];
                ConstCounter::new(read(counter(counters))).encode(results.encode_family(&labels)?)?;
            }
        }
        let mut retried =
            encoder.encode_descriptor("push_retries", "Retries of push notifications", None, MetricType::Counter)?;
        for (service, counters) in self.0.counters() {
            ConstCounter::new(read(&counters.retried)).encode(retried.encode_family(&[label(service)])?)?;
        }
        let mut queued = encoder.encode_descriptor(
            "pushes_queued",
            "Push notifications that are waiting or being sent",
            None,
            MetricType::Gauge,
        )?;
        for (service, counters) in self.0.counters() {
            let queued_now = i64::try_from(read(&counters.queued)).unwrap_or(i64::MAX);
            ConstGauge::new(queued_now).encode(queued.encode_family(&[label(service)])?)?;
        }
        let help = "Time until the push service answered an attempt";
        let unit = Some(&Unit::Seconds);
        let mut attempts = encoder.encode_descriptor("push_attempt_duration", help, unit, MetricType::Histogram)?;
        for (service, counters) in self.0.counters() {
            let buckets = buckets(&TIMES_MS, &counters.times);
            let sum = std::time::Duration::from_micros(read(&counters.time_us)).as_secs_f64();
            let count = buckets.iter().map(|(_, count)| count).sum();
            let labels = [label(service)];
            let mut family = attempts.encode_family(&labels)?;
            family.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)?;
        }
        let help = "Time from sending a push notification until its device reported the arrival";
        let mut arrivals = encoder.encode_descriptor("push_arrival_duration", help, unit, MetricType::Histogram)?;
        for (service, _) in self.0.counters() {
            let arrived = self.0.stats().of(service);
            let buckets = buckets(&ARRIVAL_MS, &arrived.times);
            let sum = std::time::Duration::from_millis(read(&arrived.time_ms)).as_secs_f64();
            let labels = [label(service)];
            let mut family = arrivals.encode_family(&labels)?;
            family.encode_histogram::<NoLabelSet>(sum, read(&arrived.count), &buckets, None)?;
        }
        Ok(())
    }
}
