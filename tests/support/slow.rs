//! A slow link between clients and nodes: a relay for TCP and UDP on loopback.
//!
//! All connections share one rate and one queue in each direction. A full queue drops datagrams.
//! TCP loses nothing, and its sender waits. A client's `connect` returns at once, so its first
//! bytes pay the round trip of TCP's handshake.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rove_client::ServerAddress;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::cluster::edit;
use crate::ports::reserve;
use crate::{Cluster, Server};

/// The bytes of a packet with its headers, and of the headers with IPv4.
const PACKET: usize = 1_500;
const TCP_HEADERS: usize = 52;
const UDP_HEADERS: usize = 28;
/// The least size of a queue, in bytes: 4.5 s at 16 kbit/s. Faster links queue one round trip.
const QUEUE: usize = 6 * PACKET;
/// Packets of one connection that travel at once.
const IN_FLIGHT: usize = 1_024;
/// The relay's receive buffer for TCP. A large one would hide the link's rate from the sender.
const RECEIVE_BUFFER: u32 = 4_096;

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

    fn time_of(self, bytes: usize) -> Duration {
        Duration::from_secs(8 * bytes as u64) / self.bits_per_second
    }

    fn queue(self) -> Duration {
        self.time_of(QUEUE).max(self.round_trip)
    }
}

#[derive(Debug, Clone, Copy)]
enum Way {
    Up,
    Down,
}

#[derive(Debug)]
struct State {
    shape: Shape,
    /// For each [`Way`]: when its queue is empty, and the bytes that it has taken.
    empty_at: [Instant; 2],
    carried: [usize; 2],
    packets: u64,
}

impl State {
    /// Queues a packet, and returns when it arrives.
    fn send(&mut self, way: Way, bytes: usize) -> Instant {
        self.carried[way as usize] += bytes;
        self.packets += 1;
        let empty_at = &mut self.empty_at[way as usize];
        *empty_at = Instant::now().max(*empty_at) + self.shape.time_of(bytes);
        *empty_at + self.shape.round_trip / 2
    }

    fn send_datagram(&mut self, way: Way, datagram: &[u8], to: &mpsc::Sender<Packet>) {
        if self.shape.udp && self.empty_at[way as usize] < Instant::now() + self.shape.queue() {
            _ = to.try_send((self.send(way, UDP_HEADERS + datagram.len()), datagram.to_vec()));
        }
    }
}

type Wire = Arc<Mutex<State>>;
/// A payload, and when it arrives.
type Packet = (Instant, Vec<u8>);

/// The link. It has its own thread, so a test may block. Drop cuts all connections.
#[derive(Debug)]
pub struct SlowLink {
    wire: Wire,
    fronts: Vec<SocketAddr>,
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
        let wire = Arc::new(Mutex::new(State { shape, empty_at: [Instant::now(); 2], carried: [0; 2], packets: 0 }));
        let mut fronts = Vec::new();
        for (front, node) in nodes {
            let _inside = runtime.enter();
            let (tcp, udp) = listen(front).expect("the port is reserved");
            runtime.spawn(relay_tcp(tcp, node.https, wire.clone()));
            runtime.spawn(relay_udp(Arc::new(udp), node.quic, wire.clone()));
            fronts.push(front);
        }
        Self { wire, fronts, runtime: Some(runtime) }
    }

    /// Changes the link for the packets that are sent from now on.
    pub fn set(&self, shape: Shape) {
        self.wire.lock().unwrap().shape = shape;
    }

    /// Returns the link's TCP and UDP port for `node`, counted from 1.
    pub fn front(&self, node: usize) -> SocketAddr {
        self.fronts[node - 1]
    }

    /// Returns the address that leads through the link to `first`, which is node 1.
    pub fn address(&self, first: &Server) -> ServerAddress {
        let direct = first.address().to_string();
        let (_, pins) = direct.split_once('?').expect("the address has a pin");
        format!("rove://{}?{pins}", self.front(1)).parse().expect("a valid address")
    }

    /// Returns the bytes that the link has carried to the nodes, and to the clients.
    pub fn carried(&self) -> [usize; 2] {
        self.wire.lock().unwrap().carried
    }

    /// Returns the packets that the link has carried, in both directions.
    pub fn packets(&self) -> u64 {
        self.wire.lock().unwrap().packets
    }
}

impl Drop for SlowLink {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

fn tcp_socket() -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_recv_buffer_size(RECEIVE_BUFFER)?;
    socket.set_nodelay(true)?;
    Ok(socket)
}

fn listen(front: SocketAddr) -> io::Result<(TcpListener, UdpSocket)> {
    let (tcp, udp) = (tcp_socket()?, std::net::UdpSocket::bind(front)?);
    tcp.set_reuseaddr(true)?;
    tcp.bind(front)?;
    udp.set_nonblocking(true)?;
    Ok((tcp.listen(128)?, UdpSocket::from_std(udp)?))
}

async fn relay_tcp(listener: TcpListener, node: SocketAddr, wire: Wire) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(carry_connection(client, node, wire.clone()));
    }
}

async fn carry_connection(mut client: TcpStream, node: SocketAddr, wire: Wire) -> io::Result<()> {
    for way in [Way::Up, Way::Down] {
        let arrival = wire.lock().unwrap().send(way, TCP_HEADERS);
        sleep_until(arrival).await;
    }
    let mut node = tcp_socket()?.connect(node).await?;
    let ((from_client, to_client), (from_node, to_node)) = (client.split(), node.split());
    let (up, down) = tokio::join!(
        carry_bytes(from_client, to_node, Way::Up, &wire),
        carry_bytes(from_node, to_client, Way::Down, &wire)
    );
    up.and(down)
}

async fn carry_bytes(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, way: Way, wire: &Wire) -> io::Result<()> {
    let (packets, mut travelling) = mpsc::channel::<Packet>(IN_FLIGHT);
    let send = async move {
        let mut buffer = vec![0; PACKET - TCP_HEADERS];
        loop {
            let length = from.read(&mut buffer).await.unwrap_or(0);
            let shape = wire.lock().unwrap().shape;
            let arrival = wire.lock().unwrap().send(way, TCP_HEADERS + length);
            if packets.send((arrival, buffer[..length].to_vec())).await.is_err() || length == 0 {
                return io::Result::Ok(());
            }
            // TCP's congestion control keeps the queue half full on average.
            if let Some(wait) = (arrival - Instant::now()).checked_sub((shape.round_trip + shape.queue()) / 2) {
                sleep(wait).await;
            }
        }
    };
    let deliver = async {
        while let Some(bytes) = arrived(&mut travelling).await {
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(send, deliver).map(drop)
}

async fn relay_udp(front: Arc<UdpSocket>, node: SocketAddr, wire: Wire) {
    let (mut clients, mut flows, mut buffer) = (HashMap::new(), JoinSet::new(), vec![0; PACKET]);
    while let Ok((length, client)) = front.recv_from(&mut buffer).await {
        let up = clients.entry(client).or_insert_with(|| {
            let (up, travelling) = mpsc::channel(IN_FLIGHT);
            flows.spawn(carry_datagrams(travelling, front.clone(), client, node, wire.clone()));
            up
        });
        wire.lock().unwrap().send_datagram(Way::Up, &buffer[..length], up);
    }
}

async fn carry_datagrams(
    mut up: mpsc::Receiver<Packet>,
    front: Arc<UdpSocket>,
    client: SocketAddr,
    node: SocketAddr,
    wire: Wire,
) {
    let back = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a free port");
    let (answers, mut down) = mpsc::channel(IN_FLIGHT);
    let to_node = async {
        while let Some(datagram) = arrived(&mut up).await {
            _ = back.send_to(&datagram, node).await;
        }
    };
    let from_node = async {
        let mut buffer = vec![0; PACKET];
        while let Ok((length, _)) = back.recv_from(&mut buffer).await {
            wire.lock().unwrap().send_datagram(Way::Down, &buffer[..length], &answers);
        }
    };
    let to_client = async {
        while let Some(datagram) = arrived(&mut down).await {
            _ = front.send_to(&datagram, client).await;
        }
    };
    tokio::join!(to_node, from_node, to_client);
}

async fn arrived(travelling: &mut mpsc::Receiver<Packet>) -> Option<Vec<u8>> {
    let (arrival, payload) = travelling.recv().await?;
    sleep_until(arrival).await;
    Some(payload)
}
