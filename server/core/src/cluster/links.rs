//! Finds the broken and the poor links of a cluster in the health of its nodes.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::NodeId;

use super::health::{Health, Link};

/// Returns the link between each two running nodes, the lower id first, or `None` if it is broken.
///
/// `health` has the recent health of this node and of those that it reaches. A node runs if one of
/// these reaches it. A pair is left out if neither end has reported. A link works if either end
/// says so, because the other report may be older than the connection.
pub fn between(health: &BTreeMap<NodeId, Health>) -> BTreeMap<(NodeId, NodeId), Option<Link>> {
    let reached = health.values().flat_map(|health| health.links.keys());
    let running: BTreeSet<NodeId> = reached.copied().collect();
    let mut links = BTreeMap::new();
    for (node, own) in health.iter().filter(|(node, own)| running.contains(node) || !own.links.is_empty()) {
        for other in running.iter().filter(|other| *other != node) {
            let known: &mut Option<Link> = links.entry((*node.min(other), *node.max(other))).or_default();
            *known = known.iter().chain(own.links.get(other)).copied().max_by_key(|link| link.is_poor);
        }
    }
    links
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken(reports: &[(u64, &[u64])]) -> Vec<(u64, u64)> {
        let links = |peers: &[u64]| peers.iter().map(|peer| (NodeId(*peer), Link::default())).collect();
        let health =
            reports.iter().map(|(node, peers)| (NodeId(*node), Health { links: links(peers), ..Health::default() }));
        let all = between(&health.collect());
        all.into_iter().filter(|(_, link)| link.is_none()).map(|((one, other), _)| (one.0, other.0)).collect()
    }

    #[test]
    fn an_end_and_the_third_node_both_find_a_broken_link() {
        assert_eq!(broken(&[(1, &[3]), (3, &[1, 2])]), [(1, 2)]);
        assert_eq!(broken(&[(1, &[3]), (2, &[3]), (3, &[1, 2])]), [(1, 2)]);
    }

    #[test]
    fn a_dead_node_and_an_old_report_are_no_broken_links() {
        assert_eq!(broken(&[(1, &[3]), (3, &[1])]), []);
        assert_eq!(broken(&[(1, &[3]), (2, &[1, 3]), (3, &[1, 2])]), []);
    }
}
