//! A node destroys nothing because of a wrong clock, an empty disk, an empty listing or its copy.

use std::fs;
use std::time::SystemTime;

use rove_protocol::ids::Seq;
use rove_protocol::message::{ControlDown, DeviceTimes, Message as _};
use rove_protocol::registry::StreamType;
use rove_tests::files::copy;
use rove_tests::http3::{call, metric};
use rove_tests::person::Person;
use rove_tests::raw::Raw;
use rove_tests::{Cluster, Server, until};
use serde_json::json;
use tokio::task::block_in_place;

use super::world::{BackedUp, History, at, events, intact, is_healthy, warns};

const DAY_MS: i64 = 86_400_000;

fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap()
}

/// Returns by how many days a time is ahead, rounded.
fn days_ahead(time_ms: u64) -> i64 {
    (time_ms.cast_signed() - now_ms() + DAY_MS / 2).div_euclid(DAY_MS)
}

fn restart_with_clock(server: &mut Server, days: i64) {
    let file = server.dir().join("ahead");
    fs::write(&file, (days * DAY_MS).to_string()).unwrap();
    server.kill();
    block_in_place(|| server.restart_with_clock_file(&file));
}

impl BackedUp {
    /// Posts a message. Returns its seq, and by how many days its time is ahead.
    async fn post(&self) -> (Seq, i64) {
        let seq = self.alice.connect(&self.server).await.say(self.history.group, "signed", &[]).await;
        let event = events(&self.server, &self.alice.credentials, self.history.group, seq).await.pop().unwrap();
        (seq, days_ahead(event.time_ms))
    }

    /// Returns the number of messages that the node has not erased.
    fn messages(&self) -> u64 {
        let count = at(&self.home, &["admin", "purge", "--before", "2020-01-01", "--dry-run", "--json"]).json();
        count["kept"].as_u64().unwrap_or_else(|| panic!("{count}"))
    }

    /// Connects a device with this clock. Returns the time of `Welcome`, by which devices erase.
    async fn greet(&self, days: Option<i64>) -> i64 {
        let mut hello = self.alice.credentials.hello().to_frame();
        if let Some(days) = days {
            hello.clear();
            let times = DeviceTimes::new((now_ms() + days * DAY_MS).cast_unsigned(), 0);
            self.alice.credentials.hello().put_frame_with(times, &mut hello);
        }
        let raw = Raw::connect(&self.server).await;
        match ControlDown::decode(raw.stream(StreamType::Control, &hello).await.next().await.unwrap()) {
            Ok(Some(ControlDown::Welcome(welcome))) => days_ahead(welcome.server_time_ms),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_with_a_wrong_clock_erases_nothing_and_dates_nothing() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    at(home, &["admin", "set", "keep_days", "1"]).succeeded();
    world.post().await;
    let before = world.messages();
    for days in [730, -730, 8] {
        restart_with_clock(&mut world.server, days);
        warns(home, "doubts its clock").await;
        assert_eq!((world.greet(None).await, world.greet(Some(0)).await, world.post().await.1), (0, 0, 0));
        let backup = at(home, &["backup", "run", "--json"]).json();
        assert_eq!((days_ahead(backup["time_ms"].as_u64().unwrap()), &backup["doubts_clock"]), (0, &json!(true)));
    }
    at(home, &["doctor"]).failed_with(&["clock"]);
    at(home, &["admin", "purge", "--before", "now", "--yes"]).failed_with(&["nothing was erased"]);
    restart_with_clock(&mut world.server, 0);
    is_healthy(home).await;
    assert_eq!((world.messages(), world.post().await.1, intact(home)), (before + 3, 0, json!([1, 2, 3, 4])));
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_stop_of_days_the_clock_alone_dates_messages_and_erases_nothing() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    at(home, &["admin", "set", "keep_days", "1"]).succeeded();
    world.post().await;
    let before = world.messages();
    restart_with_clock(&mut world.server, 3);
    assert_eq!((world.post().await.1, world.greet(None).await), (3, 0));
    // Ticks of 50 ms: the node looks for expired messages every 2 s.
    let ticks = metric(&world.server, "rove_replica_ticks_total").await;
    until("a look", async || metric(&world.server, "rove_replica_ticks_total").await > ticks + 50).await;
    assert_eq!(world.messages(), before + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_was_off_for_a_year_comes_back() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    at(home, &["admin", "set", "keep_days", "30"]).succeeded();
    world.post().await;
    let before = world.messages();
    restart_with_clock(&mut world.server, 365);
    let path = format!("/v1/conversations/{}/messages", world.history.group);
    let text = json!({ "text": "undated" });
    let (status, refusal) = call(&world.server, http::Method::POST, &path, &world.alice.token, Some(&text)).await;
    assert!(status == 503 && refusal.to_string().contains("accept-time"), "{status} {refusal}");
    assert_eq!((world.greet(Some(365)).await, world.post().await.1, world.post().await.1), (365, 365, 365));
    at(home, &["backup", "run"]).succeeded();
    // Ticks of 50 ms: the node looks for expired messages every 2 s.
    let ticks = metric(&world.server, "rove_replica_ticks_total").await;
    until("a look", async || metric(&world.server, "rove_replica_ticks_total").await > ticks + 50).await;
    assert_eq!((world.messages(), &intact(home)[0]), (before + 2, &json!(1)));

    at(home, &["cluster", "accept-time"]).succeeded();
    until("the erasure of the old messages", async || world.messages() == 2).await;
    at(home, &["backup", "run"]).succeeded();
    assert_eq!(intact(home)[0], 2);
    restart_with_clock(&mut world.server, 365);
    is_healthy(home).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_outvotes_the_wrong_clocks_of_all_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    assert!(cluster.join(&cluster.invite(1, &["1"])[0], 2).output().unwrap().status.success());
    let starting = cluster.start_in(cluster.home(2));
    block_in_place(|| cluster.joined(starting));
    let home = &cluster.home(1);
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    at(home, &["cluster", "wait", "--nodes", "2"]).succeeded();
    let group = alice.connect(cluster.node(1)).await.group(1, "", &[]).await;
    cluster.kill_all();
    fs::write(home.join("ahead"), (365 * DAY_MS).to_string()).unwrap();
    let file = format!("@{}", home.join("ahead").display());
    for (node, starting) in
        [1, 2].map(|node| (node, cluster.node(node).begin_with_variable("ROVE_CLOCK_AHEAD_MS", &file)))
    {
        cluster.wait_for_node(node, starting);
    }
    at(home, &["cluster", "wait"]).succeeded();
    let raw = Raw::connect(cluster.node(1)).await;
    let mut hello = Vec::new();
    alice.credentials.hello().put_frame_with(DeviceTimes::new(now_ms().cast_unsigned(), 0), &mut hello);
    raw.stream(StreamType::Control, &hello).await.next().await.unwrap();
    until("the doubt of both nodes", async || at(home, &["cluster", "status"]).out.matches("disagree").count() == 2)
        .await;
    let seq = alice.connect(cluster.node(2)).await.say(group, "today", &[]).await;
    assert_eq!(days_ahead(events(cluster.node(1), &alice.credentials, group, seq).await.pop().unwrap().time_ms), 0);
}

/// Starts a node for the first time, with a clock that is a year ahead.
fn start_ahead(home: &std::path::Path) -> Server {
    fs::write(home.join("ahead"), (365 * DAY_MS).to_string()).unwrap();
    block_in_place(|| Server::builder(home).in_environment().variable("ROVE_CLOCK_AHEAD_MS", "@ahead").start())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_joins_with_a_wrong_clock_takes_the_time_of_the_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let home = &cluster.home(1);
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    assert!(cluster.join(&cluster.invite(1, &["1"])[0], 2).output().unwrap().status.success());
    let _second = start_ahead(&cluster.home(2));
    warns(home, "other nodes disagree").await;
    until("node 2 leading", async || {
        at(home, &["cluster", "transfer-leader", "1", "2"]);
        at(home, &["cluster", "status", "--json"]).json()["partitions"][1]["leader"] == 2
    })
    .await;
    let mut session = alice.connect(cluster.node(1)).await;
    let group = session.group(1, "", &[]).await;
    let seq = session.say(group, "today", &[]).await;
    assert_eq!(days_ahead(events(cluster.node(1), &alice.credentials, group, seq).await.pop().unwrap().time_ms), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_have_the_time_of_the_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\n"));
    let home = &cluster.home(1);
    at(home, &["backup", "init", "../backups"]).succeeded();
    at(home, &["backup", "run"]).succeeded();
    restart_with_clock(cluster.node_mut(1), 30);
    warns(home, "ahead of the others").await;
    at(home, &["cluster", "accept-time"]).failed_with(&["differs from the other nodes"]);
    assert_eq!(days_ahead(at(home, &["backup", "run", "--json"]).json()["time_ms"].as_u64().unwrap()), 0);
    assert_eq!(intact(home), json!([1, 2]));

    // All were off. One command ends the doubt of all.
    cluster.kill_all();
    let file = format!("@{}", home.join("ahead").display());
    for (node, starting) in
        [1, 2, 3].map(|node| (node, cluster.node(node).begin_with_variable("ROVE_CLOCK_AHEAD_MS", &file)))
    {
        cluster.wait_for_node(node, starting);
    }
    warns(home, "node 1 doubts its clock").await;
    warns(home, "node 3 doubts its clock").await;
    assert_eq!(days_ahead(at(home, &["backup", "run", "--json"]).json()["time_ms"].as_u64().unwrap()), 30);
    assert_eq!(intact(home)[0], 1);
    at(&cluster.home(3), &["cluster", "accept-time"]).succeeded();
    is_healthy(home).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_data_directory_founds_no_server_and_gets_no_backups() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    let data = world.home.join("data");
    let disk = world.home.join("disk");
    world.server.kill();
    fs::rename(&data, &disk).unwrap();
    assert_eq!(block_in_place(|| world.server.begin().ended()).code(), Some(1));
    assert!(world.server.log().contains("its disk is mounted") && !data.exists());
    assert!(at(home, &["doctor"]).out.contains("this node has had data"));

    fs::remove_file(home.join("rove.founded")).unwrap();
    block_in_place(|| world.server.restart());
    Person::sign_up(&world.server, "alice").await;
    warns(home, "of other data").await;
    at(home, &["backup", "run"]).failed_with(&["of other data"]);
    at(home, &["backup", "init", "../backups"]).failed_with(&["of other data", "--take-over"]);

    world.server.kill();
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&disk, &data).unwrap();
    block_in_place(|| world.server.restart());
    at(home, &["backup", "run"]).succeeded();
    assert_eq!(intact(home), json!([1, 2]));
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_all_lack_their_disks_found_no_second_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 2, "partitions = 1\n"));
    cluster.kill_all();
    let _waiting = [1, 2].map(|node| cluster.lose_disk(node));
    // The node logs this after 5 s, long after the two have connected.
    cluster.node(1).wait_for_log("waiting to be added to its cluster").await;
    at(&cluster.home(1), &["cluster", "status"]).failed_with(&["rove.founded", "mount it"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_the_machine_writes_no_backups() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    let clone = &world.dir.path().join("clone");
    assert!(block_in_place(|| world.server.terminate()).success());
    copy(home, clone);
    block_in_place(|| world.server.restart());
    let _clone = block_in_place(|| Server::builder(clone).configured().start());
    at(clone, &["backup", "run"]).failed_with(&["still writes"]);
    at(home, &["backup", "run"]).succeeded();
    world.server.kill();
    at(clone, &["backup", "run"]).failed_with(&["a copy of this node"]);
    warns(clone, "a copy of this node").await;
    assert_eq!(intact(home), json!([1, 2]));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_object_is_deleted_while_manifests_are_away() {
    let world = BackedUp::start().await;
    let home = &world.home;
    let manifests = world.backups.join("backups");
    let away = world.dir.path().join("away");
    History::write(&world.server, &world.alice, 2, 10).await;
    fs::rename(&manifests, &away).unwrap();
    for _ in 0..2 {
        at(home, &["backup", "run"]).succeeded();
    }
    warns(home, "--forget-missing").await;
    let first = fs::read_dir(&away).unwrap().next().unwrap().unwrap();
    fs::rename(first.path(), manifests.join(first.file_name())).unwrap();
    assert_eq!(intact(home), json!([1, 2, 3]));

    fs::remove_file(manifests.join(first.file_name())).unwrap();
    at(home, &["backup", "run", "--forget-missing"]).succeeded();
    is_healthy(home).await;
    assert_eq!(intact(home), json!([2, 3, 4]));
}
