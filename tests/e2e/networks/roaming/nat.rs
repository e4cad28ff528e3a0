//! A NAT for UDP on loopback, in front of one server. It has no TCP.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use rove_client::ServerAddress;
use rove_tests::Server;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::task::JoinSet;

#[derive(Clone, Copy)]
struct Rules {
    /// Mappings from before the last change of this number are gone.
    generation: u32,
    passes: fn(&[u8]) -> bool,
}

pub(super) struct Nat {
    pub(super) at: SocketAddr,
    server: ServerAddress,
    rules: watch::Sender<Rules>,
    _task: JoinSet<()>,
}

/// Returns whether a packet has a long header with a reserved version.
pub(super) fn is_knock(packet: &[u8]) -> bool {
    packet[0] >= 0x80 && packet[1..5].iter().all(|byte| byte & 0x0f == 0x0a)
}

impl Nat {
    pub(super) async fn start(server: &Server) -> Self {
        let inside = Arc::new(UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap());
        let rules = watch::Sender::new(Rules { generation: 0, passes: |_| true });
        let (at, server, mut task) = (inside.local_addr().unwrap(), server.address(), JoinSet::new());
        task.spawn(outwards(inside, (Ipv4Addr::LOCALHOST, server.port).into(), rules.subscribe()));
        Self { at, server, rules, _task: task }
    }

    pub(super) fn address(&self) -> ServerAddress {
        ServerAddress { host: self.at.ip().to_string(), port: self.at.port(), ..self.server.clone() }
    }

    /// Forgets all mappings. The client's next packet gets a new port.
    pub(super) fn forget(&self) {
        self.rules.send_modify(|rules| rules.generation += 1);
    }

    /// Drops the packets of clients for which `passes` is false.
    pub(super) fn pass(&self, passes: fn(&[u8]) -> bool) {
        self.rules.send_modify(|rules| rules.passes = passes);
    }
}

async fn outwards(inside: Arc<UdpSocket>, server: SocketAddr, rules: watch::Receiver<Rules>) {
    // Old mappings keep their ports, so that a new one never has the same.
    let (mut mappings, mut tasks, mut packet) = (HashMap::new(), JoinSet::new(), [0; 2_048]);
    loop {
        let Ok((length, client)) = inside.recv_from(&mut packet).await else { continue };
        let Rules { generation, passes } = *rules.borrow();
        if !passes(&packet[..length]) {
            continue;
        }
        let outside = mappings.entry((client, generation)).or_insert_with(|| {
            let outside = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
            outside.set_nonblocking(true).unwrap();
            let outside = Arc::new(UdpSocket::from_std(outside).unwrap());
            tasks.spawn(inwards(outside.clone(), inside.clone(), client, generation, rules.clone()));
            outside
        });
        _ = outside.send_to(&packet[..length], server).await;
    }
}

async fn inwards(
    outside: Arc<UdpSocket>,
    inside: Arc<UdpSocket>,
    client: SocketAddr,
    generation: u32,
    rules: watch::Receiver<Rules>,
) {
    let mut packet = [0; 2_048];
    while let Ok(length) = outside.recv(&mut packet).await {
        if rules.borrow().generation == generation {
            _ = inside.send_to(&packet[..length], client).await;
        }
    }
}
