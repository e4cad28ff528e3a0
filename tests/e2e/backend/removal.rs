//! Requests that come after a user or the bot itself was suspended, removed or erased.

use rove_protocol::ids::Seq;
use rove_tests::person::Person;
use rove_tests::{Server, until};
use serde_json::{Value, json};

use super::App;
use super::receiver::Receiver;
use crate::bots::admin;

#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_gets_its_first_response_whoever_was_removed_since() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let server = Server::start_with(dir.path(), &receiver.config(dir.path()));
    let app = App::create(&server, "rides");
    let must = async |line| app.must(&server, line, Value::Null).await;
    must("PUT users/dov").await;
    let (credentials, token) = rove_tests::people::logged_in_with(&server, &app.token(&server, "ria").await).await;
    let ride =
        app.must(&server, "PUT conversations/ride", json!({ "members": { "ria": "member", "dov": "member" } })).await;
    let bodies =
        [json!({ "text": "a", "as": "ria" }), json!({ "text": "b", "mentions": ["dov"] }), json!({ "text": "c" })];
    let send_all = async |app: &App| {
        let mut answers = Vec::new();
        for body in &bodies {
            let key = body["text"].as_str().unwrap();
            answers.push(app.call_with(&server, "POST conversations/ride/messages", key, body.clone()).await);
        }
        answers
    };
    let first = send_all(&app).await;
    let id = ride["id"].as_str().unwrap().parse().unwrap();
    let seq = Seq(first[0].1["seq"].as_u64().unwrap());
    Person { credentials, token }.connect(&server).await.edit(id, seq, "her own words").await;
    let messages = must("GET conversations/ride/messages").await;
    assert_eq!([0, 1].map(|at| messages["messages"][at]["from_backend"].as_bool()), [Some(false), Some(true)]);

    must("POST users/ria/suspend").await;
    must("DELETE users/dov?now=true").await;
    until("the erasure", async || app.call(&server, "GET users/dov", Value::Null).await.0 == 404).await;
    assert_eq!(send_all(&app).await, first);
    app.must(&server, "PUT conversations/ride", json!({ "members": { "dov": null } })).await;

    receiver.hook(&server, "check", "rides", &[]);
    let run = |line: &str| tokio::task::block_in_place(|| server.admin(&line.split(' ').collect::<Vec<_>>()));
    for line in ["bot remove rides", "account delete rides"] {
        assert!(run(line).2.contains("check rides off"), "{line}");
    }
    admin(&server, &["check", "rides", "off"]);
    admin(&server, &["remove", "rides"]);
    assert!(run("bot key create rides --scopes all").2.contains("account restore rides"));
    assert_eq!(run("account restore rides").0, Some(0));
    assert_eq!(send_all(&App::create(&server, "rides")).await, first);
    assert_eq!(app.call(&server, "GET users", Value::Null).await.0, 401, "the old key stays revoked");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backend_cannot_undo_what_the_operator_has_decided() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let handle = app.must(&server, "PUT users/dov", Value::Null).await["handle"].as_str().unwrap().to_owned();
    let operate =
        |verb| assert_eq!(tokio::task::block_in_place(|| server.admin(&["account", verb, &handle])).0, Some(0));
    let restore = async || app.call(&server, "POST users/dov/restore", Value::Null).await.0;
    for verb in ["suspend", "delete"] {
        app.must(&server, "POST users/dov/suspend", Value::Null).await;
        assert_eq!(restore().await, 200);
        operate(verb);
        assert_eq!(restore().await, 403, "{verb}");
        assert_eq!(app.must(&server, "GET users/dov", Value::Null).await["suspended"], true);
        operate("restore");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_restores_a_user_whose_erasure_is_due() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let admin = |arguments: &[&str]| tokio::task::block_in_place(|| server.admin(arguments));
    for id in ["ada", "dov", "eli"] {
        let user = app.must(&server, &format!("PUT users/{id}"), Value::Null).await;
        app.must(&server, &format!("DELETE users/{id}?now=true"), Value::Null).await;
        // The erasure itself may come first.
        let (status, answer) = app.call(&server, &format!("POST users/{id}/restore"), Value::Null).await;
        assert!(status == 409 || status == 404, "{status}: {answer}");
        let (code, _, error) = admin(&["account", "restore", user["handle"].as_str().unwrap()]);
        assert!(code != Some(0) && (error.contains("being erased") || error.contains("no account")), "{error}");
    }
}
