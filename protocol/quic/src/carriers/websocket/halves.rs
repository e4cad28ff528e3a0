//! The state of the two directions of a stream in QMux.

use std::task::{Context, Poll, Waker};

use bytes::{Buf as _, Bytes, BytesMut};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;

use super::frame::{Fault, Frame};
use crate::config::{WEBSOCKET_STREAM_BUFFER, WEBSOCKET_WINDOW_STEP};
use crate::errors::{from_wire, stream_has_ended};

/// The receive window of a stream or of a connection. The positions count bytes from the start.
#[derive(Debug)]
pub(super) struct Window {
    pub(super) size: u64,
    /// The limit that was sent to the peer. It grows only while the peer reads.
    granted: u64,
    received: u64,
    consumed: u64,
}

impl Window {
    pub(super) fn new(size: u64) -> Self {
        Self { size, granted: size, received: 0, consumed: 0 }
    }

    pub(super) fn receive(&mut self, bytes: usize) -> Result<(), Fault> {
        self.received += bytes as u64;
        if self.received > self.granted { Err(Fault::FLOW_CONTROL) } else { Ok(()) }
    }

    /// Frees the room of bytes that were read or discarded.
    pub(super) fn consume(&mut self, bytes: usize) {
        self.consumed += bytes as u64;
    }

    /// Returns a new limit to send, if it has grown enough.
    pub(super) fn grant(&mut self) -> Option<u64> {
        let limit = self.consumed + self.size;
        (limit >= self.granted + WEBSOCKET_WINDOW_STEP).then(|| {
            self.granted = limit;
            limit
        })
    }
}

/// A task that waits.
#[derive(Debug, Default)]
pub(super) struct Waiting(Option<Waker>);

impl Waiting {
    pub(super) fn wait<T>(&mut self, context: &Context<'_>) -> Poll<T> {
        self.0 = Some(context.waker().clone());
        Poll::Pending
    }

    pub(super) fn wake(&mut self) {
        if let Some(waker) = self.0.take() {
            waker.wake();
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Receiving {
    Open,
    /// This end no longer reads, and has to tell the peer.
    Stopping(ErrorCode),
    Reset(ErrorCode),
    /// The peer has finished the stream, or was told to stop.
    Done,
}

#[derive(Debug)]
pub(super) struct Incoming {
    state: Receiving,
    /// A copy of the data. A slice of a record would keep the whole record in memory.
    unread: Vec<u8>,
    window: Window,
    pub(super) reader: Waiting,
}

impl Incoming {
    pub(super) fn new(window: u64) -> Self {
        Self { state: Receiving::Open, unread: Vec::new(), window: Window::new(window), reader: Waiting::default() }
    }

    pub(super) fn is_done(&self) -> bool {
        matches!(self.state, Receiving::Reset(_) | Receiving::Done)
    }

    /// Stores the data of a frame, or discards it if the stream is not read any more. `all` is the
    /// window of the connection.
    pub(super) fn receive(&mut self, offset: u64, data: &[u8], fin: bool, all: &mut Window) -> Result<(), Fault> {
        if self.state != Receiving::Open {
            all.consume(data.len());
            return Ok(());
        }
        if offset != self.window.received {
            return Err(Fault::OFFSET);
        }
        self.window.receive(data.len())?;
        self.unread.extend_from_slice(data);
        if fin {
            self.state = Receiving::Done;
        }
        self.reader.wake();
        Ok(())
    }

    pub(super) fn reset_by_peer(&mut self, code: u64, all: &mut Window) {
        self.discard(Receiving::Reset(from_wire(code)), all);
    }

    pub(super) fn stop(&mut self, code: ErrorCode, all: &mut Window) {
        self.discard(Receiving::Stopping(code), all);
    }

    fn discard(&mut self, next: Receiving, all: &mut Window) {
        if self.state == Receiving::Open {
            self.state = next;
        } else if matches!(next, Receiving::Reset(_)) {
            // The stream has arrived completely, so the reader gets all of it.
            return;
        }
        all.consume(std::mem::take(&mut self.unread).len());
        self.reader.wake();
    }

    /// Returns all received bytes, or the end of the stream. `None` if the reader must wait.
    pub(super) fn read(&mut self, all: &mut Window) -> Option<Result<Option<Bytes>, TransportError>> {
        if !self.unread.is_empty() {
            self.window.consume(self.unread.len());
            all.consume(self.unread.len());
            return Some(Ok(Some(std::mem::take(&mut self.unread).into())));
        }
        match self.state {
            Receiving::Open => None,
            Receiving::Reset(code) => Some(Err(TransportError::Reset(code))),
            Receiving::Stopping(_) | Receiving::Done => Some(Ok(None)),
        }
    }

    /// Appends the control frame that is due, if there is one.
    pub(super) fn put_control(&mut self, id: u64, record: &mut Vec<u8>) {
        if let Receiving::Stopping(code) = self.state {
            Frame::Stop { id, code: code.0.into() }.put(record);
            self.state = Receiving::Done;
        } else if self.state == Receiving::Open
            && let Some(max) = self.window.grant()
        {
            Frame::MaxStreamData { id, max }.put(record);
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sending {
    Open,
    /// The stream ends after the unsent bytes.
    Finishing,
    Resetting(ErrorCode),
    Done,
}

#[derive(Debug)]
pub(super) struct Outgoing {
    state: Sending,
    unsent: BytesMut,
    sent: u64,
    /// The limit that the peer has granted.
    pub(super) limit: u64,
    /// The code with which the peer has stopped the stream.
    stopped: Option<ErrorCode>,
    pub(super) priority: i32,
    pub(super) writer: Waiting,
}

impl Outgoing {
    pub(super) fn new(limit: u64) -> Self {
        let unsent = BytesMut::new();
        let writer = Waiting::default();
        Self { state: Sending::Open, unsent, sent: 0, limit, stopped: None, priority: 0, writer }
    }

    pub(super) fn is_done(&self) -> bool {
        self.state == Sending::Done
    }

    /// See [`crate::SendStream::write_chunks`]. `None` if the writer must wait.
    pub(super) fn write(&mut self, chunks: &mut [Bytes]) -> Option<Result<usize, TransportError>> {
        if self.state != Sending::Open {
            return Some(Err(self.stopped.map_or_else(stream_has_ended, TransportError::Stopped)));
        }
        if self.unsent.len() == WEBSOCKET_STREAM_BUFFER {
            return None;
        }
        for (index, chunk) in chunks.iter_mut().enumerate() {
            let fits = chunk.len().min(WEBSOCKET_STREAM_BUFFER - self.unsent.len());
            self.unsent.extend_from_slice(&chunk[..fits]);
            chunk.advance(fits);
            if !chunk.is_empty() {
                return Some(Ok(index));
            }
        }
        Some(Ok(chunks.len()))
    }

    pub(super) fn finish(&mut self) {
        if self.state == Sending::Open {
            self.state = Sending::Finishing;
        }
    }

    pub(super) fn reset(&mut self, code: ErrorCode) {
        if matches!(self.state, Sending::Open | Sending::Finishing) {
            self.state = Sending::Resetting(code);
            self.unsent = BytesMut::new();
        }
    }

    pub(super) fn stop_by_peer(&mut self, code: u64) {
        self.stopped.get_or_insert(from_wire(code));
        self.reset(from_wire(code));
        self.writer.wake();
    }

    /// Returns the code of the peer's stop, or [`ErrorCode::None`] once the end is sent.
    pub(super) fn stopped(&self) -> Option<ErrorCode> {
        self.stopped.or(self.is_done().then_some(ErrorCode::None))
    }

    /// Appends the control frame that is due, if there is one.
    pub(super) fn put_control(&mut self, id: u64, record: &mut Vec<u8>) {
        if let Sending::Resetting(code) = self.state {
            Frame::Reset { id, code: code.0.into(), size: self.sent }.put(record);
            self.state = Sending::Done;
            self.writer.wake();
        }
    }

    /// Returns how many of at most `room` bytes a frame may carry now. `None` if there is no frame
    /// to send.
    pub(super) fn sendable(&self, room: u64) -> Option<usize> {
        let allowed = usize::try_from(room.min(self.limit - self.sent)).unwrap_or(usize::MAX);
        let bytes = self.unsent.len().min(allowed);
        (bytes > 0 || (self.state == Sending::Finishing && self.unsent.is_empty())).then_some(bytes)
    }

    /// Appends a frame with the next `bytes` bytes, as [`Outgoing::sendable`] has allowed.
    pub(super) fn put_data(&mut self, id: u64, bytes: usize, record: &mut Vec<u8>) {
        let fin = self.state == Sending::Finishing && bytes == self.unsent.len();
        Frame::Stream { id, offset: self.sent, data: &self.unsent[..bytes], fin }.put(record);
        self.sent += bytes as u64;
        self.unsent.advance(bytes);
        if self.unsent.is_empty() {
            // An idle stream keeps no buffer.
            self.unsent = BytesMut::new();
        }
        if fin {
            self.state = Sending::Done;
        }
        self.writer.wake();
    }
}
