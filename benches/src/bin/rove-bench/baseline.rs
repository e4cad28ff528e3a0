//! The baseline of `rove-bench quick`: ratios in a file, and how much worse a new result may be.
//!
//! Ratios to the floor still have noise. The floor and Rove use the cores, the caches and the disk
//! in different proportions, so other processes do not slow both alike. Two runs on a machine on
//! which other processes used half of the CPU differed by these factors:
//!
//! - rates: 1.3
//! - CPU time: 1.15
//! - the median of a delivery: 3, and its 99th percentile: 1.5. A delivery is short, and waits for
//!   a free core.
//!
//! The tolerances are wider than that, because a check with false alarms is soon switched off. So
//! the check finds mistakes that double the cost, such as an additional lock or sync. A change of a
//! few percent needs measurements on a quiet machine.

use std::collections::BTreeMap;
use std::path::Path;

use rove_benches::digits;
use rove_benches::load::LoadError;
use rove_benches::load::error::io;
use serde_json::{Map, Value, json};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Ratio {
    pub(crate) name: &'static str,
    pub(crate) words: &'static str,
    /// Whether a higher value is better.
    more: bool,
    /// The factor by which it may be worse, unless the file has another one.
    tolerance: f64,
}

/// A busy machine changes CPU time least, then rates. It changes times most: they depend on when
/// other processes use the cores, which differs between the floor and Rove.
pub(crate) const RATIOS: &[Ratio] = &[
    Ratio { name: "posts_per_echo", words: "posts/s : echoes/s", more: true, tolerance: 1.8 },
    Ratio { name: "deliveries_per_echo", words: "deliveries/s : echoes/s", more: true, tolerance: 1.8 },
    Ratio { name: "post_cpu_per_echo_cpu", words: "CPU of a post : echo", more: false, tolerance: 1.6 },
    Ratio { name: "delivery_cpu_per_echo_cpu", words: "CPU of a delivery : echo", more: false, tolerance: 1.6 },
    Ratio { name: "p50_per_floor_p50", words: "p50 of a delivery : echo and sync", more: false, tolerance: 4.0 },
    Ratio { name: "p99_per_floor_p99", words: "p99 of a delivery : echo and sync", more: false, tolerance: 4.0 },
    Ratio { name: "message_cpu_per_echo_cpu", words: "CPU of a message in a pair : echo", more: false, tolerance: 2.0 },
    Ratio { name: "list_cpu_per_echo_cpu", words: "CPU of a post in a list : echo", more: false, tolerance: 2.0 },
    Ratio { name: "cold_cpu_per_echo_cpu", words: "CPU of a cold post : echo", more: false, tolerance: 1.8 },
    Ratio { name: "connect_cpu_many_per_few", words: "CPU of connecting, many : few", more: false, tolerance: 2.0 },
    Ratio { name: "connect_bytes_many_per_few", words: "bytes of connecting, many : few", more: false, tolerance: 1.5 },
    Ratio { name: "idle_kb", words: "kB of an idle session", more: false, tolerance: 1.25 },
];

/// The names of the ratios that are worse than tolerated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Verdict(pub(crate) Vec<&'static str>);

/// Ratios, and the tolerances that a file has for them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Baseline {
    ratios: BTreeMap<String, f64>,
    tolerances: BTreeMap<String, f64>,
}

impl Baseline {
    pub(crate) fn read(path: &Path) -> Result<Self, LoadError> {
        let text = std::fs::read_to_string(path).map_err(io("reading the baseline"))?;
        let json: Value = serde_json::from_str(&text)
            .map_err(|error| std::io::Error::other(format!("{}: {error}", path.display())))
            .map_err(io("reading the baseline"))?;
        let mut this = Self::default();
        for ratio in RATIOS {
            let entry = &json["ratios"][ratio.name];
            if let Some(value) = entry["ratio"].as_f64() {
                this.set(ratio.name, value);
            }
            if let Some(tolerance) = entry["tolerance"].as_f64() {
                this.tolerances.insert(ratio.name.to_owned(), tolerance);
            }
        }
        Ok(this)
    }

    /// Writes these ratios to a file. The tolerances are those of `kept`, or the defaults.
    pub(crate) fn write(&self, path: &Path, kept: Option<&Self>) -> Result<(), LoadError> {
        let entry = |ratio: &Ratio| {
            let value = self.get(ratio.name).map(|value| (value * 10_000.0).round() / 10_000.0);
            let better = if ratio.more { "more" } else { "less" };
            json!({ "ratio": value, "better": better, "tolerance": kept.unwrap_or(self).tolerance(ratio) })
        };
        let ratios: Map<_, _> = RATIOS.iter().map(|ratio| (ratio.name.to_owned(), entry(ratio))).collect();
        let about = "Ratios of Rove to a bare QUIC echo in the same run; for times, to an echo and a synced write. \
                     Connecting is compared with 10 conversations, and `idle_kb` is no ratio. \
                     `rove-bench quick` fails if a ratio is worse by more than the factor `tolerance`. \
                     `rove-bench quick --keep` writes this file. \
                     benches/src/bin/rove-bench/baseline.rs explains the tolerances.";
        let json = json!({ "about": about, "ratios": ratios });
        std::fs::write(path, format!("{json:#}\n")).map_err(io("writing the baseline"))
    }

    pub(crate) fn set(&mut self, name: &str, value: f64) {
        self.ratios.insert(name.to_owned(), value);
    }

    pub(crate) fn get(&self, name: &str) -> Option<f64> {
        self.ratios.get(name).copied()
    }

    fn tolerance(&self, ratio: &Ratio) -> f64 {
        self.tolerances.get(ratio.name).copied().unwrap_or(ratio.tolerance)
    }

    /// Returns the factor by which `value` is worse than the baseline. Below 1 it is better.
    fn worse_by(&self, ratio: &Ratio, value: f64) -> Option<f64> {
        let kept = self.get(ratio.name)?;
        Some(if ratio.more { kept / value } else { value / kept })
    }

    /// Returns the ratios in `measured` that are worse than tolerated. A ratio that one side does
    /// not have is skipped, and one that is not a number counts as worse.
    pub(crate) fn judge(&self, measured: &Self) -> Verdict {
        let worse = |ratio: &&Ratio| {
            let by = measured.get(ratio.name).and_then(|value| self.worse_by(ratio, value));
            by.is_some_and(|by| by.is_nan() || by > self.tolerance(ratio))
        };
        Verdict(RATIOS.iter().filter(worse).map(|ratio| ratio.name).collect())
    }

    /// Describes how a measured value compares with the baseline.
    pub(crate) fn line(&self, ratio: &Ratio, value: f64) -> String {
        let (Some(kept), Some(by)) = (self.get(ratio.name), self.worse_by(ratio, value)) else {
            return format!("{}: {}, not in the baseline", ratio.words, digits(value));
        };
        let allowed = self.tolerance(ratio);
        let verdict = if by > allowed { "WORSE" } else { "ok" };
        format!(
            "{verdict}: {} {}, baseline {}: {} times as bad, the limit is {}",
            ratio.words,
            digits(value),
            digits(kept),
            digits(by),
            digits(allowed)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn baseline(value: f64) -> Baseline {
        let mut baseline = Baseline::default();
        for ratio in RATIOS {
            baseline.set(ratio.name, value);
        }
        baseline
    }

    #[test]
    fn only_ratios_beyond_their_tolerance_are_named() {
        let kept = baseline(1.0);
        assert_eq!(kept.judge(&baseline(1.0)), Verdict::default());
        let mut measured = baseline(1.0);
        measured.set("posts_per_echo", 0.4);
        measured.set("deliveries_per_echo", 40.0);
        measured.set("post_cpu_per_echo_cpu", 1.7);
        measured.set("p99_per_floor_p99", 0.1);
        assert_eq!(kept.judge(&measured), Verdict(vec!["posts_per_echo", "post_cpu_per_echo_cpu"]));
        assert!(kept.line(&RATIOS[0], 0.4).starts_with("WORSE"));
        assert!(kept.line(&RATIOS[1], 40.0).starts_with("ok"));
    }

    #[test]
    fn a_ratio_that_is_not_a_number_is_worse() {
        let mut measured = baseline(1.0);
        measured.set("posts_per_echo", f64::NAN);
        assert_eq!(baseline(1.0).judge(&measured), Verdict(vec!["posts_per_echo"]));
    }

    #[test]
    fn an_updated_file_keeps_its_tolerances() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("baseline.json");
        assert!(Baseline::read(&path).is_err());
        baseline(0.5).write(&path, None).unwrap();
        let text = std::fs::read_to_string(&path).unwrap().replace("\"tolerance\": 4.0", "\"tolerance\": 9.0");
        assert!(text.contains("9.0"));
        std::fs::write(&path, text).unwrap();
        let kept = Baseline::read(&path).unwrap();
        assert_eq!(kept.get("p99_per_floor_p99"), Some(0.5));
        baseline(0.25).write(&path, Some(&kept)).unwrap();
        let again = Baseline::read(&path).unwrap();
        assert_eq!((again.get("posts_per_echo"), again.tolerances["p99_per_floor_p99"]), (Some(0.25), 9.0));
    }
}
