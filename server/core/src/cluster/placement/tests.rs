//! Tests of the shard map, and of the votes that move when nodes join or leave.

use proptest::prelude::*;

use super::*;

fn members(nodes: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
    nodes.into_iter().map(NodeId).collect()
}

/// Returns the number of conversation partitions in which each member votes, ascending.
fn loads(placement: &Placement, members: &BTreeSet<NodeId>) -> Vec<usize> {
    let partitions = || (1..placement.len()).map(|partition| PartitionId(u16::try_from(partition).unwrap()));
    let load = |node: &NodeId| partitions().filter(|partition| placement.has(*partition, *node)).count();
    let mut loads: Vec<usize> = members.iter().map(load).collect();
    loads.sort_unstable();
    loads
}

/// Returns the number of votes that are new in `after`, without the directory.
fn moved(before: &Placement, after: &Placement) -> usize {
    let pairs = before.nodes.iter().zip(&after.nodes).skip(1);
    pairs.map(|(before, after)| after.difference(before).count()).sum()
}

#[test]
fn shards_are_spread_evenly_and_none_belongs_to_the_directory() {
    for partitions in [1, 2, 6, 7, 256, 4_096] {
        let map = ShardMap::even(partitions);
        assert!(map.is_sound() && map.partitions() == partitions);
        let mut count = vec![0u32; usize::from(partitions) + 1];
        for shard in 0..SHARDS {
            count[usize::from(map.partition_of(ShardId(shard)).0)] += 1;
        }
        let least = count[1..].iter().min().unwrap();
        let most = count[1..].iter().max().unwrap();
        assert!(count[0] == 0 && most - least <= 1, "{partitions} partitions: {least} to {most}");
    }
}

#[test]
fn an_incomplete_shard_map_is_not_sound() {
    for first in [vec![], vec![ShardId(1)], vec![ShardId(0), ShardId(9), ShardId(8)], vec![ShardId(0), ShardId(SHARDS)]]
    {
        assert!(!ShardMap { first }.is_sound());
    }
}

#[test]
fn with_up_to_three_nodes_every_node_votes_everywhere() {
    for nodes in 1..=3 {
        let all = members(1..=nodes);
        let placement = Placement::founded(6, &all, 3);
        assert!(placement.nodes.iter().all(|nodes| *nodes == all) && placement.len() == 7);
    }
}

#[test]
fn a_fourth_node_takes_an_equal_share_of_the_votes() {
    let three = Placement::founded(6, &members(1..=3), 3);
    let four = three.next(&members(1..=4), 3);
    assert_eq!(loads(&four, &members(1..=4)), [4, 4, 5, 5]);
    assert_eq!(moved(&three, &four), 4);
    assert_eq!(four.of(DIRECTORY).collect::<Vec<_>>(), [1, 2, 3].map(NodeId), "the directory's voters stay");
    let back = four.next(&members(1..=3), 3);
    assert_eq!(back, three);
}

#[test]
fn a_removed_voter_of_the_directory_is_replaced() {
    let four = Placement::founded(6, &members(1..=4), 3);
    let three = four.next(&members(2..=4), 3);
    assert_eq!(three.of(DIRECTORY).collect::<Vec<_>>(), [2, 3, 4].map(NodeId));
}

/// A change of the members: a node joins, or the node at this position leaves.
#[derive(Clone, Copy, Debug)]
enum Change {
    Join,
    Leave(usize),
}

proptest! {
    #[test]
    fn placements_stay_balanced_and_few_votes_move(
        partitions in 1..40_u16,
        first in 1..9_u64,
        changes in proptest::collection::vec(prop_oneof![Just(Change::Join), (0..9_usize).prop_map(Change::Leave)], 0..20),
    ) {
        let mut nodes = members(1..=first);
        let replicas = 3;
        let mut placement = Placement::founded(partitions, &nodes, replicas);
        let mut next_node = first + 1;
        for change in changes {
            let before = placement.clone();
            let was = nodes.clone();
            match change {
                Change::Join if nodes.len() < 9 => {
                    nodes.insert(NodeId(next_node));
                    next_node += 1;
                }
                Change::Leave(position) if nodes.len() > 1 => {
                    let gone = *nodes.iter().nth(position % nodes.len()).unwrap();
                    nodes.remove(&gone);
                }
                _ => continue,
            }
            placement = before.next(&nodes, replicas);
            prop_assert_eq!(&placement, &before.next(&nodes, replicas), "the result must be deterministic");
            let wanted = replicas.min(nodes.len());
            prop_assert!(placement.nodes.iter().all(|of| of.len() == wanted && of.is_subset(&nodes)));
            let loads = loads(&placement, &nodes);
            let apart = loads[loads.len() - 1] - loads[0];
            // A difference of two is rare, and only possible after a node has left.
            prop_assert!(apart <= 1 || (apart == 2 && nodes.len() < was.len()), "{:?}", loads);
            if apart <= 1 {
                prop_assert_eq!(&placement, &placement.next(&nodes, replicas), "nothing moves without a reason");
            }
            // The votes of a removed node must move, and a new node gets its share. Nothing else
            // moves.
            let total = usize::from(partitions) * wanted;
            let had: usize = before.nodes.iter().skip(1).map(|of| of.intersection(&nodes).count()).sum();
            let least = if nodes.len() > was.len() { (total - had).max(total / nodes.len()) } else { total - had };
            let moved = moved(&before, &placement);
            prop_assert!(moved <= least + least / 4 + 2, "{moved} moved, but {least} are enough");
            for (before, after) in before.nodes.iter().zip(&placement.nodes) {
                let stays = before.intersection(after).count();
                let gone = before.difference(&nodes).count();
                prop_assert!(stays + gone > before.len() / 2, "{:?} becomes {:?}", before, after);
            }
        }
    }
}
