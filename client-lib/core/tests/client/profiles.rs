//! When names and statuses are loaded, and how long they last.

use rove_client_core::client::{Command, Event, FeedId, Filter, Shows};
use rove_client_core::feed::timeline::End;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{AccountRef, Body as _, ControlUp, Profile, Profiles, ProfilesChanged, Response, Status};
use rove_protocol::registry::{ErrorCode, Method, StreamType};

use super::jumps::World;
use super::shell::{Shell, Up, event};
use super::{BOB, ROOM, hello};

/// Answers the open request of this method. Returns false if there is none.
pub(crate) fn answer(shell: &mut Shell, method: Method, body: Vec<u8>) -> bool {
    let is_it = |(_, up): &mut (_, Up)| matches!(up, Up::Control(ControlUp::Request(one)) if one.method == method);
    let Some((_, Up::Control(ControlUp::Request(request)))) = shell.up.extract_if(.., is_it).last() else {
        return false;
    };
    let response = Response { id: request.id, code: ErrorCode::None, retry_after_ms: 0, body: body.into() };
    shell.down(StreamType::Control, &response);
    true
}

/// Returns the result of `GetProfiles` with these names of Bob.
pub(crate) fn bobs_profile(handle: &str, name: &str) -> Vec<u8> {
    let profile = Profile { account: BOB, handle: handle.to_owned(), name: name.to_owned(), status: None };
    Profiles { profiles: vec![profile].into() }.encode_body()
}

fn answer_status(shell: &mut Shell, until_ms: u64) -> bool {
    let status = Some(Status { text: "away".to_owned(), until_ms });
    let profiles = vec![Profile { account: BOB, handle: "bob".to_owned(), name: String::new(), status }].into();
    answer(shell, Method::GetProfiles, Profiles { profiles }.encode_body())
}

fn watching() -> Shell {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::Watch(vec![BOB]));
    assert!(!answer_status(&mut shell, 0), "the server would not report a change yet");
    assert!(answer(&mut shell, Method::Watch, Vec::new()));
    shell
}

#[test]
fn rove_6_12_2_a_status_disappears_at_its_end() {
    let mut shell = watching();
    let end_ms = shell.now_ms + 5;
    answer_status(&mut shell, end_ms);
    assert!(shell.client.status(BOB).is_some());
    assert_eq!(shell.client.next_wake_ms(), Some(end_ms));
    shell.now_ms = end_ms;
    shell.handle(Event::Woke);
    assert_eq!(shell.client.status(BOB), None);
}

#[test]
fn a_profile_that_changes_while_it_is_loaded_is_loaded_again() {
    let mut shell = watching();
    shell.down(StreamType::Control, &ProfilesChanged { accounts: vec![AccountRef { account: BOB }].into() });
    assert_eq!([0, u64::MAX, 0].map(|until_ms| answer_status(&mut shell, until_ms)), [true, true, false]);
}

#[test]
fn the_name_of_an_author_is_loaded_again_after_an_hour() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::OpenFeed(FeedId(1), Shows::Conversations(Filter::All, 10)));
    let asked = [(1, 0), (2, 100), (3, 3_600_000)].map(|(seq, later_ms)| {
        shell.now_ms += later_ms;
        shell.down(StreamType::Conversation, &event(seq, 1));
        answer(&mut shell, Method::GetProfiles, bobs_profile("bob", ""))
    });
    assert_eq!(asked, [true, false, true]);
}

#[test]
fn a_first_message_gets_its_authors_name_before_it_is_posted() {
    let mut world = World::new(Vec::new(), 0);
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 9);
    world.shell.command(1, hello());
    assert_ne!(world.look()[0].author_name, "Alice");
    let own = Profile { account: AccountId(1), handle: "u1".to_owned(), name: "Alice".to_owned(), status: None };
    assert!(answer(&mut world.shell, Method::GetProfiles, Profiles { profiles: vec![own].into() }.encode_body()));
    assert_eq!(world.look()[0].author_name, "Alice");
}
