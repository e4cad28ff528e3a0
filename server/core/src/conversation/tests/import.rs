//! History from another chat system.

use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, MessageId, Seq, WriterId};
use rove_protocol::registry::{Anchor, ErrorCode, EventKind, Role, Setting};

use super::support::*;
use crate::apply_version::{FIRST, WITH_IMPORTED_FILES};
use crate::command::import::{Import, Imported, ImportedPost, Readers, STEP_BYTES, Step, Target};
use crate::command::{ConversationCommand, ConversationOutcome, FileCheck};
use crate::conversation::read;
use crate::push::look::{Members, News};

/// Returns a message of Alice that mentions Bob.
pub(super) fn old(second: u8) -> ImportedPost {
    ImportedPost {
        writer: WriterId([second; 16]),
        kind: EventKind::Message,
        author: alice().account,
        time_ms: u64::from(second) * 1_000,
        parent: None,
        text: "long ago".to_owned(),
        mentions: vec![bob().account],
        is_formatted: false,
        is_automatic: false,
    }
}

pub(super) fn channel(posts: impl IntoIterator<Item = ImportedPost>) -> Import {
    Import {
        key: [1; 16],
        creator: alice().account,
        target: Target::Group { title: "old".to_owned() },
        time_ms: 500,
        members: vec![(bob().account, Role::Member)],
        steps: posts.into_iter().map(Step::Post).collect(),
        append_late: false,
    }
}

pub(super) fn command(import: Import) -> ConversationCommand {
    ConversationCommand::Import {
        import: Box::new(import),
        readers: [alice().account, bob().account].into_iter().collect(),
    }
}

fn import(world: &mut World, import: Import) -> Imported {
    match world.run(command(import)) {
        ConversationOutcome::Imported(imported) => imported,
        other => panic!("{other:?}"),
    }
}

#[test]
fn imported_events_have_old_times_and_present_message_ids() {
    let mut world = World::raised();
    let id = channel([]).conversation();
    world.entry(&[command(channel([1, 3].map(old))), post_command(id, bob(), writer_of(bob()), &message(1, "new"))]);
    let events = world.events(id);
    assert_eq!(events.iter().map(|event| event.time_ms).collect::<Vec<_>>(), [500, 1_000, 3_000, world.now_ms]);
    assert!(events[0].message_id >= MessageId::at_or_after(world.now_ms));
    assert!(events.is_sorted_by(|one, next| one.message_id < next.message_id));
    assert_eq!(read::seq_at(&world.store, PARTITION, id, Anchor::Time, 2_000), Ok(Seq(3)));
}

#[test]
fn a_repeat_adds_only_new_posts_and_undoes_no_change_of_the_members() {
    let mut world = World::raised();
    let id = channel([]).conversation();
    import(&mut world, channel([1].map(old)));
    let both = channel([1, 2].map(old));
    assert_eq!(import(&mut world, both.clone()), Imported { messages: 1, repeated: 1, ..Imported::default() });
    posted(world.post(id, alice(), &about(1, EventKind::Deletion, 2)));
    found(&world.change(alice(), id, &[(bob(), Role::None)]));
    assert_eq!(import(&mut world, both).repeated, 2);
    assert_eq!(world.effects, []);
    found(&world.change(alice(), id, &[(bob(), Role::Member)]));
    import(&mut world, Import { steps: vec![Step::Leave(bob().account)], ..channel([]) });
    assert_eq!(world.effects, []);
    assert_eq!(world.replay(100).1.state_hash(), world.machine.state_hash());
}

#[test]
fn history_is_not_unread_and_not_pushed_but_new_messages_stay_so() {
    let mut world = World::raised();
    let id = channel([]).conversation();
    let of_bob = |world: &World| {
        let news = News::read(&world.store, PARTITION, id, Seq(0)).unwrap().unwrap();
        let looked = news.look(&world.store, (PARTITION, id), Members::After(AccountId(0)), 0, &Offline).unwrap();
        let member = world.member(id, bob()).unwrap();
        (world.conversation(id).unread(bob().account, &member), member.mentions.len(), looked.push.len())
    };
    import(&mut world, channel([old(1), ImportedPost { parent: Some(old(1).writer), ..old(2) }]));
    assert_eq!(world.events(id)[2].extensions.thread(), Some(Seq(2)));
    assert_eq!(of_bob(&world), (0, 0, 0));
    assert!(crate::push::bots::Page::read(&world.store, PARTITION, id, Seq(0)).unwrap().unwrap().messages.is_empty());
    world.say(id, alice(), 1, "new");
    let reaction = ImportedPost { kind: EventKind::Reaction, parent: Some(old(1).writer), ..old(3) };
    assert_eq!(import(&mut world, channel([reaction])).reactions, 1);
    assert_eq!(of_bob(&world), (1, 0, 1));
}

#[test]
fn posts_that_do_not_fit_are_counted_and_times_never_decrease() {
    let mut world = World::raised();
    let posts = [
        old(2),
        old(1),
        ImportedPost { time_ms: u64::MAX, ..old(3) },
        ImportedPost { author: carol().account, ..old(4) },
        ImportedPost { kind: EventKind::Reaction, parent: Some(old(1).writer), ..old(5) },
    ];
    let expected = Imported { messages: 1, late: 1, future: 1, refused: 1, orphaned: 1, ..Imported::default() };
    assert_eq!(import(&mut world, channel(posts)), expected);
    import(&mut world, Import { append_late: true, ..channel([old(1)]) });
    assert_eq!(world.events(channel([]).conversation())[2].time_ms, 2_000);
}

#[test]
fn an_import_never_writes_to_a_conversation_that_it_has_not_created() {
    let mut world = World::raised();
    world.direct(alice(), bob());
    let direct = Import { target: Target::Direct { peer: bob().account }, members: Vec::new(), ..channel([old(1)]) };
    assert_eq!(world.run(command(direct)), failed(ErrorCode::NameTaken));
}

#[test]
fn an_import_waits_for_its_apply_version() {
    assert_eq!(World::raised_to(FIRST).run(command(channel([]))), failed(ErrorCode::Unavailable));
}

#[test]
fn a_full_command_for_the_largest_group_fits_into_the_log() {
    // The numbers of accounts grow by 100 a second.
    let century = 36_525 * 86_400 * 100;
    let members = u64::from(rove_protocol::limits::MEMBERS);
    let readers = (1..=members).map(|number| AccountId(number * century / members)).collect();
    let import = Box::new(channel([ImportedPost { text: "x".repeat(STEP_BYTES), ..old(1) }]));
    assert!(ConversationCommand::Import { import, readers }.encode().len() <= 64 * 1024);
}

#[test]
fn a_post_that_a_right_has_stopped_is_imported_by_a_later_run() {
    let mut world = World::raised();
    let id = channel([]).conversation();
    import(&mut world, channel([]));
    for (role, messages) in [(Role::Admin, 0), (Role::Member, 1)] {
        world.set(alice(), id, &[Setting::MayPost.to(&role)]);
        let of_bob = Import { append_late: true, ..channel([ImportedPost { author: bob().account, ..old(1) }]) };
        assert_eq!(import(&mut world, of_bob).messages, messages);
    }
}

#[test]
fn direct_messages_are_skipped_during_a_block() {
    let mut world = World::raised();
    world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked: true });
    let direct = Import { target: Target::Direct { peer: bob().account }, members: Vec::new(), ..channel([old(1)]) };
    assert_eq!(import(&mut world, direct), Imported { refused: 1, ..Imported::default() });
}

#[test]
fn split_commands_keep_their_steps_and_fit_into_the_log() {
    let whole = channel((0..=255).map(|second| ImportedPost { text: "x".repeat(999), ..old(second) }));
    for (members, commands) in [(2, 6), (10_000, 15)] {
        let readers: Readers = (1..=members).map(|number| AccountId(number << 25)).collect();
        let parts = whole.clone().split(&readers);
        assert_eq!(parts.len(), commands);
        assert!(parts.iter().flat_map(|part| &part.steps).eq(&whole.steps));
        assert!(parts.iter().flat_map(|part| &part.members).eq(&whole.members));
        for part in parts {
            let command = ConversationCommand::Import { import: Box::new(part), readers: readers.clone() };
            assert!(command.encode().len() <= 64 * 1024 && command.first_version() <= WITH_IMPORTED_FILES);
        }
    }
}

#[test]
fn a_command_with_files_is_applied_only_if_the_voters_have_them() {
    let mut world = World::raised();
    let id = channel([]).conversation();
    let file = FileRef { sha256: FileHash([7; 32]), size: 99 };
    let steps = vec![Step::Files { post: old(1), files: vec![file], body: b"body".to_vec() }, Step::Post(old(2))];
    let plain = command(Import { steps, ..channel([]) });
    let checked = |stored| ConversationCommand::WithFiles {
        check: FileCheck { applied: 0, stored },
        command: Box::new(plain.clone()),
    };
    assert_eq!(checked(true).first_version(), WITH_IMPORTED_FILES);
    assert_eq!(world.run(plain.clone()), ConversationOutcome::Failed(ErrorCode::Unavailable));
    assert_eq!(world.run(checked(false)), ConversationOutcome::Failed(ErrorCode::FileMissing));
    for (messages, repeated) in [(2, 0), (0, 2)] {
        let expected = Imported { messages, repeated, ..Imported::default() };
        assert_eq!(world.run(checked(true)), ConversationOutcome::Imported(expected));
    }
    assert_eq!(world.events(id)[1].extensions.files(), Ok(vec![file]));
    assert_eq!(read::file(&world.store, PARTITION, id, file.sha256).unwrap().unwrap().holders, 1);
    assert_eq!(world.replay(100).1.state_hash(), world.machine.state_hash());
}
