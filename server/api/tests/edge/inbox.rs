//! Tests of the inbox stream.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::{Body as _, Event, InboxDown, InboxOpen};
use rove_protocol::registry::StreamType;
use rove_server_api::edge::EdgeConfig;
use rove_server_node::engine::EffectSink as _;

use crate::support::{Stream, World, post, soon, tls};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_inbox_sends_changes_after_its_cursors_with_small_events() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let direct = a.direct(bob.account).await.conversation;
    let group = a.group(&[bob.account]).await;
    let b = world.session(&bob).await;
    let mut inbox = b.inbox().await;
    let mut lines = [inbox.line().await, inbox.line().await];
    lines.sort_by_key(|line| line.conversation != direct);
    assert_eq!([lines[0].conversation, lines[1].conversation], [direct, group]);
    assert!(lines.iter().all(|line| line.event.is_some()));
    assert_eq!((lines[0].title.as_str(), lines[1].title.as_str()), ("", "group"));

    // One of the conversations changes while Bob is offline.
    drop((inbox, b));
    let mut stream = a.open(group, 1).await;
    stream.opened().await;
    stream.send(&post(1, "while you were away")).await;
    let posted = stream.posted().await;
    let newest_in = |partition| {
        let own = lines.iter().filter(|line| line.partition == partition);
        own.map(|line| line.last_message_id).max().unwrap()
    };
    let cursors = lines.iter().map(|line| rove_protocol::message::PartitionCursor {
        partition: line.partition,
        message_id: newest_in(line.partition),
    });
    let mut cursors: Vec<_> = cursors.collect();
    cursors.dedup();
    let b = world.session(&bob).await;
    let mut inbox = Stream::open(&b.connection, StreamType::Inbox).await;
    inbox.send(&InboxOpen { cursors: cursors.into() }).await;
    let InboxDown::InboxLine(line) = inbox.inbox().await else { panic!("no line") };
    assert_eq!((line.conversation, line.head, line.last_message_id), (group, Seq(2), posted.message_id));
    let event = Event::decode_body(line.event.unwrap()).unwrap();
    assert_eq!(&event.body[..], b"while you were away");
    let next = inbox.inbox().await;
    assert!(matches!(next, InboxDown::InboxSynced(_)), "and no entry for the other conversation: {next:?}");
    world.stop().await;
}

/// The threads of the read pool on a machine with one core.
const READERS: usize = 4;

/// Blocks all threads of the read pool, and fills the account's queue. Drop releases the threads.
async fn fill_read_pool(world: &World, account: AccountId) -> Vec<std::sync::mpsc::Sender<()>> {
    let mut releases = Vec::new();
    for _ in 0..READERS {
        let (release, released) = std::sync::mpsc::channel();
        let (block, blocked) = tokio::sync::oneshot::channel();
        let node = world.node.clone();
        tokio::spawn(async move { node.read(move |_| (block.send(()), released.recv())).await });
        soon("a thread of the pool", blocked).await.unwrap();
        releases.push(release);
    }
    let node = world.node.for_account(account, Arc::default());
    while node.read(|_| ()).now_or_never().is_none() {}
    releases
}

fn refusals(world: &World) -> u64 {
    world.hub.stats().refusals.all().map(|(_, count)| count).sum()
}

async fn wait_for_refusal(world: &World, before: u64) {
    let refused = async {
        while refusals(world) == before {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    soon("a refused read", refused).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_read_queue_delays_an_inbox_also_after_a_reset() {
    let world = World::start_node(|config| config.cores = 1, EdgeConfig::default(), tls()).await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let group = a.group(&[bob.account]).await;

    let full = fill_read_pool(&world, bob.account).await;
    let before = refusals(&world);
    let mut inbox = b.inbox().await;
    wait_for_refusal(&world, before).await;
    drop(full);
    assert_eq!(inbox.line().await.conversation, group);
    assert!(matches!(inbox.inbox().await, InboxDown::InboxSynced(_)));

    let full = fill_read_pool(&world, bob.account).await;
    let before = refusals(&world);
    world.hub.reset(world.node.partition_of(group), 0);
    wait_for_refusal(&world, before).await;
    drop(full);
    let direct = a.direct(bob.account).await.conversation;
    assert_eq!(inbox.line().await.conversation, direct);
    drop((a, b, inbox));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_3_3_entries_merge_and_end_at_the_newest_event() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let group = a.group(&[bob.account]).await;
    let mut stream = a.open(group, 1).await;
    stream.opened().await;
    // Alice has the conversation open, and Bob does not.
    let mut inboxes = [a.inbox().await, b.inbox().await];
    for inbox in &mut inboxes {
        assert_eq!(inbox.line().await.head, Seq(1));
    }
    let begun = Instant::now();
    for number in 1..=40 {
        stream.send(&post(number, "one of many")).await;
        stream.posted().await;
    }
    for (inbox, has_event) in inboxes.iter_mut().zip([false, true]) {
        let mut lines = vec![inbox.line().await];
        while lines[lines.len() - 1].head < Seq(41) {
            lines.push(inbox.line().await);
        }
        assert!(lines.iter().all(|line| line.event.is_some() == has_event));
        assert!(matches!(inbox.inbox().await, InboxDown::InboxSynced(_)));
        // A slow machine may send more entries, but never more than ten a second.
        assert!(lines.len() as u128 <= 2 + begun.elapsed().as_millis() / 100, "{} entries", lines.len());
    }
    world.stop().await;
}
