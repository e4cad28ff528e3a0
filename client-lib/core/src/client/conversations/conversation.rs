//! The state of a conversation, and how events, posts and receipts change it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body, Confirmed, ConversationInfo, Event, KnownEvent, Mark, Opened, Unavailable};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, EventKind, Role, StreamMode};

use super::Conversations;
use crate::client::io::Io;
use crate::client::{Action, CallId, ConnectionId, Note};
use crate::consent::Standing;
use crate::encryption::is_meant_for;
use crate::outbox::{Effects, Outbox, Outcome, Privacy};
use crate::receipts::Receipts;
use crate::store::{Change, ConversationRow};
use crate::sync::{Arrival, Held};
use crate::timeline::{self, LocalId, UnavailableRange};
use crate::types::AccountInfo;
use crate::unread::{self, ServerCount, Unread};

/// The shortest time between two `Mark`s of a conversation. Each is forwarded to every other
/// member, so a fast reader sends a few per second and not one per event.
const MARK_EVERY_MS: u64 = 300;

#[derive(Debug)]
pub struct Conversation {
    pub row: ConversationRow,
    pub outbox: Outbox,
    pub receipts: Receipts,
    /// The newest known event that is an item of its own, in its newest version. Events before it
    /// may be missing. If it was deleted, it has no body, and its kind is [`EventKind::Deletion`].
    pub last: Option<Event>,
    /// This account's read position at the server.
    pub read_confirmed: Seq,
    /// Accounts that are typing, and when each entry expires.
    pub(super) typing: BTreeMap<AccountId, u64>,
    /// When this device last sent that its user is typing.
    pub(super) typing_sent_ms: Option<u64>,
    pub(super) mode: StreamMode,
    /// The last fence that the server has sent.
    pub(super) fence: u64,
    /// The last session in which the server has opened the conversation, and so has compared its
    /// log.
    compared: Option<ConnectionId>,
    /// The cursor in the store.
    pub(super) stored: Seq,
    /// The last seq that `MarkDelivered` has named in this session.
    pub(super) reported: Seq,
    pub(super) unread: Unread,
    /// The head of the last inbox entry with the mentions. Older events do not change them.
    pub(super) listed: Seq,
    /// The last `Mark` on the current stream.
    marked: Option<Mark>,
    marked_at_ms: u64,
    /// Commands that wait for the outcome of a post.
    pub(super) calls: BTreeMap<LocalId, Vec<CallId>>,
    /// When the server accepts posts on the current stream again, after a rate limit.
    pub(super) limited_until_ms: u64,
    /// Retries that are not stored yet, each with the refused original.
    pub(super) retried: BTreeMap<LocalId, LocalId>,
    /// Whether the client has asked the server to create the conversation, since the last post.
    pub(super) was_requested: bool,
}

/// What to do with a conversation's stream after a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Continue,
    Reopen,
}

impl Conversation {
    /// Applies an edit or a deletion to the last event, if it refers to that.
    pub(super) fn change_last(&mut self, change: &Event) {
        let Some(last) = self.last.as_mut().filter(|last| last.seq == change.refers_to) else { return };
        match change.kind {
            EventKind::Edit if !timeline::is_understood(change) => return,
            EventKind::Edit if change.author != last.author || !is_meant_for(change, last) => return,
            EventKind::Edit if last.kind != EventKind::Deletion && change.content_type != ContentType::Erased => {
                timeline::edit_event(last, change);
            }
            EventKind::Deletion => (last.kind, last.body) = (EventKind::Deletion, Bytes::new()),
            _ => return,
        }
        self.row.last_event = last.encode_body().into();
    }

    pub(super) fn new(mut row: ConversationRow, mut outbox: Outbox) -> Self {
        if row.settings.is_encrypted() {
            outbox.set_privacy(Privacy::Encrypted);
        } else if row.partition == PartitionId(0) {
            // No inbox entry has told the settings.
            outbox.set_privacy(Privacy::Unknown);
        }
        let last = (!row.last_event.is_empty()).then(|| Event::decode_body(row.last_event.clone()).ok()).flatten();
        // Stores of older versions have no known event.
        if let Some(last) = last.as_ref().filter(|last| last.seq <= row.held.cursor) {
            row.held.remember(KnownEvent { seq: last.seq, message_id: last.message_id }, false);
        }
        Self {
            stored: row.held.cursor,
            reported: Seq(0),
            row,
            outbox,
            receipts: Receipts::default(),
            last,
            read_confirmed: Seq(0),
            typing: BTreeMap::new(),
            typing_sent_ms: None,
            mode: StreamMode::Live,
            fence: 0,
            compared: None,
            unread: Unread::default(),
            listed: Seq(0),
            marked: None,
            marked_at_ms: 0,
            calls: BTreeMap::new(),
            limited_until_ms: 0,
            retried: BTreeMap::new(),
            was_requested: false,
        }
    }

    /// Returns whether anything can be unread: the account is a member, and wants the conversation.
    pub(super) fn has_counts(&self) -> bool {
        self.row.role != Role::None && !self.row.standing.is_unwanted()
    }

    /// Returns the number of unread messages for the account `me`. Missing events count as
    /// messages, unless the server has counted them.
    pub fn unread(&self, me: AccountId) -> u64 {
        if !self.has_counts() {
            return 0;
        }
        let (read, cursor) = (self.row.read, self.row.held.cursor);
        // The newest event may be known from the inbox although events before it are missing. If it
        // does not count as a message, it must not be counted among the missing ones.
        let is_none = |event: &Event| event.seq > read.max(cursor) && !unread::counts(event, me);
        let surplus = u64::from(self.last.as_ref().is_some_and(is_none));
        self.row.server_count.count(self.unread.count(read), self.row.held.missing_after(read).saturating_sub(surplus))
    }

    pub(super) fn has_unsent(&self) -> bool {
        self.outbox.needs_stream() || (self.row.role != Role::None && self.row.read > self.row.read_sent)
    }

    pub(super) fn is_settled(&self) -> bool {
        !self.has_unsent() && self.marked.as_ref().is_none_or(|marked| marked.read <= self.read_confirmed)
    }

    pub fn typing(&self, now_ms: u64) -> Vec<AccountId> {
        self.typing.iter().filter(|(_, until_ms)| now_ms < **until_ms).map(|(account, _)| *account).collect()
    }

    /// Returns whether the range may begin near the head of the log, without the older events.
    pub(super) fn may_start_anywhere(&self) -> bool {
        // If the store is a copy, queued posts may be in the part of the log that would be skipped.
        self.row.held.cursor == Seq(0) && !self.outbox.is_unchecked()
    }

    /// Prepares for a new stream. The server does not remember the last `Mark` of another one.
    pub(super) fn stream_opening(&mut self, window: usize) {
        self.outbox.stream_opening(window);
        self.marked = None;
        self.limited_until_ms = 0;
        // Until `Opened` reports the mode.
        self.mode = StreamMode::Live;
    }

    /// Returns the `Mark` that is due, or when one will be.
    pub(super) fn mark(&mut self, now_ms: u64) -> Result<Mark, Option<u64>> {
        let Some(marked) = &self.marked else { return Err(None) };
        // `Mark` confirms that this device has the events, so they must be in the store.
        let delivered = self.stored;
        let read = self.row.read.min(delivered);
        // Large groups have no delivery receipts.
        let has_receipts = self.row.member_count <= limits::RECEIPT_MEMBERS;
        if read <= marked.read && (!has_receipts || delivered <= marked.delivered) {
            return Err(None);
        }
        let due_ms = self.marked_at_ms.saturating_add(MARK_EVERY_MS);
        if now_ms < due_ms {
            return Err(Some(due_ms));
        }
        let mark = Mark { delivered, read };
        self.marked_at_ms = now_ms;
        self.marked = Some(mark.clone());
        self.row.read_sent = self.row.read_sent.max(read);
        Ok(mark)
    }

    /// Handles the loss of the stream. Returns whether the read position has to be sent again.
    pub(super) fn mark_lost(&mut self) -> bool {
        let is_lost = self.marked.is_some() && self.row.read_sent > self.read_confirmed;
        if is_lost {
            self.row.read_sent = self.read_confirmed;
        }
        is_lost
    }

    /// Counts events that are older than all others. `blocked` has the blocked accounts.
    pub(super) fn older(&mut self, events: &[Event], me: AccountId, blocked: &BTreeSet<AccountId>) {
        let before = self.unread.count(self.row.read);
        for event in events.iter().rev() {
            self.unread.older(event, me);
        }
        self.unread.hide(&|author| blocked.contains(&author));
        self.unread.read(self.row.read);
        self.row.server_count.received(before, self.unread.count(self.row.read));
    }

    /// Counts an event after the read position that is newer than all others. `was_counted` is true
    /// if the number of the server includes its effect.
    pub(super) fn newer(&mut self, event: &Event, me: AccountId, blocked: &BTreeSet<AccountId>, was_counted: bool) {
        let before = self.unread.count(self.row.read);
        self.unread.newer(event, me);
        if blocked.contains(&event.author) {
            self.unread.hide(&|author| blocked.contains(&author));
        }
        if was_counted {
            self.row.server_count.received(before, self.unread.count(self.row.read));
        }
        if event.seq > self.listed {
            self.row.server_count.event(event, me, &self.unread);
        }
    }

    /// Returns whether events are missing that the server has not counted.
    pub(super) fn is_uncounted(&self) -> bool {
        !self.row.held.is_up_to_date() && self.row.server_count.unheld.is_none()
    }
}

impl Conversations {
    /// Returns a conversation, and creates it if it is unknown.
    pub(super) fn conv(&mut self, id: ConversationId) -> &mut Conversation {
        let (writer, limit) = (self.writer, self.outbox_posts);
        let new = || Box::new(Conversation::new(ConversationRow::new(id), Outbox::new(writer, limit)));
        self.all.entry(id).or_insert_with(new)
    }

    pub(super) fn row_changed(&mut self, io: &mut Io, id: ConversationId) {
        if let Some(conv) = self.all.get_mut(&id) {
            conv.unread.read(conv.row.read);
            conv.row.server_count.read(conv.row.read);
            if conv.row.held.is_up_to_date() {
                conv.row.server_count.caught_up();
            }
            if conv.row.role == Role::None {
                // The server takes no marks of an account that has left.
                conv.read_confirmed = conv.read_confirmed.max(conv.row.read);
            }
            io.write_row(id);
            self.want_stream(id);
        }
    }

    pub(super) fn outbox_effects(&mut self, io: &mut Io, id: ConversationId, effects: Effects) {
        self.files.outbox_changed(id, &effects.resolved);
        for change in effects.changes {
            io.write(Change::Outbox { conversation: id, change });
        }
        if let Some(conv) = self.all.get_mut(&id) {
            for (local, outcome) in effects.resolved {
                self.stats.posted += u64::from(matches!(outcome, Outcome::Posted { .. }));
                for call in conv.calls.remove(&local).unwrap_or_default() {
                    io.act(Action::Ended { call, outcome: Ok(outcome) });
                }
            }
            self.want_stream(id);
        }
        if effects.needs_writer {
            self.mint_writer(io);
        }
    }

    /// Creates a new writer for the whole store (D1).
    pub(super) fn mint_writer(&mut self, io: &mut Io) {
        let writer = WriterId(io.random_bytes());
        io.act(Action::Note(Note::WriterMinted(writer)));
        self.writer = writer;
        self.stats.writers_minted += 1;
        io.write(Change::Writer(writer));
        let ids: Vec<ConversationId> = self.all.keys().copied().collect();
        for id in ids {
            let mut effects = Effects::default();
            self.conv(id).outbox.set_writer(writer, &mut effects);
            if effects != Effects::default() {
                self.outbox_effects(io, id, effects);
            }
            self.wake(io, id);
        }
    }

    /// Chooses where the range of a new conversation begins.
    pub(super) fn choose_start(&mut self, id: ConversationId) {
        let (events, opens) = (self.initial_events, self.opens(id));
        let conv = self.conv(id);
        if conv.may_start_anywhere() && !opens {
            conv.row.held.start_near_head(events);
        }
    }

    pub(super) fn opened(&mut self, io: &mut Io, id: ConversationId, opened: &Opened) -> Next {
        let (session, events) = (self.session_id(), self.initial_events);
        let has_moved = self.set_encrypted(id, opened.mode == StreamMode::Encrypted);
        let opens = self.opens(id);
        if has_moved || (opens && self.seeks_welcome(io, id, opened.head)) {
            return Next::Reopen;
        }
        let Some(conv) = self.all.get_mut(&id) else { return Next::Reopen };
        conv.row.held.raise_head(opened.head);
        if conv.may_start_anywhere() && !opens && opened.head.0 > events.saturating_mul(2) {
            // The log is longer than expected. The next stream begins near its head.
            return Next::Reopen;
        }
        conv.compared = session;
        // An inbox entry with a newer role may have overtaken this frame.
        if opened.head >= conv.row.held.head {
            conv.row.role = opened.role;
        }
        conv.row.member_count = opened.member_count;
        conv.row.read = conv.row.read.max(opened.read);
        conv.read_confirmed = conv.read_confirmed.max(opened.read);
        conv.row.read_sent = conv.row.read_sent.max(opened.read);
        conv.mode = if opened.mode == StreamMode::Pull { StreamMode::Pull } else { StreamMode::Live };
        conv.marked = Some(Mark { delivered: Seq(0), read: opened.read });
        conv.outbox.stream_opened(opened.last_post_no, opened.head);
        self.row_changed(io, id);
        Next::Continue
    }

    /// Handles the confirmed head. The caller then calls [`Self::caught_up`].
    pub(super) fn confirmed(&mut self, io: &mut Io, id: ConversationId, confirmed: &Confirmed) {
        let Some(conv) = self.all.get_mut(&id) else { return };
        conv.row.held.raise_head(confirmed.head);
        let mut effects = Effects::default();
        conv.outbox.confirmed(confirmed.last_post_no, confirmed.head, &mut effects);
        self.outbox_effects(io, id, effects);
    }

    /// Refuses the queued posts, because the server has ended the stream: the account is not a
    /// member, or the conversation does not exist. The client already has every event that the
    /// account may see, including its own posts.
    pub(super) fn refuse_posts(&mut self, io: &mut Io, id: ConversationId, code: ErrorCode) {
        let Some(conv) = self.all.get_mut(&id) else { return };
        conv.row.role = Role::None;
        let mut effects = Effects::default();
        conv.outbox.refuse_all(code, &mut effects);
        self.outbox_effects(io, id, effects);
        self.row_changed(io, id);
    }

    /// Deletes all events, because the server has another log. Queued posts and the draft stay.
    pub(super) fn forget(&mut self, io: &mut Io, id: ConversationId) {
        let Some(conv) = self.all.get_mut(&id) else { return };
        conv.row.held.replaced();
        (conv.stored, conv.reported) = (Seq(0), Seq(0));
        conv.row.last_event = Bytes::new();
        conv.row.last_message_id = MessageId(0);
        (conv.row.read, conv.row.read_sent, conv.read_confirmed) = (Seq(0), Seq(0), Seq(0));
        conv.row.server_count = ServerCount::default();
        conv.last = None;
        (conv.unread, conv.listed) = (Unread::default(), Seq(0));
        conv.receipts.clear();
        self.expiring.retain(|(_, of, _)| *of != id);
        self.own_messages.forget(id, Seq(0));
        self.feeds.restart(id);
        io.write(Change::Forget(id));
        self.row_changed(io, id);
    }

    /// Deletes the events after `common`, which the server has lost. An encrypted conversation
    /// keeps the others: the device could not open them again.
    pub(super) fn truncate(&mut self, io: &mut Io, id: ConversationId, common: KnownEvent) {
        let Some(conv) = self.all.get_mut(&id) else { return };
        let (held, last) = (&mut conv.row.held, common.seq);
        let known = if last <= held.cursor { Some(common) } else { held.known };
        let (floor, cursor) = (held.floor.min(last), held.cursor.min(last));
        *held = Held { floor, cursor, head: last, known, epoch: held.epoch + 1 };
        (conv.stored, conv.reported, conv.listed) = (conv.stored.min(cursor), Seq(0), Seq(0));
        (conv.row.last_message_id, conv.row.server_count) = (common.message_id, ServerCount::default());
        if conv.last.take_if(|event| event.seq > last).is_some() {
            conv.row.last_event = Bytes::new();
        }
        conv.unread.truncate(last);
        conv.receipts.clear();
        self.expiring.retain(|(_, of, seq)| *of != id || *seq <= last);
        self.own_messages.forget(id, last);
        self.feeds.truncate(id, last);
        io.write(Change::Remove { conversation: id, from: last.next(), to: Seq(u64::MAX) });
    }

    /// Handles an event of a stream, of a page after the cursor, or of an inbox entry.
    pub(super) fn event(&mut self, io: &mut Io, id: ConversationId, event: Event) -> Next {
        let (me, device) = (self.me.account, self.me.device);
        let session = self.session_id();
        let is_next = self.all.get(&id).is_some_and(|conv| event.seq == conv.row.held.cursor.next());
        let Some(event) = (if is_next { self.open_event(io, id, event) } else { Some(event) }) else {
            return Next::Reopen;
        };
        self.unarchive_by_event(io, id, &event);
        self.remember(id, &event);
        self.erase_author(io, id, &event);
        let Some(conv) = self.all.get_mut(&id) else { return Next::Reopen };
        let was_counted = event.seq <= conv.row.held.head;
        match conv.row.held.event(event.seq) {
            Arrival::Gap { .. } => return Next::Reopen,
            Arrival::Duplicate => {
                self.stats.duplicates += 1;
                return Next::Continue;
            }
            Arrival::Append => {}
        }
        self.stats.events += 1;
        let known = KnownEvent { seq: event.seq, message_id: event.message_id };
        conv.row.held.remember(known, session.is_some() && conv.compared == session);
        conv.typing.remove(&event.author);
        if event.seq > conv.row.read {
            conv.newer(&event, me, &self.blocked, was_counted);
        }
        conv.row.last_message_id = conv.row.last_message_id.max(event.message_id);
        let mut effects = Effects::default();
        if event.author == me && event.post_no > PostNo(0) {
            conv.outbox.own_event(&event, &mut effects);
        }
        // If the user had read everything before, an own post or commit counts as read too.
        if (event.author, event.device) == (me, device) && conv.row.read.next() == event.seq {
            conv.row.read = event.seq;
        }
        self.feeds.event(id, &event);
        if self.feeds.shows_authors(id) {
            self.request_names(io, &event);
        }
        self.note_erasure(id, &event);
        let encoded = self.store_event(io, id, &event);
        if event.kind == EventKind::Deletion {
            io.write(Change::Erase { conversation: id, seq: event.refers_to });
        }
        let conv = self.conv(id);
        if !timeline::is_in_timeline(&event) {
            conv.change_last(&event);
        } else if conv.last.as_ref().is_none_or(|last| last.seq <= event.seq) {
            // An inbox entry may have brought a newer one, and the stream may end before it.
            conv.row.last_event = encoded;
            conv.last = Some(event);
        }
        if effects != Effects::default() {
            self.outbox_effects(io, id, effects);
        }
        Next::Continue
    }

    /// Writes an event to the store. Returns its bytes.
    pub(super) fn store_event(&mut self, io: &mut Io, conversation: ConversationId, event: &Event) -> Bytes {
        let (encoded, refers_to) = (Bytes::from(event.encode_body()), timeline::target(event));
        io.write(Change::Event { conversation, seq: event.seq, refers_to, encoded: encoded.clone() });
        self.schedule_expiry(io, conversation, event);
        encoded
    }

    /// Erases the author's name and texts, if the event reports that its account was erased.
    pub(super) fn erase_author(&mut self, io: &mut Io, id: ConversationId, event: &Event) {
        if unread::erases_author(event) {
            io.write(Change::EraseAuthor { conversation: id, author: event.author });
            self.profiles.store_name(io, AccountInfo::deleted(event.author));
        }
    }

    pub(super) fn unavailable(&mut self, io: &mut Io, id: ConversationId, range: &Unavailable) -> Next {
        let cursor = self.all.get(&id).map_or(Seq(0), |conv| conv.row.held.cursor);
        if (range.from..=range.to).contains(&cursor.next()) && self.hides_commits(io, id, range) {
            return Next::Reopen;
        }
        let Some(conv) = self.all.get_mut(&id) else { return Next::Reopen };
        let from = range.from.max(conv.row.held.cursor.next());
        match conv.row.held.unavailable(range.from, range.to) {
            Arrival::Gap { .. } => Next::Reopen,
            Arrival::Duplicate => Next::Continue,
            Arrival::Append => {
                let range = UnavailableRange { from, to: range.to, reason: range.reason };
                self.feeds.unavailable(id, range);
                io.write(Change::Unavailable { conversation: id, range });
                Next::Continue
            }
        }
    }

    pub(super) fn caught_up(&mut self, io: &mut Io, id: ConversationId) {
        let Some(conv) = self.all.get_mut(&id) else { return };
        let mut effects = Effects::default();
        conv.outbox.caught_up(conv.row.held.cursor, &mut effects);
        self.outbox_effects(io, id, effects);
        self.row_changed(io, id);
    }

    pub(super) fn described(&mut self, io: &mut Io, info: &ConversationInfo, peer: Option<AccountId>) {
        let me = self.me.account;
        let row = &mut self.conv(info.conversation).row;
        row.kind = if info.kind == ConversationKind::Direct { info.kind } else { ConversationKind::Group };
        row.title.clone_from(&info.title);
        row.member_count = info.member_count;
        row.held.raise_head(info.head);
        if let Some(mine) = info.members.iter().find(|member| member.account == me) {
            row.role = mine.role;
        } else if row.role == Role::None && row.standing == Standing::Normal {
            row.role = Role::Member;
        }
        if row.kind == ConversationKind::Direct {
            let other = peer.or_else(|| info.members.iter().map(|member| member.account).find(|other| *other != me));
            row.peer = other.unwrap_or(row.peer);
        }
        let peer = row.peer;
        self.profiles.request_name(io, peer);
        self.row_changed(io, info.conversation);
        self.updated.insert(info.conversation);
    }
}
