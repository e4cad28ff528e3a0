//! The events that an entry names for the list.

use rove_protocol::message::{Body as _, LastMessage};
use rove_protocol::registry::{EventKind, LineExtension};

use super::*;
use crate::cluster::placement::ShardMap;
use crate::conversation::tests::support::{self, World, about, alice, bob, carol};

/// Returns the last message and the last notice in Bob's entry.
fn named(world: &World, id: ConversationId) -> [Option<u64>; 2] {
    let wanted = [((support::PARTITION, id), Held::Closed)];
    let line = entries(&world.store, &ShardMap::even(1), bob().account, &wanted, &[]).unwrap().remove(0).line;
    [LineExtension::LastMessage, LineExtension::LastNotice]
        .map(|extension| Some(LastMessage::decode_body(line.extensions.get(extension.0)?.clone()).unwrap().seq.0))
}

#[test]
fn an_entry_names_a_notice_between_the_last_message_and_the_head() {
    for kind in [EventKind::Edit, EventKind::Reaction, EventKind::Deletion] {
        let mut world = World::raised();
        let id = world.group(alice(), &[(bob(), Role::Member)]);
        world.say(id, alice(), 1, "one");
        world.change(alice(), id, &[(carol(), Role::Member)]);
        assert_eq!(named(&world, id), [Some(2), None]);
        world.post(id, alice(), &about(2, kind, 2));
        assert_eq!(named(&world, id), [Some(2), Some(3)]);
        world.say(id, alice(), 3, "two");
        world.post(id, alice(), &about(4, kind, 5));
        assert_eq!(named(&world, id), [Some(5), None]);
    }
}

#[test]
fn after_a_block_an_entry_names_the_last_message_that_it_counts() {
    let mut world = World::raised();
    let id = world.direct(bob(), alice());
    let seen = world.say(id, alice(), 1, "seen").seq.0;
    world.post(id, alice(), &about(2, EventKind::Reaction, seen));
    for no in [3, 4] {
        world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked: true });
        world.say(id, alice(), no, "hidden");
        world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked: false });
        assert_eq!((world.unread(id, bob()), named(&world, id)), (1, [Some(seen), None]));
    }
}
