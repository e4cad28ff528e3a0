//! Early data, lost connections, and moves to other nodes.

use rove_client_core::client::{Action, Command, Early, Event, StreamId};
use rove_client_core::types::ConnectionState;
use rove_protocol::ids::{MessageId, PostNo, RequestId, Seq};
use rove_protocol::message::{GoAway, Message, Posted, Response};
use rove_protocol::registry::{ErrorCode, Method, StreamType};

use super::shell::{Shell, alternatives, opened, welcome};
use super::{ROOM, hello};

#[test]
fn late_events_of_a_lost_connection_are_ignored() {
    let (mut shell, old) = Shell::in_room(&["b"]);
    let streams: Vec<StreamId> = shell.streams.keys().copied().collect();
    shell.command(1, hello());
    shell.store();
    shell.handle(Event::ConnectionLost { connection: old, code: ErrorCode::Unavailable, by_peer: false });
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    shell.welcome(&["b"]);
    shell.open_stream(&opened(0));
    shell.store();
    shell.actions.clear();
    shell.up.clear();
    let posted = Posted { post_no: PostNo(1), seq: Seq(1), message_id: MessageId(1), time_ms: 1 };
    for stream in streams {
        shell.handle(Event::Received { stream, bytes: posted.to_frame().into() });
        shell.handle(Event::Sent { stream });
        shell.handle(Event::StreamEnded { stream, code: Some(ErrorCode::Internal) });
    }
    shell.handle(Event::HandshakeDone { connection: old, early_accepted: false });
    shell.handle(Event::Connected { connection: old, early: None });
    shell.handle(Event::ConnectionLost { connection: old, code: ErrorCode::Revoked, by_peer: true });
    assert!(shell.actions.is_empty() && shell.up.is_empty() && shell.writes.is_empty(), "{:?}", shell.actions);
}

#[test]
fn early_data_that_is_rejected_is_sent_again_on_the_same_connection() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    let connection = shell.connections[0].0;
    shell.handle(Event::Connected { connection, early: Some(Early { has_other_addresses: false }) });
    let first: Vec<StreamId> = std::mem::take(&mut shell.streams).into_keys().collect();
    assert_eq!(first.len(), 3, "everything in one flight");
    shell.handle(Event::HandshakeDone { connection, early_accepted: false });
    assert_eq!((shell.streams.len(), shell.connections.len()), (3, 1));
    shell.down(StreamType::Control, &welcome(&[]));
    assert_eq!(shell.client.session_id(), Some(connection));
}

#[test]
fn other_addresses_are_tried_after_a_second_without_an_early_answer() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    let connection = shell.connections[0].0;
    shell.handle(Event::Connected { connection, early: Some(Early { has_other_addresses: true }) });
    shell.now_ms += 999;
    shell.handle(Event::Woke);
    assert_eq!(shell.connections.len(), 1);
    assert_eq!(shell.client.next_wake_ms(), Some(shell.now_ms + 1));
    shell.now_ms += 1;
    shell.handle(Event::Woke);
    assert_eq!((shell.connections[1].1.as_str(), shell.connections[1].2), ("a", false));
}

#[test]
fn a_replaced_session_continues_on_the_new_node_at_once() {
    let (mut shell, old) = Shell::in_room(&["b"]);
    let going = GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives: alternatives(&["b"]).into() };
    shell.down(StreamType::Control, &going);
    let next = shell.connections.last().unwrap().clone();
    assert_eq!(next.1, "b");
    shell.handle(Event::Connected { connection: next.0, early: None });
    shell.actions.clear();
    // The new node notifies the old one before its `Welcome` arrives here.
    shell.handle(Event::ConnectionLost { connection: old, code: ErrorCode::Replaced, by_peer: true });
    shell.down(StreamType::Control, &welcome(&["a"]));
    assert_eq!(shell.client.session_id(), Some(next.0));
    let waits = |action: &Action| matches!(action, Action::Connection(ConnectionState::Disconnected { .. }));
    assert!(!shell.actions.iter().any(waits), "{:?}", shell.actions);
}

#[test]
fn a_client_does_not_return_to_a_node_that_it_has_just_left() {
    let (mut shell, _) = Shell::in_room(&["b", "c"]);
    let mut leave = |others: &[&str]| {
        let alternatives = alternatives(others).into();
        shell.down(StreamType::Control, &GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives });
        let next = shell.connections.last().unwrap().clone();
        shell.handle(Event::Connected { connection: next.0, early: None });
        shell.down(StreamType::Control, &welcome(others));
        shell.now_ms += 1_000;
        next.1
    };
    assert_eq!(leave(&["b", "c"]), "b");
    // `b` does not know yet that `a` is leaving.
    assert_eq!(leave(&["a", "c"]), "c");
    assert_eq!(leave(&["a"]), "a", "there is no other choice");
}

#[test]
fn an_app_in_the_background_tries_no_other_node() {
    let (mut shell, _) = Shell::in_room(&["b"]);
    shell.now_ms += 10_000;
    shell.command(1, Command::Foreground(false));
    shell.command(2, Command::NetworkChanged);
    assert_eq!(shell.connections.len(), 1);
}

#[test]
fn an_app_that_comes_to_the_foreground_connects_at_once() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.command(1, Command::Foreground(false));
    for _ in 0..8 {
        let connection = shell.connections.last().unwrap().0;
        shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
        shell.now_ms = shell.client.next_wake_ms().unwrap();
        shell.handle(Event::Woke);
    }
    let connection = shell.connections.last().unwrap().0;
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
    assert_eq!(shell.connections.len(), 9);
    shell.command(2, Command::Foreground(true));
    assert_eq!(shell.connections.len(), 10);
}

#[test]
fn a_command_waits_longer_on_a_slow_link_and_while_its_answer_flows() {
    for (round_trip_ms, flowing_s, time_out_s) in [(50, 0, 20), (2_000, 0, 60), (50, 40, 52)] {
        let mut shell = Shell::new(&["a"]);
        shell.command(0, Command::Start);
        shell.command(0, Command::Foreground(false));
        let connection = shell.connections[0].0;
        shell.now_ms += 2 * round_trip_ms;
        shell.handle(Event::Connected { connection, early: None });
        shell.now_ms += round_trip_ms;
        shell.down(StreamType::Control, &welcome(&[]));
        shell.command(1, Command::Request(Method::NewTokens, Vec::new().into()));
        let answer =
            Response { id: RequestId(1), code: ErrorCode::None, retry_after_ms: 0, body: vec![0; 30_000].into() };
        let stream = shell.stream(StreamType::Control);
        let frame = answer.to_frame();
        for (second, piece) in (1..=time_out_s).zip(frame.chunks(500)) {
            shell.now_ms += 1_000;
            shell.handle(if second <= flowing_s {
                Event::Received { stream, bytes: piece.to_vec().into() }
            } else {
                Event::Woke
            });
            assert_eq!(shell.done(1).is_some(), second == time_out_s, "{second} of {time_out_s}");
        }
    }
}

#[test]
fn the_first_two_attempts_at_a_cluster_have_the_link_to_themselves() {
    let mut shell = Shell::new(&["a", "b", "c"]);
    shell.command(0, Command::Start);
    while !shell.actions.iter().any(|action| matches!(action, Action::Probe { .. })) {
        shell.now_ms = shell.client.next_wake_ms().unwrap();
        shell.handle(Event::Woke);
    }
    assert_eq!(shell.connections.len(), 3);
}
