//! The results of all rounds: a table for people, and JSON for programs.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use rove_benches::{Machine, Report, digits, median, rounded};
use serde_json::{Map, Value, json};

use crate::ratios;
use crate::work::Plan;

/// A measured system, with the setting that makes a difference. It is a row of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) id: &'static str,
    pub(crate) name: &'static str,
}

/// A figure of the table. Reports have it under its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Column {
    PerSecond,
    Cpu,
    DeliverP50,
    DeliverP99,
    Resident,
    Idle,
    Connections,
}

impl Column {
    pub(crate) const ALL: [Self; 7] =
        [Self::PerSecond, Self::Cpu, Self::DeliverP50, Self::DeliverP99, Self::Resident, Self::Idle, Self::Connections];

    pub(crate) fn key(self) -> &'static str {
        match self {
            Self::PerSecond => "per_second",
            Self::Cpu => "cpu_s_per_100k",
            Self::DeliverP50 => "deliver_p50_ms",
            Self::DeliverP99 => "deliver_p99_ms",
            Self::Resident => "resident_mb",
            Self::Idle => "idle_kb",
            Self::Connections => "connections_per_second",
        }
    }
}

/// The columns of the printed table. Two percentiles share one.
const SHOWN: [(&str, &[Column]); 6] = [
    ("messages/s", &[Column::PerSecond]),
    ("server CPU, s/100k", &[Column::Cpu]),
    ("delivered at 1,000/s, p50 / p99 ms", &[Column::DeliverP50, Column::DeliverP99]),
    ("memory of a server, MB", &[Column::Resident]),
    ("memory of an idle connection, kB", &[Column::Idle]),
    ("connections/s", &[Column::Connections]),
];

/// The value of a figure in each round.
pub(crate) type Rounds = BTreeMap<usize, f64>;

#[derive(Debug, Default)]
struct Found {
    name: &'static str,
    fsync: Option<String>,
    figures: BTreeMap<Column, Rounds>,
}

#[derive(Debug, Default)]
pub(crate) struct Results {
    rows: Vec<(&'static str, Found)>,
    runs: Vec<Value>,
    versions: Map<String, Value>,
    notes: Vec<String>,
    failures: Vec<String>,
}

impl Results {
    /// Prints a report, and adds its figures to the table.
    pub(crate) fn add(&mut self, plan: &Plan, row: Row, report: &Report) {
        rove_benches::say(format_args!("round {}, {}:", plan.round, row.name));
        print!("{report}");
        println!();
        let found = self.row(row);
        for column in Column::ALL {
            if let Some(value) = report.value(column.key()) {
                found.figures.entry(column).or_default().insert(plan.round, value);
            }
        }
        let mut run = report.to_json();
        run["row"] = json!(row.id);
        run["round"] = json!(plan.round);
        self.runs.push(run);
    }

    /// Sets whether the system syncs before it acknowledges. `None` if this is unknown.
    pub(crate) fn fsync(&mut self, row: Row, words: Option<String>) {
        self.row(row).fsync = Some(words.unwrap_or_else(|| "unknown: strace is not installed".to_owned()));
    }

    pub(crate) fn version(&mut self, of: &str, version: &str) {
        self.versions.insert(of.to_owned(), json!(version));
    }

    /// Adds a line below the table.
    pub(crate) fn note(&mut self, words: &str) {
        if !self.notes.iter().any(|note| note == words) {
            self.notes.push(words.to_owned());
        }
    }

    /// Adds a system that could not be measured in a round.
    pub(crate) fn failed(&mut self, words: String) {
        rove_benches::say(format_args!("FAILED {words}"));
        self.failures.push(words);
    }

    pub(crate) fn has_failures(&self) -> bool {
        !self.failures.is_empty()
    }

    pub(crate) fn figure(&self, row: &str, column: Column) -> Option<&Rounds> {
        self.rows.iter().find(|(id, _)| *id == row)?.1.figures.get(&column)
    }

    fn row(&mut self, row: Row) -> &mut Found {
        let place = self.rows.iter().position(|(id, _)| *id == row.id).unwrap_or_else(|| {
            self.rows.push((row.id, Found { name: row.name, ..Found::default() }));
            self.rows.len() - 1
        });
        &mut self.rows[place].1
    }

    /// Returns the table, and Rove's ratios, as Markdown.
    pub(crate) fn to_markdown(&self, machine: &Machine, how: &str) -> String {
        let mut text = String::new();
        // Writing to a `String` does not fail.
        let _ = self.write_markdown(&mut text, machine, how);
        text
    }

    fn write_markdown(&self, text: &mut String, machine: &Machine, how: &str) -> fmt::Result {
        writeln!(text, "# Side by side\n\n{how}\n\n{machine}\n")?;
        let heads: Vec<_> = SHOWN.iter().map(|(head, _)| *head).collect();
        writeln!(text, "| | syncs before it acknowledges | {} |", heads.join(" | "))?;
        writeln!(text, "|---|---{}|", "|---".repeat(heads.len()))?;
        for (_, found) in &self.rows {
            let cells: Vec<_> = SHOWN.iter().map(|(_, columns)| found.cell(columns)).collect();
            let fsync = found.fsync.as_deref().unwrap_or("–");
            writeln!(text, "| {} | {fsync} | {} |", found.name, cells.join(" | "))?;
        }
        writeln!(
            text,
            "\nMedians of the rounds{}.\n",
            if self.rounds() > 1 { ", minimum and maximum in brackets" } else { "" }
        )?;
        text.push_str(&ratios::to_markdown(self));
        for note in &self.notes {
            writeln!(text, "\n{note}")?;
        }
        for failure in &self.failures {
            writeln!(text, "\n**Failed**: {failure}")?;
        }
        let versions: Vec<_> = self.versions.values().filter_map(Value::as_str).collect();
        writeln!(text, "\n{}", versions.join("; "))
    }

    fn rounds(&self) -> usize {
        let rounds = self.rows.iter().flat_map(|(_, found)| found.figures.values()).flat_map(BTreeMap::keys);
        rounds.copied().max().unwrap_or(0)
    }

    /// Returns all results, with every report of every round.
    pub(crate) fn to_json(&self, machine: &Machine, how: &str) -> Value {
        let rows: Vec<_> = self.rows.iter().map(|(id, found)| found.to_json(id)).collect();
        json!({
            "how": how, "machine": machine.to_json(), "versions": self.versions, "rows": rows,
            "ratios": ratios::to_json(self), "notes": self.notes, "failures": self.failures, "runs": self.runs,
        })
    }
}

impl Found {
    /// Formats figures as `1.2 / 3.4 (1.1-1.3 / 3.0-3.9)`.
    fn cell(&self, columns: &[Column]) -> String {
        let figures: Option<Vec<_>> = columns.iter().map(|column| self.figures.get(column)).collect();
        let Some(figures) = figures else { return "–".to_owned() };
        let medians: Vec<_> = figures.iter().map(|rounds| digits(median(rounds.values().copied()))).collect();
        let ranges: Vec<_> = figures.iter().map(|rounds| range(rounds)).collect();
        let several = figures.iter().all(|rounds| rounds.len() > 1);
        let ranges = if several { format!(" ({})", ranges.join(" / ")) } else { String::new() };
        format!("{}{ranges}", medians.join(" / "))
    }

    fn to_json(&self, id: &str) -> Value {
        let figures = self.figures.iter().map(|(column, rounds)| {
            let all: Vec<_> = rounds.values().map(|value| rounded(*value)).collect();
            let median = rounded(median(rounds.values().copied()));
            (column.key().to_owned(), json!({ "median": median, "rounds": all }))
        });
        let figures = figures.collect::<Map<_, _>>();
        json!({ "row": id, "name": self.name, "syncs": self.fsync, "figures": figures })
    }
}

pub(crate) fn range(rounds: &Rounds) -> String {
    let least = rounds.values().copied().fold(f64::INFINITY, f64::min);
    let most = rounds.values().copied().fold(f64::NEG_INFINITY, f64::max);
    format!("{}-{}", digits(least), digits(most))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use super::*;

    const ROW: Row = Row { id: "jetstream", name: "a peer" };

    fn results() -> Results {
        let mut results = Results::default();
        for (round, rate) in [(1, 100.0), (2, 300.0), (3, 200.0)] {
            let plan =
                Plan { seconds: Duration::ZERO, warm_up: Duration::ZERO, dir: "/".into(), round, only_aims: false };
            results.add(&plan, ROW, &Report::new("throughput", "").number("a", "per_second", rate));
        }
        results
    }

    #[test]
    fn a_cell_has_the_median_and_the_range() {
        let mut results = results();
        let found = results.row(ROW);
        assert_eq!(found.cell(&[Column::PerSecond]), "200 (100-300)");
        assert_eq!(found.cell(&[Column::Idle]), "–");
    }

    #[test]
    fn the_table_names_failures_and_the_json_has_every_run() {
        let mut results = results();
        results.failed("etcd: gone".to_owned());
        let machine = Machine::read(Path::new("/"));
        let text = results.to_markdown(&machine, "how");
        assert!(text.contains("| a peer | – | 200 (100-300) |") && text.contains("**Failed**: etcd: gone"), "{text}");
        let json = results.to_json(&machine, "how");
        assert_eq!(json["runs"].as_array().map(Vec::len), Some(3));
        assert_eq!(json["rows"][0]["figures"]["per_second"]["rounds"], json!([100.0, 300.0, 200.0]));
    }
}
