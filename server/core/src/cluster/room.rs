//! Compares the history on the disks of the nodes with what a member map demands of them.
//!
//! The sizes are estimates that the nodes report. They decide what an operator may begin and sees,
//! and never what a node deletes.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};
use serde::{Deserialize, Serialize};

use crate::cluster::holding::Holding;
use crate::cluster::membership::MemberMap;

/// The spare disk space of a node, and the size of each history on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    /// The free bytes that nothing else needs soon.
    pub spare: u64,
    /// The holding and the bytes of each partition's history, from partition 1 on.
    pub histories: Vec<(Holding, u64)>,
}

/// The disks of the nodes that have reported lately.
#[derive(Clone, Debug, Default)]
pub struct Disks(pub BTreeMap<NodeId, Disk>);

/// A node that has no room for the history that it would have to copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortage {
    pub node: NodeId,
    pub needed: u64,
    pub spare: u64,
}

impl Disk {
    /// A node that reports no history is in a cluster without thin replicas.
    fn history(&self, partition: PartitionId) -> (Holding, u64) {
        let position = usize::from(partition.0).checked_sub(1);
        position.and_then(|position| self.histories.get(position)).copied().unwrap_or_default()
    }
}

impl Disks {
    pub fn holding(&self, node: NodeId, partition: PartitionId) -> Option<Holding> {
        Some(self.0.get(&node)?.history(partition).0)
    }

    /// Returns the nodes that have the whole history of a partition, each with its size.
    pub fn whole(&self, partition: PartitionId) -> impl Iterator<Item = (NodeId, u64)> + '_ {
        let all = self.0.iter().map(move |(node, disk)| (*node, disk.history(partition)));
        all.filter(|(_, (holding, _))| *holding == Holding::Whole).map(|(node, (_, bytes))| (node, bytes))
    }

    fn size(&self, partition: PartitionId) -> u64 {
        self.whole(partition).map(|(_, bytes)| bytes).max().unwrap_or(0)
    }

    /// Returns how much of the history a filling replica has, from 0 to 99 %.
    pub fn filled_percent(&self, node: NodeId, partition: PartitionId) -> Option<u8> {
        let (holding, bytes) = self.0.get(&node)?.history(partition);
        let percent = bytes.saturating_mul(100).checked_div(self.size(partition)).unwrap_or(0).min(99);
        if holding == Holding::Filling { u8::try_from(percent).ok() } else { None }
    }

    /// Returns the replicas that are not as `map` demands, each with the holding that it should
    /// have.
    pub fn pending(&self, map: &MemberMap) -> Vec<(NodeId, PartitionId, Holding)> {
        let replicas =
            map.members().flat_map(|node| (1..=map.shards.partitions()).map(move |of| (node, PartitionId(of))));
        let goals = replicas.filter_map(|(node, partition)| Some((node, partition, map.holding(node, partition)?)));
        goals.filter(|(node, partition, goal)| self.holding(*node, *partition).is_some_and(|is| is != *goal)).collect()
    }

    /// Returns the bytes that a node must copy under `map`.
    pub fn missing_bytes(&self, map: &MemberMap, node: NodeId) -> u64 {
        let fills = self.pending(map).into_iter().filter(|(of, _, goal)| (*of, *goal) == (node, Holding::Whole));
        let has = |partition| self.0.get(&node).map_or(0, |disk| disk.history(partition).1);
        fills.map(|(_, partition, _)| self.size(partition).saturating_sub(has(partition))).sum()
    }

    /// Returns a node without room for `map`. History that the node would drop does not count: the
    /// node may drop it only after the others have filled.
    pub fn shortage(&self, map: &MemberMap) -> Option<Shortage> {
        let of = |(node, disk): (&NodeId, &Disk)| Shortage {
            node: *node,
            needed: self.missing_bytes(map, *node),
            spare: disk.spare,
        };
        self.0.iter().map(of).find(|shortage| shortage.needed > shortage.spare)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::formation::StoreId;

    /// Returns four nodes that have spread four partitions of 100 bytes.
    fn spread(spare: u64) -> (MemberMap, Disks) {
        let stores = (1..=4).map(|node| (NodeId(node.into()), StoreId([node; 16]))).collect();
        let map = MemberMap::founded(&stores, 4).with_spread(true).unwrap();
        let history = |node, partition| match map.holding(node, PartitionId(partition)).unwrap() {
            Holding::Whole => (Holding::Whole, 100),
            thin => (thin, 0),
        };
        let disk =
            |node| (node, Disk { spare, histories: (1..=4).map(|partition| history(node, partition)).collect() });
        let disks = Disks(map.members().map(disk).collect());
        (map, disks)
    }

    #[test]
    fn an_undo_and_a_removal_need_room_for_the_missing_partitions() {
        let (map, disks) = spread(99);
        assert_eq!((disks.pending(&map), disks.shortage(&map)), (Vec::new(), None));
        for next in [map.with_spread(false).unwrap(), map.leave(NodeId(4)).unwrap()] {
            assert_eq!(disks.shortage(&next), Some(Shortage { node: NodeId(1), needed: 100, spare: 99 }));
            assert_eq!(spread(100).1.shortage(&next), None);
        }
    }

    #[test]
    fn a_filling_replica_needs_only_the_rest() {
        let (map, mut disks) = spread(60);
        let undone = map.with_spread(false).unwrap();
        for (node, partition, _) in disks.pending(&undone) {
            assert_eq!(disks.filled_percent(node, partition), None);
            disks.0.get_mut(&node).unwrap().histories[usize::from(partition.0) - 1] = (Holding::Filling, 40);
            assert_eq!(disks.filled_percent(node, partition), Some(40));
        }
        assert_eq!((disks.pending(&undone).len(), disks.shortage(&undone)), (4, None));
    }
}
