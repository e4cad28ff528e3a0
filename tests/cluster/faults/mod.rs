//! The faults that the tests inject. The ids (F1, F2, …) select them in `make faults`.
//!
//! Each fault counts how often it took effect. Some have variants, which take turns and are counted
//! separately. A run fails if a fault never took effect, or if a variant did not although there was
//! enough time. A fault that this machine does not support is skipped, with the reason.

mod clocks;
mod damage;
mod devices;
mod full;
mod kills;
mod links;
mod narrow;
mod old;
mod panics;
mod power;
mod read_only;
mod rebuild;
mod rot;
mod scarce;
mod snapshots;
mod stale;
mod syncs;
mod transfers;
mod upgrade;

use std::future::Future;
use std::pin::Pin;

use tokio::time::Instant;

use crate::arena::{Arena, Before};

pub(crate) use kills::TWO_ELECTIONS;
pub(crate) use panics::CRASH_AT;

/// The result of injecting a fault for some time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fired {
    Times(u64),
    /// How often each variant of the fault took effect.
    Each(Tally),
    /// This machine does not support the fault, with the reason.
    Skipped(String),
}

impl Fired {
    pub(crate) fn times(&self) -> Option<u64> {
        match self {
            Self::Times(times) => Some(*times),
            Self::Each(tally) => Some(tally.total()),
            Self::Skipped(_) => None,
        }
    }
}

/// The variants of a fault, and how often each took effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tally(Vec<(&'static str, u64)>);

impl Tally {
    fn of(variants: impl IntoIterator<Item = &'static str>) -> Self {
        Self(variants.into_iter().map(|variant| (variant, 0)).collect())
    }

    /// Returns the index of the variant for this round.
    fn turn(&self, round: u64) -> usize {
        usize::try_from(round % self.0.len().max(1) as u64).unwrap_or(0)
    }

    fn count(&mut self, place: usize, fired: bool) {
        self.0[place].1 += u64::from(fired);
    }

    fn total(&self) -> u64 {
        self.0.iter().map(|(_, times)| times).sum()
    }

    pub(crate) fn each(&self) -> &[(&'static str, u64)] {
        &self.0
    }
}

/// Injects a fault until about the given time. An error means that the cluster did not behave
/// correctly.
type Injecting<'a> = Pin<Box<dyn Future<Output = Result<Fired, String>> + Send + 'a>>;

#[derive(Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) id: &'static str,
    /// The description in the table of results.
    pub(crate) what: &'static str,
    /// The share of the total time. Faults with variants have more, so that each variant happens in
    /// a run of ten minutes.
    pub(crate) weight: u32,
    /// Changes the directories of the nodes before the nodes start.
    pub(crate) before: Option<Before>,
    /// Injects the fault repeatedly, but at least once.
    pub(crate) inject: for<'a> fn(&'a mut Arena, Instant) -> Injecting<'a>,
}

macro_rules! fault {
    ($id:literal, $what:literal, $weight:literal, $inject:path) => {
        fault!($id, $what, $weight, $inject, None)
    };
    ($id:literal, $what:literal, $weight:literal, $inject:path, $before:expr) => {
        Fault {
            id: $id,
            what: $what,
            weight: $weight,
            before: $before,
            inject: |arena, until| Box::pin($inject(arena, until)),
        }
    };
}

pub(crate) const ALL: &[Fault] = &[
    fault!("F1", "SIGKILL of the node that leads the most partitions", 6, kills::leader),
    fault!("F2", "SIGKILL at the n-th sync of the disk", 2, syncs::kill_at_sync),
    fault!("F3", "SIGKILL of all nodes at once", 2, kills::all),
    fault!("F4", "SIGSTOP of a leader for two election time-outs", 1, kills::pause),
    fault!("F4s", "SIGSTOP of a node until it needs a snapshot", 1, snapshots::paused, Some(snapshots::keep_little)),
    fault!("F5", "5 % of a core for the node that leads the most partitions", 1, scarce::little_processor),
    fault!("F6", "no more memory for a node", 1, scarce::no_memory),
    fault!("F7", "the clock of a node jumps for a moment", 1, clocks::short_jumps),
    fault!("F8", "panic between two steps", 2, panics::between_steps),
    fault!("F8s", "panic after the installation of a snapshot", 1, panics::after_install, Some(snapshots::keep_little)),
    fault!("F10", "power loss on one node", 1, power::one, Some(power::mount)),
    fault!("F11", "power loss on all nodes at once", 2, power::all, Some(power::mount)),
    fault!("F13", "a sync of the disk fails once", 1, syncs::fail_once),
    fault!(
        "F19",
        "the directory's store takes 1.5 s longer for each sync",
        1,
        syncs::slow_directory,
        Some(snapshots::keep_little)
    ),
    fault!("F14", "files of the state cannot be read", 1, rot::unreadable, Some(snapshots::keep_little)),
    fault!("F15", "files of the state are damaged or missing", 3, rot::damaged, Some(snapshots::keep_little)),
    fault!("F16", "a bit flips in the middle of the Raft log", 1, damage::flipped_bit),
    fault!("F17", "files of the log are truncated or missing", 1, damage::lost_files),
    fault!("F18", "the disk is full", 2, full::fill, Some(full::mount)),
    fault!("F18r", "the file system becomes read-only", 1, read_only::turn, Some(power::mount)),
    fault!("F20", "a node starts with an old copy of its data directory", 1, old::copy_back),
    fault!("F21", "a node starts with an empty disk", 1, old::empty),
    fault!("F22", "one node is cut off from the other two", 2, links::partition),
    fault!("F23", "one direction of a link is cut", 2, links::one_way),
    fault!("F24", "two nodes can reach only the third one", 1, links::bridge),
    fault!("F25", "loss, duplicates, reordering and jitter", 2, links::noise),
    fault!("F26", "a link of 256 kbit/s to a follower", 1, links::slow),
    fault!("F26s", "a snapshot on a link of 256 kbit/s", 1, snapshots::slow, Some(snapshots::keep_little)),
    fault!("F27", "paths drop datagrams of more than 1,200 bytes", 2, links::black_hole),
    fault!("F27c", "the path of a client drops datagrams of more than 1,200 bytes", 1, narrow::client_paths),
    fault!("F29", "a link flaps every second", 1, links::flap),
    fault!("F30", "SIGKILL of a leader at each step of a node's rebuild", 2, rebuild::under_kills),
    fault!("F31", "continuous transfers of leadership", 1, transfers::continuous),
    fault!(
        "F32",
        "SIGKILL of a node that receives or installs a snapshot",
        2,
        snapshots::killed_installs,
        Some(snapshots::keep_little)
    ),
    fault!("F33", "a rolling upgrade to a new apply version", 1, upgrade::rolling),
    fault!(
        "F34",
        "SIGKILL of all nodes with many threads and partitions, one of them hot",
        1,
        kills::all,
        Some(kills::many_partitions)
    ),
    fault!("F37", "a device returns after 30 days", 1, devices::long_absence, Some(snapshots::keep_little)),
    fault!("F38", "the clock of a device is wrong by a year", 1, devices::wrong_clock),
];

pub(crate) fn named(id: &str) -> Option<Fault> {
    ALL.iter().find(|fault| fault.id.eq_ignore_ascii_case(id)).copied()
}
