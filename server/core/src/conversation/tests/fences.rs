//! Fences stop the posts of a client's earlier run.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Body as _;
use rove_protocol::registry::{ErrorCode, EventKind};

use super::support::*;
use crate::command::{Actor, ConversationCommand, ConversationOutcome};

fn post(conversation: ConversationId, actor: Actor, no: u64, fence: u64) -> ConversationCommand {
    let post = message(no, "text").encode_body().into();
    ConversationCommand::FencedPost { conversation, actor, writer: writer_of(actor), post, fence }
}

#[test]
fn rove_6_3_9_a_post_with_an_old_fence_uses_up_no_number() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let first = posted(world.run(post(id, alice(), 1, 0))).seq;
    world.run(ConversationCommand::RaiseFence { conversation: id, account: alice().account });
    assert_eq!(world.run(post(id, alice(), 2, 0)), ConversationOutcome::Fenced(1));
    assert_eq!(posted(world.run(post(id, alice(), 1, 0))).seq, first, "a repeat gets its outcome");
    assert_eq!(posted(world.run(post(id, alice(), 2, 1))).seq, first.next());
    assert_eq!(world.replay(1).1.state_hash(), world.machine.state_hash());
}

#[test]
fn rove_6_4_2_no_post_of_a_copied_store_overtakes_one_whose_number_was_taken() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "from the original");
    world.say(id, alice(), 2, "from the original");
    for no in [1, 2] {
        assert_eq!(world.run(post(id, alice(), no, 0)), refusal(no, ErrorCode::PostNoReused, false, 3));
    }
    assert_eq!(world.run(post(id, alice(), 3, 0)), ConversationOutcome::Fenced(1));
    assert_eq!(world.replay(1).1.state_hash(), world.machine.state_hash());
}

#[test]
fn a_post_that_meets_its_own_cancellation_raises_no_fence() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let cancel = |no| {
        let post = about(no, EventKind::Void, 0).encode_body().into();
        ConversationCommand::FencedPost { conversation: id, actor: alice(), writer: writer_of(alice()), post, fence: 0 }
    };
    world.run(post(id, alice(), 1, 0));
    assert_eq!(world.run(cancel(1)), refusal(1, ErrorCode::PostNoReused, false, 2));
    world.run(cancel(2));
    assert_eq!(world.run(post(id, alice(), 2, 0)), refusal(2, ErrorCode::PostNoReused, false, 3));
    assert_eq!(posted(world.run(post(id, alice(), 3, 0))).seq, Seq(3));
}

#[test]
fn a_fence_stops_neither_other_accounts_nor_older_clients() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    for actor in [alice(), carol()] {
        world.run(ConversationCommand::RaiseFence { conversation: id, account: actor.account });
    }
    assert_eq!(posted(world.run(post(id, bob(), 1, 0))).seq, Seq(2));
    assert_eq!(world.say(id, alice(), 1, "without a fence").seq, Seq(3));
    assert_eq!(world.member(id, carol()), None, "a stranger leaves no row");
}
