//! Tests of consent: what strangers and blocked accounts learn.

use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::message::{
    AccountRef, AnswerRequest, Block, Body as _, Confirm, ConversationDown, DatagramDown, GetPrivacy, Heartbeat,
    InboxDown, InboxLine, LineDetails, Mark, Message as _, Open, Opened, SetPrivacy, Typing, Watch,
};
use rove_protocol::registry::{
    Audience, ErrorCode, Method, PresenceStatus, RequestAnswer, Standing, StreamType, UnavailableReason,
};
use rove_protocol::transport::Connection as _;
use rove_server_api::edge::EdgeConfig;
use rove_server_services::config::Consents;

use crate::support::{Client, Stream, User, World, post, soon};

pub(crate) async fn done(client: &mut Client, method: Method, body: Vec<u8>) {
    assert_eq!(client.ask(method, body).await.code, ErrorCode::None, "{method}");
}

pub(crate) async fn watch(client: &mut Client, account: AccountId) {
    let accounts = vec![AccountRef { account }].into();
    done(client, Method::Watch, Watch { accounts }.encode_body()).await;
}

pub(crate) async fn answer(client: &mut Client, conversation: ConversationId, answer: RequestAnswer) {
    done(client, Method::AnswerRequest, AnswerRequest { conversation, answer }.encode_body()).await;
}

pub(crate) async fn block(client: &mut Client, account: AccountId, blocked: bool) {
    done(client, Method::Block, Block { account, blocked }.encode_body()).await;
}

fn types(client: &Client, conversation: ConversationId) {
    let typing = Typing { conversation, account: AccountId(0), typing: true };
    client.connection.send_datagram(typing.to_frame().into());
}

/// Returns the datagrams up to the answer to a heartbeat, without that answer.
async fn datagrams(client: &Client, number: u64) -> Vec<DatagramDown> {
    let heartbeat = Heartbeat { number, inbox_version: 0, presence_version: 0 };
    client.connection.send_datagram(heartbeat.to_frame().into());
    let mut frames = Vec::new();
    loop {
        let datagram = soon("a datagram", client.connection.read_datagram()).await.unwrap();
        for frame in datagram_frames(datagram).unwrap() {
            match DatagramDown::decode(frame).unwrap().unwrap() {
                DatagramDown::HeartbeatAck(ack) if ack.number == number => return frames,
                DatagramDown::HeartbeatAck(_) => {}
                other => frames.push(other),
            }
        }
    }
}

/// Waits until the client is told this about an account.
async fn appears(client: &Client, account: AccountId, status: PresenceStatus) {
    loop {
        let datagram = soon("presence", client.connection.read_datagram()).await.unwrap();
        for frame in datagram_frames(datagram).unwrap() {
            if let Some(DatagramDown::Presence(presence)) = DatagramDown::decode(frame).unwrap()
                && presence.items.iter().any(|item| (item.account, item.status) == (account, status))
            {
                return;
            }
        }
    }
}

/// Opens a conversation with a writer of the account's own.
pub(crate) async fn opened(client: &Client, user: &User, conversation: ConversationId) -> (Stream, Opened) {
    let mut writer = [0; 16];
    writer[..8].copy_from_slice(&user.device.0.to_be_bytes());
    let mut stream = Stream::open(&client.connection, StreamType::Conversation).await;
    stream.send(&Open::new(conversation, Seq(0), Seq(0), WriterId(writer))).await;
    let opened = stream.opened().await;
    (stream, opened)
}

/// Returns the frames of a conversation stream up to the answer to `Confirm`, without that answer.
pub(crate) async fn frames(stream: &mut Stream) -> Vec<ConversationDown> {
    stream.send(&Confirm {}).await;
    let mut frames = Vec::new();
    loop {
        match stream.conversation().await {
            ConversationDown::Confirmed(_) => return frames,
            frame => frames.push(frame),
        }
    }
}

fn standing(line: &InboxLine) -> Option<Standing> {
    LineDetails::of(&line.extensions).standing.map(|standing| standing.standing)
}

/// Returns the next entry of the conversation with this relation.
async fn line_with(inbox: &mut Stream, wanted: Option<Standing>) -> InboxLine {
    loop {
        let line = inbox.line().await;
        if standing(&line) == wanted {
            return line;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_6_11_1_a_stranger_learns_nothing_until_the_request_is_accepted() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let id = a.direct(bob.account).await.conversation;
    let (mut stream, _) = opened(&a, &alice, id).await;
    stream.send(&post(1, "hello?")).await;
    stream.posted().await;
    watch(&mut a, bob.account).await;

    let mut inbox = b.inbox().await;
    let line = line_with(&mut inbox, Some(Standing::Invited)).await;
    assert_eq!((line.head, line.peer), (Seq(2), alice.account));
    let (mut read, _) = opened(&b, &bob, id).await;
    read.send(&Mark { delivered: Seq(2), read: Seq(2) }).await;
    // The replicated read position arrives in Bob's own inbox.
    while inbox.line().await.read < Seq(2) {}
    types(&b, id);
    assert_eq!(frames(&mut read).await.len(), 2, "he gets the events, and no receipts of Alice");
    datagrams(&b, 1).await;
    let told = frames(&mut stream).await;
    assert!(!told.iter().any(|frame| matches!(frame, ConversationDown::Receipt(_))), "{told:?}");
    for frame in datagrams(&a, 1).await {
        let DatagramDown::Presence(presence) = frame else { panic!("{frame:?}") };
        let is_silent = |item: &rove_protocol::message::PresenceItem| {
            (item.status, item.last_seen_ms) == (PresenceStatus::Offline, 0)
        };
        assert!(presence.items.iter().all(is_silent), "{presence:?}");
    }

    answer(&mut b, id, RequestAnswer::Accept).await;
    appears(&a, bob.account, PresenceStatus::Online).await;
    let receipt = loop {
        if let ConversationDown::Receipt(receipt) = stream.conversation().await {
            break receipt;
        }
    };
    assert_eq!((receipt.account, receipt.read), (bob.account, Seq(2)));
    types(&b, id);
    datagrams(&b, 2).await;
    assert!(datagrams(&a, 2).await.iter().any(|frame| matches!(frame, DatagramDown::Typing(_))));
    assert_eq!(line_with(&mut inbox, None).await.head, Seq(2), "it is a normal conversation now");
    world.stop().await;
}

/// What Bob does after a normal conversation with Alice.
#[derive(Clone, Copy)]
enum Bob {
    Blocks,
    IsSilent,
}

/// Lets Alice talk to Bob, and returns all that she is told, without ids and times.
async fn told_to_alice(what: Bob) -> Vec<String> {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let id = a.direct(bob.account).await.conversation;
    answer(&mut b, id, RequestAnswer::Accept).await;
    watch(&mut a, bob.account).await;
    appears(&a, bob.account, PresenceStatus::Online).await;
    let mut inbox = a.inbox().await;
    inbox.line().await;

    match what {
        Bob::Blocks => block(&mut b, alice.account, true).await,
        Bob::IsSilent => {
            let privacy = SetPrivacy { presence: Audience::Nobody, activity: false };
            done(&mut b, Method::SetPrivacy, privacy.encode_body()).await;
        }
    }
    appears(&a, bob.account, PresenceStatus::Offline).await;
    let mut told = Vec::new();
    let (mut read, _) = opened(&b, &bob, id).await;
    let (mut stream, first) = opened(&a, &alice, id).await;
    told.push(format!("{first:?}"));
    for number in 1..=3 {
        stream.send(&post(number, "are you there?")).await;
    }
    // Four events and three answers, which may overtake each other.
    for _ in 0..7 {
        told.push(described(&stream.conversation().await, &alice, &bob));
    }
    told.sort();
    read.send(&Mark { delivered: Seq(4), read: Seq(4) }).await;
    types(&b, id);
    frames(&mut read).await;
    datagrams(&b, 1).await;
    drop((read, b));
    stream.send(&Mark { delivered: Seq(4), read: Seq(4) }).await;
    told.extend(frames(&mut stream).await.iter().map(|frame| described(frame, &alice, &bob)));
    for frame in datagrams(&a, 2).await {
        told.push(match frame {
            DatagramDown::Presence(presence) => {
                let items =
                    presence.items.iter().map(|item| (item.account == bob.account, item.status, item.last_seen_ms));
                format!("{:?}", items.collect::<Vec<_>>())
            }
            frame => format!("{frame:?}"),
        });
    }
    watch(&mut a, bob.account).await;
    let group = a.group(&[bob.account]).await;
    told.push(format!("{} in a new group", opened(&a, &alice, group).await.1.member_count));
    let info = a.direct(bob.account).await;
    told.push(format!("{:?} {} {} {}", info.kind, info.head, info.member_count, info.members.len()));
    loop {
        let InboxDown::InboxLine(line) = inbox.inbox().await else { continue };
        if line.head == Seq(4) && line.read == Seq(4) {
            let unread = LineDetails::of(&line.extensions).unread;
            told.push(format!("{:?} {:?} {unread:?} {:?}", line.role, line.head, standing(&line)));
            break;
        }
    }
    world.stop().await;
    told
}

fn described(frame: &ConversationDown, alice: &User, bob: &User) -> String {
    match frame {
        ConversationDown::Posted(posted) => format!("{} {}", posted.post_no, posted.seq),
        ConversationDown::Event(event) => {
            let author = [alice, bob].iter().position(|user| user.account == event.author);
            format!("{} {:?} {author:?} {:?}", event.seq, event.kind, event.content_type)
        }
        frame => format!("{frame:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_6_11_5_a_block_looks_like_silence() {
    let (blocked, silent) = tokio::join!(told_to_alice(Bob::Blocks), told_to_alice(Bob::IsSilent));
    assert_eq!(blocked, silent);
    assert!(blocked.len() > 6, "{blocked:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_takes_effect_on_an_open_stream_at_once() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let id = a.direct(bob.account).await.conversation;
    answer(&mut b, id, RequestAnswer::Accept).await;
    let (mut stream, _) = opened(&a, &alice, id).await;
    let (mut read, _) = opened(&b, &bob, id).await;
    block(&mut b, alice.account, true).await;
    stream.send(&post(1, "insult")).await;
    stream.posted().await;
    let events = frames(&mut read).await;
    assert!(!events.iter().any(|frame| matches!(frame, ConversationDown::Event(event) if event.seq > Seq(1))));
    read.send(&post(1, "no")).await;
    assert!(matches!(read.answer().await, ConversationDown::Refused(refused) if refused.code == ErrorCode::Forbidden));

    block(&mut b, alice.account, false).await;
    loop {
        if let ConversationDown::Unavailable(range) = read.conversation().await {
            assert_eq!((range.from, range.to, range.reason), (Seq(2), Seq(2), UnavailableReason::Hidden));
            break;
        }
    }
    stream.send(&post(2, "sorry")).await;
    assert_eq!(read.event().await.seq, Seq(3));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_6_11_7_an_account_chooses_what_it_shows() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let mut c = world.session(&carol).await;
    // Bob is a contact of Alice. Carol only shares a group with her.
    let id = a.direct(bob.account).await.conversation;
    answer(&mut b, id, RequestAnswer::Accept).await;
    let group = a.group(&[bob.account, carol.account]).await;
    answer(&mut c, group, RequestAnswer::Accept).await;
    watch(&mut b, alice.account).await;
    watch(&mut c, alice.account).await;
    appears(&b, alice.account, PresenceStatus::Online).await;
    appears(&c, alice.account, PresenceStatus::Online).await;

    let set = SetPrivacy { presence: Audience::Contacts, activity: false };
    done(&mut a, Method::SetPrivacy, set.encode_body()).await;
    let response = a.ask(Method::GetPrivacy, GetPrivacy {}.encode_body()).await;
    assert_eq!(SetPrivacy::decode_body(response.body).unwrap(), set);
    appears(&c, alice.account, PresenceStatus::Offline).await;
    types(&a, group);
    datagrams(&a, 1).await;
    assert!(!datagrams(&b, 1).await.iter().any(|frame| matches!(frame, DatagramDown::Typing(_))));

    let all = SetPrivacy { presence: Audience::Conversations, activity: true };
    done(&mut a, Method::SetPrivacy, all.encode_body()).await;
    appears(&c, alice.account, PresenceStatus::Online).await;
    types(&a, group);
    datagrams(&a, 2).await;
    assert!(datagrams(&b, 2).await.iter().any(|frame| matches!(frame, DatagramDown::Typing(_))));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_that_was_opened_during_a_block_continues_after_it() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut b = world.session(&bob).await;
    let id = b.direct(alice.account).await.conversation;
    block(&mut b, alice.account, true).await;
    let (mut stream, _) = opened(&b, &bob, id).await;
    block(&mut b, alice.account, false).await;
    stream.send(&post(1, "sorry")).await;
    while stream.event().await.seq < Seq(2) {}
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hidden_message_is_not_in_the_inbox_after_the_block() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let id = a.direct(bob.account).await.conversation;
    block(&mut b, alice.account, true).await;
    let (mut stream, _) = opened(&a, &alice, id).await;
    stream.send(&post(1, "insult")).await;
    stream.posted().await;
    block(&mut b, alice.account, false).await;
    let line = line_with(&mut b.inbox().await, Some(Standing::Invited)).await;
    assert_eq!((line.head, line.event), (Seq(2), None));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_keeps_an_account_out_of_groups_also_without_requests() {
    let world = World::start_asking().await;
    world.edge.as_ref().unwrap().limits().set(&EdgeConfig { consents: Consents::Open, ..EdgeConfig::default() });
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    block(&mut world.session(&bob).await, alice.account, true).await;
    let group = a.group(&[bob.account, carol.account]).await;
    assert_eq!(opened(&a, &alice, group).await.1.member_count, 2);
    world.stop().await;
}
