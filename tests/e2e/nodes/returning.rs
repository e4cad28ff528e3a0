//! Nodes come back: with new addresses, and after a long absence.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::fs;

use rove_tests::cluster::edit;
use rove_tests::files::containing;
use rove_tests::http3::metric;
use rove_tests::person::Person;
use rove_tests::ports::reserve;
use rove_tests::{Cluster, until};
use tokio::task::block_in_place;

use crate::backup::world::{at, events, is_healthy};

/// Gives a node another address, in its own files only.
fn move_node(cluster: &Cluster, node: u64, from: &str, to: &str) {
    for path in ["rove.toml", "rove.cluster.toml"].map(|name| cluster.home(node).join(name)) {
        if let Ok(text) = fs::read_to_string(&path) {
            fs::write(path, text.replace(from, to)).unwrap();
        }
    }
}

/// The two procedures of docs/operating/cluster.md, "Give nodes new addresses".
#[tokio::test(flavor = "multi_thread")]
async fn nodes_get_new_addresses_one_by_one_or_all_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    for (token, node) in cluster.invite(1, &["2"]).iter().zip(2..) {
        assert!(cluster.join(token, node).output().unwrap().status.success());
        let starting = cluster.start_in(cluster.home(node.into()));
        block_in_place(|| cluster.joined(starting));
    }
    let wait =
        |cluster: &Cluster| at(&cluster.home(1), &["cluster", "wait", "--nodes", "3", "--timeout", "60"]).succeeded();
    wait(&cluster);
    let [first, second] = [(); 2].map(|()| [1, 2, 3].map(|node| (node, reserve(1).to_string())));
    // Node 3 misses the move of node 2, and returns at a new address itself.
    cluster.node_mut(3).kill();
    for (node, address) in [&first[1], &first[2], &first[0]] {
        assert!(*node == 3 || block_in_place(|| cluster.node_mut(*node).terminate()).success());
        move_node(&cluster, *node, &cluster.peer_address(*node), address);
        block_in_place(|| cluster.node_mut(*node).restart());
        if *node != 2 {
            is_healthy(&cluster.home(*node)).await;
        }
    }
    cluster.kill_all();
    block_in_place(|| cluster.restart_all());
    wait(&cluster);

    cluster.kill_all();
    let peers = second.each_ref().map(|(node, to)| format!("\n[[cluster.peers]]\nnode = {node}\naddress = \"{to}\"\n"));
    for ((node, from), (_, to)) in first.iter().zip(&second) {
        move_node(&cluster, *node, from, to);
        edit(&cluster.home(*node), |text| {
            let tables = text.split("\n[").filter(|table| !table.starts_with("[cluster.peers]]"));
            tables.collect::<Vec<_>>().join("\n[") + &peers.concat()
        });
    }
    block_in_place(|| cluster.restart_all());
    is_healthy(&cluster.home(1)).await;
    assert!(cluster.join(&cluster.invite(1, &["1"])[0], 4).output().unwrap().status.success());
    let joined = fs::read_to_string(cluster.home(4).join("rove.toml")).unwrap();
    assert!(second.iter().all(|(_, address)| joined.contains(address)), "{joined}");
}

fn with_short_logs(dir: &std::path::Path, keys: &str) -> Cluster {
    let short = |text: String| text.replace("\n[cluster]\n", "\n[cluster]\nkeep_log = 5\nkeep_log_mib = 1\n");
    block_in_place(|| {
        Cluster::start_after(dir, 3, &format!("partitions = 1\nflush_s = 1\n{keys}"), |home| edit(home, short))
    })
}

async fn keep(cluster: &Cluster, is_so: impl Fn(u64) -> bool) {
    for node in [1, 2] {
        until("the size of the kept log", async || is_so(metric(cluster.node(node), "rove_log_kept_bytes").await))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_off_catches_up_from_the_log_within_its_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = with_short_logs(dir.path(), "");
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    for (number, text, snapshots) in [(1, "short".to_owned(), 0), (2, "long".repeat(4_000), 1)] {
        assert!(block_in_place(|| cluster.node_mut(3).terminate()).success());
        let mut session = alice.connect(cluster.node(1)).await;
        let group = session.group(number, "", &[]).await;
        let mut last = None;
        for _ in 0..100 {
            last = Some(session.say(group, &text, &[]).await);
        }
        let is_flushed = |replica: &serde_json::Value| replica["durable"] == replica["applied"] && replica["lag"] == 0;
        let are_flushed =
            |status: &serde_json::Value| status["partitions"][1]["replicas"].as_array().unwrap().iter().all(is_flushed);
        cluster.status_until(1, "a flush", are_flushed).await;
        keep(&cluster, |bytes| (bytes > 0) == (snapshots == 0)).await;
        // The others lose their power too.
        cluster.kill_all();
        block_in_place(|| cluster.restart_all());
        events(cluster.node(3), &alice.credentials, group, last.unwrap()).await;
        keep(&cluster, |bytes| bytes == 0).await;
        is_healthy(&cluster.home(3)).await;
        assert_eq!(metric(cluster.node(3), "rove_snapshots_installed_total").await, snapshots);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_text_leaves_the_log_that_waits_for_a_node() {
    const SECRET: &str = "q7Zx2KpW9vLm4RtY";
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = with_short_logs(dir.path(), "erase_within_s = 16\n");
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    assert!(block_in_place(|| cluster.node_mut(3).terminate()).success());
    let mut session = alice.connect(cluster.node(1)).await;
    let group = session.group(1, "", &[]).await;
    let secret = session.say(group, SECRET, &[]).await;
    until("a file with the text", async || !containing(dir.path(), SECRET).is_empty()).await;
    session.delete(group, secret).await;
    for _ in 0..20 {
        session.say(group, "later", &[]).await;
    }
    until("the end of the last copy", async || containing(dir.path(), SECRET).is_empty()).await;
}
