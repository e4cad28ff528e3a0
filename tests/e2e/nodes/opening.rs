//! A node serves only from apply version 11 on. It does not wait for a later one.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::Standing;
use rove_core::apply_version::{ApplyVersions, FIRST};
use rove_tests::cluster::{command, edit};
use rove_tests::http3::get_text;
use rove_tests::people::credentials;
use rove_tests::talk::say;
use rove_tests::{Cluster, Server, alice_and_bob, until};
use serde_json::Value;
use tokio::task::block_in_place;

use crate::messages::healing::{back_up, restore};
use crate::nodes::waiting::waits;

const NEWEST: u16 = ApplyVersions::THIS.highest;
pub(crate) const CLOSED: &str = "serves no clients until the cluster has apply version 11";

fn apply_version(server: &Server) -> Value {
    let (code, out, error) = block_in_place(|| command(&server.dir().join("rove.toml"), &["status", "--json"]));
    assert_eq!(code, Some(0), "{error}");
    serde_json::from_str::<Value>(&out).unwrap()["apply_version"].take()
}

async fn is_ready_with(server: &Server, version: u16) {
    assert_eq!(get_text(server, "/readyz").await, (200, "ready\n".to_owned()));
    assert_eq!(apply_version(server), version);
}

/// Waits until a node says that it waits for the raise.
pub(crate) async fn is_closed(server: &Server) {
    until("the reason", async || {
        let (status, text) = get_text(server, "/readyz").await;
        assert_eq!(status, 503, "{text}");
        text.starts_with("starting") && text.contains(CLOSED)
    })
    .await;
}

/// Makes a node a new one.
pub(super) fn erase(server: &mut Server) {
    server.kill();
    std::fs::remove_dir_all(server.dir().join("data")).unwrap();
    std::fs::remove_file(server.dir().join("rove.founded")).unwrap();
}

/// Makes all nodes new ones. Node 1 founds their cluster when they have started.
pub(crate) fn start_over(cluster: &mut Cluster) {
    cluster.ids().for_each(|node| erase(cluster.node_mut(node)));
    crate::backup::world::at(&cluster.home(1), &["cluster", "init"]).succeeded();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_asks_for_consent_as_soon_as_it_is_ready() {
    let dir = tempfile::tempdir().unwrap();
    let ask = |text: String| text.replace("consent = \"open\"", "consent = \"ask\"");
    let cluster = Cluster::start_after(dir.path(), 3, "", |home| edit(home, ask));
    for node in cluster.ids() {
        is_ready_with(cluster.node(node), NEWEST).await;
    }
    let (alice, bob, id) = alice_and_bob(cluster.node(3)).await;
    say(&alice.open_conversation(id).await.unwrap(), "hello").await;
    until("the request", async || bob.summary(id).is_some_and(|it| it.standing == Standing::Request(alice.account())))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_has_the_newest_version_after_each_kind_of_start() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(&dir.path().join("node"));
    is_ready_with(&server, NEWEST).await;
    server.kill();
    server.restart();
    is_ready_with(&server, NEWEST).await;
    credentials(&server, "alice").await;
    back_up(&server, dir.path());
    restore(&mut server, dir.path());
    is_ready_with(&server, NEWEST).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_up_during_the_first_start_waits_for_the_raise() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    start_over(&mut cluster);
    let _two = [1, 2].map(|node| cluster.node(node).begin());
    waits(&cluster.home(1), "for node 3 to form the cluster").await;
    let _third = cluster.node(3).begin();
    credentials(cluster.node(1), "alice").await;
    assert_eq!(apply_version(cluster.node(1)), NEWEST);
}

#[tokio::test(flavor = "multi_thread")]
async fn upgraded_nodes_are_ready_while_an_absent_node_holds_back_the_raise() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.node_mut(3).kill();
    for node in [1, 2] {
        assert!(cluster.node_mut(node).terminate().success());
        let starting = cluster.node(node).begin_upgraded();
        cluster.wait_for_node(node, starting);
        is_ready_with(cluster.node(node), NEWEST).await;
        assert!(!cluster.node(node).log().contains(CLOSED));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_that_loses_a_founder_opens_after_its_removal() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    start_over(&mut cluster);
    // Node 3 meets only node 1. That one forgets its versions in a restart before the first commit.
    let first = cluster.node(1).begin();
    let third = cluster.node(3).begin();
    waits(&cluster.home(1), "for node 2 to form the cluster").await;
    drop(third);
    cluster.node(2).begin_with_variable("ROVE_CRASH_AT", "persisted:1").ended();
    drop(first);

    let starting = [1, 2].map(|node| (node, cluster.node(node).begin()));
    until("the reason", async || {
        // After so short a run, the two may be unable to confirm each other's disk.
        for node in [1, 2] {
            cluster.command(node, &["trust"]);
        }
        cluster.command(1, &["status"]).1.contains(CLOSED)
    })
    .await;
    is_closed(cluster.node(1)).await;
    assert_eq!(apply_version(cluster.node(1)), FIRST);
    let status = cluster.command(1, &["status"]).1;
    assert!(status.contains("waits for node 3, which has not connected"), "{status}");

    let (code, _, error) = block_in_place(|| cluster.command(1, &["remove", "3", "--force"]));
    assert_eq!(code, Some(0), "{error}");
    for (node, starting) in starting {
        cluster.wait_for_node(node, starting);
        until("a ready node", async || get_text(cluster.node(node), "/readyz").await.0 == 200).await;
        assert_eq!(apply_version(cluster.node(node)), NEWEST);
    }
    credentials(cluster.node(1), "alice").await;
}
