//! The counts in a file, and how new counts compare with them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::{Value, json};

/// 5 %. An unrelated change can move a count by a few percent, for example if another function is
/// inlined or a field moves. More than 5 % means more work for each message. With a lower limit
/// every second change would have to update the file.
const TOLERANCE: f64 = 1.05;

const ABOUT: &str = "The costs of a message, counted with valgrind in a release build. \
                     `make bench WHAT=instructions` fails if a count is more than 5 % above this file, \
                     unless the compiler is another one. With BENCH_KEEP=1 it writes the file. \
                     benches/src/bin/rove-instructions/ explains what is counted, and the 5 %.";

/// The counts per message of each piece of work.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Counts {
    /// The compiler's version, and the architecture of the processor.
    pub(crate) compiler: String,
    pieces: BTreeMap<String, BTreeMap<String, f64>>,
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
    pub(crate) piece: String,
    count: String,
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

    pub(crate) fn set(&mut self, piece: &str, count: &str, value: f64) {
        // Further digits are noise.
        let value = if value < 100.0 { (value * 100.0).round() / 100.0 } else { value.round() };
        self.pieces.entry(piece.to_owned()).or_default().insert(count.to_owned(), value);
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut json: Value = serde_json::from_str(text).ok()?;
        let pieces = serde_json::from_value(json.get_mut("pieces")?.take()).ok()?;
        Some(Self { compiler: json["compiler"].as_str()?.to_owned(), pieces })
    }

    pub(crate) fn to_text(&self) -> String {
        let json = json!({ "about": ABOUT, "compiler": self.compiler, "pieces": self.pieces });
        format!("{json:#}\n")
    }

    fn get(&self, piece: &str, count: &str) -> Option<f64> {
        self.pieces.get(piece)?.get(count).copied()
    }

    /// Compares newer counts with these, by name.
    pub(crate) fn compare(&self, others: &Self) -> Vec<Line> {
        let both = self.pieces.iter().chain(&others.pieces);
        let names: BTreeSet<_> = both.flat_map(|(piece, all)| all.keys().map(move |count| (piece, count))).collect();
        let line = |(piece, count): (&String, &String)| {
            let before = self.get(piece, count);
            let now = others.get(piece, count);
            Line { piece: piece.clone(), count: count.clone(), verdict: verdict(before, now), before, now }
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
        let Self { piece, count, before, now, .. } = self;
        let [now, before] = [now, before].map(|value| value.map_or_else(|| "-".to_owned(), |value| value.to_string()));
        write!(f, "{piece:17} {count:12} {now:>7} per message, in the file {before:>7}: {words}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(apply: f64) -> Counts {
        let mut counts = Counts::for_this_compiler();
        counts.set("apply", "instructions", apply);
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
        assert_eq!(judged(0.0, 0.004), Verdict::Same);
        assert_eq!(judged(0.0, 0.02), Verdict::More);
        assert!(counts(1_000.0).compare(&counts(2_000.0))[0].to_string().ends_with("in the file    1000: MORE"));
    }

    #[test]
    fn a_count_on_one_side_only_is_no_failure() {
        let mut now = counts(1_000.0);
        now.set("apply", "keys_read", 5.0);
        let lines = counts(1_000.0).compare(&now);
        assert_eq!(lines.iter().map(|line| line.verdict).collect::<Vec<_>>(), [Verdict::Same, Verdict::Unknown]);
        assert!(lines[1].to_string().contains("missing on one side"));
    }

    #[test]
    fn counts_round_trip_and_other_files_are_rejected() {
        let written = counts(123.4);
        assert_eq!(Counts::parse(&written.to_text()), Some(written));
        for text in ["", "{}", r#"{"compiler": "rustc", "pieces": {"apply": {"instructions": "many"}}}"#] {
            assert_eq!(Counts::parse(text), None, "{text}");
        }
    }

    #[test]
    fn the_file_of_the_repository_has_every_piece() {
        let kept = Counts::parse(include_str!("../../../instructions.json")).unwrap();
        for (piece, _) in crate::pieces::PIECES {
            assert!(crate::valgrind::TOOLS.iter().all(|tool| kept.get(piece, tool.count).is_some()), "{piece}");
        }
    }
}
