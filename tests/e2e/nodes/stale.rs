//! Clients of a node that lags behind the others.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::Conversation;
use rove_client::ids::{AccountId, ConversationId, PostNo, Seq, WriterId};
use rove_client::registry::Role;
use rove_protocol::message::{Confirm, Confirmed, ConversationDown, Fence, Message as _, Open};
use rove_protocol::registry::{ErrorCode, StreamType};
use rove_tests::people::{credentials, logged_in, sign_up};
use rove_tests::raw::{Credentials, Raw, RawStream, text_post};
use rove_tests::talk::say;
use rove_tests::{Cluster, within_timeout};

const WRITER: WriterId = WriterId([7; 16]);
/// More than a node's socket buffer and the other nodes' flight of unacknowledged data. So a paused
/// node does not find all posts in its buffer when it continues.
const POSTS: usize = 150;
const LETTERS: usize = 16_000;

/// Posts until node 1, which is paused, must lag behind.
async fn leave_behind(conversation: &Conversation) {
    let mut handles = Vec::new();
    for _ in 0..POSTS {
        handles.push(conversation.post(&"x".repeat(LETTERS)).await.unwrap());
    }
    for handle in handles {
        _ = within_timeout("an acknowledgement", handle.outcome()).await.unwrap();
    }
}

/// Lets only node 1 run, which was paused.
fn swap(cluster: &Cluster) {
    for node in [2, 3] {
        cluster.node(node).pause();
    }
    cluster.node(1).resume();
}

fn resume_others(cluster: &Cluster) {
    for node in [2, 3] {
        cluster.node(node).resume();
    }
}

async fn open(session: &Raw, conversation: ConversationId) -> (RawStream, rove_protocol::message::Opened) {
    let open = Open::new(conversation, Seq(0), Seq(0), WRITER);
    let mut stream = session.stream(StreamType::Conversation, &open.to_frame()).await;
    match stream.next_of_conversation().await {
        ConversationDown::Opened(opened) => (stream, opened),
        other => panic!("{other:?}"),
    }
}

/// Posts at a node until there is a leader that accepts it.
async fn post(session: &Raw, conversation: ConversationId) -> Seq {
    let mut stream = session.open(conversation, WRITER).await;
    loop {
        stream.write(text_post(1, "before the restore").to_frame()).await;
        if let ConversationDown::Posted(posted) = stream.next_answer().await {
            return posted.seq;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_3_4_10_a_node_that_lags_confirms_only_the_newest_head() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let alice = sign_up(cluster.node(2), "alice").await;
    let bob: Credentials = credentials(cluster.node(1), "bob").await;
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    say(&at_alice, "hello").await;
    let (at_lagging, _control) = Raw::welcomed(cluster.node(1), &bob).await;
    drop(at_lagging.open(id, WRITER).await);

    cluster.node(1).pause();
    leave_behind(&at_alice).await;
    let (elsewhere, _other_control) = Raw::welcomed(cluster.node(2), &bob).await;
    let last = post(&elsewhere, id).await;
    swap(&cluster);
    let (mut stream, opened) = open(&at_lagging, id).await;
    assert!(opened.head < last && opened.last_post_no == PostNo(0), "node 1 must lag: {opened:?}");
    stream.write(Confirm {}.to_frame()).await;
    resume_others(&cluster);
    let confirmed = loop {
        if let ConversationDown::Confirmed(confirmed) = stream.next_of_conversation().await {
            break confirmed;
        }
    };
    assert_eq!(confirmed, Confirmed { head: last, last_post_no: PostNo(1) });
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_3_4_11_a_member_that_was_added_again_is_not_sent_away() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let alice = sign_up(cluster.node(2), "alice").await;
    let bob: Credentials = credentials(cluster.node(1), "bob").await;
    let members: [AccountId; 1] = [bob.account];
    let id = within_timeout("a group", alice.create_group("friends", &members)).await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    within_timeout("the removal", alice.change_members(id, &[(bob.account, Role::None)])).await.unwrap();
    let (at_lagging, _control) = Raw::welcomed(cluster.node(1), &bob).await;
    let (mut stream, _) = open(&at_lagging, id).await;
    let removed = Seq(2);
    while !matches!(stream.next_of_conversation().await, ConversationDown::Closed(_)) {}

    cluster.node(1).pause();
    leave_behind(&at_alice).await;
    within_timeout("the return", alice.change_members(id, &[(bob.account, Role::Member)])).await.unwrap();
    let last = say(&at_alice, "welcome back").await;
    swap(&cluster);
    let (mut stream, opened) = open(&at_lagging, id).await;
    assert_eq!(opened.head, removed, "node 1 must lag");
    resume_others(&cluster);
    loop {
        match stream.next_of_conversation().await {
            ConversationDown::Event(event) if event.seq == last => break,
            ConversationDown::Closed(closed) => panic!("{closed:?}"),
            _ => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_3_8_a_post_in_a_paused_node_does_not_pass_a_fence() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let alice = sign_up(cluster.node(2), "alice").await;
    let old_phone = credentials(cluster.node(1), "bob").await;
    let new_phone = logged_in(cluster.node(2), "bob").await.0;
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let open = |writer| Open::new(id, Seq(1), Seq(1), writer).with_fence(0).to_frame();
    let (before, _control) = Raw::welcomed(cluster.node(1), &old_phone).await;
    let mut late = before.stream(StreamType::Conversation, &open(WRITER)).await;
    assert!(matches!(late.next_of_conversation().await, ConversationDown::Opened(_)));

    cluster.node(1).pause();
    let (restored, _other_control) = Raw::welcomed(cluster.node(2), &new_phone).await;
    let mut stream = restored.stream(StreamType::Conversation, &open(WriterId([8; 16]))).await;
    stream.write([Fence { number: 0, raise: true }.to_frame(), Confirm {}.to_frame()].concat()).await;
    let fence = next_fence(&mut stream).await;
    // Not earlier: a process runs for a moment after the signal to pause.
    late.write(text_post(1, "in the backup").to_frame()).await;
    stream.write([fence.to_frame(), text_post(1, "in the backup").to_frame()].concat()).await;
    while !matches!(stream.next_of_conversation().await, ConversationDown::Posted(_)) {}

    cluster.node(1).resume();
    assert_eq!(next_fence(&mut late).await, fence);
    let ConversationDown::Refused(refused) = late.next_answer().await else { panic!("the late post was accepted") };
    assert_eq!((refused.code, refused.consumed), (ErrorCode::Unavailable, false));
}

/// Waits for a fence. Repeats the first post if the node had no leader for it.
async fn next_fence(stream: &mut RawStream) -> Fence {
    loop {
        match stream.next_of_conversation().await {
            ConversationDown::Fence(fence) => return fence,
            ConversationDown::Refused(_) => stream.write(text_post(1, "in the backup").to_frame()).await,
            frame @ (ConversationDown::Posted(_) | ConversationDown::Confirmed(_)) => panic!("no fence: {frame:?}"),
            _ => {}
        }
    }
}
