//! Counts the badge of an app's icon: the conversations with unread messages.

use rove_core::conversation::ReadError;
use rove_core::inbox::{self, Published, UNREAD_CONVERSATIONS, Unread};
use rove_core::push::look::People;
use rove_core::push::rules::level;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, Seq};

/// Returns the number of conversations with unread messages that notify the account, up to
/// [`UNREAD_CONVERSATIONS`]. `None` if the account has too many conversations, or if the history of
/// one cannot be reached: that must not hold back the notifications of the others.
pub(super) fn badge(
    state: &impl StateRead,
    published: &Published,
    account: AccountId,
    now_ms: u64,
    people: &dyn People,
) -> Result<Option<u32>, ReadError> {
    let mut unread = 0;
    let mut count = |Unread { row, member, messages, mentions, .. }| {
        let has_replies = mentions.iter().any(|mention| mention.thread != Seq(0));
        let notifies = level(&member.preferences, now_ms).allows(row.member_count, !mentions.is_empty());
        unread += u32::from(notifies && (has_replies || messages > 0));
        (unread as usize) < UNREAD_CONVERSATIONS
    };
    match inbox::unread(state, published, (account, &people.blocked_by(account)), &mut count) {
        Err(error) if error.is_temporary() => Ok(None),
        is_counted => Ok(is_counted?.then_some(unread)),
    }
}

/// Returns a badge for each account. Only the accounts that have a push target are counted.
pub(super) fn badges(
    state: &impl StateRead,
    published: &Published,
    accounts: &[(AccountId, bool)],
    now_ms: u64,
    people: &dyn People,
) -> Result<Vec<Option<u32>>, ReadError> {
    let count = |&(account, has_target): &(AccountId, bool)| {
        if has_target { badge(state, published, account, now_ms, people) } else { Ok(None) }
    };
    accounts.iter().map(count).collect()
}

#[cfg(test)]
mod tests {
    use rove_core::command::{Actor, Batch, ConversationCommand, Envelope, Origin};
    use rove_core::conversation::PartitionMachine;
    use rove_core::inbox::SearchLimits;
    use rove_core::store::{CountingStore, MemoryStore, StateStore as _, StoreError};
    use rove_protocol::ids::{DeviceId, PartitionId};

    use super::*;

    const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(1) };

    struct Offline;

    impl People for Offline {
        fn is_attentive(&self, _: AccountId) -> bool {
            false
        }
        fn has_blocked(&self, _: AccountId, _: AccountId) -> bool {
            false
        }
        fn blocked_by(&self, _: AccountId) -> Vec<AccountId> {
            Vec::new()
        }
    }

    /// Returns the rows that Alice's badge costs without a push target, with one, and once more.
    fn rows(conversations: u64) -> [u64; 3] {
        let store = MemoryStore::new();
        for partition in [1, 2] {
            let create = |peer| ConversationCommand::CreateDirect { actor: ALICE, peer: AccountId(peer) }.encode();
            let envelope = |peer| Envelope { origin: Origin::NONE, command: create(peer).into() };
            let batch = Batch { time_ms: 1, commands: (2..2 + conversations / 2).map(envelope).collect() };
            let mut machine = PartitionMachine::load(&store, PartitionId(partition)).unwrap();
            machine.apply(&store, 1, &batch.encode(), &mut Vec::new()).unwrap();
            store.write(&machine.take_batch()).unwrap();
        }
        let published = Published::new(2, SearchLimits::of_node(2));
        [false, true, true].map(|has_target| {
            let store = CountingStore::new(&store);
            let found = badges(&store, &published, &[(ALICE.account, has_target)], 0, &Offline).unwrap();
            assert_eq!(found[0].is_some(), has_target);
            store.rows()
        })
    }

    struct Unreachable;

    impl StateRead for Unreachable {
        fn get(&self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> {
            Err(StoreError::Unavailable(String::new()))
        }
        fn scan(&self, _: &[u8], _: &[u8], _: bool, _: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StoreError> {
            Err(StoreError::Unavailable(String::new()))
        }
    }

    #[test]
    fn a_history_that_cannot_be_reached_costs_only_the_badge() {
        let published = Published::new(2, SearchLimits::of_node(2));
        assert_eq!(badges(&Unreachable, &published, &[(ALICE.account, true)], 0, &Offline).unwrap(), [None]);
    }

    #[test]
    fn a_badge_costs_nothing_without_a_target_and_reads_many_only_once() {
        assert_eq!([100, 2_000].map(rows), [[0, 302, 302], [0, 6_388, 0]]);
    }
}
