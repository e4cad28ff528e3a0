//! Checks for large slowdowns, also on slow or busy machines: it compares small loads with the
//! floor in the same round, and the ratios with a file.
//!
//! Ratios to the floor still have noise, because other processes do not slow the floor and Rove
//! alike. With half of the CPU in use by others, two runs differed by a factor of 1.15 in CPU time,
//! 1.3 in rates, and 3 in latency. The tolerances are wider, because a check with false alarms is
//! soon switched off. So it finds mistakes that double a cost, such as another lock or sync.

use std::fmt::Write as _;
use std::path::PathBuf;

use rove_benches::load::LoadError;
use rove_benches::load::error::io;
use rove_benches::{Report, digits, rounded, say};
use serde_json::Value;

use crate::rounds::{Figures, Programs};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench --turns 3 quick
  rove-bench quick --keep      updates the file

Exit code 1: a ratio is worse than the baseline by more than its tolerance.")]
pub(crate) struct Args {
    /// File with the ratios to compare with
    #[arg(long, value_name = "FILE", default_value = "benches/baseline.json")]
    baseline: PathBuf,

    /// Write the results to that file instead of comparing
    #[arg(long)]
    keep: bool,
}

/// The loads of a round. Each floor stands between the loads that are compared with it.
const LOADS: [(&str, &str); 10] = [
    ("posts", "posts --seconds 3 --warm-up 1"),
    ("floor", "floor --seconds 3 --warm-up 1"),
    ("fan-out", "fan-out --members 50 --seconds 3 --warm-up 1"),
    // A twentieth of what a small machine can do, so that there are no queues.
    ("latency", "over-floor --rate 400 --writers 4 --seconds 3 --warm-up 1"),
    // At this rate each message has its own mark, however busy the machine is.
    ("pairs", "pairs --rate 500 --seconds 3 --warm-up 1"),
    ("group", "group --members 1000 --posts 8"),
    ("floor2", "floor --seconds 3 --warm-up 1"),
    // The store is several times as large as the cache.
    ("history", "history --messages 300000 --cache-mib 8 --seconds 3 --warm-up 1"),
    ("connect", "connect --conversations 5000 --seconds 1"),
    ("idle", "idle --sessions 1000 --seconds 1"),
];

/// Each ratio has its name in the file, its term for [`Figures::median`], and the worst tolerated
/// factor to the baseline. That is below 1 if more is better.
const RATIOS: [(&str, &str, f64); 12] = [
    ("posts_per_echo", "posts.posts_per_second / floor.echoes_per_second", 0.55),
    ("deliveries_per_echo", "fan-out.deliveries_per_second / floor.echoes_per_second", 0.55),
    ("post_cpu_per_echo_cpu", "posts.cpu_s_per_100k / floor.cpu_s_per_100k", 1.6),
    ("delivery_cpu_per_echo_cpu", "fan-out.cpu_s_per_100k / floor.cpu_s_per_100k", 1.6),
    ("p50_per_floor_p50", "latency.p50_per_floor", 4.0),
    ("p99_per_floor_p99", "latency.p99_per_floor", 4.0),
    ("message_cpu_per_echo_cpu", "pairs.cpu_s_per_100k / floor2.cpu_s_per_100k", 2.0),
    ("list_cpu_per_echo_cpu", "group.cpu_s_per_100k / floor2.cpu_s_per_100k", 2.0),
    ("cold_cpu_per_echo_cpu", "history.large_cpu_s_per_100k / floor2.cpu_s_per_100k", 1.8),
    ("connect_cpu_many_per_few", "connect.many_per_few_cpu", 2.0),
    ("connect_bytes_many_per_few", "connect.many_per_few_bytes", 1.5),
    ("idle_bytes", "idle.bytes_per_session", 1.25),
];

/// Returns a report whose figure `worse` counts the ratios beyond their tolerance.
pub(crate) async fn run(programs: &Programs, args: &Args, rounds: u16) -> Result<Report, LoadError> {
    let read = || std::fs::read(&args.baseline).and_then(|bytes| Ok(serde_json::from_slice::<Value>(&bytes)?));
    let kept = if args.keep { None } else { Some(read().map_err(io("reading the baseline"))?) };
    let mut figures = Figures::default();
    for round in 1..=rounds {
        for (name, load) in LOADS {
            say(format_args!("round {round} of {rounds}: {load}"));
            figures.add(round, &format!("{name}."), &programs.run(load.split(' ')).await?);
        }
    }
    let measured: Value = RATIOS.iter().map(|(name, term, _)| (*name, figures.median(term).map(rounded))).collect();
    if args.keep {
        std::fs::write(&args.baseline, format!("{measured:#}\n")).map_err(io("writing the baseline"))?;
    }
    Ok(judge(&figures, kept.as_ref().unwrap_or(&measured)).config("rounds", rounds))
}

/// A ratio that is missing on either side counts as worse.
fn judge(figures: &Figures, kept: &Value) -> Report {
    let mut table = "| ratio | median (rounds) | : baseline | limit | |\n|---|---|---|---|---|\n".to_owned();
    let mut worse = 0;
    for (name, term, limit) in RATIOS {
        let factor = figures.median(term).zip(kept[name].as_f64()).map_or(f64::NAN, |(now, kept)| now / kept);
        let passes = if limit < 1.0 { factor >= limit } else { factor <= limit };
        let verdict = if passes { "ok" } else { "**worse**" };
        // Writing to a `String` does not fail.
        let _ = writeln!(table, "| {name} | {} | {} | {limit} | {verdict} |", figures.describe(term), digits(factor));
        worse += u64::from(!passes);
    }
    Report::new("quick", "ratios to a bare QUIC echo").count("worse than tolerated", "worse", worse).note(table)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_ratios_beyond_their_tolerance_are_worse() {
        let mut figures = Figures::default();
        for key in RATIOS.iter().flat_map(|(_, term, _)| term.split(" / ")) {
            figures.set(1, key.to_owned(), &json!(1.0));
        }
        let worse = |changed: &str, value: Value| {
            let mut kept: Value = RATIOS.iter().map(|(name, ..)| (*name, 1.0)).collect();
            kept[changed] = value;
            judge(&figures, &kept).value("worse") > Some(0.0)
        };
        assert_eq!([0.1, 1.5, 2.0].map(|kept| worse("posts_per_echo", kept.into())), [false, false, true]);
        assert_eq!([0.5, 0.9, 9.0].map(|kept| worse("idle_bytes", kept.into())), [true, false, false]);
        assert!(worse("idle_bytes", Value::Null));
    }
}
