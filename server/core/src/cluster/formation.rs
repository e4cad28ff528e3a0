//! Forms a cluster from empty data directories, and detects directories that were replaced or
//! restored from a copy.
//!
//! Each data directory has a random id ([`StoreId`]) and counts its boots.
//!
//! 1. A cluster is founded once, by the node on which the operator runs `cluster init`. When that
//!    node has heard from all configured nodes, and none of them belongs to a cluster, it writes
//!    the first [`MemberMap`], which contains the data directory of each member.
//! 2. Later maps come from the replicated directory (partition 0), or from a peer with a newer one.
//!    A node accepts a peer's map only if the map contains the node's own data directory, because
//!    no other cluster knows its id.
//! 3. A node communicates only with nodes whose data directory is in its map. It rejects a node
//!    with an empty one, which has a new id. It also rejects an old copy of a data directory: peers
//!    have already seen a later boot, or the same boot with another nonce.
//!
//! Such a node has forgotten what it acknowledged, so it must not vote under its old replica
//! number. Its operator puts the last data directory back. If it is lost, the operator starts the
//! node with an empty one, and runs `rove-server cluster replace` on another node. The node then
//! gets a new number ([`membership`](crate::cluster::membership)).

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::apply_version::{self, ApplyVersions, CannotApply};
use crate::cluster::membership::{Member, MemberMap, NODES, Standing};
use crate::raft::{GroupMember, member_of};

/// The id of a data directory: random bytes that are created with it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StoreId(pub [u8; 16]);

impl fmt::Display for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One start of a node from its data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boot {
    pub store: StoreId,
    /// The number of starts from this directory, this one included.
    pub number: u64,
    /// Random. Two boots with the same number and different nonces come from two copies of the
    /// directory.
    pub nonce: u64,
}

/// The identity of this node: from its configuration, its data directory and its binary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub node: NodeId,
    pub boot: Boot,
    pub address: String,
    pub partitions: u16,
    pub applies: ApplyVersions,
}

/// The information about itself that a node sends to its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    pub boot: Boot,
    /// `host:port` at which the node expects its peers to reach it.
    pub address: String,
    /// The configured number of conversation partitions. It determines which partition a
    /// conversation lives in.
    pub partitions: u16,
    /// The newest member map that the node has. `None` if it belongs to no cluster.
    pub map: Option<MemberMap>,
    pub applies: ApplyVersions,
    /// The current apply version, as far as the node knows.
    pub apply_version: u16,
}

/// The durable data of a node about its cluster. Stored before any peer learns of a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub map: Option<MemberMap>,
    /// The last boot seen of each peer.
    pub seen: BTreeMap<NodeId, Boot>,
}

/// A node with a valid certificate of the cluster, but with a data directory that does not belong
/// to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stranger {
    pub store: StoreId,
    pub address: String,
    /// Whether the data directory is empty and never belonged to any cluster.
    pub empty: bool,
}

/// The reason why a peer is rejected, or why this node may not take part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormationError {
    #[error(
        "node {node} has another data directory than the cluster knows (store {found}, not \
         {known}): put its last one back; if it is lost, let the node run with an empty one, and \
         run on another node: rove-server cluster replace {node} --config rove.toml"
    )]
    OtherStore { node: NodeId, known: StoreId, found: StoreId },
    /// Like [`FormationError::OtherStore`], for the directory that the node had before.
    #[error(
        "node {node} has another data directory than the cluster knows, because the node has \
         been replaced: stop the process that uses the old one (store {found}), and keep \
         it from starting again"
    )]
    Replaced { node: NodeId, found: StoreId },
    /// A peer runs on an old copy of its data directory, or two processes run on copies of the same
    /// one.
    #[error(
        "node {node} runs on an old copy of its data directory, such as a backup, and lacks data \
         that it acknowledged: put the original back; if it is lost, let the node run with an empty \
         data directory, and run on another node: rove-server cluster replace {node} --config \
         rove.toml"
    )]
    OldCopy { node: NodeId },
    #[error(
        "node {node} has {found} partitions and this one {ours}: `partitions` must be the same in \
         every configuration and never change; correct it on the wrong node, and start that node \
         with an empty data directory"
    )]
    OtherPartitions { node: NodeId, found: u16, ours: u16 },
    #[error("node {node} cannot take part: {why}")]
    CannotApply { node: NodeId, why: CannotApply },
    #[error(
        "node {node} belongs to a cluster that was formed with the nodes {}; \
         check the peers in both configurations, or, if this node has lost its data directory, run \
         `rove-server cluster replace` on another node",
        .members.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    )]
    OtherMembers { node: NodeId, members: Vec<NodeId> },
    /// Two nodes have formed the cluster with different data directories of a third node, whose
    /// directory was replaced in between.
    #[error(
        "this node and node {node} do not agree which data directory node {of} had when the \
         cluster was formed, so they cannot be one cluster; if the cluster has no data yet, start \
         all nodes with empty data directories, and without their files rove.founded"
    )]
    OtherFounding {
        node: NodeId,
        /// The node with two data directories.
        of: NodeId,
    },
    #[error(
        "node {node} is not a member of the cluster; to add it, run on a working node: \
         rove-server cluster add {node} --config rove.toml"
    )]
    NotMember { node: NodeId },
    #[error(
        "node {node} was removed from the cluster: stop it; to use this machine again, run \
         `rove-server join` with empty directories"
    )]
    Removed { node: NodeId },
}

/// Returns the nodes that the cluster was, or will be, formed with. `found` contains the replicas
/// in the Raft groups on disk.
///
/// - If a member map is stored: all nodes of the map.
/// - If the data directory is empty: the `configured` nodes.
/// - If this node has run alone: only this node. Other nodes that formed a cluster with it could
///   decide without the data that only this node has.
/// - `None` if the data directory belonged to a cluster, but its record is lost.
pub fn founders(
    me: NodeId,
    configured: Vec<NodeId>,
    record: &Record,
    found: &BTreeSet<GroupMember>,
) -> Option<Vec<NodeId>> {
    if let Some(map) = &record.map {
        return Some(map.nodes.keys().copied().collect());
    }
    if found.is_empty() {
        return Some(configured);
    }
    found.iter().all(|replica| *replica == member_of(me, 0)).then(|| vec![me])
}

/// Forms the cluster, and then decides which peers are admitted. See the [module](self).
#[derive(Clone, Debug)]
pub struct Formation {
    me: Identity,
    nodes: Vec<NodeId>,
    record: Record,
    /// Whether this node may write the first member map.
    may_found: bool,
    /// The peers that connected and belong to no cluster either.
    waiting: BTreeMap<NodeId, StoreId>,
    strangers: BTreeMap<NodeId, Stranger>,
    /// The members that were rejected since this node started, because their data directories are
    /// empty or old copies.
    without_disk: BTreeSet<NodeId>,
    apply_version: u16,
    /// The apply versions and the data directory that each peer has reported since this node
    /// started. A peer that is offline now still counts.
    supported: BTreeMap<NodeId, (StoreId, ApplyVersions)>,
}

impl Formation {
    /// Continues from the stored record, or founds a cluster of `nodes`, the configured nodes.
    pub fn new(me: Identity, nodes: Vec<NodeId>, record: Record) -> Self {
        let mut formation = Self::joining(me, nodes, record);
        formation.set_founding(true);
        formation
    }

    /// Like [`Formation::new`], for a node that founds nothing. With an empty data directory, the
    /// node waits until a peer sends a map that contains it.
    pub fn joining(me: Identity, mut nodes: Vec<NodeId>, record: Record) -> Self {
        nodes.sort_unstable();
        nodes.dedup();
        Self {
            me,
            nodes,
            record,
            may_found: false,
            waiting: BTreeMap::new(),
            strangers: BTreeMap::new(),
            without_disk: BTreeSet::new(),
            apply_version: apply_version::FIRST,
            supported: BTreeMap::new(),
        }
    }

    pub fn may_found(&self) -> bool {
        self.may_found
    }

    /// Sets whether this node writes the first map. A node without peers does so at once.
    pub fn set_founding(&mut self, may_found: bool) {
        self.may_found = may_found;
        self.form_if_complete();
    }

    pub fn introduction(&self) -> Introduction {
        let Identity { boot, partitions, applies, .. } = self.me;
        let address = self.me.address.clone();
        let map = self.record.map.clone();
        Introduction { boot, address, partitions, map, applies, apply_version: self.apply_version }
    }

    /// Sets the current apply version, as the directory reports it. Returns true if it is new:
    /// peers must be notified.
    pub fn set_apply_version(&mut self, version: u16) -> bool {
        std::mem::replace(&mut self.apply_version, version) != version
    }

    pub fn applies(&self, node: NodeId) -> Option<ApplyVersions> {
        if node == self.me.node {
            return Some(self.me.applies);
        }
        let store = self.map()?.present(node)?.store;
        self.supported.get(&node).filter(|(reported, _)| *reported == store).map(|(_, applies)| *applies)
    }

    /// Returns the apply version to which the cluster can be raised, and the version of the member
    /// map that this is based on. `None` unless every node of the map has reported that it supports
    /// a higher version.
    pub fn raised(&self) -> Option<(u16, u64)> {
        let map = self.map()?;
        let members = map.all_present().map(|(node, _)| self.applies(node));
        Some((apply_version::raised(self.apply_version, members)?, map.version))
    }

    pub fn record(&self) -> &Record {
        &self.record
    }

    /// Returns the member map. `None` until the cluster is formed.
    pub fn map(&self) -> Option<&MemberMap> {
        self.record.map.as_ref()
    }

    /// Returns how many times this node was rebuilt: 0 for a founding node. `None` until it belongs
    /// to a cluster; its replicas must not start before.
    pub fn rebuild(&self) -> Option<u32> {
        let member = self.map()?.nodes.get(&self.me.node)?;
        (member.store == self.me.boot.store).then_some(member.rebuild)
    }

    /// Returns the configured nodes that have not connected yet. Empty once the cluster is formed.
    pub fn missing(&self) -> Vec<NodeId> {
        let here = |node: &NodeId| *node == self.me.node || self.waiting.contains_key(node);
        self.nodes.iter().copied().filter(|node| self.map().is_none() && !here(node)).collect()
    }

    /// Returns the nodes that an operator could admit. They were rejected since this node started.
    pub fn strangers(&self) -> &BTreeMap<NodeId, Stranger> {
        &self.strangers
    }

    /// Notes that the data directory of a member is an old copy.
    pub fn note_old_copy(&mut self, node: NodeId) {
        self.without_disk.insert(node);
    }

    /// Notes that a member still runs with its data directory. The rejected process was a second
    /// one with its number.
    pub fn note_running(&mut self, node: NodeId) {
        self.without_disk.remove(&node);
    }

    /// Returns all members for which [`Formation::is_without_disk`] holds.
    pub fn without_disk(&self) -> &BTreeSet<NodeId> {
        &self.without_disk
    }

    /// Returns whether a member has lost its data directory, or runs on an old copy of it. Such a
    /// node remembers nothing that counts.
    pub fn is_without_disk(&self, node: NodeId) -> bool {
        self.without_disk.contains(&node)
    }

    /// Handles the introduction of a peer. Returns true if the record has changed: it must be
    /// stored before the peer gets a response, and then be sent to the peers.
    ///
    /// # Errors
    /// If the peer is rejected. The record is unchanged then.
    pub fn hear(&mut self, node: NodeId, peer: &Introduction) -> Result<bool, FormationError> {
        if let Err(error) = self.check(node, peer) {
            self.remember(node, peer, &error);
            return Err(error);
        }
        let before = self.record.clone();
        match &peer.map {
            Some(map) => _ = self.adopt(map),
            // The peer is not configured, so the cluster does not wait for it.
            None if self.map().is_none() && !self.nodes.contains(&node) => return Ok(false),
            None if self.map().is_none() => {
                self.supported.insert(node, (peer.boot.store, peer.applies));
                self.waiting.insert(node, peer.boot.store);
                self.form_if_complete();
                return Ok(self.record != before);
            }
            None => {}
        }
        self.supported.insert(node, (peer.boot.store, peer.applies));
        self.record.seen.insert(node, peer.boot);
        Ok(self.record != before)
    }

    /// Removes the stranger with the number of `node`, which has connected as a member.
    ///
    /// [`Formation::hear`] does not do that. It may still hear the old process of a node that
    /// already runs on an empty disk.
    pub fn connected(&mut self, node: NodeId) {
        self.strangers.remove(&node);
        self.without_disk.remove(&node);
    }

    /// Adopts a map from the directory or from a peer if it is newer. Returns true if so: the
    /// record must be stored before the map takes effect.
    pub fn adopt(&mut self, map: &MemberMap) -> bool {
        let newer = self.map().is_none_or(|known| map.version > known.version);
        if newer {
            self.record.map = Some(map.clone());
            let has = |node: &NodeId, store| map.nodes.get(node).is_some_and(|member| member.store == store);
            self.record.seen.retain(|node, boot| has(node, boot.store));
            self.supported.retain(|node, (store, _)| has(node, *store));
            self.strangers
                .retain(|node, stranger| map.present(*node).is_none_or(|there| there.store != stranger.store));
        }
        newer
    }

    fn check(&self, node: NodeId, peer: &Introduction) -> Result<(), FormationError> {
        if peer.partitions != self.me.partitions {
            let found = peer.partitions;
            let ours = self.me.partitions;
            return Err(FormationError::OtherPartitions { node, found, ours });
        }
        let cannot = |node| move |why| FormationError::CannotApply { node, why };
        self.me.applies.check(peer.apply_version).map_err(cannot(self.me.node))?;
        peer.applies.check(self.apply_version).map_err(cannot(node))?;
        self.check_founding(node, peer)?;
        // The newer map counts for both nodes. If the versions are equal, both maps must admit both
        // nodes; otherwise they belong to different clusters.
        let version = self.map().into_iter().chain(&peer.map).map(|map| map.version).max();
        let newest = self.map().into_iter().chain(&peer.map).filter(|map| Some(map.version) == version);
        for map in newest {
            admitted(map, self.me.node, self.me.boot.store, self.map())?;
            admitted(map, node, peer.boot.store, peer.map.as_ref())?;
        }
        if let Some(of) = self.map().zip(peer.map.as_ref()).and_then(|(ours, theirs)| disputed(ours, theirs)) {
            return Err(FormationError::OtherFounding { node, of });
        }
        let old = |seen: &&Boot| {
            let now = peer.boot;
            let before = **seen;
            now.store == before.store
                && (before.number > now.number || (before.number == now.number && before.nonce != now.nonce))
        };
        match self.record.seen.get(&node).filter(old) {
            Some(_) => Err(FormationError::OldCopy { node }),
            None => Ok(()),
        }
    }

    /// Checks that both nodes want to form the same cluster.
    fn check_founding(&self, node: NodeId, peer: &Introduction) -> Result<(), FormationError> {
        let Some(theirs) = peer.map.as_ref().filter(|map| map.version == 0) else { return Ok(()) };
        let same = match self.map() {
            Some(ours) => ours.version > 0 || ours.nodes.keys().eq(theirs.nodes.keys()),
            // If the peer's map does not contain this node, `check` reports that later.
            None => !theirs.nodes.contains_key(&self.me.node) || theirs.nodes.keys().eq(&self.nodes),
        };
        let members = || theirs.nodes.keys().copied().collect();
        if same { Ok(()) } else { Err(FormationError::OtherMembers { node, members: members() }) }
    }

    /// Remembers a peer that was rejected because of its data directory. An operator may admit it.
    fn remember(&mut self, node: NodeId, peer: &Introduction, error: &FormationError) {
        if let FormationError::OtherStore { node: of, .. }
        | FormationError::Replaced { node: of, .. }
        | FormationError::OldCopy { node: of } = error
            && *of == node
        {
            self.without_disk.insert(node);
        }
        let of_it = match error {
            FormationError::OtherStore { node: of, .. }
            | FormationError::Replaced { node: of, .. }
            | FormationError::NotMember { node: of }
            | FormationError::Removed { node: of } => *of == node,
            FormationError::OldCopy { .. }
            | FormationError::OtherPartitions { .. }
            | FormationError::CannotApply { .. }
            | FormationError::OtherFounding { .. }
            | FormationError::OtherMembers { .. } => false,
        };
        // The disk of a removed node is rejected permanently, and the node receives the reason. An
        // operator cannot change that.
        let was_removed = self.map().and_then(|map| map.nodes.get(&node)).is_some_and(|of| of.store == peer.boot.store);
        if of_it && !was_removed && (self.strangers.len() < NODES || self.strangers.contains_key(&node)) {
            let stranger =
                Stranger { store: peer.boot.store, address: peer.address.clone(), empty: peer.map.is_none() };
            self.strangers.insert(node, stranger);
        }
    }

    fn form_if_complete(&mut self) {
        if self.may_found && self.map().is_none() && self.missing().is_empty() {
            let mut stores = self.waiting.clone();
            stores.insert(self.me.node, self.me.boot.store);
            self.record.map = Some(MemberMap::founded(&stores, self.me.partitions));
        }
    }
}

/// Returns a node that has different stores in two maps of the same version. This can only happen
/// in the first version, which each node creates itself. Later versions are replicated.
fn disputed(ours: &MemberMap, theirs: &MemberMap) -> Option<NodeId> {
    let same =
        |(node, member): &(&NodeId, &Member)| theirs.nodes.get(node).is_some_and(|there| there.store == member.store);
    let differs = || ours.nodes.iter().find(|one| !same(one)).map(|(node, _)| *node);
    (ours.version == theirs.version).then(differs).flatten()
}

/// Checks a node against the newest `map`. `stored` is the map in the node's own data directory.
fn admitted(map: &MemberMap, node: NodeId, store: StoreId, stored: Option<&MemberMap>) -> Result<(), FormationError> {
    let before = stored.and_then(|stored| stored.nodes.get(&node));
    let replaces = |member: &Member| before.is_some_and(|old| old.store == store && old.rebuild < member.rebuild);
    match map.nodes.get(&node) {
        None => Err(FormationError::NotMember { node }),
        Some(member) if member.standing == Standing::Removed => Err(FormationError::Removed { node }),
        Some(member) if member.store != store && replaces(member) => {
            Err(FormationError::Replaced { node, found: store })
        }
        Some(member) if member.store != store => {
            Err(FormationError::OtherStore { node, known: member.store, found: store })
        }
        Some(_) => Ok(()),
    }
}
