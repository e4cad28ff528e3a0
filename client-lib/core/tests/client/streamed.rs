//! Messages that a backend sends in pieces.

use rove_client_core::client::{Command, Event, FeedId, Filter, Shows, streamed_changes};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::feed::Change;
use rove_client_core::messages::streamed::StreamedMessage;
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits::STREAMED_IDLE_MS;
use rove_protocol::message::{
    ConversationUp, Event as LogEvent, Message as _, Opened, StopStreamed, StreamedInfo, StreamedList, StreamedText,
    WatchStreamed,
};
use rove_protocol::registry::{ErrorCode, StreamMode, StreamType};

use super::shell::{BOB, ROOM, Shell, event, opened, welcome};

const FEED: FeedId = FeedId(7);
const ANSWER: WriterId = WriterId([9; 16]);

fn watching(loaded: Loaded) -> Shell {
    let mut shell = Shell::in_room_of(loaded);
    shell.command(0, Command::WatchStreamed(FEED, ROOM));
    assert_eq!(look(&mut shell), Some(Vec::new()));
    shell
}

/// Returns a client that shows the streamed text "Héllo".
fn reading() -> Shell {
    let mut shell = watching(Loaded::default());
    list(&mut shell, 0, &[info(false)]);
    piece(&mut shell, 0, "Hé");
    piece(&mut shell, 3, "llo");
    assert_eq!(texts(&mut shell).unwrap(), ["Héllo"]);
    shell
}

fn info(stopping: bool) -> StreamedInfo {
    StreamedInfo::new(ANSWER, BOB, 5, Seq(0), Seq(0), true, stopping)
}

fn list(shell: &mut Shell, head: u64, messages: &[StreamedInfo]) {
    shell.down(StreamType::Conversation, &StreamedList::new(Seq(head), messages.to_vec().into()));
}

fn piece(shell: &mut Shell, offset: u32, text: &str) {
    shell.down(StreamType::Conversation, &StreamedText::new(0, offset, text.to_owned()));
}

/// Returns the list of the feed, if it has changed.
fn look(shell: &mut Shell) -> Option<Vec<StreamedMessage>> {
    let Change::Reset(list) = streamed_changes(&mut shell.client, FEED).pop()? else { panic!("a part of the list") };
    Some(list)
}

fn texts(shell: &mut Shell) -> Option<Vec<String>> {
    Some(look(shell)?.into_iter().map(|message| message.text).collect())
}

fn sent(shell: &mut Shell) -> Vec<ConversationUp> {
    std::mem::take(&mut shell.streamed)
}

fn watch(watch: bool) -> ConversationUp {
    ConversationUp::WatchStreamed(WatchStreamed::new(watch))
}

fn disconnect(shell: &mut Shell) {
    let connection = shell.client.session_id().unwrap();
    shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: true });
}

fn connect(shell: &mut Shell) {
    shell.now_ms += 2_000;
    shell.handle(Event::Woke);
    shell.enter_room(welcome(&[]).to_frame(), 0);
}

#[test]
fn a_stream_is_watched_from_the_first_feed_to_the_last() {
    let mut shell = watching(Loaded::default());
    shell.command(0, Command::WatchStreamed(FeedId(8), ROOM));
    shell.command(0, Command::CloseFeed(FEED));
    assert_eq!(sent(&mut shell), [watch(true)]);
    shell.command(0, Command::CloseFeed(FeedId(8)));
    assert_eq!(sent(&mut shell), [watch(false)]);
}

#[test]
fn a_piece_changes_no_other_feed_and_not_the_store() {
    let mut shell = reading();
    shell.command(0, Command::OpenFeed(FeedId(1), Shows::Conversations(Filter::All, 10)));
    shell.command(0, Command::OpenFeed(FeedId(2), Shows::Timeline(ROOM)));
    shell.store();
    shell.client.list_changes(FeedId(1), 0);
    shell.client.timeline_changes(FeedId(2));
    piece(&mut shell, 6, " **you**");
    assert!(look(&mut shell).unwrap()[0].spans[1].style.bold);
    assert!(shell.client.list_changes(FeedId(1), 0).is_empty() && shell.client.timeline_changes(FeedId(2)).is_empty());
    assert!(shell.writes.is_empty());
}

#[test]
fn a_text_that_is_sent_again_neither_blinks_nor_shrinks() {
    let mut shell = reading();
    disconnect(&mut shell);
    sent(&mut shell);
    connect(&mut shell);
    assert_eq!(sent(&mut shell), [watch(true)]);
    list(&mut shell, 0, &[info(false)]);
    piece(&mut shell, 0, "H");
    assert_eq!(texts(&mut shell), None);
    piece(&mut shell, 1, "éllo!");
    assert_eq!(texts(&mut shell).unwrap(), ["Héllo!"]);
    piece(&mut shell, 1, "i");
    assert_eq!(texts(&mut shell).unwrap(), ["Hi"]);
}

#[test]
fn a_misplaced_piece_ends_the_session() {
    for (index, offset) in [(0, 7), (0, 2), (1, 0)] {
        let mut shell = reading();
        shell.down(StreamType::Conversation, &StreamedText::new(index, offset, "x".to_owned()));
        assert_eq!((shell.client.session_id(), texts(&mut shell)), (None, None));
    }
}

#[test]
fn the_event_ends_its_message_and_no_late_list_brings_it_back() {
    let mut shell = reading();
    shell.down(StreamType::Conversation, &LogEvent { writer: ANSWER, ..event(1, 1) });
    assert_eq!(look(&mut shell), Some(Vec::new()));
    shell.down(StreamType::Conversation, &event(2, 1));
    list(&mut shell, 0, &[info(true)]);
    piece(&mut shell, 6, "late");
    assert_eq!(look(&mut shell), None);
    assert!(shell.client.session_id().is_some());
}

#[test]
fn an_omitted_message_stays_until_the_cursor_has_the_head() {
    let mut shell = reading();
    list(&mut shell, 2, &[]);
    shell.down(StreamType::Conversation, &event(1, 1));
    assert_eq!(look(&mut shell), None);
    shell.down(StreamType::Conversation, &event(2, 1));
    assert_eq!(look(&mut shell), Some(Vec::new()));
}

#[test]
fn a_message_is_abandoned_after_a_minute_without_a_stream() {
    let mut shell = reading();
    disconnect(&mut shell);
    shell.now_ms += STREAMED_IDLE_MS - 1;
    shell.handle(Event::Woke);
    assert_eq!((look(&mut shell), shell.client.next_wake_ms()), (None, Some(shell.now_ms + 1)));
    shell.now_ms += 1;
    shell.handle(Event::Woke);
    assert_eq!(look(&mut shell), Some(Vec::new()));
}

#[test]
fn a_stop_is_repeated_until_the_list_has_it() {
    let mut shell = reading();
    let stop = ConversationUp::StopStreamed(StopStreamed::new(ANSWER));
    sent(&mut shell);
    shell.command(0, Command::StopStreamed(ROOM, "09".repeat(16)));
    assert!(look(&mut shell).unwrap()[0].is_stopping);
    assert_eq!(sent(&mut shell), std::slice::from_ref(&stop));
    for (is_stopping, expected) in [(false, vec![watch(true), stop]), (true, vec![watch(true)])] {
        disconnect(&mut shell);
        connect(&mut shell);
        list(&mut shell, 0, &[info(is_stopping)]);
        assert_eq!(sent(&mut shell), expected);
    }
}

#[test]
fn a_stop_is_repeated_when_a_lost_message_comes_back() {
    let mut shell = reading();
    shell.command(0, Command::StopStreamed(ROOM, "09".repeat(16)));
    list(&mut shell, 0, &[]);
    assert_eq!(look(&mut shell), Some(Vec::new()));
    sent(&mut shell);
    list(&mut shell, 0, &[info(false)]);
    assert_eq!(sent(&mut shell), [ConversationUp::StopStreamed(StopStreamed::new(ANSWER))]);
}

#[test]
fn a_feed_that_opens_again_takes_the_pieces_of_its_predecessor() {
    let mut shell = reading();
    shell.command(0, Command::CloseFeed(FEED));
    shell.command(0, Command::WatchStreamed(FEED, ROOM));
    piece(&mut shell, 6, "!");
    assert_eq!(look(&mut shell), Some(Vec::new()), "the message may have ended");
    list(&mut shell, 0, &[info(false)]);
    assert_eq!(texts(&mut shell).unwrap(), ["Héllo!"]);
}

#[test]
fn blocked_authors_and_encrypted_conversations_show_nothing() {
    let direct = ConversationRow { standing: Standing::Blocked(BOB), ..ConversationRow::new(ConversationId([8; 16])) };
    let blocking = watching(Loaded { conversations: vec![direct], ..Loaded::default() });
    let mut encrypted = watching(Loaded::default());
    disconnect(&mut encrypted);
    encrypted.now_ms += 2_000;
    encrypted.handle(Event::Woke);
    encrypted.welcome(&[]);
    encrypted.open_stream(&Opened { mode: StreamMode::Encrypted, ..opened(0) });
    for mut shell in [blocking, encrypted] {
        list(&mut shell, 0, &[info(false)]);
        piece(&mut shell, 0, "Hello");
        assert_eq!(look(&mut shell), None);
    }
}
