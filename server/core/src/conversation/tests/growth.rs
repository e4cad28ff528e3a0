//! Counts the rows that a job reads at a usual size, and at ten times that.

use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, Seq};
use rove_protocol::message::AccountRef;
use rove_protocol::registry::{ContentType, Role};

use super::support::*;
use crate::command::{Batch, ConversationCommand, ConversationOutcome, Effect, Envelope, Gate, Origin};
use crate::conversation::{EARLIER_STAYS, PartitionMachine, erasure_step, read};
use crate::directory::{AccountRow, AccountState};
use crate::push::bots::{KnownPeople, Page};
use crate::push::look::{Members, News};
use crate::push::{Planner, Recent};
use crate::store::{CountingStore, StateStore as _};

/// Creates Alice's conversations with `count` other accounts.
fn directs(world: &mut World, count: u64) -> Vec<ConversationId> {
    let create = |peer| ConversationCommand::CreateDirect { actor: alice(), peer: AccountId(peer) };
    world.entry(&(2..count + 2).map(create).collect::<Vec<_>>()).iter().map(found).collect()
}

/// Applies an entry and writes its rows. Returns how many rows it has read.
fn rows_to_apply(world: &mut World, commands: &[ConversationCommand]) -> u64 {
    let envelope = |command: &ConversationCommand| Envelope { origin: Origin::NONE, command: command.encode().into() };
    world.log.push(Batch { time_ms: world.now_ms, commands: commands.iter().map(envelope).collect() }.encode());
    let store = CountingStore::new(&world.store);
    world.machine.apply(&store, world.log.len() as u64, world.log.last().unwrap(), &mut Vec::new()).unwrap();
    world.store.write(&world.machine.take_batch()).unwrap();
    store.rows()
}

fn first_post(id: ConversationId, author: u64) -> ConversationCommand {
    post_command(id, person(author), writer_of(person(author)), &message(1, "hello"))
}

#[test]
fn a_cold_post_reads_three_rows_however_many_devices_are_revoked() {
    for revoked in [100, 1_000] {
        let mut world = World::raised();
        let ids = directs(&mut world, 2);
        let revoke = |id| ConversationCommand::Gate { number: id, gate: Gate::DeviceRevoked(DeviceId(1_000 + id)) };
        let before = world.store.rows().len();
        world.entry(&(1..=revoked).map(revoke).collect::<Vec<_>>());
        assert_eq!((world.store.rows().len() - before) as u64, revoked);
        world.machine = PartitionMachine::load(&world.store, PARTITION).unwrap();
        rows_to_apply(&mut world, &[first_post(ids[0], 2)]);
        assert_eq!(rows_to_apply(&mut world, &[first_post(ids[1], 3)]), 3);
        assert_eq!(world.conversation(ids[1]).messages, 1);
    }
}

#[test]
fn larger_caches_save_reads_and_change_no_result() {
    let [small, large] = [1, 4].map(|scale| {
        let mut world = World::raised();
        world.machine.set_cache_scale(scale);
        let create = |peer| ConversationCommand::CreateDirect { actor: alice(), peer: AccountId(peer) };
        for round in 0..2 {
            rows_to_apply(&mut world, &(2..4_200).map(|peer| create(round * 10_000 + peer)).collect::<Vec<_>>());
        }
        let again: Vec<_> = (2..102).map(create).collect();
        (rows_to_apply(&mut world, &again), world.machine.state_hash())
    });
    assert_eq!((small, large), ((100, large.1), (0, small.1)));
}

/// Erases Alice in a group. Returns the rows that the search has read.
fn rows_to_erase(world: &mut World, id: ConversationId) -> u64 {
    let mut rows = 0;
    let mut next = Some(Seq(1));
    while let Some(from) = next {
        let store = CountingStore::new(&world.store);
        let step = erasure_step(&store, PARTITION, id, alice().account, from).unwrap();
        rows += store.rows();
        assert!(step.command.is_none_or(|command| world.run(command) == ConversationOutcome::Done));
        next = step.next;
    }
    let mut own = world.events(id).into_iter().filter(|event| event.author == alice().account);
    assert!(own.all(|event| [ContentType::Erased, ContentType::System].contains(&event.content_type)));
    rows
}

#[test]
fn an_erasure_reads_nothing_from_before_the_first_join() {
    let rows = [200, 2_000].map(|earlier| {
        let mut world = World::raised();
        let id = world.group(bob(), &[]);
        let post = |no| post_command(id, bob(), writer_of(bob()), &message(no, "of bob"));
        world.entry(&(1..=earlier).map(post).collect::<Vec<_>>());
        world.change(bob(), id, &[(alice(), Role::Member)]);
        world.say(id, alice(), 1, "of alice");
        rows_to_erase(&mut world, id)
    });
    println!("erasure: {rows:?}");
    assert!(rows[0] == rows[1] && rows[1] < 20, "{rows:?}");
}

#[test]
fn an_erasure_finds_the_texts_of_all_stays_also_of_forgotten_ones() {
    for stays in [2, EARLIER_STAYS as u64 + 3] {
        let mut world = World::raised();
        let id = world.group(bob(), &[]);
        for no in 1..=stays {
            world.change(bob(), id, &[(alice(), Role::Member)]);
            world.say(id, alice(), no, "of alice");
            world.change(bob(), id, &[(alice(), Role::None)]);
        }
        rows_to_erase(&mut world, id);
    }
}

#[test]
fn push_reads_a_busy_group_of_any_size_at_the_same_rate() {
    let costs = [1_000, 10_000].map(|size: u64| {
        let mut world = World::raised();
        let id = world.group(alice(), &[]);
        for some in (2..=size).map(|number| (person(number), Role::Member)).collect::<Vec<_>>().chunks(500) {
            world.change(alice(), id, some);
        }
        let posted = world.say(id, alice(), 1, "hello");
        let mut planner = Planner::new(MessageId(0), MessageId(1));
        planner.message(id, posted.seq, posted.message_id, 0);
        let due = planner.next(0).unwrap();
        let store = CountingStore::new(&world.store);
        let news = News::read(&store, PARTITION, id, due.after).unwrap().unwrap();
        let mut next = Some(AccountId(0));
        while let Some(from) = next {
            next = news.look(&store, (PARTITION, id), Members::After(from), 0, &Offline).unwrap().next;
        }
        planner.looked(&due, news.row.member_count, Vec::new(), &[], 0);
        planner.message(id, posted.seq.next(), posted.message_id, 0);
        (store.rows(), planner.next_due().unwrap())
    });
    println!("rows of a look, and ms until the next: {costs:?}");
    assert!(costs.iter().all(|(rows, pause_ms)| rows * 1_000 / pause_ms < 1_050), "{costs:?}");
}

#[test]
fn push_finds_a_new_message_without_a_scan() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "hello");
    let store = CountingStore::new(&world.store);
    News::read(&store, PARTITION, id, Seq(1)).unwrap().unwrap();
    assert_eq!(Page::read(&store, PARTITION, id, Seq(1)).unwrap().unwrap().messages.len(), 1);
    assert_eq!(store.scans(), 0);
}

#[test]
fn only_messages_to_bots_and_unknown_accounts_cause_a_look_for_bots() {
    let mut world = World::raised();
    let mut known = KnownPeople::default();
    let human = bob();
    let bot = carol();
    let unknown = dave();
    for (actor, hash) in [(human, ""), (bot, AccountRow::BOT)] {
        let (handle, handle_key, name, created_ms) = Default::default();
        let id = actor.account;
        let password_hash = hash.to_owned();
        let state = AccountState::Active;
        known.learn(&AccountRow { id, handle, handle_key, name, password_hash, state, created_ms });
    }
    let group = world.group(alice(), &[human, bot, unknown].map(|actor| (actor, Role::Member)));
    let needs_look = |world: &World| {
        let last = world.effects.iter().rfind(|effect| matches!(effect, Effect::Event { .. }));
        let Some(Effect::Event { peers, body, .. }) = last else { panic!("no event") };
        known.needs_look(*peers, body)
    };
    world.say(group, alice(), 1, "to nobody");
    assert!(!needs_look(&world));
    for (no, other) in (2..).zip([human, bot, unknown]) {
        let direct = world.direct(alice(), other);
        world.say(direct, alice(), 1, "hello");
        assert_eq!(needs_look(&world), other != human);
        let mut post = message(no, "hello");
        post.mentions = vec![AccountRef { account: other.account }].into();
        posted(world.post(group, alice(), &post));
        assert_eq!(needs_look(&world), other != human);
    }
}

#[test]
fn a_new_leader_reads_only_the_conversations_with_unsettled_events() {
    let rows = [200, 2_000].map(|count| {
        let mut world = World::raised();
        let ids = directs(&mut world, count);
        let newest = MessageId::last(read::partition(&world.store, PARTITION).unwrap().unwrap().last_hi);
        let mut recent = Recent::after(newest);
        assert_eq!(recent.since(newest), Some(Vec::new()), "all is settled");
        world.entry(&[first_post(ids[0], 2), first_post(ids[1], 3)]);
        for effect in &world.effects {
            if let Effect::Event { conversation, message_id, .. } = effect {
                recent.event(*conversation, *message_id);
            }
        }
        let few = CountingStore::new(&world.store);
        let all = CountingStore::new(&world.store);
        let found = read::unsettled_among(&few, PARTITION, &[(1, newest)], &recent.since(newest).unwrap()).unwrap();
        assert_eq!(found, read::unsettled(&all, PARTITION, &[(1, newest)], None, usize::MAX).unwrap().found);
        assert_eq!(found.len(), 2);
        (few.rows(), all.rows())
    });
    println!("a new leader with and without the record: {rows:?}");
    assert_eq!(rows[0].0, rows[1].0);
}

#[test]
fn the_start_reads_one_row_for_each_block_and_no_conversations() {
    let rows = [100, 1_000].map(|blocks| {
        let mut world = World::raised();
        directs(&mut world, 2 * blocks);
        let block = |peer| ConversationCommand::Block { actor: alice(), peer: AccountId(peer), blocked: true };
        world.entry(&(2..blocks + 2).map(block).collect::<Vec<_>>());
        let store = CountingStore::new(&world.store);
        read::blocks(&store, PARTITION, &mut |_, _| {}).unwrap();
        read::privacies(&store, PARTITION, &mut |_, _| {}).unwrap();
        store.rows()
    });
    assert_eq!(rows, [102, 1_002]);
}
