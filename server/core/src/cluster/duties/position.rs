//! Compares how well nodes are placed in the network to lead a partition.
//!
//! A node that does not reach its leader cannot serve, so the best leader reaches the most nodes.
//! Among those, it has the shortest way to a majority, because each post waits for that.

use std::time::Duration;

use rove_protocol::ids::{NodeId, PartitionId};

use super::View;
use super::degradation::is_quick;

/// A leader hands over if its round trip to a majority exceeds the best one by half, and by this
/// much. A node gets leaderships only if it is within half of both margins, so none moves back.
const NOTICEABLE: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Position {
    /// The other voters, and all other nodes, to which the node has a good link.
    reach: (usize, usize),
    /// The round trip that a commit takes. `None` without good links to a majority.
    distance: Option<Duration>,
}

/// The way in which another node is clearly better placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Advantage {
    Nearer,
    ReachesMore,
}

impl Position {
    /// Returns `None` for a node that reports no health.
    fn of(view: &View, node: NodeId, partition: PartitionId) -> Option<Self> {
        let health = view.health.get(&node)?;
        let voters = view.voters.get(&partition)?;
        let links = voters.iter().filter_map(|voter| health.good_link(*voter));
        let mut round_trips: Vec<Duration> = links.map(|link| link.round_trip).collect();
        round_trips.sort_unstable();
        let distance = (voters.len() / 2).checked_sub(1).and_then(|last| round_trips.get(last).copied());
        Some(Self { reach: (round_trips.len(), health.links.values().filter(|link| !link.is_poor).count()), distance })
    }

    /// Compares with another position. The margin of the distance is divided by `strictness`.
    fn advantage_over(self, other: Self, strictness: u32) -> Option<Advantage> {
        if self.reach != other.reach {
            return (self.reach > other.reach).then_some(Advantage::ReachesMore);
        }
        let (near, far) = self.distance.zip(other.distance)?;
        (far > near + (near / 2 + NOTICEABLE) / strictness).then_some(Advantage::Nearer)
    }
}

/// Returns the nodes that may take over a partition from `node`, with their positions.
fn rivals(view: &View, node: NodeId, partition: PartitionId) -> impl Iterator<Item = (NodeId, Position)> {
    let heirs = view.heirs.iter().filter(move |(heir, lacks)| **heir != node && lacks.contains_key(&partition));
    heirs.filter_map(move |(heir, _)| Some((*heir, Position::of(view, *heir, partition)?)))
}

fn best_advantage(view: &View, node: NodeId, partition: PartitionId, strictness: u32) -> Option<Advantage> {
    let own = Position::of(view, node, partition)?;
    let advantage = |(rival, position): (NodeId, Position)| {
        // A slow disk costs more than a shorter way saves.
        let counts = |advantage: &Advantage| *advantage == Advantage::ReachesMore || is_quick(view, rival);
        position.advantage_over(own, strictness).filter(counts)
    };
    rivals(view, node, partition).filter_map(advantage).max()
}

/// Returns why `leader` should hand the partition over, if another node is clearly better placed.
pub(super) fn reason_to_move(view: &View, leader: NodeId, partition: PartitionId) -> Option<Advantage> {
    best_advantage(view, leader, partition, 1)
}

/// Returns whether no other node is noticeably better placed to lead the partition.
pub(super) fn is_well_placed(view: &View, node: NodeId, partition: PartitionId) -> bool {
    best_advantage(view, node, partition, 2).is_none()
}

/// Returns whether the other voters can elect a leader without `me`.
pub(super) fn others_can_elect(view: &View, me: NodeId, partition: PartitionId) -> bool {
    let Some(voters) = view.voters.get(&partition) else { return false };
    let others = || voters.iter().copied().filter(|voter| *voter != me);
    let has_majority = |heir: NodeId| {
        let reaches = |voter: &NodeId| view.health.get(&heir).is_some_and(|health| health.good_link(*voter).is_some());
        2 * (1 + others().filter(reaches).count()) > voters.len()
    };
    others().filter(|voter| view.heirs.contains_key(voter)).any(has_majority)
}
