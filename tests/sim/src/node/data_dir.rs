//! The data directory of a simulated node: everything that survives a restart.

use std::collections::BTreeMap;

use rove_core::cluster::formation::{Boot, Record, StoreId};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::cluster::runs::{Run, Runs, Testimony};
use rove_core::directory::MemoryDirectory;
use rove_core::raft::Install;
use rove_core::store::MemoryStore;
use rove_protocol::ids::{NodeId, PartitionId};

use super::Node;
use crate::bugs::Bug;
use crate::disk::LogDisk;

#[derive(Debug, Clone)]
pub struct DataDir {
    pub store: StoreId,
    /// The Raft log.
    pub log: LogDisk,
    /// The durable part of the state store.
    pub(super) flushed: MemoryStore,
    /// The last checkpoint of the directory.
    pub(super) checkpoint: MemoryDirectory,
    /// The last snapshot that was installed in each partition. Durable together with the state.
    pub(super) installed: BTreeMap<PartitionId, Install>,
    /// The number of starts from this directory.
    pub(super) starts: u64,
    /// What the node knows about its cluster.
    pub(super) record: Record,
    pub(super) runs: Runs,
    /// The last known run of each peer.
    pub(super) peers: BTreeMap<NodeId, Run>,
    /// Whether the directory went back in time. The node has to find this out.
    pub is_old: bool,
}

impl DataDir {
    /// Creates the empty directory with this number on a node. `blank` is the replicated directory
    /// before its first entry.
    pub(super) fn new(node: NodeId, number: u32, blank: &MemoryDirectory, bug: Option<Bug>) -> Self {
        Self {
            store: StoreId(((u128::from(node.0) << 32) | u128::from(number)).to_be_bytes()),
            log: LogDisk::new(bug),
            flushed: MemoryStore::new(),
            checkpoint: blank.clone(),
            installed: BTreeMap::new(),
            starts: 0,
            record: Record::default(),
            runs: Runs::default(),
            peers: BTreeMap::new(),
            is_old: false,
        }
    }

    /// Takes over what identifies another directory. This is a planted bug.
    pub(super) fn keep_identity(&mut self, old: &Self) {
        (self.store, self.starts) = (old.store, old.starts);
        self.record = old.record.clone();
    }

    /// Begins a run of the node.
    pub(super) fn begin(&mut self, nonce: u64) -> Boot {
        self.starts += 1;
        let boot = Boot { store: self.store, number: self.starts, nonce };
        self.runs.begin(boot);
        boot
    }

    /// Returns what a peer that remembers this run would say about a start from this copy.
    pub fn judged_by(&self, remembered: Option<Run>) -> Testimony {
        let mut copy = self.runs.clone();
        copy.begin(Boot { store: self.store, number: self.starts + 1, nonce: 0 });
        copy.compare(remembered)
    }
}

impl Node {
    /// Returns whether the disk has lost data.
    pub fn is_damaged(&self) -> bool {
        self.data.log.is_rotten() || self.data.is_old || self.state_lost
    }

    /// Deletes the state of all conversations. The logs stay.
    pub fn lose_state(&mut self) {
        self.data.flushed = MemoryStore::new();
        self.data.installed.retain(|partition, _| *partition == DIRECTORY);
        self.state_lost = true;
    }

    /// Gives the node an empty data directory, and returns its id.
    pub fn begin_anew(&mut self, bug: Option<Bug>) -> StoreId {
        self.replaced += 1;
        let mut new = DataDir::new(self.id, self.replaced, &self.blank, bug);
        if bug == Some(Bug::RebuiltUnderOldNumber) {
            new.keep_identity(&self.data);
        }
        self.data = new;
        (self.quarantined, self.state_lost) = (false, false);
        self.data.store
    }
}
