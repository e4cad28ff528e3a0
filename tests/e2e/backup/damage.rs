//! A flipped bit in the directory gives no wrong answer, is repaired, and enters no backup.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rove_tests::people::{PASSWORD, logged_in, signed_up};
use rove_tests::{Cluster, Server, answered, http3, until};
use serde_json::json;
use tokio::task::block_in_place;

use super::world::{BackedUp, at, intact, serve, warns};

const REPAIRS: &str = "the directory is damaged: this node copies it";

fn database(home: &Path) -> PathBuf {
    let files = fs::read_dir(home.join("data/directory")).unwrap().map(|entry| entry.unwrap().path());
    let is_database = |path: &PathBuf| path.extension().is_some_and(|end| end == "db");
    files.filter(is_database).find(|path| path.file_name().unwrap().to_str().unwrap().starts_with("directory")).unwrap()
}

/// Changes the case of a letter in the password hash of `handle`.
async fn flip_bit(home: &Path, handle: &str) {
    let path = database(home);
    let database = rusqlite::Connection::open(&path).unwrap();
    let query = "SELECT password_hash FROM account WHERE handle = ?1";
    let hash: String = database.query_row(query, [handle], |row| row.get(0)).unwrap();
    until("a checkpoint", async || {
        database.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get::<_, bool>(0)) == Ok(false)
    })
    .await;
    drop(database);
    let start = fs::read(&path).unwrap().windows(hash.len()).position(|part| part == hash.as_bytes()).unwrap();
    let letter = hash[..hash.len() - 1].rfind(|letter: char| letter.is_ascii_alphabetic()).unwrap();
    let file = fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(&[hash.as_bytes()[letter] ^ 0x20], (start + letter) as u64).unwrap();
}

async fn log_in(server: &Server, handle: &str) -> u16 {
    http3::post(server, "/v1/log-in", &json!({ "handle": handle, "password": PASSWORD })).await.0
}

async fn has_repaired(cluster: &Cluster, node: u64, times: usize) {
    until("the repair", async || cluster.node(node).log().matches(REPAIRS).count() >= times).await;
    until("a ready node", async || at(&cluster.home(node), &["health"]).code == Some(0)).await;
    logged_in(cluster.node(node), "alice").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_replaces_a_directory_with_a_flipped_bit() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\nflush_s = 1\n"));
    let home = cluster.home(1);
    signed_up(cluster.node(1), "alice").await;
    at(&home, &["backup", "init", dir.path().join("backups").to_str().unwrap()]).succeeded();

    assert!(block_in_place(|| cluster.node_mut(1).terminate()).success());
    flip_bit(&home, "alice").await;
    block_in_place(|| cluster.node_mut(1).restart());
    has_repaired(&cluster, 1, 1).await;
    at(&home, &["backup", "run"]).succeeded();

    // While it runs. The backup finds the damage, unless the regular check is first.
    flip_bit(&home, "alice").await;
    let ran = at(&home, &["backup", "run"]);
    assert!(ran.code == Some(1) || cluster.node(1).log().matches(REPAIRS).count() == 2, "{ran:?}");
    has_repaired(&cluster, 1, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_leader_lets_the_sound_node_send_the_copies() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\nflush_s = 1\n"));
    signed_up(cluster.node(1), "alice").await;
    for node in cluster.ids() {
        logged_in(cluster.node(node), "alice").await;
    }
    let leader = answered("a leader", async || cluster.status(1)["partitions"][0]["leader"].as_u64()).await;
    let follower = leader % 3 + 1;
    assert!(block_in_place(|| cluster.node_mut(follower).terminate()).success());
    for node in [follower, leader] {
        flip_bit(&cluster.home(node), "alice").await;
    }
    block_in_place(|| cluster.node_mut(follower).restart());
    for node in [follower, leader] {
        has_repaired(&cluster, node, 1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_that_nobody_reads_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let server = block_in_place(|| Server::start(dir.path()));
    signed_up(&server, "alice").await;
    flip_bit(dir.path(), "alice").await;
    server.wait_for_log("rows of the table account do not match their checksum").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_with_a_flipped_bit_serves_and_keeps_its_backups_sound() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    signed_up(&world.server, "bob").await;
    assert!(block_in_place(|| world.server.terminate()).success());
    flip_bit(home, "alice").await;
    at(home, &["backup", "run", "--alone"]).failed_with(&["checksum"]);

    block_in_place(|| world.server.restart());
    assert_eq!((log_in(&world.server, "alice").await, log_in(&world.server, "bob").await), (500, 200));
    warns(home, "restore a backup").await;
    assert!(at(home, &["doctor"]).out.contains("stored data is damaged"));
    at(home, &["backup", "run"]).failed_with(&["checksum"]);
    assert_eq!(intact(home), json!([1]));
    world.restore("new", &[], &[]).succeeded();
    logged_in(&serve(&world.dir.path().join("new")), "alice").await;

    // The manual's way to keep the data as it is.
    assert!(block_in_place(|| world.server.terminate()).success());
    rusqlite::Connection::open(database(home)).unwrap().execute_batch("DELETE FROM checksum; REINDEX").unwrap();
    block_in_place(|| world.server.restart());
    assert_eq!(log_in(&world.server, "alice").await, 401);
    at(home, &["backup", "run"]).succeeded();
}
