//! Asks sessions to reconnect to other nodes, because this node drains, stops or cannot take posts.
//!
//! The requests are spread over time, since the other nodes have to accept the sessions. Each
//! session takes the next place in a queue, and its place decides when it is asked. Sessions that
//! begin later take a place too. So the rate is limited for any number of sessions, and no list of
//! them is needed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rove_core::cluster::duties::Trouble;
use tokio::sync::watch;
use tokio::time::Instant;

/// The time between two requests: 500 a second. Another node authenticates some thousands a second,
/// so it can accept these beside its own work. 30,000 sessions move within a minute.
const INTERVAL: Duration = Duration::from_millis(2);
/// The time after which sessions that have stayed at a node in trouble are asked again. Their first
/// attempt to move may have failed.
const ASK_AGAIN: Duration = Duration::from_secs(30);

/// The reason why sessions are asked to reconnect. Ordered by priority: a later variant replaces an
/// earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Why {
    LowDisk,
    /// This node reaches no leader of some partition.
    Minority,
    /// This node is much slower than another one.
    Degraded,
    Drain,
    Stop,
}

impl Why {
    /// Returns whether clients that only read must go too. A node with a low disk still has all
    /// news, and such a client may know no other node.
    pub fn concerns_readers(self) -> bool {
        self != Self::LowDisk
    }
}

impl From<Trouble> for Why {
    fn from(trouble: Trouble) -> Self {
        match trouble {
            Trouble::NoMajority => Self::Minority,
            Trouble::Degraded(_) => Self::Degraded,
            Trouble::LowDisk => Self::LowDisk,
        }
    }
}

/// The queue of sessions that are asked to reconnect.
#[derive(Debug, Clone)]
pub struct Wave {
    pub why: Why,
    began: Instant,
    pace: Pace,
    places: Arc<AtomicU64>,
}

/// The place of a session in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Turn {
    /// When the session is asked to reconnect.
    pub at: Instant,
    /// How long the session may stay after that. `None`: without limit. A node in trouble
    /// still serves history, and some clients may reach no other node.
    pub stay: Option<Duration>,
}

impl Wave {
    fn new(why: Why, pace: Pace) -> Self {
        Self { why, began: Instant::now(), pace, places: Arc::default() }
    }

    /// Takes the next place in the queue.
    pub fn turn(&self) -> Turn {
        let after = self.pace.after(self.places.fetch_add(1, Ordering::Relaxed));
        Turn { at: self.began + after, stay: self.pace.stay(after) }
    }
}

/// How fast sessions are asked, and how long they may stay after that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Pace {
    each: Duration,
    end: End,
}

/// When a session is closed after it was asked to reconnect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Never,
    /// This long after the session was asked.
    Each(Duration),
    /// This long after the queue began, for all sessions at once.
    All(Duration),
}

impl Pace {
    /// Returns the pace of a node that stops after `within`. All sessions are asked in the first
    /// half of this time, so that the last one has the other half to reconnect. If there are too
    /// many for the usual interval, the interval is shorter.
    fn before(within: Duration, sessions: usize) -> Self {
        let sessions = u32::try_from(sessions.max(1)).unwrap_or(u32::MAX);
        Self { each: INTERVAL.min(within / 2 / sessions), end: End::All(within) }
    }

    /// Returns the time from the beginning of the queue to the turn of a place.
    fn after(self, place: u64) -> Duration {
        let each = u64::try_from(self.each.as_nanos()).unwrap_or(u64::MAX);
        let after = Duration::from_nanos(each.saturating_mul(place));
        match self.end {
            // Sessions that began later were not counted.
            End::All(within) => after.min(within / 2),
            End::Never | End::Each(_) => after,
        }
    }

    /// Returns how long a session may stay that is asked `after` the beginning of the queue.
    fn stay(self, after: Duration) -> Option<Duration> {
        match self.end {
            End::Never => None,
            End::Each(stay) => Some(stay),
            End::All(within) => Some(within.saturating_sub(after)),
        }
    }
}

/// Whether this node is leaving, and the queue of its sessions.
#[derive(Debug)]
pub struct Leaving {
    draining: watch::Sender<bool>,
    wave: watch::Sender<Option<Wave>>,
}

impl Default for Leaving {
    fn default() -> Self {
        Self { draining: watch::Sender::new(false), wave: watch::Sender::new(None) }
    }
}

impl Leaving {
    /// Returns whether the node is draining or stopping. It is not ready then, and clients are sent
    /// to it last.
    pub fn is_draining(&self) -> bool {
        *self.draining.borrow()
    }

    /// Subscribes to [`Leaving::is_draining`].
    pub fn draining(&self) -> watch::Receiver<bool> {
        self.draining.subscribe()
    }

    pub fn set_draining(&self, draining: bool) {
        self.draining.send_replace(draining);
    }

    /// Asks present and future sessions to reconnect while this node is in trouble, unless it
    /// drains or stops. They may stay without limit. Call this regularly. Returns whether the
    /// reason has changed.
    pub fn set_trouble(&self, trouble: Option<Trouble>) -> bool {
        let why = trouble.map(Why::from);
        let mut is_new = false;
        self.wave.send_if_modified(|wave| {
            let before = wave.as_ref().map(|wave| wave.why);
            if before >= Some(Why::Drain) {
                return false;
            }
            is_new = before != why;
            let renew = is_new || wave.as_ref().is_some_and(|wave| wave.began.elapsed() >= ASK_AGAIN);
            if renew {
                *wave = why.map(|why| Wave::new(why, Pace { each: INTERVAL, end: End::Never }));
            }
            renew
        });
        is_new
    }

    /// Asks present and future sessions to reconnect, because the node drains. Each may stay for
    /// `stay` after it was asked.
    pub fn ask_to_drain(&self, stay: Duration) {
        self.ask(Why::Drain, Pace { each: INTERVAL, end: End::Each(stay) });
    }

    /// Asks all sessions to reconnect before the node stops, which it does after `within`.
    pub fn ask_to_stop(&self, within: Duration, sessions: usize) {
        self.ask(Why::Stop, Pace::before(within, sessions));
    }

    /// Begins a new queue, unless there is one with the same or a higher priority.
    fn ask(&self, why: Why, pace: Pace) {
        self.wave.send_if_modified(|wave| {
            let news = wave.as_ref().is_none_or(|wave| wave.why < why);
            if news {
                *wave = Some(Wave::new(why, pace));
            }
            news
        });
    }

    /// Ends the queue if it has this reason.
    pub fn stop_asking(&self, why: Why) {
        self.wave.send_if_modified(|wave| {
            let ours = wave.as_ref().is_some_and(|wave| wave.why == why);
            if ours {
                *wave = None;
            }
            ours
        });
    }

    /// Returns why sessions are asked to reconnect, if they are.
    pub fn why(&self) -> Option<Why> {
        self.wave.borrow().as_ref().map(|wave| wave.why)
    }

    /// Subscribes a session to the queue. The present queue counts as a change.
    pub fn wave(&self) -> watch::Receiver<Option<Wave>> {
        let mut wave = self.wave.subscribe();
        wave.mark_changed();
        wave
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRAIN: Duration = Duration::from_secs(5);

    #[test]
    fn a_drain_asks_500_sessions_a_second() {
        let pace = Pace { each: INTERVAL, end: End::Each(DRAIN) };
        assert_eq!(pace.after(0), Duration::ZERO);
        assert_eq!(pace.after(1), Duration::from_millis(2));
        assert_eq!(pace.after(15_000), Duration::from_secs(30));
        assert_eq!(pace.stay(pace.after(15_000)), Some(DRAIN));
    }

    #[test]
    fn a_stopping_node_with_few_sessions_asks_as_slowly_as_a_drain() {
        for sessions in [0, 1, 1_000, 1_250] {
            let pace = Pace::before(DRAIN, sessions);
            assert_eq!(pace.each, INTERVAL, "{sessions}");
            assert_eq!(pace.after(100), Duration::from_millis(200));
        }
    }

    #[test]
    fn a_stopping_node_asks_all_sessions_within_half_of_its_drain_time() {
        for sessions in [1_251, 10_000, 100_000] {
            let pace = Pace::before(DRAIN, sessions);
            assert!(pace.each < INTERVAL && pace.each > Duration::ZERO, "{sessions}");
            let last = pace.after(sessions as u64 - 1);
            assert!(last <= DRAIN / 2 && last > DRAIN * 49 / 100, "{sessions}: {last:?}");
            // Sessions that began later.
            assert_eq!(pace.after(2 * sessions as u64), DRAIN / 2);
        }
        assert_eq!(Pace::before(Duration::ZERO, 1_000).after(999), Duration::ZERO);
    }

    #[test]
    fn when_a_node_stops_each_session_may_stay_until_its_end() {
        let pace = Pace::before(DRAIN, 10_000);
        for place in [0, 5_000, 9_999, 1_000_000] {
            let after = pace.after(place);
            assert_eq!(pace.stay(after).map(|stay| after + stay), Some(DRAIN));
        }
    }

    #[tokio::test]
    async fn sessions_are_asked_in_order() {
        let wave = Wave::new(Why::Drain, Pace { each: INTERVAL, end: End::Each(DRAIN) });
        let turns: Vec<_> = (0..3).map(|_| wave.turn().at).collect();
        assert!(turns[0] < turns[1] && turns[1] < turns[2]);
        // A clone belongs to the same queue.
        assert!(wave.clone().turn().at > turns[2]);
    }

    #[tokio::test]
    async fn a_drain_overrides_a_lost_majority_and_a_stop_overrides_both() {
        let leaving = Leaving::default();
        leaving.ask_to_drain(DRAIN);
        leaving.set_trouble(Some(Trouble::NoMajority));
        assert_eq!(leaving.why(), Some(Why::Drain));
        leaving.set_trouble(None);
        assert_eq!(leaving.why(), Some(Why::Drain));
        leaving.ask_to_stop(DRAIN, 1);
        leaving.ask_to_drain(DRAIN);
        leaving.stop_asking(Why::Drain);
        assert_eq!(leaving.why(), Some(Why::Stop));
    }

    #[tokio::test]
    async fn sessions_that_stay_at_a_node_in_trouble_are_asked_again() {
        let leaving = Leaving::default();
        assert!(leaving.set_trouble(Some(Trouble::LowDisk)));
        leaving.wave.send_modify(|wave| wave.as_mut().unwrap().began -= ASK_AGAIN);
        let mut session = leaving.wave.subscribe();
        for is_asked in [true, false] {
            assert!(!leaving.set_trouble(Some(Trouble::LowDisk)));
            assert_eq!(session.borrow_and_update().has_changed(), is_asked);
        }
        assert!(leaving.set_trouble(None) && leaving.why().is_none());
    }

    #[tokio::test]
    async fn sessions_may_stay_when_the_majority_is_lost_but_not_in_a_drain() {
        let leaving = Leaving::default();
        let stay = |leaving: &Leaving| leaving.wave.borrow().as_ref().map(|wave| wave.turn().stay);
        leaving.set_trouble(Some(Trouble::NoMajority));
        assert_eq!(stay(&leaving), Some(None));
        leaving.ask_to_drain(DRAIN);
        assert_eq!(stay(&leaving), Some(Some(DRAIN)));
    }
}
