//! Serves HTTP/1.1 and HTTP/2 over TLS on TCP.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rove_server_node::limits::table::SLOWEST;
use rove_server_node::limits::{Refusals, overtime};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::flow::{Flow, Metered};
use super::proxied::TrustedProxies;
use super::slot::{ConnectionSlot, SlotTimeouts, TcpPlaces};
use super::websocket::Upgrade;
use super::{FIELDS, FIELDS_READ, LINGER};

/// Time limits for clients.
#[derive(Debug, Clone, Copy)]
struct HttpTimeouts {
    /// For a TLS handshake, which takes two round trips.
    handshake: Duration,
    /// For the head of a request, and for the next request on an HTTP/1.1 connection.
    head: Duration,
    /// For a silent HTTP/2 connection. It then gets a ping, and is closed after [`PONG`].
    idle: Duration,
    slot: SlotTimeouts,
}

const TIMEOUTS: HttpTimeouts = HttpTimeouts {
    handshake: Duration::from_secs(10),
    head: Duration::from_secs(15),
    idle: Duration::from_secs(30),
    // Unread streams have the same limit with HTTP/3.
    slot: SlotTimeouts { unread: SLOWEST.within, idle: super::IDLE },
};
/// Time limit for the answer to a ping of HTTP/2. The ping may wait behind 100 KiB in the buffers
/// of TLS and TCP, which take this long at the [`SLOWEST`] pace.
const PONG: Duration = Duration::from_secs(180);
/// Limit of fields read from an HTTP/1.1 request: twice as many as fit into [`FIELDS`]. Each takes
/// 64 bytes while the head is parsed.
const FIELD_COUNT: usize = FIELDS as usize / 16;
/// Limit of concurrent requests on one HTTP/2 connection.
const STREAMS: u32 = 32;
/// Flow-control window of an HTTP/2 stream: 10 MB/s at a round trip of 50 ms. Only uploads that
/// wait for the disk fill it, so the 256 uploads of a node hold at most 128 MiB.
const WINDOW: u32 = 512 * 1024;
/// Bytes of a response that wait for their HTTP/2 connection. The kernel has those in flight, so a
/// larger buffer would not be faster.
const SEND_BUFFER: usize = 64 * 1024;
/// Unsent bytes in the kernel, for one connection: a record of TLS. The default is megabytes, which
/// a client that does not read would occupy, and behind which the answer to a post would wait.
#[cfg(target_os = "linux")]
const UNSENT: u32 = 16 * 1024;
/// Pause when the system has no more file descriptors. Some will have been closed by then.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The first byte that a TLS client sends: the record type "handshake".
const TLS_HANDSHAKE: u8 = 22;

#[derive(Clone)]
pub struct TcpTls {
    pub config: Arc<rustls::ServerConfig>,
    /// Whether this machine may also connect without TLS. Browsers treat `http://localhost` as
    /// secure, so a development server needs no trusted certificate.
    pub optional_on_loopback: bool,
}

/// The answer to a GET without TLS. nginx would pass a TLS alert on as the page.
const NEEDS_TLS: &str = "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n\
                         This port of Rove needs TLS. Use https://, also in the proxy_pass of nginx.\n";

type Stream = Either<TlsStream<Metered>, Metered>;

/// Accepts connections until `shutdown`, then waits a limited time for requests in progress.
pub async fn serve_tcp(
    listener: TcpListener,
    proxies: TrustedProxies,
    tls: TcpTls,
    router: Router,
    refusals: Arc<Refusals>,
    shutdown: CancellationToken,
) {
    serve_with_timeouts((listener, proxies), tls, router, refusals, shutdown, TIMEOUTS).await;
}

async fn serve_with_timeouts(
    (listener, proxies): (TcpListener, TrustedProxies),
    tls: TcpTls,
    router: Router,
    refusals: Arc<Refusals>,
    shutdown: CancellationToken,
    timeouts: HttpTimeouts,
) {
    let places = TcpPlaces::new(refusals);
    let mut connections = JoinSet::new();
    loop {
        let (mut stream, peer) = tokio::select! {
            () = shutdown.cancelled() => break,
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a TCP connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            },
        };
        let tls = tls.clone();
        let router = router.clone();
        let shutdown = shutdown.clone();
        let places = places.clone();
        let proxies = proxies.clone();
        connections.spawn(async move {
            let peer = match proxies.client(&mut stream, peer).await {
                Ok(peer) => peer,
                Err(error) => {
                    let hint = "a proxy that ends TLS belongs in forwarding_proxies, not in trusted_proxies";
                    return tracing::warn!(%peer, %error, "a trusted proxy does not name its client; {hint}");
                }
            };
            let places = if proxies.forwards(peer.ip()) { places.of_proxy() } else { places };
            // Without a free place, the connection is closed at once.
            let Some(place) = places.enter(peer.ip()) else { return };
            let slot = ConnectionSlot::new(places, peer.ip(), place, timeouts.slot);
            let Some(stream) = handshake(stream, slot.flow(), peer, tls, timeouts, &shutdown).await else { return };
            tokio::select! {
                // Otherwise hyper could fill a gap in its buffer, as if the client had read.
                biased;
                () = slot.lost() => tracing::debug!(%peer, "HTTP connection closed: idle, unread or no free place"),
                () = serve(stream, peer, router, timeouts, slot.clone(), shutdown) => {}
            }
        });
    }
    drop(listener);
    let finished = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(crate::edge::HTTP_DRAIN, finished).await.is_err() {
        connections.shutdown().await;
    }
}

async fn handshake(
    stream: TcpStream,
    flow: Flow,
    peer: SocketAddr,
    tls: TcpTls,
    timeouts: HttpTimeouts,
    shutdown: &CancellationToken,
) -> Option<Stream> {
    // Responses are written in one piece, so waiting for more would only delay them. A socket that
    // refuses is about to fail anyway.
    let _ = stream.set_nodelay(true);
    #[cfg(target_os = "linux")]
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT);
    let mut stream = Metered::new(stream, flow);
    let accepted = Box::pin(async {
        let mut first = [0];
        stream.socket.peek(&mut first).await?;
        if first != [TLS_HANDSHAKE] && tls.optional_on_loopback && peer.ip().to_canonical().is_loopback() {
            return Ok(Either::Right(stream));
        }
        if first == *b"G" {
            stream.write_all(NEEDS_TLS.as_bytes()).await?;
            Box::pin(close(Either::Right(stream))).await;
            return Err(std::io::Error::other("a request without TLS"));
        }
        TlsAcceptor::from(tls.config).accept(stream).await.map(Either::Left)
    });
    let done = tokio::select! {
        () = shutdown.cancelled() => return None,
        done = overtime::within(timeouts.handshake, peer.ip(), accepted) => done,
    };
    match done {
        Some(Ok(stream)) => return Some(stream),
        Some(Err(error)) => tracing::debug!(%peer, %error, "TLS handshake failed"),
        None => tracing::debug!(%peer, "TLS handshake took too long"),
    }
    None
}

async fn serve(
    stream: Stream,
    peer: SocketAddr,
    router: Router,
    timeouts: HttpTimeouts,
    slot: ConnectionSlot,
    shutdown: CancellationToken,
) {
    let upgrade = Upgrade::default();
    let offered = upgrade.clone();
    let service = hyper::service::service_fn(move |request: http::Request<Incoming>| {
        let mut request = request.map(Body::new);
        request.extensions_mut().insert(offered.clone());
        request.extensions_mut().insert(ConnectInfo(peer));
        request.extensions_mut().insert(slot.clone());
        let in_progress = slot.request();
        // Boxed because hyper takes the connection apart at its end, which needs a movable future.
        Box::pin(futures::FutureExt::inspect(router.clone().oneshot(request), move |_| drop(in_progress)))
    });
    // The ALPN decides. Guessing from the first bytes would wait for them without a limit.
    let h2 = matches!(&stream, Either::Left(tls) if tls.get_ref().1.alpn_protocol() == Some(b"h2"));
    let stream = TokioIo::new(stream);
    let result = if h2 {
        let mut connection = pin!(http2(timeouts).serve_connection(stream, service));
        tokio::select! {
            result = connection.as_mut() => result,
            () = shutdown.cancelled() => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        }
    } else {
        let mut connection = http1(timeouts).serve_connection(stream, service);
        let result = tokio::select! {
            result = poll_fn(|context| connection.poll_without_shutdown(context)) => result,
            () = shutdown.cancelled() => {
                std::pin::Pin::new(&mut connection).graceful_shutdown();
                poll_fn(|context| connection.poll_without_shutdown(context)).await
            }
        };
        // A client sends nothing between its upgrade and the response, so hyper has no unread data.
        let stream = connection.into_parts().io.into_inner();
        if let Some(stream) = upgrade.start(stream, |stream| socket(stream).upgrade()).await {
            close(stream).await;
        }
        result
    };
    if let Err(error) = result {
        tracing::debug!(%peer, %error, "HTTP connection ended");
    }
}

fn socket(stream: &mut Stream) -> &mut Metered {
    match stream {
        Either::Left(tls) => tls.get_mut().0,
        Either::Right(tcp) => tcp,
    }
}

/// Ends the connection, then reads what the client still sends, for at most [`LINGER`].
async fn close(mut stream: Stream) {
    let closed = async {
        stream.shutdown().await?;
        tokio::io::copy(socket(&mut stream), &mut tokio::io::sink()).await
    };
    // Ignored: the client is gone, or has sent for too long.
    let _ = tokio::time::timeout(LINGER, closed).await;
}

fn http1(timeouts: HttpTimeouts) -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        .header_read_timeout(timeouts.head)
        .max_headers(FIELD_COUNT)
        .max_buf_size(FIELDS_READ as usize)
        .half_close(false);
    builder
}

fn http2(timeouts: HttpTimeouts) -> http2::Builder<TokioExecutor> {
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS)
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(2 * WINDOW)
        .max_send_buf_size(SEND_BUFFER)
        .max_header_list_size(FIELDS_READ)
        .keep_alive_interval(timeouts.idle)
        .keep_alive_timeout(PONG);
    builder
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use rustls_pki_types::ServerName;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::sync::Notify;
    use tokio::task::JoinHandle;
    use tokio_rustls::TlsConnector;

    use super::*;
    use rove_server_node::tls::{Identity, Served, make_development_certificate};

    const LONG: Duration = Duration::from_secs(20);

    struct Server {
        address: SocketAddr,
        served: Arc<Served>,
        tls: Arc<rustls::ClientConfig>,
        shutdown: CancellationToken,
        task: JoinHandle<()>,
    }

    impl Server {
        async fn start(router: Router, timeouts: HttpTimeouts) -> Self {
            let dir = tempfile::tempdir().unwrap();
            let cert = dir.path().join("cert.pem");
            let key = dir.path().join("key.pem");
            make_development_certificate(&cert, &key, None).unwrap();
            let identity = Identity::load(&cert, &key).unwrap();
            let mut roots = rustls::RootCertStore::empty();
            roots.add(identity.chain()[0].clone()).unwrap();
            let provider = rove_quic::provider();
            let tls = rustls::ClientConfig::builder_with_provider(provider)
                .with_safe_default_protocol_versions()
                .unwrap()
                .with_root_certificates(roots)
                .with_no_client_auth();
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            let shutdown = CancellationToken::new();
            let served = Served::new(identity);
            let server_tls = TcpTls { config: served.tcp().unwrap().into(), optional_on_loopback: false };
            let task = tokio::spawn(serve_with_timeouts(
                (listener, TrustedProxies::default()),
                server_tls,
                router,
                Arc::default(),
                shutdown.clone(),
                timeouts,
            ));
            Self { address, served, tls: tls.into(), shutdown, task }
        }

        async fn connect(&self) -> tokio_rustls::client::TlsStream<TcpStream> {
            let stream = TcpStream::connect(self.address).await.unwrap();
            let name = ServerName::try_from("localhost").unwrap();
            TlsConnector::from(self.tls.clone()).connect(name, stream).await.unwrap()
        }
    }

    #[tokio::test]
    async fn new_connections_get_the_new_certificate() {
        let server = Server::start(Router::new().route("/", get(|| async { "here" })), TIMEOUTS).await;
        let mut before = server.connect().await;
        let dir = tempfile::tempdir().unwrap();
        let cert = dir.path().join("cert.pem");
        let key = dir.path().join("key.pem");
        make_development_certificate(&cert, &key, None).unwrap();
        let next = Identity::load(&cert, &key).unwrap();
        let wanted = next.chain()[0].clone();
        server.served.replace(next);
        let stream = TcpStream::connect(server.address).await.unwrap();
        let name = ServerName::try_from("localhost").unwrap();
        assert!(
            TlsConnector::from(server.tls.clone()).connect(name.clone(), stream).await.is_err(),
            "the new certificate is not trusted yet"
        );
        let mut roots = rustls::RootCertStore::empty();
        roots.add(wanted).unwrap();
        let tls = rustls::ClientConfig::builder_with_provider(rove_quic::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let stream = TcpStream::connect(server.address).await.unwrap();
        TlsConnector::from(Arc::new(tls)).connect(name, stream).await.unwrap();
        before.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await.unwrap();
        assert!(rest(&mut before).await.ends_with("here"), "the old connection still works");
    }

    async fn rest(stream: &mut (impl tokio::io::AsyncRead + Unpin)) -> String {
        let mut bytes = Vec::new();
        let _ = tokio::time::timeout(LONG, stream.read_to_end(&mut bytes)).await.expect("the connection ends");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    #[tokio::test]
    async fn a_request_without_tls_is_told_to_use_it() {
        let server = Server::start(checked(), TIMEOUTS).await;
        let mut plain = TcpStream::connect(server.address).await.unwrap();
        plain.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
        assert_eq!(rest(&mut plain).await, NEEDS_TLS);
    }

    #[tokio::test]
    async fn silent_and_slow_clients_are_disconnected() {
        let short = Duration::from_millis(50);
        let timeouts = HttpTimeouts { handshake: short, head: short, idle: short, slot: TIMEOUTS.slot };
        let server = Server::start(Router::new(), timeouts).await;
        let mut no_handshake = TcpStream::connect(server.address).await.unwrap();
        assert_eq!(rest(&mut no_handshake).await, "");
        // With such a short limit, the handshake itself could time out.
        let server = Server::start(Router::new(), HttpTimeouts { handshake: LONG, ..timeouts }).await;
        let mut silent = server.connect().await;
        assert_eq!(rest(&mut silent).await, "");
        let mut slow = server.connect().await;
        slow.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n").await.unwrap();
        assert!(!rest(&mut slow).await.contains("200"));
    }

    #[tokio::test]
    async fn shutdown_answers_pending_requests_and_closes_connections() {
        let began = Arc::new(Notify::new());
        let proceed = Arc::new(Notify::new());
        let began_there = began.clone();
        let proceed_there = proceed.clone();
        let slow = get(move || async move {
            began_there.notify_one();
            proceed_there.notified().await;
            "done"
        });
        let server = Server::start(Router::new().route("/slow", slow), TIMEOUTS).await;
        let mut idle = server.connect().await;
        let mut busy = server.connect().await;
        busy.write_all(b"GET /slow HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
        began.notified().await;
        server.shutdown.cancel();
        assert_eq!(rest(&mut idle).await, "");
        proceed.notify_one();
        let answer = rest(&mut busy).await;
        assert!(answer.starts_with("HTTP/1.1 200 OK") && answer.ends_with("done"), "{answer}");
        tokio::time::timeout(LONG, server.task).await.expect("the server ends").unwrap();
        assert!(TcpStream::connect(server.address).await.is_err(), "the port must be closed");
    }

    struct NotifyOnDrop(Arc<Notify>);

    impl Drop for NotifyOnDrop {
        fn drop(&mut self) {
            self.0.notify_one();
        }
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_a_stream_is_disconnected() {
        let ended = Arc::new(Notify::new());
        let on_drop = ended.clone();
        let endless = get(move |axum::Extension(slot): axum::Extension<ConnectionSlot>| async move {
            let on_drop = NotifyOnDrop(on_drop);
            let events = futures::stream::repeat_with(move || {
                let _kept = &on_drop;
                Ok::<_, std::convert::Infallible>(vec![b'x'; 10_000])
            });
            Body::from_stream(slot.stream(events))
        });
        let timeouts =
            HttpTimeouts { slot: SlotTimeouts { unread: Duration::from_millis(100), ..TIMEOUTS.slot }, ..TIMEOUTS };
        let mut server = Server::start(Router::new().route("/", endless), timeouts).await;
        let mut silent = server.connect().await;
        silent.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
        tokio::time::timeout(LONG, ended.notified()).await.expect("HTTP/1.1: the stream ends");

        Arc::make_mut(&mut server.tls).alpn_protocols = vec![b"h2".to_vec()];
        let stream = TokioIo::new(server.connect().await);
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        let connection = tokio::spawn(connection);
        let request = http::Request::get("https://localhost/").body(Body::empty()).unwrap();
        // The client reads the head and answers pings, but does not read the body.
        let _unread = sender.send_request(request).await.unwrap();
        tokio::time::timeout(LONG, ended.notified()).await.expect("HTTP/2: the stream ends");
        connection.abort();
    }

    fn checked() -> Router {
        Router::new()
            .route("/", get(|| async { "done" }))
            .layer(axum::middleware::from_fn(crate::http::request::receive))
    }

    async fn http1_answer(server: &Server, fields: &str, body: &[u8]) -> String {
        let mut stream = server.connect().await;
        let head = format!("GET / HTTP/1.1\r\nhost: localhost\r\n{fields}\r\n");
        // The server may close before everything is written.
        let _ = stream.write_all(head.as_bytes()).await;
        let _ = stream.write_all(body).await;
        rest(&mut stream).await
    }

    #[tokio::test]
    async fn fields_larger_than_the_limit_are_refused() {
        let server = Server::start(checked(), TIMEOUTS).await;
        let field = |bytes: u32| format!("x: {}\r\n", "x".repeat(bytes as usize));
        let answer = http1_answer(&server, &field(2 * FIELDS), b"").await;
        assert!(answer.starts_with("HTTP/1.1 431") && answer.contains("LimitExceeded"), "{answer}");
        let answer = http1_answer(&server, &"x: x\r\n".repeat(FIELD_COUNT - 1), b"").await;
        assert!(answer.starts_with("HTTP/1.1 431") && answer.contains("LimitExceeded"), "{answer}");
        // More than hyper reads.
        let answer = http1_answer(&server, &field(2 * FIELDS_READ), b"").await;
        assert!(answer.starts_with("HTTP/1.1 431"), "{answer}");
    }

    #[tokio::test]
    async fn a_large_body_is_refused_whether_it_is_declared_announced_or_sent() {
        let server = Server::start(checked(), TIMEOUTS).await;
        let declared = "content-length: 4000000\r\n";
        for (fields, body) in [
            (declared.to_owned(), Vec::new()),
            (format!("{declared}expect: 100-continue\r\n"), Vec::new()),
            (declared.to_owned(), vec![0; 4_000_000]),
        ] {
            let answer = http1_answer(&server, &fields, &body).await;
            assert!(answer.starts_with("HTTP/1.1 413") && answer.contains("BodyTooLarge"), "{answer}");
        }
    }

    #[tokio::test]
    async fn http_2_refuses_large_fields_and_bodies_with_the_same_errors() {
        let mut server = Server::start(checked(), TIMEOUTS).await;
        Arc::make_mut(&mut server.tls).alpn_protocols = vec![b"h2".to_vec()];
        let stream = TokioIo::new(server.connect().await);
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        let connection = tokio::spawn(connection);
        for (field, value, status, code) in [
            ("x", "x".repeat(2 * FIELDS as usize), 431, "LimitExceeded"),
            ("content-length", "4000000".to_owned(), 413, "BodyTooLarge"),
        ] {
            // The body never arrives.
            let body = Body::from_stream(futures::stream::pending::<Result<Vec<u8>, std::io::Error>>());
            let request = http::Request::post("https://localhost/").header(field, value).body(body).unwrap();
            let answer = tokio::time::timeout(LONG, sender.send_request(request)).await.expect("an answer").unwrap();
            assert_eq!(answer.status(), status);
            let text = http_body_util::BodyExt::collect(answer.into_body()).await.unwrap().to_bytes();
            assert!(String::from_utf8_lossy(&text).contains(code), "{text:?}");
        }
        connection.abort();
    }
}
