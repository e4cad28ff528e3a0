//! The unit of an archive: all that a device has of a range of one conversation's log.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::{List, Reader, Wire};

use crate::encryption::{Many, stored};
use crate::messages::timeline::UnavailableRange;
use crate::storage::lost::Kept;

stored!(UnavailableRange { from, to, reason });

/// The seq of a chunk that has only lost messages. No log reaches it, so older clients skip it.
pub(super) const NO_SEQ: Seq = Seq(1 << 62);

/// The seqs `from..=to` of a conversation, as the store has them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chunk {
    pub conversation: ConversationId,
    pub from: Seq,
    pub to: Seq,
    /// Ascending by seq.
    pub events: Vec<Event>,
    /// Ascending by seq.
    pub unavailable: Vec<UnavailableRange>,
    /// Empty in the archives of older clients.
    pub kept: Kept,
}

impl Chunk {
    /// Returns a chunk that has only lost messages.
    pub(crate) fn of_lost(conversation: ConversationId, kept: Kept) -> Self {
        Self { conversation, from: NO_SEQ, to: NO_SEQ, events: Vec::new(), unavailable: Vec::new(), kept }
    }

    /// Replaces an event with one that only fills its seq.
    pub(crate) fn void(&mut self, index: usize) {
        let event = &mut self.events[index];
        (event.kind, event.content_type, event.crypto_epoch) = (EventKind::Void, ContentType::None, 0);
        (event.refers_to, event.mentions, event.body) = (Seq(0), List::default(), Bytes::new());
        event.extensions = Extensions::with_tag(event.extensions.tag());
    }

    /// Removes what lies after `last` or before the first seq.
    pub(crate) fn end_at(&mut self, last: Seq) {
        self.to = self.to.min(last);
        let from = self.from;
        let to = self.to;
        self.events.retain(|event| (from..=to).contains(&event.seq));
        // Pages of history may have stored ranges that overlap.
        let mut next = from;
        self.unavailable.retain_mut(|range| {
            (range.from, range.to) = (range.from.max(next), range.to.min(to));
            next = next.max(range.to.next());
            range.from <= range.to
        });
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.conversation.put(&mut out);
        self.from.put(&mut out);
        self.to.put(&mut out);
        Many(self.events.iter().map(|event| Bytes::from(event.encode_body())).collect()).put(&mut out);
        Many(self.unavailable.clone()).put(&mut out);
        if self.kept != Kept::default() {
            self.kept.title.put(&mut out);
            self.kept.peer.put(&mut out);
            Many(self.kept.messages.clone()).put(&mut out);
        }
        out
    }

    /// Ignores bytes at the end, so that a later version can add fields.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        let reader = &mut Reader::new(bytes);
        let conversation = Wire::take(reader)?;
        let from = Seq::take(reader)?;
        let to = Seq::take(reader)?;
        let Many(events) = Wire::take(reader)?;
        let Many(unavailable) = Wire::take(reader)?;
        let events: Vec<Event> = events.into_iter().map(Event::decode_body).collect::<Result<_, _>>()?;
        let mut kept = Kept::default();
        if reader.remaining() > 0 {
            kept = Kept { title: Wire::take(reader)?, peer: Wire::take(reader)?, messages: Many::take(reader)?.0 };
        }
        let chunk = Self { conversation, from, to, events, unavailable, kept };
        let is_valid = Seq(0) < from
            && from <= to
            && to < Seq(u64::MAX)
            && chunk.has_in_order(chunk.events.iter().map(|event| (event.seq, event.seq)))
            && chunk.has_in_order(chunk.unavailable.iter().map(|range| (range.from, range.to)));
        if is_valid { Ok(chunk) } else { Err(DecodeError::OutOfRange) }
    }

    fn has_in_order(&self, mut ranges: impl Iterator<Item = (Seq, Seq)>) -> bool {
        let mut next = self.from;
        ranges.all(|(from, to)| from <= to && to <= self.to && std::mem::replace(&mut next, to.next()) <= from)
    }
}
