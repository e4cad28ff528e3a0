//! The second tick across the nodes of a cluster, and the command that finds people.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::Conversation;
use rove_client::ids::{AccountId, Seq};
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::talk::say;
use rove_tests::{Cluster, Rove, Server, within_timeout};

/// Waits until a device of the account has stored a message that it has not read.
async fn wait_for_delivery(conversation: &Conversation, account: AccountId, seq: Seq) {
    let mut feed = conversation.people();
    let mut people = Vec::<rove_client::Person>::new();
    within_timeout("the delivery", async {
        while !people.iter().any(|one| one.account == account && one.delivered >= seq && one.read < seq) {
            feed.next().await.unwrap().into_iter().for_each(|change| change.apply(&mut people));
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delivery_crosses_nodes_without_an_open_conversation() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let alice = sign_up(cluster.node(1), "alice").await;
    let bob = sign_up(cluster.node(2), "bob").await;
    let id = alice.create_direct("bob").await.unwrap();
    let chat = alice.open_conversation(id).await.unwrap();
    wait_for_delivery(&chat, bob.account(), say(&chat, "hello").await).await;

    // An inbox entry has room for neither of these messages.
    bob.pause().await.unwrap();
    say(&chat, "while you were away").await;
    let last = say(&chat, &"long ".repeat(400)).await;
    bob.resume().await.unwrap();
    wait_for_delivery(&chat, bob.account(), last).await;
    bob.pause().await.unwrap();
    assert_eq!(bob.open_conversation(id).await.unwrap().cursor(), last);

    // A device at the third node, which did not have the conversation open.
    let options = rove_client::Options::new(rove_client::StoreLocation::Memory);
    let laptop = rove_client::Client::log_in(&cluster.address(3), "alice", PASSWORD, options).await.unwrap();
    within_timeout("the list", laptop.synced()).await.unwrap();
    wait_for_delivery(&laptop.open_conversation(id).await.unwrap(), bob.account(), last).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_people_finds_members_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let eve = Rove::sign_up(&server, dir.path(), "eve");
    let rove = |line: &str| {
        let output = eve.run(line, 0);
        (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let ben = sign_up(&server, "ben").await;
    let _stranger = sign_up(&server, "okapi").await;
    ben.set_name("Ben Okafor").await.unwrap();
    rove("new-group Lunch ben");

    assert_eq!(rove("people oka").0, "@ben  Ben Okafor\n");
    assert_eq!(rove("people okapi").0, "@okapi\n", "a stranger is found by the whole handle");
    assert_eq!(rove("people --in #Lunch").0, "member     @ben  Ben Okafor\nowner      @eve\n");
    assert!(rove("people --in #Lunch --limit 1").1.contains("1 of 2"));
    let found: serde_json::Value = serde_json::from_str(&rove("people Ben Okafor --json").0).unwrap();
    assert_eq!((&found["handle"], &found["account"]), (&"ben".into(), &ben.account().0.into()));
    let (out, note) = rove("people nobody");
    assert!(out.is_empty() && note.contains("whole handle"), "{note}");
}
