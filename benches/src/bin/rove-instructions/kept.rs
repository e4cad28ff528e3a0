//! Counts of instructions in a file, and how new counts compare with them.

use std::collections::BTreeMap;
use std::fmt;

use rove_benches::digits;
use serde_json::{Value, json};

/// 5 %. An unrelated change can move a count by a few percent, for example if another function is
/// inlined or a field moves. More than 5 % means more work for each message. With a lower limit
/// every second change would have to update the file.
const TOLERANCE: f64 = 1.05;

const ABOUT: &str = "Instructions per message, counted by callgrind in a release build. \
                     `make bench WHAT=instructions` fails if a count is more than 5 % above this file, \
                     unless the compiler is another one. With BENCH_KEEP=1 it writes the file. \
                     benches/src/bin/rove-instructions/ explains what is counted, and the 5 %.";

/// Instructions per message of each piece of work.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Counts {
    /// The compiler's version, and the architecture of the processor.
    pub(crate) compiler: String,
    pieces: BTreeMap<String, f64>,
}

/// How a count compares with the one in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Same,
    More,
    /// Below the tolerance. Without an update of the file, a later increase would not be noticed.
    Less,
    /// The count is missing on one side.
    Unknown,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Line {
    name: String,
    pub(crate) verdict: Verdict,
    before: Option<f64>,
    now: Option<f64>,
}

impl Counts {
    /// Returns an empty set, for the compiler of this program.
    pub(crate) fn for_this_compiler() -> Self {
        let compiler = format!("rustc {}, {}", env!("ROVE_BENCHES_RUSTC"), std::env::consts::ARCH);
        Self { compiler, pieces: BTreeMap::new() }
    }

    pub(crate) fn set(&mut self, name: &str, instructions: f64) {
        // Fractions are noise.
        self.pieces.insert(name.to_owned(), instructions.round());
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let json: Value = serde_json::from_str(text).ok()?;
        let pieces = json["instructions"].as_object()?.iter();
        Some(Self {
            compiler: json["compiler"].as_str()?.to_owned(),
            pieces: pieces.map(|(name, count)| Some((name.clone(), count.as_f64()?))).collect::<Option<_>>()?,
        })
    }

    pub(crate) fn to_text(&self) -> String {
        let json = json!({ "about": ABOUT, "compiler": self.compiler, "instructions": self.pieces });
        format!("{json:#}\n")
    }

    /// Compares newer counts with these, by name.
    pub(crate) fn compare(&self, others: &Self) -> Vec<Line> {
        let mut names: Vec<&String> = self.pieces.keys().chain(others.pieces.keys()).collect();
        names.sort();
        names.dedup();
        let line = |name: &String| {
            let (before, now) = (self.pieces.get(name).copied(), others.pieces.get(name).copied());
            Line { name: name.clone(), verdict: verdict(before, now), before, now }
        };
        names.into_iter().map(line).collect()
    }
}

fn verdict(before: Option<f64>, now: Option<f64>) -> Verdict {
    match (before, now) {
        (Some(before), Some(now)) if now > before * TOLERANCE => Verdict::More,
        (Some(before), Some(now)) if now < before / TOLERANCE => Verdict::Less,
        (Some(_), Some(_)) => Verdict::Same,
        _ => Verdict::Unknown,
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = match self.verdict {
            Verdict::Same => "ok",
            Verdict::More => "MORE",
            Verdict::Less => "less: update the file",
            Verdict::Unknown => "missing on one side",
        };
        let count = |count: Option<f64>| count.map_or_else(|| "-".to_owned(), digits);
        let name = &self.name;
        write!(
            f,
            "{name:16} {:>7} instructions per message, in the file {:>7}: {words}",
            count(self.now),
            count(self.before)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(apply: f64) -> Counts {
        let mut counts = Counts::for_this_compiler();
        counts.set("apply", apply);
        counts
    }

    fn judged(before: f64, now: f64) -> Verdict {
        counts(before).compare(&counts(now))[0].verdict
    }

    #[test]
    fn changes_above_five_percent_are_reported() {
        assert_eq!(judged(1_000.0, 1_000.0), Verdict::Same);
        assert_eq!(judged(1_000.0, 1_049.0), Verdict::Same);
        assert_eq!(judged(1_000.0, 1_051.0), Verdict::More);
        assert_eq!(judged(1_000.0, 940.0), Verdict::Less);
        assert!(counts(1_000.0).compare(&counts(2_000.0))[0].to_string().ends_with("in the file    1000: MORE"));
    }

    #[test]
    fn a_count_on_one_side_only_is_no_failure() {
        let mut now = counts(1_000.0);
        now.set("new", 5.0);
        let lines = counts(1_000.0).compare(&now);
        assert_eq!(lines.iter().map(|line| line.verdict).collect::<Vec<_>>(), [Verdict::Same, Verdict::Unknown]);
        assert!(lines[1].to_string().contains("missing on one side"));
    }

    #[test]
    fn counts_round_trip_and_other_files_are_rejected() {
        let written = counts(123.4);
        assert_eq!(Counts::parse(&written.to_text()), Some(written));
        for text in ["", "{}", r#"{"compiler": "rustc", "instructions": {"apply": "many"}}"#] {
            assert_eq!(Counts::parse(text), None, "{text}");
        }
    }

    #[test]
    fn the_file_of_the_repository_has_every_piece() {
        let kept = Counts::parse(include_str!("../../../instructions.json")).unwrap();
        for (name, _) in crate::pieces::names() {
            assert!(kept.pieces.contains_key(name), "{name}");
        }
    }
}
