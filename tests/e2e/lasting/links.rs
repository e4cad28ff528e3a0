//! Links that are broken, lose packets, or are very slow.

use std::time::Duration;

use rove_tests::Cluster;

use super::people::People;
use super::scene::{Scene, eventually, stays};

const BROKEN: &str = "cannot reach each other";

/// Breaks the link between the nodes 1 and 2, which both lead. Node 3 reaches both.
async fn the_third_node_leads(cut: impl FnOnce(&Cluster)) {
    let Some(scene) = Scene::start(3, &[3, 1, 2]).await else { return };
    let people = People::join(&scene, 1, 2).await;
    cut(&scene.cluster);
    people.go_on("during the fault").await;
    for node in scene.cluster.ids() {
        scene.leaders_become(node, "node 3 leading all partitions", |leader| leader == 3).await;
    }
    scene.all_become_ready().await;
    for node in scene.cluster.ids() {
        people.newcomer_works(scene.cluster.node(node)).await;
        people.are_served_by(scene.cluster.node(node)).await;
        scene.warns(node, &["nodes 1 and 2", BROKEN]).await;
    }

    let (code, printed) = scene.command(3, &["drain"]);
    assert!(code == Some(1) && !printed.contains("this node can be stopped"), "{code:?}: {printed}");
    assert_eq!(scene.cluster.status(3)["drain"]["phase"], "serving");
    let is_calm = async || scene.leaders(3) == [Some(3); 3] && scene.all_are_ready().await;
    stays("the service of all nodes under node 3", is_calm).await;

    scene.cluster.set_round_trip(1, 2, Duration::ZERO);
    scene.recovers().await;
    let is_balanced = async || scene.cluster.ids().all(|node| scene.leaders(3).contains(&Some(node)));
    eventually("each node leading again", is_balanced).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_move_to_the_node_that_reaches_both_ends_of_a_broken_link() {
    the_third_node_leads(|cluster| cluster.cut(1, 2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_that_works_in_one_direction_counts_as_broken() {
    the_third_node_leads(|cluster| cluster.cut_one_way(2, 1)).await;
}

/// Spoils the links between node 1, which leads, and each other node.
async fn the_others_take_over(spoil: impl Fn(&Cluster, u64)) {
    let Some(scene) = Scene::start(3, &[1, 2, 3]).await else { return };
    let people = People::join(&scene, 1, 2).await;
    for other in [2, 3] {
        spoil(&scene.cluster, other);
    }
    scene.leaders_become(2, "node 1 leading nothing", |leader| leader != 1).await;
    eventually("node 1 failing /readyz", async || !scene.is_ready(1).await).await;
    people.go_on("during the fault").await;
    people.newcomer_works(scene.cluster.node(2)).await;
    let others_serve =
        async || scene.is_ready(2).await && scene.is_ready(3).await && !scene.leaders(2).contains(&Some(1));
    stays("the service of the other nodes", others_serve).await;

    for other in [2, 3] {
        scene.cluster.set_round_trip(1, other, Duration::ZERO);
    }
    scene.recovers().await;
    people.are_served_by(scene.cluster.node(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_out_while_its_links_lose_half_of_the_packets() {
    the_others_take_over(|cluster, other| cluster.lose_half(1, other)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_out_while_its_round_trips_exceed_a_second() {
    the_others_take_over(|cluster, other| cluster.set_round_trip(1, other, Duration::from_millis(1_600))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn people_go_on_while_their_learner_does_not_reach_the_leader() {
    let Some(scene) = Scene::start(4, &[2, 1]).await else { return };
    assert_eq!(scene.cluster.status(4)["partitions"][1]["replicas"][3]["role"], "learner");
    let people = People::join(&scene, 4, 2).await;
    scene.cluster.cut(1, 4);
    people.go_on("during the fault").await;
    people.newcomer_works(scene.cluster.node(2)).await;
    let tells_the_truth = async || !scene.is_ready(4).await || !scene.leaders(2).contains(&Some(1));
    eventually("node 4 failing /readyz, or reaching all leaders", tells_the_truth).await;
    for node in scene.cluster.ids() {
        scene.warns(node, &["nodes 1 and 4", BROKEN]).await;
    }

    scene.cluster.set_round_trip(1, 4, Duration::ZERO);
    scene.recovers().await;
    people.are_served_by(scene.cluster.node(4)).await;
}
