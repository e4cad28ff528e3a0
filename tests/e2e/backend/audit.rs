//! `rove-server admin audit`.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;

use rove_tests::server::other_release;
use rove_tests::{Cluster, Server, http3, sign_up, until};
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::task::block_in_place;

use super::App;
use super::groups::{admin, admin_json, refused};

const TOKEN: &str = "0123456789abcdef0123456789abcdef";

/// Returns the actor, status, action and details of each record, the oldest first.
fn lines(server: &Server, filter: &str) -> Vec<String> {
    let line = |record: &Value| ["actor", "status", "action", "details"].map(|name| record[name].to_string()).join(" ");
    let page = admin_json(server, &format!("audit {filter}"));
    page["records"].as_array().unwrap().iter().rev().map(|record| line(record).replace('"', "")).collect()
}

async fn read_reports_remotely(server: &Server, token: &str) {
    let log = server.log();
    let line = log.lines().find(|line| line.contains("the admin interface accepts")).unwrap();
    let url = format!("https://{}/v1/reports", line.rsplit_once("address=").unwrap().1.trim());
    let arguments = ["--silent", "--insecure", "--oauth2-bearer", token, &url];
    assert!(Command::new("curl").args(arguments).output().await.unwrap().status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_log_names_actors_and_objects_but_no_secret_or_text() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("admin-token"), TOKEN).unwrap();
    let table = "admin = { listen = '127.0.0.1:0', token_file = 'admin-token' }\n";
    let mut server = block_in_place(|| Server::start_with(dir.path(), table));
    sign_up(&server, "alice").await.close().await;
    let app = App::create(&server, "rides");
    let weak = App::with_scopes(&server, "rides", "post");
    refused(&server, &format!("bot remove {}", app.key), "there is no");
    refused(&server, "bot webhook nobody https://127.0.0.1/hunter2", "");
    admin(&server, "bot create ci");
    admin(&server, "account list");
    crate::backup::world::at(server.dir(), &["health", "--live"]).succeeded();
    for token in [TOKEN, TOKEN, "hunter2"] {
        read_reports_remotely(&server, token).await;
    }

    let token = app.token(&server, "ria").await;
    app.must(&server, "PUT conversations/a%0Ab", json!({"title": "hunter2", "members": {"ria": "member"}})).await;
    for key in [&app, &weak] {
        key.call(&server, "POST conversations/a%0Ab/messages", json!({"text": "hunter2", "as": "ria"})).await;
        key.call(&server, "GET users/ria", Value::Null).await;
    }
    app.must(&server, "GET conversations/a%0Ab/messages", Value::Null).await;

    for handle in ["ALICE", "hunter2"] {
        http3::post(&server, "/v1/log-in", &json!({"handle": handle, "password": "hunter2 hunter2"})).await;
    }
    http3::post(&server, "/v1/reset-password", &json!({"code": "hunter2", "new_password": "hunter2 hunter2"})).await;
    http3::post(&server, "/v1/log-in/oidc", &json!({"id_token": format!("{token}x")})).await;
    App { key: "hunter2".to_owned() }.call(&server, "GET users/hunter2", Value::Null).await;
    assert!(block_in_place(|| server.terminate()).success());
    block_in_place(|| server.restart());

    assert_eq!(lines(&server, "--search ci"), ["local 200 POST /v1/bots {handle:ci}"]);
    assert_eq!(
        lines(&server, "--actor admin.token_file --since 1 hour ago"),
        ["admin.token_file 200 GET /v1/reports {}"]
    );
    assert_eq!(lines(&server, "--kind operator").len(), 6);
    let keys = [
        "rides 201 PUT /v1/app/users/{id} {id:ria}",
        "rides 200 POST /v1/app/users/{id}/token {id:ria}",
        r"rides 201 PUT /v1/app/conversations/{key} {key:a\nb}",
        r"rides 201 POST /v1/app/conversations/{key}/messages {as:ria,key:a\nb}",
        r"rides 403 POST /v1/app/conversations/{key}/messages {as:ria,key:a\nb,missing_scope:act}",
        "rides 403 GET /v1/app/users/{id} {id:ria,missing_scope:users}",
        r"rides 200 GET /v1/app/conversations/{key}/messages {key:a\nb}",
    ];
    assert_eq!(lines(&server, "--kind key"), keys);
    let page = admin_json(&server, "audit --kind key --limit 2");
    assert_eq!(lines(&server, &format!("--kind key --after {}", page["next"].as_str().unwrap())), keys[..5]);
    assert_eq!(lines(&server, &format!("--actor {}", page["records"][1]["key"].as_str().unwrap())), keys[4..6]);
    let created = lines(&server, &format!("--search {}", page["records"][1]["key"].as_str().unwrap()));
    assert!(created.len() == 1 && created[0].ends_with("scopes:post}"), "{created:?}");
    let log_ins = [
        "null 401 GET * {credential:admin-token}",
        "alice 401 POST /v1/log-in {}",
        "null 401 POST /v1/log-in {}",
        "null 401 POST /v1/reset-password {}",
        "null 401 POST /v1/log-in/oidc {}",
        "null 401 GET /v1/app/users/{id} {}",
    ];
    assert_eq!(lines(&server, "--kind failed-log-in --actor 127.0.0.1"), log_ins);
    let all = admin(&server, "audit");
    assert!(["hunter2", TOKEN, &token, &app.key, &weak.key].iter().all(|secret| !all.contains(secret)), "{all}");
    assert_eq!(all.lines().count(), 20, "{all}");
    refused(&server, "audit --after 1.2", "after:");
    refused(&server, "audit --since soon", "--since");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_log_outlives_a_node_and_a_time_without_a_quorum() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start(dir.path()));
    cluster.raised().await;
    admin(cluster.node(1), "set accounts.sign_up closed");
    until("the record on another node", async || lines(cluster.node(2), "--search closed").len() == 1).await;
    cluster.node_mut(1).kill();
    until("the record without its node", async || lines(cluster.node(3), "--search closed").len() == 1).await;
    cluster.node_mut(2).kill();
    admin(cluster.node(3), "set drain_s 7");
    let alone = admin_json(cluster.node(3), "audit");
    assert_eq!((&alone["waiting"], &alone["current"]), (&json!(1), &json!(false)));
    cluster.node_mut(3).kill();
    block_in_place(|| cluster.restart_all());
    until("an empty queue", async || admin_json(cluster.node(3), "audit")["waiting"] == 0).await;
    let line = |change| format!("local 200 PUT /v1/settings/{{key}} {{key:{change}}}");
    let both = ["accounts.sign_up,value:closed", "drain_s,value:7"].map(line);
    until("both records", async || lines(cluster.node(2), "--kind operator") == both).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_is_recorded_before_the_upgrade_and_after_a_hang_up() {
    let dir = tempfile::tempdir().unwrap();
    let previous = other_release("previous");
    let mut server = block_in_place(|| Server::builder(dir.path()).program(&previous).start());
    // This request waits for the apply version. The interim response shows that it has begun.
    let mut socket = UnixStream::connect(dir.path().join("data/admin.sock")).unwrap();
    let head = "POST /v1/bots/rides/keys HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n";
    write!(socket, "{head}expect: 100-continue\r\ncontent-length: 18\r\n\r\n").unwrap();
    socket.read_exact(&mut [0; 25]).unwrap();
    socket.write_all(br#"{"scopes":["all"]}"#).unwrap();
    drop(socket);
    until("the waiting record", async || admin_json(&server, "audit")["waiting"] == 1).await;
    assert!(block_in_place(|| server.terminate()).success());
    block_in_place(|| server.restart());
    until("an empty queue", async || admin_json(&server, "audit")["waiting"] == 0).await;
    let found = lines(&server, "--search rides");
    assert!(found.len() == 1 && found[0].starts_with("local null POST /v1/bots/{handle}/keys"), "{found:?}");
}
