//! Counts include only what the user can see, and follow edits.

use rove_client_core::client::{Command, ItemChange, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::{Content, Source, fold};
use rove_client_core::outbox::Draft;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{Attachments, FileHash, FileInfo, FileKind, FileRef, segments};
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::{AccountRef, Body as _, Event, InboxLine, LastMessage, LineDetails, Unread};
use rove_protocol::registry::{ContentType, EventKind, LineExtension, PostExtension, Role, StreamType};

use super::consent::{direct, group, room};
use super::jumps::World;
use super::shell::{Shell, event};
use super::{BOB, ROOM};

const ME: AccountId = AccountId(1);

fn naming(event: Event, accounts: &[AccountId]) -> Event {
    Event { mentions: accounts.iter().map(|account| AccountRef { account: *account }).collect(), ..event }
}

fn about(seq: u64, kind: EventKind, target: u64) -> Event {
    Event { kind, refers_to: Seq(target), body: "changed".into(), ..event(seq, 0) }
}

fn edit(seq: u64, target: u64, accounts: &[AccountId]) -> Event {
    let extensions = Extensions::default().with_flag(PostExtension::Mentions, true);
    naming(Event { extensions, ..about(seq, EventKind::Edit, target) }, accounts)
}

fn counts(shell: &Shell) -> (u64, u64) {
    (room(shell).unread, room(shell).mentions)
}

fn listed(event: &Event) -> LastMessage {
    LastMessage { seq: event.seq, event: Some(event.encode_body().into()) }
}

/// Returns an entry without mentions whose last message is `last`.
fn line(head: u64, messages: u64, last: &Event) -> InboxLine {
    let unread = Some(Unread { messages, mentions: Vec::new().into() });
    let extensions = LineDetails { unread, last_message: Some(listed(last)), ..LineDetails::default() }.extensions();
    InboxLine { role: Role::Member, head: Seq(head), extensions, ..group(Standing::Normal) }
}

fn listing() -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell
}

#[test]
fn events_change_the_counts_without_an_inbox_entry() {
    let (mut shell, _) = Shell::in_room(&[]);
    let extensions = Extensions::default().with_flag(PostExtension::AccountErased, true);
    for (event, expected) in [
        (naming(event(1, 1), &[ME]), (1, 1)),
        (event(2, 1), (2, 1)),
        (event(3, 1), (3, 1)),
        (about(4, EventKind::Edit, 1), (3, 1)),
        (edit(5, 1, &[]), (3, 0)),
        (edit(6, 2, &[ME]), (3, 1)),
        (edit(7, 2, &[ME]), (3, 1)),
        (about(8, EventKind::Deletion, 2), (2, 0)),
        (event(9, 1).erased().unwrap(), (2, 0)),
        (Event { kind: EventKind::MembersChanged, extensions, ..event(10, 0) }, (0, 0)),
    ] {
        shell.down(StreamType::Conversation, &event);
        assert_eq!(counts(&shell), expected, "after {}", event.seq);
    }
}

#[test]
fn the_messages_of_an_account_do_not_count_while_it_is_blocked() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &naming(event(1, 1), &[ME]));
    shell.down(StreamType::Inbox, &direct(Standing::Blocked(BOB)));
    shell.down(StreamType::Conversation, &event(2, 1));
    shell.down(StreamType::Conversation, &Event { author: AccountId(3), ..event(3, 1) });
    assert_eq!(counts(&shell), (1, 0));
    shell.down(StreamType::Inbox, &direct(Standing::Normal));
    assert_eq!(counts(&shell), (3, 1));
}

#[test]
fn rove_6_9_2_a_group_that_was_left_has_no_counts() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &naming(event(1, 1), &[ME]));
    shell.down(StreamType::Inbox, &InboxLine { role: Role::None, head: Seq(5), ..group(Standing::Normal) });
    assert_eq!(counts(&shell), (0, 0));
    shell.command(0, Command::MarkRead(ROOM, Seq(1).into()));
    assert_eq!(shell.client.conversation(ROOM).unwrap().read_confirmed, Seq(1), "no server would confirm it");
}

#[test]
fn a_device_that_lacks_a_deletion_follows_the_inbox_entry() {
    let mut shell = listing();
    let message = naming(event(1, 1), &[ME]);
    shell.down(StreamType::Inbox, &line(2, 1, &message));
    assert_eq!((counts(&shell), room(&shell).last.unwrap().text()), ((1, 0), Some("x")));
    shell.down(StreamType::Inbox, &line(4, 0, &message.erased().unwrap()));
    assert_eq!((counts(&shell), room(&shell).last.unwrap().content), ((0, 0), Content::Deleted));
}

#[test]
fn the_list_shows_the_last_edit_of_a_conversation_that_was_never_opened() {
    let mut shell = listing();
    let mut line = line(9, 1, &naming(event(5, 1), &[ME]));
    line.extensions = line.extensions.with(LineExtension::LastEdit.0, listed(&edit(7, 5, &[])).encode_body().into());
    shell.down(StreamType::Inbox, &line);
    let last = room(&shell).last.unwrap();
    assert_eq!((last.text(), last.mentions_me), (Some("changed"), false));
}

#[test]
fn a_deleted_reply_leaves_the_number_of_replies() {
    let reply = |seq| Event { extensions: Extensions::default().with_thread(Some(Seq(1))), ..event(seq, 1) };
    let mut world = World::new(vec![event(1, 1), reply(2).erased().unwrap(), reply(3), reply(4)], 0);
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 9);
    let replies = |world: &mut World| world.look()[0].replies.map(|replies| replies.count);
    assert_eq!(replies(&mut world), Some(2));
    for (seq, target, expected) in [(5, 3, Some(1)), (6, 4, None)] {
        world.say(about(seq, EventKind::Deletion, target));
        assert_eq!(replies(&mut world), expected);
    }
}

#[test]
fn an_edit_keeps_only_the_mentions_that_did_not_come_from_the_text() {
    let other = AccountId(8);
    let answered = AccountId(9);
    let formatted = Extensions::default().with_format(true);
    let own = Event { author: ME, body: "@otto".into(), extensions: formatted, refers_to: Seq(1), ..event(2, 0) };
    for (text, mentions, everyone) in [
        ("@everyone", vec![answered], true),
        ("`@everyone`", vec![answered], false),
        // The outbox adds the account of this handle after its look-up.
        ("@otto!", vec![answered], false),
    ] {
        let (mut shell, _) = Shell::in_room(&[]);
        shell.down(StreamType::Conversation, &event(1, 1));
        shell.down(StreamType::Conversation, &naming(own.clone(), &[other, answered]));
        let change = ItemChange::Edit(Draft::text(EventKind::Message, Seq(0), text));
        shell.command(1, Command::Change(ROOM, Seq(2).into(), change));
        let edit = shell.client.conversation(ROOM).unwrap().outbox.pending()[0].draft.clone();
        assert!(edit.extensions.has(PostExtension::Mentions));
        assert_eq!((edit.mentions, edit.extensions.has(PostExtension::Everyone)), (mentions, everyone), "{text}");
    }
}

#[test]
fn the_preview_of_a_page_goes_when_an_edit_removes_its_link() {
    let info = FileInfo { kind: FileKind::Link, url: "https://a.org/tides".into(), ..FileInfo::default() };
    let extensions =
        Extensions::default().with_files(&[FileRef { sha256: FileHash([1; 32]), size: segments::sealed_size(0) }]);
    let with_page = |event, caption: &str| Event {
        content_type: ContentType::Files,
        body: Attachments { caption: caption.to_owned(), files: vec![info.clone()].into() }.encode_body().into(),
        extensions: extensions.clone(),
        ..event
    };
    for (before, after, pages) in [
        ("see https://a.org/tides", "look: https://a.org/tides!", 1),
        ("see https://a.org/tides", "see https://a.org/tides/2027", 0),
        ("see https://short.org/1", "look: https://short.org/1", 1),
        ("see https://short.org/1", "never mind", 0),
        ("the tides", "the table", 1),
    ] {
        let events = [with_page(event(1, 0), before), with_page(about(2, EventKind::Edit, 1), after)];
        let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
        assert_eq!((items[0].text(), items[0].files.len()), (Some(after), pages), "{before}");
    }
}
