//! Seeded journeys through changes of the network and tunnels, for each kind of client.

use std::collections::BTreeMap;

use rove_client_core::client::{Action, Command, ConnectionId, Event, StreamId};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::Carrier::{self, Quic, WebSocket};
use rove_protocol::message::{ControlUp, ConversationUp, Event as LogEvent, Message as _};
use rove_protocol::registry::{ClientState, ErrorCode};

use super::room::{Room, heartbeat_ack};
use super::shell::{Shell, Up, welcome};
use super::{ROOM, hello};

/// A kind of client: whether it is a browser, its carriers, and whether its network carries UDP.
type Kind = (bool, Carriers, bool);

const BROWSER: Kind = (true, Carriers::Both, true);
const KINDS: [Kind; 6] = [
    BROWSER,
    (true, Carriers::Both, false),
    (true, Carriers::Only(WebSocket), false),
    (false, Carriers::Both, true),
    (false, Carriers::Both, false),
    (false, Carriers::Only(WebSocket), false),
];

struct Flow {
    carrier: Carrier,
    /// The network to which the server sends.
    network: u64,
    /// The packets of the server that the client has not received, and their earliest times.
    down: Vec<(u64, Event)>,
    has_hello: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Outage {
    /// Packets vanish. A browser's probes stay unanswered also afterwards.
    Silent,
    /// Each attempt fails at once.
    Refusing,
}

struct World {
    shell: Shell,
    kind: Kind,
    random: u64,
    round_trip_ms: u64,
    /// How long an event holds up its connection.
    event_ms: u64,
    network: u64,
    outage: Option<(Outage, u64)>,
    flows: BTreeMap<ConnectionId, Flow>,
    probes: Vec<(u64, Event)>,
    attempts: Vec<Carrier>,
    /// The states of the app that the server has received.
    states: Vec<ClientState>,
    hellos: usize,
    heartbeats: usize,
    room: Room,
    stream: Option<StreamId>,
}

impl World {
    fn new(kind: Kind, seed: u64) -> Self {
        let mut world = Self {
            shell: started(kind),
            kind,
            random: seed,
            round_trip_ms: 50,
            event_ms: 0,
            network: 0,
            outage: None,
            flows: BTreeMap::new(),
            probes: Vec::new(),
            attempts: Vec::new(),
            states: Vec::new(),
            hellos: 0,
            heartbeats: 0,
            room: Room::default(),
            stream: None,
        };
        world.pass(2_000);
        world.deliver(false, 100);
        world
    }

    fn below(&mut self, end: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % end
    }

    fn present_outage(&self) -> Option<(Outage, u64)> {
        self.outage.filter(|(_, end_ms)| self.shell.now_ms < *end_ms)
    }

    /// Returns whether a packet of the client arrives. It moves a native connection of QUIC.
    fn reaches(&mut self, id: ConnectionId) -> bool {
        if self.present_outage().is_some() {
            return false;
        }
        let Some(flow) = self.flows.get_mut(&id) else { return false };
        if flow.carrier == Quic && !self.kind.0 {
            flow.network = self.network;
        }
        flow.network == self.network
    }

    fn send(&mut self, id: ConnectionId, busy_ms: u64, event: Event) {
        let Some(flow) = self.flows.get_mut(&id) else { return };
        let free_ms = flow.down.last().map_or(0, |(at_ms, _)| *at_ms);
        flow.down.push((free_ms.max(self.shell.now_ms + self.round_trip_ms) + busy_ms, event));
    }

    fn put(&mut self, stream: StreamId, is_event: bool, frame: Vec<u8>) {
        let busy_ms = if is_event { self.event_ms } else { 0 };
        self.send(self.shell.streams[&stream].0, busy_ms, Event::Received { stream, bytes: frame.into() });
    }

    fn append(&mut self, event: LogEvent) {
        self.put(self.stream.unwrap(), true, event.to_frame());
        self.room.log.push(event);
    }

    fn accept(&mut self, connection: ConnectionId, carrier: Carrier) {
        self.attempts.push(carrier);
        self.flows.insert(connection, Flow { carrier, network: self.network, down: Vec::new(), has_hello: false });
        let wait_ms = match self.present_outage() {
            Some((Outage::Refusing, _)) => {
                return self.send(
                    connection,
                    0,
                    Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false },
                );
            }
            // The first packet is repeated each second at first.
            Some((Outage::Silent, end_ms)) => (end_ms - self.shell.now_ms).next_multiple_of(1_000),
            None => 0,
        };
        if wait_ms <= 4_000 && (carrier == WebSocket || self.kind.2) {
            let further_trips = if carrier == WebSocket { 2 } else { u64::from(self.kind.0) };
            self.send(
                connection,
                wait_ms + further_trips * self.round_trip_ms,
                Event::Connected { connection, early: None },
            );
        }
    }

    fn serve(&mut self, id: ConnectionId, stream: StreamId, frame: Up) {
        match &frame {
            Up::Control(ControlUp::Hello(hello)) => {
                self.hellos += 1;
                self.states.push(hello.state);
                let older: Vec<_> = self.flows.iter().filter(|(_, flow)| flow.has_hello).map(|(id, _)| *id).collect();
                for connection in older {
                    self.send(
                        connection,
                        0,
                        Event::ConnectionLost { connection, code: ErrorCode::Replaced, by_peer: true },
                    );
                }
                self.flows.get_mut(&id).unwrap().has_hello = true;
                self.put(stream, false, welcome(&[]).to_frame());
            }
            Up::Control(ControlUp::Suspend(suspend)) => self.states.push(suspend.state),
            Up::Conversation(ConversationUp::Open(_)) => self.stream = Some(stream),
            _ => {}
        }
        for (bytes, is_event) in self.room.answer(frame, self.shell.now_ms) {
            self.put(stream, is_event, bytes);
        }
    }

    fn carry_out(&mut self) {
        self.shell.store();
        for (id, .., carrier) in std::mem::take(&mut self.shell.connections) {
            self.accept(id, carrier);
        }
        for (stream, frame) in std::mem::take(&mut self.shell.up) {
            let id = self.shell.streams[&stream].0;
            if self.reaches(id) {
                self.serve(id, stream, frame);
            }
        }
        let is_blind = self.kind.0 && matches!(self.outage, Some((Outage::Silent, _)));
        let can_probe = !is_blind && self.present_outage().is_none();
        for action in std::mem::take(&mut self.shell.actions) {
            match action {
                Action::SendDatagram { connection, bytes } if self.reaches(connection) => {
                    self.heartbeats += 1;
                    self.send(connection, 0, Event::Datagram { connection, bytes: heartbeat_ack(bytes) });
                }
                Action::Probe { id, node, carrier }
                    if can_probe && (carrier == WebSocket || self.kind.0 || self.kind.2) =>
                {
                    self.probes.push((self.shell.now_ms + self.round_trip_ms, Event::ProbeAnswered { id, node }));
                }
                Action::Disconnect { connection, .. } => _ = self.flows.remove(&connection),
                _ => {}
            }
        }
    }

    /// Handles the next event before `end_ms`. Returns false if there is none.
    fn step(&mut self, end_ms: u64) -> bool {
        self.carry_out();
        let flows = self.flows.values_mut().filter(|flow| flow.network == self.network).map(|flow| &mut flow.down);
        let wake = &mut vec![(self.shell.client.next_wake_ms().unwrap_or(u64::MAX), Event::Woke)];
        let queues = flows.chain([&mut self.probes, wake]).filter(|queue| !queue.is_empty());
        let first = queues.min_by_key(|queue| queue[0].0).unwrap();
        self.shell.now_ms = first[0].0.clamp(self.shell.now_ms, end_ms);
        let is_due = first[0].0 <= end_ms;
        if is_due {
            self.shell.handle(first.remove(0).1);
        }
        is_due
    }

    fn pass(&mut self, ms: u64) {
        let end_ms = self.shell.now_ms + ms;
        while self.step(end_ms) {}
    }

    /// Lets the client or its peer post, and checks that the client has the event in time.
    #[track_caller]
    fn deliver(&mut self, is_talker: bool, limit_ms: u64) {
        let event = self.room.next_event(self.shell.now_ms, 1);
        let began_ms = self.shell.now_ms;
        let seq = event.seq;
        if is_talker {
            self.shell.command(0, hello());
        } else {
            self.append(event);
        }
        while self.shell.client.conversation(ROOM).unwrap().row.held.cursor < seq {
            assert!(
                self.step(began_ms + limit_ms),
                "{:?}, {limit_ms} ms after {began_ms}:\n{}",
                self.kind,
                self.trace()
            );
        }
    }

    fn trace(&self) -> String {
        let lines: Vec<_> =
            self.shell.client.trace().iter().map(|entry| format!("{} {}", entry.time_ms, entry.event)).collect();
        lines[lines.len().saturating_sub(16)..].join("\n")
    }

    fn tunnel(&mut self, outage: Outage, ms: u64) {
        self.flows.clear();
        self.outage = Some((outage, self.shell.now_ms + ms));
        self.pass(ms);
    }
}

fn started((is_browser, carriers, _): Kind) -> Shell {
    let mut shell = Shell::with_carriers(&["a"], Loaded::default(), carriers);
    for command in is_browser.then_some(Command::InBrowser).into_iter().chain([Command::Start, Command::Open(ROOM)]) {
        shell.command(0, command);
    }
    shell
}

#[test]
fn a_lively_chat_is_back_in_time_after_each_change_and_tunnel() {
    for (seed, kind) in (0..120).zip(KINDS.into_iter().cycle()) {
        let mut world = World::new(kind, seed);
        for _ in 0..15 {
            let longest_ms = 100 << world.below(8);
            let is_talker = world.below(2) == 0;
            let pause_ms = world.below(longest_ms);
            let short_ms = world.below(2_600);
            let long_ms = world.below(40_000);
            world.pass(1 + pause_ms);
            world.network += 1;
            match world.below(6) {
                0 => {
                    world.shell.command(0, Command::NetworkNoticed);
                    // TCP, TLS, the upgrade and the first flight. A post may wait for `Opened`.
                    world.deliver(is_talker, if is_talker { 250 } else { 200 });
                }
                1 => {
                    world.tunnel(
                        if long_ms.is_multiple_of(2) { Outage::Silent } else { Outage::Refusing },
                        4_000 + long_ms,
                    );
                    world.deliver(is_talker, 2_000);
                }
                2 => {
                    world.pass(short_ms);
                    world.network += 1;
                    world.deliver(is_talker, 3_000);
                }
                3 => {
                    world.pass(short_ms);
                    world.deliver(is_talker, 3_000 - short_ms);
                }
                _ => world.deliver(is_talker, 3_000),
            }
        }
    }
}

#[test]
fn a_second_change_may_come_at_any_step_of_the_recovery() {
    for (kind, is_reported) in KINDS.into_iter().flat_map(|kind| [(kind, false), (kind, true)]) {
        for ms in (0..500).step_by(40) {
            let mut world = World::new(kind, 0);
            world.pass(500);
            world.network += 1;
            if is_reported {
                world.shell.command(0, Command::NetworkNoticed);
            }
            world.pass(if is_reported { ms } else { 1_200 + ms });
            world.network += 1;
            world.deliver(false, 3_000);
        }
    }
}

#[test]
fn changes_in_a_row_do_not_count_as_blocked_udp() {
    let mut world = World::new(BROWSER, 0);
    for _ in 0..6 {
        world.pass(1_000);
        world.network += 1;
        world.deliver(false, 3_000);
    }
    world.pass(11_000);
    assert_eq!(world.flows[&world.shell.client.session_id().unwrap()].carrier, Quic);
}

#[test]
fn a_firewall_that_ends_each_flow_of_udp_early_is_tried_rarely() {
    let mut world = World::new(BROWSER, 0);
    for _ in 0..150 {
        world.pass(2_000);
        world.flows.retain(|_, flow| flow.carrier == WebSocket);
        world.deliver(false, 3_000);
    }
    assert!(world.hellos <= 16, "{}", world.hellos);
}

#[test]
fn a_browser_saves_its_attempts_in_a_long_outage() {
    for (outage, most_sockets) in [(Outage::Silent, 155), (Outage::Refusing, 45)] {
        let mut world = World::new(BROWSER, 0);
        world.attempts.clear();
        world.tunnel(outage, 600_000);
        assert!(!world.attempts.contains(&Quic) && world.attempts.len() <= most_sockets, "{:?}", world.attempts);
        world.deliver(false, 2_000);
    }
}

#[test]
fn a_hidden_app_that_listens_is_back_after_one_heartbeat_and_is_away() {
    for kind in KINDS {
        let mut world = World::new(kind, 0);
        world.shell.command(0, Command::Foreground(false));
        let every_ms = if kind.0 { 20_000 } else { 25_000 };
        let beats = if kind.0 { 30 } else { 24 };
        for (is_listening, heartbeats) in [(true, beats), (false, 0), (true, beats)] {
            world.shell.command(0, Command::Listening(is_listening));
            world.pass(60_000);
            world.heartbeats = 0;
            world.pass(600_000);
            assert_eq!(world.heartbeats, heartbeats);
        }
        world.states.clear();
        for ms in (40_000..60_000).step_by(1_900) {
            world.pass(ms);
            world.network += 1;
            world.deliver(false, every_ms + 3_000);
        }
        world.tunnel(Outage::Silent, 60_000);
        world.deliver(false, 2_000);
        assert!(world.states.iter().all(|state| *state == ClientState::Background));
    }
}

#[test]
fn a_doubt_keeps_a_working_connection_and_replaces_a_dead_one() {
    let mut world = World::new(BROWSER, 0);
    for (network, hellos) in [(0, 1), (1, 2)] {
        world.pass(65_000);
        world.network = network;
        for _ in 0..6 {
            world.shell.command(0, Command::CheckPath);
            world.pass(100);
        }
        world.deliver(false, 400);
        assert_eq!(world.hellos, hellos);
    }
}

#[test]
fn a_slow_link_does_not_reconnect_in_a_loop() {
    for kind in [KINDS[2], KINDS[4]] {
        for (round_trip_ms, event_ms, most_hellos) in [(600, 0, 1), (1_500, 0, 1), (3_000, 0, 1), (50, 4_000, 5)] {
            let mut world = World::new(kind, 0);
            (world.round_trip_ms, world.event_ms) = (round_trip_ms, event_ms);
            for turn in 0..30 {
                world.deliver(turn % 2 == 0, 15_000);
                world.pass(3_000);
            }
            assert!(world.hellos <= most_hellos, "{}", world.trace());
        }
    }
}

#[test]
fn the_head_start_of_webtransport_begins_after_the_discovery() {
    for (discovery_ms, websocket_ms) in [(0, 500), (700, 1_200), (u64::MAX, 1_500)] {
        let mut shell = started(BROWSER);
        let connection = shell.connections[0].0;
        for ms in (0..=websocket_ms).step_by(100) {
            shell.handle(if ms == discovery_ms { Event::Dialing { connection } } else { Event::Woke });
            assert_eq!(shell.connections.len() == 2, ms == websocket_ms);
            shell.now_ms += 100;
        }
    }
}
