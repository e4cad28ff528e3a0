//! Calls of the HTTP API, and the exchange of tokens.

use rove_client_core::client::{Answer, CallId, Command, Credentials, Event};
use rove_client_core::error::Error;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;

use super::shell::Shell;

#[test]
fn calls_with_an_expired_token_share_one_exchange() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Devices);
    shell.command(2, Command::Revoke(DeviceId(7)));
    for (call, _) in shell.calls() {
        shell.answer(call, Err(ErrorCode::Unauthenticated));
    }
    let exchanges = shell.calls();
    assert_eq!(exchanges.iter().map(|(_, request)| request.path.as_str()).collect::<Vec<_>>(), ["/v1/refresh"]);
    shell.answer(exchanges[0].0, Ok(r#"{"access_token":"new","refresh_token":"next"}"#));
    assert!(shell.calls().is_empty(), "the tokens are not in the store yet");
    shell.store();
    let again = shell.calls();
    let bearers = again.iter().map(|(call, request)| (call.0, request.bearer.as_deref()));
    assert_eq!(bearers.collect::<Vec<_>>(), [(1, Some("new")), (2, Some("new"))]);
    // A device that is signed out gets an error, and does not retry.
    shell.answer(CallId(2), Err(ErrorCode::Unauthenticated));
    assert!(shell.calls().is_empty());
    assert!(matches!(shell.done(2), Some(Err(error)) if error.is_signed_out()));
    shell.answer(CallId(1), Ok(r#"{"devices":[{"device":7}]}"#));
    assert!(matches!(shell.done(1), Some(Ok(Answer::Devices(devices))) if devices[0].device == DeviceId(7)));
}

#[test]
fn a_call_does_not_wait_for_tokens_that_cannot_be_stored() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.exchange_tokens(1);
    shell.handle(Event::Stored(Err(Error::store("full"))));
    assert!(matches!(shell.done(1), Some(Err(Error::Store(_)))));
}

#[test]
fn a_sign_up_is_retried_with_the_same_key() {
    let mut shell = Shell::new(&["a"]);
    let credentials = Credentials {
        server: "rove://a".to_owned(),
        handle: "alice".to_owned(),
        password: "correct horse".to_owned(),
        device_name: String::new(),
        invitation: None,
        name: None,
    };
    shell.command(1, Command::SignUp(credentials));
    let first = shell.calls();
    shell.answer(CallId(1), Err(ErrorCode::Busy));
    assert!(shell.calls().is_empty());
    shell.now_ms = shell.client.next_wake_ms().unwrap();
    shell.handle(Event::Woke);
    assert_eq!(shell.calls(), first);
    let secret = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    let signed_in =
        format!(r#"{{"account":5,"device":6,"device_secret":"{secret}","access_token":"a","refresh_token":"r"}}"#);
    shell.answer(CallId(1), Ok(&signed_in));
    assert!(shell.done(1).is_none(), "the account is not in the store yet");
    shell.store();
    assert!(matches!(shell.done(1), Some(Ok(Answer::Done))));
    assert_eq!((shell.client.account().account, shell.client.account().handle.as_str()), (AccountId(5), "alice"));
}
