//! The state of one conversation.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::ids::{AccountId, MessageId, PartitionId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, KnownEvent};
use rove_protocol::registry::{ContentType, ConversationKind, EventKind, PostExtension, Role};

use super::backdated;
use super::concern::Concern;
use super::marks::Marks;
use crate::client::{CallId, ConnectionId};
use crate::conversation::consent::Standing;
use crate::conversation::preference::Flag;
use crate::encryption::is_meant_for;
use crate::event_facts::{set_shown_edit, shown_edit};
use crate::messages::drafts::SavedDraft;
use crate::messages::erasure::Erasure;
use crate::messages::receipts::Receipts;
use crate::messages::timeline::{self, LocalId, is_line};
use crate::messages::typist::Typist;
use crate::messages::unread::{self, Unread};
use crate::outbox::{Outbox, Privacy};
use crate::storage::store::ConversationRow;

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
    pub(crate) transit: Transit,
    pub(crate) unread: Unread,
    /// The head of the last inbox entry with the mentions. Older events do not change them.
    pub(super) listed: Seq,
    /// Commands that wait for the outcome of a post.
    pub(super) calls: BTreeMap<LocalId, Vec<CallId>>,
    /// Retries that are not stored yet, each with the refused original.
    pub(super) retried: BTreeMap<LocalId, LocalId>,
    /// For each [`Concern`], whether its index has the conversation.
    pub(super) concerns: [bool; Concern::ALL.len()],
}

/// What is on its way between a conversation and the server or the disk.
#[derive(Debug, Default)]
pub(crate) struct Transit {
    /// Whether the stream brings no events, because the group is large (decision "Fan-out").
    pub(crate) pulls: bool,
    /// The last fence that the server has sent.
    pub(crate) fence: u64,
    /// The stored events that have expired only by a doubtful clock.
    pub(crate) hidden: BTreeSet<Seq>,
    /// The event that the list shows while the last one is hidden.
    pub(crate) earlier_last: Option<Box<Event>>,
    /// The cursor in the store.
    pub(crate) stored: Seq,
    /// The last seq that `MarkDelivered` has named in this session.
    pub(crate) reported: Seq,
    /// The epoch of the log, a root, and the reply up to which the user has seen its thread.
    pub(crate) seen_reply: Option<(u64, Seq, Seq)>,
    pub(crate) typist: Typist,
    /// Accounts that are typing, and when each entry expires.
    pub(crate) typing: BTreeMap<AccountId, u64>,
    /// Whether the client has asked the server to create the conversation, since the last post.
    pub(crate) was_requested: bool,
    /// When the server accepts posts on the current stream again, after a rate limit.
    pub(super) limited_until_ms: u64,
    /// The last session in which the server has opened the conversation, and so has compared its
    /// log.
    pub(crate) compared: Option<ConnectionId>,
    /// The head that the last `Open` has named.
    pub(super) opened_head: Seq,
    pub(super) marks: Marks,
    /// The highest seq of a plain text that the app has got from the server in this run.
    pub(super) plain_until: Seq,
    /// True if the event of the user's return has overtaken the inbox entry with the settings.
    pub(super) has_former_settings: bool,
    /// The timer of an own event that has overtaken the answer to its request.
    pub(crate) early_timer_s: Option<u64>,
    /// The last erasures below the range. A page that is on its way may still have their texts.
    pub(super) erased_below: Vec<Erasure>,
    /// An edit that is on its way, and the last event as it was before. It is never stored.
    pub(crate) replaced_last: Option<(Seq, Box<Event>)>,
}

impl Conversation {
    /// Applies an edit or a deletion to the last event, if it refers to that.
    pub(crate) fn change_last(&mut self, change: &Event) {
        let Some(last) = self.last.as_mut().filter(|last| last.seq == change.refers_to) else { return };
        match change.kind.relation() {
            EventRelation::Replaces if !timeline::is_understood(change) => return,
            EventRelation::Replaces if change.author != last.author || !is_meant_for(change, last) => return,
            EventRelation::Replaces
                if last.kind != EventKind::Deletion && change.content_type != ContentType::Erased =>
            {
                if let Some(rest) = Erasure::of(change).and_then(|erasure| erasure.apply(last)) {
                    *last = rest;
                }
                timeline::edit_event(last, change);
                set_shown_edit(last, change.seq);
            }
            EventRelation::Erases if last.kind != EventKind::Commit => {
                (last.kind, last.body) = (EventKind::Deletion, Bytes::new());
                last.extensions = last.extensions.clone().with_data(None);
            }
            EventRelation::Item | EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => return,
        }
        self.row.last_event = last.encode_body().into();
    }

    /// Removes the text of the last event, unless it is newer than the erasure.
    pub(super) fn erase_last(&mut self, erasure: &Erasure) {
        let Some(last) = &self.last else { return };
        let edit = shown_edit(last);
        self.last = match *erasure {
            Erasure::Edited { before, is_visible, .. }
                if edit >= Some(before) || (is_visible && before <= self.row.held.cursor) =>
            {
                return;
            }
            Erasure::Purged { hides: true, .. } if last.kind.is_posted() && erasure.removes(last.seq) => None,
            _ => erasure.apply(last).or(self.last.take()),
        };
        self.row.last_event = self.last.as_ref().map(|last| last.encode_body().into()).unwrap_or_default();
    }

    /// Like [`Conversation::erase_last`], but the list shows the text until `edit` arrives.
    pub(super) fn replace_last(&mut self, erasure: &Erasure, edit: Seq) {
        let old = self.last.clone();
        self.erase_last(erasure);
        if old != self.last {
            self.transit.replaced_last = old.map(|old| (edit, Box::new(old)));
        }
    }

    /// Returns the last event with its old text, while the list waits for the new one.
    pub(crate) fn outdated_last(&self) -> Option<&Event> {
        let (_, old) = self.transit.replaced_last.as_ref()?;
        let last = self.last.as_ref()?;
        let is_same = last.seq == old.seq && last.kind == old.kind && last.content_type != ContentType::Erased;
        (is_same && last.extensions.has(PostExtension::Replaced)).then_some(old)
    }

    /// Returns the event that the list shows.
    pub(crate) fn shown_last(&self) -> Option<&Event> {
        let last = self.outdated_last().or(self.last.as_ref());
        last.filter(|last| !self.hides(last.seq)).or(self.transit.earlier_last.as_deref())
    }

    /// Returns whether a message has expired only by a doubtful clock.
    pub(crate) fn hides(&self, seq: Seq) -> bool {
        self.transit.hidden.contains(&seq)
    }

    /// Returns the drafts that are not empty, without the edits of hidden messages.
    pub(crate) fn shown_drafts(&self) -> Vec<SavedDraft> {
        let mut drafts = self.row.drafts.clone();
        drafts.drop_edits(&|seq| self.hides(seq));
        drafts.all(&self.row.draft)
    }

    fn hidden_unread(&self) -> impl Iterator<Item = Seq> {
        self.transit.hidden.range(self.row.read.next()..).copied().filter(|seq| self.unread.has(*seq))
    }

    /// Returns how far the user can have read up to `seq`. Hidden messages stay unread, unless the
    /// user has read a later one.
    pub(super) fn seen_until(&self, seq: Seq) -> Seq {
        let mut hidden = self.hidden_unread().take_while(|hidden| *hidden <= seq);
        let Some(first) = hidden.next() else { return seq };
        let later = self.unread.count(first) - self.unread.count(seq);
        if later > hidden.count() as u64 { seq } else { Seq(first.0 - 1) }
    }

    /// Returns whether the last event is an unread message that only the server counts.
    pub(super) fn is_last_unheld(&self, me: AccountId) -> bool {
        let is_unheld = |last: &Event| last.seq > self.row.read.max(self.row.held.cursor) && unread::counts(last, me);
        self.row.server_count.unheld > Some(0) && self.last.as_ref().is_some_and(is_unheld)
    }

    /// Returns false if the account has left, or blocks the other one.
    pub(crate) fn gets_events(&self) -> bool {
        self.row.role != Role::None && !matches!(self.row.standing, Standing::Blocked(_))
    }

    /// Returns whether the log has an event at `seq` that the device has yet to receive. `Posted`
    /// may come before the event, and does not raise the head.
    pub(crate) fn awaits_event(&self, seq: Seq) -> bool {
        let held = &self.row.held;
        let exists = seq <= held.head || self.outbox.acknowledged().any(|event| seq <= event.seq);
        held.cursor < seq && exists && self.gets_events()
    }

    /// Returns whether the account has returned since its stream ended at `last_seq`: an inbox
    /// entry from after that end has overtaken it. The next stream names the entry, so its end is
    /// final.
    pub(crate) fn has_returned(&self, last_seq: Seq) -> bool {
        self.gets_events() && self.listed > last_seq.max(self.transit.opened_head)
    }

    pub(super) fn new(mut row: ConversationRow, mut outbox: Outbox) -> Self {
        row.unread = Bytes::new();
        row.check_backend_settings(row.record.has_backend_settings);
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
            transit: Transit { stored: row.held.cursor, ..Transit::default() },
            row,
            outbox,
            receipts: Receipts::default(),
            last,
            read_confirmed: Seq(0),
            unread: Unread::default(),
            listed: Seq(0),
            calls: BTreeMap::new(),
            retried: BTreeMap::new(),
            concerns: Default::default(),
        }
    }

    /// Returns whether anything can be unread: the account is a member, and wants the conversation.
    pub(crate) fn has_counts(&self) -> bool {
        self.row.role != Role::None && !self.row.standing.is_unwanted()
    }

    /// Returns the number of unread messages for the account `me`. Missing events count as
    /// messages, unless the server has counted them.
    pub fn unread(&self, me: AccountId) -> u64 {
        if !self.has_counts() {
            return 0;
        }
        let read = self.row.read;
        let cursor = self.row.held.cursor;
        // The newest event may be known from the inbox although events before it are missing. If it
        // does not count as a message, it must not be counted among the missing ones.
        let is_none = |event: &Event| event.seq > read.max(cursor) && !unread::counts(event, me);
        let surplus = u64::from(self.last.as_ref().is_some_and(is_none));
        let missing = self.row.held.missing_after(read).saturating_sub(surplus);
        let hides_unheld = self.last.as_ref().is_some_and(|last| self.hides(last.seq)) && self.is_last_unheld(me);
        let hidden = self.hidden_unread().count() as u64 + u64::from(hides_unheld);
        self.row.server_count.count(self.unread.count(read), missing).saturating_sub(hidden)
    }

    pub(crate) fn has_unsent(&self) -> bool {
        self.outbox.needs_stream()
            || (self.gets_events() && self.outbox.awaits_erasure())
            || (self.row.role != Role::None && self.row.read > self.row.read_sent)
    }

    pub fn typing(&self, now_ms: u64) -> Vec<AccountId> {
        self.transit.typing.iter().filter(|(_, until_ms)| now_ms < **until_ms).map(|(account, _)| *account).collect()
    }

    /// Returns whether the range may begin near the head of the log, without the older events.
    pub(crate) fn may_start_anywhere(&self) -> bool {
        // If the store is a copy, queued posts may be in the part of the log that would be skipped.
        self.row.held.cursor == Seq(0) && !self.outbox.is_unchecked()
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

    /// Returns the number of members, if they send each other receipts.
    pub(crate) fn members_with_receipts(&self) -> Option<u32> {
        let members = if self.row.kind == ConversationKind::Direct { 2 } else { self.row.member_count };
        let takes_part = self.row.role != Role::None && self.row.standing == Standing::Normal;
        (takes_part && (2..=limits::RECEIPT_MEMBERS).contains(&members)).then_some(members)
    }

    /// Returns whether events are missing that the server has not counted.
    pub(crate) fn is_uncounted(&self) -> bool {
        !self.row.held.is_up_to_date() && self.row.server_count.unheld.is_none()
    }

    /// Returns whether the account has never taken part, and has nothing to answer. A withdrawn
    /// invitation leaves such a row, and so do the end of a block without a conversation, a
    /// deletion, and a backup without the conversation.
    pub fn is_absent(&self) -> bool {
        self.row.standing == Standing::Normal && self.row.role == Role::None && self.row.held.head == Seq(0)
    }

    pub(crate) fn is_dropped(&self) -> bool {
        self.row.record.is_dropped
    }

    /// Returns whether the conversation is absent, and has no message of the outbox to show.
    pub fn is_placeholder(&self) -> bool {
        self.is_absent() && !self.outbox.pending().iter().any(|post| is_line(post.draft.kind))
    }

    /// Returns whether a stream is useless until the user accepts: the server would only close it.
    pub(crate) fn awaits_consent(&self) -> bool {
        let row = &self.row;
        row.standing != Standing::Normal
            && row.role == Role::None
            && row.held.is_up_to_date()
            && self.outbox.queued() == 0
    }

    /// Returns the key by which lists are sorted, descending: favourites, then the newest message.
    pub fn rank(&self) -> MessageId {
        let newest = backdated::newest(&self.row, self.last.as_ref());
        // Message ids do not use their highest bit (decision "Message ids").
        MessageId(newest.0 | (u64::from(self.row.flags.has(Flag::Favourite)) << 63))
    }

    /// Returns whether the conversation is encrypted end to end.
    pub fn is_encrypted(&self) -> bool {
        self.row.settings.is_encrypted()
    }
}
