//! Lets a new leader apply the entries of its predecessor before it reads the settled ids.
//!
//! A node knows that it leads before it has applied these entries. With older settled ids, it would
//! repeat pushes that were sent already.

use rove_core::conversation::read;
use rove_protocol::ids::PartitionId;

use super::{Done, Leader, RETRY};

impl Leader {
    /// Starts with the partition when its state has caught up. It proposes nothing: directly after
    /// a start, an entry could date the log by a clock that no device has checked.
    pub(super) fn take_over(&mut self, partition: PartitionId) {
        if !self.has_settled_ids(partition) {
            return self.lead(partition);
        }
        self.epoch += 1;
        let epoch = self.epoch;
        let node = self.push.node.clone();
        self.taking_over.insert(partition, epoch);
        self.tasks.spawn(async move {
            // Without an answer the leader starts too: a repeated push is better than none.
            _ = tokio::time::timeout(RETRY, node.catch_up(partition)).await;
            Done::TookOver { partition, epoch }
        });
    }

    pub(super) fn took_over(&mut self, partition: PartitionId, epoch: u64) {
        if self.taking_over.get(&partition) == Some(&epoch) {
            self.taking_over.remove(&partition);
            self.lead(partition);
        }
    }

    /// A service without a settled id begins with the next message, and would miss those that
    /// arrive during a wait.
    fn has_settled_ids(&self, partition: PartitionId) -> bool {
        let known = read::push_settled(self.push.node.state(), partition).unwrap_or_default();
        let services = self.services();
        !services.is_empty() && services.iter().all(|service| known.iter().any(|(id, _)| id == service))
    }
}
