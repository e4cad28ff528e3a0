//! The outcome of a post that was on its way when the account left, or the group was deleted.

use rove_client_core::client::{Action, Command, Event as Input};
use rove_client_core::outbox::Outcome;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::message::{Closed, Confirmed, ConversationUp, Event, Message as _, Opened, Posted, Refused};
use rove_protocol::registry::{ErrorCode, Role, StreamType};

use super::deleted::deletion;
use super::deliveries::{synced, wait};
use super::shell::{Shell, Up, event, opened};
use super::{ROOM, hello};

const REFUSED: Outcome = Outcome::Refused(ErrorCode::Forbidden);
const POSTED: Outcome = Outcome::Posted { seq: Seq(1), message_id: MessageId(1), time_ms: 1 };

/// The ways in which a copy of the post can stay in a node.
const LOSSES: [fn(&mut Shell); 2] = [
    |shell| receive(shell, &[refused(ErrorCode::Unavailable, false)]),
    |shell| {
        receive(shell, &[closed(ErrorCode::Behind)]);
        receive(shell, &[left()]);
    },
];

fn closed(code: ErrorCode) -> Vec<u8> {
    Closed { code, last_seq: Seq(0) }.to_frame()
}

fn left() -> Vec<u8> {
    Opened { role: Role::None, ..opened(0) }.to_frame()
}

fn confirmed(head: u64, last_post_no: u64) -> Vec<u8> {
    Confirmed { head: Seq(head), last_post_no: PostNo(last_post_no) }.to_frame()
}

fn refused(code: ErrorCode, consumed: bool) -> Vec<u8> {
    let expected = PostNo(1 + u64::from(consumed));
    Refused { post_no: PostNo(1), code, consumed, expected, retry_after_ms: 0 }.to_frame()
}

fn answers() -> [(Vec<u8>, Outcome); 2] {
    let posted = Posted { post_no: PostNo(1), seq: Seq(1), message_id: MessageId(1), time_ms: 1 };
    [(posted.to_frame(), POSTED), (refused(ErrorCode::Forbidden, true), REFUSED)]
}

/// Delivers frames at once, and leaves time for a new stream.
fn receive(shell: &mut Shell, frames: &[Vec<u8>]) {
    shell.up.clear();
    let stream = shell.stream(StreamType::Conversation);
    shell.handle(Input::Received { stream, bytes: frames.concat().into() });
    shell.store();
    wait(shell, 400);
}

fn has_sent(shell: &Shell, is_it: fn(&ConversationUp) -> bool) -> bool {
    shell.up.iter().any(|(_, up)| matches!(up, Up::Conversation(frame) if is_it(frame)))
}

fn outcome(shell: &Shell) -> Option<Outcome> {
    shell.actions.iter().find_map(|action| match action {
        Action::Ended { outcome, .. } => outcome.clone().ok(),
        _ => None,
    })
}

fn with_sent_post() -> Shell {
    let mut shell = synced();
    shell.command(0, Command::Open(ROOM));
    receive(&mut shell, &[opened(0).to_frame(), confirmed(0, 0)]);
    shell.command(1, hello());
    shell.store();
    assert_eq!(shell.posts(), 1);
    shell
}

/// Returns a client that has just opened the stream on which it asks.
fn asking(lose: fn(&mut Shell)) -> Shell {
    let mut shell = with_sent_post();
    lose(&mut shell);
    receive(&mut shell, &[closed(ErrorCode::Forbidden)]);
    assert_eq!((outcome(&shell), shell.posts()), (None, 0));
    assert!(has_sent(&shell, |frame| matches!(frame, ConversationUp::Fence(fence) if fence.raise)));
    shell
}

#[test]
fn a_post_that_may_be_on_its_way_is_refused_only_behind_a_fence() {
    for (lose, at_once) in LOSSES.into_iter().flat_map(|lose| [(lose, 1), (lose, 3)]) {
        let mut shell = asking(lose);
        receive(&mut shell, &[left(), closed(ErrorCode::Forbidden)]);
        assert_eq!(outcome(&shell), None, "nothing is confirmed");
        for frames in [left(), confirmed(0, 0), closed(ErrorCode::Forbidden)].chunks(at_once) {
            receive(&mut shell, frames);
        }
        assert_eq!(outcome(&shell), Some(REFUSED));
    }
}

#[test]
fn a_copy_that_enters_the_log_after_a_return_counts_as_posted() {
    for lose in LOSSES {
        let mut shell = asking(lose);
        let tag = shell.client.conversation(ROOM).unwrap().outbox.pending()[0].tag;
        let mut own = Event { author: AccountId(1), device: DeviceId(1), writer: WriterId([1; 16]), ..event(1, 5) };
        own.extensions = Extensions::with_tag(tag);
        receive(&mut shell, &[opened(1).to_frame(), confirmed(1, 1), own.to_frame()]);
        assert_eq!(outcome(&shell), Some(POSTED));
    }
}

#[test]
fn a_used_number_without_a_visible_event_gets_the_servers_answer() {
    // The server may also close the stream again.
    for (answer, expected) in answers().into_iter().chain([(closed(ErrorCode::Forbidden), REFUSED)]) {
        let mut shell = asking(LOSSES[0]);
        receive(&mut shell, &[left(), confirmed(0, 1), closed(ErrorCode::Forbidden)]);
        assert!(has_sent(&shell, |frame| matches!(frame, ConversationUp::Open(open) if open.retracts())));
        receive(&mut shell, &[left(), confirmed(0, 1)]);
        assert_eq!((outcome(&shell), shell.posts()), (None, 1));
        receive(&mut shell, &[answer]);
        assert_eq!(outcome(&shell), Some(expected));
    }
}

#[test]
fn no_question_is_asked_without_a_copy() {
    let mut shell = with_sent_post();
    receive(&mut shell, &[closed(ErrorCode::Forbidden)]);
    assert_eq!(outcome(&shell), Some(REFUSED));
}

#[test]
fn a_post_whose_answer_a_deletion_overtakes_gets_its_outcome() {
    for (answer, expected) in answers() {
        let mut shell = with_sent_post();
        shell.down(StreamType::Inbox, &deletion());
        wait(&mut shell, 400);
        assert_eq!((outcome(&shell), shell.posts()), (None, 2));
        receive(&mut shell, &[opened(9).to_frame(), event(1, 5).to_frame(), answer]);
        assert_eq!(outcome(&shell), Some(expected));
        assert!(!has_sent(&shell, |_| true));
        let conv = shell.client.conversation(ROOM).unwrap();
        assert!(conv.is_absent() && conv.last.is_none());
        assert_eq!(conv.outbox.pending().len(), usize::from(expected == REFUSED));
    }
}
