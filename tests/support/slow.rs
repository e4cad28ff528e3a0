//! A slow link between clients and nodes: a relay for TCP and UDP on loopback.
//!
//! All connections share one rate and one queue in each direction. A full queue drops datagrams.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use rove_client::ServerAddress;
use rove_kit::relay::{Link, PACKET, QueueLimit, Relay, Route, Rule, TcpRoute};
use tokio::runtime::{Builder, Runtime};

use crate::cluster::edit;
use crate::ports::reserve;
use crate::{Cluster, Server};

/// The bytes of the headers of a datagram, with IPv4.
const UDP_HEADERS: usize = 28;
/// The least size of a queue, in bytes: 4.5 s at 16 kbit/s. Faster links queue one round trip.
const QUEUE: usize = 6 * PACKET;
/// Datagrams of one client that travel at once.
const IN_FLIGHT: usize = 1_024;

#[derive(Debug, Clone, Copy)]
pub struct Shape {
    pub round_trip: Duration,
    /// In each direction, with the headers of packets.
    pub bits_per_second: u32,
    pub udp: bool,
}

impl Shape {
    pub const FAST: Self = Self { round_trip: Duration::from_millis(2), bits_per_second: 1_000_000_000, udp: true };
    /// The worst link on which everything must work.
    pub const WORST: Self = Self { round_trip: Duration::from_secs(3), bits_per_second: 16_000, udp: true };

    #[must_use]
    pub const fn without_udp(self) -> Self {
        Self { udp: false, ..self }
    }

    fn rule(self) -> Rule {
        let base = if self.udp { Rule::OPEN } else { Rule::CUT };
        let rule = Rule { delay: self.round_trip / 2, rate: self.bits_per_second, udp_headers: UDP_HEADERS, ..base };
        Rule { queue: QueueLimit::UntilBegun(rule.time_of(QUEUE).max(self.round_trip)), ..rule }
    }
}

/// The link. It has its own thread, so a test may block. Drop cuts all connections.
#[derive(Debug)]
pub struct SlowLink {
    up: Link,
    down: Link,
    relays: Vec<Relay>,
    runtime: Option<Runtime>,
}

impl SlowLink {
    /// Starts a cluster whose nodes advertise only the link. With one partition, it idles cheaply.
    pub fn cluster(dir: &Path, nodes: u16, shape: Shape) -> (Cluster, Self) {
        let fronts: Vec<_> = (0..nodes).map(|_| reserve(1)).collect();
        let next = Mutex::new(fronts.iter());
        let cluster = Cluster::start_after(dir, nodes, "", |home| {
            let front = next.lock().unwrap().next().expect("each node has a front");
            edit(home, |text| format!("advertise = '{front}'\npartitions = 1\n{text}"));
        });
        let link = Self::start(fronts.iter().copied().zip(cluster.ids().map(|node| cluster.node(node))), shape);
        (cluster, link)
    }

    /// Starts one server that advertises only the link. `keys` are added to its configuration.
    pub fn server(dir: &Path, keys: &str, shape: Shape) -> (Server, Self) {
        let front = reserve(1);
        let server = Server::start_with(dir, &format!("advertise = '{front}'\n{keys}"));
        let link = Self::start([(front, &server)], shape);
        (server, link)
    }

    fn start<'a>(nodes: impl IntoIterator<Item = (SocketAddr, &'a Server)>, shape: Shape) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        let handle = runtime.handle().clone();
        let _inside = handle.enter();
        let mut link = Self { up: Link::default(), down: Link::default(), relays: Vec::new(), runtime: Some(runtime) };
        link.set(shape);
        for (listen, node) in nodes {
            let route = Route {
                listen,
                keeps_order: true,
                in_flight: IN_FLIGHT,
                tcp: Some(TcpRoute::Shaped(node.https)),
                up: link.up.clone(),
                down: link.down.clone(),
                ..Route::to(node.quic)
            };
            link.relays.push(Relay::start(route).expect("the port is reserved"));
        }
        link
    }

    /// Changes the link for the packets that are sent from now on.
    pub fn set(&self, shape: Shape) {
        self.up.set(shape.rule());
        self.down.set(shape.rule());
    }

    /// Returns the link's TCP and UDP port for `node`, counted from 1.
    pub fn front(&self, node: usize) -> SocketAddr {
        self.relays[node - 1].address
    }

    /// Returns the address that leads through the link to `first`, which is node 1.
    pub fn address(&self, first: &Server) -> ServerAddress {
        let direct = first.address().to_string();
        let (_, pins) = direct.split_once('?').expect("the address has a pin");
        format!("rove://{}?{pins}", self.front(1)).parse().expect("a valid address")
    }

    /// Returns the bytes that the link has carried to the nodes, and to the clients.
    pub fn carried(&self) -> [usize; 2] {
        [self.up.counts().bytes, self.down.counts().bytes]
    }

    /// Returns the packets that the link has carried, in both directions.
    pub fn packets(&self) -> u64 {
        self.up.counts().passed + self.down.counts().passed
    }
}

impl Drop for SlowLink {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
