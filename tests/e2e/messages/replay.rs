//! Replays IRC logs through the real programs, with one client for each nick.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::print_stderr,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Stdio};

use rove_tests::server::run;
use rove_tests::{Rove, Server, http3};
use serde_json::Value;

/// Starts `rove replay` of `files` against `server`, faster than the original by `speed`. The
/// report is printed to standard output.
fn replay(server: &Server, files: &[PathBuf], speed: &str) -> Child {
    Rove::bare()
        .arg("replay")
        .args(files)
        .args(["--json", "--speed", speed, "--server", &server.address().to_string()])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("rove replay starts")
}

/// Reads the progress of a replay until `found` accepts a line.
fn wait_for<T>(progress: &mut BufReader<ChildStderr>, found: impl Fn(&str) -> Option<T>) -> T {
    loop {
        let mut line = String::new();
        assert!(progress.read_line(&mut line).expect("text") > 0, "the replay ended too early");
        if let Some(found) = found(&line) {
            return found;
        }
    }
}

/// Switches the rate limits on when everybody has signed up. The limit for sign-ups is for people,
/// not for thousands of them in one test.
fn limit_after_sign_ups(server: &Server, replay: &mut Child) -> BufReader<ChildStderr> {
    let mut progress = BufReader::new(replay.stderr.take().expect("piped"));
    wait_for(&mut progress, |line| line.starts_with("rove: creating groups").then_some(()));
    let config = server.dir().join("rove.toml");
    let text = std::fs::read_to_string(&config).expect("the configuration");
    assert!(text.contains("rate_limits = false"));
    std::fs::write(&config, text.replace("rate_limits = false", "rate_limits = true")).expect("a file");
    run(&["reload", "--config", config.to_str().expect("the path is UTF-8")]);
    progress
}

/// Reads the rest of the output, so that the pipe never fills.
fn ignore(mut progress: BufReader<ChildStderr>) {
    std::thread::spawn(move || std::io::copy(&mut progress, &mut std::io::sink()));
}

/// Checks that the server has refused nothing because of a limit since its start.
fn no_limit_was_met(server: &Server) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let metrics = runtime.block_on(http3::metrics(server));
    let refused: Vec<_> = metrics.lines().filter(|line| line.starts_with("rove_refused_total{")).collect();
    assert!(refused.len() > 10 && refused.iter().all(|line| line.ends_with(" 0")), "{refused:#?}");
}

/// Waits for the end of a replay. Checks that no message was lost or changed, and returns the
/// report.
fn wait_for_report(mut child: Child) -> Value {
    let mut report = String::new();
    let mut errors = String::new();
    child.stdout.take().expect("piped").read_to_string(&mut report).expect("text");
    if let Some(mut stderr) = child.stderr.take() {
        stderr.read_to_string(&mut errors).expect("text");
    }
    let status = child.wait().expect("the process is ours");
    assert!(status.success(), "{status}\n{report}\n{errors}");
    let report: Value = serde_json::from_str(&report).expect("a JSON report");
    for nothing in ["lost", "doubled", "out_of_order", "altered"] {
        assert_eq!(report[nothing], 0, "{nothing}: {report}");
    }
    assert_eq!(report["lines"], report["acknowledged"], "{report}");
    report
}

/// Writes an IRC log with `lines` lines of `nicks` nicks.
fn small_talk(dir: &Path, nicks: usize, lines: usize) -> PathBuf {
    let mut text = String::new();
    for line in 0..lines {
        // Some nicks write several lines in a row.
        let nick = (line * 7 + line / 3) % nicks;
        writeln!(text, "[{:02}:{:02}] <nick{nick}> line {line} of the talk", line / 60 % 24, line % 60)
            .expect("memory");
    }
    let path = dir.join("talk.txt");
    std::fs::write(&path, text).expect("a file");
    path
}

/// Restarts the server with SIGKILL after a third of the posts of a replay. Checks and returns the
/// report.
fn replayed_through_a_kill(server: &mut Server, replay: Child, mut progress: BufReader<ChildStderr>) -> Value {
    let third = |line: &str| posting(line).filter(|(posted, lines)| *posted >= lines / 3);
    let (posted, lines) = wait_for(&mut progress, third);
    server.kill();
    assert!(posted < lines, "the replay ended before the kill: {posted} posts");
    ignore(progress);
    server.restart();
    let report = wait_for_report(replay);
    assert_eq!(report["lines"], lines);
    no_limit_was_met(server);
    report
}

/// Parses `rove: posting 300/3000`.
fn posting(line: &str) -> Option<(u64, u64)> {
    let (posted, lines) = line.trim_end().strip_prefix("rove: posting ")?.split_once('/')?;
    Some((posted.parse().ok()?, lines.parse().ok()?))
}

#[test]
fn a_replay_works_on_a_server_where_strangers_are_only_invited() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let config = server.dir().join("rove.toml");
    run(&["admin", "set", "accounts.consent", "ask", "--config", config.to_str().unwrap()]);
    let report = wait_for_report(replay(&server, &[small_talk(dir.path(), 3, 12)], "max"));
    assert_eq!(report["acknowledged"], 12);
}

#[test]
fn all_clients_receive_the_same_although_the_server_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let talk = small_talk(dir.path(), 12, 6_000);
    let mut server = Server::start(dir.path());
    let mut replay = replay(&server, &[talk], "max");
    let progress = BufReader::new(replay.stderr.take().unwrap());
    let report = replayed_through_a_kill(&mut server, replay, progress);
    assert!(report["reconnects"].as_u64() >= Some(12), "every client reconnected: {report}");
}

#[test]
fn a_replay_names_the_setting_if_the_server_limits_accounts() {
    let dir = tempfile::tempdir().unwrap();
    // More nicks than one address may sign up at once.
    let talk = small_talk(dir.path(), 24, 100);
    let mut server = Server::start(dir.path());
    assert!(server.terminate().success());
    let config = dir.path().join("rove.toml");
    let text = std::fs::read_to_string(&config).unwrap();
    assert!(text.contains("rate_limits = false"));
    std::fs::write(&config, text.replace("rate_limits = false", "rate_limits = true")).unwrap();
    server.restart();
    let output = replay(&server, &[talk], "max").wait_with_output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{error}");
    assert!(error.contains("rate_limits = false"), "{error}");
}

/// Nicks of one channel. Every seventh line is by a nick of the next channel.
const NICKS: usize = 26;
/// Lines of one channel that are messages.
const MESSAGES: usize = 300;

/// The log format of an IRC client. Returns the line for a message of `nick`, with other lines in
/// some formats.
type Format = fn(line: usize, nick: &str, text: &str) -> Vec<u8>;

const FORMATS: [(&str, Format); 10] = [
    ("minutes.txt", |line, nick, text| format!("{} <{nick}> {text}\n", stamp(line, 24)).into()),
    ("seconds.log", |line, nick, text| {
        format!("[{:02}:{:02}:{:02}] <{nick}> {text}\n", 9 + line / 60, line % 60, line * 7 % 60).into()
    }),
    ("no-stamps.txt", |_, nick, text| format!("<{nick}> {text}\n").into()),
    ("dos.txt", |line, nick, text| format!("{} <{nick}> {text}\r\n", stamp(line, 24)).into()),
    ("byte-order-mark.txt", |line, nick, text| {
        let mark = if line == 0 { "\u{feff}" } else { "" };
        format!("{mark}{} <{nick}> {text} \u{2603}\n", stamp(line, 24)).into()
    }),
    ("padded.txt", |line, nick, text| format!("{} <{nick:>12}> {text}  \n", stamp(line, 24)).into()),
    ("actions.irc", |line, nick, text| format!("{}  * {nick} slaps {text}\n", stamp(line, 24)).into()),
    ("notices.txt", |line, nick, text| {
        format!(
            "=== {nick} [~{nick}@host.example]  has joined #rove\n{} <{nick}> {text}\n\n{} === \
             topic is {line}\n",
            stamp(line, 24),
            stamp(line, 24)
        )
        .into()
    }),
    // A 12-hour clock around noon, which sometimes goes back.
    ("twelve-hours.txt", |line, nick, text| {
        format!("{} <{nick}> {text}\n", stamp(if line % 50 == 49 { line - 3 } else { line } + 500, 12)).into()
    }),
    ("dirty.txt", |line, nick, text| {
        let mut bytes = format!("{} <{nick}> caf", stamp(line, 24)).into_bytes();
        // Latin-1, and invalid lines.
        bytes.extend_from_slice(b"\xe9 ");
        bytes.extend_from_slice(text.as_bytes());
        bytes.extend_from_slice(b"\n[99:99] <who> when\n<> nobody\nneither this nor that\n");
        bytes
    }),
];

/// Returns `[HH:MM]` of a clock with this number of hours.
fn stamp(minute: usize, hours: usize) -> String {
    format!("[{:02}:{:02}]", minute / 60 % hours, minute % 60)
}

fn ten_channels(dir: &Path) -> Vec<PathBuf> {
    let channel = |(index, (name, format)): (usize, &(&str, Format))| {
        let mut bytes = Vec::new();
        for line in 0..MESSAGES {
            // Not in turn, and some nicks are in two channels.
            let channel = if line % 7 == 6 { (index + 1) % FORMATS.len() } else { index };
            let nick = format!("nick{channel}_{}", (line * 5 + line / 4) % NICKS);
            bytes.extend(format(line, &nick, &format!("line {line} of {name}")));
        }
        let path = dir.join(name);
        std::fs::write(&path, bytes).expect("a file");
        path
    };
    FORMATS.iter().enumerate().map(channel).collect()
}

#[test]
fn ten_replayed_channels_arrive_although_the_server_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let logs = dir.path().join("logs");
    std::fs::create_dir(&logs).unwrap();
    let files = ten_channels(&logs);
    // Five hours in nine seconds: the kill happens while people talk.
    let mut server = Server::start(dir.path());
    let mut replay = replay(&server, &files, "2000");
    let progress = limit_after_sign_ups(&server, &mut replay);
    let report = replayed_through_a_kill(&mut server, replay, progress);
    assert_eq!(report["nicks"], NICKS * FORMATS.len(), "{report}");
    assert!(report["reconnects"].as_u64() >= Some(NICKS as u64), "clients reconnected after the kill: {report}");
    let of_files = report["files"].as_array().expect("a list");
    assert_eq!(of_files.len(), FORMATS.len());
    for file in of_files {
        assert_eq!(file["lines"], MESSAGES, "{file}");
        assert!(file["digest"].is_string(), "all members have the same log: {file}");
        assert!(file["members"].as_u64() > Some(NICKS as u64), "some nicks are in two channels: {file}");
    }
    let input = &report["input"];
    let n = MESSAGES as u64;
    assert_eq!((input["actions"].as_u64(), input["repaired"].as_u64()), (Some(n), Some(n)), "{report}");
    assert_eq!((input["notices"].as_u64(), input["malformed"].as_u64()), (Some(2 * n), Some(3 * n)), "{report}");
}

/// Replays ten hours of IRC logs, those in `ROVE_IRC_LOGS`. With all limits, except the
/// one for sign-ups: people who chat must not meet them.
fn ten_hours_of_irc(test: &str, speed: &str) {
    let Some(files) = rove_tests::tools::irc_logs(test) else { return };
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let mut replay = replay(&server, &files, speed);
    ignore(limit_after_sign_ups(&server, &mut replay));
    let report = wait_for_report(replay);
    no_limit_was_met(&server);
    assert!(report["nicks"].as_u64() > Some(1_000), "{report}");
    eprintln!(
        "{} lines by {} nicks, {} deliveries, {} s",
        report["lines"], report["nicks"], report["deliveries"], report["delivered_in_s"]
    );
}

#[test]
fn ten_hours_of_irc_arrive_whole_and_in_one_order() {
    ten_hours_of_irc("ten_hours_of_irc_arrive_whole_and_in_one_order", "max");
}

#[test]
#[ignore = "takes 18 minutes: cargo nextest run --workspace --run-ignored only people_who_chat"]
fn people_who_chat_60_times_as_fast_meet_no_limit() {
    ten_hours_of_irc("people_who_chat_60_times_as_fast_meet_no_limit", "60");
}
