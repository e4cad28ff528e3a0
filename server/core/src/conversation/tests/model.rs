//! Compares the state machine with a simple model, by random commands. The model has only maps and
//! lists: no store, no rounds, no cache.

use crate::apply_version::SECOND_RELEASE;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::message::{AccountRef, Body, Post};
use rove_protocol::registry::{ErrorCode, EventKind, Role};

use super::support::*;
use crate::command::{Actor, ConversationCommand, ConversationOutcome};
use crate::conversation::rows::Row as _;
use crate::conversation::{ConversationRow, MemberRow, read};
use crate::store::MemoryStore;

#[derive(Debug, Clone)]
enum Act {
    /// Posts with the writer's next number plus `offset`.
    Post {
        who: u64,
        device: u64,
        writer: u8,
        group: bool,
        offset: i64,
        kind: EventKind,
        refers: u64,
        text: u8,
        /// The mentioned account, or 0.
        mention: u64,
    },
    Change {
        who: u64,
        subject: u64,
        role: u32,
    },
    Read {
        who: u64,
        group: bool,
        seq: u64,
    },
    /// Raises the apply version. From then on only messages count.
    Raise,
    /// Drops the machine and loads it again.
    Restart,
    Tick(u64),
}

fn act() -> impl Strategy<Value = Act> {
    let kind = prop_oneof![
        6 => Just(EventKind::Message),
        1 => Just(EventKind::Void),
        1 => Just(EventKind::Edit),
        1 => Just(EventKind::Deletion),
        1 => Just(EventKind::Reaction),
        1 => Just(EventKind::MembersChanged),
    ];
    // Mostly the next number, sometimes a repeat with the same text, or a number out of order.
    let offset = prop_oneof![6 => Just(0i64), 2 => Just(-1i64), 1 => -70..0i64, 1 => 1..3i64];
    let post = (1..5u64, 0..2u64, 0..3u8, any::<bool>(), offset, kind, 0..8u64, 0..4u8, 0..6u64).prop_map(
        |(who, device, writer, group, offset, kind, refers, text, mention)| Act::Post {
            who,
            device,
            writer,
            group,
            offset,
            kind,
            refers,
            text,
            mention,
        },
    );
    prop_oneof![
        20 => post,
        4 => (1..5u64, 1..5u64, 0..5u32).prop_map(|(who, subject, role)| Act::Change { who, subject, role }),
        3 => (1..5u64, any::<bool>(), 0..60u64).prop_map(|(who, group, seq)| Act::Read { who, group, seq }),
        1 => Just(Act::Raise),
        1 => Just(Act::Restart),
        1 => (0..5u64).prop_map(Act::Tick),
    ]
}

#[derive(Clone)]
struct Entry {
    kind: EventKind,
    author: AccountId,
    mentions: Vec<AccountId>,
    /// Whether the event counts as a message.
    counts: bool,
    /// Whether the event is from the first apply version.
    is_old: bool,
}

/// A conversation in the model.
#[derive(Default)]
struct Talk {
    log: Vec<Entry>,
    /// The role of each present or former member, and the first and last seq of each stay.
    members: BTreeMap<AccountId, (Role, Vec<(u64, u64)>)>,
    read: BTreeMap<AccountId, u64>,
    /// For each writer: its device, and the bytes and decision for each number, in order.
    writers: BTreeMap<WriterId, (u64, Vec<(Vec<u8>, Result<u64, ErrorCode>)>)>,
    /// Whether only messages count. Otherwise every event does.
    counted: bool,
}

impl Talk {
    fn sees(&self, who: AccountId, seq: u64) -> bool {
        self.members[&who].1.iter().any(|(first, last)| (*first..=*last).contains(&seq))
    }

    /// Returns the expected decision about the writer's next post.
    fn decide(&self, who: AccountId, post: &Post) -> Result<(), ErrorCode> {
        let role = self.members[&who].0;
        if post.kind == EventKind::Void {
            return Err(ErrorCode::Cancelled);
        }
        if !role.may_post() {
            return Err(ErrorCode::Forbidden);
        }
        if post.kind == EventKind::MembersChanged {
            return Err(ErrorCode::InvalidArgument);
        }
        let seq = post.refers_to.0;
        if seq == 0 {
            return if post.kind == EventKind::Message { Ok(()) } else { Err(ErrorCode::InvalidArgument) };
        }
        if seq > self.log.len() as u64 || !self.sees(who, seq) {
            return Err(ErrorCode::InvalidArgument);
        }
        let target = &self.log[seq as usize - 1];
        let message = target.kind == EventKind::Message;
        match post.kind {
            EventKind::Edit | EventKind::Reaction if !message => Err(ErrorCode::InvalidArgument),
            EventKind::Edit if target.author != who => Err(ErrorCode::Forbidden),
            EventKind::Deletion if !message && target.kind != EventKind::Reaction => Err(ErrorCode::InvalidArgument),
            EventKind::Deletion if target.author != who && role < Role::Admin => Err(ErrorCode::Forbidden),
            _ => Ok(()),
        }
    }

    /// `stored_unread` is the number that the machine has for the author.
    fn post(&mut self, actor: Actor, writer: WriterId, post: &Post, stored_unread: u64) -> ConversationOutcome {
        let no = post.post_no.0;
        if !self.members.contains_key(&actor.account) {
            let own = self.writers.get(&writer).filter(|(device, _)| *device == actor.device.0);
            return refusal(no, ErrorCode::NotFound, false, own.map_or(1, |(_, all)| all.len() as u64 + 1));
        }
        if self.writers.get(&writer).is_some_and(|(device, _)| *device != actor.device.0) {
            return refusal(no, ErrorCode::WriterTaken, false, 1);
        }
        let last = self.writers.get(&writer).map_or(0, |(_, all)| all.len() as u64);
        let bytes = post.encode_body();
        if no > last + 1 {
            return refusal(no, ErrorCode::Gap, false, last + 1);
        }
        if no <= last {
            let (was, decided) = &self.writers[&writer].1[no as usize - 1];
            return match decided {
                _ if *was != bytes => refusal(no, ErrorCode::PostNoReused, false, last + 1),
                Ok(seq) => posted_at(no, *seq, false),
                Err(code) => refusal(no, *code, true, last + 1),
            };
        }
        let unread = self.unread(actor.account);
        let up_to_date = stored_unread.clamp(*unread.start(), *unread.end()) == 0;
        let decided = self.decide(actor.account, post).map(|()| {
            let mentions = post.mentions.iter().map(|one| one.account).collect();
            self.push(post.kind, actor.account, if self.counted { mentions } else { Vec::new() });
            if post.kind == EventKind::Deletion && self.counted {
                self.log[post.refers_to.0 as usize - 1].mentions.clear();
            }
            self.log.len() as u64
        });
        self.writers.entry(writer).or_insert((actor.device.0, Vec::new())).1.push((bytes, decided));
        match decided {
            Ok(seq) if self.counted && post.kind == EventKind::Message && up_to_date => {
                self.read.insert(actor.account, seq);
                posted_at(no, seq, true)
            }
            Ok(seq) => posted_at(no, seq, false),
            Err(code) => refused_permanently(no, code),
        }
    }

    fn push(&mut self, kind: EventKind, author: AccountId, mentions: Vec<AccountId>) {
        self.log.push(Entry {
            kind,
            author,
            mentions,
            counts: !self.counted || kind == EventKind::Message,
            is_old: !self.counted,
        });
        self.stay_on();
    }

    /// Returns the events after the account's read position.
    fn after(&self, account: AccountId) -> impl Iterator<Item = (usize, &Entry)> {
        self.log.iter().enumerate().skip(self.read.get(&account).copied().unwrap_or(0) as usize)
    }

    /// Returns the possible numbers of unread messages. After the raise, own messages do not count,
    /// but those from before it may keep the number too high.
    fn unread(&self, account: AccountId) -> RangeInclusive<u64> {
        let is_own = |entry: &Entry| self.counted && entry.kind == EventKind::Message && entry.author == account;
        let all = self.after(account).filter(|(_, entry)| entry.counts).count() as u64;
        let exact = all - self.after(account).filter(|(_, entry)| is_own(entry)).count() as u64;
        let has_old_messages = self.log.iter().any(|entry| entry.is_old && is_own(entry));
        exact..=if has_old_messages { all } else { exact }
    }

    /// Returns the seqs of unread messages that mention the account.
    fn mentions(&self, account: AccountId) -> Vec<u64> {
        let named = |entry: &Entry| {
            entry.kind == EventKind::Message && entry.author != account && entry.mentions.contains(&account)
        };
        let mut all: Vec<u64> =
            self.after(account).filter(|(_, entry)| named(entry)).map(|(at, _)| at as u64 + 1).collect();
        let old = all.len().saturating_sub(rove_protocol::limits::UNREAD_MENTIONS);
        all.drain(..old);
        all
    }

    /// Lets all present members see the newest event.
    fn stay_on(&mut self) {
        let head = self.log.len() as u64;
        for (role, stays) in self.members.values_mut() {
            if *role != Role::None {
                stays.last_mut().unwrap().1 = head;
            }
        }
    }

    fn change(&mut self, who: AccountId, subject: AccountId, role: Role) -> Option<ErrorCode> {
        let Some((own, _)) = self.members.get(&who) else { return Some(ErrorCode::NotFound) };
        let old = self.members.get(&subject).map_or(Role::None, |(role, _)| *role);
        if *own == Role::None {
            return Some(ErrorCode::Forbidden);
        }
        if old == role {
            return None;
        }
        let own = *own;
        let high = old.max(role) >= Role::Admin;
        let lowers_own_role = who == subject && role < old;
        if !lowers_own_role && (own < Role::Admin || (high && own != Role::Owner)) {
            return Some(ErrorCode::Forbidden);
        }
        let others = self.members.iter().filter(|(account, (role, _))| **account != subject && *role != Role::None);
        let owned = role == Role::Owner || others.clone().any(|(_, (role, _))| *role == Role::Owner);
        if !owned && (role != Role::None || others.count() > 0) {
            return Some(ErrorCode::Forbidden);
        }
        self.push(EventKind::MembersChanged, who, Vec::new());
        let head = self.log.len() as u64;
        let member = self.members.entry(subject).or_insert((Role::None, Vec::new()));
        if old == Role::None {
            member.1.push((head, head));
            // Keeps the present stay and the earlier ones that are remembered.
            let remembered = member.1.len().saturating_sub(crate::conversation::EARLIER_STAYS + 1);
            member.1.drain(..remembered);
            let read = self.read.entry(subject).or_insert(0);
            *read = (*read).max(head - 1);
        }
        member.0 = role;
        None
    }
}

fn posted_at(no: u64, seq: u64, read: bool) -> ConversationOutcome {
    ConversationOutcome::Posted(crate::command::PostedOutcome {
        post_no: rove_protocol::ids::PostNo(no),
        seq: Seq(seq),
        message_id: rove_protocol::ids::MessageId(0),
        time_ms: 0,
        read,
    })
}

/// Removes from the outcome the values that the model does not know.
fn plain(outcome: ConversationOutcome) -> ConversationOutcome {
    match outcome {
        ConversationOutcome::Posted(posted) => posted_at(posted.post_no.0, posted.seq.0, posted.read),
        other => other,
    }
}

fn device(who: u64, device: u64) -> Actor {
    Actor { device: rove_protocol::ids::DeviceId(who * 10 + device), ..person(who) }
}

/// Returns the rows of a store in the newest format. How many of them are still in an older one
/// depends on the rounds.
fn newest(store: &MemoryStore) -> Vec<(Bytes, Vec<u8>)> {
    let again = |key: &Bytes, value: &Bytes| match key[2] {
        2 => ConversationRow::decode(value).unwrap().encode(SECOND_RELEASE),
        3 => MemberRow::decode(value).unwrap().encode(SECOND_RELEASE),
        _ => value.to_vec(),
    };
    store.rows().iter().map(|(key, value)| (key.clone(), again(key, value))).collect()
}

struct Play {
    world: World,
    ids: [ConversationId; 2],
    talks: [Talk; 2],
    /// All acknowledgements: conversation, writer and post number, with seq and message id.
    acknowledged: BTreeMap<(usize, WriterId, u64), (Seq, rove_protocol::ids::MessageId)>,
}

impl Play {
    fn new() -> Self {
        let mut world = World::new();
        let ids =
            [world.direct(alice(), bob()), world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Admin)])];
        let member = |who: Actor, role| (who.account, (role, vec![(1, 1)]));
        let talk = |members: Vec<_>| Talk {
            log: vec![Entry {
                kind: EventKind::Created,
                author: alice().account,
                mentions: Vec::new(),
                counts: true,
                is_old: true,
            }],
            members: members.into_iter().collect(),
            read: BTreeMap::from([(alice().account, 1)]),
            ..Talk::default()
        };
        let direct = talk(vec![member(alice(), Role::Member), member(bob(), Role::Member)]);
        let group = talk(vec![member(alice(), Role::Owner), member(bob(), Role::Member), member(carol(), Role::Admin)]);
        Self { world, ids, talks: [direct, group], acknowledged: BTreeMap::new() }
    }

    fn act(&mut self, act: &Act) {
        match *act {
            Act::Post { who, device: which, writer, group, offset, kind, refers, text, mention } => {
                let index = usize::from(group);
                let actor = device(who, which);
                let writer = WriterId([writer; 16]);
                let next = self.talks[index].writers.get(&writer).map_or(1, |(_, all)| all.len() as i64 + 1);
                let no = (next + offset).max(1) as u64;
                let mut post = message(no, &format!("text {}", if offset < 0 { 0 } else { text }));
                post.kind = kind;
                post.refers_to = Seq(refers);
                if mention > 0 {
                    post.mentions = vec![AccountRef { account: AccountId(mention) }].into();
                }
                // An honest repeat has the same bytes.
                if offset == -1
                    && let Some((bytes, _)) =
                        self.talks[index].writers.get(&writer).and_then(|(_, all)| all.get(no as usize - 1))
                {
                    post = Post::decode_body(bytes.clone().into()).unwrap();
                }
                let messages = self.world.conversation(self.ids[index]).messages;
                let unread =
                    self.world.member(self.ids[index], actor).map_or(0, |row| messages.saturating_sub(row.seen));
                let outcome = self.world.post_as(self.ids[index], actor, writer, &post);
                if let ConversationOutcome::Posted(posted) = outcome {
                    let event = (posted.seq, posted.message_id);
                    let first = *self.acknowledged.entry((index, writer, no)).or_insert(event);
                    assert_eq!(first, event, "I2: every acknowledgement of a post names the same event");
                }
                assert_eq!(plain(outcome), self.talks[index].post(actor, writer, &post, unread), "{act:?}");
            }
            Act::Change { who, subject, role } => {
                let outcome = self.world.change(person(who), self.ids[1], &[(person(subject), Role(role))]);
                let expected = self.talks[1].change(AccountId(who), AccountId(subject), Role(role));
                if let Some(code) = expected {
                    assert_eq!(outcome, failed(code), "{act:?}");
                } else {
                    let head = self.world.conversation(found(&outcome)).head;
                    assert_eq!(head.0, self.talks[1].log.len() as u64, "{act:?}");
                }
            }
            Act::Read { who, group, seq } => {
                let talk = &mut self.talks[usize::from(group)];
                let conversation = self.ids[usize::from(group)];
                let command = ConversationCommand::MarkRead { conversation, account: AccountId(who), read: Seq(seq) };
                let outcome = self.world.run(command);
                let expected = match talk.members.get(&AccountId(who)) {
                    None => failed(ErrorCode::NotFound),
                    Some((Role::None, _)) => failed(ErrorCode::Forbidden),
                    Some(_) => {
                        let read = talk.read.entry(AccountId(who)).or_insert(0);
                        let new = seq.min(talk.log.len() as u64);
                        assert_eq!(self.world.effects.len(), usize::from(new > *read), "one effect if it advances");
                        *read = (*read).max(new);
                        ConversationOutcome::Done
                    }
                };
                assert_eq!(outcome, expected, "{act:?}");
            }
            Act::Raise => {
                self.world.raise_to(SECOND_RELEASE);
                self.talks.iter_mut().for_each(|talk| talk.counted = true);
            }
            Act::Restart => {
                self.world.machine = crate::conversation::PartitionMachine::load(&self.world.store, PARTITION).unwrap();
            }
            Act::Tick(ms) => self.world.now_ms = self.world.now_ms + ms - 2,
        }
    }

    /// Checks the invariants, with the rows from the store.
    fn check(&self) {
        for (index, (id, talk)) in self.ids.iter().zip(&self.talks).enumerate() {
            let events = self.world.events(*id);
            let row = self.world.conversation(*id);
            assert_eq!(row.head.0, talk.log.len() as u64);
            let mut numbers = BTreeSet::new();
            for (position, (event, entry)) in events.iter().zip(&talk.log).enumerate() {
                assert_eq!(event.seq.0, position as u64 + 1, "I3: dense");
                assert_eq!((event.kind, event.author), (entry.kind, entry.author));
                if event.post_no.0 > 0 {
                    assert!(numbers.insert((event.writer, event.post_no)), "I2: at most once");
                }
            }
            assert_eq!(events.len(), talk.log.len(), "I9: rejected posts never appear");
            assert!(
                events
                    .windows(2)
                    .all(|pair| { pair[0].message_id < pair[1].message_id && pair[0].time_ms <= pair[1].time_ms })
            );
            for ((at, writer, no), (seq, id)) in &self.acknowledged {
                let event = if *at == index { &events[seq.0 as usize - 1] } else { continue };
                assert_eq!(
                    (event.writer, event.post_no.0, event.message_id),
                    (*writer, *no, *id),
                    "I1: an acknowledged post stays"
                );
            }
            let count = talk.members.values().filter(|(role, _)| *role != Role::None).count();
            assert_eq!(row.member_count as usize, count);
            assert_eq!(read::members(&self.world.store, PARTITION, *id, AccountId(0), 99).unwrap().len(), count);
            for (account, (role, stays)) in &talk.members {
                let member = read::member(&self.world.store, PARTITION, *id, *account).unwrap().unwrap();
                assert_eq!(member.role, *role);
                assert_eq!(member.read.0, talk.read.get(account).copied().unwrap_or(0));
                assert!(member.read <= row.head, "I11: never passes the head");
                if *role != Role::None {
                    let unread = row.messages - member.seen;
                    assert!(talk.unread(*account).contains(&unread), "{account} has {unread} unread");
                    let mentions: Vec<u64> = member.mentions.iter().map(|mention| mention.seq.0).collect();
                    assert_eq!(mentions, talk.mentions(*account), "unread mentions of {account}");
                }
                for seq in 1..=row.head.0 {
                    let sees = stays.iter().any(|(first, last)| (*first..=*last).contains(&seq));
                    assert_eq!(member.may_see(Seq(seq)), sees, "{account} {seq}");
                }
            }
        }
        for round in [1, 5, usize::MAX] {
            let (store, machine) = self.world.replay(round);
            assert_eq!(machine.state_hash(), self.world.machine.state_hash(), "I8");
            assert_eq!(newest(&store), newest(&self.world.store));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 192, ..ProptestConfig::default() })]

    #[test]
    fn the_machine_agrees_with_the_model_and_keeps_its_invariants(
        acts in proptest::collection::vec(act(), 1..250)
    ) {
        let mut play = Play::new();
        for act in &acts {
            play.act(act);
        }
        play.check();
    }

    #[test]
    fn arbitrary_bytes_never_cause_a_panic(data in proptest::collection::vec(any::<u8>(), 1..200)) {
        let mut world = World::new();
        world.direct(alice(), bob());
        let mut with_version = data.clone();
        with_version[0] = 1;
        for bytes in [data, with_version] {
            let mut machine = crate::conversation::PartitionMachine::load(&world.store, PARTITION).unwrap();
            let _ = machine.apply(&world.store, 2, &bytes, &mut Vec::new());
        }
    }
}
