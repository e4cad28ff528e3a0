//! Files that change while they are sent.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::fs;

use bytes::Bytes;
use futures::StreamExt as _;
use http::{Method, Version};
use rove_tests::{Rove, Server};
use serde_json::Value;

use crate::files::Alone;

/// Returns the contents of all files of a conversation, sorted.
fn posted(rove: &Rove, target: &str) -> Vec<String> {
    let history = rove.prints(&format!("history {target} --json"));
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let download = |event: Value| rove.prints(&format!("download {target} {} --stdout", event["seq"]));
    let mut all: Vec<_> = events.filter(|event| event["files"].is_array()).map(download).collect();
    all.sort();
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_replaces_a_changed_file_or_names_the_earlier_message() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    alice.prints("new-group Plans");
    alice.posts("send #Plans hello");
    fs::create_dir(dir.path().join("other")).unwrap();
    // All versions have the same size and time. Returns the standard error of the command.
    let send = |name: &str, text: &str, rest: &str, code| {
        let path = dir.path().join(name);
        fs::write(&path, text).unwrap();
        fs::File::options().write(true).open(&path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        let line = format!("send #Plans --json --file {} {rest}", path.display());
        String::from_utf8(alice.run(&line, code).stderr).unwrap()
    };

    server.kill();
    for (name, text, caption, words) in [
        ("offer", "1", "Monday", "repeat the command"),
        ("other/../offer", "2", "Monday", "offer has changed: the message with the earlier version is cancelled"),
        ("other/offer", "3", "Monday", "named offer is still queued"),
        ("offer", "4", "Tuesday", "named offer is still queued"),
    ] {
        let said = send(name, text, &format!("{caption} --timeout 0"), 4);
        assert!(said.contains(words), "{text}: {said}");
    }

    // Small files are posted in their order, so this command also sends the earlier ones.
    server.restart();
    assert!(send("offer", "4", "Tuesday --timeout 60", 0).contains("continuing"));
    let said = send("offer", "5", "Monday", 0);
    assert_eq!(said.matches("was posted already, as seq").count(), 2, "{said}");
    assert_eq!(send("offer", "6", "Monday", 0), "");
    assert!(send("other/offer", "3", "Monday", 0).contains("continuing"));
    assert_eq!(posted(&alice, "#Plans"), ["2", "3", "4", "5", "6"]);
    for folder in ["unfinished", "rove.db.files/outgoing"] {
        assert_eq!(alice.profile.join(folder).read_dir().unwrap().count(), 0, "{folder}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_avatar_that_is_shorter_than_announced_is_refused() {
    let alone = Alone::start("").await;
    let http = alone.http.over(Version::HTTP_3);
    for (length, status) in [("9", 400), ("4", 200)] {
        let body = futures::stream::iter([Bytes::from_static(b"\xff\xd8\xff\xe0")]).boxed();
        let answer = http.send(Method::PUT, "/v1/account/avatar", &[("content-length", length)], body).await.unwrap();
        assert_eq!(answer.status, status);
    }
}
