//! The server's limit of the life of messages, and the purge of old ones.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{AccountRef, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role, Setting};

use crate::apply_version::{FIRST, WITH_RETENTION};
use crate::command::import::Imported;
use crate::command::{Actor, ConversationCommand, ConversationOutcome, Effect};
use crate::conversation::erasure::{STEP_BYTES, STEP_EVENTS};
use crate::conversation::tests::files::{edit, group, with_files};
use crate::conversation::tests::import::{channel, command, old};
use crate::conversation::tests::support::*;
use crate::conversation::{PurgeCount, purge_step, read, retention_step};

fn limited(keep_s: u64, command: &ConversationCommand) -> ConversationCommand {
    command.limited(keep_s).expect("the command adds messages")
}

impl World {
    pub(crate) fn post_limited(&mut self, keep_s: u64, id: ConversationId, actor: Actor, post: &Post) -> Seq {
        let command = self.checked(post_command(id, actor, writer_of(actor), post), true);
        posted(self.run(limited(keep_s, &command))).seq
    }

    /// Purges the partition. Returns what the steps have found, and the size of each command.
    pub(crate) fn purge(&mut self, before_ms: u64) -> (PurgeCount, Vec<usize>) {
        let mut found = PurgeCount::default();
        let mut sizes = Vec::new();
        let mut after = None;
        loop {
            let step = purge_step(&self.store, PARTITION, before_ms, after).unwrap();
            found += step.found;
            if let Some(command) = step.command {
                let ConversationCommand::Purge { events, .. } = &command else { panic!("{command:?}") };
                sizes.push(events.len());
                assert_eq!(self.run(command), ConversationOutcome::Done);
            }
            after = step.next;
            if after.is_none() {
                return (found, sizes);
            }
        }
    }

    /// Takes one pass of the retention. Each command is applied twice. Returns their number.
    pub(crate) fn erase_old(&mut self, before_ms: u64) -> usize {
        let mut commands = 0;
        let mut after = None;
        loop {
            let step = retention_step(&self.store, PARTITION, before_ms, after).unwrap();
            if let Some(command) = step.command {
                assert_eq!(self.run(command.clone()), ConversationOutcome::Done);
                self.run(command);
                assert_eq!(self.effects, [], "a repeat changes nothing");
                commands += 1;
            }
            if step.is_last {
                return commands;
            }
            after = step.after;
        }
    }

    fn expiries(&self, id: ConversationId) -> Vec<Option<u64>> {
        self.events(id).iter().filter(|event| event.post_no.0 > 0).map(|event| event.extensions.expires_s()).collect()
    }

    /// Returns the seqs of the posts that have a body.
    fn with_text(&self, id: ConversationId) -> Vec<u64> {
        let has_text = |event: &&Event| event.post_no.0 > 0 && !event.body.is_empty();
        self.events(id).iter().filter(has_text).map(|event| event.seq.0).collect()
    }
}

#[test]
fn rove_8_6_4_the_shortest_of_all_limits_counts() {
    let (mut world, id) = group();
    let asking = |no, seconds| Post { extensions: Extensions::default().with_expiry(seconds), ..message(no, "hi") };
    for (no, seconds) in [(1, None), (2, Some(500)), (3, Some(5))] {
        world.post_limited(100, id, bob(), &asking(no, seconds));
    }
    for (no, seconds) in [(4, 1_000u64), (5, 50)] {
        world.set(alice(), id, &[Setting::Keep.to(&seconds)]);
        world.post_limited(100, id, bob(), &asking(no, None));
    }
    assert_eq!(world.expiries(id), [100, 100, 5, 100, 50].map(Some));
}

#[test]
fn a_limit_ends_with_its_command() {
    let (mut world, id) = group();
    let [first, second] = [1, 2].map(|no| post_command(id, bob(), writer_of(bob()), &message(no, "hi")));
    world.entry(&[limited(100, &first), second]);
    assert_eq!(world.expiries(id), [Some(100), None]);
}

#[test]
fn rove_8_6_4_a_repeat_under_another_limit_gets_the_first_outcome() {
    let (mut world, id) = group();
    let seq = world.post_limited(100, id, bob(), &message(1, "once"));
    assert_eq!(world.post_limited(7, id, bob(), &message(1, "once")), seq);
    assert_eq!(world.say(id, bob(), 1, "once").seq, seq);
    assert_eq!(world.expiries(id), [Some(100)]);
}

#[test]
fn rove_8_6_5_a_message_expires_with_edits_reactions_and_files() {
    let (mut world, id) = group();
    world.post_limited(100, id, bob(), &with_files(1, &[1]));
    world.now_ms += 60_000;
    world.post_limited(100, id, bob(), &edit(2, 2, &[1]));
    world.post_limited(100, id, alice(), &about(1, EventKind::Reaction, 2));
    world.post_limited(100, id, bob(), &message(3, "newer"));
    assert_eq!(world.expiries(id), [Some(100), Some(40), None, Some(100)]);
    world.now_ms += 39_999;
    world.expire();
    assert_eq!(world.with_text(id), [2, 3, 4, 5]);
    world.now_ms += 1;
    assert_eq!(world.expire(), [1]);
    assert_eq!((world.with_text(id), world.used(bob())), (vec![5], 0));
}

#[test]
fn an_import_skips_expired_messages_and_limits_the_others() {
    let mut world = World::new();
    let id = channel([]).conversation();
    world.now_ms = 100_000;
    world.raise();
    let outcome = world.run(limited(60, &command(channel([39, 40, 41].map(old)))));
    assert_eq!(outcome, ConversationOutcome::Imported(Imported { messages: 1, expired: 2, ..Imported::default() }));
    let due = read::expired(&world.store, PARTITION, u64::MAX, 9).unwrap();
    assert_eq!((due.len(), due[0].time_ms, world.expiries(id)), (1, 101_000, vec![Some(60)]));
}

#[test]
fn rove_8_6_6_a_purge_erases_old_messages_with_all_their_parts() {
    let (mut world, id) = group();
    let mentions = vec![AccountRef { account: alice().account }].into();
    posted(world.send(id, bob(), &Post { mentions, ..with_files(1, &[1, 2]) }));
    world.say(id, bob(), 2, "deleted");
    posted(world.post(id, bob(), &Post { body: "".into(), ..about(3, EventKind::Deletion, 3) }));
    world.now_ms += 1;
    let before_ms = world.now_ms;
    posted(world.post(id, bob(), &edit(4, 2, &[1, 2])));
    posted(world.post(id, alice(), &about(1, EventKind::Reaction, 2)));
    let reply = Post { extensions: Extensions::default().with_thread(Some(Seq(2))), ..message(2, "a reply") };
    posted(world.post(id, alice(), &reply));
    posted(world.send(id, bob(), &with_files(5, &[2])));
    posted(world.post(id, alice(), &about(3, EventKind::Reaction, 8)));
    world.set(alice(), id, &[Setting::Pin.to(&Seq(2)), Setting::Pin.to(&Seq(8))]);
    let events = world.events(id);
    let row = world.conversation(id);
    assert_eq!(world.member(id, alice()).unwrap().mentions.len(), 1);

    let found = PurgeCount { messages: 1, reactions: 1, files: 2, file_bytes: 300, kept: 2 };
    assert_eq!(world.purge(before_ms).0, found);
    assert!(world.effects.contains(&Effect::Purged) && world.effects.contains(&Effect::Erased { conversation: id }));
    assert_eq!((world.with_text(id), world.held(), world.used(bob())), (vec![7, 8, 9], vec![2], 200));
    let after = world.events(id);
    let changed = world.conversation(id);
    assert_eq!((&after[0], &after[6..]), (&events[0], &events[6..]));
    for stub in &after[1..3] {
        assert_eq!((stub.content_type, stub.extensions.expires_s()), (ContentType::Erased, Some(1)));
    }
    assert_eq!((after[5].kind, after[5].content_type), (EventKind::Reaction, ContentType::Erased));
    assert!(changed.settings().pins() == [Seq(8)] && changed.head == row.head && changed.changed > row.changed);
    assert!(world.member(id, alice()).unwrap().mentions.is_empty());
    assert_eq!(world.purge(before_ms), (PurgeCount { kept: 2, ..PurgeCount::default() }, vec![]));
}

#[test]
fn a_purged_message_gets_no_text_back() {
    let (mut world, id) = group();
    let first = world.say(id, bob(), 1, "old");
    world.now_ms += 5_000;
    world.purge(world.now_ms);
    assert_eq!(world.say(id, bob(), 1, "old").message_id, first.message_id);
    posted(world.post(id, bob(), &about(2, EventKind::Edit, 2)));
    posted(world.post(id, bob(), &about(3, EventKind::Reaction, 2)));
    world.expire();
    assert!(world.with_text(id).is_empty());
}

#[test]
fn a_purge_finds_the_edits_of_the_first_apply_version() {
    let mut world = World::raised_to(FIRST);
    let id = world.direct(alice(), bob());
    let seq = world.say(id, bob(), 1, "old").seq;
    world.now_ms += 1;
    for no in [2, 3] {
        posted(world.post(id, bob(), &about(no, EventKind::Edit, seq.0)));
    }
    world.raise();
    world.purge(world.now_ms);
    assert!(world.with_text(id).is_empty());
}

#[test]
fn a_purge_has_bounded_steps_and_can_begin_again() {
    let mut world = World::raised();
    let direct = world.direct(alice(), bob());
    let group = world.group(alice(), &[(bob(), Role::Member)]);
    for no in 1..=STEP_EVENTS {
        world.say(direct, alice(), no, "short");
        world.say(group, alice(), no, "short");
    }
    world.now_ms += 1;
    let first = purge_step(&world.store, PARTITION, world.now_ms, None).unwrap();
    world.run(first.command.clone().unwrap());
    world.run(first.command.unwrap());
    assert_eq!(world.effects, [], "a repeat changes nothing");
    let (found, sizes) = world.purge(world.now_ms);
    assert_eq!(first.found.messages + found.messages, 2 * STEP_EVENTS);
    assert!(sizes.len() == 2 && sizes.iter().all(|size| *size as u64 <= STEP_EVENTS), "{sizes:?}");
    assert!(world.with_text(direct).is_empty() && world.with_text(group).is_empty());

    let long = "x".repeat(STEP_BYTES / 128);
    for no in 1..=200 {
        world.say(direct, bob(), no, &long);
    }
    world.now_ms += 1;
    let (found, sizes) = world.purge(world.now_ms);
    assert!(found.messages == 200 && sizes.iter().all(|size| *size <= 128), "{sizes:?}");
}

#[test]
fn apply_checks_each_event_of_a_purge() {
    let (mut world, id) = group();
    world.say(id, bob(), 1, "new");
    let events = vec![(id, Seq(0)), (id, Seq(1)), (id, Seq(2)), (id, Seq(3)), (ConversationId([9; 16]), Seq(1))];
    let purge = |before_ms| ConversationCommand::Purge { before_ms, events: events.clone() };
    assert_eq!(world.run(purge(world.now_ms)), ConversationOutcome::Done);
    assert_eq!(world.run(purge(world.now_ms + 1)), failed(ErrorCode::Unavailable));
    assert_eq!(world.with_text(id), [2]);
}

#[test]
fn the_apply_version_before_has_no_retention() {
    let mut world = World::raised_to(WITH_RETENTION - 1);
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    let post = Post { extensions: Extensions::default().with_expiry(Some(1)), ..message(1, "brief") };
    posted(world.post(id, bob(), &post));
    posted(world.post(id, bob(), &about(2, EventKind::Reaction, 2)));
    world.now_ms += 1_000;
    world.expire();
    let purge = ConversationCommand::Purge { before_ms: world.now_ms, events: vec![(id, Seq(3))] };
    for command in [purge, limited(5, &post_command(id, bob(), writer_of(bob()), &message(3, "hi")))] {
        assert_eq!(world.run(command), failed(ErrorCode::Unavailable));
    }
    assert_eq!(world.with_text(id), [3]);
}

#[test]
fn the_retention_leaves_the_events_that_a_purge_leaves() {
    for seed in 1..=20_u64 {
        let [mut retained, mut purged] = [(); 2].map(|()| World::raised());
        let groups = [&mut retained, &mut purged]
            .map(|world| [world.direct(alice(), bob()), world.group(alice(), &[(bob(), Role::Member)])])[0];
        let began_ms = retained.now_ms;
        let mut posts = [0; 2];
        let mut messages = [Vec::new(), Vec::new()];
        for round in 0..300 {
            let draw = xxhash_rust::xxh3::xxh3_64_with_seed(&u64::to_le_bytes(round), seed);
            let place = usize::from(draw.is_multiple_of(4));
            let target = messages[place].get((draw >> 8) as usize % messages[place].len().max(1)).copied();
            posts[place] += 1;
            let no = posts[place];
            let post = match (draw >> 32 & 7, target) {
                (0, Some(seq)) => about(no, EventKind::Edit, seq),
                (1, Some(seq)) => about(no, EventKind::Reaction, seq),
                (2, Some(seq)) => Post { body: "".into(), ..about(no, EventKind::Deletion, seq) },
                _ => message(no, "hi"),
            };
            for world in [&mut retained, &mut purged] {
                world.now_ms += 1;
                world.post(groups[place], bob(), &post);
            }
            if post.kind == EventKind::Message {
                messages[place].push(retained.conversation(groups[place]).head.0);
            }
            if round % 97 == seed || round == 299 {
                let before_ms = began_ms + (draw >> 40) % (round + 1);
                retained.erase_old(before_ms);
                purged.purge(before_ms);
                for id in groups {
                    assert_eq!(retained.with_text(id), purged.with_text(id), "seed {seed}, round {round}");
                    assert_eq!(retained.expiries(id), purged.expiries(id), "seed {seed}, round {round}");
                }
            }
        }
    }
}

#[test]
fn the_retention_takes_bounded_steps_and_passes_each_event_once() {
    let (mut world, id) = group();
    posted(world.send(id, bob(), &with_files(1, &[1])));
    for no in 2..=300 {
        world.say(id, bob(), no, "old");
    }
    world.now_ms += 1;
    let new = world.say(id, bob(), 301, "new").seq;
    let early = ConversationCommand::EraseOld { before_ms: world.now_ms + 1, ends: vec![(id, new)] };
    assert_eq!(world.run(early), ConversationOutcome::Failed(ErrorCode::Unavailable));
    assert_eq!([world.erase_old(world.now_ms), world.erase_old(world.now_ms)], [3, 0]);
    world.run(ConversationCommand::EraseOld { before_ms: world.now_ms, ends: vec![(id, Seq(u64::MAX))] });
    assert_eq!((world.with_text(id), world.used(bob())), (vec![new.0], 0));
    assert!(world.conversation(id).journal().is_some(), "devices are told");
}

#[test]
fn an_import_under_a_retention_skips_old_messages_and_gives_the_others_no_expiry() {
    let mut world = World::new();
    world.now_ms = 100_000;
    world.raise();
    let outcome = world.run(command(channel([39, 40, 41].map(old))).skipping_old(60).unwrap());
    assert_eq!(outcome, ConversationOutcome::Imported(Imported { messages: 1, expired: 2, ..Imported::default() }));
    assert_eq!(world.expiries(channel([]).conversation()), [None]);
}
