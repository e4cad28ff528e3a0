//! A signal that ends a measurement also ends its server and removes its files.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a failed test must panic")]

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Far longer than any step takes.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A server that prints its address, answers no client, ignores signals, and writes to its
/// directory all the time.
const SERVER: &str = r#"#!/bin/sh
trap '' TERM INT HUP
case "$1" in
init) # --listen ADDRESS --dir DIR
    : >"$5/rove.toml"
    ;;
serve) # --config DIR/rove.toml
    echo $$ >"$0.pid.new" && mv "$0.pid.new" "$0.pid"
    echo "listening quic=127.0.0.1:9 pin=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
    number=0
    while :; do
        number=$(((number + 1) % 50))
        : >"${3%/*}/$number"
    done
    ;;
esac
"#;

/// `rove-bench`, which is killed if a test fails.
struct Bench(Child);

impl Drop for Bench {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Calls `look` until it returns a value.
fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(started.elapsed() < TIMEOUT, "{what}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Starts `rove-bench` with the server above, sends the signal when the server runs, and checks
/// that no process or file is left.
fn leaves_nothing_behind(signal: Signal) {
    let dir = tempfile::tempdir().unwrap();
    let server = dir.path().join("server");
    let data = dir.path().join("data");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(&server, SERVER).unwrap();
    std::fs::set_permissions(&server, std::fs::Permissions::from_mode(0o755)).unwrap();
    let bench = Command::new(env!("CARGO_BIN_EXE_rove-bench"))
        .args(["rest", "--seconds", "1"])
        .args([Path::new("--dir"), &data, Path::new("--server-binary"), &server])
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut bench = Bench(bench);
    let pid = until("the server starts", || std::fs::read_to_string(dir.path().join("server.pid")).ok());
    let process = Path::new("/proc").join(pid.trim());
    assert!(process.exists() && std::fs::read_dir(&data).unwrap().count() == 1);

    kill(Pid::from_raw(bench.0.id().cast_signed()), signal).unwrap();
    let status = until("it ends", || bench.0.try_wait().unwrap());
    assert_eq!(status.code(), Some(128 + signal as i32));
    assert!(!process.exists(), "the server has ended");
    assert_eq!(std::fs::read_dir(&data).unwrap().count(), 0, "its directory is removed");
}

#[test]
fn sigterm_ends_the_server_and_removes_its_directory() {
    leaves_nothing_behind(Signal::SIGTERM);
}

#[test]
fn sigint_ends_the_server_and_removes_its_directory() {
    leaves_nothing_behind(Signal::SIGINT);
}
