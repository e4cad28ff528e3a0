//! End-to-end encryption, with a real server and real clients whose stores are on the disk.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod around;
mod cautions;
pub(crate) mod codes;
mod decisions;
mod devices;
mod direct;
mod groups;
mod keeping;
pub(crate) mod leaks;
mod linking;
mod lost;
mod names;
mod nodes;
mod own_work;
mod pushes;
mod readers;
mod risks;
mod stolen_session;
mod terminal;
mod vaults;

use std::path::PathBuf;

use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::ErrorCode;
use rove_client::{
    Client, Content, Conversation, EncryptionNotice, Options, Outcome, PostHandle, Risk, StoreLocation, TimelineItem,
};
use rove_tests::people::{PASSWORD, sign_up_with};
use rove_tests::talk::say;
use rove_tests::{Server, TIMEOUT, until, within_timeout};
use tokio::task::block_in_place;

/// A server, and a folder for the stores of devices.
struct World {
    pub server: Server,
    dir: tempfile::TempDir,
}

impl World {
    fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts the server with these environment variables.
    fn start_with(variables: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("node");
        std::fs::create_dir(&home).unwrap();
        let server = block_in_place(|| Server::builder(&home).variables(variables).start());
        Self { server, dir }
    }

    fn path(&self, device: &str) -> PathBuf {
        self.dir.path().join(device).join("store.db")
    }

    fn store(&self, device: &str) -> StoreLocation {
        StoreLocation::File(self.path(device))
    }

    /// Signs up an account without keys. Its device has the name of the handle.
    async fn plain(&self, handle: &str) -> Client {
        sign_up_with(&self.server, handle, self.store(handle)).await
    }

    /// Signs up an account, and turns encryption on.
    async fn keyed(&self, handle: &str) -> Client {
        let client = self.plain(handle).await;
        client.enable_encryption().await.unwrap();
        client
    }

    /// Logs in another device, which has no keys.
    async fn log_in(&self, handle: &str, device: &str) -> Client {
        Client::log_in(&self.server.address(), handle, PASSWORD, Options::new(self.store(device))).await.unwrap()
    }

    async fn reopen(&self, device: &str) -> Client {
        rove_tests::people::open(self.store(device)).await
    }
}

async fn open(client: &Client, id: ConversationId) -> Conversation {
    client.open_conversation(id).await.unwrap()
}

/// Creates the direct conversation of two accounts with keys, and encrypts it.
async fn encrypted_direct(a: &Client, b: &Client) -> (Conversation, Conversation) {
    let id = a.create_direct(b.handle()).await.unwrap();
    let at_a = open(a, id).await;
    at_a.encrypt().await.unwrap();
    let at_b = open(b, id).await;
    let is_encrypted = |conversation: &Conversation| conversation.summary().is_some_and(|it| it.is_encrypted());
    until("the switch on both devices", async || is_encrypted(&at_a) && is_encrypted(&at_b)).await;
    (at_a, at_b)
}

async fn posted_items(conversation: &Conversation) -> Vec<TimelineItem> {
    let mut items = conversation.items(1_000).await.unwrap();
    items.retain(|item| item.local.is_none() || item.seq.is_some());
    items
}

/// Returns the messages of the log, with a word in angle brackets for those without a text.
async fn shown(conversation: &Conversation) -> Vec<String> {
    let line = |item: &TimelineItem| match (item.encryption_notice(), &item.content) {
        (Some(EncryptionNotice::BeforeDevice), _) => Some("<before>".to_owned()),
        (Some(EncryptionNotice::Unreadable { .. }), _) => Some("<unreadable>".to_owned()),
        (Some(EncryptionNotice::NotOpened), _) => Some("<closed>".to_owned()),
        (_, Content::Deleted) => Some("<deleted>".to_owned()),
        _ => item.text().map(str::to_owned),
    };
    posted_items(conversation).await.iter().filter_map(line).collect()
}

/// Waits until [`shown`] returns these lines.
async fn shows(conversation: &Conversation, expected: &[&str]) {
    let mut updates = conversation.updates();
    let arrived = async {
        while shown(conversation).await != expected {
            updates.changed().await.unwrap();
        }
    };
    // The assertion shows the difference.
    _ = tokio::time::timeout(TIMEOUT, arrived).await;
    assert_eq!(shown(conversation).await, expected, "at {}", conversation.client().handle());
}

async fn notices(conversation: &Conversation) -> Vec<EncryptionNotice> {
    posted_items(conversation).await.iter().filter_map(TimelineItem::encryption_notice).collect()
}

/// Waits until the server has stored a post.
async fn posted(post: PostHandle) -> Seq {
    match within_timeout("the outcome of a post", post.outcome()).await.unwrap() {
        Outcome::Posted { seq, .. } => seq,
        Outcome::Refused(code) => panic!("the post was refused: {code}"),
    }
}

fn assert_no_keys<T: std::fmt::Debug>(result: Result<T, rove_client::Error>) {
    assert_eq!(result.unwrap_err().code(), ErrorCode::NoKeys);
}
