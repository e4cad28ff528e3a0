//! Pausing and closing a client.

use bytes::Bytes;
use rove_client_core::client::{Action, Answer, CallId, Command, Event, Now};
use rove_client_core::error::Error;
use rove_protocol::ids::Seq;
use rove_protocol::message::{ControlUp, Suspend};
use rove_protocol::registry::{ClientState, Method, StreamType};

use super::shell::{Shell, Up, event, opened};
use super::{ROOM, hello};

#[test]
fn every_close_command_is_answered() {
    let (mut shell, _) = Shell::in_room(&[]);
    let now = Now { clock_ms: shell.now_ms, wall_ms: 0, random: [0; 32] };
    for call in [1, 2] {
        shell.client.handle(Event::Command { call: CallId(call), command: Command::Close }, now);
    }
    shell.handle(Event::Woke);
    shell.store();
    assert!(shell.client.is_closed() && shell.done(1).is_some() && shell.done(2).is_some());
}

#[test]
fn a_paused_client_does_not_use_the_store() {
    let (mut shell, _) = Shell::in_room(&["b"]);
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.command(1, Command::Pause);
    let leaving = Up::Control(ControlUp::Suspend(Suspend { state: ClientState::Leaving }));
    assert!(shell.up.iter().any(|(_, frame)| *frame == leaving));
    assert!(shell.done(1).is_none(), "an event is being written");
    shell.store();
    assert!(matches!(shell.done(1), Some(Ok(Answer::Done))));

    shell.command(2, hello());
    shell.command(3, Command::Timeline(ROOM, Seq(u64::MAX), 10));
    shell.now_ms += 3_600_000;
    shell.handle(Event::Woke);
    let connections = shell.connections.len();
    assert!(shell.writes.is_empty() && shell.done(2).is_none() && shell.client.next_wake_ms().is_none());
    assert!(!shell.actions.iter().any(|action| matches!(action, Action::Read { .. })));

    shell.command(4, Command::Resume);
    assert_eq!((shell.connections.len(), shell.writes.len()), (connections + 1, 1));
    shell.store();
    assert!(matches!(shell.done(2), Some(Ok(Answer::Queued(..)))));
    shell.welcome(&["b"]);
    shell.open_stream(&opened(1));
    shell.store();
    assert_eq!(shell.posts(), 1);
}

#[test]
fn a_pause_does_not_wait_for_a_page_of_history() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::FetchOlder(ROOM, Seq(u64::MAX), 10));
    shell.command(2, Command::Request(Method::GetAccounts, Bytes::from_static(&[0])));
    shell.command(3, Command::Pause);
    shell.store();
    assert!(shell.done(3).is_some());
    // The request gets its full timeout after the pause.
    shell.now_ms += 3_600_000;
    shell.command(4, Command::Resume);
    assert!(shell.done(2).is_none());
    shell.welcome(&[]);
    assert!(shell.up.iter().any(|(_, frame)| matches!(frame, Up::Control(ControlUp::Request(_)))));
}

#[test]
fn a_client_can_be_closed_during_a_pause() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.command(1, Command::Pause);
    shell.command(2, Command::Close);
    shell.store();
    assert!(matches!((shell.done(1), shell.done(2)), (Some(Err(Error::Closed(_))), Some(Ok(_)))));

    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Pause);
    shell.command(2, hello());
    shell.command(3, Command::Close);
    shell.handle(Event::Stored(Err(Error::store("paused"))));
    assert!(matches!((shell.done(2), shell.client.is_closed()), (Some(Err(Error::Store(_))), true)));
    assert!(shell.done(3).is_some());
}
