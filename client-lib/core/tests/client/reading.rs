//! Timelines that are read from the store.

use rove_client_core::client::{Action, Answer, Command, Event};
use rove_protocol::ids::{AccountId, Seq, WriterId};
use rove_protocol::message::{ConversationUp, Event as LogEvent};
use rove_protocol::registry::{EventKind, StreamType};

use super::shell::{Shell, Up, event};
use super::{BOB, ROOM, hello, rows};

#[test]
fn a_timeline_includes_later_reactions_and_deletions() {
    let refers = |seq, kind, refers_to| LogEvent { kind, refers_to: Seq(refers_to), ..event(seq, 1) };
    let mut log: Vec<LogEvent> = (1..=300).map(|seq| event(seq, 1)).collect();
    // Two reactions to the second message. The first one was deleted.
    log.extend([refers(301, EventKind::Reaction, 2), refers(302, EventKind::Reaction, 2)]);
    log[301].body = "heart".into();
    log.push(refers(303, EventKind::Deletion, 301));
    let (mut shell, _) = Shell::in_room(&[]);
    let mut timeline = |before, limit| {
        shell.command(1, Command::Timeline(ROOM, Seq(before), limit));
        while let Some(Action::Read { call, query, .. }) = shell.actions.pop() {
            shell.handle(Event::Read { call, rows: Ok(rows(&log, query)) });
            if let Some(Ok(Answer::Timeline(items))) = shell.done(1) {
                return items;
            }
        }
        panic!("no timeline");
    };
    let items = timeline(4, 2);
    assert_eq!(items.iter().map(|item| item.seq).collect::<Vec<_>>(), [Some(Seq(2)), Some(Seq(3))]);
    assert_eq!(items[0].reactions, [(BOB, "heart".to_owned())]);
    assert_eq!(timeline(u64::MAX, 290).len(), 290, "more than is read at once");
    assert_eq!(timeline(u64::MAX, 1_000).len(), 300);
}

#[test]
fn an_own_message_posted_during_a_read_is_not_missing() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.command(1, hello());
    shell.store();
    shell.command(2, Command::Timeline(ROOM, Seq(u64::MAX), 10));
    let post = shell.up.iter().find_map(|(_, up)| match up {
        Up::Conversation(ConversationUp::Post(post)) => Some(post.clone()),
        _ => None,
    });
    let post = post.unwrap();
    let writer = WriterId([1; 16]);
    let extensions = post.extensions.clone();
    let posted = LogEvent { author: AccountId(1), writer, post_no: post.post_no, extensions, ..event(1, 1) };
    shell.down(StreamType::Conversation, &posted);
    shell.store();
    let items = loop {
        if let Some(Ok(Answer::Timeline(items))) = shell.done(2) {
            break items;
        }
        let Some(Action::Read { call, query, .. }) = shell.actions.pop() else { continue };
        // The store is still as it was when reading began.
        shell.handle(Event::Read { call, rows: Ok(rows(&[], query)) });
    };
    assert_eq!(items.iter().map(|item| item.text()).collect::<Vec<_>>(), [Some("hello")]);
}
