//! The devices of a person: real clients with SQLite stores and keys.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use futures::FutureExt as _;
use rove_client::ids::ConversationId;
use rove_client::{
    Client, Conversation, ConversationSummary, Error, Feed, Filter, Notice, NotificationAccess, Notifications, Options,
    PushRegistration, PushTarget, StoreLocation, TimelineItem,
};
use rove_push_fakes::Webhook;
use rove_tests::people::PASSWORD;
use rove_tests::talk::wait_for_events;
use rove_tests::{Server, answered};

use super::model::{Room, Token, Tokens, Who};
use super::tokens::in_value;

/// More items than any history has.
pub(super) const ALL: usize = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Takes the person's steps, and keeps all conversations open.
    Desk,
    /// Keeps its conversations closed, gets pushes, and is sometimes offline.
    Laptop,
    /// Logs in after the last step.
    Fresh,
}

/// A feed, and the list that an app builds from its changes.
pub(super) struct Screen<T> {
    feed: Feed<T>,
    items: Vec<T>,
}

impl<T> Screen<T> {
    pub(super) async fn new(mut feed: Feed<T>) -> Result<Self, Error> {
        let mut items = Vec::new();
        feed.next().await?.into_iter().for_each(|change| change.apply(&mut items));
        Ok(Self { feed, items })
    }

    pub(super) fn items(&mut self) -> &[T] {
        while let Some(changes) = self.feed.next().now_or_never() {
            changes.unwrap().into_iter().for_each(|change| change.apply(&mut self.items));
        }
        &self.items
    }
}

/// Opens a timeline, and scrolls to its beginning.
pub(super) async fn timeline(chat: &Conversation) -> Result<Screen<TimelineItem>, Error> {
    let feed = chat.timeline(10).await?;
    while !feed.older(20).await? {}
    Screen::new(feed).await
}

pub(super) fn options(dir: &Path) -> Options {
    // With few first events, pages and quotes come from the server.
    Options { initial_events: 10, ..Options::new(StoreLocation::File(dir.join("rove.db"))) }
}

pub(super) struct Device {
    pub(super) client: Client,
    pub(super) list: Screen<ConversationSummary>,
    pub(super) open: BTreeMap<Room, (Conversation, Screen<TimelineItem>)>,
    /// The threads that stay open, by their root.
    pub(super) threads: BTreeMap<Token, Screen<TimelineItem>>,
}

impl Device {
    pub(super) async fn new(client: Client) -> Self {
        let list = Screen::new(client.conversations(Filter::AnyStanding)).await.unwrap();
        Self { client, list, open: BTreeMap::new(), threads: BTreeMap::new() }
    }

    /// Opens a conversation with its whole history, unless it is open.
    pub(super) async fn enter(&mut self, room: Room, id: ConversationId) {
        if !self.open.contains_key(&room) {
            let chat = self.client.open_conversation(id).await.unwrap();
            wait_for_events(&chat, chat.head()).await;
            // Scrolling fails while the device connects.
            let screen = answered("the whole timeline", async || timeline(&chat).await.ok()).await;
            self.open.insert(room, (chat, screen));
        }
    }
}

pub(super) struct Person {
    pub(super) home: PathBuf,
    /// The devices that are online.
    pub(super) devices: BTreeMap<Kind, Device>,
    /// The texts that a device had to store, because it has opened their conversations.
    pub(super) loaded: BTreeMap<Kind, Tokens>,
    /// The own texts that were refused. The desk may keep them for another try.
    pub(super) unsent: Tokens,
    pub(super) access: NotificationAccess,
    pub(super) stream: Option<Notifications>,
    pub(super) streamed: Tokens,
}

pub(super) fn handle(who: Who) -> String {
    format!("{who:?}").to_lowercase()
}

/// Logs in another device, and gives it the keys and the encrypted messages of `old`.
pub(super) async fn link(server: &Server, old: &Client, dir: &Path) -> Device {
    let new = Client::log_in(&server.address(), old.handle(), PASSWORD, options(dir)).await.unwrap();
    let code = old.create_link_code().await.unwrap();
    tokio::try_join!(old.send_history(&code), new.use_code(&code)).unwrap();
    Device::new(new).await
}

impl Person {
    pub(super) async fn sign_up(server: &Server, pushes: &Webhook, secret: &str, dir: &Path, who: Who) -> Self {
        let address = server.address();
        let handle = handle(who);
        let home = dir.join(&handle);
        let desk = Client::sign_up(&address, &handle, PASSWORD, options(&home.join("Desk"))).await.unwrap();
        desk.enable_encryption().await.unwrap();
        let laptop = link(server, &desk, &home.join("Laptop")).await;
        let target = PushTarget::Webhook { url: format!("{}/{handle}", pushes.server.url()), secret: secret.into() };
        let access =
            laptop.client.register_push(PushRegistration { target, preview: true, quiet: None }).await.unwrap();
        Client::log_in(&address, &handle, PASSWORD, options(&home.join("stream"))).await.unwrap().close().await;
        let devices = [(Kind::Desk, Device::new(desk).await), (Kind::Laptop, laptop)].into();
        let (loaded, unsent, streamed) = Default::default();
        let mut person = Self { home, devices, loaded, unsent, access, stream: None, streamed };
        person.new_stream().await.unwrap();
        person
    }

    pub(super) fn dir(&self, kind: Kind) -> PathBuf {
        self.home.join(format!("{kind:?}"))
    }

    pub(super) fn device(&mut self, kind: Kind) -> &mut Device {
        self.devices.get_mut(&kind).unwrap()
    }

    pub(super) async fn set_laptop_online(&mut self, is_online: bool) {
        if is_online && !self.devices.contains_key(&Kind::Laptop) {
            let client = Client::open(options(&self.dir(Kind::Laptop))).await.unwrap();
            self.devices.insert(Kind::Laptop, Device::new(client).await);
        } else if !is_online && let Some(laptop) = self.devices.remove(&Kind::Laptop) {
            laptop.client.close().await;
        }
    }

    /// Returns the texts that all notification streams have sent so far.
    pub(super) fn open_stream(&mut self) -> Result<Tokens, Error> {
        while let Some(notice) = self.stream.as_mut().and_then(|stream| stream.next().now_or_never()) {
            self.streamed.extend(in_value(&notice?));
        }
        Ok(self.streamed.clone())
    }

    /// Replaces the notification stream. Returns the texts with which the new one begins.
    pub(super) async fn new_stream(&mut self) -> Result<Tokens, Error> {
        if let Some(old) = self.stream.take() {
            old.close().await;
        }
        let stream = self.stream.insert(Notifications::open(options(&self.home.join("stream")), None).await?);
        let mut texts = Tokens::new();
        loop {
            match stream.next().await? {
                Notice::Synced { .. } => return Ok(texts),
                notice => texts.extend(in_value(&notice)),
            }
            self.streamed.extend(&texts);
        }
    }

    pub(super) async fn close(self) {
        futures::future::join_all(self.devices.into_values().map(|device| device.client.close())).await;
        if let Some(stream) = self.stream {
            stream.close().await;
        }
    }
}
