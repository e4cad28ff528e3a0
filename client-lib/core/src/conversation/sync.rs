//! Tracks which part of a conversation's log the device has
//! (decision "Every seq is accounted for").
//!
//! The device has one range without gaps, `floor + 1 ..= cursor`. Streams extend it at the upper
//! end, and pages of history at the lower end. An event that would leave a gap is rejected. So
//! these two numbers prove that nothing between them is missing.

use rove_protocol::ids::Seq;
use rove_protocol::message::KnownEvent;

/// What to do with a received event or range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// It is the next one. Store it; the cursor has moved past it.
    Append,
    /// The device has it already. Ignore it.
    Duplicate,
    /// Something before it is missing. Open the stream again from the cursor.
    Gap { expected: Seq },
}

/// The range that the device has, and the known end of the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Held {
    pub floor: Seq,
    /// The last seq that the device has, or that is known to be unavailable.
    pub cursor: Seq,
    /// The last known seq of the log. Never below the cursor.
    pub head: Seq,
    /// The newest event of which the server has confirmed that it is in the same log as all
    /// earlier ones. With it, the server detects that it was restored from a backup.
    pub known: Option<KnownEvent>,
    /// Counts how often the log was replaced.
    pub epoch: u64,
}

impl Held {
    /// Returns whether the range is empty, so that it may still begin anywhere.
    pub fn is_empty(&self) -> bool {
        self.floor == self.cursor
    }

    pub fn is_up_to_date(&self) -> bool {
        self.cursor >= self.head
    }

    /// Returns how many seqs after `seq` the device does not have. Unavailable ones do not count.
    pub fn missing_after(&self, seq: Seq) -> u64 {
        let below = self.floor.0.saturating_sub(seq.0);
        below + self.head.0.saturating_sub(self.cursor.0.max(seq.0))
    }

    /// Moves an empty range near the head, so that streams bring only the newest `events` seqs.
    /// Pages of history bring older ones. A range that is not empty stays.
    pub fn start_near_head(&mut self, events: u64) {
        let start = Seq(self.head.0.saturating_sub(events));
        if self.is_empty() && start > self.cursor {
            self.floor = start;
            self.cursor = start;
        }
    }

    pub fn raise_head(&mut self, head: Seq) {
        self.head = self.head.max(head);
    }

    /// Clears the range, because the server has another log.
    pub fn replaced(&mut self) {
        *self = Self { epoch: self.epoch + 1, ..Self::default() };
    }

    /// Remembers an event that was appended. `is_compared`: whether the server has compared the
    /// logs in this session.
    pub fn remember(&mut self, event: KnownEvent, is_compared: bool) {
        if is_compared || self.known.is_none() {
            self.known = Some(event);
        }
    }

    pub fn event(&mut self, seq: Seq) -> Arrival {
        self.range(seq, seq)
    }

    /// Handles seqs that the server will never send. The device keeps those that it has.
    pub fn unavailable(&mut self, from: Seq, to: Seq) -> Arrival {
        self.range(from, to)
    }

    fn range(&mut self, from: Seq, to: Seq) -> Arrival {
        self.raise_head(to);
        if to <= self.cursor {
            return Arrival::Duplicate;
        }
        if from > self.cursor.next() {
            return Arrival::Gap { expected: self.cursor.next() };
        }
        self.cursor = to;
        Arrival::Append
    }

    /// Handles a page `first..=last` of history. Returns whether it continues the range downwards.
    /// Only then may it be stored.
    pub fn page(&mut self, first: Seq, last: Seq) -> bool {
        if first.0 == 0 || first > self.floor || last < self.floor {
            return false;
        }
        self.floor = Seq(first.0 - 1);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rove_protocol::ids::MessageId;

    #[test]
    fn the_next_seq_is_appended_and_a_gap_is_reported() {
        let mut held = Held::default();
        assert_eq!(held.event(Seq(1)), Arrival::Append);
        assert_eq!(held.event(Seq(1)), Arrival::Duplicate);
        assert_eq!(held.event(Seq(3)), Arrival::Gap { expected: Seq(2) });
        assert_eq!((held.cursor, held.head), (Seq(1), Seq(3)));
        assert_eq!(held.unavailable(Seq(1), Seq(4)), Arrival::Append);
        assert_eq!(held.cursor, Seq(4));
    }

    #[test]
    fn a_long_log_is_loaded_from_its_head_backwards() {
        let mut held = Held::default();
        held.raise_head(Seq(5_000));
        held.start_near_head(100);
        assert_eq!((held.floor, held.cursor), (Seq(4_900), Seq(4_900)));
        assert_eq!(held.event(Seq(4_901)), Arrival::Append);
        assert!(!held.page(Seq(4_000), Seq(4_500)), "a page that leaves a gap is rejected");
        assert!(held.page(Seq(4_801), Seq(4_900)));
        assert_eq!(held.floor, Seq(4_800));
        held.start_near_head(1);
        assert_eq!(held.floor, Seq(4_800), "a range that is not empty stays");
    }

    #[test]
    fn missing_seqs_are_counted_on_both_sides_of_the_range() {
        let held = Held { floor: Seq(10), cursor: Seq(20), head: Seq(25), ..Held::default() };
        assert_eq!([0, 8, 10, 15, 20, 23, 25, 30].map(|seq| held.missing_after(Seq(seq))), [15, 7, 5, 5, 5, 2, 0, 0]);
    }

    #[test]
    fn an_event_counts_as_known_only_after_the_logs_were_compared() {
        let event = |seq| KnownEvent { seq: Seq(seq), message_id: MessageId(seq * 10) };
        let mut held = Held::default();
        held.remember(event(1), false);
        assert_eq!(held.known, Some(event(1)), "there is nothing that it could contradict");
        held.remember(event(2), false);
        assert_eq!(held.known, Some(event(1)));
        held.remember(event(3), true);
        assert_eq!(held.known, Some(event(3)));
        held.replaced();
        assert_eq!(held, Held { epoch: 1, ..Held::default() });
    }

    proptest! {
            /// I5: no gaps, never back, never past the received events.
            #[test]
            fn the_range_never_has_a_gap(
                arrivals in prop::collection::vec((1u64..40, 0u64..5), 0..200),
            ) {
                let mut held = Held::default();
                let mut have = std::collections::BTreeSet::new();
                for (from, extra) in arrivals {
                    let before = held.cursor;
                    let to = Seq(from + extra);
    let from = Seq(from);
                    if held.unavailable(from, to) == Arrival::Append {
                        have.extend((from.0..=to.0).filter(|seq| *seq > before.0));
                    }
                    prop_assert!(held.cursor >= before);
                    prop_assert!(held.head >= held.cursor);
                    prop_assert!(have.iter().copied().eq(1..=held.cursor.0));
                }
            }
        }
}
