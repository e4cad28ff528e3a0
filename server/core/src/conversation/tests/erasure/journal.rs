//! Each account learns of the erasures that concern it, and of no others.

use rove_protocol::ids::{ConversationId, MessageId};
use rove_protocol::message::{Erasure, JournalCursor, JournalHead, LineDetails};
use rove_protocol::registry::{EventKind, Role};

use super::retracting::sweep;
use crate::cluster::placement::ShardMap;
use crate::command::{Actor, ConversationCommand};
use crate::conversation::state::STEP_MEMBERS;
use crate::conversation::tests::files::group;
use crate::conversation::tests::support::*;
use crate::conversation::{purge_step, read};
use crate::fanout::Held;
use crate::inbox::{Entry, entries};

fn entry(world: &World, id: ConversationId, who: Actor) -> Entry {
    entries(&world.store, &ShardMap::even(1), who.account, &[((PARTITION, id), Held::Closed)], &[]).unwrap().remove(0)
}

fn journal_head(world: &World, id: ConversationId, who: Actor) -> JournalHead {
    LineDetails::of(&entry(world, id, who).line.extensions).journal.unwrap()
}

/// Follows a journal from its beginning to the end that the inbox entry names.
pub(super) fn told(world: &World, id: ConversationId, who: Actor) -> Vec<String> {
    let mut after = MessageId(0);
    let mut all = Vec::new();
    while after < journal_head(world, id, who).newest {
        let found = read::erasures(&world.store, |_| PARTITION, who.account, &[JournalCursor::new(id, after)]);
        let page = found.unwrap().pages.into_vec().remove(0);
        assert!(std::mem::replace(&mut after, page.until) < after);
        all.extend(page.erasures.iter().map(|Erasure { kind, seq, .. }| format!("{kind} {}", seq.0)));
    }
    all
}

#[test]
fn rove_6_14_1_a_former_member_is_told_only_of_what_it_has_seen() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "before");
    world.post(id, alice(), &about(2, EventKind::Edit, 2));
    world.say(id, alice(), 3, "also before");
    world.change(alice(), id, &[(bob(), Role::None), (carol(), Role::Member)]);
    let left = entry(&world, id, bob()).id;
    world.say(id, alice(), 4, "after");
    world.post(id, alice(), &about(5, EventKind::Deletion, 6));
    assert_eq!(entry(&world, id, bob()).id, left);
    world.post(id, alice(), &about(6, EventKind::Edit, 4));
    assert!(entry(&world, id, bob()).id > left);
    assert_eq!(journal_head(&world, id, carol()).unannounced, MessageId(0));
    world.now_ms += 1;
    world.run(purge_step(&world.store, PARTITION, world.now_ms, None).unwrap().command.unwrap());
    let head = journal_head(&world, id, carol());
    assert_eq!(head.unannounced, head.newest);
    assert_eq!(told(&world, id, bob()), ["Edited 2", "EditedUnseen 4", "Purged 5"]);
    assert_eq!(told(&world, id, carol()), ["Deleted 6", "Purged 6"]);
    let foreign = read::erasures(&world.store, |_| PARTITION, dave().account, &[JournalCursor::new(id, MessageId(0))]);
    assert!(foreign.unwrap().pages.iter().all(|page| page.until == MessageId(0) && page.erasures.is_empty()));
}

#[test]
fn rove_6_14_2_a_blocker_gets_a_long_journal_in_pages() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    for no in 1..=1_100 {
        world.say(id, alice(), no, "spam");
    }
    world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked: true });
    for seq in 2..=1_101 {
        world.post(id, alice(), &about(1_099 + seq, EventKind::Deletion, seq));
    }
    assert!(told(&world, id, bob()).into_iter().eq((2..=1_101).map(|seq| format!("Deleted {seq}"))));
}

#[test]
fn former_members_of_a_large_group_are_told_in_steps() {
    let (mut world, id) = group();
    let last = person(STEP_MEMBERS as u64 + 2);
    for number in 3..=last.account.0 {
        world.change(alice(), id, &[(person(number), Role::Member)]);
    }
    let seq = world.say(id, alice(), 1, "to all").seq.0;
    world.change(alice(), id, &[(bob(), Role::None), (last, Role::None)]);
    world.post(id, alice(), &about(2, EventKind::Deletion, seq));
    assert_eq!([bob(), last].map(|one| told(&world, id, one).len()), [1, 0]);
    sweep(&mut world);
    assert_eq!(told(&world, id, last), [format!("Deleted {seq}")]);
    assert_eq!(world.replay(100).1.state_hash(), world.machine.state_hash());
}
