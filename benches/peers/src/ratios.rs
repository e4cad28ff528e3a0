//! Rove's ratios to the other systems. `rove-bench aims` compares some of them with its aims.
//!
//! A ratio is calculated within each round, in which both systems had the same conditions. The
//! median over all rounds counts.

use rove_benches::{digits, median, rounded};
use serde_json::{Value, json};

use crate::results::{Column, Results, Rounds, range};

/// Each ratio has its words, Rove's row, the other row, and the figure.
#[rustfmt::skip]
const RATIOS: [(&str, &str, &str, Column); 14] = {
    use Column::{Connections, Cpu, DeliverP50, PerSecond};
    [
        ("three nodes, posts/s : JetStream", "rove-3", "jetstream", PerSecond),
        ("three nodes, posts/s : current JetStream", "rove-3", "jetstream-current", PerSecond),
        ("three nodes, posts/s : current JetStream with syncs", "rove-3", "jetstream-sync", PerSecond),
        ("three nodes, posts/s : etcd with 256 clients", "rove-3", "etcd-256", PerSecond),
        ("three nodes, p50 of a delivery : JetStream", "rove-3", "jetstream", DeliverP50),
        ("three nodes, p50 of a delivery : current JetStream with syncs", "rove-3", "jetstream-sync", DeliverP50),
        ("one node, posts/s : ejabberd with its archive in SQLite", "rove-1", "ejabberd-sqlite", PerSecond),
        ("one node, logins/s : ejabberd", "rove-1", "ejabberd", Connections),
        ("pairs, messages/s : ejabberd with markers", "rove-pairs", "ejabberd-markers", PerSecond),
        ("pairs, CPU : ejabberd with markers", "rove-pairs", "ejabberd-markers", Cpu),
        ("pairs at 500/s, CPU : ejabberd with markers", "rove-pairs-rate", "ejabberd-markers-rate", Cpu),
        ("pairs, CPU : ejabberd with only messages", "rove-pairs", "ejabberd-pairs", Cpu),
        ("pairs, messages/s : ejabberd with markers and its archive", "rove-pairs", "ejabberd-markers-mnesia", PerSecond),
        ("pairs, CPU : ejabberd with markers and its archive", "rove-pairs", "ejabberd-markers-mnesia", Cpu),
    ]
};

/// Returns the words, the key and the rounds of each ratio of which both sides were measured.
fn measured(results: &Results) -> impl Iterator<Item = (&'static str, String, Rounds)> {
    RATIOS.into_iter().filter_map(|(what, ours, theirs, column)| {
        let key = format!("{ours}:{theirs}.{}", column.key());
        let theirs = results.figure(theirs, column)?;
        let ratio = |(round, ours): (&usize, &f64)| Some((*round, ours / theirs.get(round)?));
        let rounds: Rounds = results.figure(ours, column)?.iter().filter_map(ratio).collect();
        (!rounds.is_empty()).then_some((what, key, rounds))
    })
}

pub(crate) fn to_markdown(results: &Results) -> String {
    let rows = measured(results).map(|(what, _, rounds)| {
        format!("| {what} | {} | {} | {} |", digits(median(rounds.values().copied())), range(&rounds), rounds.len())
    });
    format!("| ratio | median | range | rounds |\n|---|---|---|---|\n{}\n", rows.collect::<Vec<_>>().join("\n"))
}

pub(crate) fn to_json(results: &Results) -> Value {
    let entry = |(_, key, rounds): (_, String, Rounds)| {
        let all: Vec<_> = rounds.values().copied().map(rounded).collect();
        (key, json!({ "median": rounded(median(rounds.into_values())), "rounds": all }))
    };
    measured(results).map(entry).collect()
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
            results.add(&plan, Row { id: "rove-3", name: "Rove" }, &report(ours));
            results.add(&plan, Row { id: "jetstream", name: "JetStream" }, &report(theirs));
        }
        assert!(to_markdown(&results).ends_with("---|\n| three nodes, posts/s : JetStream | 2.00 | 1.00-3.00 | 3 |\n"));
        let for_aims = json!({ "rove-3:jetstream.per_second": { "median": 2.0, "rounds": [1.0, 2.0, 3.0] } });
        assert_eq!(to_json(&results), for_aims);
    }
}
