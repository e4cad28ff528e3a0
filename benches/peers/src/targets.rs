//! The targets of Rove in comparison with the other systems.
//!
//! A ratio is calculated within each round, in which both systems had the same conditions. The
//! median over all rounds counts.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use rove_benches::{digits, rounded};
use serde_json::{Value, json};

use crate::results::{Column, Results, Rounds, median};

#[derive(Debug, Clone, Copy)]
enum Against {
    /// The ratio to a figure of another row.
    Row(&'static str, Column),
    /// The figure itself, without a ratio.
    Nothing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Better {
    More,
    Less,
}

#[derive(Debug)]
struct Target {
    what: &'static str,
    /// The row and the figure of Rove.
    ours: (&'static str, Column),
    against: Against,
    better: Better,
    at_least: f64,
    stretch: f64,
}

const ONE: &str = "rove-1";
const THREE: &str = "rove-3";
const PAIRS: &str = "rove-pairs";

#[rustfmt::skip]
const TARGETS: [Target; 18] = {
    use Against::{Nothing, Row};
    use Better::{Less, More};
    use Column::{Connections, Cpu, DeliverP50, DeliverP99, FanOut, Idle, PerSecond, Silence};
    const fn target(what: &'static str, ours: (&'static str, Column), against: Against, better: Better, at_least: f64, stretch: f64) -> Target {
        Target { what, ours, against, better, at_least, stretch }
    }
    [
        target("three nodes, posts/s relative to JetStream R3 (which does not sync)", (THREE, PerSecond), Row("jetstream", PerSecond), More, 1.3, 2.0),
        target("three nodes, posts/s relative to JetStream R3 with syncs", (THREE, PerSecond), Row("jetstream-sync", PerSecond), More, 1.3, 2.0),
        target("three nodes, posts/s relative to etcd with 256 clients", (THREE, PerSecond), Row("etcd-256", PerSecond), More, 7.0, 12.0),
        target("three nodes, CPU s/100k", (THREE, Cpu), Nothing, Less, 3.5, 2.0),
        target("three nodes, post → deliver p50 relative to JetStream R3", (THREE, DeliverP50), Row("jetstream", DeliverP50), Less, 1.0, 0.7),
        target("three nodes, post → deliver p99 relative to JetStream R3", (THREE, DeliverP99), Row("jetstream", DeliverP99), Less, 1.0, 0.7),
        target("three nodes, silence after kill -9 of a leader, ms", (THREE, Silence), Nothing, Less, 500.0, 300.0),
        target("one node with history, posts/s relative to ejabberd with its archive in Mnesia", (ONE, PerSecond), Row("ejabberd-mnesia", PerSecond), More, 50.0, 150.0),
        target("one node with history, posts/s relative to ejabberd with its archive in SQLite", (ONE, PerSecond), Row("ejabberd-sqlite", PerSecond), More, 50.0, 150.0),
        target("pairs, CPU for a message relative to ejabberd with only messages", (PAIRS, Cpu), Row("ejabberd-pairs", Cpu), Less, 1.0, 0.5),
        target("pairs, CPU for a message relative to ejabberd with markers", (PAIRS, Cpu), Row("ejabberd-markers", Cpu), Less, 1.0, 0.5),
        target("pairs at 500/s, CPU for a message relative to ejabberd with markers", ("rove-pairs-rate", Cpu), Row("ejabberd-markers-rate", Cpu), Less, 1.0, 0.5),
        target("pairs, CPU for a message relative to ejabberd with markers and its archive", (PAIRS, Cpu), Row("ejabberd-markers-mnesia", Cpu), Less, 1.0, 0.5),
        target("memory of an idle session, kB", (ONE, Idle), Nothing, Less, 28.0, 20.0),
        target("handshakes and log-ins/s relative to ejabberd", (ONE, Connections), Row("ejabberd", Connections), More, 3.0, 6.0),
        target("fan-out, deliveries/s relative to echoes/s of bare QUIC", (ONE, FanOut), Row("quic-16", PerSecond), More, 0.8, 1.2),
        target("memory of an idle session relative to bare QUIC (the floor, no target)", (ONE, Idle), Row("quic-16", Idle), Less, f64::INFINITY, 1.0),
        target("handshakes/s relative to bare QUIC (the floor, no target)", (ONE, Connections), Row("quic-16", Connections), More, 0.0, 1.0),
    ]
};

impl Target {
    /// Returns the ratio, or the figure, of each round that has both sides.
    fn rounds(&self, results: &Results) -> Option<Rounds> {
        let ours = results.figure(self.ours.0, self.ours.1)?;
        let rounds: BTreeMap<_, _> = match self.against {
            Against::Nothing => ours.clone(),
            Against::Row(row, column) => {
                let theirs = results.figure(row, column)?;
                ours.iter().filter_map(|(round, ours)| Some((*round, ours / theirs.get(round)?))).collect()
            }
        };
        (!rounds.is_empty()).then_some(rounds)
    }

    fn verdict(&self, measured: f64) -> String {
        let reaches = |bound: f64| if self.better == Better::More { measured >= bound } else { measured <= bound };
        if reaches(self.stretch) {
            "met, also the stretch target".to_owned()
        } else if reaches(self.at_least) {
            "met".to_owned()
        } else {
            let missed_by = (measured / self.at_least - 1.0).abs() * 100.0;
            format!("**missed by {} %**", digits(missed_by))
        }
    }

    fn bound(&self, bound: f64) -> String {
        let sign = if self.better == Better::More { "≥" } else { "≤" };
        let times = if matches!(self.against, Against::Row(..)) { " ×" } else { "" };
        if bound.is_finite() && bound > 0.0 { format!("{sign} {bound}{times}") } else { "–".to_owned() }
    }
}

/// Returns a table of the targets for which both sides were measured.
pub(crate) fn to_markdown(results: &Results) -> String {
    let mut text = "| figure | measured | target | stretch target | |\n|---|---|---|---|---|\n".to_owned();
    for target in &TARGETS {
        let Some(rounds) = target.rounds(results) else { continue };
        let measured = median(rounds.values().copied());
        let times = if matches!(target.against, Against::Row(..)) { " ×" } else { "" };
        let (least, stretch) = (target.bound(target.at_least), target.bound(target.stretch));
        // Writing to a `String` does not fail.
        let _ = writeln!(
            text,
            "| {} | {}{times} | {least} | {stretch} | {} |",
            target.what,
            digits(measured),
            target.verdict(measured)
        );
    }
    text
}

pub(crate) fn to_json(results: &Results) -> Vec<Value> {
    let targets = TARGETS.iter().filter_map(|target| {
        let rounds = target.rounds(results)?;
        let measured = median(rounds.values().copied());
        let all: Vec<_> = rounds.values().map(|value| rounded(*value)).collect();
        let rows = match target.against {
            Against::Row(row, _) => format!("{}:{row}", target.ours.0),
            Against::Nothing => target.ours.0.to_owned(),
        };
        Some(json!({
            "rows": rows, "figure": target.ours.1.key(),
            "target": target.what, "is": rounded(measured), "rounds": all, "at_least": target.bound(target.at_least),
            "stretch": target.bound(target.stretch), "verdict": target.verdict(measured),
        }))
    });
    targets.collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rove_benches::Report;

    use super::*;
    use crate::results::Row;
    use crate::work::Plan;

    #[test]
    fn a_ratio_is_taken_within_each_round() {
        let mut results = Results::default();
        for (round, ours, theirs) in [(1, 100.0, 100.0), (2, 400.0, 200.0), (3, 30.0, 10.0)] {
            let plan =
                Plan { seconds: Duration::ZERO, warm_up: Duration::ZERO, dir: "/".into(), round, only_aims: false };
            let report = |rate| Report::new("throughput", "").number("a", "per_second", rate);
            results.add(&plan, Row { id: THREE, name: "Rove" }, &report(ours));
            results.add(&plan, Row { id: "jetstream", name: "JetStream" }, &report(theirs));
        }
        let text = to_markdown(&results);
        assert!(text.contains("| 2.00 × | ≥ 1.3 × | ≥ 2 × | met, also the stretch target |"), "{text}");
        assert_eq!(text.lines().count(), 3, "only measured targets are listed: {text}");
        assert_eq!(to_json(&results)[0]["rounds"], json!([1.0, 2.0, 3.0]));
        assert_eq!(to_json(&results)[0]["rows"], "rove-3:jetstream", "`rove-bench aims` looks for this");
    }

    #[test]
    fn a_missed_target_shows_by_how_much() {
        let more = &TARGETS[0];
        assert_eq!(more.verdict(1.3), "met");
        assert_eq!(more.verdict(0.65), "**missed by 50.0 %**");
        let less = TARGETS.iter().find(|target| target.better == Better::Less).unwrap();
        assert_eq!(less.verdict(7.0), "**missed by 100 %**");
        assert_eq!(less.verdict(1.5), "met, also the stretch target");
    }
}
