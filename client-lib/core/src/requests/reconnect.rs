//! The backoff between attempts to connect.
//!
//! It has full jitter: each wait is random between zero and a bound that doubles. So when a node
//! dies, its thousands of clients do not reconnect in waves.

use rove_protocol::backoff::Backoff;

/// Bound of the first wait: one round trip of a bad mobile network. A short failure is over before
/// the user notices it.
pub const BASE_MS: u64 = 250;
/// Bound of every later wait: the longest time that a user waits for a server that works again.
pub const CAP_MS: u64 = 30_000;
/// A session that lasted this long resets the backoff. Shorter ones count as failed attempts: a
/// server that accepts sessions and drops them must not be overloaded.
pub const STABLE_MS: u64 = 10_000;

/// Counts the failed attempts, and draws each wait below its bound.
#[derive(Debug, Clone)]
pub struct RetryWaits {
    cap_ms: u64,
    attempt: u32,
    floor_ms: u64,
}

impl Default for RetryWaits {
    fn default() -> Self {
        Self::new(CAP_MS)
    }
}

impl RetryWaits {
    /// Creates a backoff with waits of at most `cap_ms`, unless the server requests a longer one.
    pub fn new(cap_ms: u64) -> Self {
        Self { cap_ms, attempt: 0, floor_ms: 0 }
    }

    /// Returns the next wait, in milliseconds. `random` is any uniformly distributed number.
    pub fn next_ms(&mut self, random: u64) -> u64 {
        let bound = Backoff::new(BASE_MS, self.cap_ms).delay(self.attempt).max(1);
        self.attempt = (self.attempt + 1).min(16);
        std::mem::take(&mut self.floor_ms).saturating_add(random % bound)
    }

    /// Takes back the last doubling of the bound, because its wait was skipped.
    pub(crate) fn skip(&mut self) {
        self.attempt = self.attempt.saturating_sub(1);
    }

    /// Handles the end of a session that lasted `lived_ms` since `Welcome`.
    pub fn session_ended(&mut self, lived_ms: u64) {
        if lived_ms >= STABLE_MS {
            self.attempt = 0;
        }
    }

    /// Starts again with a short wait: the network has changed, or the app requests it.
    pub fn reset(&mut self) {
        self.attempt = 0;
        self.floor_ms = 0;
    }

    /// Sets the least length of the next wait, as the server requests it. The jitter is added.
    pub fn at_least(&mut self, floor_ms: u64) {
        // At most ten times the cap. A longer wait is a mistake of the server, and the app would
        // seem dead.
        self.floor_ms = floor_ms.min(self.cap_ms.saturating_mul(10));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn waits_double_up_to_the_cap_and_start_again_after_a_stable_session() {
        let mut backoff = RetryWaits::default();
        let bounds: Vec<u64> = (0..9).map(|_| backoff.clone_bound()).collect();
        assert_eq!(bounds, [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
        backoff.session_ended(STABLE_MS - 1);
        assert_eq!(backoff.clone_bound(), 30_000);
        backoff.session_ended(STABLE_MS);
        assert_eq!(backoff.clone_bound(), 250);
    }

    impl RetryWaits {
        /// Returns the bound of the next wait, by trying its largest value.
        fn clone_bound(&mut self) -> u64 {
            let bounds = [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000];
            let before = self.clone();
            self.next_ms(0);
            bounds
                .into_iter()
                .find(|bound| before.clone().next_ms(*bound) == 0 && before.clone().next_ms(bound - 1) == bound - 1)
                .unwrap()
        }
    }

    #[test]
    fn the_servers_advice_is_a_floor_for_one_wait() {
        let mut backoff = RetryWaits::default();
        backoff.at_least(5_000);
        assert!(backoff.next_ms(7) >= 5_000);
        assert!(backoff.next_ms(7) < 5_000);
    }

    proptest! {
        #[test]
        fn no_wait_is_longer_than_the_cap(randoms in prop::collection::vec(any::<u64>(), 1..100)) {
            let mut backoff = RetryWaits::default();
            for random in randoms {
                prop_assert!(backoff.next_ms(random) < CAP_MS);
            }
        }
    }
}
