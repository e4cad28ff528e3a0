//! The stream of notifications meets pages that are not from the server.

#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use std::time::Duration;

use rove_client::{Notice, Notifications, Options, StoreLocation};
use rove_tests::people::sign_up_with;
use rove_tests::{Server, within_timeout};
use tokio::net::TcpListener;

use super::portals::{acceptor, beside, serve_pages};

#[tokio::test(flavor = "multi_thread")]
async fn notifications_name_foreign_pages_and_continue_after_them() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let store = StoreLocation::File(dir.path().join("alice.db"));
    sign_up_with(&server, "alice", store.clone()).await.close().await;
    server.kill();
    let options = Options { max_backoff: Duration::from_millis(20), ..Options::new(store) };
    let mut notices = Notifications::open(options, None).await.unwrap();
    let listener = TcpListener::bind(server.quic).await.unwrap();
    for status in [200, 401, 404] {
        let meet = async {
            let notice = within_timeout("an interruption", notices.next()).await.unwrap();
            let Notice::Interrupted { error } = notice else { panic!("{notice:?}") };
            assert_eq!(error.outage().and_then(|outage| outage.status()), Some(status), "{error}");
        };
        beside(serve_pages(&listener, Some(acceptor(server.dir())), status), meet).await;
    }
    drop(listener);
    server.restart();
    let synced = async { while !matches!(notices.next().await.unwrap(), Notice::Synced { .. }) {} };
    within_timeout("notifications", synced).await;
}
