//! Carries `rove/1` in a WebSocket, for networks that block UDP.
//!
//! QMux (draft-ietf-quic-qmux-02) provides QUIC's streams, flow control and datagrams. Each binary
//! message is one record of frames. The functions here take an established byte stream, and return
//! a [`Connection`] and its [`Driver`].
//!
//! The crate `qmux` is used only to test this implementation. In its version 0.6, a peer can grow
//! its queues without a limit, and eight streams that are not read block all others.

use std::net::SocketAddr;
use std::time::Instant;

use futures::future::BoxFuture;
use quinn::Side;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response, create_response};
use tokio_tungstenite::tungstenite::http::header::SEC_WEBSOCKET_PROTOCOL;
use tokio_tungstenite::tungstenite::http::{self, HeaderValue};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{ClientRequestBuilder, Error};

use crate::carriers::websocket::{Fair, start};
use crate::config::{WEBSOCKET_BUFFER, WEBSOCKET_RECORD};
use crate::{Connection, SESSION_PATH};

/// The subprotocol of the WebSocket. Browsers do not allow the slash of `rove/1` in it.
pub const SUBPROTOCOL: &str = "qmux-02.rove-1";

/// Does all I/O of a connection, so its owner must poll it. It completes at most
/// [`CLOSE_LINGER`](crate::config::CLOSE_LINGER) after the end of the connection. Drop cuts the
/// connection.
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
    let (session, driver) = start(socket, Side::Client, remote, Some(began.elapsed()));
    Ok((Connection::websocket(session), driver))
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
    let (session, driver) = start(socket, Side::Server, remote, None);
    (Connection::websocket(session), driver)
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
    let (session, driver) = start(socket, Side::Server, remote, None);
    Ok((Connection::websocket(session), driver))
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
