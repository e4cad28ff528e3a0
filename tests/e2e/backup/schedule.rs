//! A node writes and deletes its backups by itself.

use rove_tests::cluster::edit;
use rove_tests::files::containing;
use rove_tests::http3::metric;
use rove_tests::{Cluster, Server, until};
use serde_json::json;
use tokio::task::block_in_place;

use super::world::{BackedUp, History, at, intact, is_healthy, run, run_with, serve, tree, warns};

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_file_leaves_the_backups_when_they_expire() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    let backups = &world.backups.clone();
    let doomed = History::write(&world.server, &world.alice, 2, 300_000).await;
    let first = at(home, &["backup", "run", "--json"]).json();
    let second = at(home, &["backup", "run", "--json"]).json();
    assert!(first["written_bytes"].as_u64() > Some(300_000) && second["written_bytes"].as_u64() < Some(30_000));
    assert!(containing(backups, "kept").is_empty() && containing(backups, "PRIVATE KEY").is_empty());

    // A restarted node finds its newest backup.
    world.server.kill();
    tokio::task::block_in_place(|| world.server.restart());
    let server = &world.server;
    let began_s = second["time_ms"].as_u64().unwrap() / 1_000;
    until("the metric", async || metric(server, "rove_backup_last_success").await == began_s).await;
    assert_eq!(metric(server, "rove_backup_interval_seconds").await, 3_600);
    let status = at(home, &["cluster", "status"]).succeeded().out;
    assert!(status.contains("backup: every 3600 s to ") && status.contains("the newest is of 20"), "{status}");

    world.alice.connect(server).await.delete(doomed.group, doomed.files[0].0).await;
    let has_file = || tree(backups).values().any(|object| object.len() > 300_000);
    at(home, &["backup", "run"]).succeeded();
    assert!(has_file(), "older backups have the file");
    world.set("every_s", 1);
    world.set("keep_s", 1);
    at(home, &["reload"]).succeeded();
    until("the expiry of all backups with the file", async || !has_file()).await;
    until("a later backup", async || metric(server, "rove_backup_last_success").await > began_s + 1).await;
    at(home, &["backup", "verify", "--read"]).succeeded();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_node_writes_backups_only_after_it_takes_them_over() {
    let world = BackedUp::start().await;
    world.restore("new", &[], &[]).succeeded();
    let new = world.dir.path().join("new");
    let server = serve(&new);
    assert_eq!(at(&new, &["backup", "run"]).code, Some(2));
    assert_eq!(metric(&server, "rove_backup_interval_seconds").await, 0);
    at(&world.home, &["backup", "run"]).succeeded();

    at(&new, &["backup", "init", "../backups"]).failed_with(&["still writes", "--take-over"]);
    at(&new, &["backup", "init", "../backups", "--take-over"]).succeeded();
    at(&world.home, &["backup", "run"]).failed_with(&["another node", "backup init"]);
    assert_eq!(at(&new, &["backup", "run", "--json"]).json()["number"], 3);
    let list = run(world.dir.path(), &["backup", "list", "backups", "--key", "new/backup.key"]).succeeded();
    assert_eq!(list.out.lines().count(), 4, "{}", list.out);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_policy_outlives_a_restore_and_a_missing_line() {
    let mut world = BackedUp::start().await;
    world.set("every_s", 7_200);
    world.set("keep_s", 90 * 86_400);
    edit(&world.home, |text| text + "keep_monthly = 12\n");
    at(&world.home, &["reload"]).succeeded();
    at(&world.home, &["backup", "run"]).succeeded();
    world.server.kill();
    let printed = world.restore("new", &[], &[]).succeeded().error;
    let new = world.dir.path().join("new");
    let init = printed.lines().last().unwrap().split_whitespace().skip(1);
    let _server = serve(&new);
    // The disk of the backups is away at first.
    let away = world.dir.path().join("away");
    std::fs::rename(&world.backups, &away).unwrap();
    run(world.dir.path(), &init.clone().collect::<Vec<_>>()).failed_with(&["mounted", "--take-over"]);
    std::fs::rename(&away, &world.backups).unwrap();
    run(world.dir.path(), &init.collect::<Vec<_>>()).succeeded();
    let settings = at(&new, &["admin", "settings", "--json"]).json();
    let policy = ["every_s", "keep_s", "keep_monthly"].map(|key| settings[format!("backup.{key}")].clone());
    assert_eq!(json!(policy), json!([7_200, 90 * 86_400, 12]));

    edit(&new, |text| text.replace("keep_s = 7776000\n", ""));
    at(&new, &["reload"]).succeeded();
    at(&new, &["backup", "run"]).succeeded();
    warns(&new, "backup.keep_s is not set, so it stays 7776000").await;
    assert_eq!(intact(&new), json!([1, 2, 3]));

    at(&new, &["backup", "init", "../interim"]).succeeded();
    assert!(at(&new, &["backup", "init", "../backups"]).succeeded().error.contains("90 days"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_variable_shortens_no_policy() {
    let mut world = BackedUp::start().await;
    world.server.kill();
    let is_kept = |variables: &[(&str, &str)]| {
        let ran = run_with(&world.home, &["backup", "run", "--alone", "--config", "rove.toml"], variables);
        ran.succeeded().error.contains("it stays 31536000")
    };
    let [year, week] = ["31536000", "604800"].map(|value| [("ROVE_BACKUP_KEEP_S", value)]);
    assert_eq!([&year[..], &[], &[], &week, &[]].map(is_kept), [false, true, true, false, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_remembers_its_backups_when_their_node_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\n"));
    let [one, two] = [1, 2].map(|node| cluster.home(node));
    let without = std::fs::read_to_string(one.join("rove.toml")).unwrap();
    at(&one, &["backup", "init", "../backups"]).succeeded();
    at(&one, &["backup", "run"]).succeeded();

    // With its configuration, the node goes on.
    cluster.node_mut(1).kill();
    warns(&two, "a restore would undo new revocations").await;
    let (starting, _) = cluster.lose_disk(1);
    until("the replacement", async || at(&two, &["cluster", "replace", "1"]).code == Some(0)).await;
    cluster.wait_for_node(1, starting);
    assert_eq!(at(&one, &["backup", "run", "--json"]).json()["number"], 2);

    cluster.kill_all();
    edit(&one, |_| without);
    block_in_place(|| cluster.restart_all());
    for node in [1, 3] {
        warns(&cluster.home(node), "the backups have stopped: node 1 has no [backup]").await;
        at(&cluster.home(node), &["doctor"]).failed_with(&["backup"]);
        until("the metric", async || metric(cluster.node(node), "rove_backup_stopped").await == 1).await;
    }
    std::fs::copy(one.join("backup.key"), two.join("backup.key")).unwrap();
    let without = std::fs::read_to_string(two.join("rove.toml")).unwrap();
    at(&two, &["backup", "init", "../backups"]).succeeded();
    is_healthy(&one).await;

    at(&two, &["backup", "off"]).failed_with(&["remove the table"]);
    edit(&two, |_| without);
    at(&two, &["reload"]).succeeded();
    warns(&one, "node 2 has no [backup]").await;
    at(&one, &["backup", "off"]).succeeded();
    is_healthy(&two).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_that_hangs_is_reported_and_does_not_hold_the_node() {
    let mut world = BackedUp::start().await;
    // Opening a pipe without a writer blocks for ever, like a dead file server.
    let header = world.backups.join("rove-backup.json");
    std::fs::remove_file(&header).unwrap();
    nix::unistd::mkfifo(&header, nix::sys::stat::Mode::S_IRWXU).unwrap();
    world.set("every_s", 1);
    at(&world.home, &["reload"]).succeeded();
    warns(&world.home, "node 1 has written none since").await;
    assert!(block_in_place(|| world.server.terminate()).success());
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_obey_the_variables_that_the_node_obeys() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("node");
    let key = dir.path().join("secret.key");
    let disk = dir.path().join("disk");
    std::fs::write(&key, "A".repeat(43)).unwrap();
    let variables = [("ROVE_BACKUP_KEY_FILE", key.to_str().unwrap())];
    let _server = block_in_place(|| Server::builder(&home).keys("partitions = 1\n").variables(&variables).start());
    at(&home, &["backup", "init", "../first"]).failed_with(&["backup.key_file", "variables"]);
    let init = ["backup", "init", "../backups", "--config", "rove.toml"];
    assert!(run_with(&home, &init, &[("ROVE_BACKUP_URL", "/other")]).error.contains("ROVE_BACKUP_URL = /other"));
    run_with(&home, &init, &variables).succeeded();
    at(&home, &["backup", "run"]).succeeded();
    assert_eq!(at(&home, &["backup", "key"]).succeeded().out.trim(), "A".repeat(43));

    std::fs::create_dir_all(disk.join("lost+found")).unwrap();
    let listen = rove_tests::ports::reserve(2).to_string();
    let restore = |to| ["restore", "backups", "--key", "secret.key", "--listen", &listen, "--dir", to];
    run_with(dir.path(), &restore("new"), &[("ROVE_DATA_DIR", disk.to_str().unwrap())]).succeeded();
    run(dir.path(), &[&restore("second")[..], &["--data-dir", "disk"]].concat()).failed_with(&["disk is not empty"]);
    let _restored = serve(&dir.path().join("new"));
    assert!(disk.join("raft").exists() && !dir.path().join("new/data").exists());
}
