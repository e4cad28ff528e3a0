//! Connects the processes of nodes, so that they form the cluster and confirm their data
//! directories. Operators help nodes that wait for lost ones.

use rove_core::cluster::formation::FormationError;
use rove_protocol::ids::NodeId;

use super::{World, WorldEvent};
use crate::disk::Crash;
use crate::journal::Record;
use crate::node::{DataDir, Node, Pulse, Waits};

/// The share of processes with news that reach each other in one step, in thousandths. So they meet
/// in any order.
const MEET: u64 = 300;

/// The shortest and the longest age of a disk that goes back.
const AGE_US: (u64, u64) = (200_000, 4_000_000);

/// The documented window: a peer may confirm a copy that was made this many seconds of contact
/// after the peer last heard of the node. A simulated node counts one with each report.
const WINDOW: u64 = 3;

impl World {
    pub(super) fn look_after_joining(&mut self) {
        let nodes = self.plan.nodes;
        for (at, &one) in nodes.iter().enumerate() {
            for &other in &nodes[at + 1..] {
                self.meet(one, other);
            }
            if self.waits_for_lost_nodes(one) {
                // The operator runs `rove-server cluster trust`.
                self.with_node(one, Node::run);
            }
        }
    }

    /// Lets two processes greet each other, if they can and have news.
    fn meet(&mut self, one: NodeId, other: NodeId) {
        let Some(first) = self.node(one).greeting() else { return };
        let Some(second) = self.node(other).greeting() else { return };
        let has_news = self.node(one).has_news_from(other, &second) || self.node(other).has_news_from(one, &first);
        if !has_news || self.network.is_blocked(one, other) || !self.rng.chance(MEET) {
            return;
        }
        if let Ok([first, second]) = self.nodes.get_disjoint_mut([one, other].map(Self::place_of))
            && let Err(why) = first.meet(second)
        {
            self.refused(&why);
        }
        // A refusal can end a wait too: a node without its disk cannot confirm another one.
        self.with_node(one, Node::join);
        self.with_node(other, Node::join);
    }

    fn refused(&mut self, why: &FormationError) {
        match why {
            // The original is lost, so this is the end of the node.
            FormationError::OldCopy { node } => {
                self.with_node(*node, |node, context| node.quarantine(why.to_string(), context));
            }
            // The node waits for an operator, or will learn that it was removed.
            FormationError::OtherStore { .. }
            | FormationError::Replaced { .. }
            | FormationError::NotMember { .. }
            | FormationError::Removed { .. } => {}
            _ => self.record(Record::Wrong { what: why.to_string() }),
        }
    }

    /// Returns whether only nodes without a disk could confirm the disk of this node.
    fn waits_for_lost_nodes(&mut self, id: NodeId) -> bool {
        let Some(Waits::ForConfirmation(nodes)) = self.node(id).waits() else { return false };
        nodes.iter().all(|node| self.node(*node).quarantined)
    }

    /// Copies the disk of a node. Later the disk goes back to this copy.
    pub(super) fn copy_disk(&mut self, id: NodeId) {
        if self.node(id).is_running() {
            let copy = Box::new(self.node(id).data.clone());
            let age_us = self.rng.between(AGE_US.0, AGE_US.1);
            self.queue.after(age_us, WorldEvent::DiskGoesBack(id, copy));
        }
    }

    /// Replaces the disk of a node with an old copy, as when the snapshot of a machine is restored.
    /// At most one disk is damaged.
    pub(super) fn go_back(&mut self, id: NodeId, mut copy: DataDir) {
        let damaged = self.all_present().any(Node::is_damaged);
        // During lasting faults, the healthy nodes stay healthy.
        let have_faults_ended = self.healed || self.lasting.is_some();
        if have_faults_ended || self.change.is_some() || damaged || !self.is_protected(id, &copy) {
            return;
        }
        self.crash(id, Crash::Kill, false);
        copy.log.crash(Crash::Power, false, &mut self.rng);
        copy.is_old = true;
        self.stop_only_witness(id, &copy);
        self.node(id).data = copy;
        self.restart_later(id);
    }

    /// Makes the hardest case likely: if only one node can recognise the copy, it is absent.
    fn stop_only_witness(&mut self, id: NodeId, copy: &DataDir) {
        let knows_more = |node: &&Node| node.remembered(id).0.is_some_and(|pulse| pulse.contacts > copy.contacts);
        let witnesses: Vec<NodeId> = self.all_present().filter(knows_more).map(|node| node.id).collect();
        if let [witness] = witnesses[..] {
            self.keep_away(witness);
        }
    }

    /// Returns whether the other nodes know enough to recognise an old copy, whichever of them are
    /// absent later: one knows a later state, and none was left behind shortly before the copy.
    /// `docs/operating/backup.md` lists the other cases. Such a copy must never start.
    fn is_protected(&self, id: NodeId, copy: &DataDir) -> bool {
        let others = || self.all_present().filter(|node| node.id != id).map(|node| node.remembered(id));
        let contacts = |pulse: Option<Pulse>| Some(pulse.filter(|pulse| pulse.run.boot.store == copy.store)?.contacts);
        let knows_more = others().filter_map(|(on_disk, _)| contacts(on_disk)).any(|known| known > copy.contacts);
        let mut known = others().flat_map(<[_; 2]>::from).filter_map(contacts);
        let in_window = known.any(|known| (known..=known + WINDOW).contains(&copy.contacts));
        let is_same = self.all_present().any(|node| node.id == id && node.data.store == copy.store);
        is_same && knows_more && !in_window
    }
}
