//! A load balancer for UDP that routes by the server id in QUIC's connection ids.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::net::UdpSocket;
use tokio::task::JoinSet;

/// Returns the server id in the destination connection id of a packet.
fn server_id(packet: &[u8]) -> Option<u64> {
    // A long header has a version and the length of the id before it.
    let id = packet.get(if packet.first()? & 0x80 == 0 { 1.. } else { 6.. })?;
    let (first, rest) = id.split_first()?;
    (first >> 5 == 0).then_some(u64::from_be_bytes(*rest.first_chunk()?))
}

/// Forwards packets until the future is dropped. A packet without a known id goes to the node of
/// its sender's address. The first address gets the first node, and all others get the second one.
pub(super) async fn run(front: UdpSocket, nodes: [(u64, SocketAddr); 2]) {
    let front = Arc::new(front);
    let (mut clients, mut answers, mut buffer) = (HashMap::new(), JoinSet::new(), vec![0; 65_536]);
    loop {
        let (length, client) = front.recv_from(&mut buffer).await.unwrap();
        if !clients.contains_key(&client) {
            let back = Arc::new(UdpSocket::bind("127.0.0.1:0").await.unwrap());
            answers.spawn(answer(back.clone(), front.clone(), client));
            let fallback = nodes[clients.len().min(1)].1;
            clients.insert(client, (back, fallback));
        }
        let ((back, fallback), packet) = (&clients[&client], &buffer[..length]);
        let named = nodes.iter().find(|(id, _)| Some(*id) == server_id(packet));
        back.send_to(packet, named.map_or(*fallback, |(_, node)| *node)).await.unwrap();
    }
}

async fn answer(back: Arc<UdpSocket>, front: Arc<UdpSocket>, client: SocketAddr) {
    let mut buffer = vec![0; 65_536];
    loop {
        let length = back.recv(&mut buffer).await.unwrap();
        front.send_to(&buffer[..length], client).await.unwrap();
    }
}
