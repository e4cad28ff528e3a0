//! Runs one seed or many, and shrinks a run that fails.

use crate::checker::Violation;
use crate::faults::{Fault, Faults, Fired};
use crate::kinds::Kind as _;
use crate::options::{Options, OptionsOf, Simulation, WITH_SPREAD};
use crate::world::{Report, World};

pub fn run(options: Options) -> Report {
    World::new(options).run().0
}

/// Runs a seed, and returns the [actions](crate::actions) of its client cores.
pub fn actions(options: Options) -> String {
    World::new(options).keeping_actions().run().0.actions
}

#[derive(Debug, Clone, Default)]
pub struct Batch {
    pub runs: u64,
    pub fired: Fired,
    pub events: u64,
    pub virtual_us: u64,
    pub acknowledged: u64,
    pub elections: u64,
    pub failed: Vec<Report>,
}

impl Batch {
    pub fn add(&mut self, report: Report) {
        self.runs += 1;
        self.fired.add(&report.fired);
        self.events += report.events;
        self.virtual_us += report.virtual_us;
        self.acknowledged += report.acknowledged;
        self.elections += report.elections;
        if !report.violations.is_empty() {
            self.failed.push(report);
        }
    }

    /// Describes all failed runs, and the faults that never took effect.
    pub fn problems(&self, faults: Faults) -> Vec<String> {
        let mut problems: Vec<String> = self.failed.iter().map(describe).collect();
        let missing = self.fired.missing(faults);
        if !missing.is_empty() {
            let names: Vec<&str> = missing.into_iter().map(Fault::name).collect();
            problems.push(format!("these faults never took effect in {} runs: {}", self.runs, names.join(", ")));
        }
        problems
    }
}

pub fn describe(report: &Report) -> String {
    describe_failure(&report.options, &report.violations, &report.end)
}

/// Describes a failed run of any world. `end` is its final state.
pub fn describe_failure<S: Simulation>(options: &OptionsOf<S>, violations: &[Violation], end: &str) -> String {
    let mut lines = vec![format!("seed {} failed; repeat it with: {}", options.seed, options.command())];
    lines.extend(violations.iter().map(|violation| format!("  {violation}")));
    lines.extend(end.lines().map(|line| format!("    {line}")));
    lines.join("\n")
}

/// Searches for a smaller run that violates the same invariant.
pub fn shrink(failed: &Report) -> Report {
    // The last three faults are all used, and these would spread a run that was not spread.
    let faults = WITH_SPREAD.into_iter().fold(failed.options.faults, Faults::without);
    let plain = Options { faults, ..failed.options };
    let options = if run(plain).trace == failed.trace { plain } else { failed.options };
    run(smallest(options, &failed.violations, |options| run(options).violations))
}

/// Returns the smallest options that still cause the first of these violations: halves the steps,
/// then switches off one kind of fault after the other.
pub fn smallest<S: Simulation>(
    mut options: OptionsOf<S>,
    violations: &[Violation],
    run: impl Fn(OptionsOf<S>) -> Vec<Violation>,
) -> OptionsOf<S> {
    let first = |violations: &[Violation]| violations.first().map(|violation| violation.invariant);
    let fails = |options| first(&run(options)) == first(violations);
    while options.steps > S::FEW_STEPS && fails(OptionsOf { steps: options.steps / 2, ..options }) {
        options.steps /= 2;
    }
    for fault in S::Fault::ALL {
        let faults = options.faults.without(*fault);
        if faults != options.faults && fails(OptionsOf { faults, ..options }) {
            options.faults = faults;
        }
    }
    options
}
