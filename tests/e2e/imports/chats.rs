//! `rove-server admin import` for Telegram, WhatsApp and the logs of IRC clients.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::Seq;
use rove_client::registry::EventKind;
use rove_client::{Client, Conversation, ConversationSummary};
use rove_protocol::message::Event;
use rove_tests::people::sign_up;
use rove_tests::talk::wait_for_events;
use rove_tests::{Server, answered};
use serde_json::Value;

const TIDES: &[u8] = b"high,14:10\nlow,20:25\n";

fn sample(name: &str) -> String {
    rove_tests::folder().join("../server/import/samples").join(name).display().to_string()
}

/// Returns the summary.
fn import(server: &Server, arguments: &[&str]) -> Result<Value, String> {
    let arguments = [&["import"], arguments, &["--source", "port", "--member", "reader", "--json"]].concat();
    let (code, out, error) = tokio::task::block_in_place(|| server.admin(&arguments));
    if code == Some(0) { Ok(serde_json::from_str(&out).unwrap()) } else { Err(error) }
}

fn added_and_repeated(summary: &Value) -> [u64; 3] {
    ["messages", "files", "repeated"].map(|name| summary[name].as_u64().unwrap())
}

/// Waits until a group has its first event and `count` posts.
async fn posts(client: &Client, title: &str, count: u64) -> (Conversation, Vec<Event>) {
    let is_it = |one: &ConversationSummary| one.title == title && one.head.0 > count;
    let summary = answered(title, async || client.conversation_list().into_iter().find(is_it)).await;
    let conversation = client.open_conversation(summary.id).await.unwrap();
    wait_for_events(&conversation, summary.head).await;
    let events = conversation.events_after(Seq(0), 100).await.unwrap();
    (conversation, events.into_iter().map(|stored| stored.event).filter(|event| event.post_no.0 > 0).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_telegram_chat_arrives_with_its_thread_and_its_file() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    assert_eq!(added_and_repeated(&import(&server, &["telegram", &sample("telegram")]).unwrap()), [3, 1, 0]);
    let again = import(&server, &["telegram", &sample("telegram/result.json")]).unwrap();
    assert_eq!(added_and_repeated(&again), [0, 0, 4]);

    let (dock, posts) = posts(&reader, "Dock", 4).await;
    let [root, reaction, reply, file] = &posts[..] else { panic!("{posts:?}") };
    assert_eq!((&*root.body, root.time_ms), (&b"The ferry leaves at **nine**"[..], 1_717_149_660_000));
    assert_eq!((reaction.kind, reaction.refers_to), (EventKind::Reaction, root.seq));
    assert_eq!((reply.author, reply.extensions.thread()), (reaction.author, Some(root.seq)));
    assert_eq!(dock.read_file(file.seq, 0, 0..1_000).await.unwrap(), TIDES);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_export_of_whatsapp_adds_only_its_new_messages() {
    let (dir, export) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    assert_eq!(added_and_repeated(&import(&server, &["whatsapp", &sample("whatsapp")]).unwrap()), [2, 1, 0]);

    let chat = std::fs::read_to_string(sample("whatsapp/WhatsApp Chat with Quay.txt")).unwrap();
    let later = export.path().join("renamed.txt");
    let arguments = ["whatsapp", later.to_str().unwrap(), "--title", "quay"];
    std::fs::write(&later, "6/1/24, 8:30 AM - Ines: Thanks").unwrap();
    assert!(import(&server, &arguments).unwrap_err().contains("--date-order mdy"));
    std::fs::write(&later, format!("{chat}6/1/24, 8:30 AM - Ines: Thanks")).unwrap();
    assert_eq!(added_and_repeated(&import(&server, &arguments).unwrap()), [1, 0, 2]);

    let (quay, posts) = posts(&reader, "Quay", 3).await;
    let [first, file, last] = &posts[..] else { panic!("{posts:?}") };
    assert_eq!((&*first.body, first.time_ms), (&b"The ferry leaves at **nine**"[..], 1_717_149_600_000));
    assert_eq!((last.author, last.time_ms), (first.author, 1_717_230_600_000));
    assert_eq!(quay.read_file(file.seq, 0, 0..1_000).await.unwrap(), TIDES);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_in_an_old_encoding_is_refused_until_a_flag_names_it() {
    let (dir, logs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    std::fs::write(logs.path().join("#dock.log"), b"--- Log opened Fri May 31 09:58:00 2024\n10:00 <@ines> \xb3ad\n")
        .unwrap();
    let arguments = ["irc", "#dock", logs.path().to_str().unwrap()];
    let refusal = import(&server, &arguments).unwrap_err();
    assert!(refusal.contains("#dock.log: line 2") && refusal.contains("--encoding"), "{refusal}");
    import(&server, &[&arguments[..], &["--encoding", "Latin2"]].concat()).unwrap();
    assert_eq!(posts(&reader, "dock", 1).await.1[0].body, "ład");
}
