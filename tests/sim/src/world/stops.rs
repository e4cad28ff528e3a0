//! Stops and restarts nodes.

use rove_protocol::ids::NodeId;

use super::{World, WorldEvent};
use crate::disk::Crash;
use crate::faults::Fault;
use crate::journal::Record;
use crate::node::Node;
use crate::wire::SessionId;

/// The longest time that a process needs to restart.
const RESTART_US: u64 = 1_500_000;

/// The shortest absence after which a node needs a snapshot: about thirty entries.
const AWAY_US: u64 = 1_500_000;

impl World {
    pub(super) fn restart(&mut self, id: NodeId) {
        let now_us = self.queue.now_us();
        let present = self.is_present(id);
        let node = self.node(id);
        if present && !node.is_up() && !node.quarantined && now_us >= node.away_until_us {
            self.with_node(id, Node::start);
        }
    }

    pub(super) fn restart_later(&mut self, id: NodeId) {
        // Some nodes return before the others notice. They are in the same term, and their votes in
        // it still count.
        let most = if self.rng.chance(400) { RESTART_US / 50 } else { RESTART_US };
        self.queue.after(self.rng.below(most), WorldEvent::Restart(id));
    }

    /// Stops a node if it runs. Returns whether data was lost.
    pub(super) fn crash(&mut self, id: NodeId, crash: Crash, tear: bool) -> bool {
        let at = World::place_of(id);
        if !self.nodes[at].is_up() {
            return false;
        }
        if self.nemesis.flushes_partly() {
            self.with_node(id, Node::flush_partly);
        }
        let loss = self.nodes[at].crash(crash, tear, &mut self.rng);
        if loss.torn {
            self.fired.count(Fault::TornTail);
        }
        self.record(Record::Down { node: id });
        self.close_connections_of(id);
        loss.lost > 0
    }

    /// Closes the connections of a node that has stopped. Its clients notice after a random time.
    pub(super) fn close_connections_of(&mut self, id: NodeId) {
        for other in self.present().into_iter().filter(|other| *other != id) {
            self.network.cut(id, other);
        }
        self.deferred.remove(&id);
        let sessions: Vec<SessionId> = self
            .client_connections
            .iter()
            .filter(|(_, connection)| connection.node == id)
            .map(|(session, _)| *session)
            .collect();
        for session in sessions {
            self.queue.after(self.rng.below(200_000), WorldEvent::ClientLost(session));
        }
    }

    /// Stops a node long enough for it to need a snapshot, if all nodes run.
    pub(super) fn leave(&mut self, id: NodeId) {
        if self.all_present().all(Node::is_running) {
            self.keep_away(id);
        }
    }

    /// Stops a node for some seconds, even if others are down.
    pub(super) fn keep_away(&mut self, id: NodeId) {
        self.crash(id, Crash::Kill, false);
        let away_us = AWAY_US + self.rng.below(2 * AWAY_US);
        self.node(id).away_until_us = self.queue.now_us() + away_us;
        self.queue.after(away_us, WorldEvent::Restart(id));
    }

    /// Stops a node at a step of an installation, a thinning or a filling.
    pub(super) fn crash_at_step(&mut self, id: NodeId, step: Fault) {
        self.fired.count(step);
        for node in &mut self.nodes {
            node.crash_at = None;
        }
        let kind = if self.rng.chance(500) { Crash::Kill } else { Crash::Power };
        self.crash(id, kind, false);
        self.restart_later(id);
    }
}
