//! Calls without a session, at a round trip of 3 s and 16 kbit/s. Each must work the first time.

#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use rove_client::{
    Client, Notice, NotificationSource, Notifications, Options, PushRegistration, PushTarget, ServerAddress,
    StoreLocation, read_notification,
};
use rove_push_fakes::{Http, Webhook};
use rove_tests::people::PASSWORD;
use rove_tests::slow::{Shape, SlowLink};
use rove_tests::talk::say;
use rove_tests::{TIMEOUT, sign_up, within_timeout};
use serde_json::json;

use crate::push::world::config;

const SHAPES: [Shape; 2] = [Shape::WORST, Shape::WORST.without_udp()];

#[tokio::test(flavor = "multi_thread")]
async fn sign_up_and_notifications_work_with_three_nodes_and_a_dead_one() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, link) = SlowLink::cluster(dir.path(), 3, Shape::FAST);
    let others = [2, 3].map(|node| link.front(node).to_string()).into();
    let address = ServerAddress { others, ..link.address(cluster.node(1)) };
    let options = |handle| Options::new(StoreLocation::File(dir.path().join(format!("{handle}.db"))));
    let people = [("alice", SHAPES[0]), ("bob", SHAPES[1])];
    for (handle, shape) in people {
        link.set(shape);
        Client::sign_up(&address, handle, PASSWORD, options(handle)).await.unwrap().close().await;
    }
    cluster.node_mut(1).kill();
    for (handle, shape) in people {
        link.set(shape);
        let mut notices = Notifications::open(options(handle), None).await.unwrap();
        let first = within_timeout("notifications", notices.next()).await.unwrap();
        assert!(matches!(first, Notice::Synced { .. }), "{shape:?}: {first:?}");
        notices.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_reads_a_notification_on_each_carrier() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let (server, link) =
        SlowLink::server(dir.path(), &config(dir.path(), "", &[hook.section(dir.path())]), Shape::FAST);
    let address = ServerAddress { others: vec![link.front(1).to_string(); 2], ..link.address(&server) };
    let bob = Client::sign_up(&address, "bob", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    let target = PushTarget::Webhook { url: hook.url(), secret: hook.secret().into() };
    let access = bob.register_push(PushRegistration { target, preview: false, quiet: None }).await.unwrap();
    let alice = sign_up(&server, "alice").await;
    let id = bob.create_direct("alice").await.unwrap();
    bob.close().await;
    let seq = say(&alice.open_conversation(id).await.unwrap(), "Lunch?").await;
    let push = json!({ "content": { "conversation": id.to_string(), "seq": seq.0, "push": "1" } }).to_string();
    for shape in SHAPES {
        link.set(shape);
        let read = read_notification(&access, push.as_bytes(), &dir.path().join("shown"), TIMEOUT).await.unwrap();
        assert_eq!(read.source, NotificationSource::Server, "{shape:?}");
    }
}
