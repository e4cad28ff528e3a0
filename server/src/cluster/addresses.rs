//! The addresses at which a node dials the others.
//!
//! The member map has the address with which a node was added. Each node also announces its own
//! address when it connects. If that changes, the node has *moved*, and its word counts from then
//! on. Until then it does not: the operator may have given a better address to `cluster add`.
//!
//! The address in `cluster.peers` is always tried too, so nodes that move together find each other.
//! A wrong address does no harm, because certificates identify the nodes.

use std::collections::BTreeMap;
use std::path::Path;

use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::{Member, MemberMap};
use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::interconnect::PeerAddress;
use crate::storage::notes::NoteFile;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Announced {
    store: StoreId,
    address: String,
    has_moved: bool,
}

#[derive(Debug)]
pub(crate) struct Addresses {
    /// The addresses of nodes in the configuration, and of members that have dialled this node
    /// while it waits to be added.
    pub(super) configured: BTreeMap<NodeId, String>,
    announced: BTreeMap<NodeId, Announced>,
    file: NoteFile<BTreeMap<NodeId, Announced>>,
}

impl Addresses {
    pub(crate) fn read(data_dir: &Path, configured: BTreeMap<NodeId, String>) -> Self {
        let file = NoteFile::new(data_dir, "addresses.json");
        Self { configured, announced: file.read().unwrap_or_default(), file }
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
        if let Err(error) = self.file.write(&self.announced) {
            tracing::warn!(%error, "the addresses of the nodes cannot be stored");
        }
        has_moved
    }

    /// Returns the address of a member, if it has moved.
    pub(super) fn moved(&self, node: NodeId, member: &Member) -> Option<&String> {
        let known = self.announced.get(&node).filter(|known| known.has_moved && known.store == member.store);
        known.map(|known| &known.address)
    }

    /// Returns the nodes to connect to: the members, or the configured nodes before the cluster is
    /// formed.
    pub(crate) fn peers(&self, map: Option<&MemberMap>) -> Vec<PeerAddress> {
        let Some(map) = map else {
            return self.configured.iter().map(|(node, address)| PeerAddress::new(*node, address.clone())).collect();
        };
        let of_member = |(node, member): (NodeId, &Member)| {
            let mut all = [self.moved(node, member), Some(&member.address), self.configured.get(&node)]
                .into_iter()
                .flatten()
                .filter(|address| !address.is_empty());
            let address = all.next().cloned().unwrap_or_default();
            let mut others: Vec<_> = all.filter(|other| **other != address).cloned().collect();
            others.dedup();
            PeerAddress { node, address, others }
        };
        map.all_present().map(of_member).collect()
    }
}
