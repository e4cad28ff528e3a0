//! Admits or rejects a peer by its introduction.
//!
//! A node may be rejected because of its data directory, its configuration or its apply versions.

use rove_core::cluster::formation::{FormationError, Introduction};
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::NotAllowed;

use super::{Kept, MapKeeper};

impl MapKeeper {
    /// Admits a peer that connects, with its introduction.
    ///
    /// # Errors
    /// As [`MapKeeper::hear`].
    pub fn greet(&self, from: NodeId, introduction: &[u8]) -> Result<(), NotAllowed> {
        let peer = self.admit(from, introduction, true)?;
        self.formation.lock().connected(from);
        let lacked = self.peers().iter().any(|known| known.node == from && known.address.is_empty());
        let has_moved = self.addresses.lock().hear(from, peer.boot.store, &peer.address);
        if has_moved || lacked {
            self.act();
        }
        Ok(())
    }

    /// Handles a new introduction of a connected peer. Also used to check a peer again after a
    /// change of the members.
    ///
    /// # Errors
    /// The peer is not admitted. Both nodes log the reason.
    pub fn hear(&self, from: NodeId, introduction: &[u8]) -> Result<(), NotAllowed> {
        self.admit(from, introduction, false).map(drop)
    }

    fn admit(&self, from: NodeId, introduction: &[u8], connects: bool) -> Result<Introduction, NotAllowed> {
        let peer: Introduction =
            postcard::from_bytes(introduction).map_err(|error| format!("invalid introduction: {error}"))?;
        let mut formation = self.formation.lock();
        let mut next = formation.clone();
        match next.hear(from, &peer) {
            Ok(false) => *formation = next,
            Ok(true) => {
                let kept = self.keep(&mut formation, next).map_err(|error| error.to_string())?;
                if kept == Kept::Later {
                    // The old map decides about the peer. Its errors would be out of date.
                    let mut next = formation.clone();
                    next.hear(from, &Introduction { map: None, ..peer.clone() }).map_err(|_| {
                        format!("node {} has a slow disk, and has not stored the new list of members yet", self.me)
                    })?;
                    self.keep(&mut formation, next).map_err(|error| error.to_string())?;
                }
                drop(formation);
                if kept == Kept::NewMap {
                    self.act();
                }
            }
            Err(error) => {
                // This keeps the rejected peer in memory, for the operator. There is nothing to
                // save. On an older connection, the peer may have restarted with another disk
                // since.
                if connects {
                    *formation = next;
                }
                let invited = self.is_invited(&formation, from);
                let waits = formation.map().is_none() && !formation.may_found();
                drop(formation);
                if invited {
                    let why = format!(
                        "node {from} has joined with a token; the cluster adds it when it is ready for a change"
                    );
                    return Err(NotAllowed { invited, ..why.into() });
                }
                self.refused(&error);
                if waits && peer.map.as_ref().is_some_and(|map| map.present(self.me).is_some()) {
                    // The member can replace this node's data directory only after it has seen it.
                    self.dial_too(from, &peer.address);
                }
                // Only a node whose own map still contains it as a member is notified that it was
                // removed. Any other node waits to be added.
                let was_member =
                    peer.map.and_then(|map| Some(map.present(from)?.store == peer.boot.store)).unwrap_or(false);
                let removed = was_member && error == FormationError::Removed { node: from };
                return Err(NotAllowed { why: error.to_string(), removed, invited });
            }
        }
        Ok(peer)
    }

    /// Handles the message of a member that this node was removed.
    pub fn removed(&self, by: NodeId) {
        tracing::debug!(%by, "this node was removed from the cluster");
        self.refused(&FormationError::Removed { node: self.me });
    }

    fn refused(&self, error: &FormationError) {
        let has_joined = self.formation.lock().rebuild().is_some();
        self.exclusion.note(error, has_joined);
    }
}
