//! Hands over the leadership of a partition to another node.

use std::time::Duration;

use rove_core::partition::HandoverError;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::oneshot;

use super::handle::Node;

/// The size of the queue of requests: one for each partition.
pub(super) const HANDOVERS: usize = 1 + super::MAX_PARTITIONS as usize;

pub(super) struct HandoverRequest {
    pub(super) partition: PartitionId,
    pub(super) to: NodeId,
    pub(super) done: oneshot::Sender<Result<(), HandoverError>>,
}

/// The time limit of a handover. Raft gives up after an election timeout, and a loaded machine may
/// notice that late.
const TIME_LIMIT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoveError {
    #[error("there is no partition {partition}: the cluster has 0 (the directory) to {last}")]
    UnknownPartition { partition: PartitionId, last: u16 },
    #[error(transparent)]
    Refused(#[from] HandoverError),
    #[error("node {0} has not taken over in time")]
    NotTaken(NodeId),
    #[error("the node is stopping")]
    Stopping,
}

impl Node {
    /// Hands over the leadership of `partition` to node `to`. Returns when that node leads.
    ///
    /// # Errors
    /// If node `to` has not taken over. This node then still leads, unless it has resigned.
    pub async fn hand_over(&self, partition: PartitionId, to: NodeId) -> Result<(), MoveError> {
        if partition.0 > self.partitions() {
            return Err(MoveError::UnknownPartition { partition, last: self.partitions() });
        }
        let (done, answer) = oneshot::channel();
        match self.0.handovers.try_send(HandoverRequest { partition, to, done }) {
            Ok(()) => {}
            // A handover for each partition is in progress. Those must end first.
            Err(TrySendError::Full(_)) => return Err(MoveError::NotTaken(to)),
            Err(TrySendError::Closed(_)) => return Err(MoveError::Stopping),
        }
        answer.await.map_err(|_| MoveError::Stopping)??;
        let mut leaders = self.leaders();
        let taken =
            leaders.wait_for(|leaders| leaders.get(usize::from(partition.0)).is_some_and(|one| *one == Some(to)));
        match tokio::time::timeout(TIME_LIMIT, taken).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(MoveError::Stopping),
            Err(_) => Err(MoveError::NotTaken(to)),
        }
    }
}
