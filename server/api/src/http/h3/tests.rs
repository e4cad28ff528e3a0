use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::routing::post;
use bytes::Buf as _;
use h3_quinn::OpenStreams;
use http::{Request, StatusCode};
use quinn::{Endpoint, VarInt};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::Connection as _;
use rove_quic::Trust;
use rove_server_node::tls::{ALPN_H3, Identity, Served, make_development_certificate};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::serve_with_timeout;
use crate::http::{BODY, FIELDS};

const TIMEOUT: Duration = Duration::from_secs(20);

struct Pair {
    connection: quinn::Connection,
    shutdown: CancellationToken,
    server: JoinHandle<Option<crate::edge::Carried>>,
    _endpoints: (Endpoint, Endpoint),
}

impl Pair {
    async fn new(router: Router) -> Self {
        Self::with_timeout(router, TIMEOUT).await
    }

    /// `unread` is how long the client may leave a part of a response unread.
    async fn with_timeout(router: Router, unread: Duration) -> Self {
        Self::with_window(router, unread, rove_quic::config::CLIENT_WINDOW).await
    }

    /// `window` is how many unread bytes the client takes on all streams together.
    async fn with_window(router: Router, unread: Duration, window: u32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let cert = dir.path().join("cert.pem");
        let key = dir.path().join("key.pem");
        make_development_certificate(&cert, &key, None).unwrap();
        let identity = Identity::load(&cert, &key).unwrap();
        let pin = rove_quic::spki_pin(&identity.chain()[0]).unwrap();
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let sessions = Arc::new(rove_quic::SessionStore::new(16));
        let tls = Served::new(identity).quic(sessions).unwrap();
        let server = Endpoint::server(rove_quic::server_config(tls).unwrap(), any).unwrap();
        let client = Endpoint::client(any).unwrap();
        let mut config = rove_quic::client_tls(&Trust::Pins(vec![pin]), ALPN_H3).unwrap();
        let mut transport = rove_quic::config::client_transport();
        transport.receive_window(window.into());
        config.transport_config(Arc::new(transport));
        let connecting = client.connect_with(config, server.local_addr().unwrap(), "localhost").unwrap();
        let accepted = async { server.accept().await.unwrap().await.unwrap() };
        let (connection, accepted) = tokio::join!(connecting, accepted);
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(serve_with_timeout(accepted, router, shutdown.clone(), unread));
        Self { connection: connection.unwrap(), shutdown, server: task, _endpoints: (server, client) }
    }

    async fn client(&self) -> Client {
        let (mut driver, sender) = ::h3::client::new(h3_quinn::Connection::new(self.connection.clone())).await.unwrap();
        let driver = tokio::spawn(async move { std::future::poll_fn(|context| driver.poll_close(context)).await });
        Client { sender, driver }
    }
}

struct Client {
    sender: ::h3::client::SendRequest<OpenStreams, Bytes>,
    driver: JoinHandle<::h3::error::ConnectionError>,
}

impl Client {
    async fn post(&mut self, path: &str, body: Bytes) -> (StatusCode, Bytes) {
        let request = Request::post(format!("https://localhost{path}")).body(()).unwrap();
        let mut stream = self.sender.send_request(request).await.unwrap();
        // The server may have stopped reading, but still answers.
        let _ = stream.send_data(body).await;
        let _ = stream.finish().await;
        let response = stream.recv_response().await.unwrap();
        let mut answer = Vec::new();
        while let Some(mut chunk) = stream.recv_data().await.unwrap() {
            answer.extend_from_slice(&chunk.copy_to_bytes(chunk.remaining()));
        }
        (response.status(), answer.into())
    }
}

fn echo() -> Router {
    Router::new()
        .route("/echo", post(|body: Bytes| async { body }))
        .layer(axum::middleware::from_fn(crate::http::request::receive))
}

async fn within<T>(what: &str, work: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, work).await.unwrap_or_else(|_| panic!("{what} took too long"))
}

#[tokio::test]
async fn requests_are_answered_and_a_body_that_is_too_large_is_refused() {
    let pair = Pair::new(echo()).await;
    let mut client = pair.client().await;
    let body = Bytes::from(vec![7; BODY]);
    assert_eq!(within("an echo", client.post("/echo", body.clone())).await, (StatusCode::OK, body));
    let (status, _) = within("a refusal", client.post("/echo", Bytes::from(vec![7; BODY + 1]))).await;
    assert_eq!(status, StatusCode::PAYLOAD_TOO_LARGE);
    let (status, _) = within("a miss", client.post("/none", Bytes::new())).await;
    assert_eq!(status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn oversized_fields_and_bodies_are_refused_before_the_body_arrives() {
    let pair = Pair::new(echo()).await;
    let mut client = pair.client().await;
    for (field, value, status, code) in [
        ("x", "x".repeat(2 * FIELDS as usize), StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, "LimitExceeded"),
        ("content-length", "4000000".to_owned(), StatusCode::PAYLOAD_TOO_LARGE, "BodyTooLarge"),
    ] {
        let request = Request::post("https://localhost/echo").header(field, value).body(()).unwrap();
        let mut stream = client.sender.send_request(request).await.unwrap();
        assert_eq!(within("a refusal", stream.recv_response()).await.unwrap().status(), status);
        let text = within("its text", stream.recv_data()).await.unwrap().unwrap().copy_to_bytes(100);
        assert!(String::from_utf8_lossy(&text).contains(code), "{text:?}");
    }
}

#[tokio::test]
async fn an_empty_piece_is_not_the_end_of_a_body() {
    let pair = Pair::new(echo()).await;
    let mut client = pair.client().await;
    let request = Request::post("https://localhost/echo").body(()).unwrap();
    let mut stream = client.sender.send_request(request).await.unwrap();
    for piece in ["", "on ", "", "", "and ", "", "on", ""] {
        stream.send_data(Bytes::from_static(piece.as_bytes())).await.expect("the server reads the whole body");
    }
    stream.finish().await.expect("the server reads the whole body");
    within("a response", stream.recv_response()).await.unwrap();
    let mut answer = Vec::new();
    while let Some(mut chunk) = within("an echo", stream.recv_data()).await.unwrap() {
        answer.extend_from_slice(&chunk.copy_to_bytes(chunk.remaining()));
    }
    assert_eq!(answer, b"on and on");
}

#[tokio::test]
async fn a_request_can_be_answered_while_a_read_of_its_body_waits() {
    let without_waiting = post(|body: Body| async {
        let read = futures::FutureExt::now_or_never(axum::body::to_bytes(body, BODY));
        if read.is_none() { StatusCode::REQUEST_TIMEOUT } else { StatusCode::OK }
    });
    let pair = Pair::new(Router::new().route("/", without_waiting)).await;
    let mut client = pair.client().await;
    let mut stream = client.sender.send_request(Request::post("https://localhost/").body(()).unwrap()).await.unwrap();
    assert_eq!(within("the response", stream.recv_response()).await.unwrap().status(), StatusCode::REQUEST_TIMEOUT);
}

#[tokio::test]
async fn a_response_whose_body_fails_does_not_look_complete() {
    let failing = post(|| async { Body::from_stream(futures::stream::iter([Ok("part"), Err("failed")])) });
    let pair = Pair::new(Router::new().route("/", failing)).await;
    let mut client = pair.client().await;
    let mut stream = client.sender.send_request(Request::post("https://localhost/").body(()).unwrap()).await.unwrap();
    let whole = async {
        stream.recv_response().await?;
        while stream.recv_data().await?.is_some() {}
        Ok::<_, ::h3::error::StreamError>(())
    };
    within("the reset", whole).await.unwrap_err();
}

#[tokio::test]
async fn shutdown_answers_pending_requests_and_closes_connections() {
    let began = Arc::new(Notify::new());
    let proceed = Arc::new(Notify::new());
    let began_there = began.clone();
    let proceed_there = proceed.clone();
    let slow = post(move || async move {
        began_there.notify_one();
        proceed_there.notified().await;
        "done"
    });
    let pair = Pair::new(Router::new().route("/slow", slow)).await;
    let mut client = pair.client().await;
    let mut answered = Box::pin(client.post("/slow", Bytes::new()));
    tokio::select! {
        () = began.notified() => {}
        _ = &mut answered => panic!("answered too early"),
    }
    pair.shutdown.cancel();
    proceed.notify_one();
    assert_eq!(within("the answer", answered).await, (StatusCode::OK, Bytes::from_static(b"done")));
    let Client { sender, driver } = client;
    drop(sender);
    assert!(within("the end", driver).await.unwrap().is_h3_no_error());
    within("the server", pair.server).await.unwrap();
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
    let endless = post(move || async move {
        let on_drop = NotifyOnDrop(on_drop);
        Body::from_stream(futures::stream::repeat_with(move || {
            let _kept = &on_drop;
            Ok::<_, std::convert::Infallible>(vec![b'x'; 10_000])
        }))
    });
    let pair = Pair::with_timeout(Router::new().route("/", endless), Duration::from_millis(100)).await;
    let mut client = pair.client().await;
    let mut stream = client.sender.send_request(Request::post("https://localhost/").body(()).unwrap()).await.unwrap();
    stream.finish().await.unwrap();
    assert_eq!(within("the head", stream.recv_response()).await.unwrap().status(), StatusCode::OK);
    within("the end of the stream", ended.notified()).await;
}

#[tokio::test]
async fn fields_that_never_end_are_cut_off() {
    let pair = Pair::new(echo()).await;
    let (mut send, _recv) = pair.connection.open_bi().await.unwrap();
    // A HEADERS frame (type 1) that declares a length of 1 GiB, as a varint of eight bytes.
    let mut frame = vec![0x01];
    frame.extend_from_slice(&(0xc000_0000_0000_0000_u64 | (1 << 30)).to_be_bytes());
    send.write_all(&frame).await.unwrap();
    let stopped = async {
        loop {
            match send.write(&[0; 4_096]).await {
                Ok(_) => {}
                Err(quinn::WriteError::Stopped(code)) => return code,
                Err(error) => panic!("{error}"),
            }
        }
    };
    assert_eq!(within("the stop", stopped).await, VarInt::from_u32(0x107), "H3_EXCESSIVE_LOAD");
}

/// Begins `requests` requests, and resets each within its head.
async fn reset_requests(connection: &quinn::Connection, requests: usize) -> Result<(), quinn::ConnectionError> {
    let cancelled = VarInt::from_u32(0x10c);
    for _ in 0..requests {
        let (mut send, mut recv) = connection.open_bi().await?;
        // The beginning of a HEADERS frame.
        let _ = send.write_all(&[0x01, 0x20, 0x00]).await;
        let _ = send.reset(cancelled);
        let _ = recv.stop(cancelled);
    }
    Ok(())
}

#[tokio::test]
async fn a_flood_of_reset_requests_takes_no_place_from_later_ones() {
    let pair = Pair::new(echo()).await;
    let mut client = pair.client().await;
    within("the flood", reset_requests(&pair.connection, 5_000)).await.unwrap();
    let body = Bytes::from_static(b"still here");
    assert_eq!(within("an echo", client.post("/echo", body.clone())).await, (StatusCode::OK, body));
}

#[tokio::test]
async fn an_endless_flood_of_reset_requests_closes_the_connection() {
    let pair = Pair::new(echo()).await;
    within("the flood", reset_requests(&pair.connection, usize::MAX)).await.unwrap_err();
}

#[tokio::test]
async fn a_flood_of_unidirectional_streams_closes_the_connection() {
    let pair = Pair::new(echo()).await;
    let flood = async {
        for _ in 0..1_000 {
            let mut stream = match pair.connection.open_uni().await {
                Ok(stream) => stream,
                Err(error) => return error,
            };
            // A stream of WebTransport, for the session 0. Its drop ends it.
            let _ = stream.write_all(b"\x40\x54\x00data").await;
        }
        panic!("the server keeps every stream");
    };
    let quinn::ConnectionError::ApplicationClosed(close) = within("the flood", flood).await else { panic!() };
    assert_eq!(close.error_code, VarInt::from_u32(0x107), "H3_EXCESSIVE_LOAD");
}

#[tokio::test]
async fn a_client_that_does_not_read_the_settings_is_disconnected() {
    let pair = Pair::with_window(echo(), Duration::from_millis(100), 1).await;
    within("the end of the connection", pair.connection.closed()).await;
}

/// Returns a connection whose window is full with a response that the client does not read.
async fn clogged() -> (Pair, Client, impl Sized) {
    const WINDOW: usize = 8_000;
    let answered = Arc::new(Notify::new());
    let answered_there = answered.clone();
    // A test has one thread, so the response is written before the test continues.
    let large = post(move || async move {
        answered_there.notify_one();
        vec![0_u8; 2 * WINDOW]
    });
    let router = Router::new().route("/", large);
    let pair = Pair::with_window(router, Duration::from_millis(100), WINDOW.try_into().unwrap()).await;
    let mut client = pair.client().await;
    let mut unread = client.sender.send_request(Request::post("https://localhost/").body(()).unwrap()).await.unwrap();
    unread.finish().await.unwrap();
    within("the response", answered.notified()).await;
    (pair, client, unread)
}

#[tokio::test]
async fn a_client_that_does_not_read_goaway_does_not_block_the_shutdown() {
    let (pair, _client, _unread) = clogged().await;
    pair.shutdown.cancel();
    within("the server", pair.server).await.unwrap();
}

#[tokio::test]
async fn a_session_ends_although_the_client_does_not_read_its_response() {
    let (pair, mut client, _unread) = clogged().await;
    let request = Request::connect(format!("https://localhost{}", rove_quic::SESSION_PATH))
        .extension(::h3::ext::Protocol::WEB_TRANSPORT);
    let _connect = client.sender.send_request(request.body(()).unwrap()).await.unwrap();
    let carried = within("the session", pair.server).await.unwrap().unwrap();
    carried.connection.close(ErrorCode::Timeout, "no Hello");
    within("the driver", carried.driver).await;
    within("the end of the connection", pair.connection.closed()).await;
}
