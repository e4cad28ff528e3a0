//! Limits how much h3 buffers for a stream.
//!
//! h3 0.0.8 buffers a whole HEADERS frame before it checks its size, whatever length the frame
//! declares. Everything that h3 reads passes through this module, which ends a stream that sends
//! more than any valid request. DATA frames do not count, because an upload has gigabytes. h3 gets
//! them one at a time, so they wait in the window of QUIC and not in the buffer of h3.
//!
//! h3 also keeps each unidirectional stream of WebTransport, even after its end. So this module
//! closes a connection that opens more unidirectional streams than a client needs.

use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h3::error::Code;
use h3::quic::{self, ConnectionErrorIncoming, StreamErrorIncoming, StreamId, WriteBuf};

use super::frames::Frames;
use crate::http::FIELDS_READ;

/// Limit for a request without its DATA frames, in bytes: twice its fields, because of fields that
/// compress badly.
const REQUEST: usize = 2 * FIELDS_READ as usize;
/// Limit for one unidirectional stream of the client (settings, QPACK, priorities) during a whole
/// connection, in bytes.
const UNIDIRECTIONAL: usize = 256 * 1024;
/// Limit of the client's unidirectional streams during a whole connection. It needs three, and may
/// send some of grease.
const UNIDIRECTIONAL_STREAMS: usize = 16;

pub(super) struct Bounded {
    inner: h3_quinn::Connection,
    unidirectional: usize,
}

impl Bounded {
    pub(super) fn new(connection: h3_quinn::Connection) -> Self {
        Self { inner: connection, unidirectional: 0 }
    }
}

pub(super) struct BidiStream {
    inner: h3_quinn::BidiStream<Bytes>,
    budget: Budget,
}

pub(super) struct RecvStream {
    inner: h3_quinn::RecvStream,
    budget: Budget,
}

/// The bytes that a stream may still send.
struct Budget {
    left: usize,
    /// `None` on a unidirectional stream, where all bytes count.
    frames: Option<Frames>,
    /// Bytes from QUIC that h3 has not got yet.
    rest: Bytes,
    /// Whether a read from QUIC is pending.
    waits: bool,
}

impl Budget {
    fn request() -> Self {
        Self { left: REQUEST, frames: Some(Frames::default()), rest: Bytes::new(), waits: false }
    }

    fn unidirectional() -> Self {
        Self { left: UNIDIRECTIONAL, frames: None, rest: Bytes::new(), waits: false }
    }

    fn poll_data<R: quic::RecvStream<Buf = Bytes>>(
        &mut self,
        inner: &mut R,
        context: &mut Context<'_>,
    ) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        while self.rest.is_empty() {
            let polled = inner.poll_data(context);
            self.waits = polled.is_pending();
            let Some(bytes) = ready!(polled)? else { return Poll::Ready(Ok(None)) };
            self.rest = bytes;
        }
        let (length, is_data) = self.frames.as_mut().map_or((self.rest.len(), false), |frames| frames.next(&self.rest));
        let Some(left) = self.left.checked_sub(if is_data { 0 } else { length }) else {
            let error_code = Code::H3_EXCESSIVE_LOAD.value();
            inner.stop_sending(error_code);
            return Poll::Ready(Err(StreamErrorIncoming::StreamTerminated { error_code }));
        };
        self.left = left;
        Poll::Ready(Ok(Some(self.rest.split_to(length))))
    }

    /// h3-quinn 0.0.10 panics if a stream is stopped during a read. The drop of such a stream stops
    /// it with the code 0, which clients treat as `H3_NO_ERROR`.
    fn stop_sending(&self, inner: &mut impl quic::RecvStream, error_code: u64) {
        if !self.waits {
            inner.stop_sending(error_code);
        }
    }
}

impl quic::RecvStream for RecvStream {
    type Buf = Bytes;

    fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        self.budget.poll_data(&mut self.inner, context)
    }
    fn stop_sending(&mut self, error_code: u64) {
        self.budget.stop_sending(&mut self.inner, error_code);
    }
    fn recv_id(&self) -> StreamId {
        self.inner.recv_id()
    }
}

impl quic::RecvStream for BidiStream {
    type Buf = Bytes;

    fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        self.budget.poll_data(&mut self.inner, context)
    }
    fn stop_sending(&mut self, error_code: u64) {
        self.budget.stop_sending(&mut self.inner, error_code);
    }
    fn recv_id(&self) -> StreamId {
        self.inner.recv_id()
    }
}

impl quic::SendStream<Bytes> for BidiStream {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StreamErrorIncoming>> {
        self.inner.poll_ready(context)
    }
    fn send_data<T: Into<WriteBuf<Bytes>>>(&mut self, data: T) -> Result<(), StreamErrorIncoming> {
        self.inner.send_data(data)
    }
    fn poll_finish(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StreamErrorIncoming>> {
        self.inner.poll_finish(context)
    }
    fn reset(&mut self, reset_code: u64) {
        self.inner.reset(reset_code);
    }
    fn send_id(&self) -> StreamId {
        self.inner.send_id()
    }
}

impl quic::BidiStream<Bytes> for BidiStream {
    type SendStream = h3_quinn::SendStream<Bytes>;
    type RecvStream = RecvStream;

    fn split(self) -> (Self::SendStream, Self::RecvStream) {
        let (send, inner) = self.inner.split();
        (send, RecvStream { inner, budget: self.budget })
    }
}

fn bounded(inner: h3_quinn::BidiStream<Bytes>) -> BidiStream {
    BidiStream { inner, budget: Budget::request() }
}

pub(super) struct OpenStreams(h3_quinn::OpenStreams);

impl quic::OpenStreams<Bytes> for OpenStreams {
    type BidiStream = BidiStream;
    type SendStream = h3_quinn::SendStream<Bytes>;

    fn poll_open_bidi(&mut self, context: &mut Context<'_>) -> Poll<Result<BidiStream, StreamErrorIncoming>> {
        quic::OpenStreams::<Bytes>::poll_open_bidi(&mut self.0, context).map_ok(bounded)
    }
    fn poll_open_send(&mut self, context: &mut Context<'_>) -> Poll<Result<Self::SendStream, StreamErrorIncoming>> {
        quic::OpenStreams::<Bytes>::poll_open_send(&mut self.0, context)
    }
    fn close(&mut self, code: Code, reason: &[u8]) {
        quic::OpenStreams::<Bytes>::close(&mut self.0, code, reason);
    }
}

impl quic::OpenStreams<Bytes> for Bounded {
    type BidiStream = BidiStream;
    type SendStream = h3_quinn::SendStream<Bytes>;

    fn poll_open_bidi(&mut self, context: &mut Context<'_>) -> Poll<Result<BidiStream, StreamErrorIncoming>> {
        quic::OpenStreams::<Bytes>::poll_open_bidi(&mut self.inner, context).map_ok(bounded)
    }
    fn poll_open_send(&mut self, context: &mut Context<'_>) -> Poll<Result<Self::SendStream, StreamErrorIncoming>> {
        quic::OpenStreams::<Bytes>::poll_open_send(&mut self.inner, context)
    }
    fn close(&mut self, code: Code, reason: &[u8]) {
        quic::OpenStreams::<Bytes>::close(&mut self.inner, code, reason);
    }
}

impl quic::Connection<Bytes> for Bounded {
    type RecvStream = RecvStream;
    type OpenStreams = OpenStreams;

    fn poll_accept_recv(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<Self::RecvStream, ConnectionErrorIncoming>> {
        let inner = ready!(quic::Connection::<Bytes>::poll_accept_recv(&mut self.inner, context))?;
        self.unidirectional += 1;
        if self.unidirectional > UNIDIRECTIONAL_STREAMS {
            quic::OpenStreams::close(self, Code::H3_EXCESSIVE_LOAD, b"too many unidirectional streams");
        }
        Poll::Ready(Ok(RecvStream { inner, budget: Budget::unidirectional() }))
    }
    fn poll_accept_bidi(&mut self, context: &mut Context<'_>) -> Poll<Result<BidiStream, ConnectionErrorIncoming>> {
        quic::Connection::<Bytes>::poll_accept_bidi(&mut self.inner, context).map_ok(bounded)
    }
    fn opener(&self) -> OpenStreams {
        OpenStreams(quic::Connection::<Bytes>::opener(&self.inner))
    }
}
