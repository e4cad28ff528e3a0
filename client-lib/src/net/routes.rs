//! Remembers the addresses of the nodes, and the device's own address on the way to each.
//!
//! The network has changed if the system chooses another own address. Changes of other routes, such
//! as those of containers, do not concern the client.

use std::net::{IpAddr, SocketAddr};

use parking_lot::Mutex;
use rove_client_core::connection::nodes::MAX_STORED;

use super::name::{FAR, local_address};

/// Limit of the remembered addresses of one node. Their families alternate.
const MAX_ADDRESSES: usize = 4;

pub(crate) struct Routes(Mutex<State>);

struct State {
    /// The nodes that were resolved, newest first.
    nodes: Vec<(String, Vec<SocketAddr>)>,
    /// The addresses of the newest node, and the own address towards each. Before the first name is
    /// resolved, they are addresses behind the default route.
    watched: Vec<(IpAddr, Option<IpAddr>)>,
}

fn look_up(remotes: impl IntoIterator<Item = IpAddr>) -> Vec<(IpAddr, Option<IpAddr>)> {
    remotes.into_iter().map(|remote| (remote, local_address(remote))).collect()
}

impl Routes {
    pub(super) fn new() -> Self {
        Self(Mutex::new(State { nodes: Vec::new(), watched: look_up(FAR) }))
    }

    /// Notes the addresses of the node that the client connects to.
    pub(super) fn resolved(&self, node: &str, addresses: &[SocketAddr]) {
        let addresses: Vec<SocketAddr> = addresses.iter().take(MAX_ADDRESSES).copied().collect();
        let state = &mut *self.0.lock();
        // A change that has not been noticed yet must not be forgotten.
        let known = |remote| state.watched.iter().find(|(watched, _)| *watched == remote).copied();
        let entry = |address: &SocketAddr| known(address.ip()).unwrap_or((address.ip(), local_address(address.ip())));
        state.watched = addresses.iter().map(entry).collect();
        state.nodes.retain(|(known, _)| known != node);
        state.nodes.insert(0, (node.to_owned(), addresses));
        state.nodes.truncate(MAX_STORED);
    }

    /// Returns the known addresses of a node, or `None` if no node at all was ever resolved.
    pub(super) fn addresses(&self, node: &str) -> Option<Vec<SocketAddr>> {
        let nodes = &self.0.lock().nodes;
        let known = nodes.iter().find(|(known, _)| known == node).map(|(_, addresses)| addresses.clone());
        (!nodes.is_empty()).then(|| known.unwrap_or_else(|| node.parse().into_iter().collect()))
    }

    /// Returns whether the device has a new own address since the last call. A route that is gone
    /// does not count, because there is nothing to move to.
    pub(crate) fn have_changed(&self) -> bool {
        let watched = &mut self.0.lock().watched;
        let before = std::mem::take(watched);
        *watched = look_up(before.iter().map(|(remote, _)| *remote));
        watched.iter().zip(&before).any(|(now, before)| now.1.is_some() && now != before)
    }
}
