//! Detects a data directory that went back in time, such as a restored snapshot of a running
//! machine.
//!
//! Such a disk looks like one after a power failure, but lacks posts that the node acknowledged.
//! With a node that missed them too, it would form a majority, and the posts would be lost.
//!
//! 1. A node counts the seconds of each [`Run`] on its disk, while it has contact with a peer.
//!    Without contact, it cannot acknowledge anything.
//! 2. It reports this number to its peers after each sync. They keep the last one on their disks.
//! 3. After a start, a node sends its runs to its peers. Each compares them with its memory
//!    ([`Runs::compare`]). The replicas start when [`verdict`] confirms the disk.
//!
//! Some old copies remain undetected if the only node that knows better is absent:
//!
//! - copies that were made within three seconds of contact after the confirming peer ended;
//! - copies of a node that was down or had no contact, and has had contact again since;
//! - copies of two nodes.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::cluster::formation::Boot;

/// The number of runs that a data directory records. Runs without contact are dropped first, so a
/// node that crashes at each start keeps those that count.
const KEPT: usize = 32;

/// How many seconds a peer's memory may lag behind a disk that it confirms. The peer asks for the
/// number once a second and writes it once a second, and each write may be late.
const RECENT: u64 = 3;

/// One run of a node, from the start of its process to the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub boot: Boot,
    /// The seconds with contact to a peer.
    pub seconds: u64,
    /// Set by a graceful stop. A crash, or a snapshot of a running node, leaves it unset.
    pub stopped: bool,
}

/// The runs that a data directory records, the oldest first. The last one is the present run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runs(Vec<Run>);

/// The result of comparing a peer's memory with a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Testimony {
    /// The peer remembers a run, or a second of it, that the directory lacks.
    WentBack,
    /// The peer was in contact with this node until shortly before the end of its last run, or
    /// that run ended with a graceful stop.
    Confirmed,
    /// The peer knows nothing of the last run.
    Unknown,
}

/// The decision about the start of this node's replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Start,
    /// The peer has proved that the disk went back.
    WentBack(NodeId),
    /// Any of these nodes could confirm the disk, or all of them together.
    WaitFor(Vec<NodeId>),
}

impl Runs {
    pub fn begin(&mut self, boot: Boot) {
        self.0.retain(|run| run.boot.store == boot.store);
        if self.0.len() >= KEPT {
            let idle = self.0.iter().position(|run| run.seconds == 0);
            self.0.remove(idle.unwrap_or(0));
        }
        self.0.push(Run { boot, seconds: 0, stopped: false });
    }

    /// Notes that the replicas start. From now on the directory is not new: a copy of it may lack
    /// votes and posts, even if it is made before the first second is over.
    pub fn start_replicas(&mut self) {
        if self.0.iter().all(|run| run.seconds == 0 && !run.stopped) {
            self.count_second();
        }
    }

    pub fn count_second(&mut self) {
        if let Some(run) = self.0.last_mut() {
            run.seconds += 1;
        }
    }

    pub fn stop(&mut self) {
        if let Some(run) = self.0.last_mut() {
            run.stopped = true;
        }
    }

    pub fn present(&self) -> Option<Run> {
        self.0.last().copied()
    }

    /// Compares the last run that a peer remembers with this directory.
    pub fn compare(&self, remembered: Option<Run>) -> Testimony {
        match self.compare_run(remembered) {
            Testimony::Unknown if self.last_active().is_some_and(|last| last.stopped) => Testimony::Confirmed,
            testimony => testimony,
        }
    }

    /// Returns the last ended run in which the replicas ran. A node that only waited for a
    /// confirmation had no contact, and was not stopped gracefully.
    fn last_active(&self) -> Option<&Run> {
        let (_, ended) = self.0.split_last()?;
        ended.iter().rev().find(|run| run.stopped || run.seconds > 0)
    }

    fn compare_run(&self, remembered: Option<Run>) -> Testimony {
        let Some(remembered) = remembered else { return Testimony::Unknown };
        let Some((present, ended)) = self.0.split_last() else { return Testimony::Unknown };
        let known = remembered.boot;
        let now = present.boot;
        // If the store differs, the node has been rebuilt with this directory since.
        if known.store != now.store || known == now {
            return Testimony::Unknown;
        }
        if known.number >= now.number {
            return Testimony::WentBack;
        }
        // A run is not recorded if it is too old, or if an earlier release has run.
        let Some(at) = ended.iter().position(|run| run.boot.number == known.number) else { return Testimony::Unknown };
        if ended[at].boot != known || ended[at].seconds < remembered.seconds {
            return Testimony::WentBack;
        }
        // The runs come from a peer, so the sum may overflow.
        let seconds = ended[at..].iter().fold(0_u64, |sum, run| sum.saturating_add(run.seconds));
        if seconds - remembered.seconds <= RECENT { Testimony::Confirmed } else { Testimony::Unknown }
    }
}

/// Decides whether the replicas of this node may start. `others` are all other nodes of the
/// cluster, with the testimony of those that have answered since the start.
pub fn verdict(runs: &Runs, others: &BTreeMap<NodeId, Option<Testimony>>) -> Verdict {
    let find = |wanted| others.iter().find(|(_, testimony)| **testimony == Some(wanted)).map(|(node, _)| *node);
    if let Some(node) = find(Testimony::WentBack) {
        return Verdict::WentBack(node);
    }
    let silent = others.iter().filter(|(_, testimony)| testimony.is_none()).map(|(node, _)| *node);
    let silent: Vec<_> = silent.collect();
    // If all nodes are present, the one that has the acknowledged posts would have objected.
    let is_new = runs.last_active().is_none();
    if is_new || silent.is_empty() || find(Testimony::Confirmed).is_some() {
        return Verdict::Start;
    }
    Verdict::WaitFor(silent)
}
