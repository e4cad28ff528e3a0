//! A message becomes read only after it was on the screen.

use proptest::prelude::*;
use rove_client_core::client::{Answer, Command, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::feed::FeedState;
use rove_client_core::feed::timeline::{End, LINES};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, PostNo, Seq};
use rove_protocol::message::{Event, InboxLine, LineDetails, Unread, UnreadMention};
use rove_protocol::registry::{ContentType, EventKind, Role, StreamType};

use super::consent::group;
use super::feeds::TIMELINE;
use super::jumps::{World, about};
use super::shell::event;
use super::{BOB, ROOM};

fn counts(event: &Event) -> bool {
    event.kind == EventKind::Message && event.author == BOB && event.extensions.thread().is_none()
}

/// Returns a device with the events after `floor`, whose account has read up to `read`.
fn device(mut log: Vec<Event>, floor: usize, read: u64) -> World {
    let messages = log.iter().filter(|one| counts(one) && one.seq.0 > read).count() as u64;
    let reply = log.iter().find(|one| one.seq.0 > read && one.extensions.thread().is_some());
    let mentions =
        reply.map_or(Vec::new(), |one| vec![UnreadMention { seq: one.seq, thread: Seq(1), author: BOB }]).into();
    let head = Seq(log.len() as u64);
    let held = log.split_off(floor);
    let mut world = World::new(log, floor);
    for one in held {
        world.say(one);
    }
    let extensions = LineDetails { unread: Some(Unread { messages, mentions }), ..LineDetails::default() }.extensions();
    let line = InboxLine { role: Role::Member, head, read: Seq(read), extensions, ..group(Standing::Normal) };
    world.shell.down(StreamType::Inbox, &line);
    world.settle();
    world
}

fn open(world: &mut World, thread: Option<Seq>, items: usize, may_fetch: bool) {
    world.open(Shows::Unread(ROOM, thread));
    match world.run(Command::FindUnread { feed: TIMELINE, items, may_fetch }).unwrap() {
        Answer::Unread(Some(events)) => world.more(End::Older, items + events),
        _ => world.more(End::Newer, items),
    };
}

fn shown(world: &mut World) -> Vec<u64> {
    world.look().iter().map(|item| item.seq.unwrap().0).collect()
}

fn state(world: &mut World) -> FeedState {
    world.look();
    world.shell.client.feed_state(TIMELINE)
}

fn see(world: &mut World, thread: Option<Seq>, first: u64, last: u64) -> Answer {
    world.run(Command::MarkSeen(ROOM, thread, (Seq(first), Seq(last)))).unwrap()
}

fn read(world: &World) -> u64 {
    world.shell.client.conversation(ROOM).unwrap().row.read.0
}

fn messages(count: u64) -> Vec<Event> {
    (1..=count).map(|seq| event(seq, 1)).collect()
}

proptest! {
    #[test]
    fn screens_in_any_order_read_exactly_what_follows_without_a_gap(
        kinds in prop::collection::vec(0..5u8, 40),
        floor in 0..40usize,
        start in 1..40u64,
        items in 1..12usize,
        screens in prop::collection::vec((any::<prop::sample::Index>(), 0..6usize), 1..20),
    ) {
        let log = (1..).zip(kinds).map(|(seq, kind)| match kind {
            0 if seq % 39 != 1 => about(seq, EventKind::Reaction, Seq(1)),
            1 if seq < 40 => Event { author: AccountId(1), post_no: PostNo(0), ..event(seq, 1) },
            _ => event(seq, 1),
        });
        let mut world = device(log.collect(), floor, start);
        let unread = |world: &World| -> Vec<u64> {
            world.log.iter().filter(|one| counts(one) && one.seq.0 > read(world)).map(|one| one.seq.0).collect()
        };
        let mut expected = unread(&world);
        open(&mut world, None, items, true);
        world.settle();
        prop_assert!(shown(&mut world)[0] <= expected[0]);
        while !world.more(End::Newer, items) {}
        let all = shown(&mut world);
        for (index, rows) in screens {
            let top = index.index(all.len());
            let first = all[top];
            let last = all[(top + rows).min(all.len() - 1)];
            let follows = expected.first().is_none_or(|next| first <= *next);
            expected.retain(|seq| !follows || *seq > last);
            prop_assert_eq!(see(&mut world, None, first, last), Answer::Seen(follows, None));
            prop_assert_eq!(&unread(&world), &expected);
        }
    }
}

#[test]
fn a_device_that_cannot_fetch_the_first_unread_message_reads_nothing() {
    let mut world = device(messages(60), 40, 5);
    open(&mut world, None, 3, false);
    assert_eq!(shown(&mut world), [41, 42, 43]);
    assert_eq!((see(&mut world, None, 41, 43), read(&world)), (Answer::Seen(false, None), 5));
}

#[test]
fn reading_stops_before_a_message_that_is_not_decrypted() {
    let mut log = messages(6);
    log[3].content_type = ContentType::Mls;
    let mut world = device(log, 0, 1);
    open(&mut world, None, 10, true);
    assert_eq!((see(&mut world, None, 1, 6), read(&world)), (Answer::Seen(false, None), 3));
}

#[test]
fn a_burst_does_not_push_unseen_messages_out_of_a_full_timeline() {
    let mut world = device(messages(3), 0, 3);
    open(&mut world, None, 10, true);
    for seq in 4..=LINES as u64 {
        world.say(event(seq, 1));
    }
    world.look();
    world.say(event(LINES as u64 + 1, 1));
    assert_eq!(world.shell.client.timeline_changes(TIMELINE).len(), 1, "the app must learn of it");
    assert!(!state(&mut world).is_newest);
    assert_eq!(shown(&mut world)[..4], [1, 2, 3, 4]);
}

#[test]
fn a_long_thread_opens_at_its_unread_reply_and_is_marked_near_its_end() {
    let mut log = messages(200);
    let root = Some(Seq(1));
    for reply in &mut log[1..] {
        (reply.refers_to, reply.extensions) = (Seq(1), Extensions::default().with_thread(root));
    }
    let mut world = device(log, 0, 49);
    open(&mut world, root, 20, true);
    assert_eq!(shown(&mut world), (41..=60).collect::<Vec<_>>());
    assert_eq!(state(&mut world).first_unread, Some(Seq(50).into()));
    assert_eq!(see(&mut world, root, 45, 60), Answer::Seen(true, None));
    world.more(End::Newer, 200);
    assert_eq!(see(&mut world, root, 190, 200), Answer::Seen(false, None));
    assert_eq!(see(&mut world, root, 61, 150), Answer::Seen(true, None));
    assert_eq!(see(&mut world, root, 151, 190), Answer::Seen(true, Some(Seq(190))));
}

#[test]
fn the_first_unread_message_is_not_own_and_stays_when_it_is_read() {
    for floor in [0, 20] {
        let mut log = messages(30);
        log[5] = Event { author: AccountId(1), post_no: PostNo(0), ..event(6, 1) };
        let mut world = device(log, floor, 5);
        open(&mut world, None, 4, true);
        assert_eq!(state(&mut world).first_unread, Some(Seq(7).into()));
        see(&mut world, None, 6, 9);
        assert_eq!((read(&world), state(&mut world).first_unread), (9, Some(Seq(7).into())));
        world.say(Event { kind: EventKind::Deletion, refers_to: Seq(7), ..event(31, 0) });
        assert_eq!(state(&mut world).first_unread, Some(Seq(8).into()), "the next one replaces a deleted one");
    }
}

#[test]
fn a_full_timeline_has_older_items_again_when_it_drops_its_first_one() {
    let mut world = World::new(messages(LINES as u64), 0);
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 10);
    assert!(state(&mut world).has_older);
    world.more(End::Older, LINES);
    assert!(!state(&mut world).has_older);
    world.say(event(LINES as u64 + 1, 1));
    assert!(state(&mut world).has_older);
}
