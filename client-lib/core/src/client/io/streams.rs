//! The streams of all connections: decodes their frames, and queues frames to be sent.

use bytes::Bytes;
use rove_protocol::error::Violation;
use rove_protocol::frame::FrameDecoder;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{ControlDown, ConversationDown, FetchDown, Hello, InboxDown, Message};
use rove_protocol::registry::{ErrorCode, StreamMode, StreamType};
use rove_protocol::session::client as machines;
use rove_protocol::wire::Wire;

use super::{Io, Output, Progress, Question};
use crate::client::{Action, ConnectionId, StreamId};

/// Bytes of a stream that may wait for `Welcome`, before the stream is no longer read. Usually
/// `Welcome` comes first, or a retransmission later.
const EARLY_BYTES: usize = 2 * limits::FRAME;

/// The type of a stream, with the protocol's state machine for it.
#[derive(Debug)]
pub(crate) enum Kind {
    Control(machines::Control),
    Inbox(machines::Inbox),
    Conversation(ConversationId, machines::Conversation),
    Fetch(machines::Fetch),
}

impl Kind {
    fn stream_type(&self) -> StreamType {
        match self {
            Self::Control(_) => StreamType::Control,
            Self::Inbox(_) => StreamType::Inbox,
            Self::Conversation(..) => StreamType::Conversation,
            Self::Fetch(_) => StreamType::Fetch,
        }
    }

    /// Returns the questions that a stream of this kind answers, except for requests. The stream
    /// begins with the first one.
    fn questions(&self) -> Vec<Question> {
        match *self {
            Self::Control(_) => Vec::new(),
            Self::Inbox(_) => vec![Question::Inbox],
            Self::Conversation(id, _) => vec![Question::Open(id), Question::Confirm(id), Question::Post(id)],
            Self::Fetch(_) => vec![Question::Fetch],
        }
    }

    /// Returns the priority. If streams compete, those with a higher one are sent first
    /// (decision "Flow control").
    fn priority(&self) -> i32 {
        match self {
            Self::Control(_) => 30,
            Self::Conversation(..) => 20,
            Self::Inbox(_) => 10,
            Self::Fetch(_) => 0,
        }
    }
}

/// A frame that the state machine of its stream allows.
pub(crate) enum Frame {
    /// With the bytes of its body, which include the extensions.
    Control(ControlDown, Bytes),
    Inbox(InboxDown),
    /// With its body too.
    Conversation(ConversationId, ConversationDown, Bytes),
    Fetch(FetchDown),
}

impl Frame {
    /// Returns the code of `Closed`.
    fn closing_code(&self) -> Option<ErrorCode> {
        match self {
            Self::Control(ControlDown::Closed(closed), _)
            | Self::Inbox(InboxDown::Closed(closed))
            | Self::Conversation(_, ConversationDown::Closed(closed), _)
            | Self::Fetch(FetchDown::Closed(closed)) => Some(closed.code),
            _ => None,
        }
    }
}

/// The input of a stream that has arrived before `Welcome`.
#[derive(Debug, Default)]
pub(crate) struct Early {
    bytes: usize,
    pub(crate) has_ended: bool,
    /// The code of the end, if it has one.
    pub(crate) code: Option<ErrorCode>,
}

#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) connection: ConnectionId,
    pub(crate) kind: Kind,
    decoder: FrameDecoder,
    early: Option<Early>,
    /// Encoded frames that wait for the end of the current `Transmit`.
    pub(crate) out: Vec<u8>,
    is_sending: bool,
    /// The seq up to which `Opened` has announced events.
    announced: Seq,
}

impl Stream {
    pub(crate) fn is_sending(&self) -> bool {
        self.is_sending
    }

    pub(crate) fn is_idle(&self) -> bool {
        !self.is_sending && self.out.is_empty()
    }

    pub(crate) fn is_mid_frame(&self) -> bool {
        self.decoder.is_mid_frame()
    }

    /// Returns what the stream has brought so far, if it has to wait for `Welcome`.
    pub(crate) fn early(&mut self, has_session: bool) -> Option<&mut Early> {
        (!has_session && !matches!(self.kind, Kind::Control(_))).then(|| self.early.get_or_insert_default())
    }

    /// Notes received bytes that are a part of a long answer. Other answers may wait behind them.
    fn note_bytes(&self, progress: &mut Progress, now_ms: u64) {
        let holds_up_others = match self.kind {
            Kind::Control(_) => self.is_mid_frame(),
            Kind::Inbox(_) => progress.is_open(Question::Inbox),
            Kind::Conversation(id, _) => progress.is_open(Question::Open(id)),
            // This stream has the lowest priority.
            Kind::Fetch(_) => return progress.restart(Question::Fetch, now_ms),
        };
        if holds_up_others {
            progress.restart_all(now_ms);
        }
    }

    /// Notes the answer that a frame completes. The exchange notes the responses to requests.
    fn note_frame(&mut self, progress: &mut Progress, frame: &Frame, now_ms: u64) {
        let (question, code) = match *frame {
            Frame::Inbox(InboxDown::InboxSynced(_)) => (Question::Inbox, ErrorCode::None),
            Frame::Fetch(FetchDown::Page(_)) => (Question::Fetch, ErrorCode::None),
            Frame::Conversation(id, ref frame, _) => match frame {
                ConversationDown::Posted(_) => (Question::Post(id), ErrorCode::None),
                ConversationDown::Refused(refused) => (Question::Post(id), refused.code),
                ConversationDown::Confirmed(_) => (Question::Confirm(id), ErrorCode::None),
                ConversationDown::Event(_) | ConversationDown::Unavailable(_) => (Question::Open(id), ErrorCode::None),
                ConversationDown::Opened(opened) => {
                    if matches!(opened.mode, StreamMode::Live | StreamMode::Encrypted) {
                        self.announced = opened.head;
                    }
                    (Question::Open(id), ErrorCode::None)
                }
                ConversationDown::Fence(_)
                | ConversationDown::Receipt(_)
                | ConversationDown::StreamedList(_)
                | ConversationDown::StreamedText(_)
                | ConversationDown::Closed(_) => return,
            },
            _ => return,
        };
        match (question, &self.kind) {
            (Question::Open(_), Kind::Conversation(_, machine)) if machine.cursor() < self.announced => {}
            (Question::Post(_), Kind::Conversation(_, machine)) if machine.unanswered() > 0 => {
                progress.answered(question, code, now_ms);
                progress.asked(question, now_ms);
            }
            _ => progress.answered(question, code, now_ms),
        }
    }
}

impl Io {
    /// Opens a stream. Its type is sent together with the first frame.
    pub(crate) fn open_stream(&mut self, connection: ConnectionId, kind: Kind) -> StreamId {
        let id = StreamId(self.next_id());
        let mut out = Vec::new();
        kind.stream_type().put(&mut out);
        let priority = kind.priority();
        let is_control = matches!(kind, Kind::Control(_));
        let decoder = FrameDecoder::new(limits::FRAME);
        if let Some(first) = kind.questions().first() {
            self.progress.asked(*first, self.now.clock_ms);
        }
        let stream = Stream { connection, kind, decoder, early: None, out, is_sending: false, announced: Seq(0) };
        self.streams.insert(id, stream);
        self.act(Action::Open { connection, stream: id, priority });
        if self.writes.is_behind && !is_control {
            self.act(Action::Listen { stream: id, on: false });
        }
        id
    }

    pub(crate) fn stream(&mut self, id: StreamId) -> Option<&mut Stream> {
        self.streams.get_mut(&id)
    }

    /// Sends a message on a stream, after those that wait there.
    pub(crate) fn put(&mut self, id: StreamId, message: &impl Message) {
        if let Some(stream) = self.stream(id) {
            message.put_frame(&mut stream.out);
            self.transmit(id);
        }
    }

    pub(crate) fn put_hello(&mut self, id: StreamId, hello: &Hello, wants_pins: bool) {
        let times = self.times();
        if let Some(stream) = self.stream(id) {
            hello.put_extended_frame(times, wants_pins, &mut stream.out);
            self.transmit(id);
        }
    }

    /// Sends the waiting frames, unless a `Transmit` is in progress.
    pub(crate) fn transmit(&mut self, id: StreamId) {
        if let Some(stream) = self.streams.get_mut(&id).filter(|stream| !stream.is_sending && !stream.out.is_empty()) {
            stream.is_sending = true;
            let bytes = Bytes::from(std::mem::take(&mut stream.out));
            self.waits.sent(bytes.len(), self.now.clock_ms);
            self.act(Action::Transmit { stream: id, bytes });
        }
    }

    pub(crate) fn drop_streams(&mut self, connection: ConnectionId) {
        self.streams.retain(|_, stream| stream.connection != connection);
    }

    pub(super) fn listen(&mut self, on: bool) {
        for (stream, open) in &self.streams {
            if !matches!(open.kind, Kind::Control(_)) {
                self.outputs.push(Output::Action(Action::Listen { stream: *stream, on }));
            }
        }
    }

    pub(crate) fn sent(&mut self, id: StreamId) {
        if let Some(stream) = self.stream(id) {
            stream.is_sending = false;
            self.transmit(id);
        }
    }

    /// Ends a stream with [`Action::Finish`] or [`Action::Reset`].
    pub(crate) fn end_stream(&mut self, id: StreamId, end: fn(StreamId) -> Action) {
        for question in self.streams.remove(&id).iter().flat_map(|stream| stream.kind.questions()) {
            self.progress.withdraw(question);
        }
        self.act(end(id));
    }

    /// Takes the code with which the server has ended a stream as the answer to its open questions.
    pub(crate) fn stream_refused(&mut self, id: StreamId, code: ErrorCode) {
        for question in self.streams.get(&id).iter().flat_map(|stream| stream.kind.questions()) {
            self.progress.answered(question, code, self.now.clock_ms);
        }
    }

    /// Returns whether the client reads its streams. It stops while its store is behind.
    pub(crate) fn is_reading_streams(&self) -> bool {
        !self.writes.is_behind
    }

    /// Returns whether a request or a post waits for its answer.
    pub(crate) fn has_unanswered(&self) -> bool {
        self.streams.values().any(|stream| match &stream.kind {
            Kind::Control(machine) => machine.unanswered() > 0,
            Kind::Conversation(_, machine) => machine.unanswered() > 0,
            Kind::Inbox(_) | Kind::Fetch(_) => false,
        })
    }

    /// Returns whether a conversation stream has not got its `Opened`.
    pub(crate) fn has_unopened(&self) -> bool {
        self.streams.values().any(|stream| matches!(&stream.kind, Kind::Conversation(_, machine) if !machine.is_open()))
    }

    /// Adds received bytes. Returns false if their frames have to wait for `Welcome`.
    pub(crate) fn feed(&mut self, id: StreamId, bytes: &[u8], has_session: bool) -> bool {
        let Some(stream) = self.streams.get_mut(&id) else { return false };
        self.waits.received(bytes.len(), matches!(stream.kind, Kind::Control(_) | Kind::Fetch(_)), self.now.clock_ms);
        stream.note_bytes(&mut self.progress, self.now.clock_ms);
        stream.decoder.feed(bytes);
        let Some(early) = stream.early(has_session) else { return true };
        early.bytes += bytes.len();
        if early.bytes > EARLY_BYTES {
            self.act(Action::Listen { stream: id, on: false });
        }
        false
    }

    /// Returns a stream that has waited for `Welcome`, and lets the shell read it again.
    pub(crate) fn take_early(&mut self) -> Option<(StreamId, Early)> {
        let (id, early) = self.streams.iter_mut().find_map(|(id, stream)| Some((*id, stream.early.take()?)))?;
        if early.bytes > EARLY_BYTES && !self.writes.is_behind {
            self.act(Action::Listen { stream: id, on: true });
        }
        Some((id, early))
    }

    /// Returns the next complete frame of a known type, with its connection.
    pub(crate) fn next_frame(&mut self, id: StreamId) -> Result<Option<(ConnectionId, Frame)>, Violation> {
        let Some(stream) = self.streams.get_mut(&id) else { return Ok(None) };
        while let Some(raw) = stream.decoder.next_frame()? {
            let frame = match &mut stream.kind {
                Kind::Control(machine) => {
                    let body = raw.body.clone();
                    let Some(frame) = ControlDown::decode(raw)? else { continue };
                    Frame::Control(machine.on_frame(frame)?, body)
                }
                Kind::Inbox(machine) => {
                    let Some(frame) = InboxDown::decode(raw)? else { continue };
                    Frame::Inbox(machine.on_frame(frame)?)
                }
                Kind::Conversation(conversation, machine) => {
                    let body = raw.body.clone();
                    let Some(frame) = ConversationDown::decode(raw)? else { continue };
                    Frame::Conversation(*conversation, machine.on_frame(frame)?, body)
                }
                Kind::Fetch(machine) => {
                    let Some(frame) = FetchDown::decode(raw)? else { continue };
                    Frame::Fetch(machine.on_frame(frame)?)
                }
            };
            let connection = stream.connection;
            stream.note_frame(&mut self.progress, &frame, self.now.clock_ms);
            if let Some(code) = frame.closing_code() {
                self.stream_refused(id, code);
                // The stream is dropped next. Its machine rejects frames that came with `Closed`.
                self.next_frame(id)?;
            }
            return Ok(Some((connection, frame)));
        }
        Ok(None)
    }
}
