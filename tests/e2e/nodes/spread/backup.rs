//! Backups of a spread history, and restores to several nodes.

use std::path::Path;

use rove_tests::Cluster;
use rove_tests::person::Person;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{Archive, done, healthy, only_voters_are_whole, whole};
use crate::backup::world::{History, Ran, at, from_manual, has_journal, is_member, serve, tree};

/// Runs the `restore` of the manual that has `words`, with `instead` in their place. The node gets
/// the directory and the ports of node `place`.
fn restore(cluster: &Cluster, place: u64, (words, instead): (&str, &str)) -> Ran {
    let home = format!("node-{place}");
    let clients = cluster.node(place).quic;
    let host = format!("{} --listen {clients} --cluster-listen {}", clients.ip(), cluster.peer_address(place));
    let paths = [("/mnt/backups/rove", "backups"), ("/etc/rove", &home)];
    let others = [("chat1.example", host.as_str()), ("chat2.example", &host), (words, instead)];
    from_manual(cluster.dir(), "backup", words, &[&paths[..], &others].concat())
}

pub(super) fn begin_backups(cluster: &Cluster, node: u64) {
    at(&cluster.home(node), &["backup", "init", "../backups"]).succeeded();
    std::fs::copy(cluster.home(node).join("backup.key"), cluster.dir().join("backup.key")).unwrap();
}

/// Destroys all nodes, and restores the newest backup to `nodes` nodes. Returns the tokens.
pub(super) fn destroy_and_restore(cluster: &mut Cluster, nodes: u64) -> Vec<String> {
    cluster.kill_all();
    cluster.ids().for_each(|node| std::fs::remove_dir_all(cluster.home(node)).unwrap());
    let first = restore(cluster, 1, ("--nodes 6", &format!("--nodes {nodes}"))).succeeded();
    let mut tokens: Vec<_> = first.out.lines().map(str::to_owned).collect();
    assert!(tokens.pop().unwrap().starts_with("rove://") && first.error.contains("--token TOKEN"), "{first:?}");
    assert_eq!(tokens.len() as u64, nodes - 1);
    for (node, token) in (2..).zip(&tokens) {
        restore(cluster, node, ("TOKEN", token)).succeeded();
    }
    let starting: Vec<_> = (1..=nodes).map(|node| (node, cluster.start_in(cluster.home(node)))).collect();
    for (node, starting) in starting {
        block_in_place(|| cluster.wait_for_node(node, starting));
    }
    at(&cluster.home(1), &["backup", "init", "../backups"]).succeeded();
    tokens
}

fn back_up(cluster: &Cluster, node: u64, more: &[&str]) -> Value {
    at(&cluster.home(node), &[&["backup", "run", "--json"], more].concat()).json()
}

fn stored_bytes(dir: &Path) -> usize {
    tree(dir).values().map(Vec::len).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_history_backs_it_up_and_four_nodes_restore_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 4, "partitions = 1\n");
    cluster.raised().await;
    let archive = Archive::write(&cluster, 16).await;
    let alice = Person::sign_up(cluster.node(4), "alice").await;
    healthy(&cluster, 1).await;
    done(&cluster, 1, &["spread"]);
    assert_eq!(whole(&healthy(&cluster, 4).await, 1), [1, 2, 3]);
    begin_backups(&cluster, 4);
    let first = back_up(&cluster, 4, &[]);
    assert!(first["fetched_bytes"].as_u64() > Some(16 * 300_000), "{first}");

    let history = History::write(cluster.node(4), &alice, 1, 100_000).await;
    let bob = Person::sign_up(cluster.node(4), "bob").await;
    let board = alice.connect(cluster.node(4)).await.group(9, "Board", &[bob.account()]).await;
    let second = back_up(&cluster, 4, &[]);
    assert!(second["fetched_bytes"].as_u64() < Some(100_000) && second["full_read"] == false, "{second}");
    // Another voter reads everything, but sends only what the repository lacks.
    cluster.node(2).pause();
    let third = back_up(&cluster, 4, &[]);
    assert!(third["fetched_bytes"].as_u64() < Some(1_000_000) && third["full_read"] == true, "{third}");
    assert_eq!((&third["files"], &third["missing_files"]), (&json!(1), &json!(0)));
    cluster.node(2).resume();
    assert_eq!(at(&cluster.home(4), &["backup", "verify", "--read", "--json"]).json()["intact"], json!([1, 2, 3]));

    // A thin replica writes this to the journal, and applies it like the whole ones.
    alice.connect(cluster.node(4)).await.remove(board, bob.account()).await;
    has_journal(&cluster.home(4)).await;
    let tokens = destroy_and_restore(&mut cluster, 4);
    only_voters_are_whole(&cluster, 4).await;
    for node in [1, 4] {
        assert!(
            is_member(cluster.node(node), &alice, board).await && !is_member(cluster.node(node), &bob, board).await
        );
    }
    archive.is_whole_at(&cluster, cluster.ids()).await;
    history.check(cluster.node(4), &alice).await;
    let files = |node| stored_bytes(&cluster.home(node).join("data/media/files"));
    assert!(files(1) >= 100_000 && files(4) == 0);

    // The others have learned each other's addresses, which no configuration has.
    let later = History::write(cluster.node(4), &alice, 2, 10).await;
    cluster.kill_all();
    for (node, starting) in [2, 3, 4].map(|node| (node, cluster.node(node).begin())) {
        block_in_place(|| cluster.wait_for_node(node, starting));
    }
    later.check(cluster.node(4), &alice).await;

    // A second use of a token would give a voter that has forgotten its votes.
    cluster.node_mut(2).kill();
    std::fs::remove_dir_all(cluster.home(2)).unwrap();
    restore(&cluster, 2, ("TOKEN", &tokens[0][..200])).failed_with(&["the token is incomplete"]);
    restore(&cluster, 2, ("TOKEN", &tokens[0])).succeeded();
    let _again = cluster.start_in(cluster.home(2));
    let is_refused = |status: &Value| status["warnings"].to_string().contains("node 2 runs on an old copy");
    cluster.status_until(4, "the refusal of node 2", is_refused).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_alone_takes_the_last_voter_and_never_lacks_a_partition() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 4, "partitions = 1\n");
    cluster.raised().await;
    let alice = Person::sign_up(cluster.node(4), "alice").await;
    healthy(&cluster, 1).await;
    done(&cluster, 1, &["spread"]);
    assert_eq!(whole(&healthy(&cluster, 4).await, 1), [1, 2, 3]);
    begin_backups(&cluster, 4);

    cluster.node_mut(2).kill();
    let history = History::write(cluster.node(4), &alice, 1, 10).await;
    cluster.node_mut(1).kill();
    at(&cluster.home(4), &["backup", "run"]).failed_with(&["partition 1", "--alone"]);
    back_up(&cluster, 4, &["--alone"]);

    cluster.node_mut(3).kill();
    at(&cluster.home(4), &["backup", "run", "--alone"]).failed_with(&["no node can give the history of partition 1"]);
    cluster.node_mut(4).kill();
    at(&cluster.home(4), &["backup", "run", "--alone"]).failed_with(&["only other nodes have the history"]);

    // One machine with enough room takes it all.
    std::fs::remove_dir_all(cluster.home(1)).unwrap();
    restore(&cluster, 1, ("--nodes 6", "")).succeeded();
    history.check(&serve(&cluster.home(1)), &alice).await;
}
