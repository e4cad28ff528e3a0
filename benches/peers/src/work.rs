//! The work, the same for all systems. Each function is one measurement. It returns a report, with
//! figures under the keys of [`Column`](crate::results::Column).

use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use futures::future::try_join_all;
use futures::stream::{FuturesUnordered, TryStreamExt as _};
use rove_benches::process::resident;
use rove_benches::{Histogram, Meter, Report, Schedule, Span, Usage};
use tokio::time::timeout;

use crate::link::{Event, Link, Pending};

/// How long and where to measure.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    pub(crate) seconds: Duration,
    /// Duration of the warm-up before each measurement: caches fill, windows open, and virtual
    /// machines compile.
    pub(crate) warm_up: Duration,
    /// The directory for the data of all servers, which selects the disk.
    pub(crate) dir: PathBuf,
    /// The number of the round, from 1.
    pub(crate) round: usize,
    /// If true, only the measurements for `rove-bench aims` run.
    pub(crate) only_aims: bool,
}

impl Plan {
    pub(crate) fn span(&self, start: Instant) -> Span {
        Span::new(start, self.warm_up, self.seconds)
    }
}

/// When a message counts as done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Done {
    Acknowledged,
    Delivered,
}

impl Done {
    /// Returns the number of the message that this event completes.
    fn number(self, event: Event) -> Result<Option<u64>> {
        match (self, event) {
            (Self::Acknowledged, Event::Acknowledged(number)) | (Self::Delivered, Event::Delivered(number)) => {
                Ok(Some(number))
            }
            (_, Event::Refused(number)) => bail!("message {number} was refused"),
            _ => Ok(None),
        }
    }

    fn words(self) -> &'static str {
        match self {
            Self::Acknowledged => "acknowledged",
            Self::Delivered => "delivered",
        }
    }
}

/// Time limit for messages that are in flight at the end.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(15);

/// Pairs of people who take turns.
pub(crate) const PAIRS: usize = 100;
/// Their messages per second at a rate. Each person gets one in 400 ms, so each has its own mark.
pub(crate) const PAIRS_RATE: u32 = 500;

/// Measures the maximum rate: every link has `window` messages in flight. The figures are messages
/// per second, and the CPU time and memory of the servers.
pub(crate) async fn throughput<L: Link>(
    plan: &Plan,
    what: &str,
    links: Vec<L>,
    window: usize,
    done: Done,
    servers: &[u32],
) -> Result<Report> {
    let span = plan.span(Instant::now());
    let count = links.len();
    let loads = try_join_all(links.into_iter().map(|link| keep_full(link, window, done, span)));
    let all = async { tokio::try_join!(loads, metered(span, servers)) };
    let (times, usage) =
        timeout(plan.warm_up + plan.seconds + TIMEOUT, all).await.context("messages were not answered in time")??;
    let sum: Histogram = times.iter().sum();
    if sum.is_empty() {
        bail!("no message was {}", done.words());
    }
    Ok(with_usage(Report::new("throughput", what), &usage, sum.count(), servers.len())
        .number(format!("{}/s", done.words()), "per_second", span.per_second(sum.count()))
        .times(format!("sent → {}, under load", done.words()), "under_load", &sum)
        .config("connections", count)
        .config("window", window))
}

pub(crate) async fn metered(span: Span, servers: &[u32]) -> Result<Usage> {
    tokio::time::sleep_until(span.from().into()).await;
    let meter = Meter::start(servers).context("a server has ended")?;
    tokio::time::sleep_until(span.until().into()).await;
    meter.stop().context("a server has ended")
}

async fn keep_full<L: Link>(mut link: L, window: usize, done: Done, span: Span) -> Result<Histogram> {
    let mut times = Histogram::new();
    let mut pending = Pending::default();
    let mut next = 0;
    let mut in_flight = 0;
    let mut now = Instant::now();
    loop {
        while in_flight < window && now < span.until() {
            link.send(next)?;
            pending.push(now);
            next += 1;
            in_flight += 1;
        }
        if in_flight == 0 {
            return Ok(times);
        }
        let event = link.next().await?;
        now = Instant::now();
        let Some(sent) = done.number(event)?.and_then(|number| pending.take(number)) else { continue };
        in_flight -= 1;
        if span.contains(now) {
            times.record(now - sent);
        }
    }
}

/// Messages per second whose deliveries are timed.
const DELIVERY_RATE: u32 = 1_000;

/// Sends messages at even times, even if earlier ones are unanswered. The figure is the time from
/// when each was due to its delivery.
pub(crate) async fn deliveries<L: Link>(plan: &Plan, what: &str, link: L, servers: &[u32]) -> Result<Report> {
    let start = Instant::now();
    let span = plan.span(start);
    let all = async { tokio::try_join!(at_rate(link, start, span), metered(span, servers)) };
    let (times, usage) =
        timeout(plan.warm_up + plan.seconds + TIMEOUT, all).await.context("messages were not delivered in time")??;
    Ok(Report::new("deliveries", what)
        .times("sent → deliver", "deliver", &times)
        .detail("deliver_p50_ms", times.percentile_ms(50.0))
        .detail("deliver_p99_ms", times.percentile_ms(99.0))
        .detail("cpu_s_per_100k_at_1000", usage.cpu_per_100k(times.count()))
        .others(usage.others)
        .config("rate", DELIVERY_RATE))
}

async fn at_rate<L: Link>(mut link: L, start: Instant, span: Span) -> Result<Histogram> {
    let mut left = span.count_from(start, DELIVERY_RATE.into());
    let mut schedule = Schedule::new(start, DELIVERY_RATE.into(), left)?;
    let mut pending = Pending::default();
    let mut times = Histogram::new();
    while left > 0 {
        tokio::select! {
            Some(due) = schedule.next() => {
                link.send(due.number)?;
                pending.push(due.at);
            }
            event = link.next() => {
                let Some(due) = Done::Delivered.number(event?)?.and_then(|number| pending.take(number)) else { continue };
                left -= 1;
                if span.contains(due) {
                    times.record(due.elapsed());
                }
            }
        }
    }
    Ok(times)
}

/// Idle connections whose memory is measured together: enough for little noise, and few enough to
/// open them in seconds.
const IDLE: usize = 500;
/// Connections that are opened before the first measurement of memory. What the server allocates
/// once, for all connections, is then not counted.
const BEFORE: usize = 20;
const AT_ONCE: usize = 16;

/// Measures the memory of idle connections. `open` opens the connection with this number.
pub(crate) async fn idle<T, F: Future<Output = Result<T>>>(
    what: &str,
    open: impl Fn(usize) -> F,
    server: u32,
) -> Result<Report> {
    let _before = many(&open, 0, BEFORE).await?;
    let before = at_rest(server).await?;
    let _idle = many(&open, BEFORE, IDLE).await?;
    let after = at_rest(server).await?;
    let each = after.saturating_sub(before) as f64 / IDLE as f64 / 1e3;
    Ok(Report::new("idle", what)
        .number("memory of an idle connection, kB", "idle_kb", each)
        .detail("resident_before", before)
        .detail("resident_after", after)
        .config("connections", IDLE))
}

async fn many<T, F: Future<Output = Result<T>>>(
    open: &impl Fn(usize) -> F,
    first: usize,
    count: usize,
) -> Result<Vec<T>> {
    let mut opened = Vec::with_capacity(count);
    let mut opening = FuturesUnordered::new();
    for number in first..first + count {
        if opening.len() == AT_ONCE {
            opened.extend(opening.try_next().await?);
        }
        opening.push(open(number));
    }
    while let Some(one) = opening.try_next().await? {
        opened.push(one);
    }
    Ok(opened)
}

/// Returns the resident memory once it has stopped changing.
async fn at_rest(server: u32) -> Result<u64> {
    /// Longer than the steps of a garbage collector.
    const POLL_INTERVAL: Duration = Duration::from_millis(500);
    const POLLS: usize = 10;
    const REST: u64 = 64 * 1_024;
    let mut last = resident(server)?;
    for _ in 0..POLLS {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = resident(server)?;
        if now.abs_diff(last) < REST {
            return Ok(now);
        }
        last = now;
    }
    Ok(last)
}

/// Measures full handshakes with login per second. Several connections are opened at the same
/// time, and each is closed at once.
pub(crate) async fn connections<T, F: Future<Output = Result<T>>>(
    plan: &Plan,
    what: &str,
    open: impl Fn(usize) -> F,
    server: u32,
) -> Result<Report> {
    let span = Span::new(Instant::now(), Duration::ZERO, plan.seconds);
    let mut opening = FuturesUnordered::new();
    let mut number = 0;
    let mut count = 0;
    let meter = Meter::start(&[server])?;
    while Instant::now() < span.until() {
        while opening.len() < AT_ONCE {
            opening.push(open(number));
            number += 1;
        }
        if opening.try_next().await?.is_some() {
            count += 1;
        }
    }
    let usage = meter.stop()?;
    Ok(Report::new("connections", what)
        .number("connections/s", "connections_per_second", span.per_second(count))
        .number("server CPU, ms each", "cpu_ms_per_connection", usage.cpu_per_100k(count) / 100.0)
        .others(usage.others)
        .config("at_once", AT_ONCE))
}

pub(crate) fn with_usage(report: Report, usage: &Usage, count: u64, servers: usize) -> Report {
    report
        .number("server CPU, s/100k", "cpu_s_per_100k", usage.cpu_per_100k(count))
        .number("memory of a server, MB", "resident_mb", usage.resident as f64 / 1e6 / servers as f64)
        .others(usage.others)
}

/// Creates the directory for a server's data in one round.
pub(crate) fn fresh_dir(parent: &Path, name: &str) -> Result<tempfile::TempDir> {
    tempfile::Builder::new().prefix(&format!("{name}-")).tempdir_in(parent).context("creating a directory for data")
}
