//! The traits that a transport implements, and a reader of frames on top of them.
//!
//! `rove-quic` implements them for QUIC, WebTransport and WebSocket. No async runtime is needed.

use std::future::Future;

use bytes::Bytes;

use crate::error::{DecodeError, Violation};
use crate::frame::{FrameDecoder, RawFrame};
use crate::limits;
use crate::registry::ErrorCode;

/// The reason why a stream or a connection ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The other end reset the stream on which it was sending.
    #[error("the other end reset the stream: {0}")]
    Reset(ErrorCode),
    /// The other end stopped the stream on which this end was sending.
    #[error("the other end stopped reading the stream: {0}")]
    Stopped(ErrorCode),
    #[error("the other end closed the connection: {code} {reason}")]
    Closed { code: ErrorCode, reason: String },
    /// The connection timed out or was reset, or this end closed it.
    #[error("the connection is lost: {0}")]
    Lost(String),
    /// The server rejected the 0-RTT data. The client must send it again.
    #[error("the server rejected the 0-RTT data")]
    EarlyDataRejected,
}

pub trait SendStream: Send + 'static {
    /// Sends all bytes. Waits while the other end's flow control blocks.
    fn write(&mut self, bytes: Bytes) -> impl Future<Output = Result<(), TransportError>> + Send;
    /// Ends the stream after the written bytes.
    fn finish(&mut self);
    /// Ends the stream at once, and drops bytes that are not delivered yet.
    fn reset(&mut self, code: ErrorCode);
    /// Sets the priority of the stream. Higher values are sent first.
    fn set_priority(&mut self, priority: i32);
    /// Completes when the other end stops the stream or the connection ends.
    fn stopped(&mut self) -> impl Future<Output = TransportError> + Send;
}

pub trait RecvStream: Send + 'static {
    /// Returns received bytes, or `None` at the end of the stream. Cancel-safe.
    fn read(&mut self) -> impl Future<Output = Result<Option<Bytes>, TransportError>> + Send;
    fn stop(&mut self, code: ErrorCode);
}

/// A connection. A clone refers to the same connection.
pub trait Connection: Clone + Send + Sync + 'static {
    type Send: SendStream;
    type Recv: RecvStream;

    /// Opens a stream. Waits while the other end's limit of streams is reached.
    fn open(&self) -> impl Future<Output = Result<(Self::Send, Self::Recv), TransportError>> + Send;
    /// Returns the next stream that the other end opened.
    fn accept(&self) -> impl Future<Output = Result<(Self::Send, Self::Recv), TransportError>> + Send;
    /// Sends a datagram. Drops it if it is too large, the buffer is full, or the connection has
    /// ended.
    fn send_datagram(&self, datagram: Bytes);
    fn read_datagram(&self) -> impl Future<Output = Result<Bytes, TransportError>> + Send;
    /// Returns the largest datagram that the path allows now.
    fn max_datagram(&self) -> usize;
    fn close(&self, code: ErrorCode, reason: &str);
    /// Completes when the connection has ended.
    fn closed(&self) -> impl Future<Output = TransportError> + Send;
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Transport(#[from] TransportError),
    #[error(transparent)]
    Violation(#[from] Violation),
}

impl From<DecodeError> for ReadError {
    fn from(error: DecodeError) -> Self {
        Self::Violation(error.into())
    }
}

#[derive(Debug)]
pub struct FrameReader<R> {
    stream: R,
    decoder: FrameDecoder,
}

impl<R: RecvStream> FrameReader<R> {
    /// Creates a reader that accepts frames of up to [`limits::FRAME`].
    pub fn new(stream: R) -> Self {
        Self { stream, decoder: FrameDecoder::new(limits::FRAME) }
    }

    /// Changes the largest accepted frame, from the next frame on.
    pub fn set_limit(&mut self, limit: usize) {
        self.decoder.set_limit(limit);
    }

    /// Reads the stream's type, which comes before the first frame. `None` if the stream ends
    /// first.
    pub async fn stream_type(&mut self) -> Result<Option<u64>, ReadError> {
        loop {
            if let Some(value) = self.decoder.next_varint()? {
                return Ok(Some(value));
            }
            match self.stream.read().await? {
                Some(bytes) => self.decoder.feed(&bytes),
                None => return Ok(None),
            }
        }
    }

    /// Reads the next frame. `None` at the end of the stream. Cancel-safe.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if the stream ends inside a frame.
    pub async fn next(&mut self) -> Result<Option<RawFrame>, ReadError> {
        loop {
            if let Some(frame) = self.decoder.next_frame()? {
                return Ok(Some(frame));
            }
            match self.stream.read().await? {
                Some(bytes) => self.decoder.feed(&bytes),
                None if self.decoder.is_mid_frame() => return Err(DecodeError::Truncated.into()),
                None => return Ok(None),
            }
        }
    }

    /// Returns a frame that has already arrived completely. Never waits.
    pub fn buffered(&mut self) -> Result<Option<RawFrame>, ReadError> {
        Ok(self.decoder.next_frame()?)
    }

    /// See [`FrameDecoder::is_mid_frame`].
    pub fn is_mid_frame(&self) -> bool {
        self.decoder.is_mid_frame()
    }

    pub fn stop(&mut self, code: ErrorCode) {
        self.stream.stop(code);
    }
}
