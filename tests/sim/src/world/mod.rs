//! The simulated world: nodes, the network between them, clients, and time. It handles one event
//! after the other.

mod client_connections;
mod clocks;
mod deletions;
mod ending;
mod faults;
mod gates;
mod joining;
mod lasting;
mod lists;
mod members;
mod ordered;
mod side_groups;
mod spread;
mod stops;
mod truth;

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hash;
use std::sync::Arc;

use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::placement::DIRECTORY;
use rove_protocol::ids::{ConversationId, NodeId, PartitionId, Seq};
use xxhash_rust::xxh3::Xxh3;

use crate::actions::ActionLog;
use crate::checker::{Checker, Violation};
use crate::client::{Client, Reader};
use crate::disk::Crash;
use crate::faults::{Fault, Fired};
use crate::journal::{CallEnd, Journal, Record, Stamped};
use crate::nemesis::{Cure, Nemesis};
use crate::network::{Network, SERVER_IDLE_US};
use crate::node::{Action, Clocks, Context, DataDir, EPOCH_MS, Node, NodeEvent};
use crate::options::{Options, Plan};
use crate::rng::Rng;
use crate::wire::{SessionId, ToClient, ToNode};
use client_connections::{ClientConnection, clients};
use gates::Gates;
use lasting::Lasting;
use ordered::Item;
use spread::Spreading;
use truth::Truth;

/// How often connections, membership changes and gates are checked.
const LINKS_EVERY_US: u64 = 20_000;

/// The nodes of a new cluster start within this time.
const FIRST_START_US: u64 = 400_000;

/// The time to recover after the last fault: a few elections, and twice the longest backoff of a
/// client.
const HEAL_WITHIN_US: u64 = 30_000_000;

/// The same time if the history is spread, or after lasting faults: a filling replica repeats a
/// lost request after 30 s, and a node that was degraded waits before it is ready again.
const SLOWLY_HEALS_WITHIN_US: u64 = 2 * HEAL_WITHIN_US;

/// How long clients continue to post after the last fault, and after the last account was restored.
const POST_ON_US: u64 = 3_000_000;

#[derive(Debug)]
enum WorldEvent {
    /// An event for a node. If a boot is given, the event is dropped after the next restart.
    Node(NodeId, Option<u64>, NodeEvent),
    /// The arrival of a message on the connection with this epoch.
    Stream(NodeId, NodeId, u64, Item),
    /// A retry for messages that wait on a blocked path.
    Unblocked(NodeId, NodeId),
    Links,
    Restart(NodeId),
    /// The arrival of a member map.
    MapArrives(NodeId, Arc<MemberMap>),
    /// The disk of a node goes back to this copy.
    DiskGoesBack(NodeId, Box<DataDir>),
    Fault,
    Cure(Cure),
    SideGroups,
    Deletions,
    ClientWake(usize),
    ClientReceives(SessionId, ToClient),
    ClientLost(SessionId),
    NodeReceives(SessionId, ToNode),
    NodeLost(SessionId),
}

#[derive(Debug, Clone)]
pub struct Report {
    pub options: Options,
    pub violations: Vec<Violation>,
    pub fired: Fired,
    /// A hash of everything that happened, in order.
    pub trace: u64,
    pub events: u64,
    pub virtual_us: u64,
    pub acknowledged: u64,
    pub elections: u64,
    /// A description of the final state.
    pub end: String,
    /// The actions of the client cores, after [`World::keeping_actions`].
    pub actions: String,
}

pub struct World {
    options: Options,
    plan: Plan,
    rng: Rng,
    queue: crate::queue::Queue<WorldEvent>,
    nodes: Vec<Node>,
    network: Network,
    /// The newest member map; `change` is the membership change that the Raft groups have not
    /// completed.
    map: Arc<MemberMap>,
    change: Option<Fault>,
    /// The map that an operator has proposed, until the directory applies it.
    wanted: Option<MemberMap>,
    gates: Gates,
    spreading: Spreading,
    /// Empty unless the run spreads its history.
    truth: Truth,
    /// The node whose wall clock is wrong.
    wrong_clock: Option<NodeId>,
    /// The time of an operator's next attempt.
    again_us: u64,
    /// Messages that have arrived, but whose path is blocked.
    held: BTreeMap<(NodeId, NodeId), VecDeque<(u64, Item)>>,
    /// Events for suspended nodes.
    deferred: BTreeMap<NodeId, Vec<(Option<u64>, NodeEvent)>>,
    clients: Vec<Client>,
    reader: Option<Reader>,
    /// The newest seq of each conversation on any node.
    heads: BTreeMap<ConversationId, Seq>,
    client_connections: BTreeMap<SessionId, ClientConnection>,
    /// The number of side groups whose creation was requested.
    side_groups: u64,
    nemesis: Nemesis,
    fired: Fired,
    checker: Checker,
    journal: Option<Journal>,
    log: ActionLog,
    trace: Xxh3,
    next_name: u64,
    applied_anywhere: BTreeMap<PartitionId, u64>,
    /// Set from the moment at which no fault begins or ends any more, until all of them heal.
    lasting: Option<Lasting>,
    healed: bool,
    active: bool,
    events: u64,
    acknowledged: u64,
    elections: u64,
}

impl World {
    pub fn new(options: Options) -> Self {
        let mut rng = Rng::new(options.seed);
        let plan = Plan::of(&options, &mut rng);
        let clients = clients(&plan);
        let blank = gates::directory(&clients);
        let nodes: Vec<Node> = plan.nodes.iter().map(|id| Node::new(*id, &blank, options.bug)).collect();
        let mut world = Self {
            options,
            rng,
            queue: crate::queue::Queue::default(),
            map: members::founded(&nodes, &plan),
            nodes,
            network: Network::new(plan.latency_us),
            change: None,
            wanted: None,
            gates: Gates::default(),
            spreading: Spreading::default(),
            truth: Truth::default(),
            wrong_clock: None,
            again_us: 0,
            held: BTreeMap::new(),
            deferred: BTreeMap::new(),
            reader: plan.faults.has(Fault::Browsing).then(|| Reader::new(plan.clients)),
            heads: BTreeMap::new(),
            clients,
            client_connections: BTreeMap::new(),
            side_groups: 0,
            nemesis: Nemesis::new(plan.faults),
            fired: Fired::default(),
            checker: Checker::default(),
            journal: None,
            log: ActionLog::default(),
            trace: Xxh3::new(),
            next_name: 0,
            applied_anywhere: BTreeMap::new(),
            lasting: None,
            healed: false,
            active: true,
            events: 0,
            acknowledged: 0,
            elections: 0,
            plan,
        };
        world.network.distances_us = world.plan.distances_us;
        if world.plan.faults.has(Fault::Lasting) {
            world.network.idle_us = SERVER_IDLE_US;
        }
        for node in &mut world.nodes {
            node.clocks = Clocks::new(&mut world.rng);
        }
        for record in world.first_records() {
            world.record(record);
        }
        for at in 0..world.devices().count() {
            world.queue.after(world.rng.below(100_000), WorldEvent::ClientWake(at));
        }
        for &id in world.plan.founders {
            world.queue.after(world.rng.below(FIRST_START_US), WorldEvent::Restart(id));
        }
        world.queue.after(0, WorldEvent::Links);
        if world.plan.faults.has(Fault::SideGroups) || world.reader.is_some() {
            world.queue.after(FIRST_START_US, WorldEvent::SideGroups);
        }
        if world.plan.faults.has(Fault::Deletions) {
            world.queue.after(FIRST_START_US, WorldEvent::Deletions);
        }
        // Some faults happen while the cluster is formed.
        let first_fault = world.rng.below(1_000_000 + world.plan.fault_every_us);
        world.queue.after(first_fault, WorldEvent::Fault);
        world
    }

    /// Keeps the journal and returns it at the end of the run.
    #[must_use]
    pub fn keeping_journal(mut self) -> Self {
        let records = self.first_records().into_iter().map(|record| Stamped { at_us: 0, record }).collect();
        self.journal = Some(Journal { records });
        self
    }

    /// Keeps the actions of the client cores for the report.
    #[must_use]
    pub fn keeping_actions(mut self) -> Self {
        self.log = ActionLog::exact();
        self
    }

    fn first_records(&self) -> Vec<Record> {
        let mut records = vec![Record::Begins { time_ms: EPOCH_MS }];
        records.extend(self.clients.iter().map(Client::introduce));
        records
    }

    /// Runs to the end, first with faults and then without.
    pub fn run(mut self) -> (Report, Option<Journal>) {
        while self.events < self.plan.steps && !self.checker.has_failed() {
            self.step();
        }
        if self.plan.faults.has(Fault::Lasting) {
            self.demand_progress();
        }
        if !self.checker.has_failed() {
            self.heal();
            let begun_us = self.queue.now_us();
            let mut all_may_post_since = begun_us;
            let mut is_settled = false;
            let cursors: Vec<Seq> = self.clients.iter().map(Client::cursor).collect();
            while self.queue.now_us() < begun_us + self.heals_within_us() && !self.checker.has_failed() {
                // A client may still wait for its group, or for its next attempt to connect.
                let is_back = |(client, cursor): (&Client, &Seq)| client.cursor() > *cursor || self.has_left(client);
                if !self.gates.are_open() || !self.clients.iter().zip(&cursors).all(is_back) {
                    all_may_post_since = self.queue.now_us();
                }
                self.active = self.queue.now_us() < all_may_post_since + POST_ON_US;
                self.step();
                if !self.active && self.is_settled() {
                    self.record(Record::Settled);
                    is_settled = true;
                    break;
                }
            }
            if is_settled {
                self.record_holdings();
                self.record_lists();
            }
            self.read_everything();
        }
        let end = self.describe();
        let report = Report {
            end,
            actions: self.log.into_text(),
            options: self.options,
            violations: self.checker.finish(),
            fired: self.fired,
            trace: self.trace.digest(),
            events: self.events,
            virtual_us: self.queue.now_us(),
            acknowledged: self.acknowledged,
            elections: self.elections,
        };
        (report, self.journal)
    }

    fn heals_within_us(&self) -> u64 {
        if self.plan.is_spread || self.lasting.is_some() { SLOWLY_HEALS_WITHIN_US } else { HEAL_WITHIN_US }
    }

    fn record(&mut self, record: Record) {
        let at_us = self.queue.now_us();
        at_us.hash(&mut self.trace);
        record.hash(&mut self.trace);
        if matches!(record, Record::PostEnded { end: crate::journal::PostEnd::Posted(_), .. }) {
            self.acknowledged += 1;
        }
        if matches!(&record, Record::CallEnded { end: CallEnd::Shown(shown), .. } if shown.is_fetched) {
            self.fired.count(Fault::Browsing);
        }
        self.elections += u64::from(matches!(record, Record::Leads { .. }));
        self.checker.observe(at_us, &record);
        if let Some(journal) = &mut self.journal {
            journal.records.push(Stamped { at_us, record });
        }
    }

    fn step(&mut self) {
        let Some(happening) = self.queue.advance() else { return };
        self.events += 1;
        self.queue.now_us().hash(&mut self.trace);
        std::mem::discriminant(&happening).hash(&mut self.trace);
        match happening {
            WorldEvent::Node(node, boot, event) => self.deliver_event(node, boot, event),
            WorldEvent::Stream(from, to, epoch, item) => {
                self.held.entry((from, to)).or_default().push_back((epoch, item));
                self.deliver(from, to);
            }
            WorldEvent::Unblocked(from, to) => self.deliver(from, to),
            WorldEvent::Links => self.look_after_links(),
            WorldEvent::Restart(node) => self.restart(node),
            WorldEvent::MapArrives(node, map) if self.node(node).is_running() => self.receive_map(node, &map),
            // The map comes from a log, so a node that is down gets it later.
            WorldEvent::MapArrives(node, map) => {
                if self.is_present(node) && !self.node(node).quarantined {
                    self.queue.after(LINKS_EVERY_US, WorldEvent::MapArrives(node, map));
                }
            }
            WorldEvent::DiskGoesBack(node, copy) => self.go_back(node, *copy),
            WorldEvent::Fault => {
                if !self.healed && self.lasting.is_none() {
                    self.fault();
                    let every = self.plan.fault_every_us;
                    self.queue.after(every / 4 + self.rng.below(every * 3 / 2), WorldEvent::Fault);
                }
            }
            WorldEvent::Cure(cure) => {
                if !self.healed && self.may_end(cure) {
                    self.cure(cure);
                }
            }
            WorldEvent::SideGroups => self.change_side_groups(),
            WorldEvent::Deletions => self.delete_messages(),
            WorldEvent::ClientWake(at) => {
                // Replicas encode a row in the apply version at the end of their write. So the
                // bytes of a row that changes just before an upgrade can differ.
                if !self.plan.is_spread || self.gates.is_raised_everywhere() {
                    self.with_client(at, |user, context| user.wake(context));
                }
                let every = self.plan.post_every_us * self.slowdown_of_clients();
                self.queue.after(every / 2 + self.rng.below(every + 1), WorldEvent::ClientWake(at));
            }
            WorldEvent::ClientReceives(session, message) => {
                if let Some(at) = self
                    .client_connections
                    .get(&session)
                    .filter(|connection| connection.in_use)
                    .map(|connection| connection.client)
                {
                    self.with_client(at, |client, context| client.device().receive(session, message, context));
                }
            }
            WorldEvent::ClientLost(session) => {
                if let Some(connection) =
                    self.client_connections.remove(&session).filter(|connection| connection.in_use)
                {
                    self.with_client(connection.client, |client, context| client.device().lost(session, context));
                }
            }
            WorldEvent::NodeReceives(session, message) => self.deliver_to_node(session, message),
            WorldEvent::NodeLost(session) => {
                if let Some(connection) = self.client_connections.remove(&session) {
                    self.deliver_event(connection.node, Some(connection.boot), NodeEvent::SessionGone(session));
                }
            }
        }
    }

    fn node(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[Self::place_of(id)]
    }

    /// Returns the index of a node in `nodes`.
    fn place_of(id: NodeId) -> usize {
        usize::try_from(id.0 - 1).unwrap_or(0)
    }

    fn deliver_event(&mut self, id: NodeId, boot: Option<u64>, event: NodeEvent) {
        // Real reports need a connection, so none arrives from the lost future of a disk.
        if matches!(&event, NodeEvent::Report(from, _) if self.node(*from).data.is_old) {
            return;
        }
        let node = self.node(id);
        if !node.is_running() || boot.is_some_and(|boot| boot != node.boot) {
            return;
        }
        if node.paused {
            self.deferred.entry(id).or_default().push((boot, event));
            return;
        }
        self.with_node(id, |node, context| node.handle(event, context));
    }

    /// Calls `work` with a node, then carries out the actions of the node.
    fn with_node(&mut self, id: NodeId, work: impl FnOnce(&mut Node, &mut Context<'_>)) {
        let at = Self::place_of(id);
        let (before, rest) = self.nodes.split_at_mut(at);
        let Some((node, after)) = rest.split_first_mut() else { return };
        let others = before.iter().chain(&*after);
        let reachable = others.filter(|peer| !peer.paused && !self.network.is_blocked(id, peer.id));
        let mut context = Context {
            peers: if self.plan.is_spread { reachable.collect() } else { Vec::new() },
            network: Some(&self.network),
            now_us: self.queue.now_us(),
            rng: &mut self.rng,
            plan: &self.plan,
            bug: self.options.bug,
            fired: &mut self.fired,
            applied_anywhere: &mut self.applied_anywhere,
            actions: Vec::new(),
        };
        work(node, &mut context);
        let actions = context.actions;
        let boot = node.boot;
        for action in actions {
            self.act(id, boot, action);
        }
    }

    fn act(&mut self, id: NodeId, boot: u64, action: Action) {
        match action {
            Action::Raft(to, mail) => {
                for delay in self.network.datagram(id, to, &mut self.rng, &mut self.fired) {
                    self.queue.after(delay, WorldEvent::Node(to, None, NodeEvent::Raft(id, mail.clone())));
                }
            }
            Action::Forward(to, forward) => self.send_ordered(id, to, Item::Forward(forward)),
            Action::Ack(to, ack) => self.send_ordered(id, to, Item::Ack(ack)),
            Action::Client(session, message) => self.send_to_client(session, message),
            Action::Appended(conversation, seq, body) => self.appended(conversation, seq, body),
            Action::Thin(to, message) => self.send_thin(id, to, &message),
            Action::Committed(partition, entry) => {
                if self.plan.is_spread && partition != DIRECTORY {
                    let record = self.truth.apply(partition, &entry);
                    self.record(record.unwrap_or_else(|error| Record::Wrong { what: error.to_string() }));
                }
            }
            Action::After(delay, event) => self.queue.after(delay, WorldEvent::Node(id, Some(boot), event)),
            Action::Record(record) => {
                let is_quarantined = matches!(record, Record::Quarantined { .. });
                self.record(record);
                if is_quarantined {
                    self.close_connections_of(id);
                }
            }
            Action::Snapshot(to, message) => {
                for delay in self.network.datagram(id, to, &mut self.rng, &mut self.fired) {
                    self.queue.after(delay, WorldEvent::Node(to, None, NodeEvent::Snapshot(id, message.clone())));
                }
            }
            Action::Report(to, report) => {
                for delay in self.network.datagram(id, to, &mut self.rng, &mut self.fired) {
                    self.queue.after(delay, WorldEvent::Node(to, None, NodeEvent::Report(id, report.clone())));
                }
            }
            Action::Members(map) => self.applied_map(id, &map),
            Action::Gates(gates) => self.see_gates(&gates),
            Action::GatesDone(number) => self.see_gates_done(number),
            Action::Crash(step) => self.crash_at_step(id, step),
            Action::FailStop => {
                self.fired.count(Fault::SyncFailure);
                self.crash(id, Crash::Power, false);
                self.restart_later(id);
            }
        }
    }

    fn look_after_links(&mut self) {
        let running: Vec<NodeId> = self.nodes.iter().filter(|node| node.is_running()).map(|node| node.id).collect();
        for link in self.network.look_after_connections(self.queue.now_us(), &running) {
            self.deliver_event(link.one, None, NodeEvent::LinkUp(link.other));
            self.deliver_event(link.other, None, NodeEvent::LinkUp(link.one));
        }
        self.look_after_joining();
        self.look_after_members();
        self.look_after_gates();
        self.look_after_spread();
        self.queue.after(LINKS_EVERY_US, WorldEvent::Links);
    }
}
