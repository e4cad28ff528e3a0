//! Runs one load on two server programs in turns, and compares the medians of their figures.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use rove_benches::load::LoadError;
use rove_benches::{Report, digits, rounded, say};
use serde_json::Value;

use crate::run::{Setup, median};

/// The values of each figure, one for each round.
#[derive(Debug, Default)]
pub(crate) struct Figures(BTreeMap<String, Vec<f64>>);

impl Figures {
    /// Adds the numbers of a report. A distribution `x` gives `x_p50_ms` and `x_p99_ms`.
    fn add(&mut self, report: &Report) {
        let json = report.to_json();
        let mut add = |key: String, value: &Value| {
            if let Some(value) = value.as_f64() {
                self.0.entry(key).or_default().push(value);
            }
        };
        for (key, value) in json["figures"].as_object().into_iter().flatten() {
            add(key.clone(), value);
        }
        for (key, times) in json["distributions"].as_object().into_iter().flatten() {
            for percentile in ["p50_ms", "p99_ms"] {
                add(format!("{key}_{percentile}"), &times[percentile]);
            }
        }
    }

    /// Returns the numbers of one report as a JSON object.
    pub(crate) fn of(report: &Report) -> Value {
        let mut figures = Self::default();
        figures.add(report);
        figures.0.into_iter().map(|(key, values)| (key, median(values))).collect()
    }

    pub(crate) fn median(&self, key: &str) -> Option<f64> {
        self.0.get(key).cloned().map(median)
    }

    fn describe(&self, key: &str) -> String {
        let rounds: Vec<_> = self.0.get(key).into_iter().flatten().map(|value| digits(*value)).collect();
        match self.median(key) {
            Some(median) if rounds.len() > 1 => format!("{} ({})", digits(median), rounds.join(", ")),
            _ => rounds.concat(),
        }
    }
}

/// Measures the program of `setup` and `other`, and returns their figures in this order. The
/// program that begins a round changes, so that a trend of the machine favours neither.
pub(crate) async fn in_turns(
    setup: &Setup,
    other: &Path,
    rounds: u16,
    load: impl AsyncFn(&Setup) -> Result<Report, LoadError>,
) -> Result<[Figures; 2], LoadError> {
    let setups = [setup.clone(), Setup { binary: other.to_owned(), ..setup.clone() }];
    let mut figures = [Figures::default(), Figures::default()];
    for round in 1..=rounds {
        for side in if round.is_multiple_of(2) { [0, 1] } else { [1, 0] } {
            say(format_args!("round {round} of {rounds}: {}", setups[side].binary.display()));
            let report = load(&setups[side]).await?;
            say(report.to_string().lines().nth(2).unwrap_or_default());
            figures[side].add(&report);
        }
    }
    Ok(figures)
}

pub(crate) fn report(setup: &Setup, other: &Path, rounds: u16, [ours, theirs]: &[Figures; 2]) -> Report {
    let what = format!("{} against {}", setup.binary.display(), other.display());
    let mut report = Report::new("comparison", what).figure("rounds", rounds.to_string(), "rounds", rounds);
    let mut table = "| figure | median (rounds) | of the other program | ratio |\n|---|---|---|---|\n".to_owned();
    for key in ours.0.keys() {
        let ratio = ours.median(key).zip(theirs.median(key)).map(|(ours, theirs)| ours / theirs);
        let ratio = ratio.filter(|ratio| ratio.is_finite());
        let text = ratio.map_or("–".to_owned(), digits);
        // Writing to a `String` does not fail.
        let _ = writeln!(table, "| {key} | {} | {} | {text} |", ours.describe(key), theirs.describe(key));
        report = report
            .detail(key, ours.median(key))
            .detail(&format!("{key}_other"), theirs.median(key))
            .detail(&format!("{key}_ratio"), ratio.map(rounded));
    }
    report.note(table)
}
