//! The check before delivery, while backends and nodes fail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use rove_client::{Client, Conversation, Error, Outcome, PostHandle};
use rove_protocol::registry::ErrorCode;
use rove_push_fakes::Fault;
use rove_tests::cluster::edit;
use rove_tests::http3::metric;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, answered, until, within_timeout};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::App;
use super::receiver::{BANNED, Receiver};
use crate::bots::admin;

/// Returns whether a post was delivered. The only other outcome is `Forbidden`.
pub(crate) async fn is_delivered(post: Result<PostHandle, Error>) -> bool {
    let outcome = within_timeout("the outcome of a post", post.unwrap().outcome()).await.unwrap();
    assert!(matches!(outcome, Outcome::Posted { .. } | Outcome::Refused(ErrorCode::Forbidden)), "{outcome:?}");
    matches!(outcome, Outcome::Posted { .. })
}

/// Creates the backend `rides`, and Ria in a conversation whose stream is open.
async fn ride(server: &Server) -> (App, Client, Conversation) {
    let app = App::create(server, "rides");
    let ria = app.client(server, "ria").await;
    let body = json!({ "members": { "ria": "member" }, "share_history": true });
    let created = app.must(server, "PUT conversations/ride-1", body).await;
    let chat = ria.open_conversation(created["id"].as_str().unwrap().parse().unwrap()).await.unwrap();
    say(&chat, "first").await;
    (app, ria, chat)
}

/// Returns the texts after the first one.
async fn log(chat: &Conversation) -> Vec<String> {
    wait_for_events(chat, say(chat, "last").await).await;
    let all = texts(chat).await;
    all[1..all.len() - 1].to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn posts_wait_while_the_check_fails_and_keep_their_order() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    let (app, _ria, chat) = ride(&server).await;
    receiver.hook(&server, "check", "rides", &[]);
    receiver.server.always(Some(Fault::Silence));
    let mut sent: Vec<_> = (0..20).map(|no| format!("{no} {}", if no % 3 == 1 { BANNED } else { "fine" })).collect();
    let mut posts = Vec::new();
    for text in &sent {
        posts.push(chat.post(text).await);
    }
    server.wait_for_log("no answer within 1.5s").await;
    for body in [json!({ "text": "own" }), json!({ "text": "as Ria", "as": "ria" })] {
        app.must(&server, "POST conversations/ride-1/messages", body).await;
    }
    for (status, body) in [(500, r#"{"allow": true}"#), (200, "OK")] {
        receiver.server.next(Fault::Status(status, None, body.to_owned()));
    }
    receiver.server.always(None);
    for (text, post) in sent.iter().zip(posts) {
        assert_eq!(is_delivered(post).await, !text.contains(BANNED));
    }
    let calls = receiver.calls("check");
    let ids: BTreeSet<_> = calls.iter().map(|call| call["id"].as_str().unwrap()).collect();
    assert_eq!(ids.len(), sent.len());
    assert_eq!(["type", "conversation", "user"].map(|name| &calls[0][name]), ["message", "ride-1", "ria"]);
    sent.retain(|text| !text.contains(BANNED));
    assert_eq!(log(&chat).await.join(","), format!("own,as Ria,{}", sent.join(",")));
    assert!(metric(&server, "rove_checks_held_total").await > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn allow_covers_a_failed_call_but_no_node_that_cannot_call() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let mut server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    let (_, _ria, chat) = ride(&server).await;
    receiver.hook(&server, "check", "rides", &["--on-failure", "allow"]);
    receiver.server.always(Some(Fault::Hangup));
    say(&chat, "unchecked").await;
    assert!(metric(&server, "rove_checks_skipped_total").await > 0);

    assert_eq!(server.admin(&["account", "suspend", "rides"]).0, Some(0));
    let calls = receiver.server.requests();
    let post = chat.post("held").await;
    server.wait_for_log("the bot is suspended").await;
    // After a clean stop, the hook comes from the database and not from the log.
    block_in_place(|| server.terminate());
    edit(server.dir(), |text| text.replace("enabled = true", "enabled = false"));
    block_in_place(|| server.restart());
    assert_eq!(server.admin(&["account", "restore", "rides"]).0, Some(0));
    let held = metric(&server, "rove_checks_held_total").await;
    until("a further attempt", async || metric(&server, "rove_checks_held_total").await > held).await;
    assert!(admin(&server, &["hooks"]).contains("not enabled"));
    assert_eq!((receiver.server.requests(), texts(&chat).await.len()), (calls, 2));
    admin(&server, &["check", "rides", "off"]);
    assert!(is_delivered(post).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_dies_after_the_verdict_leaves_one_outcome() {
    // The verdict about a number changes with each repeat.
    let repeats = Mutex::new(BTreeMap::<String, u64>::new());
    let receiver = Receiver::answering(move |call| {
        let repeat = *repeats.lock().unwrap().entry(call.json["id"].to_string()).and_modify(|it| *it += 1).or_default();
        let number = call.json["text"].as_str().unwrap().parse::<u64>().ok();
        (200, json!({ "allow": number.is_none_or(|number| (number + repeat).is_multiple_of(2)) }).to_string())
    });
    let dir = tempfile::tempdir().unwrap();
    let receiver = receiver.await;
    let keys = format!("partitions = 1\n{}", receiver.config(dir.path()));
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, &keys));
    let leader = answered("a leader", async || cluster.status(1)["partitions"][1]["leader"].as_u64()).await;
    let (_, _ria, chat) = ride(cluster.node(leader)).await;
    receiver.hook(cluster.node(leader), "check", "rides", &[]);

    let followers = cluster.ids().filter(|node| *node != leader);
    let mut posts = Vec::new();
    followers.clone().for_each(|node| cluster.node(node).pause());
    for number in 0..8 {
        posts.push((number.to_string(), chat.post(&number.to_string()).await));
    }
    until("a verdict", async || metric(cluster.node(leader), "rove_checks_refused_total").await > 0).await;
    cluster.node_mut(leader).kill();
    followers.for_each(|node| cluster.node(node).resume());

    let mut delivered = Vec::new();
    for (text, post) in posts {
        delivered.extend(is_delivered(post).await.then_some(text));
    }
    assert_eq!(log(&chat).await, delivered);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_keeps_its_secret_and_a_bad_address_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    App::create(&server, "rides");
    let url = receiver.url();
    let list = || serde_json::from_str::<Value>(&admin(&server, &["hooks", "--json"])).unwrap();
    let secret = admin(&server, &["check", "rides", &url, "--on-failure", "allow"]);
    assert_eq!(admin(&server, &["check", "rides", &format!("{url}/private")]), secret);
    let before = list();
    let host = format!("127.0.0.1:{}", receiver.server.port());
    let hook = json!({
        "bot": "rides", "kind": "check", "host": host, "problem": null, "on_failure": "allow",
        "since_ms": before["hooks"][0]["since_ms"],
    });
    assert_eq!(before, json!({ "hooks": [hook] }));
    for (handle, url, why) in [
        ("rides", url.replace("https", "http"), "https://"),
        ("rides", url.replace(&host, &server.https.to_string()), "push.webhook.ports"),
        ("nobody", url.clone(), "no account"),
    ] {
        let (code, _, error) = server.admin(&["bot", "check", handle, &url, "--on-failure", "hold"]);
        assert!(code != Some(0) && error.contains(why), "{error}");
    }
    assert_ne!(admin(&server, &["check", "rides", &url, "--new-secret"]), secret);
    assert_eq!(list(), before);
    admin(&server, &["check", "rides", "off"]);
    assert_eq!(list(), json!({ "hooks": [] }));
}
