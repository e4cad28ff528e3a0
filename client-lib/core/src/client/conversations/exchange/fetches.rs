//! The fetch stream, which loads pages of a log, one at a time.

use std::collections::VecDeque;

use rove_protocol::frame::put_frame;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{self, Event, Fetch, FetchDown, FetchUp, Message as _, Unavailable};
use rove_protocol::registry::{Anchor, ErrorCode, FrameType};
use rove_protocol::session::client as machines;

use crate::client::io::{Io, Kind, Question};
use crate::client::{Action, CallId, ConnectionId, StreamId};

/// The type of a frame that every server skips (ROVE-2.6-1).
const GREASE: FrameType = FrameType(126);
/// The padding after a fetch from a new address. A server sends at most three times the received
/// bytes to that address, in full packets. This allows four more of them.
const PADDING: usize = 1_700;

#[derive(Debug)]
pub(crate) struct FetchedPage {
    /// Ascending by seq.
    pub(crate) events: Vec<Event>,
    /// Ascending by seq, between the events.
    pub(crate) unavailable: Vec<Unavailable>,
    pub(crate) end: message::Page,
}

/// The answer to a fetch.
#[derive(Debug)]
pub(crate) struct Fetched {
    /// The load that has asked.
    pub(crate) call: CallId,
    pub(crate) page: Result<FetchedPage, ErrorCode>,
}

/// A command that waits for the events before the device's range.
#[derive(Debug)]
pub(crate) struct Scroll {
    pub(crate) conversation: ConversationId,
    /// The last seq that is not needed. Everything between it and the device's range is fetched.
    pub(crate) wanted: Seq,
    /// The edits of the loaded messages are among the events up to here.
    pub(crate) edits_until: Seq,
    /// True if a feed reads the events from the store afterwards.
    pub(crate) is_for_feed: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Fetches {
    stream: Option<StreamId>,
    /// Each load has at most one fetch here.
    queue: VecDeque<(CallId, FetchUp)>,
    /// Whether the first request of the queue was sent.
    is_sent: bool,
    pads_next: bool,
    events: Vec<Event>,
    unavailable: Vec<Unavailable>,
}

/// Returns the request for the events from `at`. The device knows that the log reaches `seen`.
pub(crate) fn events_from(conversation: ConversationId, at: Seq, limit: u32, seen: Seq) -> Fetch {
    Fetch { conversation, anchor: Anchor::Seq, at: at.0, backward: false, limit, seen }
}

impl Fetches {
    pub(crate) fn ask(&mut self, call: CallId, request: FetchUp) {
        self.queue.push_back((call, request));
    }

    /// Lets [`PADDING`] follow the next request.
    pub(crate) fn pad_next(&mut self) {
        self.pads_next = true;
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Sends the next request, unless one is unanswered.
    pub(crate) fn send(&mut self, io: &mut Io, connection: ConnectionId) {
        if self.is_sent {
            return;
        }
        let Some((_, request)) = self.queue.front() else { return };
        let id = match self.stream {
            Some(id) => id,
            None => io.open_stream(connection, Kind::Fetch(machines::Fetch::new())),
        };
        self.stream = Some(id);
        self.is_sent = true;
        io.progress.asked(Question::Fetch, io.now_ms());
        if let Some(Kind::Fetch(machine)) = io.stream(id).map(|stream| &mut stream.kind) {
            // There is one request at a time, so the limit is never reached.
            let _ = match request {
                FetchUp::Fetch(fetch) => machine.sent(fetch),
                FetchUp::FetchRelated(fetch) => machine.sent_related(fetch),
            };
        }
        let Some(stream) = io.stream(id) else { return };
        match request {
            FetchUp::Fetch(fetch) => fetch.put_frame(&mut stream.out),
            FetchUp::FetchRelated(fetch) => fetch.put_frame(&mut stream.out),
        }
        if std::mem::take(&mut self.pads_next) {
            put_frame(GREASE, &[0; PADDING], &mut stream.out);
        }
        io.transmit(id);
    }

    /// Handles a frame. The last one of a page returns the page.
    pub(crate) fn frame(&mut self, io: &mut Io, frame: FetchDown) -> Option<Fetched> {
        match frame {
            FetchDown::Event(event) => self.events.push(event),
            FetchDown::Unavailable(range) => self.unavailable.push(range),
            FetchDown::Page(end) => return self.answered(Ok(end)),
            FetchDown::Closed(closed) => return self.closed(io, closed.code),
        }
        None
    }

    /// Handles the end of the stream: the server has refused the requested page.
    pub(crate) fn closed(&mut self, io: &mut Io, code: ErrorCode) -> Option<Fetched> {
        if let Some(stream) = self.stream.take() {
            io.end_stream(stream, Action::Finish);
        }
        self.answered(Err(code))
    }

    fn answered(&mut self, end: Result<message::Page, ErrorCode>) -> Option<Fetched> {
        let events = std::mem::take(&mut self.events);
        let unavailable = std::mem::take(&mut self.unavailable);
        if !std::mem::take(&mut self.is_sent) {
            return None;
        }
        let (call, _) = self.queue.pop_front()?;
        Some(Fetched { call, page: end.map(|end| FetchedPage { events, unavailable, end }) })
    }
}
