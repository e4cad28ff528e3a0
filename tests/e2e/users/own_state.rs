//! Read positions and preferences of an account are the same on all its devices.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::Seq;
use rove_client::registry::NotifyLevel;
use rove_client::{Client, ConversationSummary, Filter, Options, StoreLocation};
use rove_tests::people::{self, alice_and_bob};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, within_timeout};

fn summary(client: &Client) -> ConversationSummary {
    client.conversation_list().remove(0)
}

#[tokio::test]
async fn a_device_that_was_offline_learns_what_another_one_has_read_and_muted() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let at_bob = bob.open_conversation(id).await.unwrap();
    for text in ["one", "two", "three"] {
        say(&at_bob, text).await;
    }
    let store = StoreLocation::File(dir.path().join("phone.db"));
    let phone =
        Client::log_in(&server.address(), "alice", people::PASSWORD, Options::new(store.clone())).await.unwrap();
    within_timeout("the list", phone.synced()).await.unwrap();
    assert_eq!((summary(&phone).unread, summary(&phone).notify.level), (3, NotifyLevel::Default));
    phone.close().await;

    let at_alice = alice.open_conversation(id).await.unwrap();
    wait_for_events(&at_alice, Seq(4)).await;
    at_alice.mark_read(Seq(3)).await.unwrap();
    within_timeout("the mark", at_alice.read_acknowledged()).await.unwrap();
    alice.set_notify(id, NotifyLevel::Muted, None).await.unwrap();
    let mut conversations = alice.conversations(Filter::All);
    while summary(&alice).notify.unsent {
        within_timeout("the preference", conversations.next()).await.unwrap();
    }

    // No message was posted in between.
    let phone = people::open(store).await;
    within_timeout("the list", phone.synced()).await.unwrap();
    assert_eq!((summary(&phone).unread, summary(&phone).notify.level), (1, NotifyLevel::Muted));
    phone.close().await;
}

#[tokio::test]
async fn a_handle_in_a_message_mentions_its_account_and_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, _) = alice_and_bob(&server).await;
    let carol = people::sign_up(&server, "carol").await;
    // Bob does not know Carol's handle yet, so the client looks it up.
    let id = bob.create_group("Lunch", &[alice.account(), carol.account()]).await.unwrap();
    let at_bob = bob.open_conversation(id).await.unwrap();
    say(&at_bob, "noon, @Carol? (carol@example.org has the menu)").await;
    for (client, mentions) in [(&carol, 1), (&alice, 0)] {
        let mut conversations = client.conversations(Filter::All);
        let found = || client.conversation_list().into_iter().find(|one| one.id == id);
        let summary = loop {
            match found() {
                Some(summary) if summary.unread == 1 => break summary,
                _ => drop(within_timeout("the message", conversations.next()).await.unwrap()),
            }
        };
        assert_eq!(summary.mentions, mentions);
    }
}

#[tokio::test]
async fn a_new_device_shows_the_same_numbers_as_one_with_all_events() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    let at_bob = bob.open_conversation(id).await.unwrap();
    // Bob's messages have the seqs 2, 4, 6 and 8.
    for _ in 0..4 {
        say(&at_bob, "are you there, @alice?").await;
        say(&at_alice, "written without reading").await;
    }
    wait_for_events(&at_bob, Seq(9)).await;
    at_bob.react(Seq(3), "👍").await.unwrap();
    at_bob.edit(Seq(6), "still there, @alice?").await.unwrap();
    at_bob.delete(Seq(8)).await.unwrap();
    wait_for_events(&at_alice, Seq(12)).await;
    at_alice.mark_read(Seq(3)).await.unwrap();
    within_timeout("the mark", at_alice.read_acknowledged()).await.unwrap();

    let options = Options::new(StoreLocation::Memory);
    let phone = Client::log_in(&server.address(), "alice", people::PASSWORD, options).await.unwrap();
    within_timeout("the list", phone.synced()).await.unwrap();
    assert_eq!((summary(&phone).unread, summary(&phone).mentions), (2, 2));
    assert_eq!(summary(&alice).unread, 2);
}
