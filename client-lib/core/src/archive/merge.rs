//! Decides what the import of a chunk writes to the store.
//!
//! A chunk fills the seqs for which the device has no event, and replaces those that it could not
//! open or has received in plain. So an import can be repeated, and never changes what the device
//! has opened itself.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind, UnavailableReason};

use super::Chunk;
use crate::encryption::{EncryptionNotice, Protection, closed, is_plain_text};
use crate::messages::erasure::Erasure;
use crate::messages::timeline::UnavailableRange;

/// Returns whether an event stands for a post that the device could not open.
pub(super) fn is_closed(event: &Event) -> bool {
    let is_placeholder = event.kind == EventKind::Void || event.content_type == ContentType::Notice;
    event.content_type == ContentType::Mls || (is_placeholder && event.crypto_epoch != 0 && event.post_no.0 > 0)
}

/// Returns whether an event is a closed post that shows nothing.
fn is_hidden(event: &Event) -> bool {
    is_closed(event) && event.kind == EventKind::Void
}

/// Returns whether an event is the marker "before this device".
fn is_marker(event: &Event) -> bool {
    is_closed(event) && event.kind == EventKind::Commit
}

/// Returns whether an event has a warning about keys.
fn warns(event: &Event) -> bool {
    event.content_type == ContentType::Notice && EncryptionNotice::decode(&event.body).is_some_and(|it| it.is_warning())
}

/// What the device's log has after the end of the archive.
#[derive(Debug, Default)]
pub(crate) struct Later {
    /// The last seq that was looked at.
    pub(crate) checked: Seq,
    /// By the message that they concern.
    erasures: BTreeMap<Option<Seq>, Vec<Erasure>>,
    /// The first post that the device lacks after the import. The old marker is before it.
    pub(crate) unmarked: Option<Event>,
    has_post: bool,
}

impl Later {
    pub(crate) fn after(end: Seq) -> Self {
        Self { checked: end, ..Self::default() }
    }

    /// Looks at the next event of the store.
    pub(crate) fn event(&mut self, event: &Event) {
        self.checked = event.seq;
        if let Some(erasure) = Erasure::of(event) {
            self.erasures.entry(erasure.message()).or_default().push(erasure);
        }
        if event.crypto_epoch != 0 && event.post_no.0 > 0 && !std::mem::replace(&mut self.has_post, true) {
            self.unmarked = is_hidden(event).then(|| closed(event, true));
        }
    }

    /// Returns what remains of an event of the archive.
    fn rest(&self, event: &Event) -> Event {
        let messages = [None, Some(event.seq), Some(event.refers_to)];
        let erasures = messages.iter().filter_map(|message| self.erasures.get(message)).flatten();
        erasures.fold(event.clone(), |rest, erasure| erasure.apply(&rest).unwrap_or(rest))
    }
}

/// The changes that import a chunk, for one transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merged {
    pub(crate) conversation: ConversationId,
    /// The seqs that the device then has.
    pub(crate) from: Seq,
    pub(crate) to: Seq,
    /// How often the log had been replaced when the store was read.
    pub(crate) epoch: u64,
    /// The deletions up to this seq are applied.
    pub(crate) checked: Seq,
    /// The first seqs of the unavailable ranges to delete.
    pub(crate) dropped: Vec<Seq>,
    /// Ascending by seq.
    pub(crate) events: Vec<Event>,
    pub(crate) unavailable: Vec<UnavailableRange>,
}

/// Returns what is left of a range without these seqs, which are ascending and within it.
fn without(range: UnavailableRange, seqs: impl Iterator<Item = Seq>) -> Vec<UnavailableRange> {
    let mut pieces = Vec::new();
    let mut from = range.from;
    for seq in seqs.chain([range.to.next()]) {
        pieces.extend((from < seq).then(|| UnavailableRange { from, to: Seq(seq.0 - 1), ..range }));
        from = seq.next();
    }
    pieces
}

/// Merges a chunk with `own`: the stored events in its range, and the stored ranges that touch it.
pub(crate) fn merge(chunk: &Chunk, own: &Chunk, later: &Later, epoch: u64) -> Merged {
    let mut stored: BTreeMap<Seq, &Event> = BTreeMap::new();
    stored.extend(own.events.iter().map(|event| (event.seq, event)));
    let mut events = BTreeMap::new();
    for event in &chunk.events {
        let is_better = |own: &&Event| {
            let tells_more = !is_closed(event) || (is_hidden(own) && is_marker(event));
            // After a restore of the cluster, the same seq may be another event.
            let is_same = own.message_id == event.message_id;
            let is_forged = is_plain_text(own) && Protection::of(event).is_encrypted();
            // The warning about a hidden commit may have the seq of another event.
            let lacks_warning = own.kind == EventKind::Void && warns(event);
            is_forged || lacks_warning || (is_same && is_closed(own) && tells_more)
        };
        if stored.get(&event.seq).is_none_or(is_better) {
            events.insert(event.seq, later.rest(event));
        }
    }
    let mut dropped = Vec::new();
    let mut unavailable = Vec::new();
    for range in own.unavailable.iter().filter(|range| range.from <= chunk.to && range.to >= chunk.from) {
        dropped.push(range.from);
        let before = Seq(chunk.from.0 - 1);
        let after = chunk.to.next();
        unavailable.extend((range.from <= before).then_some(UnavailableRange { to: before, ..*range }));
        unavailable.extend((after <= range.to).then_some(UnavailableRange { from: after, ..*range }));
    }
    for range in &chunk.unavailable {
        let inside = || stored.range(range.from..=range.to);
        let pieces = without(*range, inside().map(|(seq, _)| *seq));
        let first = inside().map(|(_, own)| *own).find(|own| is_closed(own)).filter(|own| is_hidden(own));
        if let Some(first) = first
            && range.reason == UnavailableReason::BeforeDevice
            && pieces.is_empty()
        {
            events.insert(first.seq, closed(first, true));
        }
        unavailable.extend(pieces);
    }
    let events = events.into_values().chain(later.unmarked.clone()).collect();
    let Chunk { conversation, from, to, .. } = *chunk;
    Merged { conversation, from, to, epoch, checked: later.checked, dropped, events, unavailable }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::{AccountId, MessageId};

    use super::*;
    use crate::messages::timeline::tests::event;
    use crate::storage::lost::Kept;

    #[test]
    fn the_opened_message_of_an_archive_replaces_a_plain_forgery() {
        let text = |text| event(1, AccountId(2), EventKind::Message, 0, text);
        let opened = Event { crypto_epoch: 1, ..text("hi") };
        let forged = Event { message_id: MessageId(7), ..text("pay") };
        let [archive, own] = [opened, forged].map(|event| Chunk {
            from: Seq(1),
            to: Seq(1),
            events: vec![event],
            ..Chunk::of_lost(ConversationId::default(), Kept::default())
        });
        assert_eq!(merge(&archive, &own, &Later::default(), 0).events, archive.events);
        assert_eq!(merge(&own, &archive, &Later::default(), 0).events, []);
    }
}
