//! Chooses the faults and how severe they are.

use rove_protocol::ids::NodeId;

use crate::faults::{Fault, Faults};
use crate::network::{Conditions, Network};
use crate::options::WITH_SPREAD;
use crate::rng::Rng;

/// The end of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cure {
    /// Ends one kind of bad network conditions.
    Conditions(Fault),
    /// Unblocks the paths that [`Nemesis::block`] blocked under this number.
    Unblock(u64),
    Resume(NodeId),
    /// Makes a disk fast again.
    QuickDisk(NodeId),
    /// Makes all writers of the state fast again.
    QuickStore(NodeId),
    /// Ends the drain of a node.
    Serve(NodeId),
    /// Sets the wall clock of a node right.
    Clock(NodeId),
    /// Restarts a node with a newer release.
    Upgrade(NodeId),
    /// Restores the store of a client whose messages are held up.
    Restore(usize),
}

#[derive(Debug)]
pub struct Nemesis {
    faults: Faults,
    names: u64,
}

impl Nemesis {
    pub fn new(faults: Faults) -> Self {
        Self { faults, names: 0 }
    }

    pub fn choose(&self, rng: &mut Rng) -> Option<Fault> {
        let mut kinds: Vec<Fault> = self.faults.iter().collect();
        // Replicas fill and thin only after a change of the member map, so these need more turns.
        if kinds.iter().any(|kind| WITH_SPREAD.contains(kind)) && rng.chance(350) {
            kinds.retain(|kind| {
                WITH_SPREAD.contains(kind) || [Fault::Add, Fault::Remove, Fault::Replace].contains(kind)
            });
        }
        rng.pick(&kinds)
    }

    /// Returns whether a power failure leaves a part of the last write.
    pub fn tears(&self) -> bool {
        self.faults.has(Fault::TornTail)
    }

    /// Returns whether a crash leaves changes of the state that were not flushed.
    pub fn flushes_partly(&self) -> bool {
        self.faults.has(Fault::PartialFlush)
    }

    /// Makes the network worse in one respect.
    pub fn worsen(&self, fault: Fault, conditions: &mut Conditions, rng: &mut Rng) {
        match fault {
            Fault::Loss => conditions.loss = rng.pick(&[10, 100, 300]).unwrap_or(100),
            Fault::Duplicate => conditions.duplicate = rng.between(20, 300),
            Fault::Reorder => conditions.reorder = rng.between(20, 500),
            Fault::StaleForward => conditions.stale = rng.between(50, 500),
            Fault::Delay => conditions.delay_us = rng.between(20, 500) * 1_000,
            _ => {}
        }
    }

    /// Reverts [`Nemesis::worsen`].
    pub fn restore(fault: Fault, conditions: &mut Conditions) {
        let normal = Conditions::default();
        match fault {
            Fault::Loss => conditions.loss = normal.loss,
            Fault::Duplicate => conditions.duplicate = normal.duplicate,
            Fault::Reorder => conditions.reorder = normal.reorder,
            Fault::StaleForward => conditions.stale = normal.stale,
            Fault::Delay => conditions.delay_us = normal.delay_us,
            _ => {}
        }
    }

    /// Blocks all paths between two groups of nodes. Returns the number with which to unblock them.
    pub fn separate(&mut self, fault: Fault, these: &[NodeId], those: &[NodeId], network: &mut Network) -> u64 {
        self.names += 1;
        let paths = these.iter().flat_map(|one| those.iter().flat_map(|other| [(*one, *other), (*other, *one)]));
        network.block(self.names, fault, paths);
        self.names
    }

    /// Blocks paths around `id`. `nodes` are the members of the cluster. Returns the number with
    /// which to unblock the paths.
    pub fn block(&mut self, fault: Fault, id: NodeId, nodes: &[NodeId], network: &mut Network, rng: &mut Rng) -> u64 {
        self.names += 1;
        let others: Vec<NodeId> = nodes.iter().copied().filter(|other| *other != id).collect();
        let paths: Vec<(NodeId, NodeId)> = match fault {
            Fault::Partition => others.iter().flat_map(|other| [(id, *other), (*other, id)]).collect(),
            Fault::OneWay => rng.pick(&others).map(|other| (other, id)).into_iter().collect(),
            _ => match others.as_slice() {
                [one, other, ..] => vec![(*one, *other), (*other, *one)],
                _ => Vec::new(),
            },
        };
        network.block(self.names, fault, paths);
        self.names
    }
}
