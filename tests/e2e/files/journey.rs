//! Large uploads on bad networks.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test fails loudly, and prints figures")]

use std::time::{Duration, Instant};

use rove_client::{Attachment, Client, Conversation, Options, PostOptions, StoreLocation};
use rove_tests::network::Network;
use rove_tests::people::PASSWORD;
use rove_tests::talk::say;
use rove_tests::{Server, answered, sign_up, within_timeout};

use super::library::{World, content, group, received, send};

/// The largest piece of an upload.
const PIECE: u64 = 4 << 20;

/// Six interruptions may cost six pieces. Beginning again would cost 6/7 of the file, which must
/// be more.
async fn upload_with_interruptions(size: usize) {
    let mut world = World::start().await;
    let data = content(size);
    let path = world.dir.path().join("film");
    std::fs::write(&path, &data).unwrap();
    let before = world.relay.budget.passed();
    let size = size as u64;
    world.relay.budget.allow(size / 7);
    let sent = world.alice.send_files(vec![Attachment::from_path(&path)], "", PostOptions::default());
    let item = sent.await.unwrap().item();
    for _ in 0..5 {
        within_timeout("the end of the allowed bytes", world.relay.budget.stuck()).await;
        say(&world.alice, "a text does not wait").await;
        world.relay.budget.allow(size / 7);
        world.alice.client().network_changed(None).unwrap();
    }
    within_timeout("the end of the allowed bytes", world.relay.budget.stuck()).await;
    std::fs::remove_file(&path).unwrap();
    world.restart(|world| world.relay.budget.allow(u64::MAX)).await;

    let seq = answered("the post", async || {
        world.alice.items(1).await.unwrap().into_iter().find(|shown| shown.id == item)?.seq
    });
    let seq = seq.await;
    let surplus = world.relay.budget.passed() - before - size;
    eprintln!("{size} bytes took {surplus} more on the network");
    assert!(surplus < 6 * PIECE + size / 100, "{surplus} bytes were sent twice");
    received(&world.bob, seq).await;
    world.bob.save_file(seq, 0, &path, |_, _| {}).await.unwrap();
    assert!(std::fs::read(path).unwrap() == data);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_goes_on_after_five_changes_of_network_and_a_restart() {
    upload_with_interruptions(40_000_000).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes a gigabyte"]
async fn an_upload_of_200_mb_goes_on_after_changes_of_network() {
    upload_with_interruptions(200_000_000).await;
}

/// Posts a text every 100 ms, while `goes_on` says so. Returns the percentiles of their latency.
async fn latencies(conversation: &Conversation, mut goes_on: impl AsyncFnMut(usize) -> bool) -> String {
    let mut times = Vec::new();
    while goes_on(times.len()).await {
        let start = Instant::now();
        say(conversation, "a text").await;
        times.push(start.elapsed());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    times.sort();
    let [median, high, worst] = [50, 90, 100].map(|percent| times[(times.len() - 1) * percent / 100]);
    format!("{} texts, median {median:.1?}, p90 {high:.1?}, worst {worst:.1?}", times.len())
}

async fn measure(link: &str, alice: &Conversation, bytes: usize) {
    eprintln!("{link}, at rest: {}", latencies(alice, async |texts| texts < 100).await);
    let upload = send(alice, &content(bytes)).await.item();
    let start = Instant::now();
    let is_uploading =
        async |_| alice.items(0).await.unwrap().iter().any(|item| item.id == upload && item.seq.is_none());
    let figures = latencies(alice, is_uploading).await;
    eprintln!("{link}, during an upload of {bytes} bytes in {:.1?}: {figures}", start.elapsed());
}

/// The figures of `docs/reference/performance.md`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement, which needs root and tc"]
async fn the_latency_of_texts_during_an_upload_is_measured() {
    let network = Network::create().unwrap();
    // The slow link has a queue of one second, like a bad mobile network.
    for (is_slow, bytes) in [(false, 400_000_000), (true, 4_000_000)] {
        let dir = tempfile::tempdir().unwrap();
        let address = if is_slow { network.here } else { std::net::Ipv4Addr::LOCALHOST };
        let server = tokio::task::block_in_place(|| Server::builder(dir.path()).at(address.into()).start());
        let options = Options::new(StoreLocation::File(dir.path().join("alice.db")));
        let address = server.address();
        let alice = async move { Client::sign_up(&address, "alice", PASSWORD, options).await.unwrap() };
        let alice = if is_slow {
            network.shape("tbf rate 1mbit burst 4kb latency 1s").await.unwrap();
            network.inside.spawn(alice).await.unwrap()
        } else {
            alice.await
        };
        let (alice, _bob) = group(&alice, &sign_up(&server, "bob").await).await;
        measure(if is_slow { "1 Mbit/s" } else { "loopback" }, &alice, bytes).await;
    }
}
