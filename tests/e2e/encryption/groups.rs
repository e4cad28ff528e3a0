//! Encrypted groups and their members.

use rove_client::LinkOptions;
use rove_client::registry::Role;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn members_read_only_the_messages_of_their_time() {
    let world = World::start();
    let (alice, bob, carla) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("carla"));
    let id = alice.create_encrypted_group("Family", &[bob.account()]).await.unwrap();
    let a = open(&alice, id).await;
    let b = open(&bob, id).await;
    say(&a, "two of us").await;
    assert!(a.summary().unwrap().is_encrypted());

    alice.change_members(id, &[(carla.account(), Role::Member)]).await.unwrap();
    // Any member's next post brings the new one in.
    say(&b, "three of us").await;
    let c = open(&carla, id).await;
    shows(&c, &["three of us"]).await;
    shows(&a, &["two of us", "three of us"]).await;
    let entered = EncryptionNotice::Keys { entered: vec![carla.account()], changed: Vec::new() };
    assert_eq!(notices(&a).await.last(), Some(&entered));

    alice.change_members(id, &[(bob.account(), Role::None)]).await.unwrap();
    say(&c, "without bob").await;
    alice.change_members(id, &[(bob.account(), Role::Member)]).await.unwrap();
    say(&a, "bob is back").await;
    shows(&b, &["two of us", "three of us", "bob is back"]).await;
    say(&b, "hello again").await;
    shows(&a, &["two of us", "three of us", "without bob", "bob is back", "hello again"]).await;
    shows(&b, &["two of us", "three of us", "bob is back", "hello again"]).await;
    shows(&c, &["three of us", "without bob", "bob is back", "hello again"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_joins_by_a_link_and_posts_while_all_are_offline() {
    let world = World::start();
    let (alice, dora) = tokio::join!(world.keyed("alice"), world.keyed("dora"));
    let id = alice.create_encrypted_group("Club", &[]).await.unwrap();
    let a = open(&alice, id).await;
    say(&a, "alone").await;
    let link = a.create_link(LinkOptions::default()).await.unwrap();
    alice.close().await;

    assert_eq!(dora.join(&link).await.unwrap().conversation, id);
    let d = open(&dora, id).await;
    say(&d, "anybody?").await;
    let a = open(&world.reopen("alice").await, id).await;
    say(&a, "welcome").await;
    shows(&a, &["alone", "anybody?", "welcome"]).await;
    shows(&d, &["anybody?", "welcome"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_account_reads_from_its_acceptance_on() {
    let world = World::start_with(&[("ROVE_ACCOUNTS_CONSENT", "ask")]);
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let id = alice.create_encrypted_group("Club", &[bob.account()]).await.unwrap();
    let a = open(&alice, id).await;
    say(&a, "not yet").await;
    until("the invitation", async || bob.summary(id).is_some()).await;
    within_timeout("the end of the reading", bob.decrypted()).await.unwrap();
    bob.accept(id).await.unwrap();
    say(&a, "now").await;
    shows(&open(&bob, id).await, &["now"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_without_keys_cannot_become_a_member() {
    let world = World::start();
    let (alice, eve) = tokio::join!(world.keyed("alice"), world.plain("eve"));
    assert_no_keys(eve.create_encrypted_group("Club", &[alice.account()]).await);
    assert_no_keys(alice.create_encrypted_group("Club", &[eve.account()]).await);
    let id = alice.create_encrypted_group("Club", &[]).await.unwrap();
    assert_no_keys(alice.change_members(id, &[(eve.account(), Role::Member)]).await);
    let link = open(&alice, id).await.create_link(LinkOptions::default()).await.unwrap();
    assert_no_keys(eve.join(&link).await);
    eve.enable_encryption().await.unwrap();
    eve.join(&link).await.unwrap();

    let plain = open(&alice, alice.create_group("Plain", &[]).await.unwrap()).await;
    assert!(plain.encrypt().await.is_err() && !plain.summary().unwrap().is_encrypted());
}
