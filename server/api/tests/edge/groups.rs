//! Tests of join links, related events and reserved writers.

use rove_protocol::ids::{Seq, WriterId};
use rove_protocol::message::{
    Body as _, ChangeSettings, ConversationDown, FetchDown, FetchRelated, Join, JoinLink, Joined, LineDetails, Open,
    Post,
};
use rove_protocol::registry::{ErrorCode, EventKind, Method, RequestAnswer, Role, Setting, Standing, StreamType};
use rove_protocol::session::client::Fetch;

use crate::consent::{answer, done};
use crate::support::{Stream, World, post};

#[tokio::test]
async fn an_admin_learns_that_a_stranger_asks_and_lets_him_in() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let conversation = a.group(&[]).await;
    let secret = [7; 16];
    let link = JoinLink { secret, until_ms: 0, max_uses: 0, used: 0, approval: true };
    let change = ChangeSettings { conversation, changes: vec![Setting::Link.to(&link)].into() };
    done(&mut a, Method::ChangeSettings, change.encode_body()).await;
    let mut hers = a.inbox().await;
    assert_eq!(LineDetails::of(&hers.line().await.extensions).settings.unwrap().link(), Some(link));

    let joined = b.ask(Method::Join, Join { conversation, secret }.encode_body()).await;
    assert!(Joined::decode_body(joined.body).unwrap().asked);
    while LineDetails::of(&hers.line().await.extensions).asking.is_none() {}
    let waiting = b.inbox().await.line().await;
    let standing = LineDetails::of(&waiting.extensions).standing.unwrap().standing;
    assert_eq!((standing, waiting.head), (Standing::Asked, Seq(0)));
    a.change(conversation, bob.account, Role::Member).await;
    let member = world.session(&bob).await.inbox().await.line().await;
    assert_eq!((member.role, LineDetails::of(&member.extensions).settings), (Role::Member, None));
    world.stop().await;
}

#[tokio::test]
async fn rove_8_5_1_related_events_come_in_pages_and_only_if_visible() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let conversation = a.group(&[bob.account]).await;
    let mut stream = a.open(conversation, 1).await;
    stream.opened().await;
    // The message is seq 2, and bob joins at seq 4.
    for (number, is_edit) in (1..).zip([false, true, true, false, true, true, false]) {
        let edit = Post { kind: EventKind::Edit, refers_to: Seq(2), ..post(number, "edited") };
        stream.send(&if is_edit { edit } else { post(number, "text") }).await;
        if stream.posted().await.seq == Seq(3) {
            answer(&mut b, conversation, RequestAnswer::Accept).await;
        }
    }
    let mut fetch = Stream::open(&b.connection, StreamType::Fetch).await;
    let mut rules = Fetch::new();
    for (after, expected, last) in [(0, vec![5, 7], 7), (7, vec![8], 9), (8, vec![], 9), (9, vec![], 0)] {
        let ask = FetchRelated { conversation, first: Seq(2), last: Seq(2), after: Seq(after), limit: 2, seen: Seq(0) };
        rules.sent_related(&ask).unwrap();
        fetch.send(&ask).await;
        let mut seqs = Vec::new();
        let page = loop {
            match rules.on_frame(fetch.fetched().await).unwrap() {
                FetchDown::Event(event) => seqs.push(event.seq.0),
                FetchDown::Page(page) => break page,
                other => panic!("{other:?}"),
            }
        };
        assert_eq!((seqs, page.last), (expected, Seq(last)));
    }
    world.stop().await;
}

#[tokio::test]
async fn a_member_cannot_take_the_writer_of_a_bots_next_post() {
    let world = World::start().await;
    let mut a = world.session(&world.user("alice").await).await;
    let conversation = a.group(&[]).await;
    let mut stream = Stream::open(&a.connection, StreamType::Conversation).await;
    stream.send(&Open::new(conversation, Seq(1), Seq(0), WriterId::derived(&[1; 32]))).await;
    stream.opened().await;
    stream.send(&post(1, "mine")).await;
    assert!(matches!(stream.answer().await, ConversationDown::Refused(one) if one.code == ErrorCode::WriterTaken));
    world.stop().await;
}
