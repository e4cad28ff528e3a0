//! Finds the nodes that apply their entries much later than they are committed.
//!
//! A number of entries says little, because one entry has between one and thousands of commands. So
//! each node gets the newest committed entries as a target, and the time until it has applied them
//! is its lag.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};

/// A node that takes longer lags. Its reports are up to a second old, and an overloaded node queues
/// another second of work.
const LAGS_MS: u64 = 3_000;

/// The indices that a replica reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Indices {
    pub committed: u64,
    pub applied: u64,
}

type Replicas = BTreeMap<PartitionId, Indices>;

#[derive(Debug)]
struct Target {
    indices: BTreeMap<PartitionId, u64>,
    since_ms: u64,
    /// True if the node has reached its previous target late.
    was_late: bool,
}

impl Target {
    fn is_reached(&self, replicas: &Replicas) -> bool {
        replicas.iter().all(|(partition, replica)| self.indices.get(partition) <= Some(&replica.applied))
    }

    fn is_overdue(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.since_ms) > LAGS_MS
    }
}

/// The nodes that lag, each with the number of committed entries that it has not applied.
pub(super) type Lagging = BTreeMap<NodeId, u64>;

#[derive(Debug, Default)]
pub(super) struct LagWatch(BTreeMap<NodeId, Target>);

impl LagWatch {
    pub(super) fn look(&mut self, nodes: &BTreeMap<NodeId, Replicas>, now_ms: u64) -> Lagging {
        let mut committed = BTreeMap::new();
        for (partition, replica) in nodes.values().flatten() {
            let highest = committed.entry(*partition).or_insert(0_u64);
            *highest = replica.committed.max(*highest);
        }
        let newest = |was_late| Target { indices: committed.clone(), since_ms: now_ms, was_late };
        self.0.retain(|node, _| nodes.contains_key(node));
        for (node, replicas) in nodes {
            let target = self.0.entry(*node).or_insert_with(|| newest(false));
            if target.is_reached(replicas) {
                *target = newest(target.is_overdue(now_ms));
            }
        }
        let lagging = self.0.iter().filter(|(_, target)| target.was_late || target.is_overdue(now_ms));
        let lacks = |replicas: &Replicas| {
            replicas.iter().map(|(partition, replica)| committed[partition].saturating_sub(replica.applied)).sum()
        };
        lagging.map(|(node, _)| (*node, lacks(&nodes[node]))).collect()
    }
}
