//! Notifications for programs: with curl, `rove notifications` and the client library, while nodes
//! stop and start.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::process::Stdio;

use rove_client::registry::ErrorCode;
use rove_client::{Client, Error, Notice, Notifications, Options, StoreLocation};
use rove_client_core::storage::store::Fact;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_tests::people::PASSWORD;
use rove_tests::raw::{Credentials, Raw};
use rove_tests::talk::say;
use rove_tests::{Cluster, Rove, Server, http3, people, within_timeout};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

/// A program that prints a line for each event. Dropping it kills the program by its id.
pub(crate) struct Printing {
    pub(crate) child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Printing {
    pub(crate) fn start(command: &mut Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().expect("the program starts");
        let lines = BufReader::new(child.stdout.take().expect("stdout is piped")).lines();
        Self { child, lines }
    }

    fn curl(server: &Server, version: &str, token: &str, last_id: &str) -> Self {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--insecure", "--no-buffer", version])
            .args(["--header", &format!("authorization: Bearer {token}")])
            .args(["--header", &format!("last-event-id: {last_id}")])
            .arg(format!("https://{}/v1/notifications", server.https));
        Self::start(&mut curl)
    }

    /// Reads lines until `found` returns a value.
    pub(crate) async fn until<T>(&mut self, what: &str, mut found: impl FnMut(&str) -> Option<T>) -> T {
        within_timeout(what, async {
            loop {
                let line = self.lines.next_line().await.expect("the output is text");
                let line = line.unwrap_or_else(|| panic!("the program ended before {what}"));
                if let Some(found) = found(&line) {
                    return found;
                }
            }
        })
        .await
    }

    /// Reads lines until the notice with this head.
    async fn head(&mut self, head: u64) -> Value {
        self.until(&format!("a notice of {head}"), |line| {
            let notice: Value = serde_json::from_str(line.strip_prefix("data: ").unwrap_or(line)).ok()?;
            (notice["head"] == head).then_some(notice)
        })
        .await
    }
}

async fn sign_up_over_http(server: &Server, handle: &str) -> (Credentials, String) {
    use base64::Engine as _;
    let account = json!({ "handle": handle, "password": PASSWORD });
    let (status, answer) = http3::post(server, "/v1/sign-up", &account).await;
    assert_eq!(status, 201, "{answer}");
    let text = |name: &str| answer[name].as_str().expect("text").to_owned();
    let secret = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(text("device_secret")).expect("base64url");
    let credentials = Credentials {
        account: AccountId(answer["account"].as_u64().expect("a number")),
        device: DeviceId(answer["device"].as_u64().expect("a number")),
        secret: secret.into(),
    };
    (credentials, text("access_token"))
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_8_1_a_stream_resumes_at_another_node_over_every_http_version() {
    if !rove_tests::tools::has_curl("rove_7_8_1_a_stream_resumes_at_another_node_over_every_http_version") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let (alice, token) = sign_up_over_http(cluster.node(1), "alice").await;
    let (_connection, mut session) = Raw::welcomed(cluster.node(1), &alice).await;
    let bob = people::sign_up(cluster.node(2), "bob").await;
    let id = bob.create_direct("alice").await.unwrap();
    let conversation = bob.open_conversation(id).await.unwrap();
    let mut last_id = String::new();
    for version in ["--http1.1", "--http2"] {
        let mut events = Printing::curl(cluster.node(1), version, &token, &last_id);
        events.head(say(&conversation, version).await.0).await;
        last_id = events.until("synced", |line| line.strip_prefix("id: ").map(str::to_owned)).await;
        drop(events);
        let missed = say(&conversation, "missed").await;
        let mut events = Printing::curl(cluster.node(3), version, &token, &last_id);
        assert_eq!(events.head(missed.0).await["from"]["handle"], "bob");
    }
    // The session of the same device was not interrupted.
    session.create_direct(bob.account()).await;

    // HTTP/3, with the client library. Its node is stopped.
    let path = dir.path().join("carol.db");
    let store = StoreLocation::File(path.clone());
    let carol = people::sign_up_with(cluster.node(1), "carol", store.clone()).await;
    let id = bob.create_direct("carol").await.unwrap();
    let conversation = bob.open_conversation(id).await.unwrap();
    carol.close().await;
    // As after `rove log-in`: the store knows only the node that was given.
    crate::store::set_fact(&path, &Fact::Nodes(Vec::new()));
    let mut notifications = Notifications::open(Options::new(store), None).await.unwrap();
    wait_for_notice(&mut notifications, say(&conversation, "one").await.0).await;
    let last = tokio::task::block_in_place(|| cluster.node_mut(1).terminate());
    assert!(last.success());
    wait_for_notice(&mut notifications, say(&conversation, "two").await.0).await;
    notifications.close().await;
}

/// Waits for a notice with the newest head of a conversation.
async fn wait_for_notice(notifications: &mut Notifications, head: u64) {
    within_timeout("the newest state", async {
        loop {
            match notifications.next().await.expect("the device is logged in") {
                Notice::Conversation(notice) if notice.head.0 == head => return,
                _ => {}
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_prints_notifications_until_the_device_is_logged_out() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let bob = people::sign_up(&server, "bob").await;
    let profile = dir.path().join("alice");
    std::fs::create_dir(&profile).unwrap();
    let store = profile.join("rove.db");
    let alice = people::sign_up_with(&server, "alice", StoreLocation::File(store.clone())).await;
    let device = alice.device();
    alice.close().await;
    crate::store::expire_token(&store);
    let id = bob.create_direct("alice").await.unwrap();
    let conversation = bob.open_conversation(id).await.unwrap();

    let mut command = Command::from(Rove::at(&profile).with_arguments(&["notifications", "--json"]));
    command.stderr(Stdio::piped());
    let mut printing = Printing::start(&mut command);
    let seq = say(&conversation, "lunch?").await;
    let notice = printing.head(seq.0).await;
    assert_eq!((&notice["type"], &notice["from"]["handle"]), (&json!("conversation"), &json!("bob")));
    printing.until("synced", |line| line.contains("\"type\":\"synced\"").then_some(())).await;

    let options = Options::new(StoreLocation::Memory);
    let other = Client::log_in(&server.address(), "alice", PASSWORD, options).await.unwrap();
    other.revoke_device(device).await.unwrap();
    let ended = within_timeout("the end of the command", printing.child.wait_with_output()).await.unwrap();
    let error = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(ended.status.code(), Some(3), "{error}");
    assert!(error.contains("log in again"), "{error}");
    let mut notifications = Notifications::open(Options::new(StoreLocation::File(store)), None).await.unwrap();
    let refused = within_timeout("a refusal", notifications.next()).await;
    assert!(matches!(refused, Err(Error::Closed(ErrorCode::Unauthenticated))), "{refused:?}");
}
