//! Finds the end of an outage that nobody reports, such as a tunnel.
//!
//! QUIC and TCP double their timeouts while the network is gone, and so does the backoff between
//! attempts to connect. So a client in the foreground that does not hear its server also sends
//! *probes*: packets that a node answers without state or cryptography. An answer after an
//! unanswered probe means that the network is back.
//!
//! Only then does the client skip its backoff. A node that is busy answers every probe, so its
//! clients keep backing off. The intervals are random, so clients that return together connect
//! within about a second, and not at once.
//!
//! A probe over UDP has 1,200 bytes, and three of them a second would fill a slow link. So most
//! probes go to one node, and a late answer makes them rare.

use std::collections::VecDeque;

/// The silence before the first probe. Until then, QUIC repeats its packets more often.
const FIRST_MS: u64 = 1_000;
/// The mean interval. With a handshake, the session is back within 2 s after the network.
const EVERY_MS: u64 = 1_000;
/// The mean interval if the node answers probes, or if the outage is long.
const SLOW_MS: u64 = 5_000;
/// An outage that lasts longer than this is not a tunnel, and the user no longer waits for its end.
const LONG_MS: u64 = 900_000;
/// How long a shell waits for the answer to a probe: the round trip of a full, slow link.
pub const PROBE_ANSWER_MS: u64 = 12_000;
/// A later answer does not end an outage. The link is slow, or TCP has repeated an old packet.
const PROMPT_MS: u64 = 3_000;
/// How long a late answer counts as the sign of a slow link.
const LATE_FOR_MS: u64 = 30_000;
/// Limit of the remembered probes: those that are sent in [`PROBE_ANSWER_MS`].
const REMEMBERED: usize = 16;
/// One in this many unanswered probes goes to several nodes, in case the first one is dead.
const WIDE_EVERY: u64 = 4;

/// The id of a probe. The client uses each number once, for all nodes that it asks at a time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProbeId(pub u64);

#[derive(Debug, Clone, Copy)]
pub struct Probe {
    pub id: ProbeId,
    /// True if the probe goes to several nodes.
    pub is_wide: bool,
    sent_ms: u64,
}

/// The probes of a client. See the [module](self).
#[derive(Debug, Default)]
pub struct Probes {
    last: ProbeId,
    outage: Option<Outage>,
}

#[derive(Debug)]
struct Outage {
    since_ms: u64,
    due_ms: u64,
    /// The probes since the last prompt answer.
    unanswered: VecDeque<Probe>,
    /// The probes since any answer.
    count: u64,
    /// The node that has answered last.
    node: Option<String>,
    /// The round trip of the last late answer, and when it has arrived.
    late: Option<(u64, u64)>,
    /// Whether the last probe that had time for an answer got one.
    is_reachable: bool,
}

/// Returns a time between 75 % and 125 % of `mean_ms`.
fn around(mean_ms: u64, random: u64) -> u64 {
    mean_ms * 3 / 4 + random % (mean_ms / 2)
}

impl Probes {
    /// Notes that the client hears its server, or does not look for it.
    pub fn stop(&mut self) {
        self.outage = None;
    }

    /// Returns a probe if one is due. The client has waited for its server since `since_ms`.
    /// `slow_ms` is the usual silence of a slow link. `random` is uniformly distributed.
    pub fn poll(&mut self, since_ms: u64, slow_ms: u64, now_ms: u64, random: u64) -> Option<Probe> {
        let outage = self.outage.get_or_insert_with(|| Outage {
            since_ms,
            due_ms: since_ms + FIRST_MS.max(slow_ms) + random % EVERY_MS,
            unanswered: VecDeque::new(),
            count: 0,
            node: None,
            late: None,
            is_reachable: false,
        });
        if now_ms < outage.due_ms {
            return None;
        }
        self.last.0 += 1;
        outage.count += 1;
        outage.late.take_if(|(_, at_ms)| now_ms >= *at_ms + LATE_FOR_MS);
        outage.is_reachable &= outage.unanswered.is_empty();
        if outage.unanswered.len() == REMEMBERED {
            outage.unanswered.pop_front();
        }
        let probe = Probe { id: self.last, is_wide: outage.count.is_multiple_of(WIDE_EVERY), sent_ms: now_ms };
        outage.unanswered.push_back(probe);
        let every_ms = if now_ms < outage.since_ms + LONG_MS { slow_ms.clamp(EVERY_MS, SLOW_MS) } else { SLOW_MS };
        outage.due_ms = now_ms + around(every_ms, random);
        Some(probe)
    }

    /// Returns the node that gets each probe, if one has answered in this outage.
    pub fn node(&self) -> Option<&String> {
        self.outage.as_ref()?.node.as_ref()
    }

    /// Returns when to call [`Probes::poll`] next.
    pub fn due_ms(&self) -> Option<u64> {
        self.outage.as_ref().map(|outage| outage.due_ms)
    }

    /// Handles an answer. If it ends an outage, returns when its probe was sent. With `is_other`,
    /// the node has got only the wide probes.
    pub fn answered(&mut self, id: ProbeId, node: &str, is_other: bool, now_ms: u64, random: u64) -> Option<u64> {
        let outage = self.outage.as_mut()?;
        let earlier = outage.unanswered.iter().position(|probe| probe.id == id)?;
        let sent_ms = outage.unanswered[earlier].sent_ms;
        let took_ms = now_ms.saturating_sub(sent_ms);
        (outage.count, outage.node) = (0, Some(node.to_owned()));
        if took_ms >= if outage.late.is_some() { EVERY_MS } else { PROMPT_MS } {
            outage.late = Some((took_ms, now_ms));
            return None;
        }
        let was_lost = outage.unanswered.drain(..).take(earlier).any(|probe| probe.is_wide || !is_other);
        (outage.is_reachable, outage.late) = (true, None);
        outage.due_ms = now_ms + around(SLOW_MS, random);
        was_lost.then_some(sent_ms)
    }

    /// Returns the round trip of the last answer if it was late, or else 0.
    pub fn late_ms(&self) -> u64 {
        self.outage.as_ref().and_then(|outage| outage.late).map_or(0, |(took_ms, _)| took_ms)
    }

    /// Returns the number of probes since the last answer, up to 16. It is 0 on a slow link.
    pub fn unanswered(&self) -> usize {
        self.outage.as_ref().filter(|outage| outage.late.is_none()).map_or(0, |outage| outage.unanswered.len())
    }

    /// Returns whether a node answers promptly.
    pub fn is_reachable(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| outage.is_reachable)
    }

    /// Returns whether the network seems to be gone for a while, so that attempts to connect burden
    /// no node. This is also the answer for a shell that cannot probe.
    pub fn is_in_tunnel(&self, now_ms: u64) -> bool {
        self.outage
            .as_ref()
            .is_some_and(|outage| !outage.is_reachable && outage.late.is_none() && now_ms < outage.since_ms + LONG_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn next(probes: &mut Probes) -> (ProbeId, u64) {
        probes.poll(0, 0, 0, 0);
        let now_ms = probes.due_ms().unwrap();
        (probes.poll(0, 0, now_ms, 0).unwrap().id, now_ms)
    }

    #[test]
    fn a_slow_answer_is_not_the_end_of_an_outage() {
        let mut probes = Probes::default();
        let (first, _) = next(&mut probes);
        let (second, now_ms) = next(&mut probes);
        assert_eq!(
            (probes.answered(first, "a", false, now_ms, 0), probes.answered(second, "a", false, now_ms, 0)),
            (None, None)
        );
        assert!(!probes.is_in_tunnel(now_ms));
    }

    #[test]
    fn only_the_first_answer_after_a_lost_probe_ends_the_outage() {
        let mut probes = Probes::default();
        next(&mut probes);
        let (second, now_ms) = next(&mut probes);
        assert!(probes.is_in_tunnel(now_ms));
        assert_eq!(
            (probes.answered(second, "a", false, now_ms, 0), probes.answered(second, "a", false, now_ms, 0)),
            (Some(now_ms), None)
        );
    }

    #[test]
    fn a_dead_first_node_is_no_outage_of_the_network() {
        for (count, is_outage) in [(4, false), (8, true)] {
            let mut probes = Probes::default();
            let (id, now_ms) = (0..count).fold((ProbeId(0), 0), |_, _| next(&mut probes));
            assert_eq!(probes.answered(id, "b", true, now_ms, 0).is_some(), is_outage);
            assert_eq!(probes.node().unwrap(), "b");
        }
    }

    #[test]
    fn probes_become_rare_in_a_long_outage() {
        let mut probes = Probes::default();
        while next(&mut probes).1 < LONG_MS {}
        let before_ms = next(&mut probes).1;
        let after_ms = next(&mut probes).1;
        assert_eq!(after_ms - before_ms, SLOW_MS * 3 / 4);
        assert!(!probes.is_in_tunnel(after_ms));
    }
}
