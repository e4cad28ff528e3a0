//! A download between two ends of quinn, over a modelled link and in simulated time.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use quinn_proto::{Connection, DatagramEvent, Dir, Endpoint, ServerConfig, Side, StreamId, TransportConfig};
use rove_protocol::registry::ALPN;
use sha2::{Digest as _, Sha256};

use crate::{Trust, client_tls, provider, server_config, spki_pin};

const PEER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);
const NAME: &str = "rove.test";

#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub(super) round_trip: Duration,
    pub(super) bits_per_second: u32,
    /// The longest wait at the bottleneck. Later packets are dropped.
    pub(super) queue: Duration,
    /// Random loss in each direction.
    pub(super) loss_percent: u16,
}

/// The totals of several downloads.
#[derive(Debug, Default)]
pub(super) struct Cost {
    /// From the request to the last byte.
    pub(super) time: Duration,
    /// The packets of the server.
    pub(super) packets: u32,
    /// Their waits at the bottleneck, which a text would share.
    pub(super) queued: Duration,
}

struct End {
    endpoint: Endpoint,
    connection: Option<Connection>,
    seed: u8,
    busy_until: Instant,
    /// The packets to the other end, and when they arrive.
    sent: VecDeque<(Instant, BytesMut)>,
    cost: Cost,
}

impl End {
    fn new(server: Option<Arc<ServerConfig>>, seed: u8, now: Instant) -> Self {
        let endpoint = Endpoint::new(Arc::default(), server, true, Some([seed; 32]));
        Self { endpoint, connection: None, seed, busy_until: now, sent: VecDeque::new(), cost: Cost::default() }
    }

    fn receive(&mut self, from: &mut Self, now: Instant) {
        let arrived = from.sent.partition_point(|(at, _)| *at <= now);
        for (_, packet) in from.sent.drain(..arrived) {
            match self.endpoint.handle(now, PEER, None, None, packet, &mut Vec::new()) {
                Some(DatagramEvent::NewConnection(incoming)) => {
                    self.connection = Some(self.endpoint.accept(incoming, now, &mut Vec::new(), None).unwrap().1);
                }
                Some(DatagramEvent::ConnectionEvent(_, event)) => self.connection.as_mut().unwrap().handle_event(event),
                _ => {}
            }
        }
    }

    /// Sends the packets that are due. Returns the time of the next arrival or timeout.
    fn send(&mut self, link: Link, now: Instant) -> Option<Instant> {
        let connection = self.connection.as_mut()?;
        let mut packet = Vec::new();
        connection.handle_timeout(now);
        while connection.poll_transmit(now, 1, &mut packet).is_some() {
            self.cost.packets += 1;
            let wait = self.busy_until.saturating_duration_since(now);
            if wait <= link.queue {
                self.cost.queued += wait;
                self.busy_until = now + wait + Duration::from_secs(8 * packet.len() as u64) / link.bits_per_second;
                let chance = Sha256::digest(format!("{} {}", self.seed, self.cost.packets));
                if u16::from_be_bytes([chance[0], chance[1]]) % 100 >= link.loss_percent {
                    self.sent.push_back((self.busy_until + link.round_trip / 2, packet[..].into()));
                }
            }
            packet.clear();
        }
        connection.poll_timeout().into_iter().chain(self.sent.front().map(|(at, _)| *at)).min()
    }
}

impl Link {
    /// Downloads `bytes` on each of `runs` new connections, from a server with `transport`.
    pub(super) fn downloads(self, transport: TransportConfig, bytes: usize, runs: u8) -> Cost {
        // Signatures of Ed25519 have a fixed length, so each run has the same packets.
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        let mut names = rcgen::CertificateParams::new([NAME.to_owned()]).unwrap();
        names.serial_number = Some(1_u64.into());
        let certificate = names.self_signed(&key).unwrap().der().clone();
        let trust = Trust::Pins(vec![spki_pin(&certificate).unwrap()]);
        let tls =
            rustls::ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().unwrap();
        let mut tls = tls
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key.serialize_der().try_into().unwrap())
            .unwrap();
        tls.alpn_protocols = vec![ALPN.to_vec()];
        let mut config = server_config(tls).unwrap();
        config.transport_config(Arc::new(transport));
        let config = Arc::new(config);
        let now = Instant::now();
        (0..runs).fold(Cost::default(), |cost, run| {
            let mut server = End { cost, ..End::new(Some(config.clone()), 2 * run, now) };
            let mut client = End::new(None, 2 * run + 1, now);
            client.connection =
                Some(client.endpoint.connect(now, client_tls(&trust, ALPN).unwrap(), PEER, NAME).unwrap().1);
            let time = self.download(&mut client, &mut server, bytes, now);
            Cost { time: server.cost.time + time, ..server.cost }
        })
    }

    fn download(self, client: &mut End, server: &mut End, bytes: usize, mut now: Instant) -> Duration {
        let id = StreamId::new(Side::Client, Dir::Bi, 0);
        let data = vec![0; bytes];
        let mut asked = None;
        let mut is_accepted = false;
        let mut written = 0;
        let mut read = 0;
        loop {
            client.receive(server, now);
            server.receive(client, now);
            let reader = client.connection.as_mut().unwrap();
            if let Some(asked) = asked {
                let mut stream = reader.recv_stream(id);
                let mut chunks = stream.read(true).unwrap();
                while let Ok(Some(chunk)) = chunks.next(usize::MAX) {
                    read += chunk.bytes.len();
                }
                _ = chunks.finalize();
                if read == bytes {
                    return now.duration_since(asked);
                }
            } else if reader.streams().open(Dir::Bi).is_some() {
                reader.send_stream(id).finish().unwrap();
                asked = Some(now);
            }
            if let Some(writer) = &mut server.connection {
                is_accepted |= writer.streams().accept(Dir::Bi).is_some();
                if is_accepted && written < bytes {
                    written += writer.send_stream(id).write(&data[written..]).unwrap_or(0);
                }
            }
            let next = client.send(self, now).into_iter().chain(server.send(self, now)).min();
            now = next.expect("the connection is open").max(now + Duration::from_micros(100));
        }
    }
}
