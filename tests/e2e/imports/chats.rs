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
    let beside = import(&server, &["telegram", &sample("telegram/result.json")]).unwrap_err();
    assert!(beside.contains("no part of the export"), "{beside}");
    let again = import(&server, &["telegram", &sample("telegram")]).unwrap();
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
    let dir = tempfile::tempdir().unwrap();
    let export = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    assert_eq!(
        added_and_repeated(&import(&server, &["whatsapp", &sample("whatsapp"), "--time-zone", "UTC"]).unwrap()),
        [2, 1, 0]
    );

    let chat = std::fs::read_to_string(sample("whatsapp/WhatsApp Chat with Quay.txt")).unwrap();
    let later = export.path().join("renamed.txt");
    let arguments = ["whatsapp", later.to_str().unwrap(), "--title", "quay", "--time-zone", "UTC"];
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
    let dir = tempfile::tempdir().unwrap();
    let logs = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    std::fs::write(logs.path().join("#dock.log"), b"--- Log opened Fri May 31 09:58:00 2024\n10:00 <@ines> \xb3ad\n")
        .unwrap();
    let arguments = ["irc", "#dock", logs.path().to_str().unwrap(), "--time-zone", "UTC"];
    let refusal = import(&server, &arguments).unwrap_err();
    assert!(refusal.contains("#dock.log: line 2") && refusal.contains("--encoding"), "{refusal}");
    import(&server, &[&arguments[..], &["--encoding", "Latin2"]].concat()).unwrap();
    assert_eq!(posts(&reader, "dock", 1).await.1[0].body, "ład");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_format_guesses_the_zone_of_a_local_time() {
    let dir = tempfile::tempdir().unwrap();
    let exports = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    let telegram = r#"{"name": "Old", "type": "private_group", "id": 7, "messages": [
        {"id": 1, "type": "message", "date": "2024-05-31T10:00:00", "from": "Tomo", "from_id": 2, "text": "ahoy"}]}"#;
    for (format, title, name, content) in [
        (&["whatsapp"][..], "Boat", "WhatsApp Chat with Boat.txt", "31/05/2024, 10:00 - Ada: ahoy"),
        (&["irc", "#dock"], "dock", "dock.log", "2024-05-31T10:00:00  <ines> ahoy\n"),
        (&["telegram"], "Old", "result.json", telegram),
    ] {
        let path = exports.path().join(name);
        std::fs::write(&path, content).unwrap();
        let arguments = [format, &[path.to_str().unwrap()]].concat();
        assert!(import(&server, &arguments).unwrap_err().contains("--time-zone"), "{name}");
        import(&server, &[&arguments[..], &["--time-zone", "Asia/Tokyo"]].concat()).unwrap();
        assert_eq!(posts(&reader, title, 1).await.1[0].time_ms, 1_717_117_200_000, "{name}");
    }
    let log = exports.path().join("quay.log");
    std::fs::write(&log, "2024-05-31T10:00:00+02:00  <ines> ahoy\n").unwrap();
    import(&server, &["irc", "#quay", log.to_str().unwrap()]).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_only_lies_beside_a_chat_is_not_published() {
    let dir = tempfile::tempdir().unwrap();
    let downloads = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    sign_up(&server, "reader").await;
    let chat = downloads.path().join("WhatsApp Chat with Boat.txt");
    std::fs::write(&chat, "31/05/2024, 10:01 - Ben: payslip.pdf (file attached)").unwrap();
    for name in ["payslip.pdf", "ticket.pdf"] {
        std::fs::write(downloads.path().join(name), "%PDF-1.4").unwrap();
    }
    for named in [chat.as_path(), downloads.path()] {
        let refusal = import(&server, &["whatsapp", named.to_str().unwrap(), "--time-zone", "UTC"]).unwrap_err();
        assert!(refusal.contains("payslip.pdf") && refusal.contains("nothing was imported"), "{refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_photo_loses_its_location_and_one_that_may_keep_it_needs_a_flag() {
    const PLACE: &[u8] = b"52.5163N 13.3777E";
    let dir = tempfile::tempdir().unwrap();
    let export = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let reader = sign_up(&server, "reader").await;
    let plain = std::fs::read(rove_tests::files::write_picture(dir.path())).unwrap();
    let exif = [b"MM\0*\0\0\0\x08\0\0\0\0\0\0", PLACE].concat();
    let length = u32::try_from(exif.len()).unwrap().to_be_bytes();
    // The chunk follows the header. Nothing reads its checksum.
    let photo = [&plain[..33], &length, b"eXIf", &exif, &[0; 4], &plain[33..]].concat();
    std::fs::write(export.path().join("photo.png"), photo).unwrap();
    std::fs::write(export.path().join("clip.avi"), [b"RIFF\0\0\0\0AVI ", PLACE].concat()).unwrap();
    let chat = "31/05/2024, 10:00 - Ada: photo.png (file attached)\n31/05/2024, 10:01 - Ada: clip.avi (file attached)";
    std::fs::write(export.path().join("_chat.txt"), chat).unwrap();
    let arguments = ["whatsapp", export.path().to_str().unwrap(), "--time-zone", "UTC", "--title"];
    let with = |more: &[&str]| import(&server, &[&arguments[..], more].concat()).unwrap();
    assert!(with(&["Boat", "--dry-run"])["skipped"].to_string().contains("--accept-locations"));
    let refusal = import(&server, &[&arguments[..], &["Boat"]].concat()).unwrap_err();
    assert!(refusal.contains("--accept-locations: clip.avi in Boat"), "{refusal}");
    assert_eq!(with(&["Boat", "--yes"])["messages"], 2);
    assert_eq!(with(&["Boat"])["messages"], 0);

    let (boat, posts) = posts(&reader, "Boat", 2).await;
    let sent = boat.read_file(posts[0].seq, 0, 0..1 << 30).await.unwrap();
    assert!(sent.len() >= plain.len() && !sent.windows(PLACE.len()).any(|bytes| bytes == PLACE));
    assert_eq!(posts[1].body, "[file: clip.avi]");
    std::fs::write(export.path().join("_chat.txt"), chat.replace("10:0", "11:1")).unwrap();
    assert_eq!(with(&["Ferry", "--accept-locations"])["files"], 2);
}
