//! The waits of calls. Each has a timeout for good links, which a slow link extends.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use super::{Api, Shell};
use crate::client::Client;
use crate::requests::link_delay::Slowness;

/// How often a waiting call looks at the state that it awaits, and at the link.
const LOOK_MS: u64 = 20;
const LOOK_AT_LINK_MS: u64 = 250;
/// The round trips that a slow link adds: a session and a few requests, behind full queues.
const ROUND_TRIPS: u64 = 20;
/// Limit of these round trips together.
const MAX_LAG_MS: u64 = 90_000;
/// The longest pause within a handshake or an answer at a round trip of 3 s and 16 kbit/s.
const PAUSE_MS: u64 = 15_000;
/// Limit of the time that arriving data adds: 450 kB at 16 kbit/s.
const MAX_FLOWING_MS: u64 = 300_000;

/// One wait for the server.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wait {
    base_ms: u64,
    waited_ms: u64,
    /// It only grows: a link that was slow during the wait has used some of its time.
    limit_ms: u64,
    /// The link at the last step.
    link: Slowness,
}

impl Wait {
    pub(super) fn new(base_ms: u64) -> Self {
        Self { base_ms, waited_ms: 0, limit_ms: base_ms, link: Slowness::default() }
    }

    /// Returns whether the wait goes on for another `step_ms`.
    fn step(&mut self, link: Slowness, step_ms: u64) -> bool {
        self.limit_ms = self.limit_ms.max(self.base_ms.saturating_add((ROUND_TRIPS * link.lag_ms).min(MAX_LAG_MS)));
        let flows = std::mem::replace(&mut self.link, link).flowed_ms != link.flowed_ms;
        if flows && self.limit_ms > self.base_ms {
            self.limit_ms = self.limit_ms.max(self.waited_ms.min(MAX_FLOWING_MS) + PAUSE_MS);
        }
        let goes_on = self.waited_ms < self.limit_ms || (link.is_shaking_hands && self.waited_ms < PAUSE_MS);
        self.waited_ms += step_ms;
        goes_on
    }
}

/// Returns `None` if `end` completes before `work`.
async fn before<T>(end: impl Future<Output = ()>, work: impl Future<Output = T>) -> Option<T> {
    let mut work = pin!(work);
    let mut end = pin!(end);
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Ready(result) => Poll::Ready(Some(result)),
        Poll::Pending => end.as_mut().poll(context).map(|()| None),
    })
    .await
}

impl<S: Shell> Api<S> {
    /// Returns whether `wait` goes on for another `step_ms`.
    pub(super) fn goes_on(&self, wait: &mut Wait, step_ms: u64) -> bool {
        wait.step(self.0.look(Client::slowness), step_ms)
    }

    /// Returns after `base_ms`, or later on a slow link.
    pub async fn time_out(&self, base_ms: u64) {
        let mut wait = Wait::new(base_ms);
        while self.goes_on(&mut wait, LOOK_AT_LINK_MS) {
            self.0.sleep(LOOK_AT_LINK_MS).await;
        }
    }

    /// Returns `None` if `work` takes longer than `ms`, on any link.
    pub(super) fn within<T>(&self, ms: u64, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        before(self.0.sleep(ms), work)
    }

    /// Returns `None` if `work` outlasts [`Api::time_out`].
    pub(super) fn in_time<T>(&self, base_ms: u64, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        before(self.time_out(base_ms), work)
    }

    /// Waits for a state of the client. Returns false after the timeout, or if it is closed.
    pub(super) async fn until(&self, base_ms: u64, is_so: fn(&Client) -> bool) -> bool {
        let mut wait = Wait::new(base_ms);
        while !self.0.look(|core| is_so(core) || core.is_closed()) && self.goes_on(&mut wait, LOOK_MS) {
            self.0.sleep(LOOK_MS).await;
        }
        self.0.look(is_so)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds that a wait of 5 s lasts. `link` gets the second.
    fn seconds(link: impl Fn(u64) -> Slowness) -> usize {
        let mut wait = Wait::new(5_000);
        (0..999).take_while(|second| wait.step(link(*second), 1_000)).count()
    }

    #[test]
    fn only_signs_of_a_slow_link_extend_a_wait_and_each_wait_ends() {
        let good = Slowness::default();
        let slow = Slowness { lag_ms: 3_000, ..Slowness::default() };
        assert_eq!(seconds(|at| Slowness { flowed_ms: Some(at), ..good }), 5);
        assert_eq!(seconds(|at| Slowness { is_shaking_hands: at < 2, ..good }), 5);
        assert_eq!(seconds(|_| Slowness { is_shaking_hands: true, ..good }), 15);
        assert_eq!(seconds(|at| if at == 4 { slow } else { good }), 65);
        assert_eq!(seconds(|at| Slowness { flowed_ms: Some(at.min(100)), ..slow }), 115);
        assert_eq!(seconds(|at| Slowness { flowed_ms: Some(at), ..slow }), 315);
    }
}
