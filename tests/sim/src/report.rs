//! The results of the two worlds with MLS: of one run, and of a batch.

use crate::actions::ActionLog;
use crate::batch::{describe_failure, smallest};
use crate::checker::Violation;
use crate::kinds::{Counts, Kind, Set};
use crate::options::{OptionsOf, Simulation};

/// A world whose devices run the real MLS.
pub trait WithMls: Simulation {
    /// A situation that a batch must reach.
    type Case: Kind;

    /// Returns the report, and the text of the log.
    fn run(options: OptionsOf<Self>, log: ActionLog) -> (ReportOf<Self>, String);
}

#[derive(Debug, Clone)]
pub struct ReportOf<S: WithMls> {
    pub options: OptionsOf<S>,
    /// A run ends with its first violation.
    pub violations: Vec<Violation>,
    pub fired: Counts<S::Fault>,
    pub cases: Counts<S::Case>,
    /// What has happened, without bytes of MLS.
    pub journal: Vec<String>,
}

impl<S: WithMls> ReportOf<S> {
    pub fn describe(&self) -> String {
        describe_failure(&self.options, &self.violations, "")
    }

    /// Searches for a smaller run that violates the same invariant.
    #[must_use]
    pub fn shrink(&self) -> Self {
        run(smallest(self.options, &self.violations, |options| run(options).violations))
    }
}

pub fn run<S: WithMls>(options: OptionsOf<S>) -> ReportOf<S> {
    S::run(options, ActionLog::default()).0
}

/// Runs a seed, and returns the [actions](crate::actions) of its client cores.
pub fn actions<S: WithMls>(options: OptionsOf<S>) -> String {
    S::run(options, ActionLog::without_random_bytes()).1
}

#[derive(Debug, Clone)]
pub struct BatchOf<S: WithMls> {
    pub runs: u64,
    pub fired: Counts<S::Fault>,
    pub cases: Counts<S::Case>,
    pub failed: Vec<ReportOf<S>>,
}

impl<S: WithMls> Default for BatchOf<S> {
    fn default() -> Self {
        Self { runs: 0, fired: Counts::default(), cases: Counts::default(), failed: Vec::new() }
    }
}

impl<S: WithMls> BatchOf<S> {
    pub fn add(&mut self, report: ReportOf<S>) {
        self.runs += 1;
        self.fired.add(&report.fired);
        self.cases.add(&report.cases);
        if !report.violations.is_empty() {
            self.failed.push(report);
        }
    }

    /// Describes all failed runs, and the faults that never took effect. With all faults, every
    /// case must have happened too.
    pub fn problems(&self, faults: Set<S::Fault>) -> Vec<String> {
        let cases = if faults == Set::all() { Set::all() } else { Set::NONE };
        let mut missing: Vec<&str> = self.fired.missing(faults).into_iter().map(Kind::name).collect();
        missing.extend(self.cases.missing(cases).into_iter().map(Kind::name));
        let mut problems: Vec<String> = self.failed.iter().map(ReportOf::describe).collect();
        if !missing.is_empty() {
            problems.push(format!("these never happened in {} runs: {}", self.runs, missing.join(", ")));
        }
        problems
    }
}

/// A violated invariant, and the description. It ends the run.
#[derive(Debug)]
pub(crate) struct Broken(pub(crate) &'static str, pub(crate) String);

/// An error of a core or of a decoder violates the invariant *sound*.
impl<E: std::error::Error> From<E> for Broken {
    fn from(error: E) -> Self {
        Self("sound", error.to_string())
    }
}

pub(crate) type Checked<T = ()> = Result<T, Broken>;
