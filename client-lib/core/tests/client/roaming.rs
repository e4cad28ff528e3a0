//! A client behind a NAT and in tunnels, in virtual time.

use rove_client_core::client::{Action, Command, ConnectionId, Event, Now, QuietHeartbeat, TraceEvent};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::connection::path::LIVELY_MS;
use rove_client_core::encryption::KeysCommand;
use rove_client_core::storage::store::{Change, Loaded};
use rove_client_core::types::Carrier;
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::Seq;
use rove_protocol::message::{
    AccountKeys, Body as _, Closed, ControlUp, Event as LogEvent, FetchUp, GoAway, Heartbeat, HeartbeatAck,
    Message as _, Opened, Page, Response, Unavailable,
};
use rove_protocol::registry::{ErrorCode, Method, StreamMode, StreamType, UnavailableReason};

use super::shell::{ROOM, Shell, Up, alternatives, event, opened, welcome};

const ROUND_TRIP_MS: u64 = 50;
const HOUR_MS: u64 = 3_600_000;

/// A packet of the server that is on its way.
#[allow(clippy::large_enum_variant, reason = "most packets are events")]
enum Arrival {
    Event(Event),
    Welcome(ConnectionId),
    Acknowledgement(QuietHeartbeat),
}

/// A client and its path. Nothing that was lost is sent again, as after a long timeout of QUIC.
#[allow(clippy::struct_excessive_bools, reason = "independent faults")]
struct World {
    shell: Shell,
    is_in_tunnel: bool,
    can_probe: bool,
    /// Whether the node answers nothing but probes.
    is_busy: bool,
    /// A connection that gets no answers any more.
    stuck: Option<ConnectionId>,
    /// A connection on which only QUIC works.
    hanging: Option<ConnectionId>,
    /// After this silence, the NAT gives the client a new port.
    mapping_ms: u64,
    heartbeats: Vec<u64>,
    /// The packets of heartbeats, their answers and acknowledgements.
    packets: usize,
    probes: usize,
    /// When each attempt to connect began.
    attempts: Vec<u64>,
    arrivals: Vec<(u64, Arrival)>,
    seq: u64,
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            shell: Shell::in_room(&[]).0,
            is_in_tunnel: false,
            can_probe: true,
            is_busy: false,
            stuck: None,
            hanging: None,
            mapping_ms: u64::MAX,
            heartbeats: Vec::new(),
            packets: 0,
            probes: 0,
            attempts: Vec::new(),
            arrivals: Vec::new(),
            seq: 0,
        };
        world.shell.connections.clear();
        world.shell.client.allow_quiet_heartbeats();
        world.pass(10_000);
        world
    }

    fn answer(&mut self, round_trips: u64, arrival: Arrival) {
        if !self.is_in_tunnel {
            self.arrivals.push((self.shell.now_ms + round_trips * ROUND_TRIP_MS, arrival));
        }
    }

    fn heartbeat(&mut self, connection: ConnectionId, number: u64, mut is_quiet: bool) {
        let now_ms = self.shell.now_ms;
        if self.heartbeats.last().is_some_and(|last_ms| now_ms - last_ms > self.mapping_ms) {
            self.answer(1, Arrival::Event(Event::Rebound { connection }));
            is_quiet = false;
        }
        self.heartbeats.push(now_ms);
        self.packets += if is_quiet { 2 } else { 3 };
        if self.is_busy || self.stuck == Some(connection) {
            return;
        }
        if let Some(heartbeat) = self.shell.client.quiet_heartbeat() {
            self.answer(1, Arrival::Acknowledgement(heartbeat));
        }
        if !is_quiet && self.hanging != Some(connection) {
            let bytes = HeartbeatAck { number, inbox_version: 0, presence_version: 0 }.to_frame().into();
            self.answer(1, Arrival::Event(Event::Datagram { connection, bytes }));
        }
    }

    fn carry_out(&mut self) {
        for action in std::mem::take(&mut self.shell.actions) {
            match action {
                Action::SendDatagram { connection, bytes } => {
                    let frame = datagram_frames(bytes).unwrap().remove(0);
                    let is_quiet = Heartbeat::is_quiet(frame.body.clone());
                    self.heartbeat(connection, Heartbeat::decode_body(frame.body).unwrap().number, is_quiet);
                }
                Action::Probe { id, node, .. } if self.can_probe => {
                    self.probes += 1;
                    self.answer(1, Arrival::Event(Event::ProbeAnswered { id, node }));
                }
                Action::Disconnect { connection, .. } => {
                    self.arrivals.retain(|(_, arrival)| !matches!(arrival, Arrival::Welcome(id) if *id == connection));
                }
                _ => {}
            }
        }
        while let Some((connection, ..)) = self.shell.connections.get(self.attempts.len()).cloned() {
            self.attempts.push(self.shell.now_ms);
            if !self.is_busy {
                self.answer(2, Arrival::Welcome(connection));
            }
        }
    }

    /// Lets time pass, but stops as soon as `is_over`. Returns the time that has passed.
    fn pass_until(&mut self, ms: u64, is_over: impl Fn(&Self) -> bool) -> u64 {
        let start_ms = self.shell.now_ms;
        let end_ms = self.shell.now_ms + ms;
        loop {
            self.carry_out();
            if is_over(self) {
                return self.shell.now_ms - start_ms;
            }
            self.arrivals.sort_by_key(|(at_ms, _)| *at_ms);
            let arrival_ms = self.arrivals.first().map_or(u64::MAX, |(at_ms, _)| *at_ms);
            let next_ms = arrival_ms.min(self.shell.client.next_wake_ms().unwrap_or(u64::MAX));
            self.shell.now_ms = next_ms.clamp(self.shell.now_ms, end_ms);
            if next_ms > end_ms {
                return ms;
            }
            match (next_ms == arrival_ms).then(|| self.arrivals.remove(0).1) {
                Some(Arrival::Event(event)) => self.shell.handle(event),
                Some(Arrival::Welcome(_)) => _ = self.shell.welcome(&[]),
                Some(Arrival::Acknowledgement(heartbeat)) => self.shell.client.acknowledged(heartbeat, next_ms),
                None => self.shell.handle(Event::Woke),
            }
        }
    }

    fn pass(&mut self, ms: u64) {
        self.pass_until(ms, |_| false);
    }

    /// Delivers a message that was posted this long ago.
    fn message(&mut self, age_ms: u64) {
        self.seq += 1;
        let message = LogEvent { time_ms: self.shell.now_ms - age_ms, ..event(self.seq, 1) };
        self.shell.down(StreamType::Conversation, &message);
        self.shell.store();
    }

    /// Returns the times of the heartbeats in the next `ms`, counted from now.
    fn heartbeats_in(&mut self, ms: u64) -> Vec<u64> {
        let start_ms = self.shell.now_ms;
        let before = self.heartbeats.len();
        self.pass(ms);
        self.heartbeats[before..].iter().map(|at_ms| at_ms - start_ms).collect()
    }

    /// Returns how long after a tunnel of this length the client has a new session.
    fn tunnel(&mut self, ms: u64) -> u64 {
        let old = self.shell.client.session_id();
        self.message(0);
        (self.is_in_tunnel, self.stuck) = (true, old);
        self.pass(ms);
        self.is_in_tunnel = false;
        self.pass_until(60_000, |world| ![None, old].contains(&world.shell.client.session_id()))
    }

    fn count(&self, is_it: impl Fn(&TraceEvent) -> bool) -> usize {
        self.shell.client.trace().iter().filter(|entry| is_it(&entry.event)).count()
    }
}

fn longest_gap(times: &[u64]) -> u64 {
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap()
}

#[test]
fn a_lively_conversation_checks_the_path_and_an_idle_one_does_not() {
    let mut world = World::new();
    world.message(0);
    let lively = world.heartbeats_in(LIVELY_MS);
    assert_eq!((lively[0], longest_gap(&lively), lively.len()), (1_000, 2_000 + ROUND_TRIP_MS, 15));
    world.packets = 0;
    let idle = world.heartbeats_in(HOUR_MS);
    assert_eq!((longest_gap(&idle[..3]), longest_gap(&idle), world.probes), (20_000, 25_000, 0));
    assert!(world.packets <= 300, "{} packets in an idle hour", world.packets);
}

#[test]
fn quiet_heartbeats_find_a_dead_path_and_a_session_that_hangs() {
    for (hangs, within_ms) in [(false, 32_000), (true, 632_000)] {
        let mut world = World::new();
        world.pass(100_000);
        let old = world.shell.client.session_id();
        *(if hangs { &mut world.hanging } else { &mut world.stuck }) = old;
        assert!(world.pass_until(HOUR_MS, |world| world.shell.client.session_id() != old) < within_ms);
    }
}

#[test]
fn a_fetch_overtakes_the_events_that_went_to_the_old_address() {
    let (mut shell, _) = Shell::in_room(&[]);
    let cursor = |shell: &Shell| shell.client.conversations().next().unwrap().row.held.cursor.0;
    shell.down(StreamType::Conversation, &event(1, 1));
    let stream = shell.stream(StreamType::Conversation);
    shell.command(0, Command::NetworkChanged);
    shell.command(0, Command::NetworkChanged);
    shell.down(StreamType::Fetch, &event(2, 1));
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(2), last: Seq(2), head: Seq(3) });
    assert_eq!(shell.client.conversations().next().unwrap().row.held.head, Seq(2));
    assert!(matches!(&shell.fetches[..], [FetchUp::Fetch(fetch)] if fetch.at == 2));
    assert_eq!(cursor(&shell), 2);

    // Neither a refusal nor the stream's copy disturbs the stream.
    shell.command(0, Command::NetworkChanged);
    shell.down(StreamType::Fetch, &Closed { code: ErrorCode::Busy, last_seq: Seq(0) });
    (2..=3).for_each(|seq| shell.down(StreamType::Conversation, &event(seq, 1)));
    assert_eq!((cursor(&shell), shell.client.stats().events, shell.stream(StreamType::Conversation)), (3, 3, stream));

    shell.command(0, Command::Foreground(false));
    shell.command(0, Command::NetworkChanged);
    assert_eq!(shell.fetches.len(), 2);
}

#[test]
#[cfg_attr(not(feature = "encryption"), ignore = "needs the feature `encryption`")]
fn a_part_of_a_fetched_page_is_stored_with_its_cursor() {
    let mut shell = Shell::with_encryption(Loaded::default());
    shell.command(0, Command::Start);
    shell.handle(Event::Connected { connection: shell.connections[0].0, early: None });
    shell.down(StreamType::Control, &welcome(&[]));
    shell.command(1, Command::Keys(KeysCommand::Enable));
    while let Some((_, up)) = shell.up.pop() {
        if let Up::Control(ControlUp::Request(request)) = up
            && request.method == Method::GetKeys
        {
            let body = AccountKeys::new(None, None, 0, 0).encode_body().into();
            shell.down(
                StreamType::Control,
                &Response { id: request.id, code: ErrorCode::None, retry_after_ms: 0, body },
            );
        }
    }
    shell.command(0, Command::Open(ROOM));
    shell.open_stream(&Opened { mode: StreamMode::Encrypted, ..opened(0) });
    shell.store();
    shell.command(0, Command::NetworkChanged);
    shell.down(StreamType::Fetch, &event(1, 1));
    // The range may hide commits, which the client must fetch first.
    shell.down(StreamType::Fetch, &Unavailable { from: Seq(2), to: Seq(3), reason: UnavailableReason::Hidden });
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(3), head: Seq(3) });
    let has_cursor = |change: &Change| matches!(change, Change::Conversation(row) if row.held.cursor == Seq(1));
    assert!(shell.writes[0].iter().any(has_cursor));
}

#[test]
fn messages_that_keep_coming_need_no_checks() {
    let mut world = World::new();
    let before = world.heartbeats.len();
    for _ in 0..80 {
        world.message(0);
        world.pass(250);
    }
    assert_eq!(world.heartbeats.len(), before + 1);
}

#[test]
fn a_client_in_the_background_stays_silent() {
    let mut world = World::new();
    world.mapping_ms = 10_000;
    world.pass(120_000);
    world.shell.command(0, Command::Foreground(false));
    world.pass(1_000);
    world.message(0);
    assert_eq!(world.heartbeats_in(HOUR_MS).len(), 0);
    world.is_in_tunnel = true;
    let connection = world.shell.client.session_id().unwrap();
    world.shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Timeout, by_peer: false });
    world.pass(600_000);
    assert!(world.probes == 0 && longest_gap(&world.attempts) > 10_000);
}

#[test]
fn the_client_learns_how_long_a_mapping_lasts_on_each_network() {
    let mut world = World::new();
    world.shell.command(0, Command::SetNetwork("hotel".to_owned()));
    world.mapping_ms = 10_000;
    world.pass(90_000);
    let learned_ms = longest_gap(&world.heartbeats_in(HOUR_MS));
    assert!((6_000..10_000).contains(&learned_ms), "{learned_ms}");

    world.mapping_ms = u64::MAX;
    world.shell.command(0, Command::SetNetwork("home".to_owned()));
    assert_eq!(longest_gap(&world.heartbeats_in(60_000)), 20_000);
    world.shell.command(0, Command::SetNetwork("hotel".to_owned()));
    world.shell.command(0, Command::NetworkChanged);
    assert_eq!(longest_gap(&world.heartbeats_in(60_000)), learned_ms);
}

#[test]
fn resets_that_follow_heartbeats_on_a_websocket_show_a_lost_mapping() {
    for (after_ms, gap_ms) in [(10, 13_300..13_400), (5_000, 20_000..25_001)] {
        let mut shell = Shell::with_carriers(&["a"], Loaded::default(), Carriers::Only(Carrier::WebSocket));
        shell.command(0, Command::Start);
        let mut world = World { shell, ..World::new() };
        world.heartbeats.clear();
        for _ in 0..2 {
            world.pass(10_000);
            let before = world.heartbeats.len();
            world.pass_until(60_000, |world| world.heartbeats.len() > before);
            world.pass(after_ms);
            let connection = world.shell.client.session_id().unwrap();
            world.shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
        }
        let longest_ms = longest_gap(&world.heartbeats_in(60_000));
        assert!(gap_ms.contains(&longest_ms), "{longest_ms}");
    }
}

#[test]
fn only_short_sessions_on_a_websocket_let_the_backoff_grow() {
    // Returns the longer wait after two short sessions that follow other sessions.
    let longest_wait = |sessions, lived_ms| {
        let mut shell = Shell::with_carriers(&["a"], Loaded::default(), Carriers::Only(Carrier::WebSocket));
        shell.command(0, Command::Start);
        let mut world = World { shell, ..World::new() };
        let mut wait_after = |lived_ms| {
            world.pass(lived_ms);
            let connection = world.shell.client.session_id().unwrap();
            let lost_ms = world.shell.now_ms;
            let attempts = world.attempts.len();
            world.shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
            world.pass_until(60_000, |world| world.attempts.len() > attempts);
            world.attempts[attempts] - lost_ms
        };
        for _ in 0..sessions {
            wait_after(lived_ms);
        }
        wait_after(1_000).max(wait_after(1_000))
    };
    for (lived_ms, grows) in [(3_000, false), (1_000, true)] {
        // The waits are random.
        let longest_ms = (3..=10).map(|sessions| longest_wait(sessions, lived_ms)).max().unwrap();
        assert_eq!(longest_ms > 500, grows, "{longest_ms} ms after sessions of {lived_ms} ms");
    }
}

#[test]
fn messages_that_wait_for_a_heartbeat_show_a_lost_mapping() {
    for (age_ms, learns) in [(5_000, true), (100, false), (HOUR_MS, false)] {
        let mut world = World::new();
        world.pass(HOUR_MS);
        for _ in 0..2 {
            let before = world.heartbeats.len();
            world.pass_until(60_000, |world| world.heartbeats.len() > before);
            world.pass(2 * ROUND_TRIP_MS);
            world.message(age_ms);
            world.pass(LIVELY_MS + 1_000);
        }
        assert_eq!(longest_gap(&world.heartbeats_in(60_000)) < 15_000, learns, "{age_ms}");
    }
}

#[test]
fn the_session_is_back_within_2_s_after_a_tunnel_of_any_length() {
    for ms in (4_000..40_000).step_by(137).chain([75_000, 600_000]) {
        let took_ms = World::new().tunnel(ms);
        assert!(took_ms < 2_000, "{took_ms} ms after a tunnel of {ms} ms");
    }
}

#[test]
fn a_session_that_answers_after_a_short_tunnel_stays() {
    let mut world = World::new();
    world.message(0);
    world.is_in_tunnel = true;
    world.pass(4_000);
    world.is_in_tunnel = false;
    world.pass(60_000);
    assert_eq!(world.attempts.len(), 0);
}

#[test]
fn a_shell_that_cannot_probe_makes_short_attempts_in_a_tunnel() {
    let mut world = World::new();
    world.can_probe = false;
    world.tunnel(600_000);
    let long = world.attempts.windows(2).filter(|pair| pair[1] - pair[0] > 3_250).count();
    assert!((10..=world.attempts.len() / 10).contains(&long), "{long} of {}", world.attempts.len());
}

#[test]
fn a_busy_node_gets_no_more_attempts_because_of_probes() {
    let mut world = World::new();
    world.is_busy = true;
    world.pass(600_000);
    assert!(world.attempts.windows(2).all(|pair| pair[1] - pair[0] >= 10_000), "{:?}", world.attempts);
    assert!(world.probes < 160, "{}", world.probes);
}

#[test]
fn a_thousand_clients_that_return_together_spread_their_handshakes() {
    let mut by_tenth = [0; 20];
    for client in 0..1_000 {
        let mut world = World::new();
        // The shell takes its random numbers from the time.
        world.pass(client);
        world.tunnel(30_000 + client / 251);
        let end_ms = 11_000 + client + 30_000 + client / 251;
        let after: Vec<u64> = world.attempts.iter().filter_map(|at_ms| at_ms.checked_sub(end_ms)).collect();
        assert_eq!(after.len(), 1, "one handshake for each client");
        by_tenth[usize::try_from(after[0] / 100).unwrap()] += 1;
    }
    assert!(by_tenth.iter().all(|handshakes| *handshakes < 200), "{by_tenth:?}");
}

#[test]
fn a_change_that_the_shell_and_the_app_report_is_one_change() {
    let mut world = World::new();
    for (command, changes) in [(Command::NetworkNoticed, 1), (Command::NetworkChanged, 1), (Command::NetworkChanged, 2)]
    {
        world.shell.command(0, command);
        world.pass(100);
        assert_eq!(world.count(|event| *event == TraceEvent::NetworkChanged), changes);
    }
}

#[test]
fn another_node_is_tried_1_s_after_a_change_that_gets_no_answer() {
    let (mut shell, _) = Shell::in_room(&["b"]);
    shell.command(0, Command::NetworkNoticed);
    for (ms, node) in [(999, "a"), (1, "b")] {
        shell.now_ms += ms;
        shell.handle(Event::Woke);
        assert_eq!(shell.connections.last().unwrap().1, node);
    }
}

#[test]
fn the_client_checks_its_session_after_the_machine_has_slept() {
    for (slept_ms, heartbeats) in [(1_000, 0), (HOUR_MS, 1)] {
        let mut world = World::new();
        let clock_ms = world.shell.now_ms;
        world.shell.client.handle(Event::Woke, Now { clock_ms, wall_ms: clock_ms + slept_ms, random: [0; 32] });
        world.shell.handle(Event::Woke);
        assert_eq!(world.heartbeats_in(1_000).len(), heartbeats);
        assert_eq!(world.count(|event| matches!(event, TraceEvent::Slept { .. })), heartbeats);
    }
}

#[test]
fn a_client_that_every_node_sends_away_backs_off() {
    let mut world = World::new();
    let end_ms = world.shell.now_ms + 60_000;
    while world.shell.now_ms < end_ms {
        let old = world.shell.client.session_id();
        let others = [["b"], ["a"]][world.attempts.len() % 2];
        let alternatives = alternatives(&others).into();
        world
            .shell
            .down(StreamType::Control, &GoAway { code: ErrorCode::GoingAway, deadline_ms: 60_000, alternatives });
        world.pass_until(60_000, |world| world.shell.client.session_id() != old);
    }
    assert!(
        longest_gap(&world.attempts[..3]) == 2 * ROUND_TRIP_MS && world.attempts.len() < 30,
        "{:?}",
        world.attempts
    );
}
