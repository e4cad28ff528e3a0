//! A node that cannot join its cluster says why.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::path::Path;

use bytes::Bytes;
use http::{Method, Version};
use rove_tests::cluster::{command, edit};
use rove_tests::{Cluster, until};
use tokio::task::block_in_place;

use crate::files::Http;

/// Waits until `cluster status` fails with these words for the node in `home`.
pub(crate) async fn waits(home: &Path, words: &str) {
    until(words, async || {
        let (code, out, error) = block_in_place(|| command(&home.join("rove.toml"), &["status"]));
        assert_eq!((code, out.as_str()), (Some(1), ""), "{error}");
        error.contains(words)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_node_names_the_nodes_that_it_waits_for() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let fourth = cluster.start_new_node();
    waits(&dir.path().join("node-4"), "rove-server cluster add 4").await;
    drop(fourth);

    cluster.kill_all();
    crate::nodes::opening::start_over(&mut cluster);
    let one = cluster.node(1);
    let first = cluster.node(1).begin();
    waits(one.dir(), "waits for nodes 2, 3 to form the cluster").await;
    let second = cluster.node(2).begin();
    waits(one.dir(), "waits for node 3 to form the cluster").await;

    let (code, metrics, error) = block_in_place(|| one.admin(&["metrics"]));
    assert_eq!(code, Some(0), "{error}");
    assert!(metrics.contains("rove_node_ready 0\n") && metrics.contains("rove_peer_connected{peer=\"3\"} 0\n"));
    let scrape = async |token: &str| {
        let http = Http::new(one, token).over(Version::HTTP_11);
        String::from_utf8_lossy(&http.try_call(Method::GET, "/metrics", &[], Bytes::new()).await.unwrap().body)
            .contains("rove_node_ready 0\n")
    };
    assert!(scrape(&rove_tests::http3::metrics_token(one)).await && !scrape("").await);

    let third = cluster.node(3).begin();
    block_in_place(|| (1..).zip([first, second, third]).for_each(|(node, one)| cluster.wait_for_node(node, one)));
    assert_eq!(cluster.status(1)["node"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_a_cluster_does_not_start_without_its_section() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    assert!(block_in_place(|| cluster.node_mut(3).terminate()).success());
    let node = cluster.node(3);
    let config = node.dir().join("rove.toml");
    let record = node.dir().join("data/cluster.json");
    let whole = std::fs::read_to_string(&config).unwrap();
    edit(node.dir(), |text| text.split("\n[cluster]\n").next().unwrap().to_owned());
    let is_refused = || {
        let code = block_in_place(|| node.begin().ended()).code();
        let log = node.log();
        assert!(code == Some(2) && log.lines().last().unwrap().contains("belongs to a cluster"), "{code:?} {log}");
    };
    is_refused();
    // The log names the other nodes too.
    std::fs::rename(&record, dir.path().join("record")).unwrap();
    is_refused();

    std::fs::rename(dir.path().join("record"), &record).unwrap();
    std::fs::write(&config, whole).unwrap();
    block_in_place(|| cluster.node_mut(3).restart());
    crate::nodes::health::healthy(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_member_of_a_cluster_starts_without_its_section() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 1, "");
    cluster.node_mut(1).kill();
    edit(cluster.node(1).dir(), |text| text.split("\n[cluster]\n").next().unwrap().to_owned());
    block_in_place(|| cluster.node_mut(1).restart());
    crate::nodes::health::healthy(&cluster).await;
}
