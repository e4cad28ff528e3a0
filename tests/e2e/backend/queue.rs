//! A support queue: tags, messages backwards, and a handover.

use std::time::UNIX_EPOCH;

use bytes::Bytes;
use http::Method;
use rove_client::ids::Seq;
use rove_tests::talk::wait_for_events;
use rove_tests::{Server, http3, until};
use serde_json::{Value, json};

use super::App;
use super::conversations::listed;
use crate::backup::world::{at, run, serve};

#[tokio::test(flavor = "multi_thread")]
async fn a_desk_lists_its_tickets_by_last_message_and_hands_one_over() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "desk");
    for key in ["a", "b", "c", "d", "e"] {
        app.conversation(&server, key, &["ria", "old"]).await;
        app.must(&server, &format!("PUT conversations/{key}"), json!({ "tags": ["open", key] })).await;
    }
    for (key, text) in [("c", "first"), ("a", "x"), ("e", "x"), ("d", "x"), ("b", "x"), ("c", "second")] {
        let message = json!({ "text": text, "as": "ria" });
        let time_ms = app.must(&server, &format!("POST conversations/{key}/messages"), message).await["time_ms"].take();
        let now_ms = || UNIX_EPOCH.elapsed().unwrap().as_millis();
        until("a later time", async || now_ms() > time_ms.as_u64().unwrap().into()).await;
    }
    app.must(&server, "PUT conversations/a", json!({ "title": "No message" })).await;
    app.must(&server, "PUT conversations/e", json!({ "tags": ["closed"] })).await;
    app.must(&server, "DELETE conversations/d", Value::Null).await;
    for (order, expected) in [("oldest", ["a", "b", "c"]), ("newest", ["c", "b", "a"])] {
        let query = format!("conversations?tag=open&limit=2&order={order}");
        assert_eq!(listed(&app, &server, &query, ("conversations", "key")).await, expected);
    }
    assert_eq!(app.refusal(&server, "GET conversations?order=oldest", Value::Null).await.0, 400);
    let backwards = listed(&app, &server, "conversations/c/messages?order=newest&limit=1", ("messages", "text")).await;
    assert_eq!(backwards, ["second", "first"]);
    assert_eq!(App::create(&server, "other").column(&server, "conversations?tag=open", "key").await, json!([]));

    let (old, new) = tokio::join!(app.client(&server, "old"), app.client(&server, "new"));
    let id = old.conversation_by_key("c").await.unwrap().id();
    app.must(&server, "PUT conversations/c/members/new", Value::Null).await;
    let ticket = new.conversation_by_key("c").await.unwrap();
    let _timeline = ticket.timeline(10).await.unwrap();
    wait_for_events(
        &ticket,
        Seq(app.must(&server, "GET conversations/c", Value::Null).await["last_seq"].as_u64().unwrap()),
    )
    .await;
    let texts = async || {
        let items = ticket.items(20).await.unwrap();
        items.iter().filter_map(|item| item.text().map(str::to_owned)).collect::<Vec<_>>()
    };
    assert!(texts().await.is_empty());
    assert_eq!(app.refusal(&server, "PUT conversations/c/members/new?handover=1", Value::Null).await.0, 400);
    app.must(&server, "DELETE conversations/c/members/new", Value::Null).await;
    app.must(&server, "PUT conversations/c/members/new", json!({ "handover": true })).await;
    app.must(&server, "POST conversations/c/messages", json!({ "text": "bye", "as": "old" })).await;
    app.must(&server, "DELETE conversations/c/members/old?withdraw=True", Value::Null).await;
    until("three unread messages", async || new.summary(id).is_some_and(|summary| summary.unread == 3)).await;
    until("the history", async || texts().await == ["first", "second", "bye"]).await;
    until("the withdrawal", async || old.conversation_list().iter().all(|summary| summary.id != id)).await;
    let other_device = app.client(&server, "old").await;
    assert!(other_device.conversation_by_key("c").await.is_err());
    let export = http3::request(&server, Method::GET, "/v1/app/users/old/export", &app.key, Bytes::new()).await.1;
    assert_eq!(["bye", "second"].map(|text| String::from_utf8_lossy(&export).contains(text)), [true, false]);
    assert!(!format!("{:?}", other_device.export(None).await.unwrap().lines).contains("second"));
    assert!(format!("{:?}", new.export(None).await.unwrap().lines).contains("second"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_desk_has_its_queue_and_asks_for_lost_pieces() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("node"));
    let app = App::create(&server, "desk");
    for key in ["a", "b", "c"] {
        app.conversation(&server, key, &["ria", "old"]).await;
        app.must(&server, &format!("PUT conversations/{key}"), json!({ "tags": ["open"] })).await;
    }
    at(server.dir(), &["backup", "init", "../backups"]).succeeded();
    at(server.dir(), &["backup", "run"]).succeeded();
    // The second backup reads only these changes.
    app.must(&server, "PUT conversations/b", json!({ "tags": ["closed"] })).await;
    app.must(&server, "POST conversations/a/messages", json!({ "text": "help", "as": "ria" })).await;
    app.must(&server, "PUT users/new", json!({})).await;
    app.must(&server, "PUT conversations/a/members/new", json!({ "handover": true })).await;
    app.must(&server, "DELETE conversations/a/members/old?withdraw=true", Value::Null).await;
    app.must(&server, "POST conversations/c/streams/1", json!({ "offset": 0, "text": "half" })).await;
    at(server.dir(), &["backup", "run"]).succeeded();
    drop(server);

    let listen = rove_tests::ports::reserve(2).to_string();
    run(dir.path(), &["restore", "backups", "--key", "node/backup.key", "--dir", "new", "--listen", &listen])
        .succeeded();
    let server = serve(&dir.path().join("new"));
    assert_eq!(app.column(&server, "conversations?tag=open&order=newest", "key").await, json!(["a", "c"]));
    let (old, new) = tokio::join!(app.client(&server, "old"), app.client(&server, "new"));
    assert!(old.conversation_by_key("a").await.is_err());
    let ticket = new.conversation_by_key("a").await.unwrap();
    until("the unread message", async || ticket.summary().is_some_and(|summary| summary.unread == 1)).await;
    let (status, answer) = app.call(&server, "POST conversations/c/streams/1", json!({ "done": true })).await;
    assert_eq!((status, &answer["offset"]), (409, &json!(0)));
}
