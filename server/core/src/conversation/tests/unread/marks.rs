//! Unread messages, mentions and preferences.

use crate::versioned::RowField;
use rove_protocol::ids::{MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Post};
use rove_protocol::registry::{ErrorCode, EventKind, Role};

use crate::command::{Actor, ConversationCommand, ConversationOutcome, Effect};
use crate::conversation::read;
use crate::conversation::tests::support::*;

fn naming(no: u64, mentioned: &[Actor]) -> Post {
    let mentions = mentioned.iter().map(|actor| AccountRef { account: actor.account }).collect();
    Post { mentions, ..message(no, "you there?") }
}

fn preference(id: u32, value: &[u8]) -> RowField {
    RowField { id, value: value.to_vec() }
}

#[test]
fn only_messages_of_others_are_unread() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    let unread = |world: &World, who| world.conversation(id).messages - world.member(id, who).unwrap().seen;
    world.say(id, alice(), 1, "one");
    world.post(id, alice(), &about(2, EventKind::Reaction, 2));
    world.change(alice(), id, &[(carol(), Role::Member)]);
    world.say(id, alice(), 3, "two");
    assert_eq!((unread(&world, alice()), unread(&world, bob()), unread(&world, carol())), (0, 2, 1));
    world.run(ConversationCommand::MarkRead { conversation: id, account: bob().account, read: Seq(3) });
    assert_eq!(unread(&world, bob()), 1, "the second message is still unread");
    world.say(id, bob(), 1, "an answer to the first");
    assert_eq!(unread(&world, bob()), 1, "an own message does not count");
}

#[test]
fn a_read_mark_has_a_message_id_for_other_devices() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let posted = world.say(id, alice(), 1, "hello");
    assert!(posted.read, "alice had read everything");
    world.run(ConversationCommand::MarkRead { conversation: id, account: bob().account, read: posted.seq });
    let changed = world.member(id, bob()).unwrap().changed;
    assert!(changed > posted.message_id);
    assert_eq!(world.effects, [Effect::Read { conversation: id, account: bob().account, read: posted.seq, changed }]);
    assert!(world.say(id, alice(), 2, "again").message_id > changed, "message ids rise");
}

#[test]
fn mentions_are_kept_until_they_are_read_or_deleted() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    let mentions = |world: &World| -> Vec<u64> {
        world.member(id, bob()).unwrap().mentions.iter().map(|mention| mention.seq.0).collect()
    };
    for no in 1..=4 {
        // Dave is not a member, and alice mentions herself.
        world.post(id, alice(), &naming(no, &[bob(), dave(), alice(), bob()]));
    }
    assert_eq!(mentions(&world), [2, 3, 4, 5]);
    assert!(world.member(id, dave()).is_none() && world.member(id, alice()).unwrap().mentions.is_empty());
    world.post(id, alice(), &about(5, EventKind::Deletion, 4));
    assert_eq!(mentions(&world), [2, 3, 5]);
    world.run(ConversationCommand::MarkRead { conversation: id, account: bob().account, read: Seq(2) });
    assert_eq!(mentions(&world), [3, 5]);
    for no in 6..=50 {
        world.post(id, alice(), &naming(no, &[bob()]));
    }
    assert_eq!(mentions(&world).len(), limits::UNREAD_MENTIONS);
    assert_eq!(mentions(&world).last(), Some(&51));
}

#[test]
fn preferences_are_merged_and_reported_when_they_change() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let set =
        |preferences| ConversationCommand::SetPreferences { conversation: id, account: bob().account, preferences };
    assert_eq!(world.run(set(vec![preference(7, b"x"), preference(1, b"ab")])), ConversationOutcome::Done);
    assert!(matches!(world.effects[..], [Effect::Own { changed, .. }] if changed > MessageId(0)));
    assert_eq!(world.member(id, bob()).unwrap().preferences, [preference(1, b"ab"), preference(7, b"x")]);
    world.run(set(vec![preference(1, b"ab")]));
    assert!(world.effects.is_empty(), "nothing changed");
    world.run(set(vec![preference(1, b""), preference(9, b"")]));
    assert_eq!(world.member(id, bob()).unwrap().preferences, [preference(7, b"x")]);
    let many = (10..10 + limits::PREFERENCES as u32).map(|id| preference(id, b"y")).collect();
    assert_eq!(world.run(set(many)), failed(ErrorCode::LimitExceeded));
    assert_eq!(world.run(set(vec![preference(2, &[0; limits::PREFERENCE + 1])])), failed(ErrorCode::LimitExceeded));
    let of = |actor: Actor| ConversationCommand::SetPreferences {
        conversation: id,
        account: actor.account,
        preferences: vec![preference(1, b"x")],
    };
    assert_eq!(world.run(of(carol())), failed(ErrorCode::NotFound));
}

#[test]
fn settled_pushes_only_advance_for_each_service() {
    let mut world = World::raised();
    for (service, up_to) in [(2, 50), (1, 9), (2, 40), (1, 10)] {
        world.run(ConversationCommand::PushSettled { service, up_to: MessageId(up_to) });
    }
    let settled = read::push_settled(&world.store, PARTITION).unwrap();
    assert_eq!(settled, [(1, MessageId(10)), (2, MessageId(50))]);
}

#[test]
fn events_of_the_first_version_all_count_as_messages() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    for no in 1..=5 {
        world.say(id, alice(), no, "before");
    }
    world.run(ConversationCommand::MarkRead { conversation: id, account: bob().account, read: Seq(4) });
    world.raise();
    world.say(id, alice(), 6, "after");
    let unread = |world: &World| world.conversation(id).messages - world.member(id, bob()).unwrap().seen;
    assert_eq!(unread(&world), 3);
    world.run(ConversationCommand::MarkRead { conversation: id, account: bob().account, read: Seq(5) });
    assert_eq!(unread(&world), 2, "the seq of an old event is its message count");
}
