//! The node's replica of the cluster's policy, and the version of it that the server follows.

use std::sync::Arc;

use rove_core::directory::policy::ClusterPolicy;
use tokio::sync::watch;

use super::error::CallError;
use super::handle::Node;

pub(super) struct SharedPolicy {
    /// As of the last directory entry applied here.
    pub(super) stored: watch::Sender<Arc<ClusterPolicy>>,
    /// The highest number if nothing follows the policy, so that nobody waits.
    in_force: watch::Sender<u64>,
}

impl Default for SharedPolicy {
    fn default() -> Self {
        Self { stored: watch::Sender::default(), in_force: watch::Sender::new(u64::MAX) }
    }
}

impl Node {
    pub fn policy(&self) -> Arc<ClusterPolicy> {
        self.0.shared.policy.stored.borrow().clone()
    }

    pub(crate) fn policy_changes(&self) -> watch::Receiver<Arc<ClusterPolicy>> {
        self.0.shared.policy.stored.subscribe()
    }

    /// Records that all parts of the server follow this version of the policy.
    pub(crate) fn set_policy_in_force(&self, version: u64) {
        self.0.shared.policy.in_force.send_replace(version);
    }

    /// Waits until the server follows the policy that its replica has.
    pub(crate) async fn policy_in_force(&self) {
        let stored = self.policy().version;
        // Cannot fail: the node has the sender.
        _ = self.0.shared.policy.in_force.subscribe().wait_for(|in_force| *in_force >= stored).await;
    }

    /// Waits until the server follows every change of the policy that any node has acknowledged.
    ///
    /// # Errors
    /// As [`Node::catch_up`].
    pub(crate) async fn catch_up_policy(&self) -> Result<(), CallError> {
        self.catch_up_directory().await?;
        self.policy_in_force().await;
        Ok(())
    }
}
