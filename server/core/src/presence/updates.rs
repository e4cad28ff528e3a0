//! Numbers the presence datagrams of a session, so that the loss of any of them is detected.
//!
//! Each datagram has the next version, and names the version that it continues. Usually that is the
//! version of the previous datagram. A client that has not reached the named version has missed a
//! datagram, and its heartbeats keep naming the last version before the gap. The server then sends
//! all changes since that version again, in datagrams that continue it and so close the gap.
//!
//! These versions are not those of the watch set
//! ([`PresenceTable::changed_since`](super::PresenceTable::changed_since)), because one version of
//! the set may need several datagrams.

use std::collections::VecDeque;

/// Limit of remembered updates. A client that has missed more receives its whole watch set: at most
/// 256 accounts.
const REMEMBERED: usize = 8;

/// An update that was sent. A client that has all datagrams up to `version` knows the watch set as
/// of version `set`.
#[derive(Debug, Clone, Copy)]
struct Update {
    version: u64,
    set: u64,
}

#[derive(Debug, Clone, Default)]
pub struct Updates {
    version: u64,
    /// The version that the next datagram continues.
    continues: u64,
    sent: u64,
    remembered: VecDeque<Update>,
}

impl Updates {
    /// Returns the version of the last datagram, or 0 before the first.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the version of the watch set up to which all changes have been sent.
    pub fn sent(&self) -> u64 {
        self.sent
    }

    /// Handles the version that a heartbeat names. Returns true if a datagram was lost.
    /// [`Updates::sent`] has then gone back, and all changes after it must be sent again.
    pub fn seen(&mut self, version: u64) -> bool {
        let reached = self.remembered.iter().rposition(|update| update.version <= version);
        let set = reached.and_then(|index| self.remembered.get(index)).map_or(0, |update| update.set);
        let lost = version < self.version;
        if lost {
            // The next datagrams skip the later updates. So a client that reaches a higher version
            // does not necessarily know them.
            self.remembered.truncate(reached.map_or(0, |index| index + 1));
            self.continues = version;
            self.sent = set;
        }
        self.remembered.drain(..reached.unwrap_or(0));
        lost
    }

    /// Numbers the next datagram of an update. Returns the version that it continues, and its own.
    pub fn next_datagram(&mut self) -> (u64, u64) {
        self.version += 1;
        (std::mem::replace(&mut self.continues, self.version), self.version)
    }

    /// Ends an update. Its datagrams contained the changes up to version `set` of the watch set.
    pub fn finish(&mut self, set: u64) {
        self.sent = set;
        self.remembered.push_back(Update { version: self.continues, set });
        if self.remembered.len() > REMEMBERED {
            self.remembered.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Sends an update in this many datagrams, up to version `set` of the watch set.
    fn send(updates: &mut Updates, datagrams: usize, set: u64) -> Vec<(u64, u64)> {
        let sent = (0..datagrams).map(|_| updates.next_datagram()).collect();
        updates.finish(set);
        sent
    }

    #[test]
    fn after_a_lost_datagram_the_whole_update_is_sent_again() {
        let mut updates = Updates::default();
        assert_eq!(send(&mut updates, 1, 5), [(0, 1)]);
        assert_eq!(send(&mut updates, 3, 6), [(1, 2), (2, 3), (3, 4)]);
        assert!(!updates.seen(4));
        assert_eq!(send(&mut updates, 2, 9), [(4, 5), (5, 6)]);
        // The second datagram was lost. The contents of the first one are not remembered, so both
        // count as lost.
        assert!(updates.seen(5));
        assert_eq!(updates.sent(), 6);
        assert_eq!(send(&mut updates, 1, 10), [(5, 7)]);
        assert!(!updates.seen(7));
        assert_eq!((updates.sent(), updates.version()), (10, 7));
    }

    #[test]
    fn a_client_that_has_seen_nothing_gets_the_whole_watch_set() {
        let mut updates = Updates::default();
        for set in 1..100 {
            send(&mut updates, 1, set);
        }
        assert!(updates.remembered.len() <= REMEMBERED);
        assert!(updates.seen(3));
        assert_eq!(updates.sent(), 0);
        assert_eq!(updates.next_datagram(), (3, 100));
    }

    proptest! {
        /// A client that has reached the newest version knows the newest state, whichever datagrams
        /// were lost or late.
        #[test]
        fn a_client_at_the_newest_version_has_received_every_change(
            // For each update: the number of datagrams, the delay of each, and whether a heartbeat
            // follows.
            steps in prop::collection::vec((1usize..4, prop::collection::vec(0usize..4, 3), any::<bool>()), 1..40),
        ) {
            let mut updates = Updates::default();
            let mut set = 0;
            let mut seen = 0;
            // The state of the client. Each account changes at one version of the set, and is in
            // one datagram of an update.
            let mut known = std::collections::BTreeSet::new();
            let mut late: Vec<(usize, (u64, u64), Vec<u64>)> = Vec::new();
            for (datagrams, arrives, beats) in steps {
                set += 1;
                let changes: Vec<u64> = (updates.sent() + 1..=set).collect();
                for (index, delay) in (0..datagrams).zip(arrives) {
                    let sent = changes.iter().copied().filter(|change| change % datagrams as u64 == index as u64).collect();
                    // A delay of 3 means that the datagram is lost.
                    if delay < 3 {
                        late.push((delay, updates.next_datagram(), sent));
                    } else {
                        updates.next_datagram();
                    }
                }
                updates.finish(set);
                for (_, (continues, version), sent) in late.extract_if(.., |(delay, ..)| *delay == 0) {
                    known.extend(sent);
                    if continues <= seen {
                        seen = seen.max(version);
                    }
                }
                for (delay, ..) in &mut late {
                    *delay -= 1;
                }
                if seen == updates.version() {
                    prop_assert!((1..=set).all(|change| known.contains(&change)), "{known:?} of {set}");
                }
                if beats {
                    updates.seen(seen);
                }
            }
        }
    }
}
