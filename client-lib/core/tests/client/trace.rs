//! Tests of the trace, which is the record of a connection.

use rove_client_core::client::{Action, Command, Early, Event, TRACE_ENTRIES, TraceEvent};
use rove_client_core::types::Carrier;
use rove_protocol::frame::datagram_frames;
use rove_protocol::message::{DatagramUp, GoAway, HeartbeatAck, Message};
use rove_protocol::registry::{ErrorCode, StreamType};

use super::hello;
use super::shell::{Shell, alternatives, welcome};

/// Creates a client with a session on node `a`. The trace is read from here on.
fn traced(others: &[&str]) -> (Shell, Seen) {
    let (shell, _) = Shell::in_room(others);
    let mut seen = Seen(0);
    assert_eq!(seen.events(&shell), [connecting("a"), connected("a", 0, false, None)]);
    (shell, seen)
}

struct Seen(u64);

impl Seen {
    /// Returns the events since the last call.
    fn events(&mut self, shell: &Shell) -> Vec<TraceEvent> {
        let last = std::mem::replace(&mut self.0, shell.client.trace().last().map_or(0, |entry| entry.number));
        shell.client.trace().into_iter().filter(|entry| entry.number > last).map(|entry| entry.event).collect()
    }
}

fn connecting(node: &str) -> TraceEvent {
    TraceEvent::Connecting { node: node.to_owned(), carrier: Carrier::Quic }
}

fn connected(node: &str, took_ms: u64, early: bool, from: Option<&str>) -> TraceEvent {
    TraceEvent::Connected {
        node: node.to_owned(),
        carrier: Carrier::Quic,
        took_ms,
        early,
        from: from.map(str::to_owned),
    }
}

fn lost(shell: &mut Shell, code: ErrorCode) {
    let connection = shell.connections.last().unwrap().0;
    shell.handle(Event::ConnectionLost { connection, code, by_peer: false });
}

fn answer(shell: &mut Shell) {
    let beats = shell.actions.iter().filter_map(|action| match action {
        Action::SendDatagram { connection, bytes } => Some((*connection, bytes.clone())),
        _ => None,
    });
    let (connection, bytes) = beats.last().unwrap();
    let frame = datagram_frames(bytes).unwrap().remove(0);
    let Some(DatagramUp::Heartbeat(beat)) = DatagramUp::decode(frame).unwrap() else { panic!("no heartbeat") };
    let ack = HeartbeatAck { number: beat.number, inbox_version: 0, presence_version: 0 };
    shell.handle(Event::Datagram { connection, bytes: ack.to_frame().into() });
}

#[test]
fn the_first_answer_after_a_network_change_is_timed() {
    let (mut shell, mut seen) = traced(&[]);
    shell.now_ms += 5_000;
    shell.command(1, Command::NetworkChanged);
    shell.now_ms += 70;
    answer(&mut shell);
    answer(&mut shell);
    assert_eq!(seen.events(&shell), [TraceEvent::NetworkChanged, TraceEvent::Answered { after_ms: 70 }]);
    let times: Vec<u64> = shell.client.trace().iter().map(|entry| entry.time_ms).collect();
    assert_eq!(times, [1_000, 1_000, 6_000, 6_070]);
}

#[test]
fn silence_is_measured_from_the_network_change() {
    let (mut shell, mut seen) = traced(&[]);
    shell.command(1, Command::NetworkChanged);
    shell.now_ms += 2_000;
    shell.handle(Event::Woke);
    shell.now_ms += 70;
    answer(&mut shell);
    let silent = TraceEvent::Silent { others: Vec::new() };
    assert_eq!(seen.events(&shell), [TraceEvent::NetworkChanged, silent, TraceEvent::Answered { after_ms: 2_070 }]);
}

#[test]
fn a_lost_session_is_followed_by_a_wait_and_an_attempt() {
    let (mut shell, mut seen) = traced(&[]);
    shell.now_ms += 60_000;
    lost(&mut shell, ErrorCode::Unavailable);
    let wait_ms = shell.client.next_wake_ms().unwrap() - shell.now_ms;
    let node = "a".to_owned();
    assert_eq!(
        seen.events(&shell),
        [
            TraceEvent::Lost {
                node: node.clone(),
                carrier: Carrier::Quic,
                code: ErrorCode::Unavailable,
                lived_ms: 60_000
            },
            TraceEvent::Waiting { wait_ms }
        ]
    );
    shell.now_ms += wait_ms;
    shell.handle(Event::Woke);
    shell.now_ms += 200;
    lost(&mut shell, ErrorCode::Timeout);
    let failed = TraceEvent::Failed { node, carrier: Carrier::Quic, code: ErrorCode::Timeout, took_ms: 200 };
    assert_eq!(seen.events(&shell)[..2], [connecting("a"), failed]);
}

#[test]
fn the_trace_shows_whether_early_data_was_accepted() {
    for early_accepted in [true, false] {
        let mut shell = Shell::new(&["a"]);
        shell.command(0, Command::Start);
        let connection = shell.connections[0].0;
        shell.handle(Event::Connected { connection, early: Some(Early { has_other_addresses: false }) });
        shell.now_ms += 30;
        shell.handle(Event::HandshakeDone { connection, early_accepted });
        shell.down(StreamType::Control, &welcome(&[]));
        assert_eq!(Seen(0).events(&shell), [connecting("a"), connected("a", 30, early_accepted, None)]);
    }
}

#[test]
fn a_session_leaves_a_draining_node_without_interruption() {
    let (mut shell, mut seen) = traced(&["b"]);
    let going = GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives: alternatives(&["b"]).into() };
    shell.down(StreamType::Control, &going);
    shell.now_ms += 40;
    shell.welcome(&["a"]);
    let leaving = TraceEvent::Leaving { code: ErrorCode::GoingAway, others: vec!["b".to_owned()] };
    assert_eq!(seen.events(&shell), [leaving, connecting("b"), connected("b", 40, false, Some("a"))]);
}

#[test]
fn a_silent_node_is_in_the_trace() {
    for others in [&["b"][..], &[]] {
        let (mut shell, mut seen) = traced(others);
        shell.command(1, hello());
        shell.store();
        shell.now_ms += 1_000;
        shell.handle(Event::Woke);
        shell.now_ms += 300;
        answer(&mut shell);
        let mut expected =
            vec![TraceEvent::Silent { others: others.iter().map(|other| (*other).to_owned()).collect() }];
        expected.extend(others.iter().map(|other| connecting(other)));
        expected.push(TraceEvent::Answered { after_ms: 300 });
        assert_eq!(seen.events(&shell), expected);
    }
}

#[test]
fn commands_of_the_app_are_in_the_trace() {
    let (mut shell, mut seen) = traced(&[]);
    shell.command(1, Command::Foreground(false));
    shell.command(2, Command::Pause);
    shell.command(3, Command::Resume);
    shell.command(4, Command::Close);
    assert_eq!(
        seen.events(&shell),
        [
            TraceEvent::Background,
            TraceEvent::Paused,
            TraceEvent::Resumed,
            connecting("a"),
            TraceEvent::Closed { code: ErrorCode::None }
        ]
    );
}

#[test]
fn repeated_failures_do_not_remove_older_entries() {
    let (mut shell, _) = traced(&[]);
    shell.command(1, Command::NetworkChanged);
    for _ in 0..TRACE_ENTRIES {
        lost(&mut shell, ErrorCode::Unavailable);
        shell.now_ms = shell.client.next_wake_ms().unwrap();
        shell.handle(Event::Woke);
    }
    let trace = shell.client.trace();
    assert!(trace.is_sorted_by(|one, next| one.number < next.number));
    assert_eq!(trace[1].event, TraceEvent::NetworkChanged);
    assert!(matches!(trace[2].event, TraceEvent::Lost { .. }));
    assert_eq!(trace.last().unwrap().event, connecting("a"));

    for call in 0..TRACE_ENTRIES as u64 {
        shell.command(call, Command::Foreground(true));
    }
    assert_eq!(shell.client.trace().len(), TRACE_ENTRIES);
}
