//! Asks the cluster ports of the other nodes whether they are open.
//!
//! A QUIC server answers a packet of an unknown version with the versions that it knows (RFC 9000,
//! section 6). This needs no certificate, and the peer does not take it for a connection of this
//! node.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures::future::join_all;
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::PeerAddress;
use rove_server_node::storage::formation::FormationFile;
use rove_server_services::cluster::addresses::Addresses;
use rove_server_services::config::Config;
use tokio::net::{UdpSocket, lookup_host};
use tokio::time::timeout;

use super::facts::Peer;

/// The time for the look-up of a name. Resolvers try a second server after 5 s.
const LOOK_UP_WITHIN: Duration = Duration::from_secs(8);
/// A packet can be lost, so it is sent this often.
const ATTEMPTS: usize = 3;
/// The time for one answer: several round trips around the earth.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// The beginning of the packet: a long header, a reserved version, and the length of the
/// connection id.
const HEAD: [u8; 6] = [0xc0, 0x1a, 0x2a, 0x3a, 0x4a, 8];
/// Servers ignore a shorter first packet.
const PACKET: usize = 1_200;

/// Returns the addresses of the other nodes. The data directory knows the members better than the
/// configuration, which may list removed nodes and lack joined ones.
fn addresses(config: &Config) -> Vec<PeerAddress> {
    let Some(cluster) = &config.cluster else { return Vec::new() };
    let configured = cluster.peers.iter().map(|peer| (NodeId(peer.node), peer.address.clone())).collect();
    // `open` writes only if the file is missing.
    let formation = FormationFile::exists(&config.data_dir).then(|| FormationFile::open(&config.data_dir).ok());
    let map = formation.flatten().and_then(|(_, record)| record.map);
    let mut all = Addresses::read(&config.data_dir, configured).peers(map.as_ref());
    all.retain(|peer| peer.node != config.node() && !peer.address.is_empty());
    all
}

pub(super) async fn probe(config: &Config) -> Vec<Peer> {
    let at = async |address: &String| match timeout(LOOK_UP_WITHIN, lookup_host(address.as_str())).await {
        Ok(Ok(found)) => Ok(join_all(found.map(answers)).await.contains(&Some(()))),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("the name server does not answer".to_owned()),
    };
    let probe = async |peer: PeerAddress| {
        let best = join_all(peer.all().map(&at)).await.into_iter().max_by_key(|answers| answers.clone().ok());
        let address = peer.all().cloned().collect::<Vec<_>>().join(" or ");
        Peer { node: peer.node.0, address, answers: best.unwrap_or(Ok(false)) }
    };
    join_all(addresses(config).into_iter().map(probe)).await
}

async fn answers(address: SocketAddr) -> Option<()> {
    let any = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await.ok()?;
    socket.connect(address).await.ok()?;
    let mut packet = [0; PACKET];
    let mut answer = [0xff; PACKET];
    packet[..HEAD.len()].copy_from_slice(&HEAD);
    for _ in 0..ATTEMPTS {
        socket.send(&packet).await.ok()?;
        if let Ok(received) = timeout(ANSWER_WITHIN, socket.recv(&mut answer)).await {
            // Version 0 marks the list of versions.
            return (received.is_ok() && answer[1..5] == [0; 4]).then_some(());
        }
    }
    None
}
