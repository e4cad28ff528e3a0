//! Tags, preserved messages, handovers and withdrawals.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::message::Post;
use rove_protocol::registry::{ErrorCode, EventKind, Role, Setting};

use super::support::{
    PARTITION, World, about, alice, bob, carol, failed, found, message, person, posted, refused_permanently,
};
use crate::command::app::{AppChange, AppGroup, Oversight, conversation_of};
use crate::command::{Actor, ConversationCommand, ConversationOutcome, GroupChange};
use crate::conversation::read;
use crate::conversation::read::app::{Order, TagQuery};
use crate::store::{CountingStore, StateRead};

const DONE: ConversationOutcome = ConversationOutcome::Done;
const TAGS: [&str; 3] = ["a", "a\0", "ab"];

fn bot() -> Actor {
    person(99)
}

fn app(change: AppChange) -> ConversationCommand {
    ConversationCommand::App { actor: bot(), change }
}

fn put(key: &str, oversight: Oversight) -> ConversationCommand {
    let members = vec![(alice().account, Role::Admin), (bob().account, Role::Member)];
    let group = AppGroup { key: key.to_owned(), may_create: true, members, ..AppGroup::default() };
    app(AppChange::PutWith(Box::new(group), oversight))
}

fn tagged(tags: &BTreeSet<&str>) -> Oversight {
    Oversight { tags: Some(tags.iter().map(ToString::to_string).collect()), preserve: None }
}

fn query(tag: &str, order: Order, limit: usize) -> TagQuery {
    TagQuery { backend: bot().account, tag: tag.to_owned(), user: None, order, after: None, limit }
}

fn list(store: &impl StateRead, mut query: TagQuery) -> Vec<ConversationId> {
    let mut all = Vec::new();
    loop {
        let page = query.read(store, [PARTITION].into_iter()).unwrap();
        all.extend(page.found.iter().map(|(id, _)| *id));
        query.after = page.next;
        if query.after.is_none() {
            return all;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_tag_lists_its_conversations_by_their_last_messages(
        acts in prop::collection::vec(
            (0..8_u8, 0..4_u8, prop::collection::btree_set(prop::sample::select(&TAGS[..]), 0..3), 0..3_u64),
            1..40,
        ),
    ) {
        let mut world = World::raised();
        let mut model = BTreeMap::<u8, (u64, ConversationId, BTreeSet<&str>)>::new();
        for (writer, (kind, number, tags, ms)) in (1_u128..).zip(acts) {
            world.now_ms += ms;
            let writer = WriterId(writer.to_be_bytes());
            match (kind, model.get_mut(&number)) {
                (_, None) => {
                    let id = found(&world.run(put(&number.to_string(), tagged(&tags))));
                    model.insert(number, (world.now_ms, id, tags));
                }
                (0 | 1, Some((_, id, known))) => {
                    world.run(app(AppChange::Oversee { conversation: *id, oversight: tagged(&tags) }));
                    *known = tags;
                }
                (2..=5, Some((time_ms, id, _))) => {
                    *time_ms = posted(world.post_as(*id, bob(), writer, &message(1, "text"))).time_ms;
                }
                (6, Some((_, id, _))) => _ = world.set(alice(), *id, &[Setting::Title.to_text(&ms.to_string())]),
                (_, Some((_, id, _))) => {
                    let change = GroupChange::Delete { by: bot().account };
                    world.run(ConversationCommand::Group { conversation: *id, change });
                    model.remove(&number);
                }
            }
            for tag in TAGS {
                let sorted: BTreeSet<_> = model.values().filter(|(.., tags)| tags.contains(tag)).collect();
                let mut expected: Vec<_> = sorted.iter().map(|(_, id, _)| *id).collect();
                assert_eq!(list(&world.store, query(tag, Order::OldestFirst, 1)), expected);
                expected.reverse();
                assert_eq!(list(&world.store, query(tag, Order::NewestFirst, 2)), expected);
            }
        }
        assert!(world.replay(3).0.rows() == world.store.rows());
    }
}

#[test]
fn the_cost_of_a_page_of_a_tag_does_not_grow_with_its_conversations() {
    let rows = [20, 2_000].map(|count| {
        let mut world = World::raised();
        world.entry(&(0..count).map(|number| put(&number.to_string(), tagged(&["a"].into()))).collect::<Vec<_>>());
        let store = CountingStore::new(world.store);
        assert_eq!(query("a", Order::NewestFirst, 10).read(&store, [PARTITION].into_iter()).unwrap().found.len(), 10);
        store.rows()
    });
    assert_eq!(rows[0], rows[1]);
}

#[test]
fn only_the_backend_removes_a_text_from_a_preserved_conversation() {
    let mut world = World::raised();
    let id = found(&world.run(put("order", Oversight::default())));
    assert_eq!(world.set(alice(), id, &[Setting::Keep.to(&60_u64)]), DONE);
    world.run(put("order", Oversight { tags: None, preserve: Some(true) }));
    let seq = world.say(id, bob(), 1, "a promise").seq;
    assert_eq!(world.events(id).pop().unwrap().expires_ms(), None);
    let brief = Post { extensions: Extensions::default().with_expiry(Some(5)), ..message(4, "brief") };
    for post in [about(2, EventKind::Edit, seq.0), about(3, EventKind::Deletion, seq.0), brief] {
        assert_eq!(world.post(id, bob(), &post), refused_permanently(post.post_no.0, ErrorCode::Forbidden));
    }
    assert_eq!(
        world.post(id, alice(), &about(1, EventKind::Deletion, seq.0)),
        refused_permanently(1, ErrorCode::Forbidden)
    );
    for change in [Setting::Keep.to(&5_u64), Setting::Preserve.to_default(), Setting::Encrypted.to(&true)] {
        assert_eq!(world.set(alice(), id, &[change]), failed(ErrorCode::Forbidden));
    }
    posted(world.post(id, bob(), &about(5, EventKind::Reaction, seq.0)));
    assert_eq!(world.run(app(AppChange::DeleteMessage { conversation: id, seq })), DONE);
}

#[test]
fn a_handover_shows_all_as_unread_and_a_withdrawal_hides_all() {
    let mut world = World::raised();
    let id = found(&world.run(put("ticket", Oversight::default())));
    let hand_over = app(AppChange::HandOver { key: "ticket".to_owned(), account: carol().account, role: Role::Member });
    let withdraw = app(AppChange::Withdraw { key: "ticket".to_owned(), account: carol().account });
    let mut seqs = Vec::from([1, 2].map(|no| world.say(id, bob(), no, "help").seq));
    let visible = |world: &World, seqs: &[Seq]| {
        let member = world.conversation(id).effective(world.member(id, carol()).unwrap());
        seqs.iter().filter(|seq| member.may_see(**seq)).count()
    };
    world.run(hand_over.clone());
    assert_eq!((world.unread(id, carol()), visible(&world, &seqs)), (2, 2));
    world.run(ConversationCommand::MarkRead { conversation: id, account: carol().account, read: seqs[1] });
    world.run(hand_over.clone());
    assert_eq!(world.unread(id, carol()), 0);

    for _ in 0..2 {
        assert_eq!(world.run(withdraw.clone()), DONE);
        assert_eq!(visible(&world, &seqs), 0);
    }
    seqs.push(world.say(id, bob(), 3, "anyone?").seq);
    world.run(hand_over);
    assert_eq!((world.unread(id, carol()), visible(&world, &seqs)), (1, 3));
}

#[test]
fn pages_backwards_have_the_messages_of_pages_forwards() {
    let mut world = World::raised();
    world.run(put("ticket", Oversight::default()));
    let id = conversation_of(bot().account, "ticket");
    for round in 0..40 {
        let seq = world.say(id, bob(), 2 * round + 1, "text").seq;
        let kind = [EventKind::Edit, EventKind::Deletion, EventKind::Reaction][round as usize % 3];
        posted(world.post(id, bob(), &about(2 * round + 2, kind, seq.0)));
    }
    let head = world.conversation(id).head;
    let forwards = read::app::messages(&world.store, (PARTITION, id), (Seq(0), head), 100, world.now_ms).unwrap().found;
    assert_eq!(forwards.len(), 27);
    for limit in [1, 7, 100] {
        let mut all = Vec::new();
        let mut next = Some(head.next());
        while let Some(before) = next {
            let page = read::app::messages_before(&world.store, (PARTITION, id), before, limit, world.now_ms).unwrap();
            assert!(page.found.len() <= limit);
            all.extend(page.found);
            next = page.next;
        }
        assert!(all.iter().rev().eq(&forwards));
    }
}
