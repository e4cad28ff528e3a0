//! The server's end: checks the frames that clients send.
//!
//! Clients may send frames on other streams before the session is authenticated
//! (decision "One flight"). The caller leaves those streams unread until [`Control::is_open`],
//! because each machine sees only its own stream.

use super::outstanding::Outstanding;
use crate::error::Violation;
use crate::limits;
use crate::message::{ControlUp, ConversationUp, FetchUp, InboxUp, Limits};
use crate::registry::{ErrorCode, FrameType, StreamType};

use crate::ids::{PostNo, RequestId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ControlState {
    AwaitHello,
    Authenticating,
    Open,
}

/// The control stream: one `Hello`, then requests.
#[derive(Debug, Clone)]
pub struct Control {
    state: ControlState,
    requests: Outstanding,
}

impl Default for Control {
    fn default() -> Self {
        Self::new()
    }
}

impl Control {
    /// Creates the machine of a new connection with [`Limits::default`].
    pub fn new() -> Self {
        Self::with_limits(&Limits::default())
    }

    /// Creates the machine of a new connection. `limits` are those that `Welcome` will contain.
    pub fn with_limits(limits: &Limits) -> Self {
        Self { state: ControlState::AwaitHello, requests: Outstanding::new(usize::from(limits.requests)) }
    }

    /// Checks a received frame.
    ///
    /// After `Hello` the caller authenticates the client, and then calls [`Control::welcomed`] or
    /// closes the connection. A client may send requests right behind `Hello`. The caller leaves
    /// them unread until then: no request of an unauthenticated client may take effect.
    ///
    /// # Errors
    /// - [`Violation::OutOfState`] for any frame but `Hello` at first, for a second `Hello`, for
    ///   any frame before [`Control::welcomed`], and for a request with the id of an unanswered
    ///   one.
    /// - [`Violation::Limit`] for too many unanswered requests.
    pub fn on_frame(&mut self, frame: ControlUp) -> Result<ControlUp, Violation> {
        let out_of_state = |when| Err(Violation::OutOfState { frame: frame.frame_type(), when });
        match (self.state, &frame) {
            (ControlState::AwaitHello, ControlUp::Hello(_)) => self.state = ControlState::Authenticating,
            (ControlState::AwaitHello, _) => return out_of_state("before Hello"),
            (_, ControlUp::Hello(_)) => return out_of_state("after Hello"),
            (ControlState::Authenticating, _) => return out_of_state("before Welcome"),
            (ControlState::Open, ControlUp::Request(request)) => {
                if self.requests.contains(request.id.0) {
                    return out_of_state("with the id of an unanswered request");
                }
                if self.requests.is_full() {
                    return Err(too_many("unanswered requests", &self.requests));
                }
                self.requests.add(request.id.0);
            }
            (ControlState::Open, ControlUp::Suspend(_)) => {}
        }
        Ok(frame)
    }

    /// Marks the session as authenticated; the caller sends `Welcome`. Has no effect before
    /// `Hello`.
    pub fn welcomed(&mut self) {
        if self.state == ControlState::Authenticating {
            self.state = ControlState::Open;
        }
    }

    /// Marks a request as answered. If it returns false, there is no such request: send no
    /// response.
    pub fn answered(&mut self, id: RequestId) -> bool {
        self.requests.remove(id.0)
    }

    /// Returns whether the session is authenticated. Then the caller may read the other streams.
    pub fn is_open(&self) -> bool {
        self.state == ControlState::Open
    }

    /// Returns whether `Hello` has arrived, so that its deadline no longer applies.
    pub fn has_hello(&self) -> bool {
        self.state != ControlState::AwaitHello
    }

    pub fn unanswered(&self) -> usize {
        self.requests.len()
    }
}

/// The decision about a stream that the client has opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// Serve the stream, and call [`Streams::ended`] at its end.
    Serve(StreamType),
    /// Reset and stop this stream with the code. The connection stays open.
    Stop(ErrorCode),
}

/// The open streams of a session, counted by type.
///
/// QUIC does not order streams: if a client ends one stream and opens another, the server may see
/// the new one first. So a stream above the limit is stopped, and is not a violation.
#[derive(Debug, Clone)]
pub struct Streams {
    control: bool,
    inbox: bool,
    conversations: usize,
    conversation_limit: usize,
    fetches: usize,
    fetch_limit: usize,
}

impl Streams {
    pub fn new(limits: &Limits) -> Self {
        Self {
            control: false,
            inbox: false,
            conversations: 0,
            conversation_limit: usize::from(limits.conversation_streams),
            fetches: 0,
            fetch_limit: usize::from(limits.fetch_streams),
        }
    }

    /// Decides about a new stream. The first call must be for the first stream of the connection.
    ///
    /// # Errors
    /// [`Violation::StreamUnexpected`] if the first stream is not the control stream, or a later
    /// one is.
    pub fn accept(&mut self, stream_type: u64) -> Result<Admission, Violation> {
        let known = u32::try_from(stream_type).map(StreamType).ok().filter(|known| known.name().is_some());
        if !self.control || known == Some(StreamType::Control) {
            if self.control || known != Some(StreamType::Control) {
                return Err(Violation::StreamUnexpected { stream_type });
            }
            self.control = true;
            return Ok(Admission::Serve(StreamType::Control));
        }
        let Some(known) = known else { return Ok(Admission::Stop(ErrorCode::UnknownStreamType)) };
        let has_room = match known {
            StreamType::Inbox => !std::mem::replace(&mut self.inbox, true),
            StreamType::Conversation => take_place(&mut self.conversations, self.conversation_limit),
            StreamType::Fetch => take_place(&mut self.fetches, self.fetch_limit),
            _ => return Ok(Admission::Stop(ErrorCode::UnknownStreamType)),
        };
        Ok(if has_room { Admission::Serve(known) } else { Admission::Stop(ErrorCode::LimitExceeded) })
    }

    /// Counts a served stream as ended, in both directions. The session ends with the control
    /// stream.
    pub fn ended(&mut self, stream_type: StreamType) {
        match stream_type {
            StreamType::Inbox => self.inbox = false,
            StreamType::Conversation => self.conversations = self.conversations.saturating_sub(1),
            StreamType::Fetch => self.fetches = self.fetches.saturating_sub(1),
            _ => {}
        }
    }
}

fn take_place(taken: &mut usize, limit: usize) -> bool {
    let has_room = *taken < limit;
    if has_room {
        *taken += 1;
    }
    has_room
}

/// A conversation stream: one `Open`, then posts and marks. The client may send them all at once.
#[derive(Debug, Clone)]
pub struct Conversation {
    open: bool,
    opened: bool,
    confirming: bool,
    posts: Outstanding,
}

impl Conversation {
    /// Creates the machine of a new stream.
    pub fn new(limits: &Limits) -> Self {
        Self {
            open: false,
            opened: false,
            confirming: false,
            posts: Outstanding::new(usize::from(limits.unanswered_posts)),
        }
    }

    /// Checks a received frame. Posts may arrive before [`Conversation::opened`]; answers must wait
    /// for it. The frames of streamed messages pass in every state; the caller skips them before
    /// `Open`.
    ///
    /// # Errors
    /// - [`Violation::OutOfState`] for any other frame before `Open`, and for a second `Open`.
    /// - [`Violation::Limit`] for too many unanswered posts, and for a second unanswered `Confirm`.
    pub fn on_frame(&mut self, frame: ConversationUp) -> Result<ConversationUp, Violation> {
        match &frame {
            ConversationUp::WatchStreamed(_) | ConversationUp::StopStreamed(_) => {}
            ConversationUp::Open(_) if self.open => {
                return Err(Violation::OutOfState { frame: FrameType::Open, when: "after Open" });
            }
            ConversationUp::Open(_) => self.open = true,
            _ if !self.open => {
                return Err(Violation::OutOfState { frame: frame.frame_type(), when: "before Open" });
            }
            ConversationUp::Confirm(_) => {
                if std::mem::replace(&mut self.confirming, true) {
                    return Err(Violation::Limit { what: "unanswered confirmations", limit: 1 });
                }
            }
            ConversationUp::Post(post) => {
                if self.posts.is_full() {
                    return Err(too_many("unanswered posts", &self.posts));
                }
                self.posts.add(post.post_no.0);
            }
            ConversationUp::Fence(_) | ConversationUp::Mark(_) => {}
        }
        Ok(frame)
    }

    /// Marks the conversation as open; the caller sends `Opened`. Has no effect before `Open`.
    pub fn opened(&mut self) {
        self.opened = self.open;
    }

    /// Marks the `Confirm` as answered. If it returns false, there is none: send no `Confirmed`.
    pub fn confirmed(&mut self) -> bool {
        std::mem::take(&mut self.confirming)
    }

    /// Marks a post as answered. If it returns false, no such post is unanswered or the
    /// conversation is not open: send no answer.
    pub fn answered(&mut self, post_no: PostNo) -> bool {
        self.opened && self.posts.remove(post_no.0)
    }

    /// Returns whether the server may send events, receipts and answers.
    pub fn is_open(&self) -> bool {
        self.opened
    }

    pub fn unanswered(&self) -> usize {
        self.posts.len()
    }
}

/// The inbox stream: one `InboxOpen`.
#[derive(Debug, Clone, Default)]
pub struct Inbox {
    open: bool,
}

impl Inbox {
    pub fn new() -> Self {
        Self::default()
    }

    /// Checks a received frame.
    ///
    /// # Errors
    /// [`Violation::OutOfState`] for a second `InboxOpen`.
    pub fn on_frame(&mut self, frame: InboxUp) -> Result<InboxUp, Violation> {
        if std::mem::replace(&mut self.open, true) {
            return Err(Violation::OutOfState { frame: frame.frame_type(), when: "after InboxOpen" });
        }
        Ok(frame)
    }

    /// Returns whether the server may send inbox entries.
    pub fn is_open(&self) -> bool {
        self.open
    }
}

/// A fetch stream: the server answers fetches in their order.
#[derive(Debug, Clone, Default)]
pub struct Fetch {
    unanswered: usize,
}

impl Fetch {
    pub fn new() -> Self {
        Self::default()
    }

    /// Checks a received frame.
    ///
    /// # Errors
    /// [`Violation::Limit`] for more than [`limits::FETCHES_IN_FLIGHT`] unanswered fetches.
    pub fn on_frame(&mut self, frame: FetchUp) -> Result<FetchUp, Violation> {
        if self.unanswered >= limits::FETCHES_IN_FLIGHT {
            return Err(Violation::Limit { what: "unanswered fetches", limit: limits::FETCHES_IN_FLIGHT as u64 });
        }
        self.unanswered += 1;
        Ok(frame)
    }

    /// Marks the oldest unanswered fetch as answered. Returns false if there is none.
    pub fn answered(&mut self) -> bool {
        let any = self.unanswered > 0;
        self.unanswered = self.unanswered.saturating_sub(1);
        any
    }

    pub fn unanswered(&self) -> usize {
        self.unanswered
    }
}

fn too_many(what: &'static str, outstanding: &Outstanding) -> Violation {
    Violation::Limit { what, limit: outstanding.limit() as u64 }
}
