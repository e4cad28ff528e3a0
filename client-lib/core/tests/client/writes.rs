//! The order of writes and frames, and a disk that is slow or fails.

use rove_client_core::client::{Action, Answer, Command, Event, ItemChange};
use rove_client_core::error::Error;
use rove_client_core::outbox::{self};
use rove_client_core::storage::store::Change;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{ConversationUp, Event as LogEvent, Mark, Posted, Refused};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, StreamType};

use super::shell::{Shell, Up, event, rows};
use super::{ROOM, hello};

#[test]
fn a_message_is_reported_as_delivered_only_when_it_is_in_the_store() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    assert_eq!(shell.marks(), []);
    shell.store();
    assert_eq!(shell.marks(), [Mark { delivered: Seq(1), read: Seq(0) }]);
}

#[test]
fn a_post_is_sent_only_after_its_number_is_stored() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, hello());
    shell.handle(Event::Woke);
    assert!(shell.posts() == 0 && shell.done(1).is_none());
    shell.store();
    assert_eq!(shell.posts(), 1);
    assert!(matches!(shell.done(1), Some(Ok(Answer::Queued(..)))));
}

#[test]
fn rove_6_3_7_a_post_leaves_the_store_in_the_step_that_adds_its_event() {
    let (mut shell, connection) = Shell::in_room(&[]);
    shell.command(1, hello());
    shell.store();
    let post = shell.up.iter().find_map(|(_, frame)| match frame {
        Up::Conversation(ConversationUp::Post(post)) => Some(post.clone()),
        _ => None,
    });
    let post = post.unwrap();
    // The event arrives before `Posted`.
    let author = AccountId(1);
    let device = DeviceId(1);
    let writer = WriterId([1; 16]);
    let own = LogEvent { author, device, writer, post_no: post.post_no, extensions: post.extensions, ..event(1, 5) };
    shell.down(StreamType::Conversation, &own);
    let written = shell.writes[0].clone();
    let cursor = written.iter().find_map(|change| match change {
        Change::Conversation(row) => Some(row.held.cursor),
        _ => None,
    });
    let removes = |change: &Change| matches!(change, Change::Outbox { change: outbox::Change::Remove(_), .. });
    assert_eq!((cursor, written.iter().any(removes)), (Some(Seq(1)), true), "{written:?}");

    let posted = Posted { post_no: post.post_no, seq: Seq(1), message_id: MessageId(1), time_ms: 1 };
    shell.down(StreamType::Conversation, &posted);
    assert_eq!(shell.client.session_id(), Some(connection), "`Posted` is still expected");
}

#[test]
fn a_post_that_cannot_be_stored_is_not_queued() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.writes.clear();
    shell.command(1, hello());
    shell.handle(Event::Stored(Err(Error::store("full"))));
    assert!(shell.done(1).is_none(), "it is in the next transaction");
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    shell.writes.clear();
    shell.handle(Event::Stored(Err(Error::store("full"))));
    assert!(matches!(shell.done(1), Some(Err(Error::Store(_)))));
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    let has_event = shell.writes[0].iter().any(|change| matches!(change, Change::Event { .. }));
    shell.store();
    // The post already had a number, so a void uses it up.
    assert_eq!((has_event, shell.posts()), (true, 0));
}

#[test]
fn a_timeline_has_the_events_that_a_full_store_refuses() {
    let message = |seq| LogEvent { body: format!("text {seq}").into(), ..event(seq, 0) };
    let change = |seq, kind, to| LogEvent { kind, refers_to: Seq(to), ..message(seq) };
    let deletion = LogEvent { content_type: ContentType::None, body: "".into(), ..change(6, EventKind::Deletion, 2) };
    let log = [message(1), message(2), message(3), message(4), change(5, EventKind::Edit, 1), deletion];
    // A retry may succeed during the read.
    for stored_at_read in [2, log.len()] {
        let (mut shell, _) = Shell::in_room(&[]);
        log[..2].iter().for_each(|event| shell.down(StreamType::Conversation, event));
        shell.store();
        log[2..].iter().for_each(|event| shell.down(StreamType::Conversation, event));
        shell.command(1, Command::Timeline(ROOM, Seq(u64::MAX), 9));
        for _ in 0..2 {
            shell.writes.clear();
            shell.handle(Event::Stored(Err(Error::store("full"))));
            shell.now_ms += 1_000;
            shell.handle(Event::Woke);
        }
        while let Some(at) = shell.actions.iter().position(|action| matches!(action, Action::Read { .. })) {
            let Action::Read { call, query, .. } = shell.actions.remove(at) else { unreachable!() };
            shell.handle(Event::Read { call, rows: Ok(rows(&log[..stored_at_read], query)) });
        }
        let Some(Ok(Answer::Timeline(items))) = shell.done(1) else { panic!("no timeline") };
        let texts: Vec<_> = items.iter().map(|item| item.text()).collect();
        assert_eq!(texts, [Some("text 5"), None, Some("text 3"), Some("text 4")]);
        assert!(shell.marks().iter().all(|mark| mark.delivered <= Seq(2)));
    }
}

#[test]
fn a_client_closes_after_a_disk_failure() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, Command::MarkRead(ROOM, Seq(0).into()));
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.command(2, Command::Close);
    shell.handle(Event::Stored(Err(Error::store("gone"))));
    while shell.writes.len() > 1 {
        shell.writes.remove(0);
        shell.handle(Event::Stored(Err(Error::store("gone"))));
    }
    assert!(shell.done(2).is_some());
    assert_eq!((shell.client.is_closed(), shell.client.next_wake_ms()), (true, None), "there is nothing to wait for");
}

#[test]
fn a_slow_disk_pauses_the_reading_of_streams() {
    let (mut shell, _) = Shell::in_room(&[]);
    let others = [shell.stream(StreamType::Inbox), shell.stream(StreamType::Conversation)];
    // The first transaction is in progress; the others wait.
    for seq in 1..=70 {
        shell.down(StreamType::Conversation, &event(seq, limits::BODY));
    }
    assert_eq!(shell.listens(), others.map(|stream| (stream, false)));
    // Retries on a failing disk do not resume the streams.
    for _ in 0..3 {
        shell.writes.clear();
        shell.handle(Event::Stored(Err(Error::store("full"))));
        shell.now_ms += 1_000;
        shell.handle(Event::Woke);
    }
    assert_eq!((shell.writes.len(), shell.listens()), (1, vec![]));
    shell.store();
    assert_eq!(shell.listens(), others.map(|stream| (stream, true)));
}

#[test]
fn a_locked_key_chain_delays_only_the_account() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.exchange_tokens(1);
    for _ in 0..3 {
        assert!(matches!(shell.writes.remove(0)[..], [Change::Account(_)]));
        shell.handle(Event::Stored(Err(Error::store("locked"))));
        shell.command(2, hello());
        shell.store();
        assert!(matches!(shell.done(2), Some(Ok(_))));
        shell.now_ms += 1_000;
        shell.handle(Event::Woke);
    }
    shell.store();
    assert!(shell.writes.is_empty() && shell.posts() == 3);
}

#[test]
fn a_refused_message_stays_if_its_retry_fails() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, hello());
    shell.store();
    let Some(Ok(Answer::Queued(item, _))) = shell.done(1) else { panic!("the post is not queued") };
    let refused = Refused {
        post_no: PostNo(1),
        code: ErrorCode::Forbidden,
        consumed: true,
        expected: PostNo(2),
        retry_after_ms: 0,
    };
    shell.down(StreamType::Conversation, &refused);
    shell.store();
    let texts = |shell: &Shell| shell.client.conversation(ROOM).unwrap().outbox.pending().len();
    shell.command(2, Command::Change(ROOM, item, ItemChange::Retry));
    shell.handle(Event::Stored(Err(Error::store("full"))));
    assert!(matches!((shell.done(2), texts(&shell)), (Some(Err(_)), 1)));
    shell.writes.clear();
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    shell.store();
    for _ in 0..10 {
        shell.command(3, hello());
        shell.store();
    }
    shell.command(4, Command::Change(ROOM, item, ItemChange::Retry));
    assert!(matches!(shell.done(4), Some(Err(Error::OutboxFull { .. }))));
    // The post that could not be stored has used a slot.
    assert_eq!(texts(&shell), 10);
}

/// Returns a client that merges its writes, and has received a message.
fn merging() -> Shell {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.client.merge_writes();
    shell.down(StreamType::Conversation, &event(1, 1));
    assert!(shell.writes.is_empty());
    shell
}

fn has_event(changes: &[Change]) -> bool {
    changes.iter().any(|change| matches!(change, Change::Event { .. }))
}

#[test]
fn a_command_or_a_read_ends_the_wait_of_merged_writes() {
    let commands = [
        hello(),
        Command::SaveDraft(ROOM, "draft".to_owned()),
        Command::MarkRead(ROOM, Seq(1).into()),
        Command::Events(ROOM, Seq(0), 1),
        Command::Close,
    ];
    for (index, command) in commands.into_iter().enumerate() {
        let mut shell = merging();
        shell.command(1, command);
        assert!(shell.writes.len() == 1 && has_event(&shell.writes[0]), "command {index}");
        assert!(shell.done(1).is_none() && shell.posts() == 0, "command {index}");
    }
}

#[test]
fn later_messages_do_not_prolong_the_wait_of_merged_writes() {
    let mut shell = merging();
    let due_ms = shell.client.next_wake_ms().unwrap();
    shell.now_ms = due_ms - 1;
    shell.down(StreamType::Conversation, &event(2, 1));
    assert!(shell.writes.is_empty());
    shell.now_ms = due_ms;
    shell.handle(Event::Woke);
    assert!(has_event(&shell.writes[0]));
    shell.now_ms += 1_000;
    shell.handle(Event::Woke);
    assert_eq!(shell.marks(), []);
    shell.store();
    assert_eq!(shell.marks(), [Mark { delivered: Seq(2), read: Seq(0) }]);
}
