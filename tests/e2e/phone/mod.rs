//! A phone app whose user leaves, and whose system suspends it, kills it and starts its jobs.

#![cfg(target_os = "linux")]
#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod app;
mod background;
mod log_out;
mod notifications;
mod obstacles;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use rove_client::ids::ConversationId;
use rove_client::{Client, Content, Conversation, Options, Phone, PhoneSystem, SecretStore, StoreLocation, Unsent};
use rove_kit::relay::Relay;
use rove_tests::people::PASSWORD;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, sign_up, until};
use tempfile::TempDir;

/// The system's scheduler. A job is scheduled while this file exists, so it outlives the process.
struct Scheduler(PathBuf);

impl PhoneSystem for Scheduler {
    fn schedule_job(&self, _: Unsent) {
        std::fs::write(&self.0, "").unwrap();
    }

    fn cancel_job(&self) {
        _ = std::fs::remove_file(&self.0);
    }
}

#[derive(Debug, Default)]
pub(crate) struct KeyChain {
    secrets: Mutex<BTreeMap<String, Vec<u8>>>,
    is_locked: AtomicBool,
}

impl KeyChain {
    fn with<T>(&self, change: impl FnOnce(&mut BTreeMap<String, Vec<u8>>) -> T) -> Result<T, String> {
        if self.is_locked.load(Ordering::SeqCst) {
            return Err("it is locked".to_owned());
        }
        Ok(change(&mut self.secrets.lock().unwrap()))
    }
}

impl SecretStore for KeyChain {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        self.with(|secrets| secrets.get(name).cloned())
    }

    fn put(&self, name: &str, secret: &[u8]) -> Result<(), String> {
        self.with(|secrets| _ = secrets.insert(name.to_owned(), secret.to_vec()))
    }

    fn delete(&self, name: &str) -> Result<(), String> {
        self.with(|secrets| _ = secrets.remove(name))
    }
}

/// Returns a phone that is not on screen. Its store is in `dir/store`, and its job is `dir/job`.
pub(crate) fn phone(dir: &Path, secrets: Option<&Arc<KeyChain>>) -> Phone {
    let secrets = secrets.map(|secrets| secrets.clone() as Arc<dyn SecretStore>);
    let options = Options::new(StoreLocation::File(dir.join("store/alice.db")));
    Phone::new(Options { foreground: false, secrets, ..options }, Arc::new(Scheduler(dir.join("job"))))
}

/// A server, and a conversation of Bob with Alice. Her store is closed, and she connects through a
/// relay.
struct World {
    relay: Relay,
    bob: Conversation,
    server: Server,
    dir: TempDir,
}

impl World {
    async fn start() -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), None).await
    }

    async fn start_in(dir: TempDir, secrets: Option<&Arc<KeyChain>>) -> Self {
        let server = tokio::task::block_in_place(|| Server::start(dir.path()));
        let relay = server.relay();
        let address = server.address_through(&relay);
        let phone = phone(dir.path(), secrets);
        phone.set_on_screen(true);
        assert!(phone.client().await.unwrap().is_none());
        let (alice, bob) = tokio::join!(phone.sign_up(&address, "alice", PASSWORD, None), sign_up(&server, "bob"));
        let alice = alice.unwrap();
        let id = bob.create_direct("alice").await.unwrap();
        let bob = bob.open_conversation(id).await.unwrap();
        say(&bob, "Hello").await;
        until("the request", async || alice.summary(id).is_some()).await;
        alice.accept(id).await.unwrap();
        end(&phone).await;
        Self { relay, bob, server, dir }
    }

    fn id(&self) -> ConversationId {
        self.bob.id()
    }

    fn has_job(&self) -> bool {
        self.dir.path().join("job").exists()
    }

    /// Returns the texts and captions that Alice has posted up to now.
    async fn received(&self) -> Vec<String> {
        wait_for_events(&self.bob, say(&self.bob, "Is that all?").await).await;
        let items = self.bob.items(10_000).await.unwrap().into_iter();
        let hers = items.filter(|item| item.author != self.bob.client().account());
        hers.filter_map(|item| if let Content::Text(text) = item.content { Some(text) } else { None }).collect()
    }
}

/// Releases the store, as the end of the process would.
async fn end(phone: &Phone) {
    client(phone).await.close().await;
}

async fn client(phone: &Phone) -> Client {
    phone.client().await.unwrap().expect("Alice is logged in")
}
