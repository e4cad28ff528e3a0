//! Decides when to follow the renewal information of the authority (ARI, RFC 9773). It does no I/O.
//!
//! The authority names a window for the renewal. It moves the window into the past before it
//! revokes a certificate. Times are seconds of the Unix epoch.

use std::ops::Range;

/// The limits of the pause that the authority asks for: it hears from the node twice a day.
const PAUSES: (u64, u64) = (5, 12 * 3_600);
/// The pause after a failed request.
const RETRY_AFTER: u64 = 3_600;
/// The time between two renewals on advice. An authority that always advises one causes no loop.
const RENEW_EVERY: u64 = 6 * 3_600;

/// The answer of the authority.
#[derive(Debug, Clone)]
pub(super) struct Window {
    pub(super) times: Range<u64>,
    pub(super) ask_after: u64,
}

#[derive(Debug, Default)]
pub(super) struct Advice {
    /// The stamp of the certificate that the advice is about.
    stamp: u64,
    /// The time without a request.
    pause: Range<u64>,
    renew_at: Option<u64>,
    renewed_at: Option<u64>,
}

impl Advice {
    pub(super) fn should_ask(&self, stamp: u64, now: u64) -> bool {
        stamp != self.stamp || !self.pause.contains(&now)
    }

    pub(super) fn end_pause(&mut self) {
        self.pause = 0..0;
    }

    /// Takes the answer about a certificate, or `None` after a failure.
    pub(super) fn answered(&mut self, stamp: u64, window: Option<Window>, now: u64) {
        let known = if stamp == self.stamp { self.renew_at } else { None };
        let window = window.filter(|window| !window.times.is_empty());
        let pause = window.as_ref().map_or(RETRY_AFTER, |window| window.ask_after.clamp(PAUSES.0, PAUSES.1));
        // The stamp is the time of the last order, so it spreads the renewals over the window.
        let chosen = window.map(|Window { times, .. }| times.start + stamp / 1_000 % (times.end - times.start));
        (self.stamp, self.pause, self.renew_at) = (stamp, now..now + pause, chosen.or(known));
    }

    /// Returns true once, when the certificate with this stamp should be renewed.
    pub(super) fn take_due(&mut self, stamp: u64, now: u64) -> bool {
        let may_renew = stamp == self.stamp && self.renewed_at.is_none_or(|at| now.abs_diff(at) >= RENEW_EVERY);
        let is_due = self.renew_at.take_if(|at| may_renew && *at <= now).is_some();
        self.renewed_at = is_due.then_some(now).or(self.renewed_at);
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_counts_also_after_a_failure_and_causes_no_loop() {
        let mut advice = Advice::default();
        advice.answered(7_000, Some(Window { times: 100..110, ask_after: u64::MAX }), 10);
        assert_eq!([9, 10, 43_209, 43_210].map(|now| advice.should_ask(7_000, now)), [true, false, false, true]);
        advice.answered(7_000, None, 20);
        assert_eq!([106, 107, 108].map(|now| advice.take_due(7_000, now)), [false, true, false]);
        assert!(advice.should_ask(8_000, 108));
        advice.answered(8_000, Some(Window { times: 1..2, ask_after: 0 }), 108);
        assert_eq!([109, 107 + RENEW_EVERY].map(|now| advice.take_due(8_000, now)), [false, true]);
    }
}
