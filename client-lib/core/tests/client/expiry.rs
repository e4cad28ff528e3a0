//! Disappearing messages.

use rove_client_core::client::{Answer, Command, Event as Input, Shows};
use rove_client_core::clock::StoredClock;
use rove_client_core::feed::timeline::End;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Event, Welcome};
use rove_protocol::registry::{EventKind, PostExtension, Setting, StreamType};

use super::ROOM;
use super::jumps::World;
use super::shell::{Shell, event, opened, welcome};

/// Returns a message for everyone that expires at 1,100 ms. The shell's clock begins at 1,000 ms.
fn brief(seq: u64, thread: Option<Seq>) -> Event {
    let extensions = Extensions::default().with_expiry(Some(1)).with_thread(thread);
    Event { time_ms: 100, extensions: extensions.with_flag(PostExtension::Everyone, thread.is_none()), ..event(seq, 1) }
}

/// Returns whether the client erases a message at this time.
fn erases_at(shell: &mut Shell, now_ms: u64) -> bool {
    shell.now_ms = now_ms;
    shell.handle(Input::Woke);
    shell.writes.iter().flat_map(|changes| changes.iter()).any(|change| matches!(change, Change::Erase { .. }))
}

#[test]
fn a_message_leaves_feed_list_numbers_and_store_at_its_time() {
    let mut world = World::new(vec![event(1, 1)], 0);
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 9);
    world.run(Command::MarkRead(ROOM, Seq(1).into())).unwrap();
    world.say(brief(2, None));
    world.say(brief(3, Some(Seq(1))));
    let state = |world: &mut World| {
        let items = world.look();
        let client = &world.shell.client;
        let summary = client.summary(client.conversation(ROOM).unwrap(), 0);
        (
            items.len(),
            items[0].replies.is_some(),
            summary.last.and_then(|last| last.seq),
            summary.unread,
            summary.mentions,
        )
    };
    assert!(!erases_at(&mut world.shell, 1_099));
    assert_eq!((state(&mut world), world.shell.client.next_wake_ms()), ((2, true, Some(Seq(2)), 1, 1), Some(1_100)));
    assert!(erases_at(&mut world.shell, 1_100));
    world.settle();
    assert_eq!(state(&mut world), (1, false, Some(Seq(1)), 0, 0));
    let shown = world.run(Command::Timeline(ROOM, Seq(u64::MAX), 1));
    assert!(matches!(shown, Ok(Answer::Timeline(items)) if items[0].seq == Some(Seq(1))));
}

#[test]
fn a_message_that_is_not_stored_leaves_its_feed() {
    let mut world = World::new(vec![brief(1, None), event(2, 1)], 2);
    world.open(Shows::TimelineAt(ROOM, Seq(1)));
    world.more(End::Newer, 9);
    assert_eq!(world.look().len(), 2);
    assert!(!erases_at(&mut world.shell, 1_100));
    assert_eq!(world.look().len(), 1);
}

#[test]
fn a_restarted_client_erases_without_a_connection() {
    let clock = StoredClock { confirmed_ms: 500, boot: 1, uptime_ms: 500 };
    let mut shell =
        Shell::with(&["a"], Loaded { clock, expiring: [(1_100, ROOM, Seq(1))].into(), ..Loaded::default() });
    assert_eq!([1_099, 1_100].map(|now_ms| erases_at(&mut shell, now_ms)), [false, true]);
}

#[test]
fn a_device_whose_clock_is_ahead_uses_the_time_of_the_server() {
    let mut world = World::with(Vec::new(), 0, &Welcome { server_time_ms: 900, ..welcome(&[]) });
    world.say(brief(1, None));
    assert_eq!([1_199, 1_200].map(|now_ms| erases_at(&mut world.shell, now_ms)), [false, true]);
}

#[test]
#[cfg_attr(not(feature = "encryption"), ignore = "needs the feature `encryption`")]
fn an_early_welcome_delays_no_timer_of_an_encrypted_conversation() {
    let mut row = ConversationRow::new(ROOM);
    row.settings.set(Setting::Encrypted.to(&true));
    let mut shell = Shell::with_encryption(Loaded { conversations: vec![row], ..Loaded::default() });
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.handle(Input::Connected { connection: shell.connections[0].0, early: None });
    shell.down(StreamType::Control, &Welcome { server_time_ms: 1, ..welcome(&[]) });
    shell.open_stream(&opened(0));
    shell.down(StreamType::Conversation, &Event { time_ms: 1_000, ..brief(1, None) });
    shell.store();
    assert_eq!([1_999, 2_000].map(|now_ms| erases_at(&mut shell, now_ms)), [false, true]);
}

#[test]
fn an_edit_is_erased_on_a_device_without_its_message() {
    let mut world = World::new(vec![brief(1, None)], 1);
    world.say(Event { kind: EventKind::Edit, refers_to: Seq(1), ..brief(2, None) });
    assert_eq!([1_099, 1_100].map(|now_ms| erases_at(&mut world.shell, now_ms)), [false, true]);
}

#[test]
fn an_expired_root_leaves_an_item_until_its_last_reply_expires() {
    let mut world = World::new(vec![brief(1, None), Event { time_ms: 200, ..brief(2, Some(Seq(1))) }], 0);
    let mut shown_at = |now_ms, opens| {
        erases_at(&mut world.shell, now_ms);
        if opens {
            world.open(Shows::Timeline(ROOM));
            world.more(End::Older, 9);
        }
        world.look().iter().map(|item| (item.text().is_some(), item.replies.is_some())).collect::<Vec<_>>()
    };
    assert_eq!(shown_at(1_099, true), [(true, true)]);
    assert_eq!([shown_at(1_100, false), shown_at(1_101, true)], [[(false, true)]; 2]);
    assert_eq!(shown_at(1_200, false), []);
}
