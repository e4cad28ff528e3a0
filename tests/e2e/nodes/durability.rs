//! Acknowledged posts are durable: the server is killed repeatedly under load.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::print_stderr,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::collections::BTreeMap;

use rove_client::ids::Seq;
use rove_client::{Conversation, Outcome};
use rove_tests::people::alice_and_bob;
use rove_tests::{Server, within_timeout};
use tokio::task::JoinSet;

/// Enough to interrupt many different steps, and few enough for `make test`.
const KILLS: usize = 8;
/// Posts of both people that are acknowledged before each kill.
const POSTS_PER_LIFE: u64 = 150;

/// Posts continuously until `stop`. Returns all acknowledged posts by seq.
async fn post_for_ever(
    conversation: Conversation,
    name: &'static str,
    acknowledged: tokio::sync::watch::Sender<u64>,
    mut stop: tokio::sync::watch::Receiver<bool>,
) -> BTreeMap<Seq, String> {
    let mut posts = BTreeMap::new();
    let mut number = 0;
    let mut waiting = std::collections::VecDeque::new();
    while !*stop.borrow_and_update() || !waiting.is_empty() {
        // Several posts are in flight, so that a kill interrupts all steps.
        while waiting.len() < 32 && !*stop.borrow() {
            let text = format!("{name} {number}");
            number += 1;
            waiting.push_back((text.clone(), conversation.post(&text).await.expect("the outbox is not full")));
        }
        let Some((text, handle)) = waiting.pop_front() else { break };
        let outcome = within_timeout("the acknowledgement", handle.outcome()).await.expect("the client is running");
        let Outcome::Posted { seq, .. } = outcome else { panic!("{text}: {outcome:?}") };
        assert_eq!(posts.insert(seq, text), None, "two posts have the same seq");
        acknowledged.send_modify(|count| *count += 1);
    }
    posts
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_acknowledged_post_survives_sigkill_under_load() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    let at_bob = bob.open_conversation(id).await.unwrap();
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let (acknowledged, mut count) = tokio::sync::watch::channel(0);
    let mut people = JoinSet::new();
    people.spawn(post_for_ever(at_alice.clone(), "alice", acknowledged.clone(), stopped.clone()));
    people.spawn(post_for_ever(at_bob.clone(), "bob", acknowledged, stopped));

    for _ in 0..KILLS {
        let enough = *count.borrow_and_update() + POSTS_PER_LIFE;
        within_timeout("progress", count.wait_for(|count| *count >= enough)).await.expect("the clients post");
        server.kill();
        server.restart();
    }
    stop.send(true).expect("the clients run");
    let mut posts = BTreeMap::new();
    while let Some(person) = people.join_next().await {
        for (seq, text) in person.expect("no panic") {
            assert_eq!(posts.insert(seq, text), None, "two posts have seq {seq}");
        }
    }

    let last = *posts.keys().next_back().expect("there are posts");
    for conversation in [at_alice, at_bob] {
        let mut updates = conversation.updates();
        within_timeout("catching up", async {
            while conversation.cursor() < last {
                updates.changed().await.expect("the client is running");
            }
        })
        .await;
        let events = conversation.events_after(Seq(0), 1_000_000).await.unwrap();
        let mut read = BTreeMap::new();
        for (index, event) in events.iter().enumerate() {
            assert_eq!(event.seq, Seq(index as u64 + 1), "the seqs have no gaps");
            if event.event.post_no.0 > 0 {
                read.insert(event.seq, event.text().unwrap().to_owned());
            }
        }
        assert_eq!(read, posts, "the log has exactly the acknowledged posts");
    }
    // A client may miss a short run of the server, but not both clients.
    let reconnects = alice.stats().reconnects + bob.stats().reconnects;
    assert!(reconnects >= KILLS as u64, "fewer reconnects than kills: {reconnects}");
}
