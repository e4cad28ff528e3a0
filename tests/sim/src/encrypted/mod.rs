//! A world for end-to-end encryption: devices with the real client core and the real MLS, and the
//! [nodes](crate::node) of the other [world](crate::world), with Raft.
//!
//! A step is something that a user, an operator or a fault does. Now and then the world becomes
//! *calm*: no fault happens until all devices that are switched on are idle.
//!
//! MLS makes its own random bytes. No decision depends on them, so a seed repeats.
//!
//! | module | contents |
//! |---|---|
//! | `world` | the event loop, and the course of a run |
//! | `cluster` | the nodes and their operator |
//! | `truth` | the newest state of the cluster, and backups |
//! | `network`, `wiretap` | the connections of the devices, and faults of their requests |
//! | `device`, `mls` | a client core with its shell and its MLS |
//! | `users`, `nemesis` | the steps |
//! | `ledger` | all posts and logs, and who must and who must not read each post |
//! | `readable`, `closed` | the two invariants |

mod closed;
mod cluster;
mod device;
mod kinds;
mod ledger;
mod mls;
mod nemesis;
mod network;
mod readable;
mod truth;
mod users;
mod wiretap;
mod world;

pub use self::kinds::{Bug, Case, Fault};
use self::world::World;
use crate::actions::ActionLog;
use crate::batch::{describe_failure, smallest};
use crate::checker::Violation;
use crate::kinds::{Counts, Set};
use crate::options::{OptionsOf, Simulation};

const DAY_MS: u64 = 86_400_000;
/// A sender commits after this many posts. It is 500 in production, which no run would reach.
const POSTS_PER_EPOCH: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encrypted;

impl Simulation for Encrypted {
    type Fault = Fault;
    type Bug = Bug;
    const COMMAND: &'static str = "make sim-encrypted";
    const DEFAULT_STEPS: u64 = 60;
    const FEW_STEPS: u64 = 4;
}

pub type Options = OptionsOf<Encrypted>;
pub type Faults = Set<Fault>;

#[derive(Debug, Clone)]
pub struct Report {
    pub options: Options,
    /// A run ends with its first violation.
    pub violations: Vec<Violation>,
    pub fired: Counts<Fault>,
    pub cases: Counts<Case>,
    /// What has happened, without bytes of MLS.
    pub journal: Vec<String>,
}

impl Report {
    pub fn describe(&self) -> String {
        describe_failure(&self.options, &self.violations, "")
    }

    /// Searches for a smaller run that violates the same invariant.
    #[must_use]
    pub fn shrink(&self) -> Self {
        run(smallest(self.options, &self.violations, |options| run(options).violations))
    }
}

pub fn run(options: Options) -> Report {
    World::run(options, ActionLog::default()).0
}

/// Runs a seed, and returns the [actions](crate::actions) of its client cores.
pub fn actions(options: Options) -> String {
    World::run(options, ActionLog::without_random_bytes()).1
}

#[derive(Debug, Clone, Default)]
pub struct Batch {
    pub runs: u64,
    pub fired: Counts<Fault>,
    pub cases: Counts<Case>,
    pub failed: Vec<Report>,
}

impl Batch {
    pub fn add(&mut self, report: Report) {
        self.runs += 1;
        self.fired.add(&report.fired);
        self.cases.add(&report.cases);
        if !report.violations.is_empty() {
            self.failed.push(report);
        }
    }

    /// Describes all failed runs, and the faults that never took effect. With all faults, every
    /// case must have happened too.
    pub fn problems(&self, faults: Faults) -> Vec<String> {
        let cases = if faults == Faults::all() { Set::all() } else { Set::NONE };
        let mut missing: Vec<&str> = self.fired.missing(faults).into_iter().map(Fault::name).collect();
        missing.extend(self.cases.missing(cases).into_iter().map(Case::name));
        let mut problems: Vec<String> = self.failed.iter().map(Report::describe).collect();
        if !missing.is_empty() {
            problems.push(format!("these never happened in {} runs: {}", self.runs, missing.join(", ")));
        }
        problems
    }
}

/// A violated invariant, and the description. It ends the run.
#[derive(Debug)]
struct Broken(&'static str, String);

/// An error of a core or of a decoder violates the invariant *sound*.
impl<E: std::error::Error> From<E> for Broken {
    fn from(error: E) -> Self {
        Self("sound", error.to_string())
    }
}

type Checked<T = ()> = Result<T, Broken>;
