//! The datagrams, syncs and wake-ups of a message between two real clients.
//!
//! Heartbeats and a busy machine add packets. So the people talk until one exchange is within the
//! limits. `benches/trace/run.py` shows the reason of each packet.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test fails loudly")]

use std::time::Duration;

use rove_client::{Client, Conversation, Options, StoreLocation};
use rove_tests::http3::Metrics;
use rove_tests::people::PASSWORD;
use rove_tests::slow::{Shape, SlowLink};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::until;

/// The datagrams of both clients for one message, in both directions. Seven have news: the
/// post, its answer, the event, the mark, the receipt, and the typing twice. The rest are for
/// acknowledgements.
const DATAGRAMS: u64 = 10;
/// One for the post, and one for the read position.
const SYNCS: u64 = 2;
/// The time for typing an answer. With less, messages would share marks and acknowledgements.
const TYPING: Duration = Duration::from_millis(250);

/// The author posts. The reader marks the message as read, and types the answer.
async fn turn(author: &Conversation, reader: &Conversation) {
    let next = author.head().next();
    let reading = async {
        wait_for_events(reader, next).await;
        reader.mark_read(next).await.unwrap();
        reader.set_typing(true);
    };
    author.set_typing(false);
    let (seq, ()) = tokio::join!(say(author, "How are you?"), reading);
    wait_for_events(author, seq).await;
    until("the read receipt", async || !author.read_by(seq).await.unwrap().is_empty()).await;
    tokio::time::sleep(TYPING).await;
}

#[tokio::test]
async fn a_message_with_typing_and_its_receipt_needs_few_datagrams() {
    let dir = tempfile::tempdir().unwrap();
    let (server, link) = SlowLink::server(dir.path(), "", Shape { round_trip: Duration::ZERO, ..Shape::FAST });
    let address = link.address(&server);
    let sign_up = async |name: &str| {
        let options = Options::new(StoreLocation::File(dir.path().join(name)));
        Box::pin(Client::sign_up(&address, name, PASSWORD, options)).await.unwrap()
    };
    let (alice, bob) = tokio::join!(sign_up("alice"), sign_up("bob"));
    let id = alice.create_direct("bob").await.unwrap();
    let hers = alice.open_conversation(id).await.unwrap();
    let his = bob.open_conversation(id).await.unwrap();
    wait_for_events(&his, say(&hers, "Hello").await).await;
    wait_for_events(&hers, say(&his, "Hello").await).await;

    let mut metrics = Metrics::connect(&server).await;
    let mut counts = async || (link.packets(), metrics.get("rove_log_sync_duration_seconds_count").await);
    until("an exchange within the limits", async || {
        let before = counts().await;
        turn(&hers, &his).await;
        turn(&his, &hers).await;
        let after = counts().await;
        let datagrams = after.0 - before.0;
        let syncs = after.1 - before.1;
        eprintln!("two messages: {datagrams} datagrams, {syncs} syncs");
        assert!(datagrams >= 8 && syncs >= 2, "the counters miss the messages");
        datagrams <= 2 * DATAGRAMS && syncs <= 2 * SYNCS
    })
    .await;
}

/// Returns how often a thread of a process has gone to sleep.
#[cfg(target_os = "linux")]
fn sleeps(pid: u32, thread: &str) -> u128 {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
    let mut statuses = threads.filter_map(|entry| std::fs::read_to_string(entry.path().join("status")).ok());
    let status = statuses.find(|status| status.starts_with(&format!("Name:\t{thread}\n"))).unwrap();
    status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:")).unwrap().trim().parse().unwrap()
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn posts_to_a_single_node_do_not_wake_its_replica_thread() {
    const POSTS: u128 = 20;
    /// A tick wakes the thread, which may then wait for a writer's turn.
    const TICK_MS: u128 = 50;
    let dir = tempfile::tempdir().unwrap();
    let (server, link) = SlowLink::server(dir.path(), "", Shape { round_trip: Duration::ZERO, ..Shape::FAST });
    let address = link.address(&server);
    let sign_up = async |name: &str| {
        Box::pin(Client::sign_up(&address, name, PASSWORD, Options::new(StoreLocation::Memory))).await.unwrap()
    };
    let (alice, _bob) = tokio::join!(sign_up("alice"), sign_up("bob"));
    let hers = alice.open_conversation(alice.create_direct("bob").await.unwrap()).await.unwrap();
    until("posts within the limit", async || {
        let start = std::time::Instant::now();
        let before = sleeps(server.pid(), "rove-replicas");
        for _ in 0..POSTS {
            say(&hers, "Hello").await;
        }
        let woken = sleeps(server.pid(), "rove-replicas") - before;
        let ticks = start.elapsed().as_millis() / TICK_MS;
        eprintln!("{POSTS} posts and {ticks} ticks: {woken} wake-ups");
        woken <= 2 * ticks + POSTS / 2
    })
    .await;
}
