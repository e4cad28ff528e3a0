//! Counts the ticks since a leader has last talked with a follower.

use std::collections::BTreeMap;

use rove_core::raft::ReplicaRole;
use rove_protocol::ids::PartitionId;

use super::{Context, Running};
use crate::journal::Record;

/// The usual ticks between two messages of a leader. Only a longer silence is recorded.
const HEARTBEAT_TICKS: u64 = 2;

/// The lease of a planted bug. If all timers run at the same speed, it ends before a follower
/// starts an election, which takes at least ten ticks.
const LEASE_TICKS: u64 = 7;

#[derive(Default)]
struct Ticks {
    since_sent: u64,
    since_received: u64,
}

/// The partitions that a node led at its last tick.
#[derive(Default)]
pub(super) struct Leaderships(BTreeMap<PartitionId, Ticks>);

impl Leaderships {
    pub(super) fn sent(&mut self, partition: PartitionId) {
        self.0.entry(partition).and_modify(|ticks| ticks.since_sent = 0);
    }

    pub(super) fn received(&mut self, partition: PartitionId) {
        self.0.entry(partition).and_modify(|ticks| ticks.since_received = 0);
    }

    pub(super) fn has_lease(&self, partition: PartitionId) -> bool {
        self.0.get(&partition).is_some_and(|ticks| ticks.since_received < LEASE_TICKS)
    }
}

impl Running {
    /// Counts a tick, and records silent leaders. A single node has no followers.
    pub(super) fn count_tick(&mut self, context: &mut Context<'_>) {
        if self.map.all_present().count() == 1 {
            return;
        }
        for (partition, status) in self.core.statuses() {
            if status.replica.role != ReplicaRole::Leader {
                self.leaderships.0.remove(&partition);
                continue;
            }
            let ticks = self.leaderships.0.entry(partition).or_default();
            if ticks.since_sent > HEARTBEAT_TICKS {
                context.record(Record::Silent { node: self.id, partition, ticks: ticks.since_sent });
            }
            ticks.since_sent += 1;
            ticks.since_received += 1;
        }
    }
}
