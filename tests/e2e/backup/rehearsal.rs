//! A restored node beside the cluster that it comes from.

use rove_client::{Client, Options, ServerAddress, StoreLocation};
use rove_protocol::message::DeviceTimes;
use rove_protocol::registry::{ErrorCode, StreamType};
use rove_push_fakes::{Http, Webhook};
use rove_tests::http3::metric;
use rove_tests::people::{PASSWORD, alice_and_bob, sign_up};
use rove_tests::person::Person;
use rove_tests::raw::Raw;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, until, within_timeout};
use tokio::task::block_in_place;

use super::world::{at, from_manual, has_journal, is_healthy, run, serve, tree, warns};
use crate::push::world::config;

async fn log_in(address: &ServerAddress) -> Result<Client, rove_client::Error> {
    Client::log_in(address, "alice", PASSWORD, Options::new(StoreLocation::Memory)).await
}

async fn tell_the_bot(alice: &Client, text: &str) -> Vec<String> {
    let chat = alice.open_conversation(alice.create_direct("ci").await.unwrap()).await.unwrap();
    wait_for_events(&chat, say(&chat, text).await).await;
    texts(&chat).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rehearsal_of_the_manual_touches_nothing_of_production() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let hook = Webhook::start(Http::Any).await;
    let home = dir.join("node");
    let trial = dir.join("trial");
    let server = block_in_place(|| Server::start_with(&home, &config(dir, "", &[hook.section(dir)])));
    at(&home, &["admin", "bot", "create", "ci"]).succeeded();
    hook.expect_secret(at(&home, &["admin", "bot", "webhook", "ci", &hook.url()]).succeeded().out.trim());
    let alice = sign_up(&server, "alice").await;
    tell_the_bot(&alice, "before").await;
    assert_eq!(hook.calls.next().await.json["content"]["text"], "before");
    at(&home, &["backup", "init", "../backups"]).succeeded();
    at(&home, &["backup", "run"]).succeeded();
    has_journal(&home).await;
    let before = tree(&dir.join("backups"));

    let paths = [("/mnt/backups/rove", "backups"), ("backup.key", "node/backup.key")];
    let address: ServerAddress =
        from_manual(dir, "backup", "--rehearsal", &paths).succeeded().out.trim().parse().unwrap();
    // The shell of the operator may have the variables of production.
    let data = home.join("data").display().to_string();
    let port = server.quic.to_string();
    let copy = block_in_place(|| {
        Server::builder(&trial)
            .in_environment()
            .variables(&[("ROVE_DATA_DIR", &data), ("ROVE_LISTEN_QUIC", &port)])
            .start()
    });
    assert!(copy.quic.ip().is_loopback() && address.trust != server.address().trust);
    assert_eq!(tell_the_bot(&log_in(&address).await.unwrap(), "only a test").await, ["before", "only a test"]);
    from_manual(dir, "backup", "media check --config trial", &[]).succeeded();
    at(&trial, &["backup", "init", "../backups", "--take-over"]).failed_with(&["rehearsal"]);
    is_healthy(&trial).await;
    assert!(tree(&dir.join("backups")) == before);
    tell_the_bot(&alice, "after").await;
    assert_eq!(hook.calls.next().await.json["content"]["text"], "after");

    // A real restore warns, and keeps the webhook.
    let listen = rove_tests::ports::reserve(2).to_string();
    let real = run(dir, &["restore", "backups", "--key", "node/backup.key", "--dir", "real", "--listen", &listen]);
    assert!(real.error.contains("calls the webhooks") && real.error.contains("--rehearsal"), "{real:?}");
    let real = serve(&dir.join("real"));
    assert_eq!(real.address().trust, server.address().trust);
    tell_the_bot(&log_in(&real.address()).await.unwrap(), "for real").await;
    while hook.calls.next().await.json["content"]["text"] != "for real" {}
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_2_12_old_nodes_take_no_post_after_a_restore() {
    let dir = tempfile::tempdir().unwrap();
    let mut old = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\n"));
    is_healthy(&old.home(1)).await;
    let (alice, _, id) = alice_and_bob(old.node(1)).await;
    let chat = alice.open_conversation(id).await.unwrap();
    say(&chat, "one").await;
    at(&old.home(1), &["backup", "init", "../backups"]).succeeded();
    at(&old.home(1), &["backup", "run"]).succeeded();
    old.kill_all();
    run(dir.path(), &["restore", "backups", "--key", "node-1/backup.key", "--dir", "new", "--host", "127.0.0.1"])
        .succeeded();
    let mut new = serve(&dir.path().join("new"));
    say(&chat, "two").await;
    let carol = Person::sign_up(&new, "carol").await;

    // Two old machines get their power back.
    let starting = [2, 3].map(|node| (node, old.node(node).begin()));
    until("the start of both", async || {
        // Perhaps only node 1 could confirm their disks.
        let homes = [2, 3].map(|node| old.home(node));
        for home in &homes {
            at(home, &["cluster", "trust"]);
        }
        homes.iter().all(|home| at(home, &["health"]).code == Some(0))
    })
    .await;
    for (node, starting) in starting {
        old.wait_for_node(node, starting);
    }
    warns(new.dir(), "from before a restore").await;
    at(new.dir(), &["doctor"]).failed_with(&["peers"]);
    new.kill();
    let post = chat.post("three").await.unwrap();
    until("a refusal", async || metric(old.node(2), "rove_devices_refused_outdated_total").await > 0).await;
    let raw = Raw::connect(old.node(2)).await;
    let mut hello = Vec::new();
    carol.credentials.hello().put_frame_with(DeviceTimes::new(0, 1), &mut hello);
    let _control = raw.stream(StreamType::Control, &hello).await;
    assert_eq!(raw.close_code().await, ErrorCode::Unavailable);
    block_in_place(|| new.restart());
    _ = within_timeout("the post", post.outcome()).await.unwrap();
    wait_for_events(&chat, say(&chat, "four").await).await;
    assert_eq!(texts(&chat).await, ["one", "two", "three", "four"]);
}
