//! Checks for large slowdowns, also on slow or busy machines. It compares Rove with the floor in
//! the same run.
//!
//! Every round measures the floor and Rove in turn, so that a busy machine slows both, and
//! calculates their ratios. The median of each ratio over all rounds is compared with a file.
//! [`crate::baseline`] explains how much is tolerated.

use std::path::PathBuf;
use std::time::Duration;

use rove_benches::load::LoadError;
use rove_benches::{Bar, Histogram, Report, digits, rounded, say};

use crate::baseline::{self, Baseline, Verdict};
use crate::floor::{self, EchoServer};
use crate::run::{ArrivalArgs, Setup, Times, median};
use crate::{connect, fan_out, group, history, idle, latency, pairs, posts};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench quick --baseline benches/baseline.json
  rove-bench quick --baseline benches/baseline.json --rounds 5 --keep    updates the file

Exit code 1: a ratio is worse than the baseline by more than its tolerance.")]
pub(crate) struct Args {
    /// File with the ratios to compare with
    #[arg(long, value_name = "FILE", default_value = "benches/baseline.json")]
    baseline: PathBuf,

    /// Write the results to that file instead of comparing; its tolerances are kept
    #[arg(long)]
    keep: bool,

    /// Number of rounds; the median counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    rounds: u16,

    /// Seconds of each measurement
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
}

/// Connections, and echoes in flight on each, for the maximum rate.
const ECHO: (u32, u16) = (100, 16);
/// Sessions, and posts in flight on each: enough to fill the log's batches without long queues.
const POSTS: (u32, u16) = (32, 32);
const MEMBERS: u32 = 50;
/// Posts and echoes per second whose times are compared: a twentieth of what a small machine can
/// do, so that there are no queues.
const RATE: u32 = 400;
/// Writers of these posts, and connections for these echoes.
const WRITERS: u32 = 4;
/// Messages per second of the pairs. At this rate each message has its own mark. At full speed, the
/// share of marks would depend on how busy the machine is.
const PAIRS_RATE: u32 = 500;
/// The loads of real use, at sizes whose set-up takes a second or two. The store is several times
/// as large as the cache.
const GROUP: group::Args = group::Args { members: 1_000, posts: 8 };
const CONVERSATIONS: u32 = 5_000;
const HISTORY: (u64, u32) = (300_000, 8);
const IDLE: idle::Args = idle::Args { sessions: 1_000, seconds: 1, websocket: false };

/// The results of one round: a ratio for each name in [`baseline::RATIOS`].
type Ratios = Vec<(&'static str, f64)>;

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<(Report, Verdict), LoadError> {
    let kept = if args.keep { Baseline::read(&args.baseline).ok() } else { Some(Baseline::read(&args.baseline)?) };
    let mut rounds = Vec::new();
    let mut report = Report::new("quick", format!("medians of {} rounds", args.rounds));
    for number in 1..=args.rounds {
        say(format_args!("round {number} of {}", args.rounds));
        let (ratios, others) = round(setup, args).await?;
        rounds.push(ratios);
        report = report.others(others);
    }
    let mut measured = Baseline::default();
    for (index, (name, _)) in rounds[0].iter().enumerate() {
        measured.set(name, median(rounds.iter().map(|round| round[index].1).collect()));
    }
    let verdict = match (&kept, args.keep) {
        (Some(kept), false) => kept.judge(&measured),
        _ => Verdict::default(),
    };
    for ratio in baseline::RATIOS {
        let value = measured.get(ratio.name).unwrap_or(f64::NAN);
        let spread: Vec<f64> =
            rounds.iter().flatten().filter(|(name, _)| *name == ratio.name).map(|(_, v)| *v).collect();
        report = report
            .figure(ratio.words, digits(value), ratio.name, rounded(value))
            .detail(&format!("{}_rounds", ratio.name), spread);
        if let Some(kept) = kept.as_ref().filter(|_| !args.keep) {
            report = report.note(kept.line(ratio, value));
        }
    }
    let bars = baseline::RATIOS.iter().map(|ratio| Bar::new(ratio.words, measured.get(ratio.name).unwrap_or(0.0)));
    let report = report.bars("ratios to the floor", bars.collect());
    if args.keep {
        measured.write(&args.baseline, kept.as_ref())?;
        say(format_args!("written to {}", args.baseline.display()));
    }
    Ok((report.config("rounds", args.rounds).config("seconds", args.seconds), verdict))
}

/// Measures everything once. The floor and Rove take turns, so that both have the same conditions.
async fn round(setup: &Setup, args: &Args) -> Result<(Ratios, rove_benches::Others), LoadError> {
    let times = Times { seconds: args.seconds, warm_up: 1 };
    let nothing = || LoadError::Nothing("a measurement has no result");
    let (server, arrivals) = (EchoServer::start().await?, ArrivalArgs::default());
    let before = server.measure(ECHO.0, ECHO.1, None, &times).await?;
    let posts = posts::Args { sessions: POSTS.0, window: POSTS.1, rate: None, arrivals, times: times.clone() };
    let posts = posts::run(setup, &posts).await?;
    let between = server.measure(ECHO.0, ECHO.1, None, &times).await?;
    let fan_out = fan_out::Args { members: MEMBERS, window: 32, rate: None, arrivals, times: times.clone() };
    let fan_out = fan_out::run(setup, &fan_out).await?;
    let after = server.measure(ECHO.0, ECHO.1, None, &times).await?;
    let due = server.measure(WRITERS, 64, Some((RATE, arrivals)), &times).await?;
    let syncs = floor::syncs(&setup.dir, Duration::from_secs(1)).await?;
    let latency = latency::Args { rate: RATE, writers: Some(WRITERS), arrivals, times: times.clone() };
    let latency = latency::run(setup, &latency).await?;

    let of = |report: &Report, key: &str| report.value(key).ok_or_else(nothing);
    let delivered = latency.distribution("delivered").ok_or_else(nothing)?;
    // The floor is measured before and after the work that is compared with it.
    let echo_posts = f64::midpoint(before.per_second, between.per_second);
    let echo_fan_out = f64::midpoint(between.per_second, after.per_second);
    let cpu = |echo: &floor::Echoed| echo.usage.cpu_per_100k(echo.outcome.acknowledged);
    let least = |percent| floor_ms(&due.outcome.times, &syncs, percent);
    let mut ratios = vec![
        ("posts_per_echo", of(&posts, "posts_per_second")? / echo_posts),
        ("deliveries_per_echo", of(&fan_out, "deliveries_per_second")? / echo_fan_out),
        ("post_cpu_per_echo_cpu", of(&posts, "cpu_s_per_100k")? / f64::midpoint(cpu(&before), cpu(&between))),
        ("delivery_cpu_per_echo_cpu", of(&fan_out, "cpu_s_per_100k")? / f64::midpoint(cpu(&between), cpu(&after))),
        ("p50_per_floor_p50", delivered.percentile_ms(50.0) / least(50.0)),
        ("p99_per_floor_p99", delivered.percentile_ms(99.0) / least(99.0)),
    ];
    ratios.extend(Box::pin(real_use(setup, &server, times)).await?);
    Ok((ratios, before.usage.others))
}

/// Measures the loads of real use, between two measurements of the floor.
async fn real_use(setup: &Setup, server: &EchoServer, times: Times) -> Result<Ratios, LoadError> {
    let echo_cpu = async || {
        let echo = server.measure(ECHO.0, ECHO.1, None, &times).await?;
        Ok::<_, LoadError>(echo.usage.cpu_per_100k(echo.outcome.acknowledged))
    };
    let before = echo_cpu().await?;
    let pairs =
        pairs::run(setup, &pairs::Args { rate: Some(PAIRS_RATE), ..pairs::Args::lasting(times.clone()) }).await?;
    let group = group::run(setup, &GROUP).await?;
    let history = history::Args { messages: HISTORY.0, keep: None, cache_mib: HISTORY.1, times: times.clone() };
    let history = history::run(setup, &history).await?;
    let echo = f64::midpoint(before, echo_cpu().await?);
    let connect = connect::run(setup, &connect::Args { conversations: CONVERSATIONS, seconds: 1 }).await?;
    let idle = idle::run(setup, &IDLE).await?;
    let of = |report: &Report, key: &str| report.value(key).ok_or(LoadError::Nothing("a measurement has no result"));
    Ok(vec![
        ("message_cpu_per_echo_cpu", of(&pairs, "cpu_s_per_100k")? / echo),
        ("list_cpu_per_echo_cpu", of(&group, "cpu_s_per_100k")? / echo),
        ("cold_cpu_per_echo_cpu", of(&history, "large_cpu_s_per_100k")? / echo),
        ("connect_cpu_many_per_few", of(&connect, "many_per_few_cpu")?),
        ("connect_bytes_many_per_few", of(&connect, "many_per_few_bytes")?),
        ("idle_kb", of(&idle, "bytes_per_session")? / 1e3),
    ])
}

/// Returns the minimum time of a delivery: one round trip over the network, and one synced write.
fn floor_ms(echo: &Histogram, syncs: &Histogram, percent: f64) -> f64 {
    echo.percentile_ms(percent) + syncs.percentile_ms(percent)
}
