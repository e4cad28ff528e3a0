//! Decides whether a node can be stopped without an outage.

use std::collections::BTreeSet;

use rove_protocol::ids::NodeId;

/// Returns the other voters whose absence would cost a partition its majority if `node` stopped.
/// `None` if every partition in which the node votes keeps a majority.
///
/// `voters` has the voters of each partition. `staying` are the nodes that are ready, and not about
/// to stop themselves. The set is empty if the node is needed although all others stay, as with two
/// voters.
pub fn lacking_without(node: NodeId, voters: &[Vec<NodeId>], staying: &BTreeSet<NodeId>) -> Option<BTreeSet<NodeId>> {
    let mut lacking = None;
    for voters in voters.iter().filter(|voters| voters.contains(&node)) {
        let others = voters.iter().copied().filter(|voter| *voter != node);
        let (left, absent): (Vec<_>, Vec<_>) = others.partition(|voter| staying.contains(voter));
        if left.len() <= voters.len() / 2 {
            lacking.get_or_insert_with(BTreeSet::new).extend(absent);
        }
    }
    lacking
}

/// Returns two voters that would have to form a majority without `node`, but cannot reach each
/// other. `broken` has the pairs of nodes without a working link, the lower id first.
pub fn split_without(
    node: NodeId,
    voters: &[Vec<NodeId>],
    staying: &BTreeSet<NodeId>,
    broken: &BTreeSet<(NodeId, NodeId)>,
) -> Option<(NodeId, NodeId)> {
    voters.iter().filter(|voters| voters.contains(&node)).find_map(|voters| {
        let left: Vec<NodeId> =
            voters.iter().copied().filter(|voter| *voter != node && staying.contains(voter)).collect();
        let reached = |leader: NodeId| {
            left.iter().filter(|other| !broken.contains(&(leader.min(**other), leader.max(**other)))).count()
        };
        if left.iter().any(|leader| reached(*leader) > voters.len() / 2) {
            return None;
        }
        broken.iter().copied().find(|(one, other)| left.contains(one) && left.contains(other))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lacking(voters: &[&[u64]], staying: &[u64]) -> Option<Vec<u64>> {
        let ids = |nodes: &[u64]| nodes.iter().copied().map(NodeId).collect::<Vec<_>>();
        let voters: Vec<_> = voters.iter().map(|nodes| ids(nodes)).collect();
        let lacking = lacking_without(NodeId(1), &voters, &ids(staying).into_iter().collect())?;
        Some(lacking.into_iter().map(|node| node.0).collect())
    }

    #[test]
    fn one_of_three_voters_may_stop_and_none_of_two() {
        assert_eq!(lacking(&[&[1, 2, 3]], &[2, 3]), None);
        assert_eq!(lacking(&[&[1, 2, 3]], &[1, 2]), Some(vec![3]));
        assert_eq!(lacking(&[&[1, 2]], &[1, 2]), Some(vec![]));
    }

    #[test]
    fn the_remaining_voters_must_reach_each_other() {
        let voters = [(1..=3).map(NodeId).collect()];
        let staying = (1..=4).map(NodeId).collect();
        let split = |one, other| split_without(NodeId(1), &voters, &staying, &[(NodeId(one), NodeId(other))].into());
        assert_eq!([split(2, 3), split(1, 2), split(3, 4)], [Some((NodeId(2), NodeId(3))), None, None]);
    }

    #[test]
    fn each_partition_in_which_the_node_votes_needs_its_own_majority() {
        assert_eq!(lacking(&[&[1, 2, 3], &[1, 4, 5]], &[2, 3, 4]), Some(vec![5]));
        assert_eq!(lacking(&[&[1, 2, 3], &[3, 4, 5]], &[2, 3]), None);
    }
}
