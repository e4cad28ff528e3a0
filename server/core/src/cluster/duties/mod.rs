//! Decides about the *duties* of a node: which partitions it leads, and whether its sessions may
//! stay.
//!
//! A node hands over all leaderships while it drains or stops, while its clock is wrong, while its
//! disk is almost full, and while it is [degraded](Degradation). It hands over single ones if their
//! store is stuck, or if another node is better placed in the network. Otherwise leaderships are
//! spread evenly over the well placed nodes. If a handover fails although users wait for it, the
//! node resigns. A slow disk is no reason to hand over a partition whose every majority needs it.
//!
//! Sessions are asked to move when a node has been unable to take their posts for a while: see
//! [`Trouble`].
//!
//! [`Duties::decide`] is called again and again, and remembers little. A handover that has failed
//! is decided again.

mod clock;
mod degradation;
mod disk;
mod lag;
mod position;
mod spreading;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{NodeId, PartitionId};

use super::health::Health;
pub use clock::ClockLook;
use clock::ClockWatch;
pub use degradation::Degradation;
use degradation::DegradationWatch;
use disk::Reserve;
pub use lag::Indices;
use lag::LagWatch;
use position::Advantage;
use spreading::Spreader;

/// The most entries that a new leader may lack. They are sent to it first, and nothing is proposed
/// during that time: a pause of a few milliseconds.
pub(crate) const MAX_LAG: u64 = 1_024;

/// Milliseconds without a majority before sessions are asked to move. An election usually ends
/// earlier.
const CUT_OFF_MS: u64 = 2_000;
/// The same for a disk that is almost full. A compaction may free its space again at once.
const LOW_MS: u64 = 2_000;
/// Milliseconds for which another node must be better placed. Reports are up to a second old, so a
/// node that has died still looks reachable from the others for a while.
const MISPLACED_MS: u64 = 2_000;
/// Milliseconds after which a leader gives up a handover that users wait for, and resigns. A
/// handover takes three round trips.
const RESIGN_MS: u64 = 1_500;
/// The syncs of the heir that a handover takes: of the last entries and of its vote, each after the
/// one before, and two as a margin.
const HANDOVER_SYNCS: u32 = 6;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The leader of each partition, the directory included. `None`: no leader is known.
    pub leaders: BTreeMap<PartitionId, Option<NodeId>>,
    pub voters: BTreeMap<PartitionId, Vec<NodeId>>,
    /// The health of this node, and of the others that have reported theirs lately.
    pub health: BTreeMap<NodeId, Health>,
    /// Whether this node has caught up since its start.
    pub has_started: bool,
    /// The nodes that may take over leaderships, perhaps with this node. Each has the number of
    /// entries that it lacks, for the partitions in which it votes.
    pub heirs: BTreeMap<NodeId, BTreeMap<PartitionId, u64>>,
    /// The replicas that apply entries, of this node and of those that have reported lately.
    pub replicas: BTreeMap<NodeId, BTreeMap<PartitionId, Indices>>,
    /// The partitions that this node cannot apply at present, because their writer makes no
    /// progress.
    pub stalled: BTreeSet<PartitionId>,
    /// Whether this node is draining or stopping.
    pub leaving: bool,
    /// Whether this node has caught up but reaches no leader of some partition, in a cluster of
    /// several nodes.
    pub cut_off: bool,
    /// Whether another node is ready for clients, and not draining.
    pub has_ready_peer: bool,
    /// Milliseconds by which the clocks of the other nodes are ahead of this one's.
    pub others_ahead_ms: Vec<i64>,
    /// Free bytes on the disk of the data directory, if known, and the bytes that must stay free.
    pub disk: Option<(u64, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandOver {
    pub partition: PartitionId,
    /// The nodes to ask, best first.
    pub heirs: Vec<NodeId>,
}

/// The reason why a node cannot take posts that other nodes may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// Other nodes may have the majority that this one lacks.
    NoMajority,
    Degraded(Degradation),
    LowDisk,
}

/// The time since which a condition holds.
#[derive(Debug, Default)]
struct Since(Option<u64>);

impl Since {
    /// Returns whether the condition has held for `least_ms` without a break.
    fn lasts(&mut self, holds: bool, least_ms: u64, now_ms: u64) -> bool {
        self.0 = holds.then(|| self.0.unwrap_or(now_ms));
        self.0.is_some_and(|since| now_ms.saturating_sub(since) >= least_ms)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decision {
    pub hand_over: Vec<HandOver>,
    /// The partitions that this node stops leading at once.
    pub resign: Vec<PartitionId>,
    /// Why this node is not ready and must not lead, although it runs and reaches the leaders.
    pub degradation: Option<Degradation>,
    /// The other nodes that have given up their duties because they are slow, and that no majority
    /// needs. Requests about files treat them as absent, instead of waiting for them.
    pub avoided: BTreeSet<NodeId>,
    /// Why sessions are asked to move, if they are.
    pub move_sessions: Option<Trouble>,
    pub clock: ClockLook,
    /// Whether the disk is almost full. Commands of clients are refused then.
    pub disk_low: bool,
}

/// Decides for one node. See the [module](self).
#[derive(Debug)]
pub struct Duties {
    me: NodeId,
    clock: ClockWatch,
    disk: Reserve,
    lag: LagWatch,
    spreader: Spreader,
    degradation: DegradationWatch,
    cut_off: Since,
    low: Since,
    /// For each partition that this node leads: since when another node is better placed, and since
    /// when users wait for a handover.
    led: BTreeMap<PartitionId, (Since, Since)>,
}

impl Duties {
    pub fn new(me: NodeId, now_ms: u64) -> Self {
        Self {
            me,
            clock: ClockWatch::default(),
            disk: Reserve::default(),
            lag: LagWatch::default(),
            spreader: Spreader::new(me, now_ms),
            degradation: DegradationWatch::default(),
            cut_off: Since::default(),
            low: Since::default(),
            led: BTreeMap::new(),
        }
    }

    /// Returns the duties of this moment. `now_ms` is a clock that never goes back.
    pub fn decide(&mut self, view: &View, now_ms: u64) -> Decision {
        let clock = self.clock.look(&view.others_ahead_ms);
        let disk_low = match view.disk {
            Some((free, reserve)) => self.disk.look(free, reserve),
            None => self.disk.is_low(),
        };
        let lagging = self.lag.look(&view.replicas, now_ms);
        let degradation = self.degradation.look(view, self.me, &lagging, now_ms);
        let move_sessions = self.trouble(view, degradation, disk_low, now_ms);
        // If a majority needs a slow disk, a handover interrupts the service for several syncs.
        let is_cheap = degradation::has_quick_heir(view, self.me) && !self.degradation.is_needed();
        let (misplaced, resign) = self.review_leaderships(view, degradation, now_ms);
        // The spreader must see every change, even if its decision is not used.
        let spread = self.spreader.decide(view, now_ms);
        let has_degraded_disk = matches!(degradation, Some(Degradation::Slow(part)) if part.uses_disk());
        let gives_all = view.leaving || clock.far || disk_low || (degradation.is_some() && !has_degraded_disk);
        let gives_stalled = is_cheap && degradation::has_heir_past_the_stall(view, self.me);
        let gives = |partition| {
            let is_slow = has_degraded_disk || (gives_stalled && view.stalled.contains(&partition));
            let is_held_up = is_slow && !degradation::leads_despite_its_disk(view, self.me, partition);
            gives_all || is_held_up || misplaced.contains(&partition)
        };
        let mut hand_over = self.give(view, gives);
        if is_cheap && hand_over.is_empty() && view.stalled.is_empty() {
            // Nothing is proposed during a handover, and a node that lags takes long to take over.
            hand_over.extend(spread.filter(|spread| !spread.heirs.iter().any(|heir| lagging.contains_key(heir))));
        }
        let avoided = degradation::avoided(view, self.me);
        Decision { hand_over, resign, degradation, avoided, move_sessions, clock, disk_low }
    }

    /// Returns the partitions that a better placed node should lead, and those from which this node
    /// resigns.
    fn review_leaderships(
        &mut self,
        view: &View,
        degradation: Option<Degradation>,
        now_ms: u64,
    ) -> (Vec<PartitionId>, Vec<PartitionId>) {
        let mine = view.leaders.iter().filter(|(_, leader)| **leader == Some(self.me)).map(|(partition, _)| *partition);
        let mine: Vec<PartitionId> = mine.collect();
        self.led.retain(|partition, _| mine.contains(partition));
        let mut misplaced = Vec::new();
        let mut resign = Vec::new();
        for partition in mine {
            let (worse, urgent) = self.led.entry(partition).or_default();
            let reason = position::reason_to_move(view, self.me, partition);
            let is_misplaced = worse.lasts(reason.is_some(), MISPLACED_MS, now_ms);
            if is_misplaced {
                misplaced.push(partition);
            }
            let is_urgent = degradation.is_some() || (is_misplaced && reason == Some(Advantage::ReachesMore));
            let resign_ms = resign_after_ms(view, self.me, partition, degradation);
            if urgent.lasts(is_urgent, resign_ms, now_ms) && position::others_can_elect(view, self.me, partition) {
                resign.push(partition);
            }
        }
        (misplaced, resign)
    }

    fn trouble(
        &mut self,
        view: &View,
        degradation: Option<Degradation>,
        disk_low: bool,
        now_ms: u64,
    ) -> Option<Trouble> {
        let cut_off = self.cut_off.lasts(view.cut_off, CUT_OFF_MS, now_ms);
        let low = self.low.lasts(disk_low, LOW_MS, now_ms);
        if let Some(degradation) = degradation {
            Some(Trouble::Degraded(degradation))
        } else if cut_off {
            Some(Trouble::NoMajority)
        } else {
            // If all disks are full, sessions would go round in circles.
            (low && view.has_ready_peer).then_some(Trouble::LowDisk)
        }
    }

    /// Hands over the leaderships of this node that `gives` selects, spread over the other nodes.
    fn give(&self, view: &View, gives: impl Fn(PartitionId) -> bool) -> Vec<HandOver> {
        let mut leaders = view.leaders.clone();
        let mine = view.leaders.iter().filter(|(_, leader)| **leader == Some(self.me)).map(|(partition, _)| *partition);
        let mine = mine.filter(|partition| gives(*partition));
        let mut given = Vec::new();
        for partition in mine {
            let heirs = heirs(&leaders, view, self.me, partition);
            if let Some(heir) = heirs.first() {
                leaders.insert(partition, Some(*heir));
                given.push(HandOver { partition, heirs });
            }
        }
        given
    }
}

/// Returns for how long the leader `me` tries a handover that users wait for.
fn resign_after_ms(view: &View, me: NodeId, partition: PartitionId, degradation: Option<Degradation>) -> u64 {
    match degradation {
        // A handover over poor links takes longer than an election without this node.
        Some(Degradation::PoorLinks) => 0,
        Some(Degradation::Slow(_) | Degradation::Lagging) => RESIGN_MS,
        // A slow heir would win an election no sooner.
        None => {
            let best = heirs(&view.leaders, view, me, partition).first().and_then(|heir| view.health.get(heir));
            let writes = best.map(Health::sync_time).unwrap_or_default().saturating_mul(HANDOVER_SYNCS);
            RESIGN_MS.saturating_add(u64::try_from(writes.as_millis()).unwrap_or(u64::MAX))
        }
    }
}

/// Returns the nodes that may take over a partition from `me`, best first.
fn heirs(
    leaders: &BTreeMap<PartitionId, Option<NodeId>>,
    view: &View,
    me: NodeId,
    partition: PartitionId,
) -> Vec<NodeId> {
    let votes = |(node, lacks): (&NodeId, &BTreeMap<PartitionId, u64>)| Some((*node, *lacks.get(&partition)?));
    let others = view.heirs.iter().filter_map(votes).filter(|(node, _)| *node != me);
    let mut heirs = rank(others.map(|(node, lacks)| Candidate { node, lacks, leads: leads(leaders, node) }));
    heirs.sort_by_key(|heir| (!position::is_well_placed(view, *heir, partition), !degradation::is_quick(view, *heir)));
    heirs
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidate {
    pub(crate) node: NodeId,
    pub(crate) lacks: u64,
    pub(crate) leads: usize,
}

/// Sorts candidates, best first: those that lack at most [`MAX_LAG`] entries, and among them the
/// one that leads least.
pub(crate) fn rank(candidates: impl Iterator<Item = Candidate>) -> Vec<NodeId> {
    let mut ranked: Vec<_> = candidates.map(|one| (one.lacks > MAX_LAG, one.leads, one.lacks, one.node)).collect();
    ranked.sort_unstable();
    ranked.into_iter().map(|(.., node)| node).collect()
}

fn leads(leaders: &BTreeMap<PartitionId, Option<NodeId>>, node: NodeId) -> usize {
    leaders.values().filter(|leader| **leader == Some(node)).count()
}
