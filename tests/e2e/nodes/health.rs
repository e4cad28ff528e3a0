//! A node is in trouble: its users continue at the other nodes, and the operator learns the reason.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::path::Path;

use rove_client::ConnectionState;
use rove_tests::cluster::{command, edit};
use rove_tests::files::write_picture;
use rove_tests::http3::{call, metric};
use rove_tests::person::Person;
use rove_tests::talk::say;
use rove_tests::{Cluster, Rove, Server, sign_up, until, within_timeout};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::files::Http;

/// The largest `disk_reserve`.
const MOST_MIB: u64 = 1 << 20;

/// Returns the free space in `dir`. `None` if no reserve can be large enough to make the disk low.
fn free_mib(test: &str, dir: &Path) -> Option<u64> {
    let space = nix::sys::statvfs::statvfs(dir).unwrap();
    #[allow(clippy::useless_conversion, reason = "counts of blocks have 32 bits on macOS")]
    let free = (u64::from(space.blocks_available()) * space.fragment_size()) >> 20;
    if free > MOST_MIB / 2 {
        rove_tests::skipped(test, "the disk is too large");
        return None;
    }
    Some(free)
}

fn set(node: &Server, key: &str, value: &str) {
    let (code, _, error) = block_in_place(|| node.admin(&["set", key, value]));
    assert_eq!(code, Some(0), "{error}");
}

async fn warns(cluster: &Cluster, node: u64, words: &str) -> Value {
    let has_words = |warning: &Value| warning.as_str().unwrap().contains(words);
    cluster.status_until(node, words, |status| status["warnings"].as_array().unwrap().iter().any(has_words)).await
}

/// Waits until `cluster status --check` succeeds on every node.
pub(crate) async fn healthy(cluster: &Cluster) {
    for node in cluster.ids() {
        let check = async || block_in_place(|| cluster.command(node, &["status", "--check"])).0 == Some(0);
        until("a status without problems", check).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_users_of_a_node_with_a_low_disk_continue_at_another_one() {
    let dir = tempfile::tempdir().unwrap();
    if free_mib("the_users_of_a_node_with_a_low_disk_continue_at_another_one", dir.path()).is_none() {
        return;
    }
    let cluster = Cluster::start(dir.path());
    let alice = sign_up(cluster.node(3), "alice").await;
    let bob = Rove::sign_up(cluster.node(3), dir.path(), "bob");
    let chat = alice.open_conversation(alice.create_direct("bob").await.unwrap()).await.unwrap();
    let carol = Person::sign_up(cluster.node(3), "carol").await;

    set(cluster.node(3), "disk_reserve", &MOST_MIB.to_string());
    until("the low disk", async || metric(cluster.node(3), "rove_disk_low").await == 1).await;
    say(&chat, "from a session that was there before").await;
    assert!(matches!(*alice.state().borrow(), ConnectionState::Connected { node, .. } if node.0 != 3));
    bob.posts("send alice from a new session");

    // A stream of notifications only reads, and its client may know no other node.
    let http = Http::new(cluster.node(3), &carol.token);
    let stream = http.send(http::Method::GET, "/v1/notifications", &[], Box::pin(futures::stream::empty()));
    let mut body = stream.await.unwrap().body;
    let mut events = String::new();
    while !events.contains("event: synced") {
        let piece = within_timeout("an event", futures::StreamExt::next(&mut body)).await;
        events.push_str(std::str::from_utf8(&piece.unwrap_or_else(|| panic!("{events}")).unwrap()).unwrap());
    }

    let status = warns(&cluster, 1, "node 3 is not ready: its disk is almost full").await;
    assert!(status["nodes"][2]["reason"].as_str().unwrap().contains("MiB free"), "{status:#}");
    set(cluster.node(3), "disk_reserve", "0");
    cluster.node(3).wait_for_log("its sessions may stay").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_accepts_what_erases_and_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    if free_mib("a_full_disk_accepts_what_erases_and_nothing_else", dir.path()).is_none() {
        return;
    }
    let server = Server::start(dir.path());
    let alice = Person::sign_up(&server, "alice").await;
    let bob = Person::sign_up(&server, "bob").await;
    let mut session = alice.connect(&server).await;
    let group = session.group(1, "", &[bob.account()]).await;
    let seq = session.say(group, "too much", &[]).await;

    set(&server, "disk_reserve", &MOST_MIB.to_string());
    until("the low disk", async || metric(&server, "rove_disk_low").await == 1).await;
    let path = format!("/v1/conversations/{group}/messages");
    let (_, refusal) = call(&server, http::Method::POST, &path, &alice.token, Some(&json!({ "text": "more" }))).await;
    assert!(refusal.to_string().contains("disk of the server is almost full"), "{refusal}");
    session.delete(group, seq).await;
    session.remove(group, bob.account()).await;

    let erased = block_in_place(|| server.admin(&["account", "delete", "bob", "--now"]));
    assert_eq!(erased.0, Some(0), "{erased:?}");
    server.wait_for_log("an account was erased").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_goes_to_another_node_if_one_has_no_room_for_files() {
    let dir = tempfile::tempdir().unwrap();
    let Some(free) = free_mib("an_upload_goes_to_another_node_if_one_has_no_room_for_files", dir.path()) else {
        return;
    };
    let cluster = Cluster::start(dir.path());
    let [alice, _] = ["alice", "bob"].map(|handle| Rove::sign_up(cluster.node(3), dir.path(), handle));
    alice.posts("send bob hello");

    // Messages need one reserve, and uploads ten.
    set(cluster.node(3), "disk_reserve", &(free / 3).to_string());
    alice.posts(&format!("send bob --file {}", write_picture(dir.path()).display()));
    assert_ne!(metric(cluster.node(3), "rove_refused_total{limit=\"media_disk\"}").await, 0);
    for node in [1, 3] {
        warns(&cluster, node, "node 3 takes no uploads: the disk of its files has").await;
    }
    assert_eq!(metric(cluster.node(3), "rove_media_disk_low").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sender_learns_the_reason_if_no_node_has_room_for_files() {
    let dir = tempfile::tempdir().unwrap();
    let Some(free) = free_mib("the_sender_learns_the_reason_if_no_node_has_room_for_files", dir.path()) else {
        return;
    };
    let server = Server::start(dir.path());
    let [alice, _] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    alice.posts("send bob hello");
    set(&server, "disk_reserve", &(free / 3).to_string());
    let line = format!("send bob --file {}", write_picture(dir.path()).display());
    alice.fails(&line, 4, "the disk of the server is almost full");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_of_the_status_fails_for_other_settings_and_lost_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    healthy(&cluster).await;

    // This setting is not in force before a restart.
    let line = "\n[media]\nmax_file_mib = 1\n";
    edit(cluster.node(2).dir(), |text| text + line);
    set(cluster.node(2), "drain_s", "1");
    healthy(&cluster).await;
    cluster.node_mut(2).kill();
    block_in_place(|| cluster.node_mut(2).restart());
    let differs = "media.max_file_mib differs between the nodes: 1 on node 2; ";
    warns(&cluster, 1, differs).await;
    let (code, out, error) = block_in_place(|| cluster.command(1, &["status", "--check"]));
    assert!(code == Some(1) && out.contains(differs) && error.contains(differs), "{code:?} {out}{error}");
    edit(cluster.node(2).dir(), |text| text.replace(line, "\n[media]\nmax_file_mib = 2048\n"));
    cluster.node_mut(2).kill();
    block_in_place(|| cluster.node_mut(2).restart());
    healthy(&cluster).await;

    cluster.node_mut(2).kill();
    cluster.node_mut(3).kill();
    let (code, out, _) = block_in_place(|| cluster.command(1, &["status", "--check", "--json"]));
    assert_eq!(code, Some(1));
    assert_ne!(serde_json::from_str::<Value>(&out).unwrap()["warnings"], json!([]));
    assert_eq!(block_in_place(|| cluster.command(1, &["status"])).0, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn two_voters_cause_a_warning_and_an_added_node_has_no_remark() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 1, "");
    let starting = cluster.start_new_node();
    warns(&cluster, 1, "cluster add 2").await;
    assert_eq!(block_in_place(|| cluster.command(1, &["add", "2"])).0, Some(0));
    cluster.joined(starting);
    let (_, out, _) = block_in_place(|| cluster.command(1, &["status"]));
    assert!(out.contains("\nmembers: 1, 2\n") && out.contains("only two nodes vote"), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_reach_a_running_node_whose_configuration_has_a_typo() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let config = dir.path().join("rove.toml");
    let right = std::fs::read_to_string(&config).unwrap();
    for (typo, named) in [("drain_z = 5", "drain_z"), ("region = \"north", "north"), ("drain_s = 999", "999")] {
        std::fs::write(&config, format!("{typo}\n{right}")).unwrap();
        let (code, out, error) = block_in_place(|| command(&config, &["status", "--json"]));
        assert!(code == Some(0) && error.contains(named), "{typo}: {code:?} {error}");
        assert_eq!(serde_json::from_str::<Value>(&out).unwrap()["node"], 1);
        assert_eq!(block_in_place(|| server.admin(&["account", "list"])).0, Some(0), "{typo}");
    }
    // Without a running node, the typo may be the reason why the command finds none.
    let mut server = server;
    assert!(block_in_place(|| server.terminate()).success());
    let (code, _, error) = block_in_place(|| command(&config, &["status"]));
    assert!(code == Some(2) && error.contains("999"), "{code:?} {error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn suspend_and_restore_print_json_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    Person::sign_up(&server, "alice").await;
    for (action, suspended) in [("suspend", true), ("restore", false)] {
        let (_, out, error) = block_in_place(|| server.admin(&["account", action, "alice", "--json"]));
        let printed = serde_json::from_str::<Value>(&out).ok();
        assert_eq!(printed, Some(json!({ "handle": "alice", "suspended": suspended })), "{out}{error}");
    }
}
