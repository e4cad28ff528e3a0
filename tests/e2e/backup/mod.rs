//! Backups and restores; see docs/operating/backup.md. This file restores a cluster from copies of
//! its data directories.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod bucket;
mod changes;
mod damage;
mod disaster;
mod doubts;
mod faults;
mod fixture;
mod journal;
mod rehearsal;
mod schedule;
pub(crate) mod world;

use rove_tests::files::copy;
use rove_tests::people::sign_up;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, within_timeout};
use serde_json::Value;

fn ready(status: &Value) -> usize {
    let nodes = status["nodes"].as_array().expect("nodes").iter();
    nodes.filter(|node| node["state"] == "ready").count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_restored_from_copies_of_two_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let (at_alice, at_bob) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    let at_alice = at_alice.unwrap();
    let at_bob = at_bob.unwrap();
    say(&at_alice, "before").await;

    let data = |node: u64| dir.path().join(format!("node-{node}/data"));
    let kept = |node: u64| dir.path().join(format!("backup-{node}"));
    tokio::task::block_in_place(|| {
        for node in cluster.ids() {
            assert!(cluster.node_mut(node).terminate().success(), "{}", cluster.node(node).log());
        }
        for node in [1, 2] {
            copy(&data(node), &kept(node));
        }
        let starting = [1, 2, 3].map(|node| (node, cluster.node(node).begin()));
        for (node, starting) in starting {
            cluster.wait_for_node(node, starting);
        }
    });
    // Two messages that the backup does not contain.
    say(&at_alice, "lost").await;
    let lost = say(&at_bob, "lost, too").await;
    wait_for_events(&at_alice, lost).await;
    within_timeout("Alice's device going offline", alice.pause()).await.unwrap();

    tokio::task::block_in_place(|| {
        for node in cluster.ids() {
            assert!(cluster.node_mut(node).terminate().success(), "{}", cluster.node(node).log());
        }
        for node in cluster.ids() {
            std::fs::remove_dir_all(data(node)).unwrap();
        }
        for node in [1, 2] {
            copy(&kept(node), &data(node));
        }
        let starting = [1, 2].map(|node| (node, cluster.node(node).begin()));
        for (node, starting) in starting {
            cluster.wait_for_node(node, starting);
        }
    });
    cluster.status_until(1, "two of three being ready", |status| ready(status) == 2).await;
    // The log grows past the messages that Alice's device knows, before it connects again.
    for text in ["one", "two"] {
        say(&at_bob, text).await;
    }
    let seq = say(&at_bob, "three").await;
    assert!(seq > lost);
    within_timeout("Alice's device connecting", alice.resume()).await.unwrap();
    let last = say(&at_alice, "from Alice").await;

    let starting = cluster.node(3).begin();
    let waits = |status: &Value| status["warnings"].to_string().contains("rove-server cluster replace 3");
    cluster.status_until(1, "node 3 being noticed with an empty disk", waits).await;
    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(1, &["replace", "3"]));
    assert_eq!(code, Some(0), "{out}{error}");
    cluster.wait_for_node(3, starting);
    for node in cluster.ids() {
        let whole = |status: &Value| ready(status) == 3 && status["warnings"] == serde_json::json!([]);
        cluster.status_until(node, "the cluster being whole again", whole).await;
    }
    for conversation in [&at_alice, &at_bob] {
        wait_for_events(conversation, last).await;
        assert_eq!(texts(conversation).await, ["before", "one", "two", "three", "from Alice"]);
    }
    let devices = within_timeout("a request with a token", alice.devices()).await.unwrap();
    assert_eq!(devices.len(), 1);
    drop((alice, bob));
}
