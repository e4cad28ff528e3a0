//! Serves a conversation stream: sends events, and accepts posts and read positions.
//!
//! The stream has a cursor, the seq up to which everything was sent. It sends the events after the
//! cursor as far as the client has room for them: recent events from the ring in memory, older ones
//! from the store. `Unavailable` stands for events that the account may not see (D3). Replay and
//! live events take the same path.
//!
//! Posts are proposed in the order in which they arrive. Their answers are written before queued
//! events. Reading never waits for writing, so a client that does not read delays only its own
//! events (D6).

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use rove_core::apply_version::WITH_FENCES;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{MemberRow, read};
use rove_core::fanout::Held;
use rove_protocol::error::Violation;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{
    Closed, Confirmed, ConversationUp, Fence, Mark, Message as _, Open, Opened, Post, Receipt,
};
use rove_protocol::registry::{ErrorCode, StreamMode};
use rove_protocol::session::server::Conversation as Machine;
use rove_protocol::transport::ReadError;
use rove_quic::Carrier;
use tokio::sync::watch;
use tokio::time::Instant;

use super::control::{self, Refusal};
use super::files;
use super::frames::{Duplex, Incoming, Outgoing};
use super::hub::OpenLive;
use super::marks::Marker;
use super::pending::{Outcome, Pending, Proposal, frame_of};
use super::session::Session;
use super::stall;
use super::view::{self, Next, Page, View};
use crate::limits::Limit;

/// A linearizable read of the view and of the writer's last post number.
type Confirmation = Pin<Box<dyn Future<Output = Result<(View, PostNo), ErrorCode>> + Send>>;

type PageRead = Pin<Box<dyn Future<Output = Result<Page, ErrorCode>> + Send>>;

pub(super) async fn serve(session: Arc<Session>, duplex: Box<Duplex>) -> Result<(), ReadError> {
    let Duplex { mut incoming, mut outgoing, counted: _counted } = *duplex;
    let mut machine = Machine::new(&session.limits);
    let open = loop {
        let Some(frame) = incoming.next().await? else { return Ok(()) };
        let Some(frame) = ConversationUp::decode(frame).map_err(Violation::from)? else { continue };
        match machine.on_frame(frame)? {
            ConversationUp::Open(open) => break open,
            // The protocol machine rejects all other frames here.
            _ => return Ok(()),
        }
    };
    match Box::pin(Stream::open(&session, &open)).await {
        Ok((mut stream, opened)) => {
            machine.opened();
            // Queued as an answer, so that it is written before any event.
            outgoing.answer(opened.to_frame());
            Box::pin(stream.run(&mut machine, &mut incoming, &mut outgoing)).await?;
            if stream.end == End::Closed && session.connection.carrier() == Carrier::WebTransport {
                drop(stream);
                Box::pin(incoming.linger()).await;
            }
            Ok(())
        }
        Err(code) => {
            outgoing.event(Closed { code, last_seq: open.after }.to_frame());
            // Both directions end. Posts that came together with `Open` are not read.
            let _ = outgoing.flush().await;
            outgoing.finish();
            incoming.stop(code);
            Ok(())
        }
    }
}

struct Stream {
    session: Arc<Session>,
    live: OpenLive,
    changed: watch::Receiver<u64>,
    id: ConversationId,
    writer: WriterId,
    /// The fence of the next posts, as the client has named it.
    fence: Option<u64>,
    /// Whether the fence is to be raised for the next `Confirm`.
    raises_fence: bool,
    member: MemberRow,
    mode: StreamMode,
    /// The last seq sent, as an event or as unavailable.
    cursor: Seq,
    head: Seq,
    page: Option<PageRead>,
    confirmation: Option<Confirmation>,
    /// `member.left`, once a linearizable read has confirmed it.
    left: Option<Seq>,
    pending: Pending,
    /// The post that was refused by a rate limit. Later ones are refused until it comes again:
    /// the log would reject them as a gap.
    limited: Option<PostNo>,
    /// Whether the client gets the receipts of other members, and the newest version that it got.
    receipts: bool,
    receipts_version: u64,
    marker: Marker,
    opened: Instant,
    ended: bool,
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

impl Stream {
    async fn open(session: &Arc<Session>, open: &Open) -> Result<(Self, Opened), ErrorCode> {
        let (id, writer) = (open.conversation, open.writer);
        // Subscribe before reading the store, so that no event is missed in between.
        let live = session.edge.hub.open(id);
        let changed = live.subscribe();
        let hub = session.edge.hub.clone();
        let known = open.known();
        let read_more = move |state: &crate::storage::state::StateDb, partition, view: &View| {
            let has_known = known.map_or(Ok(true), |known| view::has_event(state, partition, id, &known))?;
            // An account that has left gets its events sent even in a large group: its log has an
            // end.
            let mode = if view.row.is_encrypted() {
                StreamMode::Encrypted
            } else if view.member.is_member() {
                hub.mode(partition, id, view.row.member_count)
            } else {
                StreamMode::Live
            };
            let last_post_no = read::last_post_no(state, partition, id, writer)?;
            let members = if view.row.member_count <= limits::RECEIPT_MEMBERS {
                read::members(state, partition, id, AccountId(0), limits::RECEIPT_MEMBERS as usize)?
            } else {
                Vec::new()
            };
            Ok((has_known, mode, last_post_no, members))
        };
        let seen = open.seen.max(open.after);
        let (view, (has_known, mode, last_post_no, members)) = view::view_at(session, id, seen, read_more).await?;
        if !has_known {
            return Err(ErrorCode::LogReplaced);
        }
        live.found_mutual(view.row.consent.is_mutual());
        let receipts = view.row.member_count <= limits::RECEIPT_MEMBERS && view.member.is_member();
        if receipts {
            live.want_receipts();
            for (account, row) in members {
                live.mark(account, session.edge.hub.delivered_to(id, account).min(view.row.head), row.read);
            }
        }
        let opened = Opened {
            head: view.end().max(open.after),
            last_post_no,
            mode,
            epoch: 1,
            role: view.member.role,
            read: view.read_position(),
            member_count: view.row.member_count,
        };
        session.subscriber.opened(id, if mode == StreamMode::Pull { Held::Pull } else { Held::Live });
        let stream = Self {
            session: session.clone(),
            live,
            changed,
            id,
            writer,
            mode,
            cursor: open.after,
            fence: open.fence(),
            raises_fence: false,
            head: view.row.head,
            page: None,
            confirmation: None,
            left: None,
            pending: Pending::new(session.clone(), id),
            limited: None,
            receipts,
            receipts_version: 0,
            marker: Marker::new(id, view.member.read),
            opened: Instant::now(),
            member: view.member,
            ended: false,
            end: End::Open,
        };
        Ok((stream, opened))
    }

    async fn run(
        &mut self,
        machine: &mut Machine,
        incoming: &mut Incoming,
        outgoing: &mut Outgoing,
    ) -> Result<(), ReadError> {
        loop {
            // `fill` handles every change up to here.
            self.changed.mark_unchanged();
            self.fill(outgoing);
            self.leave(machine, incoming, outgoing)?;
            // QUIC usually takes the frames at once. Then nothing else has to be polled for them.
            if !outgoing.is_empty()
                && let Some(written) = outgoing.write_some().now_or_never()
            {
                written?;
                stall::written(&self.session);
                continue;
            }
            if outgoing.is_empty() && (self.end == End::Closed || (self.ended && self.pending.is_empty())) {
                outgoing.finish();
                return Ok(());
            }
            let answers_fit = outgoing.answers_waiting() < limits::UNANSWERED_POSTS;
            tokio::select! {
                frame = incoming.next(), if !self.ended && self.end == End::Open => match frame? {
                    Some(frame) => self.frame(machine, frame)?,
                    None => self.ended = true,
                },
                written = outgoing.write_some(), if !outgoing.is_empty() => {
                    written?;
                    stall::written(&self.session);
                }
                (post_no, outcome) = self.pending.answered(), if answers_fit && self.end != End::Closed => {
                    self.answer(machine, outgoing, post_no, &outcome);
                    self.ready_answers(machine, outgoing);
                }
                read = result_of(&mut self.confirmation), if answers_fit && self.end != End::Closed => {
                    self.confirmation = None;
                    match read {
                        Ok(read) => self.confirmed(machine, outgoing, read),
                        Err(code) => self.close(outgoing, code),
                    }
                }
                page = result_of(&mut self.page) => {
                    self.page = None;
                    match page {
                        Ok(page) => {
                            self.cursor = page.last;
                            self.session.edge.stats().events_sent.inc_by(page.events);
                            outgoing.event(page.frames);
                        }
                        Err(code) => self.close(outgoing, code),
                    }
                }
                // Cannot fail: `self.live` owns the sender. An event and its answer share a write.
                _ = self.changed.changed(), if self.end == End::Open => self.ready_answers(machine, outgoing),
                delivered = self.marker.next_turn(&self.session) => self.show_delivered(delivered),
            }
        }
    }

    fn frame(&mut self, machine: &mut Machine, frame: RawFrame) -> Result<(), ReadError> {
        let body = frame.body.clone();
        let Some(frame) = ConversationUp::decode(frame).map_err(Violation::from)? else { return Ok(()) };
        match machine.on_frame(frame)? {
            // A read that has already begun does not count.
            ConversationUp::Confirm(_) => {
                let raises_fence = std::mem::take(&mut self.raises_fence);
                self.confirm(raises_fence);
            }
            ConversationUp::Fence(fence) => {
                self.fence = Some(fence.number);
                self.raises_fence |= fence.raise;
            }
            ConversationUp::Post(post) => self.post(&post, body),
            ConversationUp::Mark(mark) => self.mark(&mark),
            // The protocol machine rejects a second `Open`.
            ConversationUp::Open(_) => {}
        }
        Ok(())
    }

    fn confirm(&mut self, raises_fence: bool) {
        self.confirmation = Some(Box::pin(view::confirmed(self.session.clone(), self.id, self.writer, raises_fence)));
    }

    fn confirmed(&mut self, machine: &mut Machine, outgoing: &mut Outgoing, (view, last_post_no): (View, PostNo)) {
        if machine.confirmed() {
            let number = view.member.fence();
            if self.fence.is_some_and(|known| known != number) {
                outgoing.answer(Fence { number, raise: false }.to_frame());
            }
            let head = view.end().max(self.cursor);
            outgoing.answer(Confirmed { head, last_post_no }.to_frame());
        }
        self.left = view.member.left;
        self.member = view.member;
    }

    fn post(&mut self, post: &Post, body: Bytes) {
        self.session.edge.stats().posts.inc();
        let (command, mentions) = (self.command(post.post_no, body), post.mentions.len());
        if mentions > 0 && command.is_ok() {
            self.session.edge.hub.limits().mentioned(self.session.account(), mentions, self.session.node.now_ms());
        }
        let files = files::of_post(&self.session, post);
        self.pending.push(post.post_no, command.map(|command| Proposal { command, files }));
    }

    /// Returns the command for a post, unless a limit refuses it.
    fn command(&mut self, post_no: PostNo, post: Bytes) -> Result<ConversationCommand, Refusal> {
        if self.writer.is_derived() {
            return Err(ErrorCode::WriterTaken.into());
        }
        let edge = &self.session.edge;
        let limited = match self.limited {
            Some(first) if post_no > first => {
                edge.stats().refusals.unless_free(Limit::Posts, u64::from(control::RETRY_AFTER_MS))
            }
            _ => edge.hub.limits().post(self.session.account(), self.id, post.len(), edge.node.now_ms()),
        };
        if let Err(too_often) = limited {
            self.limited.get_or_insert(post_no);
            return Err(too_often.into());
        }
        self.limited = None;
        let (conversation, actor, writer) = (self.id, self.session.actor(), self.writer);
        Ok(match self.fence.filter(|_| edge.node.apply_version() >= WITH_FENCES) {
            Some(fence) => ConversationCommand::FencedPost { conversation, actor, writer, post, fence },
            None => ConversationCommand::Post { conversation, actor, writer, post },
        })
    }

    /// Queues the answers that are ready.
    fn ready_answers(&mut self, machine: &mut Machine, outgoing: &mut Outgoing) {
        while !self.pending.is_empty() && outgoing.answers_waiting() < limits::UNANSWERED_POSTS {
            let Some((post_no, outcome)) = self.pending.answered().now_or_never() else { break };
            self.answer(machine, outgoing, post_no, &outcome);
        }
    }

    fn answer(&mut self, machine: &mut Machine, outgoing: &mut Outgoing, post_no: PostNo, outcome: &Outcome) {
        if let Ok(ConversationOutcome::Posted(posted)) = outcome
            && posted.read
        {
            self.marker.moved_by_post(posted.seq);
        }
        if machine.answered(post_no) {
            outgoing.answer(frame_of(post_no, outcome));
        }
    }

    /// Records how far the client has received and read, at most up to the head.
    fn mark(&mut self, mark: &Mark) {
        self.head = self.head.max(self.live.head());
        let (delivered, read) = (mark.delivered.min(self.head), mark.read.min(self.head));
        if !self.member.is_member() {
            return;
        }
        self.marker.report(self.receipts.then_some(delivered), read);
    }

    /// Tells the other members how far this device has received the conversation.
    fn show_delivered(&self, delivered: Option<Seq>) {
        if let Some(delivered) = delivered.filter(|_| self.member.is_member()) {
            self.live.mark_and_wake(self.session.account(), delivered, Seq(0));
        }
    }

    /// Queues the events after the cursor, then receipts, as far as the stream has room.
    fn fill(&mut self, outgoing: &mut Outgoing) {
        if self.end != End::Open || self.ended {
            return;
        }
        if self.live.has_ended() {
            // The state was replaced, so events are missing. The client reopens the conversation.
            self.close(outgoing, ErrorCode::Behind);
            return;
        }
        self.head = self.head.max(self.live.head());
        if let Some(left) = self.live.gone(self.session.account()) {
            self.member.left = Some(left);
        }
        if let Some(hidden) = self.live.hidden(self.session.account()) {
            self.member.hidden = hidden;
        }
        if self.mode == StreamMode::Pull {
            return self.check_left();
        }
        let end = self.member.end(self.head);
        while self.page.is_none() && outgoing.room() > 0 {
            match view::next(&self.member, self.cursor, end) {
                Next::Nothing => break,
                Next::Hidden(to) => {
                    outgoing.event(view::unavailable(&self.member, self.cursor.next(), to));
                    self.cursor = to;
                }
                Next::Visible(to) => self.events(outgoing, to),
            }
        }
        if self.page.is_none() && self.cursor >= end && self.member.left.is_some() {
            return self.check_left();
        }
        if self.receipts && outgoing.room() > 0 && self.live.is_mutual() {
            let (hub, own) = (&self.session.edge.hub, self.session.account());
            let (marks, version) = self.live.marks_since(self.receipts_version, own);
            self.receipts_version = version;
            for (account, mark) in marks.into_iter().filter(|(account, _)| hub.shows_activity(*account, own)) {
                outgoing.event(Receipt { account, delivered: mark.delivered, read: mark.read }.to_frame());
            }
        }
    }

    /// Ends the stream if the account has left. The replica may lag, and the account may be a
    /// member again. The client would then discard its queued posts, so a linearizable read comes
    /// first.
    fn check_left(&mut self) {
        if self.member.left.is_none() {
            return;
        }
        if self.left == self.member.left {
            self.end = End::Left;
        } else if self.confirmation.is_none() {
            self.confirm(false);
        }
    }

    /// Queues events from the ring, or starts a read from the store.
    fn events(&mut self, outgoing: &mut Outgoing, to: Seq) {
        let mut tail = self.live.tail(self.cursor, outgoing.room());
        let due = usize::try_from(to.0 - self.cursor.0).unwrap_or(usize::MAX);
        if tail.frames.is_empty() {
            self.session.edge.stats().ring_misses.inc();
            let read = view::page(self.session.clone(), self.id, self.cursor.next(), to, outgoing.room());
            self.page = Some(Box::pin(read));
            return;
        }
        tail.frames.truncate(due);
        let (stats, now) = (self.session.edge.stats(), Instant::now());
        stats.events_sent.inc_by(tail.frames.len() as u64);
        for batch in tail.frames.chunk_by(|one, next| one.1 == next.1) {
            let published = Instant::from_std(batch[0].1);
            // An older event has waited for the client, not for this node.
            if published >= self.opened {
                stats.delivery_duration_seconds.observe_many(now.duration_since(published), batch.len());
            }
        }
        for (frame, _) in tail.frames {
            outgoing.event(frame);
            self.cursor = self.cursor.next();
        }
    }

    /// Closes the stream of an account that has left, after its posts are answered.
    ///
    /// Posts that arrived with `Open` may still be unread. At most [`limits::UNANSWERED_POSTS`]
    /// frames are read here, so a client that keeps posting cannot keep the stream open.
    fn leave(
        &mut self,
        machine: &mut Machine,
        incoming: &mut Incoming,
        outgoing: &mut Outgoing,
    ) -> Result<(), ReadError> {
        if self.end == End::Left {
            self.end = End::Answering;
            for _ in 0..limits::UNANSWERED_POSTS {
                let Some(frame) = incoming.next().now_or_never() else { break };
                let Some(frame) = frame? else { break };
                self.frame(machine, frame)?;
            }
        }
        if self.end == End::Answering && self.pending.is_empty() {
            self.close(outgoing, ErrorCode::Forbidden);
        }
        Ok(())
    }

    /// Queues `Closed`. The client sends its pending posts again on the next stream.
    fn close(&mut self, outgoing: &mut Outgoing, code: ErrorCode) {
        outgoing.event(Closed { code, last_seq: self.cursor }.to_frame());
        self.end = End::Closed;
        self.page = None;
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.session.subscriber.closed(self.id);
        let delivered = self.marker.finish(&self.session);
        self.show_delivered(delivered);
    }
}

/// Waits for the result of a read. Never returns if there is none.
async fn result_of<T>(read: &mut Option<Pin<Box<dyn Future<Output = T> + Send>>>) -> T {
    match read {
        Some(read) => read.await,
        None => std::future::pending().await,
    }
}
