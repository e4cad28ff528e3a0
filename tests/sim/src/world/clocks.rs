//! The clocks and timers of the machines. At most one wall clock is wrong at a time, so that the
//! others can tell.

use rove_protocol::ids::NodeId;

use super::{World, WorldEvent};
use crate::faults::Fault;
use crate::nemesis::Cure;
use crate::node::{Node, TICK_US};

impl World {
    /// Sets the clock of a node wrong, for a moment or for good. If a clock is wrong already,
    /// corrects that one.
    pub(super) fn jump_clock(&mut self, id: NodeId) {
        if let Some(wrong) = self.wrong_clock {
            return self.correct_clock(wrong);
        }
        self.nodes[World::place_of(id)].clocks.set_wrong(&mut self.rng);
        let is_short = self.rng.chance(500);
        self.jumped(id, is_short);
    }

    /// Corrects a clock. In half of the cases, another clock makes the same jump at once. Both are
    /// wrong then according to the last reports, and look like a majority.
    pub(super) fn end_short_jump(&mut self, id: NodeId) {
        if self.wrong_clock != Some(id) {
            return;
        }
        let wrong = self.node(id).clocks;
        self.correct_clock(id);
        let others: Vec<NodeId> = self.present().into_iter().filter(|other| *other != id).collect();
        if let Some(next) = self.rng.pick(&others)
            && self.rng.chance(500)
        {
            self.node(next).clocks.set_like(&wrong);
            self.jumped(next, true);
        }
    }

    fn jumped(&mut self, id: NodeId, is_short: bool) {
        self.wrong_clock = Some(id);
        self.fired.count(Fault::Clock);
        if is_short {
            self.queue.after(self.rng.between(50, 500) * 1_000, WorldEvent::Cure(Cure::Clock(id)));
        }
    }

    fn correct_clock(&mut self, id: NodeId) {
        self.nodes[World::place_of(id)].clocks.synchronize(&mut self.rng);
        self.wrong_clock = None;
    }

    /// Returns a leader whose ticks are so slow that it notices a new election late.
    pub(super) fn slow_leader(&self) -> Option<NodeId> {
        let leads = |node: &&Node| node.status().is_some_and(|all| all.values().any(|status| status.leads));
        self.all_present().filter(leads).find(|node| node.clocks.tick_us() > 2 * TICK_US).map(|node| node.id)
    }

    /// Changes the speed of a node's ticks, until the next change or the end of all faults.
    pub(super) fn drift(&mut self, id: NodeId) {
        self.nodes[World::place_of(id)].clocks.set_drift(&mut self.rng);
        self.fired.count(Fault::Drift);
    }
}
