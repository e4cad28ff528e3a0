//! Learns the largest body that the proxies on the path accept.
//!
//! A proxy refuses a body with 413, with another error page, or by resetting the connection. Only
//! the first is certain, and the path may change. So the client tries the failed length again from
//! time to time, less often after each failure.

/// The smallest piece. A shorter one would be mostly headers.
const FLOOR: u64 = 1 << 10;
/// The pieces before the next try after a 413: 128 MiB or more with the default limit of nginx.
const AFTER_REFUSAL: u32 = 256;
/// The pieces before the next try after other failures, which a bad link also causes.
const AFTER_LOSSES: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct Ceiling {
    /// The shortest length that has failed, and has not passed since.
    failed: Option<u64>,
    is_certain: bool,
    /// The pieces between two tries of that length, and the pieces until the next try.
    interval: u32,
    left: u32,
}

impl Ceiling {
    /// Returns the limit for the next piece.
    pub(super) fn bytes(&self) -> u64 {
        self.failed.map_or(u64::MAX, |failed| if self.left == 0 { failed } else { FLOOR.max(failed / 2) })
    }

    /// Handles a request that did not reach the server. Returns whether its repeat is shorter.
    pub(super) fn failed(&mut self, length: u64, is_too_large: bool) -> bool {
        // If a request without a body fails in the same way, the length is not the cause.
        if length == 0 && (is_too_large || !self.is_certain) {
            *self = Self::default();
        }
        // One loss below a known limit says nothing about that limit.
        let was_certain = length > FLOOR && std::mem::replace(&mut self.is_certain, is_too_large);
        if length <= FLOOR || (was_certain && !is_too_large) {
            return false;
        }
        if is_too_large || self.failed.is_some() {
            let was_try = self.failed.is_some_and(|failed| length >= failed);
            let interval = if was_try { self.interval.saturating_mul(4) } else { 0 };
            self.interval = interval.max(if is_too_large { AFTER_REFUSAL } else { AFTER_LOSSES });
            self.left = self.interval;
        }
        self.failed = Some(self.failed.map_or(length, |failed| failed.min(length)));
        self.bytes() < length
    }

    /// Handles a piece that the server has stored.
    pub(super) fn passed(&mut self, length: u64) {
        self.left = self.left.saturating_sub(1);
        if self.failed.is_some_and(|failed| length >= failed) {
            *self = Self::default();
        }
    }
}
