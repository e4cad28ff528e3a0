//! What the commands of `rove` say about plain messages, other keys and readers.

use rove_tests::Rove;
use serde_json::Value;

use super::*;
use crate::messages::healing::{back_up, restore};

pub(super) fn keyed<const N: usize>(world: &World, handles: [&str; N]) -> [Rove; N] {
    handles.map(|handle| {
        let rove = Rove::sign_up(&world.server, world.dir.path(), handle);
        rove.prints("encryption on");
        rove
    })
}

pub(super) fn last_json(rove: &Rove, line: &str) -> Value {
    serde_json::from_str(rove.prints(&format!("{line} --json")).lines().last().unwrap()).unwrap()
}

/// Returns the standard error of a command that succeeds.
pub(super) fn warnings(rove: &Rove, line: &str) -> String {
    String::from_utf8(rove.run(line, 0).stderr).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_mark_plain_and_unverified_messages() {
    let world = World::start();
    let [alice, bob] = keyed(&world, ["alice", "bob"]);
    let root = bob.posts("send alice early");
    bob.posts(&format!("edit alice {root} earlier"));
    alice.posts(&format!("send bob --thread {root} indeed"));
    assert!(!alice.prints("history bob").contains("encrypted"));
    alice.prints("encrypt bob");
    alice.posts("send bob secret");
    for line in ["history bob", "search earlier --remote", "threads"] {
        assert!(alice.prints(line).contains("[not encrypted] bob: earl"), "{}", alice.prints(line));
    }
    let history = alice.prints("history bob");
    assert!(history.contains("[not encrypted] bob edited") && !history.contains("] alice: secret"), "{history}");
    assert_eq!(last_json(&alice, "search earlier --remote")["encrypted"], false);
    assert_eq!(last_json(&alice, "search secret --remote")["encrypted"], true);

    let number = last_json(&bob, "safety-number alice");
    alice.prints(&format!("safety-number bob --verify {}", number["digits"].as_str().unwrap()));
    bob.prints("encryption reset --yes");
    bob.posts("send alice doubtful");
    let history = alice.prints("history bob");
    assert!(history.contains("! Warning: The safety number of bob changed"), "{history}");
    assert!(history.ends_with("[unverified keys] bob: doubtful\n"), "{history}");
    assert!(alice.prints("list").contains("last message: unverified keys] doubtful"));
    for message in [&last_json(&alice, "history bob"), &last_json(&alice, "list")["last"]] {
        assert!(message["encrypted"] == true && message["unverified"] == true, "{message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_posts_warns_about_its_readers() {
    let world = World::start();
    let [alice, bob, eve] = keyed(&world, ["alice", "bob", "eve"]);
    alice.prints("new-group Plans bob --encrypted");
    assert_eq!(warnings(&alice, "send #Plans one"), "");
    let seq = bob.posts("send #Plans two");
    let number = last_json(&alice, "safety-number bob");
    bob.prints(&format!("safety-number alice --verify {}", number["digits"].as_str().unwrap()));
    alice.prints("members #Plans add eve");
    assert_eq!(
        warnings(&bob, "send #Plans three --yes"),
        "rove: warning: you have verified all readers of this group except the new reader eve\n\
         rove: Warning: New reader: eve can read new messages\n"
    );
    assert_eq!(warnings(&bob, "send #Plans four"), "");

    // A command that prints no notices does not use up the warning.
    eve.prints("encryption reset --yes");
    eve.posts("send #Plans five");
    bob.prints("list");
    assert_eq!(warnings(&bob, "send #Plans six"), "rove: Warning: The safety number of eve changed\n");

    eve.prints("log-out --yes");
    let file = world.dir.path().join("map.txt");
    std::fs::write(&file, "north").unwrap();
    for line in [
        "send #Plans seven".to_owned(),
        format!("send #Plans --file {}", file.display()),
        format!("edit #Plans {seq} eight"),
        format!("forward #Plans {seq} #Plans"),
    ] {
        let said = warnings(&bob, &line);
        assert!(said.contains("eve has no device") && !said.contains("alice"), "{line}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_later_program_sends_a_post_that_waits_for_the_user() {
    let world = World::start();
    let [alice, bob, eve] = keyed(&world, ["alice", "bob", "eve"]);
    let verify = |handle: &str| {
        let number = last_json(&bob, &format!("safety-number {handle}"));
        bob.prints(&format!("safety-number {handle} --verify {}", number["digits"].as_str().unwrap()));
    };
    alice.prints("new-group Plans bob --encrypted");
    bob.posts("send #Plans one");
    verify("alice");
    alice.prints("members #Plans add eve");

    let chat = rove_tests::people::open(StoreLocation::File(world.dir.path().join("bob/rove.db"))).await;
    chat.ask_about_readers(true).await.unwrap();
    let id = chat.conversation_list()[0].id;
    drop(open(&chat, id).await.post("doubtful").await.unwrap());
    until("the question", async || !chat.readers(id).unaccepted.is_empty()).await;
    chat.close().await;

    bob.fails("send #Plans later", 2, "new reader eve");
    assert!(!eve.prints("history #Plans").contains("doubtful"));
    verify("eve");
    let history = eve.prints("history #Plans");
    assert!(history.contains("bob: doubtful") && history.ends_with("bob: later\n"), "{history}");

    // A script that has only its own post waits for the next reader too.
    let [fred] = keyed(&world, ["fred"]);
    alice.prints("members #Plans add fred");
    bob.fails("send #Plans last", 2, "--yes");
    bob.prints("history #Plans");
    assert!(!fred.prints("history #Plans").contains("last"));
    assert!(warnings(&bob, "send #Plans last --yes").contains("new reader fred"));
    assert_eq!(fred.prints("history #Plans").matches("bob: last").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_ends_no_timer_and_warns_of_a_removed_member() {
    let mut world = World::start();
    let [alice, _] = keyed(&world, ["alice", "eve"]);
    alice.prints("new-group Plans eve --encrypted");
    alice.posts("send #Plans one");
    back_up(&world.server, world.dir.path());
    alice.prints("members #Plans remove eve");
    alice.prints("settings #Plans --keep 1h");
    alice.posts("send #Plans two");
    restore(&mut world.server, world.dir.path());
    assert!(warnings(&alice, "send #Plans three").contains("New reader: eve"));
    let last = last_json(&alice, "history #Plans");
    assert!(last["text"] == "three" && last["expires_s"] == 3_600, "{last}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_returns_seals_no_timer_that_has_ended() {
    let world = World::start();
    let [alice, bob] = keyed(&world, ["alice", "bob"]);
    alice.prints("new-group Plans bob --encrypted");
    alice.prints("settings #Plans --keep 1h");
    bob.posts("send #Plans one");
    alice.prints("members #Plans remove bob");
    alice.prints("settings #Plans --keep forever");
    alice.prints("members #Plans add bob");
    bob.prints("history #Plans");
    bob.posts("send #Plans two");
    assert_eq!(warnings(&alice, "send #Plans three"), "");
    let history = alice.prints("history #Plans --json");
    let two: Value = serde_json::from_str(history.lines().find(|line| line.contains(r#""two""#)).unwrap()).unwrap();
    assert!(two["expires_s"].is_null() && two["history"].is_null(), "{two}");
}
