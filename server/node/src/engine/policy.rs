//! The node's replica of the cluster's policy, and the version of it that the server follows.

use std::sync::Arc;

use rove_core::directory::policy::ClusterPolicy;
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use tokio::sync::watch;

use super::error::CallError;
use super::handle::Node;

/// How long a change waits for a majority: several elections, and less than a command waits.
const CHANGE_WITHIN: std::time::Duration = std::time::Duration::from_secs(10);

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

    pub fn policy_changes(&self) -> watch::Receiver<Arc<ClusterPolicy>> {
        self.0.shared.policy.stored.subscribe()
    }

    /// Replaces the policy by what `next` makes of the present one, unless that is `None`.
    pub async fn change_policy<E: From<CallError>>(
        &self,
        next: impl Fn(&ClusterPolicy) -> Result<Option<ClusterPolicy>, E>,
    ) -> Result<(), E> {
        let attempts = async {
            loop {
                self.catch_up_directory().await?;
                let Some(policy) = next(&self.policy())? else { return Ok(()) };
                if self.run(&DirectoryCommand::ChangePolicy { policy }).await? == DirectoryOutcome::Done {
                    return Ok(());
                }
            }
        };
        tokio::time::timeout(CHANGE_WITHIN, attempts).await.unwrap_or_else(|_| Err(CallError::Unknown.into()))
    }

    /// Like [`Node::change_policy`], for a change of anything but the settings. It may be repeated.
    pub async fn edit_policy<E: From<CallError>>(
        &self,
        edit: impl Fn(&mut ClusterPolicy) -> Result<(), E>,
    ) -> Result<(), E> {
        self.change_policy(|policy| {
            let mut next = policy.clone();
            edit(&mut next)?;
            Ok((next != *policy).then(|| next.with([])))
        })
        .await
    }

    /// Records that all parts of the server follow this version of the policy.
    pub fn set_policy_in_force(&self, version: u64) {
        self.0.shared.policy.in_force.send_replace(version);
    }

    /// Waits until the server follows the policy that its replica has.
    pub async fn policy_in_force(&self) {
        let stored = self.policy().version;
        // Cannot fail: the node has the sender.
        _ = self.0.shared.policy.in_force.subscribe().wait_for(|in_force| *in_force >= stored).await;
    }

    /// Waits until the server follows every change of the policy that any node has acknowledged.
    ///
    /// # Errors
    /// As [`Node::catch_up`].
    pub async fn catch_up_policy(&self) -> Result<(), CallError> {
        self.catch_up_directory().await?;
        self.policy_in_force().await;
        Ok(())
    }
}
