//! Reads and writes the frames of one stream.
//!
//! [`Incoming`] reads frames. It has a deadline only while a frame or the type of the stream is
//! incomplete, so an idle stream needs no timer and no buffer.
//!
//! [`Outgoing`] holds a small queue of frames to write; answers go before events. It can be used
//! inside a `select!`: a cancelled write keeps its progress.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rove_protocol::error::{DecodeError, Violation};
use rove_protocol::frame::{FrameDecoder, RawFrame};
use rove_protocol::limits;
use rove_protocol::session::FrameDeadline;
use rove_protocol::transport::{ReadError, RecvStream as _, TransportError};
use rove_quic::{RecvStream, SendStream};
use rove_server_node::metrics::Counted;
use tokio::time::Instant;

use super::early::Passage;
use super::inflow::{Inflow, Renewals};

/// Limit of frames given to QUIC at once. One lock of the connection serves them all.
const BATCH_CHUNKS: usize = 16;
/// Size in bytes at which a batch is full. A new answer waits for at most one batch.
const BATCH_BYTES: usize = 8 * 1024;
/// How long a client has to read the end of a stream: several round trips on a bad network.
const LINGER: Duration = Duration::from_secs(5);

pub(super) struct Incoming {
    stream: RecvStream,
    decoder: FrameDecoder,
    deadline: FrameDeadline,
    renewals: Renewals,
    inflow: Arc<Inflow>,
    began: Instant,
    passage: Passage,
    /// The type of the stream was read. It comes before the first frame.
    has_type: bool,
}

impl Incoming {
    pub(super) fn new(stream: RecvStream, limit: usize, passage: Passage, inflow: Arc<Inflow>) -> Self {
        let decoder = FrameDecoder::new(limit);
        let deadline = FrameDeadline::default();
        Self {
            stream,
            decoder,
            deadline,
            renewals: inflow.begin(),
            inflow,
            began: Instant::now(),
            passage,
            has_type: false,
        }
    }

    pub(super) fn set_limit(&mut self, limit: usize) {
        self.decoder.set_limit(limit);
    }

    pub(super) fn set_passage(&mut self, passage: Passage) {
        self.passage = passage;
    }

    pub(super) async fn stream_type(&mut self) -> Result<Option<u64>, ReadError> {
        loop {
            if let Some(value) = self.decoder.next_varint()? {
                self.has_type = true;
                return Ok(Some(value));
            }
            if !self.more().await? {
                return Ok(None);
            }
        }
    }

    /// Returns the next frame to act on, or `None` at the end of the stream. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<Option<RawFrame>, ReadError> {
        loop {
            if let Some(frame) = self.passage.held().await {
                return Ok(Some(frame));
            }
            if let Some(frame) = self.decoder.next_frame()? {
                self.deadline.read(true, self.decoder.is_mid_frame(), self.now());
                self.renewals = self.inflow.begin();
                if let Some(frame) = self.passage.pass(frame) {
                    return Ok(Some(frame));
                }
                continue;
            }
            if !self.more().await? {
                return if self.decoder.is_mid_frame() { Err(DecodeError::Truncated.into()) } else { Ok(None) };
            }
        }
    }

    pub(super) fn stop(&mut self, code: rove_protocol::registry::ErrorCode) {
        self.stream.stop(code);
    }

    /// Discards data until the client ends its direction, for at most [`LINGER`]. A stop makes
    /// Firefox discard what its page has not read yet, such as the last events before `Closed`.
    pub(super) async fn linger(&mut self) {
        let discard = async { while let Ok(Some(_)) = self.stream.read().await {} };
        let _ = tokio::time::timeout(LINGER, discard).await;
    }

    async fn more(&mut self) -> Result<bool, ReadError> {
        if self.deadline.due_ms().is_none() {
            self.renewals = self.inflow.begin();
        }
        self.deadline.read(false, !self.has_type || self.decoder.is_mid_frame(), self.now());
        let read = loop {
            let Some(due_ms) = self.deadline.due_ms() else { break self.stream.read().await };
            let due = self.began + Duration::from_millis(due_ms);
            // Boxed: a frame is seldom incomplete, and a timer is large.
            if let Ok(read) = Box::pin(tokio::time::timeout_at(due, self.stream.read())).await {
                break read;
            }
            if !self.inflow.renews(&mut self.renewals) {
                return Err(Violation::Timeout { what: "a whole frame" }.into());
            }
            self.deadline.read(true, true, self.now());
        };
        let Some(bytes) = read? else { return Ok(false) };
        self.inflow.count(bytes.len());
        self.decoder.feed(&bytes);
        Ok(true)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// Both directions of a stream, and the gauge that counts it. Boxed, because an `async fn` stores
/// its arguments twice (rust-lang/rust#62958).
pub(super) struct Duplex {
    pub(super) incoming: Incoming,
    pub(super) outgoing: Outgoing,
    pub(super) counted: Counted,
}

impl Duplex {
    /// Frees the box. After `*duplex`, it would stay allocated until the stream ends.
    pub(super) fn unbox(self: Box<Self>) -> Self {
        *self
    }
}

pub(super) struct Outgoing {
    stream: SendStream,
    /// The frames that are being written. Those before `at` are done.
    batch: Vec<Bytes>,
    at: usize,
    batch_bytes: usize,
    /// Written first.
    answers: VecDeque<Bytes>,
    /// Written after `answers`.
    events: VecDeque<Bytes>,
    event_bytes: usize,
}

impl Outgoing {
    pub(super) fn new(stream: SendStream) -> Self {
        Self {
            stream,
            batch: Vec::new(),
            at: 0,
            batch_bytes: 0,
            answers: VecDeque::new(),
            events: VecDeque::new(),
            event_bytes: 0,
        }
    }

    /// Queues a frame that goes before all events, except those already in the current batch.
    pub(super) fn answer(&mut self, frame: impl Into<Bytes>) {
        self.answers.push_back(frame.into());
    }

    pub(super) fn event(&mut self, frame: impl Into<Bytes>) {
        let frame = frame.into();
        self.event_bytes += frame.len();
        self.events.push_back(frame);
    }

    /// Returns how many bytes of events may still be queued (decision "Flow control").
    pub(super) fn room(&self) -> usize {
        limits::REPLAY_QUEUE.saturating_sub(self.event_bytes + self.batch_bytes)
    }

    pub(super) fn answers_waiting(&self) -> usize {
        self.answers.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.at == self.batch.len() && self.answers.is_empty() && self.events.is_empty()
    }

    /// Writes a part of the queue. Cancel safe.
    pub(super) async fn write_some(&mut self) -> Result<(), TransportError> {
        if self.at == self.batch.len() {
            self.refill();
        }
        if self.batch.is_empty() {
            return Ok(());
        }
        self.at += self.stream.write_chunks(&mut self.batch[self.at..]).await?;
        if self.at == self.batch.len() {
            // An idle stream keeps no buffers.
            self.batch = Vec::new();
            self.at = 0;
            self.batch_bytes = 0;
            if self.answers.is_empty() && self.answers.capacity() > 0 {
                self.answers = VecDeque::new();
            }
            if self.events.is_empty() && self.events.capacity() > 0 {
                self.events = VecDeque::new();
            }
        }
        Ok(())
    }

    pub(super) async fn flush(&mut self) -> Result<(), TransportError> {
        while !self.is_empty() {
            self.write_some().await?;
        }
        Ok(())
    }

    pub(super) fn finish(&mut self) {
        use rove_protocol::transport::SendStream as _;
        self.stream.finish();
    }

    pub(super) fn reset(&mut self, code: rove_protocol::registry::ErrorCode) {
        use rove_protocol::transport::SendStream as _;
        self.stream.reset(code);
    }

    pub(super) fn set_priority(&mut self, priority: i32) {
        use rove_protocol::transport::SendStream as _;
        self.stream.set_priority(priority);
    }

    fn refill(&mut self) {
        self.batch.clear();
        self.at = 0;
        let mut bytes = 0;
        while self.batch.len() < BATCH_CHUNKS && bytes < BATCH_BYTES {
            let frame = match self.answers.pop_front() {
                Some(answer) => answer,
                None => match self.events.pop_front() {
                    Some(event) => {
                        self.event_bytes -= event.len();
                        event
                    }
                    None => break,
                },
            };
            bytes += frame.len();
            self.batch.push(frame);
        }
        self.batch_bytes = bytes;
    }
}
