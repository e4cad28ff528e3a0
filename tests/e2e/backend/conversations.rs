//! The conversations of a backend, and their members.

use std::collections::BTreeSet;

use futures::future::join_all;
use rove_client::{Client, Conversation};
use rove_protocol::registry::Role;
use rove_tests::talk::say;
use rove_tests::{Cluster, Server, until};
use serde_json::{Value, json};

use super::{App, escaped};

/// Opens the conversation of a response, when it is in the list of the client.
pub(super) async fn open(client: &Client, conversation: &Value) -> Conversation {
    let id = conversation["id"].as_str().unwrap().parse().unwrap();
    until("the conversation is listed", async || client.summary(id).is_some()).await;
    client.open_conversation(id).await.unwrap()
}

/// Returns one field of all objects of a list. `query` has at least one parameter.
pub(super) async fn listed(app: &App, server: &Server, query: &str, (list, field): (&str, &str)) -> Vec<String> {
    let mut all = Vec::new();
    let mut after = String::new();
    loop {
        let page = app.must(server, &format!("GET {query}{after}"), Value::Null).await;
        all.extend(page[list].as_array().unwrap().iter().map(|one| one[field].as_str().unwrap().to_owned()));
        if page["next"].is_null() {
            return all;
        }
        after = format!("&after={}", page["next"].to_string().trim_matches('"'));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_is_created_changed_deleted_and_created_anew() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    let app = App::create(&server, "rides");
    let ria = app.client(&server, "ria").await;
    _ = app.token(&server, "dan").await;
    let call = async |line: &str, body| app.call(&server, line, body).await;
    let members = async || listed(&app, &server, "conversations/r/members?limit=1", ("members", "user")).await;
    let wanted = json!({ "title": "Ride", "data": { "ride": 81 }, "members": { "ria": "member", "dan": "member" } });
    let (status, first) = call("PUT conversations/r", wanted.clone()).await;
    assert_eq!((status, &first["data"], &first["member_count"]), (201, &wanted["data"], &json!(2)), "{first}");
    assert_eq!(call("PUT conversations/r", wanted.clone()).await, (200, first.clone()));
    assert_eq!(BTreeSet::from_iter(members().await), ["dan", "ria"].map(String::from).into());
    let ride = open(&ria, &first).await;
    assert_eq!(ride.summary().unwrap().settings.data(), Some(r#"{"ride":81}"#));
    say(&ride, "without an invitation").await;

    let changes = json!({ "topic": "t", "data": null, "share_history": true, "disappear_after_s": 3600,
        "rights": { "post": "backend", "add_members": "member", "edit": "backend", "mention_all": "admin" } });
    let changed = call("PUT conversations/r", changes.clone()).await.1;
    assert!(changes.as_object().unwrap().iter().all(|(field, value)| changed[field] == *value), "{changed}");
    assert_eq!((&changed["title"], &changed["member_count"]), (&json!("Ride"), &json!(2)));
    for (field, value, status) in [
        ("title", json!("a\nb"), 400),
        ("topic", json!("é".repeat(257)), 400),
        ("data", json!("x".repeat(511)), 400),
        ("members", json!({ "dan": null, "ria": "owner" }), 400),
        ("members", json!({ "dan": null, "nobody": "member" }), 404),
        ("members", (0..501).map(|id| (id.to_string(), "member")).collect(), 400),
        ("rights", json!({ "post": "read_only" }), 400),
        ("disappear_after_s", json!(-1), 400),
        ("disappear_after_s", json!(u32::MAX), 400),
        ("titel", json!("x"), 400),
    ] {
        for line in ["PUT conversations/r", "PUT conversations/new"] {
            let (got, answer) = call(line, json!({ "share_history": false, field: value })).await;
            assert!(got == status && answer.to_string().contains(field), "{field}: {got} {answer}");
        }
    }
    assert_eq!(call("GET conversations/r", Value::Null).await, (200, changed));
    assert_eq!(call("PUT conversations/new/members/ria", Value::Null).await.0, 404);

    assert_eq!(call("PUT conversations/r/members/ria", json!({ "role": "read_only" })).await.1["role"], "read_only");
    until("ria has the role", async || ride.summary().unwrap().role == Role::ReadOnly).await;
    for _ in 0..2 {
        assert_eq!(call("DELETE conversations/r/members/dan", Value::Null).await.0, 204);
        assert_eq!(members().await, ["ria"]);
    }
    let mut ids = BTreeSet::from([first["id"].to_string()]);
    for _ in 0..2 {
        for (line, status) in [("DELETE", 204), ("DELETE", 204), ("GET", 404)] {
            assert_eq!(call(&format!("{line} conversations/r"), Value::Null).await.0, status);
        }
        assert_eq!(call("GET conversations", Value::Null).await.1, json!({ "conversations": [], "next": null }));
        let (status, again) = call("PUT conversations/r", wanted.clone()).await;
        assert!(status == 201 && ids.insert(again["id"].to_string()), "{again}");
        assert_eq!(call("GET conversations/r/messages", Value::Null).await.1["messages"], json!([]));
        say(&open(&ria, &again).await, "anew").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_requests_at_all_nodes_make_one_conversation_and_one_message() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    cluster.raised().await;
    let app = App::create(cluster.node(1), "rides");
    app.token(cluster.node(2), "ria").await;
    let everywhere = async |line: String, body: Value| {
        join_all(cluster.ids().map(|node| app.call_with(cluster.node(node), &line, "once", body.clone()))).await
    };
    let longest = "k".repeat(128);
    let mut keys = ["a", "A", " ", "a/messages", "..", "%2F?#+", "é", "e\u{301}", "🚕", longest.as_str()];
    for key in keys {
        let path = format!("conversations/{}", escaped(key));
        let made = everywhere(format!("PUT {path}"), json!({ "data": 1, "members": { "ria": "member" } })).await;
        assert!(made.iter().all(|(_, one)| one["key"] == key && one["last_seq"] == 1), "{made:?}");
        assert!(made.iter().filter(|(status, _)| *status == 201).count() <= 1, "{made:?}");
        let sent = everywhere(format!("POST {path}/messages"), json!({ "text": "hi" })).await;
        assert!(sent.iter().all(|(_, one)| one["seq"] == 2), "{sent:?}");
    }
    assert_eq!(app.call(cluster.node(1), &format!("PUT conversations/{longest}k"), Value::Null).await.0, 400);
    keys.sort_unstable();
    let path = format!("PUT conversations/{}", escaped(keys[0]));
    app.must(cluster.node(1), &path, json!({ "members": { "ria": null } })).await;
    for (query, expected) in [("limit=1", &keys[..]), ("limit=4", &keys[..]), ("limit=3&user=ria", &keys[1..])] {
        let mut found =
            listed(&app, cluster.node(3), &format!("conversations?{query}"), ("conversations", "key")).await;
        found.sort_unstable();
        assert_eq!(found, expected, "{query}");
    }
}
