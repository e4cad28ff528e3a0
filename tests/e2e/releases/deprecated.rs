//! The deprecated calls of the Rust client, as a program of the first release uses them.

#![allow(deprecated, reason = "the deprecated calls are the subject")]
#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::ConversationId;
use rove_client::registry::ErrorCode;
use rove_client::{Cancel, Conversations, Error, Flag, Outcome, ReceiptInfo, StoreLocation, TimelineItem};
use rove_tests::people::{alice_and_bob, open, sign_up, sign_up_with};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Server, until, within_patience};

#[tokio::test]
async fn a_member_sees_older_items_and_who_types_and_reads() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let (at_alice, at_bob) = (alice.open_conversation(id).await.unwrap(), bob.open_conversation(id).await.unwrap());
    let mut seqs = Vec::new();
    for text in ["one", "two", "three", "four"] {
        seqs.push(say(&at_alice, text).await);
    }
    wait_for_events(&at_bob, seqs[3]).await;
    let older = at_bob.timeline_before(seqs[3], 2).await.unwrap();
    assert_eq!(older.iter().filter_map(TimelineItem::text).collect::<Vec<_>>(), ["two", "three"]);

    at_bob.mark_read(seqs[1]).await.unwrap();
    let receipt = ReceiptInfo { account: bob.account(), delivered: seqs[3], read: seqs[1] };
    until("Bob's receipt", async || at_alice.receipts() == [receipt]).await;

    assert!(at_alice.typing().is_empty());
    until("Bob is typing", async || {
        at_bob.set_typing(true);
        at_alice.typing() == [bob.account()]
    })
    .await;
    at_bob.set_typing(false);
    until("Bob has stopped typing", async || at_alice.typing().is_empty()).await;
}

#[tokio::test]
async fn the_local_id_of_a_post_finds_its_item_and_cancels_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let store = StoreLocation::File(dir.path().join("alice.db"));
    let (alice, _bob) = tokio::join!(sign_up_with(&server, "alice", store.clone()), sign_up(&server, "bob"));
    let id = alice.create_direct("bob").await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    let first = say(&at_alice, "posted").await;
    wait_for_events(&at_alice, first).await;
    alice.close().await;
    // Without a server, the posts stay in the outbox.
    server.kill();
    let at_alice = open(store).await.open_conversation(id).await.unwrap();
    let kept = at_alice.post("kept").await.unwrap();
    let reaction = at_alice.react(first, "+").await.unwrap();
    let dropped = at_alice.post("dropped").await.unwrap();
    let items = at_alice.items(10).await.unwrap();
    let local = |text| items.iter().find(|item| item.text() == Some(text)).unwrap().local;
    assert_eq!((local("kept"), local("dropped")), (Some(kept.local()), Some(dropped.local())));

    for post in [reaction, dropped] {
        assert_eq!(at_alice.cancel(post.local()).await.unwrap(), Cancel::Done);
        let outcome = within_patience("the outcome", post.outcome()).await.unwrap();
        assert_eq!(outcome, Outcome::Refused(ErrorCode::Cancelled));
    }
    server.restart();
    wait_for_events(&at_alice, say(&at_alice, "last").await).await;
    assert_eq!(texts(&at_alice).await, ["posted", "kept", "last"]);
}

#[tokio::test]
async fn the_list_reports_changes_until_the_client_closes() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, with_bob) = alice_and_bob(&server).await;
    let carol = sign_up(&server, "carol").await;
    let mut list = Conversations::new(&alice);
    let mut shows = async |expected: &[ConversationId]| {
        let changes = async {
            while !list.list().iter().map(|summary| &summary.id).eq(expected) {
                list.changed().await.unwrap();
            }
        };
        within_patience("the list", changes).await;
    };
    // Flags are newer than this list, so they neither hide nor move a conversation.
    alice.set_flag(with_bob, Flag::Favourite, true).await.unwrap();
    alice.set_flag(with_bob, Flag::Archived, true).await.unwrap();
    let with_carol = carol.create_direct("alice").await.unwrap();
    say(&carol.open_conversation(with_carol).await.unwrap(), "newest").await;
    shows(&[with_carol, with_bob]).await;
    say(&bob.open_conversation(with_bob).await.unwrap(), "newer still").await;
    shows(&[with_bob, with_carol]).await;
    alice.block(carol.account()).await.unwrap();
    shows(&[with_bob]).await;

    alice.close().await;
    let ends = async {
        loop {
            if let Err(error) = list.changed().await {
                return error;
            }
        }
    };
    assert!(matches!(within_patience("the end of the list", ends).await, Error::Closed(_)));
}
