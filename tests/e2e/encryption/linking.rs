//! Linking a device and the history code, with a real server.

use std::fmt::Debug;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::task::Poll;
use std::time::Duration;

use rove_client::registry::Role;
use rove_client::{
    Attachment, EncryptionStatus, Error, ErrorKind, HistoryStep, HistorySummary, PostOptions, Proof, Wanted,
};
use rove_client_core::archive::Code;
use rove_protocol::message::{Body as _, GetArchive, GetVault, Vault};
use rove_protocol::registry::Method;
use rove_tests::Rove;
use rove_tests::person::{Person, Session};
use serde_json::Value;

use super::*;

pub(super) async fn link(old: &Client, new: &Client) -> (String, HistorySummary) {
    let code = old.create_link_code().await.unwrap();
    let typed = format!(" {}\r\n", code.to_lowercase().replace('-', " ").replace('0', "o"));
    let (sent, received) = tokio::try_join!(old.send_history(&code), new.use_code(&typed)).unwrap();
    assert_eq!(sent, received);
    (code, received)
}

pub(super) fn assert_fails<T: Debug>(result: Result<T, Error>, kind: ErrorKind, reason: &str) {
    let error = result.unwrap_err();
    assert!(error.kind() == kind && error.to_string().contains(reason), "{error}");
}

/// Posts the texts without waiting for each.
async fn say_all(conversation: &Conversation, texts: &[String]) -> Vec<Seq> {
    let mut posts = Vec::new();
    let mut seqs = Vec::new();
    for text in texts {
        posts.push(conversation.post(text).await.unwrap());
    }
    for post in posts {
        seqs.push(posted(post).await);
    }
    seqs
}

fn lines(texts: &[String]) -> Vec<&str> {
    texts.iter().map(String::as_str).collect()
}

async fn found(client: &Client, word: &str) -> usize {
    client.search(Wanted::new(word)).await.unwrap().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_4_1_linking_leaves_no_gap_while_the_peer_keeps_posting() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    say(&at_alice, "mine").await;
    let phone = world.log_in("alice", "phone").await;
    let mut texts = vec!["mine".to_owned()];
    let is_linked = std::sync::atomic::AtomicBool::new(false);
    let posting = async {
        while !is_linked.load(std::sync::atomic::Ordering::Relaxed) {
            texts.push(format!("number {}", texts.len()));
            say(&at_bob, &texts[texts.len() - 1]).await;
            // The pace keeps the conversation within one page.
            tokio::time::sleep(Duration::from_millis(texts.len() as u64 / 4)).await;
        }
    };
    let linking = async {
        link(&alice, &phone).await;
        is_linked.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    tokio::join!(posting, linking);
    assert_eq!(phone.encryption_status().await.unwrap(), EncryptionStatus::On);
    let at_phone = open(&phone, at_bob.id()).await;
    say(&at_phone, "from the phone").await;
    texts.push("from the phone".to_owned());
    for conversation in [&at_phone, &at_alice, &at_bob] {
        shows(conversation, &lines(&texts)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_linked_device_shows_the_history_everywhere() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    let file = vec![Attachment::from_bytes("plan.txt", "the plan")];
    let file = posted(at_bob.send_files(file, "attached", PostOptions::default()).await.unwrap()).await;
    let fleeting = PostOptions { expires_s: Some(3_600), ..PostOptions::default() };
    let fleeting = posted(at_bob.post_with("fleeting", fleeting).await.unwrap()).await;
    posted(at_bob.edit(fleeting, "fleeting edit").await.unwrap()).await;
    let zebra = say(&at_bob, "zebra").await;
    posted(at_bob.edit(zebra, "zebra herd").await.unwrap()).await;
    shows(&at_alice, &["attached", "fleeting edit", "zebra herd"]).await;
    posted(at_alice.react(zebra, "+").await.unwrap()).await;
    let left = bob.create_encrypted_group("Left", &[alice.account()]).await.unwrap();
    say(&open(&bob, left).await, "before she left").await;
    shows(&open(&alice, left).await, &["before she left"]).await;
    alice.change_members(left, &[(alice.account(), Role::None)]).await.unwrap();
    say(&open(&bob, left).await, "after she left").await;
    let digits = bob.safety_number(alice.account()).await.unwrap().digits;
    alice.verify_identity(bob.account(), &digits).await.unwrap();

    let phone = world.log_in("alice", "phone").await;
    let at_phone = open(&phone, at_bob.id()).await;
    shows(&at_phone, &["<before>"]).await;
    let mut feed = at_phone.timeline(50).await.unwrap();
    let mut items = Vec::new();
    let (_, summary) = link(&alice, &phone).await;
    assert_eq!((summary.conversations, summary.messages, summary.is_complete), (2, 3, true));
    assert_eq!(phone.history_progress(), None);

    assert_eq!(shown(&at_phone).await, ["attached", "zebra herd"]);
    assert_eq!(shown(&open(&phone, left).await).await, ["before she left"]);
    while items.iter().filter_map(TimelineItem::text).ne(["attached", "zebra herd"]) {
        let changes = within_timeout("the history in the feed", feed.next()).await.unwrap();
        for change in changes {
            change.apply(&mut items);
        }
    }
    assert_eq!(items.last().unwrap().reactions, [(alice.account(), "+".to_owned())]);
    assert!(items.iter().all(|item| item.encryption_notice() != Some(EncryptionNotice::BeforeDevice)));
    let row = at_phone.summary().unwrap();
    assert_eq!((row.unread, row.last.unwrap().text()), (2, Some("zebra herd")));
    assert_eq!((found(&phone, "herd").await, found(&phone, "fleeting").await), (1, 0));
    assert_eq!(at_phone.read_file(file, 0, 0..8).await.unwrap(), "the plan");
    assert!(phone.safety_number(bob.account()).await.unwrap().is_verified);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_6_2_recovery_applies_later_deletions_and_marks_the_gap() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (_, at_bob) = encrypted_direct(&alice, &bob).await;
    say(&at_bob, "one").await;
    let code = alice.create_recovery_code().await.unwrap();
    let two = say(&at_bob, "two").await;
    let three = say(&at_bob, "three").await;
    posted(at_bob.edit(two, "two again").await.unwrap()).await;
    assert_eq!(alice.renew_recovery().await.unwrap().messages, 3);
    alice.log_out().await.unwrap();
    say(&at_bob, "missed").await;
    posted(at_bob.delete(two).await.unwrap()).await;
    say(&at_bob, "missed too").await;

    let new = world.log_in("alice", "new").await;
    assert!(!new.recovery_status().await.unwrap().unwrap().is_renewed_here);
    new.use_code(&code).await.unwrap();
    let at_new = open(&new, at_bob.id()).await;
    assert_eq!(shown(&at_new).await, ["one", "<deleted>", "three", "<before>"]);
    let events = at_new.events_after(Seq(0), 100).await.unwrap();
    assert!(events.iter().all(|stored| !stored.event.body.starts_with(b"two")));

    say(&at_bob, "four").await;
    posted(at_bob.delete(three).await.unwrap()).await;
    let all = ["one", "<deleted>", "<deleted>", "<before>", "four"];
    shows(&at_new, &all).await;
    new.use_code(&code).await.unwrap();
    assert_eq!(shown(&at_new).await, all, "a second import changes nothing");

    // The marker of this device passes on to the next one.
    let third = world.log_in("alice", "third").await;
    link(&new, &third).await;
    assert_eq!(shown(&open(&third, at_bob.id()).await).await, all);
    assert!(third.recovery_status().await.unwrap().unwrap().is_renewed_here);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_code_never_gets_the_identity_of_a_later_reset() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let code = alice.create_recovery_code().await.unwrap();
    alice.reset_encryption().await.unwrap();
    assert_fails(alice.renew_recovery().await, ErrorKind::Refused, "does not know the history code");
    alice.use_code(&code).await.unwrap();
    assert_fails(alice.renew_recovery().await, ErrorKind::Refused, "does not know the history code");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_import_of_a_long_log_ends_by_itself() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (_, at_bob) = encrypted_direct(&alice, &bob).await;
    // The newest chunk is small, so the interruption falls between the two.
    let text = |at: usize| format!("{at} {}", "long ".repeat(if at < 30 { 2_000 } else { 1 })).trim().to_owned();
    let mut texts: Vec<String> = (0..300).map(text).collect();
    let seqs = say_all(&at_bob, &texts).await;
    let code = alice.create_recovery_code().await.unwrap();
    alice.close().await;
    say(&at_bob, "missed").await;
    for at in [3, 290] {
        posted(at_bob.delete(seqs[at]).await.unwrap()).await;
        texts[at] = "<deleted>".to_owned();
    }
    texts.push("<before>".to_owned());

    let new = world.log_in("alice", "new").await;
    let mut import = Box::pin(new.use_code(&code));
    let is_halfway = || new.history_progress().is_some_and(|it| it.step == HistoryStep::Receiving && it.done > 150_000);
    let halfway = std::future::poll_fn(|context| {
        assert!(import.as_mut().poll(context).is_pending(), "the import has ended too early");
        if is_halfway() { Poll::Ready(()) } else { Poll::Pending }
    });
    within_timeout("the first chunk", halfway).await;
    drop(import);
    let partly = shown(&open(&new, at_bob.id()).await).await;
    assert!(partly.len() > 200 && partly[0] == "<before>" && texts.ends_with(&partly[1..]), "{partly:?}");
    assert_no_keys(new.renew_recovery().await);
    new.close().await;
    super::codes::assert_no_secret_of(&code, &world.path("new"));

    let new = world.reopen("new").await;
    let at_new = open(&new, at_bob.id()).await;
    shows(&at_new, &lines(&texts)).await;
    assert_eq!(at_new.summary().unwrap().unread, 298);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_6_1_an_import_keeps_what_the_device_has_opened() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (_, at_bob) = encrypted_direct(&alice, &bob).await;
    say(&at_bob, "old").await;
    let code = alice.create_recovery_code().await.unwrap();
    let new = world.log_in("alice", "new").await;
    new.reset_encryption().await.unwrap();
    say(&at_bob, "new").await;
    let at_new = open(&new, at_bob.id()).await;
    shows(&at_new, &["<before>", "new"]).await;

    let third = world.log_in("alice", "third").await;
    assert_fails(third.use_code(&code).await, ErrorKind::Refused, "were reset after this code");
    link(&new, &third).await;
    third.use_code(&code).await.unwrap();
    assert_eq!(shown(&open(&third, at_bob.id()).await).await, ["old", "new"]);
    // This archive has a marker where the device has a text.
    link(&new, &third).await;
    assert_eq!(shown(&open(&third, at_bob.id()).await).await, ["old", "new"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_used_or_expired_code_has_its_own_error() {
    let mut world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let second = world.log_in("alice", "second").await;
    let third = world.log_in("alice", "third").await;
    assert_no_keys(third.create_link_code().await);
    assert_no_keys(third.create_recovery_code().await);
    let (used, _) = link(&alice, &second).await;
    assert_fails(third.use_code(&used).await, ErrorKind::NotFound, "already used");
    assert_fails(third.use_code(&used[1..]).await, ErrorKind::InvalidInput, "this one has 27");
    assert_fails(third.use_code(&Code([7; 16]).to_string()).await, ErrorKind::NotFound, "no such code");

    let cancelled = alice.create_link_code().await.unwrap();
    assert_fails(bob.use_code(&cancelled).await, ErrorKind::NotFound, "another account");
    let (sent, ()) = tokio::join!(alice.send_history(&cancelled), async {
        alice.cancel_link_code(&cancelled).await.unwrap();
    });
    assert_fails(sent, ErrorKind::NotFound, "cancelled");

    let replaced = alice.create_recovery_code().await.unwrap();
    let removed = second.accepting(Risk::HistoryLoss).create_recovery_code().await.unwrap();
    assert_fails(third.use_code(&replaced).await, ErrorKind::NotFound, "replaced");
    assert_no_keys(alice.renew_recovery().await);
    alice.accepting(Risk::HistoryLoss).remove_recovery_code().await.unwrap();
    assert_fails(third.use_code(&removed).await, ErrorKind::NotFound, "removed");
    assert_fails(second.renew_recovery().await, ErrorKind::NotFound, "no history code");

    let expired = alice.create_link_code().await.unwrap();
    block_in_place(|| {
        world.server.terminate();
        world.server.restart_with_clock_ahead(Duration::from_secs(11 * 60));
    });
    assert_fails(third.use_code(&expired).await, ErrorKind::NotFound, "expired");
    assert_eq!(third.device_keys(), EncryptionStatus::Off);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_device_renews_an_archive_of_yesterday() {
    let mut world = World::start();
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    let id = at_alice.id();
    let code = alice.create_recovery_code().await.unwrap();
    let before = alice.recovery_status().await.unwrap().unwrap();
    alice.close().await;
    block_in_place(|| {
        world.server.terminate();
        world.server.restart_with_clock_ahead(Duration::from_secs(25 * 3_600));
    });
    say(&at_bob, "later").await;
    let alice = world.reopen("alice").await;
    until("the renewal", async || alice.recovery_status().await.unwrap() != Some(before)).await;
    let new = world.log_in("alice", "new").await;
    new.use_code(&code).await.unwrap();
    assert_eq!(shown(&open(&new, id).await).await, ["later"]);
}

pub(super) fn has_bytes(path: &Path, wanted: &[u8]) -> bool {
    match std::fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| has_bytes(&entry.unwrap().path(), wanted)),
        Err(_) => {
            path.is_file() && std::fs::read(path).is_ok_and(|all| all.windows(wanted.len()).any(|at| at == wanted))
        }
    }
}

pub(super) async fn session_of(world: &World, handle: &str) -> Session {
    let (credentials, token) = rove_tests::people::logged_in(&world.server, handle).await;
    Person { credentials, token }.connect(&world.server).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_3_1_only_its_account_gets_an_archive_and_it_has_no_text() {
    const SECRET: &str = "qv7Lz1xW9pKd3RtY";
    let mut world = World::start_with(&[("ROVE_ACCOUNTS_ERASE_AFTER_DAYS", "0")]);
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    say(&at_alice, SECRET).await;
    say(&at_bob, "of bob").await;
    let code = Code::parse(&alice.create_recovery_code().await.unwrap()).unwrap();
    let get = GetVault::new(Some(code.key(&rove_mls::OpenMls::new()).unwrap().id)).encode_body();
    let mut own = session_of(&world, "alice").await;
    let mut other = session_of(&world, "bob").await;
    let vault = Vault::decode_body(own.request(Method::GetVault, get.clone()).await.body).unwrap();
    let part = GetArchive::new(vault.archive, 0).encode_body();
    let archive = own.request(Method::GetArchive, part.clone()).await.body;
    for (method, body) in [(Method::GetVault, get), (Method::GetArchive, part)] {
        assert_eq!(other.request(method, body).await.code, ErrorCode::NotFound);
    }

    let dir = world.server.dir().to_owned();
    assert!(has_bytes(&dir, &archive[8..40]), "the search finds the archive");
    for secret in [SECRET.as_bytes(), &code.0, code.to_string().as_bytes()] {
        assert!(!has_bytes(&dir, secret));
    }

    // An account that was erased after the archive loses its texts in the import.
    bob.accepting(Risk::HistoryLoss).delete_account(Proof::Password(PASSWORD.to_owned())).await.unwrap();
    until("the erasure", async || shown(&at_alice).await != [SECRET, "of bob"]).await;
    block_in_place(|| {
        world.server.kill();
        world.server.restart();
    });
    let new = world.log_in("alice", "new").await;
    new.use_code(&code.to_string()).await.unwrap();
    let at_new = shown(&open(&new, at_alice.id()).await).await;
    assert!(at_new[0] == SECRET && at_new == shown(&at_alice).await, "{at_new:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_links_a_device_and_recovers_the_history() {
    let world = World::start();
    let alice = Rove::sign_up(&world.server, world.dir.path(), "alice");
    let json = |rove: &Rove, line: &str| serde_json::from_str::<Value>(&rove.prints(line)).unwrap();
    alice.fails("encryption link", 5, "rove encryption on");
    alice.prints("encryption on");
    alice.prints("new-group Diary --encrypted");
    alice.posts("send #Diary first day");
    let [second, third] =
        ["second", "third"].map(|it| Rove::log_in(&world.server, &world.dir.path().join(it), "alice"));

    let mut link = Rove::at(world.dir.path().join("alice")).with_arguments(&["encryption", "link", "--json"]);
    let mut link = link.stdout(Stdio::piped()).spawn().unwrap();
    let mut printed = BufReader::new(link.stdout.take().unwrap()).lines();
    let mut next = || serde_json::from_str::<Value>(&block_in_place(|| printed.next()).unwrap().unwrap()).unwrap();
    let code = next()["code"].as_str().unwrap().replace('-', " ");
    assert!(second.prints(&format!("encryption use-code {code}")).contains("1 message of 1 encrypted conversation"));
    assert_eq!(next()["messages"], 1);
    assert!(block_in_place(|| link.wait()).unwrap().success());
    assert!(second.prints("history #Diary").contains("alice: first day"));
    third.fails(&format!("encryption use-code {code}"), 5, "already used");

    assert_eq!(json(&second, "encryption recovery --json")["exists"], false);
    let code = second.prints("encryption recovery new");
    second.fails("encryption recovery new", 2, "--yes");
    second.posts("send #Diary second day");
    assert_eq!(json(&second, "encryption recovery renew --json")["messages"], 2);
    third.prints(&format!("encryption use-code {}", code.trim()));
    assert!(third.prints("history #Diary").ends_with("alice: second day\n"));
    assert_eq!(json(&third, "encryption recovery status --json")["renewed_here"], true);
    assert_eq!(json(&third, "encryption recovery remove --yes --json")["exists"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_keeps_messages_that_have_only_the_servers_retention() {
    // This release gives each message the period as its expiry.
    let dir = tempfile::tempdir().unwrap();
    let last = rove_tests::server::other_release("last");
    let builder = rove_tests::Server::builder(&dir.path().join("node")).program(&last).variable("ROVE_KEEP_DAYS", "30");
    std::fs::create_dir(dir.path().join("node")).unwrap();
    let world = World { server: tokio::task::block_in_place(|| builder.start()), dir };
    let alice = world.keyed("alice").await;
    let bob = world.keyed("bob").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    for (text, expires_s) in [("kept", None), ("short timer", Some(3_600)), ("long timer", Some(90 * 86_400))] {
        let options = PostOptions { expires_s, ..PostOptions::default() };
        let seq = posted(at_bob.post_with("first", options).await.unwrap()).await;
        posted(at_bob.edit(seq, text).await.unwrap()).await;
    }
    shows(&at_alice, &["kept", "short timer", "long timer"]).await;

    let phone = world.log_in("alice", "phone").await;
    assert_eq!(link(&alice, &phone).await.1.messages, 1);
    let at_phone = open(&phone, at_bob.id()).await;
    assert_eq!(shown(&at_phone).await, ["kept"]);
    let kept = posted_items(&at_phone).await.into_iter().find(|item| item.text().is_some()).unwrap();
    assert_eq!(kept.expires_ms, Some(kept.time_ms + 30 * 86_400_000));
}
