//! What the devices know and tell about the readers of a conversation.

use rove_client::{Delivery, LossReason, Protection, SettingChange};

use super::*;

pub(super) async fn link(world: &World, old: &Client, device: &str) -> Client {
    let new = world.log_in(old.handle(), device).await;
    let code = old.create_link_code().await.unwrap();
    let (sent, used) = tokio::join!(old.send_history(&code), new.use_code(&code));
    sent.and(used).unwrap();
    new
}

async fn reset(world: &World, handle: &str) -> Client {
    let client = world.log_in(handle, "new").await;
    client.reset_encryption().await.unwrap();
    client
}

async fn protections(conversation: &Conversation) -> Vec<Protection> {
    let messages = posted_items(conversation).await.into_iter().filter(|item| item.text().is_some());
    messages.map(|item| item.protection).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_identity_behind_a_block_is_announced_on_every_device() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&b, "one").await;
    shows(&a, &["one"]).await;
    alice.block(bob.account()).await.unwrap();
    say(&open(&reset(&world, "bob").await, a.id()).await, "hidden").await;
    alice.unblock(bob.account()).await.unwrap();
    say(&a, "two").await;
    let changed = EncryptionNotice::Keys { entered: Vec::new(), changed: vec![bob.account()] };
    for conversation in [open(&link(&world, &alice, "laptop").await, a.id()).await, a] {
        shows(&conversation, &["one", "two"]).await;
        let items = posted_items(&conversation).await;
        let mut before = items.iter().take_while(|item| item.text() != Some("two"));
        assert!(before.any(|item| item.encryption_notice().as_ref() == Some(&changed)), "{items:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verification_and_its_end_reach_the_other_devices() {
    let world = World::start();
    let (phone, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    say(&open(&bob, bob.create_direct("alice").await.unwrap()).await, "plain").await;
    let (a, b) = encrypted_direct(&phone, &bob).await;
    say(&b, "sealed").await;
    let laptop = link(&world, &phone, "laptop").await;
    let on_laptop = open(&laptop, a.id()).await;
    let digits = bob.safety_number(phone.account()).await.unwrap().digits;
    phone.verify_identity(bob.account(), &digits).await.unwrap();

    let new = open(&reset(&world, "bob").await, a.id()).await;
    let post = on_laptop.post("secret").await.unwrap();
    until("the hold", async || laptop.changed_identities() == [bob.account()]).await;
    say(&new, "other keys").await;
    for conversation in [&a, &on_laptop] {
        shows(conversation, &["plain", "sealed", "other keys"]).await;
        assert_eq!(protections(conversation).await, [Protection::Plain, Protection::Encrypted, Protection::Unverified]);
    }
    assert_eq!(on_laptop.items(1).await.unwrap().last().unwrap().delivery, Delivery::Queued);

    phone.accept_identity(bob.account()).await.unwrap();
    posted(post).await;
    assert!(!laptop.safety_number(bob.account()).await.unwrap().has_changed);
    phone.close().await;
    let again = protections(&open(&world.reopen("alice").await, a.id()).await).await;
    assert_eq!(again[..3], [Protection::Plain, Protection::Encrypted, Protection::Unverified]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sender_learns_of_a_member_without_a_device() {
    let world = World::start();
    let (alice, bob, carla) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("carla"));
    let (direct, _) = encrypted_direct(&alice, &bob).await;
    let gone = bob.account();
    let group = open(&alice, alice.create_encrypted_group("crew", &[gone, carla.account()]).await.unwrap()).await;
    tokio::join!(say(&direct, "one"), say(&group, "one"));
    world.log_in("bob", "keyless").await.revoke_device(bob.device()).await.unwrap();
    for conversation in [&direct, &group] {
        say(conversation, "two").await;
        assert_eq!(alice.readers(conversation.id()).without_device, [gone]);
        assert_eq!(notices(conversation).await.last(), Some(&EncryptionNotice::NoDevice { accounts: vec![gone] }));
    }
    // She needs no commit of her own.
    say(&open(&carla, group.id()).await, "three").await;
    assert_eq!(carla.readers(group.id()).without_device, [gone]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_that_has_ended_during_an_absence_is_not_sealed() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    a.change_settings(&[SettingChange::Keep(Some(3_600))]).await.unwrap();
    say(&a, "goes").await;
    alice.close().await;
    b.change_settings(&[SettingChange::Keep(None)]).await.unwrap();
    say(&open(&world.reopen("alice").await, b.id()).await, "stays").await;
    shows(&b, &["goes", "stays"]).await;
    let messages = posted_items(&b).await.into_iter().filter(|item| item.text().is_some());
    assert_eq!(messages.map(|item| item.expires_ms.is_some()).collect::<Vec<_>>(), [true, false]);
    bob.create_recovery_code().await.unwrap();
    assert_eq!(bob.prepare_log_out().await.reason, Some(LossReason::Disappearing));
}
