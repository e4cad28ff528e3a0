//! Counts include only what the user can see and clear, and follow edits.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::path::Path;

use rove_client::{Client, Conversation, Options, SettingChange, StoreLocation};
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Rove, Server, until, within_timeout};
use serde_json::{Value, json};

use crate::messages::notifications::Printing;

/// Returns the values of these keys for the group "Crew", or null if the list does not have it.
fn crew(device: &Rove, keys: &[&str]) -> Value {
    let list = device.prints("list --json");
    let mut rows = list.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let value = |row: &Value, key: &str| row.pointer(&format!("/{key}")).cloned().unwrap_or_default();
    rows.find(|row| row["title"] == "Crew").map_or(Value::Null, |row| keys.iter().map(|key| value(&row, key)).collect())
}

fn counts(device: &Rove) -> Value {
    crew(device, &["unread", "mentions"])
}

/// Starts `rove notifications` on a device of its own.
fn notifications(server: &Server, dir: &Path, handle: &str) -> Printing {
    let rove = Rove::log_in(server, &dir.join("notifications"), handle);
    Printing::start(&mut rove.with_arguments(&["notifications", "--json"]).into())
}

async fn notice(printing: &mut Printing, unread: u64, mentions: u64) {
    let is_it =
        |notice: &Value| notice["title"] == "Crew" && notice["unread"] == unread && notice["mentions"] == mentions;
    let what = format!("a notice with {unread} unread messages and {mentions} mentions");
    printing.until(&what, |line| serde_json::from_str(line).ok().filter(is_it)).await;
}

/// Starts a server with the group "Crew" of nila, otto and pia.
fn start(dir: &Path) -> (Server, [Rove; 3]) {
    let server = Server::start(dir);
    let people = ["nila", "otto", "pia"].map(|handle| Rove::sign_up(&server, dir, handle));
    people[0].prints("new-group Crew otto pia");
    people[0].prints("settings #Crew --topic sailing");
    (server, people)
}

#[test]
fn a_group_that_was_left_has_no_counts_and_keeps_its_flags() {
    let dir = tempfile::tempdir().unwrap();
    let (server, [nila, otto, pia]) = start(dir.path());
    let root = nila.posts("send #Crew @otto @pia one");
    nila.posts(&format!("send #Crew --thread {root} @otto @pia two"));
    assert_eq!([&otto, &pia].map(counts), [json!([1, 2]), json!([1, 2])]);
    otto.prints("leave #Crew");
    nila.prints("members #Crew remove pia");
    nila.posts("send #Crew @otto @pia three");
    let phone = Rove::log_in(&server, &dir.path().join("phone"), "otto");
    assert_eq!([&otto, &phone, &pia].map(counts), [json!([0, 0]), json!([0, 0]), json!([0, 0])]);

    for command in ["read", "mute", "favourite"] {
        otto.prints(&format!("{command} #Crew"));
    }
    assert_eq!(crew(&phone, &["favourite"]), json!([true]));
    phone.prints("archive #Crew");
    assert_eq!([&otto, &phone].map(counts), [Value::Null, Value::Null]);

    nila.prints("members #Crew add pia");
    let root = nila.posts("send #Crew four");
    nila.posts(&format!("send #Crew --thread {root} @pia five"));
    assert_eq!(counts(&pia), json!([1, 1]));
    pia.prints("read #Crew");
    assert_eq!(counts(&pia), json!([0, 0]), "the thread is read too");
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_and_expired_messages_leave_the_counts_of_each_device() {
    let dir = tempfile::tempdir().unwrap();
    let (server, [nila, otto, pia]) = start(dir.path());
    let mut notices = notifications(&server, dir.path(), "otto");
    otto.prints("history #Crew");
    let wrong = pia.posts("send #Crew @otto wrong");
    assert_eq!(counts(&otto), json!([1, 1]));
    notice(&mut notices, 1, 1).await;
    // The device of otto has the message, and its next inbox entry does not have the deletion.
    nila.posts(&format!("delete #Crew {wrong}"));
    nila.prints("settings #Crew --topic boats");
    let phone = Rove::log_in(&server, &dir.path().join("phone"), "otto");
    assert_eq!([&otto, &phone].map(counts), [json!([0, 0]), json!([0, 0])]);
    notice(&mut notices, 0, 0).await;

    nila.posts("send #Crew --expires 1s @otto soon gone");
    nila.posts("send #Crew stays");
    pia.posts("send #Crew @otto last words");
    until("the expiry", async || counts(&phone) == json!([2, 1])).await;
    let (code, _, error) = tokio::task::block_in_place(|| server.admin(&["account", "delete", "pia", "--now"]));
    assert_eq!(code, Some(0), "{error}");
    notice(&mut notices, 1, 0).await;
    until("the erasure", async || [&otto, &phone].map(counts) == [json!([1, 0]), json!([1, 0])]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_changes_the_counts_of_groups_on_all_devices() {
    let dir = tempfile::tempdir().unwrap();
    let (server, [nila, otto, pia]) = start(dir.path());
    let mut notices = notifications(&server, dir.path(), "otto");
    let phone = Rove::log_in(&server, &dir.path().join("phone"), "otto");
    nila.posts("send #Crew one");
    pia.posts("send #Crew @otto two");
    pia.posts("send #Crew three");
    assert_eq!(counts(&phone), json!([3, 1]));
    notice(&mut notices, 3, 1).await;
    for (command, unread, mentions) in [("block pia", 1, 0), ("unblock pia", 3, 1)] {
        otto.prints(command);
        assert_eq!([&otto, &phone].map(counts), [json!([unread, mentions]), json!([unread, mentions])], "{command}");
        notice(&mut notices, unread, mentions).await;
    }
}

#[test]
fn mentions_and_the_list_follow_an_edit_on_devices_without_events() {
    let dir = tempfile::tempdir().unwrap();
    let (server, [nila, otto, pia]) = start(dir.path());
    let seq = nila.posts("send #Crew --format @otto please sign");
    assert_eq!([&otto, &pia].map(counts), [json!([1, 1]), json!([1, 0])]);
    // This device knows neither of the two accounts.
    let laptop = Rove::log_in(&server, &dir.path().join("laptop"), "nila");
    laptop.posts(&format!("edit #Crew {seq} **@pia** please sign"));
    nila.posts(&format!("react #Crew {seq} 👍"));
    for (device, mentions) in [(&otto, 0), (&pia, 1)] {
        assert_eq!(crew(device, &["unread", "mentions", "last/text"]), json!([1, mentions, "**@pia** please sign"]));
    }
    pia.prints("read #Crew");
    nila.posts(&format!("edit #Crew {seq} @everyone sign"));
    assert_eq!([&otto, &pia].map(counts), [json!([1, 1]), json!([0, 0])]);
    nila.posts(&format!("edit #Crew {seq} `@everyone` sign"));
    assert_eq!(counts(&otto), json!([1, 0]));
}

async fn has_counts(client: &Client, chat: &Conversation, expected: (u64, u64)) {
    let counts = || client.summary(chat.id()).map(|summary| (summary.unread, summary.mentions));
    until(&format!("the counts {expected:?}"), async || counts() == Some(expected)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_conversation_and_a_new_device_agree_after_edits() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    let id = alice.create_group("Crew", &[bob.account()]).await.unwrap();
    let of_alice = alice.open_conversation(id).await.unwrap();
    let of_bob = bob.open_conversation(id).await.unwrap();
    of_alice.change_settings(&[SettingChange::Topic("sailing".to_owned())]).await.unwrap();
    let question = say(&of_bob, "lunch?").await;
    wait_for_events(&of_alice, question).await;
    of_alice.reply(question, "yes").await.unwrap();
    let plain = say(&of_alice, "at one").await;
    let gone = say(&of_alice, "@bob oops").await;
    wait_for_events(&of_alice, gone).await;
    of_alice.edit(question.next(), "no").await.unwrap();
    of_alice.edit(plain, "at one, @bob").await.unwrap();
    of_alice.delete(gone).await.unwrap();
    wait_for_events(&of_bob, say(&of_alice, "bye").await).await;

    let items = of_bob.items(4).await.unwrap();
    let named: Vec<bool> = items.iter().map(|item| item.mentions_me).collect();
    assert_eq!(named, [true, true, false, false], "the reply still mentions the author that it answers");
    let phone = Client::log_in(&server.address(), "bob", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    within_timeout("the list", phone.synced()).await.unwrap();
    for client in [&bob, &phone] {
        has_counts(client, &of_bob, (3, 2)).await;
    }
}

#[test]
fn lists_show_a_last_message_that_is_too_long_for_an_inbox_entry() {
    let dir = tempfile::tempdir().unwrap();
    let (server, [nila, otto, _]) = start(dir.path());
    let phone = Rove::log_in(&server, &dir.path().join("phone"), "nila");
    let last = |device: &Rove| crew(device, &["last/text"]);
    nila.posts("send #Crew short");
    assert_eq!([&phone, &otto].map(last), [json!(["short"]), json!(["short"])]);

    let long = "a".repeat(2_000);
    let edited = "b".repeat(2_000);
    let seq = nila.posts(&format!("send #Crew {long}"));
    assert_eq!([&phone, &otto].map(last), [json!([long]), json!([long])]);

    nila.posts(&format!("edit #Crew {seq} {edited}"));
    nila.posts(&format!("react #Crew {seq} 👍"));
    let tablet = Rove::log_in(&server, &dir.path().join("tablet"), "nila");
    assert_eq!([&phone, &tablet].map(last), [json!([edited]), json!([edited])]);
}
