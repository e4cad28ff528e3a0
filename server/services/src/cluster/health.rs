//! The health of this node: its readiness and its liveness, with the reasons for operators.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rove_core::cluster::duties::Degradation;
use rove_core::cluster::health::{Health, Part, Slowness};
use rove_core::cluster::readiness::{Facts, NotReady};
use rove_protocol::ids::NodeId;
use rove_server_node::engine::Role;

use super::Nodes;
use super::notes::listed;
use super::opening::why_closed;

/// The time for which a thread must stand still until the node is not alive. A loaded machine
/// delays it by a second or two.
const DEAD_AFTER: Duration = Duration::from_secs(10);

/// How often a request that waits checks the disk. A quick request ends before its first timer.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The result of the last look at this node.
#[derive(Debug, Clone, Default)]
pub(super) struct OwnHealth {
    /// The last measurement. A node that stops keeps it.
    pub(super) health: Option<Health>,
    /// The time of that measurement. `None` while the node is not watched.
    pub(super) measured_at: Option<Instant>,
    pub(super) degradation: Option<Degradation>,
}

impl Nodes {
    pub(super) fn own_health(&self) -> Option<Health> {
        self.health.lock().health.clone()
    }

    /// Returns the health of this node, and of the connected nodes that have reported theirs
    /// lately.
    pub fn healths(&self) -> BTreeMap<NodeId, Health> {
        let mut all = self.reported_healths();
        all.extend(self.own_health().map(|health| (self.node().id(), health)));
        all
    }

    pub fn readiness(&self) -> Facts {
        let node = self.node();
        Facts {
            is_restoring: node.is_restoring(),
            is_disk_low: node.is_disk_low(),
            has_started: node.has_started(),
            degradation: self.health.lock().degradation,
            reaches_leaders: node.unreachable().is_empty(),
            is_halted: node.partition_stats().iter().any(|replica| replica.role == Role::Halted),
        }
    }

    /// Returns why this node is not ready. `None` if it is ready.
    pub fn why_not_ready(&self) -> Option<String> {
        let node = self.node();
        let unreachable = node.unreachable();
        Some(match self.readiness().not_ready()? {
            NotReady::Restoring if node.is_damaged() => "it copies damaged data from the other nodes".to_owned(),
            NotReady::Restoring => {
                "its thin replicas have missed too much, and copy their rows from the leaders".to_owned()
            }
            NotReady::DiskLow => {
                let free_mib = node.stats().disk_free_bytes.get() >> 20;
                format!("its disk is almost full ({free_mib} MiB free), so it rejects messages and cannot lead")
            }
            NotReady::Degraded(degradation) => self.describe(degradation),
            NotReady::Starting if unreachable.is_empty() && node.has_caught_up() => why_closed(node),
            NotReady::Starting if unreachable.is_empty() => "it has not caught up since its start".to_owned(),
            NotReady::Starting | NotReady::NoLeader => {
                format!("it reaches no leader of {}", listed("partition", &unreachable))
            }
        })
    }

    pub fn describe(&self, degradation: Degradation) -> String {
        let slowest = self.own_health().and_then(|health| health.slowest);
        match (degradation, slowest) {
            (Degradation::PoorLinks, _) => {
                "its links to the other nodes are very slow, or lose many packets".to_owned()
            }
            (Degradation::Lagging, _) => {
                "it has fallen seconds behind the other nodes, and catches up; it may be short of CPU or bandwidth"
                    .to_owned()
            }
            (Degradation::Slow(_), Some(slowest)) => format!("it {}", slowness(slowest)),
            (Degradation::Slow(part), None) => {
                let what = if part.uses_disk() { "its disk" } else { "one of its threads" };
                format!("{what} was slow a moment ago, and it catches up and waits whether the fault returns")
            }
        }
    }

    /// Returns the problem of a slow node whose state does not show it: the node drains, or keeps
    /// serving because no other node is better off. It continues a sentence that begins with
    /// "node 3".
    pub(super) fn hidden_slowness(&self) -> Option<String> {
        let own = self.health.lock().clone();
        let slowest = own.health?.slowest?;
        (slowest.lasts && (own.degradation.is_none() || self.leaving().is_draining())).then(|| slowness(slowest))
    }

    /// Returns why requests would hang here while another node can answer them, if one operation of
    /// the disk has taken at least `hanging`.
    pub fn why_hanging(&self, hanging: Duration) -> Option<String> {
        let own = self.health.lock();
        let health = own.health.as_ref().filter(|health| own.degradation.is_some() && health.has_hanging_disk())?;
        let slowest = health.slowest.filter(|slowest| slowest.waiting >= hanging)?;
        Some(format!("this node {}", slowness(slowest)))
    }

    /// Waits for a result of [`Nodes::why_hanging`].
    pub async fn until_hanging(&self, hanging: Duration) -> String {
        loop {
            if let Some(why) = self.why_hanging(hanging) {
                return why;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Returns whether the disk has been slow for seconds.
    pub fn has_slow_disk(&self) -> bool {
        let slowest = self.own_health().and_then(|health| health.slowest);
        slowest.is_some_and(|slowest| slowest.lasts && slowest.part.uses_disk())
    }

    /// Returns why this process needs a restart. A slow disk is no reason: a restart does not
    /// repair it.
    pub fn why_not_alive(&self) -> Option<String> {
        let own = self.health.lock().clone();
        let (health, at) = own.health.zip(own.measured_at)?;
        if at.elapsed() >= DEAD_AFTER {
            return Some("the node has a stuck thread: it has stopped checking its own health".to_owned());
        }
        let slowest = health.slowest?;
        (health.stuck_for() >= DEAD_AFTER).then(|| format!("the node {}", slowness(slowest)))
    }
}

/// Describes a slow part. The text continues a sentence that begins with "node 3".
pub(super) fn slowness(Slowness { part, delay, .. }: Slowness) -> String {
    let seconds = delay.as_secs_f64();
    let on_disk = |what| format!("has a slow or hanging disk: {what} has taken {seconds:.1} s");
    let in_thread = |what| format!("has a stuck or overloaded thread: {what} stood still for {seconds:.1} s");
    match part {
        Part::Log => on_disk("a write of the Raft log"),
        Part::State => on_disk("a write of its databases"),
        Part::Reads => on_disk("a read of its databases"),
        Part::DataDir => on_disk("a small write in data_dir"),
        Part::Files => on_disk("a read or write of an uploaded file"),
        Part::Replicas => in_thread("its Raft replicas"),
        Part::Sessions => in_thread("its sessions"),
    }
}
