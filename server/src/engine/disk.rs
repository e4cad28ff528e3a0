//! What a node tells the others about the history on its disk.

use std::sync::atomic::Ordering;

use rove_core::cluster::room::Disk;
use rove_protocol::ids::PartitionId;

use super::handle::{Node, Shared};
use crate::storage::state::StateDb;

/// Measures the history of each partition, if the cluster has or may have thin replicas. May wait
/// for the disk.
pub(super) fn measure(shared: &Shared, state: &StateDb) {
    let map = shared.members.directory_map.borrow().clone();
    let is_large = map.is_some_and(|map| map.spread || map.all_present().count() > usize::from(map.replicas));
    let partitions = (1..=shared.partitions).filter(|_| is_large || state.has_thin());
    *shared.history_bytes.lock() = partitions.map(|partition| state.history_bytes(PartitionId(partition))).collect();
}

impl Node {
    /// Returns the disk as of the last second. It has no histories if all replicas are whole and
    /// must stay so.
    pub(crate) fn disk(&self) -> Disk {
        let shared = &self.0.shared;
        let bytes = shared.history_bytes.lock().clone();
        if bytes.is_empty() && !self.state().has_thin() {
            return Disk::default();
        }
        let holdings = self.partition_stats().into_iter().skip(1).map(|replica| replica.holding);
        let histories = holdings.zip(bytes.into_iter().chain(std::iter::repeat(0))).collect();
        Disk { spare: shared.disk_spare.load(Ordering::Relaxed), histories }
    }
}
