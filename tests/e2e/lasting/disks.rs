//! Disks that hang or are slow.

use std::time::Duration;

use bytes::Bytes;
use http::Method;
use rove_tests::cluster::edit;
use rove_tests::faults::{FOREVER, Faults, Files};
use tokio::task::block_in_place;

use super::people::People;
use super::scene::{Scene, eventually, stays};
use crate::backup::world::at;
use crate::files::{File, Http};

const DEGRADED: u64 = 1;
const HEALTHY: u64 = 2;
/// Leaders, the directory's first. In the first two lists, each node leads one partition.
const LEADS_CONVERSATIONS: &[u64] = &[HEALTHY, DEGRADED, 3];
const LEADS_DIRECTORY: &[u64] = &[DEGRADED, HEALTHY, 3];
const LEADS_NOTHING: &[u64] = &[HEALTHY, 3];

/// Begins the fault. The degraded node must give up its duties, and all people must go on.
async fn the_others_take_over(scene: &Scene, fault: impl FnOnce(&Faults)) -> People {
    let people = People::join(scene, DEGRADED, HEALTHY).await;
    let disk = scene.cluster.faults(DEGRADED);
    fault(&disk);
    eventually("a call that meets the fault", async || disk.delayed_calls() > 0).await;
    let steps_back = async {
        scene.leaders_become(HEALTHY, "the degraded node leading nothing", |leader| leader != DEGRADED).await;
        eventually("the degraded node failing /readyz", async || scene.get(DEGRADED, "/readyz").await == 503).await;
    };
    tokio::join!(people.go_on("during the fault"), steps_back);
    people.newcomer_works(scene.cluster.node(HEALTHY)).await;
    scene.warns(HEALTHY, &[&format!("node {DEGRADED}"), "disk"]).await;
    assert_eq!(scene.get(DEGRADED, "/healthz").await, 200, "a restart repairs no disk");
    people
}

/// Like [`the_others_take_over`]. The node must stay out until the repair, and then return.
async fn the_node_is_out_until_the_repair(scene: &Scene, fault: impl FnOnce(&Faults)) {
    let people = the_others_take_over(scene, fault).await;
    let is_out = async || !scene.is_ready(DEGRADED).await && !scene.leaders(HEALTHY).contains(&Some(DEGRADED));
    stays("the absence of the degraded node", is_out).await;
    assert_eq!(scene.get(DEGRADED, "/healthz").await, 200, "a restart repairs no disk");

    scene.cluster.faults(DEGRADED).repair_disk();
    scene.recovers().await;
    people.are_served_by(scene.cluster.node(DEGRADED)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn people_go_on_while_the_log_of_a_leader_hangs() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    the_others_take_over(&scene, |disk| disk.delay_syncs(Files::Log, FOREVER)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_of_the_directory_is_out_while_its_syncs_hang() {
    let Some(scene) = Scene::start(3, LEADS_DIRECTORY).await else { return };
    the_node_is_out_until_the_repair(&scene, |disk| disk.delay_syncs(Files::All, FOREVER)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_out_while_the_syncs_of_its_state_hang() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    the_node_is_out_until_the_repair(&scene, |disk| disk.delay_syncs(Files::State, FOREVER)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_is_out_while_its_log_hangs() {
    let Some(scene) = Scene::start(3, LEADS_NOTHING).await else { return };
    the_node_is_out_until_the_repair(&scene, |disk| disk.delay_syncs(Files::Log, FOREVER)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_out_while_its_syncs_take_three_seconds() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    the_node_is_out_until_the_repair(&scene, |disk| disk.delay_syncs(Files::All, Duration::from_secs(3))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_out_while_its_reads_hang() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    the_node_is_out_until_the_repair(&scene, |disk| disk.delay_reads(Files::All, FOREVER)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_in_another_region_is_out_while_its_log_hangs() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let hang_at_a_distance = |disk: &Faults| {
        scene.cluster.set_all_round_trips(Duration::from_millis(150));
        disk.delay_syncs(Files::Log, FOREVER);
    };
    the_node_is_out_until_the_repair(&scene, hang_at_a_distance).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_degraded_node_outlasts_a_peers_restart_and_can_be_drained_and_stopped() {
    let Some(mut scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = the_others_take_over(&scene, |disk| disk.delay_syncs(Files::All, FOREVER)).await;
    scene.cluster.node_mut(3).kill();
    block_in_place(|| scene.cluster.node_mut(3).restart());
    people.go_on("after the restart").await;
    scene.warns(3, &[&format!("node {DEGRADED}"), "disk"]).await;
    stays("the liveness of the degraded node", async || scene.get(DEGRADED, "/healthz").await == 200).await;
    assert_eq!(scene.get(DEGRADED, "/v1/export").await, 503, "a request would hang");
    assert_eq!(scene.get(DEGRADED, "/v1/discovery").await, 200);
    let (code, printed) = scene.command(DEGRADED, &["drain"]);
    assert!(code == Some(0) && printed.contains("this node can be stopped"), "{code:?}: {printed}");
    assert!(!block_in_place(|| scene.cluster.node_mut(DEGRADED).terminate()).success());
    assert!(scene.cluster.node(DEGRADED).log().contains("stopping without a flush"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_degraded_node_outlasts_a_change_of_the_members_and_follows_it_later() {
    let Some(mut scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = the_others_take_over(&scene, |disk| disk.delay_syncs(Files::All, FOREVER)).await;
    let starting = scene.cluster.start_new_node_with(&format!("partitions = {}\n", scene.partitions));
    eventually("the new member", async || scene.command(HEALTHY, &["add", "4", "--force"]).0 == Some(0)).await;
    block_in_place(|| scene.cluster.joined(starting));
    stays("the liveness of the degraded node", async || scene.get(DEGRADED, "/healthz").await == 200).await;
    for node in [DEGRADED, HEALTHY] {
        scene.warns(node, &[&format!("node {DEGRADED}"), "disk"]).await;
    }
    people.newcomer_works(scene.cluster.node(4)).await;
    let (_, status) = scene.command(DEGRADED, &["status"]);
    assert!(!status.contains("cluster add"), "{status}");

    scene.cluster.faults(DEGRADED).repair_disk();
    scene.recovers().await;
    assert_eq!(scene.cluster.status(DEGRADED)["nodes"][3]["state"], "ready");
    people.are_served_by(scene.cluster.node(DEGRADED)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_degraded_node_is_named_across_a_broken_link_and_obeys_its_signals() {
    let Some(mut scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = the_others_take_over(&scene, |disk| disk.delay_syncs(Files::All, FOREVER)).await;
    scene.cluster.cut(DEGRADED, 3);
    scene.warns(3, &[&format!("node {DEGRADED} is unreachable")]).await;
    scene.warns(3, &[&format!("node {DEGRADED}"), "disk"]).await;
    people.go_on("with both faults").await;

    let home = scene.cluster.home(DEGRADED);
    let refusal = async || at(&home, &["admin", "bot", "create", "late"]).error.contains("hanging disk");
    eventually("a command that names the disk", refusal).await;
    edit(&home, |text| format!("drain_s = 300\nkeep_days = 30\n{}", text.replace("drain_s =", "# drain_s =")));
    let reloaded = at(&home, &["reload"]).succeeded();
    assert!(reloaded.out.contains("keep_days"), "{}", reloaded.out);

    scene.cluster.node(DEGRADED).ask_to_stop();
    scene.cluster.node(DEGRADED).wait_for_log("a second signal stops the node").await;
    scene.cluster.status_until(HEALTHY, "the drain", |status| status["nodes"][0]["state"] == "draining").await;
    scene.warns(HEALTHY, &[&format!("node {DEGRADED}"), "hanging disk"]).await;
    assert!(!block_in_place(|| scene.cluster.node_mut(DEGRADED).terminate()).success());
    assert!(scene.cluster.node(DEGRADED).log().contains("stopping at once"));

    let starting = scene.cluster.start_in(home);
    scene.cluster.node(DEGRADED).wait_for_log("still opening data_dir").await;
    starting.ask_to_stop();
    assert!(!block_in_place(|| starting.ended()).success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_in_progress_ends_when_the_disk_turns_out_to_hang() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = People::join(&scene, DEGRADED, HEALTHY).await;
    scene.cluster.faults(DEGRADED).delay_reads(Files::All, FOREVER);
    let http = Http::new(scene.cluster.node(DEGRADED), &people.owner.token);
    let answer = http.try_call(Method::GET, "/v1/export", &[], Bytes::new()).await.unwrap();
    let body = String::from_utf8_lossy(&answer.body);
    assert!(answer.status == 503 && body.contains("the disk of this node hangs"), "{body}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_node_leads_if_only_it_reaches_both_others() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = People::join(&scene, HEALTHY, 3).await;
    scene.cluster.faults(DEGRADED).delay_syncs(Files::All, Duration::from_millis(1_500));
    scene.cluster.cut(HEALTHY, 3);
    scene.leaders_become(DEGRADED, "the slow node leading all partitions", |leader| leader == DEGRADED).await;
    scene.all_become_ready().await;
    tokio::join!(people.go_on("slowly"), stays("the readiness of all nodes", async || scene.all_are_ready().await));
    scene.warns(HEALTHY, &[&format!("node {DEGRADED}"), "disk"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_node_that_reaches_both_others_leads_on_when_its_log_hangs() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = People::join(&scene, HEALTHY, 3).await;
    scene.cluster.cut(HEALTHY, 3);
    scene.leaders_become(DEGRADED, "the middle node leading all partitions", |leader| leader == DEGRADED).await;
    people.go_on("with the broken link").await;
    scene.cluster.faults(DEGRADED).delay_syncs(Files::Log, FOREVER);
    people.go_on("with both faults").await;
    eventually("the degraded node failing /readyz", async || scene.get(DEGRADED, "/readyz").await == 503).await;
    stays("the leader", async || scene.leaders(HEALTHY).iter().all(|leader| *leader == Some(DEGRADED))).await;
    people.go_on("beside the degraded leader").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_node_returns_to_its_duties_when_another_one_dies() {
    let Some(mut scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = the_others_take_over(&scene, |disk| disk.delay_syncs(Files::All, Duration::from_millis(1_500))).await;
    scene.cluster.node_mut(3).kill();
    scene.leaders_become(HEALTHY, "new leaders", |leader| leader != 3).await;
    let both_are_ready = async || scene.is_ready(DEGRADED).await && scene.is_ready(HEALTHY).await;
    eventually("the readiness of both nodes", both_are_ready).await;
    tokio::join!(people.go_on("slowly"), stays("the readiness of both nodes", both_are_ready));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_out_while_only_the_syncs_of_uploaded_files_hang() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    let people = People::join(&scene, DEGRADED, HEALTHY).await;
    scene.cluster.faults(DEGRADED).delay_syncs(Files::Media, FOREVER);
    let healthy = scene.cluster.node(HEALTHY);
    let mut session = people.owner.connect(healthy).await;
    let http = Http::new(healthy, &people.owner.token);
    let file = File::random(100_000);
    let seq = http.share(&mut session, people.groups[0], &file).await;
    scene.warns(HEALTHY, &[&format!("node {DEGRADED}"), "uploaded file"]).await;
    eventually("the degraded node failing /readyz", async || scene.get(DEGRADED, "/readyz").await == 503).await;
    assert_eq!(http.download(people.groups[0], seq, &file).await.body, file.bytes);
    people.go_on("during the fault").await;

    scene.cluster.faults(DEGRADED).repair_disk();
    scene.recovers().await;
}

/// No node has a better disk, so all must stay ready.
async fn all_serve_with_slow_disks(scene: &Scene) {
    let people = People::join(scene, 1, *scene.cluster.ids().end()).await;
    for node in scene.cluster.ids() {
        scene.cluster.faults(node).delay_syncs(Files::All, Duration::from_millis(1_500));
    }
    let work = async {
        people.go_on("slowly").await;
        people.newcomer_works(scene.cluster.node(1)).await;
    };
    tokio::join!(work, stays("the readiness of all nodes", async || scene.all_are_ready().await));
    for node in scene.cluster.ids() {
        people.are_served_by(scene.cluster.node(node)).await;
        assert!(scene.cluster.faults(node).delayed_calls() > 0 && scene.is_ready(node).await, "node {node}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_serve_if_all_disks_are_slow() {
    let Some(scene) = Scene::start(3, LEADS_CONVERSATIONS).await else { return };
    all_serve_with_slow_disks(&scene).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_serves_with_a_slow_disk() {
    let Some(scene) = Scene::start(1, &[1, 1]).await else { return };
    all_serve_with_slow_disks(&scene).await;
}
