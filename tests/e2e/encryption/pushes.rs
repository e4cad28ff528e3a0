//! Push notifications for encrypted messages, and the process that shows them.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::Method;
use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::{ContentType, EventKind, Role};
use rove_client::{
    Client, Event, Notice, NotificationAccess, Notifications, Options, PushRegistration, PushTarget, StoreLocation,
    read_notification,
};
use rove_protocol::message::Body as _;
use rove_push_fakes::{Http, Webhook};
use rove_tests::people::{self, logged_in, sign_up_with};
use rove_tests::person::Person;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, http3, within_timeout};
use serde_json::{Value, json};

use super::around::{posted, send_file};
use super::{open, shows};
use crate::push::world::config;

/// A server that sends previews to a webhook.
struct World {
    hook: Webhook,
    server: Server,
    dir: tempfile::TempDir,
}

pub(super) async fn keyed(server: &Server, handle: &str, store: &Path) -> Client {
    let client = sign_up_with(server, handle, StoreLocation::File(store.to_owned())).await;
    client.enable_encryption().await.unwrap();
    client
}

impl World {
    async fn start(variables: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let hook = Webhook::start(Http::Any).await;
        let push = config(dir.path(), "preview = true", &[hook.section(dir.path())]);
        let keys = format!("notification_previews = true\n{push}");
        Self { server: Server::builder(dir.path()).keys(&keys).variables(variables).start(), hook, dir }
    }

    fn store(&self, handle: &str) -> StoreLocation {
        StoreLocation::File(self.dir.path().join(handle).join("rove.db"))
    }

    async fn keyed(&self, handle: &str) -> Client {
        keyed(&self.server, handle, &self.dir.path().join(handle).join("rove.db")).await
    }

    /// Registers the device, and waits until the server knows that its app is in the background.
    async fn register(&self, client: &Client) -> NotificationAccess {
        client.set_foreground(false);
        let target = PushTarget::Webhook { url: self.hook.url(), secret: self.hook.secret().into() };
        let access = client.register_push(PushRegistration { target, preview: true, quiet: None }).await.unwrap();
        access.to_string().parse().unwrap()
    }

    /// Waits for the push of a message. No push on the way may be for a commit, or have a text.
    async fn pushed(&self, seq: Seq, messages: &[Seq]) -> Value {
        loop {
            let push = self.hook.calls.next().await.json;
            assert!(messages.iter().any(|message| push["content"]["seq"] == message.0), "{push}");
            assert!(push["title"].as_str().unwrap_or("alice").starts_with("alice"), "{push}");
            assert_eq!(push["body"].as_str().unwrap_or_default(), "", "{push}");
            if push["content"]["seq"] == seq.0 {
                return push;
            }
        }
    }
}

/// Returns the lines of a notification, also those that were shown before.
async fn lines(access: &NotificationAccess, push: &Value) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let payload = push.to_string();
    let read = read_notification(access, payload.as_bytes(), dir.path(), rove_tests::TIMEOUT).await.unwrap();
    read.messages.iter().map(|message| format!("{}: {}", message.from, message.text)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_9_6_a_notification_opens_messages_on_a_copy_of_the_keys() {
    let world = World::start(&[]).await;
    let (alice, bob, carol) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("carol"));
    let id = alice.create_encrypted_group("secret", &[bob.account(), carol.account()]).await.unwrap();
    let at_alice = open(&alice, id).await;
    let access = world.register(&bob).await;
    bob.close().await;
    let mut said = vec![say(&at_alice, "one").await];
    let push = world.pushed(said[0], &said).await;
    assert_eq!(lines(&access, &push).await, ["alice: "], "the app has to fetch its Welcome");

    // The app runs, holds the lock of its store, and has used the key of this message.
    let bob = people::open(world.store("bob")).await;
    shows(&open(&bob, id).await, &["one"]).await;
    assert_eq!(lines(&access, &push).await, ["alice: one"]);
    world.register(&bob).await;
    bob.close().await;

    said.push(say(&at_alice, "two").await);
    alice.change_members(id, &[(carol.account(), Role::None)]).await.unwrap();
    said.push(send_file(&at_alice, "plan.txt", "north", "after a commit").await);
    posted(at_alice.edit(said[1], "two, edited").await).await;
    said.push(say(&at_alice, "three").await);
    let push = world.pushed(said[3], &said).await;
    let expected = ["alice: one", "alice: two, edited", "alice: plan.txt: after a commit", "alice: three"];
    for _ in 0..2 {
        assert_eq!(lines(&access, &push).await, expected);
    }
    let moved = access.clone().with_store(world.dir.path().join("nowhere.db"));
    assert_eq!(lines(&moved, &push).await, ["alice: "; 4]);

    let bob = people::open(world.store("bob")).await;
    shows(&open(&bob, id).await, &["one", "two, edited", "after a commit", "three"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_9_4_an_encrypted_request_notifies_without_its_text() {
    let world = World::start(&[("ROVE_ACCOUNTS_CONSENT", "ask")]).await;
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    world.register(&bob).await;
    bob.close().await;
    let at_alice = open(&alice, alice.create_direct("bob").await.unwrap()).await;
    at_alice.encrypt().await.unwrap();
    within_timeout("the setting", alice.synced()).await.unwrap();
    let seq = say(&at_alice, "hello, stranger").await;
    assert_eq!(world.pushed(seq, &[seq]).await["title"], "alice");

    let mut notices = Notifications::open(Options::new(world.store("bob")), None).await.unwrap();
    loop {
        if let Notice::Conversation(notice) = within_timeout("a notice", notices.next()).await.unwrap()
            && notice.head == seq
        {
            return assert_eq!((notice.unread, notice.preview), (1, None));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_9_5_a_reader_token_gets_only_sealed_events_of_its_account() {
    let world = World::start(&[]).await;
    let (alice, bob, carol) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("carol"));
    let (credentials, token) = logged_in(&world.server, "bob").await;
    let target = json!({ "service": "webhook", "url": world.hook.url(), "secret": world.hook.secret() });
    let reader = Person { credentials, token }.register(&world.server, &json!({ "target": target })).await;
    let events = async |id: ConversationId, after: &str| {
        let path = format!("/v1/notification?conversation={id}{after}");
        let (status, answer) = http3::call(&world.server, Method::GET, &path, &reader, None).await;
        assert_eq!(status, 200, "{answer}");
        let decode = |event: &Value| Event::decode_body(URL_SAFE_NO_PAD.decode(event.as_str()?).ok()?.into()).ok();
        answer["events"].as_array().into_iter().flatten().map(|event| decode(event).unwrap()).collect::<Vec<_>>()
    };
    let plain = open(&alice, alice.create_direct("bob").await.unwrap()).await;
    say(&plain, "in the open").await;
    assert_eq!(events(plain.id(), "&after=0").await, []);

    let id = alice.create_encrypted_group("secret", &[carol.account()]).await.unwrap();
    let at_alice = open(&alice, id).await;
    let early = say(&at_alice, "before Bob").await;
    alice.change_members(id, &[(bob.account(), Role::Member)]).await.unwrap();
    let posts = futures::future::join_all((0..210).map(|_| async { posted(at_alice.post("more").await).await }));
    wait_for_events(&at_alice, posts.await.into_iter().max().unwrap()).await;
    let sealed = events(id, "&after=0").await;
    assert_eq!((sealed[0].kind, sealed[sealed.len() - 1].seq), (EventKind::Commit, Seq(200)));
    assert!(sealed[0].seq > early && sealed[1..].iter().all(|event| event.content_type == ContentType::Mls));
    for after in [String::new(), format!("&after={}", u64::MAX)] {
        assert_eq!(events(id, &after).await, []);
    }
}
