//! Hands over the leadership of a partition on request, for example of an operator or of a node
//! that drains. Raft calls this a leadership transfer.

use rove_protocol::ids::NodeId;

use super::Partition;
use crate::cluster::duties::MAX_LAG;
use crate::raft::node_of;

/// The reason why a handover was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandoverError {
    #[error("this node does not lead the partition")]
    NotLeader {
        /// `None` if no leader is known.
        leader: Option<NodeId>,
    },
    #[error("node {0} leads already")]
    Leads(NodeId),
    #[error("node {0} has no voting replica of the partition")]
    NotVoter(NodeId),
    /// The node lags by more than `MAX_LAG` entries, or does not respond.
    #[error("node {node} lags ({has} of {needed} entries) or does not respond; try again later")]
    Lags {
        node: NodeId,
        /// The last index that the node is known to have.
        has: u64,
        /// The last index of the leader's log.
        needed: u64,
    },
}

impl Partition {
    /// Starts to hand over the leadership to node `to`. The handover is complete when
    /// [`Partition::leadership`] names that node. If it takes longer than an election timeout,
    /// this node continues to lead. New commands wait in their queues, and none is lost.
    ///
    /// # Errors
    /// The handover was not started, for the reason in [`HandoverError`].
    pub fn hand_over(&mut self, to: NodeId) -> Result<(), HandoverError> {
        if !self.leads() {
            return Err(HandoverError::NotLeader { leader: self.leadership().map(|leadership| leadership.node) });
        }
        if to == self.node {
            return Err(HandoverError::Leads(to));
        }
        let heir = self.replica.voters().into_iter().find(|voter| node_of(*voter) == to);
        let heir = heir.ok_or(HandoverError::NotVoter(to))?;
        let needed = self.replica.status().last;
        let (has, answers) = self.replica.progress_of(heir);
        if !answers || has.saturating_add(MAX_LAG) < needed {
            return Err(HandoverError::Lags { node: to, has, needed });
        }
        if self.replica.transfer_leadership(heir) { Ok(()) } else { Err(HandoverError::NotLeader { leader: None }) }
    }
}
