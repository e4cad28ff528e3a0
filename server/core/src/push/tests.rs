//! Tests the rules with a table, and the planner with leaders that change while pushes are in
//! flight.

#![allow(clippy::cast_possible_truncation, reason = "the numbers of these tests are small")]

mod consent;

use crate::versioned::RowField;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body, Notify, Post};
use rove_protocol::registry::{ContentType, EventKind, NotifyLevel, Preference, Role};
use rove_protocol::wire::List;

use super::look::{Members, News, People, is_wanted};
use super::rules::{Facts, Look, Verdict, is_quiet, level, targets, verdict};
use super::{AGAIN_MS, BUSY_MS, PAUSE_MS, Planner, Sent, Wait};
use crate::apply_version::ApplyVersions;
use crate::command::{Actor, Batch, ConversationCommand, Effect, Envelope, Gate, Origin};
use crate::conversation::{PartitionMachine, Services, read};
use crate::directory::{
    AccountRow, AccountState, Digest, DirectoryTx as _, MemoryDirectory, PushOptions, PushTargetRow, QuietHours,
};
use crate::store::{MemoryStore, StateStore};

/// Replays `testdata/push.txt`.
#[test]
fn push_decisions_match_the_table() {
    let mut cases = 0;
    for case in include_str!("../../testdata/push.txt").split("\n\n").filter(|case| case.contains("\n----\n")) {
        let lines: Vec<&str> = case.lines().filter(|line| !line.starts_with('#')).collect();
        let words: BTreeSet<&str> = lines[0].split(' ').collect();
        let look = if words.contains("first") { Look::First } else { Look::Second };
        let value = |key: &str| words.iter().find_map(|word| word.strip_prefix(key));
        let level = value("level=").unwrap_or("Default");
        let facts = Facts {
            member: words.contains("member"),
            unread: words.contains("unread"),
            mentioned: words.contains("mentioned"),
            foreground: words.contains("foreground"),
            level: NotifyLevel::ALL.iter().find(|(_, name, _)| *name == level).unwrap().0,
            members: value("members=").map_or(2, |members| members.parse().unwrap()),
        };
        let reached = !targets(&directory(&words), BOB, false).unwrap().is_empty();
        let decided = if reached { verdict(look, facts) } else { Verdict::Skip };
        assert_eq!(format!("{decided:?}"), lines[2], "{}", lines[0]);
        cases += 1;
    }
    assert_eq!(cases, 21);
}

const BOB: AccountId = AccountId(2);

/// Returns a directory with Bob and his phone.
fn directory(words: &BTreeSet<&str>) -> MemoryDirectory {
    let mut directory = MemoryDirectory::default();
    let state = if words.contains("suspended") { AccountState::Suspended } else { AccountState::Active };
    let bob = AccountRow {
        id: BOB,
        handle: "bob".to_owned(),
        handle_key: "bob".to_owned(),
        name: String::new(),
        password_hash: String::new(),
        state,
        created_ms: 0,
    };
    directory.put_account(&bob).unwrap();
    if !words.contains("revoked") {
        let address = Vec::new();
        let digest = Digest::of(b"address");
        let options = PushOptions::default();
        let phone = PushTargetRow { device: DeviceId(3), account: BOB, service: 1, address, digest, options };
        directory.put_push_target(&phone).unwrap();
    }
    directory
}

#[test]
fn a_preference_holds_until_its_end() {
    let notify =
        |level, until_ms| vec![RowField { id: Preference::Notify.0, value: Notify { level, until_ms }.encode_body() }];
    let muted = NotifyLevel::Muted;
    let default = NotifyLevel::Default;
    assert_eq!((level(&[], 0), level(&notify(muted, 0), u64::MAX)), (default, muted));
    assert_eq!((level(&notify(muted, 10), 9), level(&notify(muted, 10), 10)), (muted, default));
    assert_eq!(level(&[RowField { id: Preference::Notify.0, value: vec![0xff] }], 0), default, "the value is invalid");
}

#[test]
fn quiet_hours_may_pass_midnight() {
    let at = |hour: u64, minute: u64| (hour * 60 + minute) * 60_000 + 86_400_000 * 20_000;
    let night = Some(QuietHours { from: 22 * 60, to: 7 * 60 });
    let noon = Some(QuietHours { from: 12 * 60, to: 13 * 60 });
    for (quiet, hour, minute, expected) in [
        (night, 21, 59, false),
        (night, 22, 0, true),
        (night, 3, 0, true),
        (night, 6, 59, true),
        (night, 7, 0, false),
        (noon, 11, 59, false),
        (noon, 12, 0, true),
        (noon, 13, 0, false),
        (None, 3, 0, false),
    ] {
        assert_eq!(is_quiet(quiet, at(hour, minute)), expected, "{hour}:{minute}");
    }
}

const PARTITION: PartitionId = PartitionId(1);
/// The push services. Accounts with an even id use the first, the others the second.
const SERVICES: [u16; 2] = [1, 2];

fn service_of(account: AccountId) -> u16 {
    SERVICES[(account.0 % 2) as usize]
}

/// A partition with its leader, which sends the notifications.
struct World {
    store: MemoryStore,
    machine: PartitionMachine,
    index: u64,
    now: u64,
    planner: Planner,
    /// Pushes in flight, with the account, the conversation and the message.
    under_way: Vec<(Sent, AccountId, ConversationId, Seq)>,
    foreground: BTreeSet<AccountId>,
    /// The messages for which each member was pushed.
    pushed: BTreeMap<(ConversationId, AccountId), Vec<Seq>>,
    leaders: usize,
}

/// The accounts with a session in the foreground. Nobody blocks anybody.
struct Foreground(BTreeSet<AccountId>);

impl People for Foreground {
    fn is_attentive(&self, account: AccountId) -> bool {
        self.0.contains(&account)
    }
    fn has_blocked(&self, _account: AccountId, _other: AccountId) -> bool {
        false
    }
    fn blocked_by(&self, _: AccountId) -> Vec<AccountId> {
        Vec::new()
    }
}

impl World {
    fn new() -> Self {
        let store = MemoryStore::new();
        let machine = PartitionMachine::load(&store, PARTITION).unwrap();
        let mut world = Self {
            store,
            machine,
            index: 0,
            now: 1_700_000_000_000,
            planner: Planner::new(MessageId(0), MessageId(1)),
            under_way: Vec::new(),
            foreground: BTreeSet::new(),
            pushed: BTreeMap::new(),
            leaders: 1,
        };
        let gate = Gate::ApplyVersion(ApplyVersions::THIS.highest);
        world.run(&ConversationCommand::Gate { number: 1, gate });
        // From here on each service has a settled id.
        world.settle();
        world
    }

    fn run(&mut self, command: &ConversationCommand) {
        let command = Envelope { origin: Origin::NONE, command: command.encode().into() };
        let data = Batch { time_ms: self.now, commands: vec![command] }.encode();
        self.index += 1;
        let mut effects = Vec::new();
        self.machine.apply(&self.store, self.index, &data, &mut effects).unwrap();
        self.store.write(&self.machine.take_batch()).unwrap();
        for effect in effects {
            match effect {
                Effect::Event { conversation, seq, message_id, body, .. } => {
                    if read::EventPrefix::of(&body).unwrap().kind == EventKind::Message {
                        self.planner.message(conversation, seq, message_id, self.now);
                    } else {
                        self.planner.moved(message_id);
                    }
                }
                Effect::Read { changed, .. } | Effect::Own { changed, .. } | Effect::Shared { changed, .. } => {
                    self.planner.moved(changed);
                }
                Effect::Answer { .. }
                | Effect::Members { .. }
                | Effect::Erased { .. }
                | Effect::Consent { .. }
                | Effect::FilesAttached { .. }
                | Effect::FilesFreed { .. }
                | Effect::EventListed { .. }
                | Effect::Purged
                | Effect::Privacy { .. } => {}
            }
        }
    }

    fn group(&mut self, members: u64) -> ConversationId {
        let actor = Actor { account: AccountId(1), device: DeviceId(1) };
        let others = (2..=members).map(|id| (AccountId(id), Role::Member)).collect();
        self.run(&ConversationCommand::CreateGroup { actor, nonce: [7; 16], title: String::new(), members: others });
        ConversationId::group(actor.account, [7; 16])
    }

    fn say(&mut self, id: ConversationId, who: u64) {
        self.post(id, who, EventKind::Message, Seq(0));
    }

    fn post(&mut self, id: ConversationId, who: u64, kind: EventKind, refers_to: Seq) {
        let writer = WriterId([who as u8; 16]);
        let last = read::last_post_no(&self.store, PARTITION, id, writer).unwrap();
        let post = Post {
            post_no: PostNo(last.0 + 1),
            kind,
            refers_to,
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: Bytes::from_static(b"hi"),
            extensions: Extensions::default(),
        };
        let actor = Actor { account: AccountId(who), device: DeviceId(who) };
        let post = post.encode_body().into();
        self.run(&ConversationCommand::Post { conversation: id, actor, writer, post });
    }

    fn read(&mut self, id: ConversationId, who: u64) {
        let read = Seq(u64::MAX);
        self.run(&ConversationCommand::MarkRead { conversation: id, account: AccountId(who), read });
    }

    /// Carries out all looks that are due. The pushes are submitted, but not delivered yet.
    fn look(&mut self) {
        if let Some(from) = self.planner.search() {
            let settled = read::push_settled(&self.store, PARTITION).unwrap();
            for found in read::unsettled(&self.store, PARTITION, &settled, None, usize::MAX).unwrap().found {
                self.planner.found(found.conversation, found.after, found.since, found.services, self.now);
            }
            self.planner.searched(from, false);
        }
        while let Some(due) = self.planner.next(self.now) {
            let news = News::read(&self.store, PARTITION, due.conversation, due.after).unwrap().unwrap();
            let again: Option<Vec<AccountId>> =
                due.again.as_ref().map(|again| again.iter().map(|(account, _)| *account).collect());
            let members = again.as_deref().map_or(Members::After(AccountId(0)), Members::These);
            let people = Foreground(if due.may_wait { self.foreground.clone() } else { BTreeSet::new() });
            let at = (PARTITION, due.conversation);
            let looked = news.look(&self.store, at, members, self.now, &people).unwrap();
            assert_eq!(looked.next, None);
            let recipients = looked.push.iter().filter(|recipient| due.services.has(service_of(recipient.account)));
            let sent: Vec<_> = recipients
                .map(|recipient| {
                    (due.sent(service_of(recipient.account)), recipient.account, due.conversation, recipient.seq)
                })
                .collect();
            let pushed: Vec<AccountId> = looked.push.iter().map(|recipient| recipient.account).collect();
            for (sent, ..) in &sent {
                self.planner.sent(*sent);
            }
            let wait = looked.wait.into_iter().map(|account| (account, Wait::Present)).collect();
            self.planner.looked(&due, news.row.member_count, wait, &pushed, self.now);
            self.under_way.extend(sent);
        }
    }

    /// Delivers up to `count` pushes.
    fn deliver(&mut self, count: usize) {
        for (sent, account, id, seq) in self.under_way.drain(..count.min(self.under_way.len())).collect::<Vec<_>>() {
            if is_wanted(&self.store, PARTITION, id, account, seq).unwrap() {
                self.pushed.entry((id, account)).or_default().push(seq);
            }
            self.planner.done(sent);
        }
    }

    /// Replicates the settled ids.
    fn settle(&mut self) {
        for service in SERVICES {
            let up_to = self.planner.settled(service);
            self.run(&ConversationCommand::PushSettled { service, up_to });
        }
    }

    /// Replaces the leader. Only the replicated state is left.
    fn change_leader(&mut self) {
        self.under_way.clear();
        let settled = read::push_settled(&self.store, PARTITION).unwrap();
        let unsettled = settled.iter().map(|(_, id)| id.0 + 1).min().unwrap_or(1);
        let last_hi = read::partition(&self.store, PARTITION).unwrap().unwrap().last_hi;
        self.planner = Planner::new(MessageId::last(last_hi), MessageId(unsettled));
        self.leaders += 1;
    }

    /// Lets time pass until no look is due.
    fn finish(&mut self) {
        for _ in 0..8 {
            self.look();
            self.deliver(usize::MAX);
            self.now += AGAIN_MS / 2;
        }
        assert_eq!(self.planner.next_due(), None);
        let newest = self.planner.settled(SERVICES[0]);
        assert_eq!(self.planner.settled(SERVICES[1]), newest);
    }

    fn pushes(&self, id: ConversationId, who: u64) -> usize {
        self.pushed.get(&(id, AccountId(who))).map_or(0, Vec::len)
    }
}

#[test]
fn an_active_user_is_pushed_only_if_the_message_stays_unread() {
    let mut world = World::new();
    let id = world.group(4);
    world.foreground = [AccountId(3), AccountId(4)].into();
    world.say(id, 1);
    world.look();
    world.deliver(usize::MAX);
    assert_eq!([1, 2, 3, 4].map(|who| world.pushes(id, who)), [0, 1, 0, 0]);
    world.read(id, 3);
    world.now += AGAIN_MS;
    world.look();
    world.deliver(usize::MAX);
    assert_eq!([1, 2, 3, 4].map(|who| world.pushes(id, who)), [0, 1, 0, 1]);
    world.finish();
    assert_eq!([1, 2, 3, 4].map(|who| world.pushes(id, who)), [0, 1, 0, 1]);
}

#[test]
fn a_burst_of_messages_is_one_notification() {
    let mut world = World::new();
    let id = world.group(2);
    world.say(id, 1);
    world.look();
    for _ in 0..20 {
        world.say(id, 1);
        world.look();
    }
    world.deliver(usize::MAX);
    assert_eq!(world.pushes(id, 2), 1);
    world.finish();
    assert_eq!(world.pushes(id, 2), 2);
}

#[test]
fn a_deleted_message_is_not_pushed_but_the_others_of_its_burst_are() {
    let mut world = World::new();
    let id = world.group(2);
    let covered = |world: &World| {
        let news = News::read(&world.store, PARTITION, id, Seq(0)).unwrap().unwrap();
        let all = Members::After(AccountId(0));
        let nobody = Foreground(BTreeSet::new());
        let looked = news.look(&world.store, (PARTITION, id), all, world.now, &nobody).unwrap();
        looked.push.first().map(|recipient| (recipient.earlier.0, recipient.seq.0))
    };
    world.say(id, 1);
    world.say(id, 1);
    assert_eq!(covered(&world), Some((2, 3)));
    world.post(id, 1, EventKind::Deletion, Seq(3));
    assert_eq!(covered(&world), Some((2, 2)));
    assert_eq!([2, 3].map(|seq| is_wanted(&world.store, PARTITION, id, BOB, Seq(seq))), [Ok(true), Ok(false)]);
    world.post(id, 1, EventKind::Deletion, Seq(2));
    assert_eq!(covered(&world), None);
    // The last message is now before the events that a look reads.
    for _ in 0..70 {
        world.post(id, 1, EventKind::Reaction, Seq(3));
    }
    assert_eq!(covered(&world), None);
}

#[test]
fn a_failed_service_does_not_hold_back_other_cursors() {
    let mut world = World::new();
    let id = world.group(3);
    world.say(id, 1);
    world.look();
    let (one, other): (Vec<_>, Vec<_>) = world.under_way.drain(..).partition(|(sent, ..)| sent.service == 1);
    assert_eq!((one.len(), other.len()), (1, 1));
    for (sent, ..) in one {
        world.planner.done(sent);
    }
    let newest = world.store_newest(id);
    assert_eq!(world.planner.settled(1), newest);
    assert!(world.planner.settled(2) < newest);
    world.settle();
    // The next leader sends only what the second service has not delivered.
    world.change_leader();
    world.look();
    assert_eq!(world.under_way.iter().map(|(sent, ..)| sent.service).collect::<Vec<_>>(), [2]);
}

impl World {
    fn store_newest(&self, id: ConversationId) -> MessageId {
        read::conversation(&self.store, PARTITION, id).unwrap().unwrap().last_message_id
    }
}

#[test]
fn a_new_leader_sends_what_the_last_one_did_not() {
    let mut world = World::new();
    let id = world.group(40);
    world.foreground = (30..=40).map(AccountId).collect();
    world.say(id, 1);
    world.look();
    world.deliver(10);
    world.settle();
    world.change_leader();
    // The members in the foreground disconnect at the same moment.
    world.foreground.clear();
    world.finish();
    for who in 2..=40 {
        assert!((1..=2).contains(&world.pushes(id, who)), "{who}: {}", world.pushes(id, who));
    }
    assert_eq!(world.pushes(id, 1), 0);
    world.settle();
    world.change_leader();
    let before = world.pushed.clone();
    world.finish();
    assert_eq!(world.pushed, before, "everything was settled");
}

/// An event while pushes are in flight.
#[derive(Debug, Clone)]
enum Act {
    Say(u64),
    Read(u64),
    Foreground(u64),
    Background(u64),
    Wait(u64),
    Look,
    Deliver(usize),
    Settle,
    ChangeLeader,
}

fn act() -> impl Strategy<Value = Act> {
    prop_oneof![
        4 => (1..7u64).prop_map(Act::Say),
        2 => (1..7u64).prop_map(Act::Read),
        1 => (1..7u64).prop_map(Act::Foreground),
        1 => (1..7u64).prop_map(Act::Background),
        3 => (1..20_000u64).prop_map(Act::Wait),
        6 => Just(Act::Look),
        4 => (1..8usize).prop_map(Act::Deliver),
        2 => Just(Act::Settle),
        1 => Just(Act::ChangeLeader),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn unread_messages_are_pushed_at_least_once_and_within_the_limit(
        acts in proptest::collection::vec(act(), 1..120)
    ) {
        let mut world = World::new();
        let id = world.group(6);
        let mut messages = 0;
        for act in acts {
            match act {
                Act::Say(who) => {
                    world.say(id, who);
                    messages += 1;
                }
                Act::Read(who) => world.read(id, who),
                Act::Foreground(who) => _ = world.foreground.insert(AccountId(who)),
                Act::Background(who) => _ = world.foreground.remove(&AccountId(who)),
                Act::Wait(ms) => world.now += ms,
                Act::Look => world.look(),
                Act::Deliver(count) => world.deliver(count),
                Act::Settle => world.settle(),
                Act::ChangeLeader => world.change_leader(),
            }
        }
        world.finish();
        let news = News::read(&world.store, PARTITION, id, Seq(0)).unwrap().unwrap();
        let all = news.look(&world.store, (PARTITION, id), Members::After(AccountId(0)), world.now, &Foreground(BTreeSet::new())).unwrap();
        for recipient in all.push {
            let pushed = world.pushed.get(&(id, recipient.account));
            prop_assert!(pushed.is_some_and(|seqs| seqs.contains(&recipient.seq)), "{recipient:?} was never pushed: {pushed:?}");
        }
        for (key, seqs) in &world.pushed {
            let distinct: BTreeSet<&Seq> = seqs.iter().collect();
            prop_assert!(distinct.len() <= messages);
            for seq in distinct {
                let times = seqs.iter().filter(|pushed| *pushed == seq).count();
                prop_assert!(times <= world.leaders, "{key:?} {seq:?}: {times} times under {} leaders", world.leaders);
            }
        }
    }
}

#[test]
fn services_are_a_set() {
    let services: Services = [1, 3].into_iter().collect();
    assert!(services.has(1) && !services.has(2) && services.has(3) && !services.has(99));
    assert!(Services::ALL.has(7) && !Services::ALL.has(8));
}

#[test]
fn a_full_service_is_retried_soon_and_holds_back_only_itself() {
    let mut world = World::new();
    let id = world.group(3);
    world.look();
    world.now += PAUSE_MS;
    world.say(id, 1);
    let due = world.planner.next(world.now).unwrap();
    let busy = vec![(AccountId(2), Wait::Busy(Services::one(1)))];
    world.planner.looked(&due, 3, busy, &[AccountId(3)], world.now);
    let newest = world.store_newest(id);
    assert!(world.planner.settled(1) < newest && world.planner.settled(2) == newest);
    world.now += BUSY_MS;
    let due = world.planner.next(world.now).unwrap();
    assert_eq!(due.again, Some(vec![(AccountId(2), Services::one(1))]));
    world.planner.looked(&due, 3, Vec::new(), &[], world.now);
    assert_eq!(world.planner.settled(1), newest);
}

#[test]
fn a_new_message_widens_a_wait_for_one_service_to_all_services() {
    let mut world = World::new();
    let id = world.group(3);
    world.look();
    world.now += PAUSE_MS;
    world.say(id, 1);
    let due = world.planner.next(world.now).unwrap();
    world.planner.looked(&due, 3, vec![(AccountId(2), Wait::Busy(Services::one(1)))], &[], world.now);
    world.now += PAUSE_MS;
    world.say(id, 1);
    let due = world.planner.next(world.now).unwrap();
    world.planner.looked(&due, 3, vec![(AccountId(2), Wait::Present)], &[], world.now);
    let newest = world.store_newest(id);
    assert!(world.planner.settled(1) < newest && world.planner.settled(2) < newest);
    world.now += BUSY_MS;
    let due = world.planner.next(world.now).unwrap();
    assert_eq!(due.again, Some(vec![(AccountId(2), Services::ALL)]));
    world.planner.looked(&due, 3, Vec::new(), &[], world.now);
    assert!(world.planner.settled(1) == newest && world.planner.settled(2) == newest);
}

#[test]
fn a_failed_second_look_is_repeated_for_the_same_members() {
    let mut world = World::new();
    let id = world.group(4);
    world.foreground = [AccountId(3)].into();
    world.say(id, 1);
    world.look();
    world.deliver(usize::MAX);
    world.now += AGAIN_MS;
    let due = world.planner.next(world.now).unwrap();
    world.planner.failed(&due, world.now);
    assert!(world.planner.settled(1) < world.store_newest(id), "the cursor waits for the second look");
    world.finish();
    assert_eq!([2, 3, 4].map(|who| world.pushes(id, who)), [1, 1, 1]);
}

#[test]
fn a_push_that_ends_before_the_member_scan_delays_nothing() {
    let mut world = World::new();
    let id = world.group(3);
    world.look();
    world.now += PAUSE_MS;
    world.say(id, 1);
    let due = world.planner.next(world.now).unwrap();
    let sent = due.sent(1);
    world.planner.sent(sent);
    world.planner.done(sent);
    let newest = world.store_newest(id);
    assert!(world.planner.settled(1) < newest, "the member scan is not complete");
    world.planner.looked(&due, 3, Vec::new(), &[AccountId(2)], world.now);
    assert_eq!(world.planner.settled(1), newest);
}
