//! The member map of a cluster, and the changes that can be made to it.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{NodeId, PartitionId};
use serde::{Deserialize, Serialize};

use crate::cluster::formation::StoreId;
use crate::cluster::holding::Holding;
use crate::cluster::placement::{DIRECTORY, Placement, ShardMap};
use crate::raft::{GroupMember, member_of, node_of, rebuild_of};
use crate::versioned::{self, VersionedError};

/// Limit of members that all have the whole history. More of them would add no room. It is a part
/// of the released apply versions.
pub const MEMBERS: usize = 9;
/// Limit of members after `cluster spread`. Each leader sends every entry and its result to all of
/// them.
pub const SPREAD_MEMBERS: usize = 24;
/// Voting replicas of each partition in new clusters. 3: any one machine may be lost, and a post
/// waits for only one other disk, however many nodes there are.
pub const REPLICAS: u8 = 3;
/// Limit of nodes in the map, removed ones included, because their replica numbers must not be
/// reused. Each node takes some 30 bytes of the introduction that nodes exchange on every
/// connection.
pub const NODES: usize = 32;
/// Limit of an address in bytes: a DNS name, a colon and a port.
pub const ADDRESS_BYTES: usize = 259;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// The node has replicas of the directory and of all partitions, or will have them soon.
    Member,
    /// The node's replicas are being removed from their groups.
    Leaving,
    /// The node was removed, and its connections are rejected.
    Removed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub store: StoreId,
    /// How many times the node was rebuilt. 0 for a founding node. Never decreases.
    pub rebuild: u32,
    /// `host:port` at which the other nodes reach this one. Empty if each node has it in its
    /// configuration.
    pub address: String,
    pub standing: Standing,
}

/// The member map: the nodes of a cluster, and the placement of its partitions. See the
/// [module](super).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct MemberMap {
    /// 0 for the first map. Each change adds 1.
    pub version: u64,
    /// All nodes, removed ones included.
    pub nodes: BTreeMap<NodeId, Member>,
    /// The nodes that formed the cluster. Their replicas began as members of the first groups; all
    /// other replicas are added later.
    pub founders: BTreeSet<NodeId>,
    pub shards: ShardMap,
    pub replicas: u8,
    pub placement: Placement,
    /// Whether the replicas without a vote are [thin](crate::thin).
    pub spread: bool,
}

/// A map in the log, on disk and on the wire. `spread` is a bit of `replicas`, so that every other
/// map has the bytes that all releases read.
#[derive(Serialize, Deserialize)]
#[serde(rename = "MemberMap")]
struct Stored {
    version: u64,
    nodes: BTreeMap<NodeId, Member>,
    founders: BTreeSet<NodeId>,
    shards: ShardMap,
    replicas: u8,
    placement: Placement,
}

const SPREAD_BIT: u8 = 0x80;

impl From<Stored> for MemberMap {
    fn from(Stored { version, nodes, founders, shards, replicas, placement }: Stored) -> Self {
        let spread = replicas & SPREAD_BIT != 0;
        let replicas = replicas & !SPREAD_BIT;
        Self { version, nodes, founders, shards, replicas, placement, spread }
    }
}

impl From<MemberMap> for Stored {
    fn from(MemberMap { version, nodes, founders, shards, replicas, placement, spread }: MemberMap) -> Self {
        let replicas = if spread { replicas | SPREAD_BIT } else { replicas };
        Self { version, nodes, founders, shards, replicas, placement }
    }
}

/// The reason why a change is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    #[error(
        "node {node} is not a member of the cluster, which has the nodes {known}; \
         to add a new node, run `rove-server cluster add {node}`"
    )]
    NotMember { node: NodeId, known: String },
    #[error(
        "node {0} is already a member of the cluster; \
         if it has lost its data directory, run `rove-server cluster replace {0}`"
    )]
    Member(NodeId),
    #[error("node {0} is being removed; wait until `rove-server cluster remove {0}` is done")]
    Leaving(NodeId),
    #[error("node {0} still has its data directory: there is nothing to replace")]
    SameStore(NodeId),
    #[error("node {node} uses the data directory of node {owner}; give each node its own")]
    OtherNodes {
        node: NodeId,
        /// The node that the data directory belongs to.
        owner: NodeId,
    },
    #[error("node {0} is the only member of the cluster; add another node first")]
    Last(NodeId),
    #[error("the cluster already has {0} nodes, the maximum; remove one first")]
    Full(usize),
    #[error(
        "the cluster already has {MEMBERS} nodes, the maximum while each has all history; \
         remove one, or run `rove-server cluster spread` first"
    )]
    NotSpread,
    #[error("at most {MEMBERS} nodes can each have all history, and the cluster has {0}; remove some first")]
    TooMany(usize),
    #[error(
        "the member map already has {0} nodes, the maximum, removed ones included; \
         give the new node the number of a removed one"
    )]
    NoNumber(usize),
    #[error("{0:?} is not a valid address for a node; give host:port with --address")]
    Address(String),
}

const VERSION: u8 = 2;

impl MemberMap {
    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, VersionedError> {
        versioned::decode(VERSION, bytes)
    }

    /// Returns the first map of a new cluster with this many conversation partitions.
    pub fn founded(stores: &BTreeMap<NodeId, StoreId>, partitions: u16) -> Self {
        let founder =
            |store: &StoreId| Member { store: *store, rebuild: 0, address: String::new(), standing: Standing::Member };
        let founders: BTreeSet<NodeId> = stores.keys().copied().collect();
        Self {
            version: 0,
            nodes: stores.iter().map(|(node, store)| (*node, founder(store))).collect(),
            shards: ShardMap::even(partitions),
            replicas: REPLICAS,
            placement: first_placement(partitions, &founders, REPLICAS),
            founders,
            spread: false,
        }
    }

    /// Returns the next map, in which the history is spread over the nodes or is on each of them.
    pub fn with_spread(&self, spread: bool) -> Result<Self, ChangeError> {
        let next = Self { version: self.version + 1, spread, ..self.clone() };
        let members = next.members().count();
        if members > next.most_members() { Err(ChangeError::TooMany(members)) } else { Ok(next) }
    }

    /// Returns whether some node should lack the history of a partition.
    pub fn has_thin_replicas(&self) -> bool {
        self.spread && self.all_present().count() > usize::from(self.replicas)
    }

    /// Returns what a node should have of a partition's history. `None` unless it is a member that
    /// stays.
    pub fn holding(&self, node: NodeId, partition: PartitionId) -> Option<Holding> {
        let is_thin = self.spread && partition != DIRECTORY && !self.placement.has(partition, node);
        let stays = self.nodes.get(&node).is_some_and(|member| member.standing == Standing::Member);
        stays.then_some(if is_thin { Holding::Thin } else { Holding::Whole })
    }

    pub fn most_members(&self) -> usize {
        if self.spread { SPREAD_MEMBERS } else { MEMBERS }
    }

    /// Checks that the cluster can have another member.
    pub fn check_place(&self) -> Result<(), ChangeError> {
        let full = if self.spread { ChangeError::Full(SPREAD_MEMBERS) } else { ChangeError::NotSpread };
        if self.members().count() < self.most_members() { Ok(()) } else { Err(full) }
    }

    pub fn first_placement(&self) -> Placement {
        first_placement(self.shards.partitions(), &self.founders, self.replicas)
    }

    /// Returns a node unless it was removed. A leaving node is still present.
    pub fn present(&self, node: NodeId) -> Option<&Member> {
        self.nodes.get(&node).filter(|member| member.standing != Standing::Removed)
    }

    pub fn all_present(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.nodes.iter().map(|(node, member)| (*node, member)).filter(|(node, _)| self.present(*node).is_some())
    }

    /// Returns the nodes that belong to the cluster and are not leaving.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes.iter().filter(|(_, member)| member.standing == Standing::Member).map(|(node, _)| *node)
    }

    /// Returns the replicas that should vote in a partition.
    pub fn wanted(&self, partition: PartitionId) -> impl Iterator<Item = GroupMember> + '_ {
        self.placement.of(partition).filter_map(|node| self.replica_of(node))
    }

    /// Returns the replicas that should follow a partition without a vote: those of all other
    /// members.
    pub fn learners(&self, partition: PartitionId) -> impl Iterator<Item = GroupMember> + '_ {
        let others = self.members().filter(move |node| !self.placement.has(partition, *node));
        others.filter_map(|node| self.replica_of(node))
    }

    fn replica_of(&self, node: NodeId) -> Option<GroupMember> {
        Some(member_of(node, self.nodes.get(&node)?.rebuild))
    }

    /// Returns whether a replica must be removed from its groups. Every later map agrees.
    pub fn is_obsolete(&self, replica: GroupMember) -> bool {
        self.nodes.get(&node_of(replica)).is_some_and(|member| {
            rebuild_of(replica) < member.rebuild
                || (rebuild_of(replica) == member.rebuild && member.standing != Standing::Member)
        })
    }

    /// Returns the map with a new node, or with a removed node that returns with an empty data
    /// directory.
    pub fn add(&self, node: NodeId, store: StoreId, address: &str) -> Result<Self, ChangeError> {
        // No replica number is ever used twice. Only founding nodes have 0 rebuilds.
        let rebuild = match self.nodes.get(&node) {
            Some(Member { standing: Standing::Member, .. }) => return Err(ChangeError::Member(node)),
            Some(Member { standing: Standing::Leaving, .. }) => return Err(ChangeError::Leaving(node)),
            Some(removed) => removed.rebuild + 1,
            None => 1,
        };
        self.check_place()?;
        if address.is_empty() || address.len() > ADDRESS_BYTES {
            return Err(ChangeError::Address(address.to_owned()));
        }
        self.with(node, Member { store, rebuild, address: address.to_owned(), standing: Standing::Member })
    }

    /// Returns the map with an empty data directory for a node that has lost its own. `address` is
    /// the new address, if it changes.
    pub fn replace(&self, node: NodeId, store: StoreId, address: Option<&str>) -> Result<Self, ChangeError> {
        let old = self.present(node).ok_or_else(|| self.not_member(node))?;
        if old.standing == Standing::Leaving {
            return Err(ChangeError::Leaving(node));
        }
        if old.store == store {
            return Err(ChangeError::SameStore(node));
        }
        let address = address.unwrap_or(&old.address);
        if address.len() > ADDRESS_BYTES {
            return Err(ChangeError::Address(address.to_owned()));
        }
        let rebuild = old.rebuild + 1;
        let address = address.to_owned();
        self.with(node, Member { store, rebuild, address, standing: Standing::Member })
    }

    pub fn leave(&self, node: NodeId) -> Result<Self, ChangeError> {
        let member = self.present(node).ok_or_else(|| self.not_member(node))?;
        if member.standing == Standing::Leaving {
            return Err(ChangeError::Leaving(node));
        }
        if self.members().count() <= 1 {
            return Err(ChangeError::Last(node));
        }
        self.with(node, Member { standing: Standing::Leaving, ..member.clone() })
    }

    /// Returns the map in which all leaving nodes are removed. Call it when no group contains their
    /// replicas any more. `None` if no node is leaving.
    pub fn without_leaving(&self) -> Option<Self> {
        let mut next = Self { version: self.version + 1, ..self.clone() };
        let mut any = false;
        for member in next.nodes.values_mut().filter(|member| member.standing == Standing::Leaving) {
            member.standing = Standing::Removed;
            member.address.clear();
            any = true;
        }
        any.then_some(next)
    }

    pub fn not_member(&self, node: NodeId) -> ChangeError {
        let known: Vec<_> = self.members().map(|node| node.to_string()).collect();
        ChangeError::NotMember { node, known: known.join(", ") }
    }

    fn with(&self, node: NodeId, member: Member) -> Result<Self, ChangeError> {
        let owner = self.nodes.iter().find(|(other, theirs)| **other != node && theirs.store == member.store);
        if let Some((owner, _)) = owner {
            return Err(ChangeError::OtherNodes { node, owner: *owner });
        }
        let mut nodes = self.nodes.clone();
        nodes.insert(node, member);
        if nodes.len() > NODES {
            return Err(ChangeError::NoNumber(NODES));
        }
        let mut next = Self { version: self.version + 1, nodes, ..self.clone() };
        next.placement = self.placement.next(&next.members().collect(), usize::from(self.replicas));
        Ok(next)
    }

    /// Returns whether this map may replace `before`, the current map of the directory. This is
    /// checked when the change is applied, so no proposal can drop a node or reuse a replica
    /// number.
    pub fn may_follow(&self, before: Option<&Self>) -> bool {
        let sound = self.version == before.map_or(0, |map| map.version) + 1
            && self.nodes.len() <= NODES
            && (1..=self.most_members()).contains(&self.members().count())
            && self.nodes.values().all(|member| member.address.len() <= ADDRESS_BYTES)
            && self.is_placed();
        let kept = |(node, old): (&NodeId, &Member)| {
            self.nodes.get(node).is_some_and(|new| {
                let rebuilt = new.rebuild > old.rebuild;
                // Without a rebuild, a node keeps its data directory, and its standing only moves
                // towards removal.
                let same = new.rebuild == old.rebuild && new.store == old.store;
                rebuilt || (same && new.standing as u8 >= old.standing as u8)
            })
        };
        // Conversations must not move to another partition.
        let same = |before: &Self| before.shards == self.shards && before.founders == self.founders;
        sound && before.is_none_or(|before| same(before) && before.nodes.iter().all(kept))
    }

    /// Returns whether every partition has the right number of voters, and all of them are members.
    fn is_placed(&self) -> bool {
        let members: BTreeSet<NodeId> = self.members().collect();
        let replicas = usize::from(self.replicas).min(members.len());
        let held = |partition: u16| {
            let partition = PartitionId(partition);
            self.placement.of(partition).count() == replicas
                && self.placement.of(partition).all(|node| members.contains(&node))
        };
        self.shards.is_sound()
            && self.placement.len() == usize::from(self.shards.partitions()) + 1
            && (0..=self.shards.partitions()).all(held)
    }
}

fn first_placement(partitions: u16, founders: &BTreeSet<NodeId>, replicas: u8) -> Placement {
    Placement::founded(partitions, founders, usize::from(replicas))
}
