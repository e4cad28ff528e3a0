//! The store through revocations, logins and log-outs.

use rove_client::ids::DeviceId;
use rove_client::{EncryptionStatus, LossReason, Proof};
use rove_tests::files::containing;

use super::*;
use crate::messages::healing::{back_up, restore};

impl World {
    pub(super) async fn revoke(&self, handle: &str, device: DeviceId) {
        let options = Options::new(StoreLocation::Memory);
        let other = Client::log_in(&self.server.address(), handle, PASSWORD, options).await.unwrap();
        other.revoke_device(device).await.unwrap();
        other.log_out().await.unwrap();
    }

    async fn log_in_again(&self, handle: &str, device: &str) -> Result<Client, rove_client::Error> {
        let proof = Proof::Password(PASSWORD.to_owned());
        Client::log_in_again(&self.server.address(), handle, proof, Options::new(self.store(device))).await
    }

    fn has_on_disk(&self, device: &str, text: &str) -> bool {
        !containing(&self.path(device).with_file_name(""), text).is_empty()
    }
}

/// Waits until the server has rejected a device, and closes its client.
pub(super) async fn rejected(client: Client) {
    until("the rejection", async || client.was_logged_out()).await;
    assert!(!client.is_logged_in().await);
    client.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_10_1_the_same_account_keeps_its_store_as_a_new_device() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&b, "read").await;
    let digits = bob.safety_number(alice.account()).await.unwrap().digits;
    bob.verify_identity(alice.account(), &digits).await.unwrap();
    bob.create_recovery_code().await.unwrap();
    let account = bob.account();
    let old = bob.device();
    bob.close().await;
    say(&a, "unread").await;
    let group = open(&alice, alice.create_encrypted_group("New", &[account]).await.unwrap()).await;
    say(&group, "welcome").await;
    world.revoke("bob", old).await;
    world.server.pause();
    let bob = world.reopen("bob").await;
    open(&bob, a.id()).await.post("unsent").await.unwrap();
    world.server.resume();
    rejected(bob).await;

    let bob = world.log_in("bob", "bob").await;
    assert!(bob.device() != old && bob.device_keys() == EncryptionStatus::On);
    let b = open(&bob, a.id()).await;
    let in_group = open(&bob, group.id()).await;
    tokio::join!(shows(&a, &["read", "unread", "unsent"]), shows(&b, &["read", "unread", "unsent"]));
    say(&group, "back").await;
    shows(&in_group, &["welcome", "back"]).await;
    let number = bob.safety_number(alice.account()).await.unwrap();
    assert!(number.is_verified && number.digits == digits);
    assert_eq!(bob.renew_recovery().await.unwrap().messages, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_successful_log_in_of_another_account_empties_the_store() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (_a, b) = encrypted_direct(&alice, &bob).await;
    say(&b, "Confidential").await;
    world.revoke("bob", bob.device()).await;
    rejected(bob).await;

    let address = world.server.address();
    let options = || Options::new(world.store("bob"));
    let accepting = || Options { accept: Some(Risk::HistoryLoss), ..options() };
    Client::log_in(&address, "bob", "a wrong password", accepting()).await.unwrap_err();
    Client::sign_up(&address, "alice", PASSWORD, accepting()).await.unwrap_err();
    assert_eq!(world.log_in_again("alice", "bob").await.unwrap_err().code(), ErrorCode::Forbidden);
    let log_in = Client::log_in(&address, "alice", PASSWORD, options()).await;
    assert_eq!(log_in.unwrap_err().risk(), Some(Risk::HistoryLoss));
    let signed_up = Client::sign_up(&address, "carol", PASSWORD, options()).await;
    assert_eq!(signed_up.unwrap_err().risk(), Some(Risk::HistoryLoss));
    // The refused signup has not taken the handle.
    world.plain("carol").await;
    assert!(world.has_on_disk("bob", "Confidential"));
    assert_eq!(alice.devices().await.unwrap().len(), 1);

    let other = Client::log_in(&address, "alice", PASSWORD, accepting()).await.unwrap();
    assert_eq!(other.device_keys(), EncryptionStatus::Off);
    assert!(!world.has_on_disk("bob", "Confidential"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_in_after_a_suspension_or_a_restore_keeps_the_messages() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&b, "one").await;
    back_up(&world.server, world.dir.path());
    assert_eq!(block_in_place(|| world.server.admin(&["account", "suspend", "bob"])).0, Some(0));
    rejected(bob).await;
    assert_eq!(block_in_place(|| world.server.admin(&["account", "restore", "bob"])).0, Some(0));
    let bob = world.log_in("bob", "bob").await;
    assert_eq!(bob.devices().await.unwrap().len(), 1, "the earlier device is removed");
    tokio::join!(alice.close(), bob.close());

    // The backup lacks the new device.
    restore(&mut world.server, world.dir.path());
    rejected(world.reopen("bob").await).await;
    let alice = world.reopen("alice").await;
    let bob = world.log_in("bob", "bob").await;
    let a = open(&alice, a.id()).await;
    let b = open(&bob, a.id()).await;
    say(&a, "two").await;
    say(&b, "three").await;
    tokio::join!(shows(&a, &["one", "two", "three"]), shows(&b, &["one", "two", "three"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_store_becomes_a_further_device() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    say(&b, "one").await;
    // This post has its number and its sealed bytes in both stores.
    world.server.pause();
    b.post("two").await.unwrap();
    bob.close().await;
    world.server.resume();
    std::fs::create_dir(world.dir.path().join("copy")).unwrap();
    std::fs::copy(world.path("bob"), world.path("copy")).unwrap();
    let copy = open(&world.log_in_again("bob", "copy").await.unwrap(), a.id()).await;
    say(&copy, "three").await;
    let b = open(&world.reopen("bob").await, a.id()).await;
    say(&b, "four").await;
    let all = ["one", "two", "three", "four"];
    tokio::join!(shows(&a, &all), shows(&b, &all), shows(&copy, &all));
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_phone_without_its_secrets_keeps_the_store_until_a_log_out() {
    let world = World::start();
    let address = world.server.address();
    let with_new_key_chain = || {
        let phone = crate::phone::phone(world.dir.path(), Some(&std::sync::Arc::default()));
        phone.set_on_screen(true);
        phone
    };
    let phone = with_new_key_chain();
    let alice = phone.sign_up(&address, "alice", PASSWORD, None).await.unwrap();
    alice.enable_encryption().await.unwrap();
    let id = alice.create_encrypted_group("Diary", &[]).await.unwrap();
    say(&open(&alice, id).await, "Confidential").await;
    alice.close().await;

    let phone = with_new_key_chain();
    assert!(phone.client().await.unwrap().is_none());
    let loss = phone.prepare_log_out().await.unwrap();
    assert_eq!((loss.conversations, loss.reason), (1, Some(LossReason::LoggedOut)));
    let alice = phone.log_in(&address, "alice", PASSWORD).await.unwrap();
    shows(&open(&alice, id).await, &["Confidential"]).await;

    world.revoke("alice", alice.device()).await;
    until("the log-in screen", async || phone.client().await.unwrap().is_none()).await;
    assert!(world.has_on_disk("store", "Confidential"));
    assert_eq!(phone.log_out().await.unwrap_err().risk(), Some(Risk::HistoryLoss));
    assert!(world.has_on_disk("store", "Confidential"));
    phone.accepting(Risk::HistoryLoss).log_out().await.unwrap();
    assert!(!world.has_on_disk("store", "Confidential") && phone.prepare_log_out().await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_10_4_a_log_out_and_a_deletion_save_the_history_first() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, _) = encrypted_direct(&alice, &bob).await;
    let loss = bob.prepare_log_out().await;
    assert_eq!((loss.conversations, loss.reason), (1, Some(LossReason::NoCode)));
    let code = bob.create_recovery_code().await.unwrap();
    assert!(bob.prepare_log_out().await.is_empty());
    bob.close().await;
    say(&a, "unread").await;
    assert!(world.reopen("bob").await.log_out().await.unwrap());

    let bob = world.log_in("bob", "bob").await;
    assert_eq!(bob.use_code(&code).await.unwrap().messages, 1);
    say(&a, "last").await;
    bob.delete_account(Proof::Password(PASSWORD.to_owned())).await.unwrap();
    let bob = world.log_in("bob", "bob").await;
    bob.use_code(&code).await.unwrap();
    shows(&open(&bob, a.id()).await, &["unread", "last"]).await;
}
