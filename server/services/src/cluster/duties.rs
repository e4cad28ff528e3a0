//! Carries out the decisions of [`rove_core::cluster::duties`]: hands over leaderships, and asks
//! sessions to move.
//!
//! This work has a thread of its own, which never waits for a disk. So it goes on while any other
//! thread of the node is stuck.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use rove_core::cluster::duties::{ClockLook, Duties, HandOver, Indices, Trouble, View};
use rove_core::cluster::health::{Activity, Health, LinkSample, Monitor, Part};
use rove_core::raft::{Group, node_of};
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::engine::{NodeStats, Role};
use rove_server_node::interconnect::PeerStatus;
use rove_server_node::storage::space::Space;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::health::{OwnHealth, slowness};
use crate::cluster::{Nodes, Seen};

/// Time between two decisions. At 500 MB/s, the reserve of the disk lasts for several of them.
const DECIDE_EVERY: Duration = Duration::from_millis(250);

/// The measurements that the runtime of the sessions takes.
struct Samples {
    /// Grows while that runtime runs its tasks.
    pulses: AtomicU64,
    /// The free bytes of the disk, if they are known.
    free: Mutex<Option<u64>>,
}

/// Asks the other nodes for their reports, decides and acts, until `stop`. `reserve` is the number
/// of bytes that must stay free on the disk; `space` returns the free space.
pub async fn watch(
    nodes: Arc<Nodes>,
    reserve: Arc<AtomicU64>,
    space: impl Fn() -> io::Result<Space> + Send + Sync + 'static,
    stop: CancellationToken,
) {
    // The first decision must know a full disk, or the node would be ready for a moment.
    let samples = Arc::new(Samples { pulses: AtomicU64::new(0), free: Mutex::new(free_bytes(space())) });
    // Dropping the set ends both tasks.
    let mut sampling = JoinSet::new();
    sampling.spawn(pulse(samples.clone()));
    sampling.spawn(measure_space(samples.clone(), Arc::new(space)));
    // The thread also ends if this future is dropped.
    let stop = stop.child_token();
    let _stops = stop.clone().drop_guard();
    let thread = spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        runtime.block_on(async {
            tokio::join!(nodes.clone().watch(stop.clone()), decide(&nodes, &reserve, &samples, &stop))
        });
        nodes.health.lock().measured_at = None;
        io::Result::Ok(())
    });
    if let Err(error) = thread.await.unwrap_or_else(|error| Err(error.into())) {
        tracing::error!(%error, "the thread that checks the health of the nodes has failed: restart the node");
    }
}

async fn pulse(samples: Arc<Samples>) {
    loop {
        samples.pulses.fetch_add(1, Ordering::Relaxed);
        tokio::time::sleep(DECIDE_EVERY).await;
    }
}

async fn measure_space(samples: Arc<Samples>, space: Arc<dyn Fn() -> io::Result<Space> + Send + Sync>) {
    loop {
        tokio::time::sleep(DECIDE_EVERY).await;
        let space = space.clone();
        let Ok(measured) = spawn_blocking(move || space()).await else { return };
        *samples.free.lock() = free_bytes(measured);
    }
}

fn free_bytes(measured: io::Result<Space>) -> Option<u64> {
    let measured = measured.inspect_err(|error| tracing::error!(%error, "the free space of data_dir cannot be read"));
    measured.ok().map(|space| space.free)
}

async fn decide(nodes: &Nodes, reserve: &AtomicU64, samples: &Samples, stop: &CancellationToken) {
    let node = nodes.node();
    let began = Instant::now();
    let mut duties = Duties::new(node.id(), 0);
    let mut monitor = Monitor::default();
    let mut draining = nodes.leaving().draining();
    let mut look = tokio::time::interval(DECIDE_EVERY);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut moving = FuturesUnordered::new();
    let mut stalled = BTreeSet::new();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            Some(()) = moving.next(), if !moving.is_empty() => continue,
            _ = look.tick() => {}
            // A handover that is stuck must not delay those of a drain.
            Ok(()) = draining.changed() => moving.clear(),
        }
        let free = *samples.free.lock();
        let disk = free.map(|free| (free, reserve.load(Ordering::Relaxed)));
        if let Some((free, reserve)) = disk {
            node.set_disk_spare(free.saturating_sub(2 * reserve));
        }
        let now_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let wall_ms = node.clock().wall_ms();
        let (others, sure_ahead_ms) = nodes.clocks(wall_ms);
        node.clock().look(wall_ms, &others, &sure_ahead_ms);
        let health = measure(nodes, &mut monitor, samples, now_ms);
        let view = view(nodes, health.clone(), disk, others.ahead_ms);
        let decision = duties.decide(&view, now_ms);
        node.adapt(monitor.delays(&health, &view.health), &decision);
        let own =
            OwnHealth { health: Some(health), measured_at: Some(Instant::now()), degradation: decision.degradation };
        let before = std::mem::replace(&mut *nodes.health.lock(), own);
        show_health(&before.health.unwrap_or_default(), &view.health[&node.id()]);
        show_stalled(&stalled, &view.stalled);
        stalled = view.stalled;
        show_disk(node.stats(), decision.disk_low, free);
        show_clock(node.stats(), decision.clock);
        ask_sessions(nodes, decision.move_sessions);
        if !decision.resign.is_empty() {
            tracing::warn!(partitions = ?decision.resign, "no other node has taken over: this node stops leading");
        }
        // The next handovers are decided when the last ones have ended.
        if moving.is_empty() {
            moving.extend(decision.hand_over.into_iter().map(|one| hand_over(nodes, one)));
        }
    }
}

fn measure(nodes: &Nodes, monitor: &mut Monitor, samples: &Samples, now_ms: u64) -> Health {
    let sessions = Activity { part: Part::Sessions, finished: samples.pulses.load(Ordering::Relaxed), is_busy: true };
    let sample = |link: PeerStatus| {
        let sample = |round_trip| LinkSample { round_trip, sent: link.sent_packets, lost: link.lost_packets };
        (link.node, link.rtt.map(sample))
    };
    monitor.look(&nodes.node().vitals(sessions), &nodes.links().into_iter().map(sample).collect(), now_ms)
}

/// Returns the cluster as this node sees it.
fn view(nodes: &Nodes, health: Health, disk: Option<(u64, u64)>, others_ahead_ms: Vec<i64>) -> View {
    let node = nodes.node();
    let replicas = node.partition_stats();
    let own: BTreeMap<_, _> = replicas.iter().map(|replica| (replica.partition, replica.last)).collect();
    let lacks = |seen: Seen| {
        let replicas = seen.report.into_iter().flat_map(|report| report.partitions);
        let voters = replicas.filter(|replica| replica.role() != Some(Role::Learner));
        let lacks = voters.filter_map(|replica| {
            let needed = *own.get(&replica.partition)?;
            Some((replica.partition, needed.saturating_sub(replica.applied)))
        });
        (seen.node, lacks.collect())
    };
    // If a partition is halted on all nodes, its sessions would go round in circles.
    let is_halted = |partition| replicas.iter().any(|one| one.partition == partition && one.role == Role::Halted);
    let halted = node.unreachable().into_iter().all(is_halted);
    // A damaged leader keeps its state while others wait for a copy, but it cannot send one.
    let is_damaged = node.stats().state_damaged.get() != 0;
    let has_ready_peer = nodes.has_ready_peer();
    let mut healths = nodes.reported_healths();
    healths.insert(node.id(), health);
    let seen = nodes.seen();
    let voters = |group: Group| group.voters.into_iter().map(node_of).collect();
    View {
        voters: (0..).map(PartitionId).zip(node.groups().into_iter().map(voters)).collect(),
        health: healths,
        has_started: node.has_started(),
        leaders: own.keys().map(|partition| (*partition, node.leader(*partition))).collect(),
        replicas: seen.iter().filter_map(applying_replicas).collect(),
        heirs: seen.into_iter().filter(Seen::may_lead).map(lacks).collect(),
        stalled: replicas.iter().filter(|replica| replica.stalled).map(|replica| replica.partition).collect(),
        // A node that copies its state should not lead: it cannot serve what it would decide.
        leaving: nodes.leaving().is_draining() || node.is_restoring() || is_damaged,
        // A node that is still starting has had no time to get sessions.
        cut_off: !nodes.is_alone() && node.has_started() && !node.is_ready() && (!halted || has_ready_peer),
        has_ready_peer,
        others_ahead_ms,
        disk,
    }
}

/// Returns the indices of a node's replicas that apply entries, unless its report is stale.
fn applying_replicas(seen: &Seen) -> Option<(NodeId, BTreeMap<PartitionId, Indices>)> {
    if !seen.is_recent() {
        return None;
    }
    let report = seen.report.as_ref()?;
    let applying = report.partitions.iter().filter(|one| !matches!(one.role(), Some(Role::Restoring | Role::Halted)));
    let indices = applying.map(|one| (one.partition, Indices { committed: one.committed, applied: one.applied }));
    Some((seen.node, indices.collect()))
}

async fn hand_over(nodes: &Nodes, HandOver { partition, heirs }: HandOver) {
    for to in heirs {
        match nodes.node().hand_over(partition, to).await {
            Ok(()) => {
                tracing::info!(%partition, %to, "another node has taken over a leadership");
                return;
            }
            Err(error) => tracing::info!(%partition, %to, %error, "a leadership was not handed over"),
        }
    }
}

/// Waits until this node leads nothing, at most for `timeout`.
pub async fn leads_nothing(nodes: &Nodes, timeout: Duration) {
    let me = Some(nodes.node().id());
    let mut leaders = nodes.node().leaders();
    let gone = leaders.wait_for(|leaders| !leaders.contains(&me));
    if tokio::time::timeout(timeout, gone).await.is_err() {
        let left: Vec<PartitionId> = nodes.node().led();
        tracing::warn!(
            ?left,
            "no other node has taken over: \
             an election follows when this node stops"
        );
    }
}

/// Asks sessions to reconnect to other nodes while this one cannot take their posts. They may stay,
/// because this node still serves history.
fn ask_sessions(nodes: &Nodes, trouble: Option<Trouble>) {
    if !nodes.leaving().set_trouble(trouble) {
        return;
    }
    let sessions = nodes.sessions();
    match trouble {
        Some(Trouble::NoMajority) => tracing::warn!(
            partitions = ?nodes.node().unreachable(),
            sessions,
            "this node reaches no majority: it serves only history, rejects messages, and asks its \
             sessions to reconnect to other nodes. Check the network between the nodes, and \
             `rove-server cluster status` on each"
        ),
        Some(Trouble::Degraded(degradation)) => tracing::warn!(
            sessions,
            "this node is not ready, stops leading where others can take over, and asks its sessions to reconnect to other nodes: {}",
            nodes.describe(degradation)
        ),
        Some(trouble @ Trouble::LowDisk) => {
            tracing::warn!(
                ?trouble,
                sessions,
                "because of its disk, this node asks its sessions to reconnect to other nodes"
            );
        }
        None => tracing::info!("this node has recovered, or no other node can take over: its sessions may stay"),
    }
}

fn show_health(before: &Health, now: &Health) {
    let lasting = |health: &Health| health.slowest.filter(|slowest| slowest.lasts);
    if let (None, Some(slowest)) = (lasting(before), lasting(now)) {
        tracing::warn!("this node {}", slowness(slowest));
    }
    let is_poor = |health: &Health, peer: &NodeId| health.links.get(peer).is_some_and(|link| link.is_poor);
    for peer in now.links.keys().filter(|peer| is_poor(now, peer) && !is_poor(before, peer)) {
        tracing::warn!(%peer, "the link to the node is very slow, or loses many packets: check the network");
    }
}

fn show_stalled(before: &BTreeSet<PartitionId>, now: &BTreeSet<PartitionId>) {
    if now.difference(before).next().is_some() {
        tracing::warn!(
            partitions = ?now,
            "the disk is too slow for the state of some partitions, or the process has stood still: other \
             nodes take over as their leaders if they are better off. Check the load and the health of the disk"
        );
    } else if now.is_empty() && !before.is_empty() {
        tracing::info!("the disk has caught up with the state of all partitions");
    }
}

fn show_disk(stats: &NodeStats, low: bool, free: Option<u64>) {
    let Some(free) = free else { return };
    // Some file systems report a size without a limit.
    stats.disk_free_bytes.set(free.min(i64::MAX.cast_unsigned()));
    let was = stats.disk_low.set(low.into()) != 0;
    if low && !was {
        tracing::error!(
            free_mib = free >> 20,
            "the disk of data_dir is almost full: new messages and requests are answered with \
             Busy, and other nodes take over as leaders. Free some space; the node then recovers by \
             itself"
        );
    } else if was && !low {
        tracing::info!(free_mib = free >> 20, "the disk of data_dir has free space again");
    }
}

fn show_clock(stats: &NodeStats, looked: ClockLook) {
    stats.clock_ahead_milliseconds.set(looked.ahead_ms);
    stats.clock_off_milliseconds.set(looked.ahead_ms.saturating_abs().cast_unsigned());
    let was = stats.clock_far.set(looked.far.into()) != 0;
    if looked.far && !was {
        tracing::error!(
            ahead_ms = looked.ahead_ms,
            "this node's clock differs too much from the clocks of the other nodes: it cannot \
             lead. Set the clock, and let the system synchronize it (chrony, systemd-timesyncd)"
        );
    } else if was && !looked.far {
        tracing::info!(
            ahead_ms = looked.ahead_ms,
            "the clock agrees with the other nodes again; \
             this node may lead"
        );
    }
}

#[cfg(test)]
mod tests {
    use rove_core::command::{Actor, ConversationCommand, Gate};
    use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId};
    use rove_protocol::registry::ErrorCode;

    use super::*;
    use crate::cluster::About;
    use rove_server_node::engine::{Node, NodeConfig, ProposeError, Sinks};

    #[test]
    fn commands_are_refused_as_busy_while_the_disk_is_almost_full() {
        let dir = tempfile::tempdir().unwrap();
        let (node, runner) = Node::start(NodeConfig::new(dir.path(), NodeId(1)), Sinks::none()).unwrap();
        let nodes = Nodes::new(node.clone(), About::default(), Arc::new(|| 0), Arc::default(), None);
        let propose_with = |low| {
            show_disk(node.stats(), low, Some(1));
            let actor = Actor { account: AccountId(1), device: DeviceId(1) };
            let peer = AccountId(2);
            let partition = node.partition_of(ConversationId::direct(AccountId(1), peer));
            node.propose_conversation(partition, &ConversationCommand::CreateDirect { actor, peer }).map(drop)
        };
        assert_eq!(propose_with(true), Err(ProposeError::DiskLow));
        assert_eq!(ProposeError::DiskLow.code(), ErrorCode::Busy);
        assert!(!nodes.own().ready, "no leadership moves to it");
        // Commands of the cluster itself are still accepted.
        let gate = ConversationCommand::Gate { number: 1, gate: Gate::DeviceRevoked(DeviceId(9)) };
        assert!(node.propose_conversation(PartitionId(1), &gate).is_ok());
        assert_eq!(propose_with(false), Ok(()));
        assert_eq!(node.stats().commands_refused_disk.get(), 1);
        runner.stop_blocking().unwrap();
    }
}
