//! Chooses the replica that cuts a partition for a backup, if the history is spread.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};

/// The term and the index of the last entry in a log. Of two logs, the one with the greater end
/// has every committed entry that the other has.
pub type LogEnd = (u64, u64);

/// Returns the node that cuts a partition for `owner`. `whole` has the whole replicas that answer.
///
/// 1. The greatest end of a log wins. Ends are equal if the replicas can catch up with a leader.
/// 2. The owner wins, because its chunks need no network.
/// 3. The partition's number decides. So the work is spread, and the next backup asks the same
///    replica, which then reads only the changes.
pub fn cutter(owner: NodeId, partition: PartitionId, whole: &BTreeMap<NodeId, LogEnd>) -> Option<NodeId> {
    let greatest = whole.values().max()?;
    let best: Vec<_> = whole.iter().filter(|(_, end)| *end == greatest).map(|(node, _)| *node).collect();
    Some(if best.contains(&owner) { owner } else { best[usize::from(partition.0) % best.len()] })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(partition: u16, whole: &[(u64, LogEnd)]) -> Option<u64> {
        let whole = whole.iter().map(|(node, end)| (NodeId(*node), *end)).collect();
        cutter(NodeId(1), PartitionId(partition), &whole).map(|node| node.0)
    }

    #[test]
    fn a_newer_term_beats_a_longer_log_and_the_owner() {
        assert_eq!(chosen(1, &[(1, (4, 90)), (2, (5, 70)), (3, (5, 69))]), Some(2));
        assert_eq!(chosen(1, &[]), None);
    }

    #[test]
    fn equal_replicas_share_the_partitions_that_the_owner_lacks() {
        let equal = |nodes: [u64; 3]| [1, 2, 3].map(|partition| chosen(partition, &nodes.map(|node| (node, (0, 0)))));
        assert_eq!(equal([1, 2, 3]), [Some(1); 3]);
        assert_eq!(equal([2, 3, 4]), [Some(3), Some(4), Some(2)]);
    }
}
