//! Checks a journal against all invariants.

use crate::invariants::{self, Invariant};
use crate::journal::{Journal, Record};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: &'static str,
    /// When it was detected, in microseconds since the start of the journal.
    pub at_us: u64,
    pub what: String,
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seconds = self.at_us / 1_000_000;
        let micros = self.at_us % 1_000_000;
        write!(f, "{} at {seconds}.{micros:06} s: {}", self.invariant, self.what)
    }
}

/// Passes records to all invariants. Each of them reports at most one violation.
pub struct Checker {
    watching: Vec<Box<dyn Invariant>>,
    violations: Vec<Violation>,
    at_us: u64,
}

impl Default for Checker {
    fn default() -> Self {
        Self { watching: invariants::all(), violations: Vec::new(), at_us: 0 }
    }
}

impl Checker {
    pub fn observe(&mut self, at_us: u64, record: &Record) {
        self.at_us = at_us;
        self.each(|invariant| invariant.observe(at_us, record));
    }

    /// Ends the journal and returns all violations.
    pub fn finish(mut self) -> Vec<Violation> {
        self.each(|invariant| invariant.finish());
        self.violations
    }

    pub fn first(&self) -> Option<&Violation> {
        self.violations.first()
    }

    pub fn has_failed(&self) -> bool {
        !self.violations.is_empty()
    }

    fn each(&mut self, mut look: impl FnMut(&mut dyn Invariant) -> Result<(), String>) {
        let at_us = self.at_us;
        let violations = &mut self.violations;
        self.watching.retain_mut(|invariant| match look(invariant.as_mut()) {
            Ok(()) => true,
            Err(what) => {
                violations.push(Violation { invariant: invariant.name(), at_us, what });
                false
            }
        });
    }
}

pub fn check(journal: &Journal) -> Vec<Violation> {
    let mut checker = Checker::default();
    for stamped in &journal.records {
        checker.observe(stamped.at_us, &stamped.record);
    }
    checker.finish()
}
