//! Tests of the client with a small server that breaks connections, and with restored copies of the
//! client's store.

mod cancel;
pub(crate) mod certificates;
mod early;
mod erased;
mod failover;
mod fake;
mod feeds;
mod first_page;
mod https;
mod items;
mod notification;
mod own;
mod pause;
mod preferences;
mod restored;
mod secrets;
#[cfg(target_os = "linux")]
mod sockets;
mod trace;
mod unread;
mod unsent;

use std::path::{Path, PathBuf};
use std::time::Duration;

use rove_client_core::client::Command;
use rove_protocol::ids::{Seq, WriterId};
use rove_protocol::registry::ErrorCode;

use crate::net::Network;
use crate::store::{Extent, Store};
use crate::system::random_bytes;
use crate::{
    Cancel, Client, ConnectionState, Content, Conversation, Delivery, Error, Options, Outcome, ServerAddress,
    StoreLocation,
};
use fake::{ALICE, Fake, ROOM};
use rove_client_core::storage::store::{AccountRow, Change};

/// Timeout of every wait. It is much longer than any step takes, so only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(60);

async fn soon<T>(what: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, what).await.expect("no result within a minute")
}

/// Returns a client in the state after logging in, without a call of the HTTP API.
fn logged_in(server: &ServerAddress, options: Options) -> Client {
    let (store, mut loaded) =
        Store::open(&options.store, options.secrets.clone(), WriterId(random_bytes()), Extent::Whole).unwrap();
    let account = AccountRow {
        server: server.to_string(),
        account: ALICE.0,
        device: ALICE.1,
        handle: "alice".to_owned(),
        secret: vec![1; 32].into(),
        access_token: String::new(),
        refresh_token: "refresh".to_owned(),
        user_id: None,
    };
    store.write(&[Change::Account(Box::new(account.clone()))]).unwrap();
    loaded.account = Some(account);
    let network = Network::new(&server.trust, options.endpoint.as_ref()).unwrap();
    let client = Client::new(store, loaded, "alice".to_owned(), server.clone(), network, options).unwrap();
    client.inner.submit(Command::Start);
    client
}

/// Returns options with a short backoff, so that reconnecting does not slow the tests down.
fn hasty(store: StoreLocation) -> Options {
    Options { max_backoff: Duration::from_millis(20), ..Options::new(store) }
}

async fn in_memory(server: &ServerAddress) -> Client {
    logged_in(server, hasty(StoreLocation::Memory))
}

/// Returns a client of a conversation with 300 messages. It starts with the last 50.
async fn in_a_long_log() -> (Fake, Client) {
    let fake = Fake::start();
    for number in 1..=300 {
        fake.world.lock().others_post(&number.to_string());
    }
    let options = Options { initial_events: 50, ..Options::new(StoreLocation::Memory) };
    let client = logged_in(&fake.address, options);
    soon(client.synced()).await.unwrap();
    (fake, client)
}

async fn room(client: &Client) -> Conversation {
    // As if the conversation had been in the inbox.
    Conversation::open(client.clone(), ROOM)
}

async fn wait_for_events(conversation: &Conversation, seq: u64) {
    let mut updates = conversation.updates();
    soon(async {
        while conversation.cursor() < Seq(seq) {
            updates.changed().await.unwrap();
        }
    })
    .await;
}

async fn texts(conversation: &Conversation) -> Vec<String> {
    let events = conversation.events_after(Seq(0), usize::MAX >> 1).await.unwrap();
    events.iter().map(|event| event.text().unwrap().to_owned()).collect()
}

fn numbered(from: u32, to: u32) -> Vec<String> {
    (from..=to).map(|number| number.to_string()).collect()
}

async fn post_all(conversation: &Conversation, from: u32, to: u32) {
    let mut handles = Vec::new();
    for text in numbered(from, to) {
        handles.push(conversation.post(&text).await.unwrap());
    }
    for handle in handles {
        assert!(matches!(soon(handle.outcome()).await.unwrap(), Outcome::Posted { .. }));
    }
}

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }
    fn database(&self) -> PathBuf {
        self.0.path().join("alice.db")
    }
    fn options(&self) -> Options {
        hasty(StoreLocation::File(self.database()))
    }
    async fn open(&self) -> Client {
        Client::open(self.options()).await.unwrap()
    }
    /// Copies the database to another folder. With `whole`, copies the writer file, too.
    fn copy(&self, whole: bool) -> Copy {
        let to = tempfile::tempdir().unwrap();
        for name in files(self.0.path()) {
            if name != "alice.db.lock" && (whole || name != "alice.db.writer") {
                std::fs::copy(self.0.path().join(&name), to.path().join(&name)).unwrap();
            }
        }
        Copy(to)
    }
}

struct Copy(tempfile::TempDir);

impl Copy {
    fn restore_into(&self, folder: &Folder) {
        for name in files(folder.0.path()) {
            if name != "alice.db.writer" {
                std::fs::remove_file(folder.0.path().join(name)).unwrap();
            }
        }
        for name in files(self.0.path()) {
            std::fs::copy(self.0.path().join(&name), folder.0.path().join(&name)).unwrap();
        }
    }
}

fn files(folder: &Path) -> Vec<String> {
    std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[tokio::test]
async fn posts_arrive_once_and_in_order_although_connections_are_dropped() {
    let fake = Fake::start();
    fake.world.lock().drop_every = Some(17);
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    post_all(&room, 1, 200).await;
    assert_eq!(fake.world.lock().texts(), numbered(1, 200));
    wait_for_events(&room, 200).await;
    assert_eq!(texts(&room).await, numbered(1, 200));
    assert!(client.stats().reconnects >= 10, "{:?}", client.stats());
    client.close().await;
}

#[tokio::test]
async fn an_overloaded_server_holds_posts_back_without_reordering_them() {
    let fake = Fake::start();
    fake.world.lock().busy_every = Some(5);
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    post_all(&room, 1, 60).await;
    assert_eq!(fake.world.lock().texts(), numbered(1, 60));
    assert_eq!(client.stats().reconnects, 0);
}

#[tokio::test]
async fn a_move_to_another_socket_loses_neither_the_session_nor_a_post() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    post_all(&room, 1, 20).await;
    for round in 0..5 {
        client.network_changed(None).unwrap();
        post_all(&room, 21 + round * 20, 40 + round * 20).await;
    }
    assert_eq!(fake.world.lock().texts(), numbered(1, 120));
    let stats = client.stats();
    assert_eq!((stats.reconnects, stats.rebinds, fake.world.lock().sessions), (0, 5, 1));
}

#[tokio::test]
async fn a_client_moves_before_a_leaving_node_stops() {
    let first = Fake::start();
    let other = Fake::start();
    let second = Fake::with_world(first.world.clone());
    drop(other);
    let client = in_memory(&first.trusting(&second)).await;
    let room = room(&client).await;
    post_all(&room, 1, 10).await;
    let mut state = client.state();
    let ConnectionState::Connected { node: before, .. } = state.borrow_and_update().clone() else {
        panic!("connected")
    };
    first.leave_for(second.socket_address());
    soon(state.changed()).await.unwrap();
    // The client changes from one session to the next without being disconnected.
    let ConnectionState::Connected { node: after, .. } = state.borrow_and_update().clone() else {
        panic!("{:?}", state.borrow())
    };
    let _ = (before, after);
    post_all(&room, 11, 20).await;
    assert_eq!(first.world.lock().texts(), numbered(1, 20));
    assert_eq!(client.stats().reconnects, 1);
}

#[tokio::test]
async fn a_revoked_device_closes_permanently_with_the_reason() {
    let fake = Fake::start();
    fake.world.lock().reject_hello = Some(ErrorCode::Revoked);
    let client = in_memory(&fake.address).await;
    let mut state = client.state();
    let closed = soon(state.wait_for(|state| matches!(state, ConnectionState::Closed { .. }))).await.unwrap().clone();
    assert_eq!(closed, ConnectionState::Closed { code: ErrorCode::Revoked });
    let room = room(&client).await;
    assert!(matches!(room.post("x").await, Err(Error::Closed(ErrorCode::Revoked))));
    assert_eq!(fake.world.lock().sessions, 1, "the client does not try again");
}

#[tokio::test]
async fn offline_posts_are_queued_up_to_the_limit_and_can_be_cancelled() {
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let options = Options { outbox_posts: 3, ..Options::new(StoreLocation::Memory) };
    let client = logged_in(&no_server, options);
    let room = room(&client).await;
    let first = room.post("1").await.unwrap();
    room.post("2").await.unwrap();
    room.post("3").await.unwrap();
    assert!(matches!(room.post("4").await, Err(Error::OutboxFull { limit: 3 })));
    assert_eq!(room.cancel(first.item()).await.unwrap(), Cancel::Done);
    assert_eq!(soon(first.outcome()).await.unwrap(), Outcome::Refused(ErrorCode::Cancelled));
    room.post("4").await.unwrap();
    let timeline = room.items(10).await.unwrap();
    let shown: Vec<_> = timeline.iter().map(|item| (item.text().unwrap(), item.delivery)).collect();
    assert_eq!(shown, [("2", Delivery::Queued), ("3", Delivery::Queued), ("4", Delivery::Queued)]);
    assert!(matches!(room.post(&"x".repeat(17_000)).await, Err(Error::TooLong { limit: 16_384, .. })));
}

#[tokio::test]
async fn a_refused_post_stays_visible_and_blocks_no_others() {
    let fake = Fake::start();
    fake.world.lock().forbidden = Some("rude");
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    let rude = room.post("rude").await.unwrap();
    let item = rude.item();
    let kind = room.post("kind").await.unwrap();
    assert_eq!(soon(rude.outcome()).await.unwrap(), Outcome::Refused(ErrorCode::Forbidden));
    assert!(matches!(soon(kind.outcome()).await.unwrap(), Outcome::Posted { seq: Seq(1), .. }));
    wait_for_events(&room, 1).await;
    let timeline = room.items(10).await.unwrap();
    assert_eq!(timeline.len(), 2);
    assert_eq!(timeline[1].delivery, Delivery::Refused(ErrorCode::Forbidden));
    assert_eq!(room.cancel(item).await.unwrap(), Cancel::Done);
    assert_eq!(room.items(10).await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_long_log_starts_near_its_end_and_loads_older_pages() {
    let (_fake, client) = in_a_long_log().await;
    let list = client.conversation_list();
    assert_eq!((list[0].title.as_str(), list[0].head, list[0].unread), ("room", Seq(300), 300));
    assert_eq!(list[0].last.as_ref().unwrap().text(), Some("300"));
    let room = soon(client.open_conversation(ROOM)).await.unwrap();
    wait_for_events(&room, 300).await;
    assert_eq!(texts(&room).await, numbered(251, 300));
    assert_eq!(soon(room.fetch_older(Seq(251), 100)).await.unwrap(), Seq(151));
    assert_eq!(texts(&room).await, numbered(151, 300));
    assert_eq!(soon(room.fetch_older(Seq(151), 500)).await.unwrap(), Seq(1));
    let timeline = room.items_before(Seq(11), 5).await.unwrap();
    let shown: Vec<_> = timeline.iter().map(|item| item.content.clone()).collect();
    assert_eq!(shown, (6..=10).map(|number| Content::Text(number.to_string())).collect::<Vec<_>>());
    room.mark_read(Seq(290)).await.unwrap();
    assert_eq!(client.conversation_list()[0].unread, 10);
}

#[tokio::test]
async fn two_clients_never_share_a_store() {
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    assert!(matches!(Client::open(folder.options()).await, Err(Error::StoreLocked)));
    client.close().await;
    folder.open().await.close().await;
    assert!(matches!(Client::open(Options::new(StoreLocation::Memory)).await, Err(Error::NotLoggedIn)));
}

#[tokio::test]
async fn logging_out_works_without_a_server() {
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    room(&client).await.post("secret plans").await.unwrap();
    assert!(!client.log_out().await.unwrap());
    assert!(matches!(Client::open(folder.options()).await, Err(Error::NotLoggedIn)));
    let database = std::fs::read(folder.database()).unwrap();
    assert!(!String::from_utf8_lossy(&database).contains("secret plans"));
}

#[tokio::test]
async fn closing_does_not_wait_for_a_connection_attempt() {
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, Options::new(StoreLocation::Memory));
    // An attempt to connect may take ten seconds.
    tokio::time::timeout(Duration::from_secs(5), client.close()).await.unwrap();
}

#[cfg(unix)]
#[tokio::test]
async fn only_the_owner_can_read_the_files_of_the_store() {
    use std::os::unix::fs::PermissionsExt;
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    room(&client).await.post("x").await.unwrap();
    let closed = || {
        for name in files(folder.0.path()) {
            let mode = std::fs::metadata(folder.0.path().join(&name)).unwrap().permissions().mode();
            assert_eq!(mode & 0o077, 0, "{name}");
        }
    };
    closed();
    client.close().await;
    // Like a restored copy.
    for name in files(folder.0.path()) {
        std::fs::set_permissions(folder.0.path().join(&name), PermissionsExt::from_mode(0o644)).unwrap();
    }
    let _client = folder.open().await;
    closed();
}

#[tokio::test]
async fn an_app_may_hold_a_watched_value_while_it_changes() {
    let fake = Fake::start();
    let client = logged_in(&fake.address, hasty(StoreLocation::Memory));
    let presence = client.presence().unwrap();
    let looks = presence.borrow();
    let other = client.clone();
    let changes = std::thread::spawn(move || other.watch_presence(&[ALICE.0]));
    while !client.inner.notifying.is_locked() {
        std::thread::yield_now();
    }
    // The client answers although the other thread is blocked.
    assert_eq!((client.account(), client.device()), ALICE);
    drop(looks);
    changes.join().unwrap().unwrap();
}

#[tokio::test]
async fn posts_queued_before_a_crash_are_sent_after_a_restart() {
    let fake = Fake::start();
    let folder = Folder::new();
    fake.world.lock().drop_every = Some(7);
    let client = logged_in(&fake.address, folder.options());
    let conversation = room(&client).await;
    for text in numbered(1, 50) {
        conversation.post(&text).await.unwrap();
    }
    // Without a goodbye, everything in progress is cut off.
    drop((client, conversation));
    let client = soon(async {
        loop {
            match Client::open(folder.options()).await {
                Ok(client) => break client,
                // The tasks of the dropped client have not released the store yet.
                Err(Error::StoreLocked) => tokio::task::yield_now().await,
                Err(error) => panic!("{error}"),
            }
        }
    })
    .await;
    let conversation = room(&client).await;
    wait_for_events(&conversation, 50).await;
    post_all(&conversation, 51, 60).await;
    assert_eq!(fake.world.lock().texts(), numbered(1, 60));
    assert_eq!(client.stats().writers_minted, 0, "the store is no copy");
}

#[tokio::test]
async fn a_restored_copy_of_the_store_takes_a_new_writer_and_loses_nothing() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    post_all(&room(&client).await, 1, 5).await;
    client.close().await;
    let copy = folder.copy(false);
    let client = folder.open().await;
    post_all(&room(&client).await, 6, 9).await;
    client.close().await;
    copy.restore_into(&folder);
    let client = folder.open().await;
    assert_eq!(client.stats().writers_minted, 1);
    let conversation = room(&client).await;
    post_all(&conversation, 10, 12).await;
    wait_for_events(&conversation, 12).await;
    assert_eq!(fake.world.lock().texts(), numbered(1, 12));
    assert_eq!(texts(&conversation).await, numbered(1, 12));
}

/// Queues posts in a store that cannot reach its server, and copies the store.
async fn copy_with_queue(folder: &Folder, fake: &Fake, whole: bool) -> Copy {
    let client = logged_in(&fake.address, folder.options());
    post_all(&room(&client).await, 1, 3).await;
    client.close().await;
    fake.world.lock().reject_hello = Some(ErrorCode::Busy);
    let client = folder.open().await;
    let conversation = room(&client).await;
    for text in numbered(4, 6) {
        conversation.post(&text).await.unwrap();
    }
    drop(conversation);
    client.close().await;
    fake.world.lock().reject_hello = None;
    folder.copy(whole)
}

#[tokio::test]
async fn a_restored_copy_does_not_repeat_posts_that_were_sent_later() {
    for whole in [false, true] {
        let fake = Fake::start();
        let folder = Folder::new();
        let copy = copy_with_queue(&folder, &fake, whole).await;
        let client = folder.open().await;
        let conversation = room(&client).await;
        wait_for_events(&conversation, 6).await;
        post_all(&conversation, 7, 8).await;
        drop(conversation);
        client.close().await;
        copy.restore_into(&folder);
        let client = folder.open().await;
        let conversation = room(&client).await;
        let ninth = conversation.post("9").await.unwrap();
        assert!(matches!(soon(ninth.outcome()).await.unwrap(), Outcome::Posted { .. }));
        wait_for_events(&conversation, 9).await;
        assert_eq!(fake.world.lock().texts(), numbered(1, 9), "writer file restored, too: {whole}");
        assert_eq!(conversation.queued(), 0);
        assert_eq!(client.stats().writers_minted, 1);
    }
}

#[tokio::test]
async fn posts_of_a_non_member_are_refused_and_leave_the_queue() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let elsewhere = rove_protocol::ids::ConversationId([9; 16]);
    let conversation = Conversation::open(client.clone(), elsewhere);
    let post = conversation.post("anybody?").await.unwrap();
    assert_eq!(soon(post.outcome()).await.unwrap(), Outcome::Refused(ErrorCode::NotFound));
    assert_eq!(conversation.queued(), 0);
    // The session and its other conversations are not affected.
    post_all(&room(&client).await, 1, 5).await;
    assert_eq!(client.stats().reconnects, 0);
}
