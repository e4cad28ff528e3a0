//! A text that its recipients can read does not hide from the operators.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, ReportReason, Role};
use rove_protocol::wire::List;

use super::support::*;
use crate::apply_version::{WITH_KIND_ROWS, WITH_READABLE_POSTS};
use crate::command::ConversationCommand;
use crate::conversation::{content, read};

/// Alice posts a text, and then `post`. Only the apply versions from `first` on reject it.
fn assert_rejected_from(first: u16, post: &Post, code: ErrorCode) {
    let outcome = |version| {
        let mut world = World::raised_to(version);
        let id = world.direct(alice(), bob());
        world.say(id, alice(), 1, "hello");
        world.post(id, alice(), post)
    };
    posted(outcome(first - 1));
    for version in first..=WITH_KIND_ROWS {
        assert_eq!(outcome(version), refused_permanently(2, code), "{post:?}");
    }
}

#[test]
fn rove_6_4_9_a_plain_post_cannot_pose_as_encrypted() {
    for kind in [EventKind::Message, EventKind::Edit, EventKind::Reaction, EventKind::Deletion] {
        let post = |content_type, crypto_epoch| Post { content_type, crypto_epoch, ..about(2, kind, 2) };
        assert_rejected_from(WITH_READABLE_POSTS, &post(ContentType::Text, 1), ErrorCode::InvalidArgument);
        assert_rejected_from(WITH_READABLE_POSTS, &post(ContentType::Mls, 0), ErrorCode::InvalidArgument);
        let code = if kind == EventKind::Deletion { ErrorCode::InvalidArgument } else { ErrorCode::WrongEpoch };
        assert_rejected_from(WITH_READABLE_POSTS, &post(ContentType::Mls, 1), code);
    }
}

#[test]
fn rove_6_4_10_an_edit_of_a_text_is_a_text() {
    for content_type in [ContentType::Text, ContentType::Files, ContentType(99)] {
        let edit = Post { content_type, body: vec![0xff].into(), ..about(2, EventKind::Edit, 2) };
        assert_rejected_from(WITH_READABLE_POSTS, &edit, ErrorCode::InvalidArgument);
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
        let account = alice().account;
        let seqs = seqs.to_vec();
        let reason = ReportReason::Harassment;
        world.run(ConversationCommand::Report {
            actor,
            conversation: id,
            account,
            seqs,
            reason,
            comment: String::new(),
        });
        let (_, row) = read::reports(&world.store, PARTITION, rove_protocol::ids::MessageId(0), &|_| true, 9)
            .unwrap()
            .pop()
            .unwrap();
        row.events.into_iter().filter_map(|body| content::text(&Event::decode_body(body.into()).unwrap())).collect()
    };
    assert_eq!(reported(bob(), &[seq]), ["", "insult"]);
    assert_eq!(reported(bob(), &[seq, edit]), ["", "insult"]);
    assert_eq!(reported(carol(), &[seq]), [""]);
}

#[test]
fn rove_6_1_5_a_post_has_a_content_type_of_its_kind() {
    let system = ContentType::System;
    let files = ContentType::Files;
    for (kind, content_type) in
        [(EventKind::Message, system), (EventKind::Deletion, system), (EventKind::Deletion, files)]
    {
        assert_rejected_from(WITH_KIND_ROWS, &Post { content_type, ..about(2, kind, 2) }, ErrorCode::InvalidArgument);
    }
    for (kind, content_type) in [(EventKind::Edit, system), (EventKind::Reaction, system), (EventKind::Reaction, files)]
    {
        let mut world = World::raised_to(WITH_KIND_ROWS);
        let id = world.direct(alice(), bob());
        world.say(id, alice(), 1, "hello");
        posted(world.post(id, alice(), &Post { content_type, ..about(2, kind, 2) }));
        assert_eq!(world.events(id)[2].content_type, ContentType::Text);
    }
}

#[test]
fn rove_6_1_5_a_post_keeps_unknown_extensions_and_those_of_its_kind() {
    let stays = |version, kind, extension: PostExtension| {
        let mut world = World::raised_to(version);
        let id = world.direct(alice(), bob());
        world.say(id, alice(), 1, "hello");
        let extensions = Extensions::default().with_flag(extension, true);
        posted(world.post(id, alice(), &Post { extensions, ..about(2, kind, 2) }));
        world.events(id)[2].extensions.has(extension)
    };
    let of_servers = [PostExtension::Replaced, PostExtension::AccountErased, PostExtension::ConversationDeleted];
    let of_devices = [u32::MAX - 15, u32::MAX - 3, u32::MAX - 1].map(PostExtension);
    for kind in [EventKind::Message, EventKind::Edit, EventKind::Reaction] {
        for forged in of_servers.into_iter().chain(of_devices) {
            assert!(stays(WITH_KIND_ROWS - 1, kind, forged) && !stays(WITH_KIND_ROWS, kind, forged), "{kind} {forged}");
        }
        for allowed in [PostExtension::Automatic, PostExtension(126), PostExtension(u32::MAX - 17)] {
            assert!(stays(WITH_KIND_ROWS, kind, allowed), "{kind} {allowed}");
        }
        assert_eq!(stays(WITH_KIND_ROWS, kind, PostExtension::Forwarded), kind == EventKind::Message);
    }
}

#[test]
fn rove_6_8_17_a_reaction_has_no_room_for_padding() {
    let padding = Extensions::default().with(0x7000, vec![0; limits::REACTION_EXTRAS].into());
    let mentions = List::extended(vec![(AccountRef { account: bob().account }, padding.clone())]);
    let reaction = about(2, EventKind::Reaction, 2);
    for post in [Post { extensions: padding, ..reaction.clone() }, Post { mentions, ..reaction }] {
        assert_rejected_from(WITH_KIND_ROWS, &post, ErrorCode::BodyTooLarge);
    }
}

/// An unknown number passes. So a number that is assigned later needs a new apply version, in which
/// alone the rows apply to it: older nodes still let it pass.
#[test]
fn a_newly_assigned_number_does_not_change_apply_version_11() {
    let expected: [(EventKind, &[u32], &[u32]); 4] = [
        (EventKind::Message, &[16, 18, 20, 22, 26], &[2, 3, 4, 6]),
        (EventKind::Edit, &[4, 10, 16, 18, 22, 26, 28], &[2, 3, 4, 6]),
        (EventKind::Deletion, &[4, 8, 10, 14, 16, 18, 20, 22, 24, 26, 28], &[2, 3, 4, 5, 6]),
        (EventKind::Reaction, &[4, 8, 10, 14, 16, 18, 20, 22, 24, 26, 28], &[2, 3, 4, 5, 6]),
    ];
    let passes = |post: Post| {
        let mut fitted = post.clone();
        content::fit_to_kind(&mut fitted, false, WITH_KIND_ROWS).is_ok() && fitted == post
    };
    for (kind, removed_extensions, foreign_types) in expected {
        for id in 0..=255 {
            let extensions = Extensions::default().with_flag(PostExtension(id), true);
            let stays = id == 3 || (id % 2 == 0 && !removed_extensions.contains(&id));
            assert_eq!(passes(Post { extensions, ..about(2, kind, 2) }), stays, "{kind}: extension {id}");
            let typed = Post { content_type: ContentType(id), ..about(2, kind, 2) };
            assert_eq!(passes(typed), !foreign_types.contains(&id), "{kind}: type {id}");
        }
    }
}
