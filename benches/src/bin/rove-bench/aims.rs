//! Measures the loads of real use, and prints one table that compares them with Rove's aims.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use rove_benches::load::LoadError;
use rove_benches::load::error::io;
use rove_benches::{Report, rounded};
use serde_json::Value;

use crate::rounds::{Figures, Programs};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench aims --keep large
  rove-bench --against old/rove-server --against-bench old/rove-bench aims --only pairs,group

With --against, each load also runs on the other side. A missed aim does not change the exit code.")]
pub(crate) struct Args {
    /// The loads to run, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_parser = LOADS)]
    only: Vec<String>,

    /// Seconds of each measurement
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,

    /// Divide the pairs, members, conversations, messages and sessions by this, for a quick look
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    shrink: u32,

    /// The directory of the large store, as for `history`; the other side has DIR.other
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,

    /// The results of `peers --aims`, for the ratios to ejabberd and JetStream
    #[arg(long, value_name = "FILE")]
    peers: Option<PathBuf>,
}

const LOADS: [&str; 7] = ["pairs", "paced-pairs", "group", "connect", "history", "over-floor", "idle"];

#[derive(Debug, Clone, Copy)]
enum Bound {
    AtMost(f64),
    AtLeast(f64),
}

/// Each aim has its words, its term for [`Figures::median`], and its bound.
#[rustfmt::skip]
const AIMS: [(&str, &str, Bound); 17] = {
    use Bound::{AtLeast, AtMost};
    [
        ("pairs at 500/s: datagrams of the clients for a message", "paced-pairs.datagrams", AtMost(8.0)),
        ("pairs at 500/s: thread switches in the server for a message", "paced-pairs.switches", AtMost(10.0)),
        ("pairs at 500/s: server CPU, to ejabberd's with markers and no archive", "rove-pairs-rate:ejabberd-markers-rate.cpu_s_per_100k", AtMost(0.7)),
        ("pairs: the same", "rove-pairs:ejabberd-markers.cpu_s_per_100k", AtMost(0.7)),
        ("pairs: messages/s, to the same", "rove-pairs:ejabberd-markers.per_second", AtLeast(0.8)),
        ("pairs: CPU of the clients, to that of the other side", "pairs.load_cpu_s_per_100k / other.pairs.load_cpu_s_per_100k", AtMost(0.6)),
        ("group: ms until a post is in all lists, p50", "group.in_all_lists_p50_ms", AtMost(300.0)),
        ("group: the same for a sample of devices with their own thread", "group.in_sample_p50_ms", AtMost(300.0)),
        ("group: reconnects", "group.reconnects", AtMost(0.0)),
        ("connecting, many conversations to 10: time", "connect.many_per_few_time", AtMost(2.0)),
        ("connecting, many conversations to 10: bytes", "connect.many_per_few_bytes", AtMost(2.0)),
        ("connecting, many conversations to 10: server CPU", "connect.many_per_few_cpu", AtMost(2.0)),
        ("posts/s on the large store, to those on an empty one", "history.default_cache_per_empty", AtLeast(0.75)),
        ("the same with a cache of 64 MiB", "history.large_per_empty", AtLeast(0.75)),
        ("three nodes: posts/s, to JetStream's", "rove-3:jetstream.per_second", AtLeast(2.0)),
        ("three nodes: p50 of a delivery, to the floor", "over-floor.p50_per_floor", AtMost(2.0)),
        ("an idle session, bytes", "idle.bytes_per_session", AtMost(30_000.0)),
    ]
};

pub(crate) async fn run(sides: &[Programs], args: &Args, rounds: u16) -> Result<Report, LoadError> {
    let mut figures = args.peers.as_deref().map(peers).transpose()?.unwrap_or_default();
    for load in LOADS.into_iter().filter(|load| args.only.is_empty() || args.only.iter().any(|only| only == load)) {
        let prefix = format!("{load}.");
        figures.measure(sides, rounds, &prefix, |side| args.of(load, side)).await?;
        println!("{}", figures.table(&prefix));
    }
    Ok(table(&figures).config("rounds", rounds).config("seconds", args.seconds).config("shrink", args.shrink))
}

impl Args {
    /// Returns the arguments of one of the [`LOADS`], for the side with this index.
    fn of(&self, load: &str, side: usize) -> Vec<OsString> {
        let size = |full: u32| (full / self.shrink).max(1);
        let times = format!("--seconds {} --warm-up 1", self.seconds);
        let line = match load {
            "pairs" => format!("pairs --pairs {} {times}", size(100)),
            "paced-pairs" => format!("pairs --pairs {} --rate {} {times}", size(100), 5 * size(100)),
            "group" => format!("group --members {}", size(10_000)),
            "connect" => format!("connect --conversations {} --seconds {}", size(10_000), self.seconds.div_ceil(2)),
            "history" => format!("history --messages {} {times}", size(10_000_000)),
            "over-floor" => format!("--nodes 3 over-floor --rate {} {times}", size(1_000).max(20)),
            _ => format!("idle --sessions {} --seconds 1", size(2_000)),
        };
        let mut arguments: Vec<_> = line.split(' ').map(OsString::from).collect();
        if load == "history"
            && let Some(keep) = &self.keep
        {
            // A store has the format of the server that has filled it.
            let keep = if side == 0 { keep.clone() } else { keep.with_added_extension("other") };
            arguments.extend(["--keep".into(), keep.into()]);
        }
        arguments
    }
}

/// Reads the ratios that `peers` has measured in each of its rounds.
fn peers(file: &Path) -> Result<Figures, LoadError> {
    let json = std::fs::read(file).and_then(|bytes| Ok(serde_json::from_slice::<Value>(&bytes)?));
    let json = json.map_err(io("reading the results of `peers`"))?;
    let mut figures = Figures::default();
    for (key, ratio) in json["ratios"].as_object().into_iter().flatten() {
        for (round, value) in (1..).zip(ratio["rounds"].as_array().into_iter().flatten()) {
            figures.set(round, key.clone(), value);
        }
    }
    Ok(figures)
}

fn table(figures: &Figures) -> Report {
    let mut table = "| | median (rounds) | aim | |\n|---|---|---|---|\n".to_owned();
    let mut met = 0;
    let mut measured = 0;
    for (what, term, bound) in AIMS {
        let value = figures.median(term);
        let (aim, is_met) = match bound {
            Bound::AtMost(bound) => (format!("≤ {}", rounded(bound)), value.map(|value| value <= bound)),
            Bound::AtLeast(bound) => (format!("≥ {}", rounded(bound)), value.map(|value| value >= bound)),
        };
        let verdict = is_met.map_or("not measured", |is_met| if is_met { "met" } else { "**missed**" });
        // Writing to a `String` does not fail.
        let _ = writeln!(table, "| {what} | {} | {aim} | {verdict} |", figures.describe(term));
        met += u64::from(is_met == Some(true));
        measured += u64::from(is_met.is_some());
    }
    Report::new("aims", "real use")
        .count("measured", "measured", measured)
        .count("met", "met", met)
        .detail("loads", figures.medians())
        .note(table)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_aim_is_met_missed_or_not_measured() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let ratios = json!({ "ratios": { "rove-3:jetstream.per_second": { "rounds": [1.5, 2.5, 1.0] } } });
        std::fs::write(&file, ratios.to_string()).unwrap();
        let mut figures = peers(file.path()).unwrap();
        figures.add(1, "group.", &json!({ "figures": { "reconnects": 0 } }));
        let report = table(&figures);
        assert_eq!((report.value("measured"), report.value("met")), (Some(2.0), Some(1.0)));
        let text = report.to_string();
        assert!(text.contains("to JetStream's | 1.50 (1.50, 2.50, 1.00) | ≥ 2 | **missed** |"), "{text}");
        assert!(text.contains("| an idle session, bytes | – | ≤ 30000 | not measured |"), "{text}");
    }
}
