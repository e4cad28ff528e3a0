//! What may not be in the log of a server, whatever its level.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::Method;
use rove_protocol::ids::{AccountId, DeviceId, WriterId};
use rove_protocol::message::{ConversationDown, Message as _};
use rove_tests::people::PASSWORD;
use rove_tests::raw::{Credentials, Raw, text_post};
use rove_tests::{Server, http3, people};
use serde_json::{Value, json};

const NEW_PASSWORD: &str = "a password that nobody logs";
const MESSAGE: &str = "a message that nobody logs";

/// Returns the secrets in the members of a response.
fn secrets(answer: &Value, members: &[&str]) -> Vec<String> {
    members.iter().map(|member| answer[*member].as_str().expect("a secret").to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_secret_and_no_message_is_in_the_log_at_the_highest_level() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_LOG_LEVEL", "trace").start();
    let mut hidden = vec![PASSWORD.to_owned(), NEW_PASSWORD.to_owned(), MESSAGE.to_owned()];
    let call = async |method: Method, path: &str, token: &str, body: Value| {
        let (status, answer) = http3::call(&server, method, path, token, Some(&body)).await;
        assert!((200..300).contains(&status), "{path}: {status} {answer}");
        answer
    };

    let account = json!({ "handle": "alice", "password": PASSWORD });
    let alice = call(Method::POST, "/v1/sign-up", "", account.clone()).await;
    hidden.extend(secrets(&alice, &["device_secret", "access_token", "refresh_token"]));
    let refreshed = call(Method::POST, "/v1/refresh", "", json!({ "refresh_token": alice["refresh_token"] })).await;
    hidden.extend(secrets(&refreshed, &["access_token", "refresh_token"]));
    let token = refreshed["access_token"].as_str().expect("a token");

    let bob = people::credentials(&server, "bob").await;
    let secret = alice["device_secret"].as_str().expect("a secret");
    let credentials = Credentials {
        account: AccountId(alice["account"].as_u64().expect("a number")),
        device: DeviceId(alice["device"].as_u64().expect("a number")),
        secret: URL_SAFE_NO_PAD.decode(secret).expect("base64url").into(),
    };
    let (raw, mut control) = Raw::welcomed(&server, &credentials).await;
    let conversation = control.create_direct(bob.account).await;
    let mut stream = raw.open(conversation, WriterId([1; 16])).await;
    stream.write(text_post(1, MESSAGE).to_frame()).await;
    assert!(matches!(stream.next_answer().await, ConversationDown::Posted(_)));

    let codes = call(Method::POST, "/v1/recovery-codes", token, json!({ "password": PASSWORD })).await;
    let codes = codes["codes"].as_array().expect("codes").iter().map(|code| code.as_str().expect("text").to_owned());
    hidden.extend(codes);
    let reset = json!({ "code": hidden.last(), "new_password": NEW_PASSWORD });
    call(Method::POST, "/v1/reset-password", "", reset).await;
    // A refusal must not quote what was wrong.
    let (status, _) = http3::post(&server, "/v1/log-in", &account).await;
    assert_eq!(status, 401);

    let log = server.log();
    assert!(log.contains("TRACE"), "the log has the highest level");
    let found: Vec<_> = log.lines().filter(|line| hidden.iter().any(|secret| line.contains(secret))).collect();
    assert!(found.is_empty(), "secrets are in {} lines:\n{}", found.len(), found.join("\n"));
}
