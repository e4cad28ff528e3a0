//! Changes the members of the cluster: nodes lose their disks, join and leave.

use std::collections::BTreeMap;
use std::sync::Arc;

use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::{ChangeError, MemberMap};
use rove_core::directory::DirectoryCommand;
use rove_protocol::ids::NodeId;

use super::{World, WorldEvent};
use crate::bugs::Bug;
use crate::disk::Crash;
use crate::faults::Fault;
use crate::journal::Record;
use crate::node::{FOUNDERS, Node};
use crate::options::Plan;

/// The longest time until a node receives a new member map.
const MAP_DELAY_US: u64 = 500_000;

/// Returns the member map of a new cluster.
pub(super) fn founded(nodes: &[Node], plan: &Plan) -> Arc<MemberMap> {
    let founders = nodes.iter().filter(|node| plan.founders.contains(&node.id));
    let stores: BTreeMap<NodeId, StoreId> = founders.map(|node| (node.id, node.data.store)).collect();
    Arc::new(MemberMap::founded(&stores, plan.partitions))
}

impl World {
    /// Returns the members of the cluster, including those that are leaving.
    pub(super) fn present(&self) -> Vec<NodeId> {
        self.map.all_present().map(|(node, _)| node).collect()
    }

    pub(super) fn is_present(&self, id: NodeId) -> bool {
        self.map.present(id).is_some()
    }

    pub(super) fn all_present(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| self.is_present(node.id))
    }

    /// Returns whether the members may change: the last change is complete, and all nodes except
    /// `id` run and have undamaged disks.
    pub(super) fn may_change(&self, id: Option<NodeId>) -> bool {
        let mut others = self.all_present().filter(|node| Some(node.id) != id);
        self.change.is_none()
            && self.wanted.is_none()
            && others.all(|node| node.is_running() && !node.data.log.is_rotten() && !node.state_lost)
    }

    /// Deletes the disk of a node and replaces the node, if the other nodes have all data.
    pub(super) fn replace(&mut self, id: NodeId) {
        if !self.may_change(None) {
            return;
        }
        self.crash(id, Crash::Kill, false);
        self.lose_copies(id);
        let bug = self.options.bug;
        let store = self.node(id).begin_anew(bug);
        self.restart_later(id);
        if bug != Some(Bug::RebuiltUnderOldNumber) {
            self.change(Fault::Replace, self.map.replace(id, store, None));
        }
    }

    /// Adds an absent node, with an empty disk.
    pub(super) fn add(&mut self) {
        let absent = self.plan.nodes.iter().copied().find(|node| !self.is_present(*node));
        if !self.may_change(None) {
            return;
        }
        let Some(id) = absent else { return };
        // The node may have been removed a moment ago, and may still run because it does not know
        // this.
        self.crash(id, Crash::Kill, false);
        self.lose_copies(id);
        let bug = self.options.bug;
        let store = self.node(id).begin_anew(bug);
        self.change(Fault::Add, self.map.add(id, store, "node:1"));
    }

    /// Removes a node from a cluster of four or more: one that does not trust its disk if there is
    /// one, otherwise `id`.
    pub(super) fn remove(&mut self, id: NodeId) {
        if self.present().len() == FOUNDERS.len() {
            return self.add();
        }
        let lost = self.all_present().find(|node| node.quarantined).map(|node| node.id);
        let id = lost.unwrap_or(id);
        // A client that restarts knows only the founders.
        let known = FOUNDERS.iter().filter(|node| **node != id && self.is_present(**node)).count();
        if known >= 2 && self.may_change(Some(id)) {
            self.change(Fault::Remove, self.map.leave(id));
        }
    }

    /// Starts a membership change. Every change that the simulation makes must be valid.
    pub(super) fn change(&mut self, change: Fault, next: Result<MemberMap, ChangeError>) {
        match next {
            Ok(next) if next.may_follow(Some(&self.map)) => {
                self.change = Some(change);
                self.want(next);
            }
            Ok(next) => self.record(Record::Wrong { what: format!("{next:?} may not follow {:?}", self.map) }),
            Err(error) => self.record(Record::Wrong { what: format!("{}: {error}", change.name()) }),
        }
    }

    /// Proposes a member map to the directory, or makes it current at once if there is no
    /// directory.
    pub(super) fn want(&mut self, next: MemberMap) {
        if self.plan.has_directory {
            self.operate(&DirectoryCommand::ChangeMembers { map: next.clone() });
            self.wanted = Some(next);
        } else {
            self.send_map(next);
        }
    }

    /// Handles a map that a node has applied. If this node is the first one, the map is sent to the
    /// others.
    pub(super) fn applied_map(&mut self, id: NodeId, map: &MemberMap) {
        if map.version > self.map.version {
            self.wanted.take_if(|wanted| wanted.version <= map.version);
            self.send_map(map.clone());
        }
        self.receive_map(id, map);
    }

    fn send_map(&mut self, map: MemberMap) {
        // Nodes that this map removes receive it too.
        let mut nodes = self.present();
        self.map = Arc::new(map);
        for node in self.present().into_iter().filter(|node| !nodes.contains(node)) {
            self.restart_later(node);
        }
        nodes.extend(self.present());
        nodes.sort_unstable();
        nodes.dedup();
        for node in nodes {
            self.queue.after(self.rng.below(MAP_DELAY_US), WorldEvent::MapArrives(node, Arc::clone(&self.map)));
        }
    }

    /// Gives a map to a node that belongs to the cluster, unless the node has a newer one. A node
    /// that is no longer a member stops.
    pub(super) fn receive_map(&mut self, id: NodeId, map: &MemberMap) {
        if self.node(id).adopt(map) && map.present(id).is_none() {
            self.crash(id, Crash::Kill, false);
            self.lose_copies(id);
        }
    }

    /// Continues the membership change when the Raft groups have the members that the map demands.
    pub(super) fn look_after_members(&mut self) {
        if let Some(map) = self.wanted.clone() {
            if self.asks_again() {
                self.operate(&DirectoryCommand::ChangeMembers { map });
            }
            return;
        }
        if self.spreading.is_moving_back() {
            return;
        }
        let Some(change) = self.change else { return };
        let map = Arc::clone(&self.map);
        if !self.nodes.iter().any(|node| node.follows(&map)) {
            return;
        }
        if let Some(without) = map.without_leaving() {
            // A node that has not applied the change could still need the vote of the removed one.
            let remains = |node: &&Node| without.present(node.id).is_some() && !node.quarantined;
            if !self.nodes.iter().filter(remains).all(|node| node.follows(&map)) {
                return;
            }
            self.want(without);
            return;
        }
        self.change = None;
        self.fired.count(change);
    }
}
