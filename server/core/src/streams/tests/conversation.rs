use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{MessageId, Seq};
use rove_protocol::message::{Confirm, Fence, KnownEvent, Limits, Mark, Open, Post, WatchStreamed};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role, StreamMode};

use super::raw;
use super::shell::Bob;
use crate::command::{ConversationCommand, ConversationOutcome, FileCheck};
use crate::conversation::tests::support::{about, alice, bob, failed, message};
use crate::fanout::Held;
use crate::streams::Opening;

#[test]
fn a_stream_begins_with_open() {
    assert!(Opening::new(bob(), &Limits::default(), raw(&Confirm {})).is_err());
}

#[test]
fn a_frame_of_streamed_messages_is_skipped_unread_before_open() {
    let mut frame = raw(&WatchStreamed::new(true));
    assert!(matches!(Opening::new(bob(), &Limits::default(), frame.clone()), Ok(None)));
    frame.body.clear();
    assert!(matches!(Opening::new(bob(), &Limits::default(), frame), Ok(None)));
}

#[test]
fn a_client_that_knows_another_event_gets_log_replaced() {
    let other = |open: Open| open.with_known(Some(KnownEvent { seq: Seq(1), message_id: MessageId(7) }));
    assert_eq!(Bob::open(0, StreamMode::Live, other).err(), Some(ErrorCode::LogReplaced));
}

#[test]
fn old_events_come_from_the_store_and_new_ones_from_the_ring() {
    let mut bob = Bob::behind(2);
    bob.alice_says(3);
    assert_eq!(bob.gets(), "");
    bob.complete_read();
    assert_eq!(bob.gets(), "2, 3, 4");
    assert!(bob.shell.range.is_none());
}

#[test]
fn events_wait_for_room_and_answers_do_not() {
    let mut bob = Bob::behind(0);
    bob.shell.window = 0;
    bob.alice_says(1);
    bob.sends(&message(1, "hi"));
    bob.complete_posts();
    assert_eq!(bob.gets(), "posted 1");
    bob.shell.window = 1;
    assert_eq!([bob.gets(), bob.gets(), bob.gets()], ["2", "3", ""]);
}

#[test]
fn the_ring_does_not_serve_a_text_that_was_erased() {
    let mut bob = Bob::behind(0);
    bob.alice_says(1);
    bob.world.post(bob.id, alice(), &about(2, EventKind::Deletion, 2));
    bob.publish();
    assert_eq!(bob.gets(), "");
    bob.complete_read();
    assert_eq!(bob.gets(), "2, 3");
}

#[test]
fn a_refused_read_and_a_replaced_state_close_the_stream() {
    let mut bob = Bob::behind(1);
    bob.stream.events_read(Err(ErrorCode::Busy), &mut bob.shell);
    assert_eq!(bob.gets(), "closed Busy after 1");
    let mut bob = Bob::behind(0);
    bob.shell.live.end();
    assert_eq!([bob.gets(), bob.gets()], ["closed Behind after 1", ""]);
    assert!(bob.stream.is_done());
}

#[test]
fn a_stream_in_pull_mode_sends_no_events() {
    let mut bob = Bob::open(0, StreamMode::Pull, |open| open).unwrap();
    bob.alice_says(1);
    assert_eq!((bob.gets().as_str(), bob.stream.held()), ("", Held::Pull));
}

#[test]
fn a_removed_member_gets_its_answers_before_closed() {
    let mut bob = Bob::behind(0);
    bob.becomes(Role::None);
    bob.alice_says(1);
    assert_eq!(bob.gets(), "2");
    bob.unread = Some(raw(&message(1, "late")));
    bob.complete_confirmation();
    assert_eq!(bob.gets(), "");
    bob.complete_posts();
    assert_eq!(bob.gets(), "refused 1 Forbidden, closed Forbidden after 2");
}

#[test]
fn a_member_that_is_back_at_the_confirmation_keeps_its_stream() {
    let mut bob = Bob::behind(0);
    bob.becomes(Role::None);
    assert_eq!(bob.gets(), "2");
    bob.alice_says(1);
    bob.becomes(Role::Member);
    bob.complete_confirmation();
    assert_eq!(bob.gets(), "not 3-3, 4");
}

#[test]
fn a_raised_fence_stops_posts_until_the_client_names_it() {
    let mut bob = Bob::behind(0);
    bob.sends(&Fence { number: 0, raise: true });
    bob.sends(&Confirm {});
    bob.complete_confirmation();
    assert_eq!(bob.gets(), "fence 1, confirmed 1");
    for (number, answer) in [(0, "fence 1, refused 1 Unavailable"), (1, "posted 1, 2")] {
        bob.sends(&Fence { number, raise: false });
        bob.sends(&message(1, "hi"));
        bob.complete_posts();
        assert_eq!(bob.gets(), answer);
    }
}

#[test]
fn posts_after_a_limited_one_are_refused_until_it_comes_again() {
    let mut bob = Bob::behind(0);
    for (is_limited, answers) in
        [(true, "refused 1 RateLimited, refused 2 RateLimited"), (false, "posted 1, posted 2, 2, 3")]
    {
        bob.shell.is_limited = is_limited;
        bob.sends(&message(1, "one"));
        bob.shell.is_limited = false;
        bob.sends(&message(2, "two"));
        bob.complete_posts();
        assert_eq!(bob.gets(), answers);
    }
}

#[test]
fn a_deletion_does_not_wait_for_a_limited_repeat() {
    let mut bob = Bob::behind(0);
    let deletion = about(2, EventKind::Deletion, 2);
    for (post, is_limited) in [(message(1, "one"), false), (message(1, "one"), true), (deletion, false)] {
        bob.shell.is_limited = is_limited;
        bob.sends(&post);
        bob.complete_posts();
        assert_eq!(bob.gets().contains("refused"), is_limited);
    }
}

#[test]
fn posts_keep_their_order_while_files_are_checked() {
    let with_file = |post: Post| {
        let file = FileRef { sha256: FileHash([1; 32]), size: 100 };
        Post { extensions: post.extensions.clone().with_files(&[file]), content_type: ContentType::Files, ..post }
    };
    let mut bob = Bob::behind(0);
    for post in [with_file(message(1, "a")), message(2, "b"), with_file(message(3, "c"))] {
        bob.sends(&post);
    }
    assert_eq!((bob.shell.checks, bob.shell.proposed.len()), (1, 0));
    bob.stream.files_checked(Ok(FileCheck { applied: 2, stored: true }), &mut bob.shell);
    assert_eq!((bob.shell.checks, bob.shell.proposed.len()), (2, 2));
    bob.stream.files_checked(Err(ErrorCode::Unavailable), &mut bob.shell);
    bob.complete_posts();
    assert_eq!(bob.gets(), "posted 1, posted 2, refused 3 Unavailable, 2, 3");
}

#[test]
fn a_stream_that_the_client_has_ended_waits_for_its_answers() {
    let mut bob = Bob::behind(0);
    bob.sends(&message(1, "bye"));
    bob.stream.receive(None, &mut bob.shell).unwrap();
    assert!(!bob.stream.is_done());
    bob.complete_posts();
    assert_eq!((bob.gets().as_str(), bob.stream.is_done()), ("posted 1", true));
}

#[test]
fn marks_wait_for_a_turn_or_the_end_and_stop_at_the_head() {
    let mut bob = Bob::behind(2);
    bob.sends(&Mark { delivered: Seq(9), read: Seq(2) });
    assert!(bob.shell.proposed.is_empty());
    bob.stream.take_turn(bob.shell.turn_ms.unwrap(), &mut bob.shell);
    assert_eq!(bob.shell.delivered, Seq(3));
    bob.sends(&Mark { delivered: Seq(9), read: Seq(9) });
    bob.stream.finish(&mut bob.shell);
    assert!(matches!(
        bob.shell.proposed[..],
        [ConversationCommand::MarkRead { read: Seq(2), .. }, ConversationCommand::MarkRead { read: Seq(3), .. }]
    ));
}

#[test]
fn a_receipt_is_sent_once_and_only_if_its_member_shows_it() {
    let mut bob = Bob::behind(0);
    for (read, hides_activity, frames) in [(2, true, ""), (3, false, "read 3"), (3, false, "")] {
        bob.shell.hides_activity = hides_activity;
        bob.shell.live.mark(alice().account, Seq(0), Seq(read));
        assert_eq!(bob.gets(), frames);
    }
}

#[test]
fn a_stream_that_sleeps_through_an_absence_sends_nothing_of_it() {
    let mut bob = Bob::behind(0);
    bob.becomes(Role::None);
    bob.alice_says(1);
    bob.becomes(Role::Member);
    assert_eq!(bob.gets(), "2");
    bob.complete_confirmation();
    assert_eq!(bob.gets(), "not 3-3, 4");
}

#[test]
fn a_second_removal_does_not_reveal_the_first_absence() {
    for sees_first in [true, false] {
        let mut bob = Bob::behind(0);
        bob.becomes(Role::None);
        if sees_first {
            assert_eq!(bob.gets(), "2");
        }
        bob.alice_says(1);
        bob.becomes(Role::Member);
        bob.becomes(Role::None);
        assert_eq!(bob.gets(), if sees_first { "" } else { "closed Behind after 1" });
    }
}

#[test]
fn rove_6_5_4_a_repeated_mark_ends_the_quiet_of_a_stream() {
    let quiet = |read| Held::Quiet(bob(), Seq(read));
    assert_eq!(Bob::behind(0).stream.held(), Held::Live);
    assert_eq!(Bob::open(0, StreamMode::Pull, Open::quiet).unwrap().stream.held(), Held::Pull);
    let mut bob = Bob::open(4, StreamMode::Live, Open::quiet).unwrap();
    let marks = [(2, 2, quiet(2)), (99, 99, quiet(2)), (4, 3, quiet(2)), (4, 3, Held::Live), (5, 5, Held::Live)];
    for (delivered, read, held) in marks {
        bob.sends(&Mark { delivered: Seq(delivered), read: Seq(read) });
        assert_eq!((bob.stream.held(), bob.shell.held), (held, Some(held)));
    }
}

#[test]
fn a_read_position_that_the_node_gives_up_is_proposed_again() {
    let mut bob = Bob::behind(2);
    bob.sends(&Mark { delivered: Seq(3), read: Seq(3) });
    let outcomes = [Err(ErrorCode::Unavailable.into()), Ok(failed(ErrorCode::Revoked)), Ok(ConversationOutcome::Done)];
    for (now_ms, outcome) in [1_000, 2_000, 3_000].into_iter().zip(outcomes) {
        assert!(bob.shell.turn_ms.is_some());
        bob.stream.take_turn(now_ms, &mut bob.shell);
        assert!(matches!(bob.shell.mark.take(), Some(ConversationCommand::MarkRead { read: Seq(3), .. })));
        assert_eq!(bob.shell.turn_ms, None);
        bob.stream.mark_answered(&outcome, &mut bob.shell);
    }
    assert_eq!(bob.shell.turn_ms, None);
}

#[test]
fn a_mark_counts_that_arrives_before_the_stream_knows_of_a_return() {
    let mut bob = Bob::behind(0);
    bob.becomes(Role::None);
    assert_eq!(bob.gets(), "2");
    bob.becomes(Role::Member);
    bob.alice_says(1);
    bob.sends(&Mark { delivered: Seq(4), read: Seq(4) });
    bob.complete_confirmation();
    bob.stream.take_turn(bob.shell.turn_ms.unwrap(), &mut bob.shell);
    assert!(matches!(bob.shell.mark, Some(ConversationCommand::MarkRead { read: Seq(4), .. })));
}
