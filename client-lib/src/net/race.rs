//! Races the ways to a server: carriers, nodes, the proxy and addresses.
//!
//! At 16 kbit/s, one handshake fills the link for 3 s. So an attempt has two steps:
//!
//! 1. It *reaches* its peer, with few bytes. Each attempt has a short head start over the next one,
//!    so a dead node costs little time.
//! 2. It takes its *turn* for the handshake. The next attempt waits for a few of the round trips
//!    that step 1 has measured, and then begins beside it.
//!
//! No attempt ends because another one begins.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use rove_client_core::connection::carriers::HEAD_START_MS;
use rove_client_core::error::Outage;
use rove_client_core::requests::link_delay::LinkDelay;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::causes::{clearer, lost, timed_out};
use crate::Error;

/// Head start of an address over the next one, as RFC 8305 recommends.
const STAGGER: Duration = Duration::from_millis(250);
/// Head start of a carrier over the other one, and the shortest turn.
pub(super) const HEAD_START: Duration = Duration::from_millis(HEAD_START_MS);
/// Limit of a measured round trip. A longer one comes from lost packets.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(4);
/// The round trips of a turn: TLS, the certificates' bytes, and the request for a WebSocket.
const TURN: u32 = 3;
/// A little less than the shortest time that the core gives a WebSocket.
const BLAME_AFTER: Duration = Duration::from_secs(2);
/// Timeout for the first answer of a peer: several retransmissions on a bad mobile network.
pub(super) const REACH_MS: u64 = 10_000;
/// Timeout for a handshake with a peer that has answered. The modem of a satellite link accepts
/// TCP connections itself, so a quick first step does not prove a quick link.
pub(super) const HANDSHAKE_MS: u64 = 20_000;

pub(super) type Attempt<'a, T> = BoxFuture<'a, Result<T, Error>>;
pub(crate) type Report<'a> = &'a (dyn Fn(Step) + Sync);

/// News of a race that has not ended.
pub(crate) enum Step {
    /// A peer has answered one more step of a handshake.
    Reached,
    /// The clearest failure of a way so far. It explains a later timeout of the other ways.
    Failed(Outage),
}

/// The knowledge of the link that one race leaves to the next.
#[derive(Default)]
pub(crate) struct Pace {
    /// From the last handshake. Zero: not measured.
    round_trip: Mutex<Duration>,
    /// The races that have timed out in a row.
    time_outs: AtomicU32,
}

impl Pace {
    /// Notes a complete handshake, or with zero another network.
    pub(super) fn measured(&self, round_trip: Duration) {
        *self.round_trip.lock() = round_trip.min(MAX_ROUND_TRIP);
        self.time_outs.store(0, Ordering::Relaxed);
    }

    pub(super) fn round_trip(&self) -> Duration {
        *self.round_trip.lock()
    }

    /// Returns a timeout. After timeouts it grows by the factors 2, 1, 4, 1, 2, 1, 8: a long
    /// attempt finds a slow link, but is late to notice the end of an outage.
    pub(crate) fn allow(&self, base_ms: u64) -> Duration {
        let mut link_delay = LinkDelay::default();
        link_delay.measured(u64::try_from(self.round_trip().as_millis()).unwrap_or(u64::MAX));
        let doublings = self.time_outs.load(Ordering::Relaxed).trailing_ones();
        Duration::from_millis(link_delay.after(doublings).allow_ms(base_ms, TURN.into()))
    }
}

/// The state that the attempts at one connection share. See the [module](self).
pub(crate) struct Race<'a> {
    pub(super) pace: &'a Pace,
    /// The core times the races of sessions itself, from these reports.
    report: Option<Report<'a>>,
    /// Keeps the order of the attempts that wait for a turn.
    queue: tokio::sync::Mutex<()>,
    /// The end of the current turn, and a token for an earlier end.
    turn: Mutex<Option<(Instant, CancellationToken)>>,
    has_tried_quic: AtomicBool,
    /// The weight of the clearest failure so far.
    clearest: Mutex<Option<u8>>,
}

impl<'a> Race<'a> {
    /// Returns a race whose steps have timeouts, unless it has a `report`.
    pub(crate) fn new(pace: &'a Pace, report: Option<Report<'a>>) -> Self {
        let (queue, turn, has_tried_quic, clearest) = Default::default();
        Self { pace, report, queue, turn, has_tried_quic, clearest }
    }

    pub(super) fn report(&self, step: Step) {
        if let Step::Failed(outage) = &step {
            let mut clearest = self.clearest.lock();
            if *clearest >= Some(outage.weight()) {
                return;
            }
            *clearest = Some(outage.weight());
        }
        if let Some(report) = self.report {
            report(step);
        }
    }

    /// Reports the cause of a way that has failed before its timeout.
    pub(super) fn failed(&self, error: &Error) {
        if let Some(outage) = error.outage()
            && !matches!(error, Error::Timeout(_))
        {
            self.report(Step::Failed(outage));
        }
    }

    /// Waits for `step`. Reports `outage` if the core may soon end the race.
    pub(super) async fn blame<T>(&self, outage: Outage, mut step: Attempt<'_, T>) -> Result<T, Error> {
        match timeout(BLAME_AFTER.max(TURN * self.pace.round_trip()), &mut step).await {
            Ok(result) => return result,
            Err(_) if self.report.is_some() => self.report(Step::Failed(outage)),
            Err(_) => {}
        }
        step.await
    }

    /// Ends a race without a winner. If only time has run out, later races get more of it.
    pub(super) fn lose(&self, error: &Error) {
        if matches!(error, Error::Timeout(_)) && self.clearest.lock().is_none() {
            self.pace.time_outs.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns true at the first call.
    pub(super) fn is_first_quic(&self) -> bool {
        !self.has_tried_quic.swap(true, Ordering::Relaxed)
    }

    /// Limits the time of a step towards `at`.
    pub(super) async fn within<T>(&self, base_ms: u64, at: &str, step: Attempt<'_, T>) -> Result<T, Error> {
        if self.report.is_some() {
            return step.await;
        }
        let silence = |_| Err(timed_out(&Outage::no_answer(at, "check its address and its port")));
        timeout(self.pace.allow(base_ms), step).await.unwrap_or_else(silence)
    }

    /// Waits for the turn of an attempt that has reached its peer in `round_trip`.
    pub(super) async fn turn(&self, round_trip: Duration) -> DropGuard {
        let _first = self.queue.lock().await;
        loop {
            let Some((end, ended)) = self.turn.lock().take() else { break };
            _ = timeout_at(end, ended.cancelled()).await;
        }
        self.seize_turn(round_trip)
    }

    /// Takes the turn at once, for a handshake that is under way.
    pub(super) fn seize_turn(&self, round_trip: Duration) -> DropGuard {
        let length = HEAD_START.max(TURN * round_trip.clamp(self.pace.round_trip(), MAX_ROUND_TRIP));
        let ended = CancellationToken::new();
        *self.turn.lock() = Some((Instant::now() + length, ended.clone()));
        ended.drop_guard()
    }

    /// Returns the first success, or the clearest error.
    pub(super) async fn first_of<T>(&self, attempts: Vec<Attempt<'_, T>>) -> Result<T, Error> {
        self.staggered(STAGGER, attempts).await
    }

    /// Like [`Race::first_of`]. Each attempt begins after a head start, or when another one fails.
    pub(super) async fn staggered<T>(&self, head_start: Duration, attempts: Vec<Attempt<'_, T>>) -> Result<T, Error> {
        let head_start = head_start.max(self.pace.round_trip());
        let mut waiting = attempts.into_iter();
        let mut running = FuturesUnordered::new();
        let mut failure = None;
        loop {
            running.extend(waiting.next());
            let wait = if waiting.len() > 0 { head_start } else { Duration::MAX };
            match timeout(wait, running.next()).await {
                Ok(Some(Ok(won))) => return Ok(won),
                Ok(Some(Err(error))) => failure = failure.into_iter().chain([error]).reduce(clearer),
                Ok(None) => return Err(failure.unwrap_or_else(|| lost("the name has no address"))),
                Err(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures::FutureExt as _;

    use super::*;

    fn silence() -> Error {
        timed_out(&Outage::no_answer("a:1", ""))
    }

    #[tokio::test]
    async fn the_next_attempt_begins_only_if_the_first_hangs_or_fails() {
        let pace = Pace::default();
        let race = Race::new(&pace, None);
        let works = || ready(Ok(())).boxed();
        race.first_of(vec![works(), async { panic!("it was tried") }.boxed()]).await.unwrap();
        race.first_of(vec![pending().boxed(), works()]).await.unwrap();
        let portal = ready(Err(Error::Tls(Outage::tls_setup("")))).boxed();
        race.staggered(Duration::MAX, vec![portal, works()]).await.unwrap();
    }

    #[tokio::test]
    async fn the_clearest_cause_wins_in_any_order_and_a_time_out_stays_one() {
        let pace = Pace::default();
        for (clearest, is_time_out) in
            [(Outage::proxy_refused("p:1", Some(407)), true), (Outage::certificate("a:1", "expired", None), false)]
        {
            let mut errors = [silence(), Outage::port_closed("a:1").into(), clearest.clone().into()];
            for _ in 0..errors.len() {
                errors.rotate_left(1);
                let attempts = errors.clone().map(|error| ready(Err::<(), _>(error)).boxed());
                let error = Race::new(&pace, None).first_of(attempts.into()).await.unwrap_err();
                assert_eq!((error.outage(), matches!(error, Error::Timeout(_))), (Some(clearest.clone()), is_time_out));
            }
        }
    }

    #[tokio::test]
    async fn a_handshake_waits_until_the_one_before_it_fails_or_hangs() {
        let pace = Pace::default();
        let race = Race::new(&pace, None);
        let slow = race.turn(MAX_ROUND_TRIP).await;
        let mut next = race.turn(Duration::ZERO).boxed();
        assert!((&mut next).now_or_never().is_none());
        drop(slow);
        let _hanging = next.now_or_never().unwrap();
        drop(race.turn(Duration::ZERO).await);
    }

    #[test]
    fn time_outs_grow_in_turns_and_follow_the_round_trip() {
        let pace = Pace::default();
        let seconds = [(); 7].map(|()| {
            Race::new(&pace, None).lose(&silence());
            pace.allow(REACH_MS).as_secs()
        });
        assert_eq!(seconds, [20, 10, 40, 10, 20, 10, 60]);
        pace.measured(Duration::from_secs(3));
        assert_eq!(pace.allow(REACH_MS).as_secs(), 18);
    }
}
