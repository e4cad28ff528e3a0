//! The accounts whose pushes reach one phone.

use http::Method;
use rove_client::{PushRegistration, PushTarget};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_push_fakes::{Apns, Fault};
use rove_tests::person::Person;
use rove_tests::{Server, http3, sign_up, until};
use serde_json::json;
use tempfile::TempDir;

use super::world::{config, status};

/// A server, and one iPhone.
struct World {
    apns: Apns,
    token: String,
    server: Server,
    sender: Person,
    _dir: TempDir,
}

impl World {
    async fn start(keys: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let apns = Apns::start().await;
        let keys = format!("preview = true\n{keys}");
        let config = config(dir.path(), &keys, &[apns.section(dir.path())]);
        // A push for an account that seems to look at its app would come after the end of the test.
        let server = Server::builder(dir.path()).keys(&config).variables(&[("ROVE_PUSH_AGAIN_MS", "3600000")]).start();
        let sender = Person::sign_up(&server, "sender").await;
        Self { token: apns.register(), apns, server, sender, _dir: dir }
    }

    async fn register(&self, person: &Person) {
        let target = json!({ "service": "apns", "token": self.token, "topic": self.apns.topic() });
        person.register(&self.server, &json!({ "target": target, "preview": true })).await;
    }

    async fn user(&self, name: &str) -> Person {
        let person = Person::sign_up(&self.server, name).await;
        self.register(&person).await;
        person
    }

    async fn group(&self, members: &[AccountId]) -> ConversationId {
        self.sender.connect(&self.server).await.group(1, "Lunch", members).await
    }

    async fn say(&self, id: ConversationId, text: &str) {
        let path = format!("/v1/conversations/{id}/messages");
        let body = json!({ "text": text });
        let (status, answer) = http3::call(&self.server, Method::POST, &path, &self.sender.token, Some(&body)).await;
        assert_eq!(status, 201, "{answer}");
    }

    /// Posts a text, and checks that the next pushes are for it.
    async fn expect_pushes(&self, id: ConversationId, text: &str, count: usize) {
        self.say(id, text).await;
        for _ in 0..count {
            assert_eq!(self.apns.pushes.next().await.payload["aps"]["alert"]["body"], text);
        }
    }

    /// Returns whether the operator's test push reaches a device, and takes that push.
    async fn reaches(&self, device: impl ToString) -> bool {
        let (code, _, error) = self.server.admin(&["push", "test", &device.to_string()]);
        if code == Some(0) {
            self.apns.pushes.next().await;
        } else {
            assert!(error.contains("another account has registered"), "{error}");
        }
        code == Some(0)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_9_10_a_token_goes_to_its_last_account_until_one_returns() {
    let world = World::start("").await;
    let first = world.user("first").await;
    let second = world.user("second").await;
    let id = world.group(&[first.account(), second.account()]).await;
    // A second push for the first text would arrive in place of the next one.
    world.expect_pushes(id, "one", 1).await;
    world.expect_pushes(id, "two", 1).await;
    assert!(!world.reaches(first.credentials.device).await);

    let mut session = first.connect(&world.server).await;
    until("the return of the first account", async || world.reaches(first.credentials.device).await).await;
    session.leave_for_another_app().await;
    // The next start of the app changes nothing.
    world.register(&second).await;
    world.expect_pushes(id, "three", 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_account_keeps_its_pushes_when_the_app_adds_another() {
    let world = World::start("").await;
    let open = sign_up(&world.server, "open").await;
    let target = PushTarget::Apns { token: world.token.clone(), app: None, sandbox: false };
    open.register_push(PushRegistration { target, preview: true, quiet: None }).await.unwrap();
    let added = world.user("added").await;
    until("the return of the open account", async || world.reaches(open.device()).await).await;
    assert!(world.reaches(added.credentials.device).await);
    open.set_foreground(false);
    // The server handles the app's state before this request.
    open.create_direct("added").await.unwrap();
    let id = world.group(&[open.account()]).await;
    world.expect_pushes(id, "at once", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_push_does_not_reach_the_next_user() {
    let world = World::start("").await;
    let first = world.user("first").await;
    let id = world.group(&[first.account()]).await;
    world.apns.server.hold();
    world.apns.server.next(Fault::Status(503, None, String::new()));
    world.say(id, "door code 4711").await;
    until("the first attempt", async || world.apns.server.requests() > 0).await;
    world.user("second").await;
    world.apns.server.release();
    until("the end of the push", async || {
        status(&world.server)["services"].as_array().unwrap().last().unwrap()["read_first"] == 1
    })
    .await;
    assert!(world.apns.pushes.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_can_let_accounts_share_tokens() {
    let world = World::start("share_tokens = true").await;
    let first = world.user("first").await;
    let second = world.user("second").await;
    let id = world.group(&[first.account(), second.account()]).await;
    world.expect_pushes(id, "one", 2).await;
}
