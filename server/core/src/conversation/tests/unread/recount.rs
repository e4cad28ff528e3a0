//! Compares the numbers of unread messages and mentions with a recount from the log.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rove_protocol::ids::{ConversationId, DeviceId, Seq};
use rove_protocol::message::{AccountRef, Event, Post};
use rove_protocol::registry::{ContentType, EventKind, Role};

use crate::apply_version::FIRST;
use crate::command::{Actor, ConversationCommand};
use crate::conversation::tests::support::*;
use crate::conversation::unread::SEARCHED_EVENTS;

#[derive(Debug, Clone, Copy)]
enum Act {
    /// Posts an event that refers to the one `back` seqs before the head.
    Post { kind: EventKind, back: u64, mention: u64 },
    /// Reads this many further events.
    Read(u64),
    /// Blocks the other account or leaves the group, or undoes this.
    Away(bool),
}

const SAY: Act = Act::Post { kind: EventKind::Message, back: u64::MAX, mention: 0 };

/// Returns acts of alice and bob, on two devices each.
fn acts() -> impl Strategy<Value = Vec<(Actor, Act)>> {
    let other = prop::sample::select(vec![EventKind::Edit, EventKind::Deletion, EventKind::Reaction]);
    let kind = prop_oneof![Just(EventKind::Message), other];
    let act = prop_oneof![
        12 => (kind, 0..6u64, 1..4u64).prop_map(|(kind, back, mention)| Act::Post { kind, back, mention }),
        3 => (0..8u64).prop_map(Act::Read),
        2 => prop::bool::weighted(0.3).prop_map(Act::Away),
    ];
    let actor =
        (1..3u64, 0..2u64).prop_map(|(who, device)| Actor { device: DeviceId(who * 10 + device), ..person(who) });
    prop::collection::vec((actor, act), 1..100)
}

struct Story {
    world: World,
    id: ConversationId,
    is_group: bool,
    posts: BTreeMap<DeviceId, u64>,
}

impl Story {
    fn new(mut world: World, is_group: bool) -> Self {
        let members = [(alice(), Role::Admin), (bob(), Role::Member)];
        let id = if is_group { world.group(carol(), &members) } else { world.direct(alice(), bob()) };
        Self { world, id, is_group, posts: BTreeMap::new() }
    }

    fn act(&mut self, actor: Actor, act: Act) {
        let world = &mut self.world;
        let id = self.id;
        match act {
            Act::Post { kind, back, mention } => {
                let no = *self.posts.entry(actor.device).and_modify(|no| *no += 1).or_insert(1);
                let mentions = vec![AccountRef { account: person(mention).account }].into();
                let target = world.conversation(id).head.0.saturating_sub(back);
                world.post(id, actor, &Post { mentions, ..about(no, kind, target) })
            }
            Act::Read(events) => {
                let read = Seq(world.member(id, actor).unwrap().read.0 + events);
                world.run(ConversationCommand::MarkRead { conversation: id, account: actor.account, read })
            }
            Act::Away(away) if self.is_group => {
                world.change(carol(), id, &[(actor, if away { Role::None } else { Role::Member })])
            }
            Act::Away(blocked) => {
                let peer = world.conversation(id).peer_of(actor.account);
                world.run(ConversationCommand::Block { actor, peer, blocked })
            }
        };
    }

    /// Checks the mentions, and returns by how much the number of unread messages is too high.
    fn surplus(&self, who: Actor) -> u64 {
        let row = self.world.conversation(self.id);
        let member = self.world.member(self.id, who).unwrap();
        if !member.is_member() || row.is_blocked_by(who.account) {
            return 0;
        }
        let mut unread = self.world.events(self.id).split_off(member.read.0 as usize);
        unread.retain(|one| one.kind == EventKind::Message && one.author != who.account && member.may_see(one.seq));
        unread.retain(|one| one.content_type != ContentType::Erased);
        let names = |event: &&Event| event.mentions.iter().any(|one| one.account == who.account);
        let mentions: Vec<Seq> = unread.iter().filter(names).map(|event| event.seq).collect();
        assert_eq!(member.mentions.iter().map(|one| one.seq).collect::<Vec<_>>(), mentions);
        self.world.unread(self.id, who).checked_sub(unread.len() as u64).expect("the number is too low")
    }
}

proptest! {
    #[test]
    fn unread_messages_and_mentions_equal_a_recount(acts in acts(), is_group: bool) {
        let mut story = Story::new(World::raised(), is_group);
        for (actor, act) in acts {
            story.act(actor, act);
            prop_assert_eq!([alice(), bob()].map(|who| story.surplus(who)), [0, 0]);
        }
        prop_assert_eq!(story.world.replay(usize::MAX).0.rows(), story.world.store.rows());
    }
}

#[test]
fn own_messages_from_before_an_upgrade_hide_no_unread_ones() {
    let mut story = Story::new(World::raised_to(FIRST), false);
    for who in [alice(), bob()] {
        story.act(who, SAY);
    }
    story.world.raise();
    for who in [alice(), bob(), alice(), alice()] {
        story.act(who, SAY);
    }
    let surplus = [0, 2, 3].map(|events| {
        story.act(bob(), Act::Read(events));
        story.surplus(bob())
    });
    assert_eq!(surplus, [2, 1, 0], "the first version has counted the creation and own messages");
}

#[test]
fn a_mark_amid_very_many_messages_leaves_the_number_too_high_at_worst() {
    let mut story = Story::new(World::raised(), false);
    for _ in 0..2 * SEARCHED_EVENTS {
        story.act(alice(), SAY);
        story.act(bob(), SAY);
    }
    story.act(bob(), Act::Read(2 * SEARCHED_EVENTS));
    assert!(story.surplus(bob()) > 0, "the search has a limit");
    story.act(bob(), Act::Read(SEARCHED_EVENTS + 1));
    assert_eq!(story.surplus(bob()), 0);
}
