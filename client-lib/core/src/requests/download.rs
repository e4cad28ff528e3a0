//! The requests of a download, the meaning of their answers, and when to try again.
//!
//! 1. A refused access token is renewed, once.
//! 2. After a temporary failure, the download pauses and asks the next node. The pause grows with
//!    each failure in a row, and is never shorter than the server's advice.
//! 3. The download gives up after 90 s without a byte, and at once after any other failure.
//! 4. An answer or a certificate of a portal or a proxy is a temporary failure.
//! 5. On a good link, a node that does not begin its answer is left early, if there are others.

use rove_protocol::registry::ErrorCode;

use crate::error::Error;
use crate::requests::http::early_moves;
use crate::requests::link_delay::LinkDelay;

/// Timeout of a request without a byte, on a good link. A node may wait 10 s for a free place.
const SILENCE_MS: u64 = 15_000;
/// The same in round trips. A slow link needs several for one TLS record.
const SILENCE_ROUND_TRIPS: u64 = 7;
/// The wait for the head of an answer, before another node is asked.
const HANG_MS: u64 = 5_000;
/// From this round trip on, a link counts as slow. A satellite has 600 ms.
const SLOW_MS: u64 = 1_000;
/// How long one range may fill a slow link, and so delay a text. A round trip passes between two
/// ranges, so with less the link would be mostly idle.
const RANGE_MS: u64 = 4_000;
/// The first range on a slow link, and the smallest one: 4 s at 16 kbit/s.
const SMALLEST_RANGE: u64 = 8 << 10;
/// A download fails after this time without a byte: longer than a ride in a lift.
const TIMEOUT_MS: u64 = 90_000;
/// The first pause is short, because another node usually answers at once.
const PAUSE_MS: u64 = 200;
/// With 5 s, a download continues soon after a long outage.
const LONGEST_PAUSE_MS: u64 = 5_000;

/// Limit of the repeats for a picture of which a page shows a stand-in: about a second of pauses.
pub const PICTURE_REPEATS: u32 = 3;

/// The failures that may pass. A lost connection counts as `Unavailable`.
pub const TEMPORARY: [ErrorCode; 4] =
    [ErrorCode::Busy, ErrorCode::Unavailable, ErrorCode::RateLimited, ErrorCode::Timeout];

/// Returns the pause after the last of `failures` temporary failures in a row. `None` if it would
/// end after the download's timeout, of which `stalled_ms` are used.
pub fn pause_ms(failures: u32, retry_after_ms: u32, stalled_ms: u64) -> Option<u64> {
    let pause_ms = (PAUSE_MS * u64::from(failures)).min(LONGEST_PAUSE_MS).max(retry_after_ms.into());
    (stalled_ms.saturating_add(pause_ms) <= TIMEOUT_MS).then_some(pause_ms)
}

/// Returns the timeout of a request without a byte, after this many timeouts in a row.
pub fn silence_ms(link_delay: LinkDelay, time_outs: u32) -> u64 {
    link_delay.after(time_outs).allow_ms(SILENCE_MS, SILENCE_ROUND_TRIPS)
}

/// Returns the limit for the next range if the link is slow. Downloads then also take turns.
/// The last range has brought `bytes` in `took_ms`; both are 0 at first.
pub fn slow_range(link_delay: LinkDelay, bytes: u64, took_ms: u64) -> Option<u64> {
    // The round trip contains the queue that the ranges cause, so it must not count without limit.
    let busy_ms = took_ms.saturating_sub(link_delay.round_trip_ms().min(RANGE_MS)).max(RANGE_MS / 4);
    (link_delay.round_trip_ms() >= SLOW_MS).then(|| SMALLEST_RANGE.max(bytes.saturating_mul(RANGE_MS) / busy_ms))
}

/// Returns the place in the file at which the body of an answer begins, or `None` if the body is
/// not of this file. The request was for the bytes from `start`, but a proxy may drop its `Range`.
pub fn body_start(path: &str, start: u64, status: u16, content_range: &str, etag: &str) -> Option<u64> {
    let is_own = etag.split('"').nth(1) == path.rsplit('/').next();
    match status {
        200 if is_own => Some(0),
        206 if is_own || etag.is_empty() => {
            content_range.strip_prefix("bytes ")?.split('-').next()?.parse().ok().filter(|at| *at <= start)
        }
        _ => None,
    }
}

/// The failures of a download since its start or its last byte. Times are of a monotonic clock.
#[derive(Debug)]
pub struct Retries {
    since_ms: u64,
    failures: u32,
    /// All failures of the download. Each one changes the node.
    skipped: usize,
    has_renewed: bool,
}

/// The next step of a download after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Get a new access token, and try again.
    Renew,
    /// Try again after this many milliseconds.
    Pause(u64),
    GiveUp,
}

impl Retries {
    pub fn new(now_ms: u64) -> Self {
        Self { since_ms: now_ms, failures: 0, skipped: 0, has_renewed: false }
    }

    /// Handles new bytes. The next request goes to the same node.
    pub fn advanced(&mut self, now_ms: u64) {
        *self = Self { skipped: self.skipped, ..Self::new(now_ms) };
    }

    /// Leaves a time out of the count, such as a wait behind other downloads.
    pub fn extend(&mut self, ms: u64) {
        self.since_ms += ms;
    }

    /// Returns the time until the download gives up.
    pub fn left_ms(&self, now_ms: u64) -> u64 {
        (self.since_ms + TIMEOUT_MS).saturating_sub(now_ms)
    }

    /// Returns the node for the next request, of the best ones first.
    pub fn node<'a>(&self, nodes: &'a [String]) -> &'a str {
        nodes.get(self.skipped % nodes.len().max(1)).map_or("", String::as_str)
    }

    /// Returns how long the next request waits for the head of its answer, if another of `nodes`
    /// should be asked before the timeout.
    pub fn hang_ms(&self, link_delay: LinkDelay, nodes: usize) -> Option<u64> {
        (link_delay.round_trip_ms() == 0 && self.skipped < early_moves(nodes)).then_some(HANG_MS)
    }

    pub fn failed(&mut self, error: &Error, now_ms: u64) -> Next {
        match error {
            Error::Server { code: ErrorCode::Unauthenticated, .. } if !self.has_renewed => {
                self.has_renewed = true;
                return Next::Renew;
            }
            Error::Server { code, .. } if TEMPORARY.contains(code) => {}
            Error::Transport(_) | Error::Timeout(_) | Error::Tls(_) => {}
            _ => return Next::GiveUp,
        }
        self.failures += 1;
        self.skipped += 1;
        let stalled_ms = now_ms.saturating_sub(self.since_ms);
        pause_ms(self.failures, error.retry_after_ms(), stalled_ms).map_or(Next::GiveUp, Next::Pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Outage;

    fn refused(code: ErrorCode, retry_after_ms: u32) -> Error {
        Error::Server { code, message: String::new(), retry_after_ms, cause: None }
    }

    #[test]
    fn only_the_first_node_on_a_good_link_is_left_early() {
        let mut retries = Retries::new(0);
        let good = LinkDelay::default();
        let mut slow = good;
        slow.measured(600);
        assert_eq!(
            [(good, 3), (good, 1), (slow, 3)].map(|(link, n)| retries.hang_ms(link, n)),
            [Some(5_000), None, None]
        );
        retries.failed(&Error::timeout("a download"), 5_000);
        assert_eq!(retries.hang_ms(good, 3), None);
    }

    #[test]
    fn pauses_grow_and_nodes_alternate_until_the_timeout() {
        let nodes = ["a", "b"].map(str::to_owned);
        let mut retries = Retries::new(1_000);
        let mut now_ms = 1_000;
        let mut steps = Vec::new();
        while let Next::Pause(ms) = retries.failed(&Error::timeout("a download"), now_ms) {
            now_ms += ms;
            steps.push((ms, retries.node(&nodes)));
        }
        assert_eq!(steps[..3], [(200, "b"), (400, "a"), (600, "b")]);
        assert_eq!(steps.iter().map(|step| step.0).max(), Some(5_000));
        assert_eq!((now_ms, retries.left_ms(now_ms)), (91_000, 0));
        retries.extend(5_000);
        assert_eq!(retries.failed(&Error::timeout("a download"), now_ms), Next::Pause(5_000));
        assert_eq!(retries.node(&[]), "");
    }

    #[test]
    fn only_an_answer_with_the_fields_of_the_file_has_its_bytes() {
        let start = |status, range, etag| body_start("/v1/files/1/2/ab", 10, status, range, etag);
        assert_eq!([start(206, "bytes 10-19/50", ""), start(200, "", r#"W/"ab""#)], [Some(10), Some(0)]);
        for status in [200, 204, 206, 302, 401, 403, 404, 410, 416, 502] {
            for (range, etag) in [("", ""), ("bytes 10-19/50", r#""page""#), ("bytes 11-19/50", "")] {
                assert_eq!(start(status, range, etag), None);
            }
            assert_eq!(Retries::new(0).failed(&crate::requests::http::refused(status, b"<html>"), 0), Next::Pause(200));
        }
        assert_eq!(Retries::new(0).failed(&Error::Tls(Outage::tls_setup("")), 0), Next::Pause(200));
    }

    #[test]
    fn ranges_fill_a_slow_link_for_four_seconds() {
        let mut link_delay = LinkDelay::default();
        assert_eq!(slow_range(link_delay, 0, 0), None);
        link_delay.measured(3_000);
        for bytes_a_ms in [2, 16, 1_000] {
            let range = (0..9).fold(0, |last, _| slow_range(link_delay, last, 3_000 + last / bytes_a_ms).unwrap());
            assert!((3_900..4_100).contains(&(range / bytes_a_ms)), "{range}");
        }
    }

    #[test]
    fn the_advice_of_the_server_counts_unless_it_is_too_long() {
        let next = |ms| Retries::new(0).failed(&refused(ErrorCode::RateLimited, ms), 0);
        assert_eq!([50, 30_000, 90_001].map(next), [Next::Pause(200), Next::Pause(30_000), Next::GiveUp]);
    }

    #[test]
    fn a_token_is_renewed_once_and_a_lasting_failure_is_not_repeated() {
        let mut retries = Retries::new(0);
        let error = refused(ErrorCode::Unauthenticated, 0);
        assert_eq!([retries.failed(&error, 0), retries.failed(&error, 0)], [Next::Renew, Next::GiveUp]);
        for error in [refused(ErrorCode::NotFound, 0), Error::Closed(ErrorCode::None)] {
            assert_eq!(Retries::new(0).failed(&error, 0), Next::GiveUp, "{error}");
        }
    }
}
