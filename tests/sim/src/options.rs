//! The options of a run, and the plan that follows from them.

use std::time::Duration;

use rove_core::thin::KEPT_RESULT_BYTES;
use rove_protocol::ids::{AccountId, NodeId, PartitionId};

use crate::bugs::Bug;
use crate::faults::{Fault, Faults};
use crate::kinds::{Kind, Set};
use crate::rng::Rng;

/// About ten seconds of virtual time, a few hundred posts and dozens of faults.
pub const DEFAULT_STEPS: u64 = 12_000;

/// All nodes of a run that spreads its history. Other runs have the first four.
static NODES: [NodeId; 6] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5), NodeId(6)];

/// The nodes that form every cluster, and that clients know at their start.
pub const FOUNDERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// The account of the user who browses.
pub const READER: AccountId = AccountId(98);

/// The account of the backend that checks posts.
pub const BACKEND: AccountId = AccountId(97);

/// Only the multiples of this seed choose [`Fault::Check`]. Its groups need the newest apply
/// version, so its runs have no posts during an upgrade.
pub const CHECK_EVERY: u64 = 5;

/// Only the multiples of this seed choose faults of [`WITH_SPREAD`]. Their runs take longer.
pub const SPREAD_EVERY: u64 = 8;

/// One of this many seeds chooses [`Fault::Lasting`]. Every second of these also chooses
/// [`Fault::Distance`], and every fifth [`Fault::NeededDisk`]. Their runs take three times as long.
pub const LASTING_EVERY: u64 = 9;

/// The longest round trip between two nodes that the manual promises.
const FARTHEST_US: u64 = 300_000;

/// Faults that need a spread history.
pub const WITH_SPREAD: [Fault; 11] = [
    Fault::Spread,
    Fault::UndoSpread,
    Fault::MovedVotes,
    Fault::CutResults,
    Fault::ForgottenResults,
    Fault::LostSource,
    Fault::NoVoters,
    Fault::LateReports,
    Fault::CrashInThinning,
    Fault::CrashInFilling,
    Fault::Deletions,
];

/// Faults that need snapshots. Most runs with one of them keep short logs, so that snapshots are
/// sent.
const WITH_SNAPSHOTS: [Fault; 7] = [
    Fault::Absence,
    Fault::SnapshotCut,
    Fault::SlowSnapshot,
    Fault::CrashBeforeInstall,
    Fault::CrashBeforeReset,
    Fault::CrashAfterReset,
    Fault::LostState,
];

/// Faults that need a directory: for gates, or for the newest apply version.
const WITH_DIRECTORY: [Fault; 6] =
    [Fault::Check, Fault::Gate, Fault::RestoredStore, Fault::SideGroups, Fault::Browsing, Fault::Lasting];

/// One of the simulated worlds.
pub trait Simulation: Copy + Eq + std::fmt::Debug {
    type Fault: Kind;
    type Bug: Kind;
    /// The command that runs it.
    const COMMAND: &'static str;
    const DEFAULT_STEPS: u64;
    /// A run that fails is shrunk until it has at most these steps.
    const FEW_STEPS: u64;
}

/// The [world](crate::world) of nodes with Raft, disks and a network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replicated;

impl Simulation for Replicated {
    type Fault = Fault;
    type Bug = Bug;
    const COMMAND: &'static str = "make sim";
    const DEFAULT_STEPS: u64 = DEFAULT_STEPS;
    const FEW_STEPS: u64 = 500;
}

pub type Options = OptionsOf<Replicated>;

/// The options of a run. The same options give the same run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OptionsOf<S: Simulation> {
    /// Decides everything that the other options leave open.
    pub seed: u64,
    /// The number of steps before the faults heal.
    pub steps: u64,
    pub faults: Set<S::Fault>,
    /// A bug to plant, as a test of the checker.
    pub bug: Option<S::Bug>,
}

impl<S: Simulation> OptionsOf<S> {
    pub fn new(seed: u64) -> Self {
        Self { seed, steps: S::DEFAULT_STEPS, faults: Set::all(), bug: None }
    }

    /// Sets an option by its name on the command line. Returns whether there is such an option. An
    /// empty value changes nothing: `make` passes one for each variable that is not set.
    ///
    /// # Errors
    /// If the value is invalid.
    pub fn set(&mut self, name: &str, value: &str) -> Result<bool, String> {
        let number = || value.parse::<u64>().map_err(|_| format!("{name}={value} is not a number"));
        match name {
            _ if value.is_empty() => {}
            "SEED" => self.seed = number()?,
            "STEPS" => self.steps = number()?,
            "FAULTS" => self.faults = Set::parse(value)?,
            "BUG" => self.bug = Some(Kind::parse(value)?),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Returns the allowed faults among those that a seed has chosen. Up to three allowed faults
    /// are all used: such a run looks for their combination.
    pub fn faults_of_run(&self, chosen: Set<S::Fault>) -> Set<S::Fault> {
        if self.faults.iter().count() <= 3 { self.faults } else { chosen.and(self.faults) }
    }

    /// Returns the command that repeats this run.
    pub fn command(&self) -> String {
        let bug = self.bug.map_or_else(String::new, |bug| format!(" BUG={}", bug.name()));
        format!("{} SEED={} STEPS={} FAULTS={}{bug}", S::COMMAND, self.seed, self.steps, self.faults)
    }
}

/// The properties of a run, chosen at random from its seed. They vary widely, so that runs differ.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The faults of this run: a random part of the allowed ones, so that each fault also happens
    /// without the others.
    pub faults: Faults,
    /// The number of events before the faults heal.
    pub steps: u64,
    /// Whether an operator spreads the history.
    pub is_spread: bool,
    /// All nodes, including those that may join later.
    pub nodes: &'static [NodeId],
    /// The nodes that form the cluster.
    pub founders: &'static [NodeId],
    pub has_directory: bool,
    /// The account for which all groups count as large, so that its client fetches their events.
    pub pulling: Option<AccountId>,
    /// The number of partitions with conversations.
    pub partitions: u16,
    pub conversations: u64,
    /// The number of clients. Each has one conversation open.
    pub clients: u64,
    /// Ticks without a leader after which each node starts an election.
    pub election_ticks: [usize; 6],
    /// The average time between two faults.
    pub fault_every_us: u64,
    /// The average time between two posts of one client.
    pub post_every_us: u64,
    /// The shortest time that a message takes.
    pub latency_us: u64,
    /// The share of each node in a round trip: the round trip between two nodes is longer by the
    /// sum of their shares.
    pub distances_us: [u64; 6],
    /// The average time that a write of the log takes, unless the disk is slow.
    pub sync_us: u64,
    pub flush_every_us: u64,
    /// Entries that a log keeps for lagging replicas, although the state contains them. Either more
    /// than a node misses during an absence, or so few that the node then needs a snapshot.
    pub keep_for_peers: u64,
    /// Bytes of older entries that a node keeps on disk: none, too few for a long absence, or all.
    pub keep_log_bytes: u64,
    /// Short, so that entries expire in a run. A slow node that must serve has eight of its writes.
    pub keep_log_for: Duration,
    /// Bytes of results that a node keeps for thin replicas: all, or those of a few seconds.
    pub keep_result_bytes: usize,
}

impl Plan {
    /// Returns all partitions, with the directory if this run has one.
    pub fn all_partitions(&self) -> impl Iterator<Item = PartitionId> + use<> {
        (u16::from(!self.has_directory)..=self.partitions).map(PartitionId)
    }

    /// Returns the plan of a healthy cluster, whose world has its own clients and faults.
    pub fn healthy(founders: &'static [NodeId], partitions: u16, rng: &mut Rng) -> Self {
        let plan = Self::of(&Options { faults: Faults::NONE, ..Options::new(0) }, rng);
        Self { founders, partitions, has_directory: true, ..plan }
    }

    pub fn of(options: &Options, rng: &mut Rng) -> Self {
        // A number is drawn for every kind, allowed or not. So the others stay the same if one is
        // switched off.
        let mut chosen = Faults::NONE;
        // A stream of its own, so that the runs without a spread history do not depend on it.
        let mut of_spread = Rng::new(!options.seed);
        for fault in Fault::ALL {
            let is_chosen = match fault {
                Fault::Check => options.seed.is_multiple_of(CHECK_EVERY),
                Fault::Spread => options.seed.is_multiple_of(SPREAD_EVERY),
                Fault::Lasting => options.seed % LASTING_EVERY == LASTING_EVERY - 2,
                Fault::Distance => options.seed % (2 * LASTING_EVERY) == LASTING_EVERY - 2,
                Fault::NeededDisk => options.seed % (5 * LASTING_EVERY) == 3 * LASTING_EVERY - 2,
                _ if WITH_SPREAD.contains(fault) => chosen.has(Fault::Spread) && of_spread.chance(700),
                _ => rng.chance(600),
            };
            if is_chosen {
                chosen = chosen.with(*fault);
            }
        }
        let first = rng.below(3);
        let apart = rng.between(1, 4);
        // Each node has its own fixed timeout, so that elections end. Some are so close that two
        // nodes stand for election at once.
        let ticks = |node: u64| usize::try_from(10 + apart * ((node + first) % 3)).unwrap_or(10);
        let longest = usize::try_from(10 + apart * 3).unwrap_or(10);
        let clients = rng.between(3, 6);
        let faults = options.faults_of_run(chosen);
        let short = rng.chance(600);
        let few = rng.between(2, 24);
        let short = (short && faults.iter().any(|fault| WITH_SNAPSHOTS.contains(&fault))).then_some(few);
        let mut plan = Self {
            faults,
            steps: options.steps,
            is_spread: false,
            nodes: &NODES[..4],
            founders: &FOUNDERS,
            has_directory: faults.iter().any(|fault| WITH_DIRECTORY.contains(&fault)),
            pulling: rng.chance(300).then_some(READER),
            partitions: if rng.chance(400) { 2 } else { 1 },
            conversations: rng.between(1, 2),
            clients,
            election_ticks: [ticks(0), ticks(1), ticks(2), longest, longest + 1, longest + 2],
            fault_every_us: rng.between(80, 700) * 1_000,
            post_every_us: rng.between(20, 150) * 1_000,
            latency_us: rng.between(100, 5_000),
            distances_us: [0; 6],
            sync_us: rng.between(200, 5_000),
            flush_every_us: rng.between(300, 3_000) * 1_000,
            keep_for_peers: short.unwrap_or(rng.between(400, 1_200)),
            keep_log_bytes: match few % 4 {
                0 => u64::MAX,
                1 => 20_000,
                _ => 0,
            },
            keep_log_for: Duration::from_secs(5),
            keep_result_bytes: 0,
        };
        if faults.has(Fault::Distance) {
            plan.distances_us = distances(rng);
            // A log that is shorter than a round trip would make a healthy node need snapshots.
            plan.keep_for_peers = plan.keep_for_peers.max(200);
        }
        if faults.has(Fault::NeededDisk) {
            // The slow node must serve, so the logs keep the entries of a few of its writes.
            plan.keep_for_peers = plan.keep_for_peers.max(1_200);
            plan.keep_log_for = Duration::from_secs(40);
        }
        if faults.has(Fault::Lasting) {
            // The promise names a time, so the timeouts are those of the server.
            plan.election_ticks = [5, 7, 9, 6, 8, 10];
            plan.election_ticks[..3].rotate_left(usize::try_from(first).unwrap_or(0));
            // Some clusters have learners.
            plan.founders = &NODES[..rng.pick(&[3, 3, 4]).unwrap_or(3)];
            plan.keep_log_for = plan.keep_log_for.max(Duration::from_secs(12));
        }
        if faults.iter().any(|fault| WITH_SPREAD.contains(&fault)) { plan.spread(&mut of_spread) } else { plan }
    }

    /// Returns the plan with more nodes and partitions. An entry causes more events there, so the
    /// run has more steps and fewer posts.
    fn spread(self, rng: &mut Rng) -> Self {
        let few = usize::try_from(rng.between(8_000, 64_000)).unwrap_or(0);
        Self {
            steps: 3 * self.steps,
            is_spread: true,
            nodes: &NODES,
            founders: &NODES[..rng.pick(&[4, 5, 6, 6]).unwrap_or(6)],
            has_directory: true,
            partitions: 4,
            post_every_us: 3 * self.post_every_us,
            keep_result_bytes: if self.faults.has(Fault::ForgottenResults) { few } else { KEPT_RESULT_BYTES },
            ..self
        }
    }
}

/// Places the nodes: all equally far apart, one far from the others, or each anywhere.
fn distances(rng: &mut Rng) -> [u64; 6] {
    let round_trip_us = if rng.chance(400) { FARTHEST_US } else { rng.between(50_000, FARTHEST_US) };
    let far = usize::try_from(rng.below(3)).unwrap_or(0);
    match rng.below(3) {
        0 => [round_trip_us / 2; 6],
        1 => std::array::from_fn(|at| if at == far { round_trip_us } else { 0 }),
        _ => std::array::from_fn(|_| rng.below(round_trip_us / 2)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_of_a_run_parses_to_its_options() {
        let faults = Faults::all().without(Fault::Loss);
        let options = Options { seed: 7, steps: 99, faults, bug: Some(Bug::StaleRead) };
        let command = options.command();
        let mut read = Options::new(1);
        for word in command.strip_prefix("make sim ").unwrap().split(' ') {
            let (name, value) = word.split_once('=').unwrap();
            assert_eq!(read.set(name, value), Ok(true), "{word}");
        }
        assert_eq!(read, options);
        assert!(read.set("SEED", "x").is_err() && read.set("SPEED", "1") == Ok(false));
    }
}
