//! The opened messages of encrypted conversations that the server has lost (ROVE-14.7-4).
//!
//! Their seqs belong to other events now, so they leave the log. Each becomes a row of
//! [`Change::Keys`]: every store has these rows, loads them at its start, and leaves no trace of a
//! deleted one. The author and the tag name a message, because the server cannot change these.
//!
//! Each is an only copy, so none is dropped. Above `MEMORY_BYTES`, the oldest are *shelved*: they
//! keep their rows, are counted and still expire, but memory has only their keys. A start shows
//! them when the user has made room.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PostTag, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};
use rove_protocol::wire::{Reader, Wire};

use crate::encryption::RowChange;
use crate::event_facts::{sealed_target, unverified};
use crate::messages::erasure::Erasure;
use crate::messages::timeline::{self, Delivery, ItemId, Protection, TimelineItem};
use crate::messages::unread::erases_author;
use crate::storage::store::Change;

/// The first byte of the name of a row. It is far above those of the keyring.
pub const ROW: u8 = 0xf0;
/// For 7 days after a loss, the same content from the same author counts as a repeat. A repeat has
/// a new tag, and a "yes" in the next month is another message.
const REPEAT_MS: u64 = 7 * 86_400_000;

/// Limit of the encoded messages in memory, of all conversations. 64 MiB: more than fits into an
/// archive, so the limit makes no archive smaller.
pub(crate) const MEMORY_BYTES: usize = 64 << 20;

type Key = (AccountId, PostTag);

/// A change of the lost messages of a conversation.
#[derive(Debug)]
pub enum LostCommand {
    /// Keep these messages of an archive.
    Keep(Box<Kept>),
    /// Remove one message, or all.
    Remove(Option<ItemId>),
}

/// Lost messages, with the facts that a list needs if the server has lost their conversation too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Kept {
    pub(crate) title: String,
    /// 0 in a group.
    pub(crate) peer: AccountId,
    pub(crate) messages: Vec<LostMessage>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LostMessage {
    /// The message with its newest text, or an edit if only that is lost.
    pub(crate) event: Event,
    /// The edit from which the text comes; 0 if none.
    edit: MessageId,
    /// The seq at which the log has the message, closed or with an older text; 0 if none.
    pub(crate) place: Seq,
    /// When the device has noticed the loss.
    lost_ms: u64,
    /// The author's handle at that time. The server may have lost the account too.
    pub(crate) handle: String,
}

impl Wire for LostMessage {
    fn put(&self, out: &mut Vec<u8>) {
        Bytes::from(self.event.encode_body()).put(out);
        self.edit.put(out);
        self.place.put(out);
        self.lost_ms.put(out);
        self.handle.put(out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            event: Event::decode_body(Wire::take(reader)?)?,
            edit: Wire::take(reader)?,
            place: Wire::take(reader)?,
            lost_ms: Wire::take(reader)?,
            handle: Wire::take(reader)?,
        })
    }
}

/// Returns whether an event is a message or an edit that the device has opened.
pub(crate) fn is_only_copy(event: &Event) -> bool {
    let is_edit = event.kind == EventKind::Edit && timeline::is_understood(event);
    (is_edit || event.kind == EventKind::Message) && Protection::of(event).is_encrypted()
}

/// Returns whether a change has rows of lost messages. It then has no others.
pub(crate) fn has_rows(change: &Change) -> bool {
    matches!(change, Change::Keys { rows, .. } if rows.first().is_some_and(|(name, _)| name.first() == Some(&ROW)))
}

/// Returns the conversation and the message of a row. `None` for a row of another kind.
pub(crate) fn of_row((name, value): &(Bytes, Bytes)) -> Option<(ConversationId, LostMessage)> {
    let id = ConversationId(*name.strip_prefix(&[ROW])?.first_chunk()?);
    Some((id, Wire::take(&mut Reader::new(value.clone())).ok()?))
}

/// Returns the key of a message, or of the message of an edit.
fn key(event: &Event) -> Key {
    let target = sealed_target(event);
    let untagged = PostTag(u128::from(event.message_id.0).to_be_bytes());
    (event.author, target.or(event.extensions.tag()).unwrap_or(untagged))
}

impl LostMessage {
    /// The log is unchanged up to `common`.
    pub(crate) fn new(event: Event, common: Seq, lost_ms: u64, handle: String) -> Self {
        let is_edit = event.kind == EventKind::Edit;
        let edit = if is_edit { event.message_id } else { MessageId(0) };
        let place = if is_edit && event.refers_to <= common { event.refers_to } else { Seq(0) };
        Self { event, edit, place, lost_ms, handle }
    }

    /// Combines two versions of a message, in any order.
    fn merge(self, other: Self) -> Self {
        let (mut older, newer) = if self.edit < other.edit { (self, other) } else { (other, self) };
        if older.event.kind == EventKind::Edit || newer.event.kind == EventKind::Message {
            return newer;
        }
        timeline::edit_event(&mut older.event, &newer.event);
        if Protection::of(&newer.event) != Protection::Encrypted {
            older.event = unverified(older.event);
        }
        Self { edit: newer.edit, ..older }
    }

    /// Returns the item. It has no seq and no references: the log may have other events there.
    pub(crate) fn item(&self, me: AccountId) -> TimelineItem {
        let mut item = timeline::line(&Event { kind: EventKind::Message, ..self.event.clone() }, me);
        (item.id, item.seq) = (ItemId::Post(key(&self.event).1), None);
        (item.refers_to, item.thread) = (Seq(0), None);
        (item.edited, item.delivery) = (self.edit.0 > 0, Delivery::Refused(ErrorCode::LogReplaced));
        item
    }

    fn is_repeated_by(&self, event: &Event) -> bool {
        let lost = &self.event;
        (lost.kind, lost.content_type, &lost.body) == (event.kind, event.content_type, &event.body)
            && lost.message_id < event.message_id
            && event.time_ms <= self.lost_ms.saturating_add(REPEAT_MS)
    }
}

impl TimelineItem {
    /// Returns whether this is an encrypted message that the server has lost, and that the device
    /// keeps. Such items are in the results of a search, but not in a timeline.
    pub fn is_lost(&self) -> bool {
        self.local.is_none() && self.delivery == Delivery::Refused(ErrorCode::LogReplaced)
    }
}

/// The fields of a [`LostMessage`] that its erasure needs.
#[derive(Debug, Clone, Copy)]
struct Shelved {
    edit: MessageId,
    place: Seq,
    expires_ms: Option<u64>,
}

fn row_name(id: ConversationId, key: Key) -> Bytes {
    [&[ROW][..], &id.0, &key.0.0.to_be_bytes(), &key.1.0].concat().into()
}

/// The lost messages of one conversation.
#[derive(Debug, Default)]
pub(crate) struct Lost {
    messages: BTreeMap<Key, LostMessage>,
    /// By message id, and by the time of the expiry.
    order: BTreeSet<(u64, Key)>,
    expiring: BTreeSet<(u64, Key)>,
    /// The messages whose rows are outdated.
    changed: Vec<Key>,
    /// The encoded size of `messages`.
    bytes: usize,
    shelved: BTreeMap<Key, Shelved>,
    /// The app does not see the messages that expire up to this time.
    hidden_ms: u64,
}

impl Lost {
    pub(crate) fn count(&self) -> usize {
        self.messages.len() + self.shelved.len()
    }

    pub(crate) fn has_shelved(&self) -> bool {
        !self.shelved.is_empty()
    }

    /// Like [`Lost::count`], without the messages that a doubtful clock hides.
    pub(crate) fn shown_count(&self) -> usize {
        self.count() - self.expiring.iter().take_while(|(at_ms, _)| *at_ms <= self.hidden_ms).count()
    }

    /// Like [`Lost::newest`], without the messages that a doubtful clock hides.
    pub(crate) fn shown(&self) -> impl Iterator<Item = &LostMessage> {
        self.newest().filter(|one| !timeline::has_expired(&one.event, self.hidden_ms))
    }

    /// Returns whether the app sees other messages now.
    pub(crate) fn hide_until(&mut self, hidden_ms: u64) -> bool {
        let before_ms = self.next_hiding_ms();
        self.hidden_ms = hidden_ms;
        before_ms != self.next_hiding_ms()
    }

    /// Returns when the next shown message expires, or `u64::MAX`.
    pub(crate) fn next_hiding_ms(&self) -> u64 {
        let first = (self.hidden_ms.saturating_add(1), (AccountId(0), PostTag([0; 16])));
        self.expiring.range(first..).next().map_or(u64::MAX, |(at_ms, _)| *at_ms)
    }

    /// Takes the oldest message out of memory. No row may be outdated. Returns its row if that must
    /// lose its place, which the next restore could not correct.
    fn shelve_oldest(&mut self, id: ConversationId) -> Option<RowChange> {
        let (_, key) = self.order.pop_first()?;
        let message = self.messages.remove(&key)?;
        self.bytes -= message.to_bytes().len();
        let LostMessage { edit, place, .. } = message;
        self.shelved.insert(key, Shelved { edit, place, expires_ms: message.event.expires_ms() });
        (place > Seq(0)).then(|| (row_name(id, key), Some(LostMessage { place: Seq(0), ..message }.to_bytes())))
    }

    fn take_shelved(&mut self, is_meant: &dyn Fn(AccountId, Seq) -> bool) {
        let meant = self.shelved.iter().filter(|(key, one)| is_meant(key.0, one.place));
        for key in meant.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.take(key);
        }
    }

    /// Returns the messages, newest first.
    pub(crate) fn newest(&self) -> impl Iterator<Item = &LostMessage> {
        self.order.iter().rev().filter_map(|(_, key)| self.messages.get(key))
    }

    pub(crate) fn authors(&self) -> impl Iterator<Item = AccountId> {
        let from = |number| {
            let first = (AccountId(number), PostTag([0; 16]));
            let loaded = self.messages.range(first..).next().map(|(key, _)| key.0);
            self.shelved.range(first..).next().map(|(key, _)| key.0).into_iter().chain(loaded).min()
        };
        std::iter::successors(from(0), move |author| from(author.0.checked_add(1)?))
    }

    /// Adds a message that the store has already.
    pub(crate) fn load(&mut self, message: LostMessage) {
        let key = key(&message.event);
        self.order.insert((message.event.message_id.0, key));
        self.expiring.extend(message.event.expires_ms().map(|at_ms| (at_ms, key)));
        self.bytes += message.to_bytes().len();
        self.messages.insert(key, message);
    }

    pub(crate) fn keep(&mut self, message: LostMessage) {
        if self.shelved.get(&key(&message.event)).is_some_and(|known| message.edit <= known.edit) {
            return;
        }
        let merged = match self.take(key(&message.event)) {
            Some(known) => known.merge(message),
            None => message,
        };
        self.load(merged);
    }

    /// Removes a message, and marks its row as outdated.
    fn take(&mut self, key: Key) -> Option<LostMessage> {
        self.changed.push(key);
        if let Some(at_ms) = self.shelved.remove(&key).and_then(|one| one.expires_ms) {
            self.expiring.remove(&(at_ms, key));
        }
        let message = self.messages.remove(&key)?;
        self.bytes -= message.to_bytes().len();
        self.order.remove(&(message.event.message_id.0, key));
        self.expiring.remove(&(message.event.expires_ms().unwrap_or(0), key));
        Some(message)
    }

    fn take_all(&mut self, is_meant: &dyn Fn(&LostMessage) -> bool) -> Vec<LostMessage> {
        let keys: Vec<Key> = self.messages.iter().filter(|(_, one)| is_meant(one)).map(|(key, _)| *key).collect();
        keys.into_iter().filter_map(|key| self.take(key)).collect()
    }

    /// Removes one message, or all but the shelved ones, which the user has not seen.
    pub(crate) fn remove(&mut self, item: Option<ItemId>) {
        self.take_all(&|one| item.is_none_or(|item| item == ItemId::Post(key(&one.event).1)));
    }

    /// Handles the deletion or the expiry of a message of the log.
    pub(crate) fn erase(&mut self, seq: Seq) {
        self.follow(&Erasure::Deleted(seq));
    }

    /// Handles an entry of the server's journal.
    pub(crate) fn follow(&mut self, erasure: &Erasure) {
        self.take_all(&|one| one.place > Seq(0) && erasure.removes(one.place));
        self.take_shelved(&|_, place| place > Seq(0) && erasure.removes(place));
    }

    pub(crate) fn erase_author(&mut self, author: AccountId) {
        self.take_all(&|one| one.event.author == author);
        self.take_shelved(&|by, _| by == author);
    }

    /// Returns when the next message expires, or `u64::MAX`.
    pub(crate) fn next_expiry_ms(&self) -> u64 {
        self.expiring.first().map_or(u64::MAX, |(at_ms, _)| *at_ms)
    }

    pub(crate) fn expire_until(&mut self, now_ms: u64) {
        while let Some(&(_, key)) = self.expiring.first().filter(|(at_ms, _)| *at_ms <= now_ms) {
            self.take(key);
        }
    }

    /// Handles the loss of the log after `common`.
    pub(crate) fn log_replaced(&mut self, common: Seq) {
        for shelved in self.shelved.values_mut().filter(|one| one.place > common) {
            shelved.place = Seq(0);
        }
        for message in self.take_all(&|one| one.place > common) {
            self.load(LostMessage { place: Seq(0), ..message });
        }
    }

    /// Handles an event of the log. It may erase a message, or bring it back.
    pub(crate) fn event(&mut self, event: &Event) {
        let is_edit = match event.kind.relation() {
            EventRelation::Item if erases_author(event) => return self.erase_author(event.author),
            EventRelation::Item => false,
            EventRelation::Replaces => true,
            EventRelation::Erases => return self.erase(event.refers_to),
            EventRelation::Annotates => return,
        };
        let key = key(event);
        let is_open = is_only_copy(event);
        if let Some(known) = self.messages.get(&key) {
            let is_back = is_open && known.edit <= if is_edit { event.message_id } else { MessageId(0) };
            let place = if is_edit { known.place } else { event.seq };
            // An edit of a message that the device cannot open is not in the timeline.
            let is_shown = is_back && (!is_edit || known.event.kind == EventKind::Edit);
            let kind = if is_open && !is_edit { EventKind::Edit } else { known.event.kind };
            let stays = !is_shown && event.content_type != ContentType::Erased;
            if let Some(known) = self.take(key)
                && stays
            {
                self.load(LostMessage { place, event: Event { kind, ..known.event }, ..known });
            }
        } else if !is_edit && let Some(known) = self.shelved.get_mut(&key) {
            known.place = event.seq;
            if event.content_type == ContentType::Erased || (is_open && known.edit == MessageId(0)) {
                self.take(key);
            }
        } else if is_open && event.kind == EventKind::Message {
            let own = self.messages.range((event.author, PostTag([0; 16]))..=(event.author, PostTag([u8::MAX; 16])));
            let repeated = own.filter(|(_, one)| one.is_repeated_by(event)).min_by_key(|(_, one)| one.event.message_id);
            if let Some((&key, _)) = repeated {
                self.take(key);
            }
        }
    }

    /// Returns the rows that have changed since the last call.
    pub(crate) fn take_rows(&mut self, id: ConversationId) -> Vec<RowChange> {
        let row = |key: Key| (row_name(id, key), self.messages.get(&key).map(Wire::to_bytes));
        std::mem::take(&mut self.changed).into_iter().map(row).collect()
    }
}

/// Shelves the oldest messages of the largest conversations, until all have at most `limit` bytes.
/// Returns the rows to write.
pub(crate) fn shelve(all: &mut BTreeMap<ConversationId, Lost>, limit: usize) -> Vec<RowChange> {
    let mut rows = Vec::new();
    while all.values().map(|lost| lost.bytes).sum::<usize>() > limit
        && let Some((id, largest)) = all.iter_mut().max_by_key(|(_, lost)| lost.bytes)
    {
        rows.extend(largest.take_rows(*id));
        rows.extend(largest.shelve_oldest(*id));
    }
    rows
}

#[cfg(test)]
mod tests;
