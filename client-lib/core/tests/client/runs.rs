//! Timelines of logs with long runs of events that make no item.

use proptest::prelude::*;
use rove_client_core::client::{Answer, Command, Event as Input, Shows};
use rove_client_core::feed::timeline::End;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Body as _, Event, Settings};
use rove_protocol::registry::{ErrorCode, EventKind, PostExtension, Setting};

use super::ROOM;
use super::deliveries::{session, wait};
use super::feeds::TIMELINE;
use super::jumps::{World, about};
use super::shell::event;

/// Returns a log with a message before each run, and one at the end. A run is a sort and a length.
fn log(runs: &[(u8, u64)]) -> Vec<Event> {
    let mut log = vec![event(1, 1)];
    for (sort, length) in runs {
        let message = Seq(log.len() as u64);
        log.extend((message.0 + 1..=message.0 + length).map(|seq| match sort {
            0 => about(seq, EventKind::Edit, message),
            1 if (seq - message.0) % 2 == 1 => about(seq, EventKind::Reaction, message),
            1 => about(seq, EventKind::Deletion, Seq(seq - 1)),
            2 => Event { extensions: Extensions::default().with_thread(Some(message)), ..event(seq, 1) },
            4 => {
                let changed = Settings { fields: vec![Setting::Data.to_text("1")].into() }.encode_body();
                let extensions = Extensions::default().with(PostExtension::Settings.0, changed.into());
                Event { kind: EventKind::SettingsChanged, extensions, ..event(seq, 0) }
            }
            _ => about(seq, EventKind::Void, Seq(0)),
        }));
        log.push(event(message.0 + length + 1, 1));
    }
    log
}

/// Returns whether the feed has reached its end, and the number of fetches.
fn load(world: &mut World, end: End, items: usize) -> (bool, usize) {
    world.shell.command(9, Command::More(TIMELINE, end, items));
    let fetches = world.settle();
    (world.shell.done(9).unwrap().unwrap() == Answer::End(true), fetches)
}

#[test]
fn the_first_list_gets_the_messages_before_1200_edits() {
    for is_interrupted in [false, true] {
        let mut world = World::new(log(&[(0, 0), (0, 1_200)]), 203);
        world.open(Shows::Timeline(ROOM));
        world.more(End::Older, 50);
        assert_eq!(world.look().len(), 1, "the stored items do not wait for the server");
        if is_interrupted {
            let connection = world.shell.connections[0].0;
            world.shell.handle(Input::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: true });
            world.shell.fetches.clear();
            world.settle();
            wait(&mut world.shell, 2_000);
            session(&mut world.shell);
        }
        world.settle();
        assert_eq!(world.look().iter().map(|item| item.text().unwrap()).collect::<Vec<_>>(), ["x", "1202", "x"]);
    }
}

#[test]
fn a_very_long_run_is_fetched_only_as_far_as_the_app_asks() {
    let mut world = World::new(log(&[(3, 20_000)]), 19_002);
    for fetches in [31, 0] {
        world.open(Shows::Timeline(ROOM));
        assert_eq!(load(&mut world, End::Older, 50), (false, fetches));
    }
    assert!(load(&mut world, End::Older, 50).0);
    assert_eq!(world.look().len(), 2);
}

#[test]
fn a_first_list_of_large_messages_keeps_the_newest() {
    let mut world = World::new((1..=400).map(|seq| event(seq, 16_000)).collect(), 390);
    world.open(Shows::Timeline(ROOM));
    load(&mut world, End::Older, 300);
    let items = world.look();
    assert!(items.len() > 10 && items.last().unwrap().seq == Some(Seq(400)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn each_load_brings_as_many_items_as_the_app_asks_for(
        runs in prop::collection::vec((0..5u8, prop_oneof![0..3u64, 0..90u64]), 1..12),
        floor in any::<prop::sample::Index>(), items in 1..6usize, way in 0..3u8,
    ) {
        let log = log(&runs);
        let (shows, end) = match way {
            0 => (Shows::Timeline(ROOM), End::Older),
            1 => (Shows::TimelineAt(ROOM, Seq(log.len() as u64 + 1)), End::Older),
            _ => (Shows::TimelineAt(ROOM, Seq(1)), End::Newer),
        };
        let floor = floor.index(log.len());
        let mut world = World::new(log, floor);
        let all = world.expected(|item| item.thread.is_none());
        world.open(shows);
        for page in 1..=all.len().div_ceil(items) {
            load(&mut world, end, items);
            let count = all.len().min(page * items);
            let expected = if end == End::Older { &all[all.len() - count..] } else { &all[..count] };
            prop_assert_eq!(world.look(), expected);
        }
    }
}
