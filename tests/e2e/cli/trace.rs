//! Tests of `rove trace`.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rove_tests::{Rove, Server, within_timeout};
use serde_json::Value;

use crate::messages::chat::profile;
use crate::messages::notifications::Printing;

#[tokio::test(flavor = "multi_thread")]
async fn the_trace_shows_a_restart_of_the_server() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let alice = profile(&server, dir.path(), "alice").await;
    let mut printing = Printing::start(&mut Rove::at(alice).with_arguments(&["trace", "--json"]).into());

    let node = server.quic.to_string();
    let first = entry(&mut printing, "connected").await;
    assert_eq!((&first["node"], &first["from"]), (&Value::from(node), &Value::Null));
    assert!(tokio::task::block_in_place(|| server.terminate()).success());
    entry(&mut printing, "lost").await;
    entry(&mut printing, "waiting").await;
    tokio::task::block_in_place(|| server.restart());
    entry(&mut printing, "connected").await;

    let pid = printing.child.id().expect("it runs");
    kill(Pid::from_raw(pid.cast_signed()), Signal::SIGINT).unwrap();
    let status = within_timeout("the end of the command", printing.child.wait()).await.unwrap();
    assert!(status.success(), "{status}");
}

/// Waits for the next entry of this type.
async fn entry(printing: &mut Printing, kind: &str) -> Value {
    printing
        .until(kind, |line| {
            let entry: Value = serde_json::from_str(line).expect("each line is an object");
            (entry["type"] == kind).then_some(entry)
        })
        .await
}
