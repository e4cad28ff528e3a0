//! A cluster whose nodes run two versions of the server.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::path::Path;

use rove_client::ids::Seq;
use rove_client::registry::{ErrorCode, Role, StreamType};
use rove_client::{Conversation, Error, Outcome, PostHandle};
use rove_core::apply_version::ApplyVersions;
use rove_protocol::message::Message as _;
use rove_tests::http3::get_text;
use rove_tests::people::{credentials, sign_up};
use rove_tests::raw::Raw;
use rove_tests::server::{binary, other_release};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, until, within_timeout};
use serde_json::{Value, json};

use crate::nodes::opening::{CLOSED, is_closed};
use crate::releases::old_release::assert_equal_hashes;

/// The newest apply version of the server, and that of `rove-server-next`.
const OLD: u16 = ApplyVersions::THIS.highest;
const NEW: u16 = OLD + 1;

fn all_ready(status: &Value) -> bool {
    let nodes = status["nodes"].as_array().expect("nodes");
    nodes.len() == 3 && nodes.iter().all(|node| node["state"] == "ready")
}

/// Returns the apply versions of each node, as the queried node knows them.
fn applies(status: &Value) -> Vec<&Value> {
    status["members"]["nodes"].as_array().expect("members").iter().map(|member| &member["applies"]).collect()
}

async fn upgrade(cluster: &mut Cluster, node: u64) {
    tokio::task::block_in_place(|| {
        assert!(cluster.node_mut(node).terminate().success());
        let starting = cluster.node(node).begin_upgraded();
        cluster.wait_for_node(node, starting);
    });
    for node in cluster.ids() {
        cluster.status_until(node, "all three being ready", all_ready).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_old_node_can_be_replaced_but_not_removed_by_mistake() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    upgrade(&mut cluster, 1).await;
    cluster.node_mut(2).kill();
    assert!(cluster.node_mut(3).terminate().success());
    let starting = cluster.node(3).begin_upgraded();
    cluster.wait_for_node(3, starting);
    for (node, cause) in [(1, "run different versions"), (3, "the version of node 2 is unknown")] {
        let has_majority = |status: &Value| [0, 2].iter().all(|at| status["nodes"][at]["state"] == "ready");
        cluster.status_until(node, "a ready majority", has_majority).await;
        let (code, _, error) = cluster.command(node, &["remove", "2"]);
        assert!(code == Some(1) && error.contains(cause), "{error}");
    }
    assert_eq!(cluster.status(1)["apply_version"], OLD);

    std::fs::remove_dir_all(cluster.home(2).join("data")).unwrap();
    let starting = cluster.node(2).begin_upgraded();
    cluster.status_until(1, "the new disk", |status| status["members"]["waiting"][0]["node"] == 2).await;
    let (code, _, error) = cluster.command(1, &["replace", "2"]);
    assert_eq!(code, Some(0), "{error}");
    cluster.wait_for_node(2, starting);
    cluster.status_until(1, "the switch", |status| status["apply_version"] == NEW).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_apply_version_is_raised_when_all_nodes_are_upgraded() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let talk = alice.open_conversation(id).await.unwrap();
    say(&talk, "before").await;
    let version = |version: u16| move |status: &Value| status["apply_version"] == version;

    upgrade(&mut cluster, 3).await;
    upgrade(&mut cluster, 2).await;
    say(&talk, "with two kinds").await;
    let known = |status: &Value| applies(status) == [&json!([1, OLD]), &json!([1, NEW]), &json!([1, NEW])];
    let status = cluster.status_until(3, "the versions of all nodes being known", known).await;
    assert_eq!(status["apply_version"], OLD);
    let (_, text, _) = cluster.command(3, &["status"]);
    assert!(text.contains(&format!("apply version {OLD}; {NEW} waits for node 1, which has {OLD}")), "{text}");

    // The last node is upgraded while node 2 does not run. The node that raises the version knows
    // the version of node 2 from before.
    let (code, _, error) = cluster.command(1, &["transfer-leader", "0", "3"]);
    assert!(code == Some(0) || error.contains("leads already"), "{error}");
    tokio::task::block_in_place(|| {
        assert!(cluster.node_mut(2).terminate().success());
        assert!(cluster.node_mut(1).terminate().success());
        let starting = cluster.node(1).begin_upgraded();
        cluster.wait_for_node(1, starting);
    });
    let leads = |status: &Value| !status["partitions"][0]["leader"].is_null();
    let status = cluster.status_until(3, "the directory having a leader", leads).await;
    if status["partitions"][0]["leader"] != 3 {
        let (code, _, error) = cluster.command(3, &["transfer-leader", "0", "3"]);
        assert!(code == Some(0), "{error}");
    }
    for node in [1, 3] {
        cluster.status_until(node, "the version being raised", version(NEW)).await;
    }
    say(&talk, "raised").await;

    // The old version has written the disk of node 2. The node learns from the others that it must
    // not continue.
    let refused = |cluster: &Cluster, node: u64, why: &str| {
        let ended = tokio::task::block_in_place(|| cluster.node(node).begin().ended());
        let log = cluster.node(node).log();
        assert_eq!(ended.code(), Some(1), "{log}");
        assert!(log.lines().last().unwrap().contains(why), "{log}");
        let needed = format!("apply version {NEW} is in force, and this binary has 1 to {OLD}: start the binary");
        assert!(log.contains(&needed), "{log}");
    };
    refused(&cluster, 2, "this node is not admitted to the cluster: node 2 cannot take part");
    tokio::task::block_in_place(|| {
        let starting = cluster.node(2).begin_upgraded();
        cluster.wait_for_node(2, starting);
    });
    for node in cluster.ids() {
        let raised = |status: &Value| all_ready(status) && status["apply_version"] == NEW;
        cluster.status_until(node, "all three being ready", raised).await;
    }
    say(&talk, "together").await;

    // Now the disk of node 2 contains the new apply version.
    tokio::task::block_in_place(|| assert!(cluster.node_mut(2).terminate().success()));
    refused(&cluster, 2, "do not delete anything");
    assert_eq!(texts(&talk).await, ["before", "with two kinds", "raised", "together"]);
    drop((alice, bob));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_raises_the_apply_version_after_an_upgrade() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let status = |wanted: u16| {
        let config = dir.path().join("rove.toml");
        let poll = move || loop {
            let (_, out, _) = rove_tests::cluster::command(&config, &["status", "--json"]);
            let status: Value = serde_json::from_str(&out).unwrap();
            if status["apply_version"] == wanted {
                return;
            }
        };
        within_timeout("the version", tokio::task::spawn_blocking(poll))
    };
    status(OLD).await.unwrap();
    tokio::task::block_in_place(|| {
        assert!(server.terminate().success());
        server = server.begin_upgraded().listening();
    });
    status(NEW).await.unwrap();
    tokio::task::block_in_place(|| assert!(server.terminate().success()));
    let ended = tokio::task::block_in_place(|| server.begin().ended());
    assert_eq!(ended.code(), Some(1));
    let needed = format!("apply version {NEW} is in force, and this binary has 1 to {OLD}");
    assert!(server.log().contains(&needed), "{}", server.log());
}

async fn is_posted(post: Result<PostHandle, Error>) -> bool {
    matches!(within_timeout("an outcome", post.unwrap().outcome()).await.unwrap(), Outcome::Posted { .. })
}

/// Edits, deletes and reacts in the ways that apply version 10 changes. Returns whether Bob could
/// delete his message while he was read-only.
async fn change_messages(alice: &Conversation, bob: &Conversation) -> bool {
    let edited = say(alice, "a typo").await;
    let deleted = say(alice, "a mistake").await;
    let own = say(bob, "mine").await;
    tokio::join!(wait_for_events(alice, own), wait_for_events(bob, own));
    for seq in [edited, deleted] {
        assert!(is_posted(alice.edit(seq, "better").await).await && is_posted(alice.edit(seq, "best").await).await);
        assert!(is_posted(bob.react(seq, "👍").await).await && is_posted(alice.react(seq, "yes").await).await);
    }
    assert!(is_posted(bob.react(edited, "").await).await && is_posted(alice.delete(deleted).await).await);
    let set = async |role| alice.client().change_members(alice.id(), &[(bob.client().account(), role)]).await.unwrap();
    set(Role::ReadOnly).await;
    let could_delete = is_posted(bob.delete(own).await).await;
    set(Role::Member).await;
    wait_for_events(bob, say(alice, "that is all").await).await;
    could_delete
}

/// Posts a message that Alice edits, and to which Bob reacts.
async fn begin_talk(cluster: &Cluster) -> (Conversation, Conversation, Seq) {
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = within_timeout("a group", alice.create_group("Lunch", &[bob.account()])).await.unwrap();
    let (alice, bob) = tokio::try_join!(alice.open_conversation(id), bob.open_conversation(id)).unwrap();
    let early = say(&alice, "from before the upgrade").await;
    tokio::join!(wait_for_events(&alice, early), wait_for_events(&bob, early));
    assert!(is_posted(alice.edit(early, "edited before").await).await && is_posted(bob.react(early, "👍").await).await);
    (alice, bob, early)
}

/// Changes messages after an upgrade, also the one of [`begin_talk`].
async fn end_talk(cluster: &Cluster, alice: &Conversation, bob: &Conversation, early: Seq) {
    assert!(change_messages(alice, bob).await);
    assert!(is_posted(alice.edit(early, "edited after").await).await && is_posted(alice.delete(early).await).await);
    assert_equal_hashes(cluster).await;
}

/// The nodes go from this server to `rove-server-next`. With `ROVE_OLD_PROGRAMS`, they go from the
/// server of that release to this one.
#[tokio::test(flavor = "multi_thread")]
async fn edits_and_reactions_keep_equal_hashes_during_an_upgrade() {
    let released = std::env::var_os("ROVE_OLD_PROGRAMS").map(|dir| Path::new(&dir).join("rove-server"));
    let version = if released.is_some() { OLD } else { NEW };
    let begin_newer = if released.is_some() { Server::begin } else { Server::begin_upgraded };
    let old = released.unwrap_or_else(|| binary("rove-server"));
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_as(dir.path(), 3, "", |node| node.program(&old), |_| {});
    let (alice, bob, early) = begin_talk(&cluster).await;
    for node in cluster.ids() {
        assert!(change_messages(&alice, &bob).await);
        assert_equal_hashes(&cluster).await;
        tokio::task::block_in_place(|| {
            assert!(cluster.node_mut(node).terminate().success());
            let starting = begin_newer(cluster.node(node));
            cluster.wait_for_node(node, starting);
        });
        cluster.status_until(node, "all three being ready", all_ready).await;
    }
    // The version rises between these posts.
    until("the raise", async || change_messages(&alice, &bob).await && cluster.status(1)["apply_version"] == version)
        .await;
    end_talk(&cluster, &alice, &bob, early).await;
}

/// Starts a cluster whose apply version is too low for this server.
fn start_previous(dir: &Path) -> Cluster {
    Cluster::start_as(dir, 3, "", |node| node.program(&other_release("previous")), |_| {})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_an_older_cluster_serves_nobody_until_all_are_upgraded() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = start_previous(dir.path());
    let (alice, bob, early) = begin_talk(&cluster).await;
    let carol = credentials(cluster.node(3), "carol").await;

    assert!(cluster.node_mut(3).terminate().success());
    let third = cluster.node(3).begin();
    let server = cluster.node(3);
    server.wait_for_log(CLOSED).await;
    is_closed(server).await;
    let status = cluster.command(3, &["status"]).1;
    assert!(status.contains(CLOSED) && status.contains("waits for node 1, which has 9"), "{status}");
    let raw = Raw::connect(server).await;
    let _control = raw.stream(StreamType::Control, &carol.hello().to_frame()).await;
    assert_eq!(raw.close_code().await, ErrorCode::Unavailable);
    let (devices, users) = tokio::join!(get_text(server, "/v1/devices"), get_text(server, "/v1/app/users"));
    assert_eq!([devices.0, users.0], [503; 2], "{devices:?} {users:?}");
    let (code, _, error) = tokio::task::block_in_place(|| server.admin(&["account", "suspend", "carol"]));
    assert!(code != Some(0) && error.contains(CLOSED), "{error}");
    // The old nodes still serve, and the new one applies their entries by the old rules.
    assert!(!change_messages(&alice, &bob).await);
    assert_equal_hashes(&cluster).await;

    tokio::task::block_in_place(|| {
        assert!(cluster.node_mut(1).terminate().success());
        assert!(cluster.node_mut(2).terminate().success());
        let starting = [(1, cluster.node(1).begin()), (2, cluster.node(2).begin()), (3, third)];
        for (node, starting) in starting {
            cluster.wait_for_node(node, starting);
        }
    });
    let status = cluster.status_until(3, "all three being ready", all_ready).await;
    assert_eq!(status["apply_version"], OLD);
    end_talk(&cluster, &alice, &bob, early).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_cluster_opens_when_its_lost_node_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = start_previous(dir.path());
    let (alice, bob, early) = begin_talk(&cluster).await;
    cluster.node_mut(3).kill();
    std::fs::remove_dir_all(cluster.home(3).join("data")).unwrap();
    assert!(cluster.node_mut(1).terminate().success());
    assert!(cluster.node_mut(2).terminate().success());
    let starting = [1, 2, 3].map(|node| (node, cluster.node(node).begin()));
    cluster.node(1).wait_for_log(CLOSED).await;
    cluster.status_until(1, "the new disk", |status| status["members"]["waiting"][0]["node"] == 3).await;

    let (code, _, error) = cluster.command(1, &["replace", "3"]);
    assert_eq!(code, Some(0), "{error}");
    for (node, starting) in starting {
        cluster.wait_for_node(node, starting);
    }
    cluster.status_until(1, "all three being ready", all_ready).await;
    end_talk(&cluster, &alice, &bob, early).await;
}
