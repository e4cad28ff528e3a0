//! Reads and writes the frames of a QUIC stream, and defines the errors of a link.

use bytes::Bytes;
use futures::FutureExt as _;
use quinn::{Connection, ConnectionError, ReadError, RecvStream, SendStream, VarInt, WriteError};
use rove_protocol::error::DecodeError;
use rove_protocol::frame::FrameDecoder;
use rove_protocol::wire::put_varint;

use super::frame::{Body, FrameError};
use super::registry::{CloseCode, FrameType, StreamType};

/// The limit of one read from QUIC.
const READ_CHUNK: usize = 64 * 1_024;

/// Ends a link, or only one of its streams.
#[derive(Debug, thiserror::Error)]
pub(super) enum LinkError {
    #[error(transparent)]
    Lost(#[from] ConnectionError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A frame is longer than its stream allows. No memory was allocated for it.
    #[error("a frame has {length} bytes, but only {limit} are allowed")]
    TooLarge { length: u64, limit: usize },
    #[error("malformed length or type of a frame: {0}")]
    Framing(DecodeError),
    #[error("a stream of type {0} is not allowed here")]
    StreamType(StreamType),
    /// A stream ended too early.
    #[error("the {0} stream ended")]
    Ended(StreamType),
    /// The other end reset or stopped the stream.
    #[error("the other end cancelled a stream ({0})")]
    Cancelled(VarInt),
    #[error("timed out waiting for {0}")]
    Timeout(&'static str),
    /// The node at this address has not answered a dial.
    #[error("no answer from {0}: check that it runs, its address, and that the firewall allows UDP")]
    NoAnswer(String),
    #[error("{0}")]
    Unreachable(String),
    /// A task panicked; this is a bug.
    #[error("a task of the link failed: {0}")]
    Task(String),
}

impl LinkError {
    /// Returns the code with which the other end closed the connection.
    pub(super) fn closed_with(&self) -> Option<CloseCode> {
        match self {
            Self::Lost(ConnectionError::ApplicationClosed(close)) => {
                u32::try_from(close.error_code.into_inner()).ok().map(CloseCode)
            }
            _ => None,
        }
    }

    pub(super) fn close_code(&self) -> CloseCode {
        match self {
            Self::Lost(_) | Self::Ended(_) | Self::Cancelled(_) | Self::Unreachable(_) | Self::Task(_) => {
                CloseCode::BROKEN
            }
            Self::Frame(FrameError::Unexpected(_)) | Self::StreamType(_) => CloseCode::UNEXPECTED,
            Self::Frame(FrameError::Limit(..)) | Self::TooLarge { .. } => CloseCode::TOO_LARGE,
            Self::Frame(_) | Self::Framing(_) => CloseCode::MALFORMED,
            Self::Timeout(_) | Self::NoAnswer(_) => CloseCode::TIMEOUT,
        }
    }

    /// Returns whether the other end violated the protocol. It is then refused for
    /// [`super::registry::REST`].
    pub(super) fn is_violation(&self) -> bool {
        match self {
            Self::Frame(_) | Self::TooLarge { .. } | Self::Framing(_) | Self::StreamType(_) => true,
            // A violation of QUIC itself, for example too many streams. TLS alerts (0x100 to 0x1ff)
            // do not count.
            Self::Lost(ConnectionError::TransportError(error)) => !(0x100..0x200).contains(&u64::from(error.code)),
            _ => false,
        }
    }
}

impl From<WriteError> for LinkError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Stopped(code) => Self::Cancelled(code),
            WriteError::ConnectionLost(error) => Self::Lost(error),
            WriteError::ClosedStream | WriteError::ZeroRttRejected => Self::Lost(ConnectionError::LocallyClosed),
        }
    }
}

impl From<ReadError> for LinkError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Reset(code) => Self::Cancelled(code),
            ReadError::ConnectionLost(error) => Self::Lost(error),
            ReadError::ClosedStream | ReadError::IllegalOrderedRead | ReadError::ZeroRttRejected => {
                Self::Lost(ConnectionError::LocallyClosed)
            }
        }
    }
}

pub(super) fn close(connection: &Connection, code: CloseCode, reason: &str) {
    connection.close(VarInt::from_u32(code.0), reason.as_bytes());
}

#[derive(Debug)]
pub(super) struct FrameReader {
    stream: RecvStream,
    decoder: FrameDecoder,
}

impl FrameReader {
    pub(super) fn new(stream: RecvStream, limit: usize) -> Self {
        Self { stream, decoder: FrameDecoder::new(limit) }
    }

    pub(super) fn set_limit(&mut self, limit: usize) {
        self.decoder.set_limit(limit);
    }

    /// Returns the type of the stream, or `None` if the stream ends before it.
    pub(super) async fn stream_type(&mut self) -> Result<Option<StreamType>, LinkError> {
        loop {
            if let Some(number) = self.decoder.next_varint().map_err(LinkError::Framing)? {
                return Ok(Some(StreamType(number)));
            }
            if !self.more().await? {
                return Ok(None);
            }
        }
    }

    /// Returns the next frame, or `None` at the end of the stream. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Option<(FrameType, Bytes)>, LinkError> {
        loop {
            match self.decoder.next_frame() {
                Ok(Some(frame)) => return Ok(Some((FrameType(frame.frame_type.0), frame.body))),
                Ok(None) => {}
                Err(DecodeError::FrameTooLarge { length, limit }) => {
                    return Err(LinkError::TooLarge { length, limit });
                }
                Err(error) => return Err(LinkError::Framing(error)),
            }
            if !self.more().await? {
                let whole = !self.decoder.is_mid_frame();
                return if whole { Ok(None) } else { Err(LinkError::Framing(DecodeError::Truncated)) };
            }
        }
    }

    /// Returns the next frame, which must have the type of `B`. Skips unknown even types.
    pub(super) async fn expect<B: Body>(&mut self) -> Result<Option<B>, LinkError> {
        while let Some((frame_type, body)) = self.next().await? {
            if frame_type == B::TYPE {
                return Ok(Some(B::from_body(body)?));
            }
            skip(frame_type)?;
        }
        Ok(None)
    }

    /// Reads the end of the stream, if it has arrived. QUIC would send `STOP_SENDING` otherwise.
    pub(super) fn finish(mut self) {
        _ = self.more().now_or_never();
    }

    pub(super) fn stop(&mut self, code: CloseCode) {
        // Fails only if the stream has already ended.
        let _ = self.stream.stop(VarInt::from_u32(code.0));
    }

    async fn more(&mut self) -> Result<bool, LinkError> {
        let Some(chunk) = self.stream.read_chunk(READ_CHUNK, true).await? else { return Ok(false) };
        self.decoder.feed(&chunk.bytes);
        Ok(true)
    }
}

/// Returns an error, unless the type is unknown and even.
pub(super) fn skip(frame_type: FrameType) -> Result<(), FrameError> {
    let known = FrameType::ALL.iter().any(|(known, _)| *known == frame_type);
    if known || frame_type.0 % 2 == 1 { Err(FrameError::Unexpected(frame_type)) } else { Ok(()) }
}

/// Starts a new stream: sets its priority and writes its type.
pub(super) async fn begin(stream: &mut SendStream, stream_type: StreamType, priority: i32) -> Result<(), LinkError> {
    // Fails only on a closed stream, which the write below reports.
    let _ = stream.set_priority(priority);
    let mut bytes = Vec::new();
    put_varint(&mut bytes, stream_type.0);
    stream.write_chunk(bytes.into()).await?;
    Ok(())
}
