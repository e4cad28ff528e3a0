//! A backend imports history, and exports the data of a user.

use bytes::Bytes;
use http::Method;
use rove_tests::talk::texts;
use rove_tests::{Server, http3, until};
use serde_json::{Value, json};

use super::App;
use super::receiver::Receiver;

const IMPORT: &str = "POST conversations/order/import";
const THEN_MS: u64 = 1_600_000_000_000;

#[tokio::test(flavor = "multi_thread")]
async fn history_keeps_its_times_and_authors_and_notifies_nobody() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    let app = App::create(&server, "shop");
    receiver.hook(&server, "check", "shop", &[]);
    app.conversation(&server, "order", &["ria", "max"]).await;
    app.must(&server, "PUT users/stranger", json!({})).await;
    let file = app.must(&server, "POST conversations/order/files?name=a.txt", json!("content")).await["id"].take();
    let one = json!({ "id": "1", "time_ms": THEN_MS, "user": "ria", "text": "Sold?", "mentions": ["max"] });
    let two = json!({ "id": "2", "time_ms": THEN_MS + 5, "user": "max", "text": "No", "reply_to": "1",
        "data_type": "offer", "data": 12, "reactions": [{ "user": "ria", "text": "👍" }] });
    let three = json!({ "id": "3", "time_ms": THEN_MS + 9, "files": [file], "thread": "deleted" });
    for (field, value, status) in
        [("time_ms", json!(1_600_000_000), 400), ("user", json!("stranger"), 403), ("id", json!("1"), 400)]
    {
        let mut wrong = two.clone();
        wrong[field] = value;
        assert_eq!(app.refusal(&server, IMPORT, json!({ "messages": [one, wrong] })).await.0, status, "{field}");
    }
    app.must(&server, "PUT conversations/order", json!({ "disappear_after_s": 60 })).await;
    assert!(app.refusal(&server, IMPORT, json!({ "messages": [one] })).await.1.contains("timer"));
    app.must(&server, "PUT conversations/order", json!({ "disappear_after_s": 0 })).await;
    for (messages, counts) in
        [(json!([two, one]), [2, 1, 0, 0]), (json!([one, two, three]), [1, 0, 3, 1]), (json!([three]), [0, 0, 1, 0])]
    {
        let answer = app.must(&server, IMPORT, json!({ "messages": messages })).await;
        assert_eq!(
            ["messages", "reactions", "repeated", "unlinked"].map(|name| answer[name].as_u64().unwrap()),
            counts
        );
        // A change of the members ends no import, and a repeat needs no rights.
        app.must(&server, "DELETE conversations/order/members/ria", Value::Null).await;
    }
    let column = async |field| app.column(&server, "conversations/order/messages", field).await;
    assert_eq!(column("time_ms").await, json!([THEN_MS, THEN_MS + 5, THEN_MS + 9]));
    assert_eq!(column("user").await, json!(["ria", "max", null]));
    assert_eq!([&column("refers_to").await[1], &column("data").await[1]], [&column("seq").await[0], &json!(12)]);
    assert_eq!(column("files").await[2][0]["name"], "a.txt");
    assert_eq!(app.column(&server, "events?types=message,reaction", "id").await, json!([]));

    app.must(&server, "POST conversations/order/messages", json!({ "text": "live" })).await;
    let late = json!({ "messages": [{ "id": "4", "time_ms": THEN_MS + 20, "text": "late" }] });
    assert_eq!(app.refusal(&server, IMPORT, late).await.0, 409);
    let max = app.client(&server, "max").await;
    let chat = max.conversation_by_key("order").await.unwrap();
    let _timeline = chat.timeline(10).await.unwrap();
    until("the history", async || texts(&chat).await.starts_with(&["Sold?".to_owned(), "No".to_owned()])).await;
    until("one unread message", async || chat.summary().is_some_and(|it| (it.unread, it.mentions) == (1, 0))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_all_pages_of_a_user_and_nothing_of_others() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "shop");
    app.conversation(&server, "order", &["ria"]).await;
    app.conversation(&server, "other", &["max"]).await;
    app.must(&server, "POST conversations/other/messages", json!({ "text": "private" })).await;
    let text = "x".repeat(1_000);
    let messages: Value =
        (0..300).map(|id| json!({ "id": id.to_string(), "time_ms": THEN_MS, "user": "ria", "text": text })).collect();
    app.must(&server, IMPORT, json!({ "messages": messages })).await;
    let mut all = String::new();
    let mut after = json!("");
    let mut pages = 0;
    while let Some(cursor) = after.as_str() {
        let path = format!("/v1/app/users/ria/export?after={cursor}");
        let page =
            String::from_utf8(http3::request(&server, Method::GET, &path, &app.key, Bytes::new()).await.1).unwrap();
        after = serde_json::from_str::<Value>(page.lines().last().unwrap()).unwrap()["after"].take();
        all.push_str(&page);
        pages += 1;
    }
    assert!(pages > 1 && !all.contains("private"), "{pages} pages");
    assert_eq!([&text, r#""key":"order""#].map(|part| all.matches(part).count()), [300, 1]);
    assert!(all.lines().filter(|line| line.contains(&text)).all(|line| line.contains(r#""user":"ria""#)));
}
