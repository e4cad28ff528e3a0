mod changes;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::List;

use super::chunks::{LAYERS, plan};
use super::*;
use crate::apply_version::ApplyVersions;
use crate::command::{Actor, Batch, ConversationCommand, ConversationOutcome, Effect, Envelope, Gate, Origin};
use crate::conversation::{PartitionMachine, partition_range};
use crate::directory::backends::{HookKind, HookRow};
use crate::directory::{
    AccountRow, AccountState, DeviceRow, Digest, DirectoryRead as _, DirectoryTx as _, IdentityKeyRow, LeafRow,
    MemoryDirectory, Meta, OutboxRow,
};
use crate::raft::Committed;
use crate::store::{MemoryStore, Op, StateRead, StateStore as _, WriteBatch};

const ONE: PartitionId = PartitionId(1);
const TWO: PartitionId = PartitionId(2);
const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(10) };
const NEWEST: u16 = ApplyVersions::THIS.highest;

type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// Two partitions in one store.
#[derive(Default)]
struct State {
    store: MemoryStore,
    /// The entries of partition 1.
    log: Vec<Committed>,
    posts: BTreeMap<ConversationId, u64>,
    /// The keys that were written since this list was last taken.
    keys: Vec<Bytes>,
}

impl State {
    fn raised() -> Self {
        let mut state = Self::default();
        for partition in [ONE, TWO] {
            state.gate(partition, 1, Gate::ApplyVersion(NEWEST));
        }
        state
    }

    fn apply(&mut self, partition: PartitionId, commands: &[ConversationCommand]) -> Vec<Effect> {
        let mut machine = PartitionMachine::load(&self.store, partition).unwrap();
        let origin = Origin { node: NodeId(1), ticket: 1 };
        let commands = commands.iter().map(|command| Envelope { origin, command: command.encode().into() }).collect();
        let index = machine.applied() + 1;
        let data: Bytes = Batch { time_ms: time_of(index), commands }.encode().into();
        let mut effects = Vec::new();
        machine.apply(&self.store, index, &data, &mut effects).unwrap();
        self.write(&machine.take_batch());
        self.log.extend((partition == ONE).then_some(Committed { index, term: 1, data }));
        effects
    }

    fn write(&mut self, batch: &WriteBatch) {
        self.store.write(batch).unwrap();
        self.keys.extend(batch.ops.iter().map(|(Op::Put(key, _) | Op::Delete(key))| key.clone()));
    }

    fn gate(&mut self, partition: PartitionId, number: u64, gate: Gate) {
        self.apply(partition, &[ConversationCommand::Gate { number, gate }]);
    }

    fn group(&mut self, number: u8) -> ConversationId {
        let nonce = [number; 16];
        let title = String::new();
        let members = Vec::new();
        match self.apply(ONE, &[ConversationCommand::CreateGroup { actor: ALICE, nonce, title, members }]).pop() {
            Some(Effect::Answer { outcome: ConversationOutcome::Conversation(id), .. }) => id,
            other => panic!("{other:?}"),
        }
    }

    fn post(&mut self, conversation: ConversationId, kind: EventKind, refers_to: Seq) -> ConversationCommand {
        let body = vec![b'x'; if kind == EventKind::Message { 100 } else { 0 }];
        self.post_with(conversation, (kind, refers_to), body, Extensions::default())
    }

    fn post_with(
        &mut self,
        conversation: ConversationId,
        (kind, refers_to): (EventKind, Seq),
        body: Vec<u8>,
        extensions: Extensions,
    ) -> ConversationCommand {
        let number = self.posts.entry(conversation).or_default();
        *number += 1;
        let post = Post {
            post_no: PostNo(*number),
            kind,
            refers_to,
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: body.into(),
            extensions,
        };
        ConversationCommand::Post {
            conversation,
            actor: ALICE,
            writer: WriterId([1; 16]),
            post: post.encode_body().into(),
        }
    }

    fn say(&mut self, conversation: ConversationId, messages: usize) {
        let posts: Vec<_> = (0..messages).map(|_| self.post(conversation, EventKind::Message, Seq(0))).collect();
        self.apply(ONE, &posts);
    }
}

/// Returns the time of an entry: one each second.
fn time_of(index: u64) -> u64 {
    1_800_000_000_000 + index * 1_000
}

fn name_of(chunk: &[u8]) -> ChunkId {
    ChunkId(xxhash_rust::xxh3::xxh3_128(chunk).to_be_bytes())
}

fn scanned(store: &impl StateRead, descending: bool, limit: usize) -> Rows {
    let (from, to) = partition_range(ONE);
    let mut rows = Rows::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        rows.push((key[2..].to_vec(), value.to_vec()));
        rows.len() < limit
    };
    store.scan(&from, &to, descending, &mut visit).unwrap();
    rows
}

fn cut(store: &impl StateRead, previous: &[Layer]) -> (BTreeSet<Vec<u8>>, Vec<Layer>) {
    let mut chunks = BTreeSet::new();
    let previous = Previous { layers: previous.to_vec(), chunks: Vec::new() };
    let mut emit = |chunk: &[u8]| chunks.insert(chunk.to_vec()).then(|| name_of(chunk));
    let (cut, _) = cut_partition((store, ONE), (&previous, None), 0, &mut emit).unwrap().unwrap();
    (chunks, cut.layers)
}

fn rows_in<'a>(chunks: impl IntoIterator<Item = &'a Vec<u8>>) -> Rows {
    let mut rows = Rows::new();
    for mut rest in chunks.into_iter().map(Vec::as_slice) {
        while !rest.is_empty() {
            let length = |at: usize| u32::from_be_bytes(rest[at..at + 4].try_into().unwrap()) as usize;
            let (key, value) = rest[8..8 + length(0) + length(4)].split_at(length(0));
            rest = &rest[8 + key.len() + value.len()..];
            rows.push((key.to_vec(), value.to_vec()));
        }
    }
    rows.sort();
    rows
}

#[test]
fn new_messages_in_all_conversations_change_few_chunks() {
    let mut state = State::raised();
    let groups: Vec<_> = (0..40).map(|number| state.group(number)).collect();
    for group in &groups {
        state.say(*group, 1_020);
    }
    let (first, layers) = cut(&state.store, &[]);
    // Each writer also fills a page of outcomes.
    for group in &groups {
        state.say(*group, 10);
    }
    let (second, later) = cut(&state.store, &layers);
    assert_eq!(rows_in(&second), scanned(&state.store, false, usize::MAX));
    let size = |chunks: &mut dyn Iterator<Item = &Vec<u8>>| chunks.map(Vec::len).sum::<usize>();
    let new = size(&mut second.difference(&first));
    let all = size(&mut first.iter());
    assert!(new * 100 < all * 2, "{new} of {all} bytes");
    assert_eq!(cut(&state.store, &later).0, second, "an unchanged state has the same chunks");
}

#[test]
fn cutting_ends_when_the_receiver_refuses_a_chunk() {
    let mut state = State::raised();
    let group = state.group(1);
    state.say(group, 10);
    let mut calls = 0;
    let mut refuse = |_: &[u8]| {
        calls += 1;
        None
    };
    assert!(cut_partition((&state.store, ONE), (&Previous::default(), None), 0, &mut refuse).unwrap().is_none());
    assert_eq!(calls, 1);
}

#[test]
fn a_year_of_hourly_backups_writes_each_event_a_few_times() {
    const HOURS: u64 = 365 * 24;
    const EACH: u64 = 100 << 10;
    let mut layers = Vec::<Layer>::new();
    let mut written = 0;
    for hour in 1..=HOURS {
        let ends = plan(&layers, hour);
        let begins = [0].into_iter().chain(ends.clone());
        let next: Vec<_> =
            ends.iter().zip(begins).map(|(until, at)| Layer { until: *until, bytes: (until - at) * EACH }).collect();
        written += next.iter().filter(|layer| !layers.contains(layer)).map(|layer| layer.bytes).sum::<u64>();
        layers = next;
        assert!(layers.len() < LAYERS);
    }
    assert!(written < 8 * HOURS * EACH, "{} times", written / (HOURS * EACH));
}

proptest! {
    #[test]
    fn any_earlier_layers_give_a_valid_plan(steps in prop::collection::vec((1..9_u64, 0..1_u64 << 40), 0..50), newest in 0..300_u64) {
        let mut until = 0;
        let layer = |(step, bytes)| {
            until += step;
            Layer { until, bytes }
        };
        let ends = plan(&steps.into_iter().map(layer).collect::<Vec<_>>(), newest);
        prop_assert!(ends.len() <= LAYERS && ends.is_sorted() && ends.last() == Some(&newest));
    }
}

#[test]
fn unapplied_entries_give_the_rows_that_the_node_would_get() {
    let mut state = State::raised();
    let old = state.group(1);
    let other = state.group(2);
    state.say(old, 70);
    state.say(other, 3);
    let reaction = state.post(old, EventKind::Edit, Seq(2));
    state.apply(ONE, &[reaction]);
    let flushed = state.store.clone();
    let applied = state.log.len();
    let deletion = state.post(old, EventKind::Deletion, Seq(2));
    state.apply(ONE, &[deletion]);
    let new = state.group(3);
    state.say(new, 5);
    state.gate(ONE, 2, Gate::DeviceRevoked(DeviceId(7)));

    let before = scanned(&flushed, false, usize::MAX);
    let with_log = Unapplied::apply(&flushed, ONE, &state.log[applied..]).unwrap();
    for (descending, limit) in [false, true].into_iter().flat_map(|way| (1..100).map(move |limit| (way, limit))) {
        assert_eq!(scanned(&with_log, descending, limit), scanned(&state.store, descending, limit));
    }
    assert_eq!(scanned(&flushed, false, usize::MAX), before);
}

/// Returns a directory with Alice and her device, whose last gate has the number 5.
fn directory(state: AccountState) -> MemoryDirectory {
    let mut rows = MemoryDirectory::default();
    rows.put_meta(&Meta { last_gate: 5, apply_version: NEWEST, ..Meta::default() }).unwrap();
    let (handle, handle_key, name, password_hash) = Default::default();
    rows.put_account(&AccountRow { id: ALICE.account, handle, handle_key, name, password_hash, state, created_ms: 0 })
        .unwrap();
    let id = ALICE.device;
    let account = ALICE.account;
    let name = String::new();
    let secret = Digest([0; 32]);
    rows.put_device(&DeviceRow { id, account, name, secret, created_ms: 0, revoked_ms: None }).unwrap();
    rows
}

fn reconciled(rows: &mut MemoryDirectory, blocked: &Blocked, state: &State) -> Vec<(u64, Gate)> {
    reconcile(rows, blocked, &state.store, 2).unwrap();
    rows.outbox(10).unwrap().into_iter().map(|row| (row.number, row.gate)).collect()
}

/// Returns a directory in which Alice's device has a leaf, which gate 4 has announced.
fn directory_with_keys() -> MemoryDirectory {
    let mut rows = directory(AccountState::Active);
    let Actor { account, device } = ALICE;
    rows.put_identity_key(&IdentityKeyRow { account, key: [1; 32], gate: 4 }).unwrap();
    rows.put_leaf(&LeafRow { device, account, key: [2; 32], batch: 1, packages: 1, put_ms: 0 }).unwrap();
    rows.put_key_packages(device, &["last".into(), "once".into()]).unwrap();
    rows
}

#[test]
fn leaves_are_announced_again_unless_all_partitions_have_their_gate() {
    let leaves = |has_any| Gate::Leaves { account: ALICE.account, has_any };
    for (numbers, wanted) in
        [([4, 4], None), ([4, 3], Some(6)), ([0, 4], Some(6)), ([0, 0], Some(6)), ([9, 9], Some(10))]
    {
        let mut state = State::raised();
        let mut rows = directory_with_keys();
        for (partition, number) in [ONE, TWO].into_iter().zip(numbers) {
            state.gate(partition, number, leaves(true));
        }
        let gates = reconciled(&mut rows, &Blocked::default(), &state);
        assert_eq!(gates, Vec::from_iter(wanted.map(|number| (number, leaves(true)))), "{numbers:?}");
        assert_eq!(rows.identity_key(ALICE.account).unwrap().unwrap().gate, wanted.unwrap_or(4));
        let packages = [0, 1].map(|slot| rows.key_package(ALICE.device, slot).unwrap());
        assert_eq!((rows.leaf(ALICE.device).unwrap().unwrap().packages, packages), (0, [Some("last".into()), None]));
    }
}

#[test]
fn a_directory_that_is_older_than_the_partitions_takes_leaves_back() {
    let mut state = State::raised();
    let mut rows = directory_with_keys();
    let bob = AccountId(2);
    for partition in [ONE, TWO] {
        state.gate(partition, 4, Gate::Leaves { account: ALICE.account, has_any: true });
        state.gate(partition, 7, Gate::DeviceRevoked(ALICE.device));
        state.gate(partition, 8, Gate::Leaves { account: bob, has_any: true });
    }
    let none = |account| Gate::Leaves { account, has_any: false };
    assert_eq!(reconciled(&mut rows, &Blocked::default(), &state), [(9, none(ALICE.account)), (10, none(bob))]);
    assert_eq!((rows.leaf(ALICE.device).unwrap(), rows.meta().unwrap().last_gate), (None, 10));
}

#[test]
fn a_revocation_on_either_side_reaches_the_other() {
    let mut state = State::raised();
    let mut rows = directory(AccountState::Active);
    // Only the directory knows device 2, all know device 3, and only one partition knows Alice's.
    let blocked = Blocked { devices: [DeviceId(2), DeviceId(3)].into(), ..Blocked::default() };
    for partition in [ONE, TWO] {
        state.gate(partition, 4, Gate::DeviceRevoked(DeviceId(3)));
    }
    state.gate(TWO, 8, Gate::DeviceRevoked(ALICE.device));
    let gates = reconciled(&mut rows, &blocked, &state);
    assert_eq!(gates, [(9, Gate::DeviceRevoked(DeviceId(2))), (10, Gate::DeviceRevoked(ALICE.device))]);
    assert!(!rows.admits(ALICE.device).unwrap());
    assert_eq!(rows.meta().unwrap().last_gate, 10);
}

#[test]
fn a_suspension_counts_unless_the_directory_has_ended_it() {
    let suspend = Gate::AccountSuspended(ALICE.account);
    for (number, wanted) in [(4, (6, Gate::AccountRestored(ALICE.account))), (6, (7, suspend))] {
        let mut state = State::raised();
        let mut rows = directory(AccountState::Active);
        rows.put_outbox(&OutboxRow { number: 5, gate: Gate::AccountRestored(ALICE.account) }).unwrap();
        state.gate(ONE, number, suspend);
        assert_eq!(reconciled(&mut rows, &Blocked::default(), &state), [wanted]);
        assert_eq!(rows.admits(ALICE.device).unwrap(), wanted.1 != suspend);
    }
}

#[test]
fn all_partitions_demand_a_check_exactly_if_it_has_a_hook() {
    let backend = ALICE.account;
    for (kind, is_on) in [(HookKind::Check, true), (HookKind::Events, false)] {
        for before in [[false, false], [true, false], [true, true]] {
            let mut state = State::raised();
            let mut rows = directory(AccountState::Active);
            rows.put_hook(&HookRow { backend, kind, address: Vec::new(), allows_on_failure: false, since_ms: 0 })
                .unwrap();
            for (partition, is_on) in [ONE, TWO].into_iter().zip(before) {
                state.gate(partition, 8, Gate::Check { backend, is_on });
            }
            let wanted = Vec::from_iter((before != [is_on; 2]).then_some((9, Gate::Check { backend, is_on })));
            assert_eq!(reconciled(&mut rows, &Blocked::default(), &state), wanted);
            assert_eq!(reconciled(&mut rows, &Blocked::default(), &State::raised()).len(), usize::from(is_on));
        }
    }
}

#[test]
fn an_erasure_that_the_partitions_have_missed_is_repeated() {
    let mut state = State::raised();
    let conversation = state.group(1);
    let blocked = Blocked { accounts: [ALICE.account].into(), ..Blocked::default() };
    let due = |state: &State| {
        let mut rows = directory(AccountState::Erased);
        assert_eq!(reconciled(&mut rows, &blocked, state), [(6, Gate::AccountSuspended(ALICE.account))]);
        rows.due_erasure(1).unwrap()
    };
    assert_eq!(due(&state), Some(ALICE.account));
    state.apply(ONE, &[ConversationCommand::EraseMember { conversation, account: ALICE.account, heir: None }]);
    assert_eq!(due(&state), None);
}

#[test]
fn the_highest_apply_version_reaches_all_partitions() {
    let mut state = State::default();
    let mut rows = MemoryDirectory::default();
    state.gate(TWO, 1, Gate::ApplyVersion(NEWEST));
    assert_eq!(reconciled(&mut rows, &Blocked::default(), &state), [(1, Gate::ApplyVersion(NEWEST))]);
    assert_eq!(rows.meta().unwrap().apply_version, NEWEST);
}

#[test]
fn a_failed_backup_is_repeated_soon_but_not_at_once() {
    const HOUR: u64 = 3_600_000;
    assert_eq!(due_ms(HOUR, None, HOUR, HOUR), 2 * HOUR);
    assert_eq!(due_ms(HOUR, Some(2 * HOUR), HOUR, 2 * HOUR), 2 * HOUR + RETRY_MS);
    assert_eq!(due_ms(100 * HOUR, None, HOUR, HOUR), HOUR, "the clock was wrong");
    assert_eq!(due_ms(0, Some(100 * HOUR), HOUR, HOUR), HOUR, "it was wrong during a failure");
}
