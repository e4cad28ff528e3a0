//! Linearizable reads. A node needs one before it answers "not found"
//! (decision "Stale replicas never deny").
//!
//! A replica may lag, so it may not have an entry that exists. If a read finds nothing, the replica
//! asks the leader for the last committed entry, waits until it has applied that entry, and reads
//! again.

use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::DirectoryRead;
use rove_protocol::ids::PartitionId;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::oneshot;

use super::error::{CallError, ProposeError};
use super::handle::Node;
use crate::storage::state::StateDb;

/// The size of the queue of linearizable reads: those that arrive before the driver takes them.
pub(super) const READS: usize = 1_024;

/// A request to wait until the state of this node has everything acknowledged by now. `done`
/// receives true then, or false if no leader was reachable.
pub(super) struct ReadRequest {
    pub(super) partition: PartitionId,
    pub(super) done: oneshot::Sender<bool>,
}

impl Node {
    /// Waits until the directory on this node has everything that any node acknowledged before the
    /// call.
    ///
    /// # Errors
    /// As [`Node::catch_up`].
    pub async fn catch_up_directory(&self) -> Result<(), CallError> {
        let lease = &self.0.shared.lease;
        let began = lease.now();
        self.catch_up(DIRECTORY).await?;
        lease.renew(began);
        Ok(())
    }

    /// Waits until the state of `partition` on this node has everything that any node acknowledged
    /// before the call.
    ///
    /// # Errors
    /// [`CallError::Unconfirmed`] if no leader is reachable, [`CallError::ReadsBusy`] if too many
    /// reads wait.
    pub async fn catch_up(&self, partition: PartitionId) -> Result<(), CallError> {
        if usize::from(partition.0) >= self.0.shared.admissions.len() {
            return Err(ProposeError::UnknownPartition(partition).into());
        }
        let (done, seen) = oneshot::channel();
        match self.0.linearizable.try_send(ReadRequest { partition, done }) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => return Err(CallError::ReadsBusy),
            Err(TrySendError::Closed(_)) => return Err(ProposeError::Stopping.into()),
        }
        match seen.await {
            Ok(true) => Ok(()),
            Ok(false) | Err(_) => Err(CallError::Unconfirmed(partition)),
        }
    }

    /// Reads the conversation state. If the result is `absent`, the node catches up with the leader
    /// and reads again. If the second result is `absent` too, the requested item does not exist
    /// (decision "Stale replicas never deny").
    ///
    /// # Errors
    /// On any error, it is unknown whether something exists.
    pub async fn read_linearizable<T: Send + 'static>(
        &self,
        partition: PartitionId,
        absent: impl Fn(&T) -> bool,
        f: impl FnOnce(&StateDb) -> T + Clone + Send + 'static,
    ) -> Result<T, CallError> {
        let found = self.read(f.clone()).await?;
        if !absent(&found) {
            return Ok(found);
        }
        self.catch_up(partition).await?;
        self.read(f).await
    }

    /// Does the same as [`Node::read_linearizable`], for the directory.
    pub async fn read_directory_linearizable<T: Send + 'static>(
        &self,
        absent: impl Fn(&T) -> bool,
        f: impl FnOnce(&dyn DirectoryRead) -> T + Clone + Send + 'static,
    ) -> Result<T, CallError> {
        let found = self.read_directory(f.clone()).await?;
        if !absent(&found) {
            return Ok(found);
        }
        self.catch_up(DIRECTORY).await?;
        self.read_directory(f).await
    }
}
