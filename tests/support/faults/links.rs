//! The links between the nodes of a cluster.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use super::Faults;
use crate::Cluster;

impl Cluster {
    /// Like [`Cluster::start_with`], with nodes that can be given faults.
    pub fn start_with_faults(dir: &Path, nodes: u16, keys: &str) -> Self {
        Self::start_after(dir, nodes, keys, |home| drop(Faults::of(home)))
    }

    pub fn faults(&self, node: u64) -> Faults {
        Faults::of(&self.home(node))
    }

    /// Sets the round trip between two nodes. This also repairs their link.
    pub fn set_round_trip(&self, one: u64, other: u64, round_trip: Duration) {
        self.faults(one).delay_to(self.cluster_port(other), round_trip / 2);
        self.faults(other).delay_to(self.cluster_port(one), round_trip / 2);
    }

    /// Sets the round trip between all nodes. This also repairs all links.
    pub fn set_all_round_trips(&self, round_trip: Duration) {
        self.ids().for_each(|node| self.faults(node).delay_to_all(round_trip / 2));
    }

    /// Drops the datagrams from one node to another. The other direction still works.
    pub fn cut_one_way(&self, from: u64, to: u64) {
        self.faults(from).cut_to(self.cluster_port(to));
    }

    /// Drops the datagrams between two nodes.
    pub fn cut(&self, one: u64, other: u64) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Drops half of the datagrams between two nodes.
    pub fn lose_half(&self, one: u64, other: u64) {
        self.faults(one).lose_half_to(self.cluster_port(other));
        self.faults(other).lose_half_to(self.cluster_port(one));
    }

    fn cluster_port(&self, node: u64) -> SocketAddr {
        self.peer_address(node).parse().expect("an address")
    }
}
