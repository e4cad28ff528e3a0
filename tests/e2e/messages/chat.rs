//! Two people chat. The client's socket changes, the server restarts, and a store is restored from
//! an old copy.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::print_stderr,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::Role;
use rove_client::{Client, Content, Conversation, Options, Outcome, StoreLocation, Wanted};
use rove_tests::people::{self, alice_and_bob};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Rove, Server, until, within_timeout};

async fn both_open(alice: &Client, bob: &Client, id: ConversationId) -> (Conversation, Conversation) {
    let (a, b) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    (a.expect("alice is a member"), b.expect("bob is a member"))
}

#[tokio::test]
async fn both_clients_read_all_messages_in_the_same_order() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let (at_alice, at_bob) = both_open(&alice, &bob, id).await;
    let mut last = Seq(0);
    for round in 0..20 {
        last = say(&at_alice, &format!("ping {round}")).await;
        last = last.max(say(&at_bob, &format!("pong {round}")).await);
    }
    wait_for_events(&at_alice, last).await;
    wait_for_events(&at_bob, last).await;
    let expected: Vec<_> = (0..20).flat_map(|n| [format!("ping {n}"), format!("pong {n}")]).collect();
    assert_eq!(texts(&at_alice).await, expected);
    assert_eq!(texts(&at_bob).await, expected);
}

#[tokio::test]
async fn a_session_survives_a_change_of_socket() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let (at_alice, at_bob) = both_open(&alice, &bob, id).await;
    let mut handles = Vec::new();
    for number in 0..200 {
        if number % 50 == 25 {
            alice.network_changed(None).expect("a new socket");
        }
        handles.push(at_alice.post(&format!("{number}")).await.expect("the outbox is not full"));
    }
    let mut last = Seq(0);
    for handle in handles {
        let outcome = within_timeout("the acknowledgement", handle.outcome()).await.expect("the client is running");
        let Outcome::Posted { seq, .. } = outcome else { panic!("{outcome:?}") };
        assert!(seq > last, "the posts are in order");
        last = seq;
    }
    wait_for_events(&at_bob, last).await;
    assert_eq!(texts(&at_bob).await, (0..200).map(|n| n.to_string()).collect::<Vec<_>>());
    assert_eq!((alice.stats().rebinds, alice.stats().reconnects), (4, 0));
}

#[tokio::test]
async fn an_idle_client_accepts_a_new_socket_of_either_ip_version() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let (at_alice, at_bob) = both_open(&alice, &bob, id).await;
    say(&at_alice, "from the first socket").await;
    for turn in 0..3 {
        let ipv4 = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        alice.network_changed(Some(ipv4)).unwrap();
        say(&at_alice, &format!("{turn}: from an IPv4 socket")).await;
        alice.network_changed(None).unwrap();
        let last = say(&at_alice, &format!("{turn}: from one of its own")).await;
        wait_for_events(&at_bob, last).await;
    }
    assert_eq!((alice.stats().rebinds, alice.stats().reconnects), (6, 0));
}

#[tokio::test]
async fn clients_resume_when_the_server_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let (at_alice, at_bob) = both_open(&alice, &bob, id).await;
    say(&at_alice, "before").await;
    server.kill();
    let offline = at_alice.post("while it was away").await.expect("the outbox accepts posts offline");
    server.restart();
    _ = within_timeout("the acknowledgement", offline.outcome()).await.expect("the client is running");
    let last = say(&at_bob, "after").await;
    wait_for_events(&at_alice, last).await;
    wait_for_events(&at_bob, last).await;
    assert_eq!(texts(&at_alice).await, ["before", "while it was away", "after"]);
    assert_eq!(texts(&at_bob).await, ["before", "while it was away", "after"]);
}

#[tokio::test]
async fn a_store_restored_from_an_old_copy_loses_and_duplicates_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let bob = people::sign_up(&server, "bob").await;
    let store = dir.path().join("alice.db");
    let alice = people::sign_up_with(&server, "alice", StoreLocation::File(store.clone())).await;
    let id = alice.create_direct("bob").await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    say(&at_alice, "one").await;
    drop(at_alice);
    alice.close().await;

    let backup = std::fs::read(&store).unwrap();
    let alice = people::open(StoreLocation::File(store.clone())).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    say(&at_alice, "two").await;
    drop(at_alice);
    alice.close().await;

    std::fs::write(&store, backup).unwrap();
    let alice = people::open(StoreLocation::File(store)).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    let last = say(&at_alice, "three").await;
    let at_bob = bob.open_conversation(id).await.unwrap();
    wait_for_events(&at_bob, last).await;
    wait_for_events(&at_alice, last).await;
    assert_eq!(texts(&at_bob).await, ["one", "two", "three"]);
    assert_eq!(texts(&at_alice).await, ["one", "two", "three"]);
}

#[tokio::test]
async fn a_deleted_message_is_gone_from_the_files_of_clients() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let file = |name: &str| StoreLocation::File(dir.path().join(name));
    let alice = people::sign_up_with(&server, "alice", file("alice.db")).await;
    let bob = people::sign_up_with(&server, "bob", file("bob.db")).await;
    let id = alice.create_direct("bob").await.unwrap();
    let (at_alice, at_bob) = both_open(&alice, &bob, id).await;
    let seq = say(&at_alice, "the word is xylophone").await;
    say(&at_bob, "which word?").await;
    let edit = at_alice.edit(seq, "the word is glockenspiel").await.unwrap();
    _ = within_timeout("the edit", edit.outcome()).await.unwrap();
    wait_for_events(&at_bob, seq.next().next()).await;
    assert_eq!(bob.search(Wanted::new("glockenspiel")).await.unwrap().len(), 1);

    let deletion = at_alice.delete(seq).await.unwrap();
    _ = within_timeout("the deletion", deletion.outcome()).await.unwrap();
    let last = say(&at_alice, "never mind").await;
    wait_for_events(&at_bob, last).await;
    // A new device receives the log without the texts.
    let phone =
        Client::log_in(&server.address(), "bob", people::PASSWORD, Options::new(file("phone.db"))).await.unwrap();
    let at_phone = phone.open_conversation(id).await.unwrap();
    wait_for_events(&at_phone, last).await;
    for conversation in [&at_alice, &at_bob, &at_phone] {
        let items = conversation.items_before(last.next(), 10).await.unwrap();
        assert!(items.iter().any(|item| item.seq == Some(seq) && item.content == Content::Deleted), "{items:?}");
    }
    drop((at_alice, at_bob, at_phone));
    for client in [alice, bob, phone] {
        client.close().await;
    }
    for name in ["alice.db", "bob.db", "phone.db"] {
        let bytes = std::fs::read(dir.path().join(name)).unwrap();
        let has = |word: &str| bytes.windows(word.len()).any(|part| part == word.as_bytes());
        assert!(has("never mind") && !has("xylophone") && !has("glockenspiel"), "{name}");
    }
}

#[tokio::test]
async fn a_full_outbox_and_a_wrong_certificate_are_typed_errors() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let (alice, _bob, id) = alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    server.kill();
    let mut accepted = 0;
    let refused = loop {
        match at_alice.post("again").await {
            Ok(_) => accepted += 1,
            Err(error) => break error,
        }
    };
    assert!(matches!(refused, rove_client::Error::OutboxFull { limit } if limit == accepted), "{refused}");
    server.restart();
    wait_for_events(&at_alice, Seq(accepted as u64 + 1)).await;

    let mut stranger = server.address();
    stranger.trust = rove_client::Trust::Pins(vec![[1; 32]]);
    let options = rove_client::Options::new(StoreLocation::Memory);
    let error = Client::sign_up(&stranger, "carol", people::PASSWORD, options).await.expect_err("not the pinned key");
    assert!(matches!(error, rove_client::Error::Tls(_)), "{error}");
}

/// Signs up `handle` with a profile of the terminal client. Returns the directory of the profile.
pub(crate) async fn profile(server: &Server, dir: &Path, handle: &str) -> PathBuf {
    let profile = dir.join(format!("profile-{handle}"));
    std::fs::create_dir(&profile).unwrap();
    people::sign_up_with(server, handle, StoreLocation::File(profile.join("rove.db"))).await.close().await;
    profile
}

fn rove(profile: &Path, arguments: &[&str]) -> Command {
    let mut command = Rove::at(profile).with_arguments(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Waits for the end of a command. Returns its exit code and its standard error.
async fn ended(child: Child) -> (Option<i32>, String) {
    let output = tokio::task::spawn_blocking(move || child.wait_with_output());
    let output = within_timeout("the end of rove", output).await.unwrap().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[tokio::test]
async fn a_message_to_a_handle_does_not_go_to_a_group_of_that_title() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let (erin, mallory) = tokio::join!(people::sign_up(&server, "erin"), people::sign_up(&server, "mallory"));
    let account = mallory.find_accounts(&["alice"]).await.unwrap()[0].account;
    let trap = mallory.create_group("erin", &[account]).await.unwrap();
    let send = |target: &str, text: &str| ended(rove(&alice, &["send", target, text]).spawn().unwrap());

    assert_eq!(send("#erin", "for the group").await, (Some(0), String::new()));
    assert_eq!(send("erin", "for which").await.0, Some(2));
    assert_eq!(send("@erin", "for erin").await, (Some(0), String::new()));
    let direct = erin.create_direct("alice").await.unwrap();
    let at_erin = erin.open_conversation(direct).await.unwrap();
    let last = say(&at_erin, "thanks").await;
    wait_for_events(&at_erin, last).await;
    assert_eq!(texts(&at_erin).await, ["for erin", "thanks"]);

    let second = mallory.create_group("erin", &[account]).await.unwrap();
    // `list` adds the second group to the profile.
    assert_eq!(ended(rove(&alice, &["list"]).spawn().unwrap()).await, (Some(0), String::new()));
    let (code, error) = send("#erin", "for which").await;
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains(&trap.to_string()) && error.contains(&second.to_string()), "{error}");
    assert_eq!(send(&trap.to_string(), "for the first").await, (Some(0), String::new()));
    let at_mallory = mallory.open_conversation(trap).await.unwrap();
    let last = say(&at_mallory, "the end").await;
    wait_for_events(&at_mallory, last).await;
    assert_eq!(texts(&at_mallory).await, ["for the group", "for the first", "the end"]);
}

/// Waits for the end of a command that succeeds. Returns its standard output.
async fn output_of(mut command: Command) -> String {
    let output = tokio::task::spawn_blocking(move || command.output());
    let output = within_timeout("the end of rove", output).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn a_bare_title_reaches_a_joined_group_if_no_account_has_the_name() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    let alice = profile(&server, dir.path(), "alice").await;
    let (bob, mallory) = tokio::join!(people::sign_up(&server, "bob"), people::sign_up(&server, "mallory"));
    let account = bob.find_accounts(&["alice"]).await.unwrap()[0].account;
    let send = |target: &str, text: &str| ended(rove(&alice, &["send", target, text]).spawn().unwrap());
    let accept = async |id: ConversationId| output_of(rove(&alice, &["accept", &id.to_string()])).await;
    let invite = async |by: &Client, title: &str| {
        let id = by.create_group(title, &[account]).await.unwrap();
        let requests = || output_of(rove(&alice, &["requests", "--json"]));
        until("the invitation", async || requests().await.contains(&id.to_string())).await;
        id
    };

    let lunch = invite(&bob, "Lunch").await;
    let (code, error) = send("Lunch", "while invited").await;
    assert_eq!(code, Some(2), "{error}");
    accept(lunch).await;
    // The invitation of a stranger neither gets the message nor makes the title ambiguous.
    let trap = invite(&mallory, "Lunch").await;
    assert_eq!(send("Lunch", "at noon").await, (Some(0), String::new()));
    assert!(output_of(rove(&alice, &["history", "Lunch"])).await.contains("at noon"));
    let mut tail = rove(&alice, &["tail", "Lunch", "--after", "0"]).spawn().unwrap();
    let mut lines = BufReader::new(tail.stdout.take().unwrap()).lines();
    let shown = tokio::task::spawn_blocking(move || lines.any(|line| line.unwrap().contains("at noon")));
    assert!(within_timeout("the message", shown).await.unwrap(), "`rove tail` ended before the message");
    // An error means that the closed pipe has already ended the command.
    _ = tail.kill();
    ended(tail).await;
    assert_ne!(send("@Lunch", "for an account").await.0, Some(0));

    accept(trap).await;
    let (code, error) = send("Lunch", "for which").await;
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains(&lunch.to_string()) && error.contains(&trap.to_string()), "{error}");
    output_of(rove(&alice, &["leave", &trap.to_string()])).await;
    assert_eq!(send("Lunch", "after leaving the other").await, (Some(0), String::new()));

    // The name of a renamed group does not pass to a stranger.
    output_of(rove(&alice, &["new-group", "Ops"])).await;
    assert_eq!(send("ops", "for the group").await, (Some(0), String::new()));
    let _stranger = people::sign_up(&server, "ops").await;
    output_of(rove(&alice, &["settings", "#Ops", "--title", "Ops team"])).await;
    assert_eq!(send("ops", "the root password").await.0, Some(2));

    // A name that fits an account and a joined group reaches neither.
    accept(invite(&mallory, "bob").await).await;
    assert_eq!(send("bob", "for which").await.0, Some(2));
    assert_eq!(send("@bob", "for bob").await, (Some(0), String::new()));
    let direct = bob.create_direct("alice").await.unwrap();
    for (id, expected) in [(lunch, &["at noon", "after leaving the other", "end"][..]), (direct, &["for bob", "end"])] {
        let at_bob = bob.open_conversation(id).await.unwrap();
        wait_for_events(&at_bob, say(&at_bob, "end").await).await;
        assert_eq!(texts(&at_bob).await, expected);
    }
}

#[tokio::test]
async fn every_command_of_a_logged_out_device_ends_with_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let _bob = people::sign_up(&server, "bob").await;
    assert_eq!(ended(rove(&alice, &["send", "bob", "hello"]).spawn().unwrap()).await, (Some(0), String::new()));
    let options = Options::new(StoreLocation::Memory);
    let other = Client::log_in(&server.address(), "alice", people::PASSWORD, options).await.unwrap();

    let mut tail = rove(&alice, &["tail", "bob", "--json", "--after", "0"]).spawn().unwrap();
    let mut lines = BufReader::new(tail.stdout.take().unwrap());
    let greeted = tokio::task::spawn_blocking(move || {
        let mut line = String::new();
        while !line.contains("hello") {
            line.clear();
            assert!(lines.read_line(&mut line).unwrap() > 0, "`rove tail` ended before the message");
        }
        lines
    });
    // The reader stays open: without it, `rove` would end for another reason.
    let _lines = within_timeout("the message", greeted).await.unwrap();
    for device in other.devices().await.unwrap() {
        if device.device != other.device() {
            other.revoke_device(device.device).await.unwrap();
        }
    }
    let signed_out = |(code, error): (Option<i32>, String)| {
        assert_eq!(code, Some(3), "{error}");
        assert!(error.contains("logged out") && error.contains("log in again"), "{error}");
    };
    signed_out(ended(tail).await);
    for arguments in [&["send", "bob", "more"][..], &["tail", "bob"], &["list"], &["trace"]] {
        signed_out(ended(rove(&alice, arguments).spawn().unwrap()).await);
    }
}

#[tokio::test]
async fn the_last_owner_must_name_another_one_to_leave_a_group() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let bob = people::sign_up(&server, "bob").await;
    assert_eq!(ended(rove(&alice, &["new-group", "Lunch", "bob"]).spawn().unwrap()).await, (Some(0), String::new()));
    let leave = |arguments: &[&str]| ended(rove(&alice, &[&["leave"], arguments].concat()).spawn().unwrap());

    let (code, error) = leave(&["Lunch"]).await;
    assert!(code == Some(2) && error.contains("'#Lunch'"), "{code:?} {error}");
    let (code, error) = leave(&["#Lunch"]).await;
    assert!(code == Some(5) && error.contains("--owner"), "{code:?} {error}");
    assert_eq!(leave(&["#Lunch", "--owner", "bob"]).await, (Some(0), String::new()));
    assert_eq!(leave(&["#Lunch"]).await, (Some(0), String::new()), "leaving again has no effect");

    bob.synced().await.unwrap();
    let id = bob.conversation_list()[0].id;
    let details = bob.details(id, AccountId(0)).await.unwrap();
    assert_eq!(details.members, [(bob.account(), Role::Owner)]);
}

#[tokio::test]
async fn search_finds_messages_without_a_server() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let _bob = people::sign_up(&server, "bob").await;
    for text in ["The boat leaves at noon", "Bring a hat"] {
        assert_eq!(ended(rove(&alice, &["send", "bob", text]).spawn().unwrap()).await, (Some(0), String::new()));
    }
    // After this command, the device has all messages.
    assert_eq!(ended(rove(&alice, &["history", "bob"]).spawn().unwrap()).await, (Some(0), String::new()));
    drop(server);
    let search = |words: &[&str]| {
        let mut command = rove(&alice, &[&["search", "--json"], words].concat());
        tokio::task::spawn_blocking(move || command.output().unwrap())
    };
    let output = within_timeout("the search", search(&["BOAT", "noo"])).await.unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let found: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one line");
    assert_eq!((&found["text"], &found["name"]), (&"The boat leaves at noon".into(), &"bob".into()));
    assert_eq!(found["excerpt"][1], serde_json::json!({ "text": "boat", "match": true }));
    assert_eq!(within_timeout("the search", search(&["cat"])).await.unwrap().status.code(), Some(1));
}
