//! Limits how often a client connects to a second node because its own node is silent.
//! [`heartbeat`](crate::connection::heartbeat) explains when a node counts as silent.
//!
//! On an overloaded cluster, every node is silent for a second now and then. If all clients then
//! opened a second session, the load would grow further. So after an unnecessary attempt (no other
//! node answered, or the own node did), the client waits before the next one. The wait is random
//! and its bound doubles, so that clients do not all try at the same moment. If the node answers
//! promptly after the wait, the backoff is reset.

use rove_protocol::backoff::Backoff;

use crate::connection::heartbeat::TRY_OTHERS_MS;

/// Bound of the first wait: a node that was slow only once has recovered by then.
const FIRST_MS: u64 = 2_000;
/// Bound of every later wait. [`heartbeat`](crate::connection::heartbeat) still finds a dead path
/// within 6 s.
const CAP_MS: u64 = 60_000;

/// The backoff of one session. A session on another node begins with a new one.
#[derive(Debug, Clone, Default)]
pub struct FailoverGate {
    unnecessary: u32,
    not_before_ms: u64,
}

impl FailoverGate {
    /// Returns whether to try another node now. `heard_ms` is when this node was last heard, and
    /// `prompt_ms` when it last answered promptly (0: never).
    pub fn allows_attempt(&mut self, heard_ms: u64, prompt_ms: u64, now_ms: u64) -> bool {
        if self.unnecessary > 0 && prompt_ms > self.not_before_ms {
            *self = Self::default();
        }
        now_ms >= self.allowed_ms(heard_ms)
    }

    /// Returns whether the backoff lasts until the node answers promptly again.
    pub fn needs_answer(&self, prompt_ms: u64) -> bool {
        self.unnecessary > 0 && prompt_ms <= self.not_before_ms
    }

    /// Returns from when [`FailoverGate::allows_attempt`] is true.
    pub fn allowed_ms(&self, heard_ms: u64) -> u64 {
        self.not_before_ms.max(heard_ms.saturating_add(TRY_OTHERS_MS))
    }

    /// Starts the next wait after an unnecessary attempt. `random` is any uniformly distributed
    /// number.
    pub fn tried_unnecessarily(&mut self, now_ms: u64, random: u64) {
        let bound = Backoff::new(FIRST_MS, CAP_MS).delay(self.unnecessary);
        self.unnecessary = self.unnecessary.saturating_add(1);
        // At least half of the bound: the load must go down, not only be spread.
        self.not_before_ms = now_ms.saturating_add(bound / 2).saturating_add(random % (bound / 2 + 1));
    }

    pub fn reset(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn another_node_is_tried_after_one_second_of_silence() {
        let mut backoff = FailoverGate::default();
        assert!(!backoff.allows_attempt(5_000, 0, 5_999));
        assert!(backoff.allows_attempt(5_000, 0, 6_000));
    }

    #[test]
    fn waits_double_up_to_one_minute() {
        let mut backoff = FailoverGate::default();
        let mut now_ms = 10_000;
        let mut waits = Vec::new();
        for _ in 0..8 {
            // The latest moment that the jitter allows.
            let bound = FIRST_MS.checked_shl(backoff.unnecessary).unwrap().min(CAP_MS);
            backoff.tried_unnecessarily(now_ms, bound / 2);
            assert!(!backoff.allows_attempt(0, 0, now_ms + bound - 1));
            assert!(backoff.allows_attempt(0, 0, now_ms + bound));
            waits.push(bound);
            now_ms += bound;
        }
        assert_eq!(waits, [2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000, 60_000]);
    }

    #[test]
    fn a_prompt_answer_after_the_wait_resets_the_backoff() {
        let mut backoff = FailoverGate::default();
        backoff.tried_unnecessarily(10_000, 0);
        backoff.tried_unnecessarily(11_000, 0);
        assert!(!backoff.allows_attempt(11_500, 11_500, 12_600), "within the wait");
        assert_eq!(backoff.unnecessary, 2);
        assert!(backoff.allows_attempt(13_500, 11_500, 14_500), "after the wait");
        assert_eq!(backoff.unnecessary, 2, "an answer during the wait does not count");
        assert!(backoff.allows_attempt(13_500, 13_500, 14_500));
        assert_eq!(backoff.unnecessary, 0);
    }

    #[test]
    fn a_new_network_resets_the_backoff() {
        let mut backoff = FailoverGate::default();
        backoff.tried_unnecessarily(10_000, u64::MAX);
        backoff.reset();
        assert!(backoff.allows_attempt(9_000, 0, 10_000));
    }

    proptest! {
        /// For any jitter, a node that stays silent causes few sessions on other nodes.
        #[test]
        fn a_silent_node_costs_about_two_sessions_a_minute(randoms in prop::collection::vec(any::<u64>(), 400)) {
            let mut backoff = FailoverGate::default();
            let mut attempts = 0;
            let mut randoms = randoms.into_iter();
            for now_ms in (0..3_600_000).step_by(1_000) {
                if backoff.allows_attempt(0, 0, now_ms + 1_000) {
                    attempts += 1;
                    backoff.tried_unnecessarily(now_ms + 1_000, randoms.next().unwrap());
                }
            }
            prop_assert!((60..=135).contains(&attempts), "{attempts}");
        }

        #[test]
        fn waits_are_spread_over_half_of_their_bound(random in any::<u64>()) {
            let mut backoff = FailoverGate::default();
            backoff.tried_unnecessarily(0, random);
            prop_assert!((FIRST_MS / 2..=FIRST_MS).contains(&backoff.not_before_ms));
        }
    }
}
