//! Says which messages an archive has.
//!
//! A device cannot open the archive that it renews. The inventory tells it whether a renewal would
//! lose messages.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::UnavailableReason;

use super::chunk::NO_SEQ;
use super::merge::is_closed;
use super::{Chunk, is_readable};
use crate::encryption::{Many, stored};
use crate::event_facts::is_disappearing;

/// Limit of the spans of an inventory. They take about 9 kB, and leave room for 500 pins.
const SPANS: usize = 400;

/// A range of a log in which the archive lacks nothing. It begins and ends with a counted message.
/// A span at [`NO_SEQ`] counts the conversation's lost messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Span {
    pub(crate) conversation: ConversationId,
    pub(crate) from: Seq,
    pub(crate) to: Seq,
    messages: u64,
}
stored!(Span { conversation, from, to, messages });

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inventory {
    /// By the clock of the device that wrote the archive.
    pub(crate) written_ms: u64,
    pub(crate) spans: Many<Span>,
}
stored!(Inventory { written_ms, spans });

/// Returns whether an event is a lasting message that the server cannot send again.
pub(crate) fn is_counted(event: &Event) -> bool {
    is_readable(event) && event.crypto_epoch != 0 && !is_disappearing(event)
}

/// Counts the messages and the gaps of chunks.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The oldest span of each conversation, which the next chunk may extend.
    open: BTreeMap<ConversationId, Span>,
    lost: BTreeMap<ConversationId, Span>,
    /// The fullest first.
    ended: BTreeSet<(Reverse<u64>, Span)>,
    messages: u64,
    pub(crate) has_gaps: bool,
    /// True if this device lacked the keys for a gap. Another device may have those messages.
    pub(crate) has_closed: bool,
    /// True if the device has disappearing messages, which the archive leaves out.
    pub(crate) has_disappearing: bool,
}

impl Tally {
    /// Takes the chunks of each conversation from the newest to the oldest.
    pub(crate) fn add(&mut self, chunk: &Chunk) {
        let conversation = chunk.conversation;
        let mut marks = BTreeMap::new();
        self.has_closed |= chunk.events.iter().any(is_closed)
            || chunk.unavailable.iter().any(|range| range.reason == UnavailableReason::BeforeDevice);
        let gaps = chunk.unavailable.iter().filter(|range| range.reason != UnavailableReason::Retention);
        marks.extend(gaps.map(|range| (range.from, false)));
        let posts = chunk.events.iter().filter(|event| is_counted(event) || is_closed(event));
        marks.extend(posts.map(|event| (event.seq, is_counted(event))));
        for (seq, is_message) in marks.into_iter().rev() {
            if is_message {
                let span =
                    self.open.entry(conversation).or_insert(Span { conversation, from: seq, to: seq, messages: 0 });
                (span.from, span.messages) = (seq, span.messages + 1);
                self.messages += 1;
            } else {
                self.has_gaps = true;
                if let Some(span) = self.open.remove(&conversation) {
                    self.end(span);
                }
            }
        }
    }

    /// Takes a chunk of lost messages.
    pub(crate) fn add_lost(&mut self, chunk: &Chunk) {
        let empty = Span { conversation: chunk.conversation, from: NO_SEQ, to: NO_SEQ, messages: 0 };
        self.lost.entry(chunk.conversation).or_insert(empty).messages += chunk.kept.messages.len() as u64;
    }

    /// Counts the lasting lost messages of the device that belong to a span.
    pub(crate) fn count_lost<'a>(&mut self, span: &Span, lost: impl Iterator<Item = &'a Event>) {
        let was_within = |event: &Event| is_counted(event) && (span.from..=span.to).contains(&event.seq);
        self.messages += lost.filter(|event| span.from == NO_SEQ || was_within(event)).count() as u64;
    }

    fn end(&mut self, span: Span) {
        self.ended.insert((Reverse(span.messages), span));
        if self.ended.len() > SPANS {
            self.ended.pop_last();
        }
    }

    /// Returns whether this tally of a span's seqs has all its messages. Without a gap, the missing
    /// ones were deleted.
    pub(crate) fn covers(&self, span: &Span) -> bool {
        !self.has_gaps || self.messages >= span.messages
    }

    pub(crate) fn into_inventory(mut self, written_ms: u64) -> Inventory {
        while let Some((_, span)) = self.open.pop_first().or_else(|| self.lost.pop_first()) {
            self.end(span);
        }
        Inventory { written_ms, spans: Many(self.ended.into_iter().map(|(_, span)| span).collect()) }
    }
}
