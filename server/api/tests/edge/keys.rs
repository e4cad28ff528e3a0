//! Tests of the requests of end-to-end encryption. The server parses no MLS, so any bytes do.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, RequestId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountKeys, Body, ChangeSettings, ClaimKeys, ClaimedKeys, Commit, CommitInfo, CommitPart, CommitRecord,
    ControlDown, ConversationDown, ConversationInfo, CreateGroupWith, DeviceRef, FetchCommit, FindWelcome, FoundCommit,
    FoundWelcome, GetKeys, GetRoster, KeyPackage, LineDetails, MemberChange, Post, PutKeys, Request, Roster,
};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Method, Role, Setting, StreamMode};

use crate::support::{Client, World, post};

fn keys() -> PutKeys {
    let package = Bytes::from(vec![1; limits::KEY_PACKAGE]);
    let packages = (0..limits::KEY_PACKAGES).map(|_| KeyPackage::new(package.clone())).collect();
    PutKeys::new([1; 32], None, [2; 32], 1, packages, package)
}

fn group(member: AccountId, shares_history: bool) -> CreateGroupWith {
    let members = vec![MemberChange { account: member, role: Role::Member }].into();
    CreateGroupWith::new([1; 16], String::new(), members, shares_history, true)
}

async fn code(client: &mut Client, method: Method, body: &impl Body) -> ErrorCode {
    client.ask(method, body.encode_body()).await.code
}

async fn call<T: Body>(client: &mut Client, method: Method, body: &impl Body) -> T {
    let response = client.ask(method, body.encode_body()).await;
    assert_eq!(response.code, ErrorCode::None, "{method}");
    T::decode_body(response.body).unwrap()
}

/// Sends all parts of a commit without waiting. Returns the codes of their responses, in order.
async fn commit(client: &mut Client, commit: &Commit) -> Vec<ErrorCode> {
    let bytes = Bytes::from(commit.encode_body());
    let size = u32::try_from(bytes.len()).unwrap();
    let mut responses = Vec::new();
    for (offset, part) in (0..size).step_by(limits::COMMIT_PART).zip(bytes.chunks(limits::COMMIT_PART)) {
        client.requests += 1;
        let body = CommitPart::new(offset, size, bytes.slice_ref(part)).encode_body().into();
        client.control.send(&Request { id: RequestId(client.requests), method: Method::Commit, body }).await;
    }
    while responses.len() < bytes.len().div_ceil(limits::COMMIT_PART) {
        let ControlDown::Response(response) = client.control.control().await else { panic!("no response") };
        responses.push((response.id.0, response.code));
    }
    responses.sort_by_key(|(id, _)| *id);
    responses.into_iter().map(|(_, code)| code).collect()
}

#[tokio::test]
async fn the_largest_commit_passes_the_limits_and_reaches_its_device() {
    let world = World::start().await;
    world.hub.set_rate_limits(true);
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    assert_eq!(code(&mut a, Method::PutKeys, &keys()).await, ErrorCode::None);
    assert_eq!(code(&mut a, Method::CreateGroupWith, &group(bob.account, false)).await, ErrorCode::NoKeys);
    assert_eq!(code(&mut b, Method::PutKeys, &keys()).await, ErrorCode::None);
    assert_eq!(code(&mut a, Method::CreateGroupWith, &group(bob.account, true)).await, ErrorCode::InvalidArgument);
    let ConversationInfo { conversation: id, .. } =
        call(&mut a, Method::CreateGroupWith, &group(bob.account, false)).await;
    assert!(LineDetails::of(&b.inbox().await.line().await.extensions).settings.unwrap().is_encrypted());

    let roster: Roster = call(&mut a, Method::GetRoster, &GetRoster::new(id, AccountId(0))).await;
    assert_eq!(roster.leaves.iter().map(|leaf| leaf.device).collect::<Vec<_>>(), [alice.device, bob.device]);
    let claim = ClaimKeys::new(id, vec![DeviceRef::new(bob.device)].into());
    let claimed: ClaimedKeys = call(&mut a, Method::ClaimKeys, &claim).await;
    let own: AccountKeys = call(&mut b, Method::GetKeys, &GetKeys::new(bob.account)).await;
    assert_eq!((claimed.keys.len(), own.packages), (1, 49));

    let info = CommitInfo::new(0, [3; 16], true, claim.devices, Bytes::new());
    let record = CommitRecord::new(info, (0..=250).cycle().take(limits::COMMIT - 100).collect());
    let largest = Commit::new(id, roster.roster, claimed.claimed_ms, record);
    assert_eq!(commit(&mut a, &largest).await, [ErrorCode::None; 17]);
    assert_eq!(commit(&mut a, &largest).await.pop(), Some(ErrorCode::WrongEpoch));
    let found: FoundWelcome = call(&mut b, Method::FindWelcome, &FindWelcome::new(id)).await;
    let sent = largest.record.encode_body();
    let mut fetched = Vec::new();
    while fetched.len() < sent.len() {
        let fetch = FetchCommit::new(id, Seq(0), found.welcome, fetched.len().try_into().unwrap());
        let part: FoundCommit = call(&mut b, Method::FetchCommit, &fetch).await;
        assert_eq!((part.seq, part.device), (Seq(2), alice.device));
        fetched.extend_from_slice(&part.bytes);
    }
    assert!(fetched == sent);

    let mut stream = b.open(id, 1).await;
    assert_eq!(stream.opened().await.mode, StreamMode::Encrypted);
    let event = stream.event().await;
    assert_eq!(event.kind, EventKind::Commit);
    stream.send(&post(1, "plain")).await;
    assert!(matches!(stream.answer().await, ConversationDown::Refused(one) if one.code == ErrorCode::WrongEpoch));
    let sealed = post(2, &"x".repeat(limits::SEALED_BODY));
    stream.send(&Post { content_type: ContentType::Mls, crypto_epoch: event.message_id.0, ..sealed }).await;
    assert_eq!(stream.posted().await.seq, Seq(3));
    world.stop().await;
}

#[tokio::test]
async fn a_claim_takes_nothing_from_an_account_outside_the_conversation() {
    let world = World::start().await;
    let users = [world.user("a").await, world.user("b").await, world.user("c").await];
    let mut clients = Vec::new();
    for user in &users {
        let mut client = world.session(user).await;
        assert_eq!(code(&mut client, Method::PutKeys, &keys()).await, ErrorCode::None);
        clients.push(client);
    }
    let conversation = clients[0].direct(users[1].account).await.conversation;
    let claim = ClaimKeys::new(conversation, users[1..].iter().map(|user| DeviceRef::new(user.device)).collect());
    assert_eq!(code(&mut clients[0], Method::ClaimKeys, &claim).await, ErrorCode::InvalidArgument);
    let switch = ChangeSettings { conversation, changes: vec![Setting::Encrypted.to(&true)].into() };
    assert_eq!(code(&mut clients[0], Method::ChangeSettings, &switch).await, ErrorCode::None);
    assert_eq!(code(&mut clients[2], Method::ClaimKeys, &claim).await, ErrorCode::NotFound);
    let claimed: ClaimedKeys = call(&mut clients[0], Method::ClaimKeys, &claim).await;
    assert_eq!(claimed.keys.iter().map(|key| key.device).collect::<Vec<_>>(), [users[1].device]);
    world.stop().await;
}
