//! Adds the nodes that have joined with a token, one at a time.
//!
//! Every member to which such a node connects tries to add it. The directory accepts one of the
//! changes. The next node waits until all Raft groups match the new map.

use rove_core::cluster::formation::{Formation, Stranger};
use rove_core::cluster::membership::MemberMap;
use rove_core::directory::invitations::Invitations;
use rove_protocol::ids::NodeId;

use super::Nodes;
use super::change::{Change, ChangeRefused, What, check};
use super::keeper::MapKeeper;

impl MapKeeper {
    /// Returns whether `node` has connected with the data directory of an invitation.
    pub(super) fn is_invited(&self, formation: &Formation, node: NodeId) -> bool {
        let Some(map) = formation.map() else { return false };
        let Some(stranger) = formation.strangers().get(&node) else { return false };
        let (invitations, now_ms) = &*self.invitations.lock();
        stranger.empty && invitations.admits(node, stranger.store, map, *now_ms)
    }

    /// Adds one of the invited nodes that have connected, if the cluster is ready for a change.
    /// Returns that node with its address, or the last node that has to wait, and why.
    pub async fn admit_invited(
        &self,
        invitations: Invitations,
        nodes: &Nodes,
    ) -> Result<Option<(NodeId, String)>, (NodeId, ChangeRefused)> {
        *self.invitations.lock() = (invitations, nodes.node().now_ms());
        let (map, invited) = {
            let formation = self.formation.lock();
            let invited = formation.strangers().iter().filter(|(node, _)| self.is_invited(&formation, **node));
            (formation.map().cloned(), invited.map(|(node, stranger)| (*node, stranger.clone())).collect::<Vec<_>>())
        };
        let Some(map) = map else { return Ok(None) };
        let mut result = Ok(None);
        for (node, stranger) in invited {
            let admitted = self.admit_one(node, &stranger, &map, nodes).await;
            result = admitted.map(|()| Some((node, stranger.address))).map_err(|why| (node, why));
            if result.is_ok() {
                break;
            }
        }
        result
    }

    async fn admit_one(
        &self,
        node: NodeId,
        Stranger { store, address, .. }: &Stranger,
        map: &MemberMap,
        nodes: &Nodes,
    ) -> Result<(), ChangeRefused> {
        let (what, mut next) = match map.present(node) {
            Some(_) => (What::Replace, map.replace(node, *store, Some(address))?),
            None => (What::Add, map.add(node, *store, address)?),
        };
        // A founder has no address in the map, and without `cluster.peers` no configuration has it.
        let is_first = map.nodes.len() == 1;
        if let Some(own) = next.nodes.get_mut(&self.me).filter(|own| is_first && own.address.is_empty()) {
            own.address = self.formation.lock().introduction().address;
        }
        let change = Change { what, node: node.0, address: None, force: false };
        check(&change, map, &next, &self.status(nodes.node()), &nodes.seen())?;
        self.decide(nodes.node(), next).await?;
        tracing::info!(%node, address, "a node with a token is admitted to the cluster");
        Ok(())
    }
}
