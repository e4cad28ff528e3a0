//! Tokens for the HTTP API that the session requests.

use rove_client_core::client::{Action, CallId, Command, Event};
use rove_client_core::error::ErrorKind;
use rove_client_core::storage::store::{AccountRow, Change, Loaded};
use rove_protocol::ids::RequestId;
use rove_protocol::message::{Body as _, ControlUp, Tokens};
use rove_protocol::registry::{ErrorCode, Method};

use super::consent::respond;
use super::shell::{Shell, Up};

fn tokens() -> Vec<u8> {
    Tokens::new("new".to_owned(), 900, "next".to_owned()).encode_body()
}

fn requests(shell: &Shell) -> Vec<RequestId> {
    let id = |(_, frame): &(_, Up)| match frame {
        Up::Control(ControlUp::Request(request)) if request.method == Method::NewTokens => Some(request.id),
        _ => None,
    };
    shell.up.iter().filter_map(id).collect()
}

/// Runs two commands whose access token and refresh token the server does not know.
fn refuse_tokens(shell: &mut Shell) {
    for call in [1, 2] {
        shell.command(call, Command::Devices);
        shell.answer(CallId(call), Err(ErrorCode::Unauthenticated));
    }
    let refresh = shell.calls().into_iter().find(|(_, request)| request.path == "/v1/refresh").unwrap().0;
    shell.answer(refresh, Err(ErrorCode::Unauthenticated));
}

fn stored_account(shell: &Shell) -> AccountRow {
    let mut changes = shell.writes.iter().flat_map(|changes| changes.iter());
    changes.find_map(|change| if let Change::Account(row) = change { Some((**row).clone()) } else { None }).unwrap()
}

#[test]
fn calls_continue_with_tokens_from_the_session() {
    let (mut shell, _) = Shell::in_room(&[]);
    refuse_tokens(&mut shell);
    assert_eq!(requests(&shell).len(), 1);
    respond(&mut shell, Method::NewTokens, tokens());
    shell.handle(Event::Woke);
    shell.store();
    let bearers: Vec<_> = shell.calls().into_iter().map(|(call, request)| (call.0, request.bearer.unwrap())).collect();
    assert_eq!(bearers, [(1, "new".to_owned()), (2, "new".to_owned())]);
    assert!(!shell.actions.iter().any(|action| matches!(action, Action::Done { call, .. } if call.0 > 0)));
}

#[test]
fn without_tokens_from_the_session_the_device_is_logged_out() {
    let (mut shell, connection) = Shell::in_room(&[]);
    refuse_tokens(&mut shell);
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Revoked, by_peer: true });
    assert_eq!(shell.done(1).unwrap().unwrap_err().kind(), ErrorKind::LoggedOut);
}

#[test]
fn a_device_gets_tokens_again_when_its_suspension_has_ended() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Revoked, by_peer: true });
    let account = stored_account(&shell);
    assert!(account.is_revoked());
    let mut shell = Shell::with(&["a"], Loaded { account: Some(account), ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    respond(&mut shell, Method::NewTokens, tokens());
    shell.handle(Event::Woke);
    assert_eq!(stored_account(&shell).refresh_token, "next");
}
