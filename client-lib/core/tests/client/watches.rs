//! Feeds of single messages.

use rove_client_core::client::{Action, Answer, Command, Event as Input, FeedId};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::error::Error;
use rove_client_core::feed::watch::{MessageWatch, MessageWatches, WatchedMessage};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::Seq;
use rove_protocol::message::Event;
use rove_protocol::registry::{ErasureKind, ErrorCode, EventKind, StreamType};

use super::consent::direct;
use super::deliveries::synced;
use super::erasures::{answer, tell};
use super::jumps::World;
use super::shell::{Shell, event};
use super::{BOB, ROOM, hello};

const FEED: FeedId = FeedId(77);

/// The app's copy of the feed.
struct WatchList(Vec<WatchedMessage>);

impl WatchList {
    fn open(shell: &mut Shell, watches: &[MessageWatch]) -> Self {
        shell.command(0, Command::WatchMessages(FEED, MessageWatches::new(watches.to_vec()).unwrap()));
        Self(Vec::new())
    }

    /// Returns the index and the text of each entry.
    fn look(&mut self, shell: &mut Shell) -> Vec<(usize, &str)> {
        let was_told = shell.actions.extract_if(.., |action| matches!(action, Action::ListUpdated)).count() > 0;
        for change in shell.client.watched_changes(FEED) {
            assert!(was_told, "the app was not told of a change");
            change.apply(&mut self.0);
        }
        let entries = self.0.iter();
        entries.map(|one| (one.index, one.item.as_ref().map_or("gone", |it| it.text().unwrap_or("deleted")))).collect()
    }
}

fn edit(seq: u64, message: u64) -> Event {
    Event { kind: EventKind::Edit, refers_to: Seq(message), ..event(seq, 3) }
}

fn deletion(seq: u64, message: u64) -> Event {
    Event { kind: EventKind::Deletion, refers_to: Seq(message), ..event(seq, 0) }
}

fn wake_at(shell: &mut Shell, now_ms: u64) {
    shell.now_ms = now_ms;
    shell.handle(Input::Woke);
}

fn lose_connection(shell: &mut Shell) {
    let connection = shell.client.session_id().unwrap();
    shell.handle(Input::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: true });
}

#[test]
fn edits_and_deletions_arrive_whether_or_not_the_store_has_the_message() {
    for floor in 0..=2 {
        let mut world = World::new(vec![event(1, 1), event(2, 2)], floor);
        let mut list = WatchList::open(&mut world.shell, &[2, 1].map(|seq| MessageWatch::new(ROOM, Seq(seq))));
        world.settle();
        assert_eq!(list.look(&mut world.shell), [(0, "xx"), (1, "x")]);
        world.say(edit(3, 1));
        world.say(deletion(4, 2));
        world.settle();
        assert_eq!(list.look(&mut world.shell), [(0, "deleted"), (1, "xxx")]);
    }
}

#[test]
fn a_copy_is_loaded_only_after_a_change_which_may_precede_the_feed() {
    let mut world = World::new(vec![event(1, 1), event(2, 1), event(3, 1)], 3);
    world.say(edit(4, 3));
    let mut list = WatchList::open(&mut world.shell, &[1, 2, 3].map(|seq| MessageWatch::of_copy(ROOM, Seq(seq), None)));
    world.settle();
    assert_eq!(list.look(&mut world.shell), [(2, "xxx")]);
    world.say(deletion(5, 1));
    world.settle();
    assert_eq!(list.look(&mut world.shell), [(0, "deleted"), (2, "xxx")]);
    world.shell.command(0, Command::CloseFeed(FEED));
    world.say(edit(6, 2));
    assert_eq!(world.settle(), 0);
}

#[test]
fn messages_outside_of_the_store_expire_at_their_time() {
    let brief = Event { time_ms: 100, extensions: Extensions::default().with_expiry(Some(1)), ..event(1, 1) };
    let mut world = World::new(vec![brief, event(2, 1)], 2);
    let watches = [MessageWatch::new(ROOM, Seq(1)), MessageWatch::of_copy(ROOM, Seq(2), Some(1_100))];
    let mut list = WatchList::open(&mut world.shell, &watches);
    world.settle();
    wake_at(&mut world.shell, 1_099);
    assert_eq!(list.look(&mut world.shell), [(0, "x")]);
    assert_eq!(world.shell.client.next_wake_ms(), Some(1_100));
    wake_at(&mut world.shell, 1_100);
    assert_eq!(list.look(&mut world.shell), [(0, "gone"), (1, "gone")]);
}

#[test]
fn the_journal_removes_a_watched_text_although_the_load_fails() {
    let mut shell = synced();
    tell(&mut shell, ROOM, &event(5, 5), None);
    let mut list = WatchList::open(&mut shell, &[MessageWatch::of_copy(ROOM, Seq(1), None)]);
    tell(&mut shell, ROOM, &event(7, 5), Some((2, 0)));
    assert_eq!(list.look(&mut shell), []);
    assert_eq!(answer(&mut shell, 2, ErasureKind::Deleted), 1);
    lose_connection(&mut shell);
    for second in 2..60 {
        wake_at(&mut shell, second * 1_000);
    }
    assert_eq!(list.look(&mut shell), [(0, "gone")]);
}

#[test]
fn a_failed_load_is_repeated_after_a_pause() {
    let mut world = World::new(vec![event(1, 1)], 0);
    let mut list = WatchList::open(&mut world.shell, &[MessageWatch::new(ROOM, Seq(1))]);
    world.shell.store();
    let read = world.shell.actions.extract_if(.., |action| matches!(action, Action::Read { .. })).next();
    let Some(Action::Read { call, .. }) = read else { panic!("no read") };
    world.shell.handle(Input::Read { call, rows: Err(Error::timeout("reading")) });
    world.settle();
    assert_eq!(list.look(&mut world.shell), []);
    wake_at(&mut world.shell, 6_000);
    world.settle();
    assert_eq!(list.look(&mut world.shell), [(0, "x")]);
}

#[test]
fn a_message_that_is_ahead_of_the_list_is_awaited() {
    let mut world = World::new(vec![event(1, 1)], 0);
    let mut list = WatchList::open(&mut world.shell, &[0, 2].map(|seq| MessageWatch::new(ROOM, Seq(seq))));
    assert_eq!(world.settle(), 0);
    assert_eq!(list.look(&mut world.shell), [(0, "gone")]);
    world.say(event(2, 2));
    world.settle();
    assert_eq!(list.look(&mut world.shell), [(0, "gone"), (1, "xx")]);
}

#[test]
fn a_queued_message_is_shown_until_it_is_cancelled() {
    let mut world = World::new(Vec::new(), 0);
    lose_connection(&mut world.shell);
    let Ok(Answer::Queued(item, _)) = world.run(hello()) else { panic!("not queued") };
    let mut list = WatchList::open(&mut world.shell, &[MessageWatch::new(ROOM, item)]);
    assert_eq!(list.look(&mut world.shell), [(0, "hello")]);
    world.run(Command::Cancel(ROOM, item)).unwrap();
    assert_eq!(list.look(&mut world.shell), [(0, "gone")]);
}

#[test]
fn a_feed_has_a_limit() {
    let is_valid = |count| MessageWatches::new(vec![MessageWatch::new(ROOM, Seq(1)); count]).is_ok();
    assert!(is_valid(MessageWatch::LIMIT) && !is_valid(MessageWatch::LIMIT + 1));
}

#[test]
fn a_block_hides_a_watched_text_until_it_ends() {
    let mut world = World::new(vec![event(1, 1)], 0);
    let mut list = WatchList::open(&mut world.shell, &[MessageWatch::of_copy(ROOM, Seq(1), None)]);
    for (standing, text) in [(Standing::Blocked(BOB), "deleted"), (Standing::Normal, "x")] {
        world.shell.down(StreamType::Inbox, &direct(standing));
        world.settle();
        assert_eq!(list.look(&mut world.shell), [(0, text)]);
    }
}
