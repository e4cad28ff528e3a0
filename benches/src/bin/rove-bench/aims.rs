//! Measures the loads of real use, and prints one table that compares them with Rove's aims.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use rove_benches::load::LoadError;
use rove_benches::load::error::io;
use rove_benches::{Report, digits, rounded};
use serde_json::{Value, json};

use crate::compare::{self, Figures};
use crate::run::{ArrivalArgs, Setup, Times};
use crate::{connect, group, history, idle, latency, over_floor, pairs};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench aims --keep large
  rove-bench --against old/rove-server --turns 2 aims --only pairs,group --peers peers.json

With --against, the pairs also run on the other binary. A missed aim does not change the exit code.")]
pub(crate) struct Args {
    /// The loads to run, separated by commas [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Load>,

    /// Seconds of each measurement
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,

    /// Divide the pairs, members, conversations, messages and sessions by this, for a quick look
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    shrink: u32,

    /// The directory of the large store, as for `history`
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,

    /// The results of `peers --aims`, for the ratios to ejabberd and JetStream
    #[arg(long, value_name = "FILE")]
    peers: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Load {
    Pairs,
    PacedPairs,
    Group,
    Connect,
    History,
    OverFloor,
    Idle,
}

#[derive(Debug, Clone, Copy)]
enum Bound {
    AtMost(f64),
    AtLeast(f64),
}

/// Where a figure is found: the name of its source, and its key there.
type Origin = (&'static str, &'static str);

#[rustfmt::skip]
const AIMS: [(&str, Origin, Bound); 16] = {
    use Bound::{AtLeast, AtMost};
    [
        ("pairs at 500/s: datagrams of the clients for a message", ("paced-pairs", "datagrams"), AtMost(8.0)),
        ("pairs at 500/s: thread switches in the server for a message", ("paced-pairs", "switches"), AtMost(10.0)),
        ("pairs at 500/s: server CPU, to ejabberd's without an archive, with markers", ("peers", "rove-pairs-rate:ejabberd-markers-rate"), AtMost(1.0)),
        ("pairs: server CPU for a message, to that of the other program", ("against", "cpu_s_per_100k"), AtMost(1.0 / 3.0)),
        ("pairs: the same, to ejabberd's without an archive", ("peers", "rove-pairs:ejabberd-pairs"), AtMost(1.0)),
        ("pairs: the same, to ejabberd's without an archive, with markers", ("peers", "rove-pairs:ejabberd-markers"), AtMost(0.7)),
        ("group: ms until a post is in all lists, p50", ("group", "in_all_lists_p50_ms"), AtMost(300.0)),
        ("group: the same for a sample of devices with their own thread", ("group", "in_sample_p50_ms"), AtMost(300.0)),
        ("group: reconnects", ("group", "reconnects"), AtMost(0.0)),
        ("connecting, many conversations to 10: time", ("connect", "many_per_few_time"), AtMost(2.0)),
        ("connecting, many conversations to 10: bytes", ("connect", "many_per_few_bytes"), AtMost(2.0)),
        ("connecting, many conversations to 10: server CPU", ("connect", "many_per_few_cpu"), AtMost(2.0)),
        ("posts/s on the large store, to those on an empty one", ("history", "large_per_empty"), AtLeast(0.8)),
        ("three nodes: posts/s, to JetStream's", ("peers", "rove-3:jetstream"), AtLeast(2.0)),
        ("three nodes: p50 of a delivery, to the floor", ("over-floor", "p50_per_floor"), AtMost(2.0)),
        ("an idle session, bytes", ("idle", "bytes_per_session"), AtMost(28_000.0)),
    ]
};

pub(crate) async fn run(setup: &Setup, args: &Args, against: Option<(&Path, u16)>) -> Result<Report, LoadError> {
    let mut sources = json!({ "peers": args.peers.as_deref().map(peers).transpose()? });
    let times = Times { seconds: args.seconds, warm_up: 1 };
    let size = |full: u32| full / args.shrink;
    let one = &Setup { nodes: 1, ..setup.clone() };
    let all = <Load as clap::ValueEnum>::value_variants();
    for load in if args.only.is_empty() { all } else { &args.only } {
        let (name, report) = match load {
            Load::Pairs => {
                let load = pairs::Args { pairs: size(pairs::PAIRS).max(1), ..pairs::Args::lasting(times.clone()) };
                if let Some((other, turns)) = against {
                    let figures = compare::in_turns(one, other, turns, async |at| pairs::run(at, &load).await).await?;
                    let [ours, theirs] = figures.each_ref().map(|figures| figures.median("cpu_s_per_100k"));
                    sources["against"] = json!({ "cpu_s_per_100k": ours.zip(theirs).map(|(a, b)| a / b) });
                    ("pairs", compare::report(one, other, turns, &figures))
                } else {
                    ("pairs", pairs::run(one, &load).await?)
                }
            }
            Load::PacedPairs => {
                let count = size(pairs::PAIRS).max(1);
                let load = pairs::Args { pairs: count, rate: Some(5 * count), ..pairs::Args::lasting(times.clone()) };
                ("paced-pairs", pairs::run(one, &load).await?)
            }
            Load::Group => ("group", group::run(one, &group::Args { members: size(10_000), posts: 5 }).await?),
            Load::Connect => {
                let load = connect::Args { conversations: size(10_000), seconds: args.seconds.div_ceil(2) };
                ("connect", connect::run(one, &load).await?)
            }
            Load::History => {
                let (messages, keep) = (size(10_000_000).into(), args.keep.clone());
                let load = history::Args { messages, keep, cache_mib: history::CACHE_MIB, times: times.clone() };
                ("history", Box::pin(history::run(one, &load)).await?)
            }
            Load::OverFloor => {
                let (rate, arrivals) = (size(1_000).max(20), ArrivalArgs::default());
                let load = latency::Args { rate, writers: None, arrivals, times: times.clone() };
                ("over-floor", over_floor::run(&Setup { nodes: 3, ..setup.clone() }, &load).await?)
            }
            Load::Idle => {
                let load = idle::Args { sessions: size(2_000), seconds: 1, websocket: false };
                ("idle", idle::run(one, &load).await?)
            }
        };
        println!("{report}");
        sources[name] = Figures::of(&report);
    }
    Ok(table(sources).config("seconds", args.seconds).config("shrink", args.shrink))
}

/// Reads the ratios that `peers` has measured. Their keys name the two rows.
fn peers(file: &Path) -> Result<Value, LoadError> {
    let json = std::fs::read(file).and_then(|bytes| Ok(serde_json::from_slice::<Value>(&bytes)?));
    let json = json.map_err(io("reading the results of `peers`"))?;
    let targets = json["targets"].as_array().into_iter().flatten();
    let wanted = targets.filter(|target| target["figure"] == "per_second" || target["figure"] == "cpu_s_per_100k");
    let ratio = |target: &Value| Some((target["rows"].as_str()?.to_owned(), target["is"].clone()));
    Ok(wanted.filter_map(ratio).collect())
}

fn table(sources: Value) -> Report {
    let (mut table, mut met, mut measured) = ("| | measured | aim | |\n|---|---|---|---|\n".to_owned(), 0, 0);
    for (what, (source, key), bound) in AIMS {
        let value = sources[source][key].as_f64();
        let (aim, is_met) = match bound {
            Bound::AtMost(bound) => (format!("≤ {}", rounded(bound)), value.map(|value| value <= bound)),
            Bound::AtLeast(bound) => (format!("≥ {}", rounded(bound)), value.map(|value| value >= bound)),
        };
        let verdict = is_met.map_or("not measured", |is_met| if is_met { "met" } else { "**missed**" });
        // Writing to a `String` does not fail.
        let _ = writeln!(table, "| {what} | {} | {aim} | {verdict} |", value.map_or("–".to_owned(), digits));
        met += u32::from(is_met == Some(true));
        measured += u32::from(is_met.is_some());
    }
    Report::new("aims", "real use")
        .figure("measured", measured.to_string(), "measured", measured)
        .figure("met", met.to_string(), "met", met)
        .detail("loads", sources)
        .note(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_aim_is_met_missed_or_not_measured() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let targets = json!({ "targets": [
            { "rows": "rove-3:jetstream", "figure": "per_second", "is": 1.5 },
            { "rows": "rove-3:jetstream", "figure": "deliver_p50_ms", "is": 4.0 },
        ] });
        std::fs::write(&file, targets.to_string()).unwrap();
        let report = table(json!({ "peers": peers(file.path()).unwrap(), "group": { "reconnects": 0 } }));
        assert_eq!((report.value("measured"), report.value("met")), (Some(2.0), Some(1.0)));
        let text = report.to_string();
        assert!(text.contains("to JetStream's | 1.50 | ≥ 2 | **missed** |"), "{text}");
        assert!(text.contains("| an idle session, bytes | – | ≤ 28000 | not measured |"), "{text}");
    }
}
