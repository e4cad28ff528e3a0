//! Carries `rove/1` in a WebSocket, for networks that block UDP.
//!
//! QMux (draft-ietf-quic-qmux-02) provides QUIC's streams, flow control and datagrams. Each binary
//! message is one record of frames. The functions here take an established byte stream, and return
//! a [`Connection`] and its [`Driver`].
//!
//! The crate `qmux` is used only to test this implementation. In its version 0.6, a peer can grow
//! its queues without a limit, and eight streams that are not read block all others.

mod fair;
mod frame;
mod halves;
mod mux;
mod session;
#[cfg(test)]
mod tests;

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::{Sink, SinkExt as _, Stream, StreamExt as _};
use quinn::Side;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response, create_response};
use tokio_tungstenite::tungstenite::http::header::SEC_WEBSOCKET_PROTOCOL;
use tokio_tungstenite::tungstenite::http::{self, HeaderValue};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{ClientRequestBuilder, Error, Message};

use crate::config::{CLOSE_LINGER, INITIAL_RTT, WEBSOCKET_BUFFER, WEBSOCKET_RECORD};
use crate::{Connection, SESSION_PATH};
use fair::Fair;
use frame::Fault;
use mux::Mux;
use session::Shared;
pub(crate) use session::{RecvStream, SendStream, Session};

/// The subprotocol of the WebSocket. Browsers do not allow the slash of `rove/1` in it.
pub const SUBPROTOCOL: &str = "qmux-02.rove-1";

/// Does all I/O of a connection, so its owner must poll it. It completes at most [`CLOSE_LINGER`]
/// after the end of the connection. Drop cuts the connection.
pub type Driver = BoxFuture<'static, ()>;

/// The reason why an HTTP connection did not become a WebSocket.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UpgradeError {
    #[error("the server refused the WebSocket with the status {0}")]
    Refused(u16),
    #[error("the WebSocket handshake failed: {0}")]
    Failed(String),
}

impl From<Error> for UpgradeError {
    fn from(error: Error) -> Self {
        match error {
            Error::Http(response) => Self::Refused(response.status().as_u16()),
            error => Self::Failed(error.to_string()),
        }
    }
}

/// Asks the server at the other end of `stream` for a session. `authority` is its `host:port`.
/// There is no time limit.
pub async fn connect<S>(stream: S, authority: &str, remote: SocketAddr) -> Result<(Connection, Driver), UpgradeError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let uri = format!("ws://{authority}{SESSION_PATH}").parse::<http::Uri>().map_err(Error::from)?;
    let request = ClientRequestBuilder::new(uri).with_sub_protocol(SUBPROTOCOL);
    let began = Instant::now();
    let (socket, _) = tokio_tungstenite::client_async_with_config(request, Fair::new(stream), Some(settings())).await?;
    Ok(start(socket, Side::Client, remote, began.elapsed()))
}

/// Checks a client's upgrade request, and returns the response that accepts it.
pub fn response(request: &Request) -> Result<Response, UpgradeError> {
    let mut response = create_response(request)?;
    let offers = request.headers().get_all(SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|offers| offers.to_str().ok());
    if !offers.flat_map(|offers| offers.split(',')).any(|offer| offer.trim() == SUBPROTOCOL) {
        return Err(UpgradeError::Failed(format!("the client must offer the subprotocol {SUBPROTOCOL}")));
    }
    response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(SUBPROTOCOL));
    Ok(response)
}

/// Starts the server's end of a connection, after an HTTP server has sent [`response`].
pub async fn accept<S>(stream: S, remote: SocketAddr) -> (Connection, Driver)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let socket = WebSocketStream::from_raw_socket(Fair::new(stream), Role::Server, Some(settings())).await;
    start(socket, Side::Server, remote, INITIAL_RTT)
}

/// Like [`accept`], but also reads and answers the upgrade request: for a server without HTTP.
#[allow(clippy::result_large_err, reason = "tungstenite sets the type of the callback")]
pub async fn answer<S>(stream: S, remote: SocketAddr) -> Result<(Connection, Driver), UpgradeError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let respond = |request: &Request, _| {
        response(request).map_err(|error| {
            let mut refusal = http::Response::new(Some(error.to_string()));
            *refusal.status_mut() = http::StatusCode::BAD_REQUEST;
            refusal
        })
    };
    let socket = tokio_tungstenite::accept_hdr_async_with_config(Fair::new(stream), respond, Some(settings())).await?;
    Ok(start(socket, Side::Server, remote, INITIAL_RTT))
}

fn settings() -> WebSocketConfig {
    WebSocketConfig::default()
        .read_buffer_size(WEBSOCKET_BUFFER)
        .write_buffer_size(0)
        // One record, and the answers to pings of a peer that does not read.
        .max_write_buffer_size(WEBSOCKET_RECORD)
        .max_frame_size(Some(WEBSOCKET_RECORD))
        .max_message_size(Some(WEBSOCKET_RECORD))
}

/// Ends the connection when its driver is dropped.
struct Driven(Arc<Shared>);

impl Drop for Driven {
    fn drop(&mut self) {
        self.0.change(|mux| mux.lose(&"the socket was closed"));
    }
}

fn start<S>(socket: WebSocketStream<S>, side: Side, remote: SocketAddr, rtt: Duration) -> (Connection, Driver)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let shared = Shared::new(Mux::new(side));
    let driven = Driven(shared.clone());
    let (sink, source) = socket.split();
    let driver = async move {
        let shared = &driven.0;
        let lingered = async {
            shared.closed().await;
            tokio::time::sleep(CLOSE_LINGER).await;
        };
        tokio::select! {
            _ = futures::future::join(receive(source, shared), send(sink, shared)) => {}
            () = lingered => {}
        }
    };
    (Connection::websocket(Arc::new(Session { shared, remote, rtt })), Box::pin(driver))
}

/// Reads records until the socket ends. It continues after the end of the connection: closing a
/// socket with unread data resets it, and the peer could lose the close code.
async fn receive(mut source: impl Stream<Item = Result<Message, Error>> + Unpin, shared: &Shared) {
    loop {
        let idle = shared.mux.lock().idle_timeout();
        match tokio::time::timeout(idle, source.next()).await {
            Ok(Some(Ok(Message::Binary(record)))) => shared.change(|mux| mux.receive(&record)),
            Ok(Some(Ok(Message::Text(_)))) => shared.change(|mux| mux.abort(Fault::TEXT)),
            Ok(Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)))) => {}
            Ok(Some(Ok(Message::Close(_))) | None) => return shared.change(|mux| mux.lose(&"the socket was closed")),
            Ok(Some(Err(Error::Capacity(_)))) => return shared.change(|mux| mux.abort(Fault::TOO_LARGE)),
            Ok(Some(Err(error))) => return shared.change(|mux| mux.lose(&error)),
            Err(_) => return shared.change(|mux| mux.lose(&"timed out")),
        }
    }
}

/// Writes records until the connection has ended. Each is built only when the socket has taken the
/// one before, so that an urgent frame waits for little.
async fn send(mut sink: impl Sink<Message, Error = Error> + Unpin, shared: &Shared) {
    let next_record = |context: &mut std::task::Context<'_>| {
        let mux = &mut *shared.mux.lock();
        match mux.next_record() {
            record if !record.is_empty() => Poll::Ready(Some(record)),
            _ if mux.end.is_some() => Poll::Ready(None),
            _ => mux.sender.wait(context),
        }
    };
    while let Some(record) = poll_fn(next_record).await {
        if let Err(error) = sink.send(Message::binary(record)).await {
            // The peer's close may still be unread. `receive` gets it, or fails too.
            tokio::time::sleep(CLOSE_LINGER).await;
            return shared.change(|mux| mux.lose(&error));
        }
    }
    // Ignored: the peer may be gone.
    let _ = sink.close().await;
}
