//! Turns an HTTP/1.1 connection into the WebSocket of a session (`spec/transports.md`).
//!
//! The handler admits the client to the edge and answers `101`. When hyper has sent that and has
//! given up the connection, `tcp` passes the byte stream to [`Upgrade::start`].

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use http::Version;
use parking_lot::Mutex;
use rove_quic::websocket;
use tokio::io::{AsyncRead, AsyncWrite};

use super::api::Peer;
use super::error::{ApiError, ErrorBody};
use crate::edge::{Admitted, Carried, Entrance};

/// Passes the admission and the client's address from the handler to the task of its connection.
/// Clones share them.
#[derive(Clone, Default)]
pub(super) struct Upgrade(Arc<Mutex<Option<(Admitted, IpAddr)>>>);

impl Upgrade {
    /// Starts the session on `stream`. Returns the stream instead if no session was admitted.
    pub(super) async fn start<S>(&self, mut stream: S, prepare: fn(&mut S)) -> Option<S>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Some((admitted, from)) = self.0.lock().take() else { return Some(stream) };
        prepare(&mut stream);
        let (connection, driver) = websocket::accept(stream, SocketAddr::new(from, 0)).await;
        admitted.start(Carried { connection, driver });
        None
    }
}

/// Opens a session of rove/1 in a WebSocket, for networks that block UDP.
///
/// The request is an HTTP/1.1 upgrade with the subprotocol `qmux-02.rove-1`. It needs no token and
/// may have any origin, because `Hello` authenticates the session. Over HTTP/3, a CONNECT request
/// for this path opens a WebTransport session. See `spec/transports.md`.
#[utoipa::path(get, path = "/v1/session", tag = "sessions",
    responses((status = 101, description = "The connection is a WebSocket"),
        (status = 400, body = ErrorBody, description = "The request is no upgrade with this subprotocol"),
        (status = 503, body = ErrorBody, description = "The node is full, starts or stops; use another node")))]
pub(super) async fn session(Peer(from): Peer, request: Request) -> Result<Response, ApiError> {
    let request = request.map(|_| ());
    let entrance = request.extensions().get::<Entrance>();
    let upgrade = request.extensions().get::<Upgrade>();
    let (Some(entrance), Some(upgrade), Version::HTTP_11) = (entrance, upgrade, request.version()) else {
        return Err(ApiError::invalid("a session needs a WebSocket over HTTP/1.1, or WebTransport"));
    };
    if !request.headers().contains_key(http::header::UPGRADE) {
        return Err(ApiError::invalid("a session needs a WebSocket; a proxy must pass on Upgrade and Connection"));
    }
    let response = websocket::response(&request).map_err(|error| ApiError::invalid(error.to_string()))?;
    let admitted = entrance.admit(from);
    let admitted = admitted.map_err(|code| ApiError::new(code, "this node takes no session now; use another node"))?;
    *upgrade.0.lock() = Some((admitted, from));
    Ok(response.map(|()| Body::empty()))
}
