//! The users of a backend go by their names and ids, and never by their generated handles.

use rove_client_core::accounts::users::mention_of;
use rove_client_core::client::{Command, FeedId, Filter, Shows};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::messages::format::SpanKind;
use rove_client_core::storage::store::{AccountRow, AppInfo, Loaded, NameRow};
use rove_client_core::types::AccountInfo;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{
    AccountRef, Accounts, Body as _, ControlUp, Event as LogEvent, FindUsers, Profile, ProfileExtras, Profiles,
};
use rove_protocol::registry::{Method, StreamType};

use super::consent::room;
use super::profiles::answer;
use super::shell::{BOB, ROOM, Shell, Up, event};

fn handle(account: u64) -> String {
    format!("u{account:016x}")
}

/// Returns the store of the user `me`, who knows these users as the accounts from 2 on.
fn knowing(users: &[(&str, &str)]) -> Loaded {
    let row = |(account, (user_id, name)): (u64, &(&str, &str))| NameRow {
        info: AccountInfo {
            account: AccountId(account),
            handle: handle(account),
            name: (*name).to_owned(),
            avatar: None,
        },
        app: AppInfo { is_bot: false, user_id: Some((*user_id).to_owned()) },
    };
    let account = AccountRow {
        account: AccountId(1),
        handle: handle(1),
        secret: vec![0; 32].into(),
        refresh_token: "refresh".to_owned(),
        user_id: Some("me".to_owned()),
        ..AccountRow::default()
    };
    Loaded { account: Some(account), names: (2..).zip(users).map(row).collect(), ..Loaded::default() }
}

fn profiles(account: u64, user_id: Option<&str>, name: &str) -> Vec<u8> {
    let profile = Profile { account: AccountId(account), handle: handle(account), name: name.to_owned(), status: None };
    Profiles::with_user_ids(vec![(profile, ProfileExtras::default(), user_id.map(str::to_owned))]).encode_body()
}

fn label(shell: &Shell, account: u64) -> String {
    shell.client.label(&shell.client.account_info(AccountId(account)))
}

fn post(shell: &Shell, text: &str) -> rove_client_core::outbox::Draft {
    shell.client.composed(ROOM, Message::new(text, PostOptions::default()).unwrap(), None)
}

#[test]
fn namesakes_have_their_ids_only_where_users_choose_names() {
    let users = knowing(&[("buyer-1", "Anna"), ("buyer-2", "Anna"), ("buyer-3", "")]);
    let mut shell = Shell::with(&["a"], Loaded { has_fixed_names: true, ..users });
    assert_eq!([2, 3, 4].map(|account| label(&shell, account)), ["Anna", "Anna", "buyer-3"]);
    assert_eq!(shell.client.account_info(AccountId(4)).shown_name(), "buyer-3");
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    assert_eq!([2, 3, 4].map(|account| label(&shell, account)), ["@buyer-1 (Anna)", "@buyer-2 (Anna)", "buyer-3"]);
}

#[test]
fn a_handle_that_looks_generated_waits_for_the_profile() {
    let ordinary = format!("@{} (Anna)", handle(3));
    for (user_id, name, expected) in [(Some("ben"), "", "ben"), (None, "Anna", &ordinary)] {
        let mut shell = Shell::in_room_of(knowing(&[("anna", "Anna")]));
        shell.command(1, Command::Request(Method::FindAccounts, Vec::new().into()));
        let found =
            rove_protocol::message::AccountInfo { account: AccountId(3), handle: handle(3), name: name.to_owned() };
        assert!(answer(&mut shell, Method::FindAccounts, Accounts { accounts: vec![found].into() }.encode_body()));
        assert_eq!(label(&shell, 3), "");
        assert!(answer(&mut shell, Method::GetProfiles, profiles(3, user_id, name)));
        assert_eq!(label(&shell, 3), expected);
    }
}

#[test]
fn any_id_can_be_mentioned_and_is_shown_as_the_name() {
    let long = "x".repeat(128);
    for id in ["agent", "Agent-7.", "a b", "anna@example.org", "auth0|1:2", "say \"hi\" @me", "everyone", "山田", &long]
    {
        let mut shell = Shell::in_room_of(knowing(&[(id, "Ava"), ("a", "Other")]));
        let text = format!("{}, help", mention_of(id));
        let draft = post(&shell, &text);
        assert_eq!(draft.mentions, [BOB], "{text}");
        let mentions = vec![AccountRef { account: BOB }].into();
        shell.down(StreamType::Conversation, &LogEvent { body: text.into(), mentions, ..event(1, 0) });
        let last = room(&shell).last.unwrap();
        assert_eq!((last.spans[0].kind, last.summary().unwrap()), (SpanKind::Mention(BOB), "@Ava, help".to_owned()));
    }
}

#[test]
fn an_id_is_compared_exactly_and_as_a_whole_word() {
    let shell = Shell::with(&["a"], knowing(&[("agent", "Ava"), ("agent-2", "Ben")]));
    for (text, accounts) in [("@agent-2!", vec![AccountId(3)]), ("@Agent @agents x@agent", Vec::new())] {
        assert_eq!(post(&shell, text).mentions, accounts, "{text}");
    }
}

#[test]
fn an_unknown_id_is_looked_up_before_the_post_is_sent() {
    for (text, id) in [("@Agent, help", "Agent"), ("@\"a b\" help", "a b")] {
        let mut shell = Shell::in_room_of(knowing(&[]));
        shell.command(1, Command::Post(ROOM, post(&shell, text)));
        shell.store();
        let asked = shell.up.iter().find_map(|(_, up)| match up {
            Up::Control(ControlUp::Request(one)) if one.method == Method::FindUsers => Some(one.body.clone()),
            _ => None,
        });
        assert_eq!(FindUsers::decode_body(asked.unwrap()).unwrap().users.iter().next().unwrap().user_id, id);
        assert_eq!(shell.posts(), 0);
        answer(&mut shell, Method::FindUsers, profiles(2, Some(id), "Ava"));
        shell.store();
        assert_eq!(shell.client.conversation(ROOM).unwrap().outbox.pending()[0].draft.mentions, [BOB]);
        assert_eq!(shell.posts(), 1);
    }
}

#[test]
fn the_list_gets_the_name_of_a_mentioned_user() {
    let mut shell = Shell::in_room_of(knowing(&[]));
    shell.command(0, Command::OpenFeed(FeedId(1), Shows::Conversations(Filter::All, 10)));
    let mentions = vec![AccountRef { account: AccountId(3) }].into();
    shell.down(
        StreamType::Conversation,
        &LogEvent { body: format!("@{} help", handle(3)).into(), mentions, ..event(1, 0) },
    );
    shell.client.list_changes(FeedId(1), 0);
    assert!(answer(&mut shell, Method::GetProfiles, profiles(3, Some("agent"), "Ava")));
    assert!(!shell.client.list_changes(FeedId(1), 0).is_empty());
    assert_eq!(room(&shell).last.unwrap().summary().unwrap(), "@Ava help");
}
