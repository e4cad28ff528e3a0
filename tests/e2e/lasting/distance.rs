//! Nodes at the longest distance that needs no setting.

use std::path::Path;
use std::time::Duration;

use rove_tests::cluster::edit;
use rove_tests::faults::Faults;
use rove_tests::http3::metric;
use serde_json::Value;
use tokio::task::block_in_place;

use super::people::People;
use super::scene::{Scene, eventually, stays};
use crate::backup::world::{at, intact};
use crate::files::{File, Http};

const ROUND_TRIP: Duration = Duration::from_millis(300);
const LEADERS: &[u64] = &[1, 2];
const FOLLOWER: u64 = 3;

/// Connects the people, and then moves the nodes apart.
async fn move_apart(scene: &Scene) -> People {
    let people = People::join(scene, 1, 2).await;
    scene.cluster.set_all_round_trips(ROUND_TRIP);
    people
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_follower_becomes_ready_and_takes_a_log_in() {
    let Some(mut scene) = Scene::start(3, LEADERS).await else { return };
    let people = move_apart(&scene).await;
    scene.cluster.node_mut(FOLLOWER).kill();
    block_in_place(|| scene.cluster.node_mut(FOLLOWER).restart());
    eventually("the restarted node being ready", async || scene.is_ready(FOLLOWER).await).await;
    let follower = scene.cluster.node(FOLLOWER);
    tokio::join!(people.newcomer_works(follower), people.are_served_by(follower));
    let status = scene.cluster.status(FOLLOWER);
    // The node has measured the distance, so the delay was in force.
    assert!(status["nodes"][0]["rtt_us"].as_u64() > Some(100_000), "{status:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_takes_a_log_in_a_file_and_a_backup() {
    let Some(scene) = Scene::start(3, LEADERS).await else { return };
    let people = move_apart(&scene).await;
    let follower = scene.cluster.node(FOLLOWER);
    people.newcomer_works(follower).await;

    let file = File::random(2 << 20);
    let mut session = people.owner.connect(follower).await;
    let seq = Http::new(follower, &people.owner.token).share(&mut session, people.groups[0], &file).await;
    for node in scene.cluster.ids() {
        let http = Http::new(scene.cluster.node(node), &people.owner.token);
        let has_file = async || http.download(people.groups[0], seq, &file).await.body == file.bytes;
        eventually("the download of the file", has_file).await;
    }

    at(follower.dir(), &["backup", "init", "../backups"]).succeeded();
    let backup = at(follower.dir(), &["backup", "run", "--json"]).json();
    assert!(backup["files"] == 1 && backup["missing_files"] == 0, "{backup}");
    assert_eq!(intact(follower.dir())[0], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_at_a_follower_and_gets_snapshots() {
    let keys = "\n[cluster]\nca_key = \"../ca/ca.key\"\nkeep_log = 5\nkeep_log_mib = 0\n";
    let invites_and_forgets = |home: &Path| edit(home, |text| text.replace("\n[cluster]\n", keys));
    let Some(mut scene) = Scene::start_after(3, 1, invites_and_forgets).await else { return };
    scene.set_leaders(LEADERS).await;
    let people = People::join(&scene, 1, 2).await;
    let mut session = people.owner.connect(scene.cluster.node(2)).await;
    let long = "history ".repeat(1_000);
    for _ in 0..50 {
        session.say(people.groups[0], &long, &[]).await;
    }
    let written = scene.cluster.status(2)["partitions"][1]["committed"].as_u64();
    let is_flushed = |status: &Value| status["partitions"][1]["replicas"][1]["durable"].as_u64() >= written;
    scene.cluster.status_until(2, "a flush", is_flushed).await;
    scene.cluster.set_all_round_trips(ROUND_TRIP);

    let token = scene.cluster.invite(FOLLOWER, &[]).remove(0);
    std::fs::create_dir(scene.cluster.home(4)).unwrap();
    let faults = scene.cluster.faults(4);
    // The answers to the command are not delayed, so its own datagrams take the whole time.
    faults.delay_to_all(ROUND_TRIP);
    let mut join = scene.cluster.join(&token, 4);
    faults.apply_to(&mut join).args(["--address", &scene.cluster.peer_address(FOLLOWER)]);
    let joined = block_in_place(|| join.output()).unwrap();
    assert!(joined.status.success(), "{joined:?}");
    faults.delay_to_all(ROUND_TRIP / 2);
    let starting = scene.cluster.start_in(scene.cluster.home(4));
    block_in_place(|| scene.cluster.joined(starting));

    scene.all_become_ready().await;
    let new = scene.cluster.node(4);
    assert!(metric(new, "rove_snapshots_installed_total").await > 0);
    people.newcomer_works(new).await;
    people.are_served_by(new).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn distant_nodes_found_a_cluster_and_replace_a_dead_leader() {
    let Some(mut scene) = Scene::start_after(3, 2, |home| Faults::of(home).delay_to_all(ROUND_TRIP / 2)).await else {
        return;
    };
    scene.set_leaders(&[2, 1, 3]).await;
    let people = People::join(&scene, 1, 2).await;
    stays("the leadership of the chosen nodes", async || scene.leaders(2) == [2, 1, 3].map(Some)).await;
    scene.cluster.node_mut(1).kill();
    people.go_on("without node 1").await;
    people.newcomer_works(scene.cluster.node(3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_far_node_leaves_the_leadership_to_two_near_ones() {
    let Some(scene) = Scene::start(3, &[1, 3, 2]).await else { return };
    let people = People::join(&scene, 3, 1).await;
    for near in [1, 2] {
        scene.cluster.set_round_trip(near, 3, ROUND_TRIP);
    }
    scene.leaders_become(1, "the far node leading nothing", |leader| leader != 3).await;
    people.go_on("from afar").await;
    people.newcomer_works(scene.cluster.node(3)).await;
    people.are_served_by(scene.cluster.node(3)).await;
    let only_serves = async || !scene.leaders(1).contains(&Some(3)) && scene.is_ready(3).await;
    stays("the service of the far node as a follower", only_serves).await;
}
