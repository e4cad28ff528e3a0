//! Completes the removal of a node: the node drains, and the leader of the directory then marks it
//! as removed.

use std::time::Duration;

use rove_core::cluster::membership::{MemberMap, Standing, follows};
use rove_protocol::ids::PartitionId;

use super::report::Report;
use super::spread::SpreadStatus;
use super::{Drainer, MapKeeper, Nodes};
use crate::media::Media;

/// How long a removal waits for a remaining node that is silent: longer than a restart.
const DOWN_AFTER: Duration = Duration::from_secs(10);

impl MapKeeper {
    fn standing(&self, map: &MemberMap) -> Option<Standing> {
        map.nodes.get(&self.me).map(|member| member.standing)
    }

    pub(super) fn drain_if_leaving(&self, nodes: &Nodes, drainer: &Drainer) {
        let leaves = self.formation.lock().map().is_some_and(|map| self.standing(map) == Some(Standing::Leaving));
        // If no other node is ready, this node continues to serve. The next check tries again.
        if leaves && nodes.has_ready_peer() {
            drainer.start();
        }
    }

    /// Marks leaving nodes as removed when they have left every Raft group. The leader of the
    /// directory does this. If two nodes do it at the same time, the directory accepts one of the
    /// changes.
    ///
    /// The other nodes must have applied the new groups first. Otherwise they could still need the
    /// vote of the removed node. `left_at` has the log indexes from the previous check for this.
    /// They must also have copied their new files and history, while the leaving node is still a
    /// source.
    pub(super) async fn end_leaving(&self, nodes: &Nodes, media: &Media, left_at: &mut Option<Vec<u64>>) {
        let node = nodes.node();
        let earlier = left_at.take();
        let next = self.formation.lock().map().and_then(|map| Some((map.without_leaving()?, map.clone())));
        let Some((next, map)) = next else { return };
        let leads = node.leader(PartitionId(0)) == Some(self.me);
        let groups = node.groups();
        // There are no groups before the first tick.
        let done = leads
            && !groups.is_empty()
            && (0..).map(PartitionId).zip(&groups).all(|(partition, group)| follows(&map, partition, group));
        if !done {
            return;
        }
        let indexes = left_at.insert(
            earlier.unwrap_or_else(|| nodes.own().partitions.iter().map(|replica| replica.committed).collect()),
        );
        let knows =
            |report: Report| report.partitions.iter().zip(&*indexes).all(|(replica, index)| replica.applied >= *index);
        let remaining =
            nodes.seen().into_iter().filter(|seen| next.present(seen.node).is_some() && seen.age < DOWN_AFTER);
        let (others, reports): (Vec<_>, Vec<_>) = remaining.filter_map(|seen| Some((seen.node, seen.report?))).unzip();
        if reports.into_iter().all(knows)
            && SpreadStatus::new(&map, &nodes.disks()).to_fill == 0
            && media.have_settled(others).await
            && let Err(error) = self.propose(node, next).await
        {
            tracing::debug!(%error, "the end of a node's removal has to wait");
        }
    }
}
