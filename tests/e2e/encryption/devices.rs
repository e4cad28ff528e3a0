//! Further devices, resets, safety numbers, and restored stores and servers.

use rove_client::{Delivery, EncryptionStatus, Error};
use rove_tests::answered;
use rove_tests::files::copy;
use rove_tests::talk::wait_for_events;

use super::*;
use crate::messages::healing::{back_up, restore};

/// Logs in another device of an account, and resets the keys there.
async fn reset_on_new_device(world: &World, handle: &str) -> Client {
    let client = world.log_in(handle, "new").await;
    client.reset_encryption().await.unwrap();
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_without_keys_reads_and_posts_nothing_until_a_reset() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, old) = encrypted_direct(&alice, &bob).await;
    say(&a, "one").await;
    say(&old, "two").await;

    let second = world.log_in("bob", "second").await;
    assert_eq!(second.encryption_status().await.unwrap(), EncryptionStatus::NeedsLink);
    assert_no_keys(second.enable_encryption().await);
    let new = open(&second, a.id()).await;
    shows(&new, &["<before>"]).await;
    assert_no_keys(new.post("no keys").await);

    second.reset_encryption().await.unwrap();
    say(&a, "three").await;
    say(&new, "four").await;
    shows(&new, &["<before>", "three", "four"]).await;
    shows(&a, &["one", "two", "three", "four"]).await;
    let changed = EncryptionNotice::Keys { entered: Vec::new(), changed: vec![bob.account()] };
    assert_eq!(notices(&a).await.last(), Some(&changed));

    // The first device keeps its texts, and learns at its next start that it has lost its place.
    shows(&old, &["one", "two", "<before>"]).await;
    bob.close().await;
    let bob = world.reopen("bob").await;
    until("the new status", async || bob.device_keys() == EncryptionStatus::NeedsLink).await;
    assert_no_keys(open(&bob, a.id()).await.post("outdated").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_without_keys_leaves_messages_unread() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, old) = encrypted_direct(&alice, &bob).await;
    let last = say(&a, "one").await;
    shows(&old, &["one"]).await;
    let second = world.log_in("bob", "second").await;
    let new = open(&second, a.id()).await;
    shows(&new, &["<before>"]).await;

    for (chat, is_read) in [(&new, false), (&old, true)] {
        let _feed = chat.unread_timeline(None, 50).await.unwrap();
        chat.mark_seen(Seq(1), last, None).await.unwrap();
        assert_eq!(chat.summary().unwrap().read >= last, is_read);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_device_skips_a_long_log() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, _) = encrypted_direct(&alice, &bob).await;
    bob.close().await;
    let texts: Vec<String> = (0..260).map(|number| number.to_string()).collect();
    let posts = futures::future::join_all(texts.iter().map(|text| a.post(text))).await;
    futures::future::join_all(posts.into_iter().map(|post| posted(post.unwrap()))).await;

    // The old device reads it all, although a plain log would begin near the head.
    let old = open(&world.reopen("bob").await, a.id()).await;
    shows(&old, &texts.iter().map(String::as_str).collect::<Vec<_>>()).await;

    reset_on_new_device(&world, "bob").await.close().await;
    say(&a, "welcome").await;
    let new = open(&world.reopen("new").await, a.id()).await;
    shows(&new, &["<before>", "welcome"]).await;
    assert!(new.events_after(Seq(0), 1_000).await.unwrap().len() < 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_posts_cross_a_change_of_the_keys_in_order_and_once() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, _) = encrypted_direct(&alice, &bob).await;
    let id = a.id();
    let first = say(&a, "one").await;
    bob.close().await;
    block_in_place(|| world.server.kill());
    for text in ["two", "three"] {
        a.post(text).await.unwrap();
    }
    a.edit(first, "one, edited").await.unwrap();
    a.post("four").await.unwrap();
    alice.close().await;
    block_in_place(|| world.server.restart());

    let b = open(&reset_on_new_device(&world, "bob").await, id).await;
    say(&b, "new keys").await;
    let a = open(&world.reopen("alice").await, id).await;
    shows(&a, &["one, edited", "new keys", "two", "three", "four"]).await;
    shows(&b, &["<before>", "new keys", "two", "three", "four"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_device_leaves_the_keys_of_the_conversation() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let second = world.log_in("bob", "second").await;
    let code = bob.create_link_code().await.unwrap();
    let (sent, used) = tokio::join!(bob.send_history(&code), second.use_code(&code));
    sent.and(used).unwrap();
    let lost = open(&second, a.id()).await;
    let first = say(&a, "for both").await;
    tokio::join!(shows(&b, &["for both"]), shows(&lost, &["for both"]));

    bob.revoke_device(second.device()).await.unwrap();
    let last = say(&a, "for one").await;
    shows(&b, &["for both", "for one"]).await;
    assert_eq!(shown(&lost).await, ["for both"]);
    let events = b.events_after(Seq(0), 100).await.unwrap();
    let epoch = |seq| events.iter().find(|stored| stored.seq == seq).unwrap().event.crypto_epoch;
    assert_ne!(epoch(first), epoch(last), "the keys that the device has are no longer in use");
}

#[tokio::test(flavor = "multi_thread")]
async fn posts_wait_while_a_verified_identity_has_changed() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let mut expected = vec!["verified"];
    say(&a, expected[0]).await;
    for (text, accepts) in [("verified again", false), ("accepted", true)] {
        let mine = alice.safety_number(bob.account());
        let theirs = bob.safety_number(alice.account());
        let digits = theirs.await.unwrap().digits;
        assert_eq!((mine.await.unwrap().digits, digits.len()), (digits.clone(), 71));
        alice.verify_identity(bob.account(), &digits).await.unwrap();
        assert!(alice.safety_number(bob.account()).await.unwrap().is_verified);

        bob.reset_encryption().await.unwrap();
        let post = a.post(text).await.unwrap();
        until("the changed identity", async || alice.changed_identities() == [bob.account()]).await;
        // Bob's message is a later event than any that the waiting post could have caused.
        wait_for_events(&a, say(&b, "new keys").await).await;
        assert_eq!(a.items(1).await.unwrap().last().unwrap().delivery, Delivery::Queued);
        assert!(matches!(alice.verify_identity(bob.account(), &digits).await, Err(Error::InvalidArgument(_))));
        let new = alice.safety_number(bob.account()).await.unwrap();
        assert!(new.has_changed && !new.is_verified && new.digits != digits);
        if accepts {
            alice.accept_identity(bob.account()).await.unwrap();
        } else {
            alice.verify_identity(bob.account(), &new.digits).await.unwrap();
        }
        posted(post).await;
        assert!(alice.changed_identities().is_empty());
        expected.extend(["new keys", text]);
        shows(&b, &expected).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_store_reads_on_and_sends_with_new_keys() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&a, "one").await;
    wait_for_events(&b, say(&b, "two").await).await;
    bob.close().await;
    // With the writer file, only the server can tell that this is an old copy.
    copy(&world.path("bob").with_file_name(""), &world.path("copy").with_file_name(""));
    let bob = world.reopen("bob").await;
    say(&open(&bob, a.id()).await, "forgotten").await;
    bob.close().await;
    say(&a, "three").await;

    let b = open(&world.reopen("copy").await, a.id()).await;
    say(&b, "four").await;
    say(&a, "five").await;
    shows(&a, &["one", "two", "forgotten", "three", "four", "five"]).await;
    shows(&b, &["one", "two", "<before>", "three", "four", "five"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_keep_their_texts_when_the_server_is_restored() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let id = a.id();
    say(&a, "one").await;
    say(&b, "two").await;
    back_up(&world.server, world.dir.path());
    // The backup lacks a message, and the epoch that both devices are in.
    bob.reset_encryption().await.unwrap();
    say(&a, "lost").await;
    tokio::join!(shows(&a, &["one", "two", "lost"]), shows(&b, &["one", "two", "lost"]));
    tokio::join!(alice.close(), bob.close());

    restore(&mut world.server, world.dir.path());
    let a = open(&world.reopen("alice").await, id).await;
    let b = open(&world.reopen("bob").await, id).await;
    let is_lost = |item: &TimelineItem| item.delivery == Delivery::Refused(ErrorCode::LogReplaced);
    let lost = answered("the lost message", async || a.items(100).await.unwrap().into_iter().find(is_lost)).await;
    shows(&b, &["one", "two"]).await;
    say(&b, "three").await;
    posted(a.retry(lost.id).await.unwrap()).await;
    let expected = ["one", "two", "three", "lost"];
    tokio::join!(shows(&a, &expected), shows(&b, &expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_out_deletes_the_keys_and_the_texts() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&a, "Confidential").await;
    shows(&b, &["Confidential"]).await;
    bob.accepting(Risk::HistoryLoss).log_out().await.unwrap();
    assert!(rove_tests::files::containing(&world.path("bob").with_file_name(""), "Confidential").is_empty());
    say(&a, "to no device").await;
    let bob = world.log_in("bob", "bob").await;
    assert_eq!(bob.encryption_status().await.unwrap(), EncryptionStatus::NeedsLink);
    shows(&open(&bob, a.id()).await, &["<before>"]).await;
}
