//! Tests of the deletion and the take-over of a group.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Field, JoinLink, Post};
use rove_protocol::registry::{ErrorCode, EventKind, LineExtension, PostExtension, Role, Setting};

use crate::cluster::placement::ShardMap;
use crate::command::app::{AppChange, AppGroup};
use crate::command::{Actor, ConversationCommand, GroupChange};
use crate::conversation::tests::encryption::{DONE, asking};
use crate::conversation::tests::files::{group, with_files};
use crate::conversation::tests::freeing::picture;
use crate::conversation::tests::support::*;
use crate::conversation::{PartitionMachine, View, read, unfinished_deletions};
use crate::fanout::Held;
use crate::inbox::entries;
use crate::versioned::RowField;

const LINK: [u8; 16] = *b"secret of a link";

fn delete(conversation: ConversationId) -> ConversationCommand {
    ConversationCommand::Group { conversation, change: GroupChange::Delete { by: AccountId(0) } }
}

fn take_over(conversation: ConversationId, owner: Actor, demoted: &[Actor]) -> ConversationCommand {
    let demoted = demoted.iter().map(|actor| actor.account).collect();
    ConversationCommand::Group { conversation, change: GroupChange::TakeOver { owner: owner.account, demoted } }
}

/// Creates a conversation of Dave as a backend, with Bob as an admin.
fn put(world: &mut World) -> ConversationId {
    let members = vec![(bob().account, Role::Admin)];
    let group = AppGroup { key: "ride".to_owned(), may_create: true, members, ..AppGroup::default() };
    found(&world.run(ConversationCommand::App { actor: dave(), change: AppChange::Put(Box::new(group)) }))
}

/// The owner, a former member and an invited account. The erasure reaches their rows last.
fn cast() -> [Actor; 3] {
    [9_001, 9_002, 9_003].map(person)
}

fn text(setting: Setting, text: &str) -> Field {
    Field::from(&RowField { id: setting.0, value: text.into() })
}

/// Returns a group with the word "secret" wherever a text fits. Seq 2 has a file.
fn furnished(members: u64, messages: u64) -> (World, ConversationId) {
    let mut world = World::raised();
    let [owner, former, invited] = cast();
    let title = "secret".to_owned();
    let first = vec![(former.account, Role::Member)];
    let id =
        found(&world.run(ConversationCommand::CreateGroup { actor: owner, nonce: [1; 16], title, members: first }));
    posted(world.send(id, owner, &with_files(1, &[1])));
    world.say(id, former, 1, "secret");
    posted(world.post(id, former, &Post { body: "secret edit".into(), ..about(2, EventKind::Edit, 3) }));
    posted(world.post(id, former, &Post { body: "secret".into(), ..about(3, EventKind::Reaction, 2) }));
    let link = Setting::Link.to(&JoinLink { secret: LINK, until_ms: 0, max_uses: 0, used: 0, approval: false });
    let texts = [Setting::Title, Setting::Topic, Setting::Data].map(|setting| text(setting, r#""secret""#));
    let changes = texts.iter().chain(&[link, picture(2)]).map(Into::into).collect();
    let set = ConversationCommand::ChangeSettings { actor: owner, conversation: id, changes };
    assert_eq!(world.run(world.checked(set, true)), DONE);
    found(&world.change(former, id, &[(former, Role::None)]));
    found(&world.run(asking(change_command(owner, id, &[(invited, Role::Member)]), invited)));
    for some in (0..members).map(|number| (person(100 + number), Role::Member)).collect::<Vec<_>>().chunks(500) {
        found(&world.change(owner, id, some));
    }
    let post = |no| post_command(id, owner, writer_of(owner), &message(no + 2, "secret"));
    world.entry(&(0..messages).map(post).collect::<Vec<_>>());
    (world, id)
}

fn has_secret(world: &World) -> bool {
    world.store.rows().iter().any(|(_, value)| value.windows(6).any(|bytes| bytes == b"secret"))
}

#[test]
fn rove_8_9_1_nobody_reads_or_changes_a_group_while_it_is_erased() {
    let (mut world, conversation) = furnished(600, 0);
    let [owner, _, invited] = cast();
    assert!(world.may_download(conversation, owner, 2, 1));
    assert_eq!(world.run(delete(conversation)), DONE);
    assert!(has_secret(&world) && world.member(conversation, owner).unwrap().is_member(), "the erasure has not ended");
    let head = world.conversation(conversation).head;

    assert_eq!(posted(world.send(conversation, owner, &with_files(1, &[1]))).seq, Seq(2), "a repeat");
    for (no, post) in [(2, message(2, "late")), (3, about(3, EventKind::Deletion, 2))] {
        assert_eq!(world.post(conversation, owner, &post), refused_permanently(no, ErrorCode::Forbidden));
    }
    let changes = vec![(&text(Setting::Title, "back")).into()];
    for command in [
        change_command(owner, conversation, &[(bob(), Role::Owner)]),
        ConversationCommand::ChangeSettings { actor: owner, conversation, changes },
        ConversationCommand::Answer { actor: invited, conversation, accept: true },
        ConversationCommand::Join { actor: bob(), conversation, secret: LINK },
        take_over(conversation, bob(), &[]),
    ] {
        assert_eq!(world.run(command), failed(ErrorCode::NotFound));
    }
    for actor in cast() {
        let view = View::read(&world.store, PARTITION, conversation, actor.account).unwrap().unwrap();
        assert_eq!(read::visible(&view.member, head), Vec::from_iter((actor == owner).then_some((head, head))));
        assert!(!world.may_download(conversation, actor, 2, 1));
    }
    assert_eq!(world.run(ConversationCommand::EraseMember { conversation, account: owner.account, heir: None }), DONE);
    let last = world.events(conversation).pop().unwrap();
    assert!(last.seq == head && last.extensions.has(PostExtension::ConversationDeleted));
}

#[test]
fn rove_8_9_2_present_former_and_invited_members_learn_of_a_deletion() {
    for members in [0, 600] {
        let (mut world, id) = furnished(members, 0);
        let entry = |world: &World, actor: Actor| {
            entries(&world.store, &ShardMap::even(1), actor.account, &[((PARTITION, id), Held::Closed)], &[])
                .unwrap()
                .remove(0)
        };
        let before = cast().map(|actor| (actor, entry(&world, actor).id));
        world.run(delete(id));
        for (actor, known) in before {
            let entry = entry(&world, actor);
            assert!(entry.id > known && entry.line.extensions.get(LineExtension::Deleted.0).is_some());
            assert_eq!((entry.line.role, entry.line.title.as_str()), (Role::None, ""));
        }
    }
}

#[test]
fn rove_8_9_3_limited_steps_erase_everything_also_across_restarts() {
    for (members, messages, steps) in [(2, 30, 0), (509, 0, 1), (0, 505, 1), (1_100, 1_100, 4)] {
        let (mut world, id) = furnished(members, messages);
        let other = world.group(alice(), &[]);
        world.say(other, alice(), 1, "stays");
        assert_eq!(world.run(delete(id)), DONE);
        for _ in 0..steps {
            assert_eq!(unfinished_deletions(&world.store, PARTITION, 9).unwrap(), [id], "{members} {messages}");
            world.machine = PartitionMachine::load(&world.store, PARTITION).unwrap();
            world.run(ConversationCommand::Group { conversation: id, change: GroupChange::Erase });
        }
        assert_eq!(unfinished_deletions(&world.store, PARTITION, 9).unwrap(), []);
        assert!(!has_secret(&world) && world.held().is_empty() && world.used(cast()[0]) == 0);
        assert_eq!(read::members(&world.store, PARTITION, id, AccountId(0), 1).unwrap(), []);
        world.entry(&[delete(id), ConversationCommand::Group { conversation: other, change: GroupChange::Erase }]);
        assert!(world.effects.is_empty() && world.events(other)[1].body == "stays");
        assert_eq!(world.replay(usize::MAX).0.rows(), world.store.rows(), "rounds do not matter");
    }
}

#[test]
fn each_use_of_a_deleted_key_gets_a_new_id_in_the_same_shard() {
    let mut world = World::raised();
    let mut ids = Vec::<ConversationId>::new();
    for _ in 0..3 {
        let id = put(&mut world);
        assert!(ids.iter().all(|old| *old != id && old.shard() == id.shard()));
        ids.push(id);
        world.entry(&[delete(id), delete(ids[0])]);
    }
}

#[test]
fn a_take_over_keeps_the_counts_and_can_be_repeated() {
    let (mut world, id) = group();
    let mut after = |command: ConversationCommand| {
        world.entry(&[command.clone(), command]);
        let row = world.conversation(id);
        (row.head.0, row.member_count, row.owner_count)
    };
    assert_eq!(after(take_over(id, bob(), &[])), (2, 2, 2));
    assert_eq!(after(take_over(id, carol(), &[alice(), bob(), bob(), carol(), dave()])), (4, 3, 1));
    assert_eq!(after(change_command(carol(), id, &[alice(), bob(), carol()].map(|one| (one, Role::None)))), (5, 0, 0));
    assert_eq!(after(take_over(id, alice(), &[])), (7, 1, 1));
}

#[test]
fn a_take_over_spares_keys_back_ends_and_direct_conversations() {
    let mut world = World::with_leaves();
    let encrypted = world.encrypted_group();
    let direct = world.direct(alice(), bob());
    let ride = put(&mut world);
    assert_eq!(world.run(take_over(encrypted, carol(), &[])), failed(ErrorCode::Forbidden));
    assert_eq!(world.run(take_over(encrypted, bob(), &[alice()])), DONE);
    assert_eq!(world.entry(&[take_over(direct, carol(), &[]), delete(direct)]), vec![failed(ErrorCode::NotFound); 2]);
    assert_eq!(world.run(take_over(ride, carol(), &[bob(), dave()])), DONE);
    let roles = [bob(), carol(), dave()].map(|actor| world.member(ride, actor).unwrap().role);
    assert_eq!(roles, [Role::Member, Role::Owner, Role::Owner]);
}
