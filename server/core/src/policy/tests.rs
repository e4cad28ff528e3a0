use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId};
use rove_protocol::registry::Role;

use super::FellowSearch;
use crate::command::{Actor, Batch, ConversationCommand, Envelope, Origin};
use crate::conversation::PartitionMachine;
use crate::store::{CountingStore, MemoryStore, StateRead, StateStore as _};

const PARTITIONS: u16 = 2;
const BOT: Actor = Actor { account: AccountId(1), device: DeviceId(1) };

fn store(commands: &[ConversationCommand]) -> MemoryStore {
    let store = MemoryStore::default();
    for partition in 1..=PARTITIONS {
        let is_here =
            |it: &&ConversationCommand| u16::from(it.conversation().unwrap().0[9]) % PARTITIONS + 1 == partition;
        let envelope = |it: &ConversationCommand| Envelope { origin: Origin::NONE, command: it.encode().into() };
        let batch = Batch { time_ms: 1, commands: commands.iter().filter(is_here).map(envelope).collect() };
        let mut machine = PartitionMachine::load(&store, PartitionId(partition)).unwrap();
        machine.apply(&store, 1, &batch.encode(), &mut Vec::new()).unwrap();
        store.write(&machine.take_batch()).unwrap();
    }
    store
}

fn ride(number: u64, members: &[u64]) -> ConversationCommand {
    let members = members.iter().map(|id| (AccountId(*id), Role::Member)).collect();
    ConversationCommand::CreateGroup {
        actor: BOT,
        nonce: u128::from(number).to_be_bytes(),
        title: String::new(),
        members,
    }
}

fn fellows(store: &impl StateRead, account: u64, wanted: impl IntoIterator<Item = u64>) -> Vec<u64> {
    let mut search = FellowSearch::new(AccountId(account), PARTITIONS, wanted.into_iter().map(AccountId));
    while !search.is_done() {
        search.step(store, 1).unwrap();
    }
    search.into_found().into_iter().map(|account| account.0).collect()
}

#[test]
fn one_common_conversation_is_found_in_lists_of_any_two_lengths() {
    let mut commands = Vec::new();
    let mut pairs = BTreeSet::new();
    for one in 2..30 {
        commands.extend((0..one * one / 3).map(|number| ride(one << 32 | number, &[one])));
        for other in (2..one).filter(|other| (one + other) % 3 != 0) {
            commands.push(ride(one << 8 | other, &[one, other]));
            pairs.extend([(one, other), (other, one)]);
        }
    }
    let store = store(&commands);
    for one in 2..30 {
        let others = || (2..31).filter(|other| *other != one);
        let expected: Vec<_> = others().filter(|other| pairs.contains(&(one, *other))).collect();
        assert_eq!(fellows(&store, one, others()), expected, "{one}");
    }
}

#[test]
fn a_former_member_knows_earlier_members_but_no_later_ones() {
    let conversation = ConversationId::group(BOT.account, [0; 16]);
    let change = |id, role| ConversationCommand::ChangeMembers {
        actor: BOT,
        conversation,
        changes: vec![(AccountId(id), role)],
    };
    let store = store(&[ride(0, &[2, 3]), change(2, Role::None), change(4, Role::Member), change(3, Role::None)]);
    assert_eq!(fellows(&store, 2, [1, 3, 4, 5]), [1, 3]);
    assert_eq!(fellows(&store, 3, [1, 2, 4, 5]), [1, 2, 4]);
    assert_eq!(fellows(&store, 4, [1, 2, 3, 5]), [1, 2, 3]);
}

#[test]
fn a_driver_with_many_rides_reads_few_rows_for_a_rider_or_the_bot() {
    let mut commands: Vec<_> = (0..10_000).map(|number| ride(number, &[2, 100 + number])).collect();
    commands.push(ride(10_000, &[3]));
    let store = CountingStore::new(store(&commands));
    for (account, other, is_fellow) in [(2, 1, true), (2, 9_999, true), (100, 2, true), (2, 3, false), (4, 1, false)] {
        let before = store.rows();
        assert_eq!(fellows(&store, account, [other]) == [other], is_fellow);
        assert!(store.rows() - before < 80, "{account} and {other}: {} rows", store.rows() - before);
    }
}
