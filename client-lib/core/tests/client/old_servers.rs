//! The refusal of servers before minor version 5.

use rove_client_core::client::{Action, Command, Event};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::error::{ErrorKind, OutageCause};
use rove_client_core::types::ConnectionState;
use rove_protocol::message::{Body as _, ChangeSettings, ControlUp, InboxLine, LineDetails, Settings, Welcome};
use rove_protocol::registry::{ErrorCode, Method, Setting, StreamType};

use super::consent::{group, room};
use super::shell::{Shell, Up, opened, welcome};
use super::{ROOM, hello};

/// Answers the newest attempt as a node of this minor version. An inbox entry overtakes `Welcome`.
fn answer_as_old_node(shell: &mut Shell, minor: u16, others: &[&str]) {
    let connection = shell.connections.last().unwrap().0;
    shell.handle(Event::Connected { connection, early: None });
    let settings = Some(Settings { fields: vec![Setting::Key.to_text("forged")].into() });
    let extensions = LineDetails { settings, ..LineDetails::default() }.extensions();
    let line = InboxLine { extensions, ..group(Standing::Normal) };
    shell.down(StreamType::Inbox, &line);
    shell.down(StreamType::Control, &Welcome { minor, ..welcome(others) });
    shell.store();
}

fn wait_for_attempt(shell: &mut Shell, attempts: usize) {
    while shell.connections.len() < attempts {
        shell.now_ms = shell.client.next_wake_ms().unwrap().max(shell.now_ms + 1);
        shell.handle(Event::Woke);
    }
}

#[test]
fn an_old_server_is_refused_until_it_is_upgraded() {
    for minor in [0, 4] {
        let mut shell = Shell::new(&["a"]);
        shell.command(0, Command::Start);
        shell.command(1, hello());
        let open = ChangeSettings { conversation: ROOM, changes: vec![Settings::open_field(true)].into() };
        shell.command(2, Command::Request(Method::ChangeSettings, open.encode_body().into()));
        let end_ms = shell.now_ms + 60_000;
        while shell.now_ms < end_ms {
            let attempts = shell.connections.len();
            answer_as_old_node(&mut shell, minor, &[]);
            assert_eq!(shell.client.outage().map(|outage| outage.cause), Some(OutageCause::ServerTooOld));
            wait_for_attempt(&mut shell, attempts + 1);
            // The waits of this shell are random, up to 1 s.
            assert!(attempts < 240, "the client has no backoff");
        }
        let error = shell.done(2).unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Offline);
        assert!(error.to_string().contains("too old for this app; its operator must upgrade the server"), "{error}");
        for action in &shell.actions {
            match action {
                Action::Disconnect { code, .. } => assert_eq!(*code, ErrorCode::Unsupported),
                Action::Connection(state) => {
                    assert!(matches!(state, ConnectionState::Connecting | ConnectionState::Disconnected { .. }));
                }
                _ => {}
            }
        }
        assert!(!shell.up.iter().any(|(_, up)| matches!(up, Up::Control(ControlUp::Request(_)))));
        assert_eq!(room(&shell).key(), None);
        assert_eq!(shell.posts(), 0);

        shell.welcome(&[]);
        shell.open_stream(&opened(0));
        shell.store();
        assert_eq!(shell.client.outage(), None);
        assert_eq!(shell.posts(), 1);
    }
}

#[test]
fn an_old_node_leads_to_a_newer_one_that_it_names() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    answer_as_old_node(&mut shell, 4, &["b"]);
    wait_for_attempt(&mut shell, 2);
    assert_eq!(shell.connections[1].1, "b");
    let connection = shell.welcome(&["a"]);
    assert_eq!(shell.client.session_id(), Some(connection));
    assert_eq!(shell.client.outage(), None);
}
