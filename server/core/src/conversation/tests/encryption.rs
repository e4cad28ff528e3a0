//! Encrypted conversations: their members, their roster, and their posts.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, Commit, CommitInfo, CommitRecord, DeviceRef, JoinLink, Post, Roster, Settings,
};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role, Setting};

use super::import::{channel, command, old};
use super::support::*;
use crate::apply_version::WITH_ENCRYPTION;
use crate::cluster::placement::ShardMap;
use crate::command::import::{Import, Imported, Target};
use crate::command::{Actor, Batch, ConversationCommand, ConversationOutcome, Envelope, Gate, Origin};
use crate::conversation::{PartitionMachine, read};
use crate::store::{CountingStore, MemoryStore};

pub(super) const DONE: ConversationOutcome = ConversationOutcome::Done;

pub(super) fn asking(command: ConversationCommand, stranger: Actor) -> ConversationCommand {
    ConversationCommand::Ask { strangers: vec![stranger.account], command: Box::new(command) }
}

fn create(members: impl IntoIterator<Item = Actor>) -> ConversationCommand {
    let members = members.into_iter().map(|actor| (actor.account, Role::Member)).collect();
    ConversationCommand::CreateGroup { actor: alice(), nonce: [5; 16], title: String::new(), members }
}

fn encrypted(command: ConversationCommand) -> ConversationCommand {
    ConversationCommand::Encrypted { command: Box::new(command) }
}

impl World {
    /// Creates a partition in which Alice, Bob and Carol have leaves.
    pub(super) fn with_leaves() -> Self {
        let mut world = Self::raised();
        for actor in [alice(), bob(), carol()] {
            world.change_leaves(actor, true);
        }
        world
    }

    pub(super) fn change_leaves(&mut self, Actor { account, .. }: Actor, has_any: bool) {
        let number = self.log.len() as u64;
        assert_eq!(self.run(ConversationCommand::Gate { number, gate: Gate::Leaves { account, has_any } }), DONE);
    }

    /// Creates an encrypted group of Alice and Bob.
    pub(super) fn encrypted_group(&mut self) -> ConversationId {
        found(&self.run(encrypted(create([bob()]))))
    }

    pub(super) fn encrypt(&mut self, id: ConversationId, actor: Actor) -> ConversationOutcome {
        self.set(actor, id, &[Setting::Encrypted.to(&true)])
    }

    pub(super) fn roster(&self, id: ConversationId) -> (Roster, Vec<AccountId>) {
        read::roster(&self.store, (PARTITION, id), alice().account).unwrap().unwrap()
    }

    /// Returns a commit for the present epoch and roster.
    pub(super) fn next_commit(&self, id: ConversationId, welcomed: &[Actor]) -> Commit {
        let roster = self.roster(id).0;
        let welcomed = welcomed.iter().map(|actor| DeviceRef::new(actor.device));
        let info = CommitInfo::new(roster.epoch, [1; 16], false, welcomed.collect(), "commit".into());
        Commit::new(id, roster.roster, self.now_ms, CommitRecord::new(info, "welcome".into()))
    }

    pub(super) fn send_commit(&mut self, actor: Actor, commit: &Commit) -> ConversationOutcome {
        let conversation = commit.conversation;
        let commit = commit.encode_body().into();
        self.run(ConversationCommand::Commit { actor, conversation, commit })
    }

    pub(super) fn commit(&mut self, id: ConversationId, actor: Actor, welcomed: &[Actor]) -> ConversationOutcome {
        self.send_commit(actor, &self.next_commit(id, welcomed))
    }

    /// Returns a message for the present epoch.
    pub(super) fn sealed(&self, id: ConversationId, no: u64) -> Post {
        Post { content_type: ContentType::Mls, crypto_epoch: self.roster(id).0.epoch, ..message(no, "sealed") }
    }

    fn settings_of(&self, id: ConversationId, actor: Actor) -> Settings {
        self.conversation(id).settings_for(&self.member(id, actor).unwrap())
    }
}

#[test]
fn texts_need_the_content_type_and_the_epoch_but_deletions_do_not() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    assert_eq!(world.post(id, alice(), &world.sealed(id, 1)), refused_permanently(1, ErrorCode::WrongEpoch));
    assert_eq!(world.commit(id, alice(), &[bob()]), DONE);
    let seq = posted(world.post(id, alice(), &world.sealed(id, 2))).seq;
    let mut no = 2;
    for kind in [EventKind::Message, EventKind::Edit, EventKind::Reaction] {
        let good = |no| Post { kind, refers_to: seq, ..world.sealed(id, no) };
        let plain = Post { content_type: ContentType::Text, ..good(no + 1) };
        let late = Post { crypto_epoch: 1, ..good(no + 2) };
        let good = good(no + 3);
        for post in [&plain, &late, &plain] {
            let outcome = world.post(id, alice(), post);
            let is_final = |code, consumed| code == ErrorCode::WrongEpoch && consumed;
            assert!(matches!(outcome, ConversationOutcome::Refused(one) if is_final(one.code, one.consumed)));
        }
        no = posted(world.post(id, alice(), &good)).post_no.0;
    }
    world.change_leaves(bob(), true);
    posted(world.post(id, alice(), &about(no + 1, EventKind::Deletion, seq.0)));
    assert_eq!(world.events(id)[seq.0 as usize - 1].content_type, ContentType::Erased);
}

#[test]
fn only_a_sealed_post_may_be_larger_and_no_post_is_a_notice() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    let plain = world.direct(alice(), bob());
    world.commit(id, alice(), &[]);
    let sized = |no, size| Post { body: Bytes::from(vec![0; size]), ..world.sealed(id, no) };
    let [largest, larger, odd] = [sized(1, limits::SEALED_BODY), sized(2, limits::SEALED_BODY + 1), sized(2, 9)];
    posted(world.post(id, alice(), &largest));
    assert_eq!(world.post(id, alice(), &larger), refused_permanently(2, ErrorCode::BodyTooLarge));
    let unsealed = Post { content_type: ContentType::Text, crypto_epoch: 0, ..largest };
    assert_eq!(world.post(plain, alice(), &unsealed), refused_permanently(1, ErrorCode::BodyTooLarge));
    assert_eq!(world.post(plain, alice(), &odd), refused_permanently(2, ErrorCode::WrongEpoch));
    let notice = |no| Post { content_type: ContentType::Notice, ..message(no, "forged") };
    for id in [id, plain] {
        assert_eq!(world.post(id, alice(), &notice(3)), refused_permanently(3, ErrorCode::InvalidArgument));
    }
    let mut before = World::raised_to(WITH_ENCRYPTION - 1);
    let id = before.direct(alice(), bob());
    posted(before.post(id, alice(), &notice(1)));
}

#[test]
fn the_roster_rises_with_members_and_their_leaves_and_stops_posts() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    let changes: [(fn(&mut World, ConversationId), bool); 8] = [
        (|world, _| world.change_leaves(bob(), true), true),
        (|world, _| world.change_leaves(carol(), true), false),
        (|world, id| _ = world.run(asking(change_command(alice(), id, &[(carol(), Role::Member)]), carol())), false),
        (
            |world, conversation| {
                _ = world.run(ConversationCommand::Answer { actor: carol(), conversation, accept: true });
            },
            true,
        ),
        (|world, id| _ = world.change(alice(), id, &[(bob(), Role::ReadOnly)]), false),
        (|world, _| world.change_leaves(carol(), false), true),
        (|world, id| _ = world.change(carol(), id, &[(carol(), Role::None)]), true),
        (
            |world, conversation| {
                _ = world.run(ConversationCommand::EraseMember { conversation, account: bob().account, heir: None });
            },
            true,
        ),
    ];
    for (no, (change, rises)) in (1..).step_by(2).zip(changes) {
        assert_eq!(world.commit(id, alice(), &[]), DONE);
        posted(world.post(id, alice(), &world.sealed(id, no)));
        let before = world.roster(id).0.roster;
        change(&mut world, id);
        let after = world.roster(id).0;
        assert_eq!((after.roster > before, after.roster == before, after.is_current), (rises, !rises, !rises), "{no}");
        let outcome = world.post(id, alice(), &world.sealed(id, no + 1));
        assert_eq!(outcome == refused_permanently(no + 1, ErrorCode::WrongEpoch), rises, "{no}: {outcome:?}");
    }
    assert_eq!(world.roster(id).1, [alice().account]);
    for round in [1, 7, 999] {
        assert_eq!(world.replay(round).1.state_hash(), world.machine.state_hash());
    }
}

#[test]
fn a_gate_stops_the_next_post_of_its_entry_and_a_repeated_gate_does_not() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    world.commit(id, alice(), &[]);
    let gate =
        |number| ConversationCommand::Gate { number, gate: Gate::Leaves { account: bob().account, has_any: true } };
    let post = |no| post_command(id, alice(), writer_of(alice()), &world.sealed(id, no));
    let commands = [post(1), gate(2), gate(1), post(2), gate(99), post(3)];
    let outcomes = world.entry(&commands);
    assert!(matches!(outcomes[3], ConversationOutcome::Posted(_)));
    assert_eq!(outcomes[5], refused_permanently(3, ErrorCode::WrongEpoch));
}

#[test]
fn a_post_reads_no_row_for_each_member() {
    let mut world = World::with_leaves();
    let members = (2..=100).map(person);
    members.clone().for_each(|member| world.change_leaves(member, true));
    let id = found(&world.run(encrypted(create(members))));
    world.commit(id, alice(), &[]);
    let mut machine = PartitionMachine::load(&world.store, PARTITION).unwrap();
    let mut reads = |no: u64| {
        let gate = Gate::Leaves { account: AccountId(999), has_any: true };
        let commands = [
            ConversationCommand::Gate { number: no, gate },
            post_command(id, alice(), writer_of(alice()), &world.sealed(id, no)),
        ];
        let commands = commands.map(|command| Envelope { origin: Origin::NONE, command: command.encode().into() });
        let entry = Batch { time_ms: world.now_ms, commands: commands.into() }.encode();
        let store: CountingStore<&MemoryStore> = CountingStore::new(&world.store);
        let mut effects = Vec::new();
        machine.apply(&store, machine.applied() + 1, &entry, &mut effects).unwrap();
        assert_eq!(effects.len(), 1, "the event");
        store.rows()
    };
    let first = reads(1);
    let second = reads(2);
    assert!(first > 100 && second < 5, "{first}, then {second}");
}

#[test]
fn an_account_without_a_leaf_enters_in_no_way() {
    let mut world = World::with_leaves();
    let no_keys = failed(ErrorCode::NoKeys);
    assert_eq!(world.run(encrypted(create([dave()]))), no_keys);
    assert_eq!(world.run(encrypted(asking(create([dave()]), dave()))), no_keys);
    let direct = world.direct(alice(), dave());
    assert_eq!([alice(), dave()].map(|actor| world.encrypt(direct, actor)), [no_keys.clone(), no_keys.clone()]);
    let conversation = world.encrypted_group();
    let secret = [7; 16];
    let link = JoinLink { secret, until_ms: 0, max_uses: 0, used: 0, approval: false };
    world.set(alice(), conversation, &[Setting::Link.to(&link)]);
    let add = |actor| change_command(alice(), conversation, &[(actor, Role::Member)]);
    world.run(asking(add(carol()), carol()));
    world.change_leaves(carol(), false);
    let join = ConversationCommand::Join { actor: dave(), conversation, secret };
    let accept = ConversationCommand::Answer { actor: carol(), conversation, accept: true };
    for command in [add(dave()), asking(add(dave()), dave()), join.clone(), accept.clone()] {
        assert_eq!(world.run(command), no_keys);
    }
    for (actor, command) in [(dave(), join), (carol(), accept)] {
        world.change_leaves(actor, true);
        assert_eq!(world.run(command), DONE);
    }
    assert_eq!(world.roster(conversation).1, [1, 2, 3, 4].map(AccountId));
}

#[test]
fn a_full_group_takes_no_more_members() {
    let mut world = World::with_leaves();
    let full = failed(ErrorCode::TooManyMembers);
    let late = person(101);
    (4..=101).for_each(|number| world.change_leaves(person(number), true));
    assert_eq!(world.run(encrypted(create((2..=101).map(person)))), full);
    let conversation = found(&world.run(encrypted(create((2..=100).map(person)))));
    let secret = [7; 16];
    let link = JoinLink { secret, until_ms: 0, max_uses: 0, used: 0, approval: false };
    world.set(alice(), conversation, &[Setting::Link.to(&link)]);
    let add = change_command(alice(), conversation, &[(late, Role::Member)]);
    found(&world.run(asking(add.clone(), late)));
    let accept = ConversationCommand::Answer { actor: late, conversation, accept: true };
    for command in [add, accept, ConversationCommand::Join { actor: late, conversation, secret }] {
        assert_eq!(world.run(command), full);
    }
    found(&world.change(alice(), conversation, &[(late, Role::Member), (bob(), Role::None)]));
}

#[test]
fn encryption_never_ends_and_excludes_a_shared_history() {
    let mut world = World::with_leaves();
    let invalid = failed(ErrorCode::InvalidArgument);
    let shared = ConversationCommand::WithHistory { command: Box::new(create([])) };
    assert_eq!(world.run(encrypted(shared)), invalid);
    let group = world.encrypted_group();
    let direct = world.direct(alice(), bob());
    assert_eq!(world.encrypted_group(), group);
    assert_eq!([world.encrypt(direct, bob()), world.encrypt(direct, alice())], [DONE, DONE]);
    assert_eq!(world.events(direct).len(), 2, "a repeat has no event");
    for id in [group, direct] {
        assert_eq!(world.set(alice(), id, &[Setting::Encrypted.to_default()]), invalid);
        assert_eq!(world.set(alice(), id, &[Setting::Encrypted.to(&false)]), invalid);
        assert!(world.settings_of(id, bob()).is_encrypted());
    }
    assert_eq!(world.set(alice(), group, &[Setting::History.to(&true)]), invalid);
    assert_eq!(world.set(alice(), group, &[Setting::Topic.to_text("boats")]), DONE);
    assert!(!world.events(group).pop().unwrap().extensions.changed_settings().unwrap().is_encrypted());
}

#[test]
fn a_plain_group_stays_plain_also_with_the_setting_of_an_earlier_version() {
    let mut world = World::raised_to(WITH_ENCRYPTION - 1);
    assert_eq!(world.run(encrypted(create([]))), failed(ErrorCode::Unavailable));
    let id = found(&world.run(create([])));
    assert_eq!(world.encrypt(id, alice()), DONE);
    world.raise();
    world.change_leaves(alice(), true);
    assert!(!world.settings_of(id, alice()).is_encrypted());
    assert_eq!(world.encrypt(id, alice()), failed(ErrorCode::InvalidArgument));
    assert_eq!(world.run(encrypted(create([]))), failed(ErrorCode::InvalidArgument));
    assert_eq!(world.set(alice(), id, &[Setting::Topic.to_text("boats")]), DONE);
    world.say(id, alice(), 1, "plain");
    assert_eq!(read::roster(&world.store, (PARTITION, id), alice().account).unwrap(), Err(ErrorCode::InvalidArgument));
}

#[test]
fn the_entry_of_a_former_member_says_that_the_group_is_encrypted() {
    let mut world = World::with_leaves();
    let id = world.encrypted_group();
    world.change(alice(), id, &[(bob(), Role::None)]);
    let wanted = [((PARTITION, id), crate::fanout::Held::Closed)];
    let line =
        crate::inbox::entries(&world.store, &ShardMap::even(1), bob().account, &wanted, &[]).unwrap().remove(0).line;
    let settings = rove_protocol::message::LineDetails::of(&line.extensions).settings.unwrap_or_default();
    assert_eq!((line.role, settings.is_encrypted()), (Role::None, true));
}

#[test]
fn the_end_of_a_block_does_not_undo_a_switch() {
    let mut world = World::with_leaves();
    let id = world.direct(alice(), bob());
    let block = |blocked| ConversationCommand::Block { actor: bob(), peer: alice().account, blocked };
    world.run(block(true));
    assert_eq!([world.encrypt(id, bob()), world.encrypt(id, alice())], [failed(ErrorCode::Forbidden), DONE]);
    world.run(block(false));
    assert!([alice(), bob()].iter().all(|actor| world.settings_of(id, *actor).is_encrypted()));
    assert_eq!(world.post(id, bob(), &message(1, "plain")), refused_permanently(1, ErrorCode::WrongEpoch));
}

#[test]
fn an_import_adds_nothing_to_a_conversation_that_was_switched() {
    let mut world = World::with_leaves();
    let import = |second| Import {
        target: Target::Direct { peer: bob().account },
        members: Vec::new(),
        append_late: true,
        ..channel([old(second)])
    };
    world.run(command(import(1)));
    assert_eq!(world.encrypt(import(1).conversation(), alice()), DONE);
    let refused = ConversationOutcome::Imported(Imported { refused: 1, ..Imported::default() });
    assert_eq!(world.run(command(import(2))), refused);
}
