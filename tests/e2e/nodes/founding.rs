//! Nodes that list each other form a cluster only when an operator says so.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_tests::{Cluster, sign_up, until};
use tokio::task::block_in_place;

use crate::backup::world::at;

#[tokio::test(flavor = "multi_thread")]
async fn empty_disks_wait_for_cluster_init() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\n"));
    sign_up(cluster.node(1), "alice").await.close().await;
    at(&cluster.home(2), &["cluster", "init"]).failed_with(&["belongs to a cluster"]);

    // A pod's volume has both the data and the marker.
    cluster.kill_all();
    cluster.ids().for_each(|node| super::opening::erase(cluster.node_mut(node)));
    let starting: Vec<_> = cluster.ids().map(|node| cluster.node(node).begin()).collect();
    for home in cluster.ids().map(|node| cluster.home(node)) {
        until("the wait for the operator", async || at(&home, &["health"]).error.contains("cluster init")).await;
    }
    at(&cluster.home(3), &["cluster", "init"]).succeeded();
    for (node, starting) in (1..).zip(starting) {
        block_in_place(|| cluster.wait_for_node(node, starting));
    }
    sign_up(cluster.node(2), "alice").await.close().await;
    assert!(cluster.ids().all(|node| !cluster.home(node).join("data/founding").exists()));
}
