//! The commands of `rove` that act on messages and members.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::Seq;
use rove_client::{Content, Conversation, TimelineItem};
use rove_client_core::storage::store::Fact;
use rove_protocol::registry::PostExtension;
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Rove, Server};
use serde_json::Value;

/// Returns the newest item after the event `seq` has arrived.
async fn newest(conversation: &Conversation, seq: Seq) -> TimelineItem {
    wait_for_events(conversation, seq).await;
    conversation.items(1).await.unwrap().pop().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn history_that_the_device_lacks_is_an_error_without_the_server() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let [alice, _] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    alice.posts("send bob one");
    alice.posts("send bob two");
    let other = Rove::log_in(&server, &dir.path().join("other"), "alice");
    other.prints("list");
    let carla = Rove::sign_up(&server, dir.path(), "carla");
    server.kill();
    // `sign-up` does not wait for the list, which may still have arrived before its end.
    crate::store::set_fact(&carla.profile.join("rove.db"), &Fact::AwaitsList(true));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            carla.fails("list --wait 1", 4, "cannot load them");
            assert_eq!(carla.prints("list --wait 0"), "");
            carla.fails("history #Plans", 4, "does not know a group with the title");
        });
        scope.spawn(|| other.fails("history bob --before 3", 4, "not on this device"));
        assert!(alice.prints("history bob").contains("one"));
        assert!(alice.prints("list --wait 1").contains("bob"));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_list_that_was_loaded_needs_no_server() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    alice.prints("list");
    server.kill();
    assert_eq!(alice.prints("list --wait 1"), "");

    // Releases before 0.1.2 have no such row for an empty account.
    crate::store::delete_fact(&alice.profile.join("rove.db"), &Fact::AwaitsList(false));
    assert_eq!(alice.prints("list --wait 1 --archived --json"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_writes_and_reads_threads_and_mentions() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let root = alice.posts("send bob building");
    bob.posts("send alice elsewhere");
    let reply = alice.posts(&format!("send bob --thread {root} --format --automatic --expires 2h **done** @bob"));
    bob.posts(&format!("react alice {reply} 👍"));

    let thread = bob.prints(&format!("history alice --thread {root} --json"));
    let events: Vec<Value> = thread.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(events.iter().map(|event| &event["text"]).collect::<Vec<_>>(), ["building", "**done** @bob", "👍"]);
    for flag in ["formatted", "automatic", "mentions_me"] {
        assert!(events[0][flag] == false && events[1][flag] == true, "{flag}: {thread}");
    }
    assert!(events[1]["thread"] == root.0 && events[1]["expires_s"] == 7_200, "{thread}");
    let tail = bob.prints(&format!("tail alice --since yesterday --count {reply}"));
    assert!(tail.ends_with(&format!("alice (automatic) (in thread {root}): **done** @bob\n")), "{tail}");
    alice.fails("history bob --since soon", 2, "is not a date");
    alice.fails("history bob --thread 9999", 2, "no message has this seq");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quiet_reply_of_a_script_mentions_nobody() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    alice.prints("new-group Lunch bob");
    let question = bob.posts("send #Lunch where?");
    for (option, mentions) in [("", true), (" --quiet-reply", false)] {
        alice.posts(&format!("send #Lunch --reply-to {question}{option} here"));
        let history = bob.prints("history #Lunch --json");
        let reply: Value = serde_json::from_str(history.lines().last().unwrap()).unwrap();
        assert_eq!(reply["mentions_me"], mentions, "{history}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_replies_edits_reacts_and_deletes() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    let bob = sign_up(&server, "bob").await;
    let chat = bob.open_conversation(bob.create_direct("alice").await.unwrap()).await.unwrap();
    let question = say(&chat, "lunch?").await;

    let reply = alice.posts(&format!("send bob --reply-to {question} at one"));
    alice.posts(&format!("edit bob {reply} at two"));
    let item = newest(&chat, alice.posts(&format!("react bob {reply} 🍜"))).await;
    assert_eq!((item.text(), item.refers_to, item.edited), (Some("at two"), question, true));
    assert_eq!(item.reactions, [(item.author, "🍜".to_owned())]);
    assert_eq!(newest(&chat, alice.posts(&format!("react bob {reply} --undo"))).await.reactions, []);

    alice.fails(&format!("edit bob {question} dinner?"), 5, "not yours");
    alice.fails("delete bob 99", 5, "no message has this seq");
    assert_eq!(newest(&chat, alice.posts(&format!("delete bob {reply}"))).await.content, Content::Deleted);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_manages_the_members_of_a_group() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob, _] = ["alice", "bob", "carla"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    alice.prints("new-group Lunch bob");
    bob.fails("members #Lunch add carla", 5, "only admins");
    alice.fails("members #Lunch role carla owner", 2, "not a member");
    alice.fails("members #Lunch add carla nobody", 5, "nobody");

    alice.prints("members #Lunch role bob admin");
    assert_eq!(alice.prints("members #Lunch add @bob carla"), "bob is already a member, added carla\n");
    assert_eq!(bob.prints("members #Lunch"), "owner      alice\nadmin      bob\nmember     carla\n");
    assert_eq!(bob.prints("members #Lunch remove carla"), "removed carla\n");
    assert_eq!(alice.prints("members #Lunch --json").lines().count(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_8_8_a_forwarded_text_is_marked_and_mentions_nobody() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    let bob = sign_up(&server, "bob").await;
    let chat = bob.open_conversation(bob.create_direct("alice").await.unwrap()).await.unwrap();
    alice.prints("new-group Notes");
    let note = alice.posts("send #Notes --format ask");
    let edit = alice.posts(&format!("edit #Notes {note} ask @bob"));
    alice.fails(&format!("forward #Notes {edit} bob"), 2, "no message has this seq");

    let copy = alice.posts(&format!("forward #Notes {note} bob"));
    let item = newest(&chat, copy).await;
    assert_eq!((item.text(), item.forwarded, item.formatted, item.edited), (Some("ask @bob"), true, true, false));
    let event = chat.events_after(Seq(copy.0 - 1), 1).await.unwrap().remove(0).event;
    assert!(event.mentions.is_empty() && event.extensions.get(PostExtension::Forwarded.0).unwrap().is_empty());
    assert!(alice.prints("history bob").contains("alice (forwarded): ask @bob"));
}

#[tokio::test(flavor = "multi_thread")]
async fn history_and_list_make_sense_after_edits_and_a_departure() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    alice.prints("new-group Lunch bob");
    let own = bob.posts("send #Lunch bye");
    let seq = alice.posts("send #Lunch first");
    alice.prints("settings #Lunch --may-post admin");
    bob.fails(&format!("react #Lunch {seq} words"), 5, "emoji");
    alice.prints("members #Lunch remove bob");
    let list = alice.prints("list");
    assert!(list.contains("alice removed bob") || list.contains("first"), "{list}");

    for text in ["second", "third"] {
        alice.posts(&format!("edit #Lunch {seq} {text}"));
    }
    let history = alice.prints("history #Lunch --limit 4");
    assert!(history.contains("alice: third (edited)") && history.lines().count() == 4, "{history}");
    assert!(!["first", "second", "deleted"].iter().any(|word| history.contains(word)), "{history}");
    let event = alice.prints(&format!("tail #Lunch --after {own} --count 1 --json"));
    let event: Value = serde_json::from_str(&event).unwrap();
    assert!(event["replaced"] == true && event["text"] == "third", "{event}");

    bob.posts(&format!("delete #Lunch {own}"));
    let history = bob.prints("history #Lunch");
    assert!(history.contains("alice: (the new text is not available") && !history.contains("bye"), "{history}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_keeps_the_newest_data_until_it_is_null() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let laptop = Rove::log_in(&server, &dir.path().join("laptop"), "alice");
    let seq = alice.posts("send bob gaet --data-type gate --data 4");
    for (device, rest, data) in [
        (&alice, "gate", "4"),
        (&laptop, "Gate", "4"),
        (&laptop, "moved --data-type gate --data 5", "5"),
        (&alice, "Moved", "5"),
        (&alice, "closed --data null", "null"),
        (&laptop, "Closed", "null"),
    ] {
        device.posts(&format!("edit bob {seq} {rest}"));
        let history = bob.prints("history alice --json");
        let mut events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let edit = events.rfind(|event| event["text"] == rest.split(' ').next().unwrap()).unwrap();
        assert_eq!(edit["data"].to_string(), data, "{rest}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_password_logs_out_the_other_devices_unless_the_user_keeps_them() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    let input = dir.path().join("passwords");
    std::fs::write(&input, format!("{PASSWORD}\n{PASSWORD}\n")).unwrap();
    for (index, (flag, code)) in [("", 3), (" --log-out-others", 3), (" --log-out-others=false", 0)].iter().enumerate()
    {
        let other = Rove::log_in(&server, &dir.path().join(format!("other-{index}")), "alice");
        let mut change = alice.command(&format!("password --password-stdin{flag}"));
        let changed = change.env_remove("ROVE_PASSWORD").stdin(std::fs::File::open(&input).unwrap()).output().unwrap();
        assert!(changed.status.success(), "{changed:?}");
        other.run("devices", *code);
    }
}
