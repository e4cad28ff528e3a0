//! When a failed download tries again, and when it gives up.
//!
//! 1. A refused access token is renewed, once.
//! 2. After a temporary failure, the download pauses and asks the next node. The pause grows with
//!    each failure in a row, and is never shorter than the server's advice.
//! 3. The download gives up after 90 s without a byte, and at once after any other failure.

use rove_protocol::registry::ErrorCode;

use crate::error::Error;

/// A download fails after this time without a byte: longer than a ride in a lift.
const PATIENCE_MS: u64 = 90_000;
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
/// end after the download's patience, of which `stalled_ms` are used.
pub fn pause_ms(failures: u32, retry_after_ms: u32, stalled_ms: u64) -> Option<u64> {
    let pause_ms = (PAUSE_MS * u64::from(failures)).min(LONGEST_PAUSE_MS).max(retry_after_ms.into());
    (stalled_ms.saturating_add(pause_ms) <= PATIENCE_MS).then_some(pause_ms)
}

/// The failures of a download since its start or its last byte. Times are of a monotonic clock.
#[derive(Debug)]
pub struct Retries {
    since_ms: u64,
    failures: u32,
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
        Self { since_ms: now_ms, failures: 0, has_renewed: false }
    }

    /// Leaves a time out of the count, such as a wait behind other downloads.
    pub fn extend(&mut self, ms: u64) {
        self.since_ms += ms;
    }

    /// Returns the time until the download gives up.
    pub fn left_ms(&self, now_ms: u64) -> u64 {
        (self.since_ms + PATIENCE_MS).saturating_sub(now_ms)
    }

    /// Returns the node for the next request, of the best ones first.
    pub fn node<'a>(&self, nodes: &'a [String]) -> &'a str {
        nodes.get(self.failures as usize % nodes.len().max(1)).map_or("", String::as_str)
    }

    pub fn failed(&mut self, error: &Error, now_ms: u64) -> Next {
        match error {
            Error::Server { code: ErrorCode::Unauthenticated, .. } if !self.has_renewed => {
                self.has_renewed = true;
                return Next::Renew;
            }
            Error::Server { code, .. } if TEMPORARY.contains(code) => {}
            Error::Transport(_) | Error::Timeout(_) => {}
            _ => return Next::GiveUp,
        }
        self.failures += 1;
        let stalled_ms = now_ms.saturating_sub(self.since_ms);
        pause_ms(self.failures, error.retry_after_ms(), stalled_ms).map_or(Next::GiveUp, Next::Pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(code: ErrorCode, retry_after_ms: u32) -> Error {
        Error::Server { code, message: String::new(), retry_after_ms }
    }

    #[test]
    fn pauses_grow_and_nodes_alternate_until_the_patience_ends() {
        let nodes = ["a", "b"].map(str::to_owned);
        let (mut retries, mut now_ms, mut steps) = (Retries::new(1_000), 1_000, Vec::new());
        while let Next::Pause(ms) = retries.failed(&Error::Timeout("a download"), now_ms) {
            now_ms += ms;
            steps.push((ms, retries.node(&nodes)));
        }
        assert_eq!(steps[..3], [(200, "b"), (400, "a"), (600, "b")]);
        assert_eq!(steps.iter().map(|step| step.0).max(), Some(5_000));
        assert_eq!((now_ms, retries.left_ms(now_ms)), (91_000, 0));
        retries.extend(5_000);
        assert_eq!(retries.failed(&Error::Timeout("a download"), now_ms), Next::Pause(5_000));
        assert_eq!(retries.node(&[]), "");
    }

    #[test]
    fn the_advice_of_the_server_counts_unless_it_is_too_long() {
        let next = |ms| Retries::new(0).failed(&refused(ErrorCode::RateLimited, ms), 0);
        assert_eq!([50, 30_000, 90_001].map(next), [Next::Pause(200), Next::Pause(30_000), Next::GiveUp]);
    }

    #[test]
    fn a_token_is_renewed_once_and_a_lasting_failure_is_not_repeated() {
        let (mut retries, error) = (Retries::new(0), refused(ErrorCode::Unauthenticated, 0));
        assert_eq!([retries.failed(&error, 0), retries.failed(&error, 0)], [Next::Renew, Next::GiveUp]);
        for error in [refused(ErrorCode::NotFound, 0), Error::Tls(String::new()), Error::Closed(ErrorCode::None)] {
            assert_eq!(Retries::new(0).failed(&error, 0), Next::GiveUp, "{error}");
        }
    }
}
