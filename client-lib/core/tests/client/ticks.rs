//! A tick speaks of the members who could see the message.

use rove_client_core::client::Shows;
use rove_client_core::conversation::consent::Standing;
use rove_client_core::feed::Change;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::Tick::{self, Delivered, Read, Stored};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, PostNo, Seq};
use rove_protocol::message::{Body as _, Event, InboxLine, MemberChange, MembersChanged, Receipt};
use rove_protocol::registry::{EventKind, Role, StreamType};

use super::deliveries::line;
use super::feeds::TIMELINE;
use super::jumps::World;
use super::shell::event;
use super::{BOB, ROOM, hello};

const CARLA: AccountId = AccountId(77);

fn own(seq: u64) -> Event {
    Event { author: AccountId(1), post_no: PostNo(0), ..event(seq, 1) }
}

fn becomes(seq: u64, account: AccountId, role: Role) -> Event {
    let body = MembersChanged { changes: vec![MemberChange { account, role }].into() }.encode_body().into();
    Event { kind: EventKind::MembersChanged, body, ..event(seq, 0) }
}

fn count(world: &mut World, members: u32, head: u64) {
    let entry = InboxLine { event: None, ..line(ROOM, members, Standing::Normal, &event(head, 1)) };
    world.shell.down(StreamType::Inbox, &entry);
}

fn group(members: u32, log: Vec<Event>) -> World {
    let head = log.len() as u64;
    let mut world = World::new(log, 0);
    count(&mut world, members, head);
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 9);
    world
}

fn receipt(world: &mut World, account: AccountId, delivered: u64, read: u64) {
    world.shell.down(StreamType::Conversation, &Receipt { account, delivered: Seq(delivered), read: Seq(read) });
}

fn ticks(world: &mut World) -> Vec<Tick> {
    world.look().iter().filter_map(|item| item.tick).collect()
}

#[test]
fn a_tick_is_true_for_all_other_members_and_only_its_item_changes() {
    let mut world = group(3, vec![own(1), own(2), event(3, 1), own(4)]);
    receipt(&mut world, BOB, 0, 4);
    assert_eq!(ticks(&mut world), [Stored; 3], "the third member has received nothing");
    receipt(&mut world, CARLA, 2, 1);
    world.shell.command(1, hello());
    assert_eq!(ticks(&mut world), [Read, Delivered, Stored, Tick::Sending]);
    receipt(&mut world, CARLA, 3, 3);
    let changes = world.shell.client.timeline_changes(TIMELINE);
    assert!(matches!(changes[..], [Change::Splice { at: 1, remove: 1, .. }]), "{changes:?}");
}

#[test]
fn the_last_message_of_the_list_has_the_tick_of_the_open_timeline() {
    let mut world = group(2, vec![own(1)]);
    world.say(own(2));
    receipt(&mut world, BOB, 2, 2);
    let client = &world.shell.client;
    assert_eq!(client.summary(client.conversation(ROOM).unwrap(), 0).last.unwrap().tick, Some(Read));
}

#[test]
fn a_new_member_has_not_read_what_came_before() {
    let mut world = group(2, vec![own(1), becomes(2, BOB, Role::Member), own(3)]);
    receipt(&mut world, BOB, 3, 3);
    assert_eq!(ticks(&mut world), [Stored, Read]);
}

#[test]
fn a_receipt_that_overtakes_the_join_gives_no_tick() {
    let mut world = group(1, vec![own(1)]);
    count(&mut world, 2, 2);
    receipt(&mut world, BOB, 2, 2);
    assert_eq!(ticks(&mut world), [Stored]);
    world.say(becomes(2, BOB, Role::Member));
    assert_eq!(ticks(&mut world), [Stored]);
}

#[test]
fn neither_a_later_member_nor_a_former_one_holds_a_tick_back() {
    let mut world = group(3, vec![own(1), becomes(2, CARLA, Role::Member), own(3)]);
    receipt(&mut world, BOB, 3, 3);
    assert_eq!(ticks(&mut world), [Read, Stored]);
    receipt(&mut world, CARLA, 2, 2);
    world.say(becomes(4, CARLA, Role::None));
    count(&mut world, 2, 4);
    assert_eq!(ticks(&mut world), [Read, Read]);
}

#[test]
fn a_jump_that_has_not_seen_a_later_join_claims_no_reader() {
    let of_bob = Event { author: BOB, ..event(1, 1) };
    for (first, later, expected) in [(own(1), becomes(150, BOB, Role::Member), Stored), (of_bob, own(150), Read)] {
        let log = [first].into_iter().chain((2..150).map(own)).chain([later]).chain((151..=200).map(own));
        let mut world = World::new(log.collect(), 190);
        count(&mut world, 2, 200);
        world.open(Shows::TimelineAt(ROOM, Seq(5)));
        world.more(End::Older, 9);
        receipt(&mut world, BOB, 200, 200);
        assert_eq!(ticks(&mut world)[..3], [expected; 3]);
    }
}

#[test]
fn a_reply_in_a_thread_is_at_most_delivered() {
    let mut world = World::new(vec![event(1, 1)], 0);
    count(&mut world, 2, 1);
    world.say(own(2));
    world.say(Event { refers_to: Seq(2), extensions: Extensions::default().with_thread(Some(Seq(2))), ..own(3) });
    world.open(Shows::Thread(ROOM, Seq(2)));
    world.more(End::Older, 9);
    receipt(&mut world, BOB, 3, 3);
    assert_eq!(ticks(&mut world), [Read, Delivered]);
}
