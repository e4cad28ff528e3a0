//! A relay on loopback between clients and a server, for UDP and TCP.
//!
//! A [`Route`] says what a [`Relay`] forwards, and where to. Each direction passes a [`Link`],
//! whose [`Rule`] may change at any time. Several relays can share a link.

mod link;
mod tcp;
#[cfg(test)]
mod tests;
mod udp;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinSet;

pub use link::{Link, LinkCounts, QueueLimit, Rule};
pub use tcp::{TcpBudget, TcpRoute};

/// The bytes of the largest packet of an Ethernet, with its headers.
pub const PACKET: usize = 1_500;
/// Many times what a load of some thousand datagrams a second needs.
const IN_FLIGHT: usize = 16_384;

/// Selects the server for a datagram. It also gets the number of the sender, counted from 0.
pub type Steering = Box<dyn Fn(&[u8], usize) -> SocketAddr + Send + Sync>;

/// The addresses from which a server gets the datagrams of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressMapping {
    /// One for each address of a client, as behind a NAT. The server sees when a client moves.
    PerClient,
    /// One for all. Answers go to the address that has sent last.
    Shared,
}

/// The fixed settings of a relay.
pub struct Route {
    /// The address for clients, with UDP and TCP.
    pub listen: SocketAddr,
    pub udp: Steering,
    pub mapping: AddressMapping,
    /// Whether a datagram waits for the earlier ones of its client, also if it is due before them.
    pub keeps_order: bool,
    /// Limit of delayed datagrams, for each client and direction. Further ones are lost.
    pub in_flight: usize,
    /// With `None`, nothing listens for TCP.
    pub tcp: Option<TcpRoute>,
    /// The direction to the server.
    pub up: Link,
    /// The direction to the clients.
    pub down: Link,
}

impl Route {
    /// Returns a NAT for UDP on a free port, which loses and delays nothing.
    pub fn to(server: SocketAddr) -> Self {
        Self::steered(move |_, _| server)
    }

    /// Like [`Route::to`], for a load balancer: see [`Steering`].
    pub fn steered(steering: impl Fn(&[u8], usize) -> SocketAddr + Send + Sync + 'static) -> Self {
        Self {
            listen: (Ipv4Addr::LOCALHOST, 0).into(),
            udp: Box::new(steering),
            mapping: AddressMapping::PerClient,
            keeps_order: false,
            in_flight: IN_FLIGHT,
            tcp: None,
            up: Link::default(),
            down: Link::default(),
        }
    }

    fn bind(&self) -> io::Result<(UdpSocket, Option<TcpListener>)> {
        let Some(tcp) = self.tcp else { return Ok((udp::bind(self.listen)?, None)) };
        loop {
            let listener = tcp.listen(self.listen)?;
            match udp::bind(listener.local_addr()?) {
                // The system has chosen a port that is free only for TCP.
                Err(error) if error.kind() == io::ErrorKind::AddrInUse && self.listen.port() == 0 => {}
                socket => return Ok((socket?, Some(listener))),
            }
        }
    }
}

/// A running relay. Dropping it cuts all connections.
#[derive(Debug)]
pub struct Relay {
    pub address: SocketAddr,
    pub up: Link,
    pub down: Link,
    /// Limits the connections of [`TcpRoute::Metered`].
    pub budget: TcpBudget,
    /// Mappings from before the last change of this number are gone.
    generation: Arc<AtomicU32>,
    _tasks: JoinSet<()>,
}

impl Relay {
    /// Starts a relay on the current runtime.
    pub fn start(route: Route) -> io::Result<Self> {
        let (front, listener) = route.bind()?;
        let address = front.local_addr()?;
        let up = route.up.clone();
        let down = route.down.clone();
        let budget = TcpBudget::unlimited();
        let generation = Arc::default();
        let mut tasks = JoinSet::new();
        if let Some((tcp, listener)) = route.tcp.zip(listener) {
            tasks.spawn(tcp.serve(listener, up.clone(), down.clone(), budget.clone()));
        }
        tasks.spawn(udp::serve(Arc::new(front), route, Arc::clone(&generation)));
        Ok(Self { address, up, down, budget, generation, _tasks: tasks })
    }

    /// Sets the rule of both directions.
    pub fn set(&self, rule: Rule) {
        self.up.set(rule);
        self.down.set(rule);
    }

    /// Forgets all mappings. Answers to them are lost, and the next datagram gets a new port.
    pub fn forget(&self) {
        self.generation.fetch_add(1, Ordering::Relaxed);
    }
}
