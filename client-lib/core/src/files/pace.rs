//! Chooses the size of the pieces of uploads, and how many are sent at once.
//!
//! TCP fills the queue before the slowest link, and messages wait in the same queue. The client
//! waits for the answer to a piece before it sends the next one, so the queue never has more than
//! the pieces in flight. Smaller pieces therefore shorten the chat's round trip.

/// 16 KiB take 130 ms at 1 Mbit/s. With less, the headers and round trips would dominate.
const SMALLEST: u64 = 16 << 10;
/// The first piece on an unknown link: a small picture, or 2 s at 1 Mbit/s.
const FIRST: u64 = 256 << 10;
/// Shells have a piece in memory. At 100 Mbit/s, 4 MiB take six round trips of 50 ms.
pub(super) const LARGEST: u64 = 4 << 20;
/// How long a piece should take. A cut wastes at most this time.
const PIECE_MS: u64 = 2_000;
/// Uploads slow down if the chat's round trip is this much above its minimum.
const QUEUE_MS: u64 = 100;
/// A server runs 4 uploads of an account at once. One is left for other devices.
const AT_ONCE: usize = 3;

#[derive(Debug)]
pub(super) struct Pace {
    /// The size that the link carries in [`PIECE_MS`].
    size: u64,
    /// The size that the chat's round trip allows.
    window: u64,
    shortest_round_trip_ms: u64,
}

impl Default for Pace {
    fn default() -> Self {
        Self { size: FIRST, window: LARGEST, shortest_round_trip_ms: u64::MAX }
    }
}

impl Pace {
    pub(super) fn piece(&self) -> u64 {
        self.size.min(self.window)
    }

    pub(super) fn at_once(&self) -> usize {
        if self.window < self.size { 1 } else { AT_ONCE }
    }

    /// Handles the acknowledgement of a piece.
    pub(super) fn carried(&mut self, bytes: u64, took_ms: u64) {
        // The time of a short piece is mostly a round trip, so it says little about the link.
        if bytes >= self.size || took_ms > PIECE_MS {
            self.size = (bytes * PIECE_MS / took_ms.max(1)).min(4 * self.size).clamp(SMALLEST, LARGEST);
        }
    }

    /// Handles a piece that got no answer.
    pub(super) fn lost(&mut self) {
        self.size = (self.size / 2).max(SMALLEST);
    }

    /// Handles a round trip of the chat. It is the fault of uploads only if they run.
    pub(super) fn round_trip(&mut self, took_ms: u64, is_sending: bool) {
        self.shortest_round_trip_ms = self.shortest_round_trip_ms.min(took_ms);
        let is_queued = is_sending && took_ms - self.shortest_round_trip_ms >= QUEUE_MS;
        self.window = if is_queued { self.piece() / 2 } else { self.window + self.window / 4 }.clamp(SMALLEST, LARGEST);
    }

    /// Handles a change of the network or the node. The new path may be slower, or longer.
    pub(super) fn moved(&mut self) {
        (self.size, self.shortest_round_trip_ms) = (self.size.min(FIRST), u64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on_link(bytes_a_ms: u64) -> Pace {
        let mut pace = Pace::default();
        for _ in 0..5 {
            pace.carried(pace.piece(), 50 + pace.piece() / bytes_a_ms);
        }
        pace
    }

    #[test]
    fn a_piece_takes_about_two_seconds_within_the_limits() {
        assert_eq!((on_link(100_000).piece(), on_link(1).piece()), (LARGEST, SMALLEST));
        assert!((230_000..250_000).contains(&on_link(125).piece()));
    }

    #[test]
    fn a_small_file_does_not_shrink_the_pieces() {
        let mut pace = on_link(100_000);
        pace.carried(100, 50);
        assert_eq!(pace.piece(), LARGEST);
    }

    #[test]
    fn uploads_slow_down_while_the_round_trip_is_100_ms_longer() {
        let mut pace = Pace::default();
        for (took_ms, is_sending) in [(300, true), (399, true), (900, false)] {
            pace.round_trip(took_ms, is_sending);
            assert_eq!((pace.piece(), pace.at_once()), (FIRST, AT_ONCE));
        }
        pace.round_trip(400, true);
        assert_eq!((pace.piece(), pace.at_once()), (FIRST / 2, 1));
        (0..4).for_each(|_| pace.round_trip(310, true));
        assert_eq!((pace.piece(), pace.at_once()), (FIRST, AT_ONCE));
    }

    #[test]
    fn a_longer_path_is_not_taken_for_a_queue() {
        let mut pace = on_link(100_000);
        pace.round_trip(5, true);
        pace.moved();
        pace.round_trip(200, true);
        assert_eq!((pace.piece(), pace.at_once()), (FIRST, AT_ONCE));
    }
}
