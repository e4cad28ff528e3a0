//! Accounts for tests, and a partition for their commands.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body, Event, Field, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role};
use rove_protocol::wire::List;

use crate::apply_version::ApplyVersions;
use crate::command::{
    Actor, Batch, ConversationCommand, ConversationOutcome, Effect, Envelope, Gate, Origin, PostedOutcome,
    RefusedOutcome,
};
use crate::conversation::{ConversationRow, MemberRow, PartitionMachine, read};
use crate::push::look::People;
use crate::store::{MemoryStore, StateStore};

pub(crate) const PARTITION: PartitionId = PartitionId(2);

pub(crate) fn person(number: u64) -> Actor {
    Actor { account: AccountId(number), device: DeviceId(number * 10) }
}

pub(crate) fn alice() -> Actor {
    person(1)
}

pub(crate) fn bob() -> Actor {
    person(2)
}

pub(crate) fn carol() -> Actor {
    person(3)
}

pub(crate) fn dave() -> Actor {
    person(4)
}

/// Returns the first writer of a device.
pub(crate) fn writer_of(actor: Actor) -> WriterId {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&actor.device.0.to_be_bytes());
    WriterId(id)
}

pub(crate) fn message(no: u64, text: &str) -> Post {
    Post {
        post_no: PostNo(no),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::copy_from_slice(text.as_bytes()),
        extensions: Extensions::default(),
    }
}

pub(crate) fn about(no: u64, kind: EventKind, seq: u64) -> Post {
    Post { kind, refers_to: Seq(seq), ..message(no, "about it") }
}

/// A partition with its store and its log.
pub(crate) struct World {
    pub(crate) store: MemoryStore,
    pub(crate) machine: PartitionMachine,
    pub(crate) log: Vec<Vec<u8>>,
    pub(crate) now_ms: u64,
    /// The effects of the last entry, without answers.
    pub(crate) effects: Vec<Effect>,
}

impl World {
    pub(crate) fn new() -> Self {
        let store = MemoryStore::new();
        let machine = PartitionMachine::load(&store, PARTITION).unwrap();
        Self { store, machine, log: Vec::new(), now_ms: 1_700_000_000_000, effects: Vec::new() }
    }

    /// Applies the commands as one entry, and writes the result. Returns one outcome for each
    /// command.
    pub(crate) fn entry(&mut self, commands: &[ConversationCommand]) -> Vec<ConversationOutcome> {
        let envelope = |(ticket, command): (usize, &ConversationCommand)| Envelope {
            origin: Origin { node: NodeId(1), ticket: ticket as u64 + 1 },
            command: command.encode().into(),
        };
        let batch = Batch { time_ms: self.now_ms, commands: commands.iter().enumerate().map(envelope).collect() };
        self.log.push(batch.encode());
        let mut effects = Vec::new();
        self.machine.apply(&self.store, self.log.len() as u64, &self.log[self.log.len() - 1], &mut effects).unwrap();
        self.store.write(&self.machine.take_batch()).unwrap();
        let mut outcomes = Vec::new();
        self.effects.clear();
        for effect in effects {
            match effect {
                Effect::Answer { origin, outcome } => {
                    outcomes.push(outcome);
                    assert_eq!(origin, Origin { node: NodeId(1), ticket: outcomes.len() as u64 });
                }
                other => self.effects.push(other),
            }
        }
        assert_eq!(outcomes.len(), commands.len());
        outcomes
    }

    /// Like [`World::new`], at the newest apply version.
    pub(crate) fn raised() -> Self {
        Self::raised_to(ApplyVersions::THIS.highest)
    }

    pub(crate) fn raised_to(version: u16) -> Self {
        let mut world = Self::new();
        world.raise_to(version);
        world
    }

    pub(crate) fn raise(&mut self) {
        self.raise_to(ApplyVersions::THIS.highest);
    }

    pub(crate) fn raise_to(&mut self, version: u16) {
        let gate = Gate::ApplyVersion(version);
        assert_eq!(self.run(ConversationCommand::Gate { number: 1, gate }), ConversationOutcome::Done);
    }

    pub(crate) fn run(&mut self, command: ConversationCommand) -> ConversationOutcome {
        self.entry(&[command]).remove(0)
    }

    pub(crate) fn direct(&mut self, actor: Actor, peer: Actor) -> ConversationId {
        found(&self.run(ConversationCommand::CreateDirect { actor, peer: peer.account }))
    }

    pub(crate) fn group(&mut self, owner: Actor, members: &[(Actor, Role)]) -> ConversationId {
        let members = members.iter().map(|(actor, role)| (actor.account, *role)).collect();
        let create =
            ConversationCommand::CreateGroup { actor: owner, nonce: [5; 16], title: "ours".to_owned(), members };
        found(&self.run(create))
    }

    pub(crate) fn change(
        &mut self,
        actor: Actor,
        conversation: ConversationId,
        changes: &[(Actor, Role)],
    ) -> ConversationOutcome {
        self.run(change_command(actor, conversation, changes))
    }

    pub(crate) fn set(&mut self, actor: Actor, conversation: ConversationId, changes: &[Field]) -> ConversationOutcome {
        let changes = changes.iter().map(Into::into).collect();
        self.run(ConversationCommand::ChangeSettings { actor, conversation, changes })
    }

    pub(crate) fn post(&mut self, conversation: ConversationId, actor: Actor, post: &Post) -> ConversationOutcome {
        self.post_as(conversation, actor, writer_of(actor), post)
    }

    pub(crate) fn post_as(
        &mut self,
        conversation: ConversationId,
        actor: Actor,
        writer: WriterId,
        post: &Post,
    ) -> ConversationOutcome {
        self.run(post_command(conversation, actor, writer, post))
    }

    pub(crate) fn say(&mut self, conversation: ConversationId, actor: Actor, no: u64, text: &str) -> PostedOutcome {
        posted(self.post(conversation, actor, &message(no, text)))
    }

    pub(crate) fn conversation(&self, id: ConversationId) -> ConversationRow {
        read::conversation(&self.store, PARTITION, id).unwrap().unwrap()
    }

    pub(crate) fn member(&self, id: ConversationId, actor: Actor) -> Option<MemberRow> {
        read::member(&self.store, PARTITION, id, actor.account).unwrap()
    }

    /// Returns the number of unread messages of an account that blocks nobody.
    pub(crate) fn unread(&self, id: ConversationId, actor: Actor) -> u64 {
        let row = self.conversation(id);
        let member = self.member(id, actor).unwrap();
        read::unread(&self.store, (PARTITION, id), &row, (actor.account, &member), &[]).unwrap()
    }

    /// Returns all events of a conversation, decoded.
    pub(crate) fn events(&self, id: ConversationId) -> Vec<Event> {
        let stored = read::events(&self.store, PARTITION, id, Seq(1), Seq(u64::MAX), usize::MAX).unwrap();
        stored.into_iter().map(|event| Event::decode_body(event.body).unwrap()).collect()
    }

    /// Applies the log again, on a new store which is written after every `round` entries.
    pub(crate) fn replay(&self, round: usize) -> (MemoryStore, PartitionMachine) {
        let store = MemoryStore::new();
        let mut machine = PartitionMachine::load(&store, PARTITION).unwrap();
        for (index, data) in self.log.iter().enumerate() {
            machine.apply(&store, index as u64 + 1, data, &mut Vec::new()).unwrap();
            if (index + 1).is_multiple_of(round) {
                store.write(&machine.take_batch()).unwrap();
            }
        }
        store.write(&machine.take_batch()).unwrap();
        (store, machine)
    }
}

pub(crate) fn change_command(
    actor: Actor,
    conversation: ConversationId,
    changes: &[(Actor, Role)],
) -> ConversationCommand {
    let changes = changes.iter().map(|(actor, role)| (actor.account, *role)).collect();
    ConversationCommand::ChangeMembers { actor, conversation, changes }
}

pub(crate) fn post_command(
    conversation: ConversationId,
    actor: Actor,
    writer: WriterId,
    post: &Post,
) -> ConversationCommand {
    ConversationCommand::Post { conversation, actor, writer, post: post.encode_body().into() }
}

pub(crate) fn found(outcome: &ConversationOutcome) -> ConversationId {
    match outcome {
        ConversationOutcome::Conversation(id) => *id,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn posted(outcome: ConversationOutcome) -> PostedOutcome {
    match outcome {
        ConversationOutcome::Posted(posted) => posted,
        other => panic!("{other:?}"),
    }
}

/// Returns a rejection that uses up the post number.
pub(crate) fn refused_permanently(no: u64, code: ErrorCode) -> ConversationOutcome {
    refusal(no, code, true, no + 1)
}

pub(crate) fn refusal(no: u64, code: ErrorCode, consumed: bool, expected: u64) -> ConversationOutcome {
    let post_no = PostNo(no);
    let expected = PostNo(expected);
    ConversationOutcome::Refused(RefusedOutcome { post_no, code, consumed, expected })
}

pub(crate) fn failed(code: ErrorCode) -> ConversationOutcome {
    ConversationOutcome::Failed(code)
}

/// Nobody is online, and nobody is blocked.
pub(crate) struct Offline;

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
