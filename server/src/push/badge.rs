//! Counts the badge of an app's icon: the conversations with unread messages.

use rove_core::conversation::{MemberRow, ReadError, read};
use rove_core::push::look::People;
use rove_core::push::rules::level;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, PartitionId, Seq};

/// Limit of conversations of an account that are counted for a badge. With more, the push has no
/// badge and the app counts.
const CONVERSATIONS: usize = 1_000;

/// Returns the number of conversations with unread messages that notify the account. `None` if the
/// account has too many conversations.
pub(super) fn badge(
    state: &impl StateRead,
    partitions: u16,
    account: AccountId,
    now_ms: u64,
    people: &dyn People,
) -> Result<Option<u32>, ReadError> {
    let mut all_located = Vec::new();
    for partition in (1..=partitions).map(PartitionId) {
        read::memberships(state, partition, account, &mut |id| {
            all_located.push((partition, id));
            all_located.len() <= CONVERSATIONS
        })?;
        if all_located.len() > CONVERSATIONS {
            return Ok(None);
        }
    }
    let blocked = people.blocked_by(account);
    let has_blocked = |other: AccountId| blocked.binary_search(&other).is_ok();
    let mut unread = 0;
    for (partition, id) in all_located {
        let Some(member) = read::member(state, partition, id, account)?.filter(MemberRow::is_member) else {
            continue;
        };
        let Some(row) = read::conversation(state, partition, id)? else { continue };
        let mentions = read::wanted_mentions(state, (partition, id), &row, (account, &member), &has_blocked)?;
        let has_replies = mentions.iter().any(|mention| mention.thread != Seq(0));
        let notifies = level(&member.preferences, now_ms).allows(row.member_count, !mentions.is_empty());
        let messages = || read::unread(state, (partition, id), &row, (account, &member), &blocked);
        unread += u32::from(notifies && (has_replies || messages()? > 0));
    }
    Ok(Some(unread))
}

/// Returns a badge for each account. Only the accounts that have a push target are counted.
pub(super) fn badges(
    state: &impl StateRead,
    partitions: u16,
    accounts: &[(AccountId, bool)],
    now_ms: u64,
    people: &dyn People,
) -> Result<Vec<Option<u32>>, ReadError> {
    let count = |&(account, has_target): &(AccountId, bool)| {
        if has_target { badge(state, partitions, account, now_ms, people) } else { Ok(None) }
    };
    accounts.iter().map(count).collect()
}

#[cfg(test)]
mod tests {
    use rove_core::command::{Actor, Batch, ConversationCommand, Envelope, Origin};
    use rove_core::conversation::PartitionMachine;
    use rove_core::store::{CountingStore, MemoryStore, StateStore as _};
    use rove_protocol::ids::DeviceId;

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

    /// Returns the rows that Alice's badge costs without a push target, and with one.
    fn rows(conversations: u64) -> [u64; 2] {
        let store = MemoryStore::new();
        for partition in [1, 2] {
            let create = |peer| ConversationCommand::CreateDirect { actor: ALICE, peer: AccountId(peer) }.encode();
            let envelope = |peer| Envelope { origin: Origin::NONE, command: create(peer).into() };
            let batch = Batch { time_ms: 1, commands: (2..2 + conversations / 2).map(envelope).collect() };
            let mut machine = PartitionMachine::load(&store, PartitionId(partition)).unwrap();
            machine.apply(&store, 1, &batch.encode(), &mut Vec::new()).unwrap();
            store.write(&machine.take_batch()).unwrap();
        }
        [false, true].map(|has_target| {
            let store = CountingStore::new(&store);
            let found = badges(&store, 2, &[(ALICE.account, has_target)], 0, &Offline).unwrap();
            assert_eq!(found[0].is_some(), has_target && conversations <= 1_000);
            store.rows()
        })
    }

    #[test]
    fn a_badge_costs_nothing_without_a_target_and_is_limited_with_one() {
        assert_eq!([100, 1_000, 2_000].map(rows), [[0, 302], [0, 3_002], [0, 1_003]]);
    }
}
