//! A drain must not invite the operator to stop a node that a majority needs.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use rove_tests::Cluster;
use serde_json::Value;
use tokio::task::block_in_place;

const SAFE: &str = "this node can be stopped";

async fn start(dir: &std::path::Path) -> Cluster {
    let cluster = Cluster::start(dir);
    let is_whole = |status: &Value| status["nodes"].as_array().unwrap().iter().all(|node| node["state"] == "ready");
    for node in cluster.ids() {
        cluster.status_until(node, "all nodes being ready", is_whole).await;
    }
    cluster
}

/// Runs `cluster drain`, which must end with `code`. Returns all that it has printed.
fn drain(cluster: &Cluster, node: u64, flags: &[&str], code: i32) -> String {
    let (ended, out, error) = block_in_place(|| cluster.command(node, &[&["drain"], flags].concat()));
    assert_eq!(ended, Some(code), "node {node}, {flags:?}: {out}{error}");
    out + &error
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drain_that_would_lose_the_majority_needs_force() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = start(dir.path()).await;
    assert!(drain(&cluster, 2, &[], 0).contains(SAFE));

    // The advice changes when another node fails after the drain.
    assert!(block_in_place(|| cluster.node_mut(3).terminate()).success());
    let again = drain(&cluster, 2, &[], 1);
    assert!(again.contains("do not stop this node") && !again.contains(SAFE), "{again}");
    assert!(!block_in_place(|| cluster.command(2, &["status"])).1.contains(SAFE));

    drain(&cluster, 2, &["--undo"], 0);
    // Without a ready peer, the drain would be refused for that reason.
    cluster.status_until(2, "node 1 being ready", |status| status["nodes"][0]["state"] == "ready").await;
    let refusal = drain(&cluster, 2, &[], 1);
    assert!(["no majority", "node 3 is ", "--force"].iter().all(|words| refusal.contains(words)), "{refusal}");
    assert_eq!(cluster.status(2)["drain"]["phase"], "serving");
    let forced = drain(&cluster, 2, &["--force"], 0);
    assert!(forced.contains("do not stop this node") && !forced.contains(SAFE), "{forced}");
}

#[tokio::test(flavor = "multi_thread")]
async fn quick_or_simultaneous_commands_drain_only_one_of_three_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = start(dir.path()).await;
    for _ in 0..5 {
        let configs = [1, 2, 3].map(|node| cluster.node(node).dir().join("rove.toml"));
        let run = |config| rove_tests::cluster::command(config, &["drain"]).0;
        let codes = block_in_place(|| {
            std::thread::scope(|scope| {
                configs.each_ref().map(|config| scope.spawn(move || run(config))).map(|one| one.join().unwrap())
            })
        });
        let draining = cluster.ids().filter(|node| cluster.status(*node)["drain"]["phase"] != "serving").count();
        assert!(draining <= 1 && draining == codes.iter().filter(|code| **code == Some(0)).count(), "{codes:?}");
        cluster.ids().for_each(|node| drop(drain(&cluster, node, &["--undo"], 0)));
    }

    drain(&cluster, 1, &[], 0);
    assert!(drain(&cluster, 2, &[], 1).contains("node 1 is draining"));
    let (code, _, error) = block_in_place(|| cluster.command(3, &["remove", "2"]));
    assert!(code == Some(1) && error.contains("1 of 2 nodes would be ready"), "{error}");
    assert_eq!(block_in_place(|| cluster.command(3, &["status", "--check"])).0, Some(1));
    drain(&cluster, 2, &["--force"], 0);
    assert!(drain(&cluster, 3, &["--force"], 1).contains("no other node is ready to take over"));
}
