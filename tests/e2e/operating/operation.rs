//! The tasks of an operator: starting and stopping a server, configuration, and problems with
//! disks.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_protocol::transport::Connection as _;
use rove_tests::people::{alice_and_bob, credentials};
use rove_tests::raw::Raw;
use rove_tests::server::binary;
use rove_tests::talk::say;
use rove_tests::{Server, http3, within_timeout};
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

#[tokio::test]
async fn sigterm_sends_go_away_and_exits_with_zero() {
    use rove_protocol::message::ControlDown;
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let credentials = credentials(&server, "alice").await;
    let (_raw, mut control) = Raw::welcomed(&server, &credentials).await;
    let stopped = tokio::task::spawn_blocking(move || (server.terminate(), server));
    let frame = control.next().await.expect("a last frame");
    assert!(matches!(ControlDown::decode(frame), Ok(Some(ControlDown::GoAway(_)))));
    let (status, mut server) = within_timeout("the exit", stopped).await.unwrap();
    assert!(status.success(), "{status}\n{}", server.log());
    server.restart();
}

/// Lets a client begin its handshake with `server`, but not finish it.
async fn relay_the_first_flight(socket: UdpSocket, server: SocketAddr) {
    let mut packet = [0; 1_500];
    let (length, client) = socket.recv_from(&mut packet).await.unwrap();
    // The server sends at most three times as much as it has received.
    for _ in 0..10 {
        socket.send_to(&packet[..length], server).await.unwrap();
    }
    loop {
        let (length, from) = socket.recv_from(&mut packet).await.unwrap();
        if from == server {
            socket.send_to(&packet[..length], client).await.unwrap();
        }
    }
}

#[tokio::test]
async fn sigterm_does_not_wait_for_an_unfinished_handshake() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let credentials = credentials(&server, "alice").await;
    let (session, _control) = Raw::welcomed(&server, &credentials).await;
    let socket = UdpSocket::bind((server.quic.ip(), 0)).await.unwrap();
    let address = socket.local_addr().unwrap();
    let _relay = JoinSet::from_iter([relay_the_first_flight(socket, server.quic)]);
    let stalled = Raw::connect_at(&server, address).await;
    server.ask_to_stop();
    within_timeout("the end of the handshake", stalled.connection.closed()).await;
    assert!(!session.connection.is_closed(), "a session has `drain_s` to move");
    drop(session);
    assert!(tokio::task::spawn_blocking(move || server.ended()).await.unwrap().success());
}

#[tokio::test]
async fn messages_survive_a_graceful_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    let outcome = within_timeout("the acknowledgement", at_alice.post("remember").await.unwrap().outcome()).await;
    assert!(matches!(outcome, Ok(rove_client::Outcome::Posted { .. })), "{outcome:?}");
    assert!(server.terminate().success());
    server.restart();
    let at_bob = bob.open_conversation(id).await.unwrap();
    let mut updates = at_bob.updates();
    within_timeout("bob reads it", async {
        while at_bob.cursor().0 < 2 {
            updates.changed().await.expect("the client is running");
        }
    })
    .await;
}

#[test]
fn a_wrong_configuration_names_the_key() {
    let dir = tempfile::tempdir().unwrap();
    for (text, key) in [
        ("data_dirr = \"x\"\n", "data_dirr"),
        ("partitions = 0\n", "partitions"),
        ("partitions = \"six\"\n", "partitions"),
        ("tls_cert = \"/does/not/exist.pem\"\n", "tls_cert"),
    ] {
        let config = dir.path().join("rove.toml");
        std::fs::write(&config, text).unwrap();
        let output = Command::new(binary("rove-server")).arg("serve").arg("--config").arg(&config).output().unwrap();
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{text} was accepted");
        assert!(message.contains(key), "{text}: {message}");
        assert!(!message.contains("panicked"), "{message}");
    }
}

#[tokio::test]
async fn environment_variables_are_settings_and_wrong_ones_are_named() {
    let dir = tempfile::tempdir().unwrap();
    // To create the certificate.
    rove_tests::server::run(&["init", "--dir", dir.path().to_str().unwrap()]);
    std::fs::remove_file(dir.path().join("rove.toml")).unwrap();
    let variables = [
        ("ROVE_LISTEN_QUIC", "127.0.0.1:0"),
        ("ROVE_LISTEN_HTTPS", "127.0.0.1:0"),
        ("ROVE_REGION", "north"),
        ("ROVE_REGOIN", "south"),
    ];
    let server = Server::builder(dir.path()).in_environment().variables(&variables).start();
    let (_, discovery) = http3::get(&server, "/v1/discovery").await;
    assert_eq!(discovery["nodes"][0]["region"], "north");
    assert!(server.log().contains("ROVE_REGOIN"), "{}", server.log());
    let mut wrong = Command::new(binary("rove-server"));
    let output = wrong.arg("serve").env("ROVE_ACCOUNTS_RATE_LIMITS", "perhaps").output().unwrap();
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{message}");
    assert!(message.contains("ROVE_ACCOUNTS_RATE_LIMITS = perhaps"), "{message}");
}

/// Returns `None` if a running server has deleted or renamed the file since the listing.
fn unless_gone<T>(result: std::io::Result<T>) -> Option<T> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        result => Some(result.unwrap()),
    }
}

fn below(dir: &Path) -> Vec<PathBuf> {
    let entries = unless_gone(std::fs::read_dir(dir)).into_iter().flatten().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { [below(&path), vec![path]].concat() } else { vec![path] }).collect()
}

fn mode(path: &Path) -> Option<u32> {
    Some(unless_gone(std::fs::metadata(path))?.permissions().mode() & 0o777)
}

#[tokio::test]
async fn other_users_cannot_read_the_files_of_a_data_directory() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    std::fs::create_dir(&data).unwrap();
    let set = |path: &Path, mode| std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).unwrap();
    set(&data, 0o755);
    let closed = || {
        let files = below(&data);
        assert!(files.len() > 10, "{files:?}");
        let open: Vec<_> = files.into_iter().filter(|path| mode(path).is_some_and(|mode| mode & 0o077 != 0)).collect();
        assert!(open.is_empty(), "other users can read {open:?}");
    };
    let mut server = Server::start(dir.path());
    let (alice, _bob, id) = alice_and_bob(&server).await;
    say(&alice.open_conversation(id).await.unwrap(), "between us").await;
    closed();
    assert!(server.terminate().success());
    closed();

    // As an earlier release or a copy left them.
    for path in below(&data) {
        set(&path, if path.is_dir() { 0o755 } else { 0o644 });
    }
    server.restart();
    closed();
    assert!(server.log().contains("could be read by other users"), "{}", server.log());
    assert_eq!(mode(&data), Some(0o755), "the mode of the directory itself does not change");
}

#[tokio::test]
async fn two_servers_cannot_share_a_data_directory() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let output = Command::new(binary("rove-server"))
        .arg("serve")
        .arg("--config")
        .arg(server.dir().join("rove.toml"))
        .output()
        .unwrap();
    assert!(!output.status.success());
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(message.contains("lock") || message.contains("use"), "{message}");
}

/// A separate file system, unmounted when dropped.
pub(crate) struct Mounted(std::path::PathBuf);

impl Mounted {
    /// Mounts a file system in memory at `path`. Returns `None` without the right to do so.
    pub(crate) fn at(path: &std::path::Path, options: &str) -> Option<Self> {
        std::fs::create_dir_all(path).unwrap();
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", options, "rove-test"]).arg(path).output();
        mounted.is_ok_and(|output| output.status.success()).then(|| Self(path.to_owned()))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        // Files that are still open disappear with the file system.
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

#[test]
fn a_full_or_read_only_disk_is_explained_at_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    assert!(server.terminate().success());
    std::fs::remove_file(dir.path().join("rove.founded")).unwrap();
    let check_last_line = |words: &[&str]| {
        let ended = server.begin().ended();
        let log = server.log();
        let last = log.lines().last().unwrap_or_default();
        assert_eq!(ended.code(), Some(1), "{log}");
        assert!(words.iter().all(|word| last.contains(word)), "{last}");
    };
    let data = dir.path().join("data");
    for (options, words) in [
        ("size=8m", &["the disk is full", "free some space", "do not delete files"][..]),
        ("size=64m,ro", &["is read-only", "mount it writable"][..]),
    ] {
        let Some(mounted) = Mounted::at(&data, options) else {
            rove_tests::skipped(
                "a_full_or_read_only_disk_is_explained_at_the_start",
                "mounting a file system in memory needs root",
            );
            return;
        };
        check_last_line(words);
        drop(mounted);
    }
    // With free space again, the server starts with its data.
    server.restart();
}
