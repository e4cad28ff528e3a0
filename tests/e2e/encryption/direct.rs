//! Direct conversations.

use rove_client::ids::{AccountId, WriterId};
use rove_client::registry::ContentType;
use rove_client::{Attachment, EncryptionStatus, Filter, PostOptions, Standing, Wanted};
use rove_protocol::message::{ConversationDown, Message as _, Post};
use rove_tests::files::containing;
use rove_tests::people::logged_in;
use rove_tests::raw::{Raw, text_post};
use rove_tests::talk::wait_for_events;

use super::*;

async fn found(client: &Client, word: &str) -> Vec<Seq> {
    client.search(Wanted::new(word)).await.unwrap().iter().filter_map(|found| found.item.seq).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn all_kinds_of_posts_open_after_the_switch() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let id = alice.create_direct("bob").await.unwrap();
    say(&open(&alice, id).await, "postcard").await;
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let first = say(&a, "zebra crossing").await;
    shows(&b, &["postcard", "zebra crossing"]).await;
    assert_eq!(notices(&b).await, [EncryptionNotice::Keys { entered: vec![alice.account()], changed: Vec::new() }]);

    posted(a.edit(first, "zebra herd").await.unwrap()).await;
    posted(b.react(first, "👍").await.unwrap()).await;
    let reply = posted(b.reply(first, "where, @alice?").await.unwrap()).await;
    let in_thread = PostOptions { thread: Some(first), ..PostOptions::default() };
    posted(b.post_with("a side note", in_thread).await.unwrap()).await;
    let file = Attachment::from_bytes("map.txt", vec![7; 70_000]);
    let with_file = posted(a.send_files(vec![file], "the map", PostOptions::default()).await.unwrap()).await;
    let mistake = say(&a, "giraffe").await;
    wait_for_events(&b, mistake).await;
    let last = posted(a.delete(mistake).await.unwrap()).await;

    for side in [&a, &b] {
        wait_for_events(side, last).await;
        let item = side.message(first).await.unwrap().unwrap();
        assert!(item.edited && item.text() == Some("zebra herd"), "{item:?}");
        assert_eq!((item.reactions, item.replies.unwrap().count), (vec![(bob.account(), "👍".to_owned())], 1));
        let item = side.message(reply).await.unwrap().unwrap();
        assert_eq!((item.refers_to, item.mentions), (first, vec![alice.account()]));
        let mut thread = Vec::new();
        for change in side.thread(first).await.unwrap().next().await.unwrap() {
            change.apply(&mut thread);
        }
        assert_eq!(thread.iter().filter_map(TimelineItem::text).collect::<Vec<_>>(), ["zebra herd", "a side note"]);
        assert_eq!(side.read_file(with_file, 0, 0..70_000).await.unwrap(), vec![7; 70_000]);
        assert_eq!(side.message(mistake).await.unwrap().unwrap().content, Content::Deleted);
        let client = side.client();
        assert_eq!((found(client, "herd").await, found(client, "map").await), (vec![first], vec![with_file]));
        assert!(found(client, "giraffe").await.is_empty() && found(client, "crossing").await.is_empty());
    }
    assert!(
        !containing(world.server.dir(), "postcard").is_empty() && containing(world.server.dir(), "zebra").is_empty()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_app_gets_its_messages_and_counts_no_commits() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, _) = encrypted_direct(&alice, &bob).await;
    bob.close().await;
    say(&a, "one").await;
    let second = say(&a, "two").await;
    // The second round counts the stored events.
    for _ in 0..2 {
        let bob = world.reopen("bob").await;
        within_timeout("the messages", bob.decrypted()).await.unwrap();
        let summary = bob.summary(a.id()).unwrap();
        assert_eq!((summary.unread, summary.last.unwrap().text()), (2, Some("two")));
        assert_eq!(found(&bob, "two").await, [second]);
        bob.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disappearing_message_leaves_both_stores() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&a, "Lasting").await;
    let options = PostOptions { expires_s: Some(1), ..PostOptions::default() };
    posted(a.post_with("Fleeting", options).await.unwrap()).await;
    wait_for_events(&b, say(&a, "after").await).await;
    for device in ["alice", "bob"] {
        let folder = world.path(device).with_file_name("");
        until("the end of the text", async || containing(&folder, "Fleeting").is_empty()).await;
        assert!(!containing(&folder, "Lasting").is_empty());
    }
    assert!(found(&bob, "Fleeting").await.is_empty() && shown(&b).await.ends_with(&["after".to_owned()]));
}

#[tokio::test(flavor = "multi_thread")]
async fn two_first_senders_arrive_in_order_and_once() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    // Both begin their commits when the server returns.
    world.server.pause();
    let mut posts = Vec::new();
    for number in 0..5 {
        posts.push(a.post(&format!("a{number}")).await.unwrap());
        posts.push(b.post(&format!("b{number}")).await.unwrap());
    }
    world.server.resume();
    let last = futures::future::join_all(posts.into_iter().map(posted)).await.into_iter().max().unwrap();
    tokio::join!(wait_for_events(&a, last), wait_for_events(&b, last));
    let mut lines = shown(&a).await;
    assert_eq!(lines, shown(&b).await);
    lines.sort_by_key(|line| line.starts_with('b'));
    assert_eq!(lines, ["a0", "a1", "a2", "a3", "a4", "b0", "b1", "b2", "b3", "b4"]);

    block_in_place(|| {
        world.server.kill();
        world.server.restart();
    });
    wait_for_events(&b, say(&a, "after a crash").await).await;
    assert_eq!(shown(&b).await.last().unwrap(), "after a crash");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_that_was_queued_before_the_switch_is_encrypted() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let id = alice.create_direct("bob").await.unwrap();
    let a = open(&alice, id).await;
    let b = open(&bob, id).await;
    say(&a, "plain").await;
    block_in_place(|| world.server.kill());
    a.post("queued").await.unwrap();
    alice.close().await;
    block_in_place(|| world.server.restart());
    until("the switch in a new session", async || b.encrypt().await.is_ok()).await;
    let a = open(&world.reopen("alice").await, id).await;
    tokio::join!(shows(&a, &["plain", "queued"]), shows(&b, &["plain", "queued"]));
    assert_ne!(b.events_after(Seq(0), 100).await.unwrap().last().unwrap().event.crypto_epoch, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_switch_needs_the_keys_of_both_accounts() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.plain("alice"), world.plain("bob"));
    let a = open(&alice, alice.create_direct("bob").await.unwrap()).await;
    assert_eq!(alice.encryption_status().await.unwrap(), EncryptionStatus::Off);
    assert_no_keys(a.encrypt().await);
    for _ in 0..2 {
        alice.enable_encryption().await.unwrap();
    }
    assert_eq!(alice.encryption_status().await.unwrap(), EncryptionStatus::On);
    assert_no_keys(a.encrypt().await);
    assert_no_keys(alice.safety_number(bob.account()).await);
    assert!(alice.safety_number(AccountId(999_999)).await.is_err());
    say(&a, "still plain").await;
    bob.enable_encryption().await.unwrap();
    a.encrypt().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_opens_and_so_do_the_messages_after_a_block() {
    let world = World::start_with(&[("ROVE_ACCOUNTS_CONSENT", "ask")]);
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let id = alice.create_direct("bob").await.unwrap();
    let a = open(&alice, id).await;
    a.encrypt().await.unwrap();
    say(&a, "may I?").await;
    until("the request", async || !bob.conversation_list_of(Filter::Requests).is_empty()).await;
    bob.close().await;
    say(&a, "please").await;
    let bob = world.reopen("bob").await;
    within_timeout("the request's messages", bob.decrypted()).await.unwrap();
    assert_eq!(bob.summary(id).unwrap().last.unwrap().text(), Some("please"));
    let b = open(&bob, id).await;
    bob.accept(id).await.unwrap();
    say(&b, "you may").await;

    bob.block(alice.account()).await.unwrap();
    say(&a, "unheard").await;
    // A reset causes a commit, which the block hides too.
    alice.reset_encryption().await.unwrap();
    say(&a, "unheard again").await;
    bob.unblock(alice.account()).await.unwrap();
    until("the end of the block", async || b.summary().unwrap().standing == Standing::Normal).await;
    say(&a, "heard").await;
    shows(&b, &["may I?", "please", "you may", "heard"]).await;
    say(&b, "hello again").await;
    shows(&a, &["may I?", "please", "you may", "unheard", "unheard again", "heard", "hello again"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_message_is_unreadable_and_stops_nothing() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let first = say(&a, "before").await;
    wait_for_events(&b, first).await;
    let crypto_epoch = b.events_after(Seq(first.0 - 1), 1).await.unwrap()[0].event.crypto_epoch;

    let (raw, _control) = Raw::welcomed(&world.server, &logged_in(&world.server, "alice").await.0).await;
    let mut stream = raw.open(a.id(), WriterId([9; 16])).await;
    stream.write(text_post(1, "plain").to_frame()).await;
    let answer = stream.next_answer().await;
    assert!(matches!(&answer, ConversationDown::Refused(it) if it.code == ErrorCode::WrongEpoch), "{answer:?}");
    stream.write(Post { content_type: ContentType::Mls, crypto_epoch, ..text_post(2, "not MLS") }.to_frame()).await;
    assert!(matches!(stream.next_answer().await, ConversationDown::Posted(_)));

    say(&a, "after").await;
    say(&b, "answer").await;
    let expected = ["before", "<unreadable>", "after", "answer"];
    tokio::join!(shows(&a, &expected), shows(&b, &expected));
}
