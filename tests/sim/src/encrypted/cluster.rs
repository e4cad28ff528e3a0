//! The nodes of this world, the network between them, and their operator.
//!
//! Most of a run is waiting. So the timers of the nodes stand still while the cluster is at rest:
//! every replica has applied everything, and no session waits for the cluster.

use std::collections::BTreeMap;

use rove_core::apply_version::ApplyVersions;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{Actor, ConversationCommand};
use rove_core::conversation::read;
use rove_core::directory::{Credentials, Digest, DirectoryCommand, NewDevice, NewToken};
use rove_protocol::ids::{AccountId, NodeId, PartitionId};

use super::truth::{COUNT, PARTITIONS, Truth};
use super::world::{Event, World};
use super::{Broken, Checked, DAY_MS, Fault};
use crate::checker::Checker;
use crate::disk::Crash;
use crate::faults::Fired;
use crate::journal::Record;
use crate::node::{Action, Context, FOUNDERS, Node, NodeEvent, TICK_US};
use crate::options::Plan;
use crate::rng::Rng;

pub(super) struct Cluster {
    pub(super) plan: Plan,
    nodes: Vec<Node>,
    applied_anywhere: BTreeMap<PartitionId, u64>,
    /// The timers that stand still, each with its node and the boot of that node.
    parked: Vec<(NodeId, u64, NodeEvent)>,
    /// Checks the invariants of replication.
    checker: Checker,
}

fn index(id: NodeId) -> usize {
    FOUNDERS.iter().position(|node| *node == id).unwrap_or(0)
}

impl Cluster {
    /// Creates nodes with empty disks. `truth` has the directory before its first entry.
    pub(super) fn new(nodes: usize, truth: &Truth, rng: &mut Rng) -> Self {
        let plan = Plan::healthy(&FOUNDERS[..nodes], COUNT, rng);
        let nodes = plan.founders.iter().map(|id| Node::new(*id, &truth.directory, None)).collect();
        Self { plan, nodes, applied_anywhere: BTreeMap::new(), parked: Vec::new(), checker: Checker::default() }
    }

    /// Returns the boot of a node that accepts clients.
    pub(super) fn boot(&self, id: NodeId) -> Option<u64> {
        self.nodes.get(index(id)).filter(|node| node.serves()).map(|node| node.boot)
    }

    fn is_at_rest(&self) -> bool {
        if !self.nodes.iter().all(Node::is_at_rest) {
            return false;
        }
        let mut leaders = 0;
        let is_applied = self.nodes.iter().filter_map(Node::status).flatten().all(|(partition, status)| {
            leaders += u16::from(status.leads);
            status.idle && self.applied_anywhere.get(&partition).is_some_and(|last| status.indexes == [*last; 3])
        });
        is_applied && leaders == COUNT + 1
    }
}

impl World {
    /// Starts a new cluster, and raises it to the newest apply version.
    pub(super) fn found_cluster(&mut self) -> Checked {
        self.start_nodes(self.cluster.plan.founders)?;
        self.direct(&DirectoryCommand::RaiseApplyVersion { version: ApplyVersions::THIS.highest, members: 0 })
    }

    /// Replaces the cluster with one node that has the present truth, as a restore does.
    pub(super) fn replace_cluster(&mut self) -> Checked {
        let old = std::mem::replace(&mut self.cluster, Cluster::new(1, &self.truth, &mut self.rng));
        let node = &mut self.cluster.nodes[0];
        // No event for the old node reaches the new one.
        node.boot = old.nodes[0].boot;
        node.restore(self.truth.store.clone(), self.truth.directory.clone(), &self.truth.applied());
        self.start_nodes(self.cluster.plan.founders)
    }

    fn start_nodes(&mut self, ids: &[NodeId]) -> Checked {
        ids.iter().try_for_each(|id| self.with_node(*id, Node::start))?;
        let all = self.cluster.plan.founders;
        let pairs: Vec<_> = ids.iter().flat_map(|id| all.iter().map(move |other| (*id, *other))).collect();
        // The second greeting has the member map.
        for &(id, other) in pairs.iter().chain(&pairs) {
            if let Ok([node, peer]) = self.cluster.nodes.get_disjoint_mut([id, other].map(index)) {
                node.meet(peer)?;
            }
        }
        ids.iter().try_for_each(|id| self.with_node(*id, Node::join))?;
        for (id, other) in pairs.into_iter().filter(|(id, other)| id != other) {
            self.send_to_node(id, NodeEvent::LinkUp(other));
            self.send_to_node(other, NodeEvent::LinkUp(id));
        }
        Ok(())
    }

    /// Lets a node lose power, and starts it again.
    pub(super) fn crash_node(&mut self) -> Checked {
        let Some(id) = self.rng.pick(self.cluster.plan.founders) else { return Ok(()) };
        self.cluster.nodes[index(id)].crash(Crash::Power, false, &mut self.rng);
        self.record(&Record::Down { node: id })?;
        self.start_nodes(&[id])?;
        self.cut_sessions_of(id)
    }

    /// Sends an event over the network between the nodes, which keeps the order.
    fn send_to_node(&mut self, id: NodeId, event: NodeEvent) {
        let boot = self.cluster.nodes[index(id)].boot;
        self.queue.after(self.cluster.plan.latency_us, Event::Node(id, boot, event));
    }

    pub(super) fn node_event(&mut self, id: NodeId, boot: u64, event: NodeEvent) -> Checked {
        if self.cluster.nodes.get(index(id)).is_none_or(|node| node.boot != boot) {
            return Ok(());
        }
        if matches!(event, NodeEvent::Tick | NodeEvent::Look) && self.cluster.is_at_rest() {
            self.cluster.parked.push((id, boot, event));
            return Ok(());
        }
        self.with_node(id, |node, context| node.handle(event, context))?;
        if !self.cluster.parked.is_empty() && !self.cluster.is_at_rest() {
            for (id, boot, timer) in self.cluster.parked.drain(..) {
                self.queue.after(TICK_US, Event::Node(id, boot, timer));
            }
        }
        Ok(())
    }

    /// Calls `work` with a node, then carries out the actions of the node.
    fn with_node(&mut self, id: NodeId, work: impl FnOnce(&mut Node, &mut Context<'_>)) -> Checked {
        let now_us = self.now_us();
        let Cluster { plan, nodes, applied_anywhere, .. } = &mut self.cluster;
        let node = &mut nodes[index(id)];
        let rng = &mut self.rng;
        let fired = &mut Fired::default();
        let peers = Vec::new();
        let actions = Vec::new();
        let mut context =
            Context { now_us, rng, plan, bug: None, fired, applied_anywhere, peers, network: None, actions };
        work(node, &mut context);
        let boot = node.boot;
        for action in context.actions {
            match action {
                Action::Raft(to, mail) => self.send_to_node(to, NodeEvent::Raft(id, mail)),
                Action::Forward(to, forward) => self.send_to_node(to, NodeEvent::Forward(id, forward)),
                Action::Ack(to, ack) => self.send_to_node(to, NodeEvent::Ack(id, ack)),
                Action::Snapshot(to, message) => self.send_to_node(to, NodeEvent::Snapshot(id, message)),
                Action::Report(to, report) => self.send_to_node(to, NodeEvent::Report(id, report)),
                Action::After(delay_us, event) => self.queue.after(delay_us, Event::Node(id, boot, event)),
                Action::Client(session, message) => self.send_down(session, message)?,
                Action::Committed(partition, entry) => self.entry_committed(partition, &entry)?,
                Action::Record(record) => self.record(&record)?,
                // The truth tells these, or they need faults of the other world.
                Action::Appended(..)
                | Action::Thin(..)
                | Action::Members(_)
                | Action::Gates(_)
                | Action::GatesDone(_)
                | Action::FailStop
                | Action::Crash(_) => {}
            }
        }
        Ok(())
    }

    fn record(&mut self, record: &Record) -> Checked {
        self.cluster.checker.observe(self.queue.now_us(), record);
        self.cluster.checker.first().map_or(Ok(()), |first| Err(Broken(first.invariant, first.what.clone())))
    }

    /// Sometimes keeps the next gates in the directory for seconds.
    pub(super) fn may_slow_gates(&mut self) -> Checked {
        if !self.strikes(Fault::SlowGate, 400) {
            return Ok(());
        }
        let hold = NodeEvent::HoldGates(self.rng.below(4_000_000));
        let ids = self.cluster.plan.founders;
        ids.iter().try_for_each(|id| self.with_node(*id, |node, context| node.handle(hold.clone(), context)))
    }

    /// Runs only the nodes, until the cluster is at rest.
    fn settle(&mut self) -> Checked {
        while !self.cluster.is_at_rest() {
            self.step_nodes()?;
        }
        Ok(())
    }

    /// Lets the cluster apply a command of its operator. The devices stand still meanwhile.
    pub(super) fn operate(&mut self, partition: PartitionId, command: Vec<u8>) -> Checked {
        self.settle()?;
        self.node_event(FOUNDERS[0], self.cluster.nodes[0].boot, NodeEvent::Propose(partition, command))?;
        self.settle()
    }

    pub(super) fn direct(&mut self, command: &DirectoryCommand) -> Checked {
        self.may_slow_gates()?;
        self.operate(DIRECTORY, command.encode())
    }

    /// Logs a device in. `name` makes its secrets unique.
    pub(super) fn sign_in(&mut self, account: AccountId, name: usize) -> Checked<Actor> {
        let digest = |kind: &str| Digest::of(format!("{kind} {name}").as_bytes());
        let token = |kind| NewToken { token: digest(kind), lifetime_ms: DAY_MS };
        let credentials = Credentials { secret: digest("secret"), access: token("access"), refresh: token("refresh") };
        let device = NewDevice { name: String::new(), credentials };
        let add = DirectoryCommand::AddDevice { account, verified: String::new(), device, idempotency: None };
        self.operate(DIRECTORY, add.encode())?;
        self.truth.signed_in.take().ok_or_else(|| Broken("sound", "a log-in has failed".to_owned()))
    }

    /// Erases the messages and the records of commits whose time has come.
    pub(super) fn expire(&mut self) -> Checked {
        for partition in PARTITIONS {
            let due = read::expired(&self.truth.store, partition, self.now_ms(), usize::MAX)?;
            if !due.is_empty() {
                self.operate(partition, ConversationCommand::Expire { due }.encode())?;
            }
        }
        Ok(())
    }
}
