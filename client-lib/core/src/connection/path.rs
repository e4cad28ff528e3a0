//! Decides after how much silence a client in the foreground checks its path.
//!
//! A NAT may forget the mapping of a connection, and nobody reports that. The server's packets are
//! then lost until the client sends one. Two rules add heartbeats to the regular ones:
//!
//! - **While a conversation is lively**, the client checks after 1 s of silence, then every 2 s.
//!   A connection that cannot move to another network is checked every 1.5 s.
//! - **On a network that forgets mappings early**, the client checks before the mapping ends. It
//!   shortens its silence by a third whenever it has lost two mappings within ten minutes.

/// How long a conversation stays lively after an event or typing: the time for a reply. The radio
/// of a phone is awake for a part of it anyway.
pub const LIVELY_MS: u64 = 30_000;
/// The silence after an event at which the client checks first.
const FIRST_CHECK_MS: u64 = 1_000;
/// The silence between later checks. With two round trips, a lost mapping costs less than 3 s.
const NEXT_CHECK_MS: u64 = 2_000;
/// The same for a connection that cannot move. Its replacement must also fit into the 3 s.
const NEXT_FIXED_CHECK_MS: u64 = 1_500;
/// The shortest learned silence. A mapping that ends earlier has not timed out.
pub const SHORTEST_MS: u64 = 4_000;
/// A longer silence counts as this one, so that a grown interval does not slow down the learning.
const USUAL_MS: u64 = 20_000;
/// Two losses count if they are this close. A single one may be a router that has restarted.
const REPEATED_MS: u64 = 600_000;
/// How long a learned silence is used. Many networks have the same name, so it must not stay.
const LEARNED_FOR_MS: u64 = 86_400_000;

/// What the client has seen of the NAT of one network.
#[derive(Debug, Default)]
struct Mapping {
    network: String,
    /// The longest silence that the client allows, and when it has learned this.
    learned: Option<(u64, u64)>,
    /// The silence before a loss that has not been repeated yet, and when the client noticed it.
    lost: Option<(u64, u64)>,
}

/// The rules of the [module](self).
#[derive(Debug, Default)]
pub struct Checks {
    /// When a conversation was last active.
    active_ms: Option<u64>,
    /// Whether the connection cannot move to another network.
    pub is_fixed: bool,
    current: Mapping,
    /// Other networks that have lost mappings, newest first.
    others: Vec<Mapping>,
}

impl Checks {
    pub fn set_network(&mut self, name: &str) {
        if self.current.network == name {
            return;
        }
        let known = self.others.iter().position(|other| other.network == name).map(|at| self.others.remove(at));
        let next = known.unwrap_or_else(|| Mapping { network: name.to_owned(), ..Mapping::default() });
        let left = std::mem::replace(&mut self.current, next);
        if left.learned.is_some() {
            self.others.insert(0, left);
            self.others.truncate(crate::connection::carriers::MAX_NETWORKS);
        }
    }

    /// Notes an event or typing in an open conversation.
    pub fn active(&mut self, now_ms: u64) {
        self.active_ms = Some(now_ms);
    }

    /// Returns whether a conversation has been active at this time or later.
    pub fn is_active_since(&self, since_ms: u64) -> bool {
        self.active_ms.is_some_and(|active_ms| active_ms >= since_ms)
    }

    /// Returns when the next check is due, if the server's interval is not enough. `heard_ms` is
    /// when the server was last heard, and `checked_ms` when the last heartbeat was sent.
    pub fn due_ms(&self, heard_ms: u64, checked_ms: u64) -> Option<u64> {
        let since_ms = heard_ms.max(checked_ms);
        let lively = self.active_ms.and_then(|active_ms| {
            let next_ms = if self.is_fixed { NEXT_FIXED_CHECK_MS } else { NEXT_CHECK_MS };
            let due_ms = since_ms + if active_ms >= checked_ms { FIRST_CHECK_MS } else { next_ms };
            (due_ms <= active_ms + LIVELY_MS).then_some(due_ms)
        });
        let learned = self.current.learned.filter(|(_, at_ms)| since_ms < at_ms + LEARNED_FOR_MS);
        lively.or(learned.map(|(silence_ms, _)| since_ms + silence_ms))
    }

    /// Notes that the mapping did not last through a silence of this length.
    pub fn lost(&mut self, silence_ms: u64, now_ms: u64) {
        match self.current.lost.take().filter(|(_, at_ms)| now_ms < at_ms + REPEATED_MS) {
            Some((earlier_ms, _)) => {
                self.current.learned =
                    Some(((silence_ms.max(earlier_ms).min(USUAL_MS) * 2 / 3).max(SHORTEST_MS), now_ms));
            }
            None => self.current.lost = Some((silence_ms, now_ms)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn learned(network: &str) -> Checks {
        let mut checks = Checks::default();
        checks.set_network(network);
        checks.lost(18_000, 20_000);
        checks.lost(18_000, 40_000);
        checks
    }

    #[test]
    fn losses_that_are_far_apart_teach_nothing() {
        let mut checks = Checks::default();
        (0..10).for_each(|loss| checks.lost(20_000, loss * REPEATED_MS));
        assert_eq!(checks.due_ms(0, 0), None);
    }

    #[test]
    fn each_network_has_its_own_silence() {
        let mut checks = learned("hotel");
        checks.set_network("home");
        assert_eq!(checks.due_ms(50_000, 0), None);
        checks.set_network("hotel");
        assert_eq!(checks.due_ms(50_000, 0), Some(62_000));
    }

    #[test]
    fn a_learned_silence_has_a_minimum_and_is_forgotten_after_a_day() {
        let mut checks = learned("hotel");
        (0..2).for_each(|_| checks.lost(SHORTEST_MS, 50_000));
        assert_eq!(checks.due_ms(50_000, 0), Some(50_000 + SHORTEST_MS));
        assert_eq!(checks.due_ms(50_000 + LEARNED_FOR_MS, 0), None);
    }
}
