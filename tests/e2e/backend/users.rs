//! The users of a backend, their tokens and their unread counts.

use std::collections::BTreeSet;

use futures::future::join_all;
use rove_client::StoreLocation;
use rove_client::registry::ErrorCode;
use rove_tests::{Server, until};
use serde_json::{Value, json};

use super::{App, escaped, log_in};

#[tokio::test(flavor = "multi_thread")]
async fn any_text_is_an_id_and_parallel_repeats_leave_one_user() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let longest = "ü".repeat(64);
    let ids = BTreeSet::from(["a", "A", "a ", "a/token", "..", "%41", "?#&", "é", "e\u{301}", &longest]);
    for id in &ids {
        let line = format!("PUT users/{}", escaped(id));
        let answers = join_all([(); 3].map(|()| app.call(&server, &line, json!({ "name": "Ria" })))).await;
        assert_eq!(answers.iter().filter(|(status, _)| *status == 201).count(), 1, "{answers:?}");
        assert!(answers.iter().all(|(_, user)| user["id"] == *id && *user == answers[0].1), "{answers:?}");
    }
    for (line, body, field) in [
        (format!("PUT users/x{}", escaped(&longest)), json!({}), "id"),
        ("PUT users/%FF".to_owned(), json!({}), "id"),
        ("PUT users/new".to_owned(), json!({ "name": "a\nb" }), "name"),
        ("PUT users/new".to_owned(), json!({ "name": 7 }), "name"),
        ("PUT users/new".to_owned(), json!({ "nmae": "Ria" }), "nmae"),
        ("PUT users/new".to_owned(), json!(["Ria"]), "object"),
        ("PUT users/a/avatar".to_owned(), json!("a picture"), "JPEG"),
        ("POST users/a/token".to_owned(), json!({ "expires_in_s": 0 }), "expires_in_s"),
        ("POST unread".to_owned(), json!({ "users": vec!["a"; 101] }), "users"),
        ("GET users?limit=0".to_owned(), Value::Null, "limit"),
        ("DELETE users/a?now=soon".to_owned(), Value::Null, "now"),
    ] {
        let (status, answer) = app.call(&server, &line, body).await;
        assert!(status == 400 && answer["error"]["message"].as_str().unwrap().contains(field), "{line}: {answer}");
    }
    let mut listed = Vec::new();
    let mut next = json!("");
    while let Some(after) = next.as_str() {
        let page = app.must(&server, &format!("GET users?limit=5&after={}", escaped(after)), Value::Null).await;
        listed.extend(page["users"].as_array().unwrap().iter().map(|user| user["id"].clone()));
        next = page["next"].clone();
    }
    assert_eq!(json!(listed), json!(ids));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_logs_in_until_it_is_erased_and_its_id_can_return() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_SIGN_UP", "closed").start();
    let app = App::create(&server, "rides");
    let call = async |line| app.call(&server, line, Value::Null).await;
    let refusal =
        async |token: &str| log_in(&server, token, StoreLocation::Memory).await.err().map(|error| error.code());
    let user = app.must(&server, "PUT users/ria", json!({ "name": "Ria" })).await;
    let token = app.token(&server, "ria").await;
    let ria = log_in(&server, &token, StoreLocation::Memory).await.unwrap();
    assert_eq!(user["account"], ria.account().0.to_string());
    assert_eq!(refusal(&token).await, Some(ErrorCode::Unauthenticated));
    assert_eq!(ria.profile(ria.account()).await.unwrap().info.name, "Ria", "a PUT without a name keeps it");

    let jpeg = [&[0xff, 0xd8, 0xff][..], &vec![7; 100_000]].concat();
    let (status, with_avatar) = app.send(&server, "PUT users/ria/avatar", None, jpeg.into()).await.unwrap();
    assert!(status == 200 && with_avatar["avatar"].is_string(), "{with_avatar}");
    assert_eq!(call("DELETE users/ria/avatar").await, (200, user.clone()));
    call("POST users/ria/log-out").await;
    until("the log-out", async || ria.was_logged_out()).await;

    let early = app.token(&server, "ria").await;
    let deleted = call("DELETE users/ria").await;
    assert_eq!([call("DELETE users/ria").await, call("GET users/ria").await], [deleted.clone(), deleted]);
    assert_eq!([call("PUT users/ria").await.0, call("POST users/ria/token").await.0], [409, 409]);
    assert_eq!(refusal(&early).await, Some(ErrorCode::Revoked));
    assert_eq!(call("POST users/ria/restore").await, (200, user));
    assert_eq!(app.client(&server, "ria").await.account(), ria.account());

    call("DELETE users/ria?now=true").await;
    until("the erasure", async || call("GET users/ria").await.0 == 404).await;
    assert_ne!(app.client(&server, "ria").await.account(), ria.account());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_of_a_deletion_counts_in_the_body_too() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let bodies = [r#"{"now": true}"#, r#"{"now": "True"}"#, "now=1", r#"{"now": false}"#, "now=", "[true]", "snow=1"];
    let mut times = Vec::new();
    for (user, body) in bodies.into_iter().enumerate() {
        app.must(&server, &format!("PUT users/{user}"), json!({})).await;
        let (_, answer) = app.send(&server, &format!("DELETE users/{user}"), None, body.into()).await.unwrap();
        times.push(answer["erase_at_ms"].as_u64().unwrap());
    }
    let in_a_day = times[0] + 86_400_000;
    assert_eq!(
        times.iter().map(|ms| *ms < in_a_day).collect::<Vec<_>>(),
        [true, true, true, false, false, false, false]
    );

    app.conversation(&server, "ticket", &["agent"]).await;
    app.must(&server, "DELETE conversations/ticket/members/agent", json!({ "withdraw": true })).await;
    assert!(app.client(&server, "agent").await.conversation_by_key("ticket").await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unread_counts_follow_posts_and_deletions() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    for id in ["ria", "dov"] {
        app.must(&server, &format!("PUT users/{id}"), json!({})).await;
    }
    let mut sent = Value::Null;
    for key in ["one", "two", "one"] {
        let members = json!({ "members": { "ria": "member", "dov": "member" } });
        app.must(&server, &format!("PUT conversations/{key}"), members).await;
        sent = app
            .must(&server, &format!("POST conversations/{key}/messages"), json!({ "text": "hi", "as": "dov" }))
            .await;
    }
    let counts = async || {
        let all = app.must(&server, "POST unread", json!({ "users": ["ria", "dov"] })).await;
        let brief =
            |user: &Value| json!([user["id"], user["messages"], user["conversations"], user["newest"][0]["key"]]);
        all["users"].as_array().unwrap().iter().map(brief).collect::<Value>()
    };
    assert_eq!(counts().await, json!([["ria", 3, 2, "one"], ["dov", 0, 0, null]]));
    app.must(&server, &format!("DELETE conversations/one/messages/{}", sent["seq"]), Value::Null).await;
    app.must(&server, "DELETE conversations/two", Value::Null).await;
    assert_eq!(counts().await[0], json!(["ria", 1, 1, "one"]));
}
