//! A webhook whose receiver refuses single events, and one that wants only some types.

use std::path::Path;

use rove_tests::{Server, until};
use serde_json::{Value, json};

use super::App;
use super::events::{lag, received, settled};
use super::receiver::Receiver;
use crate::bots::admin;

fn start(dir: &Path, receiver: &Receiver, flags: &[&str]) -> (Server, App) {
    let server = Server::start_with(dir, &format!("partitions = 1\n{}", receiver.config(dir)));
    let app = App::create(&server, "rides");
    receiver.hook(&server, "events", "rides", flags);
    (server, app)
}

async fn post(app: &App, server: &Server, key: &str, text: &str) {
    app.must(server, &format!("PUT conversations/{key}"), json!({})).await;
    app.must(server, &format!("POST conversations/{key}/messages"), json!({ "text": text })).await;
}

fn texts_of(events: &[Value], key: &str) -> Value {
    events.iter().filter(|event| event["conversation"] == key).map(|event| event["text"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_the_receiver_refuses_blocks_no_other_conversation() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::answering(|call| {
        let body = call.json.to_string();
        let status = [("<script>", 403), ("crash", 500)].into_iter().find(|(word, _)| body.contains(word));
        (status.map_or(204, |(_, status)| status), String::new())
    });
    let receiver = receiver.await;
    let (server, app) = start(dir.path(), &receiver, &["--types", "message"]);
    for (key, text) in [("a", "<script>"), ("b", "crash"), ("a", "after"), ("b", "waits"), ("c", "fine")] {
        post(&app, &server, key, text).await;
    }
    let events = received(&receiver, 3).await;
    assert_eq!(["a", "b", "c"].map(|key| texts_of(&events, key)), [json!([null, "after"]), json!([]), json!(["fine"])]);
    assert_eq!(events.iter().filter(|event| event["truncated"] == true).count(), 1);
    let failing = app.must(&server, "GET conversations/b/messages", Value::Null).await["messages"][0].take();
    until("the event in the error", async || {
        lag(&server)["errors"].to_string().contains(failing["id"].as_str().unwrap())
    })
    .await;

    app.must(&server, &format!("DELETE conversations/b/messages/{}", failing["seq"]), Value::Null).await;
    receiver.hook(&server, "events", "rides", &[]);
    assert_eq!(texts_of(&received(&receiver, 5).await, "b"), json!([null, "waits"]));
    settled(&server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_stays_until_it_is_replaced_and_a_wrong_type_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let (server, app) = start(dir.path(), &receiver, &["--types", "Message, report"]);
    receiver.hook(&server, "events", "rides", &[]);
    let (code, _, error) = server.admin(&["bot", "events", "rides", &receiver.url(), "--types", "messages"]);
    assert!(code != Some(0) && error.contains("\"messages\""), "{error}");
    assert!(admin(&server, &["hooks"]).contains("only message,report"));
    post(&app, &server, "a", "one").await;
    assert_eq!(received(&receiver, 1).await[0]["type"], "message");
    receiver.hook(&server, "events", "rides", &["--types", "all"]);
    post(&app, &server, "b", "two").await;
    assert_eq!(received(&receiver, 3).await[1]["type"], "conversation_created");
    assert_eq!(app.column(&server, "events?types=message&limit=2", "text").await, json!(["one", "two"]));
}
