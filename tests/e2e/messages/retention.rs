//! `admin purge` and `keep_days` remove messages from the disks of all nodes.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use http::Method;
use rove_client::{Client, Conversation, Options, StoreLocation, TimelineItem};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Post;
use rove_protocol::registry::EventKind;
use rove_tests::cluster::edit;
use rove_tests::files::containing;
use rove_tests::people::{PASSWORD, logged_in};
use rove_tests::person::Person;
use rove_tests::raw::text_post;
use rove_tests::talk::wait_for_events;
use rove_tests::{Cluster, Server, http3, until};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::files::{File, Http};

const DAY: Duration = Duration::from_secs(86_400);
/// The texts of [`talk`], and its file, have about this size each.
const BYTES: u64 = 1 << 20;
/// The messages of [`talk`].
const MESSAGES: u64 = 132;

/// Returns a text that compression leaves as it is.
fn random_text(bytes: usize) -> String {
    File::random(bytes).bytes.iter().map(|byte| char::from(b'0' + byte % 64)).collect()
}

/// Posts in every way, each time with `secret`. Returns the last seq.
async fn talk(server: &Server, group: ConversationId, secret: &str) -> Seq {
    let (credentials, token) = logged_in(server, "alice").await;
    let alice = Person { credentials, token };
    let mut session = alice.connect(server).await;
    for _ in 0..128 {
        session.say(group, &random_text(8 << 10), &[]).await;
    }
    Http::new(server, &alice.token).share(&mut session, group, &File::random(1 << 20)).await;
    let path = format!("/v1/conversations/{group}/messages");
    let body = json!({ "text": secret }).to_string();
    let fields = [("content-type", "application/json"), ("idempotency-key", secret)];
    assert_eq!(Http::new(server, &alice.token).call(Method::POST, &path, &fields, body.into()).await.status, 201);
    let message = session.say(group, secret, &[]).await;
    let about = |kind| Post { kind, refers_to: message, ..text_post(1, secret) };
    session.try_post(group, about(EventKind::Edit)).await.unwrap();
    session.try_post(group, about(EventKind::Reaction)).await.unwrap();
    // A log keeps its last old entry. Real days would add entries without a text.
    session.say(group, "bye", &[]).await
}

/// Returns the group on a new device, with all events up to `last`.
async fn new_device(server: &Server, group: ConversationId, last: Seq) -> Conversation {
    let client = Client::log_in(&server.address(), "alice", PASSWORD, Options::new(StoreLocation::Memory)).await;
    let chat = client.unwrap().open_conversation(group).await.unwrap();
    wait_for_events(&chat, last).await;
    let mut first = last.next();
    while first > Seq(1) {
        first = chat.fetch_older(first, 50).await.unwrap();
    }
    chat
}

fn size(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

/// Returns the sizes of the state and of the files of each node. The files of the log grow in steps
/// of 2 MiB, so their size says nothing here.
fn sizes(cluster: &Cluster) -> Vec<[u64; 2]> {
    let of = |node| ["state", "media"].map(|name| size(&cluster.node(node).dir().join("data").join(name)));
    cluster.ids().map(of).collect()
}

async fn stored(cluster: &Cluster, secret: &str) -> Vec<[u64; 2]> {
    for node in cluster.ids() {
        let data = cluster.node(node).dir().join("data");
        until("a file with the text", async || !containing(&data.join("state"), secret).is_empty()).await;
    }
    sizes(cluster)
}

/// Waits until `secret` is in no file, and each node has freed the space of one [`talk`].
async fn gone(cluster: &Cluster, secret: &str, before: &[[u64; 2]]) {
    until("the end of the last copy", async || containing(cluster.dir(), secret).is_empty()).await;
    // The state has files about itself, which grow with each start.
    let is_smaller = |(now, before): (&u64, &u64)| now + BYTES / 2 < *before;
    until("free space", async || sizes(cluster).iter().flatten().zip(before.iter().flatten()).all(is_smaller)).await;
    eprintln!("state and files had {before:?} bytes, and have {:?}", sizes(cluster));
}

/// Returns a moment between all earlier messages and all later ones, as an operator writes it.
async fn present() -> String {
    let second = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let last = second();
    until("a later second", async || second() > last + 1).await;
    String::from_utf8(Command::new("date").args(["-u", "+%Y-%m-%d %H:%M:%S"]).output().unwrap().stdout).unwrap()
}

fn purge(server: &Server, arguments: &[&str]) -> (Option<i32>, String, String) {
    block_in_place(|| server.admin(&[&["purge", "--before"], arguments].concat()))
}

fn counts(server: &Server, date: &str, flag: &str) -> [u64; 4] {
    let (code, out, error) = purge(server, &[date, flag, "--now", "--json"]);
    assert_eq!(code, Some(0), "{error}");
    let summary: Value = serde_json::from_str(&out).unwrap();
    ["messages", "reactions", "file_bytes", "kept"].map(|name| summary[name].as_u64().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_and_keep_days_free_the_disks_of_all_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 3, "flush_s = 1\n");
    let [old, new] = [(); 2].map(|()| random_text(24));
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    let group = alice.connect(cluster.node(1)).await.group(1, "Lunch", &[]).await;
    talk(cluster.node(1), group, &old).await;
    stored(&cluster, &old).await;
    let date = present().await;

    // Two days later, the operator sets a period that all messages are still within.
    cluster.kill_all();
    block_in_place(|| cluster.restart_all_with_clock_ahead(2 * DAY));
    assert_eq!(cluster.node(1).admin(&["set", "keep_days", "3"]).0, Some(0));
    let last = talk(cluster.node(2), group, &new).await;
    let before = stored(&cluster, &new).await;
    let device = new_device(cluster.node(1), group, last).await;
    for node in cluster.ids() {
        let mut metrics = http3::Metrics::connect(cluster.node(node)).await;
        for partition in 1..=6 {
            let name = format!("rove_partition_log_bytes{{partition=\"{partition}\"}}");
            until("the end of old log entries", async || metrics.get(&name).await < 3 * BYTES / 2).await;
        }
    }

    for (arguments, code, words) in [
        (&["2925-01-01", "--yes"][..], 2, "in the future"),
        (&["01/02/2025", "--yes"], 2, "two ways"),
        (&[date.as_str()], 1, "add --yes"),
    ] {
        let (exit, _, error) = purge(cluster.node(1), arguments);
        assert!(exit == Some(code) && error.contains(words), "{arguments:?}: {error}");
    }
    let all_old = [MESSAGES, 1, BYTES, MESSAGES];
    assert_eq!(counts(cluster.node(3), &date, "--dry-run"), all_old);

    // A node that misses the purge erases too. No node waits for the week of `erase_within_s`.
    cluster.node_mut(3).kill();
    assert_eq!(counts(cluster.node(2), &date, "--yes"), all_old);
    block_in_place(|| cluster.node_mut(3).restart_with_clock_ahead(2 * DAY));
    gone(&cluster, &old, &before).await;
    assert_eq!(counts(cluster.node(3), &date, "--yes"), [0, 0, 0, MESSAGES]);

    let shown = async |chat: &Conversation| {
        let items = chat.items(1_000).await.unwrap();
        let with = |text: &str| items.iter().filter_map(TimelineItem::text).filter(|one| *one == text).count();
        (items.len() as u64, with(&old), with(&new))
    };
    until("the purge on the device", async || shown(&device).await == (1 + MESSAGES, 0, 2)).await;
    assert_eq!(shown(&new_device(cluster.node(3), group, last).await).await, (1 + MESSAGES, 0, 2));

    // After four more days, the new messages have expired.
    let before = sizes(&cluster);
    cluster.kill_all();
    for node in cluster.ids() {
        edit(cluster.node(node).dir(), |text| format!("erase_within_s = 16\n{text}"));
    }
    block_in_place(|| cluster.restart_all_with_clock_ahead(6 * DAY));
    gone(&cluster, &new, &before).await;
    assert_eq!(shown(&new_device(cluster.node(2), group, last).await).await, (1, 0, 0));
}
