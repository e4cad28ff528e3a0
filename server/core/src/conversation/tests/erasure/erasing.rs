//! The texts of deleted messages do not stay in the log.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, Role};

use crate::apply_version::FIRST;
use crate::command::{ConversationOutcome, Effect};
use crate::conversation::erasure_step;
use crate::conversation::tests::support::*;

pub(crate) fn text(post: Post, text: &str) -> Post {
    Post { body: text.as_bytes().to_vec().into(), ..post }
}

/// Returns the texts of all events. `-` stands for an erased one.
pub(crate) fn texts(world: &World, id: ConversationId) -> Vec<String> {
    let text = |event: &Event| match event.content_type {
        ContentType::Erased => {
            assert!(event.body.is_empty() && event.mentions.is_empty());
            "-".to_owned()
        }
        ContentType::System => "system".to_owned(),
        _ => String::from_utf8_lossy(&event.body).into_owned(),
    };
    world.events(id).iter().map(text).collect()
}

#[test]
fn rove_6_8_5_a_deletion_erases_the_message_and_its_edits() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let first = message(1, "a secret");
    let original = posted(world.post(id, alice(), &first));
    let seq = original.seq.0;
    world.say(id, bob(), 1, "other");
    world.post(id, bob(), &text(about(2, EventKind::Reaction, seq), "+1"));
    world.post(id, alice(), &text(about(2, EventKind::Edit, seq), "an edit"));
    assert_eq!(texts(&world, id)[1..], ["", "other", "+1", "an edit"]);
    world.post(id, alice(), &text(about(3, EventKind::Edit, seq), "a later edit"));
    assert_eq!(texts(&world, id)[1..], ["", "other", "+1", "-", "a later edit"]);
    let before = world.events(id);

    world.post(id, alice(), &text(about(4, EventKind::Deletion, seq), ""));
    assert_eq!(texts(&world, id)[1..], ["-", "other", "-", "-", "-", ""]);
    assert!(world.effects.contains(&Effect::Erased { conversation: id }));
    // Another device may edit the message before it receives the deletion.
    world.post(id, alice(), &text(about(5, EventKind::Edit, seq), "too late"));
    assert_eq!(texts(&world, id)[1..], ["-", "other", "-", "-", "-", "", "-"]);

    let fixed = |event: &Event| (event.seq, event.message_id, event.author, event.kind, event.refers_to, event.post_no);
    let after = world.events(id);
    assert!(before.iter().map(fixed).eq(after[..before.len()].iter().map(fixed)), "only texts are erased");
    let repeated = posted(world.post(id, alice(), &first));
    assert_eq!((repeated.seq, repeated.message_id), (original.seq, original.message_id));
}

#[test]
fn rove_6_8_7_a_client_cannot_post_an_erased_message() {
    let erased = |no| Post { content_type: ContentType::Erased, ..message(no, "") };
    let mut world = World::raised_to(FIRST);
    let id = world.direct(alice(), bob());
    posted(world.post(id, alice(), &erased(1)));
    world.raise();
    assert_eq!(world.post(id, alice(), &erased(2)), refusal(2, ErrorCode::InvalidArgument, true, 3));
    world.say(id, alice(), 3, "a text");
    posted(world.post(id, alice(), &erased(1)));
}

#[test]
fn a_deleted_reaction_erases_no_message() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let seq = world.say(id, alice(), 1, "stays").seq.0;
    let reaction = posted(world.post(id, bob(), &text(about(1, EventKind::Reaction, seq), "+1"))).seq.0;
    world.post(id, bob(), &text(about(2, EventKind::Deletion, reaction), ""));
    assert_eq!(texts(&world, id)[1..], ["stays", "-", ""]);
}

#[test]
fn older_apply_versions_erase_nothing() {
    let mut world = World::raised_to(FIRST);
    let id = world.direct(alice(), bob());
    let seq = world.say(id, alice(), 1, "hidden").seq.0;
    world.post(id, alice(), &text(about(2, EventKind::Edit, seq), "hidden too"));
    world.post(id, alice(), &text(about(3, EventKind::Deletion, seq), ""));
    assert_eq!(texts(&world, id)[1..], ["hidden", "hidden too", ""]);
    // A deletion from before the rise can be repeated.
    world.raise();
    world.post(id, alice(), &text(about(4, EventKind::Deletion, seq), ""));
    assert_eq!(texts(&world, id)[1], "-");
}

/// Erases Alice's account in a conversation.
pub(crate) fn erase_alice(world: &mut World, id: ConversationId) {
    let mut next = Some(Seq(1));
    while let Some(from) = next {
        let step = erasure_step(&world.store, PARTITION, id, alice().account, from).unwrap();
        assert!(step.command.is_none_or(|command| world.run(command) == ConversationOutcome::Done));
        next = step.next;
    }
}

#[test]
fn rove_7_12_2_an_erased_account_loses_all_texts_and_others_none() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    for no in 1..=600 {
        world.say(id, alice(), no, "of alice");
        world.say(id, bob(), no, "of bob");
    }
    world.post(id, alice(), &about(601, EventKind::Edit, 2));
    erase_alice(&mut world, id);
    let count = |wanted: &str| texts(&world, id).iter().filter(|text| *text == wanted).count();
    assert_eq!((count("-"), count("of bob"), count("system")), (601, 600, 2));
    let events = world.events(id);
    assert!(events.last().unwrap().extensions.get(PostExtension::AccountErased.0).is_some());
    erase_alice(&mut world, id);
    assert_eq!(world.events(id), events, "a new leader repeats the work");
    assert_eq!(world.replay(7).1.state_hash(), world.machine.state_hash());
}

#[test]
fn the_group_of_an_erased_owner_goes_to_a_member_that_is_still_there() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Admin), (dave(), Role::Admin)]);
    let planned = erasure_step(&world.store, PARTITION, id, alice().account, Seq(1)).unwrap().command.unwrap();
    world.change(carol(), id, &[(carol(), Role::None)]);
    assert_eq!(world.run(planned), failed(ErrorCode::Unavailable));
    erase_alice(&mut world, id);
    assert_eq!(
        [alice(), bob(), dave()].map(|one| world.member(id, one).unwrap().role),
        [Role::None, Role::Member, Role::Owner]
    );
    assert_eq!((world.conversation(id).member_count, world.conversation(id).owner_count), (2, 1));
}

#[test]
fn an_account_is_erased_in_a_group_that_it_has_left() {
    let mut world = World::raised();
    let id = world.group(bob(), &[(alice(), Role::Member)]);
    world.say(id, alice(), 1, "goodbye");
    world.change(alice(), id, &[(alice(), Role::None)]);
    erase_alice(&mut world, id);
    assert_eq!(texts(&world, id), ["system", "-", "system", "system"]);
    assert_eq!(world.conversation(id).member_count, 1);
}
