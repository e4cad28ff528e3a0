//! Commands that succeed without the server still name the outage.

#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use rove_tests::{Rove, Server};
use tokio::net::TcpListener;

use super::portals::{acceptor, serve_pages};

#[tokio::test(flavor = "multi_thread")]
async fn commands_that_work_offline_name_the_error_page() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    for line in ["new-group Plans", "send #Plans boat", "history #Plans"] {
        alice.prints(line);
    }
    server.kill();
    let listener = TcpListener::bind(server.quic).await.unwrap();
    let tls = acceptor(server.dir());
    let portal = tokio::spawn(async move { serve_pages(&listener, Some(tls), 511).await });
    for line in ["search boat", "mute #Plans", "archive #Plans"] {
        alice.fails(line, 0, "HTTP status 511");
    }
    // Bob has nothing to send or to save.
    bob.fails("log-out", 0, "HTTP status 511");
    portal.abort();
}
