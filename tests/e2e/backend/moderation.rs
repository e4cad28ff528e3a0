//! A backend reads and posts files, and gets reports.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::Method;
use rove_client::registry::ReportReason;
use rove_client::{Attachment, PostOptions, Report};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, answered, http3};
use serde_json::{Value, json};

use super::App;
use super::check::is_delivered;
use super::events::received;
use super::receiver::Receiver;
use crate::files::library::content;

async fn download(app: &App, server: &Server, id: &Value) -> (u16, Vec<u8>) {
    let path = format!("/v1/app/files/{}", id.as_str().unwrap());
    http3::request(server, Method::GET, &path, &app.key, Bytes::new()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backend_scans_a_waiting_file_and_gets_it_again_with_a_report() {
    let dir = tempfile::tempdir().unwrap();
    let waiting = Arc::new(Mutex::new((Value::Null, 503)));
    let shared = waiting.clone();
    let receiver = Receiver::answering(move |call| {
        let Some(file) = call.json["files"].get(0) else { return (200, json!({ "allow": true }).to_string()) };
        let mut waiting = shared.lock().unwrap();
        waiting.0 = file["id"].clone();
        (waiting.1, json!({ "allow": true, "text": "scanned" }).to_string())
    });
    let receiver = receiver.await;
    let server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    let [app, other] = ["shop", "rides"].map(|handle| App::create(&server, handle));
    app.conversation(&server, "order", &["ria", "max"]).await;
    receiver.hook(&server, "check", "shop", &[]);
    receiver.hook(&server, "events", "shop", &["--types", "report"]);
    let (ria, max) = tokio::join!(app.client(&server, "ria"), app.client(&server, "max"));
    let his = max.conversation_by_key("order").await.unwrap();
    let bytes = content(200_000);
    let post =
        his.send_files(vec![Attachment::from_bytes("a.bin", bytes.clone())], "mine", PostOptions::default()).await;
    let id = answered("the check", async || Some(waiting.lock().unwrap().0.clone()).filter(Value::is_string)).await;
    assert!(download(&app, &server, &id).await == (200, bytes.to_vec()));
    assert_eq!(download(&other, &server, &id).await.0, 404);
    waiting.lock().unwrap().1 = 200;
    assert!(is_delivered(post).await);

    let hers = ria.conversation_by_key("order").await.unwrap();
    let last = say(&hers, "stop it").await;
    wait_for_events(&hers, last).await;
    let seq = rove_client::ids::Seq(last.0 - 1);
    let comment = "see the file".to_owned();
    let reason = ReportReason::Harassment;
    ria.report(Report { conversation: hers.id(), account: max.account(), messages: vec![seq], reason, comment })
        .await
        .unwrap();
    assert!(is_delivered(his.delete(seq).await).await);
    let event = received(&receiver, 1).await.remove(0);
    let report = &event["report"];
    assert_eq!([&event["type"], &event["conversation"], &event["user"]], ["report", "order", "ria"]);
    assert_eq!([&report["user"], &report["reason"], &report["messages"][0]["text"]], ["max", "harassment", "scanned"]);
    app.must(&server, "DELETE conversations/order", Value::Null).await;
    assert!(download(&app, &server, &report["messages"][0]["files"][0]["id"]).await == (200, bytes.to_vec()));
    assert_eq!(app.column(&server, "events?types=report", "id").await, json!([event["id"]]));
    assert!(app.column(&server, "events", "type").await.as_array().unwrap().contains(&json!("report")));
    assert_eq!(other.column(&server, "events", "id").await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_a_backend_is_posted_once_and_ends_with_its_message() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "shop");
    app.conversation(&server, "order", &["ria"]).await;
    app.conversation(&server, "other", &[]).await;
    let bytes = content(300_000);
    let upload =
        async || app.send(&server, "POST conversations/order/files?name=a.bin", None, bytes.clone()).await.unwrap();
    let (status, file) = upload().await;
    assert_eq!((status, &file["size"]), (201, &json!(300_000)), "{file}");
    assert_eq!(upload().await.1, file);
    let message = json!({ "text": "Your invoice", "files": [file["id"]], "as": "ria" });
    assert!(app.refusal(&server, "POST conversations/other/messages", message.clone()).await.1.starts_with("files:"));
    let post = async || app.call_with(&server, "POST conversations/order/messages", "once", message.clone()).await;
    let sent = post().await;
    assert_eq!((sent.0, post().await), (201, sent.clone()));

    let stored = app.column(&server, "conversations/order/messages", "files").await[0][0].take();
    assert_eq!(stored["name"], "a.bin");
    assert!(download(&app, &server, &stored["id"]).await == (200, bytes.to_vec()));
    app.must(&server, &format!("DELETE conversations/order/messages/{}", sent.1["seq"]), Value::Null).await;
    assert_eq!(download(&app, &server, &stored["id"]).await.0, 404);
}
