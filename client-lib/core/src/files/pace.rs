//! Chooses the size and the speed of the pieces of uploads, so that texts do not wait for them.
//!
//! TCP fills the queue before the slowest link, and messages wait in the same queue. So the client
//! sends one piece at a time, and at most one *burst* faster than the link is known to carry it. A
//! burst is what the link carries in [`QUEUE_MS`].
//!
//! - At first a piece is one burst. It grows while a heartbeat behind it meets little queue.
//! - When the link is full, a piece is several bursts, which the shell spreads over time. So the
//!   link is seldom idle while the client waits for an answer.

/// The queue that uploads may cause. With a round trip of 50 ms, a text takes less than 150 ms.
const QUEUE_MS: u64 = 80;
/// The first burst on an unknown link, and the smallest one: 66 ms at 1 Mbit/s. With less, the
/// headers and round trips would dominate.
const SMALLEST: u64 = 8 << 10;
/// Shells have a piece in memory. At 100 Mbit/s, 4 MiB take six round trips of 50 ms.
pub(super) const LARGEST: u64 = 4 << 20;
/// The bursts in a piece on a full link: half a second. If the link slows down, the queue grows
/// until the end of the piece.
const BURSTS: u64 = 6;
/// How long a piece may be on its way, also without a queue. A cut wastes at most this time.
const PIECE_MS: u64 = 2_000;
/// The same in round trips, for a long path. A request on a new connection needs three.
const PIECE_ROUND_TRIPS: u64 = 5;
/// A server runs 4 uploads of an account at once. One is left for other devices.
const AT_ONCE: usize = 3;

/// How to send the next piece.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stride {
    burst: u64,
    pub(super) size: u64,
}

impl Stride {
    /// Returns the time over which to spread a piece of this length.
    pub(super) fn spread_ms(self, length: u64) -> u64 {
        length.saturating_sub(self.burst) * QUEUE_MS / self.burst
    }
}

#[derive(Debug)]
pub(super) struct Pace {
    burst: u64,
    /// True if the last piece caused at least half of the allowed queueing delay.
    is_full: bool,
    /// True if the shell can pace a piece. Only such a shell reports the progress of a request.
    can_spread: bool,
    shortest_round_trip_ms: Option<u64>,
    /// The shortest time that a piece has taken beyond its way over the link. Distant nodes and
    /// slow disks need it for a piece of any size.
    server_ms: Option<u64>,
    /// When the newest piece began, and the longest round trip that has begun since then.
    measured: (u64, Option<u64>),
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            burst: SMALLEST,
            is_full: false,
            can_spread: false,
            shortest_round_trip_ms: None,
            server_ms: None,
            measured: (0, None),
        }
    }
}

impl Pace {
    pub(super) fn next(&self) -> Stride {
        // A link that fills with the smallest burst is slower than the speed of spread pieces.
        let spreads = self.is_full && self.can_spread && self.burst > SMALLEST;
        Stride { burst: self.burst, size: if spreads { LARGEST.min(BURSTS * self.burst) } else { self.burst } }
    }

    /// Returns whether a file with `left` bytes may join these requests, which carry `bytes`.
    pub(super) fn allows(&self, requests: usize, bytes: u64, left: u64) -> bool {
        requests < AT_ONCE && (bytes.min(left) < self.burst / 4 || self.burst == LARGEST)
    }

    pub(super) fn began(&mut self, now_ms: u64) {
        self.measured = (now_ms, None);
    }

    pub(super) fn shell_spreads(&mut self) {
        self.can_spread = true;
    }

    /// Handles the acknowledgement of a piece.
    pub(super) fn carried(&mut self, bytes: u64, spread_ms: u64, took_ms: u64) {
        let base_ms = self.shortest_round_trip_ms.unwrap_or(0);
        // The piece's own time also contains handshakes and the server's disks.
        let at_most_ms = took_ms.saturating_sub(spread_ms + base_ms);
        let queue_ms = match self.measured.1 {
            Some(round_trip_ms) => round_trip_ms.saturating_sub(base_ms).min(at_most_ms),
            None if self.can_spread => at_most_ms,
            None => at_most_ms.min(QUEUE_MS / 2),
        };
        if self.measured.1.is_some() {
            self.server_ms = Some(self.server_ms.unwrap_or(u64::MAX).min(at_most_ms - queue_ms));
        }
        // The rest of a file says little about the link.
        if bytes < self.burst && queue_ms <= QUEUE_MS {
            return;
        }
        // A shaper lets some packets pass at once, so a short queue may be too short.
        let growth = if queue_ms < QUEUE_MS / 8 { 4 } else { 2 };
        let burst = (bytes * QUEUE_MS / (spread_ms + queue_ms).max(1)).clamp(self.burst / 2, growth * self.burst);
        let piece_ms = PIECE_MS.max(PIECE_ROUND_TRIPS * base_ms) + self.server_ms.unwrap_or(0);
        self.burst = burst.min(bytes * piece_ms / took_ms.max(1)).clamp(SMALLEST, LARGEST);
        self.is_full = queue_ms >= QUEUE_MS / 2;
    }

    /// Handles a piece that got no answer.
    pub(super) fn lost(&mut self) {
        (self.burst, self.is_full) = ((self.burst / 2).max(SMALLEST), false);
    }

    /// Handles a request that has timed out. The link may have become much slower.
    pub(super) fn timed_out(&mut self) {
        self.burst = SMALLEST;
    }

    /// Handles the answer to a heartbeat.
    pub(super) fn round_trip(&mut self, sent_ms: u64, now_ms: u64) {
        let took_ms = now_ms.saturating_sub(sent_ms);
        self.shortest_round_trip_ms = Some(self.shortest_round_trip_ms.map_or(took_ms, |known| known.min(took_ms)));
        self.waited(sent_ms, now_ms);
    }

    /// Handles a heartbeat that was unanswered until now.
    pub(super) fn waited(&mut self, sent_ms: u64, now_ms: u64) {
        let (began_ms, longest_ms) = &mut self.measured;
        if sent_ms > *began_ms {
            *longest_ms = (*longest_ms).max(Some(now_ms.saturating_sub(sent_ms)));
        }
    }

    /// Handles a change of the network or the node. The new path may be slower, or longer.
    pub(super) fn moved(&mut self) {
        *self = Self { can_spread: self.can_spread, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A link with a queue, and a server that takes `server_ms` for each piece.
    struct Link {
        pace: Pace,
        bytes_a_ms: u64,
        round_trip_ms: u64,
        server_ms: u64,
        now_ms: u64,
    }

    impl Link {
        fn new(bytes_a_ms: u64, round_trip_ms: u64) -> Self {
            let mut pace = Pace::default();
            pace.shell_spreads();
            pace.round_trip(0, round_trip_ms);
            Self { pace, bytes_a_ms, round_trip_ms, server_ms: 20, now_ms: round_trip_ms }
        }

        /// Sends pieces for 20 s. Returns the longest queue, and the use of the link in percent.
        fn upload(&mut self) -> (u64, u64) {
            let start_ms = self.now_ms;
            let mut longest_ms = 0;
            let mut bytes = 0;
            while self.now_ms < start_ms + 20_000 {
                let stride = self.pace.next();
                let spread_ms = stride.spread_ms(stride.size);
                let queue_ms = (stride.size / self.bytes_a_ms).saturating_sub(spread_ms);
                self.pace.began(self.now_ms);
                let left_ms = self.now_ms + spread_ms + 1;
                self.pace.round_trip(left_ms, left_ms + queue_ms + self.round_trip_ms);
                let took_ms = spread_ms + queue_ms + self.round_trip_ms + self.server_ms;
                self.pace.carried(stride.size, spread_ms, took_ms);
                self.now_ms += took_ms;
                (longest_ms, bytes) = (longest_ms.max(queue_ms), bytes + stride.size);
            }
            (longest_ms, 100 * bytes / self.bytes_a_ms / (self.now_ms - start_ms))
        }
    }

    #[test]
    fn the_queue_stays_short_and_the_link_is_used() {
        for (bytes_a_ms, round_trip_ms, least) in [(125, 50, 80), (1_250, 50, 80), (12_500, 50, 70), (1_250, 300, 50)] {
            let (queue_ms, percent) = Link::new(bytes_a_ms, round_trip_ms).upload();
            assert!(queue_ms <= QUEUE_MS + 10 && percent >= least, "{bytes_a_ms}: {queue_ms} ms, {percent} %");
        }
    }

    #[test]
    fn the_pieces_follow_a_link_that_changes_its_speed() {
        let mut link = Link::new(1_250, 50);
        for bytes_a_ms in [1_250, 250, 5_000] {
            link.bytes_a_ms = bytes_a_ms;
            link.upload();
            let (queue_ms, percent) = link.upload();
            assert!(queue_ms <= QUEUE_MS + 10 && percent >= 80, "{bytes_a_ms}: {queue_ms} ms, {percent} %");
        }
    }

    #[test]
    fn pieces_stay_within_their_limits() {
        for (bytes_a_ms, size) in [(10, SMALLEST), (1_000_000, LARGEST)] {
            let mut link = Link::new(bytes_a_ms, 1);
            link.upload();
            assert_eq!(link.pace.next(), Stride { burst: size, size });
        }
    }

    #[test]
    fn pieces_grow_on_a_fast_link_with_a_round_trip_of_seconds() {
        let mut link = Link::new(1_250, 3_000);
        link.upload();
        assert!(link.pace.next().size > 32 * SMALLEST);
    }

    #[test]
    fn pieces_grow_on_a_fast_link_to_a_cluster_that_takes_seconds() {
        let mut link = Link { server_ms: 3_000, ..Link::new(12_500, 20) };
        link.upload();
        assert!(link.pace.next().size > 32 * SMALLEST);
    }

    #[test]
    fn a_small_file_does_not_shrink_the_pieces() {
        let mut link = Link::new(1_000_000, 1);
        link.upload();
        link.pace.carried(100, 0, 50);
        assert_eq!(link.pace.next().size, LARGEST);
    }

    #[test]
    fn a_longer_path_is_not_taken_for_a_queue() {
        let mut link = Link::new(1_250, 5);
        link.upload();
        link.pace.moved();
        link.round_trip_ms = 300;
        assert!(link.upload().1 >= 50);
    }

    #[test]
    fn a_shell_that_cannot_spread_gets_whole_bursts() {
        let mut pace = Pace::default();
        (0..3).for_each(|_| pace.carried(pace.next().size, 0, 150));
        assert_eq!(pace.next(), Stride { burst: 8 * SMALLEST, size: 8 * SMALLEST });
    }
}
