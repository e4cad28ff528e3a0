//! A text that its recipients can read does not hide from the operators.

use rove_protocol::ids::Seq;
use rove_protocol::message::{Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, ReportReason, Role};

use super::support::*;
use crate::apply_version::WITH_READABLE_POSTS;
use crate::command::ConversationCommand;
use crate::conversation::{content, read};

/// Alice posts a text, and then `post`. Only the newest apply version rejects it.
fn assert_rejected_now(post: &Post, code: ErrorCode) {
    let outcome = |version| {
        let mut world = World::raised_to(version);
        let id = world.direct(alice(), bob());
        world.say(id, alice(), 1, "hello");
        world.post(id, alice(), post)
    };
    posted(outcome(WITH_READABLE_POSTS - 1));
    assert_eq!(outcome(WITH_READABLE_POSTS), refused_permanently(2, code), "{post:?}");
}

#[test]
fn rove_6_4_9_a_plain_post_cannot_pose_as_encrypted() {
    for kind in [EventKind::Message, EventKind::Edit, EventKind::Reaction, EventKind::Deletion] {
        let post = |content_type, crypto_epoch| Post { content_type, crypto_epoch, ..about(2, kind, 2) };
        assert_rejected_now(&post(ContentType::Text, 1), ErrorCode::InvalidArgument);
        assert_rejected_now(&post(ContentType::Mls, 0), ErrorCode::InvalidArgument);
        let code = if kind == EventKind::Deletion { ErrorCode::InvalidArgument } else { ErrorCode::WrongEpoch };
        assert_rejected_now(&post(ContentType::Mls, 1), code);
    }
}

#[test]
fn rove_6_4_10_an_edit_of_a_text_is_a_text() {
    for content_type in [ContentType::Text, ContentType::Files, ContentType(99)] {
        let edit = Post { content_type, body: vec![0xff].into(), ..about(2, EventKind::Edit, 2) };
        assert_rejected_now(&edit, ErrorCode::InvalidArgument);
    }
}

#[test]
fn rove_6_11_10_a_report_has_the_last_edit_that_its_reporter_may_see() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member)]);
    let seq = world.say(id, alice(), 1, "hello").seq;
    world.change(alice(), id, &[(carol(), Role::None)]);
    let edit = Post { content_type: ContentType(99), body: "insult".into(), ..about(2, EventKind::Edit, seq.0) };
    let edit = posted(world.post(id, alice(), &edit)).seq;
    let mut reported = |actor, seqs: &[Seq]| -> Vec<String> {
        let (account, seqs, reason) = (alice().account, seqs.to_vec(), ReportReason::Harassment);
        world.run(ConversationCommand::Report {
            actor,
            conversation: id,
            account,
            seqs,
            reason,
            comment: String::new(),
        });
        let (_, row) = read::reports(&world.store, PARTITION, &|_| true, 9).unwrap().pop().unwrap();
        row.events.into_iter().filter_map(|body| content::text(&Event::decode_body(body.into()).unwrap())).collect()
    };
    assert_eq!(reported(bob(), &[seq]), ["", "insult"]);
    assert_eq!(reported(bob(), &[seq, edit]), ["", "insult"]);
    assert_eq!(reported(carol(), &[seq]), [""]);
}
