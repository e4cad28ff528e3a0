//! A node whose standard streams nobody reads keeps serving, and can stop.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::io::{BufRead as _, BufReader, PipeReader, Write as _};
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rove_tests::TIMEOUT;
use rove_tests::server::{binary, run};
use serde_json::Value;

/// A node that writes both streams to one pipe, which is full from the start.
struct Node {
    process: Child,
    config: String,
}

impl Node {
    fn start(dir: &Path, keys: &str) -> (Self, PipeReader) {
        let peers = rove_tests::ports::reserve(1).to_string();
        run(&["init", "--dir", dir.to_str().unwrap(), "--listen", "127.0.0.1:0", "--cluster-listen", &peers]);
        rove_tests::cluster::edit(dir, |text| text + keys);
        let (reader, mut writer) = std::io::pipe().unwrap();
        fcntl(&writer, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).unwrap();
        while writer.write(b"\n").is_ok() {}
        fcntl(&writer, FcntlArg::F_SETFL(OFlag::empty())).unwrap();
        let config = dir.join("rove.toml").to_str().unwrap().to_owned();
        let mut serve = Command::new(binary("rove-server"));
        serve.args(["serve", "--config", &config]).stdout(writer.try_clone().unwrap()).stderr(writer);
        (Self { process: serve.spawn().unwrap(), config }, reader)
    }

    fn run(&self, arguments: &[&str]) -> String {
        run(&[arguments, &["--config", &self.config]].concat())
    }

    fn terminate(&self) {
        kill(Pid::from_raw(self.process.id().cast_signed()), Signal::SIGTERM).unwrap();
    }

    fn exit_code(&mut self) -> Option<i32> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(status) = self.process.try_wait().unwrap() {
                return status.code();
            }
            assert!(Instant::now() < deadline, "the node does not end");
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        _ = self.process.kill();
        _ = self.process.wait();
    }
}

#[test]
fn a_node_starts_serves_and_stops_while_its_pipe_is_blocked() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, _unread) = Node::start(dir.path(), "log_level = 'debug'\n");
    node.run(&["cluster", "wait"]);
    node.run(&["admin", "bot", "create", "writer"]);
    node.run(&["reload"]);
    node.terminate();
    assert_eq!(node.exit_code(), Some(0));
}

#[test]
fn a_failed_start_ends_while_its_pipe_is_blocked() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    // The first fails before the log starts, and the second after that.
    let nodes = [Node::start(dirs[0].path(), "drain_z = 1\n"), Node::start(dirs[1].path(), "web_dir = 'none'\n")];
    for (mut node, _unread) in nodes {
        assert_eq!(node.exit_code(), Some(2));
    }
}

#[test]
fn the_log_and_a_metric_count_the_dropped_lines() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, reader) = Node::start(dir.path(), "log_format = 'json'\n");
    node.run(&["cluster", "wait"]);
    // The log quotes the wrong line of each refused reload.
    let good = std::fs::read_to_string(&node.config).unwrap();
    std::fs::write(&node.config, format!("{good}{}\n", "x".repeat(1 << 20))).unwrap();
    let dropped = |node: &Node| {
        let metrics = node.run(&["admin", "metrics"]);
        let count = metrics.lines().find_map(|line| line.strip_prefix("rove_log_lines_dropped_total "));
        count.unwrap().parse::<u64>().unwrap()
    };
    let deadline = Instant::now() + TIMEOUT;
    while dropped(&node) == 0 {
        assert!(Instant::now() < deadline, "no line is dropped");
        kill(Pid::from_raw(node.process.id().cast_signed()), Signal::SIGHUP).unwrap();
    }
    std::fs::write(&node.config, good).unwrap();
    let counted = dropped(&node);

    let reading = std::thread::spawn(|| BufReader::new(reader).lines().map(Result::unwrap).collect::<Vec<_>>());
    node.terminate();
    assert_eq!(node.exit_code(), Some(0));
    let lines = reading.join().unwrap();
    let log: Vec<Value> = lines.iter().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let notices = log.iter().filter(|line| line["message"].as_str().unwrap().starts_with("log lines were dropped"));
    assert!(notices.map(|line| line["lines"].as_u64().unwrap()).sum::<u64>() >= counted);
    assert!(log.iter().any(|line| line["message"] == "stopped"));
}
