//! A cluster of three real nodes. Any node serves any client, and clients change the node by
//! themselves.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::collections::BTreeSet;
use std::sync::Arc;

use rove_client::ids::{AccountId, PostNo, Seq, WriterId};
use rove_client::registry::{ErrorCode, PresenceStatus};
use rove_client::{
    Client, ConnectionState, Conversation, Options, Outcome, Person, PostHandle, PresenceInfo, PresenceMap,
    StoreLocation,
};
use rove_protocol::message::{ConversationDown, Message as _};
use rove_tests::people::{PASSWORD, credentials, sign_up};
use rove_tests::raw::{Raw, text_post};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, within_timeout};
use serde_json::Value;

/// The writer of a client that sends frames itself.
const WRITER: WriterId = WriterId([7; 16]);

#[tokio::test(flavor = "multi_thread")]
async fn any_node_serves_any_session() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = within_timeout("bob's account at node 1", alice.create_direct("bob")).await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    let at_bob = bob.open_conversation(id).await.unwrap();
    let mut last = Seq(0);
    for round in 0..10 {
        last = say(&at_alice, &format!("ping {round}")).await;
        last = last.max(say(&at_bob, &format!("pong {round}")).await);
    }
    wait_for_events(&at_alice, last).await;
    wait_for_events(&at_bob, last).await;
    let expected: Vec<_> = (0..10).flat_map(|n| [format!("ping {n}"), format!("pong {n}")]).collect();
    assert_eq!(texts(&at_alice).await, expected);
    assert_eq!(texts(&at_bob).await, expected);
}

/// Signs up Alice on node 1 and Bob on node 2, and opens their conversation on both.
async fn alice_and_bob(cluster: &Cluster) -> (Client, Client, Conversation, Conversation) {
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.expect("bob exists");
    let (at_alice, at_bob) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    (alice, bob, at_alice.expect("a member"), at_bob.expect("a member"))
}

/// Waits until a client is connected to another node than `left`.
async fn connected_elsewhere(client: &Client, left: u64) {
    let mut state = client.state();
    let elsewhere =
        |state: &ConnectionState| matches!(state, ConnectionState::Connected { node, .. } if node.0 != left);
    within_timeout("a connection elsewhere", state.wait_for(elsewhere)).await.expect("the client is running");
}

/// Waits for the acknowledgements of all posts, in order.
async fn acknowledged(handles: Vec<PostHandle>) -> Seq {
    let mut last = Seq(0);
    for handle in handles {
        let outcome = within_timeout("the acknowledgement", handle.outcome()).await.expect("the client is running");
        let Outcome::Posted { seq, .. } = outcome else { panic!("{outcome:?}") };
        assert!(seq > last, "the posts are in order");
        last = seq;
    }
    last
}

fn numbered(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

fn nodes_in_state(status: &Value, state: &str) -> BTreeSet<u64> {
    let nodes = status["nodes"].as_array().expect("nodes").iter();
    nodes.filter(|node| node["state"] == state).filter_map(|node| node["node"].as_u64()).collect()
}

/// Returns the number of partitions that `node` leads, according to a status.
fn led_by(status: &Value, node: u64) -> usize {
    status["partitions"].as_array().expect("partitions").iter().filter(|one| one["leader"] == node).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_continue_on_another_node_when_theirs_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    for node in cluster.ids() {
        let all =
            |status: &Value| nodes_in_state(status, "ready").len() == 3 && status["warnings"] == serde_json::json!([]);
        cluster.status_until(node, "all three being ready", all).await;
        let (status, found) = rove_tests::http3::get(cluster.node(node), "/v1/discovery").await;
        assert_eq!(status, 200);
        let addresses: BTreeSet<_> =
            found["nodes"].as_array().unwrap().iter().map(|node| node["address"].clone().to_string()).collect();
        let expected: BTreeSet<_> = cluster.ids().map(|node| format!("\"{}\"", cluster.node(node).quic)).collect();
        assert_eq!(addresses, expected, "the discovery of node {node}");
    }
    let (alice, bob, at_alice, at_bob) = alice_and_bob(&cluster).await;
    let mut handles = Vec::new();
    for text in numbered(100) {
        if text == "40" {
            cluster.node_mut(1).kill();
        }
        handles.push(at_alice.post(&text).await.expect("the outbox is not full"));
    }
    let last = acknowledged(handles).await;
    connected_elsewhere(&alice, 1).await;
    wait_for_events(&at_alice, last).await;
    wait_for_events(&at_bob, last).await;
    assert_eq!(texts(&at_alice).await, numbered(100));
    assert_eq!(texts(&at_bob).await, numbered(100));
    cluster.node_mut(1).restart();
    cluster.status_until(2, "node 1 being back", |status| nodes_in_state(status, "ready").len() == 3).await;
    drop((alice, bob));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drained_node_hands_over_its_leaderships_and_sessions() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    cluster.status_until(1, "all three being ready", |status| nodes_in_state(status, "ready").len() == 3).await;
    let (alice, _bob, at_alice, at_bob) = alice_and_bob(&cluster).await;
    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(1, &["drain"]));
    assert_eq!(code, Some(0), "{out}{error}");
    assert!(out.contains("drained"), "{out}");
    let status =
        cluster.status_until(2, "node 1 draining", |status| nodes_in_state(status, "draining").contains(&1)).await;
    assert_eq!(led_by(&status, 1), 0, "{status:#}");
    connected_elsewhere(&alice, 1).await;
    assert_eq!(alice.stats().reconnects, 1);
    let last = say(&at_alice, "from elsewhere").await;
    wait_for_events(&at_bob, last).await;
    let (status, why) = rove_tests::http3::get_text(cluster.node(1), "/readyz").await;
    assert_eq!((status, why.as_str()), (503, "draining\n"));

    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(1, &["drain", "--undo"]));
    assert_eq!(code, Some(0), "{out}{error}");
    cluster.status_until(2, "node 1 being ready", |status| nodes_in_state(status, "ready").len() == 3).await;
    for partition in 0..=1 {
        let partition = partition.to_string();
        let (code, out, error) =
            tokio::task::block_in_place(|| cluster.command(3, &["transfer-leader", &partition, "1"]));
        assert_eq!(code, Some(0), "{out}{error}");
    }
    cluster.status_until(1, "node 1 leading two partitions", |status| led_by(status, 1) >= 2).await;
    // Errors must explain the reason.
    for (arguments, words) in [
        (&["transfer-leader", "0", "1"][..], "leads already"),
        (&["transfer-leader", "99", "1"], "no partition 99"),
        (&["transfer-leader", "0", "9"], "no node 9"),
    ] {
        let (code, _, error) = tokio::task::block_in_place(|| cluster.command(1, arguments));
        assert!(code == Some(1) && error.contains(words), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_are_balanced_again_when_a_killed_node_returns() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    // Seven partitions, with the directory: two, two and three for the nodes.
    let spread = |status: &Value| (1..=3).all(|node| (2..=3).contains(&led_by(status, node)));
    cluster.status_until(1, "leaders being balanced", spread).await;
    cluster.node_mut(3).kill();
    let taken = |status: &Value| led_by(status, 3) == 0 && led_by(status, 1) + led_by(status, 2) == 7;
    cluster.status_until(1, "the other nodes leading all partitions", taken).await;
    cluster.node_mut(3).restart();
    cluster.status_until(2, "leaders being balanced again", spread).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_majority_refuses_posts_and_serves_history() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.status_until(1, "all three being ready", |status| nodes_in_state(status, "ready").len() == 3).await;
    let (alice, _bob, at_alice, _) = alice_and_bob(&cluster).await;
    for number in 0..5 {
        say(&at_alice, &number.to_string()).await;
    }
    // Carol's client sends frames itself, so that the test sees the answers.
    let carol = credentials(cluster.node(1), "carol").await;
    let (raw, mut control) = Raw::welcomed(cluster.node(1), &carol).await;
    let by_hand = control.create_direct(alice.account()).await;
    let mut stream = raw.open(by_hand, WRITER).await;
    cluster.node_mut(2).kill();
    cluster.node_mut(3).kill();
    let cut_off = |status: &Value| status["warnings"].to_string().contains("no majority");
    cluster.status_until(1, "node 1 knowing that it is cut off", cut_off).await;
    let (status, why) = rove_tests::http3::get_text(cluster.node(1), "/readyz").await;
    assert_eq!((status, why.as_str()), (503, "no leader can be reached for partitions 0, 1, 2, 3, 4, 5, 6\n"));
    // The rejection is temporary, and contains the time after which to retry.
    stream.write(text_post(1, "by hand").to_frame()).await;
    let ConversationDown::Refused(refused) = stream.next_answer().await else { panic!("it was posted") };
    assert_eq!((refused.code, refused.consumed, refused.expected), (ErrorCode::Unavailable, false, PostNo(1)));
    assert!(refused.retry_after_ms > 0, "{refused:?}");
    assert!(rove_tests::http3::metric(cluster.node(1), "rove_commands_refused_no_leader_total").await > 0);
    // The post stays in the outbox: it is neither lost nor rejected permanently.
    let waiting = at_alice.post("after the cut").await.expect("the outbox is not full");
    within_timeout("history", alice.connected()).await.expect("the client is running");
    within_timeout("a page", at_alice.fetch_older(Seq(4), 3)).await.expect("history is served");
    cluster.node_mut(2).restart();
    let outcome = within_timeout("the acknowledgement", waiting.outcome()).await.expect("the client is running");
    assert!(matches!(outcome, Outcome::Posted { .. }), "{outcome:?}");
    // Now the same post is accepted under the same number.
    cluster.status_until(2, "two being ready", |status| nodes_in_state(status, "ready").len() == 2).await;
    let (raw, _control) = Raw::welcomed(cluster.node(2), &carol).await;
    let mut stream = raw.open(by_hand, WRITER).await;
    stream.write(text_post(1, "by hand").to_frame()).await;
    let answer = stream.next_answer().await;
    assert!(matches!(&answer, ConversationDown::Posted(posted) if posted.post_no == PostNo(1)), "{answer:?}");
}

fn is_online(info: &PresenceInfo) -> bool {
    info.status == PresenceStatus::Online
}

/// Waits until `watcher` sees `account` online or offline.
async fn seen(watcher: &Client, account: AccountId, online: bool) {
    let mut presence = watcher.presence().expect("the client is running");
    let shown = |map: &Arc<PresenceMap>| map.get(&account).is_some_and(|info| is_online(info) == online);
    let what = if online { "an account being seen online" } else { "an account being seen offline" };
    within_timeout(what, presence.wait_for(shown)).await.expect("the client is running");
}

#[tokio::test(flavor = "multi_thread")]
async fn presence_and_typing_are_visible_on_other_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let (alice, bob, at_alice, at_bob) = alice_and_bob(&cluster).await;
    let alice_id = alice.account();
    let bob_id = bob.account();
    alice.watch_presence(&[bob_id]).unwrap();
    bob.watch_presence(&[alice_id]).unwrap();
    seen(&alice, bob_id, true).await;
    seen(&bob, alice_id, true).await;

    let mut feed = at_bob.people();
    let mut people = Vec::new();
    at_alice.set_typing(true);
    within_timeout("typing", async {
        while !people.iter().any(|person: &Person| person.account == alice_id && person.is_typing) {
            for change in feed.next().await.expect("the client is running") {
                change.apply(&mut people);
            }
        }
    })
    .await;

    // Bob goes offline, and comes online again.
    drop((feed, at_bob));
    within_timeout("a goodbye", bob.close()).await;
    seen(&alice, bob_id, false).await;
    let options = Options { name: "another device".to_owned(), ..Options::new(StoreLocation::Memory) };
    let bob = Client::log_in(&cluster.address(2), "bob", PASSWORD, options).await.expect("the password is right");
    seen(&alice, bob_id, true).await;

    // Bob's node is killed. He connects to another one before others see him as offline.
    let mut watched = alice.presence().expect("the client is running");
    cluster.node_mut(2).kill();
    tokio::select! {
        () = connected_elsewhere(&bob, 2) => {}
        _ = watched.wait_for(|map| map.get(&bob_id).is_none_or(|bob| !is_online(bob))) => panic!("bob was seen offline"),
    }
}
