//! Flags, settings and requests to join.

use rove_client_core::client::{Command, Filter};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::preference::Flag;
use rove_client_core::conversation::settings::{self, SettingChange};
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::{
    AccountRef, Body, ControlUp, ConversationInfo, Event, Field, InboxLine, InboxSynced, LastMessage, LineDetails,
    Notify, Preferences, Right, SetPreferences, Settings, Unread, UnreadMention,
};
use rove_protocol::registry::{ConversationKind, EventKind, Method, NotifyLevel, Preference, Role, StreamType};

use super::consent::{direct, group, respond, room};
use super::shell::{Shell, Up, event};
use super::{ROOM, hello};

fn line(head: u64, messages: u64, details: LineDetails) -> InboxLine {
    let details = LineDetails { unread: Some(Unread { messages, mentions: Vec::new().into() }), ..details };
    InboxLine { role: Role::Member, head: Seq(head), extensions: details.extensions(), ..group(Standing::Normal) }
}

fn field(id: Preference, value: &[u8]) -> Field {
    Field { id: id.0, value: value.to_vec().into() }
}

fn preferring(field: Field) -> LineDetails {
    LineDetails { preferences: Some(Preferences { preferences: vec![field].into() }), ..LineDetails::default() }
}

/// Returns a client that knows a group only from its inbox entry.
fn listing(line: &InboxLine) -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.down(StreamType::Inbox, line);
    shell
}

fn sent(shell: &Shell) -> Vec<Field> {
    let bodies = shell.up.iter().filter_map(|(_, frame)| match frame {
        Up::Control(ControlUp::Request(request)) if request.method == Method::SetPreferences => {
            Some(request.body.clone())
        }
        _ => None,
    });
    bodies.flat_map(|body| SetPreferences::decode_body(body).unwrap().preferences.into_vec()).collect()
}

fn is_in(shell: &Shell, filter: Filter) -> bool {
    shell.client.belongs(filter, shell.client.conversation(ROOM).unwrap())
}

#[test]
fn flags_of_two_devices_are_merged_one_by_one() {
    let mut shell = listing(&line(5, 0, LineDetails::default()));
    shell.command(0, Command::SetFlag(ROOM, Flag::Archived, true));
    shell.down(StreamType::Inbox, &line(5, 0, preferring(field(Preference::Favourite, &[1]))));
    assert_eq!(sent(&shell), []);
    shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
    shell.command(0, Command::SetFlag(ROOM, Flag::MarkedUnread, true));
    for _ in 0..2 {
        assert!(room(&shell).flags_unsent);
        respond(&mut shell, Method::SetPreferences, Vec::new());
    }
    assert_eq!(sent(&shell), [field(Preference::Archived, &[5]), field(Preference::MarkedUnread, &[1])]);
    let room = room(&shell);
    assert!(room.archived && room.favourite && room.marked_unread && !room.flags_unsent);
}

#[test]
fn only_a_message_that_notifies_ends_the_archive() {
    let mention = Event { mentions: vec![AccountRef { account: AccountId(1) }].into(), ..event(2, 1) };
    for (level, newer, returns) in [
        (NotifyLevel::Default, event(2, 1), true),
        (NotifyLevel::Default, Event { kind: EventKind::Reaction, ..event(2, 1) }, false),
        (NotifyLevel::Mentions, event(2, 1), false),
        (NotifyLevel::Mentions, mention.clone(), true),
        (NotifyLevel::Muted, mention, false),
    ] {
        let (mut shell, _) = Shell::in_room(&[]);
        shell.down(StreamType::Conversation, &event(1, 1));
        shell.command(0, Command::SetNotify(ROOM, Notify { level, until_ms: 0 }));
        shell.command(0, Command::SetFlag(ROOM, Flag::Archived, true));
        shell.down(StreamType::Conversation, &newer);
        shell.command(0, Command::MarkRead(ROOM, Seq(2).into()));
        assert_eq!((is_in(&shell, Filter::All), is_in(&shell, Filter::Archived)), (returns, !returns), "{level}");
    }
}

#[test]
fn the_size_of_an_unopened_group_decides_about_the_archive() {
    for (member_count, stays) in [(100, false), (101, true)] {
        let mut shell = listing(&line(9, 1, preferring(field(Preference::Archived, &[5]))));
        assert!(room(&shell).archived);
        let kind = ConversationKind::Group;
        let members = Vec::new().into();
        let info =
            ConversationInfo { conversation: ROOM, kind, title: String::new(), head: Seq(9), member_count, members };
        respond(&mut shell, Method::GetConversation, info.encode_body());
        assert_eq!(room(&shell).archived, stays);
    }
}

#[test]
fn unread_messages_from_before_the_archive_do_not_end_it() {
    for (seq, stays) in [(5, true), (6, false)] {
        let last_message = Some(LastMessage { seq: Seq(seq), event: None });
        let details = LineDetails { last_message, ..preferring(field(Preference::Archived, &[5])) };
        let InboxLine { conversation, kind, peer, .. } = direct(Standing::Normal);
        let shell = listing(&InboxLine { conversation, kind, peer, ..line(9, 3, details) });
        assert_eq!(shell.client.summary(shell.client.conversation(conversation).unwrap(), 0).archived, stays);
    }
}

#[test]
fn only_its_id_makes_a_conversation_the_direct_one_with_an_account() {
    let real = direct(Standing::Normal);
    let mut shell = listing(&real);
    shell.down(StreamType::Inbox, &InboxLine { kind: ConversationKind::Group, peer: AccountId(99), ..real.clone() });
    shell.down(StreamType::Inbox, &InboxLine { conversation: ROOM, ..real.clone() });
    let kind_of = |id| shell.client.conversation(id).map(|conv| (conv.row.kind, conv.row.peer)).unwrap();
    assert_eq!(kind_of(real.conversation), (ConversationKind::Direct, real.peer));
    assert_eq!(kind_of(ROOM), (ConversationKind::Group, AccountId(0)));
}

#[test]
fn reading_removes_the_mark_without_a_new_message() {
    let mut shell =
        listing(&InboxLine { read: Seq(5), ..line(5, 0, preferring(field(Preference::MarkedUnread, &[1]))) });
    shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
    assert!(is_in(&shell, Filter::Unread));
    shell.command(0, Command::MarkRead(ROOM, Seq(5).into()));
    assert!(!is_in(&shell, Filter::Unread));
    assert_eq!(sent(&shell), [field(Preference::MarkedUnread, &[])]);
}

#[test]
fn a_change_of_settings_is_answered_when_the_summary_shows_it() {
    let mut shell = listing(&line(5, 0, LineDetails::default()));
    let request = settings::request(ROOM, &[SettingChange::Right(Right::Post, Some(Role::Admin))]).unwrap();
    shell.command(1, Command::Request(Method::ChangeSettings, request.encode_body().into()));
    respond(&mut shell, Method::ChangeSettings, Vec::new());
    assert!(shell.done(1).is_none() && room(&shell).can(Right::Post));
    let settings = Some(Settings { fields: request.changes });
    shell.down(StreamType::Inbox, &line(6, 0, LineDetails { settings, ..LineDetails::default() }));
    shell.store();
    assert!(shell.done(1).unwrap().is_ok() && !room(&shell).can(Right::Post));
    shell.down(StreamType::Inbox, &line(7, 0, LineDetails::default()));
    assert!(room(&shell).can(Right::Post), "an entry without settings restores the defaults");
}

#[test]
fn an_account_that_asks_to_join_sees_the_group_but_cannot_post() {
    let mut shell = listing(&group(Standing::Asked));
    assert!(is_in(&shell, Filter::All) && !is_in(&shell, Filter::Requests));
    shell.command(1, hello());
    assert!(shell.done(1).unwrap().unwrap_err().to_string().contains("wait for an admin"));
}

#[test]
fn an_unread_thread_puts_a_group_into_the_unread_list() {
    let mentions = vec![UnreadMention { seq: Seq(5), thread: Seq(2), author: AccountId(2) }].into();
    let details = LineDetails { unread: Some(Unread { messages: 0, mentions }), ..LineDetails::default() };
    let read = InboxLine { read: Seq(5), ..line(5, 0, LineDetails::default()) };
    assert!(!is_in(&listing(&read), Filter::Unread));
    assert!(is_in(&listing(&InboxLine { extensions: details.extensions(), ..read }), Filter::Unread));
}
