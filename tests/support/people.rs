//! Accounts for tests.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_client::ids::{AccountId, ConversationId, DeviceId};
use rove_client::{Client, Options, StoreLocation};
use serde_json::{Value, json};

use crate::raw::Credentials;
use crate::{Server, http3};

pub const PASSWORD: &str = "correct horse battery";

/// Signs up `handle`, with a store in memory.
pub async fn sign_up(server: &Server, handle: &str) -> Client {
    sign_up_with(server, handle, StoreLocation::Memory).await
}

/// Signs up `handle`, with a store at `store`.
pub async fn sign_up_with(server: &Server, handle: &str, store: StoreLocation) -> Client {
    let options = Options { name: "rove-tests".to_owned(), ..Options::new(store) };
    Client::sign_up(&server.address(), handle, PASSWORD, options)
        .await
        .unwrap_or_else(|error| panic!("{handle} cannot sign up: {error}"))
}

/// Signs up Alice and Bob. Alice creates their direct conversation.
pub async fn alice_and_bob(server: &Server) -> (Client, Client, ConversationId) {
    let (alice, bob) = tokio::join!(sign_up(server, "alice"), sign_up(server, "bob"));
    let conversation = alice.create_direct("bob").await.expect("a direct conversation can always be made");
    (alice, bob, conversation)
}

/// Signs up `handle` over HTTP/3. Returns what a device needs for `Hello`.
pub async fn credentials(server: &Server, handle: &str) -> Credentials {
    signed_up(server, handle).await.0
}

/// Signs up `handle` over HTTP/3. Returns what a device needs for `Hello`, and the access token for
/// the HTTP API.
pub async fn signed_up(server: &Server, handle: &str) -> (Credentials, String) {
    signed_in(server, handle, "/v1/sign-up").await
}

/// Logs in another device of `handle` over HTTP/3. Returns the same as [`signed_up`].
pub async fn logged_in(server: &Server, handle: &str) -> (Credentials, String) {
    signed_in(server, handle, "/v1/log-in").await
}

async fn signed_in(server: &Server, handle: &str, path: &str) -> (Credentials, String) {
    enter(server, path, &json!({ "handle": handle, "password": PASSWORD })).await
}

/// Logs in with an ID token, or with a token of a backend. Returns the same as [`signed_up`].
pub async fn logged_in_with(server: &Server, token: &str) -> (Credentials, String) {
    enter(server, "/v1/log-in/oidc", &json!({ "id_token": token })).await
}

async fn enter(server: &Server, path: &str, body: &Value) -> (Credentials, String) {
    let (status, answer) = http3::post(server, path, body).await;
    assert!([200, 201].contains(&status), "{answer}");
    let number = |name: &str| number(&answer[name]).unwrap_or_else(|| panic!("no {name} in {answer}"));
    let secret = answer["device_secret"].as_str().expect("a secret");
    let credentials = Credentials {
        account: AccountId(number("account")),
        device: DeviceId(number("device")),
        secret: URL_SAFE_NO_PAD.decode(secret).expect("base64url").into(),
    };
    (credentials, answer["access_token"].as_str().expect("a token").to_owned())
}

/// Ids are numbers, or strings for JavaScript.
fn number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}

/// Opens a store that has signed up before.
pub async fn open(store: StoreLocation) -> Client {
    let options = Options { name: "rove-tests".to_owned(), ..Options::new(store) };
    Client::open(options).await.unwrap_or_else(|error| panic!("the store does not open: {error}"))
}
