//! A seeded model of an outbox whose account reaches its quota, with restarts and lost answers.

use std::collections::{BTreeMap, VecDeque};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::{Action, Command};
use rove_client_core::outbox::{Change, Draft, Effects, Item, LocalId, Outbox};
use rove_protocol::ids::{MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{ConversationUp, Event, Post, Posted, Refused};
use rove_protocol::registry::{ErrorCode, EventKind, StreamType};
use rove_protocol::wire::Wire;

use super::shell::{Shell, Up, event};
use super::{ROOM, hello};

const WRITER: WriterId = WriterId([1; 16]);
const HOUR_MS: u32 = 3_600_000;
const OUTBOX_POSTS: usize = 100;

/// Returns whether the quota refuses a post.
type Quota = fn(&Post) -> bool;
const FREE: Quota = |_| false;
const REACHED: Quota = |post| post.kind != EventKind::Void && !post.kind.retracts(&post.body);
const REACHED_AT_OLD_SERVER: Quota = |_| true;

struct QuotaWorld {
    outbox: Outbox,
    effects: Effects,
    disk: BTreeMap<LocalId, Item>,
    stored_number: PostNo,
    /// The posts by number, which is also their seq.
    log: Vec<Post>,
    answers: VecDeque<Result<Posted, Refused>>,
    quota: Quota,
    sent: usize,
    now_ms: u64,
}

impl QuotaWorld {
    fn new(quota: Quota) -> Self {
        let mut world = Self {
            outbox: Outbox::new(WRITER, OUTBOX_POSTS),
            effects: Effects::default(),
            disk: BTreeMap::new(),
            stored_number: PostNo(0),
            log: Vec::new(),
            answers: VecDeque::new(),
            quota,
            sent: 0,
            now_ms: 0,
        };
        world.connect();
        world
    }

    fn connect(&mut self) {
        let last = self.log.len() as u64;
        self.answers.clear();
        self.outbox.stream_opening(4);
        self.outbox.confirmed(PostNo(last), Seq(last), &mut self.effects);
    }

    fn restart(&mut self) {
        self.effects = Effects::default();
        self.outbox = Outbox::new(WRITER, OUTBOX_POSTS);
        self.outbox.restore_number(WRITER, self.stored_number);
        for item in self.disk.values() {
            let item = Wire::from_bytes(&item.to_bytes()).unwrap();
            self.outbox.restore_item(item, None);
        }
        self.connect();
    }

    fn write(&mut self) {
        assert!(!self.effects.needs_writer);
        for change in std::mem::take(&mut self.effects).changes {
            match change {
                Change::Put(item) => {
                    self.outbox.item_stored(&item);
                    self.stored_number = self.stored_number.max(item.number.unwrap_or_default());
                    self.disk.insert(item.local, item);
                }
                Change::Cancel(local) | Change::Remove(local) => _ = self.disk.remove(&local),
                Change::Refused(..) => panic!("{change:?}"),
            }
        }
    }

    fn queue(&mut self, id: u8, kind: EventKind, text: &str) {
        let draft = Draft::text(kind, Seq(1), text);
        self.outbox.enqueue((LocalId(id.into()), PostTag([id; 16])), draft, 0, &mut self.effects).unwrap();
        self.write();
    }

    fn answer(&mut self, post: &Post) -> Result<Posted, Refused> {
        let post_no = post.post_no;
        let expected = PostNo(self.log.len() as u64 + 1);
        let refused = |code| Refused { post_no, code, consumed: false, expected, retry_after_ms: 0 };
        if (self.quota)(post) {
            return Err(Refused { retry_after_ms: HOUR_MS, ..refused(ErrorCode::RateLimited) });
        }
        self.log.extend((post_no == expected).then(|| post.clone()));
        match self.log.iter().find(|first| first.post_no == post_no) {
            None => Err(refused(ErrorCode::Gap)),
            Some(first) if first != post => Err(refused(ErrorCode::PostNoReused)),
            Some(_) if post.kind == EventKind::Void => Err(Refused { consumed: true, ..refused(ErrorCode::Cancelled) }),
            Some(_) => Ok(Posted { post_no, seq: Seq(post_no.0), message_id: MessageId(1), time_ms: 0 }),
        }
    }

    fn step(&mut self, which: u32) {
        self.now_ms += 10;
        match which % 4 {
            0 => self.write(),
            1 => {
                self.outbox.number(&mut self.effects);
                if let Some(post) = self.outbox.next_to_send(self.now_ms) {
                    let answer = self.answer(&post);
                    self.answers.push_back(answer);
                    self.sent += 1;
                }
            }
            2 => match self.answers.pop_front() {
                Some(Ok(posted)) => self.outbox.posted(&posted, &mut self.effects),
                Some(Err(refused)) => self.outbox.refused(&refused, self.now_ms, 0, &mut self.effects),
                None => {}
            },
            _ => {
                for post in self.log.iter().filter(|post| post.kind != EventKind::Void) {
                    let Post { post_no, extensions, .. } = post.clone();
                    let own = Event { writer: WRITER, post_no, extensions, ..event(post_no.0, 1) };
                    self.outbox.own_event(&own, &mut self.effects);
                }
                self.outbox.caught_up(Seq(self.log.len() as u64), &mut self.effects);
            }
        }
    }

    fn settle(&mut self) {
        (0..600).for_each(|which| self.step(which));
        let sent = self.sent;
        (0..20).for_each(|which| self.step(which));
        assert_eq!(self.sent, sent, "the outbox comes to rest");
    }

    fn next_day(&mut self) {
        self.quota = FREE;
        while let Some(at_ms) = self.outbox.retry_at_ms(self.now_ms) {
            self.now_ms = at_ms;
        }
        self.settle();
    }

    fn posted(&self, kind: EventKind) -> Vec<u8> {
        self.log.iter().filter(|post| post.kind == kind).map(|post| post.extensions.tag().unwrap().0[0]).collect()
    }
}

#[test]
fn deletions_pass_a_quota_and_messages_follow_once_and_in_order() {
    for seed in 0..300 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut world = QuotaWorld::new(FREE);
        let mut messages = Vec::new();
        let mut deletions = Vec::new();
        let mut cancelled = Vec::new();
        let is_old = seed % 5 == 0;
        for id in 1..30 {
            if u64::from(id) > seed % 7 {
                world.quota = if is_old { REACHED_AT_OLD_SERVER } else { REACHED };
            }
            match random.next_u32() % 9 {
                0 => world.restart(),
                1 => world.connect(),
                2 | 3 => {
                    world.queue(id, EventKind::Deletion, "");
                    deletions.push(id);
                }
                4 if !messages.is_empty() => {
                    let id: u8 = messages.remove(random.next_u32() as usize % messages.len());
                    world.outbox.cancel(LocalId(id.into()), &mut world.effects);
                    world.write();
                    cancelled.push(id);
                }
                _ => {
                    world.queue(id, EventKind::Message, "text");
                    messages.push(id);
                }
            }
            (0..random.next_u32() % 40).for_each(|_| world.step(random.next_u32()));
        }
        world.settle();
        if is_old {
            world.next_day();
        }
        assert_eq!(world.posted(EventKind::Deletion), deletions, "seed {seed}: {:?}", world.outbox);
        assert!(world.disk.values().all(|item| item.void.is_none()), "seed {seed}");
        cancelled.retain(|id| world.posted(EventKind::Message).contains(id));
        messages.extend(cancelled);
        messages.sort_unstable();
        world.next_day();
        assert_eq!(world.posted(EventKind::Message), messages, "seed {seed}");
        assert!(world.disk.is_empty(), "seed {seed}");
    }
}

#[test]
fn a_removal_cancels_the_reactions_that_it_overtakes() {
    let mut world = QuotaWorld::new(REACHED);
    for (id, text) in (1..).zip(["a", "b", "", "c"]) {
        world.queue(id, EventKind::Reaction, text);
        world.settle();
    }
    assert_eq!(world.posted(EventKind::Reaction), [3]);
    world.next_day();
    assert_eq!(world.posted(EventKind::Reaction), [3, 4]);
}

#[test]
fn a_deletion_passes_an_outbox_that_the_quota_has_filled() {
    let mut world = QuotaWorld::new(REACHED);
    (1..=u8::MAX).take(OUTBOX_POSTS).for_each(|id| world.queue(id, EventKind::Message, "text"));
    world.queue(200, EventKind::Deletion, "");
    world.settle();
    assert_eq!(world.posted(EventKind::Deletion), [200]);
}

#[test]
fn the_app_learns_of_the_quota_for_its_message_but_not_for_a_deletion() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &event(1, 1));
    shell.command(1, hello());
    shell.store();
    let post_no = PostNo(1);
    let refused =
        Refused { post_no, code: ErrorCode::RateLimited, consumed: false, expected: post_no, retry_after_ms: HOUR_MS };
    shell.down(StreamType::Conversation, &refused);
    shell.command(2, Command::Post(ROOM, Draft::text(EventKind::Deletion, Seq(1), "")));
    shell.store();
    shell.down(StreamType::Conversation, &Refused { code: ErrorCode::Cancelled, consumed: true, ..refused });
    shell.store();
    let sent = shell.up.iter().filter_map(|(_, frame)| match frame {
        Up::Conversation(ConversationUp::Post(post)) => Some(post.kind),
        _ => None,
    });
    assert_eq!(sent.collect::<Vec<_>>(), [EventKind::Message, EventKind::Void, EventKind::Deletion]);
    assert_eq!(shell.actions.iter().filter(|action| matches!(action, Action::Ended { .. })).count(), 1);
}
