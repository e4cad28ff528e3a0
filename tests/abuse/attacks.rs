//! The attacks. Each consists of clients that repeat the same forbidden or useless actions.
//!
//! The numbers of clients are higher than the limits of a network in `docs/reference/limits.md`,
//! and high enough to harm a server without these limits.

use std::future::{Future, pending};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use hyper::body::{Body, Frame};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quinn::{ClientConfig, Endpoint};
use rove_client::Trust;
use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, Body as _, ConversationDown, FindAccounts, GetAccounts, HandleRef, Message as _, Open, Watch,
};
use rove_protocol::registry::{ALPN, Method as Call, StreamType};
use rove_protocol::transport::{Connection as _, SendStream as _};
use rove_quic::client_tls;
use rove_tests::api::Api;
use rove_tests::people::PASSWORD;
use rove_tests::raw::{Credentials, text_post};
use rove_tests::session::{Lost, Session};
use serde_json::json;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::tls::{self, Tls};

/// What the attacker knows and has.
pub(crate) struct Target {
    pub(crate) quic: SocketAddr,
    pub(crate) https: SocketAddr,
    pub(crate) trust: Trust,
    /// For HTTP/2.
    pub(crate) tls: Tls,
    /// Devices of one account.
    pub(crate) devices: Vec<Credentials>,
    /// More accounts with [`PASSWORD`].
    pub(crate) handles: Vec<String>,
    /// A group of these accounts.
    pub(crate) group: ConversationId,
    /// The number of connections, requests and posts of all attacks.
    pub(crate) actions: AtomicU64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attack {
    Bodies,
    Idle,
    Strangers,
    Posts,
    LogIns,
    Guesses,
    Silence,
    Openings,
    Metrics,
    Document,
}

type Attempt = Result<(), Box<dyn std::error::Error + Send + Sync>>;

impl Attack {
    pub(crate) const ALL: [Self; 10] = [
        Self::Bodies,
        Self::Idle,
        Self::Strangers,
        // Before the posts, after which the server has the members of the group in its cache.
        Self::Openings,
        Self::Posts,
        Self::LogIns,
        Self::Guesses,
        Self::Silence,
        Self::Metrics,
        Self::Document,
    ];

    /// The name for `ATTACKS`, and a description.
    pub(crate) fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Bodies => ("bodies", "HTTP/2 requests whose bodies never arrive"),
            Self::Idle => ("idle", "idle TCP connections"),
            Self::Strangers => ("strangers", "requests about accounts that do not exist"),
            Self::Posts => ("posts", "a flood of posts from one account"),
            Self::LogIns => ("log-ins", "log-ins with right passwords"),
            Self::Guesses => ("guesses", "log-ins with wrong passwords"),
            Self::Silence => ("silence", "QUIC connections and streams without data"),
            Self::Openings => ("openings", "opening a large group again and again"),
            Self::Metrics => ("metrics", "a flood of requests for the metrics"),
            Self::Document => ("document", "a flood of requests for /openapi.json"),
        }
    }

    /// Returns labels of `rove_refused_total`. The attack must be refused at one of these limits.
    /// Empty if the server only takes turns or waits, and refuses nothing.
    pub(crate) fn limits(self) -> &'static [&'static str] {
        match self {
            Self::Bodies | Self::Idle => &["tcp_connections_per_network"],
            Self::Strangers => &["calls", "unknown_accounts"],
            Self::Posts => &["posts", "posted_data"],
            // A login counts as failed until its password is checked.
            Self::LogIns | Self::Guesses => &["failed_log_ins_per_network"],
            Self::Silence | Self::Openings | Self::Metrics | Self::Document => &[],
        }
    }

    /// Attacks until the future is dropped.
    pub(crate) async fn run(self, target: Arc<Target>) {
        let devices = target.devices.len();
        match self {
            Self::Bodies => repeat(160, target, |target, _| bodies(target)).await,
            Self::Idle => repeat(1_200, target, idle).await,
            Self::Strangers => repeat(devices, target, strangers).await,
            Self::Posts => repeat(devices, target, posts).await,
            Self::LogIns => repeat(80, target, |target, client| log_ins(target, client, PASSWORD)).await,
            Self::Guesses => repeat(60, target, |target, client| log_ins(target, client, "wrong password")).await,
            Self::Silence => repeat(300, target, silence).await,
            Self::Openings => repeat(devices, target, openings).await,
            Self::Metrics => repeat(100, target, |target, _| downloads(target, "/metrics")).await,
            Self::Document => repeat(100, target, |target, _| downloads(target, "/openapi.json")).await,
        }
    }
}

/// The pause of a client after a failed attempt. Without it, the attacker would only take the
/// processor from the server, because both are on one machine.
const PAUSE: Duration = Duration::from_secs(1);

/// Starts this number of clients, which make one attempt after the other.
async fn repeat<F>(
    clients: usize,
    target: Arc<Target>,
    attempt: impl Fn(Arc<Target>, usize) -> F + Copy + Send + 'static,
) where
    F: Future<Output = Attempt> + Send,
{
    let mut tasks = JoinSet::new();
    for client in 0..clients {
        let target = target.clone();
        tasks.spawn(async move {
            loop {
                // Most attempts fail, because the server defends itself.
                let _ = attempt(target.clone(), client).await;
                sleep(PAUSE).await;
            }
        });
    }
    pending::<()>().await;
}

/// A body that never arrives.
struct Never;

impl Body for Never {
    type Data = Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        Poll::Pending
    }
}

async fn bodies(target: Arc<Target>) -> Attempt {
    let stream = TokioIo::new(tls::connect(target.https, &target.tls).await?);
    let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
    let mut requests = JoinSet::new();
    for _ in 0..32 {
        let mut sender = sender.clone();
        let request = http::Request::post("https://localhost/v1/log-in").body(Never)?;
        requests.spawn(async move { sender.send_request(request).await });
        target.count();
    }
    Ok(connection.await?)
}

/// A third of the clients never starts TLS. The others answer the PINGs of HTTP/2.
async fn idle(target: Arc<Target>, client: usize) -> Attempt {
    if client.is_multiple_of(3) {
        let stream = TcpStream::connect(target.https).await?;
        target.count();
        stream.readable().await?;
        return Ok(());
    }
    let stream = TokioIo::new(tls::connect(target.https, &target.tls).await?);
    let (_sender, connection) = http2::handshake::<_, _, Never>(TokioExecutor::new(), stream).await?;
    target.count();
    Ok(connection.await?)
}

impl Target {
    fn count(&self) {
        self.actions.fetch_add(1, Ordering::Relaxed);
    }

    async fn session(&self, client: usize) -> Result<Session, Lost> {
        let tls = self.quic_tls(ALPN)?;
        Session::welcomed(self.quic, &tls, &self.devices[client % self.devices.len()]).await
    }

    fn quic_tls(&self, protocol: &[u8]) -> Result<ClientConfig, Lost> {
        client_tls(&self.trust, protocol).map_err(Lost::by)
    }
}

async fn strangers(target: Arc<Target>, client: usize) -> Attempt {
    let mut session = target.session(client).await?;
    let absent = |number: u64| AccountRef { account: AccountId(u64::MAX / 2 + number) };
    for number in 1.. {
        let accounts: Vec<AccountRef> = (0..256).map(|other| absent(256 * number + other)).collect();
        let handles: Vec<HandleRef> =
            (0..256).map(|other| HandleRef { handle: format!("no-{number}-{other}") }).collect();
        let (method, body) = match number % 3 {
            0 => (Call::Watch, Watch { accounts: accounts.into() }.encode_body()),
            1 => (Call::GetAccounts, GetAccounts { accounts: accounts.into() }.encode_body()),
            _ => (Call::FindAccounts, FindAccounts { handles: handles.into() }.encode_body()),
        };
        session.ask(number, method, body.into()).await?;
        if number >= limits::REQUESTS_IN_FLIGHT as u64 {
            session.control.frames.next().await?;
        }
        target.count();
    }
    Ok(())
}

async fn posts(target: Arc<Target>, client: usize) -> Attempt {
    let session = target.session(client).await?;
    let open = Open::new(target.group, Seq(0), Seq(0), WriterId([u8::try_from(client)?; 16]));
    let mut stream = session.open(&open).await?;
    let mut next = stream.opened().await?.last_post_no.0 + 1;
    let text = "x".repeat(15_000);
    loop {
        let batch = next..next + limits::UNANSWERED_POSTS as u64;
        for number in batch.clone() {
            stream.send.write(text_post(number, &text).to_frame().into()).await?;
        }
        next = batch.end;
        let mut answers = 0;
        while answers < limits::UNANSWERED_POSTS {
            let frame = stream.frames.next().await?.ok_or("the stream ended")?;
            match ConversationDown::decode(frame)? {
                Some(ConversationDown::Posted(_)) => answers += 1,
                Some(ConversationDown::Refused(refused)) => {
                    answers += 1;
                    next = next.min(refused.post_no.0);
                }
                _ => continue,
            }
            target.count();
        }
    }
}

async fn log_ins(target: Arc<Target>, client: usize, password: &str) -> Attempt {
    let mut api = Api::connect(target.quic, &target.trust).await?;
    let handle = &target.handles[client % target.handles.len()];
    let body = Bytes::from(json!({ "handle": handle, "password": password }).to_string());
    loop {
        let (status, _) = api.ask(Method::POST, "/v1/log-in", body.clone()).await?;
        target.count();
        if status != 200 {
            sleep(PAUSE / 10).await;
        }
    }
}

async fn downloads(target: Arc<Target>, path: &str) -> Attempt {
    let mut api = Api::connect_as_monitor(target.quic, &target.trust).await?;
    while api.ask(Method::GET, path, Bytes::new()).await?.0 == 200 {
        target.count();
    }
    Ok(())
}

/// Half of the clients speak HTTP/3, but send no request. The others open many streams. The server
/// expects data on all of them, because there is data on the last one.
async fn silence(target: Arc<Target>, client: usize) -> Attempt {
    if client < target.devices.len() {
        let session = target.session(client).await?;
        return silent_streams(&session.connection, limits::CONVERSATION_STREAMS).await;
    }
    let endpoint = Endpoint::client(([0, 0, 0, 0], 0).into())?;
    let speaks_rove = client.is_multiple_of(2);
    let protocol = if speaks_rove { ALPN } else { b"h3" };
    let connection = endpoint.connect_with(target.quic_tls(protocol)?, target.quic, "localhost")?.await?;
    target.count();
    if speaks_rove {
        return silent_streams(&connection.into(), 2).await;
    }
    let http = h3_quinn::Connection::new(connection.clone());
    let _http: (_, h3::client::SendRequest<_, Bytes>) = h3::client::new(http).await?;
    connection.closed().await;
    Ok(())
}

async fn silent_streams(connection: &rove_quic::Connection, count: usize) -> Attempt {
    let mut streams = Vec::new();
    for _ in 0..count {
        streams.push(connection.open().await?);
    }
    if let Some((last, _)) = streams.last_mut() {
        last.write(vec![u8::try_from(StreamType::Fetch.0)?].into()).await?;
    }
    connection.closed().await;
    Ok(())
}

async fn openings(target: Arc<Target>, client: usize) -> Attempt {
    let session = Arc::new(target.session(client).await?);
    let mut streams = JoinSet::new();
    for _ in 0..8 {
        let session = session.clone();
        let target = target.clone();
        streams.spawn(async move {
            loop {
                let open = Open::new(target.group, Seq(0), Seq(0), WriterId([9; 16]));
                if let Err(lost) = async { session.open(&open).await?.opened().await }.await {
                    return lost;
                }
                target.count();
            }
        });
    }
    streams.join_next().await;
    Ok(())
}
