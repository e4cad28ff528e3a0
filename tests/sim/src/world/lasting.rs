//! Demands progress during faults that last.
//!
//! Faults that heal by themselves hide outages that do not. So at a random moment, the world makes
//! a majority of each partition's voters healthy and connected. The faults of all other nodes stay,
//! and each of these nodes gets one more. Ten seconds later, probes begin to demand service.
//!
//! - A healthy voter serves each probe within 4 s. Any other node does so too, or says that it is
//!   not ready.
//! - A node with a degraded disk is not ready, and leads nothing. After the repair, it becomes
//!   ready.
//! - Leaders do not keep changing.
//!
//! With `needed-disk` too, one voter has syncs of up to 5 s beside a dead node or a broken link.
//! All running nodes must serve then. Probes begin eight syncs later, and get eight syncs more.

use rove_protocol::ids::{NodeId, PartitionId};

use super::{World, WorldEvent};
use crate::disk::Crash;
use crate::faults::Fault;
use crate::journal::{Expected, Record};
use crate::nemesis::Cure;
use crate::network::BadLink;
use crate::node::{DegradedDisk, NodeEvent};

/// The time after which the manual promises service.
const PROMISED_US: u64 = 10_000_000;
/// For how long probes begin.
const PROBING_US: u64 = 5_000_000;
/// The time between two probes of a node, and between two records of its state.
const PROBE_EVERY_US: u64 = 500_000;
/// How many times more slowly clients act during the lasting faults. Their posts would take most of
/// the time of a run.
const CLIENTS_SLOW_DOWN: u64 = 12;
/// The time for a probe. It takes four round trips, and may meet a handover, which takes three.
const SERVED_WITHIN_US: u64 = 4_000_000;
/// How long the world waits for a moment at which enough nodes are sound.
const CHOOSE_WITHIN_US: u64 = 10_000_000;

/// The lasting faults of a run.
#[derive(Debug, Clone)]
pub(super) struct Lasting {
    healthy: Vec<NodeId>,
    /// The other nodes, each with its new fault.
    degraded: Vec<(NodeId, NodeFault)>,
    /// A fault that the healthy nodes cannot route around.
    shared: Option<Shared>,
}

#[derive(Debug, Clone, Copy)]
enum NodeFault {
    Dead,
    Frozen,
    Disk(DegradedDisk),
    /// The links to these many other nodes are cut, or bad.
    Links(usize, Option<BadLink>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shared {
    /// No fault but the distance. One node has just restarted, if all of them ran.
    Restart,
    SlowDisks,
    /// Each process often waits for a processor.
    BusyProcessors,
    /// The log of the voter `slow` takes `sync_us`, and the other two voters have no link.
    NeededDisk {
        slow: NodeId,
        sync_us: u64,
        others: [NodeId; 2],
    },
}

impl World {
    /// Runs the lasting faults, unless too few nodes are sound.
    pub(super) fn demand_progress(&mut self) {
        let until_us = self.queue.now_us() + CHOOSE_WITHIN_US;
        let lasting = loop {
            if self.queue.now_us() > until_us || self.checker.has_failed() {
                return;
            }
            match self.choose_lasting() {
                Some(lasting) => break lasting,
                None => self.run_for(PROBE_EVERY_US / 5),
            }
        };
        self.fired.count(Fault::Lasting);
        self.begin_lasting(&lasting);
        // No majority is healthy if all nodes are slow. They must serve, but each step takes
        // longer.
        let (first_us, within_us) = match lasting.shared {
            Some(Shared::SlowDisks) => (2 * PROMISED_US, 5 * SERVED_WITHIN_US),
            Some(Shared::BusyProcessors) => (PROMISED_US, 2 * SERVED_WITHIN_US),
            // A write may wait for the one before, and for room among the leader's messages. At the
            // slow node, both the post and the read of a probe wait for such a write.
            Some(Shared::NeededDisk { sync_us, .. }) => (PROMISED_US + 8 * sync_us, SERVED_WITHIN_US + 8 * sync_us),
            Some(Shared::Restart) | None => (PROMISED_US, SERVED_WITHIN_US),
        };
        let mut elections = self.elections;
        for since_us in (0..=first_us + PROBING_US + within_us).step_by(PROBE_EVERY_US.try_into().unwrap_or(1)) {
            if since_us < first_us {
                elections = self.elections;
            } else {
                self.record_standings(&lasting);
            }
            // Earlier probes only give the nodes work.
            if since_us < first_us + PROBING_US {
                self.probe(&lasting, (since_us >= first_us).then_some(within_us));
            }
            if lasting.shared == Some(Shared::BusyProcessors) {
                self.starve_processors();
            }
            self.run_for(PROBE_EVERY_US);
        }
        // Each leadership may move once more, to a nearer node or to one that leads less.
        let most = 2 * self.plan.all_partitions().count() as u64;
        self.record(Record::NewLeaders { count: self.elections - elections, most });
    }

    /// Returns whether a fault may end now. During the lasting faults, only a process that waits
    /// for a processor continues.
    pub(super) fn may_end(&self, cure: Cure) -> bool {
        let is_starved = |lasting: &Lasting| matches!(cure, Cure::Resume(id) if lasting.healthy.contains(&id));
        self.lasting.as_ref().is_none_or(is_starved)
    }

    /// Returns how many times more slowly than usual the clients act.
    pub(super) fn slowdown_of_clients(&self) -> u64 {
        match &self.lasting {
            _ if self.healed => 1,
            None => 1,
            // The posts of a few writes must fit into the small queue of a simulated node.
            Some(Lasting { shared: Some(Shared::NeededDisk { sync_us, .. }), .. }) => {
                CLIENTS_SLOW_DOWN * sync_us.div_ceil(1_000_000)
            }
            Some(_) => CLIENTS_SLOW_DOWN,
        }
    }

    fn run_for(&mut self, time_us: u64) {
        let until_us = self.queue.now_us() + time_us;
        while self.queue.now_us() < until_us && !self.checker.has_failed() {
            self.step();
        }
    }

    /// Chooses the healthy nodes and the faults of the others. `None` if that is impossible now.
    fn choose_lasting(&mut self) -> Option<Lasting> {
        let is_sound = |id: &NodeId| self.nodes[Self::place_of(*id)].is_sound() && self.wrong_clock != Some(*id);
        let mut healthy: Vec<NodeId> = self.present().into_iter().filter(is_sound).collect();
        let follows = |id: &NodeId| self.nodes[Self::place_of(*id)].follows(&self.map);
        let is_settled = self.change.is_none() && self.wanted.is_none() && healthy.iter().all(follows);
        if !is_settled || !self.have_majorities(&healthy) {
            return None;
        }
        if healthy == self.present() && self.plan.faults.has(Fault::NeededDisk) {
            return self.choose_needed_disk(healthy);
        }
        if healthy == self.present() && self.rng.chance(300) {
            let shared = self.rng.pick(&[Shared::Restart, Shared::SlowDisks, Shared::BusyProcessors]);
            return Some(Lasting { healthy, degraded: Vec::new(), shared });
        }
        for _ in 0..healthy.len() {
            let victim = self.rng.pick(&healthy)?;
            let rest: Vec<NodeId> = healthy.iter().copied().filter(|id| *id != victim).collect();
            if self.have_majorities(&rest) {
                healthy = rest;
            }
        }
        let degraded = self.present().into_iter().filter(|id| !healthy.contains(id));
        let degraded = degraded.map(|id| (id, self.choose_node_fault())).collect();
        Some(Lasting { healthy, degraded, shared: None })
    }

    fn choose_needed_disk(&mut self, mut healthy: Vec<NodeId>) -> Option<Lasting> {
        let partitions: Vec<PartitionId> = self.plan.all_partitions().collect();
        let mut voters: Vec<NodeId> = self.map.placement.of(self.rng.pick(&partitions)?).collect();
        let slow = self.rng.pick(&voters)?;
        voters.retain(|voter| *voter != slow);
        let others: [NodeId; 2] = voters.try_into().ok()?;
        let sync_us = self.rng.between(300, 5_000) * 1_000;
        let mut degraded = Vec::new();
        if self.rng.chance(400) {
            let dead = self.rng.pick(&others)?;
            healthy.retain(|id| *id != dead);
            degraded.push((dead, NodeFault::Dead));
        }
        Some(Lasting { healthy, degraded, shared: Some(Shared::NeededDisk { slow, sync_us, others }) })
    }

    fn have_majorities(&self, nodes: &[NodeId]) -> bool {
        self.plan.all_partitions().all(|partition| {
            let voters: Vec<NodeId> = self.map.placement.of(partition).collect();
            2 * voters.iter().filter(|voter| nodes.contains(voter)).count() > voters.len()
        })
    }

    fn choose_node_fault(&mut self) -> NodeFault {
        let writers: Vec<usize> = self.plan.all_partitions().map(|partition| partition.0.into()).collect();
        let links = if self.rng.chance(600) { 1 } else { self.nodes.len() };
        match self.rng.below(12) {
            0 => NodeFault::Dead,
            1 => NodeFault::Frozen,
            2 | 3 => NodeFault::Disk(DegradedDisk::LogHangs),
            4 => NodeFault::Disk(DegradedDisk::SlowLog(self.rng.between(1_500, 6_000) * 1_000)),
            5 => NodeFault::Disk(DegradedDisk::WriterHangs(self.rng.pick(&writers).unwrap_or(1))),
            6 => NodeFault::Disk(DegradedDisk::ReadsHang),
            7 => NodeFault::Links(links, Some(BadLink { delay_us: self.rng.between(600, 1_200) * 1_000, loss: 0 })),
            8 => NodeFault::Links(links, Some(BadLink { delay_us: 0, loss: self.rng.between(350, 700) })),
            _ => NodeFault::Links(links, None),
        }
    }

    fn begin_lasting(&mut self, lasting: &Lasting) {
        self.lasting = Some(lasting.clone());
        self.network.heal_between(&lasting.healthy);
        for &id in &lasting.healthy {
            self.heal_node(id);
            self.deliver_event(id, None, NodeEvent::FullReads(0));
        }
        for &(id, node_fault) in &lasting.degraded {
            self.begin_node_fault(id, node_fault);
        }
        match lasting.shared {
            Some(Shared::Restart) => {
                let id = self.rng.pick(&lasting.healthy).unwrap_or(NodeId(1));
                self.crash(id, Crash::Kill, false);
                self.restart_later(id);
            }
            Some(Shared::SlowDisks) => {
                let delay_us = self.rng.between(500, 1_500) * 1_000;
                for &id in &lasting.healthy {
                    self.node(id).degraded_disk = Some(DegradedDisk::SlowLog(delay_us));
                }
            }
            Some(Shared::NeededDisk { slow, sync_us, others: [one, other] }) => {
                self.fired.count(Fault::NeededDisk);
                self.nemesis.separate(Fault::Bridge, &[one], &[other], &mut self.network);
                // The leaders may have moved to the node before its disk becomes slow.
                if self.rng.chance(300) {
                    self.run_for(PROMISED_US);
                }
                self.node(slow).degraded_disk = Some(DegradedDisk::SlowLog(sync_us));
            }
            Some(Shared::BusyProcessors) | None => {}
        }
    }

    fn begin_node_fault(&mut self, id: NodeId, node_fault: NodeFault) {
        match node_fault {
            NodeFault::Dead => {
                self.crash(id, Crash::Kill, false);
                self.node(id).away_until_us = u64::MAX;
            }
            NodeFault::Frozen => self.node(id).paused = self.node(id).is_running(),
            NodeFault::Disk(disk) => self.node(id).degraded_disk = Some(disk),
            NodeFault::Links(count, link) => {
                let mut others: Vec<NodeId> = self.present().into_iter().filter(|other| *other != id).collect();
                let first = usize::try_from(self.rng.below(others.len() as u64)).unwrap_or(0);
                others.rotate_left(first);
                others.truncate(count);
                let now_us = self.queue.now_us();
                match link {
                    Some(link) => others.into_iter().for_each(|other| self.network.spoil(id, other, link, now_us)),
                    None => _ = self.nemesis.separate(Fault::Bridge, &[id], &others, &mut self.network),
                }
            }
        }
    }

    fn starve_processors(&mut self) {
        for id in self.present() {
            if self.rng.chance(500) && !self.node(id).paused {
                self.node(id).paused = true;
                self.queue.after(self.rng.between(50, 450) * 1_000, WorldEvent::Cure(Cure::Resume(id)));
            }
        }
    }

    fn probe(&mut self, lasting: &Lasting, within_us: Option<u64>) {
        for node in self.present() {
            for partition in self.plan.all_partitions() {
                self.next_name += 1;
                let call = self.next_name;
                let is_owed = lasting.healthy.contains(&node) && self.node(node).votes_in(partition);
                if let Some(within_us) = within_us
                    && (is_owed || self.node(node).is_ready())
                {
                    self.record(Record::Demanded { call, node, partition, is_owed, within_us });
                }
                self.deliver_event(node, None, NodeEvent::Demand(call, partition));
            }
        }
    }

    fn record_standings(&mut self, lasting: &Lasting) {
        let votes_everywhere = |world: &Self, id: NodeId| {
            world.plan.all_partitions().all(|partition| world.nodes[Self::place_of(id)].votes_in(partition))
        };
        // A node with a degraded disk steps aside only for another one that is ready.
        let has_ready_peer = lasting.healthy.iter().any(|id| votes_everywhere(self, *id));
        for id in self.present() {
            let has_degraded_disk =
                lasting.degraded.iter().any(|one| matches!(one, (degraded, NodeFault::Disk(_)) if *degraded == id));
            let node = &self.nodes[Self::place_of(id)];
            let is_connected = lasting.healthy.iter().all(|other| !self.network.is_blocked(id, *other));
            // A frozen process answers no check. A starved one answers late.
            let is_frozen = node.paused && lasting.shared.is_none();
            let expected = if lasting.healthy.contains(&id) && (lasting.shared.is_some() || votes_everywhere(self, id))
            {
                Expected::Ready
            } else if has_degraded_disk && has_ready_peer && is_connected && !is_frozen {
                Expected::NoDuties
            } else {
                Expected::Anything
            };
            let leads = node.status().is_some_and(|all| all.values().any(|status| status.leads));
            self.record(Record::Standing { node: id, is_ready: node.is_ready() && !is_frozen, leads, expected });
        }
    }
}
