//! Assigns conversations to shards, shards to partitions, and partitions to nodes.
//!
//! The id of a conversation contains its shard. Two tables in the member map
//! ([`MemberMap`](crate::cluster::membership::MemberMap)) contain the rest: the partition of each
//! shard ([`ShardMap`]), and the nodes whose replicas vote in each partition ([`Placement`]). The
//! directory replicates the map, so nodes do not disagree during a change.
//!
//! Every node has a replica of every partition. Replicas without a vote follow. So any node can
//! serve any session. After `cluster spread`, these replicas are [thin](crate::thin).
//!
//! [`Placement::next`] derives a placement from the last one and the current members:
//!
//! - Each partition has the required number of voters.
//! - The number of partitions in which a node votes differs by at most one between nodes.
//! - Few votes move. The algorithm looks for a good solution, not for the best one.
//! - In each partition, only a minority of the voters changes at once, so the previous voters keep
//!   a majority. If this prevents an even distribution, one node may keep two partitions more than
//!   another until the next change.
//!
//! A placement only describes the goal. [`next_step`](crate::cluster::membership::next_step)
//! changes the groups step by step.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, NodeId, PartitionId, SHARDS, ShardId};
use serde::{Deserialize, Serialize};

pub const DIRECTORY: PartitionId = PartitionId(0);

/// The partition of each shard. Partition 1 has the first shards, partition 2 the next ones, and so
/// on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardMap {
    /// The first shard of each partition, from partition 1 on.
    first: Vec<ShardId>,
}

impl ShardMap {
    /// Distributes the shards evenly over `partitions` partitions (at least one).
    pub fn even(partitions: u16) -> Self {
        let partitions = u32::from(partitions.max(1));
        let shards = u32::from(SHARDS);
        let first = (0..partitions).map(|number| ShardId(u16::try_from(number * shards / partitions).unwrap_or(0)));
        Self { first: first.collect() }
    }

    pub fn partitions(&self) -> u16 {
        u16::try_from(self.first.len()).unwrap_or(u16::MAX)
    }

    /// Returns the partition that holds a shard. This is never partition 0, the directory.
    pub fn partition_of(&self, shard: ShardId) -> PartitionId {
        let number = self.first.partition_point(|first| *first <= shard);
        PartitionId(u16::try_from(number.max(1)).unwrap_or(u16::MAX))
    }

    pub fn of_conversation(&self, conversation: ConversationId) -> PartitionId {
        self.partition_of(conversation.shard())
    }

    /// Returns whether every shard has a partition. A map from another node may be invalid.
    pub fn is_sound(&self) -> bool {
        self.first.first() == Some(&ShardId(0))
            && self.first.is_sorted()
            && self.first.iter().all(|shard| shard.0 < SHARDS)
    }
}

/// The nodes whose replicas vote in each partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Indexed by partition. The directory is first.
    nodes: Vec<BTreeSet<NodeId>>,
}

impl Placement {
    pub fn founded(partitions: u16, members: &BTreeSet<NodeId>, replicas: usize) -> Self {
        Self { nodes: vec![BTreeSet::new(); usize::from(partitions) + 1] }.next(members, replicas)
    }

    /// Returns the number of partitions, the directory included.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    pub fn of(&self, partition: PartitionId) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes.get(usize::from(partition.0)).into_iter().flatten().copied()
    }

    pub fn has(&self, partition: PartitionId, node: NodeId) -> bool {
        self.nodes.get(usize::from(partition.0)).is_some_and(|nodes| nodes.contains(&node))
    }

    /// Returns the placement after the members have changed. `replicas` members vote in each
    /// partition, or all if there are fewer.
    #[must_use]
    pub fn next(&self, members: &BTreeSet<NodeId>, replicas: usize) -> Self {
        let replicas = replicas.clamp(1, members.len().max(1));
        let mut plan = Plan::new(self, members);
        for partition in 0..self.nodes.len() {
            plan.shrink(partition, replicas);
        }
        while plan.fill(replicas) {}
        while plan.even_out() {}
        Self { nodes: plan.nodes }
    }
}

struct Plan<'a> {
    before: &'a [BTreeSet<NodeId>],
    nodes: Vec<BTreeSet<NodeId>>,
    /// The number of partitions in which each member votes, without the directory.
    loads: BTreeMap<NodeId, usize>,
}

impl<'a> Plan<'a> {
    /// Begins with the previous placement, without the nodes that are no members any more.
    fn new(before: &'a Placement, members: &BTreeSet<NodeId>) -> Self {
        let nodes: Vec<BTreeSet<NodeId>> = before.nodes.iter().map(|nodes| nodes & members).collect();
        // A vote in the directory does not count as load.
        let load = |node: &NodeId| (*node, nodes.iter().skip(1).filter(|nodes| nodes.contains(node)).count());
        let loads = members.iter().map(load).collect();
        Self { before: &before.nodes, nodes, loads }
    }

    fn add(&mut self, partition: usize, node: NodeId) {
        if self.nodes[partition].insert(node) && partition > 0 {
            *self.loads.entry(node).or_default() += 1;
        }
    }

    fn remove(&mut self, partition: usize, node: NodeId) {
        if self.nodes[partition].remove(&node) && partition > 0 {
            *self.loads.entry(node).or_default() -= 1;
        }
    }

    /// Returns whether the previous voters of a partition keep a majority if one more is removed.
    fn may_lose(&self, partition: usize) -> bool {
        let before = &self.before[partition];
        let kept = self.nodes[partition].intersection(before).count();
        before.is_empty() || kept > before.len() / 2 + 1
    }

    /// Removes surplus voters from a partition, those with the highest load first.
    fn shrink(&mut self, partition: usize, replicas: usize) {
        while self.nodes[partition].len() > replicas {
            let fullest = self.nodes[partition].iter().copied().max_by_key(|node| (self.loads[node], *node));
            let Some(fullest) = fullest else { return };
            self.remove(partition, fullest);
        }
    }

    /// Adds the member with the lowest load to a partition that has too few voters. If there are
    /// several such partitions, takes the one whose other candidates have the highest loads.
    /// Returns false if no partition has too few.
    fn fill(&mut self, replicas: usize) -> bool {
        /// The load of the candidate, and the loads of the alternatives.
        type Rank = (usize, Reverse<Vec<usize>>);
        let mut best: Option<(Rank, usize, NodeId)> = None;
        for (partition, nodes) in self.nodes.iter().enumerate().filter(|(_, nodes)| nodes.len() < replicas) {
            let mut others: Vec<(usize, NodeId)> = self
                .loads
                .iter()
                .filter(|(node, _)| !nodes.contains(node))
                .map(|(node, load)| (*load, *node))
                .collect();
            others.sort_unstable();
            let Some((load, node)) = others.first().copied() else { continue };
            let rank = (load, Reverse(others.into_iter().skip(1).map(|(load, _)| load).collect()));
            if best.as_ref().is_none_or(|(least, ..)| rank < *least) {
                best = Some((rank, partition, node));
            }
        }
        let Some((_, partition, node)) = best else { return false };
        self.add(partition, node);
        true
    }

    /// Moves one vote from a node to another that has at least two fewer. Prefers a vote that was
    /// only just assigned, because its replica did not vote before. Returns false if the loads are
    /// even or no vote may move.
    fn even_out(&mut self) -> bool {
        let new = |plan: &Self, partition: usize, from: NodeId| !plan.before[partition].contains(&from);
        let found = self.movable(new).or_else(|| self.movable(|plan, partition, _| plan.may_lose(partition)));
        let Some((partition, from, to)) = found else { return false };
        self.remove(partition, from);
        self.add(partition, to);
        true
    }

    fn movable(&self, may: impl Fn(&Self, usize, NodeId) -> bool) -> Option<(usize, NodeId, NodeId)> {
        let mut by_load: Vec<(usize, NodeId)> = self.loads.iter().map(|(node, load)| (*load, *node)).collect();
        by_load.sort_unstable();
        by_load.iter().rev().find_map(|(most, from)| {
            by_load.iter().take_while(|(least, _)| least + 2 <= *most).find_map(|(_, to)| {
                let moves = |partition: &usize| {
                    let nodes = &self.nodes[*partition];
                    nodes.contains(from) && !nodes.contains(to) && may(self, *partition, *from)
                };
                (1..self.nodes.len()).find(moves).map(|partition| (partition, *from, *to))
            })
        })
    }
}
