//! The presence of the watched accounts. Items may arrive late, twice or out of order: the highest
//! (incarnation, version) wins.

use std::collections::BTreeMap;

use rove_protocol::ids::AccountId;
use rove_protocol::message::{Presence, PresenceItem};
use rove_protocol::registry::PresenceStatus;

#[derive(Debug, Clone, Copy)]
struct Known {
    stamp: (u64, u64),
    status: PresenceStatus,
    last_seen_ms: u64,
}

#[derive(Debug, Clone, Default)]
pub struct PresenceTable {
    known: BTreeMap<AccountId, Known>,
    version: u64,
}

impl PresenceTable {
    fn merge(&mut self, item: &PresenceItem) -> bool {
        let stamp = (item.incarnation, item.version);
        if self.known.get(&item.account).is_some_and(|known| known.stamp >= stamp) {
            return false;
        }
        let status =
            if item.status == PresenceStatus::Online { PresenceStatus::Online } else { PresenceStatus::Offline };
        self.known.insert(item.account, Known { stamp, status, last_seen_ms: item.last_seen_ms });
        true
    }

    /// Merges the `Presence` frames of one datagram, in order. Returns whether anything has
    /// changed.
    ///
    /// A frame without items contains the version that the rest of the datagram continues. If it is
    /// above [`PresenceTable::version`], an earlier datagram is missing. Then the items count, but
    /// the version stays. Heartbeats send this version, so the server sends the missing part again.
    pub fn datagram<'a>(&mut self, frames: impl IntoIterator<Item = &'a Presence>) -> bool {
        let mut changed = false;
        let mut continues = true;
        for presence in frames {
            if presence.items.is_empty() {
                continues = presence.version <= self.version;
            } else if continues {
                self.version = self.version.max(presence.version);
            }
            for item in presence.items.iter() {
                changed |= self.merge(item);
            }
        }
        changed
    }

    /// Returns the last version before the first missing datagram.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Resets the versions, because each node has its own.
    pub fn new_session(&mut self) {
        self.version = 0;
        for known in self.known.values_mut() {
            known.stamp = (0, 0);
        }
    }

    pub fn retain(&mut self, accounts: &[AccountId]) {
        self.known.retain(|account, _| accounts.contains(account));
    }

    /// Returns the accounts in ascending order, each with its status and the time when it was last
    /// online, in milliseconds of the Unix epoch (0: unknown, or online now).
    pub fn iter(&self) -> impl Iterator<Item = (AccountId, PresenceStatus, u64)> + '_ {
        self.known.iter().map(|(account, known)| (*account, known.status, known.last_seen_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rove_protocol::wire::List;

    fn item(incarnation: u64, version: u64) -> PresenceItem {
        let status = PresenceStatus(u32::from(version % 2 == 1));
        PresenceItem { account: AccountId(1), status, incarnation, version, last_seen_ms: incarnation * 100 + version }
    }

    proptest! {
        #[test]
        fn the_newest_item_wins_in_any_order(
            mut stamps in prop::collection::vec((1u64..4, 1u64..6), 1..30),
        ) {
            let mut table = PresenceTable::default();
            for (incarnation, version) in &stamps {
                table.merge(&item(*incarnation, *version));
            }
            stamps.sort_unstable();
            let (incarnation, version) = stamps[stamps.len() - 1];
            let newest = item(incarnation, version);
            prop_assert_eq!(table.iter().collect::<Vec<_>>(), [(AccountId(1), newest.status, newest.last_seen_ms)]);
        }
    }

    #[test]
    fn rove_3_6_7_the_version_stays_until_the_lost_presence_is_sent_again() {
        let frames = |continues, version| {
            let items = vec![item(1, version)].into();
            [Presence { items: List::default(), version: continues }, Presence { items, version }]
        };
        let mut table = PresenceTable::default();
        assert!(table.datagram(&frames(0, 1)));
        // Version 2 is lost. The items of version 3 count, but the version stays at 1.
        assert!(table.datagram(&frames(2, 3)));
        assert_eq!((table.iter().next().unwrap().1, table.version()), (PresenceStatus::Online, 1));
        assert!(table.datagram(&frames(3, 4)));
        assert_eq!(table.version(), 1);
        // The server continues from the version in the heartbeat.
        assert!(table.datagram(&frames(1, 5)));
        assert_eq!(table.version(), 5);
        // Version 2 was only late.
        assert!(!table.datagram(&frames(1, 2)));
        assert_eq!(table.version(), 5);
    }

    #[test]
    fn an_unknown_status_is_offline() {
        let mut table = PresenceTable::default();
        table.merge(&PresenceItem { status: PresenceStatus(77), ..item(1, 1) });
        assert_eq!(table.iter().next().unwrap().1, PresenceStatus::Offline);
    }
}
