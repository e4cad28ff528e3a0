//! Portals, proxies and foreign certificates between the client and its server.

use bytes::Bytes;
use rove_client_core::client::{Action, CallId, Command, Credentials, Event, Proof};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::error::{DeviceFailure, Error, ErrorKind, Obstacle, Outage, OutageCause};
use rove_client_core::requests::http::{HttpFailure, answer};
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::{Carrier, ConnectionState};
use rove_protocol::ids::DeviceId;
use rove_protocol::registry::{ErrorCode, Method};
use rove_protocol::transport::TransportError;

use super::shell::Shell;

fn wake(shell: &mut Shell) {
    shell.now_ms = shell.client.next_wake_ms().unwrap().max(shell.now_ms + 1);
    shell.handle(Event::Woke);
}

/// Runs until the next wake-up in a network without UDP, where each WebSocket meets `outage`.
fn step(shell: &mut Shell, outage: &Outage) {
    wake(shell);
    for (connection, .., carrier) in std::mem::take(&mut shell.connections) {
        if carrier == Carrier::WebSocket {
            // The name has a dead address too.
            let before = shell.client.outage().cloned();
            shell.handle(Event::Outage { connection, outage: Outage::port_closed("a") });
            assert_eq!(shell.client.outage(), before.as_ref());
            shell.handle(Event::Outage { connection, outage: outage.clone() });
            shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
        }
    }
}

#[test]
fn every_outage_is_read_back_from_its_error() {
    let misleading = "x: cannot resolve HTTP status 511 timed out: \u{1b}[2J\u{202e}".repeat(100);
    for (outage, status, is_portal) in [
        (Outage::no_answer("a:1", &misleading), None, false),
        (Outage::name_not_resolved("a:1", ""), None, false),
        (Outage::port_closed("a:1"), None, false),
        (Outage::no_tls("a:1", ""), None, true),
        (Outage::certificate("a:1", "expired", Some((&misleading, "lobby"))), None, true),
        (Outage::http_status(302), Some(302), true),
        (Outage::http_status(511), Some(511), true),
        (Outage::websocket_refused(502), Some(502), false),
        (Outage::foreign_answer(""), None, true),
        (Outage::foreign_answer("HTTP status 511"), None, true),
        (Outage::foreign_answer_with(Some(200), ""), Some(200), true),
        (Outage::proxy_unreachable("p:1", ""), None, false),
        (Outage::proxy_refused("p:1", Some(407)), Some(407), false),
    ] {
        assert_eq!((outage.status(), outage.may_need_network_log_in()), (status, is_portal), "{outage}");
        for error in [outage.clone().into(), Error::timeout("a call").during(Some(&outage))] {
            let text = error.to_string();
            assert_eq!((error.kind(), error.outage()), (ErrorKind::Offline, Some(outage.clone())));
            assert!(text.ends_with(&outage.to_string()), "{text}");
            assert!(text.len() < 1_000 && !text.contains(['\u{1b}', '\u{202e}']), "{text}");
        }
    }
}

#[test]
fn the_words_of_an_error_decide_no_cause() {
    let lost = Error::from(TransportError::Lost(Outage::port_closed("a:1").to_string()));
    assert_eq!(lost.outage(), None);
    let full = Error::Store(DeviceFailure::new("a.db", Some(Obstacle::DiskFull)));
    assert_eq!(full.to_string(), "the store failed: a.db; free some space, and try again");
    assert_eq!(full.obstacle(), Some(Obstacle::DiskFull));
    assert_eq!(Error::store(full).obstacle(), None);
}

#[test]
fn any_number_of_time_outs_keep_their_first_outage() {
    for port in 0..1_000 {
        let outage = Outage::port_closed(&format!("a:{port}"));
        let error = Error::timeout("a call").during(Some(&outage)).during(Some(&Outage::http_status(502)));
        assert_eq!(error.to_string(), format!("a call timed out: the TCP port is closed at a:{port}"));
        assert_eq!(error.outage(), Some(outage));
    }
}

#[test]
fn the_names_of_a_certificate_come_before_the_advice() {
    let text = Outage::certificate("a:1", "another key; copy the address", Some(("lobby", "hotel"))).to_string();
    assert!(text.contains("a:1: another key (issued to lobby by hotel); copy the address;"), "{text}");
}

#[test]
fn a_cause_on_tcp_outlasts_the_time_outs_of_quic() {
    let mut shell = Shell::with_carriers(&["a", "b"], Loaded::default(), Carriers::Both);
    let portal = Outage::certificate("a", "unknown issuer", None);
    shell.command(0, Command::Start);
    shell.command(1, Command::Request(Method::RegisterPush, Bytes::new()));
    shell.actions.clear();
    step(&mut shell, &portal);
    assert!(shell.actions.iter().any(|action| matches!(action, Action::Connection(ConnectionState::Connecting))));
    let error = loop {
        assert_eq!(shell.client.outage(), Some(&portal));
        step(&mut shell, &portal);
        if let Some(result) = shell.done(1) {
            break result.unwrap_err();
        }
    };
    assert!(matches!(error, Error::Timeout(_)) && error.outage() == Some(portal), "{error}");

    // The portal falls silent, and later lets the client pass.
    let is_silent = (0..2_000).any(|_| {
        wake(&mut shell);
        shell.client.outage().unwrap().cause == OutageCause::NoAnswer
    });
    assert!(is_silent);
    shell.connections.clear();
    while shell.connections.is_empty() {
        wake(&mut shell);
    }
    shell.welcome(&[]);
    assert_eq!(shell.client.outage(), None);
}

fn calls_of_the_account() -> [Command; 9] {
    let credentials = || Credentials {
        server: "rove://a".to_owned(),
        handle: "alice".to_owned(),
        password: "correct horse".to_owned(),
        device_name: String::new(),
        invitation: None,
        name: None,
    };
    [
        Command::SignUp(credentials()),
        Command::LogIn(credentials()),
        Command::Renew(String::new()),
        Command::LogOut,
        Command::DeleteAccount(Proof::Password(String::new())),
        Command::PermitKeyReset(None),
        Command::Revoke(DeviceId(2)),
        Command::SetAvatar(None),
        Command::Export(None),
    ]
}

#[test]
fn rove_7_2_3_a_foreign_answer_neither_succeeds_nor_refuses() {
    let almost = format!(r#"{{"error":{{"number":{},"message":"denied"}}}}"#, ErrorCode::Revoked.0);
    for status in [200, 201, 202, 302, 307, 400, 401, 403, 404, 407, 410, 413, 429, 502, 503, 511] {
        for body in ["", "<html>", "{}", r#"{"error":{"code":401,"message":"denied"}}"#, &almost] {
            for command in calls_of_the_account() {
                let mut shell = Shell::new(&["a"]);
                let case = format!("{command:?}: {status} {body}");
                shell.command(1, command);
                let first = shell.calls();
                let error = loop {
                    let answer = answer(status, Bytes::from(body.to_owned()));
                    let answer = answer.map_err(|error| HttpFailure { error, was_reached: true });
                    shell.handle(Event::HttpAnswered { call: first[0].0, answer });
                    if let Some(result) = shell.done(1) {
                        break result.expect_err(&case);
                    }
                    wake(&mut shell);
                    assert_eq!(shell.calls(), first, "{case}");
                };
                assert_eq!((error.kind(), error.code()), (ErrorKind::Offline, ErrorCode::Unavailable), "{case}");
                assert!(error.outage().is_some_and(|outage| status < 202 || outage.status() == Some(status)), "{case}");
                assert!(shell.writes.is_empty() && shell.calls().is_empty(), "{case}");
            }
        }
    }
}

#[test]
fn a_foreign_answer_to_a_deletion_does_not_hide_a_later_log_out() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.command(1, Command::DeleteAccount(Proof::Password(String::new())));
    shell.answer(CallId(1), Ok("{}"));
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Revoked, by_peer: true });
    assert!(shell.client.was_logged_out());
}

#[test]
fn a_wrong_password_of_the_proxy_explains_more_than_a_certificate() {
    let certificate = Outage::certificate("a:1", "unknown issuer", None).weight();
    let is_clearer = [401, 407, 403].map(|status| Outage::proxy_refused("p:1", Some(status)).weight() > certificate);
    assert_eq!(is_clearer, [true, true, false]);
}
