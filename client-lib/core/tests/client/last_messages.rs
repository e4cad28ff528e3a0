//! Last messages that an inbox entry names and does not contain.

use rove_client_core::client::{Command, Event as Input};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::message::{
    Body as _, Closed, Event, FetchUp, InboxLine, InboxSynced, LastMessage, LineDetails, Page, Unread,
};
use rove_protocol::registry::{ErrorCode, EventKind, LineExtension, PostExtension, Role, StreamType};

use super::ROOM;
use super::consent::{group, room};
use super::shell::{Shell, event};

fn listing() -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell
}

/// Returns an entry without an event. The account has read everything.
fn line(head: u64, last_message: Option<u64>) -> InboxLine {
    let unread = Some(Unread { messages: 0, mentions: Vec::new().into() });
    let last_message = last_message.map(|seq| LastMessage { seq: Seq(seq), event: None });
    let extensions = LineDetails { unread, last_message, ..LineDetails::default() }.extensions();
    let last_message_id = MessageId(head);
    let head = Seq(head);
    InboxLine {
        role: Role::Member,
        head,
        read: head,
        last_message_id,
        event: None,
        extensions,
        ..group(Standing::Normal)
    }
}

fn tell(shell: &mut Shell, line: &InboxLine) {
    shell.down(StreamType::Inbox, line);
    shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
}

/// Returns the conversation and the seq of each fetch since the last call.
fn fetched(shell: &mut Shell) -> Vec<(ConversationId, u64)> {
    let one = |fetch| match fetch {
        FetchUp::Fetch(fetch) if fetch.limit == 1 => (fetch.conversation, fetch.at),
        other => panic!("{other:?}"),
    };
    std::mem::take(&mut shell.fetches).into_iter().map(one).collect()
}

fn answer(shell: &mut Shell, conversation: ConversationId, event: &Event) {
    shell.down(StreamType::Fetch, event);
    shell.down(StreamType::Fetch, &Page { conversation, first: event.seq, last: event.seq, head: event.seq });
}

/// Returns the newest inbox cursor that has gone to the store.
fn stored_cursor(shell: &mut Shell) -> Option<u64> {
    let mut newest = None;
    while !shell.writes.is_empty() {
        for change in shell.writes.remove(0).iter() {
            if let Change::Inbox(_, id) = change {
                newest = Some(id.0);
            }
        }
        shell.handle(Input::Stored(Ok(())));
    }
    newest
}

fn listed(shell: &Shell) -> Option<String> {
    room(shell).last.and_then(|last| last.text().map(str::to_owned))
}

fn wait(shell: &mut Shell, ms: u64) {
    for _ in 0..ms / 500 {
        shell.now_ms += 500;
        shell.handle(Input::Woke);
        // The node is alive.
        let stream = shell.stream(StreamType::Control);
        shell.handle(Input::Received { stream, bytes: bytes::Bytes::new() });
    }
}

#[test]
fn an_entry_that_overtakes_its_event_does_not_move_the_inbox_cursor() {
    let (mut shell, _) = Shell::in_room(&[]);
    tell(&mut shell, &line(1, None));
    assert_eq!((stored_cursor(&mut shell), shell.client.is_up_to_date()), (None, false));
    shell.down(StreamType::Conversation, &event(1, 1));
    assert_eq!((stored_cursor(&mut shell), shell.client.is_up_to_date()), (Some(1), true));
    assert_eq!(fetched(&mut shell), []);
}

#[test]
fn the_last_message_is_fetched_if_the_stream_ends_before_it() {
    let (mut shell, _) = Shell::in_room(&[]);
    tell(&mut shell, &line(1, None));
    shell.down(StreamType::Conversation, &Closed { code: ErrorCode::Busy, last_seq: Seq(0) });
    assert_eq!(fetched(&mut shell), [(ROOM, 1)]);
    answer(&mut shell, ROOM, &event(1, 3));
    assert_eq!((listed(&shell).as_deref(), stored_cursor(&mut shell)), (Some("xxx"), Some(1)));
}

#[test]
fn a_long_last_message_is_fetched_with_its_edit() {
    let edit = Event { kind: EventKind::Edit, refers_to: Seq(5), body: "changed".into(), ..event(7, 0) };
    let mut shell = listing();
    let mut line = line(9, Some(5));
    let last_edit = LastMessage { seq: edit.seq, event: Some(edit.encode_body().into()) };
    line.extensions = line.extensions.with(LineExtension::LastEdit.0, last_edit.encode_body().into());
    let reaction = Event { kind: EventKind::Reaction, refers_to: Seq(5), ..event(9, 1) };
    line.event = Some(reaction.encode_body().into());
    tell(&mut shell, &line);
    for event in [event(5, 2_000), edit, reaction] {
        assert!(!shell.client.is_up_to_date());
        assert_eq!(fetched(&mut shell), [(ROOM, event.seq.0)]);
        answer(&mut shell, ROOM, &event);
    }
    assert_eq!((listed(&shell).as_deref(), shell.client.is_up_to_date()), (Some("changed"), true));
}

#[test]
fn an_entry_with_its_event_needs_no_fetch() {
    let mut shell = listing();
    tell(&mut shell, &InboxLine { event: Some(event(9, 1).encode_body().into()), ..line(9, None) });
    assert_eq!((fetched(&mut shell), stored_cursor(&mut shell)), (Vec::new(), Some(9)));
}

#[test]
fn many_long_messages_cause_one_fetch_in_ten_seconds() {
    let mut shell = listing();
    tell(&mut shell, &line(5, None));
    answer(&mut shell, ROOM, &event(5, 2_000));
    for head in 6..10 {
        tell(&mut shell, &line(head, None));
        wait(&mut shell, 2_000);
    }
    assert_eq!((fetched(&mut shell), shell.client.is_up_to_date()), (vec![(ROOM, 5)], true));
    wait(&mut shell, 2_000);
    assert_eq!(fetched(&mut shell), [(ROOM, 9)]);
}

#[test]
fn a_busy_server_is_asked_again_and_does_not_delay_the_list() {
    for (code, again, cursor) in [(ErrorCode::Busy, vec![(ROOM, 5)], None), (ErrorCode::Forbidden, vec![], Some(5))] {
        let mut shell = listing();
        tell(&mut shell, &line(5, None));
        shell.down(StreamType::Fetch, &Closed { code, last_seq: Seq(0) });
        assert_eq!((fetched(&mut shell), shell.client.is_up_to_date()), (vec![(ROOM, 5)], true));
        wait(&mut shell, 10_000);
        assert_eq!((fetched(&mut shell), stored_cursor(&mut shell)), (again, cursor));
    }
}

#[test]
fn a_new_device_fetches_all_last_messages_and_the_newest_first() {
    let mut shell = listing();
    let id = |number: u8| ConversationId([number; 16]);
    for number in 101..=200 {
        shell.down(StreamType::Inbox, &InboxLine { conversation: id(number), ..line(number.into(), None) });
    }
    shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
    for number in (101..=200).rev() {
        // The list waits for the newest 32, and then for 3 s.
        assert_eq!((shell.client.is_up_to_date(), stored_cursor(&mut shell)), (number <= 162, None));
        wait(&mut shell, 500);
        assert_eq!(fetched(&mut shell), [(id(number), number.into())]);
        answer(&mut shell, id(number), &event(number.into(), 2_000));
    }
    assert_eq!((fetched(&mut shell), stored_cursor(&mut shell)), (Vec::new(), Some(200)));
}

#[test]
fn the_event_that_removed_the_account_is_fetched_too() {
    let mut shell = listing();
    // The node has left the event out, because a stream was still open there.
    tell(&mut shell, &InboxLine { role: Role::None, ..line(5, None) });
    assert_eq!(fetched(&mut shell), [(ROOM, 5)]);
}

#[test]
fn an_older_page_that_comes_first_gives_the_list_its_last_message() {
    let held = Held { floor: Seq(2), cursor: Seq(3), head: Seq(3), ..Held::default() };
    let conversations = vec![ConversationRow { held, ..ConversationRow::new(ROOM) }];
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.command(1, Command::FetchOlder(ROOM, Seq(3), 2));
    tell(&mut shell, &line(3, Some(2)));
    (1..=2).for_each(|seq| shell.down(StreamType::Fetch, &event(seq, 5)));
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(2), head: Seq(3) });
    assert_eq!(room(&shell).last.and_then(|last| last.seq), Some(Seq(2)));
}

#[test]
fn a_notice_after_the_last_message_is_shown_after_a_reaction() {
    let notice = Event { kind: EventKind::MembersChanged, ..event(7, 0) };
    let reaction = Event { kind: EventKind::Reaction, refers_to: Seq(5), ..event(9, 1) };
    for is_contained in [true, false] {
        let mut shell = listing();
        let mut line = InboxLine { event: Some(reaction.encode_body().into()), ..line(9, Some(5)) };
        let named = LastMessage { seq: notice.seq, event: is_contained.then(|| notice.encode_body().into()) };
        line.extensions = line.extensions.with(LineExtension::LastNotice.0, named.encode_body().into());
        tell(&mut shell, &line);
        assert_eq!(fetched(&mut shell), if is_contained { vec![] } else { vec![(ROOM, 7)] });
        if !is_contained {
            answer(&mut shell, ROOM, &notice);
        }
        assert_eq!(room(&shell).last.and_then(|last| last.seq), Some(notice.seq));
    }
}

#[test]
fn an_older_page_waits_for_the_edit_that_has_its_text() {
    let held = Held { floor: Seq(1), cursor: Seq(2), head: Seq(2), ..Held::default() };
    let conversations = vec![ConversationRow { held, ..ConversationRow::new(ROOM) }];
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell.command(1, Command::FetchOlder(ROOM, Seq(2), 1));
    let mut message = event(1, 0);
    message.extensions = message.extensions.with_flag(PostExtension::Replaced, true);
    shell.down(StreamType::Fetch, &message);
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(1), head: Seq(3) });
    shell.store();
    assert!(shell.done(1).is_none());
    answer(&mut shell, ROOM, &Event { kind: EventKind::Edit, refers_to: Seq(1), ..event(3, 5) });
    shell.store();
    assert!(shell.done(1).unwrap().is_ok());
}
