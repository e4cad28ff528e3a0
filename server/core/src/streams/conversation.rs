//! An open conversation stream: sends events, and accepts posts and read positions.
//!
//! The stream has a cursor, the seq up to which everything was sent. It sends the events after the
//! cursor as far as the client has room for them: recent events from the ring in memory, older ones
//! from the store. `Unavailable` stands for events that the account may not see
//! (decision "Every seq is accounted for"). Replay and live events take the same path.

use rove_protocol::error::Violation;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Closed, Confirmed, ConversationUp, Fence, Mark, Message as _, Open, Receipt};
use rove_protocol::registry::{ErrorCode, StreamMode};
use rove_protocol::session::server::Conversation as Protocol;

use super::posts::{Posts, frame_of};
use super::reads::{Next, next, unavailable};
use super::{Confirmation, EventRange, Events, Host, Outcome, Refusal};
use crate::command::{Actor, ConversationCommand, ConversationOutcome, FileCheck};
use crate::conversation::check::Judgement;
use crate::conversation::{MemberRow, View};
use crate::fanout::Held;
use crate::marks::Marks;
use crate::streamed::StreamedReader;

/// The shell calls [`ConversationStream::advance`] after every other call, after a change of the
/// [`Live`](super::Live), and when the stream has more room. `T` is [`Host::Ticket`].
#[derive(Debug)]
pub struct ConversationStream<T> {
    protocol: Protocol,
    id: ConversationId,
    account: AccountId,
    member: MemberRow,
    mode: StreamMode,
    /// The last seq sent, as an event or as unavailable.
    cursor: Seq,
    head: Seq,
    is_reading: bool,
    is_confirming: bool,
    /// Whether the fence is to be raised for the next `Confirm`.
    raises_fence: bool,
    /// `member.left`, once a linearizable read has confirmed it.
    left: Option<Seq>,
    /// True if the stream stays open after the account has left, for its deletions.
    retracts: bool,
    posts: Posts<T>,
    /// Whether the client gets the receipts of other members, and the newest version that it got.
    receipts: bool,
    receipts_version: u64,
    marks: Marks,
    last_mark: Option<Mark>,
    /// The last mark since the account has left. It counts if a confirmation finds a return.
    early_mark: Option<Mark>,
    held: Held,
    /// Present while the client watches streamed messages.
    streamed: Option<StreamedReader>,
    has_input_ended: bool,
    end: End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Open,
    /// The account has left the conversation and was sent everything that it may see.
    Left,
    /// No more posts are read. `Closed` follows when the pending ones are answered.
    Answering,
    Closed,
}

impl<T> ConversationStream<T> {
    pub(super) fn new(
        protocol: Protocol,
        actor: Actor,
        open: &Open,
        view: View,
        mode: StreamMode,
        receipts: bool,
    ) -> Self {
        Self {
            protocol,
            id: open.conversation,
            account: actor.account,
            mode,
            cursor: open.after,
            head: view.row.head,
            is_reading: false,
            is_confirming: false,
            raises_fence: false,
            left: None,
            retracts: open.retracts(),
            posts: Posts::new(actor, open, view.row.backend()),
            receipts,
            receipts_version: 0,
            marks: Marks::new(view.member.read, view.row.member_count),
            last_mark: None,
            early_mark: None,
            held: match mode {
                StreamMode::Pull => Held::Pull,
                _ if open.is_quiet() => Held::Quiet(actor, Seq(0)),
                _ => Held::Live,
            },
            member: view.member,
            streamed: None,
            has_input_ended: false,
            end: End::Open,
        }
    }

    /// Returns how the session's inbox treats the conversation.
    pub fn held(&self) -> Held {
        self.held
    }

    /// Returns whether the stream still follows the log.
    pub fn is_open(&self) -> bool {
        self.end == End::Open
    }

    pub fn wants_frames(&self) -> bool {
        self.is_open() && !self.has_input_ended
    }

    /// Returns whether `Closed` is queued. The shell then passes on no more results.
    pub fn is_closed(&self) -> bool {
        self.end == End::Closed
    }

    /// Returns whether the stream ends after its queued frames.
    pub fn is_done(&self) -> bool {
        self.is_closed() || (self.has_input_ended && self.posts.is_empty())
    }

    /// Handles a frame of the client. `None` is the end of its direction.
    pub fn receive(&mut self, frame: Option<RawFrame>, host: &mut impl Host<Ticket = T>) -> Result<(), Violation> {
        let Some(frame) = frame else {
            self.has_input_ended = true;
            return Ok(());
        };
        let body = frame.body.clone();
        let Some(frame) = ConversationUp::decode(frame)? else { return Ok(()) };
        match self.protocol.on_frame(frame)? {
            // A read that has already begun does not count.
            ConversationUp::Confirm(_) => {
                let raises_fence = std::mem::take(&mut self.raises_fence);
                self.confirm(raises_fence, host);
            }
            ConversationUp::Fence(fence) => {
                self.posts.fence = Some(fence.number);
                self.raises_fence |= fence.raise;
            }
            ConversationUp::Post(post) => self.posts.push(&post, body, host),
            ConversationUp::Mark(mark) => self.mark(&mark, host),
            ConversationUp::WatchStreamed(request) => self.streamed = request.watch.then(StreamedReader::default),
            ConversationUp::StopStreamed(stop) => {
                if self.member.role.may_post() && self.member.gets_events() {
                    host.stop_streamed(stop.writer);
                }
            }
            // The protocol machine rejects a second `Open`.
            ConversationUp::Open(_) => {}
        }
        Ok(())
    }

    fn confirm(&mut self, raises_fence: bool, host: &mut impl Host) {
        self.is_confirming = true;
        let conversation = self.id;
        let account = self.account;
        let writer = self.posts.writer;
        host.confirm(Confirmation { conversation, account, writer, raises_fence });
    }

    /// Handles the result of [`Host::confirm`].
    pub fn confirmed(&mut self, result: Result<(View, PostNo), ErrorCode>, host: &mut impl Host) {
        self.is_confirming = false;
        let (view, last_post_no) = match result {
            Ok(found) => found,
            Err(code) => return self.close(code, host),
        };
        if self.protocol.confirmed() {
            let number = view.member.fence();
            if self.posts.fence.is_some_and(|known| known != number) {
                host.send_answer(Fence { number, raise: false }.to_frame().into());
            }
            let head = view.end().max(self.cursor);
            host.send_answer(Confirmed { head, last_post_no }.to_frame().into());
        }
        self.left = view.member.left;
        self.member = view.member;
        if let Some(mark) = self.early_mark.take() {
            self.report(&mark, host);
        }
    }

    /// Handles the result of [`Host::read_events`].
    pub fn events_read(&mut self, result: Result<Events, ErrorCode>, host: &mut impl Host) {
        self.is_reading = false;
        match result {
            Ok(events) => {
                self.cursor = events.last;
                host.send(events.frames(&self.member));
            }
            Err(code) => self.close(code, host),
        }
    }

    /// Handles the result of [`Host::check_files`].
    pub fn files_checked(&mut self, result: Result<FileCheck, ErrorCode>, host: &mut impl Host<Ticket = T>) {
        self.posts.checked(result, host);
    }

    /// Handles a result of [`Host::ask`]. An error leaves the number of the post free.
    pub fn judged(&mut self, number: u64, result: &Result<Judgement, ErrorCode>, host: &mut impl Host<Ticket = T>) {
        self.posts.judged(number, result, host);
    }

    /// Returns the ticket of the post that is answered next, or why that post was not proposed.
    pub fn oldest_post(&mut self) -> Option<Result<&mut T, Refusal>> {
        self.posts.oldest()
    }

    /// Answers the post of [`ConversationStream::oldest_post`].
    pub fn answer(&mut self, outcome: &Outcome, host: &mut impl Host) {
        let Some((post_no, reason)) = self.posts.pop() else { return };
        if let Ok(ConversationOutcome::Posted(posted)) = outcome
            && posted.read
        {
            self.marks.moved_by_post(posted.seq);
            if let Held::Quiet(actor, reported) = self.held
                && reported.next() == posted.seq
            {
                self.held = Held::Quiet(actor, posted.seq);
                host.hold(self.held);
            }
        }
        if self.protocol.answered(post_no) {
            host.send_answer(frame_of(post_no, outcome, reason.as_deref()));
        }
    }

    /// Records how far the client has received and read, at most up to the head.
    fn mark(&mut self, mark: &Mark, host: &mut impl Host) {
        self.head = self.head.max(host.live().head());
        self.hold_after(mark, host);
        self.report(mark, host);
    }

    fn report(&mut self, mark: &Mark, host: &mut impl Host) {
        if !self.member.is_member() {
            self.early_mark = Some(mark.clone());
            return;
        }
        if self.receipts {
            self.marks.report_delivered(mark.delivered.min(self.head));
        }
        self.marks.report_read(mark.read.min(self.head));
        host.await_turn(&self.marks);
    }

    /// Decides whether the inbox entry for a mark may wait. A client that has not read all that it
    /// has may need new counts. One that marks beyond the head does not know the result.
    fn hold_after(&mut self, mark: &Mark, host: &mut impl Host) {
        let Held::Quiet(actor, reported) = self.held else { return };
        if self.last_mark.replace(mark.clone()).as_ref() == Some(mark) {
            self.held = Held::Live;
        } else if mark.read == mark.delivered && mark.read <= self.head {
            self.held = Held::Quiet(actor, reported.max(mark.read));
        }
        host.hold(self.held);
    }

    /// Passes on the client's positions at the time of [`Host::await_turn`].
    pub fn take_turn(&mut self, now_ms: u64, host: &mut impl Host) {
        let delivered = self.marks.take_turn(now_ms, |read| propose_read(self.id, self.account, read, host));
        host.await_turn(&self.marks);
        self.show_delivered(delivered, host);
    }

    /// Handles the result of [`Host::watch_mark`]. A node without a leader gives up the command,
    /// and a partition may not know yet that a suspension has ended.
    pub fn mark_answered(&mut self, outcome: &Outcome, host: &mut impl Host) {
        if matches!(outcome, Err(_) | Ok(ConversationOutcome::Failed(ErrorCode::Revoked))) {
            self.marks.proposal_lost();
            host.await_turn(&self.marks);
        }
    }

    /// Passes on the last positions of a stream that ends, for whatever reason.
    pub fn finish(&mut self, host: &mut impl Host) {
        let delivered = self.marks.finish(|read| propose_read(self.id, self.account, read, host));
        self.show_delivered(delivered, host);
    }

    fn show_delivered(&self, delivered: Option<Seq>, host: &mut impl Host) {
        if let Some(delivered) = delivered
            && self.member.is_member()
        {
            host.show_delivered(delivered);
        }
    }

    /// Queues what is due. Closes the stream of an account that has left, after its posts are
    /// answered.
    ///
    /// Posts that arrived with `Open` may still be unread then. `arrived` returns the next frame
    /// without waiting. At most [`limits::UNANSWERED_POSTS`] are read, so a client that keeps
    /// posting cannot keep the stream open.
    pub fn advance<E: From<Violation>>(
        &mut self,
        mut arrived: impl FnMut() -> Result<Option<RawFrame>, E>,
        host: &mut impl Host<Ticket = T>,
    ) -> Result<(), E> {
        if self.wants_frames() {
            self.fill(host);
        }
        if self.end == End::Left {
            self.end = End::Answering;
            for _ in 0..limits::UNANSWERED_POSTS {
                let Some(frame) = arrived()? else { break };
                self.receive(Some(frame), host)?;
            }
        }
        if self.end == End::Answering && self.posts.is_empty() {
            self.close(ErrorCode::Forbidden, host);
        }
        Ok(())
    }

    /// Queues the events after the cursor, then receipts and streamed texts, while there is room.
    fn fill(&mut self, host: &mut impl Host) {
        let live = host.live();
        if live.has_ended() {
            // The state was replaced, so events are missing. The client reopens the conversation.
            return self.close(ErrorCode::Behind, host);
        }
        self.head = self.head.max(live.head());
        // The stream stops at the end of the stay that it knows. A confirmation brings later ones.
        let removals = live.removals(self.account);
        if self.member.left.is_none() && removals.last > self.member.joined {
            if removals.before > self.member.joined {
                // This stay may have ended even earlier. The next stream reads the row again.
                return self.close(ErrorCode::Behind, host);
            }
            self.member.left = Some(removals.last);
        }
        if let Some(hidden) = live.hidden(self.account) {
            self.member.hidden = hidden;
        }
        if self.mode == StreamMode::Pull {
            self.send_streamed(host);
            return self.check_left(host);
        }
        let end = self.member.end(self.head);
        while !self.is_reading && host.room() > 0 {
            match next(&self.member, self.cursor, end) {
                Next::Nothing => break,
                Next::Hidden(to) => {
                    host.send(unavailable(&self.member, self.cursor.next(), to));
                    self.cursor = to;
                }
                Next::Visible(to) => self.send_events(to, host),
            }
        }
        if !self.is_reading && self.cursor >= end && self.member.left.is_some() {
            return self.check_left(host);
        }
        if self.receipts && host.room() > 0 && host.live().is_mutual() {
            self.send_receipts(host);
        }
        if self.cursor >= end {
            self.send_streamed(host);
        }
    }

    fn send_streamed(&mut self, host: &mut impl Host) {
        if let Some(reader) = &mut self.streamed
            && self.member.is_member()
            && self.member.gets_events()
            && host.room() > 0
        {
            let frames = host.streamed_frames(reader, self.head, self.member.joined);
            if !frames.is_empty() {
                host.send(frames.into());
            }
        }
    }

    /// Queues events from the ring, or starts a read from the store.
    fn send_events(&mut self, to: Seq, host: &mut impl Host) {
        let max_bytes = host.room();
        let mut frames = host.live().tail_for(self.cursor, max_bytes, |message| self.member.may_see(message)).frames;
        if frames.is_empty() {
            self.is_reading = true;
            return host.read_events(EventRange { conversation: self.id, from: self.cursor.next(), to, max_bytes });
        }
        frames.truncate(usize::try_from(to.0 - self.cursor.0).unwrap_or(usize::MAX));
        self.cursor = Seq(self.cursor.0 + frames.len() as u64);
        host.send_recent(frames);
    }

    fn send_receipts(&mut self, host: &mut impl Host) {
        let (marks, version) = host.live().marks_since(self.receipts_version, self.account);
        self.receipts_version = version;
        for (account, mark) in marks {
            if host.shows_activity(account) {
                host.send(Receipt { account, delivered: mark.delivered, read: mark.read }.to_frame().into());
            }
        }
    }

    /// Ends the stream if the account has left. The replica may lag, and the account may be a
    /// member again. The client would then discard its queued posts, so a linearizable read comes
    /// first.
    fn check_left(&mut self, host: &mut impl Host) {
        if self.member.left.is_none() || self.retracts {
            return;
        }
        if self.left == self.member.left {
            self.end = End::Left;
        } else if !self.is_confirming {
            self.confirm(false, host);
        }
    }

    /// Queues `Closed`. The client sends its pending posts again on the next stream.
    fn close(&mut self, code: ErrorCode, host: &mut impl Host) {
        host.send(Closed { code, last_seq: self.cursor }.to_frame().into());
        self.end = End::Closed;
    }
}

fn propose_read(conversation: ConversationId, account: AccountId, read: Seq, host: &mut impl Host) -> bool {
    host.propose(&ConversationCommand::MarkRead { conversation, account, read })
        .map(|ticket| host.watch_mark(ticket))
        .is_ok()
}
