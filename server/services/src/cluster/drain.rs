//! Drains this node, so that its operator can stop it.
//!
//! 1. The leaderships are handed over to other nodes first, so that no post waits for an election.
//! 2. The sessions are asked to reconnect to other nodes.
//! 3. The node is drained when it leads no partition and has no sessions. New sessions and
//!    leaderships are moved too, until the drain is cancelled.
//!
//! A drained node is about to be stopped, so it counts for no majority. A drain begins only if all
//! partitions keep a connected one without this node. The node reports that it is about to drain
//! *before* it asks the others. So of two nodes that begin at the same time, at least one notices
//! the other.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::cluster::links;
use rove_core::cluster::majority::{lacking_without, split_without};
use rove_core::raft::node_of;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::duties::leads_nothing;
use super::leaving::Why;
use crate::cluster::{Nodes, Seen};

/// The time limit for moving the leaderships. Each takes some ten milliseconds. The drain continues
/// without those that a slow peer delays.
const LEADERS_MOVE_WITHIN: Duration = Duration::from_secs(10);
/// The interval between two checks of the progress.
const CHECK_EVERY: Duration = Duration::from_millis(100);

const NO_MAJORITY: &str = "without this node, the cluster would have no majority";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DrainPhase {
    /// The node is not draining.
    Serving,
    /// Leaderships move to other nodes.
    Leaders,
    /// Sessions are asked to reconnect to other nodes.
    Sessions,
    /// The node leads no partition and has no sessions.
    Drained,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainProgress {
    pub phase: DrainPhase,
    pub leaders: usize,
    pub sessions: usize,
    /// Why the cluster would lose a majority if this node stopped now. Absent if it would not, and
    /// while the node is not draining.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DrainError {
    /// This node has no cluster, or no other node is ready.
    #[error(
        "no other node is ready to take over: draining this one would end the service; see \
         `rove-server cluster status`, and start or repair another node first. To stop this node \
         anyway, send it SIGTERM"
    )]
    NowhereToGo,
    #[error("{0}. Bring the other nodes into service first (see `rove-server cluster status`), or use --force")]
    NoMajority(String),
}

/// Makes this node report that it is about to drain, until this is dropped.
struct Announcement<'a>(&'a AtomicBool);

impl<'a> Announcement<'a> {
    fn of(nodes: &'a Nodes) -> Self {
        nodes.about_to_drain.store(true, Ordering::SeqCst);
        Self(&nodes.about_to_drain)
    }
}

impl Drop for Announcement<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

#[derive(Debug)]
pub struct Drainer {
    nodes: Arc<Nodes>,
    stay: Mutex<Duration>,
    /// Held while the other nodes are asked, so that there is one [`Announcement`] at a time.
    asking: tokio::sync::Mutex<()>,
    running: Mutex<Option<CancellationToken>>,
    phase: Arc<Mutex<DrainPhase>>,
    tasks: TaskTracker,
    /// Ends every drain, also one that starts later.
    stopped: CancellationToken,
}

impl Drainer {
    /// Creates the drainer of this node. `stay` is how long a session may stay after it was asked
    /// to reconnect.
    pub fn new(nodes: Arc<Nodes>, stay: Duration) -> Self {
        Self {
            nodes,
            stay: Mutex::new(stay),
            asking: tokio::sync::Mutex::default(),
            running: Mutex::new(None),
            phase: Arc::new(Mutex::new(DrainPhase::Serving)),
            tasks: TaskTracker::new(),
            stopped: CancellationToken::new(),
        }
    }

    pub fn stay(&self) -> Duration {
        *self.stay.lock()
    }

    /// Sets how long a session may stay. Applies to the next drain.
    pub fn set_stay(&self, stay: Duration) {
        *self.stay.lock() = stay;
    }

    /// Begins to drain for an operator, unless a drain is in progress. Asks the other nodes first.
    ///
    /// # Errors
    /// If no other node is ready, or if a partition needs this node for its majority and `force` is
    /// false. Nothing has changed then.
    pub async fn begin(&self, force: bool) -> Result<(), DrainError> {
        let _asking = self.asking.lock().await;
        let _announcement = Announcement::of(&self.nodes);
        let mut seen = self.nodes.seen_afresh().await;
        if self.running.lock().is_some() {
            return Ok(());
        }
        if !seen.iter().any(|other| other.link.is_some() && other.stays()) {
            return Err(DrainError::NowhereToGo);
        }
        for report in seen.iter_mut().filter_map(|other| other.report.as_mut()) {
            report.draining |= report.more.about_to_drain;
        }
        match self.why_needed(&seen) {
            Some(why) if !force => return Err(DrainError::NoMajority(why)),
            _ => self.start(),
        }
        Ok(())
    }

    /// Returns why the cluster would lose a majority if this node stopped.
    pub fn why_needed(&self, seen: &[Seen]) -> Option<String> {
        let node = self.nodes.node();
        let groups = node.groups().into_iter();
        let voters: Vec<Vec<_>> = groups.map(|group| group.voters.into_iter().map(node_of).collect()).collect();
        let staying = seen.iter().filter(|other| other.stays()).map(|other| other.node).collect();
        let Some(lacking) = lacking_without(node.id(), &voters, &staying) else {
            let links = links::between(&self.nodes.healths()).into_iter();
            let broken = links.filter(|(_, link)| link.is_none()).map(|(pair, _)| pair).collect();
            let (one, other) = split_without(node.id(), &voters, &staying, &broken)?;
            return Some(format!("{NO_MAJORITY}: nodes {one} and {other} cannot reach each other"));
        };
        let state = |node| seen.iter().find(|other| other.node == node).map_or("unreachable", Seen::state);
        let each: Vec<_> = lacking.into_iter().map(|node| format!("node {node} is {}", state(node))).collect();
        let why = if each.is_empty() { "fewer than three nodes vote".to_owned() } else { each.join(", and ") };
        Some(format!("{NO_MAJORITY}: {why}"))
    }

    /// Begins to drain without any check, unless a drain is in progress.
    pub(super) fn start(&self) {
        let mut running = self.running.lock();
        if running.is_some() {
            return;
        }
        let stop = self.stopped.child_token();
        *running = Some(stop.clone());
        *self.phase.lock() = DrainPhase::Leaders;
        self.nodes.leaving().set_draining(true);
        tracing::info!(
            "draining: leaders first, then sessions; \
             `rove-server cluster drain --undo` cancels it"
        );
        self.tasks.spawn(drain(self.nodes.clone(), *self.stay.lock(), self.phase.clone(), stop));
    }

    /// Cancels the drain. The node accepts new sessions and may lead again.
    pub fn undo(&self) {
        if let Some(running) = self.running.lock().take() {
            running.cancel();
            *self.phase.lock() = DrainPhase::Serving;
            self.nodes.leaving().stop_asking(Why::Drain);
            self.nodes.leaving().set_draining(false);
            tracing::info!("the drain was cancelled");
        }
    }

    pub fn progress(&self) -> DrainProgress {
        let phase = *self.phase.lock();
        let warning = if phase == DrainPhase::Serving { None } else { self.why_needed(&self.nodes.seen()) };
        DrainProgress { phase, leaders: self.nodes.node().led().len(), sessions: self.nodes.sessions(), warning }
    }

    /// Stops the drain task, and waits for its end.
    pub async fn stop(&self) {
        self.stopped.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

/// Drains until `stop` is cancelled.
async fn drain(nodes: Arc<Nodes>, stay: Duration, phase: Arc<Mutex<DrainPhase>>, stop: CancellationToken) {
    let work = async {
        // `duties` hands the leaderships over, because the node is draining.
        leads_nothing(&nodes, LEADERS_MOVE_WITHIN).await;
        *phase.lock() = DrainPhase::Sessions;
        nodes.leaving().ask_to_drain(stay);
        loop {
            let drained = nodes.sessions() == 0 && nodes.node().led().is_empty();
            let now = if drained { DrainPhase::Drained } else { DrainPhase::Sessions };
            let before = std::mem::replace(&mut *phase.lock(), now);
            if drained && before != DrainPhase::Drained {
                tracing::info!("drained: this node leads no partition and has no sessions");
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    };
    tokio::select! {
        () = work => {}
        () = stop.cancelled() => {}
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::NodeId;

    use super::*;
    use crate::cluster::About;
    use rove_server_node::engine::{Node, NodeConfig, Sinks};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_without_a_ready_peer_does_not_drain() {
        let dir = tempfile::tempdir().unwrap();
        let (node, runner) = Node::start(NodeConfig::new(dir.path(), NodeId(1)), Sinks::none()).unwrap();
        let nodes = Nodes::new(node, About::default(), Arc::new(|| 0), Arc::default(), None);
        let drainer = Drainer::new(nodes.clone(), Duration::from_secs(1));
        assert_eq!(drainer.begin(true).await, Err(DrainError::NowhereToGo));
        assert_eq!(drainer.progress().phase, DrainPhase::Serving);
        assert!(!nodes.leaving().is_draining());
        // There is no drain to cancel.
        drainer.undo();
        assert_eq!(drainer.progress().phase, DrainPhase::Serving);
        drainer.stop().await;
        runner.stop().await.unwrap();
    }

    /// A node that leaves its cluster starts a drain at every check, also while it stops.
    #[tokio::test]
    async fn a_drain_that_starts_during_the_stop_does_not_hold_it_up() {
        let dir = tempfile::tempdir().unwrap();
        let (node, _runner) = Node::start(NodeConfig::new(dir.path(), NodeId(1)), Sinks::none()).unwrap();
        let nodes = Nodes::new(node, About::default(), Arc::new(|| 0), Arc::default(), None);
        let drainer = Drainer::new(nodes, Duration::from_secs(1));
        drainer.start();
        let mut stopping = std::pin::pin!(drainer.stop());
        assert!(futures::poll!(&mut stopping).is_pending(), "the first drain has not ended yet");
        drainer.start();
        assert!(tokio::time::timeout(Duration::from_secs(60), stopping).await.is_ok());
    }
}
