//! Deleted messages and accounts disappear from the files of all nodes.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::path::Path;

use rove_client::registry::{ErrorCode, Role};
use rove_client::{Client, Error, Options, Proof, StoreLocation};
use rove_tests::files::containing;
use rove_tests::people::{PASSWORD, alice_and_bob, sign_up, sign_up_with};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, until, within_timeout};
use serde_json::Value;

/// Texts without repetitions, so that compression leaves them as they are.
const SECRET: &str = "q7Zx2KpW9vLm4RtY";
const KEPT: &str = "h3Nc8BdF5sJg6EuA";

fn cluster(dir: &Path) -> Cluster {
    Cluster::start_with(dir, 3, "flush_s = 1\nerase_within_s = 16\n")
}

/// Waits until every node has `text` in a file of `folder`.
async fn stored(cluster: &Cluster, folder: &str, text: &str) {
    for node in cluster.ids() {
        let folder = cluster.node(node).dir().join("data").join(folder);
        until("a file with the text", async || !containing(&folder, text).is_empty()).await;
    }
}

async fn gone(cluster: &Cluster, text: &str) {
    until("the end of the last copy", async || containing(cluster.dir(), text).is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_message_leaves_the_files_of_all_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = cluster(dir.path());
    let (alice, bob, id) = alice_and_bob(cluster.node(1)).await;
    let chat = alice.open_conversation(id).await.unwrap();
    say(&chat, KEPT).await;
    let secret = say(&chat, SECRET).await;
    stored(&cluster, "raft", SECRET).await;
    stored(&cluster, "state", SECRET).await;

    _ = within_timeout("the deletion", chat.delete(secret).await.unwrap().outcome()).await.unwrap();
    gone(&cluster, SECRET).await;

    cluster.kill_all();
    cluster.restart_all();
    let last = say(&chat, "after the restart").await;
    let at_bob = bob.open_conversation(id).await.unwrap();
    wait_for_events(&at_bob, last).await;
    assert_eq!(texts(&at_bob).await[0], KEPT);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_is_erased_everywhere_although_the_cluster_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = cluster(dir.path());
    let named = Options { name: SECRET.to_owned(), ..Options::new(StoreLocation::Memory) };
    let alice = Client::sign_up(&cluster.address(1), "alice", PASSWORD, named).await.unwrap();
    let bob = sign_up_with(cluster.node(2), "bob", StoreLocation::File(dir.path().join("bob.db"))).await;
    let mut groups = Vec::new();
    for number in 0..10 {
        let id = alice.create_group(&format!("group {number}"), &[bob.account()]).await.unwrap();
        let last = say(&alice.open_conversation(id).await.unwrap(), SECRET).await;
        let at_bob = bob.open_conversation(id).await.unwrap();
        wait_for_events(&at_bob, last).await;
        groups.push((id, at_bob, last));
    }
    stored(&cluster, "state", SECRET).await;
    stored(&cluster, "directory", SECRET).await;

    assert_eq!(cluster.node(1).admin(&["account", "delete", "alice", "--now"]).0, Some(0));
    let first = groups.iter().map(|(_, at_bob, last)| Box::pin(wait_for_events(at_bob, last.next())));
    drop(futures::future::select_all(first).await);
    cluster.kill_all();
    cluster.restart_all();

    let carol = sign_up(cluster.node(3), "carol").await;
    for (id, at_bob, last) in &groups {
        wait_for_events(at_bob, last.next()).await;
        assert_eq!(say(at_bob, KEPT).await, last.next().next(), "the erasure is announced once");
        bob.change_members(*id, &[(carol.account(), Role::Owner)]).await.unwrap();
    }
    let added = bob.change_members(groups[0].0, &[(alice.account(), Role::Member)]).await;
    assert!(matches!(added, Err(Error::Server { code: ErrorCode::NotFound, .. })), "{added:?}");
    bob.close().await;
    gone(&cluster, SECRET).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_deletes_the_account_and_undoes_it_with_a_log_in() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = sign_up(&server, "alice").await;
    let is_deleted = || {
        let (_, shown, _) = server.admin(&["account", "show", "alice", "--json"]);
        serde_json::from_str::<Value>(&shown).unwrap()["erase_at_ms"].is_u64()
    };
    let wrong = alice.delete_account(Proof::Password("a guess".into())).await;
    assert!(matches!(wrong, Err(Error::Server { code: ErrorCode::Forbidden, .. })) && !is_deleted());
    alice.delete_account(Proof::Password(PASSWORD.into())).await.unwrap();
    assert!(is_deleted());
    Client::log_in(&server.address(), "alice", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    assert!(!is_deleted());
}
