//! The streams of conversations. They bring events, and send posts.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::message::{Confirm, Fence, Limits, Message as _, Typing};
use rove_protocol::session::client as machines;

use super::unconfirmed::Unconfirmed;
use crate::client::conversations::table::{Changed, Conversation, Table};
use crate::client::io::{ConversationsEvent, Io, Kind, Output, Question};
use crate::client::{Action, ConnectionId, StreamId};
use crate::conversation::streams::Streams;
use crate::requests::reconnect::RetryWaits;
use crate::small;

/// More posts are added to a transmission until it has this many bytes.
const SEND_BYTES: usize = limits::FRAME;
/// Bound of the wait before a stream is opened again that the server has ended.
const REOPEN_CAP_MS: u64 = 15_000;
/// An inbox entry or a new post ends a wait that is longer than this: the reason for it may be
/// gone.
const LONG_MS: u64 = 1_000;

/// A conversation that has or gets a stream in this session.
#[derive(Debug)]
struct Subscription {
    /// The stream, or when to open one.
    stream: Result<StreamId, u64>,
    backoff: RetryWaits,
    opened_at_ms: u64,
    /// When to check for something to send, if nothing happens before.
    look_at_ms: Option<u64>,
    is_pulling: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    all: BTreeMap<ConversationId, Subscription>,
    wanted: Streams,
    unconfirmed: Unconfirmed,
    /// Conversations that may have something to send.
    touched: BTreeSet<ConversationId>,
    /// Whether the conversations have to be selected again.
    reselect: bool,
    /// True while the client waits for the server before it closes or pauses.
    is_closing: bool,
}

impl Subscriptions {
    pub(crate) fn ids(&self) -> impl Iterator<Item = ConversationId> {
        self.all.keys().copied()
    }

    pub(super) fn welcomed(&mut self) {
        self.reselect = true;
        // `Opened` may have overtaken `Welcome`, and may need no confirmation.
        self.touch_all();
    }

    pub(super) fn connected(&mut self) {
        self.reselect = true;
    }

    pub(crate) fn changed(&mut self, io: &Io, table: &mut Table, id: ConversationId, changed: &Changed) {
        match changed {
            Changed::Row | Changed::Outbox(_) => self.want(table.get_or_add(id)),
            Changed::Queued => {
                self.wanted.used(id);
                self.wake(io, id);
            }
            // A node without a leader drops the last `Mark` of a stream that ends.
            Changed::Listed(_) if !self.all.contains_key(&id) => table.mark_lost(id),
            // After an inbox entry, there may be a `Mark` to send, or new events of a large group.
            Changed::Sendable | Changed::Listed(_) => self.wake(io, id),
            _ => {}
        }
    }

    /// Requests a stream for the conversation if something has to be sent or received.
    pub(super) fn want(&mut self, conv: &Conversation) {
        self.reselect |= self.wanted.set_unsent(conv.row.id, conv.has_unsent());
        self.reselect |= self.wanted.set_behind(conv.row.id, !conv.row.held.is_up_to_date());
    }

    /// Sets whether an encrypted conversation needs a stream although the app may not show it.
    pub(crate) fn set_follows_keys(&mut self, conv: &Conversation, follows: bool) {
        self.reselect |= self.wanted.set_follows_keys(conv.row.id, follows);
        self.want(conv);
    }

    pub(crate) fn follows_keys(&self) -> bool {
        self.wanted.follows_keys()
    }

    /// Notes that a conversation may have something to send.
    pub(crate) fn touch(&mut self, id: ConversationId) {
        self.touched.insert(id);
    }

    pub(crate) fn touch_all(&mut self) {
        self.touched.extend(self.all.keys());
    }

    pub(crate) fn set_closing(&mut self, is_closing: bool) {
        self.is_closing = is_closing;
        self.touch_all();
    }

    /// Forgets which conversations may have something to send.
    pub(super) fn untouch_all(&mut self) {
        small::drain(&mut self.touched).for_each(drop);
    }

    /// Notes that the app shows a conversation.
    pub(crate) fn open(&mut self, conv: &Conversation) {
        self.wanted.opened(conv.row.id);
        self.want(conv);
        self.reselect = true;
    }

    pub(crate) fn release(&mut self, id: ConversationId) {
        self.wanted.dropped(id);
        self.reselect = true;
    }

    /// Reports an event of this age, or typing. Only conversations with a stream count: in a large
    /// group, all members that are online would otherwise send heartbeats after each message.
    pub(crate) fn active(&self, io: &mut Io, id: ConversationId, age_ms: u64) {
        if self.all.contains_key(&id) {
            io.emit(Output::Conversations(ConversationsEvent::Active { age_ms }));
        }
    }

    pub(crate) fn stream(&self, id: ConversationId) -> Option<StreamId> {
        self.all.get(&id)?.stream.ok()
    }

    pub(crate) fn has_stream(&self, id: ConversationId) -> bool {
        self.stream(id).is_some()
    }

    /// Checks the conversation's stream again. Ends a long wait for a new one, because its reason
    /// may be gone.
    pub(crate) fn wake(&mut self, io: &Io, id: ConversationId) {
        self.touched.insert(id);
        let now_ms = io.now_ms();
        if let Some(Subscription { stream: Err(at_ms), .. }) = self.all.get_mut(&id)
            && *at_ms > now_ms + LONG_MS
        {
            *at_ms = now_ms;
        }
    }

    /// Ends the wait for a new stream: the last one has not failed.
    pub(crate) fn open_now(&mut self, id: ConversationId) {
        self.touched.insert(id);
        if let Some(subscription) = self.all.get_mut(&id).filter(|one| one.stream.is_err()) {
            (subscription.stream, subscription.backoff) = (Err(0), RetryWaits::new(REOPEN_CAP_MS));
        }
    }

    pub(super) fn session_over(&mut self, table: &mut Table) {
        for id in std::mem::take(&mut self.all).into_keys() {
            table.session_lost(id);
        }
        self.unconfirmed = Unconfirmed::default();
        table.marks_lost();
    }

    pub(crate) fn repeat_marks(&mut self, io: &mut Io, table: &mut Table) {
        self.unconfirmed.repeat(io, table, &|id| self.all.contains_key(&id));
    }

    /// Ends and plans streams, so that at most `limit` conversations have one.
    pub(super) fn select(&mut self, io: &mut Io, table: &mut Table, limit: u16) {
        if !std::mem::take(&mut self.reselect) {
            return;
        }
        let selection = self.wanted.selection(usize::from(limit));
        let all: Vec<ConversationId> = self.all.keys().copied().collect();
        for id in all.into_iter().filter(|id| !selection.contains(id)) {
            if let Some(Subscription { stream: Ok(stream), .. }) = self.all.remove(&id) {
                stop_typing(io, table, id, stream, u64::MAX);
                io.end_stream(stream, Action::Finish);
            }
            table.outbox(id).stream_lost();
            table.record(id, Changed::Unsubscribed);
            self.unconfirmed.stream_ended(io, table, id);
        }
        for id in selection {
            self.all.entry(id).or_insert_with(|| Subscription {
                stream: Err(0),
                backoff: RetryWaits::new(REOPEN_CAP_MS),
                opened_at_ms: 0,
                look_at_ms: None,
                is_pulling: false,
            });
        }
    }

    pub(super) fn open_stream(
        &mut self,
        io: &mut Io,
        table: &mut Table,
        id: ConversationId,
        connection: ConnectionId,
        limits: &Limits,
    ) {
        let open = table.stream_opening(id, usize::from(limits.unanswered_posts));
        let machine = machines::Conversation::with_limits(open.after, limits);
        let stream = io.open_stream(connection, Kind::Conversation(id, machine));
        if let Some(stream) = io.stream(stream) {
            // Posts with stored numbers follow in the same flight.
            open.put_frame(&mut stream.out);
        }
        let now_ms = io.now_ms();
        if let Some(subscription) = self.all.get_mut(&id) {
            subscription.stream = Ok(stream);
            subscription.opened_at_ms = now_ms;
            subscription.is_pulling = false;
        }
    }

    /// Sends the posts whose numbers are stored, and the marks and the end of typing that are due.
    /// Returns whether new events of a large group have to be fetched.
    pub(super) fn send(&mut self, io: &mut Io, table: &mut Table, id: ConversationId) -> bool {
        let now_ms = io.now_ms();
        let Some(subscription) = self.all.get_mut(&id) else { return false };
        subscription.look_at_ms = None;
        let Ok(stream_id) = subscription.stream else { return false };
        let Some(stream) = io.stream(stream_id).filter(|stream| !stream.is_sending()) else { return false };
        let Kind::Conversation(_, machine) = &mut stream.kind else { return false };
        let Some((fence, read_sent)) = table.get(id).map(|conv| (conv.transit.fence, conv.row.read_sent)) else {
            return false;
        };
        let outbox = table.outbox(id);
        let mut is_misused = false;
        let mut has_posted = false;
        let confirms = outbox.needs_confirmation();
        if confirms {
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
            has_posted = true;
        }
        let mark_ms = loop {
            match table.next_mark(id, now_ms, self.is_closing) {
                Ok(mark) => mark.put_frame(&mut stream.out),
                Err(due_ms) => break due_ms,
            }
        };
        let is_open = machine.is_open();
        if confirms {
            io.progress.asked(Question::Confirm(id), now_ms);
        }
        if has_posted {
            io.progress.asked(Question::Post(id), now_ms);
            table.transit(id).typist.posted(now_ms);
        }
        stop_typing(io, table, id, stream_id, if self.is_closing { u64::MAX } else { now_ms });
        let conv = table.get_or_add(id);
        let stop_ms = conv.transit.typist.stop_ms();
        let has_marked = conv.row.read_sent > read_sent;
        subscription.look_at_ms = [conv.outbox.retry_at_ms(now_ms), mark_ms, stop_ms].into_iter().flatten().min();
        let look_at_ms = subscription.look_at_ms;
        let is_behind = is_open && conv.transit.pulls && !conv.row.held.is_up_to_date();
        let pulls = is_behind && !subscription.is_pulling;
        if !is_open && !conv.outbox.is_empty() {
            // The posts wait for `Opened`.
            io.emit(Output::Conversations(ConversationsEvent::Awaits));
        }
        subscription.is_pulling |= pulls;
        if is_misused || conv.outbox.wants_reopen() {
            self.reopen(io, table, id);
            return false;
        }
        if has_marked {
            table.record(id, Changed::Row);
        }
        if let Some(look_at_ms) = look_at_ms {
            io.wake_at(look_at_ms);
        }
        if io.stream(stream_id).is_some_and(|stream| !stream.out.is_empty()) {
            io.emit(Output::Conversations(ConversationsEvent::Awaits));
            io.transmit(stream_id);
        }
        pulls
    }

    /// Names a new fence for the following posts. This proves that the program still runs.
    pub(crate) fn repeat_fence(&mut self, io: &mut Io, table: &mut Table, id: ConversationId, number: u64) {
        table.show_again(id);
        if std::mem::replace(&mut table.transit(id).fence, number) == number {
            return;
        }
        let stream = self.all.get(&id).and_then(|subscription| subscription.stream.ok());
        if let Some(stream) = stream.and_then(|stream| io.stream(stream)) {
            Fence { number, raise: false }.put_frame(&mut stream.out);
        }
    }

    /// Opens the stream again: after a gap, for another writer, or to begin near the head.
    pub(crate) fn reopen(&mut self, io: &mut Io, table: &mut Table, id: ConversationId) {
        if let Some(stream) = self.stream_lost(io, table, id, None) {
            io.end_stream(stream, Action::Reset);
        }
    }

    /// Returns the stream, which the caller ends. Another one is opened after `wait_ms`, or
    /// after a backoff.
    pub(super) fn stream_lost(
        &mut self,
        io: &mut Io,
        table: &mut Table,
        id: ConversationId,
        wait_ms: Option<u64>,
    ) -> Option<StreamId> {
        let now_ms = io.now_ms();
        let random = io.random();
        table.outbox(id).stream_lost();
        let subscription = self.all.get_mut(&id)?;
        subscription.backoff.session_ended(now_ms.saturating_sub(subscription.opened_at_ms));
        let wait_ms = wait_ms.unwrap_or_else(|| subscription.backoff.next_ms(random) / 4);
        let stream = std::mem::replace(&mut subscription.stream, Err(now_ms + wait_ms)).ok()?;
        io.wake_at(now_ms + wait_ms);
        Some(stream)
    }

    /// Returns the conversations that may send now, or get their stream unless they are held.
    pub(super) fn due(&self, io: &mut Io, is_held: impl Fn(ConversationId) -> bool) -> Vec<ConversationId> {
        let now_ms = io.now_ms();
        let mut due = Vec::new();
        let mut next_ms = u64::MAX;
        for (id, subscription) in &self.all {
            let at_ms = match subscription.stream {
                Ok(_) if self.touched.contains(id) => now_ms,
                Ok(_) => subscription.look_at_ms.unwrap_or(u64::MAX),
                Err(_) if is_held(*id) => u64::MAX,
                Err(at_ms) => at_ms,
            };
            if at_ms <= now_ms {
                due.push(*id);
            } else {
                next_ms = next_ms.min(at_ms);
            }
        }
        io.wake_at(next_ms);
        due
    }

    /// Ends the fetch for a large group. Returns false if the group no longer has a subscription.
    pub(super) fn pulled(&mut self, io: &mut Io, id: ConversationId) -> bool {
        let Some(subscription) = self.all.get_mut(&id) else { return false };
        subscription.is_pulling = false;
        self.touch(id);
        self.active(io, id, 0);
        true
    }
}

/// Reports the end of the user's typing, if that waits and is due by this time.
fn stop_typing(io: &mut Io, table: &mut Table, id: ConversationId, stream: StreamId, by_ms: u64) {
    if table.transit(id).typist.take_stop(by_ms)
        && let Some(connection) = io.stream(stream).map(|stream| stream.connection)
    {
        io.send_datagram(connection, &Typing { conversation: id, account: AccountId(0), typing: false });
    }
}
