//! The state machine of each replica on a node.

use rove_core::apply_version::ApplyVersions;
use rove_core::conversation::PartitionMachine;
use rove_core::directory::DirectoryMachine;
use rove_core::store::MemoryStore;
use rove_core::thin::{Copier, Holding, holding};
use rove_protocol::ids::PartitionId;

use super::Running;
use super::engine::Served;

pub(super) enum Machine {
    Conversations(Box<PartitionMachine>),
    /// Of a replica that is not whole.
    Copies(Box<Copier>),
    Directory(DirectoryMachine),
}

impl Machine {
    /// Loads the machine of a partition with conversations.
    pub(super) fn load(store: &MemoryStore, partition: PartitionId) -> Served<Self> {
        Ok(match holding(store, partition)? {
            Holding::Whole => Self::Conversations(Box::new(PartitionMachine::load(store, partition)?)),
            _ => Self::Copies(Box::new(Copier::load(store, partition, ApplyVersions::THIS)?)),
        })
    }

    pub(super) fn holding(&self) -> Holding {
        if let Self::Copies(copier) = self { copier.holding() } else { Holding::Whole }
    }

    pub(super) fn applied(&self) -> u64 {
        match self {
            Self::Conversations(machine) => machine.applied(),
            Self::Copies(copier) => copier.applied(),
            Self::Directory(machine) => machine.applied(),
        }
    }

    pub(super) fn state_hash(&self) -> u64 {
        match self {
            Self::Conversations(machine) => machine.state_hash(),
            Self::Copies(copier) => copier.state_hash(),
            Self::Directory(machine) => machine.state_hash(),
        }
    }
}

impl Running {
    pub(super) fn applied(&self, partition: PartitionId) -> u64 {
        self.machines.get(&partition).map_or(0, Machine::applied)
    }

    pub(super) fn state_hash(&self, partition: PartitionId) -> u64 {
        self.machines.get(&partition).map_or(0, Machine::state_hash)
    }

    pub(super) fn holding(&self, partition: PartitionId) -> Holding {
        self.machines.get(&partition).map_or(Holding::Whole, Machine::holding)
    }
}
