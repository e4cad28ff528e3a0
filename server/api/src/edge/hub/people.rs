//! What accounts may know about each other: blocks, and what each account shows of itself.
//!
//! This is kept in memory, because receipts and typing need it at once. The rows are in the state
//! of the partitions. They are few: most accounts block nobody and keep the default settings.

use std::collections::BTreeMap;

use rove_core::conversation::{Consent, PrivacyRow, ReadError, read};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, PartitionId};

/// The rows of one partition.
#[derive(Debug, Default)]
pub(crate) struct PeopleRows {
    blocks: Vec<(AccountId, AccountId)>,
    privacy: Vec<(AccountId, PrivacyRow)>,
}

impl PeopleRows {
    pub(crate) fn read(store: &impl StateRead, partition: PartitionId) -> Result<Self, ReadError> {
        let mut rows = Self::default();
        read::blocks(store, partition, &mut |blocker, blocked| rows.blocks.push((blocker, blocked)))?;
        read::privacies(store, partition, &mut |account, row| rows.privacy.push((account, row)))?;
        Ok(rows)
    }
}

#[derive(Debug, Default)]
pub(super) struct People {
    /// The blocker and the blocked account, with the partition that decides.
    blocks: BTreeMap<(AccountId, AccountId), PartitionId>,
    /// The settings that differ from the default.
    privacy: BTreeMap<AccountId, (PartitionId, PrivacyRow)>,
}

impl People {
    /// Replaces what is known of a partition.
    pub(super) fn load(&mut self, partition: PartitionId, rows: PeopleRows) {
        self.blocks.retain(|_, of| *of != partition);
        self.privacy.retain(|_, (of, _)| *of != partition);
        self.blocks.extend(rows.blocks.into_iter().map(|pair| (pair, partition)));
        for (account, row) in rows.privacy {
            self.set_privacy(partition, account, row);
        }
    }

    pub(super) fn set_consent(&mut self, partition: PartitionId, peers: [AccountId; 2], consent: Consent) {
        let [first, second] = peers;
        for (pair, bit) in [((first, second), Consent::FIRST_BLOCKS), ((second, first), Consent::SECOND_BLOCKS)] {
            if consent.has(bit) {
                self.blocks.insert(pair, partition);
            } else {
                self.blocks.remove(&pair);
            }
        }
    }

    pub(super) fn set_privacy(&mut self, partition: PartitionId, account: AccountId, row: PrivacyRow) {
        if row == PrivacyRow::default() {
            self.privacy.remove(&account);
        } else {
            self.privacy.insert(account, (partition, row));
        }
    }

    pub(super) fn has_blocked(&self, blocker: AccountId, other: AccountId) -> bool {
        !self.blocks.is_empty() && self.blocks.contains_key(&(blocker, other))
    }

    /// Returns the accounts that `blocker` blocks, ascending.
    pub(super) fn blocked_by(&self, blocker: AccountId) -> Vec<AccountId> {
        let pairs = self.blocks.range((blocker, AccountId(0))..=(blocker, AccountId(u64::MAX)));
        pairs.map(|((_, blocked), _)| *blocked).collect()
    }

    /// Returns whether one of the accounts blocks the other.
    pub(super) fn are_apart(&self, one: AccountId, other: AccountId) -> bool {
        self.has_blocked(one, other) || self.has_blocked(other, one)
    }

    pub(super) fn privacy(&self, account: AccountId) -> PrivacyRow {
        self.privacy.get(&account).map_or_else(PrivacyRow::default, |(_, row)| *row)
    }

    /// Returns whether `account` shows its receipts and its typing to `other`.
    pub(super) fn shows_activity(&self, account: AccountId, other: AccountId) -> bool {
        self.privacy(account).activity && !self.are_apart(account, other)
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::registry::Audience;

    use super::*;

    const ALICE: AccountId = AccountId(1);
    const BOB: AccountId = AccountId(2);
    const CAROL: AccountId = AccountId(3);

    #[test]
    fn a_block_hides_both_accounts_from_each_other() {
        let mut people = People::default();
        people.load(PartitionId(1), PeopleRows { blocks: vec![(BOB, ALICE)], ..PeopleRows::default() });
        assert!(!people.shows_activity(ALICE, BOB) && !people.shows_activity(BOB, ALICE));
        assert!(people.shows_activity(ALICE, CAROL) && people.has_blocked(BOB, ALICE));
        assert!(!people.has_blocked(ALICE, BOB));
        people.load(PartitionId(2), PeopleRows::default());
        assert!(people.are_apart(ALICE, BOB), "another partition was replaced");
        people.set_consent(PartitionId(1), [ALICE, BOB], Consent::ACCEPTED);
        assert!(!people.are_apart(ALICE, BOB));
    }

    #[test]
    fn settings_last_until_they_change_or_the_state_is_replaced() {
        let mut people = People::default();
        let hidden = PrivacyRow { presence: Audience::Nobody, activity: false };
        people.load(PartitionId(1), PeopleRows { privacy: vec![(ALICE, hidden)], ..PeopleRows::default() });
        assert_eq!((people.privacy(ALICE), people.privacy(BOB)), (hidden, PrivacyRow::default()));
        people.load(PartitionId(1), PeopleRows::default());
        assert_eq!(people.privacy(ALICE), PrivacyRow::default());
        people.set_privacy(PartitionId(1), BOB, PrivacyRow::default());
        assert!(people.privacy.is_empty());
    }
}
