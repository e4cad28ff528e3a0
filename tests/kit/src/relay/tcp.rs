//! Carries TCP connections.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Link, PACKET};

/// The bytes of the headers of a packet, with IPv4.
const HEADERS: usize = 52;
/// Packets of one shaped connection that travel at once.
const IN_FLIGHT: usize = 1_024;
/// The receive buffer of a shaped connection. A large one would hide the rate from the sender.
const RECEIVE_BUFFER: u32 = 4_096;
/// The bytes that a metered connection copies at once: a record of TLS.
const CHUNK: usize = 16 * 1024;
/// Limit of connections that wait to be accepted.
const BACKLOG: u32 = 128;

/// How a relay carries TCP to the server with this address.
#[derive(Debug, Clone, Copy)]
pub enum TcpRoute {
    /// At full speed, within the [`TcpBudget`]. The end of one direction ends both.
    Metered(SocketAddr),
    /// In packets over the links. Nothing is lost, and the sender waits. A client's `connect`
    /// returns at once, so its first bytes pay the round trip of the handshake.
    Shaped(SocketAddr),
}

impl TcpRoute {
    fn socket(self) -> io::Result<TcpSocket> {
        let socket = TcpSocket::new_v4()?;
        if let Self::Shaped(_) = self {
            socket.set_recv_buffer_size(RECEIVE_BUFFER)?;
        }
        socket.set_nodelay(true)?;
        Ok(socket)
    }

    pub(super) fn listen(self, address: SocketAddr) -> io::Result<TcpListener> {
        let socket = self.socket()?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(BACKLOG)
    }

    pub(super) async fn serve(self, listener: TcpListener, up: Link, down: Link, budget: TcpBudget) {
        let mut connections = JoinSet::new();
        while let Ok((client, _)) = listener.accept().await {
            connections.spawn(self.carry(client, up.clone(), down.clone(), budget.clone()));
        }
    }

    async fn carry(self, mut client: TcpStream, up: Link, down: Link, budget: TcpBudget) -> io::Result<()> {
        client.set_nodelay(true)?;
        let (from_client, to_client) = client.split();
        match self {
            Self::Metered(server) => {
                let mut server = self.socket()?.connect(server).await?;
                let (from_server, to_server) = server.split();
                let is_stuck = tokio::select! {
                    is_stuck = budget.copy(from_client, to_server) => is_stuck?,
                    is_stuck = budget.copy(from_server, to_client) => is_stuck?,
                };
                if is_stuck { std::future::pending().await } else { Ok(()) }
            }
            Self::Shaped(server) => {
                for link in [&up, &down] {
                    let (arrival, _) = link.send_segment(HEADERS, Instant::now());
                    sleep_until(arrival).await;
                }
                let mut server = self.socket()?.connect(server).await?;
                let (from_server, to_server) = server.split();
                let (sent, answered) =
                    tokio::join!(copy_over(&up, from_client, to_server), copy_over(&down, from_server, to_client));
                sent.and(answered)
            }
        }
    }
}

async fn copy_over(link: &Link, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> io::Result<()> {
    let (packets, mut travelling) = mpsc::channel(IN_FLIGHT);
    let send = async move {
        let mut buffer = vec![0; PACKET - HEADERS];
        loop {
            let length = from.read(&mut buffer).await.unwrap_or(0);
            let now = Instant::now();
            let (arrival, pause) = link.send_segment(HEADERS + length, now);
            if packets.send((arrival, buffer[..length].to_vec())).await.is_err() || length == 0 {
                return io::Result::Ok(());
            }
            if let Some(rest) = pause.and_then(|pause| pause.checked_sub(now.elapsed())) {
                sleep(rest).await;
            }
        }
    };
    let deliver = async {
        while let Some((arrival, bytes)) = travelling.recv().await {
            sleep_until(arrival).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(send, deliver).map(drop)
}

#[derive(Debug)]
struct Balance {
    passed: u64,
    limit: u64,
    /// Whether a connection has met the limit.
    is_stuck: bool,
}

/// Counts the bytes of TCP in both directions together. It lets connections hang, like those of a
/// phone that has left its network.
#[derive(Debug, Clone)]
pub struct TcpBudget(watch::Sender<Balance>);

impl TcpBudget {
    pub(super) fn unlimited() -> Self {
        Self(watch::Sender::new(Balance { passed: 0, limit: u64::MAX, is_stuck: false }))
    }

    pub fn passed(&self) -> u64 {
        self.0.borrow().passed
    }

    /// Lets `bytes` more pass. A connection that has more then hangs for ever.
    pub fn allow(&self, bytes: u64) {
        self.0.send_modify(|balance| {
            balance.limit = balance.passed.saturating_add(bytes);
            balance.is_stuck = false;
        });
    }

    /// Waits until a connection has met the limit.
    pub async fn stuck(&self) {
        // It fails only without a sender, and `self` is one.
        _ = self.0.subscribe().wait_for(|balance| balance.is_stuck).await;
    }

    /// Copies bytes until they end or meet the limit. Returns whether they have met it.
    async fn copy(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> io::Result<bool> {
        let mut buffer = vec![0; CHUNK];
        loop {
            let length = from.read(&mut buffer).await?;
            if length == 0 {
                return Ok(false);
            }
            let mut fits = false;
            self.0.send_modify(|balance| {
                fits = balance.passed + length as u64 <= balance.limit;
                if fits { balance.passed += length as u64 } else { balance.is_stuck = true }
            });
            if !fits {
                return Ok(true);
            }
            to.write_all(&buffer[..length]).await?;
        }
    }
}
