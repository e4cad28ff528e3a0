//! Tests of names and status: who sees them, and who is told about changes.

use rove_core::command::Actor;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::AccountId;
use rove_protocol::message::{
    AccountRef, AvatarId, Body as _, ControlDown, GetProfiles, Profiles, ProfilesChanged, SetPrivacy, SetProfile,
    Status,
};
use rove_protocol::registry::{Audience, ErrorCode, Method, RequestAnswer};

use crate::consent::{answer, block, done, watch};
use crate::support::{Client, World};

fn status(text: &str, until_ms: u64) -> Vec<u8> {
    SetProfile { name: None, status: Some(Status { text: text.to_owned(), until_ms }) }.encode_body()
}

/// Returns the status of an account. Panics if the client is told about a change before.
async fn status_of(client: &mut Client, account: AccountId) -> Option<String> {
    let get = GetProfiles { accounts: vec![AccountRef { account }].into() };
    let profiles = Profiles::decode_body(client.ask(Method::GetProfiles, get.encode_body()).await.body).unwrap();
    profiles.profiles.into_vec().remove(0).status.map(|status| status.text)
}

async fn next_status_of(client: &mut Client, account: AccountId) -> Option<String> {
    let changed = ProfilesChanged { accounts: vec![AccountRef { account }].into() };
    assert_eq!(client.control.control().await, ControlDown::ProfilesChanged(changed));
    status_of(client, account).await
}

#[tokio::test]
async fn rove_6_12_1_the_status_is_hidden_like_the_presence() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let id = a.direct(bob.account).await.conversation;
    watch(&mut a, bob.account).await;
    assert_eq!(status_of(&mut a, bob.account).await, None);
    done(&mut b, Method::SetProfile, status("at work", 0)).await;
    assert_eq!(status_of(&mut a, bob.account).await, None, "she is a stranger");
    answer(&mut b, id, RequestAnswer::Accept).await;
    assert_eq!(next_status_of(&mut a, bob.account).await.unwrap(), "at work");

    block(&mut b, alice.account, true).await;
    assert_eq!(next_status_of(&mut a, bob.account).await, None);
    done(&mut b, Method::SetProfile, status("at home", 0)).await;
    assert_eq!(status_of(&mut a, bob.account).await, None);
    block(&mut b, alice.account, false).await;
    assert_eq!(next_status_of(&mut a, bob.account).await.unwrap(), "at home");

    done(&mut b, Method::SetPrivacy, SetPrivacy { presence: Audience::Nobody, activity: true }.encode_body()).await;
    assert_eq!(next_status_of(&mut a, bob.account).await, None, "the same as for a block");
    assert_eq!(status_of(&mut b, bob.account).await.unwrap(), "at home");
    world.stop().await;
}

#[tokio::test]
async fn a_status_that_is_unprintable_or_has_ended_is_not_shown() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let mut a = world.session(&alice).await;
    done(&mut a, Method::SetProfile, status("long ago", 1)).await;
    for text in ["two\nlines", "\u{202e}desrever"] {
        assert_eq!(a.ask(Method::SetProfile, status(text, 0)).await.code, ErrorCode::InvalidArgument);
    }
    assert_eq!(status_of(&mut a, alice.account).await, None);
    world.stop().await;
}

#[tokio::test]
async fn a_profile_names_the_present_avatar_and_a_change_is_announced() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    assert_eq!(status_of(&mut b, bob.account).await, None);
    let file = FileRef { sha256: FileHash([5; 32]), size: 100 };
    let id = AvatarId([5; 8]);
    for avatar in [Some(file), None] {
        world.node.set_avatar(Actor { account: bob.account, device: bob.device }, avatar).await.unwrap();
        next_status_of(&mut b, bob.account).await;
        // Like a name, an avatar is also shown to strangers.
        let get = GetProfiles { accounts: vec![AccountRef { account: bob.account }].into() };
        let profiles = Profiles::decode_body(a.ask(Method::GetProfiles, get.encode_body()).await.body).unwrap();
        assert_eq!(profiles.into_extras().next().unwrap().1.avatar, avatar.map(|_| id));
        assert_eq!(world.node.avatar(bob.account, id).await, avatar.ok_or(ErrorCode::NotFound));
        assert_eq!(world.node.avatar(bob.account, AvatarId([6; 8])).await, Err(ErrorCode::NotFound));
    }
    world.stop().await;
}
