//! Runs loads in rounds, for `--against`, `aims` and `quick`.
//!
//! Each load runs in a new process of `rove-bench`, which may be an older one. A ratio is taken
//! within each round, in which both sides had the same conditions, and the median of these counts.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rove_benches::load::LoadError;
use rove_benches::load::error::io;
use rove_benches::{Report, digits, median, rounded, say};
use serde_json::Value;
use tokio::process::{Child, Command};

/// The options that belong to the rounds, and not to the load. Each has a value.
const OWN_OPTIONS: [&str; 6] = ["--against", "--against-bench", "--turns", "--server-binary", "--dir", "--json"];
/// The prefix of the figures of the second side.
pub(crate) const OTHER: &str = "other.";

/// One side of a comparison.
pub(crate) struct Programs {
    pub(crate) bench: PathBuf,
    pub(crate) server: PathBuf,
    pub(crate) dir: PathBuf,
}

/// The value of each figure in each round.
#[derive(Debug, Default)]
pub(crate) struct Figures(BTreeMap<String, BTreeMap<u16, f64>>);

/// A running load. Dropping it ends the load, which then removes its servers and their data.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(pid) = self.0.id() {
            // Fails only if the process has ended.
            let _ = kill(Pid::from_raw(pid.cast_signed()), Signal::SIGTERM);
        }
    }
}

impl Programs {
    /// Runs a load with its arguments. Returns its report.
    pub(crate) async fn run(&self, load: impl IntoIterator<Item: Into<OsString>>) -> Result<Value, LoadError> {
        let json = tempfile::NamedTempFile::new().map_err(io("creating the file for a report"))?;
        let mut command = Command::new(&self.bench);
        command.arg("--server-binary").arg(&self.server).arg("--dir").arg(&self.dir).arg("--json").arg(json.path());
        command.args(load.into_iter().map(Into::<OsString>::into)).stdout(Stdio::null());
        let failed = |why: &dyn std::fmt::Display| LoadError::App(format!("{}: {why}", self.bench.display()));
        let mut running = Running(command.spawn().map_err(|error| failed(&error))?);
        let status = running.0.wait().await.map_err(|error| failed(&error))?;
        if !status.success() {
            return Err(failed(&status));
        }
        serde_json::from_reader(std::io::BufReader::new(json)).map_err(|error| failed(&error))
    }
}

impl Figures {
    /// Adds the numbers of a report. A distribution `x` gives `x_p50_ms` and `x_p99_ms`.
    pub(crate) fn add(&mut self, round: u16, prefix: &str, report: &Value) {
        for (key, value) in report["figures"].as_object().into_iter().flatten() {
            self.set(round, format!("{prefix}{key}"), value);
        }
        for (key, times) in report["distributions"].as_object().into_iter().flatten() {
            for percentile in ["p50_ms", "p99_ms"] {
                self.set(round, format!("{prefix}{key}_{percentile}"), &times[percentile]);
            }
        }
        self.set(round, format!("{prefix}cpu_share_others"), &report["others"]["cpu_share_others"]);
    }

    /// Ignores a value that is not a number.
    pub(crate) fn set(&mut self, round: u16, key: String, value: &Value) {
        if let Some(value) = value.as_f64() {
            self.0.entry(key).or_default().insert(round, value);
        }
    }

    /// Measures a load on each side, and adds its figures behind `prefix`. The side that begins a
    /// round changes, so that a trend of the machine favours neither. `load` gets the side's index.
    pub(crate) async fn measure(
        &mut self,
        sides: &[Programs],
        rounds: u16,
        prefix: &str,
        load: impl Fn(usize) -> Vec<OsString>,
    ) -> Result<(), LoadError> {
        for round in 1..=rounds {
            for turn in 0..sides.len() {
                let side = (turn + usize::from(round)) % sides.len();
                let Programs { bench, server, .. } = &sides[side];
                say(format_args!("round {round} of {rounds}: {} with {}", bench.display(), server.display()));
                let report = sides[side].run(load(side)).await?;
                self.add(round, &format!("{}{prefix}", ["", OTHER][side]), &report);
            }
        }
        Ok(())
    }

    /// Returns the median of a figure, or of the ratio `a / b` of two.
    pub(crate) fn median(&self, term: &str) -> Option<f64> {
        let values = self.rounds(term);
        (!values.is_empty()).then(|| median(values))
    }

    pub(crate) fn medians(&self) -> Value {
        self.0.keys().map(|key| (key.clone(), self.median(key))).collect()
    }

    /// Formats the median of a term, and the single rounds.
    pub(crate) fn describe(&self, term: &str) -> String {
        let rounds: Vec<_> = self.rounds(term).into_iter().map(digits).collect();
        match self.median(term) {
            Some(median) if rounds.len() > 1 => format!("{} ({})", digits(median), rounds.join(", ")),
            median => median.map_or("–".to_owned(), digits),
        }
    }

    /// Returns a table of the figures that begin with `prefix`.
    pub(crate) fn table(&self, prefix: &str) -> String {
        let mut table = "| figure | median (rounds) | of the other side | ratio |\n|---|---|---|---|\n".to_owned();
        for key in self.keys().into_iter().filter(|key| key.starts_with(prefix)) {
            let cells = terms(key).map(|term| self.describe(&term));
            // Writing to a `String` does not fail.
            let _ = writeln!(table, "| {key} | {} |", cells.join(" | "));
        }
        table
    }

    /// Returns the keys of both sides, without the prefix of the second.
    fn keys(&self) -> BTreeSet<&str> {
        self.0.keys().map(|key| key.strip_prefix(OTHER).unwrap_or(key)).collect()
    }

    fn rounds(&self, term: &str) -> Vec<f64> {
        let (above, below) = term.split_once(" / ").map_or((term, None), |(above, below)| (above, Some(below)));
        let divisor = |round| below.map_or(Some(1.0), |below| self.0.get(below)?.get(round).copied());
        let values = self.0.get(above).into_iter().flatten().filter_map(|(round, value)| Some(value / divisor(round)?));
        values.filter(|value| value.is_finite()).collect()
    }
}

/// Returns the terms for a figure of each side, and for their ratio.
fn terms(key: &str) -> [String; 3] {
    [key.to_owned(), format!("{OTHER}{key}"), format!("{key} / {OTHER}{key}")]
}

/// Runs the load of this program's command line on both sides.
pub(crate) async fn compare(sides: &[Programs], rounds: u16) -> Result<Report, LoadError> {
    let mut figures = Figures::default();
    figures.measure(sides, rounds, "", |_| of_the_load(std::env::args_os().skip(1))).await?;
    let names = sides.iter().map(|side| format!("{} with {}", side.bench.display(), side.server.display()));
    let what = names.collect::<Vec<_>>().join(" against ");
    let mut report = Report::new("comparison", what).count("rounds", "rounds", rounds.into());
    for key in figures.keys() {
        for (suffix, term) in ["", "_other", "_ratio"].into_iter().zip(terms(key)) {
            report = report.detail(&format!("{key}{suffix}"), figures.median(&term).map(rounded));
        }
    }
    Ok(report.note(figures.table("")))
}

/// Returns the arguments without [`OWN_OPTIONS`] and their values.
fn of_the_load(mut arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut load = Vec::new();
    while let Some(argument) = arguments.next() {
        let text = argument.to_string_lossy();
        if OWN_OPTIONS.contains(&&*text) {
            arguments.next();
        } else if !text.split_once('=').is_some_and(|(name, _)| OWN_OPTIONS.contains(&name)) {
            load.push(argument);
        }
    }
    load
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_ratio_is_the_median_of_the_ratios_of_the_rounds() {
        let mut figures = Figures::default();
        for (round, ours, theirs) in [(1, 100, 100), (2, 400, 200), (3, 30, 10)] {
            figures.add(round, "", &json!({ "figures": { "rate": ours } }));
            figures.add(round, OTHER, &json!({ "figures": { "rate": theirs } }));
        }
        // The ratio of the medians is 1.
        assert_eq!(figures.describe("rate / other.rate"), "2.00 (1.00, 2.00, 3.00)");
        assert_eq!(figures.median("rate / none"), None);
    }

    #[test]
    fn a_load_gets_no_options_of_the_comparison() {
        let line = "--against old --nodes 3 pairs --turns=2 --rate=5 --json out";
        assert_eq!(of_the_load(line.split(' ').map(OsString::from)), ["--nodes", "3", "pairs", "--rate=5"]);
    }
}
