//! Files with the client library and real servers.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails loudly")]

use std::path::{Path, PathBuf};

use rove_client::ids::Seq;
use rove_client::registry::ErrorCode;
use rove_client::{
    Attachment, Bytes, Client, Content, Conversation, Delivery, Error, FileKind, MediaDetails, Options, Outcome,
    PostHandle, PostOptions, Preview, StoreLocation, TimelineItem,
};
use rove_kit::relay::Relay;
use rove_tests::files::containing;
use rove_tests::people::{PASSWORD, open};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, answered, sign_up, until, within_timeout};
use tempfile::TempDir;

const RED: [u8; 3] = [255, 0, 0];
const BLUE: [u8; 3] = [0, 0, 255];

/// A server, and a group of two. Alice has a store on disk and connects through a relay.
pub(super) struct World {
    pub(super) relay: Relay,
    pub(super) alice: Conversation,
    pub(super) bob: Conversation,
    _server: Server,
    pub(super) dir: TempDir,
}

impl World {
    pub(super) async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let server = tokio::task::block_in_place(|| Server::start(dir.path()));
        let relay = server.relay();
        let address = server.address_through(&relay);
        let options = Options::new(StoreLocation::File(dir.path().join("alice.db")));
        let (alice, bob) = tokio::join!(Client::sign_up(&address, "alice", PASSWORD, options), sign_up(&server, "bob"));
        let (alice, bob) = group(&alice.unwrap(), &bob).await;
        Self { relay, alice, bob, _server: server, dir }
    }

    /// Closes Alice's client, runs `meanwhile`, and opens her store again.
    pub(super) async fn restart(&mut self, meanwhile: impl FnOnce(&Self)) {
        self.alice.client().clone().close().await;
        meanwhile(self);
        let client = open(StoreLocation::File(self.dir.path().join("alice.db"))).await;
        self.alice = client.open_conversation(self.alice.id()).await.unwrap();
    }

    /// Returns the files in a part of Alice's folder.
    pub(super) fn files(&self, part: &str) -> Vec<PathBuf> {
        listing(&self.dir.path().join("alice.db.files").join(part))
    }
}

fn listing(folder: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// Creates a group, and returns it as Alice and as Bob see it.
pub(super) async fn group(alice: &Client, bob: &Client) -> (Conversation, Conversation) {
    let id = alice.create_group("Holidays", &[bob.account()]).await.unwrap();
    let for_bob = bob.open_conversation(id).await.unwrap();
    until("Bob's summary", async || for_bob.summary().is_some()).await;
    bob.accept(id).await.unwrap();
    (alice.open_conversation(id).await.unwrap(), for_bob)
}

/// Returns a GIF of one pixel.
fn gif(colour: [u8; 3]) -> Bytes {
    [&b"GIF89a\x01\0\x01\0\x80\0\0"[..], &colour, b"\0\0\0,\0\0\0\0\x01\0\x01\0\0\x02\x02\x44\x01\0;"].concat().into()
}

/// Returns the colour of a preview, without the errors of JPEG.
fn colour(preview: Option<Preview>) -> Option<[u8; 3]> {
    let rgb = preview?.pixels(1, 1).unwrap().rgb;
    Some([0, 1, 2].map(|channel| if rgb[channel] > 127 { 255 } else { 0 }))
}

/// Returns bytes in which no two segments are equal.
pub(crate) fn content(length: usize) -> Bytes {
    let mut bytes = (0..251).collect::<Vec<u8>>().repeat(length / 251 + 1);
    bytes.truncate(length);
    bytes.into()
}

pub(super) async fn send(conversation: &Conversation, bytes: &Bytes) -> PostHandle {
    let file = Attachment::from_bytes("data.bin", bytes.clone());
    conversation.send_files(vec![file], "", PostOptions::default()).await.unwrap()
}

pub(super) async fn posted(handle: PostHandle) -> Seq {
    match within_timeout("the post", handle.outcome()).await.unwrap() {
        Outcome::Posted { seq, .. } => seq,
        Outcome::Refused(code) => panic!("the post was refused: {code}"),
    }
}

pub(super) async fn received(conversation: &Conversation, seq: Seq) -> TimelineItem {
    wait_for_events(conversation, seq).await;
    conversation.message(seq).await.unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_picture_and_files_arrive_with_their_caption() {
    let World { alice, bob, dir, .. } = &World::start().await;
    let data = content(200_000);
    let path = dir.path().join("plan.pdf");
    std::fs::write(&path, &data).unwrap();
    let voice = MediaDetails { kind: Some(FileKind::Voice), duration_ms: 900, ..MediaDetails::default() };
    let files = vec![
        Attachment::from_bytes("red.gif", gif(RED)),
        Attachment::from_path(&path),
        Attachment::from_bytes("../canary-name", "canary-content").with_details(voice),
        Attachment::from_bytes("empty", ""),
    ];
    alice.client().find_accounts(&["bob"]).await.unwrap();
    let handle = alice.send_files(files, "for @bob", PostOptions::default()).await.unwrap();
    std::fs::remove_file(path).unwrap();
    let item = received(bob, posted(handle).await).await;

    assert_eq!((&item.content, item.mentions_me), (&Content::Text("for @bob".to_owned()), true));
    let kinds: Vec<_> = item.files.iter().map(|file| (file.info.kind, file.info.duration_ms)).collect();
    assert_eq!(kinds, [(FileKind::Picture, 0), (FileKind::File, 0), (FileKind::Voice, 900), (FileKind::File, 0)]);
    assert_eq!(colour(bob.preview(item.id, 0).await.unwrap()), Some(RED));
    assert_eq!(bob.preview(item.id, 1).await.unwrap(), None);
    assert!(matches!(bob.preview(item.id, 4).await, Err(Error::NotFound(_))));
    assert_eq!(bob.read_file(item.id, 1, 131_000..131_100).await.unwrap(), data[131_000..131_100]);
    assert_eq!(bob.read_file(item.id, 1, 199_990..u64::MAX).await.unwrap(), data[199_990..]);

    let downloads = tempfile::tempdir().unwrap();
    for (index, expected) in [gif(RED), data, "canary-content".into(), Bytes::new()].into_iter().enumerate() {
        let mut last = None;
        let saved = bob.save_file(item.id, index, downloads.path(), |done, total| last = Some((done, total)));
        let saved = saved.await.unwrap();
        assert_eq!(
            (saved.parent(), last),
            (Some(downloads.path()), Some((expected.len() as u64, expected.len() as u64)))
        );
        assert_eq!(std::fs::read(saved).unwrap(), expected);
    }
    assert_eq!(listing(downloads.path()).len(), 4);
    assert!(containing(dir.path(), "canary-content").is_empty(), "neither the server nor the store has plaintext");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_file_is_not_uploaded_and_outlives_the_original() {
    let world = World::start().await;
    let alice = &world.alice;
    let bob = &world.bob;
    let data = content(1 << 20);
    let (other, other_for_bob) = group(alice.client(), bob.client()).await;
    let seq = posted(send(alice, &data).await).await;
    let item = received(alice, seq).await.id;

    let before = world.relay.budget.passed();
    let copy = posted(other.forward_files(alice, item).await.unwrap()).await;
    assert!(world.relay.budget.passed() - before < 100_000);
    until("the move of the file to the cache", async || world.files("cache").len() == 1).await;
    let deletion = posted(alice.delete(item).await.unwrap()).await;
    until("the eviction of the file", async || world.files("cache").is_empty()).await;
    wait_for_events(bob, deletion).await;
    assert!(matches!(bob.read_file(seq, 0, 0..1).await, Err(Error::NotFound(_))));

    assert!(received(&other_for_bob, copy).await.forwarded);
    assert_eq!(other_for_bob.read_file(copy, 0, 0..u64::MAX).await.unwrap(), data);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_text_overtakes_an_upload_which_can_be_read_and_cancelled() {
    let world = World::start().await;
    let alice = &world.alice;
    let data = content(2 << 20);
    world.relay.budget.allow(1 << 20);
    let handle = send(alice, &data).await;
    within_timeout("the end of the allowed bytes", world.relay.budget.stuck()).await;
    say(alice, "first").await;
    let progress = answered("progress", async || {
        alice.items(0).await.unwrap().last()?.upload.filter(|progress| progress.sent > 0)
    });
    assert!(progress.await.total > 2 << 20);
    assert_eq!(alice.read_file(handle.item(), 0, 0..u64::MAX).await.unwrap(), data);

    alice.cancel(handle.item()).await.unwrap();
    assert_eq!(handle.outcome().await.unwrap(), Outcome::Refused(ErrorCode::Cancelled));
    until("the deletion of the ciphertext", async || world.files("outgoing").is_empty()).await;
    let last = say(alice, "second").await;
    wait_for_events(&world.bob, last).await;
    assert!(world.bob.items(10).await.unwrap().iter().all(|item| item.files.is_empty()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_store_refuses_its_file_and_a_log_out_leaves_none() {
    let mut world = World::start().await;
    world.relay.budget.allow(100_000);
    let item = send(&world.alice, &content(1 << 20)).await.item();
    within_timeout("the end of the allowed bytes", world.relay.budget.stuck()).await;
    let restore = |world: &World| {
        let sealed = world.files("outgoing").pop().unwrap();
        std::fs::rename(&sealed, sealed.with_file_name("an-orphan")).unwrap();
        world.relay.budget.allow(u64::MAX);
    };
    world.restart(restore).await;
    assert!(world.files("outgoing").is_empty());
    until("the refusal", async || {
        let items = world.alice.items(0).await.unwrap();
        items.iter().any(|shown| shown.id == item && shown.delivery == Delivery::Refused(ErrorCode::FileMissing))
    })
    .await;

    posted(send(&world.alice, &content(10)).await).await;
    world.alice.client().clone().log_out().await.unwrap();
    assert!(!world.dir.path().join("alice.db.files").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_resumes_and_has_its_name_only_when_it_is_complete() {
    let world = World::start().await;
    let alice = &world.alice;
    let data = content(5 << 20);
    let seq = posted(send(&world.bob, &data).await).await;
    received(alice, seq).await;
    let downloads = tempfile::tempdir().unwrap();
    let to = downloads.path().join("saved");

    let before = world.relay.budget.passed();
    let done = tokio::sync::watch::Sender::new(0);
    world.relay.budget.allow(2 << 20);
    let change_network = async {
        within_timeout("the end of the allowed bytes", world.relay.budget.stuck()).await;
        done.subscribe().wait_for(|done| *done > 2_000_000).await.unwrap();
        assert!(!to.exists());
        world.relay.budget.allow(u64::MAX);
        alice.client().network_changed(None).unwrap();
    };
    let save = alice.save_file(seq, 0, &to, |bytes, _| _ = done.send_replace(bytes));
    within_timeout("the download", async { tokio::join!(save, change_network) }).await.0.unwrap();
    assert!(std::fs::read(&to).unwrap() == data);
    assert!(world.relay.budget.passed() - before < (5 << 20) + 500_000, "the download did not begin again");

    // The cache has the file. After damage, the file is loaded again, and that can be cancelled.
    world.relay.budget.allow(0);
    assert_eq!(alice.read_file(seq, 0, 5_000_000..5_000_009).await.unwrap(), data[5_000_000..5_000_009]);
    std::fs::write(world.files("cache").pop().unwrap(), content(6 << 20)).unwrap();
    tokio::select! {
        saved = alice.save_file(seq, 0, downloads.path(), |_, _| {}) => panic!("{saved:?} without a network"),
        () = within_timeout("the end of the allowed bytes", world.relay.budget.stuck()) => {}
    }
    until("the deletion of the partial file", async || listing(downloads.path()) == [to.clone()]).await;
    world.relay.budget.allow(u64::MAX);
    assert_eq!(alice.read_file(seq, 0, 0..9).await.unwrap(), data[..9]);
}

#[tokio::test(flavor = "multi_thread")]
async fn avatars_and_the_picture_of_a_group_are_set_replaced_and_removed() {
    let world = World::start().await;
    let alice = &world.alice;
    let bob = &world.bob;
    let account = alice.client().account();
    for wanted in [Some(RED), Some(BLUE), None] {
        alice.client().set_avatar(wanted.map(gif)).await.unwrap();
        assert_eq!(colour(alice.client().avatar(account).await.unwrap()), wanted);
        bob.client().profile(account).await.unwrap();
        assert_eq!(colour(bob.client().avatar(account).await.unwrap()), wanted);
        alice.set_picture(wanted.map(gif)).await.unwrap();
        // The picture that Bob knows may be gone already.
        until("the picture of the group", async || bob.picture().await.is_ok_and(|shown| colour(shown) == wanted))
            .await;
    }
    let script = Some(Bytes::from("<svg onload='alert(1)'/>"));
    assert!(matches!(alice.client().set_avatar(script.clone()).await, Err(Error::InvalidArgument(_))));
    assert!(matches!(alice.set_picture(script).await, Err(Error::InvalidArgument(_))));
    until("the deletion of the ciphertext", async || world.files("outgoing").is_empty()).await;
}
