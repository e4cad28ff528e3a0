//! Timeouts that fit the link.
//!
//! A short timeout finds a dead node soon, and shuts out a slow link. So each timeout of the
//! client has a base for good links, follows the measured round trip, and doubles when it expires.

use rove_protocol::backoff::Backoff;

/// Limit of a timeout that has grown. A WebSocket session needs about 20 s at a round trip of 3 s
/// and 16 kbit/s, and more if other data fills the link.
pub const MAX_TIMEOUT_MS: u64 = 60_000;

/// The round trip from which a link is slow. The base timeouts are made for shorter ones.
pub const SLOW_ROUND_TRIP_MS: u64 = 500;

/// The evidence on how slow the link is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LinkDelay {
    /// 0: not measured, or not slow.
    round_trip_ms: u64,
    time_outs: u32,
}

impl LinkDelay {
    pub fn round_trip_ms(self) -> u64 {
        self.round_trip_ms
    }

    /// Notes a round trip of the link.
    pub fn measured(&mut self, round_trip_ms: u64) {
        self.round_trip_ms = round_trip_ms;
    }

    /// Returns the evidence for work that has timed out so many more times in a row.
    #[must_use]
    pub fn after(self, time_outs: u32) -> Self {
        Self { time_outs: self.time_outs.saturating_add(time_outs), ..self }
    }

    /// Returns the timeout of work that needs `round_trips`, and gets `base_ms` on a good link.
    /// Each round trip counts twice, for lost packets and full queues.
    pub fn allow_ms(self, base_ms: u64, round_trips: u64) -> u64 {
        let first_ms = base_ms.max(self.round_trip_ms.saturating_mul(2 * round_trips));
        Backoff::new(first_ms, MAX_TIMEOUT_MS).delay(self.time_outs).max(base_ms)
    }
}

/// The signs that a call waits for a slow link, and not for a dead one.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Slowness {
    /// The round trip of a slow link. 0 also if that link may be gone.
    pub(crate) lag_ms: u64,
    /// A handshake has made a step, and has no session yet.
    pub(crate) is_shaking_hands: bool,
    /// When a piece of a long answer has last arrived.
    pub(crate) flowed_ms: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_out_follows_the_round_trip_and_doubles_up_to_its_limit() {
        let mut link_delay = LinkDelay::default();
        assert_eq!([0, 1, 2, u32::MAX].map(|n| link_delay.after(n).allow_ms(3_000, 3)), [3_000, 6_000, 12_000, 60_000]);
        link_delay.measured(3_000);
        assert_eq!([0, 1].map(|n| link_delay.after(n).allow_ms(3_000, 3)), [18_000, 36_000]);
        assert_eq!(link_delay.after(5).allow_ms(90_000, 1), 90_000);
    }
}
