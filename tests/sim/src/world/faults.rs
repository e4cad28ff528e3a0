//! Applies faults to the world, and heals them.

use rove_protocol::ids::NodeId;

use super::{World, WorldEvent};
use crate::disk::Crash;
use crate::faults::Fault;
use crate::journal::Record;
use crate::nemesis::{Cure, Nemesis};
use crate::node::{Node, NodeEvent};

impl World {
    /// Applies a random fault of this run.
    pub(super) fn fault(&mut self) {
        let Some(fault) = self.nemesis.choose(&mut self.rng) else { return };
        let Some(id) = self.rng.pick(&self.present()) else { return };
        // Some faults last so long that a node without a majority gives up the commands that it
        // accepted.
        let most_ms = if self.rng.chance(120) { 5_500 } else { 2_000 };
        let lasts = self.rng.between(50, most_ms) * 1_000;
        self.strike(fault, id, lasts);
    }

    /// Applies a fault to a node, or around it. `lasts` is in microseconds.
    pub(super) fn strike(&mut self, fault: Fault, id: NodeId, lasts: u64) {
        let nodes = self.present();
        match fault {
            Fault::Loss | Fault::Delay | Fault::Reorder | Fault::Duplicate | Fault::StaleForward => {
                self.nemesis.worsen(fault, &mut self.network.conditions, &mut self.rng);
                self.queue.after(lasts, WorldEvent::Cure(Cure::Conditions(fault)));
            }
            Fault::Partition | Fault::OneWay | Fault::Bridge => self.block_links(fault, id, &nodes, lasts),
            Fault::LinkCut => {
                let other = self.rng.pick(&nodes).unwrap_or(id);
                if self.network.cut(id, other) {
                    self.fired.count(Fault::LinkCut);
                }
            }
            Fault::Kill | Fault::PowerLoss => self.stop_node(id, fault),
            Fault::PowerLossAll => self.cut_all_power(nodes),
            Fault::TornTail => self.crash_and_restart(id, Crash::Power, true),
            Fault::PartialFlush => self.crash_and_restart(id, Crash::Kill, false),
            Fault::Drift => self.drift(id),
            Fault::SyncFailure => self.node(id).sync_fails = true,
            Fault::BitRot => self.rot(id),
            Fault::OldDisk => self.copy_disk(id),
            Fault::Pause => {
                if self.node(id).is_running() {
                    self.node(id).paused = true;
                    self.fired.count(Fault::Pause);
                    self.queue.after(lasts, WorldEvent::Cure(Cure::Resume(id)));
                }
            }
            Fault::SlowDisk => {
                self.node(id).slow_disk = true;
                self.queue.after(lasts, WorldEvent::Cure(Cure::QuickDisk(id)));
            }
            Fault::SlowStore => {
                // Each partition has the writer with its number.
                let writers: Vec<usize> = self.plan.all_partitions().map(|partition| partition.0.into()).collect();
                let writer = self.rng.pick(&writers);
                self.slow_writer(id, writer, lasts);
            }
            Fault::FullReads => self.deliver_event(id, None, NodeEvent::FullReads(lasts)),
            // These go on all the time.
            Fault::SideGroups
            | Fault::Browsing
            | Fault::Spread
            | Fault::ForgottenResults
            | Fault::LateReports
            | Fault::Deletions
            | Fault::Distance
            | Fault::Lasting
            | Fault::NeededDisk => {}
            Fault::UndoSpread
            | Fault::MovedVotes
            | Fault::CutResults
            | Fault::LostSource
            | Fault::NoVoters
            | Fault::CrashInThinning
            | Fault::CrashInFilling => self.strike_spread(fault, id, lasts),
            Fault::Clock => self.jump_clock(id),
            Fault::Transfer => {
                let to = self.rng.pick(&nodes).unwrap_or(id);
                for node in nodes {
                    self.deliver_event(node, None, NodeEvent::Transfer(to));
                }
            }
            Fault::Drain => {
                self.node(id).draining = true;
                self.queue.after(lasts, WorldEvent::Cure(Cure::Serve(id)));
            }
            Fault::LostState => self.lose_state(id),
            Fault::NewerEntry => {
                self.node(id).halts = true;
                self.queue.after(lasts, WorldEvent::Cure(Cure::Upgrade(id)));
            }
            Fault::ClientCut => self.cut_client(),
            // Only fences stop late posts, and they need the newest apply version.
            Fault::RestoredStore if !self.gates.is_raised_everywhere() => self.raise_apply_version(),
            Fault::RestoredStore => self.lose_device(lasts),
            Fault::Absence | Fault::SlowSnapshot => self.leave(id),
            Fault::Replace => self.replace(id),
            Fault::Add => self.add(),
            Fault::Remove => self.remove(id),
            Fault::Gate => self.turn_gate(),
            Fault::Check => self.turn_check(),
            Fault::SnapshotCut => {
                for node in &mut self.nodes {
                    node.cuts_snapshot = true;
                }
                self.leave(id);
            }
            Fault::CrashBeforeInstall | Fault::CrashBeforeReset | Fault::CrashAfterReset => {
                for node in &mut self.nodes {
                    node.crash_at = Some(fault);
                }
                self.leave(id);
            }
        }
    }

    pub(super) fn slow_writer(&mut self, id: NodeId, writer: Option<usize>, lasts_us: u64) {
        self.node(id).slow_store = writer;
        self.queue.after(lasts_us, WorldEvent::Cure(Cure::QuickStore(id)));
    }

    fn stop_node(&mut self, id: NodeId, fault: Fault) {
        let kind = if fault == Fault::Kill { Crash::Kill } else { Crash::Power };
        let was_running = self.node(id).is_running();
        let lost = self.crash(id, kind, self.nemesis.tears());
        if was_running && (lost || fault == Fault::Kill) {
            self.fired.count(fault);
        }
        self.restart_later(id);
    }

    /// Blocks links around `id`, or often around a slow leader if there is one.
    fn block_links(&mut self, fault: Fault, id: NodeId, nodes: &[NodeId], lasts: u64) {
        let id = match self.slow_leader() {
            Some(leader) if self.rng.chance(700) => leader,
            _ => id,
        };
        let name = self.nemesis.block(fault, id, nodes, &mut self.network, &mut self.rng);
        self.queue.after(lasts, WorldEvent::Cure(Cure::Unblock(name)));
    }

    fn cut_all_power(&mut self, nodes: Vec<NodeId>) {
        let tears = self.nemesis.tears();
        let lost: Vec<bool> = nodes.iter().map(|id| self.crash(*id, Crash::Power, tears)).collect();
        if lost.contains(&true) {
            self.fired.count(Fault::PowerLossAll);
        }
        for id in nodes {
            self.restart_later(id);
        }
    }

    fn crash_and_restart(&mut self, id: NodeId, crash: Crash, tear: bool) {
        self.crash(id, crash, tear);
        self.restart_later(id);
    }

    /// Damages the disk of a node. At most one disk is damaged, and none during a membership
    /// change: a second one would cost the majority.
    fn rot(&mut self, id: NodeId) {
        let damaged = self.all_present().any(Node::is_damaged);
        if self.change.is_some() || damaged || !self.node(id).is_running() {
            return;
        }
        self.crash(id, Crash::Kill, false);
        let at = World::place_of(id);
        self.nodes[at].data.log.rot(&mut self.rng);
        self.restart_later(id);
    }

    /// Damages the state of a node. The other nodes must be sound, because one of them sends a
    /// copy.
    fn lose_state(&mut self, id: NodeId) {
        let sound = |node: &Node| node.is_running() && !node.state_lost;
        if self.change.is_none() && self.all_present().all(sound) {
            self.crash(id, Crash::Kill, false);
            self.with_node(id, Node::lose_state);
            self.restart_later(id);
        }
    }

    /// Restarts a node that cannot apply an entry.
    fn upgrade(&mut self, id: NodeId) {
        self.node(id).halts = false;
        if self.node(id).is_halted() {
            self.crash(id, Crash::Kill, false);
            self.restart_later(id);
        }
    }

    fn pick_client(&mut self) -> usize {
        usize::try_from(self.rng.below(self.clients.len() as u64)).unwrap_or(0)
    }

    /// Restores the store of a client. In half of the cases, its last posts arrive only after that.
    fn lose_device(&mut self, after_us: u64) {
        let at = self.pick_client();
        if self.rng.chance(500) {
            return self.restore_store(at);
        }
        let late_us = self.queue.now_us() + after_us + self.rng.below(1_000_000);
        for connection in self.client_connections.values_mut().filter(|connection| connection.client == at) {
            connection.to_node.held_until_us = late_us;
        }
        self.queue.after(after_us, WorldEvent::Cure(Cure::Restore(at)));
    }

    fn restore_store(&mut self, at: usize) {
        let mut restored = false;
        self.with_client(at, |client, context| restored = client.device().restore(context));
        if restored {
            self.fired.count(Fault::RestoredStore);
        }
    }

    fn cut_client(&mut self) {
        let at = self.pick_client();
        let session = self
            .client_connections
            .iter()
            .find(|(_, connection)| connection.client == at && connection.in_use)
            .map(|(session, _)| *session);
        let Some(session) = session else { return };
        let Some(connection) = self.client_connections.remove(&session) else { return };
        self.fired.count(Fault::ClientCut);
        self.with_client(at, |client, context| client.device().lost(session, context));
        self.deliver_event(connection.node, Some(connection.boot), NodeEvent::SessionGone(session));
    }

    pub(super) fn cure(&mut self, cure: Cure) {
        match cure {
            Cure::Conditions(fault) => Nemesis::restore(fault, &mut self.network.conditions),
            Cure::Unblock(name) => self.network.unblock(name),
            Cure::Resume(id) => self.resume(id),
            Cure::QuickDisk(id) => self.node(id).slow_disk = false,
            Cure::QuickStore(id) => self.node(id).slow_store = None,
            Cure::Serve(id) => self.node(id).draining = false,
            Cure::Clock(id) => self.end_short_jump(id),
            Cure::Upgrade(id) => self.upgrade(id),
            Cure::Restore(at) => self.restore_store(at),
        }
    }

    pub(super) fn resume(&mut self, id: NodeId) {
        let node = self.node(id);
        if !std::mem::take(&mut node.paused) {
            return;
        }
        let mut ticked = false;
        for (boot, event) in self.deferred.remove(&id).unwrap_or_default() {
            // An earlier event may have stopped the node.
            let tick = matches!(event, NodeEvent::Tick);
            debug_assert!(!(tick && ticked), "a node schedules one tick at a time");
            ticked |= tick;
            self.deliver_event(id, boot, event);
        }
    }

    /// Ends all faults. From now on the cluster must recover.
    pub(super) fn heal(&mut self) {
        self.healed = true;
        self.network.heal();
        for id in self.present() {
            self.heal_node(id);
            self.restart_later(id);
        }
        self.record(Record::Healed { within_us: self.heals_within_us() });
    }

    pub(super) fn heal_node(&mut self, id: NodeId) {
        self.resume(id);
        self.upgrade(id);
        let node = self.node(id);
        (node.slow_disk, node.sync_fails, node.cuts_snapshot) = (false, false, false);
        (node.slow_store, node.degraded_disk, node.cut_until_us) = (None, None, 0);
        node.clocks.end_drift();
        (node.crash_at, node.away_until_us, node.draining) = (None, 0, false);
    }
}
