//! The transport's connection, over any of the three carriers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quinn::VarInt;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::{self, TransportError};

use crate::carriers::{websocket, webtransport};
use crate::errors::{Codes as _, Plain};
use crate::stream::{RecvStream, SendStream};

/// The protocol below `rove/1`. See `spec/transports.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Carrier {
    Quic,
    WebTransport,
    WebSocket,
}

impl Carrier {
    pub const ALL: [Self; 3] = [Self::Quic, Self::WebTransport, Self::WebSocket];

    /// Returns the name for logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Quic => "quic",
            Self::WebTransport => "webtransport",
            Self::WebSocket => "websocket",
        }
    }
}

#[derive(Debug, Clone)]
pub struct Connection(Inner);

#[derive(Debug, Clone)]
enum Inner {
    Quic(quinn::Connection),
    WebTransport(Arc<webtransport::Session>),
    WebSocket(Arc<websocket::Session>),
}

impl Connection {
    pub(crate) fn webtransport(session: Arc<webtransport::Session>) -> Self {
        Self(Inner::WebTransport(session))
    }

    pub(crate) fn websocket(session: Arc<websocket::Session>) -> Self {
        Self(Inner::WebSocket(session))
    }

    pub fn carrier(&self) -> Carrier {
        match &self.0 {
            Inner::Quic(_) => Carrier::Quic,
            Inner::WebTransport(_) => Carrier::WebTransport,
            Inner::WebSocket(_) => Carrier::WebSocket,
        }
    }

    /// Returns the round-trip time. A WebSocket measures it only once, at its start.
    pub fn rtt(&self) -> Duration {
        match &self.0 {
            Inner::Quic(quic) => quic.rtt(),
            Inner::WebTransport(session) => session.quic.rtt(),
            Inner::WebSocket(session) => session.rtt(),
        }
    }

    pub fn remote_address(&self) -> SocketAddr {
        match &self.0 {
            Inner::Quic(quic) => quic.remote_address(),
            Inner::WebTransport(session) => session.quic.remote_address(),
            Inner::WebSocket(session) => session.remote,
        }
    }

    pub fn is_closed(&self) -> bool {
        match &self.0 {
            Inner::Quic(quic) => quic.close_reason().is_some(),
            Inner::WebTransport(session) => session.has_ended(),
            Inner::WebSocket(session) => session.has_ended(),
        }
    }

    /// Sets how many unread bytes the peer may send on all streams together.
    pub fn set_receive_window(&self, bytes: u32) {
        match &self.0 {
            Inner::Quic(quic) => quic.set_receive_window(bytes.into()),
            Inner::WebTransport(session) => session.quic.set_receive_window(bytes.into()),
            Inner::WebSocket(session) => session.set_receive_window(bytes),
        }
    }

    /// Returns quinn's connection, for its statistics. A WebSocket has none.
    pub fn quinn(&self) -> Option<&quinn::Connection> {
        match &self.0 {
            Inner::Quic(quic) => Some(quic),
            Inner::WebTransport(session) => Some(&session.quic),
            Inner::WebSocket(_) => None,
        }
    }
}

impl From<quinn::Connection> for Connection {
    fn from(connection: quinn::Connection) -> Self {
        Self(Inner::Quic(connection))
    }
}

fn both(streams: (impl Into<SendStream>, impl Into<RecvStream>)) -> (SendStream, RecvStream) {
    (streams.0.into(), streams.1.into())
}

// The futures of WebTransport are the largest. They are boxed, because each idle session of every
// carrier holds some of these futures.
impl transport::Connection for Connection {
    type Send = SendStream;
    type Recv = RecvStream;

    async fn open(&self) -> Result<(SendStream, RecvStream), TransportError> {
        match &self.0 {
            Inner::Quic(quic) => quic.open_bi().await.map(both).map_err(|error| Plain.lost(error)),
            Inner::WebTransport(session) => Box::pin(session.open()).await.map(both),
            Inner::WebSocket(session) => session.open().await.map(both),
        }
    }

    async fn accept(&self) -> Result<(SendStream, RecvStream), TransportError> {
        match &self.0 {
            Inner::Quic(quic) => quic.accept_bi().await.map(both).map_err(|error| Plain.lost(error)),
            Inner::WebTransport(session) => Box::pin(session.accept()).await.map(both),
            Inner::WebSocket(session) => session.accept().await.map(both),
        }
    }

    fn send_datagram(&self, datagram: Bytes) {
        match &self.0 {
            // A datagram may be lost at any time, so an error here needs no handling.
            Inner::Quic(quic) => _ = quic.send_datagram(datagram),
            Inner::WebTransport(session) => session.send_datagram(&datagram),
            Inner::WebSocket(session) => session.send_datagram(datagram),
        }
    }

    async fn read_datagram(&self) -> Result<Bytes, TransportError> {
        match &self.0 {
            Inner::Quic(quic) => quic.read_datagram().await.map_err(|error| Plain.lost(error)),
            Inner::WebTransport(session) => Box::pin(session.read_datagram()).await,
            Inner::WebSocket(session) => session.read_datagram().await,
        }
    }

    fn max_datagram(&self) -> usize {
        match &self.0 {
            Inner::Quic(quic) => quic.max_datagram_size().unwrap_or(0),
            Inner::WebTransport(session) => session.max_datagram(),
            Inner::WebSocket(session) => session.max_datagram(),
        }
    }

    fn close(&self, code: ErrorCode, reason: &str) {
        match &self.0 {
            Inner::Quic(quic) => quic.close(VarInt::from_u32(code.0), reason.as_bytes()),
            Inner::WebTransport(session) => session.close(code, reason),
            Inner::WebSocket(session) => session.close(code, reason),
        }
    }

    async fn closed(&self) -> TransportError {
        match &self.0 {
            Inner::Quic(quic) => Plain.lost(quic.closed().await),
            Inner::WebTransport(session) => Box::pin(session.closed()).await,
            Inner::WebSocket(session) => session.closed().await,
        }
    }
}
