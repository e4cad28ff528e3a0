//! Limits how much h3 buffers for a stream.
//!
//! h3 0.0.8 buffers a whole HEADERS frame before it checks its size, whatever length the frame
//! declares. Everything that h3 reads passes through this module, which ends a stream that sends
//! more than any valid request.
//!
//! h3 also keeps each unidirectional stream of WebTransport, even after its end. So this module
//! closes a connection that opens more unidirectional streams than a client needs.

use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use h3::error::Code;
use h3::quic::{self, ConnectionErrorIncoming, StreamErrorIncoming, StreamId, WriteBuf};

use crate::http::{BODY, FIELDS_READ};

/// Limit for a request, in bytes: twice its fields and its body, because of frame headers and
/// fields that compress badly.
const REQUEST: usize = 2 * (FIELDS_READ as usize + BODY);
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
    left: usize,
}

pub(super) struct RecvStream {
    inner: h3_quinn::RecvStream,
    left: usize,
}

fn bounded<R: quic::RecvStream<Buf = Bytes>>(
    inner: &mut R,
    left: &mut usize,
    context: &mut Context<'_>,
) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
    let polled = inner.poll_data(context);
    if let Poll::Ready(Ok(Some(data))) = &polled {
        let Some(rest) = left.checked_sub(data.remaining()) else {
            let error_code = Code::H3_EXCESSIVE_LOAD.value();
            inner.stop_sending(error_code);
            return Poll::Ready(Err(StreamErrorIncoming::StreamTerminated { error_code }));
        };
        *left = rest;
    }
    polled
}

impl quic::RecvStream for RecvStream {
    type Buf = Bytes;

    fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        bounded(&mut self.inner, &mut self.left, context)
    }
    fn stop_sending(&mut self, error_code: u64) {
        self.inner.stop_sending(error_code);
    }
    fn recv_id(&self) -> StreamId {
        self.inner.recv_id()
    }
}

impl quic::RecvStream for BidiStream {
    type Buf = Bytes;

    fn poll_data(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, StreamErrorIncoming>> {
        bounded(&mut self.inner, &mut self.left, context)
    }
    fn stop_sending(&mut self, error_code: u64) {
        quic::RecvStream::stop_sending(&mut self.inner, error_code);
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
        (send, RecvStream { inner, left: self.left })
    }
}

/// Wraps a stream that the server opened. It is not read, so the limit has no effect.
fn own(inner: h3_quinn::BidiStream<Bytes>) -> BidiStream {
    BidiStream { inner, left: REQUEST }
}

pub(super) struct OpenStreams(h3_quinn::OpenStreams);

impl quic::OpenStreams<Bytes> for OpenStreams {
    type BidiStream = BidiStream;
    type SendStream = h3_quinn::SendStream<Bytes>;

    fn poll_open_bidi(&mut self, context: &mut Context<'_>) -> Poll<Result<BidiStream, StreamErrorIncoming>> {
        quic::OpenStreams::<Bytes>::poll_open_bidi(&mut self.0, context).map_ok(own)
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
        quic::OpenStreams::<Bytes>::poll_open_bidi(&mut self.inner, context).map_ok(own)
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
        Poll::Ready(Ok(RecvStream { inner, left: UNIDIRECTIONAL }))
    }
    fn poll_accept_bidi(&mut self, context: &mut Context<'_>) -> Poll<Result<BidiStream, ConnectionErrorIncoming>> {
        quic::Connection::<Bytes>::poll_accept_bidi(&mut self.inner, context)
            .map_ok(|inner| BidiStream { inner, left: REQUEST })
    }
    fn opener(&self) -> OpenStreams {
        OpenStreams(quic::Connection::<Bytes>::opener(&self.inner))
    }
}
