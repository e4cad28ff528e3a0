//! The addresses at which a node dials the others.
//!
//! The member map has the address with which a node was added. Each node also announces its own
//! address when it connects. If that changes, the node has *moved*, and its word counts from then
//! on. Until then it does not: the operator may have given a better address to `cluster add`.
//!
//! The address in `cluster.peers` is always tried too, so nodes that move together find each other.
//! So is the address at which a third node reaches a missing one. A node without any of these, as
//! after a restore to several nodes, is dialled at the address that it has announced.
//! A wrong address does no harm, because certificates identify the nodes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::{Member, MemberMap};
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::PeerAddress;
use rove_server_node::storage::background::{BRIEFLY, BackgroundWriter};
use rove_server_node::storage::notes::NoteFile;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Announced {
    store: StoreId,
    address: String,
    has_moved: bool,
}

#[derive(Debug)]
pub struct Addresses {
    configured: BTreeMap<NodeId, String>,
    /// Further addresses of nodes that this one does not reach.
    hints: BTreeMap<NodeId, String>,
    announced: BTreeMap<NodeId, Announced>,
    file: Arc<BackgroundWriter<BTreeMap<NodeId, Announced>>>,
}

impl Addresses {
    pub fn read(data_dir: &Path, configured: BTreeMap<NodeId, String>) -> Self {
        let file = NoteFile::new(data_dir, "addresses.json");
        let announced = file.read().unwrap_or_default();
        let file = BackgroundWriter::new(move |announced| file.write(announced));
        Self { configured, hints: BTreeMap::new(), announced, file }
    }

    /// Stores the address that a node announces. Returns whether the node has just moved.
    pub(super) fn hear(&mut self, node: NodeId, store: StoreId, address: &str) -> bool {
        let known = self.announced.get(&node).filter(|known| known.store == store);
        if address.is_empty() || known.is_some_and(|known| known.address == address) {
            return false;
        }
        let has_moved = known.is_some();
        if has_moved {
            tracing::info!(%node, address, "a node has a new address");
        }
        self.announced.insert(node, Announced { store, address: address.to_owned(), has_moved });
        if let Err(error) = self.file.write_within(self.announced.clone(), BRIEFLY) {
            tracing::warn!(%error, "the addresses of the nodes cannot be stored");
        }
        has_moved
    }

    /// Returns the address of a member, if it has moved.
    pub(super) fn moved(&self, node: NodeId, member: &Member) -> Option<&String> {
        let known = self.announced.get(&node).filter(|known| known.has_moved && known.store == member.store);
        known.map(|known| &known.address)
    }

    /// Adds an address to try. Returns whether it is new.
    pub(super) fn hint(&mut self, map: Option<&MemberMap>, node: NodeId, address: &str) -> bool {
        let is_known = |peer: &PeerAddress| peer.node == node && peer.all().any(|known| known == address);
        let is_new = !address.is_empty() && !self.peers(map).iter().any(is_known);
        is_new && self.hints.insert(node, address.to_owned()).is_none_or(|before| before != address)
    }

    /// Returns the nodes to connect to: the members, or all known ones before there is a map.
    pub fn peers(&self, map: Option<&MemberMap>) -> Vec<PeerAddress> {
        let nodes: BTreeMap<NodeId, Option<&Member>> = match map {
            Some(map) => map.all_present().map(|(node, member)| (node, Some(member))).collect(),
            None => self.configured.keys().chain(self.hints.keys()).map(|node| (*node, None)).collect(),
        };
        let of_node = |(node, member): (NodeId, Option<&Member>)| {
            let own =
                member.into_iter().flat_map(|member| self.moved(node, member).into_iter().chain([&member.address]));
            let all = own.chain(self.configured.get(&node)).chain(self.hints.get(&node));
            let mut all = all.filter(|address| !address.is_empty());
            let announced = if member.is_some() { self.announced.get(&node).map(|known| &known.address) } else { None };
            let address = all.next().or(announced).cloned().unwrap_or_default();
            let mut others: Vec<_> = all.filter(|other| **other != address).cloned().collect();
            others.dedup();
            PeerAddress { node, address, others }
        };
        nodes.into_iter().map(of_node).collect()
    }
}
