//! Tests of the control stream and of whole sessions: authentication, requests, and how sessions
//! end.

use std::time::Duration;

use bytes::Bytes;
use rove_core::directory::DirectoryCommand;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, RequestId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    Accounts, Body as _, ChangeMembers, ControlDown, ConversationInfo, CreateDirect, CreateGroup, FindAccounts,
    GetConversation, HandleRef, Hello, MemberChange, MemberInfo, Message as _, Request,
};
use rove_protocol::registry::{
    ALPN, ClientState, ConversationKind, ErrorCode, FrameType, MINOR, Method, Role, StreamType,
};
use rove_protocol::transport::{Connection as _, SendStream as _};
use rove_protocol::wire::List;
use rove_quic::{Trust, client_tls};
use rove_server_api::edge::EdgeConfig;

use crate::support::{Client, Stream, User, World, closed, hello, open, post, soon};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_first_flight_with_hello_open_and_post_is_served() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let conversation = world.session(&alice).await.direct(bob.account).await.conversation;
    let connection = world.dial().await;
    let mut control = Stream::open(&connection, StreamType::Control).await;
    let mut stream = Stream::open(&connection, StreamType::Conversation).await;
    stream.send(&open(conversation, 1)).await;
    stream.send(&post(1, "at once")).await;
    control.send(&hello(&bob, ClientState::Background)).await;
    assert!(matches!(control.control().await, ControlDown::Welcome(_)));
    assert_eq!(stream.opened().await.head, Seq(1));
    assert_eq!(&stream.event().await.body[..], b"at once");
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_has_the_lower_of_both_minor_versions() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    for minor in 0..=MINOR + 1 {
        let connection = world.dial().await;
        let mut control = Stream::open(&connection, StreamType::Control).await;
        control.send(&Hello { minor, ..hello(&alice, ClientState::Foreground) }).await;
        let ControlDown::Welcome(welcome) = control.control().await else { panic!("no Welcome for {minor}") };
        assert_eq!(welcome.minor, minor.min(MINOR));
        Client { connection, control, welcome, requests: 0 }.direct(bob.account).await;
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_request_is_answered() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let handles = ["BOB", "nobody", "not@handle"].map(|text| HandleRef { handle: text.to_owned() }).to_vec();
    let response = a.ask(Method::FindAccounts, FindAccounts { handles: handles.into() }.encode_body()).await;
    let found = Accounts::decode_body(response.body).unwrap();
    let found: Vec<_> = found.accounts.iter().map(|info| (info.account, info.handle.as_str())).collect();
    assert_eq!(found, [(bob.account, "bob")]);
    let nowhere = GetConversation { conversation: ConversationId([7; 16]), after: AccountId(0) };
    for (method, body, code) in [
        (Method(0x7f02), Vec::new(), ErrorCode::Unsupported),
        (Method::CreateDirect, vec![0xff], ErrorCode::Malformed),
        (Method::CreateDirect, CreateDirect { peer: AccountId(999) }.encode_body(), ErrorCode::NotFound),
        (Method::GetConversation, nowhere.encode_body(), ErrorCode::NotFound),
    ] {
        assert_eq!(a.ask(method, body).await.code, code, "{method}");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_4_6_5_a_request_with_a_handle_of_65_bytes_is_malformed() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let mut a = world.session(&alice).await;
    for (length, code) in [(limits::HANDLE, ErrorCode::None), (limits::HANDLE + 1, ErrorCode::Malformed)] {
        let handles = ["alice".to_owned(), "x".repeat(length)].map(|handle| HandleRef { handle }).to_vec();
        let response = a.ask(Method::FindAccounts, FindAccounts { handles: handles.into() }.encode_body()).await;
        assert_eq!(response.code, code, "{length}");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_2_3_requests_in_the_flight_of_hello_are_answered_after_welcome() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let connection = world.dial().await;
    let mut control = Stream::open(&connection, StreamType::Control).await;
    let body = CreateDirect { peer: bob.account }.encode_body().into();
    let request = Request { id: RequestId(7), method: Method::CreateDirect, body };
    let flight = [hello(&alice, ClientState::Foreground).to_frame(), request.to_frame()].concat();
    control.send.write(flight.into()).await.unwrap();
    assert!(matches!(control.control().await, ControlDown::Welcome(_)));
    match control.control().await {
        ControlDown::Response(response) => assert_eq!((response.id, response.code), (RequestId(7), ErrorCode::None)),
        other => panic!("{other:?}"),
    }
    // Requests of a client that is not authenticated are ignored.
    let connection = world.dial().await;
    let mut control = Stream::open(&connection, StreamType::Control).await;
    let stranger = User { secret: [1; 32], ..bob.clone() };
    let flight = [hello(&stranger, ClientState::Foreground).to_frame(), request.to_frame()].concat();
    control.send.write(flight.into()).await.unwrap();
    assert_eq!(closed(&connection).await, ErrorCode::Unauthenticated);
    assert_eq!(world.hub.stats().requests.get(), 1);
    world.stop().await;
}

async fn change(
    client: &mut Client,
    conversation: ConversationId,
    changes: &[(AccountId, Role)],
) -> Result<ConversationInfo, ErrorCode> {
    let changes = changes.iter().map(|(account, role)| MemberChange { account: *account, role: *role }).collect();
    let response = client.ask(Method::ChangeMembers, ChangeMembers { conversation, changes }.encode_body()).await;
    if response.code == ErrorCode::None {
        Ok(ConversationInfo::decode_body(response.body).unwrap())
    } else {
        Err(response.code)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_request_to_leave_a_group_succeeds() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let carol = world.user("carol").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let group = a.group(&[bob.account, carol.account]).await;
    let left = |account, head| ConversationInfo {
        conversation: group,
        kind: ConversationKind::Group,
        title: "group".to_owned(),
        head: Seq(head),
        member_count: 0,
        members: vec![MemberInfo { account, role: Role::None }].into(),
    };
    for _ in 0..2 {
        assert_eq!(change(&mut b, group, &[(bob.account, Role::None)]).await, Ok(left(bob.account, 2)));
    }
    // After he has left, Bob still may not remove others, even in the same request.
    let removes_carol = [(bob.account, Role::None), (carol.account, Role::None)];
    assert_eq!(change(&mut b, group, &removes_carol).await, Err(ErrorCode::Forbidden));
    assert_eq!(change(&mut b, group, &removes_carol[1..]).await, Err(ErrorCode::Forbidden));

    // The last owner leaves and names a new owner in the same request.
    let hands_over = [(carol.account, Role::Owner), (alice.account, Role::None)];
    for _ in 0..2 {
        assert_eq!(change(&mut a, group, &hands_over).await, Ok(left(alice.account, 3)));
    }
    // A repeated creation finds the group, which its creator has left.
    let create = CreateGroup { nonce: [5; 16], title: "group".to_owned(), members: List::default() };
    let response = a.ask(Method::CreateGroup, create.encode_body()).await;
    assert_eq!(response.code, ErrorCode::None);
    assert_eq!(ConversationInfo::decode_body(response.body), Ok(left(alice.account, 3)));
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_secret_and_an_unknown_device_look_the_same() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let wrong = User { secret: [1; 32], ..alice.clone() };
    let unknown = User { device: DeviceId(999), ..alice };
    for user in [wrong, unknown] {
        let connection = world.dial().await;
        let mut control = Stream::open(&connection, StreamType::Control).await;
        control.send(&hello(&user, ClientState::Foreground)).await;
        assert_eq!(closed(&connection).await, ErrorCode::Unauthenticated);
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newer_session_closes_the_older_and_a_revoked_device_is_cut_off() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let older = world.session(&alice).await;
    let newer = world.session(&alice).await;
    assert_eq!(older.closed().await, ErrorCode::Replaced);
    let actor = rove_core::command::Actor { account: alice.account, device: alice.device };
    let revoke = DirectoryCommand::RevokeDevice { actor, device: alice.device };
    soon("a revocation", world.node.run(&revoke)).await.unwrap();
    assert_eq!(newer.closed().await, ErrorCode::Revoked);
    let connection = world.dial().await;
    let mut control = Stream::open(&connection, StreamType::Control).await;
    control.send(&hello(&alice, ClientState::Foreground)).await;
    assert_eq!(closed(&connection).await, ErrorCode::Revoked);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_violation_before_hello_closes_the_connection_with_its_code() {
    let world = World::start().await;
    let request = Request { id: RequestId(1), method: Method::Watch, body: Bytes::new() };
    for (frame_type, body, code) in [
        (FrameType::Request, request.encode_body(), ErrorCode::FrameUnexpected),
        (FrameType::Hello, vec![0; limits::FRAME_BEFORE_WELCOME + 1], ErrorCode::FrameTooLarge),
        (FrameType::Hello, vec![0xff], ErrorCode::Malformed),
        (FrameType(0x77), Vec::new(), ErrorCode::UnknownFrame),
    ] {
        let connection = world.dial().await;
        let mut control = Stream::open(&connection, StreamType::Control).await;
        control.raw(frame_type, &body).await;
        assert_eq!(closed(&connection).await, code, "{frame_type}");
    }
    let connection = world.dial().await;
    let _stream = Stream::open(&connection, StreamType::Inbox).await;
    assert_eq!(closed(&connection).await, ErrorCode::FrameUnexpected, "the first stream is the control stream");
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopping_node_sends_go_away_and_ends_all_sessions() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let mut a = world.session(&alice).await;
    let stats = world.hub.stats().clone();
    world.shutdown.cancel();
    match a.control.control().await {
        ControlDown::GoAway(away) => assert_eq!(away.code, ErrorCode::GoingAway),
        other => panic!("{other:?}"),
    }
    assert_eq!(a.closed().await, ErrorCode::GoingAway);
    world.stop().await;
    assert_eq!((stats.sessions.get(), stats.connections.get()), (0, 0));
    assert_eq!(stats.closes().get(&ErrorCode::GoingAway), Some(&1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopping_node_asks_sessions_in_turn_with_one_deadline() {
    let drain = Duration::from_secs(10);
    let world = World::start_with(EdgeConfig { drain, ..EdgeConfig::default() }).await;
    // Different accounts, because a second session of one device would replace the first.
    let mut sessions = Vec::new();
    for handle in ["alice", "bob", "carol"] {
        let user = world.user(handle).await;
        sessions.push(world.session(&user).await);
    }
    world.shutdown.cancel();
    let mut stays = Vec::new();
    for session in &mut sessions {
        match session.control.control().await {
            ControlDown::GoAway(away) => stays.push(away.deadline_ms),
            other => panic!("{other:?}"),
        }
    }
    stays.sort_unstable();
    assert_eq!(stays, [9_996, 9_998, 10_000], "one every 2 ms");
    // The node does not wait for sessions that have closed.
    for session in &sessions {
        session.connection.close(ErrorCode::None, "");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_stopping_node_serves_its_sessions_but_accepts_no_others() {
    let drain = Duration::from_secs(10);
    let world = World::start_with(EdgeConfig { drain, ..EdgeConfig::default() }).await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    world.shutdown.cancel();
    match a.control.control().await {
        ControlDown::GoAway(away) => assert!(away.alternatives.is_empty()),
        other => panic!("{other:?}"),
    }
    let conversation = a.direct(bob.account).await.conversation;
    let mut stream = a.open(conversation, 1).await;
    stream.opened().await;
    stream.send(&post(1, "still here")).await;
    assert_eq!(stream.posted().await.seq, Seq(2));
    let tls = client_tls(&Trust::Pins(vec![world.pin]), ALPN).unwrap();
    let refused = world.endpoint.connect_with(tls, world.address, "rove.test").unwrap();
    assert!(soon("a refusal", refused).await.is_err());
    a.connection.close(ErrorCode::None, "");
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_whose_type_never_comes_ends_the_session() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let a = world.session(&alice).await;
    // The second stream opens the first one, which has no bytes.
    let _silent = a.connection.open().await.unwrap();
    let _inbox = a.inbox().await;
    let deadline = Duration::from_millis(limits::FRAME_DEADLINE_MS);
    assert!(tokio::time::timeout(deadline / 2, a.connection.closed()).await.is_err());
    assert_eq!(a.closed().await, ErrorCode::Timeout);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silence_before_hello_times_out() {
    let world = World::start().await;
    let silent = world.dial().await;
    let half = world.dial().await;
    let mut control = Stream::open(&half, StreamType::Control).await;
    control.send.write(Bytes::from_static(&[40, 1])).await.unwrap();
    assert_eq!(closed(&silent).await, ErrorCode::Timeout);
    assert_eq!(closed(&half).await, ErrorCode::Timeout);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn excess_handshakes_get_a_retry_and_excess_connections_are_refused() {
    let drain = Duration::from_millis(300);
    let world =
        World::start_with(EdgeConfig { retry_above: 0, max_connections: 1, drain, ..EdgeConfig::default() }).await;
    let alice = world.user("alice").await;
    let session = world.session(&alice).await;
    assert_eq!(world.hub.stats().connections_retried.get(), 1);
    let tls = client_tls(&Trust::Pins(vec![world.pin]), ALPN).unwrap();
    let refused = world.endpoint.connect_with(tls, world.address, "rove.test").unwrap();
    assert!(soon("a refusal", refused).await.is_err());
    assert!(world.hub.stats().refusals.all().any(|refused| refused == ("quic_connections", 1)));
    drop(session);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_5_0_1_an_unknown_code_counts_as_internal() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let stats = world.hub.stats().clone();
    for (closed, code) in (1..).zip([0x7777, 0x7778, u32::MAX]) {
        let session = world.session(&alice).await;
        session.connection.close(ErrorCode(code), "");
        // Otherwise the next session of the device would end this one with another code.
        soon("the session to end", async {
            while stats.closes().values().sum::<u64>() < closed {
                tokio::task::yield_now().await;
            }
        })
        .await;
    }
    assert_eq!(stats.closes().into_iter().collect::<Vec<_>>(), [(ErrorCode::Internal, 3)]);
    world.stop().await;
}
