//! The streams of conversations. They bring events, and send posts.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::{Confirm, Confirmed, ConversationDown, Fence, Limits, Message as _, Opened};
use rove_protocol::registry::{ErrorCode, StreamMode};
use rove_protocol::session::client as machines;

use super::Conversations;
use super::table::{Conversation, Next};
use crate::client::io::{ConversationsEvent, Io, Kind, Output};
use crate::client::{Action, Note, StreamId};
use crate::outbox::Effects;
use crate::reconnect::Backoff;
use crate::streams::Streams;

/// More posts are added to a transmission until it has this many bytes.
const SEND_BYTES: usize = limits::FRAME;
/// Bound of the wait before a stream is opened again that the server has ended.
const REOPEN_CAP_MS: u64 = 15_000;
/// The wait before a conversation is opened again if the account is not a member. An inbox entry
/// reports a change earlier, unless it is lost.
const SHUT_OUT_MS: u64 = 60_000;
/// An inbox entry or a new post ends a wait that is longer than this: the reason for it may be
/// gone.
const LONG_MS: u64 = 1_000;

/// A conversation that has or gets a stream in this session.
#[derive(Debug)]
struct Subscription {
    /// The stream, or when to open one.
    stream: Result<StreamId, u64>,
    backoff: Backoff,
    opened_at_ms: u64,
    /// When to check for something to send, if nothing happens before.
    look_at_ms: Option<u64>,
    is_pulling: bool,
}

#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    all: BTreeMap<ConversationId, Subscription>,
    pub(super) wanted: Streams,
    /// Conversations that may have something to send.
    pub(super) touched: BTreeSet<ConversationId>,
    /// Whether the conversations have to be selected again.
    pub(super) reselect: bool,
}

impl Subscriptions {
    pub(super) fn ids(&self) -> impl Iterator<Item = ConversationId> {
        self.all.keys().copied()
    }

    pub(super) fn welcomed(&mut self) {
        self.reselect = true;
        // `Opened` may have overtaken `Welcome`, and may need no confirmation.
        self.touched.extend(self.all.keys());
    }
}

impl Conversations {
    /// Returns the limits of the session. Before `Welcome`, these are the limits that every server
    /// grants.
    fn limits(&self) -> Limits {
        self.session.as_ref().map_or_else(Limits::default, |session| session.limits.clone())
    }

    pub(crate) fn open(&mut self, id: ConversationId) {
        self.table.get_or_add(id);
        self.subscriptions.wanted.opened(id);
        self.want_stream(id);
        self.subscriptions.reselect = true;
    }

    pub(crate) fn release(&mut self, id: ConversationId) {
        self.subscriptions.wanted.dropped(id);
        self.subscriptions.reselect = true;
    }

    /// Requests a stream for the conversation if something has to be sent or received.
    pub(super) fn want_stream(&mut self, id: ConversationId) {
        if let Some(conv) = self.table.get(id) {
            self.subscriptions.reselect |= self.subscriptions.wanted.set_unsent(id, conv.has_unsent());
            let follows_keys = self.follows_keys(conv);
            self.subscriptions.reselect |= self.subscriptions.wanted.set_follows_keys(id, follows_keys);
            self.subscriptions.reselect |= self.subscriptions.wanted.set_behind(id, !conv.row.held.is_up_to_date());
        }
    }

    pub(crate) fn sent(&mut self, id: ConversationId) {
        self.subscriptions.touched.insert(id);
    }

    /// Reports an event of this age, or typing. Only conversations with a stream count: in a large
    /// group, all members that are online would otherwise send heartbeats after each message.
    pub(super) fn conversation_active(&self, io: &mut Io, id: ConversationId, age_ms: u64) {
        if self.subscriptions.all.contains_key(&id) {
            io.emit(Output::Conversations(ConversationsEvent::Active { age_ms }));
        }
    }

    pub(super) fn has_stream(&self, id: ConversationId) -> bool {
        self.subscriptions.all.get(&id).is_some_and(|subscription| subscription.stream.is_ok())
    }

    /// Checks the conversation's stream again. Ends a long wait for a new one, because its reason
    /// may be gone.
    pub(super) fn wake(&mut self, io: &Io, id: ConversationId) {
        self.subscriptions.touched.insert(id);
        let now_ms = io.now_ms();
        if let Some(Subscription { stream: Err(at_ms), .. }) = self.subscriptions.all.get_mut(&id)
            && *at_ms > now_ms + LONG_MS
        {
            *at_ms = now_ms;
        }
    }

    /// Ends the wait for a new stream: the last one has not failed.
    pub(super) fn open_stream_now(&mut self, id: ConversationId) {
        self.subscriptions.touched.insert(id);
        if let Some(subscription) = self.subscriptions.all.get_mut(&id).filter(|one| one.stream.is_err()) {
            (subscription.stream, subscription.backoff) = (Err(0), Backoff::new(REOPEN_CAP_MS));
        }
    }

    pub(super) fn subscriptions_lost(&mut self, io: &mut Io) {
        for id in std::mem::take(&mut self.subscriptions.all).into_keys() {
            self.table.session_lost(io, id);
        }
    }

    /// Opens and closes streams so that the selected conversations have one. Sends what is due.
    pub(super) fn advance_subscriptions(&mut self, io: &mut Io) {
        let touched = std::mem::take(&mut self.subscriptions.touched);
        if self.connection.is_none() {
            return;
        }
        if std::mem::take(&mut self.subscriptions.reselect) {
            self.reselect(io);
        }
        let now_ms = io.now_ms();
        let mut due = Vec::new();
        let mut next_ms = u64::MAX;
        for (id, subscription) in &self.subscriptions.all {
            let at_ms = match subscription.stream {
                Ok(_) if touched.contains(id) => now_ms,
                Ok(_) => subscription.look_at_ms.unwrap_or(u64::MAX),
                Err(_) if self.table.get(*id).is_some_and(Conversation::awaits_consent) => u64::MAX,
                Err(_) if self.holds_stream(*id) => u64::MAX,
                Err(at_ms) => at_ms,
            };
            if at_ms <= now_ms {
                due.push(*id);
            } else {
                next_ms = next_ms.min(at_ms);
            }
        }
        io.wake_at(next_ms);
        for id in due {
            self.create_again(id);
            if !self.has_stream(id) && !self.is_healing(id) {
                self.open_conversation(io, id);
            }
            self.send_posts(io, id);
        }
    }

    fn reselect(&mut self, io: &mut Io) {
        let selection = self.subscriptions.wanted.selection(usize::from(self.limits().conversation_streams));
        let all: Vec<ConversationId> = self.subscriptions.all.keys().copied().collect();
        for id in all.into_iter().filter(|id| !selection.contains(id)) {
            if let Some(Subscription { stream: Ok(stream), .. }) = self.subscriptions.all.remove(&id) {
                io.end_stream(stream, Action::Finish);
            }
            self.table.outbox(id).stream_lost();
            // The stream may not have sent its last `Mark`.
            self.plan_report(io, id);
        }
        for id in selection {
            self.subscriptions.all.entry(id).or_insert_with(|| Subscription {
                stream: Err(0),
                backoff: Backoff::new(REOPEN_CAP_MS),
                opened_at_ms: 0,
                look_at_ms: None,
                is_pulling: false,
            });
        }
    }

    fn open_conversation(&mut self, io: &mut Io, id: ConversationId) {
        let Some(connection) = self.connection else { return };
        let limits = self.limits();
        let open = self.table.stream_opening(id, usize::from(limits.unanswered_posts));
        let machine = machines::Conversation::with_limits(open.after, &limits);
        let stream = io.open_stream(connection, Kind::Conversation(id, machine));
        if let Some(stream) = io.stream(stream) {
            // Posts with stored numbers follow in the same flight.
            open.put_frame(&mut stream.out);
        }
        let now_ms = io.now_ms();
        if let Some(subscription) = self.subscriptions.all.get_mut(&id) {
            subscription.stream = Ok(stream);
            subscription.opened_at_ms = now_ms;
            subscription.is_pulling = false;
        }
    }

    /// Numbers posts, and sends those whose numbers are stored. Also sends a `Mark` that is due,
    /// and fetches new events of a large group.
    fn send_posts(&mut self, io: &mut Io, id: ConversationId) {
        let is_old_server = self.session.as_ref().is_some_and(|session| session.minor == 0);
        if is_old_server && let Some((last_post_no, head)) = self.table.outbox(id).unconfirmed() {
            self.table.confirmed(io, id, &Confirmed { head, last_post_no });
            self.table.caught_up(io, id);
        }
        self.advance_group(io, id);
        let mut effects = Effects::default();
        self.table.outbox(id).number(&mut effects);
        if !effects.changes.is_empty() {
            self.table.outbox_effects(io, id, effects);
        }
        let now_ms = io.now_ms();
        let Some(subscription) = self.subscriptions.all.get_mut(&id) else { return };
        subscription.look_at_ms = None;
        let Ok(stream_id) = subscription.stream else { return };
        let Some(stream) = io.stream(stream_id).filter(|stream| !stream.is_sending()) else { return };
        let Kind::Conversation(_, machine) = &mut stream.kind else { return };
        let Some((fence, read_sent)) = self.table.get(id).map(|conv| (conv.transit.fence, conv.row.read_sent)) else {
            return;
        };
        let outbox = self.table.outbox(id);
        let mut is_misused = false;
        if !is_old_server && outbox.needs_confirmation() {
            is_misused |= machine.confirms().is_err();
            if outbox.has_old_posts() {
                Fence { number: fence, raise: true }.put_frame(&mut stream.out);
            }
            Confirm {}.put_frame(&mut stream.out);
        }
        while stream.out.len() < SEND_BYTES
            && let Some(post) = outbox.next_to_send(now_ms)
        {
            // The outbox has the same limit. If they ever disagree, a new stream resolves it.
            is_misused |= machine.posted(post.post_no).is_err();
            post.put_frame(&mut stream.out);
        }
        let mark_ms = match self.table.next_mark(id, now_ms) {
            Ok(mark) => {
                mark.put_frame(&mut stream.out);
                None
            }
            Err(due_ms) => due_ms,
        };
        let conv = self.table.get_or_add(id);
        let has_marked = conv.row.read_sent > read_sent;
        subscription.look_at_ms = [conv.outbox.retry_at_ms(now_ms), mark_ms].into_iter().flatten().min();
        let look_at_ms = subscription.look_at_ms;
        let is_behind = machine.is_open() && conv.transit.pulls && !conv.row.held.is_up_to_date();
        let pulls = is_behind && !subscription.is_pulling;
        subscription.is_pulling |= pulls;
        if is_misused || conv.outbox.wants_reopen() {
            return self.reopen(io, id);
        }
        if has_marked {
            self.table.store_row(io, id);
        }
        if let Some(look_at_ms) = look_at_ms {
            io.wake_at(look_at_ms);
        }
        if io.stream(stream_id).is_some_and(|stream| !stream.out.is_empty()) {
            io.emit(Output::Conversations(ConversationsEvent::Awaits));
            io.transmit(stream_id);
        }
        if pulls {
            self.pull(id);
        }
    }

    /// Handles a frame of a conversation's stream. Returns whether the outbox has to be updated.
    pub(crate) fn conversation_frame(&mut self, io: &mut Io, id: ConversationId, frame: ConversationDown) -> bool {
        let (now_ms, random) = (io.now_ms(), io.random());
        let mut effects = Effects::default();
        let (next, moved) = match frame {
            ConversationDown::Opened(opened) => (self.opened(io, id, &opened), false),
            ConversationDown::Confirmed(confirmed) => {
                self.table.confirmed(io, id, &confirmed);
                (Next::Continue, true)
            }
            ConversationDown::Fence(fence) => {
                self.repeat_fence(io, id, fence.number);
                (Next::Continue, false)
            }
            ConversationDown::Event(event) => {
                let age_ms = self.expiry_time_ms(io).saturating_sub(event.time_ms);
                self.conversation_active(io, id, age_ms);
                (self.event(io, id, event), true)
            }
            ConversationDown::Unavailable(range) => (self.unavailable(io, id, &range), true),
            ConversationDown::Posted(posted) => {
                self.table.edit(id).outbox.posted(&posted, &mut effects);
                (Next::Continue, false)
            }
            ConversationDown::Refused(refused) => {
                self.table.edit(id).outbox.refused(&refused, now_ms, random, &mut effects);
                if refused.code == ErrorCode::WrongEpoch {
                    self.wrong_epoch(id);
                }
                if refused.code == ErrorCode::RateLimited && !refused.consumed {
                    self.table.posts_limited(io, id, refused.retry_after_ms);
                }
                (Next::Continue, true)
            }
            ConversationDown::Receipt(receipt) => {
                self.table.edit(id).receipts.update(receipt.account, receipt.delivered, receipt.read);
                (Next::Continue, false)
            }
            ConversationDown::Closed(closed) => {
                self.conversation_closed(io, id, closed.code);
                (Next::Continue, false)
            }
        };
        if effects != Effects::default() {
            self.table.outbox_effects(io, id, effects);
        }
        if next == Next::Reopen {
            self.reopen(io, id);
        }
        moved
    }

    /// Completes the frames that a stream has brought at once. `moved`: one of them requires an
    /// update of the outbox.
    pub(crate) fn frames_read(&mut self, io: &mut Io, id: ConversationId, moved: bool) {
        if moved {
            self.table.caught_up(io, id);
        }
        self.subscriptions.touched.insert(id);
    }

    /// Names a new fence for the following posts. This proves that the program still runs.
    fn repeat_fence(&mut self, io: &mut Io, id: ConversationId, number: u64) {
        if std::mem::replace(&mut self.table.edit(id).transit.fence, number) == number {
            return;
        }
        let stream = self.subscriptions.all.get(&id).and_then(|subscription| subscription.stream.ok());
        if let Some(stream) = stream.and_then(|stream| io.stream(stream)) {
            Fence { number, raise: false }.put_frame(&mut stream.out);
        }
    }

    /// Opens the stream again: after a gap, for another writer, or to begin near the head.
    pub(super) fn reopen(&mut self, io: &mut Io, id: ConversationId) {
        if let Some(stream) = self.conversation_lost(io, id, None) {
            io.end_stream(stream, Action::Reset);
        }
    }

    pub(crate) fn conversation_closed(&mut self, io: &mut Io, id: ConversationId, code: ErrorCode) {
        io.act(Action::Note(Note::StreamClosed { conversation: id, code }));
        self.doubt(id, code);
        // In pull mode, the stream has not brought the last events before its end. The next one
        // brings them.
        let unseen = self.table.edit(id).transit.pulls && code == ErrorCode::Forbidden;
        let is_shut_out =
            [ErrorCode::Forbidden, ErrorCode::NotFound].contains(&code) && !unseen && !self.is_healing(id);
        if let Some(stream) = self.conversation_lost(io, id, is_shut_out.then_some(SHUT_OUT_MS)) {
            io.end_stream(stream, Action::Finish);
        }
        if is_shut_out {
            self.table.refuse_posts(io, id, code);
        }
        if code == ErrorCode::WriterTaken {
            // The writer belongs to another device, whose store was copied to this one or from it.
            self.table.mint_writer(io);
        }
    }

    /// Returns the stream, which the caller ends. Another one is opened after `wait_ms`, or
    /// after a backoff.
    fn conversation_lost(&mut self, io: &mut Io, id: ConversationId, wait_ms: Option<u64>) -> Option<StreamId> {
        let (now_ms, random) = (io.now_ms(), io.random());
        self.table.outbox(id).stream_lost();
        let subscription = self.subscriptions.all.get_mut(&id)?;
        subscription.backoff.session_ended(now_ms.saturating_sub(subscription.opened_at_ms));
        let wait_ms = wait_ms.unwrap_or_else(|| subscription.backoff.next_ms(random) / 4);
        let stream = std::mem::replace(&mut subscription.stream, Err(now_ms + wait_ms)).ok()?;
        io.wake_at(now_ms + wait_ms);
        Some(stream)
    }

    /// Handles a page of a large group, or the code with which the server refused it.
    pub(super) fn pulled(&mut self, io: &mut Io, id: ConversationId, refused: Option<ErrorCode>) {
        let Some(subscription) = self.subscriptions.all.get_mut(&id) else { return };
        subscription.is_pulling = false;
        self.subscriptions.touched.insert(id);
        self.conversation_active(io, id, 0);
        if let Some(code) = refused {
            self.conversation_closed(io, id, code);
        }
    }

    fn opened(&mut self, io: &mut Io, id: ConversationId, opened: &Opened) -> Next {
        let has_moved = self.table.set_encrypted(id, opened.mode == StreamMode::Encrypted);
        if has_moved || (self.table.opens(id) && self.seeks_welcome(io, id, opened.head)) {
            return Next::Reopen;
        }
        self.table.opened(io, id, opened, self.session_id())
    }
}
