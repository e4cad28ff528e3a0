//! Mentions, threads, jumps and disappearing messages, with the client library.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::ids::Seq;
use rove_client::registry::Role;
use rove_client::{
    Client, Content, Conversation, Error, Feed, Options, Outcome, PostHandle, PostOptions, SpanKind, StoreLocation,
    TimelineItem, Wanted,
};
use rove_tests::people::{PASSWORD, open, sign_up, sign_up_with};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, until, within_timeout};

/// Creates a group of Alice and Bob. Returns it as each of them has it.
async fn group(server: &Server, store_of_bob: StoreLocation) -> (Conversation, Conversation) {
    let (alice, bob) = tokio::join!(sign_up(server, "alice"), sign_up_with(server, "bob", store_of_bob));
    let id = alice.create_group("Lunch", &[bob.account()]).await.unwrap();
    alice.members(id).await.unwrap();
    (alice.open_conversation(id).await.unwrap(), bob.open_conversation(id).await.unwrap())
}

async fn posted(post: Result<PostHandle, Error>) -> Seq {
    match within_timeout("the outcome", post.unwrap().outcome()).await.unwrap() {
        Outcome::Posted { seq, .. } => seq,
        Outcome::Refused(code) => panic!("the server refuses the post: {code}"),
    }
}

fn in_thread(root: Seq) -> PostOptions {
    PostOptions { thread: Some(root), ..PostOptions::default() }
}

/// A feed, and the app's copy of its items.
struct Screen(Feed<TimelineItem>, Vec<TimelineItem>);

impl Screen {
    fn new(feed: Result<Feed<TimelineItem>, Error>) -> Self {
        Self(feed.unwrap(), Vec::new())
    }

    async fn until(&mut self, is_so: impl Fn(&[TimelineItem]) -> bool) -> &[TimelineItem] {
        while self.1.is_empty() || !is_so(&self.1) {
            for change in within_timeout(&format!("a change of {:?}", self.1), self.0.next()).await.unwrap() {
                change.apply(&mut self.1);
            }
        }
        &self.1
    }

    async fn shows(&mut self, texts: &[&str]) -> &[TimelineItem] {
        self.until(|items| items.iter().filter_map(TimelineItem::text).eq(texts.iter().copied())).await
    }
}

/// Waits for this number of unread messages, and for mentions at these seqs.
async fn has_unread(chat: &Conversation, messages: u64, mentions: &[Seq]) {
    until(&format!("{messages} unread messages with the mentions {mentions:?}"), async || {
        let summary = chat.client().summary(chat.id()).unwrap();
        summary.unread == messages && summary.unread_mentions.iter().map(|one| &one.seq).eq(mentions)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_replies_and_everyone_mention_a_member() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = group(&server, StoreLocation::Memory).await;
    let question = say(&bob, "lunch?").await;
    wait_for_events(&alice, question).await;
    let formatted = PostOptions { formatted: true, ..PostOptions::default() };
    let quiet = PostOptions { reply_to: Some(question.into()), quiet_reply: true, ..formatted };

    let named = posted(alice.post_with("**@bob** @nobody", formatted).await).await;
    let reply = posted(alice.reply(question, "yes").await).await;
    posted(alice.post_with("`@bob @everyone`", quiet).await).await;
    let everyone = say(&alice, "@everyone **now**").await;

    has_unread(&bob, 4, &[named, reply, everyone]).await;
    wait_for_events(&bob, everyone).await;
    let items = bob.items(4).await.unwrap();
    assert_eq!(items.iter().map(|item| item.mentions_me).collect::<Vec<_>>(), [true, true, false, true]);
    let spans = |item: &TimelineItem| item.spans.iter().map(|span| (span.kind, span.style.bold)).collect::<Vec<_>>();
    let text = (SpanKind::Text, false);
    assert_eq!(spans(&items[0]), [(SpanKind::Mention(bob.client().account()), true), text, text]);
    assert_eq!(spans(&items[3]), [(SpanKind::Everyone, false), text]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mention_in_any_script_means_the_longest_handle() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let ((alice, bob), _bot) = tokio::join!(group(&server, StoreLocation::Memory), sign_up(&server, "bob-bot"));
    assert_eq!(alice.client().find_accounts(&["ＢＯＢ-bot", "bob"]).await.unwrap().len(), 2);

    say(&alice, "is @bob-bot's address bot@bob.org?").await;
    let quoted = say(&alice, "“@Bob’s”").await;
    let wide = say(&alice, "请＠ＢＯＢ看看").await;

    has_unread(&bob, 3, &[quoted, wide]).await;
    wait_for_events(&bob, wide).await;
    let spans = bob.items(1).await.unwrap().remove(0).spans;
    let shown: Vec<_> = spans.iter().map(|span| (span.text.as_str(), span.kind)).collect();
    let mention = SpanKind::Mention(bob.client().account());
    assert_eq!(shown, [("请", SpanKind::Text), ("＠ＢＯＢ", mention), ("看看", SpanKind::Text)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thread_has_its_own_feed_and_its_own_read_mark() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = group(&server, StoreLocation::Memory).await;
    let root = say(&bob, "lunch?").await;
    let mut timeline = Screen::new(bob.timeline(9).await);
    let mut thread = Screen::new(bob.thread(root).await);
    let first = posted(alice.post_with("at one", in_thread(root)).await).await;
    wait_for_events(&alice, first).await;
    let second = posted(alice.reply(first, "or tow").await).await;
    posted(alice.edit(second, "or two").await).await;
    let other = say(&alice, "other").await;

    let items = thread.shows(&["lunch?", "at one", "or two"]).await;
    assert_eq!((items[1].refers_to, items[2].refers_to), (Seq(0), first));
    timeline.shows(&["lunch?", "other"]).await;
    has_unread(&bob, 1, &[first]).await;
    bob.mark_read(other).await.unwrap();
    bob.mark_thread_read(root, first).await.unwrap();
    has_unread(&bob, 0, &[second]).await;
    let replies = |items: &[TimelineItem]| items[1].replies.map(|replies| (replies.count, replies.unread));
    timeline.until(|items| replies(items) == Some((2, true))).await;
    bob.mark_threads_read().await.unwrap();
    timeline.until(|items| replies(items) == Some((2, false))).await;

    assert!(bob.follows_thread(root).await.unwrap());
    bob.follow_thread(root, false).await.unwrap();
    assert!(!bob.follows_thread(root).await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_device_jumps_to_old_messages_without_storing_them() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, _) = group(&server, StoreLocation::Memory).await;
    let old = say(&alice, "old").await;
    let gone = say(&alice, "gone").await;
    let reply = posted(alice.post_with("reply", in_thread(old)).await).await;
    for _ in 0..12 {
        say(&alice, "later").await;
    }
    posted(alice.edit(old, "edited").await).await;
    posted(alice.edit(reply, "edited reply").await).await;
    posted(alice.react(old, "+1").await).await;
    posted(alice.delete(gone).await).await;
    let head = say(&alice, "newest").await;

    let options = Options { initial_events: 1, ..Options::new(StoreLocation::Memory) };
    let device = Client::log_in(&server.address(), "bob", PASSWORD, options).await.unwrap();
    let bob = device.open_conversation(alice.id()).await.unwrap();
    wait_for_events(&bob, head).await;
    let mut jump = Screen::new(bob.timeline_at(old, 4).await);
    let items = jump.until(|_| true).await;
    assert_eq!((items[1].text(), items[1].reactions.len(), &items[2].content), (Some("edited"), 1, &Content::Deleted));
    assert!(bob.seq_at(items[1].time_ms).await.unwrap() <= old);
    assert!(bob.seq_at(items[1].time_ms + 1).await.unwrap() > old);
    assert_eq!(bob.seq_at(u64::MAX).await.unwrap(), head);
    assert_eq!(bob.message(reply).await.unwrap().unwrap().text(), Some("edited reply"));
    assert_eq!(bob.message(head.next()).await.unwrap(), None);
    Screen::new(bob.thread(old).await).shows(&["edited", "edited reply"]).await;

    while !jump.0.newer(5).await.unwrap() {}
    say(&alice, "live").await;
    jump.shows(&[&["edited"][..], &["later"; 12], &["newest", "live"]].concat()).await;
    assert_eq!(bob.events_after(Seq(0), 1).await.unwrap()[0].seq, head);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_replies_in_a_thread_whose_root_it_cannot_see() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let ((alice, _), carla) = tokio::join!(group(&server, StoreLocation::Memory), sign_up(&server, "carla"));
    let root = say(&alice, "lunch?").await;
    alice.client().change_members(alice.id(), &[(carla.account(), rove_client::registry::Role::Member)]).await.unwrap();
    posted(alice.post_with("and you?", in_thread(root)).await).await;
    let carla = carla.open_conversation(alice.id()).await.unwrap();
    let mut thread = Screen::new(carla.thread(root).await);
    posted(carla.post_with("yes", in_thread(root)).await).await;
    thread.shows(&["and you?", "yes"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expiries_unread_threads_and_queued_replies_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let store = StoreLocation::File(dir.path().join("bob.db"));
    let (alice, bob) = group(&server, store.clone()).await;
    let root = say(&bob, "lunch?").await;
    let reply = posted(alice.post_with("yes", in_thread(root)).await).await;
    has_unread(&bob, 0, &[reply]).await;
    let brief = PostOptions { expires_s: Some(3), ..PostOptions::default() };
    wait_for_events(&bob, posted(alice.post_with("secret", brief).await).await).await;
    server.kill();
    bob.post_with("queued", in_thread(root)).await.unwrap();
    bob.client().clone().close().await;
    drop(bob);

    let bob = open(store).await.open_conversation(alice.id()).await.unwrap();
    until("the erasure", async || bob.events_after(reply, 1).await.unwrap()[0].event.body.is_empty()).await;
    assert_eq!(bob.client().search(Wanted::new("secret")).await.unwrap(), []);
    let last = || bob.client().summary(bob.id()).unwrap().last.and_then(|last| last.seq);
    until("the earlier message in the list", async || last() == Some(root)).await;
    assert!(bob.items(1).await.unwrap()[0].replies.unwrap().unread);
    Screen::new(bob.thread(root).await).shows(&["lunch?", "yes", "queued"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_member_finds_and_reads_a_thread_without_its_root() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let ((alice, _), carla) = tokio::join!(group(&server, StoreLocation::Memory), sign_up(&server, "carla"));
    let root = say(&alice, "before").await;
    say(&alice, "also before").await;
    alice.client().change_members(alice.id(), &[(carla.account(), Role::Member)]).await.unwrap();
    alice.client().members(alice.id()).await.unwrap();
    let reply = posted(alice.post_with("@carla", in_thread(root)).await).await;
    let carla = carla.open_conversation(alice.id()).await.unwrap();
    has_unread(&carla, 0, &[reply]).await;

    let mut timeline = Screen::new(carla.timeline(9).await);
    timeline.until(|items| items.iter().any(|item| item.seq == Some(root) && item.replies.is_some())).await;
    Screen::new(carla.thread(root).await).shows(&["@carla"]).await;
    carla.mark_thread_read(root, reply).await.unwrap();
    has_unread(&carla, 0, &[]).await;
}
