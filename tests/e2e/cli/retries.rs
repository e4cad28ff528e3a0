//! A command that is repeated after a failure posts once, and messages meant twice stay two.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::fs::File;
use std::time::UNIX_EPOCH;

use rove_tests::{Rove, Server};
use serde_json::Value;

fn texts(rove: &Rove, line: &str) -> Vec<String> {
    let history = rove.prints(&format!("history {line} --json"));
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["kind"] == "Message").map(|event| event["text"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_continues_its_message_until_it_has_reported_the_outcome() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let [nila, otto] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let root = nila.posts("send otto hello");
    nila.prints("history otto");
    let lines = [
        "send otto pay".to_owned(),
        "send otto thanks".to_owned(),
        "send otto pay --data-type sum --data 5".to_owned(),
        format!("send otto --thread {root} pay"),
        format!("forward otto {root} otto"),
    ];
    server.kill();
    for line in lines.iter().chain(&lines) {
        nila.fails(&format!("{line} --timeout 0"), 4, "is queued");
    }
    for _ in 0..2 {
        nila.fails("send otto thanks --separate --timeout 0", 4, "is queued");
    }
    // The first command is repeated after a long time. It also sends the messages of the others.
    for note in nila.profile.join("unfinished").read_dir().unwrap() {
        File::options().write(true).open(note.unwrap().path()).unwrap().set_modified(UNIX_EPOCH).unwrap();
    }
    server.restart();
    let seqs = lines.each_ref().map(|line| nila.posts(line).0 - root.0);
    assert_eq!(seqs, [1, 2, 3, 4, 5]);
    assert_eq!(nila.profile.join("unfinished").read_dir().unwrap().count(), 0);

    nila.posts("send otto pay");
    nila.posts("send otto pay");
    assert_eq!(
        texts(&otto, "nila"),
        ["hello", "pay", "thanks", "pay", "pay", "hello", "thanks", "thanks", "pay", "pay"]
    );
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_retry_after_a_failed_output_prints_the_seq_of_the_first_attempt() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [nila, otto] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let first = nila.posts("send otto hello");
    let full = File::options().write(true).open("/dev/full").unwrap();
    assert_eq!(nila.command("send otto pay").stdout(full).output().unwrap().status.code(), Some(1));
    assert_eq!(nila.posts("send otto pay"), first.next());
    assert_eq!(texts(&otto, "nila"), ["hello", "pay"]);
}
