//! Bots: their accounts, and their posts with curl.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod bodies;
mod webhooks;

use futures::future::join_all;
use http::Method;
use rove_client::Client;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::PostExtension;
use rove_tests::api::Api;
use rove_tests::people::sign_up;
use rove_tests::person::Person;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, answered, http3, until};
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::task::block_in_place;

/// Runs `rove-server admin bot …`, and returns its output.
pub(crate) fn admin(server: &Server, arguments: &[&str]) -> String {
    let (code, out, error) = block_in_place(|| server.admin(&[&["bot"], arguments].concat()));
    assert_eq!(code, Some(0), "{arguments:?}: {error}");
    out.trim().to_owned()
}

struct Bot {
    account: AccountId,
    token: String,
}

impl Bot {
    fn create(server: &Server, handle: &str) -> Self {
        let token = admin(server, &["create", handle]);
        let list: Value = serde_json::from_str(&admin(server, &["list", "--json"])).unwrap();
        let listed = list["bots"].as_array().unwrap().iter().find(|bot| bot["handle"] == handle).unwrap();
        Self { account: AccountId(listed["account"].as_u64().unwrap()), token }
    }

    async fn post(&self, server: &Server, id: ConversationId, message: Value) -> (u16, Value) {
        http3::call(server, Method::POST, &path(id), &self.token, Some(&message)).await
    }

    /// Posts plain text, and repeats the request until the node knows the outcome.
    async fn curl(&self, server: &Server, id: ConversationId, key: &str, text: &str) -> (u16, Value) {
        let token = format!("Authorization: Bearer {}", self.token);
        let key = format!("Idempotency-Key: {key}");
        let url = format!("https://{}{}", server.https, path(id));
        let arguments = [url.as_str(), "-H", &token, "-H", &key, "--data-raw", text];
        answered("the outcome of a post", async || {
            Some(curl(&arguments).await).filter(|(status, _)| ![0, 503].contains(status))
        })
        .await
    }
}

fn path(id: ConversationId) -> String {
    format!("/v1/conversations/{id}/messages")
}

/// Returns the status, which is 0 without a response, and the JSON of the response.
async fn curl(arguments: &[&str]) -> (u16, Value) {
    let output = Command::new("curl").args(["-sk", "-w", "\n%{http_code}"]).args(arguments).output().await.unwrap();
    let (body, status) = std::str::from_utf8(&output.stdout).unwrap().rsplit_once('\n').unwrap();
    (status.parse().unwrap(), serde_json::from_str(body).unwrap_or_default())
}

async fn event(client: &Client, id: ConversationId, seq: Seq) -> Event {
    let conversation = client.open_conversation(id).await.unwrap();
    wait_for_events(&conversation, seq).await;
    conversation.events_after(Seq(seq.0 - 1), 1).await.unwrap()[0].event.clone()
}

/// Returns the leader of the only partition with conversations.
async fn leader(cluster: &Cluster) -> u64 {
    answered("a leader", async || cluster.status(1)["partitions"][1]["leader"].as_u64()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bot_needs_no_consent_and_posts_until_it_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    let mut bot = Bot::create(&server, "ci");
    let alice = sign_up(&server, "alice").await;
    assert!(alice.profile(bot.account).await.unwrap().is_bot && !alice.profile(alice.account()).await.unwrap().is_bot);
    let direct = alice.open_conversation(alice.create_direct("ci").await.unwrap()).await.unwrap();
    for _ in 0..=rove_protocol::limits::REQUEST_EVENTS {
        say(&direct, "more than a request may have").await;
    }
    let id = alice.create_group("Builds", &[bot.account]).await.unwrap();
    let (status, first) = bot.post(&server, id, json!({ "text": "red" })).await;
    assert_eq!((status, &first["seq"]), (201, &json!(2)), "{first}");
    let message = json!({ "text": "**green**", "thread": 2, "mentions": ["@Alice"], "format": true });
    assert_eq!(bot.post(&server, id, message).await.0, 201);
    let Event { author, refers_to, mentions, extensions, .. } = event(&alice, id, Seq(3)).await;
    assert_eq!((author, refers_to, extensions.thread()), (bot.account, Seq(2), Some(Seq(2))));
    assert_eq!(mentions.into_vec()[0].account, alice.account());
    assert!(extensions.is_formatted() && extensions.has(PostExtension::Automatic));
    for (member, value) in
        [("text", json!(" ")), ("reply_to", json!(99)), ("mentions", json!(["bob"])), ("tread", json!(2))]
    {
        let mut message = json!({ "text": "hi" });
        message[member] = value;
        let (status, answer) = bot.post(&server, id, message).await;
        assert!(status == 400 && answer.to_string().contains(member), "{member}: {answer}");
    }

    assert_eq!(http3::post(&server, "/v1/log-in", &json!({ "handle": "ci", "password": "bot" })).await.0, 401);
    for (command, why) in [
        (["bot", "create", "alice"], "taken"),
        (["bot", "token", "alice"], "not a bot"),
        (["bot", "remove", "alice"], "not a bot"),
        (["account", "reset-password", "ci"], "no password"),
    ] {
        let (code, _, error) = block_in_place(|| server.admin(&command));
        assert!(code == Some(1) && error.contains(why), "{command:?}: {error}");
    }
    let status = async |bot: &Bot| bot.post(&server, id, json!({ "text": "hi" })).await.0;
    let token = admin(&server, &["token", "ci"]);
    assert_eq!(status(&bot).await, 401);
    bot.token = token;
    assert_eq!(status(&bot).await, 201);
    admin(&server, &["remove", "ci"]);
    assert_eq!(status(&bot).await, 401);
    assert!(admin(&server, &["list"]).contains("deleted"));
}

#[tokio::test(flavor = "multi_thread")]
async fn posts_over_http_meet_the_limits_of_the_account() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_RATE_LIMITS", "true").start();
    let bot = Bot::create(&server, "ci");
    let id = Person::sign_up(&server, "alice").await.connect(&server).await.group(1, "", &[bot.account]).await;
    let body = bytes::Bytes::from(json!({ "text": "x".repeat(16_000) }).to_string());
    let flood = async || {
        let Ok(mut api) = Api::connect(server.quic, &server.address().trust).await else { return false };
        api.token = Some(bot.token.clone());
        loop {
            match api.ask(Method::POST, &path(id), body.clone()).await {
                Ok((201, _)) => {}
                other => return matches!(other, Ok((429, _))),
            }
        }
    };
    until("a refusal", async || join_all((0..8).map(|_| flood())).await.contains(&true)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_14_1_a_key_posts_once_on_any_node_although_the_leader_dies() {
    if !rove_tests::tools::has_curl("rove_7_14_1_a_key_posts_once_on_any_node_although_the_leader_dies") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 3, "partitions = 1\n");
    let mut bot = Bot::create(cluster.node(1), "ci");
    let leader = leader(&cluster).await;
    let others: Vec<u64> = cluster.ids().filter(|node| *node != leader).collect();
    let alice = sign_up(cluster.node(others[0]), "alice").await;
    let id = alice.create_direct("ci").await.unwrap();
    let first = bot.curl(cluster.node(leader), id, "one", "a=b & ä").await;
    assert_eq!(first.0, 201, "{first:?}");

    // Both followers forward the same post to a leader that never answers.
    cluster.node(leader).pause();
    let second = join_all(others.iter().map(|node| bot.curl(cluster.node(*node), id, "two", "second"))).await;
    assert!(second[0].0 == 201 && second[0] == second[1], "{second:?}");
    cluster.node_mut(leader).kill();

    let renew = async || {
        Some(block_in_place(|| cluster.node(others[0]).admin(&["bot", "token", "ci"])))
            .filter(|(code, ..)| *code == Some(0))
    };
    answered("a new token", renew).await.1.trim().clone_into(&mut bot.token);
    for node in others.iter().map(|node| cluster.node(*node)) {
        assert_eq!(bot.curl(node, id, "one", "a=b & ä").await, first);
        let (status, answer) = bot.curl(node, id, "one", "another text").await;
        assert_eq!((status, answer["error"]["code"].as_str()), (409, Some("PostNoReused")));
    }
    let conversation = alice.open_conversation(id).await.unwrap();
    wait_for_events(&conversation, say(&conversation, "end").await).await;
    assert_eq!(texts(&conversation).await, ["a=b & ä", "second", "end"]);
}
