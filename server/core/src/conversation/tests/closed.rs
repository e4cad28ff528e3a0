//! Apply depends on the log and the state alone (decision "Closed apply"). The same log gives the
//! same rows and the same hash, wherever rounds end and whenever the machine is restarted.

use crate::versioned::RowField;
use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::message::{AccountRef, Join, JoinLink, Post, Settings};
use rove_protocol::registry::{EventKind, PostExtension, Role, Setting};

use super::files::with_files;
use super::freeing::picture;
use super::support::*;
use crate::apply_version::{
    ApplyVersions, CannotApply, FIRST, SECOND_RELEASE, WITH_BACKENDS, WITH_RETENTION, WITH_VISIBLE_UNREAD,
};
use crate::command::app::{AppChange, AppGroup, Oversight};
use crate::command::audit::{AuditBatch, AuditId, AuditKind, AuditRecord};
use crate::command::event_table::{EventTableChange, Progress};
use crate::command::import::{Import, ImportedPost, MessageDetails, Step, Target};
use crate::command::{
    Batch, CommandError, ConversationCommand, ConversationOutcome, Effect, Envelope, Gate, GroupChange, Origin,
    PostCheck, VaultChange, Verdict,
};
use crate::conversation::{ApplyError, PartitionMachine, ReadError, backlog_step, keys, read, rows::Row};
use crate::store::{StateStore, WriteBatch};

/// Returns a world whose log contains commands of every kind.
fn eventful(mut world: World) -> World {
    let direct = world.direct(alice(), bob());
    let group = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Admin)]);
    for no in 1..=150 {
        world.now_ms += no % 3;
        world.say(direct, alice(), no, "direct");
        world.post(group, carol(), &message(no, "group"));
        if no % 10 == 0 {
            world.change(carol(), group, &[(bob(), if no % 20 == 0 { Role::Member } else { Role::None })]);
            world.post(direct, bob(), &about(no / 10, EventKind::Reaction, no));
            world.post(direct, alice(), &message(no - 9, "direct"));
        }
    }
    if world.machine.apply_version() >= SECOND_RELEASE {
        world.say(direct, bob(), 16, "without reading");
        for blocked in [true, false] {
            world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked });
        }
        let mention = Post { mentions: vec![AccountRef { account: bob().account }].into(), ..message(151, "@bob") };
        world.post(group, carol(), &mention);
        world.post(group, carol(), &about(152, EventKind::Deletion, world.conversation(group).head.0));
        world.run(ConversationCommand::MarkRead { conversation: direct, account: bob().account, read: Seq(90) });
        let preferences = vec![RowField { id: 1, value: vec![3, 0] }];
        world.run(ConversationCommand::SetPreferences { conversation: direct, account: bob().account, preferences });
        world.run(ConversationCommand::PushSettled { service: 1, up_to: world.conversation(direct).last_message_id });
        let link = JoinLink { secret: [7; 16], until_ms: 0, max_uses: 0, used: 0, approval: true };
        world.set(alice(), group, &[Setting::Keep.to(&1u64), Setting::Link.to(&link), Setting::Pin.to(&Seq(2))]);
        world.run(ConversationCommand::Join { actor: dave(), conversation: group, secret: link.secret });
        for (no, thread) in [(1, Some(Seq(2))), (2, None)] {
            let extensions = Extensions::default().with_thread(thread).with_flag(PostExtension::Everyone, true);
            posted(world.post(group, alice(), &Post { extensions, ..message(no, "@everyone") }));
        }
        world.now_ms += 1_000;
        world
            .run(ConversationCommand::Expire { due: read::expired(&world.store, PARTITION, world.now_ms, 1).unwrap() });
        let seq = posted(world.send(direct, bob(), &with_files(17, &[1, 2]))).seq;
        posted(world.send(direct, bob(), &with_files(18, &[2, 3])));
        world.report_bob(direct, &[seq.0 + 1]);
        posted(world.post(direct, bob(), &about(19, EventKind::Deletion, seq.0)));
        for number in [4, 5] {
            world.set_checked(alice(), group, &[picture(number)], true);
        }
    }
    if world.machine.apply_version() >= WITH_RETENTION {
        let seq = world.post_limited(2, direct, bob(), &message(20, "brief"));
        world.post_limited(2, direct, bob(), &about(21, EventKind::Reaction, seq.0));
        world.purge(world.now_ms - 1_050);
        world.now_ms += 2_000;
        world.expire();
    }
    if world.machine.apply_version() >= WITH_VISIBLE_UNREAD {
        edit_and_leave(&mut world, group);
    }
    world.run(ConversationCommand::Gate { number: 1, gate: Gate::AccountSuspended(bob().account) });
    world
}

/// Changes mentions by edits, deletes unread messages, and sets a preference after leaving.
fn edit_and_leave(world: &mut World, group: ConversationId) {
    let writer = WriterId([9; 16]);
    let naming = |post| Post { mentions: vec![AccountRef { account: bob().account }].into(), ..post };
    let root = posted(world.post_as(group, carol(), writer, &message(1, "root"))).seq;
    let extensions = Extensions::default().with_thread(Some(root));
    posted(world.post_as(group, carol(), writer, &Post { extensions, ..message(2, "reply") }));
    let extensions =
        Extensions::default().with_flag(PostExtension::Mentions, true).with_flag(PostExtension::Everyone, true);
    for (no, seq) in [(3, root.0), (4, root.0 + 1)] {
        let edit = naming(Post { extensions: extensions.clone(), ..about(no, EventKind::Edit, seq) });
        posted(world.post_as(group, carol(), writer, &edit));
    }
    posted(world.post_as(group, carol(), writer, &about(5, EventKind::Edit, root.0)));
    posted(world.post_as(group, carol(), writer, &about(6, EventKind::Deletion, root.0)));
    world.change(carol(), group, &[(bob(), Role::None)]);
    let preferences = vec![RowField { id: 1, value: vec![3, 0] }];
    world.run(ConversationCommand::SetPreferences { conversation: group, account: bob().account, preferences });
}

/// The value is that of the released code, which a node of this build runs beside in an upgrade.
#[test]
fn edits_and_deletions_have_their_old_effects_until_the_version_is_raised() {
    let mut world = World::raised_to(WITH_VISIBLE_UNREAD - 1);
    let group = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Admin)]);
    edit_and_leave(&mut world, group);
    let hash = world.machine.state_hash();
    assert_eq!(hash, 0x7063_afcd_b720_764d, "the state hash is {hash:#x}");
}

#[test]
fn rows_and_hash_do_not_depend_on_where_rounds_end() {
    for world in [eventful(World::new()), eventful(World::raised())] {
        for round in [1, 2, 7, 64, world.log.len()] {
            let (store, machine) = world.replay(round);
            assert_eq!(machine.state_hash(), world.machine.state_hash(), "rounds of {round}");
            assert_eq!(store.rows(), world.store.rows(), "rounds of {round}");
        }
    }
}

#[test]
fn a_machine_reloaded_midway_reaches_the_same_state() {
    let world = eventful(World::raised());
    for midway in [1, 3, 100, world.log.len() - 1] {
        let store = crate::store::MemoryStore::new();
        let mut machine = PartitionMachine::load(&store, PARTITION).unwrap();
        let mut effects = Vec::new();
        for (index, data) in (1..).zip(&world.log) {
            if index == midway as u64 {
                store.write(&machine.take_batch()).unwrap();
                machine = PartitionMachine::load(&store, PARTITION).unwrap();
                assert_eq!(machine.applied(), index - 1);
            }
            machine.apply(&store, index, data, &mut effects).unwrap();
        }
        store.write(&machine.take_batch()).unwrap();
        assert_eq!(machine.state_hash(), world.machine.state_hash());
        assert_eq!(store.rows(), world.store.rows());
    }
}

#[test]
fn entries_at_or_below_the_applied_index_are_skipped() {
    let mut world = eventful(World::raised());
    let rows = world.store.rows();
    let hash = world.machine.state_hash();
    let mut effects = Vec::new();
    for (index, data) in (1..).zip(&world.log) {
        world.machine.apply(&world.store, index, data, &mut effects).unwrap();
    }
    world.machine.apply(&world.store, 0, b"not an entry", &mut effects).unwrap();
    assert!(effects.is_empty());
    assert!(world.machine.take_batch().is_empty());
    assert_eq!((world.store.rows(), world.machine.state_hash()), (rows, hash));
}

#[test]
fn different_logs_have_different_hashes() {
    let hash = |text: &str, time: u64, empty: bool| {
        let mut world = World::new();
        world.now_ms = time;
        let id = world.direct(alice(), bob());
        world.say(id, alice(), 1, text);
        if empty {
            world.machine.apply(&world.store, 3, &[], &mut Vec::new()).unwrap();
        }
        world.machine.state_hash()
    };
    let hashes = [hash("a", 1, false), hash("b", 1, false), hash("a", 2, false), hash("a", 1, true)];
    for (index, one) in hashes.iter().enumerate() {
        assert!(!hashes[index + 1..].contains(one));
    }
    assert_eq!(hash("a", 1, false), hashes[0]);
}

/// If this fails, replicas with different binaries would diverge. A change of behaviour needs a new
/// apply version, and the values of the old versions must stay here.
#[test]
fn the_behaviour_of_each_apply_version_is_pinned() {
    assert_eq!((FIRST, ApplyVersions::THIS.highest), (1, 12), "pin the new version beside the old ones");
    let first = eventful(World::new()).machine.state_hash();
    assert_eq!(first, 0xbebd_138a_2d5f_b3df, "the state hash is {first:#x}");
    let eighth = eventful(World::raised_to(8)).machine.state_hash();
    assert_eq!(eighth, 0xbbf6_f44d_b286_21b5, "the state hash is {eighth:#x}");
    let ninth = eventful(World::raised_to(9)).machine.state_hash();
    assert_eq!(ninth, 0x216b_4ee8_3033_1761, "the state hash is {ninth:#x}");
    let tenth = eventful(World::raised_to(10)).machine.state_hash();
    assert_eq!(tenth, 0xe07d_c752_3c4b_768e, "the state hash is {tenth:#x}");
    let eleventh = eventful(World::raised_to(11)).machine.state_hash();
    assert_eq!(eleventh, 0xf3bf_7ec4_f3d5_6930, "the state hash is {eleventh:#x}");
}

/// The value is that of release 0.1.1, for the commands that [`eventful`] lacks.
#[test]
fn the_commands_of_backends_and_operators_are_pinned() {
    let mut world = World::raised_to(WITH_BACKENDS);
    let backend = dave().account;
    let members = vec![(alice().account, Role::Member), (bob().account, Role::Admin)];
    let group = AppGroup { key: "ride".to_owned(), may_create: true, members, ..AppGroup::default() };
    let put = ConversationCommand::App { actor: dave(), change: AppChange::Put(Box::new(group)) };
    let conversation = found(&world.run(put.clone()));
    let command = Box::new(ConversationCommand::CreateDirect { actor: alice(), peer: bob().account });
    found(&world.run(ConversationCommand::OfBackend { backend, command }));

    world.run(ConversationCommand::Gate { number: 2, gate: Gate::Check { backend, is_on: true } });
    let post = |no| post_command(conversation, alice(), writer_of(alice()), &message(no, "checked"));
    let allowed = posted(world.run(post(1).allowed()));
    world.run(post(2));
    for verdict in [Verdict::Unasked, Verdict::Refused] {
        let check = PostCheck { verdict, digest: Some(7) };
        world.run(ConversationCommand::Checked { check, command: Box::new(post(2)) });
    }
    let change = AppChange::DeleteMessage { conversation, seq: allowed.seq };
    world.run(ConversationCommand::App { actor: dave(), change });
    let change = VaultChange::Verifications { replaces: 0, sealed: Bytes::from_static(b"sealed") };
    world.run(ConversationCommand::Vault { actor: alice(), change });

    world.now_ms += 8 * 86_400_000;
    let progress = Progress { error: Some("status 502".to_owned()), ..Progress::default() };
    let records = (1..=3).map(|serial| (AuditId { run: 1, serial }, AuditRecord::default())).collect();
    let take_over = GroupChange::TakeOver { owner: carol().account, demoted: vec![bob().account] };
    for command in [
        ConversationCommand::EventTable { backend, change: EventTableChange::Settle(progress) },
        ConversationCommand::EventTable { backend, change: EventTableChange::Trim { up_to: 1 } },
        ConversationCommand::Audit { batch: AuditBatch { kind: AuditKind::Key, keep: 2, records } },
        ConversationCommand::Group { conversation, change: take_over },
        ConversationCommand::Group { conversation, change: GroupChange::Delete { by: backend } },
    ] {
        assert_eq!(world.run(command.clone()), ConversationOutcome::Done, "{command:?}");
    }
    assert_ne!(found(&world.run(put)), conversation);
    let hash = world.machine.state_hash();
    assert_eq!(hash, 0xe9e2_4d56_3d9c_ceb2, "the state hash is {hash:#x}");
}

/// The value is that of release 0.1.2, for the commands that the other logs lack.
#[test]
fn the_commands_of_teams_desks_and_the_sweep_are_pinned() {
    let mut world = World::raised_to(9);
    let group = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Admin)]);
    edit_and_leave(&mut world, group);
    let edited = world.say(group, alice(), 1, "replaced").seq;
    posted(world.post(group, alice(), &about(2, EventKind::Edit, edited.0)));
    world.raise_to(11);
    let step = backlog_step(&world.store, PARTITION, None).unwrap();
    assert!(!step.changes.is_empty());

    let app = |change| ConversationCommand::App { actor: dave(), change };
    let tagged = |tag: &str, preserve| Oversight { tags: Some([tag.to_owned()].into()), preserve };
    let key = || "ticket".to_owned();
    let members = vec![(alice().account, Role::Member), (bob().account, Role::Member)];
    let ticket = AppGroup { key: key(), may_create: true, members, ..AppGroup::default() };
    let conversation = found(&world.run(app(AppChange::PutWith(Box::new(ticket), tagged("new", None)))));
    let outcome = world.run(import_of_backend(conversation));
    assert!(matches!(outcome, ConversationOutcome::Imported(counts) if counts.messages == 2), "{outcome:?}");
    let reported = world.say(conversation, bob(), 1, "reported").seq;
    world.report_bob(conversation, &[reported.0]);

    let changes = vec![(&Settings::open_field(true)).into()];
    let open = ConversationCommand::ChangeSettings { actor: alice(), conversation: group, changes };
    for command in [
        ConversationCommand::SweepBacklog { step },
        ConversationCommand::Since { version: 11, command: Box::new(open) },
        ConversationCommand::Join { actor: person(7), conversation: group, secret: Join::OPEN },
        app(AppChange::Oversee { conversation, oversight: tagged("open", Some(true)) }),
        app(AppChange::HandOver { key: key(), account: carol().account, role: Role::Admin }),
        app(AppChange::Withdraw { key: key(), account: alice().account }),
    ] {
        assert_eq!(world.run(command.clone()), ConversationOutcome::Done, "{command:?}");
    }
    world.now_ms += 1_000;
    world.say(conversation, bob(), 2, "moves the ticket in the list of its tag");
    world.post(conversation, bob(), &about(3, EventKind::Deletion, reported.0));
    let hash = world.machine.state_hash();
    assert_eq!(hash, 0xde10_aac1_5dae_53cc, "the state hash is {hash:#x}");
}

/// Returns Dave's import of a message and a reply with data.
fn import_of_backend(conversation: ConversationId) -> ConversationCommand {
    let step = |number: u8, details| {
        let post = ImportedPost {
            writer: WriterId([100 + number; 16]),
            kind: EventKind::Message,
            author: bob().account,
            time_ms: number.into(),
            parent: None,
            text: "imported".to_owned(),
            mentions: Vec::new(),
            is_formatted: false,
            is_automatic: false,
        };
        Step::Detailed { post, details: Box::new(details) }
    };
    let data = Some(("refund".to_owned(), "12".to_owned()));
    let reply = MessageDetails { reply_to: Some(WriterId([101; 16])), data, ..MessageDetails::default() };
    let import = Import {
        key: [0; 16],
        creator: dave().account,
        target: Target::OfBackend { conversation },
        time_ms: 1,
        members: Vec::new(),
        steps: vec![step(1, MessageDetails::default()), step(2, reply)],
        append_late: false,
    };
    let readers = [alice().account, bob().account].into_iter().collect();
    ConversationCommand::Import { import: Box::new(import), readers }
}

#[test]
fn an_empty_entry_only_advances_the_index() {
    let mut world = World::new();
    let mut effects = Vec::new();
    world.machine.apply(&world.store, 1, &[], &mut effects).unwrap();
    assert_eq!((world.machine.applied(), effects.len()), (1, 0));
    let batch = world.machine.take_batch();
    assert_eq!(batch.ops.len(), 1);
    world.store.write(&batch).unwrap();
    assert_eq!(read::partition(&world.store, PARTITION).unwrap().unwrap().applied, 1);
    assert!(world.machine.take_batch().is_empty());
}

#[test]
fn a_missing_entry_stops_the_machine() {
    let mut world = World::new();
    let hole = world.machine.apply(&world.store, 2, &[], &mut Vec::new());
    assert_eq!(hole, Err(ApplyError::Hole { expected: 1, got: 2 }));
    assert_eq!(world.machine.apply(&world.store, 1, &[], &mut Vec::new()), Err(ApplyError::Failed));
}

#[test]
fn an_unreadable_entry_stops_the_machine_and_changes_nothing() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let good = post_command(id, alice(), writer_of(alice()), &message(1, "good")).encode();
    let origin = Origin { node: rove_protocol::ids::NodeId(1), ticket: 1 };
    let commands = [Bytes::from(good), Bytes::from_static(&[1, 99])];
    let commands = commands.map(|command| Envelope { origin, command }).to_vec();
    let mut effects = vec![Effect::Members { conversation: id, changes: Vec::new() }];
    let result = world.machine.apply(&world.store, 2, &Batch { time_ms: 1, commands }.encode(), &mut effects);
    assert!(matches!(result, Err(ApplyError::Entry { index: 2, error: CommandError::Command(_) })), "{result:?}");
    assert_eq!(effects.len(), 1, "the valid command has no effect either");
    assert!(world.machine.take_batch().is_empty(), "and nothing is written");
    assert_eq!(world.machine.apply(&world.store, 2, &[], &mut effects), Err(ApplyError::Failed));

    let mut fresh = PartitionMachine::load(&world.store, PARTITION).unwrap();
    let result = fresh.apply(&world.store, 2, &[7, 7], &mut effects);
    assert!(matches!(result, Err(ApplyError::Entry { index: 2, error: CommandError::Batch(_) })), "{result:?}");
}

#[test]
fn a_corrupt_row_stops_the_machine() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "x");
    for (table, key) in [
        ("conversation", keys::conversation(PARTITION, id)),
        ("member", keys::member(PARTITION, id, alice().account)),
        ("writer", keys::writer(PARTITION, id, writer_of(alice()))),
    ] {
        let store = world.store.clone();
        let mut batch = WriteBatch::default();
        batch.put(key, Bytes::from_static(&[1, 0x80]));
        store.write(&batch).unwrap();
        let mut machine = PartitionMachine::load(&store, PARTITION).unwrap();
        let command = post_command(id, alice(), writer_of(alice()), &message(2, "y")).encode().into();
        let data = Batch { time_ms: 1, commands: vec![Envelope { origin: Origin::NONE, command }] }.encode();
        match machine.apply(&store, 3, &data, &mut Vec::new()) {
            Err(ApplyError::Read(ReadError::Corrupt { table: found, .. })) => assert_eq!(found, table),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_state_with_an_unknown_apply_version_is_not_loaded() {
    let world = eventful(World::raised());
    let mut row = read::partition(&world.store, PARTITION).unwrap().unwrap();
    row.apply_version = ApplyVersions::THIS.highest + 1;
    let mut batch = WriteBatch::default();
    batch.put(keys::partition(PARTITION), row.encode(1));
    world.store.write(&batch).unwrap();
    let loaded = PartitionMachine::load(&world.store, PARTITION);
    let why = CannotApply { needed: row.apply_version, has: ApplyVersions::THIS };
    assert_eq!(loaded.err(), Some(ApplyError::ApplyVersion(why)));
}

#[test]
fn hot_rows_are_written_once_per_round() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let posts: Vec<_> = (1..=50).map(|no| post_command(id, alice(), writer_of(alice()), &message(no, "x"))).collect();
    let commands = posts.iter().map(|post| Envelope { origin: Origin::NONE, command: post.encode().into() }).collect();
    let data = Batch { time_ms: 1, commands }.encode();
    world.machine.apply(&world.store, 2, &data, &mut Vec::new()).unwrap();
    assert_eq!(world.machine.pending_rows(), 50 + 2);
    let batch = world.machine.take_batch();
    assert_eq!(batch.ops.len(), 50 + 3, "events, conversation, writer, partition");
    world.store.write(&batch).unwrap();
    assert_eq!(world.conversation(id).head, Seq(51));
}

/// A binary with one more apply version than this one.
const NEWER: ApplyVersions = ApplyVersions { highest: ApplyVersions::THIS.highest + 1, ..ApplyVersions::THIS };

#[test]
fn an_apply_version_is_raised_by_the_log_and_never_lowered() {
    let mut world = World::new();
    world.machine = PartitionMachine::load_with(&world.store, PARTITION, NEWER).unwrap();
    let id = world.direct(alice(), bob());
    let raise = |version| ConversationCommand::Gate { number: 1, gate: Gate::ApplyVersion(version) };
    assert_eq!(world.machine.apply_version(), FIRST, "although the binary supports more");
    let before = world.machine.state_hash();
    assert_eq!(world.run(raise(NEWER.highest)), ConversationOutcome::Done);
    assert_eq!(world.machine.apply_version(), NEWER.highest);
    for lower in [FIRST, NEWER.highest] {
        assert_eq!(world.run(raise(lower)), ConversationOutcome::Done);
    }
    world.say(id, alice(), 1, "after");
    let again = PartitionMachine::load_with(&world.store, PARTITION, NEWER).unwrap();
    assert_eq!(again.apply_version(), NEWER.highest, "the version is part of the state");
    assert_eq!(again.state_hash(), world.machine.state_hash());

    // The two logs differ only in the version that they raise to.
    let mut other = World::new();
    other.direct(alice(), bob());
    assert_eq!(other.machine.state_hash(), before);
    other.run(raise(FIRST));
    let mut raised = World::new();
    raised.machine = PartitionMachine::load_with(&raised.store, PARTITION, NEWER).unwrap();
    raised.direct(alice(), bob());
    raised.run(raise(NEWER.highest));
    assert_ne!(other.machine.state_hash(), raised.machine.state_hash(), "the hash includes the version");
}

#[test]
fn an_older_binary_stops_at_the_entry_that_raises_the_version() {
    let mut world = World::new();
    world.direct(alice(), bob());
    let raise = ConversationCommand::Gate { number: 1, gate: Gate::ApplyVersion(NEWER.highest) }.encode().into();
    let data = Batch { time_ms: 1, commands: vec![Envelope { origin: Origin::NONE, command: raise }] }.encode();
    let refused = world.machine.apply(&world.store, 2, &data, &mut Vec::new());
    let why = CannotApply { needed: NEWER.highest, has: ApplyVersions::THIS };
    assert_eq!(refused, Err(ApplyError::ApplyVersion(why)));
    assert!(world.machine.take_batch().is_empty());
}
