//! An edit replaces a text on the screen in one step, and the store does not wait for it.

use rove_client_core::client::{Command, Event as Input, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::feed::timeline::End;
use rove_protocol::ids::{MessageId, Seq};
use rove_protocol::message::{Body as _, Event, InboxLine, InboxSynced, JournalHead, Page};
use rove_protocol::registry::{ErasureKind, EventKind, LineExtension, StreamType};

use super::ROOM;
use super::consent::room;
use super::deliveries::{line, synced, wait};
use super::erasures::{answer, erased, tell};
use super::jumps::World;
use super::shell::{Shell, event, welcome};

fn edit(seq: u64, bytes: usize) -> Event {
    Event { kind: EventKind::Edit, refers_to: Seq(1), ..event(seq, bytes) }
}

fn listed(shell: &Shell) -> String {
    room(shell).last.unwrap().text().unwrap_or_default().to_owned()
}

/// Returns the text in the list, and that in the timeline.
fn texts(world: &mut World) -> [String; 2] {
    [listed(&world.shell), world.look()[0].text().unwrap_or_default().to_owned()]
}

/// Returns a device that shows "x", and has learned of an edit only from the journal.
fn overtaken() -> World {
    let mut world = World::new(Vec::new(), 0);
    world.shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
    world.say(event(1, 1));
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 9);
    tell(&mut world.shell, ROOM, &event(1, 1), Some((2, 2)));
    assert_eq!(answer(&mut world.shell, 2, ErasureKind::Edited), 1);
    assert_eq!(texts(&mut world), ["x"; 2]);
    world
}

/// Lists "x", and then announces an edit that is too long for the inbox.
fn awaiting_a_long_edit(mut shell: Shell) -> Shell {
    tell(&mut shell, ROOM, &event(1, 1), None);
    let mut entry = InboxLine { event: None, read: Seq(2), ..line(ROOM, 3, Standing::Normal, &edit(2, 2)) };
    let journal = JournalHead::new(MessageId(2), MessageId(0)).encode_body();
    entry.extensions = entry.extensions.with(LineExtension::Erasures.0, journal.into());
    shell.down(StreamType::Inbox, &entry);
    answer(&mut shell, 2, ErasureKind::Edited);
    shell
}

#[test]
fn an_old_text_waits_longer_for_its_edit_on_a_slow_link() {
    for (round_trip_ms, shown) in [(50, ""), (3_000, "x")] {
        let mut shell = Shell::new(&["a"]);
        shell.command(0, Command::Start);
        shell.now_ms += 2 * round_trip_ms;
        shell.handle(Input::Connected { connection: shell.connections[0].0, early: None });
        shell.now_ms += round_trip_ms;
        shell.down(StreamType::Control, &welcome(&[]));
        shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
        let mut shell = awaiting_a_long_edit(shell);
        wait(&mut shell, 4_000);
        assert_eq!(listed(&shell), shown, "{round_trip_ms}");
    }
}

#[test]
fn only_the_list_keeps_the_old_text_until_a_long_edit_is_fetched() {
    let mut shell = awaiting_a_long_edit(synced());
    assert_eq!(listed(&shell), "x");
    assert!(erased(&mut shell)[0].apply(&event(1, 1)).unwrap().body.is_empty());
    let stored = shell.client.conversation(ROOM).unwrap().row.last_event.clone();
    assert!(Event::decode_body(stored).unwrap().body.is_empty());
    shell.down(StreamType::Fetch, &edit(2, 2));
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(2), last: Seq(2), head: Seq(2) });
    assert_eq!(listed(&shell), "xx");
}

#[test]
fn an_edit_that_has_lost_its_own_text_changes_nothing() {
    let mut world = overtaken();
    for (next, shown) in [
        (edit(2, 2).erased().unwrap(), "x"),
        (edit(3, 3), "xxx"),
        (edit(4, 4).erased().unwrap(), "xxx"),
        (edit(5, 5), "xxxxx"),
    ] {
        world.say(next);
        assert_eq!(texts(&mut world), [shown; 2]);
    }
}

#[test]
fn rove_6_14_4_an_old_text_goes_also_if_its_edit_does_not_come() {
    let ends: [fn(&mut Shell); 3] = [
        |shell| wait(shell, 3_000),
        |shell| shell.command(0, Command::Pause),
        |shell| shell.down(StreamType::Conversation, &Event { kind: EventKind::Deletion, ..edit(2, 0) }),
    ];
    for (number, end) in ends.into_iter().enumerate() {
        let mut world = overtaken();
        end(&mut world.shell);
        assert_eq!(texts(&mut world), [""; 2], "{number}");
    }
    for kind in [ErasureKind::Deleted, ErasureKind::EditedUnseen] {
        let mut world = overtaken();
        tell(&mut world.shell, ROOM, &event(1, 1), Some((3, 3)));
        answer(&mut world.shell, 3, kind);
        assert_eq!(texts(&mut world), [""; 2], "{kind}");
    }
}
