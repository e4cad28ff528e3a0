//! How a conversation is opened, and requests on the control stream.

use bytes::Bytes;
use rove_client_core::client::{Action, Command, Event, StreamId};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::error::Error;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, MessageId, PartitionId, PostNo, Seq};
use rove_protocol::message::{
    Body, Closed, Confirmed, ControlUp, ConversationUp, InboxLine, Message as _, Response, Typing,
};
use rove_protocol::registry::{ConversationKind, ErrorCode, Method, Role, StreamType};

use super::deliveries::{line, wait};
use super::shell::{Shell, Up, event, opened, welcome};
use super::{BOB, ROOM, hello};

#[test]
fn rove_6_2_6_events_from_the_inbox_do_not_identify_a_log() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
    shell.now_ms += 2_000;
    shell.handle(Event::Woke);
    shell.welcome(&[]);
    let line = InboxLine {
        conversation: ROOM,
        partition: PartitionId(1),
        kind: ConversationKind::Group,
        role: Role::Member,
        title: String::new(),
        peer: AccountId(0),
        head: Seq(2),
        last_message_id: MessageId(2),
        read: Seq(0),
        event: Some(event(2, 1).encode_body().into()),
        extensions: Extensions::default(),
    };
    shell.down(StreamType::Inbox, &line);
    let held = shell.client.conversation(ROOM).unwrap().row.held;
    assert_eq!((held.cursor, held.known.unwrap().seq), (Seq(2), Seq(1)));
    shell.open_stream(&opened(3));
    for seq in [2, 3] {
        shell.down(StreamType::Conversation, &event(seq, 1));
    }
    assert_eq!(shell.client.conversation(ROOM).unwrap().row.held.known.unwrap().seq, Seq(3));
}

#[test]
fn rove_3_1_6_a_frame_that_comes_with_closed_ends_the_session() {
    let (mut shell, _) = Shell::in_room(&[]);
    let mut bytes = Closed { code: ErrorCode::Busy, last_seq: Seq(0) }.to_frame();
    bytes.extend(event(1, 1).to_frame());
    let stream = shell.stream(StreamType::Conversation);
    shell.handle(Event::Received { stream, bytes: bytes.into() });
    let rejects = |action: &Action| matches!(action, Action::Disconnect { code: ErrorCode::FrameUnexpected, .. });
    assert!(shell.actions.iter().any(rejects));
}

#[test]
fn a_long_log_is_opened_near_its_head() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    shell.open_stream(&opened(5_000));
    shell.now_ms += 2_000;
    shell.up.clear();
    shell.handle(Event::Woke);
    let is_near = |frame: &(StreamId, Up)| match &frame.1 {
        Up::Conversation(ConversationUp::Open(open)) => open.after == Seq(4_900),
        _ => false,
    };
    assert!(shell.up.iter().any(is_near), "{:?}", shell.up);
}

#[test]
fn opened_does_not_replace_the_confirmation() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    let connection = shell.connections.last().unwrap().0;
    shell.handle(Event::Connected { connection, early: None });
    // `Opened` overtakes `Welcome`.
    shell.down(StreamType::Conversation, &opened(0));
    shell.command(1, hello());
    shell.store();
    shell.down(StreamType::Control, &welcome(&[]));
    shell.store();
    assert_eq!(shell.posts(), 0);
    shell.down(StreamType::Conversation, &Confirmed { head: Seq(0), last_post_no: PostNo(0) });
    shell.store();
    assert_eq!(shell.posts(), 1);
}

#[test]
fn presence_is_requested_again_after_a_busy_answer() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Watch(vec![BOB]));
    let refused = shell.watches();
    assert_eq!(refused.len(), 1);
    let busy = Response { id: refused[0].0, code: ErrorCode::Busy, retry_after_ms: 0, body: Bytes::new() };
    shell.down(StreamType::Control, &busy);
    assert_eq!(shell.watches().len(), 1);
    // The retry contains the accounts that the app watches by then.
    shell.command(2, Command::Watch(vec![BOB, AccountId(3)]));
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    let accounts: Vec<usize> = shell.watches().into_iter().map(|(_, accounts)| accounts).collect();
    assert_eq!(accounts, [1, 2]);
}

#[test]
fn a_request_is_repeated_after_a_lost_session_and_times_out_after_20_s() {
    let (mut shell, old) = Shell::in_room(&["b"]);
    let requests = |shell: &Shell| {
        shell.up.iter().filter(|(_, frame)| matches!(frame, Up::Control(ControlUp::Request(_)))).count()
    };
    shell.command(1, Command::Request(Method::GetAccounts, Bytes::from_static(&[0])));
    assert_eq!(requests(&shell), 1);
    shell.handle(Event::ConnectionLost { connection: old, code: ErrorCode::Unavailable, by_peer: false });
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    shell.welcome(&["b"]);
    assert_eq!(requests(&shell), 2);
    shell.now_ms += 19_000;
    shell.handle(Event::Woke);
    assert!(matches!(shell.done(1), Some(Err(Error::Timeout(_)))));
}

#[test]
fn the_app_learns_that_typing_ends_with_the_session() {
    let (mut shell, connection) = Shell::in_room(&[]);
    let typing = Typing { conversation: ROOM, account: BOB, typing: true };
    shell.handle(Event::Datagram { connection, bytes: typing.to_frame().into() });
    assert_eq!(shell.client.conversation(ROOM).unwrap().typing(shell.now_ms), [typing.account]);
    shell.actions.clear();
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Timeout, by_peer: false });
    assert!(shell.actions.iter().any(|action| matches!(action, Action::Updated(ROOM))));
}

#[test]
fn an_entry_that_overtakes_the_end_of_a_stream_opens_one_more() {
    // The stream ends at the removal, seq 2. A later entry is from after a return.
    for (listed, has_returned) in [(1, false), (3, true), (5, true)] {
        let (mut shell, _) = Shell::in_room(&[]);
        let ends = |shell: &mut Shell, last_seq| {
            let before = shell.stream(StreamType::Conversation);
            shell.down(StreamType::Conversation, &Closed { code: ErrorCode::Forbidden, last_seq });
            shell.store();
            wait(shell, 2_000);
            let is_member = shell.client.conversation(ROOM).unwrap().row.role == Role::Member;
            (is_member, shell.stream(StreamType::Conversation) != before)
        };
        (1..=2).for_each(|seq| shell.down(StreamType::Conversation, &event(seq, 1)));
        shell.down(StreamType::Inbox, &line(ROOM, 3, Standing::Normal, &event(listed, 1)));
        assert_eq!(ends(&mut shell, Seq(2)), (has_returned, has_returned));
        if has_returned {
            let cursor = shell.client.conversation(ROOM).unwrap().row.held.cursor;
            assert_eq!(ends(&mut shell, cursor), (false, false), "the second stream has known the entry");
        }
    }
}
