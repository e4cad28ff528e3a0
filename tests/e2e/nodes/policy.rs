//! The policy is one for the whole cluster, and the retention follows it.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::process::Command;

use rove_protocol::ids::ConversationId;
use rove_tests::cluster::edit;
use rove_tests::people::logged_in;
use rove_tests::person::Person;
use rove_tests::raw::Raw;
use rove_tests::server::{binary, other_release};
use rove_tests::{Cluster, Server, http3, until};
use serde_json::{Value, json};
use tokio::task::block_in_place;

const CLOCK: &str = "ROVE_CLOCK_AHEAD_MS";

fn admin(server: &Server, arguments: &[&str]) -> (Option<i32>, String) {
    let (code, out, error) = block_in_place(|| server.admin(arguments));
    (code, out + &error)
}

fn set(server: &Server, arguments: &[&str]) -> String {
    let (code, said) = admin(server, &[&["set"], arguments].concat());
    assert_eq!(code, Some(0), "{said}");
    said
}

fn setting(server: &Server, key: &str) -> Value {
    serde_json::from_str::<Value>(&admin(server, &["settings", "--json"]).1).unwrap()[key].take()
}

fn reload(server: &Server) -> String {
    let mut command = Command::new(binary("rove-server"));
    command.args(["reload", "--config"]).arg(server.dir().join("rove.toml"));
    let output = block_in_place(|| command.output().unwrap());
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn write_sign_up(server: &Server, old: &str, new: &str) {
    edit(server.dir(), |text| text.replace(&format!("\nsign_up = \"{old}\""), &format!("\nsign_up = \"{new}\"")));
}

/// Returns the status of the first answer to a signup that is not "try again".
async fn sign_up_status(server: &Server, handle: &str) -> u16 {
    let body = json!({ "handle": handle, "password": "plum tree ladder", "device_name": "x" });
    let mut status = 0;
    until("an answer", async || {
        status = http3::post(server, "/v1/sign-up", &body).await.0;
        status != 503
    })
    .await;
    status
}

/// Returns the texts that a new device of Alice gets.
async fn history(server: &Server, group: ConversationId) -> Vec<String> {
    let (raw, _control) = Raw::welcomed(server, &logged_in(server, "alice").await.0).await;
    raw.history(group).await.unwrap().into_iter().filter(|text| text.starts_with("day")).collect()
}

async fn say(server: &Server, group: ConversationId, text: &str) {
    let (credentials, token) = logged_in(server, "alice").await;
    Person { credentials, token }.connect(server).await.say(group, text, &[]).await;
}

/// Returns the clock of a day of the story.
fn clock_of(day: i64) -> String {
    (day * 86_400_000).to_string()
}

fn restart_on(server: &mut Server, day: i64) {
    server.kill();
    block_in_place(|| server.restart_with_variable(CLOCK, &clock_of(day)));
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_closes_the_signup_on_all_nodes_also_on_one_that_is_down() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    assert_eq!(sign_up_status(cluster.node(3), "alice").await, 201);
    cluster.node_mut(3).kill();
    let mut said = String::new();
    until("a leader", async || {
        let (code, answer) = admin(cluster.node(1), &["set", "accounts.sign_up", "closed"]);
        said = answer;
        code == Some(0)
    })
    .await;
    assert!(said.contains("no answer from node 3;"), "{said}");
    assert_eq!(setting(cluster.node(2), "accounts.sign_up"), "closed");

    // The file of each node still says "open".
    block_in_place(|| cluster.node_mut(3).restart());
    for node in [3, 2, 1] {
        assert_eq!(sign_up_status(cluster.node(node), "mallory").await, 403, "node {node}");
        assert!(reload(cluster.node(node)).contains("\"open\" has no effect"));
    }
    let (starting, _) = cluster.lose_disk(3);
    until("the replacement", async || block_in_place(|| cluster.command(1, &["replace", "3"])).0 == Some(0)).await;
    cluster.wait_for_node(3, starting);
    assert_eq!(sign_up_status(cluster.node(3), "mallory").await, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_of_one_file_changes_all_nodes_and_a_lost_line_changes_none() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    set(cluster.node(1), &["accounts.sign_up", "open"]);
    write_sign_up(cluster.node(2), "open", "closed");
    assert_eq!(reload(cluster.node(2)).trim(), "changed: accounts.sign_up");
    assert!(cluster.ids().all(|node| setting(cluster.node(node), "accounts.sign_up") == "closed"));

    edit(cluster.node(2).dir(), |text| text.replace("\nsign_up = \"closed\"", ""));
    assert!(reload(cluster.node(2)).contains("keeps accounts.sign_up = \"closed\""));
    assert_eq!(sign_up_status(cluster.node(2), "mallory").await, 403);

    cluster.node_mut(3).kill();
    write_sign_up(cluster.node(3), "open", "invitation");
    block_in_place(|| cluster.node_mut(3).restart());
    until("the edit", async || setting(cluster.node(1), "accounts.sign_up") == "invitation").await;
    let has_record = async || admin(cluster.node(1), &["audit", "--search", "invitation"]).1.contains("edit of the");
    until("the record", has_record).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_opens_no_node_whose_file_differs() {
    let dir = tempfile::tempdir().unwrap();
    let close_second = |home: &std::path::Path| {
        if home.ends_with("node-2") {
            edit(home, |text| text.replace("\nsign_up = \"open\"", "\nsign_up = \"closed\""));
        }
    };
    let last = other_release("last");
    let mut cluster = Cluster::start_as(dir.path(), 3, "", |node| node.program(&last), close_second);
    let (code, said) = admin(cluster.node(1), &["set", "accounts.sign_up", "closed"]);
    assert!(code == Some(1) && said.contains("not upgraded yet"), "{said}");
    for node in cluster.ids() {
        assert!(cluster.node_mut(node).terminate().success());
        let starting = cluster.start_in(cluster.home(node));
        cluster.wait_for_node(node, starting);
    }
    cluster.raised().await;

    until("the policy", async || cluster.ids().any(|node| cluster.node(node).log().contains("policy.leave"))).await;
    assert_eq!(sign_up_status(cluster.node(2), "mallory").await, 403);
    let differs = r#"accounts.sign_up differs between the nodes: "closed" on node 2; "open" on nodes 1, 3"#;
    let warns = |status: &Value| status["warnings"].as_array().unwrap().contains(&differs.into());
    cluster.status_until(1, "the warning", warns).await;
    set(cluster.node(1), &["accounts.sign_up", "closed"]);
    assert_eq!(sign_up_status(cluster.node(3), "mallory").await, 403);
    cluster.status_until(1, "the end of the warning", |status| !warns(status)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_present_retention_decides_and_a_shorter_one_asks_first() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::builder(dir.path()).variable(CLOCK, &clock_of(0)).start();
    let group = Person::sign_up(&server, "alice").await.connect(&server).await.group(1, "Lunch", &[]).await;
    set(&server, &["keep_days", "1"]);
    say(&server, group, "day 0").await;
    set(&server, &["keep_days", "5"]);
    restart_on(&mut server, 3);
    say(&server, group, "day 3").await;
    restart_on(&mut server, 4);
    say(&server, group, "day 4").await;
    assert_eq!(history(&server, group).await, ["day 0", "day 3", "day 4"]);

    edit(server.dir(), |text| format!("keep_days = 2\n{text}"));
    assert!(reload(&server).contains("admin set keep_days 2"));
    let (code, said) = admin(&server, &["set", "keep_days", "2 days"]);
    assert!(code == Some(1) && said.contains(" 1  messages") && said.contains("add --yes"), "{said}");
    assert_eq!(setting(&server, "keep_days"), 5);

    set(&server, &["keep_days", "2", "--yes"]);
    until("the erasure", async || history(&server, group).await == ["day 3", "day 4"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_erases_no_message_that_the_retention_has_spared() {
    let dir = tempfile::tempdir().unwrap();
    let mut old = Server::builder(dir.path()).program(&other_release("last")).variable(CLOCK, &clock_of(0)).start();
    let group = Person::sign_up(&old, "alice").await.connect(&old).await.group(1, "Lunch", &[]).await;
    say(&old, group, "day 0, before the retention").await;
    old.kill();
    edit(dir.path(), |text| format!("keep_days = 1\n{text}"));

    let mut server = Server::builder(dir.path()).configured().variable(CLOCK, &clock_of(0)).start();
    server.wait_for_log("keep_days applies only to new messages").await;
    say(&server, group, "day 0").await;
    restart_on(&mut server, 3);
    until("the expiry", async || history(&server, group).await == ["day 0, before the retention"]).await;
    set(&server, &["keep_days", "1", "--yes"]);
    until("the erasure", async || history(&server, group).await.is_empty()).await;
}
