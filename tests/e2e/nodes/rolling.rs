//! Apps see no errors during a rolling restart.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::time::Duration;

use rove_client::{Client, ConnectionState};
use rove_tests::people::sign_up;
use rove_tests::talk::Posting;
use rove_tests::{Cluster, within_timeout};
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Unanswered posts of each person, so that a restart interrupts posts in all steps.
const IN_FLIGHT: usize = 8;
const ASK_EVERY: Duration = Duration::from_millis(50);

fn all_ready(status: &Value) -> bool {
    let nodes = status["nodes"].as_array().expect("nodes");
    nodes.len() == 3 && nodes.iter().all(|node| node["state"] == "ready")
}

/// Sends requests until `stop`, over the session and over HTTP. Returns the number of answers, or
/// the first error.
async fn ask_on(client: &Client, peer: &str, mut stop: watch::Receiver<bool>) -> Result<u64, String> {
    let mut answers = 0;
    let mut beat = tokio::time::interval(ASK_EVERY);
    while !*stop.borrow_and_update() {
        beat.tick().await;
        let requests = async { client.create_direct(peer).await.map(drop).and(client.devices().await.map(drop)) };
        within_timeout("two answers", requests).await.map_err(|error| format!("{error:?}"))?;
        answers += 2;
    }
    Ok(answers)
}

/// Like [`ask_on`]. The app must also never see its connection as offline.
async fn use_on(client: Client, peer: String, stop: watch::Receiver<bool>) -> Result<u64, String> {
    let mut state = client.state();
    let offline = |state: &ConnectionState| {
        matches!(state, ConnectionState::Disconnected { .. } | ConnectionState::Closed { .. })
    };
    let used = tokio::select! {
        result = ask_on(&client, &peer, stop) => result,
        state = state.wait_for(offline) => Err(format!("{:?}", *state.expect("the client is running"))),
    };
    used.map_err(|wrong| format!("{}: {wrong}", client.handle()))
}

#[tokio::test(flavor = "multi_thread")]
async fn apps_see_no_error_during_a_rolling_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.status_until(1, "all three being ready", all_ready).await;
    // Two on each node.
    let mut people = Vec::new();
    for (node, handle) in [(1, "ann"), (1, "ben"), (2, "cat"), (2, "dan"), (3, "eve"), (3, "fay")] {
        people.push(sign_up(cluster.node(node), handle).await);
    }
    let accounts: Vec<_> = people[1..].iter().map(Client::account).collect();
    let group = within_timeout("a group", people[0].create_group("all", &accounts)).await.unwrap();
    let mut conversations = Vec::new();
    for person in &people {
        within_timeout("the inbox", person.synced()).await.unwrap();
        conversations.push(person.open_conversation(group).await.unwrap());
    }

    let posting = Posting::start(&conversations.iter().collect::<Vec<_>>(), IN_FLIGHT);
    let stop = watch::Sender::new(false);
    let mut apps = JoinSet::new();
    for (person, peer) in people.iter().zip(people.iter().cycle().skip(1)) {
        apps.spawn(use_on(person.clone(), peer.handle().to_owned(), stop.subscribe()));
    }
    posting.progress(100).await;
    for node in cluster.ids() {
        let status = tokio::task::block_in_place(|| cluster.node_mut(node).terminate());
        assert!(status.success(), "{status}: {}", cluster.node(node).log());
        posting.progress(50).await;
        tokio::task::block_in_place(|| cluster.node_mut(node).restart());
        // The next node is restarted only after this one is ready again.
        for node_to_ask in cluster.ids() {
            cluster.status_until(node_to_ask, &format!("node {node} being back"), all_ready).await;
        }
    }
    posting.progress(100).await;
    stop.send_replace(true);
    while let Some(app) = within_timeout("the last answers", apps.join_next()).await {
        let answers = app.unwrap().unwrap_or_else(|wrong| panic!("an app got an error: {wrong}"));
        assert!(answers > 50, "too few answers: {answers}");
    }
    assert!(posting.check_everything().await > 500);
    let moved: Vec<_> = people.iter().map(|person| person.stats().reconnects).collect();
    assert!(moved.iter().all(|moved| *moved > 0), "every client was on a node that was restarted: {moved:?}");
}
