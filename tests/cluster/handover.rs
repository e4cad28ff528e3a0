//! A node that loses its connections to the other nodes sends its clients to them.

use std::collections::BTreeSet;

use bytes::Bytes;
use http::Method;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Client, ConnectionState, Conversation, Options, ServerAddress, StoreLocation};
use rove_kit::relay::Rule;
use rove_tests::people::PASSWORD;
use rove_tests::raw::Credentials;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::within_timeout;
use serde_json::json;
use tokio::time::Instant;

use crate::arena::credentials;
use crate::client::{World, full_read};
use crate::nodes::{ASK_EVERY, NODES, Nodes};
use rove_tests::api::Api;

async fn sign_up(nodes: &Nodes, node: u64, handle: &str) -> Client {
    let place = nodes.home(node).clients;
    let address = ServerAddress {
        host: place.ip().to_string(),
        port: place.port(),
        others: Vec::new(),
        trust: nodes.trust.clone(),
    };
    let signed_up = Client::sign_up(&address, handle, PASSWORD, Options::new(StoreLocation::Memory));
    within_timeout(handle, signed_up).await.expect("the node accepts new accounts")
}

/// Creates another device of `handle`, which shows the data of a single node.
async fn another_device(nodes: &Nodes, handle: &str) -> Credentials {
    let mut api = Api::connect(nodes.home(1).clients, &nodes.trust).await.expect("node 1 serves");
    let body = json!({ "handle": handle, "password": PASSWORD }).to_string();
    let (status, answer) = api.ask(Method::POST, "/v1/log-in", body.into()).await.expect("node 1 answers");
    assert_eq!(status, 200, "{}", String::from_utf8_lossy(&answer));
    credentials(&serde_json::from_slice(&answer).expect("JSON")).expect("credentials")
}

/// Sends `GET path` to `node` until the answer is as wanted.
async fn request_until(nodes: &Nodes, node: u64, path: &str, wanted: impl Fn(u16, &str) -> bool) {
    let mut last_answer = String::new();
    let deadline = Instant::now() + rove_tests::TIMEOUT;
    let mut api =
        Api::connect_as_monitor(nodes.home(node).clients, &nodes.trust).await.expect("clients can reach the node");
    loop {
        let (status, answer) = api.ask(Method::GET, path, Bytes::new()).await.expect("clients can reach the node");
        let answer = String::from_utf8_lossy(&answer);
        if wanted(status, &answer) {
            return;
        }
        last_answer.replace_range(.., &format!("{status} {answer}"));
        assert!(Instant::now() < deadline, "unexpected answer of node {node} to {path}: {last_answer}");
        // The condition depends on another process, which sends no notification.
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Returns the seqs of a conversation that `node` has. At least the first `head` events must exist.
async fn read_at(
    nodes: &Nodes,
    node: u64,
    who: &Credentials,
    conversation: ConversationId,
    head: Seq,
) -> BTreeSet<Seq> {
    let place = nodes.home(node).clients;
    let read = full_read(place, &World::tls(&nodes.trust), who, conversation, head).await;
    read.unwrap_or_else(|error| panic!("node {node}: {error}")).into_iter().map(|(seq, _)| seq).collect()
}

async fn connected(client: &Client, wanted: impl Fn(u64) -> bool) {
    let mut state = client.state();
    let is_wanted =
        |state: &ConnectionState| matches!(state, ConnectionState::Connected { node, .. } if wanted(node.0));
    within_timeout("a connection to a wanted node", state.wait_for(is_wanted)).await.expect("the client is running");
}

async fn direct(one: &Client, other: &Client) -> (Conversation, Conversation) {
    let handle = within_timeout("a conversation", one.create_direct("bob")).await.expect("bob exists");
    let (at_one, at_other) = tokio::join!(one.open_conversation(handle), other.open_conversation(handle));
    (at_one.expect("a member"), at_other.expect("a member"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_isolated_node_hands_over_its_clients() {
    let dir = tempfile::tempdir().expect("a directory");
    let (mut nodes, mesh) = Nodes::prepare(dir.path(), 1);
    nodes.found();
    for node in NODES {
        nodes.start(node);
    }
    for node in NODES {
        nodes.serves(node).await.unwrap_or_else(|error| panic!("{error}"));
    }
    let knows_all = |_, found: &str| NODES.iter().all(|node| found.contains(&nodes.home(*node).clients.to_string()));
    request_until(&nodes, 1, "/v1/discovery", knows_all).await;
    let (alice, bob) = tokio::join!(sign_up(&nodes, 1, "alice"), sign_up(&nodes, 2, "bob"));
    let (at_alice, at_bob) = direct(&alice, &bob).await;
    let before = say(&at_alice, "before").await;
    let witness = another_device(&nodes, "alice").await;
    connected(&alice, |node| node == 1).await;

    for other in [2, 3] {
        mesh.set_both(1, other, Rule::CUT);
    }
    // Alice posts nothing: without an answer, her client would reconnect before the node
    // asks it to.
    request_until(&nodes, 1, "/readyz", |status, why| status == 503 && why.contains("no leader can be reached")).await;
    // Alice's session is the only one on this node.
    let has_moved_sessions =
        |line: &str| line.strip_prefix("rove_sessions_told_to_go_total ").is_some_and(|count| count != "0");
    request_until(&nodes, 1, "/metrics", |_, metrics| metrics.lines().any(has_moved_sessions)).await;
    connected(&alice, |node| node != 1).await;
    let during = say(&at_alice, "during").await;
    wait_for_events(&at_bob, during).await;
    // Node 1 is still cut off. It continues to serve the data that it has.
    let shown = read_at(&nodes, 1, &witness, at_alice.id(), before).await;
    assert!(shown.contains(&before) && !shown.contains(&during), "{shown:?}");
    assert!(nodes.log(1).contains("this node reaches no majority"), "{}", nodes.log(1));

    mesh.heal();
    request_until(&nodes, 1, "/readyz", |status, _| status == 200).await;
    assert!(read_at(&nodes, 1, &witness, at_alice.id(), during).await.contains(&during));
    // The node accepts new sessions again, and they stay.
    let carol = sign_up(&nodes, 1, "carol").await;
    connected(&carol, |node| node == 1).await;
    let after = say(&at_bob, "after").await;
    tokio::join!(wait_for_events(&at_alice, after), wait_for_events(&at_bob, after));
    assert_eq!(texts(&at_alice).await, ["before", "during", "after"]);
    assert_eq!(texts(&at_bob).await, ["before", "during", "after"]);
    assert_eq!(alice.stats().reconnects, 1, "alice reconnected once");
}
