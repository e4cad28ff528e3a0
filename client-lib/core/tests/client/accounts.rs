//! Login with an ID token, and deleted accounts.

use bytes::Bytes;
use rove_client_core::client::{Action, Answer, CallId, Command, Event, IdTokenLogIn, Proof};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::messages::erasure::Erasure;
use rove_client_core::storage::store::Change;
use rove_client_core::types::ConnectionState;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Body, Event as LogEvent, InboxLine};
use rove_protocol::registry::{ErrorCode, EventKind, Method, PostExtension, StreamType};

use super::consent::{group, respond, room};
use super::profiles::bobs_profile;
use super::shell::{Shell, event};
use super::{BOB, ROOM};

fn closed_with(shell: &Shell) -> Option<ErrorCode> {
    shell.actions.iter().find_map(|action| match action {
        Action::Connection(ConnectionState::Closed { code }) => Some(*code),
        _ => None,
    })
}

#[test]
fn a_deletion_is_answered_although_the_device_is_revoked_first() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.command(1, Command::DeleteAccount(Proof::IdToken("jwt".to_owned())));
    assert_eq!(shell.calls().remove(0).1.body.unwrap(), r#"{"id_token":"jwt"}"#);
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Revoked, by_peer: true });
    shell.answer(CallId(1), Ok(r#"{"erase_at_ms":123}"#));
    shell.store();
    assert_eq!(shell.done(1).unwrap().unwrap(), Answer::EraseAt(123));
    assert_eq!(closed_with(&shell), Some(ErrorCode::None));
}

#[test]
fn a_refused_deletion_does_not_hide_a_later_revocation() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.command(1, Command::DeleteAccount(Proof::Password("wrong".to_owned())));
    shell.answer(CallId(1), Err(ErrorCode::Forbidden));
    assert_eq!(shell.done(1).unwrap().unwrap_err().code(), ErrorCode::Forbidden);
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Revoked, by_peer: true });
    assert_eq!(closed_with(&shell), Some(ErrorCode::Revoked));
}

#[test]
fn a_log_in_with_an_id_token_takes_the_handle_from_the_server() {
    let mut shell = Shell::new(&["a"]);
    let id_token = "jwt".to_owned();
    let handle = Some("wish".to_owned());
    let log_in = IdTokenLogIn { server: "a".to_owned(), id_token, handle, device_name: String::new() };
    shell.command(1, Command::LogInWithIdToken(log_in));
    let (call, request) = shell.calls().remove(0);
    assert_eq!((request.path.as_str(), request.bearer), ("/v1/log-in/oidc", None));
    assert_eq!(request.body.unwrap(), r#"{"id_token":"jwt","handle":"wish","device_name":""}"#);
    let answer = serde_json::json!({
        "account": 1, "device": 2, "device_secret": "A".repeat(43),
        "access_token": "a", "refresh_token": "r", "handle": "alice",
    });
    shell.answer(call, Ok(&answer.to_string()));
    assert_eq!(shell.client.account().handle, "alice");
}

fn erasure(seq: u64, kind: EventKind) -> LogEvent {
    LogEvent {
        kind,
        extensions: Extensions::default().with(PostExtension::AccountErased.0, Bytes::new()),
        ..event(seq, 1)
    }
}

fn erases_bob(shell: &Shell) -> bool {
    let mut changes = shell.writes.iter().flat_map(|changes| changes.iter());
    changes.any(|change| matches!(change, Change::Erase { conversation: ROOM, erasure: Erasure::Author(BOB) }))
}

#[test]
fn only_a_change_of_members_erases_an_account() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &erasure(1, EventKind::Message));
    assert!(!erases_bob(&shell));
    shell.store();
    shell.down(StreamType::Conversation, &erasure(2, EventKind::MembersChanged));
    assert!(erases_bob(&shell));
    assert_eq!(room(&shell).last.unwrap().author_name, "Deleted account");
}

#[test]
fn an_inbox_entry_erases_an_account_although_events_are_missing() {
    let (mut shell, _) = Shell::in_room(&[]);
    let event = Some(erasure(5, EventKind::MembersChanged).encode_body().into());
    shell.down(StreamType::Inbox, &InboxLine { head: Seq(5), event, ..group(Standing::Normal) });
    assert!(erases_bob(&shell));
}

#[test]
fn an_account_without_a_handle_is_shown_as_deleted() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Inbox, &group(Standing::Request(BOB)));
    assert!(!room(&shell).asked_by.unwrap().is_deleted());
    respond(&mut shell, Method::GetProfiles, bobs_profile("", ""));
    assert_eq!(room(&shell).asked_by.unwrap().shown_name(), "Deleted account");
}
