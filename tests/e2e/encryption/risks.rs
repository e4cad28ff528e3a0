//! Calls that would disclose or destroy encrypted messages fail until they accept the risk.

use rove_client::registry::{ReportReason, Role};
use rove_client::{Attachment, Error, PostOptions, Proof, Report, SearchQuery};
use rove_tests::files::containing;

use super::*;

fn risk_of<T>(result: Result<T, Error>) -> Option<Risk> {
    result.err().and_then(|error| error.risk())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_gets_an_encrypted_text_only_with_consent() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, secret) = encrypted_direct(&alice, &bob).await;
    let seq = say(&at_alice, "okapi").await;
    let edited = say(&at_alice, "typo").await;
    posted(at_alice.edit(edited, "tapir").await.unwrap()).await;
    shows(&secret, &["okapi", "tapir"]).await;
    let plain = open(&bob, bob.create_group("Lunch", &[]).await.unwrap()).await;
    let report = Report {
        conversation: secret.id(),
        account: alice.account(),
        messages: vec![seq],
        reason: ReportReason::Spam,
        comment: String::new(),
    };
    let server_has = |text| !containing(&world.dir.path().join("node"), text).is_empty();

    // The consent to another risk does not count.
    for accept in [None, Some(Risk::Location), Some(Risk::Disclosure)] {
        let client = bob.accepting(accept);
        let plain = plain.accepting(accept);
        assert!(!server_has("okapi") && !server_has("tapir"));
        let expected = (accept != Some(Risk::Disclosure)).then_some(Risk::Disclosure);
        assert_eq!(risk_of(plain.forward("okapi", false).await), expected);
        assert_eq!(risk_of(plain.forward("tapir", false).await), expected);
        assert_eq!(risk_of(plain.forward_files(&secret, seq).await), expected);
        assert_eq!(risk_of(client.report(report.clone()).await), expected);
        assert_eq!(risk_of(client.search_history(&SearchQuery::new("okapi")).await), expected);
        // Nothing is at risk in these calls.
        posted(plain.forward("soup", false).await.unwrap()).await;
        posted(secret.accepting(accept).forward("okapi", false).await.unwrap()).await;
        client.report(Report { messages: Vec::new(), ..report.clone() }).await.unwrap();
    }
    assert!(server_has("okapi") && server_has("tapir"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_needs_consent_before_a_new_device_has_its_list() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let _carol = world.plain("carol").await;
    encrypted_direct(&alice, &bob).await;
    for (handle, expected) in [("alice", Some(Risk::Disclosure)), ("carol", None)] {
        let options = Options::new(rove_client::StoreLocation::Memory);
        let new = Client::log_in(&world.server.address(), handle, rove_tests::people::PASSWORD, options).await.unwrap();
        assert!(expected.is_none() || new.search_discloses(None));
        let found = new.search_history(&SearchQuery::new("okapi")).await;
        assert!(found.iter().all(|found| found.partial.is_none()));
        assert_eq!(risk_of(found), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_needs_consent_if_the_first_encrypted_conversation_began_while_the_device_was_off() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let laptop = world.log_in("alice", "laptop").await;
    laptop.synced().await.unwrap();
    laptop.close().await;
    alice.create_encrypted_group("Diary", &[]).await.unwrap();

    let laptop = world.reopen("laptop").await;
    let mut query = SearchQuery::new("okapi");
    let steps = async {
        query.after = laptop.search_history(&query).await?.next;
        laptop.search_history(&query).await
    };
    assert_eq!(risk_of(steps.await), Some(Risk::Disclosure));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_keeps_its_location_only_with_consent() {
    let world = World::start();
    let alice = world.plain("alice").await;
    let notes = open(&alice, alice.notes().await.unwrap()).await;
    let video = || vec![Attachment::from_bytes("clip.avi", &b"RIFF\x04\0\0\0AVI "[..])];
    assert_eq!(risk_of(notes.send_files(video(), "", PostOptions::default()).await), Some(Risk::Location));
    assert!(alice.unsent().is_empty());
    posted(notes.accepting(Risk::Location).send_files(video(), "", PostOptions::default()).await.unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_copy_is_deleted_only_with_consent() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    say(&at_alice, "okapi").await;
    shows(&at_bob, &["okapi"]).await;
    assert_eq!(risk_of(bob.log_out().await), Some(Risk::HistoryLoss));
    assert_eq!(risk_of(bob.delete_account(Proof::Password(PASSWORD.to_owned())).await), Some(Risk::HistoryLoss));
    bob.close().await;

    let bob = world.reopen("bob").await;
    let at_bob = open(&bob, at_alice.id()).await;
    say(&at_bob, "still here").await;
    shows(&at_bob, &["okapi", "still here"]).await;
    assert!(bob.accepting(Risk::HistoryLoss).log_out().await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_with_more_than_the_device_is_deleted_only_with_consent() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let id = alice.create_encrypted_group("Diary", &[]).await.unwrap();
    say(&open(&alice, id).await, "okapi").await;
    alice.create_recovery_code().await.unwrap();
    // The device that has written the archive loses nothing.
    alice.create_recovery_code().await.unwrap();
    alice.close().await;

    let new = world.log_in("alice", "new").await;
    new.reset_encryption().await.unwrap();
    let before = new.recovery_status().await.unwrap();
    assert_eq!(risk_of(new.create_recovery_code().await), Some(Risk::HistoryLoss));
    assert_eq!(risk_of(new.remove_recovery_code().await), Some(Risk::HistoryLoss));
    assert!(before.is_some() && new.recovery_status().await.unwrap() == before);
    new.accepting(Risk::HistoryLoss).create_recovery_code().await.unwrap();
    new.remove_recovery_code().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_waits_for_the_consent_to_a_new_reader_unless_the_app_accepts_all() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let id = alice.create_encrypted_group("Family", &[bob.account()]).await.unwrap();
    let group = open(&bob, id).await;
    say(&group, "hello").await;
    let verify = async |other: &Client| {
        let digits = other.safety_number(bob.account()).await.unwrap().digits;
        bob.verify_identity(other.account(), &digits).await.unwrap();
    };
    let add = async |handle| {
        let newcomer = world.keyed(handle).await;
        alice.change_members(id, &[(newcomer.account(), Role::Member)]).await.unwrap();
        newcomer
    };
    verify(&alice).await;

    let eve = add("eve").await;
    let outcome = within_timeout("the outcome", group.post("okapi").await.unwrap().outcome()).await;
    assert_eq!((risk_of(outcome), group.queued()), (Some(Risk::NewReader), 1));
    group.accept_readers(&[eve.account()]).await.unwrap();
    shows(&group, &["hello", "okapi"]).await;

    verify(&eve).await;
    let _fred = add("fred").await;
    bob.ask_about_readers(false).await.unwrap();
    say(&group, "tapir").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_linked_device_does_not_ask_about_the_first_readers_of_a_later_group() {
    let world = World::start();
    let (alice, bob, carol) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("carol"));
    let digits = bob.safety_number(alice.account()).await.unwrap().digits;
    alice.verify_identity(bob.account(), &digits).await.unwrap();
    super::readers::link(&world, &alice, "laptop").await.close().await;
    let id = bob.create_encrypted_group("Club", &[carol.account()]).await.unwrap();
    let at_bob = open(&bob, id).await;
    say(&at_bob, "before").await;
    bob.change_members(id, &[(alice.account(), Role::Member)]).await.unwrap();
    // More events than a device loads at first.
    for _ in 0..300 {
        at_bob.post("more").await.unwrap();
    }
    say(&at_bob, "last").await;

    let laptop = world.reopen("laptop").await;
    laptop.synced().await.unwrap();
    assert_eq!(laptop.verified_accounts()[0].account, bob.account());
    say(&open(&laptop, id).await, "hello").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_start_completes_an_interrupted_logout() {
    let world = World::start();
    let alice = world.plain("alice").await;
    let laptop = world.log_in("alice", "laptop").await;
    say(&open(&alice, alice.notes().await.unwrap()).await, "door code").await;
    alice.begin_log_out().await.unwrap();
    alice.close().await;
    let has_text = || !containing(&world.path("alice").with_file_name(""), "door code").is_empty();
    assert!(has_text());

    assert!(matches!(Client::open(Options::new(world.store("alice"))).await, Err(Error::NotLoggedIn)));
    assert!(!has_text());
    // A login waits for a logout that the start could not finish in time.
    let _next = sign_up_with(&world.server, "carol", world.store("alice")).await;
    until("the removal of the device", async || laptop.devices().await.unwrap().len() == 1).await;
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn a_killed_logout_of_the_terminal_leaves_nothing_for_the_next_user() {
    let world = World::start();
    for (handle, line) in [("alice", "log-out --yes"), ("bob", "log-out")] {
        let rove = rove_tests::Rove::sign_up(&world.server, world.dir.path(), handle);
        rove.posts(&format!("send {handle} okapi"));
        // The logout deletes this folder right after it has stored the decision.
        let copies = world.dir.path().join(handle).join("opened");
        std::fs::create_dir(&copies).unwrap();
        world.server.pause();
        let mut logout = rove.command(line).spawn().unwrap();
        until("the decision", async || !copies.exists()).await;
        logout.kill().unwrap();
        assert!(!logout.wait().unwrap().success(), "the logout has ended by itself");
        world.server.resume();
        rove.fails(&format!("history {handle}"), 3, "not logged in");
        assert!(containing(&world.dir.path().join(handle), "okapi").is_empty());
    }
}
