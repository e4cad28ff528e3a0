//! Simulates clients of nodes that answer heartbeats, but make no progress or are slow.
//!
//! Two invariants: a client leaves a stuck node within seconds, and few clients of a cluster that
//! is slow as a whole reconnect.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::Range;

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::{Action, Command, ConnectionId, Event, StreamId};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::Carrier;
use rove_protocol::ids::Seq;
use rove_protocol::message::{
    Closed, ControlUp, ConversationUp, FetchUp, GoAway, InboxSynced, Message as _, Opened, Page, Refused, Response,
};
use rove_protocol::registry::{ErrorCode, Method, StreamMode, StreamType};

use super::room::{Room, heartbeat_ack};
use super::shell::{Shell, Up, alternatives, opened, welcome};
use super::{BOB, ROOM, hello};

const NODES: [&str; 5] = ["a", "b", "c", "d", "e"];
const CARRIERS: [Carriers; 3] = [Carriers::Both, Carriers::Only(Carrier::Quic), Carriers::Only(Carrier::WebSocket)];
const CLIENTS: u64 = 50;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Work {
    Hello,
    Inbox,
    Open,
    /// The events that `Opened` announces.
    CatchUp,
    Confirm,
    Post,
    Request,
    Fetch,
}

/// The work at which a node fails, and its error. Without one, the work hangs.
type Fault = (Work, Option<ErrorCode>);

struct World {
    shell: Shell,
    rng: ChaCha12Rng,
    nodes: &'static [&'static str],
    faults: BTreeMap<&'static str, Fault>,
    round_trip_ms: u64,
    /// How long the cluster takes for a post.
    post_ms: Range<u64>,
    /// The share of posts that the cluster refuses with `Busy`.
    busy_percent: u64,
    mode: StreamMode,
    room: Room,
    /// The node of each open connection.
    flows: BTreeMap<ConnectionId, String>,
    /// When each stream has delivered its last frame.
    free_ms: BTreeMap<StreamId, u64>,
    arrivals: BTreeMap<(u64, u64), Event>,
    count: u64,
    /// The time and the node of each attempt to connect.
    attempts: Vec<(u64, String)>,
}

impl World {
    fn new(seed: u64, nodes: usize) -> Self {
        let mut rng = ChaCha12Rng::seed_from_u64(seed);
        let nodes = &NODES[..nodes];
        let mut shell = Shell::with_carriers(nodes, Loaded::default(), CARRIERS[rng.next_u32() as usize % 3]);
        shell.checks_updates = false;
        shell.now_ms += rng.next_u64() % 1_000;
        Self {
            shell,
            rng,
            nodes,
            faults: BTreeMap::new(),
            round_trip_ms: 50,
            post_ms: 10..20,
            busy_percent: 0,
            mode: StreamMode::Live,
            room: Room::default(),
            flows: BTreeMap::new(),
            free_ms: BTreeMap::new(),
            arrivals: BTreeMap::new(),
            count: 0,
            attempts: Vec::new(),
        }
    }

    fn start(&mut self) {
        self.shell.command(0, Command::Start);
        self.shell.command(0, Command::Open(ROOM));
    }

    /// Starts the client, and returns when it has a session and has posted once.
    fn warmed(mut self) -> Self {
        self.start();
        self.post(60_000);
        self.pass(15_000);
        self.attempts.clear();
        self
    }

    fn draw(&mut self, range: Range<u64>) -> u64 {
        range.start + self.rng.next_u64() % (range.end - range.start)
    }

    fn at(&mut self, at_ms: u64, event: Event) {
        self.count += 1;
        self.arrivals.insert((at_ms, self.count), event);
    }

    fn put(&mut self, stream: StreamId, work_ms: u64, frame: Vec<u8>) {
        let free_ms = self.free_ms.entry(stream).or_default();
        *free_ms = (self.shell.now_ms + self.round_trip_ms + work_ms).max(*free_ms);
        let at_ms = *free_ms;
        self.at(at_ms, Event::Received { stream, bytes: frame.into() });
    }

    /// Returns whether the node of a stream fails at this work. `refusal` makes its error frame.
    fn fails(&mut self, stream: StreamId, work: Work, refusal: impl FnOnce(ErrorCode) -> Vec<u8>) -> bool {
        let Some(node) = self.flows.get(&self.shell.streams[&stream].0) else { return true };
        match self.faults.get(node.as_str()).copied() {
            Some((failing, code)) if failing == work => {
                if let Some(code) = code {
                    self.put(stream, 0, refusal(code));
                }
                true
            }
            // A node reads no other stream before its `Welcome`.
            fault => matches!(fault, Some((Work::Hello, _))),
        }
    }

    fn serve(&mut self, stream: StreamId, frame: Up) {
        let mut work_ms = 0;
        match &frame {
            Up::Control(ControlUp::Hello(_)) if !self.fails(stream, Work::Hello, closed) => {
                return self.put(stream, 0, welcome(self.nodes).to_frame());
            }
            Up::Control(ControlUp::Request(request)) => {
                let refusal = |code| Response { id: request.id, code, retry_after_ms: 250, body: Vec::new().into() };
                if self.fails(stream, Work::Request, |code| refusal(code).to_frame()) {
                    return;
                }
            }
            Up::Conversation(ConversationUp::Open(_)) => {
                if self.fails(stream, Work::Open, closed) {
                    return;
                }
                let opened = Opened { mode: self.mode, ..opened(self.room.log.len() as u64) }.to_frame();
                let node = self.flows[&self.shell.streams[&stream].0].as_str();
                if self.mode == StreamMode::Pull || matches!(self.faults.get(node), Some((Work::CatchUp, _))) {
                    self.put(stream, 0, opened);
                    self.fails(stream, Work::CatchUp, closed);
                    return;
                }
            }
            Up::Conversation(ConversationUp::Confirm(_)) if !self.fails(stream, Work::Confirm, closed) => {}
            Up::Conversation(ConversationUp::Post(post)) => {
                let post_no = post.post_no;
                let refusal = |code| Refused { post_no, code, consumed: false, expected: post_no, retry_after_ms: 250 };
                if self.fails(stream, Work::Post, |code| refusal(code).to_frame()) {
                    return;
                }
                if self.draw(0..100) < self.busy_percent {
                    return self.put(stream, 0, refusal(ErrorCode::Busy).to_frame());
                }
                work_ms = self.draw(self.post_ms.clone());
            }
            _ => return,
        }
        for (bytes, _) in self.room.answer(frame, self.shell.now_ms) {
            self.put(stream, work_ms, bytes);
        }
    }

    fn serve_reads(&mut self) {
        if take(&mut self.shell.inboxes).pop().is_some() {
            let stream = self.shell.stream(StreamType::Inbox);
            if !self.fails(stream, Work::Inbox, closed) {
                self.put(stream, 0, InboxSynced { version: 0 }.to_frame());
            }
        }
        let Some(FetchUp::Fetch(fetch)) = take(&mut self.shell.fetches).pop() else { return };
        let stream = self.shell.stream(StreamType::Fetch);
        if !self.fails(stream, Work::Fetch, closed) {
            let head = Seq(self.room.log.len() as u64);
            for event in self.room.log.clone().into_iter().filter(|event| event.seq.0 >= fetch.at) {
                self.put(stream, 0, event.to_frame());
            }
            self.put(stream, 0, Page { conversation: ROOM, first: Seq(fetch.at), last: head, head }.to_frame());
        }
    }

    fn carry_out(&mut self) {
        self.shell.store();
        let answered_ms = self.shell.now_ms + self.round_trip_ms;
        for (connection, node, ..) in take(&mut self.shell.connections) {
            self.attempts.push((self.shell.now_ms, node.clone()));
            self.flows.insert(connection, node);
            self.at(answered_ms, Event::Connected { connection, early: None });
        }
        for (stream, frame) in take(&mut self.shell.up) {
            self.serve(stream, frame);
        }
        self.serve_reads();
        let is_done = |action: &mut Action| matches!(action, Action::Done { call, .. } if call.0 > 0);
        let actions: Vec<_> = self.shell.actions.extract_if(.., |action| !is_done(action)).collect();
        for action in actions {
            match action {
                Action::SendDatagram { connection, bytes } => {
                    self.at(answered_ms, Event::Datagram { connection, bytes: heartbeat_ack(bytes) });
                }
                Action::Probe { id, node, .. } => self.at(answered_ms, Event::ProbeAnswered { id, node }),
                Action::Disconnect { connection, .. } => _ = self.flows.remove(&connection),
                _ => {}
            }
        }
    }

    /// Handles the next event before `end_ms`. Returns false if there is none.
    fn step(&mut self, end_ms: u64) -> bool {
        self.carry_out();
        let arrival_ms = self.arrivals.keys().next().map_or(u64::MAX, |key| key.0);
        let next_ms = arrival_ms.min(self.shell.client.next_wake_ms().unwrap_or(u64::MAX));
        self.shell.now_ms = next_ms.clamp(self.shell.now_ms, end_ms);
        if next_ms <= end_ms {
            let event = if next_ms == arrival_ms { self.arrivals.pop_first().unwrap().1 } else { Event::Woke };
            self.shell.handle(event);
        }
        next_ms <= end_ms
    }

    fn pass(&mut self, ms: u64) {
        let end_ms = self.shell.now_ms + ms;
        while self.step(end_ms) {}
    }

    #[track_caller]
    fn until(&mut self, limit_ms: u64, mut is_done: impl FnMut(&mut Self) -> bool) {
        let end_ms = self.shell.now_ms + limit_ms;
        while !is_done(self) {
            assert!(self.step(end_ms), "not done at {end_ms}: {}", self.describe());
        }
    }

    fn describe(&self) -> String {
        let trace = self.shell.client.trace();
        let lines: Vec<_> = trace.iter().map(|entry| format!("{} {}", entry.time_ms, entry.event)).collect();
        format!("{:?}\n{}", self.faults, lines[lines.len().saturating_sub(20)..].join("\n"))
    }

    fn cursor(&self) -> u64 {
        self.shell.client.conversation(ROOM).map_or(0, |conv| conv.row.held.cursor.0)
    }

    /// Posts, and checks that the client has its event in time.
    #[track_caller]
    fn post(&mut self, limit_ms: u64) {
        let seq = self.room.log.len() as u64 + 1;
        self.shell.command(0, hello());
        self.until(limit_ms, |world| world.cursor() == seq);
    }

    /// Lets another member post.
    fn append(&mut self) {
        let event = self.room.next_event(self.shell.now_ms, 1);
        self.put(self.shell.stream(StreamType::Conversation), 0, event.to_frame());
        self.room.log.push(event);
    }

    fn home(&self) -> &str {
        self.shell.client.nodes().home().unwrap_or_default()
    }

    fn tried(&self) -> Vec<&str> {
        self.attempts.iter().map(|(_, node)| node.as_str()).collect()
    }
}

fn closed(code: ErrorCode) -> Vec<u8> {
    Closed { code, last_seq: Seq(0) }.to_frame()
}

/// Returns the attempts to connect for each 100 posts of many clients. `change` hits a cluster that
/// has been fast.
fn attempts_percent(change: impl Fn(&mut World)) -> usize {
    let attempts = (0..CLIENTS).map(|seed| {
        let mut world = World::new(seed, 3).warmed();
        change(&mut world);
        for _ in 0..20 {
            world.post(120_000);
            let pause_ms = world.draw(0..40_000);
            world.pass(pause_ms);
        }
        world.attempts.len()
    });
    let percent = (attempts.sum::<usize>() * 5).div_ceil(usize::try_from(CLIENTS).unwrap());
    println!("{percent} attempts for 100 posts");
    percent
}

#[test]
fn a_new_client_gets_past_a_node_that_is_stuck_at_any_work() {
    use Work::{CatchUp, Confirm, Fetch, Hello, Inbox, Open, Post, Request};
    let codes = [None, Some(ErrorCode::Unavailable), Some(ErrorCode::Busy)];
    let faults =
        [Hello, Inbox, Open, CatchUp, Confirm, Post, Request, Fetch].map(|work| codes.map(|code| (work, code)));
    for (seed, fault) in (0..240).zip(faults.into_iter().flatten().cycle()) {
        let mut world = World::new(seed, 3);
        world.faults.insert("a", fault);
        world.room.log.push(world.room.next_event(0, 1));
        if fault.0 == Fetch {
            world.mode = StreamMode::Pull;
        }
        world.start();
        world.shell.command(1, Command::Request(Method::GetPrivacy, Vec::new().into()));
        if [Confirm, Post].contains(&fault.0) {
            world.shell.command(0, hello());
        }
        let head = 1 + u64::from([Confirm, Post].contains(&fault.0));
        let mut is_answered = false;
        world.until(if fault.1 == Some(ErrorCode::Busy) { 10_000 } else { 6_000 }, |world| {
            is_answered |= world.shell.done(1).is_some();
            is_answered && world.home() != "a" && world.cursor() == head && world.shell.client.has_loaded_list()
        });
        world.attempts.clear();
        world.pass(60_000);
        assert!(world.attempts.is_empty(), "{}", world.describe());
    }
}

#[test]
fn a_post_leaves_a_stuck_node_although_the_events_of_others_arrive() {
    for (seed, code) in (0..CLIENTS).zip([None, Some(ErrorCode::Unavailable)].into_iter().cycle()) {
        let mut world = World::new(seed, 3);
        // A cluster in three regions.
        world.post_ms = 1_000..2_000;
        let mut world = world.warmed();
        world.faults.insert("a", (Work::Post, code));
        let end_ms = world.shell.now_ms + 8_000;
        world.shell.command(0, hello());
        while world.attempts.is_empty() {
            assert!(world.shell.now_ms < end_ms, "{}", world.describe());
            world.append();
            world.pass(300);
        }
        let seq = world.room.log.len() as u64 + u64::from(world.room.log.last().unwrap().author == BOB);
        world.until(end_ms - world.shell.now_ms, |world| world.cursor() == seq);
        assert_eq!(world.tried(), ["b"]);
    }
}

#[test]
fn a_post_gets_past_two_stuck_nodes_of_five_within_ten_seconds() {
    for (seed, second) in (0..CLIENTS).zip([Work::Post, Work::Hello, Work::Open].into_iter().cycle()) {
        let mut world = World::new(seed, 5).warmed();
        world.round_trip_ms = 20;
        world.faults.extend([("a", (Work::Post, None)), ("b", (second, None))]);
        world.post(10_000);
        assert_eq!(world.home(), "c");
    }
}

#[test]
fn a_client_does_not_return_to_a_node_while_another_one_works() {
    for (is_sent_away, end) in [false, true].into_iter().flat_map(|sent| (0..3).map(move |end| (sent, end))) {
        let go_away = |world: &mut World, others: &[&str]| {
            let alternatives = alternatives(others).into();
            let going = GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives };
            world.shell.down(StreamType::Control, &going);
        };
        let mut world = World::new(end, 3).warmed();
        world.faults.insert("a", (Work::Post, None));
        if is_sent_away {
            go_away(&mut world, &["b", "c"]);
        }
        world.post(5_000);
        world.pass(120_000);
        // `b` names `a` first.
        let connection = world.shell.client.session_id().unwrap();
        match end {
            0 => go_away(&mut world, &["a", "c"]),
            1 => world.shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: true }),
            _ => _ = world.faults.insert("b", (Work::Post, None)),
        }
        world.post(5_000);
        world.pass(1_000);
        assert_eq!(world.tried(), ["b", "c"], "{}", world.describe());
    }
}

#[test]
fn a_session_avoids_the_node_that_has_failed_the_log_in() {
    let mut world = World::new(0, 3);
    world.shell.handle(Event::NodeFailed { node: "a".to_owned() });
    assert_eq!(world.warmed().home(), "b");
}

#[test]
fn a_client_of_one_node_stays() {
    for (seed, code) in (0..6).zip([None, Some(ErrorCode::Unavailable)].into_iter().cycle()) {
        let mut world = World::new(seed, 1).warmed();
        world.faults.insert("a", (Work::Post, code));
        world.shell.command(0, hello());
        world.pass(300_000);
        assert!(world.attempts.is_empty(), "{}", world.describe());
    }
}

#[test]
fn no_client_leaves_a_cluster_in_three_regions() {
    assert_eq!(attempts_percent(|world| world.post_ms = 1_000..2_000), 0);
}

#[test]
fn no_client_on_a_slow_link_reconnects() {
    for (seed, round_trip_ms) in (0..CLIENTS).zip([300, 600, 1_500, 3_000].into_iter().cycle()) {
        let mut world = World::new(seed, 3);
        (world.round_trip_ms, world.post_ms) = (round_trip_ms, 1_000..2_000);
        let mut world = world.warmed();
        for _ in 0..10 {
            world.post(20_000);
            world.pass(7_000);
        }
        assert!(world.attempts.is_empty(), "{}", world.describe());
    }
}

#[test]
fn few_clients_of_an_overloaded_cluster_reconnect() {
    // A sudden overload looks like a stuck node, until the client has measured an answer.
    assert!(attempts_percent(|world| world.post_ms = 4_000..8_000) <= 14);
    assert!(attempts_percent(|world| world.post_ms = 10..10_000) <= 18);
    assert!(attempts_percent(|world| world.post_ms = 15_000..25_000) <= 22);
    assert!(attempts_percent(|world| world.busy_percent = 50) <= 10);
}

#[test]
fn the_clients_of_a_stuck_cluster_move_rarely_and_not_together() {
    let mut seconds = BTreeMap::<u64, u64>::new();
    for (seed, code) in (0..CLIENTS).zip([None, Some(ErrorCode::Unavailable)].into_iter().cycle()) {
        let mut world = World::new(seed, 3).warmed();
        world.faults.extend(world.nodes.iter().map(|node| (*node, (Work::Post, code))));
        let began_ms = world.shell.now_ms;
        world.shell.command(0, hello());
        world.pass(600_000);
        assert!((8..=14).contains(&world.attempts.len()), "{}", world.describe());
        for (at_ms, _) in &world.attempts[3..] {
            *seconds.entry((at_ms - began_ms) / 1_000).or_default() += 1;
        }
        // The backoff ends with the fault.
        world.faults.clear();
        world.until(80_000, |world| world.cursor() == 2);
        world.post(1_000);
        let home = NODES.into_iter().find(|node| *node == world.home()).unwrap();
        world.faults.insert(home, (Work::Post, code));
        world.post(5_000);
    }
    assert!(seconds.values().all(|clients| *clients <= CLIENTS / 3), "{seconds:?}");
}
