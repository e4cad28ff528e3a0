//! A process that is frozen, or cannot write its log.

use rove_tests::faults::LogPipe;
use tokio::task::block_in_place;

use super::people::People;
use super::scene::{Scene, eventually, stays};

#[tokio::test(flavor = "multi_thread")]
async fn people_go_on_while_their_node_is_frozen() {
    let Some(scene) = Scene::start(3, &[2, 1, 3]).await else { return };
    let people = People::join(&scene, 1, 2).await;
    scene.cluster.node(1).pause();
    people.go_on("during the fault").await;
    people.newcomer_works(scene.cluster.node(2)).await;
    scene.warns(2, &["node 1"]).await;

    scene.cluster.node(1).resume();
    scene.recovers().await;
    people.are_served_by(scene.cluster.node(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_serves_while_its_log_pipe_is_blocked() {
    let Some(mut scene) = Scene::start_after(3, 2, |_| {}).await else { return };
    let mut pipe = LogPipe::create(&scene.cluster.home(3));
    scene.cluster.node_mut(3).kill();
    block_in_place(|| scene.cluster.node_mut(3).restart());
    scene.recovers().await;
    scene.set_leaders(&[1, 2, 3]).await;
    let people = People::join(&scene, 3, 1).await;
    let node = scene.cluster.node(3);
    let logged = || node.log().trim_end().len();

    pipe.block();
    let before = logged();
    // A reload and new leaders let several threads log.
    node.hang_up();
    scene.set_leaders(&[3, 1, 2]).await;
    people.are_served_by(node).await;
    people.go_on("during the fault").await;
    people.newcomer_works(node).await;
    stays("the service of node 3", async || scene.is_ready(3).await && scene.get(3, "/healthz").await == 200).await;
    scene.recovers().await;
    people.are_served_by(node).await;
    assert_eq!(logged(), before, "the pipe was blocked");

    pipe.repair();
    eventually("the lines that have waited", async || logged() > before).await;
}
