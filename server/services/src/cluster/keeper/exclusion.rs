//! Keeps the reason why this node is not admitted to the cluster.

use parking_lot::Mutex;
use rove_core::cluster::formation::FormationError;
use rove_protocol::ids::NodeId;
use tokio::sync::watch;

pub(super) struct Exclusion {
    me: NodeId,
    /// The last logged reason.
    reason: Mutex<Option<FormationError>>,
    /// The reason why this node cannot take part in the cluster, however long it waits.
    permanent: watch::Sender<Option<FormationError>>,
}

impl Exclusion {
    pub(super) fn new(me: NodeId) -> Self {
        Self { me, reason: Mutex::default(), permanent: watch::Sender::default() }
    }

    /// Logs and keeps an error that concerns this node, because its operator has to act.
    pub(super) fn note(&self, error: &FormationError, has_joined: bool) {
        let concerns_this_node = match error {
            FormationError::OtherStore { node, .. }
            | FormationError::Replaced { node, .. }
            | FormationError::OldCopy { node, .. }
            | FormationError::CannotApply { node, .. }
            | FormationError::NotMember { node }
            | FormationError::Removed { node } => *node == self.me,
            FormationError::OtherPartitions { .. }
            | FormationError::OtherFounding { .. }
            | FormationError::OtherMembers { .. } => true,
        };
        let mut reason = self.reason.lock();
        if concerns_this_node && reason.as_ref() != Some(error) {
            tracing::error!("this node is not admitted to the cluster: {error}");
            *reason = Some(error.clone());
        }
        drop(reason);
        let permanent = match error {
            FormationError::CannotApply { .. } => true,
            // A node that does not belong to the cluster waits to be added.
            FormationError::Removed { .. } => has_joined,
            _ => false,
        };
        if concerns_this_node && permanent {
            self.permanent.send_replace(Some(error.clone()));
        }
    }

    /// Forgets the last reason, because the node has joined the cluster.
    pub(super) fn admitted(&self) {
        *self.reason.lock() = None;
    }

    pub(super) fn reason(&self) -> Option<FormationError> {
        self.reason.lock().clone()
    }

    /// Waits for a reason that cannot pass.
    pub(super) async fn permanent(&self) -> FormationError {
        let mut reason = self.permanent.subscribe();
        // This cannot fail, because `self` has the sender.
        let why = reason.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        match why {
            Some(why) => why,
            None => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn a_removal_is_permanent_only_for_this_node_and_after_it_has_joined() {
        let exclusion = Exclusion::new(NodeId(1));
        exclusion.note(&FormationError::Removed { node: NodeId(2) }, true);
        assert_eq!(exclusion.reason(), None);
        let removed = FormationError::Removed { node: NodeId(1) };
        exclusion.note(&removed, false);
        assert_eq!(exclusion.reason().as_ref(), Some(&removed));
        assert_eq!(exclusion.permanent().now_or_never(), None);
        exclusion.admitted();
        assert_eq!(exclusion.reason(), None);
        exclusion.note(&removed, true);
        assert_eq!(exclusion.permanent().now_or_never(), Some(removed));
    }
}
