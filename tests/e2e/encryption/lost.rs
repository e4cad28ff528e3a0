//! Devices and archives keep the encrypted messages that the server has lost.

use rove_client::{Delivery, PostOptions, Proof, Wanted};
use rove_client_core::archive::Code;
use rove_protocol::message::{ArchivePart, Body as _, GetArchive, GetVault, PutArchive, PutVault, Vault};
use rove_protocol::registry::Method;
use rove_tests::person::Person;
use rove_tests::raw::Credentials;
use rove_tests::{Rove, answered};

use super::*;
use crate::messages::healing::{back_up, restore};

/// Waits until these are the lost messages, oldest first.
async fn keeps(conversation: &Conversation, expected: &[&str]) {
    let lost = || conversation.lost_messages(0, 99).iter().rev().filter_map(TimelineItem::summary).collect::<Vec<_>>();
    let mut updates = conversation.updates();
    let arrived = async {
        while lost() != expected {
            updates.changed().await.unwrap();
        }
    };
    // The assertion shows the difference.
    _ = tokio::time::timeout(TIMEOUT, arrived).await;
    assert_eq!(lost(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_7_4_lost_messages_stay_on_the_device_and_in_archives() {
    let mut world = World::start_with(&[("ROVE_ACCOUNTS_ERASE_AFTER_DAYS", "0")]);
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let id = a.id();
    let code = bob.create_recovery_code().await.unwrap();
    say(&a, "one").await;
    let laptop = world.log_in("bob", "laptop").await;
    laptop.use_code(&code).await.unwrap();
    laptop.close().await;
    back_up(&world.server, world.dir.path());
    posted(a.edit(say(&a, "at seven").await, "at eight").await.unwrap()).await;
    posted(a.delete(say(&a, "deleted").await).await.unwrap()).await;
    posted(a.post_with("brief", PostOptions { expires_s: Some(3_600), ..PostOptions::default() }).await.unwrap()).await;
    say(&a, "again").await;
    let group = alice.create_encrypted_group("Club", &[bob.account()]).await.unwrap();
    say(&open(&alice, group).await, "okapi").await;
    shows(&b, &["one", "at eight", "<deleted>", "brief", "again"]).await;
    shows(&open(&bob, group).await, &["okapi"]).await;
    tokio::join!(alice.close(), bob.close());

    restore(&mut world.server, world.dir.path());
    let (alice, bob) = tokio::join!(world.reopen("alice"), world.reopen("bob"));
    let a = open(&alice, id).await;
    let b = open(&bob, id).await;
    keeps(&b, &["at eight", "brief", "again"]).await;
    assert!(bob.search(Wanted::new("eight")).await.unwrap()[0].item.is_lost());
    let is_refused = |item: &TimelineItem| item.delivery != Delivery::Posted;
    let again = answered("the offer", async || a.items(1).await.unwrap().pop().filter(is_refused)).await;
    posted(a.retry(again.id).await.unwrap()).await;
    shows(&b, &["one", "again"]).await;
    keeps(&b, &["at eight", "brief"]).await;
    assert!(a.lost_messages(0, 99).iter().all(|item| item.text() != Some("at seven")), "an own edit counts too");

    // The laptop has never had the lost messages.
    bob.renew_recovery().await.unwrap();
    let laptop = world.reopen("laptop").await;
    assert_no_keys(laptop.renew_recovery().await);
    laptop.use_code(&code).await.unwrap();
    keeps(&open(&laptop, id).await, &["at eight"]).await;
    keeps(&open(&laptop, group).await, &["okapi"]).await;
    assert!(laptop.conversation_list().iter().any(|it| it.title == "Club" && it.is_encrypted()));
    open(&laptop, id).await.remove_lost(None).await.unwrap();
    laptop.renew_recovery().await.unwrap();

    alice.accepting(Risk::HistoryLoss).delete_account(Proof::Password(PASSWORD.to_owned())).await.unwrap();
    keeps(&b, &[]).await;
    keeps(&open(&bob, group).await, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_find_and_remove_what_two_restores_have_lost() {
    let mut world = World::start();
    let alice = Rove::sign_up(&world.server, world.dir.path(), "alice");
    alice.prints("encryption on");
    alice.prints("new-group Old --encrypted");
    back_up(&world.server, world.dir.path());
    alice.prints("new-group New --encrypted");
    alice.posts("send #New zebra");
    for text in ["first", "second"] {
        alice.posts(&format!("send #Old {text}"));
        alice.prints("history #Old");
        restore(&mut world.server, world.dir.path());
        assert!(alice.prints("history #Old").contains(&format!("alice (lost by the server): {text}\n")));
    }
    for line in ["history #New", "search zebra --local", "search --in #New", "export"] {
        assert!(alice.prints(line).lines().any(|one| one.contains("zebra") && one.contains("lost")), "{line}");
    }
    let lost = alice.prints("history #Old --lost --json");
    let first: serde_json::Value = serde_json::from_str(lost.lines().next().unwrap()).unwrap();
    assert_eq!(first["text"], "first");
    alice.fails("history #Old --remove-lost 7", 2, "no lost message");
    alice.prints(&format!("history #Old --remove-lost {}", first["id"].as_str().unwrap()));
    assert_eq!(alice.prints("history #Old --lost").lines().count(), 1);
    alice.fails("history #Old --remove-lost all", 2, "--yes");
    alice.prints("history #Old --remove-lost all --yes");
    assert_eq!(alice.prints("history #Old --lost"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_6_3_an_import_keeps_what_the_log_no_longer_has() {
    let mut world = World::start();
    let alice = world.keyed("alice").await;
    let old = open(&alice, alice.create_encrypted_group("Old", &[]).await.unwrap()).await;
    say(&old, "one").await;
    back_up(&world.server, world.dir.path());
    let new = open(&alice, alice.create_encrypted_group("New", &[]).await.unwrap()).await;
    posted(old.edit(say(&old, "to").await, "two").await.unwrap()).await;
    say(&new, "okapi").await;
    let code = alice.create_recovery_code().await.unwrap();
    let account = alice.account();
    let device = alice.device();
    alice.close().await;

    // The server goes back to its backup, and keeps only the newer archive.
    let id = Code::parse(&code).unwrap().key(&rove_mls::OpenMls::new()).unwrap().id;
    let secret = crate::store::account(&world.path("alice")).secret;
    let writer = Person { credentials: Credentials { account, device, secret }, token: String::new() };
    let mut session = writer.connect(&world.server).await;
    let vault = session.request(Method::GetVault, GetVault::new(Some(id)).encode_body()).await;
    let vault = Vault::decode_body(vault.body).unwrap();
    let part = session.request(Method::GetArchive, GetArchive::new(vault.archive, 0).encode_body()).await;
    restore(&mut world.server, world.dir.path());
    let mut session = writer.connect(&world.server).await;
    let part = PutArchive::new(true, vault.archive, 0, ArchivePart::decode_body(part.body).unwrap().bytes);
    let vault = PutVault::new(id, true, false, vault.archive, 1, vault.sealed);
    for (method, body) in [(Method::PutArchive, part.encode_body()), (Method::PutVault, vault.encode_body())] {
        assert_eq!(session.request(method, body).await.code, ErrorCode::None);
    }

    let phone = world.log_in("alice", "phone").await;
    let old = open(&phone, old.id()).await;
    // Another event takes the seq of the lost message.
    old.change_settings(&[rove_client::SettingChange::Title("Older".into())]).await.unwrap();
    for _ in 0..2 {
        phone.use_code(&code).await.unwrap();
        shows(&old, &["one"]).await;
        keeps(&old, &["two"]).await;
        keeps(&open(&phone, new.id()).await, &["okapi"]).await;
    }
    assert_eq!(phone.renew_recovery().await.unwrap().messages, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_app_follows_a_restore_in_list_timeline_and_warning() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let mut feed = b.timeline(50).await.unwrap();
    let mut items = Vec::new();
    let secret = say(&a, "secret").await;
    posted(a.edit(say(&a, "at seven").await, "at eight").await.unwrap()).await;
    back_up(&world.server, world.dir.path());
    posted(a.delete(secret).await.unwrap()).await;
    say(&a, "lost").await;
    alice.close().await;
    let mut until_last = async |text| {
        while items.iter().rev().find_map(TimelineItem::text) != Some(text) {
            for change in within_timeout(text, feed.next()).await.unwrap() {
                change.apply(&mut items);
            }
        }
    };
    until_last("lost").await;
    bob.create_recovery_code().await.unwrap();

    restore(&mut world.server, world.dir.path());
    until_last("at eight").await;
    assert!(items.iter().all(|item| item.text() != Some("secret")));
    until("the preview", async || b.summary().unwrap().last.is_some_and(|last| last.text() == Some("at eight"))).await;
    // The first warning may come from the look after the start.
    until("the warning", async || bob.key_warning().is_some()).await;
    bob.create_recovery_code().await.unwrap();
    assert_eq!(bob.key_warning(), None);
    restore(&mut world.server, world.dir.path());
    until("the next warning", async || bob.key_warning().is_some()).await;
}
