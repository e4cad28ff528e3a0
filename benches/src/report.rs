//! The report of a measurement: a table and text for people, and JSON for programs.

use std::fmt;
use std::io;
use std::path::Path;

use serde_json::{Map, Value, json};

use crate::histogram::{Histogram, digits, milliseconds};
use crate::machine::{Machine, Others, rounded};

const PERCENTILES: [(&str, f64); 5] = [("p50", 50.0), ("p90", 90.0), ("p99", 99.0), ("p99.9", 99.9), ("p99.99", 99.99)];

/// The results of one measurement, added by chained calls. `Display` prints them for people.
#[derive(Debug, Clone)]
pub struct Report {
    mode: String,
    what: String,
    figures: Vec<Figure>,
    details: Map<String, Value>,
    distributions: Vec<Distribution>,
    notes: Vec<String>,
    config: Map<String, Value>,
    machine: Option<Machine>,
    others: Option<Others>,
}

#[derive(Debug, Clone)]
struct Figure {
    name: String,
    text: String,
}

#[derive(Debug, Clone)]
struct Distribution {
    name: String,
    key: String,
    times: Histogram,
}

impl Report {
    /// Creates an empty report. `mode` is the kind of work, and `what` describes the load in a few
    /// words.
    pub fn new(mode: impl Into<String>, what: impl Into<String>) -> Self {
        Self {
            mode: mode.into(),
            what: what.into(),
            figures: Vec::new(),
            details: Map::new(),
            distributions: Vec::new(),
            notes: Vec::new(),
            config: Map::new(),
            machine: None,
            others: None,
        }
    }

    /// Adds a figure. The table has `name`, with the unit, as its heading and `text` in the row.
    /// The JSON has `value` under `key`.
    #[must_use]
    pub fn figure(self, name: impl Into<String>, text: impl Into<String>, key: &str, value: impl Into<Value>) -> Self {
        let mut this = self.detail(key, value);
        this.figures.push(Figure { name: name.into(), text: text.into() });
        this
    }

    #[must_use]
    pub fn number(self, name: impl Into<String>, key: &str, value: f64) -> Self {
        self.figure(name, digits(value), key, rounded(value))
    }

    #[must_use]
    pub fn count(self, name: impl Into<String>, key: &str, count: u64) -> Self {
        self.figure(name, count.to_string(), key, count)
    }

    /// Adds a value to the JSON only.
    #[must_use]
    pub fn detail(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.details.insert(key.to_owned(), value.into());
        self
    }

    /// Adds a distribution of times. The table shows `p50 / p99`, and the text and the JSON more
    /// percentiles.
    #[must_use]
    pub fn times(mut self, name: impl Into<String>, key: &str, times: &Histogram) -> Self {
        let name = name.into();
        self.figures.push(Figure { name: format!("{name} p50 / p99"), text: times.p50_p99() });
        self.distributions.push(Distribution { name, key: key.to_owned(), times: times.clone() });
        self
    }

    /// Adds a line of text below the figures.
    #[must_use]
    pub fn note(mut self, words: impl Into<String>) -> Self {
        self.notes.push(words.into());
        self
    }

    #[must_use]
    pub fn config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.config.insert(key.to_owned(), value.into());
        self
    }

    #[must_use]
    pub fn machine(mut self, machine: Machine) -> Self {
        self.machine = Some(machine);
        self
    }

    #[must_use]
    pub fn others(mut self, others: Others) -> Self {
        self.others = Some(others);
        self
    }

    /// Returns a value of the JSON, if it is a number.
    pub fn value(&self, key: &str) -> Option<f64> {
        self.details.get(key)?.as_f64()
    }

    pub fn distribution(&self, key: &str) -> Option<&Histogram> {
        self.distributions.iter().find(|distribution| distribution.key == key).map(|distribution| &distribution.times)
    }

    pub fn to_json(&self) -> Value {
        let distributions: Map<_, _> =
            self.distributions.iter().map(|each| (each.key.clone(), each.to_json())).collect();
        json!({
            "mode": self.mode,
            "what": self.what,
            "figures": self.details,
            "distributions": distributions,
            "notes": self.notes,
            "configuration": self.config,
            "versions": self.machine.as_ref().map(Machine::versions),
            "machine": self.machine.as_ref().map(Machine::to_json),
            "others": self.others.as_ref().map(Others::to_json),
        })
    }

    /// Writes the JSON to a file, if there is one, and then prints the report.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn emit(&self, json: Option<&Path>) -> io::Result<()> {
        // The file comes first, because stdout may be a closed pipe.
        if let Some(path) = json {
            let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
            std::fs::write(path, format!("{:#}\n", self.to_json())).map_err(named)?;
        }
        print!("{self}");
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cells = |text: fn(&Figure) -> &str| self.figures.iter().map(text).collect::<Vec<_>>().join(" | ");
        writeln!(f, "| {} | {} |", self.mode, cells(|figure| &figure.name))?;
        writeln!(f, "|---{}|", "|---".repeat(self.figures.len()))?;
        writeln!(f, "| {} | {} |", self.what, cells(|figure| &figure.text))?;
        writeln!(f)?;
        self.distributions.iter().try_for_each(|each| writeln!(f, "{each}"))?;
        self.notes.iter().try_for_each(|note| writeln!(f, "{note}"))?;
        if let Some(machine) = &self.machine {
            writeln!(f, "{machine}")?;
        }
        if let Some(others) = &self.others {
            writeln!(f, "{others}")?;
        }
        let pairs = |map: &Map<String, Value>| {
            map.iter()
                .filter(|(_, value)| !value.is_null())
                .map(|(key, value)| format!("{key} {}", plain(value)))
                .collect::<Vec<_>>()
                .join(", ")
        };
        if let Some(Value::Object(versions)) = self.machine.as_ref().map(Machine::versions) {
            writeln!(f, "{}", pairs(&versions))?;
        }
        if self.config.is_empty() { Ok(()) } else { writeln!(f, "{}", pairs(&self.config)) }
    }
}

/// Formats a value without the quotes that JSON has around strings.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Distribution {
    fn to_json(&self) -> Value {
        let mut json = Map::new();
        json.insert("count".to_owned(), json!(self.times.count()));
        for (name, percent) in PERCENTILES {
            json.insert(format!("{name}_ms"), json!(rounded(self.times.percentile_ms(percent))));
        }
        json.insert("mean_ms".to_owned(), json!(rounded(milliseconds(self.times.mean()))));
        json.insert("max_ms".to_owned(), json!(rounded(milliseconds(self.times.max()))));
        Value::Object(json)
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.name)?;
        for (name, percent) in PERCENTILES {
            write!(f, " {name} {},", digits(self.times.percentile_ms(percent)))?;
        }
        write!(f, " longest {} ms, count {}", digits(milliseconds(self.times.max())), self.times.count())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn report() -> Report {
        let mut times = Histogram::new();
        times.extend((1..=100).map(Duration::from_millis));
        Report::new("posts", "one node, 2 sessions")
            .figure("acknowledged/s", "1234", "posts_per_second", 1_234.5)
            .number("server CPU, s/100k", "cpu_s_per_100k", 1.5)
            .times("post → acknowledged", "acknowledged", &times)
            .detail("posts", 99)
            .note("a note")
            .config("window", 64)
            .config("mode", "closed")
            .machine(Machine::read(&std::env::temp_dir()))
            .others(Others { load_before: 0.5, ..Others::default() })
    }

    #[test]
    fn the_text_has_a_row_of_a_table_and_the_machine() {
        let text = report().to_string();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "| posts | acknowledged/s | server CPU, s/100k | post → acknowledged p50 / p99 |");
        assert_eq!(lines[1], "|---|---|---|---|");
        assert!(lines[2].starts_with("| one node, 2 sessions | 1234 | 1.50 | 50."), "{}", lines[2]);
        for words in
            ["p99.9 ", "longest ", "a note", "load average 0.5", "rove 0.", "rustc ", "window 64", "mode closed"]
        {
            assert!(text.contains(words), "{words}: {text}");
        }
    }

    #[test]
    fn the_json_has_every_value_and_the_machine() {
        let json = report().to_json();
        assert_eq!(json["figures"]["posts_per_second"], 1_234.5);
        assert_eq!(json["figures"]["posts"], 99);
        assert_eq!(json["distributions"]["acknowledged"]["count"], 100);
        assert!(json["configuration"]["window"] == 64 && json["versions"]["rove"].is_string());
        assert!(json["machine"]["cores"].is_u64() && json["others"]["load_average_before"].is_f64());
        assert_eq!(report().value("cpu_s_per_100k"), Some(1.5));
        assert_eq!(report().distribution("acknowledged").map(Histogram::count), Some(100));
    }

    #[test]
    fn an_error_names_the_file_of_the_json() {
        let dir = tempfile::tempdir().unwrap();
        let error = report().emit(Some(&dir.path().join("none/b.json"))).unwrap_err();
        assert!(error.to_string().contains("none/b.json"));
    }
}
