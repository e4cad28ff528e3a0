//! A backend posts, edits, deletes and reads messages.

use bytes::Bytes;
use http::Method;
use rove_client::{Client, Content, Conversation, TimelineItem};
use rove_protocol::ids::Seq;
use rove_tests::api::Api;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, until};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::App;
use super::conversations::{listed, open};
use crate::bots::admin;

const POST: &str = "POST conversations/r/messages";

/// The conversation `r` of ria and dan.
struct Ride {
    server: Server,
    app: App,
    ria: Conversation,
    dan: Client,
    _dir: TempDir,
}

impl Ride {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let server = Server::start(dir.path());
        let app = App::create(&server, "rides");
        let ria = app.client(&server, "ria").await;
        let dan = app.client(&server, "dan").await;
        let members = json!({ "members": { "ria": "member", "dan": "member" } });
        let ria = open(&ria, &app.must(&server, "PUT conversations/r", members).await).await;
        Self { server, app, ria, dan, _dir: dir }
    }

    async fn get(&self, path: &str) -> Value {
        self.app.must(&self.server, &format!("GET {path}"), Value::Null).await
    }

    /// Returns the status of a request without an idempotency key.
    async fn status(&self, line: &str, body: Value) -> u16 {
        self.app.send(&self.server, line, None, body.to_string().into()).await.unwrap().0
    }
}

/// Returns the item at `seq`, when the device has the events up to `head`.
async fn item(conversation: &Conversation, seq: u64, head: u64) -> TimelineItem {
    wait_for_events(conversation, Seq(head)).await;
    conversation.items(100).await.unwrap().into_iter().find(|item| item.seq == Some(Seq(seq))).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idempotency_key_posts_once_for_each_author_and_with_any_key() {
    let ride = Ride::start().await;
    let Ride { server, app, ria, .. } = &ride;
    for (field, value, status) in [
        ("text", json!(" "), 400),
        ("text", json!("x".repeat(16_385)), 400),
        ("data", json!("x".repeat(4_095)), 400),
        ("data", (0..33).fold(json!(1), |inner, _| json!([inner])), 400),
        ("data", Value::Null, 400),
        ("data_type", json!(""), 400),
        ("data_type", Value::Null, 400),
        ("reply_to", json!(u64::MAX), 400),
        ("thread", json!(1), 400),
        ("mentions", json!(["nobody"]), 404),
        ("as", json!("nobody"), 404),
    ] {
        let mut message = json!({ "text": "hi", "data_type": "card", "data": 1 });
        message[field] = value;
        let (got, answer) = app.call_with(server, POST, "k", message).await;
        assert!(got == status && answer.to_string().contains(&format!("{field}: ")), "{field}: {got} {answer}");
    }
    for key in [app, &App::create(server, "rides")] {
        for (user, seq) in [(Some("ria"), 2), (Some("dan"), 3), (None, 4)] {
            let (status, sent) = key.call_with(server, POST, "k", json!({ "text": "hi", "as": user })).await;
            assert_eq!((status, &sent["seq"]), (201, &json!(seq)), "{sent}");
        }
    }
    assert_eq!(app.call_with(server, POST, "k", json!({ "text": "other" })).await.0, 409);
    let own = item(ria, 2, 4).await;
    assert!(own.mine && own.automatic && own.content == Content::Text("hi".to_owned()), "{own:?}");
    until("only the others' messages are unread", async || ria.summary().unwrap().unread == 2).await;

    let poster = App::with_scopes(server, "rides", "post");
    let as_ria = json!({ "text": "hi", "as": "ria" });
    for line in [POST, "PATCH conversations/r/messages/2"] {
        assert_eq!(poster.call(server, line, as_ria.clone()).await.0, 403);
    }
    app.must(server, "PUT conversations/r/members/ria", json!({ "role": "read_only" })).await;
    assert_eq!(ride.status(POST, as_ria.clone()).await, 403);
    app.must(server, "POST users/ria/suspend", Value::Null).await;
    assert_eq!(ride.status(POST, as_ria).await, 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_keeps_the_data_until_it_is_null() {
    let ride = Ride::start().await;
    let Ride { server, app, .. } = &ride;
    app.must(server, POST, json!({ "text": "reciept", "data_type": "sum", "data": 12 })).await;
    let patch = "PATCH conversations/r/messages/2";
    for (key, edit, status, shown) in [
        ("a", json!({ "text": "receipt" }), 204, json!(["receipt", 12])),
        ("a", json!({ "text": "receipt" }), 204, json!(["receipt", 12])),
        ("a", json!({ "text": "other" }), 409, json!(["receipt", 12])),
        ("b", json!({ "text": "tip", "data_type": "sum", "data": 14 }), 204, json!(["tip", 14])),
        ("a", json!({ "text": "receipt" }), 204, json!(["tip", 14])),
        ("c", json!({ "text": "Tip" }), 204, json!(["Tip", 14])),
        ("d", json!({ "text": "Tip", "data_type": "sum" }), 400, json!(["Tip", 14])),
        ("e", json!({ "text": "Tip", "data": null }), 204, json!(["Tip", null])),
    ] {
        assert_eq!(app.call_with(server, patch, key, edit.clone()).await.0, status, "{edit}");
        let message = &ride.get("conversations/r/messages").await["messages"][0];
        assert_eq!(json!([message["text"], message["data"]]), shown, "{edit}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn edits_and_deletions_can_be_repeated_and_reach_devices_and_lists() {
    let ride = Ride::start().await;
    let Ride { server, app, ria, dan, .. } = &ride;
    say(ria, "rude").await;
    app.must(server, POST, json!({ "text": "5", "data_type": "eta", "data": 5, "thread": 2, "mentions": ["dan"] }))
        .await;
    let patch = "PATCH conversations/r/messages/3";
    let eta = |n: u8| json!({ "text": "soon", "data_type": "eta", "data": n });
    assert_eq!(app.call_with(server, patch, "k", eta(4)).await.0, 204);
    for minutes in [3, 3, 2, 3] {
        assert_eq!(ride.status(patch, eta(minutes)).await, 204);
    }
    assert_eq!(app.call_with(server, patch, "k", eta(4)).await.0, 204, "a late repeat");
    let card = &ride.get("conversations/r/messages?after=2").await["messages"][0];
    let seen = json!([card["text"], card["data"], card["thread"], card["mentions"][0]["user"], card["erased"]]);
    assert_eq!(seen, json!(["soon", 3, 2, "dan", false]));

    let patch = "PATCH conversations/r/messages/2";
    assert_eq!(ride.status(patch, json!({ "text": "kind" })).await, 403);
    assert_eq!(ride.status(patch, json!({ "text": "kind", "as": "ria" })).await, 204);
    assert_eq!(item(ria, 2, 8).await.content, Content::Text("kind".to_owned()));
    let texts = async |path: &str| listed(app, server, &format!("{path}/messages?limit=1"), ("messages", "text")).await;
    assert_eq!(texts("conversations/r").await, ["kind", "soon"]);
    for (seq, status) in [("2", 204), ("2", 204), ("1", 404), ("99", 404), ("x", 400)] {
        assert_eq!(ride.status(&format!("DELETE conversations/r/messages/{seq}"), Value::Null).await, status);
    }
    assert_eq!(ride.status(patch, json!({ "text": "back", "as": "ria" })).await, 404);
    assert_eq!(ride.get("conversations/r").await["last_seq"], 9);
    assert_eq!(item(ria, 2, 9).await.content, Content::Deleted);
    assert_eq!(texts("conversations/r").await, ["soon"]);

    let direct = dan.open_conversation(dan.create_direct(ria.client().handle()).await.unwrap()).await.unwrap();
    say(&direct, "pay cash").await;
    let path = format!("conversations-by-id/{}", direct.id());
    let other = App::create(server, "other");
    for line in [format!("GET {path}/messages"), format!("DELETE {path}/messages/2")] {
        assert_eq!(other.call(server, &line, Value::Null).await.0, 404);
    }
    assert_eq!(texts(&path).await, ["pay cash"]);
    assert_eq!(ride.status(&format!("DELETE {path}/messages/2"), Value::Null).await, 204);
    assert_eq!(item(&direct, 2, 3).await.content, Content::Deleted);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_a_user_can_be_deleted_but_no_direct_conversation() {
    let ride = Ride::start().await;
    let direct = ride.dan.create_direct(ride.ria.client().handle()).await.unwrap();
    let group = ride.dan.create_group("Cash only", &[]).await.unwrap();
    for (id, statuses) in [(direct, [403, 200]), (group, [204, 404]), (group, [204, 404])] {
        let deleted = ride.status(&format!("DELETE conversations-by-id/{id}"), Value::Null).await;
        let read = ride.app.call(&ride.server, &format!("GET conversations-by-id/{id}/messages"), Value::Null).await.0;
        assert_eq!([deleted, read], statuses);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn data_keeps_its_digits_and_a_repeat_may_spell_it_differently() {
    const STORED: &str = r#"{"a":[1.10,{"x":null,"y":"é\n"}],"b":123456789012345678901234567890}"#;
    const OTHER: &str = r#"{ "b": 123456789012345678901234567890, "a": [ 1.10, {"y": "\u00e9\u000a", "x": null} ] }"#;
    let ride = Ride::start().await;
    let Ride { server, app, ria, .. } = &ride;
    let mut api = Api::connect(server.quic, &server.address().trust).await.unwrap();
    let released = format!("/v1/conversations/{}/messages", ria.id());
    let own = "/v1/app/conversations/r/messages";
    for (path, token) in [(released.as_str(), admin(server, &["token", "rides"])), (own, app.key.clone())] {
        (api.token, api.idempotency_key) = (Some(token), Some("k".to_owned()));
        for (data, status) in [(r#""\ud800""#, 400), (OTHER, 201), (STORED, 201), ("{}", 409)] {
            let body = format!(r#"{{"text": "card", "data_type": "card", "data": {data}}}"#);
            assert_eq!(api.ask(Method::POST, path, body.into()).await.unwrap().0, status, "{path} {data}");
        }
    }
    let page = String::from_utf8(api.ask(Method::GET, own, Bytes::new()).await.unwrap().1).unwrap();
    assert_eq!(page.matches(STORED).count(), 2, "{page}");
}
