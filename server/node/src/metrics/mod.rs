//! The types in which a node counts, and the macro that declares metrics.
//!
//! All of them are atomics: counting takes no lock. `http/metrics` serves them, together with the
//! values that it reads at each scrape.

pub mod causes;
mod process;
mod timings;

use std::fmt;
use std::ops::Index;
use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::{MetricType, gauge};
use prometheus_client::registry::{Metric, Registry, Unit};

pub use process::Process;
pub use prometheus_client::metrics::counter::Counter;
pub use timings::Timings;

/// The media type of `/metrics`.
pub const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// A gauge that is never negative. A value above `i64::MAX` cannot be encoded.
pub type Gauge = gauge::Gauge<u64, AtomicU64>;
pub type SignedGauge = gauge::Gauge;
/// A sum of times.
pub type Seconds = Counter<f64, AtomicU64>;

/// Declares a struct of metrics, with `Default` and `register`.
///
/// The name of a field is the name of its metric, and its documentation is the help. Prometheus
/// sees the name with the prefix `rove_`, and that of a counter with the suffix `_total`. `= value`
/// replaces the default. The fields after `with` are not registered.
#[macro_export]
macro_rules! metrics {
    (
        $(#[doc = $about:literal])*
        pub struct $name:ident {
            $($(#[doc = $help:literal])+ $field:ident: $type:ty $(= $value:expr)?,)*
        }
        $(with { $($visibility:vis $other:ident: $other_type:ty,)* })?
    ) => {
        $(#[doc = $about])*
        #[derive(Debug)]
        pub struct $name {
            $($(#[doc = $help])+ pub $field: $type,)*
            $($($visibility $other: $other_type,)*)?
        }

        impl Default for $name {
            fn default() -> Self {
                Self {
                    $($field: $crate::metrics!(@value $($value)?),)*
                    $($($other: Default::default(),)*)?
                }
            }
        }

        impl $name {
            pub fn register(&self, registry: &mut prometheus_client::registry::Registry) {
                $($crate::metrics::register(registry, stringify!($field), concat!($($help),+), self.$field.clone());)*
            }
        }
    };
    (@value) => { Default::default() };
    (@value $value:expr) => { $value };
}

/// Registers a metric with the unit in which its name ends.
pub fn register(registry: &mut Registry, name: &str, help: &str, metric: impl Metric) {
    // The registry appends the full stop and the unit itself.
    let help = help.trim().trim_end_matches('.');
    match name.rsplit_once('_') {
        Some((name, "seconds")) => registry.register_with_unit(name, help, Unit::Seconds, metric),
        Some((name, "bytes")) => registry.register_with_unit(name, help, Unit::Bytes, metric),
        _ => registry.register(name, help, metric),
    }
}

/// A gauge for each value of a label, by position. The library's `Family` would take a lock.
#[derive(Debug, Clone)]
pub struct Labelled<M, const N: usize> {
    label: &'static str,
    metrics: [(&'static str, M); N],
}

pub type Gauges<const N: usize> = Labelled<Gauge, N>;

impl<M: Default, const N: usize> Labelled<M, N> {
    pub fn new(label: &'static str, values: [&'static str; N]) -> Self {
        Self { label, metrics: values.map(|value| (value, M::default())) }
    }
}

impl<M, const N: usize> Index<usize> for Labelled<M, N> {
    type Output = M;

    fn index(&self, position: usize) -> &M {
        &self.metrics[position].1
    }
}

impl<M: EncodeMetric, const N: usize> EncodeMetric for Labelled<M, N> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (value, metric) in &self.metrics {
            metric.encode(encoder.encode_family(&[(self.label, *value)])?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        self.metrics.first().map_or(MetricType::Unknown, |(_, metric)| metric.metric_type())
    }
}

/// Adds 1 to a gauge until it is dropped.
pub struct Counted(Gauge);

impl Counted {
    pub fn new(gauge: &Gauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.dec();
    }
}
