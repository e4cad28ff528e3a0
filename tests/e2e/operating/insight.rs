//! `admin explain` names the cause of a real delay, and `admin top` that of real load.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::time::Duration;

use bytes::Bytes;
use rove_client::ids::{ConversationId, Seq};
use rove_push_fakes::{Http, Webhook};
use rove_tests::api::Api;
use rove_tests::faults::{self, Files};
use rove_tests::person::Person;
use rove_tests::talk::say;
use rove_tests::{Cluster, Server, answered, until};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::backend::App;
use crate::backend::groups::{admin, admin_json};
use crate::backend::receiver::Receiver;
use crate::nodes::join::talk;

/// Makes a message late, but no call fail. A busy machine can be slower, so tests repeat.
const SLOW: Duration = Duration::from_millis(500);

/// Returns the longest stage of a message, or `Null`.
fn longest(server: &Server, conversation: ConversationId, seq: Seq) -> Value {
    admin_json(server, &format!("explain {conversation} {}", seq.0))["stages"][0].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_tells_a_slow_disk_from_a_slow_link() {
    if !faults::are_possible("explain_tells_a_slow_disk_from_a_slow_link") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::start_with_faults(dir.path(), 3, "partitions = 1\n"));
    let (_clients, [chat, _]) = talk(cluster.node(1), cluster.node(2)).await;
    // An election may delay a post for longer, and is then the right answer.
    let names = async |stage: &str, other: &str| {
        until(stage, async || {
            let seq = say(&chat, "late").await;
            let found = longest(cluster.node(3), chat.id(), seq);
            assert_ne!(found["stage"], other, "{found}");
            found["stage"] == stage
        })
        .await;
    };
    cluster.ids().for_each(|node| cluster.faults(node).delay_syncs(Files::Log, SLOW));
    names("disk", "link").await;
    cluster.ids().for_each(|node| cluster.faults(node).repair_disk());
    let is_prompt = async || longest(cluster.node(3), chat.id(), say(&chat, "prompt").await).is_null();
    until("a message without a delay", is_prompt).await;
    cluster.set_all_round_trips(SLOW);
    names("link", "disk").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_names_a_slow_moderator() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::answering(|_| {
        block_in_place(|| std::thread::sleep(SLOW));
        (200, json!({ "allow": true }).to_string())
    });
    let receiver = receiver.await;
    let cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, &receiver.config(dir.path())));
    let app = App::create(cluster.node(1), "shop");
    app.conversation(cluster.node(1), "order", &["ria", "max"]).await;
    receiver.hook(cluster.node(1), "check", "shop", &[]);
    let ria = app.client(cluster.node(1), "ria").await;
    let chat = ria.conversation_by_key("order").await.unwrap();
    let seq = answered("the slow moderator", async || {
        let seq = say(&chat, "hunter2").await;
        (longest(cluster.node(3), chat.id(), seq)["stage"] == "moderation").then_some(seq)
    })
    .await;
    let text = admin(cluster.node(2), &format!("explain {} {}", chat.id(), seq.0));
    assert!(text.contains("moderation webhook") && !text.contains("hunter2"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_names_a_slow_push_service() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::answering(Http::One, |_| {
        block_in_place(|| std::thread::sleep(6 * SLOW));
        (204, String::new())
    });
    let hook = hook.await;
    let keys = crate::push::world::config(dir.path(), "", &[hook.section(dir.path())]);
    let cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, &keys));
    let server = cluster.node(1);
    let (alice, bob) = tokio::join!(Person::sign_up(server, "alice"), Person::sign_up(server, "bob"));
    let target = json!({ "service": "webhook", "url": hook.url(), "secret": hook.secret() });
    bob.register(server, &json!({ "target": target })).await;
    let mut session = alice.connect(server).await;
    let group = session.group(1, "Lunch", &[bob.account()]).await;
    let seq = session.say(group, "now?", &[]).await;
    until("the slow push", async || longest(cluster.node(3), group, seq)["stage"] == "push").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn top_finds_one_noisy_key_among_a_thousand_quiet_accounts() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 2\n"));
    let server = cluster.node(1);
    let quiet = App::create(server, "shop");
    let noisy = App::create(cluster.node(2), "spammer");
    let loud = noisy.conversation(cluster.node(2), "loud", &[]).await;
    let post = async |api: &mut Api, path: String, body: Value| {
        let method = if path.ends_with("messages") { http::Method::POST } else { http::Method::PUT };
        let (status, answer) = api.ask(method, &path, Bytes::from(body.to_string())).await.unwrap();
        assert_eq!(status, 201, "{path}: {}", String::from_utf8_lossy(&answer));
    };
    let connect = async |server: &Server, app: &App| {
        let mut api = Api::connect(server.quic, &server.address().trust).await.unwrap();
        api.token = Some(app.key.clone());
        api
    };
    let each_twentieth = async |first: usize| {
        let mut shop = connect(server, &quiet).await;
        for user in (first..1_000).step_by(20) {
            post(&mut shop, format!("/v1/app/users/u{user}"), json!({})).await;
            let members = json!({ "members": { format!("u{user}"): "member" } });
            post(&mut shop, format!("/v1/app/conversations/c{user}"), members).await;
        }
    };
    futures::future::join_all((0..20).map(each_twentieth)).await;
    let chat = async |first: usize| {
        let mut shop = connect(server, &quiet).await;
        let mut spammer = connect(cluster.node(2), &noisy).await;
        for user in (first..1_000).step_by(20) {
            let message = json!({ "text": "hi", "as": format!("u{user}") });
            post(&mut shop, format!("/v1/app/conversations/c{user}/messages"), message).await;
            if user % 5 == 0 {
                post(&mut spammer, "/v1/app/conversations/loud/messages".to_owned(), json!({ "text": "buy" })).await;
            }
        }
    };
    futures::future::join_all((0..20).map(chat)).await;
    let top = admin_json(cluster.node(3), "top");
    assert_eq!(top["conversations"][0]["name"], loud["id"], "{top:#}");
    let names =
        |list: &str| top[list].as_array().unwrap().iter().map(|one| one["name"].to_string()).collect::<String>();
    assert!(names("keys").contains("of spammer") && names("networks").contains("127."), "{top:#}");
    assert_eq!(top["accounts"][0]["name"], "spammer", "{top:#}");
}
