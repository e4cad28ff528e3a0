//! A connection to a node, and the reasons for its end.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use crate::raw::Credentials;
use bytes::Bytes;
use quinn::{ClientConfig, Endpoint};
use rove_protocol::ids::RequestId;
use rove_protocol::message::{ControlDown, ConversationDown, Message as _, Open, Opened, Request};
use rove_protocol::registry::{ErrorCode, Method, StreamType};
use rove_protocol::transport::{Connection as _, FrameReader, ReadError, SendStream as _, TransportError};
use rove_protocol::wire::put_varint;
use rove_quic::{Connection, RecvStream, SendStream};
use tokio::time::timeout;

/// The time limit for a handshake and `Welcome`. After that, the client tries another node.
const CONNECT_WITHIN: Duration = Duration::from_secs(2);
/// Answers that something does not exist, or that access is denied. Everything that these tests
/// request exists and is allowed. So a node must never answer like this: one that lags must first
/// make sure that it is current (decision "Stale replicas never deny").
const DENIALS: [ErrorCode; 4] =
    [ErrorCode::NotFound, ErrorCode::Forbidden, ErrorCode::Unauthenticated, ErrorCode::Revoked];

/// Why a connection is lost: a description for reports, and the code of the node if there was one.
#[derive(Debug, Clone)]
pub struct Lost {
    why: String,
    code: Option<ErrorCode>,
}

impl Lost {
    /// The node has answered with an error code.
    pub fn with_code(what: &str, code: ErrorCode) -> Self {
        Self { why: format!("{what}: {code}"), code: Some(code) }
    }

    /// The stream or the connection has failed.
    pub fn from_read_error(error: impl Into<ReadError>) -> Self {
        let error = error.into();
        let code = match &error {
            ReadError::Transport(
                TransportError::Closed { code, .. } | TransportError::Reset(code) | TransportError::Stopped(code),
            ) => Some(*code),
            ReadError::Transport(_) | ReadError::Violation(_) => None,
        };
        Self { why: error.to_string(), code }
    }

    pub fn by(error: impl fmt::Display) -> Self {
        Self { why: error.to_string(), code: None }
    }

    /// Returns whether the node denied the existence of something, or the access to it.
    pub fn denies(&self) -> bool {
        self.code.is_some_and(|code| DENIALS.contains(&code))
    }
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.why)
    }
}

impl std::error::Error for Lost {}

impl From<&str> for Lost {
    fn from(why: &str) -> Self {
        Self::by(why)
    }
}

impl From<Lost> for String {
    fn from(lost: Lost) -> Self {
        lost.why
    }
}

pub struct Stream {
    pub send: SendStream,
    pub frames: FrameReader<RecvStream>,
}

impl Stream {
    /// Waits for the answer to `Open`.
    pub async fn opened(&mut self) -> Result<Opened, Lost> {
        loop {
            let frame = self.frames.next().await.map_err(Lost::from_read_error)?.ok_or("the stream ended")?;
            match ConversationDown::decode(frame).map_err(Lost::from_read_error)? {
                Some(ConversationDown::Opened(opened)) => return Ok(opened),
                Some(ConversationDown::Closed(closed)) => {
                    return Err(Lost::with_code("the conversation was closed", closed.code));
                }
                _ => {}
            }
        }
    }
}

pub struct Session {
    // Dropping the endpoint would end the connection.
    endpoint: Endpoint,
    pub connection: Connection,
    pub control: Stream,
}

impl Drop for Session {
    fn drop(&mut self) {
        // Closes the connection at once. Otherwise the node would wait for its timeout.
        self.endpoint.close(0_u32.into(), b"");
    }
}

impl Session {
    /// Connects to a node and authenticates.
    pub async fn welcomed(node: SocketAddr, tls: &ClientConfig, who: &Credentials) -> Result<Self, Lost> {
        timeout(CONNECT_WITHIN, Self::connect(node, tls, who)).await.map_err(|_| "no Welcome in time")?
    }

    async fn connect(node: SocketAddr, tls: &ClientConfig, who: &Credentials) -> Result<Self, Lost> {
        let endpoint = Endpoint::client((Ipv4Addr::UNSPECIFIED, 0).into()).map_err(Lost::by)?;
        let connecting = endpoint.connect_with(tls.clone(), node, "localhost").map_err(Lost::by)?;
        let connection: Connection = connecting.await.map_err(Lost::by)?.into();
        let mut control = open(&connection, StreamType::Control, &who.hello().to_frame()).await?;
        loop {
            let frame =
                control.frames.next().await.map_err(Lost::from_read_error)?.ok_or("the control stream ended")?;
            match ControlDown::decode(frame).map_err(Lost::from_read_error)? {
                Some(ControlDown::Welcome(_)) => return Ok(Self { endpoint, connection, control }),
                Some(ControlDown::Closed(closed)) => return Err(Lost::with_code("not authenticated", closed.code)),
                _ => {}
            }
        }
    }

    pub async fn open(&self, open_frame: &Open) -> Result<Stream, Lost> {
        open(&self.connection, StreamType::Conversation, &open_frame.to_frame()).await
    }

    /// Sends a request. Answers may arrive in another order.
    pub async fn ask(&mut self, number: u64, method: Method, body: Bytes) -> Result<(), Lost> {
        let request = Request { id: RequestId(number), method, body };
        self.control.send.write(request.to_frame().into()).await.map_err(Lost::from_read_error)
    }

    pub async fn answer(&mut self) -> Result<Bytes, Lost> {
        loop {
            let frame =
                self.control.frames.next().await.map_err(Lost::from_read_error)?.ok_or("the control stream ended")?;
            match ControlDown::decode(frame).map_err(Lost::from_read_error)? {
                Some(ControlDown::Response(response)) if response.code == ErrorCode::None => return Ok(response.body),
                Some(ControlDown::Response(response)) => {
                    return Err(Lost::with_code("the request was rejected", response.code));
                }
                Some(ControlDown::Closed(closed)) => return Err(Lost::with_code("closed", closed.code)),
                _ => {}
            }
        }
    }
}

async fn open(connection: &Connection, stream_type: StreamType, first: &[u8]) -> Result<Stream, Lost> {
    let mut start = Vec::with_capacity(first.len() + 1);
    put_varint(&mut start, u64::from(stream_type.0));
    start.extend_from_slice(first);
    let (mut send, recv) = connection.open().await.map_err(Lost::from_read_error)?;
    send.write(start.into()).await.map_err(Lost::from_read_error)?;
    Ok(Stream { send, frames: FrameReader::new(recv) })
}
