//! The marks and the typing that a message costs.

use rove_client_core::client::{Action, Command, Event as Input};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::storage::store::{Change, Loaded};
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, DeviceId, PostNo, Seq};
use rove_protocol::message::{Closed, ConversationUp, DatagramUp, Event, InboxLine, Opened};
use rove_protocol::registry::{ErrorCode, StreamType};

use super::deliveries::{line, session, wait};
use super::shell::{Shell, Up, event, opened};
use super::{ROOM, hello};

fn own(seq: u64) -> Event {
    Event { author: AccountId(1), device: DeviceId(1), post_no: PostNo(0), ..event(seq, 1) }
}

fn receive(shell: &mut Shell, event: &Event) {
    shell.down(StreamType::Conversation, event);
    shell.store();
}

fn read(shell: &mut Shell, seq: u64) {
    shell.command(0, Command::MarkRead(ROOM, Seq(seq).into()));
    shell.store();
}

fn confirm(shell: &mut Shell, last: &Event, read: u64) {
    shell.down(StreamType::Inbox, &InboxLine { read: Seq(read), event: None, ..line(ROOM, 2, Standing::Normal, last) });
    shell.store();
}

/// Returns the marks since the last call: delivered and read.
fn marks(shell: &mut Shell) -> Vec<(u64, u64)> {
    let marks = shell.marks().iter().map(|mark| (mark.delivered.0, mark.read.0)).collect();
    shell.up.clear();
    marks
}

/// Returns the starts and stops since the last call.
fn typing(shell: &mut Shell) -> Vec<bool> {
    let frames = shell.actions.drain(..).flat_map(|action| match action {
        Action::SendDatagram { bytes, .. } => datagram_frames(bytes).unwrap(),
        _ => Vec::new(),
    });
    let typing = |frame| match DatagramUp::decode(frame).unwrap() {
        Some(DatagramUp::Typing(typing)) => Some(typing.typing),
        _ => None,
    };
    frames.filter_map(typing).collect()
}

/// Returns a client whose user has read the only message.
fn reader() -> Shell {
    let (mut shell, _) = Shell::in_room(&[]);
    receive(&mut shell, &event(1, 1));
    read(&mut shell, 1);
    wait(&mut shell, 300);
    assert_eq!(marks(&mut shell).last(), Some(&(1, 1)));
    confirm(&mut shell, &event(1, 1), 1);
    wait(&mut shell, 300);
    shell
}

#[test]
fn delivered_waits_for_read_only_while_the_user_keeps_up() {
    let mut shell = reader();
    receive(&mut shell, &event(2, 1));
    wait(&mut shell, 150);
    read(&mut shell, 2);
    assert_eq!(marks(&mut shell), [(2, 2)]);
    wait(&mut shell, 300);
    receive(&mut shell, &event(3, 1));
    assert!(shell.client.next_wake_ms().unwrap() <= shell.now_ms + 200);
    wait(&mut shell, 200);
    assert_eq!(marks(&mut shell), [(3, 2)]);
    wait(&mut shell, 300);
    receive(&mut shell, &event(4, 1));
    assert_eq!(marks(&mut shell), [(4, 2)]);
}

#[test]
fn own_messages_need_a_mark_only_if_the_server_has_not_moved_read() {
    for (read, expected) in [(3, vec![]), (1, vec![(3, 3)])] {
        let mut shell = reader();
        receive(&mut shell, &own(2));
        receive(&mut shell, &own(3));
        wait(&mut shell, 500);
        assert_eq!(marks(&mut shell), []);
        confirm(&mut shell, &own(3), read);
        wait(&mut shell, 500);
        assert_eq!(marks(&mut shell), expected);
    }
}

#[test]
fn a_client_that_waits_for_its_read_position_repeats_one_mark() {
    for command in [|| Command::Settle, || Command::AwaitRead(ROOM)] {
        let mut shell = reader();
        receive(&mut shell, &own(2));
        shell.command(1, command());
        shell.command(2, command());
        assert_eq!(marks(&mut shell), [(2, 2), (2, 2)]);
        confirm(&mut shell, &own(2), 2);
        assert!(shell.done(1).is_some());
    }
}

/// Kills the client after its next writes, and starts another one on the last stored row.
fn restarted(mut shell: Shell) -> Shell {
    let mut conversations = Vec::new();
    while !shell.writes.is_empty() {
        for change in shell.writes.remove(0).iter() {
            if let Change::Conversation(row) = change {
                conversations = vec![(**row).clone()];
            }
        }
        shell.handle(Input::Stored(Ok(())));
    }
    assert_eq!(conversations[0].read, Seq(2));
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    shell.command(0, Command::Start);
    shell
}

fn reconnected(mut shell: Shell) -> Shell {
    let connection = shell.client.session_id().unwrap();
    shell.handle(Input::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
    shell.up.clear();
    wait(&mut shell, 1_000);
    shell
}

fn has_opened(shell: &Shell) -> bool {
    shell.up.iter().any(|(_, frame)| matches!(frame, Up::Conversation(ConversationUp::Open(_))))
}

#[test]
fn a_read_position_is_sent_in_each_session_until_it_is_confirmed() {
    let leaves: [fn(&mut Shell); 2] = [
        |shell| shell.command(0, Command::Release(ROOM)),
        |shell| {
            shell.down(StreamType::Conversation, &Closed { code: ErrorCode::Busy, last_seq: Seq(2) });
            wait(shell, 900);
            assert!(has_opened(shell));
            shell.command(0, Command::Release(ROOM));
        },
    ];
    for (leave, next) in leaves.into_iter().flat_map(|leave| [(leave, restarted as fn(_) -> _), (leave, reconnected)]) {
        for is_confirmed in [false, true] {
            let mut shell = reader();
            receive(&mut shell, &event(2, 1));
            shell.command(0, Command::MarkRead(ROOM, Seq(2).into()));
            assert_eq!(marks(&mut shell), [(2, 2)]);
            leave(&mut shell);
            if is_confirmed {
                let entry = InboxLine { read: Seq(2), ..line(ROOM, 2, Standing::Normal, &event(2, 1)) };
                shell.down(StreamType::Inbox, &entry);
            }
            let mut shell = next(shell);
            session(&mut shell);
            assert_eq!(has_opened(&shell), !is_confirmed);
            if !is_confirmed {
                shell.open_stream(&Opened { read: Seq(1), ..opened(2) });
                assert_eq!(marks(&mut shell), [(2, 2)]);
            }
        }
    }
}

#[test]
fn an_entry_without_the_mark_of_an_ended_stream_causes_another_one() {
    for (is_released, listed, repeats) in [(true, 1, true), (true, 2, false), (false, 1, false)] {
        let mut shell = reader();
        receive(&mut shell, &event(2, 1));
        read(&mut shell, 2);
        assert_eq!(marks(&mut shell), [(2, 2)]);
        if is_released {
            shell.command(0, Command::Release(ROOM));
        }
        confirm(&mut shell, &event(2, 1), listed);
        assert_eq!(has_opened(&shell), repeats);
    }
}

#[test]
fn the_mark_of_an_ended_stream_is_repeated_until_it_is_confirmed() {
    let mut shell = reader();
    receive(&mut shell, &event(2, 1));
    read(&mut shell, 2);
    assert_eq!(marks(&mut shell), [(2, 2)]);
    shell.command(0, Command::Release(ROOM));
    for wait_ms in [5_000, 10_000] {
        wait(&mut shell, wait_ms - 1);
        assert!(!has_opened(&shell));
        assert_eq!(shell.client.next_wake_ms(), Some(shell.now_ms + 1));
        wait(&mut shell, 1);
        assert!(has_opened(&shell));
        shell.open_stream(&Opened { read: Seq(1), ..opened(2) });
        assert_eq!(marks(&mut shell), [(2, 2)]);
    }
    confirm(&mut shell, &event(2, 1), 2);
    wait(&mut shell, 20_000);
    assert!(!has_opened(&shell));
}

#[test]
fn a_mark_is_repeated_although_the_next_stream_has_never_opened() {
    let mut shell = reader();
    receive(&mut shell, &event(2, 1));
    read(&mut shell, 2);
    shell.down(StreamType::Conversation, &Closed { code: ErrorCode::Busy, last_seq: Seq(2) });
    wait(&mut shell, 900);
    shell.command(0, Command::Release(ROOM));
    assert_eq!(marks(&mut shell), [(2, 2)]);
    wait(&mut shell, 5_000);
    assert!(has_opened(&shell));
}

#[test]
fn a_post_replaces_the_end_of_typing_unless_it_may_overtake() {
    for (typed_ms, posts, is_appended, expected) in [
        (500, true, true, vec![true]),
        (500, true, false, vec![true, false]),
        (500, false, false, vec![true, false]),
        (10, true, true, vec![true, false]),
    ] {
        let mut shell = reader();
        shell.command(0, Command::Typing(ROOM, true));
        wait(&mut shell, typed_ms);
        shell.command(0, Command::Typing(ROOM, true));
        shell.command(0, Command::Typing(ROOM, false));
        if posts {
            shell.command(0, hello());
            shell.store();
            assert_eq!(shell.posts(), 1);
            wait(&mut shell, 750);
        }
        if is_appended {
            receive(&mut shell, &own(2));
        }
        wait(&mut shell, 250);
        assert_eq!(typing(&mut shell), expected);
        shell.command(0, Command::Typing(ROOM, true));
        assert_eq!(typing(&mut shell), [true]);
    }
}

#[test]
fn the_end_of_typing_does_not_wait_when_the_user_leaves() {
    for command in [Command::Settle, Command::Release(ROOM)] {
        let mut shell = reader();
        shell.command(0, Command::Typing(ROOM, true));
        wait(&mut shell, 500);
        shell.command(0, Command::Typing(ROOM, false));
        shell.command(0, command);
        assert_eq!(typing(&mut shell), [true, false]);
    }
}
