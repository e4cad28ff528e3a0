//! A data directory goes back in time, or a second process runs with the number of a node.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::path::Path;
use std::time::Duration;

use rove_client::{Client, Conversation};
use rove_tests::cluster::edit;
use rove_tests::files::copy;
use rove_tests::people::sign_up;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, within_timeout};
use serde_json::{Value, json};

/// How long nodes 1 and 3 run without node 2. After that, node 2 can no longer confirm the disk of
/// node 3. The nodes count the seconds of contact, so this time has to pass.
const WITHOUT_NODE_2: Duration = Duration::from_secs(6);

const WAITS: &str = "waiting for one of these nodes, to confirm that the data directory";

/// Starts a cluster with a conversation, as Alice and Bob see it. Then kills node 2, and lets the
/// others run on.
async fn without_node_2(dir: &Path) -> (Cluster, [Client; 2], [Conversation; 2]) {
    let mut cluster = Cluster::start(dir);
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(3), "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let (at_alice, at_bob) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    let at_alice = at_alice.unwrap();
    let at_bob = at_bob.unwrap();
    say(&at_alice, "before").await;
    cluster.node_mut(2).kill();
    tokio::time::sleep(WITHOUT_NODE_2).await;
    (cluster, [alice, bob], [at_alice, at_bob])
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_disk_waits_for_the_node_that_has_the_acknowledged_posts() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, people, [at_alice, at_bob]) = without_node_2(dir.path()).await;
    let data = cluster.node(3).dir().join("data");
    let old = dir.path().join("old");
    cluster.node(3).pause();
    tokio::task::block_in_place(|| copy(&data, &old));
    cluster.node(3).resume();
    let last = say(&at_alice, "only nodes 1 and 3 have this").await;
    // Node 1 has to learn that node 3 ran on.
    tokio::time::sleep(WITHOUT_NODE_2).await;
    cluster.kill_all();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&old, &data).unwrap();

    let starting = [2, 3].map(|node| cluster.node(node).begin());
    cluster.node(3).wait_for_log(WAITS).await;
    tokio::task::block_in_place(|| {
        cluster.node_mut(1).restart();
        let [two, three] = starting;
        assert!(!three.ended().success(), "node 1 proves that the disk is old");
        cluster.wait_for_node(2, two);
    });
    assert!(cluster.node(3).log().contains("runs on an old copy of its data directory"));
    let now = say(&at_alice, "after").await;
    assert_eq!(now.0, last.0 + 1, "no seq is used again");
    wait_for_events(&at_bob, now).await;
    assert_eq!(texts(&at_bob).await, ["before", "only nodes 1 and 3 have this", "after"]);

    let refused = tokio::task::block_in_place(|| cluster.node(3).begin().ended());
    assert!(!refused.success(), "the old disk stays excluded");
    drop(people);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_can_trust_a_disk_that_no_other_node_confirms() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, people, [at_alice, _]) = without_node_2(dir.path()).await;
    let (code, _, error) = tokio::task::block_in_place(|| cluster.command(3, &["trust"]));
    assert!(code == Some(1) && error.contains("does not wait for a confirmation"), "{code:?} {error}");
    cluster.kill_all();
    // Node 1 is lost, and node 3 is killed while it waits.
    let killed = cluster.node(3).begin();
    cluster.node(3).wait_for_log(WAITS).await;
    drop(killed);
    let (code, _, error) = tokio::task::block_in_place(|| cluster.command(3, &["trust"]));
    assert!(code == Some(1) && error.contains("the node does not run"), "{code:?} {error}");

    let [two, three] = [2, 3].map(|node| cluster.node(node).begin());
    crate::nodes::waiting::waits(cluster.node(3).dir(), "is not an old copy, from node 1").await;
    tokio::task::block_in_place(|| {
        let (code, out, error) = cluster.command(3, &["trust"]);
        assert_eq!(code, Some(0), "{out}{error}");
        cluster.wait_for_node(2, two);
        cluster.wait_for_node(3, three);
    });
    say(&at_alice, "with the trusted disk").await;
    drop(people);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_twin_does_not_make_a_running_node_count_as_lost() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let waits = |status: &Value, node: u64| {
        status["members"]["waiting"].as_array().unwrap().iter().any(|waiting| waiting["node"] == node)
    };
    // The twin has the certificate of node 3, other ports, and no data.
    let twin = cluster.prepare_unknown_node(4);
    edit(&twin, |text| {
        let own = format!("[[cluster.peers]]\nnode = 4\naddress = \"{}\"", cluster.peer_address(4));
        text.replace(&own, "").replace("node_id = 4", "node_id = 3").replace("node-4.", "../node-3/node-3.")
    });
    let twin = cluster.start_in(twin);
    cluster.status_until(1, "the rejection of the twin", |status| waits(status, 3)).await;
    drop(twin);

    let (two, _) = cluster.lose_disk(2);
    let is_repairable = |status: &Value| waits(status, 2) && status["members"]["lost"] == json!([]);
    cluster.status_until(1, "only node 2 lacking its disk", is_repairable).await;
    tokio::task::block_in_place(|| {
        let (code, _, error) = cluster.command(1, &["replace", "2"]);
        assert_eq!(code, Some(0), "{error}");
        cluster.wait_for_node(2, two);
    });
}
