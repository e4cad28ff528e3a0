//! Commands for older events that overlap, time out, or outlive their session.

use rove_client_core::client::{Answer, Command, Event as Input};
use rove_client_core::error::Error;
use rove_protocol::frame::put_frame;
use rove_protocol::ids::Seq;
use rove_protocol::message::Page;
use rove_protocol::registry::{ErrorCode, FrameType, StreamType};

use super::ROOM;
use super::deliveries::wait;
use super::jumps::World;
use super::shell::{Shell, event};

/// Returns a client that has the third of three events, and has asked for the first two.
fn scrolling() -> Shell {
    let mut shell = World::new((1..=3).map(|seq| event(seq, 5)).collect(), 2).shell;
    shell.command(1, Command::FetchOlder(ROOM, Seq(3), 2));
    assert_eq!(shell.fetches.len(), 1);
    shell
}

fn serve(shell: &mut Shell) {
    (1..=2).for_each(|seq| shell.down(StreamType::Fetch, &event(seq, 5)));
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(2), head: Seq(3) });
    shell.store();
}

#[test]
fn one_page_answers_all_commands_that_wait_for_it() {
    let mut shell = scrolling();
    shell.command(2, Command::FetchOlder(ROOM, Seq(3), 1));
    serve(&mut shell);
    for call in [1, 2] {
        assert_eq!(shell.done(call).unwrap().unwrap(), Answer::First(Seq(1)));
    }
}

#[test]
fn the_next_session_fetches_the_page_again() {
    let mut shell = scrolling();
    let connection = shell.client.session_id().unwrap();
    shell.handle(Input::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
    wait(&mut shell, 1_000);
    shell.welcome(&[]);
    assert_eq!(shell.fetches.len(), 2);
    serve(&mut shell);
    assert_eq!(shell.done(1).unwrap().unwrap(), Answer::First(Seq(1)));
}

#[test]
fn a_page_is_stored_although_its_command_has_timed_out() {
    let mut shell = scrolling();
    // The node sends frames that the client skips, so the session stays.
    let mut grease = Vec::new();
    put_frame(FrameType(126), &[], &mut grease);
    let result = (0..1_000).find_map(|_| {
        shell.now_ms += 100;
        shell.handle(Input::Received { stream: shell.stream(StreamType::Fetch), bytes: grease.clone().into() });
        shell.done(1)
    });
    assert!(matches!(result, Some(Err(Error::Timeout(_)))), "{result:?}");
    serve(&mut shell);
    assert_eq!(shell.client.conversation(ROOM).unwrap().row.held.floor, Seq(0));
}
