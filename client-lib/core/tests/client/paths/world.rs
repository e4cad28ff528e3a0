//! A client, its nodes, and one link that all of their packets share.

use std::collections::BTreeMap;
use std::mem::take;

use bytes::Bytes;
use rove_client_core::client::{Action, Client, Command, ConnectionId, Event, Options, StreamId};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::connection::probe::PROBE_ANSWER_MS;
use rove_client_core::error::Outage;
use rove_client_core::requests::reconnect::CAP_MS;
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::Carrier::{self, Quic, WebSocket};
use rove_client_core::types::ConnectionState;
use rove_protocol::message::{ControlUp, ConversationUp, InboxSynced, Message as _};
use rove_protocol::registry::{ErrorCode, StreamType};

use super::transport::{Channel, PACKET, Packet};
use super::{Device, Path, Tcp};
use crate::room::{Room, heartbeat_ack};
use crate::shell::{ROOM, Shell, Up, welcome};

const UP: usize = 0;
const DOWN: usize = 1;
const HEADER: usize = 50;
/// The size of a record of TLS. The receiver sees none of it before its end.
const RECORD: usize = 16_384;

enum Item {
    /// A flight of the handshake.
    Flight(usize),
    Frame(StreamId, Up),
    InboxOpen(StreamId),
    Heartbeat(Bytes),
    Event(Event),
}

enum Arrival {
    /// A packet in a direction, with its number and the time when it was sent.
    Packet(ConnectionId, usize, usize, u64),
    Acknowledgement(ConnectionId, usize, usize, u64),
    Item(ConnectionId, Item),
    /// A probe of a node, with its answer and its deadline.
    Probe(Event, u64),
    Event(Event),
}

struct Flow {
    node: String,
    carrier: Carrier,
    network: u64,
    channels: [Channel<Item>; 2],
    has_hello: bool,
    is_replaced: bool,
    room: Option<StreamId>,
}

pub(super) struct World {
    pub(super) shell: Shell,
    pub(super) path: Path,
    pub(super) room: Room,
    pub(super) hellos: usize,
    /// A change of this number ends the connections that cannot move.
    pub(super) network: u64,
    device: Device,
    nodes: &'static [&'static str],
    /// When the queue of each direction is empty.
    free_ms: [u64; 2],
    flows: BTreeMap<ConnectionId, Flow>,
    arrivals: BTreeMap<(u64, u64), Arrival>,
    count: u64,
}

impl World {
    pub(super) fn new(device: Device, nodes: &'static [&'static str], path: Path) -> Self {
        let carriers = if device == Device::Node { Carriers::Only(WebSocket) } else { Carriers::Both };
        let foreground = device != Device::Hidden;
        let options = |options| Options { foreground, max_backoff_ms: CAP_MS, outbox_posts: 100, ..options };
        let mut shell =
            Shell::around(|old, loaded| Client::new(options(old), loaded), nodes, Loaded::default(), carriers);
        shell.checks_updates = false;
        let in_browser = (device == Device::Browser).then_some(Command::InBrowser);
        for command in in_browser.into_iter().chain([Command::Start, Command::Open(ROOM)]) {
            shell.command(0, command);
        }
        let (room, flows, arrivals) = Default::default();
        Self { shell, path, room, hellos: 0, network: 0, device, nodes, free_ms: [0; 2], flows, arrivals, count: 0 }
    }

    fn at(&mut self, at_ms: u64, arrival: Arrival) {
        self.count += 1;
        self.arrivals.insert((at_ms, self.count), arrival);
    }

    /// Returns when a packet arrives, unless the queue is full.
    fn travel(&mut self, direction: usize, bytes: usize) -> Option<u64> {
        let begin_ms = self.free_ms[direction].max(self.shell.now_ms);
        (begin_ms <= self.shell.now_ms + self.path.queue_ms).then(|| {
            self.free_ms[direction] = begin_ms + (bytes + HEADER) as u64 * 8 / self.path.kbit_per_s;
            self.free_ms[direction] + self.path.round_trip_ms / 2
        })
    }

    fn passes(&self, node: &str, carrier: Carrier) -> bool {
        self.path.dead != Some(node) && if carrier == Quic { self.path.has_udp } else { self.path.has_tcp() }
    }

    /// Sends a packet of a connection. A packet of the client fills the link also if it is dropped.
    fn send(&mut self, id: ConnectionId, direction: usize, bytes: usize, arrival: Arrival) {
        let Some(flow) = self.flows.get_mut(&id) else { return };
        if direction == UP && flow.carrier == Quic && flow.has_hello && self.device != Device::Browser {
            flow.network = self.network;
        }
        let flow = &self.flows[&id];
        let passes = self.passes(&flow.node, flow.carrier);
        if flow.network == self.network
            && (passes || direction == UP)
            && let Some(at_ms) = self.travel(direction, bytes)
            && passes
        {
            self.at(at_ms, arrival);
        }
    }

    fn send_packets(&mut self, id: ConnectionId, direction: usize, packets: Vec<Packet>) {
        for (number, bytes) in packets {
            self.send(id, direction, bytes, Arrival::Packet(id, direction, number, self.shell.now_ms));
        }
    }

    fn push(&mut self, id: ConnectionId, direction: usize, bytes: usize, item: Item) {
        if let Some(flow) = self.flows.get_mut(&id) {
            flow.channels[direction].push(bytes, item);
        }
    }

    fn datagram(&mut self, id: ConnectionId, direction: usize, item: Item) {
        match self.flows.get(&id).map(|flow| flow.carrier) {
            Some(Quic) => self.send(id, direction, 10, Arrival::Item(id, item)),
            _ => self.push(id, direction, 40, item),
        }
    }

    fn put(&mut self, stream: StreamId, frame: &[u8]) {
        let id = self.shell.streams[&stream].0;
        for piece in frame.chunks(if self.flows[&id].carrier == Quic { PACKET } else { RECORD }) {
            self.push(id, DOWN, piece.len(), Item::Event(Event::Received { stream, bytes: piece.to_vec().into() }));
        }
    }

    fn publish(&mut self, frame: &[u8], except: Option<StreamId>) {
        let streams: Vec<_> = self.flows.values().filter_map(|flow| flow.room).collect();
        for stream in streams.into_iter().filter(|stream| Some(*stream) != except) {
            self.put(stream, frame);
        }
    }

    /// Lets another member post.
    pub(super) fn append(&mut self, bytes: usize) {
        let event = self.room.next_event(self.shell.now_ms, bytes);
        self.publish(&event.to_frame(), None);
        self.room.log.push(event);
    }

    /// Sends a flight of a handshake, with a chain of certificates, or reports its end.
    fn shake(&mut self, connection: ConnectionId, flight: usize) {
        let is_browser = self.device == Device::Browser;
        let sizes: &[usize] = match (self.flows[&connection].carrier, is_browser) {
            (Quic, false) => &[1_200, 3_600],
            (Quic, true) => &[2_400, 3_600, 1_200, 200],
            (WebSocket, false) => &[10, 10, 300, 3_600, 400, 200],
            (WebSocket, true) => &[10, 10, 1_800, 3_600, 700, 200],
        };
        let has_tcp_at = if self.path.tcp == Tcp::Proxy { 0 } else { 2 };
        let is_step = if sizes.len() == 2 { flight == 2 } else { flight == has_tcp_at || flight == 4 };
        if is_step && !is_browser {
            self.at(self.shell.now_ms, Arrival::Item(connection, Item::Event(Event::Reached { connection })));
        }
        if let Some(bytes) = sizes.get(flight) {
            return self.push(connection, flight % 2, *bytes, Item::Flight(flight));
        }
        self.at(
            self.shell.now_ms,
            Arrival::Item(connection, Item::Event(Event::Connected { connection, early: None })),
        );
    }

    fn connect(&mut self, connection: ConnectionId, node: String, carrier: Carrier) {
        let outage = match self.path.tcp {
            Tcp::Portal => Some(Outage::certificate(&node, "unknown issuer", None)),
            Tcp::Status(status) => Some(Outage::websocket_refused(status)),
            Tcp::Closed => Some(Outage::port_closed(&node)),
            Tcp::Open | Tcp::Proxy | Tcp::Silent => None,
        };
        let network = self.network;
        let channels = [Channel::new(), Channel::new()];
        let flow = Flow { node, carrier, network, channels, has_hello: false, is_replaced: false, room: None };
        self.flows.insert(connection, flow);
        let Some(outage) = outage else { return self.shake(connection, 0) };
        if carrier != WebSocket {
            return self.shake(connection, 0);
        }
        let lost = Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false };
        for event in [Event::Outage { connection, outage }, lost] {
            self.at(self.shell.now_ms + 20, Arrival::Item(connection, Item::Event(event)));
        }
    }

    fn serve(&mut self, id: ConnectionId, stream: StreamId, frame: Up) {
        if matches!(frame, Up::Control(ControlUp::Hello(_))) {
            self.hellos += 1;
            let node = self.flows[&id].node.clone();
            for (connection, older) in self.flows.iter_mut().filter(|(_, flow)| flow.has_hello && flow.node == node) {
                let lost = Event::ConnectionLost { connection: *connection, code: ErrorCode::Replaced, by_peer: true };
                older.channels[DOWN].push(30, Item::Event(lost));
                (older.is_replaced, older.room) = (true, None);
            }
            self.flows.get_mut(&id).unwrap().has_hello = true;
            self.put(stream, &welcome(self.nodes).to_frame());
        }
        let is_open = matches!(frame, Up::Conversation(ConversationUp::Open(_)));
        if is_open {
            self.flows.get_mut(&id).unwrap().room = Some(stream);
        }
        for (bytes, is_event) in self.room.answer(frame, self.shell.now_ms) {
            self.put(stream, &bytes);
            if is_event && !is_open {
                self.publish(&bytes, Some(stream));
            }
        }
    }

    fn deliver(&mut self, id: ConnectionId, item: Item) {
        let Some(flow) = self.flows.get(&id) else { return };
        match item {
            Item::Event(event) => {
                if matches!(event, Event::ConnectionLost { .. }) {
                    self.flows.remove(&id);
                }
                self.shell.handle(event);
                self.carry_out();
            }
            _ if flow.is_replaced => {}
            Item::Flight(flight) => self.shake(id, flight + 1),
            Item::Frame(stream, frame) => self.serve(id, stream, frame),
            Item::InboxOpen(stream) => self.put(stream, &InboxSynced { version: 0 }.to_frame()),
            Item::Heartbeat(bytes) => {
                self.datagram(id, DOWN, Item::Event(Event::Datagram { connection: id, bytes: heartbeat_ack(bytes) }));
            }
        }
    }

    fn arrive(&mut self, arrival: Arrival) {
        match arrival {
            Arrival::Packet(id, direction, number, sent_ms) => {
                self.send(id, 1 - direction, 0, Arrival::Acknowledgement(id, direction, number, sent_ms));
                let Some(flow) = self.flows.get_mut(&id) else { return };
                for item in flow.channels[direction].receive(number) {
                    self.deliver(id, item);
                }
            }
            Arrival::Acknowledgement(id, direction, number, sent_ms) => {
                let Some(flow) = self.flows.get_mut(&id) else { return };
                let lost = flow.channels[direction].acknowledged(number, sent_ms, self.shell.now_ms);
                self.send_packets(id, direction, lost);
            }
            Arrival::Item(id, item) => self.deliver(id, item),
            Arrival::Probe(answer, deadline_ms) => {
                if let Some(at_ms) = self.travel(DOWN, 30).filter(|at_ms| *at_ms < deadline_ms) {
                    self.at(at_ms, Arrival::Event(answer));
                }
            }
            Arrival::Event(event) => self.shell.handle(event),
        }
    }

    /// A browser probes with a request. Other shells take any TCP connection for an answer.
    fn probe(&mut self, node: &str, carrier: Carrier, answer: Event) {
        let is_browser = self.device == Device::Browser;
        let carrier = if is_browser { WebSocket } else { carrier };
        if carrier == WebSocket && !is_browser && matches!(self.path.tcp, Tcp::Proxy | Tcp::Portal | Tcp::Status(_)) {
            return self.at(self.shell.now_ms + 5, Arrival::Event(answer));
        }
        let arrival_ms = self.travel(UP, if carrier == Quic { PACKET } else { 100 });
        if let Some(at_ms) = arrival_ms
            && self.passes(node, carrier)
        {
            self.at(at_ms, Arrival::Probe(answer, self.shell.now_ms + PROBE_ANSWER_MS));
        }
    }

    fn carry_out(&mut self) {
        self.shell.store();
        for (id, node, _, carrier) in take(&mut self.shell.connections) {
            self.connect(id, node, carrier);
        }
        for (stream, frame) in take(&mut self.shell.up) {
            let body = if let Up::Conversation(ConversationUp::Post(post)) = &frame { post.body.len() } else { 0 };
            self.push(self.shell.streams[&stream].0, UP, 40 + body, Item::Frame(stream, frame));
        }
        if !take(&mut self.shell.inboxes).is_empty() {
            let stream = self.shell.stream(StreamType::Inbox);
            self.push(self.shell.streams[&stream].0, UP, 10, Item::InboxOpen(stream));
        }
        for action in take(&mut self.shell.actions) {
            match action {
                Action::SendDatagram { connection, bytes } => self.datagram(connection, UP, Item::Heartbeat(bytes)),
                Action::Probe { id, node, carrier } => {
                    self.probe(&node.clone(), carrier, Event::ProbeAnswered { id, node });
                }
                Action::Disconnect { connection, .. } => _ = self.flows.remove(&connection),
                Action::Connection(ConnectionState::Closed { code }) => panic!("the client was closed: {code}"),
                _ => {}
            }
        }
        let directions: Vec<_> = self.flows.keys().flat_map(|id| [(*id, UP), (*id, DOWN)]).collect();
        for (id, direction) in directions {
            let packets = self.flows.get_mut(&id).unwrap().channels[direction].poll(self.shell.now_ms);
            self.send_packets(id, direction, packets);
        }
    }

    /// Handles the next event before `end_ms`. Returns false if there is none.
    pub(super) fn step(&mut self, end_ms: u64) -> bool {
        self.carry_out();
        let arrival_ms = self.arrivals.keys().next().map(|key| key.0);
        let wake_ms = self.shell.client.next_wake_ms();
        let repeats = self.flows.values().flat_map(|flow| &flow.channels).filter_map(Channel::repeat_ms);
        let next_ms = repeats.chain(arrival_ms).chain(wake_ms).min().unwrap_or(u64::MAX);
        self.shell.now_ms = next_ms.clamp(self.shell.now_ms, end_ms);
        if next_ms > end_ms {
            return false;
        }
        if arrival_ms == Some(next_ms) {
            let (_, arrival) = self.arrivals.pop_first().unwrap();
            self.arrive(arrival);
        } else if wake_ms == Some(next_ms) {
            self.shell.handle(Event::Woke);
        }
        true
    }
}
