//! `rove` as the device of a backend's user.

use std::process::Stdio;

use rove_tests::{Rove, Server, until, within_timeout};
use serde_json::{Value, json};

use super::App;

const POLICY: &str = "policy = { create_conversations = false, edit_profile = false, leave = false, \
    delete_account = false, block_bots = false, signals = true }\n";

async fn device(server: &Server, app: &App, id: &str) -> Rove {
    let rove = Rove::at(server.dir().join(id));
    let file = server.dir().join("user-token");
    std::fs::write(&file, app.token(server, id).await).unwrap();
    rove.prints(&format!("log-in --id-token-file {} --server {}", file.display(), server.address()));
    rove
}

/// Returns the fields of a line that an app has added.
fn of_app(line: &str) -> Value {
    let line: Value = serde_json::from_str(line).unwrap();
    json!([line["data_type"], line["data"], line["bot"], line["user_id"]])
}

fn start(rove: &Rove, line: &str) -> tokio::process::Child {
    let mut command = tokio::process::Command::from(rove.command(line));
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_has_data_and_signals_and_explains_the_policy() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with(dir.path(), POLICY);
    let app = App::create(&server, "rides");
    let ria = device(&server, &app, "ria").await;
    let dan = device(&server, &app, "dan").await;
    let ride = json!({ "title": "Ride", "members": { "ria": "member", "dan": "admin" } });
    app.must(&server, "PUT conversations/81", ride).await;
    let card = json!({ "text": "Booked", "data_type": "fare", "data": { "cents": 950 } });
    app.must(&server, "POST conversations/81/messages", card).await;
    let seq = dan.posts("send #Ride Soon --data-type eta --data 5");
    dan.posts(&format!("edit #Ride {seq} Late --data-type eta --data -1"));
    dan.fails("send #Ride Soon --data-type eta --data {", 2, "must be JSON");
    dan.fails("send #Ride Soon --data 1", 2, "--data-type");
    let lines: Vec<_> = ria.prints("history #Ride --limit 3 --json").lines().map(of_app).collect();
    let eta = json!(["eta", -1, false, "dan"]);
    assert_eq!(lines, [json!(["fare", { "cents": 950 }, true, null]), eta.clone(), eta.clone()]);

    let before = ria.prints("history #Ride");
    app.must(&server, "PUT conversations/81", json!({ "data": [81] })).await;
    assert_eq!(ria.prints("history #Ride"), before);
    let listed: Value = serde_json::from_str(&ria.prints("list --json")).unwrap();
    assert_eq!((&listed["settings"]["data"], of_app(&listed["last"].to_string())), (&json!([81]), eta));

    let mut watcher = start(&ria, "signals #Ride --json --count 1");
    until("a signal", async || dan.prints("signal #Ride at [1,2]").is_empty() && watcher.try_wait().unwrap().is_some())
        .await;
    let printed = String::from_utf8(watcher.wait_with_output().await.unwrap().stdout).unwrap();
    assert_eq!(of_app(&printed), json!(["at", [1, 2], false, "dan"]));
    dan.fails("signal #Ride at here", 2, "must be JSON");

    for line in
        ["new-group Mine", "leave #Ride", "link #Ride --new", "profile --name X", "block rides", "delete-account"]
    {
        dan.fails(line, 5, "the policy of this server does not let users");
    }

    let mut tail = start(&ria, "tail #Ride --after 0");
    within_timeout("an event", tokio::io::AsyncReadExt::read_u8(tail.stdout.as_mut().unwrap())).await.unwrap();
    app.must(&server, "DELETE conversations/81", Value::Null).await;
    let ended = within_timeout("the end of tail", tail.wait_with_output()).await.unwrap();
    assert!(
        ended.status.code() == Some(5) && String::from_utf8_lossy(&ended.stderr).contains("was deleted"),
        "{ended:?}"
    );
    assert_eq!(dan.prints("list"), "");
}
