//! What the device knows counts for more than the server's word.

use rove_client_core::client::{Action, Answer, Command, Event as Input};
use rove_client_core::conversation::sync::Held;
use rove_client_core::messages::timeline::Protection;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::ids::Seq;
use rove_protocol::message::{Body as _, ConversationInfo, CreateDirect, CreateGroupWith, Event, Page, Unavailable};
use rove_protocol::registry::{ConversationKind, ErrorCode, Method, Setting, StreamType, UnavailableReason};

use super::consent::respond;
use super::jumps::World;
use super::shell::{Shell, event};
use super::{BOB, ROOM, rows};

#[test]
fn a_creation_fails_if_the_server_names_another_conversation() {
    let group = CreateGroupWith::new([1; 16], String::new(), Vec::new().into(), false, true).encode_body();
    for (method, body) in
        [(Method::CreateDirect, CreateDirect { peer: BOB }.encode_body()), (Method::CreateGroupWith, group)]
    {
        let mut shell = World::new(Vec::new(), 0).shell;
        shell.command(1, Command::Request(method, body.into()));
        let kind = ConversationKind::Group;
        let members = Vec::new().into();
        let info =
            ConversationInfo { conversation: ROOM, kind, title: String::new(), head: Seq(0), member_count: 2, members };
        respond(&mut shell, method, info.encode_body());
        assert_eq!(shell.done(1).unwrap().unwrap_err().code(), ErrorCode::Malformed);
    }
}

#[test]
fn an_older_page_covers_no_event_that_the_device_has() {
    let mut shell = World::new((1..=4).map(|seq| event(seq, 1)).collect(), 2).shell;
    shell.store();
    shell.command(1, Command::FetchOlder(ROOM, Seq(3), 9));
    for (from, to) in [(1, 3), (4, 4)] {
        shell.down(
            StreamType::Fetch,
            &Unavailable { from: Seq(from), to: Seq(to), reason: UnavailableReason::Retention },
        );
    }
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(4), head: Seq(4) });
    let end = |change: &Change| if let Change::Unavailable { range, .. } = change { Some(range.to) } else { None };
    assert_eq!(shell.writes.iter().flat_map(|changes| changes.iter()).filter_map(end).collect::<Vec<_>>(), [Seq(2)]);
}

#[test]
#[cfg_attr(not(feature = "encryption"), ignore = "needs the feature `encryption`")]
fn the_opened_messages_of_a_released_store_count_as_encrypted() {
    let held = Held { cursor: Seq(2), head: Seq(2), ..Held::default() };
    let mut row = ConversationRow { held, ..ConversationRow::new(ROOM) };
    row.settings.set(Setting::Encrypted.to(&true));
    let mut shell = Shell::with(&["a"], Loaded { conversations: vec![row], ..Loaded::default() });
    let log = [event(1, 1), Event { crypto_epoch: 1, ..event(2, 1) }];
    shell.command(1, Command::Timeline(ROOM, Seq(3), 2));
    shell.store();
    while let Some(at) = shell.actions.iter().position(|action| matches!(action, Action::Read { .. })) {
        let Action::Read { call, query, .. } = shell.actions.remove(at) else { unreachable!() };
        shell.handle(Input::Read { call, rows: Ok(rows(&log, query)) });
    }
    let Some(Ok(Answer::Timeline(items))) = shell.done(1) else { panic!() };
    let protections: Vec<_> = items.iter().map(|item| item.protection).collect();
    assert_eq!(protections, [Protection::Plain, Protection::Encrypted]);
}
