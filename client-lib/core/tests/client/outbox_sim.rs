//! Simulates one client and one server. Connections break, answers are lost, and the process is
//! killed. The database is replaced by backups, with or without the file beside it. A backup may be
//! of a state that an earlier restore has abandoned. The replica that the client is connected to
//! may lag behind.
//!
//! The test checks that no accepted post is lost or duplicated, and that the order is kept (I2, I4,
//! I10). All posts have the same text, so only their tags distinguish them.
//!
//! One assumption: what a process has sent reaches the log before the linearizable read of a later
//! process, or never. Posts from a lost connection may still arrive while the next connection is
//! open.

#![allow(clippy::unwrap_used, clippy::cast_possible_truncation, reason = "the model has only small numbers")]

mod server;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use proptest::prelude::*;
use rove_client_core::conversation::sync::{Arrival, Held};
use rove_client_core::messages::timeline::LocalId;
use rove_client_core::outbox::{Change, Draft, Effects, Item, Outbox, Outcome};
use rove_protocol::ids::{PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::Post;
use rove_protocol::registry::{ErrorCode, EventKind};

use server::{Answer, KIND, RUDE, Server};

/// A small random number generator. A failing run is repeated from its seed.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }
    fn below(&mut self, bound: u64) -> u64 {
        (self.next() >> 11) % bound
    }
    fn one_in(&mut self, bound: u64) -> bool {
        self.below(bound) == 0
    }
}

/// The client's disk. A clone is a backup.
#[derive(Clone, Default)]
struct Disk {
    rows: BTreeMap<LocalId, (Item, Option<ErrorCode>)>,
    numbers: BTreeMap<WriterId, PostNo>,
    cursor: u64,
    writer: WriterId,
    counter: u64,
    next_local: u64,
    /// Everything that was queued before this state, in order.
    past: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Copies {
    No,
    /// Earlier states of the current database.
    Ancestors,
    /// All earlier states, with those that a restore has abandoned.
    Any,
}

impl Disk {
    /// Returns whether the database matches the file beside it. If not, it is recognised as a copy.
    fn matches(&self, beside: (WriterId, u64)) -> bool {
        (self.writer, self.counter) == beside
    }
}

struct Connection {
    writer: WriterId,
    /// In flight to the server.
    posts: VecDeque<Post>,
    /// `Confirm` is in flight to the server.
    confirming: bool,
    /// In flight to the client.
    answers: VecDeque<Answer>,
    events_sent: u64,
    /// How many used numbers the replica has applied.
    applied: usize,
}

/// The writer and the posts of a lost connection.
type Late = (WriterId, VecDeque<Post>);

struct Sim {
    random: Random,
    /// Posts of lost connections that may still reach the server. `None` if the test has no such
    /// posts.
    late: Option<Vec<Late>>,
    /// The same, of earlier processes.
    dead: Vec<Late>,
    /// The client takes `Opened` as a proof. That is wrong, and the checks must notice it.
    trusts_opened: bool,
    server: Server,
    disk: Disk,
    /// Each backup has the content of the file beside the database at that time.
    backups: Vec<(Disk, (WriterId, u64))>,
    /// The file beside the database: writer and counter.
    sidecar: (WriterId, u64),
    writers: u64,
    minted_elsewhere: u64,
    outbox: Outbox,
    held: Held,
    connection: Option<Connection>,
    next_text: u64,
    now_ms: u64,
    ended: BTreeMap<u64, Outcome>,
    texts: BTreeMap<LocalId, u64>,
    /// For each post, those that were queued before it in the same history.
    before: BTreeMap<u64, Vec<u64>>,
    /// Cancelled posts. If an older backup posts one later, it is out of order.
    wanted_back: BTreeSet<u64>,
    restores: u32,
    swallowable: u32,
}

fn tag(text: u64) -> PostTag {
    let mut tag = [0xaa; 16];
    tag[..8].copy_from_slice(&text.to_be_bytes());
    PostTag(tag)
}

/// Returns the number that the test gave to a post.
fn text_of(tag: Option<PostTag>) -> u64 {
    u64::from_be_bytes(tag.unwrap().0[..8].try_into().unwrap())
}

impl Sim {
    fn new(seed: u64) -> Self {
        let writer = WriterId([1; 16]);
        let disk = Disk { writer, next_local: 1, ..Disk::default() };
        Self {
            random: Random(seed | 1),
            late: None,
            dead: Vec::new(),
            trusts_opened: false,
            server: Server { busy: 12, log: Vec::new(), used: Vec::new(), outcomes: BTreeMap::new() },
            disk,
            backups: Vec::new(),
            sidecar: (writer, 0),
            writers: 1,
            minted_elsewhere: 0,
            outbox: Outbox::new(writer, 1_000),
            held: Held::default(),
            connection: None,
            next_text: 1,
            now_ms: 0,
            ended: BTreeMap::new(),
            texts: BTreeMap::new(),
            before: BTreeMap::new(),
            wanted_back: BTreeSet::new(),
            restores: 0,
            swallowable: 0,
        }
    }

    /// Posts of lost connections may arrive late, and the server refuses more posts. So posts often
    /// enter the log through another connection than the one on which they were refused.
    fn with_late_posts(mut self) -> Self {
        self.server.busy = 3;
        Self { late: Some(Vec::new()), ..self }
    }

    /// Stores the results of a step. If it assigns numbers, the counters in the database and beside
    /// it increase.
    fn commit(&mut self, effects: Effects) {
        let numbering =
            effects.changes.iter().any(|change| matches!(change, Change::Put(item) if item.number.is_some()));
        if numbering {
            self.sidecar.1 += 1;
            self.disk.counter = self.sidecar.1;
        }
        for change in effects.changes {
            match change {
                Change::Put(item) => {
                    if let Some(number) = item.number {
                        let last = self.disk.numbers.entry(item.writer).or_default();
                        *last = number.max(*last);
                    }
                    if item.void.is_some() {
                        self.outbox.item_stored(&item);
                    }
                    self.disk.rows.insert(item.local, (item, None));
                }
                Change::Refused(local, code) => {
                    if let Some(row) = self.disk.rows.get_mut(&local) {
                        row.1 = Some(code);
                    }
                }
                Change::Cancel(local) | Change::Remove(local) => {
                    self.disk.rows.remove(&local);
                }
            }
        }
        self.disk.cursor = self.held.cursor.0;
        for (local, outcome) in effects.resolved {
            let text = self.texts[&local];
            assert!(self.ended.insert(text, outcome).is_none(), "post {text} has two outcomes");
        }
        if effects.needs_writer {
            self.mint();
        }
    }

    fn mint(&mut self) {
        self.writers += 1;
        let mut writer = [0; 16];
        writer[..8].copy_from_slice(&self.writers.to_be_bytes());
        let writer = WriterId(writer);
        self.disk.writer = writer;
        self.sidecar = (writer, self.disk.counter);
        let mut effects = Effects::default();
        self.outbox.set_writer(writer, &mut effects);
        self.commit(effects);
    }

    fn queue(&mut self) {
        let local = LocalId(self.disk.next_local);
        self.disk.next_local += 1;
        let text = self.next_text;
        self.next_text += 1;
        self.texts.insert(local, text);
        self.before.insert(text, self.disk.past.clone());
        self.disk.past.push(text);
        let mut effects = Effects::default();
        let mut draft = Draft::text(EventKind::Message, Seq(0), KIND);
        if text % 10 == 7 {
            draft.body = RUDE.into();
        }
        self.outbox.enqueue((local, tag(text)), draft, self.now_ms, &mut effects).unwrap();
        self.store_numbers(effects);
    }

    /// Stores new numbers. A fault may happen before or after that.
    fn store_numbers(&mut self, effects: Effects) {
        let numbered = self.outbox.numbered();
        if effects.changes.is_empty() {
            return;
        }
        match self.random.below(40) {
            // The stream is lost before the disk has finished.
            0 => {
                let delivered = self.random.below(4) as usize;
                self.disconnect(delivered);
                self.commit(effects);
                self.outbox.stored(numbered);
            }
            // The process is killed before the write, or after it.
            1 => self.restart(self.disk.clone()),
            2 => {
                self.commit(effects);
                self.restart(self.disk.clone());
            }
            // Another conversation has requested a new writer in the meantime.
            3 => {
                self.commit(effects);
                self.mint();
                self.minted_elsewhere += 1;
                self.outbox.stored(numbered);
            }
            _ => {
                self.commit(effects);
                self.outbox.stored(numbered);
            }
        }
    }

    fn connect(&mut self) {
        self.outbox.stream_opening(64);
        let writer = self.outbox.open_writer();
        // Every second replica lags. It still has everything that the client knows of
        // (decision "Stale replicas never deny").
        let newest = self.server.used.len();
        let oldest = self.server.used.partition_point(|(.., head)| *head < self.held.head.0);
        let oldest = if self.held.head == Seq(0) { 0 } else { oldest + 1 };
        let lag = self.random.below((newest - oldest) as u64 + 1) as usize;
        let applied = newest - if self.random.one_in(2) { lag } else { 0 };
        self.connection = Some(Connection {
            writer,
            posts: VecDeque::new(),
            confirming: false,
            answers: VecDeque::new(),
            events_sent: self.held.cursor.0,
            applied,
        });
        // Some posts may follow in the same flight as `Open`.
        for _ in 0..self.random.below(3) {
            self.send();
        }
        if self.connection.is_none() {
            return;
        }
        let (last, head) = self.server.state(writer, applied);
        self.held.raise_head(head);
        let mut effects = Effects::default();
        self.outbox.stream_opened();
        if self.trusts_opened {
            self.outbox.confirmed(last, head, &mut effects);
        }
        self.outbox.caught_up(self.held.cursor, &mut effects);
        self.commit(effects);
    }

    /// Ends the connection. The first `delivered` posts in flight reach the server, but their
    /// answers are lost.
    fn disconnect(&mut self, delivered: usize) {
        if let Some(Connection { writer, posts, .. }) = self.connection.take() {
            let posts: VecDeque<Post> = posts.into_iter().take(delivered).collect();
            match &mut self.late {
                Some(late) if self.random.one_in(2) => late.push((writer, posts)),
                _ => {
                    for post in &posts {
                        self.server.post(writer, post, &mut self.random);
                    }
                }
            }
        }
        self.outbox.stream_lost();
    }

    /// Delivers the next post of a lost connection. Returns false if there is none.
    fn arrive_late(&mut self) -> bool {
        let is_dead = !self.dead.is_empty() && self.random.one_in(2);
        let late = if is_dead { Some(&mut self.dead) } else { self.late.as_mut() };
        let Some(late) = late.filter(|late| !late.is_empty()) else { return self.arrive_dead() };
        let which = self.random.below(late.len() as u64) as usize;
        let (writer, posts) = &mut late[which];
        match posts.pop_front() {
            Some(post) => _ = self.server.post(*writer, &post, &mut self.random),
            None => _ = late.swap_remove(which),
        }
        true
    }

    /// Delivers all posts of earlier processes. Returns false if there are none.
    fn arrive_dead(&mut self) -> bool {
        let dead = std::mem::take(&mut self.dead);
        for (writer, posts) in &dead {
            for post in posts {
                self.server.post(*writer, post, &mut self.random);
            }
        }
        !dead.is_empty()
    }

    fn send(&mut self) -> bool {
        let mut effects = Effects::default();
        self.outbox.number(&mut effects);
        self.store_numbers(effects);
        if self.connection.is_none() {
            return false;
        }
        if !self.trusts_opened && self.outbox.needs_confirmation() {
            self.connection.as_mut().unwrap().confirming = true;
        }
        let Some(post) = self.outbox.next_to_send(self.now_ms) else {
            let reopen = self.outbox.wants_reopen();
            if reopen {
                self.disconnect(usize::MAX);
                self.connect();
            }
            return reopen;
        };
        if let Some(connection) = &mut self.connection {
            connection.posts.push_back(post);
        }
        true
    }

    fn work(&mut self) -> bool {
        if self.late.is_some() && self.random.one_in(4) && self.arrive_late() {
            return true;
        }
        if self.connection.as_ref().is_some_and(|connection| connection.confirming) && self.random.one_in(4) {
            self.arrive_dead();
            self.confirm();
            return true;
        }
        let random = self.random.next();
        let Some(Connection { writer, posts, answers, events_sent, applied, .. }) = &mut self.connection else {
            return false;
        };
        if !random.is_multiple_of(3)
            && let Some(post) = posts.pop_front()
        {
            let answer = self.server.post(*writer, &post, &mut self.random);
            answers.push_back(answer);
            *applied = self.server.used.len();
            return true;
        }
        let mut effects = Effects::default();
        // Events and answers arrive in any order.
        let event_first = random.is_multiple_of(2) || answers.is_empty();
        if event_first && *events_sent < self.server.state(*writer, *applied).1.0 {
            let event = self.server.log[*events_sent as usize].clone();
            *events_sent += 1;
            if self.held.event(event.seq) == Arrival::Append {
                self.outbox.own_event(&event, &mut effects);
            }
        } else if event_first && *applied < self.server.used.len() {
            *applied += 1;
            return true;
        } else {
            match answers.pop_front() {
                Some(Answer::Posted(posted)) => self.outbox.posted(&posted, &mut effects),
                Some(Answer::Refused(refused)) => {
                    self.outbox.refused(&refused, self.now_ms, random, &mut effects);
                }
                Some(Answer::Confirmed(last, head)) => {
                    self.held.raise_head(head);
                    self.outbox.confirmed(last, head, &mut effects);
                }
                None => return !posts.is_empty(),
            }
        }
        self.outbox.caught_up(self.held.cursor, &mut effects);
        self.commit(effects);
        if self.outbox.wants_reopen() {
            self.disconnect(usize::MAX);
            self.connect();
        }
        true
    }

    /// Answers `Confirm` after a linearizable read.
    fn confirm(&mut self) {
        let Some(connection) = &mut self.connection else { return };
        connection.confirming = false;
        connection.applied = self.server.used.len();
        let (last, head) = self.server.state(connection.writer, connection.applied);
        connection.answers.push_back(Answer::Confirmed(last, head));
    }

    /// Kills the process and starts it again, perhaps with a backup of its database.
    fn restart(&mut self, disk: Disk) {
        let delivered = self.random.below(6) as usize;
        self.disconnect(delivered);
        self.dead.extend(self.late.iter_mut().flat_map(std::mem::take));
        self.disk = disk;
        let mut outbox = Outbox::new(self.disk.writer, 1_000);
        for (writer, last) in &self.disk.numbers {
            outbox.restore_number(*writer, *last);
        }
        self.texts.clear();
        for (item, refused) in self.disk.rows.values() {
            let text = text_of(item.tag);
            self.texts.insert(item.local, text);
            // The new process has not reported this outcome yet.
            self.ended.remove(&text);
            if let Some(code) = refused {
                self.ended.insert(text, Outcome::Refused(*code));
            }
            outbox.restore_item(item.clone(), *refused);
        }
        self.outbox = outbox;
        self.held = Held { cursor: Seq(self.disk.cursor), epoch: 1, ..Held::default() };
        if !self.disk.matches(self.sidecar) {
            self.mint();
        }
    }

    fn put_back(&mut self, copies: Copies) {
        let which = self.random.below(self.backups.len() as u64) as usize;
        let (disk, beside) = self.backups[which].clone();
        if copies == Copies::Ancestors {
            self.backups.truncate(which + 1);
        }
        self.restores += 1;
        if self.random.one_in(2) {
            self.sidecar = beside;
        }
        self.swallowable += u32::from(disk.matches(self.sidecar) && !disk.rows.is_empty());
        self.restart(disk);
    }

    fn cancel_one(&mut self) {
        let locals: Vec<LocalId> = self.texts.keys().copied().collect();
        if locals.is_empty() {
            return;
        }
        // The newest posts are the most likely to be pending.
        let from_end = self.random.below(locals.len().min(20) as u64) as usize;
        let local = locals[locals.len() - 1 - from_end];
        self.wanted_back.insert(self.texts[&local]);
        let mut effects = Effects::default();
        self.outbox.cancel(local, &mut effects);
        self.commit(effects);
    }

    fn run(mut self, steps: u32, copies: Copies) -> Self {
        for _ in 0..steps {
            self.now_ms += 50;
            match self.random.below(100) {
                0..25 => self.queue(),
                25..50 => {
                    self.send();
                }
                50..88 => {
                    self.work();
                }
                88..92 if self.connection.is_none() => self.connect(),
                92 | 93 => {
                    let delivered = self.random.below(6) as usize;
                    self.disconnect(delivered);
                }
                94 if copies != Copies::No => self.backups.push((self.disk.clone(), self.sidecar)),
                95 => {
                    let disk = self.disk.clone();
                    self.restart(disk);
                }
                96 if copies != Copies::No && !self.backups.is_empty() && self.random.one_in(3) => {
                    self.put_back(copies);
                }
                97 => self.cancel_one(),
                98 | 99 => _ = self.arrive_late(),
                _ => {}
            }
        }
        // There are no more faults. Every post must get its outcome now.
        while self.arrive_late() {}
        for _ in 0..100_000 {
            self.now_ms += 500;
            if self.connection.is_none() {
                self.connect();
            }
            let sent = self.send();
            let worked = self.work();
            if !sent && !worked && self.outbox.is_empty() && self.held.is_up_to_date() {
                break;
            }
        }
        self
    }

    fn check(&self) {
        assert!(self.outbox.is_empty(), "I10: these posts have no outcome: {:?}", self.outbox.pending());
        let log: Vec<u64> = self.server.log.iter().map(|event| text_of(event.extensions.tag())).collect();
        let position: BTreeMap<u64, usize> = log.iter().enumerate().map(|(position, text)| (*text, position)).collect();
        assert_eq!(position.len(), log.len(), "I2: a post is in the log twice: {log:?}");
        for (text, at) in &position {
            let last = self.before[text].iter().filter(|text| !self.wanted_back.contains(text));
            let last = last.filter_map(|text| position.get(text)).max();
            assert!(last < Some(at), "I4: post {text} is before an older one: {log:?}");
        }
        for (text, outcome) in &self.ended {
            match outcome {
                Outcome::Posted { seq, .. } => assert_eq!(log[seq.0 as usize - 1], *text, "I1"),
                Outcome::Refused(code) => {
                    assert!(!position.contains_key(text), "I9: refused post {text} is in the log: {code}");
                }
            }
        }
        for text in self.texts.values() {
            assert!(self.ended.contains_key(text), "I10: the outcome of post {text} was not reported");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn posts_survive_reconnects_and_kills_exactly_once_and_in_order(seed: u64) {
        Sim::new(seed).run(600, Copies::No).check();
    }

    #[test]
    fn posts_survive_late_deliveries_exactly_once_and_in_order(seed: u64) {
        Sim::new(seed).with_late_posts().run(1_500, Copies::No).check();
    }

    #[test]
    fn posts_survive_restores_with_late_deliveries_exactly_once(seed: u64) {
        Sim::new(seed).with_late_posts().run(1_500, Copies::Any).check();
    }

    #[test]
    fn posts_survive_restores_from_backups_exactly_once_and_in_order(seed: u64) {
        Sim::new(seed).run(1_500, Copies::Ancestors).check();
    }

    #[test]
    fn posts_survive_restores_of_abandoned_states_exactly_once(seed: u64) {
        Sim::new(seed).run(1_500, Copies::Any).check();
    }
}

/// No other copy uses the writer, and the server loses nothing.
#[test]
fn late_posts_do_not_change_the_writer() {
    for seed in 1..200 {
        let sim = Sim::new(seed * 104_729).with_late_posts().run(1_500, Copies::No);
        assert_eq!(sim.writers, 1 + sim.minted_elsewhere, "{seed}");
    }
}

#[test]
fn the_simulation_restores_backups_and_changes_writers() {
    for copies in [Copies::Ancestors, Copies::Any] {
        let mut restores = 0;
        let mut unnoticed = 0;
        let mut writers = 0;
        let mut posted = 0;
        for seed in 1..20 {
            let sim = Sim::new(seed * 7_919).run(1_500, copies);
            restores += sim.restores;
            unnoticed += sim.swallowable;
            writers += sim.writers;
            posted += sim.server.log.len();
        }
        let done = (restores, unnoticed, writers, posted);
        assert!(restores > 40 && unnoticed > 10 && writers > 60 && posted > 2_000, "{done:?}");
    }
}

/// A regression: the client created a new writer after it had read the whole log. The posts of the
/// old writer then waited for ever.
#[test]
fn posts_of_a_replaced_writer_get_an_outcome() {
    Sim::new(4_891_329_835_397_526_736).run(1_500, Copies::Ancestors).check();
}

/// The simulation finds the duplicates that a head without a linearizable read causes.
#[test]
fn posts_appear_twice_if_the_client_trusts_a_replica_that_lags() {
    let has_duplicate = |seed: u64| {
        let mut sim = Sim::new(seed * 7_919);
        sim.trusts_opened = true;
        let log = sim.run(1_500, Copies::Any).server.log;
        let tags: BTreeSet<u64> = log.iter().map(|event| text_of(event.extensions.tag())).collect();
        tags.len() < log.len()
    };
    assert!((1..100).any(has_duplicate));
}
