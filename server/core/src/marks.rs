//! Gathers what a stream's client has received and read, until the node's next turn
//! (decision "One key per post").
//!
//! All streams of a node have the same turns. So the read positions of all its members share a few
//! log entries and syncs, and a receipt reports several members in one packet.

use rove_protocol::ids::Seq;

/// The time between two turns. A person does not notice a receipt that is this late.
const TURN_MS: u64 = 100;
/// The same between two people, where no other receipt can share the packet. A client delays its
/// acknowledgements for 25 ms, so on a short path one covers the answer to a post and the receipt.
const PAIR_TURN_MS: u64 = 20;

/// The least time between two proposals. Limits what a client can add to the log.
const PROPOSE_EVERY_MS: u64 = 200;

/// The positions of one member on one stream.
#[derive(Debug)]
pub struct Marks {
    /// The highest positions that the client has reported.
    delivered: Seq,
    read: Seq,
    /// The highest positions that were passed on.
    shown: Seq,
    proposed: Seq,
    turn_ms: u64,
    /// The first turn in which a read position may be proposed.
    free_ms: u64,
}

impl Marks {
    /// Begins with the read position that the log has.
    pub fn new(read: Seq, members: u32) -> Self {
        let turn_ms = if members <= 2 { PAIR_TURN_MS } else { TURN_MS };
        Self { delivered: Seq(0), read, shown: Seq(0), proposed: read, turn_ms, free_ms: 0 }
    }

    pub fn report_delivered(&mut self, delivered: Seq) {
        self.delivered = self.delivered.max(delivered);
    }

    pub fn report_read(&mut self, read: Seq) {
        self.read = self.read.max(read);
    }

    /// Notes that the member's own post has moved the read position in the log.
    pub fn moved_by_post(&mut self, read: Seq) {
        self.proposed = self.proposed.max(read);
    }

    /// Notes that the last proposal has had no effect. The next turn repeats it.
    pub fn proposal_lost(&mut self) {
        self.proposed = Seq(0);
    }

    /// Returns the time of the next turn, if anything waits for it.
    pub fn next_turn_ms(&self, now_ms: u64) -> Option<u64> {
        let waits = self.read > self.proposed || self.delivered > self.shown;
        waits.then(|| (now_ms + 1).next_multiple_of(self.turn_ms))
    }

    /// Takes a turn. `propose` gets a new read position, and returns false if the node refuses it.
    /// Returns the position of delivery that the other members must be told.
    pub fn take_turn(&mut self, now_ms: u64, propose: impl FnOnce(Seq) -> bool) -> Option<Seq> {
        if self.read > self.proposed && now_ms >= self.free_ms {
            self.free_ms = now_ms - now_ms % self.turn_ms + PROPOSE_EVERY_MS;
            if propose(self.read) {
                self.proposed = self.read;
                // The receipt for a read event also says that it was delivered.
                self.shown = self.shown.max(self.read);
            }
        }
        let is_new = self.delivered > self.shown;
        self.shown = self.shown.max(self.delivered);
        is_new.then_some(self.delivered)
    }

    /// Like [`Marks::take_turn`], at once, for a stream that ends.
    pub fn finish(&mut self, propose: impl FnOnce(Seq) -> bool) -> Option<Seq> {
        self.free_ms = 0;
        self.take_turn(0, propose)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes a turn in which the node accepts proposals. Returns the read and delivered positions.
    fn turn(marks: &mut Marks, now_ms: u64) -> (Option<u64>, Option<u64>) {
        let mut proposed = None;
        let delivered = marks.take_turn(now_ms, |read| proposed.replace(read.0).is_none());
        (proposed, delivered.map(|seq| seq.0))
    }

    #[test]
    fn streams_that_report_at_different_times_share_a_turn() {
        let mut marks = Marks::new(Seq(1), 3);
        assert_eq!(marks.next_turn_ms(1_001), None);
        marks.report_read(Seq(2));
        assert_eq!([1_000, 1_001, 1_099].map(|now_ms| marks.next_turn_ms(now_ms)), [Some(1_100); 3]);
    }

    #[test]
    fn two_people_have_more_turns_but_no_more_proposals() {
        let mut marks = Marks::new(Seq(1), 2);
        marks.report_read(Seq(2));
        assert_eq!((marks.next_turn_ms(1_001), turn(&mut marks, 1_021)), (Some(1_020), (Some(2), None)));
        marks.report_read(Seq(3));
        assert_eq!([1_200, 1_220].map(|now_ms| turn(&mut marks, now_ms).0), [None, Some(3)]);
    }

    #[test]
    fn a_turn_passes_on_only_the_highest_positions_and_only_once() {
        let mut marks = Marks::new(Seq(1), 3);
        for (delivered, read) in [(3, 2), (7, 5), (4, 3)] {
            marks.report_delivered(Seq(delivered));
            marks.report_read(Seq(read));
        }
        assert_eq!(turn(&mut marks, 100), (Some(5), Some(7)));
        assert_eq!(marks.next_turn_ms(100), None);
    }

    #[test]
    fn a_read_position_stands_for_its_delivery() {
        let mut marks = Marks::new(Seq(1), 3);
        marks.report_delivered(Seq(4));
        marks.report_read(Seq(4));
        assert_eq!(turn(&mut marks, 100), (Some(4), None));
    }

    #[test]
    fn a_refused_read_position_is_repeated_and_the_delivery_is_shown() {
        let mut marks = Marks::new(Seq(1), 3);
        marks.report_delivered(Seq(4));
        marks.report_read(Seq(4));
        assert_eq!(marks.take_turn(100, |_| false), Some(Seq(4)));
        assert_eq!(turn(&mut marks, 200), (None, None));
        assert_eq!(marks.next_turn_ms(200), Some(300));
        assert_eq!(turn(&mut marks, 300), (Some(4), None));
    }

    #[test]
    fn a_position_that_an_own_post_has_moved_is_not_proposed() {
        let mut marks = Marks::new(Seq(1), 3);
        marks.report_read(Seq(2));
        marks.moved_by_post(Seq(3));
        assert_eq!((marks.next_turn_ms(0), turn(&mut marks, 100)), (None, (None, None)));
    }

    #[test]
    fn a_stream_that_ends_does_not_wait_for_its_turn() {
        let mut marks = Marks::new(Seq(1), 3);
        marks.report_read(Seq(2));
        assert_eq!(turn(&mut marks, 100), (Some(2), None));
        marks.report_read(Seq(3));
        let mut proposed = None;
        marks.finish(|read| proposed.replace(read).is_none());
        assert_eq!(proposed, Some(Seq(3)));
    }
}
