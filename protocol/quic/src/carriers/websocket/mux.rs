//! The state of a QMux connection: records in, records out, and no I/O.
//!
//! A peer cannot make it grow beyond its windows:
//!
//! 1. There is no queue of control frames. They are derived from the state when the socket has room
//!    for a record.
//! 2. A limit counts as granted only from then on. So a peer that does not read gets no more credit
//!    and no more streams.
//! 3. Received data is copied, so small frames cost no more than large ones.
//!
//! As in `rove/1`, only the client opens streams, and only bidirectional ones.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use quinn::Side;
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;

use super::frame::{Fault, Frame, Parameters};
use super::halves::{Incoming, Outgoing, Waiting, Window};
use crate::config::{self, WEBSOCKET_BUFFER, WEBSOCKET_DATAGRAM};
use crate::errors::{closed_by_peer, closed_here, shortened};

/// The distance between the ids of the client's bidirectional streams.
const ID_STEP: u64 = 4;
/// The type and the length of a datagram's frame, in bytes.
const DATAGRAM_HEAD: usize = 3;

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) incoming: Incoming,
    pub(super) outgoing: Outgoing,
    /// The halves that the application has not dropped yet.
    pub(super) handles: u8,
    /// The value of [`Mux::sent`] after the last frame. Streams of equal priority take turns.
    turn: u64,
}

/// A queue of datagrams. If it is full, the oldest are dropped.
#[derive(Debug)]
pub(super) struct Datagrams {
    queue: VecDeque<Bytes>,
    bytes: usize,
    limit: usize,
}

impl Datagrams {
    fn new(limit: usize) -> Self {
        Self { queue: VecDeque::new(), bytes: 0, limit }
    }

    fn push(&mut self, datagram: Bytes) {
        self.bytes += size_of::<Bytes>() + datagram.len();
        self.queue.push_back(datagram);
        while self.bytes > self.limit && self.pop().is_some() {}
    }

    pub(super) fn pop(&mut self) -> Option<Bytes> {
        let datagram = self.queue.pop_front()?;
        self.bytes -= size_of::<Bytes>() + datagram.len();
        if self.queue.is_empty() {
            self.queue = VecDeque::new();
        }
        Some(datagram)
    }
}

#[derive(Debug)]
pub(super) struct Mux {
    side: Side,
    ours: Parameters,
    has_sent_parameters: bool,
    /// The parameters of the peer, with the limits that it has raised since.
    theirs: Option<Parameters>,
    pub(super) streams: BTreeMap<u64, Stream>,
    /// The number of streams that the client has opened, and that the server has accepted.
    opened: u64,
    accepted: u64,
    /// The number of streams that the server has allowed so far.
    granted_streams: u64,
    pub(super) window: Window,
    /// Bytes sent on all streams.
    sent: u64,
    pub(super) unread_datagrams: Datagrams,
    unsent_datagrams: Datagrams,
    /// The newest ping without an answer.
    ping: Option<u64>,
    pub(super) end: Option<TransportError>,
    /// The frame that tells the peer about the end.
    farewell: Vec<u8>,
    /// There is a new stream, room for one, a datagram, or the end.
    pub(super) has_news: bool,
    /// The task that sends records.
    pub(super) sender: Waiting,
}

impl Mux {
    /// Creates a connection with the limits that QUIC has on the same side.
    pub(super) fn new(side: Side) -> Self {
        let (max_data, stream_window, max_streams, datagrams) = match side {
            Side::Client => {
                (config::CLIENT_WINDOW.into(), config::CLIENT_STREAM_WINDOW, 0, config::CLIENT_DATAGRAM_RECEIVE)
            }
            Side::Server => (
                limits::CREDIT_BEFORE_WELCOME,
                config::SERVER_STREAM_WINDOW,
                limits::BIDI_STREAMS as u64,
                config::SERVER_DATAGRAM_RECEIVE,
            ),
        };
        let ours = Parameters {
            idle_timeout_ms: limits::IDLE_TIMEOUT_MS,
            max_data,
            max_stream_data_local: stream_window.into(),
            max_stream_data_remote: stream_window.into(),
            max_streams,
            max_datagram_frame: (DATAGRAM_HEAD + WEBSOCKET_DATAGRAM) as u64,
        };
        Self {
            side,
            ours,
            has_sent_parameters: false,
            theirs: None,
            streams: BTreeMap::new(),
            opened: 0,
            accepted: 0,
            granted_streams: max_streams,
            window: Window::new(max_data),
            sent: 0,
            unread_datagrams: Datagrams::new(datagrams),
            unsent_datagrams: Datagrams::new(config::DATAGRAM_SEND),
            ping: None,
            end: None,
            farewell: Vec::new(),
            has_news: false,
            sender: Waiting::default(),
        }
    }

    /// Returns the shorter timeout of both ends. 0 means that the peer has none.
    pub(super) fn idle_timeout(&self) -> Duration {
        let theirs = self.theirs.map(|theirs| theirs.idle_timeout_ms).filter(|ms| *ms > 0);
        Duration::from_millis(self.ours.idle_timeout_ms.min(theirs.unwrap_or(u64::MAX)))
    }

    /// Opens a stream and returns its id. `None` if the peer does not allow one now.
    pub(super) fn open(&mut self) -> Option<u64> {
        let theirs = self.theirs.filter(|theirs| self.side.is_client() && self.opened < theirs.max_streams)?;
        Some(self.add_stream(theirs.max_stream_data_remote))
    }

    /// Returns the id of the next stream that the client has opened.
    pub(super) fn accept(&mut self) -> Option<u64> {
        (self.side.is_server() && self.accepted < self.opened).then(|| {
            self.accepted += 1;
            (self.accepted - 1) * ID_STEP
        })
    }

    fn add_stream(&mut self, limit: u64) -> u64 {
        let id = self.opened * ID_STEP;
        let incoming = Incoming::new(self.ours.max_stream_data_local);
        let outgoing = Outgoing::new(limit);
        self.streams.insert(id, Stream { incoming, outgoing, handles: 2, turn: 0 });
        self.opened += 1;
        id
    }

    pub(super) fn max_datagram(&self) -> usize {
        let frame = self.theirs.map_or(0, |theirs| usize::try_from(theirs.max_datagram_frame).unwrap_or(usize::MAX));
        frame.saturating_sub(DATAGRAM_HEAD).min(WEBSOCKET_DATAGRAM)
    }

    pub(super) fn send_datagram(&mut self, datagram: Bytes) {
        if (1..=self.max_datagram()).contains(&datagram.len()) {
            self.unsent_datagrams.push(datagram);
        }
    }

    pub(super) fn close(&mut self, code: ErrorCode, reason: &str) {
        self.finish(closed_here(), Some(Frame::Close { code: code.0.into(), reason: shortened(reason) }));
    }

    pub(super) fn abort(&mut self, Fault(code, reason): Fault) {
        let error = TransportError::Lost(format!("the other end violated QMux: {reason}"));
        self.finish(error, Some(Frame::Abort { code, reason: reason.as_bytes() }));
    }

    pub(super) fn lose(&mut self, why: &dyn std::fmt::Display) {
        self.finish(TransportError::Lost(why.to_string()), None);
    }

    /// Ends the connection. Only the first call counts.
    fn finish(&mut self, end: TransportError, farewell: Option<Frame<'_>>) {
        if self.end.is_some() {
            return;
        }
        self.end = Some(end);
        self.has_news = true;
        if let Some(farewell) = farewell {
            farewell.put(&mut self.farewell);
        }
        for stream in self.streams.values_mut() {
            stream.incoming.reader.wake();
            stream.outgoing.writer.wake();
        }
    }

    /// Takes a record of the peer. A violation ends the connection.
    pub(super) fn receive(&mut self, mut record: &[u8]) {
        while !record.is_empty() && self.end.is_none() {
            if let Err(fault) = Frame::take(&mut record).ok_or(Fault::ENCODING).and_then(|frame| self.apply(frame)) {
                self.abort(fault);
            }
        }
    }

    fn apply(&mut self, frame: Frame<'_>) -> Result<(), Fault> {
        let Some(theirs) = &mut self.theirs else {
            let Frame::Parameters(parameters) = frame else { return Err(Fault::PARAMETERS) };
            (self.theirs, self.has_news) = (Some(parameters), true);
            return Ok(());
        };
        match frame {
            Frame::Parameters(_) => return Err(Fault::PARAMETERS),
            Frame::Stream { id, offset, data, fin } => {
                self.window.receive(data.len())?;
                match self.named(id)? {
                    Some((stream, window)) => stream.incoming.receive(offset, data, fin, window)?,
                    None => self.window.consume(data.len()),
                }
            }
            // TCP has delivered all data before the reset, so its size says nothing new.
            Frame::Reset { id, code, size: _ } => {
                if let Some((stream, window)) = self.named(id)? {
                    stream.incoming.reset_by_peer(code, window);
                }
            }
            Frame::Stop { id, code } => {
                if let Some((stream, _)) = self.named(id)? {
                    stream.outgoing.stop_by_peer(code);
                }
            }
            Frame::MaxStreamData { id, max } => {
                if let Some((stream, _)) = self.named(id)? {
                    stream.outgoing.limit = stream.outgoing.limit.max(max);
                }
            }
            Frame::MaxData(max) => theirs.max_data = theirs.max_data.max(max),
            Frame::MaxStreams(max) => (theirs.max_streams, self.has_news) = (theirs.max_streams.max(max), true),
            Frame::Datagram(data) if data.len() > DATAGRAM_HEAD + WEBSOCKET_DATAGRAM => return Err(Fault::DATAGRAM),
            Frame::Datagram(data) => {
                self.unread_datagrams.push(Bytes::copy_from_slice(data));
                self.has_news = true;
            }
            Frame::Ping(sequence) => self.ping = Some(sequence),
            Frame::Close { code, reason } => self.finish(closed_by_peer(code, reason), None),
            Frame::Abort { reason, .. } => {
                self.lose(&format_args!("the other end reports a violation: {}", String::from_utf8_lossy(reason)));
            }
            Frame::Pong(_) | Frame::Nothing => {}
        }
        Ok(())
    }

    /// Returns the stream that a frame names, and the window of the connection. `None` if the
    /// stream has ended. A new stream of the client also opens all streams with lower ids.
    fn named(&mut self, id: u64) -> Result<Option<(&mut Stream, &mut Window)>, Fault> {
        let number = id / ID_STEP;
        if !id.is_multiple_of(ID_STEP) || (self.side.is_client() && number >= self.opened) {
            return Err(Fault::STREAM_STATE);
        }
        if self.side.is_server() && number >= self.granted_streams {
            return Err(Fault::STREAM_LIMIT);
        }
        while self.opened <= number {
            self.add_stream(self.theirs.map_or(0, |theirs| theirs.max_stream_data_local));
            self.has_news = true;
        }
        Ok(self.streams.get_mut(&id).map(|stream| (stream, &mut self.window)))
    }

    /// Returns the next record to send; empty if there is nothing to send. Control frames go first,
    /// then datagrams, then streams by priority.
    pub(super) fn next_record(&mut self) -> Vec<u8> {
        let mut record = Vec::new();
        if !std::mem::replace(&mut self.has_sent_parameters, true) {
            Frame::Parameters(self.ours).put(&mut record);
        }
        if self.end.is_some() {
            record.append(&mut self.farewell);
            return record;
        }
        self.put_control(&mut record);
        while record.len() + DATAGRAM_HEAD + WEBSOCKET_DATAGRAM <= WEBSOCKET_BUFFER
            && let Some(datagram) = self.unsent_datagrams.pop()
        {
            Frame::Datagram(&datagram).put(&mut record);
        }
        while record.len() < WEBSOCKET_BUFFER && self.put_data(&mut record).is_some() {}
        record
    }

    fn put_control(&mut self, record: &mut Vec<u8>) {
        if let Some(sequence) = self.ping.take() {
            Frame::Pong(sequence).put(record);
        }
        if let Some(max) = self.window.grant() {
            Frame::MaxData(max).put(record);
        }
        let before = self.streams.len();
        self.streams.retain(|&id, stream| {
            stream.incoming.put_control(id, record);
            stream.outgoing.put_control(id, record);
            stream.handles > 0 || !stream.incoming.is_done() || !stream.outgoing.is_done()
        });
        if self.side.is_server() && self.streams.len() < before {
            self.granted_streams += (before - self.streams.len()) as u64;
            Frame::MaxStreams(self.granted_streams).put(record);
        }
    }

    /// Appends a frame of the most urgent stream. `None` if no stream can send.
    fn put_data(&mut self, record: &mut Vec<u8>) -> Option<()> {
        let room = (self.theirs?.max_data - self.sent).min((WEBSOCKET_BUFFER - record.len()) as u64);
        let (bytes, id, stream) = (self.streams.iter_mut())
            .filter_map(|(id, stream)| Some((stream.outgoing.sendable(room)?, *id, stream)))
            .min_by_key(|(.., stream)| (Reverse(stream.outgoing.priority), stream.turn))?;
        stream.outgoing.put_data(id, bytes, record);
        self.sent += bytes as u64;
        stream.turn = self.sent;
        Some(())
    }
}
