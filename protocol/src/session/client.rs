//! The client's end: checks the frames that servers send, and limits what the client itself sends.

use std::collections::VecDeque;

use super::Misuse;
use super::outstanding::Outstanding;
use crate::error::Violation;
use crate::ids::{ConversationId, PostNo, RequestId, Seq};
use crate::limits;
use crate::message::{self, ControlDown, ConversationDown, FetchDown, InboxDown, Limits};
use crate::registry::FrameType;

fn out_of_state<T>(frame: FrameType, when: &'static str) -> Result<T, Violation> {
    Err(Violation::OutOfState { frame, when })
}

/// The control stream: one `Welcome`, then responses to requests. `GoAway` may come at any time.
#[derive(Debug, Clone)]
pub struct Control {
    welcomed: bool,
    closed: bool,
    requests: Outstanding,
}

impl Default for Control {
    fn default() -> Self {
        Self::new()
    }
}

impl Control {
    /// Creates the machine of a new connection. The caller sends `Hello`.
    pub fn new() -> Self {
        Self { welcomed: false, closed: false, requests: Outstanding::new(limits::REQUESTS_IN_FLIGHT) }
    }

    /// Registers a request before the caller sends it. Before `Welcome` the default limit applies,
    /// and the server answers after `Welcome`.
    ///
    /// # Errors
    /// [`Misuse`] if the stream is closed, too many requests are unanswered, or the id is in use.
    pub fn sent(&mut self, id: RequestId) -> Result<(), Misuse> {
        if self.closed {
            return Err(Misuse::OutOfState("closed"));
        }
        if self.requests.contains(id.0) {
            return Err(Misuse::Duplicate(id.0));
        }
        if self.requests.is_full() {
            return Err(Misuse::TooMany { what: "requests", limit: self.requests.limit() });
        }
        self.requests.add(id.0);
        Ok(())
    }

    /// Checks a received frame.
    ///
    /// # Errors
    /// - [`Violation::OutOfState`] for a response before `Welcome`, a second `Welcome`, and any
    ///   frame after `Closed`.
    /// - [`Violation::Unsolicited`] for a response to no request.
    pub fn on_frame(&mut self, frame: ControlDown) -> Result<ControlDown, Violation> {
        if self.closed {
            return out_of_state(frame.frame_type(), "after Closed");
        }
        match &frame {
            ControlDown::Welcome(_) if self.welcomed => return out_of_state(FrameType::Welcome, "after Welcome"),
            ControlDown::Welcome(welcome) => {
                self.welcomed = true;
                self.requests.set_limit(usize::from(welcome.limits.requests));
            }
            ControlDown::Response(_) | ControlDown::ProfilesChanged(_) | ControlDown::Pins(_) if !self.welcomed => {
                return out_of_state(frame.frame_type(), "before Welcome");
            }
            ControlDown::Response(response) => {
                if !self.requests.remove(response.id.0) {
                    return Err(Violation::Unsolicited { frame: FrameType::Response, number: response.id.0 });
                }
            }
            ControlDown::GoAway(_) | ControlDown::ProfilesChanged(_) | ControlDown::Pins(_) => {}
            ControlDown::Closed(_) => self.closed = true,
        }
        Ok(frame)
    }

    pub fn is_open(&self) -> bool {
        self.welcomed && !self.closed
    }

    pub fn unanswered(&self) -> usize {
        self.requests.len()
    }
}

/// A conversation stream: `Opened`, then every seq after the cursor, and answers to posts.
#[derive(Debug, Clone)]
pub struct Conversation {
    opened: bool,
    closed: bool,
    confirming: bool,
    cursor: Seq,
    posts: Outstanding,
}

impl Conversation {
    /// Creates the machine of a new stream; the caller sends `Open` with this cursor. Posts may
    /// follow before `Opened`, up to the default limit.
    pub fn new(after: Seq) -> Self {
        Self::with_limits(after, &Limits::default())
    }

    /// Like [`Conversation::new`], with the limits from `Welcome`.
    pub fn with_limits(after: Seq, limits: &Limits) -> Self {
        Self {
            opened: false,
            closed: false,
            confirming: false,
            cursor: after,
            posts: Outstanding::new(usize::from(limits.unanswered_posts)),
        }
    }

    /// Registers a post before the caller sends it. A post is sent again after a rejection that did
    /// not use up its number.
    ///
    /// # Errors
    /// [`Misuse`] if the stream is closed, or too many posts are unanswered.
    pub fn posted(&mut self, post_no: PostNo) -> Result<(), Misuse> {
        if self.closed {
            return Err(Misuse::OutOfState("closed"));
        }
        if self.posts.is_full() {
            return Err(Misuse::TooMany { what: "posts", limit: self.posts.limit() });
        }
        self.posts.add(post_no.0);
        Ok(())
    }

    /// Registers a `Confirm` before the caller sends it.
    ///
    /// # Errors
    /// [`Misuse`] if the stream is closed, or an earlier one is unanswered.
    pub fn confirms(&mut self) -> Result<(), Misuse> {
        if self.closed {
            return Err(Misuse::OutOfState("closed"));
        }
        if std::mem::replace(&mut self.confirming, true) {
            return Err(Misuse::TooMany { what: "confirmations", limit: 1 });
        }
        Ok(())
    }

    /// Checks a received frame. An event or an unavailable range moves the cursor past it. The
    /// frames of streamed messages pass in every state.
    ///
    /// # Errors
    /// - [`Violation::OutOfState`] for any frame except `Closed` before `Opened`, a second
    ///   `Opened`, and any frame after `Closed`.
    /// - [`Violation::SeqOrder`] for a seq that is not the next one, or a head below the cursor.
    /// - [`Violation::Unsolicited`] for an answer to no post, and to no `Confirm`.
    pub fn on_frame(&mut self, frame: ConversationDown) -> Result<ConversationDown, Violation> {
        match &frame {
            ConversationDown::StreamedList(_) | ConversationDown::StreamedText(_) => {}
            _ if self.closed => return out_of_state(frame.frame_type(), "after Closed"),
            ConversationDown::Closed(_) => self.closed = true,
            ConversationDown::Opened(_) if self.opened => return out_of_state(FrameType::Opened, "after Opened"),
            ConversationDown::Opened(opened) => {
                if opened.head < self.cursor {
                    return Err(Violation::SeqOrder { expected: self.cursor.0, got: opened.head.0 });
                }
                self.opened = true;
            }
            _ if !self.opened => return out_of_state(frame.frame_type(), "before Opened"),
            ConversationDown::Confirmed(confirmed) => {
                if !std::mem::take(&mut self.confirming) {
                    let frame = FrameType::Confirmed;
                    let number = confirmed.head.0;
                    return Err(Violation::Unsolicited { frame, number });
                }
            }
            ConversationDown::Event(event) => advance(&mut self.cursor, event.seq, event.seq)?,
            ConversationDown::Unavailable(range) => advance(&mut self.cursor, range.from, range.to)?,
            ConversationDown::Posted(posted) => self.answered(FrameType::Posted, posted.post_no)?,
            ConversationDown::Refused(refused) => self.answered(FrameType::Refused, refused.post_no)?,
            ConversationDown::Fence(_) | ConversationDown::Receipt(_) => {}
        }
        Ok(frame)
    }

    fn answered(&mut self, frame: FrameType, post_no: PostNo) -> Result<(), Violation> {
        if self.posts.remove(post_no.0) { Ok(()) } else { Err(Violation::Unsolicited { frame, number: post_no.0 }) }
    }

    /// Returns the last seq that was received or reported as unavailable.
    pub fn cursor(&self) -> Seq {
        self.cursor
    }

    /// Returns whether `Opened` has arrived, and `Closed` has not.
    pub fn is_open(&self) -> bool {
        self.opened && !self.closed
    }

    pub fn unanswered(&self) -> usize {
        self.posts.len()
    }
}

/// Moves the cursor over `from..=to`, which must directly follow it
/// (decision "Every seq is accounted for").
fn advance(cursor: &mut Seq, from: Seq, to: Seq) -> Result<(), Violation> {
    let expected = cursor.next();
    // The highest possible seq has no next one.
    if from != expected || expected == *cursor {
        return Err(Violation::SeqOrder { expected: expected.0, got: from.0 });
    }
    *cursor = to;
    Ok(())
}

/// The inbox stream: inbox entries and `InboxSynced`, until `Closed`.
#[derive(Debug, Clone, Default)]
pub struct Inbox {
    synced: bool,
    closed: bool,
}

impl Inbox {
    /// Creates the machine of a new stream. The caller sends `InboxOpen`.
    pub fn new() -> Self {
        Self::default()
    }

    /// Checks a received frame.
    ///
    /// # Errors
    /// [`Violation::OutOfState`] for any frame after `Closed`.
    pub fn on_frame(&mut self, frame: InboxDown) -> Result<InboxDown, Violation> {
        if self.closed {
            return out_of_state(frame.frame_type(), "after Closed");
        }
        match &frame {
            InboxDown::InboxLine(_) => {}
            InboxDown::InboxSynced(_) => self.synced = true,
            InboxDown::Closed(_) => self.closed = true,
        }
        Ok(frame)
    }

    pub fn is_synced(&self) -> bool {
        self.synced
    }
}

/// An unanswered fetch.
#[derive(Debug, Clone, Copy)]
struct Asked {
    conversation: ConversationId,
    limit: u32,
    /// The start of a search for related events, whose page has gaps.
    related_after: Option<Seq>,
}

/// The part of the current page that has arrived.
#[derive(Debug, Clone, Default)]
struct PageSoFar {
    first: Seq,
    last: Seq,
    events: u32,
}

/// A fetch stream: the pages arrive in the order of the fetches.
#[derive(Debug, Clone, Default)]
pub struct Fetch {
    asked: VecDeque<Asked>,
    page: PageSoFar,
    closed: bool,
}

impl Fetch {
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers a fetch before the caller sends it.
    ///
    /// # Errors
    /// [`Misuse`] if the stream is closed, or too many fetches are unanswered.
    pub fn sent(&mut self, fetch: &message::Fetch) -> Result<(), Misuse> {
        self.ask(Asked { conversation: fetch.conversation, limit: fetch.limit, related_after: None })
    }

    /// Like [`Fetch::sent`], for related events.
    pub fn sent_related(&mut self, fetch: &message::FetchRelated) -> Result<(), Misuse> {
        self.ask(Asked { conversation: fetch.conversation, limit: fetch.limit, related_after: Some(fetch.after) })
    }

    fn ask(&mut self, asked: Asked) -> Result<(), Misuse> {
        if self.closed {
            return Err(Misuse::OutOfState("closed"));
        }
        if self.asked.len() >= limits::FETCHES_IN_FLIGHT {
            return Err(Misuse::TooMany { what: "fetches", limit: limits::FETCHES_IN_FLIGHT });
        }
        self.asked.push_back(asked);
        Ok(())
    }

    /// Checks a received frame. It belongs to the oldest unanswered fetch.
    ///
    /// # Errors
    /// - [`Violation::Unsolicited`] if no fetch is unanswered, or the page belongs to another
    ///   conversation.
    /// - [`Violation::SeqOrder`] for seqs that are not consecutive, or that differ from those in
    ///   `Page`.
    /// - [`Violation::Limit`] for more events than the fetch allows.
    /// - [`Violation::OutOfState`] for any frame after `Closed`.
    pub fn on_frame(&mut self, frame: FetchDown) -> Result<FetchDown, Violation> {
        if self.closed {
            return out_of_state(frame.frame_type(), "after Closed");
        }
        match &frame {
            FetchDown::Closed(_) => self.closed = true,
            FetchDown::Event(event) => {
                let Asked { limit, related_after, .. } = self.asked(FrameType::Event, event.seq)?;
                match related_after {
                    Some(after) => self.skip(after, event.seq)?,
                    None => self.extend(event.seq, event.seq)?,
                }
                self.page.events += 1;
                if self.page.events > limit {
                    return Err(Violation::Limit { what: "events in a page", limit: u64::from(limit) });
                }
            }
            FetchDown::Unavailable(range) => {
                self.asked(FrameType::Unavailable, range.from)?;
                self.extend(range.from, range.to)?;
            }
            FetchDown::Page(page) => {
                let Some(asked) = self.asked.pop_front() else { return Err(unasked_page(page)) };
                if asked.conversation != page.conversation {
                    return Err(unasked_page(page));
                }
                if page.last > self.page.last
                    && let Some(after) = asked.related_after
                {
                    self.skip(after, page.last)?;
                }
                let seen = std::mem::take(&mut self.page);
                for (expected, got) in [(seen.first, page.first), (seen.last, page.last)] {
                    if expected != got {
                        return Err(Violation::SeqOrder { expected: expected.0, got: got.0 });
                    }
                }
            }
        }
        Ok(frame)
    }

    /// Returns the oldest unanswered fetch.
    fn asked(&self, frame: FrameType, seq: Seq) -> Result<Asked, Violation> {
        match self.asked.front() {
            Some(asked) => Ok(*asked),
            None => Err(Violation::Unsolicited { frame, number: seq.0 }),
        }
    }

    /// Extends a page with gaps, which begins after `after`, up to `to`.
    fn skip(&mut self, after: Seq, to: Seq) -> Result<(), Violation> {
        let last = self.page.last.max(after);
        if to <= last {
            return Err(Violation::SeqOrder { expected: last.next().0, got: to.0 });
        }
        (self.page.first, self.page.last) = (after.next(), to);
        Ok(())
    }

    fn extend(&mut self, from: Seq, to: Seq) -> Result<(), Violation> {
        if self.page.last == Seq(0) {
            if from == Seq(0) {
                return Err(Violation::SeqOrder { expected: 1, got: 0 });
            }
            self.page.first = from;
            self.page.last = to;
            return Ok(());
        }
        advance(&mut self.page.last, from, to)
    }

    pub fn unanswered(&self) -> usize {
        self.asked.len()
    }
}

fn unasked_page(page: &message::Page) -> Violation {
    Violation::Unsolicited { frame: FrameType::Page, number: page.first.0 }
}
