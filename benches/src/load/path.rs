//! Simulates a network path between clients and a server, with latency and packet loss.
//!
//! It works like a router with address translation (NAT): each address of a client gets its own
//! address towards the server. If a client changes its socket, the server sees that it has moved.
//! Datagrams keep their order.

use std::net::SocketAddr;
use std::time::Duration;

use rove_kit::random::Random;
use rove_kit::relay::{Link, Relay, Route, Rule};

use super::error::{LoadError, io};

/// Datagrams leave earlier by this time. The runtime's timers are late by up to 1 ms, on average by
/// half of it.
const EARLIER: Duration = Duration::from_micros(500);

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct PathConditions {
    pub round_trip: Duration,
    /// The share of datagrams that is lost in each direction, 0 to 1.
    pub loss: f64,
}

impl PathConditions {
    /// Starts a path to `server`. With the same `seed` and the same traffic, the same datagrams are
    /// lost.
    pub fn relay_to(self, server: SocketAddr, seed: u64) -> Result<Relay, LoadError> {
        let rule = Rule { delay: (self.round_trip / 2).saturating_sub(EARLIER), loss: self.loss, ..Rule::OPEN };
        let [up, down] = [0, 1].map(|part| Link::new(rule, Random::of(seed, part)));
        Relay::start(Route { up, down, keeps_order: true, ..Route::to(server) }).map_err(io("starting a relay"))
    }
}
