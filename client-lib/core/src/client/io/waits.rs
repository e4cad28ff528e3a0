//! The state of the link that the timeouts of all parts follow.

use crate::requests::link_delay::LinkDelay;

/// The rate of the narrowest link, 16 kbit/s, without the headers of its packets.
const BYTES_PER_S: u64 = 1_500;
/// Limit of the time that sent bytes may explain: two of the longest posts.
const MAX_SENDING_MS: u64 = 24_000;
/// The round trips that a command gets on a slow link: a new session, and a few requests.
const COMMAND_TRIPS: u64 = 10;
/// The longest pause within an answer: one record of TLS on the narrowest link.
pub(crate) const RECORD_MS: u64 = 12_000;
/// Limit of the time that a flowing answer adds to a command: 450 kB on the narrowest link.
const MAX_FLOWING_MS: u64 = 300_000;
/// Shorter pieces are no sign of a long answer. They may be refusals.
const LONG_BYTES: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Waits {
    pub(crate) link_delay: LinkDelay,
    /// When the narrowest link would have begun and ended to carry the unanswered bytes.
    sending: (u64, u64),
    /// When a piece of a long answer has last arrived, or when a long request will have arrived.
    pub(crate) flowed_ms: Option<u64>,
}

impl Waits {
    pub(super) fn sent(&mut self, bytes: usize, now_ms: u64) {
        let (from_ms, until_ms) = if self.sending.1 > now_ms { self.sending } else { (now_ms, now_ms) };
        self.sending = (from_ms, (until_ms + bytes as u64 * 1_000 / BYTES_PER_S).min(now_ms + MAX_SENDING_MS));
        // The answer to a long request cannot begin before that request has arrived.
        if bytes as u64 >= BYTES_PER_S && self.link_delay.round_trip_ms() > 0 {
            self.flowed_ms = Some(self.sending.1);
        }
    }

    pub(crate) fn all_sent(&mut self) {
        self.sending = (0, 0);
    }

    /// Returns how much of the silence since `heard_ms` the client's own bytes may explain.
    pub(crate) fn sending_ms(&self, heard_ms: u64) -> u64 {
        self.sending.1.saturating_sub(self.sending.0.max(heard_ms)).min(MAX_SENDING_MS)
    }

    /// Notes received bytes. On a slow link, an answer also waits behind the other streams.
    pub(super) fn received(&mut self, bytes: usize, is_answer: bool, now_ms: u64) {
        if bytes >= LONG_BYTES && (is_answer || self.link_delay.round_trip_ms() > 0) {
            self.flowed_ms = self.flowed_ms.max(Some(now_ms));
        }
    }

    /// Returns when a command times out whose deadline on a good link is `deadline_ms`.
    pub(crate) fn extend(&self, deadline_ms: u64) -> u64 {
        let flowing_ms = self.flowed_ms.map_or(0, |flowed_ms| flowed_ms + RECORD_MS);
        flowing_ms.clamp(deadline_ms, deadline_ms + MAX_FLOWING_MS) + self.link_delay.allow_ms(0, COMMAND_TRIPS)
    }
}
