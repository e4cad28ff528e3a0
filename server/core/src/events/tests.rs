//! Compares what cursors and webhooks deliver with the events that apply has appended.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, WriterId};
use rove_protocol::registry::{ErrorCode, Role};

use super::*;
use crate::apply_version::WITH_BACKENDS;
use crate::command::event_table::EventTableChange;
use crate::command::{Batch, ConversationCommand, Effect, Envelope, Gate, GroupChange, Origin};
use crate::conversation::PartitionMachine;
use crate::conversation::event_table::{EventTable, KEEP_MS, Listed, TRIM_STEP_MS, TRIMMED_AT_ONCE, trim_step};
use crate::conversation::tests::support::{
    PARTITION, World, alice, bob, change_command, failed, message, post_command, posted,
};
use crate::directory::RestoreRow;
use crate::store::{MemoryStore, StateStore as _};

const READER: Reader = Reader { backend: AccountId(70), created_ms: 5, restore: None };
const RESTORE: RestoreRow = RestoreRow { restored_ms: 9, backup_ms: 7 };
/// The groups up to this one belong to the reader, the next to another backend, the last to none.
const OWN: u8 = 3;

fn group(number: u8) -> ConversationId {
    ConversationId::group(alice().account, [number; 16])
}

fn create(number: u8) -> ConversationCommand {
    let command = ConversationCommand::CreateGroup {
        actor: alice(),
        nonce: [number; 16],
        title: String::new(),
        members: Vec::new(),
    };
    let backend = AccountId(READER.backend.0 + u64::from(number > OWN));
    if number > OWN + 1 { command } else { ConversationCommand::OfBackend { backend, command: Box::new(command) } }
}

fn post(number: u8, writer: usize) -> ConversationCommand {
    post_command(group(number), alice(), WriterId((writer as u128 + 1).to_be_bytes()), &message(1, "text"))
}

fn trim(up_to: u64) -> ConversationCommand {
    ConversationCommand::EventTable { backend: READER.backend, change: EventTableChange::Trim { up_to } }
}

fn ids(events: &[Listed]) -> Vec<MessageId> {
    events.iter().map(|event| event.position.id).collect()
}

fn cursor(store: &MemoryStore, start: Start) -> Cursor {
    Cursor::new(store, READER, PARTITION.0, start).unwrap()
}

struct Play {
    world: World,
    /// The events of the reader. The next three fields count them.
    log: Vec<MessageId>,
    trimmed: usize,
    read: usize,
    received: usize,
    cursor: Vec<u8>,
    webhook: Webhook,
    /// The command of a former leader.
    late: Option<ConversationCommand>,
}

impl Play {
    fn new() -> Self {
        let world = World::raised();
        let cursor = cursor(&world.store, Start::Oldest).encode();
        let webhook = Webhook::resume(&world.store, PARTITION, READER, 0).unwrap();
        Self { world, log: Vec::new(), trimmed: 0, read: 0, received: 0, cursor, webhook, late: None }
    }

    fn act(&mut self, kind: u8, number: u8) {
        let commands = match kind {
            0..=5 => vec![create(number), post(number, self.world.log.len())],
            6 => vec![change_command(alice(), group(number), &[(bob(), Role::Member)])],
            7 if number == 0 => vec![ConversationCommand::Group {
                conversation: group(0),
                change: GroupChange::Delete { by: AccountId(0) },
            }],
            7 | 8 => return self.pass_time(u64::from(number) * KEEP_MS / 5),
            9 | 10 => return self.read(usize::from(number) + 1),
            11..=13 => return self.call(number.into()),
            14 => Vec::from_iter(self.webhook.unstored().inspect(|_| self.webhook.mark_stored())),
            _ => {
                let late = std::mem::replace(&mut self.late, self.webhook.unstored());
                self.webhook = Webhook::resume(&self.world.store, PARTITION, READER, 0).unwrap();
                Vec::from_iter(late)
            }
        };
        let settled = self.settled();
        self.world.entry(&commands);
        assert!((settled..=self.received as u64).contains(&self.settled()));
        self.log.extend(self.world.effects.iter().filter_map(|effect| match effect {
            Effect::Event { message_id, .. } if number <= OWN => Some(*message_id),
            _ => None,
        }));
    }

    fn settled(&self) -> u64 {
        EventTable::open(&self.world.store, PARTITION, READER.backend)
            .unwrap()
            .row
            .webhook
            .map_or(0, |it| it.settled.number)
    }

    fn pass_time(&mut self, ms: u64) {
        self.world.now_ms += ms;
        let now_ms = self.world.now_ms;
        while let Some(command) = trim_step(&self.world.store, PARTITION, now_ms).unwrap() {
            self.world.entry(&[command.clone(), command]);
        }
        self.trimmed = self.log.iter().filter(|id| id.millis() + KEEP_MS <= now_ms - now_ms % TRIM_STEP_MS).count();
        if self.trimmed < self.log.len() {
            assert_eq!(self.world.run(trim(self.trimmed as u64 + 1)), failed(ErrorCode::Unavailable));
        }
    }

    fn read(&mut self, limit: usize) {
        let mut at = Cursor::decode(&self.cursor, READER, PARTITION.0).unwrap();
        let next = at.next(&self.world.store, &[], limit).unwrap();
        if self.read < self.trimmed {
            assert!(matches!(next, Err(Stale::Gap(Gap::Expired { .. }))), "{next:?}");
            (at, self.read) = (cursor(&self.world.store, Start::Oldest), self.trimmed);
        } else {
            let events = next.unwrap();
            assert_eq!(ids(&events), self.log[self.read..self.log.len().min(self.read + limit)]);
            at.pass(&events);
            self.read += events.len();
        }
        self.cursor = at.encode();
    }

    /// The receiver accepts `count` events, or fails with 0.
    fn call(&mut self, count: usize) {
        let mut due = self.webhook.due(&self.world.store).unwrap();
        let lag = self.webhook.lag(&self.world.store).unwrap();
        let passed = self.log.len() - usize::try_from(lag.waiting + lag.expired).unwrap();
        assert!(passed <= self.received, "the webhook has skipped events");
        let reached = match &mut due {
            Due::Nothing => return assert_eq!(passed, self.log.len()),
            _ if count == 0 => {
                self.webhook.failed((Answer::Failed { retry_after_ms: 0 }, "status 500"), &[], 0, 0);
                return;
            }
            Due::Skipped(_) => panic!("only a failed event begins a lane"),
            Due::Gap(gap) => {
                assert!(passed < self.trimmed);
                assert_eq!(gap.period_ms().1, self.log[self.trimmed - 1].millis());
                self.trimmed
            }
            Due::Events(events) => {
                events.truncate(count);
                assert_eq!(ids(events), self.log[passed..passed + events.len()]);
                passed + events.len()
            }
        };
        self.received = self.received.max(reached);
        self.webhook.accepted(&due);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_reader_gets_each_event_in_order_or_learns_of_its_loss(
        acts in proptest::collection::vec((0..16_u8, 0..OWN + 3), 1..150)
    ) {
        let mut play = Play::new();
        for (kind, number) in acts {
            play.act(kind, number);
        }
        for _ in 0..2 {
            play.read(1_000);
            play.call(1_000);
        }
        assert_eq!([play.read, play.received], [play.log.len(); 2]);
        assert!(play.world.replay(7).0.rows() == play.world.store.rows());
    }
}

/// How a receiver treats the calls that have a certain event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trouble {
    None,
    /// A firewall refuses the text.
    Text,
    /// A firewall refuses the key of the conversation too.
    Key,
    /// The handler fails on the event for a minute.
    Handler,
}

impl Trouble {
    const HANDLER_FAILS_UNTIL_MS: u64 = 60_000;

    fn answer(self, form: EventForm, now_ms: u64) -> Option<Answer> {
        match (self, form) {
            (Self::Text, EventForm::Whole) | (Self::Key, EventForm::Whole | EventForm::Truncated) => {
                Some(Answer::Refused)
            }
            (Self::Handler, _) if now_ms < Self::HANDLER_FAILS_UNTIL_MS => Some(Answer::Failed { retry_after_ms: 0 }),
            _ => None,
        }
    }
}

/// Calls until all is settled. Returns each accepted event with its form and its time.
fn deliver(world: &World, trouble_of: impl Fn(&Listed) -> Trouble) -> Vec<(Listed, EventForm, u64)> {
    const EVENT_BYTES: usize = 500;
    let mut webhook = Webhook::resume(&world.store, PARTITION, READER, 0).unwrap();
    let mut accepted = Vec::new();
    let mut now_ms = 0;
    while webhook.lag(&world.store).unwrap().waiting > 0 {
        now_ms += 10;
        assert!(now_ms < 600_000, "the webhook is blocked");
        if !webhook.take_turn(now_ms) {
            continue;
        }
        let form = webhook.pace().form();
        let mut events = match webhook.due(&world.store).unwrap() {
            Due::Events(events) => events,
            other => {
                webhook.accepted(&other);
                continue;
            }
        };
        events.truncate((webhook.pace().bytes() / EVENT_BYTES).max(1));
        if let Some(answer) = events.iter().find_map(|event| trouble_of(event).answer(form, now_ms)) {
            webhook.failed((answer, "status"), &events, events.len() * EVENT_BYTES, now_ms);
        } else {
            accepted.extend(events.iter().map(|event| (*event, form, now_ms)));
            webhook.accepted(&Due::Events(events));
        }
    }
    assert_eq!(webhook.lag(&world.store).unwrap(), Lag::default());
    accepted
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn an_event_that_fails_delays_only_its_conversation(
        posts in proptest::collection::vec((0..=OWN, 0..20_usize), 1..25)
    ) {
        let mut world = World::raised();
        world.entry(&(0..=OWN).map(create).collect::<Vec<_>>());
        let mut troubles = BTreeMap::new();
        for (writer, (number, die)) in posts.into_iter().enumerate() {
            let trouble = [Trouble::Text, Trouble::Key, Trouble::Handler].get(die).copied();
            troubles.extend(Some(posted(world.run(post(number, writer))).message_id).zip(trouble));
        }
        let trouble_of = |event: &Listed| troubles.get(&event.position.id).copied().unwrap_or(Trouble::None);
        let accepted = deliver(&world, trouble_of);
        for id in (0..=OWN).map(group) {
            let own = || accepted.iter().filter(|(event, ..)| event.conversation == id);
            assert!(own().map(|(event, ..)| event.seq.0).eq(1..=world.conversation(id).head.0));
            let mut is_delayed = false;
            for (event, form, time_ms) in own() {
                let expected = match trouble_of(event) {
                    Trouble::None | Trouble::Handler => EventForm::Whole,
                    Trouble::Text => EventForm::Truncated,
                    Trouble::Key => EventForm::Bare,
                };
                assert_eq!(*form, expected);
                is_delayed |= trouble_of(event) != Trouble::None;
                assert!(is_delayed || *time_ms < Trouble::HANDLER_FAILS_UNTIL_MS, "{event:?} at {time_ms}");
            }
        }
    }
}

#[test]
fn a_receiver_that_refuses_all_for_a_while_loses_no_content() {
    let mut pace = Pace::default();
    let forms = [(); 12].map(|()| {
        pace.answered(Answer::Refused, 1, 500);
        pace.form()
    });
    let short = forms.iter().filter(|form| **form != EventForm::Whole);
    assert_eq!(short.collect::<Vec<_>>(), [&EventForm::Truncated, &EventForm::Bare]);
    assert_eq!(pace.form(), EventForm::Whole);
}

#[test]
fn a_table_is_trimmed_in_bounded_steps_and_leaves_no_rows() {
    let mut world = World::raised();
    world.run(create(0));
    world.entry(&(0..TRIMMED_AT_ONCE + 5).map(|writer| post(0, writer)).collect::<Vec<_>>());
    let rows = world.store.rows().len();
    world.now_ms += KEEP_MS + TRIM_STEP_MS;
    world.run(trim(u64::MAX));
    assert_eq!(rows - world.store.rows().len(), TRIMMED_AT_ONCE);
    world.run(trim_step(&world.store, PARTITION, world.now_ms).unwrap().unwrap());
    assert_eq!(rows - world.store.rows().len(), TRIMMED_AT_ONCE + 6);
    let due = |since_ms| Webhook::resume(&world.store, PARTITION, READER, since_ms).unwrap().due(&world.store).unwrap();
    assert_eq!(due(world.now_ms), Due::Nothing, "a new webhook has lost nothing");
    assert!(matches!(due(0), Due::Gap(_)));
}

#[test]
fn a_backlog_in_one_partition_does_not_delay_older_events() {
    let mut world = World::raised();
    world.run(create(0));
    let raise = ConversationCommand::Gate { number: 1, gate: Gate::ApplyVersion(WITH_BACKENDS) };
    let commands = [raise, create(1), post(1, 0), post(1, 1)]
        .map(|command| Envelope { origin: Origin::NONE, command: command.encode().into() });
    let mut first = PartitionMachine::load(&world.store, PartitionId(1)).unwrap();
    first
        .apply(
            &world.store,
            1,
            &Batch { time_ms: world.now_ms + 1, commands: commands.into() }.encode(),
            &mut Vec::new(),
        )
        .unwrap();
    world.store.write(&first.take_batch()).unwrap();
    let events = cursor(&world.store, Start::Oldest).next(&world.store, &[], 2).unwrap().unwrap();
    assert!(events.iter().map(|event| event.conversation).eq([group(0), group(1)]));
}

#[test]
fn a_cursor_tells_a_lagging_replica_from_another_history() {
    let mut world = World::raised();
    let mut old = World::raised();
    world.run(create(0));
    let at = cursor(&world.store, Start::Now);
    assert_eq!(at.next(&old.store, &[PARTITION], 9), Ok(Ok(Vec::new())));
    assert_eq!(at.next(&old.store, &[], 9), Ok(Err(Stale::Diverged)));
    old.now_ms += 1;
    old.entry(&[create(0), post(0, 0)]);
    assert_eq!(at.next(&old.store, &[PARTITION], 9), Ok(Err(Stale::Diverged)));

    let bytes = at.encode();
    let restored = Reader { restore: Some(RESTORE), ..READER };
    let next = Cursor::decode(&bytes, restored, PARTITION.0).unwrap().next(&world.store, &[], 9);
    assert_eq!(next, Ok(Err(Stale::Gap(Gap::Restored(RESTORE)))));
    for other in [Reader { created_ms: 6, ..READER }, Reader { backend: AccountId(71), ..READER }] {
        assert_eq!(Cursor::decode(&bytes, other, PARTITION.0), None);
    }
    for at in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[at] ^= 1;
        assert_eq!([&damaged[..], &bytes[..at]].map(|bytes| Cursor::decode(bytes, READER, PARTITION.0)), [None, None]);
    }
}

#[test]
fn a_webhook_hears_once_of_a_restore_after_its_bot_was_created() {
    let mut world = World::raised();
    let restored = Reader { restore: Some(RESTORE), ..READER };
    let resume = |world: &World, reader| Webhook::resume(&world.store, PARTITION, reader, 0).unwrap();
    assert_eq!(resume(&world, Reader { created_ms: 10, ..restored }).due(&world.store), Ok(Due::Nothing));
    let mut webhook = resume(&world, restored);
    let gap = Due::Gap(Gap::Restored(RESTORE));
    assert_eq!(webhook.due(&world.store).unwrap(), gap);
    webhook.accepted(&gap);
    world.run(webhook.unstored().unwrap());
    assert_eq!(resume(&world, restored).due(&world.store), Ok(Due::Nothing));
}

#[test]
fn calls_shrink_and_slow_down_after_failures_and_then_recover() {
    let mut pace = Pace::default();
    let failed = |retry_after_ms| Answer::Failed { retry_after_ms };
    assert_eq!(
        [0, 0, 3_000, 0, u64::MAX, 0].map(|ms| pace.answered(failed(ms), 9, 8_000)),
        [250, 500, 3_000, 6_000, 30_000, 30_000]
    );
    assert_eq!(pace.bytes(), 4_000);
    (0..80).for_each(|_| assert_eq!(pace.answered(Answer::Accepted, 1, 500), 0));
    assert_eq!(pace.bytes(), Pace::BYTES);
    // A receiver that refuses every size gets pauses, and later the whole event again.
    let calls = [(2, 60_000), (1, 30_000), (1, 500), (1, 30_000), (1, 500)];
    let steps =
        calls.map(|(events, bytes)| (pace.answered(Answer::TooLarge, events, bytes), pace.form() != EventForm::Whole));
    assert_eq!(steps, [(0, false), (0, true), (250, false), (0, true), (500, false)]);
}
