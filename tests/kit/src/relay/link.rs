//! One direction of a network. It decides whether and when each packet arrives, and does no I/O.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::random::Random;

/// The conditions in one direction. Only the delay, the rate and the queue apply to TCP.
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    /// Datagrams for which this returns false are lost.
    pub passes: fn(&[u8]) -> bool,
    /// The largest datagram in bytes that passes.
    pub largest: usize,
    /// The share of datagrams that is lost, 0 to 1.
    pub loss: f64,
    /// The share of datagrams that arrives twice.
    pub twice: f64,
    pub delay: Duration,
    /// The longest random delay, in addition.
    pub jitter_ms: u64,
    /// Bits per second; 0 means unlimited.
    pub rate: u32,
    /// The bytes that count for each datagram, besides its payload.
    pub udp_headers: usize,
    pub queue: QueueLimit,
}

impl Rule {
    /// Everything passes at once. With a rate, the queue is that of a router with a large buffer.
    pub const OPEN: Self = Self {
        passes: |_| true,
        largest: usize::MAX,
        loss: 0.0,
        twice: 0.0,
        delay: Duration::ZERO,
        jitter_ms: 0,
        rate: 0,
        udp_headers: 0,
        queue: QueueLimit::UntilSent(Duration::from_secs(2)),
    };
    /// No datagram passes.
    pub const CUT: Self = Self { passes: |_| false, ..Self::OPEN };

    /// Returns how long it takes to send this many bytes.
    pub fn time_of(&self, bytes: usize) -> Duration {
        Duration::from_secs(8 * bytes as u64).checked_div(self.rate).unwrap_or_default()
    }
}

/// How long a datagram may stay in the queue of a link with a rate. Otherwise it is lost.
#[derive(Debug, Clone, Copy)]
pub enum QueueLimit {
    /// Until its first byte leaves. A full queue drops datagrams of all sizes.
    UntilBegun(Duration),
    /// Until its last byte leaves. A small datagram may fit where a large one does not.
    UntilSent(Duration),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LinkCounts {
    /// The packets that the link has taken.
    pub passed: u64,
    /// Their bytes, with headers.
    pub bytes: usize,
    pub dropped: u64,
    pub repeated: u64,
    pub delayed: u64,
    /// Lost because of [`Rule::largest`]. They do not count as dropped.
    pub too_large: u64,
}

impl std::iter::Sum for LinkCounts {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(Self::default(), |sum, one| Self {
            passed: sum.passed + one.passed,
            bytes: sum.bytes + one.bytes,
            dropped: sum.dropped + one.dropped,
            repeated: sum.repeated + one.repeated,
            delayed: sum.delayed + one.delayed,
            too_large: sum.too_large + one.too_large,
        })
    }
}

#[derive(Debug)]
struct State {
    rule: Rule,
    random: Random,
    /// When the link has sent its queue.
    free_at: Option<Instant>,
    counts: LinkCounts,
}

impl State {
    /// Returns how long a new packet waits for the earlier ones.
    fn backlog(&self, now: Instant) -> Duration {
        match self.free_at {
            Some(free_at) if self.rule.rate > 0 => free_at.saturating_duration_since(now),
            _ => Duration::ZERO,
        }
    }

    fn has_room(&self, bytes: usize, now: Instant) -> bool {
        match self.rule.queue {
            QueueLimit::UntilBegun(limit) => self.backlog(now) < limit,
            QueueLimit::UntilSent(limit) => self.backlog(now) + self.rule.time_of(bytes) <= limit,
        }
    }

    /// Queues a packet, and returns when it arrives.
    fn enqueue(&mut self, bytes: usize, now: Instant) -> Instant {
        self.counts.passed += 1;
        self.counts.bytes += bytes;
        let sent = now + self.backlog(now) + self.rule.time_of(bytes);
        self.free_at = Some(sent);
        sent + self.rule.delay
    }

    fn jitter(&mut self, most_ms: u64) -> Duration {
        Duration::from_millis(self.random.number() % (most_ms + 1))
    }
}

/// One direction of a network. Clones share the rule, the queue and the counts.
#[derive(Debug, Clone)]
pub struct Link(Arc<Mutex<State>>);

impl Default for Link {
    fn default() -> Self {
        Self::new(Rule::OPEN, Random::of(0, 0))
    }
}

impl Link {
    /// With the same generator and the same traffic, the same datagrams are lost.
    pub fn new(rule: Rule, random: Random) -> Self {
        Self(Arc::new(Mutex::new(State { rule, random, free_at: None, counts: LinkCounts::default() })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the rule for the packets that are sent from now on.
    pub fn set(&self, rule: Rule) {
        self.state().rule = rule;
    }

    /// Opens the link. A later rule with a rate finds an empty queue.
    pub fn heal(&self) {
        let mut state = self.state();
        state.rule = Rule::OPEN;
        state.free_at = None;
    }

    pub fn counts(&self) -> LinkCounts {
        self.state().counts
    }

    /// Queues a packet of TCP, which is never lost. Returns when it arrives, and how long its
    /// sender pauses: congestion control keeps the queue half full on average.
    pub(super) fn send_segment(&self, bytes: usize, now: Instant) -> (Instant, Option<Duration>) {
        let mut state = self.state();
        let arrival = state.enqueue(bytes, now);
        let (QueueLimit::UntilBegun(queue) | QueueLimit::UntilSent(queue)) = state.rule.queue;
        (arrival, state.backlog(now).checked_sub(queue / 2))
    }

    /// Returns when each copy of a datagram arrives: none, one or two.
    pub(super) fn send_datagram(&self, datagram: &[u8], now: Instant) -> [Option<Instant>; 2] {
        let mut state = self.state();
        let rule = state.rule;
        if datagram.len() > rule.largest {
            state.counts.too_large += 1;
            return [None, None];
        }
        let bytes = rule.udp_headers + datagram.len();
        if !(rule.passes)(datagram) || state.random.share() <= rule.loss || !state.has_room(bytes, now) {
            state.counts.dropped += 1;
            return [None, None];
        }
        let arrival = state.enqueue(bytes, now) + state.jitter(rule.jitter_ms);
        state.counts.delayed += u64::from(arrival > now);
        if state.random.share() > rule.twice {
            return [Some(arrival), None];
        }
        state.counts.repeated += 1;
        [Some(arrival), Some(arrival + state.jitter(rule.jitter_ms + 1))]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A byte takes 1 ms.
    const SLOW: Rule = Rule { rate: 8_000, ..Rule::OPEN };

    fn link(rule: Rule) -> Link {
        Link::new(rule, Random::of(1, 0))
    }

    /// Sends datagrams of these sizes at once. Returns the milliseconds until each arrival.
    fn arrivals(link: &Link, sizes: &[usize]) -> Vec<u128> {
        let now = Instant::now();
        let copies = sizes.iter().flat_map(|size| link.send_datagram(&vec![0; *size], now));
        copies.flatten().map(|arrival| (arrival - now).as_millis()).collect()
    }

    #[test]
    fn the_configured_share_of_datagrams_is_lost() {
        let passed = arrivals(&link(Rule { loss: 0.25, ..Rule::OPEN }), &vec![1; 4_000]).len();
        assert!((2_850..=3_150).contains(&passed), "{passed}");
    }

    #[test]
    fn a_link_counts_why_it_loses_a_datagram() {
        let link = link(Rule { largest: 3, passes: |datagram| datagram.len() > 1, ..Rule::OPEN });
        assert_eq!(arrivals(&link, &[1, 3, 4, 5]), [0]);
        assert_eq!(
            link.counts(),
            LinkCounts { passed: 1, bytes: 3, dropped: 1, too_large: 2, ..LinkCounts::default() }
        );
    }

    #[test]
    fn noise_repeats_and_reorders_datagrams() {
        assert_eq!(arrivals(&link(Rule { twice: 1.0, ..Rule::OPEN }), &[1; 3]).len(), 6);
        let times = arrivals(&link(Rule { jitter_ms: 5, ..Rule::OPEN }), &[1; 200]);
        assert!(!times.is_sorted());
        assert_eq!(times.iter().max(), Some(&5));
    }

    #[test]
    fn a_full_queue_drops_datagrams_until_the_link_heals() {
        let limit = Duration::from_millis(250);
        let sizes = [100, 100, 100, 10];
        assert_eq!(arrivals(&link(Rule { queue: QueueLimit::UntilBegun(limit), ..SLOW }), &sizes), [100, 200, 300]);
        let link = link(Rule { queue: QueueLimit::UntilSent(limit), ..SLOW });
        assert_eq!(arrivals(&link, &sizes), [100, 200, 210]);
        link.heal();
        link.set(Rule { udp_headers: 28, delay: Duration::from_secs(1), ..SLOW });
        assert_eq!(arrivals(&link, &[100]), [1_128]);
    }

    #[test]
    fn tcp_pauses_above_half_of_the_queue() {
        let link = link(SLOW);
        let now = Instant::now();
        assert_eq!(link.send_segment(900, now).1, None);
        assert_eq!(link.send_segment(2_100, now), (now + Duration::from_secs(3), Some(Duration::from_secs(2))));
    }
}
