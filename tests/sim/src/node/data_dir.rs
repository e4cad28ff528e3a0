//! The data directory of a simulated node: everything that survives a restart.

use std::collections::BTreeMap;

use rove_core::cluster::formation::{Boot, Record, StoreId};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::cluster::runs::{Run, Runs};
use rove_core::directory::MemoryDirectory;
use rove_core::raft::{ConfState, Install, member_of};
use rove_core::store::{MemoryStore, StateStore as _};
use rove_protocol::ids::{NodeId, PartitionId};

use super::{Context, Node, snapshots};
use crate::bugs::Bug;
use crate::disk::LogDisk;
use crate::faults::Fault;
use crate::journal;

/// The present run of a node, as it reports it.
#[derive(Debug, Clone, Copy)]
pub struct Pulse {
    pub run: Run,
    /// See [`DataDir::contacts`].
    pub contacts: u64,
}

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
    /// How often the runs were written after contact with a peer. Only the simulation reads this
    /// number: it tells the age of a copy without the code that is tested.
    pub contacts: u64,
    /// The last known run of each peer.
    pub(super) peers: BTreeMap<NodeId, Pulse>,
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
            contacts: 0,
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
}

impl Node {
    /// Returns whether the disk has lost data.
    pub fn is_damaged(&self) -> bool {
        self.data.log.is_rotten() || self.data.is_old || self.state_lost
    }

    /// Makes all written changes of conversations durable. Returns the durable index of each
    /// partition.
    pub(super) fn flush(&mut self) -> Result<Vec<(PartitionId, u64)>, String> {
        let Some(running) = &mut self.running else { return Ok(Vec::new()) };
        for batch in running.unflushed.drain(..) {
            self.data.flushed.write(&batch).map_err(|error| error.to_string())?;
        }
        let conversations = running.machines.iter().filter(|(partition, _)| **partition != DIRECTORY);
        Ok(conversations.map(|(partition, machine)| (*partition, machine.applied())).collect())
    }

    /// Makes a random prefix of the written changes durable, before a crash. The directory keeps
    /// all its changes or none.
    pub fn flush_partly(&mut self, context: &mut Context<'_>) {
        let Some(running) = &mut self.running else { return };
        if context.rng.chance(500) {
            self.data.checkpoint = running.directory.clone();
        }
        let kept = usize::try_from(context.rng.below(running.unflushed.len() as u64 + 1)).unwrap_or(0);
        if (1..running.unflushed.len()).contains(&kept) {
            context.fired.count(Fault::PartialFlush);
        }
        running.unflushed.truncate(kept);
        if let Err(what) = self.flush() {
            context.record(journal::Record::Wrong { what });
        }
    }

    /// Deletes the state of one partition of conversations, or of all. The logs stay.
    pub fn lose_state(&mut self, context: &mut Context<'_>) {
        let partition = context.rng.between(1, context.plan.partitions.into());
        let only = context.rng.chance(500).then_some(partition);
        let lost = (1..=context.plan.partitions).filter(|number| only.is_none_or(|only| only == u64::from(*number)));
        for partition in lost.map(PartitionId) {
            self.data.installed.remove(&partition);
            if context.plan.is_spread {
                context.record(journal::Record::CopyLost { node: self.id, partition });
            }
            if let Err(error) = snapshots::replace(&self.data.flushed, partition, &Vec::new()) {
                context.record(journal::Record::Wrong { what: error.to_string() });
            }
        }
        self.state_lost = true;
    }

    /// Fills the empty data directory with the state of a backup, as `rove-server restore` does.
    /// `applied` has the last entry of each partition.
    pub fn restore(&mut self, store: MemoryStore, directory: MemoryDirectory, applied: &[(PartitionId, u64)]) {
        (self.data.flushed, self.data.checkpoint) = (store, directory);
        for &(partition, index) in applied {
            let conf_state = ConfState { voters: vec![member_of(self.id, 0)], ..ConfState::default() };
            self.data.installed.insert(partition, Install { index, term: 1, conf_state });
        }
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
