//! Tests of the race of QUIC and WebSocket, and of the way back to QUIC.

use proptest::prelude::*;
use rove_client_core::client::{Action, Command, ConnectionId, Early, Event};
use rove_client_core::connection::carriers::{Carriers, MAX_NETWORKS, QUIC_RETRY_MS};
use rove_client_core::storage::store::{Change, Fact, Loaded};
use rove_client_core::types::Carrier::{self, Quic, WebSocket};
use rove_client_core::types::ConnectionState;
use rove_protocol::message::{ControlUp, GoAway, HeartbeatAck, Message};
use rove_protocol::registry::{ErrorCode, StreamType};

use super::shell::{Shell, Up, alternatives, opened, welcome};
use super::{ROOM, hello};

/// A client on the network "hotel". It is woken only when it asks for it.
struct Device {
    shell: Shell,
    /// The connection on which the server answers heartbeats.
    alive: Option<ConnectionId>,
    /// The connections that were reported as connected, and those that were reported as lost.
    connected: Vec<ConnectionId>,
    lost: Vec<ConnectionId>,
}

impl Device {
    fn start() -> Self {
        Self::with(Carriers::Both, &[])
    }

    fn with(carriers: Carriers, without_udp: &[&str]) -> Self {
        let networks_without_udp = without_udp.iter().map(|name| (*name).to_owned()).collect();
        let mut shell = Shell::with_carriers(&["a"], Loaded { networks_without_udp, ..Loaded::default() }, carriers);
        shell.command(0, Command::SetNetwork("hotel".to_owned()));
        shell.command(0, Command::Start);
        shell.command(0, Command::Open(ROOM));
        Self { shell, alive: None, connected: Vec::new(), lost: Vec::new() }
    }

    /// Returns a device with a session on QUIC.
    fn on_quic(others: &[&str]) -> (Self, ConnectionId) {
        let mut device = Self::start();
        let quic = device.last(Quic);
        device.connect(quic);
        device.welcome(quic, others);
        device.open_room();
        (device, quic)
    }

    /// Returns a device with a session on a WebSocket. Its first try of QUIC has just begun.
    fn on_websocket(others: &[&str]) -> (Self, ConnectionId) {
        let mut device = Self::start();
        device.pass(500);
        let websocket = device.last(WebSocket);
        device.connect(websocket);
        device.stored();
        device.welcome(websocket, others);
        device.open_room();
        (device, websocket)
    }

    fn open_room(&mut self) {
        self.shell.open_stream(&opened(0));
        self.pass(10);
    }

    fn pass(&mut self, ms: u64) {
        let end_ms = self.shell.now_ms + ms;
        loop {
            let is_beat = |action: &mut Action| matches!(action, Action::SendDatagram { .. });
            for beat in self.shell.actions.extract_if(.., is_beat).collect::<Vec<_>>() {
                if let Action::SendDatagram { connection, .. } = beat
                    && self.alive == Some(connection)
                {
                    let ack = HeartbeatAck { number: 1, inbox_version: 0, presence_version: 0 };
                    self.shell.handle(Event::Datagram { connection, bytes: ack.to_frame().into() });
                }
            }
            let Some(wake_ms) = self.shell.client.next_wake_ms().filter(|wake_ms| *wake_ms <= end_ms) else { break };
            self.shell.now_ms = self.shell.now_ms.max(wake_ms);
            self.shell.handle(Event::Woke);
        }
        self.shell.now_ms = end_ms;
    }

    fn attempts(&self) -> Vec<Carrier> {
        self.shell.connections.iter().map(|(.., carrier)| *carrier).collect()
    }

    fn last(&self, wanted: Carrier) -> ConnectionId {
        self.shell.connections.iter().rfind(|(.., carrier)| *carrier == wanted).unwrap().0
    }

    fn node(&self, id: ConnectionId) -> &str {
        &self.shell.connections.iter().find(|(connection, ..)| *connection == id).unwrap().1
    }

    fn connect(&mut self, connection: ConnectionId) {
        self.connected.push(connection);
        self.shell.handle(Event::Connected { connection, early: None });
    }

    fn connect_early(&mut self, connection: ConnectionId, has_other_addresses: bool) {
        self.connected.push(connection);
        self.shell.handle(Event::Connected { connection, early: Some(Early { has_other_addresses }) });
    }

    fn control(&mut self, id: ConnectionId, message: &impl Message) {
        let mut streams = self.shell.streams.iter();
        let control =
            streams.rfind(|(_, (connection, _, kind))| *connection == id && *kind == Some(StreamType::Control));
        self.shell.handle(Event::Received { stream: *control.unwrap().0, bytes: message.to_frame().into() });
    }

    fn welcome(&mut self, id: ConnectionId, others: &[&str]) {
        self.control(id, &welcome(others));
        self.alive = Some(id);
    }

    fn fail(&mut self, connection: ConnectionId) {
        self.lost.push(connection);
        self.shell.handle(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
    }

    fn close(&mut self, connection: ConnectionId, code: ErrorCode) {
        self.lost.push(connection);
        self.shell.handle(Event::ConnectionLost { connection, code, by_peer: true });
    }

    fn is_disconnected(&self, id: ConnectionId) -> bool {
        let is_it = |action: &Action| matches!(action, Action::Disconnect { connection, .. } if *connection == id);
        self.shell.actions.iter().any(is_it)
    }

    /// Returns the connections and attempts that have not ended.
    fn open(&self) -> Vec<(ConnectionId, Carrier)> {
        let all = self.shell.connections.iter().map(|(id, _, _, carrier)| (*id, *carrier));
        all.filter(|(id, _)| !self.lost.contains(id) && !self.is_disconnected(*id)).collect()
    }

    /// Takes the next step of a connection that works.
    fn proceed(&mut self, id: ConnectionId) {
        if !self.connected.contains(&id) {
            self.connect(id);
        } else if self.session() != Some(id) {
            self.welcome(id, &["a", "b"]);
        }
    }

    fn hellos(&self) -> usize {
        self.shell.up.iter().filter(|(_, frame)| matches!(frame, Up::Control(ControlUp::Hello(_)))).count()
    }

    /// Returns the states since the last call.
    fn states(&mut self) -> Vec<ConnectionState> {
        let states = self.shell.actions.extract_if(.., |action| matches!(action, Action::Connection(_)));
        states.filter_map(|action| if let Action::Connection(state) = action { Some(state) } else { None }).collect()
    }

    /// Returns the networks without UDP that were stored last, since the last call.
    fn stored(&mut self) -> Option<Vec<String>> {
        let mut stored = None;
        while !self.shell.writes.is_empty() {
            for change in self.shell.writes.remove(0).iter() {
                if let Change::Fact(Fact::NetworksWithoutUdp(networks)) = change {
                    stored = Some(networks.clone());
                }
            }
            self.shell.handle(Event::Stored(Ok(())));
        }
        stored
    }

    /// Posts a message that the server does not answer, and no heartbeat either.
    fn post_into_silence(&mut self) {
        self.alive = None;
        self.shell.command(1, hello());
        self.shell.store();
    }

    fn session(&self) -> Option<ConnectionId> {
        self.shell.client.session_id()
    }
}

fn hotel() -> Vec<String> {
    vec!["hotel".to_owned()]
}

#[test]
fn a_prompt_welcome_over_quic_needs_no_websocket() {
    let (mut device, quic) = Device::on_quic(&[]);
    device.pass(3_600_000);
    assert_eq!((device.attempts(), device.session(), device.stored()), (vec![Quic], Some(quic), None));
    assert!(matches!(device.states().last(), Some(ConnectionState::Connected { carrier: Quic, .. })));
}

#[test]
fn the_websocket_begins_after_500_ms_even_with_early_data() {
    for is_early in [false, true] {
        let mut device = Device::start();
        if is_early {
            device.connect_early(device.last(Quic), false);
        }
        device.pass(499);
        assert_eq!(device.attempts(), [Quic]);
        device.pass(1);
        assert_eq!(device.attempts(), [Quic, WebSocket]);
    }
}

#[test]
fn the_websocket_begins_at_once_when_quic_fails() {
    let mut device = Device::start();
    device.fail(device.last(Quic));
    assert_eq!(device.attempts(), [Quic, WebSocket]);
    assert_eq!(device.states(), [ConnectionState::Connecting], "the attempt goes on");
}

#[test]
fn the_websocket_begins_at_once_only_on_a_network_without_udp() {
    assert_eq!(Device::with(Carriers::Both, &["train", "hotel"]).attempts(), [Quic, WebSocket]);
    assert_eq!(Device::with(Carriers::Both, &["train"]).attempts(), [Quic]);
}

#[test]
fn a_shell_with_one_carrier_is_never_asked_for_the_other() {
    for carrier in [Quic, WebSocket] {
        let mut device = Device::with(Carriers::Only(carrier), &["hotel"]);
        device.pass(2_000);
        device.connect(device.last(carrier));
        device.welcome(device.last(carrier), &[]);
        device.pass(2 * QUIC_RETRY_MS);
        assert_eq!(device.attempts(), [carrier]);
        device.alive = None;
        device.pass(60_000);
        assert!(device.attempts().len() > 1 && device.attempts().iter().all(|tried| *tried == carrier));
    }
}

#[test]
fn a_refusal_over_quic_is_not_repeated_over_a_websocket() {
    let mut device = Device::with(Carriers::Both, &["hotel"]);
    device.close(device.last(Quic), ErrorCode::Busy);
    assert!(device.is_disconnected(device.last(WebSocket)));
    assert!(matches!(device.states().last(), Some(ConnectionState::Disconnected { code: ErrorCode::Busy, .. })));
}

#[test]
fn a_welcome_over_quic_ends_the_race() {
    let mut device = Device::start();
    device.pass(500);
    let quic = device.last(Quic);
    let websocket = device.last(WebSocket);
    device.connect(quic);
    device.welcome(quic, &[]);
    assert!(device.is_disconnected(websocket));
    device.connect(websocket);
    assert_eq!((device.session(), device.hellos()), (Some(quic), 1));
}

#[test]
fn udp_that_ends_after_the_handshake_loses_the_race() {
    let mut device = Device::start();
    let quic = device.last(Quic);
    device.connect(quic);
    device.pass(999);
    assert_eq!(device.attempts(), [Quic]);
    device.pass(1);
    let websocket = device.last(WebSocket);
    device.connect(websocket);
    assert!(device.is_disconnected(quic));
    // A late `Welcome` belongs to a session that the second `Hello` replaces.
    device.welcome(quic, &[]);
    assert_eq!(device.session(), None);
    device.welcome(websocket, &[]);
    assert!(matches!(device.states().last(), Some(ConnectionState::Connected { carrier: WebSocket, .. })));
}

#[test]
fn the_whole_first_flight_is_repeated_on_the_websocket() {
    let mut device = Device::start();
    device.connect_early(device.last(Quic), false);
    device.pass(500);
    let websocket = device.last(WebSocket);
    device.connect(websocket);
    let streams = device.shell.streams.values().filter(|(connection, ..)| *connection == websocket);
    let kinds: Vec<_> = streams.filter_map(|(.., kind)| *kind).collect();
    assert_eq!(kinds, [StreamType::Control, StreamType::Inbox, StreamType::Conversation]);
}

#[test]
fn the_race_goes_on_while_quic_tries_other_addresses() {
    let mut device = Device::start();
    device.connect_early(device.last(Quic), true);
    device.pass(1_600);
    assert_eq!(device.attempts(), [Quic, WebSocket, Quic]);
    device.connect(device.last(WebSocket));
    assert!(device.is_disconnected(device.last(Quic)));
}

#[test]
fn slow_quic_wins_where_tcp_is_blocked() {
    let mut device = Device::start();
    device.pass(500);
    device.fail(device.last(WebSocket));
    device.pass(8_000);
    let quic = device.last(Quic);
    device.connect(quic);
    device.welcome(quic, &[]);
    assert_eq!((device.attempts(), device.session()), (vec![Quic, WebSocket], Some(quic)));
}

#[test]
fn a_failed_websocket_is_soon_repeated_on_a_network_without_udp() {
    let mut device = Device::with(Carriers::Both, &["hotel"]);
    device.fail(device.last(WebSocket));
    device.pass(3_250);
    assert_eq!(device.attempts(), [Quic, WebSocket, Quic, WebSocket]);
}

#[test]
fn no_network_at_all_is_not_remembered() {
    let mut device = Device::start();
    device.pass(60_000);
    assert!(device.states().iter().any(|state| matches!(state, ConnectionState::Disconnected { .. })));
    assert_eq!(device.stored(), None);
}

#[test]
fn slow_quic_gets_the_session_back_and_is_not_remembered() {
    let (mut device, websocket) = Device::on_websocket(&[]);
    let quic = device.last(Quic);
    assert!(!device.shell.connections.last().unwrap().2, "early data would send `Hello` on an unproven path");
    device.pass(8_000);
    device.states();
    device.connect(quic);
    assert!(device.session() == Some(websocket) && !device.is_disconnected(websocket));
    device.welcome(quic, &[]);
    assert!(device.is_disconnected(websocket));
    assert!(matches!(device.states()[..], [ConnectionState::Connected { carrier: Quic, .. }]));
    assert_eq!(device.stored(), Some(vec![]));
}

#[test]
fn a_short_process_tells_the_next_one_that_quic_had_no_answer() {
    for has_answer in [false, true] {
        let mut device = Device::start();
        if has_answer {
            device.shell.handle(Event::Reached { connection: device.last(Quic) });
        }
        device.pass(500);
        device.connect(device.last(WebSocket));
        assert_eq!(device.stored(), (!has_answer).then(hotel));
    }
}

#[test]
fn a_failed_try_of_quic_is_remembered_and_leaves_the_session_alone() {
    let (mut device, websocket) = Device::on_websocket(&[]);
    device.states();
    device.pass(10_000);
    assert_eq!(device.stored(), Some(hotel()));
    assert_eq!((device.session(), device.states(), device.hellos()), (Some(websocket), vec![], 1));
}

#[test]
fn a_try_that_the_server_refuses_proves_that_udp_works() {
    let (mut device, websocket) = Device::on_websocket(&[]);
    device.close(device.last(Quic), ErrorCode::Unavailable);
    assert_eq!((device.stored(), device.session()), (Some(vec![]), Some(websocket)));
}

#[test]
fn tries_of_quic_follow_after_five_minutes_and_then_double() {
    let (mut device, _) = Device::on_websocket(&[]);
    for minutes in [5, 10, 20, 40, 80, 80] {
        device.fail(device.last(Quic));
        let attempts = device.attempts().len();
        device.pass(minutes * 60_000 - 1);
        assert_eq!(device.attempts().len(), attempts);
        device.pass(1);
        assert_eq!(device.attempts()[attempts..], [Quic]);
    }
}

#[test]
fn only_the_first_try_of_quic_is_long() {
    let (mut device, _) = Device::on_websocket(&[]);
    device.pass(9_000);
    assert!(!device.is_disconnected(device.last(Quic)));
    device.pass(QUIC_RETRY_MS + 3_000);
    assert!(device.attempts() == [Quic, WebSocket, Quic, Quic] && device.is_disconnected(device.last(Quic)));
}

#[test]
fn a_network_is_forgotten_when_quic_works_there() {
    let mut device = Device::with(Carriers::Both, &["hotel", "train"]);
    device.connect(device.last(Quic));
    device.welcome(device.last(Quic), &[]);
    assert_eq!(device.stored(), Some(vec!["train".to_owned()]));
}

#[test]
fn the_oldest_network_is_forgotten_at_the_limit() {
    let names: Vec<String> = (0..MAX_NETWORKS).map(|number| number.to_string()).collect();
    let mut device = Device::with(Carriers::Both, &names.iter().map(String::as_str).collect::<Vec<_>>());
    device.fail(device.last(Quic));
    device.connect(device.last(WebSocket));
    device.welcome(device.last(WebSocket), &[]);
    device.fail(device.last(Quic));
    assert_eq!(device.stored(), Some([&hotel(), &names[..MAX_NETWORKS - 1]].concat()));
}

#[test]
fn an_unanswered_post_is_sent_again_after_the_move_to_quic() {
    let (mut device, _) = Device::on_websocket(&[]);
    device.post_into_silence();
    let quic = device.last(Quic);
    device.connect(quic);
    assert_eq!(device.shell.posts(), 1);
    device.welcome(quic, &[]);
    device.open_room();
    assert_eq!(device.shell.posts(), 2);
}

#[test]
fn a_try_that_replaces_the_session_and_then_dies_falls_back_at_once() {
    let (mut device, websocket) = Device::on_websocket(&[]);
    device.connect(device.last(Quic));
    device.close(websocket, ErrorCode::Replaced);
    device.pass(500);
    let next = device.last(WebSocket);
    device.connect(next);
    device.welcome(next, &[]);
    let attempts = device.attempts();
    device.pass(QUIC_RETRY_MS - 1_000);
    assert_eq!((device.session(), device.attempts(), device.stored()), (Some(next), attempts, Some(hotel())));
}

#[test]
fn a_session_that_a_late_hello_of_its_own_replaces_returns_soon() {
    let (mut device, websocket) = Device::on_websocket(&[]);
    device.connect(device.last(Quic));
    device.pass(10_000);
    device.close(websocket, ErrorCode::Replaced);
    assert!(matches!(device.states().last(), Some(ConnectionState::Disconnected { retry_in_ms: ..1_000, .. })));
}

#[test]
fn a_session_that_another_program_replaces_waits_despite_a_try() {
    let (mut device, websocket) = Device::on_websocket(&[]);
    device.close(websocket, ErrorCode::Replaced);
    assert!(device.is_disconnected(device.last(Quic)));
    assert!(matches!(device.states().last(), Some(ConnectionState::Disconnected { retry_in_ms: 5_000.., .. })));
}

#[test]
fn udp_that_ends_during_a_session_moves_it_to_a_websocket() {
    let (mut device, quic) = Device::on_quic(&[]);
    device.post_into_silence();
    device.states();
    device.pass(1_000);
    let websocket = device.last(WebSocket);
    device.connect(websocket);
    device.welcome(websocket, &[]);
    device.open_room();
    assert!(device.is_disconnected(quic));
    assert!(matches!(device.states()[..], [ConnectionState::Connected { carrier: WebSocket, .. }]));
    assert_eq!(device.shell.posts(), 2);
}

#[test]
fn a_slow_node_that_answers_heartbeats_keeps_its_session_on_quic() {
    let (mut device, quic) = Device::on_quic(&[]);
    device.post_into_silence();
    device.pass(1_000);
    device.alive = Some(quic);
    device.pass(1_000);
    assert!(device.is_disconnected(device.last(WebSocket)));
    device.connect(device.last(WebSocket));
    assert_eq!((device.session(), device.hellos()), (Some(quic), 1));
}

#[test]
fn after_hello_on_the_same_node_a_late_answer_does_not_stop_the_move() {
    let (mut device, quic) = Device::on_quic(&[]);
    device.post_into_silence();
    device.pass(1_000);
    let websocket = device.last(WebSocket);
    device.connect(websocket);
    device.alive = Some(quic);
    device.pass(2_000);
    device.welcome(websocket, &[]);
    assert_eq!(device.session(), Some(websocket));
}

#[test]
fn another_node_is_raced_too_when_the_session_is_silent() {
    let (mut device, _) = Device::on_quic(&["b"]);
    device.post_into_silence();
    device.pass(1_500);
    let websocket = device.last(WebSocket);
    assert_eq!((device.node(device.last(Quic)), device.node(websocket)), ("b", "b"));
    device.connect(websocket);
    device.welcome(websocket, &["a"]);
    assert_eq!(device.session(), Some(websocket));
}

#[test]
fn a_post_that_waits_for_its_conversation_also_starts_the_race() {
    let mut device = Device::start();
    let quic = device.last(Quic);
    device.connect(quic);
    device.welcome(quic, &[]);
    device.pass(10);
    device.post_into_silence();
    device.pass(1_600);
    assert!(device.attempts().contains(&WebSocket));
}

#[test]
fn quic_that_dies_soon_after_each_welcome_is_not_tried_in_a_loop() {
    let (mut device, _) = Device::on_websocket(&[]);
    device.connect(device.last(Quic));
    device.welcome(device.last(Quic), &[]);
    device.alive = None;
    device.pass(2_000);
    device.connect(device.last(WebSocket));
    device.welcome(device.last(WebSocket), &[]);
    device.pass(QUIC_RETRY_MS - 3_000);
    assert_eq!((device.attempts(), device.stored()), (vec![Quic, WebSocket, Quic, WebSocket], Some(hotel())));
}

#[test]
fn a_long_session_on_quic_resets_the_interval() {
    let (mut device, _) = Device::on_websocket(&[]);
    device.connect(device.last(Quic));
    device.welcome(device.last(Quic), &[]);
    device.open_room();
    device.pass(30_000);
    device.post_into_silence();
    device.pass(1_000);
    device.connect(device.last(WebSocket));
    device.welcome(device.last(WebSocket), &[]);
    assert_eq!((device.attempts().last(), device.stored()), (Some(&Quic), None));
}

#[test]
fn a_new_network_gets_a_new_race_before_the_websocket_ends() {
    let (mut device, old) = Device::on_websocket(&[]);
    let tried = device.last(Quic);
    device.shell.command(0, Command::SetNetwork("home".to_owned()));
    device.shell.command(0, Command::NetworkChanged);
    assert!(device.is_disconnected(tried) && device.last(Quic) != tried);
    device.pass(500);
    let new = device.last(WebSocket);
    device.connect(new);
    assert!(!device.is_disconnected(old));
    device.welcome(new, &[]);
    assert_eq!((device.session(), device.stored()), (Some(new), None));
}

#[test]
fn a_new_network_replaces_a_websocket_but_not_a_quic_connection() {
    for (carrier, attempts) in [(Quic, 2), (WebSocket, 3)] {
        let mut device = Device::with(Carriers::Only(carrier), &[]);
        device.shell.command(0, Command::NetworkChanged);
        assert_eq!(device.attempts().len(), 2, "no handshake can move");
        device.connect(device.last(carrier));
        device.welcome(device.last(carrier), &[]);
        device.shell.command(0, Command::NetworkChanged);
        assert_eq!(device.attempts().len(), attempts);
    }
}

#[test]
fn a_websocket_whose_node_has_died_during_a_change_moves_on_soon() {
    let (mut device, old) = Device::on_websocket(&["b"]);
    device.alive = None;
    device.shell.command(0, Command::NetworkChanged);
    assert_ne!(device.last(WebSocket), old, "it needs no head start for QUIC");
    device.fail(device.last(WebSocket));
    device.pass(500);
    assert_eq!(device.node(device.last(WebSocket)), "b");
}

#[test]
fn a_silent_session_is_asked_more_often_than_a_websocket_needs_to_connect() {
    let (mut device, quic) = Device::on_quic(&[]);
    device.post_into_silence();
    device.pass(1_500);
    let websocket = device.last(WebSocket);
    device.alive = Some(quic);
    device.pass(125);
    assert!(device.is_disconnected(websocket) && device.session() == Some(quic));
}

#[test]
fn a_leaving_node_ends_a_try_of_quic() {
    let (mut device, websocket) = Device::on_websocket(&["b"]);
    let tried = device.last(Quic);
    let alternatives = alternatives(&["b"]).into();
    device.control(websocket, &GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives });
    device.pass(500);
    assert!(device.is_disconnected(tried));
    assert_eq!((device.node(device.last(Quic)), device.node(device.last(WebSocket))), ("b", "b"));
}

#[test]
fn a_try_of_quic_does_not_delay_the_move_from_a_silent_node() {
    let (mut device, _) = Device::on_websocket(&["b"]);
    device.post_into_silence();
    device.pass(1_500);
    assert_eq!(device.node(device.last(WebSocket)), "b");
}

#[test]
fn a_pause_or_the_end_closes_both_sides_of_a_race() {
    for command in [Command::Pause, Command::Close] {
        let mut device = Device::with(Carriers::Both, &["hotel"]);
        device.shell.command(1, command);
        device.shell.store();
        device.pass(60_000);
        assert!(device.is_disconnected(device.last(Quic)) && device.is_disconnected(device.last(WebSocket)));
        assert_eq!(device.attempts().len(), 2);
    }
}

proptest! {
    #[test]
    fn any_history_ends_with_one_session_on_the_carrier_that_works(
        steps in prop::collection::vec((0..12_u8, 0..4_usize, 0..3_000_u64), 0..60),
        works in prop::sample::select(vec![Quic, WebSocket]),
    ) {
        let mut device = Device::start();
        for (step, index, ms) in steps {
            let open = device.open();
            prop_assert!(open.len() <= 4, "{open:?}");
            match (step, open.get(index % open.len().max(1)).copied()) {
                (0..=3, Some((id, _))) => device.proceed(id),
                (4, Some((id, Quic))) if !device.connected.contains(&id) => device.connect_early(id, ms % 2 == 0),
                (5, Some((id, _))) => device.fail(id),
                (6, Some((id, _))) => device.close(id, ErrorCode::Replaced),
                (7, Some((id, _))) if device.connected.contains(&id) && device.session() == Some(id) => {
                    let alternatives = alternatives(&["b", "a"]).into();
                    device.control(id, &GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives });
                }
                (8, _) => device.shell.command(0, Command::NetworkChanged),
                (9, _) => device.alive = None,
                _ => device.pass(ms),
            }
        }
        // One minute: the longest wait, and the time to find a dead session.
        for _ in 0..600 {
            while let Some((id, _)) =
                device.open().into_iter().find(|(id, carrier)| *carrier == works && device.session() != Some(*id))
            {
                device.proceed(id);
            }
            device.alive = device.open().into_iter().find(|(_, carrier)| *carrier == works).map(|(id, _)| id);
            device.pass(100);
        }
        prop_assert_eq!(device.open(), [(device.session().unwrap(), works)]);
    }
}
