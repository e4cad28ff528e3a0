//! Describes the entries of a log that are only on disk: their terms, their size and their age.

use std::collections::VecDeque;

use raft::eraftpb::Entry;

use super::memory_log::Truncated;
use crate::command::Batch;

/// The least bytes that count for an entry. The store has an index of about 50 bytes for each one
/// in memory, so this limits the memory to a tenth of the bytes on disk.
const LEAST_BYTES: u64 = 512;
/// The size at which a span ends. The size and the age of a log are known to one span.
const SPAN_BYTES: u64 = 1 << 20;
/// Entries that a start reads to estimate the size. Reading all of them could take a minute.
const SAMPLES: u64 = 256;

/// Consecutive entries of one term.
#[derive(Clone, Copy, Debug)]
struct Span {
    last: Truncated,
    bytes: u64,
    /// The time of the first entry that has one.
    time_ms: Option<u64>,
}

/// The entries of a log that are only on disk.
#[derive(Clone, Debug, Default)]
pub struct Kept {
    begins: Truncated,
    spans: VecDeque<Span>,
    bytes: u64,
}

impl Kept {
    /// Returns no entries. The log continues after `begins`.
    pub(super) fn none(begins: Truncated) -> Self {
        Self { begins, ..Self::default() }
    }

    /// Describes the entries after `first` and up to `last` that a start finds on disk. Terms are
    /// exact, and sizes are estimates. `None` if an entry cannot be read.
    pub fn survey(first: u64, last: Truncated, read: impl Fn(u64) -> Option<Entry>) -> Option<Self> {
        let step = last.index.checked_sub(first)?.div_ceil(SAMPLES);
        let term = if first == 0 { 0 } else { read(first)?.term };
        let mut kept = Self::none(Truncated { index: first, term });
        while kept.last().index < last.index {
            let entry = read(kept.last().index + 1)?;
            // An entry without a time says nothing about the age of the next ones.
            let mut count = Batch::time_of(&entry.data).map_or(1, |_| step.min(last.index + 1 - entry.index));
            while count > 1 && read(entry.index + count - 1)?.term != entry.term {
                count /= 2;
            }
            kept.push(&entry, count);
        }
        (kept.last() == last).then_some(kept)
    }

    /// Adds `count` entries like `entry`, which is the first of them.
    pub(super) fn push(&mut self, entry: &Entry, count: u64) {
        let last = Truncated { index: entry.index + count - 1, term: entry.term };
        let bytes = count * LEAST_BYTES.max(entry.data.len() as u64);
        let time_ms = Batch::time_of(&entry.data);
        self.bytes += bytes;
        match self.spans.back_mut().filter(|span| span.last.term == last.term && span.bytes < SPAN_BYTES) {
            Some(span) => *span = Span { last, bytes: span.bytes + bytes, time_ms: span.time_ms.or(time_ms) },
            None => self.spans.push_back(Span { last, bytes, time_ms }),
        }
    }

    /// Removes the entries up to `index`.
    pub(super) fn delete_to(&mut self, index: u64) {
        let index = index.min(self.last().index);
        let Some(term) = self.term(index) else { return };
        self.begins = Truncated { index, term };
        let gone = self.spans.partition_point(|span| span.last.index <= index);
        self.bytes -= self.spans.drain(..gone).map(|span| span.bytes).sum::<u64>();
    }

    /// Returns the term of one of the entries, or of the entry before them.
    pub(super) fn term(&self, index: u64) -> Option<u64> {
        if index <= self.begins.index {
            return (index == self.begins.index).then_some(self.begins.term);
        }
        self.spans.get(self.spans.partition_point(|span| span.last.index < index)).map(|span| span.last.term)
    }

    /// Returns the last entry that is deleted.
    pub(super) fn begins(&self) -> Truncated {
        self.begins
    }

    /// Returns the last entry that is not in memory.
    pub(super) fn last(&self) -> Truncated {
        self.spans.back().map_or(self.begins, |span| span.last)
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns a time that is not after that of the oldest entry.
    pub(super) fn oldest_ms(&self) -> Option<u64> {
        self.spans.iter().find_map(|span| span.time_ms)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_survey_finds_every_term(lengths in prop::collection::vec(1_usize..3_000, 1..6), first in 0_u64..2) {
            let terms: Vec<u64> = (1..).zip(lengths).flat_map(|(term, length)| vec![term; length]).collect();
            let term = |index: u64| terms[usize::try_from(index).unwrap() - 1];
            let read = |index| {
                let data = Batch { time_ms: index, commands: Vec::new() }.encode().into();
                Some(Entry { index, term: term(index), data, ..Entry::default() })
            };
            let last = terms.len() as u64;
            let kept = Kept::survey(first, Truncated { index: last, term: term(last) }, read).unwrap();
            prop_assert!((1..=last).all(|index| kept.term(index) == Some(term(index))));
            prop_assert_eq!(kept.bytes(), (last - first) * LEAST_BYTES);
            prop_assert_eq!(kept.oldest_ms(), (first < last).then_some(first + 1));
        }
    }
}
