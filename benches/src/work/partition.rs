//! A partition with one group, and log entries for it.

use std::ops::RangeInclusive;

use rove_core::apply_version::ApplyVersions;
use rove_core::command::{Actor, Batch, ConversationCommand, ConversationOutcome, Effect, Envelope, Gate, Origin};
use rove_core::conversation::PartitionMachine;
use rove_core::store::{CountingStore, MemoryStore, StateStore as _};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, PartitionId, WriterId};
use rove_protocol::limits;
use rove_protocol::message::Body as _;
use rove_protocol::registry::Role;

use crate::sample;

const OWNER: Actor = Actor { account: AccountId(1), device: DeviceId(1) };
const WRITER: WriterId = WriterId([5; 16]);
/// Members of a large group: as many as one request may add. Their number does not change the cost
/// of applying a post, as nothing is written per member (decision "One key per post").
pub const LARGE_GROUP: u64 = limits::MEMBERS_PER_REQUEST as u64;

/// The keys of the state that apply has used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Keys {
    /// Look-ups, scans, and the rows of scans.
    pub read: u64,
    pub written: u64,
}

pub struct Partition {
    store: MemoryStore,
    keys: Keys,
    machine: PartitionMachine,
    group: ConversationId,
    index: u64,
    posts: u64,
    effects: Vec<Effect>,
}

#[expect(clippy::expect_used, reason = "a benchmark whose work fails must end")]
impl Partition {
    /// Creates a partition in an empty store, with a group of this number of members.
    ///
    /// # Panics
    /// If the store fails.
    pub fn with_a_group_of(members: u64) -> Self {
        let store = MemoryStore::new();
        let machine = PartitionMachine::load(&store, PartitionId(1)).expect("an empty partition");
        let nonce = [3; 16];
        let group = ConversationId::group(OWNER.account, nonce);
        let mut partition =
            Self { store, keys: Keys::default(), machine, group, index: 0, posts: 0, effects: Vec::new() };
        let members = (2..=members).map(|account| (AccountId(account), Role::Member)).collect();
        let create = ConversationCommand::CreateGroup { actor: OWNER, nonce, title: "bench".to_owned(), members };
        // Every cluster raises the apply version in its first seconds.
        let raise = Gate::ApplyVersion(ApplyVersions::THIS.highest);
        let created = partition.entry(&[ConversationCommand::Gate { number: 1, gate: raise }, create]);
        partition.apply(&created);
        partition
    }

    /// Returns a log entry with the writer's next `count` posts.
    pub fn next_posts(&mut self, count: u64) -> Vec<u8> {
        let numbers = self.posts + 1..=self.posts + count;
        self.posts += count;
        self.entry(&self.posts_of(numbers))
    }

    /// Returns a log entry that repeats the writer's last `count` posts, as after a lost
    /// connection.
    pub fn last_posts(&self, count: u64) -> Vec<u8> {
        self.entry(&self.posts_of(self.posts + 1 - count..=self.posts))
    }

    fn posts_of(&self, numbers: RangeInclusive<u64>) -> Vec<ConversationCommand> {
        let post = |number| ConversationCommand::Post {
            conversation: self.group,
            actor: OWNER,
            writer: WRITER,
            post: sample::post(number).encode_body().into(),
        };
        numbers.map(post).collect()
    }

    fn entry(&self, commands: &[ConversationCommand]) -> Vec<u8> {
        let envelope = |(ticket, command): (u64, &ConversationCommand)| Envelope {
            origin: Origin { node: NodeId(1), ticket },
            command: command.encode().into(),
        };
        let commands = (1..).zip(commands).map(envelope).collect();
        Batch { time_ms: sample::TIME_MS + self.index, commands }.encode()
    }

    /// Applies the next entry, and writes its rows.
    ///
    /// # Panics
    /// If the store fails.
    pub fn apply(&mut self, entry: &[u8]) {
        self.index += 1;
        self.effects.clear();
        let store = CountingStore::new(&self.store);
        self.machine.apply(&store, self.index, entry, &mut self.effects).expect("a valid entry");
        let batch = self.machine.take_batch();
        self.keys.read += store.rows();
        self.keys.written += batch.ops.len() as u64;
        self.store.write(&batch).expect("a successful write");
    }

    /// Returns the keys of all entries so far.
    pub fn keys(&self) -> Keys {
        self.keys
    }

    /// Returns how many posts the last entry appended, and how many it acknowledged. Repeated posts
    /// are acknowledged, but not appended.
    ///
    /// # Panics
    /// If a post was rejected.
    pub fn outcome(&self) -> (u64, u64) {
        let events = self.effects.iter().filter(|effect| matches!(effect, Effect::Event { .. })).count();
        let answers = self.effects.iter().filter(|effect| match effect {
            Effect::Answer { outcome: ConversationOutcome::Posted(_), .. } => true,
            Effect::Answer { outcome: ConversationOutcome::Refused(_) | ConversationOutcome::Failed(_), .. } => {
                panic!("{effect:?}")
            }
            _ => false,
        });
        (events as u64, answers.count() as u64)
    }
}
