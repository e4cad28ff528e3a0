//! A node whose machine has a wrong clock.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::time::{Duration, Instant, SystemTime};

use rove_client::ids::Seq;
use rove_tests::people::sign_up;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Server, http3, within_timeout};
use serde_json::Value;

/// Much longer than a message takes between two nodes.
const AHEAD: Duration = Duration::from_secs(3_600);

fn led_by(status: &Value, node: u64) -> usize {
    status["partitions"].as_array().unwrap().iter().filter(|one| one["leader"] == node).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_fast_clock_warns_and_does_not_lead() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(3), "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let (at_alice, at_bob) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    let at_alice = at_alice.unwrap();
    let at_bob = at_bob.unwrap();
    cluster.node_mut(3).kill();
    cluster.node_mut(3).restart_with_clock_ahead(AHEAD);
    let noticed = |status: &Value| {
        let warnings = status["warnings"].as_array().unwrap();
        let warns = warnings.iter().any(|warning| warning.as_str().unwrap().contains("this node's clock is 36"));
        warns && led_by(status, 3) == 0
    };
    cluster.status_until(3, "node 3 noticing that its clock is fast", noticed).await;
    assert_eq!(http3::metric(cluster.node(3), "rove_clock_far").await, 1);
    assert_eq!(http3::metric(cluster.node(1), "rove_clock_far").await, 0);
    // The node looks at its clock more often than it gets reports of the others.
    let looked = Instant::now();
    while looked.elapsed() < Duration::from_secs(2) {
        let off = http3::metric(cluster.node(3), "rove_clock_off_milliseconds").await;
        assert!(Duration::from_millis(off).abs_diff(AHEAD) < AHEAD / 10, "{off} ms");
    }
    // The other nodes do not transfer leadership to it, either.
    let warned = |status: &Value| status["warnings"].to_string().contains("node 3 cannot lead: its clock is wrong");
    cluster.status_until(1, "node 1 noticing the wrong clock of node 3", warned).await;
    let (_, _, refused) = cluster.command(1, &["transfer-leader", "1", "3"]);
    assert!(refused.contains("clock"), "{refused}");
    let last = say(&at_bob, "what time is it?").await.max(say(&at_alice, "time to set a clock").await);
    wait_for_events(&at_alice, last).await;
    wait_for_events(&at_bob, last).await;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    let events = at_alice.events_after(Seq(0), 100).await.unwrap();
    let latest = events.iter().map(|event| event.event.time_ms).max().unwrap();
    assert!(Duration::from_millis(latest) < now + AHEAD / 2, "the node with the fast clock dated a message");
    cluster.node_mut(3).kill();
    cluster.node_mut(3).restart();
    cluster.status_until(2, "node 3 leading partitions again", |status| led_by(status, 3) > 0).await;
}

/// F7: a wall clock that is wrong only for a moment dates no message.
#[tokio::test(flavor = "multi_thread")]
async fn a_short_jump_of_the_clock_dates_no_message() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let ahead = dir.path().join("ahead");
    std::fs::write(&ahead, "0").unwrap();
    server.kill();
    server.restart_with_clock_file(&ahead);
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let talk = alice.open_conversation(id).await.unwrap();
    say(&talk, "before").await;
    std::fs::write(&ahead, AHEAD.as_millis().to_string()).unwrap();
    let jumped = Instant::now();
    // The node looks at its clock four times a second.
    while jumped.elapsed() < Duration::from_secs(1) {
        say(&talk, "meanwhile").await;
    }
    std::fs::write(&ahead, "0").unwrap();
    let last = say(&talk, "after").await;
    wait_for_events(&talk, last).await;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    let events = talk.events_after(Seq(0), 10_000).await.unwrap();
    let latest = events.iter().map(|event| event.event.time_ms).max().unwrap();
    assert!(Duration::from_millis(latest) < now + AHEAD / 2, "a message has the time of the jump");
    drop(bob);
}
