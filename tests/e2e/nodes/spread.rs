//! After `cluster spread`, only the voters of a partition keep its history.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

mod backup;

use futures::future::join_all;
use rove_client::ids::{ConversationId, WriterId};
use rove_client::registry::ErrorCode;
use rove_protocol::message::{ConversationDown, Message as _};
use rove_tests::files::containing;
use rove_tests::http3::metric;
use rove_tests::people::{alice_and_bob, credentials, logged_in};
use rove_tests::raw::{Credentials, Raw, text_post};
use rove_tests::talk::{Posting, say, wait_for_events};
use rove_tests::{Cluster, Server, answered, until, within_timeout};
use serde_json::{Value, json};

/// A text without repetitions, so that compression leaves it as it is.
const SECRET: &str = "q7Zx2KpW9vLm4RtY";

/// Runs a command that must succeed. Returns its output and its progress.
fn done(cluster: &Cluster, node: u64, arguments: &[&str]) -> (String, String) {
    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(node, arguments));
    assert_eq!(code, Some(0), "{arguments:?}: {out}{error}");
    (out, error)
}

fn refusal(cluster: &Cluster, node: u64, arguments: &[&str]) -> String {
    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(node, arguments));
    assert_eq!((code, out.as_str()), (Some(1), ""), "{arguments:?}: {error}");
    error
}

async fn healthy(cluster: &Cluster, node: u64) -> Value {
    let is_healthy =
        |status: &Value| status["warnings"] == json!([]) && status["history"]["to_thin"].as_u64() < Some(1);
    cluster.status_until(node, "a cluster without warnings", is_healthy).await
}

/// Returns the nodes that have the history of a partition.
fn whole(status: &Value, partition: usize) -> Vec<u64> {
    let replicas = status["partitions"][partition]["replicas"].as_array().unwrap().iter();
    replicas.filter(|replica| replica["history"] == "whole").map(|replica| replica["node"].as_u64().unwrap()).collect()
}

/// Waits until the cluster is at rest, and checks that exactly the voters are whole.
async fn only_voters_are_whole(cluster: &Cluster, node: u64) {
    let status = healthy(cluster, node).await;
    for (partition, group) in status["members"]["groups"].as_array().unwrap().iter().enumerate().skip(1) {
        assert_eq!(json!(whole(&status, partition)), group["nodes"], "partition {partition}: {status:#}");
    }
}

/// Old conversations of one account, which no device has stored.
struct Archive {
    owner: Credentials,
    conversations: Vec<(ConversationId, Vec<String>)>,
}

impl Archive {
    /// Each conversation has more text than one answer between nodes.
    async fn write(cluster: &Cluster, conversations: usize) -> Self {
        let mut archive = Self { owner: credentials(cluster.node(1), "owner").await, conversations: Vec::new() };
        let (raw, mut control) = Raw::welcomed(cluster.node(1), &archive.owner).await;
        for number in 0..conversations {
            let id = control.create_direct(credentials(cluster.node(1), &format!("peer{number}")).await.account).await;
            let texts: Vec<_> = (1..=30).map(|post| format!("{number}/{post} {}", "x".repeat(10_000))).collect();
            let mut stream = raw.open(id, WriterId([1; 16])).await;
            for (post, text) in (1..).zip(&texts) {
                stream.write(text_post(post, text).to_frame()).await;
                assert!(matches!(stream.next_answer().await, ConversationDown::Posted(_)));
            }
            archive.conversations.push((id, texts));
        }
        archive
    }

    /// Reads at all nodes at once, because each read waits for many round trips between them.
    async fn is_whole_at(&self, cluster: &Cluster, nodes: impl IntoIterator<Item = u64>) {
        let read_at = async |node| {
            let (raw, _control) = Raw::welcomed(cluster.node(node), &self.owner).await;
            for (id, texts) in &self.conversations {
                assert!(raw.history(*id).await.unwrap() == *texts, "node {node} shows another history of {id}");
            }
        };
        join_all(nodes.into_iter().map(read_at)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_shows_the_spread_history_and_gets_it_back() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 4, "partitions = 4\nflush_s = 1\n");
    cluster.raised().await;
    let archive = Archive::write(&cluster, 8).await;

    cluster.node_mut(3).kill();
    cluster.status_until(1, "node 3 being missed", |status| status["nodes"][2]["state"] != "ready").await;
    let error = refusal(&cluster, 1, &["spread"]);
    assert!(error.contains("node 3 must be ready first"), "{error}");
    cluster.node_mut(3).restart();
    assert_eq!(healthy(&cluster, 1).await["history"], Value::Null);

    let (out, progress) = done(&cluster, 1, &["spread"]);
    assert_eq!(out, "history: spread, with each partition on 3 of 4 nodes\n");
    assert!(progress.contains("still to drop the history"), "{progress}");
    only_voters_are_whole(&cluster, 2).await;
    assert_eq!(done(&cluster, 2, &["status"]).0.matches(" thin").count(), 4);
    archive.is_whole_at(&cluster, cluster.ids()).await;

    // A thin replica continues with the results that it has missed.
    let (alice, bob, id) = alice_and_bob(cluster.node(1)).await;
    let chats = [alice.open_conversation(id).await.unwrap(), bob.open_conversation(id).await.unwrap()];
    let posting = Posting::start(&[&chats[0], &chats[1]], 4);
    for node in cluster.ids() {
        cluster.node_mut(node).kill();
        posting.progress(10).await;
        cluster.node_mut(node).restart();
        healthy(&cluster, node).await;
    }
    assert_eq!(done(&cluster, 3, &["spread", "--undo"]).0, "history: whole on every node\n");
    posting.check_everything().await;

    for node in 1..=3 {
        cluster.node_mut(node).kill();
    }
    archive.is_whole_at(&cluster, [4]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn history_without_its_voters_is_an_error_and_not_an_empty_page() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 4, "partitions = 1\n");
    cluster.raised().await;
    let archive = Archive::write(&cluster, 1).await;
    healthy(&cluster, 1).await;
    done(&cluster, 4, &["spread"]);
    assert_eq!(whole(&healthy(&cluster, 4).await, 1), [1, 2, 3]);
    let (raw, _control) = Raw::welcomed(cluster.node(4), &archive.owner).await;
    let (id, texts) = &archive.conversations[0];

    // One voter is enough, also if the others hang.
    cluster.node(1).pause();
    cluster.node_mut(2).kill();
    assert!(raw.history(*id).await.unwrap() == *texts);
    cluster.node_mut(3).kill();
    assert_eq!(raw.history(*id).await, Err(ErrorCode::Unavailable));
    let warns = |status: &Value| {
        status["warnings"].to_string().contains("partition 1 cannot be read: start one of nodes 1, 2, 3")
    };
    cluster.status_until(4, "the warning", warns).await;

    cluster.node(1).resume();
    assert!(answered("the history", async || raw.history(*id).await.ok()).await == *texts);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thin_node_delivers_without_remote_reads_and_keeps_no_deleted_text() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(dir.path(), 4, "partitions = 1\nflush_s = 1\nerase_within_s = 16\n");
    cluster.raised().await;
    let (alice, bob, id) = alice_and_bob(cluster.node(4)).await;
    let chat = alice.open_conversation(id).await.unwrap();
    let secret = say(&chat, SECRET).await;
    let state = |node| cluster.node(node).dir().join("data").join("state");
    until("a file with the text", async || !containing(&state(4), SECRET).is_empty()).await;
    healthy(&cluster, 1).await;
    done(&cluster, 1, &["spread"]);
    until("the end of the history", async || containing(&state(4), SECRET).is_empty()).await;

    let at_bob = bob.open_conversation(id).await.unwrap();
    wait_for_events(&at_bob, say(&chat, "one").await).await;
    let reads = "rove_history_reads_total";
    let copied = "rove_posts_copied_total";
    let before = (metric(cluster.node(4), reads).await, metric(cluster.node(4), copied).await);
    for number in 0..20 {
        wait_for_events(&at_bob, say(&chat, &number.to_string()).await).await;
    }
    assert_eq!(
        (metric(cluster.node(4), reads).await, metric(cluster.node(4), copied).await),
        (before.0, before.1 + 20)
    );

    let (raw, _control) = Raw::welcomed(cluster.node(4), &logged_in(cluster.node(4), "bob").await.0).await;
    let before = metric(cluster.node(4), reads).await;
    assert_eq!(raw.history(id).await.unwrap()[0], SECRET);
    assert_eq!(metric(cluster.node(4), reads).await, before + 1, "a page is one read");
    _ = within_timeout("the deletion", chat.delete(secret).await.unwrap().outcome()).await.unwrap();
    assert!(!raw.history(id).await.unwrap().contains(&SECRET.to_owned()));
    until("the end of the last copy", async || containing(cluster.dir(), SECRET).is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn six_spread_nodes_change_and_fail_while_people_post() {
    let dir = tempfile::tempdir().unwrap();
    let keys = "flush_s = 1\nerase_within_s = 16\n";
    let mut cluster = Cluster::start_with(dir.path(), 6, keys);
    cluster.raised().await;
    let archive = Archive::write(&cluster, 12).await;
    let (alice, bob, id) = alice_and_bob(cluster.node(1)).await;
    let chats = [alice.open_conversation(id).await.unwrap(), bob.open_conversation(id).await.unwrap()];
    let group = alice.open_conversation(alice.create_group("secret", &[]).await.unwrap()).await.unwrap();
    let secret = say(&group, SECRET).await;
    healthy(&cluster, 1).await;
    let posting = Posting::start(&[&chats[0], &chats[1]], 1);
    done(&cluster, 1, &["spread"]);
    only_voters_are_whole(&cluster, 1).await;

    let home = cluster.prepare_unknown_node(7);
    rove_tests::cluster::edit(&home, |text| format!("{keys}{text}"));
    let starting = cluster.start_in(home);
    cluster.status_until(1, "node 7 being noticed", |status| status["members"]["waiting"][0]["node"] == 7).await;
    done(&cluster, 1, &["add", "7"]);
    cluster.joined(starting);
    only_voters_are_whole(&cluster, 7).await;

    // The node that is removed is dead, so the others fill from the two remaining voters.
    cluster.node_mut(2).kill();
    done(&cluster, 1, &["remove", "2"]);
    only_voters_are_whole(&cluster, 1).await;
    let members = [1, 3, 4, 5, 6, 7];

    let copies = |cluster: &Cluster| {
        members.iter().flat_map(|node| containing(&cluster.home(*node).join("data"), SECRET)).count()
    };
    assert!(copies(&cluster) >= 3);
    let (starting, _) = cluster.lose_disk(4);
    cluster.status_until(1, "node 4 being noticed", |status| status["members"]["waiting"][0]["node"] == 4).await;
    let deletion = group.delete(secret).await.unwrap();
    done(&cluster, 1, &["replace", "4"]);
    _ = within_timeout("the deletion", deletion.outcome()).await.unwrap();
    cluster.wait_for_node(4, starting);
    only_voters_are_whole(&cluster, 4).await;

    // No node keeps its results, so thin replicas that lag need a snapshot.
    for node in members {
        cluster.node_mut(node).kill();
    }
    for (node, starting) in members.map(|node| (node, cluster.node(node).begin())) {
        cluster.wait_for_node(node, starting);
    }
    posting.progress(10).await;
    only_voters_are_whole(&cluster, 1).await;
    archive.is_whole_at(&cluster, members).await;
    until("the end of the last copy", async || copies(&cluster) == 0).await;

    let history_at = async |node: &Server| {
        let (raw, _control) = Raw::welcomed(node, &logged_in(node, "bob").await.0).await;
        raw.history(id).await.unwrap()
    };
    backup::begin_backups(&cluster, 1);
    let back_up = || crate::backup::world::at(&cluster.home(1), &["backup", "run"]).succeeded();
    back_up();
    posting.progress(10).await;
    let before = history_at(cluster.node(1)).await;
    back_up();
    posting.check_everything().await;
    let after = history_at(cluster.node(1)).await;
    backup::destroy_and_restore(&mut cluster, 6);
    only_voters_are_whole(&cluster, 6).await;
    archive.is_whole_at(&cluster, 1..=6).await;
    let restored = history_at(cluster.node(1)).await;
    assert!(restored.starts_with(&before) && after.starts_with(&restored));
    for node in 2..=6 {
        assert!(history_at(cluster.node(node)).await == restored, "node {node} shows another history");
    }
}
