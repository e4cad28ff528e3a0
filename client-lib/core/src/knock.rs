//! Finds the end of an outage that nobody reports, such as a tunnel.
//!
//! QUIC and TCP double their time-outs while the network is gone, and so does the backoff between
//! attempts to connect. So a client in the foreground that does not hear its server also sends
//! *knocks*: packets that a node answers without state or cryptography. An answer after an
//! unanswered knock means that the network is back.
//!
//! Only then does the client skip its backoff. A node that is busy answers every knock, so its
//! clients keep backing off. The intervals are random, so clients that return together connect
//! within about a second, and not at once.

use std::collections::VecDeque;

/// The silence before the first knock. Until then, QUIC repeats its packets more often.
const FIRST_MS: u64 = 1_000;
/// The mean interval. With a handshake, the session is back within 2 s after the network.
const EVERY_MS: u64 = 1_000;
/// The mean interval if the node answers knocks, or if the outage is long.
const SLOW_MS: u64 = 5_000;
/// An outage that lasts longer than this is not a tunnel, and the user no longer waits for its end.
const LONG_MS: u64 = 900_000;
/// How long a shell waits for the answer to a knock: the round trip of a very bad network.
pub const KNOCK_MS: u64 = 3_000;
/// Limit of the remembered knocks: more than are sent in [`KNOCK_MS`].
const REMEMBERED: usize = 8;

/// The id of a knock. The client uses each number once, for all nodes that it asks at a time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct KnockId(pub u64);

/// The knocks of a client. See the [module](self).
#[derive(Debug, Default)]
pub struct Knocks {
    last: KnockId,
    outage: Option<Outage>,
}

#[derive(Debug)]
struct Outage {
    since_ms: u64,
    due_ms: u64,
    /// The knocks since the last answer, and when they were sent.
    unanswered: VecDeque<(KnockId, u64)>,
    /// Whether the last knock that had time for an answer got one.
    is_reachable: bool,
}

/// Returns a time between 75 % and 125 % of `mean_ms`.
fn around(mean_ms: u64, random: u64) -> u64 {
    mean_ms * 3 / 4 + random % (mean_ms / 2)
}

impl Knocks {
    /// Notes that the client hears its server, or does not look for it.
    pub fn stop(&mut self) {
        self.outage = None;
    }

    /// Returns a knock if one is due. The client has waited for its server since `since_ms`.
    /// `random` is any uniformly distributed number.
    pub fn poll(&mut self, since_ms: u64, now_ms: u64, random: u64) -> Option<KnockId> {
        let outage = self.outage.get_or_insert_with(|| Outage {
            since_ms,
            due_ms: since_ms + FIRST_MS + random % EVERY_MS,
            unanswered: VecDeque::new(),
            is_reachable: false,
        });
        if now_ms < outage.due_ms {
            return None;
        }
        self.last.0 += 1;
        outage.is_reachable &= outage.unanswered.is_empty();
        if outage.unanswered.len() == REMEMBERED {
            outage.unanswered.pop_front();
        }
        outage.unanswered.push_back((self.last, now_ms));
        outage.due_ms = now_ms + around(if now_ms < outage.since_ms + LONG_MS { EVERY_MS } else { SLOW_MS }, random);
        Some(self.last)
    }

    /// Returns when to call [`Knocks::poll`] next.
    pub fn due_ms(&self) -> Option<u64> {
        self.outage.as_ref().map(|outage| outage.due_ms)
    }

    /// Handles an answer. If it ends an outage, returns when its knock was sent.
    pub fn answered(&mut self, id: KnockId, now_ms: u64, random: u64) -> Option<u64> {
        let outage = self.outage.as_mut()?;
        let lost = outage.unanswered.iter().position(|(sent, _)| *sent == id)?;
        let (_, sent_ms) = outage.unanswered[lost];
        outage.unanswered.clear();
        outage.is_reachable = true;
        outage.due_ms = now_ms + around(SLOW_MS, random);
        (lost > 0).then_some(sent_ms)
    }

    /// Returns the number of knocks since the last answer, up to 8.
    pub fn unanswered(&self) -> usize {
        self.outage.as_ref().map_or(0, |outage| outage.unanswered.len())
    }

    /// Returns whether the network seems to be gone for a while, so that attempts to connect burden
    /// no node. This is also the answer for a shell that cannot knock.
    pub fn is_in_tunnel(&self, now_ms: u64) -> bool {
        self.outage.as_ref().is_some_and(|outage| !outage.is_reachable && now_ms < outage.since_ms + LONG_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn next(knocks: &mut Knocks) -> (KnockId, u64) {
        knocks.poll(0, 0, 0);
        let now_ms = knocks.due_ms().unwrap();
        (knocks.poll(0, now_ms, 0).unwrap(), now_ms)
    }

    #[test]
    fn a_slow_answer_is_not_the_end_of_an_outage() {
        let mut knocks = Knocks::default();
        let ((first, _), (second, now_ms)) = (next(&mut knocks), next(&mut knocks));
        assert_eq!((knocks.answered(first, now_ms, 0), knocks.answered(second, now_ms, 0)), (None, None));
        assert!(!knocks.is_in_tunnel(now_ms));
    }

    #[test]
    fn only_the_first_answer_after_a_lost_knock_ends_the_outage() {
        let mut knocks = Knocks::default();
        let (_, (second, now_ms)) = (next(&mut knocks), next(&mut knocks));
        assert!(knocks.is_in_tunnel(now_ms));
        assert_eq!((knocks.answered(second, now_ms, 0), knocks.answered(second, now_ms, 0)), (Some(now_ms), None));
    }

    #[test]
    fn knocks_become_rare_in_a_long_outage() {
        let mut knocks = Knocks::default();
        while next(&mut knocks).1 < LONG_MS {}
        let (before_ms, after_ms) = (next(&mut knocks).1, next(&mut knocks).1);
        assert_eq!(after_ms - before_ms, SLOW_MS * 3 / 4);
        assert!(!knocks.is_in_tunnel(after_ms));
    }
}
