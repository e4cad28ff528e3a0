//! Tests of both streams, on a partition with a group of alice and bob.

mod check;
mod conversation;
mod fetch;
mod shell;

use rove_protocol::frame::{RawFrame, datagram_frames};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Message;
use rove_protocol::registry::{ErrorCode, Role};

use super::Lookup;
use crate::conversation::View;
use crate::conversation::tests::support::{PARTITION, World, alice, bob};

/// Returns a group with its first event and some messages of alice.
fn group(messages: u64) -> (World, ConversationId) {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    for no in 1..=messages {
        world.say(id, alice(), no, "hello");
    }
    (world, id)
}

fn view_of_bob(world: &World, id: ConversationId) -> View {
    View::read(&world.store, PARTITION, id, bob().account).unwrap().unwrap()
}

fn raw(message: &impl Message) -> RawFrame {
    datagram_frames(message.to_frame().into()).unwrap().remove(0)
}

#[test]
fn a_lookup_fails_only_after_the_replica_has_caught_up() {
    let (world, id) = group(1);
    let twice = |seen, view: Option<View>| {
        let mut lookup = Lookup::new(Seq(seen));
        [(); 2].map(|()| lookup.judge(view.clone().map(|view| (view, ()))).map(|result| result.map(drop)))
    };
    assert_eq!(twice(2, Some(view_of_bob(&world, id)))[0], Some(Ok(())));
    assert_eq!(twice(3, Some(view_of_bob(&world, id))), [None, Some(Err(ErrorCode::LogReplaced))]);
    assert_eq!(twice(0, None), [None, Some(Err(ErrorCode::NotFound))]);
}
