//! After its sweep, an upgraded partition has the texts that the newest rules would have left.

use std::collections::BTreeSet;

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::file::{Attachments, FileInfo, FileKind};
use rove_protocol::ids::{ConversationId, MessageId, Seq, WriterId};
use rove_protocol::message::{Body as _, Event, Post};
use rove_protocol::registry::{ContentType, EventKind, Role};

use super::erasing::{erase_alice, text, texts};
use super::journal::told;
use super::retracting::reaction;
use crate::apply_version::{SECOND_RELEASE, WITH_JOURNAL};
use crate::command::ConversationCommand;
use crate::conversation::tests::files::{edit, with_files};
use crate::conversation::tests::support::*;
use crate::conversation::{Backlog, PartitionMachine, backlog, backlog_step, read};

fn group_at(version: u16) -> (World, ConversationId) {
    let mut world = World::raised_to(version);
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member)]);
    (world, id)
}

/// Takes a step with at most `limit` changes, and repeats it after a restart.
fn step(world: &mut World, limit: usize) -> bool {
    let Backlog::Sweeping(after) = backlog(&world.store, PARTITION).unwrap() else { return false };
    let mut step = backlog_step(&world.store, PARTITION, after).unwrap();
    if step.changes.len() > limit {
        step.changes.truncate(limit);
        step.last = step.changes.last().copied();
    }
    world.run(ConversationCommand::SweepBacklog { step: step.clone() });
    assert!(world.effects.len() < 1_100, "a step is small");
    world.machine = PartitionMachine::load(&world.store, PARTITION).unwrap();
    world.run(ConversationCommand::SweepBacklog { step });
    assert_eq!(world.effects, []);
    true
}

fn upgrade(world: &mut World) {
    world.raise();
    while step(world, usize::MAX) {}
    loop {
        let due = read::expired(&world.store, PARTITION, world.now_ms, 9).unwrap();
        if due.is_empty() {
            break;
        }
        world.run(ConversationCommand::Expire { due });
    }
    world.raise();
    assert_eq!(backlog(&world.store, PARTITION), Ok(Backlog::Done));
    assert_eq!(world.replay(7).1.state_hash(), world.machine.state_hash());
}

fn without_ids(world: &World, id: ConversationId) -> Vec<Event> {
    let posts = world.events(id).into_iter().filter(|event| event.kind.is_posted());
    posts.map(|event| Event { message_id: MessageId(0), ..event }).collect()
}

/// Returns the posts that the journal names, directly or by their message.
fn named(world: &World, id: ConversationId) -> BTreeSet<Seq> {
    let entries = if world.conversation(id).journal().is_some() { told(world, id, carol()) } else { Vec::new() };
    let has = |kind: &str, seq: Seq| entries.contains(&format!("{kind} {}", seq.0));
    let is_named = |event: &&Event| {
        let message = if event.kind == EventKind::Edit { event.refers_to } else { event.seq };
        event.kind != EventKind::Deletion
            && (has("Deleted", event.seq) || has("Deleted", event.refers_to) || has("Edited", message))
    };
    without_ids(world, id).iter().filter(is_named).map(|event| event.seq).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn the_sweep_leaves_what_the_newest_rules_would_have_left(
        mut release in 0..4_usize,
        acts in prop::collection::vec((0..40_u8, 1..3_u64, any::<prop::sample::Index>()), 0..90),
    ) {
        const RELEASES: [u16; 5] = [1, 8, 9, 10, 11];
        let (mut old, id) = group_at(RELEASES[release]);
        let (mut new, _) = group_at(RELEASES[4]);
        let mut is_erased = false;
        for (number, (act, who, pick)) in (0..).zip(acts) {
            step(&mut old, 2);
            let mut targets = new.events(id);
            targets.retain(|event| event.kind == EventKind::Message || (act == 0 && event.kind == EventKind::Reaction));
            let target = if targets.is_empty() { 1 } else { pick.get(&targets).seq.0 };
            let words = format!("text {number}");
            let post = match act {
                0..3 => about(1, EventKind::Deletion, target),
                3..15 => text(about(1, EventKind::Edit, target), &words),
                15..25 => reaction(1, target, &words),
                25..30 => reaction(1, target, ""),
                30..32 => {
                    release = (release + 1 + pick.index(2)).min(4);
                    old.raise_to(RELEASES[release]);
                    continue;
                }
                32 if number > 40 && RELEASES[release] >= SECOND_RELEASE => {
                    erase_alice(&mut old, id);
                    erase_alice(&mut new, id);
                    is_erased = true;
                    continue;
                }
                _ => message(1, &words),
            };
            for world in [&mut old, &mut new] {
                world.post_as(id, if is_erased { bob() } else { person(who) }, WriterId([number; 16]), &post);
            }
        }
        upgrade(&mut old);
        prop_assert_eq!(texts(&old, id), texts(&new, id));
        prop_assert_eq!(without_ids(&old, id), without_ids(&new, id));
        // Devices erase the messages of an erased account at its event.
        if !is_erased {
            prop_assert_eq!(named(&old, id), named(&new, id));
        }
    }
}

#[test]
fn only_a_partition_with_old_events_is_swept() {
    assert_eq!(backlog(&World::raised().store, PARTITION), Ok(Backlog::Done));
    let (mut world, id) = group_at(WITH_JOURNAL);
    world.say(id, alice(), 1, "first");
    world.post(id, alice(), &about(2, EventKind::Edit, 2));
    let before = world.store.rows();
    assert_eq!(backlog(&world.store, PARTITION), Ok(Backlog::Waiting));
    upgrade(&mut world);
    // The first row is that of the partition.
    assert!(world.store.rows().iter().skip(1).eq(before.iter().skip(1)));
}

#[test]
fn an_old_edit_that_clients_ignore_erases_nothing() {
    for version in [1, WITH_JOURNAL - 1] {
        for content_type in [ContentType::Text, ContentType::Files, ContentType::Mls] {
            let (mut world, id) = group_at(version);
            world.say(id, alice(), 1, "current");
            let body = Bytes::from_static(&[0xff]);
            posted(world.post(id, alice(), &Post { content_type, body, ..about(2, EventKind::Edit, 2) }));
            upgrade(&mut world);
            assert_eq!(texts(&world, id)[1], "current");
            assert_eq!(world.conversation(id).journal(), None);
        }
    }
}

#[test]
fn the_sweep_frees_the_previews_of_old_links_and_tells_former_members() {
    let page = FileInfo { kind: FileKind::Link, url: "https://a.example".into(), ..FileInfo::default() };
    let with = |post, caption: &str| {
        let body = Attachments { caption: caption.into(), files: vec![FileInfo::default(), page.clone()].into() };
        Post { body: body.encode_body().into(), ..post }
    };
    let (mut world, id) = group_at(WITH_JOURNAL - 1);
    posted(world.send(id, alice(), &with(with_files(1, &[1, 2]), "see https://a.example")));
    world.change(alice(), id, &[(bob(), Role::None)]);
    posted(world.post(id, alice(), &with(edit(2, 2, &[1, 2]), "nothing")));
    upgrade(&mut world);
    assert_eq!((world.held(), world.used(alice())), (vec![1], 100));
    assert!(!texts(&world, id).concat().contains("example"));
    assert_eq!([bob(), carol()].map(|who| told(&world, id, who)), [["EditedUnseen 2"], ["Edited 2"]]);
}

#[test]
fn long_logs_of_several_conversations_are_swept_in_small_steps() {
    let (mut world, group) = group_at(WITH_JOURNAL - 1);
    let ids = [group, world.direct(alice(), bob())];
    for id in ids {
        for no in 1..100 {
            world.say(id, alice(), no, &"x".repeat(16_000));
        }
        for no in 1..1_300 {
            posted(world.post(id, bob(), &reaction(no, 2, "+1")));
        }
        world.post(id, bob(), &reaction(1_300, 2, ""));
        world.post(id, bob(), &reaction(1_301, 2, "+1"));
    }
    upgrade(&mut world);
    for id in ids {
        assert_eq!(texts(&world, id).iter().filter(|text| *text == "+1").count(), 1);
        assert_eq!(told(&world, id, alice()).len(), 1_299);
    }
}
