//! The status of the cluster's membership, for operators and programs.

use std::fmt::Write as _;

use rove_core::cluster::formation::Formation;
use rove_core::cluster::membership::{MemberMap, Standing, follows};
use rove_core::raft::{Group, node_of, rebuild_of};
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::engine::Node;
use serde::{Deserialize, Serialize};

use super::keeper::MapKeeper;

/// The members of the cluster and the progress of the last change, as one node knows them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembersStatus {
    /// Grows with every change. 0 for the members that formed the cluster.
    pub version: u64,
    /// All nodes, including removed ones.
    pub nodes: Vec<MemberStatus>,
    /// The nodes without their data directory, if a partition has no majority without them. No
    /// command can replace them then.
    #[serde(default)]
    pub lost: Vec<u64>,
    /// All members that have lost their data directory, or run on an old copy.
    #[serde(skip)]
    pub without_disk: Vec<u64>,
    /// Nodes that have connected, but are not admitted because of their data directory.
    pub waiting: Vec<StrangerStatus>,
    /// The Raft group of each partition, the directory's first.
    pub groups: Vec<GroupStatus>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    pub node: u64,
    /// `member`, `leaving` or `removed`.
    pub standing: String,
    /// How many times the node was added or replaced. 0 for a node that formed the cluster.
    pub rebuild: u32,
    /// The id of its data directory.
    pub store: String,
    /// The node's address for other nodes. Empty if they use the one in their configuration.
    pub address: String,
    /// The lowest and the highest apply version of its binary. `None` until the node has connected.
    pub applies: Option<(u16, u16)>,
}

/// A node that is not admitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrangerStatus {
    pub node: u64,
    /// The id of its data directory.
    pub store: String,
    /// The address that the node reports for itself.
    pub address: String,
    /// Whether the data directory is empty, so that the node can be admitted.
    pub empty: bool,
    pub advice: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupStatus {
    /// The nodes whose replicas should vote.
    #[serde(default)]
    pub nodes: Vec<u64>,
    /// The nodes whose replicas vote now.
    pub voters: Vec<u64>,
    /// The nodes whose replicas receive all entries but do not vote, permanently or not yet.
    pub learners: Vec<u64>,
    /// Whether the group matches the member map.
    pub settled: bool,
}

impl MembersStatus {
    /// Returns the members from `keeper`, and the Raft groups from `node`.
    pub(super) fn new(keeper: &MapKeeper, node: &Node) -> Self {
        let links = keeper.links();
        let runs = |id: NodeId| id == keeper.me || links.iter().any(|link| link.node == id && link.connected);
        let newest = keeper.records.newest_map();
        let formation = keeper.formation.lock();
        let Some(map) = formation.map() else { return Self::default() };
        let lost = lost_majority(map, &node.groups(), |node| formation.is_without_disk(node));
        let waiting = formation.strangers().iter().map(|(node, stranger)| {
            let known = map.present(*node).is_some();
            let added = newest.as_ref().and_then(|newest| newest.present(*node));
            StrangerStatus {
                node: node.0,
                store: stranger.store.to_string(),
                address: stranger.address.clone(),
                empty: stranger.empty,
                advice: if added.is_some_and(|member| member.store == stranger.store) {
                    format!("node {node} is a member; node {} admits it when its disk has stored that", keeper.me)
                } else if lost.is_empty() && keeper.is_invited(&formation, *node) {
                    format!(
                        "node {node} has joined with a token, and waits; this node's log says if it cannot be added"
                    )
                } else if known && !stranger.empty && runs(*node) {
                    let address = &stranger.address;
                    format!("node {node} runs, and a second process at {address} has its number and other data; stop that one")
                } else if lost.is_empty() {
                    advice(node.0, known, stranger.empty)
                } else {
                    format!("node {node} has a data directory that the cluster does not know")
                },
            }
        });
        let mut present = map.clone();
        for (node, member) in &mut present.nodes {
            member.address = keeper.addresses.lock().moved(*node, member).unwrap_or(&member.address).clone();
        }
        Self {
            version: map.version,
            nodes: members(&formation, &present),
            waiting: waiting.collect(),
            lost,
            without_disk: formation.without_disk().iter().map(|node| node.0).collect(),
            groups: (0..)
                .map(PartitionId)
                .zip(&node.groups())
                .map(|(partition, group)| of_group(map, partition, group))
                .collect(),
        }
    }

    /// Returns whether every group matches the member map, and no node is leaving.
    pub fn is_settled(&self) -> bool {
        // There are no groups before the first tick of the node.
        !self.groups.is_empty()
            && self.groups.iter().all(|group| group.settled)
            && self.nodes.iter().all(|node| node.standing != "leaving")
    }

    /// Returns the members as one line of text.
    pub fn line(&self) -> String {
        let present = self.nodes.iter().filter(|node| node.standing != "removed");
        let each = present.map(|node| match node.standing.as_str() {
            "leaving" => format!("{} leaving", node.node),
            _ => node.node.to_string(),
        });
        format!("members: {}", each.collect::<Vec<_>>().join(", "))
    }

    pub fn progress(&self) -> String {
        let settled = self.groups.iter().filter(|group| group.settled).count();
        let mut text = format!("{settled} of {} partitions done", self.groups.len());
        let under_way = self.groups.iter().filter(|group| !group.settled);
        let mut learning: Vec<_> = under_way.flat_map(|group| &group.learners).collect();
        learning.sort_unstable();
        for node in learning.chunk_by(|one, other| one == other) {
            let plural = if node.len() == 1 { "" } else { "s" };
            let _ = write!(text, "; node {} is catching up in {} partition{plural}", node[0], node.len());
        }
        if settled == self.groups.len() && self.nodes.iter().any(|node| node.standing == "leaving") {
            text.push_str("; waiting until the remaining nodes have all files");
        }
        text
    }

    /// Returns the problems that an operator should look at.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings: Vec<_> = self.waiting.iter().map(|stranger| stranger.advice.clone()).collect();
        if !self.lost.is_empty() {
            warnings.insert(0, recovery(&self.lost));
        }
        if !self.is_settled() {
            warnings.push(format!("a change of the members is in progress: {}", self.progress()));
        }
        if self.groups.iter().any(|group| group.nodes.len() == 2) {
            let what = "only two nodes vote, so the cluster stops if either of them fails";
            warnings.push(format!("{what}: add a third one with `rove-server cluster add` or `cluster invite`"));
        }
        warnings
    }
}

/// Returns the voters without a disk of the first group that has no majority without them.
///
/// The old replica of a replaced node counts too, but not by itself: this node may only lag.
fn lost_majority(map: &MemberMap, groups: &[Group], is_without_disk: impl Fn(NodeId) -> bool) -> Vec<u64> {
    let is_replaced = |voter| map.nodes.get(&node_of(voter)).is_some_and(|member| member.rebuild > rebuild_of(voter));
    let of_group = |group: &Group| {
        let lost = group.voters.iter().copied().filter(|voter| is_without_disk(node_of(*voter)) || is_replaced(*voter));
        let mut lost: Vec<_> = lost.map(|voter| node_of(voter).0).collect();
        lost.sort_unstable();
        let is_known = lost.iter().any(|node| is_without_disk(NodeId(*node)));
        (is_known && 2 * lost.len() >= group.voters.len()).then_some(lost)
    };
    groups.iter().find_map(of_group).unwrap_or_default()
}

/// Returns the advice for a cluster whose majority has lost its disks.
pub(super) fn recovery(lost: &[u64]) -> String {
    format!(
        "the cluster has no majority without the data of {}, and cannot replace a node. Put a lost \
         data directory back. If that is impossible, make a new cluster from the data of this node: \
         run `rove-server backup init DIR`, `rove-server backup run --alone`, and `rove-server restore`",
        super::notes::listed("node", lost)
    )
}

fn advice(node: u64, known: bool, empty: bool) -> String {
    match (known, empty) {
        (true, true) => format!(
            "node {node} has a new, empty data directory; \
             if its old one is lost, run: rove-server cluster replace {node} --config rove.toml"
        ),
        (true, false) => format!(
            "node {node} has another data directory, which is not empty; \
             put its last one back, or start it with an empty one"
        ),
        (false, true) => {
            format!("node {node} waits to join; run: rove-server cluster add {node} --config rove.toml")
        }
        (false, false) => format!("node {node} is not a member, and has data; stop it"),
    }
}

fn members(formation: &Formation, map: &MemberMap) -> Vec<MemberStatus> {
    let member = |(&node, member): (&NodeId, &rove_core::cluster::membership::Member)| MemberStatus {
        node: node.0,
        standing: match member.standing {
            Standing::Member => "member",
            Standing::Leaving => "leaving",
            Standing::Removed => "removed",
        }
        .to_owned(),
        rebuild: member.rebuild,
        store: member.store.to_string(),
        address: member.address.clone(),
        applies: formation.applies(node).map(|versions| (versions.lowest, versions.highest)),
    };
    map.nodes.iter().map(member).collect()
}

fn of_group(map: &MemberMap, partition: PartitionId, group: &Group) -> GroupStatus {
    let nodes = |replicas: &[u64]| replicas.iter().map(|replica| node_of(*replica).0).collect();
    GroupStatus {
        nodes: map.placement.of(partition).map(|node| node.0).collect(),
        voters: nodes(&group.voters),
        learners: nodes(&group.learners),
        settled: follows(map, partition, group),
    }
}

#[cfg(test)]
mod tests {
    use rove_core::apply_version::ApplyVersions;
    use rove_core::cluster::formation::{Boot, Identity, Record, StoreId};

    use super::*;

    fn group(learners: &[u64], settled: bool) -> GroupStatus {
        GroupStatus { nodes: vec![1, 2, 3], voters: vec![1, 2, 3], learners: learners.to_vec(), settled }
    }

    #[test]
    fn progress_counts_partitions_and_names_lagging_nodes() {
        let groups = vec![group(&[], true), group(&[3], false), group(&[3, 4], false)];
        let status = MembersStatus { groups, ..MembersStatus::default() };
        assert!(!status.is_settled());
        let progress = "1 of 3 partitions done; node 3 is catching up in 2 partitions; \
                        node 4 is catching up in 1 partition";
        assert_eq!(status.progress(), progress);
        assert_eq!(status.warnings().len(), 1);
    }

    #[test]
    fn the_line_shows_the_present_members() {
        let store = |node: u8| (NodeId(u64::from(node)), StoreId([node; 16]));
        let map = MemberMap::founded(&(1..=4).map(store).collect(), 2);
        let map = map.replace(NodeId(3), StoreId([9; 16]), None).unwrap().leave(NodeId(4)).unwrap();
        let boot = Boot { store: StoreId([1; 16]), number: 1, nonce: 1 };
        let me = Identity {
            node: NodeId(1),
            boot,
            address: String::new(),
            partitions: 1,
            applies: ApplyVersions { lowest: 1, highest: 2 },
        };
        let line = |map: &MemberMap| {
            let record = Record { map: Some(map.clone()), ..Record::default() };
            let nodes = members(&Formation::new(me.clone(), vec![NodeId(1)], record), map);
            assert_eq!(
                (nodes[0].applies, nodes[1].applies),
                (Some((1, 2)), None),
                "the other nodes have not connected"
            );
            MembersStatus { version: map.version, nodes, ..MembersStatus::default() }.line()
        };
        assert_eq!(line(&map), "members: 1, 2, 3, 4 leaving");
        assert_eq!(line(&map.without_leaving().unwrap()), "members: 1, 2, 3");
    }

    #[test]
    fn a_replaced_node_is_lost_for_the_groups_that_could_not_replace_it() {
        let map = MemberMap::founded(&(1..=6).map(|node| (NodeId(node.into()), StoreId([node; 16]))).collect(), 2);
        let groups = [vec![1, 2, 3], vec![2, 4, 6]].map(|voters| Group { voters, ..Group::default() });
        let lost = |map: &MemberMap, empty: u64| lost_majority(map, &groups, |node| node.0 == empty);
        assert!(lost(&map, 6).is_empty());
        let map = map.replace(NodeId(4), StoreId([9; 16]), None).unwrap();
        assert_eq!((lost(&map, 6), lost(&map, 1), lost(&map, 4)), (vec![4, 6], vec![], vec![]));
        assert!(lost(&map.replace(NodeId(6), StoreId([8; 16]), None).unwrap(), 0).is_empty());
    }

    #[test]
    fn every_rejected_node_has_advice_for_the_operator() {
        assert!(advice(3, true, true).contains("cluster replace 3"));
        assert!(advice(4, false, true).contains("cluster add 4"));
        assert!(advice(3, true, false).contains("empty one"));
        assert!(advice(4, false, false).contains("stop it"));
    }
}
