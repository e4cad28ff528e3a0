//! Posts: their numbers, repeats, message ids and permissions
//! (decisions "Writers", "Outcomes of posts", "Message ids").

use rove_protocol::extension::{Extension, Extensions};
use rove_protocol::ids::{ConversationId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body, Event, Post};
use rove_protocol::registry::{ErrorCode, EventKind, Role};

use super::support::*;
use crate::command::{Actor, ConversationCommand, Effect};
use crate::conversation::read;

#[test]
fn a_post_becomes_the_next_event_with_all_its_fields() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let mut post = message(1, "hello");
    post.refers_to = Seq(1);
    post.crypto_epoch = 9;
    post.mentions = vec![AccountRef { account: bob().account }].into();
    post.extensions = Extensions::new(vec![Extension { id: 62 + 64, value: "grease".into() }]).unwrap();
    let outcome = posted(world.post(id, alice(), &post));
    assert_eq!((outcome.post_no, outcome.seq, outcome.time_ms), (PostNo(1), Seq(2), world.now_ms));

    let event = world.events(id).remove(1);
    assert_eq!((event.seq, event.message_id, event.time_ms), (Seq(2), outcome.message_id, outcome.time_ms));
    assert_eq!((event.author, event.device, event.writer), (alice().account, alice().device, writer_of(alice())));
    assert_eq!((event.post_no, event.kind, event.refers_to), (PostNo(1), EventKind::Message, Seq(1)));
    assert_eq!((event.content_type, event.crypto_epoch), (post.content_type, 9));
    assert_eq!((event.body, event.mentions, event.extensions), (post.body, post.mentions, post.extensions));

    let row = world.conversation(id);
    assert_eq!((row.head, row.last_message_id, row.last_event_time_ms), (Seq(2), outcome.message_id, world.now_ms));
}

#[test]
fn an_event_is_sent_with_the_bytes_that_are_stored() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let outcome = world.say(id, alice(), 1, "hello");
    let stored = read::event(&world.store, PARTITION, id, Seq(2)).unwrap().unwrap();
    let expected = Effect::Event {
        conversation: id,
        seq: Seq(2),
        message_id: outcome.message_id,
        body: stored.body.clone(),
        peers: world.conversation(id).peers,
    };
    assert_eq!(world.effects, [expected]);
    assert_eq!(&Event::decode_body(stored.body).unwrap().body[..], b"hello");
}

#[test]
fn a_repeat_gets_the_same_answer_and_appends_nothing() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let first = world.say(id, alice(), 1, "once");
    world.now_ms += 1_000;
    let again = world.say(id, alice(), 1, "once");
    assert_eq!(first, again);
    assert!(world.effects.is_empty());
    assert_eq!(world.conversation(id).head, Seq(2));
}

#[test]
fn a_repeat_within_one_entry_gets_the_same_answer() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let post = post_command(id, alice(), writer_of(alice()), &message(1, "once"));
    let outcomes = world.entry(&[post.clone(), post]);
    assert_eq!(outcomes[0], outcomes[1]);
    assert_eq!(world.conversation(id).head, Seq(2));
}

#[test]
fn a_used_number_with_other_bytes_is_rejected() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "one thing");
    let before = world.store.rows().len();
    let outcome = world.post(id, alice(), &message(1, "another"));
    assert_eq!(outcome, refusal(1, ErrorCode::PostNoReused, false, 2));
    assert_eq!(world.store.rows().len(), before);
    assert_eq!(world.say(id, alice(), 1, "one thing").seq, Seq(2), "the first post stays");
}

#[test]
fn a_number_after_the_next_is_a_gap_and_is_not_used_up() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    assert_eq!(world.post(id, alice(), &message(2, "too early")), refusal(2, ErrorCode::Gap, false, 1));
    world.say(id, alice(), 1, "first");
    assert_eq!(world.post(id, alice(), &message(3, "too early")), refusal(3, ErrorCode::Gap, false, 2));
    assert_eq!(world.say(id, alice(), 2, "second").seq, Seq(3));
}

#[test]
fn every_outcome_is_remembered_for_ever() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let mut outcomes = Vec::new();
    for no in 1..=200 {
        let post = if no % 7 == 0 { about(no, EventKind::Void, 0) } else { message(no, &format!("number {no}")) };
        outcomes.push((post.clone(), world.post(id, alice(), &post)));
        world.say(id, bob(), no, "in between");
    }
    for (no, (post, outcome)) in (1u64..).zip(&outcomes) {
        let again = world.post(id, alice(), post);
        match post.kind {
            EventKind::Void => assert_eq!(again, refusal(no, ErrorCode::Cancelled, true, 201)),
            _ => assert_eq!(again, *outcome),
        }
        let other = world.post(id, alice(), &message(no, "something else"));
        assert_eq!(other, refusal(no, ErrorCode::PostNoReused, false, 201));
    }
    assert_eq!(world.conversation(id).head, Seq(1 + 200 + 200 - 200 / 7));
}

#[test]
fn a_page_of_outcomes_is_readable_in_the_round_that_fills_it() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let posts: Vec<_> = (1..=65).map(|no| post_command(id, alice(), writer_of(alice()), &message(no, "x"))).collect();
    let mut commands = posts.clone();
    commands.extend(posts);
    let outcomes = world.entry(&commands);
    assert_eq!(outcomes[..65], outcomes[65..]);
}

#[test]
fn a_writer_belongs_to_the_device_that_used_it_first() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "mine");
    let stolen = world.post_as(id, bob(), writer_of(alice()), &message(2, "yours?"));
    assert_eq!(stolen, refusal(2, ErrorCode::WriterTaken, false, 1));
    let other_device = Actor { device: rove_protocol::ids::DeviceId(99), ..alice() };
    let cloned = world.post_as(id, other_device, writer_of(alice()), &message(1, "mine"));
    assert_eq!(cloned, refusal(1, ErrorCode::WriterTaken, false, 1), "not even a repeat");
    assert_eq!(world.say(id, alice(), 2, "still mine").seq, Seq(3));
}

#[test]
fn post_numbers_are_separate_per_writer_and_conversation() {
    let mut world = World::new();
    let one = world.direct(alice(), bob());
    let two = world.direct(alice(), carol());
    world.say(one, alice(), 1, "a");
    world.say(two, alice(), 1, "b");
    let fresh = WriterId([0xee; 16]);
    assert_eq!(posted(world.post_as(one, alice(), fresh, &message(1, "a restored store"))).seq, Seq(3));
    assert_eq!(read::last_post_no(&world.store, PARTITION, one, writer_of(alice())), Ok(PostNo(1)));
    assert_eq!(read::last_post_no(&world.store, PARTITION, one, fresh), Ok(PostNo(1)));
    assert_eq!(read::last_post_no(&world.store, PARTITION, one, WriterId([1; 16])), Ok(PostNo(0)));
}

#[test]
fn a_stranger_cannot_tell_a_conversation_from_a_missing_one() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let rows = world.store.rows().len();
    let nowhere = world.post(ConversationId([9; 16]), carol(), &message(1, "hello?"));
    let stranger = world.post(id, carol(), &message(1, "hello?"));
    assert_eq!(nowhere, refusal(1, ErrorCode::NotFound, false, 1));
    assert_eq!(nowhere, stranger);
    assert_eq!(world.store.rows().len(), rows, "a stranger writes nothing");
}

#[test]
fn posts_of_read_only_and_removed_members_are_rejected() {
    let mut world = World::new();
    let id = world.group(alice(), &[(bob(), Role::ReadOnly), (carol(), Role::Member)]);
    assert_eq!(world.post(id, bob(), &message(1, "may I?")), refused_permanently(1, ErrorCode::Forbidden));
    let before = world.say(id, carol(), 1, "before");
    world.change(alice(), id, &[(carol(), Role::None)]);
    assert_eq!(world.post(id, carol(), &message(2, "after")), refused_permanently(2, ErrorCode::Forbidden));
    assert_eq!(world.say(id, carol(), 1, "before"), before, "recorded outcomes remain after the removal");
    world.change(alice(), id, &[(carol(), Role::Member), (bob(), Role::Member)]);
    assert_eq!(world.post(id, carol(), &message(2, "after")), refusal(2, ErrorCode::Forbidden, true, 3));
    world.say(id, carol(), 3, "back");
    world.say(id, bob(), 2, "at last");
    let seqs: Vec<_> = world.events(id).iter().filter(|event| event.post_no.0 > 0).map(|event| event.seq.0).collect();
    assert_eq!(seqs, [2, 5, 6]);
}

#[test]
fn a_removal_applies_to_later_posts_of_the_same_entry() {
    let mut world = World::new();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    let remove = ConversationCommand::ChangeMembers {
        actor: alice(),
        conversation: id,
        changes: vec![(bob().account, Role::None)],
    };
    let outcomes = world.entry(&[
        post_command(id, bob(), writer_of(bob()), &message(1, "just in time")),
        remove,
        post_command(id, bob(), writer_of(bob()), &message(2, "too late")),
    ]);
    assert_eq!(posted(outcomes[0].clone()).seq, Seq(2));
    assert_eq!(world.conversation(found(&outcomes[1])).head, Seq(3));
    assert_eq!(outcomes[2], refused_permanently(2, ErrorCode::Forbidden));
}

#[test]
fn a_void_uses_up_its_number_and_appends_nothing() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let void = about(1, EventKind::Void, 0);
    assert_eq!(world.post(id, alice(), &void), refused_permanently(1, ErrorCode::Cancelled));
    assert_eq!(world.post(id, alice(), &void), refused_permanently(1, ErrorCode::Cancelled));
    assert_eq!(world.conversation(id).head, Seq(1));
    assert_eq!(world.say(id, alice(), 2, "next").seq, Seq(2));
}

#[test]
fn a_body_is_accepted_up_to_the_limit() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, &"x".repeat(limits::BODY));
    let large = message(2, &"x".repeat(limits::BODY + 1));
    assert_eq!(world.post(id, alice(), &large), refused_permanently(2, ErrorCode::BodyTooLarge));
}

#[test]
fn an_event_that_exceeds_a_frame_is_rejected() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let mut post = message(1, &"x".repeat(limits::BODY));
    let padding = |length| Extensions::new(vec![Extension { id: 2, value: vec![0; length].into() }]).unwrap();
    post.extensions = padding(limits::FRAME - limits::BODY - 20);
    assert!(post.encode_body().len() < limits::FRAME, "the post itself fits");
    assert_eq!(world.post(id, alice(), &post), refused_permanently(1, ErrorCode::BodyTooLarge));
    post.post_no = PostNo(2);
    post.extensions = padding(limits::FRAME - limits::BODY - 200);
    posted(world.post(id, alice(), &post));
}

#[test]
fn unknown_extensions_of_a_post_are_kept_unless_critical() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let mut post = message(1, "?");
    post.extensions = Extensions::new(vec![Extension { id: 7, value: "must".into() }]).unwrap();
    assert_eq!(world.post(id, alice(), &post), refused_permanently(1, ErrorCode::CriticalExtension));
    post.post_no = PostNo(2);
    post.extensions = Extensions::new(vec![Extension { id: 8, value: "may".into() }]).unwrap();
    posted(world.post(id, alice(), &post));
    assert_eq!(world.events(id)[1].extensions, post.extensions);
}

#[test]
fn a_posts_tag_is_bound_to_its_number_and_returned_with_its_event() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let tagged = |tag| Post { extensions: Extensions::with_tag(Some(PostTag([tag; 16]))), ..message(1, "same text") };
    let first = posted(world.post(id, alice(), &tagged(1)));
    assert_eq!(posted(world.post(id, alice(), &tagged(1))), first, "a repeat");
    let other = refusal(1, ErrorCode::PostNoReused, false, 2);
    assert_eq!(world.post(id, alice(), &tagged(2)), other, "another post with the same text");
    assert_eq!(world.post(id, alice(), &message(1, "same text")), other, "and one without a tag");
    // The tag is in the stored event, in the event for online members, and in the event that is
    // read back.
    assert_eq!(world.events(id)[1].extensions.tag(), Some(PostTag([1; 16])));
    let restored = WriterId([0xee; 16]);
    posted(world.post_as(id, alice(), restored, &tagged(3)));
    let Some(Effect::Event { body, .. }) = world.effects.first() else { panic!("{:?}", world.effects) };
    let event = Event::decode_body(body.clone()).unwrap();
    assert_eq!((event.writer, event.extensions.tag()), (restored, Some(PostTag([3; 16]))));
    assert!(body.ends_with(b"\x02\x10\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03\x03"), "verbatim");
}

#[test]
fn only_the_server_creates_system_events() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    for (no, kind) in (1..).zip([EventKind::Created, EventKind::MembersChanged, EventKind::SettingsChanged]) {
        assert_eq!(world.post(id, alice(), &about(no, kind, 0)), refused_permanently(no, ErrorCode::InvalidArgument));
    }
    assert_eq!(world.post(id, alice(), &about(4, EventKind(77), 0)), refused_permanently(4, ErrorCode::Unsupported));
    assert_eq!(world.conversation(id).head, Seq(1));
}

#[test]
fn released_apply_versions_refuse_every_later_kind() {
    for version in [1, 8, 9] {
        let mut world = if version == 1 { World::new() } else { World::raised_to(version) };
        let id = world.direct(alice(), bob());
        for (no, kind) in (1..).zip((10..64).map(EventKind)) {
            let refused = refused_permanently(no, ErrorCode::Unsupported);
            assert_eq!(world.post(id, alice(), &about(no, kind, 0)), refused, "{kind:?} in version {version}");
        }
    }
}

#[test]
fn edits_deletions_and_reactions_need_an_earlier_message() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let mut no = 0;
    let mut refused = |world: &mut World, kind, seq| {
        no += 1;
        let outcome = world.post(id, alice(), &about(no, kind, seq));
        assert_eq!(outcome, refused_permanently(no, ErrorCode::InvalidArgument), "{kind} of {seq}");
    };
    for kind in [EventKind::Edit, EventKind::Deletion, EventKind::Reaction] {
        refused(&mut world, kind, 0);
        refused(&mut world, kind, 1); // the creation
        refused(&mut world, kind, 2); // does not exist yet
        refused(&mut world, kind, u64::MAX);
    }
    refused(&mut world, EventKind::Message, 2);
    let message = posted(world.post(id, alice(), &about(14, EventKind::Message, 1)));
    let edit = posted(world.post(id, alice(), &about(15, EventKind::Edit, message.seq.0)));
    let edit_of_edit = world.post(id, alice(), &about(16, EventKind::Edit, edit.seq.0));
    assert_eq!(edit_of_edit, refused_permanently(16, ErrorCode::InvalidArgument));
}

/// Every row of the table in section 6.8 of the specification.
#[test]
fn rove_6_8_1_kind_target_and_author_decide_what_a_post_may_refer_to() {
    const MESSAGE: EventKind = EventKind::Message;
    const EDIT: EventKind = EventKind::Edit;
    const DELETION: EventKind = EventKind::Deletion;
    const REACTION: EventKind = EventKind::Reaction;
    let mut world = World::new();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member), (dave(), Role::Admin)]);
    let message = world.say(id, bob(), 1, "bob's").seq.0;
    let reaction = posted(world.post(id, bob(), &about(2, REACTION, message))).seq.0;
    let edit = posted(world.post(id, bob(), &about(3, EDIT, message))).seq.0;
    let other = world.say(id, bob(), 4, "deleted").seq.0;
    let deletion = posted(world.post(id, bob(), &about(5, DELETION, other))).seq.0;
    let bad = Some(ErrorCode::InvalidArgument);
    let shut = Some(ErrorCode::Forbidden);
    // Kind, target, and the result if the author of the target, another member or an admin posts
    // it.
    let table = [
        (MESSAGE, 0, [None; 3]),
        (MESSAGE, 1, [None; 3]),
        (MESSAGE, message, [None; 3]),
        (MESSAGE, reaction, [None; 3]),
        (MESSAGE, edit, [None; 3]),
        (MESSAGE, deletion, [None; 3]),
        (EDIT, message, [None, shut, shut]),
        (EDIT, other, [None, shut, shut]),
        (DELETION, message, [None, shut, None]),
        (DELETION, reaction, [None, shut, None]),
        (DELETION, other, [None, shut, None]),
        (REACTION, message, [None; 3]),
        (REACTION, other, [None; 3]),
        (EDIT, reaction, [bad; 3]),
        (REACTION, reaction, [bad; 3]),
        (EDIT, 0, [bad; 3]),
        (DELETION, 0, [bad; 3]),
        (REACTION, 0, [bad; 3]),
        (MESSAGE, 9_999, [bad; 3]),
        (EDIT, 9_999, [bad; 3]),
    ];
    let not_changed_again = [1, edit, deletion]
        .into_iter()
        .flat_map(|seq| [EDIT, DELETION, REACTION].into_iter().map(move |kind| (kind, seq, [bad; 3])));
    let mut numbers = [6, 1, 1];
    for (kind, seq, expected) in table.into_iter().chain(not_changed_again) {
        for ((who, no), code) in [bob(), carol(), dave()].into_iter().zip(&mut numbers).zip(expected) {
            let outcome = world.post(id, who, &about(*no, kind, seq));
            match code {
                None => _ = posted(outcome),
                Some(code) => assert_eq!(outcome, refused_permanently(*no, code), "{kind} of {seq} by {}", who.account),
            }
            *no += 1;
        }
    }
}

#[test]
fn rove_6_3_2_the_first_of_a_post_and_its_void_counts() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let void = |no| about(no, EventKind::Void, 0);
    // The post came first: its void is rejected, and a repeat of the post returns its seq.
    let first = world.say(id, alice(), 1, "too late");
    assert_eq!(world.post(id, alice(), &void(1)), refusal(1, ErrorCode::PostNoReused, false, 2));
    assert_eq!(world.say(id, alice(), 1, "too late"), first);
    // The void came first: the post never appears.
    assert_eq!(world.post(id, alice(), &void(2)), refused_permanently(2, ErrorCode::Cancelled));
    assert_eq!(world.post(id, alice(), &message(2, "in time")), refusal(2, ErrorCode::PostNoReused, false, 3));
    assert_eq!(world.conversation(id).head, first.seq);
}

#[test]
fn authors_edit_messages_and_authors_or_admins_delete_them() {
    let mut world = World::new();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member), (dave(), Role::Admin)]);
    let seq = world.say(id, bob(), 1, "mine").seq.0;
    assert_eq!(world.post(id, carol(), &about(1, EventKind::Edit, seq)), refused_permanently(1, ErrorCode::Forbidden));
    assert_eq!(world.post(id, dave(), &about(1, EventKind::Edit, seq)), refused_permanently(1, ErrorCode::Forbidden));
    assert_eq!(
        world.post(id, carol(), &about(2, EventKind::Deletion, seq)),
        refused_permanently(2, ErrorCode::Forbidden)
    );
    posted(world.post(id, bob(), &about(2, EventKind::Edit, seq)));
    let reaction = posted(world.post(id, carol(), &about(3, EventKind::Reaction, seq)));
    posted(world.post(id, carol(), &about(4, EventKind::Deletion, reaction.seq.0)));
    posted(world.post(id, dave(), &about(2, EventKind::Deletion, seq)));
    posted(world.post(id, bob(), &about(3, EventKind::Deletion, seq)));
}

#[test]
fn an_event_of_the_same_round_can_be_referred_to() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let outcomes = world.entry(&[
        post_command(id, alice(), writer_of(alice()), &message(1, "hello")),
        post_command(id, bob(), writer_of(bob()), &about(1, EventKind::Reaction, 2)),
        post_command(id, alice(), writer_of(alice()), &about(2, EventKind::Edit, 2)),
    ]);
    assert_eq!(outcomes.into_iter().map(|outcome| posted(outcome).seq.0).collect::<Vec<_>>(), [2, 3, 4]);
}

#[test]
fn a_reaction_to_an_invisible_event_is_rejected() {
    let mut world = World::new();
    let id = world.group(alice(), &[]);
    let before = world.say(id, alice(), 1, "before bob").seq.0;
    world.change(alice(), id, &[(bob(), Role::Member)]);
    let outcome = world.post(id, bob(), &about(1, EventKind::Reaction, before));
    assert_eq!(outcome, refused_permanently(1, ErrorCode::InvalidArgument));
}

#[test]
fn a_malformed_post_is_answered_and_uses_up_no_number() {
    let mut world = World::new();
    let id = world.direct(alice(), bob());
    let mut bytes = message(1, "cut").encode_body();
    bytes.truncate(8);
    let outcome = world.run(ConversationCommand::Post {
        conversation: id,
        actor: alice(),
        writer: writer_of(alice()),
        post: bytes.into(),
    });
    assert_eq!(outcome, refusal(1, ErrorCode::Malformed, false, 1));
    assert_eq!(world.say(id, alice(), 1, "whole").seq, Seq(2));
}

#[test]
fn time_never_goes_back_and_message_ids_rise_across_conversations() {
    let mut world = World::new();
    let one = world.direct(alice(), bob());
    let two = world.direct(alice(), carol());
    let mut last = MessageId(0);
    let mut last_time = 0;
    for (no, now) in (1..).zip([5_000, 5_000, 4_000, 0, 6_000, u64::MAX, 7_000]) {
        world.now_ms = now;
        for id in [one, two] {
            let outcome = world.say(id, alice(), no, "tick");
            assert!(outcome.message_id > last && outcome.time_ms >= last_time);
            assert!(i64::try_from(outcome.message_id.0).is_ok(), "positive in an i64, even with a wrong clock");
            assert_eq!(outcome.message_id.shard(), id.shard());
            (last, last_time) = (outcome.message_id, outcome.time_ms);
        }
    }
}
