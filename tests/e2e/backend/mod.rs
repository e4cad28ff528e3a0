//! The backend of an app: its keys, its routes, and the calls that it gets.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

pub(crate) mod check;
mod client;
mod events;
mod faults;
pub(crate) mod receiver;
mod refused;

mod audit;
mod data;
mod dropped;
pub(crate) mod groups;
mod removal;
mod scopes;
mod signals;
mod terminal;
mod users;

mod conversations;
mod messages;

mod policy;

mod firewall;
mod input;
mod isolation;
mod moderation;
mod moving;
mod queue;
mod streams;

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use rove_client::{Client, Error, Options, StoreLocation};
use rove_tests::api::Api;
use rove_tests::{Server, answered};
use serde_json::{Value, json};

use crate::bots::admin;

/// A backend with one of its keys.
#[derive(Clone)]
pub(crate) struct App {
    pub(crate) key: String,
}

impl App {
    /// Creates the bot if it is new, and a key with all scopes.
    pub(crate) fn create(server: &Server, handle: &str) -> Self {
        Self::with_scopes(server, handle, "all")
    }

    pub(crate) fn with_scopes(server: &Server, handle: &str, scopes: &str) -> Self {
        Self { key: admin(server, &["key", "create", handle, "--scopes", scopes]) }
    }

    /// Sends a request such as `PUT users/ria` once. `None` without a response.
    pub(crate) async fn send(
        &self,
        server: &Server,
        line: &str,
        key: Option<&str>,
        body: Bytes,
    ) -> Option<(u16, Value)> {
        let (method, path) = line.split_once(' ').unwrap();
        let mut api = Api::connect(server.quic, &server.address().trust).await.ok()?;
        (api.token, api.idempotency_key) = (Some(self.key.clone()), key.map(str::to_owned));
        let (status, bytes) = api.ask(method.parse().unwrap(), &format!("/v1/app/{path}"), body).await.ok()?;
        Some((status, serde_json::from_slice(&bytes).unwrap_or_default()))
    }

    /// Repeats a request with an idempotency key until its outcome is known. `Null` is no body.
    pub(crate) async fn call_with(&self, server: &Server, line: &str, key: &str, body: Value) -> (u16, Value) {
        let body = if body.is_null() { Bytes::new() } else { body.to_string().into() };
        let known =
            async || self.send(server, line, Some(key), body.clone()).await.filter(|(status, _)| *status != 503);
        answered(line, known).await
    }

    pub(crate) async fn call(&self, server: &Server, line: &str, body: Value) -> (u16, Value) {
        static CALLS: AtomicU64 = AtomicU64::new(0);
        self.call_with(server, line, &format!("call-{}", CALLS.fetch_add(1, Ordering::Relaxed)), body).await
    }

    /// Returns the response to a request that must succeed.
    pub(crate) async fn must(&self, server: &Server, line: &str, body: Value) -> Value {
        let (status, answer) = self.call(server, line, body).await;
        assert!((200..300).contains(&status), "{line}: {status} {answer}");
        answer
    }

    /// Returns the status and the message of a request that must fail.
    pub(crate) async fn refusal(&self, server: &Server, line: &str, body: Value) -> (u16, String) {
        let (status, answer) = self.call(server, line, body).await;
        (status, answer["error"]["message"].as_str().unwrap_or_else(|| panic!("{line}: {answer}")).to_owned())
    }

    /// Creates a conversation with these users, and creates them too.
    pub(crate) async fn conversation(&self, server: &Server, key: &str, users: &[&str]) -> Value {
        for user in users {
            self.must(server, &format!("PUT users/{user}"), json!({})).await;
        }
        let members: Value = users.iter().map(|user| (*user, "member")).collect();
        self.must(server, &format!("PUT conversations/{key}"), json!({ "members": members })).await
    }

    /// Returns one field of each object in a page of a list.
    pub(crate) async fn column(&self, server: &Server, path: &str, field: &str) -> Value {
        let list = path.split('?').next().unwrap().rsplit('/').next().unwrap();
        let page = self.must(server, &format!("GET {path}"), Value::Null).await;
        page[list].as_array().unwrap().iter().map(|one| one[field].clone()).collect()
    }

    /// Creates a user if it is new, and returns a token for it.
    pub(crate) async fn token(&self, server: &Server, id: &str) -> String {
        self.must(server, &format!("PUT users/{}", escaped(id)), json!({})).await;
        let answer = self.must(server, &format!("POST users/{}/token", escaped(id)), Value::Null).await;
        answer["token"].as_str().unwrap().to_owned()
    }

    /// Creates a user if it is new, and logs a device in.
    pub(crate) async fn client(&self, server: &Server, id: &str) -> Client {
        log_in(server, &self.token(server, id).await, StoreLocation::Memory).await.unwrap()
    }
}

/// Returns an id as a segment of a path.
pub(crate) fn escaped(id: &str) -> String {
    id.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat()
}

pub(crate) async fn log_in(server: &Server, token: &str, store: StoreLocation) -> Result<Client, Error> {
    Client::log_in_with_id_token(&server.address(), token, None, Options::new(store)).await
}
