//! Finds out whether a node can be reached, at almost no cost for the node.
//!
//! A QUIC server answers a packet of an unknown version with the list of its versions (RFC 9000,
//! section 6). That needs no state and no cryptography. Where UDP is blocked, the client opens a
//! TCP connection, or a tunnel of its proxy, and closes it again.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures::FutureExt as _;
use rove_client_core::connection::probe::PROBE_ANSWER_MS;
use rove_client_core::types::Carrier;
use tokio::net::UdpSocket;

use super::causes::lost;
use super::race::Race;
use super::tcp::Target;
use super::{Network, resolve};
use crate::system::random_bytes;

/// A version that is reserved for this purpose (RFC 9000, section 15).
const UNKNOWN_VERSION: u32 = 0x1a2a_3a4a;
/// A server drops smaller packets of an unknown version.
const PACKET: usize = 1_200;
/// The length of a connection id, as for the first packet of a handshake.
const ID: u8 = 8;
/// The time until a probe before a handshake is repeated. Each takes 0.6 s at 16 kbit/s.
const REPEAT_AFTER: Duration = Duration::from_millis(1_500);

impl Network {
    /// Returns whether `node` (`host:port`) answers within [`PROBE_ANSWER_MS`].
    pub(crate) async fn probe(&self, node: &str, carrier: Carrier) -> bool {
        let race = Race::new(&self.pace, None);
        let addresses = async {
            // A resolver blocks a thread for seconds in an outage, so it is the last resort.
            match self.routes.addresses(node) {
                Some(addresses) => Ok(addresses),
                None => resolve(node).await,
            }
        };
        let probe = async {
            if carrier == Carrier::WebSocket {
                let target = Target { addresses: addresses.boxed(), ..Target::new(node) };
                return self.tcp.reach(target, &race, &|_| async { Ok(()) }.boxed()).await;
            }
            let one = |address| async move { over_udp(address).await.map_err(lost) }.boxed();
            let probes = addresses.await?.into_iter().map(one).collect();
            race.first_of(probes).await
        };
        matches!(tokio::time::timeout(Duration::from_millis(PROBE_ANSWER_MS), probe).await, Ok(Ok(())))
    }
}

/// Probes `address` at most twice, and waits for an answer or an error. No time limit.
pub(super) async fn twice(address: SocketAddr) -> io::Result<()> {
    tokio::select! {
        first = over_udp(address) => first,
        second = tokio::time::sleep(REPEAT_AFTER).then(|()| over_udp(address)) => second,
    }
}

async fn over_udp(address: SocketAddr) -> io::Result<()> {
    let any: SocketAddr =
        if address.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(address).await?;
    let id: [u8; ID as usize] = random_bytes();
    // A long header: the version, and the ids of the destination and of the source.
    let mut packet = [&[0xc0][..], &UNKNOWN_VERSION.to_be_bytes(), &[ID], &id, &[ID], &id].concat();
    packet.resize(PACKET, 0);
    socket.send(&packet).await?;
    // The answer has the version 0, and repeats the ids.
    let expected = [&[0, 0, 0, 0, ID][..], &id].concat();
    loop {
        let length = socket.recv(&mut packet).await?;
        if packet.get(1..length).is_some_and(|answer| answer.starts_with(&expected)) {
            return Ok(());
        }
    }
}
