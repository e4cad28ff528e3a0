//! Decides whether a node is so much worse than another one that it gives up all duties.
//!
//! A node is *degraded* if a part of it is slow for seconds, if its links to the voters are poor,
//! or if it lags for long, and another node is better off. If all nodes are slow, or the node is
//! alone, it keeps serving. So it does if its log is slow, and the others have no majority without
//! it.

use std::collections::BTreeSet;
use std::time::Duration;

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::{NodeId, PartitionId};

use super::lag::Lagging;
use super::{MISPLACED_MS, RESIGN_MS, Since, View, position};
use crate::cluster::health::{Health, Part, SLOW};

/// The time without symptoms after which a node serves again. It doubles with each relapse, because
/// a disk may be slow only under the load of clients.
const WAIT_MS: Backoff<u64> = Backoff::new(5_000, 160_000);
/// Symptoms that return within this time are a relapse.
const RELAPSE_WITHIN_MS: u64 = 2 * WAIT_MS.longest;

/// Another node is better off if its slowest part is this many times as fast. It stays so down to
/// half of that, so that the verdict does not flap.
const FASTER: u32 = 4;

/// A replica thread that stands still for this long is stuck. Its connections have timed out then.
const STUCK: Duration = Duration::from_secs(3);

/// A slow disk whose operation takes this long has begun to hang.
const HANGS: Duration = Duration::from_secs(10);

/// The time within which a leader moves away from a poor link, if another voter is better placed.
const LEADER_MOVES_MS: u64 = MISPLACED_MS + RESIGN_MS + 1_000;

/// The time for which a node may lag. A burst of posts is applied sooner.
const LAG_LASTS_MS: u64 = 3_000;

/// The reason why a node gives up its duties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Degradation {
    Slow(Part),
    /// The node has only poor links to the other voters of some partition, or a poor link to a
    /// leader that does not move.
    PoorLinks,
    /// The node applies the entries seconds after the others, and its clients wait for that.
    Lagging,
}

#[derive(Debug, Default)]
pub(super) struct DegradationWatch {
    /// The last symptom, until the node has recovered.
    symptom: Option<Degradation>,
    seen_ms: Option<u64>,
    wait_ms: u64,
    poor_link_to_leader: Since,
    lag: Since,
    /// True if another node was healthier than this one at the last decision.
    is_degraded: bool,
    /// True if the log has finished slow writes since the symptom began.
    has_slow_log: bool,
    /// True if commits waited for the slow log of this node at the last decision, whichever node
    /// leads.
    is_needed: bool,
}

impl DegradationWatch {
    /// Returns the degradation for which the node gives up its duties now. After a symptom, it does
    /// so while it is one of the `lagging` nodes: its clients would wait for the whole backlog.
    pub(super) fn look(&mut self, view: &View, me: NodeId, lagging: &Lagging, now_ms: u64) -> Option<Degradation> {
        let own = view.health.get(&me)?;
        let lags = lagging.contains_key(&me);
        // Such a node hears nothing of the others, and serves nobody.
        if own.slowest.is_some_and(|slowest| slowest.part == Part::Replicas && slowest.waiting >= STUCK) {
            return Some(Degradation::Slow(Part::Replicas));
        }
        let is_poor = |leader: &NodeId| own.links.get(leader).is_some_and(|link| link.is_poor);
        let has_poor_link = view.leaders.values().flatten().any(is_poor);
        let is_stranded = self.poor_link_to_leader.lasts(has_poor_link, LEADER_MOVES_MS, now_ms);
        let lags_alone = lags_alone(view, me, lagging);
        let is_behind = self.lag.lasts(lags_alone && view.has_started, LAG_LASTS_MS, now_ms)
            && self.symptom.is_none_or(|earlier| earlier == Degradation::Lagging);
        let symptom = symptom(view, me, own)
            .or(is_stranded.then_some(Degradation::PoorLinks))
            .or(is_behind.then_some(Degradation::Lagging));
        // The replay of a log keeps the state busy for long, but writes little to the log.
        let counts = view.has_started || matches!(symptom, Some(Degradation::Slow(Part::Log | Part::DataDir)));
        self.note(if counts { symptom } else { None }, lags, now_ms);
        let faster = if std::mem::take(&mut self.is_degraded) { FASTER / 2 } else { FASTER };
        self.has_slow_log = self.symptom.is_some() && (self.has_slow_log || own.sync * FASTER >= SLOW);
        let is_only_slow = own.slowest.is_none_or(|slowest| slowest.part.uses_disk() && slowest.waiting < HANGS);
        self.is_needed = self.has_slow_log && is_only_slow && completes_a_majority(view, me);
        let degradation = self.symptom?;
        if self.is_needed && degradation != Degradation::PoorLinks {
            return None;
        }
        let is_better = |health: &Health| match degradation {
            Degradation::Slow(_) => health.delay().max(health.sync) * faster <= own.delay().max(SLOW),
            Degradation::PoorLinks => health.links.values().any(|link| !link.is_poor),
            Degradation::Lagging => !lags,
        };
        // A node of an older release reports no health.
        let mut others = view.heirs.keys().filter(|node| **node != me);
        self.is_degraded = lags_alone || others.any(|node| view.health.get(node).is_none_or(is_better));
        self.is_degraded.then_some(degradation)
    }

    /// Returns whether a handover would help nobody, because the others need this node's log.
    pub(super) fn is_needed(&self) -> bool {
        self.is_needed
    }

    fn note(&mut self, symptom: Option<Degradation>, lags: bool, now_ms: u64) {
        let quiet_ms = self.seen_ms.map(|seen_ms| now_ms.saturating_sub(seen_ms));
        if symptom.is_none() {
            self.symptom.take_if(|_| !lags && quiet_ms >= Some(self.wait_ms));
            return;
        }
        if self.symptom.is_none() {
            let is_relapse = quiet_ms.is_some_and(|quiet_ms| quiet_ms < RELAPSE_WITHIN_MS);
            self.wait_ms = if is_relapse { WAIT_MS.after(self.wait_ms) } else { WAIT_MS.first };
        }
        self.symptom = symptom;
        self.seen_ms = Some(now_ms);
    }
}

/// Returns whether `me` lags for a reason of its own: another node keeps up, and no leader lags
/// more. The followers of such a leader get their entries late.
fn lags_alone(view: &View, me: NodeId, lagging: &Lagging) -> bool {
    let Some(own) = lagging.get(&me) else { return false };
    let keeps_up = |node: &NodeId| {
        let slowest = view.health.get(node).and_then(|health| health.slowest);
        let is_far_ahead = lagging.get(node).is_none_or(|lacks| lacks * u64::from(FASTER) < *own);
        is_far_ahead && slowest.is_none_or(|slowest| !slowest.lasts)
    };
    view.heirs.keys().any(keeps_up) && view.leaders.values().flatten().all(|leader| lagging.get(leader) <= Some(own))
}

/// Returns whether the other voters of some partition have no majority without `me`.
fn completes_a_majority(view: &View, me: NodeId) -> bool {
    view.voters.keys().any(|partition| is_in_every_majority(view, me, *partition))
}

fn is_in_every_majority(view: &View, me: NodeId, partition: PartitionId) -> bool {
    // A node of an older release does not report its links.
    let are_links_known = view.heirs.keys().all(|node| view.health.contains_key(node));
    let votes = view.voters.get(&partition).is_some_and(|voters| voters.contains(&me));
    are_links_known && votes && !position::others_can_elect(view, me, partition)
}

/// Returns whether the leader `me` keeps a partition however slow its disk is, because any other
/// leader would wait for that disk too. It hands over only if its writer of the state hangs.
pub(super) fn leads_despite_its_disk(view: &View, me: NodeId, partition: PartitionId) -> bool {
    let hangs = view.health.get(&me).and_then(|own| own.slowest).is_some_and(|slowest| slowest.waiting >= HANGS);
    is_in_every_majority(view, me, partition) && !(hangs && view.stalled.contains(&partition))
}

/// Returns whether another node may lead whose disk is far from slow.
pub(super) fn has_quick_heir(view: &View, me: NodeId) -> bool {
    view.heirs.keys().any(|node| *node != me && is_quick(view, *node))
}

/// Returns whether a quick heir has applied entries that wait for a stalled writer of `me`. Its
/// health alone is no proof: if all disks become slow at once, its last report is from before that.
pub(super) fn has_heir_past_the_stall(view: &View, me: NodeId) -> bool {
    let applied = |node: &NodeId, partition| Some(view.replicas.get(node)?.get(partition)?.applied);
    let is_ahead = |heir| view.stalled.iter().any(|partition| applied(heir, partition) > applied(&me, partition));
    view.heirs.keys().any(|heir| is_quick(view, *heir) && is_ahead(heir))
}

/// Returns whether the disk of a node is far from slow, as far as the node reports it.
pub(super) fn is_quick(view: &View, node: NodeId) -> bool {
    view.health.get(&node).is_none_or(|health| health.delay().max(health.sync) * FASTER <= SLOW)
}

/// Returns the other nodes that are degraded, unless some partition has no majority without them.
pub(super) fn avoided(view: &View, me: NodeId) -> BTreeSet<NodeId> {
    let has_majority =
        |voters: &Vec<NodeId>| 2 * voters.iter().filter(|voter| view.heirs.contains_key(voter)).count() > voters.len();
    if !view.voters.values().all(has_majority) {
        return BTreeSet::new();
    }
    let slow = view.health.iter().filter(|(_, health)| health.slowest.is_some_and(|slowest| slowest.lasts));
    slow.map(|(node, _)| *node).filter(|node| *node != me && !view.heirs.contains_key(node)).collect()
}

fn symptom(view: &View, me: NodeId, own: &Health) -> Option<Degradation> {
    if let Some(slowest) = own.slowest.filter(|slowest| slowest.lasts) {
        return Some(Degradation::Slow(slowest.part));
    }
    let are_poor = |voters: &Vec<NodeId>| {
        let mut links = voters.iter().filter(|voter| **voter != me).filter_map(|voter| own.links.get(voter)).peekable();
        links.peek().is_some() && links.all(|link| link.is_poor)
    };
    view.voters.values().any(are_poor).then_some(Degradation::PoorLinks)
}
