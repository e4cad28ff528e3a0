//! Connects to a server over WebTransport and over a WebSocket, as a browser does.

use bytes::{Buf as _, Bytes};
use futures::future::BoxFuture;
use h3::ext::Protocol;
use rove_quic::websocket::{self, UpgradeError};
use rove_quic::{Connection, webtransport};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::{Server, http3};

/// A connection, and the future that does its I/O.
pub type Carried = (Connection, BoxFuture<'static, ()>);

/// Connects to the TCP port. `preface` goes before TLS, like the header of the PROXY protocol.
pub async fn tls(server: &Server, preface: &[u8]) -> TlsStream<TcpStream> {
    let mut stream = TcpStream::connect(server.https).await.expect("the TCP port is open");
    stream.set_nodelay(true).expect("the socket works");
    stream.write_all(preface).await.expect("the socket works");
    let config = rove_quic::rustls_config(&server.address().trust, b"http/1.1").expect("the pins are valid");
    let name = "localhost".try_into().expect("a valid name");
    TlsConnector::from(std::sync::Arc::new(config)).connect(name, stream).await.expect("the server accepts")
}

/// Opens a WebSocket. See [`tls`] for `preface`.
pub async fn websocket(server: &Server, preface: &[u8]) -> Result<Carried, UpgradeError> {
    websocket::connect(tls(server, preface).await, "localhost", server.https).await
}

/// Opens a WebTransport session at `path`, or returns the status of the refusal. An ordinary
/// request on the same connection goes first, so the id of the session is 4.
pub async fn webtransport(server: &Server, path: &str) -> Result<Carried, u16> {
    let (endpoint, quic) = http3::connect(server).await;
    let mut settings = h3::client::builder();
    settings.enable_extended_connect(true).enable_datagram(true).send_grease(false);
    let (http, mut sender) = settings.build(h3_quinn::Connection::new(quic.clone())).await.expect("HTTP/3 starts");
    assert_eq!(http3::exchange(&mut sender, http::Method::GET, "/healthz", "", Bytes::new()).await.0, 200);
    let request = http::Request::connect(format!("https://localhost{path}"))
        .header("origin", "https://elsewhere.example")
        .extension(Protocol::WEB_TRANSPORT);
    let mut stream = sender.send_request(request.body(()).expect("a valid request")).await.expect("a stream");
    let status = stream.recv_response().await.expect("a response").status();
    if !status.is_success() {
        return Err(status.as_u16());
    }
    let (connection, mut capsules) = webtransport::carry(quic.clone(), stream.id().into_inner());
    let driver = async move {
        let _kept = (endpoint, http, sender);
        let last = loop {
            let part = tokio::select! {
                biased;
                last = capsules.last() => break last,
                part = stream.recv_data() => part,
            };
            match part {
                Ok(Some(part)) => capsules.received(part.chunk()),
                Ok(None) => capsules.finished(),
                Err(error) => capsules.failed(&error),
            }
        };
        if let Some(capsule) = last {
            let _ = stream.send_data(capsule).await;
        }
        let _ = stream.finish().await;
        quic.closed().await;
    };
    Ok((connection, Box::pin(driver)))
}
