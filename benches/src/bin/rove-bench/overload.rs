//! Offers servers twice the posts that they can acknowledge, and measures how they recover.
//!
//! 1. The rate rises in steps until it is a step above what the servers reach. That is the peak.
//! 2. Half the peak gives the normal latency.
//! 3. Twice the peak is the overload.
//! 4. Half the peak follows until the latency is normal again.
//! 5. Each conversation is read back.
//!
//! The loop is open, and the same writers serve all phases. Their posts come in bursts, because the
//! load shares the cores, and must be much cheaper than the servers to overload them. A writer has
//! the protocol's window, and one more burst in its outbox. Posts that do not fit are dropped.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use rove_benches::load::error::io;
use rove_benches::load::traffic::{Interval, Traffic};
use rove_benches::load::{Credentials, Device, LoadError, Pace, Service};
use rove_benches::{Histogram, Meter, Progress, Report, Usage, digits, say};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::crowd::{CONNECTING, DEVICES_PER_SOCKET};
use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench --nodes 3 overload
  rove-bench --nodes 3 overload --peak 50000 --seconds 10
  rove-bench --nodes 3 overload --writers 8000      more posts in flight than the nodes queue

A missed aim does not change the exit code. A lost or doubled post does.")]
pub(crate) struct Args {
    /// Writers, each with its own session and group, and up to 64 posts in flight
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    writers: u32,

    /// Posts that a writer gets at once
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=64))]
    burst: u16,

    /// The peak in posts per second, if it is known [default: measure it]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    peak: Option<u32>,

    /// Seconds of the overload
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..=600))]
    seconds: u16,
}

/// The first rate of the search for the peak, and the factor between its steps.
const FIRST_RATE: f64 = 8_000.0;
const GROWTH: f64 = 1.5;
/// The seconds that count of a step, and of the normal load. One more comes before them.
const STEADY: u16 = 3;
/// Servers that acknowledge a smaller share of the due posts have not recovered.
const KEEPS_UP: f64 = 0.8;
/// A p99 within this factor of that before the overload is normal. Single seconds differ so much.
const NORMAL: f64 = 2.0;
/// Time limit for the recovery, and for working off the posts of the search.
const TIMEOUT_SECONDS: usize = 60;
/// The interval at which due posts are handed to their writers: the step of tokio's timers.
const TICK: Duration = Duration::from_millis(1);
const ELECTIONS: &str = "rove_partition_elections_total";

/// The measurements of about one second.
struct Second {
    phase: &'static str,
    /// Posts per second that were due.
    rate: f64,
    /// Due posts that found their outbox full.
    dropped: u64,
    /// Posts in outboxes and in flight at the end.
    backlog: u64,
    interval: Interval,
    usage: Usage,
}

/// The running writers.
struct Load {
    tasks: JoinSet<Result<Device, LoadError>>,
    outboxes: Vec<mpsc::Sender<Instant>>,
    /// The bursts so far, which select the next writer.
    bursts: usize,
    burst: u16,
    backlog: u64,
    traffic: Traffic,
    pids: Vec<u32>,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with_many(args.writers as usize, async |service, accounts| measure(service, accounts, args).await).await
}

async fn measure(service: &Service, accounts: Vec<Credentials>, args: &Args) -> Result<Report, LoadError> {
    let mut load = Load::start(service, accounts, args.burst).await?;
    run::at_rest(service).await?;
    say(HEAD);
    let at_start = service.total(ELECTIONS).await?;
    let peak = match args.peak {
        Some(peak) => peak.into(),
        None => load.find_peak().await?,
    };
    let before = load.steady("before", peak / 2.0).await?;
    let normal = times(&before);
    let after_search = service.total(ELECTIONS).await?;
    let overload = load.offer("overload", 2.0 * peak, args.seconds).await?;
    let mut after = Vec::new();
    let mut recovered = None;
    while recovered.is_none() && after.len() < TIMEOUT_SECONDS {
        after.push(load.second("after", peak / 2.0).await?);
        recovered = calm_from(&after.iter().map(|second| second.is_normal(&normal)).collect::<Vec<_>>());
    }
    let elections = service.total(ELECTIONS).await? - after_search;
    let posts = load.finish().await?;

    let all = || before.iter().chain(&overload).chain(&after);
    let count = |of: fn(&Interval) -> u64| all().map(|second| of(&second.interval)).sum::<u64>();
    let most_mb = |seconds: &[Second]| seconds.iter().map(Second::resident_mb).fold(0.0, f64::max);
    let acknowledged = per_second(&overload, Second::acknowledged);
    let backlog = overload.last().map_or(0, |second| second.backlog);
    let recovery = recovered.map_or(format!("over {TIMEOUT_SECONDS}"), |seconds| seconds.to_string());
    let mut table = format!("\n{HEAD}\n{}|\n", "|---".repeat(HEAD.matches('|').count() - 1));
    for second in all() {
        // Writing to a `String` does not fail.
        let _ = writeln!(table, "{}", second.row());
    }
    let what = format!("{}, {} writers, {} s at twice the peak", service.words(), args.writers, args.seconds);
    Ok(Report::new("overload", what)
        .number("peak, posts/s", "peak", peak)
        .number("offered/s", "offered_per_second", per_second(&overload, Second::due))
        .number("of these sent/s, with retries", "sent_per_second", per_second(&overload, Second::sent))
        .number("acknowledged : peak (aim 0.9)", "share_of_peak", acknowledged / peak)
        .count("elections (aim 0)", "elections", elections)
        .count("rejected as busy", "refused", count(|interval| interval.refused))
        .count("reconnects", "reconnects", count(|interval| interval.reconnects))
        .number("server memory before, MB", "resident_before_mb", most_mb(&before))
        .number("at most", "resident_mb", most_mb(&overload).max(most_mb(&after)))
        .figure("seconds until latency is normal", recovery, "recovery_s", recovered)
        .times("before", "before", &normal)
        .times("overloaded", "overloaded", &times(&overload))
        .detail("elections_before", after_search - at_start)
        .detail("backlog", backlog)
        .detail("posts", posts)
        .note(table)
        .note(format!("Before the overload, the nodes started {} elections.", after_search - at_start))
        .note(format!(
            "The overload left {backlog} posts. At the peak, beside the new ones, they take {} s.",
            digits(backlog as f64 / (peak / 2.0))
        ))
        .note(format!("All {posts} acknowledged posts were read back, once and in order."))
        .config("writers", args.writers)
        .config("burst", args.burst)
        .others(overload.last().map(|second| second.usage.others).unwrap_or_default()))
}

impl Load {
    async fn start(service: &Service, accounts: Vec<Credentials>, burst: u16) -> Result<Self, LoadError> {
        let writers = accounts.len();
        let sockets = writers.div_ceil(DEVICES_PER_SOCKET * service.nodes().len());
        let dialers = (0..sockets).map(|_| run::dialers(service).map(Arc::new)).collect::<Result<Vec<_>, _>>()?;
        let connect = |(number, account): (usize, Credentials)| {
            Device::connect(account, dialers[number * sockets / writers].clone(), number)
        };
        let mut devices = stream::iter(accounts.into_iter().enumerate()).map(connect).buffered(CONNECTING);
        let mut load = Self {
            tasks: JoinSet::new(),
            outboxes: Vec::new(),
            bursts: 0,
            burst,
            backlog: 0,
            traffic: Traffic::default(),
            pids: service.pids(),
        };
        let mut progress = Progress::new("connecting writers");
        while let Some(mut device) = devices.try_next().await? {
            let (outbox, posts) = mpsc::channel(burst.into());
            let traffic = load.traffic.clone();
            load.tasks.spawn(async move { device.post(Pace::Fed(posts), traffic).await.map(|()| device) });
            load.outboxes.push(outbox);
            progress.at(load.outboxes.len(), writers);
        }
        Ok(load)
    }

    /// Returns the highest rate of acknowledgements, when all posts of the search are answered.
    async fn find_peak(&mut self) -> Result<f64, LoadError> {
        let mut rate = FIRST_RATE;
        let mut peak = 0.0_f64;
        loop {
            let reached = per_second(&self.steady("search", rate).await?, Second::acknowledged);
            peak = peak.max(reached);
            if rate > GROWTH * peak {
                break;
            }
            rate *= GROWTH;
        }
        if peak < 1.0 {
            return Err(LoadError::Nothing("no post was acknowledged in time"));
        }
        for _ in 0..TIMEOUT_SECONDS {
            if self.second("pause", 0.0).await?.backlog == 0 {
                return Ok(peak);
            }
        }
        Err(LoadError::Server(format!("{} posts have no answer after {TIMEOUT_SECONDS} s", self.backlog)))
    }

    async fn steady(&mut self, phase: &'static str, rate: f64) -> Result<Vec<Second>, LoadError> {
        self.second(phase, rate).await?;
        self.offer(phase, rate, STEADY).await
    }

    async fn offer(&mut self, phase: &'static str, rate: f64, seconds: u16) -> Result<Vec<Second>, LoadError> {
        let mut measured = Vec::new();
        for _ in 0..seconds {
            measured.push(self.second(phase, rate).await?);
        }
        Ok(measured)
    }

    /// Hands posts to the writers in turn for a second, and shows its row.
    async fn second(&mut self, phase: &'static str, rate: f64) -> Result<Second, LoadError> {
        let meter = Meter::start(&self.pids).map_err(io("measuring the servers"))?;
        let mut due = 0;
        let mut dropped = 0;
        while meter.elapsed() < Duration::from_secs(1) {
            tokio::time::sleep(TICK).await;
            while (due as f64) < rate * meter.elapsed().as_secs_f64() {
                let at = meter.started() + Duration::from_secs_f64(due as f64 / rate);
                let outbox = &self.outboxes[self.bursts % self.outboxes.len()];
                dropped += (0..self.burst).filter(|_| outbox.try_send(at).is_err()).count() as u64;
                due += u64::from(self.burst);
                self.bursts += 1;
            }
        }
        if let Some(ended) = self.tasks.try_join_next() {
            return Err(run::joined(ended).err().unwrap_or(LoadError::Ended("a writer")));
        }
        let interval = self.traffic.take();
        let usage = meter.stop().map_err(io("measuring the servers"))?;
        self.backlog = (self.backlog + due - dropped).saturating_sub(interval.times.count());
        let second = Second { phase, rate, dropped, backlog: self.backlog, interval, usage };
        say(second.row());
        Ok(second)
    }

    /// Waits for the last answers, and reads all posts back. Returns their number.
    async fn finish(mut self) -> Result<u64, LoadError> {
        self.outboxes.clear();
        let mut devices = Vec::new();
        run::wait_for_all(&mut self.tasks, &mut devices).await?;
        let posts = devices.iter().map(Device::posts).sum();
        say(format_args!("reading {posts} posts back"));
        stream::iter(&mut devices).map(Ok).try_for_each_concurrent(CONNECTING, Device::read_back).await?;
        Ok(posts)
    }
}

const HEAD: &str = "| phase | due/s | dropped | sent | acknowledged | busy | reconnects | backlog | p50 / p99 \
                    | memory, MB | cores of servers | of the load |";

impl Second {
    fn due(&self) -> f64 {
        self.rate * self.usage.elapsed.as_secs_f64()
    }

    fn sent(&self) -> f64 {
        self.interval.sent as f64
    }

    fn acknowledged(&self) -> f64 {
        self.interval.times.count() as f64
    }

    fn resident_mb(&self) -> f64 {
        self.usage.resident as f64 / 1e6
    }

    fn is_normal(&self, normal: &Histogram) -> bool {
        self.acknowledged() >= KEEPS_UP * self.due()
            && self.interval.times.percentile_ms(99.0) <= NORMAL * normal.percentile_ms(99.0)
    }

    fn row(&self) -> String {
        let Self { phase, rate, dropped, backlog, interval: Interval { sent, refused, reconnects, times }, usage } =
            self;
        format!(
            "| {phase} | {rate:.0} | {dropped} | {sent} | {} | {refused} | {reconnects} | {backlog} | {} | {:.0} \
             | {:.2} | {:.2} |",
            times.count(),
            times.p50_p99(),
            self.resident_mb(),
            usage.cpu.div_duration_f64(usage.elapsed),
            usage.load.div_duration_f64(usage.elapsed),
        )
    }
}

fn per_second(seconds: &[Second], count: fn(&Second) -> f64) -> f64 {
    let elapsed = seconds.iter().map(|second| second.usage.elapsed).sum::<Duration>();
    seconds.iter().map(count).sum::<f64>() / elapsed.as_secs_f64()
}

fn times(seconds: &[Second]) -> Histogram {
    seconds.iter().map(|second| &second.interval.times).sum()
}

/// Returns the number of seconds before the first [`STEADY`] normal ones in a row.
fn calm_from(is_normal: &[bool]) -> Option<usize> {
    is_normal.windows(STEADY.into()).position(|seconds| !seconds.contains(&false))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_calm_is_no_recovery() {
        assert_eq!(calm_from(&[false, true, true, false, true, true]), None);
        assert_eq!(calm_from(&[false, true, true, false, true, true, true]), Some(4));
    }
}
