//! The lists of an app, at the sizes of heavy users.

use bytes::Bytes;
use rove_client_core::client::{Action, Answer, Command, Event, FeedId, Filter, Shows};
use rove_client_core::conversation::sync::Held;
use rove_client_core::error::Error;
use rove_client_core::feed::Change;
use rove_client_core::feed::timeline::{End, LINES};
use rove_client_core::messages::timeline::{Content, TimelineItem};
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_client_core::types::ConversationSummary;
use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::message::Event as LogEvent;
use rove_protocol::registry::{EventKind, StreamType};

use super::shell::{Shell, event, opened};
use super::{ROOM, hello, rows};

const LIST: FeedId = FeedId(1);
pub(crate) const TIMELINE: FeedId = FeedId(2);

/// Returns a conversation with this many messages. The last `held` of them are in the store.
fn row(id: ConversationId, messages: u64, held: u64) -> ConversationRow {
    let held = Held { floor: Seq(messages - held), cursor: Seq(messages), head: Seq(messages), ..Held::default() };
    ConversationRow { held, last_message_id: MessageId(messages), ..ConversationRow::new(id) }
}

#[derive(Default)]
struct App {
    list: Vec<ConversationSummary>,
    lines: Vec<TimelineItem>,
}

impl App {
    /// Applies the changes. Returns the number of items in them.
    fn look(&mut self, shell: &mut Shell) -> (usize, usize) {
        let list = apply(shell.client.list_changes(LIST, 0), &mut self.list);
        (list, apply(shell.client.timeline_changes(TIMELINE), &mut self.lines))
    }

    fn seqs(&self) -> Vec<u64> {
        self.lines.iter().filter_map(|line| Some(line.seq?.0)).collect()
    }
}

fn apply<T>(changes: Vec<Change<T>>, to: &mut Vec<T>) -> usize {
    let mut sent_items = 0;
    for change in changes {
        let (Change::Splice { insert, .. } | Change::Reset(insert)) = &change;
        sent_items += insert.len();
        change.apply(to);
    }
    sent_items
}

/// Loads more of the timeline, and answers the reads as the store.
pub(crate) fn more(shell: &mut Shell, log: &[LogEvent], end: End, items: usize) -> Result<bool, Error> {
    shell.command(9, Command::More(TIMELINE, end, items));
    loop {
        shell.store();
        if let Some(done) = shell.done(9) {
            return done.map(|answer| answer == Answer::End(true));
        }
        let reads = |action: &mut Action| matches!(action, Action::Read { .. });
        let Some(Action::Read { call, query, .. }) = shell.actions.extract_if(.., reads).next() else {
            panic!("the client does not read the store");
        };
        shell.handle(Event::Read { call, rows: Ok(rows(log, query)) });
    }
}

#[test]
fn the_list_shows_the_last_message_as_edited_or_deleted() {
    let (mut shell, _) = Shell::in_room(&[]);
    let last = |shell: &Shell| {
        let room = shell.client.conversations().find(|one| one.row.id == ROOM).unwrap();
        shell.client.summary(room, 0).last.unwrap()
    };
    let change = |seq, kind, body| {
        let body = Bytes::from_static(body);
        LogEvent { kind, refers_to: Seq(1), body, ..event(seq, 0) }
    };
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.down(StreamType::Conversation, &change(2, EventKind::Edit, b"newer"));
    assert_eq!(last(&shell).content, Content::Text("newer".to_owned()));
    shell.down(StreamType::Conversation, &change(3, EventKind::Deletion, b""));
    assert_eq!((last(&shell).seq, last(&shell).content), (Some(Seq(1)), Content::Deleted));

    let written = shell.client.conversations().find(|one| one.row.id == ROOM).unwrap().row.clone();
    let restarted = Shell::with(&["a"], Loaded { conversations: vec![written], ..Loaded::default() });
    assert_eq!(last(&restarted).content, Content::Deleted);
}

#[test]
fn a_new_message_sends_one_item_of_a_long_list() {
    let others = (1..1_000u64).map(|number| row(ConversationId(u128::from(number).to_be_bytes()), number, 0));
    let conversations = others.chain([row(ROOM, 10_000, 10_000)]).collect();
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    shell.open_stream(&opened(10_000));
    shell.command(0, Command::OpenFeed(LIST, Shows::Conversations(Filter::All, 2_000)));
    shell.command(0, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
    let log: Vec<LogEvent> = (1..=10_000).map(|seq| event(seq, 1)).collect();
    assert!(!more(&mut shell, &log, End::Older, LINES).unwrap());
    let mut app = App::default();
    assert_eq!(app.look(&mut shell), (1_000, LINES));
    assert_eq!(app.look(&mut shell), (0, 0));

    shell.down(StreamType::Conversation, &event(10_001, 1));
    assert_eq!(app.look(&mut shell), (1, 1));
    assert_eq!((app.list[0].id, app.lines.last().unwrap().seq), (ROOM, Some(Seq(10_001))));

    // A busy conversation, and an app that reads the changes once a second.
    for second in 1..=5 {
        for number in 1..=1_000 {
            shell.down(StreamType::Conversation, &event(10_001 + (second - 1) * 1_000 + number, 1));
        }
        assert_eq!(app.look(&mut shell), (1, 1_000));
        assert_eq!(app.lines.len(), LINES);
    }
    assert_eq!(app.seqs(), (14_002..=15_001).collect::<Vec<_>>());
}

#[test]
fn a_deleted_reaction_stays_deleted_when_older_messages_load() {
    let refers = |seq, kind, refers_to| LogEvent { kind, refers_to: Seq(refers_to), ..event(seq, 1) };
    let reacts = |seq, refers_to| refers(seq, EventKind::Reaction, refers_to);
    let messages = [1, 2, 3, 4, 6].map(|seq| event(seq, 1));
    let mut log =
        [&messages[..], &[reacts(5, 1), reacts(7, 2), reacts(8, 6), refers(9, EventKind::Deletion, 8)]].concat();
    log.sort_by_key(|event| event.seq);
    let loaded = Loaded { conversations: vec![row(ROOM, 9, 9)], ..Loaded::default() };
    let mut shell = Shell::with(&["a"], loaded);
    let mut app = App::default();
    shell.command(0, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
    for _ in 0..2 {
        more(&mut shell, &log, End::Older, 2).unwrap();
        app.look(&mut shell);
    }
    let reactions: Vec<_> = app.lines.iter().map(|line| (line.seq.unwrap().0, line.reactions.len())).collect();
    assert_eq!(reactions, [(2, 1), (3, 0), (4, 0), (6, 0)]);
    more(&mut shell, &log, End::Older, 2).unwrap();
    app.look(&mut shell);
    assert_eq!((app.lines[0].reactions.len(), app.lines[4].reactions.len()), (1, 0));
}

#[test]
fn a_message_that_arrives_during_a_write_is_shown() {
    let loaded = Loaded { conversations: vec![row(ROOM, 3, 3)], ..Loaded::default() };
    let mut shell = Shell::with(&["a"], loaded);
    let mut app = App::default();
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    shell.open_stream(&opened(3));
    shell.store();
    let log: Vec<LogEvent> = (1..=4).map(|seq| event(seq, 1)).collect();
    shell.command(0, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
    // The read waits for a transaction. A message that arrives in the meantime is in the next one.
    shell.command(1, hello());
    shell.command(9, Command::More(TIMELINE, End::Older, 10));
    shell.writes.remove(0);
    shell.down(StreamType::Conversation, &log[3]);
    shell.handle(Event::Stored(Ok(())));
    while shell.done(9).is_none() {
        if let Some(Action::Read { call, query, .. }) = shell.actions.pop() {
            shell.handle(Event::Read { call, rows: Ok(rows(&log[..3], query)) });
        } else if !shell.writes.is_empty() {
            shell.writes.remove(0);
            shell.handle(Event::Stored(Ok(())));
        }
    }
    app.look(&mut shell);
    assert_eq!(app.seqs(), [1, 2, 3, 4]);
}

#[test]
fn an_offline_timeline_shows_stored_messages_and_then_fails() {
    let loaded = Loaded { conversations: vec![row(ROOM, 100, 50)], ..Loaded::default() };
    let mut shell = Shell::with(&["a"], loaded);
    let mut app = App::default();
    shell.command(0, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
    let log: Vec<LogEvent> = (51..=100).map(|seq| event(seq, 1)).collect();
    assert!(!more(&mut shell, &log, End::Older, 20).unwrap());
    app.look(&mut shell);
    assert_eq!(app.seqs(), (81..=100).collect::<Vec<_>>());
    assert!(!more(&mut shell, &log, End::Older, 100).unwrap());
    app.look(&mut shell);
    assert_eq!(app.seqs(), (51..=100).collect::<Vec<_>>());
    assert!(matches!(more(&mut shell, &log, End::Older, 20), Err(Error::Timeout(_))));
    assert_eq!(app.look(&mut shell).1, 0);
}
