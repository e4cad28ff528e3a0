//! The network between the nodes. It can lose, duplicate, delay and reorder datagrams, and block a
//! direction.
//!
//! There is a relay for each ordered pair of nodes. In the configuration of node `a`, the address
//! of node `b` is the front of the relay `a → b`. The relay carries the connection that `a` opens
//! to `b`, in both directions. So there are two relays between two nodes. A [`Rule`] applies to one
//! direction, in both of them. A client can use a relay too, under the number [`CLIENT`].

use std::collections::BTreeMap;
use std::net::SocketAddr;

use rove_kit::random::Random;
use rove_kit::relay::{AddressMapping, Link, LinkCounts, Relay, Route, Rule};

/// The number of a client in rules and addresses. Only one client at a time may use its relays.
pub(crate) const CLIENT: u64 = 0;

/// All relays. They end when this value is dropped.
pub(crate) struct Mesh {
    links: BTreeMap<(u64, u64), Link>,
    relays: BTreeMap<(u64, u64), Relay>,
}

impl Mesh {
    /// Starts relays to the nodes. `nodes` has their addresses for clients and for other nodes.
    pub(crate) fn start(nodes: &BTreeMap<u64, (SocketAddr, SocketAddr)>, seed: u64) -> Self {
        let mut links = BTreeMap::new();
        let mut link = |from: u64, to: u64| {
            links.entry((from, to)).or_insert_with(|| Link::new(Rule::OPEN, Random::of(seed, (from << 8) | to))).clone()
        };
        let mut relays = BTreeMap::new();
        for (from, to) in nodes.keys().chain([&CLIENT]).flat_map(|from| nodes.keys().map(move |to| (*from, *to))) {
            if from == to {
                continue;
            }
            let (for_clients, for_nodes) = nodes[&to];
            let server = if from == CLIENT { for_clients } else { for_nodes };
            let route = Route {
                mapping: AddressMapping::Shared,
                up: link(from, to),
                down: link(to, from),
                ..Route::to(server)
            };
            relays.insert((from, to), Relay::start(route).expect("a port of the system's choice"));
        }
        Self { links, relays }
    }

    /// Returns the address at which `from` reaches `to`.
    pub(crate) fn front(&self, from: u64, to: u64) -> SocketAddr {
        self.relays[&(from, to)].address
    }

    pub(crate) fn set(&self, from: u64, to: u64, rule: Rule) {
        self.links[&(from, to)].set(rule);
    }

    pub(crate) fn set_both(&self, one: u64, other: u64, rule: Rule) {
        self.set(one, other, rule);
        self.set(other, one, rule);
    }

    pub(crate) fn heal(&self) {
        self.links.values().for_each(Link::heal);
    }

    pub(crate) fn counts(&self) -> LinkCounts {
        self.links.values().map(Link::counts).sum()
    }
}
