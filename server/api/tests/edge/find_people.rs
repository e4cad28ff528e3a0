//! Tests of the search for people.

use futures::future::join_all;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, ChangeMembers, ConversationDown, FindPeople, FoundPeople, MemberChange, SetProfile,
};
use rove_protocol::registry::{ErrorCode, Method, RequestAnswer, Role};

use crate::consent::{answer, done, opened};
use crate::deliveries::block;
use crate::support::{Client, World, post};

async fn page(client: &mut Client, find: FindPeople) -> Result<FoundPeople, ErrorCode> {
    let response = client.ask(Method::FindPeople, find.encode_body()).await;
    if response.code == ErrorCode::None {
        Ok(FoundPeople::decode_body(response.body).unwrap())
    } else {
        Err(response.code)
    }
}

async fn find(client: &mut Client, text: &str, conversation: Option<ConversationId>) -> Result<String, ErrorCode> {
    let found = page(client, FindPeople::new(text.into(), conversation, 0, 4)).await?;
    Ok(found.people.iter().map(|one| one.handle.as_str()).collect::<Vec<_>>().join(" "))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_are_found_by_the_words_of_their_names_in_every_script() {
    let world = World::start().await;
    let mut members = Vec::new();
    for (handle, name) in [
        ("ben", "Ben Okafor"),
        ("benedikt", "Aaron"),
        ("j.m", "José Müller"),
        ("taro", "山田太郎"),
        ("olga", "Ольга Ёлкина"),
        ("layla", "ليلى الحسن"),
    ] {
        let user = world.user(handle).await;
        let set = SetProfile { name: Some(name.into()), status: None };
        done(&mut world.session(&user).await, Method::SetProfile, set.encode_body()).await;
        members.push(user.account);
    }
    let mut a = world.session(&world.user("alice").await).await;
    a.group(&members).await;
    for (text, expected) in [
        ("Ben Okafor", "ben"),
        (" oka BE", "ben"),
        ("be", "benedikt ben"),
        ("@ben", "ben benedikt"),
        ("jose muller", "j.m"),
        ("＠J.", "j.m"),
        ("太郎", "taro"),
        ("елк", "olga"),
        ("حسن", "layla"),
        ("kafor", ""),
        ("alice", ""),
        ("?", ""),
    ] {
        assert_eq!(find(&mut a, text, None).await.unwrap(), expected, "{text}");
    }
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_6_12_3_a_search_finds_only_members_that_the_account_sees() {
    let world = World::start_asking().await;
    let users = join_all(["alice", "bob", "carol", "dave"].map(|handle| world.user(handle))).await;
    let [mut a, mut b, mut c, mut d] =
        join_all(users.iter().map(|user| world.session(user))).await.try_into().ok().unwrap();
    let [alice, bob, carol, _] = [0, 1, 2, 3].map(|index| users[index].account);
    let id = a.group(&[bob, carol]).await;
    answer(&mut b, id, RequestAnswer::Accept).await;
    assert_eq!(find(&mut a, "", Some(id)).await.unwrap(), "alice bob", "Carol is only invited");
    assert_eq!(find(&mut c, "", Some(id)).await, Err(ErrorCode::Forbidden));
    assert_eq!(find(&mut d, "", Some(id)).await, Err(ErrorCode::NotFound));
    assert_eq!((find(&mut c, "", None).await.unwrap(), find(&mut d, "bob", None).await.unwrap()), Default::default());

    d.direct(alice).await;
    assert_eq!(find(&mut a, "", None).await.unwrap(), "bob", "she has not answered Dave");
    block(&mut b, alice, true).await;
    assert_eq!(find(&mut a, "", None).await.unwrap(), "bob", "she learns nothing of the block");
    assert_eq!(find(&mut b, "", None).await.unwrap(), "");
    block(&mut b, alice, false).await;
    assert_eq!(find(&mut b, "", None).await.unwrap(), "alice");
    b.change(id, bob, Role::None).await;
    assert_eq!(find(&mut b, "", Some(id)).await, Err(ErrorCode::Forbidden));
    assert_eq!((find(&mut a, "", None).await.unwrap(), find(&mut b, "", None).await.unwrap()), Default::default());
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_members_of_a_large_group_are_found_recent_authors_first() {
    const MEMBERS: usize = 1_100;
    let world = World::start().await;
    let handles: Vec<String> = (0..MEMBERS).map(|number| format!("user{number:04}")).collect();
    let mut users = Vec::new();
    for some in handles.chunks(50) {
        users.append(&mut join_all(some.iter().map(|handle| world.user(handle))).await);
    }
    let mut a = world.session(&world.user("alice").await).await;
    let id = a.group(&[]).await;
    for some in users.chunks(limits::MEMBERS_PER_REQUEST) {
        let changes = some.iter().map(|user| MemberChange { account: user.account, role: Role::Member }).collect();
        done(&mut a, Method::ChangeMembers, ChangeMembers { conversation: id, changes }.encode_body()).await;
    }
    for author in [&users[1_099], &users[700]] {
        let client = world.session(author).await;
        let (mut stream, _) = opened(&client, author, id).await;
        stream.send(&post(1, "hello")).await;
        while !matches!(stream.conversation().await, ConversationDown::Posted(_)) {}
    }
    assert_eq!(find(&mut a, "us", Some(id)).await.unwrap(), "user0700 user1099 user0000 user0001");
    assert_eq!(find(&mut a, "user1098", None).await.unwrap(), "user1098");

    let mut found: Vec<AccountId> = Vec::new();
    for skip in [0, 50, 100] {
        let find = FindPeople::new("user10".into(), Some(id), skip, 50);
        let page = page(&mut a, find).await.unwrap();
        assert!(page.total == 100 && page.complete && page.people.iter().all(|one| one.role == Role::Member));
        found.extend(page.people.iter().map(|one| one.account));
    }
    assert!(found.iter().eq([&users[1_099]].into_iter().chain(&users[1_000..1_099]).map(|user| &user.account)));
    world.stop().await;
}
