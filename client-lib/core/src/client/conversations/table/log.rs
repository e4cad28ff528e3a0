//! How events enter and leave the range of a log that the device has.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, MessageId, PostNo, Seq};
use rove_protocol::message::{self, Body as _, Event, KnownEvent, Unavailable};
use rove_protocol::registry::ContentType;

use super::changed::Changed;
use super::lost;
use super::{Table, erasing, expiring, timer, witness};
use crate::archive::{Merged, retention};
use crate::client::ConnectionId;
use crate::client::io::Io;
use crate::conversation::sync::{Arrival, Held};
use crate::encryption::IS_BUILT;
use crate::messages::erasure::Erasure;
use crate::messages::timeline::{self, UnavailableRange, is_in_timeline};
use crate::messages::unread::{self, ServerCount, Unread};
use crate::outbox::Effects;
use crate::storage::store::Change;
use crate::types::AccountInfo;

/// What to do with a conversation's stream after a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    Continue,
    Reopen,
}

impl Table {
    /// Appends an event, if it is the one after the cursor. It has arrived in this session.
    pub(crate) fn append(
        &mut self,
        io: &mut Io,
        id: ConversationId,
        mut event: Event,
        session: Option<ConnectionId>,
    ) -> Next {
        let me = self.me.account;
        let device = self.me.device;
        self.remember(id, &event);
        self.erase_author(io, id, &event);
        let Some(conv) = self.all.edit_known(id) else { return Next::Reopen };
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
        io.clock.redate(&mut event);
        if IS_BUILT {
            retention::opened(&mut conv.row, &mut event);
        }
        let known = KnownEvent { seq: event.seq, message_id: event.message_id };
        conv.row.held.remember(known, session.is_some() && conv.transit.compared == session);
        conv.transit.typing.remove(&event.author);
        conv.receipts.note_members(&event);
        if event.seq > conv.row.read {
            conv.newer(&event, me, &self.blocked, was_counted);
        }
        conv.row.last_message_id = conv.row.last_message_id.max(event.message_id);
        let mut effects = Effects::default();
        if event.author == me && event.post_no > PostNo(0) {
            conv.outbox.own_event(&event, &mut effects);
        }
        if (event.author, event.device) == (me, device) {
            conv.posted(&event);
        }
        let encoded = self.store_event(io, id, &event);
        let conv = self.all.edit(id);
        if let Some(erasure) = Erasure::of(&event)
            && event.kind.belongs_to_message()
        {
            erasing::in_store(conv, io, erasure);
        }
        if !timeline::is_in_timeline(&event) {
            conv.change_last(&event);
        } else if conv.last.as_ref().is_none_or(|last| last.seq <= event.seq) {
            // An inbox entry may have brought a newer one, and the stream may end before it.
            conv.row.last_event = encoded;
            conv.last = Some(event.clone());
        }
        self.record(id, Changed::Event(event));
        if effects != Effects::default() {
            self.outbox_effects(io, id, effects);
        }
        Next::Continue
    }

    pub(crate) fn append_unavailable(&mut self, io: &mut Io, id: ConversationId, range: &Unavailable) -> Next {
        let Some(conv) = self.all.edit_known(id) else { return Next::Reopen };
        let from = range.from.max(conv.row.held.cursor.next());
        match conv.row.held.unavailable(range.from, range.to) {
            Arrival::Gap { .. } => Next::Reopen,
            Arrival::Duplicate => Next::Continue,
            Arrival::Append => {
                let range = UnavailableRange { from, to: range.to, reason: range.reason };
                self.record(id, Changed::Unavailable(range));
                io.write(Change::Unavailable { conversation: id, range });
                Next::Continue
            }
        }
    }

    /// Takes a page that ends where the device's range begins. Returns false if it adds nothing.
    pub(crate) fn prepend(
        &mut self,
        io: &mut Io,
        end: &message::Page,
        events: &[Event],
        unavailable: &[Unavailable],
    ) -> bool {
        let id = end.conversation;
        let Some(mut held) = self.get(id).map(|conv| conv.row.held) else { return false };
        let floor = held.floor;
        if !held.page(end.first, end.last) {
            return false;
        }
        let conv = self.all.edit(id);
        conv.row.held = held;
        // Pages overlap if two commands have asked at the same time.
        let events = &events[..events.partition_point(|event| event.seq <= floor)];
        conv.older(events, self.me.account, &self.blocked);
        for event in events {
            self.store_event(io, id, event);
        }
        erasing::prepended(self.all.edit(id), io);
        // A range must not cover an event that the device has, such as a warning.
        for range in unavailable.iter().filter(|range| range.from <= floor) {
            let range = UnavailableRange { from: range.from, to: range.to.min(floor), reason: range.reason };
            io.write(Change::Unavailable { conversation: id, range });
        }
        self.store_row(io, id);
        true
    }

    /// Takes an event for the list: the head of an inbox entry, or its last message. It does not
    /// follow the cursor.
    pub(crate) fn take_last(&mut self, io: &mut Io, id: ConversationId, mut event: Event) {
        io.clock.redate(&mut event);
        let event = witness::without_keys(self, id, event);
        let opens = self.opens(id);
        let Some(conv) = self.all.edit_known(id) else { return };
        let held = conv.row.held;
        let is_erased = event.content_type == ContentType::Erased;
        if (event.seq > held.cursor || event.seq <= held.floor || (opens && conv.last.is_none()))
            && conv.last.as_ref().is_none_or(|last| last.seq < event.seq || (last.seq == event.seq && is_erased))
            && is_in_timeline(&event)
        {
            // The event is outside of the device's range, but the conversation list shows it.
            conv.row.last_event = Bytes::from(event.encode_body());
            if unread::erases_author(&event) {
                conv.newer(&event, self.me.account, &self.blocked, true);
            }
            self.erase_author(io, id, &event);
            expiring::schedule(self, io, id, &event);
            self.all.edit(id).last = Some(event);
        } else if is_erased && !held.is_up_to_date() && conv.last.as_ref().is_some_and(|last| last.seq == event.seq) {
            // The device has the message, but not its deletion.
            conv.row.last_event = Bytes::from(event.encode_body());
            conv.last = Some(event);
        } else {
            conv.change_last(&event);
        }
    }

    /// Writes a part of an import, unless the log has changed since the store was read for it.
    pub(crate) fn import(&mut self, io: &mut Io, merged: &Merged) -> bool {
        let conversation = merged.conversation;
        let Some(held) = self.get(conversation).map(|conv| conv.row.held) else { return false };
        if held.epoch != merged.epoch || merged.to < held.floor || merged.to > held.cursor {
            return false;
        }
        self.edit(conversation).row.held.floor = held.floor.min(Seq(merged.from.0 - 1));
        for seq in &merged.dropped {
            io.write(Change::Remove { conversation, from: *seq, to: *seq });
        }
        for run in merged.events.chunk_by(|event, next| event.seq.next() == next.seq) {
            let from = run[0].seq;
            let to = run[run.len() - 1].seq;
            expiring::cancel(self, conversation, from..=to);
            io.write(Change::Remove { conversation, from, to });
        }
        for range in &merged.unavailable {
            io.write(Change::Unavailable { conversation, range: *range });
        }
        let conv = self.all.edit(conversation);
        let is_replaced = |last: &mut Event| merged.events.iter().any(|event| event.seq == last.seq);
        if conv.last.take_if(is_replaced).is_some() {
            conv.row.last_event = Bytes::new();
        }
        let before = conv.unread.count(conv.row.read);
        for seq in &merged.dropped {
            conv.unread.remove(*seq);
        }
        for event in &merged.events {
            self.import_event(io, conversation, event);
        }
        if let Some(conv) = self.all.edit_known(conversation) {
            conv.unread.hide(&|author| self.blocked.contains(&author));
            conv.row.server_count.received(before, conv.unread.count(conv.row.read));
        }
        erasing::imported(self, conversation);
        self.request_last_author(io, conversation);
        self.store_row(io, conversation);
        true
    }

    fn import_event(&mut self, io: &mut Io, id: ConversationId, event: &Event) {
        let encoded = self.store_event(io, id, event);
        let me = self.me.account;
        let conv = self.all.edit(id);
        if let Some(erasure) = Erasure::of(event)
            && event.kind.adds_text()
        {
            erasing::in_store(conv, io, erasure);
        }
        if event.seq > conv.row.read {
            conv.unread.replace(event, me);
        }
        if !is_in_timeline(event) {
            conv.change_last(event);
        } else if conv.last.as_ref().is_none_or(|last| last.seq < event.seq) {
            (conv.row.last_event, conv.last) = (encoded, Some(event.clone()));
        }
    }

    /// Remembers the seq of an own message. If several have the same tag, the first one counts.
    pub(crate) fn remember(&mut self, id: ConversationId, event: &Event) {
        if let Some(tag) = event.extensions.tag()
            && event.author == self.me.account
        {
            self.own_messages.insert(tag, id, event.seq);
        }
    }

    /// Writes an event to the store. Returns its bytes.
    fn store_event(&mut self, io: &mut Io, conversation: ConversationId, event: &Event) -> Bytes {
        let encoded = Bytes::from(event.encode_body());
        let refers_to = timeline::target(event);
        io.write(Change::Event { conversation, seq: event.seq, refers_to, encoded: encoded.clone() });
        expiring::schedule(self, io, conversation, event);
        lost::change(self, io, conversation, |lost| lost.event(event));
        witness::shown(self, conversation, event);
        encoded
    }

    /// Erases the author's name and texts, if the event reports that its account was erased.
    fn erase_author(&mut self, io: &mut Io, id: ConversationId, event: &Event) {
        if unread::erases_author(event) {
            io.write(Change::Erase { conversation: id, erasure: Erasure::Author(event.author) });
            self.profiles.store_name(io, AccountInfo::deleted(event.author));
        }
    }

    /// Deletes all events, because the server has another log. Queued posts and the draft stay.
    pub(crate) fn forget(&mut self, io: &mut Io, id: ConversationId) {
        let Some(conv) = self.all.edit_known(id) else { return };
        conv.row.held.replaced();
        (conv.transit.stored, conv.transit.reported) = (Seq(0), Seq(0));
        conv.row.last_event = Bytes::new();
        conv.row.last_message_id = MessageId(0);
        (conv.row.read, conv.row.read_sent, conv.read_confirmed) = (Seq(0), Seq(0), Seq(0));
        conv.row.server_count = ServerCount::default();
        conv.last = None;
        (conv.unread, conv.listed) = (Unread::default(), Seq(0));
        conv.receipts.clear();
        conv.transit.erased_below.clear();
        expiring::cancel(self, id, Seq(0)..=Seq(u64::MAX));
        self.own_messages.forget(id, Seq(0));
        witness::truncated(self, id, Seq(0));
        timer::truncated(self, id, Seq(0));
        self.record(id, Changed::Forgotten);
        io.write(Change::Forget(id));
        self.store_row(io, id);
    }

    /// Deletes the events after `common`, which the server has lost. An encrypted conversation
    /// keeps the others: the device could not open them again.
    pub(crate) fn truncate(&mut self, io: &mut Io, id: ConversationId, common: KnownEvent) {
        let Some(conv) = self.all.edit_known(id) else { return };
        let held = &mut conv.row.held;
        let last = common.seq;
        let known = if last <= held.cursor { Some(common) } else { held.known };
        let floor = held.floor.min(last);
        let cursor = held.cursor.min(last);
        *held = Held { floor, cursor, head: last, known, epoch: held.epoch + 1 };
        (conv.transit.stored, conv.transit.reported, conv.listed) = (conv.transit.stored.min(cursor), Seq(0), Seq(0));
        (conv.row.last_message_id, conv.row.server_count) = (common.message_id, ServerCount::default());
        if conv.last.take_if(|event| event.seq > last).is_some() {
            conv.row.last_event = Bytes::new();
        }
        conv.unread.truncate(last);
        conv.receipts.clear();
        conv.transit.erased_below.clear();
        expiring::cancel(self, id, last.next()..=Seq(u64::MAX));
        self.own_messages.forget(id, last);
        witness::truncated(self, id, last);
        timer::truncated(self, id, last);
        self.record(id, Changed::Truncated(last));
        io.write(Change::Remove { conversation: id, from: last.next(), to: Seq(u64::MAX) });
    }

    /// Lowers the head to `common`. The server has lost only events that the device does not have.
    pub(crate) fn lower_head(&mut self, id: ConversationId, common: KnownEvent) {
        let conv = self.all.edit(id);
        (conv.row.held.head, conv.row.last_message_id) = (common.seq, common.message_id);
        (conv.row.server_count, conv.listed) = (ServerCount::default(), Seq(0));
    }
}
