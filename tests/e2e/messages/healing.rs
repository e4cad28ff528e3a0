//! Clients heal after their server was restored from a backup, or their account was suspended.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::path::{Path, PathBuf};

use http::Method;
use rove_client::{Client, Conversation, Delivery, Outcome, StoreLocation, TimelineItem};
use rove_protocol::message::{Body as _, NewTokens, Tokens};
use rove_protocol::registry::{ErrorCode, Method as RpcMethod};
use rove_tests::people::{PASSWORD, open, sign_up};
use rove_tests::person::Person;
use rove_tests::server::run;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Rove, Server, answered, http3, within_timeout};
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::task::block_in_place;

use crate::messages::chat::profile;
use crate::messages::notifications::Printing;

fn text(path: &Path) -> &str {
    path.to_str().expect("the path is UTF-8")
}

/// Writes a backup of the server into `dir`.
pub(crate) fn back_up(server: &Server, dir: &Path) {
    let config = server.dir().join("rove.toml");
    let backups = dir.join("backups");
    block_in_place(|| {
        run(&["backup", "init", text(&backups), "--config", text(&config)]);
        run(&["backup", "run", "--config", text(&config)]);
    });
}

/// Like [`restore_with`], and undoes the revocations too: clients must not depend on the journal.
pub(crate) fn restore(server: &mut Server, dir: &Path) {
    restore_with(server, dir, &["--journal", "none"]);
}

/// Destroys the node, and restores the backup in `dir` at the same address.
pub(crate) fn restore_with(server: &mut Server, dir: &Path, flags: &[&str]) {
    let home = server.dir().to_owned();
    let backups = dir.join("backups");
    let key = dir.join("backup.key");
    block_in_place(|| {
        server.kill();
        std::fs::rename(home.join("backup.key"), &key).unwrap();
        std::fs::remove_dir_all(&home).unwrap();
        let peers = rove_tests::ports::reserve(1).to_string();
        let place =
            ["--dir", text(&home), "--host", "127.0.0.1", "--listen", "127.0.0.1:0", "--cluster-listen", &peers];
        run(&[&["restore", text(&backups), "--key", text(&key)][..], &place, flags].concat());
        server.restart();
    });
}

/// A server that has a place for backups.
struct Site {
    dir: tempfile::TempDir,
    server: Server,
}

impl Site {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("node");
        std::fs::create_dir(&home).unwrap();
        Self { server: block_in_place(|| Server::start(&home)), dir }
    }

    fn back_up(&self) {
        back_up(&self.server, self.dir.path());
    }

    fn restore(&mut self) {
        restore(&mut self.server, self.dir.path());
    }

    async fn profile(&self, handle: &str) -> Profile {
        Profile(profile(&self.server, self.dir.path(), handle).await)
    }
}

/// A profile of the terminal chat.
struct Profile(PathBuf);

impl Profile {
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::from(Rove::at(&self.0).with_arguments(arguments));
        command.kill_on_drop(true);
        command
    }

    /// Returns the exit code, the standard output and the standard error of a command.
    async fn output(&self, arguments: &[&str]) -> (Option<i32>, String, String) {
        let output = within_timeout("the end of rove", self.command(arguments).output()).await.unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
    }

    async fn run(&self, arguments: &[&str]) -> String {
        let (code, out, error) = self.output(arguments).await;
        assert_eq!(code, Some(0), "{arguments:?}: {error}");
        out
    }

    /// Returns the last text and the numbers of unread and refused messages of each conversation.
    async fn list(&self) -> Value {
        let list = self.run(&["list", "--json", "--wait", "50"]).await;
        let rows = list.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        rows.map(|row| json!([row["last"]["text"], row["unread"], row["refused"]])).collect()
    }

    async fn open(&self) -> Client {
        open(StoreLocation::File(self.0.join("rove.db"))).await
    }
}

/// Waits until a conversation has `count` lost messages, and returns them.
async fn lost(conversation: &Conversation, count: usize) -> Vec<TimelineItem> {
    answered("the lost messages", async || {
        let mut items = conversation.items(100).await.unwrap();
        items.retain(|item| item.delivery == Delivery::Refused(ErrorCode::LogReplaced));
        (items.len() == count).then_some(items)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_2_7_clients_that_are_ahead_of_a_backup_heal() {
    let mut site = Site::start();
    let (alice, bob) = tokio::join!(site.profile("alice"), site.profile("bob"));
    alice.run(&["send", "bob", "before"]).await;
    site.back_up();

    let carol = site.profile("carol").await;
    carol.run(&["new-group", "Late", "alice", "bob"]).await;
    carol.run(&["send", "#Late", "unread and lost"]).await;
    for number in 1..=6 {
        alice.run(&["send", "bob", &format!("lost {number}")]).await;
    }
    let client = bob.open().await;
    within_timeout("the list", client.synced()).await.unwrap();
    let at_bob = client.open_conversation(client.create_direct("alice").await.unwrap()).await.unwrap();
    wait_for_events(&at_bob, at_bob.head()).await;
    at_bob.mark_read(at_bob.head()).await.unwrap();
    client.close().await;
    assert_eq!(bob.list().await, json!([["lost 6", 0, 0], ["unread and lost", 1, 0]]));

    site.restore();
    for text in ["new 1", "new 2"] {
        alice.run(&["send", "bob", text]).await;
    }
    // This command is the first to connect, and finds the group in the old list.
    bob.run(&["leave", "#Late"]).await;
    assert_eq!(bob.list().await, json!([["new 2", 2, 0]]));
    assert_eq!(alice.list().await, json!([["new 2", 0, 6]]));
    assert!(alice.run(&["list"]).await.contains("[6 not sent] new 2"));
    let (_, history, notes) = alice.output(&["history", "bob"]).await;
    assert!(!history.contains("lost") && notes.contains("restored from a backup): lost 6"), "{history}{notes}");

    let (code, _, error) = carol.output(&["list"]).await;
    assert!(code != Some(0) && error.contains("log in again"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn running_clients_heal_and_send_a_lost_message_again() {
    let mut site = Site::start();
    let (alice, bob) = tokio::join!(sign_up(&site.server, "alice"), site.profile("bob"));
    let dora = sign_up(&site.server, "dora").await;
    let at_alice = alice.open_conversation(alice.create_direct("bob").await.unwrap()).await.unwrap();
    say(&at_alice, "before").await;
    site.back_up();

    let mut tail = Printing::start(&mut bob.command(&["tail", "alice", "--after", "1"]));
    let with_dora = alice.open_conversation(alice.create_direct("dora").await.unwrap()).await.unwrap();
    for (conversation, text) in [(&with_dora, "for Dora"), (&at_alice, "lost 1"), (&at_alice, "lost 2")] {
        wait_for_events(conversation, say(conversation, text).await).await;
    }
    tail.until("the last message", |line| line.ends_with("lost 2").then_some(())).await;

    site.restore();
    let first = lost(&at_alice, 2).await.remove(0);
    let again = within_timeout("the retry", at_alice.retry(first.id).await.unwrap().outcome()).await.unwrap();
    assert!(matches!(again, Outcome::Posted { .. }), "{again:?}");
    let next = tail.until("the next message", |line| Some(line.to_owned())).await;
    assert!(next.ends_with("lost 1"), "{next}");
    wait_for_events(&at_alice, say(&at_alice, "new").await).await;
    assert_eq!(texts(&at_alice).await, ["before", "lost 1", "new"]);
    assert_eq!(lost(&at_alice, 1).await[0].text(), Some("lost 2"));

    // The backup does not have this conversation.
    let retry = with_dora.retry(lost(&with_dora, 1).await[0].id).await.unwrap();
    let Outcome::Posted { seq, .. } = within_timeout("the retry", retry.outcome()).await.unwrap() else {
        panic!("the retry was refused")
    };
    let at_dora = within_timeout("Dora's session", dora.open_conversation(with_dora.id())).await.unwrap();
    wait_for_events(&at_dora, seq).await;
    assert_eq!(texts(&at_dora).await, ["for Dora"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn http_works_again_after_a_suspension_and_after_a_restore() {
    let mut site = Site::start();
    let (alice, _bob) = tokio::join!(site.profile("alice"), site.profile("bob"));
    site.back_up();
    let file = site.dir.path().join("notes.txt");
    std::fs::write(&file, "some words").unwrap();

    let mut trace = Printing::start(&mut alice.command(&["trace", "--json"]));
    trace.until("a session", |line| line.contains("\"connected\"").then_some(())).await;
    assert_eq!(block_in_place(|| site.server.admin(&["account", "suspend", "alice"])).0, Some(0));
    within_timeout("the end of the session", trace.child.wait()).await.unwrap();
    assert_eq!(block_in_place(|| site.server.admin(&["account", "restore", "alice"])).0, Some(0));
    alice.run(&["send", "bob", "--file", text(&file)]).await;
    assert!(alice.run(&["export"]).await.contains("alice"));

    // The backup has neither the tokens that the device has got since, nor the conversation.
    site.restore();
    alice.run(&["send", "bob", "--file", text(&file)]).await;
    assert!(alice.run(&["export"]).await.contains("alice"));
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_4_4_new_tokens_replace_all_others_of_the_device() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = Person::sign_up(&server, "alice").await;
    let (_, other) = http3::post(&server, "/v1/log-in", &json!({ "handle": "alice", "password": PASSWORD })).await;
    let mut issued = Vec::new();
    // The secret of the device stays valid, so the second session opens too.
    for _ in 0..2 {
        let mut session = alice.connect(&server).await;
        let response = session.request(RpcMethod::NewTokens, NewTokens::default().encode_body()).await;
        issued.push(Tokens::decode_body(response.body).unwrap());
    }
    let other = other["access_token"].as_str().unwrap();
    for (token, status) in
        [(&*alice.token, 401), (&issued[0].access_token, 401), (&issued[1].access_token, 200), (other, 200)]
    {
        assert_eq!(http3::call(&server, Method::GET, "/v1/devices", token, None).await.0, status);
    }
    for (tokens, status) in issued.iter().zip([401, 200]) {
        assert_eq!(
            http3::post(&server, "/v1/refresh", &json!({ "refresh_token": tokens.refresh_token })).await.0,
            status
        );
    }
}
