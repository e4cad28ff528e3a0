//! An operator who spreads the history, and the faults that aim at thin replicas.

use std::collections::BTreeSet;

use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::placement::Placement;
use rove_core::thin::{Holding, Message};
use rove_protocol::ids::{NodeId, PartitionId};

use super::{Item, World, WorldEvent};
use crate::faults::Fault;
use crate::journal::Record;
use crate::nemesis::Cure;
use crate::node::{Node, NodeEvent};

/// How long replicas may fill and thin after everything else has settled: longer than the wait for
/// a lost request of a chunk.
const HOLDINGS_WITHIN_US: u64 = 45_000_000;
/// How often they are compared until then.
const COMPARE_EVERY_US: u64 = 250_000;

/// What the operator asks for.
#[derive(Debug, Default)]
pub(super) struct Spreading {
    /// The history should be on all nodes until this time.
    undone_until_us: u64,
    /// The placement to which votes move back, and the time for that.
    back: Option<(Placement, u64)>,
}

impl Spreading {
    pub(super) fn is_moving_back(&self) -> bool {
        self.back.is_some()
    }
}

impl World {
    fn wants_spread(&self) -> bool {
        self.plan.is_spread && self.queue.now_us() >= self.spreading.undone_until_us
    }

    /// Returns whether the operator will not turn the switch any more.
    pub(super) fn is_spread_as_wanted(&self) -> bool {
        self.map.spread == (self.plan.is_spread && self.spreading.undone_until_us != u64::MAX)
    }

    /// Raises the apply version. Then changes the member map, also during another change.
    pub(super) fn look_after_spread(&mut self) {
        if !self.plan.is_spread || self.wanted.is_some() {
            return;
        }
        let now_us = self.queue.now_us();
        if !self.gates.is_raised_everywhere() {
            if self.rng.chance(150) {
                self.raise_apply_version();
            }
        } else if let Some((placement, _)) = self.spreading.back.take_if(|(_, at_us)| *at_us <= now_us) {
            self.want(self.placed(placement));
        } else if self.map.spread != self.wants_spread() && self.rng.chance(100) {
            match self.map.with_spread(self.wants_spread()) {
                Ok(next) => self.want(next),
                Err(error) => self.record(Record::Wrong { what: error.to_string() }),
            }
        }
    }

    fn placed(&self, placement: Placement) -> MemberMap {
        MemberMap { version: self.map.version + 1, placement, ..MemberMap::clone(&self.map) }
    }

    /// Applies a fault that needs a spread history, and lasts for `lasts_us`.
    pub(super) fn strike_spread(&mut self, fault: Fault, id: NodeId, lasts_us: u64) {
        let now_us = self.queue.now_us();
        let partition = PartitionId(u16::try_from(self.rng.between(1, self.plan.partitions.into())).unwrap_or(1));
        match fault {
            Fault::UndoSpread if self.map.spread => {
                self.spreading.undone_until_us = if self.rng.chance(150) { u64::MAX } else { now_us + 2 * lasts_us };
            }
            Fault::UndoSpread if self.spreading.undone_until_us == u64::MAX => self.spreading.undone_until_us = now_us,
            Fault::MovedVotes => self.move_votes(id, now_us + 2 * lasts_us),
            Fault::CutResults => self.node(id).cut_until_us = now_us + lasts_us,
            Fault::LostSource if self.map.has_thin_replicas() => {
                let leads = |node: &&Node| node.status().is_some_and(|all| all[&partition].leads);
                let Some(source) = self.nodes.iter().find(leads).map(|node| node.id) else { return };
                self.fired.count(fault);
                match self.rng.below(3) {
                    0 => self.strike(Fault::Kill, source, lasts_us),
                    1 => self.strike(Fault::Pause, source, lasts_us),
                    _ => self.slow_writer(source, Some(partition.0.into()), lasts_us),
                }
            }
            Fault::NoVoters => {
                let sides: (Vec<_>, Vec<_>) =
                    self.present().into_iter().partition(|node| self.map.placement.has(partition, *node));
                let name = self.nemesis.separate(fault, &sides.0, &sides.1, &mut self.network);
                self.queue.after(lasts_us, WorldEvent::Cure(Cure::Unblock(name)));
            }
            Fault::CrashInThinning | Fault::CrashInFilling => {
                for node in &mut self.nodes {
                    node.crash_at = Some(fault);
                }
                self.move_votes(id, now_us + 2 * lasts_us);
            }
            _ => {}
        }
    }

    /// Takes all votes from a node until a time, whether or not the groups have followed by then.
    fn move_votes(&mut self, id: NodeId, back_us: u64) {
        let others: BTreeSet<_> = self.map.members().filter(|node| *node != id).collect();
        let replicas = usize::from(self.map.replicas);
        if self.map.spread && others.len() >= replicas && self.may_change(None) {
            self.spreading.back = Some((self.map.placement.clone(), back_us));
            self.change(Fault::MovedVotes, Ok(self.placed(self.map.placement.next(&others, replicas))));
        }
    }

    /// Sends a message in order, unless the network loses it, reorders it or repeats it.
    pub(super) fn send_thin(&mut self, from: NodeId, to: NodeId, message: &Message) {
        let mut delays = self.network.datagram(from, to, &mut self.rng, &mut self.fired).into_iter();
        if !self.rng.chance(self.network.conditions.reorder) && delays.next().is_some() {
            self.send_ordered(from, to, Item::Thin(message.clone()));
        }
        for delay in delays {
            self.queue.after(delay, WorldEvent::Node(to, None, NodeEvent::Thin(from, message.clone())));
        }
    }

    /// Records that a node has lost the history that it had, with its data directory.
    pub(super) fn lose_copies(&mut self, node: NodeId) {
        if self.plan.is_spread {
            for partition in 1..=self.plan.partitions {
                self.record(Record::CopyLost { node, partition: PartitionId(partition) });
            }
        }
    }

    /// Lets the replicas of a settled cluster fill and thin, and records what they hold.
    pub(super) fn record_holdings(&mut self) {
        if !self.plan.is_spread {
            return;
        }
        let deadline_us = self.queue.now_us() + HOLDINGS_WITHIN_US;
        while self.holdings().iter().any(|record| crate::invariants::judge_holdings(record).is_err())
            && self.queue.now_us() < deadline_us
            && !self.checker.has_failed()
        {
            let next_us = self.queue.now_us() + COMPARE_EVERY_US;
            while self.queue.now_us() < next_us {
                self.step();
            }
        }
        for record in self.holdings() {
            self.record(record);
        }
    }

    fn holdings(&self) -> Vec<Record> {
        let statuses: Vec<_> = self.all_present().filter_map(|node| Some((node.id, node.status()?))).collect();
        let record = |partition: PartitionId| {
            let nodes = |holding| statuses.iter().filter(move |(_, all)| all[&partition].holding == holding);
            let [whole, filling, thin] =
                [Holding::Whole, Holding::Filling, Holding::Thin].map(|of| nodes(of).map(|(node, _)| *node).collect());
            let voters = self.map.placement.of(partition).collect();
            let is_spread = self.map.spread;
            Record::Holdings { partition, is_spread, voters, whole, filling, thin }
        };
        (1..=self.plan.partitions).map(PartitionId).map(record).collect()
    }
}
