//! Tests of conversation streams: posts and events, slow readers, and access.

use std::time::Duration;

use rove_protocol::ids::{ConversationId, MessageId, NodeId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Closed, ConversationDown, InboxDown, KnownEvent, Mark, Message as _, Open};
use rove_protocol::registry::{ClientState, ErrorCode, EventKind, FrameType, Role, StreamType};
use rove_protocol::transport::{ReadError, SendStream as _, TransportError};
use rove_server_api::edge::EdgeConfig;

use crate::support::{Stream, World, hello, open, post, soon, tls};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_people_talk() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    assert_eq!((a.welcome.account, a.welcome.node), (alice.account, NodeId(1)));
    let mut inbox = b.inbox().await;
    assert!(matches!(inbox.inbox().await, InboxDown::InboxSynced(_)), "an empty inbox is synced at once");

    let info = a.direct(bob.account).await;
    assert_eq!((info.member_count, info.members.len()), (2, 2));
    let line = inbox.line().await;
    assert_eq!((line.conversation, line.peer, line.head), (info.conversation, alice.account, Seq(1)));

    let mut at_alice = a.open(info.conversation, 0).await;
    assert_eq!(at_alice.opened().await.head, Seq(1));
    assert_eq!(at_alice.event().await.kind, EventKind::Created);
    let mut at_bob = b.open(info.conversation, 1).await;
    assert_eq!(at_bob.opened().await.role, Role::Member);

    at_alice.send(&post(1, "hello")).await;
    at_alice.send(&post(2, "bob")).await;
    let mut answers = Vec::new();
    let mut events = Vec::new();
    while answers.len() < 2 || events.len() < 2 {
        match at_alice.conversation().await {
            ConversationDown::Posted(posted) => answers.push((posted.post_no.0, posted.seq.0)),
            ConversationDown::Event(event) => events.push(event.seq.0),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!((answers, events), (vec![(1, 2), (2, 3)], vec![2, 3]));
    for (seq, text) in [(2, "hello"), (3, "bob")] {
        let event = at_bob.event().await;
        assert_eq!((event.seq, event.author, &event.body[..]), (Seq(seq), alice.account, text.as_bytes()));
    }
    while inbox.line().await.head != Seq(3) {}

    // Bob reads, and Alice gets a receipt.
    at_bob.send(&Mark { delivered: Seq(3), read: Seq(3) }).await;
    loop {
        if let ConversationDown::Receipt(receipt) = at_alice.conversation().await
            && receipt.read == Seq(3)
        {
            assert_eq!((receipt.account, receipt.delivered), (bob.account, Seq(3)));
            break;
        }
    }
    while inbox.line().await.read != Seq(3) {}

    // A repeated post gets its first answer and has no other effect.
    at_alice.send(&post(2, "bob")).await;
    let again = at_alice.posted().await;
    assert_eq!((again.post_no, again.seq), (PostNo(2), Seq(3)));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_member_sees_the_removal_and_nothing_later() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let c = world.session(&carol).await;
    let group = a.group(&[bob.account]).await;

    // For an account that was never a member, the conversation does not exist.
    let mut outside = c.open(group, 0).await;
    let closed = Closed { code: ErrorCode::NotFound, last_seq: Seq(0) };
    assert_eq!(outside.conversation().await, ConversationDown::Closed(closed));
    assert!(outside.ended().await);

    let mut stream = b.open(group, 0).await;
    stream.opened().await;
    assert_eq!(stream.event().await.seq, Seq(1));
    a.change(group, bob.account, Role::None).await;
    assert_eq!(stream.event().await.kind, EventKind::MembersChanged);
    let closed = Closed { code: ErrorCode::Forbidden, last_seq: Seq(2) };
    assert_eq!(stream.conversation().await, ConversationDown::Closed(closed));
    assert!(stream.ended().await);

    // A later member gets `Unavailable` for the events before it joined.
    a.change(group, carol.account, Role::Member).await;
    let mut inside = c.open(group, 0).await;
    inside.opened().await;
    match inside.conversation().await {
        ConversationDown::Unavailable(range) => assert_eq!((range.from, range.to), (Seq(1), Seq(2))),
        other => panic!("{other:?}"),
    }
    assert_eq!(inside.event().await.seq, Seq(3));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_4_8_posts_of_a_former_member_are_answered_before_the_close() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let group = a.group(&[bob.account]).await;
    a.change(group, bob.account, Role::None).await;
    // The first time the posts use up their numbers, the second time they find the outcome.
    for after in [0, 2] {
        let mut stream = Stream::open(&b.connection, StreamType::Conversation).await;
        let flight = [open(group, after).to_frame(), post(1, "still").to_frame(), post(2, "there?").to_frame()];
        stream.send.write(flight.concat().into()).await.unwrap();
        stream.opened().await;
        let mut refused = Vec::new();
        let closed = loop {
            match stream.conversation().await {
                ConversationDown::Refused(answer) => refused.push((answer.post_no.0, answer.code, answer.consumed)),
                ConversationDown::Event(_) => {}
                ConversationDown::Closed(closed) => break closed,
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(refused, [(1, ErrorCode::Forbidden, true), (2, ErrorCode::Forbidden, true)], "after {after}");
        assert_eq!(closed, Closed { code: ErrorCode::Forbidden, last_seq: Seq(2) });
        assert!(stream.ended().await);
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_violation_on_an_open_stream_closes_the_connection_with_its_code() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let conversation = world.session(&alice).await.direct(bob.account).await.conversation;
    let critical = [Mark { delivered: Seq(1), read: Seq(1) }.encode_body(), vec![3, 0]].concat();
    for (frame_type, body, code) in [
        (FrameType::Post, vec![0; limits::FRAME + 1], ErrorCode::FrameTooLarge),
        (FrameType(0x77), Vec::new(), ErrorCode::UnknownFrame),
        (FrameType::Open, open(conversation, 0).encode_body(), ErrorCode::FrameUnexpected),
        (FrameType::Hello, hello(&alice, ClientState::Foreground).encode_body(), ErrorCode::FrameUnexpected),
        (FrameType::Mark, critical, ErrorCode::CriticalExtension),
        (FrameType::Mark, vec![0x80, 0x00, 0x00], ErrorCode::NotCanonical),
    ] {
        let client = world.session(&alice).await;
        let mut stream = client.open(conversation, 0).await;
        stream.opened().await;
        stream.raw(frame_type, &body).await;
        assert_eq!(client.closed().await, code, "{frame_type}");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_types_that_are_not_critical_keep_the_connection_open() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut client = world.session(&alice).await;
    let mut stream = Stream::open(&client.connection, StreamType(0x7e)).await;
    let stopped = soon("the stream to be stopped", stream.send.stopped()).await;
    assert_eq!(stopped, TransportError::Stopped(ErrorCode::UnknownStreamType));
    let read = soon("the stream to be reset", stream.recv.next()).await;
    assert_eq!(read, Err(ReadError::Transport(TransportError::Reset(ErrorCode::UnknownStreamType))));

    let conversation = client.direct(bob.account).await.conversation;
    let mut stream = client.open(conversation, 0).await;
    stream.raw(FrameType(0x7e), b"grease").await;
    assert_eq!(stream.opened().await.head, Seq(1));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_does_not_read_delays_only_itself() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let busy = a.direct(bob.account).await.conversation;
    let quiet = a.group(&[bob.account]).await;
    let b = world.session(&bob).await;
    let mut stuck = b.open(busy, 1).await;
    stuck.opened().await;
    let mut stream = a.open(busy, 1).await;
    stream.opened().await;
    let text = "x".repeat(16_000);
    for number in 1..=40 {
        stream.send(&post(number, &text)).await;
        stream.posted().await;
    }
    let mut other = b.open(quiet, 0).await;
    assert_eq!(other.opened().await.head, Seq(1));
    assert_eq!(other.event().await.seq, Seq(1));
    for seq in 2..=41 {
        assert_eq!(stuck.event().await.seq, Seq(seq), "no event may be missing");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flood_of_posts_is_refused_for_a_while_and_others_continue() {
    let world = World::start_with(EdgeConfig::default()).await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let conversation = a.direct(bob.account).await.conversation;
    let mut flood = a.open(conversation, 1).await;
    flood.opened().await;
    let mut next = 1;
    let mut refused = None;
    while refused.is_none() {
        for number in next..next + 16 {
            flood.send(&post(number, "x")).await;
        }
        let mut answers = 0;
        while answers < 16 {
            match flood.conversation().await {
                ConversationDown::Posted(_) => answers += 1,
                ConversationDown::Refused(answer) => {
                    assert_eq!((answer.code, answer.consumed), (ErrorCode::RateLimited, false));
                    answers += 1;
                    refused.get_or_insert(answer);
                }
                _ => {}
            }
        }
        next += 16;
    }
    let refused = refused.unwrap();
    assert!(refused.retry_after_ms > 0);
    let mut at_bob = Stream::open(&b.connection, StreamType::Conversation).await;
    at_bob.send(&Open { writer: WriterId([8; 16]), ..open(conversation, 1) }).await;
    at_bob.opened().await;
    at_bob.send(&post(1, "I can still write")).await;
    at_bob.posted().await;
    // The later posts were refused too, so the log has no gap.
    let accepted = async {
        loop {
            flood.send(&post(refused.post_no.0, "x")).await;
            match flood.answer().await {
                ConversationDown::Posted(posted) => return posted.post_no,
                ConversationDown::Refused(again) => assert_eq!(again.code, ErrorCode::RateLimited),
                other => panic!("{other:?}"),
            }
        }
    };
    assert_eq!(soon("room for another post", accepted).await, refused.post_no);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_6_2_4_a_log_without_the_clients_events_is_not_opened() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let mut stream = Stream::open(&a.connection, StreamType::Conversation).await;
    stream.send(&open(conversation, 0)).await;
    let ConversationDown::Opened(_) = stream.conversation().await else { panic!("not opened") };
    let message_id = stream.event().await.message_id;
    let other = MessageId(message_id.0 + 1);
    let known = |seq, message_id| Some(KnownEvent { seq: Seq(seq), message_id });
    let elsewhere = ConversationId([7; 16]);
    for (conversation, seen, known, refused) in [
        (conversation, 1, known(1, message_id), None),
        (conversation, 1, known(1, other), Some(ErrorCode::LogReplaced)),
        (conversation, 1, known(2, message_id), Some(ErrorCode::LogReplaced)),
        (conversation, 2, None, Some(ErrorCode::LogReplaced)),
        (elsewhere, 2, None, Some(ErrorCode::NotFound)),
    ] {
        let mut stream = Stream::open(&a.connection, StreamType::Conversation).await;
        stream.send(&Open { seen: Seq(seen), ..open(conversation, 1) }.with_known(known)).await;
        match (stream.conversation().await, refused) {
            (ConversationDown::Opened(_), None) => {}
            (ConversationDown::Closed(closed), Some(code)) => {
                assert_eq!(closed, Closed { code, last_seq: Seq(1) });
                assert!(stream.ended().await);
            }
            (answer, _) => panic!("{seen} {known:?}: {answer:?}"),
        }
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_excess_stream_is_stopped_and_the_others_continue() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let mut open = Vec::new();
    for _ in 0..limits::CONVERSATION_STREAMS {
        let mut stream = a.open(conversation, 1).await;
        stream.opened().await;
        open.push(stream);
    }
    // The server may stop the stream as soon as its type has arrived, so nothing else is written.
    let mut one_more = Stream::open(&a.connection, StreamType::Conversation).await;
    let stopped = soon("the stream to be stopped", one_more.send.stopped()).await;
    assert_eq!(stopped, TransportError::Stopped(ErrorCode::LimitExceeded));
    open[0].send(&post(1, "still here")).await;
    for stream in &mut open {
        assert_eq!(&stream.event().await.body[..], b"still here");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_8_1_the_stream_of_a_client_that_does_not_read_is_read() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let b = world.session(&bob).await;
    let mut reader = b.open(conversation, 1).await;
    reader.opened().await;
    let mut deaf = a.open(conversation, 1).await;
    // More than all windows and buffers on the way back hold. The answers wait behind it.
    let text = "x".repeat(16_000);
    for number in 1..=limits::UNANSWERED_POSTS as u64 {
        deaf.send(&post(number, &text)).await;
    }
    for seq in 2..=limits::UNANSWERED_POSTS as u64 + 1 {
        assert_eq!(reader.event().await.seq, Seq(seq));
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_8_1_an_overloaded_server_answers_busy_and_keeps_reading() {
    let drain = Duration::from_millis(300);
    let world =
        World::start_node(|node| node.queue_commands = 8, EdgeConfig { drain, ..EdgeConfig::default() }, tls()).await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let mut stream = a.open(conversation, 1).await;
    stream.opened().await;
    let mut first = 1;
    let mut busy = 0;
    // Sends many posts at once, from the first unaccepted one, until one gets `Busy`.
    while busy == 0 {
        let posts = first..first + limits::UNANSWERED_POSTS as u64;
        let flight = posts.clone().flat_map(|number| post(number, "now").to_frame()).collect::<Vec<_>>();
        stream.send.write(flight.into()).await.unwrap();
        for _ in posts {
            match stream.answer().await {
                ConversationDown::Posted(posted) => first = first.max(posted.post_no.0 + 1),
                ConversationDown::Refused(refused) => {
                    assert!(!refused.consumed, "{refused:?}");
                    assert!([ErrorCode::Busy, ErrorCode::Gap].contains(&refused.code), "{refused:?}");
                    if refused.code == ErrorCode::Busy {
                        assert!(refused.retry_after_ms > 0, "{refused:?}");
                        busy += 1;
                    }
                }
                other => panic!("{other:?}"),
            }
        }
    }
    // The refused posts did not consume their numbers, and the session still works.
    loop {
        stream.send(&post(first, "later")).await;
        match stream.answer().await {
            ConversationDown::Posted(posted) => break assert_eq!(posted.post_no, PostNo(first)),
            // The last accepted posts may still hold their slots.
            ConversationDown::Refused(refused) => assert_eq!(refused.code, ErrorCode::Busy, "{refused:?}"),
            other => panic!("{other:?}"),
        }
    }
    world.stop().await;
}
