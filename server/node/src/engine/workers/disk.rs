//! What a node tells the others about the history on its disk.

use std::sync::atomic::Ordering;

use rove_core::cluster::membership::REPLICAS;
use rove_core::cluster::room::Disk;
use rove_core::thin::Holding;
use rove_protocol::ids::PartitionId;

use crate::engine::handle::{Node, Shared};
use crate::engine::stats::{PartitionStats, Role};
use crate::storage::state::StateDb;

/// Measures the history of each partition, if the cluster has or may have thin replicas. May wait
/// for the disk.
pub(super) fn measure(shared: &Shared, state: &StateDb) {
    let map = shared.members.directory_map.borrow().clone();
    // Until its members change, the directory of a new or restored cluster has no map.
    let is_large = map.map_or_else(
        || shared.members.most_replicas() > usize::from(REPLICAS),
        |map| map.spread || map.all_present().count() > usize::from(map.replicas),
    );
    let measured = if is_large || state.has_thin() { shared.partitions } else { 0 };
    *shared.history_bytes.lock() =
        (1..=measured).map(|partition| state.history_bytes(PartitionId(partition))).collect();
}

impl Node {
    /// Returns whether the history is spread, as far as this node knows.
    pub fn is_spread(&self) -> bool {
        self.state().has_thin() || self.0.shared.members.directory_map.borrow().as_ref().is_some_and(|map| map.spread)
    }

    /// Like [`Node::is_restoring`], but false if only thin replicas copy their rows because they
    /// have missed too much.
    pub fn is_damaged(&self) -> bool {
        let is_sound = |replica: &PartitionStats| replica.role != Role::Restoring || replica.holding != Holding::Whole;
        self.is_restoring() && !(self.state().has_thin() && self.partition_stats().iter().all(is_sound))
    }

    /// Returns the disk as of the last second. It has no histories if all replicas are whole and
    /// must stay so.
    pub fn disk(&self) -> Disk {
        let shared = &self.0.shared;
        let bytes = shared.history_bytes.lock().clone();
        if bytes.is_empty() && !self.state().has_thin() {
            return Disk::default();
        }
        // A replica that waits for its first snapshot has no mark, but no history either.
        let is_spread = self.is_spread();
        let holding = |of: PartitionStats| if is_spread && of.applied == 0 { Holding::Thin } else { of.holding };
        let holdings = self.partition_stats().into_iter().skip(1).map(holding);
        let histories = holdings.zip(bytes.into_iter().chain(std::iter::repeat(0))).collect();
        Disk { spare: shared.disk_spare.load(Ordering::Relaxed), histories }
    }
}
